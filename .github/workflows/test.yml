name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      stage:
        description: A stage of scripts/test to run instead of .ci/run
        type: string
        default: ""

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.stage && 300 || 90 }}
    container:
      image: swift:6.3.1-bookworm
      # Some suites mount file systems and create network namespaces. ThreadSanitizer turns off address randomization.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # scripts/upgrade-test builds the last release.
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update && apt-get install --yes --no-install-recommends bzip2 curl
      # For Kubernetes' servers, MinIO, tsc and Biome.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run
        if: ${{ !inputs.stage }}
      - run: scripts/test --stage "$STAGE"
        if: inputs.stage
        env:
          STAGE: ${{ inputs.stage }}
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: logs ${{ inputs.stage }}
          path: .build/test-logs
          include-hidden-files: true
