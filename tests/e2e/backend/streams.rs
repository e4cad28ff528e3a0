//! Streamed messages, while nodes fail and members change.

use rove_client::{Client, Conversation, Feed, StreamedMessage};
use rove_tests::http3::metric;
use rove_tests::talk::texts;
use rove_tests::{Cluster, Server, until, within_timeout};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::App;

const STREAM: &str = "POST conversations/help/streams/a";

struct Reader {
    chat: Conversation,
    feed: Feed<StreamedMessage>,
    shown: Vec<StreamedMessage>,
    _client: Client,
}

impl Reader {
    async fn open(app: &App, server: &Server, user: &str) -> Self {
        let client = app.client(server, user).await;
        let chat = client.conversation_by_key("help").await.unwrap();
        Self { feed: chat.streamed_messages(), chat, shown: Vec::new(), _client: client }
    }

    /// Waits for these texts. Fails if a text is no beginning of `whole`.
    async fn sees(&mut self, wanted: &[&str], whole: &str) {
        while !self.shown.iter().map(|message| &message.text).eq(wanted) {
            for change in within_timeout("a piece", self.feed.next()).await.unwrap() {
                change.apply(&mut self.shown);
            }
            assert!(self.shown.iter().all(|message| whole.starts_with(&message.text)), "{:?}", self.shown);
        }
    }
}

