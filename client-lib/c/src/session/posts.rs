//! The calls that queue a post, or wait for one.

use std::cell::RefCell;
use std::collections::VecDeque;

use futures::FutureExt as _;
use futures::future::Shared;
use rove_client::ids::{ConversationId, Seq};
use rove_client::{Conversation, Error, ItemId, Outcome, PostHandle, Risk, describe};

use super::{MAX_CALLS, Session};
use crate::failure::{Failure, Result};
use crate::types::{FileId, LocalFuture};

/// The outcome of a post, and the explanation of a refusal by the app's backend.
type Explained = std::result::Result<(Outcome, Option<String>), Error>;

/// The last posts. A program may ask for an outcome several times, and may stop waiting.
pub(super) type Posts = RefCell<VecDeque<(ItemId, ConversationId, Shared<LocalFuture<'static, Explained>>)>>;

impl Session {
    pub(super) async fn post(
        &self,
        id: ConversationId,
        queue: impl AsyncFnOnce(&Conversation) -> std::result::Result<PostHandle, Error>,
    ) -> Result<ItemId> {
        let post = queue(&self.conversation(id).await?).await?;
        let item = post.item();
        let mut posts = self.posts.borrow_mut();
        if posts.len() == MAX_CALLS {
            posts.pop_front();
        }
        posts.push_back((item, id, post.explained_outcome().boxed_local().shared()));
        Ok(item)
    }

    /// Forwards a text, or the message that has `file`.
    pub(super) async fn forward(
        &self,
        id: ConversationId,
        (text, formatted): (&str, bool),
        file: Option<FileId>,
        was_encrypted: Option<bool>,
        accept: Option<Risk>,
    ) -> Result<ItemId> {
        let Some(file) = file else {
            return self
                .post(id, async |chat| chat.accepting(accept).forward_text(text, formatted, was_encrypted).await)
                .await;
        };
        let (source, item, _) = self.attachment(file).await?;
        self.post(id, async |chat| chat.accepting(accept).forward_files(&source, item).await).await
    }

    pub(super) async fn posted(&self, item: ItemId, is_message: bool) -> Result<Seq> {
        let post = self.posts.borrow().iter().rfind(|(of, ..)| *of == item).cloned();
        let unknown = || Error::NotFound("this item among the last posts of this client; see its timeline".to_owned());
        let (_, id, outcome) = post.ok_or_else(unknown)?;
        let (code, explanation) = match self.wait(outcome).await? {
            (Outcome::Posted { seq, .. }, _) => return Ok(seq),
            (Outcome::Refused(code), explanation) => (code, explanation),
        };
        let reason = match (explanation, self.conversation(id).await) {
            (Some(explanation), _) => explanation,
            (None, Ok(chat)) if is_message => chat.explain_refusal(code),
            _ => describe(code),
        };
        Err(Failure::new("refused", code, reason, 0))
    }
}
