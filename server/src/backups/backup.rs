//! `quorate backup`: writes a backup of the whole state to a file.

use std::io::{self, Write};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use futures_util::StreamExt as _;
use quorate_cli::{Failure, Printer, print_message};
use quorate_client::ops::TakeSnapshot;
use quorate_client::{CallOptions, Client, Consistency, Error, Reason};
use quorate_tree::Tree;

use super::SnapshotDocument;
use super::partial_file::PartialFile;
use super::progress::Progress;
use super::series::Series;
use super::snapshot_verifier::{SnapshotVerifier, VerifiedSnapshot};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorate backup all.snapshot
  quorate backup - | gzip > all.snapshot.gz
  quorate backup --keep 14 /var/backups/quorate
  quorate backup nightly.snapshot --force --output json
  quorate backup rescued.snapshot --consistency local     without a quorum

The file has every write that was acknowledged before the command began; clients
can go on writing. It is verified as it arrives, and gets its name once it is
complete and on disk. It contains all znodes regardless of ACLs: protect it like
the servers' own data.
Backups need the scope cluster:backup. Without an auth file, they need the
operator's password once a client has set an ACL: add --password-file with the
file operator.password in the server's data directory.";

/// Short, because a server without a quorum may not answer, and a backup is most urgent then.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Args, Debug)]
pub(crate) struct Backup {
    /// Backup file; `-` for standard output; with --keep, a directory
    file: PathBuf,

    /// Name the backup by its time, and then delete all but this many such backups in the directory
    #[arg(long, value_name = "COUNT", conflicts_with = "force")]
    keep: Option<NonZeroUsize>,

    /// Overwrite the file if it exists
    #[arg(short, long)]
    force: bool,
}

impl Backup {
    /// `is_local`: the user accepts the state of one server, however old it is.
    pub(super) async fn run(self, client: &Client, is_local: bool, printer: &mut Printer) -> Result<(), Failure> {
        let consistency = if is_local { Consistency::Local } else { Consistency::Linearizable };
        match self.take(client, consistency, printer).await {
            Err(Failure::Client(error)) if error.reason() == Reason::Unavailable && !is_local => {
                let advice = "without a quorum, --consistency local saves this server's state, which may be old";
                Err(Error::new(Reason::Unavailable, format!("{}; {advice}", error.message())).into())
            }
            result => result,
        }
    }

    async fn take(self, client: &Client, consistency: Consistency, printer: &mut Printer) -> Result<(), Failure> {
        let call = client.snapshot().options(CallOptions { consistency: Some(consistency), ..CallOptions::default() });
        let series = self.keep.map(|keep| Series::open(&self.file, keep)).transpose()?;
        let file = series.as_ref().map_or(self.file, Series::next_file);
        let name = file.display().to_string();
        if file.as_os_str() == "-" {
            let (verified, _) = receive(call, &mut io::stdout().lock(), "standard output").await?;
            // Standard output has the backup, so the summary goes to standard error.
            let document = SnapshotDocument::new(&name, &verified);
            let _ = document.lines().iter().try_for_each(|line| writeln!(io::stderr(), "{line}"));
            report(client).await;
            return Ok(());
        }
        let write = async |partial: &mut PartialFile| Ok(receive(call, &mut partial.file, &name).await?.0);
        let verified = PartialFile::write(&file, self.force, write).await?;
        report(client).await;
        if let Some(series) = &series {
            series.delete_old(&file);
        }
        SnapshotDocument::new(&name, &verified).print(printer)
    }
}

/// Tells the server about a good backup, for its metrics.
async fn report(client: &Client) {
    if let Err(error) = client.report_backup().timeout(REPORT_TIMEOUT).await {
        print_message(format_args!(
            "quorate: the backup is complete, but the server's metrics do not show it: {error}"
        ));
    }
}

/// Receives a snapshot, verifies it, and writes it to `out` as it arrives. Also returns the state.
pub(super) async fn receive(
    call: TakeSnapshot,
    out: &mut dyn Write,
    name: &str,
) -> Result<(VerifiedSnapshot, Tree), Failure> {
    let mut snapshot = call.with_timeline().await?;
    let mut verifier = SnapshotVerifier::new()?;
    let mut progress = Progress::new(snapshot.bytes);
    let invalid = |error| Failure::Other(format!("the received snapshot is invalid: {error}"));
    while let Some(piece) = snapshot.next().await {
        let piece = piece?;
        verifier.push(&piece).map_err(invalid)?;
        out.write_all(&piece).map_err(|error| Failure::io(&format!("cannot write {name}"), &error))?;
        progress.add(piece.len());
    }
    out.flush().map_err(|error| Failure::io(&format!("cannot write {name}"), &error))?;
    let (verified, tree) = verifier.finish().map_err(invalid)?;
    let matches_header =
        (verified.header.cluster_id.0, verified.header.position.zxid.0, &verified.digest.to_be_bytes()[..])
            == (snapshot.header.cluster_id, snapshot.zxid, &snapshot.digest[..]);
    match matches_header {
        true => Ok((verified, tree)),
        false => Err(Error::new(
            Reason::Protocol,
            "the received snapshot does not have the cluster id, zxid and digest that the server announced",
        )
        .into()),
    }
}
