//! `ClusterService`: status, members, reconfiguration, leadership, and backups.

use std::sync::Arc;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use quorate_auth::{ConsoleClient, Endpoints, Provider};
use quorate_proto::rpc::ClusterMethod;
use quorate_proto::v1;
use quorate_runtime::audit::AuditLog;
use quorate_tree::check_scope;
use quorate_types::{Code, Error, Identity, LocalOp, Op, Perms, Reply, Restore, ServerId, Status, Update, Zxid};

use super::config::Config;
use super::convert::{self, ParsedRequest, Refusal, ReplyContext, response};
use super::error;
use super::incoming_call::IncomingCall;
use super::options::Call;
use super::responses::Answer;
use super::route::{self, Router};

pub(super) async fn serve(method: ClusterMethod, call: IncomingCall<'_>) -> Answer {
    match method {
        ClusterMethod::Status => status(call).await,
        ClusterMethod::Members => members(call).await,
        ClusterMethod::Reconfigure => call.request(convert::reconfigure, convert::reconfigure_response).await,
        ClusterMethod::TransferLeadership => {
            call.request(convert::transfer_leadership, convert::transfer_response).await
        }
        ClusterMethod::WhoAmI => who_am_i(call).await,
        ClusterMethod::ListProviders => list_providers(call).await,
        ClusterMethod::Digest => call.request(status_request::<v1::DigestRequest>, digest_response).await,
        ClusterMethod::Snapshot => snapshot(call).await,
        ClusterMethod::ReportBackup => report_backup(call).await,
        ClusterMethod::Restore => restore(call).await,
    }
}

async fn status(incoming: IncomingCall<'_>) -> Answer {
    let router = incoming.router;
    let handler =
        async move |call: Call, v1::StatusRequest {}: v1::StatusRequest| Ok(read_status(router, &call).await?.0);
    incoming.unary(handler).await
}

/// Returns the status, and whether a reconfiguration is in progress.
pub(super) async fn read_status(router: &Router, call: &Call) -> Result<(v1::StatusResponse, bool), tonic::Status> {
    let Router { handles, config, started, .. } = router;
    let status = route::call_replica(handles, call, status_request(v1::StatusRequest {}), status_response);
    let members =
        route::call_replica(handles, call, convert::members(v1::MembersRequest {}), convert::members_response);
    let (mut response, members) = tokio::try_join!(status, members)?;
    response.members = add_missing_addresses(members.members, config);
    response.uptime_ms = u64::try_from(Instant::now().duration_since(*started).as_millis()).unwrap_or(u64::MAX);
    response.time_ms = unix_ms(SystemTime::now());
    let own = u32::from(handles.published.header().server.0);
    let is_serving = response.serving;
    response.connection_failures = handles.published.connection_failures();
    response.connection_failures.retain(|failure| failure.server_id != own || !is_serving);
    if let Some(storage) = &mut response.storage {
        (storage.capacity_bytes, storage.available_bytes) = handles.metrics.volume.get();
        storage.damaged_files = handles.metrics.damaged_files.get();
    }
    Ok((response, members.pending_version.is_some()))
}

async fn members(incoming: IncomingCall<'_>) -> Answer {
    let handles = Arc::clone(&incoming.router.handles);
    let config = Arc::clone(&incoming.router.config);
    let handler = async move |call: Call, request: v1::MembersRequest| {
        let response =
            route::call_replica(&handles, &call, convert::members(request), convert::members_response).await?;
        let members = add_missing_addresses(response.members, &config);
        Ok(v1::MembersResponse { members, ..response })
    };
    incoming.unary(handler).await
}

