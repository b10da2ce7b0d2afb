//! `Link`: the way on which the messages of one call travel.

use std::sync::Arc;

use prost::Message;
use quorate_net::connections::connection::Connection;
use quorate_net::flow::{Account, Flow, StreamKind, UNMETERED_BYTES};
use quorate_proto::rpc::{ResponseMessage, framing};
use quorate_types::TenantName;

use super::response_body::{Encoded, LargeMessage};
use super::responses::Outbound;
use super::stream_task;

#[derive(Clone)]
pub(super) enum Link {
    Network(NetworkLink),
    /// To the gateway of this process, which counts what it receives and sends on.
    Local,
}

/// What the calls of a connection over the network share.
pub(super) struct Network {
    pub(super) flow: Flow,
    pub(super) connection: Connection,
    pub(super) stream_window_bytes: usize,
}

#[derive(Clone)]
pub(super) struct NetworkLink {
    pub(super) network: Arc<Network>,
    pub(super) tenant: Option<TenantName>,
    /// Whether a separate gateway reads the responses ahead of its own client, and then pauses for that client.
    pub(super) reads_ahead: bool,
    /// That of the call's outbox. Other calls open one when they need it.
    pub(super) account: Option<Account>,
}

impl Link {
    pub(super) fn prepare(&mut self, message: impl ResponseMessage) -> Outbound {
        match self {
            Link::Network(link) => Outbound::Network(link.encode(message)),
            Link::Local => Outbound::Local(message.into_variant()),
        }
    }

    /// Lets the call be evicted if its reader pauses, and its tenant needs a place of this kind. The gateway of this
    /// process does that for its own clients.
    pub(super) fn hold_place(&mut self, kind: Option<StreamKind>) {
        if let (Link::Network(link), Some(kind)) = (self, kind) {
            let stream = stream_task::stream_of(&link.network.connection);
            link.account().hold_place(kind, Some(stream));
        }
    }
}

impl NetworkLink {
    pub(super) fn new(network: Arc<Network>) -> NetworkLink {
        NetworkLink { network, tenant: None, reads_ahead: false, account: None }
    }

    /// Encodes a small message at once. A large one is encoded when it has a reservation, around its large values.
    pub(super) fn encode(&mut self, message: impl ResponseMessage) -> Encoded {
        let bytes = message.encoded_len();
        if bytes <= UNMETERED_BYTES {
            return whole(&message, bytes);
        }
        Encoded::Large(Box::new(LargeMessage::sharing_values(self.account().clone(), message.into_variant(), bytes)))
    }

    /// As [`NetworkLink::encode`], for a message of any type that has no large values.
    pub(super) fn encode_by_copy(&mut self, message: impl Message + 'static) -> Encoded {
        let bytes = message.encoded_len();
        if bytes <= UNMETERED_BYTES {
            return whole(&message, bytes);
        }
        Encoded::Large(Box::new(LargeMessage::copied(self.account().clone(), message, bytes)))
    }

    pub(super) fn account(&mut self) -> &Account {
        self.account.get_or_insert_with(|| {
            let stream = stream_task::stream_of(&self.network.connection);
            let account = self.network.flow.open(stream.peer(), move |_| stream.abort());
            account.set_reads_ahead(self.reads_ahead);
            if let Some(tenant) = &self.tenant {
                account.enter_tenant(tenant);
            }
            account
        })
    }

    pub(super) fn is_closed(&self) -> bool {
        stream_task::stream_of(&self.network.connection).token().is_cancelled()
    }
}

/// `bytes` is the length of the message, which takes time to compute again.
fn whole(message: &impl Message, bytes: usize) -> Encoded {
    let mut frame = framing::prefix(bytes);
    message.encode_raw(&mut frame);
    Encoded::Whole(frame.into())
}
