//! Tests of the choice of a server, when some are slow to connect.

use std::sync::OnceLock;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::fake::FakeEnsemble;
use crate::{Builder, Client};

/// Servers 1 and 2 take these times to accept a connection. The address that is tried first is that of server 1.
fn builder(fake: &FakeEnsemble, delays_ms: [u64; 2]) -> Builder {
    let servers = fake.clone();
    let first = OnceLock::new();
    Client::builder().addresses(["a:1", "b:1"]).connector(move |address| {
        let is_first = first.get_or_init(|| address.to_owned()).as_str() == address;
        let (id, delay_ms) = if is_first { (1, delays_ms[0]) } else { (2, delays_ms[1]) };
        let servers = servers.clone();
        async move {
            sleep(Duration::from_millis(delay_ms)).await;
            servers.connect(id)
        }
    })
}

async fn server_of(client: &Client, fake: &FakeEnsemble) -> u32 {
    client.set("/a", "1").await.unwrap();
    fake.state.lock().messages.last().unwrap().0
}

#[tokio::test(start_paused = true)]
async fn next_address_is_tried_while_the_first_attempt_goes_on() {
    for (frozen, delays_ms, server, took_ms) in [(1, [0, 0], 2, 250), (2, [1500, 0], 1, 1500)] {
        let fake = FakeEnsemble::default();
        let began = Instant::now();
        fake.state.lock().frozen.extend([frozen]);
        assert_eq!(server_of(&builder(&fake, delays_ms).build(), &fake).await, server);
        assert!((took_ms..took_ms + 50).contains(&began.elapsed().as_millis()), "{:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn no_address_overtakes_another_in_a_given_order() {
    let fake = FakeEnsemble::default();
    assert_eq!(server_of(&builder(&fake, [1500, 0]).in_order().build(), &fake).await, 1);
}

#[tokio::test(start_paused = true)]
async fn server_that_was_left_does_not_overtake_a_distant_one() {
    let fake = FakeEnsemble::default();
    let client = builder(&fake, [600, 0]).build();
    assert_eq!(server_of(&client, &fake).await, 2);
    fake.cut_all();
    sleep(Duration::from_millis(1)).await;
    assert_eq!(server_of(&client, &fake).await, 1);
}
