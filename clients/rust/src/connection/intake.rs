//! `Intake`: lets a gateway limit the memory of what it receives from the servers.

use std::fmt;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate_proto::rpc::Response;

/// Longer messages have to be admitted. A server combines small events up to this length.
pub(super) const UNADMITTED_BYTES_MAX: usize = 64 * 1024;

/// Shorter values are copied.
pub(super) const SHARED_BYTES_MIN: usize = 4 * 1024;

/// For gateways: sees the large messages and values that arrive from a server in another process.
pub trait Intake: Send + Sync + 'static {
    /// Waits until a message of this length may be read. The result is dropped when its values are shared. The messages
    /// of a Channel do not wait, because they answer many callers.
    fn admit(&self, bytes: usize) -> BoxFuture<'static, Box<dyn Send + Sync>>;

    /// Reserves memory for a watch of a distant server, which may then send this much ahead. Without a reservation, the
    /// watch has a narrow window.
    fn reserve_window(&self, _bytes: usize) -> Option<Box<dyn fmt::Debug + Send + Sync>> {
        None
    }

    /// Returns equal bytes, which take the place of a large value.
    fn share(&self, value: &[u8]) -> Bytes;
}

impl dyn Intake {
    /// Replaces all values, so that none keeps the memory of the whole message.
    pub(super) fn take_values(&self, response: &mut Response) {
        response.visit_values(&mut |value| {
            *value = if value.len() < SHARED_BYTES_MIN { Bytes::copy_from_slice(value) } else { self.share(value) };
        });
    }
}

impl fmt::Debug for dyn Intake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Intake")
    }
}
