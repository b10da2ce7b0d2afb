//! Embeds the commit from which the program is built. Only this crate has it, so a commit rebuilds no library.

use std::env;
use std::path::Path;
use std::process::Command;

/// Names the commit for a build without the repository, such as that of the container image.
const VARIABLE: &str = "QUORATE_BUILD_COMMIT";

/// Enough to stay unique in a large repository.
const DIGITS: usize = 12;

fn main() {
    println!("cargo:rerun-if-env-changed={VARIABLE}");
    let given = env::var(VARIABLE).ok().filter(|commit| !commit.is_empty());
    let commit = given.or_else(checked_out).unwrap_or_default();
    assert!(commit.chars().all(|digit| digit.is_ascii_hexdigit()), "{VARIABLE} must be a commit in hexadecimal");
    let commit = &commit[..commit.len().min(DIGITS)];
    let suffix = if commit.is_empty() { String::new() } else { format!(" ({commit})") };
    println!("cargo:rustc-env=COMMIT={commit}");
    println!("cargo:rustc-env=VERSION_WITH_COMMIT={}{suffix}", env!("CARGO_PKG_VERSION"));
}

fn checked_out() -> Option<String> {
    let commit = git(&["rev-parse", "--verify", "HEAD"])?;
    // The whole directory, because a packed branch has no file until its next commit.
    for name in ["HEAD", "refs/heads", "reftable"] {
        // Cargo would run this script in each build if a path were missing.
        if let Some(path) = git(&["rev-parse", "--git-path", name]).filter(|path| Path::new(path).exists()) {
            println!("cargo:rerun-if-changed={path}");
        }
    }
    Some(commit)
}

/// Returns what git prints; `None` without git, or if the workspace is not the top of a repository. Without
/// `--git-dir`, git would take a repository in which an archive of these sources was unpacked.
fn git(arguments: &[&str]) -> Option<String> {
    // Build scripts run in the directory of their crate.
    let is_in_workspace = Path::new("../server/build.rs").exists();
    let output = Command::new("git").arg("--git-dir=../.git").args(arguments).output().ok()?;
    (is_in_workspace && output.status.success()).then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
