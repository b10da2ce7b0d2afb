//! Commands that follow something outlast an outage, and say when it begins and ends.

use std::env;
use std::future::pending;
use std::time::Duration;

use quorate_client::{Client, Consistency, Error, Health};
use tokio::time::{sleep, timeout};

use crate::exit::Failure;
use crate::global::TOKEN_VARIABLE;
use crate::report::print_message;

/// Pause between two attempts at a start.
pub(crate) const START_PAUSE: Duration = Duration::from_secs(2);

/// Time after which a start that has not succeeded is reported.
const START_PATIENCE: Duration = Duration::from_secs(5);

/// Whether a call has failed without a refusal by Quorate.
pub(crate) fn is_outage(error: &Error) -> bool {
    error.is_retryable() || error.is_foreign()
}

/// Returns when the client has seen the present state, or a server refuses to show the znode.
pub(crate) async fn wait_for_servers(client: &Client, path: &str) -> Result<(), Error> {
    let mut has_told = false;
    loop {
        let pause = sleep(START_PAUSE);
        match client.exists(path).consistency(Consistency::Linearizable).await {
            Err(error) if is_outage(&error) => {
                if !std::mem::replace(&mut has_told, true) {
                    print_message(format_args!("quorate: {path} is not current, trying again: {error}"));
                }
                pause.await;
            }
            Err(error) => return Err(error),
            Ok(_) => break,
        }
    }
    if has_told {
        print_message(format_args!("quorate: {path} is current again"));
    }
    Ok(())
}

/// Runs the work, and prints when its consumer becomes stale, and when it is current again.
pub(crate) async fn reporting(
    path: &str,
    health: Health,
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    let report = async {
        let _ = timeout(START_PATIENCE, health.states().wait_for(Option::is_none)).await;
        loop {
            let error = stale_for(&health, |_| true).await;
            print_message(format_args!("quorate: {path} is not current, trying again: {error}"));
            if health.states().wait_for(Option::is_none).await.is_err() {
                return pending().await;
            }
            print_message(format_args!("quorate: {path} is current again"));
        }
    };
    // Only a new process can get another token in its environment.
    let is_final = |error: &Error| error.reason_name() == "TOKEN_EXPIRED" && env::var_os(TOKEN_VARIABLE).is_some();
    tokio::select! {
        biased;
        result = work => result,
        error = stale_for(&health, is_final) => Err(error.into()),
        never = report => never,
    }
}

/// Waits until the consumer is stale for such a reason.
pub(crate) async fn stale_for(health: &Health, is_such: impl Fn(&Error) -> bool) -> Error {
    let mut states = health.states();
    let found = states.wait_for(|stale| stale.as_ref().is_some_and(|stale| is_such(&stale.error)));
    let found = found.await.ok().and_then(|stale| stale.clone());
    match found {
        Some(stale) => stale.error,
        None => pending().await,
    }
}
