//! `MonitorService`: the figures, the load and the events of all servers, for operators.

mod releases;

use quorate_proto::rpc::MonitorMethod;
use quorate_proto::v1;
use quorate_runtime::monitor;
use quorate_tree::check_scope;
use quorate_types::{Code, Error, LeaderOp, LocalOp, Op, SessionId, SessionQuery};

use super::cluster::{check_caller, read_status};
use super::convert::{Refusal, parse_path};
use super::error;
use super::incoming_call::IncomingCall;
use super::options::Call;
use super::responses::Answer;
use super::route::reply_header;

/// Default length of the lists of paths and clients.
const LIMIT: usize = 20;

pub(super) async fn serve(method: MonitorMethod, call: IncomingCall<'_>) -> Answer {
    match method {
        MonitorMethod::ListServers => list_servers(call).await,
        MonitorMethod::GetLoad => get_load(call).await,
        MonitorMethod::ListEvents => list_events(call).await,
    }
}

async fn list_servers(incoming: IncomingCall<'_>) -> Answer {
    let router = incoming.router;
    let handler = async move |call: Call, v1::ListServersRequest { history_ms }: v1::ListServersRequest| {
        check_caller(&LocalOp::Status.into(), "status", &call, router.handles.audit.as_ref())?;
        let (status, mut servers) =
            tokio::join!(read_status(router, &call), monitor::servers(&router.handles, history_ms, call.deadline_ms));
        let (status, reconfiguring) = status?;
        for &v1::Member { server_id, .. } in &status.members {
            let reason = v1::AbsenceReason::NoAnswer.into();
            let text = "it is not a member yet".to_owned();
            let absence = Some(v1::Absence { server_id, reason, text });
            servers.entry(server_id).or_insert(v1::Server { server_id, figures: None, absence });
        }
        Ok(v1::ListServersResponse { status: Some(status), reconfiguring, servers: servers.into_values().collect() })
    };
    incoming.unary(handler).await
}

async fn get_load(incoming: IncomingCall<'_>) -> Answer {
    let handles = &incoming.router.handles;
    let handler = async move |call: Call, v1::GetLoadRequest { limit }: v1::GetLoadRequest| {
        // The load tells as much about other clients as the list of sessions.
        check_caller(&list_sessions(), "load", &call, handles.audit.as_ref())?;
        let limit = match limit as usize {
            0 => LIMIT,
            limit @ ..=monitor::LIMIT_MAX => limit,
            _ => return Err(error::refused(&Refusal::bad("limit", format!("must be at most {}", monitor::LIMIT_MAX)))),
        };
        let load = monitor::load(handles, &call.caller, limit, call.deadline_ms).await;
        let load = load.ok_or_else(shutting_down)?;
        Ok(v1::GetLoadResponse { header: Some(reply_header(&handles.published.header())), ..load })
    };
    incoming.unary(handler).await
}

async fn list_events(incoming: IncomingCall<'_>) -> Answer {
    let router = incoming.router;
    let handles = &router.handles;
    let handler = async move |call: Call, request: v1::ListEventsRequest| {
        let top = match request.path.is_empty() {
            true => None,
            false => Some(parse_path(request.path.clone()).map_err(|refusal| error::refused(&refusal))?),
        };
        // With a path, a caller that may only read znodes still gets what their history tells.
        if top.is_none() || check_scope(&LocalOp::Sync.into(), &call.caller).is_err() {
            check_caller(&list_sessions(), "events", &call, handles.audit.as_ref())?;
        }
        let is_operator = router.check_operator(&call).await.is_ok();
        let response = monitor::events(handles, &request, &call.caller, is_operator, call.deadline_ms).await;
        let mut response = response.ok_or_else(shutting_down)?;
        if let Some(top) = top {
            releases::add(&mut response, top, &request, handles, &call).await?;
        }
        Ok(v1::ListEventsResponse { header: Some(reply_header(&handles.published.header())), ..response })
    };
    incoming.unary(handler).await
}

fn list_sessions() -> Op {
    LeaderOp::Sessions(SessionQuery::One(SessionId::NONE)).into()
}

fn shutting_down() -> tonic::Status {
    error::plain(&Error::new(Code::Unavailable, "the server is shutting down"))
}
