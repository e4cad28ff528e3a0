//! `rove-server admin import`, as the operator and the imported people see it.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::ids::{ConversationId, Seq};
use rove_client::registry::{EventKind, Role};
use rove_client::{Client, Content, ConversationSummary, FileKind, Options, StoreLocation};
use rove_import::irc;
use rove_import::text::{Style, Text};
use rove_protocol::message::Event;
use rove_tests::people::{PASSWORD, sign_up};
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::tools::irc_logs;
use rove_tests::{Cluster, Server, answered, until};
use serde_json::{Value, json};

use crate::files::library::content;

fn sample(name: &str) -> String {
    rove_tests::folder().join("../server/import/samples").join(name).display().to_string()
}

fn admin(server: &Server, arguments: &[&str]) -> Result<String, String> {
    let (code, out, error) = tokio::task::block_in_place(|| server.admin(arguments));
    if code == Some(0) { Ok(out) } else { Err(error) }
}

/// Returns the numbers of new messages, new reactions and repeats.
fn import(server: &Server, arguments: &[&str]) -> Result<[u64; 3], String> {
    let out = admin(server, &[&["import"], arguments, &["--source", "port", "--json"]].concat())?;
    let summary: Value = serde_json::from_str(&out).unwrap();
    Ok(["messages", "reactions", "repeated"].map(|name| summary[name].as_u64().unwrap()))
}

