//! `quorate dev-cluster`: an ensemble on one host, for development and tests. Each server is a process that runs
//! `quorate serve`. A process that ends is restarted only by SIGUSR1, so that users can try out the failure of a server.

mod member;
mod security;
mod status_table;

use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::io::{self, IsTerminal, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use clap::Args;
use quorate_auth::operator_password;
use quorate_cli::print_message;
use quorate_server::config::PrintAddresses;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::Instant;

use self::member::{Member, Ports, log_file};
use self::security::Security;
use self::status_table::{Row, StatusTable};
use crate::shutdown::Signals;

/// Difference between the ports of one server and those of the next.
const PORTS_PER_SERVER: u16 = 10;

/// Default port of the first server for ZooKeeper clients.
const ZOOKEEPER_PORT: u16 = 2181;

/// Maximum time until all servers serve requests.
const START_MAX: Duration = Duration::from_secs(60);

/// Interval between status requests until all servers serve requests.
const START_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Interval between status requests once all servers have served requests.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum number of servers, observers included.
const SERVERS_MAX: u8 = 25;

#[derive(Args, Clone, Debug)]
#[command(after_help = "Examples:
  quorate dev-cluster
  quorate dev-cluster --secure                                 # with TLS, tokens and a tenant
  quorate dev-cluster --servers 5 --observers 2 --data-dir /tmp/five
  quorate dev-cluster --base-port 0 --print-addresses json     # for tests: free ports, addresses as JSON

A server that you kill stays down until this command gets the signal USR1.")]
pub(crate) struct Options {
    /// Number of voting servers
    #[arg(long, default_value_t = 3, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..=15))]
    servers: u8,

    /// Number of observers
    #[arg(long, default_value_t = 0, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(0..=10))]
    observers: u8,

    /// Use TLS, require tokens, and create a sample tenant; prints how to sign in
    #[arg(long)]
    secure: bool,

    /// Directory for the data and the log output of the servers
    #[arg(long, default_value = "quorate-dev-cluster", value_name = "DIR")]
    data_dir: PathBuf,

    /// HTTP port of the first server, followed by its gRPC and peer ports; the ports of each further server are 10
    /// higher. 0 takes free ports
    #[arg(long, default_value_t = 7180, value_name = "PORT")]
    base_port: u16,

    /// Port of the first server for ZooKeeper clients; the port of each further server is 10 higher. 0 takes free ports
    /// [default: 2181, or free ports with --base-port 0]
    #[arg(long, value_name = "PORT")]
    zookeeper_port: Option<u16>,

    /// Format in which the addresses are printed once all servers serve requests
    #[arg(long, value_enum, default_value_t = PrintAddresses::Text, value_name = "FORMAT")]
    print_addresses: PrintAddresses,

    /// Options of `quorate serve` for every server
    #[arg(last = true, value_name = "OPTIONS")]
    serve: Vec<String>,
}

/// Runs the servers until a signal arrives or all servers have ended.
///
/// # Errors
/// If the servers do not start, or all of them have ended.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let mut signals = Signals::new().context("cannot listen for signals")?;
    let mut restarts = signal(SignalKind::user_defined1()).context("cannot listen for signals")?;
    let (mut members, security) = start(&options)?;
    let started = tokio::select! {
        started = prepare(&mut members, &options.data_dir, security.as_deref()) => Some(started),
        _ = signals.next() => None,
    };
    let result = match started {
        Some(Ok(())) => {
            print_addresses(&options, &members, security.as_deref()).context("cannot print the addresses")?;
            tokio::select! {
                result = show_status(&options, &mut members, &mut restarts) => result,
                _ = signals.next() => Ok(()),
            }
        }
        Some(Err(error)) => Err(error),
        None => Ok(()),
    };
    if options.print_addresses == PrintAddresses::Text {
        print_message("stopping");
    }
    tokio::select! {
        () = stop(members) => result,
        _ = signals.next() => bail!("second signal: not waiting for the servers, which are still stopping"),
    }
}

