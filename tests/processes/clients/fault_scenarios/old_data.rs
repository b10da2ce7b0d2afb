//! Services start during an outage, if they accept old data.

use std::fs;

use super::Fault::NoQuorum;
use super::front::Mode;
use super::stage::Stage;

#[tokio::test]
async fn copies_start_from_one_server_or_from_a_file_but_not_from_an_empty_member() {
    let mut stage = Stage::start(0).await;
    let outage = NoQuorum { seconds: 15 };
    let saving = format!("watch /app/cache --state-file {} --exec -- cat", stage.file("state").display());
    stage.has_start_options = true;
    stage.start_programs().await;
    stage
        .beliefs
        .all
        .retain(|it| matches!(it.kind, "cache" | "discovery") && !matches!(it.owner, "gateway" | "command"));
    let copies = std::mem::take(&mut stage.beliefs.all);
    stage.start_command(saving.clone());
    stage.all_are_current().await;
    outage.begin(&mut stage).await;
    stage.set_front(Mode::Down);
    stage.start_command(saving);
    stage.beliefs.wait("the saved state", |it| it.shows == "1" && !it.is_current).await;

    stage.pass_to("grpc");
    for copy in copies {
        stage.beliefs.all.push(copy);
        stage.consume(stage.beliefs.all.len() - 1);
    }
    stage.start_command("watch /app/cache --consistency local --exec -- cat".to_owned());
    stage.beliefs.wait("old data", |it| it.shows == "1" && !it.is_current && it.has_reason(false)).await;
    stage.run(&["get", "/app/cache", "--consistency", "local"]);
    stage.run(&["tree", "/app", "--consistency", "local"]);
    let token = fs::read_to_string(stage.file("token")).unwrap();
    let rest = stage.ensemble.server(Stage::SERVER).rest().with_token(&token);
    let target = "/v1/watch?path=/app/cache&initial=true&data=true&consistency=local";
    let polled = rest.get(&format!("{target}&wait=1s")).await.unwrap().json();
    assert!(polled["events"][0]["data"] == "1" && polled["stale"] == "UNAVAILABLE", "{polled}");
    let mut events = rest.events(target, None).await.unwrap();
    for (field, expected) in [("data", "1"), ("stale", "UNAVAILABLE")] {
        assert_eq!(events.next().await.unwrap().unwrap().json()[field], expected);
    }
    assert_eq!(rest.get("/readyz/local").await.unwrap().status, 200);
    outage.end(&mut stage);
    stage.beliefs.wait("the end of the outage", |it| it.is_current).await;
    stage.all_are_current().await;

    stage.operator.create("/secret", "1").await.unwrap();
    stage.run(&["protect", "/secret"]);
    stage.beliefs.all.retain(|it| it.kind == "cache" && it.owner != "command");
    for index in 0..stage.beliefs.all.len() {
        stage.beliefs.all[index].path = "/secret".to_owned();
        stage.beliefs.all[index].has_worked = false;
        stage.consume(index);
    }
    stage.beliefs.wait("access to be required", |it| it.has_ended && it.reason == "NO_AUTH").await;

    (1..=3).for_each(|id| stage.ensemble.kill(id));
    stage.ensemble.server(2).wipe();
    stage.ensemble.restart(2);
    let rest = stage.ensemble.server(2).rest().with_token(&token);
    let targets = ["/readyz/local", "/v1/znodes/app/cache?consistency=local", &format!("{target}&wait=1s")];
    for response in futures_util::future::try_join_all(targets.map(|target| rest.get(target))).await.unwrap() {
        assert!(response.status.is_server_error(), "{response:?}");
    }
}
