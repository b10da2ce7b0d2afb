//! The metrics of the gateway. The counters are in arrays, so the hot path needs neither a label lookup nor a lock.

pub(crate) mod exposition;

use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

/// The values of the label `resource`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(usize)]
pub(crate) enum Resource {
    Znodes,
    Children,
    Stats,
    Acls,
    AccessChecks,
    Tree,
    Search,
    History,
    Sizes,
    Multi,
    Watch,
    Locks,
    /// The requests to `Locks` that may wait for other contenders, so that their duration says nothing about the servers.
    LockWaits,
    Holders,
    Sessions,
    Cluster,
    Other,
}

impl Resource {
    const ALL: [Resource; 17] = [
        Resource::Znodes,
        Resource::Children,
        Resource::Stats,
        Resource::Acls,
        Resource::AccessChecks,
        Resource::Tree,
        Resource::Search,
        Resource::History,
        Resource::Sizes,
        Resource::Multi,
        Resource::Watch,
        Resource::Locks,
        Resource::LockWaits,
        Resource::Holders,
        Resource::Sessions,
        Resource::Cluster,
        Resource::Other,
    ];

    /// Returns the resource of the request with this URL path.
    pub(crate) fn of(url_path: &str) -> Resource {
        let Some(rest) = url_path.strip_prefix("/v1/") else { return Resource::Other };
        match rest.split('/').next().unwrap_or_default() {
            "znodes" => Resource::Znodes,
            "children" => Resource::Children,
            "stats" => Resource::Stats,
            "acls" => Resource::Acls,
            "access-checks" => Resource::AccessChecks,
            "tree" => Resource::Tree,
            "search" => Resource::Search,
            "history" => Resource::History,
            "sizes" => Resource::Sizes,
            "multi" => Resource::Multi,
            "watch" => Resource::Watch,
            "json" if rest == "json/watch" => Resource::Watch,
            "json" => Resource::Znodes,
            "locks" => Resource::Locks,
            "holders" => Resource::Holders,
            "sessions" => Resource::Sessions,
            "cluster" => Resource::Cluster,
            _ => Resource::Other,
        }
    }

    pub(crate) fn label(self) -> &'static str {
        match self {
            Resource::Znodes => "znodes",
            Resource::Children => "children",
            Resource::Stats => "stats",
            Resource::Acls => "acls",
            Resource::AccessChecks => "access-checks",
            Resource::Tree => "tree",
            Resource::Search => "search",
            Resource::History => "history",
            Resource::Sizes => "sizes",
            Resource::Multi => "multi",
            Resource::Watch => "watch",
            Resource::Locks => "locks",
            Resource::LockWaits => "lock-waits",
            Resource::Holders => "holders",
            Resource::Sessions => "sessions",
            Resource::Cluster => "cluster",
            Resource::Other => "other",
        }
    }
}

const STATUS_CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];

/// Upper bounds in seconds. The last one allows for a slow upload before the default `request_timeout`.
const DURATION_BUCKETS: [f64; 12] = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.05, 0.25, 1.0, 5.0, 30.0];

/// The metrics of a gateway. Clones share their values.
#[derive(Clone, Debug)]
pub struct Metrics(Arc<Instruments>);

