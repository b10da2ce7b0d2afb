//! `ContinuousWriter`: writes again and again, to measure how long writes are interrupted.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use quorate_proto::v1;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use tokio::sync::oneshot;
use tonic::transport::{Channel, Endpoint};

use super::outage;

/// Delay after a failed write or connection attempt. Short, because it adds to the measured gaps.
const RETRY_DELAY: Duration = Duration::from_millis(1);

/// Timeout of a connection attempt, and of a write. After a write has timed out, the writer opens a new connection.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3);

/// Writes through one server, one write at a time. It has a thread of its own, because a test blocks its thread while it
/// starts or stops a server.
pub struct ContinuousWriter {
    stop: Arc<AtomicBool>,
    writing: oneshot::Receiver<Vec<Instant>>,
}

impl ContinuousWriter {
    /// Starts writing to `path` through the gRPC API at `address`.
    #[must_use]
    pub fn start(address: &str, path: &str) -> ContinuousWriter {
        ContinuousWriter::with_pause(address, path, Duration::ZERO)
    }

    /// Starts a writer that pauses after each acknowledged write.
    #[must_use]
    pub fn with_pause(address: &str, path: &str, pause: Duration) -> ContinuousWriter {
        let stop = Arc::new(AtomicBool::new(false));
        let writer = write(format!("http://{address}"), path.to_owned(), pause, Arc::clone(&stop));
        let (mut result, writing) = oneshot::channel();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts");
        std::thread::spawn(move || {
            runtime.block_on(async {
                tokio::select! {
                    acknowledged = writer => drop(result.send(acknowledged)),
                    () = result.closed() => {}
                }
            });
        });
        ContinuousWriter { stop, writing }
    }

    /// Stops the writer. Returns the times at which writes were acknowledged.
    ///
    /// # Panics
    /// If a write has failed with an error that no outage explains.
    pub async fn stop(self) -> Vec<Instant> {
        self.stop.store(true, Ordering::SeqCst);
        self.writing.await.expect("the writer does not fail")
    }
}

/// The longest time within `from..to` without an acknowledged write.
#[must_use]
pub fn longest_gap(acknowledged: &[Instant], from: Instant, to: Instant) -> Duration {
    let within = acknowledged.iter().copied().filter(|at| (from..to).contains(at));
    let moments: Vec<Instant> = [from].into_iter().chain(within).chain([to]).collect();
    moments.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
}

async fn write(address: String, path: String, pause: Duration, stop: Arc<AtomicBool>) -> Vec<Instant> {
    let mut acknowledged = Vec::new();
    let mut connection = None;
    while !stop.load(Ordering::SeqCst) {
        let client = match &mut connection {
            Some(client) => client,
            None => match connect(&address).await {
                Some(client) => connection.insert(client),
                None => {
                    tokio::time::sleep(RETRY_DELAY).await;
                    continue;
                }
            },
        };
        let request =
            v1::SetDataRequest { path: path.clone(), data: Some("pulse".into()), upsert: true, ..Default::default() };
        match tokio::time::timeout(WRITE_TIMEOUT, client.set_data(request)).await {
            Ok(Ok(_)) => {
                acknowledged.push(Instant::now());
                // Even a sleep of no time waits for the next millisecond.
                if !pause.is_zero() {
                    tokio::time::sleep(pause).await;
                }
            }
            Ok(Err(status)) => {
                outage::expect(&status.into(), &[]);
                tokio::time::sleep(RETRY_DELAY).await;
            }
            Err(_) => connection = None,
        }
    }
    acknowledged
}

async fn connect(address: &str) -> Option<ZnodeServiceClient<Channel>> {
    let endpoint = Endpoint::from_shared(address.to_owned()).expect("an address is a URI");
    endpoint.connect_timeout(WRITE_TIMEOUT).connect().await.ok().map(ZnodeServiceClient::new)
}
