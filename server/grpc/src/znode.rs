//! `ZnodeService`: reads and changes of the tree.

use http::Response;
use tonic::body::Body;

use super::convert::{self, response};
use super::route::IncomingCall;
use super::{explanation, search, tree};

/// Returns `None` for an unknown method.
pub(super) async fn serve(method: &str, call: IncomingCall<'_>) -> Option<Response<Body>> {
    Some(match method {
        "Create" => call.request(convert::create, response::create).await,
        "Get" => call.request(convert::get, response::get).await,
        "Exists" => call.request(convert::exists, response::exists).await,
        "SetData" => call.request(convert::set_data, response::set_data).await,
        "Delete" => call.request(convert::delete, response::delete).await,
        "ListChildren" => call.request(convert::list_children, response::list_children).await,
        "StreamTree" => call.subscribe(tree::begin).await,
        "Search" => call.subscribe(search::begin).await,
        "ListChanges" => call.request(convert::list_changes, response::list_changes).await,
        "GetAcl" => call.request(convert::get_acl, response::get_acl).await,
        "SetAcl" => call.request(convert::set_acl, response::set_acl).await,
        "Multi" => call.request(convert::multi, response::multi).await,
        "MultiRead" => call.request(convert::multi_read, response::multi_read).await,
        "Sync" => call.request(convert::sync, response::sync).await,
        "GetEphemerals" => call.request(convert::get_ephemerals, response::get_ephemerals).await,
        "CheckAccess" => call.request(convert::check_access, response::check_access).await,
        "ExplainAccess" => Box::pin(explanation::serve(call)).await,
        "CountDescendants" => call.request(convert::count_descendants, response::count_descendants).await,
        "GetSize" => call.request(convert::get_size, response::get_size).await,
        _ => return None,
    })
}
