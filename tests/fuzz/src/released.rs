//! The files that a release of Quorate has written, as seeds.

use std::fs;
use std::path::Path;

/// It has every kind of record.
const RELEASE: &str = "bc24766b";

pub(crate) fn read(name: &str) -> Vec<u8> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../released").join(RELEASE).join(name);
    fs::read(&path).unwrap_or_else(|error| panic!("cannot read {}: {error}", path.display()))
}
