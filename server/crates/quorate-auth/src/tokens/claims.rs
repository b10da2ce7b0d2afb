//! Reads the claims of a token: times, subject, roles, scopes and tenants.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_types::limits::ROLES_MAX;
use quorate_types::{Scopes, TenantName};
use serde_json::Value;

use super::token::quote;

/// Maximum bytes of a subject or a role.
const NAME_BYTES_MAX: usize = 255;

/// Default of `audience_claim`.
pub(crate) const AUDIENCE_CLAIM: &str = "/aud";

/// JSON pointer to the tenant in tokens of `quorate token mint`.
pub(crate) const TENANT_CLAIM: &str = "/tenant";

/// Default of `roles_claim`.
pub(crate) const ROLES_CLAIM: &str = "/roles";

/// Default of `scope_claim`.
pub(crate) const SCOPE_CLAIM: &str = "/scope";

/// The claim with the scopes in tokens of Okta and Entra ID.
const SCP: &str = "scp";

/// Returns a claim with a number of seconds since the Unix epoch, which may have a fraction (RFC 7519, section 2).
pub(crate) fn numeric_date(claims: &Value, name: &str) -> Result<u64, String> {
    let value = claims.get(name).ok_or_else(|| format!("it has no claim `{name}`"))?;
    let fraction = || value.as_f64().filter(|seconds| (0.0..1e12).contains(seconds)).map(|seconds| seconds as u64);
    value.as_u64().or_else(fraction).ok_or_else(|| format!("its claim `{name}` is not a time"))
}

/// Returns the seconds since the Unix epoch.
pub(crate) fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO).as_secs()
}

/// Checks the subject or a role, which becomes part of an identity.
pub(crate) fn check_name(what: &str, name: &str) -> Result<(), String> {
    if name.is_empty() || name.len() > NAME_BYTES_MAX {
        return Err(format!("{what} has {} bytes instead of 1 to {NAME_BYTES_MAX}", name.len()));
    }
    if name.chars().any(char::is_control) {
        return Err(format!("{what} has a control character"));
    }
    Ok(())
}

/// Returns the name of the caller at the first of these JSON pointers that a token has.
pub(crate) fn subject<'a>(claims: &'a Value, pointers: &[String]) -> Result<&'a str, String> {
    let mut found = pointers.iter().filter_map(|pointer| Some((pointer, claims.pointer(pointer)?)));
    let Some((pointer, name)) = found.find(|(_, name)| !name.is_null()) else {
        return Err(format!("it has no claim at {}, the `subject_claim` of its issuer", pointers.join(" or ")));
    };
    // Many providers let users enter any address. Amazon Cognito writes the flag as a text.
    let verified = &claims["email_verified"];
    if pointer == "/email" && (*verified == false || *verified == "false") {
        return Err("the provider has not verified its address at /email: confirm the address there".to_owned());
    }
    let name = name.as_str().ok_or_else(|| format!("its claim at {pointer} is not a string"))?;
    check_name(&format!("its subject at {pointer}"), name)?;
    Ok(name)
}

/// Returns the roles at a JSON pointer that match one of the patterns `wanted`. If that is `None`, returns all roles.
pub(crate) fn roles<'a>(claims: &'a Value, pointer: &str, wanted: Option<&[String]>) -> Result<Vec<&'a str>, String> {
    let mut roles: Vec<&str> = strings(claims, pointer)?.into_iter().filter(|role| is_kept(role, wanted)).collect();
    roles.sort_unstable();
    roles.dedup();
    if roles.len() > ROLES_MAX {
        let count = roles.len();
        return Err(format!(
            "it has {count} roles; the maximum is {ROLES_MAX}: set `roles` in the auth file to the needed ones"
        ));
    }
    roles.iter().try_for_each(|role| check_name("a role", role))?;
    Ok(roles)
}

pub(crate) fn is_kept(role: &str, wanted: Option<&[String]>) -> bool {
    wanted.is_none_or(|patterns| patterns.iter().any(|pattern| matches(pattern, role)))
}

/// Returns the scopes at a JSON pointer, each after `prefix`: a list, or a string with spaces between the scopes
/// (RFC 8693). Instead of `scope`, some identity providers write [`SCP`].
pub(crate) fn scopes(claims: &Value, pointer: &str, prefix: &str) -> Result<Scopes, String> {
    let also = if pointer == SCOPE_CLAIM { claims.get(SCP) } else { None };
    let texts = strings(claims, pointer)?.into_iter().chain(strings_in(also));
    Ok(texts.flat_map(str::split_whitespace).filter_map(|name| Scopes::parse(name.strip_prefix(prefix)?)).collect())
}

/// Returns the tenants that a token names where `quorate token mint` writes them. To other issuers, the claim may mean
/// anything, so values that are no names of tenants are left out.
pub(crate) fn minted_tenants(claims: &Value) -> Vec<TenantName> {
    strings_in(claims.pointer(TENANT_CLAIM)).filter_map(|name| TenantName::new(name).ok()).collect()
}

/// Returns the names at a JSON pointer that a tenant can have, after `prefix`. The claim may list all groups of a user,
/// so other entries are left out. Without a prefix, a name may follow a `/`, as in Keycloak's paths of groups. No other
/// part of a path counts: the owners of `/bank` may be able to create `/bank/shop`.
pub(crate) fn tenants(claims: &Value, pointer: &str, prefix: Option<&str>) -> Result<Vec<TenantName>, String> {
    let tenant = |entry: &str| {
        let name = match prefix {
            Some(prefix) => entry.strip_prefix(prefix)?,
            None => entry.strip_prefix('/').unwrap_or(entry),
        };
        TenantName::new(name).ok()
    };
    let entries = strings(claims, pointer)?;
    let mut tenants: Vec<TenantName> = entries.iter().copied().filter_map(tenant).collect();
    if tenants.is_empty() && !entries.is_empty() {
        let entries = quote(&Value::from(entries));
        let prefix = prefix.unwrap_or_default();
        return Err(format!(
            "its claim at {pointer} has {entries}, but no tenant: that would be {prefix}NAME, with a NAME of lowercase \
             letters, digits and `-`"
        ));
    }
    tenants.sort_unstable();
    tenants.dedup();
    Ok(tenants)
}

