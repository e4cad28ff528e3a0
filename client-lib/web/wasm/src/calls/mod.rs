//! The calls of `web/src/client.ts` and `web/src/conversation.ts`, by their names.
//!
//! | module | calls |
//! |---|---|
//! | `commands` | those that are one command of the core |
//! | `files` | those about files and avatars |
//! | `lookups` | those that read the client first, or take several steps |
//! | `posts` | those that queue a post, or wait for one |

mod commands;
mod files;
mod lookups;
mod posts;

use std::rc::Rc;

use rove_protocol::ids::ConversationId;

use crate::client::Client;
use crate::failure::{Failure, Result};
use crate::tabs::Tab;
use crate::value::Value;

pub(crate) struct Call<'a> {
    pub(crate) client: &'a Rc<Client>,
    pub(crate) tab: &'a Tab,
    pub(crate) name: &'a str,
    pub(crate) args: &'a Value,
}

impl Call<'_> {
    pub(crate) async fn run(&self) -> Result<Value> {
        if let Some(value) = self.handles().await? {
            return Ok(value);
        }
        if let Some(value) = self.posts().await? {
            return Ok(value);
        }
        if let Some(value) = self.lookups().await? {
            return Ok(value);
        }
        if let Some(value) = self.files().await? {
            return Ok(value);
        }
        let command = self.command(self.item().await?)?;
        self.result(self.client.call(command).await?)
    }

    pub(crate) fn conversation(&self) -> Result<ConversationId> {
        self.args.get("conversation")
    }

    /// Waits without a time limit until `check` returns true, or the tab has gone.
    async fn wait(&self, mut check: impl FnMut() -> bool) -> Result<()> {
        let is_over = || if self.tab.is_gone.get() { Some(Err(Failure::closed())) } else { check().then_some(Ok(())) };
        self.client.watch(is_over).await
    }
}
