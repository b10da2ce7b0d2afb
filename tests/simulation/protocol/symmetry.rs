//! Symmetry reduction: the protocol treats all servers alike, so states that differ only in server ids are equivalent.
//! The checker compares states by their hashes. The hash does not depend on server ids, so the checker visits one state
//! in place of up to six. The states keep their ids, so that counterexamples stay readable.

use std::hash::{Hash, Hasher};

use quorate_types::ServerId;

use super::ensemble::Ensemble;
use super::log::Log;
use super::server::{Connection, Leader, Promise, Role, SERVERS, Server, Servers, VotingStatus, index};

/// The new id of each server, in the order of `SERVERS`.
type Permutation = [ServerId; 3];

const PERMUTATIONS: [Permutation; 6] = {
    let [a, b, c] = SERVERS;
    [[a, b, c], [a, c, b], [b, a, c], [b, c, a], [c, a, b], [c, b, a]]
};

impl Hash for Ensemble {
    /// Hashes the servers in a canonical order: sorted by `Server::without_ids`. If several servers are equal without
    /// their ids, the order with the smallest result of `permuted` counts.
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let keys = self.servers.map(|server| server.without_ids());
        let is_ordered = |permutation: &Permutation| {
            let mut ordered = keys;
            (0..SERVERS.len()).for_each(|i| ordered[index(permutation[i])] = keys[i]);
            ordered.is_sorted()
        };
        let permuted = PERMUTATIONS
            .iter()
            .filter(|permutation| is_ordered(permutation))
            .map(|permutation| self.permuted(permutation));
        permuted.min().expect("one permutation is sorted").hash(hasher);
        self.history.hash(hasher);
        self.budget.hash(hasher);
    }
}

impl Ensemble {
    fn permuted(&self, permutation: &Permutation) -> [Server; 3] {
        let mut permuted = self.servers;
        for (server, id) in self.servers.iter().zip(permutation) {
            let promise = |promise: Promise| Promise { leader: self.permuted_promise(promise, permutation), ..promise };
            permuted[index(*id)] = Server {
                promise: promise(server.promise),
                durable_promise: promise(server.durable_promise),
                role: server.role.permuted(permutation),
                ..*server
            };
        }
        permuted
    }

    /// New id of the leader in a promise. The id is reset after the leader has stopped leading that epoch: no server
    /// leads the same epoch twice, so the id has no further effect.
    fn permuted_promise(&self, promise: Promise, permutation: &Permutation) -> ServerId {
        let still_leads = |server: &Server| server.as_leader().is_some_and(|leader| leader.epoch == promise.epoch);
        let leader = SERVERS.into_iter().find(|server| *server == promise.leader && still_leads(self.server(*server)));
        leader.map_or(ServerId::default(), |leader| permutation[index(leader)])
    }
}

impl Server {
    /// The parts of the state that contain no server ids.
    fn without_ids(&self) -> (Log, u8, u8, u8, VotingStatus, u8) {
        let role = match &self.role {
            Role::Looking => 0,
            Role::Following(connection) => 1 + connection.stage as u8,
            Role::Leading(leader) => 4 + leader.epoch,
        };
        (self.log, self.durable, self.promise.epoch, self.durable_promise.epoch, self.voting_status, role)
    }
}

impl Role {
    fn permuted(&self, permutation: &Permutation) -> Role {
        let permute = |server: ServerId| permutation[index(server)];
        let permuted =
            |servers: Servers| SERVERS.into_iter().filter(|server| servers.contains(*server)).map(permute).collect();
        match *self {
            Role::Looking => Role::Looking,
            Role::Following(connection) => {
                Role::Following(Connection { leader: permute(connection.leader), ..connection })
            }
            Role::Leading(leader) => Role::Leading(Leader { discovery: leader.discovery.map(permuted), ..leader }),
        }
    }
}

#[test]
fn hash_ignores_server_ids() {
    use std::hash::DefaultHasher;

    use stateright::Model;

    use super::ensemble::Budget;
    use super::rules::Rules;
    use super::zab::{Bounds, Zab};

    let hash = |ensemble: &Ensemble| {
        let mut hasher = DefaultHasher::new();
        ensemble.hash(&mut hasher);
        hasher.finish()
    };
    let budget = Budget { txns: 1, crashes: 1, cuts: 1, wipes: 1, log_recoveries: 0 };
    let zab = Zab { rules: Rules::default(), bounds: Bounds { epochs: 2, budget } };
    let mut states = zab.init_states();
    for _ in 0..4 {
        states = states.iter().flat_map(|state| zab.next_states(state)).collect();
        for state in &states {
            for permutation in &PERMUTATIONS {
                let permuted = Ensemble { servers: state.permuted(permutation), ..*state };
                assert_eq!(hash(state), hash(&permuted), "the hash changes with {permutation:?}: {state:?}");
            }
        }
    }
    assert!(states.len() > 1_000, "only {} states were compared", states.len());
}
