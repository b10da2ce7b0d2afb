//! `quorate restore`: replaces the whole state of an ensemble, or the znodes of a tenant, with those of a backup.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use futures_util::stream;
use quorate_cli::{Failure, Printer, escape_line, print_message};
use quorate_client::Client;
use serde::Serialize;

use super::point_in_time::{PointInTimeState, ReplayLimit, ReplaySummary};
use super::progress::Progress;
use super::snapshot_verifier::VerifiedSnapshot;
use super::{SnapshotDocument, hex, inspect};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorate restore all.snapshot
  quorate restore all.snapshot --yes --output json
  quorate restore of-another-ensemble.snapshot --force-cluster
  quorate log dump ./quorate-data --path /app    find the txn with the mistake
  quorate restore --log ./quorate-data --before 0x100000010
  quorate restore all.snapshot --tenant shop    replace one suspended tenant
  quorate restore all.snapshot --tenant shop --from /apps/shop

All servers replace their state with that of the backup, at the same zxid and
without a restart. Later writes are lost. Every session ends as if it had
expired, with its ephemeral znodes. Every watch ends, and its client has to read
the new state. The members of the ensemble stay, and zxids continue to grow.
Sessions, ephemeral znodes and request ids of the backup are not restored. A
restore that fails changes nothing. Restores are for operators with every
permission on /.

ACLs are restored, too. If that would give more access to a znode, or end the
protection of a subtree, the servers refuse, and name the subtrees. With
--allow-wider-access they restore the backup, and you correct these ACLs.

With --log, a server's log is replayed on top of the backup, or of one of that
server's own snapshots, up to the given txn or time.

With --tenant, only the znodes of that tenant are replaced, and only its
sessions end. The tenant must be suspended, and stays so until `quorate tenant
resume`. Unlike a restore of the whole state, one that fails can leave the
tenant with a part of its znodes. Then retry the restore.";

const CHUNK_BYTES: usize = 256 * 1024;

/// Environment variable with the default of `--tenant`.
const TENANT_VARIABLE: &str = "QUORATE_TENANT";

#[derive(Args, Debug)]
pub(crate) struct Restore {
    /// Backup file, verified before anything is sent; optional with --log
    #[arg(required_unless_present = "log")]
    file: Option<PathBuf>,

    /// Data directory of a server, or a copy, whose log is replayed on top of the backup
    #[arg(long, value_name = "DIR")]
    log: Option<PathBuf>,

    #[command(flatten)]
    until: ReplayLimit,

    /// Restore without confirmation
    #[arg(short, long)]
    yes: bool,

    /// Restore a backup of another ensemble
    #[arg(long)]
    force_cluster: bool,

    /// Restore a backup that gives more access to znodes than their ACLs do now
    #[arg(long)]
    allow_wider_access: bool,

    /// Do not name the subtrees whose access has widened
    #[arg(long)]
    no_acl_warnings: bool,

    /// Replace only the znodes of this tenant, which must be suspended [default: the tenant in the variable
    /// QUORATE_TENANT, or else the whole state]
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    tenant: Option<String>,

    /// Znode in the backup that becomes the root of the tenant [default: the tenant's own root]
    #[arg(long, value_name = "PATH", value_parser = NonEmptyStringValueParser::new())]
    from: Option<String>,
}

/// The result as JSON.
#[derive(Serialize)]
struct RestoredDocument<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    tenant: Option<&'a str>,
    #[serde(flatten)]
    backup: SnapshotDocument<'a>,
    #[serde(flatten)]
    summary: Option<ReplaySummary>,
    restored_zxid: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

