//! `History`: the newest readable snapshot, and the log after it.

use std::fs::File;
use std::io::Read;

use indicatif::ProgressBar;
use quorate_cli::Failure;
use quorate_jute::disk::{LogDecoder, SnapshotDecoder, SnapshotPart, TreeDigest, Txn};
use quorate_takeover::state::{DIGEST_VERSION, State};
use quorate_types::{Epoch, Zxid};

use super::decompression::decompress;
use super::files::{DataFile, Files, read_error};

const CHUNK_BYTES: usize = 256 * 1024;

/// The state in the files.
pub(super) struct History {
    pub(super) state: State,
    /// The last zxid in the files.
    pub(super) last: Zxid,
    /// The files that were read.
    pub(super) read: Vec<String>,
    /// Harmless anomalies.
    pub(super) notes: Vec<String>,
    /// Signs of missing or damaged data. If there are any, the import needs `--force`.
    pub(super) doubts: Vec<String>,
    /// The last digest that ZooKeeper has recorded, and its zxid.
    digest: Option<(Zxid, TreeDigest)>,
    /// The snapshot contains changes up to this zxid, but perhaps not all of them. So the state is consistent only once
    /// the log is replayed up to here.
    consistent_from: Zxid,
}

impl History {
    /// Reads the newest snapshot that is not damaged, and the log after it.
    pub(super) fn read(files: &Files, progress: &ProgressBar) -> Result<History, Failure> {
        let mut notes = Vec::new();
        let newest = files.snapshots.iter().find_map(|file| {
            progress.set_length(file.bytes + files.logs.iter().map(|log| log.bytes).sum::<u64>());
            progress.set_position(0);
            match History::of_snapshot(file, progress) {
                Ok(history) => Some(history),
                Err(reason) => {
                    notes.push(format!("{} cannot be used: {reason}", file.name));
                    None
                }
            }
        });
        let has_snapshot = newest.is_some();
        let mut history = newest.unwrap_or_else(|| History::new(State::new(), Zxid::ZERO));
        history.notes = notes;
        let later = files.logs.partition_point(|log| log.zxid <= Zxid(history.last.0.saturating_add(1)));
        // The name of a log file has the zxid of its first record, so the file before the later ones may also have
        // records after the snapshot.
        let logs = &files.logs[later.saturating_sub(1)..];
        if !has_snapshot && logs.first().is_none_or(|log| !follows(Zxid::ZERO, log.zxid)) {
            let problem = "no snapshot can be read, and the log does not start with the first txn".to_owned();
            let problems = [&[problem][..], &history.notes].concat().join("; ");
            return Err(Failure::Other(format!(
                "{problems}. If zoo.cfg sets `dataLogDir`, pass it with --log-dir, and name the `dataDir`"
            )));
        }
        if let Some(log) = logs.first().filter(|log| !has_snapshot && log.zxid.epoch() > Epoch(1)) {
            history.doubts.push(format!(
                "no snapshot can be read, and the log begins with {}: txns of earlier epochs may be missing. If this \
                 directory is the `dataLogDir` of zoo.cfg, pass it with --log-dir, and name the `dataDir`",
                log.zxid
            ));
        }
        for (at, log) in logs.iter().enumerate() {
            let is_last = at + 1 == logs.len();
            if !history.replay(log, is_last, progress)? {
                break;
            }
        }
        history.verify();
        // ZooKeeper always keeps the newest log file.
        if logs.is_empty() && history.doubts.is_empty() {
            let text = "there is no log, so changes after the snapshot may be missing. If zoo.cfg sets `dataLogDir`, \
                        pass it with --log-dir";
            history.doubts.push(text.to_owned());
        }
        Ok(history)
    }

    fn new(state: State, last: Zxid) -> History {
        let read = Vec::new();
        let notes = Vec::new();
        let doubts = Vec::new();
        History { state, last, read, notes, doubts, digest: None, consistent_from: last }
    }

