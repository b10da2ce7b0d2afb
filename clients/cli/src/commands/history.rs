//! The command `history`.

use clap::Args;
use quorate_client::{Author, Client, Event, EventKind};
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
For older ones, see `quorate log dump`. The servers name the author of each
transaction if their setting `record_authors` is on. `quorate undo` goes back.";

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
        let mut page = request().await?;
        let mut txn = None;
        let mut lacks_authors = false;
        loop {
            for (at, change) in page.changes.iter().enumerate().take(remaining) {
                let author = page.authors.get(at).and_then(Option::as_ref);
                lacks_authors |= author.is_none();
                if printer.is_json() {
                    printer.json(&ChangeDocument::new(&page, at, data_text))?;
                    continue;
                }
                // A server up to 0.1.4 sends no times, but the stat has one unless the znode was deleted.
                let written_ms = (change.kind != EventKind::Deleted).then_some(change.stat.mtime_ms);
                let fields = txn_fields(change.zxid, page.times_ms.get(at).copied().or(written_ms), author);
                if self.recursive && txn.replace(change.zxid) != Some(change.zxid) {
                    printer.line(&fields)?;
                }
                printer.line(&self.line(change, &fields))?;
            }
            // A group that is cut short must not pass for the whole txn.
            if self.recursive && page.changes.len() > remaining {
                printer.flush()?;
                print_message(format_args!("there are more changes: raise --limit to see them"));
                break;
            }
            remaining = remaining.saturating_sub(page.changes.len());
            match page.next_before {
                _ if remaining == 0 && !self.recursive => break,
                Some(zxid) => page = request().before(zxid).before_index(page.next_before_index).await?,
                None => break,
            }
        }
        printer.flush()?;
        if self.recursive || printer.is_terminal() && remaining > 0 {
            print_message(format_args!("the server has the changes after zxid {}", hex(page.since)));
        }
        if lacks_authors {
            note_missing_authors();
        }
        Ok(())
    }

    /// `txn` has the [`txn_fields`] of the change.
    fn line(&self, Event { kind, path, stat, data, previous_data, .. }: &Event, txn: &str) -> String {
        let is_deleted = *kind == EventKind::Deleted;
        let kind = kind.as_str();
        // Without previous data, the value may have been another one that the server has not kept.
        let is_same = previous_data.is_some() && previous_data == data;
        let data = data.as_ref().map_or_else(|| "null".to_owned(), data_on_a_line);
        let new = format!("version={} data={data}", stat.version);
        let old = previous_data.as_ref().map(|data| format!(" previous={}", data_on_a_line(data))).unwrap_or_default();
        match (self.recursive, is_deleted) {
            (true, true) => format!("  {kind} {path}{old}"),
            (true, false) if is_same => format!("  {kind} {path} version={} (version only)", stat.version),
            (true, false) => format!("  {kind} {path} {new}{old}"),
            (false, true) => format!("{kind} {txn}{old}"),
            (false, false) => format!("{kind} {txn} {new}"),
        }
    }
}

/// Describes a txn as `zxid=.. time=.. author=..`, without the fields that are not known.
pub(super) fn txn_fields(zxid: u64, time_ms: Option<i64>, author: Option<&Author>) -> String {
    let time = time_ms.map(|ms| format!(" time={}", Timestamp(ms))).unwrap_or_default();
    let author = author.map(|author| format!(" author={author}")).unwrap_or_default();
    format!("zxid={}{time}{author}", hex(zxid))
}

pub(super) fn note_missing_authors() {
    print_message("authors are missing: they are recorded once all servers are updated and have `record_authors` on");
}
