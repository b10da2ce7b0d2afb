//! `OpenRestore`: a restore that has begun at the leader, and is aborted there unless it finishes.
//!
//! The leader takes one restore at a time, and gives up an idle one only after a timeout. A call whose client goes away
//! is dropped wherever it waits. Without the abort, the client's next attempt would fail with `RESTORE_IN_PROGRESS`.

use std::sync::Arc;

use quorate_net::internal_errors::unexpected_reply;
use quorate_runtime::handles::Handles;
use quorate_runtime::inbox::Answer;
use quorate_types::{Caller, Code, Error, Origin, Reply, Request, Restore, Update, Zxid};
use tokio::runtime::Handle;

use super::RECEIVE_TIMEOUT;

pub(super) struct OpenRestore {
    pub(super) id: Zxid,
    handles: Arc<Handles>,
    caller: Arc<Caller>,
    origin: Option<Arc<Origin>>,
    needs_abort: bool,
}

impl OpenRestore {
    /// Sends the first step. An error comes with the zxid of the state in which the step has failed.
    pub(super) async fn begin(handles: &Arc<Handles>, first_step: Request) -> Result<OpenRestore, (Error, Zxid)> {
        let handles = Arc::clone(handles);
        // In a task of its own, which learns the id even if the call is dropped meanwhile.
        let beginning = tokio::spawn(async move {
            let caller = Arc::clone(&first_step.caller);
            let origin = first_step.origin.clone();
            let Answer { zxid, response } = handles.inbox.call(first_step).await;
            match response {
                Ok(Reply::RestoreStep { zxid: id }) => {
                    Ok(OpenRestore { id, handles, caller, origin, needs_abort: true })
                }
                Ok(_) => Err((unexpected_reply(), zxid)),
                Err(error) => Err((error, zxid)),
            }
        });
        let shutting_down = |_| (Error::new(Code::Unavailable, "the server is shutting down"), Zxid::ZERO);
        beginning.await.map_err(shutting_down)?
    }

    pub(super) fn on_finished(mut self) {
        self.needs_abort = false;
    }

    pub(super) async fn abort(mut self) {
        self.send_abort().await;
    }

    fn send_abort(&mut self) -> impl Future<Output = ()> + use<> {
        self.needs_abort = false;
        let handles = Arc::clone(&self.handles);
        let mut request = Request::new(Update::Restore(Restore::Abort { id: self.id }), Arc::clone(&self.caller));
        request.deadline_ms = handles.inbox.deadline_ms(RECEIVE_TIMEOUT);
        request.origin = self.origin.take();
        // If this step fails, the leader's timeout ends the restore.
        async move { drop(handles.inbox.call(request).await) }
    }
}

impl Drop for OpenRestore {
    fn drop(&mut self) {
        if self.needs_abort
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(self.send_abort());
        }
    }
}
