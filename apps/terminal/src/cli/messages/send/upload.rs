//! Sends files for `rove send`. A repeated command continues its upload instead of starting again.
//!
//! If a file has changed, the repeat cancels the earlier message. A command that differs in any
//! other way may be meant as a second message, so it only warns.

use rove_client::registry::ErrorCode;
use rove_client::{
    Cancel, Client, Conversation, CustomData, Delivery, Error, ItemId, Outcome, PostOptions, TimelineItem, TraceEvent,
};
use tokio::time::Instant;

use super::repeat::Attempts;
use super::timeline::Timeline;
use super::unfinished::{Note, Relation, Sending};
use crate::cli::common::error::Failure;
use crate::cli::common::meter::Meter;
use crate::cli::common::target;
use crate::cli::common::waiting::Limit;
use crate::files::Chosen;
use crate::wrap::clean_line;

const AGAIN: &str = "repeat the command to continue, or cancel the message in `rove open` with ^X";

/// Sends a message with files, and waits for the answer of the server. `timeout` limits the time
/// without progress.
pub(super) async fn send(
    attempts: &mut Attempts,
    conversation: &Conversation,
    (files, caption, data, options): (&[Chosen], &str, Option<&CustomData>, PostOptions),
    timeout: Limit,
) -> Result<Outcome, Failure> {
    let of_data = data.map(|data| format!(" {data:?}")).unwrap_or_default();
    let sending = Sending::new(conversation.id(), &format!("{caption:?} {options:?}{of_data}"), files)?;
    let mut notes = attempts.take_notes();
    // This comes first, because the client has begun to send its queue.
    let cancelled = cancel_corrected(conversation, &sending, files, &mut notes).await?;
    let mut timeline = Timeline::open(conversation, options).await?;
    let is_continued =
        |note: &Note| sending.relation(note) == Relation::Same && timeline.find(note.item).is_some_and(is_alive);
    let id = if let Some(index) = notes.iter().position(is_continued) {
        attempts.continues(notes.swap_remove(index))
    } else {
        timeline.warn_of_unnoted(files, |id| cancelled.contains(&id) || notes.iter().any(|note| note.item == id));
        for note in notes {
            timeline.warn_of_earlier(conversation, sending.relation(&note), files, note);
        }
        let attachments = files.iter().map(Chosen::attachment).collect();
        let id = match conversation.send_files_data(attachments, caption, data, options).await {
            Err(why @ Error::UnusablePicture { .. }) => {
                return Err(Error::InvalidArgument(format!("{why}; --as-file sends it with any location data")).into());
            }
            queued => queued?.item(),
        };
        attempts.begins(id, sending);
        id
    };
    let outcome = tokio::select! {
        outcome = timeline.follow(conversation, id, timeout) => outcome?,
        Ok(()) = tokio::signal::ctrl_c() => return Err(Failure::failed(format!("interrupted: {AGAIN}"))),
    };
    if matches!(outcome, Outcome::Refused(ErrorCode::BodyTooLarge)) {
        // The limit was not known in time. A retry cannot succeed, and the originals still exist.
        conversation.cancel(id).await?;
    }
    for seq in cancelled.iter().filter_map(|id| timeline.find(*id)?.seq) {
        note!("rove: warning: the earlier version was posted already, as seq {seq}; `rove delete` removes it");
    }
    Ok(outcome)
}

fn is_alive(item: &TimelineItem) -> bool {
    !item.files.is_empty() && !matches!(item.delivery, Delivery::Refused(_))
}

/// Returns the first of `files` whose name a file of the message has.
fn namesake<'a>(item: &TimelineItem, files: &'a [Chosen]) -> Option<&'a Chosen> {
    files.iter().find(|file| item.files.iter().any(|sent| sent.info.name == file.attachment().name()))
}

