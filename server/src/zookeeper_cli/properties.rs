//! `Properties`: ZooKeeper's client properties, from Java's options and from a file.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_server::config::java_properties;

/// Variables whose options `-DKEY=VALUE` are properties. The later ones take precedence.
const JAVA_OPTIONS: [&str; 2] = ["CLIENT_JVMFLAGS", "JVMFLAGS"];

pub(super) type Properties = BTreeMap<String, String>;

/// Returns the options for Java in the environment.
pub(super) fn java_options() -> String {
    JAVA_OPTIONS.map(|name| std::env::var(name).unwrap_or_default()).join(" ")
}

/// Returns `KEY=VALUE` of each property in the options.
pub(super) fn in_options(options: &str) -> impl Iterator<Item = &str> {
    options.split_whitespace().filter_map(|option| option.strip_prefix("-D"))
}

/// Returns the properties in Java's options, and those in `file`, which take precedence.
///
/// # Errors
/// A message for the user.
pub(super) fn read(options: &str, file: Option<&Path>) -> Result<Properties, String> {
    let pairs = in_options(options).filter_map(|property| property.split_once('='));
    let mut properties: Properties = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    if let Some(file) = file {
        let error = |error: &dyn std::fmt::Display| format!("{}: {error}", file.display());
        let bytes = quorate_text::read(file).map_err(|reason| error(&reason))?;
        properties.extend(java_properties(&bytes).map_err(|reason| error(&reason))?);
    }
    Ok(properties)
}

#[cfg(test)]
mod tests {
    use quorate_net::tls::{Password, Store};
    use quorate_server::config::find_store;

    use super::*;

    #[test]
    fn later_java_options_take_precedence() {
        let properties = read("-Xmx256m -Da=1 -Db=x=y -Da=2 -Dflag", None).unwrap();
        let expected = [("a", "2"), ("b", "x=y")].map(|(key, value)| (key.to_owned(), value.to_owned()));
        assert_eq!(properties, Properties::from(expected));
    }

    #[test]
    fn stores_have_passwords() {
        let properties =
            read("-Ds.location=/keys.jks -Ds.password=secret -Dt.location=/t -Dt.passwordPath=/p", None).unwrap();
        let store = |name| find_store(&properties, name);
        let path = "/keys.jks".into();
        let password = Some(Password::Text("secret".to_owned()));
        assert_eq!(store("s"), Some(Store { path, password }));
        assert_eq!(store("t").and_then(|store| store.password), Some(Password::InFile("/p".into())));
        assert_eq!(store("u"), None);
    }
}
