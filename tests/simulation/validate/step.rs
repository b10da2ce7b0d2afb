//! `Step`: one step of a random history. Steps name znodes, sessions and zxids by small numbers, which are resolved
//! when the step runs (the third newest session, the current mzxid). So a history stays meaningful while proptest
//! shrinks it.

use bytes::Bytes;
use proptest::prelude::*;
use quorate_types::{AclEntry, Caller, CreateMode, Identity, Perms};

/// Ids of the scheme `digest` for `alice:secret` and `bob:secret`.
pub(super) const ALICE: &str = "alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E=";
const BOB: &str = "bob:fyVmFCwVbTJYrznoSu1koqYEYF0=";

/// Subject of Alice's certificate.
const ALICE_SUBJECT: &str = "CN=alice,O=guild";

#[derive(Clone, Debug)]
pub(super) enum Step {
    /// An update. Session 0 is none, 1 the newest, 2 the second newest.
    Write { session: u8, user: User, id: Option<SmallRequestId>, op: UpdateStep },
    /// Repeats an earlier request that had an id. For 0, this is the last such request.
    Repeat { back: u8 },
    /// A read of the applied state.
    Read { session: u8, user: User, op: ReadStep },
    /// Opens a session, and requests this timeout.
    Open { timeout_ms: u32 },
    /// Closes a session, numbered as in `Write`.
    Close { session: u8 },
    /// Applies this number of pending txns.
    Apply { count: u8 },
    /// Moves the wall clock forward or back.
    Clock { by_ms: i64 },
}

#[derive(Clone, Copy, Debug)]
pub(super) enum User {
    Anonymous,
    /// Has the identity of a password and of a certificate.
    Alice,
    /// Has the identity of a password and of an address.
    Bob,
    Super,
}

/// A request id of small numbers, so that random requests often have the same id.
#[derive(Clone, Copy, Debug)]
pub(super) struct SmallRequestId {
    pub(super) client: u8,
    pub(super) sequence: u8,
    pub(super) acknowledged_through: u8,
}

#[derive(Clone, Debug)]
pub(super) enum UpdateStep {
    Single(WriteStep),
    Multi(Vec<WriteStep>),
    DeleteTree { path: PathRef, max: u32 },
}

#[derive(Clone, Debug)]
pub(super) enum WriteStep {
    /// With `prefix`, a sequential znode is created below `path`, and its name consists of digits only.
    Create {
        path: PathRef,
        data: Option<Bytes>,
        acl: TestAcl,
        mode: CreateMode,
        parents: bool,
        prefix: bool,
    },
    Delete {
        path: PathRef,
        condition: Condition,
    },
    SetData {
        path: PathRef,
        data: Option<Bytes>,
        condition: Condition,
        create: Option<TestAcl>,
    },
    SetAcl {
        path: PathRef,
        acl: TestAcl,
        condition: Condition,
    },
    Check {
        path: PathRef,
        condition: Condition,
        not_exists: bool,
    },
    /// Sets a quota for `top`. Without `limits`, writes the znode that shows its usage.
    Quota {
        top: PathRef,
        limits: Option<&'static str>,
    },
}

#[derive(Clone, Debug)]
pub(super) enum ReadStep {
    Get(PathRef),
    Exists(PathRef),
    Children { path: PathRef, after: Option<PathRef>, limit: u32, with_stat: bool, with_data: bool },
    ChildNames(PathRef),
    GetAcl(PathRef),
    Access(PathRef),
    Ephemerals(PathRef),
    Count(PathRef),
}

