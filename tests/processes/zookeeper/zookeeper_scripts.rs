//! Servers with common `zoo.cfg` files, started with the scripts in `bin/`.

mod cli;
mod processes;
mod settings;

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use quorate_tests::harness::{free_address, quorate_command, remove_settings, send_signal, server_binary, wait};
use tempfile::TempDir;

/// A script in `bin/` that runs the program under test.
fn script(name: &str) -> Command {
    let mut script = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../bin").join(name));
    remove_settings(&mut script);
    script.env("QUORATE_BIN", server_binary());
    script
}

/// Runs a script that must succeed. Returns its standard output.
fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn zk_cli(client_port: u16, path: &str, arguments: &[&str]) -> Output {
    let server = format!("127.0.0.1:{client_port}{path}");
    script("zkCli.sh").args(["-server", &server]).args(arguments).output().unwrap()
}

/// Returns the result of a command, without the lines about the connection before it.
fn printed_result(output: &Output) -> &str {
    let text = std::str::from_utf8(&output.stdout).unwrap();
    text.rsplit_once("type:None path:null zxid: -1\n").map_or(text, |(_, result)| result)
}

/// Finds free ports for `COUNT` servers: the client port, and the two ports for other servers. The gRPC port is derived
/// from the client port.
fn free_server_ports<const COUNT: usize>() -> [[u16; 3]; COUNT] {
    [(); COUNT].map(|()| [(); 3].map(|()| free_address().port()))
}

/// A server started with `zkServer.sh`, in a directory with `conf`, `data` and `logs`. Stopped when dropped.
struct ZkServer {
    home: TempDir,
}

impl ZkServer {
    fn new(lines: &str) -> ZkServer {
        let home = tempfile::tempdir().unwrap();
        fs::create_dir(home.path().join("conf")).unwrap();
        let data = home.path().join("data");
        // The first lines are from ZooKeeper's sample configuration.
        let sample = "# The number of milliseconds of each tick\ntickTime=2000\ninitLimit=10\nsyncLimit=5";
        let text = format!("{sample}\ndataDir={}\nadmin.serverPort=0\n{lines}\n", data.display());
        fs::write(home.path().join("conf/zoo.cfg"), text).unwrap();
        ZkServer { home }
    }

    fn script(&self) -> Command {
        let mut command = script("zkServer.sh");
        command.env("ZOOCFGDIR", self.home.path().join("conf")).env("ZOO_LOG_DIR", self.home.path().join("logs"));
        command
    }

    fn run(&self, command: &str) -> String {
        run(self.script().arg(command))
    }

    /// Replaces all lines of the configuration that begin with `key`.
    fn configure(&self, key: &str, lines: &str) {
        let path = self.home.path().join("conf/zoo.cfg");
        let text = fs::read_to_string(&path).unwrap();
        let kept: Vec<&str> = text.lines().filter(|line| !line.starts_with(key)).collect();
        fs::write(path, format!("{}\n{lines}\n", kept.join("\n"))).unwrap();
    }

    /// Runs `zkServer-initialize.sh`.
    fn initialize(&self, arguments: &[&str]) -> Output {
        let mut command = script("zkServer-initialize.sh");
        command.env("ZOOCFGDIR", self.home.path().join("conf")).args(arguments).output().unwrap()
    }

    fn pid_file(&self) -> PathBuf {
        self.home.path().join("data/zookeeper_server.pid")
    }
}

impl Drop for ZkServer {
    fn drop(&mut self) {
        let _ = self.script().arg("stop").output();
    }
}

#[test]
fn port_in_use_is_replaced_with_a_warning() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let [[port, ..]] = free_server_ports::<1>();
    let taken_address = taken.local_addr().unwrap();
    let server = ZkServer::new(&format!("clientPort={port}\nclientPortAddress=127.0.0.1"));
    server.configure("admin.serverPort", &format!("admin.serverPort={}", taken_address.port()));
    assert!(server.run("start").ends_with("STARTED\n"));
    let log = fs::read_dir(server.home.path().join("logs")).unwrap().next().unwrap().unwrap();
    let is_warning = |line: &str| line.contains("WARN") && line.contains(&format!("in_use={taken_address}"));
    wait::until_blocking("the warning", || fs::read_to_string(log.path()).unwrap().lines().any(is_warning));
}

