//! Tests of how long files are held: by messages, by reports, and as the picture of a group.

use rove_protocol::file::{FileKey, FileRef, GroupPicture};
use rove_protocol::ids::{ConversationId, MessageId, Seq};
use rove_protocol::message::{Field, Post};
use rove_protocol::registry::{ErrorCode, EventKind, ReportReason, Role, Setting};

use super::files::{edit, file, group, with_files};
use super::support::*;
use crate::command::{Actor, ConversationCommand, ConversationOutcome, Effect};
use crate::conversation::{erasure_step, read};

const DONE: ConversationOutcome = ConversationOutcome::Done;
/// The body of [`with_files`].
const KEYS: &[u8] = b"the keys";

pub(super) fn picture(number: u8) -> Field {
    Setting::Picture.to(&GroupPicture { file: file(number), key: FileKey([!number; 32]) })
}

impl World {
    /// Returns the numbers of the files that the last entry has freed.
    fn freed(&self) -> Vec<u8> {
        let of = |effect: &Effect| match effect {
            Effect::FilesFreed { files, .. } => files.clone(),
            _ => Vec::new(),
        };
        self.effects.iter().flat_map(of).map(|sha256| sha256.0[0]).collect()
    }

    fn has_bytes(&self, bytes: &[u8]) -> bool {
        self.store.rows().iter().any(|(_, value)| value.windows(bytes.len()).any(|window| window == bytes))
    }

    fn delete(&mut self, id: ConversationId, actor: Actor, no: u64, seq: u64) -> Vec<u8> {
        posted(self.post(id, actor, &about(no, EventKind::Deletion, seq)));
        self.freed()
    }

    pub(super) fn expire(&mut self) -> Vec<u8> {
        let due = read::expired(&self.store, PARTITION, self.now_ms, 9).unwrap();
        assert_eq!(self.run(ConversationCommand::Expire { due }), DONE);
        self.freed()
    }

    /// Lets alice report events of bob. Returns the number of the report.
    pub(super) fn report_bob(&mut self, conversation: ConversationId, seqs: &[u64]) -> MessageId {
        let actor = alice();
        let account = bob().account;
        let seqs = seqs.iter().copied().map(Seq).collect();
        let reason = ReportReason::Spam;
        let comment = String::new();
        assert_eq!(self.run(ConversationCommand::Report { actor, conversation, account, seqs, reason, comment }), DONE);
        read::reports(&self.store, PARTITION, rove_protocol::ids::MessageId(0), &|_| true, 9).unwrap().pop().unwrap().0
    }

    fn close(&mut self, report: MessageId) -> Vec<u8> {
        assert_eq!(self.run(ConversationCommand::CloseReport { report }), DONE);
        self.freed()
    }

    pub(super) fn set_checked(
        &mut self,
        actor: Actor,
        conversation: ConversationId,
        changes: &[Field],
        stored: bool,
    ) -> ConversationOutcome {
        let changes = changes.iter().map(Into::into).collect();
        self.run(self.checked(ConversationCommand::ChangeSettings { actor, conversation, changes }, stored))
    }
}

/// Returns a group in which bob has posted two files at seq 2, and has edited the caption twice.
fn edited(expires_s: Option<u64>) -> (World, ConversationId) {
    let (mut world, id) = group();
    let post = with_files(1, &[1, 2]);
    posted(world.send(id, bob(), &Post { extensions: post.extensions.clone().with_expiry(expires_s), ..post }));
    for no in [2, 3] {
        posted(world.post(id, bob(), &edit(no, 2, &[1, 2])));
        assert!(world.freed().is_empty());
    }
    assert!(world.has_bytes(KEYS) && world.may_download(id, alice(), 2, 1));
    (world, id)
}

fn assert_gone(world: &World, id: ConversationId) {
    assert_eq!((world.held(), world.used(bob())), (vec![], 0));
    assert!(!world.has_bytes(KEYS) && !world.has_bytes(&file(1).sha256.0) && !world.may_download(id, alice(), 2, 1));
}

#[test]
fn rove_10_4_7_a_deletion_frees_the_files_and_erases_their_keys() {
    for (actor, no) in [(bob(), 4), (alice(), 1)] {
        let (mut world, id) = edited(None);
        assert_eq!(world.delete(id, actor, no, 2), [1, 2]);
        assert_gone(&world, id);
        assert!(world.delete(id, actor, no + 1, 2).is_empty());
    }
}

#[test]
fn an_edit_of_a_deleted_message_keeps_no_key() {
    let (mut world, id) = edited(None);
    world.delete(id, alice(), 1, 2);
    posted(world.post(id, bob(), &edit(4, 2, &[1, 2])));
    assert_gone(&world, id);
}

