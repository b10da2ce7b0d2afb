//! `Candidate`: takes part in an election again and again.

use std::time::Duration;

use super::fence::Fence;
use super::lock::Lock;
use crate::{Client, Data, Error, Reason};

/// Before the next election, so that work which ends at once causes no busy loop.
const PAUSE: Duration = Duration::from_secs(1);

/// Runs work whenever it is the leader. Unlike a [`super::LeaderElector`], whose elections it shares, it has sessions of
/// its own, so it outlasts outages of any length.
/// ```no_run
/// # async fn schedule(token: u64) -> Result<(), quorate_client::Error> { Ok(()) }
/// # async fn example(client: quorate_client::Client) -> quorate_client::Error {
/// use quorate_client::recipes::Candidate;
///
/// Candidate::new(&client, "/leaders/scheduler").run(|fence| schedule(fence.token())).await
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Candidate {
    client: Client,
    path: String,
    data: Data,
    session_timeout: Duration,
}

impl Candidate {
    /// Creates a candidate for the election at a path.
    #[must_use]
    pub fn new(client: &Client, path: impl Into<String>) -> Candidate {
        let session_timeout = Duration::from_secs(10);
        Candidate { client: client.clone(), path: path.into(), data: Data::default(), session_timeout }
    }

    /// Sets the data that others see while this candidate leads. Default: null.
    #[must_use]
    pub fn data(self, data: impl Into<Data>) -> Candidate {
        Candidate { data: data.into(), ..self }
    }

    /// Sets the time after which another candidate replaces a leader that has crashed. Default: 10 s.
    #[must_use]
    pub fn session_timeout(self, session_timeout: Duration) -> Candidate {
        Candidate { session_timeout, ..self }
    }

    /// Runs the work of `lead` in each term. When the leadership is lost, the work is dropped, and a warning has the
    /// reason. After that, and after work that is done, the candidate stands again. Drop the future to leave.
    ///
    /// Returns an error that the work had as the leader, or one that waiting cannot mend, such as [`Reason::NoAuth`].
    pub async fn run<W, E>(&self, mut lead: impl FnMut(Fence) -> W) -> E
    where
        W: Future<Output = Result<(), E>>,
        E: From<Error>,
    {
        let mut has_had_session = false;
        loop {
            let term = async {
                let session = self.client.open_session(self.session_timeout).await?;
                has_had_session = true;
                let guard = Lock::new(&session, &self.path).data(self.data.clone()).acquire().await?;
                let Err(failure) = guard.run(lead(guard.fence())).await? else { return Ok(None) };
                // A fenced write can learn of the loss before the guard does.
                guard.run(self.client.multi().add(guard.fence().check()).send()).await??;
                Ok::<_, Error>(Some(failure))
            };
            match term.await {
                Ok(None) => {}
                Ok(Some(failure)) => return failure,
                // A token that has worked may be renewed late.
                Err(error) if may_pass(&error) || has_had_session && error.reason() == Reason::AuthFailed => {
                    tracing::warn!(path = self.path, %error, "candidate stands again");
                }
                Err(error) => return error.into(),
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

fn may_pass(error: &Error) -> bool {
    use Reason::{AuthFailed, BadArguments, InvalidPath, NoAuth, NoChildrenForEphemerals, TooLarge};
    !matches!(error.reason(), AuthFailed | BadArguments | InvalidPath | NoAuth | NoChildrenForEphemerals | TooLarge)
}
