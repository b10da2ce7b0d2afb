//! What the commands and options of `etcdctl`, `consul`, `zkCli.sh` and the shell are called here.
//!
//! In each table, the first rule that matches applies. A rule for something that destroys data leads to a command that
//! asks first, or to the help.

/// The words `typed` at the start of a line become the words `instead`. The other words stay, unless `instead` ends
/// with `--help`.
pub(super) struct CommandRule {
    pub(super) typed: &'static str,
    pub(super) instead: &'static str,
    /// What the user has to know about the difference. May be empty.
    pub(super) note: &'static str,
}

/// In one of the `commands`, any of the options in `typed` is removed, and the command becomes the words `instead`. If
/// `instead` is empty, the command stays.
pub(super) struct OptionRule {
    pub(super) commands: &'static [&'static str],
    pub(super) typed: &'static [&'static str],
    pub(super) instead: &'static str,
    pub(super) note: &'static str,
}

/// The option `typed` becomes the client option `instead`, and keeps its value.
pub(super) struct ClientOptionRule {
    pub(super) typed: &'static str,
    /// The only value with which the option has this meaning.
    pub(super) value: Option<&'static str>,
    pub(super) instead: &'static str,
}

const fn command(typed: &'static str, instead: &'static str, note: &'static str) -> CommandRule {
    CommandRule { typed, instead, note }
}

const SECURITY: &str = "callers prove who they are with tokens, which `init` sets up";
const SESSIONS: &str = "a session keeps a znode alive for as long as its command runs";
const NO_COMPACTION: &str = "the servers do that by themselves";

pub(super) const COMMANDS: &[CommandRule] = &[
    // etcdctl
    command("snapshot save", "backup", ""),
    command("snapshot status", "snapshot inspect", ""),
    // That of etcd only writes a new data directory.
    command("snapshot restore", "restore --help", "`restore` replaces all data of the running ensemble"),
    command("member list", "members", ""),
    command("member", "reconfig --help", ""),
    command("move-leader", "transfer-leadership", ""),
    command("endpoint health", "status", ""),
    command("endpoint status", "status", ""),
    command("alarm list", "status", ""),
    command("compact", "status", NO_COMPACTION),
    command("compaction", "status", NO_COMPACTION),
    command("defrag", "status", NO_COMPACTION),
    command("txn", "multi --help", ""),
    command("lease list", "sessions", ""),
    command("lease revoke", "sessions --help", ""),
    command("lease", "register --help", SESSIONS),
    command("auth", "init --help", SECURITY),
    command("user", "init --help", SECURITY),
    command("role", "init --help", SECURITY),
    command("check perf", "bench --help", ""),
    // consul
    command("kv export", "export", ""),
    command("kv import", "import --help", "Consul's exports have another format"),
    command("kv", "", "its commands need no prefix here"),
    command("agent", "serve", ""),
    command("info", "status", ""),
    command("operator raft list-peers", "members", ""),
    command("session list", "sessions", ""),
    command("session", "register --help", SESSIONS),
    command("services register", "register --help", ""),
    command("acl", "getAcl --help", ""),
    command("tls", "init --help", "`init` writes the certificates"),
    // zkCli.sh
    command("connect", "shell --help", "name the servers with --server"),
    command("addauth", "whoami --help", "prove who you are with --password-file or --token-file"),
    command("ruok", "status", ""),
    command("srvr", "status", ""),
    command("mntr", "status", ""),
    // The shell
    command("mkdir", "create", ""),
    command("touch", "create", ""),
    command("rmdir", "delete", ""),
    command("unlink", "delete", ""),
    command("dir", "ls", ""),
    command("ll", "ls -l", ""),
    command("find", "ls -R", ""),
    command("grep", "search", ""),
    command("tail -f", "watch --data", ""),
    command("chmod", "setAcl --help", ""),
    command("cd", "ls", "there is no current znode, so each command takes a whole path"),
    // Other words
    command("tenant add", "tenant create", ""),
    command("edit", "put --help", "`get` a znode into a file, and `put` the file back"),
    command("list", "ls", ""),
    command("keys", "ls -R", ""),
    command("read", "get", ""),
    command("write", "put", ""),
    command("add", "create", ""),
    command("update", "set", ""),
    command("remove", "delete", ""),
    command("exists", "stat", ""),
    command("dump", "export", ""),
    command("health", "status", ""),
    command("ping", "status", ""),
    command("start", "serve", ""),
    command("server", "serve", ""),
    command("login", "token --help", "set your token in QUORATE_TOKEN"),
];

