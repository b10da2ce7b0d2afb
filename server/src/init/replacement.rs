//! `Replacement`: puts a new file in the place of another one, and can put the old content back.
//!
//! Invariant: at every moment, the place has a whole file if it had one before.

use std::fs;
use std::path::PathBuf;

use anyhow::Context as _;

use super::new_files;

pub(super) struct Replacement {
    /// On the same file system as `place`.
    new_file: PathBuf,
    place: PathBuf,
    /// Gets the old content, if there is any.
    pub(super) old_file: PathBuf,
}

impl Replacement {
    /// Keeps the old content under the first free name of `NAME.old-1`, `NAME.old-2` and so on.
    pub(super) fn new(new_file: PathBuf, place: PathBuf) -> Replacement {
        let mut names = (1_u64..).map(|number| place.with_added_extension(format!("old-{number}")));
        let old_file = names.find(|name| name.symlink_metadata().is_err());
        let old_file = old_file.expect("a directory has a limited number of files");
        Replacement { new_file, place, old_file }
    }

    /// Keeps the old content only beside the new file, so that it does not travel to a host.
    pub(super) fn without_copy(new_file: PathBuf, place: PathBuf) -> Replacement {
        Replacement { old_file: new_file.with_added_extension("old"), new_file, place }
    }

    fn apply(&self) -> anyhow::Result<()> {
        let kept = if self.place.exists() { new_files::copy_with_mode(&self.place, &self.old_file) } else { Ok(()) };
        let cannot_replace = || format!("cannot replace {}", self.place.display());
        let applied = kept.and_then(|()| fs::rename(&self.new_file, &self.place).with_context(cannot_replace));
        if applied.is_err() {
            let _ = fs::remove_file(&self.old_file);
        }
        applied
    }

    fn undo(&self) {
        let _ = match self.old_file.exists() {
            true => fs::rename(&self.old_file, &self.place),
            false => fs::remove_file(&self.place),
        };
    }
}

/// Applies all replacements, or none.
pub(super) fn apply_all(replacements: &[Replacement]) -> anyhow::Result<()> {
    for (index, replacement) in replacements.iter().enumerate() {
        if let Err(error) = replacement.apply() {
            for applied in &replacements[..index] {
                applied.undo();
            }
            return Err(error);
        }
    }
    Ok(())
}
