//! A tonic client calls the instances of a service through a `BalancedChannel`.

use std::sync::Arc;
use std::time::Duration;

use quorate_client::Client;
use quorate_client::recipes::{BalancedChannel, PersistentEphemeral, Services};
use quorate_tests::harness::{free_address, wait};
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tonic::service::InterceptorLayer;
use tonic::transport::server::{Server, TcpIncoming};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

use super::{client, start_ensemble, start_server};

const SESSION_TIMEOUT: Duration = Duration::from_secs(6);

struct Instance {
    calls: Arc<Notify>,
    registration: PersistentEphemeral,
    stop: oneshot::Sender<()>,
    serving: JoinHandle<Result<(), tonic::transport::Error>>,
}

impl Instance {
    async fn start(client: &Client) -> Instance {
        // The system could assign the port of an instance that has stopped, but is still listed.
        let incoming = TcpIncoming::bind(free_address()).unwrap().with_nodelay(Some(true));
        let address = incoming.local_addr().unwrap().to_string();
        let calls = Arc::new(Notify::new());
        let counted = Arc::clone(&calls);
        let (stop, stopped) = oneshot::channel();
        let count = InterceptorLayer::new(move |request| {
            counted.notify_waiters();
            Ok(request)
        });
        let server = Server::builder().layer(count).add_service(tonic_health::server::health_reporter().1);
        let serving = tokio::spawn(server.serve_with_incoming_shutdown(incoming, async { drop(stopped.await) }));
        let registration =
            Services::new(client, "/services").register("search", &address, address.clone(), SESSION_TIMEOUT);
        wait::on("the registration", registration.present()).await.unwrap();
        Instance { calls, registration, stop, serving }
    }

    /// Returns the registration, which outlasts the instance.
    async fn stop(self) -> PersistentEphemeral {
        drop(self.stop);
        self.serving.await.unwrap().unwrap();
        self.registration
    }
}

async fn call(channel: &BalancedChannel) -> Result<(), tonic::Status> {
    HealthClient::new(channel.clone()).check(HealthCheckRequest::default()).await.map(drop)
}

#[tokio::test]
async fn no_call_fails_while_instances_are_replaced_or_the_quorum_is_lost() {
    let (mut ensemble, _) = start_ensemble().await;
    let client = client(&ensemble, 0);
    let mut instances = futures_util::future::join_all([&client; 3].map(Instance::start)).await;
    let channel = BalancedChannel::start(&client, "/services/search");
    let callers = futures_util::future::join_all([(); 4].map(async |()| {
        loop {
            call(&channel).await.unwrap();
        }
    }));
    let all_get_calls = async |instances: &[Instance]| {
        for instance in instances {
            wait::on("a call", instance.calls.notified()).await;
        }
    };
    let changes = async {
        for _ in 0..30 {
            all_get_calls(&instances).await;
            let _still_listed = instances.remove(0).stop().await;
            instances.push(Instance::start(&client).await);
        }
        all_get_calls(&instances).await;
        ensemble.kill(1);
        ensemble.kill(2);
        sleep(SESSION_TIMEOUT + Duration::from_secs(1)).await;
        let _dead = instances.remove(0).stop().await;
        all_get_calls(&instances).await;
        let newcomer = ensemble.client(&[3]).allow_stale_start().build();
        call(&BalancedChannel::start(&newcomer, "/services/search")).await.unwrap();
        ensemble.restart(1);
        instances.push(Instance::start(&client).await);
        all_get_calls(&instances).await;
    };
    tokio::select! {
        _ = callers => unreachable!(),
        () = changes => {}
    }
}

#[tokio::test]
async fn calls_say_why_there_is_no_instance() {
    let (_server, client) = start_server();
    let channel = BalancedChannel::start(&client, "/services/search");
    let until = async |part: &str| {
        wait::until(part, async || format!("{:?}", call(&channel).await).contains(part)).await;
    };
    until("no instances are registered").await;
    client.create("/services/search/x", "no address").parents().await.unwrap();
    until("neither HOST:PORT").await;
    let instance = Instance::start(&client).await;
    until("Ok").await;
    let registration = instance.stop().await;
    until("Connection refused").await;
    drop(registration);
    until("neither HOST:PORT").await;
    client.set_acl("/services/search", "world:anyone:a".parse().unwrap()).await.unwrap();
    until("not allowed").await;
}

#[tokio::test]
async fn timeout_also_ends_a_call_that_waits_for_a_busy_instance() {
    let (_server, client) = start_server();
    let address = free_address();
    let instance = Server::builder().max_concurrent_streams(1).add_service(tonic_health::server::health_reporter().1);
    tokio::spawn(instance.serve_with_incoming(TcpIncoming::bind(address).unwrap()));
    client.create("/search/a", address.to_string()).parents().await.unwrap();
    let mut search = HealthClient::new(BalancedChannel::start(&client, "/search"));
    let _only_stream = search.watch(HealthCheckRequest::default()).await.unwrap();
    let mut request = tonic::Request::new(HealthCheckRequest::default());
    request.set_timeout(Duration::from_millis(100));
    assert_eq!(search.check(request).await.unwrap_err().message(), "Timeout expired");
}
