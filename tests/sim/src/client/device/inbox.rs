//! The inbox of a simulated device, and its list of conversations.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use rove_client_core::api::Shell as _;
use rove_client_core::client::{Client as Core, Conversation, Event as Input, StreamId};
use rove_client_core::storage::store::Change;
use rove_protocol::ids::{ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::message::{Body as _, Event, InboxDown, InboxLine, InboxSynced, LineDetails, Message as _};
use rove_protocol::registry::{ConversationKind, Role};

use super::Device;
use crate::bugs::Bug;
use crate::client::{ClientContext, digest};
use crate::journal::{Listed, Record};
use crate::wire::SessionId;

/// What the inbox of the present session has brought.
#[derive(Default)]
pub(super) struct Listing {
    /// The heads in the entries before the first `InboxSynced`, until the list is up to date.
    heads: Option<BTreeMap<ConversationId, Seq>>,
    is_synced: bool,
    /// Whether an entry since the last `InboxSynced` has left out an event that no stream brings.
    lacks_event: bool,
    /// The newest event of each partition that an entry has named.
    newest: BTreeMap<PartitionId, MessageId>,
}

impl Listing {
    pub(super) fn begin(&mut self) {
        *self = Self { heads: Some(BTreeMap::new()), ..Self::default() };
    }

    /// A busy server does not delay the list, which may then lack last messages.
    pub(super) fn fetch_refused(&mut self) {
        self.heads = None;
    }

    fn add(&mut self, line: &InboxLine) {
        let newest = self.newest.entry(line.partition).or_default();
        *newest = line.last_message_id.max(*newest);
        if !self.is_synced
            && let Some(heads) = self.heads.as_mut()
        {
            heads.insert(line.conversation, line.head);
        }
    }
}

impl Device {
    /// Gives the client a frame of a node's inbox.
    pub(super) fn receive_inbox(
        &mut self,
        (session, stream): (SessionId, StreamId),
        frame: Option<InboxDown>,
        mut bytes: Bytes,
        context: &mut ClientContext<'_>,
    ) {
        let is_synced = matches!(frame, Some(InboxDown::InboxSynced(_)));
        if let Some(InboxDown::InboxLine(line)) = frame {
            self.record_inlined(&line, context);
            self.listing.add(&line);
            self.listing.lacks_event |= line.event.is_none() && self.group.is_some_and(|id| id != line.conversation);
            let is_block = line.kind == ConversationKind::Direct && self.listing.is_synced;
            if is_block && context.bug == Some(Bug::BlockBeforeCounts) {
                bytes = [bytes.into(), InboxSynced { version: 0 }.to_frame()].concat().into();
            }
        }
        self.listing.is_synced |= is_synced;
        self.notify_core(Input::Received { stream, bytes }, context);
        if is_synced && context.bug == Some(Bug::CursorBeforeLastMessage) {
            let cursors: Vec<_> = self.listing.newest.iter().map(|(of, id)| Change::Inbox(*of, *id)).collect();
            if let Some(changes) = &mut self.handset.under_way {
                Arc::make_mut(changes).extend(cursors);
            } else {
                self.handset.disk.write(&cursors);
                self.handset.disk.sync();
            }
        }
        if !is_synced || !context.cuts_inbox {
            return;
        }
        if std::mem::take(&mut self.listing.lacks_event) && context.rng.chance(500) {
            self.restart(context);
        } else if context.rng.chance(60) {
            self.lost(session, context);
        }
    }

    /// Records the events of an entry that the client must append (ROVE-6.5-1).
    fn record_inlined(&mut self, line: &InboxLine, context: &mut ClientContext<'_>) {
        if Some(line.conversation) != self.group {
            return;
        }
        let mut cursor = self.cursor();
        let details = LineDetails::of(&line.extensions);
        let last_message = details.last_message.and_then(|last| last.event);
        let notice = details.last_notice.and_then(|notice| notice.event);
        for body in [last_message, notice, line.event.clone()].into_iter().flatten() {
            match Event::decode_body(body) {
                Ok(event) if event.seq == cursor.next() => {
                    cursor = event.seq;
                    let message = self.note_arrival(&event, context);
                    context.record(Record::Inlined { client: self.id, seq: event.seq, message });
                }
                Ok(_) => {}
                Err(error) => self.wrong(&format!("received an invalid event in an entry: {error}"), context),
            }
        }
    }

    /// Records the last messages when the list first counts as up to date in a session. At this
    /// moment, `synced` returns to an app.
    pub(super) fn record_up_to_date(&mut self, context: &mut ClientContext<'_>) {
        let is_told = || context.bug == Some(Bug::SyncedBeforeLastMessage) || self.process.look(Core::is_up_to_date);
        let Some(heads) = self.listing.heads.take_if(|_| self.listing.is_synced && is_told()) else { return };
        for listed in self.list().into_iter().filter(|listed| listed.role != Role::None.0) {
            let account = self.actor.account;
            let Listed { conversation, last, .. } = listed;
            if let Some(&head) = heads.get(&conversation) {
                context.record(Record::UpToDate { account, conversation, head, last });
            }
        }
    }

    /// Returns the list of conversations, ascending by id.
    pub(crate) fn list(&self) -> Vec<Listed> {
        let listed = |conv: &Conversation| Listed {
            conversation: conv.row.id,
            role: conv.row.role.0,
            head: conv.row.held.head,
            last: conv.last.as_ref().map_or(Seq(0), |last| last.seq),
            text: conv.last.as_ref().map_or(0, |last| digest(&last.body)),
            read: conv.row.read,
            unread: conv.unread(self.actor.account),
        };
        self.process.look(|core| core.conversations().map(listed).collect())
    }
}
