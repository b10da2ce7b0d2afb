//! The turns of a simulated server. The server's own scheduler decides what they do, and when they are due. A turn
//! takes time for each of its inputs and effects, in which the server does nothing else.

use std::collections::BTreeSet;

use quorate_replica::{AddressCheck, Control, Delivery, DiskOp, Effects, Input, Replica, SpareMemory};
use quorate_runtime::inbox::Drained;
use quorate_runtime::scheduler::{Cost, Host, Ticked};
use quorate_types::{LocalOp, Now, Op, OutboxId, Request, Role, ServerId, Status, Tag, TenantName, TimelineId};
use quorate_zab::{ConnectionId, PeerOutput};

use super::administrator::UNAVAILABLE_ADDRESS;
use super::clients::{Client, Connection};
use super::driver::member_lines;
use super::invariants::sessions::ReportedTouches;
use super::invariants::{Checker, alarms};
use super::network::Network;
use super::server::{Id, Process, SnapshotSlot};
use super::world::{Event, World};

/// Minimum delay between an input and the turn that handles it. The maximum is twice as long.
const WAKE_US: u64 = 40;

/// What the scheduler reaches during a turn, and what it has done there.
struct Surroundings<'a> {
    id: Id,
    checker: &'a mut Checker,
    network: &'a mut Network,
    /// Outboxes that the replica has closed. Their clients may not have read the last delivery yet.
    ended: &'a mut BTreeSet<OutboxId>,
    oldest_undrained_ms: Option<u64>,
    requests: u64,
    /// Connections that have ended, or over which a snapshot has come that is not installed.
    transfers_ended: Vec<ConnectionId>,
    installs_snapshot: bool,
    readers: Vec<OutboxId>,
    call_replies: Vec<Delivery>,
}

impl<'a> Surroundings<'a> {
    fn new(
        id: Id,
        checker: &'a mut Checker,
        network: &'a mut Network,
        ended: &'a mut BTreeSet<OutboxId>,
    ) -> Surroundings<'a> {
        let transfers_ended = Vec::new();
        let readers = Vec::new();
        let call_replies = Vec::new();
        let oldest_undrained_ms = None;
        let requests = 0;
        let installs_snapshot = false;
        Surroundings {
            id,
            checker,
            network,
            ended,
            oldest_undrained_ms,
            requests,
            transfers_ended,
            installs_snapshot,
            readers,
            call_replies,
        }
    }
}

impl Host for Surroundings<'_> {
    /// For a message, with its `InFlightMessage::reported_touches`.
    type PeerItem = (Input, ReportedTouches);

    fn step_peer(&mut self, (input, reported_touches): (Input, ReportedTouches), replica: &mut Replica, now: Now) {
        let mut received = None;
        match &input {
            Input::Peer(quorate_zab::Input::Message { connection, .. }) => {
                if let Some((_, other)) = self.network.ends(*connection) {
                    let sender = (other.server, other.incarnation);
                    self.checker.sessions.on_message(self.id, sender, reported_touches, now.monotonic_ms);
                }
            }
            Input::Peer(quorate_zab::Input::Disconnected(connection)) => self.transfers_ended.push(*connection),
            Input::SnapshotReceived { connection, .. } => received = Some(*connection),
            _ => {}
        }
        replica.step(input, now);
        match received {
            Some(_) if matches!(replica.effects().disk.last(), Some(DiskOp::Install { .. })) => {
                self.installs_snapshot = true
            }
            ignored => self.transfers_ended.extend(ignored),
        }
    }

    fn oldest_undrained_ms(&self) -> Option<u64> {
        self.oldest_undrained_ms
    }

    fn on_request(&mut self, outbox: OutboxId, _: Tag, request: &Request, replica: &Replica, now: Now) {
        self.requests += 1;
        let Request { session: Some((session, _)), op, deadline_ms, .. } = request else { return };
        let ends = |(to, delivery): &(OutboxId, Delivery)| *to == outbox && matches!(delivery, Delivery::Close(_));
        let has_ended = self.ended.contains(&outbox) || replica.effects().outbox.iter().any(ends);
        if has_ended || *deadline_ms <= now.monotonic_ms || replica.tree().session(*session).is_none() {
            return;
        }
        if request.caller.scopes.is_empty() {
            return;
        }
        let status = replica.status();
        let leads = status.role == Role::Leading && status.leader == self.id.server_id();
        // A follower does not report writes as session touches: a write extends its session when it arrives at the
        // leader, which is sooner than the next report.
        let is_touch = matches!(op, Op::Local(LocalOp::Read { .. } | LocalOp::Touch | LocalOp::Sync));
        let is_reported = !leads && status.leader != ServerId::default() && is_touch;
        self.checker.sessions.touch(self.id, *session, leads, is_reported, now.monotonic_ms);
    }

    fn on_served(&mut self, _: &TenantName, _: Cost) {}

    fn on_closed(&mut self, outbox: OutboxId) {
        // Its client may still have to read why.
        self.ended.insert(outbox);
        self.readers.push(outbox);
    }

    fn on_delivery(&mut self, outbox: OutboxId, delivery: &Delivery) {
        self.checker.replies.on_delivery(self.id, outbox, delivery);
        if matches!(delivery, Delivery::Close(_)) {
            self.ended.insert(outbox);
        }
        if self.readers.last() != Some(&outbox) {
            self.readers.push(outbox);
        }
    }

    fn answer_calls(&mut self, replies: impl Iterator<Item = Delivery>) {
        self.call_replies.extend(replies);
    }
}

