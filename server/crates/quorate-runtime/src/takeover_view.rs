//! `TakeoverView`: what the driver publishes about a takeover of ZooKeeper.

use quorate_replica::Replica;
use quorate_types::Takeover;
use quorate_types::takeover::Phase;

/// The takeover, as this server has applied it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TakeoverView {
    pub takeover: Option<Takeover>,
    /// See [`Replica::decides`].
    pub decides: bool,
    pub leads: bool,
}

impl TakeoverView {
    pub(crate) const WITHOUT_TAKEOVER: TakeoverView = TakeoverView { takeover: None, decides: true, leads: false };

    pub(crate) fn of(replica: &Replica, leads: bool) -> TakeoverView {
        TakeoverView { takeover: replica.tree().takeover().cloned(), decides: replica.decides(), leads }
    }

    /// Whether [`TakeoverView::of`] would return this view. Allocates nothing.
    pub(crate) fn is_of(&self, replica: &Replica, leads: bool) -> bool {
        (self.takeover.as_ref(), self.decides, self.leads) == (replica.tree().takeover(), replica.decides(), leads)
    }

    pub fn phase(&self) -> Option<Phase> {
        self.takeover.as_ref().map(|takeover| takeover.phase)
    }
}
