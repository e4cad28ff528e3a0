//! Requests, invitations, blocks and long rate limits.

use bytes::Bytes;
use rove_client_core::client::{Action, Command, FeedId, Filter, Shows};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::error::Error;
use rove_client_core::feed::timeline::End;
use rove_client_core::messages::timeline::Content;
use rove_client_core::types::ConversationSummary;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, PostNo, RequestId, Seq};
use rove_protocol::message::{
    AccountRef, Body, ControlUp, ConversationUp, Event as LogEvent, InboxLine, LineDetails, Profiles, Refused, Response,
};
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, Method, Role, StreamType};

use super::feeds::{TIMELINE, more};
use super::shell::{Shell, Up, event};
use super::{BOB, ROOM, hello};

const ME: AccountId = AccountId(1);
const HOURS_MS: u32 = 3 * 3_600_000;

/// Returns the inbox entry of a group that the account has not joined.
pub(crate) fn group(standing: Standing) -> InboxLine {
    InboxLine {
        conversation: ROOM,
        partition: PartitionId(1),
        kind: ConversationKind::Group,
        role: Role::None,
        title: String::new(),
        peer: AccountId(0),
        head: Seq(0),
        last_message_id: MessageId(0),
        read: Seq(0),
        event: None,
        extensions: LineDetails { standing: standing.to_line(), ..LineDetails::default() }.extensions(),
    }
}

pub(crate) fn direct(standing: Standing) -> InboxLine {
    InboxLine {
        conversation: ConversationId::direct(ME, BOB),
        kind: ConversationKind::Direct,
        peer: BOB,
        ..group(standing)
    }
}

fn invited() -> Shell {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    shell.down(StreamType::Inbox, &group(Standing::Request(BOB)));
    shell
}

pub(crate) fn room(shell: &Shell) -> ConversationSummary {
    shell.client.summary(shell.client.conversation(ROOM).unwrap(), 0)
}

/// Returns the lengths of the normal list, the requests and the declined ones.
fn lists(shell: &Shell) -> [usize; 3] {
    [Filter::All, Filter::Requests, Filter::Declined]
        .map(|filter| shell.client.conversations().filter(|conv| shell.client.belongs(filter, conv)).count())
}

pub(crate) fn requests(shell: &Shell, method: Method) -> Vec<RequestId> {
    let ids = shell.up.iter().filter_map(|(_, frame)| match frame {
        Up::Control(ControlUp::Request(request)) if request.method == method => Some(request.id),
        _ => None,
    });
    ids.collect()
}

pub(crate) fn respond(shell: &mut Shell, method: Method, body: Vec<u8>) {
    let id = requests(shell, method).pop().unwrap();
    shell.down(StreamType::Control, &Response { id, code: ErrorCode::None, retry_after_ms: 0, body: body.into() });
    shell.store();
}

#[test]
fn an_invitation_gets_its_stream_when_it_is_accepted() {
    let mut shell = invited();
    shell.command(0, Command::Open(ROOM));
    shell.command(1, hello());
    assert!(shell.done(1).unwrap().unwrap_err().to_string().contains("accept first"));
    assert!(!shell.up.iter().any(|(_, frame)| matches!(frame, Up::Conversation(_))));
    shell.down(StreamType::Inbox, &InboxLine { role: Role::Member, head: Seq(9), ..group(Standing::Normal) });
    assert!(
        shell
            .up
            .iter()
            .any(|(_, frame)| matches!(frame, Up::Conversation(ConversationUp::Open(open)) if open.after == Seq(0)))
    );
    assert_eq!(lists(&shell), [1, 0, 0]);
}

#[test]
fn a_blocked_or_withdrawn_invitation_is_in_no_list() {
    let mut shell = invited();
    assert_eq!(lists(&shell), [0, 1, 0]);
    shell.down(StreamType::Inbox, &direct(Standing::Blocked(BOB)));
    assert_eq!(lists(&shell), [0, 0, 0]);
    for standing in [Standing::Declined(BOB), Standing::Request(BOB)] {
        shell.down(StreamType::Inbox, &group(standing));
        assert!(!shell.client.belongs(Filter::AnyStanding, shell.client.conversation(ROOM).unwrap()), "{standing:?}");
    }
    shell.down(StreamType::Inbox, &direct(Standing::Normal));
    assert_eq!(lists(&shell), [0, 1, 0]);
    shell.down(StreamType::Inbox, &group(Standing::Normal));
    assert_eq!(lists(&shell), [0, 0, 0]);
}

#[test]
fn a_block_hides_texts_reactions_and_mentions_until_it_ends() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(0, Command::OpenFeed(TIMELINE, Shows::Timeline(ROOM)));
    more(&mut shell, &[], End::Older, 10).unwrap();
    for event in [
        LogEvent { author: AccountId(3), ..event(1, 1) },
        LogEvent { kind: EventKind::Reaction, refers_to: Seq(1), ..event(2, 1) },
        LogEvent { mentions: vec![AccountRef { account: ME }].into(), ..event(3, 1) },
    ] {
        shell.down(StreamType::Conversation, &event);
    }
    let mut lines = Vec::new();
    let text = Content::Text("x".to_owned());
    for (standing, content, count) in
        [(Standing::Normal, &text, 1), (Standing::Blocked(BOB), &Content::Blocked, 0), (Standing::Normal, &text, 1)]
    {
        shell.down(StreamType::Inbox, &direct(standing));
        for change in shell.client.timeline_changes(TIMELINE) {
            change.apply(&mut lines);
        }
        assert_eq!((&lines[1].content, lines[0].reactions.len() as u64), (content, count));
        assert_eq!((&room(&shell).last.unwrap().content, room(&shell).mentions), (content, count));
    }
}

#[test]
fn only_a_long_rate_limit_of_a_request_reaches_the_app() {
    let mut shell = invited();
    for (call, retry_after_ms) in [(1, 500), (2, HOURS_MS)] {
        shell.command(call, Command::Request(Method::Report, Bytes::new()));
        let id = requests(&shell, Method::Report).pop().unwrap();
        shell.down(
            StreamType::Control,
            &Response { id, code: ErrorCode::RateLimited, retry_after_ms, body: Bytes::new() },
        );
    }
    assert!(shell.done(1).is_none());
    assert!(matches!(shell.done(2), Some(Err(Error::Server { retry_after_ms: HOURS_MS, .. }))));
}

#[test]
fn posts_report_a_long_rate_limit_and_stay_queued() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, hello());
    shell.store();
    let refused = Refused {
        post_no: PostNo(1),
        code: ErrorCode::RateLimited,
        consumed: false,
        expected: PostNo(0),
        retry_after_ms: HOURS_MS,
    };
    shell.down(StreamType::Conversation, &refused);
    shell.command(2, hello());
    let is_limit = |action: &&Action| {
        matches!(action, Action::Ended { outcome: Err(Error::Server { retry_after_ms: HOURS_MS, .. }), .. })
    };
    assert_eq!((shell.actions.iter().filter(is_limit).count(), room(&shell).queued), (2, 2));
}

#[test]
fn a_name_that_the_server_leaves_out_is_not_requested_in_a_loop() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(0, Command::OpenFeed(FeedId(1), Shows::Conversations(Filter::All, 10)));
    shell.down(StreamType::Conversation, &event(1, 1));
    respond(&mut shell, Method::GetProfiles, Profiles { profiles: Vec::new().into() }.encode_body());
    shell.down(StreamType::Conversation, &event(2, 1));
    assert_eq!(requests(&shell, Method::GetProfiles).len(), 1);
}
