//! A retry is refused if its result is gone, or may be gone by the time that it states, and only then.

use std::time::{Duration, Instant};

use quorate_client::Client;
use quorate_proto::v1;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, wait};
use reqwest::Method;

use super::issuer::{Issuer, SCOPES};
use crate::apis::grpc_client::reason;

/// Creates `count` sequential znodes as the first write of a client. The result has 4 kB for each.
async fn write(server: &Server, token: &str, client: u8, count: usize, since: Option<Instant>) -> Result<(), String> {
    let mut znodes = ZnodeServiceClient::new(server.grpc().await);
    let path = format!("/{}", "n".repeat(4_000));
    let mode = v1::CreateMode::PersistentSequential.into();
    let create = v1::multi_operation::Operation::Create(v1::CreateRequest { path, mode, ..Default::default() });
    let request_id = Some(v1::RequestId { client_id: vec![client; 16].into(), sequence: 1, acknowledged_through: 0 });
    let in_doubt_ms = since.map_or(0, |since| since.elapsed().as_millis() as u64 + 1);
    let mut request = tonic::Request::new(v1::MultiRequest {
        operations: vec![v1::MultiOperation { operation: Some(create) }; count],
        options: Some(v1::RequestOptions { request_id, in_doubt_ms, ..Default::default() }),
    });
    request.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
    znodes.multi(request).await.map(drop).map_err(|status| reason(&status))
}

#[tokio::test]
async fn only_repetitions_from_before_an_eviction_are_refused_also_after_a_snapshot() {
    let issuer = Issuer::new(&["cluster:read"]);
    let arguments = [issuer.server_arguments(), vec!["--snapshot-bytes=1MiB".to_owned()]].concat();
    let mut ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..Default::default() });
    let operator = ensemble.client(&[1]).token(issuer.token(&SCOPES)).allow_token_without_tls().build();
    wait::until("all servers are connected", async || operator.create_tenant("shop").await.is_ok()).await;
    let token = issuer.token_in("shop");
    let early = Some(Instant::now());
    for (client, count) in [(1, 1), (2, 300), (3, 300), (4, 300)] {
        write(ensemble.server(1), &token, client, count, None).await.unwrap();
    }
    // Longer than the servers allow for the difference of their clocks.
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    let late = Some(Instant::now());
    let check = async |ensemble: &Ensemble, new_client: u8| {
        ensemble.wait_until_serving(&[1, 2, 3]).await;
        for id in 1..=3 {
            let server = ensemble.server(id);
            assert_eq!(write(server, &token, 1, 1, early).await, Err("REQUEST_ID_FORGOTTEN".to_owned()));
            assert_eq!(write(server, &token, new_client, 1, late).await, Ok(()));
            assert_eq!(write(server, &token, new_client, 1, early).await, Ok(()), "its result is stored");
        }
    };
    check(&ensemble, 5).await;

    let snapshots = || [1, 2, 3].map(|id| ensemble.server(id).log().matches("snapshot written").count());
    let before = snapshots();
    operator.create("/filler", "").await.unwrap();
    wait::until("snapshots that began after the eviction", async || {
        operator.set("/filler", vec![0; 1_000_000]).await.unwrap();
        snapshots().into_iter().zip(before).all(|(now, before)| now >= before + 2)
    })
    .await;
    (1..=3).for_each(|id| ensemble.kill(id));
    (1..=3).for_each(|id| ensemble.restart(id));
    check(&ensemble, 6).await;
}

#[tokio::test]
async fn repeated_idempotency_key_is_refused_after_an_eviction() {
    let issuer = Issuer::new(&[]);
    let server = issuer.start_server(&[]);
    let operator = Client::builder().addresses([server.address("grpc")]).token(issuer.token(&SCOPES));
    operator.allow_token_without_tls().build().create_tenant("shop").await.unwrap();
    let token = issuer.token_in("shop");
    let rest = server.rest().with_token(&token);
    let began = Instant::now();
    let post = async |key, in_doubt_ms: &str| {
        let headers = [("idempotency-key", key), ("quorate-in-doubt-ms", in_doubt_ms)];
        rest.send(Method::POST, "/v1/znodes/job-?mode=sequential", &headers, "").await.unwrap().json()
    };
    let elapsed_ms = || (began.elapsed().as_millis() + 1).to_string();
    let first = post("first", "0").await;
    assert_eq!(post("first", &elapsed_ms()).await, first);
    write(&server, &token, 1, 850, None).await.unwrap();
    assert_eq!(post("first", &elapsed_ms()).await["code"], "REQUEST_ID_FORGOTTEN");
    assert_eq!(post("first", "0").await["code"], "REQUEST_ID_FORGOTTEN", "curl does not state its doubt");
    assert_eq!(post("first", &u32::MAX.to_string()).await["code"], "REQUEST_ID_FORGOTTEN");
    assert_eq!(post("first", "1.5").await["code"], "BAD_ARGUMENTS");
    assert!(post("second", "0").await["stat"].is_object());
}
