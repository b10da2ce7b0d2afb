//! `ZooKeeperId`: the id of a server in a `zoo.cfg`, and for ZooKeeper's clients and tools.
//!
//! ZooKeeper's ids are any numbers from 0, Quorate's are 1 to 255. Each id of ZooKeeper stands for one of Quorate,
//! regardless of the other servers, so servers with different lists of members agree on it. If the two ids differ, the
//! [`MemberAddress`] has ZooKeeper's.

use std::fmt;
use std::str::FromStr;

use quorate_proto::peer::v1::MemberAddress;
use quorate_types::ServerId;
use serde::Serialize;

/// Quorate's id for ZooKeeper's server 0.
const SERVER_ZERO: ServerId = ServerId(254);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(transparent)]
pub struct ZooKeeperId(pub u64);

impl ZooKeeperId {
    /// Returns the id of a member with these addresses.
    pub fn of(server: ServerId, address: Option<&MemberAddress>) -> ZooKeeperId {
        let recorded = address.and_then(|address| match address.high_zookeeper_id {
            0 => address.is_zookeeper_zero.then_some(0),
            high => Some(high),
        });
        recorded.map(ZooKeeperId).filter(|id| id.server() == server).unwrap_or(ZooKeeperId(server.0.into()))
    }

    /// Returns Quorate's id. After 255, the ids begin at 1 again, so that neighbours such as 254 to 256 stay distinct.
    #[must_use]
    pub fn server(self) -> ServerId {
        self.0.checked_sub(1).map_or(SERVER_ZERO, |index| ServerId((index % u64::from(ServerId::MAX.0)) as u8 + 1))
    }

    /// Whether Quorate has another id for the server.
    pub fn is_translated(self) -> bool {
        self.0 != u64::from(self.server().0)
    }

    /// Adds the id to the addresses of its server, for [`ZooKeeperId::of`].
    pub(crate) fn record_in(self, address: MemberAddress) -> MemberAddress {
        let high_zookeeper_id = if self.is_translated() { self.0 } else { 0 };
        MemberAddress { is_zookeeper_zero: self.0 == 0, high_zookeeper_id, ..address }
    }

    /// Checks that a server with this id can be in one ensemble with the server `other`.
    ///
    /// # Errors
    /// If two ids stand for the same id of Quorate.
    pub fn check_beside(self, other: ZooKeeperId) -> Result<(), String> {
        if self == other || self.server() != other.server() {
            return Ok(());
        }
        Err(format!("the servers {other} and {self} would both have the id {} in Quorate", self.server()))
    }
}

impl FromStr for ZooKeeperId {
    type Err = String;

    fn from_str(text: &str) -> Result<ZooKeeperId, String> {
        // ZooKeeper's clients parse ids as signed numbers.
        let id = text.trim().parse::<i64>().ok().and_then(|id| u64::try_from(id).ok());
        id.map(ZooKeeperId).ok_or_else(|| format!("{text:?} is not a server id: use a number that is not negative"))
    }
}

impl fmt::Display for ZooKeeperId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_id_stands_for_one_of_quorate_and_is_kept_in_the_address() {
        for (id, server) in [(0, 254), (1, 1), (254, 254), (255, 255), (256, 1), (284, 29), (510, 255), (1 << 62, 64)] {
            let id = ZooKeeperId(id);
            let server = ServerId(server);
            assert_eq!(id.server(), server, "{id}");
            assert_eq!(ZooKeeperId::of(server, Some(&id.record_in(MemberAddress::default()))), id);
        }
        assert_eq!(ZooKeeperId::of(ServerId(29), None), ZooKeeperId(29));
    }

    #[test]
    fn ids_are_the_numbers_that_zookeepers_clients_parse() {
        assert_eq!("284\n".parse(), Ok(ZooKeeperId(284)));
        for text in ["", "one", "-1", "9223372036854775808"] {
            assert!(text.parse::<ZooKeeperId>().is_err(), "{text}");
        }
    }
}
