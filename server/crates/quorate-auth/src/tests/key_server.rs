//! Tests of keys at URLs, with an HTTP server on loopback.

use std::cell::Cell;
use std::collections::HashMap;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::task::Poll;

use quorate_net::tls::rotating::FileList;
use quorate_sync::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::file::AuthFile;
use super::*;
use crate::tokens::issuer::Issuer;
use crate::tokens::key_client::{KeyClient, KeyLocation};
use crate::tokens::key_set::KeySet;
use crate::tokens::key_url::KeyUrl;
use crate::tokens::remote_keys::RemoteKeys;
use crate::tokens::token::UnverifiedToken;
use crate::tokens::verified_tokens::Fingerprint;

/// Clones share their state.
#[derive(Clone)]
struct KeyServer {
    address: SocketAddr,
    /// Status line with further headers, and body, by path.
    responses: Arc<Mutex<HashMap<String, (String, String)>>>,
    /// The heads of all requests.
    requests: Arc<Mutex<Vec<String>>>,
}

impl KeyServer {
    async fn start() -> KeyServer {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let server = KeyServer { address, responses: Arc::default(), requests: Arc::default() };
        let serving = server.clone();
        tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                serving.serve(stream).await;
            }
        });
        server
    }

    async fn serve(&self, mut stream: TcpStream) {
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            head.push(stream.read_u8().await.unwrap());
        }
        let head = String::from_utf8(head).unwrap();
        let path = head.split(' ').nth(1).unwrap();
        let found = self.responses.lock().get(path).cloned();
        self.requests.lock().push(head);
        let (status, body) = found.unwrap_or_else(|| ("404 Not Found".to_owned(), String::new()));
        let length = body.len();
        let response = format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}");
        // The client does not read a response that is too long.
        let _ = stream.write_all(response.as_bytes()).await;
    }

    fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    fn respond(&self, path: &str, status: &str, body: impl ToString) {
        self.responses.lock().insert(path.to_owned(), (status.to_owned(), body.to_string()));
    }

    fn publish(&self, path: &str, signer: &Signer) {
        self.respond(path, "200 OK", json!({"keys": [signer.jwk()]}));
    }

    fn request_count(&self) -> usize {
        self.requests.lock().len()
    }

    fn location(&self, path: &str) -> KeyLocation {
        let url = KeyUrl::parse(&self.url(path)).unwrap();
        KeyLocation { url, openid_issuer: None, ca: None, token_file: None }
    }
}

#[tokio::test]
async fn keys_are_found_by_discovery() {
    let server = KeyServer::start().await;
    let signer = Signer::ed25519();
    let issuer = server.url("/realm");
    let configuration = json!({"issuer": issuer, "jwks_uri": server.url("/keys")});
    server.respond("/realm/.well-known/openid-configuration", "200 OK", configuration);
    server.publish("/keys", &signer);
    let dir = AuthDir::new(&format!("[issuer.corp]\nissuer = \"{issuer}\"\n"));
    let authenticator = dir.load().unwrap();
    let budget = VerificationBudget::default();
    let token = signer.token(&json!({}), &json!({"iss": issuer}));
    let early = authenticator.verify_now(&token, &budget);
    assert!(matches!(early, Err(TokenError::KeysUnavailable(issuer)) if issuer == "corp"));

    tokio::spawn(authenticator.clone().keep_fresh(std::future::pending()));
    let (first, second) = tokio::join!(authenticator.verify(&token, &budget), authenticator.verify(&token, &budget));
    assert_eq!(names(&first.unwrap().identities), ["jwt:corp/me"]);
    assert!(second.is_ok());
    assert_eq!(server.request_count(), 2);
    // Without the first type, Kubernetes responds with the status 406.
    let heads = server.requests.lock().join("").to_ascii_lowercase();
    assert_eq!(heads.matches("accept: application/jwk-set+json, application/json;q=0.9\r\n").count(), 2, "{heads}");

    // An unknown key is wrong only if a later fetch lacks it, too. That is then known for a while.
    let unknown = signer.token(&json!({"kid": "other"}), &json!({"iss": issuer}));
    assert!(matches!(authenticator.verify_now(&unknown, &budget), Err(TokenError::KeysUnavailable(_))));
    for _ in 0..2 {
        assert!(matches!(authenticator.verify(&unknown, &budget).await, Err(TokenError::Invalid(_))));
        assert_eq!(server.request_count(), 4);
    }
}

