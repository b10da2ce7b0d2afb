//! Tests of each check of a token.

use base64::engine::general_purpose::STANDARD;

use super::*;

fn authenticator(signers: &[Signer], settings: &str) -> Authenticator {
    AuthDir::with_issuer(signers, settings).load().unwrap()
}

#[test]
fn each_algorithm_is_verified() {
    let signers = Signer::all();
    let authenticator = authenticator(&signers, "");
    for signer in &signers {
        let verified = verify(&authenticator, &signer.token(&json!({}), &json!({}))).unwrap();
        assert_eq!(names(&verified.identities), ["jwt:test/me"], "{}", signer.algorithm());
        assert_eq!(verified.rights.scopes(), Scopes::ZNODE_READ.union(Scopes::ZNODE_WRITE));
        let remaining = verified.remaining().as_secs();
        assert!((600..=630).contains(&remaining), "{remaining}");
    }
}

#[test]
fn valid_variants_are_accepted() {
    let signers = [Signer::ed25519()];
    let authenticator = authenticator(&signers, "");
    let now = claims::now();
    for (header, claims) in [
        (json!({"typ": null}), json!({})),
        (json!({"typ": "at+jwt"}), json!({})),
        (json!({"typ": "application/at+jwt"}), json!({})),
        (json!({"alg": "Ed25519"}), json!({})),
        // The only key of the issuer needs no name.
        (json!({"kid": null}), json!({})),
        // Keys in the token itself are ignored.
        (json!({"jku": "https://a.example/keys", "x5u": "https://a.example/cert", "x5c": ["AAAA"]}), json!({})),
        (json!({"jwk": Signer::ed25519().jwk()}), json!({})),
        (json!({}), json!({"aud": ["other", "quorate"]})),
        (json!({}), json!({"nbf": now})),
        // Clocks may differ.
        (json!({}), json!({"iat": now + 20, "nbf": now + 20})),
        (json!({}), json!({"iat": now - 600, "exp": now - 20})),
        (json!({}), json!({"sub": "ü".repeat(127)})),
    ] {
        let verified = verify(&authenticator, &signers[0].token(&header, &claims));
        assert!(verified.is_ok(), "{header} {claims}: {verified:?}");
    }
}

/// Formats a section of PEM, on one line.
fn pem(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(der))
}

#[test]
fn keys_in_files_have_each_usual_form() {
    let signer = Signer::rsa("RS256", &RSA_PKCS1_SHA256);
    let Signer::Rsa(_, _, pair) = &signer else { panic!("not an RSA key") };
    let key = pair.public_key().as_ref();
    // The header of a SubjectPublicKeyInfo with an RSA key of 2,048 bits.
    let header = b"\x30\x82\x01\x22\x30\x0d\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00\x03\x82\x01\x0f\x00";
    let info = [&header[..], key].concat();
    let private = PrivatePkcs8KeyDer::from_pem_slice(RSA_KEY).unwrap();
    let private = rcgen::KeyPair::from_pkcs8_der_and_sign_algo(&private, &rcgen::PKCS_RSA_SHA256).unwrap();
    let certificate = rcgen::CertificateParams::new(Vec::new()).unwrap().self_signed(&private).unwrap();
    let other = rcgen::KeyPair::generate().unwrap().public_key_pem();
    // Kubernetes and Keycloak name a key so.
    let der_id = URL_SAFE_NO_PAD.encode(ring::digest::digest(&ring::digest::SHA256, &info));
    for keys in [pem("PUBLIC KEY", &info), pem("RSA PUBLIC KEY", key), pem("CERTIFICATE", certificate.der())] {
        for (keys, id) in [
            (keys.clone(), json!("any")),
            (format!("\u{feff}{keys}"), json!(null)),
            (format!("{other}{keys}"), json!(der_id)),
        ] {
            let dir = AuthDir::new("[issuer.test]\nkeys = \"keys.pem\"\n");
            dir.write("keys.pem", &keys);
            let verified = verify(&dir.load().unwrap(), &signer.token(&json!({ "kid": id }), &json!({})));
            assert!(verified.is_ok(), "{id} {keys}: {verified:?}");
        }
    }
    let dir = AuthDir::with_issuer(&[], "");
    dir.write("keys.json", &format!("\u{feff}{}", json!({"keys": [signer.jwk()]})));
    assert!(verify(&dir.load().unwrap(), &signer.token(&json!({}), &json!({}))).is_ok());
}

