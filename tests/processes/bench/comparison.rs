//! `Comparison`: measures Quorate and ZooKeeper alternately, A B A B, because the speed of a machine changes from
//! minute to minute, but seldom within seconds. A round consists of one run of each service.

use std::time::Duration;

use super::Plan;
use super::latency::measure_fdatasync;
use super::load::Measurement;

/// Duration of a warm-up run of ZooKeeper, before the first round.
const WARM_UP_DURATION: Duration = Duration::from_secs(10);

/// Duration of the warm-up of a program that is compiled already.
pub(crate) const SHORT_WARM_UP: Duration = Duration::from_secs(1);

/// Number of operations after which a server is warm: a JVM compiles code only after a number of calls.
const WARM_UP_OPERATIONS: u64 = 20_000;

/// Maximum number of warm-up runs of a server.
const WARM_UP_RUNS_MAX: u32 = 6;

/// Duration of the disk measurement before each round.
const DISK_MEASUREMENT: Duration = Duration::from_millis(500);

/// Puts load on a service for the given duration.
pub(crate) trait Load: AsyncFnMut(Duration) -> Measurement {}

impl<T: AsyncFnMut(Duration) -> Measurement> Load for T {}

/// Medians over the runs of one server.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Medians {
    /// Operations per second.
    pub(crate) rate: f64,
    /// CPU time of the server per operation.
    pub(crate) cpu_us: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Comparison {
    pub(crate) quorate: Medians,
    pub(crate) zookeeper: Medians,
    /// Median duration of an `fdatasync`, measured before each round. Every write waits for at least one.
    pub(crate) fdatasync_ms: f64,
}

impl Comparison {
    /// Runs `plan.rounds` rounds, and prints the result of each run.
    pub(crate) async fn measure(
        name: &str,
        plan: &Plan,
        mut quorate: impl Load,
        mut zookeeper: impl Load,
    ) -> Comparison {
        let printed = |service: &str, run: Measurement| {
            println!("  {name}: {service} {:.2} µs CPU/op, {}", run.cpu_per_operation(), run.describe());
            run
        };
        quorate(SHORT_WARM_UP).await;
        warm_up(&mut zookeeper).await;
        let mut runs = <[Vec<Measurement>; 2]>::default();
        let mut disk = Vec::new();
        for _ in 0..plan.rounds {
            disk.push(measure_fdatasync(&plan.dir, DISK_MEASUREMENT) as f64 / 1000.0);
            runs[0].push(printed("Quorate", quorate(plan.duration).await));
            runs[1].push(printed("ZooKeeper", zookeeper(plan.duration).await));
        }
        let quorate = Medians::of(&runs[0]);
        let zookeeper = Medians::of(&runs[1]);
        Comparison { quorate, zookeeper, fdatasync_ms: median(disk) }
    }

    /// Returns ZooKeeper's CPU time per operation as a multiple of Quorate's.
    pub(crate) fn cpu_ratio(&self) -> f64 {
        self.zookeeper.cpu_us / self.quorate.cpu_us
    }

    /// Returns Quorate's operations per second as a multiple of ZooKeeper's.
    pub(crate) fn rate_ratio(&self) -> f64 {
        self.quorate.rate / self.zookeeper.rate
    }

    /// Formats the results.
    pub(crate) fn describe(&self) -> String {
        let Comparison { quorate, zookeeper, fdatasync_ms } = self;
        let quorate = quorate.describe();
        let zookeeper = zookeeper.describe();
        format!("Quorate {quorate}, ZooKeeper {zookeeper}; fdatasync p50 {fdatasync_ms:.2} ms")
    }
}

impl Medians {
    pub(crate) fn of(runs: &[Measurement]) -> Medians {
        let median_of = |value: &dyn Fn(&Measurement) -> f64| median(runs.iter().map(value).collect());
        let quantile_ms =
            |run: &Measurement, quantile| run.result.latencies.value_at_quantile(quantile) as f64 / 1000.0;
        Medians {
            rate: median_of(&|run| run.result.rate()),
            cpu_us: median_of(&Measurement::cpu_per_operation),
            p50_ms: median_of(&|run| quantile_ms(run, 0.5)),
            p99_ms: median_of(&|run| quantile_ms(run, 0.99)),
        }
    }

    pub(crate) fn describe(&self) -> String {
        let Medians { rate, cpu_us, p50_ms, p99_ms } = self;
        format!("{rate:.0} /s ({cpu_us:.2} µs CPU, p50 {p50_ms:.2} ms, p99 {p99_ms:.2} ms)")
    }
}

/// Runs `load` until the server is warm, and ignores the results.
pub(crate) async fn warm_up(load: &mut impl Load) {
    let mut operations = 0;
    for _ in 0..WARM_UP_RUNS_MAX {
        operations += load(WARM_UP_DURATION).await.result.operations;
        if operations >= WARM_UP_OPERATIONS {
            break;
        }
    }
}

pub(crate) fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
