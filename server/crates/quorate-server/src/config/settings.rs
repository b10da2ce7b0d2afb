//! `Settings`: the settings from one source, with their flags, variables and keys.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use serde::Deserialize;

use super::{MemberList, Size, TakeoverSettings, ZooCfgExtras, ZooKeeperSettings, text_list};

/// Settings from one source; unset ones are `None`.
#[derive(Args, Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(default)]
pub struct Settings {
    /// Configuration file: TOML with `key = value`, where keys are the flags with `_` for `-`, or a `zoo.cfg` of
    /// ZooKeeper (a file whose name ends in `.cfg`, or that sets `dataDir`)
    #[arg(long, env = "QUORATE_CONFIG", value_name = "FILE")]
    #[serde(skip)]
    pub config: Option<PathBuf>,

    /// Java property as passed by ZooKeeper's scripts: `-Dzookeeper.KEY=VALUE` is `KEY=VALUE` in a `zoo.cfg`. May be
    /// repeated; the configuration file overrides it
    #[arg(short = 'D', long, value_name = "KEY=VALUE")]
    #[serde(skip)]
    pub property: Vec<String>,

    /// Validate the configuration, print the data directory and the addresses, and exit
    #[arg(long)]
    #[serde(skip)]
    pub check: bool,

    /// Run a server for a test: on free ports, with data that ends with it, and no longer than the process that has
    /// started it. Of the environment variables, only those for the log and the threads apply
    #[arg(long)]
    #[serde(skip)]
    pub temporary: bool,

    /// Start with an empty tree although the `dataDir` of the `zoo.cfg` has ZooKeeper data that was not imported
    #[arg(long, env = "QUORATE_LEAVE_ZOOKEEPER_DATA", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub leave_zookeeper_data: Option<bool>,

    /// Parts of a `zoo.cfg` without a setting of their own.
    #[arg(skip)]
    #[serde(skip)]
    pub zoo_cfg: ZooCfgExtras,

    /// Data directory [default: ./quorate-data]
    #[arg(long, env = "QUORATE_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,

    /// Address of the HTTP API (REST and server-sent events); port 0 is any free port [default: 127.0.0.1:7180]
    #[arg(long, env = "QUORATE_HTTP", value_name = "ADDRESS:PORT")]
    pub http: Option<String>,

    /// Address of the gRPC API; port 0 is any free port [default: 127.0.0.1:7181]
    #[arg(long, env = "QUORATE_GRPC", value_name = "ADDRESS:PORT")]
    pub grpc: Option<String>,

    /// Address for monitoring, without TLS and credentials: `/livez`, `/readyz` and `/metrics`, and the health checks
    /// of gRPC [default: none]
    #[arg(long, env = "QUORATE_HEALTH", value_name = "ADDRESS:PORT")]
    pub health: Option<String>,

    #[command(flatten)]
    #[serde(skip)]
    pub zookeeper: ZooKeeperSettings,

    #[command(flatten)]
    #[serde(skip)]
    pub takeover: TakeoverSettings,

    /// Id of this server among the members, 1 to 255
    #[arg(long, env = "QUORATE_SERVER_ID", value_name = "ID")]
    pub server_id: Option<u8>,

    #[command(flatten)]
    pub member: Option<MemberList>,

    /// Address to listen on for the other servers [default: this server's address in `member`]
    #[arg(long, env = "QUORATE_PEER", value_name = "ADDRESS:PORT")]
    pub peer: Option<String>,

    /// Attempts, a second apart, to bind an address in use or to resolve the server's own host name; 0: no limit
    /// (`electionPortBindRetry`) [default: 3 for addresses, no limit for host names]
    #[arg(long, env = "QUORATE_BIND_RETRIES", value_name = "COUNT")]
    pub bind_retries: Option<u32>,

    /// Name of the ensemble; servers of other ensembles are refused [default: quorate]
    #[arg(long, env = "QUORATE_CLUSTER_NAME", value_name = "NAME")]
    pub cluster_name: Option<String>,

