//! `LoggedOp`: describes an operation in the log of slow requests.
//!
//! The replica consumes the operation, so a pending request keeps this description, which takes only a few bytes. The
//! path of a znode may be confidential, so only its length is logged. Together with the name of the operation, the
//! length is usually enough to find the request.

use std::time::Duration;

use quorate_types::{LocalOp, Op, Path, ReadOp, Response, Update, WatchOp, Zxid};

use crate::telemetry::operations::{op_index, op_name};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoggedOp {
    op: u8,
    /// Length of the path; 0 for operations with no path, or with several.
    path_bytes: u16,
}

impl LoggedOp {
    pub fn of(op: &Op) -> LoggedOp {
        // There are fewer than 256 operations, and a path has at most 65,535 bytes.
        let path_bytes = path_of(op).map_or(0, |path| path.as_str().len() as u16);
        LoggedOp { op: op_index(op) as u8, path_bytes }
    }

    pub fn op(self) -> &'static str {
        op_name(self.op.into())
    }

    /// Logs a slow request. This function is cold, to keep the code of fast requests small.
    #[cold]
    pub fn log_slow(self, api: &'static str, took: Duration, zxid: Zxid, response: &Response) {
        let op = self.op();
        let path_bytes = self.path_bytes;
        let result = response.as_ref().err().map_or("OK", |error| error.code().reason());
        // Users' log queries depend on the field name `door`.
        tracing::warn!(door = api, op, path_bytes, ?took, result, %zxid, "slow request");
    }
}

/// Returns the path of an operation that has exactly one.
pub(crate) fn path_of(op: &Op) -> Option<&Path> {
    match op {
        Op::Update(Update::Write(write)) => Some(write.path()),
        Op::Update(Update::DeleteTree { path, .. }) => Some(path),
        Op::Local(LocalOp::Read { op, .. }) => match op {
            ReadOp::Get { path }
            | ReadOp::Exists { path }
            | ReadOp::Children { path, .. }
            | ReadOp::ChildNames { path }
            | ReadOp::GetAcl { path }
            | ReadOp::Blocker { path, .. }
            | ReadOp::Access { path }
            | ReadOp::CountDescendants { path } => Some(path),
            ReadOp::Ephemerals { .. } => None,
        },
        Op::Local(LocalOp::Watch(op)) => match op {
            WatchOp::Create(watch) => Some(&watch.path),
            WatchOp::AddPersistent { path, .. } | WatchOp::RemoveWatches { path, .. } => Some(path),
            WatchOp::Cancel(_) | WatchOp::Restore(_) | WatchOp::UpdateCaller => None,
        },
        Op::Local(LocalOp::StreamTree(tree)) => Some(&tree.path),
        Op::Local(LocalOp::History(query)) => Some(&query.path),
        Op::Local(LocalOp::Explain(query)) => Some(&query.path),
        Op::Local(LocalOp::Size(query)) => Some(&query.path),
        Op::Update(_) | Op::Reconfigure(_) | Op::EndSession(_) | Op::Leader(_) | Op::Local(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::{ChangeFilter, StreamWatch, WatchClass, WatchId, WatchScope};

    use super::*;

    #[test]
    fn operations_on_a_watch_have_its_path() {
        let path = Path::new("/a").unwrap();
        let watch = StreamWatch {
            id: WatchId(1),
            path: path.clone(),
            scope: WatchScope::Node,
            start: None,
            send_initial: false,
            with_data: false,
            with_previous_data: false,
            exclude: ChangeFilter::default(),
            progress_ms: 0,
            access: None,
        };
        for op in [
            WatchOp::Create(watch),
            WatchOp::AddPersistent { path: path.clone(), recursive: true },
            WatchOp::RemoveWatches { path: path.clone(), class: WatchClass::Any, check_only: false },
        ] {
            let op = Op::from(LocalOp::Watch(op));
            assert_eq!(path_of(&op), Some(&path), "{op:?}");
            assert_eq!(LoggedOp::of(&op).path_bytes, 2);
        }
    }
}
