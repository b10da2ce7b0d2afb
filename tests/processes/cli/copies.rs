//! A copy behaves as its original.

use std::time::Duration;

use futures_util::TryStreamExt as _;
use quorate_client::{Client, CreateMode, Reason, TreeNode};
use quorate_tests::harness::{Server, wait};
use serde_json::json;

use super::Cli;
use crate::random::Random;

const COMMANDS: [&str; 2] = ["import", "apply"];
const HOUR: Duration = Duration::from_secs(3_600);

fn start() -> (Server, Cli, Client) {
    let server = Server::start();
    let cli = Cli::of(&server);
    let client = Client::builder().addresses([server.address("grpc")]).build();
    (server, cli, client)
}

fn copy(cli: &Cli, from: &str, format: &str, command: &str, to: &str) {
    let export = cli.command(&["export", from, "--format", format]).output().unwrap();
    let copied = cli.run_with(&[command, "-", "--to", to], &export.stdout);
    assert_eq!(copied.code, 0, "{copied:?}");
}

async fn use_lock(client: &Client, path: &str) -> Result<(), Reason> {
    let acquired = client.acquire_lock(path).await.map_err(|error| error.reason())?;
    client.release_lock(&acquired.hold).await.unwrap();
    Ok(())
}

async fn znodes(client: &Client, top: &str) -> Vec<TreeNode> {
    client.stream_tree(top).with_data().with_acl().await.unwrap().try_collect().await.unwrap()
}

/// Makes random changes. Returns their results and the states between them, in which only the order shows the sequence
/// numbers. No container is left empty, because the results would depend on the time.
async fn operate(client: &Client, top: &str, seed: u64) -> Vec<String> {
    let mut random = Random::from_seed(seed);
    let mut seen = Vec::new();
    for step in 0..40 {
        let all = znodes(client, top).await;
        seen.extend(all.iter().map(|TreeNode { path, data, acl, mode, .. }| {
            format!("{} {data:?} {acl:?} {mode:?}", path[top.len()..].replace(char::is_numeric, ""))
        }));
        let all: Vec<_> = all.iter().filter(|znode| !znode.path.ends_with("/kept")).collect();
        let [any, other] = [(); 2].map(|()| all[random.between(0, all.len() as u64) as usize]);
        // Some parents get many children.
        let parent = if any.stat.num_children > other.stat.num_children { &any.path } else { &other.path };
        let value = format!("{seed} {step}");
        let create = async |name: &str, mode| {
            let created = client.create(format!("{parent}/{name}"), value.clone()).mode(mode).await;
            created.map(drop).map_err(|error| error.reason())
        };
        let result = match random.between(0, 12) {
            0..=2 => create("job-", CreateMode::PersistentSequential).await,
            3 => create("job-", CreateMode::TtlSequential(HOUR)).await,
            4 => create("box", CreateMode::Container).await.and(create("box/kept", CreateMode::Persistent).await),
            5 => {
                let used = use_lock(client, &format!("{parent}/lock")).await;
                used.and(create("lock/kept", CreateMode::Persistent).await)
            }
            6 => use_lock(client, &any.path).await,
            7 | 8 => {
                let data = [None, Some("".into()), Some(bytes::Bytes::from(value.clone()))];
                client.set(&any.path, data[step % 3].clone()).await.map(drop).map_err(|error| error.reason())
            }
            9 => {
                let acl = ["world:anyone:ra", "ip:127.0.0.1:cdrwa"][usize::from(step % 2 == 0 || any.path == top)];
                client.set_acl(&any.path, acl.parse().unwrap()).await.map(drop).map_err(|error| error.reason())
            }
            _ if any.path == top => Ok(()),
            _ => client.delete(&any.path).await.map(drop).map_err(|error| error.reason()),
        };
        seen.push(format!("step {step}: {result:?}"));
    }
    seen
}

#[tokio::test]
async fn random_subtrees_and_their_copies_give_the_same_results() {
    let (_server, cli, client) = start();
    for seed in 1..=2 {
        let original = format!("/{seed}");
        let mut copies = Vec::new();
        client.create(&original, "").await.unwrap();
        operate(&client, &original, seed).await;
        for (format, command) in ["ndjson", "json", "tar"].into_iter().flat_map(|it| COMMANDS.map(|to| (it, to))) {
            copies.push(format!("/{seed}-{format}-{command}"));
            copy(&cli, &original, format, command, copies.last().unwrap());
        }
        let expected = operate(&client, &original, seed + 100).await;
        for copy in copies {
            let found = operate(&client, &copy, seed + 100).await;
            assert_eq!(found.iter().zip(&expected).find(|(found, expected)| found != expected), None, "{copy}");
        }
    }
}

