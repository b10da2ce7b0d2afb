//! A client with one address and no session is frozen between two calls, as a serverless function is. Meanwhile a NAT
//! forgets its connection.

use std::time::{Duration, Instant};

use quorate_tests::harness::{Server, SlowProxy, Speed, strict, wait};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::sleep;

use super::combination::LIBRARIES;
use super::versions::Versions;
use crate::clients::program::Program;

/// Longer than the time after which the libraries distrust an idle connection.
const FREEZE: Duration = Duration::from_secs(11);

#[tokio::test]
async fn strict_first_call_after_a_freeze_gets_a_new_connection_in_time() {
    let server = Server::start();
    let versions = Versions::from_environment();
    let link = SlowProxy::start(&[server.address("grpc")], Speed::default());
    let (sender, mut lines) = unbounded_channel();
    let mut programs = Vec::new();
    for (index, client) in LIBRARIES.into_iter().enumerate() {
        let mut command = versions.contender(client);
        command.args(link.addresses());
        let mut program = Program::spawn(index, command, sender.clone());
        program.send(&json!({"op": "read", "path": "/", "seconds": 120}));
        assert_eq!(wait::on("the first call", lines.recv()).await.unwrap().1["error"], Value::Null);
        programs.push(program);
    }

    programs.iter().for_each(|program| program.signal(Signal::STOP));
    link.drop_connections_silently();
    sleep(FREEZE).await;
    let began = Instant::now();
    for program in &mut programs {
        program.signal(Signal::CONT);
        program.send(&json!({"op": "append", "path": "/job-", "seconds": 10, "size": 0}));
    }
    for _ in &programs {
        let (index, line) = wait::on("the second call", lines.recv()).await.unwrap();
        assert_eq!(line, json!({"path": "/job-", "error": null}), "{:?}", LIBRARIES[index]);
    }
    strict::at_most("a call on a connection that was dropped", began.elapsed(), Duration::from_secs(4));
}
