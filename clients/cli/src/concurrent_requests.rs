//! Concurrent requests, of which none is sent after the first failure.

use std::cell::Cell;
use std::future;

use futures_util::{Stream, StreamExt as _, stream};

/// Maximum number of concurrent requests: enough for the server to write many changes to its log at once.
pub(crate) const IN_FLIGHT_MAX: usize = 256;

/// Sends requests concurrently. Returns their results in the order of the requests. Once a request has set
/// `has_failed`, no further requests are sent, but the results of those in flight are still returned.
pub(crate) fn send_until_failure<R: Future>(
    requests: impl Iterator<Item = R>,
    has_failed: &Cell<bool>,
) -> impl Stream<Item = R::Output> {
    let requests = requests.map(move |request| async move {
        if has_failed.get() {
            return None;
        }
        Some(request.await)
    });
    stream::iter(requests).buffered(IN_FLIGHT_MAX).filter_map(future::ready)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn failure_stops_further_requests_and_keeps_results_in_flight() {
        let has_failed = Cell::new(false);
        let sent = Cell::new(0);
        let has_failed = &has_failed;
        let sent = &sent;
        let requests = (0..2 * IN_FLIGHT_MAX).map(|number| async move {
            sent.set(sent.get() + 1);
            tokio::task::yield_now().await;
            if number == 0 {
                has_failed.set(true);
            }
            number
        });
        let results: Vec<usize> = send_until_failure(requests, has_failed).collect().await;
        assert_eq!(results, (0..IN_FLIGHT_MAX).collect::<Vec<_>>());
        assert_eq!(sent.get(), IN_FLIGHT_MAX);
    }
}
