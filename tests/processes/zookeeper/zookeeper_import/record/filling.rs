//! Fills a ZooKeeper server with all kinds of state that it stores on disk.

use std::error::Error;
use std::net::SocketAddr;

use quorate_jute::{Acl, Create, OpCode, Request};

use crate::session::Session;

/// An hour, so that the znode does not expire during the recording.
const TTL_MS: i64 = 3_600_000;

/// The flags of create requests.
const PERSISTENT: i32 = 0;
const EPHEMERAL: i32 = 1;
const SEQUENTIAL: i32 = 2;
const CONTAINER: i32 = 4;
const TTL: i32 = 5;

/// Whether this version of ZooKeeper has containers and TTL znodes.
pub(crate) fn has_containers(version: &str) -> bool {
    !version.starts_with("3.4")
}

/// Fills a server. Returns two open sessions with ephemerals.
pub(crate) fn fill(address: SocketAddr, has_containers: bool) -> Result<Vec<Session>, Box<dyn Error>> {
    let mut one = Session::open(address, None)?;
    let mut other = Session::open(address, None)?;
    fill_data(&mut one)?;
    fill_children(&mut one)?;
    fill_acls(&mut one)?;
    fill_multis(&mut one, &mut other)?;
    if has_containers {
        one.write(&create(OpCode::CreateContainer, "/container", Some(b""), CONTAINER))?;
        one.write(&create(OpCode::Create, "/container/child", Some(b"x"), PERSISTENT))?;
        one.write(&create(OpCode::CreateContainer, "/container-unused", Some(b""), CONTAINER))?;
        one.write(&create(OpCode::CreateTtl, "/ttl", Some(b"for an hour"), TTL))?;
    }
    fill_sessions(address, &mut one, &mut other)?;
    // Enough txns for several snapshots.
    one.write(&create(OpCode::Create, "/counter", Some(b"0"), PERSISTENT))?;
    for count in 1..=60 {
        let text = count.to_string();
        other.write(&Request::SetData { path: "/counter".into(), data: Some(text.as_bytes()), version: count - 1 })?;
    }
    one.write(&create(OpCode::Create, "/last", Some(b"1"), PERSISTENT))?;
    // The last change. Tests remove it from the log.
    one.write(&Request::SetData { path: "/last".into(), data: Some(b"2"), version: 0 })?;
    Ok(vec![one, other])
}

fn fill_data(session: &mut Session) -> Result<(), Box<dyn Error>> {
    let large = vec![b'x'; 3_000];
    let all = [
        ("/data", Some(&b"hello"[..])),
        ("/data/empty", Some(b"")),
        ("/data/null", None),
        ("/data/large", Some(&large)),
    ];
    for (path, data) in all {
        session.write(&create(OpCode::Create, path, data, PERSISTENT))?;
    }
    for version in 0..3 {
        session.write(&Request::SetData { path: "/data/empty".into(), data: Some(b""), version })?;
    }
    session.write(&Request::SetData { path: "/".into(), data: Some(b"root"), version: -1 })?;
    session.write(&create(OpCode::Create, "/data/\u{fc}", Some(b"\xc3\xbc"), PERSISTENT))?;
    session.write(&create(OpCode::Create, "/data/\u{fc}/\u{6f22} \u{5b57}", Some(b""), PERSISTENT)).map(drop)
}

fn fill_children(session: &mut Session) -> Result<(), Box<dyn Error>> {
    session.write(&create(OpCode::Create, "/queue", Some(b""), PERSISTENT))?;
    for _ in 0..5 {
        session.write(&create(OpCode::Create, "/queue/job-", Some(b""), SEQUENTIAL))?;
    }
    for path in ["/queue/job-0000000000", "/queue/job-0000000003"] {
        session.write(&Request::Delete { path: path.into(), version: 0 })?;
    }
    // A znode that was deleted and created again.
    session.write(&create(OpCode::Create, "/again", Some(b"first"), PERSISTENT))?;
    session.write(&create(OpCode::Create, "/again/child", Some(b""), PERSISTENT))?;
    session.write(&Request::Delete { path: "/again/child".into(), version: -1 })?;
    session.write(&Request::Delete { path: "/again".into(), version: -1 })?;
    session.write(&create(OpCode::Create, "/again", Some(b"second"), PERSISTENT))?;
    // A quota, as ZooKeeper's command line sets it.
    session.write(&create(OpCode::Create, "/limited", Some(b"12345"), PERSISTENT))?;
    session.write(&create(OpCode::Create, "/zookeeper/quota/limited", Some(b""), PERSISTENT))?;
    let limits = Some(&b"count=10,bytes=1000"[..]);
    session.write(&create(OpCode::Create, "/zookeeper/quota/limited/zookeeper_limits", limits, PERSISTENT))?;
    let nothing = Some(&b"count=0,bytes=0"[..]);
    session.write(&create(OpCode::Create, "/zookeeper/quota/limited/zookeeper_stats", nothing, PERSISTENT))?;
    session.write(&create(OpCode::Create, "/limited/child", Some(b"678"), PERSISTENT)).map(drop)
}

