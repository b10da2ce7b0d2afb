//! `Wanted`: what the source says about the subtree.

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::Path;
use std::sync::mpsc;

use flate2::read::MultiGzDecoder;
use quorate_client::{Client, TreeNode};

use super::directory::child_of;
use super::exclusions::Exclusions;
use super::{Apply, archive, directory, shell_paths};
use crate::commands::export_document::{Contents, DataLimit, ImportedZnode};
use crate::commands::export_file::{self, GZIP, ZIP};
use crate::commands::export_tar::DATA;
use crate::commands::import::source::{self, Source};
use crate::commands::import::tenant_change::TenantChange;
use crate::exit::Failure;
use crate::exposure::parent_of;

/// Enough for the headers of an archive's first entry.
const START_BYTES: u64 = 64 * 1024;

pub(super) struct Wanted {
    pub(super) root: String,
    pub(super) nodes: Vec<ImportedZnode>,
    /// Whether the source is a directory or an archive of one, and not an export.
    pub(super) has_files: bool,
    pub(super) tenant_change: Option<TenantChange>,
    exclusions: Exclusions,
}

impl Wanted {
    pub(super) async fn read(client: &Client, options: &Apply) -> Result<Wanted, Failure> {
        let file = &options.source;
        let name = options.source.display();
        let is_directory = !options.reads_stdin() && file.is_dir();
        let patterns = shell_paths::with_translations(&options.exclude, is_directory.then_some(file));
        let mut exclusions = Exclusions::new(&patterns, !options.no_gitignore)?;
        let (sender, receiver) = mpsc::channel();
        let reader = move |file: &Path, limit: DataLimit<'_>| {
            let read = match is_directory {
                true => directory::read(file, limit, &mut exclusions).map(|contents| (contents, true)),
                false => read_file(file, limit, &mut exclusions),
            };
            let (contents, has_files) = read?;
            exclusions.print_ignored();
            let _ = sender.send((exclusions, has_files));
            Ok(contents)
        };
        let Source { top: source_root, mut nodes, ephemeral, tenant_change, is_partial } =
            Source::read(client, file, options.to.as_deref(), reader).await.map_err(without_value)?;
        let (mut exclusions, has_files) = receiver.recv().expect("the reader has succeeded");
        if has_files && options.to.is_none() {
            return Err(Failure::Usage(format!("{name} is not an export, so it needs --to PATH")));
        }
        if options.gitignore && !is_directory {
            return Err(Failure::Usage(format!("--gitignore needs a directory: use --exclude for {name}")));
        }
        if options.prune && is_partial {
            return Err(Failure::Other(format!("{name} is a partial export, so --prune would delete what it lacks")));
        }
        source::check_unique(file, &nodes)?;
        let root = options.to.clone().unwrap_or(source_root);
        if has_files && !is_directory {
            let applied = nodes.iter().map(|node| below(&root, &node.path)).collect();
            shell_paths::check_against_archive(&options.exclude, &applied).map_err(Failure::Usage)?;
        }
        // An export shows whether its root was empty, or its children were left out.
        let was_empty = matches!(&nodes[..], [only] if only.num_children.map(u64::from) == Some(ephemeral));
        if !has_files && !options.exclude.is_empty() {
            let parents: HashSet<String> = nodes.iter().filter_map(|it| Some(parent_of(&it.path)?.into())).collect();
            nodes.retain(|it| {
                !exclusions.skips(below(&root, &it.path), it.data.is_none() || parents.contains(&it.path))
            });
        }
        let is_content = |node: &ImportedZnode| match has_files {
            true => node.data.is_some() && !below(&root, &node.path).contains("/.git"),
            false => node.path != root || node.data.as_ref().is_some_and(|data| !data.is_empty()),
        };
        if options.prune && !was_empty && !nodes.iter().any(is_content) {
            let advice = "if you want that, use `quorate deleteall`";
            return Err(Failure::Other(format!("{name} is empty, so --prune would delete everything: {advice}")));
        }
        Ok(Wanted { root, nodes, has_files, tenant_change, exclusions })
    }

    /// A znode without children and data may stand for a file or for a directory.
    pub(super) fn excludes(&self, znode: &TreeNode) -> bool {
        let path = below(&self.root, &znode.path);
        let is_leaf = znode.stat.num_children == 0;
        [path, &path.replace("/%", "/%%")].iter().any(|path| {
            self.exclusions.covers(path, !is_leaf) || znode.stat.data_length == 0 && self.exclusions.covers(path, true)
        })
    }

    pub(super) fn excludes_data_of(&self, directory: &str) -> bool {
        self.exclusions.covers(&child_of(below(&self.root, directory), DATA), false)
    }
}

/// The path that a znode would have if the root of the subtree were `/`.
fn below<'a>(root: &str, path: &'a str) -> &'a str {
    path.strip_prefix(root.trim_end_matches('/')).filter(|rest| !rest.is_empty()).unwrap_or("/")
}

/// Also returns whether the file is an archive of ordinary files.
fn read_file(file: &Path, limit: DataLimit<'_>, exclusions: &mut Exclusions) -> Result<(Contents, bool), String> {
    let (start, rest) = open(file).map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    if start.starts_with(ZIP) {
        return Err(describe_zip(file));
    }
    let has_files = archive::has_files(&start);
    let input = start.as_slice().chain(rest);
    let read = if has_files { archive::read(input, limit, exclusions) } else { export_file::read(input, limit) };
    Ok((read.map_err(|text| format!("{}: {text}", file.display()))?, has_files))
}

/// A pipe from `unzip`, which serves for a single export, would join the files and lose their names.
fn describe_zip(file: &Path) -> String {
    let archive = if file.as_os_str() == "-" { Path::new("FILE.zip") } else { file };
    let directory = archive.with_extension("unzipped").display().to_string();
    let unzip = shell_words::join(["unzip", &archive.to_string_lossy(), "-d", &directory]);
    format!("{} is a zip archive: unpack it with `{unzip}`, and apply {directory} instead", file.display())
}

/// Returns the first bytes and the rest, both unpacked.
fn open(file: &Path) -> io::Result<(Vec<u8>, Box<dyn Read>)> {
    let split = |mut input: Box<dyn Read>| {
        let mut start = Vec::new();
        input.by_ref().take(START_BYTES).read_to_end(&mut start).map(|_| (start, input))
    };
    match split(if file.as_os_str() == "-" { Box::new(io::stdin()) } else { Box::new(File::open(file)?) })? {
        (start, rest) if start.starts_with(GZIP) => {
            split(Box::new(MultiGzDecoder::new(Cursor::new(start).chain(rest))))
        }
        plain => Ok(plain),
    }
}

/// The parser of JSON quotes a value of the wrong type.
fn without_value(failure: Failure) -> Failure {
    let Failure::Other(text) = &failure else { return failure };
    let parts = text.split_once("invalid type").zip(text.rsplit_once(", expected"));
    parts.map(|((place, _), (_, wanted))| format!("{place}expected{wanted}")).map_or(failure, Failure::Other)
}
