//! Tracks the answers that the session's node owes, and how long its answers take.
//!
//! A node may be stuck for one partition or one kind of work, and serve all others. So each
//! [`Question`] has its own wait, which no other answer ends.

use rove_protocol::ids::ConversationId;
use rove_protocol::registry::{ErrorCode, Method};

/// How long a temporary error counts without another one: longer than every backoff of a retry.
const FAILURE_MS: u64 = 15_000;
/// The time in which a slow answer is forgotten: longer than the pauses of a conversation.
const FORGOTTEN_MS: u64 = 300_000;
/// The longest answer time of a healthy cluster, with 300 ms between its nodes.
const PROMPT_MS: u64 = 2_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Question {
    /// The inbox, up to its first `InboxSynced`.
    Inbox,
    Fetch,
    /// A request, with its id.
    Request(Method, u64),
    /// `Opened`, and the events up to its head.
    Open(ConversationId),
    Confirm(ConversationId),
    /// The oldest unanswered post.
    Post(ConversationId),
}

impl Question {
    /// Returns what the retries of a question have in common.
    fn topic(self) -> Self {
        if let Self::Request(method, _) = self { Self::Request(method, 0) } else { self }
    }
}

/// Temporary errors in a row.
#[derive(Debug)]
struct Failures {
    topic: Question,
    first_ms: u64,
    last_ms: u64,
    /// True if the last error was `Busy`.
    is_busy: bool,
}

/// A question without progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Stall {
    /// When the wait for progress ends.
    pub(crate) due_ms: u64,
    pub(crate) since_ms: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// The unanswered questions, and since when each waits. The session's limits bound them.
    open: Vec<(Question, u64)>,
    /// One entry for each topic that has failed within [`FAILURE_MS`].
    failing: Vec<Failures>,
    /// The time of a slow answer, and when it was measured. It outlives the session.
    slowest: (u64, u64),
    /// How long a post had waited when its session ended.
    lost_ms: u64,
    /// When a prompt answer to a post last left nothing unanswered.
    pub(crate) settled_ms: u64,
}

impl Progress {
    pub(crate) fn asked(&mut self, question: Question, now_ms: u64) {
        if !self.is_open(question) {
            self.open.push((question, now_ms));
        }
    }

    pub(super) fn is_open(&self, question: Question) -> bool {
        self.open.iter().any(|(open, _)| *open == question)
    }

    /// Ends the wait for an answer. Returns when it began.
    pub(crate) fn withdraw(&mut self, question: Question) -> Option<u64> {
        let at = self.open.iter().position(|(open, _)| *open == question)?;
        Some(self.open.swap_remove(at).1)
    }

    /// Handles an answer. [`ErrorCode::None`] is a success.
    pub(crate) fn answered(&mut self, question: Question, code: ErrorCode, now_ms: u64) {
        use ErrorCode as Code;
        let Some(since_ms) = self.withdraw(question) else { return };
        let topic = question.topic();
        match code {
            Code::Busy | Code::Unavailable | Code::Behind | Code::Internal | Code::Timeout | Code::GoingAway => {
                self.failed(topic, code == Code::Busy, now_ms);
            }
            // An earlier post of the same flight was refused.
            Code::Gap => {}
            _ => self.failing.retain(|failures| failures.topic != topic),
        }
        if code == Code::None {
            self.measured(matches!(question, Question::Post(_)), now_ms.saturating_sub(since_ms), now_ms);
        }
    }

    fn failed(&mut self, topic: Question, is_busy: bool, now_ms: u64) {
        self.failing.retain(|failures| now_ms < failures.last_ms + FAILURE_MS);
        match self.failing.iter_mut().find(|failures| failures.topic == topic) {
            Some(failures) => (failures.last_ms, failures.is_busy) = (now_ms, is_busy),
            None => self.failing.push(Failures { topic, first_ms: now_ms, last_ms: now_ms, is_busy }),
        }
    }

    /// Only a post lowers the estimate: a node answers most other questions from its own state.
    fn measured(&mut self, is_post: bool, took_ms: u64, now_ms: u64) {
        let before_ms = self.answer_ms(now_ms);
        let lost_ms = if is_post { std::mem::take(&mut self.lost_ms) } else { 0 };
        // If the post is slow at this node too, the last node was probably only slow as well.
        let took_ms = if took_ms > PROMPT_MS { took_ms + lost_ms.min(took_ms) } else { took_ms };
        if is_post || took_ms > before_ms {
            self.slowest = (took_ms.max(before_ms * 7 / 8), now_ms);
        }
        if is_post && took_ms <= PROMPT_MS && self.oldest_ms(now_ms).is_none() {
            self.settled_ms = now_ms;
        }
    }

    /// Returns how long the slowest recent answers have taken.
    pub(crate) fn answer_ms(&self, now_ms: u64) -> u64 {
        let (took_ms, at_ms) = self.slowest;
        took_ms.saturating_mul(FORGOTTEN_MS.saturating_sub(now_ms.saturating_sub(at_ms))) / FORGOTTEN_MS
    }

    /// Begins the wait for an open question again, because a part of its answer has arrived.
    pub(super) fn restart(&mut self, question: Question, now_ms: u64) {
        if self.withdraw(question).is_some() {
            self.asked(question, now_ms);
        }
    }

    /// Begins all waits again, because the node was not the cause of the delay.
    pub(crate) fn restart_all(&mut self, now_ms: u64) {
        for (_, since_ms) in &mut self.open {
            *since_ms = now_ms;
        }
    }

    pub(crate) fn session_over(&mut self, now_ms: u64) {
        if let Some((_, since_ms)) = self.open.iter().find(|(open, _)| matches!(open, Question::Post(_))) {
            self.lost_ms = now_ms.saturating_sub(*since_ms);
        }
        self.open.clear();
        self.failing.clear();
    }

    fn recent_failures(&self, now_ms: u64) -> impl Iterator<Item = &Failures> {
        self.failing.iter().filter(move |failures| now_ms < failures.last_ms + FAILURE_MS)
    }

    /// Returns since when the oldest question has had no progress.
    pub(crate) fn oldest_ms(&self, now_ms: u64) -> Option<u64> {
        let failing = self.recent_failures(now_ms).map(|failures| failures.first_ms);
        self.open.iter().map(|(_, since_ms)| *since_ms).chain(failing).min()
    }

    /// Returns the question whose wait of `wait_ms` ends first. No wait begins before `from_ms`.
    pub(crate) fn first_stall(&self, from_ms: u64, wait_ms: u64, now_ms: u64) -> Option<Stall> {
        let stall = |since_ms: u64, wait_ms| Stall { due_ms: since_ms.max(from_ms) + wait_ms, since_ms };
        let failing = self.recent_failures(now_ms).filter_map(|failures| {
            // `Busy` is usually an overload, but the queues of a stuck node are full too.
            let wait_ms = if failures.is_busy { 2 * wait_ms } else { wait_ms };
            let stall = stall(failures.first_ms, wait_ms);
            // Errors in the first half of the wait may be those of an election.
            (failures.last_ms + wait_ms / 2 >= stall.due_ms).then_some(stall)
        });
        self.open.iter().map(|(_, since_ms)| stall(*since_ms, wait_ms)).chain(failing).min()
    }
}
