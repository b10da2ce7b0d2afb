//! The `quorate` program: servers, the HTTP gateway and the client commands.
//!
//! `quorate` and `quorate serve` run a server with all its APIs in one process.
#![cfg_attr(test, allow(clippy::unwrap_used))]
// `println!` and `eprintln!` panic if their stream is closed: use `writeln!` and `print_message`.
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod allocator;
mod arguments;
mod backups;
mod dev_cluster;
mod gateway;
mod import_zookeeper;
mod init;
mod krb5_conf;
mod logs;
mod manuals;
#[cfg(test)]
mod script_tests;
mod serve;
mod shutdown;
mod telemetry;
mod token;
mod zookeeper_cli;

use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use quorate_cli::{Failure, OutputFormat, print_message};
use quorate_server::config::{ConfigError, LogFormat};
use quorate_server::server::StartError;

use crate::arguments::{Command, command_line, parse_arguments};
use crate::telemetry::Telemetry;

/// Exit code after a failed start, or a failure of the server (`EX_SOFTWARE`).
const EXIT_FAILURE: u8 = 70;

/// Exit code for a configuration that cannot work (`EX_CONFIG`).
const EXIT_CONFIG: u8 = 78;

/// Time that a stopped server waits for its other threads. They may hang for good on a network file system.
const THREADS_WAIT_MAX: Duration = Duration::from_secs(2);

fn main() -> ExitCode {
    quorate_net::panics::install_hook();
    quorate_runtime::telemetry::set_commit(env!("COMMIT"));
    let arguments: Vec<_> = std::env::args_os().collect();
    let (command, client) = match parse_arguments(arguments.iter().cloned()) {
        Ok(parsed) => parsed,
        Err(error) => {
            let after_program = arguments.get(1..).unwrap_or_default();
            return quorate_cli::report_usage(error, &command_line(), after_program, OutputFormat::Text);
        }
    };
    match command {
        Command::Serve(settings) => serve::serve(*settings),
        Command::Init(init) => init.run(),
        Command::DevCluster(options) => run_dev_cluster(options),
        Command::Gateway(options) => run_gateway(options, client),
        Command::Client(command) if command.is_benchmark() => run_benchmark(quorate_cli::run(command, client)),
        Command::Client(command) => run_client(quorate_cli::run(command, client)),
        Command::OfflineExport(export, offline) => run_client(offline.export(export, client)),
        Command::OfflineUndo(undo, offline) => run_client(offline.undo(undo, client)),
        Command::Backups(command) => run_client(backups::run(command, client)),
        Command::ImportZookeeper(command) => run_client(import_zookeeper::run(command, client)),
        Command::Logs(command) => run_client(logs::run(command, client)),
        Command::Token(command) => run_client(token::run(command, client)),
        Command::ZookeeperCli(command) => run_client(zookeeper_cli::run(command, client)),
        Command::Manuals(command) => manuals::run(command, command_line(), client.output),
    }
}

/// Runs the command on this thread, and its connections on another one. So they go on answering pings and keeping
/// sessions alive while the command's output blocks, as it does for a pager or a slow pipe.
fn run_client(command: impl Future<Output = ExitCode>) -> ExitCode {
    with_client_runtime(|runtime| {
        std::thread::scope(|scope| {
            let (_running, ended) = tokio::sync::oneshot::channel::<()>();
            scope.spawn(|| runtime.block_on(ended));
            runtime.handle().block_on(command)
        })
    })
}

/// Runs the command and its connections on one thread, so that no hand-off between threads adds to what it measures.
fn run_benchmark(command: impl Future<Output = ExitCode>) -> ExitCode {
    with_client_runtime(|runtime| runtime.block_on(command))
}

fn with_client_runtime(run: impl FnOnce(&tokio::runtime::Runtime) -> ExitCode) -> ExitCode {
    match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => {
            let code = run(&runtime);
            // Dropping the runtime would wait for the thread that reads the token file. This thread can block, because
            // the file can be a pipe.
            runtime.shutdown_background();
            quorate_cli::die_if_interrupted(code);
            code
        }
        Err(error) => fail(EXIT_FAILURE, &anyhow::Error::new(error).context("cannot start the runtime")),
    }
}

fn run_dev_cluster(options: dev_cluster::Options) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    match runtime.context("cannot start the runtime").and_then(|runtime| runtime.block_on(dev_cluster::run(options))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(EXIT_FAILURE, &error),
    }
}

fn run_gateway(options: gateway::Options, client: quorate_cli::Global) -> ExitCode {
    let log = options.log.clone();
    let log_format = options.log_format;
    let collector = options.otlp_endpoint.clone();
    run_daemon(&log, log_format, collector.as_deref(), gateway::run(options, client))
}

/// Runs a server or a gateway until it stops, with logging and tracing.
fn run_daemon(
    log: &str,
    log_format: LogFormat,
    collector: Option<&str>,
    daemon: impl Future<Output = anyhow::Result<()>>,
) -> ExitCode {
    // The main thread. The daemon starts the API threads, which have runtimes of their own.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = match allocator::start_trimming().and(runtime) {
        Ok(runtime) => runtime,
        Err(error) => return fail(EXIT_FAILURE, &anyhow::Error::new(error).context("cannot start the runtime")),
    };
    let code = runtime.block_on(async {
        let telemetry = match Telemetry::start(log, log_format, collector) {
            Ok(telemetry) => telemetry,
            Err(error) => return fail(EXIT_CONFIG, &error),
        };
        allocator::refuse_huge_pages();
        let result = daemon.await;
        telemetry.stop().await;
        result.map_or_else(|error| fail(exit_code(&error), &error), |()| ExitCode::SUCCESS)
    });
    runtime.shutdown_timeout(THREADS_WAIT_MAX);
    code
}

fn exit_code(error: &anyhow::Error) -> u8 {
    let is_invalid = match error.downcast_ref::<ConfigError>() {
        // A host name without an address may have one at the next start.
        Some(error) => !error.is_retryable(1),
        None => matches!(error.downcast_ref(), Some(StartError::Volume { .. } | StartError::Auth(_))),
    };
    if is_invalid { EXIT_CONFIG } else { EXIT_FAILURE }
}

/// Returns a random number for an id or a hash seed. The seed of a hash table whose keys clients choose must be random:
/// with a known seed, clients could choose keys with equal hashes, which make the table slow.
fn random_u64() -> Result<u64, Failure> {
    getrandom::u64().map_err(|error| Failure::Other(format!("cannot generate random numbers: {error}")))
}

/// Formats an error and its causes, but no cause that the text before it already ends with.
fn with_causes(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !text.ends_with(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Prints the error, and returns the exit code.
fn fail(code: u8, error: &anyhow::Error) -> ExitCode {
    print_message(format_args!("quorate: {}", with_causes(error)));
    let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<std::io::Error>());
    if causes.any(|cause| cause.kind() == std::io::ErrorKind::AddrInUse) {
        print_message("  `ss -ltnp` shows the program that has this port: stop it, or choose another address");
    }
    ExitCode::from(code)
}

#[cfg(test)]
mod tests {
    use super::with_causes;

    #[test]
    fn each_cause_is_printed_once() {
        let source = std::io::Error::other("not supported");
        let error = quorate_storage::IoError { operation: "sync", path: "meta".to_owned(), source };
        let error = anyhow::Error::from(error).context("cannot start");
        assert_eq!(with_causes(&error), "cannot start: cannot sync meta: not supported");
    }
}
