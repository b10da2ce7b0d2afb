//! `Quotas`: limits for subtrees, and their usage.
//!
//! A quota is an ordinary znode that clients write: `/zookeeper/quota/a/zookeeper_limits` limits `/a` and its
//! descendants, in ZooKeeper's format. The znode `zookeeper_stats` beside it shows the usage, which is computed from
//! the znodes and stored in [`Quotas`]. Only reads return the usage as the data of `zookeeper_stats`; events, walks and
//! snapshots contain the data that clients wrote.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::{Add, Sub};

use bytes::Bytes;
use quorate_types::path;

use crate::znode::{Znode, ZnodeId};
use crate::{Tree, reserved};

/// Suffix of the paths of znodes that set quotas.
const LIMITS: &str = "/zookeeper_limits";

/// Name of the znode that shows the usage.
const STATS: &str = "zookeeper_stats";

/// The size of a subtree, or a change of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Number of znodes, including the root of the subtree.
    pub znodes: i64,
    /// Length of all data.
    pub bytes: i64,
}

/// Limits on usage; `None` for no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaLimits {
    pub znodes: Option<i64>,
    pub bytes: Option<i64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quota {
    /// Exceeding these is only reported.
    pub soft: QuotaLimits,
    /// Changes that would exceed these are rejected, if the leader enforces quotas.
    pub hard: QuotaLimits,
    pub usage: Usage,
}

impl Usage {
    pub(crate) fn of(znode: &Znode) -> Usage {
        Usage { znodes: 1, bytes: znode.bytes().len() as i64 }
    }
}

impl Add for Usage {
    type Output = Usage;

    fn add(self, other: Usage) -> Usage {
        Usage { znodes: self.znodes + other.znodes, bytes: self.bytes + other.bytes }
    }
}

impl Sub for Usage {
    type Output = Usage;

    fn sub(self, other: Usage) -> Usage {
        Usage { znodes: self.znodes - other.znodes, bytes: self.bytes - other.bytes }
    }
}

impl QuotaLimits {
    /// Describes the limit that `usage`, the usage after `change`, would exceed. A change that adds nothing is allowed
    /// even above the limit.
    pub(crate) fn exceeded_by(&self, usage: Usage, change: Usage) -> Option<String> {
        let exceeds = |limit: &i64, used, more| more > 0 && used > *limit;
        let znodes = self.znodes.filter(|limit| exceeds(limit, usage.znodes, change.znodes));
        let bytes = self.bytes.filter(|limit| exceeds(limit, usage.bytes, change.bytes));
        let znodes = znodes.map(|limit| format!("{limit} znodes, not {}", usage.znodes));
        znodes.or_else(|| bytes.map(|limit| format!("{limit} bytes of data, not {}", usage.bytes)))
    }
}

impl Quota {
    /// Parses for example `count=10,bytes=-1=;countHardLimit=20`. Negative and invalid values mean no limit.
    fn parse(text: &[u8]) -> Quota {
        let mut quota = Quota::default();
        for pair in core::str::from_utf8(text).unwrap_or_default().split([',', ';']) {
            let (key, value) = pair.split_once('=').unwrap_or_default();
            // ZooKeeper adds a `=` for clients that know only the first two keys.
            let limit = value.trim_end_matches('=').parse().ok().filter(|limit: &i64| *limit >= 0);
            match key {
                "count" => quota.soft.znodes = limit,
                "bytes" => quota.soft.bytes = limit,
                "countHardLimit" => quota.hard.znodes = limit,
                "byteHardLimit" => quota.hard.bytes = limit,
                _ => {}
            }
        }
        quota
    }

    /// Whether the usage exceeds a soft or a hard limit. Even a hard limit can be exceeded, for example if the quota is
    /// newer than the znodes.
    #[must_use]
    pub fn is_exceeded(&self) -> bool {
        [self.soft, self.hard].iter().any(|limits| limits.exceeded_by(self.usage, self.usage).is_some())
    }
}

/// Quotas by the paths that they limit. The root cannot have a quota.
#[derive(Debug, Default)]
pub(crate) struct Quotas(BTreeMap<Arc<str>, Quota>);

impl Quotas {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the subtree at `top` itself has a quota.
    pub(crate) fn contains(&self, top: &str) -> bool {
        self.0.contains_key(top)
    }

    /// The quotas whose usage includes the znode at `path`, the nearest first.
    pub(crate) fn covering<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (&'a Arc<str>, &'a Quota)> {
        let first = if self.is_empty() { None } else { Some(path) };
        core::iter::successors(first, |path| path::parent(path)).filter_map(|path| self.0.get_key_value(path))
    }

    /// Adds a change of the znode at `path` to the usage of all quotas that cover the znode.
    pub(crate) fn add_usage(&mut self, path: &str, change: Usage) {
        let mut next = if self.is_empty() { None } else { Some(path) };
        while let Some(path) = next {
            if let Some(quota) = self.0.get_mut(path) {
                quota.usage = quota.usage + change;
            }
            next = path::parent(path);
        }
    }
}

