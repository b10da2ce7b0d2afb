//! `Server`: a server process with a data directory of its own.

mod secrets;
mod working_dir;

use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus};

use serde_json::Value;
use tonic::transport::{Channel, Endpoint};

pub(super) use self::secrets::find_secret;
pub(super) use self::working_dir::WorkingDir;
use super::process::{send_signal, wait_for_exit};
use super::{Faults, ProcessStats, RestClient, free_address, server_binary, strict, wait};

/// Options of a server.
#[derive(Clone, Debug, Default)]
pub struct ServerOptions {
    /// The server program. If not set, the program under test.
    pub program: Option<PathBuf>,
    /// The data directory. If not set, a temporary directory.
    pub data_dir: Option<PathBuf>,
    /// Further arguments of `quorate serve`.
    pub arguments: Vec<String>,
    /// Further environment variables.
    pub environment: Vec<(String, String)>,
    /// A command, for example `ip netns exec NAME`, that gets the server's command line as its last arguments.
    pub wrapper: Vec<String>,
    /// Whether faults of the disk and the clocks can be injected.
    pub allows_faults: bool,
    /// Whether the server has the program's own, short limit of silence. Only for tests whose subject is silence.
    pub is_impatient: bool,
}

/// A server process. Killed when dropped. The test then fails if the server has panicked, has logged an internal
/// error, or has written a secret to its log or another output. If the test has failed already, the end of the log is
/// printed.
pub struct Server {
    options: ServerOptions,
    child: Child,
    /// The directory with the log, and with the data unless the options name another directory.
    home: WorkingDir,
    addresses: Value,
    faults: Option<Faults>,
}

impl Server {
    /// Starts a server with an empty data directory.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start() -> Server {
        Server::start_with(ServerOptions::default())
    }

    /// Starts a server.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start_with(mut options: ServerOptions) -> Server {
        for api in ["--zookeeper", "--http", "--grpc"].map(str::to_owned) {
            if !options.arguments.contains(&api) {
                options.arguments.splice(..0, [api, free_address().to_string()]);
            }
        }
        let home = WorkingDir::new();
        let faults = options.allows_faults.then(|| Faults::new(home.path().join("faults")));
        let (child, addresses) = spawn(&options, &home, faults.as_ref());
        Server { options, child, home, addresses, faults }
    }

    /// Kills the process with SIGKILL, and waits for its end.
    ///
    /// # Panics
    /// If it cannot be killed.
    pub fn kill(&mut self) {
        self.child.kill().expect("the server can be killed");
        self.child.wait().expect("a killed process can be waited for");
    }

    /// Pauses the process with SIGSTOP until [`Server::resume`].
    pub fn pause(&self) {
        send_signal(self.pid(), "STOP");
    }

    /// Resumes the process with SIGCONT.
    pub fn resume(&self) {
        send_signal(self.pid(), "CONT");
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) {
        send_signal(self.pid(), "TERM");
    }

    /// Stops the process with SIGTERM, and waits for its end.
    ///
    /// # Panics
    /// If it does not stop in time, or exits with an error.
    pub fn stop(&mut self) {
        self.terminate();
        self.wait_for_success();
    }

    /// Waits until the process exits successfully.
    ///
    /// # Panics
    /// If it does not stop in time, or exits with an error.
    pub fn wait_for_success(&mut self) {
        let status = self.wait_for_exit();
        assert!(status.success(), "the server ended with {status}: {}", self.log());
    }

    /// Waits until the process exits. Returns its exit status.
    ///
    /// # Panics
    /// If it does not exit in time.
    pub fn wait_for_exit(&mut self) -> ExitStatus {
        wait_for_exit(&mut self.child)
    }

    /// Starts the server again with the same data and arguments.
    ///
    /// # Panics
    /// If it does not start.
    pub fn restart(&mut self) {
        let (child, addresses) = spawn(&self.options, &self.home, self.faults.as_ref());
        self.child = child;
        self.addresses = addresses;
    }

    /// Replaces [`ServerOptions::program`] from the next start on.
    pub fn use_program(&mut self, program: Option<PathBuf>) {
        self.options.program = program;
    }

    /// Whether the server uses the program under test.
    #[must_use]
    pub fn uses_current_program(&self) -> bool {
        self.options.program.is_none()
    }

    /// Deletes the data directory, as when a disk is replaced. The process must have ended.
    ///
    /// # Panics
    /// If the data cannot be deleted.
    pub fn wipe(&self) {
        std::fs::remove_dir_all(self.data_dir()).expect("the data can be deleted");
    }

    /// Whether the process is running.
    ///
    /// # Panics
    /// If the state of the process cannot be read.
    pub fn is_alive(&mut self) -> bool {
        self.child.try_wait().expect("the server is our child").is_none()
    }

    /// The faults of the disk and the clocks.
    ///
    /// # Panics
    /// If the server was started without `allows_faults`.
    #[must_use]
    pub fn faults(&self) -> &Faults {
        self.faults.as_ref().expect("this server was started with `allows_faults`")
    }

    #[must_use]
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    #[must_use]
    pub fn stats(&self) -> ProcessStats {
        ProcessStats::of(self.pid())
    }

    #[must_use]
    pub fn data_dir(&self) -> PathBuf {
        data_dir(&self.options, &self.home)
    }

    /// The address of a listener, `host:port`. `api` is `http`, `grpc`, `zookeeper`, `zookeeper_tls` or `peer`.
    ///
    /// # Panics
    /// If the server has no such listener.
    #[must_use]
    pub fn address(&self, api: &str) -> &str {
        self.addresses[api].as_str().unwrap_or_else(|| panic!("no address of {api} in {}", self.addresses))
    }

    /// A client of the HTTP API.
    #[must_use]
    pub fn rest(&self) -> RestClient {
        RestClient::new(self.address("http"))
    }

    /// A connection to the gRPC API.
    ///
    /// # Panics
    /// If the connection fails.
    pub async fn grpc(&self) -> Channel {
        let endpoint = Endpoint::from_shared(format!("http://{}", self.address("grpc"))).expect("an address is a URI");
        endpoint.connect().await.expect("the gRPC API accepts a connection")
    }

    /// The log so far.
    #[must_use]
    pub fn log(&self) -> String {
        self.home.log()
    }

    /// For tests whose subject is a panic: returns the lines of the log that show a bug, and excuses them.
    pub fn take_bugs(&mut self) -> Vec<String> {
        self.home.take_bugs()
    }

    /// Waits until the log contains a text.
    pub async fn wait_for_log(&self, text: &str) {
        wait::until(&format!("{text:?} in the log"), async || self.log().contains(text)).await;
    }

    /// Searches a text, such as an error, for the secrets that no output of a server may contain. Returns the number of
    /// the first line with a secret, and this line. The secret is shortened.
    #[must_use]
    pub fn find_secret(text: impl AsRef<[u8]>) -> Option<String> {
        find_secret(text.as_ref())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        self.home.check_output(&format!("the server in {}", self.data_dir().display()));
    }
}

