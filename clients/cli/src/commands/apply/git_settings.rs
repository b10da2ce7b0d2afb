//! `GitSettings`: the settings of git that decide which files of a checkout it ignores.
//!
//! They can come from several files, with conditional includes, so git itself is asked. Where git is not installed,
//! only the user's and the system's file of patterns is found.

use std::path::{Path, PathBuf};
use std::process::Command;

use ignore::gitignore::gitconfig_excludes_path;

pub(super) struct GitSettings {
    /// The file of patterns that holds for the whole checkout; by default `~/.config/git/ignore`.
    pub(super) excludes_file: Option<PathBuf>,
    pub(super) ignores_case: bool,
}

impl GitSettings {
    pub(super) fn of(checkout: &Path) -> GitSettings {
        let configured_file = read_setting(checkout, "--path", "core.excludesFile").map(|file| checkout.join(file));
        GitSettings {
            excludes_file: configured_file.or_else(gitconfig_excludes_path),
            ignores_case: read_setting(checkout, "--bool", "core.ignoreCase").is_some_and(|value| value == "true"),
        }
    }
}

fn read_setting(checkout: &Path, type_option: &str, name: &str) -> Option<String> {
    let mut git = Command::new("git");
    // In a hook of git, this variable may name another repository.
    git.env_remove("GIT_DIR");
    // git skips the settings of another user's checkout, because some settings run commands. These two do not.
    git.args(["-c", "safe.directory=*"]);
    git.arg("-C").arg(checkout).args(["config", type_option, "--get", name]);
    let output = git.output().ok().filter(|output| output.status.success())?;
    let line = String::from_utf8(output.stdout).ok()?;
    Some(line.trim_end_matches('\n').to_owned())
}
