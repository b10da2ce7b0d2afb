//! The last words of a server that has ended because its data does not belong to the ensemble.

use std::path::Path;

use anyhow::anyhow;
use quorate_server::config::{quote_absolute, set_aside_command};
use quorate_server::server::Failure;
use quorate_types::{Frame, FrameKind, ServerId, Txn, TxnBody, Zxid};

use crate::logs;

/// Adds what to do to the failure of a server that has stopped.
pub(super) fn explain(failure: Failure, data_dir: &Path) -> anyhow::Error {
    let error = match failure {
        Failure::Overruled { recovered_at } => anyhow!("{failure}. {}", describe_writes(data_dir, recovered_at)),
        Failure::Contradicted(_)
        | Failure::OtherHistory { .. }
        | Failure::OtherIncarnation
        | Failure::Superseded { .. } => failure.into(),
        Failure::Corrupt | Failure::Outvoted | Failure::UnknownTxn(_) | Failure::Driver => return failure.into(),
    };
    let command = set_aside_command(data_dir);
    error.context(format!("to join without the data of this server, run {command} and start again"))
}

fn describe_writes(data_dir: &Path, recovered_at: Zxid) -> String {
    let amount = match count_writes(data_dir, recovered_at) {
        Some(0) => return "It has accepted no writes since the recovery".to_owned(),
        Some(1) => "1 write".to_owned(),
        Some(count) => format!("{count} writes"),
        None => "an unknown number of writes".to_owned(),
    };
    let dir = quote_absolute(data_dir);
    format!(
        "It has accepted {amount} since the recovery, which no other disk has: first list them with `quorate log dump \
         {dir}`, and save the znodes with `quorate export / --log {dir}`"
    )
}

/// The number of clients' writes after a zxid; `None` if the log no longer has all records since then.
fn count_writes(data_dir: &Path, after: Zxid) -> Option<u64> {
    let log = logs::open(data_dir).ok()?.pop()?;
    if log.start().zxid > after || log.damage().is_some() {
        return None;
    }
    let mut count = 0;
    let visited = log.visit(after, |frame| {
        count += u64::from(frame.zxid() > after && is_write_of_client(&frame));
        true
    });
    visited.ok()?;
    Some(count)
}

/// A server also writes by itself, for example `/zookeeper/config`. Sessions do not outlast their server's ensemble.
fn is_write_of_client(frame: &Frame) -> bool {
    if frame.kind() != FrameKind::Txn {
        return false;
    }
    let Ok(txn) = Txn::decode(frame.payload()) else { return true };
    match txn.body {
        TxnBody::Ops { .. } => txn.route.server != ServerId::default(),
        TxnBody::Restore(_) | TxnBody::RestoreTenant(_) | TxnBody::Takeover(_) => true,
        TxnBody::OpenSession { .. }
        | TxnBody::BindSession { .. }
        | TxnBody::CloseSession { .. }
        | TxnBody::SetTimelineId(_) => false,
    }
}