#[tokio::test]
async fn endpoints_for_signing_in_outlast_a_change_of_the_auth_file() {
    let server = KeyServer::start().await;
    let signer = Signer::ed25519();
    let issuer = server.url("/realm");
    let discovery = "/realm/.well-known/openid-configuration";
    let configuration = json!({
        "issuer": issuer,
        "jwks_uri": server.url("/keys"),
        "authorization_endpoint": server.url("/login"),
        "token_endpoint": server.url("/token"),
    });
    server.respond(discovery, "200 OK", configuration);
    server.publish("/keys", &signer);
    let file = |client: &str| format!("[issuer.corp]\nissuer = \"{issuer}\"\nconsole_client_id = \"{client}\"\n");
    let dir = AuthDir::new(&file("first"));
    let authenticator = dir.load().unwrap();
    tokio::spawn(authenticator.clone().keep_fresh(std::future::pending()));
    let token = signer.token(&json!({}), &json!({"iss": issuer}));
    authenticator.verify(&token, &VerificationBudget::default()).await.unwrap();

    server.respond(discovery, "503 Service Unavailable", "");
    let listener = authenticator.listen_for_changes();
    dir.write("auth.toml", &file("second"));
    while authenticator.providers()[0].client.id != "second" {
        poll_fn(|cx| if listener.poll_changed(cx) { Poll::Ready(()) } else { Poll::Pending }).await;
    }
    assert!(authenticator.providers()[0].endpoints.is_some());
}

/// Starts an authenticator with the keys of `server`, and waits until it has them.
async fn start_authenticator(server: &KeyServer, signer: &Signer) -> (AuthDir, Authenticator) {
    let dir = AuthDir::new(&format!("[issuer.test]\nkeys = \"{}\"\n", server.url("/keys")));
    let authenticator = dir.load().unwrap();
    tokio::spawn(authenticator.clone().keep_fresh(std::future::pending()));
    let token = signer.token(&json!({}), &json!({}));
    authenticator.verify(&token, &VerificationBudget::default()).await.unwrap();
    (dir, authenticator)
}

#[tokio::test]
async fn new_key_is_found_soon_after_a_stranger_s_token() {
    let server = KeyServer::start().await;
    let [older, newer] = [Signer::ed25519(), Signer::rsa("RS256", &RSA_PKCS1_SHA256)];
    server.publish("/keys", &older);
    let (_dir, authenticator) = start_authenticator(&server, &older).await;
    let budget = VerificationBudget::default();
    let stranger = Signer::ed25519().token(&json!({"kid": "stranger"}), &json!({}));
    assert!(matches!(authenticator.verify(&stranger, &budget).await, Err(TokenError::Invalid(_))));

    server.respond("/keys", "200 OK", json!({"keys": [older.jwk(), newer.jwk()]}));
    let token = newer.token(&json!({}), &json!({}));
    assert!(matches!(authenticator.verify_now(&token, &budget), Err(TokenError::KeysUnavailable(_))));
    authenticator.verify(&token, &budget).await.unwrap();
}

#[tokio::test]
async fn unknown_key_is_not_wrong_while_the_issuer_is_down() {
    let server = KeyServer::start().await;
    let signer = Signer::ed25519();
    server.publish("/keys", &signer);
    let (_dir, authenticator) = start_authenticator(&server, &signer).await;
    let budget = VerificationBudget::default();
    let start = Instant::now();
    server.respond("/keys", "503 Service Unavailable", "");
    let unknown = signer.token(&json!({"kid": "newer"}), &json!({}));
    for _ in 0..3 {
        assert!(matches!(authenticator.verify(&unknown, &budget).await, Err(TokenError::KeysUnavailable(_))));
    }
    // After the failure, callers do not wait.
    assert!(start.elapsed() < KEY_WAIT_MAX, "{:?}", start.elapsed());
    assert!(authenticator.verify_now(&signer.token(&json!({}), &json!({"sub": "other"})), &budget).is_ok());
}

