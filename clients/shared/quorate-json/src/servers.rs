//! The figures of all servers, side by side.

use std::collections::BTreeMap;

use quorate_client::Role;
use quorate_client::proto::{self, AbsenceReason};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Ensemble, PoolDocument};

/// What one server has reported.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Server)]
pub struct ServerDocument<'a> {
    /// The server's id.
    #[schema(example = 1)]
    pub server_id: u32,
    /// Its role, as in the list of members.
    #[schema(example = "following")]
    pub role: &'static str,
    /// Why the server has not reported; null if it has.
    #[schema(required)]
    pub absence: Option<AbsenceDocument<'a>>,
    /// Null if the server has not reported.
    #[schema(required)]
    pub figures: Option<FiguresDocument<'a>>,
    /// The requested samples, oldest first. They are 10 s apart, and begin anew when the server starts.
    history: Vec<SampleDocument>,
}

/// Why a server has not reported.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Absence)]
pub struct AbsenceDocument<'a> {
    /// The server's id.
    #[schema(example = 3)]
    pub server_id: u32,
    /// `down`: the server does not run. `cut_off`: there is no connection, but it may run. `no_answer`: it has not
    /// answered in time, or is not a member yet.
    #[schema(example = "down")]
    pub reason: &'static str,
    /// The reason, for people.
    #[schema(example = "connection refused")]
    pub text: &'a str,
}

/// The present state of a server. Rates and means are those of the last 5 to 15 s.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ServerFigures)]
pub struct FiguresDocument<'a> {
    /// The version of the server.
    #[schema(example = json!(env!("CARGO_PKG_VERSION")))]
    pub version: &'a str,
    /// The server accepts writes now.
    serving: bool,
    /// Time since the start of the server.
    pub uptime_ms: u64,
    /// By how much its clock is at least ahead of that of the server that answered; negative if it is behind.
    clock_ahead_ms: i64,
    /// Approximate memory of the znodes.
    pub memory_bytes: u64,
    /// Its `memory_limit`; null if it has none.
    #[schema(required)]
    pub memory_limit_bytes: Option<u64>,
    /// Resident memory of the process; null if it is not known.
    #[schema(required)]
    pub process_memory_bytes: Option<u64>,
    /// The memory within which the process stays; null if there is no limit.
    pub process_memory_limit_bytes: Option<u64>,
    /// The bytes that the process uses for each purpose, by its own estimate.
    #[schema(required = false, value_type = BTreeMap<String, u64>)]
    pub memory_uses: BTreeMap<&'a str, u64>,
    /// Who waits for memory, who holds it, and who was closed.
    pub pool: Option<PoolDocument<'a>>,
    /// CPU time of the process, where 100 is one core; null if it is not known.
    #[schema(required)]
    pub cpu_percent: Option<f64>,
    /// Free space on the volume of the data directory; null if it is not known.
    #[schema(required)]
    pub disk_available_bytes: Option<u64>,
    /// Size of that volume; null if it is not known.
    #[schema(required)]
    disk_capacity_bytes: Option<u64>,
    /// The server rejects writes because the disk is full or too many files are open.
    disk_full: bool,
    /// Duration of the last sync of the log, or of the present one if that already takes longer.
    pub sync_ms: u64,
    /// Requests of the server's clients that read or watch znodes.
    pub reads_per_second: f64,
    /// Requests of the server's clients that change znodes.
    pub writes_per_second: f64,
    /// Mean time from logging a txn until its commit; null without commits.
    #[schema(required)]
    pub commit_ms: Option<f64>,
    /// Number of live sessions in the whole ensemble.
    sessions: u64,
    /// Number of open streams of the server's clients.
    pub streams: u64,
    /// Number of watches of the server's clients.
    pub watches: u64,
    /// Number of znodes.
    pub znodes: u64,
    /// Total size of the znodes' data.
    data_bytes: u64,
    /// Number of znodes whose soft or hard quota is exceeded.
    quotas_exceeded: u64,
    /// The certificates that the server presents.
    certificates: Vec<CertificateDocument<'a>>,
    /// The founding that the server's data is from; null if it is not known.
    #[schema(example = "0x5c1d09e2b7a4f683")]
    pub founding_id: Option<String>,
}

/// A certificate that a server presents.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Certificate)]
struct CertificateDocument<'a> {
    /// Where it is presented.
    #[schema(example = "grpc")]
    api: &'a str,
    /// The earliest expiry in its chain, in milliseconds since 1970.
    expires_ms: u64,
}

