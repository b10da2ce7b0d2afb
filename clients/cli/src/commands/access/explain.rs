//! The command `access explain`.

use clap::Args;
use quorate_client::proto::{CallerGrant, ExplainAccessResponse, Verdict};
use quorate_client::{Client, Error, Reason};
use serde_json::json;

use crate::exit::Failure;
use crate::printer::Printer;

pub(super) const EXAMPLES: &str = "\
Examples:
  quorate access explain /billing/db
  quorate --token-file web.token access explain /billing/db read
  quorate access explain /billing --as jwt:corp/bob --as role:corp/billing

A server tries each action without changing anything. `create` is that of the
znode, or of a child if the znode exists. `admin` changes the ACL. With an
ACTION, the exit code is 0 only if it would succeed, and 5 if it is denied.

--as needs the scope cluster:admin, and the right to read the ACLs of the znode
and its parent. It assumes a token that asks for znode:read and znode:write.";

#[derive(Args, Debug)]
pub struct Explain {
    /// Path of the znode, which need not exist
    path: String,

    /// Explain only this action [default: all]
    #[arg(value_parser = ["read", "write", "create", "delete", "admin"])]
    action: Option<String>,

    /// Ask about a caller with this identity; may be repeated [default: you]
    #[arg(long = "as", value_name = "SCHEME:ID")]
    identities: Vec<String>,
}

impl Explain {
    pub(super) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let mut found = client.explain_access(&self.path).of(self.identities).await?;
        found.verdicts.retain(|verdict| self.action.as_ref().is_none_or(|action| *action == verdict.action));
        if printer.is_json() {
            printer.json(&document(&self.path, &found))?;
        } else {
            lines(&found).iter().try_for_each(|(name, text)| printer.line(&format!("{name:<9} {text}")))?;
        }
        printer.flush()?;
        let [Verdict { action, result, .. }] = &found.verdicts[..] else { return Ok(()) };
        let text = format!("{}: {action} would fail", self.path);
        match [Reason::NoAuth, Reason::NoNode].into_iter().find(|reason| reason.as_str() == result) {
            Some(reason) => Err(Error::new(reason, text).into()),
            None if result == "OK" => Ok(()),
            None => Err(Failure::Other(text)),
        }
    }
}

fn lines(found: &ExplainAccessResponse) -> Vec<(&str, String)> {
    let list = |scopes: &[String]| if scopes.is_empty() { "no scope".to_owned() } else { scopes.join(" ") };
    let mut lines = Vec::from_iter(found.identities.iter().map(|identity| ("identity", identity.clone())));
    lines.push(("tenant", if found.tenant.is_empty() { "none".to_owned() } else { found.tenant.clone() }));
    for CallerGrant { to, scopes, tenant, counts } in &found.grants {
        let place = match tenant.as_deref() {
            None => String::new(),
            Some("") => ", outside of tenants".to_owned(),
            Some(tenant) => format!(", in tenant {tenant}{}", if *counts { "" } else { " (does not count here)" }),
        };
        lines.push(("grant", format!("{to} gets {}{place}", list(scopes))));
    }
    let before =
        (found.own_scopes != found.scopes).then(|| format!(" (before grants and tenant: {})", list(&found.own_scopes)));
    lines.push(("scopes", list(&found.scopes) + &before.unwrap_or_default()));
    for Verdict { action, result, why } in &found.verdicts {
        let word = match result.as_str() {
            "OK" => "allowed",
            "NO_AUTH" => "denied",
            _ => "fails",
        };
        lines.push((action, format!("{word}: {why}")));
    }
    lines
}

fn document(path: &str, found: &ExplainAccessResponse) -> serde_json::Value {
    let grant = |CallerGrant { to, scopes, tenant, counts }: &CallerGrant| json!({"to": to, "scopes": scopes, "tenant": tenant, "counts": counts});
    let verdict = |Verdict { action, result, why }: &Verdict| json!({"action": action, "result": result, "why": why});
    json!({
        "path": path,
        "identities": found.identities,
        "tenant": Some(&found.tenant).filter(|tenant| !tenant.is_empty()),
        "scopes": found.scopes,
        "own_scopes": found.own_scopes,
        "grants": Vec::from_iter(found.grants.iter().map(grant)),
        "actions": Vec::from_iter(found.verdicts.iter().map(verdict)),
    })
}
