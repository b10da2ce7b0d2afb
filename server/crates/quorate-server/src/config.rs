//! `Config`: all settings of a server. Flags override the environment, which overrides the file.
//!
//! Each setting is one field of [`Settings`]. Its name is the key in the file, the flag (with dashes) and the
//! environment variable (in capitals, after `QUORATE_`).

mod browsers;
mod capacity;
mod ensemble;
mod environment;
mod error;
mod file;
mod location;
mod members;
mod memory;
mod settings;
mod shell;
mod size;
mod takeover;
mod text_list;
mod tick_limits;
mod tilde;
mod tls;
mod toml_settings;
mod volumes;
mod zoo_cfg;
mod zookeeper;

use std::ffi::OsString;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_auth::Authenticator;
use quorate_net::threads::{THREADS_MAX, default_count};
use quorate_net::tls::TlsFiles;
use quorate_replica::outbox::OutboxLimits;
use quorate_storage::layout;
use quorate_takeover::TakeoverConfig;
use quorate_text::nearest::find_nearest;
use quorate_types::limits::{HIGHEST_DATA_BYTES, HIGHEST_MESSAGE_BYTES};
use quorate_types::limits::{HIGHEST_SESSION_TIMEOUT_MS, SESSION_TIMEOUT_MS_MAX, WriteLimits};

pub use self::browsers::{cors_origins, http_hosts};
pub use self::capacity::{Capacity, CapacitySettings};
pub use self::ensemble::{Ensemble, cluster_id};
use self::environment::{check_environment, keys_and_variables};
pub use self::error::ConfigError;
pub use self::file::MemberFile;
use self::location::{DataDirSearch, Location};
pub use self::location::{LocationError, record_location};
pub use self::members::MemberList;
pub use self::settings::{ClientAuth, LogFormat, PrintAddresses, Settings};
pub use self::shell::{quote, quote_absolute, quote_path, recover_command, set_aside_command};
pub use self::size::Size;
pub use self::takeover::TakeoverSettings;
pub use self::tls::{TlsSettings, requires_client_certificates, tls_files};
pub use self::zoo_cfg::{GRPC_PORT_OFFSET, UnimportedData, ZooCfgExtras, find_store, jaas_path, java_properties};
pub use self::zookeeper::{EncryptedAddress, ZooKeeperConfig, ZooKeeperSettings};

/// Default threshold for logging slow requests, in milliseconds.
pub const SLOW_REQUEST_MS: u64 = 1_000;

/// Value that disables an address.
const NONE: &str = "none";

/// Default number of attempts to bind an address in use, as in ZooKeeper.
const BIND_RETRIES: u32 = 3;

/// Memory for each subscriber in the default of their maximum.
const SUBSCRIBER_BYTES: u64 = 16 * 1024;

