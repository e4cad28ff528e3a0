//! Tests of posts with files: which are accepted, and who may upload and download.

use rove_protocol::extension::Extensions;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Post;
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension, Role, Setting};

use super::support::*;
use crate::apply_version::FIRST;
use crate::command::{Actor, ConversationCommand, ConversationOutcome, Effect, FileCheck};
use crate::conversation::read;

/// Returns a file with 100 bytes for each unit of `number`.
pub(super) fn file(number: u8) -> FileRef {
    FileRef { sha256: FileHash([number; 32]), size: u64::from(number) * 100 }
}

pub(super) fn with_files(no: u64, numbers: &[u8]) -> Post {
    let files: Vec<_> = numbers.iter().copied().map(file).collect();
    let extensions = Extensions::default().with_files(&files);
    Post { content_type: ContentType::Files, extensions, ..message(no, "the keys") }
}

pub(super) fn edit(no: u64, seq: u64, numbers: &[u8]) -> Post {
    Post { kind: EventKind::Edit, refers_to: Seq(seq), ..with_files(no, numbers) }
}

/// Returns a group of alice, the owner, and bob.
pub(super) fn group() -> (World, ConversationId) {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member)]);
    (world, id)
}

impl World {
    /// Adds an answer that the voters give now.
    pub(super) fn checked(&self, command: ConversationCommand, stored: bool) -> ConversationCommand {
        let check = FileCheck { applied: self.machine.applied(), stored };
        ConversationCommand::WithFiles { check, command: Box::new(command) }
    }

    /// Posts after an upload.
    pub(super) fn send(&mut self, id: ConversationId, actor: Actor, post: &Post) -> ConversationOutcome {
        self.run(self.checked(post_command(id, actor, writer_of(actor), post), true))
    }

    fn send_without_upload(&mut self, id: ConversationId, actor: Actor, post: &Post) -> ConversationOutcome {
        self.run(self.checked(post_command(id, actor, writer_of(actor), post), false))
    }

    /// Returns the numbers of the files that have a row.
    pub(super) fn held(&self) -> Vec<u8> {
        read::files(&self.store, PARTITION, None, usize::MAX).unwrap().iter().map(|one| one.file.sha256.0[0]).collect()
    }

    pub(super) fn used(&self, actor: Actor) -> u64 {
        read::used(&self.store, PARTITION, actor.account).unwrap()
    }

    pub(super) fn may_download(&self, id: ConversationId, actor: Actor, seq: u64, number: u8) -> bool {
        let found = read::visible_file(&self.store, PARTITION, id, actor.account, Seq(seq), file(number).sha256);
        found.unwrap().inspect(|found| assert_eq!(*found, file(number))).is_some()
    }

    fn may_upload(&self, id: ConversationId, actor: Actor) -> Result<(), ErrorCode> {
        read::may_upload(&self.store, PARTITION, id, actor.account).unwrap()
    }
}

#[test]
fn a_message_holds_its_files_and_counts_them_for_its_author() {
    let (mut world, id) = group();
    posted(world.send(id, bob(), &with_files(1, &[2, 1])));
    let attached = Effect::FilesAttached { conversation: id, account: bob().account, files: vec![file(2), file(1)] };
    assert!(world.effects.contains(&attached));
    assert_eq!((world.held(), world.used(bob()), world.used(alice())), (vec![1, 2], 300, 0));
    let row = read::file(&world.store, PARTITION, id, file(2).sha256).unwrap().unwrap();
    assert_eq!((row.size, row.time_ms), (200, world.now_ms));
}

#[test]
fn a_reply_in_a_thread_holds_its_files() {
    let (mut world, id) = group();
    world.say(id, alice(), 1, "root");
    let post = with_files(1, &[1]);
    posted(world.send(id, bob(), &Post { extensions: post.extensions.clone().with_thread(Some(Seq(2))), ..post }));
    assert!(world.held() == [1] && world.may_download(id, alice(), 3, 1));
}

#[test]
fn rove_10_4_1_a_missing_file_uses_up_the_number() {
    let (mut world, id) = group();
    let missing = refused_permanently(1, ErrorCode::FileMissing);
    assert_eq!(world.send_without_upload(id, bob(), &with_files(1, &[1])), missing);
    assert_eq!(world.send(id, bob(), &with_files(1, &[1])), missing, "a repeat gets the old outcome");
    assert_eq!((world.held(), world.used(bob())), (vec![], 0));
    posted(world.send(id, bob(), &with_files(2, &[1])));
}

#[test]
fn rove_10_4_2_a_known_hash_does_not_give_a_later_member_the_file() {
    let (mut world, id) = group();
    world.send(id, bob(), &with_files(1, &[1]));
    world.change(alice(), id, &[(carol(), Role::Member)]);
    let outcome = world.send_without_upload(id, carol(), &with_files(1, &[1]));
    assert_eq!(outcome, refused_permanently(1, ErrorCode::FileMissing));
    assert!((0..6).all(|seq| !world.may_download(id, carol(), seq, 1)));
}

