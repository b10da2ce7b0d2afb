//! `PublicKey`: verifies the tokens that were signed with one private key. Each key has one algorithm.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey};
use ring::digest;
use serde::Deserialize;
use serde::de::IgnoredAny;
use x509_cert::Certificate;
use x509_cert::der::asn1::{AnyRef, BitStringRef, ObjectIdentifier, UintRef};
use x509_cert::der::{self, Decode, Encode, Reader, SliceReader};
use x509_cert::spki::{AlgorithmIdentifierRef, SubjectPublicKeyInfoRef};

/// Minimum size of RSA keys.
const RSA_BITS_MIN: usize = 2_048;

/// Supported algorithms, for messages.
pub(crate) const ALGORITHMS: &str = "EdDSA, ES256, ES384, RS256 or PS256";

const KEY_TYPES: &str = "RSA, Ed25519, or ECDSA with the curve P-256 or P-384";

/// Object identifiers of key types and curves (RFC 8410, RFC 5480, RFC 8017).
const OID_ED25519: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.101.112");
const OID_EC: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");
const OID_P256: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.3.1.7");
const OID_P384: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.132.0.34");
const OID_RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PublicKey {
    /// The `kid` in the header of its tokens: the given one, or the thumbprint.
    pub(crate) id: String,
    /// Kubernetes and Keycloak use the SHA-256 of the SubjectPublicKeyInfo as `kid`. `None` for a JSON Web Key.
    der_id: Option<String>,
    /// Whether the issuer has given the key its id.
    pub(crate) has_given_id: bool,
    pub(crate) algorithm: Algorithm,
    material: Material,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Material {
    Ed25519(Vec<u8>),
    /// An uncompressed point: the byte 4, x and y.
    P256(Vec<u8>),
    P384(Vec<u8>),
    /// Modulus and exponent, big-endian, without leading zeros.
    Rsa {
        n: Vec<u8>,
        e: Vec<u8>,
    },
}

/// A JSON Web Key (RFC 7517, RFC 7518, RFC 8037).
#[derive(Deserialize)]
pub(crate) struct Jwk {
    kty: String,
    #[serde(rename = "use")]
    usage: Option<String>,
    key_ops: Option<Vec<String>>,
    alg: Option<String>,
    kid: Option<String>,
    crv: Option<String>,
    x: Option<String>,
    y: Option<String>,
    n: Option<String>,
    e: Option<String>,
    /// Only private keys have it.
    d: Option<IgnoredAny>,
}

/// Parses the name of a supported algorithm.
pub(crate) fn parse_algorithm(name: &str) -> Option<Algorithm> {
    Some(match name {
        // The second name is that of RFC 9864.
        "EdDSA" | "Ed25519" => Algorithm::EdDSA,
        "ES256" => Algorithm::ES256,
        "ES384" => Algorithm::ES384,
        "RS256" => Algorithm::RS256,
        "PS256" => Algorithm::PS256,
        _ => return None,
    })
}

impl PublicKey {
    /// Parses a SubjectPublicKeyInfo, or an RSAPublicKey (RFC 8017).
    pub(crate) fn from_der(der: &[u8]) -> Result<PublicKey, String> {
        if parse_rsa(der).is_err() {
            return PublicKey::from_spki(der);
        }
        let wrapped = BitStringRef::from_bytes(der).and_then(|subject_public_key| {
            let algorithm = AlgorithmIdentifierRef { oid: OID_RSA, parameters: Some(AnyRef::NULL) };
            SubjectPublicKeyInfoRef { algorithm, subject_public_key }.to_der()
        });
        PublicKey::from_spki(&wrapped.map_err(malformed)?)
    }

    pub(crate) fn from_certificate(der: &[u8]) -> Result<PublicKey, String> {
        let certificate = Certificate::from_der(der).map_err(|error| format!("a certificate is malformed: {error}"))?;
        let info = certificate.tbs_certificate().subject_public_key_info().to_der().map_err(malformed)?;
        PublicKey::from_spki(&info)
    }

    fn from_spki(der: &[u8]) -> Result<PublicKey, String> {
        let der_id = URL_SAFE_NO_PAD.encode(digest::digest(&digest::SHA256, der).as_ref());
        Ok(PublicKey { der_id: Some(der_id), ..PublicKey::unnamed(Material::from_spki(der)?) })
    }

    /// Wraps the 32 bytes of an Ed25519 public key.
    pub(crate) fn from_ed25519(key: &[u8]) -> PublicKey {
        PublicKey::unnamed(Material::Ed25519(key.to_vec()))
    }

    /// The id of the key is its thumbprint.
    fn unnamed(material: Material) -> PublicKey {
        let id = material.thumbprint();
        let algorithm = material.default_algorithm();
        PublicKey { id, der_id: None, has_given_id: false, algorithm, material }
    }

    /// Whether tokens with this `kid` are signed with the key.
    pub(crate) fn has_id(&self, id: &str) -> bool {
        self.ids().any(|own| own == id)
    }

    pub(crate) fn thumbprint(&self) -> String {
        self.material.thumbprint()
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.id.as_str()).chain(self.der_id.as_deref())
    }

    /// Returns an error if the key cannot verify tokens.
    pub(crate) fn from_jwk(jwk: &Jwk) -> Result<PublicKey, String> {
        // The second name is that of SPIFFE's bundles.
        let is_for_signatures = jwk.usage.as_ref().is_none_or(|usage| usage == "sig" || usage == "jwt-svid")
            && jwk.key_ops.as_ref().is_none_or(|operations| operations.iter().any(|operation| operation == "verify"));
        if !is_for_signatures {
            return Err("a key is not for signatures".to_owned());
        }
        let material = Material::from_jwk(jwk)?;
        let algorithm = match &jwk.alg {
            None => Some(material.default_algorithm()),
            Some(name) => parse_algorithm(name).filter(|algorithm| material.supports(*algorithm)),
        };
        let algorithm = algorithm.ok_or_else(|| format!("a key has an unsupported algorithm: use {ALGORITHMS}"))?;
        let key = PublicKey { algorithm, ..PublicKey::unnamed(material) };
        Ok(match &jwk.kid {
            Some(id) => PublicKey { id: id.clone(), has_given_id: true, ..key },
            None => key,
        })
    }

    pub(crate) fn decoding_key(&self) -> DecodingKey {
        match &self.material {
            Material::Ed25519(key) => DecodingKey::from_ed_der(key),
            Material::P256(point) | Material::P384(point) => DecodingKey::from_ec_der(point),
            Material::Rsa { n, e } => DecodingKey::from_rsa_raw_components(n, e),
        }
    }
}

