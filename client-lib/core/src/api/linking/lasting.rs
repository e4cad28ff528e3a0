//! Selects the stored events that an archive keeps: all but those with a user's timer.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::EventKind;

use crate::api::reply::only;
use crate::api::{Api, Shell};
use crate::archive::{Chunk, LinkingCommand, is_readable, retention};
use crate::client::{Answer, Command};
use crate::error::Error;
use crate::event_facts::{has_timer, is_disappearing};
use crate::storage::lost::{Lost, LostMessage};

/// Reads up to `limit` stored events, whatever the clock says.
pub(super) async fn events_after<S: Shell>(
    api: &Api<S>,
    id: ConversationId,
    after: Seq,
    limit: usize,
) -> Result<Vec<Event>, Error> {
    let read = Command::Linking(LinkingCommand::Events(id, after, limit));
    let stored = api.ask(Ok(read), only!(Answer::Events(events) => events)).await?;
    let mut events: Vec<Event> = stored.into_iter().map(|stored| stored.event).collect();
    infer_retention(api, id, events.iter_mut().collect());
    Ok(events)
}

fn infer_retention<S: Shell>(api: &Api<S>, id: ConversationId, mut events: Vec<&mut Event>) {
    events.retain(|event| event.expires_ms().is_some() && has_timer(event).is_none());
    if events.is_empty() {
        return;
    }
    api.0.look(|core| {
        let Some(conv) = core.conversation(id) else { return };
        let mut known_s: Vec<u64> = core.conversations().filter_map(|conv| conv.row.record.retention_s).collect();
        known_s.dedup();
        for event in events {
            retention::infer(&conv.row, &known_s, event);
        }
    });
}

/// Returns whether an archive keeps an event. An edit follows the message at `edited`: the sealed
/// expiry of an edit repeats that of its message, also if that is a retention.
async fn is_lasting<S: Shell>(api: &Api<S>, id: ConversationId, event: &Event, edited: Seq) -> Result<bool, Error> {
    if event.kind != EventKind::Edit || !is_disappearing(event) {
        return Ok(!is_disappearing(event));
    }
    let message = events_after(api, id, Seq(edited.0.saturating_sub(1)), 1).await?.pop();
    Ok(message.is_some_and(|message| message.seq == edited && has_timer(&message) == Some(false)))
}

/// Removes the disappearing messages and their edits. Returns whether one of them was readable.
pub(super) async fn drop_disappearing<S: Shell>(api: &Api<S>, chunk: &mut Chunk) -> Result<bool, Error> {
    let mut has_dropped = false;
    for index in 0..chunk.events.len() {
        let event = &chunk.events[index];
        if !is_lasting(api, chunk.conversation, event, event.refers_to).await? {
            has_dropped |= is_readable(event);
            chunk.void(index);
        }
    }
    Ok(has_dropped)
}

/// Returns the lost messages that do not disappear, newest first.
pub(super) async fn lost<S: Shell>(api: &Api<S>, id: ConversationId) -> Result<Vec<LostMessage>, Error> {
    let mut all: Vec<LostMessage> =
        api.0.look(|core| core.lost(id).into_iter().flat_map(Lost::newest).cloned().collect());
    infer_retention(api, id, all.iter_mut().map(|one| &mut one.event).collect());
    let mut lasting = Vec::new();
    for one in all {
        if is_lasting(api, id, &one.event, one.place).await? {
            lasting.push(one);
        }
    }
    Ok(lasting)
}
