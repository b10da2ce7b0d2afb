//! Reads a directory of files as znodes, with the names of an [archive](crate::commands::export_tar).
//!
//! What cannot be read is an error. If it were skipped, `--prune` would delete its znode.

use std::fs;
use std::path::{Path, PathBuf};

use super::exclusions::Exclusions;
use super::plain_znode;
use crate::commands::export_document::{Contents, DataLimit, Head, ImportedZnode, check_data_size};
use crate::commands::export_tar::{DATA, HEAD};
use crate::text::escape_line;

pub(super) const GIT: &str = ".git";

/// In a mounted ConfigMap or Secret: the link to the present version, which Kubernetes replaces at each change.
pub(super) const MOUNTED_VERSION: &str = "..data";

/// A few links to directories can stand for more files than any server holds.
pub(super) const ZNODES_MAX: usize = 1_000_000;

pub(super) fn read(directory: &Path, limit: DataLimit<'_>, exclusions: &mut Exclusions) -> Result<Contents, String> {
    if directory.join(HEAD).exists() {
        return Err(at(directory, "this is an unpacked export: name the archive, or a directory in `znodes`"));
    }
    let root = directory.canonicalize().map_err(|error| at(directory, error))?;
    let mut walk = Walk { root: &root, limit, exclusions, nodes: Vec::new(), open: Vec::new(), linked: Vec::new() };
    walk.add_directory(&root, "/")?;
    // Only now are the rules of all directories known.
    if let Some((path, real, _)) = walk.linked.iter().find(|(_, real, is_dir)| walk.exclusions.covers(real, *is_dir)) {
        let text = format!("a link leads to {}, which is excluded: exclude both or neither", escape_line(&real[1..]));
        return Err(at(&root.join(&path[1..]), text));
    }
    Ok(Contents { head: Head::new("/", 0, 0), nodes: walk.nodes })
}

/// All its paths of files are without links.
struct Walk<'a> {
    root: &'a Path,
    limit: DataLimit<'a>,
    exclusions: &'a mut Exclusions,
    nodes: Vec<ImportedZnode>,
    /// The directories that are being read.
    open: Vec<PathBuf>,
    /// What was read through a link: its path, its own path in the source, and whether it is a directory.
    linked: Vec<(String, String, bool)>,
}

impl Walk<'_> {
    /// `path` leads from the root to the directory, possibly through links.
    fn add_directory(&mut self, directory: &Path, path: &str) -> Result<(), String> {
        self.open.push(directory.to_owned());
        let link = directory.join(MOUNTED_VERSION);
        if link.is_symlink() {
            let version = self.follow(&link)?;
            self.add_directory(&version, path)?;
            if self.follow(&link)? != version {
                return Err(at(directory, "it has changed while it was read: run the command again"));
            }
        } else {
            let parent = self.nodes.len();
            self.nodes.push(plain_znode(znode_of(path)));
            self.exclusions.enter(self.root, path)?;
            for entry in fs::read_dir(directory).map_err(|error| at(directory, error))? {
                self.add_entry(&entry.map_err(|error| at(directory, error))?, path, parent)?;
            }
        }
        self.open.pop();
        Ok(())
    }

    fn add_entry(&mut self, entry: &fs::DirEntry, directory: &str, parent: usize) -> Result<(), String> {
        let name = entry.file_name();
        let file = entry.path();
        let failed = |error| at(&file, error);
        let path = child_of(directory, &name.to_string_lossy());
        let kind = entry.file_type().map_err(failed)?;
        if name == GIT || self.exclusions.skips(&path, kind.is_dir() || kind.is_symlink() && file.is_dir()) {
            return Ok(());
        }
        let name = name.to_str().ok_or_else(|| at(&file, "its name is not UTF-8"))?;
        if self.nodes.len() > ZNODES_MAX {
            return Err(at(self.root, format_args!("it has more than {ZNODES_MAX} files: apply it in parts")));
        }
        let target = if kind.is_symlink() { self.follow(&file)? } else { file.clone() };
        let metadata = target.metadata().map_err(failed)?;
        let real = self.path_of(&target);
        if real != path {
            self.linked.push((path.clone(), real, metadata.is_dir()));
        }
        if metadata.is_dir() {
            return self.add_directory(&target, &path);
        }
        if !metadata.is_file() {
            return Err(at(&file, "it is neither a file nor a directory"));
        }
        check_data_size("it", metadata.len() as usize, self.limit).map_err(|error| at(&file, error))?;
        let data = Some(fs::read(target).map_err(failed)?.into());
        match name {
            DATA => self.nodes[parent].data = data,
            _ => self.nodes.push(ImportedZnode { data, ..plain_znode(znode_of(&path)) }),
        }
        Ok(())
    }

    /// The path by which patterns know a file. The directory of a mounted version is no part of it.
    fn path_of(&self, file: &Path) -> String {
        let names = file.ancestors().take_while(|it| *it != self.root).filter_map(|it| {
            let name = it.file_name()?.to_string_lossy();
            let is_version = name.starts_with("..") && it.with_file_name(MOUNTED_VERSION).is_symlink();
            (!is_version).then_some(name)
        });
        Vec::from_iter(names).iter().rfold("/".to_owned(), |path, name| child_of(&path, name))
    }

    fn follow(&self, link: &Path) -> Result<PathBuf, String> {
        let target = link
            .canonicalize()
            .map_err(|error| at(link, format_args!("the link leads nowhere: {error}; remove it, or use --exclude")))?;
        let place = match target.strip_prefix(self.root) {
            Err(_) => "out of the directory",
            Ok(inside) if inside.iter().any(|name| name == GIT) => "into .git",
            Ok(_) if self.open.contains(&target) => "in a circle",
            Ok(_) => return Ok(target),
        };
        Err(at(link, format_args!("the link leads {place}: remove it, use --exclude, or replace it with a copy")))
    }
}

pub(super) fn child_of(directory: &str, name: &str) -> String {
    format!("{}/{name}", directory.trim_end_matches('/'))
}

pub(super) fn znode_of(file: &str) -> String {
    file.replace("/%%", "/%")
}

pub(super) fn at(file: &Path, error: impl std::fmt::Display) -> String {
    format!("{}: {error}", escape_line(&file.to_string_lossy()))
}
