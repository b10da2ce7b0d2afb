//! `ClientProgram`: the program `clients/NAME/conformance` of a client library, which
//! `docs/developing/client-libraries.md` describes.

use std::path::Path;
use std::process::Stdio;

use crate::harness::wait;
use quorate_simulation::report;
use serde_json::{Map, Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

use super::api::Failure;
use super::run::{Target, run_steps, supervise};
use super::{messages, vector};

/// After this number of failed cases, the other cases are not run: each failure can take the time limit of a case.
const FAILURES_MAX: usize = 10;

/// A running client program. Killed when dropped.
pub struct ClientProgram {
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
    next_id: u64,
    _process: Child,
}

impl ClientProgram {
    /// Runs the cases with the server or proxy at `address`. `route` describes the client and the proxy. Returns the
    /// number of steps.
    ///
    /// # Panics
    /// With a list of the cases that fail.
    pub async fn run_cases(name: &str, options: &[&str], address: &str, route: &str) -> usize {
        let mut program = ClientProgram::start(name, options, address).await;
        let mut failures = Vec::new();
        let mut case_count = 0;
        let mut step_count = 0;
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
        assert!(
            failures.is_empty(),
            "{route}: {} of {case_count} cases fail:\n{}",
            failures.len(),
            failures.join("\n")
        );
        assert!(case_count > 100, "only {case_count} cases are for clients");
        step_count
    }

    /// Starts the program, and waits until it replies.
    pub async fn start(name: &str, options: &[&str], address: &str) -> ClientProgram {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../clients").join(name).join("conformance");
        let mut command = Command::new(&path);
        command.args(options).arg(address).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.kill_on_drop(true).spawn().unwrap_or_else(|error| panic!("{path:?}: {error}"));
        let input = process.stdin.take().expect("the input is a pipe");
        let output = process.stdout.take().expect("the output is a pipe");
        let output = BufReader::new(output).lines();
        let mut program = ClientProgram { input, output, next_id: 1, _process: process };
        let replied = wait::on("a reply of the program", program.perform("end_case", &Map::new())).await;
        replied.expect("the program can end a case");
        program
    }

    /// Performs an operation of the vectors.
    ///
    /// # Errors
    /// The reason for which the operation has failed.
    ///
    /// # Panics
    /// If `arguments` is no object.
    pub async fn call(&mut self, op: &str, arguments: Value) -> Result<Value, String> {
        let arguments = arguments.as_object().expect("arguments have names");
        self.perform(op, arguments).await.map_err(|failure| failure.reason)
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
