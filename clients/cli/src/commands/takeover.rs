//! The command `takeover`.

use std::time::Duration;

use clap::{ArgGroup, Args, ValueEnum};
use quorate_client::Client;
use quorate_client::proto::{self, TakeoverPhase};
use rustix::process::Signal;
use serde::Serialize;

use crate::document::hex;
use crate::duration;
use crate::exit::Failure;
use crate::printer::Printer;
use crate::signals;
use crate::text::count_of;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate takeover status       the phase, and what stands in the way
  quorate takeover --rehearse   closes the relays, and opens them again
  quorate takeover              serves ZooKeeper's clients from now on
  quorate takeover --back       stops writes until ZooKeeper has an export;
                                try `export-zookeeper --dry-run` before
  quorate takeover --end        gives up the way back

The servers need the settings follow_zookeeper and relay_zookeeper, and all
clients have to reach ZooKeeper through them. Clients reconnect once, and keep
their sessions, locks and watches. A takeover that is refused or aborted changes
nothing: ZooKeeper continues.";

/// Time for the call besides the pause of the clients.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Args, Debug)]
#[command(group = ArgGroup::new("other").args(["show", "back", "end"]).conflicts_with("switch"))]
#[command(group = ArgGroup::new("switch").multiple(true))]
pub struct Takeover {
    /// Only show the state
    #[arg(value_name = "status")]
    pub(crate) show: Option<Show>,

    /// Do everything but the last step, and open the relays again
    #[arg(long, group = "switch")]
    rehearse: bool,

    /// A server whose process is stopped, and which cannot confirm that its relays are closed; may be repeated. If it still
    /// runs, writes through it are lost
    #[arg(long, value_name = "ID", value_delimiter = ',', group = "switch")]
    stopped: Vec<u32>,

    /// Open the relays again if the takeover is not decided by then [default: 1s]
    #[arg(long, value_name = "TIME", value_parser = duration::parse, group = "switch")]
    abort_after: Option<Duration>,

    /// Take over although the digests or the rules for clients differ, clients may bypass Quorate, or relays fail. With
    /// `--end`: although ZooKeeper may still run, or has late writes
    #[arg(long, conflicts_with_all = ["show", "back"])]
    force: bool,

    /// Take over from a ZooKeeper that is lost for good; writes that were not followed yet are lost
    #[arg(long, group = "switch")]
    without_zookeeper: bool,

    /// Begin the way back: stop all writes until ZooKeeper runs with the output of `quorate export-zookeeper`
    #[arg(long)]
    back: bool,

    /// Give up the way back, once ZooKeeper is stopped: new sessions get random passwords instead of ZooKeeper's
    #[arg(long)]
    end: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Show {
    Status,
}

#[derive(Debug, Serialize)]
struct TakeoverDocument<'a> {
    phase: &'static str,
    zookeeper_leader: Option<&'a str>,
    loading: bool,
    problem: Option<&'a str>,
    followed_zxid: Option<String>,
    lag_ms: u64,
    digest_zxid: Option<String>,
    digest_equal: Option<bool>,
    znodes: u64,
    sessions: u64,
    bypassing_sessions: u64,
    relayed_connections: u64,
    relaying_servers: Vec<u32>,
    obstacles: &'a [String],
    late_writes: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    paused_ms: Option<u128>,
}

impl Takeover {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let (takeover, paused) = tokio::select! {
            // The handler is set before the request is sent.
            biased;
            Ok(()) = tokio::signal::ctrl_c(), if self.show.is_none() => {
                signals::record_interrupt();
                let message = Some(INTERRUPTED.to_owned());
                return Err(Failure::Ended { code: signals::exit_code(Signal::INT), message });
            }
            outcome = self.call(client) => outcome?,
        };
        let document = TakeoverDocument::new(&takeover, paused);
        match (printer.is_json(), self.show) {
            (true, _) => printer.json(&document),
            (false, Some(Show::Status)) => {
                document.lines(takeover.phase()).iter().try_for_each(|line| printer.line(line))
            }
            (false, None) => printer.line(&document.outcome(takeover.phase())),
        }
    }

    /// Also returns the pause of a switch.
    async fn call(&self, client: &Client) -> Result<(proto::Takeover, Option<Duration>), Failure> {
        Ok(if self.show.is_some() {
            (client.takeover().await?, None)
        } else if self.back {
            (client.return_to_zookeeper().await?, None)
        } else if self.end {
            (if self.force { client.force_end_of_takeover() } else { client.end_takeover() }.await?, None)
        } else {
            let abort_after = self.abort_after.unwrap_or_default();
            let options = proto::TakeOverRequest {
                rehearse: self.rehearse,
                stopped_server_ids: self.stopped.clone(),
                force: self.force,
                without_zookeeper: self.without_zookeeper,
                abort_after_ms: abort_after.as_millis().try_into().unwrap_or(u32::MAX),
            };
            let (takeover, paused) = client.take_over(options).timeout(abort_after + CALL_TIMEOUT).await?;
            (takeover, Some(paused))
        })
    }
}

