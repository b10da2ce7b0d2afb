//! Tests of revocations for long-lived tokens. A leader that does not call `extend` allows no such tokens.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use quorate_types::{TenantChange, TenantLimits, TenantName, Update};

use super::fixture::*;
use crate::Tree;

const DAY_MS: i64 = 86_400_000;

struct Token {
    subject: String,
    issued_s: u64,
}

fn shop() -> TenantName {
    TenantName::new("shop").unwrap()
}

fn setup() -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    pass_days(&mut ensemble, 100);
    create_shop(&mut ensemble);
    extend(&mut ensemble);
    ensemble
}

fn create_shop(ensemble: &mut TestEnsemble) {
    let create = TenantChange::Create { name: shop(), limits: TenantLimits::default().into(), adopt: false };
    ensemble.run(&Update::Tenant(create)).unwrap();
}

fn extend(ensemble: &mut TestEnsemble) {
    while ensemble.extend_revocations() {}
}

fn pass_days(ensemble: &mut TestEnsemble, days: i64) {
    ensemble.advance_clock(ensemble.wall_ms + days * DAY_MS + 1_000);
    for expired in ensemble.leader.expired_znodes(usize::MAX) {
        ensemble.prepare_expiry(&expired);
        ensemble.apply_all();
    }
    while ensemble.clean_up() {}
}

fn sign(ensemble: &TestEnsemble, subject: &str) -> Token {
    Token { subject: subject.into(), issued_s: ensemble.wall_ms as u64 / 1_000 }
}

fn revoke(ensemble: &mut TestEnsemble, tenant: Option<TenantName>, subject: Option<&str>) {
    ensemble
        .run(&Update::Tenant(TenantChange::Revoke { tenant, subject: subject.map(String::from), issued_s: None }))
        .unwrap();
}

fn is_accepted(ensemble: &TestEnsemble, token: &Token) -> bool {
    let is_accepted_by = |tree: &Tree| {
        let is_too_old = tree.tenants().is_too_old(Some(&shop()), token.issued_s, ensemble.wall_ms as u64 / 1_000);
        !is_too_old && !tree.tenants().is_revoked(Some(&shop()), &token.subject, token.issued_s)
    };
    assert_eq!(is_accepted_by(&ensemble.leader), is_accepted_by(&ensemble.follower));
    is_accepted_by(&ensemble.leader)
}

#[test]
fn forgotten_revocation_refuses_the_tokens_that_it_may_have_concerned() {
    for tenant in [Some(shop()), None] {
        let mut ensemble = setup();
        let bystander = sign(&ensemble, "other");
        revoke(&mut ensemble, tenant, Some("leaked"));
        pass_days(&mut ensemble, 6);
        let recent = sign(&ensemble, "other");
        assert!(is_accepted(&ensemble, &bystander));
        pass_days(&mut ensemble, 3);
        assert!(!is_accepted(&ensemble, &bystander), "also under a leader that extends nothing");
        extend(&mut ensemble);
        pass_days(&mut ensemble, 30);
        assert!(!is_accepted(&ensemble, &bystander));
        assert!(is_accepted(&ensemble, &recent));
    }
}

#[test]
fn extension_in_several_txns_survives_a_rollback_between_them() {
    let mut ensemble = setup();
    revoke(&mut ensemble, Some(shop()), None);
    pass_days(&mut ensemble, 0);
    let tokens = ["0", "599", "other"].map(|subject| sign(&ensemble, subject));
    for number in 0..600 {
        revoke(&mut ensemble, Some(shop()), Some(&format!("{number}")));
    }
    assert!(ensemble.extend_revocations());
    pass_days(&mut ensemble, 7);
    assert_eq!(tokens.each_ref().map(|token| is_accepted(&ensemble, token)), [false, false, true]);
    pass_days(&mut ensemble, 2);
    assert!(!is_accepted(&ensemble, &tokens[1]));
}

#[test]
fn token_is_not_older_than_its_tenant() {
    let mut ensemble = setup();
    let earlier = sign(&ensemble, "teller");
    ensemble.run(&Update::Tenant(TenantChange::Delete { name: shop() })).unwrap();
    pass_days(&mut ensemble, 0);
    pass_days(&mut ensemble, 9);
    assert!(ensemble.leader.tenants().get(&shop()).is_none());
    create_shop(&mut ensemble);
    let mut later = sign(&ensemble, "teller");
    later.issued_s -= 30;
    for _ in 0..2 {
        assert!(!is_accepted(&ensemble, &earlier) && is_accepted(&ensemble, &later));
        extend(&mut ensemble);
    }
}

