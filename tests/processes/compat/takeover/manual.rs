//! The takeover and the way back in `docs/zookeeper/takeover.md`, as they are printed. The three hosts are directories
//! and free ports of this machine.

use std::collections::VecDeque;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;

use quorate_jute::{Acl, Request};
use quorate_tests::harness::zookeeper::create_flags::{CONTAINER, PERSISTENT};
use quorate_tests::harness::zookeeper::{OPEN_ACL, ZooKeeper, ZooKeeperOptions};
use quorate_tests::harness::{Server, ServerOptions, free_address, server_binary, wait};
use regex::Regex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::Command;

use super::fleet::Unfollowed;
use super::session::{Session, create, create_with, set};

/// What differs between runs.
const VARYING: &str = r"0x[0-9a-f]+|snapshot\.[0-9a-f]+|127\.0\.0\.1:\d+|\d+ ms|\d+ znodes|znodes +\d+";

/// A section of a page.
struct Section {
    text: &'static str,
    /// The commands that have not run yet, each with its output.
    steps: VecDeque<(&'static str, String)>,
}

impl Section {
    fn of(page: &'static str, heading: &str) -> Section {
        let text = page.split("\n## ").find(|section| section.starts_with(heading)).unwrap();
        let mut steps = VecDeque::new();
        for block in text.split("```").skip(1).step_by(2).filter(|block| block.trim_start().starts_with("$ ")) {
            for line in block.trim().lines().map(str::trim_start) {
                match line.strip_prefix("$ ") {
                    Some(command) => steps.push_back((command, String::new())),
                    None => steps.back_mut().unwrap().1 += &format!("{line}\n"),
                }
            }
        }
        Section { text, steps }
    }

    /// The settings in the sentence that begins with these words, one in each line.
    fn settings(&self, beginning: &str) -> String {
        let sentence = self.text.split_once(beginning).unwrap().1.lines().next().unwrap();
        let code = sentence.split('`').skip(1).step_by(2);
        code.filter(|code| code.contains('=')).collect::<Vec<_>>().join("\n")
    }

    /// Runs the next command on each host, and compares its output. Only a status may be asked for again.
    async fn run_next(&mut self, hosts: &[Host]) {
        let (command, printed) = self.steps.pop_front().unwrap();
        let varying = Regex::new(VARYING).unwrap();
        for host in hosts {
            let expected = host.translate(&printed);
            wait::until(&expected, async || {
                let output = host.run(command).await;
                let is_as_printed = varying.replace_all(&output, "..") == varying.replace_all(&expected, "..");
                assert!(is_as_printed || command.ends_with(" status"), "{command}:\n{output}\n{expected}");
                if is_as_printed { Ok(()) } else { Err(output) }
            })
            .await;
        }
    }
}

struct Host {
    dir: PathBuf,
    grpc: SocketAddr,
    /// The manual's addresses and files, and those of this test.
    names: Vec<(String, String)>,
}

impl Host {
    fn new(index: usize, zookeeper: &[ZooKeeper], peers: &[SocketAddr]) -> Host {
        let own = &zookeeper[index];
        let new_port = free_address().port();
        let dir = own.data_dir().parent().unwrap().to_owned();
        let mut names = vec![
            ("server_id = 1".to_owned(), format!("server_id = {}", index + 1)),
            ("12181".to_owned(), new_port.to_string()),
            ("0.0.0.0:2181".to_owned(), own.address().to_string()),
            ("/etc/zookeeper".to_owned(), dir.display().to_string()),
            ("/var/lib/zookeeper".to_owned(), own.data_dir().display().to_string()),
        ];
        for ((name, server), peer) in ["a", "b", "c"].into_iter().zip(zookeeper).zip(peers) {
            names.push((format!("{name}.example:2888"), server.quorum_address().to_string()));
            names.push((format!("{name}.example:7182"), peer.to_string()));
        }
        Host { dir, grpc: free_address(), names }
    }

    fn translate(&self, text: &str) -> String {
        self.names.iter().fold(text.to_owned(), |text, (printed, own)| text.replace(printed, own))
    }

    fn configure_quorate(&self, toml: &str) {
        fs::write(self.dir.join("quorate.toml"), self.translate(toml)).unwrap();
    }

    /// The last line with a key counts.
    fn configure_zookeeper(&self, lines: &str) {
        let file = self.dir.join("zoo.cfg");
        fs::write(&file, format!("{}{}\n", fs::read_to_string(&file).unwrap(), self.translate(lines))).unwrap();
    }

