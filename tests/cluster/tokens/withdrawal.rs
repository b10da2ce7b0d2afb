//! Each way in the manual to take access away, against reads and watches on open connections of each API.

use std::fs;
use std::time::Duration;

use futures_util::StreamExt as _;
use http::StatusCode;
use quorate_client::{Acl, EventKind, WatchEvent};
use quorate_jute::Request;
use quorate_tests::harness::CertificateAuthority;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use super::issuer::{Issuer, now};
use super::site::{Site, write_rules};
use super::zookeeper::call;
use super::{WAIT_MAX, get, wait_until};

/// What a busy machine may add to the time that the manual states.
const SLACK: Duration = Duration::from_secs(3);

/// Time for which a watch has to stay without an event that an allowed one has received.
const QUIET: Duration = Duration::from_millis(300);

const MEMBER: &str = "tenant_claim = '/tenant'\ntenant_required = false";

/// Whether a notification of ZooKeeper's protocol has the type `NodeDataChanged`, which follows its header.
fn is_change(notification: &[u8]) -> bool {
    notification[16..20] == 3_i32.to_be_bytes()
}

/// A caller with these claims, or without a token, reads and watches `/a`. After `commands` of the super user, that has to
/// end within `seconds`. They run beside the files `auth.toml` and `test.pub`; `other.pub` is another key.
async fn check(rules: &str, claims: Value, commands: &str, seconds: u64) -> Site {
    let site = Site::start(rules).await;
    fs::write(site.file("other.pub"), Issuer::new(&[]).public_key_pem()).unwrap();
    let mut claims = (!claims.is_null()).then_some(claims);
    // The claim counts from here, and servers add 30 s.
    claims.iter_mut().flat_map(|claims| claims.get_mut("exp")).for_each(|exp| *exp = json!(now() + seconds - 30));
    let token = claims.as_ref().map(|claims| site.issuer.token_with(claims));
    let client = token.iter().fold(site.builder(), |builder, token| builder.token(token)).build();
    let rest = token.iter().fold(site.server.rest(), |rest, token| rest.with_token(token));
    let top = client.caller().await.unwrap().tenant().map_or("/a".to_owned(), |tenant| format!("/tenants/{tenant}/a"));
    let readers = if token.is_some() { "jwt:test/me:r,role:test/staff:r" } else { "world:anyone:r" };
    let (root, acl) = (site.root(), format!("auth::cdrwa,{readers}").parse::<Acl>().unwrap());
    root.create(&top, "").acl(acl.for_subtree()).await.unwrap();

    let mut zookeeper = site.zookeeper(claims.as_slice()).await;
    let read = Request::GetData { path: top.as_str().into(), watch: false };
    let mut reads = async || {
        let http = get(&rest, "/v1/znodes/a", None).await.status == StatusCode::OK;
        [
            client.get("/a").await.is_ok(),
            client.unary().get("/a").await.is_ok(),
            http,
            call(&mut zookeeper, 1, &read).await == Some(0),
        ]
    };
    assert_eq!(reads().await, [true; 4], "{commands}");
    let (mut watch, mut watcher) = (client.watch("/a").start(), site.zookeeper(claims.as_slice()).await);
    assert!(matches!(watch.next().await, Some(Ok(WatchEvent::Created { .. }))));
    let mut stream = rest.events("/v1/watch?path=/a&data=true", None).await.unwrap();
    assert_eq!(call(&mut watcher, 1, &Request::AddWatch { path: top.as_str().into(), mode: 0 }).await, Some(0));
    let mut events = async |wait| {
        let grpc = async {
            while let Some(Ok(item)) = watch.next().await {
                if matches!(item, WatchEvent::Events(events) if events.iter().any(|it| it.kind == EventKind::Changed)) {
                    return true;
                }
            }
            false
        };
        let http = async {
            while let Ok(Some(event)) = stream.next().await {
                if event.data.contains("news") {
                    return true;
                }
            }
            false
        };
        // The znode of a deleted tenant is gone. That event can be on its way when a stream ends, and is no news.
        let _ = root.set(&top, "news").await;
        let (grpc, http, notification) =
            tokio::join!(timeout(wait, grpc), timeout(wait, http), timeout(wait, watcher.message()));
        [grpc == Ok(true), http == Ok(true), matches!(notification, Ok(Ok(Some(it))) if is_change(&it))]
    };
    assert_eq!(events(WAIT_MAX).await, [true; 3], "{commands}");

    site.run(&Site::root_claims(), commands, 0);
    let deadline = Instant::now() + Duration::from_secs(seconds) + SLACK;
    wait_until(commands, async || {
        let is_due = seconds == 0 || Instant::now() > deadline;
        let reads = reads().await;
        assert!(!is_due || reads == [false; 4], "{commands}: {reads:?}");
        reads == [false; 4]
    })
    .await;
    // Connections verify their credentials one after another.
    wait_until(commands, async || {
        let is_due = seconds == 0 || Instant::now() > deadline + QUIET;
        let events = events(QUIET).await;
        assert!(!is_due || events == [false; 3], "{commands}: {events:?}");
        events == [false; 3]
    })
    .await;
    site
}

