//! The vaults and archives of an account.

use bytes::Bytes;
use rove_protocol::ids::DeviceId;
use rove_protocol::limits;
use rove_protocol::message::{GetArchive, Vault, Verifications};
use rove_protocol::registry::{ErrorCode, VaultStage};

use super::support::*;
use crate::apply_version::WITH_VERIFICATIONS;
use crate::command::{Actor, ConversationCommand, ConversationOutcome, Gate, VaultChange};
use crate::conversation::{archive_part, expired_vaults, partition_range, vault, verifications};
use crate::store::StateRead as _;

const DONE: ConversationOutcome = ConversationOutcome::Done;

fn device(number: u64) -> Actor {
    Actor { device: DeviceId(number), ..alice() }
}

fn put(id: u8, is_lasting: bool, renews: bool, (archive, parts): (u64, u32)) -> VaultChange {
    VaultChange::Put { id: [id; 16], is_lasting, renews, archive, parts, sealed: Bytes::from(vec![id; 40]) }
}

fn part(is_lasting: bool, archive: u64, index: u32) -> VaultChange {
    VaultChange::Part { is_lasting, archive, index, bytes: Bytes::from(format!("{archive}/{index}")) }
}

fn mark(id: u8, stage: VaultStage) -> VaultChange {
    VaultChange::Mark { id: Some([id; 16]), stage }
}

fn change(world: &mut World, actor: Actor, change: VaultChange) -> ConversationOutcome {
    world.run(ConversationCommand::Vault { actor, change })
}

fn all(world: &mut World, changes: impl IntoIterator<Item = VaultChange>) {
    for one in changes {
        assert_eq!(change(world, alice(), one.clone()), DONE, "{one:?}");
    }
}

fn get(world: &World, actor: Actor, id: u8) -> Option<Vault> {
    vault(&world.store, PARTITION, actor, Some([id; 16]), world.now_ms).unwrap()
}

fn has_part(world: &World, actor: Actor, archive: u64, index: u32) -> bool {
    archive_part(&world.store, PARTITION, actor.account, &GetArchive::new(archive, index)).unwrap().is_some()
}

fn rows(world: &World) -> usize {
    let (from, to) = partition_range(PARTITION);
    let mut rows = 0;
    let mut count = |_: &[u8], _: &[u8]| {
        rows += 1;
        true
    };
    world.store.scan(&from, &to, false, &mut count).unwrap();
    rows
}

#[test]
fn only_the_first_device_gets_a_one_time_vault() {
    let mut world = World::raised();
    all(&mut world, [put(1, false, false, (0, 0))]);
    assert!(get(&world, device(2), 1).unwrap().sealed.is_empty(), "it has to be taken first");
    assert_eq!(change(&mut world, device(2), mark(1, VaultStage::Registered)), failed(ErrorCode::NotFound));
    for stage in [VaultStage::Taken, VaultStage::Registered, VaultStage::Taken] {
        assert_eq!(change(&mut world, device(2), mark(1, stage)), DONE);
        assert_eq!(change(&mut world, device(3), mark(1, stage)), failed(ErrorCode::NotFound));
    }
    all(&mut world, [put(1, false, false, (0, 0)), part(false, 7, 0), put(1, false, true, (7, 1))]);
    let taken = get(&world, device(2), 1).unwrap();
    assert_eq!((taken.stage, taken.archive, taken.sealed.len()), (VaultStage::Registered, 7, 40));
    assert!(get(&world, device(3), 1).unwrap().sealed.is_empty());

    assert_eq!(change(&mut world, device(2), mark(1, VaultStage::Ended)), DONE);
    let ended = get(&world, device(2), 1).unwrap();
    assert_eq!((ended.stage, ended.sealed.len(), has_part(&world, alice(), 7, 0)), (VaultStage::Ended, 0, false));
    assert_eq!(change(&mut world, device(2), mark(1, VaultStage::Taken)), failed(ErrorCode::NotFound));
}

