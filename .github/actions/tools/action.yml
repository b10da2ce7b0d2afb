name: Tools
description: Adds to Rust's Debian image the tools that the repository's scripts do not install themselves.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --system safe.directory '*'
        chown "$EUID" "$HOME"
        packaging/install-packages default-jdk-headless iproute2 maven python3-venv
        rustup target add aarch64-unknown-linux-gnu
    - uses: actions/setup-go@v6
      with:
        go-version-file: clients/go/go.mod
        cache: false
    - uses: actions/setup-node@v6
      with:
        node-version: 20
        package-manager-cache: false
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