#[tokio::test]
async fn tokens_of_a_withdrawn_key_are_refused_at_once() {
    let server = KeyServer::start().await;
    let [older, newer] = [Signer::ed25519(), Signer::rsa("RS256", &RSA_PKCS1_SHA256)];
    server.publish("/keys", &older);
    let (_dir, authenticator) = start_authenticator(&server, &older).await;
    server.publish("/keys", &newer);
    let budget = VerificationBudget::default();
    authenticator.verify(&newer.token(&json!({}), &json!({})), &budget).await.unwrap();
    let refused = authenticator.verify_now(&older.token(&json!({}), &json!({})), &budget);
    assert!(matches!(refused, Err(TokenError::Invalid(_))), "{refused:?}");
}

#[tokio::test]
async fn restarted_server_uses_the_last_keys_for_a_day() {
    let server = KeyServer::start().await;
    let signer = Signer::ed25519();
    let dir = AuthDir::new("");
    dir.write("auth.toml", &format!("[issuer.test]\nkeys = \"{}\"\n", server.url("/keys")));
    let load = || Authenticator::load_for_server(&dir.path("auth.toml"), dir.0.path(), false).unwrap();
    let token = signer.token(&json!({}), &json!({}));
    let budget = VerificationBudget::default();
    assert!(matches!(load().verify_now(&token, &budget), Err(TokenError::KeysUnavailable(_))));

    server.publish("/keys", &signer);
    let authenticator = load();
    tokio::spawn(authenticator.clone().keep_fresh(std::future::pending()));
    authenticator.verify(&token, &budget).await.unwrap();
    let record = dir.path("issuer-keys.test.json");
    while !record.exists() {
        tokio::task::yield_now().await;
    }
    assert!(load().verify_now(&token, &budget).is_ok());

    let kept: Value = serde_json::from_slice(&std::fs::read(&record).unwrap()).unwrap();
    for (name, value) in [("fetched", json!(claims::now() - 24 * 3_600 - 1)), ("url", json!(server.url("/other")))] {
        let mut changed = kept.clone();
        changed[name] = value;
        std::fs::write(&record, changed.to_string()).unwrap();
        assert!(load().verify_now(&token, &budget).is_err(), "{name}");
    }
}

#[tokio::test]
async fn restarted_server_uses_the_rest_of_a_faulty_list_even_without_its_token_file() {
    let server = KeyServer::start().await;
    let signer = Signer::ed25519();
    let dir = AuthDir::new("");
    dir.write("auth.toml", &format!("[issuer.test]\nkeys = '{}'\nkeys_token_file = 'token'", server.url("/keys")));
    dir.write("token", "token");
    dir.write_keys(std::slice::from_ref(&signer));
    let list: Value = serde_json::from_slice(&std::fs::read(dir.path("keys.json")).unwrap()).unwrap();
    let mut private = list["keys"][0].clone();
    private["d"] = json!("c2VjcmV0");
    server.respond("/keys", "200 OK", json!({"keys": [list["keys"][0], private]}));
    let load = || Authenticator::load_for_server(&dir.path("auth.toml"), dir.0.path(), false).unwrap();
    tokio::spawn(load().keep_fresh(std::future::pending()));
    let record = dir.path("issuer-keys.test.json");
    super::files::wait_until(|| record.exists()).await;
    assert!(!std::fs::read_to_string(record).unwrap().contains("c2VjcmV0"));

    std::fs::remove_file(dir.path("token")).unwrap();
    assert!(dir.load().is_err());
    let restarted = load();
    tokio::spawn(restarted.clone().keep_fresh(std::future::pending()));
    super::files::wait_until(|| restarted.file_status().unwrap().problems().concat().contains("cannot fetch")).await;
    assert!(verify(&restarted, &signer.token(&json!({}), &json!({}))).is_ok());
}

fn remote_keys(server: &KeyServer, known: Option<Arc<KeySet>>) -> RemoteKeys {
    RemoteKeys::new("corp", server.location("/keys"), known, None, &FileStatus::default())
}

