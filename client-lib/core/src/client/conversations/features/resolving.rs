//! Completes the mentions of queued posts, just before they are sent.
//!
//! 1. If the device lacks the message that a post answers or edits, it fetches that message.
//! 2. In a plain conversation, it asks the server for the unknown handles. The user of a backend
//!    first asks for them as user ids.
//! 3. In an encrypted conversation, the words after an `@` must not reach the server. So it loads
//!    the members instead. It also does so if the server refuses the second step. Only profiles
//!    have user ids, so it then loads those that it lacks.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    AccountRef, Body, Event, FetchRelated, FetchUp, FindAccounts, FindUsers, GetProfiles, HandleRef, Response, UserRef,
};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Method, PostExtension};

use super::Feature;
use super::loader::{Handle, Load, Loader};
use crate::accounts::people::{FoundPeople, PeopleOptions};
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{RequestTicket, events_from, is_overload};
use crate::client::conversations::table::{Table, mentions};
use crate::client::io::{Io, LinkEvent};
use crate::event_facts::received;
use crate::files;
use crate::messages::mention;
use crate::messages::timeline::{newest, thread_of};
use crate::outbox::{Draft, Effects, Item, LocalId, Privacy, Unresolved};

const PAGE: usize = limits::FOUND_PEOPLE as usize;
/// Limit of the pages of members for one look-up. 10 pages are five passes through the largest
/// encrypted group, or the 500 most active members of a plain one.
const PAGES: usize = 10;

#[derive(Debug)]
enum Step {
    Target(Handle<()>),
    Handles(LookUp),
}

#[derive(Debug, Default)]
struct LookUp {
    /// The posts that the answer resolves, unless the user edits them in the meantime.
    posts: Vec<Item>,
    /// The members so far. A new message changes their order, so a pass can miss some.
    members: Vec<AccountId>,
    pages: usize,
    /// The handles to ask for, unless they turn out to be user ids.
    handles: Vec<String>,
}

/// The conversations that wait for the server.
#[derive(Debug, Default)]
pub(crate) struct Resolving(BTreeMap<ConversationId, Step>);

impl Resolving {
    /// Forgets the fetches that have ended.
    pub(crate) fn advance(&mut self) {
        self.0.retain(|_, step| !matches!(step, Step::Target(fetch) if !fetch.is_running()));
    }

    /// Asks for what the next posts of a conversation lack.
    pub(crate) fn look_up(&mut self, io: &mut Io, base: &mut Base, loader: &mut Loader, id: ConversationId) {
        if self.0.contains_key(&id) {
            return;
        }
        let mut look_up = LookUp::default();
        let mut user_ids = Vec::new();
        for (post, open) in base.table.get_or_add(id).outbox.to_resolve() {
            if open.lacks_target {
                let seq = post.draft.refers_to;
                self.0.insert(id, Step::Target(loader.start(move |load| resolve_target(load, id, seq))));
                return;
            }
            let (mut handles, mut ids) = unknown(base, &post, &open);
            if handles.is_empty() && ids.is_empty() {
                finish(io, &mut base.table, id, post, open);
                continue;
            }
            handles.retain(|handle| !look_up.handles.contains(handle));
            ids.retain(|user_id| !user_ids.contains(user_id));
            if look_up.handles.len() + handles.len() > limits::ACCOUNTS_PER_REQUEST
                || user_ids.len() + ids.len() > limits::PROFILES_WITH_IDS
            {
                break;
            }
            look_up.handles.append(&mut handles);
            user_ids.append(&mut ids);
            look_up.posts.push(post);
        }
        if look_up.posts.is_empty() {
            return;
        }
        if base.table.outbox(id).privacy() != Privacy::Plain {
            ask_for_members(base, id, 0);
        } else if user_ids.is_empty() {
            ask_for_handles(base, id, std::mem::take(&mut look_up.handles));
        } else {
            let find = FindUsers::new(user_ids.into_iter().map(UserRef::new).collect());
            base.exchange.requests.ask(RequestTicket::Mentions(id), &find);
        }
        self.0.insert(id, Step::Handles(look_up));
    }

