mod avatars;
mod backends;
mod bots;
mod deletion;
mod families;
mod identities;
mod keys;
mod passwords;
mod push;
mod repeats;
mod team;
mod usage;

use rove_protocol::ids::{AccountId, DeviceId, NodeId};
use rove_protocol::registry::ErrorCode;

use super::super::contract::{credentials, entry, push_target, sign_up_command, token};
use super::super::{
    DEVICES, Digest, DirectoryCommand, DirectoryEffect, DirectoryError, DirectoryMachine, DirectoryOutcome,
    DirectoryRead, DirectoryTx, HandleLookup, IDEMPOTENCY_MS, MemoryDirectory, NewDevice, NewToken, REFRESH_GRACE_MS,
};
use crate::apply_version::{ApplyVersions, CannotApply, FIRST, SECOND_RELEASE};
use crate::cluster::formation::StoreId;
use crate::cluster::membership::MemberMap;
use crate::command::{Actor, Batch, Envelope, Gate, Origin};

const ALICE: AccountId = AccountId(1);
const PHONE: DeviceId = DeviceId(1);

/// A directory with its machine. Every command is an entry of its own.
struct World {
    rows: MemoryDirectory,
    machine: DirectoryMachine,
    now_ms: u64,
    effects: Vec<DirectoryEffect>,
}

impl World {
    fn new() -> Self {
        let rows = MemoryDirectory::default();
        let machine = DirectoryMachine::load(&rows).unwrap();
        Self { rows, machine, now_ms: 1_000_000, effects: Vec::new() }
    }

    fn with_alice() -> Self {
        let mut world = Self::new();
        let outcome = world.run(&sign_up_command("alice", None));
        assert_eq!(outcome, DirectoryOutcome::SignedIn { account: ALICE, device: PHONE });
        world
    }

    fn run(&mut self, command: &DirectoryCommand) -> DirectoryOutcome {
        self.effects.clear();
        let index = self.machine.applied() + 1;
        let data = entry(index, self.now_ms, command);
        self.machine.apply(&mut self.rows, index, &data, &mut self.effects).unwrap();
        let Some(DirectoryEffect::Answer { outcome, .. }) = self.effects.last() else { panic!("no answer") };
        outcome.clone()
    }

    fn rotate(&mut self, presented: &str, next: &str) -> DirectoryOutcome {
        self.run(&DirectoryCommand::RotateRefresh {
            presented: token(presented),
            access: NewToken { token: token(&format!("{next} access")), lifetime_ms: 900_000 },
            refresh: NewToken { token: token(next), lifetime_ms: 30 * 86_400_000 },
        })
    }

    fn log_in(&mut self, label: &str, idempotency: Option<Digest>) -> DirectoryOutcome {
        self.run(&DirectoryCommand::AddDevice {
            account: ALICE,
            verified: "hash of alice".to_owned(),
            device: NewDevice { name: label.to_owned(), credentials: credentials(label) },
            idempotency,
        })
    }

    fn has_access(&self, label: &str) -> bool {
        self.rows.access_token(&token(label)).unwrap().is_some_and(|row| row.expires_ms > self.now_ms)
    }
}

const REFRESHED: DirectoryOutcome = DirectoryOutcome::Refreshed { account: ALICE, device: PHONE };
const UNAUTHENTICATED: DirectoryOutcome = DirectoryOutcome::Failed(ErrorCode::Unauthenticated);

#[test]
fn rove_7_3_4_a_look_alike_of_a_taken_handle_is_rejected() {
    let mut world = World::with_alice();
    for alike in ["\u{430}lice", "a1ice", "\u{410}LICE"] {
        assert_eq!(world.run(&sign_up_command(alike, None)), DirectoryOutcome::Failed(ErrorCode::NameTaken), "{alike}");
        let found = HandleLookup::parse(alike).unwrap().find(&world.rows).unwrap();
        assert_eq!(found, None, "{alike} does not find alice");
    }
}

