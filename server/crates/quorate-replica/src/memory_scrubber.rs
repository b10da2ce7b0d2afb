//! `MemoryScrubber`: finds out whether the state in this server's memory is wrong, and halts the server for a repair if
//! so.
//!
//! **The problem.** Agreement makes the logs equal, but a bit can still flip in the memory of one server. That server
//! would serve the wrong value, write it into its snapshots, and pass it on to every server that copies its state.
//!
//! **The mechanism** is *scrubbing* with a *majority vote* on checksums. Each txn updates the *digest* of the state
//! incrementally. From time to time, a *scan* recomputes the digest from the whole content, in slices, and compares the
//! two. That finds a flipped bit even after its value was overwritten, because the txn has then subtracted the wrong
//! value from the digest. A learner also compares its digest with the leader's, which tells only that one of the two is
//! wrong. Either mismatch begins a [`ChecksumVote`], in which all servers scan their states at one zxid.
//!
//! **The rule.** Each server decides for itself, from the checksums of all:
//!
//! | this server's state | the other servers | what this server does |
//! | --- | --- | --- |
//! | corrupt in two scans in a row | too few are corrupt to block a quorum | loads the state again from its own files |
//! | valid | a quorum has independently reached another state | sets its files aside, and copies that state |
//!
//! In all other cases, the server keeps its files, goes on serving, and reports the mismatch in its status.
//!
//! **An example.** At zxid 5:80, follower 2 sees the digest 0xb, and its leader, server 1, announces 0xa. In the vote
//! at 5:83, all three scans are valid, but servers 2 and 3 agree on one digest, and server 1 has another. So the leader
//! is outvoted: it halts, sets its files aside, and copies the state from the next leader.
//!
//! **The rejected alternative** is to take the leader's state as the truth. One flipped bit in the leader would then
//! make all healthy followers discard their correct data.

pub(crate) mod checksum;
mod expected_digests;
mod reload;
mod vote;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;

use quorate_tree::SnapshotEncoder;
use quorate_types::{ServerId, Zxid};
use quorate_zab::{Configs, Digest};

use self::checksum::{Checksum, Checksums, CopyOrigin};
use self::expected_digests::ExpectedDigests;
use self::reload::Reload;
use self::vote::ChecksumVote;
use crate::agreement::Serving;
use crate::config::Config;
use crate::context::Context;
use crate::effect::{DiskOp, Halted};
use crate::limits::{CHECKED_BYTES_PER_MS, SNAPSHOT_SLICE_BYTES};
use crate::messages::ToLeader;

/// The state counts as corrupt only after this many scans in a row have failed. A single failure may be a passing fault
/// of the scan itself, which is no reason to interrupt the clients.
const CONFIRMING_FAILURES: u32 = 2;

/// If the state is still wrong after a repair, the next repair waits this long. Each repair disconnects the clients of
/// this server, so a host with broken memory must not repeat it in a loop.
const FUTILE_REPAIR_PAUSE_MS: u64 = 600_000;

#[derive(Debug, Default)]
pub(crate) struct MemoryScrubber {
    expected: ExpectedDigests,
    /// The zxid at which this server's digest first differed from the leader's. `None` while the digests are equal.
    differs_since: Option<Zxid>,
    /// The last zxid at which this server's digest was equal to the leader's.
    matched: Zxid,
    /// Set if this server's state began as a snapshot from another server, until a vote has confirmed that state.
    origin: Option<CopyOrigin>,
    /// The members whose last checksum was valid, but differed from this server's. A member stays in this set even if
    /// it goes down, because it may have been right. The set is cleared when a quorum confirms this server's state.
    diverged_members: BTreeSet<ServerId>,
    reload: Reload,
    /// The number of scans in a row that have found the state corrupt.
    failures: u32,
    scan: Option<Scan>,
    next_scan_ms: u64,
    /// The zxid for which a vote wants this server's checksum. The scan begins once the state has reached exactly this
    /// zxid.
    vote_zxid: Option<Zxid>,
    /// The vote whose checksums this server collects, either as the leader or because it has no leader to ask.
    vote: Option<ChecksumVote>,
    next_repair_ms: u64,
}

