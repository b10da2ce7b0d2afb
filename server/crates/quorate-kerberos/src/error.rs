//! `Error`: why a login has failed, and what to do. The texts contain no key.

use std::ffi::c_int;
use std::io;

use thiserror::Error;

use crate::library::Library;
use crate::values::Output;

/// Maximum length of a message of the library, which can contain names from an unverified ticket.
const MESSAGE_CHARS_MAX: usize = 500;

/// The bits of a major status that are errors. The others say, for example, that another token has to follow.
const ERROR_BITS: u32 = 0xffff_0000;

const CREDENTIALS_EXPIRED: u32 = 11 << 16;

/// The major status that refers to the minor one.
const FAILURE: u32 = 13 << 16;

/// The minor status of the first error of Kerberos. The errors of RFC 4120, section 7.5.9, follow in their order, and
/// then those of the library (`krb5.h`).
const FIRST_ERROR: u32 = 0x96c7_3a00;

/// A failed preauthentication, a wrong checksum, a wrong version of a key, and a missing key.
const WRONG_KEY: [u32; 4] = [24, 31, 44, 45];

#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum Error {
    #[error("MIT Kerberos is not installed ({0}): install libgssapi-krb5-2 (Debian, Ubuntu) or krb5-libs (Red Hat)")]
    NoLibrary(String),
    /// A KDC may lock a principal after a few of these.
    #[error(
        "{0}: the keytab and the KDC have different keys: compare `klist -k KEYTAB` with `kvno PRINCIPAL`, and export \
         the keytab again"
    )]
    WrongKey(String),
    #[error("{0}")]
    Library(String),
    #[error("{0}")]
    Exchange(&'static str),
}

/// Calls a function of GSSAPI with a place for its minor status. Returns the major status if it is no error.
pub(crate) fn check(call: impl FnOnce(&mut u32) -> u32) -> Result<u32, Error> {
    const MAJOR: c_int = 1;
    const MINOR: c_int = 2;
    let mut minor = 0;
    let major = call(&mut minor);
    if major & ERROR_BITS == 0 {
        return Ok(major);
    }
    if major == CREDENTIALS_EXPIRED {
        return Err(Error::Exchange("the ticket has expired: get a new one with `kinit`"));
    }
    // Only this thread has the details of the minor status, and only until its next call.
    let details = Some(describe(minor, MINOR)).filter(|details| minor != 0 && details != "Success");
    let message = match details {
        Some(details) if major == FAILURE || minor >= FIRST_ERROR => details,
        Some(details) => format!("{} ({details})", describe(major, MAJOR)),
        None => describe(major, MAJOR),
    };
    let number = minor.wrapping_sub(FIRST_ERROR);
    let is_full = io::Error::from_raw_os_error(minor.cast_signed()).kind() == io::ErrorKind::StorageFull;
    Err(match remedy(number, is_full, &message) {
        _ if WRONG_KEY.contains(&number) => Error::WrongKey(message),
        Some(remedy) => Error::Library(format!("{message}: {remedy}")),
        None => Error::Library(message),
    })
}

fn describe(status: u32, kind: c_int) -> String {
    let mut text = Output::default();
    // SAFETY: all pointers are references.
    unsafe { (Library::loaded().display_status)(&mut 0, status, kind, None, &mut 0, &mut text) };
    let text = text.to_vec();
    String::from_utf8_lossy(&text).chars().filter(|next| !next.is_control()).take(MESSAGE_CHARS_MAX).collect()
}

fn remedy(number: u32, is_full: bool, message: &str) -> Option<&'static str> {
    // Errors of the system. Only those at the opening of the file name it.
    let is_of_replay_file = is_full || message.contains(".rcache2");
    Some(match number {
        6 => "check `principal` in the JAAS file, or add it to the KDC",
        7 => "the KDC must know the server by this name: connect by the host name in the server's principal",
        18 => "unlock the principal at the KDC",
        32 => "get a new ticket with `kinit`; if the ticket is new, compare the clocks",
        33 | 37 => "the clocks of client, server and KDC must agree, by default within 5 minutes: check `timedatectl`",
        34 => "logins may be overheard on the network, so use TLS",
        35 | 144 => "the ticket is for another principal: connect by the host name in the server's principal",
        154 | 156 => "check `kdc` of the realm in krb5.conf, and the network to the KDC",
        141 | 195 => "get a ticket with `kinit`, or check that the keytab has the principal, with `klist -k KEYTAB`",
        181 => "check `keyTab` and `principal` in the JAAS file with `klist -k KEYTAB`, as the user of this process",
        224 => "add @REALM to the principal, or set `default_realm` in krb5.conf",
        _ if is_of_replay_file => {
            "the library cannot note the login: set KRB5RCACHEDIR to a writable directory with space"
        }
        _ => return None,
    })
}
