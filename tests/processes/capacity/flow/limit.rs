//! The limit of memory is true: for watches, with huge pages and many threads, and in a pod that is resized.

use std::fs;

use bytes::Buf as _;
use futures_util::future::join_all;
use quorate_jute::Request;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Server, enter_own_network, quorate_command, replace_file, wait};

use super::stage::{Stage, check_memory, start};
use super::{sized, text};

/// ZooKeeper's `NoNode` and `ThrottledOp`.
const NO_NODE: i32 = -101;
const THROTTLED: i32 = -127;

#[tokio::test]
async fn strict_watches_are_refused_before_they_exceed_the_memory() {
    const WATCHES_PER_CLIENT: usize = 10_000;
    let long = (128, 4_000, false);
    for (mib, path_bytes, exist) in sized(vec![long], vec![long, (128, 84, false), (256, 84, false), (256, 84, true)]) {
        let server = start(mib, "");
        let stage = Stage::new(&server, None).await;
        // All clients watch the same existing znodes, or each its own missing ones.
        let padding = "x".repeat(path_bytes - 9);
        let path = |number| format!("/{:08}{padding}", if exist { number % WATCHES_PER_CLIENT } else { number });
        if exist {
            join_all((0..WATCHES_PER_CLIENT).map(async |at| stage.client.create(path(at), "").await.unwrap())).await;
        }
        let mut clients = Vec::new();
        let mut count = 0;
        let mut is_refused = false;
        while !is_refused {
            assert!(exist || count * path_bytes < (mib << 20) as usize, "the paths alone exceed the limit");
            if count % WATCHES_PER_CLIENT == 0 {
                let address = server.address("zookeeper").parse().unwrap();
                clients.push(Connection::connect(address, &Connection::new_session(300_000)).await.unwrap().0);
            }
            let client = clients.last_mut().unwrap();
            let batch = count..count + 500;
            for path in batch.clone().map(path) {
                client.push(1, &Request::Exists { path: path.as_str().into(), watch: true });
            }
            client.flush().await.unwrap();
            for _ in batch {
                match wait::on("a reply", client.message()).await.unwrap().unwrap().slice(12..).get_i32() {
                    0 | NO_NODE => count += 1,
                    THROTTLED => is_refused = true,
                    error => panic!("error {error} after {count} watches"),
                }
            }
        }
        stage.pass_lock().await;
        // Watches are refused at 35 of 40 steps. Beyond the next step, more important things would be refused, too.
        let used = async |name: &str| {
            server.rest().metric(&format!(r#"quorate_process_memory_use_bytes{{use="{name}"}}"#)).await
        };
        let for_clients = (mib << 20) - used("program").await;
        let watches = used("watches").await;
        assert!(watches < for_clients / 40 * 36, "watches take {watches} of {for_clients} bytes");
        check_memory(&format!("{count} watches on paths of {path_bytes} bytes"), server.pid(), mib);
    }
}

#[tokio::test]
async fn strict_server_on_a_large_node_is_filled_within_its_memory() {
    for mib in sized(vec![128], vec![256, 1_024]) {
        // The default on a node with many cores.
        let threads = mib / 64;
        let server = start(mib, &format!("--threads {threads}"));
        let value = text(700_000);
        join_all((0..32).map(async |client| {
            let rest = server.rest();
            for number in (client..).step_by(32) {
                let value = value.slice(..20_000 + number * 104_729 % 680_000);
                let response = rest.put(&format!("/v1/znodes/{number}"), value).await.unwrap();
                if response.status != 201 {
                    return assert_eq!(response.reason(), "QUOTA_EXCEEDED");
                }
            }
        }))
        .await;
        check_memory(&format!("32 clients fill a server with {threads} threads"), server.pid(), mib);
    }
}

#[tokio::test]
async fn servers_and_gateways_use_no_huge_pages_but_commands_under_a_lock_may() {
    let has_huge_pages = |status: String| !status.contains("THP_enabled:\t0");
    let of_process = |pid| has_huge_pages(fs::read_to_string(format!("/proc/{pid}/status")).unwrap());
    let server = Server::start();
    let stage = Stage::new(&server, None).await;
    assert_eq!([server.pid(), stage.gateway.pid()].map(of_process), [false; 2]);
    let lock = ["--server", server.address("grpc"), "lock", "--exec", "/job", "--", "cat", "/proc/self/status"];
    let output = quorate_command().args(lock).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(has_huge_pages(String::from_utf8(output.stdout).unwrap()), of_process(std::process::id()));
}

#[tokio::test]
async fn limit_follows_a_pod_that_is_resized() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let group = tempfile::tempdir().unwrap();
    fs::create_dir(group.path().join("memory")).unwrap();
    let resize = |mib: u64| {
        for file in ["memory.max", "memory/memory.limit_in_bytes"] {
            fs::write(group.path().join(file), (mib << 20).to_string()).unwrap();
        }
    };
    resize(256);
    replace_file("/sys/fs/cgroup", group.path());
    let server = Server::start();
    for mib in [256, 512, 192] {
        resize(mib);
        wait::until(&format!("a limit of {mib} MiB"), async || {
            let servers = server.rest().get("/v1/cluster/servers").await.unwrap().json();
            servers["servers"][0]["figures"]["process_memory_limit_bytes"] == mib << 20
        })
        .await;
    }
}
