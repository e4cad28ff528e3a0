use std::fmt::Write as _;

use jiff::tz::offset;
use proptest::prelude::*;
use rove_protocol::file::FileKind;

use super::*;
use crate::MASKED;
use crate::export::tests::{folder, zip};
use crate::testing::{Shown, counts, saved};

const CHAT: &str = "WhatsApp Chat with Dock.txt";

/// Imports `path` from a folder with `files`.
fn import_with(files: &[(&str, &[u8])], path: &str, options: &Options) -> Result<Shown, String> {
    let dir = folder(files);
    Shown::of(|into| read(&dir.path().join(path), options, into))
}

fn try_import(chat: &str, date_order: Option<DateOrder>) -> Result<Shown, String> {
    import_with(&[(CHAT, chat.as_bytes())], CHAT, &Options { date_order, ..Options::default() })
}

fn android(entries: &[&str]) -> String {
    entries.iter().fold(String::new(), |chat, entry| format!("{chat}31/05/2024, 10:00 - {entry}\n"))
}

/// `¦` stands for the mark of direction.
fn ios(entries: &[&str]) -> String {
    let line = |entry: &&str| {
        let (mark, entry) = entry.strip_prefix('¦').map_or(("", *entry), |entry| ("¦", entry));
        format!("{mark}[31/05/2024, 10:00:00] {entry}\r\n").replace('¦', "\u{200e}")
    };
    entries.iter().map(line).collect()
}

#[test]
fn an_export_of_android_has_texts_files_and_counted_losses() {
    let chat = android(&[
        "Messages and calls are end-to-end encrypted. Tap to learn more.",
        "Ines created group \"Dock: June\"",
        "Ines changed the subject from “Dock” to “Dock: July”",
        "Ines: Note: two lines\n\nand 31/05/2024 is a date",
        "\u{202a}+49 170 1234567\u{202c}: \u{200e}IMG-20240531-WA0001.jpg (Datei angehängt)\nthe quay",
        "Ines: tides (1).pdf (file attached)\ntides (1).pdf",
        "Ines: PTT-20240531-WA0002.opus (in an unknown language)",
        "Ines: lost.pdf (archivo adjunto)",
        "Ines: tides (1).pdf (old)",
        "Ines: <Media omitted>",
        "Ines: <Без медиафайлов>\nthe crane",
        "Ines: <b>",
        "Ines: This message was deleted",
        "Ines: null",
        "李娜: ask @491701234567 or @\u{2068}Ines\u{2069} <This message was edited>",
    ]);
    let files: [(&str, &[u8]); 5] = [
        (CHAT, chat.as_bytes()),
        ("IMG-20240531-WA0001.jpg", b"1"),
        ("tides (1).pdf", b"2"),
        ("PTT-20240531-WA0002.opus", b"3"),
        ("notes.txt", b"4"),
    ];
    let options = Options::default();
    let zipped = zip(&files);
    for (path, problem) in [("", "files of no message"), (CHAT, "no part of the export")] {
        assert!(import_with(&files, path, &options).err().unwrap().contains(problem));
    }
    for (files, path) in [(&files[..4], ""), (&[("a.zip", &zipped[..])], "a.zip")] {
        let shown = import_with(files, path, &options).unwrap();
        let expected = [
            "Note: two lines\n\nand 31/05/2024 is a date",
            "the quay<IMG-20240531-WA0001.jpg at IMG-20240531-WA0001.jpg>",
            "<tides (1).pdf at tides (1).pdf>",
            "<PTT-20240531-WA0002.opus at PTT-20240531-WA0002.opus>",
            "[file: lost.pdf]",
            "tides (1).pdf (old)",
            "the crane",
            "<b>",
            "ask @491701234567 or @ines",
        ];
        assert_eq!(shown.texts(), expected);
        assert_eq!(shown.messages()[3].files[0].kind, FileKind::Voice);
        assert_eq!(shown.0.people.keys().collect::<Vec<_>>(), ["491701234567", "ines", "李娜"]);
        assert_eq!((&*shown.channel().title, shown.channel().kind), ("Dock", ChannelKind::Private));
        let mut skipped = shown.skipped();
        skipped.retain(|what, _| !what.starts_with("attached files"));
        assert_eq!(skipped.remove(UNUSED_FILES), (path == "a.zip").then_some(1));
        assert_eq!(
            skipped,
            counts([(NOTICES, 3), (OMITTED, 2), (DELETED, 1), (WITHHELD, 1), (EDITED, 1), (MASKED, 1)])
        );
    }
}

