//! Tests of servers that are far apart, or whose network is thin or stands still.

use quorate_fixtures::authority::Authority;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::*;

/// Starts a proxy that holds each piece of 8 KiB for a delay. Nothing passes while the delay is `None`.
pub(super) async fn proxy(to: SocketAddr, delay_ms: u64) -> (String, watch::Sender<Option<u64>>) {
    async fn copy(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, mut delay: watch::Receiver<Option<u64>>) {
        let mut piece = [0; 8 * 1024];
        while let Ok(bytes @ 1..) = from.read(&mut piece).await
            && let Ok(Some(ms)) = delay.wait_for(Option::is_some).await.map(|ms| *ms)
        {
            sleep(Duration::from_millis(ms)).await;
            let _ = to.write_all(&piece[..bytes]).await;
        }
    }
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (control, delay) = watch::channel(Some(delay_ms));
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((caller, _)) = listener.accept().await {
            let streams = [caller, TcpStream::connect(to).await.unwrap()];
            streams.iter().for_each(|stream| stream.set_nodelay(true).unwrap());
            let [caller, callee] = streams.map(TcpStream::into_split);
            tokio::spawn(copy(caller.0, callee.1, delay.clone()));
            tokio::spawn(copy(callee.0, caller.1, delay.clone()));
        }
    });
    (address, control)
}

/// Starts server 1 with `timing`, and server 2.
async fn pair(timing: Timing, authority: Option<&Authority>) -> (TestServer, TestServer) {
    let tls = || authority.map(|authority| tls::files(authority, "127.0.0.1", authority));
    let first = TestServer::start_with(1, Setup { timing, tls: tls(), ..Setup::default() }).await;
    (first, TestServer::start_with(2, Setup { tls: tls(), ..Setup::default() }).await)
}

#[tokio::test]
async fn bytes_of_a_slow_message_are_reported_and_small_messages_cause_no_reports() {
    for authority in [None, Some(&Authority::new())] {
        let (learner, leader) = pair(LONG_TIMEOUTS, authority).await;
        let (address, delay) = proxy(leader.address, 0).await;
        learner.set_addresses(&[(2, address)]);
        learner.carry_out([PeerOutput::Dial { to: leader.id }]);
        let at_learner = learner.sink.connected(Origin::Dialed).await;
        let at_leader = leader.sink.connected(Origin::Accepted).await;
        delay.send_replace(Some(2 * Input::ARRIVING_MS));
        leader.send(at_leader, [ping(1)]);
        assert_eq!(learner.sink.message().await, ping(1));
        assert_eq!(*learner.sink.measurements.lock(), []);

        delay.send_replace(Some(5));
        let large = Message::ToLearner { epoch: Epoch(1), payload: vec![3; 200_000].into() };
        let began = Instant::now();
        leader.send(at_leader, [large.clone()]);
        assert_eq!(learner.sink.message().await, large);
        let reports = learner.sink.measurements.lock().clone();
        assert!(reports.iter().all(|report| *report == (0, Input::Arriving(at_learner))), "{reports:?}");
        let reports_max = 1 + began.elapsed().as_millis() as u64 / Input::ARRIVING_MS;
        assert!((2..=reports_max).contains(&(reports.len() as u64)), "{} reports", reports.len());
    }
}

#[tokio::test]
async fn link_to_a_server_beyond_the_dial_limit_comes_up_and_its_round_trip_is_reported() {
    let timing = Timing { dial: Duration::from_millis(50), ..LONG_TIMEOUTS };
    let (near, far) = pair(timing, Some(&Authority::new())).await;
    let (address, _delay) = proxy(far.address, 60).await;
    near.carry_out([PeerOutput::MembersChanged(members(&[(2, address)]))]);
    assert_eq!(near.sink.next().await, Input::LinkDown(far.id));
    assert_eq!(near.sink.next().await, Input::LinkUp(far.id));
    assert!(matches!(near.sink.measurements.lock()[0], (0, Input::RoundTrip { .. })), "before the link is up");
    while !matches!(near.sink.measurements.lock().last(), Some((_, Input::RoundTrip { ms: 120.., .. }))) {
        tokio::time::timeout(TIMEOUT, near.sink.pushed.notified()).await.expect("a ping shows the distance");
    }
}

#[tokio::test]
async fn link_waits_longer_after_a_false_alarm() {
    let keepalive = Duration::from_millis(100);
    let (first, second) = pair(Timing { keepalive, ..LONG_TIMEOUTS }, None).await;
    let (address, delay) = proxy(second.address, 0).await;
    first.carry_out([PeerOutput::MembersChanged(members(&[(2, address)]))]);
    assert_eq!(first.sink.next().await, Input::LinkUp(second.id));
    let stand_still = async || {
        let began = Instant::now();
        delay.send_replace(None);
        assert_eq!(first.sink.next().await, Input::LinkDown(second.id));
        let noticed = began.elapsed();
        delay.send_replace(Some(0));
        assert_eq!(first.sink.next().await, Input::LinkUp(second.id));
        (noticed, began.elapsed())
    };
    let (_, outage) = stand_still().await;
    let (noticed, _) = stand_still().await;
    // On a busy machine, the first standstill may have been too long for a false alarm.
    assert!(noticed >= 5 * keepalive || outage >= 11 * keepalive, "{noticed:?} after an outage of {outage:?}");
}

#[tokio::test]
async fn bytes_of_a_session_keep_the_link_up_for_a_limited_time() {
    let keepalive = Duration::from_millis(30);
    let (leader, learner) = pair(Timing { keepalive, ..LONG_TIMEOUTS }, None).await;
    let (at_learner, _) = connect(&learner, &leader).await;
    let (address, delay) = proxy(learner.address, 0).await;
    leader.carry_out([PeerOutput::MembersChanged(members(&[(2, address)]))]);
    leader.sink.until_input(&Input::LinkUp(learner.id)).await;
    let began = Instant::now();
    delay.send_replace(None);
    let writing = async {
        loop {
            learner.send(at_learner, [Message::ToLeader { epoch: Epoch(1), payload: vec![1].into() }]);
            sleep(keepalive / 4).await;
        }
    };
    let down = Input::LinkDown(learner.id);
    tokio::select! {
        () = writing => {}
        () = leader.sink.until_input(&down) => assert!(began.elapsed() >= 10 * keepalive, "{:?}", began.elapsed()),
    }
}
