//! The commands `delete` and `deleteall`.

use clap::Args;
use futures_util::StreamExt as _;
use quorate_client::{Call, Client, Error, Reason, ops};

use crate::document::{DeletedDocument, hex};
use crate::exit::Failure;
use crate::hidden_znodes::HiddenZnodes;
use crate::precondition::Precondition;
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::count_of;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate delete /app/config/port
  quorate delete /app/config/port -v 3    only if it still has version 3";

pub(crate) const DELETEALL_EXAMPLES: &str = "\
Examples:
  quorate deleteall /app          asks, then deletes all in one txn if it fits
  quorate deleteall /app --yes    does not ask
  quorate deleteall /big -b 100   deletes 100 znodes in each txn";

/// Maximum number of znodes that one recursive delete can remove.
const ONE_TXN_MAX: u64 = 10_000;

/// Default number of znodes to delete in each txn, if one txn is not enough.
const BATCH_DEFAULT: u16 = 1_000;

/// Maximum number of passes over a large tree. Other clients may create znodes in it meanwhile.
const PASSES_MAX: u32 = 5;

#[derive(Args, Debug)]
pub struct Delete {
    /// Path of the znode
    pub(crate) path: String,

    #[command(flatten)]
    precondition: Precondition,
}

impl Delete {
    /// Builds the call for the servers.
    pub(crate) fn build_call(&self, client: &Client) -> Call<ops::Delete> {
        let mut call = client.delete(&self.path);
        if let Some(version) = self.precondition.version() {
            call = call.version(version);
        }
        if let Some(mzxid) = self.precondition.mzxid {
            call = call.mzxid(mzxid);
        }
        call
    }

    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        self.build_call(client).await?;
        if printer.is_json() {
            printer.json(&DeletedDocument { path: &self.path, deleted: 1 })?;
        }
        Ok(())
    }
}

#[derive(Args, Debug)]
pub struct DeleteAll {
    /// Path of the znode
    path: String,

    /// Number of znodes to delete in each txn [default: all in one txn, or up to 1000 if they do not fit into one]
    #[arg(short, long, value_name = "ZNODES", value_parser = clap::value_parser!(u16).range(1..=4096))]
    batch: Option<u16>,

    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

impl DeleteAll {
    /// Deletes the subtree. `confirm` is called with a description, unless --yes is set. It is called again if the
    /// deletion turns out to need batches, because then it is no longer atomic.
    pub(crate) async fn run(
        self,
        client: &Client,
        printer: &mut Printer,
        mut confirm: impl AsyncFnMut(&str) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let descendants = client.count_descendants(&self.path).await?.count;
        let what = match descendants {
            0 => format!("deleting {}, which has no descendants", self.path),
            1 => format!("deleting {} and its descendant", self.path),
            _ => format!("deleting {} and its {descendants} descendants", self.path),
        };
        let mut batch = batch_size(descendants, self.batch);
        let deleted = loop {
            let how = batch.map_or_else(String::new, |batch| format!(" in batches of {batch}"));
            if !self.yes {
                confirm(&format!("{what}{how}")).await?;
            }
            if let Some(batch) = batch {
                break self.run_in_batches(client, printer, batch.into()).await?;
            }
            // The argument 0 stands for the upper limit of the servers.
            match client.delete(&self.path).recursive(0).await {
                Err(error) if exceeds_one_txn(&error) => {
                    print_message("the subtree does not fit into one txn, so it needs batches");
                    batch = Some(BATCH_DEFAULT);
                }
                outcome => break outcome?.count.into(),
            }
        };
        if printer.is_json() {
            return printer.json(&DeletedDocument { path: &self.path, deleted });
        }
        print_message(format_args!("{} deleted", count_of(deleted, "znode")));
        Ok(())
    }

