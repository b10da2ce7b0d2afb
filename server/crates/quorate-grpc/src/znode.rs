//! `ZnodeService`: reads and changes of the tree.

use quorate_proto::rpc::ZnodeMethod;

use super::convert::{self, response};
use super::incoming_call::IncomingCall;
use super::responses::Answer;
use super::{changes, explanation, search, tree};

pub(super) async fn serve(method: ZnodeMethod, call: IncomingCall<'_>) -> Answer {
    let handles = &call.router.handles;
    match method {
        ZnodeMethod::Create => call.request(convert::create, response::create).await,
        ZnodeMethod::Get => call.request(convert::get, response::get).await,
        ZnodeMethod::Exists => call.request(convert::exists, response::exists).await,
        ZnodeMethod::SetData => call.request(convert::set_data, response::set_data).await,
        ZnodeMethod::Delete => call.request(convert::delete, response::delete).await,
        ZnodeMethod::ListChildren => call.request(convert::list_children, response::list_children).await,
        ZnodeMethod::StreamTree => call.subscribe(|call, request, out| tree::begin(handles, call, request, out)).await,
        ZnodeMethod::StreamChanges => {
            call.subscribe(|call, request, out| changes::begin(handles, call, request, out)).await
        }
        ZnodeMethod::Search => call.subscribe(search::begin).await,
        ZnodeMethod::ListChanges => call.request(convert::list_changes, response::list_changes).await,
        ZnodeMethod::GetAcl => call.request(convert::get_acl, response::get_acl).await,
        ZnodeMethod::SetAcl => call.request(convert::set_acl, response::set_acl).await,
        ZnodeMethod::Multi => call.request(convert::multi, response::multi).await,
        ZnodeMethod::MultiRead => call.request(convert::multi_read, response::multi_read).await,
        ZnodeMethod::Sync => call.request(convert::sync, response::sync).await,
        ZnodeMethod::GetEphemerals => call.request(convert::get_ephemerals, response::get_ephemerals).await,
        ZnodeMethod::CheckAccess => call.request(convert::check_access, response::check_access).await,
        ZnodeMethod::ExplainAccess => Box::pin(explanation::serve(call)).await,
        ZnodeMethod::CountDescendants => call.request(convert::count_descendants, response::count_descendants).await,
        ZnodeMethod::GetSize => call.request(convert::get_size, response::get_size).await,
    }
}
