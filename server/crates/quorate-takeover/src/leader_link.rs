//! `LeaderLink`: a connection with ZooKeeper's leader, on the port between ZooKeeper's servers.
//!
//! Only a leader listens there, and it answers once it has a quorum. So finding it needs no part in an election.

use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use futures_util::future::select_all;
use quorate_auth::{SaslClient, SaslLogin, SaslPort};
use quorate_jute::disk::RECORD_BYTES_MAX;
use quorate_jute::quorum::{AuthPacket, AuthStatus, FromLeader, ToLeader};
use quorate_jute::{DecodeError, Reader};
use quorate_net::tls::io::Io;
use quorate_types::Epoch;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::problem::Problem;
use crate::TakeoverConfig;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Maximum time until a leader has its quorum: ZooKeeper's usual `initLimit`.
const GREETING_TIMEOUT: Duration = Duration::from_secs(20);

/// Pause before the next connection to a server that does not lead. A takeover waits this long for a new leader.
const RETRY: Duration = Duration::from_millis(100);

/// Pause after other failures, each of which is an error in ZooKeeper's log.
const SLOW_RETRY: Duration = Duration::from_secs(1);

/// Minimum free space for a read.
const READ_BYTES: usize = 64 * 1024;

pub(super) struct LeaderLink {
    pub(super) address: String,
    pub(super) epoch: Epoch,
    io: Io,
    /// The bytes that are not decoded yet.
    pub(super) received: BytesMut,
    last_received: Instant,
}

/// Why a server is not followed.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Failure {
    pub(super) text: String,
    /// Whether it has refused this observer, so that it may lead.
    pub(super) answers: bool,
}

