//! DIGEST-MD5 (RFC 2831) without protection of later messages, as ZooKeeper's servers use it.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest, Md5};

use super::{SaslError, Step, directives};
use crate::{SaslUsers, is_same_secret};

/// Realm of all ZooKeeper servers.
const REALM: &str = "zk-sasl-md5";

/// Service and host name of all ZooKeeper servers (`org.apache.zookeeper.util.SecurityUtils`).
pub(crate) const DIGEST_URI: &str = "zookeeper/zk-sasl-md5";

/// Number of random bytes in a nonce.
const NONCE_BYTES: usize = 30;

/// The only nonce count, because each nonce is used once.
const NONCE_COUNT: &str = "00000001";

/// Maximum size of a response (RFC 2831, section 2.1.2). Java's servers have the same limit.
const RESPONSE_BYTES_MAX: usize = 4_095;

/// The only quality of protection, which is authentication.
const PROTECTION: &str = "auth";

/// A challenge, which the client has to answer.
pub(crate) struct Challenge {
    nonce: String,
}

impl Challenge {
    pub(crate) fn new() -> Result<Challenge, SaslError> {
        let mut random = [0; NONCE_BYTES];
        getrandom::fill(&mut random).map_err(|_error| SaslError::Random)?;
        Ok(Challenge { nonce: STANDARD.encode(random) })
    }

    /// Verifies the response of a client.
    pub(crate) fn verify(self, response: &[u8], users: &SaslUsers) -> Result<Step, SaslError> {
        if response.len() > RESPONSE_BYTES_MAX {
            return Err(SaslError::Length);
        }
        let directives = directives::parse(response).ok_or(SaslError::Syntax)?;
        let value =
            |name: &'static str| directives.get(name.as_bytes()).map(Vec::as_slice).ok_or(SaslError::Value(name));
        for (name, expected) in
            [("realm", REALM), ("nonce", self.nonce.as_str()), ("nc", NONCE_COUNT), ("digest-uri", DIGEST_URI)]
        {
            if value(name)? != expected.as_bytes() {
                return Err(SaslError::Value(name));
            }
        }
        if value("qop").is_ok_and(|protection| protection != PROTECTION.as_bytes()) {
            return Err(SaslError::Value("qop"));
        }
        let user = value("username")?;
        let user = match value("charset") {
            Ok(_) => String::from_utf8(user.to_vec()).map_err(|_error| SaslError::Value("username"))?,
            Err(_) => user.iter().map(|byte| char::from(*byte)).collect(),
        };
        let inputs = ProofInputs {
            user: &user,
            realm: REALM,
            digest_uri: DIGEST_URI,
            nonce: self.nonce.as_bytes(),
            client_nonce: value("cnonce")?,
            authorization_id: value("authzid").ok(),
        };
        let password = users.password(&user);
        let expected = inputs.proof(password.unwrap_or_default(), Prover::Client);
        let is_correct = is_same_secret(value("response")?, expected.as_bytes());
        match password {
            None => Err(SaslError::UnknownUser(user)),
            Some(_) if !is_correct => Err(SaslError::WrongPassword(user)),
            Some(password) => {
                let token = format!("rspauth={}", inputs.proof(password, Prover::Server));
                Ok(Step::Authenticated { user, token })
            }
        }
    }
}

/// The token for the client.
impl fmt::Display for Challenge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "realm=\"{REALM}\",nonce=\"{}\",charset=utf-8,algorithm=md5-sess", self.nonce)
    }
}

/// The answer of a client to a challenge.
pub(crate) struct DigestResponse {
    token: String,
    proof_of_server: String,
}

