//! Tests of the gRPC API with a real HTTP client and a mock of the driver.

mod channel;
mod cluster;
mod credentials;
mod flow;
mod limits;
mod local;
mod mock_driver;
mod restore;
mod streams;
mod tenants;
mod unary;
mod unended_requests;
mod web;

use tonic::{Code, Status};
use tonic_types::StatusExt;

/// Checks the code of a status, and the reason in its details.
fn check_status(status: &Status, code: Code, reason: &str) {
    let details = status.get_error_details();
    let found = details.error_info().map(|info| info.reason.as_str()).unwrap_or_default();
    assert_eq!((status.code(), found), (code, reason), "{status:?}");
}
