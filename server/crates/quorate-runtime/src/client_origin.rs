//! `ClientOrigin`: tells the requests of a connection where they come from, if anything needs to know.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use quorate_types::{LocalOp, Op, Origin, Request, SessionId, Update, WriteOp};

use crate::monitor::ranking::place_of;
use crate::monitor::sampler::{Sample, Sampler, Sender};
use crate::telemetry::operations::{access_of, op_index};
use crate::telemetry::slow::path_of;

/// Each unary call clones it. That touches only memory of its own connection.
#[derive(Clone, Debug)]
pub struct ClientOrigin(Arc<Connection>);

#[derive(Debug)]
struct Connection {
    origin: Arc<Origin>,
    is_audited: bool,
    sampler: Arc<Sampler>,
}

impl ClientOrigin {
    pub fn new(
        api: &'static str,
        address: Option<SocketAddr>,
        is_audited: bool,
        sampler: Arc<Sampler>,
    ) -> ClientOrigin {
        ClientOrigin(Arc::new(Connection { origin: Arc::new(Origin::new(api, address)), is_audited, sampler }))
    }

    pub(crate) fn get(&self) -> Arc<Origin> {
        Arc::clone(&self.0.origin)
    }

    /// Returns the origin for the audit log; `None` without one.
    pub fn audited(&self) -> Option<Arc<Origin>> {
        self.0.is_audited.then(|| self.get())
    }

    /// Returns the [`Request::origin`] of an operation.
    pub fn of(&self, op: &Op) -> Option<Arc<Origin>> {
        (self.0.is_audited || op.shows_client()).then(|| self.get())
    }

    /// Counts a request towards the load of its client. `attached` is the session of the client's outbox.
    #[inline]
    pub fn count(&self, request: &Request, attached: SessionId, forwarded_for: Option<IpAddr>) {
        if let Some(weight) = self.0.sampler.draw() {
            self.record(request, attached, forwarded_for, weight);
        }
    }

    #[cold]
    fn record(&self, request: &Request, attached: SessionId, forwarded_for: Option<IpAddr>, weight: u64) {
        let first_write = match &request.op {
            Op::Update(Update::Write(write)) => Some(write),
            Op::Update(Update::Multi(writes)) => writes.first(),
            _ => None,
        };
        let path = match &request.op {
            Op::Local(LocalOp::MultiRead(reads)) => reads.ops.first().and_then(|read| read.path()),
            op => first_write.map(WriteOp::path).or_else(|| path_of(op)),
        };
        let Some((access, path)) = access_of(op_index(&request.op)).zip(path) else { return };
        let mut place = place_of(path.as_str());
        // The path of a sequential create is only the beginning of a name.
        if !place.below && matches!(first_write, Some(WriteOp::Create { mode, .. }) if mode.is_sequential()) {
            place.path.truncate(place.path.rfind('/').unwrap_or(0).max(1));
            place.below = true;
        }
        let session = request.session.map_or(attached, |(id, _)| id);
        let sender = Sender { origin: self.get(), forwarded_for, caller: Arc::clone(&request.caller), session };
        self.0.sampler.add(Sample { sender, place, access, weight });
    }
}
