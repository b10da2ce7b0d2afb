//! The command `undo`.
//!
//! It reads the subtree as `export` does, and compares and writes as `apply` does. Unlike `apply`, it writes the plan
//! that the user has seen, or nothing: it makes no new plan after a conflict.

mod acls;
mod earlier;
mod plan;
mod transactions;

use clap::Args;
use quorate_client::{Client, Error, PointInTime, Reason, TreeNode};

use self::earlier::Earlier;
use self::transactions::Transactions;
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
use crate::past::Past;
use crate::printer::Printer;
use crate::report::print_message;
use crate::state::{OfflineState, State};
use crate::text::escape_line;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate undo /app                        the last change at or below /app
  quorate undo /app --before 0x100000007   that transaction, and all later ones
  quorate undo /app --before 10m --dry-run --show-values

It shows what it would write, and asks. Then it writes all of that in one
transaction, which fails if one of those znodes has changed meanwhile. Deleted
znodes come back with their ACLs, and existing ones keep theirs. Sessions, locks
and what you may not read are left alone. `quorate history -R` shows the zxids.";

/// The zxid of the first record of every ensemble.
const FIRST_ZXID: u64 = 1 << 32;

/// The arguments of `undo`.
#[derive(Args, Debug)]
pub struct Undo {
    /// Root of the subtree, which may have been deleted
    #[arg(value_parser = parse_root)]
    path: String,

    #[command(flatten)]
    past: Past,

    /// Show what would be written, and check that it may be, without writing it
    #[arg(short = 'n', long)]
    dry_run: bool,

    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,

    /// Show the present and the earlier values, which may be secrets
    #[arg(long)]
    show_values: bool,

    /// Use several transactions if one is too small. Others can then see a part of the change
    #[arg(long)]
    allow_steps: bool,
}

impl Undo {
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
        self.check_zxid()?;
        let present = Present::read(client, &self.path).await?;
        let point = match self.past.point() {
            Some(point) => point,
            None => {
                let last = transactions::last_zxid(client, &self.path, &present).await?;
                acls::check_none_changed_after(last, client, &self.path, &present).await?;
                PointInTime::Zxid(last - 1)
            }
        };
        self.go_back_to(State::Past(point), &present, client, printer, confirm).await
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
        let present = Present::read(client, &self.path).await?;
        // Only the zxids of one ensemble show which znodes were created after that state.
        if state.cluster_id != State::Present.cluster_id(client) {
            let advice = "to copy its znodes anyway, use `quorate export` with the same options, and `quorate apply`";
            return Err(Failure::Other(format!("that state is from another ensemble than the servers: {advice}")));
        }
        self.go_back_to(State::Offline(state), &present, client, printer, async |what| ask_to_confirm(what)).await
    }

    /// A zxid that lacks a digit would name the time before the first txn, and so delete the whole subtree.
    fn check_zxid(&self) -> Result<(), Failure> {
        match self.past.before.or(self.past.at) {
            Some(PointInTime::Zxid(zxid)) if zxid <= FIRST_ZXID => Err(Failure::Usage(format!(
                "{} is before the first transaction: `quorate history -R` shows the zxids",
                hex(zxid)
            ))),
            _ => Ok(()),
        }
    }

    async fn go_back_to(
        &self,
        state: State<'_>,
        present: &Present,
        client: &Client,
        printer: &mut Printer,
        confirm: impl AsyncFnOnce(&str) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let earlier = Earlier::read(state, client, &self.path, present).await?;
        let plan = plan::back_to(&earlier, present);
        let transactions = Transactions::after(earlier.zxid, client, &self.path, present).await?;
        let created = Vec::from_iter(plan.changes.iter().filter_map(Change::created).cloned());
        acls::check_digests(&created)?;
        acls::check_privacy(&plan, &earlier, present)?;
        let are_new = true;
        let destination = Destination::read(client, &created, are_new).await?;
        let writer =
            Writer { client, is_rehearsal: true, inherited_bytes: plan.inherited_bytes(present), version_check: None };
        let rehearsed = writer.write(&plan.changes, &destination, self.allow_steps).await;

        // A closed output counts as a success, so its error must not come before the writing.
        let printed = self.print_plan(&plan, &earlier, &transactions, printer);
        earlier.warn_of_omissions();
        output::warn_of_exposure(&plan, present, true);
        let warning = "warning: the ACLs that come back grant more than the protected subtree around them does";
        print_list(warning, &destination.gains(&created));
        rehearsed?;
        let target = format!("{} as it was at zxid {}", escape_line(&self.path), hex(earlier.zxid));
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
            if matches!(written, Err(Failure::Apply { made: 1.., .. })) && matches!(state, State::Past(_)) {
                // Without a point, the next run would undo the last of these steps.
                print_message(format_args!("to continue, name the same state: --at {}", hex(earlier.zxid)));
            }
            written?;
        }
        output::print_summary(&plan, self.dry_run);
        printed
    }

    fn print_plan(
        &self,
        plan: &Plan<'_>,
        earlier: &Earlier,
        transactions: &Transactions,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        if printer.is_json() {
            let mut document = output::to_document(plan, self.show_values, self.dry_run);
            document["zxid"] = hex(earlier.zxid).into();
            document["transactions"] = transactions.to_document();
            return printer.json(&document).and_then(|()| printer.flush());
        }
        let printed = output::print_lines(plan, self.show_values, printer);
        // These come last, so that a long plan does not push them away from the question.
        if !plan.changes.is_empty() {
            transactions.print();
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
