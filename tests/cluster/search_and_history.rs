//! Searches and histories give the same results as a model, in large trees, across pages, and after a restart.

use std::collections::BTreeMap;

use futures_util::TryStreamExt as _;
use quorate_client::{Client, EventKind, Reason};
use quorate_storage::sim::Rng;
use quorate_tests::harness::{Server, WAIT_MAX};

fn client(server: &Server) -> Client {
    Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build()
}

#[tokio::test]
async fn search_finds_what_a_model_finds_in_one_state() {
    let server = Server::start();
    let client = client(&server);
    let mut rng = Rng::new(1);
    let mut word = |length| -> String { (0..length).map(|_| ['a', 'B', 'b', 'ü'][rng.below(4) as usize]).collect() };
    let mut model = BTreeMap::new();
    client.create("/t", "").await.unwrap();
    // More znodes than a server examines in one turn.
    for batch in 0..20 {
        let znodes: Vec<_> = (0..1_000).map(|at| (format!("/t/{batch:02}{at:03}{}", word(6)), word(12))).collect();
        let multi =
            znodes.iter().fold(client.multi(), |multi, (path, data)| multi.add(client.create(path, data.clone())));
        multi.await.unwrap();
        model.extend(znodes);
    }
    for text in ["abüab", "üüüüüü", "missing"] {
        let matches = client.search("/t", text).limit(20_000).await.unwrap();
        let late = client.create(format!("/t/late{text}"), "").await.unwrap();
        let found: Vec<_> = matches.map_ok(|found| (found.path, found.excerpt.is_some())).try_collect().await.unwrap();
        let has_text = |other: &str| other.to_ascii_lowercase().contains(text);
        let expected = model.iter().filter(|(path, data)| has_text(path) || has_text(data));
        let expected: Vec<_> = expected.map(|(path, data)| (path.clone(), has_text(data))).collect();
        assert_eq!((found.is_empty(), found), (text == "missing", expected), "{text}");
        client.delete(late.path).await.unwrap();
    }
    let refused = client.search("/", "x".repeat(1_025)).await.map(drop).unwrap_err();
    assert_eq!(refused.reason(), Reason::BadArguments);
}

/// The kinds and values of all changes of `/a`, read in pages.
async fn history(client: &Client) -> Vec<(EventKind, Option<bytes::Bytes>)> {
    let mut page = client.history("/a").limit(7).await.unwrap();
    let mut changes = Vec::new();
    loop {
        assert!(page.changes.len() <= 8, "a page ends with the txn that fills it");
        changes.extend(page.changes.into_iter().map(|change| (change.kind, change.data)));
        let Some(zxid) = page.next_before else { return changes };
        page = client.history("/a").limit(7).before(zxid).await.unwrap();
    }
}

#[tokio::test]
async fn pages_of_a_history_have_each_change_once() {
    let mut server = Server::start();
    let client = client(&server);
    let mut expected = Vec::new();
    for round in 0..30 {
        let [first, second] = ["first", "second"].map(|name| format!("{name} {round}"));
        client.multi().add(client.create("/a", first.clone())).add(client.set("/a", second.clone())).await.unwrap();
        // These fill several segments of the history.
        client.create(format!("/other{round}"), vec![0; 50_000]).await.unwrap();
        client.delete("/a").await.unwrap();
        let written = [(EventKind::Created, Some(first.into())), (EventKind::Changed, Some(second.into()))];
        expected.extend(written.into_iter().chain([(EventKind::Deleted, None)]));
    }
    expected.reverse();
    assert_eq!(history(&client).await, expected);
    server.kill();
    server.restart();
    assert_eq!(history(&self::client(&server)).await, expected, "the log brings the history back");
}
