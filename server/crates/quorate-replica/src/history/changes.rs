//! `Changes`: the changes of one txn, just applied or read from the history.

use bytes::Bytes;
use quorate_types::{Acl, Change, ChangeKind, Event, SHARED_VALUE_BYTES, Zxid};

use super::segment::{Packed, PackedChange};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Changes<'a> {
    /// As the tree returned them.
    Applied(&'a [Change]),
    /// As stored in the history.
    Packed(Packed<'a>),
}

/// A change. The fields for matching watches are available directly; the others are unpacked on demand.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ChangeRef<'a> {
    pub(crate) kind: ChangeKind,
    pub(crate) path: &'a str,
    source: Source<'a>,
}

#[derive(Clone, Copy, Debug)]
enum Source<'a> {
    Applied(&'a Change),
    Packed(PackedChange<'a>),
}

impl<'a> Changes<'a> {
    #[inline]
    pub(crate) fn len(self) -> usize {
        match self {
            Changes::Applied(changes) => changes.len(),
            Changes::Packed(changes) => changes.len(),
        }
    }

    /// Returns the zxid of the txn if the txn has a single change and is read from the history.
    pub(crate) fn single_packed_txn(self) -> Option<Zxid> {
        match self {
            Changes::Applied(_) => None,
            Changes::Packed(changes) => changes.single_txn(),
        }
    }

    /// Panics if `at` is out of range.
    #[inline]
    pub(crate) fn get(self, at: usize) -> ChangeRef<'a> {
        match self {
            Changes::Applied(changes) => {
                let change = &changes[at];
                ChangeRef { kind: change.kind, path: &change.path, source: Source::Applied(change) }
            }
            Changes::Packed(changes) => {
                let change = changes.get(at);
                ChangeRef { kind: change.kind, path: change.path, source: Source::Packed(change) }
            }
        }
    }
}

impl<'a> ChangeRef<'a> {
    /// The znode's ACL at the time of the change.
    #[inline]
    pub(crate) fn acl(self) -> &'a Acl {
        match self.source {
            Source::Applied(change) => &change.acl,
            Source::Packed(change) => change.acl(),
        }
    }

    /// The parent's ACL, which decides who may receive changes of its children.
    #[inline]
    pub(crate) fn parent_acl(self) -> &'a Acl {
        match self.source {
            Source::Applied(change) => &change.parent_acl,
            Source::Packed(change) => change.parent_acl(),
        }
    }

    /// See [`Change::previous_acl`].
    #[inline]
    pub(crate) fn previous_acl(self) -> &'a Acl {
        match self.source {
            Source::Applied(change) => &change.previous_acl,
            Source::Packed(change) => change.previous_acl(),
        }
    }

    /// The event for a watch.
    #[inline]
    pub(crate) fn event(self, with_data: bool, with_previous_data: bool) -> Event {
        match self.source {
            Source::Packed(change) => change.event(with_data, with_previous_data),
            Source::Applied(change) => Event {
                kind: change.kind,
                zxid: change.zxid,
                index: change.index,
                path: change.path.clone(),
                stat: change.stat,
                // Small data is a part of a buffer with many records. Without a copy, an event that a slow client has
                // not read would keep the whole buffer allocated.
                data: match &change.data {
                    Some(data) if with_data && data.len() < SHARED_VALUE_BYTES => Some(Bytes::copy_from_slice(data)),
                    Some(data) if with_data => Some(data.clone()),
                    _ => None,
                },
                previous_data: if with_previous_data { change.previous_data.clone() } else { None },
            },
        }
    }
}
