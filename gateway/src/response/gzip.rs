//! `Gzip`: compresses a body chunk by chunk (RFC 1952).
//!
//! A compressor takes 300 KiB, which a slow client must not hold. So no chunk refers to earlier ones, and all bodies of
//! a thread use the same compressor.

use std::cell::RefCell;

use bytes::Bytes;
use flate2::{Compress, Compression, Crc, FlushCompress};

/// Deflate at its fastest level, without a name, a time or an operating system.
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 4, 0xff];

/// More than the header, the trailer and the ends of blocks take.
const FRAMING_BYTES: usize = 128;

thread_local! {
    // The fastest level already achieves most of the reduction. Higher levels would delay other requests more.
    static COMPRESSOR: RefCell<Compress> = RefCell::new(Compress::new(Compression::fast(), false));
}

#[derive(Default)]
pub(super) struct Gzip {
    checksum: Crc,
    has_begun: bool,
}

impl Gzip {
    /// The client can decode the result without the next chunk.
    pub(super) fn compress(&mut self, chunk: &[u8], is_last: bool) -> Bytes {
        // A byte takes at most nine bits.
        let mut out = Vec::with_capacity(chunk.len() + chunk.len() / 8 + FRAMING_BYTES);
        if !std::mem::replace(&mut self.has_begun, true) {
            out.extend_from_slice(&HEADER);
        }
        COMPRESSOR.with_borrow_mut(|compressor| {
            compressor.reset();
            let flush = if is_last { FlushCompress::Finish } else { FlushCompress::Sync };
            loop {
                let rest = &chunk[compressor.total_in() as usize..];
                compressor.compress_vec(rest, &mut out, flush).expect("all bytes can be compressed");
                if out.len() < out.capacity() && compressor.total_in() == chunk.len() as u64 {
                    break;
                }
                out.reserve(FRAMING_BYTES);
            }
        });
        self.checksum.update(chunk);
        if is_last {
            out.extend([self.checksum.sum(), self.checksum.amount()].into_iter().flat_map(u32::to_le_bytes));
        }
        // A connection takes many chunks if they are short.
        out.shrink_to_fit();
        out.into()
    }
}