#[test]
fn accounts_with_keys_of_older_versions_are_found() {
    let mut world = World::with_alice();
    let find =
        |world: &World, handle| HandleLookup::parse(handle).unwrap().find(&world.rows).unwrap().map(|row| row.id);
    // Older accounts have the folded handle as their key, and characters that are rejected today.
    for (id, handle, key) in [(7, "User1", "user1"), (9, "Snow☃", "snow☃")] {
        let mut row = world.rows.account(ALICE).unwrap().unwrap();
        (row.id, row.handle, row.handle_key) = (AccountId(id), handle.to_owned(), key.to_owned());
        world.rows.put_account(&row).unwrap();
    }
    assert_eq!(find(&world, "USER1"), Some(AccountId(7)));
    assert_eq!(find(&world, "snow☃"), Some(AccountId(9)));
    assert_eq!(find(&world, "userl"), None);
    world.run(&sign_up_command("Mike1", None));
    assert_eq!((find(&world, "mike1"), find(&world, "MIKE1")), (Some(AccountId(2)), Some(AccountId(2))));
}

#[test]
fn a_handle_is_unique_regardless_of_case() {
    let mut world = World::with_alice();
    assert_eq!(world.run(&sign_up_command("ALICE", None)), DirectoryOutcome::Failed(ErrorCode::NameTaken));
    assert_eq!(
        world.run(&sign_up_command("bob", None)),
        DirectoryOutcome::SignedIn { account: AccountId(2), device: DeviceId(2) },
        "a rejected sign-up uses up no id"
    );
}

#[test]
fn a_repeated_sign_up_returns_the_first_account() {
    let mut world = World::new();
    let again = sign_up_command("alice", Some(token("key")));
    assert_eq!(world.run(&again), DirectoryOutcome::SignedIn { account: ALICE, device: PHONE });
    assert_eq!(world.run(&again), DirectoryOutcome::Repeated { account: ALICE, device: PHONE });
    let reissue = |verified: &str| DirectoryCommand::Reissue {
        account: ALICE,
        device: PHONE,
        verified: verified.to_owned(),
        credentials: credentials("second"),
    };
    assert_eq!(world.run(&reissue("another hash")), UNAUTHENTICATED);
    assert!(world.has_access("alice access"));
    assert_eq!(world.run(&reissue("hash of alice")), DirectoryOutcome::SignedIn { account: ALICE, device: PHONE });
    assert!(world.has_access("second access") && !world.has_access("alice access"));
    assert_eq!(world.rows.device(PHONE).unwrap().unwrap().secret, token("second secret"));

    world.now_ms += IDEMPOTENCY_MS;
    assert_eq!(world.run(&again), DirectoryOutcome::Failed(ErrorCode::NameTaken), "the idempotency key has expired");
}

#[test]
fn a_log_in_repeated_under_its_key_is_the_same_device() {
    let mut world = World::with_alice();
    let laptop = DirectoryOutcome::SignedIn { account: ALICE, device: DeviceId(2) };
    assert_eq!(world.log_in("laptop", Some(token("key"))), laptop);
    assert_eq!(world.log_in("laptop again", Some(token("key"))), laptop);
    assert!(world.has_access("laptop again access") && !world.has_access("laptop access"));
    assert_eq!(world.rows.devices_of(ALICE).unwrap().len(), 2);
}

#[test]
fn a_log_in_fails_if_the_password_has_changed_since() {
    let mut world = World::with_alice();
    let outcome = world.run(&DirectoryCommand::AddDevice {
        account: ALICE,
        verified: "an older hash".to_owned(),
        device: NewDevice { name: String::new(), credentials: credentials("x") },
        idempotency: None,
    });
    assert_eq!(outcome, UNAUTHENTICATED);
}

