//! `Monitor`: the figures, the load and the events of all servers, for operators.
//!
//! Each server keeps its own recent past in memory. The server that an operator asks collects the answers of the other
//! members with [`quorate_peers::Queries`], which need no leader.

mod events;
mod figures;
mod load;
mod pool;
pub(crate) mod ranking;
pub(crate) mod sampler;
mod tokens;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use prost::Message;
use quorate_auth::Authenticator;
use quorate_peers::limits::FILLER_BYTES_MAX;
use quorate_peers::{Peers, Queries, Unanswered};
use quorate_proto::peer::v1::query_request::Question;
use quorate_proto::peer::v1::{FiguresQuestion, LoadQuestion};
use quorate_proto::v1::{self, AbsenceReason};
use quorate_replica::Replica;
use quorate_sync::Mutex;
use quorate_types::{Caller, ClientStream, Members, SessionClient, TenantName};
use tokio::sync::{Semaphore, oneshot};

pub use self::events::{ended_no_session, events};
use self::figures::Figures;
use self::tokens::Tokens;
use crate::handles::Handles;
use crate::scheduler::Scheduler;

/// Maximum length of the lists of paths and clients that a caller gets.
pub const LIMIT_MAX: usize = 100;

/// Maximum number of calls for the load, and for events, that a server works on, and of rankings that it makes for any
/// servers. Further ones wait. A ranking takes some megabytes, and a thread for some milliseconds.
const CONCURRENT_MAX: usize = 2;

/// Time after which a driver that has not carried out a look has stopped.
const LOOK_WAIT_MAX: Duration = Duration::from_secs(5);

/// Reads from the replica, in the driver.
type Look = Box<dyn FnOnce(&Replica, &Scheduler) + Send>;

pub struct Monitor {
    figures: Figures,
    tokens: Tokens,
    /// As of the driver's last tick; `None` unless the server serves, and no reconfiguration is in progress.
    members: Mutex<Option<Members>>,
    /// Not set on a standalone server.
    queries: OnceLock<Queries>,
    calls: Semaphore,
    event_calls: Semaphore,
    rankings: Arc<Semaphore>,
    /// Each with a reference that its caller shares while it waits. Each holder of a permit waits for at most one look.
    looks: Mutex<VecDeque<(Look, Arc<()>)>>,
}

impl Default for Monitor {
    fn default() -> Monitor {
        Monitor {
            figures: Figures::default(),
            tokens: Tokens::default(),
            members: Mutex::default(),
            queries: OnceLock::new(),
            calls: Semaphore::new(CONCURRENT_MAX),
            event_calls: Semaphore::new(CONCURRENT_MAX),
            rankings: Arc::new(Semaphore::new(CONCURRENT_MAX)),
            looks: Mutex::default(),
        }
    }
}

impl Monitor {
    /// Carries out one look, so that operators never take more than a small part of the driver's time.
    pub(crate) fn on_tick(&self, replica: &Replica, scheduler: &Scheduler) {
        let status = replica.status();
        let members = if status.serving && !status.amnesiac { replica.settled_members() } else { None };
        if self.members.lock().as_ref() != members {
            *self.members.lock() = members.cloned();
        }
        self.figures.set_status(status);
        let next = self.looks.lock().pop_front();
        if let Some((look, _)) = next {
            look(replica, scheduler);
        }
    }

    /// Returns the members, unless they are changing, or this server may not know the current ones.
    pub fn settled_members(&self) -> Option<Members> {
        self.members.lock().clone()
    }

    /// Has the driver call `read` at one of its next ticks. Returns `None` if the driver has stopped.
    async fn look<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Replica, &Scheduler) -> T + Send + 'static,
    ) -> Option<T> {
        let (sender, receiver) = oneshot::channel();
        let awaited = Arc::new(());
        let look: Look = Box::new(move |replica, scheduler| drop(sender.send(read(replica, scheduler))));
        {
            let mut looks = self.looks.lock();
            looks.retain(|(_, awaited)| Arc::strong_count(awaited) > 1);
            looks.push_back((look, Arc::clone(&awaited)));
        }
        tokio::time::timeout(LOOK_WAIT_MAX, receiver).await.ok()?.ok()
    }
}

/// Lets this server ask the other members, and answer them.
pub fn connect(handles: &Arc<Handles>, peers: &Peers) {
    let own = Arc::clone(handles);
    let queries = peers.queries(Box::new(move |question| {
        let handles = Arc::clone(&own);
        Box::pin(async move {
            match question {
                Question::Figures(question) => Some(figures::of(&handles, question.history_ms).encode_to_vec().into()),
                Question::Events(question) => Some(events::of(&handles, &question).encode_to_vec().into()),
                Question::FillerBytes(bytes) => Some(vec![0; bytes.min(FILLER_BYTES_MAX) as usize].into()),
                Question::Load(LoadQuestion { tenant }) => {
                    let tenant = (!tenant.is_empty()).then(|| TenantName::new(&tenant)).transpose().ok()?;
                    Some(load::of(&handles, tenant).await?.encode_to_vec().into())
                }
            }
        })
    }));
    assert!(handles.monitor.queries.set(queries).is_ok(), "a server has one transport");
}