#[test]
fn a_stranger_cannot_post_a_file() {
    let (mut world, id) = group();
    assert_eq!(world.send(id, carol(), &with_files(1, &[1])), refusal(1, ErrorCode::NotFound, false, 1));
    assert!(world.held().is_empty());
}

#[test]
fn a_file_cannot_be_posted_again_with_another_size() {
    let (mut world, id) = group();
    world.send(id, bob(), &with_files(1, &[1]));
    let extensions = Extensions::default().with_files(&[FileRef { size: 1, ..file(1) }]);
    let outcome = world.send(id, bob(), &Post { extensions, ..with_files(2, &[]) });
    assert_eq!(outcome, refused_permanently(2, ErrorCode::FileMissing));
}

#[test]
fn rove_10_4_3_a_repeat_gets_its_outcome_but_no_deleted_file_back() {
    let (mut world, id) = group();
    let post = with_files(1, &[1]);
    let seq = posted(world.send(id, bob(), &post)).seq;
    assert_eq!(posted(world.send(id, bob(), &post)).seq, seq);
    assert_eq!(world.used(bob()), 100);
    world.post(id, alice(), &about(1, EventKind::Deletion, seq.0));
    assert_eq!(posted(world.send_without_upload(id, bob(), &post)).seq, seq);
    assert_eq!(posted(world.send(id, bob(), &post)).seq, seq);
    assert!(world.effects.is_empty() && world.held().is_empty());
}

#[test]
fn an_answer_from_before_a_file_was_freed_is_asked_for_again() {
    let (mut world, id) = group();
    world.send(id, bob(), &with_files(1, &[1]));
    world.send(id, bob(), &with_files(2, &[2]));
    let [kept, freed] = [(3, 2), (4, 1)]
        .map(|(no, number)| world.checked(post_command(id, bob(), writer_of(bob()), &with_files(no, &[number])), true));
    let deletion = post_command(id, alice(), writer_of(alice()), &about(1, EventKind::Deletion, 2));
    let outcomes = world.entry(&[deletion, kept, freed]);
    assert!(matches!(outcomes[1], ConversationOutcome::Posted(_)), "{outcomes:?}");
    assert_eq!((&outcomes[2], world.held()), (&refusal(4, ErrorCode::Unavailable, false, 4), vec![2]));
    posted(world.send(id, bob(), &with_files(4, &[1])));
}

#[test]
fn a_post_that_was_not_checked_is_refused_for_now() {
    let (mut world, id) = group();
    assert_eq!(world.post(id, bob(), &with_files(1, &[1])), refusal(1, ErrorCode::Unavailable, false, 1));
    posted(world.send(id, bob(), &with_files(1, &[1])));
}

#[test]
fn earlier_apply_versions_know_no_files() {
    let mut world = World::raised_to(FIRST);
    let id = world.direct(alice(), bob());
    assert_eq!(world.send(id, bob(), &with_files(1, &[1])), failed(ErrorCode::Unavailable));
    assert_eq!(world.post(id, bob(), &with_files(1, &[1])), refused_permanently(1, ErrorCode::CriticalExtension));
    assert_eq!(world.may_upload(id, bob()), Err(ErrorCode::Unavailable));
}

#[test]
fn rove_10_4_4_invalid_lists_of_files_are_rejected() {
    let (mut world, id) = group();
    world.say(id, bob(), 1, "text");
    let broken = Extensions::default().with(PostExtension::Files.0, "?".into());
    let posts = [
        with_files(2, &[1, 1]),
        with_files(3, &(1..=17).collect::<Vec<_>>()),
        Post { extensions: broken, ..with_files(4, &[]) },
        Post { kind: EventKind::Reaction, ..edit(5, 2, &[1]) },
        Post { kind: EventKind::Deletion, ..edit(6, 2, &[1]) },
    ];
    for post in posts {
        assert_eq!(world.send(id, bob(), &post), refused_permanently(post.post_no.0, ErrorCode::InvalidArgument));
    }
    assert!(world.held().is_empty());
}

#[test]
fn rove_10_4_5_a_request_to_a_stranger_has_no_files() {
    let mut world = World::raised();
    let command = Box::new(ConversationCommand::CreateDirect { actor: alice(), peer: bob().account });
    let id = found(&world.run(ConversationCommand::Ask { strangers: vec![bob().account], command }));
    assert_eq!((world.may_upload(id, alice()), world.may_upload(id, bob())), (Err(ErrorCode::Forbidden), Ok(())));
    assert_eq!(world.send(id, alice(), &with_files(1, &[1])), refused_permanently(1, ErrorCode::Forbidden));
    posted(world.send(id, bob(), &with_files(1, &[2])));
    assert_eq!(world.may_upload(id, alice()), Ok(()), "the answer has accepted the request");
    posted(world.send(id, alice(), &with_files(2, &[1])));
}

