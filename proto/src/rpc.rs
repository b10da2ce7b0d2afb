//! The calls of the public API, as Quorate's own client makes them and its server takes them. This module may change
//! in any release.
//!
//! The type of a request determines its [`Method`] and the type of its responses. A [`transport::Transport`] carries
//! the calls of all methods, so it has their messages as variants of [`Request`] and [`Response`]. The build script
//! generates these three enums from the services in the `.proto` files.

pub mod framing;
mod method_kind;
pub mod transport;
mod values;

use bytes::Bytes;
use prost::{Message, Name};
use tonic::Status;

pub use self::method_kind::MethodKind;
use crate::v1;

include!(concat!(env!("OUT_DIR"), "/methods.rs"));

/// The request of one method.
pub trait RequestMessage: Name + Default + 'static {
    type Response: ResponseMessage;

    const METHOD: Method;

    fn into_variant(self) -> Request;

    /// # Errors
    /// If the request is of another method.
    fn from_variant(any: Request) -> Result<Self, Status>;
}

/// The response of one method.
pub trait ResponseMessage: Message + Default + 'static {
    fn into_variant(self) -> Response;

    /// # Errors
    /// If the response is of another method.
    fn from_variant(any: Response) -> Result<Self, Status>;

    /// Returns the field `header`, if the response has one.
    fn reply_header(&self) -> Option<v1::ReplyHeader>;
}

fn of_another_method() -> Status {
    Status::internal("the message does not belong to this method")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_method_is_found_by_its_path() {
        let files = prost_types::FileDescriptorSet::decode(v1::FILE_DESCRIPTOR_SET).unwrap().file;
        for service in files.iter().flat_map(|file| &file.service) {
            for method in &service.method {
                let path = format!("/quorate.v1.{}/{}", service.name(), method.name());
                assert_eq!(Method::from_path(&path).map(Method::path), Some(&*path));
                assert_eq!(method.input_type(), format!(".quorate.v1.{}Request", method.name()));
                assert_eq!(method.output_type(), format!(".quorate.v1.{}Response", method.name()));
            }
        }
        assert_eq!(Method::from_path("/quorate.v1.LockService/Get"), None);
    }

    #[test]
    fn response_is_decoded_by_its_method() {
        let response = v1::GetResponse { data: Some("blue".into()), ..Default::default() };
        let encoded = response.clone().into_variant().encode().slice(framing::PREFIX_BYTES..);
        let decode = || Response::decode(v1::GetRequest::METHOD, encoded.clone()).unwrap();
        assert_eq!(v1::GetResponse::from_variant(decode()).unwrap(), response);
        assert!(v1::ExistsResponse::from_variant(decode()).is_err());
    }
}
