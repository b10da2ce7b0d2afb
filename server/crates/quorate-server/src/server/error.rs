//! Why a server does not start, or ends by itself.

use std::net::SocketAddr;
use std::path::PathBuf;

use quorate_auth::AuthFileError;
use quorate_net::tls::TlsError;
use quorate_replica::UnknownTxn;
use quorate_runtime::durable::RecoverError;
use quorate_runtime::telemetry::trouble_log::describe_unrecovered;
use quorate_storage::InitializeError;
use quorate_types::{ClusterId, ServerId, Zxid};
use thiserror::Error;

use super::VolumeError;
use crate::config::{recover_command, set_aside_command};

/// A server could not be started. The details are in the chain of sources.
#[derive(Debug, Error)]
pub enum StartError {
    #[error("cannot listen on {address} for {api}")]
    Bind { api: &'static str, address: SocketAddr, source: std::io::Error },
    #[error("cannot open the data directory {}", path.display())]
    DataDir { path: PathBuf, source: std::io::Error },
    /// The volume of the data directory is too small, or the settings do not fit it.
    #[error("cannot use the data directory {}", path.display())]
    Volume { path: PathBuf, source: VolumeError },
    #[error("cannot initialize the data directory {}", path.display())]
    Initialize { path: PathBuf, source: InitializeError },
    #[error("cannot start from the data directory {}", path.display())]
    Recover { path: PathBuf, source: RecoverError },
    #[error(
        "the data directory {} is damaged. To start with the newest state that can be read: {}. Damage",
        path.display(), recover_command(path)
    )]
    Damaged { path: PathBuf, source: RecoverError },
    #[error(
        "the data directory {} has data, but its meta record was deleted. To start with the data: {}",
        path.display(), recover_command(path)
    )]
    LostMeta { path: PathBuf },
    #[error(
        "the data directory {} belongs to server {} of ensemble {}, not to server {} of ensemble {}: correct data_dir, \
         server_id or cluster_name. If other servers have the data, start this one after {}. To begin a new \
         ensemble with this data, stop all servers and run, on one host: {}",
        path.display(), found.0, found.1, wanted.0, wanted.1, set_aside_command(path), recover_command(path)
    )]
    Owner {
        path: PathBuf,
        /// Owner according to the data.
        found: (ServerId, ClusterId),
        /// Configured identity.
        wanted: (ServerId, ClusterId),
    },
    #[error(
        "the data directory {} belongs to an ensemble of the servers {members:?}, but the configuration has no members: \
         set `member`. To continue without the other servers, if they are gone for good: {}",
        path.display(), recover_command(path)
    )]
    NoMembers { path: PathBuf, members: Vec<u8> },
    #[error("cannot authenticate clients")]
    Auth(#[source] AuthFileError),
    #[error("cannot use the TLS certificates of the APIs")]
    ApiTls(#[source] TlsError),
    #[error("cannot use the TLS certificates for connections between servers")]
    PeerTls(#[source] TlsError),
    #[error("cannot use the TLS certificates for following ZooKeeper")]
    TakeoverTls(#[source] TlsError),
    #[error(
        "the data directory {} has znodes or sessions, which following ZooKeeper would replace: start with an empty \
         directory, or without follow_zookeeper",
        path.display()
    )]
    NotEmpty { path: PathBuf },
    #[error("cannot generate random numbers")]
    Random(#[source] getrandom::Error),
    #[error("cannot start a thread")]
    Thread(#[source] std::io::Error),
}

/// Reason why a server has ended without a call of [`Server::stop`](super::Server::stop).
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum Failure {
    /// The committed histories of this server and the leader differ.
    #[error(
        "the histories of this server and the leader differ after zxid {0}, although both are committed: one of them \
         was recovered or put back from a copy, or two ensembles have the same name. Keep the data directory, and find \
         out which history is right"
    )]
    Contradicted(Zxid),
    /// Two standalone servers with data were configured as one ensemble.
    #[error(
        "server {server} (this one) and server {other} each have data of their own, so they cannot join one ensemble"
    )]
    OtherHistory {
        /// This server.
        server: ServerId,
        other: ServerId,
    },
    #[error(
        "the data of this server is from another ensemble with the same name, such as an earlier installation: a \
         majority of the servers has a history from another founding. The data is unchanged"
    )]
    OtherIncarnation,
    #[error(
        "this server was recovered at zxid {recovered_at}, but a majority of the servers goes on with the data from \
         before. The data of this server is unchanged"
    )]
    Overruled { recovered_at: Zxid },
    #[error(
        "a majority of the servers has data that was recovered at zxid {recovered_at}, and so is from another founding. \
         This server has the data from before, which is unchanged; {}",
        describe_unrecovered(*recovered_at, *last)
    )]
    Superseded {
        recovered_at: Zxid,
        /// The end of this server's log.
        last: Zxid,
    },
    #[error(
        "the state in memory is damaged, so the server will load it from the data directory: check this host's memory"
    )]
    Corrupt,
    #[error(
        "a majority of the servers has another state after the same txns, so this server sets its data aside and \
         copies theirs: check this host's memory, and report this as a bug if it recurs"
    )]
    Outvoted,
    /// The leader has a later release.
    #[error(transparent)]
    UnknownTxn(UnknownTxn),
    /// A bug.
    #[error("the event loop has failed: report the errors in the log as a bug")]
    Driver,
}
