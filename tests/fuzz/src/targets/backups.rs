//! Uploads backups. The input is the content of a backup, which gets a matching digest and checksums, because anybody
//! who forges a backup can compute these. A server has to refuse the backup, or go on serving with its state.

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use quorate_client::Client;
use quorate_storage::{SnapshotFooter, SnapshotFramer, SnapshotHeader, SnapshotParser, SnapshotPart};
use quorate_tree::{SnapshotDecoder, SnapshotError, Tree};
use quorate_types::{ClusterId, LogPosition};

use crate::choices::Choices;
use crate::deployment::{stop_deployment, with_deployment};
use crate::{hits, released};

/// The first byte of an input chooses one of these.
const USES: [Use; 4] = [Use::Whole, Use::Tenant, Use::Subtree, Use::File];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    /// The backup replaces the whole state.
    Whole,
    /// It replaces a tenant by the same tenant.
    Tenant,
    /// It replaces a tenant by a subtree.
    Subtree,
    /// The input is the file itself, with its header and checksums.
    File,
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut files: Vec<Vec<u8>> = ["backup.qsnap", "protected.qsnap", "ended.qsnap"].map(released::read).into();
    with_deployment(async |deployment| files.push(download(&deployment.secured.operator).await));
    let mut seeds = Vec::new();
    for file in files {
        let content = content_of(&file).expect("the backup is valid");
        for (first_byte, usage) in (0..).zip(USES) {
            seeds.push([&[first_byte][..], if usage == Use::File { &file } else { &content }].concat());
        }
    }
    seeds
}

pub(super) fn run(input: &[u8]) {
    let mut choices = Choices::new(input);
    let usage = *choices.pick(&USES);
    let input = choices.rest();
    // A server runs the same parser and decoder, so only what they accept is worth the time of an upload.
    let file = match usage {
        Use::File => content_of(input).map(|_| input.to_vec()),
        Use::Whole | Use::Tenant | Use::Subtree => forge(input),
    };
    let Some(file) = file else { return hits::count("backup", "refused by the decoder") };
    let mut may_have_revoked = false;
    with_deployment(async |deployment| {
        let site = if matches!(usage, Use::Whole | Use::File) { &deployment.open } else { &deployment.secured };
        let restore = site.operator.restore(stream::iter([Bytes::from(file)])).force_cluster().allow_wider_access();
        let restore = match usage {
            Use::Whole | Use::File => restore,
            Use::Tenant => restore.tenant("shop"),
            Use::Subtree => restore.tenant("shop").subtree("/app"),
        };
        if restore.await.is_err() {
            return hits::count("backup", "refused by the server");
        }
        hits::count("backup", "restored");
        use_state(&site.operator).await;
        may_have_revoked = site.operator.status().await.is_err();
    });
    if may_have_revoked {
        stop_deployment();
    }
}

/// Reads, changes and deletes the restored znodes, as far as their ACLs allow, and backs them up again.
async fn use_state(client: &Client) {
    let mut paths = Vec::new();
    if let Ok(mut tree) = client.stream_tree("/").await {
        while let Some(Ok(znode)) = tree.next().await {
            paths.push(znode.path);
        }
    }
    let backup = download(client).await;
    let content = content_of(&backup).expect("the server writes a valid file");
    decode(&content).expect("the server can load its own snapshot");
    let changes = paths.iter().rev().filter(|path| *path != "/tenants/shop").map(async |path| {
        let child = format!("{}/n-", path.trim_end_matches('/'));
        if let Ok(created) = client.create(child, "").mode(quorate_client::CreateMode::PersistentSequential).await {
            let _ = client.delete(created.path).await;
        }
        let _ = client.set(path, "changed").await;
        let _ = client.delete(path).await;
    });
    futures_util::future::join_all(changes).await;
}

async fn download(client: &Client) -> Vec<u8> {
    let pieces = client.snapshot().await.expect("the server can be backed up");
    pieces.map(|piece| piece.expect("the backup is complete").to_vec()).concat().await
}

/// Returns `None` if the file is invalid.
fn content_of(file: &[u8]) -> Option<Vec<u8>> {
    let mut parser = SnapshotParser::default();
    parser.push(file);
    let mut content = Vec::new();
    while let Some(part) = parser.next().ok()? {
        if let SnapshotPart::Chunk(chunk) = part {
            content.extend_from_slice(&chunk);
        }
    }
    parser.finish().ok().map(|()| content)
}

fn decode(content: &[u8]) -> Result<Tree, SnapshotError> {
    let mut decoder = SnapshotDecoder::new(0);
    // Records are split between chunks.
    for chunk in content.chunks(1_000) {
        decoder.push(chunk)?;
    }
    decoder.finish()
}

/// Returns a file with this content, after correcting the digest in it. `None` if the content is still invalid.
fn forge(content: &[u8]) -> Option<Vec<u8>> {
    let mut content = content.to_vec();
    let mut decoded = decode(&content);
    if let Err(SnapshotError::WrongDigest { expected, found }) = decoded {
        let place = content.windows(16).position(|bytes| bytes == expected.to_le_bytes())?;
        content[place..][..16].copy_from_slice(&found.to_le_bytes());
        decoded = decode(&content);
    }
    let tree = decoded.ok()?;
    let position = LogPosition { zxid: tree.applied(), chain: 0 };
    let header = SnapshotHeader { cluster_id: ClusterId(1), position, epochs: Vec::new(), config: Bytes::new() };
    let (mut framer, head) = SnapshotFramer::begin(&header);
    let chunk_header = framer.chunk_header(&content);
    let footer = framer.end(&SnapshotFooter { digest: tree.digest(), ..SnapshotFooter::default() });
    Some([&head[..], &chunk_header, &content, &footer].concat())
}