impl World {
    /// Schedules a turn, unless one is due.
    pub(crate) fn wake(&mut self, id: Id) {
        let Some(process) = &mut self.servers[id.0].process else { return };
        if !std::mem::replace(&mut process.is_turn_due, true) {
            let busy_us = process.busy_until_us.saturating_sub(self.now_us);
            let in_us = busy_us + WAKE_US + self.rngs.process.below(WAKE_US);
            self.schedule(in_us, Some(id), Event::Turn(id));
        }
    }

    pub(crate) fn on_timer(&mut self, id: Id) {
        match &self.servers[id.0].process {
            Some(process) if process.timer_us > self.now_us || process.is_turn_due => {}
            Some(process) if process.busy_until_us > self.now_us => self.wake(id),
            _ => self.turn(id),
        }
    }

    pub(crate) fn turn(&mut self, id: Id) {
        let now = self.now_of(id);
        let mut drained = self.drain(id, now);
        let inputs = (drained.disk.len() + drained.peers.len()) as u64;
        let process = self.servers[id.0].process.as_mut().expect("only running servers have turns");
        let Process { replica, scheduler, api, ended, .. } = process;
        let mut host = Surroundings::new(id, &mut self.checker, &mut self.network, ended);
        host.oldest_undrained_ms = api.items.front().map(|arrived| arrived.since_ms);
        // Servers with the shortest history also lack memory: often for snapshots, and for reads and streams.
        if self.swarm.history_bytes <= 2_000 {
            let share_bytes = [200, 2_000, usize::MAX, usize::MAX][(now.monotonic_ms / 500 % 4) as usize];
            let spare = SpareMemory { share_bytes, may_add_watches: true };
            replica.step(Input::Control(Control::SpareMemory(spare)), now);
            let spare_bytes = [0, 500, usize::MAX][(now.monotonic_ms / 300 % 3) as usize];
            replica.step(Input::Control(Control::SpareBytes(spare_bytes)), now);
        }
        if self.swarm.has_tenants {
            replica.step(Input::Control(Control::KeepRevocations(true)), now);
        }
        let has_ticked = scheduler.step(&mut drained, replica, &mut host, now) > Ticked::No;
        let Surroundings { requests, transfers_ended, installs_snapshot, readers, .. } = host;
        self.checker.sessions.on_turn(id, has_ticked);
        if let Some(lines) = replica.config_to_publish(has_ticked).map(member_lines) {
            replica.step(Input::PublishConfig(Some(lines)), now);
        }
        if replica.lacks_timeline_id() {
            replica.step(Input::NameTimeline(TimelineId(now.wall_ms as u64 | 1)), now);
        }
        replica.flush(now);
        let effects = replica.effects();
        let work = inputs + requests + (effects.disk.len() + effects.peers.len() + effects.outbox.len()) as u64;
        process.busy_until_us = self.now_us + if self.faults_stopped { 0 } else { work * self.swarm.work_us };
        if installs_snapshot {
            process.snapshot_slot = SnapshotSlot::Installing;
            self.count("snapshots installed");
        }
        transfers_ended.into_iter().for_each(|connection| self.drop_transfers(id, connection));
        self.carry_out_effects(id, now);
        self.deliver(id, readers, has_ticked, now);
        self.schedule_next_turn(id);
    }

