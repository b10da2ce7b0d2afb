//! Detects changes of the member list in a `zoo.cfg` with `reconfigEnabled=false`. The server announces a changed list
//! to the ensemble, which adopts the list once a majority of the servers has announced it.
//!
//! The first start only records the list, because the previous list is unknown.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use quorate_storage::{layout, replace_record};
use quorate_types::{Member, MemberRole, Members, ServerId, Zxid};
use serde::{Deserialize, Serialize};

use crate::config::recover_command;

/// Name of the record in the data directory.
const FILE: &str = layout::MEMBER_LIST;

/// Content of the record.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Record {
    /// Version of the configuration that the list replaces; `None` if the list has not changed since the first start.
    #[serde(skip_serializing_if = "Option::is_none")]
    replaces: Option<String>,
    /// `participant` or `observer`, by server id.
    servers: BTreeMap<String, String>,
}

/// Compares the `listed` members of the configuration file with the list that the last start recorded, and records the
/// new list. Returns a changed list, with the version of the configuration to replace. Returns `None` once the
/// ensemble's `current` configuration has another version.
pub(super) fn detect_change(
    data_dir: &Path,
    listed: &Members,
    current: Option<&Members>,
) -> io::Result<Option<Members>> {
    let current_version = current.map_or(Zxid::ZERO, |members| members.version);
    let servers = servers(listed);
    let replaces = match read(data_dir)? {
        Some(before) if before.servers == servers => before.replaces,
        Some(before) => {
            tracing::warn!(before = ?before.servers, now = ?servers, "member list changed in the configuration file");
            warn_of_missing_majority(data_dir, listed, current);
            let replaces = Some(current_version.to_string());
            write(data_dir, &Record { replaces: replaces.clone(), servers })?;
            replaces
        }
        None => {
            // The data of a standalone server names only this server. The ensemble adds the other members by itself.
            let others = current.filter(|members| members.version != Zxid::ZERO || members.servers.len() > 1);
            if let Some(members) = others.map(self::servers).filter(|members| *members != servers) {
                tracing::warn!(
                    file = ?servers,
                    ensemble = ?members,
                    "member list of the configuration file differs from the ensemble's members, which do not change: \
                     correct the file, or change the members with `quorate reconfig`"
                );
            }
            write(data_dir, &Record { replaces: None, servers })?;
            None
        }
    };
    let replaces_current = replaces.as_deref() == Some(&current_version.to_string());
    Ok(replaces_current.then(|| Members { version: current_version, ..listed.clone() }))
}

/// The present members decide about every change, so the list cannot take effect without a majority of them.
fn warn_of_missing_majority(data_dir: &Path, listed: &Members, current: Option<&Members>) {
    let voters: Vec<ServerId> = current.into_iter().flat_map(Members::voters).collect();
    let removed: Vec<u8> = voters.iter().filter(|id| !listed.servers.contains_key(id)).map(|id| id.0).collect();
    if 2 * removed.len() >= voters.len() && !removed.is_empty() {
        tracing::warn!(
            ?removed,
            "the new list lacks half of the voters or more: some of them have to run until the ensemble has adopted the \
             list. If they are gone for good, stop all servers and run, on the host with the highest zxid: {}",
            recover_command(data_dir)
        );
    }
}

fn servers(members: &Members) -> BTreeMap<String, String> {
    let role = |member: &Member| match member.role {
        MemberRole::Participant => "participant".to_owned(),
        MemberRole::Observer => "observer".to_owned(),
    };
    members.servers.iter().map(|(server, member): (&ServerId, _)| (server.to_string(), role(member))).collect()
}

fn read(data_dir: &Path) -> io::Result<Option<Record>> {
    match fs::read_to_string(data_dir.join(FILE)) {
        Ok(text) => toml::from_str(&text).map(Some).map_err(|error| {
            let reason = error.message();
            io::Error::other(format!("invalid {FILE}: {reason}; delete this file, and the server creates it again"))
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn write(data_dir: &Path, record: &Record) -> io::Result<()> {
    let text = toml::to_string(record).map_err(io::Error::other)?;
    replace_record(&data_dir.join(FILE), text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(version: u64, servers: &[u8]) -> Members {
        Members { version: Zxid(version), ..Members::founding(servers.iter().map(|id| ServerId(*id))) }
    }

    #[test]
    fn announces_changed_list_until_configuration_changes() {
        let dir = tempfile::tempdir().unwrap();
        let check = |listed: &[u8], current: &Members, expected: Option<Members>| {
            assert_eq!(detect_change(dir.path(), &members(0, listed), Some(current)).unwrap(), expected);
        };
        let five = members(0, &[1, 2, 3, 4, 5]);
        let three = members(0, &[1, 2, 3]);
        check(&[1, 2, 3, 4, 5], &five, None);
        check(&[1, 2, 3], &five, Some(three.clone()));
        // The server restarts before a majority has announced the new list.
        check(&[1, 2, 3], &five, Some(three));
        // The ensemble has adopted the list, and later `reconfig` removes server 3.
        check(&[1, 2, 3], &members(7, &[1, 2, 3]), None);
        check(&[1, 2, 3], &members(9, &[1, 2]), None);
        check(&[1, 2, 3, 6], &members(9, &[1, 2]), Some(members(9, &[1, 2, 3, 6])));
    }

    #[test]
    fn first_start_only_records_the_list() {
        let dir = tempfile::tempdir().unwrap();
        let listed = members(0, &[1, 2]);
        let current = members(5, &[1, 2, 3]);
        assert_eq!(detect_change(dir.path(), &listed, Some(&current)).unwrap(), None);
        assert_eq!(detect_change(dir.path(), &listed, Some(&current)).unwrap(), None);
    }

    #[test]
    fn unreadable_record_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(FILE), "servers = 7").unwrap();
        let error = detect_change(dir.path(), &members(0, &[1]), None).unwrap_err().to_string();
        assert!(error.contains("invalid member-list.toml") && error.contains("delete this file"), "{error}");
    }
}