impl Restore {
    pub(super) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let tenant = self.tenant.clone().or_else(|| tenant_in(std::env::var_os(TENANT_VARIABLE)));
        if self.from.is_some() && tenant.is_none() {
            return Err(Failure::Usage("--from needs --tenant: only a tenant can get a part of a backup".to_owned()));
        }
        let name = self.file.as_ref().map(|file| file.display().to_string()).unwrap_or_default();
        let (verified, summary, chunks) = match (&self.log, &self.file) {
            (Some(dir), file) => {
                let state = PointInTimeState::rebuild(file.as_deref(), dir, &self.until)?;
                let verified = state.verified.clone();
                let (summary, chunks) = state.into_chunks();
                (verified, Some(summary), Box::new(chunks) as Chunks)
            }
            (None, Some(file)) => {
                let (verified, chunks) = from_file(file, &name)?;
                (verified, None, chunks)
            }
            (None, None) => return Err(Failure::Usage("a backup file or --log is required".to_owned())),
        };
        let backup = match summary {
            None => SnapshotDocument::new(&name, &verified),
            Some(_) => SnapshotDocument::without_file(&verified),
        };
        if !self.yes {
            let lines = summary.iter().flat_map(ReplaySummary::lines).chain(backup.lines());
            for line in lines {
                print_message(escape_line(&line));
            }
        }
        let replaced = match &tenant {
            None => "replacing the whole state of the ensemble with the state above".to_owned(),
            Some(tenant) => format!("replacing the znodes of the tenant {tenant} with znodes of the state above"),
        };
        quorate_cli::confirm(&replaced, self.yes)?;
        let mut restore = client.restore(stream::iter(chunks));
        if self.force_cluster {
            restore = restore.force_cluster();
        }
        if self.allow_wider_access {
            restore = restore.allow_wider_access();
        }
        if let Some(tenant) = &tenant {
            restore = restore.tenant(tenant);
        }
        if let Some(from) = &self.from {
            restore = restore.subtree(from);
        }
        let (restored, mut warnings) = restore.send_with_warnings().await?;
        let restored_zxid = hex(restored.zxid);
        if self.no_acl_warnings {
            warnings.clear();
        }
        if printer.is_json() {
            let tenant = tenant.as_deref();
            return printer.json(&RestoredDocument { tenant, backup, summary, restored_zxid, warnings });
        }
        for warning in &warnings {
            print_message(format_args!("warning: {}", escape_line(warning)));
        }
        printer.line(&match tenant {
            None => format!("restored {} znodes as of {}, at {restored_zxid}", backup.znodes, backup.zxid),
            Some(tenant) => format!(
                "restored the tenant {tenant} as of {}, at {restored_zxid}; `quorate tenant resume {tenant}` ends its \
                 suspension",
                backup.zxid
            ),
        })
    }
}

/// Returns the tenant that the variable names. Replaces invalid UTF-8, so that the server rejects the name: without a
/// tenant, the whole state would be restored.
fn tenant_in(variable: Option<OsString>) -> Option<String> {
    variable.filter(|name| !name.is_empty()).map(|name| name.to_string_lossy().into_owned())
}

/// The bytes of a backup.
type Chunks = Box<dyn Iterator<Item = Bytes> + Send>;

fn from_file(file: &Path, name: &str) -> Result<(VerifiedSnapshot, Chunks), Failure> {
    if file.as_os_str() == "-" {
        return Err(Failure::Usage(
            "a backup is read twice, so it cannot come from standard input: use a file".to_owned(),
        ));
    }
    let (verified, _tree) = inspect::read(file)?;
    let opened = File::open(file).map_err(|error| Failure::Other(format!("cannot read {name}: {error}")))?;
    let progress = Progress::new(verified.bytes.unwrap_or_default());
    let mut reader = FileReader { file: opened, name: name.to_owned(), progress };
    Ok((verified, Box::new(std::iter::from_fn(move || reader.next()))))
}

/// Reads a backup in chunks, and shows the progress.
struct FileReader {
    file: File,
    name: String,
    progress: Progress,
}

impl FileReader {
    /// Returns `None` at the end of the file, and also if reading fails: the server then rejects the incomplete backup.
    fn next(&mut self) -> Option<Bytes> {
        let mut chunk = vec![0; CHUNK_BYTES];
        let failed = |error: &io::Error| print_message(format_args!("-- cannot read {}: {error}", self.name));
        let read = self.file.read(&mut chunk).inspect_err(failed).ok().filter(|read| *read > 0)?;
        chunk.truncate(read);
        self.progress.add(read);
        Some(Bytes::from(chunk))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStringExt as _;

    use super::*;

    #[test]
    fn invalid_tenant_in_variable_is_not_ignored() {
        let tenant = |variable: &[u8]| tenant_in(Some(OsString::from_vec(variable.to_vec())));
        assert_eq!(tenant(b"shop").as_deref(), Some("shop"));
        assert_eq!(tenant(b"caf\xe9").as_deref(), Some("caf\u{fffd}"));
        assert_eq!((tenant(b""), tenant_in(None)), (None, None));
    }
}