    /// Label for the backups of this ensemble; a restore refuses a backup with another label [default: none]
    #[arg(long, env = "QUORATE_BACKUP_LABEL", value_name = "TEXT")]
    pub backup_label: Option<String>,

    /// Accept an empty data directory as new, without looking for lost data or waiting for other servers with empty
    /// disks. For a single start: used at every start, it would hide a lost disk
    #[arg(long, num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    #[serde(skip)]
    pub initialize: Option<bool>,

    /// Certificate for connections between servers, in PEM, followed by intermediate certificates
    #[arg(long, env = "QUORATE_PEER_TLS_CERT", value_name = "FILE")]
    pub peer_tls_cert: Option<PathBuf>,

    /// Private key of the certificate in `peer_tls_cert`, in PEM
    #[arg(long, env = "QUORATE_PEER_TLS_KEY", value_name = "FILE")]
    pub peer_tls_key: Option<PathBuf>,

    /// CA certificate for verifying other servers, in PEM
    #[arg(long, env = "QUORATE_PEER_TLS_CA", value_name = "FILE")]
    pub peer_tls_ca: Option<PathBuf>,

    /// Whether the certificate of another server must be valid for the host of its address; with `auth`, also when that
    /// server connects [default: true]
    #[arg(long, env = "QUORATE_PEER_TLS_NAMES", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub peer_tls_names: Option<bool>,

    /// Certificate of the HTTP and gRPC APIs, in PEM, followed by intermediate certificates. If it is set, these APIs
    /// accept only TLS. Changed files are used without a restart
    #[arg(long, env = "QUORATE_TLS_CERT", value_name = "FILE")]
    pub tls_cert: Option<PathBuf>,

    /// Private key of the certificate in `tls_cert`, in PEM
    #[arg(long, env = "QUORATE_TLS_KEY", value_name = "FILE")]
    pub tls_key: Option<PathBuf>,

    /// CA certificate for verifying clients, in PEM
    #[arg(long, env = "QUORATE_TLS_CLIENT_CA", value_name = "FILE")]
    pub tls_client_ca: Option<PathBuf>,

    /// Whether clients need a certificate [default: required, with `tls_client_ca`]
    #[arg(long, env = "QUORATE_TLS_CLIENT_AUTH", value_name = "MODE")]
    pub tls_client_auth: Option<ClientAuth>,

    /// Auth file (TOML): whose tokens are accepted, and what callers may request. Changed files are used without a
    /// restart [default: none; callers need no credentials]
    #[arg(long, env = "QUORATE_AUTH", value_name = "FILE")]
    pub auth: Option<PathBuf>,

    /// Audit log (JSON lines): denied requests, and changes of ACLs, members and leadership; `-` for the log of the
    /// server [default: none]
    #[arg(long, env = "QUORATE_AUDIT_LOG", value_name = "FILE")]
    pub audit_log: Option<PathBuf>,

    /// Record all writes in the audit log [default: false]
    #[arg(long, env = "QUORATE_AUDIT_WRITES", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub audit_writes: Option<bool>,

    /// Threads that serve clients, beside the main thread; 0: the main thread serves them [default: one less than the
    /// usable cores, at most 16 and one for each 64MiB of memory; 0 with up to two cores]
    #[arg(long, env = "QUORATE_THREADS", value_name = "COUNT")]
    pub threads: Option<usize>,

    /// Maximum timeout of the sessions and locks of gRPC and HTTP clients, in milliseconds; at least the default
    /// [default: 300000]
    #[arg(long, env = "QUORATE_SESSION_TIMEOUT_MS_MAX", value_name = "MS")]
    pub session_timeout_ms_max: Option<u32>,

    /// Log requests that take at least this many milliseconds; 0: none [default: 1000]
    #[arg(long, env = "QUORATE_SLOW_REQUEST_MS", value_name = "MS")]
    pub slow_request_ms: Option<u64>,

