//! `Password`: a name and a password, which authenticate the caller for ACLs of the scheme `digest`. Neither errors nor
//! debug output show the password.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_client::{Builder, Client};
use sha1::{Digest as _, Sha1};

use crate::exit::Failure;

/// The names and hashes of the passwords that the user has given to this process. Servers tell a caller only its name.
static HASHES: Mutex<BTreeSet<(String, String)>> = Mutex::new(BTreeSet::new());

/// Notes that the user has the credentials `NAME:PASSWORD`.
pub fn note_password(credentials: &str) {
    let name = credentials.split(':').next().unwrap_or_default().to_owned();
    HASHES.lock().unwrap_or_else(PoisonError::into_inner).insert((name, STANDARD.encode(Sha1::digest(credentials))));
}

/// Whether this is the hash of the user's only password with this name.
pub(crate) fn is_own_hash(name: &str, hash: &str) -> bool {
    let hashes = HASHES.lock().unwrap_or_else(PoisonError::into_inner);
    hashes.iter().filter(|(own, _)| own == name).map(|(_, hash)| hash.as_str()).eq([hash])
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Password {
    name: String,
    password: String,
}

impl Password {
    /// Parses `NAME:PASSWORD`.
    pub(crate) fn parse(text: &str) -> Result<Password, String> {
        let (name, password) = text.split_once(':').ok_or("it must be NAME:PASSWORD")?;
        note_password(text);
        Ok(Password { name: name.to_owned(), password: password.to_owned() })
    }

    /// Reads a file with one line.
    pub(crate) fn read(file: &Path) -> Result<Password, Failure> {
        let failed = |reason: &dyn fmt::Display| Failure::Usage(format!("password file {}: {reason}", file.display()));
        let text = quorate_text::read_to_string(file).map_err(|error| failed(&error))?;
        Password::parse(text.trim_end_matches(['\r', '\n'])).map_err(|reason| failed(&reason))
    }

    /// Returns the credentials for `addauth digest` of ZooKeeper's protocol.
    pub(crate) fn into_credentials(self) -> String {
        format!("{}:{}", self.name, self.password)
    }

    pub(crate) fn add_to(&self, builder: Builder) -> Builder {
        builder.password(&self.name, &self.password)
    }

    /// Returns a client for the caller with this password.
    pub(crate) fn client(&self, client: &Client) -> Client {
        client.with_password(&self.name, &self.password)
    }
}

/// Omits the password.
impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Password of {:?}", self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_precedes_the_password() {
        let password = Password::parse("me:a:b").expect("valid");
        assert_eq!((password.name.as_str(), password.password.as_str()), ("me", "a:b"));
        assert_eq!(format!("{password:?}"), "Password of \"me\"");
        assert!(!Password::parse("secret").expect_err("no name").contains("secret"));
    }

    #[test]
    fn password_file_can_come_from_windows() {
        let path = std::env::temp_dir().join(format!("quorate-password-{}", std::process::id()));
        std::fs::write(&path, "\u{feff}me:secret\r\n").expect("written");
        let password = Password::read(&path);
        std::fs::remove_file(&path).expect("removed");
        assert_eq!(password.expect("read").into_credentials(), "me:secret");
    }
}
