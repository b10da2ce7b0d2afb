//! `Printer`: writes results to standard output, as text or JSON.

use std::io::{self, BufWriter, IsTerminal as _, Write};

use serde::Serialize;

use crate::exit::Failure;
use crate::global::OutputFormat;
use crate::text::{escape_line, escape_lines};

/// Prints results. The output is buffered: call [`Printer::flush`] before a wait.
pub struct Printer {
    out: Box<dyn Write + Send>,
    format: OutputFormat,
    is_terminal: bool,
}

impl Printer {
    pub(crate) fn stdout(format: OutputFormat) -> Printer {
        let is_terminal = io::stdout().is_terminal();
        Printer { out: Box::new(BufWriter::new(io::stdout())), format, is_terminal }
    }

    /// Whether results are printed as JSON.
    pub fn is_json(&self) -> bool {
        self.format == OutputFormat::Json
    }

    /// Whether standard output is a terminal.
    pub fn is_terminal(&self) -> bool {
        self.is_terminal
    }

    /// Prints a JSON object on a line.
    pub fn json(&mut self, document: &impl Serialize) -> Result<(), Failure> {
        let mut line = serde_json::to_vec(document).map_err(|error| Failure::Other(error.to_string()))?;
        line.push(b'\n');
        self.bytes(&line)
    }

    /// Prints one line of text. Control characters in it are escaped, including line breaks.
    pub fn line(&mut self, text: &str) -> Result<(), Failure> {
        self.bytes(escape_line(text).as_bytes())?;
        self.bytes(b"\n")
    }

    /// Prints data unchanged, except that a terminal gets no control characters besides line breaks and tabs.
    pub fn data(&mut self, data: &[u8]) -> Result<(), Failure> {
        if self.is_terminal { self.bytes(escape_lines(data).as_bytes()) } else { self.bytes(data) }
    }

    /// Prints text or data unchanged.
    pub fn bytes(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.out.write_all(bytes).map_err(failed)
    }

    pub fn flush(&mut self) -> Result<(), Failure> {
        self.out.flush().map_err(failed)
    }
}

fn failed(error: io::Error) -> Failure {
    Failure::io("cannot write to standard output", &error)
}