const fn option(
    commands: &'static [&'static str],
    typed: &'static [&'static str],
    instead: &'static str,
    note: &'static str,
) -> OptionRule {
    OptionRule { commands, typed, instead, note }
}

const PREFIX: &[&str] = &["--prefix", "-recurse", "--recurse"];
const RECURSIVE: &[&str] = &["-r", "-R", "--recursive"];
const SUBTREES: &str = "znodes form a tree, so you name a subtree instead of a prefix";
const ASKS: &str = "`deleteall` deletes a znode itself and all below it, after a question";

pub(super) const OPTIONS: &[OptionRule] = &[
    option(&["get", "tree"], &["--count-only"], "getAllChildrenNumber", ""),
    option(&["get", "tree"], &["--keys-only"], "ls -R", ""),
    option(&["get"], &["-keys"], "ls", ""),
    option(&["get"], PREFIX, "tree --data", SUBTREES),
    option(&["get"], RECURSIVE, "tree --data", ""),
    option(&["get"], &["--print-value-only", "--raw"], "", "it prints only the data anyway"),
    option(&["get"], &["-detailed"], "get --stat", ""),
    option(&["get"], &["--rev"], "history --help", "`history` shows earlier data, and `tree --at` an earlier state"),
    option(&["ls"], &["-l", "-la", "-al", "-lh", "-lah"], "tree --depth 1 --data", ""),
    option(&["ls"], &["-r"], "ls -R", ""),
    option(&["ls", "tree", "getAllChildrenNumber"], PREFIX, "", SUBTREES),
    option(&["ls"], &["-a", "-1"], "", ""),
    option(&["watch"], PREFIX, "watch -R", SUBTREES),
    option(&["watch"], &["-r"], "watch -R", ""),
    option(&["watch"], &["--prev-kv"], "watch --previous", ""),
    option(&["watch"], &["--rev"], "watch --help", "--from begins after a zxid"),
    option(&["delete"], PREFIX, "deleteall", ASKS),
    option(&["delete"], RECURSIVE, "deleteall", ASKS),
    option(&["delete"], &["-rf", "-fr", "-Rf"], "deleteall", ASKS),
    option(&["delete", "deleteall"], &["-f", "--force"], "", ""),
    option(&["put", "set"], &["--lease", "-session", "-acquire"], "register --help", SESSIONS),
    option(&["set"], &["--ttl"], "put --help", "`put --ttl` creates or renews a znode with a time to live"),
    option(
        &["put"],
        &["-cas", "-modify-index"],
        "set --help",
        "`set` takes conditions, and `create` writes only a new znode",
    ),
    option(&["put"], &["-flags"], "put --help", "a znode has no flags"),
    option(&["put", "delete"], &["--prev-kv"], "history --help", "`history` shows the earlier data of a znode"),
    option(&["lock"], &["--ttl"], "lock --help", "--session-timeout says how long a lock outlasts its holder"),
    option(&["ls"], &["-name", "-iname"], "search --help", ""),
    option(&["put"], &["-p", "--parents"], "", "it creates missing parents anyway"),
    option(&["set"], &["-p", "--parents"], "put", "`put` creates a znode and its parents if they are missing"),
    option(&["search"], &["-r", "-R", "-i", "-ri"], "", "it searches a subtree, in any case of letters"),
    option(&["status"], &["--cluster"], "", "it shows all servers anyway"),
    option(&["serve"], &["-dev", "--dev"], "", "it needs no configuration"),
];

const fn client_option(typed: &'static str, value: Option<&'static str>, instead: &'static str) -> ClientOptionRule {
    ClientOptionRule { typed, value, instead }
}

pub(super) const CLIENT_OPTIONS: &[ClientOptionRule] = &[
    client_option("-server", None, "--server"),
    client_option("--endpoint", None, "--server"),
    client_option("-ca-file", None, "--ca"),
    client_option("-o", Some("json"), "--output"),
    client_option("-w", Some("json"), "--output"),
    client_option("--write-out", Some("json"), "--output"),
    client_option("-format", Some("json"), "--output"),
];
