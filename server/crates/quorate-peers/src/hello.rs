//! The hello: the first message of both ends of a call, which identifies them.

use std::fmt;

use quorate_net::panics::fail_point;
use quorate_proto::peer::v1;
use quorate_types::{ClusterId, Features, ServerId};
use thiserror::Error;

use super::codec;

/// Version of the protocol between servers. Servers with different versions reject each other, so additions keep the
/// version and are announced as [`Features`].
pub const PROTOCOL_VERSION: u32 = 1;

/// The `session_token` in replies that begin no session.
pub(super) const NO_SESSION: u64 = 0;

/// Identity of a server, which does not depend on its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    pub cluster: ClusterId,
    pub server: ServerId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallKind {
    Link,
    Session,
    Snapshot,
    Query,
}

impl CallKind {
    const ALL: [CallKind; 4] = [CallKind::Link, CallKind::Session, CallKind::Snapshot, CallKind::Query];

    /// Path of the gRPC method.
    pub(super) fn path(self) -> &'static str {
        match self {
            CallKind::Link => "/quorate.peer.v1.PeerService/Link",
            CallKind::Session => "/quorate.peer.v1.PeerService/Session",
            CallKind::Snapshot => "/quorate.peer.v1.PeerService/Snapshot",
            CallKind::Query => "/quorate.peer.v1.PeerService/Query",
        }
    }

    pub(super) fn of_path(path: &str) -> Option<CallKind> {
        fail_point("/panic-in-peer", path);
        CallKind::ALL.into_iter().find(|kind| kind.path() == path)
    }
}

impl fmt::Display for CallKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CallKind::Link => "link",
            CallKind::Session => "session",
            CallKind::Snapshot => "snapshot",
            CallKind::Query => "query",
        })
    }
}

/// Reason for rejecting a hello.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum HelloRefusal {
    #[error("protocol version {0} instead of {PROTOCOL_VERSION}: run the same release on all servers")]
    ProtocolVersion(u32),
    #[error(
        "server {0} runs a release before {oldest}: upgrade it to {oldest} first, or stop all servers and upgrade them \
         together",
        oldest = Features::BASELINE_RELEASE
    )]
    OldRelease(ServerId),
    #[error("the other server belongs to ensemble {0}: correct `cluster_name` or the addresses of the members")]
    Cluster(ClusterId),
    #[error("the address of server {wanted} leads to server {found}: correct the addresses of the members")]
    Server { wanted: u32, found: u32 },
    #[error("the caller's server id {0} is invalid, or equal to this server's: correct the caller's settings")]
    Caller(u32),
    #[error("rejected by the other server with reason {0}: see the log of that server")]
    RejectedByPeer(i32),
    /// The leader has not offered the snapshot in the given session, or the session has ended.
    #[error("the requested snapshot is not offered")]
    Snapshot,
    /// The caller's certificate is not valid for the host of the caller's address. Both servers log the same text.
    #[error("{0}")]
    Certificate(String),
}

/// Returns the hello of a caller.
pub(super) fn hello(identity: Identity, wanted: ServerId) -> v1::Hello {
    v1::Hello {
        protocol_version: PROTOCOL_VERSION,
        cluster_id: identity.cluster.0,
        server_id: identity.server.0.into(),
        wanted_server_id: wanted.0.into(),
        features: Features::ALL.bits(),
        incarnation_id: None,
        is_new: false,
    }
}

/// Returns the reply to a hello: an acceptance, or a `refusal`.
pub(super) fn reply(identity: Identity, session_token: u64, refusal: Option<&HelloRefusal>) -> v1::HelloReply {
    let detail = match refusal {
        Some(HelloRefusal::Certificate(detail)) => detail.clone(),
        _ => String::new(),
    };
    // A release that is too old would log only the number of a new reason. Another version makes it log what to do.
    let protocol_version = PROTOCOL_VERSION + u32::from(matches!(refusal, Some(HelloRefusal::OldRelease(_))));
    let refusal = match refusal {
        None => v1::HelloRefusal::Unspecified,
        Some(HelloRefusal::ProtocolVersion(_) | HelloRefusal::OldRelease(_)) => v1::HelloRefusal::ProtocolVersion,
        Some(HelloRefusal::Cluster(_)) => v1::HelloRefusal::Cluster,
        Some(HelloRefusal::Server { .. }) => v1::HelloRefusal::Server,
        Some(HelloRefusal::Caller(_) | HelloRefusal::RejectedByPeer(_)) => v1::HelloRefusal::Caller,
        Some(HelloRefusal::Snapshot) => v1::HelloRefusal::Snapshot,
        Some(HelloRefusal::Certificate(_)) => v1::HelloRefusal::Certificate,
    };
    v1::HelloReply {
        protocol_version,
        cluster_id: identity.cluster.0,
        server_id: identity.server.0.into(),
        session_token,
        refusal: refusal.into(),
        features: Features::ALL.bits(),
        detail,
    }
}

