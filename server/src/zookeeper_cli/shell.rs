//! `Shell`: runs lines one after another, or one command. Has the commands that concern the shell itself.

use std::os::unix::process::CommandExt as _;
use std::process::{ExitCode, Stdio};
use std::sync::Arc;
use std::time::Duration;

use quorate_cli::{Complete, Editor, Global, Input};
use quorate_types::TenantName;
use quorate_types::tenant::name_in_path;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::timeout;

use super::client::{Client, OpenSession, UNWATCHED};
use super::connect_string::ConnectString;
use super::failure::{CONNECTION_LOSS, Failure};
use super::options::Options;
use super::output::{EventPrinter, Output};
use super::session::Settings;
use super::{commands, grpc_commands, words};

/// Lines that `history` shows before the present one.
const HISTORY_LINES: usize = 10;

/// Time limit for listing children during completion.
const COMPLETION_TIMEOUT: Duration = Duration::from_millis(700);

/// Maximum number of candidates for completion.
const CANDIDATES_MAX: usize = 200;

pub(super) struct Shell {
    options: Options,
    settings: Arc<Settings>,
    /// Connect string of the current or last session.
    connect_string: String,
    session: Option<OpenSession>,
    /// The session's client, for completion.
    client: watch::Sender<Option<Client>>,
    events: EventPrinter,
    out: Output,
    history: Vec<String>,
}

/// Whether the shell continues after a command.
enum Flow {
    Continue,
    End,
}

/// Runs the command of the options.
pub(super) async fn run_command(options: Options, settings: Settings) -> ExitCode {
    let mut shell = Shell::new(options, settings, EventPrinter::new(None), watch::Sender::new(None));
    let command = shell.options.command.clone();
    if grpc_commands::needs_grpc(&command) {
        let failure = match shell.grpc_process(&command).await {
            Ok(mut process) => Failure::Other(format!("cannot run `quorate`: {}", process.exec())),
            Err(failure) => failure,
        };
        return shell.report(&failure);
    }
    let is_interactive = false;
    let result = match shell.start().await {
        Ok(()) => shell.execute(&command, is_interactive).await,
        Err(failure) => Err(failure),
    };
    // The session is not closed, so that a new ephemeral znode exists until the session expires.
    match result.and_then(|_| Ok(shell.out.flush()?)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => shell.report(&failure),
    }
}

/// Runs lines until the end of the input, or `quit`.
pub(super) async fn run_lines(options: Options, settings: Settings) -> ExitCode {
    let client = watch::Sender::new(None);
    let (mut editor, messages) = match Editor::start(completer(client.subscribe()), None) {
        Ok(started) => started,
        Err(failure) => return quorate_cli::report(&failure, quorate_cli::OutputFormat::Text),
    };
    let is_interactive = editor.is_interactive();
    let mut shell = Shell::new(options, settings, EventPrinter::new(is_interactive.then_some(messages)), client);
    if let Err(failure) = shell.start().await {
        return shell.report(&failure);
    }
    let mut code = ExitCode::SUCCESS;
    if shell.out.line("Welcome to ZooKeeper!").and_then(|()| shell.out.flush()).is_err() {
        return code;
    }
    loop {
        let line = match editor.next(&shell.prompt()).await {
            Input::Line(line) => line,
            Input::Interrupted => continue,
            Input::End => break,
            Input::Failed(failure) => {
                code = quorate_cli::report(&failure, quorate_cli::OutputFormat::Text);
                break;
            }
        };
        let result = shell.execute_line(line, is_interactive).await;
        match result.and_then(|flow| Ok(shell.out.flush().map(|()| flow)?)) {
            // As in ZooKeeper, the exit code is that of the command before `quit`.
            Ok(Flow::End) => break,
            Ok(Flow::Continue) => code = ExitCode::SUCCESS,
            Err(Failure::Output(_)) => break,
            Err(failure) => code = shell.report(&failure),
        }
    }
    editor.end();
    code
}

impl Shell {
    fn new(options: Options, settings: Settings, events: EventPrinter, client: watch::Sender<Option<Client>>) -> Shell {
        let connect_string = options.connect_string.clone();
        let settings = Arc::new(settings);
        let out = Output::new();
        Shell { options, settings, connect_string, session: None, client, events, out, history: Vec::new() }
    }

