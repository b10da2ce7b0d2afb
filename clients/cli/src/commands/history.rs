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
  quorate history /app/color -n 1 --output json

Servers keep the newest changes of all znodes in memory: `history_bytes`.
For older ones, see `quorate log dump`.";

#[derive(Args, Debug)]
pub struct History {
    /// Path of the znode
    path: String,

    /// Maximum number of changes [default: all]
    #[arg(short = 'n', long, value_name = "COUNT")]
    limit: Option<usize>,
}

impl History {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let mut remaining = self.limit.unwrap_or(usize::MAX);
        let mut page = client.history(&self.path).await?;
        loop {
            for change in page.changes.iter().take(remaining) {
                match printer.is_json() {
                    true => printer.json(&ChangeDocument::new(change, data_text))?,
                    false => printer.line(&line(change))?,
                }
            }
            remaining = remaining.saturating_sub(page.changes.len());
            match page.next_before {
                _ if remaining == 0 => return Ok(()),
                Some(zxid) => page = client.history(&self.path).before(zxid).await?,
                None => break,
            }
        }
        printer.flush()?;
        if printer.is_terminal() {
            print_message(format_args!("the server has the changes after zxid {}", hex(page.since)));
        }
        Ok(())
    }
}

fn line(Event { kind, zxid, stat, data, previous_data, .. }: &Event) -> String {
    let (kind, is_deleted) = (kind.as_str(), *kind == EventKind::Deleted);
    let start = format!("{kind:<7} zxid={}", hex(*zxid));
    if is_deleted {
        // The stat of a deletion has only the time of the change before.
        return previous_data.iter().fold(start, |start, last| format!("{start} previous={}", data_on_a_line(last)));
    }
    let data = data.as_ref().map_or_else(|| "null".to_owned(), data_on_a_line);
    format!("{start} time={} version={} data={data}", Timestamp(stat.mtime_ms), stat.version)
}