impl Jwk {
    pub(crate) fn is_private(&self) -> bool {
        self.d.is_some()
    }
}

impl Material {
    fn from_spki(der: &[u8]) -> Result<Material, String> {
        let info = SubjectPublicKeyInfoRef::from_der(der).map_err(malformed)?;
        let (algorithm, curve) = info.algorithm.oids().map_err(malformed)?;
        let key = info.subject_public_key.raw_bytes();
        if algorithm == OID_ED25519 {
            Material::ed25519(key.to_vec())
        } else if algorithm == OID_EC && curve == Some(OID_P256) {
            Material::point("P-256", key.to_vec())
        } else if algorithm == OID_EC && curve == Some(OID_P384) {
            Material::point("P-384", key.to_vec())
        } else if algorithm == OID_RSA {
            let (n, e) = parse_rsa(key).map_err(malformed)?;
            Material::rsa(&n, &e)
        } else {
            Err(format!("a public key has an unsupported type: use {KEY_TYPES}"))
        }
    }

    fn from_jwk(jwk: &Jwk) -> Result<Material, String> {
        let decode = |value: &Option<String>| {
            let bytes = value.as_ref().and_then(|text| URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok());
            bytes.ok_or_else(|| format!("a key of type {:?} is malformed", jwk.kty))
        };
        match (jwk.kty.as_str(), jwk.crv.as_deref()) {
            ("OKP", Some("Ed25519")) => Material::ed25519(decode(&jwk.x)?),
            ("EC", Some(curve @ ("P-256" | "P-384"))) => {
                Material::point(curve, [vec![4], decode(&jwk.x)?, decode(&jwk.y)?].concat())
            }
            ("RSA", _) => Material::rsa(&decode(&jwk.n)?, &decode(&jwk.e)?),
            _ => Err(format!("a key has an unsupported type: use {KEY_TYPES}")),
        }
    }

    fn ed25519(key: Vec<u8>) -> Result<Material, String> {
        if key.len() == 32 {
            Ok(Material::Ed25519(key))
        } else {
            Err("an Ed25519 key does not have 32 bytes".to_owned())
        }
    }

    fn point(curve: &str, point: Vec<u8>) -> Result<Material, String> {
        match (curve, point.len(), point.first()) {
            ("P-256", 65, Some(4)) => Ok(Material::P256(point)),
            ("P-384", 97, Some(4)) => Ok(Material::P384(point)),
            _ => Err(format!("a {curve} key is not an uncompressed point of the curve")),
        }
    }

