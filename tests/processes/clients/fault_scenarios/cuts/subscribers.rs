//! The subscriber that `docs/reference/http.md` describes.

use std::collections::BTreeSet;

use quorate_tests::harness::{EnsembleOptions, Gateway, released_binary, wait};
use serde_json::{Value, json};

use super::Change::*;
use super::{Example, Stage};

const EVENTS: &str = "text/event-stream";
const LINES: &str = "application/x-ndjson";

/// A second path of a stream, which has no znodes.
const EMPTY: &str = "/empty";

#[derive(Clone, Debug, Default)]
struct Subscriber {
    client: reqwest::Client,
    format: &'static str,
    query: String,
    id: String,
    copy: BTreeSet<String>,
    is_stale: bool,
    was_reset: bool,
    has_repetition: bool,
}

impl Subscriber {
    fn new(example: &Example, format: &'static str, options: &str) -> Subscriber {
        let query = format!("path={}&recursive=true&consistency=linearizable{options}", example.top);
        Subscriber {
            client: reqwest::Client::builder().no_proxy().build().unwrap(),
            format,
            query,
            ..Subscriber::default()
        }
    }

    async fn request(&self, stage: &Stage, address: &str, options: &str) -> reqwest::Response {
        let request = (self.client.get(format!("http://{address}/v1/watch?{}{options}", self.query)))
            .bearer_auth(std::fs::read_to_string(stage.file("token")).unwrap())
            .header("accept", self.format)
            .header("last-event-id", &self.id);
        wait::on("a response", request.send()).await.unwrap()
    }

    fn take(&mut self, message: &Value) {
        message["id"].as_str().inspect(|id| self.id = (*id).to_owned());
        let path = message["path"].as_str().unwrap_or_default();
        match message["type"].as_str().filter(|_| message["watch"] != EMPTY) {
            Some("reset") => {
                self.copy = BTreeSet::new();
                self.was_reset = true;
            }
            Some("created") => self.has_repetition |= !self.copy.insert(path.to_owned()),
            Some("deleted") => self.has_repetition |= !self.copy.remove(path),
            Some("bookmark") => self.is_stale = message["stale"].is_string(),
            _ => {}
        }
    }

    /// Reads a stream up to a message. Returns the subscriber as it was after each message.
    async fn read(&mut self, mut stream: reqwest::Response, is_last: impl Fn(&Value) -> bool) -> Vec<Subscriber> {
        assert_eq!(stream.status(), 200, "{self:?}");
        let mut text = String::new();
        let mut moments = Vec::new();
        loop {
            let Some((block, rest)) = text.split_once(if self.format == LINES { "\n" } else { "\n\n" }) else {
                text += str::from_utf8(&wait::on("a message", stream.chunk()).await.unwrap().unwrap()).unwrap();
                continue;
            };
            let field = |name: &str| block.lines().find_map(|line| line.strip_prefix(name));
            let mut message: Value = serde_json::from_str(field("data: ").unwrap_or(block)).unwrap_or_default();
            if self.format == EVENTS {
                message["type"] = field("event: ").into();
                message["id"] = field("id: ").into();
            }
            text = rest.to_owned();
            self.take(&message);
            moments.push(self.clone());
            if is_last(&message) {
                return moments;
            }
        }
    }

    /// Reads the state and the txn of the example, and then makes its change.
    async fn moments(mut self, stage: &Stage, address: &str, example: &Example) -> Vec<Subscriber> {
        stage.hand_out(json!({"roles": ["reader"]}));
        let stream = self.request(stage, address, "").await;
        example.grow(&stage.operator).await;
        let moments = self.read(stream, |message| message["path"] == format!("{}/d", example.top)).await;
        example.change(stage).await;
        moments
    }

    /// Reads up to the bookmark of the present, and checks the copy.
    async fn resume(mut self, stage: &Stage, address: &str, example: &Example) -> Subscriber {
        let now = stage.operator.set("/app", "").await.unwrap().zxid;
        let from = self.id.clone();
        let stream = self.request(stage, address, "").await;
        self.was_reset = false;
        if stream.status() != 403 || example.change != LockedOut {
            let zxid = |it: &Value| u64::from_str_radix(&it["zxid"].as_str().unwrap()[2..], 16).unwrap();
            self.read(stream, |it| it["type"] == "bookmark" && it["watch"] != EMPTY && zxid(it) >= now).await;
            assert!(self.is_right(example), "from {from:?}: {self:?}");
        }
        self
    }

    /// Returns whether the copy is right after one more long poll.
    async fn poll(&mut self, stage: &Stage, address: &str, example: &Example) -> bool {
        let response = self.request(stage, address, "&wait=1s").await;
        let document: Value = serde_json::from_slice(&response.bytes().await.unwrap()).unwrap();
        let Some(events) = document["events"].as_array() else {
            return document["code"] == "NO_AUTH" && example.change == LockedOut;
        };
        events.iter().for_each(|event| self.take(event));
        self.take(&json!({"type": "bookmark", "id": document["next"], "stale": document["stale"]}));
        self.is_right(example)
    }

