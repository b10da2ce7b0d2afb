//! Turns a key of etcd or Consul, such as `app/`, into a path.
//!
//! An empty name may instead be an empty variable, as in `/app/$NAME`. Without it, the path is that of another znode,
//! so a command that changes znodes gets no such tip.

use super::line::Line;

/// The commands that only read, among those that people guess.
const READS: [&str; 9] = ["get", "ls", "stat", "tree", "watch", "export", "search", "history", "getAcl"];

/// Where a line comes from.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Origin {
    /// It was written for Quorate, perhaps in a script.
    ValidLine,
    /// It was translated. There, the prefix of a whole directory ends with a slash.
    OtherProduct,
}

/// Corrects the path of a line that parses, and returns what was wrong with it.
pub(super) fn correct_path(line: &mut Line<'_>, origin: Origin) -> Option<String> {
    let index = line.index_of_argument("path")?;
    let command = line.command()?;
    let typed = line.word(index);
    let with_first_slash = format!("/{}", typed.strip_prefix('/').unwrap_or(typed));
    let path = if READS.contains(&command.as_str()) {
        // The empty prefix means all keys.
        if typed.is_empty() { with_first_slash } else { absolute(typed)? }
    } else if command == "deleteall" && origin == Origin::OtherProduct {
        absolute(typed).filter(|path| path == with_first_slash.trim_end_matches('/'))?
    } else {
        absolute(typed).filter(|path| *path == with_first_slash)?
    };
    if path == typed {
        return None;
    }
    let problem =
        if typed.starts_with('/') { "the path has a slash too many" } else { "the path lacks its first slash" };
    line.replace(index..index + 1, &[&path]);
    Some(problem.to_owned())
}

/// Whether the line has no path, or one that the servers accept as far as its slashes go.
pub(super) fn has_valid_path(line: &Line<'_>) -> bool {
    line.argument("path").is_none_or(|path| path == "/" || absolute(&path) == Some(path))
}

/// Returns the path with a single slash before each name; `None` for the root, and for a path that has `.` or `..`.
pub(super) fn absolute(key: &str) -> Option<String> {
    let names: Vec<&str> = key.split('/').filter(|name| !name.is_empty()).collect();
    let is_plain = !names.is_empty() && !names.iter().any(|name| [".", ".."].contains(name));
    is_plain.then(|| format!("/{}", names.join("/")))
}
