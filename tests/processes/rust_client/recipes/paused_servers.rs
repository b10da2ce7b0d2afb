//! Paused servers: their connections stay open, so clients can detect the pause only by missing responses.

use std::time::Duration;

use quorate_client::recipes::Lock;
use quorate_tests::harness::strict;

use super::{start_ensemble, start_impatient_ensemble};

#[tokio::test]
async fn strict_lock_is_held_while_the_server_of_its_session_is_paused() {
    let session_timeout = Duration::from_secs(if strict::is_on() { 3 } else { 10 });
    let (ensemble, leader) = start_impatient_ensemble().await;
    let [paused, other] = ensemble.others(leader)[..] else { panic!("three servers") };
    let session = ensemble.client(&[paused, other, leader]).build().open_session(session_timeout).await.unwrap();
    let guard = Lock::new(&session, "/lock").acquire().await.unwrap();
    assert_eq!(session.last_header().unwrap().server_id, u32::from(paused));
    ensemble.server(paused).pause();
    // The session moves to another server before its timeout.
    let lost = tokio::time::timeout(session_timeout + Duration::from_millis(1_500), guard.lost()).await;
    assert!(lost.is_err(), "{lost:?}");
    guard.release().await.unwrap();
}

#[tokio::test]
async fn calls_move_from_a_paused_server_to_another_server() {
    let (ensemble, leader) = start_ensemble().await;
    let [paused, other] = ensemble.others(leader)[..] else { panic!("three servers") };
    let client = || ensemble.client(&[paused, other, leader]).build();
    let connected = client();
    connected.create("/a", "").await.unwrap();
    ensemble.server(paused).pause();
    for client in [connected, client()] {
        client.get("/a").await.unwrap();
        client.set("/a", "").await.unwrap();
        assert_ne!(client.last_header().unwrap().server_id, u32::from(paused));
    }
}
