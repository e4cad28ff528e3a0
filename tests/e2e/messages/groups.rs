//! Settings, join links, flags and notes, with the client library and with `rove`.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::ids::{ConversationId, Seq};
use rove_client::registry::{ErrorCode, Role};
use rove_client::{
    Client, Content, Conversation, ConversationSummary, Delivery, Filter, Flag, LinkOptions, Options, Outcome, Right,
    SettingChange, Standing, StoreLocation,
};
use rove_tests::people::{PASSWORD, open, sign_up, sign_up_with};
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Rove, Server, until, within_timeout};

/// Signs up Alice, who creates a group with a topic. Its head is then 2.
async fn group_of_alice(server: &Server, members: &[&Client]) -> Conversation {
    let alice = sign_up(server, "alice").await;
    let members: Vec<_> = members.iter().map(|member| member.account()).collect();
    let group = alice.open_conversation(alice.create_group("Lunch", &members).await.unwrap()).await.unwrap();
    group.change_settings(&[SettingChange::Topic("noodles".into())]).await.unwrap();
    group
}

async fn shows(client: &Client, id: ConversationId, what: &str, is_so: impl Fn(ConversationSummary) -> bool) {
    until(what, async || client.summary(id).is_some_and(&is_so)).await;
}

async fn content_at(group: &Conversation, seq: u64) -> Content {
    wait_for_events(group, Seq(seq)).await;
    group.items_before(Seq(seq + 1), 1).await.unwrap().remove(0).content
}

#[tokio::test]
async fn settings_reach_a_member_and_survive_a_restart_offline() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let store = StoreLocation::File(dir.path().join("bob.db"));
    let bob = sign_up_with(&server, "bob", store.clone()).await;
    let group = group_of_alice(&server, &[&bob]).await;
    let id = group.id();
    let menu = say(&group, "the menu").await;
    let at_bob = bob.open_conversation(id).await.unwrap();
    assert_eq!(at_bob.pin(menu).await.unwrap_err().code(), ErrorCode::Forbidden);
    let changes = [SettingChange::Title("Dinner".into()), SettingChange::Right(Right::Edit, Some(Role::Member))];
    group.change_settings(&changes).await.unwrap();
    assert_eq!(content_at(&at_bob, 4).await, Content::SettingsChanged(changes.to_vec()));
    at_bob.pin(menu).await.unwrap();
    shows(&bob, id, "the pin", |summary| summary.settings.pins() == [menu]).await;
    at_bob.save_draft("half a sen").await.unwrap();
    bob.close().await;
    server.kill();

    let summary = open(store).await.summary(id).unwrap();
    assert_eq!((&*summary.title, summary.settings.topic(), &*summary.draft), ("Dinner", "noodles", "half a sen"));
    assert!(summary.settings.pins() == [menu] && summary.can(Right::Edit) && !summary.can(Right::Add));
}

#[tokio::test]
async fn a_group_closes_while_120_posts_are_queued_and_no_text_is_lost() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let store = StoreLocation::File(dir.path().join("bob.db"));
    let bob = sign_up_with(&server, "bob", store.clone()).await;
    let group = group_of_alice(&server, &[&bob]).await;
    let at_bob = bob.open_conversation(group.id()).await.unwrap();
    server.kill();
    let written: Vec<String> = (0..120).map(|number| format!("text {number}")).collect();
    for text in &written {
        at_bob.post(text).await.unwrap();
    }
    bob.close().await;
    server.restart();
    group.change_settings(&[SettingChange::Right(Right::Post, Some(Role::Admin))]).await.unwrap();

    let bob = open(store.clone()).await;
    shows(&bob, group.id(), "the refusals", |summary| summary.queued == 0 && !summary.can(Right::Post)).await;
    bob.close().await;
    let at_bob = open(store).await.open_conversation(group.id()).await.unwrap();
    assert_eq!(at_bob.explain_refusal(ErrorCode::Forbidden), "only admins can post in this group");
    let mut refused = at_bob.items(1).await.unwrap();
    refused.retain(|item| item.delivery == Delivery::Refused(ErrorCode::Forbidden));
    assert_eq!(refused.iter().map(|item| item.text().unwrap()).collect::<Vec<_>>(), written);

    group.change_settings(&[SettingChange::Right(Right::Post, None)]).await.unwrap();
    for item in refused {
        let outcome = within_timeout("the retry", at_bob.retry(item.id).await.unwrap().outcome()).await;
        assert!(matches!(outcome, Ok(Outcome::Posted { .. })), "{outcome:?}");
    }
    wait_for_events(&group, Seq(124)).await;
    assert_eq!(texts(&group).await, written);
}

