//! The command `undo`.
//!
//! It reads the subtree as `export` does, and compares and writes as `apply` does. Unlike `apply`, it writes the plan
//! that the user has seen, or nothing: it makes no new plan after a conflict.

mod acls;
mod changes;
mod conflicts;
mod earlier;
mod last_acls;
mod last_change;
mod lost_access;
mod past_znodes;
mod plan;
mod selection;
mod transactions;

use clap::Args;
use quorate_client::{Client, Error, PointInTime, Reason, TreeNode};

use self::earlier::Earlier;
use self::last_change::LastChange;
use self::selection::Selection;
use super::apply::plan::{Change, Plan};
use super::apply::present::Present;
use super::apply::transaction::Writer;
use super::apply::{output, parse_root};
use super::import::destination::Destination;
use crate::acl_rewrite::print_list;
use crate::confirm::ask_to_confirm;
use crate::document::hex;
use crate::exit::Failure;
use crate::exposure::parent_of;
use crate::past::{Past, check_zxid};
use crate::printer::Printer;
use crate::report::print_message;
use crate::state::{OfflineState, State};
use crate::text::escape_line;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate undo /app --only 0x100000007     that transaction; safe to repeat
  quorate undo /app                        the last change at or below /app
  quorate undo /app --before 0x100000007   that transaction, and all later ones
  quorate undo /app --before 0x100000007 --author jwt:corp/ci --exclude queue
  quorate undo /app --before 10m --dry-run --show-values

It shows what it would write, and asks. Then it writes all of that in one
transaction, which fails if one of those znodes has changed meanwhile. Deleted
znodes come back with their ACLs, and existing ones keep theirs. Sessions, locks
and what you may not read are left alone. `quorate history -R` shows the zxids.

With --only or --author, later changes of other znodes stay. If someone else has
changed the same znode since, nothing is written, and the exit code is 4.";

/// The arguments of `undo`.
#[derive(Args, Debug)]
pub struct Undo {
    /// Root of the subtree, which may have been deleted
    #[arg(value_parser = parse_root)]
    path: String,

    #[command(flatten)]
    past: Past,

    #[command(flatten)]
    selection: Selection,

    /// Show what would be written, and check that it may be, without writing it
    #[arg(short = 'n', long)]
    dry_run: bool,

    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,

    /// Show the current and the earlier values, which may be secrets
    #[arg(long)]
    show_values: bool,

    /// Use several transactions if one is too small. Others can then see a part of the change
    #[arg(long)]
    allow_steps: bool,
}

/// What an undo goes back to.
struct Source {
    earlier: Earlier,
    /// Only if the command names no point.
    last: Option<LastChange>,
    selection: Selection,
    is_offline: bool,
}

impl Undo {
    /// Whether the options need the history of the servers, instead of one state.
    #[must_use]
    pub fn chooses_transactions(&self) -> bool {
        self.selection.chooses_txns()
    }

    /// Returns the options that name the state to go back to.
    #[must_use]
    pub fn past(&self) -> Past {
        self.past
    }

    pub(crate) async fn run(
        &self,
        client: &Client,
        printer: &mut Printer,
        confirm: impl AsyncFnOnce(&str) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let top = &self.path;
        let selection = self.selection.below(top)?;
        let first_only = selection.only.iter().min();
        first_only.map(|zxid| PointInTime::Zxid(*zxid)).or(self.past.named()).map(check_zxid).transpose()?;
        if let (Some(_), Some(fixed)) = (&selection.author, self.past.age_as_time()) {
            // A later run could miss the mistake, and take back only the first run's undo.
            let reason = "--author needs a zxid or a time, because an age names another point in each run";
            return Err(Failure::Usage(format!("{reason}: use {fixed}")));
        }
        let point = first_only.map(|zxid| PointInTime::Zxid(zxid - 1)).or(self.past.point());
        let mut present = Present::read(client, top).await?;
        let (earlier, last) = match point {
            Some(point) if selection.chooses_txns() => {
                (Earlier::read_chosen(point, client, top, &present, &selection).await?, None)
            }
            Some(point) => (Earlier::read(State::Past(point), client, top, &mut present, &selection).await?, None),
            None => {
                let last = LastChange::find(client, top, &present, &selection).await?;
                (self.before_last(&last, client, &mut present, &selection).await?, Some(last))
            }
        };
        let source = Source { earlier, last, selection, is_offline: false };
        self.go_back_to(&source, &present, client, printer, confirm).await
    }

    async fn before_last(
        &self,
        last: &LastChange,
        client: &Client,
        present: &mut Present,
        selection: &Selection,
    ) -> Result<Earlier, Failure> {
        let read = async {
            acls::check_none_changed_after(last.zxid, client, &self.path, present).await?;
            Earlier::read(State::Recent(PointInTime::Zxid(last.zxid - 1)), client, &self.path, present, selection).await
        };
        match read.await {
            Err(Failure::Client(error)) if error.reason() == Reason::Compacted => {
                Err(Error::new(Reason::Compacted, last_change::only_on_disk(&self.path, last.zxid)).into())
            }
            earlier => earlier,
        }
    }

    /// Puts the subtree back as it is in the state of a backup or a log.
    ///
    /// # Errors
    /// The state is that of another ensemble, the user declines, or the servers refuse the change.
    pub async fn run_offline(
        &self,
        state: OfflineState<'_>,
        client: &Client,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        let selection = self.selection.below(&self.path)?;
        let mut present = Present::read(client, &self.path).await?;
        // Only the zxids of one ensemble show which znodes were created after that state.
        if state.cluster_id != State::Present.cluster_id(client) {
            let advice = "to copy its znodes anyway, use `quorate export` with the same options, and `quorate apply`";
            return Err(Failure::Other(format!("that state is from another ensemble than the servers: {advice}")));
        }
        let earlier = Earlier::read(State::Offline(state), client, &self.path, &mut present, &selection).await?;
        let source = Source { earlier, last: None, selection, is_offline: true };
        self.go_back_to(&source, &present, client, printer, async |what| ask_to_confirm(what)).await
    }

