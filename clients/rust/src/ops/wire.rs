//! `Wire`: conversion of an operation to the protocol. It seals [`super::Operation`], since the conversion is not part
//! of the API.

use crate::Error;
use crate::dispatch::operation::{WireOperation, WireReply};

pub trait Wire: Send + 'static {
    type Output: Send;

    fn into_wire(self) -> WireOperation;

    /// Returns `None` for a reply of another type.
    fn from_wire(reply: WireReply, zxid: u64) -> Option<Self::Output>;

    /// Returns the error of a reply that reports a failure in its content.
    fn accept(output: Self::Output) -> Result<Self::Output, Error> {
        Ok(output)
    }
}
