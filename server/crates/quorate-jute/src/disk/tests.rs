//! Tests of the decoders with files as ZooKeeper writes them: in pieces of any size, truncated, and damaged.

use alloc::string::String;
use alloc::vec::Vec;
use std::format;

use bytes::{BufMut, BytesMut};
use proptest::prelude::*;
use quorate_types::zookeeper::owner;
use quorate_types::{AclEntry, NodeKind, Perms, SessionId, Zxid};
use simd_adler32::adler32;

use super::*;
use crate::writer::Put;
use crate::{Acl, DecodeError, OpCode, Text};

/// The first snapshot of a new ZooKeeper 3.9.5.
const FIRST_SNAPSHOT: &[u8] = include_bytes!("tests/snapshot.0");

const SESSION: u64 = 0x0100_0d00_0000_0001;

/// Decodes a snapshot in pieces of `size`.
fn decode_snapshot(file: &[u8], size: usize) -> Result<Vec<String>, Damage> {
    let mut decoder = SnapshotDecoder::new();
    let mut parts = Vec::new();
    for piece in file.chunks(size) {
        decoder.push(piece);
        while let Some(part) = decoder.next()? {
            parts.push(format!("{part:?}"));
        }
    }
    decoder.finish().map(|()| parts)
}

/// Decodes a log in pieces of `size`. Also returns the offset of an incomplete last record.
fn decode_log(file: &[u8], size: usize) -> Result<(Vec<String>, Option<u64>), Damage> {
    let mut decoder = LogDecoder::new();
    let mut records = Vec::new();
    for piece in file.chunks(size) {
        decoder.push(piece);
        while let Some(record) = decoder.next()? {
            records.push(format!("{record:?}"));
        }
    }
    Ok((records, decoder.torn()))
}

fn put_header(out: &mut BytesMut, magic: &[u8]) {
    out.put_slice(magic);
    out.put_i32(2);
    out.put_i64(-1);
}

fn put_seal(out: &mut BytesMut) {
    let checksum = adler32(&&out[..]);
    out.put_i64(checksum.into());
    out.put_text("/".into());
}

fn put_znode(out: &mut BytesMut, path: &str, data: Option<&[u8]>, owner: u64) {
    out.put_text(path.into());
    out.put_buffer(data);
    out.put_i64(1);
    // `czxid`, `mzxid`, `ctime`, `mtime`.
    for number in [1, 2, 3, 4] {
        out.put_u64(number);
    }
    // `version`, `creations`, `aversion`.
    for number in [5, 6, 7] {
        out.put_i32(number);
    }
    out.put_u64(owner);
    // `pzxid`.
    out.put_u64(8);
}

const OPEN_ACL: Acl<'static> = Acl { perms: 31, scheme: Text(Some(b"world")), id: Text(Some(b"anyone")) };

/// A snapshot with all parts, and the offsets at which the files of earlier versions end.
fn sample_snapshot() -> (Vec<u8>, [usize; 2]) {
    let out = &mut BytesMut::new();
    put_header(out, b"ZKSN");
    out.put_i32(2);
    for (session, timeout_ms) in [(SESSION, 30_000), (2, 4_000)] {
        out.put_u64(session);
        out.put_i32(timeout_ms);
    }
    out.put_i32(1);
    out.put_i64(1);
    Acl::encode_all(Some(&[OPEN_ACL, OPEN_ACL]), out);
    put_znode(out, "", Some(b""), 0);
    put_znode(out, "/a", None, owner::CONTAINER);
    put_znode(out, "/a/b", Some(b"data"), SESSION);
    out.put_text("/".into());
    put_seal(out);
    let without_digest = out.len();
    out.put_u64(0x99);
    out.put_i32(2);
    out.put_u64(0xd1e5);
    put_seal(out);
    let without_zxid = out.len();
    out.put_u64(0xa0);
    put_seal(out);
    (out.to_vec(), [without_digest, without_zxid])
}

