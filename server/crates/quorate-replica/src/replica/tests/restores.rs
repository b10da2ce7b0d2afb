//! A backup replaces the state: its effects on sessions, watches, writes and snapshots, and recovery from the log.

use std::format;

use quorate_tree::SnapshotEncoder;
use quorate_types::{Restore, RestoreTarget, TenantChange, TenantLimits, TenantName};

use super::*;
use crate::restores::BACKUP_EPOCH_MAX;

struct Backup {
    bytes: Bytes,
    digest: u128,
    zxid: Zxid,
}

/// The backup of a server with a session and this number of znodes: `/0`, `/1` and so on.
fn backup(znodes: u64) -> Backup {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.open_session(1, 1);
    for tag in 0..znodes {
        server.send(1, tag, create(&format!("/{tag}"), CreateMode::Persistent));
    }
    server.sync_all();
    let tree = &mut server.replica.cx.tree;
    let mut encoder = SnapshotEncoder::new(tree);
    let bytes = encoder.next_chunk(tree, quorate_types::limits::RESTORE_CHUNK_BYTES_MAX).unwrap();
    assert_eq!(encoder.next_chunk(tree, 1), None, "the backup has a single chunk");
    Backup { bytes, digest: tree.digest(), zxid: tree.applied() }
}

impl Server {
    fn restore(&mut self, step: Restore) -> Response {
        self.send(9, 9, Update::Restore(step));
        self.sync_all();
        self.take_restore_answer()
    }

    /// Takes the answer to the last step.
    fn take_restore_answer(&mut self) -> Response {
        let is_answer = |(_, delivery): &(OutboxId, Delivery)| matches!(delivery, Delivery::Reply { tag: Tag(9), .. });
        let at = self.replica.effects_mut().outbox.iter().position(is_answer).expect("an answer");
        match self.replica.effects_mut().outbox.remove(at) {
            (_, Delivery::Reply { response, .. }) => response,
            other => panic!("{other:?}"),
        }
    }

    /// Begins a restore and sends the backup: all steps but the last. Returns the id of the restore.
    fn send_all_chunks(&mut self, backup: &Backup) -> Zxid {
        let id = match self.restore(Restore::Begin { backup: backup.zxid }) {
            Ok(Reply::RestoreStep { zxid }) => zxid,
            other => panic!("{other:?}"),
        };
        self.restore(Restore::Chunk { id, index: 0, bytes: backup.bytes.clone() }).unwrap();
        id
    }
}

/// A server with an ordered outbox 1 and an unordered outbox 9.
fn server() -> Server {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.open(9, Order::None);
    server
}

#[test]
fn restore_ends_all_sessions_and_watches() {
    let backup = backup(3);
    let mut server = server();
    let session = server.open_session(1, 1);
    server.request(1, 2, Request { session: Some((session, SECRET)), ..request(create("/e", CreateMode::Ephemeral)) });
    server.send(1, 3, create("/present", CreateMode::Persistent));
    server.sync_all();
    server.open(2, Order::Fifo);
    let attach = LocalOp::AttachSession { exclusive: true };
    server.request(2, 1, Request { session: Some((session, SECRET)), ..request(attach) });
    server.open(3, Order::None);
    let watch = StreamWatch {
        id: WatchId(5),
        path: path("/"),
        scope: WatchScope::Recursive,
        start: None,
        send_initial: false,
        with_data: false,
        with_previous_data: false,
        exclude: Default::default(),
        progress_ms: 0,
        access: None,
    };
    server.send(3, 1, LocalOp::Watch(WatchOp::Create(watch)));
    let id = server.send_all_chunks(&backup);
    server.take_deliveries();
    server.send(9, 9, Update::Restore(Restore::Finish { id, digest: backup.digest }));
    server.sync_all();
    let zxid = server.replica.tree().applied();
    assert_eq!(server.take_restore_answer(), Ok(Reply::RestoreStep { zxid }));
    let deliveries = std::mem::take(&mut server.replica.effects_mut().outbox);
    let expired = (OutboxId(2), Delivery::Session { id: session, end: SessionEnd::Expired });
    assert!(deliveries.contains(&expired), "{deliveries:?}");
    let is_canceled = |(outbox, delivery): &(OutboxId, Delivery)| match delivery {
        Delivery::Watch { item: WatchItem::Canceled { error: Some(error), compacted, .. }, .. } => {
            (*outbox, error.code(), *compacted) == (OutboxId(3), Code::Compacted, Some(zxid))
        }
        _ => false,
    };
    assert!(deliveries.iter().any(is_canceled), "{deliveries:?}");
    let tree = server.replica.tree();
    assert_eq!((tree.session_count(), tree.stat("/e"), tree.stat("/present")), (0, None, None));
    assert!(tree.stat("/2").is_some());
    // The owner of the expired session cannot send requests for it.
    server.send(2, 7, get("/2"));
    assert_eq!(server.take_replies(), [(7, Some(Code::SessionExpired))]);
}

