//! Tests of the keys and tokens that the command line creates.

use std::os::unix::fs::PermissionsExt;

use super::*;

fn request() -> TokenRequest {
    TokenRequest {
        subject: "me".to_owned(),
        scopes: Vec::new(),
        roles: Vec::new(),
        tenant: None,
        issuer: None,
        audience: None,
        lifetime: Duration::from_secs(600),
    }
}

#[test]
fn minted_tokens_are_accepted() {
    let dir = AuthDir::new("[issuer.local]\nkeys = \"local.pub\"\nscopes = [\"cluster:read\"]\n");
    let files = generate_key(&dir.path("local")).unwrap();
    assert_eq!(files, KeyFiles { private: dir.path("local.key"), public: dir.path("local.pub") });
    let authenticator = dir.load().unwrap();
    let [scopes, roles] = [["cluster:read"], ["a"]].map(|names| names.map(str::to_owned).to_vec());
    let tenant = Some("shop".to_owned());
    let token = mint(&files.private, &TokenRequest { scopes, roles, tenant, ..request() }).unwrap();
    let verified = verify(&authenticator, &token).unwrap();
    assert_eq!(names(&verified.identities), ["jwt:local/me", "role:local/a"]);
    assert_eq!(verified.rights.scopes(), Scopes::CLUSTER_READ);

    let content = inspect(&token).unwrap();
    assert_eq!((&content.header["alg"], &content.claims["scope"]), (&json!("EdDSA"), &json!("cluster:read")));
    assert_eq!(content.claims["tenant"], "shop");
    let shown = serde_json::to_string(&content).unwrap();
    assert!(!shown.contains(token.rsplit('.').next().unwrap()), "{shown}");
    assert!(inspect("opaque").is_err());
}

#[test]
fn keys_are_private_and_never_replaced() {
    let dir = AuthDir::new("");
    let files = generate_key(&dir.path("a.b")).unwrap();
    let mode = std::fs::metadata(&files.private).unwrap().permissions().mode();
    assert_eq!((files.private, mode & 0o777), (dir.path("a.b.key"), 0o600));
    assert!(generate_key(&dir.path("a.b")).unwrap_err().contains("exists"));
    // If the public key cannot be written, the private key is deleted.
    dir.write("c.pub", "");
    assert!(generate_key(&dir.path("c")).unwrap_err().contains("c.pub exists"));
    assert!(!dir.path("c.key").exists());
}

#[test]
fn tokens_that_no_server_accepts_are_not_minted() {
    let dir = AuthDir::new("");
    let files = generate_key(&dir.path("local")).unwrap();
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<String>>();
    for (request, part) in [
        (TokenRequest { subject: String::new(), ..request() }, "subject"),
        (TokenRequest { scopes: names(&["znode:raed"]), ..request() }, "did you mean znode:read?"),
        (TokenRequest { roles: names(&["a\n"]), ..request() }, "control character"),
        (TokenRequest { tenant: Some("Shop".to_owned()), ..request() }, "name of a tenant"),
        (TokenRequest { roles: names(&["a"; 257]), ..request() }, "257 roles"),
        (TokenRequest { lifetime: Duration::from_secs(367 * 86_400), ..request() }, "366d"),
    ] {
        let error = mint(&files.private, &request).unwrap_err();
        assert!(error.contains(part), "{error}");
    }
    let error = mint(&files.public, &request()).unwrap_err();
    assert!(error.contains("local.pub") && error.contains("no private key"), "{error}");
    dir.write("rsa.key", std::str::from_utf8(RSA_KEY).unwrap());
    assert!(mint(&dir.path("rsa.key"), &request()).unwrap_err().contains("not an Ed25519 key"));
}
