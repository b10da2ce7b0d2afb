//! `Integrity`: finds out whether the state in this server's memory is wrong, and halts the server for a repair if so.
//!
//! Each txn updates the digest of the state. From time to time, a server *reads* its whole state, in slices, and
//! compares the sum with that digest. This finds a flipped bit even after its value was overwritten, because the txn
//! has then subtracted the wrong value. A learner also compares its digest with the leader's, which tells only that one
//! of the two is wrong. Either mismatch begins a [`Poll`], in which all servers read their states at one zxid.
//!
//! | this server's reading | the others | what this server does |
//! | --- | --- | --- |
//! | unsound, twice in a row | too few are unsound to block a quorum | loads the state from its own files |
//! | sound | a quorum has reached another state, each server by itself | sets its files aside, and copies that state |
//!
//! In all other cases, the server keeps its files, goes on serving, and reports the mismatch in its status.

mod expected_digests;
mod poll;
pub(crate) mod reading;
mod reload;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;

use quorate_tree::SnapshotEncoder;
use quorate_types::{Features, ServerId, Zxid};
use quorate_zab::{Configs, Digest};

use self::expected_digests::ExpectedDigests;
use self::poll::Poll;
use self::reading::{Copied, Reading, Readings};
use self::reload::Reload;
use crate::agreement::Serving;
use crate::config::Config;
use crate::context::Context;
use crate::effect::{DiskOp, Halted};
use crate::limits::{CHECKED_BYTES_PER_MS, SNAPSHOT_SLICE_BYTES};
use crate::messages::ToLeader;

/// The number of unsound readings in a row that confirm damage.
const CONFIRMING_FAILURES: u32 = 2;

/// If a repair has not helped, the next one waits this long: each repair interrupts the clients of this server.
const FUTILE_REPAIR_PAUSE_MS: u64 = 600_000;

#[derive(Debug, Default)]
pub(crate) struct Integrity {
    expected: ExpectedDigests,
    /// The first state whose digest was not the leader's, until the digests are equal again.
    differs_since: Option<Zxid>,
    /// The last state whose digest was the leader's.
    matched: Zxid,
    copied: Option<Copied>,
    /// The members whose last reading was sound and not this server's, until a quorum confirms this server's state. A
    /// member that leaves may still be right.
    dissenters: BTreeSet<ServerId>,
    reload: Reload,
    /// Unsound readings since the last sound one.
    failures: u32,
    check: Option<Check>,
    next_check_ms: u64,
    /// The zxid at which a poll wants a reading, until the state has reached it.
    polled: Option<Zxid>,
    /// The poll that this server conducts.
    poll: Option<Poll>,
    next_repair_ms: u64,
}

/// Whether the state may be wrong although it is sound. A snapshot would carry that to the files and to learners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dispute {
    None,
    /// A poll will soon show whether another server has another state.
    Polling,
    /// Another server has another state, and no quorum has decided.
    Open,
}

/// A reading in progress. It encodes a snapshot and drops the bytes, so it covers exactly what a snapshot holds.
#[derive(Debug)]
struct Check {
    encoder: Box<SnapshotEncoder>,
    bytes: u64,
    is_polled: bool,
}

impl Integrity {
    pub(crate) fn start(&mut self, config: &Config, now_ms: u64) {
        match config.repairs {
            0 => self.next_check_ms = now_ms + config.check_pause_ms,
            // The first check shows at once whether the repair has helped.
            _ => self.next_repair_ms = now_ms + FUTILE_REPAIR_PAUSE_MS,
        }
    }

    pub(crate) fn is_unsound(&self) -> bool {
        self.failures >= CONFIRMING_FAILURES
    }

    pub(crate) fn differs_since(&self) -> Option<Zxid> {
        self.differs_since
    }

    pub(crate) fn dispute(&self) -> Dispute {
        if self.differs_since.is_some() || !self.dissenters.is_empty() {
            Dispute::Open
        } else if self.poll.is_some() {
            Dispute::Polling
        } else {
            Dispute::None
        }
    }

    pub(crate) fn has_work(&self) -> bool {
        self.check.is_some()
    }

    // ---- Mismatches ------------------------------------------------------------------------------------------------

    pub(crate) fn on_leader_digest(&mut self, digest: Digest, cx: &mut Context) {
        self.expected.add(digest);
        self.on_applied(cx);
    }

