//! Commands with a token that has only the documented scope, and `token mint`, which says what the servers will refuse.

use std::fs;
use std::process::Output;

use super::shell;
use super::tenants::User;
use crate::security::auth_files::AuthFiles;

#[test]
fn state_of_the_ensemble_needs_only_cluster_read() {
    let files = AuthFiles::create();
    let server = files.start_server();
    User::new(&files, &server, "--subject olga --scope cluster:admin").run("quorate tenant create shop");
    let reader = User::new(&files, &server, "--subject rita --scope cluster:read");
    for command in
        ["status", "events", "top", "members", "config", "config -c", "version", "tenant list", "tenant show shop"]
    {
        assert!(!reader.run(&format!("quorate {command}")).is_empty(), "{command}");
    }
}

#[test]
fn mint_says_what_servers_refuse() {
    let files = AuthFiles::create();
    fs::write(files.dir().join("plain.toml"), "[issuer.local]\nkeys = \"local.pub\"\n").unwrap();
    let mint = |options: &str| -> Output {
        let command = format!("quorate token mint --key local.key --subject me {options}");
        shell(files.dir(), &command).output().unwrap()
    };
    for (options, needed) in [
        ("", None),
        ("--ttl 24h", None),
        ("--ttl 7d", Some("`lifetime_max = \"168h\"`")),
        ("--tenant shop", Some("`tenant_claim = \"/tenant\"`")),
        ("--tenant shop --auth auth.toml", None),
    ] {
        let minted = mint(options);
        let warning = String::from_utf8_lossy(&minted.stderr);
        assert!(minted.status.success() && !minted.stdout.is_empty(), "{options}: {warning}");
        assert_eq!(warning.is_empty(), needed.is_none(), "{options}: {warning}");
        assert!(warning.contains(needed.unwrap_or_default()), "{options}: {warning}");
    }
    for (options, reason) in [
        ("--ttl 367d", "366d"),
        ("--ttl 7d --auth auth.toml", "the maximum is 86400 s"),
        ("--tenant shop --auth plain.toml", "`tenant_claim = \"/tenant\"`"),
        ("--issuer other --auth auth.toml", "not in the auth file"),
    ] {
        let refused = mint(options);
        let error = String::from_utf8_lossy(&refused.stderr);
        assert!(refused.status.code() == Some(1) && refused.stdout.is_empty(), "{options}: {refused:?}");
        assert!(error.contains(reason), "{options}: {error}");
    }
}
