//! Locks: exclusive, or shared between readers. Each holder has a fencing token, which is greater than those of earlier
//! holders.
//!
//! Start a server with `quorate`, then: `cargo run -p quorate-client --example locks [HOST:PORT,..]`

use std::time::Duration;

use futures_util::future::try_join_all;
use quorate_client::recipes::{Guard, Lock, RwLock};
use quorate_client::{Client, Error, Session};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let servers = std::env::args().nth(1).unwrap_or_else(|| "127.0.0.1:7181".to_owned());
    let client = Client::builder().addresses(servers.split(',')).build();
    // In practice, each session belongs to another process. When the process fails, its locks are released.
    let sessions = try_join_all((0..3).map(|_| client.open_session(Duration::from_secs(10)))).await?;

    let account = "/examples/locks/account";
    client.create(account, "0").parents().await?;
    try_join_all(sessions.iter().map(|session| deposit(session, account))).await?;
    let sum = client.get(account).await?.data.unwrap_or_default();
    println!("three deposits of 10 make {}", String::from_utf8_lossy(&sum));
    client.delete(account).await?;

    // Readers share the lock; a writer waits for them.
    let catalogue: Vec<RwLock> =
        sessions.iter().map(|session| RwLock::new(session, "/examples/locks/catalogue")).collect();
    let readers: Vec<Guard> = try_join_all(catalogue[..2].iter().map(RwLock::read)).await?;
    println!("{} readers hold the lock", readers.len());
    let waiting = tokio::time::timeout(Duration::from_millis(200), catalogue[2].write()).await;
    println!("a writer waits: {}", waiting.is_err());
    try_join_all(readers.into_iter().map(Guard::release)).await?;
    let writing = catalogue[2].write().await?;
    println!("the writer holds the lock");
    writing.release().await
}

/// Reads and writes the balance. Without the lock, concurrent deposits would be lost.
async fn deposit(session: &Session, account: &str) -> Result<(), Error> {
    let guard = Lock::new(session, "/examples/locks/account-lock").acquire().await?;
    let before = session.get(account).await?.data.unwrap_or_default();
    let sum: i64 = String::from_utf8_lossy(&before).parse().unwrap_or_default();
    tokio::time::sleep(Duration::from_millis(20)).await;
    // The multi writes only if this session still holds the lock, which it can lose while this process is suspended.
    let write = session.multi().add(guard.fence().check()).add(session.set(account, (sum + 10).to_string()));
    write.await?;
    guard.release().await
}
