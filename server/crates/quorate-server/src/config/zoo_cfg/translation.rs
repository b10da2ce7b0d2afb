//! `Translation`: translates the keys of a `zoo.cfg` into settings.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::str::FromStr;

use quorate_net::address::join;
use quorate_peers::server_lines::{ClientAddress, ServerLine};
use quorate_peers::{ConfiguredMember, ZooKeeperId};
use quorate_types::ServerId;
use quorate_types::limits::{HIGHEST_SESSION_TIMEOUT_MS, SESSION_TIMEOUT_MS_MIN};
use quorate_zab::Timing;

use super::{Properties, UnimportedData, ZooCfgExtras, certificates, keys, logins, servers};
use crate::config::ensemble::SYNC_LIMIT_MS_MAX;
use crate::config::location::DATA_DIR;
use crate::config::tick_limits::TICK_MS;
use crate::config::zookeeper::MESSAGE_BYTES_MAX;
use crate::config::{Settings, Size, ZooKeeperSettings, resolve_address};

/// Offset of the gRPC port from the port for ZooKeeper's clients: 7181 for 2181.
pub const GRPC_PORT_OFFSET: u16 = 5_000;

/// `tickTime` of a `zoo.cfg` without this key, in milliseconds (`ZooKeeperServer.DEFAULT_TICK_TIME`).
const DEFAULT_TICK_TIME: u32 = 3_000;

/// Default port of the AdminServer.
const ADMIN_PORT: u16 = 8080;

/// Default port of the metrics provider for Prometheus.
const METRICS_PORT: u16 = 7000;

/// Divisor of ZooKeeper's `syncLimit`, which is long because of Java's pauses. The usual limit, 5 ticks of 2 s, becomes
/// 500 ms, the default of `sync_limit_ms`. Shorter limits also become 500 ms.
const SYNC_LIMIT_DIVISOR: u64 = 20;

/// Where the HTTP API listens, if no setting of Quorate names its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HttpAccess {
    /// At the address of the AdminServer, because `insecure` is set.
    Remote,
    /// On loopback, because `insecure` is not set.
    Local,
    /// On loopback, because `admin.` keys disable the AdminServer, or require a protection that the HTTP API lacks.
    Restricted,
}

/// Translates the keys of a configuration, and collects warnings.
pub(super) struct Translation {
    properties: Properties,
    http_access: HttpAccess,
    /// As in [`ZooCfgExtras`].
    keys_by_setting: Vec<(&'static str, &'static str)>,
    warnings: Vec<String>,
}

impl Translation {
    /// The settings `overriding` take precedence over the translated ones, so errors about them do not name a key of
    /// `properties`.
    ///
    /// # Errors
    /// Lists the keys whose values cannot be ignored safely.
    pub(super) fn of(
        properties: Properties,
        http_access: HttpAccess,
        overriding: &Settings,
    ) -> Result<Translation, String> {
        let warnings = keys::warnings(&properties)?;
        let keys_by_setting = keys_by_setting(&properties, overriding);
        Ok(Translation { properties, http_access, keys_by_setting, warnings })
    }

