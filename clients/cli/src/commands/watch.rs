//! The command `watch`.

mod on_change;
mod state_file;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use futures_util::StreamExt as _;
use quorate_client::{Client, Event, EventKind, WatchEvent, WatchKind};

use crate::document::{EventDocument, hex, parse_id};
use crate::duration;
use crate::exit::Failure;
use crate::outage;
use crate::printer::Printer;
use crate::report::print_message;
use crate::text;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate watch /app/config/port            one znode
  quorate watch -R /app --data              a subtree, with data
  quorate watch -R /app --previous          with the last data of deleted znodes
  quorate watch -R /app --initial           current state, then changes
  quorate watch /app -R --count 1           exits after one change
  quorate watch -R / --output json | jq .   one JSON object on each line
  quorate watch -R /app --exec-retry 5s --exec -- ./reload

The command continues without gaps when a connection breaks. To continue after
an interruption, use --from with the zxid of the last line. If --count ends the
command between two changes of a txn, use --from with ZXID.INDEX of the last
change: a message shows this value. With --output json, ZXID and INDEX are the
fields `zxid` and `index` of the last line.

With --exec, the command runs now and after changes. It gets the current state
on its standard input: one JSON object for each znode, as from `quorate tree
--data --output json`. Changes during a run are combined into one more run.";

/// Options that have no meaning with a command.
const ONLY_FOR_EVENTS: [&str; 6] = ["children", "initial", "data", "previous", "from", "count"];

#[derive(Args, Debug, Default)]
pub struct Watch {
    /// Path of the znode; it does not have to exist yet
    path: String,

    /// Watch all descendants, too
    #[arg(short = 'R', long, conflicts_with = "children")]
    recursive: bool,

    /// Watch the creation and deletion of children instead of the data
    #[arg(short, long)]
    children: bool,

    /// Print the current state first
    #[arg(short, long, conflicts_with = "from")]
    initial: bool,

    /// Print the data, too
    #[arg(short, long)]
    data: bool,

    /// Print the data before each change or deletion, too
    #[arg(short, long)]
    previous: bool,

    /// Start after this txn, or after the change with this index in the txn
    #[arg(long, value_name = "ZXID[.INDEX]", value_parser = parse_position)]
    from: Option<ChangePosition>,

    /// Number of changes after which to exit
    #[arg(short = 'n', long, value_name = "CHANGES", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,

    /// Run the command after `--` now, and whenever the znodes or their data have changed
    #[arg(long, requires = "command", conflicts_with_all = ONLY_FOR_EVENTS)]
    pub(crate) exec: bool,

    /// Keep the last state in this file, and start the command with it if no server answers
    #[arg(long, value_name = "FILE", requires = "exec")]
    state_file: Option<PathBuf>,

    /// Time after which the command is killed, so that it cannot hold up later changes [default: no limit]
    #[arg(long, value_name = "TIME", value_parser = duration::parse, requires = "exec")]
    exec_timeout: Option<Duration>,

    /// Time after which a command that has failed runs again [default: only after the next change]
    #[arg(long, value_name = "TIME", value_parser = duration::parse, requires = "exec")]
    exec_retry: Option<Duration>,

    #[arg(skip)]
    pub(crate) may_be_old: bool,

    /// Command and its arguments
    #[arg(last = true, value_name = "COMMAND", requires = "exec", conflicts_with_all = ONLY_FOR_EVENTS)]
    command: Vec<OsString>,
}

/// Position of a change: its txn, and its index in the txn.
#[derive(Clone, Copy, Debug, PartialEq)]
struct ChangePosition {
    zxid: u64,
    index: Option<u32>,
}

fn parse_position(text: &str) -> Result<ChangePosition, String> {
    match text.split_once('.') {
        None => Ok(ChangePosition { zxid: parse_id(text)?, index: None }),
        Some((zxid, index)) => {
            let index = index.parse().map_err(|_| format!("`{index}` is not an index: write {zxid}.0"))?;
            Ok(ChangePosition { zxid: parse_id(zxid)?, index: Some(index) })
        }
    }
}

impl Watch {
    /// Returns the arguments that watch a znode, or a subtree, until interrupted.
    pub(crate) fn until_interrupted(path: String, recursive: bool) -> Watch {
        Watch { path, recursive, ..Watch::default() }
    }

    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        if self.exec {
            return on_change::run(client, &self).await;
        }
        let kind = match (self.recursive, self.children) {
            (true, _) => WatchKind::Recursive,
            (_, true) => WatchKind::Children,
            (false, false) => WatchKind::Node,
        };
        let mut watch = client.watch(&self.path).kind(kind);
        if let Some(ChangePosition { zxid, index }) = self.from {
            watch = watch.from(zxid, index);
        }
        if self.initial {
            watch = watch.send_initial().restart_when_compacted();
        }
        if self.data {
            watch = watch.with_data();
        }
        if self.previous {
            watch = watch.with_previous_data();
        }
        let watch = watch.start();
        outage::reporting(&self.path, watch.health(), self.print_events(watch, printer)).await
    }

    async fn print_events(&self, mut watch: quorate_client::Watch, printer: &mut Printer) -> Result<(), Failure> {
        let mut remaining = self.count.unwrap_or(u64::MAX);
        while let Some(item) = watch.next().await {
            match item? {
                WatchEvent::Events(events) => {
                    let mut events = events.iter();
                    while let Some(event) = events.next() {
                        print_event(event, self.data, printer)?;
                        remaining -= 1;
                        if remaining == 0 {
                            let is_txn_complete = events.as_slice().is_empty();
                            return if is_txn_complete { Ok(()) } else { print_position(event, printer) };
                        }
                    }
                }
                WatchEvent::Synced { zxid } => print_marker("synced", Some(zxid), printer)?,
                WatchEvent::Reset => print_marker("reset", None, printer)?,
                WatchEvent::Created { .. } | WatchEvent::Progress { .. } => {}
            }
            printer.flush()?;
        }
        Ok(())
    }
}

/// Prints a change.
pub(crate) fn print_event(event: &Event, with_data: bool, printer: &mut Printer) -> Result<(), Failure> {
    if printer.is_json() {
        return printer.json(&EventDocument::new(event, with_data));
    }
    // Deletions have no data, not even null.
    printer.line(&text::event_line(event, with_data && event.kind != EventKind::Deleted))
}

/// Tells how to continue after `last`, whose txn has more changes. Events of the initial state have no position.
fn print_position(last: &Event, printer: &mut Printer) -> Result<(), Failure> {
    // The JSON of the event has its index.
    if last.index != u32::MAX && !printer.is_json() {
        printer.flush()?;
        let next = format!("{}.{}", hex(last.zxid), last.index);
        print_message(format_args!("-- the txn has more changes; to continue with them, use --from {next}"));
    }
    Ok(())
}

/// Prints a line about the watch itself. Text goes to standard error, JSON to standard output.
fn print_marker(name: &str, zxid: Option<u64>, printer: &mut Printer) -> Result<(), Failure> {
    if printer.is_json() {
        return printer.json(&EventDocument::marker(name, zxid));
    }
    printer.flush()?;
    match name {
        "synced" => print_message("-- end of the present state; changes follow"),
        _ => print_message("-- interrupted: the present state follows again from its start"),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn position_has_a_zxid_and_an_optional_index() {
        assert_eq!(parse_position("0x10"), Ok(ChangePosition { zxid: 16, index: None }));
        assert_eq!(parse_position("0x10.3"), Ok(ChangePosition { zxid: 16, index: Some(3) }));
        assert!(parse_position("0x10.").is_err() && parse_position("x").is_err());
    }
}
