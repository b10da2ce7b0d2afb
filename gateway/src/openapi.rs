//! The OpenAPI document: generated from the routes, then completed with what the generator cannot express.

mod discriminator;
pub(crate) mod docs;
mod json_routes;
mod media_types;

use std::collections::BTreeMap;

use bytes::Bytes;
use http::header::{ETAG, LOCATION, WWW_AUTHENTICATE};
use utoipa::OpenApi as _;
use utoipa::openapi::content::ContentBuilder;
use utoipa::openapi::header::HeaderBuilder;
use utoipa::openapi::path::{Operation, Parameter, ParameterBuilder, ParameterIn, PathItem};
use utoipa::openapi::response::{Response, ResponseBuilder};
use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, Schema, SchemaFormat, Type};
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{OpenApi, Ref, RefOr, Required};

use crate::{api, header};

const DESCRIPTION: &str = "\
Quorate is a coordination service with ZooKeeper's model: a tree of small znodes that all servers change in the \
same order.\n\n\
**Paths of znodes** are part of the URL, `/v1/znodes/app/config`, with raw or percent-encoded slashes. OpenAPI \
has no path parameter with slashes, so tools that follow this document encode them. The root is `/v1/znodes/`. \
Paths with an empty segment, `.`, `..`, a control character or invalid UTF-8 are rejected.\n\n\
**Media types**: on `/v1/znodes/` and `/v1/watch`, the headers `Content-Type` and `Accept` choose between JSON and \
another format, such as raw data or an event stream. The ids of these operations end with `Negotiated`. If you \
generate a client, use the same routes below `/v1/json/` instead, which always speak JSON. Generators can handle only \
one media type for each body, so this document lists that one under `content`, and all others under \
`x-other-content`.\n\n\
**64-bit ids** (zxids, sessions) are strings `0x..`. Times are in the format of RFC 3339, and also in \
milliseconds.\n\n\
**Errors** are `application/problem+json` (RFC 9457) with a `code` for programs. Clients that prefer \
`text/html`, such as browsers, get a page instead. Requests that are not valid HTTP (400), or whose URL (414) or \
header (431) is too large to be read, get a response without a body.\n\n\
**Tokens**: if the servers have an auth file, send `Authorization: Bearer <token>`. Without a valid token the response \
is 401, and the `name` of the problem is `TOKEN_EXPIRED` if the token has expired. If the token lacks a scope, the \
response is 403. Servers without an auth file ignore tokens.\n\n\
**Passwords**: `Authorization: Basic` with a name and a password authenticates the caller for ACLs of the scheme \
`digest`. No response asks for a password, so browsers show no dialog for it.\n\n\
**Tenants**: for callers of a tenant, `/` is the root of the tenant, and no other znodes exist. If a token names \
several tenants, choose one with the header `Quorate-Tenant`. Callers with the scope \
`super` and no tenant of their own can choose any tenant.\n\n\
**Reading your own writes** through any server: send the `Quorate-Zxid` of a response as `Quorate-Min-Zxid`.\n\n\
**Retries**: if a write with an `Idempotency-Key` is sent again soon, it is not applied again. Operations that do not \
list this header ignore it and do not need it: an unused second session expires, a tenant can be created only once, \
and a configuration that is already in force is not changed again.\n\n\
**Any gateway** in front of the same servers can answer any request: the servers know the sessions, and the \
client of an event stream knows its position.\n\n\
**Overload** is answered with 429 and `Retry-After`. If a limit of the gateway itself is reached, the response \
also has `RateLimit-Policy` and `RateLimit`.\n\n\
**Compression**: long responses are compressed with gzip for clients that accept it, except event streams and raw \
data whose media type is not JSON. The entity tag of a compressed response is valid in conditions too.\n\n\
**Tracing**: the gateway and the servers log the `traceparent` (W3C Trace Context) of a request.";