#[test]
fn an_export_of_ios_is_read_in_any_language() {
    let chat = ios(&[
        "Dock: ¦A notice about encryption, in any language.",
        "Ines: ¦Ines created this group",
        "~\u{202f}Tomo: she wrote:\n[30/05/24, 09:00:00] Piet: a pasted line",
        "¦Tomo: the quay ¦<pièce jointe : 00000012-PHOTO-2024.jpg >",
        "¦Ines: tides.pdf • ¦5 pages ¦<attached: 00000013-tides.pdf>",
        "¦Ines: ¦<00000012-PHOTO-2024.jpg eklendi>",
        "¦Ines: ¦image omitted",
        "¦Ines: the crane ¦kuva puuttuu",
        "¦Ines: plan • ¦2 Seiten ¦Dokument weggelassen",
        "Ines: ¦Missed voice call, ¦Tap to call back",
        "Ines: ¦Diese Nachricht wurde gelöscht.",
        "Ines: ¦Location: https://maps.example/?q=53.5,9.9",
        "¦Ines: ¦POLL:\nWhen?\n¦OPTION: Nine (2 votes)",
        "Ines: see <https://example.org/a.html>",
        "Tomo: at ten ¦<Se editó este mensaje.>",
    ]);
    let files: [(&str, &[u8]); 3] =
        [("_chat.txt", chat.as_bytes()), ("00000012-PHOTO-2024.jpg", b"1"), ("00000013-tides.pdf", b"2")];
    let shown = import_with(&files, "", &Options::default()).unwrap();
    let expected = [
        "she wrote:\n[30/05/24, 09:00:00] Piet: a pasted line",
        "the quay<PHOTO-2024.jpg at 00000012-PHOTO-2024.jpg>",
        "<tides.pdf at 00000013-tides.pdf>",
        "<PHOTO-2024.jpg at 00000012-PHOTO-2024.jpg>",
        "the crane",
        "[file: plan]",
        "Location: https://maps.example/?q=53.5,9.9",
        "POLL:\nWhen?\nOPTION: Nine (2 votes)",
        "see <https://example.org/a.html>",
        "at ten",
    ];
    assert_eq!(shown.texts(), expected);
    assert_eq!(shown.0.people.keys().collect::<Vec<_>>(), ["ines", "tomo", "~Tomo"]);
    assert_eq!((&*shown.channel().title, shown.channel().kind), ("Dock", ChannelKind::Private));
    assert_eq!([NOTICES, OMITTED, DELETED, EDITED].map(|what| shown.skipped()[what]), [3, 2, 1, 1]);
    assert!(shown.0.notes[0].starts_with("1 lines look like messages"));
}

#[test]
fn a_message_beyond_the_limit_is_refused() {
    let chat = android(&["Ines: one", &format!("Ines: {}", format!("{}\n", "x".repeat(1023)).repeat(1025))]);
    assert!(try_import(&chat, None).err().unwrap().contains("line 2 is longer than the limit of 1 MiB"));
}

#[test]
fn mixed_ends_of_lines_do_not_join_messages() {
    let chat = ios(&["Ines: one", "Tomo: two", "Ines: three", "Tomo: four"]).replacen("\r\n", "\n", 1);
    assert_eq!(try_import(&chat, None).unwrap().texts(), ["one", "two", "three", "four"]);
}

