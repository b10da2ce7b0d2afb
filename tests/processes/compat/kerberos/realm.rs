//! `Realm`: a KDC for `EXAMPLE.COM`, and for `CORP.COM`, which that trusts, in a network with host names of its own.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_tests::harness::zookeeper::{Installation, ZooKeeper, ZooKeeperOptions};
use quorate_tests::harness::{
    Server, ServerOptions, remove_settings, replace_file, server_binary, test_in_own_network, wait,
};
use tokio::process::{Child, Command};

use crate::compat::clients::{java, run};

/// The host in the principal of the servers.
pub(super) const HOST: &str = "zk1.example.com";

/// Has the directory of a test that runs in its network.
const INSIDE: &str = "QUORATE_TEST_REALM";

const HOSTS: &str = "127.0.0.1 zk1.example.com localhost alias.example.com\n";

/// The KDC and its tools read this file, too.
const KRB5_CONF: &str = "
[libdefaults]
default_realm = EXAMPLE.COM
dns_lookup_kdc = false
dns_canonicalize_hostname = false
[realms]
EXAMPLE.COM = {
    kdc = zk1.example.com
    database_name = REALM/example
    key_stash_file = REALM/example.stash
    max_renewable_life = 1d
}
CORP.COM = {
    kdc = zk1.example.com
    database_name = REALM/corp
    key_stash_file = REALM/corp.stash
}
[domain_realm]
.example.com = EXAMPLE.COM
[dbmodules]
db_module_dir = TOOLS/libraries/krb5/plugins/kdb
";

const PRINCIPALS: &str = "
addprinc -pw trust krbtgt/EXAMPLE.COM@CORP.COM
addprinc -randkey zookeeper/zk1.example.com
addprinc -randkey zookeeper/zk2.example.com
addprinc -randkey kafka/broker.example.com
addprinc -randkey alice
addprinc -randkey super
ktadd -k REALM/zookeeper.keytab zookeeper/zk1.example.com
ktadd -k REALM/clients.keytab kafka/broker.example.com alice super
";

const CORP_PRINCIPALS: &str = "
addprinc -pw trust krbtgt/EXAMPLE.COM@CORP.COM
addprinc -randkey bob@CORP.COM
ktadd -k REALM/clients.keytab bob@CORP.COM
";

pub(super) struct Realm {
    dir: PathBuf,
    pub(super) installation: Installation,
    kdc: Option<Child>,
}

impl Realm {
    /// Runs the calling test again, in namespaces for the network and for mounts, where it gets a realm. Returns `None`
    /// when it has passed there.
    pub(super) async fn enter() -> Option<Realm> {
        let installation = Installation::prepare(Path::new(env!("CARGO_TARGET_TMPDIR"))).unwrap();
        let Some(dir) = std::env::var_os(INSIDE) else {
            run_inside().await;
            return None;
        };
        let mut realm = Realm { dir: dir.into(), installation, kdc: None };
        realm.write("hosts", HOSTS);
        replace_file("/etc/hosts", &realm.dir.join("hosts"));
        realm.write("krb5.conf", &KRB5_CONF.replace("TOOLS", tools().to_str().unwrap()));
        realm.write("jaas.conf", include_str!("jaas.conf"));
        for (name, principals) in [("EXAMPLE.COM", PRINCIPALS), ("CORP.COM", CORP_PRINCIPALS)] {
            realm.run(&format!("sbin/kdb5_util -r {name} -P master create -s")).await;
            realm.administer_in(name, principals).await;
        }
        let kdc = realm.tool("sbin/krb5kdc -n -r EXAMPLE.COM -r CORP.COM").stderr(Stdio::null()).spawn().unwrap();
        realm.kdc = Some(kdc);
        wait::until("the KDC to listen", async || TcpStream::connect("127.0.0.1:88").is_ok()).await;
        Some(realm)
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.dir.join(name).display().to_string()
    }

