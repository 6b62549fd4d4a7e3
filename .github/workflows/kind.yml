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
  # The quick start of docs/operations/install.md, as a user runs it.
  quick-start:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: azure/setup-helm@v4
      - uses: helm/kind-action@v1
        with:
          version: v0.32.0
          install_only: true
      - run: examples/kind/up.sh
      - name: Make a thumbnail
        run: |
          kubectl --context kind-spillway-example port-forward -n thumbnails service/web 8080:80 &
          curl --fail --retry 10 --retry-all-errors --output thumbnail.webp \
            --data-binary @docs/images/thumbnails.png 'http://127.0.0.1:8080/thumbnails?width=128'
          grep -q WEBP thumbnail.webp
          kill $!
      - run: kind delete cluster --name spillway-example
  # The tests need a cluster with an audit log and a node port.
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
          node-version: 26
      - uses: azure/setup-helm@v4
      - uses: helm/kind-action@v1
        with:
          version: v0.32.0
          install_only: true
      - run: mkdir /tmp/spillway-kind-audit
      - run: kind create cluster --config test/pods/kind.yaml --wait 2m
      - run: npm ci
      - run: npm run test:pods -- test/pods/install/
