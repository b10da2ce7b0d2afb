//! Uses the crate `zookeeper-client`: znodes, watches, multi, ACLs, its lock, and a broken connection. The arguments
//! are ADDRESS BREAKER: a connection to BREAKER breaks all connections to ADDRESS.

use std::error::Error;
use std::time::Duration;

use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use zookeeper_client::{
    Acl, Acls, AddWatchMode, AuthId, Client, CreateMode, LockPrefix, Permission, SessionState, StateWatcher,
};

const TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().collect();
    let connect = async || Client::connector().with_session_timeout(TIMEOUT).connect(&arguments[1]).await;
    let client = connect().await?;
    let other = connect().await?;
    znodes(&client, &other).await?;
    multis(&client).await?;
    acls(&client, &other).await?;
    broken_connection(&client, &arguments[2]).await?;
    locks(&client, &other).await?;
    println!("done");
    Ok(())
}

async fn znodes(client: &Client, other: &Client) -> Result<(), Box<dyn Error>> {
    let open = CreateMode::Persistent.with_acls(Acls::anyone_all());
    let (stat, _) = client.create("/rust", b"one", &open).await?;
    println!("created {} {} {}", stat.version, stat.data_length, stat.czxid == stat.mzxid);
    let (_, sequence) =
        client.create("/rust/s-", b"", &CreateMode::PersistentSequential.with_acls(Acls::anyone_all())).await?;
    println!("sequence {sequence}");
    client.create("/rust/container", b"", &CreateMode::Container.with_acls(Acls::anyone_all())).await?;
    client.create("/rust/ttl", b"", &open.clone().with_ttl(TIMEOUT * 1000)).await?;
    println!("again: {:?}", client.create("/rust", b"", &open).await.err());
    let (data, stat, changes) = client.get_and_watch_data("/rust").await?;
    println!("{data:?} {} {}", stat.cversion, stat.num_children);
    let (mut children, _, child_changes) = client.get_and_watch_children("/rust").await?;
    children.sort();
    println!("{children:?}");
    let (stat, existence) = client.check_and_watch_stat("/rust/later").await?;
    println!("missing: {}", stat.is_none());
    let mut recursive = client.watch("/rust", AddWatchMode::PersistentRecursive).await?;
    println!("set {}", other.set_data("/rust", b"two", Some(0)).await?.version);
    println!("again: {:?}", other.set_data("/rust", b"two", Some(0)).await.err());
    let event = changes.changed().await;
    println!("{:?} {}", event.event_type, event.path);
    other.create("/rust/later", b"", &open).await?;
    let events = [
        child_changes.changed().await,
        existence.changed().await,
        recursive.changed().await,
        recursive.changed().await,
    ];
    for event in events {
        println!("{:?} {}", event.event_type, event.path);
    }
    drop(recursive);
    println!("not empty: {:?}", client.delete("/rust", None).await.err());
    println!("descendants {}", client.count_descendants_number("/rust").await?);
    client.sync("/rust").await?;
    Ok(())
}

async fn multis(client: &Client) -> Result<(), Box<dyn Error>> {
    let open = CreateMode::Persistent.with_acls(Acls::anyone_all());
    let mut writer = client.new_multi_writer();
    writer.add_check_version("/rust", 1)?;
    writer.add_create("/rust/m", b"x", &open)?;
    writer.add_set_data("/rust/m", b"y", Some(0))?;
    writer.add_delete("/rust/m", Some(1))?;
    println!("multi: {} results", writer.commit().await?.len());
    writer.add_create("/rust/m", b"x", &open)?;
    writer.add_delete("/nothing", None)?;
    println!("failed multi: {:?}", writer.commit().await.err());
    let mut reader = client.new_multi_reader();
    reader.add_get_data("/rust")?;
    reader.add_get_data("/nothing")?;
    reader.add_get_children("/rust/ttl")?;
    println!("reads: {} results", reader.commit().await?.len());
    Ok(())
}

async fn acls(client: &Client, other: &Client) -> Result<(), Box<dyn Error>> {
    client.auth("digest", b"user:password").await?;
    let users = client.list_auth_users().await?;
    println!("{} users, {:?}", users.len(), users.iter().find(|user| user.scheme() == "digest"));
    client.create("/rust/mine", b"secret", &CreateMode::Persistent.with_acls(Acls::creator_all())).await?;
    println!("another client: {:?}", other.get_data("/rust/mine").await.err());
    println!("{:?}", client.get_acl("/rust/mine").await?.0);
    let readable = [Acl::new(Permission::READ, AuthId::anyone())];
    println!("aversion {}", client.set_acl("/rust/mine", &readable, Some(0)).await?.aversion);
    println!("{:?}", other.get_data("/rust/mine").await?.0);
    Ok(())
}

/// A `StateWatcher` keeps only the latest state, so a quick reconnection hides `Disconnected`. It reports only changes,
/// so `SyncConnected` alone shows that there is a new connection.
async fn wait_for_reconnection(mut states: StateWatcher) -> Result<(), Box<dyn Error>> {
    loop {
        match states.changed().await {
            SessionState::Disconnected => {}
            SessionState::SyncConnected => return Ok(()),
            state => return Err(format!("the session was not resumed: {state}").into()),
        }
    }
}

async fn broken_connection(client: &Client, breaker: &str) -> Result<(), Box<dyn Error>> {
    client.create("/rust/here", b"", &CreateMode::Ephemeral.with_acls(Acls::anyone_all())).await?;
    let (_, _, watcher) = client.get_and_watch_data("/rust").await?;
    let states = client.state_watcher();
    // The proxy closes this connection after it has broken all connections to ADDRESS.
    TcpStream::connect(breaker).await?.read_u8().await.expect_err("unexpected data from BREAKER");
    wait_for_reconnection(states).await?;
    let stat = client.check_stat("/rust/here").await?.ok_or("the ephemeral znode was deleted")?;
    println!("owned by the session: {}", stat.ephemeral_owner == client.session_id().0);
    println!("set {}", client.set_data("/rust", b"three", None).await?.version);
    let event = watcher.changed().await;
    println!("{:?} {}", event.event_type, event.path);
    Ok(())
}

/// Two clients hold a lock one after the other. The lock's znodes have the names that Curator uses.
async fn locks(client: &Client, other: &Client) -> Result<(), Box<dyn Error>> {
    let prefix = || LockPrefix::new_curator("/rust", "lock-");
    let first = client.lock(prefix()?, b"", Acls::anyone_all()).await?;
    let second = other.lock(prefix()?, b"", Acls::anyone_all());
    tokio::pin!(second);
    println!("both hold the lock: {}", tokio::time::timeout(Duration::from_millis(200), &mut second).await.is_ok());
    drop(first);
    let second = second.await?;
    println!("sequence number of the second: {:?}", second.lock_path().rsplit('-').next());
    Ok(())
}