#[derive(utoipa::OpenApi)]
#[openapi(
    info(title = "Quorate", license(name = "Apache-2.0", identifier = "Apache-2.0")),
    servers((url = "http://localhost:7180", description = "A server on this machine")),
    tags(
        (name = "znodes", description = "The tree: data, metadata, children"),
        (name = "watch", description = "Changes as they happen"),
        (name = "sessions", description = "Sessions, which own ephemeral znodes"),
        (name = "locks", description = "Locks and elections"),
        (name = "cluster", description = "The ensemble"),
        (name = "tenants", description = "Teams that share the ensemble"),
        (name = "operations", description = "The gateway itself"),
    ),
)]
struct Document;

/// Name of the security scheme for tokens.
const BEARER_AUTH: &str = "bearerAuth";

/// Resources that need no token on any server.
const OPEN_PATHS: [&str; 6] = ["/v1/gateway", "/livez", "/readyz", "/readyz/local", "/openapi.json", "/docs"];

/// The document without routes.
pub(crate) fn empty_document() -> OpenApi {
    let mut document = Document::openapi();
    document.info.description = Some(DESCRIPTION.to_owned());
    document
}

/// Returns the OpenAPI document of this API.
#[must_use]
pub fn openapi() -> OpenApi {
    let (_, mut document) = api().split_for_parts();
    document.paths.paths = std::mem::take(&mut document.paths.paths)
        .into_iter()
        .map(|(path, item)| (path.replace("{*path}", "{path}"), item))
        .collect();
    // The first alternative is a request without a token, for servers that need none.
    let with_token = SecurityRequirement::new(BEARER_AUTH, Vec::<String>::new());
    document.security = Some(vec![SecurityRequirement::default(), with_token]);
    if let Some(components) = &mut document.components {
        components.add_security_scheme(BEARER_AUTH, bearer_scheme());
        for schema in components.schemas.values_mut() {
            correct_unsigned_format(schema);
        }
        discriminator::move_tag_into_variants(&mut components.schemas, "Operation");
        for name in ["SearchLine", "Told", "TreeLine"] {
            refer_to_variants(&mut components.schemas, name);
        }
        add_data_to_written(&mut components.schemas);
    }
    for (path, item) in &mut document.paths.paths {
        for (method, operation) in operations(item) {
            complete_operation(path, method, operation);
            media_types::leave_one(path, operation);
        }
    }
    json_routes::add(&mut document.paths);
    document
}

fn bearer_scheme() -> SecurityScheme {
    let description = "A token of an issuer in the servers' auth file.";
    let scheme = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).bearer_format("JWT");
    SecurityScheme::Http(scheme.description(Some(description)).build())
}

/// Corrects the format of unsigned 32-bit integers: the generator's `int32` holds only half of their values.
fn correct_unsigned_format(schema: &mut RefOr<Schema>) {
    let RefOr::T(Schema::Object(object)) = schema else { return };
    let is_unsigned = object.minimum.is_some() && object.maximum.is_none();
    if is_unsigned && object.format == Some(SchemaFormat::KnownFormat(KnownFormat::Int32)) {
        object.format = Some(SchemaFormat::KnownFormat(KnownFormat::Int64));
    }
    for schema in object.properties.values_mut() {
        correct_unsigned_format(schema);
    }
}

/// Makes each variant of `name` a bare reference. openapi-python-client skips a `oneOf` that contains an `allOf`, and
/// openapi-generator's typescript-fetch does not import a variant whose reference has a description.
fn refer_to_variants(schemas: &mut BTreeMap<String, RefOr<Schema>>, name: &str) {
    let Some(RefOr::T(Schema::OneOf(one_of))) = schemas.get_mut(name) else { panic!("{name} has no variants") };
    let mut variants = Vec::new();
    for (index, item) in one_of.items.iter_mut().enumerate() {
        if let RefOr::Ref(reference) = item {
            reference.description.clear();
            continue;
        }
        // The names that openapi-generator makes up for variants, so that its classes keep theirs.
        let variant = if index == 0 { format!("{name}OneOf") } else { format!("{name}OneOf{index}") };
        let schema = std::mem::replace(item, Ref::from_schema_name(variant.clone()).into());
        variants.push((variant, schema));
    }
    schemas.extend(variants);
}

