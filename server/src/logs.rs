//! `quorate log`: shows the records of a server's log, read with the server's own code.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorate_cli::{AuthorDocument, Failure, Global, Printer, print_message, rfc3339, with_exit_codes};
use quorate_storage::{MetaError, OpenError, ReadOnlyLog, RealDisk, SnapshotHeader};
use quorate_types::codec::{DecodeError, Reader};
use quorate_types::takeover::{FollowedChange, FollowedOp};
use quorate_types::{
    Author, Frame, FrameKind, Members, NodeKind, Restore, TakeoverStep, TenantId, TenantRestore, Txn, TxnBody, TxnOp,
    Zxid,
};
use quorate_zab::Configs;
use serde::{Serialize, Serializer};

const EXAMPLES: &str = "\
Examples:
  quorate log dump ./quorate-data
  quorate log dump ./quorate-data --from 0x100000010 --count 20
  quorate log dump ./quorate-data --path /app    changes of a subtree
  quorate log dump ./quorate-data --output json | jq .zxid

The server may be running or stopped.";

/// Maximum number of attempts to open a log, which fail if a running server removes a segment meanwhile.
const OPEN_ATTEMPTS_MAX: usize = 10;

#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    /// Inspect the log of a server
    #[command(subcommand, after_help = EXAMPLES, after_long_help = with_exit_codes(EXAMPLES))]
    Log(Log),
}

#[derive(Subcommand, Debug)]
pub(crate) enum Log {
    /// Print the records of a server's log, one per line
    #[command(after_help = EXAMPLES, after_long_help = with_exit_codes(EXAMPLES))]
    Dump(Dump),
}

#[derive(Args, Debug)]
pub(crate) struct Dump {
    /// Data directory of a server
    data_dir: PathBuf,

    /// Zxid of the first record to print
    #[arg(long, value_name = "ZXID", value_parser = parse_zxid)]
    from: Option<Zxid>,

    /// Zxid of the last record to print
    #[arg(long, value_name = "ZXID", value_parser = parse_zxid)]
    to: Option<Zxid>,

    /// Only records that change this znode or one below it, and those of restores
    #[arg(long, value_parser = parse_path)]
    path: Option<String>,

    /// Maximum number of records
    #[arg(short = 'n', long, value_name = "RECORDS")]
    count: Option<u64>,
}

/// Parses the path of a znode. A trailing slash, as added by shell completion, is ignored.
fn parse_path(text: &str) -> Result<String, String> {
    let path = if text == "/" { text } else { text.trim_end_matches('/') };
    quorate_types::Path::new(path).map(|path| path.as_str().to_owned()).map_err(|error| error.to_string())
}

/// Parses a zxid: hexadecimal after `0x`, as the commands print it, or decimal, as most programs do.
pub(crate) fn parse_zxid(text: &str) -> Result<Zxid, String> {
    quorate_cli::parse_id(text).map(Zxid)
}

/// Runs the command and prints its result or error.
pub(crate) async fn run(Command::Log(Log::Dump(dump)): Command, global: Global) -> ExitCode {
    quorate_cli::run_with(global, async |_, printer| dump.run(printer)).await
}

/// Opens a log, which may be damaged. Returns its readable parts, in order. Only the last one can have no damage at its
/// end, and leads to the newest state.
pub(crate) fn open(dir: &Path) -> Result<Vec<ReadOnlyLog<RealDisk>>, Failure> {
    let disk = open_disk(dir)?;
    let mut opened = ReadOnlyLog::open(disk.clone());
    for _ in 1..OPEN_ATTEMPTS_MAX {
        if !matches!(&opened, Err(OpenError::Io(error)) if error.source.kind() == ErrorKind::NotFound) {
            break;
        }
        opened = ReadOnlyLog::open(disk.clone());
    }
    let parts = match opened {
        Err(OpenError::Corrupt(_) | OpenError::Meta(MetaError::Missing | MetaError::Damaged)) => {
            ReadOnlyLog::open_damaged(disk)
        }
        opened => opened.map(|log| vec![log]),
    };
    parts.map_err(|error| failed(dir, &error))
}

fn open_disk(dir: &Path) -> Result<RealDisk, Failure> {
    if !dir.is_dir() {
        return Err(Failure::Other(format!("{} is not a directory", dir.display())));
    }
    RealDisk::open_read_only(dir).map_err(|error| failed(dir, &error))
}

/// Like [`open`], and also returns a part that consists only of a snapshot, if that is newer than the log.
pub(crate) fn open_newest(dir: &Path) -> Result<Vec<ReadOnlyLog<RealDisk>>, Failure> {
    let disk = open_disk(dir)?;
    ReadOnlyLog::open_damaged(disk).map_err(|error| failed(dir, &error))
}

