//! The operator's password: makes a caller the super user of a server without an auth file.
//!
//! It is in the data directory, so only those can read it who can read all data anyway.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// Random bytes in a new password.
const RANDOM_BYTES: usize = 24;

#[must_use]
pub fn path_in(data_dir: &Path) -> PathBuf {
    data_dir.join("operator.password")
}

/// Returns the `NAME:PASSWORD` in a file. Creates the file if it is missing.
///
/// # Errors
/// If the file cannot be read or created, or has no password.
pub fn read_or_create(path: &Path) -> io::Result<String> {
    if !path.try_exists()? {
        let mut random = [0; RANDOM_BYTES];
        getrandom::fill(&mut random).map_err(io::Error::other)?;
        write(path, &format!("operator:{}", URL_SAFE_NO_PAD.encode(random)))?;
    }
    let text = quorate_text::read_to_string(path)?;
    let credentials = text.trim();
    match credentials.split_once(':') {
        Some((_name, password)) if !password.is_empty() => Ok(credentials.to_owned()),
        _ => Err(io::Error::other("it must have the form NAME:PASSWORD; delete it to get a new one")),
    }
}

/// Returns the digest of the password in a file, as [`crate::Digests::operator_digest`] needs it. Creates the file if it
/// is missing.
///
/// # Errors
/// As for [`read_or_create`].
pub fn digest(path: &Path) -> io::Result<String> {
    Ok(quorate_tree::acl::digest_identity(&read_or_create(path)?).id)
}

/// Replaces the file with one that only its owner can read.
///
/// # Errors
/// If the file cannot be written.
pub fn write(path: &Path, credentials: &str) -> io::Result<()> {
    let unfinished = path.with_extension("password.new");
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&unfinished)?;
    writeln!(file, "{credentials}")?;
    file.sync_all()?;
    fs::rename(unfinished, path)
}