/// With `Prefer: return=representation`, the response to a write has the fields of a read. Some generated clients
/// refuse fields that the schema lacks.
fn add_data_to_written(schemas: &mut BTreeMap<String, RefOr<Schema>>) {
    let (Some(RefOr::T(Schema::Object(read))), Some(RefOr::T(Schema::Object(written)))) =
        (schemas.get("Znode").cloned(), schemas.get_mut("Written"))
    else {
        panic!("Znode and Written are not object schemas");
    };
    for (name, property) in read.properties {
        written.properties.entry(name).or_insert(property);
    }
}

/// Returns the document as JSON.
pub(crate) fn json() -> Bytes {
    Bytes::from(serde_json::to_vec(&openapi()).expect("the document can be serialized"))
}

/// A parameter of several operations.
struct SharedParameter {
    name: &'static str,
    location: ParameterIn,
    /// Selects the operations by method and path.
    applies_to: fn(method: &str, path: &str) -> bool,
    description: &'static str,
    example: &'static str,
    /// Optional regular expression that every valid value matches.
    pattern: Option<&'static str>,
}

const ZNODES: &str = "/v1/znodes/{path}";
const ACLS: &str = "/v1/acls/{path}";
const LOCKS: &str = "/v1/locks/{path}";
const MULTI: &str = "/v1/multi";
const ACCESS_CHECKS: &str = "/v1/access-checks";
const SNAPSHOT: &str = "/v1/cluster/snapshot";
const ENTITY_TAGS: &str = r#"^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$"#;

