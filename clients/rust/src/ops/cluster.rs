//! `ClusterCall`: queries about the ensemble, and changes to it.

use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_proto::v1;

use super::rpc::{self, Retries, RpcOperation};
use super::status::Status;
use crate::{Caller, Client, Digest, Error, MemberSpec, Members, Reconfigured, WhoAmI};

impl Client {
    /// Reads the role, state and resources of the connected server.
    pub fn status(&self) -> ClusterCall<GetStatus> {
        ClusterCall::new(self, GetStatus)
    }

    /// Reads whether the leader rejects writes that exceed hard limits of quotas, which depends on its settings. `None`
    /// if the connected server knows no leader.
    pub fn enforces_quotas(&self) -> ClusterCall<GetQuotaEnforcement> {
        ClusterCall::new(self, GetQuotaEnforcement)
    }

    /// Lists the servers of the ensemble with their roles and progress.
    pub fn members(&self) -> ClusterCall<GetMembers> {
        ClusterCall::new(self, GetMembers)
    }

    /// Adds, changes and removes servers. Returns when only the new configuration is in force. The call can be repeated
    /// if its outcome is unknown: it succeeds if the ensemble already has the requested configuration.
    /// ```no_run
    /// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
    /// use quorate_client::{MemberAddress, MemberSpec, Membership};
    ///
    /// let address = MemberAddress { peer: "s4.example:7182".to_owned(), ..MemberAddress::default() };
    /// let new = MemberSpec { server_id: 4, membership: Membership::Participant, address: Some(address) };
    /// let version = client.members().await?.version;
    /// client.reconfigure().add(new).remove(2).version(version).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn reconfigure(&self) -> ClusterCall<Reconfigure> {
        ClusterCall::new(self, Reconfigure::default())
    }

    /// Transfers leadership to another server, for example before the leader is stopped. Returns the id of the new
    /// leader.
    pub fn transfer_leadership(&self) -> ClusterCall<TransferLeadership> {
        ClusterCall::new(self, TransferLeadership::default())
    }

    /// Lists the OpenID Connect providers at which people can sign in to the web console. Needs no token.
    pub fn providers(&self) -> ClusterCall<ListProviders> {
        ClusterCall::new(self, ListProviders)
    }

    /// Asks whether the connected server has an auth file. Needs no token.
    pub fn has_auth_file(&self) -> ClusterCall<HasAuthFile> {
        ClusterCall::new(self, HasAuthFile)
    }

    /// Reads this client's identities, as known to the connected server.
    pub fn who_am_i(&self) -> ClusterCall<GetIdentities> {
        ClusterCall::new(self, GetIdentities)
    }

    /// Reads this client's identities, tenant, scopes and the expiry of its token, as known to the connected server.
    pub fn caller(&self) -> ClusterCall<GetCaller> {
        ClusterCall::new(self, GetCaller)
    }

    /// Reads a hash of the connected server's state.
    pub fn digest(&self) -> ClusterCall<GetDigest> {
        ClusterCall::new(self, GetDigest)
    }
}

/// Builder of a query about the ensemble, or of a change to it. Awaiting the builder sends the request.
///
/// The client does not retry these calls. A change that fails may have taken effect: see [`Error::maybe_applied`].
#[must_use = "the request is sent when this is awaited"]
#[derive(Clone, Debug)]
pub struct ClusterCall<O> {
    client: Client,
    operation: O,
    timeout: Option<Duration>,
}

impl<O> ClusterCall<O> {
    fn new(client: &Client, operation: O) -> ClusterCall<O> {
        ClusterCall { client: client.clone(), operation, timeout: None }
    }

    /// Sets the time limit.
    pub fn timeout(mut self, timeout: Duration) -> ClusterCall<O> {
        self.timeout = Some(timeout);
        self
    }
}

impl ClusterCall<GetStatus> {
    /// Sends the request, and also returns what [`Status`] lacks.
    ///
    /// # Errors
    /// See [`Error`].
    #[doc(hidden)]
    pub async fn send_with_details(self) -> Result<(Status, StatusDetails), Error> {
        let response = rpc::send(&self.client, self.operation, self.timeout, Retries::Never).await?;
        let details = StatusDetails::from(&response);
        Ok((response.into(), details))
    }
}

impl ClusterCall<GetMembers> {
    /// Sends the request, and also returns the ids of the servers that are low on disk space.
    ///
    /// # Errors
    /// See [`Error`].
    #[doc(hidden)]
    pub async fn send_with_low_disks(self) -> Result<(Members, Vec<u32>), Error> {
        let response = rpc::send(&self.client, self.operation, self.timeout, Retries::Never).await?;
        let low_disks = low_disks(&response.members);
        Ok((response.into(), low_disks))
    }
}

