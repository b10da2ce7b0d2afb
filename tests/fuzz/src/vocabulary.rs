//! `Vocabulary`: plausible values for fields, parameters and headers, by their names. With random values alone, few
//! requests would get past the first check.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use quorate_types::{Frame, FrameKind, Members, ServerId, Zxid};

use crate::choices::Choices;

/// A [deployment](crate::deployment) begins with these znodes.
pub(crate) const ZNODES: [&str; 4] = ["/a", "/a/b", "/lock", "/é"];

const OTHER_PATHS: [&str; 8] =
    ["/new", "/a/new", "/é/new", "/", "/new/c/", "/zookeeper/quota", "/tenants/shop", "/tenants"];

/// What only a running server can tell.
#[derive(Clone, Default)]
pub(crate) struct Vocabulary {
    pub(crate) cluster_id: u64,
    pub(crate) session_id: u64,
    pub(crate) secret: Vec<u8>,
    /// Of an operator, and of a caller in the tenant `shop`.
    pub(crate) tokens: [String; 2],
}

impl Vocabulary {
    pub(crate) fn number(&self, name: &str, choices: &mut Choices<'_>) -> u64 {
        match name {
            _ if choices.one_in(4) => choices.number(),
            "cluster_id" => self.cluster_id,
            "session_id" => self.session_id,
            "sequence" | "id" | "watch_id" | "limit" | "server_id" | "epoch" => 1 + choices.below(4) as u64,
            "perms" => 31,
            "timeout_ms" | "ttl_ms" => 30_000,
            _ => 0,
        }
    }

    /// The value of a field of bytes.
    pub(crate) fn bytes(&self, name: &str, choices: &mut Choices<'_>) -> Vec<u8> {
        match name {
            "secret" => choices.vary(&self.secret),
            "client_id" => {
                let id = [choices.byte(); 16];
                choices.vary(id)
            }
            "members" => {
                let mut encoded = Vec::new();
                Members::founding([1, 2].map(ServerId)).encode(&mut encoded);
                choices.vary(encoded)
            }
            "frames" => {
                let frame = Frame::encode(FrameKind::Txn, Zxid(choices.number()), 0, choices.bytes(16));
                choices.vary(frame.bytes())
            }
            _ if choices.one_in(8) => choices.long_text().into_bytes(),
            _ => choices.bytes(64).to_vec(),
        }
    }

    /// The value of a field of text, a parameter or a header. It need not be UTF-8.
    pub(crate) fn text(&self, name: &str, choices: &mut Choices<'_>) -> Vec<u8> {
        let usual = self.usual_text(&name.to_ascii_lowercase(), choices);
        choices.vary(usual)
    }

    fn usual_text(&self, name: &str, choices: &mut Choices<'_>) -> String {
        let words: &[&str] = match name {
            "quorate-session" | "session_id" => return format!("{:#x}", self.session_id),
            "quorate-session-id" => return format!("{:x}", self.session_id),
            "quorate-session-secret" => return URL_SAFE_NO_PAD.encode(&self.secret),
            "quorate-session-secret-bin" => return STANDARD_NO_PAD.encode(&self.secret),
            "quorate-min-zxid" => return format!("{:#x}:{:#x}", self.cluster_id, choices.number()),
            "if-match" | "if-none-match" if choices.one_in(2) => return format!("\"{:#x}\"", choices.number()),
            "last-event-id" if choices.one_in(2) => return format!("{:#x}.{}", choices.number(), choices.number()),
            "at" | "from" | "last-event-id" | "mzxid" | "zxid" => return format!("{:#x}", choices.number()),
            "page_token" | "quorate-hold" => return URL_SAFE_NO_PAD.encode(choices.bytes(48)),
            "token" => return choices.pick(&self.tokens).clone(),
            "path" | "paths" | "prefix" | "after" if choices.one_in(2) => &OTHER_PATHS,
            "path" | "paths" | "prefix" | "after" => &ZNODES,
            "name" | "tenant" | "quorate-tenant" => &["shop", "bank", ""],
            "scheme" => &["world", "digest", "ip", "auth", "jwt", "role", "x509", "sasl"],
            "id" => &["anyone", "bob:CsyuMPB0IdJvyYy5S0sn6lUZvZ0=", "127.0.0.0/8", "::1/128", "local/ann", ""],
            "identity" | "identities" => &["jwt:local/ann", "ip:127.0.0.1", "role:local/admins"],
            "perms" => &["cdrwa", "r", ""],
            "subject" => &["local/ann"],
            "peer" | "grpc" | "http" | "zookeeper" | "address" => &["127.0.0.1:1", "[::1]:1"],
            "text" => &["a", "É", "*"],
            "traceparent" => &["00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"],
            "authorization" => &["Basic Ym9iOnNlY3JldA==", "Bearer e30.e30.", "Negotiate"],
            "accept" => &["application/json", "text/event-stream", "application/vnd.quorate+json", "text/html;q=0.9"],
            "accept-encoding" | "content-encoding" | "grpc-encoding" | "grpc-accept-encoding" => &["gzip", "identity"],
            "access-control-request-method" => &["POST", "PUT"],
            "access-control-request-headers" => &["authorization, x-grpc-web"],
            "content-type" => &["application/json", "application/grpc", "application/x-www-form-urlencoded"],
            "expect" => &["100-continue"],
            "forwarded" | "x-forwarded-for" | "quorate-forwarded-for" => &["127.0.0.2", "::1"],
            "grpc-timeout" => &["1S", "0n", "1m", "99999999H"],
            "host" => &["localhost", "127.0.0.1:7180", "[::1]"],
            "if-match" | "if-none-match" => &["*", "\"acl-0x1-0x1-0\"", "W/\"0x1-0x1-0-00000000000000ab\", \"0x2\""],
            "origin" => &["https://page.example", "http://localhost", "null"],
            "prefer" => &["return=representation", "return=minimal"],
            "te" => &["trailers"],
            "wait" => &["1ms", "0s", "1m"],
            _ => &["1", "0", "", "a", "true"],
        };
        (*choices.pick(words)).to_owned()
    }
}
