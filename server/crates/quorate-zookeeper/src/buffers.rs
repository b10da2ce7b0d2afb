//! `Buffers`: the read and write buffers of a thread. The connections of the thread use them one after another, so that
//! thousands of idle connections need no buffers.

use std::cell::Cell;

use quorate_replica::Delivery;

use crate::output::Output;

/// Read size, larger than the outstanding requests of most clients.
pub(super) const READ_BYTES: usize = 64 * 1024;

/// Maximum capacity that is kept for the next connection.
const KEPT_BYTES: usize = 4 * READ_BYTES;

thread_local! {
    static BUFFERS: Cell<Option<Box<Buffers>>> = const { Cell::new(None) };
}

pub(super) struct Buffers {
    pub(super) read: Box<[u8]>,
    /// Replies to be written. Empty between connections.
    pub(super) output: Output,
    /// Deliveries of the outbox. Empty between connections.
    pub(super) deliveries: Vec<Delivery>,
}

impl Buffers {
    /// Passes the buffers to `run`.
    pub(super) fn with<T>(run: impl FnOnce(&mut Buffers) -> T) -> T {
        let mut buffers = BUFFERS.take().unwrap_or_else(|| Box::new(Buffers::new()));
        let result = run(&mut buffers);
        debug_assert!(buffers.output.is_empty() && buffers.deliveries.is_empty(), "the buffers must be left empty");
        if buffers.output.encoded.capacity() <= KEPT_BYTES {
            BUFFERS.set(Some(buffers));
        }
        result
    }

    fn new() -> Buffers {
        let read = vec![0; READ_BYTES].into_boxed_slice();
        Buffers { read, output: Output::default(), deliveries: Vec::new() }
    }
}
