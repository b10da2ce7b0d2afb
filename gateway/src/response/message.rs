//! `Message`: a response or a chunk of a stream, as text of its own with references to large values in between.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use quorate_json::Encoding;
use quorate_net::flow::{CHUNK_BYTES, SHARED_VALUE_BYTES, UNMETERED_BYTES};
use serde::Serialize;

use super::value::{Form, SPACE_BYTES_MIN, Value};
use crate::representation::data_text;

/// Stands for a large value in a document. It is recognized by its address, so no data can be mistaken for it.
static GAP: &str = "the place of a large value";

/// Enough for a stat, so that the text of a small document is allocated once.
pub(crate) const DOCUMENT_BYTES: usize = 512;

#[derive(Debug, Default)]
pub(crate) struct Message {
    parts: VecDeque<Part>,
    /// The encoded size of `parts`.
    parts_bytes: usize,
    /// The memory that only `parts` keep.
    own_bytes: usize,
    /// Follows the parts.
    tail: Vec<u8>,
}

#[derive(Debug)]
struct Part {
    unsent: Bytes,
    /// `None` for bytes that are sent as they are.
    value: Option<Arc<Value>>,
}

/// The large values that are left out of one document.
#[derive(Default)]
pub(crate) struct Values(RefCell<VecDeque<Arc<Value>>>);

impl Values {
    /// As [`data_text`], for [`Message::push_json_with`]. The calls must have the order of the document.
    pub(crate) fn text<'a>(&self, data: Option<&'a Bytes>) -> (Option<Cow<'a, str>>, Encoding) {
        let Some(large) = data.filter(|data| data.len() >= SHARED_VALUE_BYTES) else { return data_text(data) };
        let value = Value::in_json(large);
        let encoding = value.encoding();
        self.0.borrow_mut().push_back(value);
        (Some(Cow::Borrowed(GAP)), encoding)
    }
}

impl Message {
    /// The data of a znode, which all its readers share.
    pub(crate) fn shared(data: Bytes) -> Message {
        Message { own_bytes: 0, ..Message::own(data) }
    }

    pub(crate) fn own(bytes: Bytes) -> Message {
        let parts_bytes = bytes.len();
        let parts = [Part { unsent: bytes, value: None }].into();
        Message { parts, parts_bytes, own_bytes: parts_bytes, tail: Vec::new() }
    }

    /// The encoded size of what is left.
    pub(crate) fn len(&self) -> usize {
        self.parts_bytes + self.tail.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn own_bytes(&self) -> usize {
        self.own_bytes + self.tail.capacity()
    }

    /// Whether its own text or one of its values is above the unmetered allowance.
    pub(super) fn has_large_part(&self) -> bool {
        self.own_bytes() > UNMETERED_BYTES || self.parts.iter().any(|part| part.unsent.len() > UNMETERED_BYTES)
    }

    /// Counts the values, too, as memory of this message.
    pub(crate) fn unshare(&mut self) {
        self.own_bytes = self.own_bytes.max(self.parts_bytes);
    }

    /// The text after the last large value.
    pub(crate) fn tail(&mut self) -> &mut Vec<u8> {
        &mut self.tail
    }

    pub(crate) fn push(&mut self, text: &[u8]) {
        self.tail.extend_from_slice(text);
    }

    pub(crate) fn push_json(&mut self, document: &impl Serialize) {
        self.push_json_with(document, &Values::default());
    }

    /// Appends a document whose data is from [`Values::text`].
    pub(crate) fn push_json_with(&mut self, document: &impl Serialize, values: &Values) {
        self.tail.reserve(DOCUMENT_BYTES);
        serde_json::to_writer(GapFiller(self, values), document).expect("the document can be serialized");
        assert_eq!(values.0.borrow().len(), 0, "values without a place in the document");
    }

    #[cold]
    fn push_value(&mut self, values: &Values) {
        let value = values.0.borrow_mut().pop_front().expect("each gap has a value");
        self.close_tail();
        self.parts_bytes += value.encoded_bytes;
        self.parts.push_back(Part { unsent: value.data.clone(), value: Some(value) });
    }

    fn close_tail(&mut self) {
        if !self.tail.is_empty() {
            self.own_bytes = self.own_bytes();
            self.parts_bytes = self.len();
            self.parts.push_back(Part { unsent: std::mem::take(&mut self.tail).into(), value: None });
        }
    }

    /// Removes at most [`CHUNK_BYTES`]. Only with `may_slice` can the chunk keep more than itself in memory.
    pub(super) fn next_chunk(&mut self, may_slice: bool) -> Bytes {
        if self.parts.is_empty() && self.tail.len() <= CHUNK_BYTES {
            return std::mem::take(&mut self.tail).into();
        }
        self.close_tail();
        match self.parts.front_mut() {
            Some(part) if may_slice && part.form() == Form::Verbatim && part.unsent.len() > CHUNK_BYTES => {
                self.parts_bytes -= CHUNK_BYTES;
                part.unsent.split_to(CHUNK_BYTES)
            }
            _ => self.encode(CHUNK_BYTES),
        }
    }

    pub(crate) fn into_bytes(mut self) -> Bytes {
        if self.parts.is_empty() {
            return self.tail.into();
        }
        self.close_tail();
        self.encode(self.parts_bytes)
    }

    fn encode(&mut self, bytes_max: usize) -> Bytes {
        let mut chunk = Vec::with_capacity(self.parts_bytes.min(bytes_max + SPACE_BYTES_MIN));
        while chunk.len() < bytes_max
            && let Some(part) = self.parts.front_mut()
        {
            let taken = part.form().encode(&part.unsent, SPACE_BYTES_MIN.max(bytes_max - chunk.len()), &mut chunk);
            part.unsent.advance(taken);
            if part.unsent.is_empty() {
                self.parts.pop_front();
            }
        }
        // A chunk is filled to the last byte, because a connection that has less gets a second one.
        if chunk.len() > bytes_max {
            self.parts.push_front(Part { unsent: chunk.split_off(bytes_max).into(), value: None });
        }
        self.parts_bytes -= chunk.len();
        chunk.into()
    }
}

impl From<&[u8]> for Message {
    fn from(text: &[u8]) -> Message {
        Message { tail: text.to_vec(), ..Message::default() }
    }
}

impl Part {
    fn form(&self) -> Form {
        self.value.as_ref().map_or(Form::Verbatim, |value| value.form)
    }
}

/// Relies on serde_json to write a string without escapes as the slice that it was given.
struct GapFiller<'a>(&'a mut Message, &'a Values);

impl io::Write for GapFiller<'_> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        self.write_all(text).map(|()| text.len())
    }

    #[inline]
    fn write_all(&mut self, text: &[u8]) -> io::Result<()> {
        match std::ptr::eq(text, GAP.as_bytes()) {
            true => self.0.push_value(self.1),
            false => self.0.push(text),
        }
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests;
