//! Small files beside the log, which are always written as a whole.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

/// Replaces a small file durably, and creates its directory if that is missing. A crash leaves the old or the new
/// content.
pub fn replace_record(path: &Path, content: &[u8]) -> io::Result<()> {
    let dir = path.parent().unwrap_or(Path::new("/"));
    fs::create_dir_all(dir)?;
    // `with_extension` would return `.NAME.tmp` for `.NAME.quorate-data-dir`, and that may be an unrelated file.
    let unfinished = path.with_added_extension("tmp");
    let mut file = File::create(&unfinished)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&unfinished, path)?;
    File::open(dir)?.sync_all()
}
