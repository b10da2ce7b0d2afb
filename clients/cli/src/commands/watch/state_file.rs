//! The file of `watch --exec --state-file`. It has the input of the command's last run.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use serde_json::{Deserializer, Value};

use crate::exit::Failure;

/// Returns `None` if there is no file yet. Refuses one with other content, which the next state would overwrite.
pub(super) fn read(file: &Path, watched: &str) -> Result<Option<Vec<u8>>, Failure> {
    let state = match fs::read(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read.map_err(|error| Failure::io(&format!("cannot read {}", file.display()), &error))?,
    };
    let is_watched = |znode: Value| znode["path"].as_str().is_some_and(|path| Path::new(path).starts_with(watched));
    if Deserializer::from_slice(&state).into_iter().all(|znode| znode.is_ok_and(is_watched)) {
        // A deployment may have created an empty file in advance, which must not wipe a configuration.
        return Ok(Some(state).filter(|state| !state.is_empty()));
    }
    Err(Failure::Usage(format!("{} is not a state of {watched}: delete it, or choose another file", file.display())))
}

/// Replaces the file as a whole. Only its owner may read it, because values may be secrets.
pub(super) fn write(file: &Path, state: &[u8]) -> io::Result<()> {
    let mut partial = file.as_os_str().to_owned();
    partial.push(".partial");
    // There is one only after a crash.
    let _ = fs::remove_file(&partial);
    let mut out = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&partial)?;
    out.write_all(state)?;
    out.sync_all()?;
    fs::rename(partial, file)
}
