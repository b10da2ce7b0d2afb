//! Each way in the manual to take access away, against reads and watches on open connections of each API.

use std::fs;
use std::time::Duration;

use http::StatusCode;
use quorate_client::Acl;
use quorate_jute::{Reader, ReplyHeader, Request};
use quorate_proto::v1::watch_item::Item;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{CertificateAuthority, SseReader, strict, wait};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::get;
use super::issuer::{Issuer, now};
use super::site::{Site, write_rules};
use super::streams::RawWatch;
use super::zookeeper::call;

const MEMBER: &str = "tenant_claim = '/tenant'\ntenant_required = false";

/// Whether a notification of ZooKeeper's protocol has the type `NodeDataChanged`, which follows its header.
fn is_change(notification: &[u8]) -> bool {
    notification.get(16..20) == Some(&3_i32.to_be_bytes()[..])
}

/// Whether a change is notified before the reply to a later read, or before the end of the connection.
async fn is_notified(watcher: &mut Connection, read: &Request<'_>) -> bool {
    watcher.push(2, read);
    let _ = watcher.flush().await;
    while let Ok(Some(message)) = wait::on("a reply", watcher.message()).await
        && ReplyHeader::decode(&mut Reader::new(&message)).unwrap().xid != 2
    {
        if is_change(&message) {
            return true;
        }
    }
    false
}

/// The next version above `known` that a watch shows; `None` if it ends before. A deletion shows no new version.
async fn next_version(watch: &mut RawWatch, known: i32) -> Option<i32> {
    wait::on("a change or the end through gRPC", async {
        loop {
            for item in watch.next_items().await.ok()? {
                let batch = match item {
                    Item::Events(batch) => batch,
                    Item::Canceled(_) => return None,
                    _ => continue,
                };
                let mut versions = batch.events.into_iter().map(|event| event.stat.unwrap().version);
                if let Some(version) = versions.find(|version| *version > known) {
                    return Some(version);
                }
            }
        }
    })
    .await
}

/// Whether an event with this type or value comes before the end of the stream. The secret must not come before it.
async fn shows(stream: &mut SseReader, wanted: &str) -> bool {
    wait::on(&format!("`{wanted}` or the end through HTTP"), async {
        while let Ok(Some(event)) = stream.next().await {
            assert!(!event.data.contains("secret"), "{}", event.data);
            if event.event == wanted || event.data.contains(wanted) {
                return true;
            }
        }
        false
    })
    .await
}

/// How access ends.
#[derive(Clone, Copy, PartialEq)]
enum End {
    /// At once. Streams end, or leave out the changes.
    ByAcl,
    /// At once, and streams end.
    ByCommand,
    /// Within these seconds, and streams end.
    Within(u64),
}

/// A caller with these claims, or without a token, reads and watches `/a`. After `commands` of the super user, that has to
/// end. They run beside the files `auth.toml` and `test.pub`; `other.pub` is another key.
async fn check(rules: &str, claims: Value, commands: &str, end: End) -> Site {
    let site = Site::start(rules).await;
    fs::write(site.file("other.pub"), Issuer::new(&[]).public_key_pem()).unwrap();
    let mut claims = (!claims.is_null()).then_some(claims);
    // The claim counts from here, and servers add 30 s. The last second is still valid.
    if let (Some(exp), End::Within(seconds)) = (claims.as_mut().and_then(|claims| claims.get_mut("exp")), end) {
        *exp = json!(now() + seconds - 31);
    }
    let token = claims.as_ref().map(|claims| site.issuer.token_with(claims));
    let client = token.iter().fold(site.builder(), |builder, token| builder.token(token)).build();
    let rest = token.iter().fold(site.server.rest(), |rest, token| rest.with_token(token));
    let top = client.caller().await.unwrap().tenant().map_or("/a".to_owned(), |tenant| format!("/tenants/{tenant}/a"));
    let readers = if token.is_some() { "jwt:test/me:r,role:test/staff:r" } else { "world:anyone:r" };
    let root = site.root();
    let acl = format!("auth::cdrwa,{readers}").parse::<Acl>().unwrap();
    root.create(&top, "").acl(acl.clone().for_subtree()).await.unwrap();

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
    let mut watch = RawWatch::start_as(&site.server, "/a", token.as_deref()).await;
    let mut watcher = site.zookeeper(claims.as_slice()).await;
    let mut stream = rest.events("/v1/watch?path=/a&data=true", None).await.unwrap();
    assert_eq!(call(&mut watcher, 1, &Request::AddWatch { path: top.as_str().into(), mode: 0 }).await, Some(0));
    root.set(&top, "news").await.unwrap();
    assert!(next_version(&mut watch, 0).await == Some(1) && shows(&mut stream, "news").await, "{commands}");
    assert!(is_change(&wait::on("a notification", watcher.message()).await.unwrap().unwrap()), "{commands}");

    site.run(&Site::root_claims(), commands, 0);
    // An event stream starts again in the new tenant of its caller.
    let moves_to_bank = commands.contains("bank");
    if let End::Within(seconds) = end {
        let began = Instant::now();
        assert_eq!(next_version(&mut watch, 1).await, None, "{commands}");
        assert_eq!(shows(&mut stream, "reset").await, moves_to_bank, "{commands}");
        let mut lasted = began.elapsed();
        // Connections verify their credentials one after another.
        wait::until(commands, async || {
            let sent = began.elapsed();
            let has_access = reads().await != [false; 4] || call(&mut watcher, 1, &read).await == Some(0);
            lasted = if has_access { sent } else { lasted };
            !has_access
        })
        .await;
        strict::at_most(commands, lasted, Duration::from_secs(seconds));
    } else {
        assert_eq!(reads().await, [false; 4], "{commands}");
    }
    let written = root.set(&top, "secret").await;
    assert!(written.is_ok() || commands.contains("tenant delete"), "{commands}: {written:?}");
    if end == End::ByCommand {
        assert!(next_version(&mut watch, 1).await.is_none() && !shows(&mut stream, "reset").await, "{commands}");
        while let Ok(Some(message)) = wait::on("the end of the connection", watcher.message()).await {
            assert!(!is_change(&message), "{commands}");
        }
    } else {
        assert!(!is_notified(&mut watcher, &read).await, "{commands}");
    }
    if end == End::ByAcl {
        // A stream may show the present value when access returns.
        root.set(&top, "for all again").await.unwrap();
        root.set_acl(&top, acl).await.unwrap();
        root.set(&top, "marker").await.unwrap();
        assert_ne!(next_version(&mut watch, 1).await, Some(2), "{commands}");
        shows(&mut stream, "marker").await;
    } else if moves_to_bank {
        root.create("/tenants/bank/a", "marker").await.unwrap();
        assert!(shows(&mut stream, "marker").await, "{commands}");
    }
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
    ] {
        check(MEMBER, json!({"tenant": "shop"}), &format!("quorate {command}"), End::ByCommand).await;
    }
    for command in ["access remove /a jwt:test/me", "protect /a", "setAcl /a auth::cdrwa --unprotect"] {
        check(MEMBER, json!({"tenant": "shop"}), &format!("quorate --tenant shop {command}"), End::ByAcl).await;
    }
}

