//! What the app of a simulated client does, with the calls that real apps use. Each function
//! returns its result for the journal.

use rove_client_core::api::{Api, Shell as _};
use rove_client_core::client::{Command, ItemChange};
use rove_client_core::compose::{Message, PostOptions};
use rove_client_core::conversation::settings::History;
use rove_client_core::error::Error;
use rove_client_core::messages::timeline::TimelineItem;
use rove_client_core::outbox::Cancel;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::Role;

use super::{Group, digest};
use crate::device::Process;
use crate::journal::CallEnd;
use crate::wire::handle;

/// The events or items that a read asks for.
pub(super) const PAGE: usize = 8;

pub(super) type Ended = Result<CallEnd, Error>;

pub(super) struct App {
    pub(super) api: Api<Process>,
    pub(super) id: ConversationId,
}

/// Returns the seq and the digest of a posted text.
fn text_of(item: &TimelineItem) -> Option<(Seq, u64)> {
    Some((item.seq?, digest(item.text()?.as_bytes())))
}

impl App {
    /// Posts a text, which may mention an account by its handle.
    pub(super) async fn post(self, text: String, named: Option<AccountId>) -> Ended {
        self.queue(text, named, None).await
    }

    /// Answers the newest text on the device.
    pub(super) async fn reply(self, text: String) -> Ended {
        let items = self.api.items(self.id, PAGE).await?;
        let to = items.iter().rev().find_map(text_of).map(|(seq, _)| seq);
        self.queue(text, None, to).await
    }

    async fn queue(self, mut text: String, named: Option<AccountId>, reply_to: Option<Seq>) -> Ended {
        if let Some(account) = named {
            text = format!("{text} @{}", handle(account));
        }
        let options = PostOptions { reply_to: reply_to.map(Into::into), ..PostOptions::default() };
        let command = self.api.compose(self.id, Message::new(&text, options)?).await;
        let mentions = match &command {
            Command::Post(_, draft) | Command::Change(_, _, ItemChange::Reply(draft)) => draft.mentions.clone(),
            _ => Vec::new(),
        };
        let digest = digest(text.as_bytes());
        Api::<Process>::queued(self.api.0.post(command, digest)).await?;
        Ok(CallEnd::Queued { digest, named, reply_to, mentions })
    }

    /// Cancels the last post in the queue.
    pub(super) async fn cancel(self) -> Ended {
        let last = self.api.0.look(|core| {
            core.conversation(self.id)?.outbox.pending().pop().map(|post| (post.local, digest(&post.draft.body)))
        });
        match last {
            Some((local, digest)) if self.api.cancel(self.id, local.into()).await? == Cancel::Done => {
                Ok(CallEnd::Cancelled { digest })
            }
            _ => Ok(CallEnd::Done),
        }
    }

    pub(super) async fn mark_read(self, seq: Seq) -> Ended {
        self.api.mark_read(self.id, seq.into()).await.map(|()| CallEnd::Done)
    }

    pub(super) async fn events_after(self, after: Seq) -> Ended {
        let events = self.api.events_after(self.id, after, PAGE).await?;
        let events = events.iter().map(|stored| (stored.seq, digest(&stored.event.body))).collect();
        Ok(CallEnd::Events { after, events })
    }

    /// Loads the items before a seq, and the readers of the first text among them.
    pub(super) async fn read_by(self, before: Seq) -> Ended {
        let texts: Vec<_> = self.api.items_before(self.id, before, PAGE).await?.iter().filter_map(text_of).collect();
        let Some(&(seq, _)) = texts.first() else { return Ok(CallEnd::Done) };
        Ok(CallEnd::Texts { texts, readers: self.api.read_by(self.id, seq.into()).await? })
    }

    pub(super) async fn create(self, group: Group) -> Ended {
        self.api
            .create_group_once(group.nonce, "simulated", &group.members, History::Joined)
            .await
            .map(CallEnd::Created)
    }

    pub(super) async fn change_member(self, account: AccountId, inside: bool) -> Ended {
        let role = if inside { Role::Member } else { Role::None };
        self.api.change_members(self.id, &[(account, role)]).await.map(|()| CallEnd::MemberChanged { account, inside })
    }
}