#[derive(Debug)]
struct Instruments {
    /// By resource and status class; the same counters as in `requests_family`.
    requests: [[Counter; STATUS_CLASSES.len()]; Resource::ALL.len()],
    /// By resource; the same histograms as in `durations_family`.
    durations: [Histogram; Resource::ALL.len()],
    requests_family: Family<RequestLabels, Counter>,
    durations_family: Family<ResourceLabels, Histogram, fn() -> Histogram>,
    failures: Counter,
    requests_active: Gauge,
    connections_refused: Counter,
    event_streams: Gauge,
    events: Counter,
    resets: Counter,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    resource: &'static str,
    status: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResourceLabels {
    resource: &'static str,
}

impl Default for Metrics {
    fn default() -> Metrics {
        let requests_family = Family::<RequestLabels, Counter>::default();
        let durations_family: Family<ResourceLabels, Histogram, fn() -> Histogram> =
            Family::new_with_constructor(|| Histogram::new(DURATION_BUCKETS));
        Metrics(Arc::new(Instruments {
            requests: Resource::ALL.map(|resource| {
                STATUS_CLASSES.map(|status| {
                    requests_family.get_or_create_owned(&RequestLabels { resource: resource.label(), status })
                })
            }),
            durations: Resource::ALL
                .map(|resource| durations_family.get_or_create_owned(&ResourceLabels { resource: resource.label() })),
            requests_family,
            durations_family,
            failures: Counter::default(),
            requests_active: Gauge::default(),
            connections_refused: Counter::default(),
            event_streams: Gauge::default(),
            events: Counter::default(),
            resets: Counter::default(),
        }))
    }
}

impl Metrics {
    /// Registers the metrics, with names that begin with `gateway_`.
    pub fn register(&self, registry: &mut Registry) {
        let Instruments { requests_family, durations_family, requests_active, connections_refused, .. } = &*self.0;
        let Instruments { failures, event_streams, events, resets, .. } = &*self.0;
        registry.register("gateway_requests", "HTTP requests answered", requests_family.clone());
        registry.register(
            "gateway_failures",
            "HTTP requests that failed through no fault of the caller",
            failures.clone(),
        );
        registry.register(
            "gateway_request_duration_seconds",
            "Time from the header of a request to the header of its response",
            durations_family.clone(),
        );
        registry.register("gateway_requests_active", "HTTP requests in progress", requests_active.clone());
        registry.register(
            "gateway_connections_refused",
            "Connections closed at once because the limit was reached",
            connections_refused.clone(),
        );
        registry.register(
            "gateway_event_streams",
            "Open event streams, tree streams and snapshots",
            event_streams.clone(),
        );
        registry.register("gateway_events", "Events sent on event streams", events.clone());
        registry.register("gateway_resets", "Watches restarted because their history was gone", resets.clone());
    }

    pub(crate) fn start_request(&self) -> ActiveGuard {
        self.0.requests_active.inc();
        ActiveGuard(self.clone(), |instruments| &instruments.requests_active)
    }

    pub(crate) fn record_response(&self, resource: Resource, status: StatusCode, elapsed: Duration) {
        let class = usize::from(status.as_u16() / 100).clamp(1, STATUS_CLASSES.len()) - 1;
        self.0.requests[resource as usize][class].inc();
        self.0.durations[resource as usize].observe(elapsed.as_secs_f64());
    }

    pub(crate) fn count_failure(&self) {
        self.0.failures.inc();
    }

    pub(crate) fn count_refused_connection(&self) {
        self.0.connections_refused.inc();
    }

    pub(crate) fn start_stream(&self) -> ActiveGuard {
        self.0.event_streams.inc();
        ActiveGuard(self.clone(), |instruments| &instruments.event_streams)
    }

    pub(crate) fn count_events(&self, count: u64) {
        self.0.events.inc_by(count);
    }

    pub(crate) fn count_reset(&self) {
        self.0.resets.inc();
    }
}

/// Decrements a gauge when it is dropped.
#[derive(Debug)]
pub(crate) struct ActiveGuard(Metrics, fn(&Instruments) -> &Gauge);

impl Drop for ActiveGuard {
    fn drop(&mut self) {
        (self.1)(&self.0.0).dec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn registered_metrics_are_exposed() {
        let metrics = Metrics::default();
        let mut registry = Registry::default();
        metrics.register(&mut registry);
        metrics.record_response(Resource::Znodes, StatusCode::NOT_FOUND, Duration::from_millis(2));
        metrics.count_events(3);
        let active_request = metrics.start_request();
        let exposed = || {
            let mut text = String::new();
            prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
            text
        };
        let during = exposed();
        assert!(during.contains("gateway_requests_total{resource=\"znodes\",status=\"4xx\"} 1\n"), "{during}");
        assert!(during.contains("gateway_request_duration_seconds_count{resource=\"znodes\"} 1\n"), "{during}");
        assert!(
            during.contains("gateway_events_total 3\n") && during.contains("gateway_requests_active 1\n"),
            "{during}"
        );
        drop(active_request);
        assert!(exposed().contains("gateway_requests_active 0\n"));
    }

    #[test]
    fn url_prefix_selects_resource() {
        for resource in Resource::ALL {
            assert_eq!(Resource::ALL[resource as usize], resource);
            if !matches!(resource, Resource::Other | Resource::LockWaits) {
                assert_eq!(Resource::of(&format!("/v1/{}/x", resource.label())), resource);
            }
        }
        assert_eq!(Resource::of("/v1/watch"), Resource::Watch);
        assert_eq!(Resource::of("/v1/watches"), Resource::Other);
        assert_eq!(Resource::of("/livez"), Resource::Other);
    }
}