    /// Returns the number of deleted znodes. After a failure, it reports how far it got.
    async fn run_in_batches(&self, client: &Client, printer: &mut Printer, batch: usize) -> Result<u64, Failure> {
        let mut progress = Progress::default();
        let outcome = delete_in_batches(client, &self.path, batch, &mut progress).await;
        let Progress { deleted, txns, first_zxid } = progress;
        // By itself, `undo` would take back only the last batch.
        if let Some(first) = first_zxid
            && txns > 1
            && printer.is_terminal()
        {
            print_message(format_args!("to undo all batches, run `quorate undo` with --before {}", hex(first)));
        }
        if let Err(failure) = &outcome {
            if printer.is_json() {
                // A closed standard output must not hide the failure of the deletion.
                let _ = printer.json(&DeletedDocument { path: &self.path, deleted });
            } else {
                print_message(describe_stop(deleted, failure));
            }
        }
        outcome.map(|()| deleted)
    }
}

/// Whether the servers have refused a deletion for its size. Its txn has the path and two ACLs of each znode, so the
/// number of znodes does not show that in advance.
fn exceeds_one_txn(error: &Error) -> bool {
    matches!(error.reason(), Reason::TooLarge | Reason::TooMany) && !error.maybe_applied()
}

/// Returns the number of znodes in each txn; `None` to delete all in one txn. `descendants` does not include the top
/// znode, which the txn deletes, too. `batch` is the value of `--batch`.
fn batch_size(descendants: u64, batch: Option<u16>) -> Option<u16> {
    batch.or((descendants >= ONE_TXN_MAX).then_some(BATCH_DEFAULT))
}

/// Describes the results of a deletion in batches after a failure, and how to continue.
fn describe_stop(deleted: u64, failure: &Failure) -> String {
    let is_unknown = matches!(failure, Failure::Client(error) if error.maybe_applied());
    let unknown = if is_unknown { ", one batch with unknown result" } else { "" };
    let advice = "to continue, resolve the error and repeat the command";
    format!("stopped: {} deleted{unknown}; {advice}", count_of(deleted, "znode"))
}

/// What the batches have done so far.
#[derive(Default)]
struct Progress {
    deleted: u64,
    txns: u64,
    first_zxid: Option<u64>,
}

/// Deletes from the leaves up. `progress` is valid after a failure, too. Znodes that other clients create meanwhile are
/// deleted in another pass. Batches are halved until they fit into a txn.
async fn delete_in_batches(
    client: &Client,
    path: &str,
    mut batch: usize,
    progress: &mut Progress,
) -> Result<(), Failure> {
    for _ in 0..PASSES_MAX {
        let mut paths = Vec::new();
        let mut tree = match client.stream_tree(path).await {
            Err(error) if error.reason() == Reason::NoNode && progress.deleted > 0 => return Ok(()),
            tree => tree?,
        };
        let mut hidden = HiddenZnodes::new(false);
        while let Some(node) = tree.next().await {
            let node = node?;
            hidden.on_returned(&node.path, node.stat.num_children);
            paths.push(node.path);
        }
        if let Some(hidden) = hidden.describe() {
            let advice = "repeat the command as a client with the permission READ";
            return Err(Failure::Other(format!("batches cannot delete {path}, which has {hidden}: {advice}")));
        }
        // The stream has parents before their children, so the znodes are deleted in reverse order.
        let mut is_incomplete = false;
        while !paths.is_empty() {
            let rest = paths.len().saturating_sub(batch);
            let multi = paths[rest..].iter().rev().fold(client.multi(), |multi, path| multi.add(client.delete(path)));
            let reply = match multi.outcomes().await {
                Err(error) if exceeds_one_txn(&error) && batch > 1 => {
                    batch /= 2;
                    continue;
                }
                reply => reply?,
            };
            paths.truncate(rest);
            let zxid = reply.zxid;
            match reply.into_result() {
                Ok(results) => {
                    progress.deleted += results.len() as u64;
                    progress.txns += 1;
                    progress.first_zxid.get_or_insert(zxid);
                }
                // A delayed copy of this batch could delete znodes that are created later.
                Err(error) if error.maybe_applied() => return Err(error.into()),
                Err(error) if matches!(error.reason(), Reason::NotEmpty | Reason::NoNode) => is_incomplete = true,
                Err(error) => return Err(error.into()),
            }
        }
        if !is_incomplete {
            return Ok(());
        }
    }
    let advice = "repeat the command, or stop these clients";
    Err(Failure::Other(format!("{path} still exists, since other clients keep changing its subtree: {advice}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_trees_are_deleted_in_batches() {
        assert_eq!(batch_size(0, None), None);
        assert_eq!(batch_size(9_999, None), None);
        assert_eq!(batch_size(10_000, None), Some(1_000));
        assert_eq!((batch_size(3, Some(2)), batch_size(20_000, Some(7))), (Some(2), Some(7)));
    }
}
