//! The text of a hold, in JSON and in the header `Quorate-Hold`.
//!
//! It has the secret of a session, so no error repeats it. It has a hash in place of the lock's path: a release at a
//! mistyped URL would otherwise succeed, and leave the lock held.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::{Buf as _, BufMut as _, Bytes};
use http::HeaderMap;
use quorate_client::{CallOptions, Hold, SessionCredential};
use xxhash_rust::xxh3::xxh3_64;

use crate::header;
use crate::problem::Problem;

/// A flag, the hash of the path, the sequence, and the session with its secret. Gateways of different releases run side by
/// side, so this layout has to stay valid.
const BYTES: usize = 1 + 8 + 8 + 8 + 16;

pub(super) fn encode(hold: &Hold) -> String {
    let mut bytes = vec![u8::from(hold.owns_session)];
    bytes.put_u64(xxh3_64(hold.path.as_bytes()));
    bytes.put_u64(hold.sequence);
    bytes.put_u64(hold.session.session_id);
    bytes.put_slice(&hold.session.secret);
    URL_SAFE_NO_PAD.encode(bytes)
}

fn decode(text: &str, path: String) -> Option<Hold> {
    let mut bytes = Bytes::from(URL_SAFE_NO_PAD.decode(text).ok().filter(|bytes| bytes.len() == BYTES)?);
    let owns_session = bytes.get_u8() == 1;
    let hash = bytes.get_u64();
    let sequence = bytes.get_u64();
    let session = SessionCredential { session_id: bytes.get_u64(), secret: bytes };
    (hash == xxh3_64(path.as_bytes())).then_some(Hold { path, session, sequence, owns_session })
}

/// Returns the attempt that a request names: by `Quorate-Hold`, or else by the session and the key in its `options`.
pub(super) fn read(path: String, headers: &HeaderMap, options: CallOptions) -> Result<Hold, Problem> {
    let text = header::read_single(headers, &header::HOLD).map_err(Problem::bad_arguments)?;
    match (text, options.session.zip(options.request_id)) {
        (Some(text), _) => decode(text, path).ok_or_else(|| {
            Problem::bad_arguments("invalid Quorate-Hold: send the `hold` from the response to a POST to this same URL")
        }),
        (None, Some((session, id))) => Ok(Hold { path, session, sequence: id.sequence, owns_session: false }),
        (None, None) => Err(Problem::bad_arguments(
            "the header Quorate-Hold is missing: send the `hold` from the response to the POST that took the lock, or \
             the session and the Idempotency-Key of that POST",
        )),
    }
}
