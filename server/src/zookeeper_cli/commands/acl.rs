//! Commands about permissions and identities.

use quorate_cli::escape_line;
use quorate_types::{AclEntry, Perms};

use super::read::Subtree;
use super::usage;
use crate::zookeeper_cli::arguments::Arguments;
use crate::zookeeper_cli::client::{Client, UNWATCHED};
use crate::zookeeper_cli::failure::Failure;
use crate::zookeeper_cli::format;
use crate::zookeeper_cli::output::Output;

/// Parses entries `scheme:id:permissions`, separated by commas. Like ZooKeeper's shell, reports malformed entries and
/// unknown letters, and leaves them out.
pub(super) fn parse(text: &str, out: &mut Output) -> Result<Vec<AclEntry>, Failure> {
    let mut entries = Vec::new();
    for entry in text.split(',') {
        // Ids can have colons.
        let parts = entry.split_once(':').and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once(':')?)));
        let Some((scheme, (id, letters))) = parts else {
            out.message(format_args!("{entry} does not have the form scheme:id:perm"))?;
            continue;
        };
        let mut perms = Perms::default();
        for letter in letters.chars() {
            match permission(letter) {
                Some(permission) => perms = perms.union(permission),
                None => out.message(format_args!("Unknown perm type: {letter}"))?,
            }
        }
        entries.push(AclEntry { perms, scheme: scheme.to_owned(), id: id.to_owned() });
    }
    Ok(entries)
}

fn permission(letter: char) -> Option<Perms> {
    Some(match letter {
        'r' => Perms::READ,
        'w' => Perms::WRITE,
        'c' => Perms::CREATE,
        'd' => Perms::DELETE,
        'a' => Perms::ADMIN,
        _ => return None,
    })
}

pub(super) async fn get_acl(words: &[String], client: &Client, out: &mut Output) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &["s"], &[])?;
    let (acl, stat) = client.acl(arguments.operand(0).ok_or_else(|| usage("getAcl"))?).await?;
    for AclEntry { perms, scheme, id } in &acl {
        out.line(format_args!("'{scheme},'{}\n: {}", escape_line(id), format::permissions(*perms)))?;
    }
    if arguments.has("s") {
        out.line(format::stat(&stat))?;
    }
    Ok(())
}

pub(super) async fn set_acl(words: &[String], client: &Client, out: &mut Output) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &["s", "R"], &["v"])?;
    let (Some(path), Some(text)) = (arguments.operand(0), arguments.operand(1)) else { return Err(usage("setAcl")) };
    let (acl, version) = (parse(text, out)?, arguments.number::<i32>("v")?.unwrap_or(-1));
    let stat = client.set_acl(path, &acl, version).await?;
    if !arguments.has("R") {
        return if arguments.has("s") { Ok(out.line(format::stat(&stat))?) } else { Ok(()) };
    }
    let mut subtree = Subtree::new(path);
    while let Some(children) = subtree.next_children(client, UNWATCHED).await? {
        for child in children {
            // The other znodes are still changed.
            if let Err(failure) = client.set_acl(&child, &acl, version).await {
                out.message(failure)?;
            }
        }
    }
    Ok(())
}

pub(super) async fn add_auth(words: &[String], client: &Client) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &[], &[])?;
    let scheme = arguments.operand(0).ok_or_else(|| usage("addauth"))?;
    client.authenticate(scheme, arguments.operand(1)).await
}

pub(super) async fn who_am_i(client: &Client, out: &mut Output) -> Result<(), Failure> {
    let identities = client.who_am_i().await?;
    out.line("Auth scheme: User")?;
    identities.iter().try_for_each(|(scheme, user)| out.line(format_args!("{scheme}: {}", escape_line(user))))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_have_a_scheme_an_id_and_permissions() {
        let entry = |scheme: &str, id: &str, perms| AclEntry { perms, scheme: scheme.to_owned(), id: id.to_owned() };
        let parse = |text| parse(text, &mut Output::new()).unwrap();
        assert_eq!(parse("world:anyone:cdrwa"), [entry("world", "anyone", Perms::ALL)]);
        let both = [entry("digest", "me:hash=", Perms::READ), entry("ip", "::1", Perms::WRITE)];
        assert_eq!(parse("digest:me:hash=:r,none,ip:::1:xw"), both);
        assert!(parse("foo:r").is_empty());
    }
}
