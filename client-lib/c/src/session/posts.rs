//! The calls that queue a post, or wait for one.

use std::cell::RefCell;
use std::collections::VecDeque;

use futures::FutureExt as _;
use futures::future::Shared;
use rove_client::ids::{ConversationId, Seq};
use rove_client::{Conversation, Error, ItemId, Outcome, PostHandle, describe};

use super::{MAX_CALLS, Session};
use crate::failure::{Failure, Result};
use crate::types::{FileId, LocalFuture};

/// The last posts, with their outcomes. A program may ask several times, and may stop waiting.
pub(super) type Posts = RefCell<VecDeque<(ItemId, Shared<LocalFuture<'static, Result<Seq>>>)>>;

async fn position_of(post: PostHandle) -> Result<Seq> {
    match post.explained_outcome().await? {
        (Outcome::Posted { seq, .. }, _) => Ok(seq),
        (Outcome::Refused(code), explanation) => {
            Err(Failure::new("refused", code, explanation.unwrap_or_else(|| describe(code)), 0))
        }
    }
}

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
        posts.push_back((item, position_of(post).boxed_local().shared()));
        Ok(item)
    }

    /// Forwards a text, or the message that has `file`.
    pub(super) async fn forward(
        &self,
        id: ConversationId,
        text: &str,
        formatted: bool,
        file: Option<FileId>,
    ) -> Result<ItemId> {
        let Some(file) = file else { return self.post(id, async |chat| chat.forward(text, formatted).await).await };
        let (source, item, _) = self.attachment(file).await?;
        self.post(id, async |chat| chat.forward_files(&source, item).await).await
    }

    pub(super) async fn posted(&self, item: ItemId) -> Result<Seq> {
        let outcome = self.posts.borrow().iter().rfind(|(of, _)| *of == item).map(|(_, outcome)| outcome.clone());
        let unknown = || Error::NotFound("this item among the last posts of this client; see its timeline".to_owned());
        self.wait(outcome.ok_or_else(unknown)?).await
    }
}
