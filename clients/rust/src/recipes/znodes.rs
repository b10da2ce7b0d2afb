//! Operations on znodes for recipes: directories, lists, deletions.

use super::paths::parent_of;
use super::retry::retry;
use crate::ops::ListChildren;
use crate::{Call, Child, Client, CreateMode, Data, Error, Reason};

/// Makes a call that needs a directory. If the directory does not exist, creates it and repeats the call.
pub(super) async fn with_directory<T, C>(
    client: &Client,
    directory: &str,
    mut call: impl FnMut() -> C,
) -> Result<T, Error>
where
    C: Future<Output = Result<T, Error>>,
{
    loop {
        match call().await {
            Err(error) if matches!(error.reason(), Reason::NoParent | Reason::NoNode) => {
                ensure_directory(client, directory).await?;
            }
            outcome => return outcome,
        }
    }
}

/// Lists the names of all children; none if the znode does not exist. Children that exist during the whole call are in
/// the list.
pub(super) async fn list_names(client: &Client, path: &str) -> Result<Vec<String>, Error> {
    let children = list_all_pages(client.children(path)).await?;
    Ok(children.into_iter().map(|child| child.name).collect())
}

/// Does the same as [`list_names`], but returns the children with their data.
pub(super) async fn list_with_data(client: &Client, path: &str) -> Result<Vec<Child>, Error> {
    list_all_pages(client.children(path).with_data()).await
}

pub(super) async fn list_all_pages(first_page: Call<ListChildren>) -> Result<Vec<Child>, Error> {
    let mut all: Vec<Child> = Vec::new();
    loop {
        let after = all.last().map_or("", |last| last.name.as_str());
        let next_page = first_page.clone().after(after);
        match retry(|| next_page.clone().send()).await {
            Ok(page) => {
                let more = page.more && !page.children.is_empty();
                all.extend(page.children);
                if !more {
                    return Ok(all);
                }
            }
            Err(error) if error.reason() == Reason::NoNode => return Ok(Vec::new()),
            Err(error) => return Err(error),
        }
    }
}

/// Deletes a znode if it exists. Returns a zxid at which it did not exist; `u64::MAX` if the server sent none.
pub(super) async fn delete(client: &Client, path: &str) -> Result<u64, Error> {
    match retry(|| client.delete(path).send()).await {
        Ok(deleted) => Ok(deleted.zxid),
        Err(error) if error.reason() == Reason::NoNode => Ok(error.zxid().unwrap_or(u64::MAX)),
        Err(error) => Err(error),
    }
}

/// Deletes a znode if it has this `mzxid`.
pub(super) async fn delete_version(client: &Client, path: &str, mzxid: u64) -> Result<(), Error> {
    match retry(|| client.delete(path).mzxid(mzxid).send()).await {
        Ok(_) => Ok(()),
        Err(error) if matches!(error.reason(), Reason::NoNode | Reason::BadVersion) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Waits until the outcome of all earlier writes of the session is final and visible to its reads. That includes writes
/// whose calls were dropped. A copy of such a write may be delayed on a server that the session has left.
///
/// Creates and deletes a znode at `path`. The request id of the deletion tells the ensemble that the earlier writes are
/// finished, so the ensemble rejects copies that arrive later. Writes without request ids may still take effect later.
pub(super) async fn settle_earlier_writes(client: &Client, path: &str) -> Result<(), Error> {
    let ids = client.request_ids();
    let last_sequence = ids.map_or(0, |ids| ids.last_sequence());
    let create = client.create(path, Data::null()).mode(CreateMode::Ephemeral);
    match with_directory(client, parent_of(path), || retry(|| create.clone().send())).await {
        Ok(_) => {}
        // An earlier attempt created the znode, and its reply was lost.
        Err(error) if error.reason() == Reason::NodeExists => {}
        Err(error) => return Err(error),
    }
    // Replies arrive in the order of the session's calls, and the session does not repeat a write once it has made a
    // later call. So the reply to the creation shows that no earlier write is in flight, even if the future of such a
    // write still exists and is not polled.
    if let Some(ids) = ids {
        ids.finish_through(last_sequence);
    }
    delete(client, path).await.map(|_| ())
}

/// Creates a directory if it does not exist. It is a container: the ensemble deletes it some seconds after its last
/// child was deleted, unless it has data.
pub(super) async fn ensure_directory(client: &Client, path: &str) -> Result<(), Error> {
    match retry(|| client.create(path, Data::null()).directory().parents().send()).await {
        Ok(_) => Ok(()),
        Err(error) if error.reason() == Reason::NodeExists => Ok(()),
        Err(error) => Err(error),
    }
}
