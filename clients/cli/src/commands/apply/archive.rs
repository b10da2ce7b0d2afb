//! Reads a tar archive of ordinary files, such as that of `git archive`, by the rules for a directory.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Read};

use bytes::Bytes;
use tar::{Archive, EntryType};

use super::directory::{GIT, MOUNTED_VERSION, ZNODES_MAX, child_of, znode_of};
use super::exclusions::Exclusions;
use super::plain_znode;
use crate::commands::export_document::{Contents, DataLimit, Head, ImportedZnode, check_data_size};
use crate::commands::export_tar::{DATA, HEAD, SPARSE_ADVICE, SPARSE_PREFIX, is_tar};
use crate::exposure::{lineage_of, parent_of};
use crate::text::escape_line;

/// The archive is held in memory.
const BYTES_MAX: u64 = 2 << 30;

/// An archive ends with two empty blocks.
const BLOCK_BYTES: u64 = 512;

/// Links on the way to one file, as in Linux.
const LINKS_MAX: usize = 40;

/// Each directory on a path is kept with its own path, so the memory grows with the square of the depth. No server
/// takes a znode that is deeper, and the file with a znode's data adds one level.
const DEPTH_MAX: usize = 2_048 + 1;

#[derive(Clone)]
enum Entry {
    Directory,
    File(Bytes),
    Link(String),
}

/// By path, which begins with a slash.
type Entries = BTreeMap<String, Entry>;

/// Whether these first bytes are those of an archive that is not an export.
pub(super) fn has_files(start: &[u8]) -> bool {
    let mut archive = Archive::new(start);
    let first = archive.entries().ok().and_then(|mut entries| entries.next()?.ok());
    is_tar(start) && first.is_some_and(|entry| *entry.path_bytes() != *HEAD.as_bytes())
}

pub(super) fn read(input: impl Read, limit: DataLimit<'_>, exclusions: &mut Exclusions) -> Result<Contents, String> {
    let mut input = input.take(BYTES_MAX);
    let entries = read_entries(&mut input, limit, exclusions).map_err(|error| match input.limit() {
        0 => format!("it has more than {BYTES_MAX} bytes: apply it in parts"),
        _ => escape_line(&error).to_string(),
    })?;
    let names_by_directory = names_by_directory(&entries);
    // Each directory has its path, the path without links, and the number of links between the two.
    let mut nodes = Vec::new();
    let mut directories = vec![("/".to_owned(), "/".to_owned(), 0)];
    while let Some((directory, real, links)) = directories.pop() {
        let parent = nodes.len();
        nodes.push(plain_znode(znode_of(&directory)));
        for &name in names_by_directory.get(real.as_str()).into_iter().flatten() {
            let path = child_of(&directory, name);
            let mut links = links;
            let target = resolve(&entries, &real, name, &mut links).ok_or_else(|| {
                let link = child_of(&real, name);
                format!("{}: the link leads in a circle, or to nothing that is applied", escape_line(&link[1..]))
            })?;
            let data = if let Entry::File(data) = &entries[&target] { Some(data.clone()) } else { None };
            match data {
                _ if exclusions.skips(&path, data.is_none()) => {}
                None => directories.push((path, target, links)),
                Some(_) if name == DATA => nodes[parent].data = data,
                Some(_) => nodes.push(ImportedZnode { data, ..plain_znode(znode_of(&path)) }),
            }
        }
        if nodes.len() + directories.len() > ZNODES_MAX {
            return Err(format!("it has more than {ZNODES_MAX} files: apply it in parts"));
        }
    }
    Ok(Contents { head: Head::new("/", 0, 0), nodes })
}

fn names_by_directory(entries: &Entries) -> HashMap<&str, Vec<&str>> {
    let mut names: HashMap<&str, Vec<&str>> = HashMap::new();
    for path in entries.keys() {
        if let Some((directory, (_, name))) = parent_of(path).zip(path.rsplit_once('/')) {
            names.entry(directory).or_default().push(name);
        }
    }
    names
}

