//! Reads the past as far back as any server has it: from its memory, and then from its log on disk.
//!
//! The servers of an ensemble reach back differently far. A new one has no log, and each writes its snapshots at other
//! times. So if one cannot answer, the others in `--server` are asked.

use std::io::{IsTerminal as _, stderr};
use std::ops::ControlFlow;
use std::sync::Once;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};
use quorate_client::ops::StreamTree;
use quorate_client::{Client, Error, History, LogProgress, NeededChanges, PointInTime, Reason, Tree};
use quorate_json::Timestamp;

use crate::document::hex;
use crate::report::print_message;

/// The largest page of the history.
pub(crate) const PAGE_CHANGES: u32 = 1_000;

/// Where a list of changes begins.
#[derive(Clone, Copy)]
pub(crate) struct Reach {
    pub(crate) zxid: u64,
    time_ms: Option<i64>,
}

impl Reach {
    pub(crate) fn of(page: &History) -> Reach {
        Reach { zxid: page.since, time_ms: page.since_time_ms }
    }

    /// Whether the list has all changes after `point`.
    pub(crate) fn covers(self, point: PointInTime) -> bool {
        self.zxid == 0 || point.includes(self.zxid, self.time_ms.unwrap_or(i64::MAX))
    }
}

impl std::fmt::Display for Reach {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "zxid {}", hex(self.zxid))?;
        match self.time_ms {
            Some(time_ms @ 1..) => write!(f, " ({})", Timestamp(time_ms)),
            _ => Ok(()),
        }
    }
}

/// Streams a tree as it was. If no server can, returns the error of the first one.
pub(crate) async fn tree(client: &Client, request: impl Fn(&Client) -> StreamTree) -> Result<Tree, Error> {
    let first = match request(client).or_from_disk(show_progress()).await {
        Err(error) if depends_on_server(&error) => error,
        opened => return opened,
    };
    for other in others(client) {
        match request(&other).or_from_disk(show_progress()).await {
            Err(error) if !matches!(error.reason(), Reason::NoNode | Reason::NoAuth | Reason::TooLarge) => {}
            opened => return opened,
        }
    }
    Err(first)
}

/// The changes of a znode or a subtree between two points.
#[derive(Clone, Copy)]
pub(crate) struct Changes<'a> {
    pub(crate) top: &'a str,
    pub(crate) recursive: bool,
    /// The last txn; `None` for the present.
    pub(crate) through: Option<u64>,
    pub(crate) since: PointInTime,
    pub(crate) extent: Extent,
}

/// How much of the past is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    /// What one server has in memory.
    Memory,
    /// Also what any server has on disk.
    Log(NeededChanges),
}

impl Changes<'_> {
    /// Visits the pages, newest first, until `visit` breaks. Otherwise returns how far back they have reached.
    pub(crate) async fn visit<T>(
        self,
        client: &Client,
        mut visit: impl FnMut(&History) -> ControlFlow<T>,
    ) -> Result<ControlFlow<T, Reach>, Error> {
        let mut before = (self.through.map_or(u64::MAX, |zxid| zxid + 1), 0);
        let mut best = self.visit_at(client, &mut before, &mut visit).await;
        for other in others(client) {
            match &best {
                _ if self.extent == Extent::Memory => break,
                Ok(ControlFlow::Continue(reach)) if !reach.covers(self.since) => {}
                Err(error) if depends_on_server(error) => {}
                _ => break,
            }
            best = match (best, self.visit_at(&other, &mut before, &mut visit).await) {
                (Ok(ControlFlow::Continue(known)), Ok(ControlFlow::Continue(found))) if known.zxid <= found.zxid => {
                    Ok(ControlFlow::Continue(known))
                }
                (known, Err(_)) => known,
                (_, found) => found,
            };
        }
        best
    }

    /// Visits the pages of one server from `before` on, which it moves past them.
    async fn visit_at<T>(
        self,
        client: &Client,
        before: &mut (u64, u32),
        visit: &mut impl FnMut(&History) -> ControlFlow<T>,
    ) -> Result<ControlFlow<T, Reach>, Error> {
        let request = |(zxid, index)| {
            client.history(self.top).recursive(self.recursive).limit(PAGE_CHANGES).before(zxid).before_index(index)
        };
        let mut pages = None;
        if let Extent::Log(needed) = self.extent {
            pages = Some(request(*before).needed(needed).continue_on_disk(Some(self.since), show_progress()).await?);
        }
        loop {
            let mut page = match &mut pages {
                Some(pages) => {
                    pages.next().await?.ok_or(Error::new(Reason::Protocol, "the history lacks its last page"))?
                }
                None => request(*before).await?,
            };
            let first_old = self.cut_at_since(&mut page);
            if let ControlFlow::Break(found) = visit(&page) {
                return Ok(ControlFlow::Break(found));
            }
            match (first_old, page.next_before) {
                (None, Some(zxid)) => *before = (zxid, page.next_before_index),
                _ => {
                    let reach = first_old.unwrap_or(Reach::of(&page));
                    *before = (*before).min((reach.zxid + 1, 0));
                    return Ok(ControlFlow::Continue(reach));
                }
            }
        }
    }

    /// Without a stream, a server lists all that it has in memory. Returns the first change that is too old.
    fn cut_at_since(self, page: &mut History) -> Option<Reach> {
        let reach_at = |at: usize| Reach { zxid: page.changes[at].zxid, time_ms: page.times_ms.get(at).copied() };
        let (at, reach) =
            (0..page.changes.len()).map(|at| (at, reach_at(at))).find(|(_, reach)| reach.covers(self.since))?;
        page.changes.truncate(at);
        Some(reach)
    }
}

fn others(client: &Client) -> Vec<Client> {
    let all = client.at_each_address();
    if all.len() > 1 { all } else { Vec::new() }
}

fn depends_on_server(error: &Error) -> bool {
    use Reason::{Compacted, ConnectionLost, Internal, Throttled, Timeout, Unavailable};
    matches!(error.reason(), Compacted | ConnectionLost | Internal | Throttled | Timeout | Unavailable)
}

/// Shows a bar on a terminal, which disappears with the request. Elsewhere, one line says what takes the time.
fn show_progress() -> impl Fn(LogProgress) + Send + Sync {
    static ANNOUNCED: Once = Once::new();
    let style = ProgressStyle::with_template("{msg} {bar:30} {pos} %").expect("the template is valid");
    let bar = ProgressBar::with_draw_target(Some(100), ProgressDrawTarget::stderr());
    let bar = bar.with_style(style).with_finish(ProgressFinish::AndClear);
    move |progress| match progress {
        _ if !stderr().is_terminal() => ANNOUNCED.call_once(|| print_message("reading the server's log...")),
        LogProgress::Percent(100) => bar.finish_and_clear(),
        LogProgress::Percent(percent) => {
            bar.set_message("reading the server's log");
            bar.set_position(percent.into());
        }
        _ => bar.set_message("waiting for other readers of the server's log"),
    }
}
