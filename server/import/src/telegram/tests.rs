use jiff::tz::offset;
use proptest::prelude::*;
use rove_protocol::file::FileKind;
use serde_json::json;

use super::chat::{CUSTOM_REACTIONS, FOREIGN, LOST_REPLIES, UNNAMED_REACTIONS, UNSUPPORTED};
use super::content::{BUTTONS, OTHER_MEDIA, STYLES};
use super::*;
use crate::export::tests::{folder, zip};
use crate::model::Reaction;
use crate::testing::{Shown, counts, saved};
use crate::{ChannelKind, EDITED, EMPTY, MASKED, NOTICES, ORPHANED, PINS, REPAIRED};

fn import_with(files: &[(&str, &[u8])], path: &str, zone: Option<&TimeZone>) -> Result<Shown, String> {
    let dir = folder(files);
    Shown::of(|into| read(&dir.path().join(path), zone, into))
}

fn import(bytes: impl AsRef<[u8]>) -> Result<Shown, String> {
    import_with(&[("result.json", bytes.as_ref())], "", None)
}

/// Returns a chat with the keys in Telegram's order. Messages get the fields that they lack.
fn chat(kind: &str, id: i64, messages: &Value) -> String {
    let complete = |(fields, id): (&Value, i64)| {
        let mut message = json!({
            "id": id, "type": "message", "date_unixtime": (1_717_149_600 + id).to_string(), "from": "Ines",
            "from_id": "user1", "text": "",
        });
        message.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        message
    };
    let messages: Value = messages.as_array().unwrap().iter().zip(1..).map(complete).collect();
    format!("{{\n \"name\": \"Dock\",\n \"type\": \"{kind}\",\n \"id\": {id},\n \"messages\": {messages:#}\n}}")
}

fn group(messages: &Value) -> Shown {
    import(chat("private_supergroup", 7, messages)).unwrap()
}

#[test]
fn entities_become_marks_and_other_content_becomes_text() {
    let entity = |kind: &str, text: &str| json!({ "type": kind, "text": text });
    let shown = group(&json!([
        { "text": [entity("bold", "a "), entity("italic", "b"), " ", entity("strikethrough", "c"), " ", entity("code", "d")] },
        { "text": ["run", { "type": "pre", "text": "x++", "language": "c++" }, entity("blockquote", "so\nit is")] },
        { "text": [{ "type": "text_link", "text": "menu", "href": "https://example.org/m" }, " ", entity("spoiler", "fish")] },
        { "text": [{ "type": "mention_name", "text": "Ines", "user_id": 1 }, " ", entity("mention", "@other")] },
        { "text": "**literal**", "edited": "2024-05-31T11:00:00", "forwarded_from": "Harbour News", "author": "Jo" },
        { "poll": { "question": "When?", "answers": [{ "text": "Nine", "voters": 2 }, { "text": ["Ten"], "voters": 0 }] } },
        { "place_name": "Quay", "address": "Pier 3", "location_information": { "latitude": 53.5, "longitude": 9.9 } },
        { "contact_information": { "first_name": "Piet", "last_name": "", "phone_number": "+49 170" } },
        { "text": "choose", "inline_bot_buttons": [[{ "text": "Yes" }]] },
        { "rich_message": { "blocks": [
            { "type": "heading", "text": { "type": "plain", "text": "Tides" } },
            { "type": "list", "items": [{ "text": { "type": "italic", "text": { "type": "plain", "text": "high" } } }] },
        ] } },
        { "paid_stars_amount": 5 },
        { "type": "unsupported" },
        { "type": "service", "action": "pin_message", "message_id": 1 },
        { "date_unixtime": "soon" },
    ]));
    let expected = [
        "**a** __b__ ~~c~~ `d`",
        "run\n```c++\nx++\n```\n> so\n> it is",
        "menu (https://example.org/m) fish",
        "@user1 @other",
        "[forwarded from Harbour News]\n**literal**\n— Jo",
        "[poll] When?\n- Nine (2)\n- Ten (0)",
        "[location] Quay, Pier 3: 53.5, 9.9",
        "[contact] Piet +49 170",
        "choose",
        "**Tides**\n__high__",
    ];
    assert_eq!(shown.texts(), expected);
    let lost = [STYLES, EDITED, BUTTONS, OTHER_MEDIA, EMPTY, UNSUPPORTED, PINS, MALFORMED];
    assert_eq!(shown.skipped(), counts(lost.map(|what| (what, 1))));
}

