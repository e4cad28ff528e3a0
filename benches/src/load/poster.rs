//! A writer that posts to one conversation, with a full window or on a schedule.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use rove_client_core::outbox::backoff_ms;
use rove_kit::random::Random;
use rove_protocol::frame::RawFrame;
use rove_protocol::ids::{PostNo, Seq};
use rove_protocol::message::{Body as _, Closed, Message as _, Post, Posted, Refused};
use rove_protocol::registry::{ErrorCode, FrameType};
use rove_protocol::transport::SendStream as _;
use tokio::time::sleep_until;

use super::error::LoadError;
use super::pace::Pace;
use super::session::{Conversation, Stream};
use super::traffic::Traffic;
use crate::{Histogram, Span, sample};

/// The results of one writer.
#[derive(Debug, Clone, Default)]
pub struct Outcome {
    /// The time from each measured post to its acknowledgement. With a schedule, posts that were
    /// due in the span are measured, otherwise posts that were acknowledged in it.
    pub times: Histogram,
    /// For posts with a schedule: the delay from when each was due to when it was sent. The cause
    /// is a full window or a slow client.
    pub sending_delays: Histogram,
    /// Posts that were acknowledged in the span.
    pub acknowledged: u64,
    /// Posts that were rejected temporarily and sent again.
    pub refused: u64,
}

/// What the server has confirmed to a writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Known {
    /// The last acknowledged post.
    pub post_no: PostNo,
    /// A seq up to which the log has all acknowledged posts.
    pub seq: Seq,
}

impl Known {
    pub const NOTHING: Self = Self { post_no: PostNo(0), seq: Seq(0) };
}

/// Posts to one conversation, and continues after a lost connection.
#[derive(Debug)]
pub struct Poster {
    pace: Pace,
    span: Span,
    window: usize,
    template: Post,
    /// The seed of different texts. Without it, all posts have the same text.
    prose: Option<u64>,
    next: u64,
    /// Unanswered posts: the number, and the time from which the post counts.
    waiting: VecDeque<(u64, Instant)>,
    /// The times of posts to send again, in their order, before any new post. They were rejected
    /// temporarily, which also holds back all later posts, or the connection was lost. There is at
    /// most one window of them.
    to_repeat: VecDeque<Instant>,
    /// After a temporary rejection: the number to continue with, and when.
    retry: Option<(PostNo, Instant)>,
    ended: bool,
    known: Known,
    /// Silence after which a connection with unanswered posts is given up.
    timeout: Option<Duration>,
    outcome: Outcome,
    app: Option<AppLike>,
}

#[derive(Debug)]
struct AppLike {
    traffic: Traffic,
    random: Random,
    /// Rejected flights since the last acknowledgement.
    refusals: u32,
}

impl AppLike {
    fn backoff_ms(&mut self, code: ErrorCode) -> u64 {
        self.refusals += 1;
        backoff_ms(code, self.refusals, self.random.number())
    }
}

impl Poster {
    /// Creates a writer that has posted nothing yet, and has at most `window` unanswered posts.
    pub fn new(pace: Pace, span: Span, window: usize) -> Self {
        Self {
            pace,
            span,
            window,
            template: sample::post(1),
            prose: None,
            next: 1,
            waiting: VecDeque::with_capacity(window),
            to_repeat: VecDeque::new(),
            retry: None,
            ended: false,
            known: Known::NOTHING,
            timeout: None,
            outcome: Outcome::default(),
            app: None,
        }
    }

    /// Continues after the posts that the server has confirmed earlier.
    #[must_use]
    pub fn resume_after(mut self, known: Known) -> Self {
        (self.known, self.next) = (known, known.post_no.next().0);
        self
    }

    /// Gives each post another text, for measurements of compressed sizes.
    #[must_use]
    pub fn with_prose(mut self, seed: u64) -> Self {
        self.prose = Some(seed);
        self
    }

    /// Backs off after rejections as the client core does, and counts all posts in `traffic`.
    #[must_use]
    pub fn like_an_app(mut self, traffic: Traffic, random: &mut Random) -> Self {
        self.app = Some(AppLike { traffic, random: Random::of(random.number(), 0), refusals: 0 });
        self
    }

    /// Gives up a connection that is silent for this long while posts are unanswered.
    pub fn give_up_after(&mut self, timeout: Duration) {
        self.timeout = Some(timeout);
    }

