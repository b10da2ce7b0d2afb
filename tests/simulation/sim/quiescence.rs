//! Liveness, Stability, QuotaTruth: when faults stop and a quorum runs, the servers elect a leader within bounded time
//! and keep it, and reach the same state, which includes all acknowledged writes. Every request gets a response and
//! leaves nothing behind, and sessions without requests expire.

use std::collections::BTreeMap;

use quorate_replica::limits;
use quorate_storage::Completeness;
use quorate_tree::Tree;
use quorate_types::{LeaderOp, MemberRole, MembersChange, Op, Reconfigure, Reply, Role, ServerId, Status, Zxid};

use super::administrator::new_member;
use super::driver::member_lines;
use super::invariants::lifetimes::DIRECTORY;
use super::invariants::past_trees::PastTrees;
use super::invariants::shared_znodes::SharedZnodes;
use super::invariants::writes::data;
use super::invariants::{alarms, tenants};
use super::server::Id;
use super::world::{Event, World};

/// Time limit for each condition: several times the longest timeout of the protocol.
pub(crate) const LIMIT_MS: u64 = 60_000;

/// Time limit for probe writes.
const PROBES_MS: u64 = 5_000;

/// Duration of normal traffic after recovery.
const TRAFFIC_MS: u64 = 1_000;

/// Time limit for the expiry of all sessions. Each new leader restarts the timeouts, and with a small
/// `Swarm::counter_soft_max` there are many new leaders.
const SESSIONS_MS: u64 = 120_000;

/// Maximum duration of writes that fill the remaining space of the logs.
const FULL_MS: u64 = 3_000;

/// Time limit for detecting free space, without the time for a snapshot. The log thread may need two checks, because
/// pending records may use the space that the first check finds.
const FREE_SPACE_MS: u64 = 600;

/// Duration for which the leader must not change.
const STABLE_MS: u64 = 2_000;

impl World {
    /// Stops all faults, and some servers forever. The remaining servers are sufficient for a quorum, and have to
    /// recover.
    pub(crate) fn check_recovery(&mut self) {
        self.faults_stopped = true;
        self.print(|| "faults stop".to_owned());
        let Some(survivors) = self.choose_survivors() else {
            // A server lost its disk while it became a voter. As expected, there is no quorum.
            return self.count("ended without a quorum");
        };
        for id in self.ids() {
            self.server(id).clock.wall_error_ms = 0;
            let faults = self.swarm.faultless_disk();
            self.servers[id.0].disk.set_faults(faults);
            let was_about_to_stop = self.servers[id.0].stop_at.take().is_some();
            if was_about_to_stop || !survivors.contains(&id) || self.may_have_stale_members(id) {
                self.crash(id);
            }
            self.server(id).is_retired = !survivors.contains(&id);
            let in_us = self.rngs.faults.below(300_000);
            self.schedule(in_us, None, Event::Start(id));
        }
        self.network.heal();
        self.check_all_links();
        for index in 0..self.clients.len() {
            self.disconnect_client(index);
            self.clients[index].leave_missing_tenant();
        }
        self.clients_paused = true;
        let resumed_us = self.servers.iter().map(|server| server.paused_until_us).max().unwrap_or_default();
        self.advance_by(resumed_us.saturating_sub(self.now_us));
        self.await_repairs();
        self.wait_for("a common leader", LIMIT_MS, |world| {
            world.restart_needed_voters();
            world.choose_old_data();
            world.has_converged()
        });
        self.check_txn_times();
        self.clients_paused = false;
        self.advance_by(TRAFFIC_MS * 1000);
        self.servers.iter().flat_map(|server| &server.process).for_each(|p| tenants::check_usage(p.replica.tree()));
        self.clients_paused = true;
        self.check_full_disks();
        self.wait_for("responses to all requests", LIMIT_MS, |world| {
            world.clients.iter().all(|client| client.outstanding() == 0)
        });
        self.wait_for("the readmission of wiped voters", LIMIT_MS, |world| {
            let members = world.checker.history.final_members();
            let is_complete = |id: &Id| world.servers[id.0].completeness == Completeness::Complete;
            survivors.iter().all(|id| is_complete(id) || !members.is_voter(id.server_id()))
        });
        self.check_administration();
        self.check_restore();
        self.probe_all();
        self.wait_for("the expiry of all sessions", SESSIONS_MS, |world| {
            world.statuses().iter().all(|(_, status)| status.sessions == 0)
        });
        self.wait_for("the deletion of znodes whose lifetime is over", LIMIT_MS, |world| {
            let is_empty = |tree: &Tree, path: &str| tree.stat(path).is_none_or(|stat| stat.num_children == 0);
            let are_empty =
                |tree: &Tree| tenants::roots(tree).iter().all(|root| is_empty(tree, &format!("{root}{DIRECTORY}")));
            world.servers.iter().flat_map(|server| &server.process).all(|p| are_empty(p.replica.tree()))
        });
        self.wait_for("the end of an abandoned restore", LIMIT_MS, |world| {
            world
                .servers
                .iter()
                .flat_map(|server| &server.process)
                .all(|process| process.replica.tree().restoring().is_none())
        });
        self.wait_for("a common state", LIMIT_MS, World::has_converged);
        let leader = self.leader();
        self.advance_by(STABLE_MS * 1000);
        // With a small `counter_soft_max`, leaders also change without faults.
        if self.swarm.counter_soft_max > 1_000 {
            assert_eq!(leader, self.leader(), "Stability: the leader has changed without faults: {:#?}", self.states());
        }
        // A request for a session may have been on a slow link all the time.
        self.wait_for("a common state without sessions", SESSIONS_MS, |world| {
            world.has_converged() && world.statuses().iter().all(|(_, status)| status.sessions == 0)
        });
        let last = self.checker.history.last();
        self.wait_for("events on all watches", LIMIT_MS, |world| {
            world.clients.iter().all(|client| client.watch.is_at(last))
        });
        let mut past_trees = PastTrees::default();
        self.check_final_state(&mut past_trees);
        self.wait_for("the end of all requests that wait in a replica", LIMIT_MS, |world| {
            world
                .servers
                .iter()
                .flat_map(|server| &server.process)
                .all(|process| process.replica.workload().has_answered_all())
        });
        self.check_past_trees(&past_trees);
    }

