//! The values of the rows, in the encoding of the protocol.
//!
//! A new field goes at the end of its value, and has a default for the rows that end before it.

use rove_protocol::error::DecodeError;
use rove_protocol::message::{AvatarId, LineStanding};
use rove_protocol::wire::{Reader, Wire};

use super::store::{AccountRow, AppInfo, ConversationRow, Listed, NameRow};
use crate::conversation::consent::Standing;
use crate::conversation::sync::Held;
use crate::encryption::stored;
use crate::fields::{StoredList, put_nested, take_nested, with_length};
use crate::messages::drafts::Drafts;
use crate::messages::unread::ServerCount;
use crate::outbox::{Draft, Item, LocalId, PostState};
use crate::types::AccountInfo;

/// Room for the numbers and the settings of a usual conversation, so that its buffer does not grow.
const CONVERSATION_BYTES: usize = 256;

/// Encodes fields one after the other.
macro_rules! put {
    ($out:ident: $($field:expr),+) => {{ $($field.put($out);)+ }};
}

fn take<T: Wire>(reader: &mut Reader) -> Result<T, DecodeError> {
    T::take(reader)
}

/// Decodes a field that the rows of an earlier release lack.
fn take_added<T: Wire + Default>(reader: &mut Reader) -> Result<T, DecodeError> {
    if reader.remaining() > 0 { T::take(reader) } else { Ok(T::default()) }
}

stored!(AccountRow { server, account, device, handle, secret, access_token, refresh_token } added { user_id });
stored!(Held { floor, cursor, head, known, epoch });

impl Wire for NameRow {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { info, app } = self;
        put!(out: info.account, info.handle, info.name, info.avatar.map(|avatar| avatar.0), app.is_bot, app.user_id);
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self {
            info: AccountInfo {
                account: take(reader)?,
                handle: take(reader)?,
                name: take(reader)?,
                avatar: take_added::<Option<_>>(reader)?.map(AvatarId),
            },
            app: AppInfo { is_bot: take_added(reader)?, user_id: take_added(reader)? },
        })
    }
}

/// [`ConversationRow::listed`] is only for an index, and is not part of the value.
impl Wire for ConversationRow {
    fn put(&self, out: &mut Vec<u8>) {
        let count = &self.server_count;
        out.reserve(CONVERSATION_BYTES + self.last_event.len());
        with_length(out, &|out| count.mentions.iter().for_each(|(seq, _)| seq.put(out)));
        with_length(out, &|out| count.mentions.iter().for_each(|(_, author)| author.put(out)));
        put!(out: self.id, self.partition, self.kind, self.role, self.title, self.peer, self.last_message_id);
        put!(out: self.read, self.read_sent, self.member_count, self.held, self.last_event);
        put!(out: count.unheld.map(i64::cast_unsigned), count.threads);
        put_nested(&self.notify, out);
        put!(out: self.draft, self.standing.to_line());
        put_nested(&self.flags, out);
        put_nested(&self.settings, out);
        put!(out: self.asking, self.drafts.encode(), self.unread);
        put_nested(&self.record, out);
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        let mentions = Vec::take(reader)?.into_iter().zip(Vec::take(reader)?).collect();
        Ok(Self {
            id: take(reader)?,
            partition: take(reader)?,
            kind: take(reader)?,
            role: take(reader)?,
            title: take(reader)?,
            peer: take(reader)?,
            last_message_id: take(reader)?,
            read: take(reader)?,
            read_sent: take(reader)?,
            member_count: take(reader)?,
            held: take(reader)?,
            last_event: take(reader)?,
            server_count: ServerCount {
                unheld: take::<Option<u64>>(reader)?.map(u64::cast_signed),
                mentions,
                threads: Vec::take(reader)?,
            },
            notify: take_nested(reader)?,
            draft: take(reader)?,
            standing: take::<Option<LineStanding>>(reader)?.map_or(Standing::Normal, Standing::from_line),
            flags: take_nested(reader)?,
            settings: take_nested(reader)?,
            asking: Vec::take(reader)?,
            drafts: Drafts::decode(take_added(reader)?),
            unread: take_added(reader)?,
            record: take(&mut Reader::new(take_added(reader)?))?,
            listed: Listed::Needed,
        })
    }
}

impl Wire for Item {
    fn put(&self, out: &mut Vec<u8>) {
        let draft = &self.draft;
        put!(out: self.local.0, self.tag, self.writer, self.number);
        put!(out: draft.kind, draft.refers_to, draft.content_type, draft.crypto_epoch, draft.mentions);
        put!(out: draft.body, draft.forwarded);
        put_nested(&draft.extensions, out);
        put!(out: self.created_ms, self.void);
        put_nested(&draft.state, out);
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        let mut item = Self {
            local: LocalId(take(reader)?),
            tag: take(reader)?,
            writer: take(reader)?,
            number: take(reader)?,
            draft: Draft {
                kind: take(reader)?,
                refers_to: take(reader)?,
                content_type: take(reader)?,
                crypto_epoch: take(reader)?,
                mentions: Vec::take(reader)?,
                body: take(reader)?,
                forwarded: take(reader)?,
                extensions: take_nested(reader)?,
                state: PostState::default(),
            },
            created_ms: take(reader)?,
            void: take(reader)?,
        };
        item.draft.state = take(&mut Reader::new(take_added(reader)?))?;
        Ok(item)
    }
}
