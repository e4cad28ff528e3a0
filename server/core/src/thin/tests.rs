//! A seeded model of the rows of a thin replica. The simulator adds Raft and its faults.

use std::cell::{Cell, RefCell};

use bytes::Bytes;
use proptest::prelude::*;
use rove_protocol::ids::{ConversationId, NodeId, Seq};
use rove_protocol::registry::EventKind;

use super::*;
use crate::apply_version::ApplyVersions;
use crate::command::Effect;
use crate::conversation::tests::support::{PARTITION, World, about, alice, bob, carol, message};
use crate::conversation::{PartitionMachine, history, read};
use crate::store::{MemoryStore, StateRead as _, StateStore as _, StoreError, WriteBatch};

/// A whole replica that applies the log of a [`World`] at its own pace.
struct Whole {
    store: MemoryStore,
    machine: PartitionMachine,
    results: Vec<Written>,
}

impl Whole {
    fn new() -> Self {
        let store = MemoryStore::new();
        Self { machine: PartitionMachine::load(&store, PARTITION).unwrap(), store, results: Vec::new() }
    }

    /// Applies up to `most` entries in one write, and returns their effects.
    fn apply(&mut self, log: &[Vec<u8>], most: usize) -> Vec<Effect> {
        let mut effects = Vec::new();
        let mut ends = Vec::new();
        for (index, data) in (1..).zip(log).skip(usize::try_from(self.machine.applied()).unwrap()).take(most) {
            self.machine.apply(&self.store, index, data, &mut effects).unwrap();
            ends.push(effects.len());
        }
        let batch = self.machine.take_batch();
        self.store.write(&batch).unwrap();
        self.results.extend((!ends.is_empty()).then(|| Written::new(self.machine.applied(), &batch, &effects, &ends)));
        effects
    }
}

struct Model {
    world: World,
    conversations: [ConversationId; 2],
    sources: [Whole; 2],
    store: MemoryStore,
    copier: Copier,
    recent: RefCell<Recent>,
    chunk: Option<Chunk>,
    published: Vec<Effect>,
    asked: Cell<usize>,
}

impl History for Model {
    fn recent(&self, key: &[u8]) -> Option<Bytes> {
        self.recent.borrow().get(key)
    }

    /// Answers with at most three rows.
    fn ask(&self, question: &Question) -> Result<Answer, StoreError> {
        self.asked.set(self.asked.get() + 1);
        let found = self.sources.iter().find_map(|source| answer(&source.store, question).unwrap().ok());
        let mut found = found.ok_or_else(|| StoreError::Unavailable(String::new()))?;
        found.is_complete &= found.rows.len() <= 3;
        found.rows.truncate(3);
        Ok(found)
    }
}

impl Model {
    fn new() -> Self {
        let mut world = World::raised();
        let conversations = [bob(), carol()].map(|peer| world.direct(alice(), peer));
        let store = MemoryStore::new();
        let copier = Copier::load(&store, PARTITION, ApplyVersions::THIS).unwrap();
        let sources = [Whole::new(), Whole::new()];
        let recent = RefCell::new(Recent::new(1_000));
        let (chunk, published, asked) = Default::default();
        let mut model = Self { world, conversations, sources, store, copier, recent, chunk, published, asked };
        model.work(&Work::Thin);
        model
    }

    fn work(&mut self, work: &Work) {
        let change = self.copier.take(work).unwrap();
        self.recent.get_mut().write(&change.events);
        let mut dropped = WriteBatch::default();
        let rows = self.store.rows().into_iter().filter(|(key, _)| change.drops_history && history::is_history(key));
        rows.for_each(|(key, _)| dropped.delete(key));
        self.store.write(&dropped).and_then(|()| self.store.write(&change.batch)).unwrap();
        self.published.extend(change.effects);
    }

    fn post(&mut self, choice: usize) {
        let id = self.conversations[choice % 2];
        let head = self.world.conversation(id).head.0;
        let number = read::last_post_no(
            &self.world.store,
            PARTITION,
            id,
            crate::conversation::tests::support::writer_of(alice()),
        );
        let number = number.unwrap().0 + 1;
        let target = 1 + choice as u64 % head;
        let post = match choice / 2 % 4 {
            0 => about(number, EventKind::Edit, target),
            1 => rove_protocol::message::Post { body: Bytes::new(), ..about(number, EventKind::Deletion, target) },
            _ => message(number, &format!("text {number}")),
        };
        self.world.post(id, alice(), &post);
    }

    fn copy(&mut self, source: usize) {
        let result = self.sources[source].results.iter().find(|result| result.continues(self.copier.applied()));
        if self.copier.holding() != Holding::Whole
            && let Some(result) = result.cloned()
        {
            self.work(&Work::Result { result, term: 1 });
        }
    }

