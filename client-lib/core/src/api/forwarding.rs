//! Forwarding. A copy in a plain conversation gives the server the text of an encrypted message.

use rove_protocol::file::text_of;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::EventKind;

use super::opened::is_opened;
use super::{Api, Shell};
use crate::client::{Client, Command, Conversation};
use crate::compose::{forwarded, forwarded_item};
use crate::error::Error;
use crate::messages::timeline::ItemId;
use crate::risk::Risk;

const DISCLOSED: &str = "This message is encrypted, and the copy is not. The server can read the copy, with its files.";
/// The events of one read in the search for a text: at most about 4 MB.
const PAGE: usize = 256;

fn is_encrypted(core: &Client, id: ConversationId) -> bool {
    core.conversation(id).is_some_and(Conversation::is_encrypted)
}

fn has_encrypted_text(event: &Event, text: &str) -> bool {
    [EventKind::Message, EventKind::Edit].contains(&event.kind)
        && is_opened(event)
        && text_of(event.content_type, &event.body).is_some_and(|own| own == text)
}

/// Returns whether a queued or a lost message of a conversation has this text.
fn is_outside_of_log(core: &Client, id: ConversationId, text: &str) -> bool {
    let queued = core.conversation(id).map(|conv| conv.outbox.pending()).unwrap_or_default();
    let mut skip = 0;
    let mut lost = std::iter::from_fn(|| {
        let page = core.lost_messages(id, skip, PAGE);
        skip += page.len();
        (!page.is_empty()).then_some(page)
    })
    .flatten();
    queued.iter().any(|post| post.draft.caption() == text) || lost.any(|item| item.text() == Some(text))
}

impl<S: Shell> Api<S> {
    /// Returns whether the server could read a message of `from` only after it is forwarded here.
    pub fn forward_discloses(&self, id: ConversationId, from: ConversationId) -> bool {
        self.0.look(|core| is_encrypted(core, from) && !is_encrypted(core, id))
    }

    /// Returns the command that queues a copy of a posted message of `from`, with its files.
    pub async fn forward(
        &self,
        id: ConversationId,
        from: ConversationId,
        item: ItemId,
        accept: Option<Risk>,
    ) -> Result<Command, Error> {
        let draft = forwarded_item(from, &self.posted(from, item).await?)?;
        if self.forward_discloses(id, from) {
            Risk::Disclosure.check(accept, DISCLOSED)?;
        }
        Ok(Command::Post(id, draft))
    }

    /// Returns the command that queues a text as forwarded. `was_encrypted` says whether its
    /// message is encrypted. If the app does not say, the text of any encrypted message counts as
    /// such.
    pub async fn forward_text(
        &self,
        id: ConversationId,
        (text, formatted): (&str, bool),
        was_encrypted: Option<bool>,
        accept: Option<Risk>,
    ) -> Result<Command, Error> {
        let draft = forwarded(text, formatted)?;
        if accept != Some(Risk::Disclosure) && !self.0.look(|core| is_encrypted(core, id)) {
            let was_encrypted = match was_encrypted {
                Some(known) => known,
                None => self.is_encrypted_text(text).await?,
            };
            if was_encrypted {
                return Err(Risk::Disclosure.error(DISCLOSED));
            }
        }
        Ok(Command::Post(id, draft))
    }

    /// Returns whether an encrypted message on this device has this text. It reads them all, since
    /// the index of a store has only words, and a store in memory has no index.
    async fn is_encrypted_text(&self, text: &str) -> Result<bool, Error> {
        let all: Vec<ConversationId> =
            self.0.look(|core| core.conversations().filter(|it| it.is_encrypted()).map(|it| it.row.id).collect());
        for id in all {
            if self.0.look(|core| is_outside_of_log(core, id, text)) {
                return Ok(true);
            }
            let mut after = Some(Seq(0));
            while let Some(seq) = after {
                let page = self.events_after(id, seq, PAGE).await?;
                if page.iter().any(|stored| has_encrypted_text(&stored.event, text)) {
                    return Ok(true);
                }
                after = page.last().map(|stored| stored.seq);
            }
        }
        Ok(false)
    }
}