fn read_entries(input: impl Read, limit: DataLimit<'_>, exclusions: &mut Exclusions) -> Result<Entries, String> {
    let damaged = |error| format!("it is damaged or cut off: {error}");
    let mut archive = Archive::new(input);
    let mut entries = Entries::new();
    for entry in archive.entries().map_err(damaged)? {
        let mut entry = entry.map_err(damaged)?;
        let sparse_name = sparse_name_of(&mut entry).map_err(damaged)?;
        let is_sparse = sparse_name.is_some();
        let name = sparse_name.unwrap_or_else(|| entry.path_bytes().into_owned());
        let name = String::from_utf8(name).map_err(|_| "a name in it is not UTF-8")?;
        let target = String::from_utf8_lossy(&entry.link_name_bytes().unwrap_or_default()).into_owned();
        let names = names_in(&name);
        let path = format!("/{}", names.join("/"));
        let kind = entry.header().entry_type();
        let found = match kind {
            // `git archive` names its commit there.
            EntryType::XGlobalHeader => continue,
            _ if names.contains(&"..") => return Err(format!("{name} is outside of the archive")),
            _ if names.len() > DEPTH_MAX => {
                // To match all of its ancestors would take quadratic time, so only those near either end count.
                let deepest_directory = format!("/{}", names[..DEPTH_MAX].join("/"));
                let is_excluded = names.contains(&GIT)
                    || exclusions.skips(&deepest_directory, true)
                    || exclusions.matches(&path, kind.is_dir())
                    || lineage_of(&path).skip(1).take(DEPTH_MAX).any(|ancestor| exclusions.matches(ancestor, true));
                if is_excluded {
                    continue;
                }
                return Err(format!("{}/.. has {} levels, more than a znode can have", names[0], names.len()));
            }
            _ if names == [HEAD] => return Err(format!("an export has to begin with {HEAD}")),
            _ if names.contains(&GIT) || exclusions.skips(&path, kind.is_dir()) => continue,
            _ if is_sparse => return Err(format!("{name} is stored as a sparse file: {SPARSE_ADVICE}")),
            EntryType::Symlink if names.last() == Some(&MOUNTED_VERSION) => {
                let advice = "apply the directory itself, or pack only the files in that version";
                return Err(format!("{name} is the present version of a mounted ConfigMap or Secret: {advice}"));
            }
            EntryType::Directory => Entry::Directory,
            EntryType::Symlink => Entry::Link(target),
            // A hard link names an earlier entry.
            EntryType::Link => match entries.get(&format!("/{}", names_in(&target).join("/"))) {
                None | Some(Entry::Directory) => {
                    return Err(format!("{name}: the link leads to no file that is applied"));
                }
                Some(earlier) => earlier.clone(),
            },
            EntryType::Regular => {
                check_data_size(&name, entry.size() as usize, limit)?;
                let mut data = Vec::new();
                entry.read_to_end(&mut data).map_err(damaged)?;
                Entry::File(data.into())
            }
            _ => return Err(format!("{name} is neither a file nor a directory, but {kind:?}")),
        };
        // The directories above a known one are known, too.
        let is_new = |parent: &&str| !matches!(entries.get(*parent), Some(Entry::Directory));
        let parents: Vec<&str> = lineage_of(&path).skip(1).take_while(is_new).collect();
        for (path, new) in parents.into_iter().map(|parent| (parent, Entry::Directory)).chain([(&*path, found)]) {
            let is_directory = matches!(new, Entry::Directory);
            if entries.insert(path.to_owned(), new).is_some_and(|old| !is_directory || !matches!(old, Entry::Directory))
            {
                return Err(format!("{} occurs twice", &path[1..]));
            }
        }
    }
    // The library stops after the first empty block, and also at a cut between two entries.
    let rest = io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(damaged)?;
    if rest < BLOCK_BYTES { Err("it is cut off: its end is missing".to_owned()) } else { Ok(entries) }
}

/// Returns the real name of an entry that is stored as a sparse file, and `None` for any other.
fn sparse_name_of(entry: &mut tar::Entry<'_, impl Read>) -> io::Result<Option<Vec<u8>>> {
    let mut name = entry.path_bytes().into_owned();
    let mut is_sparse = entry.header().entry_type().is_gnu_sparse();
    // A record that the library cannot parse, such as an attribute with a line break, says nothing about that.
    for extension in entry.pax_extensions()?.into_iter().flatten().flatten() {
        let Some(key) = extension.key_bytes().strip_prefix(SPARSE_PREFIX) else { continue };
        is_sparse = true;
        if key == b"name" {
            name = extension.value_bytes().to_vec();
        }
    }
    Ok(is_sparse.then_some(name))
}

fn names_in(path: &str) -> Vec<&str> {
    path.split('/').filter(|name| !["", "."].contains(name)).collect()
}

/// Follows a relative path from a directory to a file or a directory.
fn resolve(entries: &Entries, from: &str, path: &str, links: &mut usize) -> Option<String> {
    let start = (!path.starts_with('/') && *links <= LINKS_MAX).then(|| from.to_owned())?;
    path.split('/').try_fold(start, |directory, name| match name {
        "" | "." => Some(directory),
        ".." => parent_of(&directory).map(str::to_owned),
        _ => match entries.get_key_value(&child_of(&directory, name))? {
            (_, Entry::Link(target)) => {
                *links += 1;
                resolve(entries, &directory, target, links)
            }
            (path, Entry::Directory | Entry::File(_)) => Some(path.clone()),
        },
    })
}
