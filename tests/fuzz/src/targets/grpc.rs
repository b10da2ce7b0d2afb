//! Calls each method of the gRPC API, with gRPC and gRPC-Web, with and without a token. No call may cause a panic or an
//! internal error.

use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::choices::Choices;
use crate::deployment::{Caller, Deployment, with_deployment};
use crate::envelope::{Envelope, Version};
use crate::hits;
use crate::protobuf::{Method, Protos, put_framed};

/// The services that a server has beside its own. Their requests have a text in one field.
const STANDARD_METHODS: [&str; 4] = [
    "/grpc.health.v1.Health/Check",
    "/grpc.health.v1.Health/Watch",
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];

const PROTOCOLS: [(Version, &str); 8] = [
    (Version::Http2, "application/grpc"),
    (Version::Http2, "application/grpc"),
    (Version::Http2, "application/grpc"),
    (Version::Http2, "application/grpc+proto"),
    (Version::Http2, "application/grpc-web"),
    (Version::Http11, "application/grpc-web+proto"),
    (Version::Http11, "application/grpc-web-text"),
    (Version::Http10, "application/grpc-web"),
];

static PROTOS: LazyLock<Protos> = LazyLock::new(|| {
    let mut protos = Protos::new(quorate_proto::v1::FILE_DESCRIPTOR_SET);
    let method = |path: &str| Method { path: path.to_owned(), request_type: String::new(), has_request_stream: false };
    protos.methods.extend(STANDARD_METHODS.map(method));
    protos
});

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let with_each_caller = |method| (0..Deployment::CALLERS).map(move |caller| vec![method, caller]);
    (0..PROTOS.methods.len() as u8).flat_map(with_each_caller).collect()
}

pub(super) fn run(input: &[u8]) {
    with_deployment(async |deployment| {
        let choices = &mut Choices::new(input);
        let method = choices.pick(&PROTOS.methods);
        let Caller { site, token } = deployment.choose_caller(choices);
        let (version, content_type) = *choices.pick(&PROTOCOLS);

        let mut body = Vec::new();
        let further_messages = if method.has_request_stream { choices.below(4) } else { choices.one_in(32).into() };
        for _ in 0..=further_messages {
            put_framed(&PROTOS.message(&method.request_type, &site.vocabulary, choices), choices, &mut body);
        }
        if content_type.ends_with("-text") {
            body = choices.vary(STANDARD.encode(body));
        }
        let mut envelope = Envelope::new(version, "POST", &*method.path, body);
        envelope.add_header("content-type", content_type);
        if let Some(token) = token {
            envelope.add_header("authorization", format!("Bearer {token}"));
        }
        if choices.one_in(3) {
            for name in ["quorate-session-id", "quorate-session-secret-bin"] {
                envelope.add_header(name, site.vocabulary.text(name, choices));
            }
        }
        envelope.vary(&site.vocabulary, choices);

        let Some(response) = envelope.send(site.server.grpc_address()).await else { return };
        // A stream that goes on has no status yet.
        let has_succeeded = version == Version::Http2
            && !content_type.contains("-web")
            && response.status == 200
            && response.grpc_status.is_none_or(|status| status == "0");
        hits::count_response(&method.path, has_succeeded, token.is_some());
    });
}
