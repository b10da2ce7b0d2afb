//! Tests of the choice of a server, when some are slow to connect.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::Client;
use crate::fake::FakeEnsemble;

/// Returns a client of servers 1 and 2, which take these times to accept a connection.
fn client(fake: &FakeEnsemble, delays_ms: [u64; 2]) -> Client {
    let servers = fake.clone();
    let builder = fake.builder().connector(move |address| {
        let (id, delay_ms) = if address == "server:1" { (1, delays_ms[0]) } else { (2, delays_ms[1]) };
        let servers = servers.clone();
        async move {
            sleep(Duration::from_millis(delay_ms)).await;
            servers.connect(id)
        }
    });
    builder.build()
}

async fn server_of(client: &Client, fake: &FakeEnsemble) -> u32 {
    client.set("/a", "1").await.unwrap();
    fake.state.lock().messages.last().unwrap().0
}

#[tokio::test(start_paused = true)]
async fn next_address_is_tried_while_the_first_attempt_goes_on() {
    for (frozen, delays_ms, server, took_ms) in [(1, [0, 0], 2, 250), (2, [1500, 0], 1, 1500)] {
        let (fake, began) = (FakeEnsemble::default(), Instant::now());
        fake.state.lock().frozen.extend([frozen]);
        assert_eq!(server_of(&client(&fake, delays_ms), &fake).await, server);
        assert!((took_ms..took_ms + 50).contains(&began.elapsed().as_millis()), "{:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn server_that_was_left_does_not_overtake_a_distant_one() {
    let fake = FakeEnsemble::default();
    let client = client(&fake, [600, 0]);
    assert_eq!(server_of(&client, &fake).await, 2);
    fake.cut_all();
    sleep(Duration::from_millis(1)).await;
    assert_eq!(server_of(&client, &fake).await, 1);
}
