//! `ZooKeeper`: a server process, started as ZooKeeper's documentation describes.

use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use quorate_jute::Request;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::{Connection, Installation};
use crate::harness::{free_address, wait};

/// Timeout of a probe. ZooKeeper accepts connections before it serves, and never responds on some of these.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Timeout of a probe's session.
const PROBE_SESSION_TIMEOUT_MS: i32 = 10_000;

/// Options of a server. The defaults are ZooKeeper's: every write is synced, a snapshot is taken every 50,000 to
/// 100,000 writes, and old snapshots are kept. Exceptions: the server listens on loopback only, connections per address
/// are unlimited, and there is no AdminServer.
#[derive(Clone, Debug, Default)]
pub struct ZooKeeperOptions {
    /// Arguments of `java`.
    pub java_arguments: Vec<String>,
    /// Further lines of `zoo.cfg`.
    pub settings: Vec<String>,
}

/// A server process. Killed when dropped.
#[derive(Debug)]
pub struct ZooKeeper {
    child: Child,
    /// Starts the process again.
    command: Command,
    address: SocketAddr,
    /// The address of the leader for the other servers; `None` for a standalone server.
    quorum_address: Option<SocketAddr>,
    dir: PathBuf,
}

impl ZooKeeper {
    /// Starts a standalone server with its data below `dir`, and waits until it serves.
    ///
    /// # Panics
    /// If it does not start.
    pub async fn start(installation: &Installation, dir: &Path, options: &ZooKeeperOptions) -> ZooKeeper {
        let mut server = ZooKeeper::spawn(installation, "ZooKeeperServerMain", dir, options);
        server.wait_until_serving().await;
        server
    }

    /// Starts an ensemble of `count` servers, and waits until all of them serve.
    ///
    /// # Panics
    /// If a server does not start.
    pub async fn start_ensemble(
        installation: &Installation,
        dir: &Path,
        count: usize,
        options: &ZooKeeperOptions,
    ) -> Vec<ZooKeeper> {
        let quorum_addresses: Vec<SocketAddr> = (0..count).map(|_| free_address()).collect();
        let member = |id: usize| format!("server.{id}={}:{}", quorum_addresses[id - 1], free_address().port());
        let members: Vec<String> = (1..=count).map(member).collect();
        let mut options = options.clone();
        options.settings.splice(0..0, ["tickTime=2000", "initLimit=10", "syncLimit=5"].map(ToOwned::to_owned));
        options.settings.extend(members);
        let start = |id: usize| {
            let dir = dir.join(id.to_string());
            fs::create_dir_all(dir.join("data")).expect("the directory can be made");
            fs::write(dir.join("data/myid"), id.to_string()).expect("a file can be written");
            let mut server = ZooKeeper::spawn(installation, "quorum.QuorumPeerMain", &dir, &options);
            server.quorum_address = Some(quorum_addresses[id - 1]);
            server
        };
        let mut servers: Vec<ZooKeeper> = (1..=count).map(start).collect();
        for server in &mut servers {
            server.wait_until_serving().await;
        }
        servers
    }

    fn spawn(installation: &Installation, main: &str, dir: &Path, options: &ZooKeeperOptions) -> ZooKeeper {
        fs::create_dir_all(dir).expect("the directory can be made");
        // ZooKeeper cannot report a port that it has chosen itself.
        let address = free_address();
        let mut command = Command::new("java");
        if cfg!(debug_assertions) {
            // Unlike a benchmark, a test ends before better optimized code would pay off.
            command.args(["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]);
        }
        command
            .args(&options.java_arguments)
            .arg("-cp")
            .arg(installation.class_path())
            .arg(format!("org.apache.zookeeper.server.{main}"))
            .arg(configure(dir, address, &options.settings))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(dir.join("log")).expect("a log can be made"));
        let child = command.spawn().expect("Java runs");
        ZooKeeper { child, command, address, quorum_address: None, dir: dir.to_owned() }
    }

    /// Kills the process with SIGKILL, unless it has ended.
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Starts a killed server again, and does not wait for it.
    ///
    /// # Panics
    /// If Java does not run.
    pub fn restart(&mut self) {
        self.child = self.command.spawn().expect("Java runs");
    }

    /// Waits until the server opens sessions.
    ///
    /// # Panics
    /// If it does not in time.
    pub async fn wait_until_serving(&mut self) {
        wait::until("ZooKeeper to serve", async || {
            let exit_status = self.child.try_wait().expect("the server is our child");
            let log = || fs::read_to_string(self.dir.join("log")).unwrap_or_default();
            assert_eq!(exit_status, None, "ZooKeeper does not start: {}", log());
            tokio::time::timeout(PROBE_TIMEOUT, probe(self.address)).await.ok().and_then(Result::ok).ok_or_else(log)
        })
        .await;
    }

    /// The address for clients.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address at which the server listens for the others while it leads.
    ///
    /// # Panics
    /// If the server is standalone.
    #[must_use]
    pub fn quorum_address(&self) -> SocketAddr {
        self.quorum_address.expect("the server is a member of an ensemble")
    }

    /// The `dataDir`.
    #[must_use]
    pub fn data_dir(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// Whether the server answers, and says that it leads.
    pub async fn leads(&self) -> bool {
        let ask = async {
            let mut stream = TcpStream::connect(self.address).await?;
            let mut answer = String::new();
            stream.write_all(b"srvr").await?;
            stream.read_to_string(&mut answer).await?;
            io::Result::Ok(answer.contains("Mode: leader"))
        };
        matches!(tokio::time::timeout(PROBE_TIMEOUT, ask).await, Ok(Ok(true)))
    }

    #[must_use]
    pub fn pid(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for ZooKeeper {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Opens and closes a session.
async fn probe(address: SocketAddr) -> io::Result<()> {
    let opened = Connection::connect(address, &Connection::new_session(PROBE_SESSION_TIMEOUT_MS)).await?;
    let (mut connection, Some(_)) = opened else { return Err(io::ErrorKind::NotConnected.into()) };
    connection.push(1, &Request::CloseSession);
    connection.flush().await?;
    connection.message().await?.map(|_| ()).ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
}

/// Writes `zoo.cfg`.
fn configure(dir: &Path, address: SocketAddr, settings: &[String]) -> PathBuf {
    let path = dir.join("zoo.cfg");
    let text = format!(
        "dataDir={}\nclientPortAddress={}\nclientPort={}\nmaxClientCnxns=0\nadmin.enableServer=false\n{}\n",
        dir.join("data").display(),
        address.ip(),
        address.port(),
        settings.join("\n")
    );
    fs::write(&path, text).expect("the configuration can be written");
    path
}
