//! Exports as tar archives, which show the znodes as files:
//!
//! | entry | content |
//! | --- | --- |
//! | `quorate-export.json` | the head; comes first |
//! | `znodes/app/port`, a file | a znode with data and without children |
//! | `znodes/app/`, a directory | a znode with children, or with null data |
//! | `znodes/app/%data` | the data of a znode that is a directory |
//! | `quorate-export-end.json` | the end; missing in an incomplete archive |
//!
//! A znode's name that begins with `%` gets another `%` in front, so that it differs from `%data`.
//!
//! The mode, the ACL and the stat of a znode are JSON in the extended attribute `user.quorate` of its entry, which
//! `tar --xattrs` keeps.
//!
//! Archives are untrusted input: sizes are checked before memory is reserved for them, paths outside of the tree are
//! rejected, and so are entries that are neither files nor directories.

use std::collections::HashMap;
use std::io::{self, BufReader, Read};

use bytes::Bytes;
use quorate_client::TreeNode;
use serde::Serialize;
use tar::{Archive, Builder, EntryType, Header, PaxExtensions};

use crate::input::DATA_BYTES_MAX;

use super::export_document::{
    Attributes, Contents, DataLimit, End, EndLine, Head, ImportedZnode, check_data_size, check_end, check_format,
};
use super::export_keys;

/// Name of the first entry.
pub(super) const HEAD: &str = "quorate-export.json";

/// Name of the last entry.
const END: &str = "quorate-export-end.json";

/// Directory of the root znode.
const ROOT: &str = "znodes";

/// Name of the file with the data of a znode that is a directory.
pub(super) const DATA: &str = "%data";

/// Pax key of the extended attribute.
const ATTRIBUTE: &str = "SCHILY.xattr.user.quorate";

/// Pax key of a path that is too long for the header.
const LONG_PATH: &str = "path";

/// Begins the pax keys of a sparse file, whose entry has a made-up path and lacks the runs of zeros.
pub(super) const SPARSE_PREFIX: &[u8] = b"GNU.sparse.";

pub(super) const SPARSE_ADVICE: &str = "pack it again without --sparse, or with --no-read-sparse in bsdtar";

/// Path in the header of an entry with [`LONG_PATH`].
const SHORT_PATH: &str = "znodes/%long";

/// Maximum size of extended headers: several times that of a path and an ACL.
const EXTENSIONS_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Encodes an archive. Each method returns the next bytes of the archive.
pub(super) struct TarEncoder(Builder<Vec<u8>>);

impl TarEncoder {
    pub(super) fn new() -> TarEncoder {
        TarEncoder(Builder::new(Vec::new()))
    }

    pub(super) fn encode_head(&mut self, head: &Head) -> io::Result<Vec<u8>> {
        self.encode_document(HEAD, head)
    }

    pub(super) fn encode_node(&mut self, node: &TreeNode, tenant: Option<&str>) -> io::Result<Vec<u8>> {
        let path = format!("{ROOT}{}", escape(&node.path));
        // The path of the root ends with a slash, and `tar` takes a file whose name ends with a slash for a directory.
        let path = path.trim_end_matches('/');
        let attributes = serde_json::to_vec(&Attributes::new(node, tenant))?;
        let mtime = u64::try_from(node.stat.mtime_ms / 1000).unwrap_or(0);
        match &node.data {
            Some(data) if node.stat.num_children == 0 => {
                self.append_entry(path, EntryType::Regular, mtime, Some(&attributes), data)?
            }
            data => {
                let path = format!("{path}/");
                self.append_entry(&path, EntryType::Directory, mtime, Some(&attributes), b"")?;
                if let Some(data) = data {
                    let path = format!("{path}{DATA}");
                    self.append_entry(&path, EntryType::Regular, mtime, None, data)?;
                }
            }
        }
        Ok(self.take())
    }

    pub(super) fn encode_end(mut self, end: End) -> io::Result<Vec<u8>> {
        let mut rest = self.encode_document(END, &EndLine { end })?;
        rest.extend(self.0.into_inner()?);
        Ok(rest)
    }

    fn encode_document(&mut self, name: &str, document: &impl Serialize) -> io::Result<Vec<u8>> {
        self.append_entry(name, EntryType::Regular, 0, None, &serde_json::to_vec(document)?)?;
        Ok(self.take())
    }

