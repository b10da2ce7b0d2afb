//! `Temporary`: the settings and the directory of a server for a test.
//!
//! The server removes its directory when it stops. If it is killed, a second process does so. If both are killed, as
//! with a whole container, the next temporary server does.

use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use anyhow::Context as _;
use quorate_server::config::{Settings, Size};
use tempfile::TempDir;

const PREFIX: &str = "quorate-temporary-";

/// Is created only while its parent is locked.
const DATA: &str = "data";

const MIB: u64 = 1024 * 1024;

/// Keeps the options and variables of a lasting server away from `serve --temporary`.
pub(crate) fn isolate(serve: clap::Command) -> clap::Command {
    serve.mut_args(|option| match option.get_long() {
        Some("log" | "log-format" | "threads") => option,
        Some("config" | "property" | "data-dir" | "server-id" | "member" | "peer") => {
            option.env(None).conflicts_with("temporary")
        }
        _ => option.env(None),
    })
}

pub(super) struct Temporary {
    _directory: TempDir,
    _lock: File,
    /// Removes the directory when its standard input ends. `None` on a system without a shell.
    remover: Option<Child>,
}

impl Temporary {
    /// Creates the directory, and completes the settings.
    pub(super) fn create(settings: &mut Settings) -> anyhow::Result<Temporary> {
        let directory = TempDir::with_prefix(PREFIX).context("cannot create a temporary directory: set TMPDIR")?;
        let mut remover = Command::new("/bin/sh");
        remover.args(["-c", r#"trap '' INT TERM; read -r line; command -p rm -rf -- "$0""#]).arg(directory.path());
        // Test runners kill whole process groups.
        let remover =
            remover.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let lock = File::open(directory.path())?;
        // Where a directory cannot be locked, no server takes it for abandoned, either.
        let _ = lock.lock();
        fs::create_dir(settings.data_dir.insert(directory.path().join(DATA)))?;
        std::thread::spawn(remove_abandoned);

        for address in [&mut settings.http, &mut settings.grpc, &mut settings.zookeeper.zookeeper] {
            address.get_or_insert_with(|| "127.0.0.1:0".to_owned());
        }
        settings.segment_bytes.get_or_insert(Size(MIB));
        settings.snapshot_bytes.get_or_insert(Size(16 * MIB));
        settings.log.get_or_insert_with(|| "warn".to_owned());
        Ok(Temporary { _directory: directory, _lock: lock, remover: remover.ok() })
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        // Waiting closes the standard input.
        if let Some(remover) = &mut self.remover {
            let _ = remover.wait();
        }
    }
}

fn remove_abandoned() {
    for entry in fs::read_dir(std::env::temp_dir()).into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.path().join(DATA).exists()
            && File::open(entry.path()).is_ok_and(|directory| directory.try_lock().is_ok())
        {
            // It may belong to another user.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}
