//! Tests of the users of backends, and of their tokens.

use super::*;
use crate::directory::backends::BackendChange;
use crate::directory::{CodePurpose, Handle, LinkRow, NEVER_MS, NewCode};

impl World {
    fn backend(&mut self, handle: &str) -> AccountId {
        let token = token(handle);
        let handle = Handle::parse(handle).unwrap();
        let created = self.run(&DirectoryCommand::CreateBot { handle, name: String::new(), token });
        let DirectoryOutcome::SignedIn { account, .. } = created else { panic!("{created:?}") };
        account
    }

    /// Puts the user `ria`, with a new handle as each request has.
    fn put(&mut self, backend: AccountId) -> AccountId {
        let handle = Handle::parse(&format!("u{}", self.machine.applied())).unwrap();
        let change = BackendChange::PutUser { id: "ria".to_owned(), handle, name: None, identity: Some(token("sub")) };
        self.run(&DirectoryCommand::Backend { backend, change });
        self.rows.app_user(backend, "ria").unwrap().unwrap().account
    }

    fn add_code(&mut self, account: AccountId, label: &str, purpose: CodePurpose) {
        self.run(&DirectoryCommand::AddCodes {
            codes: vec![NewCode { code: token(label), purpose, account, lifetime_ms: 10 }],
        });
    }

    fn use_code(&mut self, label: &str, key: &str) -> DirectoryOutcome {
        let device = NewDevice { name: String::new(), credentials: credentials(key) };
        self.run(&DirectoryCommand::LogInCode { code: token(label), device, idempotency: Some(token(key)) })
    }
}

#[test]
fn only_the_first_back_end_gets_the_account_of_an_identity() {
    let mut world = World::with_alice();
    let [rides, food] = ["rides", "food"].map(|handle| world.backend(handle));
    world.run(&DirectoryCommand::Link(LinkRow { key: token("sub"), account: ALICE, expires_ms: NEVER_MS }));
    assert_eq!([world.put(rides), world.put(rides)], [ALICE, ALICE]);
    assert_ne!(world.put(food), ALICE);
    assert_eq!(world.rows.link(&token("sub")).unwrap().unwrap().account, ALICE);
    let log_out = DirectoryCommand::Backend { backend: food, change: BackendChange::LogOut { user: ALICE } };
    assert_eq!(world.run(&log_out), DirectoryOutcome::Failed(ErrorCode::NotFound));
}

#[test]
fn no_decision_on_access_is_answered_before_all_partitions_follow_it() {
    for has_device in [false, true] {
        let mut world = World::new();
        let backend = world.backend("rides");
        let account = world.put(backend);
        if has_device {
            world.add_code(account, "a", CodePurpose::LogIn);
            world.use_code("a", "one");
        }
        let log_out = DirectoryCommand::Backend { backend, change: BackendChange::LogOut { user: account } };
        let decisions = [
            DirectoryCommand::SuspendAccount { account },
            DirectoryCommand::RestoreAccount { account },
            DirectoryCommand::BanAccount { account },
            DirectoryCommand::RestoreAccount { account },
            DirectoryCommand::DeleteAccount { account, owner: None, erase_at_ms: NEVER_MS },
        ];
        for command in has_device.then_some(&log_out).into_iter().chain(&decisions) {
            let outcomes = [world.run(command), world.run(command)];
            let number = world.rows.outbox(9).unwrap().last().unwrap().number;
            assert_eq!(
                outcomes,
                [DirectoryOutcome::Gated { number }, DirectoryOutcome::Gated { number }],
                "{command:?}"
            );
            world.run(&DirectoryCommand::GateDone { number });
            assert_eq!(world.run(command), DirectoryOutcome::Done, "{command:?}");
        }
    }
}

#[test]
fn rove_7_18_1_a_token_of_a_back_end_adds_one_device() {
    let mut world = World::new();
    let backend = world.backend("rides");
    let user = world.put(backend);
    for (label, purpose) in [("a", CodePurpose::LogIn), ("b", CodePurpose::LogIn), ("reset", CodePurpose::Reset)] {
        world.add_code(user, label, purpose);
    }
    let reset = DirectoryCommand::ResetPassword { code: token("a"), password_hash: "hash".to_owned() };
    assert_eq!([world.run(&reset), world.use_code("reset", "zero")], [UNAUTHENTICATED; 2]);
    let first = world.use_code("a", "one");
    assert!(matches!(first, DirectoryOutcome::SignedIn { account, .. } if account == user));
    assert_eq!([world.use_code("a", "one"), world.use_code("a", "two")], [first, UNAUTHENTICATED]);

    world.run(&DirectoryCommand::Backend { backend, change: BackendChange::LogOut { user } });
    assert_eq!(world.use_code("a", "one"), DirectoryOutcome::Failed(ErrorCode::Revoked));
    assert_eq!(world.use_code("b", "three"), UNAUTHENTICATED);
    world.add_code(user, "c", CodePurpose::LogIn);
    world.now_ms += 10;
    assert_eq!(world.use_code("c", "four"), UNAUTHENTICATED);
}
