//! The tree streams of the fake server, and its unary calls about znodes. These get the same replies as the operations
//! on a Channel.

use std::collections::HashMap;
use std::time::Duration;

use quorate_proto::v1;
use tonic::{Code, Request, Response, Status};
use tonic_types::{ErrorDetails, StatusExt as _};
use v1::znode_service_server::ZnodeService;

use super::{FakeServer, Operation, Reply, ResponseStream, ZXID, error_status, header};

/// A stat in which only the length of the data is set.
fn stat(data: &[u8]) -> Option<v1::Stat> {
    Some(v1::Stat { data_length: data.len() as u32, ..v1::Stat::default() })
}

fn part(nodes: Vec<v1::TreeNode>) -> Result<v1::StreamTreeResponse, Status> {
    Ok(v1::StreamTreeResponse { header: header(), zxid: ZXID, nodes, at: None, progress: None })
}

/// The response to calls that the tests get only on `SessionService.Channel`.
fn by_channel<T>() -> Result<Response<T>, Status> {
    Err(Status::unimplemented("the gateway uses SessionService.Channel"))
}

fn wrong_reply<T>() -> Result<Response<T>, Status> {
    Err(Status::unimplemented("the test has defined a reply of another type"))
}

fn call_header() -> Option<v1::ReplyHeader> {
    header().map(|header| v1::ReplyHeader { zxid: ZXID, ..header })
}

impl FakeServer {
    /// Returns the reply that the test has defined, with an error as the status of the call.
    fn answer_call(&self, operation: Operation) -> Result<Reply, Status> {
        let error = match self.reply_to(operation) {
            Reply::Error(error) => error,
            reply => return Ok(reply),
        };
        let reason = error.reason().as_str_name().trim_start_matches("ERROR_REASON_");
        let mut metadata = HashMap::new();
        metadata.extend(error.path.map(|path| ("path".to_owned(), path)));
        metadata.extend(error.maybe_applied.map(|is_so| ("maybe_applied".to_owned(), is_so.to_string())));
        let mut details = ErrorDetails::with_error_info(reason, "quorate", metadata);
        if let Some(ms) = error.retry_after_ms {
            details.set_retry_info(Some(Duration::from_millis(ms.into())));
        }
        Err(Status::with_error_details(Code::Unknown, error.message, details))
    }
}

#[tonic::async_trait]
impl ZnodeService for FakeServer {
    type StreamTreeStream = ResponseStream<v1::StreamTreeResponse>;
    type SearchStream = ResponseStream<v1::SearchResponse>;
    type StreamChangesStream = ResponseStream<v1::StreamChangesResponse>;

    async fn stream_changes(
        &self,
        _: Request<v1::StreamChangesRequest>,
    ) -> Result<Response<Self::StreamChangesStream>, Status> {
        super::with_real_servers()
    }

    async fn search(&self, _: Request<v1::SearchRequest>) -> Result<Response<Self::SearchStream>, Status> {
        super::with_real_servers()
    }

    async fn get_size(&self, _: Request<v1::GetSizeRequest>) -> Result<Response<v1::GetSizeResponse>, Status> {
        super::with_real_servers()
    }

    async fn explain_access(
        &self,
        _: Request<v1::ExplainAccessRequest>,
    ) -> Result<Response<v1::ExplainAccessResponse>, Status> {
        super::with_real_servers()
    }

    async fn list_changes(
        &self,
        _: Request<v1::ListChangesRequest>,
    ) -> Result<Response<v1::ListChangesResponse>, Status> {
        super::with_real_servers()
    }

