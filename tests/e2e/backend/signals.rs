//! Who may send signals, and who gets them.

use futures::FutureExt as _;
use rove_client::{Conversation, Signal};
use rove_protocol::ids::ConversationId;
use rove_tests::cluster::edit;
use rove_tests::{Cluster, answered};
use serde_json::{Value, json};

use super::App;

/// Sends a signal until one arrives, because signals may be lost. Returns all that have arrived.
async fn pass(from: &Conversation, to: &mut rove_client::Signals, kind: &str) -> Vec<Signal> {
    let mut all = Vec::new();
    answered("a signal", async || {
        all.extend(std::iter::from_fn(|| to.next().now_or_never().map(Result::unwrap)));
        let has_arrived = all.iter().any(|signal| signal.data_type == kind);
        if !has_arrived {
            from.signal(kind, "[52.5,13.4]").unwrap();
        }
        has_arrived.then_some(())
    })
    .await;
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn signals_reach_only_the_members_at_any_node() {
    let dir = tempfile::tempdir().unwrap();
    let cluster =
        Cluster::start_after(dir.path(), 3, "", |home| edit(home, |text| text + "\n[policy]\nsignals = true\n"));
    cluster.raised().await;
    let (server, app) = (cluster.node(1), App::create(cluster.node(1), "rides"));
    let (dov, ria) = tokio::join!(app.client(server, "dov"), app.client(cluster.node(2), "ria"));
    let put = async |key: &str, body: Value| app.must(server, &format!("PUT conversations/{key}"), body).await;
    let open = json!({ "members": { "dov": "member", "ria": "member" }, "rights": { "post": "member" } });
    let ends = async |key| {
        let id: ConversationId = put(key, open.clone()).await["id"].as_str().unwrap().parse().unwrap();
        let (from, to) = (dov.open_conversation(id).await.unwrap(), ria.open_conversation(id).await.unwrap());
        (from, to.signals())
    };
    let ((ride, mut of_ride), (other, mut of_other)) = (ends("ride").await, ends("other").await);
    let before = put("ride", json!({})).await;
    let first = pass(&ride, &mut of_ride, "position").await.remove(0);
    assert_eq!((first.account, first.json.as_str()), (dov.account(), "[52.5,13.4]"));
    assert_eq!(put("ride", json!({})).await, before, "a signal is no event");

    for (name, change) in [
        ("frozen", json!({ "members": { "dov": "read_only" } })),
        ("no right", json!({ "rights": { "post": "admin" } })),
        ("sender removed", json!({ "members": { "dov": "none" } })),
        ("receiver removed", json!({ "members": { "ria": "none" } })),
    ] {
        put("ride", change).await;
        assert!(ride.signal("forbidden", "1").unwrap());
        // The signals of a session keep their order.
        pass(&other, &mut of_other, name).await;
        put("ride", open.clone()).await;
        assert!(pass(&ride, &mut of_ride, name).await.iter().all(|signal| signal.data_type != "forbidden"), "{name}");
    }
}
