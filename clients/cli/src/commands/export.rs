//! The command `export`.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use futures_util::StreamExt as _;
use quorate_client::{Acl, Client, Error, TreeNode};

use crate::acl_entries::has_masked_digest;
use crate::commands::export_acls::OpenAcls;
use crate::commands::export_document::{End, EndLine, Head, Node};
use crate::commands::export_tar::TarEncoder;
use crate::exit::Failure;
use crate::hidden_znodes::{HiddenZnodes, has_chroot};
use crate::past::Past;
use crate::printer::Printer;
use crate::report::print_message;
use crate::signals::Signals;
use crate::state::{OfflineState, State, Subtree};
use crate::text::count_of;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate export > all.ndjson
  quorate export /app --file app.ndjson
  quorate export /app --format json | jq '.znodes[].path'
  quorate export /app --format tar --file app.tar
  quorate export /app --before 0x100000007 > then.ndjson

The export shows the state as of one zxid, even during writes. Its first line
has the zxid; its last line marks the end of a complete export.";

/// Top of the servers' own znodes. An export from a znode above leaves them out.
const RESERVED: &str = "/zookeeper";

/// The arguments of `export`.
#[derive(Args, Debug)]
pub struct Export {
    /// Root of the subtree
    #[arg(default_value = "/")]
    path: String,

    /// Output file; it has the suffix .partial until it is complete [default: standard output]
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,

    /// Format of the export
    #[arg(long, value_enum, default_value_t = Format::Ndjson)]
    format: Format,

    /// Include ephemeral znodes, which `import` leaves out
    #[arg(short, long)]
    ephemerals: bool,

    /// Accept that the export lacks the znodes that you may not read. `apply --prune` refuses such a file
    #[arg(long)]
    partial: bool,

    #[command(flatten)]
    past: Past,
}

/// A subtree that is being read, and what its export has to know about the znodes around it.
struct Reading<'a> {
    head: Head,
    subtree: Subtree<'a>,
    tenant: Option<String>,
    is_in_protected_subtree: bool,
    has_chroot: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum Format {
    /// One JSON object on a line for each znode
    Ndjson,
    /// One JSON object for the whole export
    Json,
    /// A tar archive with a file or directory for each znode
    Tar,
}

/// Encodes an export in one of the formats. Each method returns the next bytes of the output.
enum Encoder {
    Ndjson,
    /// `has_znodes` is set after the first znode.
    Json {
        has_znodes: bool,
    },
    Tar(TarEncoder),
}

impl Encoder {
    fn new(format: Format) -> Encoder {
        match format {
            Format::Ndjson => Encoder::Ndjson,
            Format::Json => Encoder::Json { has_znodes: false },
            Format::Tar => Encoder::Tar(TarEncoder::new()),
        }
    }

    fn encode_head(&mut self, head: &Head) -> io::Result<Vec<u8>> {
        let mut line = serde_json::to_vec(head)?;
        match self {
            Encoder::Ndjson => line.push(b'\n'),
            Encoder::Json { .. } => {
                // The object continues with the znodes.
                line.pop();
                line.extend(b",\"znodes\":[");
            }
            Encoder::Tar(tar) => return tar.encode_head(head),
        }
        Ok(line)
    }

    /// Only the top znode has a `tenant`.
    fn encode_node(&mut self, node: &TreeNode, tenant: Option<&str>) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        match self {
            Encoder::Ndjson => {
                serde_json::to_writer(&mut line, &Node::new(node, tenant))?;
                line.push(b'\n');
            }
            Encoder::Json { has_znodes } => {
                line.extend(if *has_znodes { &b",\n"[..] } else { b"\n" });
                serde_json::to_writer(&mut line, &Node::new(node, tenant))?;
                *has_znodes = true;
            }
            Encoder::Tar(tar) => return tar.encode_node(node, tenant),
        }
        Ok(line)
    }

    fn encode_end(self, end: End) -> io::Result<Vec<u8>> {
        match self {
            Encoder::Ndjson => {
                let mut line = serde_json::to_vec(&EndLine { end })?;
                line.push(b'\n');
                Ok(line)
            }
            Encoder::Json { .. } if end.partial => Ok(b"\n],\"partial\":true}\n".to_vec()),
            Encoder::Json { .. } => Ok(b"\n]}\n".to_vec()),
            Encoder::Tar(tar) => tar.encode_end(end),
        }
    }
}

