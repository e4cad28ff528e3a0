//! The sessions of the devices: their inboxes, conversation streams and pages.

use std::collections::BTreeMap;

use rove_client_core::client::StreamId;
use rove_core::command::Actor;
use rove_protocol::frame::{RawFrame, datagram_frames};
use rove_protocol::ids::{self, AccountId, ConversationId, MessageId, NodeId, PartitionId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    AccountRef, Body, Closed, Confirmed, ControlUp, ConversationUp, DatagramUp, FetchUp, HeartbeatAck, InboxLine,
    InboxSynced, JournalHead, KnownEvent, Limits, LineDetails, Message as _, Open, Opened, Page, ProfilesChanged,
    Refused, Response, Welcome,
};
use rove_protocol::registry::{Anchor, ConversationKind, ErrorCode, MINOR, Role, Setting, StreamMode, StreamType};
use rove_protocol::wire::List;

use super::Server;
use super::log::Log;
use super::people::ACCOUNTS;
use crate::dishonest::{Checked, DAY_MS, Fault, STRANGER};
use crate::wire::{SessionId, ToClient, ToNode};

pub(super) struct Session {
    actor: Actor,
    control: Option<StreamId>,
    inbox: Option<StreamId>,
    /// The last inbox entry of each conversation. `None` before the first `InboxSynced`.
    lines: Option<Vec<InboxLine>>,
    /// The conversation streams. `after` is the cursor.
    streams: BTreeMap<StreamId, Open>,
}

/// Returns the kind of a conversation and the peer of an account, as the server names them.
pub(super) fn label(log: &Log, me: AccountId) -> (ConversationKind, AccountId) {
    if log.is_group != log.mislabels.contains(&Fault::WrongKind) {
        return (ConversationKind::Group, AccountId(0));
    }
    let peer = log.members.iter().copied().find(|peer| *peer != me && !log.mislabels.contains(&Fault::WrongPeer));
    (ConversationKind::Direct, peer.unwrap_or(STRANGER))
}

fn line(id: ConversationId, log: &Log, actor: Actor) -> Option<InboxLine> {
    if !log.members.contains(&actor.account) {
        return None;
    }
    let last = log.entries.last()?;
    let (kind, peer) = label(log, actor.account);
    let mut settings = log.settings.clone();
    if !log.is_called_encrypted() {
        settings.set(Setting::Encrypted.to_default());
    }
    if log.mislabels.contains(&Fault::DeniedTimer) {
        settings.set(Setting::Keep.to_default());
    }
    let unannounced = log.journal.iter().rfind(|entry| entry.is_false).map_or(MessageId(0), |entry| entry.id);
    let journal = log.journal.last().map(|newest| JournalHead::new(newest.id, unannounced));
    let is_deleted = log.is_deleted || log.mislabels.contains(&Fault::FalseDeletion);
    let extensions =
        LineDetails { settings: Some(settings), journal, is_deleted, ..LineDetails::default() }.extensions();
    let event = last.event_for(actor.device).ok().map(Body::encode_body);
    Some(InboxLine {
        conversation: id,
        partition: PartitionId(1),
        kind,
        role: if is_deleted { Role::None } else { Role::Owner },
        title: String::new(),
        peer,
        head: log.head(),
        last_message_id: last.event.message_id,
        read: Seq(0),
        event: event.filter(|event| event.len() <= limits::INLINE_EVENT).map(Into::into),
        extensions,
    })
}

impl Server {
    pub(in crate::dishonest) fn connect(&mut self, id: SessionId, actor: Actor) {
        // A new device lacks the same events as the account's first one, which has its number.
        for entry in self.logs.values_mut().flat_map(|log| &mut log.entries) {
            if entry.outsiders.contains(&ids::DeviceId(actor.account.0)) {
                entry.outsiders.insert(actor.device);
            }
        }
        self.sessions.insert(id, Session { actor, control: None, inbox: None, lines: None, streams: BTreeMap::new() });
    }

    pub(in crate::dishonest) fn hang_up(&mut self, id: SessionId) {
        self.sessions.remove(&id);
    }

