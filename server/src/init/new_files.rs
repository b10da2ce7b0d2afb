//! Creates files and directories that must not exist yet. A secret has its permissions from the moment of its creation.

use std::fs::{DirBuilder, File};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;

use anyhow::Context as _;

pub(super) fn write_secret(path: &Path, content: impl AsRef<[u8]>) -> anyhow::Result<()> {
    write(path, content.as_ref(), 0o600)
}

pub(super) fn write_public(path: &Path, content: impl AsRef<[u8]>) -> anyhow::Result<()> {
    write(path, content.as_ref(), 0o644)
}

/// Copies a file that is no secret.
pub(super) fn copy(from: &Path, to: &Path) -> anyhow::Result<()> {
    let content = std::fs::read(from).with_context(|| format!("cannot read {}", from.display()))?;
    write_public(to, content)
}

/// Copies a file that may be a secret.
pub(super) fn copy_with_mode(from: &Path, to: &Path) -> anyhow::Result<()> {
    let content = std::fs::read(from).with_context(|| format!("cannot read {}", from.display()))?;
    write_like(from, to, content)
}

/// Writes the next version of the file `old`, with its permissions.
pub(super) fn write_like(old: &Path, path: &Path, content: impl AsRef<[u8]>) -> anyhow::Result<()> {
    let mode = std::fs::metadata(old).with_context(|| format!("cannot read {}", old.display()))?.mode();
    write(path, content.as_ref(), mode)
}

pub(super) fn create_private_directory(path: &Path) -> anyhow::Result<()> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.with_context(|| format!("cannot create the directory {}", path.display()))
}

fn write(path: &Path, content: &[u8], mode: u32) -> anyhow::Result<()> {
    let cannot_write = || format!("cannot write {}", path.display());
    let mut file = File::options().write(true).create_new(true).mode(mode).open(path).with_context(cannot_write)?;
    file.write_all(content).with_context(cannot_write)?;
    file.sync_all().with_context(cannot_write)
}
