//! `DiskSpace`: which writes a replica rejects while its disk is full, and which servers have space.
//!
//! The replica frees space itself: it takes a snapshot, and then removes older snapshots and the log before the new one
//! (see `snapshots`). If its disk stays full, a leader transfers leadership to a voter with space. Learners report
//! whether their disks are full; otherwise full servers would transfer leadership in circles, and each transfer writes
//! to the log.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use quorate_types::{Code, Error, Proposal, ServerId, TakeoverStep, Update, WriteOp};
use quorate_zab::HandoverCause;

use crate::context::Context;
use crate::effect::SnapshotOp;
use crate::input::SpaceLevel;
use crate::limits::{DISK_FULL_TRANSFER_MS, DISK_FULL_WAIT_MS};
use crate::messages::ToLeader;
use crate::tenants::is_accepted_when_full;

#[derive(Clone, Debug, Default)]
pub(crate) struct DiskSpace {
    /// Space for the log, by the last report of this server's log thread.
    level: SpaceLevel,
    /// See [`crate::DiskInput::Room`].
    room_bytes: u64,
    /// Set while there is no space for the next snapshot. Only a snapshot lets the log be purged, so further data could
    /// fill the disk permanently.
    lacks_snapshot_space: bool,
    /// When the disk became full; `None` while it is not.
    full_since_ms: Option<u64>,
    /// While leading: when the disk became full, or when a transfer of leadership was last attempted for that reason.
    transfer_wait_since_ms: Option<u64>,
    /// While leading: the learners whose disks are full.
    full_learners: BTreeSet<ServerId>,
    /// While leading: the learners whose disks are full or nearly so. They can still lead.
    low_learners: BTreeSet<ServerId>,
}

impl DiskSpace {
    /// The level that decides which writes are accepted. Without space for the next snapshot, it is at least
    /// [`SpaceLevel::Low`].
    pub(crate) fn level(&self) -> SpaceLevel {
        if self.lacks_snapshot_space { self.level.max(SpaceLevel::Low) } else { self.level }
    }

    pub(crate) fn has_spare_segment(&self) -> bool {
        self.level < SpaceLevel::Low
    }

    pub(crate) fn lacks_snapshot_space(&self) -> bool {
        self.lacks_snapshot_space
    }

    /// Whether writes of data are rejected.
    pub(crate) fn is_full(&self) -> bool {
        self.level() >= SpaceLevel::Low
    }

    pub(crate) fn is_low(&self) -> bool {
        self.level() >= SpaceLevel::Short
    }

    /// Whether writes wait instead of being rejected, because the disk has just become full and a snapshot may free
    /// space.
    pub(crate) fn is_freeing_space(&self, now_ms: u64) -> bool {
        self.full_since_ms.is_some_and(|full_since_ms| now_ms < full_since_ms + DISK_FULL_WAIT_MS)
    }

    /// This server and, while it leads, its learners, as far as they are low on disk space.
    pub(crate) fn low_disks(&self, cx: &Context) -> Vec<ServerId> {
        let is_connected = |server: &ServerId| cx.agreement.zab.connection_with(*server).is_some();
        let learners = self.full_learners.union(&self.low_learners).copied().filter(is_connected);
        let servers: BTreeSet<ServerId> = learners.chain(self.is_low().then_some(cx.config.server)).collect();
        servers.into_iter().collect()
    }

    /// Clears what was only valid while this server led.
    pub(crate) fn clear_learners(&mut self) {
        self.transfer_wait_since_ms = None;
        self.full_learners.clear();
        self.low_learners.clear();
    }

    pub(crate) fn set_learner_full(&mut self, server: ServerId, is_full: bool) {
        if is_full {
            self.full_learners.insert(server);
        } else {
            self.full_learners.remove(&server);
        }
    }

    pub(crate) fn set_learner_low(&mut self, server: ServerId, is_low: bool) {
        if is_low {
            self.low_learners.insert(server);
        } else {
            self.low_learners.remove(&server);
        }
    }

