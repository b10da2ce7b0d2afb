//! `quorate export-zookeeper`: writes the whole state as a snapshot from which ZooKeeper starts.

use std::collections::{HashMap, HashSet};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_cli::{Failure, Printer};
use quorate_client::{CallOptions, Client, Consistency};
use quorate_jute::disk::snapshot::OPEN_ACL_ID;
use quorate_jute::disk::{SnapshotEncoder, StoredZnode};
use quorate_tree::{CONFIG, Tree, WalkItem, is_own_znode};
use quorate_types::limits::DATA_BYTES_MAX;
use quorate_types::takeover::Phase;
use quorate_types::zookeeper::StoredStat;
use quorate_types::{Acl, AclEntry, NodeKind, Perms, SubtreeEntry, TenantState, Zxid};
use serde::Serialize;

use super::backup::receive;
use super::partial_file::PartialFile;

pub(super) const EXAMPLES: &str = "\
Examples:
  quorate export-zookeeper /var/lib/zookeeper-new --dry-run
  quorate export-zookeeper /var/lib/zookeeper-new --keep-lifetimes

For the way back after a takeover: try this command with --dry-run on each
ZooKeeper host, as ZooKeeper's user. Run `quorate takeover --back`, then the
same command without --dry-run. Start ZooKeeper with this dataDir, a copy of its
file `myid` in it, and an empty dataLogDir.

The snapshot has all znodes with their stats and ACLs, and all sessions. Like a
backup, it needs every permission on /, which all clients have by default.";

/// The directory of ZooKeeper's files below its `dataDir`.
const SUBDIRECTORY: &str = "version-2";

#[derive(Args, Debug)]
pub(crate) struct ExportZookeeper {
    /// New `dataDir` for ZooKeeper, without earlier snapshots or logs
    #[arg(value_name = "DATA_DIR")]
    dir: PathBuf,

    /// Keep containers and TTL znodes as they are. Containers need ZooKeeper 3.5, TTLs also
    /// `extendedTypesEnabled=true`: otherwise ZooKeeper deletes them at its start
    #[arg(long, conflicts_with = "drop_lifetimes")]
    keep_lifetimes: bool,

    /// Write containers and TTL znodes as persistent znodes, which every ZooKeeper keeps
    #[arg(long)]
    drop_lifetimes: bool,

    /// Show what would be written, and write nothing
    #[arg(short = 'n', long)]
    dry_run: bool,
}

/// What is exported.
#[derive(Debug, Default, Serialize)]
struct Summary {
    file: Option<String>,
    zxid: String,
    znodes: u64,
    containers: u64,
    ttl_znodes: u64,
    protected_subtrees: u64,
    sessions: u64,
    largest_data_bytes: usize,
    /// Whether the ensemble waits for a ZooKeeper with this state.
    returning: bool,
}

impl ExportZookeeper {
    pub(super) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let dir = self.dir.join(SUBDIRECTORY);
        check_empty(&dir)?;
        // The server must have applied the beginning of the way back.
        let latest = CallOptions { consistency: Some(Consistency::Linearizable), ..CallOptions::default() };
        let (_, mut tree) = receive(client.snapshot().options(latest), &mut io::sink(), "the state").await?;
        let returning = tree.takeover().filter(|takeover| takeover.phase == Phase::Returning);
        // On the way back, all hosts get the same zxid, so that none has to copy the state of another.
        let zxid = returning.map_or(tree.applied(), |takeover| takeover.since);
        let returning = returning.is_some();
        let (mut summary, acls) = survey(&mut tree, zxid);
        summary.returning = returning;
        self.check(&tree, &summary)?;
        if !self.dry_run {
            let file = dir.join(format!("snapshot.{:x}", zxid.0));
            let failed = |error| Failure::io(&format!("cannot write {}", file.display()), &error);
            std::fs::create_dir_all(&dir).map_err(failed)?;
            let write =
                async |partial: &mut PartialFile| self.write(&mut tree, &acls, &mut partial.file).map_err(failed);
            PartialFile::write(&file, false, write).await?;
            summary.file = Some(file.display().to_string());
        }
        summary.print(printer)?;
        if let Some(problem) = check_writable(&dir).err()
            && self.dry_run
            && !printer.is_json()
        {
            printer.line(&format!("warning   {problem}"))?;
        }
        if self.dry_run && !self.keep_lifetimes && !self.drop_lifetimes && !printer.is_json() {
            printer
                .line("note      add --keep-lifetimes or --drop-lifetimes, in case a container is created meanwhile")?;
        }
        Ok(())
    }

    fn check(&self, tree: &Tree, summary: &Summary) -> Result<(), Failure> {
        if tree.takeover().is_some_and(|takeover| takeover.is_loading()) {
            return Err(Failure::Other(
                "ZooKeeper's state is not loaded yet: see `quorate takeover status`".to_owned(),
            ));
        }
        if tree.tenants().iter().any(|tenant| tenant.state != TenantState::Deleted) {
            return Err(Failure::Other("ZooKeeper cannot keep tenants apart: delete them first".to_owned()));
        }
        let Summary { containers, ttl_znodes, .. } = summary;
        if containers + ttl_znodes == 0 || self.keep_lifetimes || self.drop_lifetimes {
            return Ok(());
        }
        Err(Failure::Other(format!(
            "the state has {containers} containers and {ttl_znodes} TTL znodes. ZooKeeper deletes containers at its \
             start before 3.5, and TTL znodes without extendedTypesEnabled=true. Add --keep-lifetimes if yours keeps \
             them, or --drop-lifetimes to make them persistent"
        )))
    }

    fn write(&self, tree: &mut Tree, acls: &[Acl], out: impl Write) -> io::Result<()> {
        let mut out = BufWriter::new(out);
        let sessions: Vec<_> = tree.sessions().map(|session| (session.id, session.timeout_ms)).collect();
        let ids: HashMap<&Acl, i64> = acls.iter().zip(1..).collect();
        let mut encoder = SnapshotEncoder::new(&sessions, &acls.iter().filter_map(Acl::restricted).collect::<Vec<_>>());
        for WalkItem { path, stat, data, acl, kind, creations } in exported_znodes(tree) {
            let has_lifetime = matches!(kind, NodeKind::Container | NodeKind::Ttl { .. });
            let kind = if has_lifetime && self.drop_lifetimes { NodeKind::Persistent } else { kind };
            encoder.put_znode(&StoredZnode {
                path: if path == "/" { "" } else { path.as_str() }.into(),
                data: data.as_deref(),
                acl: ids.get(&without_protection(acl)).copied().unwrap_or(OPEN_ACL_ID),
                stat: StoredStat::of(&stat, kind, creations),
            });
            out.write_all(&encoder.take())?;
        }
        // ZooKeeper's followers add a missing one, but its leader does not. Its data is for ZooKeeper to fill in.
        let acl = ids[&config_acl()];
        let stat = StoredStat { aversion: -1, ..StoredStat::default() };
        encoder.put_znode(&StoredZnode { path: CONFIG.into(), data: Some(b""), acl, stat });
        out.write_all(&encoder.finish())?;
        out.flush()
    }
}

