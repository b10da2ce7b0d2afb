//! Tests of the conversions: round trips, and the errors for invalid fields.

use bytes::Bytes;
use proptest::prelude::*;
use quorate_proto::v1;
use quorate_types::limits::{ACL_ENTRIES_MAX, HIGHEST_DATA_BYTES, MULTI_OPS_MAX};
use quorate_types::{
    Acl, AclEntry, ChangeKind, Child, Code, CreateMode, Error, Event, LocalOp, Op, Perms, Precondition, ReadOp, Reply,
    SessionId, Stat, TenantChange, TenantLimits, TenantName, TenantQuery, Update, WatchId, WatchOp, WriteOp, Zxid,
};

use super::*;
use crate::error::Idempotency;

/// Checks that a conversion was rejected because of `field`.
fn check_refused<T: std::fmt::Debug>(converted: Result<T, Refusal>, field: &str, code: Code) {
    let refusal = converted.unwrap_err();
    assert_eq!((refusal.field.as_ref(), refusal.error.code()), (field, code), "{refusal:?}");
    assert!(refusal.error.detail().starts_with(field), "{refusal:?}");
}

fn create_request(path: &str, mode: v1::CreateMode) -> v1::CreateRequest {
    v1::CreateRequest { path: path.into(), mode: mode.into(), ..Default::default() }
}

#[test]
fn distinguishes_null_from_empty_data() {
    let data = |data: Option<Bytes>| match create(v1::CreateRequest { path: "/a".into(), data, ..Default::default() }) {
        Ok(ParsedRequest { op: Op::Update(Update::Write(WriteOp::Create { data, .. })), .. }) => data,
        other => panic!("{other:?}"),
    };
    assert_eq!(data(None), None);
    assert_eq!(data(Some(Bytes::new())), Some(Bytes::new()));
}

#[test]
fn moves_data_without_copying() {
    let data = Bytes::from(vec![1; 100]);
    let request = v1::SetDataRequest { path: "/a".into(), data: Some(data.clone()), ..Default::default() };
    let Ok(ParsedRequest { op: Op::Update(Update::Write(WriteOp::SetData { data: Some(moved), .. })), .. }) =
        set_data(request)
    else {
        panic!("no data");
    };
    assert_eq!(moved.as_ptr(), data.as_ptr());
    let reply = Reply::Data { data: Some(moved), stat: Stat::default() };
    let response = response::get(reply, &ReplyContext::Plain, None).unwrap();
    assert_eq!(response.data.unwrap().as_ptr(), data.as_ptr());
}

#[test]
fn converts_all_create_modes() {
    let check = |mode: v1::CreateMode, ttl_ms, expected| {
        let converted = create(v1::CreateRequest { ttl_ms, ..create_request("/a", mode) }).unwrap();
        let Op::Update(Update::Write(WriteOp::Create { mode, .. })) = converted.op else { panic!("{converted:?}") };
        assert_eq!(mode, expected);
    };
    check(v1::CreateMode::Unspecified, 0, CreateMode::Persistent);
    check(v1::CreateMode::Persistent, 0, CreateMode::Persistent);
    check(v1::CreateMode::PersistentSequential, 0, CreateMode::PersistentSequential);
    check(v1::CreateMode::Ephemeral, 0, CreateMode::Ephemeral);
    check(v1::CreateMode::EphemeralSequential, 0, CreateMode::EphemeralSequential);
    check(v1::CreateMode::Container, 0, CreateMode::Container);
    check(v1::CreateMode::Ttl, 5, CreateMode::Ttl { ttl_ms: 5 });
    check(v1::CreateMode::TtlSequential, (1 << 40) - 1, CreateMode::TtlSequential { ttl_ms: (1 << 40) - 1 });
    let ttl = |mode, ttl_ms| create(v1::CreateRequest { ttl_ms, ..create_request("/a", mode) });
    check_refused(ttl(v1::CreateMode::Ttl, 0), "ttl_ms", Code::BadArguments);
    check_refused(ttl(v1::CreateMode::Ttl, 1 << 40), "ttl_ms", Code::BadArguments);
    check_refused(ttl(v1::CreateMode::Container, 1), "ttl_ms", Code::BadArguments);
    check_refused(
        create(v1::CreateRequest { path: "/a".into(), mode: 99, ..Default::default() }),
        "mode",
        Code::BadArguments,
    );
}

