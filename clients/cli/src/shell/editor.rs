//! `Editor`: the thread that reads lines, from a terminal with history and completion, or from a pipe.

use std::io::{self, BufRead as _, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::JoinHandle;

use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::FileHistory;
use rustyline::validate::Validator;
use rustyline::{CompletionType, Config, Context, ExternalPrinter, Helper};
use tokio::sync::oneshot;

use crate::confirm;
use crate::exit::Failure;
use crate::report::print_message;

/// Maximum number of lines in the history.
const HISTORY_MAX: usize = 1_000;

/// Completes a line: returns the position of the completed word, and its candidates.
pub type Complete = Box<dyn Fn(&str) -> (usize, Vec<String>) + Send>;

/// Result of reading a line.
pub enum Input {
    Line(String),
    /// Ctrl-C, which discards the line.
    Interrupted,
    /// End of the input.
    End,
    Failed(Failure),
}

/// Why the shell reads a line.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LineKind {
    Command,
    /// Answer to the question of [`Editor::confirm`] or [`Editor::confirm_name`].
    Confirmation,
}

/// Request for a line.
struct ReadRequest {
    prompt: String,
    kind: LineKind,
    answer: oneshot::Sender<Input>,
}

/// The thread that reads lines.
pub struct Editor {
    requests: mpsc::Sender<ReadRequest>,
    thread: JoinHandle<()>,
    is_interactive: bool,
    /// Lines since the start of the shell.
    lines: Vec<String>,
}

/// Prints messages while the user may be typing a line.
#[derive(Clone)]
pub struct MessagePrinter(Option<Arc<Mutex<dyn ExternalPrinter + Send>>>);

impl MessagePrinter {
    /// Prints a text as [`print_message`] does.
    pub fn print(&self, text: &str) {
        let text = crate::escape_lines(text);
        let is_printed = self
            .0
            .as_ref()
            .is_some_and(|printer| printer.lock().is_ok_and(|mut printer| printer.print(format!("{text}\n")).is_ok()));
        if !is_printed {
            print_message(text);
        }
    }
}

impl Editor {
    /// Starts the thread. Without a `history` file, the lines are not saved.
    pub fn start(complete: Complete, history: Option<PathBuf>) -> Result<(Editor, MessagePrinter), Failure> {
        let (requests, receiver) = mpsc::channel();
        let is_interactive = io::stdin().is_terminal() && io::stdout().is_terminal();
        let (thread, messages) = if is_interactive {
            let (mut terminal, messages) = open_terminal(complete).map_err(|error| terminal_error(&error))?;
            let read = move || read_terminal(&mut terminal, &receiver, history.as_deref());
            (std::thread::spawn(read), messages)
        } else {
            (std::thread::spawn(move || read_pipe(&receiver)), MessagePrinter(None))
        };
        Ok((Editor { requests, thread, is_interactive, lines: Vec::new() }, messages))
    }

    /// Whether the shell has a terminal.
    pub fn is_interactive(&self) -> bool {
        self.is_interactive
    }

    /// Prints a prompt and reads a line.
    async fn ask(&self, prompt: String, kind: LineKind) -> Input {
        let (answer, input) = oneshot::channel();
        // The thread receives requests until `self.requests` is dropped.
        let _ = self.requests.send(ReadRequest { prompt, kind, answer });
        input.await.unwrap_or(Input::End)
    }

    /// Asks for confirmation of `what`. The session stays alive meanwhile.
    ///
    /// # Errors
    /// The user declined, or there is no terminal.
    pub(crate) async fn confirm(&self, what: &str) -> Result<(), Failure> {
        confirm::check_answer(&self.read_answer(what, confirm::question(what)).await?)
    }

    /// Does the same as [`Editor::confirm`], but the user has to type the name of the object.
    ///
    /// # Errors
    /// The user typed another text, or there is no terminal.
    pub(crate) async fn confirm_name(&self, what: &str, name: &str) -> Result<(), Failure> {
        confirm::check_name(&self.read_answer(what, confirm::name_question(what)).await?, name)
    }

    /// Returns the answer to a question about `what`; empty if the user gave none.
    async fn read_answer(&self, what: &str, question: String) -> Result<String, Failure> {
        if !self.is_interactive {
            let stream = if io::stdin().is_terminal() { "standard output" } else { "standard input" };
            return Err(confirm::missing_yes(what, stream));
        }
        match self.ask(question, LineKind::Confirmation).await {
            Input::Line(answer) => Ok(answer),
            Input::Interrupted | Input::End => Ok(String::new()),
            Input::Failed(failure) => Err(failure),
        }
    }

    /// Reads the next line.
    pub async fn next(&mut self, prompt: &str) -> Input {
        let input = self.ask(prompt.to_owned(), LineKind::Command).await;
        if let Input::Line(line) = &input
            && !line.trim().is_empty()
        {
            self.lines.push(line.clone());
        }
        input
    }

