//! Submits the calls to the webhooks of bots.
//!
//! If a queue is full, the look ends before that message, and the log keeps the rest. A call that
//! has waited or failed for 5 minutes is recorded as late, and [`late_calls`] repeats it.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use rove_core::command::{ConversationCommand, ConversationOutcome, LateCall};
use rove_core::push::{BUSY_MS, bots};
use rove_protocol::ids::{AccountId, Seq};
use rove_push::Verdict;
use rove_server_node::engine::{CallError, ProposeError};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::{Done, Ended, GIVE_UP_MS, Leader, Looking};
use crate::push::bots::{Addressed, Calls, look};
use crate::push::look::Ready;
use crate::push::{Push, late_calls};

/// Reads the next page of a conversation in a task.
pub(super) fn spawn(tasks: &mut JoinSet<Done>, push: &Arc<Push>, looking: Looking) {
    let push = push.clone();
    tasks.spawn(async move {
        let calls = look(&push, looking.partition, &looking.due).await;
        Done::LookedForBots(Box::new(looking), calls)
    });
}

impl Leader {
    /// Submits the calls of a page, and ends its look. `calls` is `None` if a read has failed.
    pub(super) fn call_bots(&mut self, looking: &Looking, calls: Option<Calls>, now: u64) {
        let Some(led) = self.led.get_mut(&looking.partition).filter(|led| led.epoch == looking.epoch) else { return };
        let Some(Calls { messages, mut last, mut rest }) = calls else { return led.planner.failed(&looking.due, now) };
        let mut pause_ms = bots::PAUSE_MS;
        for Addressed { seq, message_id, jobs } in messages {
            let is_old = now.saturating_sub(message_id.millis()) > GIVE_UP_MS;
            let mut unsent = jobs.len();
            // If one bot of a message is busy, all wait. Otherwise the others would get it again.
            if is_old || jobs.iter().all(|(bot, _)| self.places_of(*bot).available_permits() > 0) {
                for (bot, ready) in jobs {
                    let call = LateCall { bot, message: message_id, conversation: looking.due.conversation, seq };
                    if self.call(looking, call, ready) {
                        unsent -= 1;
                    } else if is_old {
                        self.postpone(looking, call);
                    }
                }
            }
            if unsent > 0 && !is_old {
                (last, rest, pause_ms) = (Seq(seq.0 - 1), Some(message_id), BUSY_MS);
                break;
            }
        }
        if let Some(led) = self.led.get_mut(&looking.partition) {
            led.planner.handled(&looking.due, last, rest, pause_ms, now);
        }
    }

    fn places_of(&mut self, bot: AccountId) -> Arc<Semaphore> {
        self.places.entry(bot).or_insert_with(|| Arc::new(Semaphore::new(bots::CALLS))).clone()
    }

    /// Queues a call. Returns false if there is no room for it.
    fn call(&mut self, looking: &Looking, call: LateCall, Ready { device, digest, job, left }: Ready) -> bool {
        let Ok(place) = self.places_of(call.bot).try_acquire_owned() else { return false };
        let sent = looking.due.sent(bots::SERVICE);
        let partition = looking.partition;
        let epoch = looking.epoch;
        let ended = self.ended.clone();
        let news = self.news.clone();
        let job = job.done(move |verdict| {
            drop(place);
            let gone = (verdict == Verdict::Gone).then_some((device, digest));
            if gone.is_some() {
                late_calls::warn_of_removal(call.bot);
            }
            // A call that ends with the sender is not settled: the next leader makes it.
            let left = left.load(Ordering::Relaxed) || verdict == Verdict::Unfinished;
            // An unwanted call may belong to a webhook that has been replaced.
            // A rejection may come from a proxy, while the bot behind it is down.
            let has_failed = matches!(verdict, Verdict::GivenUp(_) | Verdict::Unwanted | Verdict::Rejected(_));
            let late = (!left && has_failed).then_some(call);
            ended.lock().push(Ended { partition, epoch, sent, gone, left, late });
            news.wake();
        });
        let is_queued = self.push.sender.submit(job).is_ok();
        if is_queued && let Some(led) = self.led.get_mut(&partition) {
            led.planner.sent(sent);
        }
        is_queued
    }

    /// Makes a call late without an attempt.
    fn postpone(&mut self, &Looking { partition, epoch, ref due, .. }: &Looking, call: LateCall) {
        let Some(led) = self.led.get_mut(&partition) else { return };
        let sent = due.sent(bots::SERVICE);
        led.planner.sent(sent);
        self.ended.lock().push(Ended { partition, epoch, sent, gone: None, left: false, late: Some(call) });
    }

    /// Replicates late calls, and then reports them as ended.
    pub(super) fn record_late(&mut self, mut all: Vec<Ended>) {
        while let Some(partition) = all.first().map(|ended| ended.partition) {
            let of_partition = all.extract_if(.., |ended| ended.partition == partition);
            let mut part: Vec<_> = of_partition.take(late_calls::PER_COMMAND).collect();
            let added: Vec<_> = part.iter_mut().filter_map(|ended| ended.late.take()).collect();
            let node = self.push.node.clone();
            let ended = self.ended.clone();
            self.tasks.spawn(async move {
                match node.run_in(partition, &ConversationCommand::LateCalls { added, ended: Vec::new() }).await {
                    Ok(ConversationOutcome::Done) => {}
                    Err(CallError::NotProposed(ProposeError::TooEarly(_))) => {
                        let dropped = part.len();
                        tracing::warn!(dropped, "a bot that is down misses messages until all nodes are upgraded");
                    }
                    _ => part.iter_mut().for_each(|call| call.left = true),
                }
                ended.lock().extend(part);
                Done::Command
            });
        }
    }
}
