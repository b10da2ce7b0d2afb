//! Random membership changes and leadership transfers, through any reachable server: servers join with empty disks, are
//! added, change their roles, and are removed.
//!
//! The result of a change that timed out stays unknown. Each change has the version of the configuration that it
//! replaces, so the servers refuse a late change, and the next change starts with the current configuration.

use std::time::Duration;

use quorate_client::{Client, Error, Member, Members, Membership, Reason};
use quorate_tests::harness::{Ensemble, outage};

use crate::random::Random;

/// Timeout of a request. The server that the client is connected to may not respond.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Makes a random change, after which the ensemble still has at least `voters_min` voters. Removes only servers in
/// `removable`. Returns a description of the change, or `None` if no change was possible.
pub(super) async fn change(
    ensemble: &mut Ensemble,
    voters_min: usize,
    removable: &[u8],
    random: &mut Random,
) -> Option<&'static str> {
    let client = connect_to_any(ensemble, random);
    let known = client.members().timeout(TIMEOUT).await.ok()?;
    if known.leader_id == 0 || known.pending_version.is_some() {
        return None;
    }
    match random.between(0, 10) {
        0..3 => Some(transfer(&client, &known, random).await),
        3..7 => match pick(&known, random, can_be_added) {
            Some(learner) => Some(add(ensemble, &client, &known, learner, random).await),
            None => {
                let spare = *ensemble.spares().first()?;
                ensemble.join(spare);
                Some("learners started")
            }
        },
        7 => {
            let member = pick(&known, random, |member| match member.membership {
                Some(Membership::Participant) => may_leave(&known, member, voters_min),
                Some(Membership::Observer) => is_ready(member),
                None => false,
            })?;
            Some(add(ensemble, &client, &known, member, random).await)
        }
        _ => {
            let is_removable = |member: &Member| removable.iter().any(|id| u32::from(*id) == member.server_id);
            let may_remove = |member: &Member| is_removable(member) && may_leave(&known, member, voters_min);
            let removed = pick(&known, random, may_remove)?;
            Some(remove(ensemble, &client, &known, removed).await)
        }
    }
}

/// A client of all servers, which prefers a random server.
fn connect_to_any(ensemble: &Ensemble, random: &mut Random) -> Client {
    let mut servers: Vec<u8> = ensemble.ids().collect();
    let first = random.between(0, servers.len() as u64) as usize;
    servers.rotate_left(first);
    ensemble.client(&servers).connect_timeout(TIMEOUT / 4).build()
}

fn pick(known: &Members, random: &mut Random, is_wanted: impl Fn(&Member) -> bool) -> Option<u8> {
    let wanted: Vec<u32> =
        known.members.iter().filter(|member| is_wanted(member)).map(|member| member.server_id).collect();
    let picked = wanted.get(random.between(0, wanted.len().max(1) as u64) as usize)?;
    u8::try_from(*picked).ok()
}

fn is_ready(member: &Member) -> bool {
    // `behind` is known only of servers that are connected to the leader.
    !member.amnesiac && !member.synchronizing && member.behind.is_some()
}

fn can_be_added(member: &Member) -> bool {
    member.membership.is_none() && is_ready(member)
}

/// Whether the server is a member, and enough voters remain without it.
fn may_leave(known: &Members, member: &Member, voters_min: usize) -> bool {
    let is_voter = |member: &&Member| member.membership == Some(Membership::Participant);
    match member.membership {
        None => false,
        Some(Membership::Observer) => true,
        Some(Membership::Participant) => known.members.iter().filter(is_voter).count() > voters_min,
    }
}

async fn transfer(client: &Client, known: &Members, random: &mut Random) -> &'static str {
    let is_voter = |member: &Member| member.membership == Some(Membership::Participant);
    let transfer = match pick(known, random, is_voter).filter(|_| random.between(0, 3) > 0) {
        Some(target) => client.transfer_leadership().to(target.into()),
        None => client.transfer_leadership(),
    };
    match transfer.timeout(TIMEOUT).await {
        Ok(_) => "leadership transfers",
        Err(error) => describe_failure(&error, "leadership transfers in doubt"),
    }
}

/// Adds a server, or changes the role of a member.
async fn add(ensemble: &Ensemble, client: &Client, known: &Members, id: u8, random: &mut Random) -> &'static str {
    let current = known.members.iter().find(|member| member.server_id == u32::from(id));
    let (membership, description) = match current.and_then(|member| member.membership) {
        Some(Membership::Participant) => (Membership::Observer, "voters changed to observers"),
        Some(Membership::Observer) => (Membership::Participant, "observers changed to voters"),
        None if random.between(0, 4) == 0 => (Membership::Observer, "observers added"),
        None => (Membership::Participant, "voters added"),
    };
    let adding = client.reconfigure().add(ensemble.spec(id, membership)).version(known.version);
    match adding.timeout(TIMEOUT).await {
        Ok(_) => description,
        Err(error) => describe_failure(&error, "membership changes refused or in doubt"),
    }
}

async fn remove(ensemble: &mut Ensemble, client: &Client, known: &Members, id: u8) -> &'static str {
    match client.reconfigure().remove(id.into()).version(known.version).timeout(TIMEOUT).await {
        Ok(_) => {
            ensemble.retire(id);
            "removed"
        }
        Err(error) => describe_failure(&error, "membership changes refused or in doubt"),
    }
}

/// Besides outages and full disks, a change can meet another change, or members that have changed since they were
/// listed.
fn describe_failure(error: &Error, description: &'static str) -> &'static str {
    use Reason::{BadArguments, BadVersion, DiskFull, NoServer, ReconfigInProgress, ServersNotReady};
    outage::expect(error, &[ServersNotReady, ReconfigInProgress, BadVersion, NoServer, BadArguments, DiskFull]);
    description
}