#[test]
fn only_sequential_paths_may_end_with_slash() {
    assert!(create(create_request("/q/", v1::CreateMode::PersistentSequential)).is_ok());
    check_refused(create(create_request("/q/", v1::CreateMode::Persistent)), "path", Code::InvalidPath);
    check_refused(create(create_request("", v1::CreateMode::PersistentSequential)), "path", Code::InvalidPath);
}

#[test]
fn missing_acl_is_open_or_inherited_and_empty_acl_is_not() {
    let acl = |acl: Option<v1::Acl>| {
        let converted = create(v1::CreateRequest { acl, ..create_request("/a", v1::CreateMode::Persistent) })?;
        let Op::Update(Update::Write(WriteOp::Create { acl, .. })) = converted.op else { panic!("{:?}", converted.op) };
        Ok(acl)
    };
    let inherit = quorate_types::SubtreeEntry::Default.with(Perms::ALL);
    assert_eq!(acl(None), Ok([Acl::OPEN.entries(), vec![inherit]].concat()));
    assert_eq!(acl(Some(v1::Acl { entries: vec![] })), Ok(vec![]));
    let entry = |perms, id: &str| v1::AclEntry { perms, scheme: "digest".into(), id: id.into() };
    let one = AclEntry { perms: Perms(3), scheme: "digest".into(), id: "u:h".into() };
    assert_eq!(acl(Some(v1::Acl { entries: vec![entry(3, "u:h")] })), Ok(vec![one]));
    check_refused(acl(Some(v1::Acl { entries: vec![entry(32, "u:h")] })), "acl", Code::InvalidAcl);
    check_refused(acl(Some(v1::Acl { entries: vec![entry(1, &"x".repeat(600))] })), "acl", Code::TooLarge);
    check_refused(acl(Some(v1::Acl { entries: vec![entry(1, "u:h"); ACL_ENTRIES_MAX + 1] })), "acl", Code::TooLarge);
    let none = v1::SetAclRequest { path: "/a".into(), ..Default::default() };
    check_refused(set_acl(none), "acl", Code::InvalidAcl);
}

#[test]
fn converts_preconditions() {
    use v1::set_data_request::Precondition as Wire;
    let check = |precondition, expected| {
        let request = v1::SetDataRequest { path: "/a".into(), precondition, ..Default::default() };
        let Op::Update(Update::Write(WriteOp::SetData { precondition, create, .. })) = set_data(request).unwrap().op
        else {
            panic!()
        };
        assert_eq!((precondition, create), (expected, None));
    };
    check(None, Precondition::None);
    check(Some(Wire::Version(0)), Precondition::Version(0));
    check(Some(Wire::Version(-7)), Precondition::Version(-7));
    check(Some(Wire::Mzxid(0)), Precondition::Mzxid(Zxid(0)));
    let acl = Some(v1::Acl::default());
    check_refused(
        set_data(v1::SetDataRequest { path: "/a".into(), acl, ..Default::default() }),
        "acl",
        Code::BadArguments,
    );
}

#[test]
fn recursive_delete_has_maximum_and_no_precondition() {
    use v1::delete_request::Precondition as Wire;
    let request = |recursive, recursive_max, precondition| v1::DeleteRequest {
        path: "/a".into(),
        recursive,
        recursive_max,
        precondition,
        options: None,
    };
    let max = |request| match delete(request).map(|parsed| parsed.op) {
        Ok(Op::Update(Update::DeleteTree { max, .. })) => max,
        other => panic!("{other:?}"),
    };
    assert_eq!(max(request(true, 0, None)), 10_000);
    assert_eq!(max(request(true, 7, None)), 7);
    check_refused(delete(request(true, 10_001, None)), "recursive_max", Code::BadArguments);
    check_refused(delete(request(true, 0, Some(Wire::Version(1)))), "precondition", Code::BadArguments);
    check_refused(delete(request(false, 7, None)), "recursive_max", Code::BadArguments);
}

