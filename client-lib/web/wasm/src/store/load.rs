//! Loads the rows that the core keeps in memory.

use bytes::Bytes;
use rove_client_core::error::Error;
use rove_client_core::storage::store::{AppInfo, Loaded, NameRow, OutboxRow};
use rove_client_core::types::AccountInfo;
use rove_protocol::error::DecodeError;
use rove_protocol::message::AvatarId;
use rove_protocol::wire::{Reader, Wire as _};

use super::read::events;
use super::rows::{take, take_account, take_conversation, take_many, take_post};
use super::{Result, Row, Scan, Table, VERSION, VERSION_WITH_KEYS, damaged};
use crate::io::Io;

/// How many conversations are read at the same time. Each scan is a round trip to the browser's
/// database, and keeps a page in memory.
const SCANS_AT_ONCE: usize = 16;

/// Returns whether the store has keys for encryption. It reads one row.
pub(crate) async fn has_keys(io: &Io) -> Result<bool> {
    let rows = Scan::within(io, &Table::Version.key()).all().await?;
    Ok(rows.first().and_then(|row| u32::from_bytes(&row.value)) == Some(VERSION_WITH_KEYS))
}

pub(crate) async fn load(io: &Io) -> Result<Loaded> {
    let rows = Scan::new(io, Table::Version.key(), Table::Event.key()).all().await?;
    let version = rows.first().filter(|row| row.key == Table::Version.key()).map(|row| u32::from_bytes(&row.value));
    match version {
        // No log-in has begun in this store.
        None => return Ok(Loaded::default()),
        Some(Some(VERSION | VERSION_WITH_KEYS)) => {}
        Some(Some(found @ 1..)) => {
            return Err(Error::StoreVersion { found: found.into(), known: VERSION_WITH_KEYS.into() });
        }
        Some(_) => return Err(damaged()),
    }
    let mut loaded = Loaded::default();
    for row in rows {
        add(&mut loaded, row).map_err(|_| damaged())?;
    }
    let Some(me) = loaded.account.as_ref().map(|account| account.account) else { return Ok(loaded) };
    let mut unread = loaded.conversations.iter().filter(|row| row.read < row.held.cursor).peekable();
    while unread.peek().is_some() {
        let mut scans = Vec::new();
        for row in unread.by_ref().take(SCANS_AT_ONCE) {
            let (log, (counted, until)) = (Table::Event.of(row.id), row.counted());
            *loaded.unread.entry(row.id).or_default() = counted;
            if row.unread.is_empty() {
                loaded.outdated.push(row.id);
            }
            // Usually the range is empty, and the database is not asked.
            let scan = Scan::new(io, log.number(until.0).end(), log.number(row.held.cursor.0).end());
            scans.push((row.id, scan.ask(), scan));
        }
        for (id, mut next, mut scan) in scans {
            while let Some(asked) = next {
                let rows = scan.take(asked.await)?;
                next = scan.ask();
                for event in &events(rows) {
                    loaded.unread.entry(id).or_default().newer(event, me);
                }
            }
        }
    }
    Ok(loaded)
}

/// Rows come in the order of their keys. So the last row of a counter has the highest number.
fn add(loaded: &mut Loaded, row: Row) -> std::result::Result<(), DecodeError> {
    let reader = &mut Reader::new(row.value.clone());
    match Table::LOADED.iter().find(|table| row.key.0.starts_with(&[**table as u8])) {
        Some(Table::Account) => loaded.account = Some(take_account(reader)?),
        Some(Table::Writer) => loaded.writer = take(reader)?,
        Some(Table::Nodes) => loaded.nodes = take_many(reader)?,
        Some(Table::NetworksWithoutUdp) => loaded.networks_without_udp = take_many(reader)?,
        Some(Table::Decisions) => loaded.decisions = row.value,
        Some(Table::LastLocal) => loaded.last_local = take(reader)?,
        Some(Table::Conversation) => loaded.conversations.push(take_conversation(reader)?),
        Some(Table::Outbox) => {
            let (conversation, item) = take_post(reader)?;
            loaded.outbox.push(OutboxRow { conversation, item, refused: None });
        }
        Some(Table::Refused) => {
            let local: u64 = take(reader)?;
            if let Some(post) = loaded.outbox.iter_mut().find(|post| post.item.local.0 == local) {
                post.refused = Some(take(reader)?);
            }
        }
        Some(Table::LastNumber) => {
            let (conversation, writer, number) = (take(reader)?, take(reader)?, take(reader)?);
            loaded.numbers.pop_if(|lower| (lower.0, lower.1) == (conversation, writer));
            loaded.numbers.push((conversation, writer, number));
        }
        Some(Table::Inbox) => loaded.inbox.push((take(reader)?, take(reader)?)),
        Some(Table::Name) => {
            let (account, handle, name) = (take(reader)?, take(reader)?, take(reader)?);
            // Rows from before avatars end here.
            let avatar = if reader.remaining() > 0 { take::<Option<_>>(reader)?.map(AvatarId) } else { None };
            // Rows from before back ends end here.
            let (is_bot, user_id) = if reader.remaining() > 0 { (take(reader)?, take(reader)?) } else { (false, None) };
            let info = AccountInfo { account, handle, name, avatar };
            loaded.names.push(NameRow { info, app: AppInfo { is_bot, user_id } });
        }
        Some(Table::Expiring) => _ = loaded.expiring.insert((take(reader)?, take(reader)?, take(reader)?)),
        Some(Table::Keys) => loaded.keys.push((Bytes::from(row.key.0).slice(1..), row.value)),
        _ => {}
    }
    Ok(())
}
