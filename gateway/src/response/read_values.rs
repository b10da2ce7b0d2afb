//! `ReadValues`: the large values that a separate gateway has read for its clients. No tree keeps them there, so the
//! first reader of each holds a reservation for it.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;
use quorate_net::flow::Direction::Outbound;
use quorate_net::flow::Reservation;
use quorate_net::memory::NoMemory;
use quorate_sync::Mutex;

use crate::gateway::Gateway;

/// The addresses of the values for which a reader holds a reservation. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct ReadValues(Arc<Mutex<HashSet<usize>>>);

/// The extension of a response whose value was admitted. It may hold a reservation, so it must not wait for another.
#[derive(Clone)]
pub(crate) struct Admitted;

pub(crate) enum Admission {
    Send(Bytes, Option<Admitted>),
    /// The value was dropped during the wait for this reservation.
    ReadAgain(Reservation),
}

struct Held {
    data: Bytes,
    values: ReadValues,
    _reservation: Reservation,
}

impl ReadValues {
    /// With the `reservation` of [`Admission::ReadAgain`], the result is [`Admission::Send`].
    pub(crate) async fn admit(
        &self,
        gateway: &Gateway,
        data: Bytes,
        reservation: Option<Reservation>,
    ) -> Result<Admission, NoMemory> {
        let address = data.as_ptr().addr();
        let mut reservation = match reservation {
            Some(reservation) => reservation,
            None if self.0.lock().contains(&address) => return Ok(Admission::Send(data, None)),
            None => {
                // This account has no backlog. The pool evicts a stalled reader by the account of its response body.
                let account = gateway.config.flow.open(gateway.peer.map(|(address, _)| address), drop);
                gateway.tenant.enter(&account).await;
                let mut pending = account.reserve(Outbound, data.len(), 0);
                let Some(decided) = (&mut pending).now_or_never() else {
                    drop(data);
                    return pending.await.map(Admission::ReadAgain);
                };
                decided?
            }
        };
        reservation.resize(data.len());
        let is_first = self.0.lock().insert(address);
        let data = if is_first {
            Bytes::from_owner(Held { data, values: self.clone(), _reservation: reservation })
        } else {
            data
        };
        Ok(Admission::Send(data, Some(Admitted)))
    }
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.values.0.lock().remove(&self.data.as_ptr().addr());
    }
}
