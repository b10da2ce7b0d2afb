//! `DiskLimits`: sizes of log segments and intervals between snapshots that fit the volume of the data directory.
//!
//! The log has all records since the oldest snapshot that is kept. With these limits, log and snapshots together stay
//! well below the size of the volume, as long as the state does.

use quorate_replica::limits;
use quorate_storage::{Retention, Volume};
use thiserror::Error;

use crate::config::{Config, Size};

const MIB: u64 = 1024 * 1024;

/// Minimum volume, for the smallest segments and an almost empty state.
const VOLUME_BYTES_MIN: u64 = 16 * MIB;

/// Smaller volumes have little space for the state, so a warning is logged.
const VOLUME_BYTES_SMALL: u64 = 1024 * MIB;

/// From this size of the volume on, the defaults do not grow further.
const VOLUME_BYTES_LARGE: u64 = 4096 * MIB;

/// The default size of a segment is the volume's size divided by this.
const SEGMENT_DIVISOR: u64 = 64;

/// The default log size between two snapshots is the volume's size divided by this.
const SNAPSHOT_DIVISOR: u64 = 16;

/// A warning is logged if `segment_bytes` is more than this many times the volume's size / [`SEGMENT_DIVISOR`], or
/// `snapshot_bytes` more than this many times the volume's size / [`SNAPSHOT_DIVISOR`].
const EXCESS_FACTOR: u64 = 4;

/// On a small volume, the state can take the volume's size divided by this: the volume holds two snapshots, a third
/// while it is being written, and the log.
const STATE_DIVISOR: u64 = 4;

/// By default, the archive may take the volume's size divided by this, up to a size that is read in about half a
/// minute.
const ARCHIVE_DIVISOR: u64 = 4;
const ARCHIVE_BYTES_MAX: u64 = 4096 * MIB;

/// The archive leaves the volume's size divided by this free, which is twice the threshold of the alert. On a large
/// volume that others have filled, it does not give way while there is room for many snapshots.
const FREE_DIVISOR: u64 = 5;
const FREE_BYTES_MAX: u64 = 16 * 1024 * MIB;

/// It also leaves room for this many segments. With fewer than 16, space is short, and the whole archive is removed.
const FREE_SEGMENTS_MIN: u64 = 24;

/// Log size of a small record, including its batch overhead.
const RECORD_BYTES: u64 = 512;

/// Number of snapshots that are kept on a large volume.
const SNAPSHOTS_KEPT_LARGE: usize = 3;
/// Number of snapshots that are kept on a volume below [`VOLUME_BYTES_LARGE`].
const SNAPSHOTS_KEPT_SMALL: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DiskLimits {
    pub(super) segment_bytes: u64,
    pub(super) snapshot_records: u64,
    pub(super) snapshot_bytes: u64,
    pub(super) snapshots_kept: usize,
    pub(super) retention: Retention,
}

#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum VolumeError {
    #[error(
        "the volume of the data directory holds {}, but a server needs at least {}: enlarge the volume, or set \
         data_dir to a directory on another one",
        Size(*total_bytes), Size(VOLUME_BYTES_MIN)
    )]
    TooSmall { total_bytes: u64 },
    /// The volume has no space for a second segment of the log.
    #[error(
        "segment_bytes is {}, but the volume of the data directory holds {}, less than two segments: set segment_bytes \
         to {} or less, or remove the setting",
        Size(*segment_bytes), Size(*total_bytes), Size(default_segment_bytes(*total_bytes))
    )]
    SegmentBytes { segment_bytes: u64, total_bytes: u64 },
}

impl DiskLimits {
    /// Returns the configured limits, with defaults that fit the volume.
    pub(super) fn of(config: &Config, volume: Volume) -> Result<DiskLimits, VolumeError> {
        let total_bytes = volume.total_bytes;
        if total_bytes < VOLUME_BYTES_MIN {
            return Err(VolumeError::TooSmall { total_bytes });
        }
        let segment_bytes = config.segment_bytes.unwrap_or_else(|| default_segment_bytes(total_bytes));
        if segment_bytes > total_bytes / 2 {
            return Err(VolumeError::SegmentBytes { segment_bytes, total_bytes });
        }
        let default_snapshot_bytes = (total_bytes / SNAPSHOT_DIVISOR / MIB * MIB).clamp(MIB, limits::SNAPSHOT_BYTES);
        let snapshot_bytes = config.snapshot_bytes.unwrap_or(default_snapshot_bytes);
        let default_snapshot_records = (default_snapshot_bytes / RECORD_BYTES).min(limits::SNAPSHOT_RECORDS);
        let snapshot_records = config.snapshot_records.unwrap_or(default_snapshot_records);
        let is_large = total_bytes >= VOLUME_BYTES_LARGE;
        let snapshots_kept = if is_large { SNAPSHOTS_KEPT_LARGE } else { SNAPSHOTS_KEPT_SMALL };
        let retention = retention(config, total_bytes, segment_bytes);
        Ok(DiskLimits { segment_bytes, snapshot_records, snapshot_bytes, snapshots_kept, retention })
    }