#[tokio::test]
async fn a_link_works_until_it_is_used_up_ended_or_revoked() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (bob, carla) = tokio::join!(sign_up(&server, "bob"), sign_up(&server, "carla"));
    let group = group_of_alice(&server, &[]).await;
    let link = group.create_link(LinkOptions { max_uses: Some(1), ..LinkOptions::default() }).await.unwrap();
    for _ in 0..2 {
        assert!(!bob.join(&link).await.unwrap().asked);
    }
    shows(&bob, group.id(), "the topic", |summary| summary.settings.topic() == "noodles").await;
    assert_eq!(bob.summary(group.id()).unwrap().settings.link(), None, "members do not see the link");
    assert_eq!(content_at(&group, 4).await, Content::MembersChanged(vec![(bob.account(), Role::Member)]));
    assert_eq!(group.items(1).await.unwrap()[0].author, bob.account());
    assert_eq!(carla.join(&link).await.unwrap_err().code(), ErrorCode::Forbidden);

    let ended = group.create_link(LinkOptions { until_ms: Some(1), ..LinkOptions::default() }).await.unwrap();
    assert_eq!(carla.join(&ended).await.unwrap_err().code(), ErrorCode::Forbidden);
    let revoked = group.create_link(LinkOptions::default()).await.unwrap();
    group.revoke_link().await.unwrap();
    assert_eq!(carla.join(&revoked).await.unwrap_err().code(), ErrorCode::NotFound);
}

#[tokio::test]
async fn an_admin_approves_one_stranger_and_declines_another() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_CONSENT", "ask").start();
    let (bob, carla) = tokio::join!(sign_up(&server, "bob"), sign_up(&server, "carla"));
    let group = group_of_alice(&server, &[]).await;
    let alice = group.client();
    let id = group.id();
    let link = group.create_link(LinkOptions { approval: true, ..LinkOptions::default() }).await.unwrap();
    for asker in [&bob, &carla] {
        assert!(asker.join(&link).await.unwrap().asked);
        shows(asker, id, "the request", |summary| summary.standing == Standing::Asked && summary.title == "Lunch")
            .await;
    }
    let at_bob = bob.open_conversation(id).await.unwrap();
    shows(alice, id, "the names", |summary| summary.asking.iter().map(|info| &info.handle).eq(["bob", "carla"])).await;
    group.approve(bob.account()).await.unwrap();
    group.decline(carla.account()).await.unwrap();
    shows(alice, id, "the answers", |summary| summary.asking.is_empty()).await;
    assert!(group.decline(bob.account()).await.is_err(), "a late answer removes no member");
    shows(&bob, id, "the approval", |summary| summary.can(Right::Post)).await;
    say(&at_bob, "thank you").await;
    until("the refusal", async || carla.conversation_list_of(Filter::AnyStanding).is_empty()).await;
}

#[tokio::test]
async fn flags_that_were_set_offline_reach_another_device() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let store = StoreLocation::File(dir.path().join("bob.db"));
    let bob = sign_up_with(&server, "bob", store.clone()).await;
    let group = group_of_alice(&server, &[&bob]).await;
    let id = group.id();
    shows(&bob, id, "the group", |summary| summary.head == Seq(2)).await;
    server.kill();
    for flag in [Flag::Archived, Flag::Favourite, Flag::MarkedUnread] {
        bob.set_flag(id, flag, true).await.unwrap();
    }
    bob.close().await;
    server.restart();
    let bob = open(store).await;
    let phone = Client::log_in(&server.address(), "bob", PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap();
    shows(&phone, id, "the flags", |summary| summary.archived && summary.favourite && summary.marked_unread).await;

    let seq = say(&group, "anybody?").await;
    shows(&phone, id, "the return", |summary| !summary.archived).await;
    phone.open_conversation(id).await.unwrap().mark_read(seq).await.unwrap();
    shows(&bob, id, "the reading", |summary| !summary.archived && !summary.marked_unread).await;

    let notes = phone.notes().await.unwrap();
    assert_eq!(bob.notes().await.unwrap(), notes);
    shows(&bob, notes, "the notes", |summary| summary.is_notes && summary.last.is_some()).await;
    assert_eq!(bob.conversation_list()[0].id, id, "a favourite comes before a newer conversation");
}

