//! Tests of passwords and one-time codes.

use super::*;
use crate::apply_version::SECOND_RELEASE;
use crate::directory::{CodePurpose, NewCode};

const ACTOR: Actor = Actor { account: ALICE, device: PHONE };
const FORBIDDEN: DirectoryOutcome = DirectoryOutcome::Failed(ErrorCode::Forbidden);

/// Creates a directory in which Alice has a phone and a laptop.
fn world() -> (World, DeviceId) {
    let mut world = World::with_alice();
    world.run(&DirectoryCommand::RaiseApplyVersion { version: SECOND_RELEASE, members: 0 });
    let DirectoryOutcome::SignedIn { device, .. } = world.log_in("laptop", None) else { panic!("no log-in") };
    (world, device)
}

fn change(verified: &str, log_out_others: bool) -> DirectoryCommand {
    let verified = verified.to_owned();
    let password_hash = "new hash".to_owned();
    DirectoryCommand::ChangePassword { actor: ACTOR, verified, password_hash, log_out_others }
}

fn reset(code: &str) -> DirectoryCommand {
    DirectoryCommand::ResetPassword { code: token(code), password_hash: "new hash".to_owned() }
}

fn password(world: &World) -> String {
    world.rows.account(ALICE).unwrap().unwrap().password_hash
}

#[test]
fn a_password_is_changed_only_with_the_present_one() {
    let (mut world, laptop) = world();
    assert_eq!(world.run(&change("another hash", true)), UNAUTHENTICATED);
    assert_eq!(world.run(&change("hash of alice", false)), DirectoryOutcome::Done);
    assert_eq!(password(&world), "new hash");
    assert!(world.rows.admits(laptop).unwrap());
    assert!(matches!(world.run(&change("new hash", true)), DirectoryOutcome::Gated { .. }));
    assert!(world.rows.admits(PHONE).unwrap() && !world.rows.admits(laptop).unwrap());
}

#[test]
fn a_recovery_code_resets_the_password_once_and_ends_all_sessions() {
    let (mut world, laptop) = world();
    let set = |verified: &str, codes: &[&str]| DirectoryCommand::SetRecoveryCodes {
        actor: ACTOR,
        verified: verified.to_owned(),
        codes: codes.iter().map(|code| token(code)).collect(),
    };
    assert_eq!(world.run(&set("another hash", &["one"])), UNAUTHENTICATED);
    assert_eq!(world.run(&set("hash of alice", &["old"])), DirectoryOutcome::Done);
    assert_eq!(world.run(&set("hash of alice", &["one", "two"])), DirectoryOutcome::Done);
    assert_eq!(world.run(&reset("old")), UNAUTHENTICATED, "new codes replace the old ones");
    world.now_ms += 10 * 365 * 86_400_000;
    assert!(matches!(world.run(&reset("one")), DirectoryOutcome::Gated { .. }));
    assert_eq!(password(&world), "new hash");
    assert!(!world.rows.admits(PHONE).unwrap() && !world.rows.admits(laptop).unwrap());
    assert_eq!(world.run(&reset("one")), UNAUTHENTICATED);
    assert_eq!(world.run(&reset("two")), DirectoryOutcome::Done, "no device is left to revoke");
}

#[test]
fn codes_of_an_operator_expire_and_have_one_purpose() {
    let (mut world, _) = world();
    let code = |label, purpose, account| NewCode { code: token(label), purpose, account, lifetime_ms: 1_000 };
    let codes = vec![
        code("reset", CodePurpose::Reset, ALICE),
        code("late", CodePurpose::Reset, ALICE),
        code("invitation", CodePurpose::Invitation, AccountId(0)),
    ];
    assert_eq!(world.run(&DirectoryCommand::AddCodes { codes }), DirectoryOutcome::Done);
    let sign_up = |handle: &str, invitation: &str| {
        let DirectoryCommand::SignUp { handle, name, password_hash, device, idempotency } =
            sign_up_command(handle, Some(token(handle)))
        else {
            panic!("not a sign-up")
        };
        let invitation = token(invitation);
        DirectoryCommand::SignUpInvited { invitation, handle, name, password_hash, device, idempotency }
    };
    assert_eq!(world.run(&reset("invitation")), UNAUTHENTICATED);
    assert_eq!(world.run(&sign_up("bob", "reset")), FORBIDDEN);
    assert!(matches!(world.run(&sign_up("bob", "invitation")), DirectoryOutcome::SignedIn { .. }));
    assert!(matches!(world.run(&sign_up("bob", "invitation")), DirectoryOutcome::Repeated { .. }));
    assert_eq!(world.run(&sign_up("carol", "invitation")), FORBIDDEN);
    assert!(matches!(world.run(&reset("reset")), DirectoryOutcome::Gated { .. }));
    world.now_ms += 1_000;
    assert_eq!(world.run(&reset("late")), UNAUTHENTICATED);
}

#[test]
fn a_log_in_beyond_the_limit_revokes_the_oldest_device() {
    let (mut world, _) = world();
    while world.rows.devices_of(ALICE).unwrap().len() < DEVICES {
        world.log_in(&format!("device {}", world.now_ms), None);
        world.now_ms += 1;
    }
    let DirectoryOutcome::SignedIn { device, .. } = world.log_in("one more", None) else { panic!("locked out") };
    assert!(world.rows.admits(device).unwrap() && !world.rows.admits(PHONE).unwrap());
    assert_eq!(world.rows.devices_of(ALICE).unwrap().len(), DEVICES);
}

#[test]
fn rove_7_10_3_the_recovery_codes_of_a_thief_end_with_the_password() {
    let code =
        NewCode { code: token("of the operator"), purpose: CodePurpose::Reset, account: ALICE, lifetime_ms: 9_000 };
    for rescue in [change("hash of alice", true), reset("of the operator")] {
        let (mut world, _) = world();
        let verified = "hash of alice".to_owned();
        let codes = vec![token("of the thief")];
        world.run(&DirectoryCommand::SetRecoveryCodes { actor: ACTOR, verified, codes });
        world.run(&DirectoryCommand::AddCodes { codes: vec![code] });
        world.run(&rescue);
        assert_eq!(world.run(&reset("of the thief")), UNAUTHENTICATED);
    }
}
