//! Asks the servers whether they would accept the znodes of an import, before the first one is created.
//!
//! The limit of data is a setting of the leader, and that of paths depends on the tenant. So the servers decide: they
//! get the write in a multi whose last check cannot hold, which changes nothing. Servers of all releases check the
//! arguments of a write before they look at the znodes.

use std::collections::HashSet;

use futures_util::{StreamExt as _, stream};
use quorate_client::{Acl, Client, CreateMode, Error, MultiReply, Reason};

use crate::commands::export_document::ImportedZnode;
use crate::concurrent_requests::IN_FLIGHT_MAX;
use crate::input::DATA_BYTES_MAX;
use crate::text::shorten;

/// Size of data that all servers accept.
const USUAL_DATA_BYTES: usize = 1_048_487;

/// Length of a path that all servers accept, also below the root of a tenant.
const USUAL_PATH_BYTES: usize = 4_000;

/// What is known about the servers' limit of data.
pub(super) struct DataProbe {
    accepted: usize,
    /// Whether a size has exceeded the limit, which is then `accepted`.
    pub(super) is_limit: bool,
}

impl DataProbe {
    pub(super) fn new() -> DataProbe {
        DataProbe { accepted: USUAL_DATA_BYTES, is_limit: false }
    }

    /// Returns the limit if `bytes` exceeds it, and otherwise at least `bytes`.
    pub(super) async fn limit_for(&mut self, client: &Client, bytes: usize) -> Result<usize, Error> {
        while bytes > self.accepted && !self.is_limit {
            // A message of several times the limit would be refused without the limit being named.
            let size = bytes.min(2 * self.accepted).min(DATA_BYTES_MAX);
            let multi = client.multi().add(client.set("/", vec![0_u8; size])).add(client.check("/").not_exists());
            match refusal(multi.send().await, &[Reason::TooLarge])? {
                None => {
                    self.accepted = size;
                    self.is_limit = size == DATA_BYTES_MAX && bytes > size;
                }
                Some(error) => {
                    // The message ends with "the maximum is 1048487".
                    let named = error.message().rsplit(' ').next().and_then(|word| word.parse().ok());
                    let named = named.filter(|named| (self.accepted..size).contains(named));
                    self.accepted = named.unwrap_or(self.accepted);
                    self.is_limit = true;
                }
            }
        }
        Ok(self.accepted)
    }
}

/// Checks paths, ACLs and times to live. The error names the first znode that the servers refuse.
pub(crate) async fn check_znodes(
    client: &Client,
    file: &str,
    nodes: impl Iterator<Item = &ImportedZnode>,
) -> Result<(), Error> {
    let mut seen = HashSet::new();
    let doubtful = nodes.filter(|node| node.path != "/").filter(|node| {
        let has_attributes = node.acl.is_some() || matches!(node.mode, CreateMode::Ttl(_));
        (has_attributes && seen.insert(format!("{:?} {:?}", node.acl, node.mode))) || !is_usual(client, &node.path)
    });
    let checks = doubtful.map(|node| async move {
        let create = client.create(&node.path, "").mode(node.mode).acl(node.acl.clone().unwrap_or_else(Acl::open));
        let reply = client.multi().add(create).add(client.check(&node.path).not_exists()).send().await;
        let reasons = [Reason::InvalidPath, Reason::InvalidAcl, Reason::TooLarge, Reason::BadArguments];
        let Some(error) = refusal(reply, &reasons)? else { return Ok(()) };
        let line = node.line.map(|line| format!("line {line}: ")).unwrap_or_default();
        // The user has sent no multi.
        let cause = error.message().replace("operations[0].create.", "").replace("operations[0].", "");
        Err(Error::new(error.reason(), format!("{file}: {line}{}: {cause}", shorten(&node.path))))
    });
    let mut results = stream::iter(checks).buffered(IN_FLIGHT_MAX);
    while let Some(result) = results.next().await {
        result?;
    }
    Ok(())
}

/// Whether a path is valid beyond doubt.
fn is_usual(client: &Client, path: &str) -> bool {
    let is_usual_name =
        |name: &str| !["", ".", ".."].contains(&name) && name.bytes().all(|byte| matches!(byte, b' '..=b'~'));
    client.outside_chroot(path).1.len() <= USUAL_PATH_BYTES && path.split('/').skip(1).all(is_usual_name)
}

/// Returns the error of a multi if it has one of these reasons. Fails if the servers have not decided.
fn refusal(reply: Result<MultiReply, Error>, reasons: &[Reason]) -> Result<Option<Error>, Error> {
    match reply {
        Err(error) if reasons.contains(&error.reason()) => Ok(Some(error)),
        Err(error) if error.is_retryable() => Err(Error::new(error.reason(), error.message())),
        // As intended; or the caller may not write, which the import itself reports.
        Ok(_) | Err(_) => Ok(None),
    }
}
