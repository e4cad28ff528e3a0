//! Tests of the engine, with a host that has a store in memory and no connections. The tests of the
//! npm package use real servers.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use proptest::prelude::*;
use rove_client_core::storage::store::{Change, ConversationRow};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind};
use rove_protocol::wire::List;

use crate::Engine;
use crate::engine::MAX_CALLS;
use crate::feeds::MAX_HELD;
use crate::io::{Io, Slot};
use crate::store;
use crate::value::{Value, add, list, record};

pub(crate) const ME: AccountId = AccountId(1);
pub(crate) const ROOM: ConversationId = ConversationId([7; 16]);
const SIGNED_IN: &str = r#"{"account":1,"device":2,"access_token":"ACCESS","refresh_token":"REFRESH",
    "device_secret":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"}"#;

/// The rows, each with its mark as a secret.
pub(crate) type Disk = BTreeMap<Vec<u8>, (Bytes, bool)>;

#[derive(Default)]
pub(crate) struct Host {
    engine: Engine,
    pub(crate) disk: Disk,
    /// Whether each write was durable.
    pub(crate) writes: Vec<bool>,
    pub(crate) is_disk_full: bool,
    /// True if HTTP requests get no answer, and no time passes.
    stops_at_request: bool,
    answers: BTreeMap<u64, Value>,
    last_call: u64,
    steps: u8,
    passed_ms: u64,
    /// The URL and the timeout of each HTTP request.
    requests: Vec<(String, u64)>,
    /// The failures of the next HTTP requests: a status, or none for a request that hangs.
    failures: VecDeque<Option<u64>>,
}

impl Host {
    pub(crate) fn new(disk: Disk) -> Self {
        let mut host = Self { disk, ..Self::default() };
        host.step(record! { "type": "start", "carriers": list(["websocket"]) });
        host
    }

    /// Returns a host whose tab "a" has logged in, and whose store has a conversation.
    fn logged_in() -> Self {
        let mut host = Self::new(Disk::new());
        host.call("a", "logIn", credentials()).unwrap();
        host.write(vec![Change::Conversation(Box::new(ConversationRow::new(ROOM)))]);
        host.next_engine()
    }

    /// Starts another engine on the same store, without an orderly end of this one.
    fn next_engine(self) -> Self {
        let mut host = Self::new(self.disk);
        host.call("a", "attach", record! { "device": "2" }).unwrap();
        host
    }

    fn step(&mut self, input: Value) {
        let mut inputs = VecDeque::from([input]);
        while let Some(Value::Record(mut fields)) = inputs.pop_front() {
            self.steps = self.steps.wrapping_add(1);
            add(&mut fields, "clockMs", 1 + self.passed_ms);
            add(&mut fields, "wallMs", 1_u64);
            add(&mut fields, "random", Bytes::from(vec![self.steps; 32]));
            let mut input = Vec::new();
            Value::Record(fields).encode(&mut input);
            let Some(Value::List(actions)) = Value::decode(self.engine.step(input).into()) else { panic!("no list") };
            inputs.extend(actions.iter().filter_map(|action| self.carry_out(action)));
        }
    }

    fn carry_out(&mut self, action: &Value) -> Option<Value> {
        let id: u64 = action.field("id").to()?;
        let key = |of: &Value, name| of.get::<Bytes>(name).unwrap().to_vec();
        if action.field("type").to() == Some("http") {
            let silence_ms = action.get("silenceMs").unwrap();
            self.requests.push((action.get("url").unwrap(), silence_ms));
            if self.stops_at_request {
                return None;
            }
            match self.failures.pop_front() {
                Some(Some(status)) => {
                    let body = if status == 503 { unavailable() } else { "<html>".to_owned() };
                    let value = record! { "status": status, "body": Bytes::from(body) };
                    return Some(record! { "type": "done", "id": id, "value": value });
                }
                Some(None) => {
                    self.passed_ms += silence_ms;
                    return Some(record! { "type": "done", "id": id, "error": "nothing has arrived" });
                }
                None => {}
            }
        }
        let value = match action.get("type").unwrap() {
            "answer" => return self.answers.insert(id, action.clone()).map(|_| panic!("two answers")),
            "http" if action.get::<&str>("url").unwrap().ends_with("log-out") => {
                record! { "status": 204_u64, "body": Bytes::new() }
            }
            "http" => record! { "status": 200_u64, "body": Bytes::from(SIGNED_IN) },
            "write" if self.is_disk_full => return Some(record! { "type": "done", "id": id, "error": "full" }),
            "write" => {
                self.writes.push(action.flag("durable"));
                for change in action.get::<&[Value]>("changes").unwrap() {
                    if change.field("type").to() == Some("put") {
                        self.disk.insert(key(change, "key"), (change.get("value").unwrap(), change.flag("secret")));
                    } else {
                        let range = key(change, "from")..key(change, "to");
                        assert!(!range.is_empty());
                        self.disk.retain(|key, _| !range.contains(key));
                    }
                }
                Value::Nothing
            }
            _ => {
                let mut rows: Vec<_> = self.disk.range(key(action, "from")..key(action, "to")).collect();
                if action.flag("reverse") {
                    rows.reverse();
                }
                rows.truncate(action.get("limit").unwrap());
                list(rows.into_iter().map(|(key, (value, _))| list([Bytes::from(key.clone()), value.clone()])))
            }
        };
        Some(record! { "type": "done", "id": id, "value": value })
    }

