//! `Tasks`: the tasks of a server besides its driver, and the two steps in which they end.

use std::time::Duration;

use quorate_net::connections::connection::Connection;
use tokio::io::DuplexStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Maximum time for connections to end after their streams were closed.
const CONNECTION_GRACE: Duration = Duration::from_secs(1);

/// Buffer size of a connection within the process, in each direction.
const LOCAL_BUFFER_BYTES: usize = 256 * 1024;

/// Clones share their state.
#[derive(Clone, Default)]
pub(super) struct Tasks {
    pub(super) tracker: TaskTracker,
    /// Ends the listeners and the tasks in the background, and asks connections to end.
    pub(super) stop: CancellationToken,
    /// Closes the remaining connections.
    pub(super) abort: CancellationToken,
}

impl Tasks {
    pub(super) fn spawn_until_stop(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tracker.spawn(self.stop.clone().run_until_cancelled_owned(task));
    }

    /// Serves a connection within the process, and returns the client's end.
    pub(super) fn connect<F>(
        &self,
        serve: impl FnOnce(DuplexStream, Connection, CancellationToken) -> F,
    ) -> DuplexStream
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (ours, theirs) = tokio::io::duplex(LOCAL_BUFFER_BYTES);
        self.tracker.spawn(serve(ours, Connection::new(None, &self.abort), self.stop.clone()));
        theirs
    }

    /// Waits for all tasks, after `stop`. Closes the connections that take too long.
    pub(super) async fn finish(&self) {
        self.tracker.close();
        if tokio::time::timeout(CONNECTION_GRACE, self.tracker.wait()).await.is_err() {
            tracing::info!(connections = self.tracker.len(), "closing unfinished connections");
            self.abort.cancel();
            self.tracker.wait().await;
        }
    }
}
