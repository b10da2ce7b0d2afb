//! The command `protect`.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};

use clap::Args;
use quorate_client::{Acl, AclEntry, Client, Error, Identity, Perms, Reason};
use serde::Serialize;

use super::acl::parse_acl;
use crate::acl_entries::{
    Issuers, beyond, for_descendants, is_stricter, issuer_of, masked, names, only_for_top, resolved,
};
use crate::acl_rewrite::{
    AclRewrite, Cause, Step, Subtree, Unchanged, Znode, borders_among, plan, print_list, rehearse,
};
use crate::exit::Failure;
use crate::printer::Printer;
use crate::report::print_message;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate protect /billing                              only for you
  quorate protect /billing role:corp/billing:cdrwa      for a team
  quorate protect /billing auth::cdrwa,jwt:corp/web:r   for you, and one reader

The znode is created if it is missing. All its descendants get the ACL, except
for other protected subtrees. So do znodes that are created later without an ACL
of their own, or by ZooKeeper's clients with the open one. Rerun the command to
replace the ACL, or use `quorate access` to add or remove one identity. To end
the protection, use `quorate setAcl --unprotect`.";

#[derive(Args, Debug)]
pub struct Protect {
    /// Path of the top of the subtree
    path: String,

    /// Entries scheme:id:perms, separated by commas; `auth` stands for your own identities
    #[arg(value_parser = parse_acl, default_value = "auth::cdrwa")]
    acl: Acl,

    /// On a terminal, do not ask before widening stricter ACLs or leaving no administrator
    #[arg(short, long)]
    yes: bool,
}

#[derive(Serialize)]
struct ProtectedDocument<'a> {
    path: &'a str,
    created: bool,
    #[serde(skip_serializing_if = "Unchanged::is_empty")]
    unchanged: Unchanged,
}

impl Protect {
    pub(crate) async fn run(
        self,
        client: &Client,
        printer: &mut Printer,
        confirm: impl AsyncFnOnce(&str) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let path = &self.path;
        let acl = self.acl.clone().for_subtree();
        let own = client.who_am_i().await?.identities;
        let (widens, mut unchanged) = match Subtree::read(client, path).await {
            Err(error) if matches!(error.reason(), Reason::NoNode | Reason::NoAuth) => Default::default(),
            subtree => self.preview(&subtree?, &resolved(&acl, &own)),
        };
        let locks_out = self.warn_of_lockout(&Issuers::read(client).await?, &own);
        let is_attended = io::stdin().is_terminal() && io::stderr().is_terminal() && printer.is_terminal();
        if (widens || locks_out) && is_attended && !self.yes {
            confirm(&format!("protecting {path} with this ACL")).await?;
        }
        let mut is_partial = false;
        let mut doubt = None;
        let created = match client.set_acl(path, acl.clone()).await {
            Ok(_) => false,
            Err(error) if error.reason() == Reason::NoNode => {
                client.create(path, None::<bytes::Bytes>).acl(acl.clone()).await?;
                // Only setting the ACL hides the past of deleted znodes, and needs a permission that the ACL may deny.
                match client.set_acl(path, acl).await {
                    Err(error) if error.reason() != Reason::NoAuth => return Err(error.into()),
                    _ => true,
                }
            }
            Err(error) if error.maybe_applied() => return Err(error.into()),
            Err(error) if matches!(error.reason(), Reason::TooMany | Reason::TooLarge | Reason::NoAuth) => {
                let hidden = unchanged.0.remove(&Cause::Unreadable).unwrap_or_default();
                let borders = borders_among(client, &hidden).await;
                (unchanged, doubt) = self.protect_in_steps(client, &acl, &own).await?;
                is_partial = unchanged.has_failure()
                    || unchanged.has_any(&[Cause::Ephemeral])
                    || unchanged.0.get(&Cause::Unreadable).is_some_and(|paths| !paths.is_subset(&borders));
                false
            }
            Err(error) if error.reason() == Reason::InvalidAcl && error.message().contains("auth entry") => {
                let advice = "use a token, a certificate or a password, or name the users of the subtree in an ACL";
                return Err(Error::new(error.reason(), format!("the servers do not know who you are: {advice}")).into());
            }
            Err(error) => return Err(error.into()),
        };
        unchanged.0.retain(|cause, _| ![Cause::Reserved, Cause::Protected].contains(cause));
        unchanged.print();
        if printer.is_json() {
            printer.json(&ProtectedDocument { path, created, unchanged })?;
        } else if !is_partial && doubt.is_none() {
            printer.line(&format!("{path} is protected"))?;
        }
        let remedy = "a super user or an administrator of the tenant can finish this with the same ACL";
        match is_partial {
            true => Err(Failure::Other(format!("{path} has the new ACL except in the znodes above: {remedy}"))),
            false => doubt.map_or(Ok(()), Err),
        }
    }

    /// What the servers do in one txn.
    fn decide(&self, znode: &Znode, acl: &Acl) -> Step {
        let acl = if znode.path == self.path { acl.clone() } else { znode.limit(&for_descendants(acl)) };
        Step::at_border(znode, &self.path).unwrap_or(Step::Set(acl))
    }

