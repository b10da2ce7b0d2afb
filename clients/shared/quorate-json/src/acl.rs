//! ACLs in JSON, with ZooKeeper's letters for permissions.

use quorate_client::{Acl, AclEntry, Error, Reason};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An entry of an ACL: an identity and its permissions.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = AclEntry)]
pub struct AclEntryDocument {
    /// The scheme of `id`: `world`, `digest`, `ip`, `x509`, `jwt`, `role`, `sasl`, or `auth` for the authenticated
    /// identities of the caller.
    #[schema(example = "world")]
    scheme: String,
    /// `anyone` for `world`; `user:base64(sha1(user:password))` for `digest`; an address or a network for `ip`; the
    /// subject of the client certificate for `x509`; `issuer/subject` of a token for `jwt`, and `issuer/role` for
    /// `role`; the principal for `sasl`; empty for `auth`. Callers that may not change the ACL see a digest as
    /// `user:x`.
    #[serde(default)]
    #[schema(example = "anyone")]
    id: String,
    /// The permissions, one letter each: `c` (create children), `d` (delete children), `r` (read), `w` (write data),
    /// `a` (change the ACL).
    #[schema(example = "cdrwa", pattern = "^[cdrwa]*$")]
    perms: String,
}

/// Converts an ACL to JSON.
pub fn to_documents(acl: &Acl) -> Vec<AclEntryDocument> {
    let to_document = |entry: &AclEntry| AclEntryDocument {
        scheme: entry.scheme.clone(),
        id: entry.id.clone(),
        perms: entry.perms.to_string(),
    };
    acl.0.iter().map(to_document).collect()
}

/// Converts an ACL from JSON. The servers validate its schemes and ids.
pub fn parse(entries: Vec<AclEntryDocument>) -> Result<Acl, Error> {
    let parse_entry = |AclEntryDocument { scheme, id, perms }: AclEntryDocument| {
        let perms = perms
            .parse()
            .map_err(|error: Error| Error::new(Reason::InvalidAcl, format!("invalid ACL: {}", error.message())))?;
        Ok(AclEntry { perms, scheme, id })
    };
    entries.into_iter().map(parse_entry).collect::<Result<_, _>>().map(Acl)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acl_round_trips() {
        for text in ["world:anyone:cdrwa", "digest:bob:XY=z:rw,world:anyone:r", "world:anyone:"] {
            let acl: Acl = text.parse().unwrap();
            let json = serde_json::to_string(&to_documents(&acl)).unwrap();
            let documents: Vec<AclEntryDocument> = serde_json::from_str(&json).unwrap();
            assert_eq!(parse(documents).unwrap(), acl, "{json}");
        }
    }

    #[test]
    fn invalid_acl_entry_is_rejected() {
        let parsed = |json: &str| serde_json::from_str::<Vec<AclEntryDocument>>(json).ok().map(parse);
        let auth = parsed(r#"[{"scheme":"auth","perms":"cdrwa"}]"#).unwrap().unwrap();
        assert_eq!(auth, Acl::creator_all());
        let unknown_letter = parsed(r#"[{"scheme":"world","id":"anyone","perms":"x"}]"#).unwrap();
        assert_eq!(unknown_letter.unwrap_err().reason(), Reason::InvalidAcl);
        for json in [r#"[{"id":"anyone","perms":"r"}]"#, r#"[{"scheme":"world","id":"anyone","perms":31}]"#, "[7]"] {
            assert!(parsed(json).is_none(), "{json}");
        }
    }
}