/// Complete and validated settings of a server.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    pub data_dir: PathBuf,
    /// `dataDir` and `dataLogDir` of a `zoo.cfg`: directories in which [`record_location`] records where the data is.
    pub zoo_cfg_dirs: Vec<PathBuf>,
    /// Previous location of the data, if the data is lost and other servers have copies.
    pub lost_data: Option<PathBuf>,
    pub http: SocketAddr,
    pub grpc: SocketAddr,
    pub zookeeper: ZooKeeperConfig,
    pub takeover: TakeoverConfig,
    /// Address for probes and metrics, without TLS and credentials.
    pub health: Option<SocketAddr>,
    /// The HTTP and gRPC APIs use any free port if the configured one is in use.
    pub port_fallback: bool,
    /// Warnings about the configuration, for the log.
    pub warnings: Vec<String>,
    /// Certificates of the HTTP and gRPC APIs; `None` without TLS.
    pub tls: Option<TlsFiles>,
    /// Auth file; `None` if callers need no credentials.
    pub auth: Option<PathBuf>,
    /// Clients on other hosts can connect, and only the auth file restricts them. So it must not permit anything
    /// without credentials, also when it changes.
    pub requires_credentials: bool,
    /// Audit log; `-` for the log of the server, `None` for none.
    pub audit_log: Option<PathBuf>,
    /// The audit log has all writes.
    pub audit_writes: bool,
    /// Of gRPC and HTTP clients, unless the maximum of ZooKeeper's clients is longer.
    pub session_timeout_ms_max: u32,
    /// Threshold for logging a request.
    pub slow_request: Duration,
    /// `None` for a standalone server.
    pub ensemble: Option<Ensemble>,
    /// `None` if the members are from flags or from the environment.
    pub member_file: Option<MemberFile>,
    pub stop_with_stdin: bool,
    /// The data ends with the process.
    pub is_temporary: bool,
    /// No setting: how often this process has started its server anew to replace a wrong state.
    pub repairs: u32,
    /// The HTTP and gRPC APIs may listen on non-loopback addresses: clients are authenticated, or the operator has set
    /// `insecure`.
    pub allow_remote: bool,
    /// Whether callers are operators despite the ACLs: the network is declared as trusted, or the data is a test's.
    pub trusts_callers: bool,
    /// Origins whose pages may call the HTTP API and gRPC-Web.
    pub cors_origins: Vec<String>,
    /// Host names, besides localhost, by which unauthenticated clients may call the HTTP API.
    pub http_hosts: Vec<String>,
    /// Whether the HTTP API refuses all changes.
    pub http_read_only: bool,
    /// Whether the HTTP API serves the web console.
    pub console: bool,
    /// Attempts to bind an address in use; 0: no limit.
    pub bind_retries: u32,
    pub print_addresses: PrintAddresses,
    /// Filter of log events.
    pub log: String,
    pub log_format: LogFormat,
    /// Collector for spans; always `None` without the feature `otel`.
    pub otlp_endpoint: Option<String>,
    /// Number of API threads.
    pub threads: usize,
    pub capacity: Capacity,
    /// Memory of the replicated state, in bytes; 0: no limit.
    pub memory_limit: u64,
    /// Memory of the watch history.
    pub history_bytes: usize,
    pub record_authors: bool,
    pub enforce_quotas: bool,
    /// Neither a setting nor a `zoo.cfg` has decided `enforce_quotas`.
    pub guesses_quota_enforcement: bool,
    /// Hash of `backup_label`; 0 for none.
    pub backup_label: u64,
    /// Interval at which empty containers and expired znodes are deleted; `None` for the default.
    pub expiry_interval_ms: Option<u64>,
    /// Txns between two snapshots. If this field or one of the next two is `None`, its value follows from the size of
    /// the volume.
    pub snapshot_records: Option<u64>,
    /// Log size between two snapshots.
    pub snapshot_bytes: Option<u64>,
    /// How long the archive keeps the log; zero for no archive.
    pub log_retention: Duration,
    /// Size of the archive.
    pub log_retention_bytes: Option<u64>,
    /// Size of one log file.
    pub segment_bytes: Option<u64>,
    pub outbox: OutboxLimits,
    /// Time after which a client that reads none of its data is disconnected.
    pub read_timeout: Duration,
}

impl Config {
    /// The limits that this server, as the leader, applies to the writes of all APIs.
    #[must_use]
    pub fn write_limits(&self) -> WriteLimits {
        let session_timeout_ms = self.session_timeout_ms_max.max(*self.zookeeper.api.session_timeout_ms.end());
        WriteLimits { session_timeout_ms, ..WriteLimits::for_messages(self.zookeeper.api.message_bytes_max) }
    }
}