impl TakeoverDocument<'_> {
    fn new(takeover: &proto::Takeover, paused: Option<Duration>) -> TakeoverDocument<'_> {
        TakeoverDocument {
            phase: match takeover.phase() {
                TakeoverPhase::Unspecified => "unknown",
                TakeoverPhase::Following => "following",
                TakeoverPhase::Closing => "closing",
                TakeoverPhase::Leading => "leading",
                TakeoverPhase::Returning => "returning",
                TakeoverPhase::Ended => "ended",
            },
            zookeeper_leader: Some(takeover.zookeeper_leader.as_str()).filter(|address| !address.is_empty()),
            loading: takeover.loading,
            problem: Some(takeover.problem.as_str()).filter(|problem| !problem.is_empty()),
            followed_zxid: takeover.followed_zxid.map(hex),
            lag_ms: takeover.lag_ms,
            digest_zxid: takeover.digest.as_ref().map(|digest| hex(digest.zxid)),
            digest_equal: takeover.digest.as_ref().map(|digest| digest.equal),
            znodes: takeover.znodes,
            sessions: takeover.sessions,
            bypassing_sessions: takeover.bypassing_sessions,
            relayed_connections: takeover.relays.iter().map(|relays| u64::from(relays.connections)).sum(),
            relaying_servers: takeover.relays.iter().map(|relays| relays.server_id).collect(),
            obstacles: &takeover.obstacles,
            late_writes: takeover.late_writes,
            paused_ms: paused.map(|paused| paused.as_millis()),
        }
    }

    /// What a change has led to, and what to do next.
    fn outcome(&self, phase: TakeoverPhase) -> String {
        let ms = self.paused_ms.unwrap_or(0);
        let last = self.followed_zxid.as_deref().unwrap_or("not loaded");
        match phase {
            TakeoverPhase::Following => {
                format!("rehearsed in {ms} ms; the relays are open again, and ZooKeeper continues")
            }
            TakeoverPhase::Leading => {
                format!("leading after {ms} ms; ZooKeeper's last txn was {last}. Stop ZooKeeper now.")
            }
            TakeoverPhase::Returning => format!("returning: writes have stopped. {RETURN}"),
            TakeoverPhase::Ended => format!("ended. {AFTER_END}"),
            TakeoverPhase::Closing | TakeoverPhase::Unspecified => self.phase.to_owned(),
        }
    }

    fn lines(&self, phase: TakeoverPhase) -> Vec<String> {
        let rows = match phase {
            TakeoverPhase::Following | TakeoverPhase::Closing | TakeoverPhase::Unspecified => {
                self.rows_while_following()
            }
            TakeoverPhase::Leading => {
                let last = self.followed_zxid.as_deref().unwrap_or("-");
                let mut rows = vec![("leading", format!("since ZooKeeper's txn {last}"))];
                rows.push(match self.zookeeper_leader {
                    Some(address) => ("ZooKeeper", format!("still runs, at {address}: stop it")),
                    None => ("ZooKeeper", "does not answer".to_owned()),
                });
                let late = format!(
                    "{} in ZooKeeper since the takeover, which Quorate lacks",
                    count_of(self.late_writes, "write")
                );
                rows.extend((self.late_writes > 0).then_some(("late", late)));
                rows.push(("next", WHILE_LEADING.to_owned()));
                rows
            }
            TakeoverPhase::Returning => vec![
                ("returning", "writes have stopped, and clients wait".to_owned()),
                ("ZooKeeper", self.problem.unwrap_or("does not answer yet").to_owned()),
                ("next", RETURN.to_owned()),
            ],
            TakeoverPhase::Ended => vec![("ended", AFTER_END.to_owned())],
        };
        rows.into_iter().map(|(name, text)| format!("{name:<11}{text}")).collect()
    }

    fn rows_while_following(&self) -> Vec<(&'static str, String)> {
        let source = match (self.zookeeper_leader, self.loading) {
            (Some(address), true) => format!("{address}, loading its state"),
            (Some(address), false) => format!("{address}, {} ms behind", self.lag_ms),
            (None, _) => "not connected".to_owned(),
        };
        let znodes = count_of(self.znodes, "znode");
        let digest = match (&self.digest_zxid, self.digest_equal) {
            _ if self.followed_zxid.is_none() => "no state yet".to_owned(),
            (Some(zxid), Some(true)) => format!("equal at {zxid}, {znodes}"),
            (Some(zxid), _) => format!("different at {zxid}, {znodes}"),
            (None, _) => format!("none yet (ZooKeeper sends one with each write, since 3.6), {znodes}"),
        };
        let servers: Vec<String> = self.relaying_servers.iter().map(u32::to_string).collect();
        let relays = match servers.len() {
            0 => "none".to_owned(),
            _ => format!("{} at server {}", count_of(self.relayed_connections, "connection"), servers.join(", ")),
        };
        let sessions = format!("{}, of which {} bypass Quorate", self.sessions, self.bypassing_sessions);
        let mut rows = vec![(self.phase, source), ("digest", digest), ("sessions", sessions), ("relays", relays)];
        rows.extend(self.obstacles.iter().map(|obstacle| ("not ready", obstacle.clone())));
        rows
    }
}

const INTERRUPTED: &str = "interrupted, but the servers finish a step that they have received: `quorate takeover \
                           status` shows whether they have made it";

const WHILE_LEADING: &str = "`quorate takeover --end` gives up the way back. `--back` begins it, and stops writes: try \
                             `quorate export-zookeeper DIR --dry-run` before";

const RETURN: &str =
    "Run `quorate export-zookeeper DIR` on each ZooKeeper host, and start ZooKeeper with this dataDir.";

const AFTER_END: &str = "Remove the settings follow_zookeeper and relay_zookeeper at the next restart.";
