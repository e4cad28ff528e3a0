//! The fetch stream: answers requests for pages of a log, one after the other.

use std::collections::VecDeque;

use bytes::Bytes;
use rove_protocol::error::Violation;
use rove_protocol::frame::RawFrame;
use rove_protocol::ids::{ConversationId, PartitionId, Seq};
use rove_protocol::message::{Closed, Fetch, FetchRelated, FetchUp, Message as _, Page};
use rove_protocol::registry::{Anchor, ErrorCode};
use rove_protocol::session::server::Fetch as Protocol;

use super::reads::{Next, next, unavailable};
use super::{EventRange, Events};
use crate::conversation::{MemberRow, ReadError, View, read};
use crate::store::StateRead;

/// What the shell does next. It completes a step before it polls again.
#[derive(Debug)]
pub enum FetchStep {
    /// Read the view with a [`Lookup`](super::Lookup), and call [`FetchStream::planned`].
    Plan(PageQuery),
    /// Read events, and call [`FetchStream::events_read`].
    Read(EventRange),
    /// Queue these frames.
    Send(Bytes),
    /// Write all queued frames.
    Flush,
    /// Queue the last frame of a page, and write all.
    EndPage(Bytes),
    /// Write this frame, and end both directions.
    Close(ErrorCode, Bytes),
    /// Wait for a frame.
    Wait,
    /// End the stream: the client has ended its direction, and has all answers.
    Finish,
}

/// The read that finds the seqs of a page.
#[derive(Debug, Clone)]
pub struct PageQuery {
    pub conversation: ConversationId,
    /// The newest seq that the client knows.
    pub seen: Seq,
    fetch: FetchUp,
}

/// The result of a [`PageQuery`].
#[derive(Debug)]
pub struct PagePlan {
    /// The ranges that are still to be sent: the seq before each, and its last one.
    ranges: VecDeque<(Seq, Seq)>,
    end: Page,
}

#[derive(Debug, Default)]
pub struct FetchStream {
    protocol: Protocol,
    /// The protocol machine limits their number.
    asked: VecDeque<FetchUp>,
    /// The page in progress. Boxed, so that an idle stream stays small.
    page: Option<Box<(MemberRow, PagePlan)>>,
    /// The frames of the last read, or the error that ends the stream.
    result: Option<Result<Bytes, ErrorCode>>,
    /// Whether the last step has ended a page.
    has_answered: bool,
    has_input_ended: bool,
}

impl FetchStream {
    pub fn wants_frames(&self) -> bool {
        !self.has_input_ended
    }

    /// Handles a frame of the client, also during a step. `None` is the end of its direction.
    pub fn receive(&mut self, frame: Option<RawFrame>) -> Result<(), Violation> {
        self.has_input_ended |= frame.is_none();
        if let Some(fetch) = frame.map(FetchUp::decode).transpose()?.flatten() {
            self.asked.push_back(self.protocol.on_frame(fetch)?);
        }
        Ok(())
    }

    /// Returns the next step. The stream has `room` for this many bytes, and reads no more.
    pub fn poll(&mut self, room: usize) -> FetchStep {
        if std::mem::take(&mut self.has_answered) {
            self.protocol.answered();
        }
        if let Some(result) = self.result.take() {
            return result.map_or_else(close, FetchStep::Send);
        }
        let Some((member, plan)) = self.page.as_deref_mut() else { return self.begin() };
        if room == 0 {
            return FetchStep::Flush;
        }
        while let Some((after, last)) = plan.ranges.front_mut() {
            match next(member, *after, *last) {
                Next::Nothing => _ = plan.ranges.pop_front(),
                Next::Hidden(to) => {
                    return FetchStep::Send(unavailable(member, std::mem::replace(after, to).next(), to));
                }
                Next::Visible(to) => {
                    let conversation = plan.end.conversation;
                    return FetchStep::Read(EventRange { conversation, from: after.next(), to, max_bytes: room });
                }
            }
        }
        let frame = plan.end.to_frame();
        (self.page, self.has_answered) = (None, true);
        FetchStep::EndPage(frame.into())
    }

    fn begin(&mut self) -> FetchStep {
        let Some(fetch) = self.asked.pop_front() else {
            return if self.has_input_ended { FetchStep::Finish } else { FetchStep::Wait };
        };
        let is_known = |anchor| matches!(anchor, Anchor::Seq | Anchor::MessageId | Anchor::Time | Anchor::Head);
        match fetch {
            FetchUp::Fetch(Fetch { anchor, .. }) if !is_known(anchor) => close(ErrorCode::InvalidArgument),
            FetchUp::Fetch(Fetch { conversation, seen, .. })
            | FetchUp::FetchRelated(FetchRelated { conversation, seen, .. }) => {
                FetchStep::Plan(PageQuery { conversation, seen, fetch })
            }
        }
    }

