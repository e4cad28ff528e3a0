//! The simulated server: its log, and the outcome of each post number.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, Seq, WriterId};
use rove_protocol::message::{Event, Post, Posted, Refused};
use rove_protocol::registry::{ErrorCode, EventKind};

use super::Random;

pub(super) struct Server {
    /// One in this many posts is refused as busy.
    pub(super) busy: u64,
    pub(super) log: Vec<Event>,
    /// Each used number, with the length of the log after it. A replica that lags has a part of
    /// this.
    pub(super) used: Vec<(WriterId, u64, u64)>,
    pub(super) outcomes: BTreeMap<(WriterId, u64), (Post, Result<u64, ErrorCode>)>,
}

/// The text of posts that are refused permanently, and the text of all others.
pub(super) const RUDE: &[u8] = b"rude";
pub(super) const KIND: &str = "hello";

pub(super) enum Answer {
    Posted(Posted),
    Refused(Refused),
    Confirmed(PostNo, Seq),
}

impl Server {
    fn refused(post: &Post, code: ErrorCode, consumed: bool, expected: u64) -> Answer {
        let expected = PostNo(expected);
        Answer::Refused(Refused { post_no: post.post_no, code, consumed, expected, retry_after_ms: 0 })
    }

    fn posted(post: &Post, seq: u64) -> Answer {
        Answer::Posted(Posted { post_no: post.post_no, seq: Seq(seq), message_id: MessageId(seq), time_ms: seq })
    }

    /// Returns the writer's last number and the head, as a replica has them after `applied` used
    /// numbers.
    pub(super) fn state(&self, writer: WriterId, applied: usize) -> (PostNo, Seq) {
        let used = &self.used[..applied];
        let last = used.iter().rev().find(|(by, ..)| *by == writer).map_or(0, |(_, number, _)| *number);
        (PostNo(last), Seq(used.last().map_or(0, |(.., head)| *head)))
    }

    pub(super) fn post(&mut self, writer: WriterId, post: &Post, random: &mut Random) -> Answer {
        let number = post.post_no.0;
        let last = self.state(writer, self.used.len()).0.0;
        if number > last + 1 {
            return Self::refused(post, ErrorCode::Gap, false, last + 1);
        }
        if number <= last {
            return match &self.outcomes[&(writer, number)] {
                (first, _) if first != post => Self::refused(post, ErrorCode::PostNoReused, false, last + 1),
                (_, Ok(seq)) => Self::posted(post, *seq),
                (_, Err(code)) => Self::refused(post, *code, true, last + 1),
            };
        }
        if random.one_in(self.busy) {
            return Self::refused(post, ErrorCode::Busy, false, number);
        }
        let outcome = if post.kind == EventKind::Void {
            Err(ErrorCode::Cancelled)
        } else if &post.body[..] == RUDE {
            // A repeat of the post is refused too, even after a restore.
            Err(ErrorCode::Forbidden)
        } else {
            let seq = self.log.len() as u64 + 1;
            self.log.push(Event {
                seq: Seq(seq),
                message_id: MessageId(seq),
                time_ms: seq,
                kind: post.kind,
                author: AccountId(1),
                device: DeviceId(1),
                writer,
                post_no: post.post_no,
                refers_to: post.refers_to,
                content_type: post.content_type,
                crypto_epoch: post.crypto_epoch,
                mentions: post.mentions.clone(),
                body: post.body.clone(),
                extensions: post.extensions.clone(),
            });
            Ok(seq)
        };
        self.used.push((writer, number, self.log.len() as u64));
        self.outcomes.insert((writer, number), (post.clone(), outcome));
        match outcome {
            Ok(seq) => Self::posted(post, seq),
            Err(code) => Self::refused(post, code, true, number + 1),
        }
    }
}
