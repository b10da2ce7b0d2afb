//! The tree of a ZooKeeper without a locale is the same in Quorate, after an import, and after the way back.

use quorate_jute::Request;
use quorate_tests::harness::quorate_command;
use quorate_tests::harness::zookeeper::ZooKeeperOptions;
use quorate_tests::harness::zookeeper::create_flags::PERSISTENT;

use super::PATIENCE;
use super::fleet::Unfollowed;
use super::session::{Session, create, set};

const NO_AUTH: i32 = -102;

#[tokio::test]
async fn paths_outside_of_ascii_and_the_configuration_are_kept() {
    let options = ZooKeeperOptions { java_arguments: vec!["-Dfile.encoding=US-ASCII".into()], settings: Vec::new() };
    let alone = Unfollowed::start(None, options).await;
    let mut direct = Session::open(alone.zookeeper[0].address()).await;
    direct.call(create("/zürich", None, PERSISTENT)).await;
    direct.call(Request::CloseSession).await;
    let mut fleet = alone.follow(Vec::new());
    fleet.wait_until_ready().await;
    let mut session = Session::open(fleet.relay_address(0)).await;
    assert_eq!(session.call_all(&[create("/zürich/東京", None, PERSISTENT), set("/zürich", b"x")]).await, [0, 0]);
    fleet.wait_until_ready().await;
    assert_eq!(fleet.takeover(&[PATIENCE]).await["digest_equal"], true);
    fleet.stop_zookeeper().await;

    let imported = tempfile::tempdir().unwrap();
    let mut import = quorate_command();
    import.arg("import-zookeeper").arg(fleet.zookeeper[0].data_dir()).arg("--data-dir").arg(imported.path());
    let output = import.output().unwrap();
    assert!(output.status.success(), "{output:?}");

    fleet.go_back().await;
    for server in &fleet.zookeeper {
        let get = Request::GetData { path: "/zookeeper/config".into(), watch: false };
        let mut session = Session::open(server.address()).await;
        assert_eq!(session.call_all(&[get, set("/zookeeper/config", b"x")]).await, [0, NO_AUTH]);
    }
}