    /// Names the other protected subtrees, which a caller may have made to keep access, and the stricter znodes that the
    /// ACL widens. Returns whether it widens any.
    fn preview(&self, subtree: &Subtree, acl: &Acl) -> (bool, Unchanged) {
        let (changes, unchanged) = plan(subtree, |znode| self.decide(znode, acl));
        let tops = unchanged.0.get(&Cause::Protected);
        let tops = subtree.znodes.iter().filter(|znode| tops.is_some_and(|tops| tops.contains(&znode.path)));
        let tops = tops.map(|Znode { path, acl, .. }| {
            format!("{path} is protected by itself, and keeps its ACL {}", for_descendants(acl))
        });
        print_list("not changed", &tops.collect());
        let stricter = changes.iter().filter(|(znode, _)| is_stricter(&znode.acl, &znode.limit(&subtree.top().acl)));
        let widened = stricter.filter_map(|(znode, acl)| {
            let gains: Vec<String> = beyond(acl, &znode.acl).map(masked).collect();
            (!gains.is_empty()).then(|| format!("{} gains {}", znode.path, gains.join(",")))
        });
        let widened: BTreeSet<String> = widened.collect();
        print_list("warning: this widens stricter ACLs, which `quorate access add` would leave alone", &widened);
        (!widened.is_empty(), unchanged)
    }

    /// Returns whether the subtree may be left without an administrator.
    fn warn_of_lockout(&self, issuers: &Issuers, own: &[Identity]) -> bool {
        issuers.warn_of_missing(&self.acl.0);
        let proven = own.iter().filter_map(|own| issuer_of(&own.scheme, &own.id)).map(str::to_owned);
        let is_sure = Issuers(issuers.0.clone().or_else(|| Some(proven.collect()))).can_administer(&self.acl);
        let cause = match issuers.can_administer(&self.acl) {
            false => "no caller gets the permission `a`, so",
            true if !is_sure => "the servers do not tell their issuers; if they lack those in this ACL,",
            true if grants(&self.acl, own, Perms::ADMIN) => return false,
            true => "no entry with the permission `a` names you; if the others are misspelt,",
        };
        print_message(format_args!("warning: {cause} only a super user can change the ACL of {} again", self.path));
        !is_sure
    }

    /// For a subtree that one txn cannot protect. A caller whom the ACL leaves out could not look for the znodes that are
    /// created meanwhile, so the ACL includes that caller until no znode is open. Also returns a failure if such
    /// znodes may be left.
    async fn protect_in_steps(
        &self,
        client: &Client,
        acl: &Acl,
        own: &[Identity],
    ) -> Result<(Unchanged, Option<Failure>), Error> {
        rehearse(client, &self.path, acl).await.map_err(|error| match error.reason() {
            Reason::TooLarge if error.message().contains(" entries") => {
                Error::new(error.reason(), format!("{}; the protection needs entries of its own", error.message()))
            }
            _ => error,
        })?;
        let rewrite_to = async |acl: &Acl| {
            let mut rewrite = AclRewrite { hides_past: true, replaces: true, ..AclRewrite::default() };
            let subtree = Subtree::read(client, &self.path).await?;
            // An ACL with an entry `auth` differs from all stored ones.
            let is_settled =
                rewrite.run(client, subtree, |znode, stored| self.decide(znode, stored.unwrap_or(acl))).await?;
            Ok::<_, Error>((is_settled, rewrite.unchanged))
        };
        let perms = Perms::READ | Perms::ADMIN;
        let with_caller = Acl([&acl.0[..], &[AclEntry { perms, scheme: "auth".into(), id: String::new() }]].concat());
        // The caller may have no name, and the ACL no room for it.
        let includes_caller = !grants(acl, own, perms) && rehearse(client, &self.path, &with_caller).await.is_ok();
        let is_private = includes_caller && rewrite_to(&with_caller).await?.0;
        if !includes_caller && !grants(acl, own, Perms::READ) {
            // There is no last look, so a znode that is created below a finished parent has to inherit.
            let top = client.acl(&self.path).await?;
            let protected = only_for_top(for_descendants(&top.acl).for_subtree());
            client.set_acl(&self.path, protected).aversion(top.stat.aversion).await?;
        }
        let (is_settled, unchanged) = rewrite_to(acl).await?;
        let risk = if is_private { "still grant you access" } else { "be open" };
        let remedy = "have a caller whom the ACL grants `r` and `a` repeat the command";
        let doubt = Failure::Other(format!("znodes that were created meanwhile may {risk}: {remedy}"));
        Ok((unchanged, (!is_settled).then_some(doubt)))
    }
}

/// Whether an entry grants these permissions to the caller with the identities `own`.
fn grants(acl: &Acl, own: &[Identity], perms: Perms) -> bool {
    acl.0.iter().filter(|entry| entry.perms.contains(perms)).any(|entry| {
        ["auth", "world"].contains(&&*entry.scheme) || own.iter().any(|own| names(entry, &own.scheme, &own.id))
    })
}
