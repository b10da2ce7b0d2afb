//! `Generator`: generates random sequences. They use few paths and few clients, so that requests interact. Most
//! requests are valid, but invalid ones of every kind occur.

use bytes::Bytes;
use quorate_jute::request::SetWatches;
use quorate_jute::{Acl, Create, OpCode, Request, Text};
use quorate_storage::sim::{Ppm, Rng};
use quorate_tests::harness::zookeeper::OPEN_ACL;
use quorate_tests::harness::zookeeper::create_flags::{
    CONTAINER, EPHEMERAL, EPHEMERAL_SEQUENTIAL, PERSISTENT, PERSISTENT_SEQUENTIAL, TTL, TTL_SEQUENTIAL,
};
use quorate_types::Zxid;

use super::run::CLIENTS;
use super::step::{Action, LAST_SEEN, RawRequest, Step, TIMEOUT_MS};

/// Approximate maximum number of steps of a sequence.
const STEPS_MAX: u64 = 40;

/// Paths that sequences use. `/~~~~~~~~` is a placeholder for the sequence's own path, which exists when the sequence
/// starts: see [`super::step::BASE`].
const PATHS: &[&str] = &[
    "/~~~~~~~~",
    "/~~~~~~~~/a",
    "/~~~~~~~~/a/b",
    "/~~~~~~~~/a/b/c",
    "/~~~~~~~~/d",
    "/~~~~~~~~/é",
    "/~~~~~~~~/s-0000000000",
    "/~~~~~~~~/s-0000000001",
    "/~~~~~~~~/s-0000000002",
    "/~~~~~~~~/a/0000000000",
];

/// Number of paths, from the start of [`PATHS`], that are used more often than the others.
const PATHS_COMMON: usize = 5;

/// Paths for the creation of sequential znodes.
const PREFIXES: &[&str] = &["/~~~~~~~~/s-", "/~~~~~~~~/a/", "/~~~~~~~~/a/b/x"];

/// Invalid paths, and similar valid ones.
pub(super) const BAD_PATHS: &[&str] = &[
    "~~~~~~~~",
    "/~~~~~~~~/",
    "/~~~~~~~~/a/",
    "/~~~~~~~~//a",
    "//~~~~~~~~",
    "/~~~~~~~~/.",
    "/~~~~~~~~/../~~~~~~~~/a",
    "/~~~~~~~~/.hidden",
    "/~~~~~~~~/\0",
    "/~~~~~~~~/a\0b",
    "/~~~~~~~~/\u{1}",
    "/~~~~~~~~/\u{1f}",
    "/~~~~~~~~/\u{20}",
    "/~~~~~~~~/\u{7f}",
    "/~~~~~~~~/\u{9f}",
    "/~~~~~~~~/\u{a0}",
    "/~~~~~~~~/\u{d7ff}",
    "/~~~~~~~~/\u{e000}",
    "/~~~~~~~~/\u{f8ff}",
    "/~~~~~~~~/\u{f900}",
    "/~~~~~~~~/\u{ffef}",
    "/~~~~~~~~/\u{fff0}",
    "/~~~~~~~~/\u{1f980}",
];

/// Paths of znodes that all sequences share. They are used only in deletes, which fail. The empty path is here, and not
/// in [`BAD_PATHS`], because ZooKeeper's reads accept it as the root.
const RESERVED: &[&str] = &["", "/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"];

/// Znodes that set a quota for the sequence's own path, in the order of their creation. The last znode shows the usage.
const QUOTA: &[&str] = &[
    "/zookeeper/quota/~~~~~~~~",
    "/zookeeper/quota/~~~~~~~~/zookeeper_limits",
    "/zookeeper/quota/~~~~~~~~/zookeeper_stats",
];

/// Data of the znodes in [`QUOTA`].
const LIMITS: &[&str] = &["count=3,bytes=-1", "count=-1,bytes=4", "count=1,bytes=1=;byteHardLimit=20;countHardLimit=9"];

const DATA: &[Option<&[u8]>] = &[None, Some(b""), Some(b"x"), Some(b"data"), Some(&[0xff, 0, 0x80])];

