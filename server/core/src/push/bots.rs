//! Decides which messages go to the webhooks of bots.
//!
//! A person gets one notification for a burst of messages, but a bot gets each message that
//! addresses it. So bots have their own [`Planner`](super::Planner) and their own settled id. A
//! look reads one page of the log, and the next look continues after it.
//!
//! A call that a bot has not accepted after some minutes becomes a [`LateCall`] in the state, and is
//! repeated from there for [`KEPT_MS`]. So a bot that is down does not hold the settled id back,
//! from which a new leader would call all other bots again.
//!
//! Nearly all messages address no bot. They cause no look: see [`KnownPeople`].

use std::collections::BTreeSet;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ContentType, EventKind, PostExtension};

use crate::command::LateCall;
use crate::conversation::{ConversationRow, ReadError, SERVICES, View, read};
use crate::directory::AccountRow;
use crate::store::StateRead;

/// The number under which the settled id of bots is stored. Push services count up from 1.
pub const SERVICE: u16 = SERVICES - 1;
/// The time between two looks at one conversation. 50 ms: not noticeable, and enough for 2,500
/// events a second.
pub const PAUSE_MS: u64 = 50;
/// Limit of unfinished calls to one bot on a node: 1/32 of the queue of webhooks, so that a bot
/// that is down leaves room for the others.
pub const CALLS: usize = 256;
/// The age of a message at which its late call is given up. 7 days, as for the events of backends.
pub const KEPT_MS: u64 = 7 * 86_400_000;
/// Limit of events in a page. Each may need the rows of 64 members.
const EVENTS: u64 = 128;
/// Limit of bytes in a page: eight of the largest events.
const BYTES: usize = 256 * 1024;
/// Limit of the accounts in one generation of [`KnownPeople`]: about 2 MB. There are two.
const KNOWN_PEOPLE: usize = 100_000;

/// The accounts that earlier looks have found to be no bots. An account never becomes a bot.
#[derive(Debug, Default)]
pub struct KnownPeople {
    young: BTreeSet<AccountId>,
    old: BTreeSet<AccountId>,
}

impl KnownPeople {
    /// Remembers the account, unless it is a bot. A forgotten account costs one more look.
    pub fn learn(&mut self, account: &AccountRow) {
        if !account.is_bot() && self.young.insert(account.id) && self.young.len() >= KNOWN_PEOPLE {
            self.old = std::mem::take(&mut self.young);
        }
    }

    /// Returns whether a new event may address a bot, and so needs a look.
    pub fn needs_look(&self, peers: [AccountId; 2], body: &Bytes) -> bool {
        let Ok(event) = Event::decode_body(body.clone()) else { return true };
        addressed(peers, &event).any(|account| !self.young.contains(&account) && !self.old.contains(&account))
    }
}

/// A page of the log of a conversation.
#[derive(Debug, Clone)]
pub struct Page {
    pub row: ConversationRow,
    /// The messages, ascending, each with the members that it addresses. Only the directory knows
    /// which of these are bots. [`newest`] returns the text for a bot.
    pub messages: Vec<(Event, Vec<AccountId>)>,
    /// The last event of the page.
    pub last: Seq,
    /// The message id from which more events follow.
    pub rest: Option<MessageId>,
}

impl Page {
    /// Returns the page with only the message of a late call. `None` if its bot may not get it.
    pub fn of_late(store: &impl StateRead, partition: PartitionId, call: LateCall) -> Result<Option<Self>, ReadError> {
        let Some(row) = read::conversation(store, partition, call.conversation)? else { return Ok(None) };
        let event = newest(store, partition, call.conversation, call.bot, call.seq)?;
        Ok(event.map(|event| Self { row, messages: vec![(event, vec![call.bot])], last: call.seq, rest: None }))
    }

