//! Messages with files: in the outbox, in timelines, and after their deletion.

use bytes::Bytes;
use rove_client_core::client::{Action, Answer, CallId, Command, Event, ItemChange, Rows, Shows};
use rove_client_core::compose::{self, Message, PostOptions};
use rove_client_core::error::Error;
use rove_client_core::feed::timeline::End;
use rove_client_core::files::{
    self, Attachment, AvatarId, FileAction, Progress, TransferAnswer, TransferFailure, TransferId, TransferRequest,
};
use rove_client_core::messages::timeline::{self, Content, ItemId, TimelineItem};
use rove_client_core::outbox::{self, Delivery, Draft, Item, LocalId, Outcome};
use rove_client_core::storage::store::{Change, Loaded, OutboxRow};
use rove_client_core::types::StoredEvent;
use rove_protocol::extension::Extensions;
use rove_protocol::file::{FileHash, FileInfo, FileKey, FileKind, FileRef, segments};
use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::{AccountId, MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::{
    AccountInfo, Accounts, Body as _, Closed, ConversationUp, Event as LogEvent, Heartbeat, HeartbeatAck, Message as _,
    Post, Posted, Profile, ProfileExtras, Profiles, Refused,
};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Method, StreamType};

use super::feeds::{TIMELINE, more};
use super::profiles::answer;
use super::shell::{Shell, Up, event, opened, welcome};
use super::{BOB, ROOM, hello};

pub(crate) fn photo(name: u8, size: u64) -> Attachment {
    let kind = FileKind::Picture;
    let key = FileKey([b'K'; 32]);
    let info = FileInfo { kind, key, name: "lake.jpg".into(), size, ..FileInfo::default() };
    Attachment { file: FileRef { sha256: FileHash([name; 32]), size: segments::sealed_size(size) }, info }
}

pub(crate) fn draft(shell: &Shell, caption: &str, files: Vec<Attachment>) -> Draft {
    shell.client.composed(ROOM, Message::with_files(caption, files, PostOptions::default()).unwrap(), None)
}

/// Returns the event of a post of the client's account.
pub(crate) fn event_of(seq: u64, writer: WriterId, post: Post) -> LogEvent {
    let Post { post_no, kind, refers_to, content_type, body, extensions, .. } = post;
    LogEvent { author: AccountId(1), writer, post_no, kind, refers_to, content_type, body, extensions, ..event(seq, 0) }
}

fn photo_event(shell: &Shell, seq: u64, caption: &str) -> LogEvent {
    let Draft { content_type, body, extensions, .. } = draft(shell, caption, vec![photo(1, 100)]);
    LogEvent { content_type, body, extensions, ..event(seq, 0) }
}

fn edit(item: impl Into<ItemId>, text: &str) -> Command {
    Command::Change(ROOM, item.into(), ItemChange::Edit(Draft::text(EventKind::Message, Seq(0), text)))
}

impl Shell {
    /// Queues a message with one file, and returns its id.
    fn send(&mut self, name: u8, size: u64) -> ItemId {
        let post = Command::Post(ROOM, draft(self, "the lake", vec![photo(name, size)]));
        self.command(1, Command::Tagged(PostTag([name; 16]), Box::new(post)));
        self.store();
        assert!(matches!(self.done(1), Some(Ok(Answer::Queued(..)))));
        ItemId::Post(PostTag([name; 16]))
    }

    fn transfers(&mut self) -> Vec<(TransferId, TransferRequest)> {
        let taken = self.actions.extract_if(.., |action| matches!(action, Action::Transfer { .. }));
        taken
            .filter_map(|one| if let Action::Transfer { id, request } = one { Some((id, request)) } else { None })
            .collect()
    }

    fn transferred(&mut self, id: TransferId, status: u16) {
        let body = r#"{"error":{"code":"","number":0,"message":"","retry_after_ms":0}}"#.into();
        let answer = TransferAnswer { status, offset: (status == 201).then_some(0), is_complete: false, body };
        self.handle(Event::Transferred { id, result: Ok(answer) });
        self.store();
    }

