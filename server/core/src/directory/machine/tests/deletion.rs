//! Tests of the deletion of accounts.

use super::*;
use crate::directory::{AccountState, DAY_MS};

const ERASE: DirectoryCommand = DirectoryCommand::EraseAccount { account: ALICE };
const RESTORE: DirectoryCommand = DirectoryCommand::RestoreAccount { account: ALICE };
const NOT_FOUND: DirectoryOutcome = DirectoryOutcome::Failed(ErrorCode::NotFound);

fn delete(world: &mut World, verified: Option<&str>) -> DirectoryOutcome {
    let owner = verified.map(|verified| (PHONE, verified.to_owned()));
    world.run(&DirectoryCommand::DeleteAccount { account: ALICE, owner, erase_at_ms: world.now_ms + DAY_MS })
}

#[test]
fn rove_7_12_1_a_deletion_revokes_all_devices_and_a_log_in_cancels_it() {
    let mut world = World::with_alice();
    assert_eq!(delete(&mut world, Some("another hash")), UNAUTHENTICATED);
    assert!(matches!(delete(&mut world, Some("hash of alice")), DirectoryOutcome::Gated { .. }));
    assert_eq!(world.rows.devices_of(ALICE).unwrap(), []);
    assert_eq!(world.run(&ERASE), NOT_FOUND, "it is too early");
    assert!(matches!(world.log_in("laptop", None), DirectoryOutcome::SignedIn { .. }));
    world.now_ms += DAY_MS;
    assert_eq!(world.run(&ERASE), NOT_FOUND);
}

#[test]
fn only_an_operator_cancels_the_deletion_by_an_operator() {
    let mut world = World::with_alice();
    delete(&mut world, None);
    assert_eq!(world.log_in("laptop", None), DirectoryOutcome::Failed(ErrorCode::Revoked));
    assert!(world.rows.erasure(ALICE).unwrap().is_some());
    world.run(&RESTORE);
    assert_eq!(world.rows.erasure(ALICE).unwrap(), None);
}

#[test]
fn an_erased_account_never_returns_and_keeps_its_handle_taken() {
    let mut world = World::with_alice();
    delete(&mut world, None);
    world.now_ms += DAY_MS;
    for _ in 0..2 {
        assert!(matches!(world.run(&ERASE), DirectoryOutcome::Gated { .. }));
    }
    assert_eq!(world.run(&RESTORE), NOT_FOUND);
    assert_eq!(world.log_in("laptop", None), UNAUTHENTICATED);
    assert_eq!(world.run(&sign_up_command("alice", None)), DirectoryOutcome::Failed(ErrorCode::NameTaken));
    let row = world.rows.account(ALICE).unwrap().unwrap();
    assert_eq!((row.state, row.handle + &row.name + &row.password_hash), (AccountState::Erased, String::new()));
    assert_eq!(world.rows.due_erasure(world.now_ms).unwrap(), Some(ALICE), "its messages are not erased yet");
}
