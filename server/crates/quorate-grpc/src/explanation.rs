//! `ZnodeService.ExplainAccess`: joins the rights that the auth file gives a caller with the verdicts of the tree.

use std::sync::Arc;

use quorate_auth::{Authenticator, Grant, Placement, Rights, set_scopes};
use quorate_proto::v1;
use quorate_tree::acl::{is_super, masked_identity, normalize};
use quorate_types::limits::IDENTITIES_MAX;
use quorate_types::{
    AclEntry, Caller, ExplanationQuery, Identity, LocalOp, Permit, Perms, Reply, Scopes, TenantName, Verdict,
};

use super::cluster::check_caller;
use super::convert::{ParsedRequest, Refusal, ReplyContext, parse_path};
use super::error;
use super::incoming_call::IncomingCall;
use super::options::Call;
use super::responses::Answer;
use super::route;

pub(super) async fn serve(incoming: IncomingCall<'_>) -> Answer {
    let handles = &incoming.router.handles;
    let authenticator = incoming.router.auth_file();
    let handler = async move |call: Call, v1::ExplainAccessRequest { path, identities, options }| {
        let path = parse_path(path).map_err(|refusal| error::refused(&refusal))?;
        let (rights, other) = if identities.is_empty() {
            let of_token = call.token.as_ref().map(|token| token.rights.clone());
            (of_token.unwrap_or_else(|| authenticator.rights_without_token(&call.caller.identities)), None)
        } else {
            // First, because the errors of `suppose` tell what the auth file has.
            let op = LocalOp::Explain(ExplanationQuery { path: path.clone(), other: Some(Arc::default()) });
            check_caller(&op.into(), "check_access", &call, handles.audit.as_ref())?;
            let supposed = suppose(&authenticator, &identities, call.caller.tenant.as_ref());
            let (rights, other) = supposed.map_err(|reason| error::refused(&Refusal::bad("identities", reason)))?;
            (rights, Some(Arc::new(other)))
        };
        let caller = Arc::clone(other.as_ref().unwrap_or(&call.caller));
        let request = ParsedRequest::new(LocalOp::Explain(ExplanationQuery { path, other }), options);
        let with_header = |reply, _: &ReplyContext, header| match reply {
            Reply::Verdicts(verdicts) => Some((verdicts, header)),
            _ => None,
        };
        let (verdicts, header) = route::call_replica(handles, &call, Ok(request), with_header).await?;
        let tenant = caller.tenant.as_ref().map(TenantName::as_str);
        Ok(v1::ExplainAccessResponse {
            header,
            identities: caller.identities.iter().map(masked_identity).collect(),
            tenant: tenant.unwrap_or_default().to_owned(),
            scopes: names(caller.scopes),
            own_scopes: names(if authenticator.is_enabled() { rights.own } else { caller.scopes }),
            grants: rights.grants.iter().map(|grant| wire_grant(grant, rights.counts(grant, tenant))).collect(),
            verdicts: verdicts.into_iter().map(|verdict| wire_verdict(verdict, &caller)).collect(),
        })
    };
    incoming.unary(handler).await
}

/// Returns a caller with these identities, in the `asked` tenant, to which the path belongs.
fn suppose(
    authenticator: &Authenticator,
    texts: &[String],
    asked: Option<&TenantName>,
) -> Result<(Rights, Caller), String> {
    if texts.len() > IDENTITIES_MAX {
        return Err(format!("a caller has at most {IDENTITIES_MAX}"));
    }
    // No digests: the answers would confirm guessed passwords.
    let parse = |text: &String| match text.split_once(':') {
        Some((scheme @ ("jwt" | "role" | "x509" | "sasl" | "ip"), id)) if !id.is_empty() => {
            let entry = AclEntry { perms: Perms::ALL, scheme: scheme.to_owned(), id: id.to_owned() };
            normalize(std::slice::from_ref(&entry), &Caller::anonymous()).map_err(|error| error.detail().to_owned())?;
            Ok(Identity { scheme: entry.scheme, id: entry.id })
        }
        _ => Err("write SCHEME:ID, with the scheme jwt, role, x509, sasl or ip".to_owned()),
    };
    let identities = texts.iter().map(parse).collect::<Result<Vec<Identity>, String>>()?;
    let rights = authenticator.suppose(&identities, asked)?;
    let mut caller = Caller { tenant: asked.cloned(), ..Caller::new(identities) };
    if !rights.keep_tenant_of(&caller) {
        return Err(match rights.tenants.first() {
            Some(own) => format!("this caller is in tenant {own}, and can do nothing here: ask with `--tenant {own}`"),
            None => "this caller is in no tenant, and can do nothing here".to_owned(),
        });
    }
    let scopes = rights.scopes_in(caller.tenant.as_ref().map(TenantName::as_str));
    set_scopes(&mut caller, scopes);
    Ok((rights, caller))
}

fn names(scopes: Scopes) -> Vec<String> {
    scopes.names().map(str::to_owned).collect()
}

fn wire_grant(Grant { to, scopes, placement }: &Grant, counts: bool) -> v1::CallerGrant {
    let tenant = match placement {
        Placement::Unchanged => None,
        Placement::Outside => Some(String::new()),
        Placement::In(tenant) => Some(tenant.to_string()),
    };
    v1::CallerGrant { to: masked_identity(to), scopes: names(*scopes), tenant, counts }
}

fn wire_verdict(Verdict { action, outcome }: Verdict, caller: &Caller) -> v1::Verdict {
    let (result, why) = match outcome {
        Err(error) => (error.code().reason(), error.detail().to_owned()),
        Ok(_) if is_super(caller) => ("OK", "the super user passes every ACL".to_owned()),
        Ok(Permit { entries, .. }) if entries.is_empty() => {
            ("OK", "the scope tenant:admin passes every ACL".to_owned())
        }
        Ok(Permit { path, entries }) => {
            let entries: Vec<String> = entries.iter().map(ToString::to_string).collect();
            ("OK", format!("the ACL of {path} has {}", entries.join(",")))
        }
    };
    v1::Verdict { action: action.to_owned(), result: result.to_owned(), why }
}
