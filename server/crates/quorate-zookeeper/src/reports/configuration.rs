//! Reports of `conf` and `dirs`: the settings, and the size of the data.

use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use quorate_net::connections::listener::BACKLOG;
use quorate_net::connections::listener_set::CurrentAddress;
use quorate_peers::ZooKeeperId;
use serde::Serialize;

use super::ServerInfo;
use super::ensemble::Membership;
use crate::api::ApiState;

/// Times are in milliseconds.
#[derive(Debug, Serialize)]
pub(crate) struct Configuration {
    /// Port without TLS; -1 if there is none.
    client_port: i32,
    #[serde(skip)]
    secure_client_port: i32,
    data_dir: PathBuf,
    data_log_dir: PathBuf,
    tick_time: u32,
    max_client_cnxns: usize,
    min_session_timeout: u32,
    max_session_timeout: u32,
    server_id: ZooKeeperId,
    client_port_listen_backlog: u32,
    #[serde(skip)]
    sizes: DirectorySizes,
    /// `None` for a standalone server.
    #[serde(skip)]
    membership: Option<Membership>,
}

/// Sizes in bytes. Both are the size of the whole data directory, which has log and snapshots.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct DirectorySizes {
    pub(super) datadir_size: u64,
    pub(super) logdir_size: u64,
}

impl Configuration {
    pub(super) fn of(api: &ApiState, membership: Option<Membership>) -> Configuration {
        let ServerInfo { address, tls, data_dir, .. } = &api.server_info;
        let port = |address: Option<SocketAddr>| address.map_or(-1, |address| address.port().into());
        let data_dir = std::path::absolute(data_dir).unwrap_or_else(|_| data_dir.clone());
        let config = &api.config;
        Configuration {
            client_port: port(address.as_ref().map(CurrentAddress::get)),
            secure_client_port: port(tls.as_ref().map(|(address, _)| address.get())),
            sizes: DirectorySizes::of(&data_dir),
            data_log_dir: data_dir.clone(),
            data_dir,
            tick_time: config.tick_ms,
            max_client_cnxns: config.connections_per_address_max,
            min_session_timeout: *config.session_timeout_ms.start(),
            max_session_timeout: *config.session_timeout_ms.end(),
            server_id: api.server_info.zookeeper_id(api.handles.published.header().server),
            client_port_listen_backlog: BACKLOG,
            membership,
        }
    }
}

impl DirectorySizes {
    pub(super) fn of(data_dir: &Path) -> DirectorySizes {
        let bytes = bytes_below(data_dir);
        DirectorySizes { datadir_size: bytes, logdir_size: bytes }
    }
}

/// Returns the total size of the files in a directory and its subdirectories. A file that is deleted meanwhile counts
/// as empty.
fn bytes_below(dir: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(dir) else { return 0 };
    let bytes = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => bytes_below(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    };
    entries.flatten().map(bytes).sum()
}

impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "clientPort={}", self.client_port)?;
        writeln!(f, "secureClientPort={}", self.secure_client_port)?;
        writeln!(f, "dataDir={}", self.data_dir.display())?;
        writeln!(f, "dataDirSize={}", self.sizes.datadir_size)?;
        writeln!(f, "dataLogDir={}", self.data_log_dir.display())?;
        writeln!(f, "dataLogSize={}", self.sizes.logdir_size)?;
        writeln!(f, "tickTime={}", self.tick_time)?;
        writeln!(f, "maxClientCnxns={}", self.max_client_cnxns)?;
        writeln!(f, "minSessionTimeout={}", self.min_session_timeout)?;
        writeln!(f, "maxSessionTimeout={}", self.max_session_timeout)?;
        writeln!(f, "clientPortListenBacklog={}", self.client_port_listen_backlog)?;
        writeln!(f, "serverId={}", self.server_id)?;
        self.membership.iter().try_for_each(|membership| write!(f, "{membership}"))
    }
}

impl fmt::Display for DirectorySizes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "datadir_size: {}", self.datadir_size)?;
        writeln!(f, "logdir_size: {}", self.logdir_size)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_configuration_like_zookeeper() {
        let data_dir = PathBuf::from("/data/version-2");
        let configuration = Configuration {
            client_port: 32180,
            secure_client_port: -1,
            data_log_dir: data_dir.clone(),
            data_dir,
            tick_time: 2000,
            max_client_cnxns: 60,
            min_session_timeout: 4000,
            max_session_timeout: 40000,
            server_id: ZooKeeperId(0),
            client_port_listen_backlog: 1024,
            sizes: DirectorySizes { datadir_size: 478, logdir_size: 478 },
            membership: None,
        };
        // Recorded from ZooKeeper 3.9.5.
        let recorded = "clientPort=32180\nsecureClientPort=-1\ndataDir=/data/version-2\ndataDirSize=478\n\
                        dataLogDir=/data/version-2\ndataLogSize=478\ntickTime=2000\nmaxClientCnxns=60\n\
                        minSessionTimeout=4000\nmaxSessionTimeout=40000\nclientPortListenBacklog=1024\nserverId=0\n";
        assert_eq!(configuration.to_string(), recorded);
        assert_eq!(configuration.sizes.to_string(), "datadir_size: 478\nlogdir_size: 478\n");
    }

    #[test]
    fn data_size_includes_subdirectories() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("aside")).unwrap();
        std::fs::write(dir.path().join("log"), [0; 10]).unwrap();
        std::fs::write(dir.path().join("aside/log"), [0; 7]).unwrap();
        assert_eq!(bytes_below(dir.path()), 17);
        assert_eq!(bytes_below(&dir.path().join("nothing")), 0);
    }
}
