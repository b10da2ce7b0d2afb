//! `tree`, `export` and the HTTP API read a subtree as it was.

use quorate_tests::harness::{Gateway, Server};

use super::Cli;
use super::terminal::{Terminal, check};

#[test]
fn export_and_tree_of_the_past_equal_those_of_that_time() {
    let server = Server::start();
    let it = Terminal::of(&server);
    it.cli.run_lines(&[
        "create -p /app/db/host a",
        "create -c /app/jobs",
        "create -s /app/jobs/job- first",
        "create -t 1h /app/lease",
        "create /app/team x ip:127.0.0.1:cdrwa,digest:bob:c2VjcmV0:r,subtree:protected:",
        "create /app/team/key secret",
    ]);
    let last = &it.json("create /app/last")["stat"];
    let cases = ["export /", "export /app --format tar", "export /team --chroot /app", "tree /app", "tree -d 1 /app"];
    let then = cases.map(|case| it.ok(case));
    let mistake = &it.json("set /app/db/host b")["stat"];
    it.all_ok(&["setAcl /app/db world:anyone:cdr", "create /app/new", "deleteall /app --yes", "create /app"]);

    let point = |option, stat: &serde_json::Value, key| format!("{option} {}", stat[key].as_str().unwrap());
    let points = [
        point("--at", last, "czxid"),
        point("--at", last, "ctime"),
        point("--before", mistake, "mzxid"),
        point("--before", mistake, "mtime"),
    ];
    for point in points {
        assert_eq!(cases.map(|case| it.ok(&format!("{case} {point}"))), then, "{point}");
    }
    check(it.run("tree /app --at 1h"), 3, "there was no such znode at that point");
    check(it.run("tree /app --at 2201-01-01T00:00:00Z"), 2, "that time is still in the future");
    check(it.run("tree /app --at yesterday"), 2, "or an age such as 10m");
}

#[tokio::test]
async fn restarted_server_says_how_far_back_its_memory_goes_and_has_the_rest_on_disk() {
    let mut server = Server::start();
    let it = Terminal::of(&server);
    it.ok("create /app 1");
    let too_early = it.last_zxid();
    it.ok("set /app 2");
    let earliest = it.last_zxid();
    it.all_ok(&["backup saved", "set /app 3"]);
    server.kill();
    server.restart();
    let it = Terminal { cli: Cli::of(&server), ..it };
    let refused = server.rest().get(&format!("/v1/tree/app?at={too_early}")).await.unwrap().json().to_string();
    for text in ["COMPACTED", "from_disk", "--log", &format!("zxid {earliest} (20")] {
        assert!(refused.contains(text), "{refused}");
    }
    for command in ["tree --data", "export"] {
        let found = check(it.run(&format!("{command} /app --at {too_early}")), 0, "reading the server's log");
        assert!(found.contains(r#""1""#), "{found}");
    }
    assert!(it.ok(&format!("export /app --at {earliest}")).contains(r#""data":"2""#));
}

#[test]
fn protection_hides_the_past_also_behind_a_znode_that_is_open() {
    let server = Server::start();
    let it = Terminal::of(&server);
    std::fs::write(it.dir.path().join("ann"), "ann:sesame").unwrap();
    it.ok("put /team/db/password secret");
    let zxid = it.last_zxid();
    it.all_ok(&["deleteall /team/db --yes", "protect /team --password-file ann"]);
    it.ok("create /team/db --acl world:anyone:cdrwa --password-file ann");
    let line = format!("tree /team/db --data --at {zxid}");
    check(it.run(&line), 5, "protected later");
    assert!(it.ok(&format!("{line} --password-file ann")).contains("secret"));
}

#[tokio::test]
async fn http_api_has_the_past_also_through_a_gateway() {
    let server = Server::start();
    let gateway = Gateway::start(&[server.address("grpc")], &[]);
    let it = Terminal::of(&server);
    let stat = &it.json("create -p /app/host a")["stat"];
    let then = server.rest().get("/v1/tree/app?with=data,acl").await.unwrap();
    it.all_ok(&["deleteall /app --yes", "create /new"]);
    for rest in [server.rest(), gateway.rest()] {
        for point in ["czxid", "ctime"].map(|key| stat[key].as_str().unwrap()) {
            let past = rest.get(&format!("/v1/tree/app?with=data,acl&at={point}")).await.unwrap();
            assert_eq!(past.json(), then.json());
            assert_eq!(rest.get(&format!("/v1/tree/new?at={point}")).await.unwrap().reason(), "NO_NODE");
        }
        assert_eq!(rest.get("/v1/tree/app?at=yesterday").await.unwrap().status, 400);
    }
}
