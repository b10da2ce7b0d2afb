//! The compact form of numbers, stats and before images in a segment: differences from a base, as varints.

use alloc::vec::Vec;

use quorate_types::{BeforeImage, NodeKind, OverwrittenStat, SessionId, Stat, Zxid};

/// The base values for the fields of a stat. Most fields are small or zero once these are subtracted.
#[derive(Clone, Copy, Debug)]
pub(super) struct DeltaBase {
    /// The txn of the change.
    pub(super) zxid: Zxid,
    /// Approximately the time of that txn.
    pub(super) time_ms: i64,
}

/// The first byte of a before image: the kind of the znode, and whose stat was overwritten.
mod form {
    pub(super) const PERSISTENT: u8 = 0;
    pub(super) const EPHEMERAL: u8 = 1;
    pub(super) const CONTAINER: u8 = 2;
    pub(super) const TTL: u8 = 3;
    pub(super) const OF_PARENT: u8 = 4;
}

/// Appends a number as LEB128: seven bits in each byte, the lowest first.
pub(super) fn put_varint(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// Appends a stat: two bytes with a bit for each field that differs from its base value, then the differences.
pub(super) fn put_stat(out: &mut Vec<u8>, stat: &Stat, base: DeltaBase) {
    let differences = [
        base.zxid.0.wrapping_sub(stat.czxid.0),
        base.zxid.0.wrapping_sub(stat.mzxid.0),
        stat.pzxid.0.wrapping_sub(stat.czxid.0),
        zigzag(stat.mtime_ms.wrapping_sub(base.time_ms)),
        zigzag(stat.mtime_ms.wrapping_sub(stat.ctime_ms)),
        zigzag(i64::from(stat.version)),
        zigzag(i64::from(stat.cversion)),
        zigzag(i64::from(stat.aversion)),
        stat.ephemeral_owner.0,
        u64::from(stat.data_length),
        u64::from(stat.num_children),
    ];
    let present = differences.iter().rfold(0u16, |bits, difference| bits << 1 | u16::from(*difference != 0));
    out.extend_from_slice(&present.to_le_bytes());
    for difference in differences {
        if difference != 0 {
            put_varint(out, difference);
        }
    }
}

/// Appends the before image of a change that has this `stat`: a byte with its form, the time to live if the znode has
/// one, and the three overwritten fields.
pub(super) fn put_before_image(out: &mut Vec<u8>, image: BeforeImage, stat: &Stat, base: DeltaBase) {
    let (of_parent, fields) = match image.overwritten {
        OverwrittenStat::OfZnode { mzxid, mtime_ms, version } => {
            let age_ms = stat.mtime_ms.wrapping_sub(mtime_ms);
            let versions = stat.version.wrapping_sub(version);
            (0, [base.zxid.0.wrapping_sub(mzxid.0), zigzag(age_ms), zigzag(versions.into())])
        }
        OverwrittenStat::OfParent { pzxid, cversion, num_children } => {
            (form::OF_PARENT, [base.zxid.0.wrapping_sub(pzxid.0), zigzag(cversion.into()), num_children.into()])
        }
    };
    match image.kind {
        NodeKind::Persistent => out.push(of_parent | form::PERSISTENT),
        // The stat has the session.
        NodeKind::Ephemeral(_) => out.push(of_parent | form::EPHEMERAL),
        NodeKind::Container => out.push(of_parent | form::CONTAINER),
        NodeKind::Ttl { ttl_ms } => {
            out.push(of_parent | form::TTL);
            put_varint(out, ttl_ms);
        }
    }
    for field in fields {
        put_varint(out, field);
    }
}

/// Maps signed numbers near zero to small unsigned ones: 0, -1, 1, -2, 2 become 0, 1, 2, 3, 4.
fn zigzag(number: i64) -> u64 {
    ((number << 1) ^ (number >> 63)) as u64
}

fn unzigzag(number: u64) -> i64 {
    (number >> 1) as i64 ^ -((number & 1) as i64)
}

/// Reads packed data. This process has packed it, so it is well-formed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unpacker<'a>(pub(super) &'a [u8]);

impl<'a> Unpacker<'a> {
    #[inline]
    pub(super) fn byte(&mut self) -> u8 {
        let (byte, rest) = self.0.split_first().expect("packed data is complete");
        self.0 = rest;
        *byte
    }

    #[inline]
    pub(super) fn varint(&mut self) -> u64 {
        let mut number = 0;
        let mut shift = 0;
        loop {
            let byte = self.byte();
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return number;
            }
            shift += 7;
        }
    }

    #[inline]
    pub(super) fn take(&mut self, len: usize) -> &'a [u8] {
        let (taken, rest) = self.0.split_at(len);
        self.0 = rest;
        taken
    }

    pub(super) fn rest(self) -> &'a [u8] {
        self.0
    }

    pub(super) fn stat(&mut self, base: DeltaBase) -> Stat {
        let low = self.byte();
        let mut present = u16::from_le_bytes([low, self.byte()]);
        let mut next = || {
            let is_present = present & 1 != 0;
            present >>= 1;
            if is_present { self.varint() } else { 0 }
        };
        let czxid = base.zxid.0.wrapping_sub(next());
        let mzxid = base.zxid.0.wrapping_sub(next());
        let pzxid = czxid.wrapping_add(next());
        let mtime_ms = base.time_ms.wrapping_add(unzigzag(next()));
        Stat {
            czxid: Zxid(czxid),
            mzxid: Zxid(mzxid),
            pzxid: Zxid(pzxid),
            mtime_ms,
            ctime_ms: mtime_ms.wrapping_sub(unzigzag(next())),
            version: unzigzag(next()) as i32,
            cversion: unzigzag(next()) as i32,
            aversion: unzigzag(next()) as i32,
            ephemeral_owner: SessionId(next()),
            data_length: next() as u32,
            num_children: next() as u32,
        }
    }

    pub(super) fn before_image(&mut self, stat: &Stat, base: DeltaBase) -> BeforeImage {
        let first = self.byte();
        let kind = match first & !form::OF_PARENT {
            form::PERSISTENT => NodeKind::Persistent,
            form::EPHEMERAL => NodeKind::Ephemeral(stat.ephemeral_owner),
            form::CONTAINER => NodeKind::Container,
            _ => NodeKind::Ttl { ttl_ms: self.varint() },
        };
        let zxid = Zxid(base.zxid.0.wrapping_sub(self.varint()));
        let overwritten = if first & form::OF_PARENT == 0 {
            let mtime_ms = stat.mtime_ms.wrapping_sub(unzigzag(self.varint()));
            let version = stat.version.wrapping_sub(unzigzag(self.varint()) as i32);
            OverwrittenStat::OfZnode { mzxid: zxid, mtime_ms, version }
        } else {
            let cversion = unzigzag(self.varint()) as i32;
            OverwrittenStat::OfParent { pzxid: zxid, cversion, num_children: self.varint() as u32 }
        };
        BeforeImage { kind, overwritten }
    }
}