#[test]
fn names_in_messages_are_masked_and_unknown_actions_are_listed() {
    let number = "+44 7700 900123";
    let shown = group(&json!([
        { "text": [{ "type": "mention_name", "text": number, "user_id": 9 }], "forwarded_from": number,
            "author": "jo@example.org" },
        { "type": "service", "action": "topic_created", "title": number, "actor": "Ines", "actor_id": "user1" },
        { "type": "service", "action": "edit_group_title", "reactions": [{ "emoji": "⚓", "count": 2 }] },
        { "type": "service", "action": "weigh_anchor" },
    ]));
    assert_eq!(shown.texts(), ["[forwarded from +44•••23]\n+44•••23\n— j•••@•••", "[topic: +44•••23]"]);
    assert_eq!(shown.unknown(), ["1 weigh_anchor"]);
    assert_eq!(shown.skipped(), counts([(MASKED, 3), (NOTICES, 2), (ORPHANED, 2)]));
    let damaged = import(r#"{"chats": {"list": [{"messages": {}}]}, "left_chats": {"list": 1}}"#).unwrap();
    assert_eq!(damaged.skipped(), counts([(MALFORMED, 2)]));
}

#[test]
fn files_come_from_the_folder_or_the_zip_and_from_nowhere_else() {
    let missing = "(File not included. Change data exporting settings to download.)";
    let result = chat(
        "private_group",
        7,
        &json!([
            { "photo": "photos/p.jpg", "text": "the quay" },
            { "file": "voice_messages/a.ogg", "media_type": "voice_message", "duration_seconds": 3 },
            { "file": "files/tides (1).pdf", "file_name": "tides.pdf" },
            { "file": missing, "media_type": "sticker", "sticker_emoji": "⚓" },
            { "file": "../secret.txt" },
        ]),
    );
    let files: [(&str, &[u8]); 5] = [
        ("ChatExport/result.json", result.as_bytes()),
        ("ChatExport/photos/p.jpg", b"1"),
        ("ChatExport/voice_messages/a.ogg", b"2"),
        ("ChatExport/files/tides (1).pdf", b"3"),
        ("secret.txt", b"4"),
    ];
    let zipped = zip(&files);
    assert!(import_with(&files, "ChatExport/result.json", None).err().unwrap().contains("no part of the export"));
    for (files, path) in [(&files[..], "ChatExport"), (&[("a.zip", &zipped[..])], "a.zip")] {
        let shown = import_with(files, path, None).unwrap();
        let expected = [
            "the quay<p.jpg at photos/p.jpg>",
            "<a.ogg at voice_messages/a.ogg>",
            "<tides.pdf at files/tides (1).pdf>",
            "⚓\n[file: sticker]",
            "[file: secret.txt]",
        ];
        assert_eq!(shown.texts(), expected);
        let voice = &shown.messages()[1].files[0];
        assert_eq!((voice.kind, voice.duration_ms), (FileKind::Voice, 3_000));
        assert_eq!(shown.skipped().into_values().collect::<Vec<_>>(), [2]);
    }
}

#[test]
fn replies_and_topics_become_threads_and_named_reactions_stay() {
    let shown = group(&json!([
        { "type": "service", "action": "topic_created", "title": "Tides", "actor": "Ines", "actor_id": "user1" },
        { "text": "a", "reply_to_message_id": 1 },
        { "text": "b", "reply_to_message_id": 2 },
        { "text": "c", "reply_to_message_id": 2, "reply_to_peer_id": "channel9" },
        { "text": "d", "reply_to_message_id": 99, "reactions": [
            { "type": "emoji", "count": 3, "emoji": "❤", "recent": [{ "from": null, "from_id": "user3" }] },
            { "type": "custom_emoji", "count": 4, "document_id": "x" },
        ] },
    ]));
    let messages = shown.messages();
    assert_eq!(
        messages.iter().map(|one| one.thread.as_deref()).collect::<Vec<_>>(),
        [None, Some("1"), Some("1"), None, None]
    );
    assert_eq!(messages[4].reactions, [Reaction::new("user3", "❤\u{fe0f}")]);
    assert_eq!(shown.0.people["user3"].username, "deleted-3");
    assert_eq!(shown.skipped(), counts([(LOST_REPLIES, 2), (UNNAMED_REACTIONS, 2), (CUSTOM_REACTIONS, 4)]));
}

#[test]
fn an_account_has_chats_of_each_kind_with_their_members() {
    let tomo = json!({ "text": "a", "from": "Tomo", "from_id": "user2" });
    let piet = json!({ "text": "b", "from": "Piet", "from_id": "user3" });
    let removal = json!({ "type": "service", "action": "remove_members", "actor": "Ines", "members": ["Piet"] });
    let chats = [
        chat("personal_chat", 2, &json!([tomo])),
        chat("saved_messages", 1, &json!([{ "text": "note" }])),
        chat("private_group", 7, &json!([tomo, piet, removal])),
        chat("public_channel", 7, &json!([{ "text": "news", "from": "Dock", "from_id": "channel7" }])),
        chat("verification_codes", 4, &json!([{ "text": "12345" }])),
    ];
    let shown = import(format!(
        r#"{{"about": "x", "personal_information": {{"user_id": 1, "first_name": "Ines"}}, "contacts": {{"list": [{{}}]}},
            "chats": {{"about": "]", "list": [{}]}}, "left_chats": {{"list": [{}]}}}}"#,
        chats.join(","),
        chat("private_supergroup", 8, &json!([piet])),
    ))
    .unwrap();
    let mut channels: Vec<_> = shown.0.channels.iter().map(|(_, channel)| channel).collect();
    channels.sort_by_key(|channel| &channel.id);
    let show = |channel: &&crate::model::Channel| format!("{} {:?} {:?}", channel.id, channel.kind, channel.members);
    let expected = [
        r#"channel7 Public {"channel7", "user1"}"#,
        r#"channel8 Private {"user3"}"#,
        r#"chat7 Private {"user1", "user2"}"#,
        r#"user1 Direct {"user1"}"#,
        r#"user1 user2 Direct {"user1", "user2"}"#,
    ];
    assert_eq!(channels.iter().map(show).collect::<Vec<_>>(), expected);
    assert!(channels.iter().all(|channel| !channel.takes_added));
    assert_eq!(shown.skipped(), counts([(NO_CHATS, 1), (NOTICES, 1), (FOREIGN, 1)]));
}