fn piece(offset: usize, text: &str) -> Value {
    json!({ "offset": offset, "text": text })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_goes_on_at_any_node_and_ends_as_one_message() {
    const WHOLE: &str = "one two three four";
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    cluster.raised().await;
    let app = App::create(cluster.node(1), "shop");
    let created = app.conversation(cluster.node(1), "help", &["ria", "max"]).await;
    let mut ria = Reader::open(&app, cluster.node(3), "ria").await;
    for (node, offset, text) in [(1, 0, "one "), (2, 4, "two "), (3, 0, "one ")] {
        app.must(cluster.node(node), STREAM, piece(offset, text)).await;
    }
    ria.sees(&["one two "], WHOLE).await;

    cluster.node_mut(1).kill();
    assert_eq!(app.must(cluster.node(2), STREAM, piece(8, "three ")).await["offset"], 14);
    block_in_place(|| cluster.node_mut(1).restart());
    let mut max = Reader::open(&app, cluster.node(1), "max").await;
    max.sees(&["one two three "], WHOLE).await;
    max.chat.stop_streamed(&max.shown[0].id).await.unwrap();
    until("the stop", async || app.must(cluster.node(2), STREAM, piece(14, "")).await["stopped_by"] == "max").await;

    cluster.kill_all();
    block_in_place(|| cluster.restart_all());
    for body in [piece(14, "four"), json!({ "done": true })] {
        let (status, answer) = app.call(cluster.node(1), STREAM, body).await;
        assert_eq!((status, &answer["error"]["code"], &answer["offset"]), (409, &json!("Gap"), &json!(0)));
    }
    app.must(cluster.node(1), STREAM, piece(0, WHOLE)).await;
    for node in cluster.ids() {
        let (status, answer) = app.call(cluster.node(node), STREAM, json!({ "done": true })).await;
        assert_eq!((status, answer["message"]["seq"].as_u64()), (201, created["last_seq"].as_u64().map(|seq| seq + 1)));
    }
    for reader in [&mut ria, &mut max] {
        until("the message", async || texts(&reader.chat).await == [WHOLE]).await;
        reader.sees(&[], WHOLE).await;
    }
    assert_eq!(app.column(cluster.node(2), "events", "text").await, json!([null, WHOLE]));
    assert_eq!(app.call(cluster.node(2), STREAM, piece(4, "two ")).await.0, 200);
    assert!(app.must(cluster.node(3), "DELETE conversations/help/streams/a", Value::Null).await["message"].is_object());
    assert_eq!(app.refusal(cluster.node(2), STREAM, piece(18, " five")).await.0, 409);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_text_is_posted_that_a_restarted_majority_may_have_cut() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    cluster.raised().await;
    let app = App::create(cluster.node(1), "shop");
    app.conversation(cluster.node(1), "help", &[]).await;
    app.must(cluster.node(3), STREAM, piece(0, "one ")).await;
    app.must(cluster.node(3), "POST conversations/help/streams/b", piece(0, "draft")).await;
    cluster.node(3).pause();
    app.must(cluster.node(1), STREAM, piece(4, "two")).await;
    app.must(cluster.node(1), "DELETE conversations/help/streams/b", Value::Null).await;
    for node in [1, 2] {
        cluster.node_mut(node).kill();
    }
    cluster.node(3).resume();
    block_in_place(|| [1, 2].into_iter().for_each(|node| cluster.node_mut(node).restart()));
    let (mut status, mut answer) = app.call(cluster.node(3), STREAM, json!({ "done": true })).await;
    assert_eq!(status, 409, "{answer}");
    // The paused node may still have got the last piece. A node whose links are not up yet misses
    // the repeat, and is then still unsure, so a backend repeats after each gap.
    within_timeout("the end of the stream", async {
        while status == 409 {
            let offset = usize::try_from(answer["offset"].as_u64().unwrap()).unwrap();
            app.must(cluster.node(1), STREAM, piece(offset, &"one two"[offset..])).await;
            (status, answer) = app.call(cluster.node(2), STREAM, json!({ "done": true })).await;
        }
    })
    .await;
    assert_eq!(status, 201, "{answer}");
    let discarded = app.refusal(cluster.node(3), "POST conversations/help/streams/b", json!({ "done": true })).await;
    assert!(discarded.1.contains("discarded"), "{discarded:?}");
    assert_eq!(app.column(cluster.node(3), "conversations/help/messages", "text").await, json!(["one two"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_has_limits_and_hides_from_a_former_member() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "shop");
    app.conversation(&server, "help", &["ria", "max"]).await;
    let (mut ria, mut max) = tokio::join!(Reader::open(&app, &server, "ria"), Reader::open(&app, &server, "max"));
    app.must(&server, STREAM, piece(0, "Grüß")).await;
    max.sees(&["Grüß"], "Grüß").await;
    for (body, status, words) in [
        (piece(4, " dich"), 409, "bytes of UTF-8"),
        (piece(7, "dich"), 409, "has 6 bytes"),
        (piece(6, &"x".repeat(16_379)), 413, "16384 bytes"),
        (json!({ "text": "x" }), 400, "offset"),
        (json!({ "data": 1 }), 400, "done"),
        (json!({ "as": "ria" }), 400, "another author"),
    ] {
        let (found, message) = app.refusal(&server, STREAM, body).await;
        assert!(found == status && message.contains(words), "{words}: {found} {message}");
    }
    app.must(&server, "DELETE conversations/help/members/max", Value::Null).await;
    app.must(&server, STREAM, piece(6, " secret")).await;
    ria.sees(&["Grüß secret"], "Grüß secret").await;
    max.sees(&[], "Grüß").await;

    app.must(&server, "DELETE conversations/help/streams/a", Value::Null).await;
    ria.sees(&[], "Grüß secret").await;
    assert!(app.refusal(&server, STREAM, json!({ "done": true })).await.1.contains("discarded"));
    for number in 0..8 {
        app.must(&server, &format!("{STREAM}{number}"), piece(0, "")).await;
    }
    assert!(app.refusal(&server, &format!("{STREAM}8"), piece(0, "")).await.1.contains("at most 8 open streams"));
    assert_eq!(app.column(&server, "conversations/help/messages", "text").await, json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_stream_disappears_and_can_be_repeated() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "shop");
    app.conversation(&server, "help", &["ria"]).await;
    let mut ria = Reader::open(&app, &server, "ria").await;
    app.must(&server, STREAM, piece(0, "half")).await;
    ria.sees(&["half"], "half").await;
    tokio::time::sleep(std::time::Duration::from_millis(rove_protocol::limits::STREAMED_IDLE_MS)).await;
    ria.sees(&[], "half").await;
    assert_eq!(metric(&server, "rove_streamed_messages_abandoned_total").await, 1);
    assert_eq!(app.call(&server, STREAM, json!({ "done": true })).await.1["offset"], 0);
    app.must(&server, STREAM, json!({ "offset": 0, "text": "half and all", "done": true })).await;
    until("the message", async || texts(&ria.chat).await == ["half and all"]).await;
}
