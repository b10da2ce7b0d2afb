//! `RelayCheck`: finds out whether the relays of this server would reach ZooKeeper, without waiting for a client.

use std::convert::Infallible;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::gate::Port;
use crate::TakeoverConfig;

/// Maximum time for an answer. After a rehearsal, sessions are reported only after the first check.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Pause after a check that has passed. Each check may be a line in ZooKeeper's log.
const INTERVAL: Duration = Duration::from_secs(5);

/// Pause after a check that has failed.
const RETRY: Duration = Duration::from_millis(500);

/// The answer to `srvr` has about 300 bytes.
const ANSWER_BYTES_MAX: u64 = 4_096;

/// The listeners whose clients are relayed, each with ZooKeeper's addresses.
pub(super) struct RelayCheck(Vec<(Port, SocketAddr, Vec<String>)>);

enum Finding {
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
        (!ports.is_empty()).then_some(RelayCheck(ports))
    }

    /// Calls `on_result` after each check: with what is wrong and what to do, or with `None`.
    pub(super) async fn repeat(&self, on_result: impl Fn(Option<String>)) -> Infallible {
        let mut logged = None;
        loop {
            let checks = self.0.iter().map(|(port, own, targets)| check(*port, *own, targets));
            let problem = join_all(checks).await.into_iter().flatten().next();
            match &problem {
                _ if problem == logged => {}
                Some(error) => tracing::warn!(error, "cannot relay clients to ZooKeeper"),
                None => tracing::info!("the relays reach ZooKeeper"),
            }
            logged.clone_from(&problem);
            on_result(problem);
            sleep(if logged.is_some() { RETRY } else { INTERVAL }).await;
        }
    }
}

async fn check(port: Port, own: SocketAddr, targets: &[String]) -> Option<String> {
    let answers = join_all(targets.iter().map(|target| timeout(ANSWER_TIMEOUT, ask(port, own, target)))).await;
    let setting = if port == Port::Plain { "relay_zookeeper" } else { "relay_zookeeper_tls" };
    let mut reasons = Vec::new();
    for (target, answer) in targets.iter().zip(answers) {
        match answer {
            Ok(Ok(Finding::Serves)) => {}
            Ok(Ok(Finding::Wrong(what))) => {
                return Some(format!("{target} is {what}: put ZooKeeper's client port into {setting}"));
            }
            Ok(Ok(Finding::Unavailable(reason))) => reasons.push(format!("{target} {reason}")),
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                reasons.push(format!("{target} does not listen"));
            }
            Ok(Err(error)) => reasons.push(format!("{target} fails ({error})")),
            Err(_elapsed) => reasons.push(format!("{target} does not answer")),
        }
    }
    (reasons.len() == targets.len())
        .then(|| format!("{}: start ZooKeeper there, or correct {setting}", reasons.join(", ")))
}

async fn ask(port: Port, own: SocketAddr, target: &str) -> io::Result<Finding> {
    let mut stream = TcpStream::connect(target).await?;
    let (local, peer) = (stream.local_addr()?, stream.peer_addr()?);
    if peer == own || own.ip().is_unspecified() && peer.port() == own.port() && peer.ip() == local.ip() {
        return Ok(Finding::Wrong("this server's own address"));
    }
    // This server has no certificate that ZooKeeper would accept from a client.
    if port == Port::Encrypted {
        return Ok(Finding::Serves);
    }
    // The only word that ZooKeeper answers with every `4lw.commands.whitelist`.
    stream.write_all(b"srvr").await?;
    let mut answer = Vec::new();
    stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await?;
    Ok(match String::from_utf8_lossy(&answer) {
        answer if answer.contains("-quorate-") => Finding::Wrong("a server of Quorate"),
        answer if answer.starts_with("Zookeeper version") || answer.contains("whitelist") => Finding::Serves,
        answer if answer.contains("not currently serving") => Finding::Unavailable("has no quorum"),
        answer if answer.is_empty() => Finding::Unavailable("closes connections (see its maxClientCnxns)"),
        _ => Finding::Wrong("no client port of ZooKeeper"),
    })
}
