//! Tests of the keys of end-to-end encryption.

use bytes::Bytes;
use rove_protocol::ids::ConversationId;
use rove_protocol::limits;
use rove_protocol::message::{AccountKeys, ClaimKeys, DeviceRef, KeyPackage, PutKeys, Roster};

use super::*;
use crate::apply_version::{WITH_ENCRYPTION, WITH_SAFE_DEFAULTS};
use crate::directory::{CodePurpose, DAY_MS, Handle, NewCode, account_keys, claimed_keys, devices, roster_page};

const OWN: Actor = Actor { account: ALICE, device: PHONE };
const IDENTITY: [u8; 32] = [1; 32];
const KEYS_CHANGED: DirectoryOutcome = DirectoryOutcome::Failed(ErrorCode::KeysChanged);

/// Returns keys with two one-time packages.
fn keys(leaf: u8, batch: u64) -> PutKeys {
    let package = |name| Bytes::from(format!("{name} of {batch}"));
    let packages = ["first", "second"].into_iter().map(|name| KeyPackage::new(package(name))).collect();
    PutKeys::new(IDENTITY, None, [leaf; 32], batch, packages, package("last"))
}

fn actor(outcome: &DirectoryOutcome) -> Actor {
    let DirectoryOutcome::SignedIn { account, device } = *outcome else { panic!("{outcome:?}") };
    Actor { account, device }
}

fn announced(has_any: bool) -> Gate {
    Gate::Leaves { account: ALICE, has_any }
}

impl World {
    /// Creates a directory in which Alice's phone has a leaf.
    fn with_keys() -> Self {
        let mut world = Self::with_alice();
        world.run(&DirectoryCommand::RaiseApplyVersion { version: WITH_ENCRYPTION, members: 0 });
        world.put_keys(OWN, &keys(1, 1));
        assert_eq!(world.deliver().last(), Some(&announced(true)));
        world
    }

    fn put_keys(&mut self, actor: Actor, put: &PutKeys) -> DirectoryOutcome {
        self.run(&DirectoryCommand::put_keys(actor, put))
    }

    /// Logs in another device of Alice, and gives it a leaf.
    fn with_leaf(&mut self, leaf: u8) -> Actor {
        let device = actor(&self.log_in(&format!("device {leaf}"), None));
        assert!(matches!(self.put_keys(device, &keys(leaf, 1)), DirectoryOutcome::Gated { .. }));
        self.deliver();
        device
    }

    /// Ends the pending gates, and returns them.
    fn deliver(&mut self) -> Vec<Gate> {
        let gates = self.rows.outbox(999).unwrap();
        self.run(&DirectoryCommand::GateDone { number: gates.last().map_or(0, |row| row.number) });
        gates.iter().map(|row| row.gate).collect()
    }

    fn claim(&mut self, member: AccountId, devices: &[DeviceId]) -> Vec<Bytes> {
        let claim = ClaimKeys::new(ConversationId([1; 16]), devices.iter().copied().map(DeviceRef::new).collect());
        let claimed = claimed_keys(self.run(&DirectoryCommand::claim_keys(OWN, vec![member], &claim))).unwrap();
        assert_eq!(claimed.claimed_ms, self.now_ms);
        claimed.keys.iter().map(|key| key.package.clone()).collect()
    }

    fn devices_with_leaves(&self) -> Vec<DeviceId> {
        self.rows.leaves_of(ALICE).unwrap().iter().map(|leaf| leaf.device).collect()
    }
}

#[test]
fn one_time_packages_are_handed_out_once_and_then_the_last_resort() {
    let mut world = World::with_keys();
    assert_eq!(world.claim(ALICE, &[PHONE, PHONE, DeviceId(99)]), ["second of 1"]);
    assert_eq!(world.put_keys(OWN, &keys(1, 1)), DirectoryOutcome::Done, "a repeat gives nothing back");
    assert!(world.claim(AccountId(99), &[PHONE]).is_empty(), "the device belongs to no member");
    for expected in ["first of 1", "last of 1", "last of 1"] {
        assert_eq!(world.claim(ALICE, &[PHONE]), [expected]);
    }
    assert_eq!(world.put_keys(OWN, &keys(1, 2)), DirectoryOutcome::Done);
    assert_eq!(world.claim(ALICE, &[PHONE]), ["second of 2"]);
    assert_eq!(world.deliver(), [], "new packages need no gate");
}

