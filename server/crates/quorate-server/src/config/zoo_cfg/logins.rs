//! Translates the keys for SASL, and for the authentication that clients need.

use std::path::Path;
use std::sync::Arc;

use quorate_auth::{Logins, PrincipalNames, SaslUsers};

use super::Properties;

/// Java property with the path of a JAAS file.
pub(super) const JAAS: &str = "java.security.auth.login.config";

/// Java property with the default realm of Kerberos.
pub(super) const REALM: &str = "java.security.krb5.realm";

const SUPER_PASSWORD: &str = "SASLAuthenticationProvider.superPassword";

/// Schemes that clients can be required to use.
const SCHEMES: [&str; 4] = ["sasl", "x509", "jwt", "ip"];

/// # Errors
/// If a flag is invalid, or if authentication is required with no scheme, with `digest` or with an unknown scheme.
pub(super) fn translate(properties: &Properties, warnings: &mut Vec<String>) -> Result<Logins, String> {
    let required_schemes = required_schemes(properties)?;
    let sasl_users = sasl_users(properties, warnings).map(Arc::new);
    if sasl_users.is_none() && required_schemes == ["sasl"] {
        warnings.push(format!(
            "clients have to use SASL, but {JAAS} names no file with users: only users in `sasl_users` of an auth file \
             can log in"
        ));
    }
    Ok(Logins { sasl_users, principal_names: principal_names(properties, warnings), required_schemes })
}

/// Returns the path in a value of the property `java.security.auth.login.config`.
#[must_use]
pub fn jaas_path(value: &str) -> &Path {
    // `-Dproperty==FILE` means that Java reads no other file.
    let file = value.trim_start_matches('=');
    Path::new(file.strip_prefix("file:").unwrap_or(file))
}

fn principal_names(properties: &Properties, warnings: &mut Vec<String>) -> PrincipalNames {
    // The names must stay those in the ACLs, so only the value that ZooKeeper takes for true counts.
    let mut flag = |key: &str| {
        let value = text(properties, key).unwrap_or("false");
        if !matches!(value, "true" | "false") {
            warnings.push(format!("{key}={value} counts as false, as in ZooKeeper: use true or false"));
        }
        value == "true"
    };
    let names = PrincipalNames {
        rules: text(properties, "security.auth_to_local").map(str::to_owned),
        default_realm: text(properties, REALM).map(str::to_owned),
        removes_host: flag("kerberos.removeHostFromPrincipal"),
        removes_realm: flag("kerberos.removeRealmFromPrincipal"),
    };
    warnings.extend(names.check().err().map(|problem| format!("no client can log in with Kerberos: {problem}")));
    names
}

/// Returns warnings for a server with an auth file, which replaces the users of SASL and their rights.
pub(super) fn auth_file_warnings(properties: &Properties, logins: &Logins) -> Vec<String> {
    let mut warnings = Vec::new();
    if let Some(file) = text(properties, JAAS)
        && logins.sasl_users.is_some()
    {
        warnings.push(format!(
            "the users in {file} ({JAAS}) can log in only if `sasl_users` in the auth file names a file with them"
        ));
    }
    if text(properties, SUPER_PASSWORD).is_some() {
        warnings.push(format!(
            "{SUPER_PASSWORD} has no effect, because there is an auth file: set the password as `user_super` in the \
             file that its `sasl_users` names"
        ));
    }
    warnings.extend(super_users(properties).map(|(key, name)| {
        format!(
            "{key} has no effect, because there is an auth file: add a `[[grant]]` to it, with `to = \"sasl:{name}\"` \
             and `scopes = [\"super\"]`"
        )
    }));
    warnings
}

/// Reads the users of SASL. An unusable file only causes a warning, which is safe: without users, no client can log in.
fn sasl_users(properties: &Properties, warnings: &mut Vec<String>) -> Option<SaslUsers> {
    let file = jaas_path(text(properties, JAAS)?);
    let section = text(properties, "sasl.serverconfig").unwrap_or(SaslUsers::SECTION);
    let users = match SaslUsers::read(file, section) {
        Ok(users) => users?,
        Err(error) => {
            warnings.push(format!("{JAAS} has no effect: {error}"));
            return None;
        }
    };
    let users = match text(properties, SUPER_PASSWORD) {
        Some(password) => users.with_super_password(password),
        None => users,
    };
    warnings.extend(users.keytab_warning());
    Some(users.with_super_users(super_users(properties).map(|(_, name)| name)))
}

/// Returns the keys that name users with all rights, with these names.
fn super_users(properties: &Properties) -> impl Iterator<Item = (&str, &str)> {
    let keys = properties.iter().filter(|(key, _)| *key == "superUser" || key.starts_with("superUser."));
    keys.map(|(key, name)| (key.as_str(), name.as_str())).filter(|(_, name)| !name.is_empty())
}

fn required_schemes(properties: &Properties) -> Result<Vec<String>, String> {
    if is_set(properties, "sessionRequireClientSASLAuth")? {
        return Ok(vec!["sasl".to_owned()]);
    }
    if !is_set(properties, "enforce.auth.enabled")? {
        return Ok(Vec::new());
    }
    let key = "enforce.auth.schemes";
    let schemes = text(properties, key).unwrap_or_default().split(',').map(str::trim);
    let schemes: Vec<&str> = schemes.filter(|scheme| !scheme.is_empty()).collect();
    match schemes.iter().find(|scheme| !SCHEMES.contains(scheme)) {
        None if schemes.is_empty() => Err(format!("enforce.auth.enabled needs {key}, such as sasl or x509")),
        None => Ok(schemes.into_iter().map(str::to_owned).collect()),
        Some(&"digest") => {
            Err(format!("{key} cannot be digest, which proves nothing: every client can invent a password; use sasl"))
        }
        Some(scheme) => Err(format!("{key} cannot be {scheme:?}: use sasl or x509")),
    }
}

/// Parses a flag. Invalid values, such as `1`, are errors: ZooKeeper takes them for false, and would admit all clients.
fn is_set(properties: &Properties, key: &str) -> Result<bool, String> {
    match text(properties, key).map(str::to_ascii_lowercase).as_deref() {
        None | Some("false" | "no") => Ok(false),
        Some("true" | "yes") => Ok(true),
        Some(other) => Err(format!("{key} cannot be {other:?}: use true or false")),
    }
}

fn text<'a>(properties: &'a Properties, key: &str) -> Option<&'a str> {
    properties.get(key).map(String::as_str).filter(|value| !value.is_empty())
}
