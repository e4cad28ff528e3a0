//! Edits of unposted messages, replies to them, and drafts that name them.

use std::collections::BTreeMap;

use rove_client_core::client::{Action, CallId, Command, Event, ItemChange};
use rove_client_core::messages::drafts::{DraftSubject, SavedDraft};
use rove_client_core::messages::timeline::{ItemId, Source, fold};
use rove_client_core::outbox::{self, Delivery, Draft, LocalId, Outcome};
use rove_client_core::storage::store::{Change, ConversationRow, Loaded, OutboxRow};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::{ConversationUp, Event as LogEvent, Post, Posted, Refused};
use rove_protocol::registry::{ErrorCode, EventKind, StreamType};

use super::shell::{Shell, Up, event, opened};
use super::{ROOM, hello};

const ME: AccountId = AccountId(1);
const WRITER: WriterId = WriterId([1; 16]);
/// The message "hello", which is the first command of each test.
const HELLO: ItemId = ItemId::Post(PostTag([1; 16]));

/// A client, and the rows that it has stored.
struct Device {
    shell: Shell,
    row: ConversationRow,
    outbox: BTreeMap<LocalId, OutboxRow>,
    calls: u8,
}

impl Device {
    fn after_hello(shell: Shell) -> Self {
        let mut device = Self { shell, row: ConversationRow::new(ROOM), outbox: BTreeMap::new(), calls: 0 };
        device.run(hello());
        device
    }

    fn store(&mut self) {
        while !self.shell.writes.is_empty() {
            for change in self.shell.writes.remove(0).iter().cloned() {
                match change {
                    Change::Conversation(row) => self.row = *row,
                    Change::Outbox { conversation, change } => match change {
                        outbox::Change::Put(item) => {
                            self.outbox.insert(item.local, OutboxRow { conversation, item, refused: None });
                        }
                        outbox::Change::Refused(local, code) => {
                            self.outbox.get_mut(&local).unwrap().refused = Some(code);
                        }
                        outbox::Change::Cancel(local) | outbox::Change::Remove(local) => _ = self.outbox.remove(&local),
                    },
                    _ => {}
                }
            }
            self.shell.handle(Event::Stored(Ok(())));
        }
    }

    fn run(&mut self, command: Command) {
        self.calls += 1;
        self.shell.command(self.calls.into(), Command::Tagged(PostTag([self.calls; 16]), Box::new(command)));
        self.store();
        self.shell.done(self.calls.into()).unwrap().unwrap();
    }

    fn change(&mut self, change: fn(Draft) -> ItemChange, text: &str) {
        self.run(Command::Change(ROOM, HELLO, change(Draft::text(EventKind::Message, Seq(0), text))));
    }

    fn restart(&mut self) {
        let last = self.outbox.values().filter_map(|row| row.item.number).max();
        let loaded = Loaded {
            conversations: vec![self.row.clone()],
            outbox: self.outbox.values().cloned().collect(),
            numbers: Vec::from_iter(last.map(|last| (ROOM, WRITER, last))),
            last_local: self.calls.into(),
            ..Loaded::default()
        };
        self.shell = Shell::with(&["a"], loaded);
    }

    fn connect(&mut self) {
        self.shell.command(0, Command::Start);
        self.shell.command(0, Command::Open(ROOM));
        self.shell.welcome(&[]);
        self.shell.open_stream(&opened(0));
        self.store();
    }

    fn posts(&self) -> impl Iterator<Item = &Post> {
        self.shell.up.iter().filter_map(|(_, frame)| match frame {
            Up::Conversation(ConversationUp::Post(post)) => Some(post),
            _ => None,
        })
    }

    fn sent(&self) -> Vec<(EventKind, u64, &str)> {
        assert!(
            self.posts().all(|post| post.extensions.iter().all(|one| one.id < 1_000)),
            "a stored extension is sent"
        );
        self.posts().map(|post| (post.kind, post.refers_to.0, std::str::from_utf8(&post.body).unwrap())).collect()
    }

    fn shown(&self) -> Vec<(String, Delivery)> {
        let pending = &self.shell.client.conversation(ROOM).unwrap().outbox.pending();
        let items = fold(&Source { me: ME, events: &[], references: &[], unavailable: &[], pending });
        items.iter().map(|item| (item.text().unwrap().to_owned(), item.delivery)).collect()
    }

    fn acknowledge(&mut self) {
        let posted = Posted { post_no: PostNo(1), seq: Seq(1), message_id: MessageId(1), time_ms: 1 };
        self.shell.down(StreamType::Conversation, &posted);
        self.store();
    }