/// Starts all servers. They continue with the data in the directory, if there is any.
fn start(options: &Options) -> anyhow::Result<(Vec<Member>, Option<Rc<Security>>)> {
    let count = options.servers + options.observers;
    ensure!(count <= SERVERS_MAX, "{count} servers are too many: the maximum is {SERVERS_MAX}");
    let dir = &options.data_dir;
    fs::create_dir_all(dir).with_context(|| format!("cannot create the directory {}", dir.display()))?;
    let existing = count_servers(dir)?;
    if existing != 0 && existing != count {
        bail!(
            "{} has the data of {}, and not of {count}: change the number of servers or the --data-dir",
            dir.display(),
            format_count(existing.into())
        );
    }
    let zookeeper_port = options.zookeeper_port.unwrap_or(if options.base_port == 0 { 0 } else { ZOOKEEPER_PORT });
    let ports = Ports::assign(options.base_port, zookeeper_port, count)?;
    let member = |(index, ports): (usize, &Ports)| {
        let role = if index < usize::from(options.servers) { "" } else { ":observer" };
        let Ports { http, grpc, peer, zookeeper } = ports;
        let host = Ipv4Addr::LOCALHOST;
        format!("{}={host}:{peer}{role};grpc={host}:{grpc};http={host}:{http};zookeeper={host}:{zookeeper}", index + 1)
    };
    let list = ports.iter().enumerate().map(member).collect::<Vec<_>>().join(",");
    // The path makes the name of the ensemble unique on this host.
    let path = fs::canonicalize(dir).with_context(|| format!("cannot find {}", dir.display()))?;
    let name = format!("dev-cluster {}", path.display());
    let mut server_options: Vec<OsString> = ["--member", &list, "--cluster-name", &name].map(OsString::from).into();
    let security = set_up_security(options)?.map(Rc::new);
    server_options.extend(security.iter().flat_map(|security| security.server_options()));
    if security.is_none() {
        share_operator_password(dir, count).context("cannot write the operator's password")?;
    }
    server_options.extend(options.serve.iter().map(OsString::from));
    let start = |(index, ports): (usize, &Ports)| {
        let id = u8::try_from(index + 1).context("too many servers")?;
        Member::start(id, *ports, dir, &server_options, security.clone())
    };
    let members = ports.iter().enumerate().map(start).collect::<anyhow::Result<_>>()?;
    Ok((members, security))
}

/// Gives all servers the password in `dir`, so that it does not matter which of them a command reaches.
fn share_operator_password(dir: &Path, count: u8) -> io::Result<()> {
    let password = operator_password::read_or_create(&operator_password::path_in(dir))?;
    for id in 1..=count {
        let data_dir = dir.join(id.to_string());
        DirBuilder::new().recursive(true).mode(0o700).create(&data_dir)?;
        operator_password::write(&operator_password::path_in(&data_dir), &password)?;
    }
    Ok(())
}

/// Returns `None` without `--secure`.
fn set_up_security(options: &Options) -> anyhow::Result<Option<Security>> {
    if options.secure {
        return Security::set_up(&options.data_dir).map(Some);
    }
    anyhow::ensure!(
        !Security::is_set_up(&options.data_dir),
        "this ensemble has run with --secure, and would be open without it: add --secure, or choose another --data-dir"
    );
    Ok(None)
}

/// Counts the servers that have data in a directory.
fn count_servers(dir: &Path) -> anyhow::Result<u8> {
    let mut count = 0;
    for entry in fs::read_dir(dir).with_context(|| format!("cannot read the directory {}", dir.display()))? {
        let name = entry?.file_name();
        count += u8::from(name.to_str().is_some_and(|name| name.parse::<u8>().is_ok()));
    }
    Ok(count)
}

/// Formats a number of servers: "1 server", "2 servers".
fn format_count(servers: usize) -> String {
    if servers == 1 { "1 server".to_owned() } else { format!("{servers} servers") }
}

impl Ports {
    /// Returns the ports of `count` servers. Those of the first server begin at `base` and `zookeeper`; 0 takes free
    /// ports.
    ///
    /// # Errors
    /// If a port is in use: the program that uses the port would get the requests for the new server.
    fn assign(base: u16, zookeeper: u16, count: u8) -> anyhow::Result<Vec<Ports>> {
        // All listeners stay open until the last port is found, so that no port is found twice.
        let mut listeners = Vec::new();
        let ports_of = |index| {
            let [http, grpc, peer] = reserve_ports(base, index, &mut listeners)?;
            let [zookeeper] = reserve_ports(zookeeper, index, &mut listeners)?;
            Ok(Ports { http, grpc, peer, zookeeper })
        };
        (0..count).map(ports_of).collect()
    }
}

