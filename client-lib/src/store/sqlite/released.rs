//! Reads the columns of version 17, and migrates them to the core's rows.
//!
//! The events, their index and the encryption keys stay where they are. So the work depends on the
//! number of conversations, and not on that of their messages.

use bytes::Bytes;
use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::sync::Held;
use rove_client_core::messages::drafts::Drafts;
use rove_client_core::messages::timeline::UnavailableRange;
use rove_client_core::messages::unread::ServerCount;
use rove_client_core::outbox::{Draft, Item, LocalId, PostState};
use rove_client_core::storage::key::Key;
use rove_client_core::storage::map::{Transaction as _, at_once};
use rove_client_core::storage::released;
use rove_client_core::storage::store::{
    AccountRow, AppInfo, Change, ConversationRow, DeviceRecord, Listed, Loaded, NameRow, OutboxRow,
};
use rove_client_core::types::AccountInfo;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PartitionId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::{AvatarId, KnownEvent, LineStanding, UnreadMention};
use rove_protocol::registry::{self, ContentType, ConversationKind, ErrorCode, EventKind, Role, UnavailableReason};
use rove_protocol::wire::Wire;
use rusqlite::{Connection, Row, Transaction};

use super::map::Writing;
use super::values::{blob, failed, select, uint};
use crate::Error;

/// Runs before the new tables are created. The conversations keep their numbers and ranks.
const DROP_OLD: &str = "
DROP TABLE account; DROP TABLE unavailable; DROP TABLE outbox; DROP TABLE numbers; DROP TABLE inbox; DROP TABLE names;
DROP TABLE nodes; DROP TABLE expiring; DROP TABLE networks_without_udp; DROP TABLE decisions;
ALTER TABLE writer DROP COLUMN last_local;
DROP INDEX IF EXISTS ranks;
ALTER TABLE conversations RENAME TO released;
";

const KEEP_NUMBERS: &str = "
INSERT INTO conversations SELECT conversation, id, listed, rank, x'' FROM released;
DROP TABLE released;
";

/// Replaces the tables of version 17 by `new_tables`.
pub(super) fn migrate(transaction: &Transaction<'_>, new_tables: &str) -> Result<(), Error> {
    let posts = "SELECT outbox.*, id FROM outbox JOIN conversations USING (conversation) ORDER BY local";
    let texts = |sql| select(transaction, sql, [], |row| row.get(0));
    let old = Loaded {
        conversations: select(transaction, "SELECT * FROM conversations", [], conversation)?,
        outbox: select(transaction, posts, [], post)?,
        inbox: select(transaction, "SELECT * FROM inbox", [], |row| {
            Ok((PartitionId(row.get(0)?), MessageId(uint(row, 1)?)))
        })?,
        nodes: texts("SELECT address FROM nodes ORDER BY rank")?,
        networks_without_udp: texts("SELECT name FROM networks_without_udp ORDER BY rank")?,
        ..Loaded::default()
    };
    let decisions = select(transaction, "SELECT record FROM decisions", [], |row| blob(row, 0))?.pop();
    let counters = counters(transaction)?;
    let changes = plain_rows(transaction)?;
    transaction.execute_batch(&[DROP_OLD, new_tables, KEEP_NUMBERS].concat()).map_err(failed)?;
    let mut writing = Writing::new(transaction);
    for counter in counters {
        writing.put(counter, &Bytes::new())?;
    }
    at_once(released::migrate(&mut writing, old, decisions.unwrap_or_default()))?;
    writing.apply(&changes)
}

fn counters(connection: &Connection) -> Result<Vec<Key>, Error> {
    let numbers = "SELECT id, writer, last FROM numbers JOIN conversations USING (conversation)";
    let mut all = select(connection, numbers, [], |row| {
        Ok(Key::LastNumber(ConversationId(row.get(0)?), WriterId(row.get(1)?), PostNo(uint(row, 2)?)))
    })?;
    let last_local = |row: &Row<'_>| Ok(Key::LastLocal(LocalId(uint(row, 0)?)));
    all.extend(select(connection, "SELECT last_local FROM writer", [], last_local)?);
    Ok(all)
}

/// Returns the rows that have no invented ids.
fn plain_rows(connection: &Connection) -> Result<Vec<Change>, Error> {
    let mut all = select(connection, "SELECT * FROM names", [], |row| name(row).map(Change::Name))?;
    all.extend(account(connection)?.map(|row| Change::Account(Box::new(row))));
    let expiring = "SELECT id, seq, at_ms FROM expiring JOIN conversations USING (conversation)";
    all.extend(select(connection, expiring, [], |row| {
        Ok(Change::Expires { conversation: ConversationId(row.get(0)?), seq: Seq(uint(row, 1)?), at_ms: uint(row, 2)? })
    })?);
    let unavailable = "SELECT id, first, last, reason FROM unavailable JOIN conversations USING (conversation)";
    all.extend(select(connection, unavailable, [], |row| {
        let reason = UnavailableReason(row.get(3)?);
        let range = UnavailableRange { from: Seq(uint(row, 1)?), to: Seq(uint(row, 2)?), reason };
        Ok(Change::Unavailable { conversation: ConversationId(row.get(0)?), range })
    })?);
    Ok(all)
}

