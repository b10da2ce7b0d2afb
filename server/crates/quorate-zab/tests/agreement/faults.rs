//! `Faults`: the faults that the random walk injects, and how often. Every seed draws another mixture: if all faults
//! always occurred together, errors that need only some of them could remain hidden.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_types::ServerId;
use quorate_zab::{Configs, HandoverCause, Limits, Member, MemberRole, Members, VotingStatus};

use crate::rng::Rng;
use crate::world::{World, WorldConfig};

/// How often each fault or request happens, per thousand steps of the walk.
#[derive(Clone, Debug)]
pub(crate) struct Faults {
    crash: u64,
    restart: u64,
    /// Replaces the disk of a stopped server by an empty one.
    wipe: u64,
    /// Cuts a connection.
    cut: u64,
    /// Blocks all messages from and to a server.
    isolate: u64,
    /// Blocks the messages from one server to another.
    one_way: u64,
    /// Unblocks all messages.
    heal: u64,
    /// Pauses the process of a server.
    pause: u64,
    /// Changes the latencies of the network and the disks.
    slow: u64,
    /// Drawn twice in each step.
    propose: u64,
    read: u64,
    /// Takes a snapshot.
    snapshot: u64,
    /// Purges the log.
    purge: u64,
    /// Transfers leadership.
    transfer: u64,
    reconfigure: u64,
    /// Cuts off voters of an old configuration before they learn that the new configuration is committed.
    pub(crate) cut_off_old: u64,
    /// Cuts all links except those of one server, for a long time.
    pub(crate) star: u64,
}

impl Faults {
    pub(crate) fn draw(rng: &mut Rng) -> Faults {
        let mut up_to = |max| if rng.chance(500) { rng.range(1, max) } else { 0 };
        Faults {
            crash: up_to(40),
            wipe: up_to(300),
            cut: up_to(80),
            isolate: up_to(20),
            one_way: up_to(20),
            pause: up_to(20),
            slow: up_to(30),
            read: up_to(300),
            snapshot: up_to(80),
            purge: up_to(60),
            transfer: up_to(20),
            reconfigure: up_to(400),
            // Drawn by `walk`, from a separate generator.
            cut_off_old: 0,
            star: 0,
            // Without these, a walk would make no progress.
            restart: rng.range(30, 300),
            heal: rng.range(20, 200),
            propose: rng.range(200, 950),
        }
    }

    /// Injects faults and requests for one step of the walk.
    pub(crate) fn inject(&self, world: &mut World) {
        let ids = world.ids();
        let id = world.rng.pick(&ids);
        let is_running = world.zab(id).is_some();
        let mut happens = |per_mille| world.rng.chance(per_mille);
        let faults = StepFaults {
            crash: happens(self.crash),
            restart: happens(self.restart),
            wipe: happens(self.wipe),
            cut: happens(self.cut),
            isolate: happens(self.isolate),
            one_way: happens(self.one_way),
            heal: happens(if self.star > 0 { self.star } else { self.heal }),
            pause: happens(self.pause),
            slow: happens(self.slow),
        };
        match is_running {
            true if faults.crash => world.crash(id),
            false if faults.wipe && may_lose_disk(world, id) => world.wipe(id),
            false if faults.restart => world.start(id),
            _ => {}
        }
        self.disturb(world, id, &faults);
        self.send_requests(world, id);
        if self.star > 0 && world.rng.chance(self.star) {
            cut_all_but_star(world, id);
        }
        if self.cut_off_old > 0 && world.rng.chance(self.cut_off_old) {
            cut_off_old_voters(world);
        }
    }

    fn disturb(&self, world: &mut World, id: ServerId, faults: &StepFaults) {
        let ids = world.ids();
        let other = world.rng.pick(&ids);
        if faults.cut {
            let connections: Vec<_> = world.network.connections.keys().copied().collect();
            if !connections.is_empty() {
                let connection = world.rng.pick(&connections);
                world.cut(connection);
            }
        }
        if faults.isolate {
            for other in ids.iter().filter(|other| **other != id) {
                world.network.block(id, *other);
                world.network.block(*other, id);
            }
        }
        if faults.one_way && other != id {
            world.network.block(id, other);
        }
        if faults.heal {
            world.network.heal();
        }
        if faults.isolate || faults.one_way || faults.heal {
            check_all_links(world);
        }
        if faults.pause {
            let ms = world.rng.range(1, 600);
            world.server(id).paused_until_ms = world.now_ms + ms;
        }
        if faults.slow {
            world.config.latency_ms.1 = world.rng.range(1, 40);
            world.config.disk_ms.1 = world.rng.range(1, 60);
        }
    }

    fn send_requests(&self, world: &mut World, id: ServerId) {
        for _ in 0..2 {
            if world.rng.chance(self.propose) {
                let payload = vec![0; world.rng.range(1, 60) as usize];
                world.propose(id, &payload);
            }
        }
        if world.rng.chance(self.read) {
            world.read(id);
        }
        if world.rng.chance(self.snapshot) {
            world.take_snapshot(id);
        }
        if world.rng.chance(self.purge) {
            world.purge(id);
        }
        if world.rng.chance(self.transfer)
            && world
                .with(id, |zab, _| zab.transfer(None, HandoverCause::Requested))
                .is_some_and(|result| result.is_ok())
        {
            world.oracle.count_event("transfer begun");
        }
        if world.rng.chance(self.reconfigure) {
            reconfigure(world, id);
        }
    }
}

