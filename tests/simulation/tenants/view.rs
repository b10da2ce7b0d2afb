//! `View`: everything that a group of clients sends and receives, as text, and the comparison of two views.
//!
//! Zxids and session ids count the txns of all clients. So they may differ between two runs, but not in their order.
//!
//! A view leaves out what depends on delays: progress markers; the zxid of a reply, and of the beginning or end of a
//! watch; the order of deliveries that belong to different requests or watches.

use std::collections::BTreeMap;

use quorate_replica::{Delivery, WatchItem};
use quorate_types::{Tag, TreeNode, WatchId};

/// Maximum number of lines that a failure message shows before the difference.
const CONTEXT_LINES: usize = 8;

/// The least number that is a session id: its top byte is the id of a server.
const SESSION_ID_MIN: u64 = 1 << 56;

/// The position of a line among the deliveries that a client reads at once. Lines with equal positions stay in the
/// order of arrival.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Position {
    Request(Tag),
    Watch(WatchId),
    Other,
}

pub(super) struct View {
    lines: Vec<String>,
    /// Number of deliveries of each kind.
    counts: BTreeMap<&'static str, u64>,
    /// The name before each printed line. `None` if lines are not printed.
    printed_as: Option<String>,
}

impl View {
    pub(super) fn new(printed_as: Option<String>) -> View {
        View { lines: Vec::new(), counts: BTreeMap::new(), printed_as }
    }

    pub(super) fn add(&mut self, line: String) {
        if let Some(name) = &self.printed_as {
            println!("{name:<9} {line}");
        }
        self.lines.push(line);
    }

    pub(super) fn count(&mut self, delivery: &Delivery) {
        *self.counts.entry(kind(delivery)).or_default() += 1;
    }

    pub(super) fn counts(&self) -> &BTreeMap<&'static str, u64> {
        &self.counts
    }

    /// Compares the view with that of a run without the other clients. The error shows the first difference.
    pub(super) fn compare(&self, alone: &View) -> Result<(), String> {
        let mut ids = IdPairs::default();
        let pairs = self.lines.iter().zip(&alone.lines);
        let equal = pairs.take_while(|(shared, alone)| ids.match_lines(shared, alone)).count();
        if equal == self.lines.len() && equal == alone.lines.len() {
            return Ok(());
        }
        let next_line = |view: &View| view.lines.get(equal).cloned().unwrap_or_else(|| "nothing more".to_owned());
        let before = self.lines[equal.saturating_sub(CONTEXT_LINES)..equal].join("\n  ");
        Err(format!(
            "after\n  {before}\nwith the other clients:\n  {}\nwithout them:\n  {}",
            next_line(self),
            next_line(alone)
        ))
    }
}

fn kind(delivery: &Delivery) -> &'static str {
    match delivery {
        Delivery::Reply { response: Ok(_), .. } => "replies",
        Delivery::Reply { response: Err(error), .. } => error.code().reason(),
        Delivery::Watch { item: WatchItem::Events(_), .. } => "items with events",
        Delivery::Watch { .. } => "other items of watches",
        Delivery::Notify { .. } => "events of ZooKeeper watches",
        Delivery::Tree { .. } => "parts of trees",
        Delivery::Session { .. } => "ended sessions",
        Delivery::Close(_) => "closed connections",
    }
}

/// The lines for a delivery, each with its position.
pub(super) fn describe(delivery: &Delivery) -> Vec<(Position, String)> {
    match delivery {
        Delivery::Reply { tag, zxid: _, response } => {
            vec![(Position::Request(*tag), format!("reply to {}: {response:?}", tag.0))]
        }
        Delivery::Tree { tag, zxid: _, nodes } => {
            let line = |node: &TreeNode| (Position::Request(*tag), format!("znode for {}: {node:?}", tag.0));
            nodes.iter().map(line).collect()
        }
        Delivery::Watch { watches, item } => {
            let lines: Vec<String> = match item {
                WatchItem::Events(events) => events.iter().map(|event| format!("{event:?}")).collect(),
                WatchItem::Progress(_) => Vec::new(),
                WatchItem::Created(..) => vec!["created".to_owned()],
                WatchItem::Synced(_) => vec!["synced".to_owned()],
                WatchItem::Canceled { error, compacted, resume: _ } => {
                    vec![format!("canceled: {error:?}, compacted: {}", compacted.is_some())]
                }
            };
            let of_watch = |id: &WatchId| {
                let id = *id;
                lines.iter().map(move |line| (Position::Watch(id), format!("watch {}: {line}", id.0)))
            };
            watches.iter().flat_map(of_watch).collect()
        }
        Delivery::Notify { event, path, zxid } => vec![(Position::Other, format!("{event:?} of {path} at {zxid:?}"))],
        Delivery::Session { id, end } => vec![(Position::Other, format!("{id:?} has ended: {end:?}"))],
        Delivery::Close(error) => vec![(Position::Other, format!("closed: {error:?}"))],
    }
}

