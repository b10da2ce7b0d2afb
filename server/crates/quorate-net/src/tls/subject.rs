//! The identity in a client's certificate, for the scheme `x509`: its subject in the format of Java's
//! `X500Principal.getName` (RFC 2253), so that ACLs of ZooKeeper keep their meaning.
//!
//! A certificate without a subject is named by all its alternative names, as in `URI=spiffe://mesh/web`. That has the
//! syntax of a subject, which all releases accept in ACLs. But no subject can spell it: see [`TYPES`].

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::IpAddr;

use quorate_types::Identity;
use rustls::pki_types::CertificateDer;
use x509_cert::Certificate;
use x509_cert::attr::AttributeTypeAndValue;
use x509_cert::der::asn1::ObjectIdentifier;
use x509_cert::der::{Decode, Encode, Tag, Tagged};
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::name::Name;

use super::io::Io;

const COMMON_NAME: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.4.3");

/// Attribute types with a name. Other types are written as numbers, so never like an alternative name.
const TYPES: [(ObjectIdentifier, &str); 9] = [
    (COMMON_NAME, "CN"),
    (ObjectIdentifier::new_unwrap("2.5.4.6"), "C"),
    (ObjectIdentifier::new_unwrap("2.5.4.7"), "L"),
    (ObjectIdentifier::new_unwrap("2.5.4.8"), "ST"),
    (ObjectIdentifier::new_unwrap("2.5.4.9"), "STREET"),
    (ObjectIdentifier::new_unwrap("2.5.4.10"), "O"),
    (ObjectIdentifier::new_unwrap("2.5.4.11"), "OU"),
    (ObjectIdentifier::new_unwrap("0.9.2342.19200300.100.1.1"), "UID"),
    (ObjectIdentifier::new_unwrap("0.9.2342.19200300.100.1.25"), "DC"),
];

/// Returns the identity in the client's certificate, if there is one that has a name.
pub fn identities(io: &Io) -> Vec<Identity> {
    let Io::Right(stream) = io else { return Vec::new() };
    let certificate = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
    let Some(certificate) = certificate else { return Vec::new() };
    match Certificate::from_der(certificate) {
        Ok(certificate) => {
            let subject = format_name(certificate.tbs_certificate().subject());
            let id = if subject.is_empty() { alternative_names(&certificate) } else { subject };
            if id.is_empty() { Vec::new() } else { vec![Identity { scheme: "x509".to_owned(), id }] }
        }
        Err(error) => {
            tracing::warn!(%error, "cannot parse the subject of a certificate: its client has no x509 identity");
            Vec::new()
        }
    }
}

/// Sorted, because a renewed certificate may list them in another order.
fn alternative_names(certificate: &Certificate) -> String {
    let Ok(Some((_, SubjectAltName(names)))) = certificate.tbs_certificate().get_extension() else {
        return String::new();
    };
    let format = |name: &GeneralName| match name {
        GeneralName::UniformResourceIdentifier(uri) => ("URI", escape(uri.as_str())),
        GeneralName::DnsName(host) => ("DNS", escape(host.as_str())),
        GeneralName::Rfc822Name(address) => ("EMAIL", escape(address.as_str())),
        GeneralName::IpAddress(address) => {
            let bytes = address.as_bytes();
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            ("IP", address.map_or_else(|_| hexadecimal(name), |address| address.to_string()))
        }
        other => ("OTHER", hexadecimal(other)),
    };
    let names = names.iter().map(format).filter(|(_, value)| !value.is_empty());
    let names: BTreeSet<String> = names.map(|(kind, value)| format!("{kind}={value}")).collect();
    Vec::from_iter(names).join("+")
}

/// Returns the last common name, if the certificate has no host names and addresses as subjectAltName.
pub(crate) fn common_name_without_alternatives(certificate: &CertificateDer<'_>) -> Option<String> {
    let certificate = Certificate::from_der(certificate).ok()?;
    let certificate = certificate.tbs_certificate();
    let alternatives = certificate.get_extension::<SubjectAltName>().ok()?;
    let is_host = |name: &GeneralName| matches!(name, GeneralName::DnsName(_) | GeneralName::IpAddress(_));
    if alternatives.is_some_and(|(_, names)| names.0.iter().any(is_host)) {
        return None;
    }
    let attributes = certificate.subject().iter_rdn().flat_map(|part| part.iter());
    let common_name = attributes.filter(|attribute| attribute.oid == COMMON_NAME).last()?;
    String::from_utf8(common_name.value.value().to_vec()).ok()
}