impl DigestResponse {
    /// Returns `None` if the challenge is malformed, or there are no random numbers.
    pub(crate) fn new(challenge: &[u8], digest_uri: &str, user: &str, password: &str) -> Option<DigestResponse> {
        let directives = directives::parse(challenge)?;
        let value = |name: &str| std::str::from_utf8(directives.get(name.as_bytes())?).ok();
        let realm = value("realm")?;
        let nonce = value("nonce")?;
        let client_nonce = Challenge::new().ok()?.nonce;
        let inputs = ProofInputs {
            user,
            realm,
            digest_uri,
            nonce: nonce.as_bytes(),
            client_nonce: client_nonce.as_bytes(),
            authorization_id: None,
        };
        let [user, realm, nonce] = [user, realm, nonce].map(|text| text.replace('\\', r"\\").replace('"', "\\\""));
        let token = format!(
            "charset=utf-8,username=\"{user}\",realm=\"{realm}\",nonce=\"{nonce}\",nc={NONCE_COUNT},\
             cnonce=\"{client_nonce}\",digest-uri=\"{digest_uri}\",response={},qop={PROTECTION}",
            inputs.proof(password, Prover::Client)
        );
        Some(DigestResponse { token, proof_of_server: format!("rspauth={}", inputs.proof(password, Prover::Server)) })
    }

    pub(crate) fn token(&self) -> &[u8] {
        self.token.as_bytes()
    }

    /// Whether the last token of the server proves that it knows the password.
    pub(crate) fn is_proof_of_server(&self, token: &[u8]) -> bool {
        is_same_secret(token, self.proof_of_server.as_bytes())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Prover {
    Client,
    Server,
}

/// The values, besides the password, on which the proofs of both sides depend.
struct ProofInputs<'a> {
    user: &'a str,
    realm: &'a str,
    digest_uri: &'a str,
    nonce: &'a [u8],
    client_nonce: &'a [u8],
    authorization_id: Option<&'a [u8]>,
}

impl ProofInputs<'_> {
    /// Returns the proof that one side knows the password (RFC 2831, sections 2.1.2.1 and 2.1.3).
    fn proof(&self, password: &str, prover: Prover) -> String {
        let password_hash = hash(&[&to_latin_1(self.user), &to_latin_1(self.realm), &to_latin_1(password)]);
        let mut session: Vec<&[u8]> = vec![&password_hash[..], self.nonce, self.client_nonce];
        session.extend(self.authorization_id);
        let method: &[u8] = if prover == Prover::Client { b"AUTHENTICATE" } else { b"" };
        let session = hex_hash(&session);
        let request = hex_hash(&[method, self.digest_uri.as_bytes()]);
        hex_hash(&[
            session.as_bytes(),
            self.nonce,
            NONCE_COUNT.as_bytes(),
            self.client_nonce,
            PROTECTION.as_bytes(),
            request.as_bytes(),
        ])
    }
}

/// Returns the hash of the parts with colons between them.
fn hash(parts: &[&[u8]]) -> [u8; 16] {
    Md5::digest(parts.join(&b':')).into()
}

fn hex_hash(parts: &[&[u8]]) -> String {
    format!("{:032x}", u128::from_be_bytes(hash(parts)))
}

