//! Tokens that a server must refuse. Except for one property, each of them is valid.

use std::io::Write;
use std::process::{Command, Stdio};

use http::StatusCode;
use serde_json::{Value, json};

use super::issuer::{Issuer, encode, join, now};
use super::{get, request_metrics, wait_for_status};

/// Size of the blocks of SHA-256.
const BLOCK_BYTES: usize = 64;

fn sha256(bytes: &[u8]) -> Vec<u8> {
    let mut program = Command::new("sha256sum").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    program.stdin.take().unwrap().write_all(bytes).unwrap();
    let printed = String::from_utf8(program.wait_with_output().unwrap().stdout).unwrap();
    (0..32).map(|index| u8::from_str_radix(&printed[2 * index..2 * index + 2], 16).unwrap()).collect()
}

/// HMAC with SHA-256 (RFC 2104).
fn hmac(key: &[u8], message: &[u8]) -> Vec<u8> {
    let mut block = if key.len() > BLOCK_BYTES { sha256(key) } else { key.to_vec() };
    block.resize(BLOCK_BYTES, 0);
    let hash = |mask: u8, text: &[u8]| {
        let padding = block.iter().map(|byte| byte ^ mask);
        sha256(&padding.chain(text.iter().copied()).collect::<Vec<u8>>())
    };
    hash(0x5c, &hash(0x36, message))
}

/// Returns a token whose HMAC has the public key as its secret. A verifier that lets the token choose the algorithm
/// would accept it.
fn signed_with_public_key(issuer: &Issuer, public_key: &[u8]) -> String {
    let message = encode(&json!({"alg": "HS256", "typ": "JWT"}), &issuer.claims(&json!({})));
    join(&message, &hmac(public_key, message.as_bytes()))
}

#[test]
fn hmac_is_that_of_the_rfc() {
    // Test case 2 of RFC 4231.
    let code = hmac(b"Jefe", b"what do ya want for nothing?");
    assert_eq!(code[..8], [0x5b, 0xdc, 0xc1, 0x46, 0xbf, 0x60, 0x75, 0x4e]);
}

#[tokio::test]
async fn tokens_with_one_flaw_are_refused() {
    let issuer = Issuer::new(&[]);
    let other = Issuer::new(&[]);
    let server = issuer.start_server(&[]);
    let rest = server.rest();
    let valid = get(&rest, "/v1/whoami", Some(&issuer.token_with(&json!({})))).await;
    assert_eq!((valid.status, &valid.json()["identities"][0]["id"]), (StatusCode::OK, &json!("test/me")), "{valid:?}");

    let with_header = |header: Value| issuer.sign(&header, &issuer.claims(&json!({})));
    let unsigned = encode(&json!({"alg": "none"}), &issuer.claims(&json!({})));
    for (flaw, token) in [
        ("no signature", join(&unsigned, &[])),
        ("HMAC with the public key in PEM", signed_with_public_key(&issuer, issuer.public_key_pem().as_bytes())),
        ("HMAC with the bytes of the public key", signed_with_public_key(&issuer, issuer.public_key_bytes())),
        ("key of another issuer", other.token_with(&json!({}))),
        ("unknown issuer", issuer.token_with(&json!({"iss": "other"}))),
        ("other audience", issuer.token_with(&json!({"aud": "other"}))),
        ("no audience", issuer.token_with(&json!({"aud": null}))),
        ("no subject", issuer.token_with(&json!({"sub": null}))),
        ("no time of issue", issuer.token_with(&json!({"iat": null}))),
        ("no expiry", issuer.token_with(&json!({"exp": null}))),
        ("expired", issuer.token_with(&json!({"exp": now() - 60}))),
        ("not yet valid", issuer.token_with(&json!({"nbf": now() + 600}))),
        ("lifetime of more than a day", issuer.token_with(&json!({"exp": now() + 25 * 3_600}))),
        ("critical extension", with_header(json!({"alg": "EdDSA", "crit": ["b64"], "b64": true}))),
        ("bound to a key", issuer.token_with(&json!({"cnf": {"jkt": "AAAA"}}))),
    ] {
        let refused = get(&rest, "/v1/whoami", Some(&token)).await;
        assert_eq!((refused.status, refused.reason().as_str()), (StatusCode::UNAUTHORIZED, "AUTH_FAILED"), "{flaw}");
        let name = if flaw == "expired" { "TOKEN_EXPIRED" } else { "TOKEN_REFUSED" };
        assert_eq!(refused.json()["name"], name, "{flaw}: {refused:?}");
    }
    request_metrics(&server, &issuer).await;
}

#[tokio::test]
async fn tokens_of_a_withdrawn_key_are_refused() {
    let older = Issuer::new(&[]);
    let newer = Issuer::new(&[]);
    let server = older.start_server(&[]);
    let rest = server.rest();
    let [older_token, newer_token] = [&older, &newer].map(|issuer| issuer.token(&["znode:read"]));
    assert_eq!(get(&rest, "/v1/whoami", Some(&older_token)).await.status, StatusCode::OK);
    assert_eq!(get(&rest, "/v1/whoami", Some(&newer_token)).await.status, StatusCode::UNAUTHORIZED);
    older.publish_key_of(&newer);
    wait_for_status(&rest, "/v1/whoami", Some(&newer_token), StatusCode::OK).await;
    assert_eq!(get(&rest, "/v1/whoami", Some(&older_token)).await.status, StatusCode::UNAUTHORIZED);
    request_metrics(&server, &newer).await;
}
