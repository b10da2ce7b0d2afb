//! `quorate restore` names the ACLs that it changes, to an operator who may read no znode.

use quorate_tests::harness::Server;

use super::{Cli, CommandOutput, run_to_end};
use crate::security::auth_files::AuthFiles;

const OPENED: &str =
    "loses its protection, and gets back the ACL world:anyone:cdrwa; its ACL now is jwt:local/owner:cdrwa";

struct Fixture {
    files: AuthFiles,
    server: Server,
}

impl Fixture {
    fn start() -> Fixture {
        let files = AuthFiles::create();
        Fixture { server: files.start_server(), files }
    }

    /// `caller` is a subject, and further options of `token mint`.
    fn run(&self, caller: &str, line: &str) -> CommandOutput {
        let mut command = Cli::of(&self.server).command(&line.split(' ').collect::<Vec<_>>());
        command.current_dir(self.files.dir()).env("QUORATE_TOKEN", self.files.mint(&format!("--subject {caller}")));
        run_to_end(command, b"")
    }

    fn run_all(&self, caller: &str, lines: &[&str]) {
        for line in lines {
            let output = self.run(caller, line);
            assert_eq!(output.code, 0, "{line}: {output:?}");
        }
    }

    /// Without `--yes`, the command ends where it would ask.
    fn warnings(&self, arguments: &str) -> Vec<String> {
        let output = self.run(OPERATOR, &format!("restore {arguments}"));
        assert_eq!(output.code, if arguments.contains("--yes") { 0 } else { 2 }, "{output:?}");
        output.stderr.lines().filter_map(|line| line.strip_prefix("warning: ")).map(str::to_owned).collect()
    }
}

const OPERATOR: &str = "olga --scope cluster:admin,cluster:read";
const OWNER: &str = "owner --scope znode:read,znode:write,cluster:read";

#[test]
fn restore_names_the_subtrees_whose_acls_change() {
    let fixture = Fixture::start();
    let shared = "protect /shared auth::cdrwa,digest:bob:c2VjcmV0:r";
    fixture.run_all(OWNER, &["create -p /team/a/b", "create /key", "protect /same", shared, "create /shared/a"]);
    let backup = fixture.run(OPERATOR, "backup saved").stdout;
    assert_eq!(fixture.warnings("saved"), [""; 0]);
    fixture.run_all(OWNER, &["protect /team", "protect /shared", "protect /new", "setAcl /key auth::r"]);
    let expected = [
        "/key gets back the ACL world:anyone:cdrwa; its ACL now is jwt:local/owner:r",
        "/new loses its protection: the restore deletes it; its ACL now is jwt:local/owner:cdrwa",
        "/shared gets back the ACL jwt:local/owner:cdrwa,digest:bob:x:r; its ACL now is jwt:local/owner:cdrwa",
        &format!("/team {OPENED}"),
    ];
    let zxid = backup.lines().find_map(|line| line.strip_prefix("zxid")).unwrap().trim();
    let from_log = fixture.warnings(&format!("--log {} --to {zxid}", fixture.server.data_dir().display()));
    assert_eq!(from_log[..4], expected);
    assert_eq!(fixture.warnings("saved"), expected);
    assert_eq!(fixture.warnings("saved --no-acl-warnings"), [""; 0]);
    let unread = fixture.run(OWNER, "restore saved").stderr;
    assert!(unread.contains("cannot be named: this needs the scope") && unread.contains("needs --yes"), "{unread}");
    assert_eq!(fixture.warnings("saved --yes"), expected);

    fixture.run_all(OWNER, &["protect /team"]);
    let output = fixture.run(OPERATOR, "restore saved --yes --output json");
    let result: serde_json::Value = serde_json::from_str(&output.stdout).unwrap();
    assert_eq!((&result["warnings"], &*output.stderr), (&serde_json::json!([expected[3]]), ""));
}

#[test]
fn restore_of_a_tenant_names_only_its_subtrees() {
    let fixture = Fixture::start();
    let member = "owner --tenant shop";
    fixture.run_all(OPERATOR, &["tenant create shop"]);
    fixture.run_all(member, &["create -p /team/a"]);
    fixture.run_all(OWNER, &["create /old", "protect /old/team"]);
    fixture.run_all(OPERATOR, &["backup saved"]);
    fixture.run_all(member, &["protect /team"]);
    fixture.run_all(OWNER, &["protect /outside"]);
    fixture.run_all(OPERATOR, &["tenant suspend shop"]);
    assert_eq!(fixture.warnings("saved --tenant shop --from /old"), [""; 0]);
    assert_eq!(fixture.warnings("saved --tenant shop --yes"), [format!("/tenants/shop/team {OPENED}")]);
}
