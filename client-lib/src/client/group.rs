//! Settings, rights, pins and join links of a conversation, and the notes of an account.

use rove_protocol::ids::{AccountId, ConversationId};

use super::{Client, Conversation};
use crate::address::authority;
use crate::{
    AccountInfo, ConversationSummary, Error, GroupLink, GroupPreview, History, ItemId, Joined, LinkOptions, Right,
    SettingChange,
};

impl Client {
    /// Joins a group with its link, or asks its admins for approval. A repeated call counts as one
    /// use. The client always asks its own server, because a server can have several names. So
    /// that server also learns the secret of a link to another server.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if the link is wrong, revoked or for another server, and
    /// with `Forbidden` if it has ended or is used up.
    pub async fn join(&self, link: &GroupLink) -> Result<Joined, Error> {
        self.api().join(link, &self.inner.server.nodes()).await
    }

    /// Returns the title, the picture and the size of a link's group, without joining it.
    ///
    /// # Errors
    /// The errors of [`Client::join`].
    pub async fn preview_link(&self, link: &GroupLink) -> Result<GroupPreview, Error> {
        self.api().preview_link(link, &self.inner.server.nodes()).await
    }

    /// Like [`Client::create_group`], with a rule for what new members see of the history.
    ///
    /// # Errors
    /// The errors of [`Client::create_group`].
    pub async fn create_group_with(
        &self,
        title: &str,
        members: &[AccountId],
        history: History,
    ) -> Result<ConversationId, Error> {
        self.api().create_group_with(title, members, history).await
    }

    /// Returns the account's notes: a group without other members, which cannot be left. The first
    /// call creates it. Works offline if the group is on this device.
    pub async fn notes(&self) -> Result<ConversationId, Error> {
        self.api().notes().await
    }
}

impl Conversation {
    /// Returns the entry in the list of conversations, with the present settings.
    pub fn summary(&self) -> Option<ConversationSummary> {
        self.client.summary(self.id())
    }

    /// Returns whether this account has a right. Use it to disable buttons: the server decides.
    pub fn can(&self, right: Right) -> bool {
        self.summary().is_some_and(|summary| summary.can(right))
    }

    /// Changes settings for all members. After a success, the
    /// [summary](Conversation::summary) shows the changes, or later ones that have replaced them.
    ///
    /// # Errors
    /// - [`Error::Server`] with `Forbidden` without [`Right::Edit`]. Rights and the link need an
    ///   admin.
    /// - [`Error::TooLong`] and [`Error::InvalidArgument`] for a value that is never valid.
    /// - [`Error::Timeout`] if the answer or the new summary does not arrive. The server may have
    ///   made the changes, and the call can be repeated.
    pub async fn change_settings(&self, changes: &[SettingChange]) -> Result<(), Error> {
        self.api().change_settings(self.id(), changes).await
    }

    /// Sets what accounts see of the history if they join from now on. Nothing changes for present
    /// members, and messages that were written under [`History::Joined`] are never shared.
    /// [`History::of`] returns the present rule.
    ///
    /// # Errors
    /// The errors of [`Conversation::change_settings`]: it needs an admin who may add members.
    pub async fn set_history(&self, history: History) -> Result<(), Error> {
        self.api().set_history(self.id(), history).await
    }

    /// Pins a posted message for all members. A conversation has at most 50 pins.
    ///
    /// # Errors
    /// The errors of [`Conversation::change_settings`].
    pub async fn pin(&self, item: impl Into<ItemId>) -> Result<(), Error> {
        self.api().pin(self.id(), item.into()).await
    }

    /// Removes the pin of a message.
    ///
    /// # Errors
    /// The errors of [`Conversation::change_settings`].
    pub async fn unpin(&self, item: impl Into<ItemId>) -> Result<(), Error> {
        self.api().unpin(self.id(), item.into()).await
    }

    /// Creates a join link for this group. An earlier link stops working.
    ///
    /// # Errors
    /// The errors of [`Conversation::change_settings`].
    pub async fn create_link(&self, options: LinkOptions) -> Result<GroupLink, Error> {
        Ok(self.link_with(self.api().create_link(self.id(), options).await?.secret))
    }

    /// Returns the join link, if the group has one and this account has [`Right::Add`].
    /// [`Settings::link`](crate::Settings::link) has its end and its uses.
    pub fn link(&self) -> Option<GroupLink> {
        Some(self.link_with(self.summary()?.settings.link()?.secret))
    }

    /// Revokes the join link. Members who joined with it stay.
    ///
    /// # Errors
    /// The errors of [`Conversation::change_settings`].
    pub async fn revoke_link(&self) -> Result<(), Error> {
        self.api().revoke_link(self.id()).await
    }

    /// Returns the accounts that this account has invited to the group. Admins get all invited
    /// accounts. The list does not show who has declined.
    pub async fn invitations(&self) -> Result<Vec<AccountInfo>, Error> {
        self.api().invitations(self.id()).await
    }

    /// Withdraws the invitation of an account.
    ///
    /// # Errors
    /// [`Error::NotFound`] if the account is not among the [`Conversation::invitations`].
    pub async fn withdraw_invitation(&self, account: AccountId) -> Result<(), Error> {
        self.api().withdraw_invitation(self.id(), account).await
    }

    /// Makes an account of [`ConversationSummary::asking`] a member.
    ///
    /// # Errors
    /// [`Error::NotFound`] if the account does not ask, and the errors of
    /// [`Client::change_members`].
    pub async fn approve(&self, account: AccountId) -> Result<(), Error> {
        self.api().approve(self.id(), account).await
    }

    /// Declines the request of an account of [`ConversationSummary::asking`].
    ///
    /// # Errors
    /// The errors of [`Conversation::approve`].
    pub async fn decline(&self, account: AccountId) -> Result<(), Error> {
        self.api().decline_asking(self.id(), account).await
    }

    /// Returns the members who have read a message, without its author and this account.
    ///
    /// Receipts arrive after the conversation was opened, and [`Conversation::people`] reports
    /// them. Groups with more than 100 members have none, and members can hide theirs.
    ///
    /// # Errors
    /// [`Error::NotFound`] for an unknown message, [`Error::InvalidArgument`] if it is not posted.
    pub async fn read_by(&self, item: impl Into<ItemId>) -> Result<Vec<AccountId>, Error> {
        self.api().read_by(self.id(), item.into()).await
    }

    fn link_with(&self, secret: [u8; 16]) -> GroupLink {
        let server = &self.client.inner.server;
        GroupLink { server: authority(&server.host, server.port), conversation: self.id(), secret }
    }
}
