//! The command `history`.

use std::ops::ControlFlow;

use clap::Args;
use quorate_client::{Author, Client, Event, EventKind, History as Page, NeededChanges, PointInTime};
use quorate_json::{ChangeDocument, Timestamp};

use crate::disk_history::{Changes, Extent, Reach};
use crate::document::{data_text, hex};
use crate::exit::Failure;
use crate::past::{check_zxid, parse_point};
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::data_on_a_line;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate history /app/color          newest first; also of a deleted znode
  quorate history -R /app             of a subtree, grouped by transaction
  quorate history -R /app --since 1d  also from the servers' logs on disk
  quorate history /app/color -n 1 --output json

Servers keep the newest changes of all znodes in memory: `history_bytes`.
With --since they read older ones from disk, by default for three days.
`quorate undo` takes a transaction back.";

const SEARCH_FURTHER: &str = "to search its log for earlier ones, add --since with an age such as 1d";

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

    /// List the changes after this transaction or time, even if the server has to read its log for them: 0x100000007,
    /// 2026-11-21T09:08:35Z, or an age such as 12h or 3d
    #[arg(long, value_name = "ZXID|TIME", value_parser = parse_point)]
    since: Option<PointInTime>,
}

/// What the printed pages have left.
struct Listing {
    remaining: usize,
    /// The txn of the last change.
    txn: Option<u64>,
    lacks_authors: bool,
}

impl History {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let mut listing = Listing { remaining: self.limit.unwrap_or(usize::MAX), txn: None, lacks_authors: false };
        match self.since {
            Some(since) => self.list_since(since, &mut listing, client, printer).await?,
            None => self.list_from_memory(&mut listing, client, printer).await?,
        }
        if listing.lacks_authors {
            note_missing_authors();
        }
        Ok(())
    }

    async fn list_from_memory(
        &self,
        listing: &mut Listing,
        client: &Client,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        let request = || client.history(&self.path).recursive(self.recursive);
        let mut page = request().await?;
        let is_complete = loop {
            match (self.print_page(&page, listing, printer)?, page.next_before) {
                (true, Some(zxid)) => page = request().before(zxid).before_index(page.next_before_index).await?,
                (wants_more, _) => break wants_more,
            }
        };
        printer.flush()?;
        if is_complete && page.may_continue_on_disk {
            let reach = Reach::of(&page);
            print_message(format_args!("the server has the changes after {reach} in memory; {SEARCH_FURTHER}"));
        } else if self.recursive || is_complete && printer.is_terminal() {
            print_message(format_args!("the server has the changes after {}", Reach::of(&page)));
        }
        Ok(())
    }

    async fn list_since(
        &self,
        since: PointInTime,
        listing: &mut Listing,
        client: &Client,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        check_zxid(since)?;
        let changes = Changes {
            top: &self.path,
            recursive: self.recursive,
            through: None,
            since,
            extent: Extent::Log(NeededChanges::All),
        };
        // The next page may take a while, so each is flushed.
        let print = |page: &Page| match (self.print_page(page, listing, printer), printer.flush()) {
            (Ok(true), Ok(())) => ControlFlow::Continue(()),
            (printed, flushed) => ControlFlow::Break(printed.and(flushed)),
        };
        match changes.visit(client, print).await? {
            ControlFlow::Break(ended) => ended?,
            ControlFlow::Continue(reach) if reach.covers(since) => {}
            ControlFlow::Continue(reach) => print_message(format_args!("the history begins only after {reach}")),
        }
        Ok(())
    }

    /// Returns whether the limit allows for more.
    fn print_page(&self, page: &Page, listing: &mut Listing, printer: &mut Printer) -> Result<bool, Failure> {
        for (at, change) in page.changes.iter().enumerate().take(listing.remaining) {
            let author = page.authors.get(at).and_then(Option::as_ref);
            listing.lacks_authors |= author.is_none();
            if printer.is_json() {
                printer.json(&ChangeDocument::new(page, at, data_text))?;
                continue;
            }
            let fields = txn_fields(change.zxid, page.times_ms.get(at).copied(), author);
            if self.recursive && listing.txn.replace(change.zxid) != Some(change.zxid) {
                printer.line(&fields)?;
            }
            printer.line(&self.line(change, &fields))?;
        }
        // A group that is cut short must not pass for the whole txn.
        if self.recursive && page.changes.len() > listing.remaining {
            printer.flush()?;
            print_message(format_args!("there are more changes: raise --limit to see them"));
            return Ok(false);
        }
        listing.remaining = listing.remaining.saturating_sub(page.changes.len());
        Ok(listing.remaining > 0 || self.recursive)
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
    print_message("some authors are missing: the servers had the setting `record_authors` off");
}