    /// Updates the space for the log and the next snapshot. Reports to the leader if the disk has become full, or is no
    /// longer full. Returns `true` if it has become full.
    fn update(&mut self, level: SpaceLevel, lacks_snapshot_space: bool, cx: &mut Context) -> bool {
        let was_full = self.is_full();
        let was_low = self.is_low();
        if level == SpaceLevel::Short && self.level == SpaceLevel::Ample {
            // `Thin` also speeds up a snapshot that is being written.
            cx.effects.snapshot.push(SnapshotOp::Thin);
        }
        self.level = level;
        self.lacks_snapshot_space = lacks_snapshot_space;
        self.limit_lead(cx);
        if (was_full, was_low) != (self.is_full(), self.is_low()) && cx.agreement.is_following() {
            self.report(cx);
        }
        if was_full == self.is_full() {
            return false;
        }
        self.full_since_ms = (!was_full).then_some(cx.now_ms());
        if !was_full {
            cx.effects.snapshot.push(SnapshotOp::Thin);
        }
        !was_full
    }

    /// Lets the state be ahead of the disk only by what the log has room for. Otherwise the log might never reach the
    /// applied state, and the snapshot that frees space would wait for it.
    pub(crate) fn limit_lead(&self, cx: &mut Context) {
        cx.agreement.zab.set_bytes_ahead_max(if self.level() == SpaceLevel::Ample { self.room_bytes } else { 0 });
    }

    pub(crate) fn set_room(&mut self, bytes: u64, cx: &mut Context) {
        self.room_bytes = bytes;
        self.limit_lead(cx);
    }

    /// Stores a report of the log thread. Returns `true` if the disk has become full.
    pub(crate) fn set_log_space(&mut self, level: SpaceLevel, cx: &mut Context) -> bool {
        // Without space for a log segment, there is none for a snapshot.
        self.update(level, self.lacks_snapshot_space || level >= SpaceLevel::Low, cx)
    }

    /// Sets whether there is too little space for the next snapshot. Returns `true` if the disk has become full.
    pub(crate) fn set_snapshot_space(&mut self, is_lacking: bool, cx: &mut Context) -> bool {
        self.update(self.level, is_lacking, cx)
    }

    /// Reports to the leader whether this server's disk is full.
    pub(crate) fn report(&self, cx: &mut Context) {
        cx.agreement.send_to_leader(&ToLeader::DiskFull(self.is_full()));
        cx.agreement.send_to_leader(&ToLeader::DiskLow(self.is_low()));
    }

    /// On a leader: begins to transfer leadership to a server with space once the leader's disk has been full for
    /// [`DISK_FULL_TRANSFER_MS`].
    pub(crate) fn transfer_if_full(&mut self, cx: &mut Context) {
        if !self.is_full() {
            self.transfer_wait_since_ms = None;
            return;
        }
        let since_ms = *self.transfer_wait_since_ms.get_or_insert(cx.now_ms());
        if cx.now_ms() < since_ms + DISK_FULL_TRANSFER_MS {
            return;
        }
        self.transfer_wait_since_ms = Some(cx.now_ms());
        let has_space = |server: &ServerId| *server != cx.config.server && !self.full_learners.contains(server);
        // Fails if no such server votes and is up to date.
        let _ = cx.agreement.zab.transfer_to_one(|server| has_space(&server), HandoverCause::FullDisk);
    }

    /// Rejects an operation for which there is too little space. Deletes are accepted while writes of data are already
    /// rejected, because deletes free space.
    pub(crate) fn admit(&self, op: &Proposal) -> Result<(), Error> {
        let level = self.level();
        let is_accepted = match level {
            SpaceLevel::Ample | SpaceLevel::Short => true,
            SpaceLevel::Low => stores_no_data(op),
            SpaceLevel::Exhausted => matches!(op, Proposal::Update(Update::CloseSession)),
        };
        if is_accepted {
            return Ok(());
        }
        // The log thread reports the same level for a full disk and for too many open files.
        let reason = "the disk is full, or the server has too many open files (see its log messages)";
        let consequence = match level {
            SpaceLevel::Exhausted => "all writes are rejected; free space on the disk, which `quorate status` shows",
            _ => "only deletes are accepted; delete znodes (`quorate deleteall`), or free space on the disk",
        };
        Err(Error::new(Code::DiskFull, format!("{reason}, so {consequence}")))
    }
}

