//! The command line: commands and their options, `--help`, and the client options that a command rejects.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use quorate_server::config::Settings;

use crate::backups::OfflineSource;
use crate::{backups, dev_cluster, gateway, import_zookeeper, init, logs, manuals, serve, token, zookeeper_cli};

/// Quorate: a coordination service with ZooKeeper's model. Without a command it runs a server, as `quorate serve` does:
/// with its data in ./quorate-data.
#[derive(Parser)]
#[command(name = "quorate", version = env!("VERSION_WITH_COMMIT"), about)]
struct Cli {
    #[command(flatten)]
    client: quorate_cli::Global,
    #[command(subcommand)]
    command: Option<Command>,
}

const SERVE_EXAMPLES: &str = "\
Examples:
  quorate serve --data-dir /var/lib/quorate
  quorate serve --config /etc/quorate/quorate.toml
  quorate serve --temporary                 for a test
  quorate serve --config zoo.cfg --check    prints the effective addresses";

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run a server: data in ./quorate-data, all APIs on loopback
    #[command(after_help = SERVE_EXAMPLES)]
    Serve(Box<Settings>),
    /// Write the certificates, keys and configuration of a secure ensemble
    Init(init::Init),
    /// Run several servers on this host, for development and tests
    DevCluster(dev_cluster::Options),
    /// Run the HTTP API as a separate process, for the servers given by --server
    Gateway(gateway::Options),
    #[command(flatten)]
    Client(quorate_cli::Command),
    #[command(skip)]
    OfflineExport(quorate_cli::Export, OfflineSource),
    #[command(skip)]
    OfflineUndo(quorate_cli::Undo, OfflineSource),
    #[command(flatten)]
    Backups(backups::Command),
    #[command(flatten)]
    ImportZookeeper(import_zookeeper::Command),
    #[command(flatten)]
    Logs(logs::Command),
    #[command(flatten)]
    Token(token::Command),
    #[command(flatten)]
    ZookeeperCli(zookeeper_cli::Command),
    #[command(flatten)]
    Manuals(manuals::Command),
}

/// The commands that a new user needs, with which `--help` begins.
const FIRST_STEPS: &str = "
  quorate serve                  run a server; type the rest in another terminal
  quorate put /app/color blue    write a value
  quorate get /app/color         read it
  quorate ls /app                list what is below a path
  quorate watch -R /app          follow the changes there";

/// Commands by topic, for `--help`.
const COMMAND_GROUPS: [(&str, &[&str]); 10] = [
    ("Servers", &["serve", "dev-cluster", "init", "gateway"]),
    (
        "Znodes",
        &[
            "put",
            "get",
            "create",
            "set",
            "ls",
            "stat",
            "delete",
            "deleteall",
            "tree",
            "search",
            "multi",
            "getEphemerals",
            "getAllChildrenNumber",
            "du",
            "sync",
            "export",
            "import",
            "apply",
        ],
    ),
    (
        "Permissions and quotas",
        &["getAcl", "setAcl", "protect", "access", "whoami", "setquota", "listquota", "delquota"],
    ),
    ("Tokens and tenants", &["token", "tenant"]),
    ("Changes", &["watch", "history", "undo", "addWatch", "removewatches"]),
    ("Locks, elections and sessions", &["lock", "elect", "register", "sessions"]),
    (
        "Ensemble",
        &["status", "events", "top", "members", "config", "reconfig", "transfer-leadership", "bench", "version"],
    ),
    ("Backups", &["backup", "restore", "recover", "set-aside", "snapshot", "log"]),
    ("From and to ZooKeeper", &["import-zookeeper", "takeover", "export-zookeeper"]),
    ("Command line", &["shell", "completions", "man", "help"]),
];