#[test]
fn snapshot_is_decoded_in_pieces_of_any_size() {
    let (file, ends) = sample_snapshot();
    let parts = decode_snapshot(&file, file.len()).unwrap();
    assert_eq!(parts.len(), 8);
    assert_eq!(parts[1], "Session { id: 2, timeout_ms: 4000 }");
    assert!(parts[4].starts_with("Znode(StoredZnode { path: \"/a\", data: None, acl: 1,"), "{}", parts[4]);
    assert_eq!(parts[7], "Applied((0,160))");
    for size in [1, 2, 3, 7, 50] {
        assert_eq!(decode_snapshot(&file, size).as_ref(), Ok(&parts));
    }
    // The files of later versions may have more parts, and those of earlier versions have fewer. If ZooKeeper's digests
    // are disabled, only the digest is missing.
    assert_eq!(decode_snapshot(&[&file[..], b"more"].concat(), 5), Ok(parts.clone()));
    assert_eq!(decode_snapshot(&file[..ends[0]], 9).as_deref(), Ok(&parts[..6]));
    assert_eq!(decode_snapshot(&file[..ends[1]], 9).as_deref(), Ok(&parts[..7]));
    let mut out = BytesMut::from(&file[..ends[0]]);
    out.put_u64(0xa0);
    put_seal(&mut out);
    let without_digest = [&parts[..6], &parts[7..]].concat();
    assert_eq!(decode_snapshot(&out, 9), Ok(without_digest));
    for end in (0..file.len()).filter(|end| !ends.contains(end)) {
        assert_eq!(
            decode_snapshot(&file[..end], 1000).map_err(|damage| damage.kind),
            Err(DamageKind::Incomplete),
            "{end}"
        );
    }
}

#[test]
fn encoder_writes_what_zookeeper_writes() {
    let (file, [end, _]) = sample_snapshot();
    let anyone = AclEntry { perms: Perms::ALL, scheme: "world".into(), id: "anyone".into() };
    let acl = [anyone.clone(), anyone];
    let mut encoder = SnapshotEncoder::new(&[(SessionId(SESSION), 30_000), (SessionId(2), 4_000)], &[&acl]);
    let mut decoder = SnapshotDecoder::new();
    let mut written = Vec::new();
    decoder.push(&file);
    while let Some(part) = decoder.next().unwrap() {
        if let SnapshotPart::Znode(znode) = part {
            encoder.put_znode(&znode);
            written.extend(encoder.take());
        }
    }
    written.extend(encoder.finish());
    assert_eq!(written, file[..end]);
}

#[test]
fn first_snapshot_of_new_zookeeper_is_decoded() {
    let parts = decode_snapshot(FIRST_SNAPSHOT, 100).unwrap();
    let paths: Vec<&str> = parts.iter().filter_map(|part| part.split("path: ").nth(1)?.split(',').next()).collect();
    assert_eq!(paths, ["\"\"", "\"/zookeeper\"", "\"/zookeeper/config\"", "\"/zookeeper/quota\""]);
    // A change is detected everywhere except in the five bytes after the last checksum.
    for at in 0..FIRST_SNAPSHOT.len() - 5 {
        let mut damaged = Vec::from(FIRST_SNAPSHOT);
        damaged[at] ^= 1;
        assert!(decode_snapshot(&damaged, 100).is_err(), "byte {at}");
    }
}

/// Encodes a record of the log.
fn encode_record(zxid: u64, kind: i32, body: &[u8]) -> Vec<u8> {
    let mut entry = BytesMut::new();
    entry.put_u64(SESSION);
    entry.put_i32(1);
    entry.put_u64(zxid);
    entry.put_i64(1000);
    entry.put_i32(kind);
    entry.put_slice(body);
    let mut out = BytesMut::new();
    out.put_i64(adler32(&&entry[..]).into());
    out.put_buffer(Some(&entry));
    out.put_u8(b'B');
    out.to_vec()
}

fn encode(put: impl FnOnce(&mut BytesMut)) -> Vec<u8> {
    let mut out = BytesMut::new();
    put(&mut out);
    out.to_vec()
}

fn encode_create(path: &str, rest: impl FnOnce(&mut BytesMut)) -> Vec<u8> {
    encode(|out| {
        out.put_text(path.into());
        out.put_buffer(Some(b"x"));
        Acl::encode_all(Some(&[OPEN_ACL]), out);
        rest(out);
    })
}