/// Formats a distinguished name, the last part first.
fn format_name(name: &Name) -> String {
    let parts = name.iter_rdn().map(|part| part.iter().map(attribute).collect::<Vec<_>>().join("+"));
    let mut parts: Vec<String> = parts.collect();
    parts.reverse();
    parts.join(",")
}

fn attribute(AttributeTypeAndValue { oid, value }: &AttributeTypeAndValue) -> String {
    let type_name = TYPES.iter().find(|(known, _)| known == oid).map(|(_, name)| *name);
    match (type_name, value.tag()) {
        // Java decodes all these string types as UTF-8.
        (
            Some(name),
            Tag::Utf8String
            | Tag::PrintableString
            | Tag::Ia5String
            | Tag::TeletexString
            | Tag::GeneralString
            | Tag::BmpString,
        ) => format!("{name}={}", escape(&String::from_utf8_lossy(value.value()))),
        (type_name, _) => {
            let name = type_name.map_or_else(|| oid.to_string(), str::to_owned);
            format!("{name}={}", hexadecimal(value))
        }
    }
}

fn hexadecimal(value: &impl Encode) -> String {
    value.to_der().unwrap_or_default().iter().fold("#".to_owned(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

/// Escapes special characters, and leading and trailing spaces.
fn escape(value: &str) -> String {
    let is_space = |character: char| matches!(character, ' ' | '\r');
    let first = value.find(|character| !is_space(character)).unwrap_or(value.len());
    let end = value.rfind(|character| !is_space(character)).map_or(0, |last| last + 1);
    let mut text = String::with_capacity(value.len());
    for (at, character) in value.char_indices() {
        match character {
            '\0' => text.push_str("\\00"),
            ',' | '=' | '+' | '<' | '>' | '#' | ';' | '"' | '\\' => text.extend(['\\', character]),
            _ if at < first || at >= end => text.extend(['\\', character]),
            _ => text.push(character),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected names are the output of Java 17.
    #[test]
    fn formats_names_like_java() {
        let check = |der: &str, expected: &str| {
            let der: Vec<u8> =
                (0..der.len()).step_by(2).map(|at| u8::from_str_radix(&der[at..at + 2], 16).unwrap()).collect();
            assert_eq!(format_name(&Name::from_der(&der).unwrap()), expected);
        };
        check(
            "3081b631123010060a0992268993f22c6401011302616c31133011060a0992268993f22c6401191603636f6d31173015060a0992268993f22c\
             64011916076578616d706c65310f300d060355040913064d61696e2031310b3009060355040613024445310c300a060355040813034e525731\
             0d300b06035504071304426f6e6e31163014060355040a130d4578616d706c652c20496e632e310f300d060355040b130650656f706c65310e\
             300c06035504031305616c696365",
            r"CN=alice,OU=People,O=Example\, Inc.,L=Bonn,ST=NRW,C=DE,STREET=Main 1,DC=example,DC=com,UID=al",
        );
        check(
            "3033310a3008060355040a1301793125300806035504031301623008060355040b130178300f060a0992268993f22c640101130137",
            "CN=b+OU=x+UID=7,O=y",
        );
        check(
            "3042310a30080603550403130163310b3009060355040c13024472310b3009060355040513023132311a301806092a864886f70d010901160b\
             6140622e6578616d706c65",
            "1.2.840.113549.1.9.1=#160b6140622e6578616d706c65,2.5.4.5=#13023132,2.5.4.12=#13024472,CN=c",
        );
        check("30163114301206035504030c0b613d623b3c633e2322645c", r#"CN=a\=b\;\<c\>\#\"d\\"#);
        check("301b3119301706035504030c10c3bc6d6cc3a4757420e697a5f09f9880", "CN=ümläut 日😀");
        check("300f310d300b06035504030c0420206120", r"CN=\ \ a\ ");
        check("300e310c300a06035504030c030d610d", "CN=\\\ra\\\r");
        check("300c310a300806035504030c0120", r"CN=\ ");
        check("300b3109300706035504030c00", "CN=");
        check("300f310d300b06035504030c046109620a", "CN=a\tb\n");
        check("300d310b3009060355040314026162", "CN=ab");
        check("300f310d300b06035504031e0400610062", r"CN=\00a\00b");
        check("300d310b3009060355040312026162", "CN=#12026162");
        check("3000", "");
    }
}
