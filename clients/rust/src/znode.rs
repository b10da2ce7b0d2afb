//! The parts of a znode: data, metadata, permissions and kind.

pub(crate) mod acl;
pub(crate) mod author;
pub(crate) mod data;
pub(crate) mod mode;
pub(crate) mod stat;
