//! Builds the programs under test with Cargo, or finds them.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use super::remove_settings;

/// Set by [`use_built_binary`].
static BUILT: OnceLock<PathBuf> = OnceLock::new();

/// For the tests of the package `quorate`, for which Cargo has built the program already. Call it before a server
/// starts.
pub fn use_built_binary(path: &str) {
    BUILT.get_or_init(|| path.into());
}

/// The program under test: the file that `QUORATE_BIN` names, or `quorate`, built at the first call with the profile of
/// the tests.
///
/// # Panics
/// If the file does not exist, or the build fails.
pub fn server_binary() -> &'static Path {
    static BINARY: OnceLock<PathBuf> = OnceLock::new();
    BINARY.get_or_init(|| match std::env::var_os("QUORATE_BIN") {
        Some(path) => {
            let path = PathBuf::from(path);
            assert!(path.is_file(), "QUORATE_BIN: {} is not a file", path.display());
            path
        }
        None => BUILT.get().cloned().unwrap_or_else(build_server),
    })
}

/// The program under test, without the `QUORATE_` variables of the tests.
#[must_use]
pub fn quorate_command() -> Command {
    // The tests themselves ignore these signals if they run with `nohup`, or in the background of a script.
    let mut command = Command::new("/usr/bin/env");
    command.arg("--default-signal=HUP,INT").arg(server_binary());
    remove_settings(&mut command);
    command
}

/// The program of the previous release, which `tests/released/checkout` finds, or builds at the first call.
///
/// # Panics
/// If the build fails.
#[must_use]
pub fn released_binary() -> PathBuf {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../released/checkout");
    let output = Command::new(script).arg("program").output().expect("the script runs");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "the released program cannot be built: {stderr}");
    PathBuf::from(String::from_utf8_lossy(&output.stdout).trim_end())
}

/// Cargo in this package's directory. The environment variables that Cargo sets for the running tests are removed.
/// Otherwise some libraries would be built again, with everything that depends on them.
#[must_use]
pub fn cargo() -> Command {
    let mut cargo = Command::new(env!("CARGO"));
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") || text == "OUT_DIR" {
            cargo.env_remove(&name);
        }
    }
    cargo.current_dir(env!("CARGO_MANIFEST_DIR"));
    cargo
}

/// Returns the directory that contains these examples as programs: `QUORATE_EXAMPLES`, or Cargo's output directory,
/// after a build of the examples.
///
/// # Panics
/// If the build fails.
pub fn examples_dir(names: &[String]) -> PathBuf {
    if let Some(dir) = std::env::var_os("QUORATE_EXAMPLES") {
        return PathBuf::from(dir);
    }
    let mut build = cargo();
    // `--workspace` selects the features with which the tests were built, so the libraries are not built again.
    build.args(["build", "--quiet", "--workspace", "--message-format", "json"]);
    build.args(names.iter().flat_map(|name| ["--example", name]));
    build_executable(build).parent().expect("a program is in a directory").to_owned()
}

fn build_server() -> PathBuf {
    // This build does not wait for `cargo test`, which releases its lock before it starts the tests.
    // Benchmarks measure the program of the packages.
    let profile = if cfg!(debug_assertions) { "dev" } else { "dist" };
    let mut build = cargo();
    build.args(["build", "--quiet", "--package", "quorate", "--bin", "quorate", "--message-format", "json"]);
    // With the optional feature `otel`, which tests use.
    build.args(["--features", "otel", "--profile", profile]);
    build_executable(build)
}

/// Runs `cargo build`. Returns the last executable that Cargo reports.
fn build_executable(mut build: Command) -> PathBuf {
    let output = build.output().expect("cargo runs");
    assert!(output.status.success(), "the build failed: {}", String::from_utf8_lossy(&output.stderr));
    let messages = String::from_utf8_lossy(&output.stdout);
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
    let mut executables = artifacts.filter_map(|message| message["executable"].as_str().map(PathBuf::from));
    executables.next_back().expect("cargo reports an executable")
}
