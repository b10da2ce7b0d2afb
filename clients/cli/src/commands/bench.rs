//! The command `bench`.
//!
//! The load is a closed loop: each caller waits for a reply before its next call. So a slow server gets fewer requests,
//! and the latencies are those of this load, not of a constant request rate.

mod tally;

use std::cell::RefCell;
use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::{Args, ValueEnum};
use futures_util::future::{join_all, try_join_all};
use futures_util::{StreamExt as _, stream};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_client::{Client, CreateMode, Error, Reason, Session};
use rustix::time::{ClockId, clock_gettime};

use self::tally::{CallKind, Measurement, Tally};
use crate::duration;
use crate::exit::Failure;
use crate::global::Global;
use crate::printer::Printer;
use crate::signals::Signals;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate bench                          80 % reads and 20 % writes, for 10 s
  quorate bench write --duration 30s --value-size 1000
  quorate bench read --connections 16 --callers 32
  quorate bench mixed --reads 95 --output json

The command creates ephemeral znodes and deletes them at the end; if it is
killed, they are deleted with its session. Connections are spread over the
servers of --server. Each caller waits for a reply before its next call. The
result includes the CPU time of this process, also for each call. In Quorate's
repository, tests/clients/bench compares that with ZooKeeper's clients.";

/// Session timeout, long enough for a machine that the benchmark overloads.
const SESSION_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum number of concurrent creates.
const IN_FLIGHT_MAX: usize = 128;

/// Pause of a caller after a failed call.
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(100);

/// Interval of progress updates.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Args, Debug)]
pub struct Bench {
    /// Kind of load
    #[arg(value_enum, default_value_t = Load::Mixed)]
    load: Load,

    /// Percentage of reads in a mixed load
    #[arg(long, value_name = "PERCENT", default_value_t = 80, value_parser = clap::value_parser!(u8).range(0..=100))]
    reads: u8,

    /// Duration of the measurement
    #[arg(short, long, value_name = "TIME", default_value = "10s", value_parser = duration::parse)]
    duration: Duration,

    /// Number of connections
    #[arg(short, long, value_name = "COUNT", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=1000))]
    connections: u16,

    /// Number of concurrent callers on each connection
    #[arg(long, value_name = "COUNT", default_value_t = 16, value_parser = clap::value_parser!(u16).range(1..=256))]
    callers: u16,

    /// Size of each znode's data in bytes
    #[arg(short, long, value_name = "BYTES", default_value_t = 100, value_parser = clap::value_parser!(u32).range(0..=1_000_000))]
    value_size: u32,

    /// Number of znodes; each call uses a random one
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    znodes: u32,

    /// Parent of the created znodes
    #[arg(long, value_name = "PATH", default_value = "/")]
    path: String,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum Load {
    Read,
    Write,
    Mixed,
}

impl Bench {
    /// `client` opens the session of the created znodes. The load comes from other clients, which are created with the
    /// options `global` and have connections of their own.
    pub(crate) async fn run(self, global: &Global, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let mut signals = Signals::new()?;
        let session = client.open_session(SESSION_TIMEOUT).await?;
        let parent = format!("{}/quorate-bench-{:x}", self.path.trim_end_matches('/'), session.id());
        let measurement = self.prepare_and_measure(global, &session, &parent, &mut signals).await;
        // Even if the clean-up fails, the znodes are deleted with the session, and their parent as an empty container.
        let cleaned_up = clean_up(session, client, &parent).await;
        let measurement = measurement?;
        measurement.print(printer)?;
        cleaned_up?;
        measurement.check_errors()
    }

    async fn prepare_and_measure(
        &self,
        global: &Global,
        session: &Session,
        parent: &str,
        signals: &mut Signals,
    ) -> Result<Measurement, Failure> {
        let value = Bytes::from(vec![b'x'; self.value_size as usize]);
        let paths: Vec<String> = (0..self.znodes).map(|number| format!("{parent}/{number:06}")).collect();
        let clients = (0..self.connections).map(|number| create_client(global, number.into()));
        let clients = clients.collect::<Result<Vec<Client>, Failure>>()?;
        tokio::select! {
            result = prepare(session, parent, &paths, &value, &clients) => result?,
            _ = signals.interrupted() => {
                return Err(Failure::Other("interrupted before the measurement started".to_owned()));
            }
        }
        Ok(self.measure(&clients, &paths, &value, signals).await)
    }

