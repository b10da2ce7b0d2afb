//! Data: text if it is valid UTF-8, otherwise base64.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::StatDocument;

/// The encoding of data in JSON.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Encoding {
    /// The text itself, in UTF-8.
    #[default]
    Utf8,
    /// Base64 with the standard alphabet and padding.
    Base64,
}

impl Encoding {
    /// Decodes the text of a document.
    pub fn decode(self, text: String) -> Result<Bytes, base64::DecodeError> {
        match self {
            Encoding::Utf8 => Ok(Bytes::from(text)),
            Encoding::Base64 => STANDARD.decode(text).map(Bytes::from),
        }
    }
}

/// Returns the data for JSON and its encoding; `None` for null data. Text for which `is_short` is false is encoded as
/// base64, too.
pub fn data_text(data: Option<&Bytes>, is_short: impl FnOnce(&str) -> bool) -> (Option<Cow<'_, str>>, Encoding) {
    let Some(bytes) = data else { return (None, Encoding::Utf8) };
    match std::str::from_utf8(bytes) {
        Ok(text) if is_short(text) => (Some(Cow::Borrowed(text)), Encoding::Utf8),
        _ => (Some(Cow::Owned(STANDARD.encode(bytes))), Encoding::Base64),
    }
}

/// A znode with its data and metadata.
#[derive(Serialize, ToSchema)]
#[schema(as = Znode)]
pub struct ZnodeDocument<'a> {
    /// The path of the znode.
    #[schema(example = "/app/config")]
    pub path: &'a str,
    /// The data, in the given `encoding`; null for null data, which differs from empty data.
    #[schema(value_type = Option<String>, required, example = "hello")]
    pub data: Option<Cow<'a, str>>,
    /// Encoding of `data`: `utf8` for text, otherwise `base64`.
    pub encoding: Encoding,
    /// The metadata.
    pub stat: StatDocument,
}

#[cfg(test)]
mod tests {
    use quorate_client::Stat;

    use super::*;

    #[test]
    fn data_survives_json() {
        for (data, expected) in [
            (None, (None, Encoding::Utf8)),
            (Some(&b""[..]), (Some(""), Encoding::Utf8)),
            (Some("\u{fc}\n".as_bytes()), (Some("\u{fc}\n"), Encoding::Utf8)),
            (Some(b"\x01\x02"), (Some("\x01\x02"), Encoding::Utf8)),
            (Some(b"\xff\x00"), (Some("/wA="), Encoding::Base64)),
        ] {
            let bytes = data.map(Bytes::from_static);
            let (text, encoding) = data_text(bytes.as_ref(), |_| true);
            assert_eq!((text.as_deref(), encoding), expected);
            assert_eq!(text.map(|text| encoding.decode(text.into_owned())), bytes.map(Ok));
        }
        assert!(Encoding::Base64.decode("?".to_owned()).is_err());
        assert_eq!(data_text(Some(&Bytes::from("a")), |_| false), (Some("YQ==".into()), Encoding::Base64));
    }

    #[test]
    fn json_of_a_znode_is_stable() {
        let stat = Stat {
            czxid: 0x1_0000_0002,
            mzxid: 0x1_0000_0003,
            pzxid: 0x1_0000_0002,
            mtime_ms: 1_795_252_115_120,
            version: 1,
            data_length: 2,
            ..Stat::default()
        };
        let data = Some("hi".into());
        let encoding = Encoding::Utf8;
        let document = ZnodeDocument { path: "/a", data, encoding, stat: StatDocument::from(&stat) };
        let expected = concat!(
            r#"{"path":"/a","data":"hi","encoding":"utf8","stat":{"czxid":"0x100000002","mzxid":"0x100000003","#,
            r#""pzxid":"0x100000002","ctime":"1970-01-01T00:00:00.000Z","ctime_ms":0,"#,
            r#""mtime":"2026-11-21T09:08:35.120Z","mtime_ms":1795252115120,"version":1,"cversion":0,"aversion":0,"#,
            r#""ephemeral_owner":null,"data_length":2,"num_children":0}}"#
        );
        assert_eq!(serde_json::to_string(&document).expect("json"), expected);
    }
}