/// Whether another server may have a different state than this one, although this server's own scans are valid. While
/// that is so, routine snapshots are held back: they would carry a possibly wrong state into the files, and to
/// learners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dispute {
    None,
    /// No difference is known, but a vote is running that may reveal one.
    Voting,
    /// Another server has a different state, and no quorum has decided which of the two is right.
    Open,
}

/// A scan of the state that is in progress. It encodes a snapshot and discards the bytes, so it verifies exactly what a
/// snapshot would contain.
#[derive(Debug)]
struct Scan {
    encoder: Box<SnapshotEncoder>,
    bytes: u64,
    is_for_vote: bool,
}

impl MemoryScrubber {
    pub(crate) fn start(&mut self, config: &Config, now_ms: u64) {
        if config.repairs == 0 {
            self.next_scan_ms = now_ms + config.check_pause_ms;
        } else {
            // This server has just been repaired. Its first scan begins at once, to show whether that has helped. A
            // further repair has to wait, unless that scan is valid.
            self.next_repair_ms = now_ms + FUTILE_REPAIR_PAUSE_MS;
        }
    }

    pub(crate) fn is_corrupt(&self) -> bool {
        self.failures >= CONFIRMING_FAILURES
    }

    pub(crate) fn differs_since(&self) -> Option<Zxid> {
        self.differs_since
    }

    pub(crate) fn dispute(&self) -> Dispute {
        if self.differs_since.is_some() || !self.diverged_members.is_empty() {
            Dispute::Open
        } else if self.vote.is_some() {
            Dispute::Voting
        } else {
            Dispute::None
        }
    }

    pub(crate) fn has_work(&self) -> bool {
        self.scan.is_some()
    }

    // ---- Mismatches ------------------------------------------------------------------------------------------------

    pub(crate) fn on_leader_digest(&mut self, digest: Digest, cx: &mut Context) {
        self.expected.add(digest);
        self.on_applied(cx);
    }

    pub(crate) fn on_applied(&mut self, cx: &mut Context) {
        self.begin_scan_for_vote(cx);
        let Some(is_equal) = self.expected.matches(&cx.tree) else { return };
        if is_equal {
            self.differs_since = None;
            self.matched = cx.tree.applied();
        } else if self.differs_since.is_none() {
            self.differs_since = Some(cx.tree.applied());
            self.request_vote(cx);
        }
    }

    /// Handles a snapshot whose content did not have the digest of the state. That counts like a failed scan.
    pub(crate) fn on_corrupt_snapshot(&mut self, cx: &mut Context) {
        self.failures += 1;
        self.request_vote(cx);
    }

    /// Forgets the digests and the vote of the previous leader. If this server's last scan has failed, the next one
    /// begins at once, so that the new leader is asked for a vote soon.
    pub(crate) fn on_leader_changed(&mut self) {
        self.expected = ExpectedDigests::default();
        self.differs_since = None;
        self.vote_zxid = None;
        self.vote = None;
        if self.failures > 0 {
            self.next_scan_ms = 0;
        }
    }

    pub(crate) fn on_snapshot_fetched(&mut self, from: ServerId, zxid: Zxid) {
        self.origin = Some(CopyOrigin { from, zxid });
    }

    /// Stores on disk from which server this state was copied. If a restart made the server forget that, its copy would
    /// count in a vote as an independent confirmation of the original.
    pub(crate) fn save_source(&self, cx: &mut Context) {
        cx.effects.disk.push(DiskOp::CopiedFrom(self.origin.map(|origin| origin.from)));
    }

    /// Handles the replacement of the whole state, by a snapshot or a restore. The scan in progress, the failures and
    /// the vote were about the old state, so they are dropped.
    pub(crate) fn on_state_replaced(&mut self) {
        self.scan = None;
        self.failures = 0;
        self.reload = Reload::default();
        self.vote_zxid = None;
        self.vote = None;
    }

