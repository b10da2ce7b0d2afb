//! AlarmTruth: a server reports only damage that the simulator has done, and none once that is repaired.

use quorate_replica::SnapshotOp;
use quorate_types::Status;

use crate::sim::server::{Id, Server};

pub(crate) fn check_turn(servers: &[Server], id: Id, status: &Status, snapshot_ops: &[SnapshotOp]) {
    let server = &servers[id.0];
    let doubts_memory = status.is_corrupt || snapshot_ops.iter().any(|op| matches!(op, SnapshotOp::Abandon));
    assert!(!doubts_memory || server.flipped.is_some(), "AlarmTruth: {id:?} takes its sound memory for damaged");
    let may_differ = || servers.iter().any(|server| server.was_flipped);
    assert!(status.differs_since.is_none() || may_differ(), "AlarmTruth: {id:?} sees a difference of sound states");
    if let Some(zxid) = status.damaged_record {
        assert!(server.flipped_records.contains(&zxid), "AlarmTruth: {id:?} takes the sound {zxid:?} for damaged");
    }
    assert!(!status.has_unrepaired_files || server.was_damaged, "AlarmTruth: {id:?} takes sound files for damaged");
    for foreign in &status.foreign_members {
        assert!(servers[Id::of(*foreign).0].was_foreign, "AlarmTruth: {id:?} takes {foreign} for foreign");
    }
}

/// Unless links keep their order, the last notification from a server may be one of its time as a foreign server.
pub(crate) fn check_end(servers: &[Server], status: &Status, links_keep_order: bool) {
    let names_running = status.foreign_members.iter().any(|foreign| !servers[Id::of(*foreign).0].is_retired);
    let is_kept_out = status.failed_joins.is_some() || status.defers_to.is_some();
    let has_alarm =
        is_kept_out || status.is_corrupt || status.differs_since.is_some() || names_running && links_keep_order;
    assert!(!has_alarm, "AlarmTruth: an alarm outlasts its cause: {status:?}");
}
