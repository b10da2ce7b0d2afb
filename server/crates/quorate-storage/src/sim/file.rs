//! `SimFile`: the content of one simulated file, as processes see it and as the device holds it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Faults;
use super::rng::Rng;
use crate::bytes_le::is_zero;

/// Sectors by number. A missing sector is zero, and zero sectors are not stored. The view of the processes and the
/// content of the device mostly share their memory.
type Sectors = BTreeMap<u64, Arc<Vec<u8>>>;

#[derive(Clone, Debug, Default)]
pub(super) struct SimFile {
    /// The length and content that processes see.
    len: u64,
    live: Sectors,
    /// The length and content on the device.
    durable_len: u64,
    durable: Sectors,
    /// The sectors that the next sync writes to the device.
    dirty: BTreeSet<u64>,
    /// The least length since the last sync, if the file was shortened. The next sync removes the later bytes from the
    /// device.
    shortened_to: Option<u64>,
    /// The number of a sector that the device cannot read.
    pub(super) unreadable: Option<u64>,
}

impl SimFile {
    pub(super) fn len(&self) -> u64 {
        self.len
    }

    /// Whether any of `count` bytes from `offset` on is in the unreadable sector.
    pub(super) fn is_unreadable(&self, count: usize, offset: u64, sector_bytes: usize) -> bool {
        let size = sector_bytes as u64;
        self.unreadable.is_some_and(|sector| offset < (sector + 1) * size && offset + count as u64 > sector * size)
    }

    pub(super) fn write(&mut self, bytes: &[u8], offset: u64, sector_bytes: usize) {
        let size = sector_bytes as u64;
        let mut done = 0;
        while done < bytes.len() {
            let at = offset + done as u64;
            let within = (at % size) as usize;
            let count = (sector_bytes - within).min(bytes.len() - done);
            self.write_sector(at / size, within, &bytes[done..done + count], sector_bytes);
            self.dirty.insert(at / size);
            done += count;
        }
        self.len = self.len.max(offset + bytes.len() as u64);
    }

    fn write_sector(&mut self, number: u64, within: usize, piece: &[u8], sector_bytes: usize) {
        let writes_zeros = is_zero(piece);
        if writes_zeros && !self.live.contains_key(&number) {
            return;
        }
        let sector = self.live.entry(number).or_insert_with(|| Arc::new(vec![0; sector_bytes]));
        Arc::make_mut(sector)[within..within + piece.len()].copy_from_slice(piece);
        if writes_zeros && is_zero(sector) {
            self.live.remove(&number);
        }
    }

    pub(super) fn read(&self, buf: &mut [u8], offset: u64, sector_bytes: usize) -> usize {
        let count = self.len.saturating_sub(offset).min(buf.len() as u64) as usize;
        let size = sector_bytes as u64;
        let mut done = 0;
        while done < count {
            let at = offset + done as u64;
            let within = (at % size) as usize;
            let piece = (sector_bytes - within).min(count - done);
            match self.live.get(&(at / size)) {
                Some(sector) => buf[done..done + piece].copy_from_slice(&sector[within..within + piece]),
                None => buf[done..done + piece].fill(0),
            }
            done += piece;
        }
        count
    }

    pub(super) fn set_len(&mut self, len: u64, sector_bytes: usize) {
        if len < self.len {
            cut(&mut self.live, len, sector_bytes);
            self.dirty.retain(|sector| sector * (sector_bytes as u64) < len);
            self.shortened_to = Some(self.shortened_to.unwrap_or(len).min(len));
        }
        self.len = len;
    }

    pub(super) fn sync(&mut self, sector_bytes: usize) {
        if let Some(len) = self.shortened_to.take() {
            cut(&mut self.durable, len, sector_bytes);
        }
        for sector in std::mem::take(&mut self.dirty) {
            match self.live.get(&sector) {
                Some(bytes) => self.durable.insert(sector, Arc::clone(bytes)),
                None => self.durable.remove(&sector),
            };
        }
        self.durable_len = self.len;
    }

