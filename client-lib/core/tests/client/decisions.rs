//! Commands whose effect arrives in an inbox entry succeed only when the list has caught up.

use rove_client_core::client::{Action, Command, Event};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::settings::{self, SettingChange};
use rove_client_core::error::Error;
use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::MessageId;
use rove_protocol::message::{
    AccountRef, AnswerRequest, Asking, Block, Body, ChangeMembers, DatagramUp, HeartbeatAck, InboxLine, InboxSynced,
    Join, Joined, LineDetails, MemberChange, Message,
};
use rove_protocol::registry::{ErrorCode, Method, RequestAnswer, Role, StreamType};

use super::consent::{direct, group, respond, room};
use super::shell::Shell;
use super::{BOB, ROOM};

/// The inbox version before the change.
const VERSION: u64 = 7;

/// A request, its response, and the inbox entries before and after its effect.
struct Case {
    method: Method,
    request: Vec<u8>,
    response: Vec<u8>,
    before: InboxLine,
    after: InboxLine,
}

fn titled(title: &str) -> InboxLine {
    InboxLine { role: Role::Owner, title: title.to_owned(), ..group(Standing::Normal) }
}

fn cases() -> Vec<Case> {
    let case = |method, request, before, after| Case { method, request, response: Vec::new(), before, after };
    let rename = settings::request(ROOM, &[SettingChange::Title("new".to_owned())]).unwrap();
    let answer = |answer| AnswerRequest { conversation: ROOM, answer }.encode_body();
    let block = |blocked| Block { account: BOB, blocked }.encode_body();
    let changes = vec![MemberChange { account: BOB, role: Role::Member }].into();
    let asking = Some(Asking { accounts: vec![AccountRef { account: BOB }].into() });
    let asked = InboxLine { extensions: LineDetails { asking, ..LineDetails::default() }.extensions(), ..titled("") };
    let join = |asked, after| Case {
        response: Joined { title: String::new(), asked }.encode_body(),
        ..case(Method::Join, Join { conversation: ROOM, secret: [1; 16] }.encode_body(), group(Standing::Normal), after)
    };
    let invited = || group(Standing::Request(BOB));
    vec![
        case(Method::ChangeSettings, rename.encode_body(), titled("old"), titled("new")),
        case(Method::ChangeMembers, ChangeMembers { conversation: ROOM, changes }.encode_body(), asked, titled("")),
        case(Method::AnswerRequest, answer(RequestAnswer::Accept), invited(), titled("")),
        case(Method::AnswerRequest, answer(RequestAnswer::Decline), invited(), group(Standing::Declined(BOB))),
        case(Method::Block, block(true), direct(Standing::Normal), direct(Standing::Blocked(BOB))),
        case(Method::Block, block(false), direct(Standing::Blocked(BOB)), direct(Standing::Normal)),
        join(false, titled("")),
        join(true, group(Standing::Asked)),
    ]
}

/// Returns a client whose command 1 the server has just accepted.
fn accepted(case: &Case) -> Shell {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    shell.down(StreamType::Inbox, &case.before);
    shell.down(StreamType::Inbox, &InboxSynced { version: VERSION });
    // This answer is older than the change, so it proves nothing.
    pass(&mut shell, 0, Some(VERSION));
    shell.command(1, Command::Request(case.method, case.request.clone().into()));
    respond(&mut shell, case.method, case.response.clone());
    shell
}

/// Lets time pass, and wakes the client only when it asks. The node answers each heartbeat with
/// `inbox_version`. With `None`, heartbeats are lost.
fn pass(shell: &mut Shell, ms: u64, inbox_version: Option<u64>) {
    let end_ms = shell.now_ms + ms;
    loop {
        let sent: Vec<_> =
            shell.actions.extract_if(.., |action| matches!(action, Action::SendDatagram { .. })).collect();
        for action in sent {
            if let (Action::SendDatagram { connection, bytes }, Some(inbox_version)) = (action, inbox_version)
                && let Ok(Some(DatagramUp::Heartbeat(beat))) =
                    DatagramUp::decode(datagram_frames(bytes).unwrap().remove(0))
            {
                let ack = HeartbeatAck { number: beat.number, inbox_version, presence_version: 0 };
                shell.handle(Event::Datagram { connection, bytes: ack.to_frame().into() });
            }
        }
        shell.store();
        let Some(wake_ms) = shell.client.next_wake_ms().filter(|wake_ms| *wake_ms <= end_ms) else { break };
        shell.now_ms = shell.now_ms.max(wake_ms);
        shell.handle(Event::Woke);
    }
    shell.now_ms = end_ms;
}

