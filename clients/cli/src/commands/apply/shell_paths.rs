//! Patterns of `--exclude` that were written as paths of the shell.
//!
//! A pattern begins at the top of the source, but the shell completes paths from the working directory. Taken as a
//! pattern alone, the path in `apply config --exclude config/secrets` would match nothing, and the secrets would be
//! published. For a directory, such a path is translated. For an archive, whose top on the disk is unknown, it is
//! refused.

use std::collections::HashSet;
use std::iter;
use std::path::{Component, Path};

use crate::report::print_message;

/// Returns the patterns, each followed by its meaning as a path, if it has one. `directory` is the source, unless that
/// is a file.
pub(super) fn with_translations(patterns: &[String], directory: Option<&Path>) -> Vec<String> {
    let top = directory.and_then(|directory| directory.canonicalize().ok());
    let mut all = Vec::new();
    for pattern in patterns {
        all.push(pattern.clone());
        let (negation, path) = pattern.split_at(usize::from(pattern.starts_with('!')));
        if let Some(translated) = top.as_ref().and_then(|top| translate(path, top)) {
            all.push(format!("{negation}{translated}"));
        } else if let Some(rest) = path.strip_prefix("./") {
            all.push(format!("{negation}/{rest}"));
        }
    }
    all
}

/// If the first names of `path` lead into the source, replaces them by their place there. The other names may have
/// wildcards, and need not exist: `--prune` also spares an excluded znode that has no file.
fn translate(path: &str, top: &Path) -> Option<String> {
    let name_starts = iter::once(0).chain(path.match_indices('/').map(|(index, _)| index + 1));
    for (directory, rest) in name_starts.map(|start| path.split_at(start)) {
        if rest.is_empty() || rest.starts_with('/') || rest.split('/').any(|name| name == "." || name == "..") {
            continue;
        }
        let real = Path::new(".").join(directory).canonicalize().ok()?;
        let Ok(place) = real.strip_prefix(top) else { continue };
        let begins_with_name = matches!(Path::new(directory).components().next(), Some(Component::Normal(_)));
        if begins_with_name && top.join(directory).is_dir() {
            print_message(format_args!(
                "warning: --exclude {path} counts both from the top of the source and from the working directory; \
                 write /{path} or ./{path} to choose"
            ));
        }
        let names: String = place.iter().map(|name| format!("/{}", escape(&name.to_string_lossy()))).collect();
        return Some(format!("{names}/{rest}"));
    }
    None
}

fn escape(name: &str) -> String {
    name.replace('\\', "\\\\").replace('*', "\\*").replace('?', "\\?").replace('[', "\\[")
}

/// Refuses a pattern that names a file on the disk, if an archive has that file under a shorter path. `applied` are the
/// paths in the archive that are not excluded; each begins with a slash.
pub(super) fn check_against_archive(patterns: &[String], applied: &HashSet<&str>) -> Result<(), String> {
    for pattern in patterns.iter().filter(|pattern| Path::new(pattern).exists()) {
        let names: Vec<&str> = pattern.split('/').filter(|name| !["", "."].contains(name)).collect();
        // If the archive has the first directory, the pattern makes sense as it stands.
        if names.first().is_some_and(|first| applied.contains(format!("/{first}").as_str())) {
            continue;
        }
        let mut tails = (1..names.len()).map(|start| format!("/{}", names[start..].join("/")));
        if let Some(tail) = tails.find(|tail| applied.contains(tail.as_str())) {
            return Err(format!(
                "--exclude {pattern} matches nothing, because a pattern begins at the top of the archive: \
                 write --exclude {tail}"
            ));
        }
    }
    Ok(())
}
