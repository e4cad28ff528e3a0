//! Imports whose people and chats must be told apart by names and titles, in several runs.

#![allow(clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use rove_tests::Server;
use serde_json::{Value, json};

fn import(server: &Server, format: &str, name: &str, content: &str, flags: &[&str]) -> Result<Value, String> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(name);
    std::fs::write(&path, content).unwrap();
    let (code, out, error) =
        server.admin(&[&["import", format, path.to_str().unwrap(), "--source", "old", "--json"], flags].concat());
    if code == Some(0) { Ok(serde_json::from_str(&out).unwrap()) } else { Err(error) }
}

/// Each entry begins with its minute.
pub(super) fn whatsapp(server: &Server, title: &str, entries: &str, flags: &[&str]) -> Result<Value, String> {
    let lines: Vec<_> =
        entries.split('|').map(|entry| format!("13/05/2024, 09:0{} -{}", &entry[..1], &entry[1..])).collect();
    let zone: &[&str] = if flags.contains(&"--time-zone") { &[] } else { &["--time-zone", "UTC"] };
    import(server, "whatsapp", &format!("WhatsApp Chat with {title}.txt"), &lines.join("\n"), &[flags, zone].concat())
}

/// Returns the number of added messages, and the members of each conversation. These include the
/// members that the node had before.
pub(super) fn outcome(summary: Result<Value, String>) -> String {
    let summary = summary.unwrap();
    let chats = summary["chats"].as_array().unwrap().iter();
    chats.fold(summary["messages"].to_string(), |text, chat| format!("{text} {}", chat["members"]).replace('"', ""))
}

#[test]
fn whatsapp_chats_and_strangers_with_one_name_stay_apart() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    for (title, entries, expected) in [
        ("Class (1)", "0 Tea: welcome|1 Gus: a|2 ~ Ben: b", "3 [ben,gus,tea]"),
        ("Class (2)", "0 Tea: welcome|1 Ivy: c|3 ~ Ben: d", "3 [ben-2,ivy,tea]"),
        ("Class", "7 Tea: e|8 Ben: f", "2 [ben-3,tea]"),
        ("Class (3)", "0 Tea: welcome|1 Ivy: c|3 ~ Ben: d|4 Tea: g", "1 [ben-2,ivy,tea]"),
        ("Class", "4 Tea: g|5 Tea removed Ivy and ~ Ben|6 Tea: h", "1 [tea]"),
        ("Class", "6 Tea: h", "0 [tea]"),
        // An import cannot remove the owner, so the chat goes on in a new group.
        ("Class (1)", "0 Tea: welcome|1 Gus: a|2 ~ Ben: b|3 Tea left|4 Gus: i", "1 [ben,gus]"),
        ("Class (1)", "0 Tea: welcome|1 Gus: a|2 ~ Ben: b|3 Tea left|4 Gus: i", "0 [ben,gus]"),
        ("Gus", "0 Tea: j|2 Gus: k", "2 [gus,tea]"),
        ("Gus (1)", "0 Tea: j|2 Gus: k|3 Gus: l", "1 [gus,tea]"),
        // A group with the name of the contact. In the direct chat, it would make `q` too late.
        ("Gus", "5 Tea added Uma|5 Tea: o|6 Gus: p", "2 [gus,tea]"),
        ("Gus", "0 Tea: j|2 Gus: k|3 Gus: l", "0 [gus,tea]"),
        ("Gus", "0 Tea: j|2 Gus: k|3 Gus: l|4 Gus: q", "1 [gus,tea]"),
    ] {
        assert_eq!(outcome(whatsapp(&server, title, entries, &[])), expected, "{entries}");
    }
    assert!(whatsapp(&server, "Gus", "1 Tea: m|4 Gus: n", &[]).unwrap_err().contains("Two contacts"));
    let shifted = whatsapp(&server, "Class", "7 Tea: e|8 Ben: f", &["--time-zone", "Asia/Tokyo"]);
    assert!(shifted.unwrap_err().contains("540 minutes"));

    let unclear = "0 Lind, Ada: a|1 Jo: b|2 Uma removed Jo from the community|3 Lind, Ada: c";
    let trial = whatsapp(&server, "Crew", unclear, &["--dry-run", "--same", "Lind, Ada=tea"]).unwrap();
    assert_eq!(trial["chats"], json!([{ "title": "Crew", "members": ["tea"], "former": ["jo"] }]));
    assert!(trial["notes"].to_string().contains("Jo (id jo, line 3) in Crew"), "{trial}");
    assert!(whatsapp(&server, "Crew", unclear, &[]).unwrap_err().contains("Jo (id jo, line 3) in Crew"));
    assert_eq!(outcome(whatsapp(&server, "Crew", unclear, &["--keep", "Jo"])), "3 [jo,lind,_ada]");
    assert_eq!(outcome(whatsapp(&server, "Crew", unclear, &[])), "0 [jo,lind,_ada]");
    let unclear = "0 Eli: a|1 Flo: b|2 Uma removed Flo from the community|3 Eli: c";
    assert_eq!(outcome(whatsapp(&server, "Sails", unclear, &["--left", "Flo"])), "3 [eli]");

    let unknown = "0 Kim: a|1 Lu: b|2 Lu poistui|3 Kim: c";
    let trial = whatsapp(&server, "Oars", unknown, &["--dry-run"]).unwrap();
    assert_eq!(trial["chats"][0]["members"], json!(["kim", "lu"]));
    assert_eq!(trial["unknown_notices"][0]["text"], "Lu poistui");
    assert_eq!(outcome(whatsapp(&server, "Oars", unknown, &["--left", "Lu"])), "3 [kim]");
}

