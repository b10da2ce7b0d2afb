//! `SaslLogin`: how a client logs in, or a server that follows ZooKeeper, from a JAAS file.

use std::fmt;
use std::path::Path;

use super::jaas;
use crate::{AuthFileError, KerberosLogin};

/// The section with the login of one of ZooKeeper's servers at the others.
const LEARNER: &str = "QuorumLearner";

#[derive(Clone, PartialEq, Eq)]
pub enum SaslLogin {
    Password { user: String, password: String },
    Kerberos(KerberosLogin),
}

impl SaslLogin {
    /// Reads a section of a file; `None` if there is no such section.
    ///
    /// # Errors
    /// If the file cannot be read, or is malformed, or the section has no login.
    pub fn read(file: &Path, section: &str) -> Result<Option<SaslLogin>, AuthFileError> {
        let bytes = quorate_text::read(file).map_err(|error| AuthFileError::new(file, error))?;
        SaslLogin::parse(&String::from_utf8_lossy(&bytes), section).map_err(|reason| AuthFileError::new(file, reason))
    }

    /// Reads the JAAS file of a ZooKeeper server.
    pub fn of_learner(file: &Path) -> Result<SaslLogin, AuthFileError> {
        SaslLogin::read(file, LEARNER)?
            .ok_or_else(|| AuthFileError::new(file, format!("the section {LEARNER} is missing")))
    }

    fn parse(text: &str, section: &str) -> Result<Option<SaslLogin>, String> {
        let Some(modules) = jaas::read_section(text, section)? else { return Ok(None) };
        let option = |name: &str| modules.iter().find_map(|module| module.option(name)).map(str::to_owned);
        match (option("username").zip(option("password")), KerberosLogin::find(&modules)) {
            (Some((user, password)), _) => Ok(Some(SaslLogin::Password { user, password })),
            (None, Some(login)) => Ok(Some(SaslLogin::Kerberos(login))),
            (None, None) => Err(format!("the section {section} needs `username` and `password`, or Krb5LoginModule")),
        }
    }
}

/// Omits the password.
impl fmt::Debug for SaslLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SaslLogin::Password { user, .. } => f.debug_struct("Password").field("user", user).finish_non_exhaustive(),
            SaslLogin::Kerberos(login) => login.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_is_a_password_or_kerberos() {
        let text = "A { a.DigestLoginModule required user_zk=\"other\"; };
                    B { a.DigestLoginModule required username=\"zk\" password=\"pw\"; };
                    C { a.Krb5LoginModule required useKeyTab=true; };";
        let login = SaslLogin::parse(text, "B").unwrap();
        assert_eq!(login, Some(SaslLogin::Password { user: "zk".to_owned(), password: "pw".to_owned() }));
        assert!(!format!("{login:?}").contains("pw"));
        assert!(matches!(SaslLogin::parse(text, "C"), Ok(Some(SaslLogin::Kerberos(_)))));
        assert!(SaslLogin::parse(text, "A").unwrap_err().starts_with("the section A needs `username`"));
        assert_eq!(SaslLogin::parse(text, "D"), Ok(None));
    }
}