#[test]
fn an_attachment_is_only_a_visible_file_beside_the_text() {
    let names = ["../secret.pdf", "/etc/host.conf", "inner/a.pdf", ".hidden.pdf", CHAT];
    let entries = names.map(|name| format!("Ines: {name} (file attached)"));
    let path = format!("export/{CHAT}");
    let chat = android(&entries.each_ref().map(String::as_str));
    let files: [(&str, &[u8]); 4] =
        [(&path, chat.as_bytes()), ("secret.pdf", b"1"), ("export/inner/a.pdf", b"1"), ("export/.hidden.pdf", b"1")];
    let shown = import_with(&files, "export", &Options::default()).unwrap();
    assert_eq!(shown.texts(), names.map(|name| format!("[file: {name}]")));
}

#[test]
fn an_ambiguous_order_needs_the_flag_and_a_wrong_one_is_refused() {
    let chat = "01/02/24, 10:00 - Ines: one\n02/02/24, 10:00 - Ines: two\n";
    let error = try_import(chat, None).err().unwrap();
    assert!(error.contains("--date-order dmy if line 1 is from 2024-02-01, or --date-order mdy"), "{error}");
    assert_eq!(try_import(chat, Some(DateOrder::Mdy)).unwrap().lines()[0], "2024-01-02T10:00:00Z ines: one");

    let later = format!("{chat}13/02/24, 10:00 - Ines: three\n31/02/2024, 10:00 - Ines: never\n");
    let shown = try_import(&later, None).unwrap();
    assert_eq!((&*shown.lines()[0], shown.skipped()), ("2024-02-01T10:00:00Z ines: one", counts([(MALFORMED, 1)])));
    assert!(try_import(&later, Some(DateOrder::Mdy)).err().unwrap().contains("line 3 is not in the order mdy"));
    let mixed = "13/02/2024, 10:00 - Ines: one\n02/14/2024, 10:00 - Ines: two";
    assert!(try_import(mixed, None).err().unwrap().contains("line 1 cannot begin with the month"));
    assert!(try_import("Dear Ines,\n", None).err().unwrap().contains("not a chat of WhatsApp"));
}

#[test]
fn a_later_export_keeps_the_ids() {
    let first = try_import(&android(&["+49 170 1234567: one", "Ines: two", "Ines: three"]), None).unwrap();
    // The phone is new and in another zone, a contact is saved, and a message is deleted.
    let later = ios(&["Dock: ¦Notice", "Tomo: one", "Ines: ¦You deleted this message.", "Ines: three", "Ines: four"]);
    let options = Options { zone: TimeZone::fixed(offset(2)), ..Options::default() };
    let zipped = zip(&[("_chat.txt", later.replace("10:00:00", "12:00:41").as_bytes())]);
    let later =
        import_with(&[("WhatsApp Chat - Dock (2).zip", &zipped)], "WhatsApp Chat - Dock (2).zip", &options).unwrap();
    assert_eq!(first.channel().id, later.channel().id);
    assert_eq!([&first.ids()[0], &first.ids()[2]], [&later.ids()[0], &later.ids()[1]]);
    assert!(!first.ids().contains(&later.ids()[2]));
}

#[test]
fn the_name_of_the_export_gives_the_title_and_the_kind() {
    let chat = android(&["Ines: one", "Tomo K: two"]);
    for name in ["WhatsApp-Chat mit Tomo K", "Conversa_do_WhatsApp_com_Tomo_K", "Tomo K ile WhatsApp Sohbeti", "Tomo K"]
    {
        let shown = import_with(&[(&format!("{name}.txt"), chat.as_bytes())], "", &Options::default()).unwrap();
        assert_eq!((&*shown.channel().title, shown.channel().kind), ("Tomo K", ChannelKind::Direct), "{name}");
    }
    let several: [(&str, &[u8]); 2] = [("a.txt", chat.as_bytes()), ("b.txt", chat.as_bytes())];
    assert!(import_with(&several, "", &Options::default()).err().unwrap().contains("several chats"));
}