async fn who_am_i(incoming: IncomingCall<'_>) -> Answer {
    let handles = Arc::clone(&incoming.router.handles);
    let names = incoming.router.auth_file().issuers();
    let handler = async move |call: Call, v1::WhoAmIRequest {}: v1::WhoAmIRequest| {
        let identity = |Identity { scheme, id }: &Identity| {
            // As in ZooKeeper, without the hash.
            let id = if scheme == "digest" { id.split(':').next().unwrap_or_default() } else { id.as_str() };
            v1::Identity { scheme: scheme.clone(), id: id.to_owned() }
        };
        Ok(v1::WhoAmIResponse {
            header: Some(route::reply_header(&handles.published.header())),
            identities: call.caller.identities.iter().map(identity).collect(),
            tenant: call.caller.tenant.as_ref().map(ToString::to_string).unwrap_or_default(),
            scopes: call.caller.scopes.names().map(str::to_owned).collect(),
            token_expires_ms: call.token.map(|token| unix_ms(token.expires)),
            issuers: Some(v1::IssuerNames { names }),
        })
    };
    incoming.unary(handler).await
}

async fn list_providers(incoming: IncomingCall<'_>) -> Answer {
    let auth_file = incoming.router.auth_file();
    let handler = async move |_: Call, v1::ListProvidersRequest {}: v1::ListProvidersRequest| {
        let providers = auth_file.providers().into_iter().map(provider).collect();
        Ok(v1::ListProvidersResponse { providers, has_auth_file: auth_file.is_enabled() })
    };
    incoming.unary(handler).await
}

fn provider(Provider { name, issuer, client, endpoints }: Provider) -> v1::Provider {
    let Endpoints { authorization_endpoint, token_endpoint, end_session_endpoint, sends_iss } =
        endpoints.unwrap_or_default();
    let ConsoleClient { id, secret, scopes, audiences, accepts_id_tokens, ends_session } = client;
    v1::Provider {
        name,
        issuer,
        client_id: id,
        client_secret: secret.unwrap_or_default(),
        scopes,
        audiences,
        accepts_id_tokens,
        authorization_endpoint,
        token_endpoint,
        end_session_endpoint: if ends_session { end_session_endpoint.unwrap_or_default() } else { String::new() },
        sends_iss,
    }
}

