//! `ServiceManager`: reports the state of the server to systemd, for units with `Type=notify` (sd_notify(3)).
//!
//! The crate `sd-notify` would not do: it knows no abstract addresses, and blocks while the service manager is busy.

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::Duration;

use quorate_cli::print_message;
use quorate_zookeeper::Api;

/// Environment variable with the path of the service manager's socket. An `@` stands for the first byte of an abstract
/// address.
pub(super) const SOCKET_VARIABLE: &str = "NOTIFY_SOCKET";

/// Time by which each message extends the start timeout.
const START_EXTENSION: Duration = Duration::from_secs(60);

/// Interval of the messages that extend the start timeout.
const EXTENSION_INTERVAL: Duration = Duration::from_secs(10);

/// Interval at which the state of the running server is checked.
const STATE_INTERVAL: Duration = Duration::from_secs(2);

/// Maximum time to send a message during the start. The service manager usually receives it at once.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);

/// Without a socket, all reports are discarded.
pub(super) struct ServiceManager {
    socket: Option<Arc<Socket>>,
    /// Dropped to end the thread that extends the start timeout.
    starting: Option<Sender<()>>,
}

struct Socket {
    socket: UnixDatagram,
    manager: SocketAddr,
}

impl ServiceManager {
    /// `path` is the value of [`SOCKET_VARIABLE`]; `None` without a service manager.
    ///
    /// Extends the start timeout until [`ServiceManager::ready`], because recovering much data takes long. A thread
    /// does that, since the recovery blocks the runtime.
    pub(super) fn connect(path: Option<OsString>) -> ServiceManager {
        // The log is not set up yet.
        let failed =
            |error: &io::Error| print_message(format_args!("quorate: {SOCKET_VARIABLE} has no effect: {error}"));
        let socket = path.and_then(|path| Socket::open(&path).inspect_err(failed).ok()).map(Arc::new);
        let starting = socket.clone().map(|socket| {
            let (starting, ended) = mpsc::channel();
            std::thread::spawn(move || {
                loop {
                    socket.send(&format!("EXTEND_TIMEOUT_USEC={}", START_EXTENSION.as_micros()));
                    if ended.recv_timeout(EXTENSION_INTERVAL) != Err(RecvTimeoutError::Timeout) {
                        return;
                    }
                }
            });
            starting
        });
        ServiceManager { socket, starting }
    }

    /// Reports that the ports are open. A server without a quorum is ready, too: the first of several servers would
    /// otherwise exceed the start timeout.
    ///
    /// Later reports are dropped if the service manager is busy, because waiting for it would block the event loop.
    pub(super) fn ready(&mut self) {
        drop(self.starting.take());
        self.send("READY=1");
        if let Some(socket) = &self.socket {
            let _ = socket.socket.set_nonblocking(true);
        }
    }

    pub(super) fn stopping(&self) {
        self.send("STOPPING=1\nSTATUS=stopping");
    }

    /// Returns whether the service manager has received the status.
    pub(super) fn set_status(&self, status: &str) -> bool {
        self.send(&format!("STATUS={}", status.replace('\n', " ")))
    }

    /// Reports each change of the server's state, and never ends.
    pub(super) async fn follow(&self, api: &Api) {
        if self.socket.is_none() {
            return std::future::pending().await;
        }
        let mut last = String::new();
        loop {
            let state = api.describe_state().await;
            if state != last && self.set_status(&state) {
                last = state;
            }
            tokio::time::sleep(STATE_INTERVAL).await;
        }
    }

    fn send(&self, message: &str) -> bool {
        self.socket.as_ref().is_some_and(|socket| socket.send(message))
    }
}

impl Socket {
    fn open(path: &OsStr) -> io::Result<Socket> {
        let socket = UnixDatagram::unbound()?;
        socket.set_write_timeout(Some(SEND_TIMEOUT))?;
        Ok(Socket { socket, manager: parse_address(path)? })
    }

    /// Returns whether the message was sent.
    fn send(&self, message: &str) -> bool {
        self.socket.send_to_addr(message.as_bytes(), &self.manager).is_ok()
    }
}

fn parse_address(path: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    {
        use std::os::linux::net::SocketAddrExt as _;
        use std::os::unix::ffi::OsStrExt as _;
        if let Some(name) = path.as_bytes().strip_prefix(b"@") {
            return SocketAddr::from_abstract_name(name);
        }
    }
    SocketAddr::from_pathname(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_the_start_and_the_end() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let manager = UnixDatagram::bind(&path).unwrap();
        manager.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        let receive = || {
            let mut buffer = [0; 256];
            let length = manager.recv(&mut buffer).unwrap();
            String::from_utf8_lossy(&buffer[..length]).into_owned()
        };
        let mut service_manager = ServiceManager::connect(Some(path.into()));
        assert_eq!(receive(), "EXTEND_TIMEOUT_USEC=60000000");
        service_manager.ready();
        service_manager.set_status("no leader\nat all");
        service_manager.stopping();
        assert_eq!(
            [receive(), receive(), receive()],
            ["READY=1", "STATUS=no leader at all", "STOPPING=1\nSTATUS=stopping"]
        );
        ServiceManager::connect(None).ready();
    }
}
