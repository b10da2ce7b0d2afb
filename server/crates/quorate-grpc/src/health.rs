//! `grpc.health.v1`, for load balancers and Kubernetes. A server is SERVING while it can serve writes and is not
//! amnesiac. Writes need a quorum and disk space. An amnesiac server may have lost records that it had acknowledged.
//! While a server relays clients to ZooKeeper, it also has to reach ZooKeeper.

use std::sync::Arc;
use std::time::Duration;

use http::Response;
use quorate_net::flow::UNMETERED_BYTES;
use quorate_proto::rpc::transport::HealthCheck;
use quorate_runtime::handles::Handles;
use tokio_stream::{Stream, StreamExt};
use tonic::body::Body;
use tonic::{Request, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::{self, HealthServer};
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

use super::Config;
use super::network_call::IncomingBody;
use super::route::Router;

/// The name under which a server is SERVING while it serves local reads, which need no quorum.
const LOCAL: &str = "local";

/// Known services; the empty name is the whole server.
const SERVICES: &[&str] = &[
    "",
    LOCAL,
    "quorate.v1.ZnodeService",
    "quorate.v1.SessionService",
    "quorate.v1.WatchService",
    "quorate.v1.LockService",
    "quorate.v1.ClusterService",
    "quorate.v1.MonitorService",
    "quorate.v1.TenantService",
    "quorate.v1.TakeoverService",
];

pub(super) async fn serve(router: &Router, request: http::Request<IncomingBody>) -> Response<Body> {
    let health = Health { handles: Arc::clone(&router.handles), interval: router.config.health_interval };
    let mut server = HealthServer::new(health).max_decoding_message_size(UNMETERED_BYTES);
    match tower::Service::call(&mut server, request).await {
        Ok(response) => response,
        Err(never) => match never {},
    }
}

/// Returns the service alone, for a listener without the other services.
pub fn routes(handles: Arc<Handles>) -> axum::Router {
    let health = Health { handles, interval: Config::default().health_interval };
    let server = HealthServer::new(health).max_decoding_message_size(UNMETERED_BYTES);
    axum::Router::new().route_service("/grpc.health.v1.Health/{method}", server)
}

struct Health {
    handles: Arc<Handles>,
    interval: Duration,
}

impl Health {
    fn status(handles: &Handles, service: &str) -> ServingStatus {
        let check = if service == LOCAL { HealthCheck::LocalReads } else { HealthCheck::Writes };
        if serves(handles, check) { ServingStatus::Serving } else { ServingStatus::NotServing }
    }
}

pub(super) fn serves(Handles { published, clock, .. }: &Handles, check: HealthCheck) -> bool {
    let is_able = match check {
        HealthCheck::LocalReads => published.has_data(),
        HealthCheck::Writes => published.is_serving() && !published.has_failing_relays(),
    };
    is_able && !published.is_stalled(clock)
}

fn response(status: ServingStatus) -> HealthCheckResponse {
    HealthCheckResponse { status: status.into() }
}

#[tonic::async_trait]
impl health_server::Health for Health {
    type WatchStream = std::pin::Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<tonic::Response<HealthCheckResponse>, Status> {
        let service = &request.get_ref().service;
        if !SERVICES.contains(&service.as_str()) {
            return Err(Status::not_found(format!("unknown service {service:?}")));
        }
        Ok(tonic::Response::new(response(Health::status(&self.handles, service))))
    }

    async fn watch(&self, request: Request<HealthCheckRequest>) -> Result<tonic::Response<Self::WatchStream>, Status> {
        let known = SERVICES.iter().find(|name| **name == request.get_ref().service);
        let handles = Arc::clone(&self.handles);
        let mut last = None;
        let ticks = tokio_stream::wrappers::IntervalStream::new(tokio::time::interval(self.interval));
        let changes = ticks.filter_map(move |_| {
            let now = known.map_or(ServingStatus::ServiceUnknown, |service| Health::status(&handles, service));
            (last.replace(now) != Some(now)).then(|| Ok(response(now)))
        });
        Ok(tonic::Response::new(Box::pin(changes)))
    }
}

#[cfg(test)]
mod tests {
    use quorate_runtime::mock_driver::MockDriver;
    use quorate_types::Zxid;

    use super::*;

    #[test]
    fn server_whose_driver_hangs_is_not_serving() {
        let driver = MockDriver::default();
        driver.publish(Zxid(1), true);
        while driver.handles.clock.uptime_ms() < 2 {
            std::thread::yield_now();
        }
        let now_ms = driver.handles.clock.now().monotonic_ms;
        for (turn_ms, status) in [(now_ms - 1_001, ServingStatus::NotServing), (now_ms, ServingStatus::Serving)] {
            driver.begin_turn(turn_ms);
            assert_eq!(Health::status(&driver.handles, ""), status);
        }
    }
}
