//! `Source`: the znodes of a file or a directory, at their new place.

use std::cell::RefCell;
use std::collections::HashSet;
use std::fs::File;
use std::path::Path;

use quorate_client::{Client, Error, Reason};
use tokio::runtime::Handle;

use super::counters;
use super::rehearsal::DataProbe;
use super::tenant_change::TenantChange;
use crate::commands::export_document::{Contents, DataLimit, ImportedZnode};
use crate::commands::export_file;
use crate::exit::Failure;

pub(crate) struct Source {
    /// Exported path of the top znode.
    pub(crate) top: String,
    /// The znodes with their new paths.
    pub(crate) nodes: Vec<ImportedZnode>,
    /// Number of ephemeral znodes, which are left out.
    pub(crate) ephemeral: u64,
    /// Whether the source lacks znodes that its author could not read.
    pub(crate) is_partial: bool,
    pub(crate) tenant_change: Option<TenantChange>,
}

impl Source {
    /// The errors of `reader` name the file.
    pub(crate) async fn read(
        client: &Client,
        file: &Path,
        to: Option<&str>,
        reader: impl FnOnce(&Path, DataLimit<'_>) -> Result<Contents, String> + Send + 'static,
    ) -> Result<Source, Failure> {
        let with_file_name = |text: String| Failure::Other(format!("{}: {text}", file.display()));
        let file = file.to_owned();
        let own = client.clone();
        let read = tokio::task::spawn_blocking(move || read_within_limit(&own, &file, reader)).await;
        let Contents { head, nodes } = read.map_err(|error| with_file_name(error.to_string()))??;
        let all = nodes.len();
        let nodes = nodes.into_iter().filter(|node| !node.mode.is_ephemeral());
        // Znodes outside of the exported tree are refused even without --to: an import of /app must not create /etc/x.
        let nodes = nodes.map(|node| match move_path(&node.path, &head.path, to.unwrap_or(&head.path)) {
            Some(path) => Ok(ImportedZnode { path, ..node }),
            None => Err(with_file_name(format!("{} is not below {}, the top of the export", node.path, head.path))),
        });
        let mut nodes: Vec<ImportedZnode> = nodes.collect::<Result<_, Failure>>()?;
        counters::prepare(&mut nodes);
        let tenant_change = match nodes.iter().find_map(|node| node.tenant.as_deref()) {
            Some(tenant) => TenantChange::find(client, tenant, to.unwrap_or(&head.path)).await?,
            None => None,
        };
        let ephemeral = (all - nodes.len()) as u64;
        Ok(Source { top: head.path, ephemeral, nodes, is_partial: head.partial, tenant_change })
    }
}

pub(crate) fn check_unique(file: &Path, nodes: &[ImportedZnode]) -> Result<(), Failure> {
    let mut paths = HashSet::new();
    let Some(node) = nodes.iter().find(|node| !paths.insert(&node.path)) else { return Ok(()) };
    let line = node.line.map(|line| format!("line {line}: ")).unwrap_or_default();
    Err(Failure::Other(format!("{}: {line}{} occurs twice", file.display(), node.path)))
}

/// Reads a file, or standard input for `-`.
pub(crate) fn read_export(file: &Path, limit: DataLimit<'_>) -> Result<Contents, String> {
    let name = file.display();
    let contents = match file.as_os_str() == "-" {
        true => export_file::read(std::io::stdin().lock(), limit),
        false => export_file::read(File::open(file).map_err(|error| format!("cannot read {name}: {error}"))?, limit),
    };
    contents.map_err(|text| format!("{name}: {text}"))
}

/// Blocks, also while it asks the servers for their limit of data.
fn read_within_limit(
    client: &Client,
    file: &Path,
    reader: impl FnOnce(&Path, DataLimit<'_>) -> Result<Contents, String>,
) -> Result<Contents, Failure> {
    let probe = RefCell::new(DataProbe::new());
    let failure = RefCell::new(None);
    let limit = |bytes| {
        let limit = Handle::current().block_on(probe.borrow_mut().limit_for(client, bytes));
        // The limit of 0 ends the reading.
        limit.map_err(|error| failure.replace(Some(error))).unwrap_or(0)
    };
    reader(file, &limit).map_err(|text| match failure.take() {
        Some(error) => error.into(),
        None if probe.borrow().is_limit => Error::new(Reason::TooLarge, text).into(),
        None => Failure::Other(text),
    })
}

/// Returns the new path of a znode when the tree at `from` is moved to `to`; `None` if the znode is not in that tree.
pub(crate) fn move_path(path: &str, from: &str, to: &str) -> Option<String> {
    let rest = path.strip_prefix(from.trim_end_matches('/')).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
    let new_path = format!("{}{}", to.trim_end_matches('/'), rest.trim_end_matches('/'));
    Some(if new_path.is_empty() { "/".to_owned() } else { new_path })
}