    fn of_snapshot(file: &DataFile, progress: &ProgressBar) -> Result<History, String> {
        let mut history = History::new(State::default(), file.zxid);
        let mut decoder = SnapshotDecoder::new();
        let opened = File::open(&file.path).map_err(|error| error.to_string())?;
        let mut content = decompress(&file.name, progress.wrap_read(opened));
        let mut chunk = vec![0; CHUNK_BYTES];
        loop {
            let read = content.read(&mut chunk).map_err(|error| error.to_string())?;
            decoder.push(&chunk[..read]);
            while let Some(part) = decoder.next().map_err(|damage| damage.to_string())? {
                match &part {
                    SnapshotPart::Digest { zxid, digest } => {
                        history.digest = Some((*zxid, *digest));
                        history.consistent_from = history.consistent_from.max(*zxid);
                    }
                    SnapshotPart::Applied(zxid) => history.consistent_from = history.consistent_from.max(*zxid),
                    part => history.state.restore(part),
                }
            }
            if read == 0 {
                break;
            }
        }
        decoder.finish().map_err(|damage| damage.to_string())?;
        history.read.push(file.name.clone());
        Ok(history)
    }

    /// Replays a log file. Returns `false` if damage prevents the replay of later files.
    fn replay(&mut self, log: &DataFile, is_last: bool, progress: &ProgressBar) -> Result<bool, Failure> {
        let begin = progress.position();
        let mut file = File::open(&log.path).map_err(|error| read_error(&log.path, &error))?;
        let mut decoder = LogDecoder::new();
        let mut chunk = vec![0; CHUNK_BYTES];
        self.read.push(log.name.clone());
        while !decoder.has_ended() {
            let read = file.read(&mut chunk).map_err(|error| read_error(&log.path, &error))?;
            decoder.push(&chunk[..read]);
            progress.inc(read as u64);
            loop {
                let record = match decoder.next() {
                    Ok(Some(record)) => record,
                    Ok(None) => break,
                    Err(damage) => {
                        let text =
                            format!("{} is damaged, no record after {} can be read: {damage}", log.name, self.last);
                        self.doubts.push(text);
                        return Ok(false);
                    }
                };
                if record.zxid <= self.last {
                    continue;
                }
                if !follows(self.last, record.zxid) {
                    let text = format!(
                        "{} continues with {} after {}: the records between them are missing",
                        log.name, record.zxid, self.last
                    );
                    self.doubts.push(text);
                }
                self.digest = match (record.digest, &record.txn) {
                    (Some(digest), _) => Some((record.zxid, digest)),
                    // A failed txn changes nothing.
                    (None, Txn::Error) => {
                        self.digest.map(|(zxid, digest)| (if zxid == self.last { record.zxid } else { zxid }, digest))
                    }
                    // An earlier digest does not include this change. A digest from the snapshot can be of a later
                    // zxid.
                    (None, _) => self.digest.filter(|(zxid, _)| *zxid > record.zxid),
                };
                self.state.apply(&record);
                self.last = record.zxid;
            }
            if read == 0 {
                break;
            }
        }
        if is_last && decoder.torn().is_some() {
            self.notes.push(format!("{} ends with an incomplete record, which was never acknowledged", log.name));
        }
        // The decoder may stop before the end of the file.
        progress.set_position(begin + log.bytes);
        Ok(true)
    }

    /// Checks that the state is consistent, and compares its digest with ZooKeeper's.
    fn verify(&mut self) {
        // Snapshots of earlier versions do not state up to which zxid they contain changes.
        self.consistent_from = self.consistent_from.max(self.state.newest_zxid());
        if self.last < self.consistent_from {
            self.doubts.push(format!(
                "the snapshot contains changes up to {}, but the log ends at {}, so some changes are missing. If \
                 zoo.cfg sets `dataLogDir`, pass it with --log-dir",
                self.consistent_from, self.last
            ));
            // With --force, the imported state must not be older than its znodes.
            self.last = self.consistent_from;
            return;
        }
        let comparable = self.digest.filter(|(zxid, digest)| *zxid == self.last && digest.version == DIGEST_VERSION);
        if let Some((zxid, expected)) = comparable {
            let digests @ [found, _] = self.state.digests();
            if !digests.contains(&expected.value) {
                self.doubts.push(format!(
                    "the imported znodes do not match ZooKeeper's digest at {zxid}: computed {found:x}, recorded {:x}",
                    expected.value
                ));
            }
        }
    }
}

/// Whether no record is missing between the two zxids: `next` is the successor of `last`, or the first of a later
/// epoch.
fn follows(last: Zxid, next: Zxid) -> bool {
    next.0 == last.0 + 1 || (next.epoch() > last.epoch() && next.counter() == 1)
}
