//! `Consumer`: the operation `consume` with the Rust client. The fault scenarios also run it in their own process.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use quorate_client::recipes::{Configuration, Lock, PersistentEphemeral, Services};
use quorate_client::{Client, Error, Health, WatchEvent, WatchKind};
use serde_json::{Value, json};
use tokio::time::sleep;

/// The pause of a dawdler after its first event.
const PAUSE: Duration = Duration::from_secs(15);

#[derive(Clone)]
pub(crate) struct Consumer {
    pub(crate) kind: String,
    pub(crate) path: String,
    /// Writes a line.
    pub(crate) output: Arc<dyn Fn(Value) + Send + Sync>,
}

impl Consumer {
    fn write(&self, name: &str, value: impl Into<Value>) {
        (self.output)(json!({"path": self.path, name: value.into()}));
    }

    fn report(&self, health: &Health) {
        let this = self.clone();
        let mut states = health.states();
        states.mark_changed();
        tokio::spawn(async move {
            while states.changed().await.is_ok() {
                this.write("stale", states.borrow_and_update().as_ref().map(|stale| stale.error.reason_name()));
            }
        });
    }

    pub(crate) async fn run(self, client: Client) {
        if let Err(error) = self.consume(&client).await {
            let line = json!({"path": self.path, "ended": error.reason_name(), "message": error.to_string()});
            (self.output)(line);
        }
    }

    async fn consume(&self, client: &Client) -> Result<(), Error> {
        match self.kind.as_str() {
            "watch" => {
                let mut watch = client.watch(&self.path).send_initial().with_data().start();
                self.report(&watch.health());
                while let Some(item) = watch.try_next().await? {
                    if let WatchEvent::Events(mut events) = item {
                        self.write("shows", text(events.pop().unwrap().data));
                    }
                }
            }
            "leader" => {
                let (mut states, health) = client.lock_holders(&self.path).follow_with_health();
                self.report(&health);
                while let Some(state) = states.try_next().await? {
                    self.write("shows", state.leader().map(|leader| text(leader.data.clone())));
                }
            }
            "cache" => {
                let cache = Configuration::<i64>::start(client, &self.path);
                self.report(&cache.health());
                cache.ready().await?;
                let mut states = cache.settings();
                states.mark_changed();
                while states.changed().await.is_ok() {
                    self.write("shows", cache.get().map(|value| value.to_string()));
                    self.write("invalid", cache.health().invalid().is_some());
                }
            }
            "discovery" => {
                let (directory, service) = self.path.rsplit_once('/').unwrap();
                let instances = Services::new(client, directory).follow(service);
                self.report(&instances.health());
                instances.ready().await?;
                let mut states = instances.states();
                states.mark_changed();
                while states.changed().await.is_ok() {
                    self.write("shows", instances.all().len().to_string());
                }
            }
            "lock" => {
                let session = client.open_session(Duration::from_secs(30)).await?;
                let lock = Lock::new(&session, &self.path);
                let error = match lock.acquire().await {
                    Ok(guard) => {
                        self.write("shows", "held");
                        guard.lost().await
                    }
                    Err(error) => error,
                };
                self.write("ended", error.reason_name());
                sleep(Duration::from_secs(15)).await;
            }
            "dawdler" => self.dawdle(client).await?,
            "waiter" => {
                let session = client.open_session(self.session_timeout()).await?;
                session.acquire_lock(&self.path).wait(Duration::MAX).await?;
                self.write("shows", "held");
                pending::<()>().await;
            }
            "worker" | "reader" | "idler" => {
                let session = client.open_session(self.session_timeout()).await?;
                let guard = Lock::new(&session, &self.path).acquire().await?;
                self.write("shows", "held");
                if self.kind == "reader" {
                    session.acquire_lock("/busy").wait(Duration::MAX).await?;
                }
                if self.kind == "idler" {
                    while client.exists(guard.fence().path()).await?.stat.is_some() {
                        sleep(Duration::from_millis(200)).await;
                    }
                    sleep(Duration::from_secs(7)).await;
                    self.write("shows", guard.is_held().then_some("held"));
                }
                while guard.is_held() {
                    sleep(Duration::from_millis(50)).await;
                }
                self.write("ended", "LOST");
            }
            _ => {
                let instance = PersistentEphemeral::start(client, &self.path, "", Duration::from_secs(10));
                self.report(&instance.health());
                instance.present().await?;
                pending::<()>().await;
            }
        }
        Ok(())
    }

    async fn dawdle(&self, client: &Client) -> Result<(), Error> {
        let mut watch = client.watch(&self.path).kind(WatchKind::Recursive).send_initial().with_data().start();
        let mut pause = Some(PAUSE);
        let mut children = 0;
        while let Some(item) = watch.try_next().await? {
            match item {
                WatchEvent::Events(events) => {
                    children += events.iter().filter(|event| event.path != self.path).count();
                    sleep(pause.take().unwrap_or_default()).await;
                }
                WatchEvent::Reset => children = 0,
                WatchEvent::Synced { .. } => self.write("shows", children.to_string()),
                WatchEvent::Created { .. } | WatchEvent::Progress { .. } => {}
            }
        }
        Ok(())
    }

    fn session_timeout(&self) -> Duration {
        let seconds = self.path.split('/').nth(1).unwrap().parse().unwrap();
        Duration::from_secs(seconds)
    }
}

fn text(data: Option<Bytes>) -> String {
    String::from_utf8(data.unwrap().to_vec()).unwrap()
}
