//! Deleted files and their keys disappear from all nodes, unless a report holds them.

use std::path::Path;

use http::Method;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use rove_protocol::file::{Attachments, FileInfo, FileKey, GroupPicture, segments};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body, ChangeMembers, ChangeSettings, CreateGroup, EventRef, MemberChange, Post, Report};
use rove_protocol::registry::{ErrorCode, EventKind, Method as Call, ReportReason, Role, Setting};
use rove_tests::files::containing;
use rove_tests::person::{Person, Session};
use rove_tests::{Cluster, Server, answered, until};
use serde_json::Value;

use super::{File, Http, files_post};

/// A file and a key that a search of the disks can find. They are random, so compression leaves
/// them as they are.
struct Canary {
    file: File,
    content: String,
    key: String,
}

impl Canary {
    fn new() -> Self {
        let [content, key] = [(); 2].map(|()| File::random(16).sha256.to_string()[..32].to_owned());
        // The first bytes let it pass as an avatar.
        Self { file: File::of([b"\xff\xd8\xff", content.as_bytes()].concat()), content, key }
    }

    fn key(&self) -> FileKey {
        FileKey(self.key.as_bytes().try_into().unwrap())
    }

    fn message(&self) -> Post {
        message(&self.file, FileInfo { key: self.key(), ..FileInfo::default() })
    }
}

fn message(file: &File, info: FileInfo) -> Post {
    let body = Attachments { caption: "look".to_owned(), files: vec![info].into() };
    Post { body: body.encode_body().into(), ..files_post(&[file.reference()]) }
}

struct Member {
    person: Person,
    session: Session,
    http: Http,
}

impl Member {
    async fn new(server: &Server, handle: &str) -> Self {
        let person = Person::sign_up(server, handle).await;
        Self { session: person.connect(server).await, http: Http::new(server, &person.token), person }
    }

    /// Repeats a request until it succeeds. Panics if it fails permanently.
    async fn call(&mut self, method: Call, body: &impl Body) {
        until("the success of a request", async || {
            let code = self.session.request(method, body.encode_body()).await.code;
            assert!(matches!(code, ErrorCode::None | ErrorCode::Unavailable | ErrorCode::Busy), "{method}: {code}");
            code == ErrorCode::None
        })
        .await;
    }

    async fn create_group(&mut self, other: &Self) -> ConversationId {
        let members = vec![MemberChange { account: other.person.account(), role: Role::Member }].into();
        self.call(Call::CreateGroup, &CreateGroup { nonce: [1; 16], title: "lakes".to_owned(), members }).await;
        ConversationId::group(self.person.account(), [1; 16])
    }

    async fn send(&mut self, group: ConversationId, file: &File, post: Post) -> Seq {
        self.http.upload(group, file).await;
        self.session.try_post(group, post).await.unwrap()
    }

    async fn set_picture(&mut self, conversation: ConversationId, canary: &Canary) {
        self.http.upload(conversation, &canary.file).await;
        let changes = vec![Setting::Picture.to(&GroupPicture { file: canary.file.reference(), key: canary.key() })];
        self.call(Call::ChangeSettings, &ChangeSettings { conversation, changes: changes.into() }).await;
    }

    async fn set_avatar(&self, canary: &Canary) {
        let answer = self.http.call(Method::PUT, "/v1/account/avatar", &[], canary.file.bytes.clone()).await;
        assert_eq!(answer.status, 200);
    }
}

fn admin(server: &Server, arguments: &[&str]) -> Option<String> {
    let (code, output, _) = tokio::task::block_in_place(|| server.admin(arguments));
    (code == Some(0)).then_some(output)
}

async fn on_every_node(cluster: &Cluster, text: &str) {
    for node in cluster.ids() {
        until("a copy on each node", async || !containing(cluster.node(node).dir(), text).is_empty()).await;
    }
}