    /// Runs a function of the store to its end.
    pub(crate) fn run<T: 'static>(&mut self, work: impl AsyncFnOnce(&Io) -> T + 'static) -> T {
        let io = self.engine.io.clone();
        let slot = Slot::default();
        let result = slot.clone();
        self.engine.io.spawn(async move { _ = result.replace(Some(work(&io).await)) });
        self.step(record! { "type": "woke" });
        slot.take().unwrap()
    }

    pub(crate) fn write(&mut self, changes: Vec<Change>) {
        self.run(async move |io| store::write(io, &changes).await).unwrap();
    }

    fn begin(&mut self, tab: &'static str, name: &'static str, args: Value) -> u64 {
        self.last_call += 1;
        self.step(record! { "type": "call", "id": self.last_call, "tab": tab, "name": name, "args": args });
        self.last_call
    }

    /// Returns the value of a call or the kind of its error, if it has an answer.
    fn answer(&self, call: u64) -> Option<Result<Value, String>> {
        let answer = self.answers.get(&call)?;
        Some(answer.field("failure").field("kind").to().map_or_else(|| Ok(answer.field("value").clone()), Err))
    }

    fn call(&mut self, tab: &'static str, name: &'static str, args: Value) -> Result<Value, String> {
        let call = self.begin(tab, name, args);
        self.answer(call).unwrap()
    }

    fn send(&mut self, text: &'static str, tag: u8, again: bool) -> Result<Value, String> {
        let tag = Bytes::from(vec![tag; 16]);
        self.call("a", "send", record! { "conversation": ROOM, "text": text, "tag": tag, "again": again })
    }

    fn texts(&mut self) -> Vec<String> {
        let items = self.call("a", "items", record! { "conversation": ROOM, "last": 9_u64 }).unwrap();
        items.to::<&[Value]>().unwrap().iter().map(|item| item.get("text").unwrap()).collect()
    }
}

fn credentials() -> Value {
    record! { "server": "https://chat.example", "handle": "alice", "password": "correct horse" }
}

