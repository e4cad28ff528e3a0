//! Applies the entries of conversations, writes the changes, and answers the clients. Most of the
//! planted bugs are here.

use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::{Batch, ConversationCommand, ConversationOutcome, Effect, Envelope, Gate, PostedOutcome};
use rove_core::conversation::{partition_key, read};
use rove_core::node::Applied;
use rove_core::raft::Committed;
use rove_core::store::{MemoryStore, Op, StateRead, StateStore, WriteBatch};
use rove_core::thin::{Holding, Written};
use rove_core::versioned;
use rove_protocol::ids::{DeviceId, NodeId, PartitionId, Seq};
use rove_protocol::message::{Body, Post};
use rove_protocol::registry::Role;

use super::engine::{Outcome, Served};
use super::machine::Machine;
use super::{Action, Context, Running};
use crate::bugs::Bug;
use crate::journal::Record;
use crate::sums::Sum;

/// The table of conversations: the third byte of the keys in the state.
const CONVERSATIONS: u8 = 2;

impl Running {
    /// Applies entries of a partition with conversations, writes the changes, and answers the
    /// clients. Returns the new position of the state.
    pub(super) fn apply_conversations(
        &mut self,
        partition: PartitionId,
        entries: Vec<Committed>,
        keeps_result: bool,
        context: &mut Context<'_>,
    ) -> Served<Applied> {
        let Some(Machine::Conversations(machine)) = self.machines.get_mut(&partition) else {
            return Err(format!("partition {partition} has no whole replica here").into());
        };
        let after = machine.applied();
        let mut effects = Vec::new();
        let mut ends = Vec::new();
        let mut term = 0;
        for entry in entries {
            let data = planted(self.id, partition, &entry.data, &self.store, context);
            machine.apply(&self.store, entry.index, &data, &mut effects)?;
            ends.push(effects.len());
            term = entry.term;
            applied(self.id, &self.core, partition, &entry, machine.state_hash(), context)?;
        }
        let index = machine.applied();
        let state_hash = machine.state_hash();
        let mut batch = machine.take_batch();
        if context.bug == Some(Bug::SeqReused) {
            let store = &self.store;
            // The first row is written. Without it, the conversation would not exist.
            batch.ops.retain(|op| match op {
                Op::Put(key, _) => key.get(2) != Some(&CONVERSATIONS) || !matches!(store.get(key), Ok(Some(_))),
                Op::Delete(_) => true,
            });
        }
        let results: Vec<_> = keeps_result.then(|| Written::new(index, &batch, &effects, &ends)).into_iter().collect();
        if context.bug == Some(Bug::ResultBeforeCommit) {
            self.thin.planted.results.extend(results.iter().map(|result| ((partition, index), result.clone())));
        }
        self.write_rows(&batch, context)?;
        if context.bug == Some(Bug::IndexBeforeRows) {
            let is_index = |op: &Op| matches!(op, Op::Put(key, _) if key[..] == partition_key(partition)[..]);
            let mut index = batch.clone();
            index.ops.retain(is_index);
            self.unflushed.push(index);
        }
        self.unflushed.push(batch);
        self.record_rows(partition, context);
        let answered = self.publish(partition, after, effects, context)?;
        Ok(Applied { index, term, state_hash, answered, results, holding: None })
    }

    /// Writes to the state that clients read.
    pub(super) fn write_rows(&mut self, batch: &WriteBatch, context: &Context<'_>) -> Served {
        Ok(if context.plan.is_spread { self.thin.sums.write(&self.store, batch) } else { self.store.write(batch) }?)
    }

    pub(super) fn record_rows(&self, partition: PartitionId, context: &mut Context<'_>) {
        if !context.plan.is_spread || partition == DIRECTORY {
            return;
        }
        let node = self.id;
        let index = self.applied(partition);
        let holding = self.holding(partition);
        let Sum { shared, history } = self.thin.sums.of(partition);
        if holding == Holding::Thin && history != 0 {
            context.record(Record::Wrong { what: format!("node {node} has history in thin partition {partition}") });
        }
        let history = (holding == Holding::Whole).then_some(history);
        context.record(Record::Rows { node, partition, index, shared, history });
    }

    /// Publishes the effects of the written entries that follow `after`, and answers the clients.
    /// Returns their tickets.
    pub(super) fn publish(
        &mut self,
        partition: PartitionId,
        after: u64,
        effects: Vec<Effect>,
        context: &mut Context<'_>,
    ) -> Served<Vec<u64>> {
        if context.plan.is_spread {
            let node = self.id;
            let last = self.applied(partition);
            let effects = effect_digests(&effects);
            context.record(Record::Published { node, partition, after, last, effects });
        }
        self.publish_to_inboxes(partition, &effects, context)?;
        self.record_effects(partition, &effects, context)?;
        let changed = self.publish_to_streams(&effects);
        let mut answered = Vec::new();
        // A stream may send an event before the answer to its post.
        if context.rng.chance(200) {
            self.wake_streams(&changed, context)?;
        }
        for effect in effects {
            if let Effect::Answer { origin, outcome } = effect
                && origin.node == self.id
            {
                answered.push(origin.ticket);
                self.answered(origin.ticket, Outcome::Conversation(outcome), context)?;
            }
        }
        self.wake_streams(&changed, context)?;
        Ok(answered)
    }

