//! The commits of encrypted conversations, and their records.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, DeviceId, MessageId, PostNo, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Commit, CommitInfo, CommitRecord, DeviceRef, FetchCommit, FoundWelcome};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Role};

use super::encryption::{DONE, asking};
use super::support::*;
use crate::command::{Actor, ConversationCommand, Gate};
use crate::conversation::encryption::{KEPT_MS, REQUEST_COMMITS};
use crate::conversation::{erasure_step, keys, purge_step, read};
use crate::store::StateRead as _;

impl World {
    /// Returns the first commit after a seq, from all its parts.
    fn record(&self, id: ConversationId, actor: Actor, after: u64) -> Option<(u64, CommitRecord)> {
        let mut bytes = Vec::new();
        loop {
            let fetch = FetchCommit::new(id, Seq(after), Seq(u64::MAX), bytes.len() as u32);
            let found = read::fetch_commit(&self.store, PARTITION, actor, &fetch).unwrap().unwrap();
            assert!(found.bytes.len() <= limits::COMMIT_PART);
            bytes.extend_from_slice(&found.bytes);
            if bytes.len() == found.size as usize {
                return (found.seq.0 > 0).then(|| (found.seq.0, CommitRecord::decode_body(bytes.into()).unwrap()));
            }
        }
    }

    /// Returns the seqs of all commits that an account can fetch.
    fn commits(&self, id: ConversationId, actor: Actor) -> Vec<u64> {
        let next = |after: &u64| self.record(id, actor, *after).map(|(seq, _)| seq);
        std::iter::successors(next(&0), next).collect()
    }

    fn welcome(&self, id: ConversationId, actor: Actor) -> Result<(u64, u64, u64), ErrorCode> {
        let found = read::find_welcome(&self.store, (PARTITION, id), actor).unwrap();
        found.map(|FoundWelcome { first, welcome, head, .. }| (first.0, welcome.0, head.0))
    }
}

#[test]
fn a_commit_is_an_event_that_begins_an_epoch_and_is_never_unread() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    world.change(alice(), id, &[(bob(), Role::ReadOnly)]);
    let commit = world.next_commit(id, &[alice()]);
    assert_eq!(world.send_commit(bob(), &commit), DONE, "a member that only reads may commit");
    let event = world.events(id).pop().unwrap();
    assert_eq!((event.kind, event.content_type, event.post_no), (EventKind::Commit, ContentType::System, PostNo(0)));
    assert_eq!((event.author, event.device), (bob().account, bob().device));
    assert_eq!(CommitInfo::decode_body(event.body), Ok(commit.record.info.clone()));
    let roster = world.roster(id).0;
    assert_eq!((roster.epoch, roster.is_current, roster.head), (event.message_id.0, true, event.seq));
    assert_eq!((world.unread(id, alice()), world.conversation(id).last_message), (0, Seq(0)));
    assert_eq!(world.send_commit(bob(), &commit), failed(ErrorCode::WrongEpoch), "a repeat");
    for (no, kind) in (1..).zip([EventKind::Deletion, EventKind::Edit, EventKind::Reaction]) {
        let post = rove_protocol::message::Post { kind, refers_to: event.seq, ..world.sealed(id, no) };
        assert_eq!(world.post(id, alice(), &post), refused_permanently(no, ErrorCode::InvalidArgument));
    }
}

