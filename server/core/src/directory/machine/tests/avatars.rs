//! Tests of avatars.

use rove_protocol::file::{FileHash, FileRef};

use super::*;

fn file(number: u8) -> FileRef {
    FileRef { sha256: FileHash([number; 32]), size: 100 }
}

fn set(world: &mut World, avatar: Option<FileRef>) -> DirectoryOutcome {
    world.run(&DirectoryCommand::SetAvatar { actor: Actor { account: ALICE, device: PHONE }, avatar })
}

fn has_changed(world: &World, old: Option<FileRef>, new: Option<FileRef>) -> bool {
    let effects = [DirectoryEffect::AvatarChanged { account: ALICE, old, new }, DirectoryEffect::ProfileChanged(ALICE)];
    world.effects.starts_with(&effects) && world.rows.avatar(ALICE).unwrap() == new
}

#[test]
fn a_change_of_the_avatar_names_the_old_file_and_changes_the_profile() {
    let mut world = World::with_alice();
    for (old, new) in [(None, Some(file(1))), (Some(file(1)), Some(file(2))), (Some(file(2)), None)] {
        assert_eq!(set(&mut world, new), DirectoryOutcome::Done);
        assert!(has_changed(&world, old, new), "{:?}", world.effects);
    }
}

#[test]
fn setting_the_same_avatar_again_does_not_free_it() {
    let mut world = World::with_alice();
    set(&mut world, Some(file(1)));
    assert_eq!(set(&mut world, Some(file(1))), DirectoryOutcome::Done);
    assert!(world.effects.iter().all(|effect| matches!(effect, DirectoryEffect::Answer { .. })));
}

#[test]
fn an_avatar_is_erased_with_its_account_and_cannot_be_set_again() {
    let mut world = World::with_alice();
    set(&mut world, Some(file(1)));
    world.run(&DirectoryCommand::DeleteAccount { account: ALICE, owner: None, erase_at_ms: world.now_ms });
    assert_eq!(world.rows.avatar(ALICE).unwrap(), Some(file(1)), "the deletion can still be cancelled");
    world.run(&DirectoryCommand::EraseAccount { account: ALICE });
    assert!(has_changed(&world, Some(file(1)), None), "{:?}", world.effects);
    assert_eq!(set(&mut world, Some(file(2))), DirectoryOutcome::Failed(ErrorCode::Revoked));
    assert_eq!(world.rows.avatars(AccountId(0), 9).unwrap(), []);
}
