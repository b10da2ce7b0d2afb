//! `Crowd`: many subscribers that count what they get. Like browsers, they resume when their stream ends.

use std::error::Error;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::StreamExt as _;
use http::{Request, Response};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_client::{WatchBuilder, WatchEvent};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;

use super::wait;

/// Only this much of each line is looked at.
const LINE_BYTES_MAX: usize = 200;

type Failure = Box<dyn Error + Send + Sync>;

/// What all subscribers have got together.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tally {
    /// Subscribers that have a position to resume from.
    pub started: usize,
    /// Events, also of initial states.
    pub events: usize,
    pub resets: usize,
    /// Event streams that have ended, or were refused.
    pub ended: usize,
}

/// The request of subscribers over HTTP.
#[derive(Clone, Default)]
pub struct EventStreams {
    /// A subscriber uses the first one that accepts its connection.
    pub addresses: Vec<String>,
    pub target: String,
    /// With a body, the request is a POST, as for etcd.
    pub body: String,
    pub token: Option<String>,
    pub tls: Option<TlsConnector>,
    /// Subscribers on each connection of HTTP/2. Without it, each has a connection of HTTP/1.
    pub sharing: Option<usize>,
    pub bytes_per_second_max: Option<usize>,
}

/// The subscribers end when it is dropped.
#[derive(Default)]
pub struct Crowd {
    tally: SharedTally,
    tasks: JoinSet<()>,
}

#[derive(Clone, Default)]
struct SharedTally(Arc<Mutex<Tally>>);

impl SharedTally {
    fn lock(&self) -> MutexGuard<'_, Tally> {
        self.0.lock().expect("no subscriber has panicked")
    }
}

impl Crowd {
    pub fn add_streams(&mut self, count: usize, streams: EventStreams) {
        let streams = Arc::new(streams);
        let mut shared = Arc::default();
        for number in 0..count {
            if number % streams.sharing.unwrap_or(1) == 0 {
                shared = Arc::default();
            }
            let streams = Arc::clone(&streams);
            let shared = Arc::clone(&shared);
            let tally = self.tally.clone();
            let mut browser = Browser { streams, shared, tally, id: None, has_started: false, retry_ms: 1_000 };
            self.tasks.spawn(async move {
                loop {
                    let _ = browser.read_stream().await;
                    browser.tally.lock().ended += 1;
                    sleep(Duration::from_millis(browser.retry_ms)).await;
                }
            });
        }
    }

    /// Each watch has a gRPC stream of its own.
    pub fn add_watches(&mut self, count: usize, watch: &WatchBuilder) {
        for _ in 0..count {
            let mut watch = watch.clone().restart_when_compacted().start();
            let tally = self.tally.clone();
            self.tasks.spawn(async move {
                while let Some(event) = watch.next().await {
                    match event.expect("the watch goes on") {
                        WatchEvent::Created { .. } => tally.lock().started += 1,
                        WatchEvent::Events(events) => tally.lock().events += events.len(),
                        WatchEvent::Reset => tally.lock().resets += 1,
                        WatchEvent::Synced { .. } | WatchEvent::Progress { .. } => {}
                    }
                }
            });
        }
    }

    /// Waits for a condition. Each new subscriber or event begins a new wait, so a large crowd may take minutes.
    ///
    /// # Panics
    /// If the subscribers make no progress.
    pub async fn until(&self, holds: impl Fn(Tally) -> bool) -> Tally {
        let mut tally = *self.tally.lock();
        while !holds(tally) {
            let progress = tally.started + tally.events;
            tally = wait::until("the subscribers", async || {
                let now = *self.tally.lock();
                if holds(now) || now.started + now.events > progress { Ok(now) } else { Err(now) }
            })
            .await;
        }
        tally
    }

    pub async fn until_started(&self) -> Tally {
        self.until(|tally| tally.started == self.tasks.len()).await
    }