#[test]
fn the_removal_of_a_shared_name_ends_both_memberships() {
    let ben = |id: &str| json!({ "text": "a", "from": "Ben", "from_id": id });
    let notice = |action: &str| json!({ "type": "service", "action": action, "actor": "Ines", "members": ["Ben"] });
    let removal = notice("remove_members");
    let invitation = notice("invite_members");
    for (messages, members, doubted) in [
        (json!([ben("user2"), ben("user3"), removal]), 0, 2),
        (json!([ben("user2"), ben("user3"), removal, ben("user3")]), 1, 1),
        (json!([ben("user2"), removal, invitation, ben("user3")]), 1, 1),
        (json!([ben("user2"), removal, invitation]), 1, 0),
    ] {
        let shown = group(&messages);
        assert_eq!((shown.channel().members.len(), shown.channel().doubted.len()), (members, doubted), "{messages}");
    }
}

#[test]
fn both_people_and_old_versions_export_the_same_ids() {
    let new = import(chat("personal_chat", 2, &json!([{ "text": "a" }, { "text": "b", "from_id": "user2" }]))).unwrap();
    let old = br#"{"name": "Ines", "type": "personal_chat", "id": 4294967297, "messages": [
        {"id": 80, "type": "message", "date": "2024-05-31T12:00:01", "edited": "1970-01-01T02:00:00",
         "from": "Ines", "from_id": 4294967297, "text": "a\x1B\\x"},
        {"id": 81, "type": "message", "date": "2024-05-31T12:00:02", "from": "Tomo", "from_id": 2, "text": "b"}]}"#;
    let shown = import_with(&[("result.json", old)], "", Some(&TimeZone::fixed(offset(2)))).unwrap();
    assert_eq!(shown.lines(), ["2024-05-31T10:00:01Z user1: a\x1b\\x", "2024-05-31T10:00:02Z user2: b"]);
    assert_eq!((shown.ids(), &shown.channel().id), (new.ids(), &new.channel().id));
    assert_eq!((shown.channel().kind, shown.skipped().len(), shown.0.notes.len()), (ChannelKind::Direct, 0, 0));
}