#[test]
fn each_check_refuses_tokens() {
    // With two keys, a token has to name its key.
    let signers = [Signer::ed25519(), Signer::ecdsa("ES256", &ECDSA_P256_SHA256_FIXED_SIGNING)];
    let authenticator = authenticator(&signers, "");
    let now = claims::now();
    let day = 24 * 3_600;
    let roles = |count: usize| (0..count).map(|number| format!("role-{number}")).collect::<Vec<String>>();
    for (header, claims, part) in [
        (json!({"typ": "JOSE"}), json!({}), "its type is \"JOSE\""),
        (json!({"crit": ["b64"], "b64": true}), json!({}), "`crit`"),
        (json!({"alg": "none"}), json!({}), "its algorithm is \"none\""),
        (json!({"alg": "HS256"}), json!({}), "its algorithm is \"HS256\""),
        (json!({"alg": null}), json!({}), "its algorithm is null"),
        (json!({"alg": "ES256"}), json!({}), "its key is for EdDSA"),
        (json!({"kid": "other"}), json!({}), "no such key"),
        (json!({"kid": 7}), json!({}), "`kid`"),
        (json!({"kid": null}), json!({}), "issuer test has 2"),
        (json!({"kid": "ES256", "alg": "ES256"}), json!({}), "signature"),
        (json!({}), json!({"iss": "other"}), "\"other\", is not in the auth file"),
        (json!({}), json!({"iss": null}), "`iss`"),
        (json!({}), json!({"iss": ["test"]}), "`iss`"),
        (json!({}), json!({"aud": "other"}), "its audience (`aud`) is \"other\", not quorate"),
        (json!({}), json!({"aud": null}), "`aud`"),
        (json!({}), json!({"sub": null}), "`sub`"),
        (json!({}), json!({"sub": ""}), "`sub`"),
        (json!({}), json!({"sub": "a".repeat(256)}), "256 bytes"),
        (json!({}), json!({"sub": "a\nb"}), "control character"),
        (json!({}), json!({"exp": null}), "`exp`"),
        (json!({}), json!({"exp": "soon"}), "`exp`"),
        (json!({}), json!({"iat": null}), "`iat`"),
        (json!({}), json!({"iat": now + 60}), "issued in the future"),
        (json!({}), json!({"nbf": now + 60}), "not valid yet"),
        (json!({}), json!({"exp": now + day + 60}), "the maximum is 86400 s"),
        (json!({}), json!({"cnf": {"jkt": "AAAA"}}), "`cnf`"),
        (json!({}), json!({"roles": roles(257)}), "257 roles"),
        (json!({}), json!({"roles": ["a\u{7f}"]}), "control character"),
        (json!({}), json!({"roles": 7}), "/roles"),
        (json!({}), json!({"more": "a".repeat(24 * 1024)}), "the maximum is 24576"),
    ] {
        let token = signers[0].token(&header, &claims);
        let Err(TokenError::Invalid(reason)) = verify(&authenticator, &token) else {
            panic!("not refused: {header} {claims}")
        };
        assert!(reason.contains(part), "{header} {claims}: {reason}");
    }
    let expired = signers[0].token(&json!({}), &json!({"exp": now - 31}));
    assert!(matches!(verify(&authenticator, &expired), Err(TokenError::Expired)));
    for text in ["", "a.b", "a.b.c", "a.b.c.d", "opaque"] {
        assert!(matches!(verify(&authenticator, text), Err(TokenError::Invalid(_))), "{text}");
    }
}

