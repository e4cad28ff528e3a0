//! The posts of a conversation stream that wait for their outcomes, and the answers to them.
//!
//! Posts must reach the log in the order of their numbers. So while the voters are asked for the
//! files of a post, or a backend for its verdict, the later posts of its stream are held back.
//! Other streams are not affected. The questions to a backend overlap.

use std::collections::VecDeque;

use bytes::Bytes;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, PostNo, WriterId};
use rove_protocol::message::{Fence, Message as _, Open, Post, Posted, Refused};
use rove_protocol::registry::{ErrorCode, EventKind};

use super::{Host, QuotaClass, Refusal};
use crate::command::{Actor, ConversationCommand, ConversationOutcome, FileCheck, RefusedOutcome};
use crate::conversation::check::{Judgement, Question, needs_verdict};

/// Limit of the open questions of a stream. A full outbox takes eight round trips to the backend.
pub const OPEN_QUESTIONS: usize = 8;

/// The outcome of a post in the log, or why it has none.
pub type Outcome = Result<ConversationOutcome, Refusal>;

/// The unanswered posts of a stream. The protocol limits their number.
#[derive(Debug)]
pub(super) struct Posts<T> {
    conversation: ConversationId,
    actor: Actor,
    pub(super) writer: WriterId,
    /// The fence of the next posts, as the client has named it.
    pub(super) fence: Option<u64>,
    /// The post that was refused by a rate limit. Later ones are refused until it comes again:
    /// the log would reject them as a gap.
    limited: Option<PostNo>,
    /// The posts that were proposed or refused, oldest first.
    decided: VecDeque<Decided<T>>,
    /// The posts after them, oldest first. The first one waits for its verdict or its files.
    held: VecDeque<(PostNo, Result<Proposal, Refusal>)>,
    backend: Option<AccountId>,
    /// The number of the last question.
    asked: u64,
}

#[derive(Debug)]
struct Decided<T> {
    post_no: PostNo,
    ticket: Result<T, Refusal>,
    /// Why the backend has refused the post.
    reason: Option<String>,
}

#[derive(Debug)]
struct Proposal {
    command: ConversationCommand,
    /// The files that must be checked first.
    files: Vec<FileRef>,
    verdict: Option<Judgement>,
    wait: Wait,
}

#[derive(Debug)]
enum Wait {
    Nothing,
    /// The post needs one of the [`OPEN_QUESTIONS`].
    Place(Box<Question>),
    /// The question with this number is open.
    Verdict(u64),
    Files,
}

