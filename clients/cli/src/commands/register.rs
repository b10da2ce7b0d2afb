//! The command `register`.

use std::ffi::OsString;
use std::process::Stdio;
use std::time::Duration;

use clap::Args;
use quorate_client::recipes::{PersistentEphemeral, Presence};
use quorate_client::{Client, Error, Reason};
use rustix::process::Signal;
use tokio::time::{sleep, timeout};

use crate::document::hex;
use crate::duration;
use crate::exit::Failure;
use crate::guarded_command::{ChildProcess, result_of};
use crate::outage::{START_PAUSE, is_outage, stale_for};
use crate::report::print_message;
use crate::signals::Signals;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate register /services/web/host-7 --data 10.0.0.7:80 --exec -- ./web
  quorate register /services/db/host-7 --data 10.0.0.7:5432 --check pg_isready

The instance is an ephemeral znode, which the service discovery of the client
libraries finds. It is withdrawn while the check fails, and registered again
when the check passes, or after its session has expired.

Signals are forwarded to the command: SIGTERM, SIGINT and SIGQUIT after the
instance is withdrawn. The exit code is that of the command.";

#[derive(Args, Debug)]
pub struct Register {
    /// Path of the instance, such as /services/SERVICE/INSTANCE; missing parents are created
    path: String,

    /// What callers need to know, such as the address
    #[arg(long, value_name = "TEXT")]
    data: Option<String>,

    /// Health check: a line for `sh -c` that exits with 0 if the service is healthy
    #[arg(long, value_name = "LINE")]
    check: Option<OsString>,

    /// Pause between two checks
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = duration::parse, requires = "check")]
    check_interval: Duration,

    /// Time after which a check is killed, and has failed
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration::parse, requires = "check")]
    check_timeout: Duration,

    /// Time for which the instance stays listed when this process or its machine fails: 1s to 300s
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration::parse)]
    session_timeout: Duration,

    /// Time between SIGTERM and SIGKILL when the servers refuse the instance
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration::parse)]
    grace: Duration,

    /// Time between the withdrawal and the signal to the command, in which callers learn that the instance is gone
    #[arg(long, value_name = "TIME", value_parser = duration::parse_or_zero, requires = "command")]
    drain: Option<Duration>,

    /// Go on when the servers refuse the instance, for example because a token has expired
    #[arg(long)]
    keep_trying: bool,

    /// Require a command after `--`, so that an empty variable in a script is an error
    #[arg(long, requires = "command")]
    exec: bool,

    /// Command and its arguments; without one, stay registered until interrupted
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

/// Why the instance is withdrawn for good.
enum End {
    Exited(u8),
    Interrupted(Signal),
    Failed(Failure),
}

/// Maximum delay of the service while the servers do not answer.
const PATH_CHECK_MAX: Duration = Duration::from_secs(2);

impl Register {
    pub(crate) async fn run(self, client: &Client) -> Result<(), Failure> {
        self.check_path(client).await?;
        let mut signals = Signals::new()?;
        let has_command = !self.command.is_empty();
        let mut child = has_command.then(|| ChildProcess::start(&self.command, self.grace)).transpose()?;
        let mut instance = None;
        let mut end = tokio::select! {
            end = wait_for_end(&mut child, &mut signals) => end,
            error = self.maintain(client, &mut instance) => End::Failed(error.into()),
        };
        withdraw(&mut instance).await;
        if let (End::Interrupted(_), Some(drain)) = (&end, self.drain) {
            // Another signal ends the wait.
            end = timeout(drain, wait_for_end(&mut child, &mut signals)).await.unwrap_or(end);
        }
        loop {
            match (end, &mut child) {
                (End::Exited(code), _) => return result_of(code),
                (End::Interrupted(_), None) => return Ok(()),
                (End::Interrupted(signal), Some(child)) => child.signal(signal),
                (End::Failed(failure), None) => return Err(failure),
                (End::Failed(failure), Some(child)) => return child.stop().await.and(Err(failure)),
            }
            end = wait_for_end(&mut child, &mut signals).await;
        }
    }

