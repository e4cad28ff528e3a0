//! A client of several nodes.

use rove_protocol::ids::Seq;

use super::https::{Https, State};
use super::*;

/// Returns two nodes with one log. Each names both in `Welcome`.
fn two_nodes() -> (Fake, Fake) {
    let first = Fake::start();
    let second = Fake::with_world(first.world.clone());
    first.world.lock().others = vec![first.socket_address(), second.socket_address()];
    (first, second)
}

#[tokio::test]
async fn a_client_moves_to_the_next_node_and_remembers_it_after_a_restart() {
    let (first, second) = two_nodes();
    let folder = Folder::new();
    let client = logged_in(&first.trusting(&second), folder.options());
    let conversation = room(&client).await;
    post_all(&conversation, 1, 5).await;
    let mut state = client.state();
    state.mark_unchanged();
    first.shut_down();
    post_all(&conversation, 6, 10).await;
    wait_for_events(&conversation, 10).await;
    assert_eq!(texts(&conversation).await, numbered(1, 10));
    assert!(!matches!(*state.borrow(), ConnectionState::Disconnected { .. }), "the client moved at once");
    drop(conversation);
    client.close().await;

    // The node from the app's address no longer exists. The client uses the address that a node
    // sent.
    let client = folder.open().await;
    let conversation = room(&client).await;
    post_all(&conversation, 11, 12).await;
    wait_for_events(&conversation, 12).await;
    assert_eq!(texts(&conversation).await, numbered(1, 12));
    assert_eq!(first.world.lock().texts(), numbered(1, 12));
    assert_eq!(client.stats().writers_minted, 0);
}

#[tokio::test]
async fn a_client_moves_to_another_node_before_it_gives_up_a_silent_one() {
    let (first, second) = two_nodes();
    let client = in_memory(&first.trusting(&second)).await;
    let conversation = room(&client).await;
    post_all(&conversation, 1, 3).await;
    let mut state = client.state();
    state.mark_unchanged();
    first.vanish();
    let moved = async {
        soon(state.changed()).await.unwrap();
        assert!(matches!(*state.borrow(), ConnectionState::Connected { .. }), "{:?}", *state.borrow());
    };
    tokio::join!(post_all(&conversation, 4, 6), moved);
    assert_eq!(first.world.lock().texts(), numbered(1, 6));
}

#[tokio::test]
async fn one_reachable_address_is_enough() {
    let (first, second) = two_nodes();
    first.world.lock().others.clear();
    let mut address = first.trusting(&second);
    address.others.push(second.socket_address().to_string());
    first.shut_down();
    let client = in_memory(&address).await;
    let conversation = room(&client).await;
    post_all(&conversation, 1, 3).await;
    wait_for_events(&conversation, 3).await;
    assert_eq!(conversation.cursor(), Seq(3));
}

#[tokio::test]
async fn a_client_skips_a_dead_node_that_a_leaving_node_names() {
    let (first, gone) = two_nodes();
    let third = Fake::with_world(first.world.clone());
    first.world.lock().others.clear();
    let client = in_memory(&first.trusting(&third)).await;
    let conversation = room(&client).await;
    post_all(&conversation, 1, 3).await;
    gone.shut_down();
    let mut state = client.state();
    state.mark_unchanged();
    first.leave_for_all(&[gone.socket_address(), third.socket_address()]);
    soon(state.changed()).await.unwrap();
    assert!(matches!(*state.borrow(), ConnectionState::Connected { .. }), "the new session starts before the old ends");
    first.shut_down();
    post_all(&conversation, 4, 6).await;
    assert_eq!(first.world.lock().texts(), numbered(1, 6));
}

