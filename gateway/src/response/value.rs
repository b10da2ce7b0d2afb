//! `Value`: large data of a znode, with the form that it has in a response.

use std::cell::RefCell;
use std::io;
use std::sync::{Arc, Weak};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use quorate_json::Encoding;
use serde::Serializer as _;
use serde_json::ser::{Formatter, Serializer};

use crate::representation::text_bytes;

/// The size of a control character in JSON.
const ESCAPE_BYTES_MAX: usize = 6;

/// Every form makes progress with this much space: a character has up to four bytes.
pub(super) const SPACE_BYTES_MIN: usize = 4 * ESCAPE_BYTES_MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    Verbatim,
    /// Text with the escapes of JSON.
    Escaped,
    Base64,
}

#[derive(Debug)]
pub(super) struct Value {
    pub(super) data: Bytes,
    pub(super) form: Form,
    pub(super) encoded_bytes: usize,
}

thread_local! {
    /// The streams of a thread get a change one after the other, and only the first has to scan its value.
    static LAST: RefCell<Weak<Value>> = const { RefCell::new(Weak::new()) };
}

impl Value {
    /// The data as the content of a string in JSON.
    pub(super) fn in_json(data: &Bytes) -> Arc<Value> {
        if let Some(same) = LAST.with_borrow(Weak::upgrade).filter(|last| std::ptr::eq(&*last.data, &**data)) {
            // With the caller's own reference, because that of another reader can hold a reservation.
            return Arc::new(Value { data: data.clone(), ..*same });
        }
        let (form, encoded_bytes) = match str::from_utf8(data).ok().and_then(text_bytes) {
            Some(bytes) if bytes == data.len() => (Form::Verbatim, bytes),
            Some(bytes) => (Form::Escaped, bytes),
            None => (Form::Base64, data.len().div_ceil(3) * 4),
        };
        let value = Arc::new(Value { data: data.clone(), form, encoded_bytes });
        LAST.set(Arc::downgrade(&value));
        value
    }

    pub(super) fn encoding(&self) -> Encoding {
        if self.form == Form::Base64 { Encoding::Base64 } else { Encoding::Utf8 }
    }
}

impl Form {
    /// Appends at most `space` bytes for the beginning of `data`. Returns how much of `data` they stand for.
    pub(super) fn encode(self, data: &[u8], space: usize, out: &mut Vec<u8>) -> usize {
        let first = |bytes: usize| &data[..data.len().min(bytes)];
        match self {
            Form::Verbatim => {
                out.extend_from_slice(first(space));
                first(space).len()
            }
            Form::Escaped => {
                let mut end = first(space / ESCAPE_BYTES_MAX).len();
                while data.get(end).is_some_and(|byte| byte & 0xc0 == 0x80) {
                    end -= 1;
                }
                let text = str::from_utf8(first(end)).expect("text is cut between its characters");
                Serializer::with_formatter(out, Unquoted).serialize_str(text).expect("a vector takes all bytes");
                end
            }
            Form::Base64 => {
                let groups = first(space / 4 * 3);
                out.extend_from_slice(STANDARD.encode(groups).as_bytes());
                groups.len()
            }
        }
    }
}

struct Unquoted;

impl Formatter for Unquoted {
    fn begin_string<W: ?Sized + io::Write>(&mut self, _: &mut W) -> io::Result<()> {
        Ok(())
    }

    fn end_string<W: ?Sized + io::Write>(&mut self, _: &mut W) -> io::Result<()> {
        Ok(())
    }
}
