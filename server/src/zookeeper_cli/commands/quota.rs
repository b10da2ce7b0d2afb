//! The commands about quotas. The quota of `/app` is in two znodes below `/zookeeper/quota/app`: one has the limits,
//! the other the usage.

use std::collections::BTreeMap;
use std::fmt;

use quorate_jute::OpCode;
use quorate_types::Acl;
use quorate_types::path::{components, join, parent};

use super::read::Subtree;
use super::usage;
use crate::zookeeper_cli::arguments::Arguments;
use crate::zookeeper_cli::client::{Client, NewZnode, UNWATCHED};
use crate::zookeeper_cli::failure::Failure;
use crate::zookeeper_cli::output::Output;

/// Top of the tree of quotas.
const TOP: &str = "/zookeeper/quota";
/// Name of the znode with the limits.
const LIMITS: &str = "zookeeper_limits";
/// Name of the znode with the usage.
const STATS: &str = "zookeeper_stats";

/// Options with the limits that they select.
const OPTIONS: [(&str, &str); 4] = [("n", COUNT), ("b", BYTES), ("N", "countHardLimit"), ("B", "byteHardLimit")];
const COUNT: &str = "count";
const BYTES: &str = "bytes";

/// Numbers of znodes and bytes: the limits of a quota, or its usage. -1 is no limit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Amounts(BTreeMap<String, i64>);

impl Amounts {
    fn parse(data: Option<&[u8]>) -> Amounts {
        let text = String::from_utf8_lossy(data.unwrap_or_default());
        let pairs = text.split([',', ';']).filter_map(|pair| pair.split_once('='));
        let amounts =
            pairs.map(|(key, value)| (key.to_owned(), value.trim_end_matches('=').parse::<i64>().unwrap_or(-1)));
        Amounts(amounts.collect())
    }

    fn get(&self, key: &str) -> i64 {
        self.0.get(key).copied().unwrap_or(-1)
    }
}

/// ZooKeeper before 3.7 reads only the first two numbers. The `=` after them separates the others.
impl fmt::Display for Amounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{COUNT}={},{BYTES}={}", self.get(COUNT), self.get(BYTES))?;
        let others: Vec<_> = self.0.iter().filter(|(key, _)| *key != COUNT && *key != BYTES).collect();
        if !others.is_empty() {
            f.write_str("=")?;
        }
        others.into_iter().try_for_each(|(key, amount)| write!(f, ";{}={amount}", quorate_cli::escape_line(key)))
    }
}

/// The quota of a znode.
struct Quota {
    /// A client that adds no chroot to paths.
    client: Client,
    /// Parent of the znodes with the limits and the usage.
    dir: String,
    limits: String,
    stats: String,
}

impl Quota {
    fn of(path: &str, client: &Client) -> Result<Quota, Failure> {
        let dir = format!("{TOP}{}", client.resolve(path)?);
        Ok(Quota { client: client.without_root(), limits: join(&dir, LIMITS), stats: join(&dir, STATS), dir })
    }

    /// Returns the limits and the usage.
    async fn read(&self) -> Result<(Amounts, Amounts), Failure> {
        let (limits, _) = self.client.data(&self.limits, UNWATCHED).await?;
        let (stats, _) = self.client.data(&self.stats, UNWATCHED).await?;
        Ok((Amounts::parse(limits.as_deref()), Amounts::parse(stats.as_deref())))
    }

    /// Creates a znode, unless it exists.
    async fn create(&self, path: &str, data: Option<&str>) -> Result<(), Failure> {
        if self.client.exists(path, UNWATCHED).await?.is_some() {
            return Ok(());
        }
        let acl = Acl::OPEN.entries();
        let opcode = OpCode::Create;
        let flags = 0;
        let data = data.map(str::as_bytes);
        let znode = NewZnode { path, data, acl, opcode, flags, is_sequential: false, ttl_ms: 0 };
        self.client.create(&znode).await.map(|_| ())
    }

    /// Fails if a quota of an ancestor or of a descendant exists, since znodes have at most one quota.
    async fn check_others(&self, path: &str) -> Result<(), Failure> {
        let other = |relation: &str, dir: &str| {
            let other = dir.strip_prefix(TOP).unwrap_or(dir);
            Err(Failure::Other(format!("{path} has a {relation} {other} which has a quota")))
        };
        let mut ancestor = parent(&self.dir);
        while let Some(dir) = ancestor.filter(|dir| dir.len() > TOP.len()) {
            if self.client.exists(&join(dir, LIMITS), UNWATCHED).await?.is_some() {
                return other("parent", dir);
            }
            ancestor = parent(dir);
        }
        let mut subtree = Subtree::new(&self.dir);
        while let Some(children) = subtree.next_children(&self.client, UNWATCHED).await? {
            let limits = children.iter().find(|child| child.ends_with(LIMITS) && **child != self.limits);
            if let Some(dir) = limits.and_then(|limits| parent(limits)) {
                return other("child", dir);
            }
        }
        Ok(())
    }
}