#[tokio::test]
async fn strict_changes_of_the_auth_file_end_access() {
    let grant = |lines| format!("{MEMBER}\n[[grant]]\nto = 'jwt:test/you'\n{lines}");
    let admin = json!({"sub": "you", "tenant": "shop", "scope": "znode:read"});
    let no_grant = "sed -i '/grant/,$d' auth.toml";
    let staff = json!({"sub": "you", "roles": ["staff"], "scope": null});
    for (rules, claims, commands) in [
        (String::new(), json!({}), "sed -i '/issuer.test/,$d' auth.toml"),
        (String::new(), json!({}), "echo 'scopes = []' >> auth.toml"),
        ("scope_required = false".to_owned(), json!({"scope": null}), "sed -i /scope_required/d auth.toml"),
        (String::new(), json!({"sub": "you", "roles": ["staff"]}), "echo 'roles = []' >> auth.toml"),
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
        check(&rules, claims, commands, End::Within(2)).await;
    }
}

#[tokio::test]
async fn strict_expiry_ends_access() {
    check("", json!({"exp": 0}), "true", End::Within(11)).await;
}

fn status(site: &Site) -> String {
    site.run(&Site::root_claims(), "quorate --output json status", 0)
}

#[tokio::test]
async fn strict_removed_key_ends_access_despite_faulty_files() {
    for (commands, seconds, problem) in [
        (": > test.pub", 6, "test.pub: it has no public key; all that it lacks is withdrawn"),
        ("rm test.pub", 6, "test.pub: No such file"),
        (r#"echo '{"keys": []}' > test.pub"#, 6, "test.pub: it has no public key"),
        ("sed -i 2d test.pub; cat other.pub >> test.pub", 6, "test.pub: "),
        ("echo 'a = hush' >> auth.toml; cp other.pub test.pub", 2, "auth.toml: TOML parse error at line"),
    ] {
        let site = check("", json!({}), commands, End::Within(seconds)).await;
        wait::until(problem, async || status(&site).contains(problem)).await;
        assert!(!status(&site).contains("hush"));
        let rest = site.server.rest().with_token(&site.issuer.token_with(&Site::root_claims()));
        wait::until("the metric", async || rest.metric("quorate_unusable_files").await == 1).await;
        // The console shows these.
        assert!(rest.get("/v1/cluster/servers").await.unwrap().json()["problems"].to_string().contains(problem));

        write_rules(&site.issuer, "");
        site.issuer.publish_key_of(&site.issuer);
        let is_mended = async || site.client(&json!({})).get("/a").await.is_ok() && !status(&site).contains(problem);
        wait::until("the files count again", is_mended).await;
    }
}

#[tokio::test]
async fn certificate_that_cannot_be_applied_is_one_problem() {
    let authority = CertificateAuthority::new();
    let key = authority.dir().join("127.0.0.1-key.pem");
    let site = Site::start_with("", Some(authority)).await;
    fs::write(key, "").unwrap();
    wait::until("a problem", async || status(&site).matches("has no private key; the previous one stays").count() == 1)
        .await;
}
