//! The commands of ZooKeeper's shell that need a server.
//!
//! | file | commands |
//! | --- | --- |
//! | `read` | `get` `ls` `stat` `getEphemerals` `getAllChildrenNumber` `sync` |
//! | `write` | `create` `set` `delete` `deleteall` |
//! | `acl` | `getAcl` `setAcl` `addauth` `whoami` |
//! | `quota` | `setquota` `listquota` `delquota` |
//! | `watch` | `addWatch` `removewatches` |
//! | `ensemble` | `config` `reconfig` |

mod acl;
mod ensemble;
mod quota;
mod read;
mod watch;
mod write;

use super::client::Client;
use super::failure::Failure;
use super::output::Output;

/// All commands of the shell with their arguments, in the order of its help.
const USAGE: [(&str, &str); 29] = [
    (
        "addWatch",
        "[-m mode] path # optional mode is one of [PERSISTENT, PERSISTENT_RECURSIVE] - default is PERSISTENT_RECURSIVE",
    ),
    ("addauth", "scheme auth"),
    ("close", ""),
    ("config", "[-c] [-w] [-s]"),
    ("connect", "host:port"),
    ("create", "[-s] [-e] [-c] [-t ttl] path [data] [acl]"),
    ("delete", "[-v version] path"),
    ("deleteall", "path [-b batch size]"),
    ("delquota", "[-n|-b|-N|-B] path"),
    ("exit", ""),
    ("get", "[-s] [-w] [-b] [-x] path"),
    ("getAcl", "[-s] path"),
    ("getAllChildrenNumber", "path"),
    ("getEphemerals", "path"),
    ("history", ""),
    ("listquota", "path"),
    ("ls", "[-s] [-w] [-R] path"),
    ("printwatches", "on|off"),
    ("quit", ""),
    (
        "reconfig",
        "[-s] [-v version] [[-file path] | [-members serverID=host:port1:port2;port3[,...]*]] | \
         [-add serverId=host:port1:port2;port3[,...]]* [-remove serverId[,...]*]",
    ),
    ("redo", "cmdno"),
    ("removewatches", "path [-c|-d|-a] [-l]"),
    ("set", "path data [-s] [-v version] [-b]"),
    ("setAcl", "[-s] [-v version] [-R] path acl"),
    ("setquota", "-n|-b|-N|-B val path"),
    ("stat", "[-w] path"),
    ("sync", "path"),
    ("version", ""),
    ("whoami", ""),
];

/// Commands of ZooKeeper 3.4, with their present names and options.
const OLD_COMMANDS: [(&str, &[&str]); 2] = [("ls2", &["ls", "-s"]), ("rmr", &["deleteall"])];

/// ZooKeeper's version that the commands are compatible with.
const ZOOKEEPER_VERSION: &str = "3.9.5";

/// The names of all commands.
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    USAGE.iter().map(|(name, _)| *name)
}

/// Whether ZooKeeper's shell has this command.
pub(super) fn is_known(name: &str) -> bool {
    USAGE.iter().any(|(known, _)| *known == name) || OLD_COMMANDS.iter().any(|(known, _)| *known == name)
}

/// The help of `zkCli.sh`.
pub(super) fn help() -> String {
    let commands: Vec<String> = USAGE.iter().map(|(name, arguments)| format!("\n\t{name} {arguments}")).collect();
    format!("ZooKeeper -server host:port -client-configuration properties-file cmd args{}", commands.concat())
}

/// Runs a command that [`is_known`], except for those that the shell runs itself, such as `history`. With
/// `reads_stdin`, the data `-` stands for standard input.
pub(super) async fn run(words: &[String], reads_stdin: bool, client: &Client, out: &mut Output) -> Result<(), Failure> {
    let Some((name, arguments)) = words.split_first() else { return Ok(()) };
    if let Some((_, present)) = OLD_COMMANDS.iter().find(|(old, _)| old == name) {
        let words: Vec<String> = present.iter().map(ToString::to_string).chain(arguments.iter().cloned()).collect();
        return Box::pin(run(&words, reads_stdin, client, out)).await;
    }
    match name.as_str() {
        "get" => read::get(arguments, client, out).await,
        "ls" => read::ls(arguments, client, out).await,
        "stat" => read::stat(arguments, client, out).await,
        "getEphemerals" => read::get_ephemerals(arguments, client, out).await,
        "getAllChildrenNumber" => read::get_all_children_number(arguments, client, out).await,
        "sync" => read::sync(arguments, client, out).await,
        "create" => write::create(arguments, reads_stdin, client, out).await,
        "set" => write::set(arguments, reads_stdin, client, out).await,
        "delete" => write::delete(arguments, client, out).await,
        "deleteall" => write::delete_all(arguments, client).await,
        "getAcl" => acl::get_acl(arguments, client, out).await,
        "setAcl" => acl::set_acl(arguments, client, out).await,
        "addauth" => acl::add_auth(arguments, client).await,
        "whoami" => acl::who_am_i(client, out).await,
        "setquota" => quota::set_quota(arguments, client, out).await,
        "listquota" => quota::list_quota(arguments, client, out).await,
        "delquota" => quota::delete_quota(arguments, client, out).await,
        "addWatch" => watch::add_watch(arguments, client).await,
        "removewatches" => watch::remove_watches(arguments, client).await,
        "config" => ensemble::config(arguments, client, out).await,
        "reconfig" => ensemble::reconfigure(arguments, client, out).await,
        "version" => {
            let program = env!("CARGO_PKG_VERSION");
            Ok(out.line(format_args!("ZooKeeper CLI version: {ZOOKEEPER_VERSION}-quorate-{program}"))?)
        }
        other => Err(Failure::UnknownCommand(other.to_owned())),
    }
}

/// The failure of a command with missing or wrong arguments.
fn usage(name: &str) -> Failure {
    let arguments = USAGE.iter().find(|(known, _)| *known == name).map_or("", |(_, arguments)| arguments);
    Failure::Other(format!("{name} {arguments}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_lists_all_commands() {
        let help = help();
        assert_eq!(help.lines().count(), 1 + USAGE.len());
        assert!(help.ends_with("\n\twhoami ") && help.contains("\n\tls [-s] [-w] [-R] path\n"), "{help}");
        assert!(is_known("ls") && is_known("rmr") && !is_known("lock"));
        assert_eq!(usage("stat").to_string(), "stat [-w] path");
    }
}
