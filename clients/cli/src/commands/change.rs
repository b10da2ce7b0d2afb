//! `Change`: an operation of a multi.

use clap::{Args, Parser, Subcommand};
use quorate_client::{Call, Client, ops};

use crate::commands::acl::SetAcl;
use crate::commands::create::Create;
use crate::commands::delete::Delete;
use crate::commands::set::Set;
use crate::exit::Failure;
use crate::likely_mistakes::LikelyMistakes;
use crate::precondition::Precondition;

/// A change on a line of its own, in the syntax of the command with the same name.
#[derive(Parser, Debug)]
#[command(no_binary_name = true, name = "", disable_help_flag = true, disable_help_subcommand = true)]
pub(crate) struct ChangeLine {
    #[command(subcommand)]
    pub(crate) change: Change,
}

#[derive(Subcommand, Debug)]
pub(crate) enum Change {
    Create(Create),
    Set(Set),
    #[command(visible_aliases = ["rm", "del"])]
    Delete(Delete),
    #[command(name = "setAcl", visible_alias = "set-acl")]
    SetAcl(SetAcl),
    Check(Check),
}

#[derive(Args, Debug)]
pub(crate) struct Check {
    /// Path of the znode, which has to exist unless --absent is given
    path: String,

    #[command(flatten)]
    precondition: Precondition,

    /// The znode must not exist
    #[arg(long, conflicts_with_all = ["version", "mzxid"])]
    absent: bool,
}

impl Change {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Change::Create(_) => "create",
            Change::Set(_) => "set",
            Change::Delete(_) => "delete",
            Change::SetAcl(_) => "setAcl",
            Change::Check(_) => "check",
        }
    }

    pub(crate) fn path(&self) -> &str {
        match self {
            Change::Create(create) => &create.path,
            Change::Set(set) => &set.path,
            Change::Delete(delete) => &delete.path,
            Change::SetAcl(set) => &set.path,
            Change::Check(check) => &check.path,
        }
    }

    /// Whether the data comes from standard input.
    pub(crate) fn reads_stdin(&self) -> bool {
        match self {
            Change::Create(create) => create.data.reads_stdin(),
            Change::Set(set) => set.data.reads_stdin(),
            Change::Delete(_) | Change::SetAcl(_) | Change::Check(_) => false,
        }
    }

    /// Whether to print the metadata after the change.
    pub(crate) fn wants_stat(&self) -> bool {
        match self {
            Change::Set(set) => set.stat,
            Change::SetAcl(set) => set.stat,
            Change::Create(_) | Change::Delete(_) | Change::Check(_) => false,
        }
    }

    pub(crate) fn add_mistakes_to(&self, mistakes: &mut LikelyMistakes) {
        match self {
            Change::Create(create) => create.add_mistakes_to(mistakes),
            Change::SetAcl(set) => mistakes.add_acl(&set.acl),
            Change::Set(_) | Change::Delete(_) | Change::Check(_) => {}
        }
    }

    /// Adds the change to `multi`.
    pub(crate) fn add_to(self, multi: Call<ops::Multi>, client: &Client) -> Result<Call<ops::Multi>, Failure> {
        Ok(match self {
            Change::Create(create) => multi.add(create.build_call(client)?),
            Change::Set(set) => multi.add(set.build_call(client)?),
            Change::Delete(delete) => multi.add(delete.build_call(client)),
            Change::SetAcl(set) => multi.add(set.build_call(client)),
            Change::Check(check) => multi.add(check.build_call(client)),
        })
    }
}

impl Check {
    fn build_call(self, client: &Client) -> quorate_client::Check {
        let check = client.check(self.path);
        match (self.precondition.version(), self.precondition.mzxid) {
            (Some(version), _) => check.version(version),
            (None, Some(mzxid)) => check.mzxid(mzxid),
            (None, None) if self.absent => check.not_exists(),
            (None, None) => check,
        }
    }
}
