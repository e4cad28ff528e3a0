//! Custom data, user ids, signals and the policy.
#![allow(clippy::wildcard_imports, clippy::unwrap_used, reason = "the tests use many messages, and may panic")]

use rove_protocol::extension::Extensions;
use rove_protocol::frame::{RawFrame, datagram_frames};
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::*;
use rove_protocol::registry::{PostExtension, Setting};

use crate::common::carriers::{CARRIERS, reencode};
use crate::common::messages::*;

fn raw(frame: Vec<u8>) -> RawFrame {
    datagram_frames(frame.into()).unwrap().remove(0)
}

fn json_of(bytes: usize) -> String {
    format!("\"{}\"", "x".repeat(bytes - 2))
}

fn signal(data_type: &str, json: &str) -> Vec<u8> {
    Signal::new(CONVERSATION, AccountId(u64::MAX), data_type.into(), json.into()).to_frame()
}

/// Returns whether a reader finds the data in a message, in a signal, and in a group.
fn is_read(data_type: &str, json: &str) -> [bool; 3] {
    [
        Extensions::default().with_data(Some(&CustomData::new(data_type.into(), json.into()))).data().is_some(),
        DatagramDown::decode(raw(signal(data_type, json))).unwrap().is_some(),
        Settings { fields: vec![Setting::Data.to_text(json)].into() }.data().is_some(),
    ]
}

