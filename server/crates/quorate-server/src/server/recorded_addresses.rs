//! Addresses that the next start may not find otherwise: of members that the settings no longer list, and of host names
//! while no name server answers. The same record has the features of the members, which may be down at the next start.
//!
//! A server that is removed from the settings remains a member until the ensemble has adopted the change, and may lead
//! until then. So each start records the addresses of all members for the next one.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use quorate_peers::{LastAddresses, LastFeatures};
use quorate_proto::peer::v1::MemberAddress;
use quorate_storage::{layout, replace_record};
use quorate_types::{Features, IncarnationId, ServerId};
use quorate_zab::RememberedFeatures;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

/// Name of the record in the data directory.
const FILE: &str = layout::PEER_ADDRESSES;

/// The key of the remembered features. It is among the addresses because earlier releases write those anew at each
/// start. So a return to such a release erases the features: the other members may have gone back, too.
const FEATURES: &str = "features";

/// Content of the record.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Record {
    /// `host:port` by server id, and [`FEATURES`].
    peers: BTreeMap<String, String>,
    /// The address at which each `host:port` last answered.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    names: BTreeMap<String, SocketAddr>,
}

/// Returns the recorded addresses of the `members` that are missing in `known`, and records all addresses.
pub(super) fn update(
    data_dir: &Path,
    known: &BTreeMap<ServerId, MemberAddress>,
    members: impl Iterator<Item = ServerId>,
) -> BTreeMap<ServerId, String> {
    let before = read(data_dir);
    let recorded = |server: ServerId| Some((server, before.peers.get(&server.to_string())?.clone()));
    let missing: BTreeMap<_, _> = members.filter(|server| !known.contains_key(server)).filter_map(recorded).collect();
    let known = known.iter().map(|(server, address)| (server, &address.peer));
    let peers = known.chain(&missing).map(|(server, peer)| (server.to_string(), peer.clone()));
    let peers = peers.chain(before.peers.clone().remove_entry(FEATURES)).collect();
    write(data_dir, &before, &Record { peers, names: before.names.clone() });
    missing
}

/// Returns the recorded addresses of host names, the recorded features, and a task that records their changes.
pub(super) fn follow(data_dir: PathBuf) -> (LastAddresses, LastFeatures, impl Future<Output = ()>) {
    let Record { peers, names } = read(&data_dir);
    let (last_addresses, mut names) = watch::channel(names);
    let (last_features, mut features) = watch::channel(peers.get(FEATURES).and_then(|text| parse_features(text)));
    let recording = async move {
        while let Ok(()) = tokio::select! { next = names.changed() => next, next = features.changed() => next } {
            let (data_dir, names) = (data_dir.clone(), names.borrow_and_update().clone());
            let features = features.borrow_and_update().as_ref().map(format_features);
            let record = move || {
                let before = read(&data_dir);
                let addresses = before.peers.clone().into_iter().filter(|(key, _)| key != FEATURES);
                let peers = addresses.chain(features.map(|text| (FEATURES.to_owned(), text))).collect();
                write(&data_dir, &before, &Record { peers, names });
            };
            // A panic is logged, and the next change is recorded again.
            let _ = tokio::task::spawn_blocking(record).await;
        }
    };
    (last_addresses, last_features, recording)
}

/// The format is `FEATURES/MEMBER,../INCARNATION`, in decimal. The last part is empty for a history without an id.
fn format_features(RememberedFeatures { features, members, incarnation_id }: &RememberedFeatures) -> String {
    let members: Vec<String> = members.iter().map(ServerId::to_string).collect();
    format!(
        "{}/{}/{}",
        features.bits(),
        members.join(","),
        incarnation_id.map(|id| id.0.to_string()).unwrap_or_default()
    )
}

fn parse_features(text: &str) -> Option<RememberedFeatures> {
    let [features, members, incarnation_id] = text.split('/').collect::<Vec<_>>()[..] else { return None };
    Some(RememberedFeatures {
        features: Features::from_bits_retain(features.parse().ok()?),
        members: members.split(',').filter_map(|id| id.parse().ok().map(ServerId)).collect(),
        incarnation_id: incarnation_id.parse().ok().map(IncarnationId),
    })
}

/// Returns the record; an empty one if it is missing or damaged.
fn read(data_dir: &Path) -> Record {
    let text = fs::read_to_string(data_dir.join(FILE)).unwrap_or_default();
    toml::from_str(&text).unwrap_or_default()
}

fn write(data_dir: &Path, before: &Record, record: &Record) {
    let replace = |text: String| replace_record(&data_dir.join(FILE), text.as_bytes());
    if record != before
        && let Err(error) = toml::to_string(record).map_err(io::Error::other).and_then(replace)
    {
        tracing::warn!(%error, "cannot record the addresses and features of the other servers in the data directory");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn addresses_of_names_outlast_starts_with_other_members() {
        let dir = tempfile::tempdir().unwrap();
        let names = BTreeMap::from([("host:2".to_owned(), SocketAddr::from(([192, 0, 2, 2], 2)))]);
        let (last, _features, recording) = follow(dir.path().to_owned());
        last.send_replace(names.clone());
        drop(last);
        recording.await;
        update(dir.path(), &[(ServerId(3), MemberAddress::default())].into(), [].into_iter());
        assert_eq!(*follow(dir.path().to_owned()).0.borrow(), names);
    }

    #[tokio::test]
    async fn features_outlast_starts_until_they_are_forgotten() {
        let dir = tempfile::tempdir().unwrap();
        let remembered = |members: &[u8], incarnation_id| {
            let members = members.iter().copied().map(ServerId).collect();
            Some(RememberedFeatures { features: Features::ALL, members, incarnation_id })
        };
        for features in [remembered(&[2, 255], Some(IncarnationId(u64::MAX))), remembered(&[], None), None] {
            let (_addresses, last, recording) = follow(dir.path().to_owned());
            last.send_replace(features.clone());
            drop(last);
            recording.await;
            update(dir.path(), &[(ServerId(3), MemberAddress::default())].into(), [].into_iter());
            assert_eq!(*follow(dir.path().to_owned()).1.borrow(), features);
        }
    }

    #[test]
    fn address_is_recorded_until_the_server_is_no_member() {
        let dir = tempfile::tempdir().unwrap();
        let start = |listed: &[u8], members: &[u8]| -> Vec<(u8, String)> {
            let address = |id: u8| MemberAddress { peer: format!("host:{id}"), ..MemberAddress::default() };
            let known = listed.iter().map(|id| (ServerId(*id), address(*id))).collect();
            let recorded = update(dir.path(), &known, members.iter().map(|id| ServerId(*id)));
            recorded.into_iter().map(|(server, peer)| (server.0, peer)).collect()
        };
        assert_eq!(start(&[1, 2, 3], &[1, 2, 3]), []);
        for _ in 0..2 {
            assert_eq!(start(&[1, 2], &[1, 2, 3]), [(3, "host:3".to_owned())]);
        }
        assert_eq!(start(&[1, 2], &[1, 2]), []);
        assert_eq!(start(&[1, 2], &[1, 2, 3]), []);
        fs::write(dir.path().join(FILE), "peers = 7").unwrap();
        assert_eq!(start(&[1, 2], &[1, 2, 3]), []);
    }
}