    /// Translates a `zoo.cfg`.
    pub(super) fn into_settings(mut self) -> Result<Settings, String> {
        let data_dir = self.text("dataDir").map(PathBuf::from).ok_or("dataDir is missing")?;
        let may_create = self.flag("datadir.autocreate")?.unwrap_or(!self.is_empty("datadir.autocreate"));
        if !may_create && !data_dir.is_dir() {
            return Err(format!(
                "the directory {} does not exist, and datadir.autocreate forbids creating it",
                data_dir.display()
            ));
        }
        let servers = servers::servers(&self.properties)?;
        self.check_votes()?;
        // A list of one server is a standalone server, as in ZooKeeper.
        let is_standalone = servers.len() <= 1 && self.flag("standaloneEnabled")? != Some(false);
        let id = if is_standalone || servers.is_empty() { None } else { Some(read_own_id(&data_dir)?) };
        let own_server = match id {
            None => servers.values().next(),
            Some(id) => {
                // The `myid` of server 0 may also have its id in Quorate.
                let is_own =
                    |listed: ZooKeeperId| listed == id || listed.0 == 0 && id.0 == u64::from(listed.server().0);
                let own = servers.iter().find_map(|(listed, server)| is_own(*listed).then_some(server));
                Some(own.ok_or_else(|| format!("myid is {id}, but the line server.{id} is missing"))?)
            }
        };
        let listed = own_server.and_then(|own_server| own_server.client_address.as_ref());
        let plain = self.client_address("clientPort", "clientPortAddress", listed)?;
        let listed = own_server.and_then(|own_server| own_server.tls_client_address.as_ref());
        let secure = self.client_address("secureClientPort", "secureClientPortAddress", listed)?;
        let (_, client_port) = *plain.as_ref().or(secure.as_ref()).ok_or("clientPort is missing")?;
        let grpc_port = if client_port == 0 { 0 } else { client_port.checked_add(GRPC_PORT_OFFSET).unwrap_or(0) };
        let [plain, secure] = [plain, secure].map(|address| address.map(|(host, port)| join(&host, port)));
        self.warn_about_servers(&servers);
        let http = self.http_address()?;
        let log_dir = self.text("dataLogDir").map(PathBuf::from);
        let unimported = UnimportedData::find(&data_dir, log_dir.as_deref());
        let peer = match self.flag("quorumListenOnAllIPs")? {
            Some(true) if id.is_some() => own_server.map(|own_server| join(&all_addresses(), own_server.port)),
            _ => None,
        };
        let settings = self.into_settings_with_zookeepers_defaults()?;
        let data_dirs = [Some(data_dir.clone()), log_dir.clone()].into_iter().flatten().collect();
        Ok(Settings {
            // Quorate keeps log and snapshots in one directory, on ZooKeeper's disk for the log, because writes wait
            // for the log.
            data_dir: Some(log_dir.unwrap_or(data_dir).join(DATA_DIR)),
            http: Some(http),
            grpc: Some(join("127.0.0.1", grpc_port)),
            server_id: id.map(|id| id.server().0),
            member: id.map(|_| servers.iter().map(member).collect()),
            peer,
            zookeeper: ZooKeeperSettings {
                zookeeper: Some(plain.unwrap_or_else(|| "none".to_owned())),
                zookeeper_tls: secure,
                ..settings.zookeeper
            },
            zoo_cfg: ZooCfgExtras {
                allow_remote: true,
                port_fallback: true,
                defines_membership: settings.zookeeper.zookeeper_reconfig != Some(true),
                unimported,
                data_dirs,
                ..settings.zoo_cfg
            },
            ..settings
        })
    }

    /// Does the same as [`Translation::into_java_settings`], for a `zoo.cfg`: missing keys count as in ZooKeeper.
    pub(super) fn into_settings_with_zookeepers_defaults(mut self) -> Result<Settings, String> {
        if self.text("tickTime").is_none() {
            self.properties.insert("tickTime".to_owned(), DEFAULT_TICK_TIME.to_string());
        }
        let settings = self.into_java_settings()?;
        Ok(Settings { enforce_quotas: settings.enforce_quotas.or(Some(false)), ..settings })
    }

