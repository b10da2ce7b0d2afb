//! The floor of replicated writes: three processes that only send, write and sync.
//!
//! The leader speaks just enough of ZooKeeper's protocol for the benchmark's clients. It sends all requests that have
//! arrived to both followers as one batch, syncs them itself, and answers once one follower has synced them too. There
//! is no tree, no checksum and no commit message, and followers have no clients. So no real server can reach it.
//!
//! It is a mode of the benchmark's program.

use std::fs::File;
use std::future::poll_fn;
use std::io::{Read as _, Write as _};
use std::net::SocketAddr;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::pin::pin;
use std::task::{Context, Poll};

use bytes::{BufMut as _, BytesMut};
use quorate_jute::{ConnectResponse, Reader, ReplyHeader, RequestHeader, frame};
use quorate_tests::harness::{free_address, wait};
use quorate_types::Zxid;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};

/// The first argument. A directory for the log and the server's address follow, and for the leader those of its
/// followers.
pub(crate) const MODE: &str = "serve-write-floor";

/// The size of the log, which is filled in advance, as Quorate's segments are, and overwritten in a circle.
const LOG_BYTES: usize = 64 << 20;

/// Buffer space for one read.
const READ_BYTES: usize = 64 * 1024;

/// The size of a stat in a reply.
const STAT_BYTES: usize = 68;

/// The three processes. Killed when dropped.
pub(crate) struct WriteFloor {
    pub(crate) leader: SocketAddr,
    processes: Vec<Child>,
}

impl WriteFloor {
    pub(crate) fn start(dir: &Path) -> WriteFloor {
        let spawn = |addresses: &[SocketAddr]| {
            let mut command = Command::new(std::env::current_exe().unwrap());
            command.arg(MODE).arg(dir).args(addresses.iter().map(ToString::to_string));
            command.kill_on_drop(true).spawn().unwrap()
        };
        let [leader, first, second] = [free_address(), free_address(), free_address()];
        let processes = vec![spawn(&[first]), spawn(&[second]), spawn(&[leader, first, second])];
        wait::until_blocking("the start of the floor", || std::net::TcpStream::connect(leader).ok());
        WriteFloor { leader, processes }
    }

    pub(crate) fn pids(&self) -> Vec<u32> {
        self.processes.iter().filter_map(Child::id).collect()
    }
}

pub(crate) fn main() {
    let arguments: Vec<String> = std::env::args().skip(2).collect();
    let log = Log::create(Path::new(&arguments[0]));
    match &arguments[1..] {
        [own] => follow(own, log),
        [own, first, second] => lead(own, [first, second], log),
        _ => panic!("{MODE} takes a directory, and one or three addresses"),
    }
}

struct Log {
    file: File,
    end: usize,
}

impl Log {
    fn create(dir: &Path) -> Log {
        let mut file = tempfile::tempfile_in(dir).unwrap();
        // One large write would leave large folios in the page cache, which make each sync dearer.
        for zeros in vec![0; LOG_BYTES].chunks(READ_BYTES) {
            file.write_all(zeros).unwrap();
        }
        file.sync_all().unwrap();
        Log { file, end: 0 }
    }

    fn append(&mut self, bytes: &[u8]) {
        if self.end + bytes.len() > LOG_BYTES {
            self.end = 0;
        }
        self.file.write_all_at(bytes, self.end as u64).unwrap();
        self.file.sync_data().unwrap();
        self.end += bytes.len();
    }
}

/// Acknowledges each batch with one byte.
fn follow(address: &str, mut log: Log) {
    let (mut leader, _) = std::net::TcpListener::bind(address).unwrap().accept().unwrap();
    leader.set_nodelay(true).unwrap();
    let mut buffer = vec![0; 16 * READ_BYTES];
    let mut received = BytesMut::new();
    while let Ok(length @ 1..) = leader.read(&mut buffer) {
        log.append(&buffer[..length]);
        received.put_slice(&buffer[..length]);
        let batches = std::iter::from_fn(|| frame::take(&mut received, LOG_BYTES).unwrap()).count();
        leader.write_all(&vec![0; batches]).unwrap();
    }
}