#[derive(Clone, Debug)]
pub(super) enum PathRef {
    /// The names on the way from the root. Empty for the root.
    Components(Vec<&'static str>),
    /// Index in the sorted list of existing znodes, modulo its length. This covers sequential znodes.
    Existing(u8),
    /// Index in the list of znodes that always exist.
    Reserved(u8),
}

/// A precondition. The values of the znode are read when the request is sent.
#[derive(Clone, Copy, Debug)]
pub(super) enum Condition {
    None,
    Version(i32),
    CurrentVersion,
    CurrentMzxid,
    /// The next zxid minus this number.
    RecentZxid(u8),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum TestAcl {
    Open,
    ReadOnly,
    /// All permissions except the one with this bit, for `world:anyone`.
    Without(u32),
    AliceOnly,
    Auth,
    /// `world:anyone` may read, authenticated callers have all permissions, and one entry is duplicated.
    Mixed,
    /// `world:anyone` may read, Bob has all permissions.
    BobAdmin,
    /// All permissions for Bob's network and Alice's certificate.
    NetworkAndCertificate,
    /// What a create without an ACL becomes.
    Default,
    /// The same for the contender of a lock.
    DefaultToRead,
    /// What the open ACL of a ZooKeeper client becomes.
    OpenUnlessProtected,
    /// Protects a subtree, in which `world:anyone` lacks the permission with this bit, if there is one.
    Protected(u32),
    /// Protects a subtree for Alice, and leaves its descendants unchanged.
    OnlyTop,
    Empty,
    UnknownScheme,
    SuperScheme,
    BadDigest,
    BadWorld,
    BadAddress,
}

impl User {
    pub(super) fn caller(self) -> Caller {
        let identity = |scheme: &str, id: &str| Identity { scheme: scheme.into(), id: id.into() };
        let identities = match self {
            User::Anonymous => vec![],
            User::Alice => vec![identity("digest", ALICE), identity("x509", ALICE_SUBJECT)],
            User::Bob => vec![identity("ip", "10.1.2.3"), identity("digest", BOB)],
            User::Super => vec![identity("super", "")],
        };
        Caller::new(identities)
    }
}

impl TestAcl {
    pub(super) fn entries(self) -> Vec<AclEntry> {
        let entry = |perms, scheme: &str, id: &str| AclEntry { perms, scheme: scheme.into(), id: id.into() };
        match self {
            TestAcl::Open => vec![entry(Perms::ALL, "world", "anyone")],
            TestAcl::ReadOnly => vec![entry(Perms::READ, "world", "anyone")],
            TestAcl::Without(bit) => vec![entry(Perms(Perms::ALL.0 & !(1 << bit)), "world", "anyone")],
            TestAcl::AliceOnly => vec![entry(Perms::ALL, "digest", ALICE)],
            TestAcl::Auth => vec![entry(Perms::ALL, "auth", "ignored")],
            TestAcl::Mixed => {
                let world = entry(Perms::READ, "world", "anyone");
                vec![world.clone(), entry(Perms::ALL, "auth", ""), world]
            }
            TestAcl::BobAdmin => vec![entry(Perms::ALL, "digest", BOB), entry(Perms::READ, "world", "anyone")],
            TestAcl::NetworkAndCertificate => {
                vec![entry(Perms::ALL, "ip", "10.1.0.0/16"), entry(Perms::ALL, "x509", ALICE_SUBJECT)]
            }
            TestAcl::Default => vec![entry(Perms::ALL, "world", "anyone"), entry(Perms::ALL, "subtree", "default")],
            TestAcl::OpenUnlessProtected => {
                vec![entry(Perms::ALL, "world", "anyone"), entry(Perms::ALL, "subtree", "inherit")]
            }
            TestAcl::DefaultToRead => {
                vec![entry(Perms::READ, "world", "anyone"), entry(Perms::READ, "subtree", "default")]
            }
            TestAcl::Protected(bit) => {
                let owner = [entry(Perms::ALL, "digest", ALICE), entry(Perms(0), "subtree", "protected")];
                [TestAcl::Without(bit).entries(), owner.to_vec()].concat()
            }
            TestAcl::OnlyTop => {
                [TestAcl::Protected(5).entries(), vec![entry(Perms(0), "subtree", "unchanged")]].concat()
            }
            TestAcl::Empty => vec![],
            TestAcl::UnknownScheme => vec![entry(Perms::ALL, "guild", "smiths")],
            TestAcl::SuperScheme => vec![entry(Perms::ALL, "super", "")],
            TestAcl::BadDigest => vec![entry(Perms::ALL, "digest", "no-colon")],
            TestAcl::BadWorld => vec![entry(Perms::ALL, "world", "someone")],
            TestAcl::BadAddress => vec![entry(Perms::ALL, "ip", "localhost")],
        }
    }
}

pub(super) fn any_step() -> impl Strategy<Value = Step> {
    let session = 0..4_u8;
    prop_oneof![
        24 => (session.clone(), any_user(), prop::option::weighted(0.2, any_request_id()), any_update())
            .prop_map(|(session, user, id, op)| Step::Write { session, user, id, op }),
        2 => (0..4_u8).prop_map(|back| Step::Repeat { back }),
        8 => (session, any_user(), any_read()).prop_map(|(session, user, op)| Step::Read { session, user, op }),
        4 => prop_oneof![Just(0), Just(30_000), Just(u32::MAX)].prop_map(|timeout_ms| Step::Open { timeout_ms }),
        1 => (0..4_u8).prop_map(|session| Step::Close { session }),
        6 => (1..6_u8).prop_map(|count| Step::Apply { count }),
        1 => (-5_000..50_000_i64).prop_map(|by_ms| Step::Clock { by_ms }),
    ]
}

fn any_user() -> impl Strategy<Value = User> {
    prop_oneof![4 => Just(User::Anonymous), 2 => Just(User::Alice), 2 => Just(User::Bob), 3 => Just(User::Super)]
}

fn any_request_id() -> impl Strategy<Value = SmallRequestId> {
    (0..2_u8, 1..8_u8, 0..3_u8).prop_map(|(client, sequence, acknowledged_through)| SmallRequestId {
        client,
        sequence,
        // A client cannot acknowledge the response to the request that it is sending.
        acknowledged_through: acknowledged_through.min(sequence - 1),
    })
}

fn any_update() -> impl Strategy<Value = UpdateStep> {
    prop_oneof![
        10 => any_write().prop_map(UpdateStep::Single),
        4 => prop::collection::vec(any_write(), 0..4).prop_map(UpdateStep::Multi),
        2 => (any_path(), prop_oneof![Just(1), Just(3), Just(10_000)])
            .prop_map(|(path, max)| UpdateStep::DeleteTree { path, max }),
    ]
}

fn any_write() -> impl Strategy<Value = WriteStep> {
    prop_oneof![
        10 => (any_path(), any_data(), any_acl(), any_mode(), prop::bool::weighted(0.2), prop::bool::weighted(0.2))
            .prop_map(|(path, data, acl, mode, parents, prefix)| {
                WriteStep::Create { path, data, acl, mode, parents, prefix }
            }),
        2 => (any_path(), any_condition()).prop_map(|(path, condition)| WriteStep::Delete { path, condition }),
        4 => (any_path(), any_data(), any_condition(), prop::option::weighted(0.3, any_acl()))
            .prop_map(|(path, data, condition, create)| WriteStep::SetData { path, data, condition, create }),
        2 => (any_path(), any_new_acl(), any_condition())
            .prop_map(|(path, acl, condition)| WriteStep::SetAcl { path, acl, condition }),
        1 => (any_path(), any_condition(), any::<bool>())
            .prop_map(|(path, condition, not_exists)| WriteStep::Check { path, condition, not_exists }),
        1 => (any_path(), any_limits()).prop_map(|(top, limits)| WriteStep::Quota { top, limits }),
    ]
}

fn any_read() -> impl Strategy<Value = ReadStep> {
    prop_oneof![
        2 => any_path().prop_map(ReadStep::Get),
        1 => any_path().prop_map(ReadStep::Exists),
        3 => (any_path(), prop::option::of(any_path()), 0..4_u32, any::<bool>(), any::<bool>()).prop_map(
            |(path, after, limit, with_stat, with_data)| ReadStep::Children { path, after, limit, with_stat, with_data }
        ),
        1 => any_path().prop_map(ReadStep::ChildNames),
        1 => any_path().prop_map(ReadStep::GetAcl),
        1 => any_path().prop_map(ReadStep::Access),
        1 => any_path().prop_map(ReadStep::Ephemerals),
        1 => any_path().prop_map(ReadStep::Count),
    ]
}

fn any_path() -> impl Strategy<Value = PathRef> {
    // `a-` sorts between `a` and the children of `a`.
    let name = prop_oneof![3 => Just("a"), 2 => Just("b"), 1 => Just("a-"), 1 => Just("ü")];
    prop_oneof![
        12 => (prop_oneof![5 => Just(1_usize), 4 => Just(2), 1 => Just(3)], prop::collection::vec(name, 3))
            .prop_map(|(depth, names)| PathRef::Components(names[..depth].to_vec())),
        8 => any::<u8>().prop_map(PathRef::Existing),
        1 => (0..4_u8).prop_map(PathRef::Reserved),
        1 => Just(PathRef::Components(Vec::new())),
    ]
}

fn any_data() -> impl Strategy<Value = Option<Bytes>> {
    prop_oneof![Just(None), Just(Some("")), Just(Some("x")), Just(Some("a little longer than the rest of them"))]
        .prop_map(|text| text.map(|text| Bytes::from_static(text.as_bytes())))
}

fn any_limits() -> impl Strategy<Value = Option<&'static str>> {
    prop_oneof![
        Just(None),
        Just(Some("countHardLimit=2")),
        Just(Some("count=1,bytes=1=;byteHardLimit=40;countHardLimit=4")),
        Just(Some("byteHardLimit=2,countHardLimit=-1")),
        Just(Some("count=0,bytes=0")),
        Just(Some("as much as you like")),
    ]
}

fn any_mode() -> impl Strategy<Value = CreateMode> {
    prop_oneof![
        6 => Just(CreateMode::Persistent),
        3 => Just(CreateMode::PersistentSequential),
        3 => Just(CreateMode::Ephemeral),
        2 => Just(CreateMode::EphemeralSequential),
        1 => Just(CreateMode::Container),
        1 => prop_oneof![Just(0), Just(1), Just(60_000), Just(u64::MAX)].prop_map(|ttl_ms| CreateMode::Ttl { ttl_ms }),
        1 => Just(CreateMode::TtlSequential { ttl_ms: 5 }),
    ]
}

fn any_condition() -> impl Strategy<Value = Condition> {
    prop_oneof![
        6 => Just(Condition::None),
        1 => (-1..3_i32).prop_map(Condition::Version),
        2 => Just(Condition::CurrentVersion),
        2 => Just(Condition::CurrentMzxid),
        1 => (0..6_u8).prop_map(Condition::RecentZxid),
    ]
}

/// For a znode that exists.
fn any_new_acl() -> impl Strategy<Value = TestAcl> {
    let usual = any_acl().prop_map(|acl| if matches!(acl, TestAcl::Default) { TestAcl::Open } else { acl });
    prop_oneof![3 => usual, 2 => (0..12_u32).prop_map(TestAcl::Protected), 1 => Just(TestAcl::OnlyTop)]
}

fn any_acl() -> impl Strategy<Value = TestAcl> {
    prop_oneof![
        20 => Just(TestAcl::Open),
        20 => Just(TestAcl::Default),
        10 => Just(TestAcl::OpenUnlessProtected),
        2 => Just(TestAcl::DefaultToRead),
        5 => (0..12_u32).prop_map(TestAcl::Protected),
        1 => Just(TestAcl::ReadOnly),
        3 => (0..5_u32).prop_map(TestAcl::Without),
        1 => Just(TestAcl::AliceOnly),
        1 => Just(TestAcl::Auth),
        1 => Just(TestAcl::Mixed),
        1 => Just(TestAcl::BobAdmin),
        1 => Just(TestAcl::NetworkAndCertificate),
        1 => prop_oneof![
            Just(TestAcl::Empty),
            Just(TestAcl::UnknownScheme),
            Just(TestAcl::SuperScheme),
            Just(TestAcl::BadDigest),
            Just(TestAcl::BadWorld),
            Just(TestAcl::BadAddress),
        ],
    ]
}
