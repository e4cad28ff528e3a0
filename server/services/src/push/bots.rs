//! Looks at one conversation for bots: reads a page of its log, and prepares a call to the webhook
//! of each addressed bot.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt as _;
use rove_core::command::LateCall;
use rove_core::conversation::ConversationRow;
use rove_core::directory::{AccountRow, AccountState, Digest, DirectoryError, DirectoryRead, PushTargetRow};
use rove_core::push::Due;
use rove_core::push::bots::{Page, newest};
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::message::Event;
use rove_push::{Job, Message, Wanted};
use serde_json::{Value, json};

use super::Push;
use super::content::name_of;
use super::look::{Ready, address};
use crate::readable;

/// The calls for a page. `last` and `rest` are those of the [`Page`].
pub(super) struct Calls {
    pub(super) messages: Vec<Addressed>,
    pub(super) last: Seq,
    pub(super) rest: Option<MessageId>,
}

/// A message, with a call for each of its bots.
pub(super) struct Addressed {
    pub(super) seq: Seq,
    pub(super) message_id: MessageId,
    pub(super) jobs: Vec<(AccountId, Ready)>,
}

/// Accounts, each with its webhook if it is an active bot.
type Accounts = BTreeMap<AccountId, (AccountRow, Option<PushTargetRow>)>;

/// Prepares the calls for the next page. `None` if a read fails.
pub(super) async fn look(push: &Push, partition: PartitionId, due: &Due) -> Option<Calls> {
    let id = due.conversation;
    let after = due.after;
    let page = logged(push.node.read(move |state| Page::read(state, partition, id, after)).await.ok()?)?;
    match page {
        Some(page) => prepare(push, id, page).await,
        None => Some(Calls { messages: Vec::new(), last: after, rest: None }),
    }
}

/// Prepares a late call, unless its bot may not get it or has no webhook. `None` if a read fails.
pub(super) async fn look_late(push: &Push, partition: PartitionId, call: LateCall) -> Option<Vec<Ready>> {
    let page = logged(push.node.read(move |state| Page::of_late(state, partition, call)).await.ok()?)?;
    let Some(page) = page else { return Some(Vec::new()) };
    let calls = prepare(push, call.conversation, page).await?;
    Some(calls.messages.into_iter().flat_map(|message| message.jobs).map(|(_, ready)| ready).collect())
}

async fn prepare(push: &Push, id: ConversationId, Page { row, messages, last, rest }: Page) -> Option<Calls> {
    let named = messages.iter().flat_map(|(event, members)| members.iter().copied().chain([event.author])).collect();
    let accounts = accounts(push, named).await?;
    for (account, _) in accounts.values() {
        push.news.known.write().learn(account);
    }
    let messages = messages.iter().map(|(event, members)| {
        let jobs = members.iter().filter_map(|member| {
            let (bot, Some(webhook)) = accounts.get(member)? else { return None };
            let content = content(id, &row, event, &accounts.get(&event.author)?.0, bot);
            Some((bot.id, ready(push, id, event, webhook, content)?))
        });
        Addressed { seq: event.seq, message_id: event.message_id, jobs: jobs.collect() }
    });
    Some(Calls { messages: messages.collect(), last, rest })
}

fn logged<T>(read: Result<T, impl Display>) -> Option<T> {
    read.inspect_err(|error| tracing::error!(%error, "the webhooks of bots are delayed: a read has failed")).ok()
}

async fn accounts(push: &Push, ids: BTreeSet<AccountId>) -> Option<Accounts> {
    if ids.is_empty() {
        return Some(Accounts::new());
    }
    // A directory that lags may lack a bot or its new webhook, and the bot would miss a message.
    let wanted = ids.len();
    let ids = Vec::from_iter(ids);
    let may_lag = |found: &Result<Accounts, DirectoryError>| {
        found.as_ref().is_ok_and(|found| found.len() < wanted || found.values().any(|(row, _)| row.is_bot()))
    };
    let read = push.node.read_directory_linearizable(may_lag, move |directory| {
        let entry = |row: AccountRow| webhook(directory, &row).map(|webhook| (row.id, (row, webhook)));
        directory.accounts(&ids)?.into_iter().map(entry).collect()
    });
    logged(read.await.ok()?)
}

fn webhook(directory: &dyn DirectoryRead, row: &AccountRow) -> Result<Option<PushTargetRow>, DirectoryError> {
    Ok(if row.is_bot() && row.state == AccountState::Active { directory.push_targets_of(row.id)?.pop() } else { None })
}

/// Returns the part of a call that no edit changes.
fn content(id: ConversationId, row: &ConversationRow, event: &Event, author: &AccountRow, bot: &AccountRow) -> Value {
    json!({
        "bot": bot.handle,
        "conversation": id.to_string(),
        "kind": row.kind.to_string(),
        "title": row.title,
        "seq": event.seq.0,
        "time_ms": event.time_ms,
        "author": { "account": author.id.0, "handle": author.handle, "name": name_of(author) },
        "format": event.extensions.is_formatted(),
        "reply_to": (event.refers_to.0 > 0).then_some(event.refers_to.0),
        "thread": event.extensions.thread().map(|root| root.0),
        "expires_s": event.extensions.expires_s(),
    })
}

fn with_text(mut content: Value, message: &Event) -> Value {
    // Bots cannot download files, so their webhooks get no keys.
    let file = |file: readable::DescribedFile| json!({ "kind": file.kind, "name": file.name, "size": file.size });
    content["files"] = readable::files(message).into_iter().map(file).collect();
    content["text"] = readable::text(message).unwrap_or_default().into();
    content
}

/// Prepares one call. `None` if the address cannot be decrypted.
fn ready(push: &Push, id: ConversationId, event: &Event, target: &PushTargetRow, content: Value) -> Option<Ready> {
    let PushTargetRow { account: bot, device, digest, .. } = *target;
    // The id is the same on every node. Unlike a seq, a message id is not used again after the
    // restore of a backup.
    let call = Digest::of_parts(&[b"bot", &id.0, &event.message_id.0.to_be_bytes(), &bot.0.to_be_bytes()]);
    let message = Message::for_webhook(*call.0.first_chunk()?, Value::Null);
    let node = push.node.clone();
    let seq = event.seq;
    let left = Arc::new(AtomicBool::new(false));
    let partition = node.partition_of(id);
    let leaves = left.clone();
    let reader = node.clone();
    let load = move || {
        let node = reader.clone();
        let content = content.clone();
        async move {
            let read = node.read(move |state| newest(state, partition, id, bot, seq)).await;
            Some(with_text(content, &logged(read.ok()?)??))
        }
        .boxed()
    };
    let wanted = move || {
        let node = node.clone();
        let left = leaves.clone();
        async move {
            if node.leader(partition) != Some(node.id()) {
                // The next leader makes this call.
                left.store(true, Ordering::Relaxed);
                return Wanted::No;
            }
            let visible = node.read(move |state| newest(state, partition, id, bot, seq)).await;
            let registered = node.read_directory(move |rows| -> Result<bool, DirectoryError> {
                Ok(rows.admits(device)? && rows.push_target(device)?.is_some_and(|row| row.digest == digest))
            });
            // A read that fails must not lose the message.
            let is_over = matches!(visible, Ok(Ok(None))) || matches!(registered.await, Ok(Ok(false)));
            if is_over { Wanted::No } else { Wanted::Yes }
        }
        .boxed()
    };
    Some(Ready { device, digest, job: Job::new(address(push, target)?, message).wanted(wanted).content(load), left })
}
