//! Fills a real ZooKeeper server, and records its data directory and the state that it returns. The directories in
//! `recorded` were created with:
//!
//! ```text
//! cargo run -p quorate-tests --bin record-zookeeper -- DIRECTORY_OF_JARS 3.9.5 tests/processes/zookeeper/zookeeper_import/recorded
//! ```
//!
//! `plain` is the state after a power failure: several snapshots, and the log. `gz` and `snappy` have the same state in
//! one compressed snapshot, without a log.

mod filling;
mod process;
#[path = "../recorded_state.rs"]
mod recorded_state;
mod session;

use std::error::Error;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use self::filling::{fill, has_containers};
use self::process::ZooKeeper;
use self::recorded_state::RecordedState;
use self::session::Session;

/// Compression formats since 3.6, which are also file extensions.
const FORMATS: [&str; 2] = ["gz", "snappy"];

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [jars, version, recorded] = &arguments[..] else {
        return Err("arguments: DIRECTORY_OF_JARS VERSION OUTPUT_DIRECTORY".into());
    };
    let jars = Path::new(jars);
    let out = Path::new(recorded).join(version);
    if out.exists() {
        fs::remove_dir_all(&out)?;
    }
    let home = tempfile::tempdir()?;
    let data = home.path().join("data");
    let plain = out.join("plain");

    let server = ZooKeeper::start(jars, &data, &["-Dzookeeper.snapCount=40"])?;
    let sessions = fill(server.address(), has_containers(version))?;
    let state = read_state(server.address(), &sessions)?;
    // Sessions stay open, as after a power failure.
    server.kill()?;
    copy(&data, &plain)?;
    fs::write(out.join("state.json"), serde_json::to_string_pretty(&state)? + "\n")?;

    for format in FORMATS.into_iter().filter(|_| !version.starts_with("3.4") && !version.starts_with("3.5")) {
        // ZooKeeper writes a snapshot when it starts.
        let data = home.path().join(format);
        copy(&plain, &data)?;
        ZooKeeper::start(jars, &data, &[&format!("-Dzookeeper.snapshot.compression.method={format}")])?.kill()?;
        let written: Vec<PathBuf> = fs::read_dir(data.join("version-2"))?
            .map(|entry| Ok(entry?.path()))
            .collect::<Result<_, std::io::Error>>()?;
        let is_compressed = |path: &&PathBuf| path.extension().is_some_and(|extension| extension == format);
        let snapshot = written.iter().find(is_compressed).ok_or("no snapshot in this format")?;
        let target = out.join(format).join("version-2");
        fs::create_dir_all(&target)?;
        fs::copy(snapshot, target.join(snapshot.file_name().unwrap_or_default()))?;
    }
    println!("{}: {} znodes, {} sessions", out.display(), state.znodes.len(), state.sessions.len());
    Ok(())
}

/// Reads all znodes from the server.
fn read_state(address: SocketAddr, sessions: &[Session]) -> Result<RecordedState, Box<dyn Error>> {
    let mut session = Session::open(address, None)?;
    let sessions = sessions.iter().map(Session::recorded).collect();
    let mut state = RecordedState { sessions, ..RecordedState::default() };
    let mut paths = vec!["/".to_owned()];
    while let Some(path) = paths.pop() {
        let (znode, children) = session.read(&path)?;
        let parent = path.trim_end_matches('/');
        paths.extend(children.into_iter().map(|name| format!("{parent}/{name}")));
        state.znodes.push(znode);
    }
    state.znodes.sort_by(|one, other| one.path.cmp(&other.path));
    state.zxid = session.close()?;
    Ok(state)
}

/// Copies the snapshots and logs of a data directory.
fn copy(from: &Path, to: &Path) -> std::io::Result<()> {
    let from = from.join("version-2");
    let to = to.join("version-2");
    fs::create_dir_all(&to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        fs::copy(entry.path(), to.join(entry.file_name()))?;
    }
    Ok(())
}
