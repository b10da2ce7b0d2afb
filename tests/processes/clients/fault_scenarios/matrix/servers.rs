//! `Servers`: the ensemble of one run, with TLS, and an operator whom no fault hits.

use std::fs;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use quorate_client::{Client, Consistency, Reason};
use quorate_tests::harness::{CertificateAuthority, Ensemble, EnsembleOptions, FileKinds, WAIT_MAX};
use rcgen::SanType;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::combination::{Failure, Fault, Role};
use super::versions::Versions;

/// The znode that all applications cache. It has a number, which keeps growing.
pub(super) const TRUTH: &str = "/truth";
const TRUTH_INTERVAL: Duration = Duration::from_millis(500);

/// Between the servers of a slow ensemble. The leader answers after a round trip.
const SLOW_DELAY: Duration = Duration::from_millis(2_500);

pub(super) struct Servers {
    ensemble: Ensemble,
    fault: Fault,
    /// The server that the fault hits, or at which the applications begin.
    target: u8,
    pub(super) authority: CertificateAuthority,
    pub(super) operator: Client,
    /// For each number of the truth, when it was replaced.
    replaced_at: Arc<Mutex<Vec<Instant>>>,
    _writer: JoinSet<()>,
}

impl Servers {
    pub(super) async fn start(fault: Fault, versions: &Versions) -> Servers {
        let authority = CertificateAuthority::new();
        // The file for nginx expects this name of the servers.
        let internal = SanType::DnsName("quorate.internal".try_into().unwrap());
        let files = authority.issue_with("127.0.0.1", |certificate| certificate.subject_alt_names.push(internal));
        let both = [&files.cert, &files.key].map(|file| fs::read(file).unwrap()).concat();
        fs::write(authority.dir().join("proxy.pem"), both).unwrap();
        let mut arguments =
            vec![format!("--tls-cert={}", files.cert.display()), format!("--tls-key={}", files.key.display())];
        if fault == Fault::SlowEnsemble {
            arguments.extend(["--sync-limit-ms=30000", "--init-limit-ms=60000"].map(str::to_owned));
        }
        let ensemble = Ensemble::start_with(EnsembleOptions {
            arguments,
            program: versions.server(),
            ca: Some(authority.ca()),
            allows_faults: true,
            is_impatient: matches!(fault, Fault::Server(..)),
            ..EnsembleOptions::default()
        });
        ensemble.wait_until_serving(&[1, 2, 3]).await;
        let leader = ensemble.leader().await;
        let target = match fault {
            Fault::Server(Role::Leader, _) | Fault::SlowEnsemble => leader,
            _ => ensemble.others(leader)[0],
        };
        let reached = if fault == Fault::SlowEnsemble { vec![leader] } else { ensemble.others(target) };
        let operator = ensemble.client(&reached).request_timeout(WAIT_MAX).build();
        operator.create(TRUTH, "0").await.unwrap();
        let replaced_at = Arc::default();
        let mut writer = JoinSet::new();
        writer.spawn(change_truth(operator.clone(), Arc::clone(&replaced_at)));
        Servers { ensemble, fault, target, authority, operator, replaced_at, _writer: writer }
    }

    /// Three addresses of an API, beginning with that of the target. In a slow ensemble all lead to the leader,
    /// because the followers are twice as slow.
    pub(super) fn addresses(&self, api: &str) -> [&str; 3] {
        let others = self.ensemble.others(self.target);
        let ids = match self.fault {
            Fault::SlowEnsemble => [self.target; 3],
            _ => [self.target, others[0], others[1]],
        };
        ids.map(|id| self.ensemble.server(id).address(api))
    }

    pub(super) fn begin_fault(&mut self) {
        match self.fault {
            Fault::Server(_, Failure::Killed) => self.ensemble.kill(self.target),
            Fault::Server(_, Failure::Frozen) => self.ensemble.server(self.target).pause(),
            Fault::Server(_, Failure::CutOff) => self.ensemble.network().isolate(self.target),
            Fault::Server(_, Failure::DiskHangs) => self.ensemble.server(self.target).faults().hang(FileKinds::ALL),
            Fault::SlowEnsemble => {
                for follower in self.ensemble.others(self.target) {
                    self.ensemble.network().slow_down(self.target, follower, SLOW_DELAY);
                    self.ensemble.network().slow_down(follower, self.target, SLOW_DELAY);
                }
            }
            Fault::None | Fault::ClientPaused | Fault::ClientFrozen => {}
        }
    }

    pub(super) fn speed_up(&self) {
        self.ensemble.network().heal();
    }

    /// For how long this content of the truth has been out of date.
    pub(super) fn age_of(&self, content: &str) -> Duration {
        let number: usize = content.parse().unwrap();
        self.replaced_at.lock().unwrap().get(number).map_or(Duration::ZERO, Instant::elapsed)
    }

    /// The names of a znode's children, in the order of their sequence numbers.
    pub(super) async fn queue(&self, path: &str) -> Vec<String> {
        let children = match self.operator.children(path).consistency(Consistency::Linearizable).await {
            Ok(listed) => listed.children,
            // The directory of a lock goes with its last contender.
            Err(error) if error.reason() == Reason::NoNode => Vec::new(),
            Err(error) => panic!("{error}"),
        };
        let mut names: Vec<String> = children.into_iter().map(|child| child.name).collect();
        names.sort_by_key(|name| name[name.len() - 10..].to_owned());
        names
    }

    /// The number of requests that the target has received.
    pub(super) fn requests(&self) -> u64 {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--noproxy", "*", "--cacert"]).arg(self.authority.ca());
        let output = curl.arg(format!("https://{}/metrics", self.addresses("http")[0])).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let metrics = String::from_utf8(output.stdout).unwrap();
        let counters = metrics.lines().filter(|line| line.starts_with("quorate_requests_total"));
        counters.map(|line| line.split_once(' ').unwrap().1.parse::<u64>().unwrap()).sum()
    }
}

async fn change_truth(operator: Client, replaced_at: Arc<Mutex<Vec<Instant>>>) {
    for number in 1_u64.. {
        sleep(TRUTH_INTERVAL).await;
        operator.set(TRUTH, number.to_string()).await.unwrap();
        replaced_at.lock().unwrap().push(Instant::now());
    }
}