    /// Writes a file, in which `REALM/` stands for the directory. Returns its path.
    pub(super) fn write(&self, name: &str, text: &str) -> String {
        fs::write(self.path(name), text.replace("REALM/", &self.path(""))).unwrap();
        self.path(name)
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    // ---- Kerberos ---------------------------------------------------------------------------------------------------

    /// A command line whose program is below `usr`, as `build` has unpacked it.
    fn tool(&self, line: &str) -> Command {
        let line = line.replace("REALM/", &self.path(""));
        let mut words = line.split(' ');
        let mut command = with_libraries(Command::new(tools().join("usr").join(words.next().unwrap())));
        command.args(words).env("KRB5_KDC_PROFILE", self.path("krb5.conf")).kill_on_drop(true);
        command
    }

    pub(super) async fn run(&self, line: &str) {
        run(&mut self.tool(line), Stdio::null()).await;
    }

    /// Runs commands of `kadmin`, one on each line.
    pub(super) async fn administer(&self, commands: &str) {
        self.administer_in("EXAMPLE.COM", commands).await;
    }

    async fn administer_in(&self, realm: &str, commands: &str) {
        for command in commands.trim().lines() {
            self.run(&format!("sbin/kadmin.local -r {realm} -p admin {}", command.trim())).await;
        }
    }

    /// Replaces the tickets in the default cache. `arguments` end with the principal.
    pub(super) async fn kinit(&self, arguments: &str) {
        self.run(&format!("bin/kinit -k -t REALM/clients.keytab {arguments}")).await;
    }

    pub(super) async fn stop_kdc(&mut self) {
        self.kdc.take().unwrap().kill().await.unwrap();
    }

    // ---- Servers and clients ----------------------------------------------------------------------------------------

    /// The options of Java for the files of the realm, and further properties with the prefix `zookeeper.`.
    pub(super) fn properties(&self, further: &[&str]) -> Vec<String> {
        let files = [("auth.login.config", "jaas.conf"), ("krb5.conf", "krb5.conf")];
        let files = files.map(|(key, name)| format!("-Djava.security.{key}={}", self.path(name)));
        files.into_iter().chain(further.iter().map(|property| format!("-Dzookeeper.{property}"))).collect()
    }

    /// The options of a server that finds `krb5.conf` only by Java's property.
    pub(super) fn options(&self, properties: &[&str]) -> ServerOptions {
        let environment = vec![("KRB5_CONFIG".to_owned(), self.path("no.conf"))];
        ServerOptions { arguments: self.properties(properties), environment, ..ServerOptions::default() }
    }

    /// The options of a server that accepts an expired ticket only for this long, instead of five minutes.
    pub(super) fn options_with_skew(&self, seconds: u64) -> ServerOptions {
        let strict = self.read("krb5.conf").replace("[libdefaults]", &format!("[libdefaults]\nclockskew = {seconds}"));
        let mut options = self.options(&[]);
        options.arguments.push(format!("-Djava.security.krb5.conf={}", self.write("strict.conf", &strict)));
        options
    }

    pub(super) fn quorate(&self, properties: &[&str]) -> Server {
        Server::start_with(self.options(properties))
    }

    pub(super) async fn zookeeper(&self, name: &str, properties: &[&str]) -> ZooKeeper {
        let settings = vec!["authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider".to_owned()];
        let options = ZooKeeperOptions { java_arguments: self.properties(properties), settings };
        ZooKeeper::start(&self.installation, &self.dir.join(name), &options).await
    }

    pub(super) fn java(&self, properties: &[&str]) -> Command {
        let mut command = java(&self.installation);
        command.args(self.properties(properties));
        command
    }

    /// `zkCli.sh`, which finds `krb5.conf` only by Java's property.
    pub(super) fn zkcli_command(&self, address: &str, properties: &[&str]) -> Command {
        let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../bin/zkCli.sh"));
        remove_settings(command.as_std_mut());
        command.env("QUORATE_BIN", server_binary()).env("KRB5_CONFIG", self.path("no.conf"));
        command.env("CLIENT_JVMFLAGS", self.properties(properties).join(" ")).args(["-server", address]);
        command.kill_on_drop(true);
        command
    }

    /// Returns what a command of `zkCli.sh` prints, even if it fails.
    pub(super) async fn zkcli(&self, address: &str, properties: &[&str], command: &str) -> String {
        let output = self.zkcli_command(address, properties).args(command.split(' ')).output().await.unwrap();
        String::from_utf8([output.stderr, output.stdout].concat()).unwrap()
    }
}

async fn run_inside() {
    let built = Command::new(source("build")).arg(tools()).output().await.unwrap();
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::from(test_in_own_network());
    command.env(INSIDE, dir.path()).env("KRB5RCACHEDIR", dir.path());
    command.env("KRB5_CONFIG", dir.path().join("krb5.conf")).env("KRB5CCNAME", dir.path().join("cache"));
    let output = command.kill_on_drop(true).output().await.unwrap();
    let output = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.contains("test result: ok. 1 passed"), "{output}");
}

/// The directory that `build` fills.
pub(super) fn tools() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("kerberos")
}

pub(super) fn with_libraries(mut command: Command) -> Command {
    command.env("LD_LIBRARY_PATH", tools().join("libraries")).env("SASL_PATH", tools().join("libraries/sasl2"));
    command
}

pub(super) fn source(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("compat/kerberos").join(name)
}

/// Replaces the host of an address.
pub(super) fn at(host: &str, address: &str) -> String {
    format!("{host}:{}", address.rsplit_once(':').unwrap().1)
}

/// Waits for a line with all `parts` in the log.
pub(super) async fn wait_for_line(server: &Server, parts: &[&str]) {
    let has_line = async || server.log().lines().any(|line| parts.iter().all(|part| line.contains(part)));
    wait::until(&format!("{parts:?} in the log"), has_line).await;
}

#[track_caller]
pub(super) fn assert_contains(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "expected {parts:?} in\n{text}");
}
