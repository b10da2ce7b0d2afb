//! What people type first, because they know `etcdctl`, `consul kv`, `zkCli.sh` or the shell. Each line works, or its
//! message has a command line that works when it is pasted.

use std::process::Command;

use quorate_tests::harness::{Server, remove_settings, server_binary};
use tempfile::TempDir;

use super::{CommandOutput, run_to_end};

/// What the server has before each guess, as `PATH=DATA`.
const BEFORE: [&str; 3] = ["/app=null", "/app/color=blue", "/app/size=7"];

/// Prints the znodes in the form of [`BEFORE`].
const STATE: &str =
    r#"quorate tree --data --output json | sed -E 's/\{"path":"([^"]*)","data":"?([^"]*)"?,"enc.*/\1=\2/'"#;

/// What the guess, or else its tip, has to do.
#[derive(Clone, Copy)]
enum Effect {
    /// Prints a text, and changes nothing.
    Prints(&'static str),
    /// Adds or changes these znodes.
    Writes(&'static [&'static str]),
    /// Deletes these znodes.
    Deletes(&'static [&'static str]),
}

use Effect::{Deletes, Prints, Writes};

/// The guess, the tip if it does not work by itself, and the effect. `$G` is the address of the server.
const GUESSES: &[(&str, Option<&str>, Effect)] = &[
    // etcdctl
    ("put /a/b 1", None, Writes(&["/a=null", "/a/b=1"])),
    ("put /app/color red", None, Writes(&["/app/color=red"])),
    ("put foo foo", Some("put /foo foo"), Writes(&["/foo=foo"])),
    ("put /a -- -x", None, Writes(&["/a=-x"])),
    ("get app/color", Some("get /app/color"), Prints("blue")),
    ("get /app/ --prefix", Some("tree --data /app"), Prints("blue")),
    ("get '' --prefix --keys-only", Some("ls -R /"), Prints("/app/size")),
    ("get /app/color --print-value-only", Some("get /app/color"), Prints("blue")),
    ("get /app/color -w json", Some("get /app/color --output json"), Prints(r#""data":"blue""#)),
    ("--write-out=json get /app/color", Some("--output json get /app/color"), Prints(r#""data":"blue""#)),
    ("get /app/color --rev=4", Some("history --help"), Prints("Usage: quorate history")),
    ("--endpoints=http://$G get /app/color", None, Prints("blue")),
    ("del /app/color", None, Deletes(&["/app/color"])),
    ("del --prefix /app/", Some("deleteall /app"), Deletes(&["/app", "/app/color", "/app/size"])),
    ("watch --prefix /app -i -n 1", Some("watch -R /app -i -n 1"), Prints("created /app")),
    ("watch /app --prev-kv -i -n 1", Some("watch --previous /app -i -n 1"), Prints("created /app")),
    ("put /a 1 --lease=694d", Some("register --help"), Prints("Usage: quorate register")),
    ("lease grant 60", Some("register --help"), Prints("Usage: quorate register")),
    ("txn", Some("multi --help"), Prints("Usage: quorate multi")),
    ("snapshot save backup.db", Some("backup backup.db"), Prints("verified")),
    ("snapshot status backup.db", Some("snapshot inspect backup.db"), Prints("znodes")),
    ("snapshot restore backup.db", Some("restore --help"), Prints("Usage: quorate restore")),
    ("member list", Some("members"), Prints("leads")),
    ("member list -w table", Some("members --help"), Prints("Usage: quorate members")),
    ("endpoint health", Some("status"), Prints("serving")),
    ("endpoint status --cluster", Some("status"), Prints("serving")),
    ("user add root", Some("init --help"), Prints("Usage: quorate init")),
    ("lock /locks/l -- echo held", None, Prints("held")),
    ("lock /locks/l echo held", Some("lock /locks/l -- echo held"), Prints("held")),
    ("elect /locks/e -- echo leading", None, Prints("leading")),
    ("get /app --prefix --count-only", Some("getAllChildrenNumber /app"), Prints("2")),
    ("get /app --prefix --limit 1", Some("tree --help"), Prints("Usage: quorate tree")),
    ("del --prefix ''", Some("deleteall --help"), Prints("Usage: quorate deleteall")),
    // consul kv
    ("kv put -flags=42 a", Some("put --help"), Prints("Usage: quorate put")),
    ("kv put a/b 1", Some("put /a/b 1"), Writes(&["/a=null", "/a/b=1"])),
    ("kv get app/color", Some("get /app/color"), Prints("blue")),
    ("kv get -recurse app/", Some("tree --data /app"), Prints("blue")),
    ("kv get -keys app/", Some("ls /app"), Prints("color")),
    ("kv get -detailed app/color", Some("get --stat /app/color"), Prints("dataVersion")),
    ("kv delete app/size", Some("delete /app/size"), Deletes(&["/app/size"])),
    ("kv delete -recurse app", Some("deleteall /app"), Deletes(&["/app", "/app/color", "/app/size"])),
    ("kv export app/", Some("export /app"), Prints("quorate_export")),
    ("operator raft list-peers", Some("members"), Prints("leads")),
    ("agent -dev --help", Some("serve --help"), Prints("Usage: quorate serve")),
    // zkCli.sh
    ("-server $G ls /app", Some("--server $G ls /app"), Prints("color")),
    ("create /a x", None, Writes(&["/a=x"])),
    ("create /a -param", Some("create /a -- -param"), Writes(&["/a=-param"])),
    ("create /a/b -param -p", Some("create /a/b -p -- -param"), Writes(&["/a=null", "/a/b=-param"])),
    ("set /app/color -verbose", Some("set /app/color -- -verbose"), Writes(&["/app/color=-verbose"])),
    ("set /new/a 'x y'", Some("put /new/a 'x y'"), Writes(&["/new=null", "/new/a=x y"])),
    ("set -u /new/a 1", Some("put /new/a 1"), Writes(&["/new=null", "/new/a=1"])),
    ("set -p /new/a 1", Some("put /new/a 1"), Writes(&["/new=null", "/new/a=1"])),
    ("set /app/size 8 0", Some("set /app/size 8 -v 0"), Writes(&["/app/size=8"])),
    ("delete /app/size 0", Some("delete /app/size -v 0"), Deletes(&["/app/size"])),
    ("ruok", Some("status"), Prints("serving")),
    ("rmr /app --yes", None, Deletes(&["/app", "/app/color", "/app/size"])),
    // The shell
    ("cat /app/color", None, Prints("blue")),
    ("rm /app/color", None, Deletes(&["/app/color"])),
    ("rm -f /app/color", Some("rm /app/color"), Deletes(&["/app/color"])),
    ("rm -rf /app", Some("deleteall /app"), Deletes(&["/app", "/app/color", "/app/size"])),
    ("delete -r /app", Some("deleteall /app"), Deletes(&["/app", "/app/color", "/app/size"])),
    ("rmdir /app/size", Some("delete /app/size"), Deletes(&["/app/size"])),
    ("ls -l /app", Some("tree --depth 1 --data /app"), Prints("blue")),
    ("ls -r /app", Some("ls -R /app"), Prints("/app/color")),
    ("ls /app/", Some("ls /app"), Prints("color")),
    ("ls /app -o json", Some("ls /app --output json"), Prints(r#"["color","size"]"#)),
    ("mkdir -p /a/b", Some("create -p /a/b"), Writes(&["/a=null", "/a/b=null"])),
    ("mkdir /a /b", Some("create --help"), Prints("Usage: quorate create")),
    ("touch /a", Some("create /a"), Writes(&["/a=null"])),
    ("find /app", Some("ls -R /app"), Prints("/app/size")),
    ("grep -r blue /app", Some("search blue /app"), Prints("/app/color")),
    ("cp -r /app/size /b", Some("export /app/size | quorate import - --to /b"), Writes(&["/b=7"])),
    (
        "mv /app/size /b --server $G",
        Some("export /app/size --server $G | quorate import - --to /b --server $G"),
        Writes(&["/b=7"]),
    ),
];

/// A shell with a terminal, and a server.
struct User {
    server: Server,
    dir: TempDir,
}

impl User {
    fn new() -> User {
        User { server: Server::start(), dir: tempfile::tempdir().unwrap() }
    }

    /// Runs a line without a terminal, as a script does.
    fn script(&self, line: &str) -> CommandOutput {
        self.run(&["sh", "-c", line], b"")
    }

    /// Types a line at a terminal, and answers yes if it asks. Standard output has all that the terminal shows.
    fn types(&self, line: &str) -> CommandOutput {
        let answer: &[u8] = if line.contains("deleteall") { b"y\n" } else { b"" };
        let mut output = self.run(&["script", "--quiet", "--return", "--command", line, "/dev/null"], answer);
        output.stdout = output.stdout.replace("\r\n", "\n");
        output
    }

    fn run(&self, words: &[&str], input: &[u8]) -> CommandOutput {
        let path = format!("{}:{}", server_binary().parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut command = Command::new(words[0]);
        remove_settings(&mut command);
        command.args(&words[1..]).current_dir(&self.dir).env("PATH", path).env("SHELL", "sh").env("NO_COLOR", "1");
        command.env("QUORATE_SERVER", self.server.address("grpc")).env("G", self.server.address("grpc"));
        run_to_end(command, input)
    }

    fn reset(&self) {
        let delete = "for name in $(quorate ls / | grep -vx zookeeper); do quorate deleteall /$name --yes; done";
        let output = self.script(&format!("{delete}; quorate put /app/color blue && quorate put /app/size 7"));
        assert_eq!(output.code, 0, "{output:?}");
    }

    fn state(&self) -> Vec<String> {
        let is_own = |line: &&str| !["/=", "/zookeeper", "/locks"].iter().any(|other| line.starts_with(other));
        let mut state: Vec<String> = self.script(STATE).stdout.lines().filter(is_own).map(str::to_owned).collect();
        state.sort();
        state
    }
}

fn state_after(effect: Effect) -> Vec<String> {
    let path_of = |znode: &'static str| znode.split('=').next().unwrap();
    let mut state = BEFORE.to_vec();
    match effect {
        Prints(_) => {}
        Deletes(paths) => state.retain(|znode| !paths.contains(&path_of(znode))),
        Writes(znodes) => {
            state.retain(|old| znodes.iter().all(|new| path_of(new) != path_of(old)));
            state.extend(znodes);
        }
    }
    state.sort_unstable();
    state.into_iter().map(str::to_owned).collect()
}

/// Returns the command line in a message.
fn tip_in(message: &str) -> Option<&str> {
    message.split_once("Try:\n")?.1.lines().next().map(str::trim)
}

#[test]
fn each_guess_works_or_has_a_tip_that_does() {
    assert!(GUESSES.len() >= 40);
    let user = User::new();
    user.reset();
    for (guess, expected_tip, effect) in GUESSES {
        let mut output = user.types(&format!("quorate {guess}"));
        let tip = tip_in(&output.stdout).map(str::to_owned);
        let expected_tip =
            expected_tip.map(|tip| format!("quorate {}", tip.replace("$G", user.server.address("grpc"))));
        assert_eq!(tip, expected_tip, "{guess}: {output:?}");
        if let Some(tip) = tip {
            assert!([2, 3].contains(&output.code), "{guess}: {output:?}");
            assert_eq!(user.state(), state_after(Prints("")), "{guess} has had an effect");
            output = user.types(&tip);
        }
        assert_eq!(output.code, 0, "{guess}: {output:?}");
        assert_eq!(user.state(), state_after(*effect), "{guess}");
        match effect {
            Prints(text) => assert!(output.stdout.contains(text), "{guess}: {output:?}"),
            Writes(_) | Deletes(_) => user.reset(),
        }
    }
}

#[test]
fn no_tip_does_more_than_was_asked_for() {
    let user = User::new();
    for (guess, expected_tip) in [
        ("reset", None),
        ("restart", None),
        ("delay", None),
        ("mv /a /a/b", Some("export /a | quorate import - --to /a/b")),
        ("rm -r .", Some("deleteall --help")),
        ("rm -r /a /b", Some("deleteall --help")),
        ("rm -rf /app -y", Some("deleteall /app")),
        ("deleteall app --yes", Some("deleteall /app")),
        // A variable is empty.
        ("deleteall /app/ --yes", None),
        ("delete /app//color", None),
        ("rm -r /app//color", Some("deleteall --help")),
        ("put /app/ x", None),
        ("set /app/color -f", None),
        // These arguments of etcdctl are no programs.
        ("elect /e proposal", Some("elect /e --data proposal")),
        ("watch a z", None),
        ("get /a --unheard-of", None),
    ] {
        let output = user.types(&format!("quorate {guess}"));
        assert_eq!(output.code, 2, "{guess}: {output:?}");
        assert_eq!(tip_in(&output.stdout).and_then(|tip| tip.strip_prefix("quorate ")), expected_tip, "{guess}");
        assert!(!output.stdout.contains("tip:"), "{guess}: {output:?}");
    }
    assert!(user.script("quorate delet /a").stderr.contains("exists: 'delete'\n"));
}

#[test]
fn tip_in_the_log_of_a_script_has_no_secret() {
    let user = User::new();
    for (line, tip) in [
        ("set /new hunter2", "put /new DATA"),
        ("put new secret", "put /new DATA"),
        ("set /new -Xy9secret", "set /new -- DATA"),
        ("create new 1 digest:me:aYXlLOpEooaV1cRAvUL1fp9Qt7E=:cdrwa", "create /new 1 ACL"),
        ("put foo bar", "put /foo bar"),
    ] {
        assert_eq!(tip_in(&user.script(&format!("quorate {line}")).stderr), Some(format!("quorate {tip}").as_str()));
    }
    // A write with a condition must not become one without.
    assert_eq!(tip_in(&user.script("quorate set /new 1 -v 3").stderr), None);
    assert_eq!(user.script("quorate set /new 1 --output json").stderr.lines().count(), 1);
}

#[test]
fn shell_has_the_aliases_and_the_tips() {
    let user = User::new();
    let output = user.run(&["quorate", "shell", "--keep-going"], b"put /a/b 1\ncat /a/b\nls -r /a\nput /a\nrm /a/b\n");
    assert_eq!((output.stdout.as_str(), tip_in(&output.stderr)), ("1", Some("ls -R /a")));
    assert!(output.stderr.contains("the shell reads standard input"), "{output:?}");
    assert_eq!(user.state(), ["/a=null"]);
}

#[test]
fn put_stores_the_exact_bytes_of_its_input() {
    let user = User::new();
    for (data, base64) in [(&b"line\n"[..], "bGluZQo=\n"), (b"\0\xff\r\n", "AP8NCg==\n")] {
        let output = user.run(&["quorate", "put", "/a/b/c"], data);
        assert_eq!((output.code, output.stdout.as_str()), (0, ""));
        assert_eq!(user.script("quorate get --base64 /a/b/c").stdout, base64);
    }
    assert!(user.script("quorate put /a/b/c 1 --output json").stdout.contains(r#""created":false"#));
    // All but one of them find that another has created the znode.
    let at_once = user.script("seq 20 | xargs -P 20 -n 1 quorate put /x/y/z && quorate stat /x/y/z");
    assert!(at_once.stdout.contains("dataVersion = 19\n"), "{at_once:?}");
}

#[test]
fn data_or_time_that_is_probably_not_meant_is_refused() {
    let user = User::new();
    for (line, advice) in [
        ("quorate put /a $UNSET < /dev/null", "quorate put /a ''"),
        ("touch f && quorate put /a @f", "use --file f"),
        ("quorate create /a @f", "use --file f"),
        ("quorate multi 'set /a @f --upsert'", "use --file f"),
        ("quorate create /a x --ttl 60", "write 60s"),
        ("quorate multi 'create /a x -t 60'", "write 60s"),
    ] {
        let output = user.script(line);
        assert_eq!((output.code, output.stderr.contains(advice)), (2, true), "{line}: {output:?}");
    }
    assert_eq!(user.state(), [""; 0]);
    let meant = user.script("quorate put /a '' && quorate put /b @g && printf @f | quorate put /c && quorate get /c");
    assert_eq!((meant.code, meant.stdout.as_str()), (0, "@f"));
}

#[test]
fn endless_input_of_a_multi_is_refused() {
    let user = User::new();
    for (line, limit) in [
        ("quorate multi --file /dev/zero", "more than 64"),
        ("yes | quorate multi", "more than 64"),
        ("seq -f 'create /%g' 4097 | quorate multi", "more than 4096 changes"),
    ] {
        let output = user.script(line);
        assert_eq!((output.code, output.stderr.contains(limit)), (1, true), "{line}: {output:?}");
    }
}

#[test]
fn likely_mistakes_get_a_warning_and_keep_their_effect() {
    let user = User::new();
    let check = |line: &str, stdout: &str, warning: &str| {
        let output = user.script(line);
        assert_eq!((output.code, output.stdout.as_str()), (0, stdout), "{line}: {output:?}");
        assert!(
            output.stderr.contains(warning) && output.stderr.is_empty() == warning.is_empty(),
            "{line}: {output:?}"
        );
    };
    // The rest of the input stays for the loop.
    check(
        "printf 'a\\nb\\n' | while read -r name; do quorate create /$name; done",
        "/a\n/b\n",
        "add `-` after the path",
    );
    check("quorate create /c && echo x | quorate create /d y", "/c\n/d\n", "");
    check("quorate create /h x 'jwt: local/alice:cdrwa'", "/h\n", "matches no caller: remove the space after `jwt:`");
    check("quorate create /i x jwt:lokal/alice:cdrwa", "/i\n", "the servers have no issuer `lokal`");
    check("quorate multi 'setAcl /c \"x509: CN=me:cdrwa\"'", "setAcl /c aversion=1\n", "remove the space");
    let many = user.script("seq -f 'create /m%g x jwt:lokal/alice:cdrwa' 100 | quorate multi");
    assert_eq!((many.code, many.stderr.lines().count()), (0, 1), "{many:?}");
    assert!(user.script("quorate token mint --key k --subject me --ttl 3600").stderr.contains("write 3600s"));

    let whoami = user.script("echo me:password > login && quorate --password-file login whoami");
    let (_, entry) = whoami.stderr.trim_end().split_once("in an ACL, write: ").unwrap();
    check(&format!("quorate --password-file login create /j mine {entry}"), "/j\n", "");
    check("quorate --password-file login get /j && ! quorate get /j 2> /dev/null", "mine", "");
}

#[test]
fn options_take_a_zxid_in_both_forms() {
    let user = User::new();
    user.reset();
    let stat = user.script("quorate stat /app/size | sed -n 's/^mZxid = //p'").stdout;
    let hexadecimal = stat.trim();
    let decimal = u64::from_str_radix(&hexadecimal[2..], 16).unwrap().to_string();
    user.script("quorate rm /app/color");
    let data_dir = user.server.data_dir();
    for line in [
        "export /app --log DIR --before ZXID",
        "log dump DIR --from ZXID --to ZXID",
        "watch /app/color --from ZXID --previous -n 1",
        "multi 'check /app/size --if-mzxid ZXID'",
    ] {
        let line = format!("quorate {}", line.replace("DIR", data_dir.to_str().unwrap()));
        let [one, other] = [hexadecimal, &decimal].map(|zxid| user.script(&line.replace("ZXID", zxid)));
        assert!(one.code == 0 && !one.stdout.is_empty() && one.stdout == other.stdout, "{line}: {one:?} {other:?}");
    }
}

#[test]
fn advice_for_a_zip_archive_works() {
    let user = User::new();
    let refused = user
        .script("mkdir c && echo 1 > c/a && (cd c && python3 -m zipfile -c ../c.zip a) && quorate apply c.zip --to /z");
    assert!(refused.stderr.contains("`unzip c.zip -d c.unzipped`, and apply c.unzipped"), "{refused:?}");
    let applied =
        user.script("python3 -m zipfile -e c.zip c.unzipped && quorate apply c.unzipped --to /z && quorate get /z/a");
    assert!(applied.stdout.ends_with("1\n"), "{applied:?}");
}

#[test]
fn part_of_a_subtree_never_looks_like_the_whole() {
    let user = User::new();
    assert_eq!(user.script("quorate put /app/host db && quorate create /app/key x world:anyone:w").code, 0);
    for command in ["tree", "tree --output json", "ls -R", "export", "export --format json", "export --format tar"] {
        let output = user.script(&format!("quorate {command} /app > out"));
        assert_eq!((output.code, output.stderr.contains("1 znode that you may not read")), (5, true), "{output:?}");
        assert_eq!(user.script("grep -q host out && ! quorate import out --to /copy").code, 0, "{command}");
    }
    assert_eq!(user.script("quorate tree / --depth 1").code, 0);
    assert_eq!(user.script("! quorate export /app -f file && ! ls file*").code, 0);
    for format in ["ndjson", "json", "tar"] {
        let copied = user.script(&format!(
            "quorate export /app --partial --format {format} -f part && quorate import part --to /{format}"
        ));
        assert_eq!(copied.code, 0, "{copied:?}");
        assert!(user.script("quorate apply part --prune").stderr.contains("is a partial export"), "{format}");
    }
}