#[test]
fn zk_server_script_starts_restarts_and_stops_a_server() {
    let [[port, ..]] = free_server_ports::<1>();
    let server = ZkServer::new(&format!("clientPort={port}\nclientPortAddress=127.0.0.1\nforceSync=no"));
    assert!(server.script().arg("status").output().unwrap().status.code() == Some(1));
    assert!(server.run("start").ends_with("STARTED\n"));
    let repeated = server.script().arg("start").output().unwrap();
    let output = String::from_utf8_lossy(&repeated.stdout);
    assert!(!repeated.status.success() && output.contains("already running"), "{repeated:?}");
    let status = server.run("status");
    assert!(status.contains(&port.to_string()) && status.ends_with("Mode: standalone\n"), "{status}");
    assert!(zk_cli(port, "", &["create", "/app", ""]).status.success());
    assert!(zk_cli(port, "/app", &["create", "/color", "blue"]).status.success());

    let pid = fs::read_to_string(server.pid_file()).unwrap();
    assert!(server.run("restart").ends_with("STARTED\n"));
    assert_ne!(fs::read_to_string(server.pid_file()).unwrap(), pid);
    assert_eq!(printed_result(&zk_cli(port, "", &["get", "/app/color"])), "blue\n");
    let log = fs::read_dir(server.home.path().join("logs")).unwrap().next().unwrap().unwrap();
    assert!(fs::read_to_string(log.path()).unwrap().contains("forceSync=no is not supported"));

    assert!(server.run("stop").ends_with("STOPPED\n"));
    assert!(!server.pid_file().exists());
    assert!(server.run("stop").contains("no server to stop"));
    assert!(!zk_cli(port, "", &["get", "/app/color"]).status.success());
}

#[test]
fn failed_start_has_a_reason_and_java_properties_apply() {
    let server = ZkServer::new("clientPort=none");
    let failed = server.script().arg("start").output().unwrap();
    let error = String::from_utf8_lossy(&failed.stderr).into_owned();
    assert!(!failed.status.success() && error.contains("clientPort"), "{failed:?}");
    assert!(!server.pid_file().exists());

    let printed = run(server.script().arg("print-cmd").env("SERVER_JVMFLAGS", "-Xmx1g -Dzookeeper.snapCount=5000"));
    let expected = format!("serve --config {}/conf/zoo.cfg -Dzookeeper.snapCount=5000", server.home.path().display());
    assert!(printed.contains(&expected) && !printed.contains("-Xmx"), "{printed}");
    assert!(server.run("version").starts_with("quorate "));
}

#[test]
fn java_env_file_and_missing_pid_directory_are_accepted() {
    let [[port, ..]] = free_server_ports::<1>();
    let server = ZkServer::new(&format!("clientPort={port}\nclientPortAddress=127.0.0.1"));
    // As in ZooKeeper, the file can append to variables that are not set.
    let settings = "SERVER_JVMFLAGS+=\" -Dzookeeper.snapCount=5000\"\nexport JVMFLAGS=\"-Xmx1g $JVMFLAGS\"\n";
    fs::write(server.home.path().join("conf/java.env"), settings).unwrap();
    assert!(server.run("print-cmd").ends_with("/conf/zoo.cfg -Dzookeeper.snapCount=5000\n"));
    let pid_file = server.home.path().join("run/zookeeper/pid");
    let run_with_pid_file = |command: &str| run(server.script().arg(command).env("ZOOPIDFILE", &pid_file));
    assert!(run_with_pid_file("start").ends_with("STARTED\n") && pid_file.exists());
    assert!(run_with_pid_file("stop").ends_with("STOPPED\n") && !pid_file.exists());
}

/// A directory with links to all programs on the PATH, except for bash.
fn programs_without_bash() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let path = std::env::var_os("PATH").unwrap();
    for entry in std::env::split_paths(&path).filter_map(|dir| fs::read_dir(dir).ok()).flatten().map(Result::unwrap) {
        if entry.file_name() != "bash" {
            // An earlier directory may have a program with the same name.
            let _ = std::os::unix::fs::symlink(entry.path(), dir.path().join(entry.file_name()));
        }
    }
    dir
}

