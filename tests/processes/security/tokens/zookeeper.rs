//! The operations of the ZooKeeper API, and its four-letter words.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;

use quorate_jute::request::{AUTH_XID, SetWatches};
use quorate_jute::{Create, OpCode, Reader, ReplyHeader, Request, Text};
use quorate_tests::harness::zookeeper::{Connection, DIGEST_CREDENTIALS, OPEN_ACL, create_flags};
use quorate_tests::harness::{Server, ServerOptions, wait};

use super::access::{Access, Answer, CLUSTER_READ, Callers, Outcome, ZNODE_READ, ZNODE_WRITE};
use super::issuer::Issuer;
use super::request_metrics;
use super::tenant_access::{CallerTenant, SHOP, TenantCallers};
use crate::security::auth_files::AuthFiles;
use crate::zookeeper::four_letter_words::send_word;

/// Xid of the requests, except for authentications.
const XID: i32 = 1;

/// The error codes for refused requests (`KeeperException.Code`).
pub(super) const NO_AUTH: i32 = -102;
const AUTH_FAILED: i32 = -115;
const AUTHENTICATION_REQUIRED: i32 = -124;

/// The server's four-letter words, and what they need.
const WORDS: &[(Access, &str)] = &[
    (Access::Open, "isro ruok srvr"),
    (CLUSTER_READ, "conf cons crst dirs dump envi gtmk hash mntr srst stat stmk wchc wchp wchs"),
];

/// Returns what an operation needs, and a request for the znode at `path`.
fn row(opcode: OpCode, path: &'static str) -> (Access, Request<'static>) {
    let path = Text::from(path);
    let version = -1;
    let create =
        |flags, ttl_ms| Request::Create(Create { opcode, path, data: None, acl: Some(vec![OPEN_ACL]), flags, ttl_ms });
    match opcode {
        OpCode::Create | OpCode::Create2 => (ZNODE_WRITE, create(create_flags::PERSISTENT, 0)),
        OpCode::CreateContainer => (ZNODE_WRITE, create(create_flags::CONTAINER, 0)),
        OpCode::CreateTtl => (ZNODE_WRITE, create(create_flags::TTL, 60_000)),
        OpCode::Delete => (ZNODE_WRITE, Request::Delete { path, version }),
        OpCode::SetData => (ZNODE_WRITE, Request::SetData { path, data: None, version }),
        OpCode::SetAcl => (ZNODE_WRITE, Request::SetAcl { path, acl: None, version }),
        OpCode::Multi => (ZNODE_WRITE, Request::Multi(vec![])),
        OpCode::Exists => (ZNODE_READ, Request::Exists { path, watch: false }),
        OpCode::GetData => (ZNODE_READ, Request::GetData { path, watch: false }),
        OpCode::GetAcl => (ZNODE_READ, Request::GetAcl { path }),
        OpCode::GetChildren => (ZNODE_READ, Request::GetChildren { path, watch: false, with_stat: false }),
        OpCode::GetChildren2 => (ZNODE_READ, Request::GetChildren { path, watch: false, with_stat: true }),
        OpCode::Sync => (ZNODE_READ, Request::Sync { path }),
        OpCode::MultiRead => (ZNODE_READ, Request::MultiRead(vec![])),
        OpCode::GetEphemerals => (ZNODE_READ, Request::GetEphemerals { prefix: path }),
        OpCode::GetAllChildrenNumber => (ZNODE_READ, Request::GetAllChildrenNumber { path }),
        OpCode::AddWatch => (ZNODE_READ, Request::AddWatch { path, mode: 0 }),
        OpCode::CheckWatches => (ZNODE_READ, Request::CheckWatches { path, kind: 1 }),
        OpCode::RemoveWatches => (ZNODE_READ, Request::RemoveWatches { path, kind: 1 }),
        OpCode::SetWatches => (ZNODE_READ, Request::SetWatches(SetWatches::default())),
        OpCode::SetWatches2 => {
            let persistent = Some([vec![], vec![]]);
            (ZNODE_READ, Request::SetWatches(SetWatches { persistent, ..SetWatches::default() }))
        }
        OpCode::WhoAmI => (Access::Token, Request::WhoAmI),
        // Valid only in a multi.
        OpCode::Check => (Access::Token, Request::Check { path, version }),
        // Disabled by default.
        OpCode::Reconfig => {
            let [joining, leaving, new_members] = [Text::default(); 3];
            (Access::Token, Request::Reconfig { joining, leaving, new_members, current: -1 })
        }
        OpCode::Auth => {
            let credentials = Some(DIGEST_CREDENTIALS[0].as_bytes());
            (Access::Open, Request::Auth { kind: 0, scheme: "digest".into(), credentials })
        }
        OpCode::Sasl => (Access::Open, Request::Sasl { token: None }),
        OpCode::Ping => (Access::Open, Request::Ping),
        OpCode::CloseSession => (Access::Open, Request::CloseSession),
    }
}