#[test]
fn an_old_batch_or_another_identity_changes_nothing() {
    let mut world = World::with_keys();
    world.put_keys(OWN, &keys(1, 5));
    let mut other = keys(1, 6);
    let mut wrong_reset = keys(1, 6);
    (other.identity, wrong_reset.identity, wrong_reset.replaces) = ([2; 32], [2; 32], Some([3; 32]));
    let before = world.rows.leaf(PHONE).unwrap();
    for put in [keys(1, 4), keys(2, 5), other, wrong_reset] {
        assert_eq!(world.put_keys(OWN, &put), KEYS_CHANGED);
    }
    assert_eq!((world.rows.leaf(PHONE).unwrap(), world.deliver()), (before, Vec::new()));
}

#[test]
fn a_new_leaf_is_confirmed_only_after_its_gate_also_in_a_repeat_or_a_read() {
    let mut world = World::with_keys();
    let gated = world.put_keys(OWN, &keys(2, 2));
    assert!(matches!(gated, DirectoryOutcome::Gated { .. }));
    assert_eq!(world.put_keys(OWN, &keys(2, 2)), gated);
    assert_eq!(world.put_keys(OWN, &keys(2, 3)), gated);
    assert_eq!(account_keys(&world.rows, OWN, ALICE).unwrap(), Err(ErrorCode::Unavailable));
    assert_eq!(world.deliver(), [announced(true)]);
    let own = AccountKeys::new(Some(IDENTITY), Some([2; 32]), 3, 2);
    assert_eq!(account_keys(&world.rows, OWN, ALICE).unwrap(), Ok(own));
}

#[test]
fn other_accounts_see_only_the_identity() {
    let mut world = World::with_keys();
    let bob = actor(&world.run(&sign_up_command("bob", None)));
    let seen = |actor, account| account_keys(&world.rows, actor, account).unwrap();
    assert_eq!(seen(bob, ALICE), Ok(AccountKeys::new(Some(IDENTITY), None, 0, 0)));
    assert_eq!(seen(OWN, bob.account), Ok(AccountKeys::new(None, None, 0, 0)));
    assert_eq!(seen(OWN, AccountId(99)), Err(ErrorCode::NotFound));
}

#[test]
fn a_ninth_leaf_needs_a_reset_which_removes_all_others() {
    let mut world = World::with_keys();
    let others: Vec<_> = (2..=8).map(|leaf| world.with_leaf(leaf)).collect();
    let ninth = actor(&world.log_in("ninth", None));
    let mut put = keys(9, 1);
    assert_eq!(world.put_keys(ninth, &put), DirectoryOutcome::Failed(ErrorCode::LimitExceeded));
    assert!(matches!(world.put_keys(OWN, &keys(10, 2)), DirectoryOutcome::Gated { .. }), "a leaf can be replaced");
    (put.identity, put.replaces) = ([2; 32], Some(IDENTITY));
    let gated = world.put_keys(ninth, &put);
    assert_eq!(world.put_keys(ninth, &put), gated);
    assert_eq!(world.devices_with_leaves(), [ninth.device]);
    assert_eq!(world.rows.key_package(PHONE, 0).unwrap(), None);
    assert_eq!(world.put_keys(others[0], &keys(2, 2)), KEYS_CHANGED);
}

#[test]
fn bots_and_revoked_devices_get_no_leaf() {
    let mut world = World::with_keys();
    let handle = Handle::parse("echo").unwrap();
    let name = String::new();
    let bot = actor(&world.run(&DirectoryCommand::CreateBot { handle, name, token: token("bot") }));
    assert_eq!(world.put_keys(bot, &keys(1, 1)), DirectoryOutcome::Failed(ErrorCode::Forbidden));
    world.run(&DirectoryCommand::RevokeDevice { actor: OWN, device: PHONE });
    assert_eq!(world.put_keys(OWN, &keys(1, 2)), DirectoryOutcome::Failed(ErrorCode::Revoked));
    let claim = DirectoryCommand::ClaimKeys { actor: OWN, members: vec![ALICE], devices: vec![PHONE] };
    assert_eq!(claimed_keys(world.run(&claim)), Err(ErrorCode::Revoked));
}

#[test]
fn a_revocation_removes_the_leaf_and_waits_for_both_gates() {
    let mut world = World::with_keys();
    let laptop = world.with_leaf(2).device;
    let outcome = world.run(&DirectoryCommand::RevokeDevice { actor: OWN, device: laptop });
    assert_eq!(outcome, DirectoryOutcome::Gated { number: world.rows.meta().unwrap().last_gate });
    assert_eq!(world.deliver(), [Gate::DeviceRevoked(laptop), announced(true)]);
    assert!(world.claim(ALICE, &[laptop]).is_empty());
}