/// Checks the hello of a caller, and returns the caller's id.
pub(super) fn check(identity: Identity, hello: &v1::Hello) -> Result<ServerId, HelloRefusal> {
    if hello.protocol_version != PROTOCOL_VERSION {
        return Err(HelloRefusal::ProtocolVersion(hello.protocol_version));
    }
    if hello.cluster_id != identity.cluster.0 {
        return Err(HelloRefusal::Cluster(ClusterId(hello.cluster_id)));
    }
    if hello.wanted_server_id != u32::from(identity.server.0) {
        return Err(HelloRefusal::Server { wanted: hello.wanted_server_id, found: identity.server.0.into() });
    }
    let caller = codec::server_id(hello.server_id).filter(|caller| *caller != identity.server);
    let caller = caller.ok_or(HelloRefusal::Caller(hello.server_id))?;
    check_release(caller, hello.features)?;
    Ok(caller)
}

fn check_release(server: ServerId, features: u64) -> Result<(), HelloRefusal> {
    let is_recent = Features::from_bits_retain(features).contains(Features::BASELINE);
    if is_recent { Ok(()) } else { Err(HelloRefusal::OldRelease(server)) }
}

/// Checks that the reply comes from the server `wanted` and accepts the call.
pub(super) fn check_reply(identity: Identity, wanted: ServerId, reply: &v1::HelloReply) -> Result<(), HelloRefusal> {
    if reply.protocol_version != PROTOCOL_VERSION {
        return Err(HelloRefusal::ProtocolVersion(reply.protocol_version));
    }
    if reply.cluster_id != identity.cluster.0 {
        return Err(HelloRefusal::Cluster(ClusterId(reply.cluster_id)));
    }
    if reply.server_id != u32::from(wanted.0) {
        return Err(HelloRefusal::Server { wanted: wanted.0.into(), found: reply.server_id });
    }
    check_release(wanted, reply.features)?;
    match v1::HelloRefusal::try_from(reply.refusal) {
        Ok(v1::HelloRefusal::Unspecified) => Ok(()),
        Ok(v1::HelloRefusal::Snapshot) => Err(HelloRefusal::Snapshot),
        Ok(v1::HelloRefusal::Certificate) => Err(HelloRefusal::Certificate(reply.detail.clone())),
        Ok(_) | Err(_) => Err(HelloRefusal::RejectedByPeer(reply.refusal)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALLED: Identity = Identity { cluster: ClusterId(7), server: ServerId(1) };
    const CALLER: Identity = Identity { cluster: ClusterId(7), server: ServerId(2) };

    #[test]
    fn accepts_hello_only_from_other_servers_of_the_ensemble() {
        let check = |change: fn(&mut v1::Hello), expected| {
            let mut hello = hello(CALLER, CALLED.server);
            change(&mut hello);
            assert_eq!(check(CALLED, &hello), expected);
        };
        check(|_| {}, Ok(ServerId(2)));
        check(|hello| hello.protocol_version = 2, Err(HelloRefusal::ProtocolVersion(2)));
        check(|hello| hello.cluster_id = 8, Err(HelloRefusal::Cluster(ClusterId(8))));
        check(|hello| hello.wanted_server_id = 3, Err(HelloRefusal::Server { wanted: 3, found: 1 }));
        for id in [0, 1, 256, 258] {
            let mut hello = hello(CALLER, CALLED.server);
            hello.server_id = id;
            assert_eq!(super::check(CALLED, &hello), Err(HelloRefusal::Caller(id)));
        }
    }

    #[test]
    fn accepts_reply_only_from_wanted_server() {
        let check = |change: fn(&mut v1::HelloReply), expected| {
            let mut reply = reply(CALLED, NO_SESSION, None);
            change(&mut reply);
            assert_eq!(check_reply(CALLER, CALLED.server, &reply), expected);
        };
        check(|_| {}, Ok(()));
        check(|reply| reply.protocol_version = 9, Err(HelloRefusal::ProtocolVersion(9)));
        check(|reply| reply.cluster_id = 8, Err(HelloRefusal::Cluster(ClusterId(8))));
        check(|reply| reply.server_id = 3, Err(HelloRefusal::Server { wanted: 1, found: 3 }));
        check(|reply| reply.refusal = 5, Err(HelloRefusal::Snapshot));
        check(
            |reply| {
                reply.refusal = 6;
                reply.detail = "no such host".to_owned();
            },
            Err(HelloRefusal::Certificate("no such host".to_owned())),
        );
        check(|reply| reply.refusal = 4, Err(HelloRefusal::RejectedByPeer(4)));
        check(|reply| reply.refusal = 77, Err(HelloRefusal::RejectedByPeer(77)));
    }
}
