//! The commands of ZooKeeper's AdminServer (`org.apache.zookeeper.server.admin.Commands`): the content of the
//! four-letter words, and more, as JSON.

use http::StatusCode;
use quorate_net::panics::Panicked;
use quorate_types::Error;
use serde::Serialize;

use super::api::Api;
use super::reports::{Environment, NOT_SERVING, Reports, TRACE_MASK, Watches, WatchesByPath, ZabState};

/// Names of the commands, with their aliases.
const COMMANDS: [(&str, &[&str]); 28] = [
    ("configuration", &["conf", "config"]),
    ("connection_stat_reset", &["crst"]),
    ("connections", &["cons"]),
    ("dirs", &[]),
    ("dump", &[]),
    ("environment", &["env", "envi"]),
    ("get_trace_mask", &["gtmk"]),
    ("hash", &[]),
    ("initial_configuration", &["icfg"]),
    ("is_read_only", &["isro"]),
    ("last_snapshot", &["lsnp"]),
    ("leader", &["lead"]),
    ("monitor", &["mntr"]),
    ("observer_connection_stat_reset", &["orst"]),
    ("observers", &["obsr"]),
    ("restore", &["rest"]),
    ("ruok", &[]),
    ("server_stats", &["srvr"]),
    ("set_trace_mask", &["stmk"]),
    ("snapshot", &["snap"]),
    ("stat_reset", &["srst"]),
    ("stats", &["stat"]),
    ("system_properties", &["sysp"]),
    ("voting_view", &[]),
    ("watch_summary", &["wchs"]),
    ("watches", &["wchc"]),
    ("watches_by_path", &["wchp"]),
    ("zabstate", &[]),
];

/// Error of ZooKeeper's backup commands, which are disabled because the backup format differs.
const BACKUPS_DISABLED: &str = "this command is disabled: GET and PUT /v1/cluster/snapshot take and restore backups";

/// Error of the command that shows the text of `zoo.cfg` in ZooKeeper.
const FILE_NOT_SHOWN: &str =
    "this command is disabled, because the configuration file may have passwords: use the command `configuration`";

#[derive(Debug, PartialEq, Eq)]
pub struct CommandResponse {
    pub status: StatusCode,
    /// JSON.
    pub text: String,
}

#[derive(Serialize)]
struct Document<'a, T> {
    #[serde(flatten)]
    report: T,
    command: &'a str,
    error: Option<&'a str>,
}

/// Content of commands with at most one field.
#[derive(Default, Serialize)]
struct SmallReport {
    #[serde(skip_serializing_if = "Option::is_none")]
    tracemask: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    read_only: Option<bool>,
}

pub fn names() -> impl Iterator<Item = &'static str> {
    COMMANDS.iter().map(|(name, _)| *name)
}

impl Api {
    /// Runs a command, by its name or an alias.
    pub async fn command(&self, requested: &str) -> CommandResponse {
        let is_name = |(name, aliases): &&(&str, &[&str])| *name == requested || aliases.contains(&requested);
        let Some((name, _)) = COMMANDS.iter().find(is_name) else {
            return respond_error(requested, &format!("Unknown command: {requested}"));
        };
        let reports = Reports::of(self.state()).await;
        let Some(reports) = reports else {
            return run_without_status(name).unwrap_or_else(|| respond_error(requested, NOT_SERVING));
        };
        self.run_with_status(name, reports).await.unwrap_or_else(|panicked| CommandResponse {
            status: StatusCode::INTERNAL_SERVER_ERROR,
            ..respond_error(name, &panicked.to_string())
        })
    }

    async fn run_with_status(&self, name: &'static str, reports: Reports<'_>) -> Result<CommandResponse, Panicked> {
        let large = &self.state().large_reports;
        Ok(match name {
            "configuration" => try_respond(name, reports.configuration().await),
            "connection_stat_reset" => {
                reports.reset_connections();
                respond(name, SmallReport::default())
            }
            "connections" => large.run(async { reports.connections() }, move |report| respond(name, report)).await?,
            "dirs" => respond(name, reports.directories()),
            "dump" => large.run(reports.sessions(), move |report| try_respond(name, report)).await?,
            "hash" => respond(name, reports.digests()),
            "is_read_only" => {
                respond(name, SmallReport { read_only: Some(reports.is_read_only()), ..SmallReport::default() })
            }
            "last_snapshot" => respond(name, reports.last_snapshot()),
            "leader" => try_respond(name, reports.leadership().await),
            "monitor" => try_respond(name, reports.monitor().await),
            "observers" => try_respond(name, reports.observers().await),
            // Connections of observers have no statistics that could be reset.
            "observer_connection_stat_reset" | "ruok" => respond(name, SmallReport::default()),
            "server_stats" => respond(name, reports.server()),
            "stat_reset" => {
                reports.reset();
                respond(name, SmallReport::default())
            }
            "stats" => large.run(async { reports.stats() }, move |report| respond(name, report)).await?,
            "voting_view" => try_respond(name, reports.voting_view().await),
            "watch_summary" => try_respond(name, reports.watch_counts().await),
            "watches" => {
                large.run(reports.watches(), move |watches| try_respond(name, watches.map(Watches::from))).await?
            }
            "watches_by_path" => {
                large.run(reports.watches(), move |watches| try_respond(name, watches.map(WatchesByPath::from))).await?
            }
            "zabstate" => respond(name, reports.zab_state()),
            _ => run_without_status(name).unwrap_or_else(|| respond_error(name, NOT_SERVING)),
        })
    }
}

/// Runs the commands that do not need the status of the server.
fn run_without_status(name: &str) -> Option<CommandResponse> {
    Some(match name {
        "environment" | "system_properties" => respond(name, Environment::current()),
        "initial_configuration" => respond_error(name, FILE_NOT_SHOWN),
        "get_trace_mask" | "set_trace_mask" => {
            respond(name, SmallReport { tracemask: Some(TRACE_MASK), ..SmallReport::default() })
        }
        "snapshot" | "restore" => {
            CommandResponse { status: StatusCode::SERVICE_UNAVAILABLE, ..respond_error(name, BACKUPS_DISABLED) }
        }
        "zabstate" => respond(name, ZabState::default()),
        _ => return None,
    })
}

fn try_respond(command: &str, report: Result<impl Serialize, Error>) -> CommandResponse {
    match report {
        Ok(report) => respond(command, report),
        Err(error) => respond_error(command, error.detail()),
    }
}

fn respond(command: &str, report: impl Serialize) -> CommandResponse {
    serialize(&Document { report, command, error: None })
}

/// As in ZooKeeper, the response to a failed command has the HTTP status 200.
fn respond_error(command: &str, error: &str) -> CommandResponse {
    serialize(&Document { report: SmallReport::default(), command, error: Some(error) })
}

fn serialize(document: &impl Serialize) -> CommandResponse {
    let text = serde_json::to_string_pretty(document).expect("the document is serializable");
    CommandResponse { status: StatusCode::OK, text }
}