    // ---- Scans -----------------------------------------------------------------------------------------------------

    /// Scans one slice of the state, if a scan is running or due. A scan keeps the old versions of the znodes that
    /// change meanwhile. If these take more than `spare_bytes`, the scan is abandoned, and a new one begins later.
    pub(crate) fn work(&mut self, spare_bytes: usize, cx: &mut Context) {
        if self.scan.is_none() && cx.now_ms() >= self.next_scan_ms {
            self.begin_scan(false, cx);
        }
        let Some(mut scan) = self.scan.take() else { return };
        let chunk = scan.encoder.next_chunk(&cx.tree, SNAPSHOT_SLICE_BYTES);
        let is_complete = chunk.is_none();
        scan.bytes += chunk.map_or(0, |chunk| chunk.len() as u64);
        if !is_complete && cx.tree.view_bytes(scan.encoder.view()) <= spare_bytes {
            self.scan = Some(scan);
            return;
        }

        let zxid = scan.encoder.zxid();
        let checksum = match scan.encoder.verified_digest() {
            Some(digest) => Checksum::Valid { digest, origin: self.origin },
            None => Checksum::Corrupt,
        };
        scan.encoder.close(&mut cx.tree);
        self.next_scan_ms = cx.now_ms() + cx.config.check_pause_ms.max(scan.bytes / CHECKED_BYTES_PER_MS);
        if is_complete {
            self.on_own_checksum(zxid, checksum, scan.is_for_vote, cx);
        } else {
            // A vote that this server conducts cannot end without its own checksum.
            self.vote = None;
        }
    }

    fn begin_scan(&mut self, is_for_vote: bool, cx: &mut Context) {
        if let Some(superseded) = self.scan.take() {
            superseded.encoder.close(&mut cx.tree);
        }
        self.scan = Some(Scan { encoder: Box::new(SnapshotEncoder::new(&mut cx.tree)), bytes: 0, is_for_vote });
    }

    fn begin_scan_for_vote(&mut self, cx: &mut Context) {
        if self.vote_zxid == Some(cx.tree.applied()) {
            self.vote_zxid = None;
            self.begin_scan(true, cx);
        }
    }

    fn on_own_checksum(&mut self, zxid: Zxid, checksum: Checksum, is_for_vote: bool, cx: &mut Context) {
        match checksum {
            Checksum::Valid { .. } => {
                self.failures = 0;
                self.reload = Reload::default();
            }
            Checksum::Corrupt => self.failures += 1,
        }
        let is_healthy = self.failures == 0 && self.differs_since.is_none() && cx.agreement.serving() != Serving::No;
        if is_healthy {
            // The last repair, if there was one, has helped. So the next fault may be repaired without a pause.
            self.next_repair_ms = 0;
        }

        if !is_for_vote {
            let is_disputed = self.dispute() != Dispute::None;
            if self.failures > 0 || is_disputed || self.origin.is_some() {
                self.request_vote(cx);
            }
        } else if self.vote.is_some() {
            self.on_checksum(cx.config.server, zxid, checksum, cx);
        } else if cx.agreement.is_following() && !cx.agreement.zab.is_amnesiac_voter() {
            // A server that has lost its disk, and so cannot take part in elections, sends no checksum. A server that
            // is outvoted drops its data, and cannot take part either. So the servers that outvote it have to be able
            // to elect a leader by themselves.
            cx.agreement.send_to_leader(&ToLeader::Checksum { zxid, checksum });
        }
    }

    // ---- Votes -----------------------------------------------------------------------------------------------------

    fn request_vote(&mut self, cx: &mut Context) {
        if cx.agreement.is_following() {
            cx.agreement.send_to_leader(&ToLeader::RequestChecksumVote);
        } else {
            self.begin_vote(cx.config.server, cx);
        }
    }

    pub(crate) fn begin_vote(&mut self, requester: ServerId, cx: &mut Context) {
        if self.vote.is_some() {
            return;
        }
        let vote = ChecksumVote::begin(requester, cx);
        let zxid = vote.zxid;
        self.vote = Some(vote);
        self.on_vote_called(zxid, cx);
    }

