//! Connects uploads with the outbox, and tells the shell when a file may go.
//!
//! A sealed file lives as long as a row of the stored outbox names it. The shell is told after the
//! write that removes the last such row, so a crash never leaves a post without its file.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{ConversationId, Seq};

use super::Feature;
use crate::client::conversations::base::Base;
use crate::client::conversations::table::Changed;
use crate::client::io::{ConversationsEvent, Io, LinkEvent, Output};
use crate::client::{Action, Answer, CallId, ConnectionId, TraceEvent};
use crate::connection::nodes::Nodes;
use crate::error::{Error, Outage};
use crate::files::upload::{self, ALMOST_DONE, Owner, Step, Uploads};
use crate::files::{FileAction, TransferAnswer, TransferFailure, TransferId};
use crate::messages::erasure::Erasure;
use crate::messages::timeline::ItemId;
use crate::outbox::{self, Item, LocalId, Outcome};
use crate::small;
use crate::storage::store::{Change, Loaded};

/// The shortest time between two reports of progress: a bar looks smooth with 4 steps a second.
const PROGRESS_MS: u64 = 250;
/// The pause between two measurements of the chat's round trip while a piece is on its way. It is
/// at least a quarter of that round trip, or heartbeats would fill a slow link.
const MEASURE_MS: u64 = 200;
/// How long after the last byte of a piece the client measures. The shell has written it by then.
const BEHIND_MS: u64 = 5;
/// The shortest time between two such measurements. A server takes ten datagrams a second.
const BEHIND_EVERY_MS: u64 = 125;
/// Timeout of [`Command::Upload`](crate::client::Command::Upload) without progress. The first
/// piece takes 20 s on a very slow link.
const UPLOAD_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(crate) struct Files {
    uploads: Uploads,
    /// The stored posts that have sealed files.
    sealed: BTreeMap<LocalId, Sealed>,
    /// The posts whose files are being uploaded, or are stored and wait for an earlier post.
    posts: BTreeMap<LocalId, Post>,
    /// The deadlines of commands that upload a file, and the confirmed bytes when each was set.
    calls: BTreeMap<CallId, (u64, u64)>,
    /// Conversations whose waiting posts may have changed.
    changed: BTreeSet<ConversationId>,
    /// The session whose node gets the requests.
    session: Option<ConnectionId>,
    report_at_ms: u64,
    measure_at_ms: u64,
    /// The earliest time for the next measurement behind a piece.
    behind_at_ms: u64,
}

#[derive(Debug)]
struct Sealed {
    conversation: ConversationId,
    files: Vec<FileRef>,
    /// True while the server cannot have a part of the files.
    is_new: bool,
    /// Present if the post is in the log.
    seq: Option<Seq>,
}

#[derive(Debug)]
struct Post {
    conversation: ConversationId,
    item: ItemId,
    /// The bytes of all files.
    total: u64,
    is_stored: bool,
}

fn measure_ms(io: &Io) -> u64 {
    MEASURE_MS.max(io.link_delay().round_trip_ms() / 4)
}

impl Files {
    pub(crate) fn new(loaded: &Loaded) -> Self {
        let mut files = Self::default();
        for row in &loaded.outbox {
            files.keep(row.conversation, &row.item, false);
        }
        files
    }

    /// Notes the sealed files of a post that is in the store.
    fn keep(&mut self, conversation: ConversationId, item: &Item, is_new: bool) {
        if item.draft.needs_upload() && item.draft.source().is_none() && !self.sealed.contains_key(&item.local) {
            let files = item.draft.files();
            let is_new = is_new && !files.iter().any(|file| self.is_needed(file));
            self.sealed.insert(item.local, Sealed { conversation, files, is_new, seq: None });
        }
    }

    fn is_needed(&self, file: &FileRef) -> bool {
        self.sealed.values().any(|sealed| sealed.files.contains(file))
    }

    fn outbox_changed(&mut self, id: ConversationId, resolved: &[(LocalId, Outcome)]) {
        self.changed.insert(id);
        for (local, outcome) in resolved {
            if let (Some(sealed), Outcome::Posted { seq, .. }) = (self.sealed.get_mut(local), outcome) {
                sealed.seq = Some(*seq);
            }
        }
    }

    pub(crate) fn sealed_files(&self) -> BTreeSet<FileHash> {
        small::tree(self.sealed.values().flat_map(|sealed| &sealed.files).map(|file| file.sha256))
    }

    pub(crate) fn outage(&self) -> Option<&Outage> {
        self.uploads.outage()
    }

    pub(crate) fn upload(&mut self, io: &Io, call: CallId, id: ConversationId, file: FileRef) {
        self.calls.insert(call, (io.now_ms() + UPLOAD_MS, 0));
        self.uploads.add(Owner::Call(call), id, file, Step::Send);
    }

