//! The list of conversations: its rows, the archive, and the preferences of each conversation.

use std::collections::BTreeSet;

use futures::FutureExt as _;
use rove_client::ids::{AccountId, ConversationId};
use rove_client::{Client, ConversationSummary, Error, Flag, Standing};
use rove_text::handle_key;

use super::{App, Done, UiError, apply};
use crate::caution::Caution;
use crate::explain;
use crate::mute::Mute;
use crate::search::among_all;
use crate::ui::state::{Focus, NOT_OPEN, Row, Step};
use crate::ui::view;

/// The newest requests that the list shows. More would push the conversations off the screen.
const REQUESTS: usize = 5;
/// Accounts whose presence a session may watch (`limits::WATCHED_ACCOUNTS`).
const WATCHED: usize = 256;

impl App {
    /// Finds, creates or joins a conversation, and then opens it.
    pub(super) fn make<F>(&mut self, job: impl FnOnce(Client) -> F)
    where
        F: Future<Output = Result<ConversationId, Error>> + Send + 'static,
    {
        self.state.notice = Some("waiting for the server".to_owned());
        let visit = self.visit;
        let made = job(self.client.clone());
        self.jobs.spawn(async move { Done::Made(visit, made.await) });
    }

    /// Opens a known conversation at once, so that the next keys do not go to the previous one.
    pub(super) async fn open_handle(&mut self, handle: String) -> Result<(), UiError> {
        let key = handle_key(&handle);
        let mut chats = self.list.iter().filter(|chat| chat.standing == Standing::Normal && chat.head.0 > 0);
        let known = chats.find(|chat| chat.peer.as_ref().is_some_and(|peer| handle_key(&peer.handle) == key));
        if !key.is_empty()
            && let Some(id) = known.map(|chat| chat.id)
        {
            return self.open(id).await;
        }
        self.make(|client| async move { client.create_direct(&handle).await });
        Ok(())
    }

    pub(super) async fn toggle(&mut self, id: Option<ConversationId>, flag: Flag) -> Result<(), UiError> {
        let id = id.or(self.state.pane.as_ref().map(|pane| pane.id));
        let Some(summary) = id.and_then(|id| self.client.summary(id)) else {
            self.state.notice = Some(NOT_OPEN.to_owned());
            return Ok(());
        };
        let (was_set, set, cleared) = match flag {
            Flag::Archived => (summary.archived, "archived; /archived shows the archive", "taken out of the archive"),
            Flag::Favourite => (summary.favourite, "added to the favourites", "removed from the favourites"),
            Flag::MarkedUnread => (summary.marked_unread, "marked as unread", "no longer marked as unread"),
        };
        if let Err(error) = self.client.set_flag(summary.id, flag, !was_set).await {
            self.state.notice = Some(explain::error(&error));
            return Ok(());
        }
        // An open conversation would be read again at once.
        if !was_set && flag != Flag::Favourite && self.is_open(summary.id) {
            self.leave_thread();
            if !self.may_leave().await? {
                return Ok(());
            }
            self.open = None;
            self.state.close();
        }
        self.state.notice = Some(if was_set { cleared } else { set }.to_owned());
        Ok(())
    }

    pub(super) fn show_archive(&mut self, archive: bool) {
        self.state.deselect();
        (self.state.in_archive, self.state.focus) = (archive, Focus::List);
        self.refresh_rows();
    }

    pub(super) async fn mute(&mut self, mute: Mute) -> Result<(), UiError> {
        let Some(open) = &self.open else {
            self.state.notice = Some(NOT_OPEN.to_owned());
            return Ok(());
        };
        mute.set(&self.client, open.conversation.id(), self.state.now_ms).await?;
        self.state.notice = Some(mute.words().to_owned());
        self.refresh_rows();
        Ok(())
    }

