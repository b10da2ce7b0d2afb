//! The calls of `TenantService` that revoke tokens, and list the revocations. A revocation that would match no token
//! is refused, because its caller would take a leaked token for harmless.

use std::sync::Arc;

use quorate_auth::{TokenError, VerificationBudget};
use quorate_proto::v1;
use quorate_text::nearest::{find_nearest, suggestion};
use quorate_tree::Revoked;
use quorate_types::{Caller, Code, Error, LocalOp, Op, Request, TenantChange, TenantName, Update};
use tonic::Status;

use crate::cluster::check_caller;
use crate::convert::{self, ParsedRequest, Refusal};
use crate::error::{self, Idempotency};
use crate::incoming_call::IncomingCall;
use crate::options::Call;
use crate::responses::Answer;
use crate::route::{self, Router};

/// Maximum number of revocations in a response.
const PAGE_MAX: usize = 1_000;

pub(super) async fn revoke(incoming: IncomingCall<'_>) -> Answer {
    let router = incoming.router;
    let handler = async move |call: Call, request: v1::RevokeTokensRequest| {
        if let Some((issuer, _)) = request.subject.split_once('/') {
            check_scope(router, &call)?;
            check_issuer(issuer, &router.auth_file().issuers()).map_err(|refusal| error::refused(&refusal))?;
        }
        let parsed = convert::revoke_tokens(request, call.caller.tenant.as_ref());
        route::call_replica(&router.handles, &call, parsed, convert::revoke_tokens_response).await
    };
    incoming.unary(handler).await
}

fn check_issuer(issuer: &str, known: &[String]) -> Result<(), Refusal> {
    if known.iter().any(|name| name == issuer) {
        return Ok(());
    }
    let nearest = find_nearest(issuer, known.iter().map(String::as_str));
    let issuer: String = issuer.chars().take(100).collect();
    let detail = format!("the auth file has no issuer {issuer:?}, only {}{}", known.join(", "), suggestion(nearest));
    Err(Refusal::bad("subject", detail))
}

pub(super) async fn revoke_leaked(incoming: IncomingCall<'_>) -> Answer {
    let router = incoming.router;
    let handler = async move |call: Call, v1::RevokeLeakedTokenRequest { token }: v1::RevokeLeakedTokenRequest| {
        check_scope(router, &call)?;
        let verified = router.auth_file().verify(token.trim(), &VerificationBudget::default()).await;
        let verified = verified.map_err(|error| refuse_token(&error))?;
        let tenant = call.caller.tenant.clone();
        if let Some(own) = tenant.as_ref().filter(|own| !verified.rights.tenants.contains(own)) {
            let detail = format!("it is not for your tenant, {own}: ask an operator to revoke it");
            return Err(error::refused(&Refusal::bad("token", detail)));
        }
        let subject = verified.subject().to_owned();
        let change = TenantChange::Revoke { tenant, subject: Some(subject.clone()), issued_s: Some(verified.issued_s) };
        let parsed = Ok(ParsedRequest::new(Update::Tenant(change), None));
        let revoked = route::call_replica(&router.handles, &call, parsed, convert::revoke_tokens_response).await?;
        Ok(v1::RevokeLeakedTokenResponse { header: revoked.header, subject })
    };
    incoming.unary(handler).await
}

/// Never has the code of a refused token, which the caller would relate to its own.
fn refuse_token(error: &TokenError) -> Status {
    let detail = match error {
        TokenError::KeysUnavailable(_) => return error::plain(&Error::new(Code::Unavailable, error.to_string())),
        TokenError::Expired => "it has expired, so the servers refuse it already".to_owned(),
        _ => format!("nothing was revoked, because {error}"),
    };
    error::refused(&Refusal::bad("token", detail))
}

pub(super) async fn list(incoming: IncomingCall<'_>) -> Answer {
    let router = incoming.router;
    let handler = async move |call: Call, v1::ListRevocationsRequest { after }: v1::ListRevocationsRequest| {
        check_scope(router, &call)?;
        let handles = &router.handles;
        // The list has each revocation that was acknowledged before the call.
        let sync = Request::new(LocalOp::Sync, Arc::new(Caller::server()));
        let synced = handles.inbox.call(Request { deadline_ms: call.deadline_ms, ..sync }).await;
        let header = handles.published.header();
        synced.response.map_err(|failed| error::status(&failed, synced.zxid, header, Idempotency::Read))?;

        let registry = handles.published.tenants().unwrap_or_default();
        let tenants: Vec<Option<&TenantName>> = match &call.caller.tenant {
            Some(own) => vec![Some(own)],
            None => std::iter::once(None).chain(registry.iter().map(|record| Some(&record.name))).collect(),
        };
        let after = after.split_once('/');
        let is_reached = |tenant: &Option<&TenantName>| after.is_none_or(|(first, _)| name_of(*tenant) >= first);
        let all = tenants.into_iter().filter(is_reached).flat_map(|tenant| registry.revoked_in(tenant));
        let mut later = all.filter(|revoked| Some((name_of(revoked.tenant), revoked.subject)) > after);
        let revocations: Vec<v1::Revocation> = later.by_ref().take(PAGE_MAX).map(wire_revocation).collect();
        let next = match (later.next(), revocations.last()) {
            (Some(_), Some(last)) => format!("{}/{}", last.tenant, last.subject),
            _ => String::new(),
        };
        Ok(v1::ListRevocationsResponse { header: Some(route::reply_header(&header)), revocations, next })
    };
    incoming.unary(handler).await
}

fn name_of(tenant: Option<&TenantName>) -> &str {
    tenant.map_or("", TenantName::as_str)
}

fn wire_revocation(Revoked { tenant, subject, until_s }: Revoked<'_>) -> v1::Revocation {
    let issued_until_ms = i64::try_from(until_s.saturating_mul(1_000)).unwrap_or(i64::MAX);
    v1::Revocation { tenant: name_of(tenant).to_owned(), subject: subject.to_owned(), issued_until_ms }
}

/// Checks that the caller may revoke tokens, in its tenant if it has one.
fn check_scope(router: &Router, call: &Call) -> Result<(), Status> {
    let change = TenantChange::Revoke { tenant: call.caller.tenant.clone(), subject: None, issued_s: None };
    check_caller(&Op::from(Update::Tenant(change)), "revoke_tokens", call, router.handles.audit.as_ref())
}
