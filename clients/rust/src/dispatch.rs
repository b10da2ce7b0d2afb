//! `Dispatch`: whether a client's operations become unary calls, or travel on a Channel.

pub(crate) mod channel;
pub(crate) mod operation;
pub(crate) mod request;
pub(crate) mod unary;

use std::sync::{Arc, OnceLock};

use tokio::sync::watch;
use tokio::time::Instant;

use self::channel::Channel;
use crate::core::request_ids::RequestIds;
use crate::session::silence::Silence;
use crate::{SessionCredential, SessionState};

#[derive(Clone, Debug)]
pub(crate) enum Dispatch {
    /// One gRPC call for each operation.
    Unary,
    /// Created by the first call.
    Channels(Arc<OnceLock<ClientChannels>>),
    Session(Arc<SessionChannel>),
}

/// The Channels of a client without a session. Replies on a Channel arrive in order, so calls that wait for different
/// causes have separate ones: writes wait for the disk, keep-alives for a quorum, and reads for the leader, except most
/// [`crate::Consistency::Local`] ones.
#[derive(Debug)]
pub(crate) struct ClientChannels {
    pub(crate) reads: Channel,
    /// Created by the first of these reads, because most clients make none.
    pub(crate) local_reads: OnceLock<Channel>,
    /// Created by the first [`crate::Client::keep_alive_once`].
    pub(crate) keep_alives: OnceLock<Channel>,
    pub(crate) writes: Channel,
}

/// The Channel of a session.
#[derive(Debug)]
pub(crate) struct SessionChannel {
    pub(crate) channel: Channel,
    /// Request ids of the session's writes; `None` if writes are not idempotent.
    pub(crate) ids: Option<Arc<RequestIds>>,
    pub(crate) credential: SessionCredential,
    pub(crate) state: watch::Receiver<SessionState>,
    pub(crate) alive_until: watch::Receiver<Instant>,
    pub(crate) silence: Arc<Silence>,
}

impl SessionChannel {
    /// Closes the Channel if the session has ended.
    pub(crate) fn on_state(&self, state: SessionState) {
        if state.is_final() {
            self.channel.finish(state);
        }
    }
}