    fn is_right(&self, example: &Example) -> bool {
        let is_locked_out = example.change == LockedOut;
        let children = example.readable().iter().map(|name| format!("{}/{name}", example.top));
        let readable: BTreeSet<_> = children.chain((!is_locked_out).then(|| example.top.clone())).collect();
        self.copy == readable && self.is_stale == is_locked_out
    }
}

async fn check(changes: &[super::Change]) {
    let stage = Stage::start(0).await;
    let servers = [1, 2].map(|id| stage.ensemble.server(id).address("http"));
    let two_paths = format!("&initial=true&path={EMPTY}");
    // The last start gets a reset, because its id is of another timeline.
    let starts = [("&initial=true", ""), (&*two_paths, ""), ("", "0x1-0000000000000001")];
    for change in changes {
        for (number, (format, (options, id))) in
            starts.into_iter().flat_map(|it| [(EVENTS, it), (LINES, it)]).enumerate()
        {
            let example = Example::create(&stage.operator, format!("/app/{change:?}-{number}"), *change).await;
            let first = Subscriber { id: id.to_owned(), ..Subscriber::new(&example, format, options) };
            // The moments with a position come first, so that a failure names the simplest case.
            for mut cut in first.moments(&stage, servers[0], &example).await.into_iter().rev() {
                for server in servers {
                    let resumed = cut.clone().resume(&stage, server, &example).await;
                    let is_needless = *change == Deletion && cut.copy.len() > 3 && resumed.was_reset;
                    assert!(!resumed.has_repetition && !is_needless, "{cut:?} became {resumed:?}");
                }
                wait::until("the right copy by polls", async || cut.poll(&stage, servers[1], &example).await).await;
            }
        }
    }
}

#[tokio::test]
async fn subscriber_is_right_after_a_cut_at_any_message() {
    check(&[Deletion, GainedChild, LostChild, LockedOut]).await;
}

#[tokio::test]
async fn subscriber_is_right_after_a_cut_and_a_token_with_other_roles() {
    check(&[RoleMore, RoleLess]).await;
}

#[tokio::test]
async fn from_refuses_ids_of_other_roles_and_ids_within_a_state() {
    let stage = Stage::start(0).await;
    let server = stage.ensemble.server(1).address("http");
    let example = Example::create(&stage.operator, "/app/top".to_owned(), RoleLess).await;
    let poller = Subscriber::new(&example, LINES, "&wait=1ms");
    for cut in Subscriber::new(&example, LINES, "&initial=true").moments(&stage, server, &example).await {
        assert_eq!(poller.request(&stage, server, &format!("&from={}", cut.id)).await.status(), 410, "{cut:?}");
    }
}

#[tokio::test]
async fn from_accepts_other_roles_where_the_watched_znode_decides() {
    let stage = Stage::start(0).await;
    let server = stage.ensemble.server(1).address("http");
    let example = Example::create(&stage.operator, "/app/top".to_owned(), RoleMore).await;
    stage.operator.create("/app/top/gone", "").acl(super::only("reader")).await.unwrap();
    for (watched, expected) in [
        ("/a", (200, None)),
        ("&children=true", (200, None)),
        ("&children=true&data=true", (410, None)),
        ("/b", (200, Some("NO_AUTH"))),
        ("/hidden", (410, None)),
        ("/gone", (410, None)),
    ] {
        let query = format!("wait=1ms&consistency=linearizable&path=/app/top{watched}");
        let poller = Subscriber { query, ..Subscriber::new(&example, LINES, "") };
        let poll = async |role: &str, options: &str| {
            stage.hand_out(json!({"roles": [role]}));
            let response = poller.request(&stage, server, options).await;
            (response.status().as_u16(), serde_json::from_slice::<Value>(&response.bytes().await.unwrap()).unwrap())
        };
        let (_, first) = poll("reader", "").await;
        if watched == "/gone" {
            stage.operator.delete("/app/top/gone").await.unwrap();
        }
        let (status, next) = poll("RoleMore", &format!("&from={}", first["next"].as_str().unwrap())).await;
        assert_eq!((status, next["stale"].as_str()), expected, "{watched}: {next}");
    }
}

#[tokio::test]
#[ignore = "needs the released program: tests/run --long fault-scenarios"]
async fn ids_work_between_this_gateway_and_a_released_one() {
    let options = EnsembleOptions { program: Some(released_binary()), ..EnsembleOptions::default() };
    let stage = Stage::start_with(0, options).await;
    let gateway = Gateway::start(&[stage.ensemble.server(1).address("grpc")], &["--tokens"]);
    let old = stage.ensemble.server(1).address("http");
    let new = gateway.address();
    for (number, (from, to)) in [(new, old), (old, new), (new, new)].into_iter().enumerate() {
        let example = Example::create(&stage.operator, format!("/app/{number}"), Deletion).await;
        let moments = Subscriber::new(&example, LINES, "&initial=true").moments(&stage, from, &example).await;
        for (at, cut) in moments.into_iter().enumerate() {
            assert_eq!(cut.resume(&stage, to, &example).await.was_reset, at < 3, "{number}, message {at}");
        }
    }
}