/// Sends a request, and returns the error code of the reply. `None` if the server closes the connection instead.
pub(super) async fn call(client: &mut Connection, xid: i32, request: &Request<'_>) -> Option<i32> {
    // A server that closes a connection on which requests still arrive resets it.
    let is_reset = |error: &io::Error| matches!(error.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe);
    client.push(xid, request);
    match client.flush().await {
        Err(error) if is_reset(&error) => return None,
        flushed => flushed.unwrap(),
    }
    loop {
        let message = match client.message().await {
            Err(error) if is_reset(&error) => return None,
            message => message.unwrap()?,
        };
        let header = ReplyHeader::decode(&mut Reader::new(&message)).unwrap();
        if header.xid == xid {
            return Some(header.error);
        }
    }
}

/// Authenticates a client with a token, as `addauth jwt` does. Returns the same as [`call`].
pub(super) async fn authenticate(client: &mut Connection, token: &str) -> Option<i32> {
    let credentials = Some(token.as_bytes());
    call(client, AUTH_XID, &Request::Auth { kind: 0, scheme: "jwt".into(), credentials }).await
}

/// Sends a request on a new connection, after an authentication with the token.
async fn call_as(address: SocketAddr, token: Option<String>, request: &Request<'_>) -> Answer {
    let (mut client, response) = Connection::connect(address, &Connection::new_session(300_000)).await.unwrap();
    assert!(response.is_some_and(|response| response.session_id != 0), "the server refuses a session");
    let authenticated = match token {
        Some(token) => authenticate(&mut client, &token).await,
        None => Some(0),
    };
    let outcome = match authenticated {
        Some(0) => match call(&mut client, XID, request).await.expect("a reply precedes the end of the connection") {
            AUTHENTICATION_REQUIRED => Outcome::Unauthenticated,
            NO_AUTH => Outcome::Denied,
            _ => Outcome::Admitted,
        },
        // The tenant is suspended. The server closes the connection without an error, so that the client reconnects
        // until the tenant is resumed.
        None => Outcome::Denied,
        Some(error) => {
            assert_eq!(error, AUTH_FAILED);
            Outcome::Unauthenticated
        }
    };
    (outcome, String::new())
}

#[tokio::test]
async fn writer_is_not_named_by_a_shared_token_for_reading() {
    let files = AuthFiles::create();
    let mut arguments = files.server_arguments();
    arguments.push("--record-authors".to_owned());
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let shared = files.mint("--subject dashboard --scope cluster:read,znode:read");
    let address: SocketAddr = server.address("zookeeper").parse().unwrap();
    let (mut client, _) = Connection::connect(address, &Connection::new_session(300_000)).await.unwrap();
    for token in [&shared, &files.mint("--subject bob --scope cluster:read,znode:write")] {
        assert_eq!(authenticate(&mut client, token).await, Some(0));
    }
    assert_eq!(call(&mut client, XID, &row(OpCode::Create, "/a").1).await, Some(0));

    let history = server.rest().with_token(&shared).get("/v1/history/a").await.unwrap().json();
    assert_eq!(history["changes"][0]["author"]["identity"], "jwt:local/bob");
    let audit_log = server.data_dir().with_file_name("audit");
    let find_line = async || {
        fs::read_to_string(&audit_log).unwrap().lines().find(|line| line.contains("\"/a\"")).map(str::to_owned)
    };
    let line = wait::until("the line in the audit log", find_line).await;
    assert!(line.contains("jwt:local/bob"), "{line}");
}

