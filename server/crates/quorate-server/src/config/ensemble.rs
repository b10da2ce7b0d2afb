//! `Ensemble`: settings of a member of an ensemble.

use std::net::SocketAddr;
use std::path::PathBuf;

use quorate_net::tls::Store;
use quorate_peers::{NameCheck, PeerTlsFiles};
use quorate_types::limits::{TXN_BYTES_MAX, WriteLimits};
use quorate_types::{ClusterId, ServerId};
use quorate_zab::{Members, Timing};
use quorate_zookeeper::TickLimits;
use xxhash_rust::xxh3::xxh3_64;

use super::{ConfigError, MemberList, Settings, check, resolve_address};

/// Default of `cluster_name`.
pub(super) const CLUSTER_NAME: &str = "quorate";

/// Highest value of `sync_limit_ms`.
pub(super) const SYNC_LIMIT_MS_MAX: u64 = 60_000;

#[derive(Clone, Debug, PartialEq)]
pub struct Ensemble {
    /// Hash of the ensemble's name.
    pub cluster: ClusterId,
    /// Id of this server.
    pub server: ServerId,
    /// Founding members.
    pub founding: Members,
    /// Addresses and roles of the founding members.
    pub members: MemberList,
    /// The ensemble's members follow the list in the configuration file (`zoo.cfg` with `reconfigEnabled=false`).
    pub defines_membership: bool,
    /// Address to listen on for the other servers.
    pub peer: SocketAddr,
    /// An empty data directory is accepted as new, without waiting for other servers.
    pub initialize: bool,
    /// Certificates for connections between servers.
    pub tls: Option<PeerTlsFiles>,
    pub timing: Timing,
    pub tick_limits: TickLimits,
}

impl Ensemble {
    /// Whether there are founding members besides this server.
    #[must_use]
    pub fn has_others(&self) -> bool {
        self.founding.servers.len() > 1
    }

    /// Whether a server can join the ensemble with any certificate of the CA.
    pub(super) fn accepts_certificates_of_any_host(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.name_check == NameCheck::Dialed)
    }

    /// Returns `None` for a standalone server.
    pub(super) fn of(settings: &Settings) -> Result<Option<Ensemble>, ConfigError> {
        let Some(members) = &settings.member else {
            // These settings have no effect without `member`.
            let dependent = [("server_id", settings.server_id.is_some()), ("peer", settings.peer.is_some())];
            let setting = dependent.into_iter().find_map(|(setting, is_set)| is_set.then_some(setting));
            let reason = "it needs `member`, the list of servers";
            return check(setting.unwrap_or_default(), "set", setting.is_none(), reason).map(|()| None);
        };
        let invalid =
            |setting, value: String, reason: &str| ConfigError::Invalid { setting, value, reason: reason.into() };
        let reason = "set the id that this server has in `member`";
        let id = settings.server_id.ok_or_else(|| invalid("server_id", "missing".into(), reason))?;
        let reason = "`member` has no server with this id";
        let member = members.get(ServerId(id)).ok_or_else(|| invalid("server_id", id.to_string(), reason))?;
        let tls = peer_tls_files(settings)?.map(|files| with_name_check(files, settings));
        if let Some(is_checked) = settings.peer_tls_names {
            check("peer_tls_names", is_checked, tls.is_some(), "it needs TLS between servers: set peer_tls_cert")?;
        }
        let allow_remote = settings.insecure.unwrap_or(false) || settings.zoo_cfg.allow_remote || tls.is_some();
        let founding = members.founding();
        check("member", "observers only", founding.voters().next().is_some(), "at least one server must vote")?;
        let defaults = Timing::default();
        let ping_ms = settings.ping_ms.unwrap_or(defaults.ping_ms);
        let sync_limit_ms = settings.sync_limit_ms.unwrap_or(defaults.sync_limit_ms);
        let sync_limit_ms = sync_limit_ms.max(longest_transfer_ms(settings, founding.servers.len() - 1));
        check("ping_ms", ping_ms, (10..=10_000).contains(&ping_ms), "it must be 10 to 10000")?;
        let reason = "it must be at least 3 times ping_ms, and at most 60000";
        check("sync_limit_ms", sync_limit_ms, (3 * ping_ms..=SYNC_LIMIT_MS_MAX).contains(&sync_limit_ms), reason)?;
        let init_limit_ms = settings.init_limit_ms.unwrap_or(defaults.init_limit_ms);
        check("init_limit_ms", init_limit_ms, (1_000..=600_000).contains(&init_limit_ms), "it must be 1000 to 600000")?;
        let hang_limit_ms = defaults.hang_limit_ms.max(init_limit_ms);
        Ok(Some(Ensemble {
            cluster: cluster_id(settings.cluster_name.as_deref()),
            server: ServerId(id),
            founding,
            members: members.clone(),
            defines_membership: settings.zoo_cfg.defines_membership,
            peer: peer_address(settings.peer.as_ref().unwrap_or(&member.address.peer), allow_remote)?,
            initialize: settings.initialize.unwrap_or(false),
            tls,
            tick_limits: super::tick_limits::tick_limits(settings, init_limit_ms, sync_limit_ms),
            timing: Timing { ping_ms, sync_limit_ms, init_limit_ms, hang_limit_ms, ..defaults },
        }))
    }
}

