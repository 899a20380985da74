name: Soak

on:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of a run to replay

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        # Omitted: real-host needs devices that no runner promises.
        part:
          - simulation
          - cluster
          - shards
          - features
          - engine
          - cli
          - compatibility
          - chaos
          - nemesis
          - recovery
          - readers
          - model
          - starts
          - large-data
          - clients
          - deployed
          - ecosystem
          - infrastructure
          - servers
          - guest
          - kubernetes
          - installs
          - dependencies
          - properties
    env:
      PARTS: ${{ matrix.part }}
      LARGE_DATA_MIB: 512,2048 # takes 8 GiB of the 14 GB that a runner promises
      RPK_SEED: ${{ inputs.seed }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the compatibility tests run earlier commits
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - run: sudo --preserve-env env "PATH=$PATH" make soak
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: soak-${{ matrix.part }}
          path: |
            build/soak
            tests/soak-results.md