    /// Posts until the pace ends and all posts are acknowledged.
    ///
    /// # Errors
    /// Fails if the connection fails: [`Poster::reopened`] continues on a new one. Also fails if a
    /// post is rejected permanently, or answered out of order.
    pub async fn run(&mut self, conversation: &mut Conversation) -> Result<(), LoadError> {
        let Stream { send, frames } = &mut conversation.stream;
        let mut quiet_since = Instant::now();
        while !self.is_done() {
            let is_idle = self.waiting.is_empty();
            let gives_up = if is_idle { None } else { self.timeout.map(|timeout| quiet_since + timeout) };
            let has_space = self.retry.is_none() && self.waiting.len() < self.window;
            let retry_at = if self.waiting.is_empty() { self.retry.map(|(_, at)| at) } else { None };
            tokio::select! {
                // Answers come first, so that several answers make room for several posts in one
                // write.
                biased;
                frame = frames.next() => {
                    let mut frame = frame?;
                    if frame.is_none() {
                        return Err(LoadError::Ended("the conversation"));
                    }
                    while let Some(one) = frame {
                        self.take(one)?;
                        frame = frames.buffered()?;
                    }
                    quiet_since = Instant::now();
                }
                () = sleep_until(gives_up.unwrap_or(quiet_since).into()), if gives_up.is_some() => {
                    return Err(LoadError::Ended("a connection without answers"));
                }
                () = sleep_until(retry_at.unwrap_or_else(Instant::now).into()), if retry_at.is_some() => {
                    if let Some((expected, _)) = self.retry.take() {
                        self.next = expected.0;
                    }
                }
                // Repeated posts go out at once. Only new posts wait for the pace.
                () = std::future::ready(()), if has_space && !self.to_repeat.is_empty() => send.write(self.fill(None).into()).await?,
                due = self.pace.next(), if has_space && !self.ended => match due {
                    Some(due) => send.write(self.fill(Some(due)).into()).await?,
                    None => self.ended = true,
                },
            }
            if is_idle {
                quiet_since = Instant::now();
            }
        }
        Ok(())
    }

    /// Continues on a new connection. Up to `head`, the log has the writer's posts up to
    /// `last_post_no`. The others are sent again.
    ///
    /// # Errors
    /// Fails with [`LoadError::Lost`] if the server does not have an acknowledged post.
    pub fn reopened(&mut self, last_post_no: PostNo, head: Seq) -> Result<(), LoadError> {
        let acknowledged = self.known.post_no;
        if last_post_no < acknowledged {
            let lost = format!("the server acknowledged post {acknowledged}, but its last one is {last_post_no}");
            return Err(LoadError::Lost(lost));
        }
        // Another replica may lack these posts, unless the next `Open` asks for this head.
        self.known = Known { post_no: last_post_no, seq: self.known.seq.max(head) };
        let now = Instant::now();
        while self.waiting.front().is_some_and(|(number, _)| *number <= last_post_no.0) {
            let Some((_, since)) = self.waiting.pop_front() else { break };
            self.acknowledged(since, now);
        }
        // Posts that still wait to be repeated come after the unanswered ones.
        let to_repeat = self.waiting.drain(..).map(|(_, since)| since).chain(self.to_repeat.drain(..)).collect();
        self.to_repeat = to_repeat;
        self.next = last_post_no.next().0;
        self.retry = None;
        Ok(())
    }

    pub fn known(&self) -> Known {
        self.known
    }

    pub fn posts(&self) -> u64 {
        self.next - 1
    }

    pub fn outcome(self) -> Outcome {
        self.outcome
    }

    fn is_done(&self) -> bool {
        self.ended && self.waiting.is_empty() && self.to_repeat.is_empty()
    }

    /// Encodes posts until the window is full or no more are due. `first` is the time of a post
    /// that is due already.
    fn fill(&mut self, first: Option<Instant>) -> Vec<u8> {
        let mut out = Vec::new();
        let mut first = first;
        let now = Instant::now();
        let first_number = self.next;
        while self.waiting.len() < self.window {
            let to_repeat = self.to_repeat.pop_front();
            let Some(since) = to_repeat.or_else(|| first.take()).or_else(|| self.pace.at_once()) else { break };
            if to_repeat.is_none() && self.pace.is_open() && self.span.contains(since) {
                self.outcome.sending_delays.record(now.saturating_duration_since(since));
            }
            self.template.post_no = PostNo(self.next);
            if let Some(seed) = self.prose {
                self.template.body = sample::prose(seed, self.next);
            }
            self.template.put_frame(&mut out);
            self.waiting.push_back((self.next, since));
            self.next += 1;
        }
        if let Some(app) = &self.app {
            app.traffic.count(|interval| interval.sent += self.next - first_number);
        }
        out
    }