    /// Opens the first session.
    async fn start(&mut self) -> Result<(), Failure> {
        self.out.line(format_args!("Connecting to {}", self.connect_string))?;
        self.out.flush()?;
        self.connect(self.connect_string.clone()).await
    }

    /// Replaces the session by a new one.
    async fn connect(&mut self, connect_string: String) -> Result<(), Failure> {
        let mut target = ConnectString::parse(&connect_string).map_err(Failure::Other)?;
        self.close().await;
        self.connect_string = connect_string;
        // Paths are below the root of the user's tenant, as in the other APIs.
        if let Some(tenant) = self.tenant()?.filter(|tenant| !tenant.contains(&target.root)) {
            target.root.insert_str(0, tenant.root());
        }
        let mut session = OpenSession::open(Arc::clone(&self.settings), target, self.events.clone());
        self.client.send_replace(Some(session.client.clone()));
        let limit = Duration::from_millis(self.settings.timeout_ms.unsigned_abs().into());
        let connected =
            if self.options.waits_for_connection { session.wait_until_connected(limit).await } else { Ok(()) };
        self.session = Some(session);
        let Err(reason) = connected else { return Ok(()) };
        self.out.message(reason)?;
        Err(Failure::Refused { code: CONNECTION_LOSS, path: String::new() })
    }

    /// Returns the tenant that the user has chosen.
    fn tenant(&self) -> Result<Option<TenantName>, Failure> {
        let Some(name) = self.settings.user.tenant() else { return Ok(None) };
        TenantName::new(&name).map(Some).map_err(|error| Failure::Other(error.to_string()))
    }

    async fn close(&mut self) {
        self.client.send_replace(None);
        if let Some(session) = self.session.take() {
            session.close().await;
        }
    }

    fn prompt(&self) -> String {
        let state = self.session.as_ref().map_or("CLOSED", |session| session.state().name());
        format!("[zk: {}({state}) {}] ", self.connect_string, self.history.len())
    }

    /// Runs a line, which becomes part of the history.
    async fn execute_line(&mut self, mut line: String, is_interactive: bool) -> Result<Flow, Failure> {
        let mut words = words::split(&line);
        if words.first().is_none_or(|word| word.starts_with('#')) {
            return Ok(Flow::Continue);
        }
        let repeated = if words[0] == "redo" { Some(self.find_line(words.get(1))) } else { None };
        if let Some(Ok(earlier)) = &repeated {
            line = earlier.clone();
            words = words::split(earlier);
        }
        self.history.push(line);
        if let Some(Err(failure)) = repeated {
            return Err(failure);
        }
        if !is_interactive {
            return self.execute(&words, is_interactive).await;
        }
        let interrupted = || Failure::Other("interrupted: a change may have taken effect".to_owned());
        tokio::select! {
            result = self.execute(&words, is_interactive) => result,
            _ = tokio::signal::ctrl_c() => Err(interrupted()),
        }
    }

    /// Returns the line that `redo` repeats.
    fn find_line(&self, number: Option<&String>) -> Result<String, Failure> {
        let other = |text: &str| Err(Failure::Other(text.to_owned()));
        let Some(number) = number else { return other("redo cmdno") };
        let line = number.parse::<usize>().ok().and_then(|number| self.history.get(number));
        match line {
            None => other("Command index out of range"),
            Some(line) if words::split(line).first().is_some_and(|word| word == "redo") => other("No redoing redos"),
            Some(line) => Ok(line.clone()),
        }
    }

    async fn execute(&mut self, words: &[String], is_interactive: bool) -> Result<Flow, Failure> {
        let Some((name, arguments)) = words.split_first() else { return Ok(Flow::Continue) };
        match name.as_str() {
            "quit" | "exit" => {
                self.close().await;
                return Ok(Flow::End);
            }
            "close" => self.close().await,
            "connect" => self.connect(arguments.first().unwrap_or(&self.connect_string).clone()).await?,
            "history" => {
                let present = self.history.len().saturating_sub(1);
                for (number, line) in self.history.iter().enumerate().skip(present.saturating_sub(HISTORY_LINES)) {
                    self.out.line(format_args!("{number} - {line}"))?;
                }
            }
            "printwatches" => match arguments.first() {
                Some(switch) => self.events.switch(switch == "on"),
                None => {
                    let switch = if self.events.is_on() { "on" } else { "off" };
                    self.out.line(format_args!("printwatches is {switch}"))?;
                }
            },
            "help" => self.out.message(commands::help())?,
            _ if grpc_commands::needs_grpc(words) => self.run_grpc_command(words, is_interactive).await?,
            name if !commands::is_known(name) => {
                self.out.message(commands::help())?;
                return Err(Failure::UnknownCommand(name.to_owned()));
            }
            _ => match self.session.as_ref().filter(|session| session.state().is_alive()) {
                Some(session) => {
                    // Without a command in the options, standard input has the shell's lines.
                    let reads_stdin = !self.options.command.is_empty();
                    commands::run(words, reads_stdin, &session.client, &mut self.out).await?;
                }
                None => self.out.line("Not connected")?,
            },
        }
        Ok(Flow::Continue)
    }