#[test]
fn a_disappearing_message_frees_its_files() {
    let (mut world, id) = edited(Some(5));
    assert!(world.expire().is_empty());
    world.now_ms += 5_000;
    assert_eq!(world.expire(), [1, 2]);
    assert_gone(&world, id);
}

#[test]
fn the_time_limit_of_a_group_frees_files() {
    let (mut world, id) = group();
    world.set(alice(), id, &[Setting::Keep.to(&5u64)]);
    world.send(id, bob(), &with_files(1, &[1]));
    world.now_ms += 5_000;
    assert_eq!(world.expire(), [1]);
    assert_gone(&world, id);
}

#[test]
fn a_deleted_message_that_expires_releases_its_files_once() {
    let (mut world, id) = edited(Some(5));
    world.send(id, bob(), &with_files(4, &[1]));
    assert_eq!(world.delete(id, bob(), 5, 2), [2]);
    world.now_ms += 5_000;
    assert_eq!((world.expire(), world.held(), world.used(bob())), (vec![], vec![1], 100));
}

#[test]
fn the_erasure_of_an_account_frees_its_files() {
    let (mut world, id) = edited(None);
    let step = erasure_step(&world.store, PARTITION, id, bob().account, Seq(1)).unwrap();
    world.run(step.command.unwrap());
    assert_eq!(world.freed(), [1, 2]);
    assert_gone(&world, id);
}

#[test]
fn an_erasure_leaves_no_key_in_an_edit_of_a_later_step() {
    let (mut world, id) = edited(None);
    world.run(ConversationCommand::EraseEvents { conversation: id, account: bob().account, seqs: vec![Seq(2)] });
    assert_gone(&world, id);
}

#[test]
fn a_file_of_two_messages_is_freed_with_the_last_one() {
    let (mut world, id) = group();
    world.send(id, bob(), &with_files(1, &[1]));
    world.send(id, alice(), &with_files(1, &[1]));
    assert!(world.delete(id, bob(), 2, 2).is_empty());
    assert_eq!((world.used(bob()), world.used(alice())), (0, 100));
    assert!(world.may_download(id, bob(), 3, 1) && !world.may_download(id, bob(), 2, 1));
    assert_eq!(world.delete(id, alice(), 2, 3), [1]);
}

#[test]
fn a_copy_in_another_conversation_has_its_own_row() {
    let (mut world, id) = edited(None);
    let direct = world.direct(alice(), bob());
    world.send(direct, alice(), &with_files(1, &[1]));
    assert_eq!((world.delete(id, bob(), 4, 2), world.held()), (vec![1, 2], vec![1]));
    assert!(world.may_download(direct, bob(), 2, 1));
}

#[test]
fn a_post_and_its_deletion_in_one_entry_leave_no_row() {
    let (mut world, id) = group();
    let [post, deletion] = [with_files(1, &[1]), about(2, EventKind::Deletion, 2)]
        .map(|post| post_command(id, bob(), writer_of(bob()), &post));
    world.entry(&[world.checked(post, true), deletion]);
    assert_eq!(world.freed(), [1]);
    assert_gone(&world, id);
}

#[test]
fn rove_10_4_8_an_open_report_holds_files_but_not_for_members() {
    let (mut world, id) = edited(None);
    let report = world.report_bob(id, &[2, 2, 3, 4]);
    assert!(world.delete(id, bob(), 4, 2).is_empty());
    assert_eq!((world.held(), world.used(bob())), (vec![1, 2], 0));
    assert!(!world.may_download(id, alice(), 2, 1));
    assert_eq!(world.close(report), [1, 2]);
    assert_gone(&world, id);
}

#[test]
fn a_report_of_its_own_messages_does_not_free_the_quota_of_an_account() {
    let (mut world, conversation) = edited(None);
    let used = world.used(bob());
    let actor = bob();
    let account = alice().account;
    let seqs = vec![Seq(2)];
    let reason = ReportReason::Spam;
    let comment = String::new();
    assert_eq!(world.run(ConversationCommand::Report { actor, conversation, account, seqs, reason, comment }), DONE);
    world.delete(conversation, bob(), 4, 2);
    assert_eq!((world.held(), world.used(bob())), (vec![1, 2], used));
    let report = read::reports(&world.store, PARTITION, rove_protocol::ids::MessageId(0), &|_| true, 9)
        .unwrap()
        .pop()
        .unwrap()
        .0;
    assert_eq!(world.close(report), [1, 2]);
    assert_gone(&world, conversation);
}