impl Settings {
    /// Completes these settings, which come from flags and the environment, with those of the configuration file and
    /// the defaults. `environment` has the names of all variables, which are checked for misspelt settings.
    pub fn resolve(self, environment: impl Iterator<Item = OsString>) -> Result<Config, ConfigError> {
        check_environment(environment)?;
        let file = match &self.config {
            Some(path) => file::read(path, &self)?,
            None => file::read_properties(&self)?,
        };
        let member_file = MemberFile::of(&self);
        let settings = self.or(file);
        // By default, attempts to resolve a host name have no limit, unlike attempts to bind an address: a container's
        // name may get its address late.
        let attempts_max = settings.bind_retries.filter(|attempts| *attempts != 0);
        let keys = settings.zoo_cfg.keys_by_setting.clone();
        let name = |setting: &'static str| {
            keys.iter().find(|(translated, _)| *translated == setting).map_or(setting, |(_, key)| *key)
        };
        settings.complete(member_file).map_err(|error| match error {
            ConfigError::Unresolved { setting, address, source, .. } => {
                ConfigError::Unresolved { setting: name(setting), address, attempts_max, source }
            }
            ConfigError::Invalid { setting, value, reason } => {
                ConfigError::Invalid { setting: name(setting), value, reason }
            }
            other => other,
        })
    }

    /// Adds the defaults, and validates all settings.
    fn complete(self, member_file: Option<MemberFile>) -> Result<Config, ConfigError> {
        use quorate_replica::limits;
        const MIB: u64 = 1024 * 1024;
        let tilde_warnings = tilde::check(&self)?;
        let tls = tls::tls_files(TlsSettings::from(&self))?;
        let is_insecure = self.insecure.unwrap_or(false);
        let authenticator = self.auth.as_deref().map(Authenticator::load_for_start).transpose()?;
        let has_authentication = authenticator.as_ref().is_some_and(|authenticator| !authenticator.allows_anonymous());
        // Without TLS, tokens could be read on the network.
        let has_tokens = has_authentication && tls.is_some();
        let allow_unauthenticated = is_insecure || tls::requires_client_certificates(tls.as_ref());
        let allow_remote = allow_unauthenticated || has_tokens;
        let outbox = OutboxLimits::default();
        let bytes_or = |size: Option<Size>, default: usize| size.map_or(default, |size| size.0 as usize);
        let watch_bytes_max = bytes_or(self.watch_bytes, outbox.watch_bytes_max);
        let outbox_bytes_max = bytes_or(self.outbox_bytes, outbox.bytes_max);
        let segment_bytes = self.segment_bytes.map(|size| size.0);
        if let Some(bytes) = segment_bytes {
            check("segment_bytes", bytes, (MIB..=1024 * MIB).contains(&bytes), "it must be 1MiB to 1GiB")?;
        }
        let Settings { process_memory_limit, subscribers_max, connections_max, watch_age_max_ms, .. } = self;
        let capacity = CapacitySettings { process_memory_limit, subscribers_max, connections_max, watch_age_max_ms };
        let capacity = capacity.complete(SUBSCRIBER_BYTES)?;
        if let Some(records) = self.snapshot_records {
            check("snapshot_records", records, records >= 1_000, "it must be at least 1000")?;
        }
        let snapshot_bytes = self.snapshot_bytes.map(|size| size.0);
        if let Some(bytes) = snapshot_bytes {
            check("snapshot_bytes", bytes, bytes >= MIB, "it must be at least 1MiB")?;
        }
        let retention_text = self.log_retention.as_deref().unwrap_or("3d");
        let log_retention = match retention_text {
            "off" | "0" => Some(Duration::ZERO),
            text => quorate_text::duration::parse(text),
        };
        check("log_retention", retention_text, log_retention.is_some(), "write a time such as 12h or 3d, or off")?;
        let read_timeout_ms = self.read_timeout_ms.unwrap_or(30_000);
        let reason = "it must be at least 1000, so that a client has time to read";
        check("read_timeout_ms", read_timeout_ms, read_timeout_ms >= 1_000, reason)?;
        let watch_bytes_min = 2 * outbox.low_water_bytes;
        check("watch_bytes", watch_bytes_max, watch_bytes_max >= watch_bytes_min, "it must be at least 256KiB")?;
        let reason = "it must be at least twice watch_bytes";
        check("outbox_bytes", outbox_bytes_max, outbox_bytes_max >= 2 * watch_bytes_max, reason)?;
        let history_bytes = bytes_or(self.history_bytes, limits::HISTORY_BYTES);
        let backup_label = self.backup_label.as_deref().filter(|label| !label.is_empty());
        let backup_label = backup_label.map_or(0, |label| xxhash_rust::xxh3::xxh3_64(label.as_bytes()));
        let audit_writes = self.audit_writes.unwrap_or(false);
        check("audit_writes", audit_writes, !audit_writes || self.audit_log.is_some(), "it needs audit_log")?;
        let ensemble = Ensemble::of(&self)?;
        let Location { data_dir, lost: lost_data, warning } = self.locate(ensemble.as_ref())?;
        self.check_imported(&data_dir)?;
        let ZooCfgExtras {
            port_fallback,
            zookeeper_tls,
            auth_provider,
            requires_tls13,
            caller_warning,
            expiry_interval_ms,
            mut warnings,
            auth_file_warnings,
            data_dirs,
            ..
        } = self.zoo_cfg;
        let trusts_network = is_insecure || self.zoo_cfg.allow_remote;
        warnings.extend(tilde_warnings);
        warnings.extend(warning);
        warnings.extend(authenticator.iter().flat_map(Authenticator::warnings));
        match (&self.zookeeper.zookeeper_config, data_dirs.is_empty()) {
            (Some(_), false) => warnings.push("zookeeper_config has no effect with a zoo.cfg as --config".to_owned()),
            (None, true) if self.takeover.follows() => warnings.push(
                "ZooKeeper's limits, four-letter words, logins, skipACL and enforceQuota are not known here, so clients \
                 may be treated differently: set zookeeper_config to its zoo.cfg"
                    .to_owned(),
            ),
            _ => {}
        }
        if ensemble.as_ref().is_some_and(Ensemble::accepts_certificates_of_any_host) {
            warnings.extend(caller_warning);
        }
        let zookeeper_tls = zookeeper_tls.or_else(|| tls.clone());
        let http = address("http", self.http.as_deref().unwrap_or("127.0.0.1:7180"), allow_remote)?;
        let grpc = address("grpc", self.grpc.as_deref().unwrap_or("127.0.0.1:7181"), allow_remote)?;
        let mut zookeeper = self.zookeeper.complete(zookeeper_tls.as_ref(), trusts_network, has_authentication)?;
        if let Some(encrypted) = &mut zookeeper.encrypted {
            encrypted.requires_tls13 = requires_tls13;
        }
        if let Some(provider) = auth_provider {
            let reason = "Quorate cannot load Java classes; set it to x509, which accepts every client certificate of \
                          ssl.trustStore.location, and restrict clients with ACLs";
            check("ssl.authProvider", provider, zookeeper.encrypted.is_none(), reason)?;
            warnings.push("ssl.authProvider has no effect without a port for TLS (secureClientPort)".to_owned());
        }
        if self.auth.is_some() {
            warnings.extend(auth_file_warnings);
        } else if zookeeper.api.logins.need_tokens() {
            let warning = "all clients are refused: enforce.auth.schemes requires tokens, and there is no auth file to \
                           verify them; set quorate.auth";
            warnings.push(warning.to_owned());
        }
        if zookeeper.api.skips_acls {
            zookeeper.api.skips_acls = self.auth.is_none();
            let warning = match self.auth {
                Some(_) => "skipACL has no effect, because there is an auth file: grant the scope `super` in that file",
                None => "skipACL=yes: ZooKeeper's clients can read and change every znode, regardless of its ACL",
            };
            warnings.push(warning.to_owned());
        }
        if zookeeper.api.message_bytes_max > HIGHEST_MESSAGE_BYTES {
            warnings.push(format!(
                "zookeeper_message_bytes (jute.maxbuffer) exceeds 16 MiB, but a znode has at most {HIGHEST_DATA_BYTES} \
                 bytes of data"
            ));
        }
        let is_remote = |address: &SocketAddr| !address.ip().is_loopback();
        let requires_credentials = (!allow_unauthenticated && (is_remote(&http) || is_remote(&grpc)))
            || zookeeper.encrypted.as_ref().is_some_and(|EncryptedAddress { address, files, .. }| {
                let allow_unauthenticated = trusts_network || tls::requires_client_certificates(Some(files));
                !allow_unauthenticated && is_remote(address)
            });
        Ok(Config {
            ensemble,
            member_file,
            stop_with_stdin: self.stop_with_stdin.unwrap_or(false),
            is_temporary: self.temporary,
            repairs: 0,
            data_dir,
            zoo_cfg_dirs: data_dirs,
            lost_data,
            http,
            grpc,
            health: monitoring_address("health", self.health.as_deref())?,
            takeover: self.takeover.complete(&zookeeper, self.auth.is_some())?,
            zookeeper,
            port_fallback,
            warnings,
            allow_remote,
            trusts_callers: trusts_network || self.temporary,
            tls,
            auth: self.auth,
            requires_credentials,
            audit_log: self.audit_log,
            audit_writes,
            session_timeout_ms_max: session_timeout_ms_max(self.session_timeout_ms_max)?,
            slow_request: slow_request(self.slow_request_ms.unwrap_or(SLOW_REQUEST_MS)),
            cors_origins: cors_origins(self.cors_origins)?,
            http_hosts: http_hosts(self.http_hosts)?,
            http_read_only: self.http_read_only.unwrap_or(false),
            console: self.console.unwrap_or(true),
            bind_retries: self.bind_retries.unwrap_or(BIND_RETRIES),
            print_addresses: self.print_addresses.unwrap_or_default(),
            log: self.log.unwrap_or_else(|| "info".to_owned()),
            log_format: self.log_format.unwrap_or_default(),
            otlp_endpoint: self.otlp_endpoint,
            threads: threads(self.threads, capacity)?,
            capacity,
            memory_limit: self
                .memory_limit
                .map_or_else(|| memory::state_limit(capacity.memory_bytes, history_bytes as u64), |size| size.0),
            history_bytes,
            record_authors: self.record_authors.unwrap_or(true),
            enforce_quotas: self.enforce_quotas.unwrap_or(true),
            guesses_quota_enforcement: self.enforce_quotas.is_none(),
            backup_label,
            expiry_interval_ms,
            snapshot_records: self.snapshot_records,
            snapshot_bytes,
            log_retention: log_retention.unwrap_or_default(),
            log_retention_bytes: self.log_retention_bytes.map(|size| size.0),
            segment_bytes,
            outbox: OutboxLimits { bytes_max: outbox_bytes_max, watch_bytes_max, ..outbox },
            read_timeout: Duration::from_millis(read_timeout_ms),
        })
    }
}