#[tokio::test]
async fn commands_end_access_at_once() {
    for command in [
        "token revoke --subject test/me",
        "token revoke --tenant shop",
        "token revoke --tenant shop --subject test/me",
        "tenant suspend shop",
        "tenant delete shop --yes",
        "--tenant shop access remove /a jwt:test/me",
        "--tenant shop protect /a",
        "--tenant shop setAcl /a auth::cdrwa",
    ] {
        check(MEMBER, json!({"tenant": "shop"}), &format!("quorate {command}"), 0).await;
    }
}

#[tokio::test]
async fn changes_of_the_auth_file_end_access() {
    let grant = |lines| format!("{MEMBER}\nscope_required = true\n[[grant]]\nto = 'jwt:test/you'\n{lines}");
    let (admin, no_grant) =
        (json!({"sub": "you", "tenant": "shop", "scope": "znode:read"}), "sed -i '/grant/,$d' auth.toml");
    let staff = json!({"sub": "you", "roles": ["staff"]});
    for (rules, claims, commands) in [
        (String::new(), json!({}), "sed -i '/issuer.test/,$d' auth.toml"),
        (String::new(), json!({}), "echo 'scopes = []' >> auth.toml"),
        (String::new(), json!({}), "echo 'scope_required = true' >> auth.toml"),
        (String::new(), staff.clone(), "echo 'roles = []' >> auth.toml"),
        (MEMBER.to_owned(), json!({}), "sed -i s/false/true/ auth.toml"),
        (grant("scopes = ['znode:read']"), staff.clone(), no_grant),
        (grant("scopes = ['znode:read']\ntenant = 'shop'"), staff, "sed -i s/shop/bank/ auth.toml"),
        (grant("scopes = ['tenant:admin']"), admin.clone(), no_grant),
        (
            grant("scopes = ['super']\ntenant = ''"),
            admin,
            "echo '{' > test.pub; sed -i '/grant/,$s/.super.//' auth.toml",
        ),
        ("anonymous = ['znode:read']".to_owned(), Value::Null, "sed -i /anonymous/d auth.toml"),
    ] {
        check(&rules, claims, commands, 2).await;
    }
}

#[tokio::test]
async fn expiry_ends_access() {
    check("", json!({"exp": 0}), "true", 8).await;
}

fn status(site: &Site) -> String {
    site.run(&Site::root_claims(), "quorate --output json status", 0)
}

#[tokio::test]
async fn removed_key_ends_access_despite_faulty_files() {
    for (commands, seconds, problem) in [
        (": > test.pub", 6, "test.pub: it has no public key; all that it lacks is withdrawn"),
        ("rm test.pub", 6, "test.pub: No such file"),
        (r#"echo '{"keys": []}' > test.pub"#, 6, "test.pub: it has no public key"),
        ("sed -i 2d test.pub; cat other.pub >> test.pub", 6, "test.pub: "),
        ("echo 'a = hush' >> auth.toml; cp other.pub test.pub", 2, "auth.toml: TOML parse error at line"),
    ] {
        let site = check("", json!({}), commands, seconds).await;
        wait_until(problem, async || status(&site).contains(problem)).await;
        assert!(!status(&site).contains("hush"));
        let rest = site.server.rest().with_token(&site.issuer.token_with(&Site::root_claims()));
        assert_eq!(rest.metric("quorate_unusable_files").await, 1);
        // The console shows these.
        assert!(rest.get("/v1/cluster/servers").await.unwrap().json()["problems"].to_string().contains(problem));

        write_rules(&site.issuer, "");
        site.issuer.publish_key_of(&site.issuer);
        let is_mended = async || site.client(&json!({})).get("/a").await.is_ok() && !status(&site).contains(problem);
        wait_until("the files count again", is_mended).await;
    }
}

#[tokio::test]
async fn certificate_that_cannot_be_applied_is_one_problem() {
    let authority = CertificateAuthority::new();
    let key = authority.dir().join("127.0.0.1-key.pem");
    let site = Site::start_with("", Some(authority)).await;
    fs::write(key, "").unwrap();
    wait_until("a problem", async || status(&site).matches("has no private key; the previous one stays").count() == 1)
        .await;
}
