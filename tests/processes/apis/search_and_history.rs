//! Searches and histories give the same results as a model, in large trees, across pages, and after a restart.

use std::collections::BTreeMap;

use futures_util::TryStreamExt as _;
use quorate_client::{Acl, Client, Event, EventKind, Reason};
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

/// All changes at and below `/a` with their times, and the length of each page.
async fn subtree_history(client: &Client) -> (Vec<(Event, i64)>, Vec<usize>) {
    let request = || client.history("/a").recursive(true).limit(1_000);
    let mut page = request().await.unwrap();
    let mut changes = Vec::new();
    let mut lengths = Vec::new();
    loop {
        lengths.push(page.changes.len());
        changes.extend(page.changes.into_iter().zip(page.times_ms));
        let Some(zxid) = page.next_before else { return (changes, lengths) };
        page = request().before(zxid).before_index(page.next_before_index).await.unwrap();
    }
}

#[tokio::test]
async fn large_txns_of_a_deleted_subtree_come_in_bounded_pages() {
    let mut server = Server::start();
    let client = client(&server);
    let paths = ["/a".to_owned(), "/ab".to_owned()].into_iter().chain((0..1_500).map(|at| format!("/a/{at}")));
    paths.fold(client.multi(), |multi, path| multi.add(client.create(path, "x"))).await.unwrap();
    let before = client.create("/before", "").await.unwrap().stat.ctime_ms;
    client.delete("/a").recursive(10_000).await.unwrap();
    let after = client.create("/after", "").await.unwrap().stat.ctime_ms;
    let (changes, lengths) = subtree_history(&client).await;
    assert_eq!(lengths, [1_000, 1_000, 1_000, 2]);
    assert!(changes.is_sorted_by(|(newer, _), (older, _)| (newer.zxid, newer.index) > (older.zxid, older.index)));
    let (deleted, created) = changes.split_at(1_501);
    assert!(deleted.iter().all(|(change, ms)| change.kind == EventKind::Deleted && (before..=after).contains(ms)));
    assert!(created.iter().all(|(change, ms)| change.kind == EventKind::Created && change.stat.ctime_ms == *ms));

    server.kill();
    server.restart();
    let client = self::client(&server);
    assert_eq!(subtree_history(&client).await.0, changes, "the log brings the times back");
    for path in ["/a", "/a/b", "/a/c"] {
        client.create(path, vec![0; 600_000]).await.unwrap();
    }
    client.delete("/a").recursive(10_000).await.unwrap();
    assert_eq!(subtree_history(&client).await.1[..3], [2, 2, 2], "a page ends at 1 MiB");
}

#[tokio::test]
async fn history_of_a_subtree_hides_what_the_caller_may_not_read() {
    let server = Server::start();
    let client = client(&server);
    let acl = |text: &str| text.parse::<Acl>().unwrap();
    let unreadable = || acl("world:anyone:cdwa");
    for path in ["/a", "/a/closed", "/a/closed/name", "/a/closed/name/deep"] {
        client.create(path, "").await.unwrap();
    }
    client.set_acl("/a/closed", unreadable()).await.unwrap();
    client.create("/a/gone", "").acl(unreadable()).await.unwrap();
    client.create("/a/gone/name", "").await.unwrap();
    client.multi().add(client.delete("/a/gone/name")).add(client.delete("/a/gone")).await.unwrap();
    // Checking these takes more work than a server does for one page.
    let long = acl(&Vec::from_iter((0..128).map(|at| format!("ip:10.0.0.{at}:r"))).join(","));
    for open in ["/a/x", "/a/y"] {
        let hidden = (0..300).map(|at| client.create(format!("{open}{at}"), "").acl(long.clone()));
        hidden.fold(client.multi().add(client.create(open, "")), |multi, create| multi.add(create)).await.unwrap();
    }
    let (changes, lengths) = subtree_history(&client).await;
    assert_eq!(Vec::from_iter(changes.iter().map(|(change, _)| &change.path)), ["/a/y", "/a/x", "/a"]);
    assert_eq!(lengths, [1, 2]);
}

