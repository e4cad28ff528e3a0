//! Carries the messages and the chunks of [thin replicas](rove_core::thin), with their faults.

use std::collections::BTreeMap;

use rove_core::apply_version::ApplyVersions;
use rove_core::node::Event;
use rove_core::store::{MemoryStore, StateStore as _, WriteBatch};
use rove_core::thin::{Body, Chunk, Copier, Holding, Message, Part, Recent, Work, Written};
use rove_protocol::ids::{NodeId, PartitionId};

use super::engine::Served;
use super::{Action, Context, Node, NodeEvent, Running};
use crate::bugs::Bug;
use crate::faults::Fault;
use crate::journal::Record;
use crate::sums::Sums;

/// Room for about twenty events, so that clients also read from other nodes.
const RECENT_BYTES: usize = 6_000;

/// The longest delay of a late question or answer: longer than a question is valid.
const LATE_US: u64 = 2_500_000;

/// A step that is due.
#[derive(Debug, Clone)]
pub enum Due {
    /// Ask a voter for the next chunk.
    Fetch(PartitionId),
    Fetched(PartitionId, Option<Chunk>),
    /// A late message arrives.
    Late(NodeId, Message),
    /// A planted bug writes the rows of an answer to the cache.
    Cache(WriteBatch),
}

/// What a node needs only if the history can be spread.
pub(super) struct Thin {
    pub(super) recent: Recent,
    pub(super) sums: Sums,
    pub(super) planted: Planted,
}

/// The memory of the planted bugs.
#[derive(Default)]
pub(super) struct Planted {
    /// The rows of the last chunk that was fetched.
    pub(super) chunk: WriteBatch,
    /// The results of this node, by their last entry.
    pub(super) results: BTreeMap<(PartitionId, u64), Written>,
    /// The last part of each stream.
    parts: BTreeMap<u64, Part>,
    /// The voters that have ever said that they are whole.
    witnesses: Vec<(PartitionId, NodeId)>,
}

impl Thin {
    pub(super) fn new(store: &MemoryStore) -> Self {
        Self { recent: Recent::new(RECENT_BYTES), sums: Sums::new(store), planted: Planted::default() }
    }
}

impl Planted {
    /// Lets a part continue its stream, although parts before it were lost.
    fn close_gap(&mut self, part: &mut Part) {
        match self.parts.get(&part.stream) {
            Some(last) if last.last >= part.last => return,
            Some(last) => (part.offset, part.after) = (last.offset + last.bytes.len() as u64, last.last),
            None => {}
        }
        self.parts.insert(part.stream, part.clone());
    }
}

impl Running {
    pub(super) fn send_thin(&mut self, to: NodeId, message: Message, context: &mut Context<'_>) -> Served {
        let partition = message.partition;
        match message.body {
            _ if !context.plan.is_spread => return Err("a cluster that is never spread sends a thin message".into()),
            Body::Gone { .. } if context.plan.faults.has(Fault::ForgottenResults) => {
                context.fired.count(Fault::ForgottenResults);
            }
            Body::AskWhole { round, .. } => {
                context.record(Record::AsksWhole { node: self.id, partition });
                if context.bug == Some(Bug::OldReportCounts) && self.thin.planted.witnesses.contains(&(partition, to)) {
                    let body = Body::Whole { round, applied: u64::MAX, results_after: 0 };
                    self.notify_core(Event::Thin { from: to, message: Message { partition, body } });
                }
            }
            _ => {}
        }
        context.actions.push(Action::Thin(to, message));
        Ok(())
    }

    pub(super) fn fetch_later(partition: PartitionId, context: &mut Context<'_>) {
        let delay_us = context.rng.between(50, 5_000);
        context.after(delay_us, NodeEvent::ThinDue(Due::Fetch(partition)));
    }
}

impl Node {
    pub(super) fn receive_thin(&mut self, from: NodeId, mut message: Message, context: &mut Context<'_>) -> Served {
        let Some(running) = &mut self.running else { return Ok(()) };
        let partition = message.partition;
        match &mut message.body {
            Body::AskWhole { .. } | Body::Whole { .. }
                if context.plan.faults.has(Fault::LateReports) && context.rng.chance(120) =>
            {
                context.fired.count(Fault::LateReports);
                let delay_us = context.rng.below(LATE_US);
                context.after(delay_us, NodeEvent::ThinDue(Due::Late(from, message)));
                return Ok(());
            }
            Body::Part(_) if context.now_us < self.cut_until_us && context.rng.chance(500) => {
                context.fired.count(Fault::CutResults);
                return Ok(());
            }
            Body::Part(part) if context.bug == Some(Bug::ResultAfterGap) => running.thin.planted.close_gap(part),
            Body::Part(part) if context.bug == Some(Bug::ResultBeforeCommit) => {
                self.write_early(from, (partition, part.last), context)?;
            }
            Body::Whole { .. } if context.bug == Some(Bug::OldReportCounts) => {
                running.thin.planted.witnesses.push((partition, from));
            }
            _ => {}
        }
        self.notify_core(Event::Thin { from, message });
        Ok(())
    }

    /// Makes a result durable at its arrival. This is a planted bug.
    fn write_early(&mut self, from: NodeId, result: (PartitionId, u64), context: &Context<'_>) -> Served {
        let source = context.peers.iter().find(|peer| peer.id == from).and_then(|peer| peer.running.as_ref());
        let Some(written) = source.and_then(|source| source.thin.planted.results.get(&result)) else { return Ok(()) };
        self.flush()?;
        let mut copier = Copier::load(&self.data.flushed, result.0, ApplyVersions::THIS)?;
        if copier.holding() == Holding::Thin
            && let Ok(change) = copier.take(&Work::Result { result: written.clone(), term: 0 })
        {
            self.data.flushed.write(&change.batch)?;
        }
        Ok(())
    }

    pub(super) fn thin_due(&mut self, due: Due, context: &mut Context<'_>) -> Served {
        let Some(running) = &mut self.running else { return Ok(()) };
        match due {
            Due::Fetch(partition) if context.now_us < self.cut_until_us && context.rng.chance(500) => {
                context.fired.count(Fault::CutResults);
                // Rarely, the request itself is lost.
                if !context.rng.chance(50) {
                    running.notify_core(Event::Chunk { partition, chunk: None });
                }
            }
            Due::Fetch(partition) => {
                let (chunk, rows) = running.fetch_chunk(partition, context)?;
                running.thin.planted.chunk = rows;
                // Often so long that newer results arrive first.
                let most_us = if context.rng.chance(150) { 300_000 } else { 5_000 };
                let delay_us = context.rng.between(100, most_us);
                context.after(delay_us, NodeEvent::ThinDue(Due::Fetched(partition, chunk)));
            }
            Due::Fetched(partition, chunk) => running.notify_core(Event::Chunk { partition, chunk }),
            Due::Late(from, message) => running.notify_core(Event::Thin { from, message }),
            Due::Cache(rows) => running.thin.recent.write(&rows),
        }
        Ok(())
    }
}
