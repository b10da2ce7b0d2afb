//! Shell commands in messages, which operators can paste.

use std::path::Path;

/// The command that makes the data directory of a stopped server usable again: see `docs/operating/lost-disks.md`.
#[must_use]
pub fn recover_command(data_dir: &Path) -> String {
    // The operator may be in another directory than the server.
    let data_dir = std::path::absolute(data_dir).unwrap_or_else(|_| data_dir.to_owned());
    format!("`quorate recover {}`", quote_path(&data_dir))
}

/// The command after which a member of an ensemble starts without its data, and copies that of the others.
#[must_use]
pub fn set_aside_command(data_dir: &Path) -> String {
    let data_dir = std::path::absolute(data_dir).unwrap_or_else(|_| data_dir.to_owned());
    let mut renamed = data_dir.clone().into_os_string();
    renamed.push(".old");
    format!("`mv {} {}`", quote_path(&data_dir), quote_path(Path::new(&renamed)))
}

pub(super) fn quote_path(path: &Path) -> String {
    quote(&path.to_string_lossy())
}

/// Quotes an argument for a POSIX shell, unless it consists of characters without a special meaning.
pub(super) fn quote(argument: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-+:@%,=".contains(&byte);
    if !argument.is_empty() && argument.bytes().all(is_plain) {
        return argument.to_owned();
    }
    format!("'{}'", argument.replace('\'', r"'\''"))
}