    fn append(&mut self) {
        let extensions = Extensions::with_tag(Some(PostTag([1; 16])));
        let own = LogEvent { author: ME, device: DeviceId(1), writer: WRITER, extensions, ..event(1, 5) };
        self.shell.down(StreamType::Conversation, &own);
        self.store();
    }

    fn refuse(&mut self, number: u64) {
        let post_no = PostNo(number);
        let code = ErrorCode::Forbidden;
        let refused = Refused { post_no, code, consumed: true, expected: post_no.next(), retry_after_ms: 0 };
        self.shell.down(StreamType::Conversation, &refused);
        self.store();
    }

    fn outcome(&self, number: u64) -> Option<Outcome> {
        self.shell.actions.iter().find_map(|action| match action {
            Action::Ended { call, outcome } if *call == CallId(number) => outcome.clone().ok(),
            _ => None,
        })
    }
}

/// Returns a device that has edited and answered a message without an answer of the server.
fn unanswered() -> Device {
    let mut device = Device::after_hello(Shell::in_room(&[]).0);
    device.change(ItemChange::Edit, "hello!");
    device.change(ItemChange::Reply, "anybody?");
    device
}

#[test]
fn an_edit_and_a_reply_follow_a_message_that_may_have_arrived() {
    for (restarts, is_acknowledged) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut device = unanswered();
        if restarts {
            device.restart();
            device.connect();
        }
        if is_acknowledged {
            device.acknowledge();
        }
        assert_eq!(device.shown()[0].0, "hello!");
        assert_eq!(device.sent(), [(EventKind::Message, 0, "hello")]);
        device.append();
        assert_eq!(device.sent()[1..], [(EventKind::Edit, 1, "hello!"), (EventKind::Message, 1, "anybody?")]);
    }
}

#[test]
fn an_unsent_message_of_an_earlier_run_leaves_with_its_last_text() {
    let mut device = Device::after_hello(Shell::new(&["a"]));
    device.restart();
    device.change(ItemChange::Edit, "second");
    device.change(ItemChange::Edit, "third");
    device.connect();
    device.acknowledge();
    device.append();
    assert_eq!(device.sent(), [(EventKind::Message, 0, "third")]);
    assert_eq!(device.outbox, BTreeMap::new());
    assert!(matches!(device.outcome(3), Some(Outcome::Posted { .. })));
}

#[test]
fn a_refused_message_keeps_the_text_of_its_edit() {
    let mut device = unanswered();
    device.refuse(1);
    assert_eq!(device.sent()[1..], [(EventKind::Message, 0, "anybody?")]);
    assert_eq!(device.outcome(2), Some(Outcome::Refused(ErrorCode::Forbidden)));
    device.restart();
    assert_eq!(device.shown()[0], ("hello!".to_owned(), Delivery::Refused(ErrorCode::Forbidden)));
    device.change(ItemChange::Edit, "please");
    device.run(Command::Change(ROOM, HELLO, ItemChange::Retry));
    assert_eq!(device.shown()[1..], [("please".to_owned(), Delivery::Queued)]);
}

#[test]
fn a_cancelled_message_takes_its_edit_along() {
    let mut device = unanswered();
    device.run(Command::Cancel(ROOM, HELLO));
    device.refuse(1);
    assert_eq!(device.sent()[1..], [(EventKind::Message, 0, "anybody?")]);
    assert_eq!((device.outcome(2), device.outbox.len()), (Some(Outcome::Refused(ErrorCode::Cancelled)), 1));
}

#[test]
fn a_refused_edit_keeps_its_text_until_it_is_dismissed() {
    let mut device = unanswered();
    device.acknowledge();
    device.append();
    device.refuse(2);
    device.restart();
    let [edit] = device.shell.client.refused_edits(ROOM).try_into().unwrap();
    assert_eq!((edit.seq, edit.text.as_str()), (Some(Seq(1)), "hello!"));
    device.run(Command::Cancel(ROOM, edit.id));
    assert_eq!(device.shell.client.refused_edits(ROOM), []);
}

#[test]
fn a_draft_finds_its_message_after_a_restart() {
    let mut device = Device::after_hello(Shell::in_room(&[]).0);
    let mut draft = SavedDraft::new(None);
    draft.reply = Some(DraftSubject::new(HELLO, None));
    device.run(Command::UpdateDraft(ROOM, Box::new((draft, None))));
    device.run(Command::SaveDraft(ROOM, "the released call".to_owned()));
    device.append();
    device.restart();
    let [draft] = device.shell.client.drafts(ROOM).try_into().unwrap();
    assert_eq!((draft.text.as_str(), draft.reply.unwrap().seq), ("the released call", Some(Seq(1))));
    assert_eq!(device.shell.client.posted_seq(ROOM, HELLO).unwrap(), Seq(1));
}