    fn take(&mut self, frame: RawFrame) -> Result<(), LoadError> {
        match frame.frame_type {
            FrameType::Posted => {
                let posted = Posted::decode_body(frame.body)?;
                let since = self.answered(posted.post_no)?;
                self.cancel_retry(posted.post_no);
                self.known = Known { post_no: posted.post_no, seq: self.known.seq.max(posted.seq) };
                self.acknowledged(since, Instant::now());
            }
            FrameType::Refused => {
                let refused = Refused::decode_body(frame.body)?;
                let since = self.answered(refused.post_no)?;
                if refused.consumed {
                    return Err(LoadError::Refused { what: "a post", code: refused.code });
                }
                self.outcome.refused += 1;
                self.to_repeat.push_back(since);
                if let Some(app) = &self.app {
                    app.traffic.count(|interval| interval.refused += 1);
                }
                if self.retry.is_none() {
                    let backoff_ms = self.app.as_mut().map_or(0, |app| app.backoff_ms(refused.code));
                    let pause = Duration::from_millis(u64::from(refused.retry_after_ms.max(1)) + backoff_ms);
                    self.retry = Some((refused.expected, Instant::now() + pause));
                }
            }
            FrameType::Closed => {
                return Err(LoadError::Refused {
                    what: "the conversation",
                    code: Closed::decode_body(frame.body)?.code,
                });
            }
            // The writer's own events arrive too, and are ignored.
            _ => {}
        }
        Ok(())
    }

    /// Counts the rejected posts before an acknowledged one as acknowledged too. The log has no
    /// gaps, so it has got them over an earlier connection.
    fn cancel_retry(&mut self, posted: PostNo) {
        let Some((rejected, _)) = self.retry.take() else { return };
        for _ in rejected.0..posted.0 {
            let Some(since) = self.to_repeat.pop_back() else { break };
            self.acknowledged(since, Instant::now());
        }
    }

    fn acknowledged(&mut self, since: Instant, now: Instant) {
        if let Some(app) = &mut self.app {
            app.refusals = 0;
            app.traffic.count(|interval| interval.times.record(now.saturating_duration_since(since)));
        }
        let counts = self.span.contains(now);
        if counts {
            self.outcome.acknowledged += 1;
        }
        if if self.pace.is_open() { self.span.contains(since) } else { counts } {
            self.outcome.times.record(now.saturating_duration_since(since));
        }
    }

    /// Returns the time of the answered post. Answers come in the order of the posts.
    fn answered(&mut self, post_no: PostNo) -> Result<Instant, LoadError> {
        match self.waiting.pop_front() {
            Some((number, since)) if number == post_no.0 => Ok(since),
            _ => Err(LoadError::Server(format!("the answer to post {post_no} is out of order"))),
        }
    }
}

impl Outcome {
    pub fn add(&mut self, other: &Self) {
        self.times.add(&other.times);
        self.sending_delays.add(&other.sending_delays);
        self.acknowledged += other.acknowledged;
        self.refused += other.refused;
    }