    pub(crate) fn answered(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        id: ConversationId,
        method: Method,
        response: Response,
    ) {
        let Some(Step::Handles(look_up)) = self.0.get_mut(&id) else { return };
        let body = (response.code == ErrorCode::None).then_some(response.body);
        let mut posts = base.table.outbox(id).to_resolve();
        posts.retain(|(post, _)| look_up.posts.contains(post));
        if method == Method::FindAccounts {
            let Some(Ok(accounts)) = body.map(Body::decode_body) else { return ask_for_members(base, id, 0) };
            base.table.profiles_mut().take_accounts(io, accounts);
        } else if method == Method::FindUsers {
            let Some(Ok(profiles)) = body.map(Body::decode_body) else { return ask_for_members(base, id, 0) };
            base.table.profiles_mut().store_profiles(io, profiles);
            if posts.iter().any(|(post, open)| !unknown(base, post, open).0.is_empty()) {
                return ask_for_handles(base, id, std::mem::take(&mut look_up.handles));
            }
        } else if method == Method::GetProfiles {
            if let Some(Ok(profiles)) = body.map(Body::decode_body) {
                base.table.profiles_mut().store_profiles(io, profiles);
            }
        } else if let Some(Ok(found)) = body.map(Body::decode_body) {
            let FoundPeople { people, total, .. } = FoundPeople::of(found);
            for person in people {
                if !look_up.members.contains(&person.info.account) {
                    look_up.members.push(person.info.account);
                }
                base.table.profiles_mut().store_found(io, person.info);
            }
            look_up.pages += 1;
            if look_up.members.len() < total as usize && look_up.pages < PAGES {
                return ask_for_members(base, id, look_up.pages % (total as usize).div_ceil(PAGE));
            }
        }
        let lacking = std::iter::from_fn(|| look_up.members.pop());
        let lacking = lacking.filter(|account| base.table.profiles().lacks_user_id(*account));
        let accounts = lacking.take(limits::PROFILES_WITH_IDS).map(|account| AccountRef { account }).collect();
        let get = GetProfiles { accounts };
        if !get.accounts.is_empty() {
            return base.exchange.requests.ask(RequestTicket::Mentions(id), &get);
        }
        for (post, open) in posts {
            finish(io, &mut base.table, id, post, open);
        }
        self.0.remove(&id);
        base.exchange.subscriptions.touch(id);
    }
}

/// Completes the posts that answer or edit the message at `seq`. After an overload, the next
/// look-up begins again.
async fn resolve_target(mut load: Load, id: ConversationId, seq: Seq) {
    let mut target = None;
    match fetch_target(&mut load, id, seq, &mut target).await {
        Err(code) if is_overload(code) => load.back_off().await,
        _ => complete_posts(&mut load.io, &mut load.base.table, id, seq, target.as_ref()),
    }
    load.base.exchange.subscriptions.touch(id);
}

/// Fetches a message into `target`. If a post keeps its data, the message gets its last edit,
/// which has the text and the data. After a refusal, `target` has what has arrived before.
async fn fetch_target(
    load: &mut Load,
    id: ConversationId,
    seq: Seq,
    target: &mut Option<Event>,
) -> Result<(), ErrorCode> {
    let head = load.base.table.get_or_add(id).row.held.head;
    let mut page = load.fetch(FetchUp::Fetch(events_from(id, seq, 1, seq.min(head)))).await?;
    *target = page.events.into_iter().map(received).find(|event| event.seq == seq);
    let mut after = seq;
    let keeps_data = |(post, _): &(Item, Unresolved)| post.draft.state.keeps_data && post.draft.refers_to == seq;
    while let Some(message) = target
        && message.extensions.has(PostExtension::Replaced)
        && load.base.table.outbox(id).privacy() == Privacy::Plain
        && after < page.end.head
        && load.base.table.outbox(id).to_resolve().iter().any(keeps_data)
    {
        let limit = limits::PAGE_EVENTS;
        let fetch = FetchRelated { conversation: id, first: seq, last: seq, after, limit, seen: page.end.head };
        page = load.fetch(FetchUp::FetchRelated(fetch)).await?;
        *message = newest(message, page.events.into_iter().map(received).collect::<Vec<_>>().iter());
        after = page.end.last;
        if after <= seq {
            break;
        }
    }
    Ok(())
}

