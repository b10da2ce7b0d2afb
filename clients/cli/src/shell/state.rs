//! `ShellState`: the shell's session and watches.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::StreamExt as _;
use quorate_client::{Client, Session, SessionState, Watch, WatchBuilder, WatchEvent, WatchKind};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::editor::MessagePrinter;
use super::line::{AuthScheme, Switch};
use crate::commands::add_watch::WatchFilter;
use crate::commands::create::SESSION_TIMEOUT;
use crate::exit::Failure;
use crate::password::Password;
use crate::report::print_message;
use crate::text;

pub(crate) struct ShellState {
    /// The client of commands and of the completer. `addauth` replaces it.
    client: watch::Sender<Client>,
    messages: MessagePrinter,
    /// Opened when the first ephemeral znode is created.
    session: Option<Session>,
    /// Prints the changes of the session's state.
    reporter: Option<JoinHandle<()>>,
    watches: BTreeMap<String, Vec<ShellWatch>>,
    /// Whether the events of watches are printed.
    is_printing: Arc<AtomicBool>,
}

/// A watch whose changes are printed.
struct ShellWatch {
    kind: WatchKind,
    /// Whether the watch ends after its first change.
    is_once: bool,
    task: JoinHandle<()>,
}

impl ShellState {
    pub(crate) fn new(client: watch::Sender<Client>, messages: MessagePrinter) -> ShellState {
        let is_printing = Arc::new(AtomicBool::new(true));
        ShellState { client, messages, session: None, reporter: None, watches: BTreeMap::new(), is_printing }
    }

    pub(crate) fn client(&self) -> Client {
        self.client.borrow().clone()
    }

    /// Uses these credentials for the following commands. An open session keeps those with which it was opened.
    pub(crate) fn authenticate(&mut self, scheme: AuthScheme, credentials: &str) -> Result<(), Failure> {
        let client = self.client();
        let authenticated = match scheme {
            AuthScheme::Digest => {
                let password = Password::parse(credentials);
                password.map_err(|reason| Failure::Usage(format!("credentials: {reason}")))?.client(&client)
            }
            AuthScheme::Jwt => client.with_token(credentials),
        };
        self.client.send_replace(authenticated);
        if self.session.as_ref().is_some_and(|session| !session.state().is_final()) {
            self.messages.print("the open session, which owns the ephemeral znodes, keeps its earlier identity");
        }
        Ok(())
    }

    /// Returns a note about the session for the prompt; empty without a session, and while the session is connected.
    pub(crate) fn prompt_suffix(&self) -> &'static str {
        match self.session.as_ref().map(Session::state) {
            None | Some(SessionState::Connected) => "",
            Some(SessionState::Suspended) => " (session suspended)",
            Some(SessionState::Expired | SessionState::Closed | SessionState::Moved) => " (session ended)",
        }
    }

    /// Returns the session's id; 0 if there is none.
    pub(crate) fn session_id(&self) -> u64 {
        self.session.as_ref().map_or(0, Session::id)
    }

    /// Returns the shell's session. Opens a new one if there is none or it has ended.
    pub(crate) async fn session(&mut self) -> Result<&Session, Failure> {
        if self.session.as_ref().is_none_or(|session| session.state().is_final()) {
            let session = self.client().open_session(SESSION_TIMEOUT).await?;
            self.messages.print(&format!("session {:#x} is open until the shell ends", session.id()));
            let mut states = session.states();
            let messages = self.messages.clone();
            let reporter = tokio::spawn(async move {
                while states.changed().await.is_ok() {
                    let state = *states.borrow_and_update();
                    messages.print(match state {
                        SessionState::Connected => "session reconnected",
                        SessionState::Suspended => "session disconnected",
                        SessionState::Expired => "session expired: its ephemeral znodes were deleted",
                        SessionState::Closed => "session closed",
                        SessionState::Moved => "session moved to another connection",
                    });
                }
            });
            if let Some(previous) = self.reporter.replace(reporter) {
                previous.abort();
            }
            self.session = Some(session);
        }
        Ok(self.session.as_ref().expect("a session was opened above if there was none"))
    }

    /// Prints all changes from now on.
    pub(crate) fn watch(&mut self, path: String, kind: WatchKind) {
        let watch = self.client().watch(&path).kind(kind);
        let is_once = false;
        self.start_watch(path, watch, kind, is_once);
    }

    /// Prints the first change after `zxid`. `path` is relative to the chroot of `client`, which can differ from that
    /// of the shell.
    pub(crate) fn watch_once(&mut self, client: &Client, path: String, kind: WatchKind, zxid: u64) {
        let watch = client.watch(&path).kind(kind).from(zxid, None);
        let is_once = true;
        self.start_watch(path, watch, kind, is_once);
    }

    fn start_watch(&mut self, path: String, watch: WatchBuilder, kind: WatchKind, is_once: bool) {
        let messages = self.messages.clone();
        let is_printing = Arc::clone(&self.is_printing);
        let max_events = if is_once { 1 } else { u64::MAX };
        let task = tokio::spawn(print_events(path.clone(), watch.start(), max_events, messages, is_printing));
        self.remove_finished_watches();
        self.watches.entry(path).or_default().push(ShellWatch { kind, is_once, task });
    }

    /// Removes the watches of a path that match a filter.
    pub(crate) fn remove_watches(&mut self, path: &str, filter: WatchFilter) -> Result<(), Failure> {
        self.remove_finished_watches();
        let is_selected = |watch: &mut ShellWatch| filter.matches(watch.kind, watch.is_once);
        let found: Vec<ShellWatch> =
            self.watches.get_mut(path).map_or(Vec::new(), |all| all.extract_if(.., is_selected).collect());
        if found.is_empty() {
            return Err(Failure::Other(format!("this shell has no such watch of {path}")));
        }
        for watch in &found {
            watch.task.abort();
        }
        Ok(())
    }

    fn remove_finished_watches(&mut self) {
        self.watches.retain(|_, all| {
            all.retain(|watch| !watch.task.is_finished());
            !all.is_empty()
        });
    }

    pub(crate) fn is_printing(&self) -> bool {
        self.is_printing.load(Ordering::Relaxed)
    }

    pub(crate) fn set_printing(&self, state: Option<Switch>) {
        if let Some(state) = state {
            self.is_printing.store(state == Switch::On, Ordering::Relaxed);
        }
    }

    /// Ends the watches and closes the session, which deletes its ephemeral znodes.
    pub(crate) async fn end(self) {
        let watches = self.watches.values().flatten().map(|watch| &watch.task);
        for task in watches.chain(&self.reporter) {
            task.abort();
        }
        if let Some(session) = self.session
            && let Err(error) = session.close().await
        {
            print_message(format_args!("quorate: cannot close the session, it will expire: {error}"));
        }
    }
}

/// Prints the next `remaining` events, and the error if the watch fails.
async fn print_events(
    path: String,
    mut watch: Watch,
    mut remaining: u64,
    messages: MessagePrinter,
    is_printing: Arc<AtomicBool>,
) {
    while let Some(item) = watch.next().await {
        let events = match item {
            Ok(WatchEvent::Events(events)) => events,
            Ok(_) => continue,
            Err(error) => return messages.print(&format!("watch of {path} ended: {error}")),
        };
        for event in events.iter().take(usize::try_from(remaining).unwrap_or(usize::MAX)) {
            if is_printing.load(Ordering::Relaxed) {
                let with_data = false;
                messages.print(&text::event_line(event, with_data));
            }
            remaining -= 1;
        }
        if remaining == 0 {
            return;
        }
    }
}