    /// Answers the only request, and returns its method.
    fn transfer(&mut self, status: u16) -> &'static str {
        let [(id, request)] = &self.transfers()[..] else { panic!("not one request") };
        if request.method == "HEAD" && status == 404 {
            self.handle(Event::Transferred {
                id: *id,
                result: Ok(TransferAnswer { status, ..TransferAnswer::default() }),
            });
        } else {
            self.transferred(*id, status);
        }
        request.method
    }

    pub(crate) fn take_posts(&mut self) -> Vec<Post> {
        let taken = self.up.extract_if(.., |(_, up)| matches!(up, Up::Conversation(ConversationUp::Post(_))));
        let post = |(_, up)| if let Up::Conversation(ConversationUp::Post(post)) = up { Some(post) } else { None };
        taken.filter_map(post).collect()
    }

    fn file_actions(&self) -> Vec<FileAction> {
        self.actions
            .iter()
            .filter_map(|one| if let Action::File(action) = one { Some(*action) } else { None })
            .collect()
    }

    fn aborts(&self) -> usize {
        self.actions.iter().filter(|action| matches!(action, Action::AbortTransfer(_))).count()
    }

    fn deliveries(&self) -> Vec<Delivery> {
        self.client.conversation(ROOM).unwrap().outbox.pending().iter().map(|post| post.delivery).collect()
    }

    fn open_timeline(&mut self) {
        self.command(0, Command::OpenFeed(TIMELINE, Shows::Timeline(ROOM)));
        more(self, &[], End::Older, 10).unwrap();
    }

    fn look(&mut self, items: &mut Vec<TimelineItem>) -> bool {
        let changes = self.client.timeline_changes(TIMELINE);
        changes.into_iter().map(|change| change.apply(items)).count() > 0
    }

    fn last(&self) -> TimelineItem {
        self.client.summary(self.client.conversation(ROOM).unwrap(), 0).last.unwrap()
    }
}

pub(crate) fn missing(post_no: PostNo) -> Refused {
    Refused { post_no, code: ErrorCode::FileMissing, consumed: true, retry_after_ms: 0, expected: post_no.next() }
}

#[test]
fn rove_10_7_2_a_text_overtakes_a_post_that_waits_for_its_files() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.send(1, 100);
    shell.command(2, hello());
    shell.store();
    assert_eq!(
        shell.take_posts().iter().map(|post| (post.post_no.0, &post.body[..])).collect::<Vec<_>>(),
        [(1, &b"hello"[..])]
    );
    assert_eq!(shell.transfer(201), "PUT");
    let post = shell.take_posts().pop().unwrap();
    assert_eq!((post.post_no, post.extensions.files().unwrap()), (PostNo(2), vec![photo(1, 100).file]));
    shell.down(
        StreamType::Conversation,
        &Posted { post_no: PostNo(2), seq: Seq(2), message_id: MessageId(2), time_ms: 0 },
    );
    let ended =
        |action: &Action| matches!(action, Action::Ended { call, outcome: Ok(Outcome::Posted { .. }) } if call.0 == 1);
    assert!(shell.actions.iter().any(ended));
}

#[test]
fn photos_keep_their_order_but_do_not_wait_for_a_video() {
    let (mut shell, _) = Shell::in_room(&[]);
    let [_, first, second] = [(1, 50 << 20), (2, 100), (3, 100)].map(|(name, size)| {
        shell.send(name, size);
        shell.transfers()[0].0
    });
    shell.transferred(second, 201);
    assert_eq!(shell.posts(), 0);
    shell.transferred(first, 201);
    let tags: Vec<u8> = shell.take_posts().iter().map(|post| post.extensions.tag().unwrap().0[0]).collect();
    assert_eq!(tags, [2, 3]);
}

