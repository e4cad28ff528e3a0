//! Background tasks that erase what is deleted or has expired: accounts, groups, messages, vaults.

mod backlog;
pub mod holds;
mod retention;

use std::collections::VecDeque;
use std::time::Duration;

use rove_core::apply_version::FIRST;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::{Actor, ConversationCommand, ConversationOutcome, Gate, GroupChange, VaultChange};
use rove_core::conversation::{ReadError, erasure_step, expired_vaults, read, unfinished_deletions};
use rove_core::directory::{DirectoryCommand, DirectoryError, DirectoryOutcome};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PartitionId, Seq};
use rove_server_node::engine::{CallError, EraseWithin, Node};
use tokio_util::sync::CancellationToken;

/// How often a leader looks for accounts or messages to erase: one read of an index.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// Messages that one command erases. It delays posts by a few milliseconds.
const EXPIRED_AT_ONCE: usize = 128;
/// Accounts of a partition whose expired vaults one round frees. Messages wait meanwhile.
const VAULTS_AT_ONCE: usize = 16;
/// Deleted groups of a partition that take turns, so that a huge one does not delay the others.
const GROUPS_AT_ONCE: usize = 16;

#[derive(Debug, thiserror::Error)]
pub enum Interrupted {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("a command was not applied")]
    NotApplied,
}

/// Runs until `stop` is cancelled.
pub async fn watch(node: Node, within: EraseWithin, stop: CancellationToken) {
    stop.run_until_cancelled(async {
        tokio::join!(
            erase_accounts(&node),
            erase_groups(&node),
            expire_messages(&node),
            holds::follow(&node),
            backlog::sweep(&node),
            retention::sweep(&node),
            advance_logs(&node, within.append_every())
        )
    })
    .await;
}

async fn expire_messages(node: &Node) {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        // The partitions take turns, so that a long backlog in one does not delay the others.
        let mut partitions: VecDeque<_> = node.led().into_iter().filter(|partition| *partition != DIRECTORY).collect();
        let now_ms = node.clock().earliest_ms();
        for partition in partitions.iter().copied() {
            if let Err(error) = expire_vaults(node, partition, now_ms).await {
                tracing::info!(%partition, %error, "expired vaults are freed later");
            }
        }
        while let Some(partition) = partitions.pop_front() {
            match expire_some(node, partition, now_ms).await {
                Ok(count) => partitions.extend((count == EXPIRED_AT_ONCE).then_some(partition)),
                Err(error) => tracing::info!(%partition, %error, "expired messages are erased later"),
            }
        }
    }
}

/// Erases the oldest expired messages. Returns their number.
async fn expire_some(node: &Node, partition: PartitionId, now_ms: u64) -> Result<usize, Interrupted> {
    let due = node.read(move |state| read::expired(state, partition, now_ms, EXPIRED_AT_ONCE)).await??;
    let count = due.len();
    if count > 0 {
        applied(&node.run_in(partition, &ConversationCommand::Expire { due }).await?)?;
    }
    Ok(count)
}

async fn expire_vaults(node: &Node, partition: PartitionId, now_ms: u64) -> Result<(), Interrupted> {
    for account in node.read(move |state| expired_vaults(state, partition, now_ms, VAULTS_AT_ONCE)).await?? {
        change_vaults(node, account, VaultChange::Expire).await?;
    }
    Ok(())
}

async fn change_vaults(node: &Node, account: AccountId, change: VaultChange) -> Result<(), Interrupted> {
    let command = ConversationCommand::Vault { actor: Actor { account, device: DeviceId(0) }, change };
    applied(&node.run(&command).await?)
}

fn applied(outcome: &ConversationOutcome) -> Result<(), Interrupted> {
    if *outcome == ConversationOutcome::Done { Ok(()) } else { Err(Interrupted::NotApplied) }
}

async fn erase_groups(node: &Node) {
    loop {
        let mut steps = 0;
        for partition in node.led().into_iter().filter(|partition| *partition != DIRECTORY) {
            match continue_deletions(node, partition).await {
                Ok(count) => steps += count,
                Err(error) => tracing::info!(%partition, %error, "deleted groups are erased later"),
            }
        }
        if steps == 0 {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

/// Takes one step for each of some deleted groups. Returns their number.
async fn continue_deletions(node: &Node, partition: PartitionId) -> Result<usize, Interrupted> {
    let ids = node.read(move |state| unfinished_deletions(state, partition, GROUPS_AT_ONCE)).await??;
    for conversation in ids.iter().copied() {
        let command = ConversationCommand::Group { conversation, change: GroupChange::Erase };
        applied(&node.run(&command).await?)?;
    }
    Ok(ids.len())
}

async fn erase_accounts(node: &Node) {
    // Before the raise, the log may refuse a step after the first ones have had their effect.
    node.opened().await;
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        if let Err(error) = erase_due(node).await {
            tracing::info!(%error, "the erasure of an account was interrupted, and is repeated");
        }
    }
}

/// Erases the deleted accounts whose time has come, while this node leads the directory.
async fn erase_due(node: &Node) -> Result<(), Interrupted> {
    while node.leader(DIRECTORY) == Some(node.id()) {
        let now_ms = node.clock().earliest_ms();
        let Some(account) = node.read_directory(move |rows| rows.due_erasure(now_ms)).await?? else { break };
        let outcome = node.run(&DirectoryCommand::EraseAccount { account }).await?;
        if !matches!(outcome, DirectoryOutcome::Gated { .. }) {
            // The owner has just logged in.
            break;
        }
        for partition in (1..=node.partitions()).map(PartitionId) {
            for conversation in conversations_of(node, partition, account).await? {
                erase_in(node, conversation, account).await?;
            }
        }
        change_vaults(node, account, VaultChange::Erase).await?;
        node.run(&DirectoryCommand::ErasureDone { account }).await?;
        tracing::info!(%account, "an account was erased");
    }
    Ok(())
}

async fn conversations_of(
    node: &Node,
    partition: PartitionId,
    account: AccountId,
) -> Result<Vec<ConversationId>, Interrupted> {
    node.catch_up(partition).await?;
    let read = node.read(move |state| {
        let mut ids = Vec::new();
        read::memberships(state, partition, account, &mut |id| {
            ids.push(id);
            true
        })?;
        Ok(ids)
    });
    read.await?
}

async fn erase_in(node: &Node, conversation: ConversationId, account: AccountId) -> Result<(), Interrupted> {
    let partition = node.partition_of(conversation);
    let mut next = Some(Seq(1));
    while let Some(from) = next {
        let step = node.read(move |state| erasure_step(state, partition, conversation, account, from)).await??;
        if let Some(command) = &step.command {
            applied(&node.run_in(partition, command).await?)?;
        }
        next = step.next;
    }
    Ok(())
}

/// Appends an entry without effect to each log that this node leads. Otherwise the last entry of an
/// idle log would stay on the disks for ever.
async fn advance_logs(node: &Node, every: Duration) {
    loop {
        tokio::time::sleep(every).await;
        for partition in node.led() {
            // A partition that refuses is busy or gets a new leader, so its log advances anyway.
            if partition == DIRECTORY {
                _ = node.run(&DirectoryCommand::RaiseApplyVersion { version: FIRST, members: 0 }).await;
            } else {
                let gate = ConversationCommand::Gate { number: 0, gate: Gate::ApplyVersion(FIRST) };
                _ = node.propose_conversation(partition, &gate);
            }
        }
    }
}
