//! `quorate serve`: a server with all its APIs. The HTTP API is the gateway, which calls the gRPC API like any other
//! client, but within the process.

mod addresses;
mod advice;
mod monitoring;
mod service_manager;
pub(crate) mod temporary;

use std::io::Write;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use quorate_cli::print_message;
use quorate_client::{Builder, Client};
use quorate_gateway::{Exposition, Origins, Routers};
use quorate_net::connections::{listener, time_shared};
use quorate_net::tls::Acceptor;
use quorate_server::admin;
use quorate_server::config::{Config, ConfigError, PrintAddresses, Settings};
use quorate_server::server::{Credentials, Failure, Server};

pub(crate) use self::addresses::example_address;
use self::addresses::{Addresses, print_addresses};
use self::monitoring::Sockets;
use self::service_manager::{SOCKET_VARIABLE, ServiceManager};
use self::temporary::Temporary;
use crate::shutdown::{Signals, exit_on_signal, parent_ended, stdin_ended};
use crate::{EXIT_CONFIG, EXIT_FAILURE, fail, gateway, krb5_conf, run_daemon};

/// Interval between attempts to resolve the server's own host name.
const RESOLVE_INTERVAL: Duration = Duration::from_secs(1);

/// Number of attempts to resolve the host name between two printed errors.
const RESOLVE_REPORT_ATTEMPTS: u32 = 30;

/// Time that HTTP requests in progress get to finish when the server stops.
const HTTP_DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// Maximum wait for the server to accept writes before the addresses are printed. The wait usually takes milliseconds;
/// a server with a full disk accepts no writes.
const SERVING_WAIT: Duration = Duration::from_secs(5);

pub(crate) fn serve(mut settings: Settings) -> ExitCode {
    let parent = std::os::unix::process::parent_id();
    let _directory = match settings.temporary.then(|| Temporary::create(&mut settings)).transpose() {
        Ok(directory) => directory,
        Err(error) => return fail(EXIT_FAILURE, &error),
    };
    krb5_conf::apply(settings.property.iter().map(String::as_str));
    let is_check = settings.check;
    let is_service = !is_check && !settings.temporary;
    let socket = if is_service { std::env::var_os(SOCKET_VARIABLE) } else { None };
    let service_manager = ServiceManager::connect(socket);
    let config = match resolve(&settings, &service_manager) {
        Ok(config) => config,
        Err(error) => {
            let code = if error.is_missing_volume() { EXIT_FAILURE } else { EXIT_CONFIG };
            return fail(code, &error.into());
        }
    };
    let log = config.log.clone();
    let log_format = config.log_format;
    let collector = config.otlp_endpoint.clone();
    run_daemon(&log, log_format, collector.as_deref(), async move {
        for warning in &config.warnings {
            tracing::warn!("{warning}");
        }
        if is_check {
            // Scripts need the settings even if a certificate cannot be used.
            print_settings(&config).context("cannot print the settings")?;
            return Ok(Server::check_certificates(&config)?);
        }
        run(config, parent, service_manager).await
    })
}

/// Resolves the configuration. Retries while the server's own host name has no address: in a container, the name may
/// get its address only after the start.
fn resolve(settings: &Settings, service_manager: &ServiceManager) -> Result<Config, ConfigError> {
    let mut attempt = 1;
    loop {
        let variables =
            if settings.temporary { Vec::new() } else { std::env::vars_os().map(|(name, _)| name).collect() };
        match settings.clone().resolve(variables.into_iter()) {
            Err(error) if !settings.check && error.is_retryable(attempt) => {
                if attempt % RESOLVE_REPORT_ATTEMPTS == 1 {
                    let error = format!("{:#}", anyhow::Error::from(error));
                    // Logging starts once the configuration is known.
                    print_message(format_args!("quorate: {error}; trying again every second"));
                    service_manager.set_status(&error);
                }
                std::thread::sleep(RESOLVE_INTERVAL);
                attempt += 1;
            }
            resolved => return resolved,
        }
    }
}