fn fill_acls(session: &mut Session) -> Result<(), Box<dyn Error>> {
    let entry = |perms, scheme: &'static str, id: &'static str| Acl { perms, scheme: scheme.into(), id: id.into() };
    let digest = "user1:+owfoSBn/am19roBPzR1/MfCblE=";
    let acl = vec![entry(31, "digest", digest), entry(1, "world", "anyone")];
    let create_with_acl = |path: &'static str, acl| {
        let path = path.into();
        let data = Some(&b""[..]);
        Request::Create(Create { opcode: OpCode::Create, path, data, acl: Some(acl), flags: PERSISTENT, ttl_ms: 0 })
    };
    session.write(&create_with_acl("/acl", acl.clone()))?;
    session.write(&create_with_acl("/acl/same", acl))?;
    session.write(&create_with_acl("/acl/ip", vec![entry(3, "ip", "10.0.0.0/8")]))?;
    session.write(&create(OpCode::Create, "/acl/later", Some(b""), PERSISTENT))?;
    for version in 0..2 {
        let acl = Some(vec![entry(16 + version, "digest", digest)]);
        session.write(&Request::SetAcl { path: "/acl/later".into(), acl, version })?;
    }
    Ok(())
}

fn fill_multis(one: &mut Session, other: &mut Session) -> Result<(), Box<dyn Error>> {
    let multi = |last: &'static str| {
        Request::Multi(vec![
            create(OpCode::Create, "/multi", Some(b"1"), PERSISTENT),
            create(OpCode::Create, "/multi/a", Some(b"1"), PERSISTENT),
            Request::SetData { path: "/multi".into(), data: Some(b"2"), version: 0 },
            Request::Check { path: "/multi".into(), version: 1 },
            create(OpCode::Create, "/multi/b", Some(b"1"), PERSISTENT),
            Request::Delete { path: last.into(), version: -1 },
        ])
    };
    // ZooKeeper writes a failed multi to the log, too.
    one.send(&multi("/nothing"), |_| ())?;
    other.write(&multi("/multi/a"))?;
    // ZooKeeper also logs other failed writes.
    one.send(&create(OpCode::Create, "/multi", Some(b""), PERSISTENT), |_| ())?;
    one.send(&Request::Delete { path: "/nothing".into(), version: -1 }, |_| ())?;
    Ok(())
}

fn fill_sessions(address: SocketAddr, one: &mut Session, other: &mut Session) -> Result<(), Box<dyn Error>> {
    one.write(&create(OpCode::Create, "/members", Some(b""), PERSISTENT))?;
    let mut ended = Session::open(address, None)?;
    for (session, name) in [(&mut *one, "/members/one"), (other, "/members/other"), (&mut ended, "/members/ended")] {
        session.write(&create(OpCode::Create, name, Some(b"here"), EPHEMERAL))?;
    }
    one.write(&create(OpCode::Create, "/members/n-", None, EPHEMERAL | SEQUENTIAL))?;
    ended.close().map(drop)
}

fn create<'a>(opcode: OpCode, path: &'a str, data: Option<&'a [u8]>, flags: i32) -> Request<'a> {
    let open = Acl { perms: 31, scheme: "world".into(), id: "anyone".into() };
    Request::Create(Create { opcode, path: path.into(), data, acl: Some(vec![open]), flags, ttl_ms: TTL_MS })
}
