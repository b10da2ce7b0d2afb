//! The command `sessions`.

use clap::Args;
use comfy_table::{Table, presets};
use quorate_client::{Client, ListedSession};
use quorate_json::SessionDocument;

use crate::document::{hex, parse_id};
use crate::exit::Failure;
use crate::printer::Printer;
use crate::text::{count_of, format_duration};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate sessions                          all sessions, and what they own
  quorate sessions 0x100000100000002        one, with its ephemeral znodes
  quorate sessions 0x100000100000002 --end  asks, ends it, and frees its locks

The id of a znode's session is `ephemeralOwner` in `quorate stat`.";

/// The servers' maximum for one page.
const PAGE: u32 = 1_000;

/// Number of ephemeral znodes that the question before the end of a session names.
const NAMED_MAX: usize = 5;

#[derive(Args, Debug)]
pub struct Sessions {
    /// Id of one session [default: all]
    #[arg(value_name = "SESSION", value_parser = parse_id)]
    id: Option<u64>,

    /// End the session, and delete its ephemeral znodes
    #[arg(long, requires = "id")]
    pub(crate) end: bool,

    /// Do not ask for confirmation
    #[arg(short, long, requires = "end")]
    yes: bool,
}

impl Sessions {
    /// `confirm` is called with a description before a session is ended, unless --yes is set.
    pub(crate) async fn run(
        self,
        client: &Client,
        printer: &mut Printer,
        confirm: impl AsyncFnOnce(&str) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let Some(id) = self.id else { return print_all(client, printer).await };
        if !self.yes {
            let missing = || Failure::Other(format!("session {} is not open: `quorate sessions` lists all", hex(id)));
            let session = client.sessions().only(id).await?.sessions.pop().ok_or_else(missing)?;
            if !self.end {
                return print_one(&session, printer);
            }
            confirm(&describe_end(&session)).await?;
        }
        Ok(client.end_session(id).await?)
    }
}

async fn print_all(client: &Client, printer: &mut Printer) -> Result<(), Failure> {
    let mut sessions: Vec<ListedSession> = Vec::new();
    loop {
        let page = client.sessions().after(sessions.last().map_or(0, |last| last.id)).limit(PAGE).await?;
        sessions.extend(page.sessions);
        if !page.more {
            break;
        }
    }
    match printer.is_json() {
        true => sessions.iter().try_for_each(|session| printer.json(&SessionDocument::from(session))),
        false => print_table(&sessions, printer),
    }
}

fn print_one(session: &ListedSession, printer: &mut Printer) -> Result<(), Failure> {
    if printer.is_json() {
        return printer.json(&SessionDocument::from(session));
    }
    print_table(std::slice::from_ref(session), printer)?;
    if session.ephemeral_count > 0 {
        printer.line("")?;
    }
    session.ephemerals.iter().try_for_each(|path| printer.line(path))?;
    match session.ephemeral_count as usize - session.ephemerals.len() {
        0 => Ok(()),
        more => printer.line(&format!("and {more} more: `quorate getEphemerals --owner {}`", hex(session.id))),
    }
}

fn print_table(sessions: &[ListedSession], printer: &mut Printer) -> Result<(), Failure> {
    let mut table = Table::new();
    let header = ["session", "client", "api", "server", "caller", "tenant", "age", "expires in", "ephemerals"];
    table.load_style(presets::NOTHING).set_header(header);
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    for session in sessions {
        let client = session.client.as_ref();
        let is_gone = client.is_some_and(|client| client.is_disconnected);
        table.add_row([
            hex(session.id),
            or_dash(client.and_then(|client| client.address.clone())) + if is_gone { " (disconnected)" } else { "" },
            or_dash(client.map(|client| client.api.clone())),
            or_dash(client.map(|client| client.server_id.to_string())),
            or_dash(client.and_then(|client| Some(client.caller.as_ref()?.escape_debug().to_string()))),
            or_dash(session.tenant.clone()),
            format!("{}{}", if session.is_age_exact { "" } else { "over " }, format_duration(session.age.as_millis())),
            or_dash(session.remaining.map(|remaining| format_duration(remaining.as_millis()))),
            session.ephemeral_count.to_string(),
        ]);
    }
    // The table pads its last column.
    table.lines().try_for_each(|line| printer.line(line.trim_end()))
}

/// Describes the end of a session, with what it owns.
fn describe_end(session: &ListedSession) -> String {
    let address = session.client.as_ref().and_then(|client| client.address.as_ref());
    let what =
        format!("ending session {}{}", hex(session.id), address.map(|at| format!(" of {at}")).unwrap_or_default());
    let named = &session.ephemerals[..session.ephemerals.len().min(NAMED_MAX)];
    match (session.ephemeral_count as usize - named.len(), named.is_empty()) {
        (0, true) => format!("{what}, which owns no znode"),
        (0, false) => format!("{what} and deleting {}", named.join(", ")),
        (count, true) => format!("{what} and deleting {}", count_of(count as u64, "znode")),
        (more, false) => format!("{what} and deleting {} and {more} more", named.join(", ")),
    }
}