    /// Translates the keys that need neither the data directory nor the list of servers.
    pub(super) fn into_java_settings(mut self) -> Result<Settings, String> {
        if self.is_empty("sslQuorum") {
            return Err("sslQuorum cannot be empty: use true or false".to_owned());
        }
        let tick_ms = self.number::<u32>("tickTime")?;
        let ms_per_tick = u64::from(tick_ms.unwrap_or(TICK_MS));
        let timing = Timing::default();
        let init_limit_ms =
            self.positive("initLimit")?.map(|limit| limit.saturating_mul(ms_per_tick).clamp(1_000, 600_000));
        let sync_limit_ms =
            self.positive("syncLimit")?.map(|limit| limit.saturating_mul(ms_per_tick) / SYNC_LIMIT_DIVISOR);
        let kib_to_size = |kib: Option<u64>| kib.map(|kib| Size(kib.saturating_mul(1024)));
        let snapshot_kib = self.positive("snapSizeLimitInKb")?;
        let segment_kib = self.positive("txnLogSizeLimitInKb")?;
        let timeouts = u64::from(SESSION_TIMEOUT_MS_MIN)..=u64::from(HIGHEST_SESSION_TIMEOUT_MS);
        let [min, max] = ["minSessionTimeout", "maxSessionTimeout"].map(|key| {
            let timeout = self.positive(key)?;
            Ok::<_, String>(self.clamp(key, timeout, &timeouts).map(|timeout| timeout as u32))
        });
        let message_bytes = self.positive("jute.maxbuffer")?;
        // Like ZooKeeper, ignores an invalid interval.
        let expiry_interval_ms = self.positive("znode.container.checkIntervalMs").unwrap_or(None);
        let logins = logins::translate(&self.properties, &mut self.warnings)?;
        let auth_file_warnings = logins::auth_file_warnings(&self.properties, &logins);
        let (peer_tls, caller_warning) = match self.flag("sslQuorum")? {
            Some(true) => {
                (Some(certificates::peer_files(&self.properties)?), certificates::caller_warning(&self.properties))
            }
            Some(false) | None => (None, None),
        };
        // ZooKeeper's audit log has all writes, and is a part of its log.
        let has_audit_log = self.flag("audit.enable")? == Some(true);
        let skip_acls = self.skips_acls();
        Ok(Settings {
            init_limit_ms,
            sync_limit_ms: sync_limit_ms.map(|limit| limit.clamp(timing.sync_limit_ms, SYNC_LIMIT_MS_MAX)),
            enforce_quotas: self.flag("enforceQuota")?,
            audit_log: has_audit_log.then(|| PathBuf::from("-")),
            audit_writes: has_audit_log.then_some(true),
            snapshot_records: {
                let records = self.positive("snapCount")?;
                self.clamp("snapCount", records, &(1_000..=u64::MAX))
            },
            snapshot_bytes: kib_to_size(self.clamp("snapSizeLimitInKb", snapshot_kib, &(1024..=u64::MAX))),
            segment_bytes: kib_to_size(self.clamp("txnLogSizeLimitInKb", segment_kib, &(1024..=1024 * 1024))),
            // In ZooKeeper, a negative number means the default.
            bind_retries: self.number::<i64>("electionPortBindRetry")?.and_then(|count| u32::try_from(count).ok()),
            connections_max: self.positive("maxCnxns")?.map(|count| count as usize),
            zookeeper: ZooKeeperSettings {
                zookeeper_tick_ms: tick_ms,
                zookeeper_session_timeout_ms_min: min?,
                zookeeper_session_timeout_ms_max: max?,
                zookeeper_message_bytes: self
                    .clamp("jute.maxbuffer", message_bytes, &(1024..=MESSAGE_BYTES_MAX))
                    .map(Size),
                // As in ZooKeeper, a negative number means no limit, like 0.
                zookeeper_connections_per_address: self
                    .number::<i64>("maxClientCnxns")?
                    .map(|count| usize::try_from(count).unwrap_or(0)),
                zookeeper_words: self.four_letter_words(),
                zookeeper_metrics: self.metrics_address(),
                zookeeper_super_digest: self.text("DigestAuthenticationProvider.superDigest").map(str::to_owned),
                zookeeper_read_only: self.flag("readonlymode.enabled")?,
                zookeeper_reconfig: self.flag("reconfigEnabled")?,
                digests: self.java_flag("DigestAuthenticationProvider.enabled"),
                logins: Some(logins),
                ttls: self.java_flag("extendedTypesEnabled"),
                skip_acls,
                ..ZooKeeperSettings::default()
            },
            zoo_cfg: ZooCfgExtras {
                zookeeper_tls: certificates::api_files(&self.properties)?,
                tick_limits: [self.positive("initLimit")?, self.positive("syncLimit")?],
                auth_provider: self
                    .text("ssl.authProvider")
                    .filter(|provider| !provider.eq_ignore_ascii_case("x509"))
                    .map(str::to_owned),
                requires_tls13: self.requires_tls13(),
                expiry_interval_ms,
                peer_tls,
                caller_warning,
                keys_by_setting: self.keys_by_setting,
                warnings: self.warnings,
                auth_file_warnings,
                ..ZooCfgExtras::default()
            },
            ..Settings::default()
        })
    }

