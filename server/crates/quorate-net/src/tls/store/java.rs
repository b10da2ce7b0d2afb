//! Parses JKS, Java's own key store format.
//!
//! ```text
//! FEEDFEED, version, count; each entry: 1, name, time, protected key, certificates; or 2, name, time, certificate;
//! digest
//! ```
//! Numbers are big-endian, and names have a two-byte length. The digest covers the password and the entries. A
//! protected key is xor-ed with a chain of SHA-1 digests that starts with a random salt.

use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use sha1::{Digest, Sha1};
use x509_cert::der::asn1::{AnyRef, OctetStringRef};
use x509_cert::der::{Error, Reader, SliceReader};

use super::Entry;

const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

/// Latest version of the format. Only in this version do certificates have a type.
const VERSION: u32 = 2;

const DIGEST_BYTES: usize = 20;

/// Constant that the digest covers between the password and the entries.
const WHITENER: &[u8] = b"Mighty Aphrodite";

/// Whether a file is a JKS key store.
pub(super) fn is_jks(bytes: &[u8]) -> bool {
    bytes.starts_with(&MAGIC)
}

/// Parses a key store.
pub(super) fn entries(bytes: &[u8], password: &str) -> Result<Vec<Entry>, String> {
    let password: Vec<u8> = password.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let (content, digest) = bytes.split_last_chunk::<DIGEST_BYTES>().ok_or("the key store is truncated")?;
    let expected = Sha1::new().chain_update(&password).chain_update(WHITENER).chain_update(content).finalize();
    if expected[..] != digest[..] {
        return Err("wrong password, or damaged key store".to_owned());
    }
    let mut rest = Unread(&content[MAGIC.len()..]);
    let version = rest.number()?;
    if !(1..=VERSION).contains(&version) {
        return Err(format!("unknown version {version} of the key store"));
    }
    let count = rest.number()?;
    let mut entries = Vec::new();
    for _ in 0..count {
        let kind = rest.number()?;
        let _name = rest.name()?;
        let _time = rest.take(8)?;
        entries.push(match kind {
            1 => {
                let key = PrivatePkcs8KeyDer::from(unprotect(rest.bytes()?, &password)?);
                let chain = (0..rest.number()?).map(|_| rest.certificate(version)).collect::<Result<_, _>>()?;
                Entry::Key(key.into(), chain)
            }
            2 => Entry::Trusted(rest.certificate(version)?),
            other => return Err(format!("unknown entry type {other}")),
        });
    }
    Ok(entries)
}

/// The part of the file that is not parsed yet.
struct Unread<'a>(&'a [u8]);

impl<'a> Unread<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], String> {
        let (taken, rest) = self.0.split_at_checked(count).ok_or("the key store is truncated")?;
        self.0 = rest;
        Ok(taken)
    }

    fn number(&mut self) -> Result<u32, String> {
        Ok(self.take(4)?.iter().fold(0, |number, byte| number << 8 | u32::from(*byte)))
    }

    /// Reads bytes after their length.
    fn bytes(&mut self) -> Result<&'a [u8], String> {
        let length = self.number()?;
        self.take(length as usize)
    }

    fn name(&mut self) -> Result<&'a [u8], String> {
        let length = self.take(2)?;
        self.take(usize::from(length[0]) << 8 | usize::from(length[1]))
    }

    fn certificate(&mut self, version: u32) -> Result<CertificateDer<'static>, String> {
        if version == VERSION {
            let _kind = self.name()?;
        }
        Ok(CertificateDer::from(self.bytes()?.to_vec()))
    }
}

/// Decrypts a private key.
fn unprotect(der: &[u8], password: &[u8]) -> Result<Vec<u8>, String> {
    let protected = SliceReader::new(der).and_then(|mut reader| {
        reader.sequence(|fields| -> Result<&[u8], Error> {
            let _algorithm: AnyRef<'_> = fields.decode()?;
            Ok(fields.decode::<&OctetStringRef>()?.as_bytes())
        })
    });
    let protected = protected.map_err(|error| format!("private key: {error}"))?;
    let (salt, protected) = protected.split_first_chunk::<DIGEST_BYTES>().ok_or("the private key is truncated")?;
    let (protected, check) = protected.split_last_chunk::<DIGEST_BYTES>().ok_or("the private key is truncated")?;
    let mut mask = salt.to_vec();
    let mut key = Vec::with_capacity(protected.len());
    for part in protected.chunks(DIGEST_BYTES) {
        mask = Sha1::new().chain_update(password).chain_update(&mask).finalize().to_vec();
        key.extend(part.iter().zip(&mask).map(|(byte, mask)| byte ^ mask));
    }
    let found = Sha1::new().chain_update(password).chain_update(&key).finalize();
    if found[..] == check[..] {
        Ok(key)
    } else {
        Err("the private key and the key store have different passwords".to_owned())
    }
}
