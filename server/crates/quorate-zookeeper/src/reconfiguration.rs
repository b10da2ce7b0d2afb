//! `Reconfiguration`: a `reconfig` request of a client.
//!
//! The request takes several operations of the replica, each after the reply to the previous one: read the members;
//! read the version of `/zookeeper/config`, if the client expects one; check the client's access; change the members;
//! read the new `/zookeeper/config`. So errors have the same precedence as in ZooKeeper (`PrepRequestProcessor`, on
//! `reconfig`). After the reply, no server shows the client an older configuration.
//!
//! The client needs rights for the change only. The server reads the configuration for itself: otherwise the client would
//! get an error about a change that has taken effect.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use prost::Message as _;
use quorate_jute::{Response, Text};
use quorate_net::internal_errors::unexpected_reply;
use quorate_peers::server_lines::{self, ServerLine};
use quorate_peers::{ZooKeeperId, member_address};
use quorate_types::limits::ADDRESS_BYTES_MAX;
use quorate_types::{
    Code, Ensemble, Error, LeaderOp, LocalOp, MemberStatus, MembersChange, NewMember, Op, Path, Perms, Precondition,
    ReadOp, Reconfigure, Reply, ServerId, WriteOp, Zxid,
};

use super::request::LocalReply;

/// Maximum number of reads until `/zookeeper/config` has the change. One read is enough, unless the leader has just
/// changed.
const READS_MAX: u8 = 10;

#[derive(Debug)]
pub(super) struct Reconfiguration {
    arguments: Arguments,
    /// Version that the client expects; -1 for any.
    expected_version: i64,
    /// The ids by which clients know the members: at first those in the settings, then the current ones.
    ids: BTreeMap<ServerId, ZooKeeperId>,
    stage: Stage,
}

/// Arguments of the request.
#[derive(Debug)]
struct Arguments {
    joining: Option<String>,
    leaving: Option<String>,
    members: Option<String>,
}

/// The operation whose reply is awaited. `current` is the version of the current configuration.
#[derive(Debug)]
enum Stage {
    /// Reads the members.
    Members,
    /// Waits until this server has all changes that clients may have read.
    VersionBarrier { current: Zxid },
    /// Reads the mzxid of `/zookeeper/config`.
    Version { current: Zxid },
    /// Checks the client's access.
    Access { arguments: ParsedArguments, current: Zxid },
    /// Changes the configuration with this version.
    Change { version: Zxid },
    /// Creates a new version of the same configuration.
    Renewal,
    /// Waits until all earlier proposals are committed.
    TextBarrier { version: Zxid, reads: u8 },
    /// Reads `/zookeeper/config`, which must have at least this version.
    Text { version: Zxid, reads: u8 },
}

/// Parsed arguments, with the ids that the client uses.
#[derive(Debug, PartialEq)]
enum ParsedArguments {
    Full(Vec<(String, ServerLine)>),
    Incremental { joining: Vec<(String, ServerLine)>, leaving: Vec<String> },
}

#[derive(Debug)]
pub(super) enum Next {
    /// Sends an operation of the client to the replica.
    Send(Op),
    /// Sends an operation of the server itself, for which the client needs no rights.
    SendAsServer(Op),
    /// Replies to the client.
    Reply(LocalReply),
    /// Replies with the code of the error.
    Reject(Error),
}

impl Reconfiguration {
    /// Returns the state and the first operation.
    pub(super) fn begin(
        joining: Text<'_>,
        leaving: Text<'_>,
        members: Text<'_>,
        expected_version: i64,
        ids: BTreeMap<ServerId, ZooKeeperId>,
    ) -> (Reconfiguration, Op) {
        // Clients send either null or an empty string for missing arguments.
        let given = |text: Text<'_>| Some(text.to_str().into_owned()).filter(|text| !text.trim().is_empty());
        let arguments = Arguments { joining: given(joining), leaving: given(leaving), members: given(members) };
        (Reconfiguration { arguments, expected_version, ids, stage: Stage::Members }, LeaderOp::Members.into())
    }