    pub(in crate::dishonest) fn receive(&mut self, id: SessionId, message: ToNode) -> Checked {
        let Some(mut session) = self.sessions.remove(&id) else { return Ok(()) };
        match message {
            ToNode::Frames(sent) if sent.kind == StreamType::Inbox => {
                (session.inbox, session.lines) = (Some(sent.stream), None);
            }
            ToNode::Frames(sent) => {
                for frame in sent.frames {
                    let answer = match sent.kind {
                        StreamType::Control => {
                            session.control = Some(sent.stream);
                            self.control(id, sent.actor, frame)?
                        }
                        StreamType::Fetch => FetchUp::decode(frame)?.map(|fetch| self.page(sent.actor, &fetch)),
                        _ => ConversationUp::decode(frame)?.and_then(|up| self.converse(&mut session, sent.stream, up)),
                    };
                    self.out.extend(answer.map(|frames| (id, ToClient::Frames(sent.stream, frames.into()))));
                }
            }
            ToNode::End(stream) => _ = session.streams.remove(&stream),
            ToNode::Datagram(bytes) => {
                for frame in datagram_frames(bytes)? {
                    if let Some(DatagramUp::Heartbeat(beat)) = DatagramUp::decode(frame)? {
                        let ack = HeartbeatAck { number: beat.number, inbox_version: 0, presence_version: 0 };
                        self.out.push((id, ToClient::Datagram(ack.to_frame().into())));
                    }
                }
            }
            ToNode::ReadHead(..) => {}
        }
        self.sessions.insert(id, session);
        Ok(())
    }

    /// Sends the events and the inbox entries that the sessions lack.
    pub(in crate::dishonest) fn publish(&mut self) {
        for (id, Session { actor, inbox, lines, streams, .. }) in &mut self.sessions {
            for (stream, open) in streams {
                for entry in self.logs[&open.conversation].after(open.after) {
                    self.out.push((*id, ToClient::Frames(*stream, entry.frame(actor.device, &mut self.fired).into())));
                    open.after = entry.event.seq;
                }
            }
            let new: Vec<_> = self.logs.iter().filter_map(|(id, log)| line(*id, log, *actor)).collect();
            if lines.as_ref() == Some(&new) {
                continue;
            }
            let Some(stream) = *inbox else { continue };
            let mut frames = Vec::new();
            for line in new.iter().filter(|line| lines.as_ref().is_none_or(|old| !old.contains(line))) {
                line.put_frame(&mut frames);
                self.logs[&line.conversation].mislabels.iter().for_each(|lie| self.fired.count(*lie));
            }
            InboxSynced { version: 0 }.put_frame(&mut frames);
            self.out.push((*id, ToClient::Frames(stream, frames.into())));
            *lines = Some(new);
        }
    }

    pub(super) fn announce_names(&mut self) {
        let changed =
            ProfilesChanged { accounts: ACCOUNTS.into_iter().map(|account| AccountRef { account }).collect() };
        for (id, session) in &self.sessions {
            self.out.extend(session.control.map(|stream| (*id, ToClient::Frames(stream, changed.to_frame().into()))));
        }
    }

    fn control(&mut self, session: SessionId, actor: Actor, frame: RawFrame) -> Checked<Option<Vec<u8>>> {
        Ok(match ControlUp::decode(frame)? {
            Some(ControlUp::Hello(_)) => {
                if self.time_ms() + DAY_MS < self.now_ms {
                    self.fired.count(Fault::StoppedClock);
                }
                let welcome = Welcome {
                    session: ids::SessionId(session),
                    account: actor.account,
                    node: NodeId(1),
                    minor: MINOR,
                    server_time_ms: self.time_ms(),
                    heartbeat_ms: 20_000,
                    limits: Limits::default(),
                    alternatives: List::default(),
                };
                Some(welcome.to_frame_with(self.restore))
            }
            Some(ControlUp::Request(request)) => {
                let reply = self.request(actor, request.method, request.body)?;
                let code = reply.as_ref().err().copied().unwrap_or(ErrorCode::None);
                self.notes.push(format!("d{} asks {:?}: {code:?}", actor.device, request.method));
                let body = reply.unwrap_or_default().into();
                Some(Response { id: request.id, code, retry_after_ms: 0, body }.to_frame())
            }
            _ => None,
        })
    }

