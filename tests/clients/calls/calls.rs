//! Measures Rust clients for `tests/clients/bench`, which describes the arguments and the input.

use std::error::Error;
use std::time::Duration;

use futures_util::future::try_join_all;
use rustix::time::{ClockId, clock_gettime};

const DATA: &[u8] = &[b'x'; 100];

enum Client {
    Quorate(quorate_client::Client),
    ZooKeeper(zookeeper_client::Client),
}

impl Client {
    async fn call(&self, is_get: bool, path: &str) -> Result<(), Box<dyn Error>> {
        match (self, is_get) {
            (Client::Quorate(client), true) => _ = client.get(path).await?,
            (Client::Quorate(client), false) => _ = client.set(path, DATA).await?,
            (Client::ZooKeeper(client), true) => _ = client.get_data(path).await?,
            (Client::ZooKeeper(client), false) => _ = client.set_data(path, DATA, None).await?,
        }
        Ok(())
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, name, address, path] = &arguments[..] else { return Err("usage: calls CLIENT ADDRESS PATH".into()) };
    let client = match name.as_str() {
        "quorate" => Client::Quorate(quorate_client::Client::builder().addresses([address]).build()),
        _ => Client::ZooKeeper(zookeeper_client::Client::connect(address).await?),
    };
    // On another thread, so that the session stays alive while this program waits for its input.
    while let Some(line) = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await?.transpose()? {
        let words: Vec<&str> = line.split(' ').collect();
        let [operation, workers, count] = words[..] else { return Err("expected: OPERATION WORKERS COUNT".into()) };
        let workers: u32 = workers.parse()?;
        let count: u32 = count.parse()?;
        let work = async || {
            for _ in 0..count / workers {
                client.call(operation == "get", path).await?;
            }
            Ok::<(), Box<dyn Error>>(())
        };
        let start = cpu_time()?;
        try_join_all((0..workers).map(|_| work())).await?;
        println!("{}", (cpu_time()? - start).as_secs_f64() * 1e6 / f64::from(count));
    }
    Ok(())
}

/// Returns the user and system time of this process.
fn cpu_time() -> Result<Duration, Box<dyn Error>> {
    Ok(clock_gettime(ClockId::ProcessCPUTime).try_into()?)
}