/// Calls `visit` for each record from the zxid `from` on, in order, until `visit` returns `false`.
pub(crate) fn visit(
    dir: &Path,
    log: &ReadOnlyLog<RealDisk>,
    from: Zxid,
    visit: impl FnMut(Frame) -> bool,
) -> Result<(), Failure> {
    log.visit(from, visit).map_err(|error| failed(dir, &error))
}

fn failed(dir: &Path, error: &dyn std::fmt::Display) -> Failure {
    Failure::Other(format!("{}: {error}", dir.display()))
}

/// Says why a record cannot be decoded, and what to do. Its checksum is correct, so it is not damaged.
pub(crate) fn undecodable(error: DecodeError) -> String {
    format!("{error}: use the version of Quorate that has written the log")
}

/// The members and the lineage at a snapshot. Imported data has neither.
pub(crate) fn configs_of(header: &SnapshotHeader) -> Result<Configs, Failure> {
    if header.config.is_empty() {
        return Ok(Configs::default());
    }
    Configs::decode(&mut Reader::new(header.config.clone())).map_err(|error| Failure::Other(undecodable(error)))
}

/// Says which incarnation a log is from, by its newest snapshot, or else by the first later marker that has an id.
fn describe_incarnation(dir: &Path, log: &ReadOnlyLog<RealDisk>) -> Result<String, Failure> {
    let snapshot = log.newest_snapshot_header();
    let mut configs = snapshot.as_ref().map(configs_of).transpose()?.unwrap_or_default();
    visit(dir, log, snapshot.map_or(Zxid::ZERO, |header| header.position.zxid), |frame| {
        if let Some(after) = configs.after(&frame) {
            configs = after;
        }
        configs.incarnation_id().is_none()
    })?;
    Ok(match (configs.incarnation_id(), configs.lineage().recovered_at()) {
        (Some(id), Some(zxid)) => format!("founding {id}, recovered at {zxid}"),
        (Some(id), None) => format!("founding {id}"),
        (None, _) => "founding unknown".to_owned(),
    })
}

impl Dump {
    fn run(self, printer: &mut Printer) -> Result<(), Failure> {
        let dir = &self.data_dir;
        let mut remaining = self.count.unwrap_or(u64::MAX);
        let mut damaged = Ok(());
        let parts = open(dir)?;
        if let Some(newest) = parts.last() {
            print_message(format_args!("-- {}", describe_incarnation(dir, newest)?));
        }
        for log in parts {
            self.print_part(&log, &mut remaining, printer)?;
            if remaining == 0 || self.to.is_some_and(|to| to <= log.last().zxid) {
                break;
            }
            if let Some(damage) = log.damage() {
                print_message(format_args!("-- {damage}"));
                damaged = Err(failed(dir, &"the log is damaged, so records are missing above"));
            }
            if let Some(torn) = log.torn_tail() {
                let file = &torn.file;
                let offset = torn.offset;
                let reason = &torn.reason;
                print_message(format_args!(
                    "-- the log ends with an incomplete record, in {file} at offset {offset}: {reason}. A running \
                     server may still be writing it"
                ));
            }
        }
        damaged
    }

    /// Prints at most `remaining` records of a readable part of the log.
    fn print_part(
        &self,
        log: &ReadOnlyLog<RealDisk>,
        remaining: &mut u64,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        let dir = &self.data_dir;
        let mut printed = Ok(());
        let visited = visit(dir, log, self.from.unwrap_or(Zxid::ZERO), |frame| {
            if *remaining == 0 || self.to.is_some_and(|to| frame.zxid() > to) {
                return false;
            }
            let record = match Record::read(&frame) {
                Ok(record) => record,
                Err(error) => {
                    let reason = undecodable(error);
                    printed = Err(failed(dir, &format!("record {} cannot be read: {reason}", frame.zxid())));
                    return false;
                }
            };
            if self.path.as_ref().is_none_or(|path| record.affects(path)) {
                *remaining -= 1;
                printed = record.print(printer);
            }
            printed.is_ok()
        });
        printed?;
        visited?;
        printer.flush()
    }
}

/// A record, as the command prints it.
#[derive(Debug, Serialize)]
pub(crate) struct Record {
    zxid: String,
    kind: &'static str,
    bytes: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    session: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "serialize_author")]
    author: Option<quorate_client::Author>,
    changes: Vec<Change>,
}

/// The change at which the state of a backup replaces the current state, or that ends a restore into a tenant.
const RESTORED: &str = "restore-finish";

/// An earlier change of a restore into a tenant, which copies a part of the znodes.
const COPIED: &str = "restore-copy";

