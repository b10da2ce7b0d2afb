//! A read does not show a later write of its own connection, at the leader, a follower or an observer.

use futures_util::{StreamExt as _, stream};
use quorate_jute::Request;
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server};

use crate::apis::grpc_client::GrpcClient;

const ROUNDS: usize = 30;

#[derive(Clone, Copy)]
enum Step {
    Set(u8),
    Sync,
    Ping,
    GetLarge,
    Get(u8),
}

fn steps() -> Vec<Step> {
    let between = [vec![Step::Sync], vec![Step::Ping], vec![Step::GetLarge; 14]];
    let round =
        |number: usize| [&[Step::Set(number as u8)][..], &between[number % 3][..], &[Step::Get(number as u8)]].concat();
    (0..ROUNDS).flat_map(round).collect()
}

async fn check_zookeeper(server: &Server) {
    let address = server.address("zookeeper").parse().unwrap();
    let (mut connection, _) = Connection::connect(address, &Connection::new_session(30_000)).await.unwrap();
    let path = "/value".into();
    for (xid, step) in (1..).zip(steps()) {
        match step {
            Step::Set(value) => connection.push(xid, &Request::SetData { path, data: Some(&[value]), version: -1 }),
            Step::Sync => connection.push(xid, &Request::Sync { path }),
            Step::Ping => connection.push(-2, &Request::Ping),
            Step::GetLarge => connection.push(xid, &Request::GetData { path: "/large".into(), watch: false }),
            Step::Get(_) => connection.push(xid, &Request::GetData { path, watch: false }),
        }
    }
    connection.flush().await.unwrap();
    for step in steps() {
        let reply = connection.message().await.unwrap().expect("the connection stays");
        if let Step::Get(value) = step {
            // The error code, the length, and the data.
            assert_eq!(reply[12..21], [0, 0, 0, 0, 0, 0, 0, 1, value]);
        }
    }
}

async fn check_channel(server: &Server) {
    let get = |path: &str| Operation::Get(v1::GetRequest { path: path.into(), ..Default::default() });
    let operation = |step| match step {
        Step::Set(value) => Operation::SetData(v1::SetDataRequest {
            path: "/value".into(),
            data: Some(vec![value].into()),
            ..Default::default()
        }),
        Step::Sync => Operation::Sync(Default::default()),
        Step::Ping => Operation::KeepAlive(Default::default()),
        Step::GetLarge => get("/large"),
        Step::Get(_) => get("/value"),
    };
    let operations = (1..).zip(steps()).map(|(id, step)| v1::ChannelOperation {
        id,
        timeout_ms: 0,
        operation: Some(operation(step)),
    });
    let attach = Some(GrpcClient::connect(server).await.open_session(300_000).await);
    let requests = stream::iter([v1::ChannelRequest { attach, operations: operations.collect(), token: None }]);
    let mut sessions = SessionServiceClient::new(server.grpc().await).max_decoding_message_size(usize::MAX);
    let responses = sessions.channel(requests.chain(stream::pending())).await.unwrap().into_inner();
    let mut items = responses.flat_map(|response| stream::iter(response.unwrap().items));
    let mut expected = 0..ROUNDS as u8;
    while !expected.is_empty() {
        let Some(v1::channel_item::Item::Reply(reply)) = items.next().await.unwrap().item else { continue };
        match reply.result.unwrap() {
            v1::channel_reply::Result::Get(v1::GetResponse { data: Some(data), .. }) if data.len() == 1 => {
                assert_eq!(Some(data[0]), expected.next());
            }
            v1::channel_reply::Result::Error(error) => panic!("{error:?}"),
            _ => {}
        }
    }
}

#[tokio::test]
async fn reads_do_not_show_later_writes() {
    let ensemble = Ensemble::start_with(EnsembleOptions { observers: 1, ..Default::default() });
    let client = ensemble.client(&[ensemble.leader().await]).build();
    client.create("/value", "").await.unwrap();
    client.create("/large", vec![0; 1_000_000]).await.unwrap();
    ensemble.wait_until_converged().await;
    for id in ensemble.ids() {
        check_zookeeper(ensemble.server(id)).await;
        check_channel(ensemble.server(id)).await;
    }
}
