//! Queued posts get their mentions before they are sent.

use rove_client_core::client::{Command, Event, ItemChange};
use rove_client_core::compose::{Message, PostOptions};
use rove_client_core::messages::timeline::ItemId;
use rove_client_core::outbox::Draft;
use rove_client_core::storage::store::{ConversationRow, Loaded};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, PartitionId, Seq};
use rove_protocol::message::{
    AccountInfo, Accounts, Body, ControlUp, ConversationUp, CustomData, Event as LogEvent, FindPeople, Opened, Page,
    Post, Request, Response,
};
use rove_protocol::registry::{ErrorCode, EventKind, Method, PostExtension, StreamMode, StreamType};

use super::shell::{Shell, Up, event, opened};
use super::{BOB, ROOM, hello};

const PIA: AccountId = AccountId(5);

/// Returns a client without a connection, which knows the room as a plain group.
fn offline() -> Shell {
    let row = ConversationRow { partition: PartitionId(1), ..ConversationRow::new(ROOM) };
    Shell::with(&["a"], Loaded { conversations: vec![row], ..Loaded::default() })
}

fn draft(shell: &Shell, text: &str, options: PostOptions) -> Draft {
    shell.client.composed(ROOM, Message::new(text, options).unwrap(), None)
}

fn write(shell: &mut Shell, text: &str) {
    shell.command(1, Command::Post(ROOM, draft(shell, text, PostOptions::default())));
}

fn connect(shell: &mut Shell, mode: StreamMode) {
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    shell.store();
    assert!(look_ups(shell).is_empty(), "the room may be encrypted by now");
    shell.open_stream(&Opened { mode, ..opened(0) });
    shell.store();
}

fn look_ups(shell: &Shell) -> Vec<Request> {
    let requests = shell.up.iter().filter_map(|(_, frame)| match frame {
        Up::Control(ControlUp::Request(request)) => Some(request.clone()),
        _ => None,
    });
    requests.filter(|request| [Method::FindAccounts, Method::FindPeople].contains(&request.method)).collect()
}

fn answer(shell: &mut Shell, code: ErrorCode, handles: &[&str]) {
    let info = |handle: &&str| AccountInfo { account: PIA, handle: (*handle).to_owned(), name: String::new() };
    let body = Accounts { accounts: handles.iter().map(info).collect() }.encode_body().into();
    let id = look_ups(shell).pop().unwrap().id;
    shell.down(StreamType::Control, &Response { id, code, retry_after_ms: 0, body });
    shell.store();
}

fn sent(shell: &Shell) -> Vec<Post> {
    let posts = shell.up.iter().filter_map(|(_, frame)| match frame {
        Up::Conversation(ConversationUp::Post(post)) => Some(post.clone()),
        _ => None,
    });
    posts.collect()
}

fn mentions(shell: &Shell) -> Vec<Vec<AccountId>> {
    sent(shell).iter().map(|post| post.mentions.iter().map(|one| one.account).collect()).collect()
}

#[test]
fn rove_11_2_2_posts_wait_in_order_for_one_look_up() {
    let mut shell = offline();
    write(&mut shell, "@Pia's turn");
    shell.command(2, hello());
    write(&mut shell, "@nobody");
    connect(&mut shell, StreamMode::Live);
    assert_eq!(shell.posts(), 0);
    answer(&mut shell, ErrorCode::None, &["pia"]);
    assert_eq!((mentions(&shell), look_ups(&shell).len()), (vec![vec![PIA], vec![], vec![]], 1));
    assert!(sent(&shell).iter().all(|post| post.extensions == Extensions::with_tag(post.extensions.tag())));
}

#[test]
fn a_new_text_or_a_new_session_repeats_the_look_up() {
    let mut shell = offline();
    write(&mut shell, "@pai");
    connect(&mut shell, StreamMode::Live);
    let tag = shell.client.conversation(ROOM).unwrap().outbox.pending()[0].tag.unwrap();
    let edit = ItemChange::Edit(draft(&shell, "@pia", PostOptions::default()));
    shell.command(2, Command::Change(ROOM, ItemId::Post(tag), edit));
    answer(&mut shell, ErrorCode::None, &[]);
    assert_eq!((shell.posts(), look_ups(&shell).len()), (0, 2));

    let connection = shell.connections.last().unwrap().0;
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: true });
    shell.now_ms += 2_000;
    shell.up.clear();
    connect(&mut shell, StreamMode::Live);
    answer(&mut shell, ErrorCode::None, &["pia"]);
    assert_eq!(mentions(&shell), [[PIA]]);
}

