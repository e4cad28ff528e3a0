//! Serves conversation streams, fetch streams and inboxes.

use rove_client_core::client::StreamId;
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::{MemberRow, View, read};
use rove_core::fanout::Held;
use rove_core::inbox::entries;
use rove_protocol::frame::put_frame;
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{
    Body as _, Closed, Confirmed, ConversationUp, Fence, Fetch, FetchUp, InboxSynced, Message as _, Open, Opened, Page,
    Post, Posted, Refused, Unavailable,
};
use rove_protocol::registry::{ErrorCode, FrameType, StreamMode, UnavailableReason};

use super::{Call, Session};
use crate::encrypted::cluster::{PARTITIONS, partition_of};
use crate::encrypted::world::World;
use crate::encrypted::{Broken, Bug, Case, Checked};
use crate::wire::SessionId;

/// An open conversation stream.
#[derive(Debug, Clone, Copy)]
pub(super) struct Subscription {
    id: ConversationId,
    writer: WriterId,
    /// The last seq that was sent.
    cursor: Seq,
    fence: u64,
    raises_fence: bool,
}

impl World {
    /// Returns what an account may see of a log, in which the client knows events up to `seen`.
    fn view_at(&self, call: Call, id: ConversationId, seen: Seq) -> Checked<Result<View, ErrorCode>> {
        Ok(match self.cluster.view(id, call.actor.account)? {
            Some(view) if view.row.head >= seen => Ok(view),
            Some(_) => Err(ErrorCode::LogReplaced),
            None => Err(ErrorCode::NotFound),
        })
    }

    fn close(&mut self, call: Call, code: ErrorCode, last_seq: Seq) {
        self.note(format_args!("d{} gets Closed: {code:?}", call.device));
        self.send(call.session, call.stream, Closed { code, last_seq }.to_frame());
    }

    fn subscription(&mut self, session: SessionId, stream: StreamId) -> Option<&mut Subscription> {
        self.edge.sessions.get_mut(&session)?.subscriptions.get_mut(&stream)
    }

    pub(super) fn conversation_frame(&mut self, call: Call, frame: ConversationUp) -> Checked {
        if let ConversationUp::Open(open) = &frame {
            return self.open(call, open);
        }
        let Some(stream) = self.subscription(call.session, call.stream) else { return Ok(()) };
        match frame {
            ConversationUp::Fence(fence) => {
                (stream.fence, stream.raises_fence) = (fence.number, stream.raises_fence || fence.raise);
                Ok(())
            }
            ConversationUp::Confirm(_) => {
                let before = *stream;
                stream.raises_fence = false;
                self.confirm(call, before)
            }
            ConversationUp::Post(post) => {
                let stream = *stream;
                self.post_arrived(call, stream, &post)
            }
            ConversationUp::Open(_) | ConversationUp::Mark(_) => Ok(()),
        }
    }

    fn open(&mut self, call: Call, open: &Open) -> Checked {
        let (id, writer, store) = (open.conversation, open.writer, &self.cluster.store);
        let mut view = self.view_at(call, id, open.seen.max(open.after))?;
        if let Some(known) = open.known() {
            let event = read::event(store, partition_of(id), id, known.seq)?.map(|event| event.decode()).transpose()?;
            let has_it = event.is_some_and(|event| event.message_id == known.message_id);
            view = view.and_then(|view| if has_it { Ok(view) } else { Err(ErrorCode::LogReplaced) });
        }
        let view = match view {
            Ok(view) => view,
            Err(code) => {
                self.close(call, code, open.after);
                return Ok(());
            }
        };
        let opened = Opened {
            head: view.end().max(open.after),
            last_post_no: read::last_post_no(store, partition_of(id), id, writer)?,
            mode: if view.row.is_encrypted() { StreamMode::Encrypted } else { StreamMode::Live },
            epoch: 1,
            role: view.member.role,
            read: view.read_position(),
            member_count: view.row.member_count,
        };
        let fence = open.fence().unwrap_or(u64::MAX);
        if let Some(session) = self.edge.sessions.get_mut(&call.session) {
            let stream = Subscription { id, writer, cursor: open.after, fence, raises_fence: false };
            session.subscriptions.insert(call.stream, stream);
        }
        self.note(format_args!("d{} opens {} after {}", call.device, self.ledger.name(id), open.after));
        self.send(call.session, call.stream, opened.to_frame());
        self.feed(call.session, call.stream)
    }