/// ZooKeeper would prefer newer files to the export, and would not start with an earlier epoch in them.
fn check_empty(dir: &Path) -> Result<(), Failure> {
    match std::fs::read_dir(dir).map(|mut files| files.next()) {
        Ok(Some(_)) => {
            Err(Failure::Other(format!("{} has files: choose another directory, or move them away", dir.display())))
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Failure::io(&format!("cannot read {}", dir.display()), &error))
        }
        Ok(None) | Err(_) => Ok(()),
    }
}

/// The ACL that ZooKeeper gives to its configuration.
fn config_acl() -> Acl {
    Acl::new(Acl::OPEN.entries().into_iter().map(|entry| AclEntry { perms: Perms::READ, ..entry }).collect())
}

/// ZooKeeper would refuse the ACL from a client that reads it and writes it back.
fn without_protection(acl: Acl) -> Acl {
    if !acl.protects_subtree() {
        return acl;
    }
    Acl::new(acl.entries().into_iter().filter(|entry| entry.scheme != SubtreeEntry::SCHEME).collect())
}

/// Lets a dry run warn of what would stop the export, which is made while clients wait.
fn check_writable(dir: &Path) -> Result<(), String> {
    let existing = dir.ancestors().find(|ancestor| ancestor.exists()).unwrap_or(Path::new("."));
    rustix::fs::access(existing, rustix::fs::Access::WRITE_OK).map_err(|error| {
        format!("cannot write in {}: {error}. Create the directory for ZooKeeper's user first", existing.display())
    })
}

/// The znodes that ZooKeeper gets, parents first.
fn exported_znodes(tree: &mut Tree) -> impl Iterator<Item = WalkItem> {
    let view = tree.open_view();
    let mut walk = tree.walk(view, "/").expect("the root always exists");
    let znodes = std::iter::from_fn(move || tree.walk_next(&mut walk)).filter(|znode| !is_own_znode(&znode.path));
    znodes.map(|znode| WalkItem { kind: znode.kind.effective(znode.stat.data_length > 0), ..znode })
}

/// Counts the znodes. Also returns their distinct ACLs, except the open one.
fn survey(tree: &mut Tree, zxid: Zxid) -> (Summary, Vec<Acl>) {
    let mut summary = Summary { zxid: zxid.to_string(), sessions: tree.session_count() as u64, ..Summary::default() };
    let mut acls = vec![config_acl()];
    let mut known = HashSet::from([config_acl()]);
    for WalkItem { acl, kind, data, .. } in exported_znodes(tree) {
        summary.largest_data_bytes = summary.largest_data_bytes.max(data.map_or(0, |data| data.len()));
        summary.znodes += 1;
        summary.containers += u64::from(kind == NodeKind::Container);
        summary.ttl_znodes += u64::from(matches!(kind, NodeKind::Ttl { .. }));
        summary.protected_subtrees += u64::from(acl.protects_subtree());
        let acl = without_protection(acl);
        if !acl.is_open() && known.insert(acl.clone()) {
            acls.push(acl);
        }
    }
    (summary, acls)
}

impl Summary {
    fn print(&self, printer: &mut Printer) -> Result<(), Failure> {
        if printer.is_json() {
            return printer.json(self);
        }
        let Summary { file, zxid, znodes, containers, ttl_znodes, sessions, largest_data_bytes, returning, .. } = self;
        printer.line(&format!("zxid      {zxid}"))?;
        printer.line(&format!("znodes    {znodes} ({containers} containers, {ttl_znodes} with a TTL)"))?;
        printer.line(&format!("sessions  {sessions}"))?;
        printer.line(&format!("written   {}", file.as_deref().unwrap_or("nothing")))?;
        if *largest_data_bytes > DATA_BYTES_MAX {
            printer.line(&format!("note      ZooKeeper needs a jute.maxbuffer above {largest_data_bytes}"))?;
        }
        if let count @ 1.. = self.protected_subtrees {
            printer
                .line(&format!("note      protected subtrees ({count}): in ZooKeeper, new znodes inherit no ACL"))?;
        }
        printer.line(match returning {
            true => "next      start ZooKeeper with this dataDir, its `myid` in it, and an empty dataLogDir",
            false => "note      writes continue: for the way back, export again after `quorate takeover --back`",
        })
    }
}
