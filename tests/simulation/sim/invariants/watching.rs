//! WatchOrder: a watch that is resumed on any server receives every change exactly once and in order, or an error if
//! the server's history does not reach back far enough. After the watch has caught up, no reply on its connection shows
//! a change before the watch has reported it. The watch ends with an error when a restore replaces the state.
//! WatchAccess: it also ends before each txn that changes what its caller may read.

use quorate_replica::WatchItem;
use quorate_types::tenant::name_in_path;
use quorate_types::{
    Acl, Change, ChangeFilter, ChangeKind, Code, Path, Perms, Resume, StreamWatch, WatchAccess, WatchId, WatchOp,
    WatchScope, Zxid, path,
};

/// Whether the simulated clients may read a znode with this ACL.
pub(crate) fn is_readable(acl: &Acl) -> bool {
    acl.is_open() || acl.entries().iter().any(|entry| entry.scheme == "world" && entry.perms.intersects(Perms::READ))
}

/// The events of one watch over all resumptions.
pub(crate) struct WatchChecker {
    pub(crate) id: WatchId,
    root: String,
    /// The watch reports changes after this zxid.
    started_at: Option<Zxid>,
    events: Vec<(Zxid, u32, ChangeKind, String)>,
    /// All matching changes up to this change were reported.
    reported: Resume,
    pub(crate) is_running: bool,
    /// The watch has caught up with the replies on its connection: the watch is new, or a progress marker has shown it.
    /// Events alone do not show that: a watch that resumes from the past can pause after any of them.
    is_live: bool,
    /// The newest zxid in replies on the watch's connection.
    shown: Zxid,
    /// The start and the last zxid of each earlier watch.
    ended: Vec<(Zxid, Zxid)>,
    /// Number of resumptions.
    pub(crate) resumed: u64,
    /// Number of times that the watch missed changes: the history did not reach back far enough, or a restore replaced
    /// the state.
    pub(crate) compacted: u64,
}

impl WatchChecker {
    pub(crate) fn new(id: u64, root: String) -> WatchChecker {
        let reported = Resume { zxid: Zxid::ZERO, index: u32::MAX };
        WatchChecker {
            id: WatchId(id),
            root,
            started_at: None,
            events: Vec::new(),
            reported,
            is_running: false,
            is_live: false,
            shown: Zxid::ZERO,
            ended: Vec::new(),
            resumed: 0,
            compacted: 0,
        }
    }

    /// The request that starts or resumes the watch.
    pub(crate) fn begin(&mut self) -> WatchOp {
        self.is_running = true;
        self.is_live = false;
        self.resumed += u64::from(self.started_at.is_some());
        WatchOp::Create(StreamWatch {
            id: self.id,
            path: Path::new(self.root.as_str()).unwrap(),
            scope: WatchScope::Recursive,
            start: self.started_at.map(|_| self.reported),
            send_initial: false,
            with_data: false,
            with_previous_data: false,
            exclude: ChangeFilter::default(),
            progress_ms: 500,
            access: Some(WatchAccess::default()),
        })
    }

    pub(crate) fn on_disconnect(&mut self) {
        self.is_running = false;
        self.is_live = false;
        self.shown = Zxid::ZERO;
    }

    /// A reply on the watch's connection shows the state at `zxid`. The last restore up to `zxid` was at `restored`.
    pub(crate) fn on_reply(&mut self, zxid: Zxid, restored: Zxid) {
        self.shown = self.shown.max(zxid);
        let is_current = self.started_at.is_none_or(|started_at| started_at >= restored);
        assert!(
            !self.is_running || !self.is_live || is_current,
            "WatchOrder: a reply shows {zxid:?} before a watch has reported the restore"
        );
    }

    pub(crate) fn shown_zxid(item: &WatchItem) -> Option<Zxid> {
        match item {
            WatchItem::Created(zxid, _) | WatchItem::Synced(zxid) | WatchItem::Progress(zxid) => Some(*zxid),
            WatchItem::Events(events) => events.iter().map(|event| event.zxid).next_back(),
            WatchItem::Canceled { compacted, .. } => *compacted,
        }
    }

