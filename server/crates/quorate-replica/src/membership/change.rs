//! Applies a requested change to the members of the ensemble.

use alloc::collections::BTreeMap;
use alloc::format;

use quorate_types::{Code, Error, Member, Members, MembersChange, NewMember, ServerId};

use crate::config::Config;

/// Returns the members after a change.
///
/// # Errors
/// The change contradicts itself, or adds a server without an address.
pub(super) fn apply_change(present: &Members, change: &MembersChange) -> Result<BTreeMap<ServerId, Member>, Error> {
    let mut servers = present.servers.clone();
    let updated = match change {
        MembersChange::Replace(replacement) => {
            servers.retain(|server, _| replacement.contains_key(server));
            replacement
        }
        MembersChange::Incremental { add, remove } => {
            if let Some(server) = remove.iter().find(|server| add.contains_key(server)) {
                let detail = format!("server {server} is both added and removed; name it only once");
                return Err(Error::new(Code::BadArguments, detail));
            }
            servers.retain(|server, _| !remove.contains(server));
            add
        }
    };
    for (server, NewMember { role, address }) in updated {
        let address = match (address, servers.get(server)) {
            (Some(address), _) => address.clone(),
            (None, Some(member)) => member.address.clone(),
            (None, None) => {
                let detail = format!("the ensemble has no server {server}; to add it, specify its address");
                return Err(Error::new(Code::NoServer, detail));
            }
        };
        servers.insert(*server, Member { role: *role, address });
    }
    Ok(servers)
}

/// Returns the members after a change that a client has requested.
///
/// # Errors
/// See [`apply_change`]. Also if the change gives two servers the same address: the server that listens there would
/// receive the connections for both.
pub(super) fn apply_request(
    present: &Members,
    change: &MembersChange,
    config: &Config,
) -> Result<BTreeMap<ServerId, Member>, Error> {
    let servers = apply_change(present, change)?;
    let peer_address = |server: ServerId, member: &Member| {
        (config.peer_address)(&member.address).or_else(|| config.addresses.get(&server).cloned())
    };
    for (&server, member) in &servers {
        if present.servers.get(&server).is_some_and(|before| before.address == member.address) {
            continue;
        }
        let Some(address) = peer_address(server, member) else { continue };
        let has_same = |&(&other, member): &(&ServerId, &Member)| {
            other != server && peer_address(other, member).as_ref() == Some(&address)
        };
        if let Some((other, _)) = servers.iter().find(has_same) {
            let detail = format!("servers {server} and {other} have the same address, {address}: each needs its own");
            return Err(Error::new(Code::BadArguments, detail));
        }
    }
    Ok(servers)
}

/// Whether a change neither adds, updates nor removes a server.
pub(super) fn is_empty(change: &MembersChange) -> bool {
    matches!(change, MembersChange::Incremental { add, remove } if add.is_empty() && remove.is_empty())
}

pub(super) fn in_progress() -> Error {
    Error::new(Code::ReconfigInProgress, "another reconfiguration is in progress; try again when it is complete")
}
