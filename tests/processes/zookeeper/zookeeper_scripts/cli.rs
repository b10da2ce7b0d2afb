//! The commands, options and output of `zkCli.sh`.

use std::fs;
use std::io::Write as _;
use std::process::{Command, Output, Stdio};

use quorate_tests::harness::CertificateAuthority;

use super::{ZkServer, free_server_ports, printed_result, script, zk_cli};
use crate::security::auth_files::AuthFiles;

/// Runs `zkCli.sh` with these lines on standard input.
fn run_lines(command: &mut Command, lines: &str) -> Output {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(lines.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

fn start_server(more_lines: &str) -> (ZkServer, u16) {
    let [[port, ..]] = free_server_ports::<1>();
    let server = ZkServer::new(&format!("clientPort={port}\nclientPortAddress=127.0.0.1\n{more_lines}"));
    server.run("start");
    (server, port)
}

fn messages(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

#[test]
fn lines_after_an_error_are_executed() {
    let (_server, port) = start_server("");
    let run = |lines: &str| run_lines(script("zkCli.sh").args(["-server", &format!("127.0.0.1:{port}")]), lines);
    let output = run("create /app x\ncreate /app again\ncreate /app/new {\"a\":1}\nget /app/new\nls /app true\n");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(printed_result(&output), "{\"a\":1}\n[new]\n");
    let expected = "Created /app\nNode already exists: /app\nCreated /app/new\n\
                    'ls path [watch]' has been deprecated. Please use 'ls [-w] path' instead.\n";
    assert_eq!(messages(&output), expected);

    let output = run("get -w /app\nset /app green\nset -v 7 /app red\nclose\nls /\nconnect\nredo 0\nget /none\n");
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(printed_result(&output), "green\n");
    let text = String::from_utf8_lossy(&output.stdout);
    for part in ["\nx\n", "type:NodeDataChanged path:/app zxid: ", "state:Closed", "Not connected\n"] {
        assert!(text.contains(part), "{part} is missing in {text}");
    }
    assert_eq!(messages(&output), "version No is not valid : /app\nNode does not exist: /none\n");
}

#[test]
fn one_command_has_an_exit_code_and_a_root() {
    let (_server, port) = start_server("");
    let run = |path: &str, arguments: &[&str]| zk_cli(port, path, arguments);
    assert_eq!(messages(&run("", &["create", "-s", "/app", "two words"])), "Created /app0000000000\n");
    assert_eq!(messages(&run("/app0000000000", &["create", "/color"])), "Created /color\n");
    assert_eq!(printed_result(&run("/app0000000000", &["get", "/color"])), "null\n");
    let output = run("/app0000000000", &["ls", "-R", "/"]);
    assert_eq!(printed_result(&output), "/\n/color\n");
    assert!(output.stdout.starts_with(b"Connecting to 127.0.0.1:"), "{output:?}");
    assert_eq!(run("", &["get", "/none"]).status.code(), Some(1));
    let unknown = run("", &["nonsense"]);
    assert!(messages(&unknown).ends_with("\nCommand not found: nonsense\n"), "{unknown:?}");
    assert_eq!(unknown.status.code(), Some(127));
    // The program exits without closing its session, so an ephemeral znode exists until the session expires.
    assert!(run("", &["create", "-e", "/here"]).status.success());
    assert!(run("", &["get", "/here"]).status.success());
    // No server has this port.
    let [[closed, ..]] = free_server_ports::<1>();
    let output = zk_cli(closed, "", &["ls", "/"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(messages(&output).ends_with("KeeperErrorCode = ConnectionLoss for /\n"), "{output:?}");
}

#[test]
fn dash_is_standard_input_outside_the_shell() {
    let (_server, port) = start_server("");
    let address = format!("127.0.0.1:{port}");
    let run = |arguments: &[&str], input: &str| {
        let output = run_lines(script("zkCli.sh").args(["-server", &address]).args(arguments), input);
        assert!(output.status.success(), "{output:?}");
        output
    };
    run(&["create", "/started", "-"], "one\ntwo");
    assert_eq!(printed_result(&run(&["get", "/started"], "")), "one\ntwo\n");
    run(&["set", "-b", "/started", "-"], "dGhy\nZWU=\n");
    assert_eq!(printed_result(&run(&["get", "/started"], "")), "three\n");
    assert_eq!(printed_result(&run(&[], "set /started -\nget /started\n")), "-\n");
}

#[test]
fn commands_that_zookeeper_lacks_use_the_grpc_api() {
    let (_server, port) = start_server("");
    let created = zk_cli(port, "/app", &["create", "--parents", "/colors/sky", "blue"]);
    assert_eq!(created.stdout, b"/colors/sky\n", "{created:?}");
    let exported = zk_cli(port, "", &["export", "/app"]);
    assert!(String::from_utf8_lossy(&exported.stdout).contains("\"path\":\"/app/colors/sky\""), "{exported:?}");
    let lines = "tree /app\nget /app/colors/sky\n";
    let output = run_lines(script("zkCli.sh").args(["-server", &format!("127.0.0.1:{port}")]), lines);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains("colors") && text.ends_with("blue\n"), "{output:?}");
}

#[test]
fn root_of_the_tenant_in_a_token_is_added_once() {
    let files = AuthFiles::create();
    let (_server, port) = start_server(&format!("quorate.auth={}", files.dir().join("auth.toml").display()));
    let run = |token: &str, path: &str, arguments: &[&str]| {
        let mut command = script("zkCli.sh");
        command.args(["-server", &format!("127.0.0.1:{port}{path}")]).args(arguments);
        let output = command.env("QUORATE_TOKEN", token).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        output
    };
    let operator = files.mint("--subject operator --scope cluster:read,cluster:admin");
    run(&operator, "", &["tenant", "create", "shop"]);
    let alice = files.mint("--subject alice --tenant shop");
    // The first command uses the gRPC API, which itself adds the root of the token's tenant to paths. The second one
    // uses ZooKeeper's protocol, which does not.
    run(&alice, "/tenants/shop", &["create", "--parents", "/colors/sky", "blue"]);
    assert_eq!(printed_result(&run(&alice, "/tenants/shop", &["get", "/colors/sky"])), "blue\n");
}

#[test]
fn password_file_authenticates_like_addauth() {
    let (server, port) = start_server("");
    let file = server.home.path().join("password");
    fs::write(&file, "me:secret\n").unwrap();
    let address = format!("127.0.0.1:{port}");
    let mut create = script("zkCli.sh");
    create.args(["-server", &address, "create", "/mine", "data", "auth::cdrwa"]).env("QUORATE_PASSWORD_FILE", &file);
    assert_eq!(messages(&create.output().unwrap()), "Created /mine\n");
    assert_eq!(messages(&zk_cli(port, "", &["get", "/mine"])), "Insufficient permission : /mine\n");
    let output = run_lines(script("zkCli.sh").args(["-server", &address]), "addauth digest me:secret\nget /mine\n");
    assert_eq!(printed_result(&output), "data\n", "{output:?}");
}

#[test]
fn client_configuration_or_ca_turns_tls_on() {
    let authority = CertificateAuthority::new();
    let files = authority.issue("127.0.0.1");
    let store = authority.dir().join("store.pem");
    fs::write(&store, [fs::read(&files.cert).unwrap(), fs::read(&files.key).unwrap()].concat()).unwrap();
    let [[tls_port, ..]] = free_server_ports::<1>();
    let (_server, port) = start_server(&format!(
        "secureClientPort={tls_port}\nsecureClientPortAddress=127.0.0.1\nssl.clientAuth=none\n\
         ssl.keyStore.location={}",
        store.display()
    ));
    let configuration = authority.dir().join("client.properties");
    let trusted = authority.ca();
    let text = format!("zookeeper.client.secure=true\nzookeeper.ssl.trustStore.location={}\n", trusted.display());
    fs::write(&configuration, text).unwrap();
    let connect = |options: &[&str]| {
        let mut command = script("zkCli.sh");
        command.args(["-server", &format!("127.0.0.1:{tls_port}"), "-timeout", "4000"]).args(options);
        command.args(["ls", "/"]).output().unwrap()
    };
    let output = connect(&["-client-configuration", configuration.to_str().unwrap()]);
    assert_eq!(printed_result(&output), "[zookeeper]\n", "{output:?}");
    assert!(!connect(&[]).status.success());

    let connect_with_ca = |port: u16, options: &str| {
        let mut command = script("zkCli.sh");
        command.env("QUORATE_CA", &trusted).env("CLIENT_JVMFLAGS", options);
        command.args(["-server", &format!("127.0.0.1:{port}"), "-timeout", "4000", "ls", "/"]).output().unwrap()
    };
    assert_eq!(printed_result(&connect_with_ca(tls_port, "")), "[zookeeper]\n");
    let refused = connect_with_ca(port, "");
    assert!(!refused.status.success() && messages(&refused).contains("secureClientPort"), "{refused:?}");
    assert_eq!(printed_result(&connect_with_ca(port, "-Dzookeeper.client.secure=false")), "[zookeeper]\n");
}