async fn take_over(server: &Server, handle: &str) -> Client {
    let code = admin(server, &["account", "reset-password", handle]).unwrap();
    Client::reset_password(&server.address(), code.trim(), PASSWORD).await.unwrap();
    Client::log_in(&server.address(), handle, PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap()
}

/// Waits for a conversation that ends at `head` and has nothing unread.
async fn read_up_to(client: &Client, title: &str, head: u64) -> ConversationSummary {
    let is_it =
        |one: &ConversationSummary| one.title == title && (one.head.0, one.unread, one.mentions) == (head, 0, 0);
    answered(&format!("{title:?} up to {head}"), async || client.conversation_list().into_iter().find(is_it)).await
}

async fn posts(client: &Client, title: &str, head: u64) -> Vec<Event> {
    let conversation = client.open_conversation(read_up_to(client, title, head).await.id).await.unwrap();
    wait_for_events(&conversation, Seq(head)).await;
    let events = conversation.events_after(Seq(0), 1_000).await.unwrap();
    events.into_iter().map(|stored| stored.event).filter(|event| event.post_no.0 > 0).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slack_export_reaches_its_people_and_no_stranger() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let node = cluster.node(1);
    let export = sample("slack");
    let stranger = sign_up(node, "ada").await;
    let bob = sign_up(cluster.node(2), "bob").await;
    assert!(import(node, &["slack", &export]).unwrap_err().contains(": ada,bob\n"));
    import(node, &["slack", &export, "--rename-taken", "--dry-run"]).unwrap();
    assert!(admin(node, &["account", "show", "cy"]).is_err());
    assert_eq!(import(node, &["slack", &export, "--same", "bob", "--rename-taken"]), Ok([6, 1, 0]));
    assert_eq!(import(cluster.node(3), &["slack", &export]), Ok([0, 0, 7]));
    assert!(import(node, &["slack", &export, "--same", "ada"]).unwrap_err().contains("ada-2"));

    assert!(Client::log_in(&node.address(), "cy", PASSWORD, Options::new(StoreLocation::Memory)).await.is_err());
    let ada = take_over(cluster.node(3), "ada-2").await;
    let cy = take_over(node, "cy").await;
    let general = posts(&ada, "general", 5).await;
    let [root, reaction, reply, _] = &general[..] else { panic!("{general:?}") };
    assert_eq!(root.body, "@ada-2 fish & chips? 🎉");
    assert_eq!((root.author, root.time_ms), (bob.account(), 1_600_000_001_250));
    assert!(root.mentions.iter().map(|one| one.account).eq([ada.account()]));
    assert_eq!((reaction.kind, reaction.refers_to, &*reaction.body), (EventKind::Reaction, root.seq, "👍🏻".as_bytes()));
    assert_eq!((reply.author, reply.extensions.thread()), (cy.account(), Some(root.seq)));
    assert_eq!(posts(&bob, "general", 5).await, general);
    assert_eq!(posts(&ada, "", 2).await[0].body, "between us");
    let members = ada.members(read_up_to(&ada, "board", 4).await.id).await.unwrap();
    assert!(members.iter().all(|(one, _)| one.account != cy.account()));
    assert_eq!(posts(&ada, "board", 4).await[1].seq, Seq(4), "Cy has left before the last message");
    assert!(stranger.conversation_list().is_empty());

    let direct = ConversationId::direct(ada.account(), bob.account());
    say(&ada.open_conversation(direct).await.unwrap(), "here again").await;
    until("the new message", async || bob.summary(direct).is_some_and(|one| one.unread == 1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn history_beside_an_existing_direct_conversation_becomes_a_group() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, _bob, _) = rove_tests::alice_and_bob(&server).await;
    let export = sample("mattermost.jsonl");
    assert_eq!(import(&server, &["mattermost", &export, "--same", "ada=alice,bob"]), Ok([5, 1, 0]));
    assert_eq!(posts(&alice, "alice, bob", 3).await[1].body, "two");

    admin(&server, &["account", "delete", "bob", "--now"]).unwrap();
    until("the erasure", async || admin(&server, &["account", "show", "bob"]).is_err()).await;
    assert_eq!(import(&server, &["mattermost", &export, "--rename-taken"]), Ok([0, 0, 1]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_growing_irc_log_is_continued_after_its_node_was_killed() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let alice = sign_up(cluster.node(3), "alice").await;
    let log = dir.path().join("20240531.log");
    let said: Vec<_> = (0..600).map(|number| format!("line {number}")).collect();
    let lines: Vec<_> = said.iter().map(|text| format!("[10:00] <ada> {text}\n")).collect();
    let arguments = ["irc", "#port", log.to_str().unwrap(), "--time-zone", "UTC", "--owner", "alice"];
    std::fs::write(&log, lines[..300].concat()).unwrap();
    assert_eq!(import(cluster.node(1), &arguments), Ok([300, 0, 0]));
    let summary = read_up_to(&alice, "port", 301).await;
    assert_eq!(summary.role, Role::Owner);
    let conversation = alice.open_conversation(summary.id).await.unwrap();

    cluster.node_mut(1).kill();
    std::fs::write(&log, lines.concat()).unwrap();
    answered("the second import", async || import(cluster.node(2), &arguments).ok()).await;
    wait_for_events(&conversation, Seq(601)).await;
    assert_eq!(texts(&conversation).await, said);
    read_up_to(&alice, "port", 601).await;
}

#[test]
fn real_logs_are_parsed_without_faults() {
    let Some(files) = irc_logs("real_logs_are_parsed_without_faults") else { return };
    let mut sums = irc::Counts::default();
    let mut posted = 0;
    for file in files {
        let transcript = irc::parse(&std::fs::read(file).unwrap()).unwrap();
        assert_eq!(transcript.faults, []);
        sums += transcript.counts;
        posted += transcript.lines.len() as u64;
    }
    assert_eq!(sums.messages + sums.actions, posted);
    assert!(sums.clock_back < 50, "{sums}");
    assert_eq!(posted + sums.notices + sums.empty + sums.blank + sums.malformed, 12_500);
}

#[tokio::test(flavor = "multi_thread")]
async fn real_irc_logs_are_imported_once() {
    let Some(logs) = irc_logs("real_irc_logs_are_imported_once") else { return };
    let files: Vec<_> = logs.iter().map(|file| file.display().to_string()).collect();
    let is_said = |line: &&str| line.starts_with('[');
    let said: usize =
        files.iter().map(|file| std::fs::read_to_string(file).unwrap().lines().filter(is_said).count()).sum();
    let mut arguments = vec!["irc", "#ubuntu", "--time-zone", "UTC", "--owner", "operator"];
    arguments.extend(files.iter().map(String::as_str));
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let owner = sign_up(&server, "operator").await;
    let [messages, ..] = import(&server, &arguments).unwrap();
    assert!(messages.abs_diff(said as u64) < 100, "{messages} of {said} lines; only a few are empty");
    assert_eq!(import(&server, &arguments), Ok([0, 0, messages]));
    let is_whole = |one: &ConversationSummary| one.head.0 > messages && one.unread == 0;
    until("the group", async || owner.conversation_list().iter().any(is_whole)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_very_long_text_is_imported_in_pieces() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let text = "€".repeat(50_000);
    let export = dir.path().join("import.jsonl");
    let post = json!({ "channel_members": ["ada", "ada"], "user": "ada", "message": text, "create_at": 1 });
    let lines = [json!({ "type": "version", "version": 1 }), json!({ "type": "direct_post", "direct_post": post })];
    std::fs::write(&export, lines.map(|line| line.to_string()).join("\n")).unwrap();
    assert_eq!(import(&server, &["mattermost", export.to_str().unwrap()]), Ok([10, 0, 0]));
    let pieces = posts(&take_over(&server, "ada").await, "ada", 11).await;
    assert_eq!(pieces.iter().map(|piece| str::from_utf8(&piece.body).unwrap()).collect::<String>(), text);
}

#[tokio::test(flavor = "multi_thread")]
async fn attached_files_are_encrypted_and_outlive_the_importing_node() {
    let dir = tempfile::tempdir().unwrap();
    let export = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 3, "\n[media]\nmax_file_mib = 3\n");
    let alice = sign_up(cluster.node(3), "alice").await;
    let chunks = content(2_500_000);
    let too_large = content(3 << 20);
    let stored = [("a.gif", &b"GIF89a canary"[..]), ("b.bin", &chunks), ("empty", b""), ("large", &too_large)];
    std::fs::create_dir(export.path().join("data")).unwrap();
    for (name, bytes) in stored {
        std::fs::write(export.path().join("data").join(name), bytes).unwrap();
    }
    let post = |time_ms: u64, text: &str, paths: &[&str]| {
        let files: Vec<_> = paths.iter().map(|path| json!({ "path": path })).collect();
        let post = json!({ "team": "port", "channel": "dock", "user": "ada", "create_at": time_ms,
            "message": text, "attachments": files });
        json!({ "type": "post", "post": post })
    };
    let lines = [
        json!({ "type": "version", "version": 1 }),
        json!({ "type": "channel", "channel": { "team": "port", "name": "dock", "type": "O" } }),
        post(1_000, "plans", &["a.gif", "b.bin", "empty", "large", "lost"]),
        post(2_000, "", &["a.gif"; 17]),
    ];
    std::fs::write(export.path().join("import.jsonl"), lines.map(|line| line.to_string()).join("\n")).unwrap();
    let path = export.path().to_str().unwrap();
    let command = ["import", "mattermost", path, "--source", "port", "--member", "alice", "--json"];
    let refusal = admin(cluster.node(1), &command).unwrap_err();
    assert!(refusal.contains("media.max_file_mib first: large in "), "{refusal}");
    assert!(admin(cluster.node(1), &["account", "show", "ada"]).is_err());
    // A repeat has nothing to lose, so it does not ask.
    for (node, consent, messages, files) in [(1, &["--yes"][..], 3, 20), (2, &[], 0, 0)] {
        let arguments = [&command[..], &["--accept-locations"], consent].concat();
        let summary: Value = serde_json::from_str(&admin(cluster.node(node), &arguments).unwrap()).unwrap();
        assert_eq!((&summary["messages"], &summary["files"]), (&json!(messages), &json!(files)), "{summary}");
        assert!(summary["skipped"].as_object().unwrap().values().map(|one| &one["count"]).eq([&json!(1); 2]));
    }

    cluster.node_mut(1).kill();
    let dock = alice.open_conversation(read_up_to(&alice, "dock", 4).await.id).await.unwrap();
    wait_for_events(&dock, Seq(4)).await;
    let item = dock.message(Seq(2)).await.unwrap().unwrap();
    assert_eq!(item.content, Content::Text("plans\n[file: lost]\n[file: large]".to_owned()));
    let shown: Vec<_> = item.files.iter().map(|file| (file.info.name.as_str(), file.info.kind)).collect();
    assert_eq!(shown, [("a.gif", FileKind::Picture), ("b.bin", FileKind::File), ("empty", FileKind::File)]);
    for (index, (name, bytes)) in stored[..3].iter().enumerate() {
        let read = answered(name, async || dock.read_file(item.id, index, 0..u64::MAX).await.ok()).await;
        assert!(read == **bytes, "{name}");
    }
}

/// The first release gave all messages of a bot to one account, which had the bot's first name.
#[tokio::test(flavor = "multi_thread")]
async fn the_names_of_a_bot_get_accounts_only_for_new_messages() {
    let dir = tempfile::tempdir().unwrap();
    let export = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let write = |name: &str, list: Value| std::fs::write(export.path().join(name), list.to_string()).unwrap();
    std::fs::create_dir(export.path().join("dock")).unwrap();
    write("users.json", json!([]));
    write("channels.json", json!([{ "id": "C1", "name": "dock" }]));
    let import_day = |messages: &[Value]| {
        write("dock/1.json", json!(messages));
        import(&server, &["slack", export.path().to_str().unwrap()])
    };
    let of_bot = |ts| json!({ "ts": ts, "bot_id": "B1", "bot_profile": { "name": "nadia" }, "text": "hi" });
    assert_eq!(import_day(&["1", "2"].map(of_bot)), Ok([2, 0, 0]));
    let named = [("1", "nadia"), ("2", "piet"), ("3", "nadia"), ("4", "piet")]
        .map(|(ts, name)| json!({ "ts": ts, "bot_id": "B1", "username": name, "text": "hi" }));
    assert_eq!(import_day(&named[..2]), Ok([0, 0, 2]));
    assert!(admin(&server, &["account", "show", "piet"]).is_err());

    assert_eq!(import_day(&named), Ok([2, 0, 2]));
    let nadia = take_over(&server, "nadia").await;
    let is_hers: Vec<_> = posts(&nadia, "dock", 6).await.iter().map(|post| post.author == nadia.account()).collect();
    assert_eq!(is_hers, [true, true, true, false]);
}

/// The real parser of the clients reads what the importer writes.
#[test]
fn rendered_texts_show_their_characters_in_their_styles() {
    let parts: Vec<_> = "a|é|字| |\n|*|**|_|__|~|~~|`|```|> |.|(|https://a.org/b".split('|').collect();
    let mut state = 1u64;
    let mut dice = |sides: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(state >> 33).unwrap() % sides
    };
    let visible = |text: &str, marks: [bool; 3]| -> Vec<_> {
        let letters = text.chars().filter(|letter| !letter.is_whitespace() && *letter != '\u{2060}');
        letters.map(|letter| (if letter == 'ˋ' { '`' } else { letter }, marks)).collect()
    };
    for _ in 0..20_000 {
        let mut text = Text::default();
        let mut expected = Vec::new();
        for _ in 0..dice(6) {
            let words: String = (0..=dice(4)).map(|_| parts[dice(parts.len())]).collect();
            let marks @ [bold, italic, struck] = [0; 3].map(|_| dice(3) == 0);
            let style = Style { bold, italic, struck, quote: dice(9) == 0 };
            let is_code = dice(6) == 0;
            if is_code {
                text.code(&words, style);
            } else {
                text.styled(&words, style);
            }
            let is_block = is_code && words.contains(['\n', '`']);
            expected.extend(visible(&words, if is_block { [false; 3] } else { marks }));
        }
        let rendered = text.render(|_| None);
        let spans = rove_client::spans(&rendered.text, rendered.is_formatted);
        let shown = spans.iter().flat_map(|it| visible(&it.text, [it.style.bold, it.style.italic, it.style.struck]));
        assert!(shown.eq(expected), "{text:?} is written as {:?}, and shown as {spans:?}", rendered.text);
    }
}