pub(super) async fn set_quota(words: &[String], client: &Client, out: &mut Output) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &[], &OPTIONS.map(|(option, _)| option))?;
    let path = arguments.operand(0).ok_or_else(|| usage("setquota"))?;
    let (option, limit) = one_option(&arguments)?.ok_or_else(|| usage("setquota"))?;
    let amount = arguments.number::<i64>(option)?.unwrap_or_default();
    let is_count = limit.starts_with(COUNT);
    let least = if is_count { 1 } else { 0 };
    if amount < least {
        let text =
            if is_count { "the num quota must be greater than zero" } else { "the bytes quota must not be negative" };
        return Err(Failure::Other(text.to_owned()));
    }
    if path.starts_with(TOP) {
        return Err(Failure::Other(format!("cannot set a quota under the path: {TOP}")));
    }
    if client.exists(path, UNWATCHED).await?.is_none() {
        return Err(Failure::Other(format!("{path} does not exist.")));
    }
    let quota = Quota::of(path, client)?;
    quota.check_others(path).await?;

    let mut dir = TOP.to_owned();
    for name in components(quota.dir.strip_prefix(TOP).unwrap_or_default()) {
        dir = join(&dir, name);
        quota.create(&dir, None).await?;
    }
    let is_new = quota.client.exists(&quota.limits, UNWATCHED).await?.is_none();
    let mut limits = if is_new {
        Amounts(OPTIONS.iter().map(|(_, limit)| ((*limit).to_owned(), -1)).collect())
    } else {
        Amounts::parse(quota.client.data(&quota.limits, UNWATCHED).await?.0.as_deref())
    };
    limits.0.insert(limit.to_owned(), amount);
    let text = limits.to_string();
    if is_new {
        quota.create(&quota.limits, Some(&text)).await?;
        quota.create(&quota.stats, Some("count=0,bytes=0")).await?;
    } else {
        quota.client.set(&quota.limits, text.as_bytes(), -1).await?;
    }
    let (_, used) = quota.read().await?;
    let key = if is_count { COUNT } else { BYTES };
    let existing = used.get(key);
    if amount < existing {
        out.line(format_args!("[Warning]: the {key} quota you create is less than the existing {key}:{existing}"))?;
    }
    Ok(())
}

pub(super) async fn list_quota(words: &[String], client: &Client, out: &mut Output) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &[], &[])?;
    let path = arguments.operand(0).ok_or_else(|| usage("listquota"))?;
    let quota = Quota::of(path, client)?;
    out.message(format_args!("absolute path is {}", quota.limits))?;
    match quota.read().await {
        Ok((limits, used)) => {
            out.line(format_args!("Output quota for {path} {limits}"))?;
            out.line(format_args!("Output stat for {path} {used}"))?;
        }
        Err(failure) if failure.is_no_node() => out.message(format_args!("quota for {path} does not exist."))?,
        Err(failure) => return Err(failure),
    }
    Ok(())
}

pub(super) async fn delete_quota(words: &[String], client: &Client, out: &mut Output) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &OPTIONS.map(|(option, _)| option), &[])?;
    let path = arguments.operand(0).ok_or_else(|| usage("delquota"))?;
    let selected = one_option(&arguments)?;
    let quota = Quota::of(path, client)?;
    if quota.client.exists(&quota.limits, UNWATCHED).await?.is_none() {
        return Ok(out.line(format_args!("Quota does not exist for {path}"))?);
    }
    if let Some((_, limit)) = selected {
        let mut limits = Amounts::parse(quota.client.data(&quota.limits, UNWATCHED).await?.0.as_deref());
        limits.0.insert(limit.to_owned(), -1);
        quota.client.set(&quota.limits, limits.to_string().as_bytes(), -1).await?;
        return Ok(());
    }
    for znode in [&quota.limits, &quota.stats] {
        match quota.client.delete(znode, -1).await {
            Err(failure) if !failure.is_no_node() => return Err(failure),
            _ => {}
        }
    }
    // Parents without another quota below them are not needed.
    let mut next = Some(quota.dir.as_str());
    while let Some(dir) = next.filter(|dir| dir.len() > TOP.len()) {
        if !quota.client.children(dir, UNWATCHED).await?.0.is_empty() {
            break;
        }
        quota.client.delete(dir, -1).await?;
        next = parent(dir);
    }
    Ok(())
}

/// Returns the given option and the limit that it selects.
///
/// # Errors
/// Several options.
fn one_option(arguments: &Arguments<'_>) -> Result<Option<(&'static str, &'static str)>, Failure> {
    let mut given = OPTIONS.into_iter().filter(|(option, _)| arguments.has(option));
    match (given.next(), given.next()) {
        (Some((first, _)), Some((second, _))) => {
            Err(Failure::Other(format!("-{first} cannot be combined with -{second}: use one command for each limit")))
        }
        (option, _) => Ok(option),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_have_zookeepers_format() {
        let check = |text: &str| assert_eq!(Amounts::parse(Some(text.as_bytes())).to_string(), text);
        check("count=0,bytes=0");
        check("count=3,bytes=-1=;byteHardLimit=-1;countHardLimit=1");
        assert_eq!(Amounts::parse(None).to_string(), "count=-1,bytes=-1");
        assert_eq!(Amounts::parse(Some(b"count=x,bytes=2")).get(COUNT), -1);
    }
}
