//! `AddressBook`: the known addresses of all members.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message as _;
use quorate_proto::peer::v1::MemberAddress;
use quorate_types::ServerId;
use quorate_zab::Member;

/// Addresses, each `host:port`. Names are resolved for each connection attempt.
#[derive(Debug)]
pub(super) struct AddressBook {
    own_id: ServerId,
    /// Addresses from the settings of this server, or for servers missing there from `/zookeeper/config`. They apply to
    /// members without an address in the replicated configuration, and are tried last for the other members.
    from_settings: BTreeMap<ServerId, MemberAddress>,
    /// Addresses in the replicated configuration.
    members: BTreeMap<ServerId, Option<MemberAddress>>,
    /// Previous peer addresses, the newest last. A server still listens at its previous address for some time.
    former: BTreeMap<ServerId, Vec<String>>,
}

/// Maximum number of previous addresses of a server.
const FORMER_ADDRESSES_MAX: usize = 2;

impl AddressBook {
    /// `recorded` has peer addresses of servers that the settings no longer list.
    pub(super) fn new(
        own_id: ServerId,
        from_settings: BTreeMap<ServerId, MemberAddress>,
        recorded: BTreeMap<ServerId, String>,
    ) -> AddressBook {
        let former = recorded.into_iter().map(|(server, address)| (server, vec![address])).collect();
        AddressBook { own_id, from_settings, members: BTreeMap::new(), former }
    }

    /// Adds addresses for servers that have none in `from_settings`.
    pub(super) fn add_missing(&mut self, addresses: BTreeMap<ServerId, MemberAddress>) {
        for (server, address) in addresses {
            self.from_settings.entry(server).or_insert(address);
        }
    }

    /// Sets the members of the replicated configuration.
    pub(super) fn set_members(&mut self, members: &BTreeMap<ServerId, Member>) {
        let address = |(server, member): (&ServerId, &Member)| (*server, member_address(&member.address));
        let before = std::mem::take(&mut self.members);
        self.members = members.iter().map(address).collect();
        for (server, address) in before.into_iter().filter_map(|(server, address)| Some((server, address?.peer))) {
            if self.newest(server).is_none_or(|newest| newest.peer != address) {
                let former = self.former.entry(server).or_default();
                former.retain(|earlier| *earlier != address);
                former.push(address);
                let too_many = former.len().saturating_sub(FORMER_ADDRESSES_MAX);
                former.drain(..too_many);
            }
        }
    }

    /// Returns all other members.
    pub(super) fn others(&self) -> impl Iterator<Item = ServerId> + '_ {
        self.members.keys().copied().filter(|server| *server != self.own_id)
    }

    /// Returns the address in the replicated configuration, or else the one from the settings.
    pub(super) fn newest(&self, server: ServerId) -> Option<&MemberAddress> {
        let replicated = self.members.get(&server).and_then(Option::as_ref);
        replicated.or_else(|| self.from_settings.get(&server))
    }

    /// Returns the possible peer addresses of a server, the likeliest first: the newest, the previous ones, and the one
    /// from the settings, which an operator may have corrected after the server moved to another host.
    pub(super) fn candidates(&self, server: ServerId) -> Vec<String> {
        let newest = self.newest(server).into_iter().map(|address| &address.peer);
        let former = self.former.get(&server).into_iter().flatten().rev();
        let configured = self.from_settings.get(&server).into_iter().map(|address| &address.peer);
        let mut candidates: Vec<String> = Vec::new();
        for address in newest.chain(former).chain(configured) {
            if !candidates.contains(address) {
                candidates.push(address.clone());
            }
        }
        candidates
    }

    /// Returns the likeliest peer address of each member that has one.
    pub(super) fn peer_addresses(&self) -> BTreeMap<ServerId, String> {
        let with_address = |server: &ServerId| Some((*server, self.candidates(*server).into_iter().next()?));
        self.members.keys().filter_map(with_address).collect()
    }

    /// Returns the peer address of this server in the replicated configuration.
    pub(super) fn own(&self) -> Option<&String> {
        self.members.get(&self.own_id)?.as_ref().map(|address| &address.peer)
    }

    /// Returns the address in `member`, or else the one from the settings. `member` may come from an older or a newer
    /// configuration than that of [`AddressBook::set_members`].
    pub(super) fn address(&self, server: ServerId, member: &Member) -> Option<MemberAddress> {
        member_address(&member.address).or_else(|| self.from_settings.get(&server).cloned())
    }
}

/// Decodes a member's addresses. Returns `None` if they are malformed, or have no peer address.
pub fn member_address(data: &Bytes) -> Option<MemberAddress> {
    MemberAddress::decode(data.clone()).ok().filter(|address| !address.peer.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_zab::MemberRole;

    #[test]
    fn replicated_addresses_override_settings() {
        let member = |data: Bytes| Member { role: MemberRole::Participant, address: data };
        let data = address("new:1").encode_to_vec();
        let configured = [(ServerId(2), address("old:2")), (ServerId(3), address("old:3"))];
        let mut address_book =
            AddressBook::new(ServerId(1), configured.into(), [(ServerId(4), "recorded:4".to_owned())].into());
        assert_eq!(address_book.candidates(ServerId(2)), ["old:2"]);
        let members = [(1, Bytes::new()), (2, data.into()), (3, Bytes::new()), (4, Bytes::from_static(b"\xff"))];
        address_book.set_members(&members.map(|(server, data)| (ServerId(server), member(data))).into());
        assert_eq!(address_book.candidates(ServerId(2)), ["new:1", "old:2"]);
        assert_eq!(address_book.candidates(ServerId(3)), ["old:3"]);
        assert_eq!(address_book.candidates(ServerId(4)), ["recorded:4"]);
        assert_eq!(address_book.others().collect::<Vec<_>>(), [ServerId(2), ServerId(3), ServerId(4)]);
    }

    #[test]
    fn newest_address_is_tried_first() {
        let mut address_book =
            AddressBook::new(ServerId(1), [(ServerId(2), address("file:0"))].into(), BTreeMap::new());
        for port in 1..=4 {
            let data = address(&format!("host:{port}")).encode_to_vec();
            let moved = Member { role: MemberRole::Participant, address: data.into() };
            address_book.set_members(&[(ServerId(2), moved)].into());
        }
        assert_eq!(address_book.candidates(ServerId(2)), ["host:4", "host:3", "host:2", "file:0"]);
    }

    fn address(peer: &str) -> MemberAddress {
        MemberAddress { peer: peer.to_owned(), ..MemberAddress::default() }
    }
}