#[test]
fn rejects_oversized_requests() {
    let data = Some(Bytes::from(vec![0; HIGHEST_DATA_BYTES + 1]));
    check_refused(
        set_data(v1::SetDataRequest { path: "/a".into(), data, ..Default::default() }),
        "data",
        Code::TooLarge,
    );
    let operations = vec![v1::MultiOperation { operation: None }; MULTI_OPS_MAX + 1];
    check_refused(multi(v1::MultiRequest { operations, options: None }), "operations", Code::TooLarge);
    let operations = vec![v1::ReadOperation { operation: None }; MULTI_OPS_MAX + 1];
    check_refused(multi_read(v1::MultiReadRequest { operations, options: None }), "operations", Code::TooLarge);
    let list = v1::ListChildrenRequest { path: "/a".into(), limit: 10_001, ..Default::default() };
    check_refused(list_children(list), "limit", Code::BadArguments);
}

#[test]
fn multi_error_names_the_operation() {
    use v1::multi_operation::Operation;
    let check = |operation: Option<Operation>, field: &str, code| {
        let good = Operation::Check(v1::CheckRequest { path: "/a".into(), precondition: None });
        let operations = vec![v1::MultiOperation { operation: Some(good) }, v1::MultiOperation { operation }];
        check_refused(multi(v1::MultiRequest { operations, options: None }), field, code);
    };
    let options = Some(v1::RequestOptions::default());
    let create = v1::CreateRequest { options, ..create_request("/a", v1::CreateMode::Persistent) };
    check(Some(Operation::Create(create)), "operations[1].create.options", Code::BadArguments);
    let delete = v1::DeleteRequest { path: "/a".into(), recursive: true, ..Default::default() };
    check(Some(Operation::Delete(delete)), "operations[1].delete.recursive", Code::BadArguments);
    let set = v1::SetDataRequest { path: "a".into(), ..Default::default() };
    check(Some(Operation::SetData(set)), "operations[1].set_data.path", Code::InvalidPath);
    let not_exists = Some(v1::check_request::Precondition::NotExists(false));
    let guard = v1::CheckRequest { path: "/a".into(), precondition: not_exists };
    check(Some(Operation::Check(guard)), "operations[1].check.not_exists", Code::BadArguments);
    check(None, "operations[1].operation", Code::BadArguments);

    let get = v1::GetRequest { path: "/a".into(), options: Some(v1::RequestOptions::default()) };
    let operations = vec![v1::ReadOperation { operation: Some(v1::read_operation::Operation::Get(get)) }];
    let read = v1::MultiReadRequest { operations, options: None };
    check_refused(multi_read(read), "operations[0].get.options", Code::BadArguments);
}

#[test]
fn converts_watch_start() {
    let request = |request: v1::WatchCreate| v1::WatchCreate { path: "/a".into(), ..request };
    let start = |start_zxid, start_index| {
        let parsed = create_watch(request(v1::WatchCreate { start_zxid, start_index, ..Default::default() }))?;
        let Op::Local(LocalOp::Watch(WatchOp::Create(watch))) = parsed.op else { panic!("{parsed:?}") };
        Ok(watch.start.map(|resume| (resume.zxid.0, resume.index)))
    };
    assert_eq!(start(None, None), Ok(None));
    assert_eq!(start(Some(5), None), Ok(Some((5, u32::MAX))));
    assert_eq!(start(Some(0), Some(0)), Ok(Some((0, 0))));
    check_refused(start(None, Some(1)), "start_index", Code::BadArguments);
    let wrong = |create, field| check_refused(create_watch(request(create)), field, Code::BadArguments);
    wrong(v1::WatchCreate { start_zxid: Some(5), send_initial: true, ..Default::default() }, "send_initial");
    wrong(v1::WatchCreate { kind: 9, ..Default::default() }, "kind");
    wrong(v1::WatchCreate { exclude: vec![0], ..Default::default() }, "exclude");
    wrong(v1::WatchCreate { progress_interval_ms: 99, ..Default::default() }, "progress_interval_ms");
}