#[test]
fn people_who_have_left_are_no_members() {
    let entries =
        ["Ines: 1", "Tomo: 2", "Piet: 3", "Jo: 4", "Tomo left", "Ines hat Piet entfernt.", "Jo left", "Ines added Jo"];
    assert_eq!(
        try_import(&android(&entries), None).unwrap().channel().members.iter().collect::<Vec<_>>(),
        ["ines", "jo"]
    );
}

/// Returns the authors who are no members, with `?` if that is in doubt.
fn gone(chat: &str) -> String {
    let shown = try_import(chat, None).unwrap();
    let channel = shown.channel();
    let people = shown.0.people.keys();
    let marked = |id: &String| format!("{id}{}", if channel.doubted.contains_key(id) { "?" } else { "" });
    people.filter(|id| !channel.members.contains(*id)).map(marked).collect::<Vec<_>>().join("|")
}

#[test]
fn any_known_sign_of_a_departure_counts_and_only_a_clear_return() {
    let authors =
        ["Ada", "Ben", "~ Ben", "Cleo", "Jo", "Lind, Ben", "Mum and Dad", "Cleo and Jo", "Al B.", "+1 202-555-0101"];
    let start = android(&authors.map(|name| format!("{name}: hello")).each_ref().map(String::as_str));
    for (entries, expected) in [
        ("Ada removed Ben and Cleo", "ben|cleo"),
        ("You removed Jo, Zoe, and Mum and Dad", "jo|mum and dad"),
        ("Ada hat Ben und Al B. entfernt.", "al b.|ben"),
        ("Ada removed Al B.", "al b."),
        ("Ada removed Lind, Ben", "lind, ben"),
        ("Ada removed Cleo and Jo", "cleo?|cleo and jo?|jo?"),
        ("Ada removed Jo from the community", "jo?"),
        ("~\u{202f}Ben left", "~Ben"),
        ("Jo Lind left|~ Jo left|Joe left|Ada: Jo left|Jo: Ada removed Cleo", ""),
        ("Jo changed the subject to \"Ada removed Cleo\"|Your security code with Jo changed.", ""),
        ("Ada changed the subject to Trip: June", ""),
        ("Jo poistui ryhmästä", ""),
        ("AdaがJoを退出させました", ""),
        ("Joが退出しました", "jo"),
        ("Jo's message was removed|Ada removed Cleo's message|Jo turned the picture left", ""),
        ("Jo, Cleo tarafından çıkarıldı", "jo"),
        ("Ada removed Jo as admin|Ada hat Cleo als Admin entfernt.", ""),
        ("Ada removed Ben, Jo and 3 others. Tap to see all.", "ben|jo"),
        ("Jo left|Ada hat Jo, Ben und 3 weitere Personen hinzugefügt. Tippe, um alle zu sehen.", ""),
        ("Jo vaihtoi kuvakkeen|Jo: still here", ""),
        ("+1 202-555-0101 changed to +1 202-555-0102", ""),
        (
            "+1 202-555-0101 changed to +1 202-555-0102|+1 202-555-0102 changed to +49 1701234|+491701234 left",
            "12025550101",
        ),
        ("Jo changed their phone number to a new number.", ""),
        ("Jo left|Ben left|Ada added Jo and Ben", ""),
        ("Jo left|Ada added Berg, Jo", "jo?"),
        ("Jo left|Ada: see\n31/05/2024, 09:59 - Ada added Jo", "jo?"),
        ("Jo left|Ada: see\n31/05/2024, 09:59 - Jo: pasted", "jo"),
        ("Ada: see\n30/05/2024, 10:00 - Zoe: pasted", "zoe?"),
    ] {
        let later = android(&entries.split('|').chain(["Ada: later"]).collect::<Vec<_>>());
        assert_eq!(gone(&format!("{start}{later}")), expected, "{entries}");
    }
    for (entries, expected) in [
        ("Jo: ¦Jo left|Ben: ¦Ada added Jo", "jo?"),
        ("¦Jo: ¦Jo left", "jo?"),
        ("Jo: Jo left", "jo?"),
        ("Ada: Jo left", ""),
    ] {
        let entries: Vec<_> = ["Ada: 1", "Ben: 2", "Jo: 3"].into_iter().chain(entries.split('|')).collect();
        assert_eq!(gone(&ios(&entries)), expected, "{entries:?}");
    }
}