    fn append_entry(
        &mut self,
        path: &str,
        entry_type: EntryType,
        mtime: u64,
        attributes: Option<&[u8]>,
        data: &[u8],
    ) -> io::Result<()> {
        let mut header = Header::new_ustar();
        header.set_entry_type(entry_type);
        header.set_mode(if entry_type == EntryType::Directory { 0o755 } else { 0o644 });
        header.set_mtime(mtime);
        header.set_size(data.len() as u64);
        let mut extensions: Vec<(&str, &[u8])> =
            attributes.map(|attributes| (ATTRIBUTE, attributes)).into_iter().collect();
        if header.set_path(path).is_err() {
            header.set_path(SHORT_PATH)?;
            extensions.push((LONG_PATH, path.as_bytes()));
        }
        header.set_cksum();
        self.0.append_pax_extensions(extensions)?;
        self.0.append(&header, data)
    }

    /// Returns the bytes that were written since the last call.
    fn take(&mut self) -> Vec<u8> {
        std::mem::take(self.0.get_mut())
    }
}

/// Whether the bytes begin like a tar archive.
pub(super) fn is_tar(bytes: &[u8]) -> bool {
    bytes.get(257..262) == Some(b"ustar")
}

/// Reads and checks a complete archive.
pub(super) fn read(input: impl Read, limit: DataLimit<'_>) -> Result<Contents, String> {
    let mut reader = ArchiveReader::default();
    let mut archive = Archive::new(BufReader::new(input));
    let damaged = |error| format!("it is damaged or cut off: {error}");
    let entries = archive.entries().map_err(|error| format!("it is not an archive: {error}"))?;
    for entry in entries.raw(true) {
        let mut entry = entry.map_err(damaged)?;
        let entry_type = entry.header().entry_type();
        let path = entry.path_bytes().into_owned();
        let name = String::from_utf8_lossy(reader.extensions.path.as_ref().unwrap_or(&path)).into_owned();
        let bytes = usize::try_from(entry.size()).unwrap_or(usize::MAX);
        if entry_type == EntryType::XHeader && bytes > EXTENSIONS_BYTES_MAX {
            return Err(format!("an extended header has {bytes} bytes; {}", export_keys::OTHER_LIMITS));
        }
        if bytes > DATA_BYTES_MAX {
            check_data_size(&name, bytes, limit)?;
        }
        let mut content = Vec::with_capacity(bytes);
        if entry.read_to_end(&mut content).map_err(damaged)? < bytes {
            return Err(format!("it is cut off in {name}"));
        }
        reader.add_entry(&entry_type, &path, content.into(), limit)?;
    }
    // A program that writes the archive to a pipe fails if the padding is not read.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(damaged)?;
    reader.finish()
}

/// Checks the entries of an archive and collects their znodes.
#[derive(Default)]
struct ArchiveReader {
    head: Option<Head>,
    nodes: Vec<ImportedZnode>,
    /// Index in `nodes` of each path, and whether it is a directory.
    index_by_path: HashMap<String, (usize, bool)>,
    /// Extended headers of the next entry.
    extensions: Extensions,
    /// Whether any entry had some, as all have with `tar --xattrs`.
    has_extensions: bool,
    end: Option<End>,
}

#[derive(Default)]
struct Extensions {
    path: Option<Vec<u8>>,
    /// JSON.
    attributes: Option<String>,
}

impl ArchiveReader {
    fn add_entry(
        &mut self,
        entry_type: &EntryType,
        path: &[u8],
        content: Bytes,
        limit: DataLimit<'_>,
    ) -> Result<(), String> {
        if *entry_type == EntryType::XHeader {
            self.extensions = parse_extensions(&content)?;
            self.has_extensions = true;
            return Ok(());
        }
        let Extensions { path: long_path, attributes } = std::mem::take(&mut self.extensions);
        let path = String::from_utf8(long_path.unwrap_or_else(|| path.to_vec())).map_err(|error| error.to_string())?;
        let is_directory = match entry_type {
            EntryType::Regular => false,
            EntryType::Directory => true,
            other => return Err(format!("{path} is neither a file nor a directory, but {other:?}")),
        };
        if is_directory && !content.is_empty() {
            return Err(format!("{path} has {} bytes; the limit is 0", content.len()));
        }
        if self.end.is_some() {
            return Err(format!("{path} comes after the end"));
        }
        let with_path = |error: serde_json::Error| format!("{path}: {error}");
        match path.as_str() {
            HEAD if self.head.is_none() => {
                let head: Head = serde_json::from_slice(&content).map_err(with_path)?;
                check_format(head.quorate_export.into())?;
                self.head = Some(head);
                Ok(())
            }
            _ if self.head.is_none() => Err(format!("{path} comes before {HEAD}: not an archive of `quorate export`")),
            END => {
                let EndLine { end } = serde_json::from_slice(&content).map_err(with_path)?;
                self.end = Some(end);
                Ok(())
            }
            _ => self.add_znode(&path, is_directory, attributes, content, limit),
        }
    }

