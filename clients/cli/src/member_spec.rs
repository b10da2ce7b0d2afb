//! `SpecArg`: a server in the notation of `reconfig`.

use std::fs;
use std::path::Path;
use std::str::FromStr;

use quorate_client::{MemberAddress, MemberSpec, Membership};

use crate::exit::Failure;

/// `ID=HOST:PORT[:observer][;grpc=HOST:PORT][;http=HOST:PORT][;zookeeper=HOST:PORT]`, as in a server's `--member`; or
/// `ID=participant` or `ID=observer` for a member that keeps its addresses. ZooKeeper's notation is accepted, too:
/// `server.ID=HOST:PORT:PORT[:observer][;[HOST:]PORT]`. Its second port, for elections, is ignored: here the first port
/// also serves elections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SpecArg(pub(crate) MemberSpec);

impl FromStr for SpecArg {
    type Err = String;

    fn from_str(text: &str) -> Result<SpecArg, String> {
        let (id, rest) = text.split_once('=').ok_or_else(|| format!("{text}: expected ID=HOST:PORT"))?;
        let server_id = parse_server_id(id.strip_prefix("server.").unwrap_or(id))?;
        let mut parts = rest.split(';').map(str::trim);
        let (peer, membership) = peer_and_role(parts.next().unwrap_or_default());
        let peer = without_election_port(peer);
        let mut grpc = None;
        let mut http = None;
        let mut zookeeper = None;
        for part in parts {
            let previous = match part.split_once('=') {
                Some(("grpc", address)) => grpc.replace(check_address(text, address)?),
                Some(("http", address)) => http.replace(check_address(text, address)?),
                Some(("zookeeper", address)) => zookeeper.replace(check_address(text, address)?),
                None if part.parse::<u16>().is_ok() => {
                    let host = peer.rsplit_once(':').map_or("", |(host, _)| host);
                    zookeeper.replace(check_address(text, &format!("{host}:{part}"))?)
                }
                None => zookeeper.replace(check_address(text, part)?),
                _ => return Err(format!("{text}: expected grpc=, http= or zookeeper=HOST:PORT, found {part:?}")),
            };
            if previous.is_some() {
                return Err(format!("{text}: an address is given twice"));
            }
        }
        let address = match (peer, &grpc, &http, &zookeeper) {
            ("", None, None, None) => None,
            _ => Some(MemberAddress { peer: check_address(text, peer)?, grpc, http, zookeeper }),
        };
        if membership.is_none() && address.is_none() {
            return Err(format!("{text}: give an address, or a role (participant or observer)"));
        }
        Ok(SpecArg(MemberSpec { server_id, membership: membership.unwrap_or_default(), address }))
    }
}

/// Splits `HOST:PORT`, `HOST:PORT:observer`, or a role alone.
fn peer_and_role(text: &str) -> (&str, Option<Membership>) {
    let (peer, role) = text.rsplit_once(':').unwrap_or(("", text));
    match role {
        "participant" => (peer, Some(Membership::Participant)),
        "observer" => (peer, Some(Membership::Observer)),
        _ => (text, None),
    }
}

/// Returns `HOST:PORT` of `HOST:PORT:PORT`.
fn without_election_port(peer: &str) -> &str {
    let first =
        peer.rsplit_once(':').filter(|(first, port)| port.parse::<u16>().is_ok() && check_address(peer, first).is_ok());
    first.map_or(peer, |(first, _)| first)
}

fn check_address(text: &str, address: &str) -> Result<String, String> {
    // IPv6 addresses have brackets; other hosts have no colon.
    let is_host =
        |host: &str| !host.is_empty() && (!host.contains(':') || host.starts_with('[') && host.ends_with(']'));
    let port = address.rsplit_once(':').filter(|(host, _)| is_host(host)).map(|(_, port)| port.parse::<u16>());
    match port {
        Some(Ok(1..)) => Ok(address.to_owned()),
        _ => Err(format!("{text}: {address:?} is not HOST:PORT")),
    }
}

/// Parses a server id.
pub(crate) fn parse_server_id(text: &str) -> Result<u32, String> {
    match text.parse::<u32>() {
        Ok(id @ 1..=255) => Ok(id),
        _ => Err(format!("{text:?} is not a server id: use 1 to 255")),
    }
}