#[test]
fn the_actions_of_admins_and_new_numbers_are_known() {
    for notice in [
        "Jo turned on admin approval to join this group",
        "Jo turned off admin approval to join this group. Tap to change.",
        "Jo changed this group’s settings to allow only admins to add others to this group",
        "Jo turned on advanced chat privacy.",
        "Jo added Uma, Val and 12 others. Tap to see all.",
        "Jo hat Uma, Val und 3\u{a0}weitere Personen hinzugefügt. Tippe, um alle zu sehen.",
        "Jo hat die Nachrichtendauer aktualisiert. Tippe zum Ändern.",
        "Jo hat eine neue Telefonnummer. Tippe, um eine Nachricht zu schreiben oder die neue Nummer hinzuzufügen.",
        "Jo ist über den Einladungslink dieser Gruppe beigetreten.",
        "Jo cambió su número de teléfono. Toca para enviar un mensaje o añadir el nuevo número.",
        "Jo activó la aprobación de administradores para unirse a este grupo.",
        "Jo a changé de numéro de téléphone.",
        "Jo ativou as mensagens temporárias.",
        "+1 202-555-0101 changed to +1 202-555-0102",
    ] {
        let as_ios = |author: &str| ios(&["Ada: 1", "Jo: 2", &format!("{author}: ¦{notice}")]);
        for chat in [android(&["Ada: 1", "Jo: 2", notice]), as_ios("Dock"), as_ios("Jo")] {
            let shown = try_import(&chat, None).unwrap();
            assert_eq!((shown.texts().len(), shown.channel().members.len()), (2, 2), "{chat}");
            assert_eq!(shown.unknown(), [""; 0], "{chat}");
        }
    }
}

#[test]
fn unknown_notices_are_listed_and_remove_nobody() {
    let entries =
        "Ada: 1|Jo: 2|Cy: 3|Ada kiinnitti|Jo poisti Cy|Jo poisti Cy\nand more|Ada: 4|Jo removed Uma and 2 others";
    let shown = try_import(&android(&entries.split('|').collect::<Vec<_>>()), None).unwrap();
    assert_eq!(shown.unknown(), ["2 Jo poisti Cy", "1 Ada kiinnitti", "1 Jo removed Uma and 2 others"]);
    assert_eq!(shown.channel().members.len(), 3);
    assert!(shown.0.notes.contains(&format!("{UNCLEAR}: cy (line 6); jo (line 9)")), "{:?}", shown.0.notes);
    assert_eq!(shown.skipped(), counts([(NOTICES, 4), (AFTER_NOTICE, 1)]));
}

#[test]
fn a_message_may_begin_with_the_mark_of_a_notice() {
    let messages =
        ["12 Quay Street", "+44 7700 900123", "turn left", "a video call at five?", "thanks, Ada", "one\ntwo"];
    for (text, author) in messages.iter().zip(["Val", "Ada"].into_iter().cycle().skip(1)) {
        let marked = format!("{author}: ¦{text}");
        let shown = try_import(&ios(&[&marked, "Ada: 1", &marked, "Ben: 2"]), None).unwrap();
        assert_eq!(shown.texts(), [text, "1", text, "2"]);
        assert!(shown.channel().members.contains(&author.to_lowercase()));
        // The other messages keep the ids that earlier versions gave them.
        let without = try_import(&ios(&["Ada: 1", "Ben: 2"]), None).unwrap().ids();
        assert_eq!([&*shown.ids()[1], &*shown.ids()[3]], without[..]);
    }
    let notices =
        ["Dock: ¦Ada loi ryhmän", "Ada: 1", "Ada: ¦Ada kiinnitti", "Uma: ¦Ada lisäsi Uma", "Ada: ¦Voice call, ¦3 min"];
    let shown = try_import(&ios(&notices), None).unwrap();
    assert_eq!(shown.texts(), ["1"]);
    assert_eq!(shown.unknown(), ["1 Ada kiinnitti", "1 Ada lisäsi Uma", "1 Ada loi ryhmän"]);
}

