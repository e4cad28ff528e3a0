//! The inbox of a simulated device, and its list of conversations.

use rove_client_core::api::Shell as _;
use rove_client_core::client::Conversation;
use rove_protocol::ids::Seq;
use rove_protocol::message::{Body as _, Event, InboxDown, InboxLine, LineDetails, Message as _};
use rove_protocol::registry::StreamType;

use super::Device;
use crate::client::{ClientContext, digest, message_of};
use crate::history::{Listed, Record};
use crate::wire::SessionId;

impl Device {
    /// Gives the client the frames of a node's inbox.
    pub(super) fn receive_inbox(
        &mut self,
        session: SessionId,
        frames: Vec<InboxDown>,
        context: &mut ClientContext<'_>,
    ) {
        for frame in frames {
            let Some((&connection, _)) = self.connections.iter().find(|(_, (_, name))| *name == session) else {
                return;
            };
            let is_cut = context.cuts_inbox && matches!(frame, InboxDown::InboxSynced(_)) && context.rng.chance(60);
            let bytes = match frame {
                InboxDown::InboxLine(line) => {
                    self.record_inlined(&line, context);
                    line.to_frame()
                }
                InboxDown::InboxSynced(synced) => synced.to_frame(),
                InboxDown::Closed(closed) => closed.to_frame(),
            };
            self.on_stream(connection, StreamType::Inbox, bytes, context);
            if is_cut {
                self.connection_lost(connection, context);
            }
        }
    }

    /// Records the events of an entry that the client must append (ROVE-6.5-1).
    fn record_inlined(&mut self, line: &InboxLine, context: &mut ClientContext<'_>) {
        if line.conversation != self.conversation {
            return;
        }
        let mut cursor = self.look(|conv| conv.row.held.cursor).unwrap_or_default();
        let last_message = LineDetails::of(&line.extensions).last_message.and_then(|last| last.event);
        for body in [last_message, line.event.clone()].into_iter().flatten() {
            match Event::decode_body(body) {
                Ok(event) if event.seq == cursor.next() => {
                    cursor = event.seq;
                    self.arrived.insert(digest(&event.body));
                    context.record(Record::Inlined { client: self.id, seq: event.seq, message: message_of(&event) });
                }
                Ok(_) => {}
                Err(error) => self.wrong(&format!("received an invalid event in an entry: {error}"), context),
            }
        }
    }

    /// Returns the list of conversations, ascending by id.
    pub(in crate::client) fn list(&self) -> Vec<Listed> {
        let listed = |conv: &Conversation| Listed {
            conversation: conv.row.id,
            role: conv.row.role.0,
            head: conv.row.held.head,
            last: conv.last.as_ref().map_or(Seq(0), |last| last.seq),
            read: conv.row.read,
            unread: conv.unread(self.actor.account),
        };
        self.process.look(|core| core.conversations().map(listed).collect())
    }
}