    /// Heartbeat interval of the leader, in milliseconds [default: 50]
    #[arg(long, env = "QUORATE_PING_MS", value_name = "MS")]
    pub ping_ms: Option<u64>,

    /// Leader-follower timeout: time without a message after which leader and follower disconnect, in milliseconds
    /// [default: 500]
    #[arg(long, env = "QUORATE_SYNC_LIMIT_MS", value_name = "MS")]
    pub sync_limit_ms: Option<u64>,

    /// Longest time that a new leader waits for a quorum, or for a server that does not answer, in milliseconds
    /// [default: 10000]
    #[arg(long, env = "QUORATE_INIT_LIMIT_MS", value_name = "MS")]
    pub init_limit_ms: Option<u64>,

    /// Stop when standard input ends, that is, when the parent process has ended
    #[arg(long, env = "QUORATE_STOP_WITH_STDIN", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub stop_with_stdin: Option<bool>,

    /// Allow unauthenticated clients on non-loopback addresses
    #[arg(long, env = "QUORATE_INSECURE", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub insecure: Option<bool>,

    /// Origins whose pages may call the HTTP API and gRPC-Web, each `https://HOST[:PORT]` [default: none]
    #[arg(long, env = "QUORATE_CORS_ORIGINS", value_delimiter = ',', value_name = "ORIGIN,..")]
    #[serde(deserialize_with = "text_list::read")]
    pub cors_origins: Option<Vec<String>>,

    /// Host names, besides localhost, by which unauthenticated clients may call the HTTP API, such as a proxy's
    /// [default: none]
    #[arg(long, env = "QUORATE_HTTP_HOSTS", value_delimiter = ',', value_name = "NAME,..")]
    #[serde(deserialize_with = "text_list::read")]
    pub http_hosts: Option<Vec<String>>,

    /// Refuse all changes through the HTTP API and the web console
    #[arg(long, env = "QUORATE_HTTP_READ_ONLY", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub http_read_only: Option<bool>,

    /// Serve the web console at /console/ of the HTTP API [default: true]
    #[arg(long, env = "QUORATE_CONSOLE", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub console: Option<bool>,

    /// Format in which the bound addresses are printed once the server serves [default: text]
    #[arg(long, env = "QUORATE_PRINT_ADDRESSES", value_name = "FORMAT")]
    pub print_addresses: Option<PrintAddresses>,

    /// Log level, for stderr: error, warn, info, debug, trace, or a list like `info,quorate=debug` [default: info]
    #[arg(long, env = "QUORATE_LOG", value_name = "LEVEL")]
    pub log: Option<String>,

    /// Log format [default: text]
    #[arg(long, env = "QUORATE_LOG_FORMAT", value_name = "FORMAT")]
    pub log_format: Option<LogFormat>,

    /// OTLP collector (gRPC) for the spans of sampled traces, usually http://HOST:4317
    #[cfg_attr(feature = "otel", arg(long, env = "OTEL_EXPORTER_OTLP_ENDPOINT", value_name = "URL"))]
    #[cfg_attr(not(feature = "otel"), arg(skip), serde(skip))]
    pub otlp_endpoint: Option<String>,

    /// Maximum connections of each API; further ones are closed at once [default: 10000 more than subscribers_max, at
    /// least 20000]
    #[arg(long, env = "QUORATE_CONNECTIONS_MAX", value_name = "COUNT")]
    pub connections_max: Option<usize>,

    /// Maximum event streams, long polls and streams of watches [default: one for each 16KiB of memory, at most 64 for
    /// each open file, at least 10000]
    #[arg(long, env = "QUORATE_SUBSCRIBERS_MAX", value_name = "COUNT")]
    pub subscribers_max: Option<usize>,

    /// Age at which watches and event streams end after a bookmark, so that they spread over the servers again, in
    /// milliseconds; 0: never [default: 0]
    #[arg(long, env = "QUORATE_WATCH_AGE_MAX_MS", value_name = "MS")]
    pub watch_age_max_ms: Option<u64>,

