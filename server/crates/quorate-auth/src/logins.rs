//! `Logins`: who can log in with SASL, and which clients have to authenticate.

use std::sync::Arc;

use quorate_types::{Identity, Scopes};

use super::{PrincipalNames, SaslUsers};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Logins {
    /// The users of SASL on a server without an auth file; `None` without SASL.
    pub sasl_users: Option<Arc<SaslUsers>>,
    /// For Kerberos, also on a server with an auth file.
    pub principal_names: PrincipalNames,
    /// Clients need an identity of one of these schemes. If there is no scheme, they need no identity.
    pub required_schemes: Vec<String>,
}

impl Logins {
    /// Whether the server requires no scheme, or one of these identities has a required scheme or is the super user.
    pub fn admit(&self, identities: &[Identity]) -> bool {
        let is_sufficient =
            |identity: &Identity| identity.scheme == "super" || self.required_schemes.contains(&identity.scheme);
        self.required_schemes.is_empty() || identities.iter().any(is_sufficient)
    }

    /// Whether clients can only authenticate with tokens.
    pub fn need_tokens(&self) -> bool {
        let needs_no_token = |scheme: &String| match scheme.as_str() {
            "jwt" => false,
            "sasl" => self.sasl_users.is_some(),
            _ => true,
        };
        self.required_schemes.iter().any(|scheme| scheme == "jwt") && !self.required_schemes.iter().any(needs_no_token)
    }

    /// Returns the scopes of a caller of the gRPC API on a server without an auth file. Callers that lack a required
    /// identity can only read the state of the ensemble, which ZooKeeper also shows to all.
    pub fn scopes(&self, identities: &[Identity]) -> Scopes {
        if self.admit(identities) { Scopes::default() } else { Scopes::CLUSTER_READ }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_need_an_identity_of_a_required_scheme() {
        let identity = |scheme: &str| Identity { scheme: scheme.to_owned(), id: "a".to_owned() };
        let address = identity("ip");
        let logins = Logins { required_schemes: vec!["sasl".to_owned(), "x509".to_owned()], ..Logins::default() };
        assert!(Logins::default().admit(&[]));
        for scheme in ["sasl", "x509", "super"] {
            assert!(logins.admit(&[address.clone(), identity(scheme)]), "{scheme}");
        }
        assert!(!logins.admit(&[address.clone(), identity("digest")]));
        assert_eq!(logins.scopes(&[address]), Scopes::CLUSTER_READ);
    }
}
