//! `ReadValues`: the large values that a separate gateway has read for its clients. No tree keeps them there, so the
//! first reader of each holds room for it.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;
use parking_lot::Mutex;
use quorate_net::flow::Direction::Leaving;
use quorate_net::flow::Room;
use quorate_net::memory::NoMemory;

use crate::gateway::Gateway;

/// The addresses of the values that have room. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct ReadValues(Arc<Mutex<HashSet<usize>>>);

/// The extension of a response that has had its turn. It may hold room, so it must not wait for more.
#[derive(Clone)]
pub(crate) struct Admitted;

pub(crate) enum Turn {
    Send(Bytes, Option<Admitted>),
    /// The value was dropped during the wait for this room.
    ReadAgain(Room),
}

struct Held {
    data: Bytes,
    values: ReadValues,
    _room: Room,
}

impl ReadValues {
    /// With the `room` of [`Turn::ReadAgain`], the result is [`Turn::Send`].
    pub(crate) async fn admit(&self, gateway: &Gateway, data: Bytes, room: Option<Room>) -> Result<Turn, NoMemory> {
        let address = data.as_ptr().addr();
        let mut room = match room {
            Some(room) => room,
            None if self.0.lock().contains(&address) => return Ok(Turn::Send(data, None)),
            None => {
                // It owes nothing. The pool closes a stalled reader by the account of its body.
                let account = gateway.config.flow.open(gateway.peer.map(|(address, _)| address), drop);
                gateway.tenant.enter(&account).await;
                let mut claim = account.claim(Leaving, data.len(), 0);
                let Some(decided) = (&mut claim).now_or_never() else {
                    drop(data);
                    return claim.await.map(Turn::ReadAgain);
                };
                decided?
            }
        };
        room.resize(data.len());
        let is_first = self.0.lock().insert(address);
        let data = if is_first { Bytes::from_owner(Held { data, values: self.clone(), _room: room }) } else { data };
        Ok(Turn::Send(data, Some(Admitted)))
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