/// Ids in the run with all clients, and the corresponding ids in the run without the others.
#[derive(Default)]
struct IdPairs(BTreeMap<u64, u64>);

impl IdPairs {
    fn match_lines(&mut self, shared: &str, alone: &str) -> bool {
        let (shared_text, shared_ids) = split_ids(shared);
        let (alone_text, alone_ids) = split_ids(alone);
        shared_text == alone_text
            && shared_ids.into_iter().zip(alone_ids).all(|(shared, alone)| self.add(shared, alone))
    }

    /// Returns whether the pair agrees with all earlier pairs: the order of the ids has to be the same in both runs.
    /// Several zxids of the run with all clients may correspond to one zxid of the other run, if only the other clients
    /// have changed the state between them.
    fn add(&mut self, shared: u64, alone: u64) -> bool {
        let below = self.0.range(..=shared).next_back().map_or(0, |(_, alone)| *alone);
        let above = self.0.range(shared..).next().map_or(u64::MAX, |(_, alone)| *alone);
        self.0.insert(shared, alone);
        (below..=above).contains(&alone) && (shared == 0) == (alone == 0)
    }
}

/// Replaces the zxids and session ids in a line by `#`, and returns them.
fn split_ids(line: &str) -> (String, Vec<u64>) {
    let mut text = String::with_capacity(line.len());
    let mut ids = Vec::new();
    let mut rest = line;
    while let Some(at) = rest.find(['(', '0']) {
        text.push_str(&rest[..at]);
        rest = &rest[at..];
        match parse_id(rest) {
            Some((id, after)) => {
                text.push('#');
                ids.push(id);
                rest = after;
            }
            None => {
                text.push_str(&rest[..1]);
                rest = &rest[1..];
            }
        }
    }
    text.push_str(rest);
    (text, ids)
}

/// Parses the id at the beginning of a text, and returns the rest. `Debug` writes a zxid as `(epoch,counter)` and a
/// session id as `SessionId(number)`. `Display` writes both in hexadecimal.
fn parse_id(text: &str) -> Option<(u64, &str)> {
    if let Some(digits) = text.strip_prefix("0x") {
        let end = digits.find(|character: char| !character.is_ascii_hexdigit()).unwrap_or(digits.len());
        return Some((u64::from_str_radix(&digits[..end], 16).ok()?, &digits[end..]));
    }
    let (inside, rest) = text.strip_prefix('(')?.split_once(')')?;
    let id = match inside.split_once(',') {
        Some((epoch, counter)) => epoch.parse::<u64>().ok()? << 32 | counter.parse::<u64>().ok()?,
        None => inside.parse::<u64>().ok().filter(|id| *id >= SESSION_ID_MIN)?,
    };
    Some((id, rest))
}

#[test]
fn views_may_differ_only_in_ids() {
    let view = |lines: &[&str]| {
        let mut view = View::new(None);
        lines.iter().for_each(|line| view.add((*line).to_owned()));
        view
    };
    let is_equal = |shared: &[&str], alone: &[&str]| view(shared).compare(&view(alone)).is_ok();
    assert!(is_equal(&["(1,5) b", "(1,7) 0x100000007", "(1,9)"], &["(1,3) b", "(1,4) 0x100000004", "(1,4)"]));
    assert!(is_equal(&["SessionId(72057598332895237)"], &["SessionId(72057598332895236)"]));
    assert!(!is_equal(&["(1,5)", "(1,7)"], &["(1,3)", "(1,2)"]), "the order of zxids differs");
    assert!(!is_equal(&["(1,5)", "(1,5)"], &["(1,3)", "(1,4)"]), "one zxid corresponds to two");
    assert!(!is_equal(&["(1,5)"], &["(0,0)"]) && !is_equal(&["(0,0)"], &["(1,5)"]));
    assert!(!is_equal(&["Count(5)"], &["Count(4)"]), "a count is no id");
    assert!(!is_equal(&["a", "b"], &["a"]) && !is_equal(&["a"], &["a", "b"]));
}
