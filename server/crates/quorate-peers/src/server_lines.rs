//! Parses and formats `server.N=HOST:PORT:PORT:ROLE;CLIENTS;TLS_CLIENTS`: the lines of ZooKeeper's configuration, of its
//! `/zookeeper/config` znode, and of its reconfig requests.
//!
//! ZooKeeper's servers have one port for other servers, and one for elections. Quorate uses the first port for both.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::IpAddr;

use quorate_net::address::join;
use quorate_proto::peer::v1::MemberAddress;
use quorate_types::{Member, MemberRole, Members, ServerId};

use super::ZooKeeperId;

/// One parsed line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerLine {
    /// Host for the other servers.
    pub host: String,
    pub port: u16,
    /// ZooKeeper's election port, which Quorate only stores.
    pub(crate) election_port: Option<u16>,
    pub is_observer: bool,
    /// Address for ZooKeeper's clients, if the line has one.
    pub client_address: Option<ClientAddress>,
    /// The same for clients with TLS.
    pub tls_client_address: Option<ClientAddress>,
    /// Further addresses of the same server.
    pub other_addresses: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientAddress {
    /// `None` for all addresses of the host.
    pub address: Option<String>,
    pub port: u16,
}

impl ServerLine {
    pub fn role(&self) -> MemberRole {
        if self.is_observer { MemberRole::Observer } else { MemberRole::Participant }
    }

    /// Returns the addresses of the server. If the line has only a port for clients, their address has the same host as
    /// the address for other servers.
    pub fn address(&self, id: ZooKeeperId) -> MemberAddress {
        let format_address = |client: &ClientAddress| join(client.address.as_ref().unwrap_or(&self.host), client.port);
        id.record_in(MemberAddress {
            peer: join(&self.host, self.port),
            zookeeper: self.client_address.as_ref().map(format_address).unwrap_or_default(),
            zookeeper_tls: self.tls_client_address.as_ref().map(format_address).unwrap_or_default(),
            zookeeper_election_port: self.election_port.unwrap_or_default().into(),
            ..MemberAddress::default()
        })
    }
}

/// Formats the members for ZooKeeper's clients, one line for each server with a known address.
///
/// Without an election port, the second port is 0, because clients reject a line whose two ports are equal.
pub fn format_members(members: &Members, address: impl Fn(ServerId, &Member) -> Option<MemberAddress>) -> String {
    let mut formatted = String::new();
    for (server, member) in &members.servers {
        let role = match member.role {
            MemberRole::Participant => "participant",
            MemberRole::Observer => "observer",
        };
        let Some(address) = address(*server, member) else { continue };
        let id = ZooKeeperId::of(*server, Some(&address));
        let MemberAddress { peer, zookeeper, zookeeper_tls, zookeeper_election_port, .. } = address;
        let line = format!("{peer}:{zookeeper_election_port}:{role};{zookeeper};{zookeeper_tls}");
        let line = line.trim_end_matches(';');
        writeln!(formatted, "server.{}={line}", id.0).expect("writing to a string does not fail");
    }
    formatted
}

/// Parses the addresses in a text that [`format_members`] has returned.
pub fn parse_addresses(text: &[u8]) -> BTreeMap<ServerId, MemberAddress> {
    let address = |line: &str| {
        let (id, spec) = line.strip_prefix("server.")?.split_once('=')?;
        let id: ZooKeeperId = id.parse().ok()?;
        Some((id.server(), parse_server(spec).ok()?.address(id)))
    };
    std::str::from_utf8(text).unwrap_or_default().lines().filter_map(address).collect()
}

/// Parses `host:quorumPort:electionPort[|host:port:port..][:role][;[[address:]port][;[address:]tlsPort]]`.
pub fn parse_server(spec: &str) -> Result<ServerLine, String> {
    let mut parts = spec.splitn(3, ';');
    let mut addresses = parts.next().unwrap_or_default().split('|');
    let mut next_client_address =
        || parts.next().filter(|client| !client.trim().is_empty()).map(parse_client_address).transpose();
    let first = split_fields(addresses.next().unwrap_or_default());
    let [host, port, rest @ ..] = &first[..] else {
        return Err("it must be HOST:PORT:PORT".to_owned());
    };
    let (election_port, role) = match rest {
        [] => (None, None),
        [port] => (Some(parse_port(port)?), None),
        [port, role] => (Some(parse_port(port)?), Some(role.to_ascii_lowercase())),
        _ => return Err("unexpected text after the role".to_owned()),
    };
    // The role follows the last address.
    let mut other_addresses: Vec<String> = addresses.map(|address| address.trim().to_owned()).collect();
    let last_role = other_addresses
        .last()
        .map(|address| split_fields(address))
        .and_then(|fields| fields.get(3).map(|role| role.to_ascii_lowercase()));
    let is_observer = match role.or(last_role).as_deref() {
        None | Some("participant") => false,
        Some("observer") => true,
        Some(other) => return Err(format!("unknown role {other:?}: use participant or observer")),
    };
    other_addresses.retain(|address| !address.is_empty());
    if host.is_empty() {
        return Err("the host is missing".to_owned());
    }
    Ok(ServerLine {
        host: (*host).to_owned(),
        port: parse_port(port)?,
        election_port,
        is_observer,
        client_address: next_client_address()?,
        tls_client_address: next_client_address()?,
        other_addresses,
    })
}