    pub(crate) fn on_applied(&mut self, cx: &mut Context) {
        self.begin_polled_check(cx);
        match self.expected.matches(&cx.tree) {
            Some(true) => (self.differs_since, self.matched) = (None, cx.tree.applied()),
            Some(false) if self.differs_since.is_none() => {
                self.differs_since = Some(cx.tree.applied());
                self.request_poll(cx);
            }
            Some(false) | None => {}
        }
    }

    /// Handles a snapshot whose content did not have the digest of the state.
    pub(crate) fn on_unsound_snapshot(&mut self, cx: &mut Context) {
        self.failures += 1;
        self.request_poll(cx);
    }

    /// Digests and polls belong to one leader. A suspicion is taken up again with the next one.
    pub(crate) fn on_leader_changed(&mut self) {
        (self.expected, self.differs_since, self.polled, self.poll) = Default::default();
        if self.failures > 0 {
            self.next_check_ms = 0;
        }
    }

    pub(crate) fn on_snapshot_fetched(&mut self, from: ServerId, zxid: Zxid) {
        self.copied = Some(Copied { from, zxid });
    }

    /// Otherwise a restart would turn a copy into a witness for its source.
    pub(crate) fn save_source(&self, cx: &mut Context) {
        cx.effects.disk.push(DiskOp::CopiedFrom(self.copied.map(|copied| copied.from)));
    }

    /// The view of a reading in progress has ended with the state.
    pub(crate) fn on_state_replaced(&mut self) {
        (self.check, self.failures, self.reload, self.polled, self.poll) = Default::default();
    }

    // ---- Readings --------------------------------------------------------------------------------------------------

    /// Reads one slice, if a reading is due. One whose old znodes exceed `spare_bytes` is begun anew later.
    pub(crate) fn work(&mut self, spare_bytes: usize, cx: &mut Context) {
        if self.check.is_none() && cx.now_ms() >= self.next_check_ms {
            self.begin_check(false, cx);
        }
        let Some(mut check) = self.check.take() else { return };
        let chunk = check.encoder.next_chunk(&cx.tree, SNAPSHOT_SLICE_BYTES);
        check.bytes += chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
        if chunk.is_some() && cx.tree.view_bytes(check.encoder.view()) <= spare_bytes {
            self.check = Some(check);
            return;
        }
        let Check { encoder, bytes, is_polled } = check;
        let sound = |digest| Reading::Sound { digest, copied: self.copied };
        let (zxid, reading) = (encoder.zxid(), encoder.verified_digest().map_or(Reading::Unsound, sound));
        encoder.close(&mut cx.tree);
        self.next_check_ms = cx.now_ms() + cx.config.check_pause_ms.max(bytes / CHECKED_BYTES_PER_MS);
        match chunk {
            Some(_) => self.poll = None,
            None => self.on_own_reading(zxid, reading, is_polled, cx),
        }
    }

    fn begin_check(&mut self, is_polled: bool, cx: &mut Context) {
        if let Some(superseded) = self.check.take() {
            superseded.encoder.close(&mut cx.tree);
        }
        self.check = Some(Check { encoder: Box::new(SnapshotEncoder::new(&mut cx.tree)), bytes: 0, is_polled });
    }

    fn begin_polled_check(&mut self, cx: &mut Context) {
        if self.polled.take_if(|zxid| *zxid == cx.tree.applied()).is_some() {
            self.begin_check(true, cx);
        }
    }

    fn on_own_reading(&mut self, zxid: Zxid, reading: Reading, is_polled: bool, cx: &mut Context) {
        match reading {
            Reading::Sound { .. } => (self.failures, self.reload) = Default::default(),
            Reading::Unsound => self.failures += 1,
        }
        if self.failures == 0 && self.differs_since.is_none() && cx.agreement.serving() != Serving::No {
            self.next_repair_ms = 0;
        }
        if !is_polled {
            if self.failures > 0 || self.dispute() != Dispute::None || self.copied.is_some() {
                self.request_poll(cx);
            }
        } else if self.poll.is_some() {
            self.on_reading(cx.config.server, zxid, reading, cx);
        } else if has_polling_leader(cx) && !cx.agreement.zab.is_amnesiac_voter() {
            // An outvoted server loses its vote for a while, so the quorum that outvotes it must be able to elect.
            cx.agreement.send_to_leader(&ToLeader::Reading { zxid, reading });
        }
    }

