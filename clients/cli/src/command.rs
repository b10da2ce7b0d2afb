//! `Command`: the client commands and their arguments.

use clap::Subcommand;
use quorate_client::Client;

use crate::commands::{
    access, acl, add_watch, apply, bench, config, count, create, delete, du, elect, ephemerals, events, export,
    history, import, list, lock, members, multi, protect, put, quota, read, reconfig, register, search, sessions, set,
    shell, status, sync, takeover, tenant, top, tree, undo, version, watch, who_am_i,
};
use crate::confirm::{ask_to_confirm, confirm_name};
use crate::exit::{EXIT_CODES, Failure, with_exit_codes};
use crate::guarded_command::RunWithParent;
use crate::printer::Printer;

#[derive(Subcommand, Debug)]
pub enum Command {
    /// Write a znode's data; creates the znode and its parents if they are missing
    #[command(after_help = put::EXAMPLES, after_long_help = with_exit_codes(put::EXAMPLES))]
    Put(put::Put),
    /// Create a znode and print its path
    #[command(after_help = create::EXAMPLES, after_long_help = with_exit_codes(create::EXAMPLES))]
    Create(create::Create),
    /// Print a znode's data
    #[command(visible_alias = "cat", after_help = read::GET_EXAMPLES,
        after_long_help = with_exit_codes(read::GET_EXAMPLES))]
    Get(read::Get),
    /// Set a znode's data
    #[command(after_help = set::EXAMPLES, after_long_help = with_exit_codes(set::EXAMPLES))]
    Set(set::Set),
    /// List children
    #[command(after_help = list::EXAMPLES, after_long_help = with_exit_codes(list::EXAMPLES))]
    Ls(list::List),
    /// Print a znode's metadata
    #[command(after_help = read::STAT_EXAMPLES, after_long_help = with_exit_codes(read::STAT_EXAMPLES))]
    Stat(read::Stat),
    /// Delete a znode that has no children
    #[command(visible_aliases = ["rm", "del"], after_help = delete::EXAMPLES,
        after_long_help = with_exit_codes(delete::EXAMPLES))]
    Delete(delete::Delete),
    /// Delete a znode and its descendants
    #[command(visible_alias = "rmr", after_help = delete::DELETEALL_EXAMPLES,
        after_long_help = with_exit_codes(delete::DELETEALL_EXAMPLES))]
    Deleteall(delete::DeleteAll),
    /// Print a znode's ACL
    #[command(name = "getAcl", visible_alias = "get-acl", after_help = acl::EXAMPLES,
        after_long_help = with_exit_codes(acl::EXAMPLES))]
    GetAcl(acl::GetAcl),
    /// Set a znode's ACL
    #[command(name = "setAcl", visible_alias = "set-acl", after_help = acl::EXAMPLES,
        after_long_help = with_exit_codes(acl::EXAMPLES))]
    SetAcl(acl::SetAcl),
    /// Make a subtree private: its znodes, and those that are created in it later
    #[command(after_help = protect::EXAMPLES, after_long_help = with_exit_codes(protect::EXAMPLES))]
    Protect(protect::Protect),
    /// Give an identity access to a subtree, take it away, or explain it
    #[command(subcommand, after_help = access::EXAMPLES, after_long_help = with_exit_codes(access::EXAMPLES))]
    Access(access::AccessCommand),
    /// Show where the space goes: the size of a subtree, and its biggest parts
    #[command(after_help = du::EXAMPLES, after_long_help = with_exit_codes(du::EXAMPLES))]
    Du(du::Du),
    /// Set the quota of a subtree
    #[command(name = "setquota", visible_alias = "set-quota", after_help = quota::SET_EXAMPLES,
        after_long_help = with_exit_codes(quota::SET_EXAMPLES))]
    SetQuota(quota::SetQuota),
    /// Print quotas and their usage
    #[command(name = "listquota", visible_alias = "list-quota", after_help = quota::LIST_EXAMPLES,
        after_long_help = with_exit_codes(quota::LIST_EXAMPLES))]
    ListQuota(quota::ListQuota),
    /// Remove a quota, or some of its limits
    #[command(name = "delquota", visible_alias = "del-quota", after_help = quota::DELETE_EXAMPLES,
        after_long_help = with_exit_codes(quota::DELETE_EXAMPLES))]
    DelQuota(quota::DelQuota),
    /// Print this client's identities, tenant and scopes, as the server sees them
    #[command(name = "whoami", visible_alias = "whoAmI", after_help = who_am_i::EXAMPLES,
        after_long_help = with_exit_codes(who_am_i::EXAMPLES))]
    WhoAmI(who_am_i::WhoAmI),
    /// Create and manage tenants: teams that see only their own znodes
    #[command(subcommand, after_help = tenant::EXAMPLES, after_long_help = with_exit_codes(tenant::EXAMPLES))]
    Tenant(tenant::TenantCommand),
    /// Make several changes in one txn
    #[command(after_help = multi::EXAMPLES, after_long_help = with_exit_codes(multi::EXAMPLES))]
    Multi(multi::Multi),
    /// List ephemeral znodes
    #[command(name = "getEphemerals", visible_alias = "get-ephemerals", after_help = ephemerals::EXAMPLES,
        after_long_help = with_exit_codes(ephemerals::EXAMPLES))]
    GetEphemerals(ephemerals::GetEphemerals),
    /// Count the descendants of a znode
    #[command(name = "getAllChildrenNumber", visible_alias = "get-all-children-number",
        after_help = count::EXAMPLES, after_long_help = with_exit_codes(count::EXAMPLES))]
    GetAllChildrenNumber(count::GetAllChildrenNumber),
    /// Wait until the server has applied all committed txns
    #[command(after_help = sync::EXAMPLES, after_long_help = with_exit_codes(sync::EXAMPLES))]
    Sync(sync::Sync),
    /// Print changes as they happen, or run a command after them
    #[command(after_help = watch::EXAMPLES, after_long_help = with_exit_codes(watch::EXAMPLES))]
    Watch(watch::Watch),
    /// Print changes as they happen; takes the arguments of zkCli's `addWatch`
    #[command(name = "addWatch", visible_alias = "add-watch", after_help = add_watch::EXAMPLES,
        after_long_help = with_exit_codes(add_watch::EXAMPLES))]
    AddWatch(add_watch::AddWatch),
    /// Remove watches that run in `quorate shell`
    #[command(name = "removewatches", visible_alias = "remove-watches", after_help = add_watch::REMOVE_EXAMPLES,
        after_long_help = with_exit_codes(add_watch::REMOVE_EXAMPLES))]
    RemoveWatches(add_watch::RemoveWatches),
    /// Run a command while holding a lock
    #[command(after_help = lock::help(), after_long_help = with_exit_codes(&lock::help()))]
    Lock(lock::Lock),
    /// Take part in an election of clients, and run a command while elected
    #[command(after_help = elect::help(), after_long_help = with_exit_codes(&elect::help()))]
    Elect(elect::Elect),
    /// Keep a service registered while it runs and is healthy
    #[command(after_help = register::EXAMPLES, after_long_help = with_exit_codes(register::EXAMPLES))]
    Register(register::Register),
    /// Print a subtree as a drawing
    #[command(after_help = tree::EXAMPLES, after_long_help = with_exit_codes(tree::EXAMPLES))]
    Tree(tree::Tree),
    /// Find znodes whose name or data contains a text
    #[command(after_help = search::EXAMPLES, after_long_help = with_exit_codes(search::EXAMPLES))]
    Search(search::Search),
    /// Print the recent changes of a znode or a subtree, and who has made them
    #[command(after_help = history::EXAMPLES, after_long_help = with_exit_codes(history::EXAMPLES))]
    History(history::History),
    /// Put a subtree back as it was before its last change, or before a zxid or a time
    #[command(after_help = undo::EXAMPLES, after_long_help = with_exit_codes(undo::EXAMPLES))]
    Undo(undo::Undo),
    /// List the open sessions, or end one
    #[command(after_help = sessions::EXAMPLES, after_long_help = with_exit_codes(sessions::EXAMPLES))]
    Sessions(sessions::Sessions),
    /// Export a subtree, as of one zxid
    #[command(after_help = export::EXAMPLES, after_long_help = with_exit_codes(export::EXAMPLES))]
    Export(export::Export),
    /// Create the znodes of an export
    #[command(after_help = import::EXAMPLES, after_long_help = with_exit_codes(import::EXAMPLES))]
    Import(import::Import),
    /// Make a subtree equal to a directory of files, or to an export
    #[command(after_help = apply::EXAMPLES, after_long_help = with_exit_codes(apply::EXAMPLES))]
    Apply(apply::Apply),
    /// Print what is wrong, and the state and resources of all servers
    #[command(after_help = status::EXAMPLES, after_long_help = with_exit_codes(status::EXAMPLES))]
    Status(status::Status),
    /// Print why there was an election, or why a session or a lock was lost
    #[command(after_help = events::EXAMPLES, after_long_help = with_exit_codes(events::EXAMPLES))]
    Events(events::Events),
    /// Print the busiest paths and clients, and who watches what
    #[command(after_help = top::EXAMPLES, after_long_help = with_exit_codes(top::EXAMPLES))]
    Top(top::Top),
    /// List the ensemble's servers, their roles and how far they are behind
    #[command(after_help = members::EXAMPLES, after_long_help = with_exit_codes(members::EXAMPLES))]
    Members(members::Members),
    /// Print the ensemble's configuration
    #[command(after_help = config::EXAMPLES, after_long_help = with_exit_codes(config::EXAMPLES))]
    Config(config::Config),
    /// Add, change or remove servers of the ensemble
    #[command(after_help = reconfig::EXAMPLES, after_long_help = with_exit_codes(reconfig::EXAMPLES))]
    Reconfig(reconfig::Reconfig),
    /// Transfer leadership to another server
    #[command(after_help = reconfig::TRANSFER_EXAMPLES,
        after_long_help = with_exit_codes(reconfig::TRANSFER_EXAMPLES))]
    TransferLeadership(reconfig::TransferLeadership),
    /// Take over from the ZooKeeper ensemble that the servers follow, or roll back
    #[command(after_help = takeover::EXAMPLES, after_long_help = with_exit_codes(takeover::EXAMPLES))]
    Takeover(takeover::Takeover),
    /// Measure the throughput and latency of the ensemble
    #[command(after_help = bench::EXAMPLES, after_long_help = with_exit_codes(bench::EXAMPLES))]
    Bench(bench::Bench),
    /// Print the versions of this binary and of the server
    #[command(after_long_help = EXIT_CODES)]
    Version(version::Version),
    /// Start an interactive shell with history and completion
    #[command(after_help = shell::EXAMPLES, after_long_help = with_exit_codes(shell::EXAMPLES))]
    Shell(shell::Shell),
    /// Run a command that the kernel kills when the parent process ends
    #[command(hide = true)]
    RunWithParent(RunWithParent),
}

