//! A model of the journal: after any commands, it gives a restored directory the same access.

use std::collections::BTreeMap;

use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rove_core::apply_version::ApplyVersions;
use rove_core::backup::journal::{AccessRecord, AccessSubject};
use rove_core::command::{Actor, Batch, Envelope, Origin};
use rove_core::directory::backends::{BackendChange, HookKind, Scopes};
use rove_core::directory::team::TeamChange;
use rove_core::directory::{
    CodePurpose, Credentials, DAY_MS, Digest, DirectoryCommand as Command, DirectoryEffect, DirectoryMachine,
    DirectoryOutcome, Handle, NewCode, NewDevice, NewKeys, NewToken, PushOptions, PushTargetRow,
};
use rove_protocol::ids::{AccountId, NodeId};

use crate::storage::directory::DirectoryDb;

const NOW_MS: u64 = 1_800_000_000_000;
const HASH: &str = "$old";

type Records = BTreeMap<AccessSubject, AccessRecord>;

struct Directory {
    db: DirectoryDb,
    journal: Records,
    _dir: tempfile::TempDir,
}

fn secret(name: &str) -> Digest {
    Digest::of(name.as_bytes())
}

fn credentials(name: &str) -> Credentials {
    let token = |kind: &str| NewToken { token: secret(&format!("{kind} {name}")), lifetime_ms: DAY_MS };
    Credentials { secret: secret(name), access: token("access"), refresh: token("refresh") }
}

fn device(name: &str) -> NewDevice {
    NewDevice { name: String::new(), credentials: credentials(name) }
}

fn keys(actor: Actor, identity: u8, replaces: Option<u8>) -> Command {
    let keys = NewKeys {
        identity: [identity; 32],
        replaces: replaces.map(|old| [old; 32]),
        leaf: [identity; 32],
        batch: identity.into(),
        last_resort: "package".into(),
        packages: Vec::new(),
    };
    Command::PutKeys { actor, keys: Box::new(keys) }
}

fn push(Actor { account, device }: Actor, address: &str) -> Command {
    let options = PushOptions::default();
    let target =
        PushTargetRow { device, account, service: 1, address: address.into(), digest: secret(address), options };
    Command::RegisterPush { target }
}

impl Directory {
    fn run(&mut self, command: &Command) -> DirectoryOutcome {
        let envelope = Envelope { origin: Origin { node: NodeId(1), ticket: 1 }, command: command.encode().into() };
        let entry = Batch { time_ms: NOW_MS, commands: vec![envelope] }.encode();
        let mut rows = self.db.begin().unwrap();
        let mut machine = DirectoryMachine::load(&rows).unwrap();
        let mut effects = Vec::new();
        machine.apply(&mut rows, machine.applied() + 1, &entry, &mut effects).unwrap();
        for subject in rows.take_changed_access().unwrap() {
            self.journal.extend(rows.access(subject).unwrap().map(|record| (subject, record)));
        }
        rows.commit().unwrap();
        match effects.pop() {
            Some(DirectoryEffect::Answer { outcome, .. }) => outcome,
            other => panic!("{other:?}"),
        }
    }

    fn must(&mut self, command: &Command) -> DirectoryOutcome {
        let outcome = self.run(command);
        assert!(!matches!(outcome, DirectoryOutcome::Failed(_)), "{command:?}: {outcome:?}");
        outcome
    }

    fn actor(&mut self, command: &Command) -> Actor {
        let DirectoryOutcome::SignedIn { account, device } = self.must(command) else { panic!("{command:?}") };
        Actor { account, device }
    }

    fn all(&self) -> Records {
        let rows = self.db.committed();
        let accounts = rows.account_ids(AccountId(0), 99).unwrap().into_iter().map(AccessSubject::Account);
        let part = rows.journal_part(accounts.chain([AccessSubject::SignUp])).unwrap();
        part.records.into_iter().map(|record| (record.subject(), record)).collect()
    }
}