fn parse_client_address(text: &str) -> Result<ClientAddress, String> {
    let fields = split_fields(text);
    match &fields[..] {
        [port] => Ok(ClientAddress { address: None, port: parse_port(port)? }),
        [address, port] => {
            // ZooKeeper writes `[::]` as `[0:0:0:0:0:0:0:0]`.
            let ip = address.trim_matches(['[', ']']).parse::<IpAddr>();
            let is_any = matches!(*address, "" | "*") || ip.is_ok_and(|ip| ip.is_unspecified());
            Ok(ClientAddress { address: (!is_any).then(|| (*address).to_owned()), port: parse_port(port)? })
        }
        _ => Err("the client address must be [ADDRESS:]PORT".to_owned()),
    }
}

fn parse_port(text: &str) -> Result<u16, String> {
    text.parse().map_err(|_| format!("{text:?} is not a port"))
}

/// Splits at colons outside of brackets.
fn split_fields(text: &str) -> Vec<&str> {
    let mut is_in_brackets = false;
    let fields = text.split(|letter| {
        match letter {
            '[' => is_in_brackets = true,
            ']' => is_in_brackets = false,
            _ => {}
        }
        letter == ':' && !is_in_brackets
    });
    fields.map(str::trim).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server_line(host: &str) -> ServerLine {
        let host = host.to_owned();
        let other_addresses = Vec::new();
        ServerLine {
            host,
            port: 2888,
            election_port: Some(3888),
            is_observer: false,
            client_address: None,
            tls_client_address: None,
            other_addresses,
        }
    }

    #[test]
    fn parses_all_forms_of_a_server() {
        let check = |spec: &str, expected: ServerLine| assert_eq!(parse_server(spec), Ok(expected), "{spec}");
        check("a:2888:3888", server_line("a"));
        check("a:2888", ServerLine { election_port: None, ..server_line("a") });
        check("a:2888:3888:participant", server_line("a"));
        check("[fe80::1]:2888:3888", server_line("[fe80::1]"));
        check("a:2888:3888:observer", ServerLine { is_observer: true, ..server_line("a") });
        let client = |address: Option<&str>| Some(ClientAddress { address: address.map(str::to_owned), port: 2181 });
        check("a:2888:3888;2181", ServerLine { client_address: client(None), ..server_line("a") });
        check("a:2888:3888:participant;0.0.0.0:2181", ServerLine { client_address: client(None), ..server_line("a") });
        check("a:2888:3888;[::]:2181", ServerLine { client_address: client(None), ..server_line("a") });
        check("a:2888:3888;[0:0:0:0:0:0:0:0]:2181", ServerLine { client_address: client(None), ..server_line("a") });
        check("a:2888:3888;[::1]:2181", ServerLine { client_address: client(Some("[::1]")), ..server_line("a") });
        check("a:2888:3888;;2181", ServerLine { tls_client_address: client(None), ..server_line("a") });
        let both =
            ServerLine { client_address: client(Some("b")), tls_client_address: client(Some("c")), ..server_line("a") };
        check("a:2888:3888:participant;b:2181;c:2181", both);
        let other_addresses = vec!["b:2889:3889:observer".to_owned()];
        check(
            "a:2888:3888|b:2889:3889:observer",
            ServerLine { is_observer: true, other_addresses, ..server_line("a") },
        );
    }

    #[test]
    fn rejects_malformed_servers() {
        let check = |spec: &str, part: &str| {
            let error = parse_server(spec).unwrap_err();
            assert!(error.contains(part), "{spec}: {error}");
        };
        check("a", "HOST:PORT:PORT");
        check("a:x:3888", "\"x\"");
        check("a:2888:x", "\"x\"");
        check(":2888:3888", "host is missing");
        check("a:2888:3888:leader", "observer");
        check("a:2888:3888:observer:more", "after the role");
        check("a:2888:3888;a:b:c", "[ADDRESS:]PORT");
    }

    #[test]
    fn formats_members_for_zookeeper_clients() {
        let mut members = Members::founding([ServerId(1), ServerId(2), ServerId(10)]);
        members.servers.insert(ServerId(3), Member { role: MemberRole::Observer, address: "[::1]:7".into() });
        let address = |server: ServerId, member: &Member| match member.address.as_ref() {
            [] => Some(MemberAddress { peer: format!("host-{server}:7182"), ..MemberAddress::default() })
                .filter(|_| server != ServerId(10)),
            _ => Some(parse_server("[::1]:7:8:observer;2181").unwrap().address(ZooKeeperId(3))),
        };
        let expected = "server.1=host-1:7182:0:participant\nserver.2=host-2:7182:0:participant\n\
                        server.3=[::1]:7:8:observer;[::1]:2181\n";
        let formatted = format_members(&members, address);
        assert_eq!(formatted, expected);
        let read = parse_addresses(format!("{expected}version=7").as_bytes());
        let known = members.servers.iter().filter_map(|(server, member)| Some((*server, address(*server, member)?)));
        assert_eq!(read, known.collect());
    }

    #[test]
    fn lines_keep_the_address_for_tls() {
        for clients in [";a:2181;a:2281", ";;a:2281"] {
            let line = format!("a:1:2:participant{clients}");
            let address = parse_server(&line).unwrap().address(ZooKeeperId(1));
            let formatted = format_members(&Members::founding([ServerId(1)]), |_, _| Some(address.clone()));
            assert_eq!(formatted, format!("server.1={line}\n"));
        }
    }

    #[test]
    fn servers_keep_the_ids_that_quorate_translates() {
        for (id, server) in [(0, 254), (254, 254), (284, 29)] {
            let address = parse_server("a:1").unwrap().address(ZooKeeperId(id));
            let formatted = format_members(&Members::founding([ServerId(server)]), |_, _| Some(address.clone()));
            let lines = format!("server.{id}=a:1:0:participant\n");
            assert_eq!(parse_addresses(lines.as_bytes()), BTreeMap::from([(ServerId(server), address)]));
            assert_eq!(formatted, lines);
        }
    }
}