/// Resolves the address to listen on for the other servers. Without `allow_remote`, only loopback addresses are valid.
fn peer_address(text: &str, allow_remote: bool) -> Result<SocketAddr, ConfigError> {
    let address = resolve_address("peer", text)?;
    let reason = "any other host could join the ensemble as a server; use TLS between servers (peer_tls_cert, \
                  peer_tls_key and peer_tls_ca), or set --insecure if the network is trusted";
    check("peer", text, allow_remote || address.ip().is_loopback(), reason)?;
    Ok(address)
}

/// The time in which a leader sends the longest txn to `others` servers at 10 MB/s, while pings wait. Returns 0 if no
/// setting raises the length of txns.
fn longest_transfer_ms(settings: &Settings, others: usize) -> u64 {
    const BYTES_PER_MS: usize = 10_000;
    let message_bytes = settings.zookeeper.zookeeper_message_bytes.map_or(0, |size| size.0 as usize);
    let txn_bytes = WriteLimits::for_messages(message_bytes).txn_bytes;
    if txn_bytes <= TXN_BYTES_MAX {
        return 0;
    }
    SYNC_LIMIT_MS_MAX.min((txn_bytes * others).div_ceil(BYTES_PER_MS) as u64)
}

/// Returns the id of the ensemble with this name; `None` is the default name.
#[must_use]
pub fn cluster_id(name: Option<&str>) -> ClusterId {
    ClusterId(xxh3_64(name.unwrap_or(CLUSTER_NAME).as_bytes()))
}

/// Adds the settings for the check of host names. It includes servers that connect, because clients may have
/// certificates of the same authority; only a `zoo.cfg` without an auth file keeps ZooKeeper's rule. With an auth file,
/// common names do not count as host names: authorities often let clients choose theirs.
fn with_name_check(files: PeerTlsFiles, settings: &Settings) -> PeerTlsFiles {
    let is_checked = settings.peer_tls_names.unwrap_or(files.name_check != NameCheck::Off);
    let name_check = match (is_checked, settings.auth.is_some() || files.name_check == NameCheck::Mutual) {
        (false, _) => NameCheck::Off,
        (true, false) => NameCheck::Dialed,
        (true, true) => NameCheck::Mutual,
    };
    PeerTlsFiles { name_check, accepts_common_name: settings.auth.is_none(), ..files }
}

fn peer_tls_files(settings: &Settings) -> Result<Option<PeerTlsFiles>, ConfigError> {
    let Settings { peer_tls_cert, peer_tls_key, peer_tls_ca, .. } = settings;
    let files: [(&'static str, &Option<PathBuf>); 3] =
        [("peer_tls_cert", peer_tls_cert), ("peer_tls_key", peer_tls_key), ("peer_tls_ca", peer_tls_ca)];
    let missing = files.iter().find_map(|(setting, file)| file.is_none().then_some(*setting));
    match (peer_tls_cert, peer_tls_key, peer_tls_ca) {
        (Some(cert), Some(key), Some(ca)) => {
            let [cert, key, ca] = [cert, key, ca].map(|path| Store::from(path.clone()));
            Ok(Some(PeerTlsFiles {
                cert,
                key,
                ca,
                caller_ca: None,
                name_check: NameCheck::Mutual,
                accepts_common_name: true,
            }))
        }
        (None, None, None) => Ok(settings.zoo_cfg.peer_tls.clone()),
        _ => Err(ConfigError::Invalid {
            setting: missing.unwrap_or_default(),
            value: "missing".to_owned(),
            reason: "peer_tls_cert, peer_tls_key and peer_tls_ca must be set together".to_owned(),
        }),
    }
}
