//! `KerberosLogin`: the options of Java's `Krb5LoginModule` in a JAAS file.
//!
//! The files are read for each login, so a new keytab or ticket needs no restart, and nothing has to be renewed.

use std::time::{Duration, Instant, SystemTime};

use quorate_kerberos::{Credentials, Error};
use quorate_sync::Mutex;

use super::jaas::LoginModule;

/// End of the names of the login modules of Oracle and of IBM.
const CLASS: &str = "Krb5LoginModule";

/// Time for which a keytab with a wrong key is not tried again, unless it changes. KDCs lock a principal after a few
/// failures, which would also stop ZooKeeper's servers if they have the same one.
const WRONG_KEY_PAUSE: Duration = Duration::from_secs(3_600);

/// A process has at most one login as a client.
static LAST_WRONG_KEY: Mutex<Option<WrongKey>> = Mutex::new(None);

struct WrongKey {
    at: Instant,
    keytab_modified: Option<SystemTime>,
    error: Error,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KerberosLogin {
    /// `None` for any principal.
    principal: Option<String>,
    /// `None` for the default of the host, as with `cache`.
    keytab: Option<String>,
    cache: Option<String>,
    uses_keytab: bool,
    uses_cache: bool,
}

impl KerberosLogin {
    /// Returns `None` if no module is for Kerberos.
    pub(crate) fn find(modules: &[LoginModule]) -> Option<KerberosLogin> {
        let module = modules.iter().find(|module| module.class.ends_with(CLASS))?;
        let is_set = |name: &str| module.option(name).is_some_and(|value| value.eq_ignore_ascii_case("true"));
        // Java also accepts a URL.
        let file = |name: &str| module.option(name).map(|file| file.strip_prefix("file:").unwrap_or(file).to_owned());
        Some(KerberosLogin {
            principal: module.option("principal").filter(|principal| *principal != "*").map(str::to_owned),
            keytab: file("keyTab"),
            cache: file("ticketCache"),
            uses_keytab: is_set("useKeyTab"),
            uses_cache: is_set("useTicketCache"),
        })
    }

    /// Reads the keys of a server. Blocks.
    ///
    /// # Errors
    /// A message for the operator.
    pub(crate) fn server_keys(&self) -> Result<Credentials, String> {
        self.check_values()?;
        if !self.uses_keytab {
            return Err(format!("a server needs a keytab: add useKeyTab=true and keyTab=\"FILE\" to {CLASS}"));
        }
        let keys = Credentials::of_server(self.principal.as_deref(), self.keytab.as_deref());
        keys.map_err(|error| self.keytab_problem(&error))
    }

    /// Returns the tickets of a client: as in Java, from the cache if it has valid ones, and otherwise from the KDC.
    /// Blocks.
    ///
    /// # Errors
    /// A message for the user.
    pub(crate) fn client_tickets(&self) -> Result<Credentials, String> {
        self.check_values()?;
        let principal = self.principal.as_deref();
        match self.uses_cache.then(|| Credentials::from_cache(principal, self.cache.as_deref())) {
            Some(Ok(tickets)) => Ok(tickets),
            _ if self.uses_keytab => self.ask_kdc().map_err(|error| self.keytab_problem(&error)),
            Some(Err(error)) => Err(error.to_string()),
            None => Err(format!("add useTicketCache=true, or useKeyTab=true and keyTab=\"FILE\", to {CLASS}")),
        }
    }

    fn ask_kdc(&self) -> Result<Credentials, Error> {
        let keytab_modified = self.keytab.as_ref().and_then(|file| std::fs::metadata(file).ok()?.modified().ok());
        if let Some(last) = &*LAST_WRONG_KEY.lock()
            && last.keytab_modified == keytab_modified
            && last.at.elapsed() < WRONG_KEY_PAUSE
        {
            return Err(last.error.clone());
        }
        Credentials::from_keytab(self.principal.as_deref(), self.keytab.as_deref()).inspect_err(|error| {
            if matches!(error, Error::WrongKey(_)) {
                *LAST_WRONG_KEY.lock() = Some(WrongKey { at: Instant::now(), keytab_modified, error: error.clone() });
            }
        })
    }

    fn check_values(&self) -> Result<(), String> {
        match [&self.principal, &self.keytab, &self.cache].into_iter().flatten().find(|value| value.contains("${")) {
            Some(value) => Err(format!("{value}: write the value itself; properties of Java are not replaced")),
            None => Ok(()),
        }
    }

    fn keytab_problem(&self, error: &Error) -> String {
        match (error, &self.keytab) {
            (Error::NoLibrary(_), _) => error.to_string(),
            (_, Some(keytab)) => format!("keytab {keytab}: {error}"),
            (_, None) => format!("default keytab: {error}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::jaas::read_section;
    use super::*;

    fn find(modules: &str) -> Option<KerberosLogin> {
        KerberosLogin::find(&read_section(&format!("A {{ {modules} }};"), "A").unwrap().unwrap())
    }

    #[test]
    fn options_are_read_as_in_java() {
        let options = "useKeyTab=\"TRUE\" keyTab=\"file:/a.keytab\" principal=\"*\" useTicketCache=yes debug=true";
        let login = find(&format!("a.B optional principal=x; a.Krb5LoginModule required {options};"));
        let keytab = Some("/a.keytab".to_owned());
        let expected = KerberosLogin { principal: None, keytab, cache: None, uses_keytab: true, uses_cache: false };
        assert_eq!(login, Some(expected));
        assert_eq!(find("a.DigestLoginModule required useKeyTab=true;"), None);
    }

    #[test]
    fn unusable_module_says_what_to_change() {
        let login = find("a.Krb5LoginModule required keyTab=\"/a.keytab\";").unwrap();
        assert!(login.server_keys().err().unwrap().contains("add useKeyTab=true"));
        assert!(login.client_tickets().err().unwrap().contains("add useTicketCache=true"));
        let login = find("a.Krb5LoginModule required useKeyTab=true keyTab=\"${dir}/a\";").unwrap();
        assert!(login.server_keys().err().unwrap().starts_with("${dir}/a: write the value itself"));
    }
}
