//! The commands `reconfig` and `transfer-leadership`.

use std::path::PathBuf;

use clap::Args;
use quorate_client::{Client, MemberAddress, MemberSpec, Membership};
use quorate_json::{ConfigurationDocument, LeaderDocument};

use crate::document::hex;
use crate::exit::Failure;
use crate::member_spec::{self, SpecArg};
use crate::printer::Printer;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate reconfig --add 4=s4:7182,5=s5:7182 --remove 2
  quorate reconfig --add 4=s4:7182:observer
  quorate reconfig --add 4=participant       lets an observer vote
  quorate reconfig --members 1=s1:7182,2=s2:7182,3=s3:7182
  quorate reconfig -add 4=s4:7182 -v 0x100000002

The notation of servers is that of `quorate serve --member`:
ID=HOST:PORT[:observer][;grpc=HOST:PORT][;http=HOST:PORT][;zookeeper=HOST:PORT]

Add a new server as an observer, and then start it: it copies the ensemble's
state, and `quorate members` shows its progress. Then let it vote.
A removed server continues without a vote: stop it, or add it again.";

pub(crate) const TRANSFER_EXAMPLES: &str = "\
Examples:
  quorate transfer-leadership    to the most up-to-date server
  quorate transfer-leadership 2";

#[derive(Args, Debug, Default)]
pub struct Reconfig {
    /// Servers to add, or members to change
    #[arg(short, long, value_name = "ID=HOST:PORT,..", value_delimiter = ',')]
    add: Vec<SpecArg>,

    /// Ids of servers to remove
    #[arg(short, long, value_name = "ID,..", value_delimiter = ',', value_parser = member_spec::parse_server_id)]
    remove: Vec<u32>,

    /// Complete list of the ensemble's servers
    #[arg(short, long, value_name = "ID=HOST:PORT,..", value_delimiter = ',', conflicts_with_all = ["add", "remove"])]
    members: Vec<SpecArg>,

    /// File with the complete list, one server on each line
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["add", "remove", "members"])]
    file: Option<PathBuf>,

    /// Expected version of the configuration
    #[arg(short = 'v', long = "if-version", value_name = "ZXID", value_parser = member_spec::parse_version)]
    version: Option<u64>,

    /// ZooKeeper's options, with one dash: -add, -remove, -members, -file
    #[arg(hide = true, allow_hyphen_values = true, num_args = 0..)]
    zookeeper_options: Vec<String>,
}

#[derive(Args, Debug)]
pub struct TransferLeadership {
    /// Id of the new leader [default: the most up-to-date server]
    #[arg(value_name = "ID", value_parser = member_spec::parse_server_id)]
    to: Option<u32>,
}

impl Reconfig {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let arguments = self.parse_zookeeper_options()?;
        let mut change = client.reconfigure();
        if let Some(version) = arguments.version {
            change = change.version(version);
        }
        let members = match arguments.file {
            Some(path) => member_spec::read_file(&path)?,
            None => arguments.members,
        };
        if !members.is_empty() {
            change = change.members(members.into_iter().map(|spec| spec.0));
        }
        change = arguments.add.into_iter().fold(change, |change, spec| change.add(spec.0));
        change = arguments.remove.into_iter().fold(change, |change, id| change.remove(id));
        let changed = change.await?;
        if printer.is_json() {
            return printer.json(&ConfigurationDocument::new(changed.version, &changed.members));
        }
        printer.line(&format!("configuration {}", hex(changed.version)))?;
        changed.members.iter().try_for_each(|spec| printer.line(&format_member(spec)))
    }

    /// Parses ZooKeeper's options, and checks that all given options can be combined.
    fn parse_zookeeper_options(mut self) -> Result<Reconfig, Failure> {
        let mut arguments = std::mem::take(&mut self.zookeeper_options).into_iter();
        while let Some(option) = arguments.next() {
            let mut value = || arguments.next().ok_or_else(|| Failure::Usage(format!("{option} needs a value")));
            match option.as_str() {
                "-add" => self.add.extend(parse_list(&value()?, str::parse)?),
                "-remove" => self.remove.extend(parse_list(&value()?, member_spec::parse_server_id)?),
                "-members" => self.members.extend(parse_list(&value()?, str::parse)?),
                "-file" => self.file = Some(value()?.into()),
                "-v" => self.version = Some(member_spec::parse_version(&value()?).map_err(Failure::Usage)?),
                // ZooKeeper's option to print the stat, too. Without effect here.
                "-s" => {}
                _ if option.starts_with("--") => {
                    let advice = "put options with two dashes before those with one dash";
                    return Err(Failure::Usage(format!("{option}: {advice}")));
                }
                _ => return Err(Failure::Usage(format!("unknown option {option:?}: see `quorate reconfig --help`"))),
            }
        }
        let has_changes = !self.add.is_empty() || !self.remove.is_empty();
        match (has_changes, !self.members.is_empty(), self.file.is_some()) {
            (true, false, false) | (false, true, false) | (false, false, true) => Ok(self),
            (false, false, false) => {
                Err(Failure::Usage("no changes are given: use --add, --remove, --members or --file".to_owned()))
            }
            _ => Err(Failure::Usage(
                "use either changes (--add, --remove) or a complete list (--members, --file)".to_owned(),
            )),
        }
    }
}

