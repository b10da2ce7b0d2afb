//! Flow control: a slow client finishes, and delays only itself.
//!
//! | file | content |
//! | --- | --- |
//! | `link`, `peer` | a client of each API that never retries, on a fast, thin or stalling link |
//! | `stage` | a server with little memory, a separate gateway, and healthy clients beside a load |
//! | `readers`, `writers` | clients that take or send large values |
//! | `downloads`, `zookeeper_readers` | clients that pause keep their connections, unless others need what they hold |
//! | `non_readers` | thousands of clients that never read |
//! | `snapshots` | large writes wait for a snapshot, and locks do not |
//! | `limit` | the limit of memory is true |

mod downloads;
mod limit;
mod link;
mod non_readers;
mod peer;
mod readers;
mod snapshots;
mod stage;
mod writers;
mod zookeeper_readers;

use bytes::Bytes;
use quorate_tests::harness::strict;

/// Almost the largest value.
const LARGE_BYTES: usize = 900_000;

const CLOSED_AS_STALLED: &str = r#"quorate_pool_closed_total{cause="stalled"}"#;

/// The size of a load: one that shows the outcome, or the one for which the limits are promised.
fn sized<T>(modest: T, full: T) -> T {
    if strict::is_on() { full } else { modest }
}

/// A value that needs no escapes in JSON, and in which a misplaced piece shows.
fn text(bytes: usize) -> Bytes {
    (0..bytes / 100).map(|number| format!("{number:0100}")).collect::<String>().into()
}