/// Leaves only the links of `centre`.
pub(crate) fn cut_all_but_star(world: &mut World, centre: ServerId) {
    world.network.heal();
    let others: Vec<ServerId> = world.ids().into_iter().filter(|id| *id != centre).collect();
    for from in &others {
        others.iter().filter(|to| *to != from).for_each(|to| world.network.block(*from, *to));
    }
    check_all_links(world);
}

/// The faults that happen in one step: see [`Faults`].
struct StepFaults {
    crash: bool,
    restart: bool,
    wipe: bool,
    cut: bool,
    isolate: bool,
    one_way: bool,
    heal: bool,
    pause: bool,
    slow: bool,
}

/// Draws the settings of a world.
pub(crate) fn draw_world(rng: &mut Rng) -> WorldConfig {
    let servers = rng.pick(&[1, 2, 3, 3, 3, 3, 3, 4, 5, 5]);
    let founders: Vec<u8> = (1..=servers).collect();
    let without_faults = WorldConfig::of(&founders);
    let joiners = if rng.chance(500) { vec![ServerId(servers + 1), ServerId(servers + 2)] } else { Vec::new() };
    WorldConfig {
        joiners,
        counter_soft_max: rng.pick(&[3, 10, 40, 1_000_000]),
        limits: Limits {
            append_bytes_max: rng.pick(&[30, 200, 100_000]),
            append_records_max: rng.pick(&[1, 3, 1000]),
            window_bytes: rng.pick(&[1, 300, 1_000_000]),
            window_records: rng.pick(&[1, 8, 1000]),
            cache_bytes: rng.pick(&[0, 200, 1_000_000]),
            joiner_lag_max: rng.pick(&[0, 10, 1000]),
        },
        latency_ms: (0, rng.pick(&[1, 5, 20])),
        disk_ms: (0, rng.pick(&[1, 5, 30])),
        forged_per_mille: rng.pick(&[0, 0, 100, 700]),
        flush_per_mille: rng.pick(&[1000, 1000, 500]),
        ..without_faults
    }
}

/// Whether the disk of a server may be lost now. At most one disk is lost at a time, and only while the other servers
/// are a quorum. Otherwise, committed records could be lost.
fn may_lose_disk(world: &World, id: ServerId) -> bool {
    let are_all_voters = world.servers.values().all(|server| server.disk.voting_status == VotingStatus::Voter);
    let founding = Configs::of(world.founding());
    let keeps_disk = |server: ServerId| server != id;
    let have_other_quorum = |configs: &Configs| configs.pending().is_none() && configs.is_quorum(keeps_disk);
    let mut on_disk = world.servers.values().map(|server| server.disk.configs(&founding));
    let mut in_memory = world.servers.values().filter_map(|server| server.zab.as_ref()?.history().configs());
    are_all_voters && on_disk.all(|configs| have_other_quorum(&configs)) && in_memory.all(have_other_quorum)
}

/// Requests a reconfiguration to random members.
fn reconfigure(world: &mut World, id: ServerId) {
    let mut servers = BTreeMap::new();
    for server in world.ids() {
        let role = match world.rng.range(0, 3) {
            0 => continue,
            1 => MemberRole::Observer,
            _ => MemberRole::Participant,
        };
        servers.insert(server, Member { role, address: Bytes::new() });
    }
    let members = Members { servers, ..Members::default() };
    // Without a quorum of voters that are not amnesiac, the new ensemble could never decide anything.
    let is_voter = |server: ServerId| world.servers[&server].disk.voting_status == VotingStatus::Voter;
    if members.voters().next().is_some() && Configs::of(members.clone()).is_quorum(is_voter) {
        let begun = world.with(id, |zab, out| zab.reconfigure(members.servers, None, b"context", out).is_ok());
        if begun == Some(true) {
            world.oracle.count_event("reconfiguration begun");
            world.flush(id);
        }
    }
}

/// Cuts off the voters that a committed configuration has removed, if they have logged this configuration but do not
/// know that it is committed. They must not decide anything by themselves.
fn cut_off_old_voters(world: &mut World) {
    let running =
        || world.servers.iter().filter_map(|(id, server)| Some((*id, server.zab.as_ref()?.history(), server)));
    let committed = running().filter_map(|(_, _, server)| {
        let zab = server.zab.as_ref()?;
        let newest = zab.history().configs()?.newest()?;
        (newest.version <= zab.commit()).then(|| newest.clone())
    });
    let Some(newest) = committed.max_by_key(|members| members.version) else { return };
    let is_behind = |configs: &Configs| configs.pending().is_some_and(|pending| pending.version == newest.version);
    let old_voters: Vec<ServerId> = running()
        .filter(|(id, history, _)| !newest.is_voter(*id) && history.configs().is_some_and(is_behind))
        .map(|(id, ..)| id)
        .collect();
    for id in world.ids() {
        for other in old_voters.iter().filter(|_| !old_voters.contains(&id)) {
            world.network.block(id, *other);
            world.network.block(*other, id);
        }
    }
    if !old_voters.is_empty() {
        world.oracle.count_event("old voters cut off");
        check_all_links(world);
    }
}

/// Schedules a check of all links, after the network has changed.
pub(crate) fn check_all_links(world: &mut World) {
    let ids = world.ids();
    for (index, a) in ids.iter().enumerate() {
        for b in &ids[index + 1..] {
            world.check_links(*a, *b);
        }
    }
}
