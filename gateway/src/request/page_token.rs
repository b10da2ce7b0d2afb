//! Page tokens: the start of the next page of a listing, opaque to clients.
//!
//! A token is not a secret: the servers authorize each listing. Each token has a checksum, so that a token that was
//! mistyped, truncated or made for another znode is rejected instead of skipping children silently. A token depends on
//! no state or key of a gateway, so all gateways accept it.

use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::problem::Problem;

/// Version of the token format. Tokens of other versions are rejected.
const VERSION: u64 = 1;
const CHECKSUM_BYTES: usize = 8;

/// Returns the token for the page of `parent`'s children after `last`. For a list of other resources than znodes,
/// `parent` is the URL of the list.
pub(crate) fn encode(parent: &str, last: &str) -> String {
    let mut bytes = Vec::with_capacity(CHECKSUM_BYTES + last.len());
    bytes.extend_from_slice(&checksum(parent, last));
    bytes.extend_from_slice(last.as_bytes());
    URL_SAFE_NO_PAD.encode(bytes)
}

/// Returns the name after which the page begins, if `token` belongs to `parent`.
pub(crate) fn decode(parent: &str, token: &str) -> Option<String> {
    let bytes = URL_SAFE_NO_PAD.decode(token).ok()?;
    let (sum, name) = bytes.split_at_checked(CHECKSUM_BYTES)?;
    let name = std::str::from_utf8(name).ok()?;
    (sum == checksum(parent, name)).then(|| name.to_owned())
}

/// As [`encode`], for a list that is ordered by a zxid or by another id.
pub(crate) fn encode_id(list: &str, last: impl Into<u128>) -> String {
    encode(list, &last.into().to_string())
}

/// Returns the id after which the page of `list` begins.
pub(crate) fn decode_id<Id: FromStr>(list: &str, token: &str) -> Result<Id, Problem> {
    let id = decode(list, token).and_then(|id| id.parse().ok());
    id.ok_or_else(|| Problem::bad_arguments("invalid page_token: send the next_page_token of a page of this list"))
}

fn checksum(parent: &str, name: &str) -> [u8; CHECKSUM_BYTES] {
    let seed = xxh3_64_with_seed(parent.as_bytes(), VERSION);
    xxh3_64_with_seed(name.as_bytes(), seed).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_round_trips() {
        for name in ["a", "", "lock-0000000007", "ü/漢", &"x".repeat(4096)] {
            assert_eq!(decode("/parent", &encode("/parent", name)).as_deref(), Some(name));
        }
    }

    #[test]
    fn token_of_another_znode_is_rejected() {
        assert_eq!(decode("/other", &encode("/parent", "a")), None);
    }

    #[test]
    fn tampered_token_is_rejected() {
        let token = encode("/parent", "child-7");
        for at in 0..token.len() {
            let mut bytes = token.clone().into_bytes();
            bytes[at] = if bytes[at] == b'A' { b'B' } else { b'A' };
            let tampered = String::from_utf8(bytes).unwrap();
            assert_eq!(decode("/parent", &tampered), None, "byte {at}");
            assert_eq!(decode("/parent", &token[..at]), None, "cut to {at}");
        }
        for text in ["", "!", "AAAA", "ä", &format!("{token}="), &format!("{token}A")] {
            assert_eq!(decode("/parent", text), None, "{text:?}");
        }
    }
}
