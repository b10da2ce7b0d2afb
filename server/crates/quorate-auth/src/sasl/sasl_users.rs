//! `SaslUsers`: the users that can log in with SASL, from a JAAS file of ZooKeeper's servers. Their passwords are never
//! shown.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

use super::jaas;
use crate::{AuthFileError, KerberosLogin};

/// Start of the options that are users. The rest of the name is the name of the user, and the value is the password.
const USER: &str = "user_";

#[derive(Clone, PartialEq, Eq)]
pub struct SaslUsers {
    /// Passwords by name.
    passwords: BTreeMap<String, String>,
    /// Users that bypass ACLs, besides the one with the password of [`SaslUsers::SUPER`].
    super_users: BTreeSet<String>,
    /// The keys of the server, if all principals of Kerberos are users, too.
    pub kerberos: Option<KerberosLogin>,
}

impl SaslUsers {
    /// Default section of the file.
    pub const SECTION: &str = "Server";

    /// Name of the super user.
    pub const SUPER: &str = "super";

    /// Reads a file. Returns `None` if the file lacks the section, as the JAAS file of a client does.
    ///
    /// # Errors
    /// If the file cannot be read, or is malformed.
    pub fn read(file: &Path, section: &str) -> Result<Option<SaslUsers>, AuthFileError> {
        let bytes = quorate_text::read(file).map_err(|error| AuthFileError::new(file, error))?;
        let users = SaslUsers::parse(&String::from_utf8_lossy(&bytes), section);
        users.map_err(|reason| AuthFileError::new(file, reason))
    }

    /// Reads the file that an auth file names.
    pub(crate) fn read_for_server(file: &Path) -> Result<SaslUsers, AuthFileError> {
        let missing = || AuthFileError::new(file, format!("the section {} is missing", SaslUsers::SECTION));
        SaslUsers::read(file, SaslUsers::SECTION)?.ok_or_else(missing)
    }

    /// A file without the section has no users. Returns `None` for a malformed one.
    pub(crate) fn salvage(bytes: &[u8]) -> Option<SaslUsers> {
        let empty = SaslUsers { passwords: BTreeMap::new(), super_users: BTreeSet::new(), kerberos: None };
        Some(SaslUsers::parse(&String::from_utf8_lossy(bytes), SaslUsers::SECTION).ok()?.unwrap_or(empty))
    }

    fn parse(text: &str, section: &str) -> Result<Option<SaslUsers>, String> {
        let Some(modules) = jaas::read_section(text, section)? else { return Ok(None) };
        let kerberos = KerberosLogin::find(&modules);
        let mut passwords = BTreeMap::new();
        for (option, password) in modules.into_iter().flat_map(|module| module.options) {
            let Some(name) = option.strip_prefix(USER) else { continue };
            if password.contains("${") {
                return Err(format!("{option}: write the password itself; properties of Java are not replaced"));
            }
            passwords.insert(name.to_owned(), password);
        }
        Ok(Some(SaslUsers { passwords, super_users: BTreeSet::new(), kerberos }))
    }

    /// Sets the password of the super user, which replaces that in the file.
    #[must_use]
    pub fn with_super_password(mut self, password: &str) -> SaslUsers {
        self.passwords.insert(SaslUsers::SUPER.to_owned(), password.to_owned());
        self
    }

    /// Adds users that bypass ACLs.
    #[must_use]
    pub fn with_super_users<'a>(mut self, names: impl IntoIterator<Item = &'a str>) -> SaslUsers {
        self.super_users.extend(names.into_iter().map(str::to_owned));
        self
    }

    /// Returns a warning if the keytab cannot be used. That prevents no start, because each login reads it again.
    pub fn keytab_warning(&self) -> Option<String> {
        let problem = self.kerberos.as_ref()?.server_keys().err()?;
        Some(format!("no client can log in with Kerberos: {problem}"))
    }

    /// Returns the password of a user; `None` if there is no such user.
    pub fn password(&self, name: &str) -> Option<&str> {
        self.passwords.get(name).map(String::as_str)
    }

    /// Whether a user with a password bypasses ACLs.
    pub fn is_super(&self, name: &str) -> bool {
        name == SaslUsers::SUPER || self.is_named_super(name)
    }

    /// Whether `superUser` names a user.
    pub fn is_named_super(&self, name: &str) -> bool {
        self.super_users.contains(name)
    }
}

/// Omits the passwords.
impl fmt::Debug for SaslUsers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.passwords.keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As in the documentation of Kafka.
    const KAFKA: &str = r#"
Server {
    org.apache.zookeeper.server.auth.DigestLoginModule required
    user_super="admin-secret"
    user_kafka="kafka-secret";
};
Client {
    org.apache.zookeeper.server.auth.DigestLoginModule required
    username="kafka"
    password="kafka-secret";
};
"#;

    /// As in the documentation of HBase.
    const HBASE: &str = r#"
Server {
  com.sun.security.auth.module.Krb5LoginModule required
  useKeyTab=true
  keyTab="/etc/zookeeper/conf/zookeeper.keytab"
  storeKey=true
  useTicketCache=false
  principal="zookeeper/$ZOOKEEPER_HOSTNAME";
};
"#;

    fn parse(text: &str) -> SaslUsers {
        SaslUsers::parse(text, SaslUsers::SECTION).unwrap().expect("the section exists")
    }

    #[test]
    fn users_are_options_of_the_server() {
        let users = parse(KAFKA);
        assert_eq!(users.password("super"), Some("admin-secret"));
        assert_eq!(users.password("kafka"), Some("kafka-secret"));
        assert_eq!(users.password("username"), None);
        assert!(users.is_super("super") && !users.is_super("kafka") && users.kerberos.is_none());
        assert_eq!(format!("{users:?}"), r#"{"kafka", "super"}"#);
        assert_eq!(SaslUsers::parse(KAFKA, "Other"), Ok(None));
    }

    #[test]
    fn kerberos_adds_no_password() {
        let users = parse(HBASE);
        assert!(users.kerberos.is_some() && users.passwords.is_empty());
    }

    #[test]
    fn properties_add_super_users() {
        let users = parse(KAFKA).with_super_password("other").with_super_users(["kafka"]);
        assert_eq!(users.password("super"), Some("other"));
        assert!(users.is_super("super") && users.is_super("kafka"));
    }

    #[test]
    fn errors_contain_no_password() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (text, part) in [
            ("Server { a.B required user_bob=\"secret${x}\"; };", "user_bob: write the password itself"),
            ("Server { a.B required user_bob \"secret\"; };", "line 1"),
        ] {
            std::fs::write(file.path(), text).unwrap();
            let error = SaslUsers::read(file.path(), SaslUsers::SECTION).unwrap_err().to_string();
            assert!(error.contains(part) && !error.contains("secret"), "{error}");
        }
        let error = SaslUsers::read(Path::new("/nonexistent/jaas.conf"), SaslUsers::SECTION).unwrap_err().to_string();
        assert!(error.contains("/nonexistent/jaas.conf"), "{error}");
    }
}
