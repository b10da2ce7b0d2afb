//! `quorate gateway`: the HTTP API as a separate process.
//!
//! A gateway is stateless: the servers store sessions, and readers of an event stream send their position. So any
//! number of gateways can run side by side, and clients can change from one to another at any time.

use std::future::ready;
use std::io::Write;
use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use prometheus_client::registry::Registry;
use quorate_client::Builder;
use quorate_gateway::{AuthFile, Exposition, Handshake, Origins, Placement, Routers};
use quorate_net::connections::descriptors::Descriptors;
use quorate_net::connections::{listener, time_shared};
use quorate_net::flow::DEAD_AFTER;
use quorate_net::panics::PanicCount;
use quorate_net::threads::ApiThreads;
use quorate_net::tls::{Acceptor, FileStatuses};
use quorate_runtime::telemetry::process_metrics;
use quorate_server::config::{
    self, Capacity, CapacitySettings, ClientAuth, ConfigError, LogFormat, PrintAddresses, TlsSettings,
};
use serde::Serialize;
use tokio::net::TcpListener;

use crate::serve::example_address;
use crate::shutdown::{Signals, stdin_ended};

/// Maximum size of a request's body. The gateway does not know the limits of its servers, but all servers accept
/// messages of 8 MiB. A longer message would end the gateway's stream to a server, and delay all requests on it.
/// Callers without a token share one stream.
const BODY_BYTES_MAX: usize = 8_000_000;

/// Memory for each subscriber in the default of their maximum. It includes what the servers send ahead.
const SUBSCRIBER_BYTES: u64 = 128 * 1024;

#[derive(Args, Clone, Debug)]
#[command(after_help = "Examples:
  quorate gateway --server a.example:7181,b.example:7181,c.example:7181
  quorate gateway --server 127.0.0.1:7181 --http 127.0.0.1:0 --print-addresses json
  quorate gateway --server https://a.example:7181 --tokens")]
pub(crate) struct Options {
    /// Address of the HTTP API; port 0 is any free port
    #[arg(long, env = "QUORATE_HTTP", default_value = "127.0.0.1:7180", value_name = "ADDRESS:PORT")]
    http: String,

    /// Certificate of the gateway, in PEM, followed by intermediate certificates; enables TLS. Changed files are used
    /// without a restart
    #[arg(long, env = "QUORATE_TLS_CERT", value_name = "FILE")]
    tls_cert: Option<PathBuf>,

    /// Private key of the certificate in --tls-cert, in PEM
    #[arg(long, env = "QUORATE_TLS_KEY", value_name = "FILE")]
    tls_key: Option<PathBuf>,

    /// CA certificate for verifying clients, in PEM
    #[arg(long, env = "QUORATE_TLS_CLIENT_CA", value_name = "FILE")]
    tls_client_ca: Option<PathBuf>,

    /// Whether clients need a certificate [default: required, with --tls-client-ca]
    #[arg(long, env = "QUORATE_TLS_CLIENT_AUTH", value_enum, value_name = "MODE")]
    tls_client_auth: Option<ClientAuth>,

    /// Serve only while the servers have an auth file, and so verify the tokens of clients. With TLS, the gateway may
    /// then listen beyond loopback
    #[arg(long, env = "QUORATE_TOKENS")]
    tokens: bool,

    /// Give every client the identities and scopes of the gateway, and ignore the clients' tokens
    #[arg(long, env = "QUORATE_LEND_IDENTITY", conflicts_with = "tokens")]
    lend_identity: bool,

    /// Allow unauthenticated clients on a non-loopback address, and send tokens without TLS
    #[arg(long, env = "QUORATE_INSECURE")]
    insecure: bool,

    /// Origins whose pages may call the HTTP API, each `https://HOST[:PORT]` [default: none]
    #[arg(long, env = "QUORATE_CORS_ORIGINS", value_delimiter = ',', value_name = "ORIGIN,..")]
    cors_origins: Option<Vec<String>>,

    /// Host names, besides localhost, by which unauthenticated clients may call the HTTP API, such as a proxy's
    /// [default: none]
    #[arg(long, env = "QUORATE_HTTP_HOSTS", value_delimiter = ',', value_name = "NAME,..")]
    http_hosts: Option<Vec<String>>,

    /// Refuse all changes through this gateway and its web console
    #[arg(long, env = "QUORATE_HTTP_READ_ONLY", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    http_read_only: Option<bool>,