/// Names an earlier message. It has no item if it is old, cancelled, or in another thread.
fn warn(file: &Chosen, earlier: Option<&TimelineItem>) {
    let state = match earlier.map(|item| item.seq) {
        Some(Some(seq)) => format!("was posted already, as seq {seq}; `rove delete` removes it"),
        Some(None) => "is still queued, and is sent too; cancel or delete it in `rove open`".to_owned(),
        None => "was queued, and may be posted too; see `rove history`".to_owned(),
    };
    note!("rove: warning: an earlier message with a file named {} {state}", file.name());
}

/// Cancels the queued messages that this command corrects, and removes their notes.
async fn cancel_corrected(
    conversation: &Conversation,
    sending: &Sending,
    files: &[Chosen],
    notes: &mut Vec<Note>,
) -> Result<Vec<ItemId>, Failure> {
    let mut cancelled = Vec::new();
    for note in &*notes {
        let Relation::Corrects(index) = sending.relation(note) else { continue };
        let doubt = match conversation.cancel(note.item).await? {
            Cancel::Done => "",
            Cancel::Requested => ", unless the server has it already",
            Cancel::TooLate => continue,
        };
        note!("rove: {} has changed: the message with the earlier version is cancelled{doubt}", files[index].name());
        note.remove();
        cancelled.push(note.item);
    }
    notes.retain(|note| !cancelled.contains(&note.item));
    Ok(cancelled)
}

/// Describes why an upload makes no progress.
fn problem(client: &Client) -> String {
    let postponed = client.trace().into_iter().rev().find_map(|entry| match entry.event {
        TraceEvent::UploadPostponed { reason, .. } => Some(clean_line(&reason)),
        _ => None,
    });
    postponed.unwrap_or_else(|| target::connection_problem(client))
}

impl Timeline {
    /// Warns if the message of an interrupted command may have another version of a file.
    fn warn_of_earlier(&self, conversation: &Conversation, relation: Relation, files: &[Chosen], mut note: Note) {
        let item = self.find(note.item);
        let file = match relation {
            Relation::Same => files.first(),
            Relation::Corrects(index) | Relation::Resembles(index) => files.get(index),
            Relation::Unknown => item.and_then(|item| namesake(item, files)),
            Relation::Unrelated => None,
        };
        let Some(file) = file else { return };
        let is_replaced = matches!(relation, Relation::Same | Relation::Corrects(_));
        if item.is_none_or(is_alive) && (is_replaced || !note.is_reported) {
            warn(file, item);
        }
        if is_replaced {
            note.remove();
        } else if !note.is_reported && item.map_or(conversation.queued() == 0, |item| item.seq.is_some()) {
            // The note stays, because the user may still repeat its command.
            note.is_reported = true;
            note.write();
        }
    }

    /// Warns of the queued messages without a note, such as those of the chat.
    fn warn_of_unnoted(&self, files: &[Chosen], is_noted: impl Fn(ItemId) -> bool) {
        for item in self.items.iter().filter(|item| item.seq.is_none() && is_alive(item) && !is_noted(item.id)) {
            if let Some(file) = namesake(item, files) {
                warn(file, Some(item));
            }
        }
    }

    /// Shows the progress of a message until it is in the log or refused.
    async fn follow(&mut self, conversation: &Conversation, id: ItemId, timeout: Limit) -> Result<Outcome, Failure> {
        let mut meter = Meter::new("sending");
        let mut progress = None;
        let mut since = Instant::now();
        let mut stalled = Box::pin(timeout.passed(conversation.client()));
        loop {
            if let Some(outcome) = self.outcome(id) {
                return Ok(outcome);
            }
            if let Some(now) = self.find(id).and_then(|item| item.upload).filter(|now| Some(*now) != progress) {
                meter.show(now.sent, now.total);
                (progress, since) = (Some(now), Instant::now());
                stalled.set(timeout.passed(conversation.client()));
            }
            let changed = tokio::select! {
                biased;
                changed = self.changed() => Some(changed),
                () = &mut stalled => None,
            };
            let Some(changed) = changed else {
                let seconds = since.elapsed().as_secs();
                let problem = problem(conversation.client());
                return Err(Failure::unreachable(format!("no progress for {seconds} s ({problem}): {AGAIN}")));
            };
            changed?;
        }
    }
}
