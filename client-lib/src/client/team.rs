//! The people and open groups of a team's server, and the calls of its admins.

use crate::address::authority;
use rove_protocol::ids::{AccountId, ConversationId};

use super::{Client, Conversation};
use crate::{BrowseOptions, Error, GroupsPage, Joined, PeoplePage, SignUpLinkOptions, Team};

impl Client {
    /// Lists the other people of the server. Each word of the text must begin a word of the name or
    /// the handle, so an empty text matches everybody.
    ///
    /// # Errors
    /// [`Error::Server`] with `Forbidden` unless the [policy](Client::policy) has `browse`.
    pub async fn browse_people(&self, text: &str, options: BrowseOptions) -> Result<PeoplePage, Error> {
        self.api().browse_people(text, options).await
    }

    /// Lists the open groups of the server. Each word of the text must begin a word of the title.
    ///
    /// # Errors
    /// The errors of [`Client::browse_people`].
    pub async fn browse_groups(&self, text: &str, options: BrowseOptions) -> Result<GroupsPage, Error> {
        self.api().browse_groups(text, options).await
    }

    /// Joins an open group. An account that was removed from it asks its admins for approval.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if the group is not open.
    pub async fn join_open_group(&self, conversation: ConversationId) -> Result<Joined, Error> {
        self.api().join_open_group(conversation).await
    }

    /// Returns the admins of the server and its default groups. An admin also gets the signup
    /// links.
    ///
    /// # Errors
    /// The errors of [`Client::browse_people`], unless this account is an admin.
    pub async fn team(&self) -> Result<Team, Error> {
        self.api().team().await
    }

    /// Creates a link with which people sign up, and returns its URL. The server keeps only a
    /// digest of it, so no later call returns the URL.
    ///
    /// # Errors
    /// [`Error::Server`] with `Forbidden` unless this account is an admin of the server, with
    /// `LimitExceeded` if 100 links work, and with `Unsupported` if signup is closed.
    pub async fn create_sign_up_link(&self, options: SignUpLinkOptions) -> Result<String, Error> {
        let server = &self.inner.server;
        let origin = format!("https://{}", authority(&server.host, server.port));
        Ok(self.api().create_sign_up_link(options).await?.link(&origin))
    }

    /// Revokes a signup link of [`Team::links`]. Accounts that have used it stay.
    ///
    /// # Errors
    /// [`Error::Server`] with `Forbidden` unless this account is an admin of the server.
    pub async fn revoke_sign_up_link(&self, id: &str) -> Result<(), Error> {
        self.api().revoke_sign_up_link(id).await
    }

    /// Makes a person an admin of the server, or ends that, which also revokes the person's links.
    ///
    /// # Errors
    /// [`Error::Server`] with `Forbidden` unless this account is an admin of the server, and with
    /// `InvalidArgument` for the removal of the last admin.
    pub async fn set_admin(&self, account: AccountId, is_admin: bool) -> Result<(), Error> {
        self.api().set_admin(account, is_admin).await
    }

    /// Lets every account that is created from now on join an open group, or ends that. This
    /// account need not be a member.
    ///
    /// # Errors
    /// [`Error::Server`] with `Forbidden` unless this account is an admin of the server, and with
    /// `InvalidArgument` if the group is not open.
    pub async fn set_default_group(&self, group: ConversationId, is_default: bool) -> Result<(), Error> {
        self.api().set_default_group(group, is_default).await
    }
}

impl Conversation {
    /// Lets every person of the server find and join the group, or ends that. Members stay.
    ///
    /// # Errors
    /// [`Error::Server`] with `Forbidden` unless this account is an admin of the group and the
    /// policy has `browse`. [`Error::InvalidArgument`] for an encrypted group.
    pub async fn set_open(&self, is_open: bool) -> Result<(), Error> {
        self.api().set_open(self.id(), is_open).await
    }
}
