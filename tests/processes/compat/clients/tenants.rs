//! Clients of ZooKeeper in a tenant: they need only the tenant's root as their chroot, and a token for `addauth`.

use std::path::Path;
use std::process::Stdio;

use quorate_client::Client;
use quorate_tests::harness::server_binary;
use quorate_tests::harness::zookeeper::Installation;
use tokio::process::Command;

use super::{curator, run, source};
use crate::compat::proxy::BreakableProxy;
use crate::security::auth_files::AuthFiles;

#[tokio::test]
async fn curator_works_in_a_tenant() {
    let installation = Installation::prepare(Path::new(env!("CARGO_TARGET_TMPDIR"))).unwrap();
    let files = AuthFiles::create();
    let server = files.start_server();
    let token = files.mint("--subject operator --scope cluster:admin");
    let operator = Client::builder().addresses([server.address("grpc")]).token(token).build();
    operator.create_tenant("shop").await.unwrap();

    let proxy = BreakableProxy::to(server.address("zookeeper").parse().unwrap()).await;
    let mut curator = curator(&installation);
    curator.arg(format!("{}/tenants/shop", proxy.address)).arg(proxy.breaker.to_string());
    curator.env("QUORATE_TOKEN", files.mint("--subject curator --tenant shop"));
    let output = run(&mut curator, Stdio::null()).await;
    for part in ["cache: NODE_DELETED", "mutex: 15 acquisitions", "leader: candidate 2", "done"] {
        assert!(output.contains(part), "{part:?} is missing in\n{output}");
    }
}

/// Also checks that the script removes `QUORATE_HTTP`: kazoo's tests start their own servers, which would fail with
/// this value.
#[tokio::test]
async fn tests_of_kazoo_pass_in_a_tenant() {
    let mut kazoo = Command::new(source("../kazoo/run"));
    kazoo.arg("tenant").env("QUORATE_BIN", server_binary()).env("QUORATE_HTTP", "invalid");
    run(&mut kazoo, Stdio::null()).await;
}

#[tokio::test]
async fn kazoo_keeps_its_lock_only_with_a_valid_token() {
    // Installs kazoo, which may take longer than the token lasts.
    run(Command::new(source("../kazoo/run")).args(["python", "-V"]), Stdio::null()).await;
    let files = AuthFiles::create();
    let server = files.start_server();
    let token = files.mint("--subject operator --scope cluster:admin");
    Client::builder().addresses([server.address("grpc")]).token(token).build().create_tenant("shop").await.unwrap();
    let mut kazoo = Command::new(source("../kazoo/run"));
    kazoo.arg("python").arg(source("lapsed_token.py")).arg(format!("{}/tenants/shop", server.address("zookeeper")));
    kazoo.args(["1s", "1h"].map(|ttl| files.mint(&format!("--subject app --tenant shop --ttl {ttl}"))));
    run(&mut kazoo, Stdio::null()).await;
}
