//! `Link`: the way on which the messages of one call travel.

use std::sync::Arc;

use prost::Message;
use quorate_net::connections::connection::Connection;
use quorate_net::flow::{Account, FLOOR_BYTES, Flow};
use quorate_proto::framing;
use quorate_proto::handover::Handover;
use quorate_types::TenantName;

use super::response_body::{LargeMessage, Outbound};
use super::stream_task;

#[derive(Clone)]
pub(super) enum Link {
    Network(NetworkLink),
    /// To the gateway of this process, which counts what it receives and sends on.
    Local(Option<Handover>),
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
    /// That of the call's outbox. Other calls open one when they need it.
    pub(super) account: Option<Account>,
}

impl Link {
    pub(super) fn prepare(&mut self, message: impl Message + 'static) -> Outbound {
        if let Link::Local(Some(handover)) = self {
            return Outbound::Whole(handover.put(message));
        }
        let bytes = message.encoded_len();
        if let Link::Network(link) = self
            && bytes > FLOOR_BYTES
        {
            return Outbound::Large(Box::new(LargeMessage::new(link.account().clone(), message, bytes)));
        }
        let mut frame = framing::prefix(bytes);
        message.encode_raw(&mut frame);
        Outbound::Whole(frame.into())
    }
}

impl NetworkLink {
    pub(super) fn account(&mut self) -> &Account {
        self.account.get_or_insert_with(|| {
            let stream = stream_task::stream_of(&self.network.connection);
            let account = self.network.flow.open(stream.peer(), move |_| stream.abort());
            stream_task::describe_reader(&account);
            self.tenant.iter().for_each(|tenant| account.enter_tenant(tenant));
            account
        })
    }

    pub(super) fn is_closed(&self) -> bool {
        stream_task::stream_of(&self.network.connection).token().is_cancelled()
    }
}