/// Encodes a text in ISO 8859-1 if possible, and otherwise in UTF-8, as the RFC requires.
fn to_latin_1(text: &str) -> Vec<u8> {
    let encoded: Option<Vec<u8>> = text.chars().map(|character| u8::try_from(character).ok()).collect();
    encoded.unwrap_or_else(|| text.as_bytes().to_vec())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Response of a Java client to the challenge with `NONCE`.
    const RESPONSE: &str = "charset=utf-8,username=\"bob\",realm=\"zk-sasl-md5\",\
                            nonce=\"zN9bkqGdXTiFwZXX6VUX7/htRFLZh8L0mwotlV6m\",nc=00000001,\
                            cnonce=\"lsRsRzhnTZajFDB1WUJnYEqeHPHihy8a1OvB0fBG\",digest-uri=\"zookeeper/zk-sasl-md5\",\
                            maxbuf=65536,response=b8ffc1e33df034e1a9256b9c91a8ec17,qop=auth,authzid=\"bob\"";
    const NONCE: &str = "zN9bkqGdXTiFwZXX6VUX7/htRFLZh8L0mwotlV6m";

    pub(crate) fn users() -> SaslUsers {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "Server { a.B required user_bob=\"bobsecret\" user_bj\u{f8}rn=\"\u{20ac}5\u{e4}\"; };";
        std::fs::write(file.path(), text).unwrap();
        SaslUsers::read(file.path(), SaslUsers::SECTION).unwrap().unwrap()
    }

    fn verify(nonce: &str, response: &str) -> Result<Step, SaslError> {
        Challenge { nonce: nonce.to_owned() }.verify(response.as_bytes(), &users())
    }

    #[test]
    fn proofs_are_those_of_rfc_2831() {
        let inputs = ProofInputs {
            user: "chris",
            realm: "elwood.innosoft.com",
            digest_uri: "imap/elwood.innosoft.com",
            nonce: b"OA6MG9tEQGm2hh",
            client_nonce: b"OA6MHXh6VqTrRk",
            authorization_id: None,
        };
        assert_eq!(inputs.proof("secret", Prover::Client), "d388dad90d4bbd760a152321f2143af7");
        assert_eq!(inputs.proof("secret", Prover::Server), "ea40f60335c427b5527b84dbabcdfffd");
    }

    #[test]
    fn clients_of_java_are_authenticated() {
        let token = "rspauth=bdc448627b24d7b2b01013f504e86260".to_owned();
        assert_eq!(verify(NONCE, RESPONSE), Ok(Step::Authenticated { user: "bob".to_owned(), token }));

        let response = "charset=utf-8,username=\"bj\u{f8}rn\",realm=\"zk-sasl-md5\",nonce=\"AAAA\",nc=00000001,\
                        cnonce=\"49SvbBUQiLnN0rp6R00tUIPVjyoXpv1uV1//ERdi\",digest-uri=\"zookeeper/zk-sasl-md5\",\
                        maxbuf=65536,response=c9c3f971402acd0506f0997366ad38f0,qop=auth,authzid=\"bj\u{f8}rn\"";
        let token = "rspauth=ef79697497ace11d97bca86011d5ad29".to_owned();
        assert_eq!(verify("AAAA", response), Ok(Step::Authenticated { user: "bj\u{f8}rn".to_owned(), token }));
    }

    #[test]
    fn wrong_responses_are_refused() {
        let changed = |from: &str, to: &str| {
            let response = RESPONSE.replace(from, to);
            assert_ne!(response, RESPONSE, "{from}");
            verify(NONCE, &response).unwrap_err()
        };
        assert_eq!(changed("b8ffc1e3", "b8ffc1e4"), SaslError::WrongPassword("bob".to_owned()));
        assert_eq!(changed("response=b8ffc1e3", "response="), SaslError::WrongPassword("bob".to_owned()));
        assert_eq!(changed("authzid=\"bob\"", "authzid=\"super\""), SaslError::WrongPassword("bob".to_owned()));
        assert_eq!(changed("username=\"bob\"", "username=\"eve\""), SaslError::UnknownUser("eve".to_owned()));
        for (from, to, name) in [
            ("realm=\"zk", "realm=\"other", "realm"),
            ("nonce=\"zN", "nonce=\"aN", "nonce"),
            ("nc=00000001", "nc=00000002", "nc"),
            ("nc=00000001,", "", "nc"),
            ("qop=auth", "qop=auth-conf", "qop"),
            ("digest-uri=\"zookeeper", "digest-uri=\"imap", "digest-uri"),
            ("username=\"bob\",", "", "username"),
            ("cnonce=", "other=", "cnonce"),
            ("response=", "other=", "response"),
        ] {
            assert_eq!(changed(from, to), SaslError::Value(name), "{from}");
        }
        assert_eq!(changed("authzid=\"bob\"", "authzid=\"bob"), SaslError::Syntax);
        let long_name = format!("username=\"{}\"", "x".repeat(RESPONSE_BYTES_MAX));
        assert_eq!(changed("username=\"bob\"", &long_name), SaslError::Length);
    }
}