fn unavailable() -> String {
    let number = ErrorCode::Unavailable.0;
    format!(r#"{{"error":{{"code":"Unavailable","number":{number},"message":"","retry_after_ms":0}}}}"#)
}

fn error<T>(kind: &str) -> Result<T, String> {
    Err(kind.to_owned())
}

pub(crate) fn event(seq: u64, kind: EventKind, refers_to: u64, text: &str) -> Event {
    Event {
        seq: Seq(seq),
        message_id: MessageId(seq * 10),
        time_ms: 0,
        kind,
        author: AccountId(2),
        device: DeviceId(1),
        writer: WriterId([1; 16]),
        post_no: PostNo(seq),
        refers_to: Seq(refers_to),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: List::default(),
        body: Bytes::from(text.to_owned()),
        extensions: Extensions::default(),
    }
}

pub(crate) fn stored(conversation: ConversationId, event: &Event) -> Change {
    Change::Event { conversation, seq: event.seq, refers_to: event.refers_to, encoded: event.encode_body().into() }
}

#[test]
fn only_the_row_with_the_tokens_is_marked_as_secret() {
    let host = Host::logged_in();
    assert!(host.disk.values().any(|(_, is_secret)| *is_secret));
    for (value, is_secret) in host.disk.values() {
        assert_eq!(value.windows(7).any(|part| part == b"REFRESH"), *is_secret);
    }
}

#[test]
fn a_log_in_goes_on_to_another_node() {
    // Each request as its node, and whether it has the full timeout.
    let cases: [(&[Option<u64>], &[_]); 3] = [
        (&[None], &[('a', false), ('b', true)]),
        (&[Some(503)], &[('a', false), ('b', false)]),
        (&[None, Some(502)], &[('a', false), ('b', true), ('a', true)]),
    ];
    for (failures, expected) in cases {
        let mut host = Host::new(Disk::new());
        host.failures.extend(failures);
        let call = host.begin("a", "logIn", record! { "server": "rove://a,b", "handle": "alice", "password": "horse" });
        host.passed_ms += 1_000;
        host.step(record! { "type": "woke" });
        assert!(matches!(host.answer(call), Some(Ok(_))), "{:?}", host.requests);
        let node = |url: &str| url.chars().nth("https://".len()).unwrap();
        let requests: Vec<_> = host.requests.iter().map(|(url, wait_ms)| (node(url), *wait_ms >= 30_000)).collect();
        assert_eq!(requests, expected);
    }
}

#[test]
fn a_send_is_answered_after_a_durable_write() {
    let mut host = Host::logged_in();
    host.send("kept", 1, false).unwrap();
    assert_eq!(host.writes, [true]);
    host.is_disk_full = true;
    assert_eq!(host.send("lost", 2, false), error("storeFailed"));
    assert_eq!(host.next_engine().texts(), ["kept"]);
}

#[test]
fn a_repeated_send_is_queued_once() {
    let mut host = Host::logged_in();
    let item = host.send("stored", 1, false).unwrap();
    let mut host = host.next_engine();
    assert_eq!(host.send("stored", 1, true), Ok(item));
    host.send("not stored", 2, true).unwrap();
    assert_eq!(host.texts(), ["stored", "not stored"]);
}

#[test]
fn a_repeated_send_is_found_in_the_log() {
    let mut host = Host::logged_in();
    let tagged = |seq, tag, author| Event {
        author,
        extensions: Extensions::with_tag(Some(PostTag([tag; 16]))),
        ..event(seq, EventKind::Message, 0, "posted")
    };
    host.write(vec![stored(ROOM, &tagged(1, 1, ME)), stored(ROOM, &tagged(2, 2, AccountId(2)))]);
    let mut host = host.next_engine();
    let item = host.send("posted", 1, true).unwrap();
    assert!(host.writes.is_empty());
    assert_eq!(host.call("a", "posted", record! { "conversation": ROOM, "item": item }), Ok(Seq(1).into()));
    // Any member can copy a tag.
    host.send("new", 2, true).unwrap();
    assert_eq!(host.writes, [true]);
}

#[test]
fn a_tab_of_an_earlier_engine_attaches_again() {
    let mut host = Host::logged_in();
    assert_eq!(host.call("b", "blocked", record! { "again": false }), error("interrupted"));
    assert_eq!(host.call("b", "attach", record! { "device": "3" }), error("loggedOut"));
    assert_eq!(host.call("b", "blocked", Value::Nothing), error("loggedOut"));
}

#[test]
fn a_feed_waits_for_changes_until_its_tab_goes() {
    let mut host = Host::logged_in();
    let next = || record! { "handle": 1_u64, "shows": "summary", "conversation": ROOM };
    host.call("b", "attach", Value::Nothing).unwrap();
    host.call("b", "next", next()).unwrap();
    let waiting = host.begin("b", "next", next());
    assert_eq!(host.answer(waiting), None);
    host.send("news", 1, false).unwrap();
    assert!(matches!(host.answer(waiting), Some(Ok(_))));

    let waiting = [host.begin("b", "next", next()), host.begin("b", "synced", Value::Nothing)];
    host.step(record! { "type": "release", "tab": "b" });
    assert_eq!(waiting.map(|call| host.answer(call)), [Some(error("closed")), Some(error("closed"))]);
}

#[test]
fn closing_interrupts_the_calls_of_other_tabs() {
    let mut host = Host::logged_in();
    let state = || record! { "handle": 1_u64, "shows": "state" };
    host.call("a", "next", state()).unwrap();
    let waiting = host.begin("a", "next", state());
    host.step(record! { "type": "close", "id": 99_u64 });
    assert_eq!((host.answer(waiting), host.answer(99)), (Some(error("interrupted")), Some(Ok(Value::Nothing))));
}

#[test]
fn after_a_log_out_no_tab_touches_the_store() {
    let mut host = Host::logged_in();
    host.call("b", "attach", Value::Nothing).unwrap();
    assert_eq!(host.call("c", "logIn", credentials()), error("invalidInput"));
    assert_eq!(host.call("a", "logOut", Value::Nothing), Ok(true.into()));
    assert_eq!(host.call("b", "saveDraft", record! { "conversation": ROOM, "text": "late" }), error("closed"));
    assert_eq!(host.disk, Disk::new());

    host.call("c", "logIn", credentials()).unwrap();
    let disk = host.disk.clone();
    host.call("b", "logOut", Value::Nothing).unwrap();
    assert_eq!(host.disk, disk);
}

#[test]
fn the_next_engine_completes_an_interrupted_logout() {
    let mut host = Host::logged_in();
    host.stops_at_request = true;
    let logout = host.begin("a", "logOut", Value::Nothing);
    assert_eq!((host.answer(logout), host.requests.len()), (None, 1));

    let mut host = Host::new(host.disk);
    assert_eq!(host.call("a", "attach", Value::Nothing), error("loggedOut"));
    assert_eq!(host.disk, Disk::new());
    assert!(host.requests.iter().any(|(url, _)| url.ends_with("/v1/finish-log-out")));
}

#[test]
fn handles_and_waiting_calls_are_limited() {
    let mut host = Host::logged_in();
    let held = (0..=MAX_HELD).map(|handle| host.call("a", "hold", record! { "handle": handle, "conversation": ROOM }));
    assert_eq!(held.filter(Result::is_err).count(), 1);
    for _ in 0..MAX_CALLS {
        host.engine.io.spawn(std::future::pending());
    }
    host.step(record! { "type": "woke" });
    assert_eq!(host.call("a", "blocked", Value::Nothing), error("refused"));
}

#[test]
fn invalid_arguments_are_reported() {
    let mut host = Host::logged_in();
    assert_eq!(host.send("", 1, false), error("invalidInput"));
    for (name, args) in [
        ("unheard of", record! { "conversation": ROOM }),
        ("conversation", record! { "conversation": "7" }),
        ("message", record! { "conversation": ROOM, "position": 0_u64 }),
        ("setFlag", record! { "conversation": ROOM, "flag": "purple" }),
        ("next", record! { "handle": 1_u64, "shows": "presence", "accounts": list([true]) }),
    ] {
        assert_eq!(host.call("a", name, args), error("invalidInput"), "{name}");
    }
}

#[test]
fn deep_or_cut_inputs_are_ignored() {
    let mut engine = Host::logged_in().engine;
    for input in [vec![], [5, 1].repeat(100_000), vec![3, 200], vec![5, 0xff, 0xff, 0xff, 0x7f], vec![3, 1, 0xff]] {
        assert_eq!(engine.step(input), [5, 0]);
    }
}

/// Returns the names of the calls in the TypeScript.
fn calls() -> Vec<&'static str> {
    let sources = [include_str!("../../src/client.ts"), include_str!("../../src/conversation.ts")];
    let names = sources.into_iter().flat_map(|source| source.split("(\"").skip(1));
    names.filter_map(|rest| rest.split('"').next()).filter(|name| !name.is_empty() && !name.contains(' ')).collect()
}

