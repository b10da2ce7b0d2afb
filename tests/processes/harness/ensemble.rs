//! `Ensemble`: several server processes that form an ensemble, with a network between them that can fail.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::Arc;

use quorate_client::{Builder, Client, MemberAddress, MemberSpec, Membership, Role, Status, Tls};

use super::{NameServer, Network, Server, ServerOptions, Wan, free_address, wait};

/// Ports on the hosts of a [`Wan`].
const HTTP_PORT: u16 = 7180;
const GRPC_PORT: u16 = 7181;
const PEER_PORT: u16 = 7182;

/// Options of a new ensemble.
#[derive(Clone, Debug)]
pub struct EnsembleOptions {
    /// Number of voters. Their ids start at 1.
    pub voters: u8,
    /// Number of observers. Their ids follow those of the voters.
    pub observers: u8,
    /// Number of servers that can join later. Their ids follow those of the observers.
    pub spares: u8,
    /// Further arguments of every server.
    pub arguments: Vec<String>,
    /// Further arguments of single servers, by their ids.
    pub own_arguments: BTreeMap<u8, Vec<String>>,
    /// Further environment variables of every server.
    pub environment: Vec<(String, String)>,
    /// The parent of all data directories. If not set, the data directories are temporary.
    pub dir: Option<PathBuf>,
    /// Whether faults of disks and clocks can be injected.
    pub allows_faults: bool,
    /// The program of every server. If not set, the program under test.
    pub program: Option<PathBuf>,
    /// If the `arguments` turn TLS on: the certificate of the authority, for clients.
    pub ca: Option<PathBuf>,
    /// If set, each server runs on the host with its id, and does not use the [`Network`].
    pub wan: Option<Arc<Wan>>,
    /// Whether the servers on a `wan` know each other by the names of a [`NameServer`].
    pub uses_names: bool,
    /// See [`ServerOptions::is_impatient`].
    pub is_impatient: bool,
}

/// Several server processes that form an ensemble. All are killed when it is dropped.
pub struct Ensemble {
    // Servers must be dropped before the network, so that they do not log failed connections.
    servers: BTreeMap<u8, Server>,
    network: Network,
    /// Includes the spares, so that a client can know them before they join.
    grpc_addresses: BTreeMap<u8, SocketAddr>,
    options: EnsembleOptions,
}

impl Default for EnsembleOptions {
    fn default() -> EnsembleOptions {
        EnsembleOptions {
            voters: 3,
            observers: 0,
            spares: 0,
            arguments: Vec::new(),
            own_arguments: BTreeMap::new(),
            environment: Vec::new(),
            dir: None,
            allows_faults: false,
            program: None,
            ca: None,
            wan: None,
            uses_names: false,
            is_impatient: false,
        }
    }
}

impl Ensemble {
    /// Starts three voters.
    ///
    /// # Panics
    /// If a server does not start.
    #[must_use]
    pub fn start() -> Ensemble {
        Ensemble::start_with(EnsembleOptions::default())
    }

    /// Starts an ensemble. Its servers listen when this returns, but may have no leader yet.
    ///
    /// # Panics
    /// If a server does not start.
    #[must_use]
    pub fn start_with(options: EnsembleOptions) -> Ensemble {
        let founders = options.voters + options.observers;
        let all: Vec<u8> = (1..=founders + options.spares).collect();
        let grpc_address = |id: u8| match options.wan {
            Some(_) => SocketAddr::from((Wan::address(id), GRPC_PORT)),
            None => free_address(),
        };
        let mut ensemble = Ensemble {
            servers: BTreeMap::new(),
            network: Network::between(&all),
            grpc_addresses: all.iter().map(|id| (*id, grpc_address(*id))).collect(),
            options,
        };
        (1..=founders).for_each(|id| ensemble.start_server(id));
        ensemble
    }

    fn start_server(&mut self, id: u8) {
        let arguments = self.arguments_of(id);
        let data_dir = self.options.dir.as_ref().map(|dir| dir.join(format!("server-{id}")));
        let EnsembleOptions { allows_faults, is_impatient, .. } = self.options;
        let program = self.options.program.clone();
        let wrapper = self.options.wan.as_ref().map(|wan| wan.wrapper(id)).unwrap_or_default();
        let environment = self.options.environment.clone();
        let options = ServerOptions { program, data_dir, arguments, wrapper, allows_faults, is_impatient, environment };
        self.servers.insert(id, Server::start_with(options));
    }

