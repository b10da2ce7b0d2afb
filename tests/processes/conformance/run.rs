//! Runs one case with its variables, sessions and watches.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;

use crate::harness::{Server, wait};
use futures_util::FutureExt;
use serde_json::{Map, Value, json};

use super::api::{Api, Failure, StepRequest};
use super::matching::{self, Variables};
use super::messages::{self, SessionHandle};
use super::vector::{Case, Step};

/// Performs the operations of steps.
pub(super) trait Target {
    /// Performs an operation. The variables in `arguments` have been replaced. For `events`, `count` is the number of
    /// events to return.
    async fn perform(&mut self, op: &str, arguments: &Map<String, Value>) -> Result<Value, Failure>;
}

/// An API of the server, with the sessions and watches that a case has named.
struct ApiTarget {
    api: Api,
    sessions: BTreeMap<String, SessionHandle>,
    watches: BTreeMap<String, u64>,
}

struct Runner<'a, T> {
    target: &'a mut T,
    variables: Variables,
}

/// Runs a case on the API with this name and returns the number of steps. The error describes the first difference. The
/// number of the case is part of the path of its znode.
pub(super) async fn run(case: &Case, api: &str, server: &Server, number: usize) -> Result<usize, String> {
    let running = async {
        let sessions = BTreeMap::new();
        let watches = BTreeMap::new();
        let mut target = ApiTarget { api: Api::open(api, server).await, sessions, watches };
        run_steps(case, api, &mut target, number).await
    };
    supervise(running).await
}

/// Returns the result of a running case, or an error if the case panics or does not end in time.
pub(super) async fn supervise(running: impl Future<Output = Result<usize, String>>) -> Result<usize, String> {
    // A panic, for example because of a malformed reply, fails only this case.
    AssertUnwindSafe(wait::on("the end of the case", running)).catch_unwind().await.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        Err(text.or(panic.downcast_ref::<&str>().map(|text| (*text).to_owned())).unwrap_or_default())
    })
}

/// Runs the steps that are for `api`.
pub(super) async fn run_steps(
    case: &Case,
    api: &str,
    target: &mut impl Target,
    number: usize,
) -> Result<usize, String> {
    let root = format!("/{api}-{number}");
    let arguments = Map::from_iter([("path".to_owned(), json!(root))]);
    let created = target.perform("create", &arguments).await;
    created.map_err(|failure| format!("{root} cannot be created: {failure:?}"))?;
    let mut runner = Runner { target, variables: Variables::from([("root".to_owned(), root.into())]) };
    let mut count = 0;
    for step in case.steps_for(api) {
        runner.run_step(step).await.map_err(|difference| format!("step {count} ({}) {difference}", step.op))?;
        count += 1;
    }
    Ok(count)
}

impl<T: Target> Runner<'_, T> {
    async fn run_step(&mut self, step: &Step) -> Result<(), String> {
        let mut arguments = self.substitute(&step.arguments);
        if step.op == "events" {
            let count = step.expect.as_ref().and_then(Value::as_array).expect("a list of events").len();
            arguments.insert("count".to_owned(), count.into());
        }
        let result = self.target.perform(&step.op, &arguments).await;
        let result = match (result, &step.error) {
            (Ok(result), None) => result,
            (Ok(result), Some(reason)) => return Err(format!("must fail with {reason}, but returns {result}")),
            (Err(failure), Some(reason)) if failure.reason == *reason => return self.check_error_path(step, &failure),
            (Err(failure), Some(reason)) => return Err(format!("fails with {failure:?}, expected {reason}")),
            (Err(failure), None) => return Err(format!("fails with {failure:?}")),
        };
        for (name, pointer) in &step.capture {
            let pointer = pointer.as_str().expect("a capture names a part of the result");
            let value =
                matching::find_part(&result, pointer).ok_or_else(|| format!("returns no {pointer}: {result}"))?;
            self.variables.insert(name.clone(), value.clone());
        }
        let Some(expected) = &step.expect else { return Ok(()) };
        matching::check(&matching::substitute(expected, &self.variables), Some(&result))
    }

    fn check_error_path(&self, step: &Step, failure: &Failure) -> Result<(), String> {
        let Some(expected) = &step.error_path else { return Ok(()) };
        let actual = failure.path.clone().map(Value::String);
        matching::check(&matching::substitute(expected, &self.variables), actual.as_ref())
            .map_err(|difference| format!("fails as expected, but the path in the error {difference}"))
    }

    fn substitute(&self, arguments: &Map<String, Value>) -> Map<String, Value> {
        let substituted = matching::substitute(&Value::Object(arguments.clone()), &self.variables);
        substituted.as_object().expect("an object with substituted values is an object").clone()
    }
}

impl Target for ApiTarget {
    async fn perform(&mut self, op: &str, arguments: &Map<String, Value>) -> Result<Value, Failure> {
        let session = self.session(arguments);
        let request = StepRequest { op, arguments, session: session.as_ref() };
        match op {
            "tree" => self.api.read_tree(&request).await,
            "open_session" => {
                let timeout_ms = messages::number(arguments, "timeout_ms").unwrap_or(0) as u32;
                let (handle, result) = self.api.open_session(timeout_ms).await?;
                self.sessions.insert(messages::text(arguments, "as"), handle);
                Ok(result)
            }
            "keep_alive" => self.api.keep_alive(session.as_ref().expect("the step names a session")).await,
            "close_session" => self.api.close_session(session.as_ref().expect("the step names a session")).await,
            "watch" => {
                let id = self.watches.len() as u64 + 1;
                self.watches.insert(messages::text(arguments, "as"), id);
                self.api.watch(&request, id).await;
                let event = self.api.next_event(id).await;
                // A watch that cannot start is canceled at once.
                match event["type"].as_str() {
                    Some("started" | "canceled") => Ok(event),
                    _ => panic!("the first event of watch {id} is {event}"),
                }
            }
            "events" => {
                let id = self.watches[&messages::text(arguments, "watch")];
                let mut events = Vec::new();
                for _ in 0..messages::number(arguments, "count").expect("the runner sets the number of events") {
                    events.push(self.api.next_event(id).await);
                }
                Ok(events.into())
            }
            "cancel" => {
                let id = self.watches[&messages::text(arguments, "watch")];
                self.api.cancel(id).await;
                Ok(self.api.next_event(id).await)
            }
            _ => self.api.perform(&request).await,
        }
    }
}

impl ApiTarget {
    /// Returns the session that a step names. `unknown` is a session that does not exist.
    fn session(&self, arguments: &Map<String, Value>) -> Option<SessionHandle> {
        let name = arguments.get("session")?.as_str().expect("a session has a name");
        Some(self.sessions.get(name).cloned().unwrap_or_else(|| {
            assert_eq!(name, "unknown", "no step has opened the session {name}");
            SessionHandle { id: 0x0100_0000_dead_beef, secret: vec![7; 16].into() }
        }))
    }
}
