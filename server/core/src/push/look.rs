//! Decides which members of one conversation get a push notification for its new messages.

use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind, PostExtension};

use super::rules::{Facts, Look, Verdict, level, verdict};
use crate::conversation::{ConversationRow, MemberRow, ReadError, View, read};
use crate::store::StateRead;

/// The most events read from the end of the log. If there are more new messages, the newest decide.
const EVENTS: u64 = 64;
/// Bytes of events read at once. Each event has at most 32 KiB.
const BYTES: usize = 256 * 1024;
/// The first message of a direct conversation follows the event that created it.
const FIRST_MESSAGE: Seq = Seq(2);
/// Members read at once: some 100 KB.
pub const PAGE: usize = 1_000;

/// What a look needs to know of accounts beside the rows of the conversation.
pub trait People {
    /// Returns whether the account has a session in the foreground, on any node.
    fn is_attentive(&self, account: AccountId) -> bool;
    fn has_blocked(&self, account: AccountId, other: AccountId) -> bool;
    /// Returns the accounts that the account blocks, ascending.
    fn blocked_by(&self, account: AccountId) -> Vec<AccountId>;
}

/// The new messages of a conversation, without their texts.
#[derive(Debug, Clone)]
pub struct News {
    pub row: ConversationRow,
    after: Seq,
    /// Seq, author and thread of each message, ascending.
    messages: Vec<(Seq, AccountId, Option<Seq>)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recipient {
    pub account: AccountId,
    /// The newest message that the notification covers.
    pub seq: Seq,
    /// An earlier message that the notification covers too, or else `seq`.
    pub earlier: Seq,
    pub mentioned: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Looked {
    pub push: Vec<Recipient>,
    pub wait: Vec<AccountId>,
    /// The last member of the page, if there may be more.
    pub next: Option<AccountId>,
}

impl News {
    /// Reads the messages after `after`. `None` if there is no such conversation.
    pub fn read(
        store: &impl StateRead,
        partition: PartitionId,
        id: ConversationId,
        after: Seq,
    ) -> Result<Option<Self>, ReadError> {
        let Some(mut row) = read::conversation(store, partition, id)? else { return Ok(None) };
        // `@here` is a mention only for the devices that are connected.
        for mention in std::mem::take(&mut row.everyone).into_iter().filter(|mention| mention.seq > after) {
            let event = read::event(store, partition, id, mention.seq)?.map(|event| event.decode()).transpose()?;
            row.everyone
                .extend(event.is_none_or(|event| !event.extensions.has(PostExtension::Here)).then_some(mention));
        }
        let from = Seq(after.0.max(row.head.0.saturating_sub(EVENTS))).next();
        let mut messages = Vec::new();
        // The last message may be older than the events that are read.
        if row.last_message > after
            && row.last_message < from
            && let Some(event) = read::event(store, partition, id, row.last_message)?
            && may_notify(&event.decode()?)
        {
            messages.push((row.last_message, row.last_author, None));
        }
        let mut next = from;
        while next <= row.head {
            let events = read::events(store, partition, id, next, row.head, BYTES)?;
            let Some(last) = events.last() else { break };
            next = last.seq.next();
            for event in &events {
                let event = event.decode()?;
                let message = (event.seq, event.author, read::thread_of(store, (partition, id), &event)?);
                messages.extend(may_notify(&event).then_some(message));
            }
        }
        Ok(Some(Self { row, after, messages }))
    }

    pub fn look(
        &self,
        store: &impl StateRead,
        (partition, id): (PartitionId, ConversationId),
        members: Members<'_>,
        now_ms: u64,
        people: &dyn People,
    ) -> Result<Looked, ReadError> {
        let mut looked = Looked::default();
        let (look, rows) = match members {
            Members::After(from) => {
                let page = read::members(store, partition, id, from, PAGE)?;
                looked.next = if page.len() == PAGE { page.last().map(|(account, _)| *account) } else { None };
                (Look::First, page)
            }
            Members::These(accounts) => {
                let mut rows = Vec::with_capacity(accounts.len());
                for account in accounts {
                    rows.extend(read::member(store, partition, id, *account)?.map(|row| (*account, row)));
                }
                (Look::Second, rows)
            }
        };
        for (account, member) in rows {
            let member = self.row.effective(member);
            let level = level(&member.preferences, now_ms);
            let wants_all = level.allows(self.row.member_count, false);
            let Some(recipient) = self.unread(account, &member, wants_all, people) else { continue };
            let facts = Facts {
                member: member.is_member() && self.is_wanted_by(account),
                unread: true,
                mentioned: recipient.mentioned,
                level,
                members: self.row.member_count,
                foreground: people.is_attentive(account),
            };
            match verdict(look, facts) {
                Verdict::Push => looked.push.push(recipient),
                Verdict::Wait => looked.wait.push(account),
                Verdict::Skip => {}
            }
        }
        Ok(looked)
    }

    /// Returns whether the account wants to hear of the conversation. Of a request that it has not
    /// answered, only the first message notifies it.
    fn is_wanted_by(&self, account: AccountId) -> bool {
        let asked = self.row.asker().is_some_and(|asker| asker != account);
        // In an encrypted conversation, a setting and a commit precede the first message.
        let new = self.messages.iter().filter(|(.., thread)| thread.is_none()).count() as u64;
        let is_first = self.messages.first().is_some_and(|(seq, ..)| *seq == FIRST_MESSAGE || new == self.row.messages);
        !asked || (is_first && !self.row.is_declined_by(account))
    }

    /// Returns the newest message that the member has not read and did not write.
    fn unread(
        &self,
        account: AccountId,
        member: &MemberRow,
        wants_all: bool,
        people: &dyn People,
    ) -> Option<Recipient> {
        let is_heard = |author: AccountId| author != account && !people.has_blocked(account, author);
        let unread = self.messages.iter().filter(|(seq, author, thread)| {
            member.has_not_read(*seq, *thread) && member.may_see(*seq) && is_heard(*author)
        });
        let reply = unread.clone().rfind(|(.., thread)| thread.is_some());
        let mut mentions = self.row.mentions(account, member).into_iter();
        // A mention may be older than the events that were read.
        let mention = mentions.rfind(|mention| mention.seq > self.after && is_heard(mention.author));
        let mention = mention.map(|mention| mention.seq);
        let mut unread = unread.map(|(seq, ..)| *seq);
        let seq = unread.next_back().or(mention)?;
        let earlier = match unread.next() {
            Some(first) if wants_all => first,
            _ => mention.unwrap_or(seq),
        };
        Some(Recipient { account, seq, earlier, mentioned: reply.is_some() || mention.is_some() })
    }
}

#[derive(Debug, Clone, Copy)]
pub enum Members<'a> {
    /// First look: a page of all members after this account.
    After(AccountId),
    /// Second look: only these members.
    These(&'a [AccountId]),
}

/// Returns whether an event is a message that is neither deleted nor expired.
pub fn may_notify(event: &Event) -> bool {
    event.kind == EventKind::Message && event.content_type != ContentType::Erased
}

/// Returns whether a push about the message at `seq` is still useful: the message has its text, and
/// the account is a member and has not read it.
pub fn is_wanted(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    account: AccountId,
    seq: Seq,
) -> Result<bool, ReadError> {
    let member = View::read(store, partition, id, account)?.map(|view| view.member);
    let Some(event) = read::event(store, partition, id, seq)? else { return Ok(false) };
    let event = event.decode()?;
    let thread = read::thread_of(store, (partition, id), &event)?;
    Ok(may_notify(&event) && member.is_some_and(|member| member.is_member() && member.has_not_read(seq, thread)))
}