/// The first import of each title stores what version 0.1.0 made of the exports after it.
#[test]
fn what_a_release_has_merged_is_not_imported_twice() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    for (title, entries, expected) in [
        ("Crew", "0 Ben: a|1 Ben: b|2 Jo: c", "3 [ben,jo]"),
        ("Crew", "0 Ben: a|1 ~ Ben: b|2 ~ Jo: c", "0 [ben,jo]"),
        ("Crew", "0 Ben: a|1 ~ Ben: b|2 ~ Jo: c|3 ~ Ben: d", "1 [ben,ben-2,jo]"),
        ("Class", "0 Gus: a|1 Hal: b|5 Ivy: d|6 Jon: e", "4 [gus,hal,ivy,jon]"),
        ("Class (1)", "0 Gus: a|1 Hal: b", "0"),
        ("Class (2)", "0 Ivy: c|5 Ivy: d|6 Jon: e", "0"),
        ("Class (2)", "0 Ivy: c|5 Ivy: d|6 Jon: e|7 Ivy: f", "1 [ivy,jon]"),
        ("Class (2)", "0 Ivy: c|5 Ivy: d|6 Jon: e|7 Ivy: f", "0 [ivy,jon]"),
        ("Class (1)", "0 Gus: a|1 Hal: b|8 Gus: g", "1 [gus,hal]"),
        ("Year", "0 Jo: a|1 Gus: b|2 Jo: c|3 Ivy: d", "4 [gus,ivy,jo]"),
        ("Year (2)", "2 Jo: c|3 Ivy: d|4 Ivy: e", "1 [ivy,jo]"),
        ("Year (2)", "2 Jo: c|3 Ivy: d|4 Ivy: e", "0 [ivy,jo]"),
        ("Dock", "0 Ada: a|1 Cleo: b", "2 [ada,cleo]"),
        ("Fam", "0 Ada: a|1 Eva: b|3 Ada: c|4 Gus: d|5 Cleo: e", "5 [ada,cleo,eva,gus]"),
        ("Fam", "3 Ada: c|4 Gus: d|5 ~ Cleo: e", "0 [ada,cleo,eva,gus]"),
        ("Fam", "3 Ada: c|4 Gus: d|5 ~ Cleo: e|6 Ada: f", "1 [ada,cleo-2,gus]"),
        ("Fam", "3 Ada: c|4 Gus: d|5 ~ Cleo: e|6 Ada: f", "0 [ada,cleo-2,gus]"),
        ("Fam", "0 Ada: a|1 Eva: b|7 Eva: g", "1 [ada,eva]"),
    ] {
        assert_eq!(outcome(whatsapp(&server, title, entries, &[])), expected, "{entries}");
    }
    for _ in 0..2 {
        let notes = whatsapp(&server, "Dock", "0 Ada: a|1 ~ Cleo: b|2 ~ Zoe: c", &[]).unwrap()["notes"].to_string();
        assert!(notes.contains("separates them: ~Cleo as cleo\"") && notes.contains("joins them: ~Zoe\""), "{notes}");
    }
    let without_beginning = whatsapp(&server, "Dock", "2 ~ Zoe: c|3 Ada: d", &["--title", "Dock", "--yes"]);
    assert_eq!(outcome(without_beginning), "1 [ada,cleo,zoe]");
}

