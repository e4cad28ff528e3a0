//! Reads, appends and replaces the events of conversations.

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ContentType, EventKind};
use rove_protocol::wire::List;

use super::Transaction;
use super::conversations::End;
use crate::apply_version::{FIRST, SECOND_RELEASE, WITH_LAST_NOTICE, WITH_OVERSIGHT};
use crate::command::Effect;
use crate::conversation::rows::event::EventRow;
use crate::conversation::rows::event_table::EventPointerRow;
use crate::conversation::{ConversationRow, ReadError, keys};
use crate::store::StateRead;

/// The largest body of an `Event` frame: the frame limit minus one byte for the type.
const EVENT_BODY: usize = limits::FRAME - 1;

/// An event that is encoded but not in the log yet.
pub(crate) struct Draft {
    seq: Seq,
    message_id: MessageId,
    hi: u64,
    row: EventRow,
    /// The author, if the event counts as a message.
    message_of: Option<AccountId>,
    is_notice: bool,
    kind: EventKind,
    /// True for imported history, which would delay a backend's live events.
    is_unlisted: bool,
}

impl Draft {
    pub(crate) fn fits(&self) -> bool {
        self.row.body().len() <= EVENT_BODY
    }
}

impl<S: StateRead> Transaction<'_, S> {
    pub(crate) fn event(&self, conversation: ConversationId, seq: Seq) -> Result<EventRow, ReadError> {
        self.find_event(conversation, seq)?.ok_or(ReadError::Inconsistent("an event is missing"))
    }

    pub(crate) fn find_event(&self, conversation: ConversationId, seq: Seq) -> Result<Option<EventRow>, ReadError> {
        self.appended_row(&keys::event(self.rows.partition, conversation, seq))?.map(EventRow::read).transpose()
    }

    /// Encodes the event that follows `end`. Sets its seq, message id and time.
    pub(crate) fn draft(&self, conversation: ConversationId, end: End, mut event: Event) -> Draft {
        let (message_id, hi) = self.mint(conversation);
        event.seq = end.head.next();
        event.message_id = message_id;
        event.time_ms = self.row.last_time_ms;
        let is_reply = self.row.apply_version >= SECOND_RELEASE && event.extensions.thread().is_some();
        let message_of = (event.kind.counts_as_unread() && !is_reply).then_some(event.author);
        let messages = end.messages + u64::from(message_of.is_some());
        let row = EventRow::new(&event, messages, self.row.apply_version);
        let is_notice = self.row.apply_version >= WITH_LAST_NOTICE
            && matches!(event.kind, EventKind::MembersChanged | EventKind::SettingsChanged)
            && !event.changes_only_data();
        let is_unlisted = self.row.apply_version >= WITH_OVERSIGHT
            && event.device == DeviceId(0)
            && matches!(event.kind, EventKind::Message | EventKind::Reaction);
        Draft { seq: event.seq, message_id, hi, row, message_of, is_notice, kind: event.kind, is_unlisted }
    }

    /// Appends an event to the log. The caller must also update the conversation's row with
    /// [`advance`].
    pub(crate) fn append(&mut self, conversation: ConversationId, draft: Draft) -> Result<(), ReadError> {
        let row = self.conversation(conversation)?;
        let peers = row.peers;
        if let Some(backend) = row.backend() {
            if draft.kind == EventKind::Message
                && let Some(tags) = row.tags()
            {
                self.move_tags(conversation, tags)?;
            }
            if !draft.is_unlisted {
                self.list_event(backend, EventPointerRow { id: draft.message_id, conversation, seq: draft.seq })?;
            }
        }
        self.row.last_hi = draft.hi;
        let key = Bytes::from(keys::event(self.rows.partition, conversation, draft.seq));
        let body = draft.row.body();
        self.hash.row(&key, &draft.row.bytes);
        self.effects.push(Effect::Event { conversation, seq: draft.seq, message_id: draft.message_id, body, peers });
        self.rows.appended.insert(key, draft.row.bytes);
        Ok(())
    }

    /// Replaces the event in `row` by one without its text.
    pub(crate) fn replace_event(&mut self, id: ConversationId, row: &EventRow, stub: &Event) {
        // By its format, the search knows that a message may have edits without an index.
        let keeps_format = row.is_first_version() && stub.content_type != ContentType::Erased;
        let row =
            EventRow::new(stub, row.messages(stub.seq), if keeps_format { FIRST } else { self.row.apply_version });
        self.append_row(keys::event(self.rows.partition, id, stub.seq), row.bytes.to_vec());
        self.effects.push(Effect::Erased { conversation: id });
    }
}

/// Updates a conversation's row for a new event. `counts` is the result of
/// [`Transaction::counts`].
pub(crate) fn advance(row: &mut ConversationRow, draft: &Draft, time_ms: u64, counts: bool) {
    row.head = draft.seq;
    row.last_message_id = draft.message_id;
    row.last_event_time_ms = time_ms;
    if !counts {
        // A row of the first version is decoded to the same values.
        (row.messages, row.last_message) = (row.head.0, row.head);
    } else if let Some(author) = draft.message_of {
        row.messages += 1;
        row.last_message = draft.seq;
        row.last_author = author;
    } else if draft.is_notice {
        row.set_last_notice(draft.seq);
    }
}

pub(crate) fn decoded(row: &EventRow) -> Result<Event, ReadError> {
    Event::decode_body(row.body()).map_err(|_| ReadError::Inconsistent("an event does not decode"))
}

/// Returns an event that the server creates for a request. Seq, message id and time are set later.
pub(crate) fn system_event(kind: EventKind, author: AccountId, body: Vec<u8>) -> Event {
    Event {
        seq: Seq(0),
        message_id: MessageId(0),
        time_ms: 0,
        kind,
        author,
        device: DeviceId(0),
        writer: WriterId::default(),
        post_no: PostNo(0),
        refers_to: Seq(0),
        content_type: ContentType::System,
        crypto_epoch: 0,
        mentions: List::default(),
        body: Bytes::from(body),
        extensions: Extensions::default(),
    }
}