#[test]
fn revoked_devices_do_not_count_towards_the_limit() {
    let mut world = World::with_alice();
    for number in 1..DEVICES {
        assert!(matches!(world.log_in(&format!("d{number}"), None), DirectoryOutcome::SignedIn { .. }));
    }
    assert_eq!(world.log_in("one more", None), DirectoryOutcome::Failed(ErrorCode::LimitExceeded));
    let actor = Actor { account: ALICE, device: PHONE };
    world.run(&DirectoryCommand::RevokeDevice { actor, device: DeviceId(2) });
    assert!(matches!(world.log_in("one more", None), DirectoryOutcome::SignedIn { .. }));
}

#[test]
fn a_refresh_token_can_be_exchanged_once() {
    let mut world = World::with_alice();
    assert_eq!(world.rotate("alice refresh", "r2"), REFRESHED);
    assert!(world.has_access("r2 access"));
    assert_eq!(world.rotate("r2", "r3"), REFRESHED);
    assert_eq!(world.rotate("never given", "x"), UNAUTHENTICATED);
    assert_eq!(world.rotate("r3", "r4"), REFRESHED, "an unknown token ends no family");
}

#[test]
fn used_refresh_tokens_do_not_grow_with_the_age_of_a_device() {
    let kept = [60, 600].map(|days| {
        let mut world = World::with_alice();
        assert_eq!(world.rotate("alice refresh", "0"), REFRESHED);
        for day in 0..days {
            world.now_ms += 86_400_000;
            assert_eq!(world.rotate(&day.to_string(), &(day + 1).to_string()), REFRESHED);
        }
        (0..=days).filter(|day: &u32| world.rows.refresh_token(&token(&day.to_string())).unwrap().is_some()).count()
    });
    assert_eq!(kept, [30, 30], "each of these tokens lives 30 days");
}

#[test]
fn reuse_of_a_refresh_token_ends_the_whole_family() {
    let mut world = World::with_alice();
    world.rotate("alice refresh", "r2");
    world.rotate("r2", "r3");
    assert_eq!(world.rotate("alice refresh", "stolen"), UNAUTHENTICATED);
    assert!(!world.has_access("r3 access") && !world.has_access("stolen access"));
    assert_eq!(world.rotate("r3", "r4"), UNAUTHENTICATED);
    assert_eq!(world.rows.device(PHONE).unwrap().unwrap().revoked_ms, None, "the device itself is not revoked");
}

#[test]
fn a_token_may_be_reused_soon_after_a_lost_reply() {
    let mut world = World::with_alice();
    assert_eq!(world.rotate("alice refresh", "lost"), REFRESHED);
    world.now_ms += REFRESH_GRACE_MS;
    assert_eq!(world.rotate("alice refresh", "lost too"), REFRESHED);
    assert_eq!(world.rotate("alice refresh", "received"), REFRESHED);
    assert_eq!(world.rotate("received", "next"), REFRESHED);
    // The owner never received this token, so it was presented by a thief.
    assert_eq!(world.rotate("lost", "x"), UNAUTHENTICATED);
    assert_eq!(world.rotate("next", "x"), UNAUTHENTICATED);
}

#[test]
fn a_second_use_after_the_grace_period_ends_the_family() {
    let mut world = World::with_alice();
    world.rotate("alice refresh", "r2");
    world.now_ms += REFRESH_GRACE_MS + 1;
    assert_eq!(world.rotate("alice refresh", "x"), UNAUTHENTICATED);
    assert_eq!(world.rotate("r2", "x"), UNAUTHENTICATED);
}

#[test]
fn expired_tokens_are_rejected_and_purged() {
    let mut world = World::with_alice();
    world.now_ms += 900_000;
    assert!(!world.has_access("alice access"));
    world.run(&sign_up_command("bob", None));
    assert_eq!(world.rows.access_token(&token("alice access")).unwrap(), None);
    world.now_ms += 31 * 86_400_000;
    assert_eq!(world.rotate("alice refresh", "x"), UNAUTHENTICATED);
}