    /// Takes what has arrived, or sometimes only the beginning, as if the rest had come a moment later.
    fn drain(&mut self, id: Id, now: Now) -> Drained<(Input, ReportedTouches)> {
        let is_partial = !self.faults_stopped && self.rngs.process.chance(self.swarm.partial_turns);
        let mut left = if is_partial { self.rngs.process.below(4) as usize } else { usize::MAX };
        let mut take = |waiting: usize| {
            let count = waiting.min(left);
            left -= count;
            ..count
        };
        let process = self.servers[id.0].process.as_mut().expect("only running servers have turns");
        let Process { arrivals, api, .. } = process;
        api.read_sockets();
        process.is_turn_due = false;
        api.now_ms = now.monotonic_ms;
        Drained {
            disk: arrivals.disk.drain(take(arrivals.disk.len())).collect(),
            peers: arrivals.peers.drain(take(arrivals.peers.len())).collect(),
            ready: std::mem::take(&mut api.ready),
            woken: std::mem::take(&mut api.woken.lock().unwrap()),
            clients: api.items.drain(take(api.items.len())).collect(),
        }
    }

    /// Checks the effects of a turn, and carries out those for the disk and for other servers.
    fn carry_out_effects(&mut self, id: Id, now: Now) {
        let process = self.servers[id.0].process.as_mut().expect("only running servers have turns");
        let mut effects = std::mem::take(process.replica.effects_mut());
        let status = process.replica.status();
        process.hints = effects.hints;
        match (std::mem::replace(&mut process.refuses_writes, status.disk_full), status.disk_full) {
            (false, true) => self.clients.iter_mut().for_each(Client::expect_rejections),
            (true, false) => self.disk_emptied_us = Some(self.now_us),
            _ => {}
        }
        self.hash_into_trace(status.applied.0 ^ status.digest as u64);
        for decision in effects.decisions.drain(..) {
            self.record_decision(id, decision);
        }
        if let Some(halted) = effects.halted {
            return self.on_halted(id, halted);
        }
        match &self.servers[id.0].foreign_disk {
            Some(foreign) => foreign.check_turn(&status, &effects.disk),
            None if self.checker.knows_history => self.check_turn(id, &status, &effects, now),
            None => {}
        }
        self.submit(id, &mut effects);
        for output in effects.peers.drain(..) {
            self.handle_peer_output(id, output);
        }
        for check in effects.addresses.drain(..) {
            self.check_address(id, check);
        }
        if let Some(process) = &mut self.servers[id.0].process {
            *process.replica.effects_mut() = effects;
        }
    }

    fn check_turn(&mut self, id: Id, status: &Status, effects: &Effects, now: Now) {
        self.record_leader(id, status);
        alarms::check_turn(&self.servers, id, status, &effects.snapshot);
        if self.servers[id.0].flipped.is_none() {
            self.checker.history.check_digest(status.applied, status.digest);
        }
        self.checker.on_turn(id, status, &effects.disk, self.now_us);
        for op in &effects.disk {
            let leads = status.leader == id.server_id();
            self.checker.sessions.on_submit(id, op, leads, now.monotonic_ms);
        }
    }

