//! The command `put`.

use std::io::{self, IsTerminal as _};

use bytes::Bytes;
use clap::Args;
use quorate_client::{Client, Error, Reason, Stat};
use quorate_json::StatDocument;

use crate::document::ZnodeStatDocument;
use crate::exit::Failure;
use crate::input::DataInput;
use crate::printer::Printer;
use crate::report::print_message;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate put /app/config/port 8080
  quorate put /app/cert < cert.pem     without DATA, reads standard input
  quorate put /app/note ''             with empty data
  quorate put /app/flags -- -verbose   with data that begins with a hyphen

For a write with a condition, use `set`. For a znode with an ACL or a time to
live, use `create`.";

#[derive(Args, Debug)]
pub struct Put {
    /// Path of the znode
    path: String,

    #[command(flatten)]
    data: DataInput,
}

struct Written {
    is_created: bool,
    stat: Stat,
}

impl Put {
    pub(crate) fn reads_stdin(&self) -> bool {
        !self.data.is_given() || self.data.reads_stdin()
    }

    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        if self.reads_stdin() && io::stdin().is_terminal() {
            print_message("type the data, and end it with Ctrl-D");
        }
        let has_source = self.data.is_given();
        let data = self.data.or_stdin().read()?;
        // A script whose variable is empty and unquoted gets here, too.
        if !has_source && data.as_ref().is_some_and(Bytes::is_empty) {
            let line = shell_words::join(["quorate", "put", &self.path, ""]);
            return Err(Failure::Usage(format!(
                "there is no DATA, and standard input is empty; for empty data: {line}"
            )));
        }
        let Written { is_created, stat } = write(client, &self.path, data).await?;
        if printer.is_json() {
            let stat = StatDocument::from(&stat);
            printer.json(&ZnodeStatDocument { path: &self.path, created: Some(is_created), stat })?;
        }
        Ok(())
    }
}

/// An upsert creates no parents, so the first znode below a new parent takes a second call.
async fn write(client: &Client, path: &str, data: Option<Bytes>) -> Result<Written, Error> {
    match upsert(client, path, data.clone()).await {
        Err(error) if is_refused(&error, Reason::NoParent) => {}
        written => return written,
    }
    match client.create(path, data.clone()).parents().await {
        Ok(created) => Ok(Written { is_created: true, stat: created.stat }),
        // Another client has created the znode since the first call.
        Err(error) if is_refused(&error, Reason::NodeExists) => upsert(client, path, data).await,
        Err(error) => Err(error),
    }
}

async fn upsert(client: &Client, path: &str, data: Option<Bytes>) -> Result<Written, Error> {
    let updated = client.set(path, data).upsert().await?;
    Ok(Written { is_created: updated.created, stat: updated.stat })
}

/// Whether a write has failed for this reason, and can no longer take effect. If it still can, another write must not
/// follow: the command would report success, and the first write could later replace a newer value.
fn is_refused(error: &Error, reason: Reason) -> bool {
    error.reason() == reason && !error.maybe_applied()
}
