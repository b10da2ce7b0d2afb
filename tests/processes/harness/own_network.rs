//! Runs a test again in namespaces for the network and for mounts. There the test can create hosts, use any address and
//! port, and replace files in `/etc`, without an effect on the machine or on other tests.

use std::fmt::Debug;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;

use quorate_simulation::report;

use super::server_binary;

/// Has the index of the case in a test that runs in its own network.
const CASE: &str = "QUORATE_TEST_CASE";

/// Runs the calling test again for each case, in a network of its own, and up to `parallel` cases at a time. In these
/// runs it returns the case. In the first run it returns `None`, when all cases have passed.
///
/// # Panics
/// If a case fails. All cases are tried before that.
pub fn enter_own_network<C: Debug + Sync>(mut cases: Vec<C>, parallel: usize) -> Option<C> {
    if let Ok(index) = std::env::var(CASE) {
        return Some(cases.swap_remove(index.parse().expect("the index of a case")));
    }
    let test = test_name();
    let waiting = Mutex::new(cases.iter().enumerate());
    let failed = Mutex::new(Vec::new());
    let next = || waiting.lock().expect("no holder panics").next();
    let run_cases = || {
        while let Some((index, case)) = next() {
            let output = rerun(&test).env(CASE, index.to_string()).output().expect("`unshare` runs");
            let output = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
            if !output.contains("test result: ok. 1 passed") {
                eprintln!("==== {case:?}\n{output}");
                failed.lock().expect("no holder panics").push(case);
            }
            report::progress(&format!("{test}: case {} of {} has ended", index + 1, cases.len()));
        }
    };
    std::thread::scope(|scope| (0..parallel).for_each(|_| drop(scope.spawn(run_cases))));
    let failed = failed.into_inner().expect("no holder panics");
    assert!(failed.is_empty(), "{} of {} cases have failed: {failed:#?}", failed.len(), cases.len());
    None
}

/// A command that runs the calling test again in a network of its own.
#[must_use]
pub fn test_in_own_network() -> Command {
    rerun(&test_name())
}

/// Replaces a file for a test in its own network, and for the programs that the test starts.
///
/// # Panics
/// If there is no such file, or the test does not run in its own network.
pub fn replace_file(path: &str, replacement: &Path) {
    assert_in_own_network();
    let mounted = Command::new("mount").arg("--bind").arg(replacement).arg(path).status().expect("`mount` runs");
    assert!(mounted.success(), "{path} cannot be replaced");
}

/// Whether this run of a test was started by [`enter_own_network`].
#[must_use]
pub fn is_in_own_network() -> bool {
    std::env::var_os(CASE).is_some()
}

pub(super) fn assert_in_own_network() {
    assert!(is_in_own_network(), "the test does not run in its own network");
}

pub(super) fn test_name() -> String {
    std::thread::current().name().expect("the thread of a test has its name").to_owned()
}

fn rerun(test: &str) -> Command {
    let mut command = unshare();
    command.args(["sh", "-c", r#"ip link set lo up && exec "$0" --include-ignored --exact "$1""#]);
    command.arg(std::env::current_exe().expect("the test has a program")).arg(test);
    command.env(CASE, "0").env("QUORATE_BIN", server_binary());
    command
}

fn unshare() -> Command {
    let mut command = Command::new("unshare");
    // Some containers forbid user namespaces, but allow the others to root.
    command.args((!rustix::process::geteuid().is_root()).then_some("--map-root-user")).args(["--net", "--mount"]);
    command.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap_or_default()));
    command
}