    fn converse(&mut self, session: &mut Session, stream: StreamId, frame: ConversationUp) -> Option<Vec<u8>> {
        if let ConversationUp::Open(open) = frame {
            let log = self.log(open.conversation);
            // An unavailable seq contradicts no event.
            let has = |known: KnownEvent| {
                let entry = log.entries.iter().find(|entry| entry.event.seq == known.seq);
                entry.is_some_and(|entry| {
                    entry.event.message_id == known.message_id || entry.event_for(session.actor.device).is_err()
                })
            };
            if open.after.max(open.seen) > log.head() || !open.known().is_none_or(has) {
                return Some(Closed { code: ErrorCode::LogReplaced, last_seq: open.after }.to_frame());
            }
            let opened = Opened {
                head: log.head(),
                last_post_no: log.last_post_no(open.writer),
                mode: if log.is_called_encrypted() { StreamMode::Encrypted } else { StreamMode::Live },
                epoch: 1,
                role: Role::Owner,
                read: Seq(0),
                member_count: u32::try_from(log.members.len()).ok()?,
            };
            session.streams.insert(stream, open);
            return Some(opened.to_frame());
        }
        let Open { conversation: id, writer, .. } = *session.streams.get(&stream)?;
        let head = self.log(id).head();
        let last_post_no = self.log(id).last_post_no(writer);
        match frame {
            ConversationUp::Confirm(_) => Some(Confirmed { head, last_post_no }.to_frame()),
            ConversationUp::Post(post) => {
                let post_no = post.post_no;
                if self.log(id).is_deleted {
                    let expected = post_no.next();
                    self.log(id).outcomes.entry(writer).or_default().push(None);
                    let code = ErrorCode::NotFound;
                    return Some(Refused { post_no, code, consumed: true, expected, retry_after_ms: 0 }.to_frame());
                }
                if post_no == last_post_no.next() {
                    let outcome = self.decide(id, session.actor, writer, post);
                    self.log(id).outcomes.entry(writer).or_default().push(outcome);
                }
                let expected = self.log(id).last_post_no(writer).next();
                let refused = |code, consumed| Refused { post_no, code, consumed, expected, retry_after_ms: 0 };
                Some(match self.log(id).outcomes.entry(writer).or_default().get(usize::try_from(post_no.0 - 1).ok()?) {
                    Some(Some(posted)) => posted.to_frame(),
                    Some(None) => refused(ErrorCode::WrongEpoch, true).to_frame(),
                    None => refused(ErrorCode::Gap, false).to_frame(),
                })
            }
            _ => None,
        }
    }

    fn page(&mut self, actor: Actor, fetch: &FetchUp) -> Vec<u8> {
        let (conversation, after, last) = match fetch {
            FetchUp::FetchRelated(related) => (related.conversation, related.after.0, u64::MAX),
            FetchUp::Fetch(fetch) => {
                let head = self.log(fetch.conversation).head().0;
                let before = if fetch.anchor == Anchor::Seq { fetch.at.saturating_sub(1).min(head) } else { head };
                if fetch.backward {
                    (fetch.conversation, before.saturating_sub(fetch.limit.into()), before)
                } else {
                    (fetch.conversation, before, before + u64::from(fetch.limit))
                }
            }
        };
        let log = &self.logs[&conversation];
        let mut frames = Vec::new();
        let mut page = Page { conversation, first: Seq(0), last: Seq(0), head: log.head() };
        for entry in log.after(Seq(after)).iter().take_while(|entry| entry.event.seq.0 <= last) {
            (page.first, page.last) = (Seq(after + 1), entry.event.seq);
            let target = entry.event_for(actor.device).map_or(Seq(0), |event| event.refers_to);
            if !matches!(fetch, FetchUp::FetchRelated(of) if target == Seq(0) || target < of.first || target > of.last)
            {
                frames.extend(entry.frame(actor.device, &mut self.fired));
            }
        }
        page.put_frame(&mut frames);
        frames
    }
}
