//! How `zkServer.sh` finds its server among other programs, and what it tells about a server that has ended.

use std::net::TcpListener;

use super::*;

fn local_server(lines: &str) -> (ZkServer, u16) {
    let port = free_address().port();
    (ZkServer::new(&format!("clientPort={port}\nclientPortAddress=127.0.0.1\n{lines}")), port)
}

#[test]
fn status_asks_the_client_port() {
    let other_program = TcpListener::bind("127.0.0.1:0").unwrap();
    let (server, _) = local_server(&format!("quorate.grpc={}", other_program.local_addr().unwrap()));
    server.run("start");
    assert!(server.run("status").ends_with("Mode: standalone\n"));
}

#[test]
fn pid_of_another_program_or_server_does_not_count() {
    let (server, _) = local_server("");
    let (other_server, _) = local_server("");
    other_server.run("start");
    let mut program = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
    fs::create_dir(server.home.path().join("data")).unwrap();
    for pid in [program.id().to_string(), fs::read_to_string(other_server.pid_file()).unwrap()] {
        fs::write(server.pid_file(), &pid).unwrap();
        assert!(server.run("stop").contains("had ended already") && !server.pid_file().exists());
        fs::write(server.pid_file(), &pid).unwrap();
        assert!(server.initialize(&["--force"]).status.success());
        assert!(server.run("start").ends_with("STARTED\n"));
        server.run("stop");
    }
    assert!(program.wait().unwrap().success(), "the program got a signal");
    other_server.run("status");
}

#[test]
fn each_server_appends_to_a_log_of_its_own() {
    let (first, _) = local_server("");
    let (second, _) = local_server("");
    let logs = first.home.path().join("logs");
    for server in [&first, &second, &first, &second] {
        assert!(run(server.script().arg("restart").env("ZOO_LOG_DIR", &logs)).ends_with("STARTED\n"));
    }
    let texts: Vec<String> =
        fs::read_dir(logs).unwrap().map(|log| fs::read_to_string(log.unwrap().path()).unwrap()).collect();
    assert_eq!(texts.len(), 2);
    for server in [&first, &second] {
        let serves = format!("serves; data is in {}", server.home.path().display());
        assert!(texts.iter().any(|text| text.matches(&serves).count() == 2), "{texts:?}");
    }
}

#[test]
fn status_has_the_error_of_the_last_start() {
    let (server, port) = local_server("electionPortBindRetry=1");
    let status = || {
        let output = server.script().arg("status").output().unwrap();
        assert!(output.status.code() == Some(1) && !output.stderr.contains(&b'{'), "no JSON: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let other_program = TcpListener::bind(("127.0.0.1", port)).unwrap();
    assert!(!server.script().arg("start").output().unwrap().status.success());
    drop(other_program);
    let failed = status();
    assert!(failed.contains("Last error in ") && failed.contains("cannot listen on"), "{failed}");
    server.run("start");
    server.run("stop");
    assert!(!status().contains("Last error"));
}

#[test]
fn server_with_a_relative_data_dir_is_found_from_other_directories() {
    let (server, port) = local_server("");
    server.configure("dataDir", "dataDir=data");
    let elsewhere = tempfile::tempdir().unwrap();
    // Returns the standard output, and the messages.
    let run_in = |dir: &Path, command: &str| {
        let output = server.script().arg(command).current_dir(dir).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap())
    };
    let [_, warning] = run_in(server.home.path(), "start");
    assert!(warning.contains("depends on the working directory"), "{warning}");
    assert!(zk_cli(port, "", &["create", "/color", "blue"]).status.success());
    let [restarted, warning] = run_in(elsewhere.path(), "restart");
    assert_eq!(restarted, "Stopping quorate ... STOPPED\nStarting quorate ... STARTED\n");
    assert!(warning.contains(&format!("counts as {}/data,", server.home.path().display())), "{warning}");
    assert_eq!(printed_result(&zk_cli(port, "", &["get", "/color"])), "blue\n");
    assert_eq!(fs::read_dir(elsewhere.path()).unwrap().count(), 0);
}

#[test]
fn zookeeper_in_the_pid_file_is_the_server_and_a_program_with_the_same_arguments_is_not() {
    let (server, _) = local_server("");
    fs::create_dir(server.home.path().join("data")).unwrap();
    let start = |arguments: &[&str]| {
        let program = Command::new("sh").args(["-c", "read line", "sh"]).args(arguments).stdin(Stdio::piped()).spawn();
        let program = program.unwrap();
        fs::write(server.pid_file(), program.id().to_string()).unwrap();
        program
    };
    let mut zookeeper = start(&["org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg"]);
    assert!(!server.initialize(&["--force"]).status.success());
    let mut other = start(&["serve", "--config", "other.yaml"]);
    assert!(server.run("stop").contains("had ended already"));
    for program in [&mut zookeeper, &mut other] {
        assert!(program.wait().unwrap().code().is_some(), "the program got a signal");
    }
}