fn receive(shell: &mut Shell, frame: &impl Message) {
    shell.down(StreamType::Inbox, frame);
    shell.store();
}

#[test]
fn a_change_waits_for_its_late_inbox_entry() {
    for case in cases() {
        let mut shell = accepted(&case);
        pass(&mut shell, 15_000, Some(VERSION + 1));
        assert!(shell.done(1).is_none(), "{:?}", case.method);
        receive(&mut shell, &case.after);
        if case.method == Method::Block {
            assert!(shell.done(1).is_none(), "the entries of the groups follow");
            receive(&mut shell, &InboxSynced { version: VERSION + 1 });
        }
        assert!(shell.done(1).unwrap().is_ok(), "{:?}", case.method);
    }
}

#[test]
fn a_block_waits_for_its_counts_also_at_a_node_that_lags() {
    let cases = cases();
    let blocks = cases.iter().filter(|case| case.method == Method::Block);
    for (case, lacks_block) in blocks.flat_map(|case| [(case, true), (case, false)]) {
        let mut shell = accepted(case);
        let lacked = if lacks_block { case.after.clone() } else { titled("") };
        let entry = InboxLine { last_message_id: MessageId(7), ..lacked };
        receive(&mut shell, &entry);
        let connection = shell.client.session_id().unwrap();
        shell.handle(Event::ConnectionLost { connection, code: ErrorCode::None, by_peer: false });
        pass(&mut shell, 500, None);
        shell.welcome(&[]);
        if !lacks_block {
            receive(&mut shell, &case.after);
        }
        receive(&mut shell, &InboxSynced { version: 0 });
        assert!(shell.done(1).is_none());
        receive(&mut shell, &entry);
        receive(&mut shell, &InboxSynced { version: 1 });
        assert!(shell.done(1).unwrap().is_ok());
    }
}

#[test]
fn a_change_times_out_without_its_inbox_entry() {
    for (case, inbox_version) in cases().iter().flat_map(|case| [(case, Some(VERSION + 1)), (case, None)]) {
        let mut shell = accepted(case);
        pass(&mut shell, 20_000, inbox_version);
        assert!(matches!(shell.done(1), Some(Err(Error::Timeout(_)))), "{:?}", case.method);
    }
}

#[test]
fn a_change_that_was_reversed_succeeds_when_the_inbox_has_caught_up() {
    for case in cases() {
        let mut shell = accepted(&case);
        receive(&mut shell, &case.before);
        receive(&mut shell, &InboxSynced { version: VERSION + 1 });
        pass(&mut shell, 4_000, Some(VERSION + 2));
        assert!(shell.done(1).is_none(), "{:?}", case.method);
        receive(&mut shell, &InboxSynced { version: VERSION + 2 });
        assert!(shell.done(1).unwrap().is_ok(), "{:?}", case.method);
    }
}

#[test]
fn a_change_without_an_effect_succeeds_also_in_the_background() {
    let mut shell = accepted(&cases()[0]);
    shell.command(0, Command::Foreground(false));
    pass(&mut shell, 3_000, Some(VERSION));
    assert!(shell.done(1).unwrap().is_ok());
}

#[test]
fn a_change_waits_for_its_entry_in_the_next_session_whose_node_lags() {
    let case = &cases()[0];
    let mut shell = accepted(case);
    let connection = shell.client.session_id().unwrap();
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::None, by_peer: false });
    pass(&mut shell, 2_000, None);
    shell.welcome(&[]);
    receive(&mut shell, &InboxSynced { version: 0 });
    pass(&mut shell, 10_000, Some(0));
    assert!(shell.done(1).is_none());
    receive(&mut shell, &case.after);
    assert!(shell.done(1).unwrap().is_ok() && room(&shell).title == "new");
}

#[test]
fn a_change_waits_through_a_pause() {
    let case = &cases()[0];
    let mut shell = accepted(case);
    shell.command(2, Command::Pause);
    pass(&mut shell, 3_600_000, None);
    shell.command(3, Command::Resume);
    shell.welcome(&[]);
    assert!(shell.done(2).is_some() && shell.done(1).is_none());
    receive(&mut shell, &case.after);
    assert!(shell.done(1).unwrap().is_ok());
}

#[test]
fn a_waiting_change_fails_when_the_client_is_closed() {
    let mut shell = accepted(&cases()[0]);
    shell.command(2, Command::Close);
    pass(&mut shell, 1_000, None);
    assert!(matches!(shell.done(1), Some(Err(Error::Closed(ErrorCode::None)))));
}