#[test]
fn writes_wait_until_the_restore_is_applied() {
    let backup = backup(3);
    let mut server = server();
    let id = server.send_all_chunks(&backup);
    server.send(1, 1, create("/before", CreateMode::Persistent));
    server.send(9, 9, Update::Restore(Restore::Finish { id, digest: backup.digest }));
    let submitted = server.submitted.len();
    server.send(1, 2, create("/0", CreateMode::Persistent));
    server.send(1, 3, create("/after", CreateMode::Persistent));
    assert_eq!(server.submitted.len(), submitted, "no write can be decided yet");
    server.sync_all();
    server.take_restore_answer().unwrap();
    assert_eq!(server.take_replies(), [(1, None), (2, Some(Code::NodeExists)), (3, None)]);
    let has = |path| server.replica.tree().stat(path).is_some();
    assert!(!has("/before") && has("/0") && has("/after"));
}

#[test]
fn write_that_times_out_behind_a_restore_names_it() {
    let backup = backup(3);
    let mut server = server();
    let id = server.send_all_chunks(&backup);
    server.send(9, 9, Update::Restore(Restore::Finish { id, digest: backup.digest }));
    let error = server.time_out(create("/a", CreateMode::Persistent));
    assert_eq!(error.code(), Code::Unavailable);
    assert!(error.detail().contains("waits for the restore of a backup"), "{error}");
}

#[test]
fn write_that_times_out_before_a_new_epoch_names_it() {
    let error = server().time_out(Update::Restore(Restore::Begin { backup: Zxid::new(Epoch(7), 1) }));
    assert_eq!(error.code(), Code::Unavailable);
    assert!(error.detail().contains("waits for a new epoch"), "{error}");
}

#[test]
fn backup_with_later_zxids_is_restored_in_a_later_epoch() {
    let backup = backup(20);
    let mut server = server();
    assert!(server.replica.tree().applied() < backup.zxid);
    let id = server.send_all_chunks(&backup);
    assert!(id > backup.zxid && id.epoch() == Epoch(2), "{id}");
    server.restore(Restore::Finish { id, digest: backup.digest }).unwrap();
    assert!(server.replica.tree().stat("/19").is_some());
}

#[test]
fn restored_backup_leaves_epochs_for_later_elections() {
    let mut server = server();
    let max = BACKUP_EPOCH_MAX;
    for epoch in [max.next(), Epoch(Epoch::MAX.0 - 1), Epoch::MAX, Epoch(u32::MAX)] {
        let error = server.restore(Restore::Begin { backup: Zxid::new(epoch, 7) }).unwrap_err();
        assert_eq!(error.code(), Code::BadArguments);
        let names_epoch = format!("epoch {},", epoch.0);
        let names_max = format!("limit is {},", max.0);
        assert!(error.detail().contains(&names_epoch) && error.detail().contains(&names_max), "{error}");
        assert_eq!(server.replica.tree().applied().epoch(), Epoch(1));
    }
    server.restore(Restore::Begin { backup: Zxid::new(max, 7) }).unwrap();
    let mut restarted = Server::start(config(), server.log, server.promise, Zxid::ZERO);
    restarted.sync_all();
    assert!(restarted.replica.status().serving);
    // The restore has begun one epoch, and the restart another.
    assert_eq!(restarted.replica.tree().applied().epoch(), max.next().next());
}

#[test]
fn restored_state_has_a_new_timeline() {
    let backup = backup(3);
    let mut server = server();
    server.set_timeline_id(TimelineId(7));
    let id = server.send_all_chunks(&backup);
    server.restore(Restore::Finish { id, digest: backup.digest }).unwrap();
    let timeline = server.replica.tree().timeline().unwrap();
    assert_ne!(timeline.id, TimelineId(7));
    assert!(!server.replica.lacks_timeline_id());
}

#[test]
fn idle_restore_is_aborted() {
    let backup = backup(3);
    let mut server = server();
    let id = server.send_all_chunks(&backup);
    server.advance(limits::RESTORE_IDLE_MS - 1_000);
    assert_eq!(server.replica.tree().restoring(), Some(id));
    server.advance(2_000);
    assert_eq!(server.replica.tree().restoring(), None);
    let late = server.restore(Restore::Finish { id, digest: backup.digest });
    assert_eq!(late.unwrap_err().code(), Code::Unavailable);
}