#[tokio::test]
async fn a_client_of_a_slow_node_tries_others_with_a_backoff() {
    let (first, second) = two_nodes();
    let client = in_memory(&first.trusting(&second)).await;
    let conversation = room(&client).await;
    post_all(&conversation, 1, 3).await;
    // The other node is overloaded as well and rejects sessions.
    first.world.lock().reject_hello = Some(ErrorCode::Busy);
    first.hold_posts(true);
    let counts = || {
        let world = first.world.lock();
        (world.sessions, world.heartbeats)
    };
    let (sessions, beats) = counts();
    let state = client.state();
    let post = conversation.post("4").await.unwrap();
    soon(async {
        // Heartbeats are no clock: on a slow machine, the client repeats them during a handshake.
        while counts().0 == sessions || counts().1 < beats + 4 {
            // The fake server has no signal for heartbeats, so the test polls.
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
    let asked = counts().0 - sessions;
    assert!(asked <= 4, "{asked} attempts during four heartbeats");
    assert!(matches!(*state.borrow(), ConnectionState::Connected { .. }));
    first.hold_posts(false);
    assert!(matches!(soon(post.outcome()).await.unwrap(), Outcome::Posted { .. }));
    assert_eq!(first.world.lock().texts(), numbered(1, 4));
    assert!(!state.has_changed().unwrap(), "the client stayed with its node");
}

#[tokio::test]
async fn rove_3_2_12_without_alternatives_a_client_keeps_its_session() {
    let fake = Fake::start();
    let client = in_memory(&fake.address).await;
    let conversation = room(&client).await;
    post_all(&conversation, 1, 3).await;
    let mut state = client.state();
    state.mark_unchanged();
    fake.leave_for_all(&[]);
    // This answer arrives after `GoAway`, on the same stream.
    soon(client.find_accounts(&["nobody"])).await.unwrap();
    post_all(&conversation, 4, 6).await;
    assert!(!state.has_changed().unwrap(), "{:?}", *state.borrow());
    assert_eq!(fake.world.lock().sessions, 1, "no other session was tried");

    fake.shut_down();
    soon(state.wait_for(|state| matches!(state, ConnectionState::Disconnected { .. }))).await.unwrap();
    fake.restart();
    post_all(&conversation, 7, 9).await;
    assert_eq!(fake.world.lock().texts(), numbered(1, 9));
}

/// Logs in at two nodes, of which the first one has a fault.
async fn log_in_past(fault: impl FnOnce(&mut State)) {
    let signed_in = r#"{"account":1,"device":2,"access_token":"a","refresh_token":"r",
        "device_secret":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"}"#;
    let nodes = [Https::start(signed_in), Https::start(signed_in)];
    fault(&mut nodes[0].state.lock().unwrap());
    let mut address = ServerAddress::pinned("127.0.0.1", nodes[0].port, vec![nodes[0].pin, nodes[1].pin]);
    address.others.push(format!("127.0.0.1:{}", nodes[1].port));
    let client = soon(Client::log_in(&address, "alice", "horse", hasty(StoreLocation::Memory))).await.unwrap();
    client.close().await;
}

#[tokio::test]
async fn a_log_in_leaves_a_node_that_hangs() {
    log_in_past(|node| node.hangs = true).await;
}

#[tokio::test]
async fn a_log_in_leaves_a_node_that_hangs_in_the_middle_of_its_answer() {
    log_in_past(|node| node.hangs_after_head = true).await;
}

#[tokio::test]
async fn a_log_in_leaves_a_node_that_is_unavailable() {
    let number = ErrorCode::Unavailable.0;
    log_in_past(|node| {
        node.status = http::StatusCode::SERVICE_UNAVAILABLE;
        node.answer = format!(r#"{{"error":{{"code":"","number":{number},"message":"","retry_after_ms":0}}}}"#);
    })
    .await;
}

#[tokio::test]
async fn a_post_waits_for_the_upgrade_of_an_old_server() {
    let fake = Fake::start();
    let client = in_memory(&fake.address).await;
    let room = room(&client).await;
    soon(client.connected()).await.unwrap();
    fake.world.lock().old_minor = Some(4);
    fake.hang_up();
    let is_too_old =
        |_: &ConnectionState| client.outage().is_some_and(|it| it.cause == crate::OutageCause::ServerTooOld);
    soon(client.state().wait_for(is_too_old)).await.unwrap();
    let post = room.post("queued").await.unwrap();
    fake.world.lock().old_minor = None;
    _ = soon(post.outcome()).await.unwrap();
    assert_eq!(fake.world.lock().texts(), ["queued"]);
    assert_eq!(client.outage(), None);
}
