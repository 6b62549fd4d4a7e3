name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        # These are the parts of test/ci/parts.ts.
        part:
          - benchmarks
          - breaks
          - browser
          - chart
          - cluster
          - drivers
          - frameworks
          - newsletter
          - pages
          - pods-install
          - pods-load
          - pods-operator
          - pods-ordinary-day
          - pods-queues
          - pods-releases
          - pods-session-faults
          - pods-sessions
          - pods-three-nodes
          - postgres
          - python-servers
          - release
          - seeds
          - sessions
          - site
          - soak
          - sqs
          - stacks
          - tortures
          - upgrade
          - work
    uses: ./.github/workflows/debian.yml
    with:
      command: .ci/nightly ${{ matrix.part }}
