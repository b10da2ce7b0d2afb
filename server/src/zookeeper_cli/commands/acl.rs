//! Commands about permissions and identities.

use quorate_cli::{INTERIM_NOTE, escape_line, interim_acl, is_stored_as, note_password};
use quorate_client::Identity;
use quorate_types::path::{is_at_or_below, join};
use quorate_types::{AclEntry, Perms};

use super::usage;
use crate::zookeeper_cli::arguments::Arguments;
use crate::zookeeper_cli::client::{Client, UNWATCHED};
use crate::zookeeper_cli::failure::{BAD_VERSION, Failure, NO_AUTH};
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
    let acl = parse(text, out)?;
    let version = arguments.number::<i32>("v")?.unwrap_or(-1);
    if arguments.has("R") {
        return set_recursively(path, &acl, version, client, out).await;
    }
    let stat = client.set_acl(path, &acl, version).await?;
    if arguments.has("s") { Ok(out.line(format::stat(&stat))?) } else { Ok(()) }
}

/// Keeps to the order of `quorate setAcl -R`: parents get an [`interim_acl`], and the new one after their descendants.
async fn set_recursively(
    top: &str,
    acl: &[AclEntry],
    version: i32,
    client: &Client,
    out: &mut Output,
) -> Result<(), Failure> {
    let own: Vec<_> = client.who_am_i().await?.into_iter().map(|(scheme, id)| Identity { scheme, id }).collect();
    // An earlier command may have set the ACL, which need not grant ADMIN.
    let is_done = async |path: &str| {
        client.acl(path).await.is_ok_and(|(found, _)| is_stored_as(&to_client(acl), &to_client(&found), &own))
    };
    // If the top would be refused, nothing changes. The servers compare the version last.
    match client.set_acl(top, acl, i32::MAX).await {
        Err(Failure::Refused { code: BAD_VERSION, .. })
            if version == -1 || version == client.acl(top).await?.1.aversion => {}
        Err(Failure::Refused { code: NO_AUTH, .. }) if is_done(top).await => {}
        rehearsed => _ = rehearsed?,
    }
    let spans_servers = client.resolve(top)? == "/";
    let is_of_servers = |path: &str| path == "/zookeeper/config" || spans_servers && is_at_or_below(path, "/zookeeper");
    let mut pending = vec![(top.to_owned(), version, false)];
    let mut refusal = None;
    while let Some((path, mut expected, is_listed)) = pending.pop() {
        let step = async {
            if is_listed {
                return client.set_acl(&path, acl, expected).await.map(drop);
            }
            let names = match client.children(&path, UNWATCHED).await {
                // The new ACL may let the caller in.
                Err(Failure::Refused { code: NO_AUTH, .. }) => {
                    match client.set_acl(&path, acl, expected).await?.num_children {
                        0 => Vec::new(),
                        _ => client.children(&path, UNWATCHED).await?.0,
                    }
                }
                listed => {
                    let names = listed?.0;
                    let replaces = true;
                    if !names.is_empty()
                        && let Some(interim) =
                            interim_acl(&to_client(&client.acl(&path).await?.0), &to_client(acl), &own, replaces)
                    {
                        let entries = interim.0.into_iter().map(|it| AclEntry {
                            perms: Perms(it.perms.0),
                            scheme: it.scheme,
                            id: it.id,
                        });
                        match client.set_acl(&path, &Vec::from_iter(entries), expected).await {
                            // The new ACL meets this refusal again.
                            Err(Failure::Refused { code: NO_AUTH | BAD_VERSION, .. }) => {}
                            set => expected = set?.aversion,
                        }
                    }
                    pending.push((path.clone(), expected, true));
                    names
                }
            };
            pending.extend(names.iter().rev().map(|name| (join(&path, name), version, false)));
            Ok(())
        };
        match step.await {
            Err(failure) if failure.is_no_node() => {}
            // These znodes belong to the servers and their operators.
            Err(failure @ Failure::Refused { code: NO_AUTH, .. }) if is_of_servers(&path) => out.message(failure)?,
            // The other znodes are still changed.
            Err(failure @ Failure::Refused { code: NO_AUTH | BAD_VERSION, .. }) => {
                if !(is_listed && is_done(&path).await) {
                    refusal.replace(failure).map_or(Ok(()), |earlier| out.message(earlier))?;
                }
            }
            Err(failure) => {
                out.message(format_args!("{top} is not finished: repeat the command; {INTERIM_NOTE}"))?;
                return Err(failure);
            }
            Ok(()) => {}
        }
    }
    refusal.map_or(Ok(()), Err)
}

fn to_client(acl: &[AclEntry]) -> quorate_client::Acl {
    let convert =
        |AclEntry { perms, scheme, id }| quorate_client::AclEntry { perms: quorate_client::Perms(perms.0), scheme, id };
    quorate_client::Acl(acl.iter().cloned().map(convert).collect())
}

pub(super) async fn add_auth(words: &[String], client: &Client) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &[], &[])?;
    let scheme = arguments.operand(0).ok_or_else(|| usage("addauth"))?;
    if scheme == "digest"
        && let Some(credentials) = arguments.operand(1)
    {
        note_password(credentials);
    }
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
