//! The load of writes that needs the most memory: many clients replace large values in a full server.

use std::cell::Cell;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use http::{Method, StatusCode};

use super::{RestClient, Server};

const CLIENTS: usize = 64;
const VALUE_BYTES: usize = 700_000;

/// A server that has refused a request closes its connection if the rest of the body takes longer.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

/// Each client creates values until the server refuses, reads them, and replaces half of them four times. Returns the
/// number of values.
///
/// # Panics
/// If a read or a replacement fails.
pub async fn fill_and_replace(server: &Server) -> usize {
    let value = bytes::Bytes::from(vec![b'x'; VALUE_BYTES]);
    let counts = join_all((0..CLIENTS).map(async |client| {
        let rest = RestClient::new(server.address("http"));
        let path = |number| format!("/v1/znodes/{client}-{number}");
        let was_slow = Cell::new(false);
        let send = async |method: Method, number, bytes| loop {
            let sent = Instant::now();
            let response = rest.send(method.clone(), &path(number), &[], value.slice(..bytes)).await;
            let may_be_closed = was_slow.replace(sent.elapsed() >= DISCARD_TIMEOUT) || was_slow.get();
            match response {
                Ok(response) if response.status != StatusCode::TOO_MANY_REQUESTS => break response.status,
                Err(error) if !may_be_closed => panic!("{error:?}"),
                _ => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        };
        let put = |number| send(Method::PUT, number, VALUE_BYTES);
        let mut count = 0;
        while put(count).await.is_success() {
            count += 1;
        }
        for number in 0..count {
            assert_eq!(send(Method::GET, number, 0).await, StatusCode::OK);
        }
        for number in (0..4).flat_map(|_| 0..count / 2) {
            assert_eq!(put(number).await, StatusCode::OK);
        }
        count
    }));
    counts.await.iter().sum()
}