#[test]
fn queue_continues_above_its_numbers_also_in_a_parent_that_exists() {
    let mut server = Server::start();
    let cli = Cli::of(&server);
    let paths = ["/q", "/q/a-0007000004", "/q/b-0000000003", "/q/phone-2147483648"];
    let znodes = paths.map(|path| json!({"path": path, "data": null}));
    let file = json!({"quorate_export": 1, "path": "/q", "zxid": "0x1", "cluster_id": "0x1", "znodes": znodes});
    let private = "ip:127.0.0.1:cdrwa";
    cli.run_lines(&["create /skip", &format!("create /private x {private},subtree:protected:")]);
    for line in ["import - --to /new", "import - --to /skip --existing skip", "apply - --to /private"] {
        let copied = cli.run_with(&line.split(' ').collect::<Vec<_>>(), file.to_string().as_bytes());
        assert_eq!(copied.code, 0, "{copied:?}");
    }
    assert_eq!(cli.run_ok(&["getAcl", "/private/a-0007000004"]).trim_end(), private);
    cli.run_ok(&["create", "-p", "/ordinary/a-0007000004"]);

    server.kill();
    server.restart();
    for (top, next) in [("/new", 7_000_007), ("/skip", 7_000_007), ("/private", 7_000_007), ("/ordinary", 1)] {
        let created = Cli::of(&server).json(&["create", "-s", &format!("{top}/a-")]);
        assert_eq!(created["path"], format!("{top}/a-{next:010}"));
    }
}

#[test]
fn only_sequence_numbers_raise_the_counter_also_in_a_copy_of_a_copy() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_lines(&["create /jobs", "create -s /jobs/job-", "create /jobs/acct-4915112345678"]);
    cli.run_lines(&["create /jobs/day-0020261231", "create /old", "create /full"]);
    for job in ["/old/job-2000000000", "/full/job-2147483647"] {
        cli.run_ok(&["create", job, "", "world:anyone:cdrwa,subtree:numbered:"]);
    }
    for (top, next) in [("/jobs", 3), ("/old", 2_000_000_001), ("/full", 1_u32 << 31)] {
        copy(&cli, top, "tar", "import", &format!("{top}1"));
        copy(&cli, &format!("{top}1"), "ndjson", "apply", &format!("{top}2"));
        assert_eq!(cli.run_ok(&["create", "-s", &format!("{top}2/n")]), format!("{top}2/n{next:010}\n"));
    }
}

#[test]
fn ordinary_files_new_names_and_znodes_with_a_ttl_raise_no_counter() {
    let server = Server::start();
    let directory = tempfile::tempdir().unwrap();
    let cli = Cli::of(&server);
    let files = directory.path().to_str().unwrap();
    std::fs::write(directory.path().join("account-120000789012"), "x").unwrap();
    cli.run_ok(&["apply", files, "--to", "/files"]);
    let archive = std::process::Command::new("tar").args(["-cC", files, "."]).output().unwrap();
    assert_eq!(cli.run_with(&["apply", "-", "--to", "/archive"], &archive.stdout).code, 0);
    cli.run_lines(&["create /saved", "create -t 1h /ttl", "create /ttl/child", "delete /ttl/child"]);
    copy(&cli, "/ttl", "json", "import", "/saved/1767225600");
    for (path, cversion) in [("/files", 1), ("/archive", 1), ("/saved", 1), ("/saved/1767225600", 0)] {
        assert_eq!(cli.json(&["stat", path])["stat"]["cversion"], cversion, "{path}");
    }
}

#[tokio::test]
async fn directories_of_locks_keep_their_values_and_only_used_containers_expire() {
    let (_server, cli, client) = start();
    use_lock(&client, "/locks/valued").await.unwrap();
    client.set("/locks/valued", "x").await.unwrap();
    for path in ["/locks/later", "/locks/used"] {
        client.acquire_lock(path).session_timeout(Duration::from_secs(40)).await.unwrap();
    }
    client.create("/locks/unused", "").mode(CreateMode::Container).await.unwrap();
    for command in COMMANDS {
        copy(&cli, "/locks", "ndjson", command, &format!("/{command}"));
        client.set(format!("/{command}/later"), "x").await.unwrap();
        assert_eq!(use_lock(&client, &format!("/{command}/valued")).await, Ok(()));
    }
    for top in COMMANDS.map(|command| format!("/{command}")) {
        wait::until("the expiry", async || client.exists(format!("{top}/used")).await.unwrap().stat.is_none()).await;
        assert_eq!(cli.run_ok(&["ls", &top]), "later\nunused\nvalued\n");
    }
}