#[test]
fn a_sealed_file_moves_to_the_cache_when_its_event_is_stored() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.send(1, 100);
    shell.transfer(201);
    let post = shell.take_posts().pop().unwrap();
    shell.down(StreamType::Conversation, &event_of(1, WriterId([1; 16]), post));
    assert_eq!((shell.file_actions(), shell.client.sealed_files().len()), (vec![], 1));
    shell.store();
    assert_eq!(
        shell.file_actions(),
        [FileAction::Posted { sha256: FileHash([1; 32]), conversation: ROOM, seq: Seq(1) }]
    );
    assert!(shell.client.sealed_files().is_empty() && shell.transfers().is_empty());
}

#[test]
fn cancelling_aborts_the_upload_and_deletes_both_copies() {
    let (mut shell, _) = Shell::in_room(&[]);
    let item = shell.send(1, 9 << 20);
    shell.transfers();
    shell.command(2, Command::Cancel(ROOM, item));
    assert_eq!((shell.aborts(), shell.file_actions()), (1, vec![]));
    shell.store();
    assert_eq!((shell.file_actions(), shell.transfer(204)), (vec![FileAction::Discard(FileHash([1; 32]))], "DELETE"));
    assert_eq!((shell.deliveries(), shell.posts()), (vec![], 0));
}

#[test]
fn a_missing_file_is_uploaded_again_but_not_for_ever() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.send(1, 100);
    for number in 1..=3 {
        assert_eq!(shell.transfer(201), if number == 1 { "PUT" } else { "HEAD" });
        assert_eq!(shell.take_posts().pop().unwrap().post_no, PostNo(number));
        shell.down(StreamType::Conversation, &missing(PostNo(number)));
        shell.store();
    }
    assert_eq!((shell.deliveries(), shell.file_actions()), (vec![Delivery::Refused(ErrorCode::FileMissing)], vec![]));
}

#[test]
fn a_refused_upload_keeps_its_file_for_a_retry() {
    let (mut shell, _) = Shell::in_room(&[]);
    let item = shell.send(1, 100);
    shell.transfer(413);
    assert_eq!(shell.deliveries(), [Delivery::Refused(ErrorCode::BodyTooLarge)]);
    shell.command(2, Command::Change(ROOM, item, ItemChange::Retry));
    shell.store();
    assert_eq!((shell.transfer(404), shell.transfer(201), shell.posts()), ("HEAD", "PUT", 1));
    assert_eq!((shell.deliveries(), shell.file_actions()), (vec![Delivery::Sent], vec![]));
}

#[test]
fn the_removal_from_a_group_ends_its_uploads() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.send(1, 100);
    shell.down(StreamType::Conversation, &Closed { code: ErrorCode::Forbidden, last_seq: Seq(0) });
    assert_eq!((shell.aborts(), shell.deliveries()), (1, vec![Delivery::Refused(ErrorCode::Forbidden)]));
}

fn page() -> Attachment {
    let Attachment { file, info } = photo(1, 0);
    Attachment { file, info: FileInfo { kind: FileKind::Link, url: "https://a.example/".into(), ..info } }
}

/// Returns a client that has queued a text with the preview of a web page.
fn with_page(text: &str) -> Shell {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.open_timeline();
    let post = Command::Post(ROOM, draft(&shell, text, vec![page()]));
    shell.command(1, Command::Tagged(PostTag([1; 16]), Box::new(post)));
    shell.store();
    shell
}

fn assert_sent_alone(shell: &mut Shell, text: &str) {
    let [post] = &shell.take_posts()[..] else { panic!("not one post: {:?}", shell.deliveries()) };
    assert_eq!((post.content_type, &post.body[..]), (ContentType::Text, text.as_bytes()));
    assert_eq!((post.extensions.tag(), post.extensions.files().unwrap()), (Some(PostTag([1; 16])), vec![]));
    assert_eq!(shell.file_actions(), [FileAction::Discard(FileHash([1; 32]))]);
    assert!(!shell.actions.iter().any(|action| matches!(action, Action::Ended { .. })));
}

#[test]
fn a_text_is_sent_without_a_preview_that_the_server_refuses() {
    // A request to a stranger, a server without files, and a full quota.
    for (status, text, sent) in [(403, "see", "see"), (404, "see", "see"), (413, "", "https://a.example/")] {
        let mut shell = with_page(text);
        let mut items = Vec::new();
        shell.look(&mut items);
        shell.transfer(status);
        assert_sent_alone(&mut shell, sent);
        shell.look(&mut items);
        assert_eq!((items.len(), items[0].text(), items[0].files.len()), (1, Some(sent), 0));
    }
}

