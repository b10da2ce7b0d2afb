//! `ClientGroup`: the clients of one tenant, or those without a tenant.

use quorate_storage::sim::Rng;
use quorate_types::{SessionId, TenantName};

use super::client::Client;
use super::standalone::StandaloneServer;
use super::view::View;

const CLIENTS: u64 = 4;

pub(super) struct ClientGroup {
    clients: Vec<Client>,
    rng: Rng,
    /// The group has sent requests in this round that [may be pipelined](super::requests::Draft::may_be_pipelined).
    is_pipelining: bool,
    /// The group has sent a request that may not be pipelined, and waits for the end of the round.
    is_waiting: bool,
    pub(super) view: View,
}

impl ClientGroup {
    pub(super) fn new(group: u64, tenant: Option<&TenantName>, rng: Rng, is_printed: bool) -> ClientGroup {
        let clients = (0..CLIENTS).map(|index| Client::new(group, index, tenant)).collect();
        let name = || tenant.map_or("no tenant".to_owned(), TenantName::to_string);
        let view = View::new(is_printed.then(name));
        ClientGroup { clients, rng, is_pipelining: false, is_waiting: false, view }
    }

    /// A session of the group, for attempts of other groups to use it.
    pub(super) fn session(&self) -> Option<SessionId> {
        self.clients[0].session
    }

    /// A random client sends a request. Some responses depend on whether the earlier txns of the group are durable,
    /// which other groups can delay. A request with such a response is the only one of its group in a round.
    pub(super) fn act(&mut self, foreign: Option<SessionId>, server: &mut StandaloneServer) {
        if self.is_waiting {
            return;
        }
        let client = &mut self.clients[self.rng.below(CLIENTS) as usize];
        let draft = client.draft(foreign, &mut self.rng);
        if draft.may_be_pipelined() {
            self.is_pipelining = true;
        } else if self.is_pipelining {
            return;
        } else {
            self.is_waiting = true;
        }
        client.send(draft, server, &mut self.view);
    }

    /// The clients read the responses to all requests of the round.
    pub(super) fn end_round(&mut self, server: &mut StandaloneServer) {
        self.is_pipelining = false;
        self.is_waiting = false;
        self.clients.iter_mut().for_each(|client| client.read(server, &mut self.view));
    }
}