    /// Maximum number of log segments between two snapshots.
    pub(super) fn segments_between_snapshots(&self) -> u64 {
        self.snapshot_bytes / self.segment_bytes + 1
    }

    /// Logs the limits, and warns about a small volume or settings that do not fit it.
    pub(super) fn log(&self, config: &Config, volume: Volume) {
        let DiskLimits { segment_bytes, snapshot_records, snapshot_bytes, snapshots_kept, retention: _ } = *self;
        let total_bytes = volume.total_bytes;
        let free = Size(volume.free_bytes);
        let volume = Size(total_bytes);
        tracing::info!(
            %volume, %free, segment_bytes, snapshot_records, snapshot_bytes, snapshots_kept, "disk limits"
        );
        if total_bytes < VOLUME_BYTES_SMALL {
            let state = Size(total_bytes / STATE_DIVISOR);
            tracing::warn!(
                %volume,
                "small volume: keep the total size of the znodes below {state}, or writes will be rejected"
            );
        }
        let settings = [
            ("segment_bytes", config.segment_bytes, total_bytes / SEGMENT_DIVISOR * EXCESS_FACTOR),
            ("snapshot_bytes", config.snapshot_bytes, total_bytes / SNAPSHOT_DIVISOR * EXCESS_FACTOR),
        ];
        for (setting, bytes, max) in settings {
            if let Some(bytes) = bytes.filter(|bytes| *bytes > max) {
                let value = Size(bytes);
                let max = Size(max / MIB * MIB);
                tracing::warn!(
                    %volume,
                    "{setting} = {value} does not fit the volume: set at most {max}, or remove the setting"
                );
            }
        }
    }
}

fn retention(config: &Config, total_bytes: u64, segment_bytes: u64) -> Retention {
    if config.log_retention.is_zero() {
        return Retention::default();
    }
    Retention {
        duration_ms: config.log_retention.as_millis().try_into().unwrap_or(u64::MAX),
        bytes_max: config.log_retention_bytes.unwrap_or((total_bytes / ARCHIVE_DIVISOR).min(ARCHIVE_BYTES_MAX)),
        free_bytes_min: (total_bytes / FREE_DIVISOR).min(FREE_BYTES_MAX).max(FREE_SEGMENTS_MIN * segment_bytes),
    }
}

fn default_segment_bytes(total_bytes: u64) -> u64 {
    (total_bytes / SEGMENT_DIVISOR / MIB * MIB).clamp(MIB, quorate_storage::log::SEGMENT_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Settings;

    fn limits(settings: Settings, total_bytes: u64) -> Result<DiskLimits, VolumeError> {
        let config = settings.resolve(std::iter::empty()).unwrap();
        DiskLimits::of(&config, Volume { total_bytes, free_bytes: total_bytes })
    }

    #[test]
    fn default_limits_grow_with_volume_up_to_4_gib() {
        let check = |total_mib: u64, segment_mib, snapshot_records, snapshot_mib, snapshots_kept| {
            let expected = DiskLimits {
                segment_bytes: segment_mib * MIB,
                snapshot_records,
                snapshot_bytes: snapshot_mib * MIB,
                snapshots_kept,
                retention: Retention::default(),
            };
            let settings = Settings { log_retention: Some("off".to_owned()), ..Settings::default() };
            assert_eq!(limits(settings, total_mib * MIB), Ok(expected), "{total_mib} MiB");
        };
        check(16, 1, 2_048, 1, 2);
        check(64, 1, 8_192, 4, 2);
        check(300, 4, 36_864, 18, 2);
        check(1_024, 16, 131_072, 64, 2);
        check(4_096, 64, 500_000, 256, 3);
        check(1 << 20, 64, 500_000, 256, 3);
    }

    #[test]
    fn segments_between_snapshots_depend_on_volume() {
        let larger = || Settings { snapshot_bytes: Some("256MiB".parse().unwrap()), ..Settings::default() };
        let segments = |settings, total_bytes| limits(settings, total_bytes).unwrap().segments_between_snapshots();
        assert_eq!([segments(Settings::default(), 1_024 * MIB), segments(larger(), 1_024 * MIB)], [5, 17]);
        assert_eq!(segments(larger(), 4_096 * MIB), 5);
    }

    #[test]
    fn rejects_unusable_volumes_and_settings() {
        let error = limits(Settings::default(), 15 * MIB).unwrap_err().to_string();
        assert!(error.contains("holds 15MiB") && error.contains("at least 16MiB"), "{error}");
        let settings = || Settings { segment_bytes: Some("64MiB".parse().unwrap()), ..Settings::default() };
        let error = limits(settings(), 100 * MIB).unwrap_err().to_string();
        assert!(error.contains("segment_bytes is 64MiB") && error.contains("to 1MiB or less"), "{error}");
        assert_eq!(limits(settings(), 128 * MIB).unwrap().segment_bytes, 64 * MIB);
    }
}
