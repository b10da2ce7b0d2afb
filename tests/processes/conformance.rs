//! Runs the conformance vectors on a real server: through unary gRPC calls, the `Channel` RPC, HTTP, or the program of
//! a client library.

mod api;
mod channel;
mod client_program;
mod matching;
mod messages;
mod rest;
mod run;
mod unary;
mod vector;
mod watches;

use crate::harness::Server;
use quorate_simulation::report;

pub use client_program::ClientProgram;
use run::run;

/// Runs all cases for the API `unary`, `channel` or `rest`.
///
/// # Panics
/// With a list of the cases that fail.
pub async fn check(api: &'static str) {
    let server = Server::start();
    let mut failures = Vec::new();
    let mut case_count = 0;
    let mut step_count = 0;
    let mut skipped_count = 0;
    for (number, case) in vector::load().into_iter().enumerate() {
        if !case.is_for(api) {
            continue;
        }
        if api == "rest" && !case.steps_for(api).all(rest::RestApi::has_route) {
            skipped_count += 1;
            continue;
        }
        case_count += 1;
        match run(&case, api, &server, number).await {
            Ok(steps) => step_count += steps,
            Err(difference) => failures.push(format!("{}: {difference}", case.name)),
        }
    }
    let skipped = match skipped_count {
        0 => String::new(),
        count => format!(", {count} cases skipped: no HTTP route for an operation"),
    };
    report::note(&format!("conformance: {case_count} cases, {step_count} steps through the API `{api}`{skipped}"));
    assert!(failures.is_empty(), "{} of {case_count} cases fail:\n{}", failures.len(), failures.join("\n"));
    assert!(case_count > 30, "only {case_count} cases are for the API `{api}`");
}