    pub(crate) fn receive(&mut self, item: &WatchItem) {
        match item {
            WatchItem::Created(zxid, _) => {
                if self.started_at.is_none() {
                    self.started_at = Some(*zxid);
                    self.reported.zxid = *zxid;
                    self.is_live = true;
                }
            }
            WatchItem::Events(events) => {
                for event in events.iter() {
                    let shown = self.shown;
                    let zxid = event.zxid;
                    assert!(!self.is_live || zxid > shown, "WatchOrder: event at {zxid:?} after a reply at {shown:?}");
                    let at = Resume { zxid: event.zxid, index: event.index };
                    assert!(at > self.reported, "WatchOrder: event {at:?} after {:?}", self.reported);
                    self.reported = at;
                    self.events.push((event.zxid, event.index, event.kind, event.path.clone()));
                }
                // An item contains all changes of a txn.
                self.reported.index = u32::MAX;
            }
            WatchItem::Synced(zxid) | WatchItem::Progress(zxid) => {
                assert!(
                    *zxid >= self.reported.zxid,
                    "WatchOrder: progress went back to {zxid:?} from {:?}",
                    self.reported
                );
                self.reported = Resume { zxid: *zxid, index: u32::MAX };
                self.is_live |= self.reported.zxid >= self.shown;
            }
            WatchItem::Canceled { error, resume, .. } => {
                self.is_running = false;
                match error.as_ref().map(|error| error.code()) {
                    // The watch has missed changes, which this error reports.
                    Some(Code::Compacted) => {
                        self.compacted += 1;
                        self.ended.extend(self.started_at.take().map(|start| (start, self.reported.zxid)));
                        self.events.clear();
                    }
                    Some(Code::Lagged) => {
                        assert!(
                            *resume >= self.reported.zxid,
                            "WatchOrder: a canceled watch is resumed from {resume:?}, before {:?}",
                            self.reported
                        );
                    }
                    other => panic!("WatchOrder: a watch was canceled with {other:?}"),
                }
            }
        }
    }

    /// Whether the watch is running and has reported all changes up to `zxid`.
    pub(crate) fn is_at(&self, zxid: Zxid) -> bool {
        self.is_running && self.reported.zxid >= zxid
    }

    /// Whether the watch reports changes of the znode. A watch of `/` stops at the roots of tenants, and no client may
    /// read the registry of tenants.
    fn reports(&self, path: &str) -> bool {
        let is_hidden = name_in_path(path).is_some() || path::is_at_or_below(path, "/zookeeper/tenants");
        path::is_at_or_below(path, &self.root) && (self.root != "/" || !is_hidden)
    }

    /// `flips` are the txns that have made a znode readable or unreadable.
    pub(crate) fn check_access(&self, flips: &[(Zxid, String)]) {
        for (start, end) in self.ended.iter().copied().chain(self.started_at.map(|start| (start, self.reported.zxid))) {
            let missed = flips.iter().find(|(zxid, path)| start < *zxid && *zxid <= end && self.reports(path));
            assert_eq!(missed, None, "WatchAccess: watch {:?} has run from {start:?} to {end:?}", self.id);
        }
    }

    /// Compares the events with the history, whose last restore was at `restored`.
    pub(crate) fn check(&self, history: &[Change], restored: Zxid) {
        let Some(started_at) = self.started_at else { return };
        assert!(started_at >= restored, "WatchOrder: watch {:?} continues after a restore", self.id);
        let expected: Vec<_> = history
            .iter()
            .filter(|change| change.zxid > started_at && self.reports(&change.path) && is_readable(&change.acl))
            .map(|change| (change.zxid, change.index, change.kind, change.path.clone()))
            .collect();
        for (index, (event, expected)) in self.events.iter().zip(&expected).enumerate() {
            assert_eq!(event, expected, "WatchOrder: event {index} of watch {:?}", self.id);
        }
        assert_eq!(self.events.len(), expected.len(), "WatchOrder: number of events of watch {:?}", self.id);
    }
}