#[test]
fn a_text_is_sent_without_a_preview_that_is_refused_after_its_upload() {
    let mut shell = with_page("see");
    shell.transfer(201);
    let post_no = shell.take_posts()[0].post_no;
    shell.down(StreamType::Conversation, &Refused { code: ErrorCode::Forbidden, ..missing(post_no) });
    shell.store();
    shell.transfer(403);
    assert_sent_alone(&mut shell, "see");
}

#[test]
fn a_text_does_not_wait_for_a_server_that_takes_no_uploads_for_now() {
    let mut shell = with_page("see");
    for _ in 0..3 {
        shell.now_ms += 1_000;
        shell.handle(Event::Woke);
        shell.transfer(503);
    }
    assert_sent_alone(&mut shell, "see");

    let mut shell = with_page("see");
    let body = r#"{"error":{"code":"","number":1,"message":"","retry_after_ms":60000}}"#.into();
    let id = shell.transfers()[0].0;
    let answer = TransferAnswer { status: 503, body, ..TransferAnswer::default() };
    shell.handle(Event::Transferred { id, result: Ok(answer) });
    shell.store();
    assert_sent_alone(&mut shell, "see");
}

#[test]
fn a_photo_beside_a_preview_is_never_left_out() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::Post(ROOM, draft(&shell, "see", vec![page(), photo(2, 9)])));
    shell.store();
    let id = shell.transfers()[0].0;
    shell.transferred(id, 403);
    assert_eq!(shell.deliveries(), [Delivery::Refused(ErrorCode::Forbidden)]);
}

/// Returns a client whose store has a waiting post, after the server has reported this head.
fn restored(head: u64) -> (Shell, LogEvent) {
    let draft = draft(&Shell::new(&["a"]), "", vec![photo(1, 100)]);
    let tag = Some(PostTag([1; 16]));
    let extensions = Extensions::with_tag(tag).with_files(&draft.files());
    let author = AccountId(1);
    let posted = LogEvent { author, extensions, ..event(1, 0) };
    let item =
        Item { local: LocalId(1), tag, writer: WriterId([1; 16]), number: None, draft, created_ms: 0, void: None };
    let outbox = vec![OutboxRow { conversation: ROOM, item, refused: None }];
    let mut shell = Shell::with(&["a"], Loaded { outbox, last_local: 1, ..Loaded::default() });
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    shell.open_stream(&opened(head));
    (shell, posted)
}

#[test]
fn a_restored_phone_does_not_upload_what_it_has_posted() {
    let (mut shell, posted) = restored(1);
    shell.down(StreamType::Conversation, &posted);
    shell.store();
    assert!(shell.transfers().is_empty() && shell.deliveries().is_empty() && shell.posts() == 0);
}

#[test]
fn a_restored_phone_asks_for_a_file_that_it_has_lost() {
    let (mut shell, _) = restored(0);
    assert_eq!(shell.transfer(404), "HEAD");
    let id = shell.transfers()[0].0;
    shell.handle(Event::Transferred { id, result: Err(TransferFailure::FileLost) });
    assert_eq!(shell.deliveries(), [Delivery::Refused(ErrorCode::FileMissing)]);
}

#[test]
fn a_pause_aborts_uploads_and_the_next_session_resumes_them() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.send(1, 9 << 20);
    shell.transfers();
    shell.command(2, Command::Pause);
    assert!(shell.aborts() == 1 && shell.done(2).is_some() && shell.transfers().is_empty());
    shell.command(3, Command::Resume);
    shell.welcome(&[]);
    assert_eq!(shell.transfer(404), "HEAD");
}

