//! The problems of members whose data is from different incarnations: after a recovery, or with a leftover disk.

use std::collections::BTreeSet;

use quorate_client::proto::{self, Recovery, ServerFigures};
use quorate_client::{Member, MemberState, Membership};

use super::Severity::{Critical, Warning};
use super::{ClusterProblem, Ensemble, name_servers, problem};
use crate::time::Timestamp;

const FOREIGN_DISK_PAGE: &str = "operating/wrong-data.md#a-disk-of-another-ensemble";
const RECOVERY_PAGE: &str = "operating/lost-disks.md#when-old-members-return";

impl Ensemble {
    /// Two servers call each other foreign, so only the word of one that serves together with others counts.
    pub(super) fn is_outnumbered(&self, id: u32) -> bool {
        let with_state = |state| self.status.members.iter().filter(move |member| member.state == state);
        let has_learners = with_state(MemberState::Following).chain(with_state(MemberState::Observing)).count() > 0;
        let leads_others = |id| has_learners && with_state(MemberState::Leading).any(|leader| leader.server_id == id);
        self.figures()
            .filter(|(witness, figures)| figures.role() != proto::Role::Leading || leads_others(*witness))
            .any(|(_, figures)| figures.serving && figures.foreign_ids.contains(&id))
    }

    fn undecided_recoveries(&self) -> impl Iterator<Item = &Recovery> {
        let recoveries = self.figures().flat_map(|(_, figures)| &figures.recoveries);
        recoveries
            .filter(|recovery| !self.is_outnumbered(recovery.recovered_id) && !self.is_outnumbered(recovery.old_id))
    }

    pub(super) fn of_incarnations(&self) -> Vec<ClusterProblem> {
        let members = self.status.members.iter().map(|member| member.server_id);
        let outnumbered = members.filter(|id| self.is_outnumbered(*id)).map(of_outnumbered);
        let undecided = self.of_recovery().or_else(|| self.of_undecided_incarnations());
        outnumbered.chain(undecided).chain(self.of_unknown_peers()).chain(self.of_second_ensemble()).collect()
    }

    /// For empty servers that wait, because their settings lack servers that may have data.
    fn of_unknown_peers(&self) -> Option<ClusterProblem> {
        let waiting = || self.figures().filter(|(_, figures)| !figures.unknown_peer_ids.is_empty());
        waiting().next()?;
        let text = format!(
            "{} may have data, so no new ensemble is founded on the empty disks of {}: list all servers in `member` \
             there, and restart. Only if you want a new ensemble with an empty tree, restart a majority of the voters \
             once with --initialize",
            name_servers(waiting().flat_map(|(_, figures)| figures.unknown_peer_ids.iter().copied())),
            name_servers(waiting().map(|(id, _)| id))
        );
        Some(problem(Critical, None, "operating/starting.md#bootstrap-a-cluster", text))
    }

    fn of_second_ensemble(&self) -> Option<ClusterProblem> {
        let reported = self.figures().flat_map(|(_, figures)| figures.foreign_outsider_ids.iter().copied());
        // A member with foreign data reports this very ensemble as the other one.
        let is_outsider = |id: &u32| self.status.members.iter().all(|member| member.server_id != *id);
        let outsiders: BTreeSet<u32> = reported.filter(is_outsider).collect();
        outsiders.first()?;
        let text = format!(
            "there are two ensembles with this name, and clients may write to both: this one, and that of {}. Stop the \
             one whose data you do not want. On each of its hosts, run `quorate set-aside DATA_DIR`. Then list all \
             servers in `member` everywhere, and start them. `quorate export` saves the writes that this drops. This \
             report stays for ten minutes after the other servers have stopped",
            name_servers(outsiders.into_iter())
        );
        Some(problem(Critical, None, "operating/wrong-data.md#two-ensembles", text))
    }

    /// Whether the old members that run could elect a leader.
    fn has_old_majority(&self) -> bool {
        let old: BTreeSet<u32> = self.undecided_recoveries().map(|recovery| recovery.old_id).collect();
        let voters = || self.status.members.iter().filter(|member| member.membership != Some(Membership::Observer));
        let is_back = |member: &&Member| old.contains(&member.server_id) && member.state != MemberState::Unreachable;
        voters().filter(is_back).count() > voters().count() / 2
    }

