//! `CallerMetrics`: how callers prove their identities. Only servers with an auth file have these metrics.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

/// What proves the identity of a caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// Nothing: only the address of the caller is known.
    None,
    Certificate,
    Token,
}

/// The labels of [`Proof`], in the order of its variants.
const PROOFS: [&str; 3] = ["none", "certificate", "token"];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ProofLabel {
    proof: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ReasonLabel {
    reason: &'static str,
}

pub struct CallerMetrics {
    calls: [Counter; PROOFS.len()],
    streams: [Gauge; PROOFS.len()],
    refused: Family<ReasonLabel, Counter>,
}

impl CallerMetrics {
    pub(super) fn register(registry: &mut Registry) -> CallerMetrics {
        let calls: Family<ProofLabel, Counter> = Family::default();
        let help = "gRPC calls and ZooKeeper requests by what proves the caller's identity";
        registry.register("callers", help, calls.clone());
        let streams: Family<ProofLabel, Gauge> = Family::default();
        let help = "Open gRPC streams by what proves the caller's identity";
        registry.register("caller_streams", help, streams.clone());
        let refused: Family<ReasonLabel, Counter> = Family::default();
        registry.register("credentials_refused", "Refused credentials by reason", refused.clone());
        CallerMetrics {
            calls: PROOFS.map(|proof| calls.get_or_create(&ProofLabel { proof }).clone()),
            streams: PROOFS.map(|proof| streams.get_or_create(&ProofLabel { proof }).clone()),
            refused,
        }
    }

    pub fn count_call(&self, proof: Proof) {
        self.calls[proof as usize].inc();
    }

    pub fn stream_opened(&self, proof: Proof) {
        self.streams[proof as usize].inc();
    }

    pub fn stream_closed(&self, proof: Proof) {
        self.streams[proof as usize].dec();
    }

    pub fn count_refused(&self, reason: &'static str) {
        self.refused.get_or_create(&ReasonLabel { reason }).inc();
    }
}