/// Decodes a log with one record, and passes the result to `check`.
fn decode_txn(kind: i32, body: &[u8], check: impl FnOnce(Result<LogRecord<'_>, DamageKind>)) {
    let mut decoder = LogDecoder::new();
    decoder.push(&[&b"ZKLG\0\0\0\x02\0\0\0\0\0\0\0\0"[..], &encode_record(7, kind, body)].concat());
    check(decoder.next().map(Option::unwrap).map_err(|damage| damage.kind));
}

#[test]
fn txns_of_every_version_are_decoded() {
    // `kind` is the type of the txn: the number of an `OpCode`, or -1, -10 or 20.
    let check = |kind, body: &[u8], expected: Txn<'_>| {
        decode_txn(kind, body, |record| {
            let record = record.unwrap();
            assert_eq!((record.session, record.zxid, record.time_ms), (SessionId(SESSION), Zxid(7), 1000));
            assert_eq!((record.txn, record.digest), (expected.clone(), None));
        });
        let digest = TreeDigest { version: 2, value: 0xd1e5 };
        decode_txn(kind, &[body, &2i32.to_be_bytes(), &0xd1e5u64.to_be_bytes()].concat(), |record| {
            let record = record.unwrap();
            assert_eq!((record.txn, record.digest), (expected, Some(digest)));
        });
    };
    let create = |owner, parent_creations| {
        let path = "/a".into();
        let data = Some(&b"x"[..]);
        let acl = Some(Vec::from([OPEN_ACL]));
        Txn::Create(Created { path, data, acl, owner, parent_creations })
    };
    let number = |number: i32| number.to_be_bytes();
    let persistent = encode_create("/a", |out| out.put_slice(&[0, 0, 0, 0, 9]));
    check(1, &persistent, create(0, Some(9)));
    check(15, &encode_create("/a", |out| out.put_slice(&[1, 0, 0, 0, 9])), create(SESSION, Some(9)));
    check(19, &encode_create("/a", |out| out.put_i32(9)), create(owner::CONTAINER, Some(9)));
    let ttl = encode_create("/a", |out| out.put_slice(&[0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 50]));
    check(21, &ttl, create(owner::TTL | 50, Some(9)));
    let path = encode(|out| out.put_text("/a".into()));
    check(2, &path, Txn::Delete { path: "/a".into() });
    check(20, &path, Txn::Delete { path: "/a".into() });
    let path_null_version = [&path[..], &number(-1), &number(3)].concat();
    check(5, &path_null_version, Txn::SetData { path: "/a".into(), data: None, version: 3 });
    check(16, &path_null_version, Txn::SetData { path: "/a".into(), data: None, version: 3 });
    check(7, &path_null_version, Txn::SetAcl { path: "/a".into(), acl: None, aversion: 3 });
    check(13, &[&path[..], &number(3)].concat(), Txn::Check);
    check(-1, &number(-110), Txn::Error);
    check(-10, &number(4000), Txn::OpenSession { timeout_ms: 4000 });
    check(-11, &[], Txn::CloseSession { paths: Vec::new() });
    check(-11, &[&number(1)[..], &path].concat(), Txn::CloseSession { paths: Vec::from(["/a".into()]) });
    let multi = encode(|out| {
        out.put_i32(2);
        for (kind, operation) in [(1, &persistent), (2, &path)] {
            out.put_i32(kind);
            out.put_buffer(Some(operation));
        }
    });
    check(14, &multi, Txn::Multi(Vec::from([create(0, Some(9)), Txn::Delete { path: "/a".into() }])));

    // Early versions do not store the number of children created under the parent.
    decode_txn(1, &encode_create("/a", |out| out.put_u8(0)), |record| assert_eq!(record.unwrap().txn, create(0, None)));
    decode_txn(99, &path, |record| assert_eq!(record, Err(DamageKind::Record(DecodeError::Operation(99)))));
    decode_txn(2, &path[..5], |record| assert_eq!(record, Err(DamageKind::Record(DecodeError::Truncated))));
    // A multi cannot contain multis, at any depth.
    let deep = encode(|out| {
        for left in (0..100_000).rev() {
            [1, 14, 12 * left].into_iter().for_each(|number| out.put_i32(number));
        }
    });
    decode_txn(14, &deep, |record| assert_eq!(record, Err(DamageKind::Record(DecodeError::Operation(14)))));
}