    /// Memory of the whole process, at which clients have to wait or retry; 0: no limit [default: the memory of the
    /// machine or the cgroup]
    #[arg(long, env = "QUORATE_PROCESS_MEMORY_LIMIT", value_name = "SIZE")]
    pub process_memory_limit: Option<Size>,

    /// Memory limit of the znodes, beyond which writes that need more are refused; 0: no limit [default: about 3/4 of
    /// the memory of the machine or the cgroup]
    #[arg(long, env = "QUORATE_MEMORY_LIMIT", value_name = "SIZE")]
    pub memory_limit: Option<Size>,

    /// Memory for past changes, from which watches can resume [default: 16MiB]
    #[arg(long, env = "QUORATE_HISTORY_BYTES", value_name = "SIZE")]
    pub history_bytes: Option<Size>,

    /// Record who has made each txn; set the same value on all servers [default: true]
    #[arg(long, env = "QUORATE_RECORD_AUTHORS", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub record_authors: Option<bool>,

    /// Refuse writes above hard quotas; set the same value on all servers [default: true]
    #[arg(long, env = "QUORATE_ENFORCE_QUOTAS", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub enforce_quotas: Option<bool>,

    /// Txns between two snapshots [default: 500000, fewer on volumes below 4GiB]
    #[arg(long, env = "QUORATE_SNAPSHOT_RECORDS", value_name = "COUNT")]
    pub snapshot_records: Option<u64>,

    /// Log size between two snapshots [default: 1/16 of the volume, at most 256MiB]
    #[arg(long, env = "QUORATE_SNAPSHOT_BYTES", value_name = "SIZE")]
    pub snapshot_bytes: Option<Size>,

    /// Time for which users can read and undo changes from the log, such as 12h; or off [default: 3d]
    #[arg(long, env = "QUORATE_LOG_RETENTION", value_name = "TIME")]
    pub log_retention: Option<String>,

    /// Disk space that log_retention may take [default: 1/4 of the volume, at most 4GiB]
    #[arg(long, env = "QUORATE_LOG_RETENTION_BYTES", value_name = "SIZE")]
    pub log_retention_bytes: Option<Size>,

    /// Size of one log file, 1MiB to 1GiB [default: 1/64 of the volume, at most 64MiB]
    #[arg(long, env = "QUORATE_SEGMENT_BYTES", value_name = "SIZE")]
    pub segment_bytes: Option<Size>,

    /// Memory for the unread data of one stream, beyond which the connection is closed [default: 16MiB]
    #[arg(long, env = "QUORATE_OUTBOX_BYTES", value_name = "SIZE")]
    pub outbox_bytes: Option<Size>,

    /// Memory for the unread events of one watch, beyond which the watch is canceled and can resume [default: 1MiB]
    #[arg(long, env = "QUORATE_WATCH_BYTES", value_name = "SIZE")]
    pub watch_bytes: Option<Size>,

