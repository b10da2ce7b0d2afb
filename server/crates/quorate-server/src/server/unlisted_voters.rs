//! Compares the members in this server's settings with those of the ensemble.
//!
//! The settings matter only when the server has no data. So a list that `reconfig` has left behind goes unnoticed until
//! a disk is lost: the server may then find no member, and a recovery leaves out the voters that the list lacks.

use std::sync::Arc;
use std::time::Duration;

use quorate_runtime::handles::Handles;
use quorate_types::{Members, ServerId};

use super::tasks::Tasks;
use crate::config::{Config, MemberFile};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn start(config: &Config, handles: &Arc<Handles>, tasks: &Tasks) {
    // If the list defines the members, a difference is a change in progress.
    if let Some(ensemble) = config.ensemble.as_ref().filter(|ensemble| !ensemble.defines_membership) {
        let file = config.member_file.clone();
        tasks.spawn_until_stop(compare(Arc::clone(handles), ensemble.server, ensemble.founding.clone(), file));
    }
}

async fn compare(handles: Arc<Handles>, own: ServerId, mut listed: Members, file: Option<MemberFile>) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(members) = handles.monitor.settled_members() else { continue };
        let find = |listed: &Members| unlisted_voters(own, listed, &members, file.is_some());
        // A corrected file needs no restart: it is the next start that counts.
        if let Some(file) = file.clone()
            && !find(&listed).is_empty()
            && let Ok(Some(current)) = tokio::task::spawn_blocking(move || file.read()).await
        {
            listed = current.founding();
        }
        handles.metrics.drift.set_unlisted_voters(&find(&listed));
    }
}

/// Flags and variables may be computed anew for each start, as the Helm chart does. So such a list counts as outdated
/// only if all the other servers that it names have left.
fn unlisted_voters(own: ServerId, listed: &Members, members: &Members, is_in_file: bool) -> Vec<ServerId> {
    let others = || listed.servers.keys().filter(|server| **server != own);
    let have_all_left = others().count() > 0 && !others().any(|server| members.servers.contains_key(server));
    if !members.servers.contains_key(&own) || !is_in_file && !have_all_left {
        return Vec::new();
    }
    members.voters().filter(|voter| !listed.servers.contains_key(voter)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_has_to_list_all_voters_and_flags_one_member() {
        let of = |ids: &[u8]| Members::founding(ids.iter().copied().map(ServerId));
        let count =
            |listed, members, is_in_file| unlisted_voters(ServerId(1), &of(listed), &of(members), is_in_file).len();
        for (listed, members, in_file, in_flags) in [
            (&[1, 2, 3][..], &[1, 2, 3, 4, 5][..], 2, 0),
            (&[1, 2, 3], &[1, 4, 5], 2, 2),
            (&[1], &[1, 2, 3], 2, 0),
            (&[1, 2, 3], &[1, 2], 0, 0),
            (&[1, 2, 3], &[4, 5, 6], 0, 0),
        ] {
            assert_eq!(count(listed, members, true), in_file, "{listed:?} {members:?}");
            assert_eq!(count(listed, members, false), in_flags, "{listed:?} {members:?}");
        }
    }
}
