//! `AuthFileInfo`: a metric by which alerts find servers with different auth files.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::info::Info;

use super::Authenticator;

/// Value of the label for a server without an auth file.
const NONE: &str = "none";

pub struct AuthFileInfo(pub Authenticator);

impl fmt::Debug for AuthFileInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AuthFileInfo")
    }
}

impl Collector for AuthFileInfo {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let info = Info::new([("hash", self.0.file_hash().unwrap_or_else(|| NONE.to_owned()))]);
        let help = "Start of the SHA-256 of the auth file in use, or `none`";
        info.encode(encoder.encode_descriptor("auth_file", help, None, info.metric_type())?)
    }
}