#[test]
fn revoking_a_device_ends_its_tokens_and_creates_a_gate() {
    let mut world = World::with_alice();
    world.log_in("laptop", None);
    let laptop = DeviceId(2);
    let actor = Actor { account: ALICE, device: PHONE };
    let revoke = DirectoryCommand::RevokeDevice { actor, device: laptop };
    assert_eq!(world.run(&revoke), DirectoryOutcome::Gated { number: 1 });
    assert_eq!(world.effects[..2], [DirectoryEffect::DeviceRevoked(laptop), DirectoryEffect::OutboxGrew]);
    assert!(!world.has_access("laptop access"));
    assert_eq!(world.rows.outbox(9).unwrap()[0].gate, Gate::DeviceRevoked(laptop));
    assert_eq!(world.run(&revoke), DirectoryOutcome::Gated { number: 1 }, "a repeat waits for the same gate");
    assert_eq!(world.rotate("laptop refresh", "x"), UNAUTHENTICATED);
    let as_laptop = Actor { account: ALICE, device: laptop };
    let outcome = world.run(&DirectoryCommand::RevokeDevice { actor: as_laptop, device: PHONE });
    assert_eq!(outcome, DirectoryOutcome::Failed(ErrorCode::Revoked), "a revoked device cannot revoke another one");

    world.run(&DirectoryCommand::GateDone { number: 1 });
    assert_eq!(world.effects[0], DirectoryEffect::GatesDone(1));
    assert!(world.rows.outbox(9).unwrap().is_empty());
}

#[test]
fn a_device_of_another_account_cannot_be_revoked() {
    let mut world = World::with_alice();
    world.run(&sign_up_command("bob", None));
    let bob = Actor { account: AccountId(2), device: DeviceId(2) };
    let not_found = DirectoryOutcome::Failed(ErrorCode::NotFound);
    assert_eq!(world.run(&DirectoryCommand::RevokeDevice { actor: bob, device: PHONE }), not_found);
    assert_eq!(world.run(&DirectoryCommand::RevokeDevice { actor: bob, device: DeviceId(99) }), not_found);
    let forged = Actor { account: AccountId(2), device: PHONE };
    assert_eq!(world.run(&DirectoryCommand::RevokeDevice { actor: forged, device: PHONE }), UNAUTHENTICATED);
    assert!(world.has_access("alice access"));
}

#[test]
fn a_suspended_account_is_rejected_until_it_is_restored() {
    let mut world = World::with_alice();
    assert_eq!(world.run(&DirectoryCommand::SuspendAccount { account: ALICE }), DirectoryOutcome::Gated { number: 1 });
    assert_eq!(world.effects[0], DirectoryEffect::DeviceRevoked(PHONE));
    let revoked = DirectoryOutcome::Failed(ErrorCode::Revoked);
    assert_eq!(world.log_in("laptop", None), revoked);
    assert_eq!(world.rotate("alice refresh", "r2"), revoked);
    assert_eq!(world.run(&DirectoryCommand::RestoreAccount { account: ALICE }), DirectoryOutcome::Gated { number: 2 });
    assert_eq!(world.rotate("alice refresh", "r2"), REFRESHED);
    let gates: Vec<Gate> = world.rows.outbox(9).unwrap().into_iter().map(|row| row.gate).collect();
    assert_eq!(gates, [Gate::AccountSuspended(ALICE), Gate::AccountRestored(ALICE)]);
}

#[test]
fn equal_entries_give_equal_hashes_and_others_do_not() {
    let one = World::with_alice();
    let mut other = World::with_alice();
    assert_eq!(one.machine.state_hash(), other.machine.state_hash());
    other.rotate("alice refresh", "r2");
    assert_ne!(one.machine.state_hash(), other.machine.state_hash());
}