#[test]
fn a_mention_shows_no_phone_number() {
    let text = "Ada: @447700900123 @+447700900124 @٤٤٧٧٠٠٩٠٠١٢٥ @\u{2068}+44 7700 900126\u{2069}, call 07700 900127";
    let shown = try_import(&android(&[text, "+44 7700 900123: here"]), None).unwrap();
    let rendered = shown.messages()[0].text.render(|_| None).text;
    assert_eq!(rendered, "•••23 @+•••24 @•••٢٥ @+44•••26, call 07700 900127");
    assert_eq!(shown.skipped(), counts([(MASKED, 4)]));
}

#[test]
fn namesakes_are_different_people_and_guesses_are_named() {
    let entries = ["Ben: 1", "~ Ben: 2", "Jo: 3", "JO: 4", "Work: Al: 5", "Work: Cy: 6", "Zoe poistui", "You left"];
    let shown = try_import(&android(&entries), None).unwrap();
    assert_eq!(shown.0.people.keys().collect::<Vec<_>>(), ["'JO'", "'Jo'", "ben", "work", "~Ben"]);
    for part in [": 'JO'; 'Jo'", ": Work", "not understood (first: line 7)", "left in line 8"] {
        assert!(shown.0.notes.iter().any(|note| note.contains(part)), "{part}: {:?}", shown.0.notes);
    }
}

#[test]
fn a_group_with_the_name_of_a_former_member_is_no_direct_chat() {
    assert_eq!(gone(&android(&["Ada: 1", "Dock: 2", "Ada removed Dock", "Ada: 3"])), "dock");
}

#[test]
fn a_notice_of_a_group_rules_out_a_direct_chat() {
    for (notice, kind, notes) in [
        ("Ada created group \"Dock\"", ChannelKind::Private, 0),
        ("Ada hat die Gruppe „Dock“ erstellt.", ChannelKind::Private, 0),
        ("Ada added Uma", ChannelKind::Private, 0),
        ("Uma left", ChannelKind::Private, 0),
        ("Your security code with Dock changed.", ChannelKind::Direct, 0),
        ("Ada loi ryhmän", ChannelKind::Direct, 1),
    ] {
        for chat in [android(&[notice, "Ada: 1", "Dock: 2"]), ios(&[&format!("Dock: ¦{notice}"), "Ada: 1", "Dock: 2"])]
        {
            let shown = try_import(&chat, None).unwrap();
            assert_eq!((shown.channel().kind, shown.0.notes.len()), (kind, notes), "{chat}");
        }
    }
}

#[test]
fn lines_may_end_with_a_bare_cr() {
    let long = "x".repeat(20_000);
    let chat = android(&[&format!("Ada: {long}"), "Ben: two\nlines"]).replace('\n', "\r") + "\n";
    assert_eq!(try_import(&chat, None).unwrap().texts(), [&long, "two\nlines"]);
}

#[test]
fn formatting_becomes_the_marks_of_rove() {
    for (written, marked) in [
        ("*bold* _italic_ ~struck~ `a *b*`", "**bold** __italic__ ~~struck~~ `a *b*`"),
        ("*one _two_ three*, «*да*»", "**one __two__ three**, «**да**»"),
        ("```mono``` and\n```two\nlines```", "`mono` and\n```\ntwo\nlines\n```"),
        ("> *quoted*\nanswer", "> **quoted**\nanswer"),
        ("*see https://example.org/_a_/b*", "**see https://example.org/_a_/b**"),
    ] {
        assert_eq!(markup::text(written, &|_| None).render(|_| None).text, marked);
    }
    for plain in
        ["snake_case_name", "2 * 3 * 4", "*two\nlines*", "* a list", "~5 or ~6", "a@1234567", "``` `", "@\u{2068}"]
    {
        let rendered = markup::text(plain, &|_| None).render(|_| None);
        assert_eq!((&*rendered.text, rendered.is_formatted), (plain, false));
    }
}

