//! The command `ls`.

use clap::Args;
use futures_util::StreamExt as _;
use quorate_client::{CallOptions, Client, WatchKind, ZxidBound};
use quorate_json::StatDocument;
use serde::Serialize;

use crate::commands::read::wait_for_change;
use crate::document::{ChildrenDocument, ZnodeStatDocument};
use crate::exit::Failure;
use crate::hidden_znodes::HiddenZnodes;
use crate::printer::Printer;
use crate::text;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate ls /app          names, one on each line
  quorate ls -R /app       paths of the subtree, as of one zxid
  quorate ls -w /workers   then wait until a child is created or deleted";

#[derive(Args, Debug)]
pub struct List {
    /// Path of the znode whose children are printed
    #[arg(default_value = "/")]
    path: String,

    /// Print the metadata of the znode at PATH, too
    #[arg(short, long)]
    stat: bool,

    /// Wait for the next creation or deletion of a child after printing
    #[arg(short, long, conflicts_with = "recursive")]
    watch: bool,

    /// Print the paths of the znode and of all descendants
    #[arg(short = 'R', long)]
    recursive: bool,
}

/// A line of `ls -R` in JSON.
#[derive(Serialize)]
struct PathDocument<'a> {
    path: &'a str,
}

impl List {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let zxid = self.show(client, printer).await?;
        wait_for_change(self.watch_scope(), client, zxid, printer).await
    }

    /// Returns the path and scope of the watch; `None` without --watch.
    pub(crate) fn watch_scope(&self) -> Option<(&str, WatchKind)> {
        self.watch.then_some((&self.path, WatchKind::Children))
    }

    /// Prints the state and returns its zxid.
    pub(crate) async fn show(&self, client: &Client, printer: &mut Printer) -> Result<u64, Failure> {
        if self.recursive { self.list_tree(client, printer).await } else { self.list_children(client, printer).await }
    }

    async fn list_tree(&self, client: &Client, printer: &mut Printer) -> Result<u64, Failure> {
        let mut hidden = HiddenZnodes::below(client, &self.path).await?;
        let mut tree = client.stream_tree(&self.path).await?;
        let zxid = tree.zxid();
        while let Some(node) = tree.next().await {
            let node = node?;
            hidden.on_returned(&node.path, node.stat.num_children);
            match (printer.is_json(), self.stat) {
                (true, true) => {
                    let stat = StatDocument::from(&node.stat);
                    printer.json(&ZnodeStatDocument { path: &node.path, created: None, stat })?;
                }
                (true, false) => printer.json(&PathDocument { path: &node.path })?,
                (false, true) => {
                    printer.line(&node.path)?;
                    printer.bytes(text::stat_block(&node.stat).as_bytes())?;
                }
                (false, false) => printer.line(&node.path)?,
            }
        }
        hidden.check()?;
        Ok(zxid)
    }

    async fn list_children(&self, client: &Client, printer: &mut Printer) -> Result<u64, Failure> {
        let mut page = client.children(&self.path).await?;
        let stat = page.stat;
        let zxid = page.zxid;
        let mut names = Vec::new();
        loop {
            let more = page.more;
            names.extend(page.children.into_iter().map(|child| child.name));
            if !more {
                break;
            }
            let Some(last) = names.last() else { break };
            // A later page may show a later state than the first page, but never an earlier one.
            let cluster_id = client.last_header().map_or(0, |header| header.cluster_id);
            let options = CallOptions { min_zxid: Some(ZxidBound { cluster_id, zxid }), ..CallOptions::default() };
            page = client.children(&self.path).after(last).options(options).await?;
        }
        if printer.is_json() {
            let document = ChildrenDocument { path: &self.path, children: names, stat: StatDocument::from(&stat) };
            printer.json(&document)?;
        } else {
            names.iter().try_for_each(|name| printer.line(name))?;
            if self.stat {
                printer.bytes(text::stat_block(&stat).as_bytes())?;
            }
        }
        Ok(zxid)
    }
}
