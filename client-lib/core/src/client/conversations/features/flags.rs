//! The archive, favourites, and the mark "unread".
//!
//! The archive stores the head of the log. A device that learns of a newer message that notifies
//! removes the flag for all devices. Otherwise the conversation would return to the archive as soon
//! as the user has read the message.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{ConversationInfo, Event, GetConversation, LineDetails};
use rove_protocol::registry::{ContentType, ConversationKind, EventKind, NotifyLevel, PostExtension};

use super::Feature;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::RequestTicket;
use crate::client::conversations::table::Changed;
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::conversation::preference::Flag;
use crate::error::Error;
use crate::messages::unread;

#[derive(Debug, Default)]
pub(crate) struct Flags {
    /// Archived groups whose size was requested, each with its newest message.
    unsized_groups: BTreeMap<ConversationId, Seq>,
}

impl Flags {
    /// Takes a conversation out of the archive, if a new event notifies.
    fn unarchive_by_event(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, event: &Event) {
        let me = base.table.me().account;
        let is_unread = base.table.get(id).is_some_and(|conv| event.seq > conv.row.read);
        if is_unread && unread::counts(event, me) && !base.table.hides(id, event.author) {
            let is_named = event.mentions.iter().any(|mention| mention.account == me);
            self.unarchive(io, base, id, event.seq, is_named || event.extensions.has(PostExtension::Everyone));
        }
    }

    /// Takes a conversation out of the archive, if its inbox entry has a message that notifies.
    fn unarchive_by_line(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        id: ConversationId,
        head: Seq,
        details: &LineDetails,
    ) {
        let Some(unread) = &details.unread else { return };
        let mentions = unread.mentions.iter().filter(|mention| !base.table.hides(id, mention.author));
        if let Some(seq) = mentions.map(|mention| mention.seq).max() {
            self.unarchive(io, base, id, seq, true);
        }
        let newest = details.last_message.as_ref().map_or(head, |last| last.seq);
        let last = base.table.get(id).and_then(|conv| conv.last.as_ref()).filter(|last| last.seq == newest);
        let is_gone = |last: &Event| last.kind == EventKind::Deletion || last.content_type == ContentType::Erased;
        if unread.messages > 0 && !last.is_some_and(|last| is_gone(last) || base.table.hides(id, last.author)) {
            self.unarchive(io, base, id, newest, false);
        }
    }

    fn unarchive(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, message: Seq, is_mention: bool) {
        let wall_ms = io.wall_ms();
        let row = &base.table.get_or_add(id).row;
        if row.flags.archived_at().is_none_or(|head| message <= head) {
            return;
        }
        let level = row.notify.current().level_at(wall_ms);
        let needs_size = level == NotifyLevel::Default && !is_mention && row.kind != ConversationKind::Direct;
        if needs_size && row.member_count == 0 {
            // This device has never opened the group, and inbox entries do not have its size.
            if self.unsized_groups.insert(id, message).is_none() {
                let get = GetConversation { conversation: id, after: AccountId(0) };
                base.exchange.requests.ask(RequestTicket::Size(id), &get);
            }
        } else if level.allows(row.member_count, is_mention) {
            base.table.set_flag(io, id, Flag::Archived, 0);
        }
    }

    /// Handles the size of an archived group. After a refusal, the next message asks again.
    pub(crate) fn size_answered(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        id: ConversationId,
        info: Option<ConversationInfo>,
    ) {
        let message = self.unsized_groups.remove(&id);
        if let Some((message, info)) = message.zip(info.filter(|info| info.member_count > 0)) {
            base.table.edit(id).row.member_count = info.member_count;
            base.table.store_row(io, id);
            self.unarchive(io, base, id, message, false);
        }
    }
}

pub(crate) fn set(io: &mut Io, base: &mut Base, call: CallId, id: ConversationId, flag: Flag, is_set: bool) {
    let Some(conv) = base.table.get(id) else {
        return io.done(call, Err(Error::NotFound(format!("conversation {id} in the list of this account"))));
    };
    let value = if is_set && flag == Flag::Archived { conv.row.held.head.0.max(1) } else { u64::from(is_set) };
    base.table.set_flag(io, id, flag, value);
    io.done_when_stored(call, Answer::Done);
}

impl Feature for Flags {
    fn changed(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        match changed {
            Changed::Event(event) => self.unarchive_by_event(io, base, id, event),
            Changed::Listed(listing) => self.unarchive_by_line(io, base, id, listing.head, &listing.details),
            _ => {}
        }
    }
}
