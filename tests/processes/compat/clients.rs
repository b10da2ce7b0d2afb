//! Programs that use common ZooKeeper clients. Each runs against ZooKeeper and against Quorate, and must print the same
//! text. Most of them also break their connections.
//!
//! | file | holds |
//! | --- | --- |
//! | `Recipes.java` | a program with Curator and its recipes |
//! | `zkCli.txt` | the input for `zkCli`, ZooKeeper's command-line client: all of its commands |
//! | `go`, `client.c`, `rust` | programs in Go, C and Rust (crate `zookeeper-client`), built by `build` |
//! | `cli_output` | normalizes the output of `zkCli` |
//! | `Login.java`, `jaas.conf`, `logins` | a program that logs in with SASL |
//! | `tenants` | Curator and kazoo in a tenant, only with Quorate |

mod cli_output;
mod logins;
mod tenants;

use std::path::{Path, PathBuf};
use std::pin::pin;
use std::process::Stdio;
use std::time::Duration;

use quorate_tests::harness::zookeeper::Installation;
use quorate_tests::harness::{WAIT_MAX, remove_settings, server_binary};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Command;

use super::proxy::BreakableProxy;
use super::servers::Servers;

/// No logging, and a fast start.
const JAVA_OPTIONS: &[&str] =
    &["-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];

#[tokio::test]
async fn curator_recipes_behave_as_with_zookeeper() {
    let servers = Servers::start().await;
    compare(&servers, async |proxy| {
        let mut curator = curator(&servers.installation);
        run(curator.arg(proxy.address.to_string()).arg(proxy.breaker.to_string()), Stdio::null()).await
    })
    .await;
}

#[tokio::test]
async fn go_client_behaves_as_with_zookeeper() {
    let go = build_clients().await.join("go");
    compare(&Servers::start().await, async |proxy| run_with(&go, proxy).await).await;
}

#[tokio::test]
async fn c_client_behaves_as_with_zookeeper() {
    let c = build_clients().await.join("c");
    compare(&Servers::start().await, async |proxy| run_with(&c, proxy).await).await;
}

#[tokio::test]
async fn zkcli_commands_behave_as_with_zookeeper() {
    let servers = Servers::start().await;
    compare(&servers, async |proxy| {
        let mut java = java(&servers.installation);
        java.arg("org.apache.zookeeper.ZooKeeperMain").arg("-server").arg(proxy.address.to_string());
        let input = std::fs::File::open(source("zkCli.txt")).unwrap();
        cli_output::normalize(&run(&mut java, Stdio::from(input)).await)
    })
    .await;
}

#[tokio::test]
async fn zkcli_script_prints_what_zookeepers_client_prints() {
    let servers = Servers::start().await;
    let input = || Stdio::from(std::fs::File::open(source("zkCli.txt")).unwrap());
    // Each client has a server of its own, which begins with an empty tree.
    let mut java = java(&servers.installation);
    java.arg("org.apache.zookeeper.ZooKeeperMain").arg("-server").arg(servers.zookeeper().to_string());
    let zookeeper = cli_output::normalize(&run(&mut java, input()).await);
    let mut script = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../bin/zkCli.sh"));
    remove_settings(script.as_std_mut());
    script.env("QUORATE_BIN", server_binary()).arg("-server").arg(servers.quorate().to_string());
    let quorate = cli_output::normalize(&run(&mut script, input()).await);
    check_equal(&zookeeper, &quorate);
}

#[tokio::test]
async fn rust_client_behaves_as_with_zookeeper() {
    let rust = build_clients().await.join("rust");
    compare(&Servers::start().await, async |proxy| run_with(&rust, proxy).await).await;
}

/// Runs a client against each of the two servers, and compares the outputs.
async fn compare(servers: &Servers, client: impl AsyncFn(&BreakableProxy) -> String) {
    let zookeeper = client(&BreakableProxy::to(servers.zookeeper()).await).await;
    let quorate = client(&BreakableProxy::to(servers.quorate()).await).await;
    check_equal(&zookeeper, &quorate);
}

/// Checks that a client has printed the same text with ZooKeeper and with Quorate.
fn check_equal(zookeeper: &str, quorate: &str) {
    assert!(zookeeper.lines().count() > 10, "too little output with ZooKeeper: {zookeeper}");
    if let Some(index) = zookeeper.lines().zip(quorate.lines()).position(|(zookeeper, quorate)| zookeeper != quorate) {
        let excerpt =
            |text: &str| text.lines().skip(index.saturating_sub(5)).take(10).collect::<Vec<&str>>().join("\n  ");
        panic!("output with ZooKeeper:\n  {}\nwith Quorate:\n  {}", excerpt(zookeeper), excerpt(quorate));
    }
    assert_eq!(zookeeper, quorate, "the outputs with ZooKeeper and with Quorate have different lengths");
}

pub(super) fn java(installation: &Installation) -> Command {
    let mut java = Command::new("java");
    java.args(JAVA_OPTIONS).arg("-cp").arg(installation.class_path());
    java
}

/// Returns the command that runs `Recipes.java`, without its arguments.
pub(super) fn curator(installation: &Installation) -> Command {
    let mut java = java(installation);
    java.arg(source("Recipes.java"));
    java
}

async fn run_with(program: &Path, proxy: &BreakableProxy) -> String {
    let mut command = Command::new(program);
    run(command.arg(proxy.address.to_string()).arg(proxy.breaker.to_string()), Stdio::null()).await
}

/// Runs a program, which has to succeed. Returns its standard output and its standard error.
pub(super) async fn run(command: &mut Command, stdin: Stdio) -> String {
    command.stdin(stdin).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let program = command.spawn().unwrap();
    let pid = Pid::from_raw(program.id().unwrap().cast_signed()).unwrap();
    let mut running = pin!(program.wait_with_output());
    let (is_in_time, output) = match tokio::time::timeout(WAIT_MAX, &mut running).await {
        Ok(output) => (true, output.unwrap()),
        Err(_) => {
            // On SIGQUIT, Java and Go print the stack of every thread.
            kill_process(pid, Signal::QUIT).unwrap();
            tokio::time::sleep(Duration::from_secs(1)).await;
            let _ = kill_process(pid, Signal::KILL);
            (false, running.await.unwrap())
        }
    };
    let streams = [output.stdout, output.stderr].map(|stream| String::from_utf8_lossy(&stream).into_owned());
    assert!(is_in_time, "the program did not exit within {WAIT_MAX:?}: {}\n{}", streams[0], streams[1]);
    assert!(output.status.success(), "the program failed, {}: {}\n{}", output.status, streams[0], streams[1]);
    streams.concat()
}

/// Returns the path of a file in `clients`.
pub(super) fn source(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("compat/clients").join(name)
}

/// Builds the programs in C, Go and Rust, and returns their directory.
async fn build_clients() -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("clients");
    run(Command::new(source("build")).arg(&dir), Stdio::null()).await;
    dir
}