    /// Processes the reply to the last operation.
    pub(super) fn next(&mut self, response: &quorate_types::Response) -> Next {
        response.as_ref().map_err(Error::clone).and_then(|reply| self.proceed(reply)).unwrap_or_else(Next::Reject)
    }

    fn proceed(&mut self, reply: &Reply) -> Result<Next, Error> {
        let (stage, next) = match (&self.stage, reply) {
            (Stage::Members, Reply::Ensemble(ensemble)) => {
                if ensemble.pending.is_some() {
                    return Err(Error::new(Code::ReconfigInProgress, "another change of the members is in progress"));
                }
                self.learn_ids(ensemble);
                let current = ensemble.version;
                match self.expected_version {
                    -1 => self.check_access(current)?,
                    _ => (Stage::VersionBarrier { current }, barrier()),
                }
            }
            (Stage::VersionBarrier { current }, Reply::Checked) => {
                (Stage::Version { current: *current }, read_config(|path| ReadOp::Get { path }))
            }
            (Stage::Version { current }, Reply::Data { stat, .. }) => {
                // If the znode was written before the current configuration, it has an earlier configuration.
                if stat.mzxid.0 != self.expected_version as u64 || stat.mzxid < *current {
                    let detail = format!("the configuration does not have version {:#x}", self.expected_version);
                    return Err(Error::new(Code::BadVersion, detail));
                }
                self.check_access(*current)?
            }
            (Stage::Access { arguments, current }, Reply::Access { perms, .. }) => {
                if !perms.intersects(Perms::WRITE) {
                    return Err(Error::at(Code::NoAuth, quorate_tree::CONFIG, "its ACL does not permit writes"));
                }
                let change = arguments.to_change(self.ids.clone()).map_err(bad_arguments)?;
                (Stage::Change { version: *current }, reconfigure(change, *current))
            }
            // In ZooKeeper, every reconfiguration creates a new version, even if it changes nothing. In Quorate, a
            // change without effect creates one only if it lists no servers.
            (Stage::Change { version }, Reply::Reconfigured(members)) if members.version == *version => {
                let no_change = MembersChange::Incremental { add: BTreeMap::new(), remove: BTreeSet::new() };
                (Stage::Renewal, reconfigure(no_change, *version))
            }
            (Stage::Change { .. } | Stage::Renewal, Reply::Reconfigured(members)) => {
                (Stage::TextBarrier { version: members.version, reads: 1 }, barrier())
            }
            (Stage::TextBarrier { version, reads }, Reply::Checked) => {
                (Stage::Text { version: *version, reads: *reads }, read_config(|path| ReadOp::Get { path }))
            }
            (Stage::Text { version, reads }, Reply::Data { data, stat }) => {
                let is_current = data.as_deref().and_then(parse_version).is_some_and(|found| found >= *version);
                if is_current || *reads == READS_MAX {
                    return Ok(Next::Reply(LocalReply::response(&Response::Data(data.as_deref(), *stat))));
                }
                (Stage::TextBarrier { version: *version, reads: reads + 1 }, barrier())
            }
            // The replica never returns another reply type.
            _ => return Err(unexpected_reply()),
        };
        let reads_config = matches!(
            stage,
            Stage::VersionBarrier { .. } | Stage::Version { .. } | Stage::TextBarrier { .. } | Stage::Text { .. }
        );
        self.stage = stage;
        Ok(if reads_config { Next::SendAsServer(next) } else { Next::Send(next) })
    }

    /// Returns the stage that checks the client's access, and its operation.
    fn check_access(&self, current: Zxid) -> Result<(Stage, Op), Error> {
        let arguments = self.arguments.parse().map_err(bad_arguments)?;
        Ok((Stage::Access { arguments, current }, read_config(|path| ReadOp::Access { path })))
    }

