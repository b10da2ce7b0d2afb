//! `Selection`: which txns and paths an undo takes back.

use clap::Args;
use quorate_client::{Author, NeededChanges};

use crate::commands::apply::present::Present;
use crate::disk_history::Extent;
use crate::document::parse_id;
use crate::exit::Failure;
use crate::exposure::is_at_or_below;

/// Without an option, it selects everything.
#[derive(Args, Clone, Debug, Default)]
#[command(about = None, long_about = None)]
pub(super) struct Selection {
    /// Take back only these transactions, and keep all other changes. Safe to repeat
    #[arg(long, value_name = "ZXID,..", value_delimiter = ',', value_parser = parse_id, conflicts_with = "Past")]
    pub(super) only: Vec<u64>,

    /// With a zxid or a time: take back only the transactions of this author, such as jwt:corp/ann. Safe to repeat
    #[arg(long, value_name = "IDENTITY", requires = "Past", conflicts_with = "only")]
    pub(super) author: Option<String>,

    /// Leave this znode and those below it as they are; absolute, or relative to PATH. Can be repeated
    #[arg(long, value_name = "PATH")]
    pub(super) exclude: Vec<String>,

    /// If all owners of a deleted znode have lost their access since, give it back to them anyway
    #[arg(long)]
    pub(super) keep_owners: bool,
}

impl Selection {
    /// Makes the excluded paths absolute.
    pub(super) fn below(&self, top: &str) -> Result<Selection, Failure> {
        let absolute = |text: &String| {
            let path =
                if text.starts_with('/') { text.clone() } else { format!("{}/{text}", top.trim_end_matches('/')) };
            let path = path.trim_end_matches('/');
            match is_at_or_below(path, top) && path.len() > top.len() && !path.contains('*') {
                true => Ok(path.to_owned()),
                false => Err(Failure::Usage(format!("--exclude {text}: name a znode below {top}, without wildcards"))),
            }
        };
        Ok(Selection { exclude: self.exclude.iter().map(absolute).collect::<Result<_, _>>()?, ..self.clone() })
    }

    /// Reads the log for the `needed` changes, or for all if an excluded path does not exist now: only the history can
    /// show that it once had an ephemeral znode.
    pub(super) fn extent(&self, needed: NeededChanges, present: &Present) -> Extent {
        let all_exist = self.exclude.iter().all(|path| present.has_root(path));
        Extent::Log(if all_exist { needed } else { NeededChanges::All })
    }

    /// Whether some txns of the range may stay.
    pub(super) fn chooses_txns(&self) -> bool {
        !self.only.is_empty() || self.author.is_some()
    }

    pub(super) fn has_txn(&self, zxid: u64, author: Option<&Author>) -> bool {
        match &self.author {
            Some(wanted) => author.is_some_and(|author| author.identity().unwrap_or(author.kind()) == wanted),
            None => self.only.is_empty() || self.only.contains(&zxid),
        }
    }

    pub(super) fn excludes(&self, path: &str) -> bool {
        self.exclusions_of(path).next().is_some()
    }

    pub(super) fn exclusions_of(&self, path: &str) -> impl Iterator<Item = &String> {
        self.exclude.iter().filter(move |top| is_at_or_below(path, top))
    }
}