/// Returns a directory with every kind of access, and a command for each way in which one ends.
fn backed_up() -> (Directory, Vec<Command>) {
    let dir = tempfile::tempdir().unwrap();
    let mut it = Directory { db: DirectoryDb::open(dir.path()).unwrap(), journal: Records::new(), _dir: dir };
    it.must(&Command::RaiseApplyVersion { version: ApplyVersions::THIS.highest, members: 0 });
    let handle = |name| Handle::parse(name).unwrap();
    let [alice, bob] = ["alice", "bob"].map(|name| {
        let password_hash = HASH.to_owned();
        it.actor(&Command::SignUp {
            handle: handle(name),
            name: String::new(),
            password_hash,
            device: device(name),
            idempotency: None,
        })
    });
    let verified = || HASH.to_owned();
    let account = alice.account;
    let phone =
        it.actor(&Command::AddDevice { account, verified: verified(), device: device("phone"), idempotency: None });
    let bot = it.actor(&Command::CreateBot { handle: handle("shop"), name: String::new(), token: secret("token") });
    let backend = |change| Command::Backend { backend: bot.account, change };
    let team = |change| Command::ChangeTeam { actor: Some(alice), change };
    let code = |name, purpose, account| NewCode { code: secret(name), purpose, account, lifetime_ms: DAY_MS };
    let link = secret("link");
    for command in [
        Command::SetRecoveryCodes { actor: alice, verified: verified(), codes: vec![secret("recovery")] },
        Command::SetIdentity { actor: alice, verified: verified(), identity: Some(secret("identity")) },
        Command::AddCodes {
            codes: vec![
                code("reset", CodePurpose::Reset, bob.account),
                code("invitation", CodePurpose::Invitation, AccountId(0)),
            ],
        },
        Command::ChangeTeam { actor: None, change: TeamChange::SetAdmin { account, is_admin: true } },
        team(TeamChange::SetAdmin { account: bob.account, is_admin: true }),
        team(TeamChange::AddLink { secret: link, until_ms: 0, max_uses: 0 }),
        backend(BackendChange::AddKey {
            key: secret("key"),
            scopes: Scopes::ALL,
            name: String::new(),
            expires_ms: None,
        }),
        backend(BackendChange::SetHook { kind: HookKind::Events, address: vec![1], allows_on_failure: false }),
        keys(alice, 1, None),
        push(phone, "phone"),
        push(bot, "webhook"),
    ] {
        it.must(&command);
    }
    let change = |log_out_others| Command::ChangePassword {
        actor: alice,
        verified: verified(),
        password_hash: "$new".to_owned(),
        log_out_others,
    };
    let endings = vec![
        change(false),
        change(true),
        Command::ResetPassword { code: secret("reset"), password_hash: "$reset".to_owned() },
        Command::ResetPassword { code: secret("recovery"), password_hash: "$recovered".to_owned() },
        Command::SetRecoveryCodes { actor: alice, verified: verified(), codes: vec![secret("other")] },
        Command::SetIdentity { actor: alice, verified: verified(), identity: None },
        Command::RevokeDevice { actor: alice, device: phone.device },
        Command::RevokeDevice { actor: bob, device: bob.device },
        Command::ReplaceSecrets {
            account,
            device: phone.device,
            previous: secret("phone"),
            credentials: credentials("anew"),
        },
        Command::SuspendAccount { account: bob.account },
        Command::DeleteAccount { account: bot.account, owner: None, erase_at_ms: NOW_MS + 9 * DAY_MS },
        Command::SetBotToken { account: bot.account, token: secret("new token") },
        Command::DropPush { device: phone.device, digest: None },
        Command::SignUpInvited {
            invitation: secret("invitation"),
            handle: handle("carol"),
            name: String::new(),
            password_hash: verified(),
            device: device("carol"),
            idempotency: None,
        },
        push(bot, "other webhook"),
        keys(phone, 2, Some(1)),
        backend(BackendChange::RevokeKey { key: secret("key") }),
        backend(BackendChange::RemoveHook { kind: HookKind::Events }),
        team(TeamChange::RevokeLink { id: *link.0.first_chunk().unwrap() }),
        team(TeamChange::SetAdmin { account: bob.account, is_admin: false }),
    ];
    it.journal.clear();
    (it, endings)
}

/// Runs commands after a backup, and compares the directory with the restored backup.
fn check(commands: &[Command]) {
    let (mut original, _) = backed_up();
    let (mut restored, _) = backed_up();
    let backup = restored.all();
    for command in commands {
        original.run(command);
    }
    let mut rows = restored.db.begin().unwrap();
    for (subject, record) in &original.journal {
        match (record, rows.access(*subject).unwrap()) {
            (AccessRecord::SignUp(new), Some(AccessRecord::SignUp(old))) => new.replace(&old, &mut rows).unwrap(),
            (AccessRecord::Account(new), Some(AccessRecord::Account(old))) => {
                _ = new.replace(&old, &mut rows, NOW_MS).unwrap();
            }
            _ => {}
        }
    }
    rows.commit().unwrap();
    // A restore loses new accounts and devices, and the new tokens of devices.
    let mut expected = original.all();
    expected.retain(|subject, _| backup.contains_key(subject));
    for (subject, record) in &mut expected {
        let AccessRecord::Account(new) = record else { continue };
        let AccessRecord::Account(old) = &backup[subject] else { continue };
        new.devices.retain(|device| old.devices.iter().any(|old| old.device == device.device));
        for device in &mut new.devices {
            let old = old.devices.iter().find(|old| old.device == device.device).unwrap();
            device.families.retain(|family| old.families.contains(family) || device.bot_token.is_some());
        }
    }
    assert_ne!(expected, backup, "{commands:?} end nothing");
    assert_eq!(restored.all(), expected, "{commands:?}");
}

#[test]
fn a_restored_directory_gives_no_access_that_has_ended_since_its_backup() {
    let (_, mut endings) = backed_up();
    endings.chunks(1).for_each(check);
    for seed in 0..20 {
        endings.shuffle(&mut StdRng::seed_from_u64(seed));
        check(&endings[..8]);
    }
}

#[test]
fn a_login_or_a_new_name_gives_the_journal_nothing_to_write() {
    let (mut directory, _) = backed_up();
    let account = directory.db.committed().account_ids(AccountId(0), 1).unwrap()[0];
    let actor = directory.actor(&Command::AddDevice {
        account,
        verified: HASH.to_owned(),
        device: device("laptop"),
        idempotency: None,
    });
    directory.must(&Command::SetProfile { actor, name: Some("Alice".to_owned()), status: None });
    for _ in 0..2 {
        directory.must(&push(actor, "laptop"));
    }
    assert_eq!(directory.journal, Records::new());
}
