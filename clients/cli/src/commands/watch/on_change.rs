//! `watch --exec`: runs a command with the present state, and again whenever that state has changed.

use std::ffi::OsString;
use std::pin::pin;
use std::process::Stdio;
use std::sync::Arc;

use futures_util::FutureExt as _;
use quorate_client::Client;
use quorate_client::recipes::{Cache, CacheState, CachedNode, CachedTree, CachedZnode};
use tokio::io::AsyncWriteExt as _;

use crate::document::znode_document;
use crate::exit::Failure;
use crate::guarded_command::{CANNOT_START, ChildProcess, NOT_FOUND, result_of};
use crate::outage;
use crate::report::print_message;
use crate::signals::{self, Signals};

type Znodes = Vec<Arc<CachedZnode>>;

pub(super) async fn run(client: &Client, path: &str, recursive: bool, command: &[OsString]) -> Result<(), Failure> {
    // A cache could begin with a state from before this program's start.
    outage::wait_for_servers(client, path).await?;
    if recursive {
        let cache = CachedTree::start(client, path);
        outage::reporting(path, cache.health(), follow(&cache, || cache.all(), command)).await
    } else {
        let cache = CachedNode::start(client, path);
        outage::reporting(path, cache.health(), follow(&cache, || cache.get().into_iter().collect(), command)).await
    }
}

async fn follow(cache: &Cache, read: impl Fn() -> Znodes, command: &[OsString]) -> Result<(), Failure> {
    let (mut signals, mut states, mut last) = (Signals::new()?, cache.states(), None::<Znodes>);
    loop {
        let is_due = |state: &CacheState| match state {
            CacheState::Filling => false,
            CacheState::UpTo(_) => last.as_ref().is_none_or(|last| differ(last, &read())),
            CacheState::Ended(_) => true,
        };
        tokio::select! {
            biased;
            _ = signals.interrupted() => return Ok(()),
            _ = states.wait_for(is_due) => {}
        }
        cache.ready().await?;
        let (code, is_interrupted) = run_once(command, last.insert(read()), &mut signals).await?;
        if is_interrupted || matches!(code, CANNOT_START | NOT_FOUND) {
            return result_of(code);
        }
        if code != 0 {
            print_message(format_args!("quorate: the command ended with exit code {code}; waiting for a change"));
        }
    }
}

/// Stats do not count, because each heartbeat of a TTL znode writes the same data again.
fn differ(old: &Znodes, new: &Znodes) -> bool {
    old.len() != new.len() || old.iter().zip(new).any(|(old, new)| old.path != new.path || old.data != new.data)
}

/// Returns the command's exit code, and whether a signal has asked this program to end.
async fn run_once(command: &[OsString], znodes: &Znodes, signals: &mut Signals) -> Result<(u8, bool), Failure> {
    let mut input = Vec::new();
    for znode in znodes {
        let document = znode_document(&znode.path, znode.data.as_ref(), &znode.stat);
        serde_json::to_writer(&mut input, &document).map_err(|error| Failure::Other(error.to_string()))?;
        input.push(b'\n');
    }
    let mut child = ChildProcess::start_redirected(command, Stdio::piped(), Stdio::inherit())?;
    let mut stdin = child.take_stdin().expect("standard input is a pipe");
    let mut feed = pin!(async move { stdin.write_all(&input).await }.fuse());
    let mut is_interrupted = false;
    loop {
        tokio::select! {
            code = child.wait() => return Ok((code?, is_interrupted)),
            // The command need not read its input.
            _ = &mut feed => {}
            signal = signals.next() => {
                is_interrupted |= signals::asks_to_end(signal);
                child.signal(signal);
            }
        }
    }
}
