//! The command `export`.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::pin::pin;

use clap::{Args, ValueEnum};
use futures_util::{FutureExt as _, Stream, StreamExt as _, stream};
use quorate_client::{Acl, Client, Error, TreeNode};
use tokio::task::coop::consume_budget;

use crate::commands::export_document::{End, EndLine, Head, Node};
use crate::commands::export_tar::TarEncoder;
use crate::exit::Failure;
use crate::hidden_znodes::HiddenZnodes;
use crate::printer::Printer;
use crate::report::print_message;
use crate::signals::Signals;
use crate::text::count_of;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate export > all.ndjson
  quorate export /app --file app.ndjson
  quorate export /app --format json | jq '.znodes[].path'
  quorate export /app --format tar --file app.tar

The export shows the state as of one zxid, even during writes. Its first line
has the zxid; its last line marks the end of a complete export.";

/// Top of the servers' own znodes. An export from a znode above leaves them out.
const RESERVED: &str = "/zookeeper";

/// The arguments of `export`.
#[derive(Args, Debug)]
pub struct Export {
    /// Top znode of the subtree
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

    fn encode_node(&mut self, node: &TreeNode) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        match self {
            Encoder::Ndjson => {
                serde_json::to_writer(&mut line, &Node::new(node))?;
                line.push(b'\n');
            }
            Encoder::Json { has_znodes } => {
                line.extend(if *has_znodes { &b",\n"[..] } else { b"\n" });
                serde_json::to_writer(&mut line, &Node::new(node))?;
                *has_znodes = true;
            }
            Encoder::Tar(tar) => return tar.encode_node(node),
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
        let file = File::create(&path).map_err(|error| cannot_write(&path, &error))?;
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
    /// Returns the top znode of the subtree.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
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
        self.check_output(printer)?;
        let tree = client.stream_tree(&self.path).with_data().with_acl().for_copy().await?;
        let cluster_id = client.last_header().map_or(0, |header| header.cluster_id);
        self.deliver(&Head::new(&self.path, tree.zxid(), cluster_id), tree, has_chroot(client), printer).await
    }

    /// Exports `nodes`, which are what a server would have sent to `client` at `zxid`. Calls no server.
    ///
    /// # Errors
    /// The export cannot be written.
    pub async fn run_offline(
        &self,
        zxid: u64,
        cluster_id: u64,
        nodes: impl Iterator<Item = TreeNode>,
        client: &Client,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        self.check_output(printer)?;
        // Nothing else in this stream waits, so no signal would be noticed.
        let tree = pin!(stream::iter(nodes).then(|node| consume_budget().map(|()| Ok(node))));
        let head = Head::new(&self.path, zxid, cluster_id);
        self.until_interrupted(self.deliver(&head, tree, has_chroot(client), printer)).await
    }

    fn check_output(&self, printer: &Printer) -> Result<(), Failure> {
        if self.format == Format::Tar && self.file.is_none() && printer.is_terminal() {
            return Err(Failure::Usage("cannot write an archive to a terminal: use --file".to_owned()));
        }
        Ok(())
    }

    /// Writes the export to its file, or to standard output.
    async fn deliver(
        &self,
        head: &Head,
        tree: impl Stream<Item = Result<TreeNode, Error>> + Unpin,
        has_chroot: bool,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        let Some(file) = &self.file else {
            return self.write(&mut Sink::Stdout(printer), head, tree, has_chroot).await.map(|_| ());
        };
        let mut partial = PartialFile::create(file)?;
        let znodes = self.write(&mut Sink::File(&mut partial), head, tree, has_chroot).await?;
        partial.finish(file).map_err(|error| cannot_write(file, &error))?;
        print_message(format_args!("{} exported to {}", count_of(znodes, "znode"), file.display()));
        Ok(())
    }