/// The path for which the znode at `path` sets a quota; `None` if the znode does not set a quota.
pub(crate) fn target_of_limits(path: &str) -> Option<&str> {
    path.strip_prefix(reserved::QUOTA)?.strip_suffix(LIMITS).filter(|top| top.starts_with('/'))
}

/// The same for the znode that shows the usage, too.
pub(crate) fn target_of(path: &str) -> Option<&str> {
    let (top, name) = path.strip_prefix(reserved::QUOTA)?.rsplit_once('/')?;
    (top.starts_with('/') && [&LIMITS[1..], STATS].contains(&name)).then_some(top)
}

impl Tree {
    /// All quotas with the paths that they limit, sorted by path.
    pub fn quotas(&self) -> impl Iterator<Item = (&str, &Quota)> {
        self.quotas.0.iter().map(|(path, quota)| (&**path, quota))
    }

    /// Updates the quotas after the znode at `path` was created, changed or deleted. Counts the usage of a new quota.
    pub(crate) fn update_quota(&mut self, path: &str) {
        let Some(top) = target_of_limits(path) else { return };
        let Some(id) = self.lookup(path) else {
            self.quotas.0.remove(top);
            return;
        };
        let usage = self.quotas.0.get(top).map_or_else(|| self.subtree_usage(top), |quota| quota.usage);
        let quota = Quota { usage, ..Quota::parse(self.slab[id].bytes()) };
        self.quotas.0.insert(Arc::from(top), quota);
    }

    /// Reads all quotas of a loaded state.
    pub(crate) fn load_quotas(&mut self) {
        let mut paths = Vec::from([String::from(reserved::QUOTA)]);
        while let Some(path) = paths.pop() {
            let children = self.lookup(&path).and_then(|id| self.slab[id].children());
            let children = children.into_iter().flat_map(|children| children.iter());
            paths.extend(children.map(|child| path::join(&path, self.slab[child].name_str())));
            self.update_quota(&path);
        }
    }

    fn subtree_usage(&self, top: &str) -> Usage {
        let mut usage = Usage::default();
        let mut found: Vec<_> = self.lookup(top).into_iter().collect();
        while let Some(id) = found.pop() {
            let znode = &self.slab[id];
            usage = usage + Usage::of(znode);
            found.extend(znode.children().into_iter().flat_map(|children| children.iter()));
        }
        usage
    }

    /// The usage in ZooKeeper's format, which reads return instead of the data of a quota's `zookeeper_stats`. `None`
    /// for all other znodes.
    pub(crate) fn shown_usage(&self, id: ZnodeId) -> Option<Bytes> {
        if self.quotas.is_empty() {
            return None;
        }
        let znode = &self.slab[id];
        if znode.name() != STATS.as_bytes() {
            return None;
        }
        let target = self.path_of(znode.parent);
        let Usage { znodes, bytes } = self.quotas.0.get(target.strip_prefix(reserved::QUOTA)?)?.usage;
        Some(Bytes::from(format!("count={znodes},bytes={bytes}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_parsed_in_zookeepers_format() {
        let check = |text: &str, soft: [i64; 2], hard: [i64; 2]| {
            let limits = |[znodes, bytes]: [i64; 2]| {
                let limit = |limit: i64| Some(limit).filter(|limit| *limit >= 0);
                QuotaLimits { znodes: limit(znodes), bytes: limit(bytes) }
            };
            let expected = Quota { soft: limits(soft), hard: limits(hard), usage: Usage::default() };
            assert_eq!(Quota::parse(text.as_bytes()), expected, "{text}");
        };
        check("", [-1, -1], [-1, -1]);
        check("count=5,bytes=-1", [5, -1], [-1, -1]);
        check("count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=2", [-1, -1], [2, -1]);
        check("count=5,bytes=6=;byteHardLimit=7;countHardLimit=0", [5, 6], [0, 7]);
        check("countHardLimit=5,,byteHardLimit=6;other=7", [-1, -1], [5, 6]);
        check("count=,bytes,countHardLimit=many;=5", [-1, -1], [-1, -1]);
        assert_eq!(Quota::parse(b"count=\xff"), Quota::default());
    }

    #[test]
    fn quotas_are_set_only_by_zookeeper_limits() {
        let check = |path: &str, top| assert_eq!(target_of_limits(path), top, "{path}");
        check("/zookeeper/quota/a/b/zookeeper_limits", Some("/a/b"));
        check("/zookeeper/quota/zookeeper/quota/zookeeper_limits", Some("/zookeeper/quota"));
        check("/zookeeper/quota/zookeeper_limits", None);
        check("/zookeeper/quota/a/zookeeper_stats", None);
        check("/zookeeper/quota/a/my_zookeeper_limits", None);
        check("/zookeeper/quotas/a/zookeeper_limits", None);
        check("/a/zookeeper_limits", None);
    }
}
