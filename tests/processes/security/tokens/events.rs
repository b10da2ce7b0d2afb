//! `quorate events`: the end of a session is for those who may list the session, and for nobody else.

use quorate_tests::harness::wait;
use serde_json::Value;

use super::tenants::User;
use crate::security::auth_files::AuthFiles;

/// Takes the lock `/jobs`, and has a tenant's administrator end its session.
const END_A_HOLDER: &str = r#"
    quorate lock /jobs > held &
    until [ -s held ]; do sleep 0.05; done
    quorate sessions "$(quorate stat "$(cut -d' ' -f1 held)" | awk '/ephemeralOwner/ { print $NF }')" --end --yes
    wait"#;

#[tokio::test]
async fn end_of_a_session_is_as_visible_as_the_session() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let user = |options| User::new(&files, &server, options);
    let operator = user("--subject olga --scope znode:read,cluster:read,cluster:admin");
    let administrator = user("--subject sam --tenant shop --scope tenant:admin");
    operator.run("quorate tenant create shop; quorate tenant create bank");
    administrator.run(END_A_HOLDER);

    let own = administrator.run("quorate events");
    assert!(own.contains("was ended by jwt:local/sam. It held the lock /jobs\n"), "{own}");
    assert!(!own.contains("epoch") && !own.contains("started"), "{own}");
    let all = operator.run("quorate events");
    assert!(all.contains("tenant shop) was ended by") && all.contains("leads epoch 1"), "{all}");
    assert!(!all.contains("jobs"), "{all}");
    assert!(operator.run("quorate events --path /tenants/shop").starts_with("no events"));
    assert!(user("--subject root --scope super").run("quorate events").contains("the lock /tenants/shop/jobs"));

    let ended: Value = serde_json::from_str(&administrator.run("quorate --output json events")).unwrap();
    let by_id = format!("quorate events --session {}", ended["events"][0]["session"]["session_id"].as_str().unwrap());
    let neighbour = user("--subject bob --tenant bank --scope tenant:admin");
    for command in ["quorate events", "quorate events --path /", &by_id] {
        assert!(neighbour.run(command).starts_with("no events"), "{command}");
    }
    let member = user("--subject alice --tenant shop");
    for command in ["quorate events", &by_id] {
        member.fail(command, 5, "tenant:admin");
    }
    let of_lock = member.run("quorate events --path /jobs");
    assert!(of_lock.contains("note: the ends of sessions are missing"), "{of_lock}");
    assert!(!of_lock.contains("ended by") && !of_lock.contains("127.0.0.1"), "{of_lock}");

    let open_session =
        r#"curl -sSf -H "Authorization: Bearer $QUORATE_TOKEN" --json '{"timeout_ms":6000}' $URL/v1/sessions"#;
    neighbour.run(open_session);
    member.run(open_session);
    operator.run(
        "quorate tenant suspend bank; quorate tenant delete shop --yes; quorate token revoke --subject local/nobody",
    );
    for text in ["its tenant was suspended", "its tenant was deleted", "to suspend the tenant bank", "to revoke tokens"]
    {
        wait::until(text, async || operator.run("quorate events").contains(text)).await;
    }
    wait::until("the name to be free", async || {
        operator.run("quorate tenant create shop && echo free || true").contains("free")
    })
    .await;
    // A token from the second of the deletion counts as that of the old tenant.
    let is_served = async || {
        let later = user("--subject eve --tenant shop --scope tenant:admin");
        later.run("quorate ls / > /dev/null && echo served || true").contains("served").then_some(later)
    };
    let later = wait::until("the later tenant to be served", is_served).await;
    for command in ["quorate events", "quorate events --path /jobs", &by_id] {
        assert!(later.run(command).starts_with("no events"), "{command}");
    }
    assert!(operator.run("quorate events").contains("was asked by jwt:local/olga to delete the tenant shop"));
}

#[tokio::test]
async fn session_that_ends_with_its_token_says_so() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let user = |options| User::new(&files, &server, options);
    user("--subject olga --scope cluster:admin").run("quorate tenant create shop");
    let operator = user("--subject sam --tenant shop --scope tenant:admin");
    let hold =
        |lock| format!("quorate lock {lock} --session-timeout 4s > held 2>&1 & until [ -s held ]; do sleep 0.05; done");
    user("--subject ann --tenant shop --ttl 1s").run(&hold("/expired"));
    user("--subject bob --tenant shop").run(&format!("rm -f held; {}", hold("/revoked")));
    operator.run("quorate token revoke --subject local/bob");
    let member = user("--subject cleo --tenant shop");
    for (lock, text) in [("/revoked", "its client's token was revoked"), ("/expired", "its client's token had expired")]
    {
        let events = format!("quorate events --path {lock}");
        wait::until(text, async || operator.run(&events).contains(text)).await;
        assert!(member.run(&events).contains(" expired\n"), "a member sees what the history shows");
    }
}
