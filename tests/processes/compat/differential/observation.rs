//! `Observation`: a message that a client receives, or the end of its connection, split into fields for comparison.

use std::fmt;

use quorate_jute::response::NOTIFICATION_XID;
use quorate_jute::{Notification, OpCode, OpResult, Reader, ReplyHeader, Response, Text};
use quorate_types::Stat;

use super::step::RawRequest;

#[derive(Clone, Debug)]
pub(super) struct Observation {
    pub(super) client: usize,
    pub(super) kind: ObservationKind,
    /// Fields in the order of the message.
    pub(super) fields: Vec<Field>,
}

#[derive(Clone, Debug)]
pub(super) enum ObservationKind {
    /// The outcome of opening or resuming a session.
    Connected,
    /// A reply to this request.
    Reply(RawRequest),
    Event,
    /// The server closed the connection.
    End,
    /// An expected message, or the expected expiry of a session, did not occur in time.
    Timeout,
}

#[derive(Clone, Debug)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) value: Value,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    /// Servers number their txns differently: only equality and order of zxids are compared.
    Zxid(u64),
    Text(String),
}

/// Formats values without the parts that differ in each run.
pub(super) trait Normalizer {
    /// Formats a path, a name or data, with `BASE` instead of the run's own path.
    fn normalize_text(&self, text: Text<'_>) -> String;

    /// Formats a session id as the number of the session in this run.
    fn normalize_session(&self, id: u64) -> String;
}

impl ObservationKind {
    pub(super) fn name(&self) -> String {
        match self {
            ObservationKind::Connected => "connected".to_owned(),
            ObservationKind::Reply(request) => format!("reply to {}", request.opcode),
            ObservationKind::Event => "event".to_owned(),
            ObservationKind::End => "the connection is closed".to_owned(),
            ObservationKind::Timeout => "timeout".to_owned(),
        }
    }
}

/// Collects the fields of an observation.
struct Fields<'a, N> {
    normalizer: &'a N,
    /// Precedes the names of fields: within a multi, the index of the operation.
    prefix: String,
    fields: Vec<Field>,
}

impl Observation {
    /// Decodes a message: the reply to `request`, or a notification.
    ///
    /// # Panics
    /// If the message is invalid, or is a reply although `request` is `None`.
    pub(super) fn read(
        client: usize,
        message: &[u8],
        request: Option<&RawRequest>,
        normalizer: &impl Normalizer,
    ) -> Observation {
        let mut reader = Reader::new(message);
        let header = ReplyHeader::decode(&mut reader).expect("a message has a header");
        let mut fields = Fields { normalizer, prefix: String::new(), fields: Vec::new() };
        if header.xid == NOTIFICATION_XID {
            let event = Notification::decode(&mut reader).expect("a notification can be decoded");
            fields.add_text("type", event.kind);
            fields.add_text("path", normalizer.normalize_text(event.path));
            // Events that the client missed while it was disconnected have the zxid -1.
            match header.zxid.0 {
                u64::MAX => fields.add_text("zxid", -1),
                zxid => fields.add_zxid("zxid", zxid),
            }
            return Observation { client, kind: ObservationKind::Event, fields: fields.fields };
        }
        let request = request.unwrap_or_else(|| panic!("a reply without a request: {message:?}"));
        if header.error != 0 {
            fields.add_text("error", header.error);
        } else if let Some(opcode) = OpCode::from_number(request.opcode) {
            match Response::decode(opcode, &mut reader) {
                Ok(response) => fields.add_response(&response),
                Err(error) => fields.add_text("undecodable", format!("{error:?}")),
            }
        }
        if !reader.rest().is_empty() {
            fields.add_text("trailing bytes", reader.rest().len());
        }
        // The header has the zxid of the last applied txn, which can belong to another sequence. So this zxid is not
        // compared, but it must not be lower than those in the body.
        let zxids = fields.fields.iter().filter_map(|field| match field.value {
            Value::Zxid(zxid) => Some(zxid),
            Value::Text(_) => None,
        });
        if header.zxid.0 == 0 {
            fields.add_text("header zxid", 0);
        } else if zxids.max().is_some_and(|newest| newest > header.zxid.0) {
            fields.add_text("header zxid", "behind the body");
        }
        Observation { client, kind: ObservationKind::Reply(request.clone()), fields: fields.fields }
    }

