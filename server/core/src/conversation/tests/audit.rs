//! Tests of the audit log with the queues of its nodes.

use proptest::prelude::*;

use super::support::*;
use crate::audit_queue::{AuditQueue, queued};
use crate::command::ConversationCommand;
use crate::command::audit::{AuditBatch, AuditKind, AuditRecord};
use crate::conversation::audit::{Filter, search};

fn record(time_ms: u64) -> AuditRecord {
    AuditRecord { time_ms, ..AuditRecord::default() }
}

fn drain(world: &mut World, queue: &mut AuditQueue, keep: u64) {
    while let Some(batch) = AuditKind::ALL.into_iter().find_map(|kind| queue.batch(kind)) {
        queue.applied(&batch);
        world.run(ConversationCommand::Audit { batch: AuditBatch { keep, ..batch } });
    }
}

fn all(world: &World, filter: &Filter) -> Vec<AuditRecord> {
    let mut found = Vec::new();
    let mut from = None;
    loop {
        let page = search(&world.store, PARTITION, filter, from, 3).unwrap();
        found.extend(page.records.into_iter().map(|(_, record)| record));
        from = page.next;
        if from.is_none() {
            return found;
        }
    }
}

proptest! {
    #[test]
    fn each_record_is_found_once_after_lost_answers_and_restarts(
        steps in prop::collection::vec((0..3usize, 0..3usize, 0..7u8), 0..80),
        since_ms in 0..60u64,
    ) {
        let mut world = World::raised();
        let mut queues = [0, 1, 2].map(AuditQueue::new);
        let mut wanted = Vec::new();
        for (time_ms, (node, kind, step)) in (3..).zip(steps) {
            let queue = &mut queues[node];
            let kind = AuditKind::ALL[kind];
            match (step, queue.batch(kind)) {
                (0, _) => {
                    let earlier = std::mem::replace(queue, AuditQueue::new(time_ms));
                    queue.resume(earlier);
                }
                (1..=3, Some(batch)) => {
                    if step == 1 {
                        queue.applied(&batch);
                    }
                    world.run(ConversationCommand::Audit { batch });
                }
                _ => {
                    queue.push(kind, record(time_ms));
                    wanted.extend((time_ms >= since_ms).then(|| record(time_ms)));
                }
            }
        }
        for queue in &mut queues {
            drain(&mut world, queue, u64::MAX);
        }
        let mut found = all(&world, &Filter { since_ms, ..Filter::default() });
        found.sort_by_key(|record| record.time_ms);
        prop_assert_eq!(found, wanted);
    }
}

#[test]
fn a_flood_is_counted_and_displaces_no_record_of_an_operator() {
    let mut world = World::raised();
    let mut queue = AuditQueue::new(1);
    let room = queued(AuditKind::FailedLogIn) as u64;
    queue.push(AuditKind::Operator, record(1));
    for _ in 0..room + 700 {
        queue.push(AuditKind::FailedLogIn, record(2));
    }
    queue.push(AuditKind::Operator, record(3));
    drain(&mut world, &mut queue, 2);
    let gap = AuditRecord { dropped: 700, ..record(2) };
    assert_eq!(all(&world, &Filter::default()), [record(3), gap.clone(), record(2), record(1)]);
    assert_eq!(all(&world, &Filter { actor: Some("alice".to_owned()), ..Filter::default() }), [gap]);
    assert_eq!(search(&world.store, PARTITION, &Filter::default(), None, 1).unwrap().removed, [0, 0, room - 1]);
    assert!(world.store.rows().len() < 10);
}
