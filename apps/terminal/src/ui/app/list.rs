//! The list of conversations: its rows, the archive, and the preferences of each conversation.

use std::collections::BTreeSet;

use futures::FutureExt as _;
use rove_client::ids::{AccountId, ConversationId};
use rove_client::{Client, ConversationSummary, Error, Filter, Flag, Standing};

use super::{App, Done, PAGE, UiError};
use crate::caution::Caution;
use crate::explain;
use crate::mute::Mute;
use crate::ui::state::{Focus, NOT_OPEN, Row};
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
        let made = job(self.client.clone());
        self.jobs.spawn(async { Done::Made(made.await) });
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
            self.save_draft().await?;
            self.open = None;
            self.state.close();
        }
        self.state.notice = Some(if was_set { cleared } else { set }.to_owned());
        Ok(())
    }

    pub(super) fn show_archive(&mut self, archive: bool) {
        self.conversations = self.client.conversations(if archive { Filter::Archived } else { Filter::All });
        self.list.clear();
        self.state.deselect();
        (self.state.in_archive, self.state.focus, self.is_whole) = (archive, Focus::List, false);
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

    /// Loads more conversations before the user reaches the end of the list.
    pub(super) fn more_conversations(&mut self) {
        if !self.is_whole && self.state.selected + PAGE / 4 >= self.list.len() {
            self.is_whole = true;
            let more = self.conversations.older(PAGE);
            self.jobs.spawn(async move { Done::Conversations(more.await) });
        }
    }

    /// Updates the list, the title of the open conversation, and the accounts whose presence is
    /// watched.
    pub(super) fn refresh_rows(&mut self) {
        let list = &self.list;
        let online = self.presence.borrow_and_update().clone();
        for peer in list.iter().filter_map(|summary| summary.peer.as_ref()) {
            self.names.learn(peer.account, peer.handle.clone());
        }
        let rows = self
            .requests
            .iter()
            .take(if self.state.in_archive { 0 } else { REQUESTS })
            .chain(list)
            .map(|summary| Row {
                name: name_of_peer(&self.client, summary),
                caution: Caution::of_last(&self.client, summary),
                ..view::row(summary, self.client.refused_messages(summary.id) > 0, &mut self.names, &online)
            })
            .collect();
        self.state.set_rows(rows);
        let handles = list.iter().filter_map(|summary| summary.peer.as_ref()).map(|peer| peer.handle.clone());
        self.state.contacts = handles.filter(|handle| !handle.is_empty()).collect();
        let peers: BTreeSet<AccountId> =
            list.iter().filter_map(|summary| summary.peer.as_ref()).map(|peer| peer.account).take(WATCHED).collect();
        if peers != self.watched && !self.state.in_archive {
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
