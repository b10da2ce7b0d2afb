//! `ThrowawayPassword`: the identity of an anonymous import. A file keeps it until that import is finished.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

use base64::prelude::{BASE64_URL_SAFE, Engine as _};

use crate::report::print_message;

/// Below the home directory.
const DIRECTORY: &str = ".local/state/quorate/imports";

pub(super) struct ThrowawayPassword {
    pub(super) text: String,
    /// Whether no earlier import has left it.
    pub(super) is_new: bool,
    file: Option<PathBuf>,
}

impl ThrowawayPassword {
    pub(super) fn find_or_make(destination: &str) -> ThrowawayPassword {
        let file = std::env::home_dir().map(|home| home.join(DIRECTORY).join(destination));
        let saved = file.as_ref().and_then(|file| fs::read_to_string(file).ok()).filter(|text| !text.is_empty());
        let mut random = [0; 18];
        getrandom::fill(&mut random).expect("the system has random numbers");
        ThrowawayPassword { is_new: saved.is_none(), text: saved.unwrap_or(BASE64_URL_SAFE.encode(random)), file }
    }

    pub(super) fn save(&self) {
        let write = || {
            let file = self.file.as_ref().ok_or(io::ErrorKind::NotFound)?;
            file.parent().map_or(Ok(()), fs::create_dir_all)?;
            let mut out = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(file)?;
            out.write_all(self.text.as_bytes()).and_then(|()| out.sync_all())
        };
        if self.is_new
            && let Err(error) = write()
        {
            let risk = "if this import is interrupted, you cannot continue it";
            print_message(format_args!("warning: {risk}: cannot write to ~/{DIRECTORY}: {error}"));
        }
    }

    pub(super) fn discard(&self) {
        // A password that no ACL names does no harm if it stays.
        if let Some(file) = &self.file {
            let _ = fs::remove_file(file);
        }
    }
}
