//! `/v1/cluster`: the status of the ensemble, as the server behind the gateway knows it.

use axum::response::Response;
use http::StatusCode;
use quorate_client::Status;
use quorate_client::ops::StatusDetails;
use quorate_json::{CutLinkDocument, Hex, MemberDocument};
use serde::Serialize;
use utoipa::ToSchema;

use super::ResponseBuilder;
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument};

/// The status of the ensemble, as one of its servers knows it.
#[derive(Serialize, ToSchema)]
#[schema(as = Cluster)]
pub(crate) struct ClusterDocument<'a> {
    /// The ensemble's id.
    #[schema(value_type = String, example = "0x5eed", pattern = "^0x[0-9a-f]{1,16}$")]
    cluster_id: Hex,
    /// The latest epoch in the server's log, normally that of its leader.
    #[schema(example = 1)]
    epoch: u32,
    /// The leader that the server knows; null if it knows none.
    #[schema(required, example = 1)]
    leader_id: Option<u32>,
    /// The server that answered.
    #[schema(example = 1)]
    server_id: u32,
    /// The role of that server.
    #[schema(example = "leading")]
    role: &'a str,
    /// The version of that server.
    #[schema(example = json!(env!("CARGO_PKG_VERSION")))]
    version: &'a str,
    /// The commit from which that server was built. Missing if it is not known.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "5eed0c0ffee1")]
    commit: Option<String>,
    /// The server accepts writes now.
    serving: bool,
    /// Time since the start of the server.
    #[schema(example = 60_000)]
    uptime_ms: u64,
    /// The last txn that the server has applied.
    #[schema(value_type = String, example = "0x100000002", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// The oldest zxid from which a watch can resume on the server.
    #[schema(value_type = String, example = "0x100000001", pattern = "^0x[0-9a-f]{1,16}$")]
    history_zxid: Hex,
    /// Size of the replicated state.
    state: StateDocument,
    /// State of the server's disk.
    storage: StorageDocument,
    /// Number of live sessions.
    sessions: u64,
    /// Number of watches of the server's clients.
    watches: u64,
    /// Number of client streams on the server.
    streams: u64,
    /// The ensemble's servers.
    members: Vec<MemberDocument<'a>>,
    /// Founding members that a new ensemble still waits for: the ensemble begins when all of them are reachable and
    /// have empty disks. Empty if the ensemble has begun, as far as the server knows.
    awaited_ids: &'a [u32],
    /// Who cannot reach whom, as far as the server and the servers that it reaches report it. Missing if there is no
    /// such report.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    cut_links: Vec<CutLinkDocument>,
    /// Whether the leader rejects writes that exceed hard limits of quotas, which depends on its settings. Missing if
    /// the server knows no leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    enforces_quotas: Option<bool>,
}

/// Size of the replicated state.
#[derive(Serialize, ToSchema)]
#[schema(as = ClusterState)]
pub(crate) struct StateDocument {
    /// Number of znodes, including the built-in ones.
    znodes: u64,
    /// Total size of the znodes' data in bytes.
    data_bytes: u64,
    /// Number of ephemeral znodes.
    ephemerals: u64,
    /// Hash of the whole state in hexadecimal, equal on every server at the same zxid.
    digest: String,
}

/// State of a server's disk.
#[derive(Serialize, ToSchema)]
#[schema(as = ClusterStorage)]
pub(crate) struct StorageDocument {
    /// The last txn in the log.
    #[schema(value_type = String, example = "0x100000002", pattern = "^0x[0-9a-f]{1,16}$")]
    logged_zxid: Hex,
    /// The last txn known to be durable.
    #[schema(value_type = String, example = "0x100000002", pattern = "^0x[0-9a-f]{1,16}$")]
    durable_zxid: Hex,
    /// The newest snapshot; null if there is none.
    #[schema(value_type = Option<String>, required, example = json!(null), pattern = "^0x[0-9a-f]{1,16}$")]
    snapshot_zxid: Option<Hex>,
    /// The server rejects writes because the disk is full or too many files are open.
    full: bool,
    /// Duration of the last sync of the log, or of the present one if that already takes longer.
    #[schema(example = 1)]
    sync_ms: u64,
}

impl<'a> ClusterDocument<'a> {
    fn new(status: &'a Status, details: &StatusDetails) -> ClusterDocument<'a> {
        ClusterDocument {
            cluster_id: Hex(status.header.cluster_id),
            epoch: status.header.epoch,
            leader_id: (status.leader_id != 0).then_some(status.leader_id),
            server_id: status.header.server_id,
            role: status.header.role.as_str(),
            version: &status.version,
            commit: Some(details.commit.clone()).filter(|commit| !commit.is_empty()),
            serving: status.serving,
            uptime_ms: u64::try_from(status.uptime.as_millis()).unwrap_or(u64::MAX),
            zxid: Hex(status.header.zxid),
            history_zxid: Hex(status.history_zxid),
            state: StateDocument {
                znodes: status.znodes,
                data_bytes: status.data_bytes,
                ephemerals: status.ephemerals,
                digest: status.digest.iter().map(|byte| format!("{byte:02x}")).collect(),
            },
            storage: StorageDocument {
                logged_zxid: Hex(status.logged_zxid),
                durable_zxid: Hex(status.durable_zxid),
                snapshot_zxid: (status.snapshot_zxid != 0).then_some(Hex(status.snapshot_zxid)),
                full: status.disk_full,
                sync_ms: details.sync_ms,
            },
            sessions: status.sessions,
            watches: status.watches,
            streams: status.streams,
            members: status.members.iter().map(MemberDocument::from).collect(),
            awaited_ids: &status.awaited_ids,
            cut_links: details.cut_links.iter().map(CutLinkDocument::from).collect(),
            enforces_quotas: details.enforces_quotas,
        }
    }
}

/// Get the status of the ensemble.
#[utoipa::path(
    get, path = "/v1/cluster", tag = "cluster", operation_id = "getCluster",
    responses(
        (status = 200, description = "The status of the ensemble", body = ClusterDocument<'_>),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller) -> Result<Response, Problem> {
    let call = gateway.client.status().timeout(gateway.config.request_timeout);
    let (status, details) = call.send_with_details().await?;
    let document = ClusterDocument::new(&status, &details);
    Ok(ResponseBuilder::new(&gateway, StatusCode::OK, status.header.zxid).no_store().json(&document).finish())
}