#[tokio::test]
async fn deleted_private_znodes_hide_their_past_on_every_page() {
    let mut server = Server::start();
    let client = client(&server);
    for path in ["/a", "/a/dir", "/a/dir/sub", "/a/dir/sub/name", "/a/leaf", "/a/dirt"] {
        client.create(path, "old").await.unwrap();
    }
    for (path, acl) in [("/a/dir", "world:anyone:cdwa"), ("/a/leaf", "world:anyone:a"), ("/a/dirt", "world:anyone:r")] {
        client.set_acl(path, acl.parse().unwrap()).await.unwrap();
    }
    let deleted = ["/a/dir/sub/name", "/a/dir/sub", "/a/dirt", "/a/dir", "/a/leaf"];
    deleted.iter().fold(client.multi(), |multi, path| multi.add(client.delete(*path))).await.unwrap();
    client.create("/a/dir", "new").await.unwrap();
    let cases: [(_, _, &[&str]); 4] = [
        ("/a", true, &["/a/dir", "/a/dirt", "/a/dirt", "/a"]),
        ("/a/dir", true, &["/a/dir"]),
        ("/a/leaf", false, &[]),
        // As in the tree, an open znode is readable for a caller who knows its path.
        ("/a/dir/sub/name", true, &["/a/dir/sub/name"; 2]),
    ];
    for limit in [1, 100] {
        let client = self::client(&server);
        for (top, recursive, expected) in cases {
            let request = || client.history(top).recursive(recursive).limit(limit);
            let mut page = request().await.unwrap();
            let mut paths = Vec::new();
            loop {
                paths.extend(page.changes.into_iter().map(|change| change.path));
                let Some(zxid) = page.next_before else { break };
                page = request().before(zxid).before_index(page.next_before_index).await.unwrap();
            }
            assert_eq!(paths, expected, "{top} in pages of {limit}");
        }
        server.kill();
        server.restart();
    }
}

#[tokio::test]
async fn history_ends_where_newer_private_deletions_are_too_much_work() {
    let server = Server::start();
    let client = client(&server);
    let zxid = client.create("/a", "").await.unwrap().stat.czxid + 1;
    let long: Acl = Vec::from_iter((0..128).map(|at| format!("ip:10.0.0.{at}:r"))).join(",").parse().unwrap();
    for batch in 0..20 {
        let paths = (0..100).map(|at| format!("/a/{batch}-{at}"));
        let multi = paths.fold(client.multi(), |multi, path| {
            multi.add(client.create(&path, "").acl(long.clone())).add(client.delete(&path))
        });
        multi.await.unwrap();
    }
    let page = client.history("/a").recursive(true).before(zxid).await.unwrap();
    assert_eq!((page.changes.len(), page.since, page.next_before), (0, zxid, None));
    assert_eq!(client.history("/a").before(zxid).await.unwrap().changes.len(), 1);
}

#[tokio::test]
async fn search_counts_the_subtrees_that_it_could_not_enter() {
    let server = Server::start();
    let client = client(&server);
    for path in ["/config/shop/db", "/secrets/a/b", "/open"] {
        client.create(path, "needle").parents().await.unwrap();
    }
    for path in ["/config", "/secrets", "/secrets/a"] {
        client.set_acl(path, "world:anyone:a".parse().unwrap()).await.unwrap();
    }
    let rest = server.rest();
    for (path, found, unreadable) in [("/", "/open", 2), ("/config/shop", "/config/shop/db", 0)] {
        let mut matches = client.search(path, "needle").await.unwrap();
        let paths: Vec<String> = (&mut matches).map_ok(|found| found.path).try_collect().await.unwrap();
        assert_eq!((paths, matches.unreadable()), (vec![found.to_owned()], unreadable));

        let expected = if unreadable > 0 { unreadable.into() } else { serde_json::Value::Null };
        let target = format!("/v1/search{path}?text=needle");
        assert_eq!(rest.get(&target).await.unwrap().json()["unreadable"], expected);
        let lines = rest.send(http::Method::GET, &target, &[("accept", "application/x-ndjson")], "").await.unwrap();
        let last_line = std::str::from_utf8(&lines.body).unwrap().lines().next_back().unwrap();
        assert_eq!(serde_json::from_str::<serde_json::Value>(last_line).unwrap()["unreadable"], expected);

        let mut command = quorate_tests::harness::quorate_command();
        let output = command.args(["--server", server.address("grpc"), "search", "needle", path]).output().unwrap();
        let message = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(if unreadable > 0 { 5 } else { 0 }), "{message}");
        assert_eq!(message.contains("not searched: 2 subtrees"), unreadable > 0, "{message}");
    }
}