#[derive(Debug, Default, Serialize)]
struct Change {
    change: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<String>,
    /// Further details as text.
    #[serde(skip_serializing_if = "String::is_empty")]
    detail: String,
}

impl Record {
    pub(crate) fn read(frame: &Frame) -> Result<Record, DecodeError> {
        let zxid = frame.zxid().to_string();
        let bytes = frame.bytes().len();
        let without_txn = |kind, changes| Record {
            zxid: zxid.clone(),
            kind,
            bytes,
            time: None,
            session: None,
            author: None,
            changes,
        };
        Ok(match frame.kind() {
            FrameKind::Marker => without_txn("marker", vec![Change::new("epoch", frame.zxid().epoch().0.to_string())]),
            FrameKind::Reconfig => {
                let (members, _) = Members::decode_reconfig(frame.payload())?;
                without_txn("reconfig", vec![Change::new("members", describe_members(&members))])
            }
            FrameKind::ConfigFinal => {
                let members = Members::decode(&mut Reader::new(frame.payload()))?;
                without_txn("config-final", vec![Change::new("members", describe_members(&members))])
            }
            FrameKind::Txn => {
                let txn = Txn::decode(frame.payload())?;
                let session = txn.session.is_some().then(|| txn.session.to_string());
                let changes = to_changes(&txn.body);
                let author = txn.author.map(to_client_author);
                Record { zxid, kind: "txn", bytes, time: Some(rfc3339(txn.time_ms)), session, author, changes }
            }
        })
    }

    pub(crate) fn is_at(&self, zxid: Zxid) -> bool {
        self.zxid == zxid.to_string()
    }

    /// Whether the record changes a znode in the subtree at `root`.
    fn affects(&self, root: &str) -> bool {
        let is_below = |path: &str| {
            root == "/" || path.strip_prefix(root).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        // The records of a restore do not list the restored znodes.
        let is_restore = |change: &Change| [COPIED, RESTORED].contains(&change.change);
        self.changes.iter().any(|change| is_restore(change) || change.path.as_deref().is_some_and(is_below))
    }

    fn print(&self, printer: &mut Printer) -> Result<(), Failure> {
        if printer.is_json() {
            return printer.json(self);
        }
        printer.line(&self.line())
    }

    /// The record as a line of text.
    pub(crate) fn line(&self) -> String {
        let Record { zxid, kind, time, session, author, changes, .. } = self;
        let changes: Vec<String> = changes.iter().map(Change::describe).collect();
        let time = time.as_deref().unwrap_or("-");
        let session = session.as_deref().unwrap_or("-");
        let author = author.as_ref().map(|author| format!("by {author}: ")).unwrap_or_default();
        format!("{zxid:<13} {time:<24} {session:<19} {kind:<6} {author}{}", changes.join("; "))
    }
}

/// The client's type has the text and the JSON that `quorate history` prints.
fn to_client_author(author: Author) -> quorate_client::Author {
    match author {
        Author::Verified(identity) => quorate_client::Author::Verified(identity),
        Author::Unverified(identity) => quorate_client::Author::Unverified(identity),
        Author::Anonymous => quorate_client::Author::Anonymous,
        Author::Expiry => quorate_client::Author::Expiry,
        Author::Server => quorate_client::Author::Server,
    }
}

fn serialize_author<S: Serializer>(author: &Option<quorate_client::Author>, serializer: S) -> Result<S::Ok, S::Error> {
    author.as_ref().map(AuthorDocument::from).serialize(serializer)
}

impl Change {
    fn new(change: &'static str, detail: impl Into<String>) -> Change {
        Change { change, path: None, detail: detail.into() }
    }

    fn of(change: &'static str, path: &str, detail: impl Into<String>) -> Change {
        Change { path: Some(path.to_owned()), ..Change::new(change, detail) }
    }

