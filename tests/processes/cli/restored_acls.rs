//! A restore that would widen access is refused, and the subtrees are named to an operator who may read no znode.

use quorate_tests::harness::Server;

use super::{Cli, CommandOutput, run_to_end};
use crate::security::auth_files::AuthFiles;

const OPENED: &str = "loses its protection, and gets back world:anyone:cdrwa";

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

    /// Returns the warnings of a restore that has to succeed.
    fn warnings(&self, arguments: &str) -> Vec<String> {
        let output = self.run(OPERATOR, &format!("restore --yes {arguments}"));
        assert_eq!(output.code, 0, "{output:?}");
        output.stderr.lines().filter_map(|line| line.strip_prefix("warning: ")).map(str::to_owned).collect()
    }

    #[track_caller]
    fn assert_refused(&self, arguments: &str, subtrees: &[&str]) {
        let output = self.run(OPERATOR, &format!("restore --yes {arguments}"));
        let expected = format!("would widen access: {}. Set", subtrees.join("; "));
        assert!(output.code == 2 && output.stderr.contains(&expected), "{output:?}");
    }
}

const OPERATOR: &str = "olga --scope cluster:admin,cluster:read";
const OWNER: &str = "owner --scope znode:read,znode:write,cluster:read";

#[tokio::test]
async fn restore_that_widens_access_has_to_be_allowed() {
    let fixture = Fixture::start();
    let shared = "protect /shared auth::cdrwa,digest:bob:c2VjcmV0:r";
    fixture.run_all(OWNER, &["create -p /team/a/b", "create /key", "protect /same", shared, "create /shared/a"]);
    let backup = fixture.run(OPERATOR, "backup saved").stdout;
    fixture.run_all(OWNER, &["protect /team", "protect /shared", "protect /new", "setAcl /key auth::r"]);
    fixture.run_all(OWNER, &["protect /same auth::cdrwa,jwt:local/later:r"]);
    let expected = [
        "/key gets back world:anyone:cdrwa",
        "/new loses its protection",
        "/shared gets back digest:bob:x:r",
        &format!("/team {OPENED}"),
    ];
    let zxid = backup.lines().find_map(|line| line.strip_prefix("zxid")).unwrap().trim();
    fixture.assert_refused(&format!("--log {} --to {zxid}", fixture.server.data_dir().display()), &expected);
    fixture.assert_refused("saved", &expected);
    fixture.assert_refused("saved --no-acl-warnings", &expected);
    let rest = fixture.server.rest().with_token(&fixture.files.mint(&format!("--subject {OPERATOR}")));
    let saved = std::fs::read(fixture.files.dir().join("saved")).unwrap();
    let refused = rest.put("/v1/cluster/snapshot", saved.clone()).await.unwrap();
    assert!(refused.status == 400 && refused.json()["detail"].as_str().unwrap().contains(expected[2]), "{refused:?}");
    assert_eq!(fixture.warnings("saved --allow-wider-access"), expected);
    assert_eq!(fixture.warnings("saved"), [""; 0]);

    fixture.run_all(OWNER, &["protect /team"]);
    let allowed = rest.put("/v1/cluster/snapshot?allow_wider_access=true", saved).await.unwrap();
    assert_eq!(allowed.json()["warnings"], serde_json::json!([expected[3]]));
    fixture.run_all(OWNER, &["protect /team"]);
    assert_eq!(fixture.warnings("saved --allow-wider-access --no-acl-warnings"), [""; 0]);

    fixture.run_all(OWNER, &["protect /team"]);
    let output = fixture.run(OPERATOR, "restore saved --yes --allow-wider-access --output json");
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
    let opened = format!("/tenants/shop/team {OPENED}");
    fixture.assert_refused("saved --tenant shop", &[&opened]);
    assert_eq!(fixture.warnings("saved --tenant shop --from /old"), [""; 0]);
    assert_eq!(fixture.warnings("saved --tenant shop --allow-wider-access"), [opened]);
}