    async fn grpc_process(&self, words: &[String]) -> Result<std::process::Command, Failure> {
        let mut target = ConnectString::parse(&self.connect_string).map_err(Failure::Other)?;
        // The gRPC API itself adds the root of the tenant.
        if let Some(tenant) = self.grpc_tenant(&target).await?.filter(|tenant| tenant.contains(&target.root)) {
            target.root.replace_range(..tenant.root().len(), "");
        }
        grpc_commands::process(&target, self.settings.tls.is_some(), self.options.given_timeout_ms(), words)
    }

    /// Returns the tenant whose root is `/` in the gRPC API: the chosen one, or that of the user's token. Asks a server
    /// only if the root of `target` can belong to a tenant.
    async fn grpc_tenant(&self, target: &ConnectString) -> Result<Option<TenantName>, Failure> {
        let chosen = self.tenant()?;
        if chosen.is_some() || name_in_path(&target.root).is_none() {
            return Ok(chosen);
        }
        let server = target.grpc_addresses(self.settings.tls.is_some()).map_err(Failure::Other)?;
        let user = Global { server, ..self.settings.user.clone() };
        let other = |failure: quorate_cli::Failure| Failure::Other(failure.to_string());
        let caller = user.client().map_err(other)?.caller().await.map_err(|error| other(error.into()))?;
        caller.tenant().map(TenantName::new).transpose().map_err(|error| Failure::Other(error.to_string()))
    }

    async fn run_grpc_command(&mut self, words: &[String], is_interactive: bool) -> Result<(), Failure> {
        let mut process = self.grpc_process(words).await?;
        if !is_interactive {
            // Standard input has the next lines.
            process.stdin(Stdio::null());
        }
        self.out.flush()?;
        let status = tokio::process::Command::from(process).status().await;
        match status.map_err(|error| Failure::Other(format!("cannot run `quorate`: {error}")))? {
            status if status.success() => Ok(()),
            // The process has printed the reason.
            status => Err(Failure::Other(format!("{} failed: {status}", words[0]))),
        }
    }

    /// Prints a failure, and returns the exit code.
    fn report(&mut self, failure: &Failure) -> ExitCode {
        // A closed standard output needs no message.
        if !matches!(failure, Failure::Output(_)) {
            let _ = self.out.message(failure);
        }
        ExitCode::from(failure.exit_code())
    }
}

/// Completes commands, and paths with the znodes of the present session.
fn completer(client: watch::Receiver<Option<Client>>) -> Complete {
    let runtime = Handle::current();
    Box::new(move |line: &str| {
        let start = words::start_of_last(line);
        let word = &line[start..];
        let parts = if word.starts_with('/') { word.rsplit_once('/') } else { None };
        let Some((parent, prefix)) = parts else {
            let names = commands::names().filter(|name| start == 0 && name.starts_with(word));
            return (start, names.map(str::to_owned).collect::<Vec<String>>());
        };
        let client = client.borrow().clone();
        let names = client.map(|client| runtime.block_on(list_children(&client, parent))).unwrap_or_default();
        let matching = names.into_iter().filter(|name| name.starts_with(prefix)).take(CANDIDATES_MAX);
        (start + parent.len() + 1, matching.collect::<Vec<String>>())
    })
}

/// Returns the names of children in order; none if the server does not reply in time.
async fn list_children(client: &Client, parent: &str) -> Vec<String> {
    let parent = if parent.is_empty() { "/" } else { parent };
    match timeout(COMPLETION_TIMEOUT, client.children(parent, UNWATCHED)).await {
        Ok(Ok((names, _))) => names,
        Ok(Err(_)) | Err(_) => Vec::new(),
    }
}