#[test]
fn a_damaged_message_is_counted_and_a_damaged_file_is_refused() {
    let whole = chat("private_group", 7, &json!([{ "text": "one" }, { "text": "two" }]));
    assert_eq!(import(whole.replace("\"one\"", "oops")).unwrap().skipped(), counts([(MALFORMED, 1)]));
    let latin: Vec<u8> = whole.replace("one", "~").bytes().map(|byte| if byte == b'~' { 0xe9 } else { byte }).collect();
    assert_eq!(import(latin).unwrap().skipped(), counts([(REPAIRED, 1)]));
    for end in 1..whole.len() {
        assert!(import(&whole[..end]).err().unwrap().contains("cut off"), "{end}");
    }
    for (bytes, cause) in [
        (whole.replace("\"one\"", &"[".repeat(200)), "nested deeper than the limit"),
        (whole.replace("one", &"x".repeat(json::VALUE)), "longer than the limit"),
        (format!("{whole}{whole}"), "after the end"),
        ("<!DOCTYPE html>".to_owned(), "Machine-readable JSON"),
        ("{\"a\": 1}".to_owned(), "Machine-readable JSON"),
        ("{\"messages\": [}".to_owned(), "not JSON"),
    ] {
        assert!(import(bytes).err().unwrap().contains(cause), "{cause}");
    }
    assert!(import_with(&[("messages.html", b"")], "", None).err().unwrap().contains("Machine-readable JSON"));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_random_chat_is_read_back_in_any_layout(
        talk in prop::collection::vec(
            (1..4u8, r#"\PC{0,20}[a-z"\\\]},]"#, r#"["\\\[\]{},:\n x]{0,8}"#, any::<bool>()),
            1..20,
        ),
        form in 0..5usize,
    ) {
        let message = |(user, text, more, is_split): &(u8, String, String, bool)| {
            let parts = json!([more, { "type": "hashtag", "text": text }]);
            let text = if *is_split { parts } else { json!(format!("{more}{text}")) };
            json!({ "from_id": format!("user{user}"), "text": text, "unknown": [{ more: more }] })
        };
        let result = chat("public_supergroup", 7, &talk.iter().map(message).collect());
        let on_one_line = serde_json::from_str::<Value>(&result).unwrap().to_string();
        let bytes = saved(&result).get(form).cloned().unwrap_or(on_one_line.into_bytes());
        let shown = import(bytes).unwrap();
        let read = shown.messages().into_iter().map(|one| format!("{} {} {}", one.id, one.author, one.text.plain()));
        let written = talk.iter().zip(1..).map(|((user, text, more, _), id)| format!("{id} user{user} {more}{text}"));
        prop_assert_eq!(read.collect::<Vec<_>>(), written.collect::<Vec<_>>());
        prop_assert_eq!((&*shown.channel().id, &*shown.channel().title), ("channel7", "Dock"));
        prop_assert_eq!(shown.skipped(), counts([]));
    }
}
