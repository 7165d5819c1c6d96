name: Release

on:
  push:
    tags: ["v*"]
  # A rehearsal on a branch: it builds and checks the packages, and publishes nothing.
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    if: github.ref_type == 'tag'
    strategy:
      fail-fast: false
      matrix:
        # Fresh seeds and wall-clock limits can fail for an unchanged commit, so they run only nightly.
        stage: [basic, extended, slow, guest, long-run, upgrade, counts, debug, thread, address]
    uses: ./.github/workflows/test.yml
    with:
      stage: ${{ matrix.stage }}

  package:
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    container:
      # The oldest Debian that the programs must run on.
      image: swift:6.3.1-bookworm
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update && apt-get install --yes --no-install-recommends bzip2 curl python3
      # For the TypeScript compiler.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: scripts/package
      - name: Check that the tag names the programs' version
        if: github.ref_type == 'tag'
        run: ls "dist/swiftwater_${GITHUB_REF_NAME#v}_${{ matrix.architecture }}.deb"
      - name: Check that the programs serve
        run: |
          tar xf dist/swiftwater_*.tar.gz
          swiftwater/swiftwaterd --data-dir smoke &
          swiftwater/swiftwater --timeout 30s set greeting hello
          kill $!
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.architecture }}
          path: dist

  publish:
    if: github.ref_type == 'tag'
    needs: [test, package]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
      # cosign signs with the workflow's identity.
      id-token: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: packages-*
          merge-multiple: true
          path: dist
      - uses: sigstore/cosign-installer@v4.0.0
        with:
          cosign-release: v3.0.4
      - name: Publish and sign the images and the chart
        run: |
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          cosign login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          scripts/publish dist "${GITHUB_REF_NAME#v}" "ghcr.io/$GITHUB_REPOSITORY_OWNER"
      - name: Publish the packages
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes dist/*
