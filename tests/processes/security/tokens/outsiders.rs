//! An outsider calls every gRPC method and every HTTP route, with random arguments that aim at a protected subtree.
//!
//! The methods come from the descriptors of the protos, and the routes from the OpenAPI document. Values and unguessable
//! names in the subtree contain [`SECRET`], which no request does. The super user makes the same calls, which shows
//! that they can reveal it.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::recipes::Lock;
use quorate_client::{Acl, Client, CreateMode, Session, WatchKind};
use quorate_tests::harness::{Server, WAIT_MAX, wait};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::issuer::Issuer;
use super::raw_grpc::{self, Field, File, described_files, described_methods, encode_field};
use super::site::{ALL_SCOPES, Site};
use crate::ensemble::restore::take_backup;
use crate::random::Random;

/// Its Base64 is the same wherever it begins in a value of these tests.
const SECRET: &str = "hushes";

/// The paths that the outsider knows or guesses.
const TARGETS: [&str; 5] = ["/", "/vault", "/vault/known", "/vault/lock", "/vault/new"];

/// The owner keeps creating and deleting this znode, so that streams have something to report.
const BUSY: &str = "/vault/known/hushes-busy";

/// Random requests for each method and route.
const REQUESTS: usize = 24;

/// How long the outsider reads a stream after its first response.
const LISTENING: Duration = Duration::from_millis(200);

/// These only read, and show the secret to a caller who may see it.
const REVEALING: [&str; 19] = [
    "ZnodeService/Get",
    "ZnodeService/ListChildren",
    "ZnodeService/StreamTree",
    "ZnodeService/Search",
    "ZnodeService/GetSize",
    "ZnodeService/ListChanges",
    "ZnodeService/MultiRead",
    "LockService/Observe",
    "WatchService/Subscribe",
    "SessionService/ListSessions",
    "ClusterService/Snapshot",
    "MonitorService/ListEvents",
    "get /v1/znodes/{path}",
    "get /v1/children/{path}",
    "get /v1/tree/{path}",
    "get /v1/history/{path}",
    "get /v1/watch",
    "get /v1/sessions",
    "get /v1/cluster/snapshot",
];

/// A server with the protected subtree `/vault`.
struct Vault<'a> {
    server: &'a Server,
    owner: Client,
    /// Has an ephemeral znode and a lock in the subtree.
    session: Session,
    /// From before the subtree existed.
    backup: Vec<Bytes>,
    /// A zxid at which the subtree was still open.
    before: u64,
    files: Vec<File>,
    document: Value,
}

/// The value of a caller's header `authorization`.
type Authorization = Option<String>;

fn pick<T: Clone>(random: &mut Random, all: &[T]) -> T {
    all[random.between(0, all.len() as u64) as usize].clone()
}

fn has_secret(response: &[u8]) -> bool {
    let text = String::from_utf8_lossy(response);
    text.contains(SECRET) || text.contains(&BASE64.encode(SECRET))
}

