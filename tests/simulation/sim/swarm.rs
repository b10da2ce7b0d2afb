//! `Swarm`: the configuration that a seed draws before a run. As in swarm testing (Groce et al., ISSTA 2012), each run
//! has only some kinds of faults, at different rates: if all faults always occurred together, one fault could hide the
//! errors that another fault reveals.

use quorate_replica::limits;
use quorate_storage::sim::{Faults, Ppm, Rng};
use quorate_zab::{Limits, Timing};

/// The configuration of one run. Intervals are means; a fault with the interval 0 does not occur.
#[derive(Clone, Debug)]
pub(crate) struct Swarm {
    pub(crate) voters: usize,
    pub(crate) observers: usize,
    /// Time until all faults stop.
    pub(crate) chaos_ms: u64,
    pub(crate) clients: ClientSwarm,
    pub(crate) segment_bytes: u64,
    pub(crate) snapshot_records: u64,
    /// Counter in a zxid at which the leader begins a new epoch.
    pub(crate) counter_soft_max: u32,
    /// Bytes of past changes from which watches can resume.
    pub(crate) history_bytes: usize,
    pub(crate) timing: Timing,
    /// A leader's limits of memory, and of records in flight to its learners.
    pub(crate) window: Limits,
    pub(crate) network: NetworkSwarm,
    pub(crate) crashes: CrashSwarm,
    pub(crate) clocks: ClockSwarm,
    /// Maximum duration of a batch of the log thread.
    pub(crate) disk_us: u64,
    /// Maximum duration of an operation of the snapshot thread.
    pub(crate) snapshot_us: u64,
    pub(crate) disk: Faults,
    /// Interval at which a disk becomes full.
    pub(crate) fill_every_ms: u64,
    /// Disks are so small that the log soon fills them. Only the servers themselves free space, by snapshots and
    /// purges.
    pub(crate) has_small_disks: bool,
    /// Probability that a turn steps only some of the waiting inputs.
    pub(crate) partial_turns: Ppm,
    /// The time that a turn takes for each of its inputs and effects.
    pub(crate) work_us: u64,
    /// If set, the budget of a turn for writes is so small that txns and forwarded requests often wait for a later
    /// turn.
    pub(crate) write_budget_bytes: Option<usize>,
    pub(crate) administration: AdministrationSwarm,
    pub(crate) client_links: ClientLinkSwarm,
    /// Interval at which a leader is isolated, and sometimes paused, until the other servers may have a new leader.
    pub(crate) depose_every_ms: u64,
    /// Interval at which a disk damages durable data.
    pub(crate) damage_every_ms: u64,
    /// `disk_us` of one server; 0 means the same as on the other servers.
    pub(crate) slow_disk_us: u64,
    /// Additional duration of each sync on some servers; 0 for none.
    pub(crate) sync_us: u64,
    /// Number of servers with slow syncs.
    pub(crate) slow_servers: usize,
    pub(crate) restores: RestoreSwarm,
    /// Some clients belong to tenants.
    pub(crate) has_tenants: bool,
    /// Clients have addresses, which learners report; the administrator lists sessions; and sessions are closed as by
    /// an operator.
    pub(crate) has_operators: bool,
    /// The servers follow ZooKeeper. Their txns are then checked by `takeover`, not by the models of the clients.
    pub(crate) follows_zookeeper: bool,
    /// The pause between two checks of a server's memory, and of its files.
    pub(crate) check_pause_ms: u64,
    /// Unless it is 0, servers have different hash seeds, and so choose different ids for an incarnation.
    pub(crate) hash_salt: u64,
    pub(crate) flip_every_ms: u64,
    /// Bits flip before their values are hashed.
    pub(crate) flips_in_digest: bool,
    pub(crate) foreign_every_ms: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct ClientSwarm {
    pub(crate) count: usize,
    /// Maximum number of requests in flight of one client.
    pub(crate) outstanding: usize,
    pub(crate) value_bytes: u64,
    /// Maximum size of the data of znodes that are never changed or deleted.
    pub(crate) kept_bytes: u64,
    /// Whether clients protect a subtree in which others create znodes.
    pub(crate) has_protection: bool,
    /// Mean interval of `Event::RunClient`, at which a client sends requests.
    pub(crate) think_us: u64,
    /// Maximum delay before a client reads its deliveries.
    pub(crate) read_us: u64,
    /// Mean interval, in `Event::RunClient`s, at which the first client sends requests. If the interval is long, the
    /// client's session may expire.
    pub(crate) first_client_interval: u64,
    /// Probability that a client moves to a random server at `Event::RunClient`.
    pub(crate) moves: Ppm,
    /// Probability that the client's previous server detects the move only much later.
    pub(crate) moves_unnoticed: Ppm,
    /// Minimum session timeout.
    pub(crate) timeout_ms: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct NetworkSwarm {
    /// Minimum latency of a message, and the range of the random latency that is added.
    pub(crate) latency_us: (u64, u64),
    /// Further latency between servers at different sites. Server `n` is at site `n % 3`.
    pub(crate) distance_us: u64,
    /// The rate of each connection, in each direction; 0 for no limit.
    pub(crate) bytes_per_second: u64,
    /// As in production, links keep the order of notifications, and servers notice a partition only by their pings.
    pub(crate) is_like_tcp: bool,
    pub(crate) mesh_every_ms: u64,
    pub(crate) hole_every_ms: u64,
    pub(crate) cut_every_ms: u64,
    pub(crate) isolate_every_ms: u64,
    pub(crate) split_every_ms: u64,
    pub(crate) one_way_every_ms: u64,
    pub(crate) heal_every_ms: u64,
    pub(crate) clog_every_ms: u64,
    pub(crate) clog_ms: u64,
    /// Probability that a peer detects the crash of a server only much later.
    pub(crate) half_open: Ppm,
    /// Whether messages are encoded and decoded, as on a real connection.
    pub(crate) encodes_messages: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct CrashSwarm {
    pub(crate) crash_every_ms: u64,
    /// Probability that a crash is a power loss, not the end of a process.
    pub(crate) power: Ppm,
    /// Probability that a crash occurs during a disk operation.
    pub(crate) inside: Ppm,
    pub(crate) all_every_ms: u64,
    pub(crate) down_ms: u64,
    pub(crate) wipe_every_ms: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct ClockSwarm {
    /// Maximum error of a clock's speed.
    pub(crate) drift: Ppm,
    pub(crate) pause_every_ms: u64,
    pub(crate) pause_ms: u64,
    pub(crate) jump_every_ms: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct AdministrationSwarm {
    /// Number of servers that are not founding members.
    pub(crate) newcomers: usize,
    pub(crate) every_ms: u64,
    /// Probability that a request transfers leadership instead of changing the members.
    pub(crate) transfers: Ppm,
}

#[derive(Clone, Debug)]
pub(crate) struct RestoreSwarm {
    pub(crate) every_ms: u64,
    /// Mean pause between two steps of a restore.
    pub(crate) pause_us: u64,
    /// Probability that the restored backup comes from another ensemble with a later epoch.
    pub(crate) foreign: Ppm,
}

#[derive(Clone, Debug)]
pub(crate) struct ClientLinkSwarm {
    /// Maximum latency of a request.
    pub(crate) latency_us: u64,
    pub(crate) cut_every_ms: u64,
    pub(crate) cut_ms: u64,
    /// Probability that a client does not attach its session exclusively, and only names it in every request.
    pub(crate) unattached: Ppm,
}

fn pick(rng: &mut Rng, choices: &[u64]) -> u64 {
    choices[rng.below(choices.len() as u64) as usize]
}

/// Returns one of `choices`, or 0, which disables the option.
fn optional(rng: &mut Rng, choices: &[u64]) -> u64 {
    if rng.coin() { 0 } else { pick(rng, choices) }
}

impl Swarm {
    /// Options that were added later draw from `later` or `latest`. If they drew from `rng`, the older options would
    /// lose the values with which the regression seeds found errors.
    pub(crate) fn draw(rng: &mut Rng, later: &mut Rng, latest: &mut Rng) -> Swarm {
        let is_relaxed = later.coin();
        let voters = pick(rng, &[1, 1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 7]) as usize;
        let observers = if voters > 1 { pick(rng, &[0, 0, 0, 1, 1, 2, 3]) as usize } else { 0 };
        Swarm {
            voters,
            observers,
            chaos_ms: pick(rng, &[3_000, 8_000, 20_000]),
            clients: ClientSwarm::draw(rng),
            segment_bytes: pick(rng, &[64 << 10, 64 << 10, 64 << 10, 256 << 10]),
            snapshot_records: pick(rng, &[10, 60, 300, 100_000]),
            counter_soft_max: pick(rng, &[7, 200, 0xffff_0000, 0xffff_0000]) as u32,
            history_bytes: pick(rng, &[2_000, 20_000, 16 << 20]) as usize,
            timing: draw_timing(rng, is_relaxed),
            window: draw_window(rng),
            network: NetworkSwarm::draw(rng),
            crashes: CrashSwarm::draw(rng),
            clocks: ClockSwarm::draw(rng),
            disk_us: pick(rng, &[100, 3_000, 30_000]),
            snapshot_us: pick(rng, &[100, 20_000]),
            disk: Faults {
                sector_bytes: pick(rng, &[512, 4096]) as usize,
                write_error: optional(rng, &[100, 1_000]) as Ppm,
                sync_error: optional(rng, &[100, 1_000]) as Ppm,
                read_error: 0,
                torn: pick(rng, &[0, 200_000, 900_000]) as Ppm,
                ..Faults::default()
            },
            has_small_disks: false,
            fill_every_ms: if rng.below(4) == 0 { pick(rng, &[2_000, 10_000]) } else { 0 },
            partial_turns: optional(rng, &[100_000, 500_000]) as Ppm,
            work_us: 0,
            write_budget_bytes: None,
            administration: AdministrationSwarm::draw(later),
            client_links: ClientLinkSwarm::draw(later),
            depose_every_ms: optional(later, &[1_500, 4_000]),
            slow_disk_us: optional(later, &[100_000, 400_000]),
            damage_every_ms: optional(later, &[1_000, 4_000]),
            sync_us: 0,
            slow_servers: 0,
            restores: RestoreSwarm::draw(latest),
            has_tenants: false,
            has_operators: false,
            follows_zookeeper: false,
            check_pause_ms: limits::CHECK_PAUSE_MS,
            hash_salt: 0,
            flip_every_ms: 0,
            flips_in_digest: false,
            foreign_every_ms: 0,
        }
    }

    /// In some seeds, makes disks small, or lets writes to reserved space fail. `rng` is a generator of its own, so
    /// that the other options of a seed keep their values.
    pub(crate) fn with_scarce_space(mut self, rng: &mut Rng) -> Swarm {
        self.disk.overcommitted = if rng.below(8) == 0 { 3_000 } else { 0 };
        self.has_small_disks = rng.below(8) == 0;
        if self.has_small_disks {
            self.disk.capacity_bytes = pick(rng, &[3 << 20, 4 << 20]);
            // The state stays below a fifth of the disk, as `docs/operating/disks.md` demands. The log does not.
            self.clients.value_bytes = 15_000;
            self.clients.kept_bytes = 10;
            // Only a full disk leads to a snapshot, and no restore makes the state larger.
            self.snapshot_records = 100_000;
            self.restores.every_ms = 0;
        }
        self
    }

    /// In some seeds, lets clients belong to tenants. A restore keeps the present tenants, so the restored state is not
    /// that of the backup. To keep the check of restores exact, no run has both.
    pub(crate) fn with_tenants(mut self, rng: &mut Rng) -> Swarm {
        self.has_tenants = rng.below(8) == 0 && self.restores.every_ms == 0;
        self
    }

    /// The reports of clients change the course of a run, so this is for a remainder that no regression seed has.
    pub(crate) fn with_operators(self, seed: u64) -> Swarm {
        Swarm { has_operators: seed % 8 == 2, ..self }
    }

    /// Also for a remainder that no regression seed has.
    pub(crate) fn with_protection(self, seed: u64) -> Swarm {
        Swarm { clients: ClientSwarm { has_protection: seed % 16 == 7, ..self.clients }, ..self }
    }

    /// In some seeds, lets the syncs of some servers be slow for minutes. `rng` is a generator of its own.
    pub(crate) fn with_slow_syncs(mut self, rng: &mut Rng) -> Swarm {
        if rng.below(48) == 0 {
            self.sync_us = pick(rng, &[500_000, 1_500_000, 4_000_000]);
            self.slow_servers = 1 + rng.below(self.servers() as u64) as usize;
            self.chaos_ms = 120_000;
        }
        self
    }

    /// In some seeds, makes links long or thin, partitions partial, and turns slow. `rng` is a generator of its own.
    pub(crate) fn with_wide_network(mut self, rng: &mut Rng) -> Swarm {
        if rng.below(8) == 0 {
            self.network.distance_us = optional(rng, &[75_000, 200_000]);
            self.network.bytes_per_second = optional(rng, &[20_000, 250_000]);
        }
        self.network.is_like_tcp = rng.coin();
        self.network.mesh_every_ms = optional(rng, &[1_000, 4_000]);
        self.network.hole_every_ms = if rng.below(8) == 0 { 3_000 } else { 0 };
        self.work_us = optional(rng, &[10, 300]);
        self.write_budget_bytes = [None, None, Some(1), Some(4_096)][rng.below(4) as usize];
        self
    }

    /// In some seeds, lets servers check themselves, bits flip, and foreign disks turn up. Even a check changes the
    /// course of a run, so the generator is one that chooses no regression seed of another fault.
    pub(crate) fn with_bad_servers(mut self, seed: u64) -> Swarm {
        let rng = &mut Rng::new(seed ^ 0x0101_43f1);
        if rng.below(3) > 0 {
            return Swarm { check_pause_ms: u32::MAX.into(), ..self };
        }
        self.hash_salt = rng.next_u64();
        self.check_pause_ms = pick(rng, &[100, 1_000, limits::CHECK_PAUSE_MS]);
        self.flip_every_ms = pick(rng, &[0, 300, 300, 2_000]);
        match rng.below(3) {
            // A snapshot hands such a flip on, after which no server can tell. So these runs have no cause for one.
            0 if !self.has_small_disks => {
                self.flips_in_digest = true;
                self.snapshot_records = 100_000;
                self.disk.overcommitted = 0;
                self.fill_every_ms = 0;
                self.damage_every_ms = 0;
                self.restores.every_ms = 0;
            }
            // The members stay the same, so that the foreign server knows a quorum of them.
            1 if !self.has_small_disks => {
                self.foreign_every_ms = pick(rng, &[1_000, 3_000]);
                self.administration.newcomers = 0;
                self.administration.transfers = 1_000_000;
            }
            _ => {}
        }
        self
    }

    /// Without any fault, and with fast disks: only the clients differ between seeds.
    pub(crate) fn without_faults(self) -> Swarm {
        Swarm {
            observers: 0,
            counter_soft_max: 0xffff_0000,
            timing: Timing::default(),
            window: Limits::default(),
            network: NetworkSwarm {
                latency_us: (50, 200),
                distance_us: 0,
                bytes_per_second: 0,
                mesh_every_ms: 0,
                hole_every_ms: 0,
                cut_every_ms: 0,
                isolate_every_ms: 0,
                split_every_ms: 0,
                one_way_every_ms: 0,
                clog_every_ms: 0,
                ..self.network
            },
            crashes: CrashSwarm { crash_every_ms: 0, all_every_ms: 0, wipe_every_ms: 0, ..self.crashes },
            clocks: ClockSwarm { drift: 0, pause_every_ms: 0, jump_every_ms: 0, ..self.clocks },
            work_us: 0,
            disk_us: 100,
            snapshot_us: 100,
            disk: Faults::default(),
            fill_every_ms: 0,
            has_small_disks: false,
            administration: AdministrationSwarm { newcomers: 0, every_ms: 0, ..self.administration },
            client_links: ClientLinkSwarm { latency_us: 0, cut_every_ms: 0, ..self.client_links },
            depose_every_ms: 0,
            damage_every_ms: 0,
            slow_disk_us: 0,
            restores: RestoreSwarm { every_ms: 0, ..self.restores },
            ..self
        }
    }

    /// The disk without random errors.
    pub(crate) fn faultless_disk(&self) -> Faults {
        Faults { write_error: 0, sync_error: 0, overcommitted: 0, ..self.disk.clone() }
    }

    /// Number of founding members.
    pub(crate) fn founders(&self) -> usize {
        self.voters + self.observers
    }

    /// Maximum staleness of reads: as in production, or so small that servers often exceed it.
    pub(crate) fn staleness_ms(&self) -> u64 {
        if self.chaos_ms > 10_000 { limits::STALENESS_MS } else { 1_000 }
    }

    pub(crate) fn servers(&self) -> usize {
        self.founders() + self.administration.newcomers
    }
}

/// Pings cause most events of a run. With `is_relaxed` they are rarer, and the run is faster.
fn draw_timing(rng: &mut Rng, is_relaxed: bool) -> Timing {
    let production = Timing::default();
    let production = if is_relaxed { Timing { ping_ms: 3 * production.ping_ms, ..production } } else { production };
    match rng.below(3) {
        0 => production,
        1 => Timing { start_wait_ms: 200, epoch_interval_ms: 1_000, init_limit_ms: 3_000, ..production },
        _ => {
            Timing { start_wait_ms: 0, sync_limit_ms: 500, init_limit_ms: 2_000, epoch_interval_ms: 500, ..production }
        }
    }
}

fn draw_window(rng: &mut Rng) -> Limits {
    if rng.coin() {
        return Limits::default();
    }
    Limits {
        append_bytes_max: pick(rng, &[300, 5_000, 1 << 20]) as usize,
        append_records_max: pick(rng, &[1, 3, 1_024]) as usize,
        window_bytes: pick(rng, &[1, 3_000, 4 << 20]) as usize,
        window_records: pick(rng, &[1, 8, 8_192]) as usize,
        cache_bytes: pick(rng, &[0, 2_000, 8 << 20]) as usize,
        ..Limits::default()
    }
}

impl ClientSwarm {
    fn draw(rng: &mut Rng) -> ClientSwarm {
        let count = 1 + rng.below(6) as usize;
        let outstanding = pick(rng, &[1, 4, 32]) as usize;
        let value_bytes = pick(rng, &[10, 300, 5_000]);
        ClientSwarm {
            count,
            outstanding,
            value_bytes,
            kept_bytes: value_bytes,
            has_protection: false,
            think_us: pick(rng, &[20_000, 100_000, 500_000]),
            read_us: pick(rng, &[500, 20_000]),
            first_client_interval: pick(rng, &[1, 200]),
            moves: pick(rng, &[0, 10_000, 50_000]) as Ppm,
            moves_unnoticed: pick(rng, &[0, 500_000]) as Ppm,
            timeout_ms: pick(rng, &[1_000, 3_000]),
        }
    }
}

impl NetworkSwarm {
    fn draw(rng: &mut Rng) -> NetworkSwarm {
        NetworkSwarm {
            latency_us: (pick(rng, &[50, 500]), pick(rng, &[200, 3_000, 25_000])),
            distance_us: 0,
            bytes_per_second: 0,
            is_like_tcp: false,
            mesh_every_ms: 0,
            hole_every_ms: 0,
            cut_every_ms: optional(rng, &[200, 1_500, 6_000]),
            isolate_every_ms: optional(rng, &[1_500, 6_000]),
            split_every_ms: optional(rng, &[1_500, 6_000]),
            one_way_every_ms: optional(rng, &[1_500, 6_000]),
            heal_every_ms: pick(rng, &[800, 3_000]),
            clog_every_ms: optional(rng, &[500, 3_000]),
            clog_ms: pick(rng, &[100, 1_000, 5_000]),
            half_open: pick(rng, &[0, 500_000]) as Ppm,
            encodes_messages: rng.below(4) == 0,
        }
    }
}

impl CrashSwarm {
    fn draw(rng: &mut Rng) -> CrashSwarm {
        CrashSwarm {
            crash_every_ms: optional(rng, &[400, 2_000, 8_000]),
            power: pick(rng, &[0, 500_000, 1_000_000]) as Ppm,
            inside: pick(rng, &[0, 500_000, 900_000]) as Ppm,
            all_every_ms: if rng.below(4) == 0 { 6_000 } else { 0 },
            down_ms: pick(rng, &[50, 1_000, 4_000]),
            wipe_every_ms: optional(rng, &[1_500, 6_000]),
        }
    }
}

impl AdministrationSwarm {
    fn draw(rng: &mut Rng) -> AdministrationSwarm {
        let every_ms = optional(rng, &[300, 1_000, 3_000]);
        AdministrationSwarm {
            newcomers: if every_ms > 0 { pick(rng, &[0, 1, 2, 3]) as usize } else { 0 },
            every_ms,
            transfers: pick(rng, &[0, 300_000, 1_000_000]) as Ppm,
        }
    }
}

impl RestoreSwarm {
    fn draw(rng: &mut Rng) -> RestoreSwarm {
        RestoreSwarm {
            every_ms: if rng.below(4) == 0 { pick(rng, &[200, 600, 2_000]) } else { 0 },
            pause_us: pick(rng, &[2_000, 20_000, 300_000]),
            foreign: pick(rng, &[0, 200_000, 500_000]) as Ppm,
        }
    }
}

impl ClientLinkSwarm {
    fn draw(rng: &mut Rng) -> ClientLinkSwarm {
        ClientLinkSwarm {
            latency_us: optional(rng, &[2_000, 50_000]),
            cut_every_ms: optional(rng, &[300, 1_500]),
            cut_ms: pick(rng, &[300, 2_000, 7_000]),
            unattached: pick(rng, &[0, 0, 500_000]) as Ppm,
        }
    }
}

impl ClockSwarm {
    fn draw(rng: &mut Rng) -> ClockSwarm {
        ClockSwarm {
            drift: pick(rng, &[0, 0, 1_000, 50_000]) as Ppm,
            pause_every_ms: optional(rng, &[1_000, 5_000]),
            pause_ms: pick(rng, &[100, 1_000, 6_000]),
            jump_every_ms: optional(rng, &[2_000]),
        }
    }
}
