//! Tests of the installation of a leader's snapshot, and of the replacement of a damaged snapshot.

use alloc::boxed::Box;

use quorate_zab::Output;

use super::*;
use crate::SnapshotOp;
use crate::{Checked, Damage};

impl Server {
    /// Lets the replica free its state, as if agreement had decided to install the snapshot at `base`.
    pub(super) fn begin_installation(&mut self, base: LogPosition) {
        self.replica.run(self.now, |replica| replica.handle_output(Output::InstallSnapshot { token: u64::MAX, base }));
        while !self.replica.effects().snapshot.contains(&SnapshotOp::Load) {
            self.flush();
        }
        self.flush();
        assert!(!self.replica.workload().has_work(), "the driver would spin while the snapshot is loaded");
    }

    /// Installs a state without znodes.
    pub(super) fn finish_installation(&mut self, base: LogPosition) {
        assert_eq!(self.submitted, [], "the data on the disk is replaced before the snapshot is known to be valid");
        let mut tree = Box::new(Tree::new(1));
        tree.advance(base.zxid);
        self.step(Input::Disk(DiskInput::SnapshotLoaded(LoadedState(tree))));
        assert_eq!(self.submitted, [DiskOp::CopiedFrom(None), DiskOp::Install { token: u64::MAX, base }]);
        self.replica.run(self.now, |replica| replica.handle_output(Output::Restored(base)));
        self.flush();
    }
}

#[test]
fn reads_wait_while_the_state_is_freed_for_a_snapshot() {
    let (mut server, _) = server_with_snapshot();
    server.take_replies();
    let before = server.replica.status();
    let base = LogPosition { zxid: before.applied.next(), chain: 0 };
    server.begin_installation(base);
    let during = server.replica.status();
    assert!(during.znodes < before.znodes, "the old state is still in memory");
    assert_eq!((during.applied, during.digest), (before.applied, before.digest));
    let exists = ReadOp::Exists { path: Path::new("/a").unwrap() };
    let read = request(LocalOp::Read { op: exists, watch: false });
    server.request(1, 7, Request { consistency: Consistency::Local, ..read });
    server.send(1, 8, LocalOp::Status);
    assert_eq!(server.take_replies(), [(8, None)]);
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Low)));
    assert_eq!(server.write_snapshot(), None, "a snapshot of the stand-in would lose all znodes");
    server.finish_installation(base);
    let deliveries = server.take_deliveries();
    assert!(
        matches!(deliveries[..], [Delivery::Reply { tag: Tag(7), zxid, .. }] if zxid == base.zxid),
        "{deliveries:?}"
    );
}

#[test]
fn unreadable_snapshot_is_checked_and_replaced() {
    let mut server = Server::new();
    server.open(1, Order::None);
    server.send(1, 1, LocalOp::Snapshot);
    let zxid = server.write_snapshot().unwrap();
    server.report_snapshot_written(zxid);
    server.take_replies();
    let check = |server: &mut Server, tag, damage| {
        server.step(Input::Disk(DiskInput::SnapshotUnreadable));
        server.step(Input::Disk(DiskInput::SnapshotUnreadable));
        assert_eq!(
            core::mem::take(&mut server.replica.effects_mut().snapshot),
            [SnapshotOp::Check { suspect: Some(zxid) }]
        );
        server.send(1, tag, LocalOp::Snapshot);
        assert_eq!(server.take_replies(), [], "the request waits for the check");
        server.step(Input::Disk(DiskInput::Checked(Checked { damage, ..Checked::default() })));
    };
    check(&mut server, 2, None);
    assert_eq!((server.take_replies(), server.write_snapshot()), ([(2, None)].to_vec(), None));
    check(&mut server, 3, Some(Damage::Snapshot));
    assert_eq!(server.write_snapshot(), Some(zxid), "it is written again, although nothing has changed");
    server.step(Input::Disk(DiskInput::SnapshotFailed));
    let ops = core::mem::take(&mut server.replica.effects_mut().snapshot);
    assert!(matches!(ops[..], [SnapshotOp::BeginBackup { .. }, ..]), "the client gets no temporary snapshot: {ops:?}");
    server.advance(5_000);
    // This second failure does not prolong the pause of the repair.
    server.step(Input::Disk(DiskInput::SnapshotFailed));
    assert_eq!(server.take_replies(), [(3, Some(Code::Unavailable))]);
    assert_eq!(server.write_snapshot(), None, "a broken disk gets a pause");
    server.advance(5_000);
    assert!(server.write_snapshot().is_some());
}
