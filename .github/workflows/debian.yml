# Runs a script of .ci where it expects to run: as root on Debian 12, with micromamba.
name: debian
on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: node:26-bookworm
      # The tests make network namespaces and run pods, whose overlays need a real file system.
      # Their network needs a kernel module that the runner may not have loaded.
      options: --privileged --init --shm-size 2g --volume /tmp:/tmp --volume /lib/modules:/lib/modules:ro
    env:
      # The checkout belongs to the runner's user, and Git would not trust it.
      GIT_CONFIG_COUNT: "1"
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          # Some tests build an earlier commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: ${{ inputs.command }}
