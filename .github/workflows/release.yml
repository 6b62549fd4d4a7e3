# Publishes the commit that `npm version` has tagged. CONTRIBUTING.md lists what it needs.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
    inputs:
      parts:
        description: The parts that a failed release has not published yet
        required: true
permissions:
  contents: read
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    environment: release
    permissions:
      contents: write
      # npm and PyPI trust this workflow's identity, so they need no token.
      id-token: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      - uses: azure/setup-helm@v4
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      # This job can publish, so no package may run a script of its own in it.
      - run: npm ci --ignore-scripts
      - run: xargs npm run release -- <<<"$PARTS"
        env:
          PARTS: ${{ inputs.parts }}
          GH_TOKEN: ${{ github.token }}
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
