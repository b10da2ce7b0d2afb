//! Four-letter words: commands for operators (`org.apache.zookeeper.server.command`).

use std::fmt::Display;

use quorate_types::{Error, Scopes};

use super::api::ApiState;
use super::reports::{Environment, NOT_SERVING, Reports, TRACE_MASK, Watches, WatchesByPath};

const WORDS: [&str; 18] = [
    "conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "mntr", "ruok", "srst", "srvr", "stat",
    "stmk", "wchc", "wchp", "wchs",
];

/// Words that do not need the scope `cluster:read`. Without this scope, `srvr` returns only a summary.
const OPEN_WORDS: [&str; 3] = ["isro", "ruok", "srvr"];

/// Runs the command `word`, and returns the response; `None` for an unknown word.
pub(super) async fn run(word: [u8; 4], api: &ApiState) -> Option<String> {
    let word = std::str::from_utf8(&word).ok().filter(|word| WORDS.contains(word))?;
    if !api.config.allows_word(word) {
        return Some(format!("{word} is not executed because it is not in the whitelist.\n"));
    }
    // A word proves no identity.
    let may_read_cluster = api.authenticator.rights_without_token(&[]).scopes().contains(Scopes::CLUSTER_READ);
    if !may_read_cluster && !OPEN_WORDS.contains(&word) {
        return Some(format!(
            "{word} needs the scope cluster:read: add it to `anonymous` in the auth file, or send a token to \
             /commands/{word} of the HTTP API.\n"
        ));
    }
    let Some(reports) = Reports::of(api).await else { return Some(run_without_status(word)) };
    let large = &api.large_reports;
    Some(match word {
        "conf" => format_report(reports.configuration().await),
        "cons" => large.run(async { Ok(reports.connections()) }, format_report).await.ok()?,
        "crst" => {
            reports.reset_connections();
            "Connection stats reset.\n".to_owned()
        }
        "dirs" => reports.directories().to_string(),
        "dump" => large.run(reports.sessions(), format_report).await.ok()?,
        "hash" => reports.digests().to_string(),
        "isro" => if reports.is_read_only() { "ro" } else { "rw" }.to_owned(),
        "mntr" => format_report(reports.monitor().await),
        "srst" => {
            reports.reset();
            "Server stats reset.\n".to_owned()
        }
        "srvr" if !may_read_cluster => reports.server().summary(),
        "srvr" => reports.server().to_string(),
        "stat" => large.run(async { Ok(reports.stats()) }, format_report).await.ok()?,
        "wchc" => large.run(reports.watches(), |watches| format_report(watches.map(Watches::from))).await.ok()?,
        "wchp" => large.run(reports.watches(), |watches| format_report(watches.map(WatchesByPath::from))).await.ok()?,
        "wchs" => format_report(reports.watch_counts().await),
        _ => run_without_status(word),
    })
}

/// Runs a command without the status of the server. Most commands need it, and return an error.
fn run_without_status(word: &str) -> String {
    match word {
        "envi" => Environment::current().to_string(),
        "gtmk" | "stmk" => TRACE_MASK.to_string(),
        "hash" => NOT_SERVING.to_owned(),
        "isro" => "null".to_owned(),
        "ruok" => "imok".to_owned(),
        _ => format!("{NOT_SERVING}\n"),
    }
}

fn format_report(report: Result<impl Display, Error>) -> String {
    report.map_or_else(|error| format!("{}\n", error.detail()), |report| report.to_string())
}
