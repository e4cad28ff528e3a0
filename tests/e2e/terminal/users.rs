//! The terminal chat of a backend's user: names, streamed messages and the moderation.

use rove_tests::{Rove, Server, until};
use serde_json::{Value, json};

use super::window::Window;
use crate::backend::App;
use crate::backend::receiver::Receiver;

#[tokio::test(flavor = "multi_thread")]
async fn the_chat_stops_an_answer_and_shows_no_generated_handle() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::answering(|_| (200, json!({ "allow": false, "reason": "Be kind" }).to_string())).await;
    let server = Server::start_with(dir.path(), &receiver.config(dir.path()));
    let app = App::create(&server, "shop");
    let profile = dir.path().join("ria");
    let token = dir.path().join("user-token");
    std::fs::write(&token, app.token(&server, "ria").await).unwrap();
    let ria = Rove::at(profile.clone());
    ria.prints(&format!("log-in --id-token-file {} --server {}", token.display(), server.address()));
    let agent = app.must(&server, "PUT users/agent-7", json!({})).await;
    let order = json!({ "title": "Order", "members": { "ria": "member", "agent-7": "member" } });
    app.must(&server, "PUT conversations/order-1", order).await;

    let mut window = Window::open(&profile, "#Order").await;
    let piece = async |body: Value| app.must(&server, "POST conversations/order-1/streams/a", body).await;
    piece(json!({ "offset": 0, "text": "Your parcel", "as": "agent-7" })).await;
    for text in ["Your parcel", "(/stop)", "agent-7"] {
        window.shows(text).await;
    }
    window.press("/stop\r");
    until("the stop", async || piece(json!({ "offset": 11, "text": "" })).await["stopped"] == true).await;
    piece(json!({ "offset": 11, "text": " is late", "done": true })).await;
    window.shows("Your parcel is late").await;
    until("one message", async || window.screen().matches("Your parcel").count() == 1).await;

    receiver.hook(&server, "check", "shop", &[]);
    window.press("rude\r");
    for text in ["moderation", "Be kind"] {
        window.shows(text).await;
    }
    let screen = window.screen();
    window.quit().await;
    ria.fails("send #Order rude", 5, "moderation refused the message: Be kind");
    let handle = agent["handle"].as_str().unwrap();
    for shown in [screen, ria.prints("history #Order"), ria.prints("members #Order"), ria.prints("list")] {
        assert!(!shown.contains(handle), "{shown}");
    }
}