#[test]
fn scripts_run_in_posix_shells_without_bash() {
    let programs = programs_without_bash();
    let shells = [&["sh"][..], &["dash"], &["busybox", "sh"]];
    let installed = shells.into_iter().filter(|shell| programs.path().join(shell[0]).exists());
    for shell in installed {
        let [[port, ..]] = free_server_ports::<1>();
        let server = ZkServer::new(&format!("clientPort={port}\nclientPortAddress=127.0.0.1"));
        let run_in_shell = |arguments: &[&str]| {
            let command = server.script();
            let script = Path::new(command.get_program()).with_file_name(arguments[0]);
            let mut in_shell = Command::new(programs.path().join(shell[0]));
            let variables = command.get_envs().filter_map(|(name, value)| Some((name, value?)));
            in_shell.args(&shell[1..]).arg(script).args(&arguments[1..]).envs(variables).env("PATH", programs.path());
            remove_settings(&mut in_shell);
            run(in_shell.env("QUORATE_BIN", server_binary()))
        };
        run_in_shell(&["zkServer-initialize.sh", "--myid", "7"]);
        assert!(run_in_shell(&["zkServer.sh", "start"]).ends_with("STARTED\n"), "{shell:?}");
        assert!(run_in_shell(&["zkServer.sh", "status"]).ends_with("Mode: standalone\n"), "{shell:?}");
        let address = format!("127.0.0.1:{port}");
        assert!(run_in_shell(&["zkCli.sh", "-server", &address, "ls", "/"]).ends_with("[zookeeper]\n"), "{shell:?}");
        assert!(run_in_shell(&["zkServer.sh", "stop"]).ends_with("STOPPED\n"), "{shell:?}");
        assert!(run_in_shell(&["zkCleanup.sh", "-n", "3"]).starts_with("Nothing to do"), "{shell:?}");
    }
}

#[test]
fn sourced_scripts_neither_end_nor_change_the_shell() {
    let server = ZkServer::new("clientPort=2181");
    let script = server.script().get_program().to_owned();
    let lines = "source \"$1\" print-cmd\nsource \"$1\" nonsense\necho \"$- $? ${quorate-unset}\"";
    let mut command = Command::new("bash");
    command.args(["-c", lines, "bash"]).arg(script).env("QUORATE_BIN", server_binary());
    let output = run(command.env("ZOOCFGDIR", server.home.path().join("conf")));
    assert!(output.ends_with("/conf/zoo.cfg\nhBc 1 unset\n"), "{output}");
}

#[test]
fn initialization_keeps_data_unless_forced() {
    let [[port, ..]] = free_server_ports::<1>();
    let server = ZkServer::new(&format!("clientPort={port}\nclientPortAddress=127.0.0.1"));
    let data = server.home.path().join("data");
    server.configure("dataLogDir", &format!("dataLogDir={}", data.display()));
    let initialize = |arguments: &[&str]| server.initialize(arguments).status.success();
    assert!(initialize(&["--myid=7"]));
    assert_eq!(fs::read_to_string(data.join("myid")).unwrap(), "7\n");
    assert!(!initialize(&[]));
    assert!(server.run("start").ends_with("STARTED\n"));
    assert!(zk_cli(port, "", &["create", "/app"]).status.success());
    assert!(!initialize(&["--force"]), "the data of a running server was deleted");
    server.run("stop");
    assert!(!initialize(&[]) && initialize(&["--force"]));
    server.run("start");
    assert_eq!(printed_result(&zk_cli(port, "", &["ls", "/"])), "[zookeeper]\n");
}

#[test]
fn initialization_fails_while_a_chosen_data_directory_has_data() {
    let [[port, ..]] = free_server_ports::<1>();
    let server = ZkServer::new(&format!("clientPort={port}\nclientPortAddress=127.0.0.1"));
    let chosen = server.home.path().join("chosen");
    server.configure("quorate.data_dir", &format!("quorate.data_dir={}", chosen.display()));
    assert!(server.run("start").ends_with("STARTED\n"));
    server.run("stop");
    let refused = server.initialize(&["--force"]);
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && error.contains(chosen.to_str().unwrap()), "{refused:?}");
    fs::remove_dir_all(&chosen).unwrap();
    assert!(server.initialize(&["--force"]).status.success());
}