#[test]
fn entries_are_applied_once_and_without_gaps() {
    let mut world = World::with_alice();
    let mut effects = Vec::new();
    let World { machine, rows, .. } = &mut world;
    machine.apply(rows, 2, &[], &mut effects).unwrap();
    assert_eq!((machine.applied(), rows.meta().unwrap().applied), (2, 2));
    let before = machine.state_hash();
    machine.apply(rows, 1, &entry(1, 1, &sign_up_command("zoe", None)), &mut effects).unwrap();
    assert_eq!(machine.state_hash(), before);
    let gap = machine.apply(rows, 4, &[], &mut effects);
    assert!(matches!(gap, Err(DirectoryError::Gap { expected: 3, got: 4 })));
    assert!(effects.is_empty());
}

#[test]
fn an_entry_that_does_not_decode_changes_nothing() {
    let mut world = World::with_alice();
    let good = Envelope { origin: Origin::NONE, command: sign_up_command("bob", None).encode().into() };
    let bad = Envelope { origin: Origin::NONE, command: vec![9, 9].into() };
    let data = Batch { time_ms: 2_000_000, commands: vec![good, bad] }.encode();
    let World { machine, rows, .. } = &mut world;
    let before = (machine.applied(), machine.state_hash());
    let mut effects = Vec::new();
    let failed = machine.apply(&mut rows.clone(), 2, &data, &mut effects);
    assert!(matches!(failed, Err(DirectoryError::Entry { index: 2, .. })));
    assert_eq!((machine.applied(), machine.state_hash()), before);
    assert!(effects.is_empty());
}

#[test]
fn the_clock_of_the_directory_never_goes_back() {
    let mut world = World::with_alice();
    world.now_ms -= 500_000;
    world.log_in("laptop", None);
    assert_eq!(world.rows.device(DeviceId(2)).unwrap().unwrap().created_ms, 1_000_000);
}

#[test]
fn a_command_without_a_waiting_caller_has_no_answer() {
    let mut world = World::new();
    let mut effects = Vec::new();
    let data = entry(0, 1, &sign_up_command("alice", None));
    world.machine.apply(&mut world.rows, 1, &data, &mut effects).unwrap();
    assert!(effects.is_empty());
}

#[test]
fn the_bytes_of_commands_on_disk_are_pinned() {
    let revoke =
        DirectoryCommand::RevokeDevice { actor: Actor { account: ALICE, device: PHONE }, device: DeviceId(300) };
    assert_eq!(revoke.encode(), [1, 4, 1, 1, 0xac, 0x02]);
    assert_eq!(DirectoryCommand::GateDone { number: 5 }.encode(), [1, 7, 5]);
    let map = MemberMap::founded(&[(NodeId(1), StoreId([7; 16]))].into(), 6);
    let change = DirectoryCommand::ChangeMembers { map };
    // The version byte, the variant, and the map. The map has its version; for each node the store,
    // rebuild, address and standing; the founders; the first shard of each partition; the number of
    // replicas; and the nodes of each partition, the directory first.
    let shards = [6, 0, 170, 5, 213, 10, 128, 16, 170, 21, 213, 26];
    let rest = [&[1, 1][..], &shards, &[3], &[7], &[1; 14]].concat();
    assert_eq!(change.encode(), [&[1, 8, 0, 1, 1][..], &[7; 16], &[0, 0, 0], &rest].concat());
    for command in [sign_up_command("alice", Some(token("k"))), revoke, change] {
        assert_eq!(DirectoryCommand::decode(&command.encode()), Ok(command));
    }
}

