//! `watch --exec`: runs a command with the present state, and again whenever that state has changed.

use std::ops::ControlFlow::{self, Break, Continue};
use std::pin::pin;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use quorate_client::recipes::{Cache, CacheState, CachedNode, CachedTree, CachedZnode};
use quorate_client::{Client, Consistency, Reason};
use tokio::io::AsyncWriteExt as _;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Watch, state_file};
use crate::document::znode_document;
use crate::exit::Failure;
use crate::guarded_command::{CANNOT_START, ChildProcess, NOT_FOUND, result_of};
use crate::outage;
use crate::report::print_message;
use crate::signals::{self, Signals};

type Znodes = Vec<Arc<CachedZnode>>;

/// Time for which a start that can use old data waits for a quorum.
const QUORUM_WAIT: Duration = Duration::from_secs(3);

/// Time after which a running command is reported. Each further report comes after twice the time.
const SLOW_RUN: Duration = Duration::from_secs(10);

pub(super) async fn run(client: &Client, watch: &Watch) -> Result<(), Failure> {
    let Watch { path, .. } = watch;
    let mut signals = Signals::new()?;
    let mut client = client.clone();
    let saved = watch.state_file.as_ref().map(|file| state_file::read(file, path)).transpose()?.flatten();
    let probe = client.exists(path).consistency(Consistency::Linearizable).timeout(QUORUM_WAIT);
    let starts_old = (saved.is_some() || watch.may_be_old) && probe.await.is_err_and(|error| outage::is_outage(&error));
    let due = if starts_old { saved.as_ref() } else { None };
    if due.is_some() {
        print_message(format_args!("quorate: {path} is not current, starting with the saved state"));
    }
    // A cache could begin with a state from before this program's start, or before the saved one.
    if !starts_old || saved.is_some() {
        client = client.with_consistency(Consistency::Session);
        let mut servers = pin!(outage::wait_for_servers(&client, path));
        let mut pause = Duration::MAX;
        loop {
            if let Some(saved) = due {
                pause = match run_once(watch, saved, &mut signals).await? {
                    Break(code) => return result_of(code),
                    Continue(pause) => pause,
                };
            }
            tokio::select! {
                biased;
                _ = signals.interrupted() => return Ok(()),
                waited = &mut servers => break waited?,
                () = sleep(pause) => {}
            }
        }
    }
    if watch.recursive {
        let cache = CachedTree::start(&client, path);
        outage::reporting(path, cache.health(), follow(&cache, || cache.all(), watch, signals)).await
    } else {
        let cache = CachedNode::start(&client, path);
        outage::reporting(path, cache.health(), follow(&cache, || cache.get().into_iter().collect(), watch, signals))
            .await
    }
}

async fn follow(cache: &Cache, read: impl Fn() -> Znodes, watch: &Watch, mut signals: Signals) -> Result<(), Failure> {
    let mut states = cache.states();
    let mut last = None::<Znodes>;
    let is_denied = || cache.health().stale().is_some_and(|stale| stale.error.reason() == Reason::NoAuth);
    let mut pause = Duration::MAX;
    loop {
        let is_due = |state: &CacheState| match state {
            CacheState::Filling => false,
            CacheState::UpTo(_) => !is_denied() && last.as_ref().is_none_or(|last| differ(last, &read())),
            CacheState::Ended(_) => true,
        };
        tokio::select! {
            biased;
            _ = signals.interrupted() => return Ok(()),
            () = states.wait_for(is_due).map(drop) => {
                cache.ready().await?;
                last = Some(read());
            }
            () = sleep(pause) => {}
        }
        let Some(input) = last.as_ref().map(encode).transpose()? else { continue };
        if let Some(file) = &watch.state_file
            && let Err(error) = state_file::write(file, &input)
        {
            print_message(format_args!("quorate: cannot save the state in {}: {error}", file.display()));
        }
        pause = match run_once(watch, &input, &mut signals).await? {
            Break(code) => return result_of(code),
            Continue(pause) => pause,
        };
    }
}

/// Stats do not count, because each heartbeat of a TTL znode writes the same data again.
fn differ(old: &Znodes, new: &Znodes) -> bool {
    old.len() != new.len() || old.iter().zip(new).any(|(old, new)| old.path != new.path || old.data != new.data)
}

fn encode(znodes: &Znodes) -> Result<Vec<u8>, Failure> {
    let mut input = Vec::new();
    for znode in znodes {
        let document = znode_document(&znode.path, znode.data.as_ref(), &znode.stat);
        serde_json::to_writer(&mut input, &document).map_err(|error| Failure::Other(error.to_string()))?;
        input.push(b'\n');
    }
    Ok(input)
}

/// Returns the command's exit code if this program has to end, and otherwise the time until the run is repeated.
async fn run_once(watch: &Watch, input: &[u8], signals: &mut Signals) -> Result<ControlFlow<u8, Duration>, Failure> {
    let mut child = ChildProcess::start_redirected(&watch.command, Stdio::piped(), Stdio::inherit())?;
    let mut stdin = child.take_stdin().expect("standard input is a pipe");
    let mut feed = pin!(async move { stdin.write_all(input).await }.fuse());
    let mut timed_out = pin!(sleep(watch.exec_timeout.unwrap_or(Duration::MAX)).fuse());
    let started = Instant::now();
    let mut slow = SLOW_RUN;
    let mut is_interrupted = false;
    let code = loop {
        tokio::select! {
            code = child.wait() => break code?,
            // The command need not read its input.
            _ = &mut feed => {}
            () = &mut timed_out => {
                child.kill();
                print_message("quorate: the command has exceeded --exec-timeout, and is killed");
            }
            () = sleep_until(started + slow) => {
                let advice = "changes wait until it ends; --exec-timeout sets a limit";
                print_message(format_args!("quorate: the command has been running for {slow:?}: {advice}"));
                slow *= 2;
            }
            signal = signals.next() => {
                is_interrupted |= signals::asks_to_end(signal);
                child.signal(signal);
            }
        }
    };
    let has_to_end = is_interrupted || matches!(code, CANNOT_START | NOT_FOUND);
    if code != 0 && !has_to_end {
        let next =
            watch.exec_retry.map_or("waiting for a change".to_owned(), |pause| format!("repeating it in {pause:?}"));
        print_message(format_args!("quorate: the command ended with exit code {code}; {next}"));
    }
    let retry = if code == 0 { None } else { watch.exec_retry };
    Ok(if has_to_end { Break(code) } else { Continue(retry.unwrap_or(Duration::MAX)) })
}