impl Settings {
    /// Finds the data directory, which may differ from the configured one.
    fn locate(&self, ensemble: Option<&Ensemble>) -> Result<Location, LocationError> {
        let configured = self.data_dir.clone().unwrap_or_else(|| PathBuf::from("quorate-data"));
        let zoo_cfg_dirs = &self.zoo_cfg.data_dirs;
        let is_derived = zoo_cfg_dirs.iter().any(|dir| dir.join(location::DATA_DIR) == configured);
        let file_dir = if configured.is_relative() { self.config.as_deref().and_then(Path::parent) } else { None };
        let initialize = self.initialize == Some(true);
        let missing_volume = volumes::missing_volume(&configured);
        DataDirSearch { configured, is_derived, zoo_cfg_dirs, file_dir, missing_volume }
            .locate(initialize, ensemble.is_some_and(Ensemble::has_others))
    }

    /// Refuses to start with an empty tree while ZooKeeper's data is not imported.
    fn check_imported(&self, data_dir: &Path) -> Result<(), ConfigError> {
        let Some(unimported) = &self.zoo_cfg.unimported else { return Ok(()) };
        // A second import would bring back the data of the day of the migration.
        let was_used = data_dir.join(layout::META).exists() || location::was_set_aside(data_dir);
        if self.leave_zookeeper_data == Some(true) || self.takeover.follows() || was_used {
            return Ok(());
        }
        let cluster_name = self.cluster_name.as_deref().unwrap_or(ensemble::CLUSTER_NAME);
        let server = self.member.as_ref().and(self.server_id).map(|id| (id, cluster_name));
        let import = unimported.import_command(data_dir, server);
        Err(ConfigError::NotImported { dir: unimported.data_dir.clone(), import })
    }
}