/// The definition of the command line. The help of a command does not show the client options that it rejects.
pub(crate) fn command_line() -> clap::Command {
    let cli = Cli::command().mut_subcommand("export", OfflineSource::add_to_export);
    let cli = cli.mut_subcommand("undo", OfflineSource::add_to_undo);
    let client_options: Vec<Arg> = cli.get_arguments().filter(|option| option.is_global_set()).cloned().collect();
    let cli = cli.mut_subcommands(|command| {
        let is_rejected = |option: &&Arg| option.get_long().is_some_and(|name| rejects(command.get_name(), name));
        // A command's own definition of an option replaces the global one.
        let hidden: Vec<Arg> =
            client_options.iter().filter(is_rejected).map(|option| option.clone().hide(true)).collect();
        let is_token = command.get_name() == "token";
        let command = command.args(hidden);
        if !is_token {
            return command;
        }
        // Unlike the other commands for tokens, this one calls a server.
        let is_accepted = |option: &&Arg| option.get_long().is_some_and(|name| !rejects("token revoke", name));
        command.mut_subcommand("revoke", |revoke| revoke.args(client_options.iter().filter(is_accepted).cloned()))
    });
    let template = help_template(&cli);
    cli.help_template(template)
}

/// The template of `quorate --help`. It lists the commands by topic, which clap cannot do itself.
fn help_template(cli: &clap::Command) -> String {
    let header = cli.get_styles().get_header();
    let mut commands = format!("{header}First steps:{header:#}{FIRST_STEPS}\n\n");
    for (topic, names) in COMMAND_GROUPS {
        commands.push_str(&format!("{header}{topic}:{header:#}\n"));
        for name in names {
            let about = cli.find_subcommand(name).and_then(clap::Command::get_about).map(ToString::to_string);
            // clap adds the command `help` later.
            let about = about.unwrap_or_else(|| "Print the help of a command".to_owned());
            commands.push_str(&format!("  {name:<22}{about}\n"));
        }
        commands.push('\n');
    }
    format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{commands}{header}Options:{header:#}\n{{options}}{{after-help}}"
    )
}

/// Whether a command rejects a client option. The commands for tokens have two words, such as `token mint`.
fn rejects(command: &str, option: &str) -> bool {
    match command {
        "serve" | "dev-cluster" | "init" | "zookeeper-cli" => true,
        // The gateway is a client of its servers, but prints no results, serves all znodes, and has no token.
        "gateway" => ["output", "chroot", "token-file", "password-file", "tenant"].contains(&option),
        // These commands use all znodes, or none. If the options were ignored, a backup meant for a subtree would
        // contain all znodes.
        "backup" | "recover" | "set-aside" | "snapshot" | "import-zookeeper" | "export-zookeeper" | "log"
        | "completions" | "man" | "token revoke" => ["chroot", "tenant"].contains(&option),
        // `restore` has an option --tenant of its own.
        "restore" => option == "chroot",
        // These commands need no server.
        "token" | "token keygen" | "token mint" | "token inspect" => option != "output",
        _ => false,
    }
}

