//! The four steps of `docs/operating/security.md` run as printed, except that `/etc/quorate` is a temporary directory.

use std::net::TcpStream;
use std::path::Path;

use quorate_tests::harness::{remove_settings, server_binary, wait};
use tokio::process::Command;

use super::realm::{Realm, assert_contains, tools, with_libraries};

const PAGE: &str = include_str!("../../../../docs/operating/security.md");

/// The indented block of each step.
fn steps(dir: &str) -> Vec<String> {
    let section = PAGE.split("\n## Kerberos\n").nth(1).unwrap().split("\n- ").next().unwrap();
    let blocks = section.split("\n\n").filter(|block| block.starts_with("       "));
    blocks.map(|block| block.replace("/etc/quorate/", dir)).collect()
}

fn shell(realm: &Realm, script: &str) -> Command {
    let mut command = with_libraries(Command::new("bash"));
    remove_settings(command.as_std_mut());
    let dirs = [server_binary().parent().unwrap().to_owned(), tools().join("usr/bin"), tools().join("usr/sbin")];
    let path = format!("{}:{}", std::env::join_paths(dirs).unwrap().display(), std::env::var("PATH").unwrap());
    command.env("PATH", path).env("QUORATE_BIN", server_binary()).env("KRB5_KDC_PROFILE", realm.path("krb5.conf"));
    command.current_dir(realm.path("")).args(["-e", "-c", script]).kill_on_drop(true);
    command
}

#[tokio::test]
async fn steps_of_the_manual_reach_a_login() {
    let Some(realm) = Realm::enter().await else { return };
    // A server that listens only on its default address is not reached there.
    realm.write("hosts", &(realm.read("hosts") + "127.0.0.2 a.example\n"));
    realm.administer("cpw -pw secret alice").await;
    std::os::unix::fs::symlink(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../bin"), realm.path("bin")).unwrap();
    let [keys, jaas, serve, login] = steps(&realm.path("")).try_into().unwrap();

    let output = shell(&realm, &keys).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    realm.write("jaas.conf", &jaas);
    let _server = shell(&realm, &format!("exec {}", serve.trim())).spawn().unwrap();
    wait::until("the server to listen", async || TcpStream::connect("a.example:2181").is_ok()).await;
    let commands: Vec<&str> = login.lines().filter_map(|line| line.trim().strip_prefix("$ ")).collect();
    let output = shell(&realm, &format!("exec <<< secret\n{}", commands.join("\n"))).output().await.unwrap();
    let output = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
    assert_contains(&output, &[login.lines().last().unwrap().trim()]);
}