    fn confirm(&mut self, call: Call, stream: Subscription) -> Checked {
        let (id, account) = (stream.id, call.actor.account);
        if stream.raises_fence {
            self.apply(partition_of(id), &ConversationCommand::RaiseFence { conversation: id, account })?;
        }
        let Some(view) = self.cluster.view(id, account)? else { return Ok(()) };
        let (number, mut frames) = (view.member.fence(), Vec::new());
        if number != stream.fence {
            Fence { number, raise: false }.put_frame(&mut frames);
        }
        let last_post_no = read::last_post_no(&self.cluster.store, partition_of(id), id, stream.writer)?;
        Confirmed { head: view.end().max(stream.cursor), last_post_no }.put_frame(&mut frames);
        self.send(call.session, call.stream, frames);
        Ok(())
    }

    fn post_arrived(&mut self, call: Call, stream: Subscription, post: &Post) -> Checked {
        let (Subscription { id, writer, fence, .. }, post_no, actor) = (stream, post.post_no, call.actor);
        let refused =
            |code| Refused { post_no, code, consumed: false, expected: post_no, retry_after_ms: 0 }.to_frame();
        let is_full = |view: View| view.row.asker() == Some(actor.account) && view.row.head.0 > limits::REQUEST_EVENTS;
        if self.options.bug == Some(Bug::CommitsUseRequest)
            && self.cluster.view(id, actor.account)?.is_some_and(is_full)
        {
            self.send(call.session, call.stream, refused(ErrorCode::Forbidden));
            return Ok(());
        }
        let post = post.encode_body().into();
        let command = ConversationCommand::FencedPost { conversation: id, actor, writer, post, fence };
        let frames = match self.apply(partition_of(id), &command)? {
            ConversationOutcome::Posted(done) => {
                Posted { post_no, seq: done.seq, message_id: done.message_id, time_ms: done.time_ms }.to_frame()
            }
            ConversationOutcome::Refused(outcome) => {
                let (code, consumed, expected) = (outcome.code, outcome.consumed, outcome.expected);
                self.note(format_args!("d{} post {post_no} in {}: {code:?}", call.device, self.ledger.name(id)));
                if code == ErrorCode::WrongEpoch {
                    self.count(Case::StalePost);
                }
                Refused { post_no, code, consumed, expected, retry_after_ms: 0 }.to_frame()
            }
            ConversationOutcome::Fenced(number) => {
                [Fence { number, raise: false }.to_frame(), refused(ErrorCode::Unavailable)].concat()
            }
            other => return Err(Broken("sound", format!("a post has the outcome {other:?}"))),
        };
        // A node may send the event before the answer.
        let is_answer_late = self.rng.chance(200);
        if is_answer_late {
            self.publish()?;
        }
        self.send(call.session, call.stream, frames);
        if is_answer_late { Ok(()) } else { self.publish() }
    }

    /// Encodes the seqs after `after` up to `last`, each as an event or as unavailable.
    fn frames(&self, id: ConversationId, member: &MemberRow, mut after: Seq, last: Seq) -> Checked<Vec<u8>> {
        let mut frames = Vec::new();
        for (first, end) in read::visible(member, last).into_iter().chain([(last.next(), last)]) {
            let from = after.next();
            if from < first {
                let reason =
                    if member.was_present(from) { UnavailableReason::Hidden } else { UnavailableReason::NotMember };
                Unavailable { from, to: Seq(first.0 - 1), reason }.put_frame(&mut frames);
            }
            if from.max(first) <= end {
                for event in read::events(&self.cluster.store, partition_of(id), id, from.max(first), end, usize::MAX)?
                {
                    put_frame(FrameType::Event, &event.body, &mut frames);
                }
            }
            after = after.max(end);
        }
        Ok(frames)
    }

