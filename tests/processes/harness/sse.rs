//! `SseReader`: reads server-sent events in the format of the HTML standard.

use bytes::{Buf, BytesMut};
use serde_json::Value;

use super::wait;

pub struct SseReader {
    response: reqwest::Response,
    buffer: BytesMut,
}

/// A server-sent event.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SseEvent {
    /// The id, which a browser sends as `Last-Event-ID` when it reconnects; empty if the event has none.
    pub id: String,
    /// Event type; empty if the event has none.
    pub event: String,
    pub data: String,
}

impl SseReader {
    pub(super) fn new(response: reqwest::Response) -> SseReader {
        SseReader { response, buffer: BytesMut::new() }
    }

    /// Returns the next event; `None` at the end of the stream. An incomplete event at the end is dropped.
    ///
    /// # Errors
    /// If the connection fails.
    pub async fn next(&mut self) -> Result<Option<SseEvent>, reqwest::Error> {
        let mut event = SseEvent::default();
        loop {
            while let Some(end) = self.buffer.iter().position(|byte| *byte == b'\n') {
                let line = self.buffer.split_to(end);
                self.buffer.advance(1);
                let line = String::from_utf8_lossy(&line);
                match line.trim_end_matches('\r') {
                    "" if event != SseEvent::default() => return Ok(Some(event)),
                    line => event.add_field(line),
                }
            }
            match wait::on("a server-sent event", self.response.chunk()).await? {
                Some(chunk) => self.buffer.extend_from_slice(&chunk),
                None => return Ok(None),
            }
        }
    }
}

impl SseEvent {
    /// The data as JSON.
    ///
    /// # Panics
    /// If the data is not JSON.
    #[must_use]
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.data).unwrap_or_else(|error| panic!("{error} in {:?}", self.data))
    }

    fn add_field(&mut self, line: &str) {
        let (field, value) = line.split_once(':').unwrap_or((line, ""));
        let value = value.strip_prefix(' ').unwrap_or(value);
        match field {
            "id" => self.id = value.to_owned(),
            "event" => self.event = value.to_owned(),
            "data" if self.data.is_empty() => self.data = value.to_owned(),
            "data" => self.data = format!("{}\n{value}", self.data),
            // Comments, `retry` and unknown fields are ignored.
            _ => {}
        }
    }
}