#[tokio::test]
async fn each_operation_needs_its_scope() {
    let callers = Callers::new();
    let server = callers.issuer.start_server(&["--zookeeper-connections-per-address", "0"]);
    let address = server.address("zookeeper").parse().unwrap();
    for opcode in OpCode::ALL {
        let (access, request) = row(opcode, "/made");
        if access == Access::Open {
            // A refused token would end the connection before the request.
            assert_eq!(call_as(address, None, &request).await.0, Outcome::Admitted, "{opcode:?}");
            continue;
        }
        callers
            .check(&format!("{opcode:?}"), access, async |caller| call_as(address, caller.token, &request).await)
            .await;
    }
    request_metrics(&server, &callers.issuer).await;
}

/// Returns the outcome of a request for a znode of the tenant `shop`.
fn outcome(opcode: OpCode, access: Access, tenant: CallerTenant) -> Outcome {
    let changes_members = opcode == OpCode::Reconfig;
    let uses_znode = match opcode {
        // These operations name no znode, ignore the path, or are about the client's own watches and ephemerals.
        OpCode::Multi
        | OpCode::MultiRead
        | OpCode::Sync
        | OpCode::GetEphemerals
        | OpCode::CheckWatches
        | OpCode::RemoveWatches
        | OpCode::SetWatches
        | OpCode::SetWatches2 => false,
        _ => matches!(access, ZNODE_READ | ZNODE_WRITE),
    };
    let is_denied = match tenant {
        CallerTenant::Shop => changes_members,
        CallerTenant::Other => changes_members || uses_znode,
        CallerTenant::Suspended => true,
        CallerTenant::Deleted | CallerTenant::Ignored => return Outcome::Unauthenticated,
        CallerTenant::None | CallerTenant::Unrelated => uses_znode,
    };
    if is_denied { Outcome::Denied } else { Outcome::Admitted }
}

#[tokio::test]
async fn each_operation_checks_the_tenant() {
    let tenants = TenantCallers::start(&["--zookeeper-connections-per-address", "0"]).await;
    let address = tenants.server.address("zookeeper").parse().unwrap();
    for opcode in OpCode::ALL {
        let (access, request) = row(opcode, SHOP);
        for tenant in CallerTenant::ALL {
            let name = format!("{opcode:?}, tenant {tenant:?}");
            let expected = outcome(opcode, access, tenant);
            let answer = call_as(address, Some(tenants.token(tenant)), &request);
            tenants.callers.check_outcome(&name, expected, answer).await;
        }
    }
    request_metrics(&tenants.server, &tenants.callers.issuer).await;
}

/// Returns the four-letter words in the source of the server.
fn words_in_source() -> BTreeSet<String> {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../server/crates/quorate-zookeeper/src/four_letter_words.rs");
    let source = fs::read_to_string(file).unwrap();
    let (_, list) = source.split_once("\nconst WORDS: ").unwrap();
    let (list, _) = list.split_once("];\n").unwrap();
    list.split('"').skip(1).step_by(2).map(str::to_owned).collect()
}

/// A four-letter word has no credentials, so only the scopes of anonymous callers count.
#[tokio::test]
async fn each_word_needs_its_scope() {
    let words = WORDS.iter().flat_map(|(access, words)| words.split(' ').map(move |word| (word, *access)));
    assert_eq!(words.clone().map(|(word, _)| word.to_owned()).collect::<BTreeSet<_>>(), words_in_source());
    for anonymous in [&[][..], &["cluster:read"][..]] {
        let issuer = Issuer::new(anonymous);
        let server = issuer.start_server(&["--zookeeper-words", "*"]);
        for (word, access) in words.clone() {
            let response = send_word(&server, word).await;
            let is_refused = response.contains("needs the scope cluster:read");
            assert_eq!(is_refused, access != Access::Open && anonymous.is_empty(), "{word}: {response}");
        }
        request_metrics(&server, &issuer).await;
    }
}