#[test]
fn sample_configuration_and_cleanup_command_are_accepted() {
    let home = tempfile::tempdir().unwrap();
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../conf/zoo_sample.cfg");
    let text = fs::read_to_string(sample).unwrap().replace("/tmp/zookeeper", home.path().to_str().unwrap());
    assert!(text.contains("\n4lw.commands.whitelist=conf,"), "tutorials send `conf`");
    let config = home.path().join("zoo.cfg");
    fs::write(&config, text).unwrap();
    let settings = run(quorate_command().args(["serve", "--check", "--config"]).arg(config));
    assert!(settings.contains("\nzookeeper=") && settings.contains(":2181\n"), "{settings}");
    assert!(run(script("zkCleanup.sh").args(["-n", "3"])).starts_with("Nothing to do"));
    assert!(!script("zkCleanup.sh").output().unwrap().status.success());
}

/// A server started through the replacement for the `java` command.
struct JavaServer {
    child: Child,
}

impl JavaServer {
    fn start(arguments: &[&str], log: &Path) -> JavaServer {
        let log = fs::File::create(log).unwrap();
        let java =
            ["-cp", "/opt/zookeeper/*:/opt/lib/*", "-Xmx512m", "-Dfile.encoding=UTF-8", "-Dreadonlymode.enabled=true"];
        let child =
            script("as-java/java").args(java).args(arguments).stdout(Stdio::null()).stderr(log).spawn().unwrap();
        JavaServer { child }
    }
}

impl Drop for JavaServer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Repeats a client command until it succeeds. Returns its result.
fn retry(port: u16, arguments: &[&str]) -> String {
    wait::until_blocking(&format!("the success of {arguments:?}"), || {
        let output = zk_cli(port, "", arguments);
        // An earlier attempt without a reply may have created the znode.
        let is_done = output.status.success() || output.stderr.starts_with(b"Node already exists");
        if is_done { Ok(printed_result(&output).to_owned()) } else { Err(output) }
    })
}

/// Servers with one `zoo.cfg` each, started through the replacement for the `java` command.
struct ZooEnsemble {
    home: TempDir,
    ports: Vec<[u16; 3]>,
    servers: Vec<Option<JavaServer>>,
}

impl ZooEnsemble {
    fn start<const COUNT: usize>() -> ZooEnsemble {
        ZooEnsemble::start_first::<COUNT>(COUNT)
    }

    /// Starts the first `founders` of `COUNT` servers.
    fn start_first<const COUNT: usize>(founders: usize) -> ZooEnsemble {
        let home = tempfile::tempdir().unwrap();
        let ports = free_server_ports::<COUNT>().to_vec();
        let mut ensemble = ZooEnsemble { home, ports, servers: (0..COUNT).map(|_| None).collect() };
        for index in 0..COUNT {
            let data = ensemble.dir(index).join("data");
            fs::create_dir_all(&data).unwrap();
            fs::write(data.join("myid"), (index + 1).to_string()).unwrap();
        }
        for index in 0..founders {
            ensemble.start_member(index, 0..founders);
        }
        ensemble
    }

    fn dir(&self, index: usize) -> PathBuf {
        self.home.path().join(index.to_string())
    }

    /// Starts or restarts a server. Its configuration lists these servers.
    fn start_member(&mut self, index: usize, listed: Range<usize>) {
        self.servers[index] = None;
        let line = |index: usize| {
            let [_, quorum, election] = self.ports[index];
            format!("server.{}=localhost:{quorum}:{election}:participant", index + 1)
        };
        let list = listed.map(line).collect::<Vec<_>>().join("\n");
        let dir = self.dir(index);
        let port = self.ports[index][0];
        let text = format!(
            "tickTime=2000\ndataDir={}\nclientPort={port}\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\n\
             admin.serverPort=0\ninitLimit=4\nsyncLimit=2\n{list}\npeerType=participant\n",
            dir.join("data").display()
        );
        let config = dir.join("zoo.cfg");
        fs::write(&config, text).unwrap();
        let main = ["org.apache.zookeeper.server.quorum.QuorumPeerMain", config.to_str().unwrap()];
        self.servers[index] = Some(JavaServer::start(&main, &dir.join("log")));
    }

