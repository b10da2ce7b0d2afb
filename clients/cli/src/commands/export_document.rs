//! The parts of an export: a head, the znodes (parents before their children), and, in NDJSON and tar files, an end,
//! which is missing in an incomplete file.

use std::borrow::Cow;

use bytes::Bytes;
use quorate_client::{Acl, CreateMode, Error, TreeNode};
use quorate_json::acl::{self, AclEntryDocument};
use quorate_json::{Encoding, Mode, StatDocument};
use serde::{Deserialize, Deserializer, Serialize, de};
use serde_json::{Map, Value};

use super::export_keys;
use super::import::counters::Counters;
use crate::document::{data_text, hex};
use crate::text::{count_of, shorten};

/// Version of the export format.
const FORMAT: u32 = 1;

/// The start of an export.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Head {
    /// Version of the format.
    pub(super) quorate_export: u32,
    /// Top znode of the export.
    pub(super) path: String,
    /// Zxid of the exported state.
    pub(super) zxid: String,
    /// Id of the ensemble.
    pub(super) cluster_id: String,
    /// See [`End::partial`]. A JSON export has no end, so it has this key after its znodes.
    #[serde(default, skip_serializing)]
    pub(super) partial: bool,
}

impl Head {
    pub(super) fn new(path: &str, zxid: u64, cluster_id: u64) -> Head {
        let path = path.to_owned();
        Head { quorate_export: FORMAT, path, zxid: hex(zxid), cluster_id: hex(cluster_id), partial: false }
    }
}

/// A znode.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Node {
    path: String,
    data: Option<String>,
    #[serde(default)]
    encoding: Encoding,
    #[serde(flatten)]
    attributes: Attributes,
}

/// The fields of a znode besides its path and data.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Attributes {
    #[serde(default)]
    mode: Mode,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ttl_ms: Option<u64>,
    /// Absent if the ACL grants everything to all clients.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "read_acl")]
    acl: Option<Vec<AclEntryDocument>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    stat: Option<ExportedStat>,
}

/// A copy has new metadata, so an import accepts any value. It only looks how many children the znode has had, and in
/// which tenant it was. The tenant stands in the metadata of the top.
#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum ExportedStat {
    #[serde(skip_deserializing)]
    Written {
        #[serde(flatten)]
        stat: StatDocument,
        #[serde(skip_serializing_if = "Option::is_none")]
        tenant: Option<String>,
    },
    Read {
        cversion: i32,
        num_children: u32,
        tenant: Option<String>,
    },
    Other(Value),
}

impl Node {
    pub(super) fn new(node: &TreeNode, tenant: Option<&str>) -> Node {
        let (data, encoding) = data_text(node.data.as_ref());
        let data = data.map(Cow::into_owned);
        Node { path: node.path.clone(), data, encoding, attributes: Attributes::new(node, tenant) }
    }
}

impl Attributes {
    pub(super) fn new(node: &TreeNode, tenant: Option<&str>) -> Attributes {
        let (mode, ttl_ms) = Mode::split(node.mode);
        Attributes {
            mode,
            ttl_ms,
            acl: node.acl.as_ref().map(acl::to_documents),
            stat: Some(ExportedStat::Written {
                stat: StatDocument::from(&node.stat),
                tenant: tenant.map(str::to_owned),
            }),
        }
    }
}

/// Reads an ACL, without the remarks of users.
fn read_acl<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<AclEntryDocument>>, D::Error> {
    let Some(mut entries) = Option::<Vec<Map<String, Value>>>::deserialize(deserializer)? else { return Ok(None) };
    for entry in &mut entries {
        let checked = entry.keys().try_for_each(|key| export_keys::check_key(key, export_keys::ACL_ENTRY));
        checked.map_err(de::Error::custom)?;
        entry.retain(|key, _| export_keys::ACL_ENTRY.contains(&key.as_str()));
    }
    let entries = entries.into_iter().map(|entry| serde_json::from_value(Value::Object(entry)));
    entries.collect::<Result<_, _>>().map(Some).map_err(de::Error::custom)
}

/// The end of an export.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct End {
    /// Number of znodes.
    pub(super) znodes: u64,
    /// Whether the export lacks znodes that its author could not read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) partial: bool,
}

/// The end as a line of the file.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct EndLine {
    pub(super) end: End,
}

