name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/nightly.yml

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # The oldest Debian that the programs must run on.
      image: swift:6.3-bookworm
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update && apt-get install --yes --no-install-recommends python3
      - run: scripts/package
      - name: Check that the tag names the programs' version
        run: ls "dist/swiftwater_${GITHUB_REF_NAME#v}_amd64.deb"
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: dist

  publish:
    needs: [test, package]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - name: Publish the images
        run: |
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          version=${GITHUB_REF_NAME#v}
          for name in swiftwater swiftwater-etcd; do
            skopeo copy "oci-archive:${name}_${version}_amd64.oci.tar" "docker://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/$name:$version"
          done
      - name: Publish the packages
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes ./*
