//! Repeats the [late calls](rove_core::push::bots) of the partitions that this node leads.
//!
//! Each bot of a partition has a task, which goes through its calls from the oldest on, a few at a
//! time. The next pass begins when it has reached the end.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use rove_core::command::{ConversationCommand, ConversationOutcome, LateCall};
use rove_core::conversation::read;
use rove_core::directory::DirectoryCommand;
use rove_core::push::bots::KEPT_MS;
use rove_protocol::ids::{AccountId, MessageId, PartitionId};
use rove_push::Verdict;
use tokio::sync::oneshot;

use super::Push;
use super::bots::look_late;
use super::look::Ready;

/// The interval of the search for bots with late calls: one short read of each partition.
const SEARCH_EVERY: Duration = Duration::from_secs(2);
/// The pause after calls of which the bot has accepted none. 60 s: the longest backoff of a queue.
const REST: Duration = Duration::from_secs(60);
/// Limit of the concurrent late calls of a bot in a partition. Few, because the bot is mostly down.
const AT_ONCE: usize = 8;
/// Limit of the calls in one command: about 40 kB.
pub(super) const PER_COMMAND: usize = 1_024;

/// Never returns.
pub(super) async fn repeat(push: &Push) {
    let mut served: BTreeSet<(PartitionId, AccountId)> = BTreeSet::new();
    let mut passes = FuturesUnordered::new();
    let mut searches = std::pin::pin!(futures::stream::repeat(()).then(|()| search(push)));
    loop {
        tokio::select! {
            Some(bot) = passes.next() => {
                served.remove(&bot);
            }
            Some(found) = searches.next() => {
                passes.extend(found.into_iter().filter(|bot| served.insert(*bot)).map(|bot| pass(push, bot)));
            }
        }
    }
}

/// Waits for the next search, and returns the bots with late calls.
async fn search(push: &Push) -> Vec<(PartitionId, AccountId)> {
    tokio::time::sleep(SEARCH_EVERY).await;
    let mut found = Vec::new();
    for partition in push.node.led().into_iter().filter(|partition| partition.0 > 0) {
        let mut from = AccountId(0);
        while let Some(call) = calls_from(push, partition, (from, MessageId(0)), 1).await.pop() {
            found.push((partition, call.bot));
            from = AccountId(call.bot.0 + 1);
        }
    }
    found
}

/// Returns nothing if the read fails. The next search repeats it.
async fn calls_from(push: &Push, partition: PartitionId, from: (AccountId, MessageId), limit: usize) -> Vec<LateCall> {
    let calls = push.node.read(move |state| read::late_calls(state, partition, from, limit)).await;
    calls.ok().and_then(Result::ok).unwrap_or_default()
}

/// Tries each late call of a bot once. Returns its argument.
async fn pass(push: &Push, (partition, bot): (PartitionId, AccountId)) -> (PartitionId, AccountId) {
    let mut from = MessageId(0);
    while push.node.leader(partition) == Some(push.node.id()) {
        let oldest_ms = push.node.clock().earliest_ms().saturating_sub(KEPT_MS);
        let mut calls = calls_from(push, partition, (bot, from), AT_ONCE).await;
        calls.retain(|call| call.bot == bot);
        let Some(last) = calls.last() else { break };
        from = MessageId(last.message.0 + 1);
        let (mut ended, due): (Vec<_>, Vec<_>) = calls.into_iter().partition(|call| call.message.millis() < oldest_ms);
        if !ended.is_empty() {
            tracing::warn!(%bot, dropped = ended.len(), "a bot has not accepted messages for a week, and misses them");
        }
        let results = join_all(due.iter().copied().map(|call| attempt(push, partition, call))).await;
        ended.extend(due.into_iter().zip(results).filter_map(|(call, has_ended)| has_ended.then_some(call)));
        let has_progressed = !ended.is_empty() && {
            let command = ConversationCommand::LateCalls { added: Vec::new(), ended };
            push.node.run_in(partition, &command).await == Ok(ConversationOutcome::Done)
        };
        if !has_progressed {
            tokio::time::sleep(REST).await;
        }
    }
    (partition, bot)
}

pub(super) fn warn_of_removal(bot: AccountId) {
    tracing::warn!(%bot, "a bot's webhook has answered 410, and is removed; `admin bot webhook` sets it again");
}

/// Queues a call, and returns whether it needs no further attempt.
async fn attempt(push: &Push, partition: PartitionId, call: LateCall) -> bool {
    let Some(mut ready) = look_late(push, partition, call).await else { return false };
    let Some(Ready { device, digest, job, .. }) = ready.pop() else { return true };
    let (done, verdict) = oneshot::channel();
    if push.sender.submit(job.done(move |verdict| _ = done.send(verdict))).is_err() {
        return false;
    }
    match verdict.await {
        Ok(Verdict::Delivered) => true,
        Ok(Verdict::Gone) => {
            warn_of_removal(call.bot);
            _ = push.node.run(&DirectoryCommand::DropPush { device, digest: Some(digest) }).await;
            true
        }
        // If the call is unwanted because the webhook was replaced, the next pass calls the new one.
        Ok(
            Verdict::Unwanted | Verdict::GivenUp(_) | Verdict::Rejected(_) | Verdict::Replaced | Verdict::Unfinished,
        )
        | Err(_) => false,
    }
}
