//! Who may send signals, and who gets them.

use futures::FutureExt as _;
use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{DatagramDown, Message as _, Signal};
use rove_protocol::transport::Connection as _;
use rove_tests::cluster::edit;
use rove_tests::people::logged_in_with;
use rove_tests::raw::Raw;
use rove_tests::{Cluster, until};
use serde_json::{Value, json};

use super::App;

/// Sends a signal in the name of another account, and without the checks of the client library.
fn send(from: &Raw, id: ConversationId, kind: &str) {
    let signal = Signal::new(id, AccountId(7), kind.to_owned(), "[52.5,13.4]".to_owned());
    from.connection.send_datagram(signal.to_frame().into());
}

/// Sends a signal until one arrives, because signals may be lost. Returns all that have arrived.
async fn pass(from: &Raw, to: &Raw, id: ConversationId, kind: &str) -> Vec<Signal> {
    let mut all = Vec::new();
    until("a signal", async || {
        while let Some(datagram) = to.connection.read_datagram().now_or_never() {
            for frame in datagram_frames(datagram.unwrap()).unwrap() {
                if let Some(DatagramDown::Signal(signal)) = DatagramDown::decode(frame).unwrap() {
                    all.push(signal);
                }
            }
        }
        let has_arrived = all.iter().any(|signal| signal.data_type == kind);
        if !has_arrived {
            send(from, id, kind);
        }
        has_arrived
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
    let server = cluster.node(1);
    let app = App::create(cluster.node(1), "rides");
    let connect = async |node, id| {
        let credentials = logged_in_with(server, &app.token(server, id).await).await.0;
        (Raw::welcomed(cluster.node(node), &credentials).await, credentials.account)
    };
    let ((dov, _control), sender) = connect(1, "dov").await;
    let ((ria, _second_control), _) = connect(2, "ria").await;
    let put = async |key: &str, body: Value| app.must(server, &format!("PUT conversations/{key}"), body).await;
    let open = json!({ "members": { "dov": "member", "ria": "member" }, "rights": { "post": "member" } });
    let create = async |key| put(key, open.clone()).await["id"].as_str().unwrap().parse::<ConversationId>().unwrap();
    let ride = create("ride").await;
    let other = create("other").await;
    let before = put("ride", json!({})).await;
    let first = pass(&dov, &ria, ride, "position").await.remove(0);
    assert_eq!((first.account, first.json.as_str()), (sender, "[52.5,13.4]"));
    assert_eq!(put("ride", json!({})).await, before, "a signal is no event");

    for (name, change) in [
        ("frozen", json!({ "members": { "dov": "read_only" } })),
        ("no right", json!({ "rights": { "post": "admin" } })),
        ("sender removed", json!({ "members": { "dov": "none" } })),
        ("receiver removed", json!({ "members": { "ria": "none" } })),
    ] {
        put("ride", change).await;
        send(&dov, ride, "forbidden");
        // The signals of a session keep their order.
        assert!(pass(&dov, &ria, other, name).await.iter().all(|signal| signal.data_type != "forbidden"), "{name}");
        put("ride", open.clone()).await;
    }
}