    /// Returns all lines with their numbers.
    pub(crate) fn lines(&self) -> Vec<(usize, &str)> {
        self.lines.iter().enumerate().map(|(at, line)| (at + 1, line.as_str())).collect()
    }

    /// Returns the line with a number.
    pub(crate) fn line(&self, number: usize) -> Option<String> {
        self.lines.get(number.checked_sub(1)?).cloned()
    }

    /// Ends the thread, which saves the history.
    pub fn end(self) {
        drop(self.requests);
        // A panic of the thread was already printed.
        let _ = self.thread.join();
    }
}

type Terminal = rustyline::Editor<Completions, FileHistory>;

fn open_terminal(complete: Complete) -> rustyline::Result<(Terminal, MessagePrinter)> {
    let config = Config::builder()
        .max_history_size(HISTORY_MAX)?
        .history_ignore_dups(true)?
        .history_ignore_space(true)
        .completion_type(CompletionType::List)
        .build();
    let mut editor = rustyline::Editor::with_config(config)?;
    editor.set_helper(Some(Completions(complete)));
    // Without this printer, messages are mixed with the typed line.
    let printer = editor.create_external_printer().ok();
    let messages = MessagePrinter(printer.map(|printer| Arc::new(Mutex::new(printer)) as Arc<Mutex<_>>));
    Ok((editor, messages))
}

fn terminal_error(error: &ReadlineError) -> Failure {
    Failure::Other(format!("cannot read from the terminal: {error}"))
}

/// Returns the default history file, if there is a home directory.
pub(crate) fn default_history() -> Option<PathBuf> {
    Some(std::env::home_dir()?.join(".local/state/quorate/history"))
}

fn read_terminal(editor: &mut Terminal, requests: &mpsc::Receiver<ReadRequest>, history: Option<&Path>) {
    if let Some(file) = history {
        // The file does not exist at first.
        let _ = editor.load_history(file);
    }
    while let Ok(ReadRequest { prompt, kind, answer }) = requests.recv() {
        let input = match editor.readline(&prompt) {
            Ok(line) => {
                if belongs_in_history(&line, kind, history.is_some()) {
                    // Only a history in a database can fail here. This one is in memory.
                    let _ = editor.add_history_entry(line.as_str());
                }
                Input::Line(line)
            }
            Err(ReadlineError::Interrupted) => Input::Interrupted,
            Err(ReadlineError::Eof) => Input::End,
            Err(error) => Input::Failed(terminal_error(&error)),
        };
        let _ = answer.send(input);
    }
    let Some(file) = history else { return };
    let saved = file.parent().map_or(Ok(()), std::fs::create_dir_all);
    if let Err(error) = saved.map_err(ReadlineError::from).and_then(|()| editor.append_history(file)) {
        print_message(format_args!("quorate: cannot save the history in {}: {error}", file.display()));
    }
}

/// Whether the history gets a line. `is_saved` tells whether the history is saved in a file, which must not have
/// credentials.
fn belongs_in_history(line: &str, kind: LineKind, is_saved: bool) -> bool {
    kind == LineKind::Command && !(is_saved && has_credentials(line))
}

/// Whether a line may have credentials. Options can precede the command: `--output json addauth digest NAME:PASSWORD`.
fn has_credentials(line: &str) -> bool {
    line.contains("addauth")
}

fn read_pipe(requests: &mpsc::Receiver<ReadRequest>) {
    let mut lines = None;
    while let Ok(ReadRequest { answer, .. }) = requests.recv() {
        let line = match &mut lines {
            Some(lines) => Iterator::next(lines),
            None => match quorate_text::decode(io::stdin().lock()) {
                Ok(text) => lines.insert(io::BufReader::new(text).lines()).next(),
                Err(error) => Some(Err(error)),
            },
        };
        let _ = answer.send(match line {
            Some(Ok(line)) => Input::Line(line),
            Some(Err(error)) => Input::Failed(Failure::io("cannot read standard input", &error)),
            None => Input::End,
        });
    }
}

struct Completions(Complete);

impl Completer for Completions {
    type Candidate = String;

    fn complete(&self, line: &str, pos: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<String>)> {
        Ok((self.0)(&line[..pos]))
    }
}

impl Hinter for Completions {
    type Hint = String;
}

impl Highlighter for Completions {}

impl Validator for Completions {}

impl Helper for Completions {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_recognized_after_options() {
        for line in ["addauth digest me:secret", " addauth jwt token", "--output json addauth digest me:secret"] {
            assert!(has_credentials(line), "{line}");
        }
        assert!(!has_credentials("get /app"));
    }

    #[test]
    fn history_has_no_confirmations() {
        for is_saved in [false, true] {
            assert!(belongs_in_history("get /app", LineKind::Command, is_saved));
            assert!(!belongs_in_history("y", LineKind::Confirmation, is_saved));
            assert_eq!(belongs_in_history("addauth digest me:secret", LineKind::Command, is_saved), !is_saved);
        }
    }
}
