//! The reply to a write of each library is lost. Before the library can repeat the write, others evict its result.

use std::path::Path;
use std::process::Command;

use quorate_client::{Client, CreateMode, Reason};
use quorate_tests::harness::{Server, WAIT_MAX, strict, wait};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use crate::clients::program::Program;

const JOB: &str = "/jobs/job-";

/// Returns the address of a relay that passes nothing after a request with [`JOB`]. Once `is_over`, it breaks that
/// connection, and serves new ones.
async fn start_relay(server: String, mut is_over: watch::Receiver<bool>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let connect = || TcpStream::connect(server.clone());
        let mut connections = JoinSet::new();
        let held = loop {
            tokio::select! {
                Ok((client, _)) = listener.accept() => {
                    connections.spawn(pass_until_job(client, connect().await.unwrap()));
                }
                Some(ended) = connections.join_next() => if let Some(held) = ended.unwrap() { break held },
            }
        };
        drop(connections);
        is_over.wait_for(|is_over| *is_over).await.unwrap();
        drop(held);
        while let (Ok((mut client, _)), Ok(mut server)) = (listener.accept().await, connect().await) {
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
        }
    });
    address
}

async fn pass_until_job(mut client: TcpStream, mut server: TcpStream) -> Option<[TcpStream; 2]> {
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = server.split();
    let requests = async {
        let mut sent = Vec::new();
        while !sent.windows(JOB.len()).any(|part| part == JOB.as_bytes()) {
            sent.reserve(64 * 1024);
            let length = from_client.read_buf(&mut sent).await.ok().filter(|length| *length > 0)?;
            to_server.write_all(&sent[sent.len() - length..]).await.ok()?;
        }
        Some(())
    };
    tokio::select! {
        ended = requests => ended?,
        _ = copy(&mut from_server, &mut to_client) => return None,
    }
    Some([client, server])
}

#[tokio::test]
async fn strict_write_whose_result_is_evicted_is_not_applied_again() {
    let server = Server::start();
    let is_over = watch::Sender::new(false);
    let connect = |address: &str| Client::builder().addresses([address]).request_timeout(WAIT_MAX).build();
    let relay = || start_relay(server.address("grpc").to_owned(), is_over.subscribe());
    let observer = connect(server.address("grpc"));
    observer.create("/jobs", "").await.unwrap();
    let jobs = async || observer.get("/jobs").await.unwrap().stat.num_children;

    let libraries = ["python", "go", "typescript", "java"];
    let (lines, mut replies) = mpsc::unbounded_channel();
    let mut programs = Vec::new();
    for (index, name) in libraries.into_iter().enumerate() {
        let mut command =
            Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../clients/{name}/conformance")));
        command.arg(relay().await);
        programs.push(Program::spawn(index, command, lines.clone()));
        programs[index].send(&json!({"id": 1, "op": "exists", "arguments": {"path": "/"}}));
        wait::on(name, replies.recv()).await;
    }
    let create = json!({"id": 2, "op": "create", "arguments": {"path": JOB, "mode": "persistent_sequential"}});
    programs.iter_mut().for_each(|program| program.send(&create));
    let rust = connect(&relay().await);
    let rust = tokio::spawn(async move { rust.create(JOB, "").mode(CreateMode::PersistentSequential).await });
    wait::until("the first attempts", async || jobs().await == 5).await;

    let long = format!("/{}", "n".repeat(4_000));
    for _ in 0..10 {
        let other = connect(server.address("grpc"));
        let multi = (0..850)
            .fold(other.multi(), |multi, _| multi.add(other.create(&long, "").mode(CreateMode::PersistentSequential)));
        multi.await.unwrap().into_result().unwrap();
    }
    is_over.send_replace(true);

    let error = rust.await.unwrap().unwrap_err();
    assert_eq!((error.reason(), error.maybe_applied()), (Reason::RequestIdForgotten, true));
    for _ in libraries {
        let (index, reply) = wait::on("a reply", replies.recv()).await.unwrap();
        // On a busy machine, the deadline of a program may pass first.
        let is_expected = |reason| reason == "REQUEST_ID_FORGOTTEN" || !strict::is_on();
        assert!(reply["error"]["reason"].as_str().is_some_and(is_expected), "{}: {reply}", libraries[index]);
    }
    assert_eq!(jobs().await, 5);
}
