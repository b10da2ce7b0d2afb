# shellcheck shell=bash disable=SC2154
# The tools of `tests/run`, which sources this file: what the machine has, and how to install the rest.

# Tools from the system, with their packages in Debian.
declare -A packages=(
    [shell]="curl openssl util-linux bsdutils"
    [jq]="jq"
    [namespaces]="iproute2"
    [python]="python3-venv python3-dev"
    [java]="default-jdk-headless maven"
    [go]="golang-go"
    [ruby]="ruby ruby-grpc protobuf-compiler protobuf-compiler-grpc"
    [browser]="chromium-headless-shell"
)

# Remedies, where a package is not enough.
declare -A remedies=(
    [apt]="use Debian, and run: sudo apt-get update"
    [go]="install Go 1.21 or newer from https://go.dev/dl"
    [namespaces]="sudo apt-get install iproute2, and allow user namespaces or run the tests as root"
    [helm]="install micromamba, or helm, kustomize and shellcheck"
    [containers]="install micromamba, and run the tests as root on a machine that can run containers"
)

# The tests of real processes that need each tool, as a pattern for their names.
languages='clients_of_all_languages|::libraries::|::misfortunes::'
# shellcheck disable=SC2034
declare -A tests_that_need=(
    [shell]='^(clients|cluster|compat)::'
    [jq]='^cluster::curl::'
    [python]="$languages|^compat::|rust_proxies|run::clients::|::tutorial_"
    [java]="$languages|^compat::|run::clients::java"
    [go]="$languages|^compat::clients::(c|go|rust)_|run::clients::go"
    [apt]='work_through|::holders::.*prox|rust_proxies|run::clients::|^compat::(clients::(c|go|rust)_|kerberos)'
    [namespaces]='^compat::kerberos|^cluster::manual::|::(full_disk|small_volumes|libraries|namespaces)::'
)
tests_that_need[namespaces]+='|::(slow_links|partial_partitions|vanished_hosts)::|trouble::full_disk|_on_hosts_|process_1'

probe() {
    case "$1" in
        shell) type curl openssl prlimit script ;;
        jq) type jq ;;
        python) python3 -c 'import ensurepip, sysconfig; open(sysconfig.get_path("include") + "/Python.h")' ;;
        java) type javac mvn ;;
        # A Go that has this setting downloads the version that the library needs.
        go) [ -n "$(go env GOTOOLCHAIN)" ] ;;
        ruby) type protoc grpc_ruby_plugin && ruby -e 'require "grpc"' ;;
        browser) type chromium-headless-shell || type chromium ;;
        apt) apt-cache show prometheus ;;
        namespaces) unshare -mn ip link add type veth || unshare --map-root-user -mn ip link add type veth ;;
        helm) type micromamba || type helm kustomize shellcheck ;;
        containers) type micromamba && packaging/tests/isolate true ;;
    esac > /dev/null 2>&1
}

# find_missing TOOL..: sets `missing`, with the remedy for each of the tools that the machine lacks.
declare -A missing
find_missing() {
    local tool
    missing=()
    for tool in "$@"; do
        probe "$tool" || missing[$tool]="${remedies[$tool]:-sudo apt-get install ${packages[$tool]}}"
    done
}

has() {
    local tool
    for tool in "$@"; do [ -z "${missing[$tool]:-}" ] || return 1; done
}

# Only root gets packages. The script never asks for more rights.
install_packages() {
    local tool
    find_missing apt "${!packages[@]}"
    # The whole browser works, too, but takes twice the time.
    type chromium-headless-shell &> /dev/null || missing[browser]=slow
    [ "$EUID" -eq 0 ] && [ ${#missing[@]} -gt 0 ] && apt-get update --quiet || return 0
    for tool in "${!missing[@]}"; do
        xargs --no-run-if-empty apt-get install --yes --no-install-recommends <<< "${packages[$tool]:-}"
    done
}

# install_crate NAME VERSION: compiles a program, without optimization, because it runs for less time than that takes.
install_crate() {
    type "$1" || CARGO_TARGET_DIR="$work/build" CARGO_PROFILE_DEV_DEBUG=false \
        cargo install --quiet --locked --debug --config 'profile.dev.package."*".opt-level=0' --root "$work" "$1@$2"
}

install_rust_tools() {
    local nextest=0.9.132
    { cargo fmt --version && cargo clippy --version; } || rustup component add rustfmt clippy
    type cargo-nextest ||
        micromamba create --yes --quiet --prefix "$work/conda" --channel conda-forge "cargo-nextest=$nextest" ||
        install_crate cargo-nextest "$nextest"
}

# Installs all other tools below the build directory.
install_tools() {
    local tmp="$CARGO_TARGET_DIR/tmp" generator=7.27.0
    if has python; then
        python3 -m venv "$work/venv"
        "$work/venv/bin/pip" install --quiet "buf-bin>=1.50" --requirement tests/web/requirements.txt
        install_web_tests
        tests/clients/check python --install
        tests/clients/check typescript --install
        tests/compat/kazoo/run python -c "import kazoo"
    fi
    if has java; then
        tests/clients/check java --install
        tests/harness/zookeeper/fetch "$tmp/zookeeper"
        tests/harness/zookeeper/fetch "$tmp/zookeeper-3.5.10" -Dzookeeper.version=3.5.10
        [ -e "$work/openapi-generator-cli-$generator.jar" ] || mvn --batch-mode --quiet dependency:copy \
            -DoutputDirectory="$work" -Dartifact="org.openapitools:openapi-generator-cli:$generator"
        ln -sf "openapi-generator-cli-$generator.jar" "$work/openapi-generator.jar"
    fi
    if has go; then tests/clients/check go --install; fi
    if has go python; then clients/generate --install; fi
    if has go apt; then tests/compat/clients/build "$tmp/clients"; fi
    if has shell python apt; then tests/compat/kerberos/build "$tmp/kerberos"; fi
    if has python helm; then packaging/install-tools helm:kubernetes-helm kustomize shellcheck; fi
    if has apt && [ ! -d "$work/prometheus" ]; then
        # The package is unpacked, not installed: only its programs are needed, not the service.
        cd "$work" || return
        apt-get download -qq prometheus || { apt-get update -qq && apt-get download -qq prometheus; }
        dpkg -x prometheus_*.deb prometheus
        rm prometheus_*.deb
    fi
}

# The tests run in a copy of tests/web, in which npm installs packages. `installed` is the lock file of these packages.
install_web_tests() {
    mkdir -p "$work/web"
    find "$work/web" -mindepth 1 -maxdepth 1 ! -name node_modules ! -name installed -exec rm -rf {} +
    cp -R tests/web/. "$work/web"
    cmp --silent "$work/web/package-lock.json" "$work/web/installed" && return
    PATH="$work/venv/bin:$PATH" npm ci --prefix "$work/web" --no-audit --no-fund
    cp "$work/web/package-lock.json" "$work/web/installed"
}