#[test]
fn signature_must_be_of_the_named_key() {
    let signers = [Signer::ed25519()];
    let authenticator = authenticator(&signers, "");
    let foreign = Signer::ed25519().token(&json!({}), &json!({}));
    let error = verify(&authenticator, &foreign).unwrap_err().to_string();
    assert!(error.contains("its signature is not of a key of issuer test"), "{error}");

    // The signature of other claims.
    let [token, other] = ["me", "admin"].map(|subject| signers[0].token(&json!({}), &json!({"sub": subject})));
    let content = other.rsplit_once('.').unwrap().0;
    let signature = token.rsplit_once('.').unwrap().1;
    let forged = format!("{content}.{signature}");
    assert!(matches!(verify(&authenticator, &forged), Err(TokenError::Invalid(_))));
}

#[test]
fn roles_and_scopes_are_limited_by_the_issuer() {
    let signers = [Signer::ed25519()];
    let settings = "scopes = [\"znode:read\", \"cluster:read\", \"super\"]\nroles = [\"team-*\"]\n\
                    [[grant]]\nto = \"role:test/team-b\"\nscopes = [\"cluster:admin\"]\n";
    let authenticator = authenticator(&signers, settings);
    let verified = |claims: Value| {
        let verified = verify(&authenticator, &signers[0].token(&json!({}), &claims)).unwrap();
        (names(&verified.identities), verified.rights.scopes().to_string())
    };
    let (identities, scopes) = verified(json!({"roles": ["team-a", "other"], "scope": "znode:write cluster:read"}));
    assert_eq!((identities, scopes.as_str()), (vec!["jwt:test/me".into(), "role:test/team-a".into()], "cluster:read"));
    assert_eq!(verified(json!({"scope": "openid"})).1, "");
    assert_eq!(verified(json!({"roles": ["team-b"]})).1, "znode:read cluster:admin");
    let (identities, scopes) = verified(json!({"scope": "super"}));
    assert_eq!((identities, scopes.as_str()), (vec!["jwt:test/me".into(), "super:".into()], "super"));
}

#[test]
fn identity_of_the_super_user_fits_into_a_full_list() {
    let identity = |number: usize| Identity { scheme: "digest".to_owned(), id: number.to_string() };
    let mut caller = Caller::new((0..IDENTITIES_MAX).map(identity).collect());
    set_scopes(&mut caller, Scopes::SUPER);
    assert!(quorate_tree::acl::is_super(&caller));
    assert_eq!((caller.identities.len(), caller.scopes), (IDENTITIES_MAX, Scopes::SUPER));
}

#[test]
fn known_tokens_need_no_budget() {
    let signers = [Signer::ed25519()];
    let authenticator = authenticator(&signers, "");
    let budget = VerificationBudget::default();
    let token = signers[0].token(&json!({}), &json!({}));
    let verified = authenticator.verify_now(&token, &budget).unwrap();
    let refusals = (0..300).map(|_| authenticator.verify_now("a.b.c", &budget).unwrap_err());
    let throttled = refusals.filter(|error| matches!(error, TokenError::Throttled)).count();
    // The budget may be renewed once during the test.
    assert!(throttled >= 100, "{throttled}");
    assert!(Arc::ptr_eq(&verified, &authenticator.verify_now(&token, &budget).unwrap()));
}

#[test]
fn expired_tokens_need_no_budget() {
    let signers = [Signer::ed25519()];
    let authenticator = authenticator(&signers, "");
    let budget = VerificationBudget::default();
    let expired = signers[0].token(&json!({}), &json!({"exp": claims::now() - 31}));
    for _ in 0..300 {
        assert!(matches!(authenticator.verify_now(&expired, &budget), Err(TokenError::Expired)));
    }
}

#[test]
fn server_without_auth_file_ignores_identities() {
    let authenticator = Authenticator::disabled();
    assert!(!authenticator.is_enabled() && authenticator.allows_anonymous());
    let certificate = Identity { scheme: "x509".to_owned(), id: "CN=me".to_owned() };
    assert_eq!(authenticator.rights_without_token(&[certificate]).scopes(), Scopes::default());
    assert!(verify(&authenticator, "a.b.c").is_err());
}
