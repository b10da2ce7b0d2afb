//! The command `history`.

use clap::Args;
use quorate_client::{Client, Event, EventKind};
use quorate_json::{ChangeDocument, Timestamp};

use crate::document::{data_text, hex};
use crate::exit::Failure;
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::data_on_a_line;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate history /app/color          newest first; also of a deleted znode
  quorate history -R /app             of a subtree, grouped by transaction
  quorate history /app/color -n 1 --output json

Servers keep the newest changes of all znodes in memory: `history_bytes`.
For older ones, see `quorate log dump`.";

#[derive(Args, Debug)]
pub struct History {
    /// Path of the znode
    path: String,

    /// Print the changes of all descendants too, grouped by transaction
    #[arg(short = 'R', long)]
    recursive: bool,

    /// Maximum number of changes [default: all]
    #[arg(short = 'n', long, value_name = "COUNT")]
    limit: Option<usize>,
}

impl History {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let mut remaining = self.limit.unwrap_or(usize::MAX);
        let request = || client.history(&self.path).recursive(self.recursive);
        let (mut page, mut txn) = (request().await?, None);
        loop {
            for (at, change) in page.changes.iter().enumerate().take(remaining) {
                if printer.is_json() {
                    printer.json(&ChangeDocument::new(&page, at, data_text))?;
                    continue;
                }
                let time = page.times_ms.get(at).map(|ms| format!(" time={}", Timestamp(*ms))).unwrap_or_default();
                if self.recursive && txn.replace(change.zxid) != Some(change.zxid) {
                    printer.line(&format!("zxid={}{time}", hex(change.zxid)))?;
                }
                printer.line(&self.line(change, &time))?;
            }
            // A group that is cut short must not pass for the whole txn.
            if self.recursive && page.changes.len() > remaining {
                printer.flush()?;
                print_message(format_args!("there are more changes: raise --limit to see them"));
                break;
            }
            remaining = remaining.saturating_sub(page.changes.len());
            match page.next_before {
                _ if remaining == 0 && !self.recursive => return Ok(()),
                Some(zxid) => page = request().before(zxid).before_index(page.next_before_index).await?,
                None => break,
            }
        }
        printer.flush()?;
        if self.recursive || printer.is_terminal() {
            print_message(format_args!("the server has the changes after zxid {}", hex(page.since)));
        }
        Ok(())
    }

    /// `txn_time` is the field with the time of the txn, or empty if an old server has sent none.
    fn line(&self, Event { kind, zxid, path, stat, data, previous_data, .. }: &Event, txn_time: &str) -> String {
        let (kind, is_deleted, zxid) = (kind.as_str(), *kind == EventKind::Deleted, hex(*zxid));
        // Without previous data, the value may have been another one that the server has not kept.
        let is_same = previous_data.is_some() && previous_data == data;
        let data = data.as_ref().map_or_else(|| "null".to_owned(), data_on_a_line);
        let new = format!("version={} data={data}", stat.version);
        let old = previous_data.as_ref().map(|data| format!(" previous={}", data_on_a_line(data))).unwrap_or_default();
        match (self.recursive, is_deleted) {
            (true, true) => format!("  {kind} {path}{old}"),
            (true, false) if is_same => format!("  {kind} {path} version={} (version only)", stat.version),
            (true, false) => format!("  {kind} {path} {new}{old}"),
            (false, true) => format!("{kind} zxid={zxid}{txn_time}{old}"),
            (false, false) => format!("{kind} zxid={zxid} time={} {new}", Timestamp(stat.mtime_ms)),
        }
    }
}
