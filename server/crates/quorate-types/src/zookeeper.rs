//! What ZooKeeper derives from its state, and Quorate has to derive in the same way to exchange a state with it.

pub mod owner;
mod password;
mod stored_stat;

pub use self::password::password;
pub use self::stored_stat::StoredStat;

/// The path as a JVM without a locale encodes it before Java 18, with `?` for each other character. ZooKeeper's digest
/// has paths in the default charset of its JVM. `None` if that is the path itself.
#[must_use]
pub fn ascii_path(path: &[u8]) -> Option<alloc::vec::Vec<u8>> {
    let starts = path.iter().filter(|byte| !(0x80..0xc0).contains(*byte));
    (!path.is_ascii()).then(|| starts.map(|byte| if byte.is_ascii() { *byte } else { b'?' }).collect())
}