    /// Reads the events after `after`. `None` if there is no such conversation.
    pub fn read(
        store: &impl StateRead,
        partition: PartitionId,
        id: ConversationId,
        after: Seq,
    ) -> Result<Option<Self>, ReadError> {
        let Some(row) = read::conversation(store, partition, id)? else { return Ok(None) };
        let to = row.head.min(Seq(after.0 + EVENTS));
        let mut page = Self { row, messages: Vec::new(), last: after, rest: None };
        for stored in read::events(store, partition, id, after.next(), to, BYTES)? {
            let event = decode(stored)?;
            page.last = event.seq;
            page.rest = (event.seq < page.row.head).then_some(event.message_id);
            let mut members = Vec::new();
            for account in addressed(page.row.peers, &event).collect::<BTreeSet<_>>() {
                members.extend(is_addressee(store, partition, id, account, event.seq)?.then_some(account));
            }
            if !members.is_empty() {
                page.messages.push((event, members));
            }
        }
        Ok(Some(page))
    }
}

/// Returns a message with its newest text. `None` if the bot may not get it any more: the bot has
/// left, the text is erased, or the last edit is hidden from the bot.
pub fn newest(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    bot: AccountId,
    seq: Seq,
) -> Result<Option<Event>, ReadError> {
    let event = read::event(store, partition, id, seq)?.map(decode).transpose()?;
    let Some(event) = event.filter(is_for_bots) else { return Ok(None) };
    let last = read::last_edit(store, (partition, id), seq)?.map_or(seq, |edit| edit.seq);
    if !is_addressee(store, partition, id, bot, seq)? || !is_addressee(store, partition, id, bot, last)? {
        return Ok(None);
    }
    read::edited(store, (partition, id), event, |_| true).map(Some)
}

/// Automatic messages are left out, so that bots cannot answer each other for ever. So are imported
/// messages, which have no device.
fn is_for_bots(event: &Event) -> bool {
    event.kind == EventKind::Message
        && event.device.0 != 0
        && event.content_type != ContentType::Erased
        && !event.extensions.has(PostExtension::Automatic)
}

/// Returns the mentioned accounts, and the other account of a direct conversation.
fn addressed(peers: [AccountId; 2], event: &Event) -> impl Iterator<Item = AccountId> {
    let peers = peers.into_iter().filter(|peer| *peer != AccountId(0));
    let mentioned = event.mentions.iter().map(|mention| mention.account);
    peers.chain(mentioned).filter(|account| *account != event.author && is_for_bots(event))
}

/// Shared history is not news: a bot must not answer a message from before it joined.
fn is_addressee(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    account: AccountId,
    seq: Seq,
) -> Result<bool, ReadError> {
    Ok(View::read(store, partition, id, account)?
        .is_some_and(|View { member, .. }| member.is_member() && member.was_present(seq) && member.may_see(seq)))
}

fn decode(stored: read::StoredEvent) -> Result<Event, ReadError> {
    Event::decode_body(stored.body).map_err(|_| ReadError::Inconsistent("an event does not decode"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conversation::Services;
    use crate::push::Planner;

    const ID: ConversationId = ConversationId([1; 16]);

    #[test]
    fn a_look_for_bots_continues_where_the_last_one_ended() {
        let mut planner = Planner::new(MessageId(0), MessageId(1));
        let from = planner.search().unwrap();
        planner.searched(from, false);
        planner.message(ID, Seq(2), MessageId(20), 0);
        let due = planner.next(0).unwrap();
        planner.message(ID, Seq(3), MessageId(30), 0);
        planner.moved(MessageId(90));
        planner.handled(&due, Seq(4), None, 1, 0);
        let due = planner.next(1).unwrap();
        assert_eq!(due.after, Seq(4), "message 3 is not sent twice");
        planner.handled(&due, Seq(6), Some(MessageId(70)), 1, 1);
        assert_eq!(planner.settled(SERVICE), MessageId(69), "a new leader would send the rest");
        let due = planner.next(2).unwrap();
        assert_eq!(due.after, Seq(6));
        planner.handled(&due, Seq(9), None, 1, 2);
        assert_eq!((planner.next(3), planner.settled(SERVICE)), (None, MessageId(90)));
    }

    #[test]
    fn bots_get_old_messages_that_a_search_finds_after_newer_ones() {
        let mut planner = Planner::new(MessageId(80), MessageId(1));
        planner.message(ID, Seq(9), MessageId(90), 0);
        let due = planner.next(0).unwrap();
        planner.handled(&due, Seq(9), None, 1, 0);
        planner.found(ID, Seq(2), MessageId(30), Services::one(SERVICE), 0);
        assert_eq!(planner.next(1).unwrap().after, Seq(2));
    }
}
