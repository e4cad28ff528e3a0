//! The open conversation: loads its timeline, and sends messages.

use std::collections::BTreeMap;

use futures::FutureExt as _;
use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::registry::{ConversationKind, ErrorCode};
use rove_client::{
    Client, Content, Conversation, DELETED_ACCOUNT, Feed, Person, PostOptions, Right, SavedDraft, Standing,
    StreamedMessage,
};
use unicode_width::UnicodeWidthStr as _;

use super::jumps::Timeline;
use super::reading::unread_after;
use super::{App, Done, PAGE, UiError, apply};
use crate::caution::Caution;
use crate::ui::state::{Mark, MoreItems, Outgoing, Pane};
use crate::ui::{layout, view};
use crate::{consent, explain, users};

/// The open conversation, with the lists of the client.
pub(super) struct Open {
    pub(super) conversation: Conversation,
    /// The timeline, or the open thread.
    pub(super) shown: Timeline,
    /// The timeline, while a thread is open.
    pub(super) behind: Timeline,
    /// True until the first key or jump. A catch-up may still reveal earlier unread messages, and
    /// the timeline then moves there.
    pub(super) seeks_unread: bool,
    /// The drafts as they were stored last, by their thread.
    pub(super) saved: BTreeMap<Option<Seq>, SavedDraft>,
    people: Feed<Person>,
    persons: Vec<Person>,
    streamed_feed: Feed<StreamedMessage>,
    /// The messages that the backend is still writing, also in threads.
    pub(super) streamed: Vec<StreamedMessage>,
    /// The number of lost messages when the timeline was drawn.
    pub(super) lost: usize,
    /// Whether the handles of the members were requested since the members changed.
    pub(super) has_handles: bool,
    pub(super) searches: super::mentions::Searches,
    /// The newest change of the members in the timeline.
    members_changed: Option<Seq>,
}

impl App {
    pub(super) fn is_open(&self, id: ConversationId) -> bool {
        self.open.as_ref().is_some_and(|open| open.conversation.id() == id)
    }

    pub(super) async fn open(&mut self, id: ConversationId) -> Result<(), UiError> {
        self.switch_to(id).await?;
        self.refresh_pane();
        self.resume_refused_edit().await
    }

    /// Opens a conversation, but does not show its items yet.
    pub(super) async fn switch_to(&mut self, id: ConversationId) -> Result<(), UiError> {
        self.stop_typing();
        if !self.may_leave().await? {
            return Ok(());
        }
        let conversation = match self.client.open_conversation(id).await {
            Ok(conversation) => conversation,
            Err(error @ rove_client::Error::Store(_)) => return Err(error.into()),
            Err(error) => {
                self.state.notice = Some(explain::error(&error));
                return Ok(());
            }
        };
        let read = conversation.read();
        let summary = self.client.summary(id);
        let summary = summary.as_ref();
        if summary.is_some_and(|summary| summary.marked_unread) {
            self.client.set_flag(id, rove_client::Flag::MarkedUnread, false).await?;
        }
        let group = summary.is_none_or(view::is_group);
        let shown = Timeline::new(conversation.unread_timeline(None, PAGE).await?);
        let unseen_after = unread_after(&self.client, &conversation, None);
        let pane = Pane { group, unseen_after, read_before: (read > Seq(0)).then_some(read), ..Pane::new(id) };
        self.visit += 1;
        self.state.show(pane);
        let saved: BTreeMap<_, _> = self.client.drafts(id).into_iter().map(|draft| (draft.thread, draft)).collect();
        for draft in saved.values() {
            self.state.set_draft(draft.clone());
        }
        self.open = Some(Open {
            shown,
            behind: Timeline::default(),
            seeks_unread: true,
            saved,
            people: conversation.people(),
            persons: Vec::new(),
            streamed_feed: conversation.streamed_messages(),
            streamed: Vec::new(),
            conversation,
            lost: 0,
            has_handles: false,
            searches: super::mentions::Searches::default(),
            members_changed: None,
        });
        self.refresh_rows();
        Ok(())
    }

    /// Updates everything in the pane except its items.
    pub(super) fn refresh_details(&mut self) {
        let Some(Open { conversation, .. }) = &self.open else { return };
        let Some(pane) = &mut self.state.pane else { return };
        let Some(summary) = conversation.summary() else { return };
        let summary = users::summary_by_ids(&self.client, summary);
        let online = self.presence.borrow().clone();
        let peer = summary.peer.as_ref().filter(|peer| !peer.handle.is_empty());
        pane.title = peer.map_or_else(|| view::title(&summary, &mut self.names), view::handle_and_name);
        pane.group = view::is_group(&summary);
        pane.hint = match conversation.post_limit() {
            Some(rove_client::Error::Server { message, .. }) => Some(message),
            _ => view::hint(summary.standing, pane.group, &mut self.names)
                .or_else(|| super::encryption::hint(&self.client, &summary, &mut self.names))
                .or_else(|| super::blocking::hint(&self.client, &mut self.names)),
        };
        pane.presence = view::peer_presence(&summary, &online);
        let status = summary.peer.as_ref().and_then(|peer| online.get(&peer.account)?.profile_status.as_ref());
        pane.status = status.map(|status| status.text.clone());
        // The hint explains the other standings.
        let has_rights = summary.kind == ConversationKind::Group && summary.standing == Standing::Normal;
        pane.read_only =
            (has_rights && !summary.can(Right::Post)).then(|| conversation.explain_refusal(ErrorCode::Forbidden));
        pane.link = conversation.link().map(|link| link.to_string());
        pane.asking = summary.asking.iter().map(consent::name).collect();
        (pane.role, pane.member_count, pane.settings) = (summary.role, summary.member_count, summary.settings);
        if pane.thread.is_none() {
            // Another device may have read further.
            pane.unseen_after = pane.unseen_after.map(|after| after.max(conversation.read()));
        }
    }