fn low_disks(members: &[v1::Member]) -> Vec<u32> {
    members.iter().filter(|member| member.disk_low).map(|member| member.server_id).collect()
}

/// What the gateway and the command line show besides [`Status`]: a new field there would break programs that create a
/// `Status`.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct StatusDetails {
    /// The result of [`Client::enforces_quotas`].
    pub enforces_quotas: Option<bool>,
    /// Duration of the last sync of the server's log, or of the present one if that already takes longer.
    pub sync_ms: u64,
    /// How often since its start the server has found its snapshot or its log damaged or missing.
    pub damaged_files: u64,
    /// Free space and size of the volume of the data directory; 0 if they are not known.
    pub volume_bytes: (u64, u64),
    /// Memory of the znodes, and its limit; 0 for none.
    pub memory_bytes: (u64, u64),
    /// The server's wall clock; 0 if it is not known.
    pub time_ms: u64,
    /// The commit from which the server was built; empty if it is not known.
    pub commit: String,
    /// Ids of the servers that are low on disk space.
    pub low_disks: Vec<u32>,
    /// Why no connections to servers can be made.
    pub connection_failures: Vec<v1::ConnectionFailure>,
    /// The id of each server with the id of a server that it cannot reach.
    pub cut_links: Vec<(u32, u32)>,
    /// Unused.
    pub new_tenant_claims: Vec<String>,
}

impl From<&v1::StatusResponse> for StatusDetails {
    fn from(response: &v1::StatusResponse) -> StatusDetails {
        let storage = response.storage.unwrap_or_default();
        let state = response.state.clone().unwrap_or_default();
        StatusDetails {
            enforces_quotas: response.enforces_quotas,
            sync_ms: storage.sync_ms,
            damaged_files: storage.damaged_files,
            volume_bytes: (storage.available_bytes, storage.capacity_bytes),
            memory_bytes: (state.memory_bytes, state.memory_limit_bytes),
            time_ms: response.time_ms,
            commit: response.commit.clone(),
            low_disks: low_disks(&response.members),
            connection_failures: response.connection_failures.clone(),
            cut_links: response.cut_links.iter().map(|link| (link.from_id, link.to_id)).collect(),
            new_tenant_claims: response.new_tenant_claims.clone(),
        }
    }
}

impl StatusDetails {
    /// Why no connection to a server can be made.
    #[must_use]
    pub fn failure(&self, server_id: u32) -> Option<&v1::ConnectionFailure> {
        self.connection_failures.iter().find(|failure| failure.server_id == server_id)
    }

    /// Whether a server's host has answered that the server does not run. `None` if no connection has failed.
    #[must_use]
    pub fn is_stopped(&self, server_id: u32) -> Option<bool> {
        self.failure(server_id).map(|failure| !(failure.running || failure.unanswered))
    }
}

impl ClusterCall<Reconfigure> {
    /// Adds a server. If the server is a member already, changes its membership and address.
    #[expect(clippy::should_implement_trait, reason = "`add` adds a member here")]
    pub fn add(mut self, member: MemberSpec) -> ClusterCall<Reconfigure> {
        self.operation.add.push(member.into());
        self
    }

    /// Removes a server. Removing an unknown server is not an error.
    pub fn remove(mut self, server_id: u32) -> ClusterCall<Reconfigure> {
        self.operation.remove.push(server_id);
        self
    }

    /// Replaces the whole list of members. With this setting, [`ClusterCall::add`] and [`ClusterCall::remove`] have no
    /// effect.
    pub fn members(mut self, members: impl IntoIterator<Item = MemberSpec>) -> ClusterCall<Reconfigure> {
        self.operation.member_list = Some(members.into_iter().map(v1::MemberSpec::from).collect());
        self
    }

    /// Makes the change only if the present configuration has this version: see [`Members::version`].
    pub fn version(mut self, version: u64) -> ClusterCall<Reconfigure> {
        self.operation.version = Some(version);
        self
    }
}

impl ClusterCall<TransferLeadership> {
    /// Sets the new leader. Default: the most up-to-date voter.
    pub fn to(mut self, server_id: u32) -> ClusterCall<TransferLeadership> {
        self.operation.0 = Some(server_id);
        self
    }
}

impl<O: RpcOperation> ClusterCall<O> {
    /// Sends the request.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn send(self) -> Result<O::Output, Error> {
        let response = rpc::send(&self.client, self.operation, self.timeout, Retries::Never).await?;
        Ok(O::output(response, &self.client))
    }
}

impl<O: RpcOperation> IntoFuture for ClusterCall<O> {
    type Output = Result<O::Output, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}

/// See [`Client::status`].
#[derive(Clone, Debug)]
pub struct GetStatus;

/// See [`Client::enforces_quotas`].
#[derive(Clone, Debug)]
pub struct GetQuotaEnforcement;