/// The stamps of several phones, with the order of their dates and the words for AM and PM.
const PHONES: [(&str, DateOrder, [&str; 2]); 9] = [
    ("%d/%m/%Y, %H:%M - ", DateOrder::Dmy, ["", ""]),
    ("%-m/%-d/%y, %-I:%M\u{202f}%p - ", DateOrder::Mdy, ["AM", "PM"]),
    ("%-d/%-m/%y, %-I:%M\u{a0}%p - ", DateOrder::Dmy, ["a.\u{a0}m.", "p.\u{a0}m."]),
    ("[%d.%m.%y, %H:%M:%S] ", DateOrder::Dmy, ["", ""]),
    ("[%d/%m/%y %H.%M.%S] ", DateOrder::Dmy, ["", ""]),
    ("%m/%d/%y, %I:%M:%S %p: ", DateOrder::Mdy, ["am", "pm"]),
    ("%y/%-m/%-d %p%-I:%M - ", DateOrder::Ymd, ["上午", "下午"]),
    ("%Y. %-m. %-d. %p %-I:%M - ", DateOrder::Ymd, ["오전", "오후"]),
    ("\u{200f}%-d\u{200f}/%-m\u{200f}/%Y، %-I:%M %p - ", DateOrder::Dmy, ["ص", "م"]),
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn a_random_chat_is_read_back_and_its_order_is_never_guessed_wrongly(
        (format, order, [am, pm]) in prop::sample::select(&PHONES[..]),
        start in 22_000_000..27_000_000i64,
        talk in prop::collection::vec(
            (
                prop_oneof![0..3i64, 0..20_000i64],
                "[a-zа-я李ع][a-z李]{0,6}( [a-z🎉]{1,5})?",
                "[a-z語]{2}[ -)+-;?A-Z語🎉]{0,20}[!.](\n[a-z:, ]{0,9}[!.]){0,2}",
            ),
            1..12,
        ),
        (zero, form) in (prop::sample::select(&[0x30, 0x660, 0x966][..]), 0..5usize),
    ) {
        let mut minute = start;
        let mut chat = String::new();
        let mut expected = Vec::new();
        for (pause, author, text) in &talk {
            minute += pause;
            let time = jiff::Timestamp::from_second(minute * 60).unwrap();
            let stamp = time.strftime(format).to_string().replace("AM", am).replace("PM", pm);
            let local = |sign: char| sign.to_digit(10).and_then(|value| char::from_u32(zero + value)).unwrap_or(sign);
            writeln!(chat, "{}{author}: {text}", stamp.chars().map(local).collect::<String>()).unwrap();
            expected.push(format!("{time} {author}: {text}"));
        }
        let bytes = saved(&chat).get(form).cloned().unwrap_or(chat.into_bytes());
        let import = |date_order| import_with(&[(CHAT, &bytes)], "", &Options { date_order, ..Options::default() });
        prop_assert_eq!(&import(Some(order)).unwrap().lines(), &expected);
        match import(None) {
            Err(error) => prop_assert!(error.contains(&format!("--date-order {order}")), "{error}"),
            Ok(shown) => prop_assert_eq!(shown.lines(), expected),
        }
    }

    #[test]
    fn formatting_loses_no_letter(text in "[ab*_~`> \n@\u{2068}\u{2069}é]{0,40}") {
        let letters = |text: &str| text.chars().filter(|letter| letter.is_alphabetic()).collect::<String>();
        prop_assert_eq!(letters(&markup::text(&text, &|_| None).plain()), letters(&text));
    }
}
