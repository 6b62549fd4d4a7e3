# Fails if an npm or Python package that we ship or depend on has a known vulnerability. It runs
# daily, because advisories appear without a commit of ours.
name: audit
on:
  schedule:
    - cron: "43 5 * * *"
  pull_request:
    paths: [package-lock.json, clients/python/pyproject.toml]
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  npm:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm audit --omit=dev --package-lock-only
  python:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: pip install pip-audit==2.10.1
      - run: pip-audit --strict clients/python
