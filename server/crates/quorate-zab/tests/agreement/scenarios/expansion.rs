//! The growth from one server to several.

use std::collections::BTreeSet;

use quorate_types::{Epoch, Frame, FrameKind, Role};
use quorate_zab::{
    Config, Configs, DurableState, Halt, History, Input, Members, Notification, Output, Promise, RollCall, Vote,
    VotingStatus, Zab,
};

use super::*;

/// Server 1 ran alone, and has logged txns. From now on, three servers are configured. Returns the zxid of the last
/// txn.
pub(super) fn single_server_with_data() -> (World, Zxid) {
    let mut world = World::new(7, WorldConfig { joiners: vec![TWO, THREE], ..WorldConfig::of(&[1]) });
    world.start(ONE);
    settle(&mut world);
    let last = propose(&mut world, ONE, 5);
    settle(&mut world);
    crash(&mut world, &[ONE]);
    world.config.configured = vec![ONE, TWO, THREE];
    (world, last)
}

/// Requests the reconfiguration that adds the configured members, as the replica does in every tick.
fn add_configured_members(world: &mut World) {
    let Some(leader) = world.leader() else { return };
    let added = world.with(leader, |zab, out| {
        let members = zab.expansion().cloned()?;
        zab.reconfigure(members.servers, Some(Zxid::ZERO), b"", out).ok()
    });
    if added.flatten().is_some() {
        world.flush(leader);
    }
}

/// Adds the configured members, and waits until all servers have a final configuration with them.
fn expand(world: &mut World) {
    let has_all = |world: &World| {
        let all = [ONE, TWO, THREE];
        let knows_all = |zab: &Zab| {
            zab.history()
                .delivered_configs()
                .is_some_and(|configs| configs.pending().is_none() && configs.voters().eq(all))
        };
        all.iter().all(|id| world.zab(*id).is_some_and(knows_all))
    };
    for _ in 0..200 {
        add_configured_members(world);
        if world.run_until(20, has_all) {
            return;
        }
    }
    panic!("the configured members are not added");
}

#[test]
fn new_members_survive_loss_of_first_server() {
    let (mut world, last) = single_server_with_data();
    start(&mut world, &[ONE, TWO, THREE]);
    expand(&mut world);
    crash(&mut world, &[ONE]);
    assert!([TWO, THREE].contains(&settle(&mut world)));
    assert!(delivered(&world, TWO) >= last && delivered(&world, THREE) >= last);
}

#[test]
fn new_members_alone_begin_no_ensemble() {
    let (mut world, last) = single_server_with_data();
    start(&mut world, &[TWO, THREE]);
    world.run(5_000);
    assert_eq!(world.leader(), None);
    world.start(ONE);
    expand(&mut world);
    assert!(delivered(&world, THREE) >= last);
}

#[test]
fn empty_server_whose_settings_lack_the_first_one_does_not_halt_it() {
    let (mut world, last) = single_server_with_data();
    world.config.configured = vec![TWO, THREE];
    world.server(TWO).disk.may_bootstrap = false;
    world.start(TWO);
    world.config.configured = vec![ONE, TWO, THREE];
    start(&mut world, &[ONE, THREE]);
    expand(&mut world);
    assert!(delivered(&world, TWO) >= last);
}

#[test]
fn first_server_leads_alone_until_others_join() {
    let (mut world, last) = single_server_with_data();
    world.start(ONE);
    // The simulation schedules ticks for a server only after its first input.
    world.step(ONE, Input::Tick);
    assert!(world.run_until(5_000, World::is_settled));
    assert!(propose(&mut world, ONE, 1) > last);
    add_configured_members(&mut world);
    world.run(100);
    crash(&mut world, &[ONE]);
    start(&mut world, &[ONE, TWO, THREE]);
    expand(&mut world);
}

