//! `MemberList`: parses the setting `member`.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use clap::error::ErrorKind;
use clap::{ArgMatches, Args, Command, FromArgMatches, Id};
use quorate_peers::ConfiguredMember;
use quorate_types::ServerId;
use quorate_zab::{Member, Members};
use serde::de::{self, Deserialize, Deserializer, MapAccess, Visitor};

/// Servers with their addresses and roles: as a flag `1=host:port,2=host:port`, in a file `member.1 = "host:port"`.
///
/// A server is `HOST:PORT[:observer][;grpc=HOST:PORT][;http=HOST:PORT][;zookeeper=HOST:PORT]`: its address for other
/// servers, its role, and its addresses for clients.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MemberList(BTreeMap<ServerId, ConfiguredMember>);

/// The flag and the variable. The flag may be repeated, with one server or several each.
#[derive(Args)]
#[group(skip)]
struct MemberFlag {
    /// Founding members of the ensemble, separated by commas or each with a flag of its own:
    /// `ID=HOST:PORT[:observer][;grpc=HOST:PORT][;http=HOST:PORT][;zookeeper=HOST:PORT]`; in a file one line `member.ID
    /// = "HOST:PORT.."` each
    #[arg(long, env = "QUORATE_MEMBER", value_name = "ID=HOST:PORT,..")]
    member: Vec<MemberList>,
}

impl MemberList {
    #[must_use]
    pub fn get(&self, server: ServerId) -> Option<&ConfiguredMember> {
        self.0.get(&server)
    }

    pub fn iter(&self) -> impl Iterator<Item = (ServerId, &ConfiguredMember)> {
        self.0.iter().map(|(server, member)| (*server, member))
    }

    /// Returns the initial configuration of the ensemble, which becomes part of the history. It has no addresses, so
    /// that an operator can move a server by changing only the settings.
    #[must_use]
    pub fn founding(&self) -> Members {
        let member = |(server, member): (ServerId, &ConfiguredMember)| {
            (server, Member { role: member.role, address: Bytes::new() })
        };
        Members { servers: self.iter().map(member).collect(), ..Members::default() }
    }

    fn insert(&mut self, id: &str, member: &str) -> Result<(), String> {
        let server = id.trim().parse().ok().map(ServerId).filter(|id| (ServerId::MIN..=ServerId::MAX).contains(id));
        let server = server.ok_or_else(|| format!("{id:?} is not a server id: use a number from 1 to 255"))?;
        match self.0.insert(server, member.parse()?) {
            None => Ok(()),
            Some(_) => Err(format!("server {server} is listed twice")),
        }
    }
}

impl Args for MemberList {
    fn group_id() -> Option<Id> {
        Some(Id::from("member"))
    }

    fn augment_args(command: Command) -> Command {
        MemberFlag::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        MemberFlag::augment_args_for_update(command)
    }
}

impl FromArgMatches for MemberList {
    fn from_arg_matches(matches: &ArgMatches) -> Result<MemberList, clap::Error> {
        let mut members = MemberList::default();
        for (server, member) in MemberFlag::from_arg_matches(matches)?.member.into_iter().flat_map(|list| list.0) {
            if members.0.insert(server, member).is_some() {
                let text = format!("--member: server {server} is listed twice\n");
                return Err(clap::Error::raw(ErrorKind::ValueValidation, text));
            }
        }
        Ok(members)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = MemberList::from_arg_matches(matches)?;
        Ok(())
    }
}

impl FromIterator<(ServerId, ConfiguredMember)> for MemberList {
    fn from_iter<I: IntoIterator<Item = (ServerId, ConfiguredMember)>>(servers: I) -> MemberList {
        MemberList(servers.into_iter().collect())
    }
}

impl FromStr for MemberList {
    type Err = String;

    fn from_str(text: &str) -> Result<MemberList, String> {
        let mut members = MemberList::default();
        for entry in text.split(',') {
            let (id, member) =
                entry.split_once('=').ok_or_else(|| format!("{entry:?} is not a member: use ID=HOST:PORT"))?;
            members.insert(id, member)?;
        }
        Ok(members)
    }
}

impl<'de> Deserialize<'de> for MemberList {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<MemberList, D::Error> {
        struct MembersVisitor;

        impl<'de> Visitor<'de> for MembersVisitor {
            type Value = MemberList;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a table of servers, like member.1 = \"host:7182\"")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<MemberList, E> {
                text.parse().map_err(E::custom)
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<MemberList, A::Error> {
                let mut members = MemberList::default();
                while let Some((id, member)) = map.next_entry::<String, String>()? {
                    members.insert(&id, &member).map_err(de::Error::custom)?;
                }
                Ok(members)
            }
        }

        deserializer.deserialize_any(MembersVisitor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flag_and_file_parse_alike() {
        let line: MemberList =
            "1=a:7182, 2=[::1]:7182;grpc=b:1;http=b:2;zookeeper=b:3,9=c:7182:observer".parse().unwrap();
        let file =
            "1 = 'a:7182'\n2 = '[::1]:7182:participant; grpc = b:1; zookeeper=b:3; http=b:2'\n9 = 'c:7182:observer'";
        assert_eq!(toml::from_str::<MemberList>(file).unwrap(), line);
        let second = &line.get(ServerId(2)).unwrap().address;
        assert_eq!([&second.peer, &second.grpc, &second.http, &second.zookeeper], ["[::1]:7182", "b:1", "b:2", "b:3"]);
        let founding = line.founding();
        assert_eq!(founding.voters().collect::<Vec<_>>(), [ServerId(1), ServerId(2)]);
        assert!(founding.servers.contains_key(&ServerId(9)));
    }

    #[test]
    fn rejects_malformed_members() {
        let check = |text: &str, part: &str| {
            let error = text.parse::<MemberList>().unwrap_err();
            assert!(error.contains(part), "{text}: {error}");
        };
        check("", "ID=HOST:PORT");
        check("a:7182", "ID=HOST:PORT");
        check("0=a:7182", "1 to 255");
        check("256=a:7182", "1 to 255");
        check("1=a", "HOST:PORT");
        check("1=a:b:7182:leader", "HOST:PORT");
        check("1=:7182", "HOST:PORT");
        check("1=a:2888:3888", "HOST:PORT");
        check("1=::1:7182", "HOST:PORT");
        check("1=a:7182,1=b:7182", "twice");
        check("1=a:7182;smtp=a:25", "grpc, http");
    }
}
