# Arm reorders memory accesses that x86 does not, so only this tests the session table's barriers.
name: arm64
on:
  schedule:
    - cron: "57 2 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
      - run: npm run test:full
      - run: npm run torture -- table --kills 300
