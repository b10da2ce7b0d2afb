//! `OtherApis`: the clients of a storm that use no library. They speak HTTP to the servers and to a separate gateway,
//! or ZooKeeper's protocol. Their requests go into the same journal as those of the library.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use http::StatusCode;
use quorate_tests::harness::{Ensemble, Gateway, PlainClient, RestClient, wait};
use tokio::task::JoinHandle;

use super::watchers::Txn;
use super::{FINISHED, REQUEST_TIMEOUT};

/// Number of clients for each of HTTP at the servers, HTTP at the gateway, and ZooKeeper's protocol.
const CLIENTS: usize = 3;

/// Pause before an event stream is opened at the next address.
const RESUME_PAUSE: Duration = Duration::from_millis(100);

/// The zxid, the index, the type and the path of an event.
type Change = (u64, u64, String, String);

pub(super) struct OtherApis {
    gateway: Gateway,
    event_streams: Vec<JoinHandle<Vec<Change>>>,
}

impl OtherApis {
    /// Starts the gateway, and two streams of all changes after the zxid `after`: at a server, and at the gateway.
    pub(super) fn start(ensemble: &Ensemble, after: u64) -> OtherApis {
        let servers = ensemble.grpc_addresses();
        let gateway = Gateway::start(&servers.iter().map(String::as_str).collect::<Vec<_>>(), &[]);
        let mut addresses = VecDeque::from(ensemble.addresses("http"));
        addresses.push_back(gateway.address().to_owned());
        let at_server = tokio::spawn(follow(addresses.clone(), after));
        addresses.rotate_right(1);
        let at_gateway = tokio::spawn(follow(addresses, after));
        OtherApis { gateway, event_streams: vec![at_server, at_gateway] }
    }

    pub(super) fn clients(&self, ensemble: &Ensemble) -> Vec<PlainClient> {
        let mut clients = Vec::new();
        for first in 0..CLIENTS {
            let addresses = |api| {
                let mut addresses = ensemble.addresses(api);
                addresses.rotate_left(first);
                addresses
            };
            clients.push(PlainClient::http(addresses("http"), REQUEST_TIMEOUT));
            clients.push(PlainClient::http(vec![self.gateway.address().to_owned()], REQUEST_TIMEOUT));
            clients.push(PlainClient::zookeeper(addresses("zookeeper"), REQUEST_TIMEOUT));
        }
        clients
    }

    /// Checks that the event streams have reported exactly these txns.
    pub(super) async fn check_events(self, txns: &BTreeMap<u64, Txn>) {
        let events = txns.values().flatten();
        let expected: Vec<Change> =
            events.map(|it| (it.zxid, it.index.into(), it.kind.as_str().to_owned(), it.path.clone())).collect();
        for stream in self.event_streams {
            let changes = wait::on("an event stream", stream).await.unwrap();
            let difference = changes.iter().zip(&expected).find(|(change, expected)| change != expected);
            assert_eq!((difference, changes.len()), (None, expected.len()), "an event stream differs from the watches");
        }
    }
}

/// Returns all changes up to the creation of [`FINISHED`]. When a stream ends, it is resumed at the next address.
async fn follow(mut addresses: VecDeque<String>, after: u64) -> Vec<Change> {
    let mut changes = Vec::new();
    let mut position = format!("{after:#x}");
    loop {
        let target = format!("/v1/watch?path=/&recursive=true&from={position}");
        match RestClient::new(&addresses[0]).events(&target, None).await {
            Ok(mut stream) => {
                while let Ok(Some(event)) = stream.next().await {
                    if !event.id.is_empty() {
                        position.clone_from(&event.id);
                    }
                    if !matches!(event.event.as_str(), "created" | "changed" | "deleted") {
                        assert!(!event.data.contains("INTERNAL") && event.event != "reset", "{event:?}");
                        continue;
                    }
                    let document = event.json();
                    let zxid = u64::from_str_radix(&document["zxid"].as_str().unwrap()[2..], 16).unwrap();
                    let path = document["path"].as_str().unwrap();
                    changes.push((zxid, document["index"].as_u64().unwrap(), event.event, path.to_owned()));
                    if path == FINISHED {
                        return changes;
                    }
                }
            }
            // A server that has received a snapshot has no history before it.
            Err(error) => assert!(matches!(error.status(), None | Some(StatusCode::GONE)), "{error}"),
        }
        addresses.rotate_left(1);
        tokio::time::sleep(RESUME_PAUSE).await;
    }
}