#[tokio::main(flavor = "current_thread")]
async fn lead(address: &str, followers: [&String; 2], mut log: Log) {
    let [mut first, mut second] = followers.map(|address| Follower::connect(address));
    let listener = TcpListener::bind(address).await.unwrap();
    let mut clients = Vec::new();
    let mut requests = BytesMut::new();
    let mut batch = BytesMut::new();
    for number in 1.. {
        poll_fn(|cx| poll_requests(cx, &listener, &mut clients, &mut requests)).await;
        frame::put(&mut batch, |out| out.put_slice(&requests));
        first.stream.write_all(&batch).await.unwrap();
        second.stream.write_all(&batch).await.unwrap();
        log.append(&batch);
        requests.clear();
        batch.clear();
        tokio::select! {
            () = first.wait_for(number) => {}
            () = second.wait_for(number) => {}
        }
        for client in &mut clients {
            client.stream.write_all(&client.replies).await.unwrap();
            client.replies.clear();
        }
    }
}

/// Is ready once there are `requests`.
fn poll_requests(
    cx: &mut Context<'_>,
    listener: &TcpListener,
    clients: &mut Vec<Client>,
    requests: &mut BytesMut,
) -> Poll<()> {
    while let Poll::Ready(accepted) = listener.poll_accept(cx) {
        let (stream, _) = accepted.unwrap();
        stream.set_nodelay(true).unwrap();
        clients.push(Client { stream, received: BytesMut::new(), replies: BytesMut::new(), phase: Phase::Handshake });
    }
    for client in clients.iter_mut() {
        client.receive(cx, requests);
    }
    clients.retain(|client| client.phase != Phase::Closed);
    if requests.is_empty() { Poll::Pending } else { Poll::Ready(()) }
}

struct Follower {
    stream: TcpStream,
    acknowledged: usize,
}

impl Follower {
    fn connect(address: &str) -> Follower {
        let stream = wait::until_blocking("a follower", || std::net::TcpStream::connect(address).ok());
        stream.set_nodelay(true).unwrap();
        stream.set_nonblocking(true).unwrap();
        Follower { stream: TcpStream::from_std(stream).unwrap(), acknowledged: 0 }
    }

    async fn wait_for(&mut self, batch: usize) {
        while self.acknowledged < batch {
            let count = self.stream.read(&mut [0; 256]).await.unwrap();
            assert!(count > 0, "a follower has exited");
            self.acknowledged += count;
        }
    }
}

struct Client {
    stream: TcpStream,
    received: BytesMut,
    /// Sent once their requests are durable.
    replies: BytesMut,
    phase: Phase,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Handshake,
    Requests,
    Closed,
}

impl Client {
    /// Adds all that has arrived to `requests`, and prepares the replies.
    fn receive(&mut self, cx: &mut Context<'_>, requests: &mut BytesMut) {
        while self.phase != Phase::Closed {
            self.received.reserve(READ_BYTES);
            let read = pin!(self.stream.read_buf(&mut self.received)).poll(cx);
            match read {
                Poll::Pending => return,
                Poll::Ready(Ok(1..)) => {}
                Poll::Ready(_) => self.phase = Phase::Closed,
            }
            while let Some(request) = frame::take(&mut self.received, READ_BYTES).unwrap() {
                requests.put_slice(&request);
                self.answer(&request);
            }
        }
    }

    fn answer(&mut self, request: &[u8]) {
        if self.phase == Phase::Handshake {
            self.phase = Phase::Requests;
            let response = ConnectResponse {
                protocol_version: 0,
                timeout_ms: 1,
                session_id: 1,
                password: [0; 16],
                read_only: None,
            };
            return frame::put(&mut self.replies, |out| response.encode(out));
        }
        let RequestHeader { xid, .. } = RequestHeader::decode(&mut Reader::new(request)).unwrap();
        frame::put(&mut self.replies, |out| {
            ReplyHeader { xid, zxid: Zxid::ZERO, error: 0 }.encode(out);
            out.put_bytes(0, STAT_BYTES);
        });
    }
}
