//! The command `put`.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use quorate_client::{Client, CreateMode, Error, Reason, Stat};
use quorate_json::StatDocument;

use crate::document::ZnodeStatDocument;
use crate::exit::Failure;
use crate::input::DataInput;
use crate::printer::Printer;
use crate::report::print_message;
use crate::{duration, znode_kind};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate put /app/config/port 8080
  quorate put /app/cert < cert.pem     without DATA, reads standard input
  quorate put /app/note ''             with empty data
  quorate put /app/flags -- -verbose   with data that begins with a hyphen
  quorate put /up/a ok --ttl 30s       a heartbeat: creates or renews

For a write with a condition, use `set`. For a znode with an ACL, use `create`.";

#[derive(Args, Debug)]
pub struct Put {
    /// Path of the znode
    path: String,

    #[command(flatten)]
    data: DataInput,

    /// Create or renew a znode that is deleted after this time without children and changes: 500ms, 10s or 2m
    #[arg(short, long, value_name = "TIME", value_parser = duration::parse_with_unit)]
    ttl: Option<Duration>,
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
        let Written { is_created, stat } = match self.ttl {
            Some(ttl) => renew(client, &self.path, data, CreateMode::Ttl(ttl)).await?,
            None => write(client, &self.path, data).await?,
        };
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

/// Writes a znode of this kind only. It can expire, or be created by others, between any two calls.
async fn renew(client: &Client, path: &str, data: Option<Bytes>, mode: CreateMode) -> Result<Written, Error> {
    loop {
        match client.create(path, data.clone()).mode(mode).parents().await {
            Err(error) if is_refused(&error, Reason::NodeExists) => {}
            created => return created.map(|created| Written { is_created: true, stat: created.stat }),
        }
        match set_if_of_kind(client, path, data.clone(), mode).await {
            Err(error) if is_refused(&error, Reason::NoNode) || is_refused(&error, Reason::BadVersion) => {}
            written => return written,
        }
    }
}

async fn set_if_of_kind(client: &Client, path: &str, data: Option<Bytes>, mode: CreateMode) -> Result<Written, Error> {
    let present = znode_kind::read(client, path).await?;
    if present.mode != mode {
        let [present, wanted] = [present.mode, mode].map(znode_kind::describe);
        let message = format!("{path} has the mode {present}, not {wanted}: a mode cannot change, so delete it first");
        return Err(Error::new(Reason::BadArguments, message));
    }
    let updated = client.set(path, data).mzxid(present.stat.mzxid).await?;
    Ok(Written { is_created: false, stat: updated.stat })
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