    fn start_quorate(&self) -> Server {
        // Leaves out the addresses of the harness, which would override those in the file.
        let dir = self.dir.display();
        let grpc = self.grpc;
        let script = format!(r#"exec "$0" "${{@:1:5}}" --config {dir}/quorate.toml --grpc {grpc} --http 127.0.0.1:0"#);
        let wrapper = vec!["bash".to_owned(), "-c".to_owned(), script];
        Server::start_with(ServerOptions { wrapper, ..ServerOptions::default() })
    }

    /// Returns all output, and a line for a failure.
    async fn run(&self, command: &str) -> String {
        let path = format!("{}:{}", server_binary().parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.env_clear().env("PATH", path).env("QUORATE_SERVER", self.grpc.to_string()).kill_on_drop(true);
        shell.args(["-c", &format!("{} 2>&1 || echo failed", self.translate(command))]);
        String::from_utf8(shell.output().await.unwrap().stdout).unwrap()
    }

    async fn wait_for_status(&self, is_expected: impl Fn(&str) -> bool) {
        wait::until("a status", async || {
            let status = self.run("quorate takeover status").await;
            if is_expected(&status) { Ok(()) } else { Err(status) }
        })
        .await;
    }

    async fn wait_until_ready(&self) {
        self.wait_for_status(|status| status.contains("at server 1, 2, 3") && !status.contains("not ready")).await;
    }
}

/// Checks what ZooKeeper's `zoo.cfg` allows, and Quorate's defaults do not.
async fn check_rules(session: &mut Session, address: SocketAddr) {
    session.call(set("/read-only", b"written")).await;
    session.call(set("/limited", b"more than its quota")).await;
    let mut idle = Vec::new();
    for _ in 0..70 {
        idle.push(TcpStream::connect(address).await.unwrap());
    }
    let mut stream = TcpStream::connect(address).await.unwrap();
    let mut answer = String::new();
    stream.write_all(b"ruok").await.unwrap();
    stream.read_to_string(&mut answer).await.unwrap();
    assert_eq!(answer, "imok");
}

async fn stop_zookeeper(zookeeper: &mut [ZooKeeper], host: &Host) {
    zookeeper.iter_mut().for_each(ZooKeeper::kill);
    let is_absent = |status: &str| status.matches("does not listen").count() == 3;
    wait::until("the end of ZooKeeper", async || is_absent(&host.run("quorate --output json takeover status").await))
        .await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long takeovers"]
async fn takeover_and_way_back_work_as_printed() {
    let mut takeover =
        Section::of(include_str!("../../../../docs/zookeeper/takeover.md"), "Take over a running ensemble");
    let mut way_back = Section::of(include_str!("../../../../docs/zookeeper/takeover.md"), "Roll back to ZooKeeper");
    let settings = ["skipACL=yes", "4lw.commands.whitelist=*"].map(str::to_owned).into();
    let mut alone = Unfollowed::start(None, ZooKeeperOptions { settings, ..ZooKeeperOptions::default() }).await;
    let zookeeper = &mut alone.zookeeper;
    let peers = [(); 3].map(|()| free_address());
    let hosts = [0, 1, 2].map(|index| Host::new(index, zookeeper, &peers));
    let first = &hosts[..1];
    let address = zookeeper[0].address();
    let mut session = Session::open(address).await;
    for request in [
        create_with("/read-only", None, PERSISTENT, Acl { perms: 1, ..OPEN_ACL }),
        create("/limited", None, PERSISTENT),
        create("/zookeeper/quota/limited", None, PERSISTENT),
        create("/zookeeper/quota/limited/zookeeper_limits", Some(b"count=-1,bytes=-1=;byteHardLimit=2"), PERSISTENT),
        create("/zookeeper/quota/limited/zookeeper_stats", Some(b"count=0,bytes=0"), PERSISTENT),
        create("/container", None, CONTAINER),
        create("/container/child", None, PERSISTENT),
    ] {
        session.call(request).await;
    }

    // Step 1.
    let toml = takeover.text.split_once("```toml\n").unwrap().1.split_once("```").unwrap().0;
    hosts.iter().for_each(|host| host.configure_quorate(toml));
    let mut quorate = hosts.each_ref().map(Host::start_quorate);
    hosts[0].wait_for_status(|status| status.contains("ms behind")).await;
    session.call(set("/", b"compared")).await;
    takeover.run_next(first).await;
    session.call(Request::CloseSession).await;

    // Step 2.
    let toml = toml.replace(r#"zookeeper = "none""#, &takeover.settings("2. Restart Quorate with"));
    let mut order = Vec::new();
    for (index, server) in zookeeper.iter().enumerate() {
        order.push((server.leads().await, index));
    }
    order.sort_unstable();
    for (_, index) in order {
        zookeeper[index].kill();
        hosts[index].configure_zookeeper(&takeover.settings("1. Restart ZooKeeper with"));
        zookeeper[index].restart();
        quorate[index].stop();
        hosts[index].configure_quorate(&toml);
        quorate[index].restart();
        let lists_relays = Regex::new(&format!(r"(?m)^relays .* at server .*{}", index + 1)).unwrap();
        hosts[index].wait_for_status(|status| lists_relays.is_match(status)).await;
    }
    hosts[0].wait_until_ready().await;
    let mut session = Session::open(address).await;
    check_rules(&mut session, address).await;

    // Step 3: the status, the rehearsal, and the takeover.
    takeover.run_next(first).await;
    takeover.run_next(first).await;
    session.resume_when_closed(address).await;
    hosts[0].wait_until_ready().await;
    takeover.run_next(first).await;
    session.resume_when_closed(address).await;
    check_rules(&mut session, address).await;
    session.call(create("/of-quorate", None, PERSISTENT)).await;

    // The way back: the dry run, the pause, the export, and `myid`.
    stop_zookeeper(zookeeper, &hosts[0]).await;
    for hosts in [&hosts[..], first, &hosts[..], &hosts[..]] {
        way_back.run_next(hosts).await;
    }
    hosts.iter().for_each(|host| host.configure_zookeeper(&way_back.settings("Start ZooKeeper with")));
    zookeeper.iter_mut().for_each(ZooKeeper::restart);
    hosts[0].wait_for_status(|status| status.contains("at server 1, 2, 3")).await;
    session.resume_when_closed(address).await;
    session.call(set("/of-quorate", b"in ZooKeeper")).await;
    hosts[0].wait_until_ready().await;
    assert!(hosts[0].run("quorate takeover").await.starts_with("leading after"));

    // Step 4.
    stop_zookeeper(zookeeper, &hosts[0]).await;
    takeover.run_next(first).await;
    assert_eq!(hosts[0].run("quorate get /of-quorate").await.trim_end(), "in ZooKeeper");
    assert_eq!([takeover.steps, way_back.steps], [[], []], "these commands were not run");
}
