//! Tests of the command line's definition.

use std::iter;

use clap::{CommandFactory as _, Parser};

use super::*;
use crate::commands::acl::SetAcl;
use crate::global::{Global, OutputFormat};

#[derive(Parser, Debug)]
struct Cli {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    global: Global,
}

fn parse(line: &str) -> Result<Cli, clap::Error> {
    let words = shell_words::split(line).expect("quotes are closed");
    Cli::try_parse_from(iter::once("quorate".to_owned()).chain(words))
}

#[test]
fn definition_is_consistent() {
    Cli::command().debug_assert();
}

#[test]
fn valid_arguments_are_accepted() {
    for line in [
        "create /a",
        "create -s -e /a data",
        "create -e -s -p /a data world:anyone:cdrwa",
        "create -c /a",
        "create -t 1000ms /a data",
        "create -s -t 10s /a",
        "create /a --file x --acl world:anyone:r",
        "create /a -- -data",
        "create /a -1",
        "create /a -s",
        "get -s -w /a",
        "get -b /a",
        "get -x /a",
        "set /a data -s -v 3",
        "set -v -1 /a data",
        "set /a --null",
        "set /a -",
        "set -b /a aGk=",
        "ls",
        "ls -s -w /a",
        "ls -R /a",
        "stat -w /a",
        "delete -v 3 /a",
        "deleteall /a -b 1000",
        "rmr /a --yes",
        "getAcl -s /a",
        "setAcl -v 1 /a world:anyone:r",
        "sync /",
        "watch -R /a --initial --data --count 3",
        "watch /a --from 0x100000002.3",
        "lock /a",
        "lock /a --no-overlap -- x",
        "lock /a --no-overlap --allow-overlap -- x",
        "lock /a --exec -- make -j --wait 3",
        "lock -s /a -w 1s --session-timeout 5s --grace 1s --data me --exec -- x",
        "elect /a --repeat --exec -- x",
        "elect /a --data me",
        "multi",
        "multi -f changes.txt",
        "getEphemerals /a",
        "getEphemerals -o 0x1",
        "get-ephemerals --all",
        "getAllChildrenNumber /a",
        "addWatch -m persistent /a",
        "removewatches /a -d -l",
        "config -c",
        "version",
        "bench",
        "bench write -d 1s -c 2 --callers 3 -v 0 -n 5 --path /a",
        "bench mixed --reads 50",
        "tree --depth 2",
        "export /a --format json --ephemerals",
        "export --format tar",
        "import - --to /b --existing skip --dry-run",
        "status",
        "members",
        "reconfig --add 4=a:1,5=a:2:observer --remove 1,2 --if-version 0x3",
        "reconfig -add 4=a:1 -remove 1,2 -v 100000002",
        "reconfig -s -v 5 -members 1=a:1,2=a:2",
        "reconfig -m 1=a:1",
        "reconfig -file members.txt",
        "reconfig -f members.txt --output json",
        "transfer-leadership",
        "transfer-leadership 254",
        "shell",
        "shell -k --history file",
        "whoami --token-file my.token",
        "tenant create shop --adopt --znodes 5 --bytes 100MiB --sessions none --request-rate 100 --write-rate 1MiB",
        "tenant set shop --watches 10 --streams none",
        "tenant show",
        "tenant delete shop --yes",
        "ls / --tenant shop",
    ] {
        parse(line).unwrap_or_else(|error| panic!("{line}: {error}"));
    }
}