fn session_timeout_ms_max(set: Option<u32>) -> Result<u32, ConfigError> {
    let ms = set.unwrap_or(SESSION_TIMEOUT_MS_MAX);
    let possible = SESSION_TIMEOUT_MS_MAX..=HIGHEST_SESSION_TIMEOUT_MS;
    let reason = format!("it must be {} to {}", possible.start(), possible.end());
    check("session_timeout_ms_max", ms, possible.contains(&ms), &reason).map(|()| ms)
}

/// Returns the threshold for logging slow requests; 0 disables the log.
#[must_use]
pub fn slow_request(ms: u64) -> Duration {
    if ms == 0 { Duration::MAX } else { Duration::from_millis(ms) }
}

/// Returns the number of API threads. The default follows the memory, and the cores that the process may use: its
/// affinity, and the quota of its container.
pub fn threads(setting: Option<usize>, capacity: Capacity) -> Result<usize, ConfigError> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let count = setting.unwrap_or_else(|| default_count(cores, capacity.memory_bytes));
    check("threads", count, count <= THREADS_MAX, &format!("the maximum is {THREADS_MAX}"))?;
    Ok(count)
}

fn check(setting: &'static str, value: impl ToString, is_valid: bool, reason: &str) -> Result<(), ConfigError> {
    if is_valid {
        return Ok(());
    }
    Err(ConfigError::Invalid { setting, value: value.to_string(), reason: reason.to_owned() })
}

