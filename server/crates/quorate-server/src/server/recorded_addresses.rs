//! Addresses that the next start may not find otherwise: of members that the settings no longer list, and of host names
//! while no name server answers. The same record has the features of the members, which may be down at the next start.
//!
//! A server that is removed from the settings remains a member until the ensemble has adopted the change, and may lead
//! until then. And data that is set aside shows by this record whether other servers had it, too. So the record follows
//! the members.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use quorate_peers::{LastAddresses, LastFeatures, LastMembers};
use quorate_storage::{layout, replace_record};
use quorate_types::{Features, IncarnationId, ServerId};
use quorate_zab::RememberedFeatures;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

/// Name of the record in the data directory.
const FILE: &str = layout::PEER_ADDRESSES;

/// The key of the remembered features. It stands among the addresses.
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

/// The recorded values, whose changes are recorded, too.
pub(super) struct Recorded {
    pub(super) members: LastMembers,
    pub(super) names: LastAddresses,
    pub(super) features: LastFeatures,
}

/// Returns the members with their peer addresses, as the last run in this directory knew them.
pub(super) fn members(data_dir: &Path) -> BTreeMap<ServerId, String> {
    let with_id = |(key, address): (String, String)| Some((ServerId(key.parse().ok()?), address));
    read(data_dir).peers.into_iter().filter_map(with_id).collect()
}

/// Returns the recorded values, and a task that records their changes.
pub(super) fn follow(data_dir: PathBuf) -> (Recorded, impl Future<Output = ()>) {
    let Record { peers, names } = read(&data_dir);
    let recorded = Recorded {
        members: watch::Sender::new(members(&data_dir)),
        names: watch::Sender::new(names),
        features: watch::Sender::new(peers.get(FEATURES).and_then(|text| parse_features(text))),
    };
    let mut members = recorded.members.subscribe();
    let mut names = recorded.names.subscribe();
    let mut features = recorded.features.subscribe();
    let recording = async move {
        while let Ok(()) = tokio::select! {
            next = members.changed() => next,
            next = names.changed() => next,
            next = features.changed() => next,
        } {
            let mut record = Record { peers: BTreeMap::new(), names: names.borrow_and_update().clone() };
            for (server, address) in &*members.borrow_and_update() {
                record.peers.insert(server.to_string(), address.clone());
            }
            if let Some(features) = &*features.borrow_and_update() {
                record.peers.insert(FEATURES.to_owned(), format_features(features));
            }
            let data_dir = data_dir.clone();
            // A panic is logged, and the next change is recorded again.
            let _ = tokio::task::spawn_blocking(move || write(&data_dir, &record)).await;
        }
    };
    (recorded, recording)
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

fn write(data_dir: &Path, record: &Record) {
    let replace = |text: String| replace_record(&data_dir.join(FILE), text.as_bytes());
    if *record != read(data_dir)
        && let Err(error) = toml::to_string(record).map_err(io::Error::other).and_then(replace)
    {
        tracing::warn!(%error, "cannot record the addresses and features of the other servers in the data directory");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a server that makes these changes, and returns what the next start finds.
    async fn run(data_dir: &Path, change: impl FnOnce(&Recorded)) -> Recorded {
        let (recorded, recording) = follow(data_dir.to_owned());
        change(&recorded);
        // The task never ends while the values can change.
        let _ = tokio::time::timeout(std::time::Duration::from_secs(3_600), recording).await;
        follow(data_dir.to_owned()).0
    }

    fn addresses(ids: &[u8]) -> BTreeMap<ServerId, String> {
        ids.iter().map(|id| (ServerId(*id), format!("host:{id}"))).collect()
    }

    fn remembered(members: &[u8], incarnation_id: Option<IncarnationId>) -> Option<RememberedFeatures> {
        let members = members.iter().copied().map(ServerId).collect();
        Some(RememberedFeatures { features: Features::ALL, members, incarnation_id })
    }

    #[tokio::test(start_paused = true)]
    async fn addresses_of_names_outlast_starts_with_other_members() {
        let dir = tempfile::tempdir().unwrap();
        let names = BTreeMap::from([("host:2".to_owned(), SocketAddr::from(([192, 0, 2, 2], 2)))]);
        run(dir.path(), |last| drop(last.names.send_replace(names.clone()))).await;
        let found = run(dir.path(), |last| drop(last.members.send_replace(addresses(&[3])))).await;
        assert_eq!(*found.names.borrow(), names);
    }

    #[tokio::test(start_paused = true)]
    async fn features_outlast_starts_until_they_are_forgotten() {
        let dir = tempfile::tempdir().unwrap();
        for features in [remembered(&[2, 255], Some(IncarnationId(u64::MAX))), remembered(&[], None), None] {
            run(dir.path(), |last| drop(last.features.send_replace(features.clone()))).await;
            let found = run(dir.path(), |last| drop(last.members.send_replace(addresses(&[3])))).await;
            assert_eq!(*found.features.borrow(), features);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn address_is_recorded_until_the_server_is_no_member() {
        let dir = tempfile::tempdir().unwrap();
        for ids in [&[1, 2, 3][..], &[1, 2]] {
            run(dir.path(), |last| drop(last.members.send_replace(addresses(ids)))).await;
            assert_eq!(members(dir.path()), addresses(ids));
        }
        fs::write(dir.path().join(FILE), "peers = 7").unwrap();
        assert_eq!(members(dir.path()), addresses(&[]));
    }
}