fn parse_list<T>(text: &str, parse: impl Fn(&str) -> Result<T, String>) -> Result<Vec<T>, Failure> {
    text.split(',').map(parse).collect::<Result<_, _>>().map_err(Failure::Usage)
}

/// Formats a member in the notation of `reconfig`.
pub(crate) fn format_member(spec: &MemberSpec) -> String {
    let mut line = format!("{}=", spec.server_id);
    if let Some(address) = &spec.address {
        line.push_str(&address.peer);
        line.push(':');
    }
    line.push_str(match spec.membership {
        Membership::Participant => "participant",
        Membership::Observer => "observer",
    });
    let Some(MemberAddress { peer: _, grpc, http, zookeeper }) = &spec.address else { return line };
    for (name, address) in [("grpc", grpc), ("http", http), ("zookeeper", zookeeper)] {
        if let Some(address) = address {
            line.push_str(&format!(";{name}={address}"));
        }
    }
    line
}

impl TransferLeadership {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let transfer = client.transfer_leadership();
        let leader_id = match self.to {
            Some(to) => transfer.to(to).await?,
            None => transfer.await?,
        };
        if printer.is_json() {
            return printer.json(&LeaderDocument { leader_id });
        }
        printer.line(&format!("server {leader_id} leads"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(options: &str) -> Result<Reconfig, Failure> {
        let zookeeper_options = options.split(' ').map(str::to_owned).collect();
        Reconfig { zookeeper_options, ..Reconfig::default() }.parse_zookeeper_options()
    }

    #[test]
    fn options_of_zookeeper_are_accepted() {
        let reconfig = parse("-s -add 4=a:1,5=a:2 -remove 1,2").expect("valid");
        assert_eq!(reconfig.add.iter().map(|spec| spec.0.server_id).collect::<Vec<_>>(), [4, 5]);
        assert_eq!(reconfig.remove, [1, 2]);
        assert_eq!(parse("-remove 1 -v 100000002").expect("valid").version, Some(0x1_0000_0002));
        assert_eq!(parse("-members 1=a:1").expect("valid").members.len(), 1);
        assert_eq!(parse("-file x").expect("valid").file, Some("x".into()));
        for invalid in [
            "-add",
            "-add nonsense",
            "-remove x",
            "-remove 1 -v x",
            "-remove 1 --add",
            "-frobnicate",
            "-s",
            "-add 4=a:1 -file x",
        ] {
            assert_eq!(parse(invalid).expect_err(invalid).code(), 2, "{invalid}");
        }
    }

    #[test]
    fn members_are_printed_in_the_notation_of_arguments() {
        for text in ["4=a:1:observer;grpc=a:2;http=a:3;zookeeper=a:4", "4=a:1:participant", "4=observer"] {
            let spec: SpecArg = text.parse().expect("valid");
            assert_eq!(format_member(&spec.0), text);
        }
    }
}
