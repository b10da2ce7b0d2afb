//! Commands that create, change and delete znodes.

use std::borrow::Cow;
use std::io::{self, Read as _};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use quorate_jute::OpCode;
use quorate_types::Acl;
use quorate_types::limits::HIGHEST_DATA_BYTES;

use super::read::Subtree;
use super::{acl, usage};
use crate::zookeeper_cli::arguments::Arguments;
use crate::zookeeper_cli::client::{Client, NewZnode, UNWATCHED};
use crate::zookeeper_cli::failure::Failure;
use crate::zookeeper_cli::format;
use crate::zookeeper_cli::output::Output;

/// Maximum time to live, in milliseconds.
const TTL_MS_MAX: i64 = 0xff_ffff_ffff;

/// Znodes that `deleteall` deletes in one txn by default.
const DEFAULT_BATCH_SIZE: usize = 1000;

/// Maximum length of standard input. Base64 has four characters for three bytes, and may contain line breaks.
const STDIN_BYTES_MAX: usize = 2 * HIGHEST_DATA_BYTES;

/// Returns the data that an argument stands for: with `reads_stdin`, `-` is standard input.
async fn read_data(argument: &str, reads_stdin: bool) -> Result<Cow<'_, [u8]>, Failure> {
    if !reads_stdin || argument != "-" {
        return Ok(Cow::Borrowed(argument.as_bytes()));
    }
    // Another thread waits for the input, so that the session stays alive.
    let read = tokio::task::spawn_blocking(|| {
        let mut data = Vec::new();
        io::stdin().lock().take(STDIN_BYTES_MAX as u64 + 1).read_to_end(&mut data).map(|_| data)
    });
    let data = read.await.map_err(io::Error::from).flatten();
    let data = data.map_err(|error| Failure::Other(format!("cannot read standard input: {error}")))?;
    if data.len() > STDIN_BYTES_MAX {
        return Err(Failure::Other(format!("too much data: a znode can have {HIGHEST_DATA_BYTES} bytes")));
    }
    Ok(Cow::Owned(data))
}

pub(super) async fn create(
    words: &[String],
    reads_stdin: bool,
    client: &Client,
    out: &mut Output,
) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &["s", "e", "c"], &["t"])?;
    let path = arguments.operand(0).ok_or_else(|| usage("create"))?;
    let (opcode, flags, ttl_ms) = create_mode(&arguments)?;
    let acl = match arguments.operand(2) {
        Some(text) => acl::parse(text, out)?,
        None => Acl::OPEN.entries(),
    };
    let data = match arguments.operand(1) {
        Some(argument) => Some(read_data(argument, reads_stdin).await?),
        None => None,
    };
    let data = data.as_deref();
    let znode = NewZnode { path, data, acl, opcode, flags, is_sequential: arguments.has("s"), ttl_ms };
    let created = client.create(&znode).await?;
    Ok(out.message(format_args!("Created {created}"))?)
}

/// Returns the operation, the number of the create mode (`CreateMode.toFlag`), and the time to live.
fn create_mode(arguments: &Arguments<'_>) -> Result<(OpCode, i32, i64), Failure> {
    let [is_sequential, is_ephemeral, is_container] = ["s", "e", "c"].map(|option| arguments.has(option));
    let other = |text: &str| Err(Failure::Other(text.to_owned()));
    if is_container && (is_sequential || is_ephemeral) {
        return other("-c cannot be combined with -s or -e. Containers cannot be ephemeral or sequential.");
    }
    let Some(ttl) = arguments.value("t") else {
        return Ok(match (is_container, is_ephemeral, is_sequential) {
            (true, _, _) => (OpCode::CreateContainer, 4, 0),
            (_, false, false) => (OpCode::Create, 0, 0),
            (_, true, false) => (OpCode::Create, 1, 0),
            (_, false, true) => (OpCode::Create, 2, 0),
            (_, true, true) => (OpCode::Create, 3, 0),
        });
    };
    let Ok(ttl_ms) = ttl.parse::<i64>() else { return other("-t argument must be a long value") };
    if is_ephemeral {
        return other("TTLs cannot be used with Ephemeral znodes");
    }
    if is_container {
        return other("TTLs cannot be used with Container znodes");
    }
    if !(1..=TTL_MS_MAX).contains(&ttl_ms) {
        return other(&format!("ttl must be positive and cannot be larger than: {TTL_MS_MAX}"));
    }
    Ok((OpCode::CreateTtl, if is_sequential { 6 } else { 5 }, ttl_ms))
}

pub(super) async fn set(words: &[String], reads_stdin: bool, client: &Client, out: &mut Output) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &["s", "b"], &["v"])?;
    let (Some(path), Some(data)) = (arguments.operand(0), arguments.operand(1)) else { return Err(usage("set")) };
    let mut data = read_data(data, reads_stdin).await?;
    if arguments.has("b") {
        let text: Vec<u8> = data.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect();
        let decoded = BASE64_STANDARD.decode(text);
        data = Cow::Owned(decoded.map_err(|error| Failure::Other(format!("invalid base64: {error}")))?);
    }
    // Unlike ZooKeeper 3.9, checks the version in the old form `set path data [version]`. Without this check, the
    // command would overwrite a newer change.
    let old_form = arguments.operand(2).and_then(|text| text.parse::<i32>().ok());
    let version = arguments.number::<i32>("v")?.or(old_form);
    let stat = client.set(path, &data, version.unwrap_or(-1)).await?;
    if arguments.has("s") {
        out.line(format::stat(&stat))?;
    }
    Ok(())
}

pub(super) async fn delete(words: &[String], client: &Client, out: &mut Output) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &[], &["v"])?;
    let path = arguments.operand(0).ok_or_else(|| usage("delete"))?;
    let mut version = arguments.number::<i32>("v")?;
    if let Some(text) = arguments.operand(1) {
        out.message("'delete path [version]' has been deprecated. Please use 'delete [-v version] path' instead.")?;
        // Unlike ZooKeeper 3.9, checks the version in this form. Without this check, the command would delete a znode
        // that has changed.
        let old_form = text.parse::<i32>().map_err(|_| Failure::Other(format!("{text} is not a version")))?;
        version = version.or(Some(old_form));
    }
    client.delete(path, version.unwrap_or(-1)).await
}

pub(super) async fn delete_all(words: &[String], client: &Client) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &[], &["b"])?;
    let top = arguments.operand(0).ok_or_else(|| usage("deleteall"))?;
    if arguments.operand(1).is_some() {
        return Err(Failure::Other("deleteall takes only one path: put quotes around a path with spaces".to_owned()));
    }
    let batch_size = arguments.number::<usize>("b")?.filter(|size| *size > 0).unwrap_or(DEFAULT_BATCH_SIZE);
    // Fails if the znode does not exist.
    client.data(top, UNWATCHED).await?;
    let mut subtree = Subtree::new(top);
    let mut paths = vec![top.to_owned()];
    while let Some(children) = subtree.next_children(client, UNWATCHED).await? {
        paths.extend(children);
    }
    // Only a znode without children can be deleted, so children come before their parents.
    paths.reverse();
    for batch in paths.chunks(batch_size) {
        if !client.delete_all(batch).await? {
            return Err(Failure::Other("Failed to delete some node(s) in the subtree!".to_owned()));
        }
    }
    Ok(())
}
