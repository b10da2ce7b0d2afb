//! The conformance vectors, run on a real server through unary gRPC calls, the `Channel` RPC and HTTP.

mod api;
mod channel;
mod matching;
mod messages;
mod rest;
pub(crate) mod run;
mod unary;
mod vector;
mod watches;

use quorate_simulation::report;
use quorate_tests::harness::Server;

use run::run;

#[tokio::test]
async fn all_vectors_pass_over_unary_calls() {
    check("unary").await;
}

#[tokio::test]
async fn all_vectors_pass_over_a_channel() {
    check("channel").await;
}

#[tokio::test]
async fn all_vectors_pass_over_http() {
    check("rest").await;
}

/// Runs all cases for an API. Panics with a list of those that fail.
async fn check(api: &'static str) {
    let server = Server::start();
    let mut failures = Vec::new();
    let (mut case_count, mut step_count, mut skipped_count) = (0, 0, 0);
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