    pub fn sum<'a>(outcomes: impl IntoIterator<Item = &'a Self>) -> Self {
        outcomes.into_iter().fold(Self::default(), |mut sum, each| {
            sum.add(each);
            sum
        })
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::frame::FrameDecoder;
    use rove_protocol::ids::{MessageId, Seq};
    use rove_protocol::limits;

    use super::*;
    use crate::Schedule;

    fn poster(window: usize) -> Poster {
        let start = Instant::now();
        let span = Span::new(start, Duration::ZERO, Duration::from_secs(3_600));
        Poster::new(Pace::Full { until: span.until() }, span, window)
    }

    fn numbers(bytes: &[u8]) -> Vec<u64> {
        let mut decoder = FrameDecoder::new(limits::FRAME);
        decoder.feed(bytes);
        let next = || decoder.next_frame().unwrap().map(|frame| Post::decode_body(frame.body).unwrap().post_no.0);
        std::iter::from_fn(next).collect()
    }

    fn posted(number: u64) -> RawFrame {
        let message_id = MessageId(number);
        let seq = Seq(number);
        let time_ms = 0;
        let body = Posted { post_no: PostNo(number), seq, message_id, time_ms }.encode_body().into();
        RawFrame { frame_type: FrameType::Posted, body }
    }

    fn busy(number: u64, expected: u64) -> RawFrame {
        let post_no = PostNo(number);
        let expected = PostNo(expected);
        let code = ErrorCode::Busy;
        let refused = Refused { post_no, code, consumed: false, expected, retry_after_ms: 5 };
        RawFrame { frame_type: FrameType::Refused, body: refused.encode_body().into() }
    }

    #[test]
    fn answers_make_room_in_a_full_window() {
        let mut poster = poster(4);
        assert_eq!(numbers(&poster.fill(None)), [1, 2, 3, 4]);
        assert!(poster.fill(None).is_empty());
        poster.take(posted(1)).unwrap();
        poster.take(posted(2)).unwrap();
        assert_eq!(numbers(&poster.fill(None)), [5, 6]);
        assert!(poster.take(posted(5)).is_err(), "out of order");
        let outcome = poster.outcome();
        assert_eq!((outcome.acknowledged, outcome.times.count(), outcome.sending_delays.count()), (2, 2, 0));
    }

    #[test]
    fn a_retry_keeps_the_number_and_the_first_time_of_its_post() {
        let mut poster = poster(3);
        assert_eq!(numbers(&poster.fill(None)), [1, 2, 3]);
        let since = poster.waiting[1].1;
        poster.take(posted(1)).unwrap();
        poster.take(busy(2, 2)).unwrap();
        poster.take(busy(3, 2)).unwrap();
        let (expected, _) = poster.retry.take().unwrap();
        poster.next = expected.0;
        assert_eq!(numbers(&poster.fill(None)), [2, 3, 4]);
        assert_eq!(poster.waiting[0], (2, since));
        assert_eq!(poster.outcome.refused, 2);
    }

    #[test]
    fn a_post_in_the_log_acknowledges_the_rejected_ones_before_it() {
        let mut poster = poster(3);
        assert_eq!(numbers(&poster.fill(None)), [1, 2, 3]);
        poster.take(busy(1, 1)).unwrap();
        poster.take(busy(2, 2)).unwrap();
        poster.take(posted(3)).unwrap();
        assert_eq!((poster.retry, poster.to_repeat.len(), poster.outcome.acknowledged), (None, 0, 3));
        assert_eq!(numbers(&poster.fill(None)), [4, 5, 6]);
    }

    #[test]
    fn an_app_waits_longer_after_each_rejected_flight() {
        let traffic = Traffic::default();
        let mut poster = poster(2).like_an_app(traffic.clone(), &mut Random::of(0, 0));
        for least_ms in [105, 205, 405] {
            assert_eq!(numbers(&poster.fill(None)), [1, 2]);
            let before = Instant::now();
            poster.take(busy(1, 1)).unwrap();
            poster.take(busy(2, 1)).unwrap();
            let (expected, at) = poster.retry.take().unwrap();
            let least = Duration::from_millis(least_ms);
            assert!((before + least..Instant::now() + 2 * least).contains(&at), "{least_ms}");
            poster.next = expected.0;
        }
        let interval = traffic.take();
        assert_eq!((interval.sent, interval.refused), (6, 6));
    }

    #[test]
    fn after_a_lost_connection_only_missing_posts_are_repeated() {
        let mut poster = poster(4);
        assert_eq!(numbers(&poster.fill(None)), [1, 2, 3, 4]);
        poster.take(posted(1)).unwrap();
        poster.reopened(PostNo(2), Seq(2)).unwrap();
        assert_eq!(poster.outcome.acknowledged, 2);
        assert_eq!(numbers(&poster.fill(None)), [3, 4, 5, 6]);
        assert_eq!(poster.known(), Known { post_no: PostNo(2), seq: Seq(2) });
    }

    #[test]
    fn a_missing_acknowledged_post_is_lost() {
        let mut poster = poster(4).resume_after(Known { post_no: PostNo(6), seq: Seq(9) });
        assert!(matches!(poster.reopened(PostNo(5), Seq(9)), Err(LoadError::Lost(_))));
        poster.reopened(PostNo(6), Seq(9)).unwrap();
        assert_eq!(numbers(&poster.fill(None)), [7, 8, 9, 10]);
        poster.take(posted(7)).unwrap();
        assert!(matches!(poster.reopened(PostNo(6), Seq(9)), Err(LoadError::Lost(_))));
    }

    #[tokio::test]
    async fn scheduled_posts_wait_and_count_from_when_they_are_due() {
        let start = Instant::now().checked_sub(Duration::from_secs(3)).unwrap();
        let span = Span::new(start, Duration::from_secs(1), Duration::from_secs(100));
        let schedule = Schedule::new(start, 1.0, 100).unwrap();
        let mut poster = Poster::new(Pace::Due(schedule), span, 64);
        assert_eq!(numbers(&poster.fill(None)), [1, 2, 3, 4], "0, 1, 2 and 3 seconds after the start");
        poster.take(posted(1)).unwrap();
        poster.take(posted(2)).unwrap();
        let outcome = poster.outcome();
        assert_eq!(outcome.acknowledged, 2);
        assert_eq!(outcome.times.count(), 1, "the first was due in the warm-up");
        assert!(
            outcome.times.max() >= Duration::from_millis(1_990)
                && outcome.sending_delays.max() >= Duration::from_millis(1_990)
        );
    }
}
