//! `ReceiveLimiter`: lets a gateway limit the memory of what it receives from the servers.

use std::fmt;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate_proto::rpc::Response;

/// A message up to this length is read without asking the limiter. A server combines small events into messages of up
/// to this length, so they never wait.
pub(super) const UNADMITTED_BYTES_MAX: usize = 64 * 1024;

/// A value of at least this length is shared with equal ones. A shorter one is copied, which is cheaper than a lookup.
pub(super) const SHARED_BYTES_MIN: usize = 4 * 1024;

/// A hook by which a gateway applies its flow control to the large messages and values that it receives from a server
/// in another process.
pub trait ReceiveLimiter: Send + Sync + 'static {
    /// Waits until the gateway has memory for a message of this length. The returned permit is held until the message
    /// is decoded. The client does not call this for a stream that carries the replies of many callers, because all of
    /// them would wait.
    fn admit(&self, bytes: usize) -> BoxFuture<'static, Box<dyn Send + Sync>>;

    /// Reserves memory for a watch of a distant server, so that its HTTP/2 stream can have a window of this size. With
    /// `None`, the stream keeps a narrow window, and is slower.
    fn reserve_window(&self, _bytes: usize) -> Option<Box<dyn fmt::Debug + Send + Sync>> {
        None
    }

    /// Returns bytes that are equal to `value`, and may share their memory with those of other readers.
    fn share(&self, value: &[u8]) -> Bytes;
}

impl dyn ReceiveLimiter {
    /// Replaces each value of a response by a copy or a shared one. A decoded value is a slice of the message's buffer,
    /// and would keep that whole buffer in memory.
    pub(super) fn take_values(&self, response: &mut Response) {
        response.visit_values(&mut |value| {
            *value = if value.len() < SHARED_BYTES_MIN { Bytes::copy_from_slice(value) } else { self.share(value) };
        });
    }
}

impl fmt::Debug for dyn ReceiveLimiter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ReceiveLimiter")
    }
}