#[test]
fn an_upload_continues_with_a_new_token() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.send(1, 100);
    shell.transfer(401);
    let exchange = shell.calls()[0].0;
    shell.answer(exchange, Ok(r#"{"access_token":"new","refresh_token":"next"}"#));
    shell.store();
    shell.now_ms += 1_000;
    shell.handle(Event::Woke);
    assert_eq!(shell.transfers()[0].1.bearer, "new");
}

#[test]
fn progress_changes_the_item_at_most_four_times_a_second() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.open_timeline();
    shell.send(1, 10_000);
    let id = shell.transfers()[0].0;
    let mut items = Vec::new();
    shell.look(&mut items);
    let changes = (1..=100).filter(|sent| {
        shell.now_ms += 10;
        shell.handle(Event::TransferProgress { id, sent: *sent });
        shell.look(&mut items)
    });
    assert_eq!((changes.count(), items[0].upload), (4, Some(Progress { sent: 76, total: 10_016 })));
    shell.transferred(id, 201);
    assert!(shell.look(&mut items) && items.len() == 1 && items[0].upload.is_none());
}

#[test]
fn the_heartbeat_behind_a_piece_decides_about_the_next_piece() {
    let (mut shell, connection) = Shell::in_room(&[]);
    let answer_heartbeat = |shell: &mut Shell| {
        let sent =
            |action: &Action| if let Action::SendDatagram { bytes, .. } = action { Some(bytes.clone()) } else { None };
        let frame = datagram_frames(shell.actions.iter().rev().find_map(sent).unwrap()).unwrap().into_iter().next();
        let number = Heartbeat::decode_body(frame.unwrap().body).unwrap().number;
        let bytes = HeartbeatAck { number, inbox_version: 0, presence_version: 0 }.to_frame().into();
        shell.handle(Event::Datagram { connection, bytes });
    };
    shell.now_ms += 20;
    answer_heartbeat(&mut shell);
    shell.send(1, 9 << 20);
    // The queue that each piece meets, and whether its answer overtakes that to the heartbeat.
    let pieces = [(0, false), (30, false), (160, true), (0, false)].map(|(queue_ms, overtakes)| {
        let (id, request) = shell.transfers().remove(0);
        let piece = request.body.unwrap();
        shell.now_ms += 150 + piece.spread_ms;
        shell.handle(Event::TransferProgress { id, sent: piece.range.end - piece.range.start });
        shell.now_ms += 5;
        (0..2).for_each(|_| shell.handle(Event::Woke));
        shell.now_ms += 20 + queue_ms;
        if !overtakes {
            answer_heartbeat(&mut shell);
        }
        let answer = TransferAnswer { status: 204, offset: Some(piece.range.end), ..TransferAnswer::default() };
        shell.handle(Event::Transferred { id, result: Ok(answer) });
        ((piece.range.end - piece.range.start) >> 10, piece.spread_ms)
    });
    assert_eq!(pieces, [(8, 0), (32, 0), (64, 0), (192, 400)]);
}

#[test]
fn a_forwarded_file_is_copied_and_its_source_is_not_sent() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.open_timeline();
    let item = timeline::line(&photo_event(&shell, 5, "the lake"), AccountId(1));
    shell.command(1, Command::Post(ROOM, compose::forwarded_item(ROOM, &item).unwrap()));
    shell.store();
    let mut items = Vec::new();
    assert!(shell.look(&mut items) && items[0].files == item.files && shell.client.sealed_files().is_empty());
    let (id, request) = shell.transfers().remove(0);
    assert_eq!((request.headers, request.body), (vec![("Rove-Copy-From", format!("{ROOM}/5"))], None));
    shell.transferred(id, 201);
    let ids: Vec<u32> = shell.take_posts()[0].extensions.iter().map(|extension| extension.id).collect();
    assert_eq!(ids, [0x02, 0x03, 0x0a]);
}

#[test]
fn the_caption_can_change_during_the_upload() {
    let (mut shell, _) = Shell::in_room(&[]);
    let item = shell.send(1, 100);
    shell.command(2, edit(item, ""));
    shell.transfer(201);
    let post = shell.take_posts().pop().unwrap();
    assert_eq!(files::attachments(&post.body, &post.extensions), Some((String::new(), vec![photo(1, 100)])));
}

