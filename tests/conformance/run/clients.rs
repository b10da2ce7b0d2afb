//! Client libraries: each runs the vectors for unary calls through its program `clients/NAME/conformance`, which
//! `docs/developing/client-libraries.md` describes: directly, and through proxies.

use std::path::Path;
use std::process::Stdio;

use quorate_simulation::report;
use quorate_tests::harness::{Proxy, Server, wait};
use serde_json::{Map, Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

use super::{Target, run_steps, supervise};
use crate::conformance::api::Failure;
use crate::conformance::{messages, vector};

/// Kinds of [`Proxy`], and whether they pass a Channel on.
const PROXY_KINDS: [(&str, bool); 4] =
    [("nginx-unary", false), ("nginx", true), ("envoy", true), ("envoy-buffering", false)];

/// After this number of failed cases, the other cases are not run: each failure can take the time limit of a case.
const FAILURES_MAX: usize = 10;

#[tokio::test]
async fn python_client_passes_all_vectors() {
    check("python", &[]).await;
}

#[tokio::test]
async fn asyncio_client_passes_all_vectors() {
    check("python", &["--asyncio"]).await;
}

#[tokio::test]
async fn go_client_passes_all_vectors() {
    check("go", &[]).await;
}

#[tokio::test]
async fn typescript_client_passes_all_vectors() {
    check("typescript", &[]).await;
}

#[tokio::test]
async fn java_client_passes_all_vectors() {
    check("java", &[]).await;
}

/// Runs all cases for unary calls through the program in `clients/NAME`.
async fn check(name: &str, options: &[&str]) {
    let title = [&[name][..], options].concat().join(" ");
    run_cases(name, options, Server::start().address("grpc"), &format!("`{title}`")).await;
    // With the first kind, the vectors have run both on a Channel and as unary calls.
    for (kind, passes_channels) in PROXY_KINDS.into_iter().take(report::scale()) {
        let server = Server::start();
        let proxy = Proxy::start(kind, &[server.address("grpc")]);
        let step_count = run_cases(name, options, proxy.address(), &format!("`{title}` and {kind}")).await;
        let unary_count = server.rest().metric("quorate_call_duration_seconds_count").await;
        report::note(&format!("conformance: {unary_count} unary calls by `{title}` through {kind}"));
        // Some calls are always unary, and others are while the first probe is late.
        assert_eq!(unary_count < step_count as u64 / 2, passes_channels, "{kind}: {unary_count} unary calls");
    }
}

/// Runs the cases with the server or proxy at `address`. `route` describes the client and the proxy. Returns the
/// number of steps.
async fn run_cases(name: &str, options: &[&str], address: &str, route: &str) -> usize {
    let mut program = ClientProgram::start(name, options, address).await;
    let mut failures = Vec::new();
    let (mut case_count, mut step_count) = (0, 0);
    for (number, case) in vector::load().into_iter().enumerate().filter(|(_, case)| case.is_for("unary")) {
        case_count += 1;
        match supervise(run_steps(&case, "unary", &mut program, number)).await {
            Ok(steps) => {
                step_count += steps;
                let ended = wait::on("a reply of the program", program.perform("end_case", &Map::new())).await;
                ended.expect("the program can end a case");
            }
            Err(difference) => {
                failures.push(format!("{}: {difference}", case.name));
                if failures.len() == FAILURES_MAX {
                    break;
                }
                // The program may still be busy with the failed operation.
                program = ClientProgram::start(name, options, address).await;
            }
        }
    }
    report::note(&format!("conformance: {case_count} cases, {step_count} steps through the client {route}"));
    assert!(failures.is_empty(), "{route}: {} of {case_count} cases fail:\n{}", failures.len(), failures.join("\n"));
    assert!(case_count > 100, "only {case_count} cases are for clients");
    step_count
}

/// A running client program. Killed when dropped.
pub(crate) struct ClientProgram {
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
    next_id: u64,
    _process: Child,
}

impl ClientProgram {
    /// Starts the program, and waits until it replies.
    pub(crate) async fn start(name: &str, options: &[&str], address: &str) -> ClientProgram {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../clients").join(name).join("conformance");
        let mut command = Command::new(&path);
        command.args(options).arg(address).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.kill_on_drop(true).spawn().unwrap_or_else(|error| panic!("{path:?}: {error}"));
        let (input, output) = (process.stdin.take().unwrap(), process.stdout.take().unwrap());
        let output = BufReader::new(output).lines();
        let mut program = ClientProgram { input, output, next_id: 1, _process: process };
        let replied = wait::on("a reply of the program", program.perform("end_case", &Map::new())).await;
        replied.expect("the program can end a case");
        program
    }

    /// Sets the data of a znode. An error is the reason.
    pub(crate) async fn set(&mut self, path: &str, data: &str) -> Result<(), String> {
        let arguments = Map::from_iter([("path".to_owned(), path.into()), ("data".to_owned(), data.into())]);
        self.perform("set", &arguments).await.map(drop).map_err(|failure| failure.reason)
    }
}

impl Target for ClientProgram {
    async fn perform(&mut self, op: &str, arguments: &Map<String, Value>) -> Result<Value, Failure> {
        let id = self.next_id;
        self.next_id += 1;
        let request = json!({"id": id, "op": op, "arguments": expand(arguments)});
        self.input.write_all(format!("{request}\n").as_bytes()).await.expect("the program reads its input");
        let line = self.output.next_line().await.expect("the program writes UTF-8");
        let line = line.unwrap_or_else(|| panic!("the program ended without a reply to {op}"));
        let reply: Value = serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error} in the reply {line:?}"));
        assert_eq!(reply["id"], id, "a reply to another operation than {op}: {line}");
        match (&reply["error"], reply.get("result")) {
            (Value::Null, Some(result)) => Ok(result.clone()),
            (error, _) => {
                let reason = error["reason"].as_str().unwrap_or_else(|| panic!("no result and no reason: {line}"));
                Err(Failure { reason: reason.to_owned(), path: error["path"].as_str().map(str::to_owned) })
            }
        }
    }
}

/// Writes out repeated texts and repeated operations, so that the client programs need not support repetition.
fn expand(arguments: &Map<String, Value>) -> Value {
    let mut arguments = arguments.clone();
    if arguments.contains_key("operations") {
        let operations: Value = messages::operations(&arguments).into_iter().collect();
        arguments.insert("operations".to_owned(), operations);
        arguments.remove("repeat_operations");
    }
    expand_texts(Value::Object(arguments))
}

fn expand_texts(value: Value) -> Value {
    match value {
        Value::Object(fields) => match (fields.get("repeat").and_then(Value::as_str), fields.get("times")) {
            (Some(text), Some(times)) => text.repeat(times.as_u64().expect("a number") as usize).into(),
            _ => fields.into_iter().map(|(name, value)| (name, expand_texts(value))).collect(),
        },
        Value::Array(items) => items.into_iter().map(expand_texts).collect(),
        other => other,
    }
}