    /// Records what a client could observe.
    fn record_effects(&self, partition: PartitionId, effects: &[Effect], context: &mut Context<'_>) -> Served {
        let mut last_seq = None;
        for effect in effects {
            match *effect {
                Effect::Event { conversation, seq, ref body, .. } => {
                    last_seq = Some(seq);
                    context.actions.push(Action::Appended(conversation, seq, body.clone()));
                }
                Effect::Members { conversation, ref changes } => {
                    let seq = last_seq.ok_or("a membership change without its event")?;
                    for &(account, role) in changes {
                        context.record(Record::Member { conversation, seq, account, inside: role != Role::None });
                    }
                }
                Effect::Read { conversation, account, read, .. } => {
                    let head = read::conversation(&self.store, partition, conversation)?.map_or(read, |row| row.head);
                    let client = None;
                    let node = Some(self.id);
                    context.record(Record::Receipt { client, node, conversation, account, read, head });
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Guesses the seq of a post that is in no log yet. This is a planted bug.
    pub(super) fn guess_outcome(
        &self,
        partition: PartitionId,
        command: &ConversationCommand,
    ) -> Option<ConversationOutcome> {
        let ConversationCommand::FencedPost { conversation, post, .. } = command else { return None };
        let row = read::conversation(&self.store, partition, *conversation).ok()??;
        let seq = Seq(row.head.0 + self.core.status(partition)?.waiting as u64);
        let post_no = Post::decode_body(post.clone()).ok()?.post_no;
        let message_id = row.last_message_id;
        Some(ConversationOutcome::Posted(PostedOutcome { post_no, seq, message_id, time_ms: 0, read: false }))
    }
}

pub(crate) fn effect_digests(effects: &[Effect]) -> Vec<u64> {
    effects.iter().map(|effect| xxhash_rust::xxh3::xxh3_64(&versioned::encode(0, effect))).collect()
}

/// Records that an entry was applied. If no node has applied it before, records its commands too.
pub(super) fn applied(
    node: NodeId,
    core: &rove_core::node::Node,
    partition: PartitionId,
    entry: &Committed,
    state: u64,
    context: &mut Context<'_>,
) -> Served {
    let index = entry.index;
    let term = entry.term;
    let digest = xxhash_rust::xxh3::xxh3_64(&entry.data);
    context.record(Record::Applied { node, partition, index, term, digest, state });
    let anywhere = context.applied_anywhere.entry(partition).or_default();
    if index > *anywhere {
        *anywhere = index;
        let voters = core.groups().filter(|(of, _)| *of == partition).flat_map(|(_, group)| group.voters).collect();
        context.record(Record::FirstApplied { partition, index, term, voters });
        context.actions.push(Action::Committed(partition, entry.data.clone()));
        for origin in commands(&entry.data)?.iter().map(|envelope| envelope.origin) {
            context.record(Record::Command { partition, node: origin.node, ticket: origin.ticket });
        }
    }
    Ok(())
}

fn commands(data: &[u8]) -> Served<Vec<Envelope>> {
    if data.is_empty() {
        return Ok(Vec::new());
    }
    Ok(Batch::decode(data)?.commands)
}

/// Returns the data of the entry, changed if a bug is planted.
fn planted(
    id: NodeId,
    partition: PartitionId,
    data: &bytes::Bytes,
    store: &MemoryStore,
    context: &mut Context<'_>,
) -> bytes::Bytes {
    let Some(bug @ (Bug::OrderSwapped | Bug::DedupSkipped | Bug::GateInOnePartition | Bug::CheckGateIgnored)) =
        context.bug
    else {
        return data.clone();
    };
    let Ok(mut batch) = Batch::decode(data) else { return data.clone() };
    match bug {
        Bug::DedupSkipped => batch.commands.iter_mut().for_each(|envelope| renumber(partition, envelope, store)),
        Bug::GateInOnePartition if partition != PartitionId(1) => batch.commands.iter_mut().for_each(ignore_gate),
        Bug::CheckGateIgnored => batch.commands.iter_mut().filter(|one| is_check_gate(one)).for_each(ignore_gate),
        // Each command still gets its own answer, so the clients do not notice at once.
        Bug::OrderSwapped if id == NodeId(2) => batch.commands.reverse(),
        _ => {}
    }
    batch.encode().into()
}

/// Turns a repeated post into the next post of its writer.
fn renumber(partition: PartitionId, envelope: &mut Envelope, store: &MemoryStore) {
    let Ok(ConversationCommand::FencedPost { conversation, actor, writer, post, fence }) =
        ConversationCommand::decode(&envelope.command)
    else {
        return;
    };
    let Ok(mut decoded) = Post::decode_body(post) else { return };
    let last = read::last_post_no(store, partition, conversation, writer).unwrap_or_default();
    if decoded.post_no <= last {
        decoded.post_no = last.next();
    }
    let post = decoded.encode_body().into();
    envelope.command = ConversationCommand::FencedPost { conversation, actor, writer, post, fence }.encode().into();
}

fn is_check_gate(envelope: &Envelope) -> bool {
    matches!(
        ConversationCommand::decode(&envelope.command),
        Ok(ConversationCommand::Gate { gate: Gate::Check { .. }, .. })
    )
}

/// Replaces a gate with one for a device that does not exist.
fn ignore_gate(envelope: &mut Envelope) {
    if let Ok(ConversationCommand::Gate { number, .. }) = ConversationCommand::decode(&envelope.command) {
        let gate = Gate::DeviceRevoked(DeviceId(u64::MAX));
        envelope.command = ConversationCommand::Gate { number, gate }.encode().into();
    }
}