#[test]
fn callers_of_a_tenant_need_not_name_it() {
    let shop = TenantName::new("shop").unwrap();
    let query = |name: &str, own| match get_tenant(v1::GetTenantRequest { name: name.into() }, own) {
        Ok(ParsedRequest { op: Op::Local(LocalOp::Tenants(query)), .. }) => query,
        other => panic!("{other:?}"),
    };
    assert_eq!(query("", Some(&shop)), TenantQuery::Own);
    assert_eq!(query("shop", Some(&shop)), TenantQuery::Own);
    assert_eq!(query("shop", None), TenantQuery::One(shop.clone()));

    let revoke = |tenant: &str, subject: &str, own| {
        let request = v1::RevokeTokensRequest { tenant: tenant.into(), subject: subject.into() };
        revoke_tokens(request, own).map(|parsed| parsed.op)
    };
    let op = |tenant, subject: Option<&str>| {
        Op::from(Update::Tenant(TenantChange::Revoke { tenant, subject: subject.map(str::to_owned), issued_s: None }))
    };
    assert_eq!(revoke("", "local/me", Some(&shop)), Ok(op(Some(shop.clone()), Some("local/me"))));
    assert_eq!(revoke("", "local/me", None), Ok(op(None, Some("local/me"))));
    check_refused(revoke("", "me", None), "subject", Code::BadArguments);
    check_refused(revoke("", &"/".repeat(600), None), "subject", Code::TooLarge);
    check_refused(revoke("Shop", "", None), "tenant", Code::BadArguments);
    assert_eq!(revoke("shop", "", None), Ok(op(Some(shop.clone()), None)));
}

#[test]
fn tenant_has_default_limits_or_exactly_the_given_ones() {
    let limits = |limits| {
        let request = v1::CreateTenantRequest { name: "shop".into(), limits, adopt: false };
        create_tenant(request).map(|(_, change)| match change {
            TenantChange::Create { limits, .. } => *limits,
            other => panic!("{other:?}"),
        })
    };
    assert_eq!(limits(None), Ok(TenantLimits::default()));
    assert_eq!(limits(Some(v1::TenantLimits::default())).unwrap().sessions, None);
    let rate = |request_rate| Some(v1::TenantLimits { request_rate, ..Default::default() });
    assert_eq!(limits(rate(Some(1))).unwrap().request_rate, Some(1));
    check_refused(limits(rate(Some(0))), "limits.request_rate", Code::BadArguments);
    let page = v1::ListTenantsRequest { after: String::new(), limit: 1_001 };
    check_refused(list_tenants(page), "limit", Code::BadArguments);
}

#[test]
fn rejects_reply_of_wrong_type() {
    assert_eq!(response::get(Reply::Synced, &ReplyContext::Plain, None), None);
    assert_eq!(response::multi(Reply::Multi(vec![]), &ReplyContext::Multi([true].into()), None), None);
    let unexpected = channel_result(Ok(Reply::WatchDone), &ReplyContext::Plain, Idempotency::Read);
    assert!(
        matches!(unexpected, v1::channel_reply::Result::Error(error) if error.reason() == v1::ErrorReason::Internal)
    );
}

#[test]
fn failed_multi_is_not_committed() {
    use v1::multi_result::Result as Outcome;
    let responses = vec![Err(Error::new(Code::NotApplied, "")), Err(Error::at(Code::NoNode, "/b", "none"))];
    let response = response::multi(Reply::Multi(responses), &ReplyContext::Multi([true, false].into()), None).unwrap();
    assert!(!response.committed);
    let reasons = response.results.into_iter().map(|result| match result.result {
        Some(Outcome::Error(error)) => error.reason(),
        other => panic!("{other:?}"),
    });
    assert_eq!(reasons.collect::<Vec<_>>(), [v1::ErrorReason::NotApplied, v1::ErrorReason::NoNode]);
}

#[test]
fn child_data_is_optional() {
    let child = |data| Child { name: "a".into(), stat: None, data };
    let children = vec![child(None), child(Some(None)), child(Some(Some(Bytes::new())))];
    let reply = Reply::Children { children, stat: Stat::default(), more: true };
    let page = response::list_children(reply, &ReplyContext::Plain, None).unwrap();
    let data: Vec<_> = page.children.into_iter().map(|child| child.data).collect();
    assert_eq!((data, page.more), (vec![None, None, Some(Bytes::new())], true));
}