/// An output file with the suffix `.partial`. Dropping an incomplete file deletes it.
struct PartialFile {
    out: BufWriter<File>,
    path: PathBuf,
    is_complete: bool,
}

impl PartialFile {
    fn create(target: &Path) -> Result<PartialFile, Failure> {
        let mut path = target.as_os_str().to_owned();
        path.push(".partial");
        let path = PathBuf::from(path);
        // A file that a crash has left would keep its mode.
        let _ = fs::remove_file(&path);
        // An export has values that ACLs protect.
        let file = File::options().write(true).create_new(true).mode(0o600).open(&path);
        let file = file.map_err(|error| cannot_write(&path, &error))?;
        Ok(PartialFile { out: BufWriter::new(file), path, is_complete: false })
    }

    /// Syncs the complete file, and renames it to `target`.
    fn finish(mut self, target: &Path) -> io::Result<()> {
        self.out.flush()?;
        self.out.get_ref().sync_all()?;
        fs::rename(&self.path, target)?;
        self.is_complete = true;
        Ok(())
    }
}

impl Drop for PartialFile {
    fn drop(&mut self) {
        if !self.is_complete {
            // A failure is not reported: the export has failed already.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Destination of the export.
enum Sink<'a> {
    File(&'a mut PartialFile),
    Stdout(&'a mut Printer),
}

impl Sink<'_> {
    fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        match self {
            Sink::File(file) => file.out.write_all(bytes).map_err(|error| cannot_write(&file.path, &error)),
            Sink::Stdout(printer) => printer.bytes(bytes),
        }
    }
}

fn cannot_write(file: &Path, error: &std::io::Error) -> Failure {
    Failure::io(&format!("cannot write {}", file.display()), error)
}

impl Export {
    /// Returns the options that name the state to export.
    #[must_use]
    pub fn past(&self) -> Past {
        self.past
    }

    /// Runs the export as the only command of this process: a signal that asks the process to end also deletes the
    /// incomplete file. `quorate shell` does without this, because the signal handlers would remain.
    pub(crate) async fn until_interrupted(
        &self,
        run: impl Future<Output = Result<(), Failure>>,
    ) -> Result<(), Failure> {
        if self.file.is_none() {
            return run.await;
        }
        let mut signals = Signals::new()?;
        tokio::select! {
            result = run => result,
            _ = signals.interrupted() => Err(Failure::Other("interrupted: nothing was written".to_owned())),
        }
    }

    pub(crate) async fn run(&self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        self.deliver(self.past.checked_point()?.map_or(State::Present, State::Past), client, printer).await
    }

    /// Exports from the state of a backup or a log. Calls no server: `client` only has the chroot.
    ///
    /// # Errors
    /// The export cannot be written.
    pub async fn run_offline(
        &self,
        state: OfflineState<'_>,
        client: &Client,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        self.until_interrupted(self.deliver(State::Offline(state), client, printer)).await
    }

    fn check_output(&self, printer: &Printer) -> Result<(), Failure> {
        if self.format == Format::Tar && self.file.is_none() && printer.is_terminal() {
            return Err(Failure::Usage("cannot write an archive to a terminal: use --file".to_owned()));
        }
        Ok(())
    }

    async fn begin_reading<'a>(&self, state: State<'a>, client: &Client) -> Result<Reading<'a>, Failure> {
        // The replies to these calls could wait behind a large subtree, so they come first.
        let acls_above = state.acls_above(client, &self.path).await?;
        let is_in_protected_subtree = acls_above.iter().flatten().any(Acl::is_for_subtree);
        let tenant = state.tenant(client).await?;
        let subtree = state.subtree(client, &self.path).await?;
        let head = Head::new(&self.path, subtree.zxid, state.cluster_id(client));
        Ok(Reading { head, subtree, tenant, is_in_protected_subtree, has_chroot: has_chroot(client) })
    }

    /// Writes the export to its file, or to standard output.
    async fn deliver(&self, state: State<'_>, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        self.check_output(printer)?;
        let reading = self.begin_reading(state, client).await?;
        let Some(file) = &self.file else {
            return self.write(&mut Sink::Stdout(printer), reading).await.map(|_| ());
        };
        let mut partial = PartialFile::create(file)?;
        let znodes = self.write(&mut Sink::File(&mut partial), reading).await?;
        partial.finish(file).map_err(|error| cannot_write(file, &error))?;
        print_message(format_args!("{} exported to {}", count_of(znodes, "znode"), file.display()));
        Ok(())
    }