#[test]
fn a_one_time_vault_and_an_unfinished_upload_expire() {
    let mut world = World::raised();
    let empty = rows(&world);
    all(&mut world, [put(1, false, false, (0, 0)), part(true, 7, 0)]);
    let due = |world: &World| expired_vaults(&world.store, PARTITION, world.now_ms, 9).unwrap();
    assert_eq!(due(&world), []);
    world.now_ms += limits::LINK_MS + 1_000;
    assert_eq!(get(&world, device(2), 1).unwrap().stage, VaultStage::Expired);
    assert_eq!(change(&mut world, device(2), mark(1, VaultStage::Taken)), failed(ErrorCode::NotFound));
    assert_eq!(due(&world), [alice().account]);
    all(&mut world, [VaultChange::Expire]);
    assert!(due(&world).is_empty() && has_part(&world, alice(), 7, 0));
    world.now_ms += limits::TRANSFER_MS;
    assert_eq!(due(&world), [alice().account]);
    all(&mut world, [VaultChange::Expire]);
    assert_eq!(rows(&world), empty + 1, "only the reason stays");
}

#[test]
fn a_vault_replaces_the_old_one_only_with_a_whole_archive() {
    let mut world = World::raised();
    all(&mut world, [part(true, 7, 0), part(true, 7, 1), part(true, 7, 0), put(1, true, false, (7, 2))]);
    all(&mut world, [put(1, true, false, (7, 2)), part(true, 7, 1), part(true, 8, 0), part(true, 9, 0)]);
    for refused in [part(true, 7, 2), part(true, 8, 1), part(true, 9, 2), put(2, true, false, (9, 2))] {
        assert_eq!(change(&mut world, alice(), refused), failed(ErrorCode::Gap));
    }
    assert!(has_part(&world, alice(), 7, 1) && !has_part(&world, alice(), 8, 0));
    all(&mut world, [put(2, true, false, (9, 1)), part(true, 10, 0)]);
    assert!(get(&world, alice(), 1).is_none() && !has_part(&world, alice(), 7, 1));
    assert_eq!(change(&mut world, alice(), put(1, true, true, (10, 1))), failed(ErrorCode::NotFound));
    all(&mut world, [put(2, true, true, (10, 1))]);
    assert!(has_part(&world, alice(), 10, 0) && !has_part(&world, alice(), 9, 0));
}

#[test]
fn vaults_belong_to_their_account_and_go_with_it() {
    let mut world = World::raised();
    world.run(ConversationCommand::Gate { number: 9, gate: Gate::DeviceRevoked(DeviceId(2)) });
    let empty = rows(&world);
    all(&mut world, [part(true, 7, 0), put(1, true, false, (7, 1)), put(2, false, false, (0, 0)), part(false, 8, 0)]);
    assert_eq!(change(&mut world, bob(), mark(1, VaultStage::Ended)), DONE);
    assert_eq!(change(&mut world, device(2), mark(1, VaultStage::Ended)), failed(ErrorCode::Revoked));
    assert!(get(&world, bob(), 1).is_none() && !has_part(&world, bob(), 7, 0));
    assert_eq!(get(&world, alice(), 1).unwrap().sealed.len(), 40);
    all(&mut world, [VaultChange::Erase]);
    assert_eq!(rows(&world), empty);
}

#[test]
fn rove_4_13_1_verifications_replace_only_the_version_that_they_name() {
    let put = |replaces, text: &'static str| VaultChange::Verifications { replaces, sealed: text.into() };
    let of = |world: &World, actor: Actor| verifications(&world.store, PARTITION, actor.account).unwrap();
    let mut world = World::raised_to(WITH_VERIFICATIONS - 1);
    assert_eq!(change(&mut world, alice(), put(0, "early")), failed(ErrorCode::Unavailable));
    world.raise();
    let empty = rows(&world);
    all(&mut world, [put(0, "one"), put(1, "two")]);
    for replaces in [0, 1, 3, u64::MAX] {
        assert_eq!(change(&mut world, device(2), put(replaces, "late")), failed(ErrorCode::KeysChanged));
    }
    assert_eq!(of(&world, alice()), Verifications::new(2, "two".into()));
    assert_eq!(of(&world, bob()), Verifications::new(0, Bytes::new()));
    all(&mut world, [VaultChange::Erase]);
    assert_eq!(rows(&world), empty);
}