#[test]
fn an_edit_loads_its_message_to_repeat_the_files() {
    let (mut shell, _) = Shell::in_room(&[]);
    let message = photo_event(&shell, 1, "old");
    shell.down(StreamType::Conversation, &message);
    shell.down(StreamType::Conversation, &event(2, 1));
    shell.command(1, Command::Tagged(PostTag([9; 16]), Box::new(edit(Seq(1), "new"))));
    shell.store();
    for rows in
        [Rows::Events(vec![(Seq(1), message.encode_body().into())]), Rows::Events(vec![]), Rows::Unavailable(vec![])]
    {
        shell.handle(Event::Read { call: CallId(1), rows: Ok(rows) });
    }
    shell.store();
    let post = shell.take_posts().pop().unwrap();
    assert_eq!(files::attachments(&post.body, &post.extensions), Some(("new".to_owned(), vec![photo(1, 100)])));
    assert_eq!((post.kind, post.extensions.tag()), (EventKind::Edit, Some(PostTag([9; 16]))));
    assert!(shell.transfers().is_empty() && shell.done(1).is_some());
    shell.command(2, edit(Seq(2), ""));
    assert!(shell.done(2).unwrap().is_err(), "only a caption may be empty");
}

#[test]
fn rove_10_7_3_an_edit_changes_only_the_caption() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.open_timeline();
    let mut other = photo(2, 7);
    other.info.name = "virus.exe".into();
    let Draft { content_type, body, extensions, .. } = draft(&shell, "the sea", vec![other]);
    shell.down(StreamType::Conversation, &photo_event(&shell, 1, "the lake"));
    let change = LogEvent { kind: EventKind::Edit, refers_to: Seq(1), content_type, body, extensions, ..event(2, 0) };
    shell.down(StreamType::Conversation, &change);
    let mut items = Vec::new();
    shell.look(&mut items);
    for item in [items.remove(0), shell.last()] {
        assert_eq!((item.summary().unwrap(), item.files), ("Photo: the sea".to_owned(), vec![photo(1, 100)]));
    }
    assert_eq!(StoredEvent { seq: Seq(2), encoded: Bytes::new(), event: change }.text(), Some("the sea"));
}

#[test]
fn rove_10_7_4_a_message_with_false_claims_has_no_files() {
    let message = photo_event(&Shell::new(&["a"]), 1, "");
    let honest = photo(1, 100).file;
    let huge = FileRef { size: 1 << 60, ..photo(1, 100).file };
    for files in [&[][..], &[huge], &[honest, honest]] {
        let item =
            timeline::line(&LogEvent { extensions: Extensions::default().with_files(files), ..message.clone() }, BOB);
        assert!(matches!(item.content, Content::Other { .. }) && item.files.is_empty(), "{files:?}");
    }
}

#[test]
fn rove_10_7_6_a_deletion_removes_the_key_and_the_cached_files() {
    let (mut shell, connection) = Shell::in_room(&[]);
    shell.down(StreamType::Conversation, &photo_event(&shell, 1, "old"));
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::None, by_peer: false });
    shell.command(1, edit(Seq(1), "new"));
    shell.store();
    shell.now_ms += 2_000;
    shell.handle(Event::Woke);
    shell.welcome(&[]);
    shell.open_stream(&opened(1));
    shell.down(StreamType::Conversation, &LogEvent { kind: EventKind::Deletion, refers_to: Seq(1), ..event(2, 0) });
    shell.store();
    assert_eq!(shell.file_actions(), [FileAction::Evict { conversation: ROOM, seq: Some(Seq(1)) }]);
    let row = &shell.client.conversation(ROOM).unwrap().row;
    assert!(!row.last_event.windows(32).any(|bytes| bytes == [b'K'; 32]) && shell.last().files.is_empty());
    assert_eq!(shell.deliveries(), [], "the edit has the key too");
}

