//! The history of new members, the preview of a join link, and the list of followed threads.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::ids::Seq;
use rove_client::registry::{ErrorCode, Role};
use rove_client::{Attachment, Bytes, Content, Conversation, History, LinkOptions, Outcome, PostOptions};
use rove_protocol::limits;
use rove_tests::people::sign_up;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Rove, Server, answered};
use serde_json::{Value, json};

async fn texts(conversation: &Conversation) -> Vec<String> {
    let items = conversation.items(50).await.unwrap();
    items.iter().filter_map(|item| item.text()).map(str::to_owned).collect()
}

/// Returns a GIF of 512 × 512 random pixels, whose JPEG is large.
fn noise() -> Bytes {
    let mut state = 1u32;
    let mut random = || {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        state.to_be_bytes()[0]
    };
    let mut gif = b"GIF89a\x00\x02\x00\x02\xf6\0\0".to_vec();
    gif.extend((0..3 * 128).map(|_| random()));
    gif.extend(b",\0\0\0\0\x00\x02\x00\x02\0\x07");
    // Each block clears the table of LZW, so that every code is one byte.
    for _ in 0..512 * 512 / 64 {
        gif.extend([65, 0x80]);
        gif.extend((0..64).map(|_| random() >> 1));
    }
    gif.extend(b"\x01\x81\0;");
    gif.into()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newcomer_reads_the_shared_messages_files_and_threads_only() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(&server, "alice"), sign_up(&server, "bob"));
    let id = alice.create_group_with("Choir", &[], History::All).await.unwrap();
    let group = alice.open_conversation(id).await.unwrap();
    let file = vec![Attachment::from_bytes("notes.txt", "la la")];
    let post = group.send_files(file, "shared notes", PostOptions::default()).await.unwrap();
    let Outcome::Posted { seq: notes, .. } = post.outcome().await.unwrap() else { unreachable!() };
    group.set_history(History::Joined).await.unwrap();
    let secret = say(&group, "secret notes").await;
    group.set_history(History::All).await.unwrap();
    group.post_with("a reply", PostOptions { thread: Some(notes), ..PostOptions::default() }).await.unwrap();
    let last = say(&group, "welcome").await;
    wait_for_events(&group, last).await;
    for seq in [notes, secret] {
        group.pin(seq).await.unwrap();
    }

    let link = group.create_link(LinkOptions::default()).await.unwrap();
    bob.join(&link).await.unwrap();
    let summary = bob.summary(id).unwrap();
    assert_eq!((summary.unread, summary.settings.pins()), (0, vec![notes]));
    let at_bob = bob.open_conversation(id).await.unwrap();
    wait_for_events(&at_bob, summary.head).await;
    assert_eq!(texts(&at_bob).await, ["shared notes", "welcome"]);
    assert!(matches!(at_bob.items(50).await.unwrap()[0].content, Content::Created { .. }));
    assert_eq!(at_bob.message(notes).await.unwrap().unwrap().replies.unwrap().count, 1);
    assert_eq!(at_bob.read_file(notes, 0, 0..100).await.unwrap(), "la la");
    assert_eq!(bob.summary(id).unwrap().unread, 0);

    let other = Rove::log_in(&server, &dir.path().join("other"), "bob");
    for shown in [other.prints("search notes"), other.prints("export"), other.prints("history #Choir")] {
        assert!(shown.contains("shared notes") && !shown.contains("secret"), "{shown}");
    }
    assert_eq!(at_bob.set_history(History::Joined).await.unwrap_err().code(), ErrorCode::Forbidden);
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_8_2_5_a_link_alone_gives_the_whole_picture() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(&server, "alice"), sign_up(&server, "bob"));
    let group = alice.open_conversation(alice.create_group("Choir", &[]).await.unwrap()).await.unwrap();
    let link = group.create_link(LinkOptions::default()).await.unwrap();
    assert_eq!(bob.preview_link(&link).await.unwrap().picture, None);
    group.set_picture(Some(noise())).await.unwrap();
    let jpeg = group.picture().await.unwrap().unwrap().jpeg;
    assert!(jpeg.len() > limits::PICTURE_PART, "{}", jpeg.len());

    let preview = bob.preview_link(&link).await.unwrap();
    assert_eq!((&*preview.title, preview.member_count, preview.history), ("Choir", 1, History::Joined));
    assert!(preview.picture == Some(jpeg) && bob.summary(group.id()).is_none());
    group.revoke_link().await.unwrap();
    assert_eq!(bob.preview_link(&link).await.unwrap_err().code(), ErrorCode::NotFound);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_show_a_link_and_list_threads_on_a_new_device() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob] = ["alice", "bob"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    let json = |text: &str| serde_json::from_str::<Value>(text).unwrap();
    alice.prints("new-group Choir --history all");
    let root = alice.posts("send #Choir Mondays?");
    let link = alice.prints("link #Choir --new");
    assert_eq!(bob.prints(&format!("join --preview {link}")), "#Choir\n1 member\nNew members see earlier messages.\n");
    bob.prints(&format!("join {link}"));
    assert_eq!(json(&alice.prints("settings #Choir --history joined --json"))["history"], "joined");
    let direct = alice.posts("send bob Lunch?");
    bob.posts(&format!("send alice --thread {direct} Noodles"));
    for text in ["Yes", "At eight"] {
        bob.posts(&format!("send #Choir --thread {root} {text}"));
    }

    let other = Rove::log_in(&server, &dir.path().join("other"), "alice");
    let facts = |one: Value| json!([one["name"], one["unread"], one["message"]["text"], one["last_reply"]["text"]]);
    let listed: Vec<_> = other.prints("threads --json").lines().map(json).map(facts).collect();
    assert_eq!(listed, [json!(["#Choir", 2, "Mondays?", "At eight"]), json!(["bob", 1, "Lunch?", "Noodles"])]);
    assert!(other.prints("threads --limit 1").ends_with(&format!("#Choir {root} [2 unread] alice: Mondays?\n")));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_shares_its_messages_only_if_the_operator_says_so() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(&server, "alice"), sign_up(&server, "bob"));
    let log = dir.path().join("dock.log");
    std::fs::write(&log, "--- Log opened Fri May 31 09:58:00 2024\n10:00 <@ines> long ago\n").unwrap();
    for (rule, is_shared) in [("all", true), ("joined", false)] {
        let channel = format!("#{rule}");
        let log = log.to_str().unwrap();
        let import = [
            "import",
            "irc",
            &channel,
            log,
            "--time-zone",
            "UTC",
            "--source",
            "port",
            "--owner",
            "alice",
            "--history",
            rule,
        ];
        let (code, _, error) = tokio::task::block_in_place(|| server.admin(&import));
        assert_eq!(code, Some(0), "{error}");
        let id = answered("the group", async || alice.conversation_list().into_iter().find(|one| one.title == rule))
            .await
            .id;
        alice.change_members(id, &[(bob.account(), Role::Member)]).await.unwrap();
        let at_bob = bob.open_conversation(id).await.unwrap();
        wait_for_events(&at_bob, Seq(3)).await;
        assert_eq!(texts(&at_bob).await == ["long ago"], is_shared);
    }
}
