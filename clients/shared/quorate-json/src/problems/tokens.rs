//! The problems with tokens: servers that accept different ones, and long-lived tokens that expire soon.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::proto::{ExpiringToken, TokenIssuer, TokenIssuers};

use super::Severity::Warning;
use super::{ClusterProblem, Ensemble, name_servers, problem};
use crate::words::format_duration;

/// Time after the last change at any server from which a difference is no rotation in progress. Kubernetes takes up to a
/// minute and a half to bring a changed secret to all pods.
const ROTATION_MS_MAX: u64 = 120_000;

/// Characters of a thumbprint that identify a key for people.
const KEY_CHARS: usize = 8;

impl Ensemble {
    /// One problem for each issuer on which servers disagree.
    pub(super) fn of_issuers(&self) -> Vec<ClusterProblem> {
        let reports: Vec<(u32, &TokenIssuers)> =
            self.figures().filter_map(|(id, figures)| Some((id, figures.token_issuers.as_ref()?))).collect();
        let is_settled = reports.iter().all(|(_, report)| report.unchanged_ms >= ROTATION_MS_MAX);
        let issuers = reports.iter().flat_map(|(_, report)| &report.issuers);
        let names: BTreeSet<&str> = issuers.map(|issuer| issuer.name.as_str()).collect();
        names.into_iter().filter_map(|name| of_issuer(name, &reports, is_settled)).collect()
    }

    pub(super) fn of_expiring_tokens(&self) -> Vec<ClusterProblem> {
        let mut left_ms_by_token = BTreeMap::new();
        for (_, figures) in self.figures() {
            let now_ms = figures.now.unwrap_or_default().time_ms;
            for ExpiringToken { subject, tenant, expires_ms } in &figures.expiring_tokens {
                left_ms_by_token.insert((expires_ms, subject, tenant), expires_ms.saturating_sub(now_ms));
            }
        }
        left_ms_by_token.into_iter().map(|((_, subject, tenant), left_ms)| of_token(subject, tenant, left_ms)).collect()
    }
}

fn of_issuer(name: &str, reports: &[(u32, &TokenIssuers)], is_settled: bool) -> Option<ClusterProblem> {
    let mut variants: Vec<(Option<&TokenIssuer>, Vec<u32>)> = Vec::new();
    for (id, report) in reports {
        let issuer = report.issuers.iter().find(|issuer| issuer.name == name);
        match variants.iter_mut().find(|(known, _)| *known == issuer) {
            Some((_, servers)) => servers.push(*id),
            None => variants.push((issuer, vec![*id])),
        }
    }
    let present = || variants.iter().filter_map(|(issuer, _)| *issuer);
    let is_split = present().any(|one| present().any(|other| share_no_key(one, other)));
    if variants.len() == 1 || !is_settled && !is_split {
        return None;
    }
    let has_one_iss = present().all(|one| present().all(|other| one.issuer == other.issuer));
    let has_one_lifetime = present().all(|one| present().all(|other| one.allows_long_lived == other.allows_long_lived));
    let describe = |(issuer, servers): &(Option<&TokenIssuer>, Vec<u32>)| {
        let accepted = match issuer {
            None => "no such issuer".to_owned(),
            Some(issuer) if has_one_iss => describe_keys(issuer),
            Some(issuer) => format!("{} for {:?}", describe_keys(issuer), issuer.issuer),
        };
        let lifetime = match issuer {
            Some(issuer) if !has_one_lifetime && issuer.allows_long_lived => ", lifetime_max above 7d",
            _ => "",
        };
        format!("{}: {accepted}{lifetime}", name_servers(servers.iter().copied()))
    };
    let text = format!(
        "the servers accept different tokens of issuer {name} ({}), so a token may work at only some: give all of them the \
         same auth file, and the same files with keys",
        variants.iter().map(describe).collect::<Vec<String>>().join("; ")
    );
    Some(problem(Warning, None, "operating/tokens.md#replacing-a-key", text))
}

/// In a rotation, any two servers have a key in common.
fn share_no_key(one: &TokenIssuer, other: &TokenIssuer) -> bool {
    !one.keys.is_empty() && !other.keys.is_empty() && !one.keys.iter().any(|key| other.keys.contains(key))
}

fn describe_keys(issuer: &TokenIssuer) -> String {
    let keys: Vec<String> = issuer.keys.iter().map(|key| key.chars().take(KEY_CHARS).collect()).collect();
    match &keys[..] {
        _ if issuer.has_remote_keys => "keys at a URL".to_owned(),
        [] => "no key".to_owned(),
        [only] => format!("key {only}"),
        _ => format!("keys {}", keys.join(", ")),
    }
}

fn of_token(subject: &str, tenant: &str, left_ms: u64) -> ClusterProblem {
    let place = if tenant.is_empty() { String::new() } else { format!(" in tenant {tenant}") };
    let text = format!(
        "the token of {subject}{place} is in use, and expires in {}: sign a new one, and replace the token's file",
        format_duration(left_ms.into())
    );
    problem(Warning, None, "operating/tokens.md#long-lived-tokens", text)
}