    /// Waits until there are so many events for each subscriber.
    pub async fn until_events(&self, count: usize) -> Tally {
        self.until(|tally| tally.events >= count * self.tasks.len()).await
    }
}

struct Browser {
    streams: Arc<EventStreams>,
    shared: Arc<tokio::sync::Mutex<Option<http2::SendRequest<String>>>>,
    tally: SharedTally,
    id: Option<String>,
    has_started: bool,
    retry_ms: u64,
}

impl Browser {
    async fn read_stream(&mut self) -> Result<(), Failure> {
        let mut body = Box::pin(self.open()).await?.into_body();
        let mut line = Vec::new();
        while let Some(frame) = body.frame().await {
            let data = frame?.into_data().unwrap_or_default();
            for piece in std::str::from_utf8(&data)?.split_inclusive('\n') {
                line.extend_from_slice(&piece.as_bytes()[..piece.len().min(LINE_BYTES_MAX - line.len())]);
                if piece.ends_with('\n') {
                    self.count(std::str::from_utf8(line.trim_ascii_end())?)?;
                    line.clear();
                }
            }
            if let Some(rate) = self.streams.bytes_per_second_max {
                sleep(Duration::from_secs_f64(data.len() as f64 / rate as f64)).await;
            }
        }
        Ok(())
    }

    fn count(&mut self, line: &str) -> Result<(), Failure> {
        match line.split_once(':') {
            Some(("event", " created" | " changed")) => self.tally.lock().events += 1,
            Some(("event", " reset")) => self.tally.lock().resets += 1,
            Some(("id", id)) => {
                self.id = Some(id[1..].to_owned());
                // An id within a state has no zxid.
                if !id.starts_with(" 0x0-f") && !std::mem::replace(&mut self.has_started, true) {
                    self.tally.lock().started += 1;
                }
            }
            Some(("retry", ms)) => self.retry_ms = ms.trim().parse()?,
            Some(("{\"result\"", of_etcd)) if of_etcd.contains("\"events\"") => self.tally.lock().events += 1,
            Some(("{\"result\"", _)) => self.tally.lock().started += 1,
            _ => {}
        }
        Ok(())
    }

    async fn open(&self) -> Result<Response<Incoming>, Failure> {
        let EventStreams { addresses, target, body, token, tls, sharing, .. } = &*self.streams;
        let mut request = Request::builder().method(if body.is_empty() { "GET" } else { "POST" });
        let token = token.as_ref().map(|token| format!("Bearer {token}"));
        for (name, value) in [("authorization", &token), ("last-event-id", &self.id)] {
            request = value.iter().fold(request, |request, value| request.header(name, value));
        }
        let connect = async || {
            let addresses = addresses.iter().map(|it| it.parse()).collect::<Result<Vec<std::net::SocketAddr>, _>>()?;
            let socket = TcpStream::connect(&addresses[..]).await?;
            socket.set_nodelay(true)?;
            Ok::<_, Failure>(TokioIo::new(match tls {
                Some(tls) => Either::Right(Box::new(tls.connect("127.0.0.1".try_into()?, socket).await?)),
                None => Either::Left(socket),
            }))
        };
        if sharing.is_none() {
            let (mut sender, connection) = http1::handshake(connect().await?).await?;
            tokio::spawn(connection);
            return Ok(sender
                .send_request(request.uri(target).header("host", "localhost").body(body.clone())?)
                .await?);
        }
        let mut shared = self.shared.lock().await;
        let sender = match shared.take().filter(|sender| !sender.is_closed()) {
            Some(sender) => sender,
            None => {
                let (sender, connection) = http2::handshake(TokioExecutor::new(), connect().await?).await?;
                tokio::spawn(connection);
                sender
            }
        };
        let response =
            shared.insert(sender).send_request(request.uri(format!("http://localhost{target}")).body(body.clone())?);
        drop(shared);
        Ok(response.await?)
    }
}
