//! `Output`: the results and messages of commands. `EventPrinter`: the events of a session and of its watches.

use std::fmt::Display;
use std::io::{self, BufWriter, IsTerminal as _, Stdout, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_cli::{MessagePrinter, escape_lines, print_message};

/// Prints results on standard output and messages on standard error, in the order of the calls.
pub(super) struct Output(BufWriter<Stdout>);

impl Output {
    pub(super) fn new() -> Output {
        Output(BufWriter::new(io::stdout()))
    }

    /// Escapes control characters as [`print_message`] does.
    pub(super) fn line(&mut self, text: impl Display) -> io::Result<()> {
        writeln!(self.0, "{}", escape_lines(text.to_string()))
    }

    /// Prints data and a line feed. Control characters are escaped only for a terminal.
    pub(super) fn data(&mut self, data: &[u8]) -> io::Result<()> {
        if self.0.get_ref().is_terminal() {
            return writeln!(self.0, "{}", escape_lines(data));
        }
        self.0.write_all(data)?;
        self.0.write_all(b"\n")
    }

    /// Prints a message on standard error.
    pub(super) fn message(&mut self, text: impl Display) -> io::Result<()> {
        self.0.flush()?;
        print_message(text);
        Ok(())
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Prints events on standard output.
#[derive(Clone)]
pub(super) struct EventPrinter {
    /// The terminal in which the user may be typing a line.
    terminal: Option<MessagePrinter>,
    is_on: Arc<AtomicBool>,
}

/// An event as ZooKeeper's clients show it.
pub(super) struct Event<'a> {
    pub(super) state: &'static str,
    pub(super) kind: &'static str,
    pub(super) path: Option<&'a str>,
    /// The txn that caused the event; -1 if there is none.
    pub(super) zxid: i64,
}

impl EventPrinter {
    pub(super) fn new(terminal: Option<MessagePrinter>) -> EventPrinter {
        EventPrinter { terminal, is_on: Arc::new(AtomicBool::new(true)) }
    }

    pub(super) fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Relaxed)
    }

    pub(super) fn switch(&self, is_on: bool) {
        self.is_on.store(is_on, Ordering::Relaxed);
    }

    pub(super) fn print(&self, event: &Event<'_>) {
        if !self.is_on() {
            return;
        }
        let Event { state, kind, path, zxid } = event;
        let path = path.unwrap_or("null");
        let text = format!("\nWATCHER::\n\nWatchedEvent state:{state} type:{kind} path:{path} zxid: {zxid}");
        match &self.terminal {
            Some(terminal) => terminal.print(&text),
            None => {
                // If standard output is closed, printing the next result fails.
                let _ = writeln!(io::stdout(), "{text}");
            }
        }
    }
}
