//! The client commands of Quorate's command line.
//!
//! Names and flags are those of ZooKeeper's `zkCli` where it has them. Data goes to standard output, messages to
//! standard error. The exit code tells the kind of failure (see [`EXIT_CODES`]). `--output json` prints one documented
//! object for each result. The commands use only the public API of `quorate-client`.

// `println!` and `eprintln!` panic if their stream is closed: use `Printer` and `print_message`.
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod acl_entries;
mod acl_rewrite;
mod command;
mod commands;
mod concurrent_requests;
mod confirm;
mod disk_history;
mod document;
mod duration;
mod exit;
mod exposure;
mod global;
mod guarded_command;
mod guesses;
mod hidden_znodes;
mod init;
mod input;
mod likely_mistakes;
mod member_spec;
mod outage;
mod password;
mod past;
mod precondition;
mod printer;
mod report;
mod run;
mod shell;
mod signals;
mod state;
mod text;
mod znode_kind;

pub use self::acl_entries::is_stored_as;
pub use self::acl_rewrite::{INTERIM_NOTE, interim_acl};
pub use self::command::Command;
pub use self::commands::export::Export;
pub use self::commands::undo::Undo;
pub use self::confirm::confirm;
pub use self::document::parse_id;
pub use self::exit::{EXIT_CODES, Failure, with_exit_codes};
pub use self::global::{Freshness, Global, OutputFormat};
pub use self::password::note_password;
pub use self::past::Past;
pub use self::printer::Printer;
pub use self::report::{print_message, report, report_usage};
pub use self::run::{run, run_with};
pub use self::shell::editor::{Complete, Editor, Input, MessagePrinter};
pub use self::signals::{Signals, die_if_interrupted, ignores_hangup};
pub use self::state::{OfflineState, Znodes};
pub use self::text::{escape_line, escape_lines};
pub use quorate_json::{AuthorDocument, RevocationDocument, parse_rfc3339};

/// Formats milliseconds since the Unix epoch as `2026-11-21T09:08:35.120Z`.
pub fn rfc3339(milliseconds: i64) -> String {
    quorate_json::Timestamp(milliseconds).to_string()
}
