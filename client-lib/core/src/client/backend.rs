//! Reads what the app's backend decides: its users, its verdicts and its streamed messages.

use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::registry::{ErrorCode, EventKind};

use super::conversations::view;
use super::{Client, Conversation, FeedId};
use crate::accounts::users::mention_of;
use crate::error::Error;
use crate::feed::Change;
use crate::messages::streamed::StreamedMessage;
use crate::messages::timeline::ItemId;
use crate::outbox::Pending;
use crate::types::{AccountInfo, is_generated_handle};

fn post(conv: &Conversation, item: ItemId) -> Option<Pending<'_>> {
    conv.outbox.pending().into_iter().find(|post| post.tag.map_or(ItemId::Queued(post.local), ItemId::Post) == item)
}

/// Returns the name of an account whose handle is also a user id.
fn numbered(info: &AccountInfo) -> String {
    format!("{}#{}", info.handle, info.account)
}

/// A view of the backend's users and moderation verdicts in a client.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct BackendView<'a>(&'a Client);

impl<'a> BackendView<'a> {
    pub fn of(client: &'a Client) -> Self {
        Self(client)
    }

    /// Returns the text that mentions an account: `@` and its handle or its user id.
    pub fn mention_of(self, info: &AccountInfo) -> String {
        match self.0.user_id(info.account) {
            Some(user_id) if is_generated_handle(&info.handle) && self.typed_name(info) == user_id => {
                mention_of(&user_id)
            }
            _ if info.handle.is_empty() => String::new(),
            _ => ["@", &self.typed_name(info)].concat(),
        }
    }

    pub(crate) fn lacks_user_id(self, account: AccountId) -> bool {
        self.0.conversations.base.table.profiles().lacks_user_id(account)
    }

    pub(crate) fn is_user(self) -> bool {
        self.0.conversations.base.table.me().is_user()
    }

    /// Returns the known user with this id.
    pub(crate) fn user(self, user_id: &str) -> Option<&'a AccountInfo> {
        let profiles = self.0.conversations.base.table.profiles();
        profiles.names().values().find(|info| profiles.user_id(info.account) == Some(user_id))
    }

    /// Returns the known account with this handle, for a user of a backend. It may not be the user
    /// who has this id.
    pub(crate) fn handle_owner(self, handle: &str) -> Option<&'a AccountInfo> {
        if self.is_user() { self.0.conversations.base.table.profiles().with_handle(handle) } else { None }
    }

    /// Returns the id of a known user that differs from `name` at most as two spellings of a handle do.
    pub(crate) fn user_id_like(self, name: &str) -> Option<&'a str> {
        let profiles = self.0.conversations.base.table.profiles();
        let key = rove_text::handle_key(name);
        let mut users = profiles.names().values().filter_map(|info| profiles.shown_user_id(info));
        users.find(|id| rove_text::handle_key(id) == key)
    }

    /// Returns whether a name fits the user id of one known account, and the handle of another.
    fn is_ambiguous(self, name: &str) -> bool {
        !is_generated_handle(name) && self.handle_owner(name).is_some() && self.user_id_like(name).is_some()
    }

    pub(crate) fn check_unambiguous(self, name: &str) -> Result<(), Error> {
        let Some(owner) = self.handle_owner(name) else { return Ok(()) };
        let Some(user_id) = self.user_id_like(name) else { return Ok(()) };
        Err(Error::InvalidArgument(format!(
            "{name} is both a user id and the handle of another account: write \"{user_id}\" with the quotes for the \
             user, or {} for the account",
            numbered(owner)
        )))
    }

    /// Returns the user id or the handle of an account, in a form that means nobody else.
    pub fn typed_name(self, info: &AccountInfo) -> String {
        match self.0.user_id(info.account) {
            Some(user_id) if is_generated_handle(&info.handle) => {
                if self.handle_owner(&user_id).is_some_and(|owner| owner.account != info.account) {
                    format!("\"{user_id}\"")
                } else {
                    user_id
                }
            }
            _ if self.is_ambiguous(&info.handle) => numbered(info),
            _ => info.handle.clone(),
        }
    }

    /// Returns the reason, if the backend's moderation has refused this post. It may be empty.
    pub fn moderation_reason(self, id: ConversationId, item: ItemId) -> Option<String> {
        post(self.0.conversation(id)?, item)?.moderation_reason().map(str::to_owned)
    }

    /// Explains the refusal of a post, if the backend's moderation or its preservation of the
    /// conversation is the cause.
    pub fn explain_backend_refusal(self, id: ConversationId, item: ItemId) -> Option<String> {
        let conv = self.0.conversation(id)?;
        view::explain_by_backend(conv, &post(conv, item)?)
    }

    /// Explains why the server forbids a post, if it is a message or the backend is the cause.
    pub fn explain_forbidden(self, id: ConversationId, item: ItemId) -> Option<String> {
        // Only an edit leaves the outbox when it is refused: it becomes the text of its refused
        // message, and shares that refusal.
        let is_message = post(self.0.conversation(id)?, item).is_none_or(|post| post.draft.kind == EventKind::Message);
        let of_message = || is_message.then(|| self.0.explain_refusal(id, ErrorCode::Forbidden));
        self.explain_backend_refusal(id, item).or_else(of_message)
    }
}

/// Returns the whole list of a feed, unless the last call has returned the same.
pub fn streamed_changes(client: &mut Client, feed: FeedId) -> Vec<Change<StreamedMessage>> {
    client.conversations.streamed.changes(&client.conversations.base, feed)
}