#[test]
fn rove_10_4_6_an_edit_names_exactly_the_files_of_its_message() {
    let (mut world, id) = group();
    world.send(id, bob(), &with_files(1, &[1, 2]));
    world.say(id, bob(), 2, "text");
    for post in [edit(3, 2, &[1]), edit(4, 2, &[2, 1]), edit(5, 2, &[1, 3]), edit(6, 2, &[]), edit(7, 3, &[1])] {
        assert_eq!(world.send(id, bob(), &post), refused_permanently(post.post_no.0, ErrorCode::InvalidArgument));
    }
    posted(world.post(id, bob(), &edit(8, 2, &[1, 2])));
    posted(world.post(id, bob(), &edit(9, 2, &[1, 2])));
    assert_eq!((world.held(), world.used(bob())), (vec![1, 2], 300));
}

#[test]
fn an_edit_gives_no_access_to_a_file() {
    let (mut world, id) = group();
    world.send(id, bob(), &with_files(1, &[1]));
    world.change(alice(), id, &[(carol(), Role::Member)]);
    let seq = posted(world.post(id, bob(), &edit(2, 2, &[1]))).seq;
    assert!(!world.may_download(id, carol(), seq.0, 1) && world.may_download(id, alice(), 2, 1));
}

#[test]
fn only_accounts_that_see_the_message_may_download() {
    let (mut world, id) = group();
    world.send(id, alice(), &with_files(1, &[1]));
    world.change(alice(), id, &[(bob(), Role::None), (carol(), Role::ReadOnly)]);
    world.send(id, alice(), &with_files(2, &[2]));
    let rights = |actor| [world.may_download(id, actor, 2, 1), world.may_download(id, actor, 4, 2)];
    assert_eq!([alice(), bob(), carol(), dave()].map(rights), [[true, true], [true, false], [false, true], [false; 2]]);
    assert!(!world.may_download(id, bob(), 2, 2), "that message has another file");
    assert!([0, 1, 5, u64::MAX].iter().all(|seq| !world.may_download(id, alice(), *seq, 1)));
}

#[test]
fn a_blocked_account_may_send_files_that_the_blocker_cannot_get() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    world.run(ConversationCommand::Block { actor: alice(), peer: bob().account, blocked: true });
    assert_eq!((world.may_upload(id, alice()), world.may_upload(id, bob())), (Err(ErrorCode::Forbidden), Ok(())));
    posted(world.send(id, bob(), &with_files(1, &[1])));
    assert!(world.may_download(id, bob(), 2, 1) && !world.may_download(id, alice(), 2, 1));
}

#[test]
fn a_block_without_a_conversation_is_not_revealed_by_an_upload() {
    let mut world = World::raised();
    world.run(ConversationCommand::Block { actor: alice(), peer: bob().account, blocked: true });
    let id = ConversationId::direct(alice().account, bob().account);
    assert_eq!(world.may_upload(id, bob()), Err(ErrorCode::NotFound));
}

#[test]
fn an_upload_needs_the_right_to_post_or_to_set_the_picture() {
    let (mut world, id) = group();
    world.change(alice(), id, &[(carol(), Role::ReadOnly), (dave(), Role::Member)]);
    world.change(alice(), id, &[(dave(), Role::None)]);
    let forbidden = Err(ErrorCode::Forbidden);
    let answers = [bob(), carol(), dave(), person(9)].map(|actor| world.may_upload(id, actor));
    assert_eq!(answers, [Ok(()), forbidden, forbidden, Err(ErrorCode::NotFound)]);
    world.set(alice(), id, &[Setting::MayPost.to(&Role::Admin)]);
    assert_eq!(world.may_upload(id, bob()), forbidden);
    world.set(alice(), id, &[Setting::MayEdit.to(&Role::Member)]);
    assert_eq!(world.may_upload(id, bob()), Ok(()));
    assert_eq!(world.send(id, bob(), &with_files(1, &[1])), refused_permanently(1, ErrorCode::Forbidden));
}

#[test]
fn the_files_of_a_partition_are_listed_in_pages() {
    let (mut world, group) = group();
    let direct = world.direct(alice(), bob());
    world.send(group, bob(), &with_files(1, &[255, 1, 2]));
    world.send(direct, bob(), &with_files(1, &[1, 255]));
    let mut paged = Vec::new();
    let mut after = None;
    while let [page @ .., last] = &read::files(&world.store, PARTITION, after, 2).unwrap()[..] {
        assert!(page.len() < 2);
        paged.extend(page.iter().chain([last]).map(|one| (one.conversation, one.file)));
        after = Some((last.conversation, last.file.sha256));
    }
    let mut all = [(group, 255), (group, 1), (group, 2), (direct, 1), (direct, 255)].map(|(id, n)| (id, file(n)));
    all.sort();
    assert_eq!(paged, all);
}
