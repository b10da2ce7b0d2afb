//! A tour of the client: configuration, a lock, service discovery and a watch. The README shows this program.
//!
//! Start a server with `quorate`, then: `cargo run -p quorate-client --example tour [HOST:PORT,..]`

use std::time::Duration;

use futures_util::TryStreamExt as _;
use quorate_client::recipes::{Configuration, Lock, Services};
use quorate_client::{Client, Error, WatchEvent, WatchKind};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let servers = std::env::args().nth(1).unwrap_or_else(|| "127.0.0.1:7181".to_owned());
    let client = Client::builder().addresses(servers.split(',')).build();

    client.create("/config/limit", "100").parents().await?;
    let before = client.get("/config/limit").await?;
    client.set("/config/limit", "200").mzxid(before.stat.mzxid).await?; // only if it has not changed since

    // A copy in memory, which follows all changes.
    let limit = Configuration::<i64>::start(&client, "/config/limit");
    limit.ready().await?;
    println!("the limit is {}", limit.get().unwrap_or_default());

    // A lock ends with its session. The check lets the write succeed only while the lock is held.
    let session = client.open_session(Duration::from_secs(10)).await?;
    let guard = Lock::new(&session, "/locks/report").acquire().await?;
    session.multi().add(guard.fence().check()).add(session.create("/config/color", "red")).await?;
    println!("wrote the color under the lock");
    guard.release().await?;
    session.close().await?;

    let services = Services::new(&client, "/services");
    let registration = services.register("search", "host-7", "10.0.0.7:80", Duration::from_secs(10));
    registration.present().await?;
    let search = services.follow("search");
    search.ready().await?;
    if let Some(instance) = search.round_robin() {
        println!("search is at {}", String::from_utf8_lossy(instance.data.as_deref().unwrap_or_default()));
    }
    registration.close().await;

    // Continues without gaps when servers fail.
    let mut watch = client.watch("/config").kind(WatchKind::Recursive).send_initial().start();
    while let Some(item) = watch.try_next().await? {
        match item {
            WatchEvent::Events(events) => {
                for event in events {
                    println!("{:?} {}", event.kind, event.path);
                }
            }
            WatchEvent::Synced { .. } => {
                println!("Synced"); // the present state is complete, and changes would follow
                break;
            }
            _ => {}
        }
    }
    client.delete("/config").recursive(100).await?;
    Ok(())
}
