//! `Network`: the network between the servers of an ensemble, with faults.
//!
//! Servers connect to each other through one TCP proxy per server. The first message of a connection contains the id of
//! the calling server, so the proxy knows both ends. Each *link*, from one server to another, can be cut, delayed and
//! healed by itself, without any privileges. A cut link is silent: connections stay open, neither end is notified, and
//! the held data arrives in one burst when the link is healed, as when TCP retransmits packets.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use prost::Message as _;
use quorate_proto::peer::v1;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};

use super::free_address;

/// Maximum number of chunks that the proxy holds for one direction of a connection before it stops reading.
const CHUNKS_MAX: usize = 64;

const CHUNK_BYTES: usize = 64 * 1024;

/// Maximum number of bytes that the proxy reads to find the caller's id. If these bytes have no id, the connection is
/// closed.
const HELLO_BYTES_MAX: usize = 64 * 1024;

/// Length of the HTTP/2 connection preface.
const PREFACE_BYTES: usize = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".len();

/// Length of an HTTP/2 frame header.
const FRAME_HEADER_BYTES: usize = 9;

/// Type of DATA frames.
const DATA_FRAME: u8 = 0;

/// Length of the prefix of a gRPC message: compression flag and length.
const MESSAGE_PREFIX_BYTES: usize = 5;

/// The sender and the receiver of a link.
type Direction = (u8, u8);

/// The state of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Link {
    is_cut: bool,
    delay: Duration,
    /// Open connections are reset when this increases.
    resets: u64,
}

/// The network between some servers. When it is dropped, their connections end.
pub struct Network {
    shared: Arc<Shared>,
    proxies: BTreeMap<u8, SocketAddr>,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    links: BTreeMap<Direction, watch::Sender<Link>>,
    /// The address at which each server listens for its proxy.
    addresses: BTreeMap<u8, SocketAddr>,
}

impl Network {
    /// Creates the network of these servers, none of which is running yet.
    ///
    /// # Panics
    /// If no port is free, or no thread can be started.
    #[must_use]
    pub fn between(servers: &[u8]) -> Network {
        // Servers also connect to themselves, to check their own address.
        let pairs = servers.iter().flat_map(|from| servers.iter().map(move |to| (*from, *to)));
        let links = pairs.map(|pair| (pair, watch::Sender::new(Link::default())));
        let shared = Arc::new(Shared {
            links: links.collect(),
            addresses: servers.iter().map(|server| (*server, free_address())).collect(),
        });
        let mut proxies = BTreeMap::new();
        let mut listeners = Vec::new();
        for server in servers {
            let listener = TcpListener::bind("127.0.0.1:0").expect("the system has a port");
            listener.set_nonblocking(true).expect("a listener can be non-blocking");
            proxies.insert(*server, listener.local_addr().expect("a listener has an address"));
            listeners.push((*server, listener));
        }
        let (stop, stopped) = oneshot::channel();
        let accepting = Arc::clone(&shared);
        // The network has its own runtime, so that it works while a test blocks on a process.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let thread = std::thread::spawn(move || {
            runtime.block_on(async move {
                for (server, listener) in listeners {
                    let listener = tokio::net::TcpListener::from_std(listener).expect("the listener does not block");
                    tokio::spawn(accept_connections(server, listener, Arc::clone(&accepting)));
                }
                // The runtime ends when the `Network` drops the sender.
                let _ = stopped.await;
            });
        });
        Network { shared, proxies, stop: Some(stop), thread: Some(thread) }
    }

    /// The ids of the servers.
    pub fn servers(&self) -> impl Iterator<Item = u8> + '_ {
        self.shared.addresses.keys().copied()
    }

    /// The fixed address at which the other servers connect to a server.
    ///
    /// # Panics
    /// If there is no such server.
    #[must_use]
    pub fn proxy_address(&self, server: u8) -> SocketAddr {
        self.proxies[&server]
    }

    /// The address at which a server has to listen for the other servers.
    #[must_use]
    pub fn listen_address(&self, server: u8) -> SocketAddr {
        self.shared.addresses[&server]
    }

    /// Cuts the link from one server to another. The opposite link stays as it is.
    pub fn cut(&self, from: u8, to: u8) {
        self.change(from, to, |link| link.is_cut = true);
    }

    /// Cuts all links between two groups of servers.
    pub fn split(&self, one: &[u8], other: &[u8]) {
        for (a, b) in one.iter().flat_map(|a| other.iter().map(move |b| (*a, *b))) {
            self.cut(a, b);
            self.cut(b, a);
        }
    }

    /// Cuts all links between a server and the others.
    pub fn isolate(&self, server: u8) {
        let others: Vec<u8> = self.servers().filter(|other| *other != server).collect();
        self.split(&[server], &others);
    }

    /// Delays all data from one server to another.
    pub fn slow_down(&self, from: u8, to: u8, delay: Duration) {
        self.change(from, to, |link| link.delay = delay);
    }

    /// Resets all connections between two servers.
    pub fn reset(&self, one: u8, other: u8) {
        self.change(one, other, |link| link.resets += 1);
        self.change(other, one, |link| link.resets += 1);
    }

    /// Heals the links between two servers.
    pub fn heal_between(&self, one: u8, other: u8) {
        for (from, to) in [(one, other), (other, one)] {
            self.change(from, to, |link| *link = Link { resets: link.resets, ..Link::default() });
        }
    }

    /// Heals all links.
    pub fn heal(&self) {
        self.shared.links.keys().for_each(|(from, to)| self.heal_between(*from, *to));
    }

    fn change(&self, from: u8, to: u8, change: impl FnOnce(&mut Link)) {
        self.shared.links[&(from, to)].send_modify(change);
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.stop.take();
        if let Some(thread) = self.thread.take() {
            // The network may be dropped during a panic.
            let _ = thread.join();
        }
    }
}

