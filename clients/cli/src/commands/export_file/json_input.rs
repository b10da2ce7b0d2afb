//! `JsonInput`: splits long JSON into lines and values, so that only one of them is in memory.

use std::io::{BufRead as _, Read};

use serde::de::{DeserializeOwned, IgnoredAny};

use crate::input::DATA_BYTES_MAX;

/// Maximum length of a line or a value: a znode with the largest data, if each byte is escaped as `\u0000`.
pub(super) const PIECE_BYTES_MAX: usize = 6 * DATA_BYTES_MAX + 1024 * 1024;

/// Minimum size of a read.
const READ_BYTES: usize = 64 * 1024;

pub(super) struct JsonInput<'a> {
    input: Box<dyn Read + 'a>,
    buffer: Vec<u8>,
    /// Index in `buffer` of the first byte that was not returned yet.
    start: usize,
    /// Position of that byte in the text.
    position: Position,
}

#[derive(Clone, Copy)]
struct Position {
    /// From 1.
    line: usize,
    /// Number of bytes before it in its line.
    offset: usize,
}

/// A part of the input.
pub(super) struct Piece {
    pub(super) text: String,
    position: Position,
}

pub(super) enum ReadError {
    /// The piece that begins in this line is longer than [`PIECE_BYTES_MAX`].
    TooLong { line: usize },
    /// A message for users.
    Invalid(String),
}

impl From<String> for ReadError {
    fn from(message: String) -> ReadError {
        ReadError::Invalid(message)
    }
}

impl<'a> JsonInput<'a> {
    pub(super) fn new(input: Box<dyn Read + 'a>) -> JsonInput<'a> {
        JsonInput { input, buffer: Vec::new(), start: 0, position: Position { line: 1, offset: 0 } }
    }

    /// Skips white space, and returns the next byte; `None` at the end.
    pub(super) fn peek(&mut self) -> Result<Option<u8>, ReadError> {
        loop {
            self.take(self.rest().len() - self.rest().trim_ascii_start().len())?;
            if !self.rest().is_empty() || !self.read_more()? {
                return Ok(self.rest().first().copied());
            }
        }
    }

    /// Skips a punctuation mark if it is next.
    pub(super) fn skip(&mut self, mark: u8) -> Result<bool, ReadError> {
        let is_next = self.peek()? == Some(mark);
        self.take(usize::from(is_next))?;
        Ok(is_next)
    }

    /// Skips a punctuation mark that must be next.
    pub(super) fn expect(&mut self, mark: u8) -> Result<(), ReadError> {
        if self.skip(mark)? {
            return Ok(());
        }
        let cause = if self.rest().is_empty() { ENDS_EARLY.to_owned() } else { format!("expected `{}`", mark as char) };
        Err(format!("line {}, column {}: {cause}", self.position.line, self.position.offset + 1).into())
    }

    /// Returns the rest of the next line that is not blank, without its end; `None` at the end of the input.
    pub(super) fn line(&mut self) -> Result<Option<Piece>, ReadError> {
        if self.peek()?.is_none() {
            return Ok(None);
        }
        loop {
            let length = self.rest().skip_until(b'\n').unwrap_or_default();
            if self.rest()[..length].ends_with(b"\n") {
                return self.take(length - 1).map(Some);
            }
            if !self.read_more()? {
                return self.take(length).map(Some);
            }
        }
    }

    /// Returns the next value.
    pub(super) fn value(&mut self) -> Result<Piece, ReadError> {
        self.peek()?;
        let mut failed_at = None;
        loop {
            let mut values = serde_json::Deserializer::from_slice(self.rest()).into_iter::<IgnoredAny>();
            let value = values.next();
            let length = values.byte_offset();
            // The end of the buffer can cut a number short, or cause an error that further input removes.
            match value {
                Some(Ok(_)) if length < self.rest().len() || !self.read_more()? => return self.take(length),
                Some(Ok(_)) => {}
                Some(Err(error)) => {
                    let place = Some((error.line(), error.column()));
                    if std::mem::replace(&mut failed_at, place) == place || !self.read_more()? {
                        return Err(describe(&error, self.position).into());
                    }
                }
                None => return Err(format!("line {}: {ENDS_EARLY}", self.position.line).into()),
            }
        }
    }

    fn rest(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    /// Doubles the rest, so that repeated scans of a long piece take linear time. Returns `false` at the end.
    fn read_more(&mut self) -> Result<bool, ReadError> {
        self.buffer.drain(..std::mem::take(&mut self.start));
        if self.buffer.len() >= PIECE_BYTES_MAX {
            return Err(ReadError::TooLong { line: self.position.line });
        }
        let bytes = self.buffer.len().max(READ_BYTES).min(PIECE_BYTES_MAX - self.buffer.len());
        self.buffer.reserve_exact(bytes);
        let read = self.input.by_ref().take(bytes as u64).read_to_end(&mut self.buffer);
        Ok(read.map_err(|error| format!("cannot read the file: {error}"))? > 0)
    }

    fn take(&mut self, length: usize) -> Result<Piece, ReadError> {
        let position = self.position;
        let text = std::str::from_utf8(&self.rest()[..length]).map(str::to_owned).map_err(|error| {
            let breaks = self.rest()[..error.valid_up_to()].iter().filter(|byte| **byte == b'\n').count();
            format!("line {} is not in UTF-8: save the file as UTF-8", position.line + breaks)
        })?;
        self.start += length;
        self.position.offset += length;
        for (at, _) in text.match_indices('\n') {
            self.position = Position { line: self.position.line + 1, offset: length - at - 1 };
        }
        Ok(Piece { text, position })
    }
}

impl Piece {
    /// Number of the line in which the piece begins.
    pub(super) fn line(&self) -> usize {
        self.position.line
    }

    pub(super) fn parse<T: DeserializeOwned>(&self) -> Result<T, String> {
        serde_json::from_str(&self.text).map_err(|error| self.describe(&error))
    }

    /// Returns a message for users about an error in this piece.
    pub(super) fn describe(&self, error: &serde_json::Error) -> String {
        if self.text.starts_with("\"{\"\"") {
            let cause = "a spreadsheet has changed the quotation marks: edit exports with a text editor";
            return format!("line {}: {cause}", self.line());
        }
        describe(error, self.position)
    }
}

const ENDS_EARLY: &str = "the text ends too early: a quotation mark or a closing bracket is missing";

/// Describes an error in JSON that begins at `start`.
fn describe(error: &serde_json::Error, start: Position) -> String {
    let text = error.to_string();
    // The line in the text is relative to `start`.
    let text = text.rsplit_once(" at line ").map_or(&*text, |(cause, _)| cause);
    let cause = if error.is_eof() { ENDS_EARLY.to_owned() } else { text.replace("unknown variant", "unknown value") };
    let lines_before = error.line().saturating_sub(1);
    let column = error.column() + if lines_before == 0 { start.offset } else { 0 };
    format!("line {}, column {column}: {cause}", start.line + lines_before)
}
