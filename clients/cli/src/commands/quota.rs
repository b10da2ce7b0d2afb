//! The commands `setquota`, `listquota` and `delquota`: limits on the number of znodes and on the data in a subtree.
//!
//! The limits of `/app` are the data of `/zookeeper/quota/app/zookeeper_limits`, which the servers read. Its sibling
//! `zookeeper_stats` has the usage. Both have ZooKeeper's text format, so ZooKeeper's tools can read and write them.

use clap::Args;
use futures_util::StreamExt as _;
use quorate_client::{Client, Error, Reason};
use serde::Serialize;

use crate::exit::Failure;
use crate::printer::Printer;

pub(crate) const SET_EXAMPLES: &str = "\
Examples:
  quorate setquota -n 1000 /app             soft limit: logs a warning
  quorate setquota -N 2000 -B 5000000 /app  hard limits: further writes fail
  quorate setquota -N -1 /app               removes the limit

A quota applies to the znode and its descendants. Limits that are not given keep
their value. The servers can be configured not to enforce -N and -B.";

pub(crate) const LIST_EXAMPLES: &str = "\
Examples:
  quorate listquota         all quotas
  quorate listquota /app    limits and usage of one quota";

pub(crate) const DELETE_EXAMPLES: &str = "\
Examples:
  quorate delquota /app
  quorate delquota -N /app    only the hard limit of znodes";

/// Top of the tree of quotas.
const TOP: &str = "/zookeeper/quota";
/// Name of the znode with the limits.
const LIMITS: &str = "zookeeper_limits";
/// Name of the znode with the usage.
const STATS: &str = "zookeeper_stats";

/// ZooKeeper's value for no limit.
const NO_LIMIT: i64 = -1;

#[derive(Args, Debug)]
pub struct SetQuota {
    /// Soft limit of the number of znodes: above it, the server logs a warning
    #[arg(short = 'n', long, value_name = "COUNT", allow_negative_numbers = true, value_parser = limit_parser())]
    znodes: Option<i64>,

    /// Soft limit of the data size in bytes: above it, the server logs a warning
    #[arg(short = 'b', long, value_name = "BYTES", allow_negative_numbers = true, value_parser = limit_parser())]
    bytes: Option<i64>,

    /// Hard limit of the number of znodes: above it, writes fail
    #[arg(short = 'N', long, value_name = "COUNT", allow_negative_numbers = true, value_parser = limit_parser())]
    hard_znodes: Option<i64>,

    /// Hard limit of the data size in bytes: above it, writes fail
    #[arg(short = 'B', long, value_name = "BYTES", allow_negative_numbers = true, value_parser = limit_parser())]
    hard_bytes: Option<i64>,

    /// Root of the subtree
    path: String,
}

#[derive(Args, Debug)]
pub struct ListQuota {
    /// Znode with the quota [default: all quotas]
    path: Option<String>,
}

#[derive(Args, Debug)]
pub struct DelQuota {
    /// Remove only the soft limit of the number of znodes
    #[arg(short = 'n', long)]
    znodes: bool,

    /// Remove only the soft limit of the data size
    #[arg(short = 'b', long)]
    bytes: bool,

    /// Remove only the hard limit of the number of znodes
    #[arg(short = 'N', long)]
    hard_znodes: bool,

    /// Remove only the hard limit of the data size
    #[arg(short = 'B', long)]
    hard_bytes: bool,

    /// Znode with the quota
    path: String,
}

fn limit_parser() -> clap::builder::RangedI64ValueParser<i64> {
    clap::value_parser!(i64).range(NO_LIMIT..)
}

/// Limits of a quota: numbers of znodes, and bytes of data. Also holds the usage, in `znodes` and `bytes`, because the
/// servers write it in the same text format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Limits {
    znodes: Option<i64>,
    bytes: Option<i64>,
    hard_znodes: Option<i64>,
    hard_bytes: Option<i64>,
}

/// Output of the commands about quotas.
#[derive(Debug, Serialize)]
struct QuotaDocument<'a> {
    path: &'a str,
    znodes: BoundsDocument,
    bytes: BoundsDocument,
    /// `false` if the servers do not enforce the hard limits; otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    hard_limits_enforced: Option<bool>,
}