    /// Sends the events after the cursor. Closes the stream of an account that has left.
    pub(super) fn feed(&mut self, session: SessionId, stream: StreamId) -> Checked {
        let Some(Session { actor, subscriptions, .. }) = self.edge.sessions.get_mut(&session) else { return Ok(()) };
        let Some(subscription) = subscriptions.get_mut(&stream) else { return Ok(()) };
        let Some(view) = self.cluster.view(subscription.id, actor.account)? else { return Ok(()) };
        let (id, after, last_seq) = (subscription.id, subscription.cursor, subscription.cursor.max(view.end()));
        subscription.cursor = last_seq;
        if view.member.left.is_some() {
            subscriptions.remove(&stream);
        }
        let mut frames = self.frames(id, &view.member, after, view.end())?;
        if view.member.left.is_some() {
            Closed { code: ErrorCode::Forbidden, last_seq }.put_frame(&mut frames);
        }
        self.send(session, stream, frames);
        Ok(())
    }

    pub(super) fn fetch(&mut self, call: Call, fetch: &FetchUp) -> Checked {
        let FetchUp::Fetch(Fetch { conversation: id, anchor, at, backward, limit, seen }) = *fetch else {
            // A client needs them only to edit a message outside of its range.
            self.close(call, ErrorCode::Unsupported, Seq(0));
            return Ok(());
        };
        let view = match self.view_at(call, id, seen)? {
            Ok(view) => view,
            Err(code) => {
                self.close(call, code, Seq(0));
                return Ok(());
            }
        };
        let (head, limit) = (view.end(), u64::from(limit));
        let anchor = read::seq_at(&self.cluster.store, partition_of(id), id, anchor, at)?.0;
        let last = head.0.min(if backward { anchor - 1 } else { anchor + limit - 1 });
        let first = if backward { (last + 1).saturating_sub(limit).max(1) } else { anchor };
        let mut frames = self.frames(id, &view.member, Seq(first - 1), Seq(last))?;
        let (first, last) = if first > last { (Seq(0), Seq(0)) } else { (Seq(first), Seq(last)) };
        Page { conversation: id, first, last, head }.put_frame(&mut frames);
        self.send(call.session, call.stream, frames);
        Ok(())
    }

    /// Sends the entries of the conversations that have changed after the cursors of an inbox.
    pub(in crate::encrypted) fn send_inbox(&mut self, session: SessionId) -> Checked {
        let Some(Session { actor, inbox: Some(inbox), subscriptions, .. }) = self.edge.sessions.get_mut(&session)
        else {
            return Ok(());
        };
        let (store, mut wanted, mut frames) = (&self.cluster.store, Vec::new(), Vec::new());
        for partition in PARTITIONS {
            let cursor = inbox.cursors.get(&partition).copied().unwrap_or_default();
            for id in read::memberships_after(store, partition, actor.account, None, usize::MAX)? {
                let Some(view) = self.cluster.view(id, actor.account)? else { continue };
                if view.newest(store, partition, id)? > cursor {
                    let is_open = subscriptions.values().any(|stream| stream.id == id);
                    wanted.push(((partition, id), if is_open { Held::Live } else { Held::Closed }));
                }
            }
        }
        for entry in entries(store, actor.account, &wanted, &[])? {
            inbox.cursors.insert(entry.line.partition, entry.id);
            entry.line.put_frame(&mut frames);
        }
        if !std::mem::replace(&mut inbox.is_synced, true) || !frames.is_empty() {
            InboxSynced { version: 0 }.put_frame(&mut frames);
        }
        inbox.is_due = false;
        let stream = inbox.stream;
        self.send(session, stream, frames);
        Ok(())
    }
}
