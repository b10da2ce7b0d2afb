//! JSON documents of results that the HTTP API does not have in the same form: see `quorate-json` for the others.

use std::borrow::Cow;

use bytes::Bytes;
use quorate_client::{CreateMode, Event, Stat};
use quorate_json::{Encoding, Hex, Mode, PreviousDocument, StatDocument, ZnodeDocument};
use serde::Serialize;

/// Formats a 64-bit id.
pub(crate) fn hex(id: u64) -> String {
    Hex(id).to_string()
}

/// Parses an id from the command line: hexadecimal after `0x`, otherwise decimal.
///
/// # Errors
/// A message that shows the format.
pub fn parse_id(text: &str) -> Result<u64, String> {
    let parsed = match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16),
        None => text.parse(),
    };
    parsed.map_err(|_| format!("`{text}` is not an id: write it as 0x100000002, or as 4294967298"))
}

/// Returns the data for JSON and its encoding; `None` for null data.
pub(crate) fn data_text(data: Option<&Bytes>) -> (Option<Cow<'_, str>>, Encoding) {
    quorate_json::data_text(data, |_| true)
}

/// Returns a znode with data: output of `get` and `tree --data`.
pub(crate) fn znode_document<'a>(path: &'a str, data: Option<&'a Bytes>, stat: &Stat) -> ZnodeDocument<'a> {
    let (data, encoding) = data_text(data);
    ZnodeDocument { path, data, encoding, stat: StatDocument::from(stat) }
}

/// A znode without data: output of `create`, `set`, `stat`, `setAcl`, `ls -R -s` and `tree`.
#[derive(Debug, Serialize)]
pub(crate) struct ZnodeStatDocument<'a> {
    pub(crate) path: &'a str,
    /// Whether `set` has created the znode; `None` for other commands.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) created: Option<bool>,
    pub(crate) stat: StatDocument,
}

/// A document of a znode with its kind: output of `stat` and `tree`.
#[derive(Debug, Serialize)]
pub(crate) struct WithKind<D> {
    #[serde(flatten)]
    znode: D,
    /// `None` if it could not be read.
    mode: Option<Mode>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl_ms: Option<u64>,
}

impl<D> WithKind<D> {
    pub(crate) fn new(znode: D, mode: Option<CreateMode>) -> WithKind<D> {
        let (mode, ttl_ms) = mode.map(Mode::split).unzip();
        WithKind { znode, mode, ttl_ms: ttl_ms.flatten() }
    }
}

/// Output of `ls`.
#[derive(Debug, Serialize)]
pub(crate) struct ChildrenDocument<'a> {
    pub(crate) path: &'a str,
    /// Names, sorted by their bytes.
    pub(crate) children: Vec<String>,
    /// Metadata of the parent.
    pub(crate) stat: StatDocument,
}

/// Output of `delete` and `deleteall`.
#[derive(Debug, Serialize)]
pub(crate) struct DeletedDocument<'a> {
    pub(crate) path: &'a str,
    pub(crate) deleted: u64,
}

/// A line of `watch`. `created`, `changed` and `deleted` are changes of a znode; `synced` ends an initial state;
/// `reset` means that previous lines are to be discarded.
#[derive(Debug, Serialize)]
pub(crate) struct EventDocument<'a> {
    pub(crate) event: &'a str,
    pub(crate) zxid: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) index: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) path: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) data: Option<Option<Cow<'a, str>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) encoding: Option<Encoding>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) previous: Option<PreviousDocument<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stat: Option<StatDocument>,
}

impl<'a> EventDocument<'a> {
    /// Creates a line about the watch itself, `synced` or `reset`.
    pub(crate) fn marker(event: &'a str, zxid: Option<u64>) -> EventDocument<'a> {
        EventDocument {
            event,
            zxid: zxid.map(hex),
            index: None,
            path: None,
            data: None,
            encoding: None,
            previous: None,
            stat: None,
        }
    }

    pub(crate) fn new(event: &'a Event, with_data: bool) -> EventDocument<'a> {
        let (data, encoding) = with_data.then(|| data_text(event.data.as_ref())).unzip();
        EventDocument {
            event: event.kind.as_str(),
            zxid: Some(hex(event.zxid)),
            index: Some(event.index),
            path: Some(&event.path),
            data,
            encoding,
            previous: event.previous_data.as_ref().map(|previous| PreviousDocument::new(data_text(Some(previous)))),
            stat: Some(StatDocument::from(&event.stat)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_survive_formatting() {
        assert_eq!(parse_id(&hex(0x1_0000_0002)), Ok(0x1_0000_0002));
        assert_eq!(parse_id("12"), Ok(12));
        assert!(parse_id("0x").is_err() && parse_id("x").is_err());
    }
}