#[test]
fn only_one_of_two_concurrent_member_changes_succeeds() {
    let mut world = World::new();
    let store = |node: u8| (NodeId(u64::from(node)), StoreId([node; 16]));
    let founded = MemberMap::founded(&(1..=3).map(store).collect(), 6);
    let change = |map: &MemberMap| DirectoryCommand::ChangeMembers { map: map.clone() };
    let one = founded.leave(NodeId(3)).unwrap();
    let other = founded.leave(NodeId(2)).unwrap();
    let before = world.machine.state_hash();
    assert_eq!(world.run(&change(&one)), DirectoryOutcome::Done);
    assert_eq!(world.effects[0], DirectoryEffect::Members(one.clone()));
    assert_ne!(world.machine.state_hash(), before);
    assert_eq!(world.run(&change(&other)), DirectoryOutcome::Overtaken);
    assert_eq!(world.effects.len(), 1, "a rejected change has no effect");
    assert_eq!(world.rows.members().unwrap(), Some(one.clone()));
    assert_eq!(world.run(&change(&one.without_leaving().unwrap())), DirectoryOutcome::Done);
    assert_eq!(world.run(&change(&founded)), DirectoryOutcome::Overtaken, "an older map is rejected");
}

/// A binary with one more apply version than this one.
const NEWER: ApplyVersions = ApplyVersions { highest: ApplyVersions::THIS.highest + 1, ..ApplyVersions::THIS };

#[test]
fn the_apply_version_is_raised_unless_the_members_have_changed() {
    let next = NEWER.highest;
    let mut world = World::with_alice();
    world.machine = DirectoryMachine::load_with(&world.rows, NEWER).unwrap();
    assert_eq!(world.machine.apply_version(), 1);
    let raise = |version, members| DirectoryCommand::RaiseApplyVersion { version, members };
    let map = MemberMap::founded(&[(NodeId(1), StoreId([1; 16]))].into(), 6);
    let map = map.add(NodeId(2), StoreId([2; 16]), "two:7684").unwrap();
    world.run(&DirectoryCommand::ChangeMembers { map });
    assert_eq!(world.run(&raise(next, 0)), DirectoryOutcome::Overtaken, "the members have changed since the check");
    assert_eq!(world.machine.apply_version(), 1);
    assert_eq!(world.run(&raise(next, 1)), DirectoryOutcome::Gated { number: 1 });
    assert!(world.effects.contains(&DirectoryEffect::ApplyVersion(next)));
    assert_eq!(world.rows.outbox(9).unwrap()[0].gate, Gate::ApplyVersion(next));
    assert_eq!((world.run(&raise(next, 1)), world.run(&raise(1, 1))), (DirectoryOutcome::Done, DirectoryOutcome::Done));
    assert_eq!(world.rows.outbox(9).unwrap().len(), 1, "only one gate");
    assert_eq!(DirectoryMachine::load_with(&world.rows, NEWER).unwrap().apply_version(), next);
    let older = DirectoryMachine::load(&world.rows).map(drop);
    assert!(
        matches!(older, Err(DirectoryError::ApplyVersion(CannotApply { needed, .. })) if needed == next),
        "{older:?}"
    );
}

#[test]
fn an_older_binary_stops_at_the_entry_that_raises_the_apply_version() {
    let mut world = World::with_alice();
    let before = world.machine.state_hash();
    let index = world.machine.applied() + 1;
    let raise = DirectoryCommand::RaiseApplyVersion { version: NEWER.highest, members: 0 };
    let mut rows = world.rows.clone();
    let refused = world.machine.apply(&mut rows, index, &entry(index, world.now_ms, &raise), &mut world.effects);
    assert!(matches!(refused, Err(DirectoryError::ApplyVersion(_))), "{refused:?}");
    assert_eq!(world.machine.state_hash(), before);
}

#[test]
fn a_push_target_is_removed_with_its_device_or_address() {
    let mut world = World::with_alice();
    let register = |address: &str| DirectoryCommand::RegisterPush { target: push_target(PHONE.0, ALICE.0, address) };
    let drop = |address: &str| DirectoryCommand::DropPush { device: PHONE, digest: Some(token(address)) };
    let digest = |world: &World| world.rows.push_target(PHONE).unwrap().map(|row| row.digest);
    assert_eq!(world.run(&register("old")), DirectoryOutcome::Done);
    assert_eq!(world.run(&register("new")), DirectoryOutcome::Done);
    assert_eq!(world.run(&drop("old")), DirectoryOutcome::Done);
    assert_eq!(digest(&world), Some(token("new")), "only the old address is invalid");
    assert_eq!(world.run(&drop("new")), DirectoryOutcome::Done);
    assert_eq!(digest(&world), None);

    world.run(&register("new"));
    let actor = Actor { account: ALICE, device: PHONE };
    world.run(&DirectoryCommand::RevokeDevice { actor, device: PHONE });
    assert_eq!(digest(&world), None);
    assert_eq!(world.run(&register("new")), DirectoryOutcome::Failed(ErrorCode::Revoked));
}

