//! `LogDecoder`: the txns in one file of ZooKeeper's log (`FileTxnLog`).
//!
//! ```text
//! header, (checksum, length, entry, "B")*, zeros
//! ```
//! An entry holds one txn. ZooKeeper fills a file with zeros before it writes records, so a length of zero is the end.
//! A crash may leave an incomplete last record, whose txn was never acknowledged.

use super::input_buffer::InputBuffer;
use super::{Damage, DamageKind, LogRecord};
use crate::{DecodeError, Reader};

const MAGIC: [u8; 4] = *b"ZKLG";

/// The end mark: the byte after each record.
const MARK: u8 = b'B';

pub struct LogDecoder {
    input: InputBuffer,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Header,
    Records,
    /// No valid record follows.
    End {
        /// Whether an incomplete record follows.
        is_torn: bool,
    },
}

/// The state of the next record, once all of it has arrived.
enum RecordState {
    Valid,
    Damaged(DamageKind),
    /// The file has a zero in place of [`MARK`]: a crash interrupted the write.
    Torn,
}

impl LogDecoder {
    #[must_use]
    pub fn new() -> LogDecoder {
        LogDecoder { input: InputBuffer::new(), stage: Stage::Header }
    }

    /// Adds the next bytes of the file, a piece of any size.
    pub fn push(&mut self, piece: &[u8]) {
        if !self.has_ended() {
            self.input.push(piece);
        }
    }

    /// Whether the decoder has found the end of the records, after which the file may have more bytes.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        matches!(self.stage, Stage::End { .. })
    }

    /// Returns the next record. `None` if the decoder needs more bytes first, or has found the end of the records.
    ///
    /// # Errors
    /// [`Damage`]. The decoder cannot continue after it.
    #[allow(
        clippy::should_implement_trait,
        reason = "the records borrow from the decoder, as an iterator's items cannot"
    )]
    pub fn next(&mut self) -> Result<Option<LogRecord<'_>>, Damage> {
        if self.stage == Stage::Header {
            match self.input.take(|reader| super::decode_header(reader, MAGIC))? {
                Some(true) => self.stage = Stage::Records,
                Some(false) => return Err(Damage { offset: 0, kind: DamageKind::Header }),
                None => return Ok(None),
            }
        }
        if self.has_ended() {
            return Ok(None);
        }
        let Some(length) = self.input.peek(|reader| reader.i64().and_then(|_| reader.i32()))? else {
            return Ok(None);
        };
        if length == 0 {
            self.stage = Stage::End { is_torn: false };
            return Ok(None);
        }
        match self.input.peek(check_record)? {
            None => return Ok(None),
            Some(RecordState::Valid) => {}
            Some(RecordState::Damaged(kind)) => return Err(self.input.damage(kind)),
            Some(RecordState::Torn) => {
                self.stage = Stage::End { is_torn: true };
                return Ok(None);
            }
        }
        let offset = self.input.offset();
        let Some(entry) = self.input.take(decode_entry)? else { return Ok(None) };
        // The entry is complete, so a missing field is damage, not a reason to wait for more bytes.
        LogRecord::decode(entry).map(Some).map_err(|error| Damage { offset, kind: DamageKind::Record(error) })
    }

    /// The offset of the incomplete last record, if there is one. Call this after the whole file was pushed and
    /// decoded.
    #[must_use]
    pub fn torn(&self) -> Option<u64> {
        let is_torn = match self.stage {
            Stage::End { is_torn } => is_torn,
            Stage::Header | Stage::Records => !self.input.rest().is_empty(),
        };
        is_torn.then(|| self.input.offset())
    }
}

impl Default for LogDecoder {
    fn default() -> LogDecoder {
        LogDecoder::new()
    }
}

fn check_record(reader: &mut Reader<'_>) -> Result<RecordState, DecodeError> {
    let checksum = reader.i64()?;
    let entry = reader.buffer()?.ok_or(DecodeError::Length(-1))?;
    Ok(match reader.u8()? {
        MARK if i64::from(simd_adler32::adler32(&entry)) == checksum => RecordState::Valid,
        MARK => RecordState::Damaged(DamageKind::Checksum),
        0 => RecordState::Torn,
        _ => RecordState::Damaged(DamageKind::EndMark),
    })
}

fn decode_entry<'a>(reader: &mut Reader<'a>) -> Result<&'a [u8], DecodeError> {
    reader.i64()?;
    let entry = reader.buffer()?.ok_or(DecodeError::Length(-1))?;
    reader.u8().map(|_| entry)
}
