//! Quotas. The usage is computed anew for each request.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_types::{Code, Error, path};

use super::{Model, error};

/// The hard limits of a quota.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    znodes: Option<usize>,
    bytes: Option<usize>,
}

impl Model {
    /// All quotas, by the path that they limit.
    pub(super) fn find_quotas(&self) -> BTreeMap<String, Limits> {
        let parse = |(path, znode): (&String, &super::ModelZnode)| {
            let top = path.strip_prefix("/zookeeper/quota")?.strip_suffix("/zookeeper_limits")?;
            let text = String::from_utf8_lossy(znode.data.as_deref().unwrap_or_default()).into_owned();
            let limit = |key: &str| {
                let pair = text.split([',', ';']).rfind(|pair| pair.starts_with(key))?;
                pair[key.len()..].parse().ok()
            };
            let limits = Limits { znodes: limit("countHardLimit="), bytes: limit("byteHardLimit=") };
            (!top.is_empty()).then(|| (top.to_owned(), limits))
        };
        self.znodes.iter().filter_map(parse).collect()
    }

    /// Number of znodes at and below `top`, and the bytes of their data.
    fn usage(&self, top: &str) -> (usize, usize) {
        let counted = self.znodes.iter().filter(|(path, _)| path::is_at_or_below(path, top));
        let bytes = counted.clone().map(|(_, znode)| znode.data.as_ref().map_or(0, Bytes::len)).sum();
        (counted.count(), bytes)
    }

    /// Checks the quota with the longest path at or above `path`: does it allow `new_znodes` more znodes, and this data
    /// in place of the current data at `path`?
    pub(super) fn check_quota(&self, path: &str, new_znodes: usize, data: Option<&Bytes>) -> Result<(), Error> {
        let quotas = self.quotas.iter().filter(|(top, _)| path::is_at_or_below(path, top));
        let Some((top, limits)) = quotas.max_by_key(|(top, _)| top.len()) else { return Ok(()) };
        let before = self.znodes.get(path).and_then(|znode| znode.data.as_ref()).map_or(0, Bytes::len);
        let after = data.map_or(0, Bytes::len);
        let (znodes, bytes) = self.usage(top);
        let too_many = new_znodes > 0 && limits.znodes.is_some_and(|limit| znodes + new_znodes > limit);
        let too_long = after > before && limits.bytes.is_some_and(|limit| bytes - before + after > limit);
        if too_many || too_long { Err(error(Code::QuotaExceeded)) } else { Ok(()) }
    }

    /// The data that a read of a znode returns: the usage for a `zookeeper_stats` that has a sibling
    /// `zookeeper_limits`, the stored data for all other znodes.
    pub(super) fn readable_data(&self, path: &str) -> Option<Bytes> {
        let limits_path = path.strip_suffix("/zookeeper_stats").map(|parent| format!("{parent}/zookeeper_limits"));
        let top = path.strip_prefix("/zookeeper/quota").and_then(|top| top.strip_suffix("/zookeeper_stats"));
        match (top, limits_path) {
            (Some(top), Some(limits_path)) if !top.is_empty() && self.znodes.contains_key(&limits_path) => {
                let (znodes, bytes) = self.usage(top);
                Some(Bytes::from(format!("count={znodes},bytes={bytes}")))
            }
            _ => self.znodes[path].data.clone(),
        }
    }
}