#[tokio::test]
async fn a_demoted_member_is_a_reader_and_a_later_member_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (bob, carla) = tokio::join!(sign_up(&server, "bob"), sign_up(&server, "carla"));
    let group = group_of_alice(&server, &[&bob]).await;
    let early = say(&group, "before Carla").await;
    for change in [(bob.account(), Role::Admin), (bob.account(), Role::Member), (carla.account(), Role::Member)] {
        group.client().change_members(group.id(), &[change]).await.unwrap();
    }
    assert_eq!(content_at(&group, 5).await, Content::RolesChanged(vec![(bob.account(), Role::Member)]));
    let late = say(&group, "welcome").await;
    assert_eq!(group.read_by(late).await.unwrap(), []);
    for reader in [&bob, &carla] {
        let open = reader.open_conversation(group.id()).await.unwrap();
        wait_for_events(&open, late).await;
        open.mark_read(late).await.unwrap();
        until("the receipt", async || group.read_by(late).await.unwrap().contains(&reader.account())).await;
        assert!(!open.read_by(late).await.unwrap().contains(&group.client().account()), "the author");
    }
    assert_eq!(group.read_by(early).await.unwrap(), [bob.account()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_sets_up_a_group_and_lets_a_member_in() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob] = ["alice", "bob"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    alice.prints("new-group News");
    alice.prints("settings #News --topic boats --may-post admin --keep 7d");
    alice.fails("link #News", 1, "--new");
    let link = alice.prints("link #News --new --for 1d --uses 3 --approval");
    assert_eq!(alice.prints("link #News"), link);
    assert!(bob.prints(&format!("join {link}")).starts_with("asked to join #News"));
    assert!(alice.prints("list").contains("[1 asking]") && bob.prints("list").contains("[asked to join]"));
    assert_eq!(alice.prints("members #News"), "owner      alice\nasking     bob\n");
    assert_eq!(alice.prints("members #News approve bob"), "approved bob\n");

    let seq = alice.posts("send #News welcome");
    alice.prints(&format!("pin #News {seq}"));
    let settings = bob.prints("settings #News").split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(settings.contains(&format!("topic boats keep 7 days pins {seq} may-post admin")), "{settings}");
    assert!(bob.prints("history #News").contains("alice pinned a message"));
    bob.fails("send #News hello", 5, "only admins can post");
    bob.prints("read #News");
    until("the receipt", async || alice.prints(&format!("read-by #News {seq}")) == "bob\n").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_flags_its_notes_and_cannot_leave_them() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = Rove::sign_up(&server, dir.path(), "alice");
    alice.posts("send alice milk");
    alice.fails("leave #Notes", 2, "cannot be left");
    alice.fails("link #Notes --new", 2, "or shared");
    for command in ["favourite", "unread", "archive"] {
        alice.prints(&format!("{command} alice"));
    }
    assert_eq!(alice.prints("list"), "");
    let line = alice.prints("list --archived");
    assert!(line.starts_with(alice.prints("notes").trim()) && line.contains(" unread "), "{line}");
    alice.prints("archive alice --undo");
    alice.prints("read alice");
    let line = alice.prints("list");
    assert!(line.ends_with("[favourite] milk\n") && !line.contains("unread"), "{line}");
}

#[tokio::test]
async fn a_link_with_another_host_works_or_its_error_names_the_host() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (bob, group) = tokio::join!(sign_up(&server, "bob"), group_of_alice(&server, &[]));
    let mut link = group.create_link(LinkOptions::default()).await.unwrap();
    link.conversation = ConversationId([7; 16]);
    assert!(!bob.join(&link).await.unwrap_err().to_string().contains("use an account"));
    link.server = "other.example".to_owned();
    assert!(bob.join(&link).await.unwrap_err().to_string().contains("use an account on other.example"));
    link.conversation = group.id();
    bob.join(&link).await.unwrap();
}