/// Schemes and ids for ACL entries. The digests are those of `CREDENTIALS`.
const IDS: &[(&str, &str)] = &[
    ("world", "anyone"),
    ("world", "anyone"),
    ("auth", ""),
    ("digest", "alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E="),
    ("digest", "bob:HJOLKaCJkAQC5uYhylpA+72TQjU="),
    ("ip", "127.0.0.1"),
    ("ip", "127.0.0.0/8"),
    ("ip", "10.1.0.0/16"),
];
const BAD_IDS: &[(&str, &str)] = &[
    ("world", "someone"),
    ("digest", "alice"),
    ("digest", "a:b:c"),
    ("ip", "localhost"),
    ("ip", "127.0.0.0/33"),
    ("ip", "::1"),
    ("unknown", "user"),
    ("super", ""),
    ("", ""),
];
const CREDENTIALS: &[(&str, &str)] =
    &[("digest", "alice:secret"), ("digest", "alice:secret"), ("digest", "bob:word"), ("digest", "person"), ("ip", "")];
const BAD_CREDENTIALS: &[(&str, &str)] = &[("world", "anyone"), ("unknown", "user"), ("", "")];

/// Invalid opcodes: those that are valid only within a multi, and unknown ones. Opcodes for ZooKeeper's own servers are
/// left out, because ZooKeeper executes them for clients, too: -10 opens a session within a session, and 20 deletes a
/// znode without a permission check.
const BAD_OPCODES: &[i32] = &[0, 10, 13, 23, 99, 108, -1, -2, 1000];

pub(super) struct Generator {
    rng: Rng,
    /// Probability of each invalid part of a request.
    invalid_ppm: Ppm,
    /// Whether the sequence has a quota.
    has_quota: bool,
    /// Whether the sequence uses other ACLs than the open one, and authenticates.
    has_acls: bool,
}

impl Generator {
    /// Generates a sequence. The same seed gives the same sequence.
    pub(super) fn sequence(seed: u64) -> Vec<Step> {
        let mut rng = Rng::new(seed);
        let invalid_ppm = [0, 30_000, 150_000][rng.below(3) as usize];
        let has_quota = rng.chance(100_000);
        let has_acls = rng.chance(400_000);
        let mut generator = Generator { rng, invalid_ppm, has_quota, has_acls };
        let count = 2 + generator.rng.below(STEPS_MAX) as usize;
        let mut steps = vec![generator.first_step()];
        while steps.len() < count {
            generator.add_random_step(&mut steps);
        }
        steps.push(last_step());
        steps
    }

    /// Returns the first step, which creates the quota and most of [`PATHS`].
    fn first_step(&mut self) -> Step {
        let mut requests = Vec::new();
        if self.has_quota {
            for path in QUOTA {
                let opcode = OpCode::Create;
                let path = Text::from(*path);
                let data = Some(self.pick(LIMITS).as_bytes());
                let create = Create { opcode, path, data, acl: Some(vec![OPEN_ACL]), flags: PERSISTENT, ttl_ms: 0 };
                requests.push(RawRequest::new(&Request::Create(create)));
            }
        }
        for path in PATHS {
            if self.rng.chance(700_000)
                && let Request::Create(create) = self.random_create()
            {
                // The znode must have this name, so it must not be sequential.
                let flags = match create.flags {
                    PERSISTENT_SEQUENTIAL => PERSISTENT,
                    EPHEMERAL_SEQUENTIAL => EPHEMERAL,
                    TTL_SEQUENTIAL => TTL,
                    flags => flags,
                };
                requests.push(RawRequest::new(&Request::Create(Create { path: Text::from(*path), flags, ..create })));
            }
        }
        Step { client: 0, action: Action::Send(requests) }
    }

