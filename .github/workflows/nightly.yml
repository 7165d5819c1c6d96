name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        options: [--all, --sanitize thread, --sanitize address]
    uses: ./.github/workflows/test.yml
    with:
      options: ${{ matrix.options }}
