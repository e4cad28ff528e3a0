//! Looks at the frames that enter and leave a node: for the ledger, faults and planted bugs.

use rove_core::command::Actor;
use rove_core::conversation::{View, read};
use rove_core::directory::DirectoryRead as _;
use rove_protocol::frame::{RawFrame, datagram_frames};
use rove_protocol::ids::Seq;
use rove_protocol::limits;
use rove_protocol::message::{
    Body, ChangeMembers, ClaimKeys, Closed, CommitPart, FetchCommit, Message as _, Post, PutKeys, Refused, Request,
    Response,
};
use rove_protocol::registry::{ErrorCode, FrameType, Method, Role, StreamType};

use super::truth::partition_of;
use super::world::World;
use super::{Bug, Case, Checked, Fault};
use crate::node::NodeEvent;
use crate::wire::{Frames, SessionId, ToClient, ToNode};

impl World {
    /// Passes frames on to their node, unless a fault or a bug takes them.
    pub(super) fn intercept(&mut self, id: SessionId, mut sent: Frames) -> Checked {
        let frames = std::mem::take(&mut sent.frames);
        if !self.truth.directory.admits(sent.actor.device)? {
            let closed = Closed { code: ErrorCode::Revoked, last_seq: Seq(0) }.to_frame().into();
            let is_control = sent.kind == StreamType::Control;
            return if is_control { self.send_down(id, ToClient::Frames(sent.stream, closed)) } else { Ok(()) };
        }
        for frame in frames {
            if frame.frame_type == FrameType::Request {
                self.pass_on(id, Frames { frames: std::mem::take(&mut sent.frames), ..sent })?;
                self.request(id, sent.clone(), Request::decode_body(frame.body)?)?;
            } else if let Some(refused) = self.planted_refusal(sent.actor, &frame)?
                && self.network.sessions[&id].opened.contains(&sent.stream)
            {
                self.send_down(id, ToClient::Frames(sent.stream, refused.to_frame().into()))?;
            } else {
                sent.frames.push(frame);
            }
        }
        self.pass_on(id, sent)
    }

    fn pass_on(&mut self, id: SessionId, sent: Frames) -> Checked {
        if sent.frames.is_empty() { Ok(()) } else { self.tell_node(id, NodeEvent::Client(id, ToNode::Frames(sent))) }
    }

    fn request(&mut self, id: SessionId, mut sent: Frames, mut request: Request) -> Checked {
        let device = self.network.sessions[&id].device;
        let method = request.method;
        let body = request.body.clone();
        if ![Method::MarkDelivered, Method::Watch, Method::GetProfiles].contains(&method) {
            self.note(format_args!("d{device} asks {method:?}"));
        }
        let mut may_be_late = false;
        match method {
            Method::PutKeys => {
                self.ledger.last_resorts.insert(PutKeys::decode_body(body)?.last_resort);
                self.may_slow_gates()?;
                may_be_late = true;
            }
            Method::Commit => {
                may_be_late = CommitPart::decode_body(body).map(|part| part.bytes.len() == part.size as usize)?;
            }
            Method::CreateDirect => sent.adds_strangers = self.strikes(Fault::Request, 600),
            Method::ChangeMembers => {
                let adds = ChangeMembers::decode_body(body)?.changes.iter().any(|change| change.role != Role::None);
                sent.adds_strangers = adds && self.strikes(Fault::Request, 200);
            }
            Method::FindWelcome => self.count(Case::FoundWelcome),
            Method::FetchCommit => {
                request.body = self.fetch_commit(sent.actor, Body::decode_body(body)?)?.encode_body().into();
            }
            _ => {}
        }
        sent.frames = datagram_frames(request.to_frame().into())?;
        self.network.sessions.entry(id).and_modify(|session| _ = session.requests.insert(request.id, request));
        if !(may_be_late && self.strikes(Fault::LateRequest, 100)) {
            return self.pass_on(id, sent);
        }
        self.network.held.push((id, sent));
        // Otherwise the device repeats its request at once.
        if self.rng.chance(500) { self.kill(device) } else { self.cut(device, ErrorCode::Timeout) }
    }

