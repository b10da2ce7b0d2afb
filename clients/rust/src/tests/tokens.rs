//! Tests of tokens: they are on every call, are replaced without a failed call, and stay secret.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_proto::v1;

use crate::fake::{FakeEnsemble, Fault, WatchFault};
use crate::{Access, Builder, Client, Error, Event, Reason, Tls, Watch, WatchEvent};

/// A file with a token. It is deleted at the end of the test.
struct TokenFile(PathBuf);

impl TokenFile {
    fn new(name: &str, token: &str) -> TokenFile {
        let file = TokenFile(std::env::temp_dir().join(format!("quorate-{name}-{}", std::process::id())));
        file.write(token);
        file
    }

    fn write(&self, token: &str) {
        fs::write(&self.0, format!("{token}\n")).expect("written");
    }

    /// Returns the settings of a client with this file.
    fn builder(&self, fake: &FakeEnsemble) -> Builder {
        fake.builder().token_file(&self.0).allow_token_without_tls()
    }
}

impl Drop for TokenFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

/// Returns the recorded credentials of an RPC with this token.
fn credentials(token: Option<&str>) -> (Option<String>, Option<String>) {
    (token.map(|token| format!("Bearer {token}")), None)
}

/// Returns the recorded credentials of an RPC that a gateway makes for the caller with this token.
fn forwarded_credentials(token: Option<&str>) -> (Option<String>, Option<String>) {
    (credentials(token).0, Some("1".to_owned()))
}

/// Returns the client of a gateway that passes on the tokens of its callers.
fn gateway(fake: &FakeEnsemble, access: Access) -> Client {
    fake.builder().access(access).forwards_tokens().allow_token_without_tls().build()
}

/// Returns the next events of a watch.
async fn next_events(watch: &mut Watch) -> Result<Vec<Event>, Error> {
    loop {
        if let WatchEvent::Events(events) = watch.next().await.expect("a watch ends only after an error")? {
            return Ok(events);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn every_call_has_the_password() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().access(Access::Unary).password("a", "b").allow_token_without_tls().build();
    client.set("/a", "").await.expect("set");
    client.with_password("c", "d").set("/a", "").await.expect("set");
    let expected = ["Basic YTpi", "Basic Yzpk"].map(|value| (Some(value.to_owned()), None));
    assert_eq!(fake.state.lock().credentials, expected);
}

#[tokio::test(start_paused = true)]
async fn every_call_has_the_token() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let client = fake.builder().access(access).token("abc").allow_token_without_tls().build();
        client.set("/a", "").await.expect("set");
        client.get("/a").await.expect("read");
        let session = client.open_session(Duration::from_secs(10)).await.expect("opened");
        session.set("/a", "").await.expect("set");
        assert!(matches!(client.watch("/a").start().next().await, Some(Ok(WatchEvent::Created { .. }))));
        client.stream_tree("/").await.expect("started");
        let before = fake.state.lock().credentials.len();
        // The fake servers do not have these RPCs, but receive them.
        client.status().await.expect_err("unimplemented");
        client.members().await.expect_err("unimplemented");
        client.caller().await.expect_err("unimplemented");
        client.reconfigure().remove(3).await.expect_err("unimplemented");
        client.snapshot().await.expect_err("unimplemented");
        client.restore(stream::empty()).await.expect_err("unimplemented");
        let state = fake.state.lock();
        assert_eq!(state.credentials.len(), before + 6);
        let expected = credentials(Some("abc"));
        assert!(state.credentials.iter().all(|sent| *sent == expected), "{:?}", state.credentials);
    }
}

#[tokio::test(start_paused = true)]
async fn token_is_sent_only_with_tls_or_on_loopback() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let client = fake.builder().access(access).token("secret").build();
        let errors = [
            client.set("/a", "").await.expect_err("no TLS"),
            client.get("/a").await.expect_err("no TLS"),
            client.status().await.expect_err("no TLS"),
            next_events(&mut client.watch("/a").start()).await.expect_err("no TLS"),
        ];
        for error in errors {
            assert_eq!((error.reason(), error.maybe_applied()), (Reason::AuthFailed, false), "{error}");
            assert!(error.message().contains("write https:// before the address"), "{error}");
        }
        assert!(fake.state.lock().credentials.is_empty());
        let client = fake.builder().access(access).addresses(["localhost:1"]).token("secret").build();
        client.set("/a", "").await.expect("set");
        assert_eq!(fake.state.lock().credentials, [credentials(Some("secret"))]);
    }
}