/// Records the recent past, and never returns.
pub async fn record(handles: Arc<Handles>, authenticator: Authenticator) {
    loop {
        handles.monitor.tokens.update(&authenticator, handles.clock.uptime_ms());
        if let Some(queries) = handles.monitor.queries.get() {
            handles.metrics.drift.set_foreign_outsiders(&queries.foreign_outsiders());
        }
        figures::record(&handles);
        handles.inbox.sampler().end_second(handles.clock.uptime_ms());
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// Returns the figures of this server and of the other members, by id. `deadline_ms` is that of the operator's call.
pub async fn servers(handles: &Handles, history_ms: u64, deadline_ms: u64) -> BTreeMap<u32, v1::Server> {
    let own = figures::of(handles, history_ms);
    let began_ms = handles.clock.now().wall_ms;
    let question = Question::Figures(FiguresQuestion { history_ms });
    let answers = ask_all::<v1::ServerFigures>(handles, &question, deadline_ms).await;
    let ended_ms = handles.clock.now().wall_ms.max(began_ms);
    let with_clock = |figures: v1::ServerFigures| {
        // The other server has read its clock at some time during the query.
        let time_ms = figures.now.unwrap_or_default().time_ms.cast_signed();
        v1::ServerFigures { clock_ahead_ms: time_ms.saturating_sub(time_ms.clamp(began_ms, ended_ms)), ..figures }
    };
    let answers = answers.into_iter().map(|(server_id, answer)| (server_id, answer.map(with_clock)));
    let server = |(server_id, answer)| match answer {
        Ok(figures) => (server_id, v1::Server { server_id, figures: Some(figures), absence: None }),
        Err(absence) => (server_id, v1::Server { server_id, figures: None, absence: Some(absence) }),
    };
    answers.chain([(handles.published.header().server.0.into(), Ok(own))]).map(server).collect()
}

/// Returns the load of all servers as this caller may see it, with at most `limit` entries in each list. Returns `None`
/// if the server stops.
pub async fn load(
    handles: &Handles,
    caller: &Arc<Caller>,
    limit: usize,
    deadline_ms: u64,
) -> Option<v1::GetLoadResponse> {
    let _permit = handles.monitor.calls.acquire().await.ok()?;
    let tenant = caller.tenant.as_ref().map(ToString::to_string).unwrap_or_default();
    let question = Question::Load(LoadQuestion { tenant });
    let (own, answers) =
        tokio::join!(load::of(handles, caller.tenant.clone()), ask_all(handles, &question, deadline_ms));
    let mut rankings = vec![own?];
    let mut absent = Vec::new();
    for (_, answer) in answers {
        match answer {
            Ok(ranking) => rankings.push(ranking),
            Err(absence) => absent.push(for_caller(absence, caller)),
        }
    }
    Some(v1::GetLoadResponse { absent, ..load::combine(handles, rankings, caller, limit).await? })
}

pub fn wire_client(SessionClient { server, api, address, caller, stream }: SessionClient) -> v1::SessionClient {
    v1::SessionClient { server_id: server.0.into(), api, address, caller, disconnected: stream == ClientStream::Closed }
}

/// The reason of an absence has the addresses of servers, which tenants do not get elsewhere.
fn for_caller(absence: v1::Absence, caller: &Caller) -> v1::Absence {
    match caller.tenant {
        Some(_) => v1::Absence { text: "it has not reported".to_owned(), ..absence },
        None => absence,
    }
}

async fn ask_all<M: Message + Default>(
    handles: &Handles,
    question: &Question,
    deadline_ms: u64,
) -> Vec<(u32, Result<M, v1::Absence>)> {
    let Some(queries) = handles.monitor.queries.get() else { return Vec::new() };
    // An operator with a short time limit still gets the answers that have arrived.
    let patience = Duration::from_millis(deadline_ms.saturating_sub(handles.clock.monotonic_ms()) / 3 * 2);
    let decode = |bytes| M::decode(bytes).map_err(|error| Unanswered::Failed(error.to_string()));
    let answers = queries.ask_all(question, patience).await.into_iter();
    let answers = answers.map(|(server, answer)| (u32::from(server.0), answer.and_then(decode)));
    answers.map(|(id, answer)| (id, answer.map_err(|why| absence(handles, id, why)))).collect()
}

fn absence(handles: &Handles, server_id: u32, why: Unanswered) -> v1::Absence {
    let failure = handles.published.connection_failures().into_iter().find(|failure| failure.server_id == server_id);
    let (reason, text) = match (why, failure) {
        (Unanswered::Unlinked, Some(failure)) if failure.running || failure.unanswered => {
            (AbsenceReason::CutOff, failure.reason)
        }
        (Unanswered::Unlinked, Some(failure)) => (AbsenceReason::Down, failure.reason),
        (Unanswered::Unlinked, None) => (AbsenceReason::CutOff, "there is no connection to it".to_owned()),
        (Unanswered::Failed(text), _) => (AbsenceReason::NoAnswer, text),
    };
    v1::Absence { server_id, reason: reason.into(), text }
}