#[test]
fn rove_6_12_4_a_room_that_was_encrypted_meanwhile_gets_no_handles() {
    let mut shell = offline();
    write(&mut shell, "@secret");
    connect(&mut shell, StreamMode::Encrypted);
    let [request] = look_ups(&shell).try_into().unwrap();
    assert_eq!(request.method, Method::FindPeople);
    assert_eq!(FindPeople::decode_body(request.body).unwrap().text, "");
}

#[test]
fn refused_look_ups_do_not_hold_a_post_for_ever() {
    let mut shell = offline();
    write(&mut shell, "@pia");
    connect(&mut shell, StreamMode::Live);
    answer(&mut shell, ErrorCode::RateLimited, &[]);
    assert_eq!((shell.posts(), look_ups(&shell)[1].method), (0, Method::FindPeople));
    answer(&mut shell, ErrorCode::Unsupported, &[]);
    assert_eq!(shell.posts(), 1);
}

#[test]
fn replies_and_edits_fetch_a_message_that_the_device_lacks() {
    let mut shell = offline();
    let seq = Seq(3);
    for quiet_reply in [false, true] {
        let options = PostOptions { reply_to: Some(seq.into()), quiet_reply, ..PostOptions::default() };
        shell.command(1, options.command(ROOM, draft(&shell, "@pia", options)));
    }
    for text in ["@pia", "`@pia`"] {
        let edit = ItemChange::Edit(draft(&shell, text, PostOptions::default()));
        shell.command(2, Command::Change(ROOM, seq.into(), edit));
    }
    connect(&mut shell, StreamMode::Live);
    let extensions = Extensions::default().with_thread(Some(Seq(2))).with_format(true);
    shell.down(StreamType::Fetch, &LogEvent { extensions, ..event(3, 1) });
    shell.down(StreamType::Fetch, &Page { conversation: ROOM, first: seq, last: seq, head: seq });
    answer(&mut shell, ErrorCode::None, &["pia"]);
    assert_eq!(mentions(&shell), [vec![PIA, BOB], vec![PIA], vec![PIA], vec![]]);
    assert_eq!(sent(&shell)[0].extensions.thread(), Some(Seq(2)));
}

#[test]
fn an_offline_edit_keeps_the_newest_data_of_a_message_that_the_device_lacks() {
    let card = |number: u8| CustomData::new("card".to_owned(), number.to_string());
    let with_card = |number| Extensions::default().with_data(Some(&card(number)));
    let page = |first, last| Page { conversation: ROOM, first: Seq(first), last: Seq(last), head: Seq(9) };
    for is_replaced in [false, true] {
        let mut shell = offline();
        for data in [None, Some(card(2)), None] {
            let message = Message::new("new", PostOptions::default()).unwrap();
            let message =
                if data.is_some() { message.with_data(data.as_ref()).unwrap() } else { message.keeping_data() };
            let edit = ItemChange::Edit(shell.client.composed(ROOM, message, None));
            shell.command(2, Command::Change(ROOM, Seq(3).into(), edit));
        }
        connect(&mut shell, StreamMode::Live);
        let replaced = Extensions::default().with_flag(PostExtension::Replaced, true);
        let extensions = if is_replaced { replaced } else { with_card(1) };
        shell.down(StreamType::Fetch, &LogEvent { extensions, ..event(3, 1) });
        shell.down(StreamType::Fetch, &page(3, 3));
        if is_replaced {
            let reaction = LogEvent { kind: EventKind::Reaction, refers_to: Seq(3), ..event(4, 2) };
            let edit = LogEvent { kind: EventKind::Edit, refers_to: Seq(3), extensions: with_card(1), ..event(7, 3) };
            for (related, end) in [(reaction, page(4, 4)), (edit, page(5, 9))] {
                assert_eq!(shell.posts(), 0);
                shell.down(StreamType::Fetch, &related);
                shell.down(StreamType::Fetch, &end);
            }
        }
        shell.store();
        let data: Vec<_> = sent(&shell).iter().map(|post| post.extensions.data()).collect();
        assert_eq!(data, [1, 2, 2].map(|number| Some(card(number))), "replaced: {is_replaced}");
    }
}