    /// The ids of the current servers: all that were started, except retired ones. Some may be stopped.
    pub fn ids(&self) -> impl Iterator<Item = u8> + '_ {
        self.servers.keys().copied()
    }

    /// The initial number of voters.
    #[must_use]
    pub fn initial_voter_count(&self) -> usize {
        self.options.voters.into()
    }

    /// The ids of the current and the spare servers.
    #[must_use]
    pub fn ids_with_spares(&self) -> Vec<u8> {
        self.network.servers().collect()
    }

    /// The ids of the spare servers, which can join.
    #[must_use]
    pub fn spares(&self) -> Vec<u8> {
        self.network.servers().filter(|id| !self.servers.contains_key(id)).collect()
    }

    /// The ids of all current servers except this one.
    #[must_use]
    pub fn others(&self, server: u8) -> Vec<u8> {
        self.ids().filter(|other| *other != server).collect()
    }

    #[must_use]
    pub fn server(&self, id: u8) -> &Server {
        &self.servers[&id]
    }

    #[must_use]
    pub fn network(&self) -> &Network {
        &self.network
    }

    // ---- Processes -------------------------------------------------------------------------------------------------

    /// Kills a server with SIGKILL.
    pub fn kill(&mut self, id: u8) {
        self.get_mut(id).kill();
    }

    /// Stops a server with SIGTERM.
    pub fn stop(&mut self, id: u8) {
        self.get_mut(id).stop();
    }

    /// Waits until a server exits by itself.
    pub fn wait_for_exit(&mut self, id: u8) -> ExitStatus {
        self.get_mut(id).wait_for_exit()
    }

    /// Starts a stopped server again, with its data.
    pub fn restart(&mut self, id: u8) {
        self.get_mut(id).restart();
    }

    /// Stops a server if it is running, and starts the program under test with its data.
    pub fn update(&mut self, id: u8) {
        if self.is_alive(id) {
            self.stop(id);
        }
        self.get_mut(id).use_program(None);
        self.restart(id);
    }

    /// Stops a server, and starts the program with which the ensemble began.
    pub fn roll_back(&mut self, id: u8) {
        self.stop(id);
        let program = self.options.program.clone();
        self.get_mut(id).use_program(program);
        self.restart(id);
    }

    /// Kills a server if it is running, and deletes its data.
    pub fn wipe(&mut self, id: u8) {
        if self.get_mut(id).is_alive() {
            self.kill(id);
        }
        self.server(id).wipe();
    }

    /// Starts a spare server. It follows the leader, but is no member until a reconfiguration adds it.
    ///
    /// # Panics
    /// If it does not start.
    pub fn join(&mut self, id: u8) {
        self.start_server(id);
    }

    /// Kills a server that is no longer a member, and deletes its data. Its id can be used by [`Ensemble::join`].
    ///
    /// # Panics
    /// If there is no such server.
    pub fn retire(&mut self, id: u8) {
        self.wipe(id);
        self.servers.remove(&id);
    }

    /// Whether the process of a server is running.
    pub fn is_alive(&mut self, id: u8) -> bool {
        self.get_mut(id).is_alive()
    }

    // ---- Status ----------------------------------------------------------------------------------------------------

    /// The status of a server; `None` if the server is stopped or paused, or does not respond.
    pub async fn status(&self, id: u8) -> Option<Status> {
        self.servers.get(&id).filter(|server| can_respond(server))?;
        let client = self.client(&[id]).fail_fast(true).build();
        client.status().await.ok()
    }

    /// Requests the status of a server until the server responds.
    ///
    /// # Panics
    /// If the server does not respond in time.
    pub async fn fetch_status(&self, id: u8) -> Status {
        wait::until(&format!("the status of server {id}"), async || self.status(id).await).await
    }

    /// Waits for a leader, and returns its id.
    ///
    /// # Panics
    /// If there is none in time.
    pub async fn leader(&self) -> u8 {
        let current: Vec<u8> = self.ids().collect();
        self.leader_among(&current).await
    }

    /// Waits for a leader among these servers, and returns its id. If a deposed leader still reports that it leads, the
    /// leader with the newer epoch is returned.
    ///
    /// # Panics
    /// If there is none in time.
    pub async fn leader_among(&self, servers: &[u8]) -> u8 {
        wait::until("a leader", async || self.current_leader(servers).await).await
    }

    /// The id of the current leader among these servers, according to their own status.
    pub async fn current_leader(&self, servers: &[u8]) -> Option<u8> {
        let mut newest = None;
        for id in servers {
            let status = self.status(*id).await;
            let leads = |status: &Status| status.serving && status.header.role == Role::Leading;
            newest = newest.max(status.filter(leads).map(|status| (status.header.epoch, *id)));
        }
        newest.map(|(_, id)| id)
    }

    /// Waits until each of these servers accepts writes.
    ///
    /// # Panics
    /// If a server does not accept writes in time.
    pub async fn wait_until_serving(&self, servers: &[u8]) {
        for id in servers {
            let serves = async || self.status(*id).await.filter(|status| status.serving);
            wait::until(&format!("server {id} to serve"), serves).await;
        }
    }

    /// Waits until all servers serve and have the same state. Returns the zxid of the state. No client may write
    /// meanwhile.
    ///
    /// # Panics
    /// If the servers do not converge in time, or two servers have different states at the same zxid.
    pub async fn wait_until_converged(&self) -> u64 {
        wait::until("all servers to have the same state", async || {
            let mut states = BTreeMap::new();
            for id in self.ids() {
                let status = self.status(id).await.filter(|status| status.serving)?;
                let digest = states.entry(status.header.zxid).or_insert_with(|| status.digest.clone());
                assert_eq!(status.digest, *digest, "server {id} has a different state at {:#x}", status.header.zxid);
            }
            if states.len() == 1 { states.keys().next().copied() } else { None }
        })
        .await
    }

    /// A client of these servers, in this order.
    #[must_use]
    pub fn client(&self, servers: &[u8]) -> Builder {
        let addresses = servers.iter().map(|id| self.grpc_addresses[id].to_string());
        let builder = Client::builder().addresses(addresses).in_order();
        match &self.options.ca {
            Some(ca) => builder.tls(Tls::new().ca_file(ca)),
            None => builder,
        }
    }

    /// The specification of a server for a reconfiguration.
    #[must_use]
    pub fn spec(&self, id: u8, membership: Membership) -> MemberSpec {
        let grpc = self.servers.get(&id).map(|server| server.address("grpc").to_owned());
        let peer = self.peer_address(id);
        MemberSpec {
            server_id: id.into(),
            membership,
            address: Some(MemberAddress { peer, grpc, ..MemberAddress::default() }),
        }
    }

    /// The gRPC addresses of all servers, also of the spares.
    #[must_use]
    pub fn grpc_addresses(&self) -> Vec<String> {
        self.grpc_addresses.values().map(SocketAddr::to_string).collect()
    }

    /// The addresses of an API at the present servers: see [`Server::address`].
    #[must_use]
    pub fn addresses(&self, api: &str) -> Vec<String> {
        self.servers.values().map(|server| server.address(api).to_owned()).collect()
    }

    // ---- Internals -------------------------------------------------------------------------------------------------

    fn get_mut(&mut self, id: u8) -> &mut Server {
        self.servers.get_mut(&id).expect("there is such a server")
    }

    fn arguments_of(&self, id: u8) -> Vec<String> {
        let EnsembleOptions { voters, observers, .. } = self.options;
        // The list includes members that have joined after the founders: without their addresses, a restarted server
        // may not find the leader.
        let is_listed = |other: &u8| *other <= voters + observers || *other == id || self.servers.contains_key(other);
        let member = |other: u8| {
            let role = if other > voters { "observer" } else { "participant" };
            format!("{other}={}:{role}", self.peer_address(other))
        };
        let members: Vec<String> = self.network.servers().filter(is_listed).map(member).collect();
        let server_id = id.to_string();
        let members = members.join(",");
        let grpc = self.grpc_addresses[&id].to_string();
        let http = format!("{}:{HTTP_PORT}", Wan::address(id));
        let peer = self.network.listen_address(id).to_string();
        let mut arguments = vec!["--server-id", &server_id, "--member", &members, "--grpc", &grpc];
        match self.options.wan {
            Some(_) => arguments.extend(["--http", &http, "--insecure"]),
            None => arguments.extend(["--peer", &peer]),
        }
        let further = self.options.arguments.iter().chain(self.options.own_arguments.get(&id).into_iter().flatten());
        arguments.into_iter().map(str::to_owned).chain(further.cloned()).collect()
    }

    /// The address at which the other servers connect to a server.
    fn peer_address(&self, id: u8) -> String {
        match self.options.wan {
            Some(_) if self.options.uses_names => format!("{}:{PEER_PORT}", NameServer::name(id)),
            Some(_) => format!("{}:{PEER_PORT}", Wan::address(id)),
            None => self.network.proxy_address(id).to_string(),
        }
    }
}

/// Whether the process is neither paused nor ended. A timeout could not tell a paused server from a slow one.
fn can_respond(server: &Server) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.pid()));
    status.is_ok_and(|status| !status.contains("State:\tT") && !status.contains("State:\tZ"))
}
