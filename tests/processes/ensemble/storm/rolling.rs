//! Maintenance that must not affect clients: servers are restarted one at a time, or replaced by other servers. The
//! history is checked as after random faults.

use std::time::Duration;

use quorate_client::{Error, Membership, Reconfigured};
use quorate_tests::harness::{Ensemble, strict, wait};
use tokio::runtime::Handle;

use super::{ClientStats, Counts, Storm};
use crate::ensemble::RESUMPTION_MAX;

/// Pause between two steps.
pub(super) const PAUSE: Duration = Duration::from_millis(500);

#[tokio::test]
async fn strict_rolling_restart_fails_no_request() {
    let storm = Storm::maintenance("rolling restart");
    let stats = storm.run("all servers restarted", async |ensemble, _| run_blocking(ensemble, restart_all).await).await;
    check(&stats);
}

#[tokio::test]
async fn strict_rolling_replacement_fails_no_request() {
    let storm = Storm { spares: 3, ..Storm::maintenance("rolling change") };
    let stats = storm.run("all servers replaced", async |ensemble, _| run_blocking(ensemble, replace_all).await);
    check(&stats.await);
}

pub(super) fn check(stats: &ClientStats) {
    assert!(stats.failed.is_empty(), "requests have failed: {:#?}", stats.failed);
    strict::at_most("time without writes", stats.longest_gap, RESUMPTION_MAX);
    strict::at_least("txns", stats.txns, 100);
}

/// Runs a script on a thread that may block, since it waits for processes.
pub(super) async fn run_blocking(
    mut ensemble: Ensemble,
    script: fn(&mut Ensemble, &Handle) -> Counts,
) -> (Ensemble, Counts) {
    let runtime = Handle::current();
    let running = tokio::task::spawn_blocking(move || {
        let counts = script(&mut ensemble, &runtime);
        (ensemble, counts)
    });
    running.await.unwrap()
}

fn restart_all(ensemble: &mut Ensemble, runtime: &Handle) -> Counts {
    let all: Vec<u8> = ensemble.ids().collect();
    let mut counts = Counts::new();
    for id in &all {
        std::thread::sleep(PAUSE);
        let was_leader = runtime.block_on(ensemble.leader()) == *id;
        ensemble.stop(*id);
        ensemble.restart(*id);
        runtime.block_on(ensemble.wait_until_serving(&all));
        *counts.entry(if was_leader { "leaders" } else { "followers" }).or_default() += 1;
    }
    std::thread::sleep(PAUSE);
    counts
}

fn replace_all(ensemble: &mut Ensemble, runtime: &Handle) -> Counts {
    let mut counts = Counts::new();
    // All new servers join at once, since each has to wait for the next epoch, which may take ten seconds.
    (4..=6).for_each(|id| ensemble.join(id));
    for (added, removed) in [(&[4, 5][..], &[][..]), (&[], &[1, 2]), (&[6], &[3])] {
        std::thread::sleep(PAUSE);
        runtime.block_on(change(ensemble, added, removed));
        std::thread::sleep(PAUSE);
        for id in removed {
            // A removed server continues to run without a vote until it is killed here.
            ensemble.retire(*id);
        }
        *counts.entry("added").or_default() += added.len() as u32;
        *counts.entry("removed").or_default() += removed.len() as u32;
    }
    assert_eq!(ensemble.ids().collect::<Vec<_>>(), [4, 5, 6], "a replaced server remains");
    std::thread::sleep(PAUSE);
    counts
}

/// Waits until the added servers are synchronized, and changes the membership. Retries until it succeeds.
async fn change(ensemble: &Ensemble, added: &[u8], removed: &[u8]) {
    let all: Vec<u8> = ensemble.ids().collect();
    let client = ensemble.client(&all).build();
    let synchronized = async |id: u8| {
        let known = client.members().await.ok().filter(|known| known.leader_id != 0)?;
        let member = known.members.into_iter().find(|member| member.server_id == u32::from(id))?;
        Some(member).filter(|member| !member.amnesiac && !member.synchronizing && member.behind.is_some())
    };
    for id in added {
        wait::until(&format!("server {id} to synchronize"), async || synchronized(*id).await).await;
    }
    let reconfigure = async || -> Result<Reconfigured, Error> {
        let request = added
            .iter()
            .fold(client.reconfigure(), |request, id| request.add(ensemble.spec(*id, Membership::Participant)));
        removed.iter().fold(request, |request, id| request.remove((*id).into())).await
    };
    let changed = wait::until("the membership change", async || reconfigure().await.ok()).await;
    let is_member = |id: &u8| changed.members.iter().any(|member| member.server_id == u32::from(*id));
    assert!(added.iter().all(is_member) && !removed.iter().any(is_member), "{changed:?}");
}