    /// Time after which a request that stops arriving ends, in milliseconds [default: 30000]
    #[arg(long, env = "QUORATE_READ_TIMEOUT_MS", value_name = "MS")]
    pub read_timeout_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum PrintAddresses {
    /// One line for each address, with an example command
    #[default]
    Text,
    /// One JSON object on one line
    Json,
    /// No output
    None,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Plain text
    #[default]
    Text,
    /// One JSON object on each line
    Json,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum ClientAuth {
    /// A certificate is optional, but must be valid
    Optional,
    /// Clients without a valid certificate are rejected
    #[default]
    Required,
}

impl Settings {
    /// Fills unset fields from `other`.
    pub(super) fn or(self, other: Settings) -> Settings {
        Settings {
            config: self.config.or(other.config),
            property: self.property,
            check: self.check,
            temporary: self.temporary,
            leave_zookeeper_data: self.leave_zookeeper_data.or(other.leave_zookeeper_data),
            // At most one source has a `zoo.cfg`.
            zoo_cfg: if self.zoo_cfg == ZooCfgExtras::default() { other.zoo_cfg } else { self.zoo_cfg },
            data_dir: self.data_dir.or(other.data_dir),
            http: self.http.or(other.http),
            grpc: self.grpc.or(other.grpc),
            health: self.health.or(other.health),
            zookeeper: self.zookeeper.or(other.zookeeper),
            takeover: self.takeover.or(other.takeover),
            server_id: self.server_id.or(other.server_id),
            member: self.member.or(other.member),
            peer: self.peer.or(other.peer),
            bind_retries: self.bind_retries.or(other.bind_retries),
            cluster_name: self.cluster_name.or(other.cluster_name),
            backup_label: self.backup_label.or(other.backup_label),
            initialize: self.initialize.or(other.initialize),
            peer_tls_cert: self.peer_tls_cert.or(other.peer_tls_cert),
            peer_tls_key: self.peer_tls_key.or(other.peer_tls_key),
            peer_tls_ca: self.peer_tls_ca.or(other.peer_tls_ca),
            peer_tls_names: self.peer_tls_names.or(other.peer_tls_names),
            tls_cert: self.tls_cert.or(other.tls_cert),
            tls_key: self.tls_key.or(other.tls_key),
            tls_client_ca: self.tls_client_ca.or(other.tls_client_ca),
            tls_client_auth: self.tls_client_auth.or(other.tls_client_auth),
            auth: self.auth.or(other.auth),
            audit_log: self.audit_log.or(other.audit_log),
            audit_writes: self.audit_writes.or(other.audit_writes),
            threads: self.threads.or(other.threads),
            session_timeout_ms_max: self.session_timeout_ms_max.or(other.session_timeout_ms_max),
            slow_request_ms: self.slow_request_ms.or(other.slow_request_ms),
            ping_ms: self.ping_ms.or(other.ping_ms),
            sync_limit_ms: self.sync_limit_ms.or(other.sync_limit_ms),
            init_limit_ms: self.init_limit_ms.or(other.init_limit_ms),
            stop_with_stdin: self.stop_with_stdin.or(other.stop_with_stdin),
            insecure: self.insecure.or(other.insecure),
            cors_origins: self.cors_origins.or(other.cors_origins),
            http_hosts: self.http_hosts.or(other.http_hosts),
            http_read_only: self.http_read_only.or(other.http_read_only),
            console: self.console.or(other.console),
            print_addresses: self.print_addresses.or(other.print_addresses),
            log: self.log.or(other.log),
            log_format: self.log_format.or(other.log_format),
            otlp_endpoint: self.otlp_endpoint.or(other.otlp_endpoint),
            connections_max: self.connections_max.or(other.connections_max),
            subscribers_max: self.subscribers_max.or(other.subscribers_max),
            watch_age_max_ms: self.watch_age_max_ms.or(other.watch_age_max_ms),
            process_memory_limit: self.process_memory_limit.or(other.process_memory_limit),
            memory_limit: self.memory_limit.or(other.memory_limit),
            history_bytes: self.history_bytes.or(other.history_bytes),
            record_authors: self.record_authors.or(other.record_authors),
            enforce_quotas: self.enforce_quotas.or(other.enforce_quotas),
            snapshot_records: self.snapshot_records.or(other.snapshot_records),
            snapshot_bytes: self.snapshot_bytes.or(other.snapshot_bytes),
            log_retention: self.log_retention.or(other.log_retention),
            log_retention_bytes: self.log_retention_bytes.or(other.log_retention_bytes),
            segment_bytes: self.segment_bytes.or(other.segment_bytes),
            outbox_bytes: self.outbox_bytes.or(other.outbox_bytes),
            watch_bytes: self.watch_bytes.or(other.watch_bytes),
            read_timeout_ms: self.read_timeout_ms.or(other.read_timeout_ms),
        }
    }
}
