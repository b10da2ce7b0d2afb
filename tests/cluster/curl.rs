//! Locks over HTTP, and the jobs that the manual does with curl.

mod manual;
pub(super) mod routes;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use quorate_tests::harness::RestClient;
use serde_json::Value;
use tempfile::{NamedTempFile, TempDir};
use tokio::time::{Instant, sleep, timeout};

/// Maximum time to wait for a response or a condition. It is less than `wait=1m`, so that no test passes because such a
/// wait has run out.
const WAIT_MAX: Duration = Duration::from_secs(45);

async fn eventually(what: &str, mut has_happened: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + WAIT_MAX;
    while !has_happened().await {
        assert!(Instant::now() < deadline, "waited in vain for {what}");
        sleep(Duration::from_millis(50)).await;
    }
}

/// Sends `METHOD TARGET`, checks the status, and returns the JSON of the response, if any.
pub(super) async fn expect(rest: &RestClient, request: &str, headers: &[(&str, &str)], status: u16) -> Value {
    let (method, target) = request.split_once(' ').unwrap();
    let response = timeout(WAIT_MAX, rest.send(method.parse().unwrap(), target, headers, "")).await;
    let response = response.expect(request).unwrap();
    assert_eq!(response.status, status, "{request}: {response:?}");
    if response.body.is_empty() { Value::Null } else { response.json() }
}

pub(super) fn hold_of(held: &Value) -> [(&str, &str); 1] {
    [("quorate-hold", held["hold"].as_str().unwrap())]
}

/// Returns the number of children; 0 if the znode is missing.
async fn children(rest: &RestClient, path: &str) -> usize {
    rest.get(&format!("/v1/children{path}")).await.unwrap().json()["children"].as_array().map_or(0, Vec::len)
}

/// Returns the state of a lock once it has these numbers of contenders.
async fn queue_becomes(rest: &RestClient, path: &str, holders: usize, waiting: usize) -> Value {
    let mut state = Value::Null;
    let has_them = async || {
        state = expect(rest, &format!("GET /v1/locks{path}"), &[], 200).await;
        state["holders"].as_array().unwrap().len() == holders && state["waiting"] == waiting
    };
    eventually(&format!("{holders} holders and {waiting} waiters"), has_them).await;
    state
}

async fn sessions_become(rest: &RestClient, count: usize) {
    let listed = async || expect(rest, "GET /v1/sessions", &[], 200).await["sessions"].as_array().unwrap().len();
    eventually(&format!("{count} sessions"), async || listed().await == count).await;
}

/// Runs scripts in a directory of their own, with the URL of an HTTP API in `Q`.
struct Shell {
    dir: TempDir,
    url: String,
}

impl Shell {
    fn new(address: &str) -> Shell {
        Shell { dir: tempfile::tempdir().unwrap(), url: format!("http://{address}") }
    }

    /// Adds a program to the scripts' `PATH`.
    fn define(&self, name: &str, script: &str) {
        let file = self.dir.path().join(name);
        fs::write(&file, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn start(&self, script: &str, variables: &[(&str, &str)]) -> Script {
        let stdout = NamedTempFile::new().unwrap();
        let path = format!("{}:{}", self.dir.path().display(), std::env::var("PATH").unwrap());
        let mut bash = Command::new("bash");
        bash.args(["-c", script]).current_dir(&self.dir).process_group(0);
        bash.env_clear().env("PATH", path).env("Q", &self.url).envs(variables.iter().copied());
        Script { child: bash.stdin(Stdio::null()).stdout(stdout.reopen().unwrap()).spawn().unwrap(), stdout }
    }

    /// Returns the output of a script that has to succeed.
    async fn run(&self, text: &str) -> String {
        let mut script = self.start(text, &[]);
        assert!(script.succeeds().await, "{text}");
        script.output()
    }

    /// Returns the text of a file; empty if it is missing.
    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.dir.path().join(name)).unwrap_or_default()
    }
}

/// Dropping it kills the script with its process group.
struct Script {
    child: Child,
    stdout: NamedTempFile,
}

impl Script {
    fn output(&self) -> String {
        fs::read_to_string(&self.stdout).unwrap()
    }

    /// Waits for its end.
    async fn succeeds(&mut self) -> bool {
        eventually("the end of a script", async || self.child.try_wait().unwrap().is_some()).await;
        self.child.wait().unwrap().success()
    }
}

impl Drop for Script {
    fn drop(&mut self) {
        if let Ok(None) = self.child.try_wait() {
            let _ = Command::new("bash").args(["-c", &format!("kill -KILL -- -{}", self.child.id())]).status();
            let _ = self.child.wait();
        }
    }
}