#[tokio::test(start_paused = true)]
async fn rejected_caller_has_changed_nothing() {
    for access in [Access::Channel, Access::Unary] {
        for is_idempotent in [false, true] {
            let fake = FakeEnsemble::default();
            fake.state.lock().accept_token("other");
            let builder = fake.builder().access(access).idempotent_writes(is_idempotent);
            let error = builder.build().set("/a", "").await.expect_err("no token");
            assert_eq!((error.reason(), error.maybe_applied()), (Reason::AuthFailed, false), "{access:?}");
            // The fake servers use this name for a missing token, too.
            assert_eq!(error.reason_name(), "TOKEN_EXPIRED");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn call_is_repeated_with_a_newer_token() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let file = TokenFile::new(&format!("repeated-{access:?}"), "old");
        fake.state.lock().accept_token("old");
        let client = file.builder(&fake).access(access).build();
        client.set("/a", "0").await.expect("accepted");
        file.write("new");
        fake.state.lock().accept_token("new");
        client.set("/a", "1").await.expect("sent again");
        client.status().await.expect_err("unimplemented");
        fake.state.lock().accept_token("newest");
        for error in [client.set("/a", "2").await.expect_err("expired"), client.status().await.expect_err("expired")] {
            assert_eq!((error.reason(), error.reason_name()), (Reason::AuthFailed, "TOKEN_EXPIRED"));
        }
        file.write("newest");
        client.status().await.expect_err("unimplemented");
        client.set("/a", "2").await.expect("accepted");
        assert_eq!(fake.state.lock().history.len(), 3, "each write took effect once");
    }
}

#[tokio::test(start_paused = true)]
async fn watch_and_session_survive_an_expired_token() {
    let fake = FakeEnsemble::default();
    let file = TokenFile::new("expired", "old");
    fake.state.lock().accept_token("old");
    let client = file.builder(&fake).build();
    let session = client.open_session(Duration::from_secs(30)).await.expect("opened");
    let mut watch = client.watch("/a").start();
    assert!(matches!(watch.next().await, Some(Ok(WatchEvent::Created { .. }))));
    for version in 0..3 {
        session.set("/a", "").await.expect("the session is alive");
        assert_eq!(next_events(&mut watch).await.expect("the watch continues")[0].stat.version, version);
        let token = format!("new-{version}");
        file.write(&token);
        fake.state.lock().accept_token(&token);
    }
    fake.state.lock().accept_token("other");
    let error = next_events(&mut watch).await.expect_err("the file has no other token");
    assert_eq!(error.reason_name(), "TOKEN_EXPIRED");
}

#[tokio::test(start_paused = true)]
async fn streams_get_a_newer_token_before_theirs_expires() {
    let fake = FakeEnsemble::default();
    let file = TokenFile::new("renewed", "old");
    let client = file.builder(&fake).build();
    let session = client.open_session(Duration::from_secs(30)).await.expect("opened");
    let mut watch = client.watch("/a").start();
    assert!(matches!(watch.next().await, Some(Ok(WatchEvent::Created { .. }))));
    file.write("new");
    let waiting = tokio::time::timeout(Duration::from_secs(70), next_events(&mut watch));
    assert!(waiting.await.is_err(), "no event");
    let rpcs = {
        let mut state = fake.state.lock();
        assert_eq!(state.newer_tokens, ["new"; 3], "the client's Channel, the session's and the watch");
        state.accept_token("new");
        state.credentials.len()
    };
    client.set("/a", "").await.expect("accepted");
    session.set("/a", "").await.expect("accepted");
    for version in 0..2 {
        assert_eq!(next_events(&mut watch).await.expect("the watch continues")[0].stat.version, version);
    }
    assert_eq!(fake.state.lock().credentials.len(), rpcs, "the streams did not end");
}

#[tokio::test(start_paused = true)]
async fn callers_of_a_gateway_share_its_connection() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let gateway = gateway(&fake, access);
        let callers = [gateway.with_token("alice"), gateway.with_token("bob"), gateway.clone()];
        for caller in &callers {
            caller.set("/a", "").await.expect("set");
        }
        let error = gateway.with_token("two words").get("/a").await.expect_err("not a token");
        assert_eq!(error.reason(), Reason::AuthFailed);
        let state = fake.state.lock();
        let expected = [Some("alice"), Some("bob"), None].map(forwarded_credentials);
        assert_eq!(state.credentials, expected);
        assert_eq!(state.connections, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn failures_of_one_caller_keep_the_connection() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let gateway = gateway(&fake, access);
        let alice = gateway.with_token("alice");
        let bob = gateway.with_token("bob");
        alice.set("/a", "").await.expect("set");
        for reason in [v1::ErrorReason::Throttled, v1::ErrorReason::Unavailable] {
            fake.state.lock().refused_tokens.insert("bob".to_owned(), reason);
            let error = bob.get("/a").timeout(Duration::from_secs(5)).await.expect_err("refused");
            assert!(reason.as_str_name().ends_with(error.reason().as_str()), "{access:?}: {error}");
        }
        fake.state.lock().refused_tokens.clear();
        // The first attempt gets no reply until the stall timeout.
        fake.state.lock().faults.push_back(Fault::Silence);
        bob.get("/a").await.expect("read");
        assert_eq!(fake.state.lock().connections, 1, "{access:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn callers_leave_a_server_that_cannot_serve() {
    for access in [Access::Channel, Access::Unary] {
        for is_frozen in [false, true] {
            let fake = FakeEnsemble::default();
            let alice = gateway(&fake, access).with_token("alice");
            alice.set("/a", "").await.expect("set");
            {
                let mut state = fake.state.lock();
                let servers = if is_frozen { &mut state.frozen } else { &mut state.looking };
                servers.insert(1);
            }
            alice.get("/a").await.expect("server 2 replies");
            assert_eq!(alice.last_header().map(|header| header.server_id), Some(2), "{access:?} {is_frozen}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn canceled_watch_of_one_caller_keeps_the_connection() {
    let fake = FakeEnsemble::default();
    fake.state.lock().watch_faults.push_back((0, WatchFault::Unavailable));
    let mut watch = gateway(&fake, Access::Channel).with_token("alice").watch("/a").start();
    assert!(matches!(watch.next().await, Some(Ok(WatchEvent::Created { .. }))));
    let state = fake.state.lock();
    let server_ids: Vec<u32> = state.watches.iter().map(|(server, _)| *server).collect();
    assert_eq!((server_ids, state.connections), (vec![1, 1], 1));
}

#[tokio::test(start_paused = true)]
async fn unary_client_opens_no_channel() {
    let fake = FakeEnsemble::default();
    let client = fake.client().unary();
    for _ in 0..3 {
        client.set("/a", "").await.expect("set");
    }
    assert_eq!(fake.state.lock().credentials.len(), 3, "each call is an RPC");
}

#[tokio::test(start_paused = true)]
async fn health_check_needs_no_token() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().token("secret").build();
    assert_eq!(client.is_serving().await, Ok(true));
    fake.state.lock().looking.insert(1);
    assert_eq!(client.is_serving().await, Ok(false));
    assert_eq!(fake.state.lock().credentials, [credentials(None), credentials(None)]);
}

#[test]
fn servers_without_tls_are_listed() {
    let addresses = ["a.example:1", "https://b.example:1", "127.0.0.1:1", "http://c.example:1"];
    let builder = Client::builder().addresses(addresses);
    assert_eq!(builder.addresses_without_tls(), ["a.example:1", "http://c.example:1"]);
    assert_eq!(builder.tls(Tls::new()).addresses_without_tls(), ["http://c.example:1"]);
}

#[tokio::test(start_paused = true)]
async fn unusable_token_file_is_named() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().token_file("/nonexistent/token").build();
    let error = client.get("/a").await.expect_err("there is no such file");
    assert_eq!(error.reason(), Reason::AuthFailed);
    assert!(error.message().contains("/nonexistent/token"), "{error}");
    // The last token stays in use when the file becomes unusable.
    let file = TokenFile::new("emptied", "old");
    let client = file.builder(&fake).build();
    client.set("/a", "0").await.expect("set");
    file.write("");
    fake.state.lock().accept_token("other");
    assert_eq!(client.set("/a", "1").await.expect_err("rejected").reason(), Reason::AuthFailed);
    fake.state.lock().accept_token("old");
    client.set("/a", "1").await.expect("set");
}

#[cfg(unix)]
/// Runs in real time, because virtual time stands still while a thread reads the file.
#[tokio::test]
async fn calls_end_at_their_deadline_while_the_token_file_blocks() {
    let fake = FakeEnsemble::default();
    let file = TokenFile::new("blocked", "");
    fs::remove_file(&file.0).expect("deleted");
    let made = std::process::Command::new("mkfifo").arg(&file.0).status().expect("mkfifo runs");
    assert!(made.success());
    let client = file.builder(&fake).access(Access::Unary).build();
    let limit = Duration::from_millis(100);
    let calls = async {
        [
            client.set("/a", "").timeout(limit).await.expect_err("no token"),
            client.reconfigure().remove(3).timeout(limit).await.expect_err("no token"),
            client.delete_tenant("a").timeout(limit).await.expect_err("no token"),
        ]
    };
    let errors = tokio::time::timeout(Duration::from_secs(120), calls).await;
    // The thread that reads the pipe ends only after a write.
    let writing = std::thread::spawn(move || file.write("abc"));
    for error in errors.expect("the calls end") {
        assert_eq!((error.reason(), error.maybe_applied()), (Reason::Timeout, false), "{error}");
    }
    // The call gets the token that the client was already reading.
    client.set("/a", "").await.expect("set");
    assert_eq!(fake.state.lock().credentials, [credentials(Some("abc"))]);
    writing.join().expect("written");
}

#[tokio::test(start_paused = true)]
async fn debug_output_hides_tokens() {
    let builder = FakeEnsemble::default().builder().token("secret");
    let client = builder.clone().build();
    let shown = format!("{builder:?} {client:?} {:?} {:?}", client.with_token("secret"), client.get("/a"));
    assert!(!shown.contains("secret"), "{shown}");
}
