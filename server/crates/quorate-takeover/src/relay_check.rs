//! `RelayCheck`: finds out whether the relays of this server would reach ZooKeeper, without waiting for a client.
//! Once they do, it runs the [`RuleCheck`].

use std::convert::Infallible;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_types::takeover::Findings;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use super::gate::Port;
use super::relay::OpenRelays;
use crate::{RuleCheck, TakeoverConfig};

/// Maximum time for an answer. After a rehearsal, sessions are reported only after the first check.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Pause after a check that has passed. Each check may be a line in ZooKeeper's log.
const INTERVAL: Duration = Duration::from_secs(5);

/// Pause after a check that has failed.
const RETRY: Duration = Duration::from_millis(500);

/// The answer to `srvr` has about 300 bytes.
const ANSWER_BYTES_MAX: u64 = 4_096;

/// Pause after rules that differ. Each comparison opens sessions in ZooKeeper, and writes to its log.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(60);

const NOT_COMPARED: &str = "ZooKeeper's rules have not been compared yet";

pub(super) struct RelayCheck {
    /// The listeners whose clients are relayed, each with ZooKeeper's addresses.
    ports: Vec<(Port, SocketAddr, Vec<String>)>,
    rules: RuleCheck,
}

enum Answer {
    Serves,
    /// No mistake if another address serves: ZooKeeper's servers are restarted with another port.
    Unavailable(&'static str),
    /// Accepts connections, so relays do not skip it.
    Wrong(&'static str),
}

impl RelayCheck {
    /// Returns `None` if this server does not listen for any clients that it would relay.
    pub(super) fn of(config: &TakeoverConfig) -> Option<RelayCheck> {
        let ports =
            [(Port::Plain, config.listener, &config.relay), (Port::Encrypted, config.tls_listener, &config.relay_tls)];
        let relayed = ports.into_iter().filter(|(_, _, targets)| !targets.is_empty());
        let ports: Vec<_> = relayed.filter_map(|(port, own, targets)| Some((port, own?, targets.clone()))).collect();
        (!ports.is_empty()).then(|| RelayCheck { ports, rules: config.rules.clone() })
    }

    /// Calls `on_result` after each check. Rules are compared at first, and after ZooKeeper was out of reach.
    pub(super) async fn repeat(&self, relays: &OpenRelays, on_result: impl Fn(Findings)) -> Infallible {
        let mut logged = None;
        let mut compared: Option<(Vec<String>, Instant)> = None;
        loop {
            let checks = join_all(self.ports.iter().map(|(port, own, targets)| check(*port, *own, targets))).await;
            let problem = checks.iter().find_map(|check| check.clone().err());
            match &problem {
                _ if problem == logged => {}
                Some(error) => tracing::warn!(error, "cannot relay clients to ZooKeeper"),
                None => tracing::info!("the relays reach ZooKeeper"),
            }
            logged.clone_from(&problem);
            let report = |differences| on_result(Findings { problem: problem.clone(), differences });
            let pause = match (&checks[0], self.ports[0].0, &compared) {
                _ if problem.is_some() => {
                    compared = None;
                    report(Vec::new());
                    RETRY
                }
                (_, _, Some((found, at))) if found.is_empty() || at.elapsed() < COMPARISON_INTERVAL => INTERVAL,
                (Ok(target), Port::Plain, _) => {
                    if compared.is_none() {
                        report(vec![format!("{NOT_COMPARED}: wait")]);
                    }
                    match self.rules.differences(target, relays).await {
                        Ok(differences) => {
                            report(differences.clone());
                            compared = Some((differences, Instant::now()));
                            INTERVAL
                        }
                        Err(error) => {
                            report(vec![format!("{NOT_COMPARED}: {target} fails ({error})")]);
                            RETRY
                        }
                    }
                }
                _ => {
                    report(Vec::new());
                    INTERVAL
                }
            };
            sleep(pause).await;
        }
    }
}

/// Returns one of the `targets` that serves, or what is wrong and what to do.
async fn check(port: Port, own: SocketAddr, targets: &[String]) -> Result<&str, String> {
    let answers = join_all(targets.iter().map(|target| timeout(ANSWER_TIMEOUT, ask(port, own, target)))).await;
    let setting = if port == Port::Plain { "relay_zookeeper" } else { "relay_zookeeper_tls" };
    let mut serving = None;
    let mut reasons = Vec::new();
    for (target, answer) in targets.iter().zip(answers) {
        match answer {
            Ok(Ok(Answer::Serves)) => serving = Some(target.as_str()),
            Ok(Ok(Answer::Wrong(what))) => {
                return Err(format!("{target} is {what}: put ZooKeeper's client port into {setting}"));
            }
            Ok(Ok(Answer::Unavailable(reason))) => reasons.push(format!("{target} {reason}")),
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                reasons.push(format!("{target} does not listen"));
            }
            Ok(Err(error)) => reasons.push(format!("{target} fails ({error})")),
            Err(_elapsed) => reasons.push(format!("{target} does not answer")),
        }
    }
    serving.ok_or_else(|| format!("{}: start ZooKeeper there, or correct {setting}", reasons.join(", ")))
}

async fn ask(port: Port, own: SocketAddr, target: &str) -> io::Result<Answer> {
    let mut stream = TcpStream::connect(target).await?;
    let local = stream.local_addr()?;
    let peer = stream.peer_addr()?;
    if peer == own || own.ip().is_unspecified() && peer.port() == own.port() && peer.ip() == local.ip() {
        return Ok(Answer::Wrong("this server's own address"));
    }
    // This server has no certificate that ZooKeeper would accept from a client.
    if port == Port::Encrypted {
        return Ok(Answer::Serves);
    }
    // The only word that ZooKeeper answers with every `4lw.commands.whitelist`.
    stream.write_all(b"srvr").await?;
    let mut answer = Vec::new();
    stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await?;
    Ok(match String::from_utf8_lossy(&answer) {
        answer if answer.contains("-quorate-") => Answer::Wrong("a server of Quorate"),
        answer if answer.starts_with("Zookeeper version") || answer.contains("whitelist") => Answer::Serves,
        answer if answer.contains("not currently serving") => Answer::Unavailable("has no quorum"),
        answer if answer.is_empty() => Answer::Unavailable("closes connections (see its maxClientCnxns)"),
        _ => Answer::Wrong("no client port of ZooKeeper"),
    })
}
