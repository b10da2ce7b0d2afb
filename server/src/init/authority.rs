//! `Authority`: the certificate authority (CA) of an ensemble, which signs a certificate for each host.
//!
//! Keys are ECDSA with the curve P-256. Every TLS library and browser accepts it, and a server signs a handshake with
//! it many times faster than with RSA, which matters when all subscribers of a failed server arrive at once.

use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, bail, ensure};
use quorate_net::tls::server_verifier::ServerVerifier;
use quorate_net::tls::trusted::TrustedCertificates;
use quorate_net::tls::{Store, refusal};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData, SigningKey as _, SubjectPublicKeyInfo,
};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use x509_cert::Certificate;
use x509_cert::der::asn1::BitString;
use x509_cert::der::pem::{self, LineEnding};
use x509_cert::der::{Any, Decode as _, Encode as _};
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::name::Name;

use super::host::Host;
use super::new_files;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

const CA_LIFETIME: Duration = DAY.saturating_mul(3650);
const HOST_LIFETIME: Duration = DAY.saturating_mul(365);

/// Certificates are dated back by this time, so that a host whose clock is behind accepts them at once.
const BACKDATING: Duration = Duration::from_secs(60 * 60);

/// The place of the issuer's name among the signed fields of a certificate (RFC 5280, section 4.1).
const ISSUER_FIELD: usize = 3;

pub(super) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    name: Name,
    /// That of a server which trusts the file of this CA.
    verifier: ServerVerifier,
    expires: SystemTime,
    /// The names of all CAs in the file of this one, including its own.
    trusted_names: Vec<Name>,
}

/// A certificate in PEM.
pub(super) struct Issued {
    pub(super) pem: String,
    pub(super) expires: SystemTime,
}

/// What a renewal takes over from the certificate of a host.
pub(super) struct HostCertificate {
    pub(super) public_key: SubjectPublicKeyInfo,
    pub(super) names: Vec<Host>,
    issuer_name: Name,
    pub(super) expires: SystemTime,
}

pub(super) fn generate_key() -> anyhow::Result<KeyPair> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).context("cannot generate a key")
}

impl Authority {
    /// Writes the files of a new CA.
    pub(super) fn create(certificate_file: &Path, key_file: &Path) -> anyhow::Result<Authority> {
        let key = generate_key()?;
        let expires = SystemTime::now() + CA_LIFETIME;
        // Clients look up an issuer by its name, so a client that trusts two ensembles needs two names.
        let suffix = getrandom::u32().context("cannot generate random numbers")?;
        let mut params = common_params(&format!("Quorate CA {suffix:08x}"), expires)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let certificate = params.self_signed(&key).context("cannot sign the certificate of the CA")?;
        new_files::write_secret(key_file, key.serialize_pem())?;
        new_files::write_public(certificate_file, certificate.pem())?;
        Authority::read(certificate_file, key_file)
    }

    /// Reads a CA. While a CA is being replaced, the file has several certificates, and the key selects one of them.
    pub(super) fn read(certificate_file: &Path, key_file: &Path) -> anyhow::Result<Authority> {
        let cannot_use_key = || format!("cannot use the key of the CA, {}", key_file.display());
        let key = quorate_text::read_to_string(key_file).with_context(cannot_use_key)?;
        let key = KeyPair::from_pem(&key).with_context(cannot_use_key)?;
        let certificates = read_certificates(certificate_file)?;
        let trusted_names = certificates.iter().map(|(_, ca)| ca.tbs_certificate().subject().clone()).collect();
        for (der, certificate) in certificates {
            if public_key_of(&certificate)? != key.subject_public_key_info() {
                continue;
            }
            let expires = expiry_of(&certificate);
            ensure!(expires > SystemTime::now(), "the CA in {} has expired: replace it", certificate_file.display());
            let issuer = Issuer::from_ca_cert_der(&der, key);
            let issuer = issuer.with_context(|| format!("cannot use the CA in {}", certificate_file.display()))?;
            let name = certificate.tbs_certificate().subject().clone();
            let trusted = TrustedCertificates::load(&Store::from(certificate_file))?;
            let verifier = ServerVerifier { trusted, checks_dialed_host: true, accepts_common_name: false };
            return Ok(Authority { issuer, name, verifier, expires, trusted_names });
        }
        bail!("{} is not the key of a certificate in {}", key_file.display(), certificate_file.display())
    }

    /// Whether the CA that has issued this certificate is still in the file.
    pub(super) fn has_issuer_of(&self, certificate: &HostCertificate) -> bool {
        self.trusted_names.contains(&certificate.issuer_name)
    }

    /// Whether a new certificate for a host gets less than its lifetime.
    pub(super) fn ends_soon(&self) -> bool {
        self.expires < SystemTime::now() + HOST_LIFETIME
    }