    fn describe(&self) -> String {
        let parts = [Some(self.change), self.path.as_deref(), Some(&*self.detail).filter(|detail| !detail.is_empty())];
        parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }
}

fn describe_members(members: &Members) -> String {
    let voters: Vec<String> = members.voters().map(|voter| voter.to_string()).collect();
    let others = members.servers.len() - voters.len();
    format!("of version {}: {} vote, {others} observe", members.version, voters.join(","))
}

/// The log has the id of a tenant, not its name. A restore into the tenant changes the id.
fn describe_tenant(TenantId(zxid): TenantId) -> String {
    format!("tenant {zxid}")
}

fn to_changes(body: &TxnBody) -> Vec<Change> {
    match body {
        TxnBody::Ops { kind: _, ops } => ops.iter().map(to_change).collect(),
        TxnBody::OpenSession { id, timeout_ms, secret: _, tenant } => {
            let tenant = if tenant.is_some() { format!(", {}", describe_tenant(*tenant)) } else { String::new() };
            vec![Change::new("open-session", format!("{id} timeout {timeout_ms} ms{tenant}"))]
        }
        TxnBody::BindSession { id, timeout_ms: _, tenant } => {
            vec![Change::new("bind-session", format!("{id} {}", describe_tenant(*tenant)))]
        }
        TxnBody::CloseSession { id, deleted } => {
            let deletes = deleted.iter().flatten().map(|deleted| Change::of("delete", &deleted.path, ""));
            std::iter::once(Change::new("close-session", id.to_string())).chain(deletes).collect()
        }
        TxnBody::SetTimelineId(id) => vec![Change::new("name-timeline", id.to_string())],
        TxnBody::Takeover(step) => to_takeover_changes(step),
        TxnBody::RestoreTenant(TenantRestore::Delete { id: _, paths }) => {
            paths.iter().map(|path| Change::of("delete", path, "")).collect()
        }
        TxnBody::RestoreTenant(TenantRestore::Copy { id, znodes, is_last }) => {
            let change = if *is_last { RESTORED } else { COPIED };
            vec![Change::new(change, format!("of {id}: {znodes} znodes for a tenant"))]
        }
        TxnBody::Restore(step) => vec![match step {
            Restore::Begin { backup } => Change::new("restore-begin", format!("of {backup}")),
            Restore::Chunk { id, index, bytes } => {
                Change::new("restore-chunk", format!("of {id}: number {index}, {} bytes", bytes.len()))
            }
            Restore::Finish { id, digest } => Change::new(RESTORED, format!("of {id}: digest {digest:032x}")),
            Restore::Abort { id } => Change::new("restore-abort", format!("of {id}")),
        }],
    }
}

fn to_takeover_changes(step: &TakeoverStep) -> Vec<Change> {
    let txn = match step {
        TakeoverStep::Begin(phase) => return vec![Change::new("takeover", phase.name())],
        TakeoverStep::OpenRelays(server) => return vec![Change::new("open-relays", format!("of server {server}"))],
        TakeoverStep::CloseRelays { server, .. } => {
            return vec![Change::new("close-relays", format!("of server {server}"))];
        }
        TakeoverStep::Follow(txn) => txn,
    };
    let name = |op: &FollowedOp| match op {
        FollowedOp::Create { .. } => "create",
        FollowedOp::Delete { .. } => "delete",
        FollowedOp::SetData { .. } => "set",
        FollowedOp::SetAcl { .. } => "set-acl",
    };
    let mut changes = vec![Change::new("follow", txn.zxid.to_string())];
    match &txn.change {
        FollowedChange::OpenSession { id, .. } => changes.push(Change::new("open-session", id.to_string())),
        FollowedChange::CloseSession(id) => changes.push(Change::new("close-session", id.to_string())),
        FollowedChange::Znodes(ops) => {
            changes.extend(ops.iter().map(|op| Change::of(name(op), op.path().as_str(), "")))
        }
    }
    changes
}

fn to_change(op: &TxnOp) -> Change {
    let size = |data: &Option<_>| match data {
        None => "null".to_owned(),
        Some(data) => format!("{} bytes", bytes::Bytes::len(data)),
    };
    match op {
        TxnOp::Create { path, data, kind, .. } => {
            let kind = match kind.effective(false) {
                NodeKind::Persistent => String::new(),
                NodeKind::Ephemeral(session) => format!("ephemeral of {session}, "),
                NodeKind::Container => "container, ".to_owned(),
                NodeKind::Ttl { ttl_ms } => format!("ttl {ttl_ms} ms, "),
            };
            Change::of("create", path, format!("{kind}{}", size(data)))
        }
        TxnOp::Delete { path, .. } => Change::of("delete", path, ""),
        TxnOp::SetData { path, data, stat, .. } => {
            Change::of("set", path, format!("version {}, {}", stat.version, size(data)))
        }
        TxnOp::SetAcl { path, stat, .. } => Change::of("set-acl", path, format!("version {}", stat.aversion)),
        TxnOp::Check => Change::new("check", ""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_copy_of_a_restore_into_a_tenant_can_affect_any_path() {
        for is_last in [false, true] {
            let copy = TenantRestore::Copy { id: Zxid(1), znodes: 2, is_last };
            let changes = to_changes(&TxnBody::RestoreTenant(copy));
            let record =
                Record { zxid: String::new(), kind: "txn", bytes: 0, time: None, session: None, author: None, changes };
            assert!(record.affects("/tenants/shop/color"), "{record:?}");
        }
    }
}