/// Whether an operation adds little or nothing to the state. Its space in the log is freed by the next snapshot.
fn stores_no_data(op: &Proposal) -> bool {
    match op {
        Proposal::Update(Update::Write(write)) => matches!(write, WriteOp::Delete { .. }),
        Proposal::Update(Update::Multi(writes)) => {
            writes.iter().all(|write| matches!(write, WriteOp::Delete { .. } | WriteOp::Check { .. }))
        }
        Proposal::Update(
            Update::DeleteTree { .. } | Update::OpenSession { .. } | Update::BindSession | Update::CloseSession,
        ) => true,
        Proposal::Update(Update::Tenant(change)) => is_accepted_when_full(change),
        Proposal::Update(Update::Takeover(step)) => !matches!(step, TakeoverStep::Follow(_)),
        Proposal::Update(Update::Restore(_)) | Proposal::Reconfigure(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use alloc::vec::Vec;

    use quorate_types::{Path, Precondition, SessionSecret, TenantChange, TenantLimits, TenantName};

    use super::*;

    #[test]
    fn writes_without_data_are_accepted_on_a_nearly_full_disk() {
        let path = || Path::new("/a").unwrap();
        let delete = || WriteOp::Delete { path: path(), precondition: Precondition::None };
        let data = || Some("x".into());
        let set = || WriteOp::SetData { path: path(), data: data(), precondition: Precondition::None, create: None };
        let name = || TenantName::new("a").unwrap();
        let suspend = |suspended| {
            let limits = None;
            let suspended = Some(suspended);
            Update::Tenant(TenantChange::Update { name: name(), limits, suspended, if_mzxid: None })
        };
        // In the order in which they are rejected while the disk fills up.
        let updates = [
            Update::Write(set()),
            Update::Multi(vec![delete(), set()]),
            Update::Tenant(TenantChange::Create { name: name(), limits: TenantLimits::default().into(), adopt: false }),
            suspend(false),
            suspend(true),
            Update::Tenant(TenantChange::Delete { name: name() }),
            Update::Tenant(TenantChange::Revoke { tenant: Some(name()), subject: None, issued_s: None }),
            Update::Write(delete()),
            Update::Multi(vec![delete(), delete()]),
            Update::DeleteTree { path: path(), max: 10 },
            Update::OpenSession { timeout_ms: 1_000, secret: SessionSecret::default() },
            Update::BindSession,
            Update::CloseSession,
        ];
        let ops = updates.map(Proposal::Update);
        for (level, refused) in
            [(SpaceLevel::Ample, 0), (SpaceLevel::Short, 0), (SpaceLevel::Low, 4), (SpaceLevel::Exhausted, 12)]
        {
            let space = DiskSpace { level, ..DiskSpace::default() };
            let accepted: Vec<bool> = ops.iter().map(|op| space.admit(op).is_ok()).collect();
            assert_eq!(accepted, (0..ops.len()).map(|index| index >= refused).collect::<Vec<_>>(), "{level:?}");
        }
    }

    #[test]
    fn rejection_names_both_possible_reasons() {
        let path = Path::new("/a").unwrap();
        let set = WriteOp::SetData { path, data: None, precondition: Precondition::None, create: None };
        let op = Proposal::Update(Update::Write(set));
        for level in [SpaceLevel::Low, SpaceLevel::Exhausted] {
            let error = DiskSpace { level, ..DiskSpace::default() }.admit(&op).unwrap_err();
            let detail = error.detail();
            assert!(detail.contains("disk is full") && detail.contains("too many open files"), "{detail}");
        }
    }
}
