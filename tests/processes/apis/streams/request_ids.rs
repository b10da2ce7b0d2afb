//! The server stores the results of each client's newest requests, and refuses older request ids, also after a
//! `kill -9`.

use quorate_proto::v1;
use quorate_proto::v1::CreateMode;
use quorate_tests::harness::Server;
use quorate_types::limits::STORED_RESULTS_MAX;
use tonic::Status;

use crate::apis::grpc_client::{GrpcClient, reason};

/// Sends creates of sequential znodes with request ids. If a create is applied twice, there are two znodes.
struct Sender {
    /// The session, if the requests have one.
    options: v1::RequestOptions,
    client_id: Vec<u8>,
    parent: &'static str,
}

impl Sender {
    async fn create(&self, grpc: &mut GrpcClient, sequence: u64, data: &str) -> Result<v1::CreateResponse, Status> {
        self.send(grpc, sequence, 0, data).await
    }

    async fn send(
        &self,
        grpc: &mut GrpcClient,
        sequence: u64,
        acknowledged_through: u64,
        data: &str,
    ) -> Result<v1::CreateResponse, Status> {
        let client_id = self.client_id.clone().into();
        let request_id = Some(v1::RequestId { client_id, sequence, acknowledged_through });
        let request = v1::CreateRequest {
            path: format!("{}/n-", self.parent),
            data: Some(data.to_owned().into()),
            mode: CreateMode::PersistentSequential.into(),
            options: Some(v1::RequestOptions { request_id, ..self.options.clone() }),
            ..v1::CreateRequest::default()
        };
        grpc.znodes.create(request).await.map(tonic::Response::into_inner)
    }

    async fn count_created(&self, grpc: &mut GrpcClient) -> usize {
        grpc.children(self.parent).await.len()
    }
}

#[tokio::test]
async fn request_id_window_survives_a_kill() {
    let mut server = Server::start();
    let mut grpc = GrpcClient::connect(&server).await;
    let session = grpc.open_session(300_000).await;
    let in_session = v1::RequestOptions { session: Some(session), ..v1::RequestOptions::default() };
    let senders = [
        Sender { options: in_session, client_id: vec![], parent: "/session" },
        Sender { options: v1::RequestOptions::default(), client_id: vec![9; 16], parent: "/sessionless" },
    ];
    let newest = STORED_RESULTS_MAX as u64 + 10;
    // The created path for each sequence number, by sender.
    let mut all_paths = Vec::new();
    for sender in &senders {
        grpc.create(sender.parent, CreateMode::Persistent).await;
        let mut paths = vec![String::new()];
        for sequence in 1..=newest {
            paths.push(sender.create(&mut grpc, sequence, "x").await.unwrap().path);
        }
        all_paths.push(paths);
    }
    check_window(&mut grpc, &senders, &all_paths).await;
    server.kill();
    server.restart();
    let mut grpc = GrpcClient::connect(&server).await;
    check_window(&mut grpc, &senders, &all_paths).await;

    // The server also refuses ids that the client has acknowledged, even after a restart.
    for (sender, paths) in senders.iter().zip(&all_paths) {
        let created = sender.send(&mut grpc, newest + 1, newest - 1, "x").await.unwrap();
        assert!(created.path > paths[newest as usize], "{created:?}");
    }
    server.kill();
    server.restart();
    let mut grpc = GrpcClient::connect(&server).await;
    for (sender, paths) in senders.iter().zip(&all_paths) {
        check_reason(sender.create(&mut grpc, newest - 1, "x").await, "REQUEST_ID_FORGOTTEN");
        assert_eq!(sender.create(&mut grpc, newest, "x").await.unwrap().path, paths[newest as usize]);
        assert_eq!(sender.count_created(&mut grpc).await as u64, newest + 1, "a request was applied twice");
    }
}

/// Repeats requests. Checks that the newest requests return their first result, that older requests are refused, and
/// that no request is applied twice.
async fn check_window(grpc: &mut GrpcClient, senders: &[Sender], all_paths: &[Vec<String>]) {
    for (sender, paths) in senders.iter().zip(all_paths) {
        let newest = paths.len() as u64 - 1;
        let oldest = newest - STORED_RESULTS_MAX as u64 + 1;
        for sequence in [oldest, oldest + 1, newest] {
            assert_eq!(sender.create(grpc, sequence, "x").await.unwrap().path, paths[sequence as usize]);
            check_reason(sender.create(grpc, sequence, "y").await, "REQUEST_ID_REUSED");
        }
        for sequence in [1, oldest - 1] {
            check_reason(sender.create(grpc, sequence, "x").await, "REQUEST_ID_FORGOTTEN");
        }
        assert_eq!(sender.count_created(grpc).await as u64, newest, "a request was applied twice");
    }
}

#[track_caller]
fn check_reason(response: Result<v1::CreateResponse, Status>, expected: &str) {
    let status = response.unwrap_err();
    assert_eq!(reason(&status), expected, "{status:?}");
}