#[test]
fn logins_beyond_the_limit_revoke_idle_devices_and_spare_those_with_keys() {
    let mut world = World::with_keys();
    world.run(&DirectoryCommand::RaiseApplyVersion { version: WITH_SAFE_DEFAULTS, members: 0 });
    let connected = actor(&world.log_in("connected", None)).device;
    let mut of_script = Vec::new();
    for number in 0..3 * DEVICES {
        world.now_ms += 1;
        of_script.push(actor(&world.log_in(&number.to_string(), None)).device);
        if world.effects.contains(&DirectoryEffect::ManyDevices(ALICE)) {
            world.run(&DirectoryCommand::Link(devices::connected(ALICE, connected, world.now_ms)));
        }
    }
    let left: Vec<_> = world.rows.devices_of(ALICE).unwrap().iter().map(|row| row.id).collect();
    assert_eq!(left, [&[PHONE, connected], &of_script[2 * DEVICES + 2..]].concat());
}

#[test]
fn every_end_of_a_device_removes_its_leaf_but_not_the_identity() {
    let ends: [fn(&mut World); 4] = [
        |world| _ = world.run(&DirectoryCommand::RevokeDevice { actor: OWN, device: PHONE }),
        |world| (0..DEVICES).for_each(|number| _ = world.log_in(&number.to_string(), None)),
        |world| {
            let code =
                NewCode { code: token("code"), purpose: CodePurpose::Reset, account: ALICE, lifetime_ms: DAY_MS };
            world.run(&DirectoryCommand::AddCodes { codes: vec![code] });
            world.run(&DirectoryCommand::ResetPassword { code: code.code, password_hash: "new".to_owned() });
        },
        |world| _ = world.run(&DirectoryCommand::DeleteAccount { account: ALICE, owner: None, erase_at_ms: 0 }),
    ];
    for end in ends {
        let mut world = World::with_keys();
        end(&mut world);
        assert_eq!((world.devices_with_leaves(), world.deliver().pop()), (Vec::new(), Some(announced(false))));
        assert!(world.rows.identity_key(ALICE).unwrap().is_some());
        world.run(&DirectoryCommand::DeleteAccount { account: ALICE, owner: None, erase_at_ms: 0 });
        world.run(&DirectoryCommand::EraseAccount { account: ALICE });
        assert_eq!(world.rows.identity_key(ALICE).unwrap(), None);
    }
}

#[test]
fn a_leaf_without_new_packages_is_removed_but_not_by_one_wrong_time() {
    let mut world = World::with_keys();
    let laptop = world.with_leaf(2);
    let start_ms = world.now_ms;
    for after_ms in [9 * limits::LEAF_MS, limits::LEAF_MS, limits::LEAF_MS] {
        world.now_ms = start_ms + after_ms;
        assert_eq!(world.deliver(), []);
    }
    world.put_keys(laptop, &keys(2, 2));
    world.claim(ALICE, &[PHONE]);
    world.now_ms += 1;
    let gates: Vec<_> = (0..3).flat_map(|_| world.deliver()).collect();
    assert_eq!((world.devices_with_leaves(), gates), (vec![laptop.device], vec![announced(true)]));
}

#[test]
fn a_page_of_a_roster_has_all_leaves_of_its_accounts() {
    let mut rows = World::with_keys().rows;
    let leaf = rows.leaf(PHONE).unwrap().unwrap();
    let members: Vec<_> = (10..110).map(AccountId).collect();
    for (account, number) in members[1..].iter().flat_map(|account| (0..7).map(move |number| (*account, number))) {
        rows.put_leaf(&crate::directory::LeafRow { device: DeviceId(account.0 * 10 + number), account, ..leaf })
            .unwrap();
    }
    let page = |after| {
        let numbers = Roster::new(1, 2, true, rove_protocol::ids::Seq(3), Vec::new().into(), false);
        roster_page(&rows, numbers, &members, after).unwrap()
    };
    let first = page(AccountId(0));
    let second = page(first.leaves.iter().last().unwrap().account);
    assert_eq!([&first, &second].map(|page| (page.leaves.len(), page.has_more)), [(399, true), (294, false)]);
}