#[test]
fn a_commit_needs_the_epoch_the_roster_and_a_fresh_claim() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    let wrongs: [(fn(&mut Commit), ErrorCode); 4] = [
        (|commit| commit.record.info.previous += 1, ErrorCode::WrongEpoch),
        (|commit| commit.roster -= 1, ErrorCode::WrongEpoch),
        (|commit| commit.claimed_ms -= limits::CLAIM_MS + 1, ErrorCode::WrongEpoch),
        (
            |commit| commit.record.info.welcomed = (0..801).map(DeviceId).map(DeviceRef::new).collect(),
            ErrorCode::InvalidArgument,
        ),
    ];
    for (spoil, code) in wrongs {
        let mut commit = world.next_commit(id, &[bob()]);
        spoil(&mut commit);
        assert_eq!(world.send_commit(alice(), &commit), failed(code));
    }
    let mut update = world.next_commit(id, &[]);
    update.claimed_ms = 0;
    assert_eq!(world.send_commit(alice(), &update), DONE, "it has claimed nothing");
    // A leader's clock was ahead.
    world.now_ms += 2 * limits::CLAIM_MS;
    world.change_leaves(dave(), true);
    world.now_ms -= 2 * limits::CLAIM_MS;
    assert_eq!(world.commit(id, alice(), &[bob()]), DONE);
}

#[test]
fn only_present_members_commit_and_read_the_roster() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    let plain = world.direct(alice(), bob());
    world.change(alice(), id, &[(bob(), Role::None)]);
    world.run(asking(change_command(alice(), id, &[(carol(), Role::Member)]), carol()));
    for (actor, code) in [(bob(), ErrorCode::Forbidden), (carol(), ErrorCode::Forbidden), (dave(), ErrorCode::NotFound)]
    {
        assert_eq!(world.commit(id, actor, &[]), failed(code));
        assert_eq!(read::roster(&world.store, (PARTITION, id), actor.account).unwrap(), Err(code));
    }
    let mut commit = world.next_commit(id, &[]);
    commit.conversation = plain;
    assert_eq!(world.send_commit(alice(), &commit), failed(ErrorCode::InvalidArgument));
    world.run(ConversationCommand::Gate { number: 99, gate: Gate::DeviceRevoked(alice().device) });
    assert_eq!(world.commit(id, alice(), &[]), failed(ErrorCode::Revoked));
}

#[test]
fn a_large_commit_is_fetched_in_parts_with_only_what_the_device_needs() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    let mut commit = world.next_commit(id, &[bob()]);
    let bytes = |count: u32| (0..count).map(|at| (at % 251) as u8).collect::<Bytes>();
    (commit.record.info.commit, commit.record.welcome) = (bytes(90_000), bytes(409_000));
    assert_eq!(world.send_commit(alice(), &commit), DONE);
    let mut bare = commit.record.info.clone();
    let record = commit.record;
    bare.commit = Bytes::new();
    assert_eq!(CommitInfo::decode_body(world.events(id).pop().unwrap().body), Ok(bare.clone()));
    assert!(world.record(id, bob(), 0) == Some((2, CommitRecord::new(bare, record.welcome))));
    let other_device = Actor { device: DeviceId(21), ..bob() };
    assert!(world.record(id, other_device, 0) == Some((2, CommitRecord::new(record.info, Bytes::new()))));
    let part = |actor, until, offset| {
        let fetch = FetchCommit::new(id, Seq(0), Seq(until), offset);
        read::fetch_commit(&world.store, PARTITION, actor, &fetch).unwrap().map(|found| found.bytes.len())
    };
    assert_eq!([part(bob(), 2, 30_007), part(bob(), 1, 0)], [Ok(limits::COMMIT_PART - 7), Ok(0)]);
    assert_eq!(
        [part(bob(), 2, u32::MAX), part(dave(), 2, 0)],
        [ErrorCode::InvalidArgument, ErrorCode::NotFound].map(Err)
    );
}

#[test]
fn an_account_gets_only_the_commits_of_its_stays() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    // Carol is absent at the commits 2 and 7, which name her device anyway.
    world.commit(id, alice(), &[bob(), carol()]);
    assert_eq!(world.welcome(id, carol()), Err(ErrorCode::NotFound));
    world.change(alice(), id, &[(carol(), Role::Member)]);
    world.commit(id, alice(), &[]);
    world.commit(id, alice(), &[carol()]);
    world.change(alice(), id, &[(carol(), Role::None)]);
    world.commit(id, alice(), &[carol()]);
    assert_eq!((world.commits(id, carol()), world.welcome(id, carol())), (vec![4, 5], Ok((4, 5, 6))));
    world.change(alice(), id, &[(carol(), Role::Member)]);
    world.commit(id, alice(), &[carol()]);
    assert_eq!((world.commits(id, carol()), world.commits(id, bob())), (vec![4, 5, 9], vec![2, 4, 5, 7, 9]));
    assert_eq!(world.welcome(id, alice()), Ok((2, 0, 9)));
}

