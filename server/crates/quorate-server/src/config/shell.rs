//! Shell commands in messages, which operators can paste.

use std::path::Path;

use quorate_storage::layout;

/// The command that makes the data directory of a stopped server usable again: see `docs/operating/lost-disks.md`.
#[must_use]
pub fn recover_command(data_dir: &Path) -> String {
    format!("`quorate recover {}`", quote_absolute(data_dir))
}

/// The command after which a server starts without its data. A member of an ensemble then copies that of the others.
#[must_use]
pub fn set_aside_command(data_dir: &Path) -> String {
    format!("`quorate set-aside {}`", quote_absolute(data_dir))
}

/// The command that moves the data to another directory. It moves the content, because either directory may be a mount
/// point, which can be neither renamed nor replaced.
pub(super) fn move_command(from: &Path, to: &Path) -> String {
    let records = layout::RECORDS.iter().map(|name| from.join(name)).filter(|path| path.exists());
    let records: Vec<String> = records.map(|path| quote_absolute(&path)).collect();
    let to = quote_absolute(to);
    format!("`mkdir -p {to} && mv {}/gen-* {} {to}`", quote_absolute(from), records.join(" "))
}

/// A path as an argument of a command. The operator may be in another directory than the server.
#[must_use]
pub fn quote_absolute(path: &Path) -> String {
    quote_path(&std::path::absolute(path).unwrap_or_else(|_| path.to_owned()))
}

/// A path as an argument of a command.
#[must_use]
pub fn quote_path(path: &Path) -> String {
    quote(&path.to_string_lossy())
}

/// Quotes an argument for a POSIX shell, unless it consists of characters without a special meaning.
#[must_use]
pub fn quote(argument: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-+:@%,=".contains(&byte);
    if !argument.is_empty() && argument.bytes().all(is_plain) {
        return argument.to_owned();
    }
    format!("'{}'", argument.replace('\'', r"'\''"))
}