#[test]
fn every_step_in_a_tenant_postpones_the_abort() {
    let backup = backup(3);
    let tenant = TenantName::new("a").unwrap();
    let mut server = server();
    for change in [
        TenantChange::Create { name: tenant.clone(), limits: TenantLimits::default().into(), adopt: false },
        TenantChange::Update { name: tenant.clone(), limits: None, suspended: Some(true), if_mzxid: None },
    ] {
        server.send(1, 1, Update::Tenant(change));
        server.sync_all();
    }
    let begun = server.restore(Restore::Begin { backup: Zxid::ZERO });
    let Ok(Reply::RestoreStep { zxid: id }) = begun else { panic!("{begun:?}") };
    let target = RestoreTarget { tenant, from: path("/") };
    for (index, bytes) in (0..).zip([target.encode(), backup.bytes]) {
        server.restore(Restore::Chunk { id, index, bytes }).unwrap();
    }
    // In a tenant, the restore takes several txns, and each `Finish` proposes the next one.
    for _ in 0..2 {
        server.advance(limits::RESTORE_IDLE_MS - 5_000);
        server.restore(Restore::Finish { id, digest: backup.digest }).unwrap();
    }
}

#[test]
fn no_snapshot_begins_during_a_restore() {
    let backup = backup(3);
    let mut server = server();
    server.send(9, 1, LocalOp::Snapshot);
    let id = server.send_all_chunks(&backup);
    assert!(server.write_snapshot().is_some(), "an earlier snapshot is completed");
    let zxid = server.replica.tree().applied();
    server.send(9, 2, LocalOp::Snapshot);
    server.report_snapshot_written(zxid);
    let in_progress = Some(Code::RestoreInProgress);
    assert!(server.take_replies().contains(&(2, in_progress)));
    server.restore(Restore::Finish { id, digest: backup.digest }).unwrap();
    server.send(9, 3, LocalOp::Snapshot);
    assert_eq!(server.write_snapshot(), Some(server.replica.tree().applied()));
}

#[test]
fn restore_aborts_a_snapshot_in_progress() {
    let backup = backup(3);
    let mut server = server();
    server.send(9, 1, LocalOp::Snapshot);
    let id = server.send_all_chunks(&backup);
    assert!(!server.replica.effects_mut().snapshot.is_empty(), "the snapshot has begun");
    server.replica.effects_mut().snapshot.clear();
    server.restore(Restore::Finish { id, digest: backup.digest }).unwrap();
    // The snapshot thread still reports for the last chunk of the old snapshot.
    server.step(Input::Disk(DiskInput::SnapshotReady));
    let zxid = server.write_snapshot().unwrap();
    assert_eq!(zxid, server.replica.tree().applied(), "the waiting client gets a snapshot of the new state");
    server.report_snapshot_written(zxid);
    assert_eq!(server.take_replies(), [(1, None)]);
}

#[test]
fn restart_recovers_the_same_state_at_any_step_of_a_restore() {
    let backup = backup(3);
    let mut server = server();
    server.send(1, 1, create("/present", CreateMode::Persistent));
    server.sync_all();
    let id = server.send_all_chunks(&backup);
    let log_before_finish = server.log.clone();
    server.restore(Restore::Finish { id, digest: backup.digest }).unwrap();
    server.send(1, 2, create("/later", CreateMode::Persistent));
    server.sync_all();
    let digest = server.replica.tree().digest();
    let promise = server.promise;
    let restarted = Server::start(config(), server.log, promise, Zxid::ZERO);
    assert_eq!(restarted.replica.tree().digest(), digest);
    assert!(restarted.replica.status().history >= id, "watches cannot resume from before the restore");

    let mut restarted = Server::start(config(), log_before_finish, promise, Zxid::ZERO);
    restarted.sync_all();
    assert_eq!(restarted.replica.tree().restoring(), None, "the restore was aborted with the epoch");
    assert!(restarted.replica.tree().stat("/present").is_some());
    restarted.open(9, Order::None);
    let late = restarted.restore(Restore::Finish { id, digest: backup.digest });
    assert_eq!(late.unwrap_err().code(), Code::Unavailable);
}

#[test]
fn snapshots_and_restores_need_full_access_to_the_root() {
    let mut server = server();
    let acl = std::vec![quorate_types::AclEntry {
        perms: quorate_types::Perms::READ,
        scheme: "world".into(),
        id: "anyone".into(),
    }];
    let restrict = WriteOp::SetAcl { path: path("/"), acl, precondition: Precondition::None };
    server.send(1, 1, Update::Write(restrict));
    server.sync_all();
    server.send(9, 2, LocalOp::Snapshot);
    assert_eq!(server.take_replies(), [(1, None), (2, Some(Code::NoAuth))]);
    // Such a client cannot make the leader begin another epoch either.
    let rejected = server.restore(Restore::Begin { backup: Zxid::new(Epoch(7), 1) });
    assert_eq!(rejected.unwrap_err().code(), Code::NoAuth);
    assert_eq!(server.replica.tree().applied().epoch(), Epoch(1));
    server.request(9, 3, Request { caller: Arc::new(Caller::server()), ..request(LocalOp::Snapshot) });
    assert!(server.write_snapshot().is_some());
}
