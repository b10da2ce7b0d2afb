//! Tests of auth files, and of their changes.

use tokio::time;

use super::*;

/// Returns the error for an auth file. The directory has the key pair `local`.
fn error_of(text: &str) -> String {
    let dir = AuthDir::new(text);
    generate_key(&dir.path("local")).unwrap();
    dir.load().err().unwrap_or_else(|| panic!("accepted: {text}"))
}

#[test]
fn errors_say_what_to_correct() {
    let issuer = |line: &str| format!("[issuer.local]\nkeys = \"local.pub\"\n{line}\n");
    let grant = |to: &str| format!("{}[[grant]]\nto = \"{to}\"\nscopes = []\n", issuer(""));
    for (text, part) in [
        ("anonymos = []".to_owned(), "anonymos: there is no such setting; did you mean anonymous?"),
        (issuer("roles_clam = \"/a\""), "issuer.local.roles_clam: there is no such setting; did you mean roles_claim?"),
        (issuer("scopes = [\"znode:raed\"]"), "there is no scope \"znode:raed\"; did you mean znode:read?"),
        (issuer("scopes = [\"admin\"]"), "the scopes are znode:read, znode:write"),
        (issuer("scopes = 7"), "line 3"),
        (issuer("tenant_claim = \"tenant\""), "JSON pointer, such as \"/tenant\""),
        (issuer("tenant_required = false"), "set tenant_claim"),
        (issuer("audience = []"), "audience"),
        (issuer("roles_claim = \"roles\""), "JSON pointer"),
        (issuer("lifetime_max = \"367d\""), "the maximum is 366d"),
        (issuer("lifetime_max = \"1 month\""), "write 90s"),
        (issuer("keys_ca = \"ca.pem\""), "only for keys at a URL"),
        (issuer("[issuer.other]\nissuer = \"local\"\nkeys = \"local.pub\""), "issuer.local has the same issuer"),
        (issuer("[issuer.\"a/b\"]\nkeys = \"local.pub\""), "letters, digits"),
        ("sasl_users = \"jaas.conf\"".to_owned(), "jaas.conf"),
        ("sasl_users = \"local.pub\"".to_owned(), "local.pub: line 1"),
        ("anonymous = [\"super\"]".to_owned(), "cannot have the scope super"),
        ("anonymous = [\"tenant:admin\"]".to_owned(), "cannot have the scope tenant:admin"),
        ("[issuer.local]".to_owned(), "quorate token keygen"),
        ("[issuer.local]\nkeys = \"http://a.example/keys\"".to_owned(), "https://"),
        ("[issuer.local]\nkeys = \"missing.pub\"".to_owned(), "missing.pub"),
        ("[issuer.local]\nkeys = \"local.key\"".to_owned(), "local.pub"),
        ("[issuer.local]\nkeys = \"auth.toml\"".to_owned(), "no public key"),
        (grant("me"), "SCHEME:ID"),
        (grant("ip:127.0.0.1"), "set `anonymous`"),
        (grant("digest:me:hash"), "a digest proves no identity"),
        (grant("jwt:locl/me"), "there is no issuer \"locl\"; did you mean local?"),
        (grant("x509:me"), "x509"),
        (format!("{}tenant = \"Shop\"", grant("jwt:local/me")), "grant to \"jwt:local/me\": invalid name of a tenant"),
    ] {
        let error = error_of(&text);
        assert!(error.contains(part), "{text}\n{error}");
    }
    let missing = Authenticator::load(Path::new("/nonexistent/auth.toml")).err().unwrap().to_string();
    assert!(missing.contains("/nonexistent/auth.toml"), "{missing}");
}

#[test]
fn only_grants_give_more_scopes_than_anonymous_callers_have() {
    let dir = AuthDir::new(
        "anonymous = [\"cluster:read\"]\n[[grant]]\nto = \"x509:CN=admin\"\nscopes = [\"cluster:admin\"]\n",
    );
    let authenticator = dir.load().unwrap();
    let scopes = |identities: &[(&str, &str)]| {
        let identity = |(scheme, id): &(&str, &str)| Identity { scheme: (*scheme).to_owned(), id: (*id).to_owned() };
        let identities: Vec<Identity> = identities.iter().map(identity).collect();
        authenticator.rights_without_token(&identities).scopes().to_string()
    };
    let address = ("ip", "127.0.0.1");
    assert_eq!(scopes(&[]), "cluster:read");
    assert_eq!(scopes(&[address, ("digest", "me:hash")]), "cluster:read");
    assert_eq!(scopes(&[address, ("x509", "CN=me")]), "cluster:read");
    assert_eq!(scopes(&[address, ("sasl", "me")]), "cluster:read");
    assert_eq!(scopes(&[address, ("x509", "CN=admin")]), "cluster:read cluster:admin");
}