#[test]
fn a_reinstalled_app_gets_every_push_once() {
    let mut world = World::with_alice();
    let laptop = world.run(&DirectoryCommand::AddDevice {
        account: ALICE,
        verified: "hash of alice".to_owned(),
        device: NewDevice { name: "phone again".to_owned(), credentials: credentials("again") },
        idempotency: None,
    });
    let DirectoryOutcome::SignedIn { device, .. } = laptop else { panic!("{laptop:?}") };
    for device in [PHONE, device] {
        world.run(&DirectoryCommand::RegisterPush { target: push_target(device.0, ALICE.0, "same") });
    }
    let targets = world.rows.push_targets_of(ALICE).unwrap();
    assert_eq!(targets.iter().map(|row| row.device).collect::<Vec<_>>(), [device]);
}

/// Applies an entry with a time that is a year ahead. Returns whether Alice can then still use her
/// tokens, and whether a new access token expires in time.
fn after_a_wrong_time(version: u16) -> (bool, bool) {
    let mut world = World::with_alice();
    world.run(&DirectoryCommand::RaiseApplyVersion { version, members: 0 });
    world.now_ms += 365 * 86_400_000;
    world.run(&sign_up_command("bob", None));
    world.now_ms -= 365 * 86_400_000;
    let keeps_tokens = world.has_access("alice access");
    world.log_in("tablet", None);
    world.now_ms += 86_400_000;
    (keeps_tokens, !world.has_access("tablet access"))
}

#[test]
fn a_single_wrong_time_neither_removes_nor_prolongs_tokens() {
    assert_eq!(after_a_wrong_time(FIRST), (false, false), "the earlier effect stays the same");
    assert_eq!(after_a_wrong_time(SECOND_RELEASE), (true, true));
}

#[test]
fn expired_tokens_are_removed_after_a_day() {
    let mut world = World::with_alice();
    world.run(&DirectoryCommand::RaiseApplyVersion { version: SECOND_RELEASE, members: 0 });
    let known = |world: &World| world.rows.access_token(&token("alice access")).unwrap().is_some();
    for (days, is_known) in [(1, true), (1, true), (1, false)] {
        world.now_ms += days * 86_400_000;
        // The time of the entry before counts as well.
        world.run(&DirectoryCommand::GateDone { number: 0 });
        assert_eq!(known(&world), is_known);
    }
}

#[test]
fn a_restored_directory_does_not_repeat_the_number_of_a_lost_account() {
    let mut world = World::with_alice();
    world.run(&DirectoryCommand::RaiseApplyVersion { version: SECOND_RELEASE, members: 0 });
    world.now_ms = 1_800_000_000_000;
    let signed_up = |outcome| match outcome {
        DirectoryOutcome::SignedIn { account, device } => (account, device),
        other => panic!("{other:?}"),
    };
    let backup = world.rows.clone();
    let machine = world.machine.clone();
    let lost: Vec<_> = ["bob", "carol"].map(|name| signed_up(world.run(&sign_up_command(name, None)))).into();
    assert!(lost[0] < lost[1], "many accounts in the same moment have different numbers");
    (world.rows, world.machine) = (backup, machine);
    world.now_ms += 60_000;
    let (account, device) = signed_up(world.run(&sign_up_command("dave", None)));
    assert!(lost.iter().all(|(lost, old)| account > *lost && device > *old));
}