#[test]
fn a_message_in_the_place_of_a_deleted_one_is_added_or_named() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    for title in ["Crew", "Fay"] {
        for (entries, added, is_named) in [
            ("2 Fay: c|2 Ada: d", 4, false),
            ("2 Ada: d|2 Ada: new", 1, false),
            ("2 Ada: d|2 Ada: new", 0, false),
            ("2 Fay: c|2 Ada: d|2 Ada: new", 0, false),
            ("2 Fay: edited|2 Ada: d|2 Ada: new", 0, true),
        ] {
            let entries = format!("0 Ada: {title}|1 Fay: {title}|{entries}");
            let summary = whatsapp(&server, title, &entries, &[]).unwrap();
            assert_eq!(summary["messages"], added, "{entries}");
            assert_eq!(summary["notes"].to_string().contains("fay at 2024-05-13T09:02"), is_named, "{summary}");
        }
    }
}

/// Returns a part of the group number `id`, which became a supergroup at second 20.
fn part(name: &str, id: usize) -> String {
    let said =
        |id, second, from| json!({ "id": id, "date_unixtime": second, "from": from, "from_id": from, "text": "a" });
    let notice =
        |second, action| json!({ "type": "service", "date_unixtime": second, "action": action, "members": ["Yul"] });
    let old = |first| vec![said(first, 10, "Xan"), said(first + 1, 11, "Yul"), notice(20, "migrate_to_supergroup")];
    let new = vec![notice(21, "migrate_from_group"), notice(22, "remove_members"), said(3, 30, "Wes")];
    let (kind, messages) = match name {
        "old" => ("private_group", old(7)),
        "early" => ("private_group", old(7)[..2].to_vec()),
        "new" => ("private_supergroup", new),
        "public" => ("public_supergroup", new),
        "late" => ("private_supergroup", new[2..].to_vec()),
        _ => ("private_supergroup", [old(-9), new].concat()),
    };
    format!(r#"{{"name": "Kayak {id}", "type": "{kind}", "id": {id}, "messages": {}}}"#, json!(messages))
}

#[test]
fn a_supergroup_continues_its_group_in_one_or_several_exports() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let stories: [&[(&str, &str)]; 7] = [
        &[("new old", "3 [wes,xan]"), ("old new", "0 [wes,xan]"), ("whole", "0 [wes,xan]")],
        &[("old", "2 [xan,yul]"), ("new", "1 [wes,xan]"), ("late", "0 [wes,xan]")],
        &[("early", "2 [xan,yul]"), ("old whole", "1 [wes,xan]")],
        &[("whole", "3 [wes,xan]"), ("old", "0")],
        &[("new", "1 [wes]"), ("old", "2 [xan,yul]")],
        &[("old public", "3 [xan,yul] [wes]")],
        // Without the notices, the parts are stored as by version 0.1.0.
        &[("early late", "3 [xan,yul] [wes]"), ("old new", "0 [xan,yul] [wes]")],
    ];
    for (id, story) in stories.into_iter().enumerate() {
        for (parts, expected) in story {
            let list: Vec<_> = parts.split(' ').map(|name| part(name, id)).collect();
            let export = format!(r#"{{"chats": {{"list": [{}]}}}}"#, list.join(","));
            let summary = import(&server, "telegram", "result.json", &export, &["--yes"]);
            assert_eq!(outcome(summary), *expected, "{id}: {parts}");
        }
    }
}

#[test]
fn new_private_messages_reach_a_non_member_only_with_consent() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let run = |name: &str, flags: &[&str]| {
        let export = format!(r#"{{"chats": {{"list": [{}]}}}}"#, part(name, 1));
        import(&server, "telegram", "result.json", &export, flags)
    };
    assert_eq!(outcome(run("old", &[])), "2 [xan,yul]");
    let refusal = run("new", &[]).unwrap_err();
    assert!(refusal.contains("xan in Kayak 1") && refusal.contains("--yes"), "{refusal}");
    assert_ne!(server.admin(&["account", "show", "wes"]).0, Some(0));
    assert_eq!(outcome(run("new", &["--yes"])), "1 [wes,xan]");
    assert_eq!(outcome(run("new", &[])), "0 [wes,xan]");
}