/// Waits until a condition holds.
pub(super) async fn wait_until(condition: impl Fn() -> bool) {
    let met = async {
        while !condition() {
            time::sleep(Duration::from_millis(100)).await;
        }
    };
    time::timeout(Duration::from_secs(60), met).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn changed_files_are_used_if_they_are_valid() {
    let older = [Signer::ed25519()];
    // A changed file has another length or time. The second key changes the length, because the test may be too short
    // to change the time.
    let newer = [Signer::ed25519(), Signer::ecdsa("ES256", &ECDSA_P256_SHA256_FIXED_SIGNING)];
    let dir = AuthDir::with_issuer(&older, "");
    let authenticator = dir.load().unwrap();
    tokio::spawn(authenticator.clone().keep_fresh(std::future::pending()));
    let [old_token, new_token] = [&older[0], &newer[0]].map(|signer| signer.token(&json!({}), &json!({})));
    assert!(verify(&authenticator, &old_token).is_ok() && verify(&authenticator, &new_token).is_err());

    dir.write_keys(&newer);
    wait_until(|| verify(&authenticator, &new_token).is_ok()).await;
    assert!(verify(&authenticator, &old_token).is_err());

    // With an invalid auth file, the previous one stays in use.
    assert!(!authenticator.allows_anonymous());
    dir.write("auth.toml", "anonymous = [\"znode:raed\"]");
    time::sleep(Duration::from_secs(10)).await;
    assert!(verify(&authenticator, &new_token).is_ok());
    dir.write("auth.toml", "anonymous = [\"cluster:read\"]");
    wait_until(|| authenticator.allows_anonymous()).await;
    assert!(verify(&authenticator, &new_token).is_err());
}

#[tokio::test(start_paused = true)]
async fn changed_users_of_sasl_are_used() {
    let dir = AuthDir::new("sasl_users = \"jaas.conf\"");
    let write_user = |name: &str| dir.write("jaas.conf", &format!("Server {{ a.B required user_{name}=\"x\"; }};"));
    write_user("bob");
    let authenticator = dir.load().unwrap();
    tokio::spawn(authenticator.clone().keep_fresh(std::future::pending()));
    let has_user = |name: &str| authenticator.sasl_users().unwrap().password(name) == Some("x");
    assert!(has_user("bob") && !has_user("alice"));
    write_user("alice");
    wait_until(|| has_user("alice")).await;
    assert!(!has_user("bob"));
    dir.write("jaas.conf", "Client {};");
    assert!(dir.load().err().unwrap().contains("the section Server is missing"));
    wait_until(|| !has_user("alice")).await;
    let restarted = Authenticator::load_for_start(&dir.path("auth.toml")).unwrap();
    assert_eq!(restarted.file_status().unwrap().problems(), authenticator.file_status().unwrap().problems());
}

#[tokio::test(start_paused = true)]
async fn new_auth_file_throttles_no_known_token() {
    let signers = [Signer::ed25519()];
    let dir = AuthDir::with_issuer(&signers, "");
    let authenticator = dir.load().unwrap();
    tokio::spawn(authenticator.clone().keep_fresh(std::future::pending()));
    let tokens = |subjects: std::ops::Range<u32>| {
        let token = |subject: u32| signers[0].token(&json!({}), &json!({"sub": subject.to_string()}));
        subjects.map(token).collect::<Vec<String>>()
    };
    // A connection may verify 100 unknown tokens a second.
    let known = tokens(0..300);
    let unknown = tokens(300..600);
    assert!(known.iter().all(|token| verify(&authenticator, token).is_ok()));
    let hash = authenticator.file_hash().unwrap();
    dir.write("auth.toml", "[issuer.test]\nkeys = \"keys.json\"\nlifetime_max = \"2h\"");
    wait_until(|| authenticator.file_hash().unwrap() != hash).await;
    let budget = VerificationBudget::default();
    assert!(known.iter().all(|token| authenticator.verify_now(token, &budget).is_ok()));
    let throttled = |token: &String| matches!(authenticator.verify_now(token, &budget), Err(TokenError::Throttled));
    assert!(unknown.iter().any(throttled));
}

#[test]
fn metric_identifies_the_auth_file() {
    use prometheus_client::registry::Registry;

    let metric = |authenticator: &Authenticator| {
        let mut registry = Registry::with_prefix("quorate");
        registry.register_collector(Box::new(AuthFileInfo(authenticator.clone())));
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        text.lines().find(|line| !line.starts_with('#')).unwrap().to_owned()
    };
    assert_eq!(metric(&Authenticator::disabled()), "quorate_auth_file_info{hash=\"none\"} 1");
    // The start of what `sha256sum` prints for an empty file.
    assert_eq!(metric(&AuthDir::new("").load().unwrap()), "quorate_auth_file_info{hash=\"e3b0c442\"} 1");
}

#[test]
fn anonymous_callers_can_be_ruled_out() {
    let dir = AuthDir::new("anonymous = [\"znode:read\"]");
    let load = || Authenticator::load_for_server(&dir.path("auth.toml"), dir.0.path(), true);
    assert!(load().err().unwrap().to_string().contains("--insecure"));
    dir.write("auth.toml", "anonymous = []");
    assert!(!load().unwrap().allows_anonymous());
}
