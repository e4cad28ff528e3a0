//! A backend at a node that lags, or that is cut off. Such a node has checked the key a moment ago.

use std::time::Duration;

use bytes::Bytes;
use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::task::block_in_place;

use super::scene::Scene;
use crate::backend::App;

const LAGGING: u64 = 3;

/// Starts three nodes. The third leads nothing.
async fn start() -> Option<Scene> {
    let scene = Scene::start(3, &[1, 2]).await?;
    scene.cluster.raised().await;
    Some(scene)
}

#[tokio::test(flavor = "multi_thread")]
async fn no_key_outlasts_the_answer_to_its_end_on_a_node_that_is_cut_off() {
    let Some(scene) = start().await else { return };
    let cluster = &scene.cluster;
    for (bot, end) in [("revoked", "bot key revoke"), ("suspended", "account suspend"), ("removed", "bot remove")] {
        let app = block_in_place(|| App::create(cluster.node(1), bot));
        app.conversation(cluster.node(1), "ride", &[]).await;
        // The only answer that needs no leader is that to a malformed request.
        let status = async || {
            let answer = app.send(cluster.node(LAGGING), "POST conversations/ride/messages", None, Bytes::new()).await;
            answer.map(|(status, _)| status)
        };
        app.must(cluster.node(LAGGING), "GET users", Value::Null).await;
        assert_eq!(status().await, Some(400));

        for other in [1, 2] {
            cluster.cut(other, LAGGING);
        }
        let key = (bot == "revoked").then_some(app.key.as_str());
        let arguments: Vec<&str> = end.split(' ').chain([bot]).chain(key).collect();
        let (code, _, printed) = block_in_place(|| cluster.node(1).admin(&arguments));
        assert_eq!(code, Some(0), "{printed}");
        assert_eq!(status().await, Some(503), "{bot}");

        for other in [1, 2] {
            cluster.set_round_trip(other, LAGGING, Duration::ZERO);
        }
        scene.all_become_ready().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_key_outlasts_the_answer_that_it_is_revoked_already() {
    let Some(scene) = start().await else { return };
    let cluster = &scene.cluster;
    let app = block_in_place(|| App::create(cluster.node(1), "rides"));
    app.must(cluster.node(LAGGING), "GET users", Value::Null).await;
    for other in [1, 2] {
        cluster.cut(other, LAGGING);
    }
    let leader = cluster.node(1);
    let revoke = || leader.admin(&["bot", "key", "revoke", "rides", &app.key]);
    let runtime = Handle::current();
    let answer = block_in_place(|| {
        std::thread::scope(|threads| {
            let first = threads.spawn(revoke);
            while !first.is_finished() && runtime.block_on(app.call(leader, "GET users", Value::Null)).0 == 200 {}
            revoke();
            runtime.block_on(app.send(cluster.node(LAGGING), "POST conversations/ride/messages", None, Bytes::new()))
        })
    });
    assert_eq!(answer.map(|(status, _)| status), Some(503));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_post_at_a_lagging_node_sees_all_that_another_node_has_acknowledged() {
    let Some(scene) = start().await else { return };
    let cluster = &scene.cluster;
    let app = block_in_place(|| App::create(cluster.node(1), "rides"));
    let post = async |body: Value| {
        let (status, answer) =
            app.call_with(cluster.node(LAGGING), "POST conversations/ride/messages", "welcome", body).await;
        assert_eq!(status, 201, "{answer}");
    };
    let texts = async || app.column(cluster.node(1), "conversations/ride/messages", "text").await;
    for other in [1, 2] {
        cluster.set_round_trip(other, LAGGING, Duration::from_millis(300));
    }
    for user in ["ria", "sam", "ria"] {
        app.must(cluster.node(LAGGING), "GET users", Value::Null).await;
        // The same key stands for a new conversation each time.
        app.call(cluster.node(1), "DELETE conversations/ride", Value::Null).await;
        app.conversation(cluster.node(1), "ride", &[user]).await;
        post(json!({ "text": "from the bot" })).await;
        post(json!({ "text": "from a user", "as": user })).await;
        let mut found: Vec<String> = serde_json::from_value(texts().await).unwrap();
        found.sort();
        assert_eq!(found, ["from a user", "from the bot"]);
    }
}
