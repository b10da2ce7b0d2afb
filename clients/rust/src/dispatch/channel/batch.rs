//! `Batch`: one `ChannelRequest` in the making.
//!
//! Each operation has to stay with its call until the reply, in case it has to be sent again. So an operation for the
//! network is encoded at once, which saves a clone.

use bytes::Bytes;
use prost::Message as _;
use quorate_proto::rpc::framing;
use quorate_proto::v1;

/// Number of the field `operations`.
const OPERATIONS: u32 = 2;

/// Enough for a few small operations.
const FIRST_BYTES: usize = 512;

pub(super) struct Batch {
    pub(super) request: v1::ChannelRequest,
    /// The operations, unless they are in `request`.
    encoded: Option<Vec<u8>>,
    operation_bytes: usize,
}

impl Batch {
    /// A batch with its operations in `request`.
    pub(super) fn typed() -> Batch {
        Batch { request: v1::ChannelRequest::default(), encoded: None, operation_bytes: 0 }
    }

    /// A batch for the network.
    pub(super) fn encoded() -> Batch {
        Batch { encoded: Some(Vec::new()), ..Batch::typed() }
    }

    pub(super) fn push(&mut self, operation: &v1::ChannelOperation) {
        if let Some(encoded) = &mut self.encoded {
            encoded.reserve(FIRST_BYTES.saturating_sub(encoded.len()));
            prost::encoding::message::encode(OPERATIONS, operation, encoded);
            self.operation_bytes = encoded.len();
        } else {
            self.request.operations.push(operation.clone());
            self.operation_bytes += prost::encoding::message::encoded_len(OPERATIONS, operation);
        }
    }

    pub(super) fn operation_bytes(&self) -> usize {
        self.operation_bytes
    }

    pub(super) fn is_empty(&self) -> bool {
        self.operation_bytes == 0 && self.request.attach.is_none() && self.request.token.is_none()
    }

    /// Returns the message with its prefix.
    pub(super) fn encode(self) -> Bytes {
        let operations = self.encoded.unwrap_or_default();
        let mut frame = framing::prefix(self.request.encoded_len() + operations.len());
        self.request.encode_raw(&mut frame);
        frame.extend_from_slice(&operations);
        frame.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_are_the_same_request() {
        let [encoded, typed] = [Batch::encoded(), Batch::typed()].map(|mut batch| {
            batch.request.token = Some("abc".into());
            (0..3).for_each(|id| batch.push(&v1::ChannelOperation { id, ..Default::default() }));
            batch
        });
        assert_eq!(encoded.operation_bytes(), typed.operation_bytes());
        let decoded = v1::ChannelRequest::decode(encoded.encode().slice(framing::PREFIX_BYTES..));
        assert_eq!(decoded, Ok(typed.request));
    }
}
