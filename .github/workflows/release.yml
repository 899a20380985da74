name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  release:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the version counts commits that share a second
          persist-credentials: false
      # Not the tests' toolchains: every action of this job can read a token that writes to the repository.
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11" # the version that the executable bundles
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: make release
      - run: make publish
        env:
          GH_TOKEN: ${{ github.token }}
          TAG: ${{ github.ref_name }}