    /// Returns the opcode and the error code of a reply. The error code is 0 for a success. The error code of a failed
    /// multi is that of the failed operation.
    pub(super) fn outcome(&self) -> Option<(i32, i32)> {
        let ObservationKind::Reply(request) = &self.kind else { return None };
        let errors = self.fields.iter().filter(|field| field.name.ends_with("error"));
        let mut codes = errors.filter_map(|field| match &field.value {
            Value::Text(text) => text.parse().ok(),
            Value::Zxid(_) => None,
        });
        Some((request.opcode, codes.find(|code| *code != 0).unwrap_or(0)))
    }

    /// Returns the value of a field, unless it is a zxid.
    pub(super) fn text_of(&self, name: &str) -> Option<&str> {
        self.fields.iter().find(|field| field.name == name).and_then(|field| match &field.value {
            Value::Text(text) => Some(text.as_str()),
            Value::Zxid(_) => None,
        })
    }
}

impl<N: Normalizer> Fields<'_, N> {
    fn push(&mut self, name: &str, value: Value) {
        self.fields.push(Field { name: format!("{}{name}", self.prefix), value });
    }

    fn add_text(&mut self, name: &str, value: impl fmt::Display) {
        self.push(name, Value::Text(value.to_string()));
    }

    fn add_zxid(&mut self, name: &str, zxid: u64) {
        self.push(name, Value::Zxid(zxid));
    }

    fn add_data(&mut self, data: Option<&[u8]>) {
        self.add_text("data", self.normalizer.normalize_text(Text(data)));
    }

    /// Sorts the names: ZooKeeper does not specify their order.
    fn add_names(&mut self, names: &[Text<'_>]) {
        let mut names: Vec<String> = names.iter().map(|name| self.normalizer.normalize_text(*name)).collect();
        names.sort_unstable();
        self.add_text("names", names.join(" "));
    }

    fn add_stat(&mut self, stat: &Stat) {
        self.add_zxid("czxid", stat.czxid.0);
        self.add_zxid("mzxid", stat.mzxid.0);
        self.add_zxid("pzxid", stat.pzxid.0);
        self.add_text("version", stat.version);
        self.add_text("cversion", stat.cversion);
        self.add_text("aversion", stat.aversion);
        self.add_text("ephemeralOwner", self.normalizer.normalize_session(stat.ephemeral_owner.0));
        self.add_text("dataLength", stat.data_length);
        self.add_text("numChildren", stat.num_children);
        if stat.czxid == stat.mzxid && stat.ctime_ms != stat.mtime_ms {
            self.add_text("times", "ctime and mtime of one txn differ");
        }
    }

    fn add_response(&mut self, response: &Response<'_>) {
        match response {
            Response::Empty => {}
            Response::Path(path) => self.add_text("path", self.normalizer.normalize_text(*path)),
            Response::Created(path, stat) => {
                self.add_text("path", self.normalizer.normalize_text(*path));
                self.add_stat(stat);
            }
            Response::Stat(stat) => self.add_stat(stat),
            Response::Data(data, stat) => {
                self.add_data(*data);
                self.add_stat(stat);
            }
            Response::Acl(acl, stat) => {
                for entry in acl {
                    self.add_text("acl", format!("{:?}:{:?}:{}", entry.scheme, entry.id, entry.perms));
                }
                self.add_stat(stat);
            }
            Response::Names(names) => self.add_names(names),
            Response::Children(names, stat) => {
                self.add_names(names);
                self.add_stat(stat);
            }
            Response::Multi(results) => {
                for (index, result) in results.iter().enumerate() {
                    self.prefix = format!("{index}.");
                    self.add_result(result);
                }
                self.prefix.clear();
            }
            Response::Count(count) => self.add_text("count", count),
            Response::NoError => self.add_text("error in the body", 0),
            Response::Token(token) => self.add_data(*token),
            Response::Identities(identities) => {
                let mut all: Vec<String> = identities.iter().map(|(scheme, id)| format!("{scheme:?}:{id:?}")).collect();
                all.sort_unstable();
                self.add_text("identities", all.join(" "));
            }
        }
    }

    fn add_result(&mut self, result: &OpResult<'_>) {
        match result {
            OpResult::Path(path) => self.add_text("path", self.normalizer.normalize_text(*path)),
            OpResult::Created(path, stat) => {
                self.add_text("path", self.normalizer.normalize_text(*path));
                self.add_stat(stat);
            }
            OpResult::Deleted => self.add_text("deleted", ""),
            OpResult::Changed(stat) => self.add_stat(stat),
            OpResult::Checked => self.add_text("checked", ""),
            OpResult::Data(data, stat) => {
                self.add_data(*data);
                self.add_stat(stat);
            }
            OpResult::Names(names) => self.add_names(names),
            OpResult::Error(error) => self.add_text("error", error),
        }
    }
}