#[tokio::test]
async fn last_usable_keys_stay() {
    let server = KeyServer::start().await;
    let signer = Signer::ed25519();
    let keys = remote_keys(&server, None);
    assert!(keys.fetch().await.has_failed && keys.current().is_none());
    server.publish("/keys", &signer);
    assert!(!keys.fetch().await.has_failed);
    let first = keys.current().unwrap();
    for (status, body) in [("500 Internal Server Error", ""), ("200 OK", "{}")] {
        server.respond("/keys", status, body);
        assert!(keys.fetch().await.has_failed);
        assert!(Arc::ptr_eq(&first, &keys.current().unwrap()));
    }
    // The same keys do not invalidate verified tokens; other keys do.
    server.publish("/keys", &signer);
    assert!(!keys.fetch().await.has_failed && Arc::ptr_eq(&first, &keys.current().unwrap()));
    server.publish("/keys", &Signer::ed25519());
    assert!(!keys.fetch().await.has_failed && !Arc::ptr_eq(&first, &keys.current().unwrap()));
}

#[tokio::test]
async fn callback_is_called_only_for_different_keys() {
    let server = KeyServer::start().await;
    let signer = Signer::ed25519();
    server.publish("/keys", &signer);
    let earlier = remote_keys(&server, None);
    assert!(!earlier.fetch().await.has_failed);
    for (signer, expected) in [(&signer, 0), (&Signer::ed25519(), 1)] {
        server.publish("/keys", signer);
        let keys = remote_keys(&server, earlier.current());
        let changes = Cell::new(0);
        tokio::select! {
            () = keys.keep_fresh(|| changes.set(changes.get() + 1)) => {}
            _ = keys.wait(0) => {}
        }
        assert_eq!(changes.get(), expected);
    }
}

#[tokio::test]
async fn key_may_be_in_keys_that_were_fetched_meanwhile() {
    let server = KeyServer::start().await;
    server.publish("/keys", &Signer::ed25519());
    let keys = remote_keys(&server, None);
    let id = Fingerprint::of("newer");
    assert!(!keys.is_missing(id, None));
    assert!(!keys.fetch().await.has_failed);
    let replaced = keys.current();
    server.publish("/keys", &Signer::ed25519());
    tokio::select! {
        () = keys.keep_fresh(|| {}) => {}
        _ = keys.wait(0) => {}
    }
    assert!(!keys.is_missing(id, replaced.as_ref()));
}

#[tokio::test]
async fn token_without_key_id_may_have_a_newer_key() {
    crypto::install();
    let server = KeyServer::start().await;
    let signer = Signer::ed25519();
    server.publish("/keys", &signer);
    let fetched = Arc::new(remote_keys(&server, None));
    assert!(!fetched.fetch().await.has_failed);
    let dir = AuthDir::new(&format!("[issuer.test]\nkeys = \"{}\"\n", server.url("/keys")));
    let settings = AuthFile::read(&dir.path("auth.toml")).unwrap().issuers.remove(0);
    let mut issuer =
        Issuer::load(settings, None, &FileStatus::default(), Faults::Refused, &mut FileList::default(), &[]).unwrap();
    issuer.keys = crate::tokens::issuer::Keys::Remote(Arc::clone(&fetched));
    let needs_fetch = |signer: &Signer, header: Value| {
        let token = signer.token(&header, &json!({}));
        let verified = issuer.verify(&token, &UnverifiedToken::parse(&token).unwrap());
        matches!(verified, Err(Refusal::KeyNotFetched(..)))
    };
    let others = [Signer::ed25519(), Signer::ecdsa("ES256", &ECDSA_P256_SHA256_FIXED_SIGNING)];
    assert!(!needs_fetch(&signer, json!({"kid": null})));
    for other in &others {
        assert!(needs_fetch(other, json!({"kid": null})), "{}", other.algorithm());
    }
    // The issuer still has the named key, so the token is forged.
    assert!(!needs_fetch(&others[0], json!({})));
}