impl<'a> Vault<'a> {
    async fn fill(server: &'a Server, owner: Client, super_user: &Client) -> Vault<'a> {
        let backup = take_backup(super_user).await;
        for path in ["/vault", "/vault/known", "/vault/known/hushes"] {
            owner.create(path, SECRET).await.unwrap();
        }
        let before = owner.sync().await.unwrap().zxid;
        owner.set_acl("/vault", "auth::cdrwa".parse::<Acl>().unwrap().for_subtree()).await.unwrap();
        owner.create("/vault/hushes-later", SECRET).await.unwrap();
        let ended = owner.open_session(WAIT_MAX).await.unwrap();
        ended.create("/vault/hushes-ended", SECRET).mode(CreateMode::Ephemeral).await.unwrap();
        ended.close().await.unwrap();
        let session = owner.open_session(WAIT_MAX).await.unwrap();
        session.create("/vault/hushes-ephemeral", SECRET).mode(CreateMode::Ephemeral).await.unwrap();
        let document = server.rest().get("/openapi.json").await.unwrap().json();
        Vault { server, owner, session, backup, before, files: described_files(), document }
    }

    /// All that the outsider must not change.
    async fn content(&self) -> Vec<String> {
        let znodes = self.owner.stream_tree("/vault").with_data().with_acl().await.unwrap();
        let znodes: Vec<_> = znodes.try_collect().await.unwrap();
        let lasting = znodes.into_iter().filter(|znode| znode.path != BUSY);
        lasting
            .map(|it| format!("{} {:?} {:?} {} {}", it.path, it.data, it.acl, it.stat.mzxid, it.stat.aversion))
            .collect()
    }

    async fn keep_busy(&self) {
        let mut watch = self.owner.watch(BUSY).kind(WatchKind::Recursive).start();
        loop {
            self.owner.create(BUSY, SECRET).await.unwrap();
            self.owner.delete(BUSY).await.unwrap();
            watch.next().await.unwrap().unwrap();
            tokio::time::sleep(LISTENING / 4).await;
        }
    }

    /// The names of all methods and routes.
    fn entry_points(&self) -> Vec<String> {
        let mut names: Vec<String> = described_methods(&self.files).into_iter().map(|(name, _)| name).collect();
        for (path, item) in self.document["paths"].as_object().unwrap() {
            let methods = item.as_object().unwrap().iter().filter(|(_, operation)| operation["responses"].is_object());
            names.extend(methods.map(|(method, _)| format!("{method} {path}")));
        }
        names
    }

    /// Makes random calls of a method or route. Returns a request whose response has the secret, with that response.
    async fn find_secret(&self, name: &str, caller: &Authorization, random: &mut Random) -> Option<String> {
        let calls = (0..REQUESTS).map(|_| {
            let mut random = Random::from_seed(random.next());
            async move {
                let (request, response) = match name.split_once(' ') {
                    Some((method, route)) => self.call_route(method, route, caller, &mut random).await,
                    None => self.call_method(name, caller, &mut random).await,
                };
                has_secret(&response).then(|| format!("{request}: {}", String::from_utf8_lossy(&response)))
            }
        });
        join_all(calls.collect::<Vec<_>>()).await.into_iter().flatten().next()
    }

    async fn call_method(&self, name: &str, caller: &Authorization, random: &mut Random) -> (String, Vec<u8>) {
        let (_, input_type) = described_methods(&self.files).into_iter().find(|(known, _)| known == name).unwrap();
        let request = self.draw_message(input_type, random);
        let headers = Vec::from_iter(caller.clone().map(|value| ("authorization", value)));
        let connection = self.server.grpc().await;
        let mut received = Vec::new();
        let call = async {
            let mut responses = raw_grpc::send(&connection, name, &headers, &request).await?;
            received.extend(responses.message().await?.unwrap_or_default());
            while let Ok(next) = timeout(LISTENING, responses.message()).await {
                let Some(response) = next? else { break };
                received.extend(response);
            }
            Ok::<(), tonic::Status>(())
        };
        // Some calls wait for their first response, and some streams never pause.
        if let Ok(Err(status)) = timeout(5 * LISTENING, call).await {
            received.extend([status.message().as_bytes(), status.details()].concat());
        }
        (format!("{:?}", Bytes::from(request)), received)
    }

    fn draw_message(&self, type_name: &str, random: &mut Random) -> Vec<u8> {
        let mut types = self.files.iter().flat_map(|file| &file.types);
        let Some(message) = types.find(|known| type_name.rsplit('.').next() == Some(&known.name)) else {
            return Vec::new();
        };
        let mut fields: Vec<&Field> = message.fields.iter().collect();
        // Of the fields in a `oneof`, the last one counts.
        fields.sort_by_cached_key(|_| random.next());
        fields.into_iter().flat_map(|field| self.draw_field(field, random)).collect()
    }

    fn draw_field(&self, field: &Field, random: &mut Random) -> Vec<u8> {
        // Numbers of `FieldDescriptorProto.Type`.
        const UINT64: i32 = 4;
        const FIXED64: i32 = 6;
        const BOOL: i32 = 8;
        const STRING: i32 = 9;
        const MESSAGE: i32 = 11;
        const UINT32: i32 = 13;
        const ENUM: i32 = 14;
        let tag = field.number.cast_unsigned();
        let mut encoded = Vec::new();
        let mut put = |number: u64| prost::encoding::uint64::encode(tag, &number, &mut encoded);
        let is_chosen = random.between(0, 2) == 0;
        match (field.kind, field.name.as_str()) {
            (STRING, "path" | "prefix") => return encode_field(field.number, pick(random, &TARGETS).as_bytes()),
            (STRING, "text") => return encode_field(field.number, b"ush"),
            // Random options would only make most requests invalid.
            (MESSAGE, name) if name != "options" && (is_chosen || field.oneof_index.is_none()) => {
                return encode_field(field.number, &self.draw_message(&field.type_name, random));
            }
            (BOOL, _) if is_chosen => put(1),
            (ENUM, _) => put(random.between(0, 4)),
            (UINT32, "perms") => put(31),
            (UINT64, name) if name.contains("zxid") && random.between(0, 4) == 0 => put(self.before),
            (UINT64, "session_id") if is_chosen => put(self.session.id()),
            (FIXED64, "session_id") if is_chosen => {
                prost::encoding::fixed64::encode(tag, &self.session.id(), &mut encoded);
            }
            _ => {}
        }
        encoded
    }

    async fn call_route(
        &self,
        method: &str,
        route: &str,
        caller: &Authorization,
        random: &mut Random,
    ) -> (String, Vec<u8>) {
        let path = pick(random, &TARGETS);
        let target = route.replace("/{path}", path).replace("{id}", &format!("{:#x}", self.session.id()));
        let parameters = self.document["paths"][route][method]["parameters"].as_array().into_iter().flatten();
        let in_query = parameters.filter(|parameter| parameter["in"] == "query");
        let query: Vec<String> =
            in_query.filter_map(|parameter| self.draw_parameter(parameter, path, random)).collect();
        let url =
            format!("http://{}{}?{}", self.server.address("http"), target.replace("{name}", "shop"), query.join("&"));
        let http = reqwest::Client::builder().no_proxy().build().unwrap();
        let mut request = http.request(method.to_uppercase().parse().unwrap(), &url);
        if let Some(value) = caller {
            request = request.header("authorization", value);
        }
        if ["put", "post"].contains(&method) {
            request = match route {
                "/v1/cluster/snapshot" => request.body(self.backup.concat()),
                _ => {
                    request.header("content-type", "application/json").body(draw_body(route, path, random).to_string())
                }
            };
        }
        let mut received = Vec::new();
        let call = async {
            let mut response = request.send().await.ok()?;
            received.extend(format!("{:?}", response.headers()).bytes());
            while let Some(chunk) = timeout(LISTENING, response.chunk()).await.ok()?.ok()? {
                received.extend(chunk);
            }
            Some(())
        };
        let _ = timeout(5 * LISTENING, call).await;
        (format!("{method} {url}"), received)
    }

    fn draw_parameter(&self, parameter: &Value, path: &str, random: &mut Random) -> Option<String> {
        let name = parameter["name"].as_str().unwrap();
        let value = match name {
            "path" => return Some(format!("path={path}")),
            "text" => return Some("text=ush".to_owned()),
            "with" => "data".to_owned(),
            "at" | "after" | "since" => format!("{:#x}", self.before),
            _ if parameter["schema"].to_string().contains("boolean") => "true".to_owned(),
            _ => return None,
        };
        (random.between(0, 3) == 0).then(|| format!("{name}={value}"))
    }

    /// `outsider` has all that a caller gets without being named as an operator.
    async fn assert_closed(&self, outsider: &Client, authorization: Authorization, super_user: Authorization) {
        let random = &mut Random::new("outsiders");
        let _held = Lock::new(&self.session, "/vault/lock").data(SECRET).acquire().await.unwrap();
        let content = self.content().await;
        let calls = async {
            for name in REVEALING {
                let finds_secret = async || self.find_secret(name, &super_user, random).await;
                wait::until(&format!("the secret from {name}"), finds_secret).await;
            }
            let names = self.entry_points();
            assert!(BTreeSet::from(REVEALING).iter().all(|name| names.iter().any(|known| known == name)));
            for name in names {
                assert_eq!(self.find_secret(&name, &authorization, random).await, None, "{name}");
                assert_eq!(self.content().await, content, "after {name}");
            }
            // No random message is a backup.
            let restore = outsider.restore(stream::iter(self.backup.clone())).force_cluster().allow_wider_access();
            restore.await.unwrap_err();
        };
        tokio::select! {
            () = calls => {}
            () = self.keep_busy() => {}
        }
        assert_eq!(self.content().await, content);
    }
}

fn draw_body(route: &str, path: &str, random: &mut Random) -> Value {
    let acl = json!([{"scheme": "world", "id": "anyone", "perms": "cdrwa"}]);
    let operations = [
        json!({"op": "get", "path": path}),
        json!({"op": "children", "path": path}),
        json!({"op": "get_acl", "path": path}),
        json!({"op": "create", "path": path, "data": "x"}),
        json!({"op": "set", "path": path, "data": "x"}),
        json!({"op": "set_acl", "path": path, "acl": acl}),
        json!({"op": "delete", "path": path}),
    ];
    match route {
        "/v1/multi" => json!({"operations": [pick(random, &operations)]}),
        "/v1/acls/{path}" => json!({"acl": acl}),
        "/v1/access-checks" => json!({"path": path, "perms": "r"}),
        _ => pick(random, &[json!({}), json!({"data": "x"})]),
    }
}

fn basic(credentials: &str) -> Authorization {
    Some(format!("Basic {}", BASE64.encode(credentials)))
}

#[tokio::test]
async fn no_call_gets_into_a_protected_subtree_without_an_auth_file() {
    let server = Server::start();
    let anonymous = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
    let operator = fs::read_to_string(server.data_dir().join("operator.password")).unwrap();
    let vault = Vault::fill(&server, anonymous.with_password("owner", "own"), &anonymous).await;
    vault.assert_closed(&anonymous, None, basic(operator.trim())).await;
}

#[tokio::test]
async fn no_call_gets_into_a_protected_subtree_with_an_auth_file() {
    let site = Site::start(ALL_SCOPES).await;
    let bearer = |issuer: &Issuer, claims: &Value| Some(format!("Bearer {}", issuer.token_with(claims)));
    let outsider = json!({"sub": "outsider"});
    let vault = Vault::fill(&site.server, site.client(&json!({"sub": "owner"})), &site.root()).await;
    let [authorization, super_user] = [&outsider, &Site::root_claims()].map(|claims| bearer(&site.issuer, claims));
    vault.assert_closed(&site.client(&outsider), authorization, super_user).await;
}