    pub(super) fn propose_held(&mut self) -> Checked {
        for (id, sent) in std::mem::take(&mut self.network.held) {
            let device = self.network.sessions[&id].device;
            self.note(format_args!("a late request of d{device} is proposed"));
            self.pass_on(id, sent)?;
        }
        Ok(())
    }

    /// Counts a request for a commit that a block hides. A planted bug skips such commits.
    fn fetch_commit(&self, actor: Actor, mut fetch: FetchCommit) -> Checked<FetchCommit> {
        let id = fetch.conversation;
        let seq =
            read::fetch_commit(&self.truth.store, partition_of(id), actor, &fetch)?.map_or(Seq(0), |found| found.seq);
        if seq > Seq(0) && self.truth.view(id, actor.account)?.is_some_and(|view| !view.member.may_see(seq)) {
            self.count(Case::HiddenCommit);
            if self.options.bug == Some(Bug::HiddenCommits) {
                fetch.after = seq;
                return self.fetch_commit(actor, fetch);
            }
        }
        Ok(fetch)
    }

    /// Returns the refusal of a post by a planted bug.
    fn planted_refusal(&self, actor: Actor, frame: &RawFrame) -> Checked<Option<Refused>> {
        if self.options.bug != Some(Bug::CommitsUseRequest) || frame.frame_type != FrameType::Post {
            return Ok(None);
        }
        let Post { post_no, extensions, .. } = Body::decode_body(frame.body.clone())?;
        let Some(post) = extensions.tag().and_then(|tag| self.ledger.posts.get(&tag)) else { return Ok(None) };
        let is_full = |view: &View| view.row.asker() == Some(actor.account) && view.row.head.0 > limits::REQUEST_EVENTS;
        let refused =
            Refused { post_no, code: ErrorCode::Forbidden, consumed: false, expected: post_no, retry_after_ms: 0 };
        Ok(self.truth.view(post.conversation, actor.account)?.filter(is_full).map(|_| refused))
    }

    /// Tells the ledger and the notes what a node sends.
    pub(super) fn observe(&mut self, id: SessionId, message: &ToClient) -> Checked {
        let ToClient::Frames(stream, bytes) = message else { return Ok(()) };
        let device = self.network.sessions[&id].device;
        for RawFrame { frame_type, body } in datagram_frames(bytes.clone())? {
            match frame_type {
                FrameType::Response => self.responded(id, device, Response::decode_body(body)?)?,
                FrameType::Opened => _ = self.network.sessions.get_mut(&id).map(|one| one.opened.insert(*stream)),
                FrameType::Closed => self.note(format_args!("d{device} gets {:?}", Closed::decode_body(body)?)),
                FrameType::Refused => {
                    let Refused { post_no, code, .. } = Body::decode_body(body)?;
                    self.note(format_args!("d{device} post {post_no}: {code:?}"));
                    if code == ErrorCode::WrongEpoch {
                        self.count(Case::StalePost);
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn responded(&mut self, id: SessionId, device: usize, response: Response) -> Checked {
        let request = self.network.sessions.get_mut(&id).and_then(|session| session.requests.remove(&response.id));
        let Some(Request { method, body, .. }) = request else { return Ok(()) };
        match (method, response.code) {
            (Method::PutKeys, ErrorCode::None) => self.registered(device)?,
            (Method::ClaimKeys, ErrorCode::None) => {
                self.ledger.claimed(ClaimKeys::decode_body(body)?.conversation, &Body::decode_body(response.body)?);
            }
            (_, ErrorCode::None) => {}
            (_, code) => self.note(format_args!("d{device} gets {code:?} for {method:?}")),
        }
        Ok(())
    }
}