impl<T> Posts<T> {
    pub(super) fn new(actor: Actor, open: &Open, backend: Option<AccountId>) -> Self {
        Self {
            conversation: open.conversation,
            actor,
            writer: open.writer,
            fence: open.fence(),
            limited: None,
            decided: VecDeque::new(),
            held: VecDeque::new(),
            backend,
            asked: 0,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.decided.is_empty() && self.held.is_empty()
    }

    pub(super) fn oldest(&mut self) -> Option<Result<&mut T, Refusal>> {
        self.decided.front_mut().map(|post| post.ticket.as_mut().map_err(|refusal| *refusal))
    }

    /// Removes the oldest post. Returns its number, and the backend's reason to refuse it.
    pub(super) fn pop(&mut self) -> Option<(PostNo, Option<String>)> {
        self.decided.pop_front().map(|post| (post.post_no, post.reason))
    }

    /// Adds a post, and proposes it as soon as its turn has come. A refusal leaves its number
    /// unused.
    pub(super) fn push(&mut self, post: &Post, body: Bytes, host: &mut impl Host<Ticket = T>) {
        host.post_arrived();
        let proposal = self.command(post, body, host).map(|command| Proposal {
            command,
            files: files_of(post),
            verdict: None,
            wait: self.wait_of(post, host),
        });
        if self.held.is_empty() {
            self.start(post.post_no, proposal, host);
        } else {
            self.held.push_back((post.post_no, proposal));
        }
        self.ask(host);
    }

    fn wait_of(&self, post: &Post, host: &impl Host) -> Wait {
        let conversation = self.conversation;
        let actor = self.actor;
        let writer = self.writer;
        match self.backend {
            Some(backend) if needs_verdict(backend, actor.account, post) && host.has_check(backend) => {
                Wait::Place(Box::new(Question { backend, conversation, actor, writer, post: post.clone() }))
            }
            _ => Wait::Nothing,
        }
    }

    /// Asks the backend about the oldest posts without a verdict.
    fn ask(&mut self, host: &mut impl Host) {
        let waits = self.held.iter_mut().filter_map(|(_, post)| Some(&mut post.as_mut().ok()?.wait));
        for wait in waits.filter(|wait| matches!(wait, Wait::Place(_) | Wait::Verdict(_))).take(OPEN_QUESTIONS) {
            if let Wait::Place(question) = wait {
                self.asked += 1;
                host.ask(self.asked, Question::clone(question));
                *wait = Wait::Verdict(self.asked);
            }
        }
    }

    /// Records the answer to a question, and proposes the posts whose turn has come.
    pub(super) fn judged(
        &mut self,
        number: u64,
        verdict: &Result<Judgement, ErrorCode>,
        host: &mut impl Host<Ticket = T>,
    ) {
        for (_, held) in &mut self.held {
            let Ok(post) = held else { continue };
            let is_meant = matches!(post.wait, Wait::Verdict(open) if open == number);
            match verdict {
                Ok(verdict) if is_meant => (post.verdict, post.wait) = (Some(verdict.clone()), Wait::Nothing),
                // The log would reject the later posts as a gap, so they cause no more calls.
                Err(code) if is_meant || matches!(post.wait, Wait::Place(_)) => *held = Err((*code).into()),
                _ => {}
            }
        }
        self.release(host);
        self.ask(host);
    }

    /// Returns the command for a post, unless a limit refuses it.
    fn command(&mut self, post: &Post, body: Bytes, host: &mut impl Host) -> Result<ConversationCommand, Refusal> {
        if self.writer.is_derived() {
            return Err(ErrorCode::WriterTaken.into());
        }
        let class = QuotaClass::of(post, body.len());
        // The log decides about a retraction: the refused post may have been a repeat, which never
        // comes again.
        let follows_refused = class == QuotaClass::Content && self.limited.is_some_and(|first| post.post_no > first);
        if let Err(refusal) = host.admit_post(class, body.len(), post.mentions.len(), follows_refused) {
            self.limited.get_or_insert(post.post_no);
            return Err(refusal);
        }
        self.limited = None;
        let conversation = self.conversation;
        let actor = self.actor;
        let writer = self.writer;
        Ok(match self.fence {
            Some(fence) => ConversationCommand::FencedPost { conversation, actor, writer, post: body, fence },
            None => ConversationCommand::Post { conversation, actor, writer, post: body },
        })
    }

    /// Records the answer about the files of the first held post, and proposes the posts whose turn
    /// has come.
    pub(super) fn checked(&mut self, check: Result<FileCheck, ErrorCode>, host: &mut impl Host<Ticket = T>) {
        if let Some((post_no, Ok(post))) = self.held.pop_front() {
            let post = check.map(|check| Proposal {
                command: ConversationCommand::WithFiles { check, command: Box::new(post.command) },
                ..post
            });
            self.decide(post_no, post.map_err(Refusal::from), host);
        }
        self.release(host);
    }

    fn release(&mut self, host: &mut impl Host<Ticket = T>) {
        while let Some((post_no, post)) = self.held.pop_front() {
            if !self.start(post_no, post, host) {
                break;
            }
        }
    }

    /// Decides a post whose turn has come. Returns false if it must wait.
    fn start(
        &mut self,
        post_no: PostNo,
        mut held: Result<Proposal, Refusal>,
        host: &mut impl Host<Ticket = T>,
    ) -> bool {
        match &mut held {
            Ok(post) if !matches!(post.wait, Wait::Nothing) => {}
            Ok(post) if !post.files.is_empty() && post.verdict.as_ref().is_none_or(Judgement::delivers) => {
                host.check_files(std::mem::take(&mut post.files));
                post.wait = Wait::Files;
            }
            _ => {
                self.decide(post_no, held, host);
                return true;
            }
        }
        self.held.push_front((post_no, held));
        false
    }

    fn decide(&mut self, post_no: PostNo, post: Result<Proposal, Refusal>, host: &mut impl Host<Ticket = T>) {
        let reason = post.as_ref().ok().and_then(|post| post.verdict.as_ref()?.reason()).map(str::to_owned);
        let command = post.map(|post| match post.verdict {
            Some(verdict) => verdict.add_to(post.command),
            None => post.command,
        });
        let ticket = command.and_then(|command| Ok(host.propose(&command)?));
        self.decided.push_back(Decided { post_no, ticket, reason });
    }
}

/// Returns the files that must be checked for a post. Apply rejects an invalid list.
fn files_of(post: &Post) -> Vec<FileRef> {
    if post.kind == EventKind::Message { post.extensions.files().unwrap_or_default() } else { Vec::new() }
}

/// Returns the frame that answers a post. `reason` is present if the backend has refused it.
pub(super) fn frame_of(post_no: PostNo, outcome: &Outcome, reason: Option<&str>) -> Bytes {
    let refused = |code, retry_after_ms| Refused { post_no, code, consumed: false, expected: post_no, retry_after_ms };
    let frame = match outcome {
        Ok(ConversationOutcome::Posted(posted)) => {
            Posted { post_no: posted.post_no, seq: posted.seq, message_id: posted.message_id, time_ms: posted.time_ms }
                .to_frame()
        }
        &Ok(ConversationOutcome::Refused(RefusedOutcome { post_no, code, consumed, expected })) => {
            let refused = Refused { post_no, code, consumed, expected, retry_after_ms: 0 };
            match reason {
                Some(reason) if code == ErrorCode::Forbidden => refused.to_moderation_frame(reason),
                _ => refused.to_frame(),
            }
        }
        Ok(ConversationOutcome::Fenced(number)) => {
            [Fence { number: *number, raise: false }.to_frame(), refused(ErrorCode::Unavailable, 0).to_frame()].concat()
        }
        Ok(ConversationOutcome::Failed(code)) => refused(*code, 0).to_frame(),
        // Posts never have such an outcome.
        Ok(ConversationOutcome::Conversation(_) | ConversationOutcome::Done | ConversationOutcome::Imported(_)) => {
            refused(ErrorCode::Internal, 0).to_frame()
        }
        Err(later) => refused(later.code, later.retry_after_ms).to_frame(),
    };
    frame.into()
}