    /// Requires correct times of all later txns.
    fn check_txn_times(&mut self) {
        self.advance_by(2 * limits::TICK_MS * 1000);
        self.checker.lifetimes.are_clocks_correct = true;
    }

    /// AdminTruth: a change of the members succeeds, and a repetition of the request changes nothing. A transfer of
    /// leadership to a random voter succeeds.
    fn check_administration(&mut self) {
        if self.swarm.administration.every_ms == 0 {
            return;
        }
        let op = self.choose_possible_members();
        let members = match self.administer_until_done(&op) {
            Reply::Reconfigured(members) => members,
            other => panic!("AdminTruth: the reply to a reconfiguration is {other:?}"),
        };
        let before = self.checker.history.newest_version();
        let again = self.administer_until_done(&op);
        assert_eq!(again, Reply::Reconfigured(members.clone()), "AdminTruth: response to a repeated request");
        // A returning server may have removed a configuration from its log that was never committed.
        let after = self.checker.history.newest_version();
        assert!(after <= before, "AdminTruth: a repeated request changed the members");
        let voters: Vec<ServerId> = members.voters().collect();
        let target = voters[self.rngs.faults.below(voters.len() as u64) as usize];
        self.administer_until_done(&Op::Leader(LeaderOp::TransferLeadership { target: Some(target) }));
    }

    /// A restore succeeds, even if an earlier restore was abandoned. No restore starts if a shared znode has too many
    /// unanswered operations for the linearizability check.
    fn check_restore(&mut self) {
        if self.swarm.restores.every_ms > 0 && self.rngs.faults.coin() {
            self.set_must_restore(true);
            self.wait_for("a restored backup", LIMIT_MS, |world| {
                !world.restorer.must_restore || world.checker.shared_znodes.is_any_saturated()
            });
            self.set_must_restore(false);
        }
    }