    /// Measures until the end of the duration or an interruption.
    async fn measure(&self, clients: &[Client], paths: &[String], value: &Bytes, signals: &mut Signals) -> Measurement {
        let tally = RefCell::new(Tally::default());
        let started_at = Instant::now();
        let cpu_time_before = cpu_time();
        let end = started_at + self.duration;
        let callers = clients.iter().flat_map(|client| (0..self.callers).map(move |_| client)).enumerate();
        let calls = join_all(callers.map(|(number, client)| {
            let caller = Caller { client, paths, value, reads: self.reads_percent(), tally: &tally };
            caller.call_until(end, Random(number as u64))
        }));
        tokio::select! {
            _ = calls => {}
            () = show_progress(started_at, self.duration, &tally) => {}
            _ = signals.interrupted() => {}
        }
        let elapsed = started_at.elapsed();
        Measurement {
            tally: tally.into_inner(),
            elapsed,
            cpu_usage: (cpu_time() - cpu_time_before).as_secs_f64() / elapsed.as_secs_f64(),
            connections: self.connections,
            callers: self.callers,
            value_bytes: self.value_size,
            znodes: self.znodes,
        }
    }

    fn reads_percent(&self) -> u64 {
        match self.load {
            Load::Read => 100,
            Load::Write => 0,
            Load::Mixed => self.reads.into(),
        }
    }
}

/// Creates a client with its own connections. Clients with consecutive numbers prefer different servers.
fn create_client(global: &Global, number: usize) -> Result<Client, Failure> {
    let mut global = global.clone();
    let first = number.checked_rem(global.server.len()).unwrap_or(0);
    global.server.rotate_left(first);
    global.build_client(global.builder().in_order())
}

/// Creates the znodes, then synchronizes all clients, which connects them and makes the znodes visible to them.
async fn prepare(
    session: &Session,
    parent: &str,
    paths: &[String],
    value: &Bytes,
    clients: &[Client],
) -> Result<(), Failure> {
    session.create(parent, "").mode(CreateMode::Container).await?;
    let creates = paths.iter().map(|path| session.create(path, value.clone()).mode(CreateMode::Ephemeral).send());
    let mut creating = stream::iter(creates).buffered(IN_FLIGHT_MAX);
    while let Some(created) = creating.next().await {
        created?;
    }
    try_join_all(clients.iter().map(|client| client.sync().send())).await?;
    Ok(())
}

/// Sends requests one after another, each after the reply to the previous request.
struct Caller<'a> {
    client: &'a Client,
    paths: &'a [String],
    value: &'a Bytes,
    /// Percentage of reads.
    reads: u64,
    tally: &'a RefCell<Tally>,
}

impl Caller<'_> {
    async fn call_until(self, end: Instant, mut random: Random) {
        loop {
            let sent_at = Instant::now();
            if sent_at >= end {
                return;
            }
            let path = &self.paths[random.below(self.paths.len() as u64) as usize];
            let (kind, outcome) = if random.below(100) < self.reads {
                (CallKind::Read, self.client.get(path).send().await.map(|_| ()))
            } else {
                (CallKind::Write, self.client.set(path, self.value.clone()).send().await.map(|_| ()))
            };
            let error = outcome.err().as_ref().map(Error::reason);
            self.tally.borrow_mut().record(kind, sent_at.elapsed(), error);
            if error.is_some() {
                // Calls to an unreachable server fail at once. Without a pause, the caller would use a whole processor.
                tokio::time::sleep(PAUSE_AFTER_ERROR).await;
            }
        }
    }
}

/// Shows the progress on standard error, if that is a terminal. Never returns.
async fn show_progress(started_at: Instant, duration: Duration, tally: &RefCell<Tally>) {
    let bar = ProgressBar::with_draw_target(Some(duration.as_millis() as u64), ProgressDrawTarget::stderr());
    if let Ok(style) = ProgressStyle::with_template("{bar:40} {msg}") {
        bar.set_style(style);
    }
    loop {
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        let (calls, errors) = tally.borrow().counts();
        let rate = calls as f64 / started_at.elapsed().as_secs_f64();
        bar.set_position(started_at.elapsed().as_millis() as u64);
        bar.set_message(format!("{rate:.0} calls per second, {errors} errors"));
    }
}

/// A deterministic pseudo-random generator (SplitMix64).
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut number = self.0;
        number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (number ^ (number >> 31)) % bound
    }
}

/// Returns the CPU time of this process.
fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(time.tv_sec.try_into().unwrap_or_default(), time.tv_nsec.try_into().unwrap_or_default())
}

/// Closes the session, which deletes its znodes; then deletes their parent.
async fn clean_up(session: Session, client: &Client, parent: &str) -> Result<(), Failure> {
    session.close().await?;
    match client.delete(parent).await {
        Err(error) if error.reason() != Reason::NoNode => Err(error.into()),
        Ok(_) | Err(_) => Ok(()),
    }
}
