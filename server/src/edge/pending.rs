//! The posts of a conversation stream that wait for their outcomes, and the answers to them.

use std::collections::VecDeque;

use bytes::Bytes;
use rove_core::command::ConversationOutcome;
use rove_protocol::ids::PostNo;
use rove_protocol::message::{Fence, Message as _, Posted, Refused};
use rove_protocol::registry::ErrorCode;
use tokio::sync::oneshot;

use super::control::Refusal;

pub(super) struct Pending {
    pub(super) post_no: PostNo,
    pub(super) answer: Answer,
}

pub(super) enum Answer {
    Waiting(oneshot::Receiver<ConversationOutcome>),
    /// The number of the post is still unused.
    Refused(Refusal),
}

pub(super) type Outcome = Result<ConversationOutcome, Refusal>;

impl Pending {
    pub(super) fn try_outcome(&mut self) -> Option<Outcome> {
        match &mut self.answer {
            Answer::Refused(later) => Some(Err(*later)),
            Answer::Waiting(receiver) => match receiver.try_recv() {
                Ok(outcome) => Some(Ok(outcome)),
                Err(oneshot::error::TryRecvError::Empty) => None,
                Err(oneshot::error::TryRecvError::Closed) => Some(Err(ErrorCode::Unavailable.into())),
            },
        }
    }
}

/// Waits for the outcome of the oldest post. Never returns if no post is pending. Cancel safe.
pub(super) async fn answered(pending: &mut VecDeque<Pending>) -> (PostNo, Outcome) {
    let Some(front) = pending.front_mut() else { return std::future::pending().await };
    let outcome = match &mut front.answer {
        Answer::Refused(later) => Err(*later),
        Answer::Waiting(receiver) => receiver.await.map_err(|_| ErrorCode::Unavailable.into()),
    };
    let post_no = front.post_no;
    pending.pop_front();
    (post_no, outcome)
}

/// Returns the frame that answers a post.
pub(super) fn frame_of(post_no: PostNo, outcome: &Outcome) -> Bytes {
    let refused = |code, retry_after_ms| Refused { post_no, code, consumed: false, expected: post_no, retry_after_ms };
    let frame = match outcome {
        Ok(ConversationOutcome::Posted(posted)) => {
            Posted { post_no: posted.post_no, seq: posted.seq, message_id: posted.message_id, time_ms: posted.time_ms }
                .to_frame()
        }
        Ok(ConversationOutcome::Refused(outcome)) => Refused {
            post_no: outcome.post_no,
            code: outcome.code,
            consumed: outcome.consumed,
            expected: outcome.expected,
            retry_after_ms: 0,
        }
        .to_frame(),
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