    /// Serve the web console at /console/ [default: true]
    #[arg(long, env = "QUORATE_CONSOLE", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    console: Option<bool>,

    /// Maximum number of connections; further ones are closed at once [default: 10000 more than subscribers_max, at least
    /// 20000]
    #[arg(long, env = "QUORATE_CONNECTIONS_MAX", value_name = "COUNT")]
    connections_max: Option<usize>,

    /// Maximum event streams and long polls [default: one for each 128KiB of memory, at least 10000]
    #[arg(long, env = "QUORATE_SUBSCRIBERS_MAX", value_name = "COUNT")]
    subscribers_max: Option<usize>,

    /// Age at which event streams end after a bookmark, so that they spread over the gateways again, in
    /// milliseconds; 0: never [default: 0]
    #[arg(long, env = "QUORATE_WATCH_AGE_MAX_MS", value_name = "MS")]
    watch_age_max_ms: Option<u64>,

    /// Format in which the bound address is printed once the gateway listens
    #[arg(long, env = "QUORATE_PRINT_ADDRESSES", value_enum, default_value_t = PrintAddresses::Text, value_name = "FORMAT")]
    print_addresses: PrintAddresses,

    /// Stop when standard input ends, that is, when the parent process has ended
    #[arg(long, env = "QUORATE_STOP_WITH_STDIN")]
    stop_with_stdin: bool,

    /// Threads that serve clients, beside the main thread; 0: the main thread serves them [default: one less than the
    /// usable cores, at most 16 and one for each 64MiB of memory; 0 with up to two cores]
    #[arg(long, env = "QUORATE_THREADS", value_name = "COUNT")]
    threads: Option<usize>,

    /// Log requests that take at least this many milliseconds; 0: none
    #[arg(long, env = "QUORATE_SLOW_REQUEST_MS", default_value_t = config::SLOW_REQUEST_MS, value_name = "MS")]
    slow_request_ms: u64,

    /// Log level, for stderr: error, warn, info, debug, trace, or a list like `info,quorate_gateway=debug`
    #[arg(long, env = "QUORATE_LOG", default_value = "info", value_name = "LEVEL")]
    pub(crate) log: String,

    /// Log format
    #[arg(long, env = "QUORATE_LOG_FORMAT", value_enum, default_value_t = LogFormat::Text, value_name = "FORMAT")]
    pub(crate) log_format: LogFormat,

    /// OTLP collector (gRPC) for the spans of sampled traces, usually http://HOST:4317
    #[cfg_attr(feature = "otel", arg(long, env = "OTEL_EXPORTER_OTLP_ENDPOINT", value_name = "URL"))]
    #[cfg_attr(not(feature = "otel"), arg(skip))]
    pub(crate) otlp_endpoint: Option<String>,
}

#[derive(Serialize)]
struct Addresses {
    http: SocketAddr,
}

/// Runs a gateway for the servers that `client` names, until a signal or the end of standard input stops it. The
/// servers need not run yet.
///
/// # Errors
/// If the settings are invalid or the address cannot be bound.
pub(crate) async fn run(options: Options, client: quorate_cli::Global) -> anyhow::Result<()> {
    let mut signals = Signals::new().context("cannot listen for signals")?;
    check_servers(&options, &client)?;
    let files = config::tls_files(options.tls_settings())?;
    // With tokens, the servers decide about each client. Without TLS, others on the network could read the tokens.
    let has_tokens = options.tokens && files.is_some();
    let allow_remote = options.insecure || has_tokens || config::requires_client_certificates(files.as_ref());
    let tls = files.as_ref().map(Acceptor::http).transpose().context("cannot set up TLS")?;
    let address = config::address("http", &options.http, allow_remote)?;
    let cannot_listen = || format!("cannot listen on {address} for HTTP");
    let listener = listener::bind(address).and_then(listener::listen).with_context(cannot_listen)?;
    let http = listener.local_addr().with_context(cannot_listen)?;
    if client.token_file.is_some() {
        tracing::warn!("QUORATE_TOKEN_FILE has no effect on a gateway, which passes on the tokens of its clients");
    }
    let Options { subscribers_max, connections_max, watch_age_max_ms, .. } = options;
    let capacity = CapacitySettings { process_memory_limit: None, subscribers_max, connections_max, watch_age_max_ms };
    let capacity = capacity.complete(SUBSCRIBER_BYTES)?;
    let thread_count = config::threads(options.threads, capacity)?;
    tokio::spawn(capacity.limit_memory(thread_count));
    let config = gateway_config(&options, &client, capacity, allow_remote)?;
    listener::detect_vanished_hosts(&listener, DEAD_AFTER);
    // A gateway has no log, so it needs no file descriptors for one.
    let segments_between_snapshots = 0;
    let shared_connections = Descriptors::raise(segments_between_snapshots, thread_count).client_permits();
    let threads = ApiThreads::start(thread_count).context("cannot start a thread")?;
    tokio::spawn(config.flow.clone().run(threads.clone()));
    let config = quorate_gateway::Config { shared_connections, placement: placement(&threads), ..config };
    let config = quorate_gateway::Config { exposition: Some(exposition(&config, &threads, tls.as_ref())), ..config };
    let shutdown = config.shutdown.clone();
    // The threads share one client. With one for each, they would multiply the streams that count in the limits of
    // tenants, and each would have to find out by itself that a server has failed.
    let router = quorate_gateway::router(servers_client(&options, &client), config.clone());
    let serving = tokio::spawn(serve(listener, router.into(), config, tls));
    print_address(&options, &client, &Addresses { http }, &mut std::io::stdout().lock())
        .context("cannot print the address")?;
    tokio::select! {
        signal = signals.next() => tracing::info!(signal, "stopping"),
        () = stdin_ended(), if options.stop_with_stdin => {
            tracing::info!("stopping: standard input was closed");
        }
    }
    shutdown.cancel();
    tokio::select! {
        ended = serving => ended.context("HTTP API failed"),
        signal = signals.next() => {
            tracing::warn!(signal, "second signal: exiting without waiting for requests in progress");
            std::process::exit(signals.exit_code());
        }
    }
}