    /// Fails to sync: the unwritten data counts as clean, so no later sync writes it.
    pub(super) fn fail_to_sync(&mut self) {
        self.dirty.clear();
        self.shortened_to = None;
    }

    pub(super) fn lose_power(&mut self, faults: &Faults, rng: &mut Rng) {
        let size = faults.sector_bytes as u64;
        let keeps_len = rng.coin();
        if let Some(len) = self.shortened_to.take()
            && keeps_len
        {
            cut(&mut self.durable, len, faults.sector_bytes);
        }
        // The probability that a sector is kept. Chosen once for the file, so that often all sectors or none are kept.
        let keep = [0, 500_000, 500_000, 1_000_000][rng.below(4) as usize];
        for number in std::mem::take(&mut self.dirty) {
            let zeros = || Arc::new(vec![0; faults.sector_bytes]);
            let new = self.live.get(&number).cloned().unwrap_or_else(zeros);
            if rng.chance(faults.torn) {
                let old = self.durable.get(&number).cloned().unwrap_or_else(zeros);
                self.durable.insert(number, Arc::new(tear((*old).clone(), (*new).clone(), faults, rng)));
            } else if rng.chance(keep) {
                self.durable.insert(number, new);
            }
        }
        if keeps_len {
            self.durable_len = self.len;
        }
        self.durable.retain(|sector, _| sector * size < self.durable_len);
        let len = self.durable_len;
        cut(&mut self.durable, len, faults.sector_bytes);
        self.len = self.durable_len;
        self.live = self.durable.clone();
    }

    /// Flips one bit of a durable sector, on the device and in memory.
    pub(super) fn flip_bit(&mut self, rng: &mut Rng) {
        let sectors: Vec<u64> = self.durable.keys().copied().collect();
        if sectors.is_empty() {
            return;
        }
        let number = sectors[rng.below(sectors.len() as u64) as usize];
        let at = rng.below(self.durable[&number].len() as u64) as usize;
        let bit: u8 = 1 << rng.below(8);
        for content in [&mut self.durable, &mut self.live] {
            if let Some(sector) = content.get_mut(&number) {
                Arc::make_mut(sector)[at] ^= bit;
            }
        }
    }

    /// Replaces the content, on the device and in memory.
    pub(super) fn replace(&mut self, content: &[u8], sector_bytes: usize) {
        *self = SimFile::default();
        self.write(content, 0, sector_bytes);
        self.sync(sector_bytes);
    }
}

/// Removes the content after `len` bytes.
fn cut(sectors: &mut Sectors, len: u64, sector_bytes: usize) {
    let size = sector_bytes as u64;
    sectors.retain(|sector, _| sector * size < len);
    if !len.is_multiple_of(size)
        && let Some(sector) = sectors.get_mut(&(len / size))
    {
        Arc::make_mut(sector)[(len % size) as usize..].fill(0);
    }
}

/// The content of a sector after an interrupted write of `new` over `old`.
fn tear(mut old: Vec<u8>, mut new: Vec<u8>, faults: &Faults, rng: &mut Rng) -> Vec<u8> {
    if faults.torn_garbage {
        for byte in &mut old {
            *byte = rng.next_u64() as u8;
        }
        return old;
    }
    // Tears the sector between the first and the last byte that the write changes. Elsewhere, a tear has no effect.
    let differs = |at: &usize| old[*at] != new[*at];
    let Some(first) = (0..old.len()).find(differs) else { return new };
    let last = (0..old.len()).rfind(differs).unwrap_or(first);
    let at = first + rng.below((last - first) as u64 + 1) as usize;
    if rng.coin() {
        old[..at].copy_from_slice(&new[..at]);
        old
    } else {
        new[..at].copy_from_slice(&old[..at]);
        new
    }
}
