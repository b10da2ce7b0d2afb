//! `DiskReading`: the part of a stream that goes on with the log on disk where the history in memory ends.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use quorate_proto::v1;
use quorate_replica::{Delivery, Question};
use quorate_runtime::disk_history::{DiskHistory, Report};
use quorate_runtime::handles::Handles;
use quorate_types::{Caller, Code, Error, Zxid};
use tokio::sync::mpsc;

use super::tenant_view;

pub(super) struct DiskReading {
    handles: Arc<Handles>,
    caller: Arc<Caller>,
    /// `None` until a replay is needed.
    reports: Option<mpsc::Receiver<Report>>,
    /// For the next response.
    pub(super) progress: Option<v1::LogProgress>,
}

impl DiskReading {
    pub(super) fn new(handles: &Arc<Handles>, caller: &Arc<Caller>) -> DiskReading {
        DiskReading { handles: Arc::clone(handles), caller: Arc::clone(caller), reports: None, progress: None }
    }

    /// Begins a replay. The replica must have accepted the same request, in the state at `present`.
    pub(super) fn ask(&mut self, question: Question, present: Zxid) {
        self.reports = Some(DiskHistory::ask(Arc::clone(&self.handles), question, Arc::clone(&self.caller), present));
    }

    pub(super) fn has_begun(&self) -> bool {
        self.reports.is_some()
    }

    /// Returns the next delivery in the view of the caller's tenant; `None` if only the progress has changed.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Option<Delivery>> {
        let Some(reports) = &mut self.reports else { return Poll::Pending };
        let mut delivery = match ready!(reports.poll_recv(cx)) {
            Some(Report::Delivery(delivery)) => delivery,
            Some(Report::Percent(percent)) => return self.report(v1::LogProgress { queued: false, percent }),
            Some(Report::Queued) => return self.report(v1::LogProgress { queued: true, percent: 0 }),
            None => Delivery::Close(Error::new(Code::Unavailable, "the server is shutting down: ask another server")),
        };
        if let Some(tenant) = &self.caller.tenant {
            tenant_view::translate(tenant, &mut delivery);
        }
        Poll::Ready(Some(delivery))
    }

    fn report(&mut self, progress: v1::LogProgress) -> Poll<Option<Delivery>> {
        self.progress = Some(progress);
        Poll::Ready(None)
    }
}