/// `null` stands for no limit, or for an unknown usage.
#[derive(Debug, Serialize)]
struct BoundsDocument {
    used: Option<i64>,
    soft: Option<i64>,
    hard: Option<i64>,
}

impl Limits {
    /// Parses ZooKeeper's text. An invalid number means no limit, as for the servers.
    fn parse(text: &[u8]) -> Limits {
        let mut limits = Limits::default();
        for pair in std::str::from_utf8(text).unwrap_or_default().split([',', ';']) {
            let (key, value) = pair.split_once('=').unwrap_or_default();
            let limit = value.trim_end_matches('=').parse().ok().filter(|limit| *limit > NO_LIMIT);
            match key {
                "count" => limits.znodes = limit,
                "bytes" => limits.bytes = limit,
                "countHardLimit" => limits.hard_znodes = limit,
                "byteHardLimit" => limits.hard_bytes = limit,
                _ => {}
            }
        }
        limits
    }

    /// Formats ZooKeeper's text. The `=` after the soft limits ends them for ZooKeeper before 3.7, which has no hard
    /// limits.
    fn to_text(self) -> String {
        let [znodes, bytes, hard_znodes, hard_bytes] =
            [self.znodes, self.bytes, self.hard_znodes, self.hard_bytes].map(|limit| limit.unwrap_or(NO_LIMIT));
        let soft = format!("count={znodes},bytes={bytes}");
        match (self.hard_znodes, self.hard_bytes) {
            (None, None) => soft,
            _ => format!("{soft}=;byteHardLimit={hard_bytes};countHardLimit={hard_znodes}"),
        }
    }

    fn document(self, path: &str, used: Limits) -> QuotaDocument<'_> {
        QuotaDocument {
            path,
            znodes: BoundsDocument { used: used.znodes, soft: self.znodes, hard: self.hard_znodes },
            bytes: BoundsDocument { used: used.bytes, soft: self.bytes, hard: self.hard_bytes },
            hard_limits_enforced: None,
        }
    }
}

/// The quota of a subtree.
struct Quota {
    /// A client without a chroot, since the znodes of quotas are outside of every chroot.
    client: Client,
    /// Absolute path of the subtree's top znode: it includes the chroot.
    path: String,
    limits_path: String,
    stats_path: String,
}

impl Quota {
    /// # Errors
    /// The servers support no quota of the root.
    fn of(client: &Client, path: &str) -> Result<Quota, Failure> {
        let (client, path) = client.outside_chroot(path);
        if path == "/" {
            return Err(Failure::Usage("the root cannot have a quota: choose another znode".to_owned()));
        }
        let znode = |name| format!("{TOP}{path}/{name}");
        Ok(Quota { limits_path: znode(LIMITS), stats_path: znode(STATS), client, path })
    }

