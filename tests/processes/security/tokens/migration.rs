//! An ensemble without authentication starts to require tokens, and its clients continue.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use http::StatusCode;
use quorate_tests::harness::{Ensemble, EnsembleOptions, WAIT_MAX, wait};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::issuer::{Issuer, SCOPES};
use super::{get, request_metrics, wait_for_status};

const SERVERS: [u8; 3] = [1, 2, 3];

/// A client that writes until it is stopped. The test fails with its first failed write.
struct Writer {
    stop: Arc<AtomicBool>,
    /// Number of acknowledged writes.
    writes: Arc<AtomicU64>,
    task: JoinHandle<()>,
}

impl Writer {
    fn start(ensemble: &Ensemble, path: &'static str, token: Option<&str>) -> Writer {
        let builder = ensemble.client(&SERVERS).request_timeout(WAIT_MAX);
        let client = match token {
            Some(token) => builder.token(token).allow_token_without_tls().build(),
            None => builder.build(),
        };
        let stop = Arc::new(AtomicBool::new(false));
        let writes = Arc::new(AtomicU64::new(0));
        let is_stopped = Arc::clone(&stop);
        let count = Arc::clone(&writes);
        let task = tokio::spawn(async move {
            while !is_stopped.load(Ordering::Relaxed) {
                client.set(path, "x").upsert().await.expect("no write fails");
                count.fetch_add(1, Ordering::Relaxed);
                sleep(Duration::from_millis(5)).await;
            }
        });
        Writer { stop, writes, task }
    }

    /// Waits for some more writes.
    async fn wait_for_progress(&self) {
        let before = self.writes.load(Ordering::Relaxed);
        wait::until("more writes", async || {
            assert!(!self.task.is_finished(), "a write has failed");
            self.writes.load(Ordering::Relaxed) >= before + 10
        })
        .await;
    }

    async fn stop(self) {
        self.stop.store(true, Ordering::Relaxed);
        self.task.await.expect("no write has failed");
    }
}

/// Restarts a server on another thread, so that the clients continue meanwhile.
async fn restart(mut ensemble: Ensemble, id: u8) -> Ensemble {
    let restarting = tokio::task::spawn_blocking(move || {
        ensemble.stop(id);
        ensemble.restart(id);
        ensemble
    });
    let ensemble = restarting.await.unwrap();
    ensemble.wait_until_serving(&SERVERS).await;
    ensemble
}

/// Returns the number of calls, and of open streams, without credentials.
async fn count_anonymous(ensemble: &Ensemble, token: &str) -> [u64; 2] {
    let mut sums = [0; 2];
    for id in SERVERS {
        let response = get(&ensemble.server(id).rest(), "/metrics", Some(token)).await;
        let metrics = String::from_utf8(response.body.to_vec()).unwrap();
        for (sum, name) in sums.iter_mut().zip(["quorate_callers_total", "quorate_caller_streams"]) {
            let sample = format!("{name}{{proof=\"none\"}} ");
            let value = metrics.lines().find_map(|line| line.strip_prefix(&sample));
            *sum += value.unwrap_or_else(|| panic!("{sample} is missing in {metrics}")).parse::<u64>().unwrap();
        }
    }
    sums
}

#[tokio::test]
async fn no_request_fails_when_an_ensemble_starts_to_require_tokens() {
    let issuer = Issuer::new(&SCOPES);
    let token = issuer.token(&SCOPES[..2]);
    let operator = issuer.token(&["cluster:read"]);
    let dir = tempfile::tempdir().unwrap();
    let config = dir.path().join("quorate.toml");
    fs::write(&config, "log = \"debug\"\n").unwrap();
    let arguments = vec!["--config".to_owned(), config.to_str().unwrap().to_owned()];
    let mut ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&SERVERS).await;
    let with_token = Writer::start(&ensemble, "/with-token", Some(&token));
    let without_token = Writer::start(&ensemble, "/without-token", None);
    without_token.wait_for_progress().await;

    // 1. The servers get an auth file that still permits everything to anonymous callers.
    fs::write(&config, format!("log = \"debug\"\nauth = {:?}\n", issuer.auth_file())).unwrap();
    for id in SERVERS {
        ensemble = restart(ensemble, id).await;
    }
    without_token.wait_for_progress().await;
    assert!(count_anonymous(&ensemble, &operator).await[1] > 0, "the metrics miss the client without a token");

    // 2. The other client gets a token, too.
    let replacement = Writer::start(&ensemble, "/without-token", Some(&token));
    replacement.wait_for_progress().await;
    without_token.stop().await;

    // 3. The metrics show that no caller without credentials is left.
    wait::until("all callers to have a token", async || {
        let [calls, _] = count_anonymous(&ensemble, &operator).await;
        replacement.wait_for_progress().await;
        count_anonymous(&ensemble, &operator).await == [calls, 0]
    })
    .await;

    // 4. Anonymous callers lose their scopes, without a restart. First, a request to each server opens a Channel for
    // anonymous callers, which must lose its scopes, too.
    for id in SERVERS {
        let response = get(&ensemble.server(id).rest(), "/v1/znodes/with-token", None).await;
        assert_eq!(response.status, StatusCode::OK, "{response:?}");
    }
    issuer.permit_anonymous(&[]);
    for id in SERVERS {
        let rest = ensemble.server(id).rest();
        wait_for_status(&rest, "/v1/znodes/with-token", None, StatusCode::UNAUTHORIZED).await;
    }
    for writer in [with_token, replacement] {
        writer.wait_for_progress().await;
        writer.stop().await;
    }
    for id in SERVERS {
        request_metrics(ensemble.server(id), &issuer).await;
    }
}