#[tokio::test]
async fn requests_have_the_headers_that_firewalls_and_proxies_expect() {
    let server = KeyServer::start().await;
    server.publish("/keys", &Signer::ed25519());
    KeyClient::new(server.location("/keys")).fetch().await.unwrap();
    let head = server.requests.lock().join("").to_ascii_lowercase();
    assert!(head.contains("\r\nuser-agent: quorate/") && head.contains("\r\naccept-encoding: identity\r\n"), "{head}");
    server.respond("/keys", "200 OK\r\nContent-Encoding: gzip", "");
    let error = KeyClient::new(server.location("/keys")).fetch().await.unwrap_err();
    assert!(error.contains("gzip"), "{error}");
}

#[tokio::test]
async fn unusable_responses_are_explained() {
    let server = KeyServer::start().await;
    server.respond("/moved", "302 Found\r\nLocation: /keys", "");
    server.publish("/keys", &Signer::ed25519());
    server.respond("/long", "200 OK", "a".repeat(1024 * 1024 + 1));
    server.respond("/text", "200 OK", "{}");
    for (path, part) in
        [("/moved", "redirects"), ("/missing", "404"), ("/long", "1 MiB"), ("/text", "not a JSON Web Key Set")]
    {
        let error = KeyClient::new(server.location(path)).fetch().await.unwrap_err();
        assert!(error.contains(part) && error.contains(path), "{error}");
    }
    assert_eq!(server.request_count(), 4);
}

#[tokio::test]
async fn discovery_requires_the_configured_issuer() {
    let server = KeyServer::start().await;
    server.publish("/keys", &Signer::ed25519());
    let openid_issuer = Some("https://a.example".to_owned());
    let location = KeyLocation { openid_issuer, ..server.location("/openid") };
    let client = KeyClient::new(location);
    for (issuer, keys, part) in [
        ("https://a.example/", server.url("/keys"), "is for the issuer"),
        ("https://a.example", "http://a.example/keys".to_owned(), "jwks_uri"),
    ] {
        server.respond("/openid", "200 OK", json!({"issuer": issuer, "jwks_uri": keys}));
        let error = client.fetch().await.unwrap_err();
        assert!(error.contains(part), "{error}");
    }
    server.respond("/openid", "200 OK", json!({"issuer": "https://a.example", "jwks_uri": server.url("/keys")}));
    assert!(client.fetch().await.is_ok());
}

#[tokio::test]
async fn only_the_configured_server_gets_the_token() {
    let server = KeyServer::start().await;
    let other = KeyServer::start().await;
    let dir = AuthDir::new("");
    other.publish("/keys", &Signer::ed25519());
    server.respond("/openid", "200 OK", json!({"issuer": "a", "jwks_uri": other.url("/keys")}));
    let openid_issuer = Some("a".to_owned());
    let token_file = Some(dir.path("token"));
    let location = KeyLocation { openid_issuer, token_file, ..server.location("/openid") };
    assert!(location.check_files().unwrap_err().to_string().contains("token"));
    dir.write("token", "first\n");
    let client = KeyClient::new(location);
    client.fetch().await.unwrap();
    // The token is read again for each fetch.
    dir.write("token", "second\n");
    client.fetch().await.unwrap();
    let heads = |server: &KeyServer| server.requests.lock().join("").to_ascii_lowercase();
    assert!(heads(&server).contains("authorization: bearer first\r\n"), "{}", heads(&server));
    assert!(heads(&server).contains("authorization: bearer second\r\n"), "{}", heads(&server));
    assert!(!heads(&other).contains("authorization"), "{}", heads(&other));
}

#[tokio::test]
async fn empty_list_withdraws_all_keys_and_an_error_page_none() {
    let server = KeyServer::start().await;
    let status = FileStatus::default();
    let keys = RemoteKeys::new("corp", server.location("/keys"), None, None, &status);
    let valid = json!({"keys": [Signer::ed25519().jwk()]}).to_string();
    for (body, has_keys) in
        [(&*valid, true), ("", true), ("<html>", true), ("{}", true), (r#"{"keys":[]}"#, false), (&valid, true)]
    {
        server.respond("/keys", "200 OK", body);
        keys.fetch().await;
        assert_eq!(
            (keys.current().unwrap() != Arc::default(), status.problems().is_empty()),
            (has_keys, body == valid),
            "{body}"
        );
    }
}