/// The parameters that the routes do not describe themselves.
const SHARED_PARAMETERS: &[SharedParameter] = &[
    SharedParameter {
        name: "path",
        location: ParameterIn::Path,
        applies_to: |_, path| path.contains("{path}"),
        description: "The znode, without its leading slash; empty for the root.",
        example: "app/config",
        pattern: None,
    },
    SharedParameter {
        name: "Quorate-Min-Zxid",
        location: ParameterIn::Header,
        applies_to: |method, path| match path {
            SNAPSHOT => method == "get",
            LOCKS => matches!(method, "get" | "post"),
            _ => is_about_znodes(path),
        },
        description: "The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.",
        example: "0x5eed:0x100000002",
        pattern: Some("^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$"),
    },
    SharedParameter {
        name: "Quorate-Session",
        location: ParameterIn::Header,
        applies_to: |_, path| is_about_znodes(path),
        description: "The session that the request belongs to. Requires `Quorate-Session-Secret`.",
        example: "0x1f00000001",
        pattern: Some("^0x[0-9a-fA-F]{1,16}$"),
    },
    SharedParameter {
        name: "Quorate-Session-Secret",
        location: ParameterIn::Header,
        applies_to: |_, path| is_about_znodes(path),
        description: "Proves ownership of the session. Requires `Quorate-Session`.",
        example: "AAECAwQFBgcICQoLDA0ODw",
        pattern: Some("^[0-9A-Za-z_-]{22}$"),
    },
    SharedParameter {
        name: "If-None-Match",
        location: ParameterIn::Header,
        applies_to: |method, path| {
            method == "get" && (path == ZNODES || path == ACLS || path == "/v1/stats/{path}") || method == "head"
        },
        description: "Entity tags of representations that the client has. If one of them is current, the response is \
                      304.",
        example: "\"0x100000002\"",
        pattern: Some(ENTITY_TAGS),
    },
    SharedParameter {
        name: "If-Match",
        location: ParameterIn::Header,
        applies_to: |method, path| path == ZNODES && matches!(method, "get" | "head"),
        description: "Entity tags of acceptable representations. If none of them is current, the response is 412.",
        example: "\"0x100000002\"",
        pattern: Some(ENTITY_TAGS),
    },
    SharedParameter {
        name: "If-Match",
        location: ParameterIn::Header,
        applies_to: |method, path| path == ZNODES && matches!(method, "put" | "delete"),
        description: "Write only if the data has not changed since the response with this entity tag. `*`: only if \
                      the znode exists. A recursive delete accepts only `*`.",
        example: "\"0x100000002\"",
        pattern: Some(ENTITY_TAGS),
    },
    SharedParameter {
        name: "If-Match",
        location: ParameterIn::Header,
        applies_to: |method, path| path == ACLS && method == "put",
        description: "Replace only if the ACL has not changed since the response with this entity tag.",
        example: "\"acl-0x100000002-0x100000002-0\"",
        pattern: Some(ENTITY_TAGS),
    },
    SharedParameter {
        name: "If-None-Match",
        location: ParameterIn::Header,
        applies_to: |method, path| path == ZNODES && matches!(method, "put" | "post"),
        description: "`*`: only if the znode does not exist.",
        example: "*",
        pattern: Some("^\\*$"),
    },
    SharedParameter {
        name: "Idempotency-Key",
        location: ParameterIn::Header,
        applies_to: |method, path| is_write(method, path),
        description: "Identifies the write. Once the write is applied, a retry with the same key is not applied again \
                      and gets the same response. A refusal is not stored: a retry of a refused write is decided anew. \
                      With a session, the key is a number from 1 that grows with every write. \
                      Without a session, a key should be random, such as a UUID, so that no other caller uses the same \
                      key, and a retry needs `Quorate-In-Doubt-Ms`.",
        example: "0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11",
        pattern: Some("^[!-~]{1,255}$"),
    },
    SharedParameter {
        name: "Quorate-In-Doubt-Ms",
        location: ParameterIn::Header,
        applies_to: |method, path| is_write(method, path),
        description: "For a retry with an `Idempotency-Key` and without a session: the milliseconds since the first \
                      attempt was sent. If the servers may have deleted the result of that attempt, the response is \
                      409 `REQUEST_ID_FORGOTTEN`. Without this header, a retry after more than a minute may count as \
                      a new write.",
        example: "1500",
        pattern: Some("^[0-9]{1,9}$"),
    },
    SharedParameter {
        name: "Prefer",
        location: ParameterIn::Header,
        applies_to: |method, path| path == ZNODES && matches!(method, "put" | "post"),
        description: "Content of the response: `return=minimal` for no body, `return=representation` for the same \
                      body as in a response to GET. Default: the path and the stat.",
        example: "return=minimal",
        pattern: None,
    },
    SharedParameter {
        name: "Prefer",
        location: ParameterIn::Header,
        applies_to: |method, path| supports_minimal(method, path),
        description: "`return=minimal` for a response without a body.",
        example: "return=minimal",
        pattern: None,
    },
];

/// Whether the operation changes the tree.
fn is_write(method: &str, path: &str) -> bool {
    matches!(method, "put" | "post" | "delete") && matches!(path, ZNODES | ACLS | MULTI)
}

/// Whether the operation accepts the common options of requests about znodes.
fn is_about_znodes(path: &str) -> bool {
    path.contains("{path}") || matches!(path, "/v1/watch" | MULTI | ACCESS_CHECKS)
}

/// Whether the operation supports `Prefer: return=minimal`.
fn supports_minimal(method: &str, path: &str) -> bool {
    path == ACLS && method == "put" || path == MULTI
}

impl SharedParameter {
    fn to_openapi(&self) -> Parameter {
        let required = if self.location == ParameterIn::Path { Required::True } else { Required::False };
        let schema = ObjectBuilder::new().schema_type(Type::String).pattern(self.pattern).build();
        ParameterBuilder::new()
            .name(self.name)
            .parameter_in(self.location.clone())
            .required(required)
            .description(Some(self.description))
            .schema(Some(schema))
            .example(Some(self.example.into()))
            .build()
    }
}