/// Returns the command with its options, and the client options.
pub(crate) fn parse_arguments(
    arguments: impl IntoIterator<Item = OsString>,
) -> Result<(Command, quorate_cli::Global), clap::Error> {
    let arguments = Vec::from_iter(arguments);
    let mut definition = command_line();
    if arguments.iter().any(|argument| argument == "--temporary") {
        definition = definition.mut_subcommand("serve", serve::temporary::isolate);
    }
    let matches = definition.try_get_matches_from(&arguments).map_err(|error| shorten_help(error, &arguments))?;
    let cli = Cli::from_arg_matches(&matches)?;
    let name = match matches.subcommand() {
        None => "serve".to_owned(),
        Some(("token", token)) => format!("token {}", token.subcommand_name().unwrap_or_default()),
        Some((name, _)) => name.to_owned(),
    };
    // These commands have options of their own with the names of client options.
    let own_options: &[&str] = match name.as_str() {
        "token mint" => &["key", "tenant"],
        "token revoke" => &["tenant"],
        _ => &[],
    };
    let is_rejected = |option: &String| rejects(&name, option) && !own_options.contains(&option.as_str());
    if let Some(option) = given_client_options(&matches).into_iter().find(is_rejected) {
        let text = format!("`quorate {name}` has no option --{option}");
        return Err(command_line().error(ErrorKind::ArgumentConflict, text));
    }
    let offline = ["export", "undo"].into_iter().find_map(|name| matches.subcommand_matches(name));
    let offline = offline.map(OfflineSource::from_arg_matches).transpose()?;
    let command = match (cli.command, offline.filter(OfflineSource::is_requested)) {
        (Some(Command::Client(quorate_cli::Command::Export(export))), Some(offline)) => {
            Command::OfflineExport(export, offline)
        }
        (Some(Command::Client(quorate_cli::Command::Undo(undo))), Some(offline)) => Command::OfflineUndo(undo, offline),
        (Some(command), _) => command,
        // Parses the settings of `serve` from the environment.
        (None, _) => Command::from_arg_matches(&command_line().try_get_matches_from(["quorate", "serve"])?)?,
    };
    let mut client = cli.client;
    // These commands need no server, so an unreadable password file must not stop them.
    if matches!(
        name.as_str(),
        "import-zookeeper"
            | "log"
            | "recover"
            | "set-aside"
            | "snapshot"
            | "token keygen"
            | "token mint"
            | "token inspect"
    ) {
        client.password_file = None;
    }
    Ok((command, client))
}

/// Leaves the rarer client options out of the help of a command. Completions and manual pages keep them.
fn shorten_help(error: clap::Error, arguments: &[OsString]) -> clap::Error {
    if error.kind() != ErrorKind::DisplayHelp || !error.to_string().contains("\nClient options:") {
        return error;
    }
    let shorter = command_line().mut_args(|option| {
        let is_rare = !matches!(option.get_long(), Some("server" | "output"));
        option.hide(is_rare).help_heading("Client options (`quorate --help` has all)")
    });
    shorter.try_get_matches_from(arguments).err().unwrap_or(error)
}

