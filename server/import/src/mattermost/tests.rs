use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::export::tests::{folder, zip};
use crate::model::Archive;
use crate::testing::{self, lines, messages, sample, saved, skipped};
use crate::{FILES, MASKED};

/// Returns an export with these posts of Ada, all at the same time.
fn export(posts: &[Value]) -> String {
    let teams = json!([{ "name": "port", "channels": [{ "name": "dock" }] }]);
    let mut all = vec![
        json!({ "type": "version", "version": 1 }),
        json!({ "type": "channel", "channel": { "team": "port", "name": "dock", "display_name": "Dock", "type": "O" } }),
        json!({ "type": "user", "user": { "username": "ada", "teams": teams } }),
    ];
    for post in posts {
        let mut whole = json!({ "team": "port", "channel": "dock", "user": "ada", "create_at": 5 });
        whole.as_object_mut().unwrap().extend(post.as_object().unwrap().clone());
        all.push(json!({ "type": "post", "post": whole }));
    }
    all.iter().flat_map(|line| [line.to_string(), "\n".to_owned()]).collect()
}

fn read_bytes(bytes: &[u8]) -> Archive {
    testing::read(read, &folder(&[("export", bytes)]).path().join("export")).unwrap()
}

fn text(markdown: &str) -> String {
    lines(&read_bytes(export(&[json!({ "message": markdown })]).as_bytes()))[0]["ada: ".len()..].to_owned()
}

#[test]
fn a_message_shows_no_private_name_and_each_loss_is_counted() {
    let posts = [
        json!({ "message": "see ~dock", "edit_at": 6, "props": { "override_username": "+44 7700 900123" } }),
        json!({ "message": "gone", "delete_at": 6, "reactions": [{ "user": "ada", "emoji_name": "+1" }] }),
    ];
    let archive = read_bytes(export(&posts).replace("\"O\"", "\"P\"").as_bytes());
    assert_eq!(lines(&archive), ["ada: +44•••23: see ~dock"]);
    assert_eq!(skipped(&archive), [(MASKED, 1), (EDITED, 1), (DELETED, 1), (ORPHANED, 1)].into());
}

#[test]
fn lines_may_end_with_a_bare_cr() {
    assert_eq!(lines(&read_bytes(export(&[json!({ "message": "a" })]).replace('\n', "\r").as_bytes())), ["ada: a"]);
}

#[test]
fn a_channel_that_is_also_listed_as_private_stays_private() {
    let archive = read_bytes((export(&[]).replace("\"O\"", "\"P\"") + &export(&[])).as_bytes());
    assert_eq!((archive.channels[0].1.kind, archive.notes.len()), (ChannelKind::Private, 1));
}

#[test]
fn posts_and_replies_are_sorted_by_time() {
    let archive = testing::read(read, &sample("mattermost.jsonl")).unwrap();
    let expected =
        ["ada: Ask @bob. Not ada@bob or @bobby", "bob: [file: tides.pdf]", "bob: **Here**", "ada: one", "ada: two"];
    assert_eq!(lines(&archive), expected);
    let [(_, square), (_, direct)] = &archive.channels[..] else { panic!("{archive:?}") };
    let all = messages(&archive);
    assert_eq!(all[2].thread.as_deref(), Some("1600000001000 ada 1"));
    assert_eq!(square.admins, ["bob".to_owned()].into());
    assert_eq!((square.kind, direct.kind), (ChannelKind::Public, ChannelKind::Direct));
    assert_eq!(skipped(&archive), [(FILES, 1), (MALFORMED, 1), (NOTICES, 1)].into());
}