    /// Replaces the ids from the settings by those of the current members.
    fn learn_ids(&mut self, ensemble: &Ensemble) {
        let id = |member: &MemberStatus| {
            let id = match member_address(&member.address) {
                Some(address) => ZooKeeperId::of(member.server, Some(&address)),
                None => *self.ids.get(&member.server).unwrap_or(&ZooKeeperId::of(member.server, None)),
            };
            (member.server, id)
        };
        self.ids = ensemble.members.iter().filter(|member| member.role.is_some()).map(id).collect();
    }
}

impl Arguments {
    /// # Errors
    /// If an argument is malformed.
    fn parse(&self) -> Result<ParsedArguments, String> {
        match self {
            Arguments { joining: None, leaving: None, members: Some(members) } => {
                // The last line of a configuration file, `version=..`, is not a server.
                let lines = split_entries(members).filter(|line| !line.starts_with("version="));
                Ok(ParsedArguments::Full(lines.map(parse_entry).collect::<Result<_, _>>()?))
            }
            Arguments { joining, leaving, members: None } => {
                let joining =
                    joining.iter().flat_map(|text| split_entries(text)).map(parse_entry).collect::<Result<_, _>>()?;
                let leaving =
                    leaving.iter().flat_map(|text| split_entries(text)).map(parse_number).collect::<Result<_, _>>()?;
                Ok(ParsedArguments::Incremental { joining, leaving })
            }
            _ => Err("list either the servers that join or leave, or all servers, not both".to_owned()),
        }
    }
}

impl ParsedArguments {
    /// Converts the client's ids to Quorate's. `ids` has those of the current members.
    ///
    /// # Errors
    /// If a server is invalid, or a full list has it twice.
    fn to_change(&self, mut ids: BTreeMap<ServerId, ZooKeeperId>) -> Result<MembersChange, String> {
        let mut parse_id = |text: &str| {
            let id: ZooKeeperId = text.parse()?;
            id.check_beside(*ids.entry(id.server()).or_insert(id)).map(|()| id)
        };
        let mut new_members = |servers: &[(String, ServerLine)]| {
            let parse = |(id, server): &(String, ServerLine)| {
                let id = parse_id(id)?;
                let member = new_member(id, server).map_err(|reason| format!("server {id}: {reason}"))?;
                Ok((id.server(), member))
            };
            servers.iter().map(parse).collect::<Result<BTreeMap<_, _>, String>>()
        };
        match self {
            ParsedArguments::Full(servers) => {
                let members = new_members(servers)?;
                if members.len() < servers.len() {
                    return Err("a server is listed twice".to_owned());
                }
                Ok(MembersChange::Replace(members))
            }
            ParsedArguments::Incremental { joining, leaving } => {
                let add = new_members(joining)?;
                let remove = leaving.iter().map(|id| parse_id(id).map(ZooKeeperId::server));
                Ok(MembersChange::Incremental { add, remove: remove.collect::<Result<_, _>>()? })
            }
        }
    }
}

fn bad_arguments(reason: String) -> Error {
    Error::new(Code::BadArguments, reason)
}

fn split_entries(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', '\n']).map(str::trim).filter(|entry| !entry.is_empty())
}

/// Parses `server.N=..`.
fn parse_entry(text: &str) -> Result<(String, ServerLine), String> {
    let (id, spec) = text
        .strip_prefix("server.")
        .and_then(|line| line.split_once('='))
        .ok_or_else(|| format!("{text:?} does not have the form server.N=HOST:PORT:PORT"))?;
    Ok((parse_number(id)?, server_lines::parse_server(spec.trim())?))
}

/// Returns the id as text. Accepts any number: invalid ids are rejected after the access check.
fn parse_number(text: &str) -> Result<String, String> {
    let text = text.trim();
    text.parse::<i64>().map(|_| text.to_owned()).map_err(|_| format!("{text:?} is not a server id"))
}

fn reconfigure(change: MembersChange, version: Zxid) -> Op {
    Reconfigure { change, if_version: Some(version) }.into()
}

fn new_member(id: ZooKeeperId, server: &ServerLine) -> Result<NewMember, String> {
    let address = server.address(id).encode_to_vec();
    if address.len() > ADDRESS_BYTES_MAX {
        return Err(format!("the addresses have {} bytes, more than the maximum, {ADDRESS_BYTES_MAX}", address.len()));
    }
    Ok(NewMember { role: server.role(), address: Some(Bytes::from(address)) })
}

