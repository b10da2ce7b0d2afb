//! Dates in ZooKeeper's formats, in UTC.

use std::time::{SystemTime, UNIX_EPOCH};

use quorate_runtime::clock::utc;

/// Formats a date like `java.util.Date`: `Fri Dec 18 15:12:25 UTC 2026`.
pub(super) fn java_date(ms: i64) -> String {
    utc(ms).strftime("%a %b %d %T UTC %Y").to_string()
}

/// Formats a build date as in ZooKeeper before 3.5, which some clients still parse: `12/18/2026 15:12 UTC`.
pub(super) fn build_date(time: SystemTime) -> String {
    let ms = time.duration_since(UNIX_EPOCH).map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX));
    utc(ms).strftime("%m/%d/%Y %R UTC").to_string()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn formats_dates_like_zookeeper() {
        assert_eq!(java_date(1_797_606_745_999), "Fri Dec 18 15:12:25 UTC 2026");
        assert_eq!(java_date(-5), "Thu Jan 01 00:00:00 UTC 1970");
        assert_eq!(java_date(i64::MAX), "Fri Dec 31 23:59:59 UTC 9999");
        let build = |seconds| build_date(UNIX_EPOCH + Duration::from_secs(seconds));
        assert_eq!(build(1_797_606_745), "12/18/2026 15:12 UTC");
        assert_eq!(build(0), "01/01/1970 00:00 UTC");
    }
}