/// Figures of a server at one time. Rates and means are those since the previous sample.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ServerSample)]
struct SampleDocument {
    /// The server's clock, in milliseconds since 1970.
    time_ms: u64,
    /// Requests that read or watch znodes.
    reads_per_second: f64,
    /// Requests that change znodes.
    writes_per_second: f64,
    /// Mean time of a commit; null without commits.
    #[schema(required)]
    commit_ms: Option<f64>,
    /// 100 is one core; null if it is not known.
    #[schema(required)]
    cpu_percent: Option<f64>,
    /// Memory of the znodes.
    memory_bytes: u64,
    /// Memory of the process; null if it is not known.
    #[schema(required)]
    process_memory_bytes: Option<u64>,
    /// Free disk space; null if it is not known.
    #[schema(required)]
    disk_available_bytes: Option<u64>,
    /// Number of sessions.
    sessions: u64,
    /// Number of streams.
    streams: u64,
    /// Number of watches.
    watches: u64,
    /// Number of znodes.
    znodes: u64,
}

impl<'a> ServerDocument<'a> {
    #[must_use]
    pub fn of_all(ensemble: &'a Ensemble) -> Vec<ServerDocument<'a>> {
        let describe = |proto::Server { server_id, figures, absence }: &'a proto::Server| {
            let member = ensemble.status.members.iter().find(|member| member.server_id == *server_id);
            ServerDocument {
                server_id: *server_id,
                role: match figures {
                    Some(figures) => Role::from(figures.role()).as_str(),
                    None => member.map(|member| member.state).unwrap_or_default().as_str(),
                },
                absence: absence.as_ref().map(AbsenceDocument::from),
                figures: figures.as_ref().map(FiguresDocument::from),
                history: figures.iter().flat_map(|figures| &figures.history).map(SampleDocument::from).collect(),
            }
        };
        ensemble.servers.iter().map(describe).collect()
    }
}

impl<'a> From<&'a proto::Absence> for AbsenceDocument<'a> {
    fn from(absence: &'a proto::Absence) -> AbsenceDocument<'a> {
        let reason = match absence.reason() {
            AbsenceReason::Down => "down",
            AbsenceReason::CutOff => "cut_off",
            AbsenceReason::NoAnswer | AbsenceReason::OlderRelease | AbsenceReason::Unspecified => "no_answer",
        };
        AbsenceDocument { server_id: absence.server_id, reason, text: &absence.text }
    }
}

impl<'a> From<&'a proto::ServerFigures> for FiguresDocument<'a> {
    fn from(figures: &'a proto::ServerFigures) -> FiguresDocument<'a> {
        let now = SampleDocument::from(&figures.now.unwrap_or_default());
        let disk = figures.storage.unwrap_or_default();
        let certificate = |proto::Certificate { api, expires_ms }: &'a proto::Certificate| CertificateDocument {
            api,
            expires_ms: *expires_ms,
        };
        FiguresDocument {
            version: &figures.version,
            serving: figures.serving,
            uptime_ms: figures.uptime_ms,
            clock_ahead_ms: figures.clock_ahead_ms,
            memory_bytes: now.memory_bytes,
            memory_limit_bytes: Some(figures.memory_limit_bytes).filter(|limit| *limit > 0),
            process_memory_bytes: now.process_memory_bytes,
            process_memory_limit_bytes: Some(figures.process_memory_limit_bytes).filter(|limit| *limit > 0),
            memory_uses: figures.memory_uses.iter().map(|part| (part.name.as_str(), part.bytes)).collect(),
            pool: figures.pool.as_ref().map(PoolDocument::from),
            cpu_percent: now.cpu_percent,
            disk_available_bytes: now.disk_available_bytes,
            disk_capacity_bytes: Some(disk.capacity_bytes).filter(|capacity| *capacity > 0),
            disk_full: disk.full,
            sync_ms: disk.sync_ms,
            reads_per_second: now.reads_per_second,
            writes_per_second: now.writes_per_second,
            commit_ms: now.commit_ms,
            sessions: now.sessions,
            streams: now.streams,
            watches: now.watches,
            znodes: now.znodes,
            data_bytes: figures.data_bytes,
            founding_id: figures.founding_id.map(|id| format!("{id:#x}")),
            quotas_exceeded: figures.quotas_exceeded,
            certificates: figures.certificates.iter().map(certificate).collect(),
        }
    }
}

impl From<&proto::ServerSample> for SampleDocument {
    fn from(sample: &proto::ServerSample) -> SampleDocument {
        SampleDocument {
            time_ms: sample.time_ms,
            reads_per_second: rounded(sample.reads_per_second),
            writes_per_second: rounded(sample.writes_per_second),
            commit_ms: sample.commit_ms.map(rounded),
            cpu_percent: sample.cpu_percent.map(rounded),
            memory_bytes: sample.memory_bytes,
            process_memory_bytes: sample.process_memory_bytes,
            disk_available_bytes: sample.disk_available_bytes,
            sessions: sample.sessions,
            streams: sample.streams,
            watches: sample.watches,
            znodes: sample.znodes,
        }
    }
}

/// Rounds to two decimals.
pub(crate) fn rounded(value: impl Into<f64>) -> f64 {
    (value.into() * 100.0).round() / 100.0
}
