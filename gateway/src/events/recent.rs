//! The text of the events that this thread has encoded last, for the other streams that get the same events.
//!
//! Invariant: a stream gets a text only for an event that its own watch has delivered, and that is equal in every byte.
//! So the server alone decides who sees what.

use std::cell::RefCell;
use std::ops::Range;

use bytes::Bytes;
use quorate_client::Event;

use super::EventFormat;

/// Together, these limit the memory of a thread to 1 MiB.
const SLOTS: usize = 32;
pub(super) const TEXT_BYTES_MAX: usize = 16 * 1024;

/// What decides the text, besides the event and its id.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Form {
    pub(super) format: EventFormat,
    pub(super) is_child: bool,
    pub(super) with_data: bool,
}

struct Encoded {
    event: Event,
    form: Form,
    text: Box<[u8]>,
    /// Where the text has the id, which differs between callers.
    id: Range<usize>,
}

thread_local! {
    static RECENT: RefCell<[Option<Encoded>; SLOTS]> = const { RefCell::new([const { None }; SLOTS]) };
}

/// Appends the text of the event to `out`. Returns `false` if it is not known.
pub(super) fn copy(event: &Event, form: Form, id: &[u8], out: &mut Vec<u8>) -> bool {
    RECENT.with_borrow(|recent| {
        let known = recent[slot(event, form)].as_ref().filter(|known| known.form == form && known.event == *event);
        let Some(Encoded { text, id: place, .. }) = known else { return false };
        out.reserve(text.len() - place.len() + id.len());
        for part in [&text[..place.start], id, &text[place.end..]] {
            out.extend_from_slice(part);
        }
        true
    })
}

/// Keeps the text of an event. `id` is the place of the id in the text.
pub(super) fn keep(event: &Event, form: Form, id: Range<usize>, text: &[u8]) {
    if text.len() > TEXT_BYTES_MAX {
        return;
    }
    // The data is a part of a message, which would stay in memory.
    let data = event.data.as_deref().map(Bytes::copy_from_slice);
    let previous_data = event.previous_data.as_deref().map(Bytes::copy_from_slice);
    let own = Event { data, previous_data, ..event.clone() };
    let encoded = Encoded { event: own, form, text: text.into(), id };
    RECENT.with_borrow_mut(|recent| recent[slot(event, form)] = Some(encoded));
}

fn slot(event: &Event, form: Form) -> usize {
    let variant =
        4 * form.format as usize + 2 * usize::from(form.with_data) + usize::from(event.previous_data.is_some());
    (event.zxid as usize).wrapping_add(event.index as usize + variant * SLOTS / 8) % SLOTS
}
