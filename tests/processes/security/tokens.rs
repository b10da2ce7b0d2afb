//! Servers with an auth file: tokens through each API.
//!
//! | file | content |
//! | --- | --- |
//! | `issuer` | signs the tokens of the tests |
//! | `raw_grpc` | lists the gRPC methods, and calls any of them |
//! | `site` | a server whose auth file a test writes |
//! | `rights`, `rights_model` | what grants, scopes and certificates allow: examples, and random ones against a model |
//! | `unnamed` | callers to whom neither their token nor the auth file gives a scope |
//! | `outsiders` | no method and no route reveals or changes a protected subtree |
//! | `upgrade` | the steps of the changelog keep callers working during a rolling upgrade |
//! | `revocations` | a revocation matches the leaked token, or is refused |
//! | `withdrawal`, `lapsed_sessions` | each way to take access away ends it in each API, and frees the caller's locks |
//! | `access` | requests an entry point with each kind of credentials |
//! | `tenant_access` | the same for callers in several tenants |
//! | `grpc`, `rest`, `zookeeper` | what each entry point of an API needs |
//! | `without_quorum` | the same for a server without a quorum |
//! | `claims` | scopes, roles and groups in the tokens of identity providers |
//! | `commands` | commands that need only one scope, and `token mint` |
//! | `guards` | invalid tokens, and a withdrawn key |
//! | `streams` | streams that outlive their token |
//! | `providers` | identity providers on loopback, with real documents |
//! | `provider_table` | each of them in each situation, and what applications do meanwhile |
//! | `proxies` | keys are fetched through proxies |
//! | `migration` | an ensemble starts to require tokens, and no request fails |
//! | `quick_start` | the commands of a new user |
//! | `tenants` | the commands of operators, and of teams that share servers |
//! | `protection` | a protected subtree, and another token of the same tenant |
//! | `acl_changes` | who gains and loses access by `protect`, `access` and `import` |
//! | `load` | who sees which paths and clients in `quorate top` |
//! | `events` | who sees the end of a session |
//! | `neighbours` | a tenant that fills its limits, or has many znodes expire, does not harm another |
//! | `evicted_results` | repeated writes in a tenant whose results have reached their limit |
//! | `new_member` | a server joins an ensemble that requires tokens and certificates |
//! | `secrets` | which texts in logs, metrics, traces and errors the harness detects as secrets |

mod access;
mod acl_changes;
mod claims;
mod commands;
mod events;
mod evicted_results;
mod grpc;
mod guards;
pub(crate) mod issuer;
mod lapsed_sessions;
mod load;
mod migration;
mod neighbours;
mod new_member;
mod outsiders;
mod protection;
mod provider_table;
mod providers;
mod proxies;
mod quick_start;
mod raw_grpc;
mod rest;
mod restarts;
mod restored_tenant;
mod revocations;
mod rights;
mod rights_model;
mod secrets;
pub(crate) mod site;
mod streams;
mod tenant_access;
mod tenants;
mod unnamed;
mod upgrade;
mod withdrawal;
mod without_quorum;
mod zookeeper;

use std::path::Path;
use std::process::Command;

use http::{Method, StatusCode};
use quorate_tests::harness::{HttpResponse, RestClient, Server, remove_settings, server_binary, wait};

use self::issuer::Issuer;

/// Sends a `GET` request, with a token or without.
async fn get(rest: &RestClient, target: &str, token: Option<&str>) -> HttpResponse {
    let bearer = token.map(|token| format!("Bearer {token}"));
    let headers: Vec<(&str, &str)> = bearer.iter().map(|bearer| ("authorization", bearer.as_str())).collect();
    rest.send(Method::GET, target, &headers, "").await.unwrap()
}

/// Repeats a request until the response has this status.
async fn wait_for_status(rest: &RestClient, target: &str, token: Option<&str>, status: StatusCode) {
    wait::until(&format!("{status} for {target}"), async || {
        let response = get(rest, target, token).await;
        if response.status == status { Ok(()) } else { Err(response) }
    })
    .await;
}

/// Requests the metrics of a server, so that the harness searches them for secrets. The server must accept tokens of
/// the issuer.
async fn request_metrics(server: &Server, issuer: &Issuer) {
    let metrics = get(&server.rest(), "/metrics", Some(&issuer.token(&["cluster:read"]))).await;
    assert_eq!(metrics.status, StatusCode::OK, "{metrics:?}");
}

/// A shell in the directory `dir`. Like a user's shell, it finds the program, and has no settings of the tests.
pub(super) fn shell(dir: &Path, script: &str) -> Command {
    let mut shell = Command::new("sh");
    remove_settings(&mut shell);
    let programs = server_binary().parent().unwrap().display();
    let path = format!("{programs}:{}", std::env::var("PATH").unwrap());
    shell.env("PATH", path).env("no_proxy", "*").current_dir(dir).args(["-e", "-c", script]);
    shell
}
