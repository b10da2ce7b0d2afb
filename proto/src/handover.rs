//! `Handover`: passes the messages of a call within one process, without encoding them.
//!
//! The caller puts a `Handover` into the extensions of its request. Headers, deadlines and statuses are those of any
//! call, but each message in the two bodies is empty, and stands for the one in the `Handover`. One place is enough,
//! because a body makes a message only when its reader polls for one.

use std::any::Any;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use tonic::Status;

use crate::framing::PREFIX_BYTES;

/// Clones share their place.
#[derive(Clone, Debug, Default)]
pub struct Handover(Arc<Mutex<Option<Box<dyn Any + Send>>>>);

impl Handover {
    /// Returns the frame that stands for the message.
    pub fn put(&self, message: impl Any + Send) -> Bytes {
        self.replace(Some(Box::new(message)));
        Bytes::from_static(&[0; PREFIX_BYTES])
    }

    /// Call it for each frame that arrives.
    pub fn take<M: Any>(&self) -> Result<M, Status> {
        let message = self.replace(None).and_then(|message| message.downcast().ok());
        message.map(|message| *message).ok_or_else(|| Status::internal("the message does not belong to this method"))
    }

    fn replace(&self, message: Option<Box<dyn Any + Send>>) -> Option<Box<dyn Any + Send>> {
        std::mem::replace(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner), message)
    }
}
