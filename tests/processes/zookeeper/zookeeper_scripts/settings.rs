//! Ensembles whose `zoo.cfg` was written by a program that manages ZooKeeper.

use super::*;

/// Vitess chooses ids above 255, and operators for Kubernetes add servers with `skipACL` and `reconfig`.
#[test]
fn servers_with_high_ids_are_added_without_a_super_user() {
    let ids = [284, 300, 301];
    let ports = free_server_ports::<3>();
    let line = |index: usize| {
        let [client, quorum, election] = ports[index];
        format!("server.{}=127.0.0.1:{quorum}:{election}:participant;127.0.0.1:{client}", ids[index])
    };
    let start = |index: usize, count: usize| {
        let list = (0..count).map(line).collect::<Vec<_>>().join("\n");
        let server = ZkServer::new(&format!("reconfigEnabled=true\nskipACL=yes\n4lw.commands.whitelist=conf\n{list}"));
        assert!(server.initialize(&["--myid", &ids[index].to_string()]).status.success());
        server.run("start");
        server
    };
    let _founders = [start(0, 2), start(1, 2)];
    let port = ports[0][0];
    retry(port, &["create", "/greeting", "hello"]);
    let _joining = start(2, 3);
    let config = retry(port, &["reconfig", "-add", &line(2)]);
    assert!((0..3).all(|index| config.contains(&line(index))), "{config}");

    let address = format!("127.0.0.1:{port}");
    let conf = run(quorate_command().args(["zookeeper-cli", "--word", "conf", "--", "-server", &address]));
    assert!(conf.contains("\nserverId=284\n"), "{conf}");
    let config = retry(port, &["reconfig", "-remove", "300"]);
    assert!(!config.contains("server.300") && config.contains("server.301"), "{config}");
}
