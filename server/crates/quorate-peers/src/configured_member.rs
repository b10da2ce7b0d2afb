//! `ConfiguredMember`: a server as the settings list it.

use std::str::FromStr;

use quorate_net::address::port_of;
use quorate_proto::peer::v1::MemberAddress;
use quorate_zab::MemberRole;

/// As text: `HOST:PORT[:observer][;grpc=HOST:PORT][;http=HOST:PORT][;zookeeper=HOST:PORT]`.
#[derive(Clone, Debug, PartialEq)]
pub struct ConfiguredMember {
    pub role: MemberRole,
    /// Address for other servers, and the known addresses for clients.
    pub address: MemberAddress,
}

impl FromStr for ConfiguredMember {
    type Err = String;

    fn from_str(text: &str) -> Result<ConfiguredMember, String> {
        let mut parts = text.split(';').map(str::trim);
        let first = parts.next().unwrap_or_default();
        let (peer, role) = match first.rsplit_once(':') {
            Some((peer, "observer")) => (peer, MemberRole::Observer),
            Some((peer, "participant")) => (peer, MemberRole::Participant),
            _ => (first, MemberRole::Participant),
        };
        let mut addresses = MemberAddress { peer: host_and_port(peer)?, ..MemberAddress::default() };
        for part in parts {
            let (api, address) = part.split_once('=').unwrap_or((part, ""));
            match api.trim() {
                "grpc" => addresses.grpc = host_and_port(address)?,
                "http" => addresses.http = host_and_port(address)?,
                "zookeeper" => addresses.zookeeper = host_and_port(address)?,
                other => return Err(format!("unknown API {other:?}: use grpc, http or zookeeper")),
            }
        }
        Ok(ConfiguredMember { role, address: addresses })
    }
}

fn host_and_port(text: &str) -> Result<String, String> {
    let text = text.trim();
    match port_of(text) {
        Some(_) => Ok(text.to_owned()),
        None => Err(format!("{text:?} is not an address: use HOST:PORT")),
    }
}