/// Accepts the connections to a server.
async fn accept_connections(server: u8, listener: tokio::net::TcpListener, shared: Arc<Shared>) {
    while let Ok((caller, _)) = listener.accept().await {
        tokio::spawn(proxy_connection(caller, server, Arc::clone(&shared)));
    }
}

/// Forwards the data of one connection in both directions.
async fn proxy_connection(mut caller: TcpStream, to: u8, shared: Arc<Shared>) {
    let Some((from, hello)) = read_hello(&mut caller).await else { return };
    let link = |pair: Direction| shared.links.get(&pair).map(watch::Sender::subscribe);
    let (Some(mut to_callee), Some(mut to_caller)) = (link((from, to)), link((to, from))) else { return };
    wait_until_delivered(&mut to_callee, Instant::now()).await;
    // If the server is stopped, a reset is as close to a refused connection as a proxy can get.
    let Ok(mut callee) = TcpStream::connect(shared.addresses[&to]).await else { return reset_when_dropped(&caller) };
    // Without Nagle's algorithm, delays are exactly those of the links.
    let configured = caller.set_nodelay(true).and_then(|()| callee.set_nodelay(true));
    if configured.is_err() || callee.write_all(&hello).await.is_err() {
        return;
    }
    let resets_before = to_callee.borrow().resets;
    let mut resetting = to_callee.clone();
    let is_reset = {
        let (caller_reads, caller_writes) = caller.split();
        let (callee_reads, callee_writes) = callee.split();
        tokio::select! {
            () = copy(caller_reads, callee_writes, to_callee.clone()) => false,
            () = copy(callee_reads, caller_writes, to_caller.clone()) => false,
            _ = resetting.wait_for(|link| link.resets != resets_before) => true,
        }
    };
    if is_reset {
        reset_when_dropped(&caller);
        return reset_when_dropped(&callee);
    }
    // One end has closed the connection. The other end is notified after the delay of the link, or when the link is
    // healed.
    let now = Instant::now();
    tokio::join!(
        async {
            wait_until_delivered(&mut to_callee, now).await;
            drop(callee);
        },
        async {
            wait_until_delivered(&mut to_caller, now).await;
            drop(caller);
        }
    );
}

/// Reads until the id of the caller is known. Returns the id, and all bytes read.
async fn read_hello(caller: &mut TcpStream) -> Option<(u8, BytesMut)> {
    let mut read = BytesMut::with_capacity(HELLO_BYTES_MAX);
    while read.len() < HELLO_BYTES_MAX && matches!(caller.read_buf(&mut read).await, Ok(1..)) {
        if let Some(hello) = hello_in(&read) {
            return Some((u8::try_from(hello.server_id).ok()?, read));
        }
    }
    None
}

/// Finds the `Hello` at the start of an HTTP/2 connection. Every peer call has a connection of its own.
fn hello_in(read: &[u8]) -> Option<v1::Hello> {
    /// What the first messages of all calls have in common.
    #[derive(prost::Message)]
    struct FirstMessage {
        #[prost(message, optional, tag = "1")]
        hello: Option<v1::Hello>,
    }

    let mut rest = read.get(PREFACE_BYTES..)?;
    loop {
        let (header, after_header) = rest.split_at_checked(FRAME_HEADER_BYTES)?;
        let payload_bytes = u32::from_be_bytes([0, header[0], header[1], header[2]]) as usize;
        let (payload, after_frame) = after_header.split_at_checked(payload_bytes)?;
        if header[3] == DATA_FRAME {
            return FirstMessage::decode(payload.get(MESSAGE_PREFIX_BYTES..)?).ok()?.hello;
        }
        rest = after_frame;
    }
}

/// Copies bytes over a link until one end closes the connection.
async fn copy(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin, mut link: watch::Receiver<Link>) {
    let (sender, mut chunks) = mpsc::channel::<(Instant, Bytes)>(CHUNKS_MAX);
    let reading = async move {
        let mut buffer = BytesMut::new();
        loop {
            buffer.reserve(CHUNK_BYTES);
            if !matches!(from.read_buf(&mut buffer).await, Ok(1..)) {
                return;
            }
            if sender.send((Instant::now(), buffer.split().freeze())).await.is_err() {
                return;
            }
        }
    };
    let writing = async move {
        // If data was read before `from` was closed, it is still delivered.
        while let Some((sent, chunk)) = chunks.recv().await {
            wait_until_delivered(&mut link, sent).await;
            if to.write_all(&chunk).await.is_err() {
                return;
            }
        }
    };
    // If the receiver has closed the connection, unsent data is dropped.
    let mut writing = std::pin::pin!(writing);
    tokio::select! {
        () = &mut writing => {}
        () = reading => writing.await,
    }
}

/// Waits until data sent at the time `sent` has passed the link.
async fn wait_until_delivered(link: &mut watch::Receiver<Link>, sent: Instant) {
    loop {
        let Link { is_cut, delay, .. } = *link.borrow_and_update();
        let due = sent + delay;
        let is_delivered = !is_cut && due <= Instant::now();
        if is_delivered {
            return;
        }
        tokio::select! {
            () = sleep_until(due), if !is_cut => {}
            changed = link.changed() => if changed.is_err() { return },
        }
    }
}

fn reset_when_dropped(stream: &TcpStream) {
    // The connection may be closed already.
    let _ = stream.set_zero_linger();
}