/// Returns the ports of the server with this index: [`consecutive_ports`], or any free ports if `base` is 0. Adds a
/// listener for each port to `listeners`, which keeps the port in use.
fn reserve_ports<const COUNT: usize>(
    base: u16,
    index: u8,
    listeners: &mut Vec<TcpListener>,
) -> anyhow::Result<[u16; COUNT]> {
    let mut ports = if base == 0 { [0; COUNT] } else { consecutive_ports(base, index)? };
    for port in &mut ports {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, *port));
        let listener = TcpListener::bind(address).map_err(|error| {
            anyhow!("cannot listen on {address}: {error}; for other ports, see --base-port and --zookeeper-port")
        })?;
        *port = listener.local_addr()?.port();
        keep_from_others(&listener)?;
        listeners.push(listener);
    }
    Ok(ports)
}

/// Leaves a connection in `TIME_WAIT` on the port. For a minute, the kernel then gives the port to no program that asks
/// for any free one, while the server can still listen on it.
fn keep_from_others(listener: &TcpListener) -> std::io::Result<()> {
    let _client = TcpStream::connect(listener.local_addr()?)?;
    // The end that closes first gets that state.
    listener.accept().map(drop)
}

/// The ports of the server with this index; those of the first server begin at `base`.
fn consecutive_ports<const COUNT: usize>(base: u16, index: u8) -> anyhow::Result<[u16; COUNT]> {
    let first = base.checked_add(PORTS_PER_SERVER * u16::from(index));
    let ports = first.and_then(|first| first.checked_add(COUNT as u16 - 1).map(|_| first));
    let first = ports.with_context(|| format!("there are not enough ports above {base}"))?;
    Ok(std::array::from_fn(|next| first + next as u16))
}

/// Waits until users can begin.
async fn prepare(members: &mut [Member], dir: &Path, security: Option<&Security>) -> anyhow::Result<()> {
    wait_until_serving(members, dir).await?;
    if let Some(security) = security {
        let grpc: Vec<SocketAddr> = members.iter().map(|member| member.addresses().grpc).collect();
        security.prepare_users(&grpc).await?;
    }
    Ok(())
}

/// Waits until all servers serve requests.
async fn wait_until_serving(members: &mut [Member], dir: &Path) -> anyhow::Result<()> {
    let deadline = Instant::now() + START_MAX;
    loop {
        let rows = poll(members).await;
        if let Some(ended) = rows.iter().find(|row| row.has_ended()) {
            let log = log_file(dir, ended.server);
            let last = last_line(&log).unwrap_or_default();
            bail!("server {} {}. The last line of {}:\n{last}", ended.server, ended.describe(), log.display());
        }
        if rows.iter().all(Row::is_serving) {
            return Ok(());
        }
        ensure!(
            Instant::now() < deadline,
            "not all servers serve requests after {START_MAX:?}: see {}",
            list_unready_logs(&rows, dir)
        );
        tokio::time::sleep(START_POLL_INTERVAL).await;
    }
}

/// Lists the log files of the servers that do not serve requests.
fn list_unready_logs(rows: &[Row], dir: &Path) -> String {
    let unready = rows.iter().filter(|row| !row.is_serving());
    unready.map(|row| log_file(dir, row.server).display().to_string()).collect::<Vec<_>>().join(", ")
}

fn last_line(log: &Path) -> io::Result<String> {
    let text = fs::read(log)?;
    Ok(String::from_utf8_lossy(&text).trim_end().lines().next_back().unwrap_or_default().to_owned())
}

async fn poll(members: &mut [Member]) -> Vec<Row> {
    futures_util::future::join_all(members.iter_mut().map(Member::poll)).await
}