#[test]
fn a_blocker_can_fetch_hidden_commits_but_makes_none() {
    let mut world = World::with_leaves();
    let id = world.direct(alice(), bob());
    world.encrypt(id, alice());
    world.commit(id, alice(), &[bob()]);
    world.run(ConversationCommand::Block { actor: bob(), peer: alice().account, blocked: true });
    assert_eq!((world.roster(id).0.is_current, world.roster(id).1.len()), (true, 2), "nothing reveals the block");
    assert_eq!([world.commit(id, alice(), &[]), world.commit(id, bob(), &[])], [DONE, failed(ErrorCode::Forbidden)]);
    assert_eq!((world.commits(id, bob()), world.welcome(id, bob())), (vec![3, 4], Ok((3, 3, 3))));
}

#[test]
fn the_commits_of_a_request_have_their_own_limit_and_do_not_accept_it() {
    let mut world = World::with_leaves();
    let id =
        found(&world.run(asking(ConversationCommand::CreateDirect { actor: alice(), peer: bob().account }, bob())));
    assert_eq!(world.encrypt(id, alice()), DONE);
    assert_eq!((0..99).take_while(|_| world.commit(id, alice(), &[]) == DONE).count() as u64, REQUEST_COMMITS);
    assert_eq!(world.commit(id, bob(), &[]), DONE);
    for no in 1..=limits::REQUEST_EVENTS {
        posted(world.post(id, alice(), &world.sealed(id, no)));
    }
    let next = limits::REQUEST_EVENTS + 1;
    assert_eq!(world.post(id, alice(), &world.sealed(id, next)), refused_permanently(next, ErrorCode::Forbidden));
    posted(world.post(id, bob(), &world.sealed(id, 1)));
    assert_eq!(world.commit(id, alice(), &[]), DONE);
}

#[test]
fn records_outlast_purges_and_their_author_and_go_after_every_leaf() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    let mut commit = world.next_commit(id, &[alice()]);
    commit.record.welcome = vec![1; 70_000].into();
    world.send_commit(bob(), &commit);
    let due_ms = world.now_ms + KEPT_MS;
    posted(world.post(id, bob(), &world.sealed(id, 1)));
    world.now_ms += limits::LEAF_MS;
    assert_eq!(world.run(purge_step(&world.store, PARTITION, world.now_ms, None).unwrap().command.unwrap()), DONE);
    let erasure = erasure_step(&world.store, PARTITION, id, bob().account, Seq(1)).unwrap();
    assert_eq!(world.run(erasure.command.unwrap()), DONE);
    assert_eq!(
        (world.commits(id, alice()), read::expired(&world.store, PARTITION, due_ms - 1, 9)),
        (vec![2], Ok(vec![]))
    );

    world.now_ms = due_ms;
    let events = world.events(id);
    let due = read::expired(&world.store, PARTITION, due_ms, 9).unwrap();
    assert_eq!(world.run(ConversationCommand::Expire { due }), DONE);
    assert_eq!((world.events(id), world.welcome(id, alice())), (events, Ok((0, 0, 4))));
    let from = keys::commit(PARTITION, id, Seq(0));
    let to = keys::journal(PARTITION, id, MessageId(0));
    world.store.scan(&from, &to, false, &mut |key, _| panic!("a row is left: {key:?}")).unwrap();
    assert_eq!(world.commit(id, alice(), &[]), DONE, "the epoch is still known");
}
