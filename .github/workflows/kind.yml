# Builds the images with Docker on their real base image, and installs them in kind.
name: kind
on:
  schedule:
    - cron: "37 2 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      KUBECONFIG: /tmp/kind.conf
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - uses: azure/setup-helm@v4
      - uses: helm/kind-action@v1
        with:
          version: v0.32.0
          install_only: true
      - run: mkdir /tmp/spillway-kind-audit
      - run: kind create cluster --config test/pods/kind.yaml --wait 2m
      - run: npm ci
      - run: npm run test:pods -- test/pods/install/