    fn rsa(n: &[u8], e: &[u8]) -> Result<Material, String> {
        let [n, e] = [n, e].map(|number| {
            let zeros = number.iter().take_while(|byte| **byte == 0).count();
            number[zeros..].to_vec()
        });
        let bits = n.first().map_or(0, |first| n.len() * 8 - first.leading_zeros() as usize);
        if bits < RSA_BITS_MIN {
            return Err(format!("an RSA key has {bits} bits; the minimum is {RSA_BITS_MIN}"));
        }
        Ok(Material::Rsa { n, e })
    }

    fn default_algorithm(&self) -> Algorithm {
        match self {
            Material::Ed25519(_) => Algorithm::EdDSA,
            Material::P256(_) => Algorithm::ES256,
            Material::P384(_) => Algorithm::ES384,
            Material::Rsa { .. } => Algorithm::RS256,
        }
    }

    fn supports(&self, algorithm: Algorithm) -> bool {
        let is_rsa = matches!(self, Material::Rsa { .. });
        algorithm == self.default_algorithm() || (is_rsa && algorithm == Algorithm::PS256)
    }

    /// The SHA-256 of the key's members in JSON, sorted and without spaces (RFC 7638).
    fn thumbprint(&self) -> String {
        let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
        let of_point = |curve: &str, point: &[u8]| {
            let (x, y) = point[1..].split_at(point.len() / 2);
            format!(r#"{{"crv":"{curve}","kty":"EC","x":"{}","y":"{}"}}"#, encode(x), encode(y))
        };
        let members = match self {
            Material::Ed25519(x) => format!(r#"{{"crv":"Ed25519","kty":"OKP","x":"{}"}}"#, encode(x)),
            Material::P256(point) => of_point("P-256", point),
            Material::P384(point) => of_point("P-384", point),
            Material::Rsa { n, e } => format!(r#"{{"e":"{}","kty":"RSA","n":"{}"}}"#, encode(e), encode(n)),
        };
        encode(digest::digest(&digest::SHA256, members.as_bytes()).as_ref())
    }
}

fn malformed(error: der::Error) -> String {
    format!("a public key is malformed: {error}")
}

/// Parses an RSAPublicKey, and returns modulus and exponent.
fn parse_rsa(der: &[u8]) -> Result<(Vec<u8>, Vec<u8>), der::Error> {
    SliceReader::new(der)?.sequence(|fields| -> Result<(Vec<u8>, Vec<u8>), der::Error> {
        let n = UintRef::decode(fields)?;
        let e = UintRef::decode(fields)?;
        Ok((n.as_bytes().to_vec(), e.as_bytes().to_vec()))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse(jwk: serde_json::Value) -> Result<PublicKey, String> {
        PublicKey::from_jwk(&serde_json::from_value(jwk).unwrap())
    }

    /// The key and its thumbprint are those of RFC 8037, appendix A.
    #[test]
    fn thumbprint_is_the_default_id() {
        let key = json!({"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"});
        let key = parse(key).unwrap();
        assert_eq!((key.id.as_str(), key.algorithm), ("kPrK_qmxVWaYVA9wwBF6Iuo3vVzz7TxHCTwXBygrS4k", Algorithm::EdDSA));
    }

    #[test]
    fn each_key_has_one_algorithm() {
        let rsa = |alg: Option<&str>, bytes: usize| {
            let n = URL_SAFE_NO_PAD.encode(vec![0xff_u8; bytes]);
            parse(json!({"kty": "RSA", "alg": alg, "kid": "a", "n": n, "e": "AQAB"})).map(|key| key.algorithm)
        };
        assert_eq!(rsa(None, 256), Ok(Algorithm::RS256));
        assert_eq!(rsa(Some("PS256"), 256), Ok(Algorithm::PS256));
        assert!(rsa(Some("RS512"), 256).unwrap_err().contains("unsupported algorithm"));
        assert!(rsa(Some("ES256"), 256).unwrap_err().contains("unsupported algorithm"));
        assert!(rsa(None, 128).unwrap_err().contains("1024 bits"));
    }

    #[test]
    fn keys_for_other_purposes_are_unusable() {
        let key = |more: serde_json::Value| {
            let mut key = json!({"kty": "OKP", "crv": "Ed25519", "x": URL_SAFE_NO_PAD.encode([7_u8; 32])});
            key.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            parse(key)
        };
        assert!(key(json!({"use": "sig", "key_ops": ["verify"]})).is_ok());
        assert!(key(json!({"use": "enc"})).is_err());
        assert!(key(json!({"key_ops": ["encrypt"]})).is_err());
        assert!(key(json!({"crv": "X25519"})).is_err());
        assert!(key(json!({"x": "AA"})).is_err());
        assert!(parse(json!({"kty": "oct", "k": "c2VjcmV0"})).is_err());
    }
}