#[test]
fn a_post_that_cannot_be_stored_uploads_nothing() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::Post(ROOM, draft(&shell, "", vec![photo(1, 100)])));
    let put = shell.writes.remove(0);
    assert!(matches!(put[0], Change::Outbox { change: outbox::Change::Put(_), .. }));
    shell.handle(Event::Stored(Err(Error::store("full"))));
    shell.now_ms += 2_000;
    shell.handle(Event::Woke);
    shell.store();
    assert!(shell.done(1).unwrap().is_err() && shell.transfers().is_empty() && shell.client.sealed_files().is_empty());
}

#[test]
fn invalid_files_make_no_message() {
    let wrong_size = Attachment { file: photo(1, 5).file, ..photo(1, 100) };
    for files in [vec![], vec![photo(1, 1); 2], (0..17).map(|name| photo(name, 1)).collect(), vec![wrong_size]] {
        assert!(Message::with_files("", files, PostOptions::default()).is_err());
    }
}

#[test]
fn the_upload_of_a_group_picture_ends_with_an_answer() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::Upload(ROOM, photo(1, 100).file));
    shell.transfer(201);
    assert_eq!(shell.done(1).unwrap().unwrap(), Answer::Done);
    shell.command(2, Command::Upload(ROOM, photo(2, 100).file));
    shell.now_ms += 60_000;
    shell.handle(Event::Woke);
    assert_eq!((shell.done(2).unwrap().unwrap_err().code(), shell.aborts()), (ErrorCode::Timeout, 1));
}

#[test]
fn a_group_picture_has_time_while_it_advances_and_names_its_outage() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::Upload(ROOM, photo(1, 100_000).file));
    for (status, offset) in [(204, Some(8_192)), (502, None)] {
        let id = shell.transfers()[0].0;
        let answer = TransferAnswer { status, offset, ..TransferAnswer::default() };
        shell.now_ms += if offset.is_some() { 1_000 } else { 59_500 };
        shell.handle(Event::Transferred { id, result: Ok(answer) });
    }
    assert!(shell.done(1).is_none());
    shell.now_ms += 500;
    shell.handle(Event::Woke);
    assert_eq!(shell.done(1).unwrap().unwrap_err().outage().unwrap().status(), Some(502));
}

#[test]
fn only_a_small_jpeg_becomes_an_avatar() {
    let mut shell = Shell::new(&["a"]);
    let jpeg = |side: u8| Bytes::from(vec![0xff, 0xd8, 0xff, 0xc0, 0, 7, 8, side, 0, side, 0]);
    for wrong in [jpeg(255), Bytes::from_static(b"<svg/>"), vec![0; 1 << 20].into()] {
        shell.command(1, Command::SetAvatar(Some(wrong)));
        assert!(shell.done(1).unwrap().is_err());
    }
    shell.command(1, Command::SetAvatar(Some(jpeg(1))));
    let (call, request) = shell.calls().remove(0);
    assert_eq!((request.method, request.content_type()), ("PUT", "image/jpeg"));
    shell.answer(call, Ok(r#"{"avatar":"0707070707070707"}"#));
    assert!(shell.done(1).unwrap().is_ok());
}

#[test]
fn an_answer_without_avatars_does_not_remove_one() {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.handle(Event::Connected { connection: shell.connections[0].0, early: None });
    shell.down(StreamType::Control, &welcome(&[]));
    let handle = "bob".to_owned();
    let avatar = Some(AvatarId([7; 8]));
    let profile = Profile { account: BOB, handle: handle.clone(), name: String::new(), status: None };
    let profiles = Profiles::with_extras(vec![(profile, ProfileExtras { is_bot: false, avatar })]);
    let accounts = Accounts { accounts: vec![AccountInfo { account: BOB, handle, name: String::new() }].into() };
    for is_first in [true, false] {
        shell.command(1, Command::Request(Method::FindAccounts, Bytes::from_static(&[0])));
        answer(&mut shell, Method::FindAccounts, accounts.encode_body());
        assert_eq!(answer(&mut shell, Method::GetProfiles, profiles.encode_body()), is_first);
        assert_eq!(shell.client.account_info(BOB).avatar, avatar);
    }
}
