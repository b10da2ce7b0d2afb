//! The command `whoami`.

use clap::Args;
use quorate_client::{Acl, AclEntry, Caller, Client, Identity, Perms};
use quorate_json::WhoAmIDocument;

use crate::acl_entries::is_personal;
use crate::exit::Failure;
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::escape_line;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate whoami
  quorate --cert me.pem --key me.key whoami
  quorate --token-file my.token whoami

ACL entries can use the printed identities, without the space after the scheme.
The scopes limit what you may request at all. Without a token, they are printed
only if they limit you.";

/// The scopes of all callers on servers without authentication.
const SCOPES_WITHOUT_AUTHENTICATION: [&str; 4] = ["znode:read", "znode:write", "cluster:read", "cluster:admin"];

#[derive(Args, Debug)]
pub struct WhoAmI {}

impl WhoAmI {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let caller = client.caller().await?;
        let document = WhoAmIDocument::new(&caller, scopes_to_print(&caller));
        if printer.is_json() {
            return printer.json(&document);
        }
        for Identity { scheme, id } in caller.identities() {
            printer.line(&format!("{scheme}: {id}"))?;
        }
        if let Some(tenant) = document.tenant {
            printer.line(&format!("tenant: {tenant}"))?;
        }
        if let Some(scopes) = document.scopes {
            printer
                .line(&format!("scopes: {}", if scopes.is_empty() { "none".to_owned() } else { scopes.join(" ") }))?;
        }
        if let Some(token_expires) = document.token_expires {
            printer.line(&format!("token expires: {token_expires}"))?;
        }
        if let Some(entry) = caller.identities().iter().find_map(entry_to_paste) {
            printer.flush()?;
            print_message(format_args!("in an ACL, write: {}", shell_words::quote(&entry)));
        }
        Ok(())
    }
}

/// Returns the entry of an ACL that gives this identity all permissions; `None` if other callers can have the identity.
fn entry_to_paste(identity: &Identity) -> Option<String> {
    if !is_personal(identity) {
        return None;
    }
    let entry = AclEntry { scheme: identity.scheme.clone(), id: identity.id.clone(), perms: Perms::ALL };
    let text = entry.to_string();
    // The servers do not tell the hash of a password, and a comma in an id may look like the end of the entry.
    let is_usable = identity.scheme != "digest" && text.parse::<Acl>().is_ok_and(|acl| acl.0 == [entry]);
    Some(if is_usable { escape_line(&text).to_string() } else { format!("auth::{}", Perms::ALL) })
}

/// Returns the scopes of a token; without a token, the caller's scopes if they limit the caller.
fn scopes_to_print(caller: &Caller) -> Option<&[String]> {
    let scopes = caller.scopes();
    // Servers that are older than this client return no scopes.
    let is_limited = !scopes.is_empty() && scopes != SCOPES_WITHOUT_AUTHENTICATION;
    (is_limited || caller.token_expires().is_some()).then_some(scopes)
}
