//! The commands `get` and `stat`.

use std::time::Duration;

use clap::Args;
use futures_util::StreamExt as _;
use quorate_client::{Client, Error, Reason, WatchEvent, WatchKind};
use quorate_json::StatDocument;

use crate::commands::watch;
use crate::document::{WithKind, ZnodeStatDocument, znode_document};
use crate::exit::Failure;
use crate::printer::Printer;
use crate::report::print_message;
use crate::{text, znode_kind};

pub(crate) const GET_EXAMPLES: &str = "\
Examples:
  quorate get /app/config/port
  quorate get -s /app/config/port                  with metadata
  quorate get /app/cert > cert.pem                 writes the unchanged bytes
  quorate get -w /app/config/port                  then waits for a change
  quorate get /app/config/port --output json | jq -r .data";

pub(crate) const STAT_EXAMPLES: &str = "\
Examples:
  quorate stat /app
  quorate stat /app --output json | jq .stat.version";

#[derive(Args, Debug)]
pub struct Get {
    /// Path of the znode
    path: String,

    /// Print the metadata, too
    #[arg(short, long)]
    stat: bool,

    /// Wait for the next change after printing, and print it
    #[arg(short, long)]
    watch: bool,

    /// Print the data in base64
    #[arg(short, long, conflicts_with = "hex")]
    base64: bool,

    /// Print the data as a hex dump
    #[arg(short = 'x', long)]
    hex: bool,
}

impl Get {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let zxid = self.show(client, printer).await?;
        wait_for_change(self.watch_scope(), client, zxid, printer).await
    }

    /// Returns the path and scope of the watch; `None` without --watch.
    pub(crate) fn watch_scope(&self) -> Option<(&str, WatchKind)> {
        self.watch.then_some((&self.path, WatchKind::Node))
    }

    /// Prints the state and returns its zxid.
    pub(crate) async fn show(&self, client: &Client, printer: &mut Printer) -> Result<u64, Failure> {
        let znode = client.get(&self.path).await?;
        if printer.is_json() {
            printer.json(&znode_document(&self.path, znode.data.as_ref(), &znode.stat))?;
        } else {
            self.print_data(znode.data.as_deref(), printer)?;
            if self.stat {
                printer.bytes(text::stat_block(&znode.stat).as_bytes())?;
            }
        }
        Ok(znode.zxid)
    }

    fn print_data(&self, data: Option<&[u8]>, printer: &mut Printer) -> Result<(), Failure> {
        use base64::Engine as _;
        let Some(data) = data else {
            // On standard output, this message would look like data.
            print_message(format_args!("{} has null data", self.path));
            return Ok(());
        };
        if self.hex {
            return printer.bytes(text::hex_dump(data).as_bytes());
        }
        if self.base64 {
            return printer.line(&base64::engine::general_purpose::STANDARD.encode(data));
        }
        printer.data(data)?;
        // A line break is added only for terminals and before further output: a file gets exactly the data.
        if (printer.is_terminal() || self.stat || self.watch) && !data.ends_with(b"\n") {
            printer.bytes(b"\n")?;
        }
        Ok(())
    }
}

#[derive(Args, Debug)]
pub struct Stat {
    /// Path of the znode
    path: String,

    /// Wait for the next change after printing, and print it
    #[arg(short, long)]
    watch: bool,
}

impl Stat {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let zxid = self.show(client, printer).await?;
        wait_for_change(self.watch_scope(), client, zxid, printer).await
    }

    /// Returns the path and scope of the watch; `None` without --watch.
    pub(crate) fn watch_scope(&self) -> Option<(&str, WatchKind)> {
        self.watch.then_some((&self.path, WatchKind::Node))
    }

    /// Prints the state and returns its zxid.
    pub(crate) async fn show(&self, client: &Client, printer: &mut Printer) -> Result<u64, Failure> {
        let existence = client.exists(&self.path).await?;
        let Some(stat) = existence.stat else {
            return Err(Error::new(Reason::NoNode, format!("{}: there is no such znode", self.path)).into());
        };
        // This takes a stream, which may be refused although the stat was not.
        let node = znode_kind::read(client, &self.path).await.ok();
        let mode = node.filter(|node| node.stat.czxid == stat.czxid).map(|node| node.mode);
        if printer.is_json() {
            let znode = ZnodeStatDocument { path: &self.path, created: None, stat: StatDocument::from(&stat) };
            printer.json(&WithKind::new(znode, mode))?;
        } else {
            printer.bytes(text::stat_block(&stat).as_bytes())?;
            printer.line(&format!("mode = {}", mode.map_or_else(|| "unknown".to_owned(), znode_kind::describe)))?;
        }
        Ok(existence.zxid)
    }
}

/// Waits for the next txn after `zxid` that changes znodes in `watch_scope`, and prints the changes. Returns at once if
/// the scope is `None`.
pub(crate) async fn wait_for_change(
    watch_scope: Option<(&str, WatchKind)>,
    client: &Client,
    zxid: u64,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let Some((path, kind)) = watch_scope else { return Ok(()) };
    printer.flush()?;
    let watch = client.watch(path).kind(kind).from(zxid, None);
    // The watch continues on another server after three intervals without a message.
    let mut watch = watch.progress_interval(Duration::from_secs(5)).start();
    while let Some(item) = watch.next().await {
        if let WatchEvent::Events(events) = item? {
            let with_data = false;
            return events.iter().try_for_each(|event| watch::print_event(event, with_data, printer));
        }
    }
    Ok(())
}