#[test]
fn closing_a_report_twice_keeps_the_files_of_other_holders() {
    let (mut world, id) = edited(None);
    let first = world.report_bob(id, &[2]);
    let second = world.report_bob(id, &[4]);
    assert!(world.close(first).is_empty() && world.close(first).is_empty());
    assert!(world.delete(id, bob(), 4, 2).is_empty());
    assert_eq!(world.close(second), [1, 2]);
}

#[test]
fn a_report_of_a_deleted_message_brings_no_file_back() {
    let (mut world, id) = edited(None);
    world.delete(id, bob(), 4, 2);
    world.report_bob(id, &[2, 3, 4]);
    assert_gone(&world, id);
}

#[test]
fn rove_10_4_9_a_new_picture_frees_the_old_one_and_its_key() {
    let (mut world, id) = group();
    assert_eq!(world.set_checked(alice(), id, &[picture(1)], true), DONE);
    let attached = Effect::FilesAttached { conversation: id, account: alice().account, files: vec![file(1)] };
    assert!(world.effects.contains(&attached) && world.has_bytes(&[!1; 32]));
    assert_eq!(world.set_checked(alice(), id, &[picture(2)], true), DONE);
    assert_eq!((world.freed(), world.held(), world.used(alice())), (vec![1], vec![2], 0));
    assert!(!world.has_bytes(&[!1; 32]) && !world.may_download(id, bob(), 0, 1));
    assert_eq!(world.set(alice(), id, &[Setting::Picture.to_default()]), DONE);
    assert_eq!((world.freed(), world.held()), (vec![2], vec![]));
}

#[test]
fn only_present_members_may_download_the_picture() {
    let (mut world, id) = group();
    world.set_checked(alice(), id, &[picture(1)], true);
    world.change(alice(), id, &[(bob(), Role::None), (carol(), Role::ReadOnly)]);
    let rights = [alice(), bob(), carol(), dave()].map(|actor| world.may_download(id, actor, 0, 1));
    assert_eq!(rights, [true, false, true, false]);
}

#[test]
fn a_picture_needs_the_right_a_valid_value_and_an_upload() {
    let (mut world, id) = group();
    let direct = world.direct(alice(), bob());
    let large = GroupPicture { file: FileRef { size: 200_000, ..file(1) }, key: FileKey::default() };
    for (actor, id, change, stored, code) in [
        (bob(), id, picture(1), true, ErrorCode::Forbidden),
        (carol(), id, picture(1), true, ErrorCode::NotFound),
        (alice(), direct, picture(1), true, ErrorCode::Forbidden),
        (alice(), id, Setting::Picture.to_text("?"), true, ErrorCode::InvalidArgument),
        (alice(), id, Setting::Picture.to(&large), true, ErrorCode::InvalidArgument),
        (alice(), id, picture(1), false, ErrorCode::FileMissing),
    ] {
        assert_eq!(world.set_checked(actor, id, &[change], stored), failed(code));
    }
    assert_eq!(world.set(alice(), id, &[picture(1)]), failed(ErrorCode::Unavailable));
    assert_eq!((world.held(), world.conversation(id).head), (vec![], Seq(1)));
}

#[test]
fn a_request_that_fails_or_is_repeated_keeps_the_picture() {
    let (mut world, id) = group();
    world.set_checked(alice(), id, &[picture(1)], true);
    assert_eq!(world.set_checked(alice(), id, &[picture(1)], false), DONE);
    assert_eq!(world.set_checked(alice(), id, &[picture(2)], false), failed(ErrorCode::FileMissing));
    let outcome = world.set_checked(alice(), id, &[picture(2), Setting::Keep.to(&0u64)], true);
    assert_eq!(outcome, failed(ErrorCode::InvalidArgument));
    assert_eq!(world.set(alice(), id, &[Setting::Topic.to_text("lakes")]), DONE);
    assert!(world.held() == [1] && world.may_download(id, bob(), 0, 1));
}

#[test]
fn the_picture_is_freed_when_the_last_member_leaves() {
    let (mut world, id) = group();
    world.set_checked(alice(), id, &[picture(1)], true);
    world.send(id, bob(), &with_files(1, &[2]));
    world.change(bob(), id, &[(bob(), Role::None)]);
    assert!(world.freed().is_empty());
    world.change(alice(), id, &[(alice(), Role::None)]);
    assert!(world.freed() == [1] && !world.has_bytes(&[!1; 32]));
    assert!(world.may_download(id, bob(), 3, 2), "former members still read their messages");
}