/// A znode to create.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ImportedZnode {
    pub(super) path: String,
    pub(super) data: Option<Bytes>,
    pub(super) mode: CreateMode,
    /// In an export, `None` means that the original was open, outside of protected subtrees.
    pub(super) acl: Option<Acl>,
    /// It is not from an export, so it gets the ACL of any create that names none.
    pub(super) has_default_acl: bool,
    pub(super) counters: Counters,
    /// Of the original, including those that the export lacks.
    pub(super) num_children: Option<u32>,
    /// The tenant of the original, if this is the top of an export.
    pub(super) tenant: Option<String>,
    /// The line in which it begins; `None` in an archive.
    pub(super) line: Option<usize>,
}

/// Takes the size of a znode's data. Returns the servers' limit if the size exceeds it, else at least the size.
pub(super) type DataLimit<'a> = &'a dyn Fn(usize) -> usize;

impl ImportedZnode {
    pub(super) fn new(path: String, data: Option<Bytes>, attributes: Attributes) -> Result<ImportedZnode, String> {
        if !path.starts_with('/') {
            return Err(format!("`{path}` is not a path: a path begins with `/`"));
        }
        let with_path = |error: Error| format!("{path}: {}", error.message());
        let mode = attributes.mode.with_ttl(attributes.ttl_ms).map_err(with_path)?;
        if mode.is_sequential() {
            return Err(format!("{path}: the mode of an exported znode is persistent, ephemeral, container or ttl"));
        }
        let acl = attributes.acl.map(acl::parse).transpose().map_err(with_path)?;
        let counters = Counters::of_exported(&path, mode, None);
        let znode = ImportedZnode { path, data, mode, acl, counters, ..ImportedZnode::default() };
        Ok(match attributes.stat {
            Some(ExportedStat::Read { cversion, num_children, tenant }) => {
                ImportedZnode { tenant, ..znode.with_children(cversion, num_children) }
            }
            Some(ExportedStat::Written { .. } | ExportedStat::Other(_)) | None => znode,
        })
    }

    /// Takes what the stat of the original says about its children.
    fn with_children(self, cversion: i32, num_children: u32) -> ImportedZnode {
        // `cversion` counts creations and deletions, and wraps. Only the root has a child that was never created.
        let creations = num_children.wrapping_add_signed(cversion) / 2;
        let has_wrapped = creations < num_children && self.path != "/";
        let creations = if has_wrapped { 1 << 31 } else { creations };
        let counters = Counters::of_exported(&self.path, self.mode, Some(creations));
        ImportedZnode { counters, num_children: Some(num_children), ..self }
    }

    pub(super) fn check_data(&self, limit: DataLimit<'_>) -> Result<(), String> {
        // Ephemeral znodes are not imported.
        let data = if self.mode.is_ephemeral() { None } else { self.data.as_ref() };
        check_data_size(&self.path, data.map_or(0, Bytes::len), limit)
    }
}

pub(super) fn check_data_size(path: &str, bytes: usize, limit: DataLimit<'_>) -> Result<(), String> {
    match limit(bytes) {
        max if bytes > max => Err(format!("{} has {bytes} bytes of data; the limit is {max}", shorten(path))),
        _ => Ok(()),
    }
}

impl From<TreeNode> for ImportedZnode {
    fn from(TreeNode { path, stat, data, acl, mode }: TreeNode) -> ImportedZnode {
        let znode = ImportedZnode { path, data, mode, acl, ..ImportedZnode::default() };
        znode.with_children(stat.cversion, stat.num_children)
    }
}

impl TryFrom<Node> for ImportedZnode {
    type Error = String;

    fn try_from(node: Node) -> Result<ImportedZnode, String> {
        let data = node.data.map(|text| node.encoding.decode(text)).transpose();
        let data = data.map_err(|error| format!("{}: data is not valid base64: {error}", node.path))?;
        ImportedZnode::new(node.path, data, node.attributes)
    }
}

/// A complete export.
#[derive(Debug)]
pub(crate) struct Contents {
    pub(super) head: Head,
    pub(super) nodes: Vec<ImportedZnode>,
}

/// Checks that the file is complete, and records in the head what the end says.
pub(super) fn check_end(head: &mut Head, end: Option<End>, znodes: usize) -> Result<(), String> {
    head.partial |= end.as_ref().is_some_and(|end| end.partial);
    match end {
        Some(end) if end.znodes == znodes as u64 => Ok(()),
        Some(end) => {
            let found = count_of(znodes as u64, "znode");
            let expected = end.znodes;
            Err(format!("it has {found} instead of {expected}: if that is intended, correct the number at its end"))
        }
        None => Err("it is cut off: its end is missing".to_owned()),
    }
}

pub(super) fn check_format(version: u64) -> Result<(), String> {
    if version == u64::from(FORMAT) {
        return Ok(());
    }
    Err(format!("its export format has version {version}, but this program supports only {FORMAT}"))
}