    /// Passes replies and events to the clients. `readers` have something to read from earlier in the turn.
    fn deliver(&mut self, id: Id, readers: Vec<OutboxId>, has_ticked: bool, now: Now) {
        let server = &mut self.servers[id.0];
        let Some(Process { replica, scheduler, ended, calls, .. }) = &mut server.process else { return };
        let mut host = Surroundings { readers, ..Surroundings::new(id, &mut self.checker, &mut self.network, ended) };
        scheduler.deliver(replica, &mut host, now);
        replica.effects_mut().clear();
        let Surroundings { readers, call_replies, .. } = host;
        let from = Connection { server: id, incarnation: server.incarnation, outbox: *calls };
        for mut reply in call_replies {
            server.flipped.iter().for_each(|flipped| flipped.excuse(&mut reply));
            self.anonymous_reader.receive(from, &reply, self.now_us, &mut self.checker);
        }
        if has_ticked {
            scheduler.take_expired_calls(now, |tag| self.anonymous_reader.awaits(from, tag));
        }
        readers.into_iter().for_each(|outbox| self.schedule_read(id, outbox));
    }

    fn schedule_next_turn(&mut self, id: Id) {
        let server = &mut self.servers[id.0];
        let Some(Process { replica, scheduler, arrivals, api, timer_us, .. }) = &mut server.process else { return };
        let is_behind = !arrivals.disk.is_empty() || !arrivals.peers.is_empty() || api.has_arrivals();
        let is_due = is_behind || scheduler.is_turn_due(replica);
        let due_us = server.clock.reaches_us(scheduler.tick_due_ms(replica)).max(self.now_us + 1);
        if std::mem::replace(timer_us, due_us) != due_us {
            self.schedule(due_us - self.now_us, Some(id), Event::Timer(id));
        }
        if is_due {
            self.wake(id);
        }
    }

    /// Checks whether a server can listen on a new address, and reports the result to its replica.
    fn check_address(&mut self, id: Id, AddressCheck { number, address }: AddressCheck) {
        let is_unavailable = address == UNAVAILABLE_ADDRESS;
        self.count(if is_unavailable { "addresses refused" } else { "addresses accepted" });
        let refusal = is_unavailable.then(|| "the address is in use".to_owned());
        if let Some(process) = &mut self.servers[id.0].process {
            process.arrivals.push_peer_event(Input::AddressChecked { number, refusal });
            self.wake(id);
        }
    }

    /// Records a change of the leader that a server follows.
    fn record_leader(&mut self, id: Id, status: &Status) {
        let leads = status.role == Role::Leading && status.leader == id.server_id();
        let led_by = status.leader;
        if leads {
            self.checker.administration.on_lead(led_by);
        }
        if self.servers[id.0].led_by != led_by {
            self.servers[id.0].led_by = led_by;
            let now_ms = self.now_of(id).monotonic_ms;
            self.checker.sessions.on_leader_change(id, leads, now_ms);
            self.count(match (leads, led_by == ServerId::default()) {
                (true, _) => "leaders established",
                (false, true) => "leaders lost",
                (false, false) => "leaders followed",
            });
            self.print(|| format!("{} is led by {led_by:?}", id.server_id()));
        }
    }

    /// Carries out an effect that concerns other servers.
    fn handle_peer_output(&mut self, id: Id, output: PeerOutput) {
        match output {
            PeerOutput::Notify { to, notification } => self.notify(id, Id::of(to), *notification),
            PeerOutput::Dial { to } => self.dial(id, Id::of(to)),
            PeerOutput::Send { connection, message } => self.send(id, connection, message),
            PeerOutput::Close { connection } => self.close(id, connection),
            PeerOutput::SendSnapshot { connection, zxid, .. } => {
                if let Some(process) = &mut self.servers[id.0].process {
                    process.offered.insert(connection, zxid);
                }
            }
            PeerOutput::ReceiveSnapshot { connection, from, base } => self.fetch(id, connection, Id::of(from), base),
            PeerOutput::MembersChanged(_) => {
                self.update_members(id);
                self.check_links_of(id);
            }
        }
    }
}
