//! Tests of the limits of streams and rates.

use quorate_fixtures::registry::{name, registry};
use quorate_types::{ClusterId, Path, ReadOp, ServerId, TenantChange, WriteOp};

use super::*;
use crate::published::Published;

const NO_RATES: TenantLimits = TenantLimits {
    znodes: None,
    bytes: None,
    sessions: None,
    watches: None,
    streams: None,
    request_rate: None,
    write_rate: None,
};

/// Publishes the tenant `shop` with these limits.
fn publish(published: &Published, limits: TenantLimits) {
    let change = TenantChange::Create { name: name("shop"), limits: limits.into(), adopt: false };
    published.set_tenants(&registry(&[change]));
}

fn traffic(limits: TenantLimits) -> (Published, Arc<TenantTraffic>) {
    let published = Published::new(ClusterId(1), ServerId(1));
    publish(&published, limits);
    let traffic = Traffic::new(published.registry(), Flow::default()).of(&name("shop"));
    (published, traffic)
}

fn read() -> Op {
    LocalOp::Read { op: ReadOp::Exists { path: Path::root() }, watch: false }.into()
}

/// A write of `bytes` bytes.
fn write(bytes: usize) -> Op {
    let path = Path::root();
    let data = Some(vec![0_u8; bytes - 1].into());
    WriteOp::SetData { path, data, precondition: Default::default(), create: None }.into()
}

/// The time to wait, in milliseconds; 0 for an admitted request.
fn delay_ms(admitted: Result<(), Error>) -> u32 {
    admitted.map_or_else(
        |refused| {
            assert_eq!(refused.code(), Code::Throttled);
            refused.retry_after_ms().unwrap()
        },
        |()| 0,
    )
}

#[test]
fn streams_are_limited_until_they_are_closed() {
    let (published, traffic) = traffic(TenantLimits { streams: Some(2), ..NO_RATES });
    let streams = [traffic.open_stream().unwrap(), traffic.open_stream().unwrap()];
    let refused = traffic.open_stream().unwrap_err();
    assert_eq!(refused.code(), Code::QuotaExceeded);
    assert!(refused.detail().contains("allows 2 open streams"), "{refused}");
    publish(&published, TenantLimits { streams: Some(3), ..NO_RATES });
    drop(traffic.open_stream().unwrap());
    publish(&published, TenantLimits { streams: Some(1), ..NO_RATES });
    assert!(traffic.open_stream().is_err());
    drop(streams);
    assert!(traffic.open_stream().is_ok());
}

#[tokio::test(start_paused = true)]
async fn requests_above_a_rate_are_refused_with_the_time_to_wait() {
    let (published, traffic) = traffic(TenantLimits { request_rate: Some(4), write_rate: Some(1_000), ..NO_RATES });
    assert_eq!([(); 4].map(|()| delay_ms(traffic.admit(Cost::of(&read())))), [0; 4]);
    assert_eq!(delay_ms(traffic.admit(Cost::of(&read()))), 250);
    // Sessions stay alive.
    assert_eq!(delay_ms(traffic.admit(Cost::of(&LocalOp::Touch.into()))), 0);
    tokio::time::advance(Duration::from_secs(1)).await;
    assert_eq!(delay_ms(traffic.admit(Cost::of(&write(2_500)))), 0);
    assert_eq!([delay_ms(traffic.admit(Cost::of(&write(10)))), delay_ms(traffic.admit(Cost::of(&read())))], [1_501, 0]);
    assert_eq!(traffic.counts().throttled, 2);
    publish(&published, NO_RATES);
    assert_eq!(delay_ms(traffic.admit(Cost::of(&write(2_500)))), 0);
}

#[tokio::test(start_paused = true)]
async fn requests_that_cannot_be_refused_get_a_place() {
    let (_published, traffic) = traffic(TenantLimits { request_rate: Some(10), ..NO_RATES });
    let cost = Cost { requests: 5, written_bytes: 100 };
    let delays = [(); 4].map(|()| traffic.delay(traffic.reserve(cost)).as_millis());
    assert_eq!(delays, [0, 0, 500, 1_000]);
    assert_eq!(traffic.delay(traffic.reserve(Cost::default())), Duration::ZERO);
}

#[test]
fn traffic_of_a_tenant_is_shared() {
    let all = Traffic::new(Registry::default(), Flow::default());
    let shop = all.of(&name("shop"));
    let bank = all.of(&name("bank"));
    assert!(Arc::ptr_eq(&shop, &all.of(&name("shop"))) && !Arc::ptr_eq(&shop, &bank));
    shop.count_served(Cost { requests: 2, written_bytes: 7 });
    assert_eq!(all.of(&name("shop")).counts().served, Cost { requests: 2, written_bytes: 7 });
}
