//! The command `config`.

use clap::Args;
use quorate_client::{Client, MemberSpec, Members, WatchKind};
use quorate_json::ConfigurationDocument;

use crate::commands::read::wait_for_change;
use crate::commands::reconfig;
use crate::document::hex;
use crate::exit::Failure;
use crate::printer::Printer;
use crate::text;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate config       all members, in the format of `reconfig --file`
  quorate config -c    one line: the version and the clients' addresses
  quorate config -w    then wait for the next change";

/// The znode from which ZooKeeper's clients read the configuration.
const ZNODE: &str = "/zookeeper/config";

#[derive(Args, Debug)]
pub struct Config {
    /// Print only the version and the addresses for clients
    #[arg(short, long)]
    clients: bool,

    /// Print the metadata of /zookeeper/config, too
    #[arg(short, long)]
    stat: bool,

    /// Wait for the next change after printing
    #[arg(short, long)]
    watch: bool,
}

impl Config {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let (client, _) = client.outside_chroot("/");
        let zxid = self.show(&client, printer).await?;
        wait_for_change(self.watch_scope(), &client, zxid, printer).await
    }

    /// Returns the path and scope of the watch; `None` without --watch. The path is for a client without a chroot.
    pub(crate) fn watch_scope(&self) -> Option<(&str, WatchKind)> {
        self.watch.then_some((ZNODE, WatchKind::Node))
    }

    /// Prints the configuration, and returns the zxid from which to watch it; 0 if no watch follows. `client` must have
    /// no chroot.
    pub(crate) async fn show(&self, client: &Client, printer: &mut Printer) -> Result<u64, Failure> {
        // The members need the scope `cluster:read`, and the znode needs `znode:read`.
        let reads_znode = self.stat || self.watch;
        let znode = if reads_znode { Some(client.exists(ZNODE).await?) } else { None };
        self.print_members(client, printer).await?;
        let Some(znode) = znode else { return Ok(0) };
        if let Some(stat) = znode.stat
            && self.stat
            && !printer.is_json()
        {
            printer.bytes(text::stat_block(&stat).as_bytes())?;
        }
        Ok(znode.zxid)
    }

    async fn print_members(&self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let members = client.members().await?;
        let specs = members_of(&members);
        if printer.is_json() {
            return printer.json(&ConfigurationDocument::new(members.version, &specs));
        }
        if self.clients {
            let addresses: Vec<&str> = specs.iter().filter_map(|spec| spec.address.as_ref()?.grpc.as_deref()).collect();
            let line = format!("{} {}", hex(members.version), addresses.join(","));
            // Without known addresses, the line would end with a space.
            return printer.line(line.trim_end());
        }
        specs.iter().try_for_each(|spec| printer.line(&reconfig::format_member(spec)))?;
        printer.line(&format!("# version={}", hex(members.version)))
    }
}

/// Returns the members of the configuration, without servers that replicate the state but are not members.
fn members_of(members: &Members) -> Vec<MemberSpec> {
    let spec = |member: &quorate_client::Member| {
        let membership = member.membership?;
        Some(MemberSpec { server_id: member.server_id, membership, address: member.address.clone() })
    };
    members.members.iter().filter_map(spec).collect()
}