    fn add_znode(
        &mut self,
        path: &str,
        is_directory: bool,
        attributes: Option<String>,
        content: Bytes,
        limit: DataLimit<'_>,
    ) -> Result<(), String> {
        let directory = path.strip_suffix(DATA).and_then(|directory| directory.strip_suffix('/'));
        if let Some(directory) = directory
            && !is_directory
        {
            let znode = znode_path(directory)?;
            let known = self.index_by_path.get(&znode).filter(|(_, is_directory)| *is_directory);
            let node = known.map(|(at, _)| &mut self.nodes[*at]);
            let node = node.ok_or_else(|| format!("there is no directory {directory}/ before {path}"))?;
            return match node.data.replace(content) {
                None => node.check_data(limit),
                Some(_) => Err(format!("{path} occurs twice")),
            };
        }
        let znode = znode_path(path)?;
        let Some(attributes) = attributes else {
            // `tar` adds these directories if `znodes` is packed as a whole.
            if is_directory && self.is_above_export(&znode) {
                return Ok(());
            }
            let advice = match self.has_extensions {
                false => "unpack and create the archive with `tar --xattrs`",
                true => {
                    "the file is new, was replaced by `sed -i` or an editor, or was unpacked without attributes. Give \
                     it those of the original with `cp --attributes-only --preserve=xattr ORIGINAL FILE`, or write only \
                     the values with `quorate apply DIRECTORY --to PATH`"
                }
            };
            return Err(format!("{path} has no attribute user.quorate with its ACL: {advice}"));
        };
        if self.index_by_path.insert(znode.clone(), (self.nodes.len(), is_directory)).is_some() {
            return Err(format!("{path} occurs twice"));
        }
        let with_name = |error: serde_json::Error| format!("{path}: its attribute user.quorate is invalid: {error}");
        export_keys::check(&attributes, export_keys::ATTRIBUTES).map_err(with_name)?;
        let attributes = serde_json::from_str(&attributes).map_err(with_name)?;
        let node = ImportedZnode::new(znode, (!is_directory).then_some(content), attributes)?;
        node.check_data(limit)?;
        self.nodes.push(node);
        Ok(())
    }

    /// Whether the top znode of the export is below this path.
    fn is_above_export(&self, path: &str) -> bool {
        let top = self.head.as_ref().map_or("/", |head| head.path.as_str());
        let rest = top.strip_prefix(path.trim_end_matches('/'));
        rest.is_some_and(|rest| rest.starts_with('/') && rest != "/")
    }

    fn finish(self) -> Result<Contents, String> {
        let mut head = self.head.ok_or_else(|| "it is empty".to_owned())?;
        check_end(&mut head, self.end, self.nodes.len())?;
        Ok(Contents { head, nodes: self.nodes })
    }
}

fn parse_extensions(content: &Bytes) -> Result<Extensions, String> {
    let mut found = Extensions::default();
    for extension in PaxExtensions::new(content) {
        let extension = extension.map_err(|error| format!("an extended header is damaged: {error}"))?;
        match extension.key_bytes() {
            key if key == LONG_PATH.as_bytes() => found.path = Some(extension.value_bytes().to_vec()),
            key if key == ATTRIBUTE.as_bytes() => {
                let text =
                    extension.value().map_err(|error| format!("an attribute user.quorate is invalid: {error}"))?;
                found.attributes = Some(text.to_owned());
            }
            key if key.starts_with(SPARSE_PREFIX) => return Err(format!("it has a sparse file: {SPARSE_ADVICE}")),
            b"size" => return Err("an extended header changes a size".to_owned()),
            _ => {}
        }
    }
    Ok(found)
}

/// Escapes names that begin with `%`, so that no znode's name is taken for [`DATA`].
fn escape(path: &str) -> String {
    path.replace("/%", "/%%")
}

/// Returns the path of an entry's znode.
fn znode_path(entry: &str) -> Result<String, String> {
    let outside = || format!("{entry} is outside of {ROOT}/");
    let rest = entry.trim_end_matches('/').strip_prefix(ROOT).ok_or_else(outside)?;
    if rest.is_empty() {
        return Ok("/".to_owned());
    }
    let mut path = String::new();
    for name in rest.strip_prefix('/').ok_or_else(outside)?.split('/') {
        let plain = match name.strip_prefix('%') {
            None => name,
            Some(rest) if rest.starts_with('%') => rest,
            Some(_) => return Err(format!("{entry}: `{name}` is not an escaped name")),
        };
        if ["", ".", ".."].contains(&plain) {
            return Err(format!("{entry}: `{plain}` is not a valid name"));
        }
        path.push('/');
        path.push_str(plain);
    }
    Ok(path)
}

#[cfg(test)]
mod tests;
