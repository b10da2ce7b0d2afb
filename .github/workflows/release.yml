# docs/developing/releasing.md says what to set up. A run that you start yourself publishes nothing.
name: Release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ${{ vars.RUNNER || 'ubuntu-24.04' }}
    container: &debian
      image: rust:1.95-bookworm
      options: --privileged --init
    steps:
      - &checkout
        uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: The tag names the version in Cargo.toml
        if: github.event_name == 'push'
        run: grep --fixed-strings --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: ./.github/actions/tools
      - run: packaging/build
      - uses: actions/upload-artifact@v6
        with: &packages
          name: packages
          path: target/packages
      - run: packaging/site/build
      - uses: actions/upload-pages-artifact@v5
        with:
          path: target/site
          # The tests of a release take hours, and its owner may approve the publication later still.
          retention-days: 30

  long:
    needs: build
    runs-on: ${{ vars.RUNNER || 'ubuntu-24.04' }}
    container: *debian
    strategy:
      fail-fast: false
      matrix:
        part: [site, seeds, model, fuzzers, mutations, process-mutations, integrations, library-packages, procedures,
               strict, updates, takeovers, loads, networks, fault-scenarios, matrix, arm64, packages]
    env:
      PART: ${{ matrix.part }}
      CARGO_TARGET_DIR: target
      QUORATE_PACKAGES: target/packages
      QUORATE_OPTIMIZED_BIN: target/x86_64/bin/quorate
      QUORATE_ARM64_BIN: target/aarch64/bin/quorate
    steps:
      - *checkout
      - uses: ./.github/actions/tools
      - uses: actions/download-artifact@v7
        with: *packages
      - name: Unpack the programs that will be published
        run: |
          for arch in x86_64 aarch64; do
            mkdir "target/$arch"
            tar -xf target/packages/quorate-*-"$arch"-linux.tar.gz -C "target/$arch" --strip-components=1
          done
      - name: Pass the container's controllers on to a kubelet, which only a cgroup without processes can do
        if: matrix.part == 'packages'
        run: |
          cd /sys/fs/cgroup
          [ -e cgroup.controllers ] || exit 0
          mkdir job
          while read -r pid < cgroup.procs; do echo "$pid" > job/cgroup.procs; done
          sed 's/\</+/g' cgroup.controllers > cgroup.subtree_control
      - run: .ci/run --long "$PART"
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ matrix.part }}-${{ github.run_attempt }}
          path: target/tests-run/results

  publish:
    if: github.event_name == 'push'
    needs: [ci, long]
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        place: ${{ fromJSON(vars.PUBLISH_TO || '["github"]') }}
    environment: ${{ matrix.place }}
    permissions:
      contents: write
      packages: write
      id-token: write
    steps:
      - *checkout
      - uses: actions/download-artifact@v7
        with: *packages
      # Trusted publishing needs npm 11.5.1 or newer.
      - if: matrix.place == 'npm'
        uses: actions/setup-node@v6
        with:
          node-version: 24
          registry-url: https://registry.npmjs.org
          package-manager-cache: false
      - run: packaging/publish target/packages "$PLACE"
        env:
          PLACE: ${{ matrix.place }}
          TOKEN: ${{ contains(fromJSON('["github", "go", "ghcr"]'), matrix.place) && github.token || secrets.TOKEN }}
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}

  publish-site:
    if: vars.PUBLISH_SITE == 'true'
    needs: publish
    runs-on: ubuntu-24.04
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    permissions:
      pages: write
      id-token: write
    steps:
      - id: deploy
        uses: actions/deploy-pages@v5
