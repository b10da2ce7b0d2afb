//! The holders of a lock.

use std::borrow::Cow;

use quorate_client::{Holder, Holders};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Encoding, Hex, data_text};

/// Whom a contender for a lock waits for. `exclusive` waits for all earlier contenders. `read` shares the lock with other
/// readers. `write` is as `exclusive`, for locks that Curator's `InterProcessReadWriteLock` also uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum LockMode {
    /// The only holder.
    #[default]
    Exclusive,
    /// One of several holders.
    Read,
    /// The only holder, under the name that Curator's readers respect.
    Write,
}

impl From<LockMode> for quorate_client::LockMode {
    fn from(mode: LockMode) -> quorate_client::LockMode {
        match mode {
            LockMode::Exclusive => quorate_client::LockMode::Exclusive,
            LockMode::Read => quorate_client::LockMode::Read,
            LockMode::Write => quorate_client::LockMode::Write,
        }
    }
}

/// Who holds a lock, or leads an election.
#[derive(Serialize, ToSchema)]
#[schema(as = LockHolders)]
pub struct HoldersDocument<'a> {
    /// The zxid of the state that the document shows.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// In the order of the queue: none, one, or up to 1,000 readers.
    holders: Vec<HolderDocument<'a>>,
    /// Number of further readers that hold the lock.
    #[schema(example = 0)]
    more_holders: u32,
    /// Number of contenders that wait.
    #[schema(example = 2)]
    waiting: u32,
    /// Names these holders. Send it as `from` to wait for others.
    // Only the HTTP API has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = String, required, example = "5f1d8c1e09a3b7c2")]
    pub next: Option<String>,
}

/// A contender that holds a lock.
#[derive(Serialize, ToSchema)]
#[schema(as = LockHolder)]
struct HolderDocument<'a> {
    /// Its znode.
    #[schema(example = "/report/_c_01000001-0000-0002-0000-000000000001-lock-0000000000")]
    path: &'a str,
    /// How it holds the lock.
    mode: LockMode,
    /// Its fencing token, a decimal number; null if you may not read its znode.
    #[schema(required, example = "4294967299", pattern = "^[0-9]+$")]
    token: Option<String>,
    /// Its data, in the given `encoding`. Null if it has none, if you may not read its znode, or if the holders together
    /// have more than 1 MiB.
    #[schema(value_type = Option<String>, required, example = "10.0.0.7:80")]
    data: Option<Cow<'a, str>>,
    /// Encoding of `data`: `utf8` for text, otherwise `base64`.
    encoding: Encoding,
    /// Its session; null if you may not read its znode.
    #[schema(value_type = Option<String>, required, example = "0x100000100000002")]
    session_id: Option<Hex>,
}

impl<'a> From<&'a Holders> for HoldersDocument<'a> {
    fn from(state: &'a Holders) -> HoldersDocument<'a> {
        HoldersDocument {
            zxid: Hex(state.zxid),
            holders: state.holders.iter().map(HolderDocument::from).collect(),
            more_holders: state.more_holders,
            waiting: state.waiting,
            next: None,
        }
    }
}

impl<'a> From<&'a Holder> for HolderDocument<'a> {
    fn from(holder: &'a Holder) -> HolderDocument<'a> {
        let (data, encoding) = data_text(holder.data.as_ref(), |_| true);
        HolderDocument {
            path: &holder.path,
            mode: match holder.mode {
                quorate_client::LockMode::Exclusive => LockMode::Exclusive,
                quorate_client::LockMode::Read => LockMode::Read,
                quorate_client::LockMode::Write => LockMode::Write,
            },
            token: (holder.token != 0).then(|| holder.token.to_string()),
            data,
            encoding,
            session_id: (holder.session_id != 0).then_some(Hex(holder.session_id)),
        }
    }
}