prop_compose! {
    fn any_stat()(numbers in any::<[u64; 4]>(), times in any::<[i64; 2]>(), versions in any::<[i32; 3]>(),
                  sizes in any::<[u32; 2]>()) -> Stat {
        Stat {
            czxid: Zxid(numbers[0]),
            mzxid: Zxid(numbers[1]),
            pzxid: Zxid(numbers[2]),
            ctime_ms: times[0],
            mtime_ms: times[1],
            version: versions[0],
            cversion: versions[1],
            aversion: versions[2],
            ephemeral_owner: SessionId(numbers[3]),
            data_length: sizes[0],
            num_children: sizes[1],
        }
    }
}

/// The inverse of `wire_stat`, which only clients need.
fn stat_from_wire(stat: &v1::Stat) -> Stat {
    Stat {
        czxid: Zxid(stat.czxid),
        mzxid: Zxid(stat.mzxid),
        pzxid: Zxid(stat.pzxid),
        ctime_ms: stat.ctime_ms,
        mtime_ms: stat.mtime_ms,
        version: stat.version,
        cversion: stat.cversion,
        aversion: stat.aversion,
        ephemeral_owner: SessionId(stat.ephemeral_owner),
        data_length: stat.data_length,
        num_children: stat.num_children,
    }
}

proptest! {
    #[test]
    fn stats_round_trip(original in any_stat()) {
        prop_assert_eq!(stat_from_wire(&wire_stat(&original)), original);
    }

    #[test]
    fn acls_round_trip(entries in proptest::collection::vec((0u32..32, "[a-z]{1,8}", ".{0,20}"), 0..8)) {
        let entries: Vec<_> =
            entries.into_iter().map(|(perms, scheme, id)| AclEntry { perms: Perms(perms), scheme, id }).collect();
        prop_assert_eq!(acl_entries(wire_acl(entries.clone())), Ok(entries));
    }

    #[test]
    fn events_round_trip(original_stat in any_stat(), zxid in any::<u64>(), index in any::<u32>(), kind in 0usize..3,
                           path in "(/[a-z]{1,5}){1,4}", data in any::<Option<Vec<u8>>>()) {
        let kinds = [ChangeKind::Created, ChangeKind::Deleted, ChangeKind::DataChanged];
        let types = [v1::EventType::Created, v1::EventType::Deleted, v1::EventType::Changed];
        let data = data.map(Bytes::from);
        let event = Event {
            kind: kinds[kind],
            zxid: Zxid(zxid),
            index,
            path: path.clone(),
            stat: original_stat,
            data: data.clone(),
            previous_data: data.clone(),
        };
        let item = watch_item(None, &[WatchId(zxid)], quorate_replica::WatchItem::Events([event].into()));
        prop_assert_eq!(&item.watch_ids, &[zxid]);
        let Some(v1::watch_item::Item::Events(events)) = item.item else { panic!("no events") };
        let [event] = &events.events[..] else { panic!("not one event") };
        prop_assert_eq!((event.zxid, event.index, event.r#type()), (zxid, index, types[kind]));
        prop_assert_eq!((&event.path, &event.data, &event.previous_data), (&path, &data, &data));
        prop_assert_eq!(stat_from_wire(event.stat.as_ref().unwrap()), original_stat);
    }

    #[test]
    fn accepts_the_same_paths_as_the_replica(path in "/?([a-z.]{0,3}/?){0,4}") {
        let converted = get(v1::GetRequest { path: path.clone(), options: None });
        match Path::new(path.clone()) {
            Ok(path) => {
                let expected = LocalOp::Read { op: ReadOp::Get { path }, watch: false };
                prop_assert_eq!(converted.unwrap().op, expected.into());
            }
            Err(error) => {
                let refusal = converted.unwrap_err();
                prop_assert_eq!(refusal.error.code(), Code::InvalidPath);
                prop_assert_eq!(refusal.error.detail(), format!("path: {error}"));
            }
        }
    }
}
