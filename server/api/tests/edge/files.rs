//! Tests of posts with files, with voters whose answers the test gives.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rove_protocol::extension::Extensions;
use rove_protocol::file::{FileHash, FileKey, FileRef, GroupPicture};
use rove_protocol::ids::{AccountId, ConversationId, Seq, WriterId};
use rove_protocol::message::{Body as _, ChangeSettings, ConversationDown, LineDetails, Open, Post};
use rove_protocol::registry::{ErrorCode, EventKind, Method, Setting, StreamType};
use rove_protocol::wire::Wire as _;
use rove_server_api::edge::{EdgeConfig, Uploads};
use tokio::sync::{mpsc, oneshot};

use crate::support::{Stream, World, post, soon};

const FILE: FileRef = FileRef { sha256: FileHash([1; 32]), size: 100 };

type Question = (AccountId, Vec<FileRef>, oneshot::Sender<bool>);

#[derive(Debug)]
struct Voters(mpsc::Sender<Question>);

impl Uploads for Voters {
    fn are_stored(&self, _: ConversationId, account: AccountId, files: Vec<FileRef>) -> BoxFuture<'_, Option<bool>> {
        let (answer, answered) = oneshot::channel();
        self.0.try_send((account, files, answer)).unwrap();
        answered.map(Result::ok).boxed()
    }

    fn ciphertext(&self, _: ConversationId, _: FileRef) -> BoxFuture<'_, Option<Vec<u8>>> {
        std::future::ready(None).boxed()
    }

    fn limits(&self) -> rove_protocol::message::FileLimits {
        rove_protocol::message::FileLimits::default()
    }
}

async fn start() -> (World, mpsc::Receiver<Question>) {
    let (questions, asked) = mpsc::channel(8);
    let uploads = Some(Arc::new(Voters(questions)) as _);
    let drain = Duration::from_millis(300);
    let world = World::start_with(EdgeConfig { uploads, drain, ..EdgeConfig::default() }).await;
    (world, asked)
}

/// Waits until the voters are asked for [`FILE`]. If the result is dropped, they cannot be reached.
async fn question(asked: &mut mpsc::Receiver<Question>, author: AccountId) -> oneshot::Sender<bool> {
    let (account, files, answer) = soon("a question", asked.recv()).await.unwrap();
    assert_eq!((account, files), (author, vec![FILE]));
    answer
}

fn with_file(number: u64) -> Post {
    Post { extensions: Extensions::default().with_files(&[FILE]), ..post(number, "the key") }
}

/// Returns the code of the next answer, and whether its number is used up.
async fn refusal(stream: &mut Stream) -> (ErrorCode, bool) {
    match stream.answer().await {
        ConversationDown::Refused(refused) => (refused.code, refused.consumed),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_post_that_waits_for_its_files_delays_only_its_own_stream() {
    let (world, mut asked) = start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let b = world.session(&bob).await;
    let group = a.group(&[bob.account]).await;
    let direct = a.direct(bob.account).await.conversation;
    let mut hers = a.open(group, 1).await;
    let mut other = a.open(direct, 1).await;
    let mut his = Stream::open(&b.connection, StreamType::Conversation).await;
    his.send(&Open::new(group, Seq(1), Seq(0), WriterId([8; 16]))).await;
    for stream in [&mut hers, &mut other, &mut his] {
        stream.opened().await;
    }
    for post in [post(1, "before"), with_file(2), post(3, "between"), with_file(4), post(5, "after")] {
        hers.send(&post).await;
    }
    let answer = question(&mut asked, alice.account).await;
    assert_eq!(hers.posted().await.seq, Seq(2));
    other.send(&post(1, "elsewhere")).await;
    other.posted().await;
    his.send(&post(1, "overtakes")).await;
    assert_eq!(his.posted().await.seq, Seq(3));

    answer.send(true).unwrap();
    question(&mut asked, alice.account).await.send(true).unwrap();
    for number in 2..=5 {
        let posted = hers.posted().await;
        assert_eq!((posted.post_no.0, posted.seq.0), (number, number + 2));
    }
    hers.send(&Post { kind: EventKind::Edit, refers_to: Seq(4), ..with_file(6) }).await;
    hers.posted().await;
    assert!(asked.is_empty(), "an edit needs no upload");
    world.stop().await;
}

#[tokio::test]
async fn only_an_answer_of_the_voters_uses_up_the_number_of_a_post() {
    let (world, mut asked) = start().await;
    let alice = world.user("alice").await;
    let mut a = world.session(&alice).await;
    let group = a.group(&[]).await;
    let mut stream = a.open(group, 1).await;
    stream.opened().await;
    for (stored, expected) in [
        (None, [(ErrorCode::Unavailable, false), (ErrorCode::Gap, false)]),
        (Some(false), [(ErrorCode::FileMissing, true), (ErrorCode::Cancelled, true)]),
    ] {
        stream.send(&with_file(1)).await;
        stream.send(&Post { kind: EventKind::Void, ..post(2, "") }).await;
        let answer = question(&mut asked, alice.account).await;
        assert_ne!(stored.map(move |stored| answer.send(stored).is_ok()), Some(false));
        assert_eq!([refusal(&mut stream).await, refusal(&mut stream).await], expected);
    }
    world.stop().await;
}

#[tokio::test]
async fn members_get_the_key_of_an_uploaded_picture_in_their_inbox() {
    let (world, mut asked) = start().await;
    let alice = world.user("alice").await;
    let mut a = world.session(&alice).await;
    let picture = GroupPicture { file: FILE, key: FileKey([7; 32]) };
    let change =
        ChangeSettings { conversation: a.group(&[]).await, changes: vec![Setting::Picture.to(&picture)].into() };
    for (stored, code) in [(false, ErrorCode::FileMissing), (true, ErrorCode::None)] {
        let voters = async { question(&mut asked, alice.account).await.send(stored).unwrap() };
        assert_eq!(tokio::join!(a.ask(Method::ChangeSettings, change.encode_body()), voters).0.code, code);
    }
    let settings = LineDetails::of(&a.inbox().await.line().await.extensions).settings.unwrap();
    assert_eq!(settings.get(Setting::Picture), Some(&picture.to_bytes()));
    world.stop().await;
}