impl Options {
    fn tls_settings(&self) -> TlsSettings<'_> {
        TlsSettings {
            cert: self.tls_cert.as_deref(),
            key: self.tls_key.as_deref(),
            client_ca: self.tls_client_ca.as_deref(),
            client_auth: self.tls_client_auth,
        }
    }
}

/// Rejects servers to which the gateway would not pass the tokens of its clients.
fn check_servers(options: &Options, client: &quorate_cli::Global) -> Result<(), ConfigError> {
    let servers = client.builder();
    let exposed = servers.addresses_without_tls();
    if !options.tokens || options.insecure || exposed.is_empty() {
        return Ok(());
    }
    let reason = "with --tokens, others on the network could read the tokens of clients; write https:// before the \
                  addresses, or set --insecure if the network is trusted";
    Err(ConfigError::Invalid { setting: "server", value: exposed.join(","), reason: reason.to_owned() })
}

/// Returns the settings of the client for the servers. It does not fail fast, because servers may be unreachable for a
/// short time.
fn servers_client(options: &Options, client: &quorate_cli::Global) -> Builder {
    // The builder leaves out the operator's own token, which must not give its rights to the gateway's clients.
    let builder = client.builder();
    let builder = match (options.tokens, options.lend_identity) {
        (true, _) => builder.forwards_tokens(),
        (false, true) => builder,
        (false, false) => builder.forwards_to_any_server(),
    };
    if options.insecure { builder.allow_token_without_tls() } else { builder }
}

pub(crate) fn placement(threads: &ApiThreads) -> Placement {
    let threads = threads.clone();
    Placement::new(move |stream, serve| threads.spawn_connection(stream, serve))
}

/// The metrics of the gateway and its process, and the expiry of its certificate.
fn exposition(config: &quorate_gateway::Config, threads: &ApiThreads, tls: Option<&Acceptor>) -> Exposition {
    let mut registry = Registry::with_prefix("quorate");
    config.metrics.register(&mut registry);
    let certificates = FileStatuses::default();
    if let Some(tls) = tls {
        certificates.add("http", tls.file_status());
    }
    registry.register_collector(Box::new(certificates));
    registry.register_collector(Box::new(threads.clone()));
    registry.register_collector(Box::new(config.flow.clone()));
    registry.register_collector(Box::new(PanicCount));
    Exposition::new(move |format| {
        let mut metrics = process_metrics(format);
        ready(format.encode(&registry, &mut metrics).map(|()| metrics))
    })
}

