//! Unsent posts and drafts through log-outs and logins, and the content of the export.

use rove_client::registry::{NotifyLevel, Role};
use rove_client::{Attachment, Flag, LinkOptions, PostOptions, SettingChange, UnsentKind};
use rove_tests::Rove;
use rove_tests::talk::wait_for_events;
use serde_json::{Value, json};

use super::keeping::rejected;
use super::*;

async fn export(client: &Client) -> Vec<Value> {
    let mut lines = Vec::new();
    let mut after = None;
    loop {
        let page = client.export(after.as_deref()).await.unwrap();
        lines.extend(page.lines.split('\n').map(|line| serde_json::from_str::<Value>(line).unwrap()));
        after = page.next;
        if after.is_none() {
            return lines;
        }
    }
}

#[track_caller]
fn assert_has(lines: &[Value], wanted: &Value) {
    let has = |line: &&Value| wanted.as_object().unwrap().iter().all(|(key, value)| line[key] == *value);
    assert_eq!(lines.iter().filter(has).count(), 1, "{wanted} in {}", json!(lines));
}

#[tokio::test(flavor = "multi_thread")]
async fn offline_posts_get_their_mentions_after_a_new_log_in() {
    let world = World::start();
    let (alice, bob, pia, tova) =
        tokio::join!(world.keyed("alice"), world.keyed("bob"), world.keyed("pia"), world.plain("tova"));
    let sealed = alice.create_encrypted_group("Sealed", &[bob.account()]).await.unwrap();
    let plain = alice.create_group("Plain", &[bob.account()]).await.unwrap();
    let mut groups = Vec::new();
    for (id, new) in [(sealed, &pia), (plain, &tova)] {
        let group = open(&bob, id).await;
        let first = say(&group, "typo").await;
        let second = say(&group, "wrong").await;
        wait_for_events(&group, second).await;
        groups.push((id, new, first, second));
    }
    bob.pause().await.unwrap();
    for (id, new, ..) in &groups {
        alice.change_members(*id, &[(new.account(), Role::Member)]).await.unwrap();
    }
    world.revoke("bob", bob.device()).await;
    bob.close().await;
    world.server.pause();
    let bob = world.reopen("bob").await;
    for &(id, new, first, second) in &groups {
        let group = open(&bob, id).await;
        let text = |word| format!("@{} {word}", new.handle());
        group.edit(first, &text("edit")).await.unwrap();
        group.delete(second).await.unwrap();
        group.reply(first, &text("reply")).await.unwrap();
        let file = Attachment::from_bytes("plan.txt", "north").as_file();
        group.send_files(vec![file], &text("caption"), PostOptions::default()).await.unwrap();
        group.save_draft("half").await.unwrap();
        assert!(group.items(10).await.unwrap().iter().all(|item| item.mentions.is_empty()));
    }
    world.server.resume();
    until("the rejection", async || bob.was_logged_out()).await;
    let loss = bob.prepare_log_out().await;
    assert_eq!((loss.unsent, loss.drafts, loss.items.len()), (8, 2, 0));
    rejected(bob).await;

    let bob = world.log_in("bob", "bob").await;
    for (id, new, ..) in groups {
        let group = open(&alice, id).await;
        let text = |word| format!("@{} {word}", new.handle());
        shows(&group, &[&text("edit"), "<deleted>", &text("reply"), &text("caption")]).await;
        let mut items = posted_items(&group).await;
        items.retain(|item| item.text().is_some());
        assert!(items.iter().all(|item| item.mentions == [new.account()]), "{items:?}");
        assert_eq!(group.read_file(items[2].id, 0, 0..5).await.unwrap(), "north");
        assert_eq!(open(&bob, id).await.draft(), "half");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_14_10_5_a_log_out_sends_the_queue_and_names_the_rest() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.plain("alice"), world.plain("bob"));
    let id = alice.create_group("Crew", &[bob.account()]).await.unwrap();
    let group = open(&bob, id).await;
    let long = "x".repeat(15_000);
    let seq = say(&group, "first").await;
    alice.change_members(id, &[(bob.account(), Role::ReadOnly)]).await.unwrap();
    group.edit(seq, "two\nlines").await.unwrap();
    for _ in 0..10 {
        group.post(&long).await.unwrap();
    }
    group.save_draft("half").await.unwrap();
    let loss = bob.prepare_log_out().await;
    assert_eq!((loss.unsent, loss.refused, loss.drafts), (11, 11, 1));
    assert_eq!((loss.items[1].kind, &loss.items[1].text), (UnsentKind::Message, &long));
    let warning = loss.to_string();
    assert!(warning.contains("\n- Edit for Crew: two lines\n") && warning.ends_with("x…\n- and 2 more"), "{warning}");

    let lines = export(&bob).await;
    assert_eq!(lines.iter().filter(|line| line["text"] == long).count(), 10);
    assert_has(&lines, &json!({ "type": "unsent", "kind": "Edit", "refers_to": seq.0, "refused": "Forbidden" }));
    assert_has(&lines, &json!({ "type": "draft", "title": "Crew", "text": "half" }));

    let file = Attachment::from_bytes("plan.txt", "north").as_file();
    open(&alice, id).await.send_files(vec![file], "bye", PostOptions::default()).await.unwrap();
    assert!(alice.accepting(Risk::HistoryLoss).log_out().await.unwrap());
    shows(&group, &["first", "bye"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_loses_queued_posts_only_with_yes() {
    let world = World::start();
    let [alice, bob] = ["alice", "bob"].map(|handle| Rove::sign_up(&world.server, world.dir.path(), handle));
    alice.posts("send bob one");
    let other = world.log_in("alice", "other").await;
    let first = other.devices().await.unwrap().into_iter().find(|info| info.device != other.device()).unwrap();
    other.revoke_device(first.device).await.unwrap();
    world.server.pause();
    alice.fails("send bob --timeout 1 medlar", 4, "queued");
    alice.fails("log-out", 2, "Message for bob: medlar");
    let partial = alice.run("export", 4);
    assert_eq!(serde_json::from_slice::<Value>(&partial.stdout).unwrap()["text"], "medlar");
    assert!(String::from_utf8(partial.stderr).unwrap().contains("the export is partial"));
    world.server.resume();
    assert_eq!(alice.run("export", 3).stdout, b"");
    let at_server = |line: &str| format!("{line} --server {}", world.server.address());
    let error = String::from_utf8(alice.run(&at_server("log-in bob"), 2).stderr).unwrap();
    assert!(error.contains("1 unsent message") && !error.contains("medlar"), "{error}");
    alice.prints(&at_server("log-in alice"));
    assert_eq!(bob.prints("history alice").matches("alice: medlar").count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_out_and_a_log_in_name_the_posts_that_are_refused() {
    let world = World::start();
    let [alice, bob, pia] = ["alice", "bob", "pia"].map(|name| Rove::sign_up(&world.server, world.dir.path(), name));
    bob.prints("encryption on");
    let id = alice.prints("new-group Crew bob pia").trim().to_owned();
    let own = pia.prints("new-group Own").trim().to_owned();
    let posts = [(&bob, &id), (&pia, &id), (&pia, &own)];
    for (rove, id) in posts {
        rove.prints(&format!("history {id}"));
    }
    alice.prints("members #Crew remove bob");
    alice.prints("members #Crew remove pia");
    let other = world.log_in("pia", "other").await;
    let first = other.devices().await.unwrap().into_iter().find(|info| info.device != other.device()).unwrap();
    other.revoke_device(first.device).await.unwrap();
    world.server.pause();
    for (rove, id) in posts {
        rove.fails(&format!("send {id} --timeout 1 medlar"), 4, "queued");
    }
    world.server.resume();

    bob.fails("log-out", 2, "medlar\nTo save the unsent texts, also offline: `rove export`\nTo keep the keys");
    assert!(bob.prints("export").contains("medlar"));
    bob.prints("log-out --yes");
    let outcomes = "sent 1 message from before the log-in\nrove: not sent to Crew (Forbidden): 1 message";
    pia.fails(&format!("log-in pia --server {}", world.server.address()), 0, outcomes);
    pia.fails("log-out", 0, "Message for Crew: medlar");
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_11_3_an_export_has_settings_preferences_and_extensions() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let sealed = alice.create_encrypted_group("Crew", &[bob.account()]).await.unwrap();
    for id in [sealed, alice.create_group("Crew", &[bob.account()]).await.unwrap()] {
        let group = open(&alice, id).await;
        let root = posted(group.accepting(Risk::Disclosure).forward("root", false).await.unwrap()).await;
        let thread = Some(root);
        let expires_s = Some(3_600);
        let options = PostOptions { thread, expires_s, formatted: true, automatic: true, ..PostOptions::default() };
        let reply = posted(group.post_with("@bob", options).await.unwrap()).await;
        say(&group, "@everyone").await;
        alice.set_flag(id, Flag::Favourite, true).await.unwrap();
        alice.set_notify(id, NotifyLevel::Muted, None).await.unwrap();
        alice.change_members(id, &[(bob.account(), Role::None)]).await.unwrap();
        let changes = [SettingChange::Topic("Medlar".into()), SettingChange::Pin(root), SettingChange::Keep(Some(900))];
        group.change_settings(&changes).await.unwrap();
        let mut settings = json!({ "topic": "Medlar", "pins": [root.0], "keep_s": 900 });
        let changed = json!({ "kind": "SettingsChanged", "settings": settings });
        if id == sealed {
            settings["encrypted"] = true.into();
        } else {
            group
                .create_link(LinkOptions { until_ms: Some(LinkOptions::NO_END), ..LinkOptions::default() })
                .await
                .unwrap();
            settings["link"] = json!({ "until_ms": 0, "max_uses": 0, "used": 0, "approval": false });
        }
        let preferences = json!({ "favourite": true, "notify": { "level": "Muted", "until_ms": 0 } });
        let of_group = async || {
            export(&alice).await.into_iter().filter(|line| line["conversation"] == id.to_string()).collect::<Vec<_>>()
        };
        until("the preferences", async || of_group().await[0]["preferences"] == preferences).await;
        let lines = of_group().await;
        let time_ms = lines.iter().find(|line| line["seq"] == reply.0).unwrap()["time_ms"].as_u64().unwrap();
        for wanted in [
            changed,
            json!({ "type": "conversation", "settings": settings, "member_count": 1 }),
            json!({ "kind": "Created", "settings": { "title": "Crew" } }),
            json!({ "members": [{ "account": bob.account().0, "handle": "bob", "role": "None" }] }),
            json!({ "text": "root", "forwarded": true, "followed": true }),
            json!({ "thread": root.0, "expires_ms": time_ms + 3_600_000, "formatted": true, "automatic": true }),
            json!({ "text": "@everyone", "everyone": true }),
            json!({ "mentions": [{ "account": bob.account().0, "handle": "bob" }] }),
        ] {
            assert_has(&lines, &wanted);
        }
    }
    assert!(!json!(export(&bob).await).to_string().contains("Medlar"), "he had left");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_of_escaped_texts_fits_into_the_pages_of_a_client() {
    let world = World::start();
    let alice = world.plain("alice").await;
    let group = open(&alice, alice.notes().await.unwrap()).await;
    // JSON needs six bytes for each of these.
    let text = format!("a{}", "\u{1}".repeat(8_000));
    for _ in 0..8 {
        say(&group, &text).await;
    }
    assert_eq!(export(&alice).await.iter().filter(|line| line["text"] == text).count(), 8);
}
