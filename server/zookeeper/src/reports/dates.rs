//! Dates in ZooKeeper's formats, in UTC.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Formats a date like `java.util.Date`: `Fri Dec 18 15:12:25 UTC 2026`.
pub(super) fn java_date(ms: i64) -> String {
    let Parts { weekday, day, month, year, time } = &Parts::of(ms);
    format!("{weekday} {month} {day} {time} UTC {year}")
}

/// Formats a build date as in ZooKeeper before 3.5, which some clients still parse: `12/18/2026 15:12 UTC`.
pub(super) fn build_date(time: SystemTime) -> String {
    const MONTHS: &str = "JanFebMarAprMayJunJulAugSepOctNovDec";
    let ms = time.duration_since(UNIX_EPOCH).map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX));
    let Parts { day, month, year, time, .. } = &Parts::of(ms);
    let month = MONTHS.find(month).map_or(0, |at| at / 3 + 1);
    format!("{month:02}/{day}/{year} {} UTC", &time[..5])
}

struct Parts {
    weekday: String,
    day: String,
    month: String,
    year: String,
    time: String,
}

impl Parts {
    /// Formats a time in milliseconds since the Unix epoch as an HTTP date (`Fri, 18 Dec 2026 15:12:25 GMT`), and
    /// splits the date. Times are clamped to the years 1970 to 9999.
    fn of(ms: i64) -> Parts {
        const MS_MAX: i64 = 253_402_300_799_999;
        let since = Duration::from_millis(ms.clamp(0, MS_MAX).unsigned_abs());
        let text = httpdate::fmt_http_date(UNIX_EPOCH + since);
        let part = |from: usize, to: usize| text[from..to].to_owned();
        Parts { weekday: part(0, 3), day: part(5, 7), month: part(8, 11), year: part(12, 16), time: part(17, 25) }
    }
}

#[cfg(test)]
mod tests {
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