#[test]
fn markdown_becomes_the_marks_of_rove() {
    for (source, expected) in [
        ("__a__ *b* _c_ ~~d~~ ***e*** `:tada: @ada`", "**a** __b__ __c__ ~~d~~ **__e__** `:tada: @ada`"),
        ("# Head\na\nb\n\n> c\n> d\n\ne", "**Head**\na\nb\n\n> c\n> d\n\ne"),
        ("- a\n  - b\n- [x] c\n\n3. d\n4. e", "• a\n  • b\n• [x] c\n\n3. d\n4. e"),
        ("```c++\na *b*\n```\nc\n\n    d", "```c++\na *b*\n```\nc\n\n```\nd\n```"),
        (
            "[a](https://b.org) <https://c.org> ![](https://d.org/e.png)",
            "a (https://b.org) https://c.org https://d.org/e.png",
        ),
        ("https://a.org/__init__.py?b=*c*&d=:x:", "https://a.org/__init__.py?b=*c*&d=:x:"),
        ("| a | b |\n|-|-|\n| c | d |", "**a** | **b**\nc | d"),
        (r"\*\*a\*\* snake_case <b> &amp; ~x~", "**a** snake_case <b> & ~x~"),
        ("请@Ada看 ~dock. **@ada's** :+1_dark_skin_tone:", "请@ada看 #Dock. **@ada's** 👍🏿"),
    ] {
        assert_eq!(text(source), expected);
    }
}

#[test]
fn a_webhook_posts_under_its_name_and_ids_stay_those_of_the_first_release() {
    let props = json!({ "from_webhook": "true", "override_username": "pumps", "attachments": [{ "title": "Hot" }] });
    let claimed = json!({ "message": "hi", "props": { "override_username": "bob" } });
    let archive = read_bytes(export(&[json!({ "props": props }), claimed]).as_bytes());
    assert_eq!(lines(&archive), ["pumps: **Hot**", "ada: bob: hi"]);
    assert_eq!(messages(&archive).iter().map(|one| &one.id).collect::<Vec<_>>(), ["5 ada 1 card", "5 ada 1"]);
}

#[test]
fn a_zip_has_its_files_in_the_folder_data() {
    let paths = ["2024/a.txt", "../import.jsonl", ".ssh/key"].map(|path| json!({ "path": path }));
    let posts = export(&[json!({ "attachments": paths })]);
    let files = [("x/import.jsonl", posts.as_bytes()), ("x/data/2024/a.txt", b"a"), ("x/.ssh/key", b"b")];
    let archive = read_bytes(&zip(&files));
    assert_eq!(messages(&archive)[0].files, [Attachment::new("a.txt", "data/2024/a.txt")]);
    assert_eq!(skipped(&archive), [(FILES, 2)].into());
}

#[test]
fn a_file_that_an_editor_has_saved_gives_the_same_result() {
    for bytes in saved(&format!("\n{}\n", export(&[json!({ "message": "Grüße\r\nAda" })]))) {
        let archive = read_bytes(&bytes);
        assert_eq!((lines(&archive), skipped(&archive).len()), (vec!["ada: Grüße\nAda".to_owned()], 0));
    }
}

#[test]
fn another_format_is_refused() {
    for name in ["slack", "slack/users.json"] {
        assert!(testing::read(read, &sample(name)).unwrap_err().contains(ADVICE));
    }
}

proptest! {
    #[test]
    fn markdown_never_takes_a_letter(source in r"([*_\n >#\[\]!@é字]|\n\n|    |x://|~~x|`x|- |1\. ){0,40}") {
        let converted = markdown::convert(&source, &|_, _| None).render(|_| None).text;
        let letters = |text: &str| text.replace(|it: char| !"é字".contains(it), "");
        prop_assert_eq!(letters(&converted), letters(&source));
    }

    #[test]
    fn every_post_and_reply_is_imported_or_counted(
        threads in prop::collection::vec(prop::collection::vec((0..4usize, "[a*# ]{0,3}"), 1..4), 0..9),
    ) {
        let post = |(kind, text): &(usize, String)| {
            let user = (*kind > 0).then_some("ada");
            let kind = if *kind == 1 { "system_join" } else { "" };
            json!({ "user": user, "type": kind, "message": text, "create_at": 1 })
        };
        let with_replies = |thread: &Vec<_>| {
            let mut root = post(&thread[0]);
            root["replies"] = thread[1..].iter().map(post).collect();
            root
        };
        let archive = read_bytes(export(&threads.iter().map(with_replies).collect::<Vec<_>>()).as_bytes());
        let ids: BTreeSet<_> = messages(&archive).into_iter().map(|message| message.id).collect();
        prop_assert_eq!(ids.len() as u64 + skipped(&archive).values().sum::<u64>(), threads.concat().len() as u64);
    }
}
