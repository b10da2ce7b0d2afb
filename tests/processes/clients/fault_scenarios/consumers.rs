//! `Reporter`: runs a consumer of the Rust client or of the gateway, and writes the lines of the operation `consume`.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::Client;
use quorate_tests::harness::RestClient;
use serde_json::{Value, json};
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::sleep;

use crate::clients::contender::consumer::Consumer;
use crate::clients::reports::Line;

pub(super) struct Reporter {
    pub(super) source: usize,
    pub(super) kind: &'static str,
    pub(super) path: String,
    pub(super) lines: UnboundedSender<Line>,
}

impl Reporter {
    fn write(&self, name: &str, value: impl Into<Value>) {
        // Fails if the test has ended.
        let _ = self.lines.send((self.source, json!({"path": self.path, name: value.into()})));
    }

    pub(super) async fn use_library(self, client: Client) {
        let Reporter { source, kind, path, lines } = self;
        // Sending fails if the test has ended.
        let output = Arc::new(move |line| drop(lines.send((source, line))));
        Consumer { kind: kind.to_owned(), path, output }.run(client).await;
    }

    /// A subscriber knows that it is stale when its stream has ended, or its poll has failed. It then starts again.
    pub(super) async fn use_gateway(self, rest: RestClient, token_file: PathBuf) {
        while let Ok(token) = std::fs::read_to_string(&token_file) {
            let rest = rest.with_token(&token);
            if self.kind == "cache" {
                self.poll(&rest).await
            } else {
                self.subscribe(&rest).await
            };
            self.write("stale", "the request has failed");
            sleep(Duration::from_secs(1)).await;
        }
    }

    async fn subscribe(&self, rest: &RestClient) -> Option<()> {
        let (target, pointer) = match self.kind {
            "leader" => (format!("/v1/holders{}", self.path), "/holders/0/data"),
            _ => (format!("/v1/watch?path={}&data=true&initial=true", self.path), "/data"),
        };
        let mut events = rest.events(&target, None).await.ok()?;
        loop {
            let event = events.next().await.ok()??.json();
            self.show(event.pointer(pointer));
            event.get("stale").inspect(|reason| self.write("stale", reason.as_str()));
        }
    }

    async fn poll(&self, rest: &RestClient) -> Option<()> {
        let mut start = "initial=true".to_owned();
        loop {
            let reply = rest.get(&format!("/v1/watch?path={}&data=true&wait=1m&{start}", self.path)).await.ok()?.json();
            reply["events"].as_array()?.iter().for_each(|event| self.show(event.get("data")));
            reply.get("stale").inspect(|reason| self.write("stale", reason.as_str()));
            start = format!("from={}", reply["next"].as_str().filter(|_| reply["code"].is_null())?);
        }
    }

    fn show(&self, data: Option<&Value>) {
        if let Some(data) = data {
            self.write("shows", data.clone());
            self.write("stale", Value::Null);
        }
    }
}
