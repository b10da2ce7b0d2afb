//! The size of a subtree.

use quorate_client::ops::{ChildSize, SubtreeSize};
use serde::Serialize;
use utoipa::ToSchema;

use crate::Hex;

/// The space that a znode and its descendants take.
#[derive(Serialize, ToSchema)]
#[schema(as = SubtreeSize)]
pub struct SizeDocument<'a> {
    /// The top of the subtree.
    #[schema(example = "/")]
    path: &'a str,
    /// The zxid of the measured state.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// Number of znodes, including the top.
    #[schema(example = 1205)]
    znodes: u64,
    /// Size of their data in bytes.
    #[schema(example = 480_000)]
    data_bytes: u64,
    /// Approximate size in a server's memory, in bytes: names, data, and about 100 bytes for each znode.
    #[schema(example = 620_000)]
    memory_bytes: u64,
    /// Number of znodes that the caller may not read. No size includes them or their descendants.
    #[schema(example = 0)]
    unreadable: u64,
    /// The children whose subtrees take the most memory, in descending order.
    biggest: Vec<ChildSizeDocument<'a>>,
}

/// The space that a child and its descendants take.
#[derive(Serialize, ToSchema)]
#[schema(as = ChildSize)]
struct ChildSizeDocument<'a> {
    /// The full path of the child.
    #[schema(example = "/app")]
    path: &'a str,
    /// Number of znodes, including the child.
    #[schema(example = 1201)]
    znodes: u64,
    /// Size of their data in bytes.
    #[schema(example = 480_000)]
    data_bytes: u64,
    /// Approximate size in a server's memory, in bytes.
    #[schema(example = 619_000)]
    memory_bytes: u64,
    /// The deepest descendant whose subtree has more than half of the child's memory; null if there is none.
    #[schema(required, example = "/app/jobs")]
    mostly_in: Option<&'a str>,
}

impl<'a> SizeDocument<'a> {
    /// The size of the subtree at `path`.
    #[must_use]
    pub fn new(
        path: &'a str,
        SubtreeSize { zxid, total, unreadable, biggest, .. }: &'a SubtreeSize,
    ) -> SizeDocument<'a> {
        let child = |ChildSize { path, size, mostly_in, .. }: &'a ChildSize| ChildSizeDocument {
            path,
            znodes: size.znodes,
            data_bytes: size.data_bytes,
            memory_bytes: size.memory_bytes,
            mostly_in: mostly_in.as_deref(),
        };
        SizeDocument {
            path,
            zxid: Hex(*zxid),
            znodes: total.znodes,
            data_bytes: total.data_bytes,
            memory_bytes: total.memory_bytes,
            unreadable: *unreadable,
            biggest: biggest.iter().map(child).collect(),
        }
    }
}