fn config_path() -> Path {
    Path::new(quorate_tree::CONFIG).expect("the reserved path is valid")
}

fn read_config(op: impl FnOnce(Path) -> ReadOp) -> Op {
    LocalOp::Read { op: op(config_path()), watch: false }.into()
}

/// A write that changes nothing. Its reply means that all earlier proposals are committed, including
/// `/zookeeper/config`.
fn barrier() -> Op {
    WriteOp::Check { path: config_path(), precondition: Precondition::None }.into()
}

/// Parses the version in the content of `/zookeeper/config`.
fn parse_version(text: &[u8]) -> Option<Zxid> {
    let (_, version) = std::str::from_utf8(text).ok()?.rsplit_once("version=")?;
    u64::from_str_radix(version.trim(), 16).ok().map(Zxid)
}

#[cfg(test)]
mod tests {
    use quorate_types::Update;

    use super::*;

    fn arguments(joining: &str, leaving: &str, members: &str) -> Result<ParsedArguments, String> {
        let (change, first) =
            Reconfiguration::begin(joining.into(), leaving.into(), members.into(), -1, BTreeMap::new());
        assert_eq!(first, LeaderOp::Members.into());
        change.arguments.parse()
    }

    #[test]
    fn parses_incremental_and_full_changes() {
        let line = |id: &str| (id.to_owned(), server_lines::parse_server("a:1:2:observer;3").unwrap());
        let incremental = |joining: Vec<(String, ServerLine)>, leaving: &[&str]| {
            Ok(ParsedArguments::Incremental { joining, leaving: leaving.iter().map(|id| (*id).to_owned()).collect() })
        };
        assert_eq!(arguments("server.4=a:1:2:observer;3", "", ""), incremental(vec![line("4")], &[]));
        assert_eq!(arguments("", "5, 6", ""), incremental(vec![], &["5", "6"]));
        assert_eq!(arguments("server.999=a:1:2:observer;3", "5", ""), incremental(vec![line("999")], &["5"]));
        let file = "server.1=a:1:2:observer;3\nserver.2=a:1:2:observer;3\nversion=1\n";
        assert_eq!(arguments("", "", file), Ok(ParsedArguments::Full(vec![line("1"), line("2")])));
    }

    #[test]
    fn rejects_invalid_changes() {
        let check = |[joining, leaving, members]: [&str; 3], part: &str| {
            let change =
                arguments(joining, leaving, members).and_then(|arguments| arguments.to_change(BTreeMap::new()));
            let reason = change.unwrap_err();
            assert!(reason.contains(part), "{reason}");
        };
        check(["server.1=a:1:2", "", "server.1=a:1:2"], "either");
        check(["some thing", "", ""], "server.N=");
        check(["server.x=a:1:2", "", ""], "not a server id");
        check(["server.1=a", "", ""], "HOST:PORT:PORT");
        check(["", "x", ""], "not a server id");
        check(["", "-1", ""], "not negative");
        check(["server.1=a:1:2,server.256=b:1:2", "", ""], "would both have the id 1");
        check(["", "", "server.1=a:1:2,server.1=b:1:2"], "twice");
        let long = format!("server.1={}:1:2", "a".repeat(ADDRESS_BYTES_MAX));
        check([&long, "", ""], "more than");
    }

    #[test]
    fn replies_once_config_znode_has_the_change() {
        let config = |version: u64| {
            let data = Some(format!("server.1=a:1:0:participant\nversion={version:x}").into_bytes().into());
            Ok(Reply::Data { data, stat: quorate_types::Stat::default() })
        };
        let mut change = Reconfiguration::begin("".into(), "3".into(), "".into(), -1, BTreeMap::new()).0;
        change.stage = Stage::TextBarrier { version: Zxid(0x1f), reads: 1 };
        assert!(matches!(change.next(&Ok(Reply::Checked)), Next::SendAsServer(Op::Local(LocalOp::Read { .. }))));
        assert!(
            matches!(change.next(&config(0x1e)), Next::SendAsServer(Op::Update(Update::Write(_)))),
            "the config znode is outdated"
        );
        assert!(matches!(change.next(&Ok(Reply::Checked)), Next::SendAsServer(Op::Local(LocalOp::Read { .. }))));
        assert!(matches!(change.next(&config(0x1f)), Next::Reply(LocalReply { error: 0, .. })));
    }

