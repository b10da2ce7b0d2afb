//! `Member`: one server process of a development ensemble.

use std::ffi::OsString;
use std::fmt;
use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context;
use quorate_client::{Client, Error, Reason, Status};
use serde::Serialize;
use tokio::process::{Child, Command};

use super::security::Security;
use super::status_table::{Condition, Row};

/// Timeout of a status request.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// Maximum time for a graceful stop; after that the process is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// A server process, and a client for its status.
pub(crate) struct Member {
    addresses: Addresses,
    command: Command,
    child: Child,
    client: Client,
    security: Option<Rc<Security>>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Ports {
    pub(super) http: u16,
    pub(super) grpc: u16,
    pub(super) peer: u16,
    pub(super) zookeeper: u16,
}

/// The addresses of a server, and its process id.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Addresses {
    pub(crate) server_id: u8,
    pub(crate) pid: u32,
    pub(crate) http: SocketAddr,
    pub(crate) grpc: SocketAddr,
    pub(crate) peer: SocketAddr,
    pub(crate) zookeeper: SocketAddr,
}

impl Member {
    /// Starts this program again, as a server that logs to `server-ID.log` in `dir`.
    pub(super) fn start(
        id: u8,
        ports: Ports,
        dir: &Path,
        server_options: &[OsString],
        security: Option<Rc<Security>>,
    ) -> anyhow::Result<Member> {
        let Ports { http, grpc, peer, zookeeper } = ports;
        let [http, grpc, peer, zookeeper] =
            [http, grpc, peer, zookeeper].map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let log = log_file(dir, id);
        let stderr = File::options().create(true).append(true).open(&log);
        let program = std::env::current_exe().context("cannot find the file of this program")?;
        let mut command = Command::new(program);
        command
            .arg("serve")
            .args(["--server-id", &id.to_string(), "--print-addresses", "none", "--stop-with-stdin"])
            .args(["--http", &http.to_string(), "--grpc", &grpc.to_string(), "--peer", &peer.to_string()])
            .args(["--zookeeper", &zookeeper.to_string()])
            .arg("--data-dir")
            .arg(dir.join(id.to_string()))
            .args(server_options)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(stderr.with_context(|| format!("cannot write {}", log.display()))?)
            // Ctrl-C in the terminal must reach this process only: it stops the servers in order.
            .process_group(0);
        let client = status_client(grpc, security.as_deref())?;
        let (child, pid) = spawn(&mut command, id)?;
        let addresses = Addresses { server_id: id, pid, http, grpc, peer, zookeeper };
        Ok(Member { addresses, command, child, client, security })
    }

    pub(super) fn restart_if_ended(&mut self) -> anyhow::Result<()> {
        if self.child.try_wait()?.is_some() {
            (self.child, self.addresses.pid) = spawn(&mut self.command, self.addresses.server_id)?;
        }
        Ok(())
    }

    pub(super) fn addresses(&self) -> Addresses {
        self.addresses
    }

    /// Requests the status of the server.
    pub(super) async fn poll(&mut self) -> Row {
        let condition = match self.child.try_wait() {
            Ok(Some(status)) => Condition::Ended(describe_exit(status)),
            Ok(None) | Err(_) => match self.status().await {
                Ok(status) => Condition::Responsive(Box::new(status)),
                Err(_) => Condition::Unresponsive,
            },
        };
        Row { server: self.addresses.server_id, condition }
    }

    /// If the server refuses the operator's token, which lasts an hour, asks again with a new one.
    async fn status(&mut self) -> Result<Status, Error> {
        let status = self.client.status().await;
        let is_refused = status.as_ref().is_err_and(|error| error.reason() == Reason::AuthFailed);
        if is_refused
            && self.security.is_some()
            && let Ok(client) = status_client(self.addresses.grpc, self.security.as_deref())
        {
            self.client = client;
            return self.client.status().await;
        }
        status
    }

    /// Stops the server. Kills its process if that takes longer than [`STOP_TIMEOUT`].
    pub(super) async fn stop(mut self) {
        let pid = self.child.id().and_then(|pid| i32::try_from(pid).ok()).and_then(rustix::process::Pid::from_raw);
        if let Some(pid) = pid {
            let _ = rustix::process::kill_process(pid, rustix::process::Signal::TERM);
        }
        // Standard input stays open until the process ends: closing it would be a second request to stop.
        let _stdin = self.child.stdin.take();
        if tokio::time::timeout(STOP_TIMEOUT, self.child.wait()).await.is_err() {
            let _ = self.child.kill().await;
        }
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Addresses { server_id, pid, http, grpc, zookeeper, .. } = self.addresses;
        let scheme = if self.security.is_some() { "https" } else { "http" };
        write!(f, "server {server_id}  HTTP {scheme}://{http}  gRPC {grpc}  ZooKeeper {zookeeper}  pid {pid}")
    }
}

fn status_client(grpc: SocketAddr, security: Option<&Security>) -> anyhow::Result<Client> {
    let builder = Client::builder()
        .addresses([grpc.to_string()])
        .request_timeout(STATUS_TIMEOUT)
        .connect_timeout(STATUS_TIMEOUT)
        .fail_fast(true);
    match security {
        Some(security) => Ok(security.as_operator(builder)?.build()),
        None => Ok(builder.build()),
    }
}

fn spawn(command: &mut Command, id: u8) -> anyhow::Result<(Child, u32)> {
    let child = command.spawn().with_context(|| format!("cannot start server {id}"))?;
    let pid = child.id().context("the server ended immediately after its start")?;
    Ok((child, pid))
}

/// Returns the log file of a server whose ensemble has its data in `dir`.
pub(super) fn log_file(dir: &Path, id: u8) -> PathBuf {
    dir.join(format!("server-{id}.log"))
}

fn describe_exit(status: ExitStatus) -> String {
    use std::os::unix::process::ExitStatusExt as _;
    match (status.code(), status.signal()) {
        (_, Some(signal)) => format!("was killed by signal {signal}"),
        (Some(code), None) => format!("has ended with exit code {code}"),
        (None, None) => "has ended".to_owned(),
    }
}