impl Command {
    /// Whether the command measures the times of its own requests.
    #[must_use]
    pub fn is_benchmark(&self) -> bool {
        matches!(self, Command::Bench(_))
    }

    /// Whether the command reads standard input. For a multi, this means its list of changes. A change in the
    /// list can also read its data there, but is not parsed yet.
    pub(crate) fn reads_stdin(&self) -> bool {
        match self {
            Command::Put(put) => put.reads_stdin(),
            Command::Create(create) => create.data.reads_stdin(),
            Command::Set(set) => set.data.reads_stdin(),
            Command::Multi(multi) => multi.reads_stdin(),
            Command::Import(import) => import.reads_stdin(),
            Command::Apply(apply) => apply.reads_stdin(),
            _ => false,
        }
    }

    /// Whether the command changes nothing on the servers.
    pub(crate) fn only_reads(&self) -> bool {
        matches!(
            self,
            Command::Get(_)
                | Command::Ls(_)
                | Command::Stat(_)
                | Command::GetAcl(_)
                | Command::Du(_)
                | Command::ListQuota(_)
                | Command::WhoAmI(_)
                | Command::Tenant(tenant::TenantCommand::Show { .. } | tenant::TenantCommand::List)
                | Command::GetEphemerals(_)
                | Command::GetAllChildrenNumber(_)
                | Command::Sync(_)
                | Command::Watch(_)
                | Command::AddWatch(_)
                | Command::RemoveWatches(_)
                | Command::Tree(_)
                | Command::Search(_)
                | Command::History(_)
                | Command::Sessions(sessions::Sessions { end: false, .. })
                | Command::Takeover(takeover::Takeover { show: Some(_), .. })
                | Command::Export(_)
                | Command::Status(_)
                | Command::Events(_)
                | Command::Top(_)
                | Command::Members(_)
                | Command::Config(_)
                | Command::Version(_)
        )
    }

    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        match self {
            Command::Put(command) => command.run(client, printer).await,
            Command::Create(command) => command.run(client, printer).await,
            Command::Get(command) => command.run(client, printer).await,
            Command::Set(command) => command.run(client, printer).await,
            Command::Ls(command) => command.run(client, printer).await,
            Command::Stat(command) => command.run(client, printer).await,
            Command::Delete(command) => command.run(client, printer).await,
            Command::Deleteall(command) => command.run(client, printer, async |what| ask_to_confirm(what)).await,
            Command::GetAcl(command) => command.run(client, printer).await,
            Command::SetAcl(command) => command.run(client, printer).await,
            Command::Protect(command) => command.run(client, printer, async |what| ask_to_confirm(what)).await,
            Command::Access(command) => command.run(client, printer).await,
            Command::Du(command) => command.run(client, printer).await,
            Command::SetQuota(command) => command.run(client, printer).await,
            Command::ListQuota(command) => command.run(client, printer).await,
            Command::DelQuota(command) => command.run(client, printer).await,
            Command::WhoAmI(command) => command.run(client, printer).await,
            Command::Tenant(tenant) => tenant.run(client, printer, async |what, name| confirm_name(what, name)).await,
            Command::Multi(command) => command.run(client, printer).await,
            Command::GetEphemerals(command) => command.run(client, None, printer).await,
            Command::GetAllChildrenNumber(command) => command.run(client, printer).await,
            Command::AddWatch(command) => command.run(client, printer).await,
            Command::RemoveWatches(command) => Err(command.outside_shell()),
            Command::Config(command) => command.run(client, printer).await,
            Command::Version(command) => command.run(client, printer).await,
            Command::Sync(command) => command.run(client, printer).await,
            Command::Watch(command) => command.run(client, printer).await,
            Command::Lock(command) => command.run(client, printer).await,
            Command::Elect(command) => command.run(client, printer).await,
            Command::Register(command) => command.run(client).await,
            Command::Tree(command) => command.run(client, printer).await,
            Command::Search(command) => command.run(client, printer).await,
            Command::History(command) => command.run(client, printer).await,
            Command::Undo(command) => command.run(client, printer, async |what| ask_to_confirm(what)).await,
            Command::Sessions(command) => command.run(client, printer, async |what| ask_to_confirm(what)).await,
            Command::Export(command) => command.run(client, printer).await,
            Command::Import(command) => command.run(client, printer).await,
            Command::Apply(command) => command.run(client, printer).await,
            Command::Events(command) => command.run(client, printer).await,
            Command::Top(command) => command.run(client, printer).await,
            Command::Status(command) => command.run(client, printer).await,
            Command::Takeover(command) => command.run(client, printer).await,
            Command::Members(command) => command.run(client, printer).await,
            Command::Reconfig(command) => command.run(client, printer).await,
            Command::TransferLeadership(command) => command.run(client, printer).await,
            Command::Bench(_) | Command::Shell(_) | Command::RunWithParent(_) => {
                // `crate::run` runs these commands itself.
                Err(Failure::Usage("this command cannot run inside another command".to_owned()))
            }
        }
    }
}

#[cfg(test)]
mod tests;