/// Returns the strings in a claim that need not have any: one, or those in a list.
fn strings_in(claim: Option<&Value>) -> impl Iterator<Item = &str> {
    let values = match claim {
        Some(Value::Array(values)) => values.as_slice(),
        other => other.map_or(&[][..], std::slice::from_ref),
    };
    values.iter().filter_map(Value::as_str)
}

/// Returns the strings at a JSON pointer: one or a list. A missing value is an empty list.
fn strings<'a>(claims: &'a Value, pointer: &str) -> Result<Vec<&'a str>, String> {
    let strings = match claims.pointer(pointer) {
        None | Some(Value::Null) => Some(Vec::new()),
        Some(Value::String(text)) => Some(vec![text.as_str()]),
        Some(Value::Array(values)) => values.iter().map(Value::as_str).collect(),
        Some(_) => None,
    };
    strings.ok_or_else(|| format!("its claim at {pointer} is not a list of strings"))
}

/// Whether a pattern matches the whole text. `*` stands for any characters.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == text };
    let Some(mut text) = text.strip_prefix(start) else { return false };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    for part in middle.split('*') {
        let Some(at) = text.find(part) else { return false };
        text = &text[at + part.len()..];
    }
    text.ends_with(end)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn patterns_match_the_whole_role() {
        for (pattern, role, expected) in [
            ("admin", "admin", true),
            ("admin", "admins", false),
            ("*", "", true),
            ("quorate-*", "quorate-admin", true),
            ("quorate-*", "my-quorate-admin", false),
            ("*-admin", "quorate-admin", true),
            ("a*a", "a", false),
            ("a*b*c", "axxbxxc", true),
            ("a*b*c", "axxcxxb", false),
            ("*b*c*", "abacad", true),
        ] {
            assert_eq!(matches(pattern, role), expected, "{pattern} {role}");
        }
    }

    #[test]
    fn roles_are_at_a_pointer() {
        let claims = json!({"realm_access": {"roles": ["b", "a", "b", "default"]}, "role": "only", "level": 7});
        let roles = |pointer, patterns: Option<&[String]>| roles(&claims, pointer, patterns);
        assert_eq!(roles("/realm_access/roles", None).unwrap(), ["a", "b", "default"]);
        assert_eq!(roles("/realm_access/roles", Some(&["?".to_owned(), "d*".to_owned()])).unwrap(), ["default"]);
        assert_eq!(roles("/role", None).unwrap(), ["only"]);
        assert!(roles("/roles", None).unwrap().is_empty());
        assert!(roles("/level", None).unwrap_err().contains("/level"));
    }

    #[test]
    fn scopes_of_other_services_are_ignored() {
        for (claims, expected) in [
            (json!({"scope": "znode:read openid"}), Scopes::ZNODE_READ),
            (json!({"scope": ["super", "cluster:read"]}), Scopes::SUPER.union(Scopes::CLUSTER_READ)),
            (json!({"scope": "openid email"}), Scopes::NONE),
            (json!({"scp": ["znode:read"]}), Scopes::ZNODE_READ),
            (json!({"scp": "znode:read access_as_user"}), Scopes::ZNODE_READ),
            (json!({"scp": ["znode:read", 7]}), Scopes::ZNODE_READ),
            (json!({"scope": "openid", "scp": ["cluster:read"]}), Scopes::CLUSTER_READ),
            (json!({"scope": "znode:read", "scp": ["cluster:read"]}), Scopes::ZNODE_READ.union(Scopes::CLUSTER_READ)),
            (json!({"scp": "access_as_user"}), Scopes::NONE),
            (json!({"scp": 7}), Scopes::NONE),
            (json!({}), Scopes::NONE),
        ] {
            assert_eq!(scopes(&claims, "/scope", ""), Ok(expected), "{claims}");
        }
        assert!(scopes(&json!({"scope": 7}), "/scope", "").is_err());
        // An operator who names another claim does not expect `scp` to count.
        assert_eq!(scopes(&json!({"scp": ["super"]}), "/permissions", ""), Ok(Scopes::NONE));
    }

    #[test]
    fn tenants_are_one_name_or_a_list() {
        let claims = json!({"tenant": "shop", "groups": ["shop", "bank", "shop"], "org": "Big Shop", "level": 7});
        let tenants = |pointer| tenants(&claims, pointer, None).map(|tenants| format!("{tenants:?}"));
        assert_eq!(tenants("/tenant").unwrap(), r#"["shop"]"#);
        assert_eq!(tenants("/groups").unwrap(), r#"["bank", "shop"]"#);
        assert_eq!(tenants("/other").unwrap(), "[]");
        assert!(tenants("/org").unwrap_err().contains("\"Big Shop\""));
        assert!(tenants("/level").unwrap_err().contains("/level"));
    }

    #[test]
    fn times_may_have_fractions() {
        let claims = json!({"iat": 12, "exp": 12.9, "nbf": -1, "auth_time": "12"});
        assert_eq!((numeric_date(&claims, "iat"), numeric_date(&claims, "exp")), (Ok(12), Ok(12)));
        for invalid in ["nbf", "auth_time", "other"] {
            assert!(numeric_date(&claims, invalid).is_err(), "{invalid}");
        }
    }
}