    /// Returns a request that replaces the members by a random choice of the running servers. Only servers with
    /// complete data become voters.
    fn choose_possible_members(&mut self) -> Op {
        let running: Vec<Id> = self.ids().into_iter().filter(|id| !self.servers[id.0].is_retired).collect();
        let mut members = BTreeMap::new();
        for id in &running {
            let is_complete = self.servers[id.0].completeness == Completeness::Complete;
            match self.rngs.faults.below(4) {
                0 => {}
                1 => drop(members.insert(id.server_id(), new_member(MemberRole::Observer))),
                _ if is_complete => drop(members.insert(id.server_id(), new_member(MemberRole::Participant))),
                _ => {}
            }
        }
        if members.values().all(|member| member.role == MemberRole::Observer) {
            let voter = running.iter().find(|id| self.servers[id.0].completeness == Completeness::Complete);
            let voter = voter.expect("a quorum of the current voters has complete data");
            members.insert(voter.server_id(), new_member(MemberRole::Participant));
        }
        Op::Reconfigure(Reconfigure { change: MembersChange::Replace(members), if_version: None })
    }

    /// Repeats an administrative request until it succeeds.
    fn administer_until_done(&mut self, op: &Op) -> Reply {
        self.disconnect_administrator();
        self.wait_for("the success of an administrative request", LIMIT_MS, |world| {
            match &world.administrator.response {
                Some(Ok(_)) => return true,
                _ if world.administrator.pending.is_some() => {}
                _ => world.send_admin_request(op.clone()),
            }
            false
        });
        self.administrator.response.take().and_then(Result::ok).expect("the request has succeeded")
    }

    /// All disks become full, and have space again. Soon after that, the servers accept writes. The final checks find
    /// accepted writes that were lost, and refused writes that were executed.
    fn check_full_disks(&mut self) {
        let has_space = |world: &mut World| world.statuses().iter().all(|(_, status)| !status.disk_full);
        if self.swarm.has_small_disks {
            self.wait_for("space that the servers free", LIMIT_MS, has_space);
        }
        if self.swarm.fill_every_ms == 0 {
            return;
        }
        self.ids().into_iter().for_each(|id| self.set_capacity(id, 0));
        self.clients_paused = false;
        let is_full = |world: &mut World| world.statuses().iter().any(|(_, status)| status.disk_full);
        if self.advance_until(FULL_MS, is_full) {
            self.count("full disks survived");
        }
        self.clients_paused = true;
        self.ids().into_iter().for_each(|id| self.set_capacity(id, self.swarm.disk.capacity_bytes));
        let limit_ms = if self.swarm.has_small_disks { LIMIT_MS } else { FREE_SPACE_MS + self.snapshot_ms() };
        self.wait_for("the end of full disks", limit_ms, has_space);
    }

    /// Maximum duration of a snapshot. After a full disk, a server accepts data only once it has reserved space for the
    /// next snapshot. It cannot reserve the space while it writes a snapshot.
    fn snapshot_ms(&self) -> u64 {
        let state_bytes = self.statuses().iter().map(|(_, status)| status.memory_bytes).max().unwrap_or_default();
        (state_bytes / limits::SNAPSHOT_SLICE_BYTES as u64 + 2) * self.swarm.snapshot_us / 1000
    }

    /// Chooses the servers that keep running: a quorum of voters with complete data, and some others. `None` if no
    /// quorum is possible.
    fn choose_survivors(&mut self) -> Option<Vec<Id>> {
        let live = self.checker.history.live_configs();
        let is_complete = |id: &Id| self.servers[id.0].completeness == Completeness::Complete;
        let is_voter = |id: &Id| live.iter().any(|configs| configs.is_voter(id.server_id()));
        let is_enough = |survivors: &[Id]| {
            live.iter().all(|configs| configs.is_quorum(|server| survivors.contains(&Id::of(server))))
        };
        let mut survivors: Vec<Id> = self.ids().into_iter().filter(|id| is_complete(id) && is_voter(id)).collect();
        if !is_enough(&survivors) {
            // An ensemble without any txn may still need all of its founding members.
            return (self.checker.history.last() == Zxid::ZERO).then(|| self.ids());
        }
        // A pending reconfiguration may need a quorum of the new members, too.
        if self.rngs.faults.coin() || self.administrator.pending.is_some() {
            return Some(self.ids());
        }
        // Stops each voter, in random order, if the others are sufficient without it.
        let mut candidates = survivors.len();
        while candidates > 0 {
            let removed = survivors.remove(self.rngs.faults.below(candidates as u64) as usize);
            candidates -= 1;
            if !is_enough(&survivors) {
                survivors.push(removed);
            }
        }
        for id in self.ids() {
            if !survivors.contains(&id) && self.rngs.faults.below(3) == 0 && self.can_reach_any(id, &survivors) {
                survivors.push(id);
            }
        }
        Some(survivors)
    }