    /// Writes the export, and returns the number of its znodes.
    async fn write(&self, sink: &mut Sink<'_>, reading: Reading<'_>) -> Result<u64, Failure> {
        let Reading { head, mut subtree, mut tenant, is_in_protected_subtree, has_chroot } = reading;
        let failed = |error: io::Error| Failure::Other(format!("cannot export: {error}"));
        let mut encoder = Encoder::new(self.format);
        sink.write(&encoder.encode_head(&head).map_err(failed)?)?;
        let mut znodes = 0;
        let mut masked = 0_u64;
        let mut hidden = HiddenZnodes::new(!has_chroot && tenant.is_none());
        let mut open_acls = OpenAcls::new(is_in_protected_subtree);
        while let Some(node) = subtree.znodes.next().await {
            let mut node = node?;
            open_acls.omit_default(&mut node);
            hidden.on_returned(&node.path, node.stat.num_children);
            if !self.includes(&node, has_chroot) {
                continue;
            }
            masked += u64::from(node.acl.as_ref().is_some_and(has_masked_digest));
            sink.write(&encoder.encode_node(&node, tenant.take().as_deref()).map_err(failed)?)?;
            znodes += 1;
        }
        let missing = hidden.check().err();
        match &missing {
            Some(error) if self.partial => print_message(error.message()),
            Some(error) => {
                let message = format!("{}; to export only the rest, add --partial", error.message());
                return Err(Error::new(error.reason(), message).into());
            }
            None => {}
        }
        sink.write(&encoder.encode_end(End { znodes, partial: missing.is_some() }).map_err(failed)?)?;
        if hidden.other_tenants() > 0 {
            let tenants = count_of(hidden.other_tenants().into(), "tenant");
            print_message(format_args!("left out: {tenants} below /tenants; to include them, export as a super user"));
        }
        if masked > 0 {
            let masked = count_of(masked, "znode");
            let advice = "export as a client with the permission ADMIN";
            print_message(format_args!(
                "the ACLs of {masked} have masked digests, which an import cannot restore: {advice}"
            ));
        }
        Ok(znodes)
    }

    fn includes(&self, node: &TreeNode, has_chroot: bool) -> bool {
        (self.ephemerals || !node.stat.is_ephemeral()) && !self.omits(&node.path, has_chroot)
    }

    /// Whether the export leaves out this znode because it belongs to the servers.
    fn omits(&self, path: &str, has_chroot: bool) -> bool {
        let is_reserved =
            |path: &str| path.strip_prefix(RESERVED).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        // Below a chroot, `/zookeeper` is an ordinary znode.
        !has_chroot && is_reserved(path) && !is_reserved(&self.path)
    }
}

#[cfg(test)]
mod tests {
    use quorate_client::{CreateMode, Stat};

    use super::*;

    fn node(path: &str, owner: u64) -> TreeNode {
        TreeNode {
            path: path.to_owned(),
            stat: Stat { ephemeral_owner: owner, ..Stat::default() },
            data: None,
            acl: Some("digest:bob:x:r".parse().expect("valid")),
            mode: CreateMode::Persistent,
        }
    }

    fn export(path: &str, ephemerals: bool) -> Export {
        let past = Past::default();
        Export { path: path.to_owned(), file: None, format: Format::Ndjson, ephemerals, partial: false, past }
    }

    #[test]
    fn ephemeral_and_reserved_znodes_are_exported_only_on_request() {
        let includes = |path: &str, ephemerals, node: &TreeNode| export(path, ephemerals).includes(node, false);
        assert!(includes("/", false, &node("/a", 0)));
        assert!(!includes("/", false, &node("/a", 7)));
        assert!(includes("/", true, &node("/a", 7)));
        assert!(!includes("/", false, &node("/zookeeper", 0)) && !includes("/", false, &node("/zookeeper/quota", 0)));
        assert!(includes("/", false, &node("/zookeepers", 0)));
        assert!(includes("/zookeeper", false, &node("/zookeeper/quota", 0)));
        assert!(node("/a", 0).acl.as_ref().is_some_and(has_masked_digest));
    }

    #[test]
    fn no_znode_below_a_chroot_is_reserved() {
        let client = Client::builder().build();
        let below_chroot = client.chroot("/app").expect("valid");
        assert!(!has_chroot(&client));
        assert!(export("/", false).includes(&node("/zookeeper/x", 0), has_chroot(&below_chroot)));
    }
}