fn data_dir(options: &ServerOptions, home: &WorkingDir) -> PathBuf {
    options.data_dir.clone().unwrap_or_else(|| home.path().join("data"))
}

fn spawn(options: &ServerOptions, home: &WorkingDir, faults: Option<&Faults>) -> (Child, Value) {
    let server = match &options.program {
        Some(program) => program,
        None => server_binary(),
    };
    let mut command = match options.wrapper.split_first() {
        None => Command::new(server),
        Some((program, arguments)) => {
            let mut wrapper = Command::new(program);
            wrapper.args(arguments).arg(server);
            wrapper
        }
    };
    remove_settings(&mut command);
    // Promises of time are made for the default.
    if options.is_impatient || std::env::var_os(strict::VARIABLE).is_some() {
        command.env_remove("QUORATE_SYNC_LIMIT_MS");
    }
    // Tests with a `SmallDisk` check the size that the server chooses for it.
    let volume = data_dir(options, home).ancestors().find_map(|dir| rustix::fs::statvfs(dir).ok());
    if volume.is_some_and(|volume| volume.f_blocks * volume.f_frsize <= 1 << 30) {
        command.env_remove("QUORATE_SEGMENT_BYTES");
    }
    command
        .arg("serve")
        .arg("--data-dir")
        .arg(data_dir(options, home))
        .args(["--print-addresses", "json"])
        .args(&options.arguments)
        .envs(options.environment.iter().map(|(key, value)| (key, value)))
        .envs(faults.map(Faults::environment).into_iter().flatten());
    home.start(&mut command)
}

/// Removes the `QUORATE_` variables of the tests, which must not configure the program.
///
/// Three settings are passed on, and have other defaults in tests. Servers and gateways get three API threads on every
/// machine. Segments of the log are small, because each new server fills two of them with zeros. The limit of silence
/// is long, so that a busy machine causes no election. Benchmarks, which are optimized, have the program's defaults.
pub fn remove_settings(command: &mut Command) {
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("QUORATE_")) {
        command.env_remove(name);
    }
    for (name, default) in
        [("QUORATE_THREADS", "3"), ("QUORATE_SEGMENT_BYTES", "4MiB"), ("QUORATE_SYNC_LIMIT_MS", "10000")]
    {
        let value = std::env::var_os(name).or_else(|| cfg!(debug_assertions).then(|| default.into()));
        command.envs(value.map(|value| (name, value)));
    }
}