    fn fill(&mut self) {
        match self.chunk.take() {
            Some(chunk) => self.work(&Work::Chunk(chunk)),
            // A source without any entry answers nothing.
            None if self.sources.iter().all(|source| source.results.is_empty()) => {}
            None => self.chunk = Chunk::fetch(&self.store, self, PARTITION).unwrap(),
        }
    }

    /// Returns the state and the effects of a replica that has applied as much.
    fn expected(&self) -> (MemoryStore, Vec<Effect>) {
        let mut whole = Whole::new();
        let effects = whole.apply(&self.world.log, usize::try_from(self.copier.applied()).unwrap());
        (whole.store, effects)
    }

    fn check(&self) {
        let (expected, effects) = self.expected();
        assert_eq!(self.published, effects, "each effect once, in order");
        let is_whole = self.copier.holding() == Holding::Whole;
        let rows = |store: &MemoryStore| {
            let mut rows = store.rows();
            rows.retain(|(key, _)| is_whole || !history::is_history(key) && *key != history::mark(PARTITION));
            rows
        };
        assert_eq!(rows(&self.store), rows(&expected));
        let thin = ThinRead { local: &self.store, history: self };
        if !is_whole {
            for id in self.conversations {
                let Some(row) = read::conversation(&thin, PARTITION, id).unwrap() else { continue };
                let events = |store: &dyn crate::store::StateRead| {
                    read::events(&store, PARTITION, id, Seq(1), row.head, usize::MAX).unwrap()
                };
                let found = events(&thin);
                let then = events(&expected);
                let later = self.sources.each_ref().map(|source| events(&source.store));
                assert_eq!(found.len(), then.len());
                for (at, event) in found.iter().enumerate() {
                    let is_newer = |(source, events): (&Whole, &Vec<_>)| {
                        source.machine.applied() > self.copier.applied() && events.get(at) == Some(event)
                    };
                    assert!(
                        *event == then[at] || self.sources.iter().zip(&later).any(is_newer),
                        "an old version of {at}"
                    );
                }
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn results_and_chunks_give_the_rows_of_a_whole_replica(steps in prop::collection::vec((0..40, 0..1_000_usize), 150)) {
        let mut model = Model::new();
        for (step, choice) in steps {
            match step {
                0..12 => model.post(choice),
                12..18 => _ = model.sources[choice % 2].apply(&model.world.log, 1 + choice / 2 % 5),
                18..25 => model.copy(choice % 2),
                25..35 => model.fill(),
                35 | 36 => model.work(&Work::Fill),
                37 if choice % 4 == 0 => model.work(&Work::Thin),
                38 => model.copier = Copier::load(&model.store, PARTITION, ApplyVersions::THIS).unwrap(),
                _ => model.check(),
            }
        }
        model.sources[0].apply(&model.world.log, usize::MAX);
        model.work(&Work::Fill);
        while model.copier.holding() != Holding::Whole {
            model.copy(0);
            model.fill();
        }
        model.check();
    }
}

#[test]
fn new_events_need_no_question_and_old_ones_fail_without_an_answer() {
    let mut model = Model::new();
    (0..20).for_each(|_| model.post(4));
    model.sources[0].apply(&model.world.log, usize::MAX);
    model.copy(0);
    model.sources[0] = Whole::new();
    let id = model.conversations[0];
    let thin = ThinRead { local: &model.store, history: &model };
    let head = model.world.conversation(id).head;
    let events = |from| read::events(&thin, PARTITION, id, Seq(from), head, usize::MAX);
    assert_eq!((events(head.0 - 1).unwrap().len(), model.asked.get()), (2, 0));
    assert!(events(1).unwrap_err().is_temporary());
    let (from, to) = crate::conversation::partition_range(PARTITION);
    assert!(thin.scan(&from, &to, false, &mut |_, _| true).is_err(), "no scan leaves out the history");
}

#[test]
fn a_large_result_arrives_in_parts_within_the_window() {
    let mut batch = WriteBatch::default();
    batch.put(&b"key"[..], vec![7; 3 << 20]);
    let result = Written::new(1, &batch, &[], &[0]);
    let now = std::time::Duration::ZERO;
    let mut source = Source::new(usize::MAX);
    let mut follower = Follower::new(0);
    let mut streams = 0;
    source.keep(PARTITION, result.clone(), now);
    let group = Group { voters: vec![NodeId(1)], leader: Some(NodeId(1)), committed: 1, extra_ticks: 0 };
    for _ in 0..4 {
        assert_eq!(follower.take(1), None);
        let mut sent = Sent::new();
        follower.poll(&group, 0, &mut streams, &mut sent);
        let [(_, Body::Follow { stream, after, received })] = sent[..] else { panic!("{sent:?}") };
        assert_eq!(source.follow((PARTITION, NodeId(4)), (stream, after, received), now), None);
        source.send(PARTITION, 1, &mut |_, body| follower.receive(NodeId(1), body));
    }
    assert_eq!((follower.take(0), follower.take(1)), (None, Some(result)));
}
