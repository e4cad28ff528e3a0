//! The terminal chat on a pseudo-terminal: reading, drafts and long lists.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::print_stderr,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

mod demo;
mod users;
pub(crate) mod window;

use std::ops::RangeInclusive;

use rove_client::ids::Seq;
use rove_client::{Client, Conversation, Options, PostOptions, StoreLocation};
use rove_tests::talk::{say, texts};
use rove_tests::{Server, people, until, within_timeout};
use window::Window;

use crate::messages::chat::profile;

const UP: &str = "\x1b[A";
const PAGE_DOWN: &str = "\x1b[6~";
const END: &str = "\x1b[F";
/// The encoding that cannot be taken for Alt with the next key.
const ESC: &str = "\x1b[27u";
const FIND: &str = "\x14";

async fn bob_with_alice(server: &Server) -> Conversation {
    let bob = people::sign_up(server, "bob").await;
    bob.open_conversation(bob.create_direct("alice").await.unwrap()).await.unwrap()
}

async fn burst(chat: &Conversation, numbers: RangeInclusive<u32>, thread: Option<Seq>) {
    let mut last = None;
    for number in numbers {
        let options = PostOptions { thread, ..PostOptions::default() };
        last = Some(chat.post_with(&format!("<{number}>"), options).await.unwrap());
    }
    _ = within_timeout("the burst", last.unwrap().outcome()).await.unwrap();
}

#[tokio::test]
async fn only_messages_on_a_focused_screen_become_read() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = profile(&server, dir.path(), "alice").await;
    let bob = bob_with_alice(&server).await;
    let options = Options::new(StoreLocation::Memory);
    let phone = Client::log_in(&server.address(), "alice", people::PASSWORD, options).await.unwrap();
    let unread = async |count: u64| {
        let is_so = async || phone.summary(bob.id()).is_some_and(|chat| chat.unread == count);
        until(&format!("{count} unread"), is_so).await;
    };
    burst(&bob, 1..=300, None).await;
    let mut window = Window::open(&alice, "bob").await;
    window.shows("<1>").await;
    let has_pages =
        |screen: &str| screen.contains("[older") || (100..300).any(|up| screen.contains(&format!("[{up} ")));
    until("the catch-up", async || has_pages(&window.screen())).await;
    window.press(PAGE_DOWN);
    window.shows("<25>").await;
    window.press(END);
    window.shows("Unread above").await;
    window.press("/first\r");
    window.shows("<45>").await;
    window.press(END);
    window.shows("<300>").await;
    window.press("/read\r");
    unread(0).await;

    window.focus(false);
    for number in 301..=317 {
        burst(&bob, number..=number, None).await;
        window.shows(&format!("<{number}>")).await;
    }
    burst(&bob, 318..=330, None).await;
    window.shows("rows up").await;
    unread(30).await;
    window.shows("<301>").await;
    window.focus(true);
    until("a read screen", async || phone.summary(bob.id()).unwrap().unread < 30).await;
    window.press(PAGE_DOWN);
    unread(0).await;

    let root = say(&phone.open_conversation(bob.id()).await.unwrap(), "a thread").await;
    burst(&bob, 401..=460, Some(root)).await;
    window.shows("60 replies, unread").await;
    window.shows("@1 for you").await;
    window.press("\x07");
    window.shows("<401>").await;
    until("an unread thread", async || phone.summary(bob.id()).unwrap().mentions == 1).await;
    window.press(&PAGE_DOWN.repeat(4));
    until("a read thread", async || phone.summary(bob.id()).unwrap().mentions == 0).await;
    window.quit().await;
}

#[tokio::test]
async fn replies_and_edits_survive_restarts_and_an_outage() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let alice = profile(&server, dir.path(), "alice").await;
    let bob = bob_with_alice(&server).await;
    let question = say(&bob, "Lunch?").await;
    let mut window = Window::open(&alice, "bob").await;
    window.shows("bob   Lunch?").await;
    window.press(&format!("{UP}tin the thread{ESC}{UP}rat noon"));
    window.quit().await;

    server.kill();
    let mut window = Window::open(&alice, "bob").await;
    window.shows("Reply to bob: Lunch?").await;
    window.press("\r");
    window.shows("at noon (queued)").await;
    window.press(&format!("later{UP}e sharp"));
    window.quit().await;

    let mut window = Window::open(&alice, "bob").await;
    window.shows("Edit your message").await;
    window.press("\r");
    window.shows("> later").await;
    window.press(&format!("{UP}{UP}t"));
    window.shows("> in the thread").await;
    server.restart();
    until("the reply", async || texts(&bob).await == ["Lunch?", "at noon sharp"]).await;
    assert_eq!(bob.items(1).await.unwrap()[0].refers_to, question);
    window.quit().await;
}

#[tokio::test]
async fn a_chat_beyond_the_first_hundred_is_counted_and_found() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = profile(&server, dir.path(), "alice").await;
    let direct = bob_with_alice(&server).await;
    let bob = direct.client();
    let members = [bob.find_accounts(&["alice"]).await.unwrap()[0].account];
    let old = bob.open_conversation(bob.create_group("Old Café", &members).await.unwrap()).await.unwrap();
    say(&old, "@alice hello").await;
    for _ in 0..11 {
        futures::future::try_join_all((0..10).map(|_| bob.create_group("newer", &members))).await.unwrap();
    }
    say(&direct, "pass it on").await;
    let mut window = Window::open(&alice, "bob").await;
    window.shows("@1 for you").await;
    window.shows("bob   pass it on").await;
    window.press(&format!("{UP}f{FIND}cafe\r"));
    window.shows("(forwarded) pass it on").await;
    until("the copy", async || texts(&old).await == ["@alice hello", "pass it on"]).await;
    window.press(&format!("/archive\r{FIND}nothing"));
    window.shows("Found: 0").await;
    window.press(&format!("{ESC}/open #old\r\r"));
    window.shows("@alice hello").await;
    window.quit().await;
}