    /// Handles a change that is in the store now.
    pub(crate) fn stored(&mut self, io: &mut Io, change: &Change) {
        let (conversation, seq) = match *change {
            Change::Outbox { conversation, change: outbox::Change::Put(ref item) } => {
                self.changed.insert(conversation);
                return self.keep(conversation, item, true);
            }
            Change::Outbox { change: outbox::Change::Cancel(local) | outbox::Change::Remove(local), .. } => {
                return self.release_files(io, local);
            }
            Change::Erase { conversation, erasure: Erasure::Deleted(seq) } => (conversation, Some(seq)),
            Change::Erase { conversation, erasure: Erasure::Author(_) | Erasure::Purged { .. } }
            | Change::Forget(conversation) => (conversation, None),
            _ => return,
        };
        io.act(Action::File(FileAction::Evict { conversation, seq }));
    }

    fn release_files(&mut self, io: &mut Io, local: LocalId) {
        let Some(Sealed { conversation, files, is_new, seq }) = self.sealed.remove(&local) else { return };
        for file in files {
            if self.is_needed(&file) {
                continue;
            }
            let sha256 = file.sha256;
            let action =
                seq.map_or(FileAction::Discard(sha256), |seq| FileAction::Posted { sha256, conversation, seq });
            io.act(Action::File(action));
            if seq.is_none() && !is_new {
                self.uploads.add(Owner::Nobody, conversation, file, Step::Delete);
            }
        }
    }

    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base, nodes: Option<&Nodes>, token: &str) {
        let is_running = nodes.is_some();
        let session = if is_running { base.exchange.session_id() } else { None };
        // Requests outlive their session: TCP may still work when QUIC does not.
        if session != self.session && (session.is_some() || !is_running) {
            self.session = session;
            self.uploads.interrupt();
        }
        if !self.calls.is_empty() {
            self.end_late_uploads(io, base);
        }
        self.take_outputs(io, base);
        while let Some(id) = self.changed.pop_first() {
            self.follow_outbox(io, base, id);
        }
        if !self.uploads.is_empty() {
            let nodes = session.and(nodes).map(Nodes::home_first).unwrap_or_default();
            let now_ms = io.now_ms();
            let random = io.random();
            self.uploads.set_link_delay(io.link_delay());
            let next_ms = self.uploads.advance(&nodes, token, now_ms, random);
            io.wake_at(next_ms.unwrap_or(u64::MAX));
            self.report_progress(io, base);
        }
        self.take_outputs(io, base);
        self.measure_round_trip(io);
    }

    fn end_late_uploads(&mut self, io: &mut Io, base: &mut Base) {
        for (call, (mut deadline_ms, before)) in self.calls.clone() {
            let confirmed = self.uploads.confirmed(Owner::Call(call));
            if confirmed > before {
                deadline_ms = io.now_ms() + UPLOAD_MS;
                self.calls.insert(call, (deadline_ms, confirmed));
            }
            match base.exchange.closed() {
                Some(code) => self.end_upload(io, call, Err(Error::Closed(code))),
                None if deadline_ms <= io.now_ms() => {
                    let error = Error::timeout("the upload").during(self.outage());
                    self.end_upload(io, call, Err(error));
                }
                None => io.wake_at(deadline_ms),
            }
        }
    }

    fn end_upload(&mut self, io: &mut Io, call: CallId, result: Result<Answer, Error>) {
        self.uploads.remove(Owner::Call(call));
        if self.calls.remove(&call).is_some() {
            io.done(call, result);
        }
    }

    fn take_outputs(&mut self, io: &mut Io, base: &mut Base) {
        while let Some(output) = self.uploads.poll() {
            match output {
                upload::Output::Send(id, request) => io.act(Action::Transfer { id, request }),
                upload::Output::Abort(id) => io.act(Action::AbortTransfer(id)),
                upload::Output::Postponed(reason, wait_ms) => {
                    io.trace(TraceEvent::UploadPostponed { reason, wait_ms: wait_ms.into() });
                }
                upload::Output::Renew(token) => io.emit(Output::Conversations(ConversationsEvent::TokenRefused(token))),
                upload::Output::Stored(Owner::Call(call)) => self.end_upload(io, call, Ok(Answer::Done)),
                upload::Output::Failed(Owner::Call(call), error) => self.end_upload(io, call, Err(error)),
                upload::Output::Stored(Owner::Post(local)) => {
                    let Some(post) = self.posts.get_mut(&local) else { continue };
                    post.is_stored = true;
                    base.table.set_uploaded(post.conversation, (local, post.item), post.total);
                    self.changed.insert(post.conversation);
                }
                upload::Output::Failed(Owner::Post(local), error) => {
                    let Some(Post { conversation, item, .. }) = self.posts.remove(&local) else { continue };
                    base.table.end_wait(io, conversation, local, Err(error.code()));
                    self.changed.insert(conversation);
                    base.table.set_uploaded(conversation, (local, item), 0);
                    base.table.record(conversation, Changed::Uploaded(item));
                }
                upload::Output::Stored(Owner::Nobody) | upload::Output::Failed(Owner::Nobody, _) => {}
            }
        }
    }

    /// Starts and stops uploads so that exactly the waiting posts of a conversation have them.
    /// Queues the posts whose files are stored.
    fn follow_outbox(&mut self, io: &mut Io, base: &mut Base, id: ConversationId) {
        base.exchange.create_again(&mut base.table, id);
        // The server refuses uploads for a conversation that it has lost.
        let may_upload = !base.exchange.is_healing(id);
        let Some(conv) = base.table.get(id) else { return };
        let Self { uploads, sealed, posts, .. } = self;
        if posts.is_empty() && conv.outbox.uploadable().next().is_none() {
            return;
        }
        let waiting: BTreeSet<LocalId> =
            if may_upload { small::tree(conv.outbox.uploadable().map(|item| item.local)) } else { BTreeSet::new() };
        posts.retain(|local, post| {
            let stays = post.conversation != id || waiting.contains(local);
            if !stays {
                uploads.remove(Owner::Post(*local));
                base.table.set_uploaded(id, (*local, post.item), 0);
            }
            stays
        });
        let mut ready = Vec::new();
        let mut keeps_order = false;
        for item in base.table.get_or_add(id).outbox.uploadable() {
            if !may_upload {
                break;
            }
            let post = posts.entry(item.local).or_insert_with(|| {
                let is_new = sealed.get_mut(&item.local).is_some_and(|sealed| std::mem::take(&mut sealed.is_new));
                let own = if is_new { Step::Send } else { Step::Ask };
                let step = item.draft.source().map_or(own, |(conversation, seq)| Step::Copy(conversation, seq));
                let mut total = 0;
                for file in item.draft.files() {
                    uploads.add(Owner::Post(item.local), id, file, step);
                    total += file.size;
                }
                if item.draft.without_pages().is_some() {
                    uploads.make_optional(Owner::Post(item.local));
                }
                let item = item.tag.map_or(ItemId::Queued(item.local), ItemId::Post);
                Post { conversation: id, item, total, is_stored: false }
            });
            // Photos appear in the order in which they were sent, but do not wait for a video.
            keeps_order |= !post.is_stored && post.total <= ALMOST_DONE;
            if post.is_stored && !keeps_order {
                ready.push(item.local);
            }
        }
        for local in ready {
            base.table.end_wait(io, id, local, Ok(()));
            self.changed.insert(id);
        }
    }

    pub(crate) fn transfer_progress(&mut self, io: &Io, id: TransferId, sent: u64) {
        let now_ms = io.now_ms();
        if self.uploads.sent(id, sent, now_ms) && self.behind_at_ms <= now_ms {
            (self.measure_at_ms, self.behind_at_ms) = (now_ms + BEHIND_MS, now_ms + BEHIND_EVERY_MS);
        }
    }

    pub(crate) fn token_renewed(&mut self, io: &mut Io) {
        self.uploads.renewed();
        io.wake_at(io.now_ms());
    }

    /// Handles the end of a request. `heartbeat_ms` is when an unanswered heartbeat was sent.
    pub(crate) fn transferred(
        &mut self,
        io: &mut Io,
        id: TransferId,
        result: Result<TransferAnswer, TransferFailure>,
        heartbeat_ms: Option<u64>,
    ) {
        let now_ms = io.now_ms();
        let random = io.random();
        // The answer to the piece may overtake that to the heartbeat behind it.
        if let Some(sent_ms) = heartbeat_ms {
            self.uploads.waited(sent_ms, now_ms);
        }
        self.uploads.answered(id, result, now_ms, random);
        self.measure_at_ms = now_ms + measure_ms(io);
    }

    fn measure_round_trip(&mut self, io: &mut Io) {
        let now_ms = io.now_ms();
        if !self.uploads.is_sending() {
            self.measure_at_ms = u64::MAX;
            return;
        }
        if self.measure_at_ms <= now_ms {
            self.measure_at_ms = u64::MAX;
            io.emit(Output::Conversations(ConversationsEvent::NeedsRoundTrip));
        }
        self.measure_at_ms = self.measure_at_ms.min(now_ms + measure_ms(io));
        io.wake_at(self.measure_at_ms);
    }

    fn report_progress(&mut self, io: &mut Io, base: &mut Base) {
        if !self.uploads.has_progressed() {
            return;
        }
        if io.now_ms() < self.report_at_ms {
            return io.wake_at(self.report_at_ms);
        }
        self.report_at_ms = io.now_ms() + PROGRESS_MS;
        for (owner, progress) in self.uploads.take_progress() {
            if let Owner::Post(local) = owner
                && let Some(post) = self.posts.get_mut(&local)
            {
                post.total = progress.total;
                base.table.set_uploaded(post.conversation, (local, post.item), progress.sent);
            }
        }
    }
}

impl Feature for Files {
    fn changed(&mut self, _: &mut Io, _: &mut Base, id: ConversationId, changed: &Changed) {
        match changed {
            Changed::Outbox(resolved) => self.outbox_changed(id, resolved),
            Changed::Healing => self.outbox_changed(id, &[]),
            _ => {}
        }
    }

    fn link_event(&mut self, io: &mut Io, _: &mut Base, event: &LinkEvent) {
        match *event {
            LinkEvent::Answered { sent_ms, .. } => self.uploads.round_trip(sent_ms, io.now_ms()),
            LinkEvent::NetworkChanged => self.uploads.interrupt(),
            _ => {}
        }
    }
}
