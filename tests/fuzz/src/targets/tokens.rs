//! Verifies tokens. The input is a line with the header, then the claims. They get a valid signature, so that all
//! checks of the claims are reached. The input is also tried as a whole token, and as the value of `Authorization`.

use std::fs;
use std::sync::LazyLock;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use quorate_auth::{Authenticator, VerificationBudget, basic_credentials, bearer_token, inspect};
use rcgen::{KeyPair, PKCS_ED25519, SigningKey as _};

use crate::hits;

const AUTH_FILE: &str = r#"
[issuer.local]
keys = "local.pub"

[issuer.corp]
issuer = "https://login.example"
keys = "local.pub"
audience = ["quorate", "other"]
subject_claim = ["/email", "/service/0"]
tenant_claim = "/groups"
tenant_prefix = "/teams/"
tenant_required = false
roles_claim = "/realm_access/roles"
roles = ["quorate-*-team*", "admins"]
scope_claim = "/permissions"
scopes = ["znode:read", "znode:write", "tenant:admin", "cluster:read"]
lifetime_max = "7d"

[[grant]]
to = "role:corp/admins"
scopes = ["tenant:admin"]
tenant = "shop"
"#;

/// `NOW` and `SOON` stand for times, so that the inputs of one run are still valid in the next.
const SEEDS: [&str; 5] = [
    r#"{"alg":"EdDSA"}
{"iss":"local","sub":"ann","aud":"quorate","iat":NOW,"exp":SOON}"#,
    r#"{"alg":"EdDSA","typ":"at+jwt"}
{"iss":"local","sub":"é","aud":["x","quorate"],"iat":NOW.5,"nbf":0,"exp":SOON,"scope":"znode:read a","roles":["r"]}"#,
    r#"{"alg":"Ed25519","typ":"application/JWT"}
{"iss":"https://login.example","sub":"1","email":"a@b.example","email_verified":true,"aud":"other","iat":NOW,"exp":SOON,
"groups":["/teams/shop","/teams/bank","x"],"realm_access":{"roles":["quorate-a-team","admins"]},
"permissions":["znode:write"]}"#,
    r#"{"alg":"RS256","kid":"1","crit":[]}
{"iss":"https://login.example","sub":"1","service":["s"],"aud":"quorate","iat":NOW,"exp":SOON,"scp":"a b","cnf":{}}"#,
    "Basic Ym9iOnNlY3JldA==",
];

static ISSUER: LazyLock<(KeyPair, Authenticator)> = LazyLock::new(|| {
    let key = KeyPair::generate_for(&PKCS_ED25519).expect("a key can be generated");
    let dir = tempfile::tempdir().expect("a temporary directory can be created");
    fs::write(dir.path().join("local.pub"), key.public_key_pem()).expect("the key can be written");
    fs::write(dir.path().join("auth.toml"), AUTH_FILE).expect("the auth file can be written");
    (key, Authenticator::load(&dir.path().join("auth.toml")).expect("the auth file is valid"))
});

pub(super) fn seeds() -> Vec<Vec<u8>> {
    SEEDS.map(Vec::from).into()
}

pub(super) fn run(input: &[u8]) {
    if let Ok(value) = HeaderValue::from_bytes(input) {
        let headers = HeaderMap::from_iter([(AUTHORIZATION, value)]);
        let _ = (bearer_token(&headers), basic_credentials(&headers));
    }
    let text = String::from_utf8_lossy(input);
    assert!(!is_accepted(&text), "a token without a signature was accepted");
    if let Some((header, claims)) = text.split_once('\n') {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is set").as_secs();
        let claims = claims.replace("NOW", &now.to_string()).replace("SOON", &(now + 600).to_string());
        let message = format!("{}.{}", URL_SAFE_NO_PAD.encode(header), URL_SAFE_NO_PAD.encode(claims));
        let signature = ISSUER.0.sign(message.as_bytes()).expect("the key can sign");
        let token = format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature));
        hits::count("token", if is_accepted(&token) { "accepted" } else { "refused" });
    }
}

fn is_accepted(token: &str) -> bool {
    let _ = inspect(token);
    match ISSUER.1.verify_now(token, &VerificationBudget::default()) {
        Ok(verified) => {
            assert!(!verified.identities.is_empty(), "a token proves no identity");
            let _ = (verified.remaining(), verified.ignored_tenant());
            true
        }
        Err(error) => {
            assert!(!error.to_string().is_empty(), "a refusal has no reason");
            false
        }
    }
}
