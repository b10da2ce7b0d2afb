//! `Put`: appends primitives to a buffer (`org.apache.jute.BinaryOutputArchive`).

use bytes::{BufMut, BytesMut};
use quorate_types::Stat;

use crate::Text;

/// The length of an encoded [`Stat`].
pub const STAT_BYTES: usize = 68;

/// The primitives of jute, except for numbers, which [`BufMut`] writes.
pub trait Put {
    fn put_bool(&mut self, value: bool);
    /// Writes the length, then the bytes. `None` is null.
    fn put_buffer(&mut self, buffer: Option<&[u8]>);
    fn put_text(&mut self, text: Text<'_>);
    /// Writes the number of the elements that follow. `None` is null.
    fn put_count(&mut self, count: Option<usize>);
    fn put_stat(&mut self, stat: &Stat);
}

impl Put for BytesMut {
    fn put_bool(&mut self, value: bool) {
        self.put_u8(value.into());
    }

    fn put_buffer(&mut self, buffer: Option<&[u8]>) {
        self.put_count(buffer.map(<[u8]>::len));
        self.put_slice(buffer.unwrap_or_default());
    }

    fn put_text(&mut self, text: Text<'_>) {
        self.put_buffer(text.0);
    }

    fn put_count(&mut self, count: Option<usize>) {
        // The cast is exact: a frame has less than 2 GiB.
        self.put_i32(count.map_or(-1, |count| count as i32));
    }

    fn put_stat(&mut self, stat: &Stat) {
        let mut bytes = [0; STAT_BYTES];
        let mut rest = bytes.as_mut_slice();
        rest.put_u64(stat.czxid.0);
        rest.put_u64(stat.mzxid.0);
        rest.put_i64(stat.ctime_ms);
        rest.put_i64(stat.mtime_ms);
        rest.put_i32(stat.version);
        rest.put_i32(stat.cversion);
        rest.put_i32(stat.aversion);
        rest.put_u64(stat.ephemeral_owner.0);
        rest.put_u32(stat.data_length);
        rest.put_u32(stat.num_children);
        rest.put_u64(stat.pzxid.0);
        self.put_slice(&bytes);
    }
}