fn print_addresses(options: &Options, members: &[Member], security: Option<&Security>) -> anyhow::Result<()> {
    let mut out = io::stdout().lock();
    match options.print_addresses {
        PrintAddresses::None => {}
        PrintAddresses::Json => {
            let all: Vec<_> = members.iter().map(Member::addresses).collect();
            writeln!(out, "{}", serde_json::to_string(&all)?)?;
        }
        PrintAddresses::Text => {
            writeln!(
                out,
                "Quorate {}: {} on this host; data and logs are in {}",
                env!("CARGO_PKG_VERSION"),
                format_count(members.len()),
                options.data_dir.display()
            )?;
            for member in members {
                writeln!(out, "  {member}")?;
            }
            if let Some(security) = security {
                write!(out, "\n{}", security.instructions(members[0].addresses().http))?;
            } else {
                let grpc: Vec<String> = members.iter().map(|member| member.addresses().grpc.to_string()).collect();
                writeln!(out, "\nTry:\n  export QUORATE_SERVER={}", grpc.join(","))?;
                writeln!(out, "  quorate create /greeting hello && quorate get /greeting")?;
            }
            // With 1 or 2 voters, there is no majority without the leader.
            if options.servers >= 3 {
                if security.is_some() {
                    writeln!(out, "\nTo try a failure:")?;
                }
                writeln!(out, "  kill -9 the leader's process: the others continue")?;
                writeln!(out, "  kill -USR1 {}: starts the servers that have ended again", std::process::id())?;
            }
            writeln!(out)?;
        }
    }
    Ok(out.flush()?)
}

/// Shows the status of the servers until all of them have ended.
async fn show_status(options: &Options, members: &mut [Member], restarts: &mut Signal) -> anyhow::Result<()> {
    let is_shown = options.print_addresses == PrintAddresses::Text;
    let mut table = StatusTable::new(io::stdout().is_terminal());
    loop {
        let rows = poll(members).await;
        if is_shown {
            table.show(&rows, &mut io::stdout().lock())?;
        }
        ensure!(!rows.iter().all(Row::has_ended), "all servers have ended");
        if tokio::time::timeout(POLL_INTERVAL, restarts.recv()).await.is_ok() {
            members.iter_mut().try_for_each(Member::restart_if_ended)?;
        }
    }
}

/// Stops the followers first, so that no election takes place meanwhile.
async fn stop(mut members: Vec<Member>) {
    let rows = poll(&mut members).await;
    let (leaders, followers): (Vec<_>, Vec<_>) = members.into_iter().zip(rows).partition(|(_, row)| row.is_leading());
    for group in [followers, leaders] {
        futures_util::future::join_all(group.into_iter().map(|(member, _)| member.stop())).await;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use quorate_client::Status;

    use super::status_table::Condition;
    use super::*;

    #[test]
    fn free_ports_are_distinct() {
        for _ in 0..20 {
            let all = Ports::assign(0, 0, SERVERS_MAX).unwrap();
            let all = all.iter().flat_map(|ports| [ports.http, ports.grpc, ports.peer, ports.zookeeper]);
            assert_eq!(all.collect::<HashSet<u16>>().len(), 4 * usize::from(SERVERS_MAX));
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn free_ports_wait_for_their_servers() {
        let listen = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap().local_addr().unwrap().port();
        let ports = Vec::from_iter(Ports::assign(0, 0, SERVERS_MAX).unwrap().iter().map(|ports| ports.grpc));
        assert!((0..20_000).all(|_| !ports.contains(&listen(0))));
        assert_eq!(listen(ports[0]), ports[0]);
    }

    #[test]
    fn given_ports_are_consecutive() {
        let ports = [0, 1].map(|index| consecutive_ports::<3>(7180, index).unwrap());
        assert_eq!(ports, [[7180, 7181, 7182], [7190, 7191, 7192]]);
        assert!(consecutive_ports::<3>(65_530, 1).is_err());
    }

    #[test]
    fn port_in_use_is_refused() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        for (base, zookeeper) in [(address.port(), 0), (0, address.port())] {
            let error = Ports::assign(base, zookeeper, 1).unwrap_err().to_string();
            assert!(error.contains(&format!("cannot listen on {address}: ")), "{error}");
        }
    }

    #[test]
    fn logs_of_unready_servers_are_listed() {
        let responsive = |serving| Condition::Responsive(Box::new(Status { serving, ..Status::default() }));
        let conditions = [responsive(true), Condition::Unresponsive, responsive(false)];
        let rows: Vec<Row> = (1..).zip(conditions).map(|(server, condition)| Row { server, condition }).collect();
        assert_eq!(list_unready_logs(&rows, Path::new("dir")), "dir/server-2.log, dir/server-3.log");
    }
}
