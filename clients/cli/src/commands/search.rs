//! The command `search`.

use clap::{Args, ValueEnum};
use futures_util::TryStreamExt as _;
use quorate_client::{Client, Error, Reason};
use quorate_json::MatchDocument;

use crate::exit::Failure;
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::{count_of, data_on_a_line};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate search db-7.example             in all names and data
  quorate search timeout /config --in data
  quorate search lock- --in names --limit 10

The text is no pattern. Each line has a path and, if the data contains the text,
the part around it. All lines show the state at one zxid.";

#[derive(Args, Debug)]
pub struct Search {
    /// Text to find
    text: String,

    /// Root of the subtree
    #[arg(default_value = "/")]
    path: String,

    /// Search only this part of each znode [default: both]
    #[arg(long = "in", value_enum, value_name = "PART")]
    target: Option<Target>,

    /// Distinguish the letters A to Z from a to z
    #[arg(short = 'c', long)]
    match_case: bool,

    /// Maximum number of znodes
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Target {
    Names,
    Data,
}

impl Search {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let search = client.search(&self.path, &self.text).limit(self.limit);
        let search = if self.match_case { search.match_case() } else { search };
        let mut matches = match self.target {
            None => search.await?,
            Some(Target::Names) => search.names_only().await?,
            Some(Target::Data) => search.data_only().await?,
        };
        let mut has_found = false;
        while let Some(found) = matches.try_next().await? {
            has_found = true;
            match &found.excerpt {
                _ if printer.is_json() => printer.json(&MatchDocument::from(&found))?,
                Some(excerpt) => printer.line(&format!("{} {}", found.path, data_on_a_line(excerpt)))?,
                None => printer.line(&found.path)?,
            }
        }
        printer.flush()?;
        if matches.is_truncated() {
            print_message(format_args!("quorate: more znodes match: raise --limit above {} to see them", self.limit));
        } else if matches.unreadable() > 0 {
            let subtrees = count_of(matches.unreadable(), "subtree");
            let message = format!(
                "not searched: {subtrees} whose top you may not read. If you may read a znode further down, search \
                 from its path"
            );
            return Err(Error::new(Reason::NoAuth, message).into());
        } else if !has_found && printer.is_terminal() {
            print_message(format_args!("no znode at or below {} contains {:?}", self.path, self.text));
        }
        Ok(())
    }
}