    fn is_empty(&self, key: &str) -> bool {
        self.properties.get(key).is_some_and(String::is_empty)
    }

    /// Returns the host of an address to listen on. Java resolves an empty name to loopback.
    fn host(&mut self, key: &str) -> Option<String> {
        if self.is_empty(key) {
            self.warnings
                .push(format!("{key} is empty and counts as 127.0.0.1: only clients on this host can connect"));
            return Some("127.0.0.1".to_owned());
        }
        self.text(key).map(str::to_owned)
    }

    fn text(&self, key: &str) -> Option<&str> {
        self.properties.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    fn number<T: FromStr>(&self, key: &str) -> Result<Option<T>, String> {
        let parse = |text: &str| {
            text.parse().map_err(|_| format!("{key} cannot be {text:?}: it is not a number, or out of range"))
        };
        self.text(key).map(parse).transpose()
    }

    /// Returns `None` for a number that is not positive. Java also parses hexadecimal numbers.
    fn positive(&self, key: &str) -> Result<Option<u64>, String> {
        let hexadecimal = self.text(key).and_then(|text| text.strip_prefix("0x"));
        let number = match hexadecimal {
            Some(digits) => i64::from_str_radix(digits, 16).ok(),
            None => self.number::<i64>(key)?,
        };
        Ok(number.and_then(|number| u64::try_from(number).ok()).filter(|number| *number > 0))
    }

    fn flag(&self, key: &str) -> Result<Option<bool>, String> {
        let flag = self.text(key).map(|text| match text.to_ascii_lowercase().as_str() {
            "true" | "yes" => Ok(true),
            "false" | "no" => Ok(false),
            _ => Err(format!("{key} cannot be {text:?}: use true or false")),
        });
        flag.transpose()
    }

    /// Parses a flag that is a property of Java: any text but `true` and `yes` means false.
    fn java_flag(&self, key: &str) -> Option<bool> {
        let is_true = |value: &String| ["true", "yes"].iter().any(|text| text.eq_ignore_ascii_case(value));
        self.properties.get(key).map(is_true)
    }

    /// As in ZooKeeper, only the value `yes` turns the checks off.
    fn skips_acls(&mut self) -> Option<bool> {
        let value = self.text("skipACL")?.to_owned();
        if !["yes", "no", "false"].contains(&value.as_str()) {
            self.warnings.push(format!("skipACL={value} counts as no, as in ZooKeeper: use yes or no"));
        }
        Some(value == "yes")
    }

    /// Whether TLS 1.3 is the only protocol for ZooKeeper's clients.
    fn requires_tls13(&self) -> bool {
        let is_tls13 = |protocol: &str| protocol.trim().eq_ignore_ascii_case("TLSv1.3");
        self.text("ssl.enabledProtocols").is_some_and(|protocols| protocols.split(',').all(is_tls13))
    }

    /// Clamps the value of a key to the range `possible`, and adds a warning if the value changes.
    fn clamp(&mut self, key: &str, value: Option<u64>, possible: &RangeInclusive<u64>) -> Option<u64> {
        let nearest = value?.clamp(*possible.start(), *possible.end());
        if value != Some(nearest) {
            self.warnings.push(format!("{key} counts as {nearest}, the nearest valid value"));
        }
        Some(nearest)
    }

    /// Returns host and port to listen on for clients: from these keys, or else as `listed` in the server's own line.
    fn client_address(
        &mut self,
        port_key: &str,
        host_key: &str,
        listed: Option<&ClientAddress>,
    ) -> Result<Option<(String, u16)>, String> {
        let (listed_host, port) = match (self.number(port_key)?, listed) {
            (Some(port), _) => (None, port),
            (None, Some(listed)) => (listed.address.clone(), listed.port),
            (None, None) => return Ok(None),
        };
        Ok(Some((self.host(host_key).or(listed_host).unwrap_or_else(all_addresses), port)))
    }

    /// Returns the address of the HTTP API: that of the AdminServer, but usually on loopback (see [`HttpAccess`]).
    fn http_address(&mut self) -> Result<String, String> {
        let port = self.number("admin.serverPort")?.unwrap_or(ADMIN_PORT);
        let host = self.host("admin.serverAddress").unwrap_or_else(|| "0.0.0.0".to_owned());
        if self.http_access == HttpAccess::Remote || is_loopback(&host) {
            return Ok(join(&host, port));
        }
        if self.http_access == HttpAccess::Local && self.properties.contains_key("admin.serverAddress") {
            let reason = "the HTTP API, unlike the AdminServer, can change all data";
            let what_to_do = "set quorate.insecure=true if the network is trusted";
            self.warnings.push(format!("admin.serverAddress counts as 127.0.0.1: {reason}; {what_to_do}"));
        }
        Ok(join("127.0.0.1", port))
    }

    /// Returns the enabled four-letter words. Ignores other words, as ZooKeeper does.
    fn four_letter_words(&mut self) -> Option<Vec<String>> {
        let words = self.text("4lw.commands.whitelist")?.split(',').map(|word| word.trim().to_owned());
        let is_word = |word: &String| word == "*" || word.len() == 4 && word.bytes().all(|b| b.is_ascii_lowercase());
        let (words, others): (Vec<String>, Vec<String>) = words.filter(|word| !word.is_empty()).partition(is_word);
        if !others.is_empty() {
            let others = others.join(", ");
            self.warnings.push(format!("4lw.commands.whitelist has unknown words, which have no effect: {others}"));
        }
        Some(words)
    }

    /// Returns the address for Prometheus, if the configuration has the metrics provider for it. An unusable address
    /// only causes a warning, because the server works without these metrics.
    fn metrics_address(&mut self) -> Option<String> {
        match self.text("metricsProvider.className")?.strip_prefix("org.apache.zookeeper.metrics.") {
            Some("prometheus.PrometheusMetricsProvider") => {}
            Some("impl.DefaultMetricsProvider" | "impl.NullMetricsProvider") => return None,
            _ => {
                let reason = "Quorate cannot load Java classes";
                self.warnings.push(format!("metricsProvider.className has no effect: {reason}"));
                return None;
            }
        }
        let host = self.host("metricsProvider.httpHost").unwrap_or_else(all_addresses);
        let port = self.text("metricsProvider.httpPort").map_or(Some(METRICS_PORT), |port| port.parse().ok());
        let address = port.map(|port| join(&host, port));
        let address = address.filter(|address| resolve_address("zookeeper_metrics", address).is_ok());
        if address.is_none() {
            self.warnings.push(
                "metricsProvider.httpHost and metricsProvider.httpPort are no valid address: metrics are only at \
                 /metrics of the HTTP API"
                    .to_owned(),
            );
        }
        address
    }

    /// Rejects different weights and several groups: a quorum is a majority of the voters.
    fn check_votes(&self) -> Result<(), String> {
        let weights = self.properties.iter().filter(|(key, _)| key.starts_with("weight."));
        if let Some((key, weight)) =
            weights.clone().find(|(_, weight)| **weight == "0" || weights.clone().any(|(_, other)| other != *weight))
        {
            let reason = "all voters have the same weight; make a server without a vote an observer";
            return Err(format!("{key} cannot be {weight:?}: {reason}"));
        }
        if self.properties.keys().filter(|key| key.starts_with("group.")).count() > 1 {
            return Err("several groups are not supported: a quorum is a majority of all voters".to_owned());
        }
        Ok(())
    }

    fn warn_about_servers(&mut self, servers: &BTreeMap<ZooKeeperId, ServerLine>) {
        for (id, server) in servers.iter().filter(|(_, server)| !server.other_addresses.is_empty()) {
            self.warnings
                .push(format!("server {id} has several addresses: only {} is used", join(&server.host, server.port)));
        }
        // A voter without a weight has ZooKeeper's default, 1. Running ensembles may have such a file, so this is only
        // a warning.
        let lacks_weight = |(id, server): (&ZooKeeperId, &ServerLine)| {
            !server.is_observer && !self.properties.contains_key(&format!("weight.{id}"))
        };
        let weight = self.properties.iter().find(|(key, weight)| key.starts_with("weight.") && *weight != "1");
        if let Some((key, weight)) = weight
            && servers.iter().any(lacks_weight)
        {
            self.warnings.push(format!("{key}={weight} has no effect: all voters have the same weight"));
        }
        for id in servers.keys().filter(|id| id.is_translated()) {
            self.warnings
                .push(format!("server {id} becomes server {} in Quorate, whose ids are 1 to 255", id.server()));
        }
    }
}

/// Returns the settings that may be invalid and that `overriding` lacks, each with the key from which it follows.
fn keys_by_setting(properties: &Properties, overriding: &Settings) -> Vec<(&'static str, &'static str)> {
    let Settings { http, member, peer, sync_limit_ms, zookeeper: api, .. } = overriding;
    // Without this key, only the server's own line can name a host for clients.
    let client_host = if properties.contains_key("clientPortAddress") { "clientPortAddress" } else { "server.N" };
    let has_sync_limit = properties.contains_key("syncLimit");
    let keys = [
        ("http", "admin.serverAddress", http.is_none()),
        ("member", "server.N", member.is_none()),
        ("peer", "server.N", member.is_none() && peer.is_none()),
        // The error shows milliseconds, not ticks.
        ("sync_limit_ms", "sync_limit_ms (from syncLimit)", has_sync_limit && sync_limit_ms.is_none()),
        ("zookeeper", client_host, api.zookeeper.is_none()),
        ("zookeeper_session_timeout_ms_max", "maxSessionTimeout", api.zookeeper_session_timeout_ms_max.is_none()),
        ("zookeeper_super_digest", "DigestAuthenticationProvider.superDigest", api.zookeeper_super_digest.is_none()),
        ("zookeeper_tick_ms", "tickTime", api.zookeeper_tick_ms.is_none()),
        ("zookeeper_tls", "secureClientPort", api.zookeeper_tls.is_none()),
    ];
    keys.into_iter().filter(|(_, _, is_translated)| *is_translated).map(|(setting, key, _)| (setting, key)).collect()
}

/// Reads the server's id from the file `myid`.
fn read_own_id(data_dir: &std::path::Path) -> Result<ZooKeeperId, String> {
    let path = data_dir.join("myid");
    let text = quorate_text::read_to_string(&path)
        .map_err(|error| format!("cannot read {}, the id of this server: {error}", path.display()))?;
    text.parse().map_err(|reason| format!("in {}: {reason}", path.display()))
}

fn member((id, server): (&ZooKeeperId, &ServerLine)) -> (ServerId, ConfiguredMember) {
    (id.server(), ConfiguredMember { role: server.role(), address: server.address(*id) })
}

/// Returns the address to listen on for all clients. `[::]` also accepts IPv4, unless the host has no IPv6 or separates
/// the two families.
pub(super) fn all_addresses() -> String {
    let accepts_both = || {
        let socket = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?;
        let port = socket.local_addr()?.port();
        // Fails if the socket has the port for IPv4, too.
        let is_separate = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port)).is_ok();
        std::io::Result::Ok(!is_separate)
    };
    if accepts_both().unwrap_or(false) { "[::]" } else { "0.0.0.0" }.to_owned()
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|address: IpAddr| address.is_loopback())
}