#[test]
fn log_ends_with_zeros_or_torn_record() {
    let header = encode(|out| put_header(out, b"ZKLG"));
    let records = [encode_record(1, -10, &[0, 0, 1, 0]), encode_record(2, -1, &[0; 4]), encode_record(3, -11, &[])];
    let file = [&header[..], &records.concat()].concat();
    let whole = decode_log(&file, 1000).unwrap();
    assert_eq!((whole.0.len(), whole.1), (3, None));
    for size in [1, 10, 33] {
        assert_eq!(decode_log(&[&file[..], &[0; 100]].concat(), size), Ok(whole.clone()));
    }
    let last = file.len() - records[2].len();
    for end in last + 1..file.len() {
        let truncated = (whole.0[..2].to_vec(), Some(last as u64));
        assert_eq!(decode_log(&file[..end], 7), Ok(truncated.clone()));
        // The file was filled with zeros before the record was written.
        let filled = [&file[..end], &[0; 200]].concat();
        assert_eq!(decode_log(&filled, 7).unwrap().0, truncated.0);
    }
    let mut damaged = file.clone();
    damaged[last + 20] ^= 1;
    assert_eq!(decode_log(&damaged, 7), Err(Damage { offset: last as u64, kind: DamageKind::Checksum }));
    // The end mark of the second record. A crash would have left a zero there.
    let mut damaged = file.clone();
    damaged[last - 1] ^= 1;
    let second = last - records[1].len();
    assert_eq!(decode_log(&damaged, 7), Err(Damage { offset: second as u64, kind: DamageKind::EndMark }));
    assert_eq!(decode_log(&[], 1), Ok((Vec::new(), None)));
    assert_eq!(decode_log(&header, 1), Ok((Vec::new(), None)));
    assert_eq!(decode_log(FIRST_SNAPSHOT, 1), Err(Damage { offset: 0, kind: DamageKind::Header }));
}

#[test]
fn owner_encodes_znode_kind() {
    assert_eq!(owner::kind(0), NodeKind::Persistent);
    assert_eq!(owner::kind(owner::CONTAINER), NodeKind::Container);
    assert_eq!(owner::kind(owner::TTL | 50), NodeKind::Ttl { ttl_ms: 50 });
    assert_eq!(owner::kind(0x8000_0000_0000_0032), NodeKind::Ttl { ttl_ms: 50 });
    for session in [1, SESSION, 0x8012_3456_7890_0001, 0xfe00_0000_0000_0001, 0xff00_0100_0000_0001] {
        assert_eq!(owner::kind(session), NodeKind::Ephemeral(SessionId(session)));
    }
}

/// Changes a few bytes of a file, so that most of it stays valid, and truncates about every second file.
fn any_damaged(file: Vec<u8>) -> impl Strategy<Value = Vec<u8>> {
    let byte = prop_oneof![any::<u8>(), Just(0), Just(0xff), Just(0x7f)];
    let changes = proptest::collection::vec((0..file.len(), byte), 0..4);
    (changes, 0..=file.len()).prop_map(move |(changes, end)| {
        let mut file = file.clone();
        changes.into_iter().for_each(|(at, byte)| file[at] = byte);
        file.truncate(end.max(end % 2 * file.len()));
        file
    })
}

fn any_log() -> impl Strategy<Value = Vec<u8>> {
    let kinds = OpCode::ALL.map(OpCode::number).into_iter().chain([-1, -10, 20]).collect::<Vec<_>>();
    let records = proptest::collection::vec((proptest::sample::select(kinds), any::<Vec<u8>>()), 0..5);
    records.prop_map(|records| {
        let header = encode(|out| put_header(out, b"ZKLG"));
        records.into_iter().fold(header, |file, (kind, body)| [file, encode_record(1, kind, &body)].concat())
    })
}

proptest! {
    #[test]
    fn damaged_files_never_panic(file in any_damaged(sample_snapshot().0), log_file in any_log(), size in 1usize..300) {
        prop_assert_eq!(decode_snapshot(&file, size), decode_snapshot(&file, 10_000));
        let _ = decode_log(&file, size);
        prop_assert_eq!(decode_log(&log_file, size), decode_log(&log_file, 100_000));
        let _ = decode_snapshot(&log_file, size);
    }

    #[test]
    fn arbitrary_records_never_panic(bytes: Vec<u8>) {
        let _ = LogRecord::decode(&bytes);
    }
}
