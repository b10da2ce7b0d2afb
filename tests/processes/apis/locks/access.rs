//! Locks with scopes, ACLs and tenants.

use quorate_client::Reason;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_proto::v1::{self, AcquireRequest};
use quorate_tests::harness::{Server, WAIT_MAX, quorate_command};
use quorate_types::Perms;

use super::{Caller, LOCK, attempt, failure, one_call};
use crate::security::auth_files::AuthFiles;

fn acl(entries: &[(&str, &str, Perms)]) -> Option<v1::Acl> {
    let entry = |(scheme, id, perms): &(&str, &str, Perms)| v1::AclEntry {
        perms: perms.0,
        scheme: (*scheme).into(),
        id: (*id).into(),
    };
    Some(v1::Acl { entries: entries.iter().map(entry).collect() })
}

async fn create(caller: &Caller, path: &str, acl: Option<v1::Acl>) {
    let request = caller.request(v1::CreateRequest { path: path.into(), acl, ..Default::default() });
    ZnodeServiceClient::new(caller.connection.clone()).create(request).await.unwrap();
}

fn run_as_operator(files: &AuthFiles, server: &Server, arguments: &str) {
    let mut command = quorate_command();
    command.env("QUORATE_TOKEN", files.mint("--subject root --scope super"));
    let output = command.args(["--server", server.address("grpc")]).args(arguments.split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
async fn missing_right_is_named_and_audited_and_leaves_nothing_behind() {
    let files = AuthFiles::create();
    let mut server = files.start_server();
    run_as_operator(&files, &server, "tenant create shop");
    let [root, alice, reader] =
        ["root --scope super", "alice --tenant shop", "reader --tenant shop --scope znode:read"]
            .map(|options| Caller::with_token(&server, &files.mint(&format!("--subject {options}"))));
    let check = async |caller: &Caller, request, text: &str| {
        let before = root.client.status().await.unwrap().znodes;
        let status = caller.acquire(request).await.unwrap_err();
        assert!(status.code() == tonic::Code::PermissionDenied && status.message().contains(text), "{status:?}");
        let after = root.client.status().await.unwrap();
        assert_eq!((after.znodes, after.sessions), (before, 0), "{text}");
    };
    check(&reader, one_call(), "znode:write").await;
    for (number, (missing, name)) in
        (0..).zip([(Perms::CREATE, "CREATE"), (Perms::READ, "READ"), (Perms::DELETE, "DELETE")])
    {
        let path = format!("/lock-{number}");
        let acl = acl(&[("world", "anyone", Perms(Perms::ALL.0 - missing.0))]);
        check(&alice, AcquireRequest { path: path.clone(), acl: acl.clone(), ..one_call() }, name).await;
        create(&alice, &path, acl).await;
        check(&alice, AcquireRequest { path, ..one_call() }, name).await;
    }
    server.stop();
    let log = std::fs::read_to_string(server.data_dir().with_file_name("audit")).unwrap();
    assert!(log.lines().any(|line| ["NO_AUTH", "alice", "/lock-2"].iter().all(|part| line.contains(part))), "{log}");
}

#[tokio::test]
async fn recipe_releases_its_lock_without_the_permission_to_delete() {
    let server = Server::start();
    let caller = Caller::at(&server);
    create(&caller, "/lock", acl(&[("world", "anyone", Perms::CREATE.union(Perms::READ).union(Perms::WRITE))])).await;
    let session = caller.client.open_session(WAIT_MAX).await.unwrap();
    let guard = quorate_client::recipes::Lock::new(&session, "/lock").acquire().await.unwrap();
    assert_eq!(caller.client.delete(guard.fence().path()).await.unwrap_err().reason(), Reason::NoAuth);
    guard.release().await.unwrap();
    assert!(session.ephemerals().await.unwrap().paths.is_empty());
}

#[tokio::test]
async fn data_of_a_private_lock_is_private_and_cannot_be_changed() {
    let server = Server::start();
    let stranger = Caller::at(&server);
    let client = quorate_client::Client::builder().addresses([server.address("grpc")]).password("a", "b").build();
    let owner = Caller { authorization: Some("Basic YTpi".into()), client, ..stranger.clone() };
    // Without ADMIN, the owner sees only a masked digest in this ACL.
    let acl = acl(&[("auth", "", Perms(Perms::ALL.0 - Perms::ADMIN.0))]);
    // The first call creates the directory, and the second one finds it.
    for _ in 0..2 {
        let request = AcquireRequest { acl: acl.clone(), data: Some("address".into()), ..one_call() };
        let held = owner.acquire(request).await.unwrap();
        let znode = held.check.unwrap().path;
        assert_eq!(owner.holders().await.unwrap().holders[0].data.as_deref(), Some(&b"address"[..]));
        assert_eq!(owner.client.set(&znode, "other").await.unwrap_err().reason(), Reason::NoAuth);
        assert_eq!(stranger.client.get(&znode).await.unwrap_err().reason(), Reason::NoAuth);
        assert_eq!([failure(stranger.holders().await), failure(stranger.acquire(one_call()).await)], ["NO_AUTH"; 2]);
        owner.release(&held.hold.unwrap()).await.unwrap();
    }
}

#[tokio::test]
async fn holder_that_may_not_be_read_is_waited_for_and_shows_only_its_name() {
    let server = Server::start();
    let caller = Caller::at(&server);
    caller.client.create(LOCK, "").parents().await.unwrap();
    let path = format!("{LOCK}/lock-0000000000");
    create(&caller, &path, acl(&[("ip", "192.0.2.1", Perms::ALL)])).await;
    let holder = v1::Holder { path: path.clone(), mode: v1::LockMode::Exclusive.into(), ..Default::default() };
    assert_eq!(caller.holders().await.unwrap().holders, [holder]);
    assert_eq!(failure(caller.acquire(attempt(&caller.new_hold().await)).await), "LOCK_HELD");
    assert_eq!(caller.queue().await.len(), 1);
    let waiting = caller.enqueue(one_call(), 2).await;
    caller.client.delete(path).await.unwrap();
    waiting.await.unwrap().unwrap();
}

#[tokio::test]
async fn tenants_have_their_own_locks_and_limits() {
    let files = AuthFiles::create();
    let server = files.start_server();
    for limited in ["a --streams 1", "b --watches 2", "c --sessions 2"] {
        run_as_operator(&files, &server, &format!("tenant create {limited}"));
    }
    let caller = |options: &str| Caller::with_token(&server, &files.mint(&format!("--subject alice {options}")));
    let root = caller("--scope super");
    for tenant in ["a", "b", "c"] {
        let member = caller(&format!("--tenant {tenant}"));
        let held = member.acquire(one_call()).await.unwrap();
        let znode = held.check.unwrap().path;
        assert_eq!(member.client.get(&znode).await.unwrap().stat.mzxid, held.token);
        let waiting = member.enqueue(one_call(), 2).await;
        assert_eq!(failure(member.acquire(AcquireRequest { wait_ms: 30_000, ..one_call() }).await), "QUOTA_EXCEEDED");
        assert_eq!(root.client.children(format!("/tenants/{tenant}{LOCK}")).await.unwrap().children.len(), 2);
        member.release(&held.hold.unwrap()).await.unwrap();
        let next = waiting.await.unwrap().unwrap();
        assert_eq!(member.holders().await.unwrap().holders[0].path, next.check.unwrap().path);
        let outsider = caller("--scope znode:read,znode:write,cluster:read");
        let path = format!("/tenants/{tenant}{LOCK}");
        assert_eq!(failure(outsider.acquire(AcquireRequest { path, ..one_call() }).await), "NO_AUTH");
        let neighbour = caller(if tenant == "a" { "--tenant b" } else { "--tenant a" });
        assert_eq!(failure(neighbour.release(&next.hold.unwrap()).await), "AUTH_FAILED");
    }
}

#[tokio::test]
async fn revoked_token_ends_waits_and_observers() {
    let files = AuthFiles::create();
    let server = files.start_server();
    run_as_operator(&files, &server, "tenant create shop");
    let [alice, bob] = ["--subject alice --tenant shop", "--subject bob --tenant shop"]
        .map(|name| Caller::with_token(&server, &files.mint(name)));
    bob.take().await;
    let waiting = alice.enqueue(one_call(), 2).await;
    let mut observed = alice.observe().await.unwrap();
    observed.message().await.unwrap();
    run_as_operator(&files, &server, "token revoke --subject local/alice");
    assert_eq!([failure(waiting.await.unwrap()), failure(observed.message().await)], ["TOKEN_REFUSED"; 2]);
    bob.wait_for_length(1).await;
}

#[tokio::test]
async fn all_written_bytes_count_for_the_rate_and_a_release_is_not_held_up() {
    let files = AuthFiles::create();
    let server = files.start_server();
    run_as_operator(&files, &server, "tenant create shop --write-rate 1KiB");
    let alice = Caller::with_token(&server, &files.mint("--subject alice --tenant shop"));
    // Each of the 60 parents gets this ACL.
    let path = "/x".repeat(60);
    let acl = acl(&[("world", "anyone", Perms::ALL); 100]);
    let held = alice.acquire(AcquireRequest { path, acl, ..one_call() }).await.unwrap();
    assert_eq!(failure(alice.acquire(one_call()).await), "TENANT_THROTTLED");
    alice.release(&held.hold.unwrap()).await.unwrap();
}