#[test]
fn restore_during_a_rollback_hides_no_forgotten_revocation_in_an_ensemble_without_tenants() {
    for (days, accepts_others) in [(0, true), (9, false)] {
        let mut ensemble = TestEnsemble::new();
        pass_days(&mut ensemble, 100);
        assert!(!ensemble.extend_revocations(), "an empty tree stays empty");
        ensemble.must(create("/data"));
        let [leaked, bystander] = ["leaked", "other"].map(|subject| sign(&ensemble, subject));
        let backup = ensemble.backup();
        pass_days(&mut ensemble, 30);
        extend(&mut ensemble);
        revoke(&mut ensemble, None, Some("leaked"));
        pass_days(&mut ensemble, days);
        revoke(&mut ensemble, None, Some("later"));
        ensemble.restore_whole(&backup);
        extend(&mut ensemble);
        assert!(!is_accepted(&ensemble, &leaked));
        assert_eq!(is_accepted(&ensemble, &bystander), accepts_others);
    }
}

#[test]
fn restored_tenant_without_a_checkpoint_keeps_the_tokens_of_the_last_week() {
    let mut ensemble = TestEnsemble::new();
    pass_days(&mut ensemble, 100);
    let earlier = sign(&ensemble, "billing");
    pass_days(&mut ensemble, 9);
    create_shop(&mut ensemble);
    let backup = ensemble.backup();
    let later = sign(&ensemble, "billing");
    pass_days(&mut ensemble, 2);
    ensemble.restore_whole(&backup);
    extend(&mut ensemble);
    assert!(!is_accepted(&ensemble, &earlier) && is_accepted(&ensemble, &later));
}

#[test]
fn tenant_that_only_the_backup_has_keeps_its_tokens_for_a_week() {
    let mut ensemble = setup();
    let token = sign(&ensemble, "billing");
    pass_days(&mut ensemble, 30);
    extend(&mut ensemble);
    let backup = ensemble.backup();
    for (days, expected) in [(7, true), (8, false)] {
        let mut other = TestEnsemble::new();
        while other.last <= ensemble.last {
            other.open_session();
        }
        other.advance_clock(ensemble.wall_ms + days * DAY_MS);
        other.restore_whole(&backup);
        assert_eq!(is_accepted(&other, &token), expected);
        extend(&mut other);
        assert_eq!(is_accepted(&other, &token), expected);
    }

    revoke(&mut ensemble, Some(shop()), Some("billing"));
    ensemble.run(&Update::Tenant(TenantChange::Delete { name: shop() })).unwrap();
    pass_days(&mut ensemble, 0);
    pass_days(&mut ensemble, 8);
    extend(&mut ensemble);
    ensemble.restore_whole(&backup);
    extend(&mut ensemble);
    assert!(!is_accepted(&ensemble, &token), "its revocation was deleted with the tenant");
}

/// Random histories of revocations, restores and rollbacks. No revoked token is ever accepted. And unless a rollback
/// has lasted for a week, no other token is refused.
#[test]
fn only_revoked_tokens_are_refused_and_all_of_them() {
    for seed in 0..300 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut ensemble = setup();
        let mut tokens: Vec<(Token, bool)> = Vec::new();
        let mut backup = ensemble.backup();
        let mut days_of_rollback = None;
        let mut may_refuse_others = false;
        for step in 0..40 {
            let subject = format!("{}", random.u8(..4));
            match random.u8(..12) {
                0..3 => tokens.push((sign(&ensemble, &subject), false)),
                3..6 => {
                    let is_for_all = random.u8(..5) == 0;
                    let tenant = (is_for_all || random.bool()).then(shop);
                    revoke(&mut ensemble, tenant, (!is_for_all).then_some(&subject));
                    for (token, is_revoked) in &mut tokens {
                        *is_revoked |= is_for_all || token.subject == subject;
                    }
                }
                6..8 => days_of_rollback = days_of_rollback.xor(Some(0)),
                8 => backup = ensemble.backup(),
                9 => ensemble.restore_whole(&backup),
                _ => {
                    let days = random.i64(1..10);
                    pass_days(&mut ensemble, days);
                    days_of_rollback = days_of_rollback.map(|before| before + days);
                    may_refuse_others |= days_of_rollback >= Some(7);
                }
            }
            pass_days(&mut ensemble, 0);
            if days_of_rollback.is_some() {
                continue;
            }
            extend(&mut ensemble);
            for (token, is_revoked) in &tokens {
                let is_accepted = is_accepted(&ensemble, token);
                assert!(!(*is_revoked && is_accepted), "seed {seed}, step {step}: a revoked token is accepted");
                assert!(*is_revoked || is_accepted || may_refuse_others, "seed {seed}, step {step}: refused");
            }
        }
    }
}