fn unix_ms(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

async fn snapshot(incoming: IncomingCall<'_>) -> Answer {
    let handles = Arc::clone(&incoming.router.handles);
    let router = incoming.router;
    let handler = async move |call: Call, request: v1::SnapshotRequest| {
        check_caller(&LocalOp::Snapshot.into(), "snapshot", &call, handles.audit.as_ref())?;
        let parts = router.snapshots.send(&handles.inbox, &handles.published, &call, request).await?;
        // The snapshot may be of a later state than the request, with a znode that has become private since.
        router.check_operator(&call).await?;
        Ok(parts)
    };
    incoming.stream(handler).await
}

async fn report_backup(incoming: IncomingCall<'_>) -> Answer {
    let handles = Arc::clone(&incoming.router.handles);
    let router = incoming.router;
    let handler = async move |call: Call, v1::ReportBackupRequest {}: v1::ReportBackupRequest| {
        check_caller(&LocalOp::Snapshot.into(), "snapshot", &call, handles.audit.as_ref())?;
        router.check_operator(&call).await?;
        // Without an auth file every caller has the scope, and the ACLs say who may take backups.
        if router.authenticator.is_none() {
            let root = convert::check_access(v1::CheckAccessRequest { path: "/".to_owned(), options: None });
            let access = route::call_replica(&handles, &call, root, response::check_access).await?;
            if Perms(access.perms) != Perms::ALL {
                return Err(error::plain(&Error::new(Code::NoAuth, "backups need every permission on /")));
            }
        }
        handles.metrics.last_backup.set(handles.clock.now().wall_ms / 1_000);
        Ok(v1::ReportBackupResponse { header: Some(route::reply_header(&handles.published.header())) })
    };
    incoming.unary(handler).await
}

async fn restore(incoming: IncomingCall<'_>) -> Answer {
    let handles = Arc::clone(&incoming.router.handles);
    let files = Arc::clone(&incoming.router.snapshots);
    let handler = async move |call: Call, requests| {
        let step = Update::Restore(Restore::Begin { backup: Zxid::ZERO });
        check_caller(&step.into(), "restore_begin", &call, handles.audit.as_ref())?;
        let _permit = files.acquire_restore_permit()?;
        super::restore::restore(handles, files.label, call, requests).await
    };
    incoming.collect(handler).await
}

/// Checks the scope for an operation that needs one of a few permits. The replica checks the scope, too, but only after
/// the caller has a permit, which other callers may need.
pub(super) fn check_caller(
    op: &Op,
    action: &'static str,
    call: &Call,
    audit: Option<&AuditLog>,
) -> Result<(), tonic::Status> {
    check_scope(op, &call.caller).map_err(|refused| {
        if let Some(audit) = audit {
            audit.record_denied(action, None, &call.caller, call.origin.audited());
        }
        error::plain(&refused)
    })
}

/// Adds addresses from this server's settings to members that have none in the replicated configuration.
fn add_missing_addresses(mut members: Vec<v1::Member>, config: &Config) -> Vec<v1::Member> {
    for member in members.iter_mut().filter(|member| member.address.is_none()) {
        let server = u8::try_from(member.server_id).ok().map(ServerId);
        member.address =
            server.and_then(|server| config.member_addresses.get(&server)).and_then(convert::public_address);
    }
    members
}

/// Converts a request for data that is part of the server's status.
fn status_request<Q>(_: Q) -> Result<ParsedRequest, Refusal> {
    Ok(ParsedRequest::new(LocalOp::Status, None))
}

fn digest_response(reply: Reply, _: &ReplyContext, header: Option<v1::ReplyHeader>) -> Option<v1::DigestResponse> {
    let Reply::Status(status) = reply else { return None };
    let digest = Bytes::copy_from_slice(&status.digest.to_be_bytes());
    Some(v1::DigestResponse { header, zxid: status.applied.0, digest })
}

/// Converts the status of this server. The caller adds what the replica does not know.
fn status_response(reply: Reply, _: &ReplyContext, header: Option<v1::ReplyHeader>) -> Option<v1::StatusResponse> {
    let Reply::Status(status) = reply else { return None };
    let Status {
        role: _,
        epoch: _,
        history_time_ms: _,
        leader,
        serving,
        amnesiac,
        logged,
        durable,
        committed: _,
        applied,
        snapshot,
        history,
        disk_full,
        sync_ms,
        awaits,
        cut_links,
        voters: _,
        enforces_quotas,
        memory_bytes,
        memory_limit,
        znodes,
        data_bytes,
        ephemerals,
        sessions,
        watches,
        outboxes,
        digest,
        is_corrupt: _,
        differs_since: _,
        repairs: _,
        foreign_members: _,
        old_members: _,
        defers_to: _,
        incarnation_id: _,
        last_txn_ms: _,
        failed_joins: _,
        damaged_record: _,
        has_unrepaired_files: _,
        unknown_peers: _,
    } = *status;
    // Zxid of the described state: the server may have applied further txns since.
    let header = header.map(|header| v1::ReplyHeader { zxid: applied.0, ..header });
    Some(v1::StatusResponse {
        header,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: quorate_runtime::telemetry::commit().to_owned(),
        serving: serving && !amnesiac,
        leader_id: leader.0.into(),
        state: Some(v1::StateSummary {
            znodes,
            data_bytes,
            ephemerals,
            digest: Bytes::copy_from_slice(&digest.to_be_bytes()),
            memory_bytes,
            memory_limit_bytes: memory_limit,
        }),
        storage: Some(v1::StorageSummary {
            logged_zxid: logged.0,
            durable_zxid: durable.0,
            snapshot_zxid: snapshot.0,
            full: disk_full,
            sync_ms,
            ..v1::StorageSummary::default()
        }),
        sessions,
        watches,
        streams: outboxes,
        history_zxid: history.0,
        awaited_ids: awaits.into_iter().map(|server| server.0.into()).collect(),
        cut_links: cut_links
            .iter()
            .map(|(from, to)| v1::CutLink { from_id: from.0.into(), to_id: to.0.into() })
            .collect(),
        enforces_quotas,
        ..v1::StatusResponse::default()
    })
}
