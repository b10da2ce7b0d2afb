//! Locks over HTTP, and the jobs that the manual does with curl.

mod manual;
pub(crate) mod routes;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use quorate_tests::harness::{RestClient, wait};
use serde_json::Value;
use tempfile::{NamedTempFile, TempDir};

/// Sends `METHOD TARGET`, checks the status, and returns the JSON of the response, if any.
pub(crate) async fn expect(rest: &RestClient, request: &str, headers: &[(&str, &str)], status: u16) -> Value {
    let (method, target) = request.split_once(' ').unwrap();
    let response = rest.send(method.parse().unwrap(), target, headers, "").await.expect(request);
    assert_eq!(response.status, status, "{request}: {response:?}");
    if response.body.is_empty() { Value::Null } else { response.json() }
}

pub(crate) fn hold_of(held: &Value) -> [(&str, &str); 1] {
    [("quorate-hold", held["hold"].as_str().unwrap())]
}

/// Returns the number of children; 0 if the znode is missing.
async fn children(rest: &RestClient, path: &str) -> usize {
    rest.get(&format!("/v1/children{path}")).await.unwrap().json()["children"].as_array().map_or(0, Vec::len)
}

/// Returns the state of a lock once it has these numbers of contenders.
async fn queue_becomes(rest: &RestClient, path: &str, holders: usize, waiting: usize) -> Value {
    wait::until(&format!("{holders} holders and {waiting} waiters"), async || {
        let state = expect(rest, &format!("GET /v1/locks{path}"), &[], 200).await;
        let has_them = state["holders"].as_array().unwrap().len() == holders && state["waiting"] == waiting;
        if has_them { Ok(state) } else { Err(state) }
    })
    .await
}

async fn sessions_become(rest: &RestClient, count: usize) {
    let listed = async || expect(rest, "GET /v1/sessions", &[], 200).await["sessions"].as_array().unwrap().len();
    wait::until(&format!("{count} sessions"), async || listed().await == count).await;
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
        wait::until("the end of a script", async || self.child.try_wait().unwrap()).await.success()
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
