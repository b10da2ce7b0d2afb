//! The version that ZooKeeper's clients see.

use std::sync::LazyLock;
use std::time::UNIX_EPOCH;

use super::dates;

/// Compatible ZooKeeper version. Clients check it before they use newer features.
const ZOOKEEPER_VERSION: &str = "3.9.5";

/// Returns for example `3.9.5-quorate-0.1.0, built on 12/18/2026 15:12 UTC`. All clients can parse letters, digits,
/// dots and hyphens before the comma, and this date format.
pub(crate) fn version() -> &'static str {
    static VERSION: LazyLock<String> = LazyLock::new(|| {
        let program = std::env::current_exe().and_then(std::fs::metadata);
        let built = program.and_then(|program| program.modified()).unwrap_or(UNIX_EPOCH);
        format!("{ZOOKEEPER_VERSION}-quorate-{}, built on {}", env!("CARGO_PKG_VERSION"), dates::build_date(built))
    });
    &VERSION
}
