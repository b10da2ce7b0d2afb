//! Tests of the keys for SASL, and for the authentication that clients need.

use quorate_auth::Logins;

use super::*;

/// Writes a JAAS file beside a `zoo.cfg` with these lines. Returns the logins and the warnings.
fn resolve(jaas: &str, lines: &str) -> (Logins, String) {
    let config_dir = ConfigDir::with(&format!("clientPort=2181\n{lines}"), None);
    let file = config_dir.0.path().join("jaas.conf");
    fs::write(&file, jaas).unwrap();
    let config = config_dir.resolve(&[&format!("-Djava.security.auth.login.config={}", file.display())]);
    (config.zookeeper.api.logins, config.warnings.join("\n"))
}

#[test]
fn jaas_file_has_the_users() {
    let users = "Server {\n  org.apache.zookeeper.server.auth.DigestLoginModule required\n  user_bob=\"secret\";\n};";
    let (logins, warnings) =
        resolve(users, "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider");
    assert_eq!((logins.sasl_users.unwrap().password("bob"), warnings.as_str()), (Some("secret"), ""));
    assert!(logins.required_schemes.is_empty());

    // A file that is invalid, or has no users for the server, does not prevent the start.
    let kerberos = "Server { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab=\"/a\"; };";
    for (jaas, part) in [
        ("", ""),
        ("Client { a.B required username=bob; };", ""),
        ("Server {", "jaas.conf: line 1"),
        (kerberos, "no client can log in with Kerberos"),
    ] {
        let (logins, warnings) = resolve(jaas, "");
        assert!(logins.sasl_users.is_none_or(|users| users.password("bob").is_none()), "{jaas}");
        assert!(warnings.contains(part) && part.is_empty() == warnings.is_empty(), "{jaas}: {warnings}");
    }
}

#[test]
fn warns_about_keys_that_an_auth_file_replaces() {
    let config_dir =
        ConfigDir::with("clientPort=2181\nsuperUser.1=bob\nSASLAuthenticationProvider.superPassword=x", None);
    let [jaas, auth_file] = ["jaas.conf", "auth.toml"].map(|name| config_dir.0.path().join(name));
    fs::write(&jaas, "Server { a.B required user_bob=x; };").unwrap();
    fs::write(&auth_file, "").unwrap();
    let users = format!("-Djava.security.auth.login.config={}", jaas.display());
    assert_eq!(config_dir.resolve(&[&users]).warnings, Vec::<String>::new());
    let warnings = config_dir.resolve(&[&users, "--auth", auth_file.to_str().unwrap()]).warnings.join("\n");
    for part in [jaas.to_str().unwrap(), "superPassword has no effect", "`to = \"sasl:bob\"`"] {
        assert!(warnings.contains(part), "{part} is missing in {warnings}");
    }
}

#[test]
fn required_authentication_is_never_ignored() {
    let schemes = |lines: &str| resolve_lines(lines).zookeeper.api.logins.required_schemes;
    assert_eq!(schemes("sessionRequireClientSASLAuth=true"), ["sasl"]);
    assert_eq!(schemes("enforce.auth.enabled=true\nenforce.auth.schemes=sasl, x509"), ["sasl", "x509"]);
    assert!(schemes("enforce.auth.enabled=false\nenforce.auth.schemes=sasl").is_empty());
    assert!(resolve_lines("sessionRequireClientSASLAuth=true").warnings[0].contains("sasl_users"));
    for (schemes, has_warning) in [("jwt", true), ("sasl,jwt", true), ("jwt,x509", false)] {
        let config = resolve_lines(&format!("enforce.auth.enabled=true\nenforce.auth.schemes={schemes}"));
        let warnings = config.warnings.join("\n");
        assert_eq!(warnings.contains("quorate.auth"), has_warning, "{schemes}: {warnings}");
    }
    for (lines, part) in [
        ("", "needs enforce.auth.schemes"),
        ("enforce.auth.schemes=sasl,digest", "invent a password"),
        ("enforce.auth.schemes=ensemble", "use sasl or x509"),
    ] {
        let config_dir = ConfigDir::with(&format!("clientPort=2181\nenforce.auth.enabled=true\n{lines}"), None);
        let error = config_dir.error(&[]);
        assert!(error.contains(part), "{lines}: {error}");
    }
    for key in ["sessionRequireClientSASLAuth", "enforce.auth.enabled"] {
        let error = ConfigDir::with(&format!("clientPort=2181\n{key}=1"), None).error(&[]);
        assert!(error.contains(key) && error.contains("use true or false"), "{error}");
    }
}