#[test]
fn crash_during_expansion_loses_nothing() {
    let mut voter_counts = BTreeSet::new();
    for crash_ms in (0..500).step_by(5) {
        let (mut world, last) = single_server_with_data();
        start(&mut world, &[ONE, TWO, THREE]);
        for _ in 0..crash_ms {
            add_configured_members(&mut world);
            world.run(1);
        }
        voter_counts.insert(world.zab(ONE).unwrap().voter_count());
        for id in [ONE, TWO, THREE] {
            world.crash(id);
        }
        start(&mut world, &[THREE, TWO, ONE]);
        expand(&mut world);
        assert!(delivered(&world, TWO) >= last, "crashed after {crash_ms} ms");
    }
    assert_eq!(voter_counts, BTreeSet::from([1, 3]), "some crashes are before the expansion, and some after it");
}

/// Server 2, which ran alone and has a history. It has just been started with servers 1 to 3 configured.
fn restarted_single_server() -> Zab {
    let marker = [&[TWO.0][..], &Configs::new([TWO]).encode()].concat();
    let mut history = History::new(Zxid::ZERO, 0, Vec::new());
    history.append(Frame::encode(FrameKind::Marker, Zxid::new(Epoch(1), 0), 0, &marker));
    let start = DurableState {
        promise: Promise { epoch: Epoch(1), leader: Some(TWO) },
        voting_status: VotingStatus::Voter,
        may_bootstrap: false,
        commit: history.last(),
        history,
        log_start: Zxid::ZERO,
        snapshot: None,
    };
    let mut zab = Zab::new(Config::new(TWO, Members::founding([ONE, TWO, THREE])), start);
    zab.start(0, &mut Vec::new());
    zab
}

pub(super) fn notification_from(from: ServerId, role: Role, members: &[ServerId], is_blank: bool) -> Input {
    let members = Members::founding(members.iter().copied());
    let vote = Some(Vote { last: Zxid::new(Epoch(9), 0), leader: from });
    let epoch = (role == Role::Leading).then_some(Epoch(9));
    let notification = Notification {
        role,
        round: 1,
        vote,
        epoch,
        members,
        is_blank,
        is_answer: true,
        roll_call: RollCall::default(),
        may_vote: true,
        unreachable: Vec::new(),
        provenance: Box::default(),
    };
    Input::Notified { from, notification }
}

/// Returns why server 2 halts after these inputs; `None` if it does not.
fn halt_after(inputs: impl IntoIterator<Item = (u64, Input)>) -> Option<Halt> {
    let mut zab = restarted_single_server();
    let mut out = Vec::new();
    inputs.into_iter().for_each(|(now_ms, input)| zab.step(now_ms, input, &mut out));
    out.into_iter().find_map(|output| if let Output::Halt(halt) = output { Some(halt) } else { None })
}

#[test]
fn servers_with_separate_histories_halt() {
    let other = Some(Halt::OtherHistory { server: ONE });
    assert_eq!(halt_after([(1, notification_from(ONE, Role::Looking, &[ONE], WITH_DATA))]), other);
    assert_eq!(halt_after([(1, notification_from(ONE, Role::Leading, &[ONE], WITH_DATA))]), other);
    let empty_server = notification_from(THREE, Role::Looking, &[ONE, TWO, THREE], BLANK);
    assert_eq!(halt_after([(1, empty_server)]), None);
    let server_with_copy = notification_from(THREE, Role::Looking, &[TWO], WITH_DATA);
    assert_eq!(halt_after([(1, server_with_copy)]), None);
}

#[test]
fn leader_with_greater_id_yields() {
    let tick = |now_ms| (now_ms, Input::Tick);
    // No other server has answered in time, so server 2 leads.
    let ticks = || [tick(2_000), tick(2_100)];
    let mut zab = restarted_single_server();
    ticks().into_iter().for_each(|(now_ms, input)| zab.step(now_ms, input, &mut Vec::new()));
    assert_eq!(zab.role(), Role::Leading);
    let with_notifications = |from| {
        ticks()
            .into_iter()
            .chain([2_200, 2_300].map(|ms| (ms, notification_from(from, Role::Leading, &[from], WITH_DATA))))
    };
    assert_eq!(halt_after(with_notifications(ONE)), Some(Halt::OtherHistory { server: ONE }));
    assert_eq!(halt_after(with_notifications(THREE)), None);
}
