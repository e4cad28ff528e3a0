//! Keeps the messages of an archive that the server's log no longer has, as
//! [lost](crate::storage::lost).

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::ErrorCode;

use super::export::CHUNK_EVENTS;
use super::lasting;
use crate::api::reply::only;
use crate::api::{Api, Shell};
use crate::archive::{Chunk, LinkingCommand};
use crate::client::{Answer, Client, Command};
use crate::error::Error;
use crate::messages::timeline::{Content, event_content};
use crate::storage::lost::{Kept, Lost, LostCommand, LostMessage, is_only_copy};

/// The archived messages of a conversation that its log lacks.
#[derive(Default)]
pub(super) struct Rescue {
    title: String,
    peer: AccountId,
    lost: Lost,
}

impl Rescue {
    /// Takes the lost messages of a chunk, and the title or the peer.
    pub(super) fn take_kept(&mut self, kept: Kept) {
        if self.title.is_empty() && self.peer.0 == 0 {
            (self.title, self.peer) = (kept.title, kept.peer);
        }
        for message in kept.messages {
            self.lost.keep(message);
        }
    }

    /// Takes the events of a chunk that the log lacks.
    pub(super) fn take_events(&mut self, core: &Client, chunk: &Chunk, is_lost: &dyn Fn(&Event) -> bool) {
        let me = core.account().account;
        let now_ms = core.server_time_ms();
        for event in chunk.events.iter().rev().filter(|event| is_lost(event)) {
            // In the archive of an older client, only the events tell the title and the peer.
            let (title, members) = match event_content(event) {
                Content::Created { title, members } => (title, members),
                Content::TitleChanged(title) => (title, Vec::new()),
                _ => Default::default(),
            };
            let mut accounts = members.iter().map(|(account, _)| *account).chain([event.author]);
            let peer = accounts.find(|other| ConversationId::direct(me, *other) == chunk.conversation);
            let lost = || LostMessage::new(event.clone(), Seq(0), now_ms, core.account_info(event.author).handle);
            let messages = is_only_copy(event).then(lost).into_iter().collect();
            self.take_kept(Kept { title, peer: peer.unwrap_or_default(), messages });
        }
    }
}

impl<S: Shell> Api<S> {
    /// Returns the seq up to which a chunk fits the log. The device has read up to `cursor`.
    pub(super) async fn common_end(&self, chunk: &Chunk, cursor: Seq) -> Result<Seq, Error> {
        let id = chunk.conversation;
        let mut end = chunk.to.min(cursor);
        let mut known = self.stored_chunk(id, chunk.from, end).await?.events;
        for event in chunk.events.iter().rev().filter(|event| event.seq <= cursor) {
            if known.iter().all(|known| known.seq != event.seq) {
                // The device has skipped this part of the log.
                let fetch = Command::Linking(LinkingCommand::Fetch(id, event.seq, CHUNK_EVENTS));
                match self.ask(Ok(fetch), only!(Answer::Log(events, _) => events)).await {
                    Ok(events) => known.extend(events),
                    Err(error) if [ErrorCode::NotFound, ErrorCode::Forbidden].contains(&error.code()) => {}
                    Err(error) => return Err(error),
                }
            }
            let other = known.iter().find(|known| known.seq == event.seq);
            if other.is_none_or(|other| other.message_id == event.message_id) {
                break;
            }
            end = Seq(event.seq.0 - 1);
        }
        Ok(end)
    }

    /// Stores the rescued messages, except those that the log has erased, or has again.
    pub(super) async fn keep_rescued(&self, id: ConversationId, rescue: Rescue) -> Result<(), Error> {
        let Rescue { title, peer, mut lost } = rescue;
        let mut after = Seq(0);
        // The archive may name the seqs of another log.
        lost.log_replaced(Seq(0));
        while lost.count() > 0 {
            let page = lasting::events_after(self, id, after, CHUNK_EVENTS as usize).await?;
            let Some(last) = page.last() else {
                let kept = Kept { title, peer, messages: lost.newest().cloned().collect() };
                return self.run(Command::Lost(id, LostCommand::Keep(Box::new(kept)))).await;
            };
            after = last.seq;
            for event in &page {
                lost.event(event);
            }
        }
        Ok(())
    }
}
