//! The inbox stream. It brings one entry for each conversation that has changed.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{
    Body, Event, InboxLine, InboxOpen, LastMessage, LineDetails, PartitionCursor, Preferences,
};
use rove_protocol::registry::{ContentType, ConversationKind, ErrorCode, LineExtension, Role, Setting};
use rove_protocol::session::client as machines;

use super::Conversations;
use super::encryption::WITH_ENCRYPTION;
use crate::client::io::{Io, Kind};
use crate::client::{Action, StreamId};
use crate::consent::Standing;
use crate::inbox::InboxCursors;
use crate::timeline::is_in_timeline;
use crate::unread;

/// The shortest wait before an inbox is opened again that the server has closed. It doubles each
/// time.
const REOPEN_MS: u64 = 100;
/// Limit of attempts in a row: 6 to 13 s in all. After them another node may serve better.
const REOPENS: u32 = 6;

#[derive(Debug, Default)]
pub(super) struct Inbox {
    pub(super) cursors: InboxCursors,
    pub(super) version: u64,
    /// Whether all changes from before the session have arrived.
    pub(super) is_synced: bool,
    /// True from a block or an unblock until the next `InboxSynced`. The server sends the groups'
    /// new unread counts in this time.
    pub(super) awaits_counts: bool,
    /// When the last answered heartbeat of the session was sent, and the version in its answer.
    pub(super) announced: Option<(u64, u64)>,
    /// How often the server has closed the inbox since the last `InboxSynced` of the session.
    closures: u32,
    reopen_ms: Option<u64>,
}

impl Inbox {
    pub(super) fn new(cursors: InboxCursors) -> Self {
        Self { cursors, ..Self::default() }
    }

    pub(super) fn session_over(&mut self) {
        (self.is_synced, self.announced, self.closures, self.reopen_ms) = (false, None, 0, None);
    }

    /// Returns whether all changes are known to have arrived that the node had at this time.
    pub(super) fn has_all_before(&self, at_ms: u64) -> bool {
        self.is_synced && self.announced.is_some_and(|(sent_ms, version)| at_ms <= sent_ms && version <= self.version)
    }
}

impl Conversations {
    pub(super) fn open_inbox(&mut self, io: &mut Io, stream: StreamId) {
        self.inbox.is_synced = false;
        self.inbox.cursors.opened();
        let cursor = |(partition, message_id)| PartitionCursor { partition, message_id };
        let open = InboxOpen { cursors: self.inbox.cursors.cursors().map(cursor).collect() };
        io.put(stream, &open);
    }

    /// Handles `Closed`, which older servers send when they have no room for a read. Returns false
    /// if the session has to end.
    pub(crate) fn reopens_inbox(&mut self, io: &mut Io, stream: StreamId, code: ErrorCode) -> bool {
        let inbox = &mut self.inbox;
        if !matches!(code, ErrorCode::Busy | ErrorCode::Unavailable | ErrorCode::Behind) || inbox.closures >= REOPENS {
            return false;
        }
        io.end_stream(stream, Action::Finish);
        let wait_ms = REOPEN_MS << inbox.closures;
        inbox.closures += 1;
        inbox.reopen_ms = Some(io.now_ms() + wait_ms + io.random() % wait_ms);
        // The new stream counts its versions from the beginning.
        (inbox.is_synced, inbox.announced) = (false, None);
        true
    }

    pub(super) fn advance_inbox(&mut self, io: &mut Io) {
        let (Some(at_ms), Some(connection)) = (self.inbox.reopen_ms, self.connection) else { return };
        if io.now_ms() < at_ms {
            return io.wake_at(at_ms);
        }
        self.inbox.reopen_ms = None;
        let stream = io.open_stream(connection, Kind::Inbox(machines::Inbox::new()));
        self.open_inbox(io, stream);
    }

    pub(crate) fn inbox_line(&mut self, io: &mut Io, line: InboxLine) {
        // A read position or a preference from another device has an id too, which may be newer
        // than that of the last event.
        let details = LineDetails::of(&line.extensions);
        self.inbox.cursors.line(line.partition, line.last_message_id.max(details.changed.unwrap_or_default()));
        if let Some(line) = self.unless_doubted(io, line) {
            self.take_line(io, line, &details);
        }
    }

    pub(crate) fn inbox_synced(&mut self, version: u64) {
        // The version may be lower than before: each node starts to count with the session.
        self.inbox.version = version;
        self.inbox.is_synced = true;
        self.inbox.awaits_counts = false;
        self.inbox.closures = 0;
        self.inbox.cursors.synced();
        self.list_updated = true;
    }

