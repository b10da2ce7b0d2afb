//! The command `create`.

use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use quorate_client::{Acl, Call, Client, CreateMode, Created, SessionState, ops};
use quorate_json::StatDocument;
use tokio::signal::unix::{SignalKind, signal};

use crate::commands::acl;
use crate::document::ZnodeStatDocument;
use crate::duration;
use crate::exit::Failure;
use crate::input::{DataInput, is_stdin_redirected};
use crate::likely_mistakes::LikelyMistakes;
use crate::printer::Printer;
use crate::report::print_message;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate create /app                           with null data
  quorate create /app/config/port 8080 -p       also creates missing parents
  quorate create -s /queue/item- data           prints /queue/item-0000000000
  quorate create /app/cert --file cert.pem
  quorate create /secret x --acl world:anyone:r
  quorate create -ep /workers/here host-1       exists until interrupted";

/// Session timeout: the time after which the znode of a killed client is deleted.
pub(crate) const SESSION_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Args, Debug)]
pub struct Create {
    /// Path of the znode; --sequential appends digits
    pub(crate) path: String,

    #[command(flatten)]
    pub(crate) data: DataInput,

    /// ACL: entries scheme:id:perms, separated by commas; perms is one or more of the letters cdrwa
    #[arg(value_parser = acl::parse_acl)]
    acl: Option<Acl>,

    /// Same as the argument ACL, but does not need DATA
    #[arg(long = "acl", id = "acl_option", value_name = "ACL", conflicts_with = "acl", value_parser = acl::parse_acl)]
    acl_option: Option<Acl>,

    /// Append ten digits: the number of children created in the parent so far
    #[arg(short, long)]
    sequential: bool,

    /// Keep the znode until this command is interrupted
    #[arg(short, long)]
    ephemeral: bool,

    /// Create a container, which is deleted 10 s after the deletion of its last child
    #[arg(short, long, conflicts_with_all = ["sequential", "ephemeral", "ttl"])]
    container: bool,

    /// Time to live without children and changes: 500ms, 10s or 2m
    #[arg(short, long, value_name = "TIME", value_parser = duration::parse_with_unit, conflicts_with = "ephemeral")]
    ttl: Option<Duration>,

    /// Create missing parents
    #[arg(short, long)]
    parents: bool,
}

impl Create {
    fn mode(&self) -> CreateMode {
        match (self.container, self.ephemeral, self.ttl, self.sequential) {
            (true, _, _, _) => CreateMode::Container,
            (_, true, _, false) => CreateMode::Ephemeral,
            (_, true, _, true) => CreateMode::EphemeralSequential,
            (_, _, Some(ttl), false) => CreateMode::Ttl(ttl),
            (_, _, Some(ttl), true) => CreateMode::TtlSequential(ttl),
            (_, _, None, false) => CreateMode::Persistent,
            (_, _, None, true) => CreateMode::PersistentSequential,
        }
    }

    /// Runs the command as the only one of its process, whose standard input may therefore be meant as the data.
    pub(crate) async fn run_alone(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        if !self.data.is_given() && !self.container && is_stdin_redirected() {
            print_message(
                "note: the znode gets null data; to take the data from standard input, add `-` after the path",
            );
        }
        self.run(client, printer).await
    }

    pub(crate) fn add_mistakes_to(&self, mistakes: &mut LikelyMistakes) {
        if let Some(acl) = self.acl.as_ref().or(self.acl_option.as_ref()) {
            mistakes.add_acl(acl);
        }
    }

    fn likely_mistakes(&self) -> LikelyMistakes {
        let mut mistakes = LikelyMistakes::default();
        self.add_mistakes_to(&mut mistakes);
        mistakes
    }

    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        if !self.ephemeral {
            return self.run_on(client, printer).await;
        }
        let mistakes = self.likely_mistakes();
        // Reading standard input blocks the thread that keeps the session alive, so it comes first.
        let data = self.data.read()?;
        let session = client.open_session(SESSION_TIMEOUT).await?;
        let created = match self.build_call_with(data, &session).await {
            Ok(created) => created,
            Err(error) => {
                // If the session cannot be closed, it expires.
                let _ = session.close().await;
                return Err(error.into());
            }
        };
        // Signals are handled before the path is printed: its reader may interrupt this program at once.
        let interrupted = wait_for_interruption()?;
        print(&created, printer)?;
        printer.flush()?;
        mistakes.warn(client).await;
        print_message(format_args!("{} exists until this command is interrupted", created.path));
        let mut states = session.states();
        tokio::select! {
            () = interrupted => {}
            ended = states.wait_for(|state| state.is_final()) => {
                let path = created.path;
                return Err(Failure::Other(match ended.map_or(SessionState::Closed, |state| *state) {
                    SessionState::Moved => format!("another connection took over the session: {path} still exists"),
                    state => format!("the session has ended ({state:?}): {path} was deleted"),
                }));
            }
        }
        Ok(session.close().await?)
    }

    /// Whether the znode is ephemeral.
    pub(crate) fn is_ephemeral(&self) -> bool {
        self.ephemeral
    }

    /// Creates the znode and returns. An ephemeral znode belongs to the session of `client`.
    pub(crate) async fn run_on(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let mistakes = self.likely_mistakes();
        let created = self.build_call(client)?.await?;
        mistakes.warn(client).await;
        print(&created, printer)
    }

    /// Builds the call for the servers.
    pub(crate) fn build_call(self, client: &Client) -> Result<Call<ops::Create>, Failure> {
        let data = self.data.read()?;
        Ok(self.build_call_with(data, client))
    }

    fn build_call_with(self, data: Option<Bytes>, client: &Client) -> Call<ops::Create> {
        let mode = self.mode();
        let mut call = client.create(self.path, data).mode(mode);
        if let Some(acl) = self.acl.or(self.acl_option) {
            call = call.acl(acl);
        }
        if self.parents {
            call = call.parents();
        }
        call
    }
}

fn print(created: &Created, printer: &mut Printer) -> Result<(), Failure> {
    if printer.is_json() {
        let stat = StatDocument::from(&created.stat);
        return printer.json(&ZnodeStatDocument { path: &created.path, created: None, stat });
    }
    printer.line(&created.path)
}

/// Returns a future that ends when SIGINT or SIGTERM has arrived since this call.
fn wait_for_interruption() -> Result<impl Future<Output = ()>, Failure> {
    let failed = |error| Failure::io("cannot handle signals", &error);
    let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    })
}
