//! `Server`: a single server on a simulated disk, whose disk threads work only when the test lets them.

use std::sync::Arc;

use quorate_replica::{ClientInput, Config, DiskInput, Input, Order, Replica, SnapshotOp};
use quorate_runtime::durable::{LogWork, RecoverError, Recovered, SnapshotWork, recover};
use quorate_storage::sim::Faults;
use quorate_storage::{Completeness, Options, Salt, SimDisk, Storage};
use quorate_types::{
    Acl, Caller, ClusterId, CreateMode, LocalOp, Now, Op, OutboxId, Path, Request, ServerId, Tag, Update, WriteOp,
};

const OUTBOX: OutboxId = OutboxId(1);

pub(crate) fn open(disk: &SimDisk) -> Result<Recovered<SimDisk>, RecoverError> {
    let options = Options { segment_bytes: 6 * 1024, ..Options::default() };
    recover(disk.clone(), &options, |server, cluster| Config::new(server, cluster, 1), |_, _| ())
}

pub(crate) struct Server {
    pub(crate) disk: SimDisk,
    pub(crate) replica: Replica,
    pub(crate) log: LogWork<SimDisk>,
    snapshots: SnapshotWork<SimDisk>,
    pub(crate) found: quorate_storage::Recovered,
    pub(crate) damaged_files: u32,
    pub(crate) written_snapshots: u32,
    pub(crate) checked_bytes: u64,
    /// The log has failed, which ends a process.
    has_failed: bool,
    now: Now,
}

impl Server {
    pub(crate) fn new(seed: u64) -> Server {
        let disk = SimDisk::new(seed, Faults::default());
        Storage::initialize(disk.clone(), ClusterId(1), ServerId(1), Completeness::Complete, Salt(1)).unwrap();
        Server::start(disk).unwrap()
    }

    pub(crate) fn start(disk: SimDisk) -> Result<Server, RecoverError> {
        let Recovered { recovery, log, snapshots, found, .. } = open(&disk)?;
        let now = Now { monotonic_ms: 1_000, wall_ms: 1_700_000_000_000 };
        let replica = recovery.finish(now);
        let mut server = Server {
            disk,
            replica,
            log,
            snapshots,
            found,
            damaged_files: 0,
            written_snapshots: 0,
            checked_bytes: 0,
            has_failed: false,
            now,
        };
        server.step(Input::Client(ClientInput::Open { outbox: OUTBOX, order: Order::None }));
        server.run(1);
        Ok(server)
    }

    pub(crate) fn digest(&self) -> u128 {
        self.replica.tree().digest()
    }

    pub(crate) fn could_start(&mut self) -> bool {
        self.snapshots.carry_out(SnapshotOp::CheckStart, || true).unwrap().is_some()
    }

    pub(crate) fn send(&mut self, op: impl Into<Op>) {
        let request = Request::new(op, Arc::new(Caller::anonymous()));
        self.step(Input::Client(ClientInput::Request { outbox: OUTBOX, tag: Tag(1), request }));
    }

    pub(crate) fn send_create(&mut self, path: &str, bytes: usize) {
        let path = Path::new(path).unwrap();
        let data = Some(vec![b'x'; bytes].into());
        let acl = Acl::OPEN.entries();
        self.send(Update::Write(WriteOp::Create { path, data, acl, mode: CreateMode::Persistent, parents: false }));
    }

    pub(crate) fn create(&mut self, path: &str, bytes: usize) {
        self.send_create(path, bytes);
        self.settle();
    }

    pub(crate) fn take_snapshot(&mut self) {
        self.send(LocalOp::Snapshot);
        self.settle();
    }

    pub(crate) fn run(&mut self, seconds: u64) {
        for _ in 0..10 * seconds {
            self.tick(100);
            self.settle();
        }
    }

    pub(crate) fn tick(&mut self, ms: u64) {
        self.now.monotonic_ms += ms;
        self.step(Input::Tick { received_until_ms: self.now.monotonic_ms });
    }

    pub(crate) fn settle(&mut self) {
        while !self.has_failed && (self.work_on_log() | self.work_on_snapshots()) {}
    }

    /// Returns whether there was work, like the next method.
    pub(crate) fn work_on_log(&mut self) -> bool {
        let effects = self.replica.effects_mut();
        if effects.disk.is_empty() {
            return false;
        }
        match self.log.carry_out(&mut effects.disk, &effects.hints) {
            Ok(done) => done.inputs.into_iter().for_each(|input| self.step(Input::Disk(input))),
            Err(_) => self.has_failed = true,
        }
        true
    }

    fn work_on_snapshots(&mut self) -> bool {
        let ops = std::mem::take(&mut self.replica.effects_mut().snapshot);
        let has_work = !ops.is_empty();
        for op in ops {
            let done = self.snapshots.carry_out(op, || true);
            let Some(input) = done.unwrap_or(Some(DiskInput::SnapshotFailed)) else { continue };
            if let DiskInput::Checked(checked) = input {
                self.damaged_files += u32::from(checked.damage.is_some());
                self.checked_bytes += checked.bytes;
            }
            self.written_snapshots += u32::from(matches!(input, DiskInput::SnapshotWritten { .. }));
            self.step(Input::Disk(input));
        }
        has_work
    }

    fn step(&mut self, input: Input) {
        self.replica.step(input, self.now);
        self.replica.flush(self.now);
    }
}