    /// The mode in the output of `zkServer.sh status`.
    fn mode(&self, index: usize) -> String {
        let status = run(script("zkServer.sh").arg("status").arg(self.dir(index).join("zoo.cfg")));
        status.trim_end().rsplit(' ').next().unwrap().to_owned()
    }

    /// Waits until `zkServer.sh status` shows one of these modes.
    fn wait_for_mode(&self, index: usize, modes: &[&str]) {
        let mut command = script("zkServer.sh");
        command.arg("status").arg(self.dir(index).join("zoo.cfg"));
        wait::until_blocking(&format!("server {} to be one of {modes:?}", index + 1), || {
            let output = command.output().unwrap();
            let text = String::from_utf8_lossy(&output.stdout).into_owned();
            let has_mode = output.status.success() && modes.iter().any(|mode| text.trim_end().ends_with(mode));
            if has_mode { Ok(()) } else { Err(output) }
        });
    }
}

#[test]
fn servers_started_with_java_commands_form_an_ensemble() {
    let ensemble = ZooEnsemble::start::<3>();
    let ports = &ensemble.ports;
    retry(ports[0][0], &["create", "/greeting", "hello"]);
    assert_eq!(retry(ports[1][0], &["sync", "/greeting"]), "Sync is OK\n");
    assert_eq!(retry(ports[1][0], &["get", "/greeting"]), "hello\n");
    ensemble.wait_for_mode(2, &["leader", "follower"]);
    let mut modes = [0, 1, 2].map(|index| ensemble.mode(index));
    modes.sort();
    assert_eq!(modes, ["follower", "follower", "leader"]);
}

#[test]
fn shorter_server_list_in_most_configurations_shrinks_the_ensemble() {
    let mut ensemble = ZooEnsemble::start::<5>();
    let port = ensemble.ports[0][0];
    retry(port, &["create", "/greeting", "hello"]);
    ensemble.servers.truncate(3);
    for index in 0..3 {
        ensemble.start_member(index, 0..3);
        retry(port, &["set", "/greeting", &format!("after {index}")]);
    }
    wait_for_voters(port, 3);
    // Two servers are a quorum of three, but not of five.
    ensemble.servers[2] = None;
    retry(port, &["create", "/again"]);
    assert_eq!(retry(port, &["get", "/greeting"]), "after 2\n");
}

/// Waits until the ensemble's configuration has this number of voters.
fn wait_for_voters(port: u16, count: usize) {
    let voters = || retry(port, &["get", "/zookeeper/config"]).matches("server.").count();
    wait::until_blocking(&format!("{count} voters"), || voters() == count);
}

/// No client writes until all servers have restarted. So the last record in their logs is the configuration with the
/// address of server 4, and servers apply the last record only after they have a leader.
#[test]
fn leader_that_most_configurations_no_longer_list_is_removed_without_an_outage() {
    let mut ensemble = ZooEnsemble::start_first::<4>(3);
    let port = ensemble.ports[0][0];
    retry(port, &["create", "/greeting", "hello"]);
    for index in [3, 0, 1, 2] {
        ensemble.start_member(index, 0..4);
        ensemble.wait_for_mode(index, &["leader", "follower", "observer"]);
    }
    ensemble.wait_for_mode(3, &["leader", "follower"]);
    retry(port, &["transfer-leadership", "4"]);
    for index in 0..3 {
        ensemble.start_member(index, 0..3);
        ensemble.wait_for_mode(index, &["leader", "follower"]);
    }
    wait_for_voters(port, 3);
    assert_eq!(retry(port, &["get", "/greeting"]), "hello\n");
}