/// Also reads the versions from 14, for an extension of an app that has not migrated yet.
pub(super) fn account(connection: &Connection) -> Result<Option<AccountRow>, Error> {
    let mut rows = select(connection, "SELECT * FROM account", [], |row| {
        Ok(AccountRow {
            server: row.get(1)?,
            account: AccountId(uint(row, 2)?),
            device: DeviceId(uint(row, 3)?),
            handle: row.get(4)?,
            secret: blob(row, 5)?,
            access_token: row.get(6)?,
            refresh_token: row.get(7)?,
            user_id: row.get("user_id").unwrap_or_default(),
        })
    })?;
    Ok(rows.pop())
}

/// Decodes a column of numbers with eight bytes each.
fn numbers(row: &Row<'_>, column: usize) -> rusqlite::Result<Vec<u64>> {
    Ok(blob(row, column)?.as_chunks().0.iter().copied().map(u64::from_be_bytes).collect())
}

fn name(row: &Row<'_>) -> rusqlite::Result<NameRow> {
    let avatar = row.get::<_, Option<[u8; 8]>>(3)?.map(AvatarId);
    let info = AccountInfo { account: AccountId(uint(row, 0)?), handle: row.get(1)?, name: row.get(2)?, avatar };
    Ok(NameRow { info, app: AppInfo { is_bot: row.get(4)?, user_id: row.get(5)? } })
}

fn conversation(row: &Row<'_>) -> rusqlite::Result<ConversationRow> {
    // Older stores have mentions without authors.
    let authors = numbers(row, 24)?.into_iter().chain(std::iter::repeat(0)).map(AccountId);
    let standing = LineStanding { standing: registry::Standing(row.get(22)?), by: AccountId(uint(row, 23)?) };
    let thread = |one: &[u64]| UnreadMention { seq: Seq(one[0]), thread: Seq(one[1]), author: AccountId(one[2]) };
    Ok(ConversationRow {
        id: ConversationId(row.get(1)?),
        partition: PartitionId(row.get(2)?),
        kind: ConversationKind(row.get(3)?),
        role: Role(row.get(4)?),
        title: row.get(5)?,
        peer: AccountId(uint(row, 6)?),
        last_message_id: MessageId(uint(row, 7)?),
        read: Seq(uint(row, 8)?),
        member_count: row.get(9)?,
        held: Held {
            floor: Seq(uint(row, 10)?),
            cursor: Seq(uint(row, 11)?),
            head: Seq(uint(row, 12)?),
            epoch: uint(row, 13)?,
            known: Some(KnownEvent { seq: Seq(uint(row, 20)?), message_id: MessageId(uint(row, 21)?) })
                .filter(|known| known.seq > Seq(0)),
        },
        last_event: blob(row, 14)?,
        server_count: ServerCount {
            unheld: row.get(15)?,
            mentions: numbers(row, 16)?.into_iter().map(Seq).zip(authors).collect(),
            threads: numbers(row, 28)?.chunks_exact(3).map(thread).collect(),
        },
        notify: Wire::from_bytes(&blob(row, 17)?).unwrap_or_default(),
        draft: row.get(18)?,
        drafts: Drafts::decode(blob(row, 29)?),
        read_sent: Seq(uint(row, 19)?),
        standing: Standing::from_line(standing),
        flags: Wire::from_bytes(&blob(row, 25)?).unwrap_or_default(),
        settings: Wire::from_bytes(&blob(row, 26)?).unwrap_or_default(),
        record: DeviceRecord::default(),
        asking: numbers(row, 27)?.into_iter().map(AccountId).collect(),
        unread: blob(row, 30)?,
        listed: Listed::Needed,
    })
}

fn post(row: &Row<'_>) -> rusqlite::Result<OutboxRow> {
    let mentions = numbers(row, 9)?.into_iter().map(AccountId).collect();
    Ok(OutboxRow {
        conversation: ConversationId(row.get(16)?),
        refused: row.get::<_, Option<u32>>(12)?.map(ErrorCode),
        item: Item {
            local: LocalId(uint(row, 0)?),
            tag: row.get::<_, Option<[u8; 16]>>(13)?.map(PostTag),
            writer: WriterId(row.get(2)?),
            number: row.get::<_, Option<i64>>(3)?.map(|number| PostNo(number.cast_unsigned())),
            created_ms: uint(row, 4)?,
            draft: Draft {
                kind: EventKind(row.get(5)?),
                refers_to: Seq(uint(row, 6)?),
                content_type: ContentType(row.get(7)?),
                crypto_epoch: uint(row, 8)?,
                mentions,
                body: blob(row, 10)?,
                forwarded: row.get(14)?,
                extensions: Wire::from_bytes(&blob(row, 15)?).unwrap_or_default(),
                state: PostState::default(),
            },
            void: row.get::<_, Option<u32>>(11)?.map(ErrorCode),
        },
    })
}
