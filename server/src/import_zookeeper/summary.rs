//! `Summary`: the result of an import or of a dry run, as text or JSON.

use std::path::Path;

use quorate_cli::{Failure, Printer};
use quorate_takeover::state::conversion::RefusedZnode;
use quorate_tree::Tree;
use quorate_types::Zxid;
use serde::Serialize;

use super::data_dir::ServerIdentity;

/// Maximum number of refused znodes in the text.
const REFUSED_LINES_MAX: usize = 20;

#[derive(Debug)]
pub(super) struct Summary {
    /// The files that were read.
    pub(super) read: Vec<String>,
    /// The last zxid in the files.
    pub(super) zookeeper_zxid: Zxid,
    pub(super) notes: Vec<String>,
    pub(super) doubts: Vec<String>,
    /// Ephemerals of ended sessions.
    pub(super) lost_ephemerals: usize,
    pub(super) refused: Vec<RefusedZnode>,
    /// Znodes left out because they are below refused ones.
    pub(super) below_refused: usize,
    pub(super) contents: Contents,
}

/// Size and digest of the imported state.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Contents {
    zxid: String,
    znodes: usize,
    data_bytes: usize,
    sessions: usize,
    ephemerals: usize,
    digest: String,
}

impl Contents {
    pub(super) fn of(tree: &Tree) -> Contents {
        Contents {
            zxid: tree.applied().to_string(),
            znodes: tree.znode_count(),
            data_bytes: tree.data_bytes(),
            sessions: tree.session_count(),
            ephemerals: tree.ephemeral_count(),
            digest: format!("{:032x}", tree.digest()),
        }
    }
}

#[derive(Serialize)]
struct Document<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    data_dir: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    server_id: Option<u8>,
    files: &'a [String],
    zookeeper_zxid: String,
    #[serde(flatten)]
    contents: &'a Contents,
    lost_ephemerals: usize,
    refused: &'a [RefusedZnode],
    below_refused: usize,
    notes: &'a [String],
    doubts: &'a [String],
    dry_run: bool,
}

impl Summary {
    /// Prints the summary, and the new data directory if one was written.
    pub(super) fn print(&self, written: Option<(&Path, ServerIdentity)>, printer: &mut Printer) -> Result<(), Failure> {
        if printer.is_json() {
            return printer.json(&self.document(written));
        }
        self.lines(written).iter().try_for_each(|line| printer.line(line))
    }

    fn document(&self, written: Option<(&Path, ServerIdentity)>) -> Document<'_> {
        Document {
            data_dir: written.map(|(dir, _)| dir.display().to_string()),
            cluster_id: written.map(|(_, identity)| format!("{:#x}", identity.cluster.0)),
            server_id: written.map(|(_, identity)| identity.server.0),
            files: &self.read,
            zookeeper_zxid: self.zookeeper_zxid.to_string(),
            contents: &self.contents,
            lost_ephemerals: self.lost_ephemerals,
            refused: &self.refused,
            below_refused: self.below_refused,
            notes: &self.notes,
            doubts: &self.doubts,
            dry_run: written.is_none(),
        }
    }

    fn lines(&self, written: Option<(&Path, ServerIdentity)>) -> Vec<String> {
        let Contents { zxid, znodes, data_bytes, sessions, ephemerals, digest } = &self.contents;
        let mut lines = vec![
            format!("read     {}", shorten(&self.read)),
            format!("zxid     {zxid}"),
            format!("znodes   {znodes} ({data_bytes} bytes of data)"),
            format!("clients  {sessions} sessions, {ephemerals} ephemeral znodes"),
            format!("digest   {digest}"),
        ];
        if self.lost_ephemerals > 0 {
            lines.push(format!("left out {} ephemeral znodes of ended sessions", self.lost_ephemerals));
        }
        lines.extend(self.refused.iter().take(REFUSED_LINES_MAX).map(|refused| format!("left out {refused}")));
        if self.refused.len() > REFUSED_LINES_MAX {
            lines.push(format!("left out {} more, see --output json", self.refused.len() - REFUSED_LINES_MAX));
        }
        if self.below_refused > 0 {
            lines.push(format!("left out {} znodes below these", self.below_refused));
        }
        lines.extend(self.notes.iter().map(|note| format!("note     {note}")));
        lines.extend(self.doubts.iter().map(|doubt| format!("warning  {doubt}")));
        match written {
            None => lines.push("nothing was written".to_owned()),
            Some((dir, identity)) => {
                let dir = dir.display();
                let server = identity.server;
                lines.push(format!("written  {dir}, for server {server}; read back and compared"));
            }
        }
        lines
    }
}

/// Shortens a list of file names.
fn shorten(names: &[String]) -> String {
    match names {
        [] => "nothing".to_owned(),
        [first, .., last] if names.len() > 3 => format!("{first} and {} more files, up to {last}", names.len() - 1),
        names => names.join(", "),
    }
}