/// Prints the effective settings that scripts need, as lines `key=value`.
fn print_settings(config: &Config) -> std::io::Result<()> {
    let mut out = std::io::stdout().lock();
    writeln!(out, "data_dir={}", config.data_dir.display())?;
    if let Some(dir) = config.zoo_cfg_dirs.first() {
        writeln!(out, "dataDir={}", dir.display())?;
    }
    writeln!(out, "http={}\ngrpc={}", config.http, config.grpc)?;
    if let Some(address) = config.health {
        writeln!(out, "health={address}")?;
    }
    if let Some(address) = config.zookeeper.plain_address {
        writeln!(out, "zookeeper={address}")?;
    }
    if let Some(encrypted) = &config.zookeeper.encrypted {
        writeln!(out, "zookeeper_tls={}", encrypted.address)?;
    }
    if let Some(address) = config.zookeeper.metrics {
        writeln!(out, "zookeeper_metrics={address}")?;
    }
    if let Some(ensemble) = &config.ensemble {
        writeln!(out, "server_id={}\npeer={}", ensemble.server, ensemble.peer)?;
    }
    out.flush()
}

/// Runs a server until a signal or the end of standard input stops it. If its state is wrong, starts it again.
async fn run(mut config: Config, parent: u32, mut service_manager: ServiceManager) -> anyhow::Result<()> {
    let mut signals = Signals::new().context("cannot listen for signals")?;
    // Loaded once, so that a repair does not depend on the present content of the files.
    let tls = config.tls.as_ref().map(Acceptor::http).transpose().context("cannot set up TLS")?;
    let credentials = Credentials::load(&config)?;
    while let Some(Restart(addresses)) =
        run_once(&config, credentials.clone(), tls.clone(), parent, &mut signals, &mut service_manager).await?
    {
        config.repairs += 1;
        // A server that has set its data aside is not new, and must not vote.
        if let Some(ensemble) = &mut config.ensemble {
            ensemble.initialize = false;
        }
        // The addresses stay the same, because clients use them, and they are already printed.
        config.http = addresses.http;
        config.grpc = addresses.grpc;
        config.health = addresses.health;
        config.zookeeper.plain_address = addresses.zookeeper;
        config.zookeeper.metrics = addresses.zookeeper_metrics.or(config.zookeeper.metrics);
        if let (Some(encrypted), Some(address)) = (&mut config.zookeeper.encrypted, addresses.zookeeper_tls) {
            encrypted.address = address;
        }
        config.print_addresses = PrintAddresses::None;
    }
    Ok(())
}

/// The server's state was wrong. The restarted server must listen at these addresses.
struct Restart(Addresses);

