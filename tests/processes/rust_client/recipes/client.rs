//! A client in a process of its own, which tests can pause. It acquires a lock again and again, and prints the changes
//! that it would make to a resource protected by the lock.
//!
//! `recipes-client ADDRESSES PATH careful|careless`: the careless client makes a last change after it has lost the lock.
//! Without arguments, it prints who it is with the settings of its environment.

use std::error::Error;
use std::io::{self, Write as _};
use std::time::Duration;

use quorate_client::recipes::Lock;
use quorate_client::{Client, Session};

/// Session timeout, short enough for a test.
const SESSION_TIMEOUT: Duration = Duration::from_secs(1);

/// Time between changes.
const PAUSE: Duration = Duration::from_millis(5);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments.is_empty() {
        return Ok(print_line(&format!("{:?}", Client::from_env()?.who_am_i().await?.identities))?);
    }
    let [addresses, path, mode] = &arguments[..] else { return Err("ADDRESSES PATH careful|careless".into()) };
    let client = Client::builder().addresses(addresses.split(',')).build();
    loop {
        let session = client.open_session(SESSION_TIMEOUT).await?;
        match use_lock(&session, path, mode == "careful").await {
            Ok(()) => return Ok(()),
            Err(error) => print_line(&format!("lost {}", error.reason()))?,
        }
    }
}

/// Acquires the lock and prints changes until it is lost. Returns `Ok` when the test has ended.
async fn use_lock(session: &Session, path: &str, is_careful: bool) -> Result<(), quorate_client::Error> {
    let guard = Lock::new(session, path).acquire().await?;
    loop {
        let is_held = guard.is_held();
        // Printing fails when the test has ended.
        if (is_held || !is_careful) && print_line(&format!("change {}", guard.token())).is_err() {
            return Ok(());
        }
        if !is_held {
            return Err(guard.lost().await);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn print_line(line: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "{line}")?;
    out.flush()
}