fn complete_posts(io: &mut Io, table: &mut Table, id: ConversationId, seq: Seq, target: Option<&Event>) {
    let is_plain = table.outbox(id).privacy() == Privacy::Plain;
    for (Item { local, mut draft, .. }, mut open) in table.outbox(id).to_resolve() {
        if !std::mem::take(&mut open.lacks_target) || draft.refers_to != seq {
            continue;
        }
        if draft.kind == EventKind::Edit {
            draft.state.unresolved = None;
            if let Some(message) = target {
                draft = edit_of(table, message, is_plain, draft);
            }
        } else {
            if let Some(message) = target {
                open.answers(&mut draft, (message.author, thread_of(message)), table.me().account);
            }
            draft = mentions::resolved(table, draft, open);
        }
        store(io, table, id, local, draft);
    }
}

/// Gives an edit its mentions, and the files and the data of its message. An encrypted edit takes
/// neither from the server, which could have made them up.
fn edit_of(table: &Table, message: &Event, is_plain: bool, edit: Draft) -> Draft {
    let mut message = Draft::of(message.clone());
    if !is_plain || message.extensions.has(PostExtension::Replaced) {
        // Without the old text, only the author that a reply answers can be told from the others.
        let is_reply = message.refers_to > message.extensions.thread().unwrap_or_default();
        message.mentions = if is_reply { Vec::from_iter(message.mentions.pop()) } else { Vec::new() };
    }
    let edit = mentions::with_mentions(table, &message, if is_plain { edit.after(&message) } else { edit });
    let (content_type, body) = files::with_text(message.content_type, &message.body, edit.caption());
    if !is_plain || content_type != ContentType::Files || body.len() > limits::BODY {
        return edit;
    }
    Draft { content_type, body, extensions: edit.extensions.with_files(&message.files()), ..edit }
}

/// Returns the handles and the user ids that a post has to look up.
fn unknown(base: &Base, post: &Item, open: &Unresolved) -> (Vec<String>, Vec<String>) {
    let text = post.draft.caption();
    let known = mentions::handles_for(&base.table, &text);
    let mut handles = mention::unknown(&text, open.formatted, &known);
    // The server rejects requests with a longer handle.
    handles.retain(|handle| handle.len() <= limits::HANDLE);
    let user_ids = mention::unknown_users(&text, open.formatted, &known);
    (handles, if base.table.me().is_user() { user_ids } else { Vec::new() })
}

fn ask_for_handles(base: &mut Base, id: ConversationId, handles: Vec<String>) {
    let find = FindAccounts { handles: handles.into_iter().map(|handle| HandleRef { handle }).collect() };
    base.exchange.requests.ask(RequestTicket::Mentions(id), &find);
}

fn ask_for_members(base: &mut Base, id: ConversationId, page: usize) {
    let find = PeopleOptions::new(Some(id), page * PAGE, PAGE).request("");
    base.exchange.requests.ask(RequestTicket::Mentions(id), &find);
}

/// Releases a post. Handles that are still unknown mention nobody.
fn finish(io: &mut Io, table: &mut Table, id: ConversationId, post: Item, open: Unresolved) {
    let mut draft = mentions::resolved(table, post.draft, open);
    draft.state.unresolved = None;
    store(io, table, id, post.local, draft);
}

fn store(io: &mut Io, table: &mut Table, id: ConversationId, local: LocalId, draft: Draft) {
    let mut effects = Effects::default();
    table.outbox(id).complete(local, draft, &mut effects);
    table.outbox_effects(io, id, effects);
}

impl Feature for Resolving {
    fn link_event(&mut self, _: &mut Io, _: &mut Base, event: &LinkEvent) {
        if matches!(event, LinkEvent::Ended) {
            self.0.clear();
        }
    }
}