/// Runs a server until it is stopped, fails, or finds its state wrong.
async fn run_once(
    config: &Config,
    credentials: Credentials,
    tls: Option<Acceptor>,
    parent: u32,
    signals: &mut Signals,
    service_manager: &mut ServiceManager,
) -> anyhow::Result<Option<Restart>> {
    // `signals` has no effect during the recovery, which blocks the runtime and can take minutes.
    let starting = exit_on_signal().context("cannot listen for signals")?;
    let cannot_listen = || format!("cannot listen on {} for HTTP", config.http);
    let http = listener::bind_with_fallback(config.http, config.port_fallback, config.bind_retries).await;
    let http = http.with_context(cannot_listen)?;
    let monitoring = Sockets::bind(config).await?;
    service_manager.set_status("recovering the data");
    let mut server = Server::start_with(config, credentials).await?;
    drop(starting);
    let http = listener::listen_with_fallback(http, config.port_fallback).with_context(cannot_listen)?;
    listener::detect_vanished_hosts(&http, config.read_timeout);
    let monitoring = monitoring.listen()?;
    let addresses = Addresses {
        http: http.local_addr().with_context(cannot_listen)?,
        grpc: server.grpc_address(),
        peer: server.peer_address(),
        zookeeper: server.zookeeper_address(),
        zookeeper_tls: server.zookeeper_tls_address(),
        health: monitoring.health_address(),
        zookeeper_metrics: monitoring.zookeeper_metrics_address(),
    };
    service_manager.ready();

    if let Some(tls) = &tls {
        server.files().add("http", tls.file_status());
    }
    let gateway = gateway_config(config, &server);
    server.register_metrics(|registry| gateway.metrics.register(registry));
    let client = local_client(&server, gateway.passes_tokens);
    let monitoring = monitoring.serve(&server, &client, &gateway);
    let api = server.zookeeper().clone();
    let for_operators = |metrics| admin::routes(api, metrics);
    let routers = Routers::new(quorate_gateway::router_for_each_thread(client, gateway.clone(), for_operators));
    let shutdown = gateway.shutdown.clone();
    let http = server.threads().spawn_listener(http, |http| gateway::serve(http, routers, gateway, tls));
    // The main thread accepts the connections of probes, so that they fail if the replica hangs.
    let monitoring = tokio::spawn(monitoring);

    if config.ensemble.is_none() || server.was_alone() {
        server.wait_until_serving(SERVING_WAIT).await;
    }
    // A server with data may have to end at once, because another one of the ensemble has other data.
    // `zkServer.sh start` then reports the failure, because it does not see the addresses.
    if !server.has_failed() {
        print_addresses(config, &addresses, &mut std::io::stdout().lock()).context("cannot print the addresses")?;
    }
    let api = server.zookeeper().clone();
    let failure = tokio::select! {
        signal = signals.next() => {
            tracing::info!(signal, "stopping");
            None
        }
        () = stdin_ended(), if config.stop_with_stdin => {
            tracing::info!("stopping: standard input was closed");
            None
        }
        () = parent_ended(parent), if config.is_temporary => {
            server.stop_replica().await;
            anyhow::bail!("the process that started this server has ended");
        }
        failure = server.wait_for_failure() => {
            tracing::error!(error = %failure, "server failed");
            Some(failure)
        }
        () = service_manager.follow(&api) => unreachable!("`follow` reports the state until the server ends"),
    };
    // The test that waits for the end may have clients that it no longer runs.
    if config.is_temporary && failure.is_none() {
        server.stop_replica().await;
        return Ok(None);
    }
    // A server whose state is wrong starts again in the same process.
    if !matches!(failure, Some(Failure::Corrupt | Failure::Outvoted)) {
        service_manager.stopping();
    }
    tokio::select! {
        () = async {
            if failure.is_none() {
                server.handles().inbox.mark_progress().await;
            }
            shutdown.cancel();
            if let Err(error) = http.await.and(monitoring.await) {
                tracing::error!(error = %error, "HTTP API failed");
            }
            server.stop().await;
        } => tracing::info!("stopped"),
        signal = signals.next() => {
            tracing::warn!(signal, "second signal: exiting without waiting for requests in progress");
            std::process::exit(signals.exit_code());
        }
    }
    match failure {
        None => Ok(None),
        Some(Failure::Corrupt) => Ok(Some(Restart(addresses))),
        Some(Failure::Outvoted) => {
            Server::start_over(config)?;
            Ok(Some(Restart(addresses)))
        }
        Some(failure) => Err(advice::explain(failure, &config.data_dir)),
    }
}

fn gateway_config(config: &Config, server: &Server) -> quorate_gateway::Config {
    let inbox = server.handles().inbox.clone();
    let metrics = server.handles().metrics.clone();
    quorate_gateway::Config {
        // A server that is open to other hosts accepts any host name. Web pages of other origins are still rejected.
        origins: match config.allow_remote {
            true => Origins::Any,
            false => Origins::Only { hosts: config.http_hosts.clone() },
        },
        cors_origins: config.cors_origins.clone(),
        passes_tokens: server.authenticator().is_enabled(),
        passes_passwords: true,
        is_read_only: config.http_read_only,
        has_console: config.console,
        body_bytes_max: quorate_gateway::Config::body_bytes_for(config.write_limits().data_bytes),
        connections_max: config.capacity.connections_max,
        subscribers: server.subscribers(),
        shared_connections: server.connection_permits(),
        flow: server.handles().flow.clone(),
        is_in_server: true,
        slow_request: config.slow_request,
        drain_timeout: HTTP_DRAIN_TIMEOUT,
        placement: gateway::placement(server.threads()),
        spawn: time_shared::spawn,
        grpc_port: Some(server.grpc_address().port()),
        exposition: Some(Exposition::new(move |format| admin::metrics(inbox.clone(), metrics.clone(), format))),
        ..quorate_gateway::Config::default()
    }
}

/// The settings of a client that calls the gRPC API of this process as a function.
fn local_client(server: &Server, forwards_tokens: bool) -> Builder {
    let builder = Client::builder().addresses([server.grpc_address().to_string()]);
    let builder = builder.in_process(Arc::new(server.local_transport()));
    if forwards_tokens { builder.forwards_tokens() } else { builder }
}