/// Three servers join three others. Then all configurations list only the new servers.
#[test]
fn half_of_the_servers_replaces_the_other_half() {
    let mut ensemble = ZooEnsemble::start_first::<6>(3);
    retry(ensemble.ports[0][0], &["create", "/greeting", "hello"]);
    for index in [3, 4, 5, 0, 1, 2] {
        ensemble.start_member(index, 0..6);
        ensemble.wait_for_mode(index, &["leader", "follower", "observer"]);
    }
    let port = ensemble.ports[3][0];
    wait_for_voters(port, 6);
    for index in 3..6 {
        ensemble.start_member(index, 3..6);
        ensemble.wait_for_mode(index, &["leader", "follower"]);
    }
    wait_for_voters(port, 3);
    ensemble.servers.drain(..3);
    retry(port, &["create", "/again"]);
    assert_eq!(retry(port, &["get", "/greeting"]), "hello\n");
}

#[test]
fn port_and_directory_arguments_start_a_server() {
    let [[port, ..]] = free_server_ports::<1>();
    let home = tempfile::tempdir().unwrap();
    let data = home.path().join("data");
    // `ZooKeeperServerMain` has no arguments for these settings.
    let properties = ["-Dzookeeper.clientPortAddress=127.0.0.1", "-Dzookeeper.admin.serverPort=0"];
    let main = ["org.apache.zookeeper.server.ZooKeeperServerMain", &port.to_string(), data.to_str().unwrap(), "500"];
    let mut server = JavaServer::start(&[&properties[..], &main].concat(), &home.path().join("log"));
    retry(port, &["create", "/greeting", "hello"]);
    send_signal(server.child.id(), "TERM");
    assert!(server.child.wait().unwrap().success());
}

#[test]
fn other_java_programs_receive_the_standard_input() {
    let home = tempfile::tempdir().unwrap();
    // The next `java` on the PATH is a shell, which runs `cat`.
    std::os::unix::fs::symlink("/bin/sh", home.path().join("java")).unwrap();
    let path = format!("{}:{}", home.path().display(), std::env::var("PATH").unwrap());
    let input = home.path().join("input");
    fs::write(&input, "typed by a user").unwrap();
    let input = fs::File::open(input).unwrap();
    let output = run(script("as-java/java").args(["-c", "cat"]).env("PATH", path).stdin(input));
    assert_eq!(output, "typed by a user");
}

#[test]
fn data_stays_in_place_when_data_log_dir_changes() {
    let [[port, ..]] = free_server_ports::<1>();
    let server = ZkServer::new(&format!("clientPort={port}\nclientPortAddress=127.0.0.1"));
    let log_dir = format!("dataLogDir={}", server.home.path().join("log").display());
    let restart = |lines: &str| {
        server.configure("dataLogDir", lines);
        assert!(server.run("restart").ends_with("STARTED\n"), "{lines}");
    };
    restart("");
    assert!(zk_cli(port, "", &["create", "/first", "1"]).status.success());
    restart(&log_dir);
    assert_eq!(printed_result(&zk_cli(port, "", &["get", "/first"])), "1\n");
    restart("");
    assert_eq!(printed_result(&zk_cli(port, "", &["get", "/first"])), "1\n");

    // The data is moved, as the server's log recommends. A later start finds it without `dataLogDir`.
    server.run("stop");
    let [old, new] = ["data/quorate", "log/quorate"].map(|dir| server.home.path().join(dir));
    fs::create_dir_all(new.parent().unwrap()).unwrap();
    fs::rename(&old, &new).unwrap();
    restart(&log_dir);
    restart("");
    assert_eq!(printed_result(&zk_cli(port, "", &["get", "/first"])), "1\n");

    // `quorate.data_dir` names an empty directory, so the server does not start. The error names this directory and the
    // one with the data.
    let chosen = server.home.path().join("chosen");
    server.configure("dataLogDir", &format!("quorate.data_dir={}", chosen.display()));
    server.run("stop");
    let refused = server.script().arg("start").output().unwrap();
    let error = String::from_utf8_lossy(&refused.stderr);
    let names_both = [&chosen, &new].iter().all(|dir| error.contains(dir.to_str().unwrap()));
    assert!(!refused.status.success() && names_both, "{error}");
}