    /// Signs a certificate for a host with these names. It ends no later than the CA does.
    pub(super) fn issue(&self, names: &[Host], key: &impl PublicKeyData) -> anyhow::Result<Issued> {
        let expires = self.expires.min(SystemTime::now() + HOST_LIFETIME);
        // Clients look only at the alternative names, and a common name is too short for some host names.
        let mut params = common_params("Quorate server", expires)?;
        let mut names: Vec<String> = names.iter().map(Host::to_string).collect();
        names.sort();
        names.dedup();
        params.subject_alt_names = CertificateParams::new(names.clone())?.subject_alt_names;
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        // A server is a client of the other servers.
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        // Strict verifiers, such as that of Python 3.13, require it.
        params.use_authority_key_identifier_extension = true;
        let certificate = self.sign(&params, key).context("cannot sign a certificate")?;
        self.verify(&certificate, &names)
            .with_context(|| format!("servers would refuse a certificate of this CA for {}", names.join(", ")))?;
        let pem = pem::encode_string("CERTIFICATE", LineEnding::LF, &certificate)?;
        Ok(Issued { pem, expires })
    }

    /// rcgen keeps one value for each type in a name, so it would shorten `DC=example,DC=corp,CN=CA`. Hence this puts
    /// the exact name of the CA into rcgen's certificate, and signs that again.
    fn sign(&self, params: &CertificateParams, key: &impl PublicKeyData) -> anyhow::Result<CertificateDer<'static>> {
        let draft = Certificate::from_der(params.signed_by(key, &self.issuer)?.der())?;
        let mut fields = Vec::<Any>::from_der(&draft.tbs_certificate().to_der()?)?;
        fields[ISSUER_FIELD] = Any::from_der(&self.name.to_der()?)?;
        let content = fields.to_der()?;
        let algorithm = draft.signature_algorithm().to_der()?;
        let signature = BitString::from_bytes(&self.issuer.key().sign(&content)?)?.to_der()?;
        let parts = vec![Any::from_der(&content)?, Any::from_der(&algorithm)?, Any::from_der(&signature)?];
        Ok(parts.to_der()?.into())
    }

    fn verify(&self, certificate: &CertificateDer<'_>, names: &[String]) -> anyhow::Result<()> {
        for name in names {
            match self.verifier.verify(certificate, &[], &ServerName::try_from(name.as_str())?, UnixTime::now()) {
                Err(rustls::Error::InvalidCertificate(reason)) => bail!(refusal::explain_certificate(&reason)),
                verified => verified?,
            }
        }
        Ok(())
    }
}

fn common_params(common_name: &str, expires: SystemTime) -> anyhow::Result<CertificateParams> {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.not_before = (SystemTime::now() - BACKDATING).into();
    params.not_after = expires.into();
    // By default, the number follows from the key, which a renewal keeps. Browsers refuse a number that repeats.
    let mut serial_number = [0; 16];
    getrandom::fill(&mut serial_number).context("cannot generate random numbers")?;
    params.serial_number = Some(serial_number.to_vec().into());
    Ok(params)
}

impl HostCertificate {
    pub(super) fn read(file: &Path) -> anyhow::Result<HostCertificate> {
        let certificates = read_certificates(file)?;
        let (_, certificate) =
            certificates.first().with_context(|| format!("{} has no certificate", file.display()))?;
        HostCertificate::of(certificate).with_context(|| format!("cannot use the certificate in {}", file.display()))
    }

    fn of(certificate: &Certificate) -> anyhow::Result<HostCertificate> {
        let extension = certificate.tbs_certificate().get_extension::<SubjectAltName>()?;
        let alternatives = extension.map(|(_, SubjectAltName(names))| names).unwrap_or_default();
        let names: Option<Vec<Host>> = alternatives.iter().map(host_in).collect();
        Ok(HostCertificate {
            public_key: SubjectPublicKeyInfo::from_der(&public_key_of(certificate)?)?,
            names: names.context("it has an alternative name that is neither a host name nor an IP address")?,
            issuer_name: certificate.tbs_certificate().issuer().clone(),
            expires: expiry_of(certificate),
        })
    }
}

fn host_in(name: &GeneralName) -> Option<Host> {
    match name {
        GeneralName::DnsName(name) => name.as_str().parse().ok(),
        GeneralName::IpAddress(octets) => {
            let v4 = <[u8; 4]>::try_from(octets.as_bytes()).map(IpAddr::from);
            let v6 = <[u8; 16]>::try_from(octets.as_bytes()).map(IpAddr::from);
            v4.or(v6).ok().map(Host::Address)
        }
        _ => None,
    }
}

fn read_certificates(file: &Path) -> anyhow::Result<Vec<(CertificateDer<'static>, Certificate)>> {
    let cannot_read = || format!("cannot read the certificate in {}", file.display());
    let text = quorate_text::read(file).with_context(cannot_read)?;
    let mut certificates = Vec::new();
    for der in CertificateDer::pem_slice_iter(&text) {
        let der = der.with_context(cannot_read)?;
        let certificate = Certificate::from_der(&der).with_context(cannot_read)?;
        certificates.push((der, certificate));
    }
    Ok(certificates)
}

/// Returns the public key in DER.
fn public_key_of(certificate: &Certificate) -> anyhow::Result<Vec<u8>> {
    Ok(certificate.tbs_certificate().subject_public_key_info().to_der()?)
}

fn expiry_of(certificate: &Certificate) -> SystemTime {
    certificate.tbs_certificate().validity().not_after.to_system_time()
}