fn any_argument() -> impl Strategy<Value = Value> {
    prop_oneof![
        prop::sample::select(vec![0, 1, 2, 1 << 32, (1 << 53) - 1]).prop_map(Value::Number),
        prop::sample::select(vec!["", "1", "e0", "e1", "e18446744073709551615", "timeline", "thread", "all", "@é"])
            .prop_map(Value::from),
        Just(list(["1"])),
    ]
}

proptest! {
    #[test]
    fn no_call_panics(
        calls in prop::collection::vec(
            (
                prop::sample::select([calls(), vec!["next", "older", "newer", "release"]].concat()),
                prop::collection::vec(any_argument(), 11),
            ),
            1..30,
        )
    ) {
        let mut host = Host::logged_in();
        let names = ["handle", "item", "text", "position", "items", "last", "count", "shows", "root", "timeMs", "limit"];
        for (tag, (name, values)) in (0..).zip(calls) {
            let mut args = vec!["conversation".into(), ROOM.into(), "tag".into(), Bytes::from(vec![tag; 16]).into()];
            names.into_iter().zip(values).for_each(|(name, value)| add(&mut args, name, value));
            let call = host.begin("a", name, Value::Record(args));
            let message = host.answers.get(&call).and_then(|answer| answer.field("failure").field("message").to());
            prop_assert!(!message.is_some_and(|message: &str| message.starts_with("there is no call")), "{name}");
        }
    }
}

#[test]
#[cfg(not(feature = "encryption"))]
fn the_small_engine_refuses_keys_and_the_calls_that_need_them() {
    let mut host = Host::logged_in();
    assert_eq!(host.call("a", "enableEncryption", Value::Nothing), Err("needsEncryption".to_owned()));

    host.write(vec![Change::Keys { rows: vec![("name".into(), Some("key".into()))], is_durable: true }]);
    let mut host = Host::new(host.disk);
    assert_eq!(host.call("", "shell.hasKeys", Value::Nothing), Ok(Value::Boolean(true)));
    assert_eq!(host.call("a", "attach", Value::Nothing), Err("storeFailed".to_owned()));
}