#[test]
fn invalid_arguments_are_rejected() {
    for line in [
        "create",
        "create -c -e /a",
        "create -c -s /a",
        "create -t 5s -e /a",
        "create -t 5 /a",
        "create -t 0s /a",
        "create /a data --file x",
        "create /a data nonsense",
        "set /a data --null",
        "set /a data -v x",
        "set /a data -v 1 --if-mzxid 0x1",
        "set /a data -v 1 --upsert",
        "ls -R -w /a",
        "watch /a --initial --from 0x1",
        "watch /a --from yesterday",
        "watch -R --children /a",
        "watch /a --count 0",
        "deleteall /a -b 0",
        "deleteall /a -b 5000",
        "get /a --timeout never",
        "get /a --timeout 0",
        "get /a --output xml",
        "get /a --hex --base64",
        "import file --existing perhaps",
        "multi -f x check",
        "getEphemerals --all -o 0x1",
        "addWatch -m CHILDREN /a",
        "removewatches /a -c -d",
        "bench churn",
        "bench --reads 101",
        "bench -c 0",
        "lock /a --exec",
        "lock /a --exec x",
        "lock /a --no-overlap",
        "watch /a -- x",
        "put",
        "elect /a --repeat",
        "reconfig --add 4=nonsense",
        "reconfig --add 4=a:1 --members 1=a:1",
        "reconfig --members 1=a:1 --file x",
        "reconfig --remove 0",
        "reconfig --add 4=a:1 -v x",
        "transfer-leadership 0",
        // Other users of the host could read the token in the list of processes.
        "whoami --token secret",
        "tenant",
        "tenant create shop --znodes many",
        "tenant create shop --bytes 5M",
        "tenant set --znodes 5",
        // An empty variable in a script must not give access to the znodes of all tenants.
        "deleteall /a --tenant ''",
        "frobnicate",
    ] {
        assert!(parse(line).is_err(), "{line}");
    }
}

#[test]
fn global_options_are_accepted_anywhere() {
    for line in [
        "--server a:1,b:2 --timeout 500ms --output json get /a",
        "get /a --server a:1,b:2 --timeout 500ms --output json",
    ] {
        let Cli { global, .. } = parse(line).expect("valid");
        assert_eq!(global.server, ["a:1", "b:2"]);
        assert_eq!(global.timeout.as_millis(), 500);
        assert_eq!(global.output, OutputFormat::Json);
    }
}

#[test]
fn showing_tenants_changes_nothing() {
    let only_reads = |line| parse(line).expect("valid").command.only_reads();
    assert!(only_reads("tenant show shop") && only_reads("tenant list"));
    assert!(!only_reads("tenant suspend shop"));
}

/// Returns all commands, including those of two words, such as `tenant create`.
fn all_commands(cli: &clap::Command) -> impl Iterator<Item = &clap::Command> {
    cli.get_subcommands().flat_map(|command| iter::once(command).chain(command.get_subcommands()))
}

#[test]
fn help_has_examples_and_exit_codes() {
    for command in all_commands(&Cli::command()) {
        if command.is_hide_set() {
            continue;
        }
        let mut command = command.clone();
        let help = command.render_long_help().to_string();
        assert!(help.contains("Exit codes:"), "{}", command.get_name());
        // Lines have to fit into terminals of 80 columns.
        let after = command.get_after_long_help().map(|text| text.to_string()).unwrap_or_default();
        assert!(after.lines().all(|line| line.chars().count() <= 80), "{after}");
        assert!(command.get_name() == "version" || help.contains("Examples"), "{}", command.get_name());
    }
}

#[test]
fn examples_parse_and_use_known_schemes() {
    let mut acls = 0;
    for command in all_commands(&Cli::command()) {
        let after = command.get_after_help().map(|text| text.to_string()).unwrap_or_default();
        for line in after.lines().filter_map(|line| line.strip_prefix("  quorate ")) {
            // Two spaces separate a command from its description. An operator of the shell ends a command, too.
            let typed = line.split("  ").next().and_then(|line| line.split(['|', '>', '<']).next()).unwrap_or_default();
            let parsed = parse(typed.trim_end()).unwrap_or_else(|error| panic!("{typed}: {error}"));
            if let Command::SetAcl(SetAcl { acl, .. }) = parsed.command {
                assert!(acl.0.iter().all(|entry| entry.scheme == "world" || entry.scheme == "digest"), "{typed}");
                acls += 1;
            }
        }
    }
    assert!(acls > 0);
}