    /// A reconfiguration whose client has given up may still reach the leader after servers have stopped. If the new
    /// members have no quorum without these servers, an operator starts them again.
    pub(crate) fn restart_needed_voters(&mut self) {
        for configs in self.checker.history.live_configs() {
            if configs.is_quorum(|server| !self.servers[Id::of(server).0].is_retired) {
                continue;
            }
            for id in configs.voters().map(Id::of) {
                if std::mem::take(&mut self.server(id).is_retired) {
                    self.schedule(0, None, Event::Start(id));
                }
            }
        }
    }

    /// Whether a server can connect to any of these servers: one of the two has to have the other in its configuration.
    /// A server with incomplete data can always connect: its configuration file names the current members.
    fn can_reach_any(&self, id: Id, survivors: &[Id]) -> bool {
        let history = &self.checker.history;
        let has_member = |server: Id, other: Id| history.configs_of(server).is_member(other.server_id());
        self.servers[id.0].completeness == Completeness::Incomplete
            || survivors.iter().any(|survivor| has_member(*survivor, id) || has_member(id, *survivor))
    }

    /// Whether the configuration file of a server may name only members that have been removed. An operator then
    /// corrects the file and restarts the server.
    fn may_have_stale_members(&self, id: Id) -> bool {
        self.servers[id.0].completeness == Completeness::Incomplete && self.swarm.administration.every_ms > 0
    }

    pub(crate) fn wait_for(&mut self, expected: &str, ms: u64, done: impl FnMut(&mut World) -> bool) {
        let is_done = self.advance_until(ms, done);
        let waiting: Vec<_> = self.clients.iter().map(|client| (client.connection, client.tags_in_flight())).collect();
        assert!(is_done, "Liveness: waited {ms} ms without faults for {expected}: {waiting:?} {:#?}", self.states());
    }

    /// The state of each server, for failure messages.
    pub(crate) fn states(&self) -> Vec<String> {
        let describe = |server: &super::server::Server| {
            let status = server.process.as_ref().map(|process| process.replica.status());
            let id = server.id.server_id();
            let disk = server.disk_usage();
            format!("{id}: retired {}, {:?}, {status:?}, {disk}", server.is_retired, server.completeness)
        };
        self.servers.iter().map(describe).collect()
    }

    fn statuses(&self) -> Vec<(Id, Status)> {
        let running = self.servers.iter().filter_map(|server| Some((server.id, server.process.as_ref()?)));
        running.map(|(id, process)| (id, process.replica.status())).collect()
    }

    pub(crate) fn leader(&self) -> Option<Id> {
        let is_leader = |(id, status): &&(Id, Status)| status.role == Role::Leading && status.leader == id.server_id();
        self.statuses().iter().filter(is_leader).max_by_key(|(_, status)| status.epoch).map(|(id, _)| *id)
    }