/// See [`Client::providers`].
#[derive(Clone, Debug)]
pub struct ListProviders;

/// See [`Client::has_auth_file`].
#[derive(Clone, Debug)]
pub struct HasAuthFile;

/// See [`Client::members`].
#[derive(Clone, Debug)]
pub struct GetMembers;

/// See [`Client::reconfigure`].
#[derive(Clone, Debug, Default)]
pub struct Reconfigure {
    member_list: Option<Vec<v1::MemberSpec>>,
    add: Vec<v1::MemberSpec>,
    remove: Vec<u32>,
    version: Option<u64>,
}

/// See [`Client::transfer_leadership`].
#[derive(Clone, Debug, Default)]
pub struct TransferLeadership(Option<u32>);

/// See [`Client::digest`].
#[derive(Clone, Debug)]
pub struct GetDigest;

/// See [`Client::who_am_i`].
#[derive(Clone, Debug)]
pub struct GetIdentities;

/// See [`Client::caller`].
#[derive(Clone, Debug)]
pub struct GetCaller;

impl RpcOperation for GetStatus {
    type Request = v1::StatusRequest;
    type Output = Status;

    fn into_request(self, _: &Client) -> Self::Request {
        v1::StatusRequest {}
    }

    fn output(response: v1::StatusResponse, _: &Client) -> Status {
        response.into()
    }
}

impl RpcOperation for GetQuotaEnforcement {
    type Request = v1::StatusRequest;
    type Output = Option<bool>;

    fn into_request(self, _: &Client) -> Self::Request {
        v1::StatusRequest {}
    }

    fn output(response: v1::StatusResponse, _: &Client) -> Option<bool> {
        response.enforces_quotas
    }
}

impl RpcOperation for GetMembers {
    type Request = v1::MembersRequest;
    type Output = Members;

    fn into_request(self, _: &Client) -> Self::Request {
        v1::MembersRequest {}
    }

    fn output(response: v1::MembersResponse, _: &Client) -> Members {
        response.into()
    }
}

impl RpcOperation for Reconfigure {
    type Request = v1::ReconfigureRequest;
    type Output = Reconfigured;

    fn into_request(self, _: &Client) -> Self::Request {
        use v1::reconfigure_request::Change;
        let change = match self.member_list {
            Some(members) => Change::Members(v1::MemberList { members }),
            None => Change::Steps(v1::MemberSteps { add: self.add, remove_ids: self.remove }),
        };
        v1::ReconfigureRequest { change: Some(change), version: self.version }
    }

    fn output(response: v1::ReconfigureResponse, _: &Client) -> Reconfigured {
        response.into()
    }
}

impl RpcOperation for TransferLeadership {
    type Request = v1::TransferLeadershipRequest;
    type Output = u32;

    fn into_request(self, _: &Client) -> Self::Request {
        v1::TransferLeadershipRequest { server_id: self.0 }
    }

    fn output(response: v1::TransferLeadershipResponse, _: &Client) -> u32 {
        response.leader_id
    }
}

impl RpcOperation for ListProviders {
    type Request = v1::ListProvidersRequest;
    type Output = Vec<v1::Provider>;

    fn into_request(self, _: &Client) -> Self::Request {
        v1::ListProvidersRequest {}
    }

    fn output(response: v1::ListProvidersResponse, _: &Client) -> Vec<v1::Provider> {
        response.providers
    }
}

impl RpcOperation for HasAuthFile {
    type Request = v1::ListProvidersRequest;
    type Output = bool;

    fn into_request(self, _: &Client) -> Self::Request {
        v1::ListProvidersRequest {}
    }

    fn output(response: v1::ListProvidersResponse, _: &Client) -> bool {
        response.has_auth_file
    }
}

impl RpcOperation for GetDigest {
    type Request = v1::DigestRequest;
    type Output = Digest;

    fn into_request(self, _: &Client) -> Self::Request {
        v1::DigestRequest {}
    }

    fn output(response: v1::DigestResponse, _: &Client) -> Digest {
        response.into()
    }
}

impl RpcOperation for GetIdentities {
    type Request = v1::WhoAmIRequest;
    type Output = WhoAmI;

    fn into_request(self, _: &Client) -> Self::Request {
        v1::WhoAmIRequest {}
    }

    fn output(response: v1::WhoAmIResponse, _: &Client) -> WhoAmI {
        response.into()
    }
}

impl RpcOperation for GetCaller {
    type Request = v1::WhoAmIRequest;
    type Output = Caller;

    fn into_request(self, _: &Client) -> Self::Request {
        v1::WhoAmIRequest {}
    }

    fn output(response: v1::WhoAmIResponse, _: &Client) -> Caller {
        response.into()
    }
}