#[test]
fn rove_15_1_1_invalid_data_counts_as_absent() {
    let nested = |levels| "[".repeat(levels) + &"]".repeat(levels);
    for json in ["null", "9.9e307", "1e-999", " -1.5e3\n", r#"{"a":[true,"\ud83d\ude95"]}"#, &nested(32), &json_of(512)]
    {
        assert_eq!(is_read("t", json), [true; 3], "{json}");
    }
    let hidden = format!(r#"{{"a":{},"a":1}}"#, nested(32));
    for json in [
        "",
        "{",
        "1 2",
        "NaN",
        "1e308",
        "1e99999999999999999999",
        "{a:1}",
        r#""\ud83d""#,
        "\"\n\"",
        &nested(33),
        &hidden,
    ] {
        assert_eq!(is_read("t", json), [false; 3], "{json}");
    }
    for data_type in ["", "a\u{1b}", &"t".repeat(65)] {
        assert_eq!(is_read(data_type, "1")[..2], [false; 2], "{data_type}");
    }
    for bytes in [513, 1_000, 1_001, 4_096, 4_097] {
        assert_eq!(is_read("t", &json_of(bytes)), [bytes <= 4_096, bytes <= 1_000, false]);
    }
    assert_eq!(Extensions::default().with(PostExtension::Data.0, vec![1, b't', 1, 0xff].into()).data(), None);
}

/// All releases must agree on these texts, which a parsed value cannot tell apart.
#[test]
fn rove_15_1_1_the_limits_apply_to_the_text_as_it_is_written() {
    let digits = |count: usize| "9".repeat(count);
    let brackets = format!(r#""\"{}1e999""#, "[".repeat(33));
    let siblings = format!("[{}[]]", "[],".repeat(40));
    for json in
        [&digits(308), "[-1E+307 ,1e0000000000000000000000307]", "1e-99999999999999999999", &brackets, &siblings]
    {
        assert_eq!(is_read("t", json), [true; 3], "{json}");
    }
    let small = digits(309) + "e-9";
    for json in [&small, "0e308", "0.01e308", "-10e307", r#"{"a":1e308,"a":1}"#, r#"{"\udc00":1}"#, "\u{feff}1"] {
        assert_eq!(is_read("t", json), [false; 3], "{json}");
    }
}

/// Tries every text that differs from a valid one in one or two neighbouring characters.
#[test]
fn the_check_of_json_agrees_with_a_parser() {
    let valid = r#"{"a\u00e9\ud83d\ude95\n": [-0.5E+1 ,  10, true,false,null,{ },[ ]],"":"\\"}"#;
    let pieces: Vec<&str> = "{}[]\",:\\/ \t\u{c}+-.01eudé".split("").collect();
    for (at, removed) in (0..valid.len()).flat_map(|at| [(at, 0), (at, 1), (at, 2), (at, valid.len())]) {
        for (first, second) in pieces.iter().flat_map(|first| pieces.iter().map(move |second| (first, second))) {
            let json = [&valid[..at], first, second, valid.get(at + removed..).unwrap_or_default()].concat();
            let is_parsed = serde_json::from_str::<serde_json::Value>(&json).is_ok();
            assert_eq!(Field::of_data(Some(&json)).is_ok(), is_parsed, "{json}");
        }
    }
}

#[test]
fn rove_15_2_2_data_is_erased_with_its_text() {
    let data = CustomData::new("t".into(), "1".into());
    let event = Event { extensions: Extensions::default().with_data(Some(&data)), ..event(2) };
    for rest in [event.erased(), event.replaced(&|_| true)] {
        assert!(!rest.unwrap().extensions.has(PostExtension::Data));
    }
}

#[test]
fn rove_15_4_1_the_longest_profiles_fit_into_a_frame() {
    let status = Some(Status { text: "x".repeat(limits::TITLE), until_ms: u64::MAX });
    let handle = "x".repeat(limits::HANDLE);
    let name = "x".repeat(limits::TITLE);
    let extras = ProfileExtras { is_bot: true, avatar: Some(AvatarId([1; 8])) };
    let one =
        (Profile { account: AccountId(u64::MAX), handle, name, status }, extras, Some("x".repeat(limits::USER_ID)));
    for (count, id) in [(limits::PROFILES_WITH_IDS, one.2.clone()), (limits::PROFILES_PER_REQUEST, None)] {
        let body = Profiles::with_user_ids(vec![one.clone(); count]).encode_body().into();
        let response = Response { body, ..response(u64::MAX) };
        assert!(response.to_frame().len() <= limits::FRAME);
        assert_eq!(Profiles::decode_body(response.body).unwrap().into_user_ids().next().unwrap().2, id);
    }
}

#[test]
fn rove_15_5_1_a_policy_has_only_what_differs_from_the_default() {
    let frame = |policy| raw(welcome().to_frame_with_policy(None, FileLimits::default(), policy)).body;
    let read = |value: &[u8]| Policy::of_welcome([&welcome().encode_body(), value].concat().into());
    assert_eq!(frame(Policy::default()), welcome().encode_body());
    // Absent, cut short, and only an unknown switch.
    assert_eq!([read(&[]), read(&[8, 1, 0x80]), read(&[8, 2, 0x80, 0x40])], [Policy::default(); 3]);
    for bit in 0..10 {
        let it = if bit < 7 { read(&[8, 1, 1 << bit]) } else { read(&[8, 2, 0x80, 1 << (bit - 7)]) };
        let defaults = [
            it.create_conversations,
            it.find_accounts,
            it.edit_profile,
            it.leave,
            it.delete_account,
            it.block_bots,
            it.encryption,
            !it.signals,
            !it.cross_backends,
            !it.browse,
        ];
        assert_eq!(defaults, std::array::from_fn::<_, 10, _>(|other| other != bit));
        assert_eq!(Policy::of_welcome(frame(it)), it);
    }
}

#[test]
fn the_longest_signal_fits_a_datagram_and_streams_skip_it() {
    let bytes = signal(&"t".repeat(limits::DATA_TYPE), &json_of(limits::SIGNAL));
    assert!(bytes.len() <= limits::DATAGRAM);
    let frame = raw(bytes.clone());
    assert!(frame.frame_type.0.is_multiple_of(2));
    for carrier in 0..CARRIERS {
        let is_datagram = carrier >= 8;
        assert_eq!(reencode(carrier, frame.clone()), Ok(is_datagram.then(|| bytes.clone())));
    }
}

#[test]
fn a_signal_that_does_not_decode_is_skipped() {
    let mut frame = raw(signal("t", "1"));
    frame.body.truncate(3);
    assert!((0..CARRIERS).all(|carrier| reencode(carrier, frame.clone()) == Ok(None)));
}
