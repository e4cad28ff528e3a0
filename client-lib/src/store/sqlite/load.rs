//! Loads the client's state when a store is opened.

use std::collections::BTreeMap;

use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::sync::Held;
use rove_client_core::messages::drafts::Drafts;
use rove_client_core::messages::unread::{ServerCount, Unread};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{AvatarId, Body as _, Event, KnownEvent, LineStanding, UnreadMention};
use rove_protocol::registry::{self, ConversationKind, Role};
use rove_protocol::wire::Wire;
use rusqlite::{Connection, OptionalExtension, Params, Row};

use super::values::{blob, int, numbers, sixteen, small, uint};
use super::{keys, outbox};
use rove_client_core::storage::store::{AccountRow, AppInfo, ConversationRow, DeviceRecord, Listed, Loaded, NameRow};
use rove_client_core::types::AccountInfo;

fn all<T>(
    connection: &Connection,
    sql: &str,
    read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
) -> rusqlite::Result<Vec<T>> {
    connection.prepare(sql)?.query_map([], read)?.collect()
}

pub(super) fn account(connection: &Connection) -> rusqlite::Result<Option<AccountRow>> {
    connection
        .query_row(
            "SELECT server, account, device, handle, secret, access_token, refresh_token, * FROM account",
            [],
            |row| {
                Ok(AccountRow {
                    server: row.get(0)?,
                    account: AccountId(uint(row, 1)?),
                    device: DeviceId(uint(row, 2)?),
                    handle: row.get(3)?,
                    secret: blob(row, 4)?,
                    access_token: row.get(5)?,
                    refresh_token: row.get(6)?,
                    // An extension of the app may read the store before the app has migrated it.
                    user_id: row.get("user_id").unwrap_or_default(),
                })
            },
        )
        .optional()
}

/// Loads all data that the client has in memory, except the writer.
pub(super) fn load(connection: &Connection) -> rusqlite::Result<Loaded> {
    let outdated = "SELECT id FROM conversations WHERE listed IS NULL";
    Ok(Loaded {
        outdated: all(connection, outdated, |row| sixteen(row, 0).map(ConversationId))?,
        numbers: all(
            connection,
            "SELECT id, writer, last FROM numbers JOIN conversations USING (conversation)",
            |row| Ok((ConversationId(sixteen(row, 0)?), WriterId(sixteen(row, 1)?), PostNo(uint(row, 2)?))),
        )?,
        names: names(connection, "", [])?,
        keys: keys::load(connection)?,
        ..conversations(connection, "")?
    })
}

/// Loads the conversations of a WHERE clause, the outbox, and the tables that are always small.
pub(super) fn conversations(connection: &Connection, selected: &str) -> rusqlite::Result<Loaded> {
    let account = account(connection)?;
    let conversations = all(connection, &format!("SELECT * FROM conversations {selected}"), load_conversation)?;
    let unread =
        account.as_ref().map_or(Ok(BTreeMap::new()), |me| load_unread(connection, &conversations, me.account))?;
    let last_local = connection.query_row("SELECT last_local FROM writer", [], |row| uint(row, 0)).optional()?;
    let expiring = format!("SELECT at_ms, id, seq FROM expiring JOIN conversations USING (conversation) {selected}");
    let expiring =
        all(connection, &expiring, |row| Ok((uint(row, 0)?, ConversationId(sixteen(row, 1)?), Seq(uint(row, 2)?))))?;
    Ok(Loaded {
        account,
        conversations,
        unread,
        outbox: all(
            connection,
            "SELECT outbox.*, id FROM outbox JOIN conversations USING (conversation) ORDER BY local",
            outbox::load,
        )?,
        inbox: all(connection, "SELECT partition, message_id FROM inbox", |row| {
            Ok((PartitionId(row.get(0)?), MessageId(uint(row, 1)?)))
        })?,
        nodes: all(connection, "SELECT address FROM nodes ORDER BY rank", |row| row.get(0))?,
        networks_without_udp: all(connection, "SELECT name FROM networks_without_udp ORDER BY rank", |row| row.get(0))?,
        decisions: all(connection, "SELECT record FROM decisions", |row| blob(row, 0))?.pop().unwrap_or_default(),
        last_local: last_local.unwrap_or(0),
        expiring: expiring.into_iter().collect(),
        ..Loaded::default()
    })
}

/// Returns the messages of other accounts than `me` after each conversation's read position.
fn load_unread(
    connection: &Connection,
    rows: &[ConversationRow],
    me: AccountId,
) -> rusqlite::Result<BTreeMap<ConversationId, Unread>> {
    let uncounted = "SELECT event FROM conversations CROSS JOIN events USING (conversation)
                     WHERE id = ?1 AND seq > ?2 AND seq <= cursor ORDER BY seq";
    let mut all = BTreeMap::new();
    for row in rows.iter().filter(|row| row.read < row.held.cursor) {
        let (mut unread, until) = row.counted();
        if until < row.held.cursor {
            let mut statement = connection.prepare_cached(uncounted)?;
            for event in statement.query_map((row.id.0, int(until.0)), |row| blob(row, 0))? {
                // A damaged event is reported when it is shown.
                if let Ok(event) = Event::decode_body(event?) {
                    unread.newer(&event, me);
                }
            }
        }
        all.insert(row.id, unread);
    }
    Ok(all)
}

/// Loads the names of a WHERE clause.
pub(super) fn names(connection: &Connection, selected: &str, values: impl Params) -> rusqlite::Result<Vec<NameRow>> {
    let sql = format!("SELECT account, handle, name, avatar, is_bot, user_id FROM names {selected}");
    connection.prepare_cached(&sql)?.query_map(values, load_name)?.collect()
}

fn load_name(row: &Row<'_>) -> rusqlite::Result<NameRow> {
    let avatar = row.get::<_, Option<[u8; 8]>>(3)?.map(AvatarId);
    let info = AccountInfo { account: AccountId(uint(row, 0)?), handle: row.get(1)?, name: row.get(2)?, avatar };
    Ok(NameRow { info, app: AppInfo { is_bot: row.get(4)?, user_id: row.get(5)? } })
}

fn load_conversation(row: &Row<'_>) -> rusqlite::Result<ConversationRow> {
    // Older stores have mentions without authors.
    let authors = numbers(row, 24)?.into_iter().chain(std::iter::repeat(0)).map(AccountId);
    let standing = LineStanding { standing: registry::Standing(small(row, 22)?), by: AccountId(uint(row, 23)?) };
    let thread = |one: &[u64]| UnreadMention { seq: Seq(one[0]), thread: Seq(one[1]), author: AccountId(one[2]) };
    let (record, settings) = DeviceRecord::split(Wire::from_bytes(&blob(row, 26)?).unwrap_or_default());
    Ok(ConversationRow {
        id: ConversationId(sixteen(row, 1)?),
        partition: PartitionId(row.get(2)?),
        kind: ConversationKind(small(row, 3)?),
        role: Role(small(row, 4)?),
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
        settings,
        record,
        asking: numbers(row, 27)?.into_iter().map(AccountId).collect(),
        unread: blob(row, 30)?,
        listed: Listed::Needed,
    })
}
