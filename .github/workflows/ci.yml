name: CI
on:
  push:
    branches: [main]
  pull_request:
  # Advisories also appear while nothing changes.
  schedule:
    - cron: "17 4 * * 1"
  workflow_call:
permissions:
  contents: read

jobs:
  tests:
    runs-on: ${{ vars.RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 120
    # The tests need Debian's packages, and make namespaces and mounts.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    env:
      CARGO_TARGET_DIR: target
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/tools
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ github.run_attempt }}
          path: target/tests-run/results

  audit:
    runs-on: ubuntu-24.04
    defaults:
      run:
        shell: bash -el {0}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          environment-name: audit
          create-args: actionlint cargo-deny
      - run: actionlint
      - run: cargo deny --locked check
