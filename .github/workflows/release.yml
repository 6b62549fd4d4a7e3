# Publishes the commit that `npm version` has tagged. CONTRIBUTING.md lists what it needs.
#
# The tests and the build run the code of our dependencies, so they have no secret and can only
# read. They could still write a cache or an artifact. So `build` and `publish` use no cache, and
# `publish` takes the artifact by its id, which a replacement would not have.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  ci:
    uses: ./.github/workflows/ci.yml
  nightly:
    uses: ./.github/workflows/nightly.yml
  kind:
    uses: ./.github/workflows/kind.yml
  arm64:
    uses: ./.github/workflows/arm64.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    outputs:
      artifact: ${{ steps.upload.outputs.artifact-id }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      - uses: azure/setup-helm@v4
        with:
          version: v4.3.1
      - uses: docker/setup-qemu-action@v3
        with:
          cache-image: false
      - uses: docker/setup-buildx-action@v3
        with:
          cache-binary: false
      - run: npm ci --ignore-scripts
      - run: npm run release
      - id: upload
        uses: actions/upload-artifact@v4
        with:
          name: release
          path: release/
          if-no-files-found: error
          # GitHub lets a failed job run again for that long.
          retention-days: 30

  publish:
    needs: [ci, nightly, kind, arm64, build]
    # This image has Skopeo and gh.
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      actions: read
      contents: write
      # npm, PyPI and Sigstore trust this workflow's identity, so they need no token and no key.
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
        with:
          version: v4.3.1
      - uses: sigstore/cosign-installer@v4.1.2
      - uses: astral-sh/setup-uv@v7
        with:
          version: 0.13.8
          enable-cache: false
      - uses: actions/download-artifact@v5
        with:
          artifact-ids: ${{ needs.build.outputs.artifact }}
          path: ${{ runner.temp }}/release
          # With a token, it also finds the artifact of an earlier attempt of this run.
          github-token: ${{ github.token }}
      - run: node tools/release/publish.ts "$RUNNER_TEMP/release"
        env:
          GH_TOKEN: ${{ github.token }}
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