impl LeaderLink {
    /// Tries all servers until one answers as the leader. Calls `on_failure` with the index of a server.
    pub(super) async fn find(config: &TakeoverConfig, on_failure: impl Fn(usize, Failure)) -> LeaderLink {
        let on_failure = &on_failure;
        let dial = async |(index, address): (usize, &String)| loop {
            let error = match LeaderLink::connect(address, config).await {
                Ok(link) => return link,
                Err(error) => error,
            };
            let is_no_leader = error.kind() == ErrorKind::ConnectionRefused;
            let reason = if is_no_leader { "does not listen".to_owned() } else { error.to_string() };
            let answers =
                matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::InvalidData | ErrorKind::Other);
            on_failure(index, Failure { text: format!("{address} {reason}"), answers });
            sleep(if is_no_leader { RETRY } else { SLOW_RETRY }).await;
        };
        select_all(config.follow.iter().enumerate().map(dial).map(Box::pin)).await.0
    }

    async fn connect(address: &str, config: &TakeoverConfig) -> io::Result<LeaderLink> {
        let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await.map_err(|_| ErrorKind::TimedOut)??;
        stream.set_nodelay(true)?;
        let io = match &config.tls {
            Some(files) => timeout(GREETING_TIMEOUT, files.connect_once(address, stream))
                .await
                .map_err(|_| ErrorKind::TimedOut)??,
            None => Io::Left(stream),
        };
        let address = address.to_owned();
        let received = BytesMut::new();
        let last_received = Instant::now();
        let mut link = LeaderLink { address, epoch: Epoch(0), io, received, last_received };
        match link.greet(config).await {
            Ok(()) => Ok(link),
            Err(Problem::Lost(error)) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::TimedOut) => {
                Err(error)
            }
            Err(problem) => Err(io::Error::other(format!(
                "does not accept an observer ({}): use the first port in ZooKeeper's lines `server.N`; \
                 follow_zookeeper_cert has to match its sslQuorum, and follow_zookeeper_login_file its quorum.auth",
                std::error::Error::source(&problem).unwrap_or(&problem)
            ))),
        }
    }

    async fn greet(&mut self, config: &TakeoverConfig) -> Result<(), Problem> {
        if let Some(login) = &config.login {
            self.log_in(login, config.principal_at(&self.address)).await?;
        }
        self.send(ToLeader::ObserverInfo).await?;
        let epoch = |reader: &mut Reader<'_>| match FromLeader::decode(reader)? {
            FromLeader::LeaderInfo(zxid) => Ok(Some(zxid.epoch())),
            _ => Ok(None),
        };
        self.epoch = self.receive(GREETING_TIMEOUT, epoch).await?.ok_or(io::Error::from(ErrorKind::InvalidData))?;
        Ok(())
    }

    /// Logs in, and checks that the leader knows the password, too, or is this principal.
    async fn log_in(&mut self, login: &SaslLogin, principal: String) -> Result<(), Problem> {
        let denied = |text: String| Problem::Lost(io::Error::new(ErrorKind::PermissionDenied, text));
        let refusal = match login {
            SaslLogin::Password { user, .. } => {
                format!("refuses the login of {user}: check follow_zookeeper_login_file")
            }
            SaslLogin::Kerberos(_) => format!(
                "refuses the login with Kerberos, and its log says why: it has to be {principal} \
                 (follow_zookeeper_principal), and the principal in follow_zookeeper_login_file needs a host of its \
                 lines `server.N`"
            ),
        };
        let begun = SaslClient::begin(login.clone(), SaslPort::Quorum, principal).await;
        let (mut client, mut token) = begun.map_err(|reason| denied(format!("needs a ticket: {reason}")))?;
        // The time of the KDC is no silence of the leader.
        self.last_received = Instant::now();
        loop {
            let (status, answer) = self.exchange_tokens(&token).await?;
            token = match (status, client.handle(&answer)) {
                (AuthStatus::InProgress, Ok(Some(next))) => next,
                (AuthStatus::Success, Ok(None)) => return Ok(()),
                _ => return Err(denied(refusal)),
            };
        }
    }

    async fn exchange_tokens(&mut self, token: &[u8]) -> Result<(AuthStatus, Vec<u8>), Problem> {
        let mut out = BytesMut::new();
        AuthPacket { status: AuthStatus::InProgress, token: Some(token) }.encode(&mut out);
        self.write(&out).await?;
        let answer = |reader: &mut Reader<'_>| {
            AuthPacket::decode(reader).map(|packet| (packet.status, packet.token.unwrap_or_default().to_vec()))
        };
        self.receive(GREETING_TIMEOUT, answer).await
    }

    pub(super) async fn send(&mut self, packet: ToLeader) -> io::Result<()> {
        let mut out = BytesMut::new();
        packet.encode(&mut out);
        self.write(&out).await
    }

    async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let written = async {
            self.io.write_all(bytes).await?;
            self.io.flush().await
        };
        timeout(GREETING_TIMEOUT, written).await.map_err(|_| ErrorKind::TimedOut)?
    }

    /// Decodes the next value, once all of it has arrived. Nothing is lost if the future is dropped.
    pub(super) async fn receive<T>(
        &mut self,
        silence_max: Duration,
        mut decode: impl FnMut(&mut Reader<'_>) -> Result<T, DecodeError>,
    ) -> Result<T, Problem> {
        loop {
            let mut reader = Reader::new(&self.received);
            match decode(&mut reader) {
                Ok(value) => {
                    let length = self.received.len() - reader.rest().len();
                    self.received.advance(length);
                    return Ok(value);
                }
                Err(DecodeError::Truncated) if self.received.len() <= RECORD_BYTES_MAX => {
                    self.read(silence_max).await?
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Appends to [`LeaderLink::received`].
    pub(super) async fn read(&mut self, silence_max: Duration) -> io::Result<()> {
        self.received.reserve(READ_BYTES);
        let silent = |_| io::Error::new(ErrorKind::TimedOut, format!("no answer for {silence_max:?}"));
        let read = timeout_at(self.last_received + silence_max, self.io.read_buf(&mut self.received));
        if read.await.map_err(silent)?? == 0 {
            return Err(io::Error::new(ErrorKind::UnexpectedEof, "it was closed"));
        }
        self.last_received = Instant::now();
        Ok(())
    }
}