    /// Whether all running servers follow the same leader and have the same state.
    pub(crate) fn has_converged(&mut self) -> bool {
        let members = self.checker.history.final_members();
        let lines = member_lines(&members);
        let shows_members = |tree: &Tree| {
            let mzxid = tree.stat(quorate_tree::CONFIG).map_or(Zxid::ZERO, |stat| stat.mzxid);
            data(tree, quorate_tree::CONFIG) == Some(format!("{lines}version={:x}", mzxid.0))
        };
        let all_run = self.servers.iter().all(|server| server.process.is_some() != server.is_retired);
        let statuses = self.statuses();
        let Some((_, first)) = statuses.first() else { return false };
        let common_state = |status: &Status| (status.leader, status.epoch, status.applied, status.digest);
        let is_same = |(_, status): &(Id, Status)| {
            common_state(status) == common_state(first) && status.serving && status.logged == status.applied
        };
        let is_common = all_run && first.leader != ServerId::default() && statuses.iter().all(is_same);
        is_common && self.servers.iter().flat_map(|server| &server.process).all(|p| shows_members(p.replica.tree()))
    }

    /// Every client sends a write that has to succeed.
    fn probe_all(&mut self) {
        // When a server installs a snapshot, it disconnects its clients, which loses their probes. This happens only
        // once.
        let is_answered = self.probe_each();
        assert!(is_answered || self.probe_each(), "Liveness: probes without a response: {:#?}", self.states());
    }

    /// Sends a probe from every client. Returns whether all succeeded in time.
    fn probe_each(&mut self) -> bool {
        let before = self.checker.writes.acknowledged;
        let clients = self.clients.len();
        for index in 0..clients {
            self.probe(index, None);
        }
        self.advance_until(PROBES_MS, |world| world.checker.writes.acknowledged >= before + clients as u64)
    }

    fn check_final_state(&mut self, past_trees: &mut PastTrees) {
        let Some(leader) = self.leader() else { panic!("Liveness: no leader") };
        let last = self.checker.history.last();
        let replayed = self.checker.history.replay(&self.checker.restores, past_trees);
        let changes = self.checker.history.changes();
        let flips = self.checker.history.access_flips();
        let restored = self.checker.restores.last(last);
        for server in &self.servers {
            let Some(process) = &server.process else { continue };
            let tree = process.replica.tree();
            let id = server.id.server_id();
            assert_eq!((tree.applied(), tree.digest()), (last, replayed.digest()), "Digest: final state of {id}");
            assert!(tree.quotas().eq(replayed.quotas()), "QuotaTruth: {id} has wrong quotas or usage");
            tenants::check_usage(tree);
            let lacks_checkpoint = self.swarm.has_tenants && tree.needs_checkpoint(0);
            assert!(!lacks_checkpoint, "Liveness: at {id}, revocations have no checkpoint");
            alarms::check_end(&self.servers, &process.replica.status(), self.swarm.network.is_like_tcp);
            self.checker.sessions.check(tree);
            assert_eq!(tree.session_count(), 0, "Liveness: sessions without requests have not expired");
            assert!(!process.replica.has_ended_sessions(), "SessionTable: {id} keeps details of ended sessions");
        }
        assert!(last > Zxid::ZERO && self.checker.history.last_acknowledged() <= last);
        self.checker.order.check();
        self.checker.administration.check(&self.checker.history);
        for client in &self.clients {
            assert!(client.watch.is_running, "Liveness: a watch does not run at the end");
            client.watch.check(&changes, restored);
            client.watch.check_access(&flips);
        }
        let process = self.servers[leader.0].process.as_ref().expect("a leader runs");
        let tree = process.replica.tree();
        self.checker.restores.check();
        self.checker.writes.check(tree, &self.checker.restores);
        let checked = std::mem::take::<SharedZnodes>(&mut self.checker.shared_znodes).check(tree);
        if checked > 0 {
            self.count("runs checked for linearizability");
        }
    }

    fn check_past_trees(&mut self, past_trees: &PastTrees) {
        for id in self.running_ids() {
            // A value with a flipped bit stays in the history of its server when a txn overwrites it.
            if self.servers[id.0].was_flipped {
                continue;
            }
            let now = self.now_of(id);
            let process = self.servers[id.0].process.as_mut().expect("the server runs");
            if past_trees.check(&mut process.replica, now) > 0 {
                self.count("trees of the past");
            }
            let process = self.servers[id.0].process.as_ref().expect("the server runs");
            if past_trees.check_on_disk(&process.reader, process.replica.tree().applied()) > 0 {
                self.count("trees of the past from the log");
            }
        }
    }
}