/// The client options on the command line, before or after the command.
fn given_client_options(matches: &ArgMatches) -> Vec<String> {
    let options = quorate_cli::Global::augment_args(clap::Command::new("client"));
    let is_given = |option: &&Arg| matches.value_source(option.get_id().as_str()) == Some(ValueSource::CommandLine);
    options.get_arguments().filter(is_given).filter_map(|option| option.get_long().map(str::to_owned)).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn parse(line: &str) -> Result<(Command, quorate_cli::Global), ErrorKind> {
        parse_arguments(line.split(' ').map(OsString::from)).map_err(|error| error.kind())
    }

    #[test]
    fn no_command_means_serve() {
        assert!(matches!(parse("quorate"), Ok((Command::Serve(_), _))));
        assert!(matches!(parse("quorate serve --data-dir x"), Ok((Command::Serve(_), _))));
        assert!(matches!(parse("quorate --output json get /a"), Ok((Command::Client(_), _))));
        // The help names the directory that such a server creates.
        assert!(command_line().render_help().to_string().contains("./quorate-data"));
    }

    #[test]
    fn commands_reject_client_options_that_they_lack() {
        for line in [
            "quorate --output json",
            "quorate --server h:1",
            "quorate --timeout 10s",
            "quorate serve --server h:1",
            "quorate serve --timeout 3s",
            "quorate --output text serve",
            "quorate dev-cluster --server h:1",
            "quorate gateway --output json",
            "quorate gateway --token-file token",
            "quorate --chroot /a restore x",
            "quorate backup --chroot /a x",
            "quorate token keygen --server h:1 x",
            "quorate token keygen --tenant shop x",
            "quorate token revoke --subject a/b --chroot /a",
            "quorate gateway --tenant shop",
            "quorate --tenant shop backup x",
        ] {
            assert_eq!(parse(line).err(), Some(ErrorKind::ArgumentConflict), "{line}");
        }
    }

    #[test]
    fn token_mint_has_its_own_key_option() {
        let Ok((Command::Token(command), _)) = parse("quorate token mint --key a.key --subject me") else {
            panic!("no token")
        };
        assert!(format!("{command:?}").contains("key: \"a.key\""), "{command:?}");
        assert!(parse("quorate token inspect --output json").is_ok());
    }

    #[test]
    fn tokens_are_revoked_at_a_server() {
        let line = "quorate token revoke --tenant shop --server h:1 --cert a.pem --key a.key";
        let Ok((Command::Token(command), client)) = parse(line) else { panic!("not parsed") };
        assert!(format!("{command:?}").contains("tenant: Some(\"shop\")"), "{command:?}");
        assert_eq!((client.server, client.key), (vec!["h:1".to_owned()], Some("a.key".into())));
        assert_eq!(parse("quorate token revoke").err(), Some(ErrorKind::MissingRequiredArgument));
        // An empty variable in a script must not revoke the tokens of all tenants.
        assert!(parse("quorate token revoke --subject a/b --tenant ").is_err());
    }

    #[test]
    fn restore_has_its_own_tenant_option() {
        for line in ["quorate restore x --tenant shop --from /a", "quorate --tenant shop restore x --from /a"] {
            let Ok((Command::Backups(command), _)) = parse(line) else { panic!("not parsed: {line}") };
            assert!(format!("{command:?}").contains("tenant: Some(\"shop\")"), "{command:?}");
        }
    }

    #[test]
    fn password_file_is_read_for_a_client() {
        let parse = |line| parse(line).unwrap_or_else(|error| panic!("{line}: {error}")).1;
        let failure = parse("quorate --password-file /none/password get /a").client().map(|_| ());
        assert!(failure.is_err_and(|failure| failure.to_string().contains("/none/password")));
        assert!(parse("quorate --password-file /none/password log dump /data").client().is_ok());
    }

    #[test]
    fn gateway_accepts_connection_options() {
        let Ok((Command::Gateway(_), client)) = parse("quorate gateway --server a:1,b:2 --timeout 3s") else {
            panic!("no gateway")
        };
        assert_eq!((client.server, client.timeout), (vec!["a:1".to_owned(), "b:2".to_owned()], Duration::from_secs(3)));
    }

    #[test]
    fn arguments_of_zookeepers_client_are_not_parsed_here() {
        let Ok((Command::ZookeeperCli(command), _)) = parse("quorate zookeeper-cli -- -server h:1 ls -s --output")
        else {
            panic!("not parsed")
        };
        assert!(format!("{command:?}").contains(r#"["-server", "h:1", "ls", "-s", "--output"]"#), "{command:?}");
        assert!(parse("quorate zookeeper-cli").is_ok());
    }

    #[test]
    fn help_is_a_command() {
        assert_eq!(parse("quorate help").err(), Some(ErrorKind::DisplayHelp));
        assert_eq!(parse("quorate help create").err(), Some(ErrorKind::DisplayHelp));
    }

    #[test]
    fn help_lists_every_visible_command() {
        let cli = Cli::command();
        let visible = cli.get_subcommands().filter(|command| !command.is_hide_set()).map(clap::Command::get_name);
        let mut visible: Vec<&str> = visible.chain(["help"]).collect();
        let mut listed = COMMAND_GROUPS.map(|(_, names)| names).concat();
        visible.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, visible);
    }

    #[test]
    fn help_of_a_server_has_no_client_options() {
        let mut cli = command_line();
        cli.build();
        let help = |name: &str| cli.find_subcommand(name).expect("a command").clone().render_long_help().to_string();
        assert!(!help("serve").contains("--timeout") && help("gateway").contains("--timeout"));
    }
}
