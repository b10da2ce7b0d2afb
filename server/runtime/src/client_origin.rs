//! `ClientOrigin`: tells the requests of a connection where they come from, if anything needs to know.

use std::net::SocketAddr;
use std::sync::Arc;

use quorate_types::{Op, Origin};

#[derive(Clone, Debug)]
pub struct ClientOrigin {
    origin: Arc<Origin>,
    is_audited: bool,
}

impl ClientOrigin {
    pub fn new(api: &'static str, address: Option<SocketAddr>, is_audited: bool) -> ClientOrigin {
        ClientOrigin { origin: Arc::new(Origin { api, address, trace: None }), is_audited }
    }

    /// Returns the origin for the audit log; `None` without one.
    pub fn audited(&self) -> Option<Arc<Origin>> {
        self.is_audited.then(|| Arc::clone(&self.origin))
    }

    /// Returns the [`quorate_types::Request::origin`] of an operation.
    pub fn of(&self, op: &Op) -> Option<Arc<Origin>> {
        (self.is_audited || op.shows_client()).then(|| Arc::clone(&self.origin))
    }
}