/// Returns the operations of a path with their methods.
fn operations(item: &mut PathItem) -> impl Iterator<Item = (&'static str, &mut Operation)> {
    [
        ("get", &mut item.get),
        ("head", &mut item.head),
        ("put", &mut item.put),
        ("post", &mut item.post),
        ("delete", &mut item.delete),
    ]
    .into_iter()
    .filter_map(|(method, operation)| operation.as_mut().map(|operation| (method, operation)))
}

/// Adds the shared parameters, response headers and the error responses.
fn complete_operation(path: &str, method: &str, operation: &mut Operation) {
    let shared =
        SHARED_PARAMETERS.iter().filter(|shared| (shared.applies_to)(method, path)).map(SharedParameter::to_openapi);
    operation.parameters.get_or_insert_default().extend(shared.map(RefOr::T));
    let responses = &mut operation.responses.responses;
    // The middleware can reject any request, even if the route itself cannot fail.
    responses.entry("default".to_owned()).or_insert_with(|| error_response("Error", method).into());
    if OPEN_PATHS.contains(&path) {
        operation.security = Some(Vec::new());
    } else {
        let unauthenticated = "The token is missing or not valid";
        responses.insert("401".to_owned(), error_response(unauthenticated, method).into());
        let forbidden = "The caller lacks a permission or a scope";
        responses.insert("403".to_owned(), error_response(forbidden, method).into());
    }
    for (status, response) in &mut operation.responses.responses {
        let RefOr::T(response) = response else { continue };
        for (name, description) in response_headers(path, method, status) {
            let text = ObjectBuilder::new().schema_type(Type::String).build();
            let header = HeaderBuilder::new().schema(Some(text)).description(Some(description)).build();
            response.headers.insert(name, header.into());
        }
    }
}

/// Describes a problem document. Responses to HEAD have no body.
fn error_response(description: &str, method: &str) -> Response {
    let response = ResponseBuilder::new().description(description);
    if method == "head" {
        return response.build();
    }
    let problem = ContentBuilder::new().schema(Some(Ref::from_schema_name("Problem"))).build();
    response.content("application/problem+json", problem).build()
}

/// Returns the response headers that the route does not describe itself.
fn response_headers(path: &str, method: &str, status: &str) -> Vec<(String, &'static str)> {
    let is_error = status == "default" || status.starts_with(['4', '5']);
    let mut headers = vec![
        (header::ZXID, "Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`."),
        (header::REQUEST_ID, "Identifies the request in logs: the client's own id, or a generated one."),
    ];
    let has_preference = path == ZNODES && matches!(method, "put" | "post") || supports_minimal(method, path);
    let shows_znode = path == ZNODES || path == "/v1/stats/{path}";
    if shows_znode && method != "delete" && !is_error {
        headers.push((ETAG, "Entity tag of the representation; based on the mzxid."));
        headers.extend(header::STAT);
    }
    if path == ZNODES && matches!(status, "200" | "201") && method != "head" {
        headers.push((header::DATA_NULL, "`true` if the data is null, as opposed to empty."));
    }
    if path == ACLS && !is_error {
        headers.push((ETAG, "Entity tag of the ACL and the stat."));
    }
    if has_preference && !is_error {
        headers.push((header::PREFERENCE_APPLIED, "The applied part of `Prefer`."));
    }
    if status == "201" {
        headers.push((
            LOCATION,
            "Absolute path of the new resource. Behind a proxy, a URL relative to that of the request.",
        ));
    }
    if matches!(status, "401" | "403") {
        headers.push((
            WWW_AUTHENTICATE,
            "Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.",
        ));
    }
    headers.into_iter().map(|(name, description)| (title_case(name.as_str()), description)).collect()
}

/// Returns a header's name in its usual spelling.
fn title_case(name: &str) -> String {
    let capitalized = |word: &str| word[..1].to_uppercase() + &word[1..];
    match name {
        "etag" => "ETag".to_owned(),
        "www-authenticate" => "WWW-Authenticate".to_owned(),
        _ => name.split('-').map(capitalized).collect::<Vec<_>>().join("-"),
    }
}

#[cfg(test)]
mod tests;