    pub(super) fn take_line(&mut self, io: &mut Io, line: InboxLine, details: &LineDetails) {
        let id = line.conversation;
        if self.all.get(&id).is_none_or(|conv| conv.row.role != line.role) {
            // The account may see the names of other accounts now.
            self.profiles.forget_left_out();
        }
        self.profiles.request_name(io, line.peer);
        let asking: Vec<_> = details.asking.iter().flat_map(|all| all.accounts.iter()).map(|one| one.account).collect();
        for account in &asking {
            self.profiles.request_name(io, *account);
        }
        let is_new = !self.all.contains_key(&id);
        let standing = details.standing.map_or(Standing::Normal, Standing::from_line);
        self.set_standing(io, id, standing);
        let mut settings = details.settings.clone().unwrap_or_default();
        // An older server stores any value of this setting, without an effect.
        let is_known = self.session.as_ref().is_some_and(|session| session.minor >= WITH_ENCRYPTION);
        if self.set_encrypted(id, is_known && settings.is_encrypted()) {
            self.reopen(io, id);
        }
        let encrypted = Setting::Encrypted;
        settings.set(if self.conv(id).is_encrypted() { encrypted.to(&true) } else { encrypted.to_default() });
        let row = &mut self.conv(id).row;
        if matches!(standing, Standing::Request(_) | Standing::Asked) && line.role == Role::None {
            // An invitation has no event that gives it a place in the list.
            row.last_message_id = row.last_message_id.max(details.changed.unwrap_or_default());
        }
        row.partition = line.partition;
        row.kind = if line.kind == ConversationKind::Direct { line.kind } else { ConversationKind::Group };
        row.role = line.role;
        row.member_count = line.member_count().unwrap_or(row.member_count);
        row.title = line.title;
        row.peer = line.peer;
        row.settings = settings;
        row.asking = asking;
        row.last_message_id = row.last_message_id.max(line.last_message_id);
        row.read = row.read.max(line.read);
        row.held.raise_head(line.head);
        if is_new {
            self.choose_start(id);
        }
        let threads = self.conv(id).row.server_count.threads.clone();
        self.counted(id, (line.head, line.read), details);
        self.threads_changed(id, &threads);
        let edit = line.extensions.get(LineExtension::LastEdit.0);
        let edit = edit.and_then(|edit| LastMessage::decode_body(edit.clone()).ok());
        let head = LastMessage { seq: line.head, event: line.event };
        let named = details.last_message.iter().chain(&edit).chain([&head]);
        // A server without the extension `Unread` does not say which event is the last message.
        let named: Vec<_> =
            named.filter(|_| details.unread.is_some()).map(|one| (one.seq, one.event.is_some())).collect();
        let events = [details.last_message.as_ref().and_then(|last| last.event.clone()), head.event];
        for event in events.into_iter().flatten().filter_map(|event| Event::decode_body(event).ok()) {
            self.listed_event(io, id, event);
        }
        if let Some(edit) = edit.and_then(|edit| Event::decode_body(edit.event?).ok()) {
            let edit = self.without_keys(id, edit);
            self.conv(id).change_last(&edit);
        }
        self.want_previews(io, id, &named);
        if self.feeds.shows_authors(id) {
            self.request_last_author(io, id);
        }
        self.unarchive_by_line(io, id, line.head, details);
        if self.conv(id).is_uncounted() {
            self.counting.uncounted.insert(id);
        }
        self.caught_up(io, id);
        self.updated.insert(id);
        self.plan_report(io, id);
        // There may be a `Mark` to send, or new events of a large group to fetch.
        self.wake(io, id);
    }

    /// Handles the event at the head of an inbox entry, or its last message.
    pub(super) fn listed_event(&mut self, io: &mut Io, id: ConversationId, event: Event) {
        let Some(held) = self.all.get(&id).map(|conv| conv.row.held) else { return };
        if event.seq == held.cursor.next() {
            self.event(io, id, event);
            return;
        }
        let (event, opens) = (self.without_keys(id, event), self.opens(id));
        let Some(conv) = self.all.get_mut(&id) else { return };
        let is_erased = event.content_type == ContentType::Erased;
        if (event.seq > held.cursor || event.seq <= held.floor || (opens && conv.last.is_none()))
            && conv.last.as_ref().is_none_or(|last| last.seq < event.seq || (last.seq == event.seq && is_erased))
            && is_in_timeline(&event)
        {
            // The event is outside of the device's range, but the conversation list shows it.
            conv.row.last_event = Bytes::from(event.encode_body());
            if unread::erases_author(&event) {
                conv.newer(&event, self.me.account, &self.blocked, true);
            }
            self.erase_author(io, id, &event);
            self.schedule_expiry(io, id, &event);
            self.conv(id).last = Some(event);
        } else if is_erased && !held.is_up_to_date() && conv.last.as_ref().is_some_and(|last| last.seq == event.seq) {
            // The device has the message, but not its deletion.
            conv.row.last_event = Bytes::from(event.encode_body());
            conv.last = Some(event);
        } else {
            conv.change_last(&event);
        }
    }

    /// Handles the account's own state in an inbox entry. Servers without the extension `Unread` do
    /// not send it.
    fn counted(&mut self, id: ConversationId, (head, read): (Seq, Seq), details: &LineDetails) {
        let conv = self.conv(id);
        conv.read_confirmed = conv.read_confirmed.max(read);
        conv.row.read_sent = conv.row.read_sent.max(read);
        conv.unread.read(conv.row.read);
        let Some(unread) = &details.unread else {
            conv.row.server_count.unheld = None;
            return;
        };
        // The stream of the conversation may be ahead of the inbox.
        let held = conv.unread.count(conv.row.read).saturating_sub(conv.unread.count_newest(head));
        conv.listed = head;
        conv.row.server_count.line(unread, head, held);
        conv.row.server_count.read(conv.row.read);
        if conv.row.read > read {
            // The server does not know yet what was read here, so its number is too high.
            conv.row.server_count.unheld = None;
        }
        conv.row.flags.received(details.preferences.as_ref());
        conv.row.notify.received(details.preferences.as_ref().and_then(Preferences::notify).unwrap_or_default());
    }
}