    /// Removes the signs of mutes whose time has ended. The feed does not report that.
    pub(super) fn end_mutes(&mut self) {
        let mut has_ended = false;
        for chat in self.list.iter_mut().filter(|chat| chat.notify.until_ms.is_some_and(|end| end <= self.state.now_ms))
        {
            (chat.notify, has_ended) = (rove_client::NotifyPreference::default(), true);
        }
        if has_ended {
            self.refresh_rows();
        }
    }

    /// Updates the list after the user has changed the words of the finder.
    pub(super) fn follow_finder(&mut self) {
        if self.found_for != self.state.finding {
            self.found_for.clone_from(&self.state.finding);
            self.refresh_rows();
            if self.found_for.is_some() {
                self.state.selected = 0;
            }
        }
    }

    /// Returns the conversations that match the words of the finder, if it is open.
    fn matches(&self) -> Option<Vec<ConversationSummary>> {
        let mut query = among_all(self.state.finding.as_ref()?);
        query.writable = self.state.step() == Some(Step::Forward);
        let mut found = Vec::new();
        // A new feed has its first list at once.
        if let Some(Ok(changes)) = self.client.find_conversations(query).next().now_or_never() {
            apply(changes, &mut found);
        }
        Some(found)
    }

    /// Updates the list, the title of the open conversation, and the accounts whose presence is
    /// watched.
    pub(super) fn refresh_rows(&mut self) {
        let list = &self.list;
        let online = self.presence.borrow_and_update().clone();
        for peer in list.iter().filter_map(|summary| summary.peer.as_ref()) {
            self.names.learn(peer.account, peer.handle.clone());
        }
        let chats = || list.iter().filter(|summary| matches!(summary.standing, Standing::Normal | Standing::Asked));
        let matches = self.matches();
        let in_archive = self.state.in_archive;
        let requests = || list.iter().filter(|summary| !in_archive && matches!(summary.standing, Standing::Request(_)));
        self.state.more_requests = if matches.is_some() { 0 } else { requests().skip(REQUESTS).count() };
        let shown: Vec<_> = match &matches {
            Some(matches) => matches.iter().collect(),
            None => requests().take(REQUESTS).chain(chats().filter(|chat| chat.archived == in_archive)).collect(),
        };
        let rows = shown
            .into_iter()
            .map(|summary| Row {
                has_draft: !(self.client.drafts(summary.id).is_empty()
                    && self.client.refused_edits(summary.id).is_empty()),
                name: name_of_peer(&self.client, summary),
                caution: Caution::of_last(summary),
                ..view::row(summary, self.client.refused_messages(summary.id) > 0, &mut self.names, &online)
            })
            .collect();
        self.state.set_rows(rows);
        let mentions = chats().flat_map(|chat| chat.unread_mentions.iter().map(|one| (chat.id, one.clone())));
        self.state.set_mentions(mentions.collect());
        let handles = chats().filter_map(|summary| summary.peer.as_ref()).map(|peer| peer.handle.clone());
        self.state.contacts = handles.filter(|handle| !handle.is_empty()).collect();
        self.state.verified = self
            .client
            .verified_accounts()
            .into_iter()
            .map(|info| crate::users::by_id(&self.client, info).handle)
            .collect();
        // The open conversation comes first, because it may be far down in the list.
        let open = chats().filter(|chat| self.is_open(chat.id));
        let watched = open.chain(chats().filter(|chat| !chat.archived)).filter_map(|chat| chat.peer.as_ref());
        let peers: BTreeSet<AccountId> = watched.map(|peer| peer.account).take(WATCHED).collect();
        if peers != self.watched {
            let accounts: Vec<AccountId> = peers.iter().copied().collect();
            if self.client.watch_presence(&accounts).is_ok() {
                self.watched = peers;
            }
        }
        self.refresh_details();
    }
}

/// Returns the name of the other account, as messages show it. A request shows only the handle.
fn name_of_peer(client: &Client, summary: &ConversationSummary) -> Option<String> {
    let peer = summary.peer.as_ref().filter(|peer| !peer.name.is_empty() && summary.standing == Standing::Normal)?;
    // The client has this name, so it answers at once.
    client.name_of(peer.account).now_or_never()?.ok()
}