    /// Handles the result of [`FetchStep::Plan`].
    pub fn planned(&mut self, result: Result<(View, PagePlan), ErrorCode>) {
        match result {
            Ok((view, plan)) => self.page = Some(Box::new((view.member, plan))),
            Err(code) => self.result = Some(Err(code)),
        }
    }

    /// Handles the result of [`FetchStep::Read`].
    pub fn events_read(&mut self, result: Result<Events, ErrorCode>) {
        let Some((member, plan)) = self.page.as_deref_mut() else { return };
        if let (Ok(events), Some((after, _))) = (&result, plan.ranges.front_mut()) {
            *after = events.last;
        }
        self.result = Some(result.map(|events| events.frames(member)));
    }
}

fn close(code: ErrorCode) -> FetchStep {
    FetchStep::Close(code, Closed { code, last_seq: Seq(0) }.to_frame().into())
}

fn before(seq: Seq) -> Seq {
    Seq(seq.0.saturating_sub(1))
}

impl PageQuery {
    pub fn read(&self, store: &impl StateRead, partition: PartitionId, view: &View) -> Result<PagePlan, ReadError> {
        let conversation = self.conversation;
        let head = view.end();
        let (ranges, first, last) = match &self.fetch {
            FetchUp::Fetch(fetch) => {
                let anchor = read::seq_at(store, partition, conversation, fetch.anchor, fetch.at)?;
                let (first, last) = range(fetch, anchor, head);
                (VecDeque::from([(before(first), last)]), first, last)
            }
            FetchUp::FetchRelated(fetch) => {
                let seqs = related(store, partition, view, fetch)?;
                let runs = seqs.chunk_by(|one, next| one.next() == *next);
                let last = match seqs.last() {
                    Some(last) if seqs.len() == fetch.limit as usize => *last,
                    _ => head,
                };
                (runs.map(|run| (before(run[0]), run[run.len() - 1])).collect(), fetch.after.next(), last)
            }
        };
        let (first, last) = if first > last { (Seq(0), Seq(0)) } else { (first, last) };
        Ok(PagePlan { ranges, end: Page { conversation, first, last, head } })
    }
}

/// Returns the seqs of the events that belong to some messages.
fn related(
    store: &impl StateRead,
    partition: PartitionId,
    view: &View,
    fetch: &FetchRelated,
) -> Result<Vec<Seq>, ReadError> {
    let &FetchRelated { conversation, first, last, after, limit, .. } = fetch;
    // Only visible ranges are searched, so that the end of the page reveals no other events.
    let mut seqs = Vec::new();
    for (from, to) in read::visible(&view.member, view.end()).into_iter().filter(|(_, to)| *to > after) {
        let within = (after.max(before(from)), to);
        let most = limit as usize - seqs.len();
        seqs.extend(read::related(store, (partition, conversation), (first, last), within, most)?);
    }
    Ok(seqs)
}

/// Returns the first and the last seq of the page. It is empty if the first is greater.
fn range(fetch: &Fetch, anchor: Seq, head: Seq) -> (Seq, Seq) {
    let limit = u64::from(fetch.limit);
    if fetch.backward {
        let last = Seq(anchor.0.saturating_sub(1)).min(head);
        (Seq((last.0 + 1).saturating_sub(limit).max(1)), last)
    } else {
        let first = Seq(anchor.0.max(1));
        (first, Seq(first.0.saturating_add(limit - 1)).min(head))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pages(backward: bool, anchor: u64, limit: u32, head: u64) -> Option<(u64, u64)> {
        let fetch = Fetch {
            conversation: ConversationId([1; 16]),
            anchor: Anchor::Seq,
            at: anchor,
            backward,
            limit,
            seen: Seq(0),
        };
        let (first, last) = range(&fetch, Seq(anchor), Seq(head));
        (first <= last).then_some((first.0, last.0))
    }

    #[test]
    fn a_page_begins_with_its_anchor_or_ends_just_before_it() {
        assert_eq!(pages(false, 3, 4, 10), Some((3, 6)));
        assert_eq!(pages(false, 9, 4, 10), Some((9, 10)));
        assert_eq!(pages(false, 11, 4, 10), None);
        assert_eq!(pages(true, 3, 4, 10), Some((1, 2)));
        assert_eq!(pages(true, 11, 4, 10), Some((7, 10)));
        assert_eq!(pages(true, 1, 4, 10), None);
        assert_eq!(pages(true, 8, 4, 5), Some((2, 5)), "the log ends before the anchor");
    }
}