    pub(crate) fn on_vote_called(&mut self, zxid: Zxid, cx: &mut Context) {
        self.vote_zxid = Some(zxid);
        self.begin_scan_for_vote(cx);
    }

    pub(crate) fn on_checksum(&mut self, server: ServerId, zxid: Zxid, checksum: Checksum, cx: &Context) {
        if let Some(vote) = &mut self.vote
            && vote.zxid == zxid
        {
            vote.add(server, checksum, cx);
        }
    }

    /// If the vote that this server conducts is over, sends its checksums to the learners, and returns them.
    pub(crate) fn finish_vote(&mut self, cx: &mut Context) -> Option<Checksums> {
        let vote = self.vote.take_if(|vote| vote.is_over(cx))?;
        Some(vote.finish(cx))
    }

    /// Decides from the checksums of a finished vote whether this server has to repair its state, and halts it if so.
    pub(crate) fn judge(&mut self, checksums: &Checksums, cx: &mut Context) {
        let Some(configs) = cx.agreement.zab.history().configs().cloned() else { return };
        let needs_second_scan = self.failures > 0 && !self.is_corrupt();
        match checksums.get(&cx.config.server) {
            Some(_) if needs_second_scan => self.request_vote(cx),
            Some(Checksum::Valid { digest, .. }) => self.judge_valid(*digest, checksums, &configs, cx),
            // A corrupt server acts even if the vote lacks its own checksum, which may have arrived after the deadline.
            Some(Checksum::Corrupt) | None if self.is_corrupt() => self.judge_corrupt(checksums, &configs, cx),
            Some(Checksum::Corrupt) | None => {}
        }
    }

    fn judge_valid(&mut self, digest: u128, checksums: &Checksums, configs: &Configs, cx: &mut Context) {
        if self.origin.is_some_and(|origin| checksum::is_confirmed(origin, digest, checksums, configs)) {
            self.origin = None;
            self.save_source(cx);
        }

        let has_diverged = |server: &ServerId| match checksums.get(server) {
            Some(Checksum::Valid { digest: other, .. }) => *other != digest,
            Some(Checksum::Corrupt) | None => self.diverged_members.contains(server),
        };
        self.diverged_members = configs.servers().into_keys().filter(has_diverged).collect();

        // A server that has copied its state inherits any fault of its source, so its checksum is no independent
        // evidence against this server. It counts only if it was copied from this server, or before the digests began
        // to differ.
        let is_trusted = |origin: CopyOrigin| origin.from == cx.config.server || origin.zxid <= self.matched;
        let Some(majority_digest) = checksum::majority_digest(checksums, configs, is_trusted) else { return };
        if majority_digest == digest {
            self.diverged_members.clear();
        } else if self.may_repair(cx) {
            cx.effects.halted.get_or_insert(Halted::Outvoted);
        }
    }

    fn judge_corrupt(&mut self, checksums: &Checksums, configs: &Configs, cx: &mut Context) {
        self.reload.on_vote(checksums, configs, cx);
        if let Some(not_before_ms) = self.reload.not_before_ms
            && not_before_ms > cx.now_ms()
        {
            self.next_scan_ms = self.next_scan_ms.min(not_before_ms);
        } else if checksum::has_valid_quorum(checksums, configs) {
            self.on_intact_source(cx);
        } else if self.may_repair(cx) {
            self.reload.check_files(cx);
        }
    }

    /// Handles the proof that an intact copy of the state exists, on a quorum or in this server's own files. If this
    /// server's memory is corrupt, it may now be dropped without losing data, so the server halts to reload it.
    pub(crate) fn on_intact_source(&self, cx: &mut Context) {
        if self.is_corrupt() && self.may_repair(cx) {
            cx.effects.halted.get_or_insert(Halted::Corrupt);
        }
    }

    fn may_repair(&self, cx: &Context) -> bool {
        cx.now_ms() >= self.next_repair_ms && self.reload.is_allowed(cx.now_ms())
    }
}