    /// Writes the export, and returns the number of its znodes.
    async fn write(
        &self,
        sink: &mut Sink<'_>,
        head: &Head,
        mut tree: impl Stream<Item = Result<TreeNode, Error>> + Unpin,
        has_chroot: bool,
    ) -> Result<u64, Failure> {
        let failed = |error: io::Error| Failure::Other(format!("cannot export: {error}"));
        let mut encoder = Encoder::new(self.format);
        sink.write(&encoder.encode_head(head).map_err(failed)?)?;
        let mut znodes = 0;
        let mut masked = 0_u64;
        let mut hidden = HiddenZnodes::new();
        // The prefix of the paths in the protected subtree that the stream has reached.
        let mut protected: Option<String> = None;
        while let Some(node) = tree.next().await {
            let mut node = node?;
            protected.take_if(|prefix| !node.path.starts_with(prefix.as_str()));
            if protected.is_none() && node.acl.as_ref().is_some_and(Acl::is_for_subtree) {
                protected = Some(format!("{}/", node.path.trim_end_matches('/')));
            }
            // An import gives a znode without an ACL the open one, except in a protected subtree.
            node.acl.take_if(|acl| protected.is_none() && *acl == Acl::open());
            self.count_hidden(&mut hidden, &node, has_chroot);
            if !self.includes(&node, has_chroot) {
                continue;
            }
            masked += u64::from(has_masked_digest(&node));
            sink.write(&encoder.encode_node(&node).map_err(failed)?)?;
            znodes += 1;
        }
        sink.write(&encoder.encode_end(End { znodes }).map_err(failed)?)?;
        if masked > 0 {
            let masked = count_of(masked, "znode");
            let advice = "export as a client with the permission ADMIN";
            print_message(format_args!(
                "the ACLs of {masked} have masked digests, which an import cannot restore: {advice}"
            ));
        }
        if let Some(hidden) = hidden.describe() {
            let advice = "export as a client with the permission READ";
            print_message(format_args!("left out, with all descendants: {hidden}; {advice}"));
        }
        Ok(znodes)
    }

    /// Passes a returned znode to `hidden`. The servers' own znodes do not count as hidden, because the export leaves
    /// them out anyway.
    fn count_hidden(&self, hidden: &mut HiddenZnodes, node: &TreeNode, has_chroot: bool) {
        match self.omits(&node.path, has_chroot) {
            false => hidden.on_returned(node.stat.num_children),
            // This is one of the root's children, but its own children do not count.
            true if node.path == RESERVED => hidden.on_returned(0),
            true => {}
        }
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

fn has_chroot(client: &Client) -> bool {
    let (_, root) = client.outside_chroot("/");
    root != "/"
}

/// Whether the ACL has a masked digest: servers show `x` to clients without the permission ADMIN.
fn has_masked_digest(node: &TreeNode) -> bool {
    let is_masked = |id: &str| id.rsplit_once(':').is_some_and(|(_, digest)| digest == "x");
    node.acl.as_ref().is_some_and(|acl| acl.0.iter().any(|entry| entry.scheme == "digest" && is_masked(&entry.id)))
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
        Export { path: path.to_owned(), file: None, format: Format::Ndjson, ephemerals }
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
        assert!(has_masked_digest(&node("/a", 0)));
    }

    #[test]
    fn only_znodes_of_users_are_reported_as_hidden() {
        let describe = |top_children| {
            let mut hidden = HiddenZnodes::new();
            // Only a super user may read the third child of `/zookeeper`, the registry of tenants.
            let returned =
                [("/", top_children), ("/a", 0), ("/zookeeper", 3), ("/zookeeper/config", 0), ("/zookeeper/quota", 0)];
            for (path, num_children) in returned {
                let stat = Stat { num_children, ..Stat::default() };
                export("/", false).count_hidden(&mut hidden, &TreeNode { stat, ..node(path, 0) }, false);
            }
            hidden.describe()
        };
        assert_eq!((describe(2), describe(3).as_deref()), (None, Some("1 znode that you may not read")));
    }

    #[test]
    fn no_znode_below_a_chroot_is_reserved() {
        let client = Client::builder().build();
        let below_chroot = client.chroot("/app").expect("valid");
        assert!(!has_chroot(&client));
        assert!(export("/", false).includes(&node("/zookeeper/x", 0), has_chroot(&below_chroot)));
    }
}