/// Resolves the address of an API. Without `allow_remote`, only loopback addresses are valid.
pub fn address(setting: &'static str, text: &str, allow_remote: bool) -> Result<SocketAddr, ConfigError> {
    let address = resolve_address(setting, text)?;
    let reason = "clients on other hosts could read and change everything without authentication; use a loopback \
                  address, verify clients with --tls-client-ca, require tokens and use TLS, or set --insecure if the \
                  network is trusted";
    check(setting, text, allow_remote || address.ip().is_loopback(), reason)?;
    Ok(address)
}

/// Resolves the address of a listener that only shows metrics and the state of the server, so clients on other hosts
/// need no authentication.
fn monitoring_address(setting: &'static str, text: Option<&str>) -> Result<Option<SocketAddr>, ConfigError> {
    text.filter(|text| *text != NONE).map(|text| resolve_address(setting, text)).transpose()
}

fn resolve_address(setting: &'static str, text: &str) -> Result<SocketAddr, ConfigError> {
    let has_port = text.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    check(setting, text, has_port, "it must be ADDRESS:PORT")?;
    if let Some(port) = text.strip_prefix(':').filter(|port| !port.contains(':')) {
        let reason = format!("it has no host: write 127.0.0.1:{port} for this host only, or 0.0.0.0:{port} for all");
        return Err(ConfigError::Invalid { setting, value: text.to_owned(), reason });
    }
    let resolved = text
        .to_socket_addrs()
        .and_then(|mut addresses| addresses.next().ok_or_else(|| std::io::Error::other("the name has no address")));
    let unresolved = |source| ConfigError::Unresolved { setting, address: text.to_owned(), attempts_max: None, source };
    resolved.map_err(unresolved)
}

#[cfg(test)]
mod tests;