    /// For old members that wait for the operator.
    fn of_recovery(&self) -> Option<ClusterProblem> {
        let undecided = || self.undecided_recoveries();
        let zxid = undecided().map(|recovery| recovery.zxid).min()?;
        let recovered = name_servers(undecided().map(|recovery| recovery.recovered_id));
        let old = name_servers(undecided().map(|recovery| recovery.old_id));
        let end_of_log = |recovery: &Recovery| Some(self.figures_of(recovery.old_id)?.storage?.logged_zxid);
        let ends: Option<Vec<u64>> = undecided().map(end_of_log).collect();
        let loss = match ends.and_then(|ends| ends.into_iter().max()) {
            Some(last) if last <= zxid => "none of their writes".to_owned(),
            Some(last) => format!("their txns after {zxid:#x} up to {last:#x}"),
            None => format!("their txns after {zxid:#x}, if they have any"),
        };
        let procedure = match self.has_old_majority() {
            true => "",
            false => {
                ". That stops all writes until a majority of the old voters runs, so start those first; if they are lost, \
                 stop all servers, and also run `quorate recover DATA_DIR` for the old data with the highest zxid"
            }
        };
        let text = format!(
            "the data of {recovered} was recovered at zxid {zxid:#x}, and the old members wait for your choice. To \
             keep the recovered data, set the data of {old} aside, which drops {loss}. To keep the old data, set the \
             data of {recovered} aside, which drops all writes since the recovery{procedure}. For either, stop the \
             server, run `quorate set-aside DATA_DIR` on its host, and start it again"
        );
        Some(problem(Critical, None, RECOVERY_PAGE, text))
    }

    /// For incarnations of which none has a majority.
    fn of_undecided_incarnations(&self) -> Option<ClusterProblem> {
        let (id, other) = self.figures().filter(|(id, _)| !self.is_outnumbered(*id)).find_map(|(id, figures)| {
            let other = figures.foreign_ids.iter().find(|other| !self.is_outnumbered(**other))?;
            Some((id, *other))
        })?;
        let disks: Vec<String> = self.figures().filter_map(|(id, figures)| describe_disk(id, figures)).collect();
        let disks = if disks.is_empty() { String::new() } else { format!(" ({})", disks.join("; ")) };
        let is_absent = |member: &&Member| {
            let is_undecided = ![id, other].contains(&member.server_id);
            is_undecided && member.state == MemberState::Unreachable && member.membership != Some(Membership::Observer)
        };
        let absent: Vec<u32> = self.status.members.iter().filter(is_absent).map(|member| member.server_id).collect();
        let remedy = match absent.is_empty() {
            false => format!(
                "keep all data directories, and start {}, so that a majority decides. If a disk is lost, start its \
                 server with an empty one, and ask again",
                name_servers(absent.into_iter())
            ),
            true => "if that lasts, no founding has a majority. Find out which one is yours, and stop all servers. Run \
                     `quorate recover DATA_DIR` for the highest zxid of that founding, and `quorate set-aside DATA_DIR` \
                     on the other hosts, and start all servers. Writes that only a lost disk had are lost"
                .to_owned(),
        };
        let text = format!(
            "servers {id} and {other} have data from different foundings of an ensemble with this name{disks}: {remedy}"
        );
        Some(problem(Critical, None, FOREIGN_DISK_PAGE, text))
    }
}

fn of_outnumbered(id: u32) -> ClusterProblem {
    let text = format!(
        "server {id} has data from another founding of an ensemble with this name, and does not count: start it with its \
         right disk. Or drop the writes that only this data has: stop the server, run `quorate set-aside DATA_DIR` on \
         its host, and start it again"
    );
    problem(Warning, id, FOREIGN_DISK_PAGE, text)
}

/// `None` for a server without data.
fn describe_disk(id: u32, figures: &ServerFigures) -> Option<String> {
    let zxid = figures.storage?.logged_zxid;
    // After a crash, a server applies the end of its log only when it has a leader. Until then, it may know no time.
    let written = match figures.last_txn_ms {
        0 if figures.founding_id.is_none() => return None,
        0 => String::new(),
        time_ms => format!(", written {}", Timestamp(time_ms)),
    };
    let founding = figures.founding_id.map_or("unknown".to_owned(), |founding| format!("{founding:#x}"));
    Some(format!("server {id}: founding {founding}, zxid {zxid:#x}{written}"))
}
