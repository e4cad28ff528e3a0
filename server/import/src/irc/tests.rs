use std::fmt::Write as _;
use std::io::Write as _;

use jiff::tz::{TimeZone, offset};
use proptest::prelude::*;

use super::channel::{CODES, DOUBTFUL, UNDATED};
use super::logs::BINARY;
use super::*;
use crate::dates::{DateOrder, WENT_BACK};
use crate::export::tests::{folder, zip};
use crate::testing::{Shown, counts, sample, saved};
use crate::{MALFORMED, NOTICES, REPAIRED};

fn import_with(files: &[(&str, &[u8])], options: &Options) -> Result<Shown, String> {
    let dir = folder(files);
    let paths: Vec<_> = files.iter().map(|(name, _)| dir.path().join(name)).collect();
    Shown::of(|into| read("#dock", &paths, options, into))
}

fn import(name: &str, log: impl AsRef<[u8]>) -> Shown {
    import_with(&[(name, log.as_ref())], &Options::default()).unwrap()
}

fn import_folder(files: &[(&str, &[u8])]) -> Result<Shown, String> {
    let dir = folder(files);
    Shown::of(|into| read("#dock", &[dir.path().to_owned()], &Options::default(), into))
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// The same talk, as each client logs it. All other lines are notices.
#[test]
fn each_client_s_log_has_the_same_messages() {
    let mut clients = 0;
    for entry in sample("irc/clients").read_dir().unwrap() {
        let path = entry.unwrap().path();
        let shown = Shown::of(|into| read("#dock", std::slice::from_ref(&path), &Options::default(), into)).unwrap();
        let expected = [
            "2024-05-31T10:00:00Z ines: The ferry leaves at nine",
            "2024-05-31T22:15:00Z tomo: * waves",
            "2024-06-01T08:30:00Z tomo: @ines: thanks",
        ];
        assert_eq!(shown.lines(), expected, "{}", path.display());
        assert_eq!(shown.0.people.len(), 2, "{}", path.display());
        let others = std::fs::read_to_string(&path).unwrap().lines().filter(|line| !line.is_empty()).count() - 3;
        assert_eq!(shown.skipped(), counts([(NOTICES, others as u64)]), "{}", path.display());
        clients += 1;
    }
    assert_eq!(clients, 13);
}

#[test]
fn ids_and_people_are_those_of_the_first_release_with_imports() {
    let log = b"[23:58:07] <Ada> is the ferry late?\n=== bob has joined\n\
        [23:59:30] <bob> ada: yes\ngarbage\n[00:01] * ada sighs";
    let options = Options { zone: TimeZone::fixed(offset(2)), ..Options::default() };
    for (name, bytes) in [("2024/05/31.log", log.to_vec()), ("2024/05/31.log.gz", gzip(log))] {
        let shown = import_with(&[(name, &bytes)], &options).unwrap();
        assert_eq!(shown.ids(), ["2024-05-31 31.log 1", "2024-05-31 31.log 3", "2024-05-31 31.log 5"]);
        let expected = [
            "2024-05-31T21:58:07Z ada: is the ferry late?",
            "2024-05-31T21:59:30Z bob: @ada: yes",
            "2024-05-31T22:01:00Z ada: * sighs",
        ];
        assert_eq!(shown.lines(), expected);
        assert_eq!((&*shown.channel().id, &*shown.0.people["ada"].username), ("dock", "Ada"));
        assert_eq!(shown.skipped(), counts([(MALFORMED, 1), (NOTICES, 1)]));
    }
}

#[test]
fn a_log_with_its_own_dates_may_be_rotated() {
    let log = "--- Log opened Fri May 31 09:58:00 2024\n10:00 <ines> one\n10:00 <ines> one\n";
    let rotated = import("backup-2024-07-01/dock.log.1.gz", gzip(format!("{log}10:01 <ines> two").as_bytes()));
    assert_eq!(import("dock.log", log).ids(), rotated.ids()[..2]);
    assert_ne!(rotated.ids()[0], rotated.ids()[1]);
}

#[test]
fn dates_in_paths_have_many_spellings() {
    for name in ["#dock_20240531.log", "dock.log.31May2024", "2024_5_31.txt", "dock 31.05.2024.log", "2024/05-31.log"] {
        assert_eq!(import(name, "[10:00] <ines> hi").lines(), ["2024-05-31T10:00:00Z ines: hi"], "{name}");
    }
}

#[test]
fn clocks_of_12_and_24_hours_pass_noon_and_midnight() {
    let times = |name: &str, log: &str| -> Vec<String> {
        import(name, log).lines().iter().map(|line| line[5..16].to_owned()).collect()
    };
    let day = "2024-05-31.log";
    assert_eq!(times(day, "[18:00] <a> 1\n[08:30] <a> 2"), ["05-31T18:00", "06-01T08:30"]);
    assert_eq!(times(day, "[12:59] <a> 1\n[01:00] <a> 2"), ["05-31T12:59", "05-31T13:00"]);
    assert_eq!(times(day, "[12:10 AM] <a> 1\n[9:05:00 pm] <a> 2"), ["05-31T00:10", "05-31T21:05"]);
    let session = "Session Start: Fri May 31 21:58:00 2024\n";
    assert_eq!(times("a.log", &format!("{session}[09:59] <a> 1")), ["05-31T21:59"]);
    assert_eq!(times("a.log", &format!("{session}[08:30] <a> 1")), ["06-01T08:30"]);
    let new_year = "**** BEGIN LOGGING AT Sun Dec 31 23:00:00 2023\nDec 31 23:59:00 <a>\t1\nJan 02 00:01:00 <a>\t2";
    assert_eq!(import("a.log", new_year).lines()[1], "2024-01-02T00:01:00Z a: 2");
    let late = import(day, "[10:05] <a> 1\n[10:04] <a> 2");
    assert_eq!((late.texts(), late.skipped()), (vec!["1".into(), "2".into()], counts([(WENT_BACK, 1)])));
}

#[test]
fn a_date_is_never_invented() {
    let error = |log: &str, options| import_with(&[("dock.log", log.as_bytes())], options).err().unwrap();
    let plain = Options::default();
    let ambiguous = "[01/02/2024 10:00] <a> 1";
    assert!(error("[10:00] <a> 1", &plain).contains("no date"));
    assert!(error("May 31 10:00:00 <a>\t1", &plain).contains("no date"));
    assert!(error(ambiguous, &plain).contains("--date-order mdy if line 1 is from 2024-01-02"));
    assert!(error("{\n\"text\": 1\n}", &plain).contains("formats"));
    let options = Options { date_order: Some(DateOrder::Mdy), ..Options::default() };
    assert!(import_with(&[("a.log", ambiguous.as_bytes())], &options).unwrap().lines()[0].starts_with("2024-01-02"));

    let log = "09:00 <a> 1\n--- Day changed Sat Jun 01 2024\n10:00 <a> 2\n--- Day changed ???\n11:00 <a> 3";
    let shown = import("dock.log", log);
    assert_eq!(shown.lines(), ["2024-06-01T10:00:00Z a: 2"]);
    assert_eq!(shown.skipped(), counts([(MALFORMED, 1), (NOTICES, 1), (UNDATED, 2)]));
}

#[test]
fn actions_that_resemble_notices_are_kept() {
    let deeds = ["has left the building", "has joined the dark side", "sets sail", "is now known as the captain"];
    let log = deeds.iter().fold(String::new(), |log, deed| format!("{log}[10:00] * Tomo {deed}\n"));
    let shown = import("dock.log", format!("Session Start: Fri May 31 09:58:00 2024\n{log}"));
    assert_eq!(shown.texts(), deeds.map(|deed| format!("* {deed}")));

    let german = "**** LOGGEN GESTARTET AM Fr Mai 31 09:58:00 2024\nMai 31 09:58:00 *\tSie sprechen jetzt in #dock\n\
        Mai 31 09:58:00 *\tVerbindung getrennt\nMai 31 09:59:00 *\tJörg (~j@x) hat #dock betreten\n\
        Mai 31 10:00:00 *\tJörg winkt\nMai 31 10:01:00 *\t[piet] (p@x): Piet\n\
        Mai 31 10:01:00 *\t[piet] is away\nMai 31 10:02:00 Usage: MSG";
    let shown = import("dock.log", german);
    assert_eq!(shown.lines(), ["2024-05-31T10:00:00Z jörg: * winkt"]);
    assert_eq!(shown.skipped(), counts([(DOUBTFUL, 3), (NOTICES, 3), (MALFORMED, 1)]));
    assert_eq!(shown.unknown(), ["1 Sie sprechen jetzt in #dock", "1 Verbindung getrennt", "1 [piet] is away"]);
}

#[test]
fn one_nick_is_one_person_in_any_mode_and_case() {
    let nicks = ["Ines", "@ines", "+INES", " ines", "~&ines", "%ines", "ines!~i@quay.example", "@ines:#dock"];
    let log = nicks.iter().fold(String::new(), |log, nick| format!("{log}[10:00] <{nick}> x\n[10:00] * @ines nods\n"));
    let shown = import("2024-05-31.log", format!("{log}[10:00] <***> Playback Complete."));
    assert_eq!((shown.0.people.keys().collect::<Vec<_>>(), shown.texts().len()), (vec![&"ines".to_owned()], 16));
}

#[test]
fn codes_for_colours_and_styles_are_removed() {
    for coded in [
        "\x0304,01a\x03, \x02\x1d12\x0f",
        "\x034a\x03, \x030512",
        "\x04ff0000,00ff00a\x04, \x1f\x1e\x11\x1612",
        "\x048/a\x04g, 12",
        "\x1b[1;31ma\x1b[0m, 12",
    ] {
        let shown = import("2024-05-31.log", format!("\x0301[10:00] <\x0304@\x03ines> {coded}"));
        assert_eq!(shown.lines(), ["2024-05-31T10:00:00Z ines: a, 12"], "{coded:?}");
        assert_eq!(shown.skipped(), counts([(CODES, 1)]));
    }
}

#[test]
fn an_old_encoding_must_be_named_and_may_be_mixed_with_utf_8() {
    for (encoding, text) in [
        (encoding_rs::WINDOWS_1252, "Grüße aus dem Café – 5 €"),
        (encoding_rs::WINDOWS_1252, "sì"),
        (encoding_rs::WINDOWS_1251, "Паром отходит в девять часов утра"),
        (encoding_rs::KOI8_U, "Паром отходит в девять часов утра"),
        (encoding_rs::WINDOWS_1250, "Prom odpływa o dziewiątej, proszę się nie spóźnić, bo później już nie będzie"),
        (encoding_rs::SHIFT_JIS, "フェリーは九時に出発します"),
        (encoding_rs::GBK, "渡轮九点出发，请大家不要迟到"),
    ] {
        let log = ["[10:00] <jörg> ".as_bytes(), &encoding.encode(text).0, "\n[10:01] <jörg> 🎉".as_bytes()].concat();
        let files = [("2024-05-31.log", &log[..])];
        let error = import_with(&files, &Options::default()).err().unwrap();
        assert!(error.contains("2024-05-31.log: line 1 is not in UTF-8") && error.contains("--encoding"), "{error}");
        let shown = import_with(&files, &Options { encoding: Some(encoding), ..Options::default() }).unwrap();
        assert_eq!((shown.texts(), shown.0.people.len()), (vec![text.to_owned(), "🎉".to_owned()], 1));
    }
    let options = Options { encoding: Some(encoding(" Latin-2").unwrap()), ..Options::default() };
    let shown =
        import_with(&[("2024-05-31.log", b"[10:00] <a> \xb3\n[10:00] <a> \xc3\xa9 \xe2\x82")], &options).unwrap();
    assert_eq!((shown.texts(), shown.0.notes.len()), (vec!["ł".to_owned(), "é \u{fffd}".to_owned()], 0));
    assert_eq!(shown.skipped(), counts([(REPAIRED, 1)]));
    assert_eq!(import("2024-05-31.log", "[10:00] <a> \x1b$B$O$$\x1b(B").texts(), ["はい"]);
}

/// 0.1.2 guessed Windows-1252 for this log. A later import recognises the lines by these ids.
#[test]
fn a_named_encoding_gives_the_ids_of_the_guessed_one() {
    let log = b"2024-05-31 10:00:00\tJ\xf6rg\tcaf\xe9\n2024-05-31T10:01:00  <Z\xc3\xb6e> s\xec";
    let options = Options { encoding: Some(encoding_rs::WINDOWS_1252), ..Options::default() };
    let shown = import_with(&[("dock.log", log)], &options).unwrap();
    assert_eq!(shown.ids(), ["2024-05-31T10:00:00 1 jörg", "2024-05-31T10:00:00 2 zöe"]);
}

#[test]
fn a_cut_character_and_the_nuls_of_a_crash_need_no_encoding() {
    let first = b"\n[10:00] <ines> the server has cut this line within its last sign: \xc3\xa9 \xe2\x82\n";
    let shown = import("2024-05-31.log", [&[0; 9][..], first, &[0; 9], b"\n[10:01] <ines> two"].concat());
    assert_eq!((shown.texts().len(), shown.skipped()[REPAIRED]), (2, 1));
}

#[test]
fn unmarked_utf_16_and_utf_32_are_never_read() {
    let log = "[10:00] <ines> one\n<ines> two\n";
    let [little, big, _] = saved(log);
    let utf_32: Vec<u8> = format!("\u{feff}{log}").chars().flat_map(|letter| u32::from(letter).to_le_bytes()).collect();
    for bytes in [&little[2..], &big[2..], &utf_32] {
        let wide = ("2024-05-31.log", bytes);
        for refused in [import_with(&[wide], &Options::default()), import_folder(&[wide])] {
            assert!(refused.err().unwrap().contains("2024-05-31.log: the text has NUL bytes"));
        }
        let picture = ("2024-06-02.png", &b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR"[..]);
        let shown = import_folder(&[wide, ("2024-06-01.log", log.as_bytes()), picture]).unwrap();
        assert_eq!((shown.texts().len(), shown.skipped()), (2, counts([(BINARY, 2)])));
        assert!(parse(bytes).is_err());
    }
}

#[test]
fn a_folder_gives_only_the_logs_of_the_channel() {
    let files: [(&str, &[u8]); 7] = [
        ("net/#Dock/2024-06-02.log.gz", &gzip(b"[10:00:00] <ines> two")),
        ("net/#Dock/2024-05-31.log", b"[10:00:00] <ines> one"),
        ("net/#Dock/2024-06-01.log", b"[09:58:00] *** Joins: tomo (~tomo@harbour.example)"),
        ("net/#Dock/2024-06-03.log", b""),
        ("net/#Dock/README", b"Our logs.\n* one file a day\nAsk Ines.\n"),
        ("net/#dock-ops/2024-05-31.log", b"[10:00:00] <ines> secret"),
        ("net/tomo/2024-05-31.log", b"[10:00:00] <ines> private"),
    ];
    for shown in [import_folder(&files).unwrap(), import("logs.zip", zip(&files))] {
        assert_eq!(shown.texts(), ["one", "two"]);
        assert_eq!(shown.skipped().into_values().collect::<Vec<_>>(), [1, 2, 1]);
    }
}

#[test]
fn without_the_name_of_the_channel_a_folder_gives_only_logs_named_by_a_date() {
    let secret = &b"2024-05-31T10:00:00  <ines> secret"[..];
    for name in ["staff.log", "#staff.log", "board/2024-05-31.log", "2024-05-31.board.log"] {
        let refusal = import_folder(&[(name, secret)]).err().unwrap();
        assert!(refusal.contains("no path here names #dock") && refusal.contains(name), "{refusal}");
        let files: [(&str, &[u8]); 2] = [(name, secret), ("2024/06/01.log", b"[10:00] <ines> one")];
        assert_eq!(import_folder(&files).unwrap().texts(), ["one"], "{name}");
        assert_eq!(import(name, secret).texts(), ["secret"], "{name}");
    }
}

#[test]
fn similar_channels_and_private_talks_stay_out_of_a_channel() {
    let with = |own: &str, other: &str| {
        let [own, other] = [own, other].map(|name| format!("{name}/2024-05-31.log"));
        import_folder(&[(&own, b"[10:00] <ines> one"), (&other, b"\n[10:01] <maria> two")]).unwrap()
    };
    for (own, other) in
        [("#dock", "##dock"), ("#dock", "#dock-2"), ("#dock", "#dock.de"), ("#dock", "#42"), ("dock", "dock/maria")]
    {
        assert_eq!(with(own, other).texts(), ["one"], "{other}");
    }
    assert!(with("libera/#dock", "oftc/#dock").0.notes[0].contains("oftc/#dock"));
    assert!(with("net/#dock", "net/maria").0.notes.is_empty());
}

#[test]
fn a_day_with_only_unknown_notices_does_not_stop_the_import() {
    let files: [(&str, &[u8]); 2] =
        [("2024-05-31.log", b"[10:00] <ines> one"), ("2024-06-01.log", b"[10:00] tomo kam herein")];
    assert_eq!(import_with(&files, &Options::default()).unwrap().skipped(), counts([(MALFORMED, 1)]));
    assert!(import_with(&files[1..], &Options::default()).err().unwrap().contains("formats"));
}

#[test]
fn a_line_beyond_the_limit_is_refused() {
    let log = gzip(&vec![b'x'; 1 << 20]).repeat(33);
    assert!(import_with(&[("2024-05-31.log.gz", &log)], &Options::default()).err().unwrap().contains("limit"));
}

/// The file's name, and the formats of its first line, a new day, a message, an action and a join.
const CLIENTS: [[&str; 6]; 9] = [
    [
        "a.log",
        "--- Log opened %a %b %d %T %Y",
        "--- Day changed %a %b %d %Y",
        "%T <@N> X",
        "%T  * N X",
        "%T -!- N [a@b] has joined #a",
    ],
    [
        "a.log",
        "Session Start: %a %b %d %T %Y",
        "Session Time: %a %b %d 00:00:00 %Y",
        "[%T] <N> X",
        "[%T] * N X",
        "[%T] * N (a@b) has joined #a",
    ],
    [
        "a.log",
        "**** BEGIN LOGGING AT %a %b %e %T %Y",
        "",
        "%b %d %T <N>\tX",
        "%b %d %T *\tN X",
        "%b %d %T *\tN (a@b) has joined",
    ],
    ["a.weechatlog", "", "", "%F %T\t+N\tX", "%F %T\t *\tN X", "%F %T\t-->\tN (a@b) has joined #a"],
    ["a.log", "", "", "[%FT%T.000Z] <N> X", "[%FT%T.000Z] * N X", "[%FT%T.000Z] *** N (a@b) joined"],
    ["a.log", "", "", "%FT%T  <N> X", "%FT%T  * N X", "%FT%T  *** N <a@b> has joined #a"],
    [
        "a.log",
        "",
        "",
        "[%A, %B %-d, %Y] [%-I:%M:%S %p] <N>\tX",
        "[%A, %B %-d, %Y] [%-I:%M:%S %p] \t * N X",
        "[%A %d %B %Y] [%T] Join\tN",
    ],
    [
        "a.log",
        "[00:00] --- %a %b %e %Y",
        "[00:00] --- %a %b %e %Y",
        "[%T] <N> X",
        "[%T] Action: N X",
        "[%T] N (a@b) joined #a.",
    ],
    ["a.txt", "", "", "(%F %I:%M:%S %p) N: X", "(%F %I:%M:%S %p) ***N X", "(%F %I:%M:%S %p) N [a@b] entered the room."],
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn a_random_talk_is_read_back_from_each_format(
        [name, first, new_day, message, action, join] in prop::sample::select(&CLIENTS[..]),
        start in 800_000_000..1_700_000_000i64,
        talk in prop::collection::vec(
            (
                prop_oneof![0..60i64, 0..400_000i64],
                0..4u8,
                "[a-zé_][a-z0-9я|^\\[\\]-]{2,8}",
                "[0-9語<*\\[][ -+;-~é語🎉]{0,30}[!-+]",
            ),
            1..20,
        ),
        form in 0..6usize,
    ) {
        let mut time = jiff::Timestamp::from_second(start).unwrap();
        let mut log = format!("{}\n", time.strftime(first));
        let mut expected = Vec::new();
        for (pause, kind, nick, text) in &talk {
            let before = time.strftime("%F").to_string();
            time += jiff::SignedDuration::from_secs(*pause);
            if time.strftime("%F").to_string() != before {
                writeln!(log, "{}", time.strftime(new_day)).unwrap();
            }
            let star = if *kind == 1 { "* " } else { "" };
            let text = if *kind == 1 { format!("says {text}") } else { text.clone() };
            let format = [join, action, message, message][usize::from(*kind)].replace('N', "\0N").replace('X', "\0X");
            let line = time.strftime(&format).to_string();
            writeln!(log, "{}", line.replace("\0N", nick).replace("\0X", &text)).unwrap();
            expected.extend((*kind > 0).then(|| format!("{time} {nick}: {star}{text}")));
        }
        let bytes = match form {
            0 => log.into_bytes(),
            1 => log.replace('\n', "\r").into_bytes(),
            2..5 => saved(&log)[form - 2].clone(),
            _ => gzip(log.as_bytes()),
        };
        let shown = import(name, bytes);
        prop_assert_eq!(shown.lines(), expected);
        prop_assert!(shown.skipped().keys().all(|what| *what == NOTICES), "{:?}", shown.skipped());
    }

    #[test]
    fn any_mixture_of_the_parts_of_lines_is_counted(parts in prop::collection::vec(prop::sample::select(&[
        "[", "]", "(", ")", "<", ">", "*", "***", " ", "\t", "\n", "\n", ":", "10:00", "01/02/24", "May 31", "2024", "é",
        "PM", "--- ", "Day changed ", "\x03", "\x04", "\x1b", ",", "@", "#", "!", "|", "\u{200f}", "٣",
    ][..]), 0..80)) {
        let log = format!("[10:00] <a> first\n{}", parts.concat());
        let counts = parse(log.as_bytes()).unwrap().counts;
        prop_assert_eq!(counts.understood() + counts.blank + counts.malformed, log.lines().count() as u64);
    }
}