    /// Streams three znodes in two messages: the root without data, `a` with text and `b` with binary data. `/none`
    /// does not exist, `/broken` fails after its first message, and `/endless` never ends.
    async fn stream_tree(
        &self,
        request: Request<v1::StreamTreeRequest>,
    ) -> Result<Response<Self::StreamTreeStream>, Status> {
        let request = request.into_inner();
        self.0.tree_requests.lock().unwrap().push(request.clone());
        let path = request.path.as_str();
        if path == "/none" {
            return Err(error_status(Code::NotFound, "NO_NODE"));
        }
        let node = |name: &str, data: &'static [u8], mode: v1::CreateMode| v1::TreeNode {
            path: format!("{path}{name}"),
            stat: stat(data),
            data: (request.with_data && !data.is_empty()).then(|| data.into()),
            acl: request.with_acl.then(|| v1::Acl {
                entries: vec![v1::AclEntry { perms: 1, scheme: "world".to_owned(), id: "anyone".to_owned() }],
            }),
            mode: mode.into(),
            ttl_ms: if mode == v1::CreateMode::Ttl { 5 } else { 0 },
        };
        let first = vec![node("", b"", v1::CreateMode::Persistent), node("/a", b"text", v1::CreateMode::Ttl)];
        let rest = match path {
            "/broken" => vec![Err(error_status(Code::Aborted, "LAGGED"))],
            _ => vec![part(vec![node("/b", b"\xff", v1::CreateMode::Container)])],
        };
        let parts = std::iter::once(part(first.clone())).chain(rest);
        Ok(Response::new(match path {
            "/endless" => Box::pin(tokio_stream::iter(std::iter::repeat_with(move || part(first.clone())))),
            _ => Box::pin(tokio_stream::iter(parts.collect::<Vec<_>>())),
        }))
    }

    async fn create(&self, request: Request<v1::CreateRequest>) -> Result<Response<v1::CreateResponse>, Status> {
        let Reply::Create(reply) = self.answer_call(Operation::Create(request.into_inner()))? else {
            return wrong_reply();
        };
        Ok(Response::new(v1::CreateResponse { header: call_header(), ..reply }))
    }

    async fn get(&self, request: Request<v1::GetRequest>) -> Result<Response<v1::GetResponse>, Status> {
        let Reply::Get(reply) = self.answer_call(Operation::Get(request.into_inner()))? else { return wrong_reply() };
        Ok(Response::new(v1::GetResponse { header: call_header(), ..reply }))
    }

    async fn exists(&self, _: Request<v1::ExistsRequest>) -> Result<Response<v1::ExistsResponse>, Status> {
        by_channel()
    }

    async fn set_data(&self, request: Request<v1::SetDataRequest>) -> Result<Response<v1::SetDataResponse>, Status> {
        let Reply::SetData(reply) = self.answer_call(Operation::SetData(request.into_inner()))? else {
            return wrong_reply();
        };
        Ok(Response::new(v1::SetDataResponse { header: call_header(), ..reply }))
    }

    async fn delete(&self, request: Request<v1::DeleteRequest>) -> Result<Response<v1::DeleteResponse>, Status> {
        let Reply::Delete(reply) = self.answer_call(Operation::Delete(request.into_inner()))? else {
            return wrong_reply();
        };
        Ok(Response::new(v1::DeleteResponse { header: call_header(), ..reply }))
    }

    async fn list_children(
        &self,
        _: Request<v1::ListChildrenRequest>,
    ) -> Result<Response<v1::ListChildrenResponse>, Status> {
        by_channel()
    }

    async fn get_acl(&self, _: Request<v1::GetAclRequest>) -> Result<Response<v1::GetAclResponse>, Status> {
        by_channel()
    }

    async fn set_acl(&self, request: Request<v1::SetAclRequest>) -> Result<Response<v1::SetAclResponse>, Status> {
        let Reply::SetAcl(reply) = self.answer_call(Operation::SetAcl(request.into_inner()))? else {
            return wrong_reply();
        };
        Ok(Response::new(v1::SetAclResponse { header: call_header(), ..reply }))
    }

    async fn multi(&self, request: Request<v1::MultiRequest>) -> Result<Response<v1::MultiResponse>, Status> {
        let Reply::Multi(reply) = self.answer_call(Operation::Multi(request.into_inner()))? else {
            return wrong_reply();
        };
        Ok(Response::new(v1::MultiResponse { header: call_header(), ..reply }))
    }

    async fn multi_read(&self, _: Request<v1::MultiReadRequest>) -> Result<Response<v1::MultiReadResponse>, Status> {
        by_channel()
    }

    async fn sync(&self, _: Request<v1::SyncRequest>) -> Result<Response<v1::SyncResponse>, Status> {
        by_channel()
    }

    async fn get_ephemerals(
        &self,
        _: Request<v1::GetEphemeralsRequest>,
    ) -> Result<Response<v1::GetEphemeralsResponse>, Status> {
        by_channel()
    }

    async fn check_access(
        &self,
        _: Request<v1::CheckAccessRequest>,
    ) -> Result<Response<v1::CheckAccessResponse>, Status> {
        by_channel()
    }

    async fn count_descendants(
        &self,
        _: Request<v1::CountDescendantsRequest>,
    ) -> Result<Response<v1::CountDescendantsResponse>, Status> {
        by_channel()
    }
}
