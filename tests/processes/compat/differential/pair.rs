//! `Pair`: runs sequences on two servers, and shrinks the sequences for which the servers differ.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};

use super::compare::{Comparison, describe};
use super::observation::Observation;
use super::run::Run;
use super::step::{Action, Step};

pub(super) struct Pair {
    zookeeper: SocketAddr,
    quorate: SocketAddr,
    /// Number of runs so far, from which each run gets its own path.
    runs: AtomicU64,
}

impl Pair {
    pub(super) fn new(zookeeper: SocketAddr, quorate: SocketAddr) -> Pair {
        Pair { zookeeper, quorate, runs: AtomicU64::new(0) }
    }

    async fn run(&self, steps: &[Step]) -> [Vec<Vec<Observation>>; 2] {
        let number = self.runs.fetch_add(1, Ordering::Relaxed);
        tokio::join!(Run::execute(steps, self.zookeeper, number), Run::execute(steps, self.quorate, number)).into()
    }

    pub(super) async fn compare(&self, steps: &[Step]) -> Comparison {
        let [zookeeper, quorate] = self.run(steps).await;
        Comparison::of(steps, &zookeeper, &quorate)
    }

    /// Compares the servers, and formats the steps up to the first unknown difference.
    pub(super) async fn describe(&self, steps: &[Step]) -> (Comparison, String) {
        let [zookeeper, quorate] = self.run(steps).await;
        let comparison = Comparison::of(steps, &zookeeper, &quorate);
        let last = comparison.first_difference.as_ref().map_or(steps.len() - 1, |(index, _)| *index);
        (comparison, describe(steps, &zookeeper, &quorate, last))
    }

    /// Returns the index of the step with the first difference, if the difference is of this kind.
    async fn find_difference(&self, steps: &[Step], kind: &str) -> Option<usize> {
        self.compare(steps).await.first_difference.filter(|(_, found)| found == kind).map(|(index, _)| index)
    }

    /// Removes steps that are not needed for this kind of difference, and formats the rest.
    pub(super) async fn shrink(&self, steps: &[Step], kind: &str) -> String {
        let mut steps = steps.to_vec();
        let mut length = steps.len();
        while length > 0 {
            let mut start = 0;
            while start < steps.len() && steps.len() > length {
                let end = (start + length).min(steps.len());
                let fewer = [&steps[..start], &steps[end..]].concat();
                if let Some(last) = self.find_difference(&fewer, kind).await {
                    steps = fewer;
                    steps.truncate(last + 1);
                } else {
                    start = end;
                }
            }
            length /= 2;
        }
        // Removes requests from steps that send several. At least one request remains.
        for index in 0..steps.len() {
            let mut request = 0;
            while let Action::Send(requests) = &steps[index].action
                && requests.len() > request.max(1)
            {
                let mut requests = requests.clone();
                requests.remove(request);
                let mut fewer = steps.clone();
                fewer[index].action = Action::Send(requests);
                if self.find_difference(&fewer, kind).await.is_some() {
                    steps = fewer;
                } else {
                    request += 1;
                }
            }
        }
        self.describe(&steps).await.1
    }
}
