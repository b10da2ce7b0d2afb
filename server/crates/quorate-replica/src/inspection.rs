//! Answers for operators: lists of sessions and ZooKeeper watches, and the checks before a restore.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;

use quorate_tree::Session;
use quorate_types::{Code, Error, Inspection, Reply, Response, SessionSummary};

use crate::context::Context;
use crate::sessions::Sessions;
use crate::watch::Watches;
use crate::{limits, restores};

/// Ends the errors of lists that would be too long.
const SEE_METRICS: &str = "the metrics show the numbers of sessions, ephemerals and watches";

/// Answers from the current state, even if it is stale: operators use this to find problems.
pub(crate) fn inspect(inspection: Inspection, sessions: &Sessions, watches: &Watches, cx: &Context) -> Response {
    match inspection {
        Inspection::Sessions => {
            check_count(cx.tree.session_count() + cx.tree.ephemeral_count())?;
            let mut bytes = 0;
            let summary = |Session { id, timeout_ms, .. }| -> Result<SessionSummary, Error> {
                let ephemerals = cx.tree.ephemerals(id);
                check_bytes(&mut bytes, &ephemerals)?;
                Ok(SessionSummary { id, timeout_ms, remaining_ms: sessions.remaining_ms(id), ephemerals })
            };
            Ok(Reply::Sessions(cx.tree.sessions().map(summary).collect::<Result<_, _>>()?))
        }
        Inspection::WatchCounts => Ok(Reply::Watches(Box::new(watches.summary()))),
        Inspection::Watches => {
            let mut summary = watches.summary();
            check_count(summary.watches as usize)?;
            let mut bytes = 0;
            for (outbox, paths) in watches.watched() {
                check_bytes(&mut bytes, &paths)?;
                summary.watched.push((cx.pipeline.session(outbox), paths));
            }
            Ok(Reply::Watches(Box::new(summary)))
        }
        // The request has passed `operators::check`.
        Inspection::Operator => Ok(Reply::Checked),
        Inspection::BackupOrigin(config) => restores::check_origin(config, cx).map(|()| Reply::Checked),
        Inspection::WiderAccess { id, from } => {
            cx.tree.find_wider_access(id, from).map(|found| Reply::WiderAccess(Box::new(found)))
        }
    }
}

fn check_count(count: usize) -> Result<(), Error> {
    if count <= limits::INSPECTED_MAX {
        return Ok(());
    }
    let max = limits::INSPECTED_MAX;
    let detail = format!("the list would have {count} entries, and the maximum is {max}; {SEE_METRICS}");
    Err(Error::new(Code::TooMany, detail))
}

/// Adds the lengths of these paths to `bytes`. Fails above [`limits::INSPECTED_BYTES_MAX`].
fn check_bytes(bytes: &mut usize, paths: &[String]) -> Result<(), Error> {
    *bytes += paths.iter().map(String::len).sum::<usize>();
    if *bytes <= limits::INSPECTED_BYTES_MAX {
        return Ok(());
    }
    let max = limits::INSPECTED_BYTES_MAX;
    let detail = format!("the paths in the list would have more than {max} bytes in total; {SEE_METRICS}");
    Err(Error::new(Code::TooMany, detail))
}