    /// Returns the limits and their mzxid; `None` if there is no quota.
    async fn read(&self) -> Result<Option<(Limits, u64)>, Error> {
        match self.client.get(&self.limits_path).await {
            Ok(znode) => Ok(Some((Limits::parse(znode.data.as_deref().unwrap_or_default()), znode.stat.mzxid))),
            Err(error) if error.reason() == Reason::NoNode => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Deletes the limits and the usage, and then the parents that have become empty.
    async fn delete(&self, mzxid: u64) -> Result<(), Error> {
        self.client.delete(&self.limits_path).mzxid(mzxid).await?;
        let mut next = Some(self.stats_path.as_str());
        while let Some(path) = next.filter(|path| *path != TOP) {
            match self.client.delete(path).await {
                Err(error) if error.maybe_applied() => return Err(error),
                Err(error) if error.reason() == Reason::NotEmpty => break,
                Err(error) if error.reason() != Reason::NoNode => return Err(error),
                _ => next = path.rsplit_once('/').map(|(parent, _)| parent),
            }
        }
        Ok(())
    }

    /// Returns the failure of a command that needs an existing quota.
    fn missing(&self) -> Failure {
        Error::new(Reason::NoNode, format!("{} has no quota", self.path)).into()
    }
}

impl SetQuota {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        if [self.znodes, self.bytes, self.hard_znodes, self.hard_bytes].iter().all(Option::is_none) {
            return Err(Failure::Usage("no limit is given: use -n, -N, -b or -B".to_owned()));
        }
        match client.exists(&self.path).await {
            Ok(found) if found.stat.is_none() => {
                return Err(Error::new(Reason::NoNode, format!("{}: there is no such znode", self.path)).into());
            }
            // Operators may limit what they cannot read.
            Err(error) if error.reason() != Reason::NoAuth => return Err(error.into()),
            _ => {}
        }
        let quota = Quota::of(client, &self.path)?;
        let found = quota.read().await?;
        let limits = self.apply_to(found.map(|(limits, _)| limits).unwrap_or_default());
        let text = limits.to_text();
        match found {
            Some((_, mzxid)) => {
                quota.client.set(&quota.limits_path, text).mzxid(mzxid).await?;
            }
            None => {
                // The znode with the usage comes first: without the limits, it has no effect.
                match quota.client.create(&quota.stats_path, Limits::default().to_text()).parents().await {
                    Err(error) if error.reason() != Reason::NodeExists => return Err(error.into()),
                    _ => quota.client.create(&quota.limits_path, text).await?,
                };
            }
        }
        if printer.is_json() {
            return print(&quota, limits, printer).await;
        }
        Ok(())
    }

    /// Returns the limits after this change.
    fn apply_to(&self, before: Limits) -> Limits {
        let limit = |new: Option<i64>, old| new.map_or(old, |new| Some(new).filter(|limit| *limit > NO_LIMIT));
        Limits {
            znodes: limit(self.znodes, before.znodes),
            bytes: limit(self.bytes, before.bytes),
            hard_znodes: limit(self.hard_znodes, before.hard_znodes),
            hard_bytes: limit(self.hard_bytes, before.hard_bytes),
        }
    }
}

impl ListQuota {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let Some(path) = &self.path else { return list_all(client, printer).await };
        let quota = Quota::of(client, path)?;
        let (limits, _) = quota.read().await?.ok_or_else(|| quota.missing())?;
        print(&quota, limits, printer).await
    }
}

impl DelQuota {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let quota = Quota::of(client, &self.path)?;
        let (limits, mzxid) = quota.read().await?.ok_or_else(|| quota.missing())?;
        let remaining = self.remaining(limits);
        if remaining == Limits::default() {
            quota.delete(mzxid).await?;
        } else {
            quota.client.set(&quota.limits_path, remaining.to_text()).mzxid(mzxid).await?;
        }
        if printer.is_json() {
            return print(&quota, remaining, printer).await;
        }
        Ok(())
    }

    /// Returns the limits that remain. Without options, all limits are removed.
    fn remaining(&self, limits: Limits) -> Limits {
        if !(self.znodes || self.bytes || self.hard_znodes || self.hard_bytes) {
            return Limits::default();
        }
        Limits {
            znodes: if self.znodes { None } else { limits.znodes },
            bytes: if self.bytes { None } else { limits.bytes },
            hard_znodes: if self.hard_znodes { None } else { limits.hard_znodes },
            hard_bytes: if self.hard_bytes { None } else { limits.hard_bytes },
        }
    }
}

/// Returns the usage; empty if the usage znode does not exist.
async fn read_usage(quota: &Quota) -> Result<Limits, Error> {
    match quota.client.get(&quota.stats_path).await {
        Ok(znode) => Ok(Limits::parse(znode.data.as_deref().unwrap_or_default())),
        Err(error) if error.reason() == Reason::NoNode => Ok(Limits::default()),
        Err(error) => Err(error),
    }
}

/// Returns whether the servers refuse writes that exceed hard limits. `None` if the quota has no hard limit, or if the
/// servers' setting is unknown, for example because the caller may not read the status of a server.
async fn read_enforcement(quota: &Quota, limits: Limits) -> Option<bool> {
    match limits.hard_znodes.or(limits.hard_bytes) {
        Some(_) => quota.client.enforces_quotas().await.ok()?,
        None => None,
    }
}

async fn list_all(client: &Client, printer: &mut Printer) -> Result<(), Failure> {
    let (top, _) = client.outside_chroot("/");
    let mut tree = top.stream_tree(TOP).await?;
    let mut paths = Vec::new();
    while let Some(node) = tree.next().await {
        let node = node?;
        let path = node.path.strip_prefix(TOP).and_then(|path| path.strip_suffix(LIMITS)?.strip_suffix('/'));
        paths.extend(path.filter(|path| !path.is_empty()).map(str::to_owned));
    }
    paths.sort_unstable();
    for path in paths {
        let quota = Quota::of(&top, &path)?;
        // The quota may have been deleted meanwhile.
        if let Some((limits, _)) = quota.read().await? {
            print(&quota, limits, printer).await?;
        }
    }
    Ok(())
}

