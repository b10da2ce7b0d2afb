//! `grpc.reflection`, in the versions `v1` and `v1alpha`, because tools use either.

use std::convert::Infallible;

use http::{Request, Response};
use quorate_net::flow::UNMETERED_BYTES;
use quorate_proto::v1;
use tonic::body::Body;
use tonic_reflection::pb;
use tonic_reflection::server::Builder;
use tower::ServiceExt;
use tower::util::BoxCloneSyncService;

use super::network_call::IncomingBody;

type Server = BoxCloneSyncService<Request<IncomingBody>, Response<Body>, Infallible>;

#[derive(Clone)]
pub(super) struct Reflection {
    v1: Server,
    v1alpha: Server,
}

impl Reflection {
    /// # Panics
    /// If the compiled-in descriptors are invalid, which every test would detect.
    pub(super) fn new() -> Reflection {
        let builder = || {
            Builder::configure()
                .include_reflection_service(false)
                .register_encoded_file_descriptor_set(v1::FILE_DESCRIPTOR_SET)
                // No method names the details of errors, but tools need their types to show them.
                .register_encoded_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
                .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
                .register_encoded_file_descriptor_set(pb::v1::FILE_DESCRIPTOR_SET)
                .register_encoded_file_descriptor_set(pb::v1alpha::FILE_DESCRIPTOR_SET)
        };
        let valid = "the compiled-in descriptors are valid";
        Reflection {
            v1: BoxCloneSyncService::new(builder().build_v1().expect(valid).max_decoding_message_size(UNMETERED_BYTES)),
            v1alpha: BoxCloneSyncService::new(
                builder().build_v1alpha().expect(valid).max_decoding_message_size(UNMETERED_BYTES),
            ),
        }
    }

    pub(super) async fn v1(&self, request: Request<IncomingBody>) -> Response<Body> {
        call(self.v1.clone(), request).await
    }

    pub(super) async fn v1alpha(&self, request: Request<IncomingBody>) -> Response<Body> {
        call(self.v1alpha.clone(), request).await
    }
}

async fn call(server: Server, request: Request<IncomingBody>) -> Response<Body> {
    match server.oneshot(request).await {
        Ok(response) => response,
        Err(never) => match never {},
    }
}