    /// Returns the options for a message in the open conversation, or in its open thread.
    pub(super) fn post_options(&self, reply_to: Option<Seq>, formatted: bool) -> PostOptions {
        let reply_to = reply_to.map(Into::into);
        let thread = self.state.root();
        PostOptions { reply_to, thread, formatted, ..PostOptions::default() }
    }

    pub(super) async fn send(&mut self, text: &str, reply_to: Option<Seq>, formatted: bool) -> Result<(), UiError> {
        self.stop_typing();
        let Some(open) = &self.open else { return Ok(()) };
        match open.conversation.post_with(text, self.post_options(reply_to, formatted)).await {
            // The timeline shows the result.
            Ok(post) => {
                self.ask_following(Some(post));
                self.find_outsiders(text, formatted);
                self.state.deselect();
                self.save_drafts().await?;
                self.show_newest().await
            }
            Err(error) => {
                let message = Outgoing { text: text.to_owned(), reply_to, formatted, files: Vec::new() };
                self.give_back((open.conversation.id(), self.state.root()), message, &error).await;
                Ok(())
            }
        }
    }

    /// Loads the handles of the members again after a change.
    fn follow_members(&mut self) {
        let Some(open) = &mut self.open else { return };
        let change = open
            .shown
            .items
            .iter()
            .rfind(|item| matches!(item.content, Content::MembersChanged(_) | Content::RolesChanged(_)));
        let seq = change.and_then(|item| item.seq);
        if seq > open.members_changed {
            (open.members_changed, open.has_handles) = (seq, false);
        }
    }

    pub(super) fn refresh_pane(&mut self) {
        self.follow_members();
        self.state.now_ms = super::now_ms();
        let Some(open) = &self.open else { return };
        for item in open.shown.items.iter().filter(|item| is_clear(&item.author_name)) {
            self.names.learn(item.author, &item.author_name);
        }
        let forbidden = open.conversation.explain_refusal(ErrorCode::Forbidden);
        let summary = open.conversation.summary();
        let caution = |item: &_| Caution::within(summary.as_ref()?, item);
        let mut items = view::items(&open.shown.items, self.state.me, &mut self.names, &forbidden, &caution);
        for item in &mut items {
            if let Mark::Failed(why) = &mut item.mark
                && let Some(cause) = self.client.explain_backend_refusal(open.conversation.id(), item.id)
            {
                *why = cause;
            }
            item.history =
                item.seq.and_then(|seq| self.client.history_note(open.conversation.id(), seq)).unwrap_or_default();
        }
        let typing = open.persons.iter().filter(|person| person.is_typing);
        let typing: Vec<String> = typing.map(|person| self.names.get(person.account)).collect();
        if let Some(pane) = &mut self.state.pane {
            pane.typing = typing;
            pane.older = match pane.older {
                _ if open.shown.is_at_start() => MoreItems::Nothing,
                // The first items were unloaded.
                MoreItems::Nothing => MoreItems::More,
                older => older,
            };
        }
        let is_newest = open.shown.is_newest();
        let mut items = self.with_lost(items);
        if is_newest {
            items.append(&mut self.streamed_items());
        }
        self.state.set_items(items);
        if let Some(pane) = &mut self.state.pane {
            pane.newer = match pane.newer {
                _ if is_newest => MoreItems::Nothing,
                MoreItems::Nothing => MoreItems::More,
                newer => newer,
            };
            if pane.scroll == 0 && pane.newer == MoreItems::More {
                pane.newer = MoreItems::Loading;
                self.load_newer();
            }
        }
    }

    pub(super) fn fetch_older(&mut self) {
        if let Some(Open { conversation, shown: Timeline { feed: Some(feed), .. }, .. }) = &self.open {
            let id = conversation.id();
            let older = feed.older(PAGE);
            self.jobs.spawn(async move { Done::Older(id, older.await) });
        }
    }

    pub(super) fn load_newer(&mut self) {
        if let Some(Open { conversation, shown: Timeline { feed: Some(feed), .. }, .. }) = &self.open {
            let id = conversation.id();
            let newer = feed.newer(PAGE);
            self.jobs.spawn(async move { Done::Newer(id, newer.await) });
        }
    }
}

/// Waits for a change of the open conversation. Never returns if no conversation is open.
pub(super) async fn changed(open: &mut Option<Open>) -> Result<(), rove_client::Error> {
    let Some(open) = open else { return std::future::pending().await };
    tokio::select! {
        changed = open.shown.changed() => changed?,
        changed = open.behind.changed() => changed?,
        changes = open.people.next() => apply(changes?, &mut open.persons),
        changes = open.streamed_feed.next() => apply(changes?, &mut open.streamed),
    }
    // A streamed message and its item change places in one step.
    if let Some(changes) = open.streamed_feed.next().now_or_never() {
        apply(changes?, &mut open.streamed);
    }
    if let Some(changed) = open.shown.changed().now_or_never() {
        changed?;
    }
    Ok(())
}

/// Returns whether a name identifies an author in the timeline, where long names are cut.
fn is_clear(name: &str) -> bool {
    name.width() <= layout::NICK || name.starts_with('@') || name == DELETED_ACCOUNT
}

/// Returns the name of an account, or its handle if the cut name could be that of another one.
pub(super) async fn clear_name(client: &Client, account: AccountId) -> Result<String, rove_client::Error> {
    let name = client.name_of(account).await?;
    Ok(if is_clear(&name) { name } else { users::by_id(client, client.account_info(account).await?).handle })
}
