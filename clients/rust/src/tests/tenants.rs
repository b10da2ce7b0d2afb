//! Tests of tenants: every call names the chosen one, and operators manage them.

use std::time::Duration;

use futures_util::StreamExt as _;
use quorate_proto::v1;

use crate::fake::{FakeEnsemble, Fault};
use crate::{Access, Client, Error, Reason, TenantLimits, TenantState, WatchEvent};

/// Makes calls of all kinds.
async fn use_client(client: &Client) -> Result<(), Error> {
    client.set("/a", "").await?;
    client.get("/a").await?;
    client.open_session(Duration::from_secs(10)).await?.set("/a", "").await?;
    assert!(matches!(client.watch("/a").start().next().await, Some(Ok(WatchEvent::Created { .. }))));
    client.stream_tree("/").await?;
    client.tenants().await?;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn every_call_names_the_chosen_tenant() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        use_client(&fake.builder().access(access).tenant("shop").build()).await.expect("served");
        let state = fake.state.lock();
        assert!(!state.chosen_tenants.is_empty());
        assert!(state.chosen_tenants.iter().all(|name| name.as_deref() == Some("shop")), "{:?}", state.chosen_tenants);
    }
}

#[tokio::test(start_paused = true)]
async fn callers_of_a_gateway_choose_their_tenants() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let gateway = fake.builder().access(access).forwards_tokens().allow_token_without_tls().build();
        let alice = gateway.with_token("alice");
        for caller in [&alice, &alice.with_tenant("shop"), &alice.with_tenant("bank")] {
            caller.set("/a", "").await.expect("set");
        }
        let state = fake.state.lock();
        assert_eq!(state.chosen_tenants, [None, Some("shop".to_owned()), Some("bank".to_owned())]);
        let expected = (Some("Bearer alice".to_owned()), Some("1".to_owned()));
        assert!(state.credentials.iter().all(|sent| *sent == expected), "{:?}", state.credentials);
        assert_eq!(state.connections, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_name_is_not_sent() {
    let fake = FakeEnsemble::default();
    for name in ["", "two words", "a\nb", "é"] {
        let client = fake.builder().tenant(name).build();
        for error in [client.set("/a", "").await.expect_err("invalid"), client.status().await.expect_err("invalid")] {
            assert_eq!((error.reason(), error.maybe_applied()), (Reason::BadArguments, false), "{error}");
        }
    }
    assert!(fake.state.lock().znodes.is_empty());
}

#[tokio::test(start_paused = true)]
async fn operators_manage_tenants() {
    let client = FakeEnsemble::default().client();
    let limits = TenantLimits { znodes: Some(10), ..TenantLimits::default() };
    let shop = client.create_tenant("shop").limits(limits).await.expect("created");
    assert_eq!((shop.name.as_str(), shop.state, shop.limits), ("shop", TenantState::Active, limits));
    assert_eq!(client.create_tenant("shop").await.expect_err("exists").reason(), Reason::NodeExists);

    let suspended = client.update_tenant("shop").suspended(true).mzxid(shop.mzxid).await.expect("suspended");
    assert_eq!((suspended.state, suspended.limits), (TenantState::Suspended, limits));
    let update = client.update_tenant("shop").limits(TenantLimits::UNLIMITED);
    let outdated = update.clone().mzxid(shop.mzxid).await.expect_err("changed meanwhile");
    assert_eq!(outdated.reason(), Reason::BadVersion);
    let unlimited = update.await.expect("updated");
    assert_eq!((unlimited.state, unlimited.limits), (TenantState::Suspended, TenantLimits::UNLIMITED));
    assert_eq!(client.tenant("shop").await, Ok(unlimited));

    client.create_tenant("bank").await.expect("created");
    let first = client.tenants().limit(1).await.expect("listed");
    assert_eq!((first.tenants[0].name.as_str(), first.more), ("bank", true));
    let last = client.tenants().after("bank").await.expect("listed");
    assert_eq!((last.tenants[0].name.as_str(), last.more), ("shop", false));

    client.delete_tenant("shop").await.expect("deleted");
    assert_eq!(client.tenant("shop").await.expect_err("deleted").reason(), Reason::NoNode);
}

#[tokio::test(start_paused = true)]
async fn tokens_are_revoked_by_tenant_and_subject() {
    let fake = FakeEnsemble::default();
    fake.client().revoke_tokens().tenant("shop").subject("corp/alice").await.expect("revoked");
    let expected = v1::RevokeTokensRequest { tenant: "shop".to_owned(), subject: "corp/alice".to_owned() };
    assert_eq!(fake.state.lock().revocations, [expected]);
}

#[tokio::test(start_paused = true)]
async fn change_is_repeated_only_if_it_was_not_made() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let refuse = |reason| fake.state.lock().faults.push_back(Fault::Refuse(reason));
    refuse(v1::ErrorReason::Throttled);
    client.create_tenant("shop").await.expect("sent again");
    refuse(v1::ErrorReason::Unavailable);
    client.tenant("shop").await.expect("sent again");
    refuse(v1::ErrorReason::Unavailable);
    let error = client.delete_tenant("shop").await.expect_err("the outcome is unknown");
    assert_eq!((error.reason(), error.maybe_applied()), (Reason::Unavailable, true));
    assert!(fake.state.lock().tenants.contains_key("shop"));
}