    /// Returns the next step for a client that expects this version. The configuration has the version 0x20, and was
    /// written to `/zookeeper/config` by the txn 0x25.
    fn begin_conditional_change(expected_version: i64) -> Next {
        let ensemble = Ensemble { version: Zxid(0x20), ..Ensemble::default() };
        let stat = quorate_types::Stat { mzxid: Zxid(0x25), ..quorate_types::Stat::default() };
        let mut change = Reconfiguration::begin("".into(), "3".into(), "".into(), expected_version, BTreeMap::new()).0;
        let mut next = change.next(&Ok(Reply::Ensemble(ensemble.into())));
        if matches!(next, Next::SendAsServer(Op::Update(Update::Write(_)))) {
            assert!(matches!(change.next(&Ok(Reply::Checked)), Next::SendAsServer(Op::Local(LocalOp::Read { .. }))));
            next = change.next(&Ok(Reply::Data { data: None, stat }));
        }
        next
    }

    #[test]
    fn conditional_change_expects_version_of_config_znode() {
        let is_accepted =
            |next: &Next| matches!(next, Next::Send(Op::Local(LocalOp::Read { op: ReadOp::Access { .. }, .. })));
        for current in [-1, 0x25] {
            assert!(is_accepted(&begin_conditional_change(current)), "{current:x}");
        }
        for current in [0, 0x1f, 0x20, 0x24, 0x26] {
            let Next::Reject(error) = begin_conditional_change(current) else { panic!("{current:x} is accepted") };
            assert_eq!(error.code(), Code::BadVersion, "{current:x}");
        }
    }

    #[test]
    fn empty_change_creates_new_version() {
        let mut change = Reconfiguration::begin("".into(), "".into(), "".into(), -1, BTreeMap::new()).0;
        change.stage = Stage::Change { version: Zxid(7) };
        let members = |version| Ok(Reply::Reconfigured(quorate_types::Members { version, ..Default::default() }));
        let Next::Send(Op::Reconfigure(Reconfigure { change: MembersChange::Incremental { add, remove }, if_version })) =
            change.next(&members(Zxid(7)))
        else {
            panic!("no further operation")
        };
        assert_eq!((add.len(), remove.len(), if_version), (0, 0, Some(Zxid(7))));
        assert!(matches!(change.next(&members(Zxid(8))), Next::SendAsServer(Op::Update(Update::Write(_)))));
    }

    #[test]
    fn distinguishes_ids_that_stand_for_the_same_id_of_quorate() {
        for (member, other) in [(0, 254), (254, 0), (284, 29), (29, 284)] {
            let member = ZooKeeperId(member);
            let other = ZooKeeperId(other);
            let ids = || BTreeMap::from([(member.server(), member)]);
            let remove = |id: ZooKeeperId| arguments("", &id.to_string(), "").unwrap().to_change(ids());
            let removed = MembersChange::Incremental { add: BTreeMap::new(), remove: [member.server()].into() };
            assert_eq!(remove(member), Ok(removed));
            assert!(remove(other).is_err(), "{other}");

            let joining = arguments(&format!("server.{other}=a:1:2;3"), "", "").unwrap();
            assert!(joining.to_change(ids()).is_err(), "{other}");
            let Ok(MembersChange::Incremental { add, .. }) = joining.to_change(BTreeMap::new()) else {
                panic!("server {other} cannot join")
            };
            let address = member_address(add[&other.server()].address.as_ref().unwrap());
            assert_eq!(ZooKeeperId::of(other.server(), address.as_ref()), other);
        }
    }
}