/// Serves HTTP until the gateway shuts down. With TLS, reloads changed certificate files.
pub(crate) async fn serve(
    listener: TcpListener,
    routers: Routers,
    config: quorate_gateway::Config,
    tls: Option<Acceptor>,
) {
    let Some(tls) = tls else { return quorate_gateway::serve(listener, routers, &config).await };
    let accept = {
        let tls = tls.clone();
        move |stream| {
            let tls = tls.clone();
            async move { tls.accept(stream).await.map_err(std::io::Error::other) }
        }
    };
    let handshake = Handshake::tls(accept);
    let config = quorate_gateway::Config { handshake: Some(handshake), ..config };
    tokio::join!(quorate_gateway::serve(listener, routers, &config), tls.keep_fresh(config.shutdown.cancelled()));
}

fn gateway_config(
    options: &Options,
    client: &quorate_cli::Global,
    capacity: Capacity,
    allow_remote: bool,
) -> Result<quorate_gateway::Config, ConfigError> {
    let hosts = config::http_hosts(options.http_hosts.clone())?;
    Ok(quorate_gateway::Config {
        origins: if allow_remote { Origins::Any } else { Origins::Only { hosts } },
        cors_origins: config::cors_origins(options.cors_origins.clone())?,
        passes_tokens: !options.lend_identity,
        auth_file: if options.tokens || options.lend_identity { AuthFile::Required } else { AuthFile::optional() },
        // A request can have a password that only a proxy in front of the gateway needs. Without TLS to the servers,
        // others on the network could read that password.
        passes_passwords: options.insecure || client.builder().addresses_without_tls().is_empty(),
        is_read_only: options.http_read_only.unwrap_or(false),
        has_console: options.console.unwrap_or(true),
        body_bytes_max: BODY_BYTES_MAX,
        connections_max: capacity.connections_max,
        subscribers: capacity.subscribers(),
        request_timeout: client.timeout,
        slow_request: config::slow_request(options.slow_request_ms),
        spawn: time_shared::spawn,
        ..quorate_gateway::Config::default()
    })
}

fn print_address(
    options: &Options,
    client: &quorate_cli::Global,
    addresses: &Addresses,
    out: &mut impl Write,
) -> std::io::Result<()> {
    match options.print_addresses {
        PrintAddresses::None => return Ok(()),
        PrintAddresses::Json => writeln!(out, "{}", serde_json::to_string(addresses)?)?,
        PrintAddresses::Text => {
            let version = env!("CARGO_PKG_VERSION");
            let servers = client.server.join(", ");
            let http = addresses.http;
            writeln!(out, "Quorate {version}: gateway for {servers}")?;
            // The gateway does not know where the user has the CA certificate.
            let (scheme, ca) = if options.tls_cert.is_some() { ("https", "--cacert CA.pem ") } else { ("http", "") };
            let example = example_address(http);
            writeln!(out, "  HTTP  {scheme}://{http}    try: curl {ca}{scheme}://{example}/readyz")?;
        }
    }
    out.flush()
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;
    use crate::Command;

    fn parse(line: &str) -> (Options, quorate_cli::Global) {
        let arguments = ["quorate"].into_iter().chain(line.split(' ')).map(OsString::from);
        let Ok((Command::Gateway(options), client)) = crate::parse_arguments(arguments) else { panic!("{line}") };
        (options, client)
    }

    #[test]
    fn example_names_the_ca_if_the_gateway_uses_tls() {
        let example = |line: &str| {
            let (options, client) = parse(line);
            let mut out = Vec::new();
            let addresses = Addresses { http: SocketAddr::from(([127, 0, 0, 1], 1)) };
            print_address(&options, &client, &addresses, &mut out).unwrap();
            String::from_utf8(out).unwrap().split_once("try: ").unwrap().1.to_owned()
        };
        assert_eq!(example("gateway"), "curl http://127.0.0.1:1/readyz\n");
        let encrypted = example("gateway --tls-cert cert.pem --tls-key key.pem");
        assert_eq!(encrypted, "curl --cacert CA.pem https://127.0.0.1:1/readyz\n");
    }

    #[test]
    fn tokens_need_tls_to_remote_servers() {
        let check = |line: &str| {
            let (options, client) = parse(line);
            check_servers(&options, &client).map_err(|error| error.to_string())
        };
        for line in [
            "gateway --server a.example:7181",
            "gateway --tokens",
            "gateway --tokens --server https://a.example:7181",
            "gateway --tokens --server a.example:7181 --ca ca.pem",
            "gateway --tokens --server a.example:7181 --insecure",
        ] {
            assert_eq!(check(line), Ok(()), "{line}");
        }
        let error = check("gateway --tokens --server https://a.example:7181,b.example:7181").unwrap_err();
        assert!(error.starts_with("server cannot be b.example:7181: ") && error.contains("https://"), "{error}");
    }
}
