//! Pipelined operations: each client keeps a fixed number of operations outstanding on one Channel. For each message
//! with replies, the client sends one message with the same number of new operations.

use std::collections::VecDeque;
use std::time::Instant;

use bytes::Bytes;
use quorate_proto::v1;
use quorate_proto::v1::channel_item::Item;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::channel_reply::Result as Reply;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport;

use super::Plan;
use super::load::{self, Api, Concurrency, LoadResult, Workload};
use super::table::{Table, histogram};

/// Converts an operation of a workload to its protobuf message.
pub(crate) fn to_proto(operation: load::Operation, data: &Bytes) -> Operation {
    match operation {
        load::Operation::Get(path) => Operation::Get(v1::GetRequest { path, options: None }),
        load::Operation::GetLinearizable(path) => {
            let consistency = v1::Consistency::Linearizable.into();
            let options = Some(v1::RequestOptions { consistency, ..v1::RequestOptions::default() });
            Operation::Get(v1::GetRequest { path, options })
        }
        load::Operation::Set(path) => set(path, data.clone()),
        load::Operation::Create(path) => create(path, data.clone()),
        load::Operation::Delete(path) => Operation::Delete(v1::DeleteRequest { path, ..v1::DeleteRequest::default() }),
    }
}

pub(crate) fn set(path: String, data: Bytes) -> Operation {
    Operation::SetData(v1::SetDataRequest { path, data: Some(data), ..v1::SetDataRequest::default() })
}

pub(crate) fn upsert(path: String, data: Bytes) -> Operation {
    let upsert = true;
    Operation::SetData(v1::SetDataRequest { path, data: Some(data), upsert, ..v1::SetDataRequest::default() })
}

pub(crate) fn create(path: String, data: Bytes) -> Operation {
    Operation::Create(v1::CreateRequest {
        path,
        data: Some(data),
        create_parents: true,
        ..v1::CreateRequest::default()
    })
}

/// Runs operations on one Channel, `outstanding` at a time. `next` returns the operation with the given number, from 0.
/// Ends at `until`, or when `next` returns `None`.
pub(crate) async fn run_operations(
    connection: transport::Channel,
    outstanding: u64,
    until: Instant,
    mut next: impl FnMut(u64) -> Option<Operation>,
) -> LoadResult {
    let (sender, receiver) = mpsc::channel(outstanding as usize + 1);
    let mut client = SessionServiceClient::new(connection).max_decoding_message_size(64 << 20);
    let began = Instant::now();
    // When each outstanding operation was sent. Replies arrive in the same order.
    let mut sent: VecDeque<Instant> = VecDeque::new();
    let mut id = 0;
    let mut next_request = |count: u64, sent: &mut VecDeque<Instant>| {
        let now = Instant::now();
        let mut operations = Vec::with_capacity(count as usize);
        while operations.len() < count as usize && now < until {
            let Some(operation) = next(id) else { break };
            id += 1;
            operations.push(v1::ChannelOperation { id, timeout_ms: 0, operation: Some(operation) });
            sent.push_back(now);
        }
        v1::ChannelRequest { attach: None, operations, token: None }
    };
    sender.send(next_request(outstanding, &mut sent)).await.unwrap();
    let mut responses = client.channel(ReceiverStream::new(receiver)).await.unwrap().into_inner();
    let mut operations = 0;
    let mut latencies = histogram();
    while !sent.is_empty() {
        let response =
            responses.message().await.unwrap().expect("the stream stays open while operations are outstanding");
        let now = Instant::now();
        let mut replies = 0;
        for item in response.items {
            let Some(Item::Reply(reply)) = item.item else { panic!("not a reply: {item:?}") };
            if let Some(Reply::Error(error)) = reply.result {
                panic!("an operation failed: {error:?}");
            }
            let sent_at = sent.pop_front().expect("one reply for each operation");
            latencies.saturating_record((now - sent_at).as_micros() as u64);
            replies += 1;
        }
        operations += replies;
        let request = next_request(replies, &mut sent);
        if !request.operations.is_empty() {
            sender.send(request).await.unwrap();
        }
    }
    LoadResult { operations, seconds: began.elapsed().as_secs_f64(), latencies }
}

/// Measures get, set and create over Channels.
pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let servers = [super::start(plan, "channel", &[])];
    let api = Api::Channel(&servers);
    api.prepare().await;
    for (workload, target) in [(Workload::Get, 2.5), (Workload::Set, 5.0), (Workload::Create, 6.0)] {
        let measurement = api.run(workload, Concurrency::PIPELINED, plan.duration).await;
        let name = format!("Channel {}, {}", workload.describe(), Concurrency::PIPELINED.describe());
        table.add_cpu_at_most(&name, target, &measurement);
    }
}
