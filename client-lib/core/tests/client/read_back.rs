//! A change that reports success can be read back at once, also before the server reports it.

use rove_client_core::client::{Command, Event};
use rove_client_core::conversation::consent::Standing;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::{
    AccountInfo, Accounts, Body, InboxLine, LineDetails, MarkThread, SetProfile, Status, ThreadState, Unread,
    UnreadMention,
};
use rove_protocol::registry::{Method, Role, StreamType};

use super::consent::{group, respond, room};
use super::shell::Shell;
use super::{BOB, ROOM};

const ME: AccountId = AccountId(1);

/// Makes a request as command 1, which the server accepts. Returns whether the command is done.
fn accept(shell: &mut Shell, method: Method, request: &impl Body, response: Vec<u8>) -> bool {
    shell.command(1, Command::Request(method, request.encode_body().into()));
    respond(shell, method, response);
    shell.done(1).map(Result::unwrap).is_some()
}

/// Brings an inbox entry with these roots of threads, each with its first unread reply.
fn list_threads(shell: &mut Shell, threads: &[(u64, u64)]) {
    let mention = |&(thread, seq)| UnreadMention { seq: Seq(seq), thread: Seq(thread), author: BOB };
    let unread = Some(Unread { messages: 0, mentions: threads.iter().map(mention).collect() });
    let extensions = LineDetails { unread, ..LineDetails::default() }.extensions();
    let line = InboxLine { role: Role::Member, head: Seq(9), extensions, ..group(Standing::Normal) };
    shell.down(StreamType::Inbox, &line);
    shell.store();
}

fn with_threads() -> Shell {
    let (mut shell, _) = Shell::in_room(&[]);
    list_threads(&mut shell, &[(1, 5), (2, 6), (3, 8)]);
    shell
}

fn mark(shell: &mut Shell, thread: u64, read: u64, follow: Option<bool>) -> bool {
    let mark = MarkThread { conversation: ROOM, thread: Seq(thread), read: Seq(read), follow };
    accept(shell, Method::MarkThread, &mark, ThreadState { following: follow != Some(false) }.encode_body())
}

fn unread_threads(shell: &Shell) -> Vec<u64> {
    room(shell).unread_mentions.iter().map(|one| one.thread.0).collect()
}

#[test]
fn the_mark_of_a_thread_waits_for_its_inbox_entry() {
    let mut shell = with_threads();
    assert!(!mark(&mut shell, 2, 6, None));
    // The thread has a newer reply, of which only the server knows.
    list_threads(&mut shell, &[(1, 5), (2, 7), (3, 8)]);
    assert!(shell.done(1).unwrap().is_ok());
    assert!(mark(&mut shell, 2, 6, None) && mark(&mut shell, 4, 0, Some(false)), "these change nothing");
}

#[test]
fn the_mark_of_a_thread_is_shown_after_3_s_without_its_entry() {
    // Thread 0 means all threads.
    for (thread, read, follow, rest) in [(2, 6, None, &[1, 3][..]), (0, 7, None, &[3]), (3, 0, Some(false), &[1, 2])] {
        let mut shell = with_threads();
        assert!(!mark(&mut shell, thread, read, follow));
        shell.now_ms += 3_000;
        shell.handle(Event::Woke);
        shell.store();
        assert!(shell.done(1).unwrap().is_ok());
        assert_eq!(unread_threads(&shell), rest, "thread {thread}");
    }
}

#[test]
fn a_new_name_is_shown_at_once() {
    let (mut shell, _) = Shell::in_room(&[]);
    let accounts = vec![AccountInfo { account: ME, handle: "alice".to_owned(), name: "Old".to_owned() }].into();
    shell.command(2, Command::Request(Method::GetAccounts, vec![0].into()));
    respond(&mut shell, Method::GetAccounts, Accounts { accounts }.encode_body());
    for name in ["New", ""] {
        let set = SetProfile { name: Some(name.to_owned()), status: None };
        assert!(accept(&mut shell, Method::SetProfile, &set, Vec::new()));
        assert_eq!(shell.client.account_info(ME).name, name);
    }
}

#[test]
fn a_new_status_is_shown_at_once_if_the_account_watches_itself() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(2, Command::Watch(vec![ME]));
    for (text, until_ms, is_shown) in [("away", 0, true), ("", 0, false), ("back", 9_000, true), ("over", 1, false)] {
        let status = Status { text: text.to_owned(), until_ms };
        let set = SetProfile { name: None, status: Some(status.clone()) };
        assert!(accept(&mut shell, Method::SetProfile, &set, Vec::new()));
        assert_eq!(shell.client.status(ME), is_shown.then_some(&status));
    }
}