/// Parses the version of a configuration: hexadecimal, with or without `0x`.
pub(crate) fn parse_version(text: &str) -> Result<u64, String> {
    let digits = text.strip_prefix("0x").unwrap_or(text);
    u64::from_str_radix(digits, 16).map_err(|_| format!("{text:?} is not a version: see `quorate members`"))
}

/// Reads servers from a file, one on each line. `#` starts a comment.
pub(crate) fn read_file(path: &Path) -> Result<Vec<SpecArg>, Failure> {
    let name = path.display();
    let bytes = fs::read(path).map_err(|error| Failure::io(&format!("cannot read {name}"), &error))?;
    let text = quorate_text::to_string(&bytes[..]).map_err(|error| Failure::Usage(format!("{name}: {error}")))?;
    let lines = text.lines().enumerate().map(|(at, line)| (at + 1, line.split('#').next().unwrap_or_default().trim()));
    let specs = lines.filter(|(_, line)| !line.is_empty()).map(|(at, line)| {
        line.parse::<SpecArg>().map_err(|error| Failure::Usage(format!("{name}, line {at}: {error}")))
    });
    let specs: Vec<SpecArg> = specs.collect::<Result<_, _>>()?;
    if specs.is_empty() {
        // The ensemble would accept a request without servers, but change no member.
        return Err(Failure::Usage(format!("{name} lists no server: write ID=HOST:PORT of each server on a line")));
    }
    Ok(specs)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(server_id: u32, membership: Membership, address: Option<MemberAddress>) -> SpecArg {
        SpecArg(MemberSpec { server_id, membership, address })
    }

    #[test]
    fn parses_id_addresses_and_role() {
        let peer = || MemberAddress { peer: "[::1]:7182".to_owned(), ..MemberAddress::default() };
        let with_zookeeper = || MemberAddress { zookeeper: Some("[::1]:2181".to_owned()), ..peer() };
        let all = MemberAddress { grpc: Some("a:1".to_owned()), http: Some("a:2".to_owned()), ..peer() };
        for (text, expected) in [
            ("4=[::1]:7182", spec(4, Membership::Participant, Some(peer()))),
            ("server.4=[::1]:7182:participant", spec(4, Membership::Participant, Some(peer()))),
            ("4=observer", spec(4, Membership::Observer, None)),
            ("4=[::1]:7182:observer;http=a:2;grpc=a:1", spec(4, Membership::Observer, Some(all))),
            ("server.4=[::1]:7182:3888:observer;[::1]:2181", spec(4, Membership::Observer, Some(with_zookeeper()))),
            ("server.4=[::1]:7182:3888:observer;2181", spec(4, Membership::Observer, Some(with_zookeeper()))),
        ] {
            assert_eq!(text.parse(), Ok(expected), "{text}");
        }
        for text in [
            "",
            "4",
            "4=",
            "0=a:1",
            "256=a:1",
            "x=a:1",
            "4=a",
            "4=:1",
            "4=a:0",
            "4=a:1;b",
            "4=::1:7182",
            "4=a:b:1",
            "4=;grpc=a:1",
            "4=observer;grpc=a:1",
            "4=a:1;smtp=a:2",
            "4=a:1;grpc=a:1;grpc=a:1",
        ] {
            assert!(text.parse::<SpecArg>().is_err(), "{text}");
        }
    }

    #[test]
    fn versions_are_hexadecimal() {
        assert_eq!((parse_version("0x10"), parse_version("10")), (Ok(16), Ok(16)));
        assert!(parse_version("-1").is_err() && parse_version("").is_err());
    }

    #[test]
    fn file_has_a_server_on_each_line() {
        let path = std::env::temp_dir().join(format!("quorate-members-{}", std::process::id()));
        fs::write(&path, "\u{feff}# three\n1=a:1\r\n\n 2=a:2:observer # slow\n").expect("written");
        let read = read_file(&path).expect("read");
        assert_eq!(read.iter().map(|spec| spec.0.server_id).collect::<Vec<_>>(), [1, 2]);
        fs::write(&path, "1=a:1\nnonsense\n").expect("written");
        let failed = read_file(&path).expect_err("nonsense");
        assert!(failed.code() == 2 && failed.to_string().contains("line 2"), "{failed}");
        fs::write(&path, "# 1=a:1\n\n").expect("written");
        let failed = read_file(&path).expect_err("no server");
        fs::remove_file(&path).expect("removed");
        assert!(failed.code() == 2 && failed.to_string().contains("lists no server"), "{failed}");
    }
}
