//! The values of the store. A new field needs a new [`VERSION`](super::VERSION), unless old rows
//! can do without it: bytes at the end of a row are ignored.

use bytes::Bytes;
use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::sync::Held;
use rove_client_core::messages::drafts::Drafts;
use rove_client_core::messages::unread::ServerCount;
use rove_client_core::outbox::{Draft, Item, LocalId, PostState};
use rove_client_core::storage::store::{AccountRow, ConversationRow, DeviceRecord, Listed};
use rove_protocol::error::DecodeError;
use rove_protocol::ids::ConversationId;
use rove_protocol::message::LineStanding;
use rove_protocol::wire::{Reader, Wire};

type Decoded<T> = Result<T, DecodeError>;

/// Encodes fields one after the other.
macro_rules! row {
    ($($field:expr),* $(,)?) => {{
        let mut out = Vec::new();
        $( rove_protocol::wire::Wire::put(&$field, &mut out); )*
        bytes::Bytes::from(out)
    }};
}
pub(super) use row;

pub(super) fn take<T: Wire>(reader: &mut Reader) -> Decoded<T> {
    T::take(reader)
}

/// Encodes a list of any length. The lists of the protocol have a limit.
pub(super) fn many<'a, T: Wire + 'a>(items: impl IntoIterator<Item = &'a T>) -> Bytes {
    let mut out = Vec::new();
    items.into_iter().for_each(|item| item.put(&mut out));
    out.into()
}

pub(super) fn take_many<T: Wire>(reader: &mut Reader) -> Decoded<Vec<T>> {
    let (mut reader, mut items) = (Reader::new(take(reader)?), Vec::new());
    while reader.remaining() > 0 {
        items.push(take(&mut reader)?);
    }
    Ok(items)
}

/// Decodes a field that was stored as `to_bytes`, because its encoding may grow at its end.
fn take_nested<T: Wire>(reader: &mut Reader) -> Decoded<T> {
    take(&mut Reader::new(take(reader)?))
}

pub(super) fn account(row: &AccountRow) -> Bytes {
    row![row.server, row.account, row.device, row.handle, row.secret, row.access_token, row.refresh_token, row.user_id]
}

pub(super) fn take_account(reader: &mut Reader) -> Decoded<AccountRow> {
    Ok(AccountRow {
        server: take(reader)?,
        account: take(reader)?,
        device: take(reader)?,
        handle: take(reader)?,
        secret: take(reader)?,
        access_token: take(reader)?,
        refresh_token: take(reader)?,
        // Rows from before release 0.1.2 end here.
        user_id: if reader.remaining() > 0 { take(reader)? } else { None },
    })
}

pub(super) fn conversation(row: &ConversationRow) -> Bytes {
    let (held, count) = (&row.held, &row.server_count);
    row![
        many(count.mentions.iter().map(|(seq, _)| seq)),
        many(count.mentions.iter().map(|(_, author)| author)),
        row.id,
        row.partition,
        row.kind,
        row.role,
        row.title,
        row.peer,
        row.last_message_id,
        row.read,
        row.read_sent,
        row.member_count,
        held.floor,
        held.cursor,
        held.head,
        held.known,
        held.epoch,
        row.last_event,
        count.unheld.map(i64::cast_unsigned),
        many(&count.threads),
        row.notify.to_bytes(),
        row.draft,
        row.standing.to_line(),
        row.flags.to_bytes(),
        row.record.encode(&row.settings),
        many(&row.asking),
        row.drafts.encode(),
        row.unread,
    ]
}

pub(super) fn take_conversation(reader: &mut Reader) -> Decoded<ConversationRow> {
    let mentions = take_many(reader)?.into_iter().zip(take_many(reader)?).collect();
    let mut row = ConversationRow {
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
        held: Held {
            floor: take(reader)?,
            cursor: take(reader)?,
            head: take(reader)?,
            known: take(reader)?,
            epoch: take(reader)?,
        },
        last_event: take(reader)?,
        server_count: ServerCount {
            unheld: take::<Option<u64>>(reader)?.map(u64::cast_signed),
            mentions,
            threads: take_many(reader)?,
        },
        notify: take_nested(reader)?,
        draft: take(reader)?,
        standing: take::<Option<LineStanding>>(reader)?.map_or(Standing::Normal, Standing::from_line),
        flags: take_nested(reader)?,
        settings: take_nested(reader)?,
        asking: take_many(reader)?,
        // The rows of release 0.1.0 end before this field.
        drafts: take(reader).map(Drafts::decode).unwrap_or_default(),
        unread: take(reader).unwrap_or_default(),
        listed: Listed::Needed,
        record: DeviceRecord::default(),
    };
    (row.record, row.settings) = DeviceRecord::split(row.settings);
    Ok(row)
}

pub(super) fn post(conversation: ConversationId, item: &Item) -> Bytes {
    let draft = &item.draft;
    row![
        conversation,
        item.local.0,
        item.tag,
        item.writer,
        item.number,
        draft.kind,
        draft.refers_to,
        draft.content_type,
        draft.crypto_epoch,
        many(&draft.mentions),
        draft.body,
        draft.forwarded,
        draft.state.encode(&draft.extensions),
        item.created_ms,
        item.void,
    ]
}

pub(super) fn take_post(reader: &mut Reader) -> Decoded<(ConversationId, Item)> {
    let conversation = take(reader)?;
    let mut item = Item {
        local: LocalId(take(reader)?),
        tag: take(reader)?,
        writer: take(reader)?,
        number: take(reader)?,
        draft: Draft {
            kind: take(reader)?,
            refers_to: take(reader)?,
            content_type: take(reader)?,
            crypto_epoch: take(reader)?,
            mentions: take_many(reader)?,
            body: take(reader)?,
            forwarded: take(reader)?,
            extensions: take_nested(reader)?,
            state: PostState::default(),
        },
        created_ms: take(reader)?,
        void: take(reader)?,
    };
    (item.draft.state, item.draft.extensions) = PostState::split(item.draft.extensions);
    Ok((conversation, item))
}