async fn gone(dir: &Path, what: &str, text: &str) {
    until(&format!("the end of the last copy of {what}"), async || {
        // A search reads all files of the nodes, so it must not run all the time.
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        containing(dir, text).is_empty()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_files_and_their_keys_leave_the_disks_of_all_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(dir.path(), 3, "flush_s = 1\nerase_within_s = 16\n");
    let mut alice = Member::new(cluster.node(1), "alice").await;
    let mut bob = Member::new(cluster.node(2), "bob").await;
    let group = alice.create_group(&bob).await;
    let [kept, picture, deleted, expired, erased, old_picture, avatar, old_avatar] = [(); 8].map(|()| Canary::new());
    let kept_at = alice.send(group, &kept.file, kept.message()).await;
    let deleted_at = alice.send(group, &deleted.file, deleted.message()).await;
    let edit = Post { kind: EventKind::Edit, refers_to: deleted_at, ..deleted.message() };
    alice.session.try_post(group, edit).await.unwrap();
    let erased_at = bob.send(group, &erased.file, erased.message()).await;
    alice.set_picture(group, &old_picture).await;
    bob.set_avatar(&old_avatar).await;
    for canary in [&deleted, &erased, &old_picture] {
        on_every_node(&cluster, &canary.content).await;
        on_every_node(&cluster, &canary.key).await;
    }
    on_every_node(&cluster, &old_avatar.content).await;

    alice.session.delete(group, deleted_at).await;
    assert_eq!(alice.http.download(group, deleted_at, &deleted.file).await.status, 404);
    let extensions = expired.message().extensions.with_expiry(Some(1));
    let expired_at = alice.send(group, &expired.file, Post { extensions, ..expired.message() }).await;
    alice.set_picture(group, &picture).await;
    bob.set_avatar(&avatar).await;
    on_every_node(&cluster, &avatar.content).await;
    answered("the deletion of bob", async || admin(cluster.node(1), &["account", "delete", "bob", "--now"])).await;

    for (what, canary) in [
        ("the deleted file", &deleted),
        ("the expired file", &expired),
        ("the file of the deleted account", &erased),
        ("the old picture", &old_picture),
        ("the avatar of the deleted account", &avatar),
        ("the old avatar", &old_avatar),
    ] {
        gone(dir.path(), what, &canary.content).await;
        gone(dir.path(), &format!("the key of {what}"), &canary.key).await;
    }
    for node in cluster.ids() {
        let http = Http::new(cluster.node(node), &alice.person.token);
        for (seq, canary) in [(deleted_at, &deleted), (expired_at, &expired), (erased_at, &erased)] {
            assert_eq!(http.download(group, seq, &canary.file).await.status, 404);
        }
        for (seq, canary) in [(kept_at, &kept), (Seq(0), &picture)] {
            assert_eq!(http.download(group, seq, &canary.file).await.body, canary.file.bytes);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_4_2_a_hash_neither_gives_a_file_nor_brings_it_back() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let mut alice = Member::new(&server, "alice").await;
    let mut bob = Member::new(&server, "bob").await;
    let mut carol = Member::new(&server, "carol").await;
    let canary = Canary::new();
    let group = alice.create_group(&bob).await;
    let seq = bob.send(group, &canary.file, canary.message()).await;
    let changes = vec![MemberChange { account: carol.person.account(), role: Role::Admin }].into();
    alice.call(Call::ChangeMembers, &ChangeMembers { conversation: group, changes }).await;

    assert_eq!(carol.http.progress(group, &canary.file).await.status, 404);
    assert_eq!(carol.http.forward((group, seq), group, &canary.file).await.status, 404);
    assert_eq!(carol.session.try_post(group, canary.message()).await, Err(ErrorCode::FileMissing));
    let changes = vec![Setting::Picture.to(&GroupPicture { file: canary.file.reference(), key: canary.key() })].into();
    let change = ChangeSettings { conversation: group, changes }.encode_body();
    assert_eq!(carol.session.request(Call::ChangeSettings, change).await.code, ErrorCode::FileMissing);

    alice.session.delete(group, seq).await;
    assert_eq!(alice.session.try_post(group, canary.message()).await, Err(ErrorCode::FileMissing));
    gone(dir.path(), "the file", &canary.content).await;
    assert_eq!(bob.session.try_post(group, canary.message()).await, Err(ErrorCode::FileMissing));
}

fn encrypted(key: FileKey, plain: &[u8]) -> File {
    let key = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key.0).unwrap());
    let count = segments::count(plain.len() as u64);
    let seal = |(index, segment): (u64, &[u8])| {
        let mut bytes = segment.to_vec();
        let nonce = segments::nonce(index, index + 1 == count);
        key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes).unwrap();
        bytes
    };
    File::of((0..).zip(plain.chunks(segments::SEGMENT)).flat_map(seal).collect::<Vec<u8>>())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_gets_a_deleted_file_until_its_report_is_closed() {
    let dir = tempfile::tempdir().unwrap();
    let evidence = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let mut alice = Member::new(&server, "alice").await;
    let mut bob = Member::new(&server, "bob").await;
    let group = alice.create_group(&bob).await;
    let plain = File::random(150_000).bytes;
    let key = FileKey([7; 32]);
    let file = encrypted(key, &plain);
    let name = "../../name".to_owned();
    let info = FileInfo { key, name, preview_size: 1_000, size: 149_000, ..FileInfo::default() };
    let seq = bob.send(group, &file, message(&file, info)).await;
    let other = Canary::new();
    let other_at = bob.send(group, &other.file, other.message()).await;
    let account = bob.person.account();
    let events = vec![EventRef { seq }].into();
    let report = Report { conversation: group, account, events, reason: ReportReason::Spam, comment: String::new() };
    alice.call(Call::Report, &report).await;
    bob.session.delete(group, seq).await;
    bob.session.delete(group, other_at).await;
    assert_eq!(alice.http.download(group, seq, &file).await.status, 404);
    gone(dir.path(), "the file without a report", &other.content).await;

    let list: Value = serde_json::from_str(&admin(&server, &["report", "list", "--json"]).unwrap()).unwrap();
    let number = list["reports"][0]["report"].to_string();
    let reported = &list["reports"][0]["messages"][0];
    assert_eq!([&reported["text"], &reported["files"][0]["name"]], ["look", "../../name"]);
    let save = ["report", "save", &number, evidence.path().to_str().unwrap()];
    admin(&server, &save).unwrap();
    let saved = evidence.path().join(file.sha256.to_string());
    assert!(std::fs::read(&saved).unwrap() == plain[1_000..]);
    assert!(std::fs::read(saved.with_extension("preview")).unwrap() == plain[..1_000]);

    assert!(has_bytes(dir.path(), &file.bytes));
    admin(&server, &["report", "close", &number]).unwrap();
    assert_eq!(admin(&server, &save), None);
    until("the end of the reported file", async || !has_bytes(dir.path(), &file.bytes)).await;
}

/// Returns whether a file in `dir` has exactly these bytes.
fn has_bytes(dir: &Path, bytes: &[u8]) -> bool {
    std::fs::read_dir(dir).into_iter().flatten().flatten().any(|entry| {
        let has_length = entry.metadata().is_ok_and(|about| about.len() == bytes.len() as u64);
        has_bytes(&entry.path(), bytes) || has_length && std::fs::read(entry.path()).is_ok_and(|found| found == bytes)
    })
}
