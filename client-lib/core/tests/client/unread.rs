//! The numbers of a device that has only a part of the log.

use proptest::prelude::*;
use rove_client_core::client::Command;
use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::sync::Held;
use rove_client_core::storage::store::{ConversationRow, Loaded};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, PostNo, Seq};
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Event, InboxLine, LineDetails, Page, Unread, UnreadMention};
use rove_protocol::registry::{ContentType, EventKind, PostExtension, Role, StreamType};

use super::consent::group;
use super::shell::{Shell, event, opened};
use super::{BOB, ROOM};

const ME: AccountId = AccountId(1);
const HEAD: u64 = 40;

#[derive(Debug, Clone, Copy)]
enum Step {
    /// The stream brings the next event.
    Newer,
    /// The app asks twice at once for older events: for this number, and for one more.
    Older(u32),
    /// Another device reads this many events.
    Read(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step =
        prop_oneof![3 => Just(Step::Newer), 1 => (1..4u32).prop_map(Step::Older), 1 => (0..9u64).prop_map(Step::Read)];
    prop::collection::vec(step, 1..40)
}

/// Returns a log as the server has it. Events refer to the one before.
fn logs() -> impl Strategy<Value = Vec<Event>> {
    let other = prop::sample::select(vec![EventKind::Edit, EventKind::Deletion, EventKind::Reaction]);
    let account = || prop::sample::select(vec![ME, BOB]);
    let one = (prop_oneof![Just(EventKind::Message), other], account(), account(), 0..6u64);
    prop::collection::vec(one, usize::try_from(HEAD).unwrap()).prop_map(|all| {
        let mut log: Vec<Event> = Vec::new();
        for (seq, (kind, author, account, extra)) in (1..).zip(all) {
            if let Some(last) = log.last_mut()
                && kind == EventKind::Deletion
            {
                *last = last.erased().unwrap_or_else(|| last.clone());
            }
            let mentions = vec![AccountRef { account }].into();
            let thread = (kind == EventKind::Message && (1..seq.min(3)).contains(&extra)).then_some(Seq(extra));
            let extensions = Extensions::default().with_thread(thread).with_flag(PostExtension::Everyone, extra == 0);
            log.push(Event {
                kind,
                author,
                mentions,
                extensions,
                refers_to: Seq(seq - 1),
                post_no: PostNo(0),
                ..event(seq, 1)
            });
        }
        log
    })
}

/// Counts for an account that follows both threads, and never marks them as read.
fn recount(log: &[Event], read: u64) -> Unread {
    let has_text = |one: &&Event| one.kind == EventKind::Message && one.content_type != ContentType::Erased;
    let theirs = log.iter().filter(has_text).filter(|one| one.author != ME);
    let unread = theirs.clone().filter(|one| one.seq.0 > read && one.extensions.thread().is_none());
    let naming = unread.clone().filter(|event| event.mentions.iter().any(|one| one.account == ME));
    let everyone = unread.clone().filter(|one| one.extensions.has(PostExtension::Everyone));
    let threads = (1..3).filter_map(|root| theirs.clone().find(|one| one.extensions.thread() == Some(Seq(root))));
    let mention =
        |one: &Event| UnreadMention { seq: one.seq, thread: one.extensions.thread().unwrap_or_default(), author: BOB };
    let mut mentions: Vec<_> =
        naming.chain(everyone.rev().take(limits::UNREAD_EVERYONE)).chain(threads).map(mention).collect();
    mentions.sort_by_key(|one| one.seq);
    mentions.dedup();
    Unread { messages: unread.count() as u64, mentions: mentions.into() }
}

/// Returns a client whose stream begins after `start`.
fn device(start: Seq) -> Shell {
    let held = Held { floor: start, cursor: start, head: start, ..Held::default() };
    let conversations = vec![ConversationRow { held, ..ConversationRow::new(ROOM) }];
    let mut shell = Shell::with(&["a"], Loaded { conversations, ..Loaded::default() });
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    shell.welcome(&[]);
    shell.open_stream(&opened(HEAD));
    shell
}

fn play(shell: &mut Shell, log: &[Event], step: Step) {
    let ConversationRow { held, read, .. } = shell.client.conversation(ROOM).unwrap().row;
    let events = |first, last| log.iter().filter(move |event| (first..=last).contains(&event.seq));
    match step {
        Step::Newer => {
            events(held.cursor.next(), held.cursor.next()).for_each(|one| shell.down(StreamType::Conversation, one));
        }
        Step::Older(limit) if held.floor.0 > u64::from(limit) => {
            for limit in [limit, limit + 1] {
                shell.command(limit.into(), Command::FetchOlder(ROOM, held.floor.next(), limit));
            }
            for limit in [limit, limit + 1] {
                let first = Seq(held.floor.0 + 1 - u64::from(limit));
                let last = held.floor;
                events(first, last).for_each(|one| shell.down(StreamType::Fetch, one));
                shell.down(StreamType::Fetch, &Page { conversation: ROOM, first, last, head: held.head });
            }
        }
        Step::Older(_) => {}
        Step::Read(events) => {
            let read = Seq(HEAD.min(read.0 + events));
            let extensions = LineDetails { unread: Some(recount(log, read.0)), ..LineDetails::default() }.extensions();
            let line = InboxLine { role: Role::Member, head: held.head, read, extensions, ..group(Standing::Normal) };
            shell.down(StreamType::Inbox, &line);
        }
    }
    shell.store();
}

proptest! {
    #[test]
    fn the_numbers_equal_a_recount_whichever_events_a_device_has(log in logs(), start in 0..HEAD, steps in steps()) {
        let mut shell = device(Seq(start));
        for step in [Step::Read(0)].into_iter().chain(steps) {
            play(&mut shell, &log, step);
            let summary = shell.client.summary(shell.client.conversation(ROOM).unwrap(), 0);
            let Unread { messages, mentions } = recount(&log, summary.read.0);
            prop_assert_eq!((summary.unread, summary.mentions), (messages, mentions.len() as u64));
            prop_assert_eq!(summary.unread_mentions, mentions.into_vec());
        }
    }
}