async fn print(quota: &Quota, limits: Limits, printer: &mut Printer) -> Result<(), Failure> {
    let is_enforced = read_enforcement(quota, limits).await;
    let document = QuotaDocument {
        hard_limits_enforced: is_enforced.filter(|is_enforced| !is_enforced),
        ..limits.document(&quota.path, read_usage(quota).await?)
    };
    if printer.is_json() {
        return printer.json(&document);
    }
    printer.line(&quota.path)?;
    for (what, bounds) in [("znodes", &document.znodes), ("bytes", &document.bytes)] {
        printer.line(&format!("  {what:<6}  {}", bounds.to_text(is_enforced)))?;
    }
    if is_enforced == Some(false) {
        printer.line("  hard limits are not enforced: set enforce_quotas (in zoo.cfg enforceQuota) on all servers")?;
    }
    Ok(())
}

impl BoundsDocument {
    /// `is_enforced` is the result of [`read_enforcement`].
    fn to_text(&self, is_enforced: Option<bool>) -> String {
        let used = self.used.map_or("?".to_owned(), |used| used.to_string());
        let limit = |name, limit: Option<i64>| limit.map(|limit| format!(", {name} {limit}"));
        let is_exceeded = self.hard.is_some_and(|hard| self.used > Some(hard));
        let remark = is_exceeded.then(|| match is_enforced {
            Some(_) => " (exceeded)".to_owned(),
            None => " (exceeded: not enforced by the servers, or set below the usage)".to_owned(),
        });
        let bounds: String =
            [limit("soft limit", self.soft), limit("hard limit", self.hard), remark].into_iter().flatten().collect();
        format!("{used} used{}", if bounds.is_empty() { ", no limit".to_owned() } else { bounds })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_have_zookeepers_format() {
        let check = |limits: Limits, text: &str| {
            assert_eq!(limits.to_text(), text);
            assert_eq!(Limits::parse(text.as_bytes()), limits, "{text}");
        };
        check(Limits { znodes: Some(5), ..Limits::default() }, "count=5,bytes=-1");
        check(
            Limits { bytes: Some(7), hard_znodes: Some(0), ..Limits::default() },
            "count=-1,bytes=7=;byteHardLimit=-1;countHardLimit=0",
        );
        assert_eq!(Limits::parse(b"\xff"), Limits::default());
    }

    #[test]
    fn root_cannot_have_a_quota() {
        let client = Client::builder().build();
        let failure = Quota::of(&client, "/").err().expect("refused");
        assert_eq!((failure.code(), failure.to_string().starts_with("the root cannot have a quota")), (2, true));
        assert!(Quota::of(&client, "/app").is_ok());
    }

    #[test]
    fn unselected_limits_stay() {
        let before = Limits { znodes: Some(1), bytes: Some(2), hard_znodes: Some(3), hard_bytes: None };
        let set = SetQuota {
            znodes: None,
            bytes: Some(NO_LIMIT),
            hard_znodes: Some(9),
            hard_bytes: None,
            path: String::new(),
        };
        assert_eq!(set.apply_to(before), Limits { bytes: None, hard_znodes: Some(9), ..before });
        let delete =
            |znodes, bytes| DelQuota { znodes, bytes, hard_znodes: false, hard_bytes: false, path: String::new() };
        assert_eq!(delete(true, false).remaining(before), Limits { znodes: None, ..before });
        assert_eq!(delete(false, false).remaining(before), Limits::default());
    }

    #[test]
    fn limits_and_usage_are_described() {
        let text = |used, soft, hard| BoundsDocument { used, soft, hard }.to_text(Some(true));
        assert_eq!(text(Some(3), Some(5), Some(9)), "3 used, soft limit 5, hard limit 9");
        assert_eq!(text(None, None, None), "? used, no limit");
        assert_eq!(text(Some(3), None, Some(2)), "3 used, hard limit 2 (exceeded)");
        let unknown = BoundsDocument { used: Some(3), soft: None, hard: Some(2) }.to_text(None);
        assert_eq!(unknown, "3 used, hard limit 2 (exceeded: not enforced by the servers, or set below the usage)");
    }
}
