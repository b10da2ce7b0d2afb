//! The command `set`.

use clap::Args;
use quorate_client::{Call, Client, ops};
use quorate_json::StatDocument;

use crate::document::ZnodeStatDocument;
use crate::exit::Failure;
use crate::input::DataInput;
use crate::precondition::Precondition;
use crate::printer::Printer;
use crate::text;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate set /app/config/port 8081
  quorate set /app/config/port 8081 -v 3      only if the version is 3
  quorate set /app/config/port 8081 --upsert  creates it if missing
  date | quorate set /app/started -";

#[derive(Args, Debug)]
pub struct Set {
    /// Path of the znode
    pub(crate) path: String,

    #[command(flatten)]
    pub(crate) data: DataInput,

    /// Set null data, which differs from empty data
    #[arg(long, conflicts_with_all = ["data", "file", "base64"])]
    null: bool,

    /// Print the metadata after the change
    #[arg(short, long)]
    pub(crate) stat: bool,

    #[command(flatten)]
    precondition: Precondition,

    /// Create the znode if it does not exist
    #[arg(short, long, conflicts_with_all = ["version", "mzxid"])]
    upsert: bool,
}

impl Set {
    pub(crate) fn build_call(self, client: &Client) -> Result<Call<ops::SetData>, Failure> {
        if !self.null && !self.data.is_given() {
            return Err(Failure::Usage("no data is given: use an argument, `-`, --file or --null".to_owned()));
        }
        let mut call = client.set(self.path, self.data.read()?);
        if let Some(version) = self.precondition.version() {
            call = call.version(version);
        }
        if let Some(mzxid) = self.precondition.mzxid {
            call = call.mzxid(mzxid);
        }
        if self.upsert {
            call = call.upsert();
        }
        Ok(call)
    }

    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let path = self.path.clone();
        let stat = self.stat;
        let updated = self.build_call(client)?.await?;
        if printer.is_json() {
            let stat = StatDocument::from(&updated.stat);
            return printer.json(&ZnodeStatDocument { path: &path, created: Some(updated.created), stat });
        }
        if stat {
            printer.bytes(text::stat_block(&updated.stat).as_bytes())?;
        }
        Ok(())
    }
}
