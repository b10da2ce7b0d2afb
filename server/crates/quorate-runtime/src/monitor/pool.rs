//! The report of the pool, as a part of a server's figures.

use std::cmp::Reverse;

use quorate_net::flow::Report;
use quorate_proto::v1;

/// Enough to see whose shortage it is.
const TENANTS_MAX: usize = 5;

pub(super) fn figures(report: Report) -> v1::PoolFigures {
    let mut tenants: Vec<_> = report.tenants.into_iter().collect();
    tenants.sort_by_key(|(_, used)| Reverse((used.waiters, used.held_bytes)));
    let waiting = tenants.iter().map(|(_, used)| used.waiters as u64).sum();
    let tenants = tenants.into_iter().take(TENANTS_MAX).map(|(tenant, used)| v1::PoolTenant {
        tenant: text(tenant),
        held_bytes: used.held_bytes as u64,
        waiting: used.waiters as u64,
    });
    let holders = report.holders.into_iter().map(|(client, bytes)| v1::PoolHolder {
        address: text(client.address),
        tenant: text(client.tenant),
        held_bytes: bytes as u64,
    });
    let closings = report.evictions.latest.into_iter().map(|(client, cause, at)| v1::PoolClosing {
        address: text(client.address),
        tenant: text(client.tenant),
        cause: cause.name().to_owned(),
        age_ms: at.elapsed().as_millis() as u64,
    });
    v1::PoolFigures {
        size_bytes: report.size_bytes as u64,
        waiting,
        wait_ms: report.wait_ms,
        tenants: tenants.collect(),
        holders: holders.collect(),
        closings: closings.collect(),
    }
}

fn text(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}