    // ---- Polls -----------------------------------------------------------------------------------------------------

    fn request_poll(&mut self, cx: &mut Context) {
        if has_polling_leader(cx) {
            cx.agreement.send_to_leader(&ToLeader::RequestPoll);
        } else {
            self.begin_poll(cx.config.server, cx);
        }
    }

    pub(crate) fn begin_poll(&mut self, requester: ServerId, cx: &mut Context) {
        if self.poll.is_none() {
            let zxid = self.poll.insert(Poll::begin(requester, cx)).zxid;
            self.on_polled(zxid, cx);
        }
    }

    pub(crate) fn on_polled(&mut self, zxid: Zxid, cx: &mut Context) {
        self.polled = Some(zxid);
        self.begin_polled_check(cx);
    }

    pub(crate) fn on_reading(&mut self, server: ServerId, zxid: Zxid, reading: Reading, cx: &Context) {
        if let Some(poll) = self.poll.as_mut().filter(|poll| poll.zxid == zxid) {
            poll.add(server, reading, cx);
        }
    }

    /// Ends this server's poll if it is over, and returns the readings.
    pub(crate) fn finish_poll(&mut self, cx: &mut Context) -> Option<Readings> {
        Some(self.poll.take_if(|poll| poll.is_over(cx))?.finish(cx))
    }

    /// Decides by the table above.
    pub(crate) fn judge(&mut self, readings: &Readings, cx: &mut Context) {
        let Some(configs) = cx.agreement.zab.history().configs().cloned() else { return };
        match readings.get(&cx.config.server) {
            Some(_) if self.failures > 0 && !self.is_unsound() => self.request_poll(cx),
            Some(Reading::Sound { digest, .. }) => self.judge_sound(*digest, readings, &configs, cx),
            // This server's reading may have come too late for the poll.
            Some(Reading::Unsound) | None if self.is_unsound() => self.judge_unsound(readings, &configs, cx),
            Some(Reading::Unsound) | None => {}
        }
    }

    fn judge_sound(&mut self, digest: u128, readings: &Readings, configs: &Configs, cx: &mut Context) {
        if self.copied.take_if(|copied| reading::is_confirmed(*copied, digest, readings, configs)).is_some() {
            self.save_source(cx);
        }
        let dissents = |server: &ServerId| match readings.get(server) {
            Some(Reading::Sound { digest: other, .. }) => *other != digest,
            Some(Reading::Unsound) | None => self.dissenters.contains(server),
        };
        self.dissenters = configs.servers().into_keys().filter(dissents).collect();
        // A copy of a state that may have differed already only repeats the word of its source.
        let is_trusted = |copied: Copied| copied.from == cx.config.server || copied.zxid <= self.matched;
        match reading::agreed(readings, configs, is_trusted) {
            Some(agreed) if agreed == digest => self.dissenters.clear(),
            Some(_) if self.may_repair(cx) => _ = cx.effects.halted.get_or_insert(Halted::Outvoted),
            Some(_) | None => {}
        }
    }

    fn judge_unsound(&mut self, readings: &Readings, configs: &Configs, cx: &mut Context) {
        self.reload.on_poll(readings, configs, cx);
        if let Some(turn_ms) = self.reload.turn_ms.filter(|turn_ms| *turn_ms > cx.now_ms()) {
            self.next_check_ms = self.next_check_ms.min(turn_ms);
        } else if reading::has_sound_quorum(readings, configs) {
            self.on_sound_source(cx);
        } else if self.may_repair(cx) {
            self.reload.check_files(cx);
        }
    }

    /// A quorum or this server's files have the state, so an unsound memory is not its best copy.
    pub(crate) fn on_sound_source(&self, cx: &mut Context) {
        if self.is_unsound() && self.may_repair(cx) {
            cx.effects.halted.get_or_insert(Halted::Unsound);
        }
    }

    fn may_repair(&self, cx: &Context) -> bool {
        cx.now_ms() >= self.next_repair_ms && self.reload.is_allowed(cx.now_ms())
    }
}

fn has_polling_leader(cx: &Context) -> bool {
    cx.agreement.is_following() && cx.agreement.zab.features_of(cx.agreement.leader()).contains(Features::POLLS)
}
