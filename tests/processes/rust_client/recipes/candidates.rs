//! A `Candidate` stands again after each failure that can pass. These tests also use the library's server for tests.

use std::time::Duration;

use quorate_client::recipes::{Candidate, Fence};
use quorate_client::testing::TestServer;
use quorate_client::{Client, Error, Reason};
use quorate_tests::harness::{server_binary, wait};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

/// The fence, and the way to end the work. That is closed once the work is dropped.
type Term = (Fence, oneshot::Sender<Result<(), Error>>);

fn stand(client: &Client, timeout: Duration) -> (JoinHandle<Error>, mpsc::UnboundedReceiver<Term>) {
    let candidate = Candidate::new(client, "/leader").session_timeout(timeout);
    let (sender, terms) = mpsc::unbounded_channel();
    let lead = move |fence| {
        let (end, ended) = oneshot::channel();
        sender.send((fence, end)).unwrap();
        async { ended.await.unwrap() }
    };
    (tokio::spawn(async move { candidate.run(lead).await }), terms)
}

#[tokio::test]
async fn candidate_stands_again_until_its_work_fails() {
    let refusal = TestServer::start_program(server_binary(), &["--no-such-option"]).unwrap_err();
    assert!(refusal.to_string().contains("--no-such-option"), "{refusal}");
    let server = TestServer::start_program(server_binary(), &[]).unwrap();
    let (running, mut terms) = stand(&server.client(), super::TIMEOUT);
    let (first, mut work) = wait::on("a term", terms.recv()).await.unwrap();
    server.end_sessions().await.unwrap();
    wait::on("the end of the work", work.closed()).await;

    let (second, work) = wait::on("a term", terms.recv()).await.unwrap();
    assert!(second.token() > first.token());
    work.send(Ok(())).unwrap();
    let failure = Error::new(Reason::Internal, "the work has failed");
    wait::on("a term", terms.recv()).await.unwrap().1.send(Err(failure.clone())).unwrap();
    assert_eq!(running.await.unwrap(), failure);

    let invalid: Error = Candidate::new(&server.client(), "/a//b").run(async |_| Ok(())).await;
    assert_eq!(invalid.reason(), Reason::InvalidPath);
}

#[tokio::test]
async fn candidate_outlasts_its_session_in_an_outage() {
    let (mut ensemble, _) = super::start_ensemble().await;
    let (_running, mut terms) = stand(&super::client(&ensemble, 0), Duration::from_secs(3));
    let (first, mut work) = wait::on("a term", terms.recv()).await.unwrap();
    ensemble.kill(1);
    ensemble.kill(2);
    wait::on("the end of the work", work.closed()).await;
    ensemble.restart(1);
    assert!(wait::on("a term", terms.recv()).await.unwrap().0.token() > first.token());
}