    /// Appends one random action, and sometimes the actions that follow from it.
    fn add_random_step(&mut self, steps: &mut Vec<Step>) {
        let client = self.rng.below(CLIENTS as u64) as usize;
        let mut push = |client, action| steps.push(Step { client, action });
        match self.rng.below(1000) {
            0..5 => {
                let count = self.rng.below(4);
                push(client, Action::Expire(self.random_requests(count)));
            }
            5..25 => push(client, Action::MoveSession(*self.pick(&[TIMEOUT_MS, i32::MAX]))),
            25..75 => {
                push(client, Action::Disconnect);
                // Other clients send requests. Then this client usually reconnects and sends `SetWatches`, which
                // requests the events that it missed.
                for _ in 0..self.rng.below(4) {
                    let other = (client + 1 + self.rng.below(CLIENTS as u64 - 1) as usize) % CLIENTS;
                    push(other, Action::Send(vec![self.random_request()]));
                }
                if self.rng.chance(800_000) {
                    push(client, Action::Send(vec![self.random_set_watches()]));
                }
            }
            75..175 => {
                let count = 2 + self.rng.below(6);
                push(client, Action::Send(self.random_requests(count)));
            }
            _ => push(client, Action::Send(vec![self.random_request()])),
        }
    }

    fn pick<'a, T>(&mut self, all: &'a [T]) -> &'a T {
        &all[self.rng.below(all.len() as u64) as usize]
    }

    /// Decides at random whether the next part of a request is invalid.
    fn draw_invalid(&mut self) -> bool {
        self.rng.chance(self.invalid_ppm)
    }

    fn random_path(&mut self) -> Text<'static> {
        if self.draw_invalid() {
            return Text::from(*self.pick(BAD_PATHS));
        }
        // Most requests use the common paths.
        let is_common = self.rng.chance(700_000);
        Text::from(*self.pick(if is_common { &PATHS[..PATHS_COMMON] } else { PATHS }))
    }

    fn random_version(&mut self) -> i32 {
        *self.pick(&[-1, -1, -1, 0, 1, 2, -2, i32::MAX])
    }

    fn random_data(&mut self) -> Option<&'static [u8]> {
        *self.pick(DATA)
    }

    fn random_acl(&mut self) -> Option<Vec<Acl<'static>>> {
        if self.draw_invalid() {
            let (scheme, id) = *self.pick(BAD_IDS);
            let bad = Acl { perms: 31, scheme: Text::from(scheme), id: Text::from(id) };
            return self.pick(&[None, Some(vec![]), Some(vec![bad]), Some(vec![OPEN_ACL, bad])]).clone();
        }
        if !self.has_acls || self.rng.coin() {
            return Some(vec![OPEN_ACL]);
        }
        let count = 1 + self.rng.below(3);
        let entry = |_| {
            let (scheme, id) = *self.pick(IDS);
            let perms = *self.pick(&[31, 31, 1, 2, 4, 8, 16, 3, 0]);
            Acl { perms, scheme: Text::from(scheme), id: Text::from(id) }
        };
        Some((0..count).map(entry).collect())
    }

    fn random_create(&mut self) -> Request<'static> {
        let (opcode, flags, ttl_ms) = *self.pick(&[
            (OpCode::Create, PERSISTENT, 0),
            (OpCode::Create, PERSISTENT, 0),
            (OpCode::Create2, PERSISTENT, 0),
            (OpCode::Create2, PERSISTENT, 0),
            (OpCode::Create, EPHEMERAL, 0),
            (OpCode::Create2, EPHEMERAL, 0),
            (OpCode::Create, PERSISTENT_SEQUENTIAL, 0),
            (OpCode::Create2, PERSISTENT_SEQUENTIAL, 0),
            (OpCode::Create2, EPHEMERAL_SEQUENTIAL, 0),
            (OpCode::CreateContainer, CONTAINER, 0),
            (OpCode::CreateTtl, TTL, 1_000_000_000),
            // The longest TTL.
            (OpCode::CreateTtl, TTL_SEQUENTIAL, (1 << 40) - 1),
        ]);
        let (flags, ttl_ms) = match (self.draw_invalid(), opcode) {
            (false, _) => (flags, ttl_ms),
            (true, OpCode::CreateTtl) => (flags, *self.pick(&[0, -1, 1 << 40, i64::MAX])),
            // These numbers are no create modes.
            (true, _) => (*self.pick(&[7, -1, i32::MAX]), 0),
        };
        let is_sequential = [PERSISTENT_SEQUENTIAL, EPHEMERAL_SEQUENTIAL, TTL_SEQUENTIAL].contains(&flags);
        // Sequential znodes are created only below the sequence's own path: all sequences share the counter of `/`.
        let path = match (is_sequential, self.draw_invalid()) {
            (false, _) => self.random_path(),
            (true, false) => Text::from(*self.pick(PREFIXES)),
            (true, true) => Text::from(*self.pick(BAD_PATHS)),
        };
        Request::Create(Create { opcode, path, data: self.random_data(), acl: self.random_acl(), flags, ttl_ms })
    }

    /// Returns a request that is valid in a multi.
    fn random_write(&mut self) -> Request<'static> {
        match self.rng.below(10) {
            0..5 => self.random_create(),
            5..7 => {
                let path = if self.draw_invalid() { Text::from(*self.pick(RESERVED)) } else { self.random_path() };
                Request::Delete { path, version: self.random_version() }
            }
            7 if self.has_quota => {
                Request::SetData { path: Text::from(QUOTA[1]), data: Some(self.pick(LIMITS).as_bytes()), version: -1 }
            }
            7..9 => {
                Request::SetData { path: self.random_path(), data: self.random_data(), version: self.random_version() }
            }
            _ => Request::Check { path: self.random_path(), version: self.random_version() },
        }
    }

    fn random_read(&mut self) -> Request<'static> {
        let path = self.random_path();
        let watch = self.rng.coin();
        match self.rng.below(5) {
            0 => Request::Exists { path, watch },
            1..3 => Request::GetData { path, watch },
            _ => Request::GetChildren { path, watch, with_stat: self.rng.coin() },
        }
    }

    fn random_multi(&mut self) -> Request<'static> {
        let count = self.rng.below(5);
        let is_invalid = self.draw_invalid();
        let mut requests: Vec<Request<'static>> = (0..count).map(|_| self.random_write()).collect();
        for request in &mut requests {
            // ZooKeeper fails internally on a null ACL list within a multi.
            if let Request::Create(create) = request {
                create.acl.get_or_insert_default();
            }
        }
        if is_invalid {
            requests.push(self.random_read());
        }
        Request::Multi(requests)
    }

    fn random_multi_read(&mut self) -> Request<'static> {
        let count = self.rng.below(5);
        let is_invalid = self.draw_invalid();
        let read = |_| {
            let path = self.random_path();
            if self.rng.coin() {
                Request::GetData { path, watch: false }
            } else {
                Request::GetChildren { path, watch: false, with_stat: false }
            }
        };
        let mut requests: Vec<Request<'static>> = (0..count).map(read).collect();
        if is_invalid {
            requests.push(self.random_write());
        }
        Request::MultiRead(requests)
    }

    fn random_set_watches(&mut self) -> RawRequest {
        let mut paths = || {
            let count = self.rng.below(4);
            (0..count).map(|_| Text::from(*self.pick(PATHS))).collect::<Vec<Text<'static>>>()
        };
        let data = paths();
        let exist = paths();
        let child = paths();
        let persistent = paths();
        let recursive = paths();
        let relative_zxid = Zxid(*self.pick(&[LAST_SEEN, LAST_SEEN, LAST_SEEN, LAST_SEEN, 0]));
        let persistent = self.rng.coin().then_some([persistent, recursive]);
        RawRequest::new(&Request::SetWatches(SetWatches { relative_zxid, data, exist, child, persistent }))
    }

    fn random_authentication(&mut self) -> Request<'static> {
        let (scheme, credentials) =
            if self.draw_invalid() { *self.pick(BAD_CREDENTIALS) } else { *self.pick(CREDENTIALS) };
        Request::Auth { kind: 0, scheme: Text::from(scheme), credentials: Some(credentials.as_bytes()) }
    }

    /// Returns `count` requests that are sent at once, or fewer if one of them closes the session.
    fn random_requests(&mut self, count: u64) -> Vec<RawRequest> {
        let mut requests: Vec<RawRequest> = (0..count).map(|_| self.random_ordered_request()).collect();
        // Requests after the end of the session may or may not get a reply.
        let end = requests.iter().position(|request| request.opcode == OpCode::CloseSession.number());
        requests.truncate(end.map_or(requests.len(), |end| end + 1));
        requests
    }

    /// Returns a request that can be sent together with others. Leaves out the kinds of requests that ZooKeeper may
    /// answer before earlier requests.
    fn random_ordered_request(&mut self) -> RawRequest {
        loop {
            let request = self.random_request();
            let is_unordered = [OpCode::Auth, OpCode::Sasl].iter().any(|opcode| opcode.number() == request.opcode);
            if !is_unordered && !BAD_OPCODES.contains(&request.opcode) {
                return request;
            }
        }
    }

    fn random_request(&mut self) -> RawRequest {
        if self.draw_invalid() && self.rng.chance(200_000) {
            return RawRequest { opcode: *self.pick(BAD_OPCODES), body: RawRequest::new(&self.random_write()).body };
        }
        // Numbers of `Watcher.WatcherType`. 0 and 6 are invalid.
        let kind = |generator: &mut Generator| *generator.pick(&[1, 2, 3, 3, 4, 5, 5, 0, 6]);
        let request = match self.rng.below(100) {
            0..42 => match self.random_write() {
                // A check is valid only within a multi.
                Request::Check { path, version } => Request::Delete { path, version },
                write => write,
            },
            42..62 => self.random_read(),
            62..70 => self.random_multi(),
            70..73 => self.random_multi_read(),
            73..79 => {
                let mode = if self.draw_invalid() { 2 } else { self.rng.below(2) as i32 };
                Request::AddWatch { path: self.random_path(), mode }
            }
            79..82 => Request::RemoveWatches { path: self.random_path(), kind: kind(self) },
            82..84 => Request::CheckWatches { path: self.random_path(), kind: kind(self) },
            84..86 => Request::Sync { path: self.random_path() },
            86..88 => Request::GetEphemerals { prefix: self.random_path() },
            88..90 => Request::GetAllChildrenNumber { path: self.random_path() },
            90..92 => Request::GetAcl { path: self.random_path() },
            92..95 if self.has_acls => {
                Request::SetAcl { path: self.random_path(), acl: self.random_acl(), version: self.random_version() }
            }
            92..97 if self.has_acls => self.random_authentication(),
            95 if self.draw_invalid() => Request::Sasl { token: Some(b"token") },
            96 if self.draw_invalid() => {
                let [joining, leaving, new_members] = [Text::from("server.9=localhost:1:2;3"), Text(None), Text(None)];
                Request::Reconfig { joining, leaving, new_members, current: -1 }
            }
            97 => Request::WhoAmI,
            98 => Request::CloseSession,
            99 => return self.random_set_watches(),
            _ => Request::GetAcl { path: self.random_path() },
        };
        let mut request = RawRequest::new(&request);
        if !request.body.is_empty() && self.draw_invalid() && self.rng.chance(200_000) {
            let length = self.rng.below(request.body.len() as u64) as usize;
            request.body =
                if self.rng.coin() { request.body.slice(..length) } else { with_trailing_bytes(&request.body) };
        }
        request
    }
}

/// Returns the last step, which reads all of [`PATHS`] and [`QUOTA`].
fn last_step() -> Step {
    let reads = PATHS.iter().chain(QUOTA).flat_map(|path| {
        let path = Text::from(*path);
        let children = Request::GetChildren { path, watch: false, with_stat: true };
        [Request::GetData { path, watch: false }, Request::GetAcl { path }, children]
    });
    Step { client: 1, action: Action::Send(reads.map(|read| RawRequest::new(&read)).collect()) }
}

fn with_trailing_bytes(body: &[u8]) -> Bytes {
    Bytes::from([body, b"more"].concat())
}
