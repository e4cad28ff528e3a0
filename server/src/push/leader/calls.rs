//! Submits the calls to the webhooks of bots.
//!
//! If a queue is full, the look ends before that message, and the log keeps the rest.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use rove_core::push::{BUSY_MS, bots};
use rove_protocol::ids::{AccountId, Seq};
use rove_push::Verdict;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::{Done, Ended, GIVE_UP_MS, Leader, Looking};
use crate::push::Push;
use crate::push::bots::{Addressed, Calls, look};
use crate::push::look::Ready;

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
        let (mut pause_ms, mut dropped) = (bots::PAUSE_MS, 0);
        for Addressed { seq, message_id, jobs } in messages {
            let is_old = now.saturating_sub(message_id.millis()) > GIVE_UP_MS;
            let mut unsent = jobs.len();
            // If one bot of a message is busy, all wait. Otherwise the others would get it again.
            if is_old || jobs.iter().all(|(bot, _)| self.places_of(*bot).available_permits() > 0) {
                for (bot, ready) in jobs {
                    unsent -= usize::from(self.call(looking, bot, ready));
                }
            }
            if unsent > 0 && !is_old {
                (last, rest, pause_ms) = (Seq(seq.0 - 1), Some(message_id), BUSY_MS);
                break;
            }
            dropped += unsent;
        }
        if dropped > 0 {
            let conversation = looking.due.conversation;
            tracing::warn!(%conversation, dropped, "messages were not sent to a bot, which is down or too slow");
        }
        if let Some(led) = self.led.get_mut(&looking.partition) {
            led.planner.handled(&looking.due, last, rest, pause_ms, now);
        }
    }

    fn places_of(&mut self, bot: AccountId) -> Arc<Semaphore> {
        self.places.entry(bot).or_insert_with(|| Arc::new(Semaphore::new(bots::CALLS))).clone()
    }

    /// Queues a call. Returns false if there is no room for it.
    fn call(&mut self, looking: &Looking, bot: AccountId, Ready { device, digest, job, left }: Ready) -> bool {
        let Ok(place) = self.places_of(bot).try_acquire_owned() else { return false };
        let (sent, partition, epoch) = (looking.due.sent(bots::SERVICE), looking.partition, looking.epoch);
        let (ended, news) = (self.ended.clone(), self.news.clone());
        let job = job.done(move |verdict| {
            drop(place);
            let gone = (verdict == Verdict::Gone).then_some((device, digest));
            ended.lock().push(Ended { partition, epoch, sent, gone, left: left.load(Ordering::Relaxed) });
            news.wake();
        });
        let is_queued = self.push.sender.submit(job).is_ok();
        if is_queued && let Some(led) = self.led.get_mut(&partition) {
            led.planner.sent(sent);
        }
        is_queued
    }
}