    /// Reports what the recipe would silently wait for. A service starts even while the servers are down.
    async fn check_path(&self, client: &Client) -> Result<(), Failure> {
        let path = &self.path;
        match client.exists(path).timeout(PATH_CHECK_MAX).await.map(|existence| existence.stat) {
            Ok(None) => {}
            Ok(Some(stat)) if stat.is_ephemeral() => {
                let owner = hex(stat.ephemeral_owner);
                print_message(format_args!("quorate: {path} belongs to session {owner}; waiting until it is free"));
            }
            Ok(Some(_)) => {
                let advice = "give the instance a path of its own, such as /services/SERVICE/INSTANCE";
                return Err(Failure::Usage(format!("{path} exists, and is not ephemeral: {advice}")));
            }
            Err(error) if is_outage(&error) || self.keep_trying => {
                print_message(format_args!("quorate: cannot register {path} yet: {}", Failure::from(error)));
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Keeps the instance registered whenever it is healthy. Returns if the servers refuse it.
    async fn maintain(&self, client: &Client, instance: &mut Option<PersistentEphemeral>) -> Error {
        let mut health = self.check_health().await;
        let mut refused_for = None;
        loop {
            if let Err(problem) = &health {
                withdraw(instance).await;
                print_message(format_args!("quorate: {} is not registered: {problem}", self.path));
                health = self.next_health(&health).await;
                continue;
            }
            let data = self.data.clone().map(bytes::Bytes::from);
            let instance = instance.insert(PersistentEphemeral::start(client, &self.path, data, self.session_timeout));
            health = tokio::select! {
                biased;
                error = self.wait_for_refusal(instance) => return error,
                error = report_presence(instance) => {
                    if !self.keep_trying && !error.is_foreign() {
                        return error;
                    }
                    if refused_for.replace(error.reason()) != Some(error.reason()) {
                        print_message(format_args!("quorate: cannot register {} yet: {error}", self.path));
                    }
                    sleep(START_PAUSE).await;
                    self.check_health().await
                }
                next = self.next_health(&health) => next,
            };
        }
    }

    /// Returns a refusal that ends this command. The answer of a proxy is none.
    async fn wait_for_refusal(&self, instance: &PersistentEphemeral) -> Error {
        let is_final = |error: &Error| {
            let passes = [Reason::SessionExpired, Reason::DiskFull, Reason::NoNode, Reason::NodeExists];
            !(self.keep_trying || is_outage(error) || passes.contains(&error.reason()))
        };
        stale_for(&instance.health(), is_final).await
    }

    /// Repeats the check until it has another result.
    async fn next_health(&self, known: &Result<(), String>) -> Result<(), String> {
        loop {
            sleep(self.check_interval).await;
            let health = self.check_health().await;
            if health != *known {
                return health;
            }
        }
    }

    async fn check_health(&self) -> Result<(), String> {
        let Some(line) = &self.check else { return Ok(()) };
        let command = ["sh".into(), "-c".into(), line.clone()];
        let check = async { ChildProcess::start_redirected(&command, Stdio::null(), Stdio::null())?.wait().await };
        match timeout(self.check_timeout, check).await {
            Ok(Ok(0)) => Ok(()),
            Ok(Ok(code)) => Err(format!("the check ended with exit code {code}")),
            Ok(Err(failure)) => Err(format!("the check failed: {failure}")),
            Err(_) => Err(format!("the check took longer than {:?}", self.check_timeout)),
        }
    }
}

async fn wait_for_end(child: &mut Option<ChildProcess>, signals: &mut Signals) -> End {
    let Some(child) = child else { return End::Interrupted(signals.interrupted().await) };
    loop {
        tokio::select! {
            code = child.wait() => return code.map_or_else(End::Failed, End::Exited),
            signal = signals.next() => match signal {
                Signal::TERM | Signal::INT | Signal::QUIT => return End::Interrupted(signal),
                // Many services reload at SIGHUP, and go on serving.
                _ => child.signal(signal),
            },
        }
    }
}

async fn withdraw(instance: &mut Option<PersistentEphemeral>) {
    if let Some(instance) = instance.take() {
        instance.close().await;
    }
}

/// Prints each change of the instance's state. Returns the error that has ended the recipe.
async fn report_presence(instance: &PersistentEphemeral) -> Error {
    let path = instance.path();
    let mut presences = instance.presences();
    let mut known = Presence::Absent;
    loop {
        let next = presences.wait_for(|presence| *presence != known).await.map(|presence| presence.clone());
        known = next.expect("the last state is `Ended`");
        match &known {
            Presence::Present(_) => print_message(format_args!("quorate: registered {path}")),
            Presence::Absent => {
                let reason = instance.health().stale().map(|stale| format!(" ({})", stale.error)).unwrap_or_default();
                print_message(format_args!("quorate: lost {path}; registering it again{reason}"));
            }
            Presence::Ended(error) => return error.clone(),
        }
    }
}