    async fn go_back_to(
        &self,
        source: &Source,
        present: &Present,
        client: &Client,
        printer: &mut Printer,
        confirm: impl AsyncFnOnce(&str) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let earlier = &source.earlier;
        let plan = plan::back_to(earlier, present, &source.selection);
        let created = Vec::from_iter(plan.changes.iter().filter_map(Change::created).cloned());
        acls::check_digests(&created, client).await?;
        acls::check_privacy(&plan, earlier, present)?;
        let are_new = true;
        let destination = Destination::read(client, &created, are_new).await?;
        let writer =
            Writer { client, is_rehearsal: true, inherited_bytes: plan.inherited_bytes(present), version_check: None };
        let rehearsed = writer.write(&plan.changes, &destination, self.allow_steps).await;

        // A closed output counts as a success, so its error must not come before the writing.
        let printed = self.print_plan(&plan, source, printer);
        if !printer.is_json() && !plan.changes.is_empty() {
            earlier.changes.transactions.point_to_earlier_batch(client, &self.path, present, &source.selection).await;
        }
        earlier.warn_of_omissions();
        output::warn_of_exposure(&plan, present, true);
        let warning = "warning: the ACLs that come back grant more than the protected subtree around them does";
        print_list(warning, &destination.gains(&created));
        if !earlier.knows_lost_access && !created.is_empty() {
            print_message("warning: not all later ACLs are known, so access that was taken away since may come back");
        }
        warn_of_queues(&plan);
        rehearsed?;
        let top = escape_line(&self.path);
        let target = match earlier.is_partial {
            true => format!("what these transactions have replaced in {top}"),
            false => format!("{top} as it was at zxid {}", hex(earlier.zxid)),
        };
        if plan.changes.is_empty() {
            let apart = if plan.kept.is_empty() { "" } else { "apart from the kept znodes, " };
            print_message(format_args!("nothing to undo: {apart}no persistent znode differs from {target}"));
            return printed;
        }
        if !self.dry_run {
            if !self.yes {
                confirm(&format!("putting back {target} ({})", output::intentions(&plan))).await?;
                self.check_unchanged(&plan, present, client).await?;
            }
            let writer = Writer { is_rehearsal: false, ..writer };
            let written = writer.write(&plan.changes, &destination, self.allow_steps).await;
            if matches!(written, Err(Failure::Apply { made: 1.., .. })) && !source.is_offline && !earlier.is_partial {
                // Without a point, the next run would undo the last of these steps.
                print_message(format_args!("to continue, name the same state: --at {}", hex(earlier.zxid)));
            }
            written?;
        }
        output::print_summary(&plan, self.dry_run);
        printed
    }

    fn print_plan(&self, plan: &Plan<'_>, source: &Source, printer: &mut Printer) -> Result<(), Failure> {
        let changes = &source.earlier.changes;
        let printed = if printer.is_json() {
            let mut document = output::to_document(plan, self.show_values, self.dry_run);
            document["zxid"] = hex(source.earlier.zxid).into();
            changes.transactions.add_to(&mut document);
            printer.json(&document).and_then(|()| printer.flush())
        } else {
            output::print_lines(plan, self.show_values, printer)
        };
        // These come last, so that a long plan does not push them away from the question.
        if !printer.is_json() && !plan.changes.is_empty() {
            changes.transactions.print(&self.path, changes.has_all_txns);
        }
        if let Some(last) = source.last.as_ref()
            && !plan.changes.is_empty()
        {
            last.warn();
        }
        printed
    }

    /// The user may take long to answer. The txn itself notices new data, but has no condition for an ACL.
    async fn check_unchanged(&self, plan: &Plan<'_>, shown: &Present, client: &Client) -> Result<(), Failure> {
        let now = Present::read(client, &self.path).await?;
        let conflict = |path: &str| {
            let message = format!("nothing was changed: {path} has changed since the preview");
            Err(Error::new(Reason::BadVersion, message).into())
        };
        for change in &plan.changes {
            let versions = |znode: &TreeNode| (znode.stat.mzxid, znode.stat.aversion);
            if change.existing().map(versions) != now.znodes.get(change.path()).map(versions) {
                return conflict(change.path());
            }
            let parent = parent_of(change.path()).unwrap_or("/");
            if shown.znodes.contains_key(parent) && !now.znodes.contains_key(parent) {
                return conflict(parent);
            }
        }
        Ok(())
    }
}

/// Going back in a queue deletes jobs that wait, and brings back those that are done.
fn warn_of_queues(plan: &Plan<'_>) {
    let is_item = |change: &&Change<'_>| !matches!(change, Change::Update(..)) && has_sequence_number(change.path());
    let queues = plan.changes.iter().filter(is_item).filter_map(|change| parent_of(change.path()));
    let warning =
        "warning: these look like queues, in which waiting jobs would go and finished ones return; see --exclude";
    print_list(warning, &queues.map(str::to_owned).collect());
}

/// Ten digits that do not begin with 0 are more likely a time.
fn has_sequence_number(path: &str) -> bool {
    path.as_bytes().last_chunk::<10>().is_some_and(|end| end[0] == b'0' && end.iter().all(u8::is_ascii_digit))
}
