//! Sends files for `rove send`. A repeated command continues its upload instead of starting again.
//!
//! If a file has changed, the repeat cancels the earlier message. A command that differs in any
//! other way may be meant as a second message, so it only warns.

mod unfinished;

use std::path::Path;

use rove_client::registry::ErrorCode;
use rove_client::{
    Cancel, Client, Conversation, CustomData, Delivery, Error, Feed, ItemId, Outcome, PostOptions, TimelineItem,
    TraceEvent,
};
use tokio::time::Instant;

use self::unfinished::{Note, Relation, Sending};
use crate::cli::common::error::Failure;
use crate::cli::common::meter::Meter;
use crate::cli::common::target;
use crate::cli::common::waiting::Limit;
use crate::files::Chosen;
use crate::wrap::clean_line;

/// The newest items among which a repeated command looks for its message: the default of a page.
const RECENT: usize = 200;
const AGAIN: &str = "repeat the command to continue, or cancel the message in `rove open` with ^X";

/// Sends a message with files, and waits for the answer of the server. `patience` limits the time
/// without progress.
pub(super) async fn send(
    profile: &Path,
    conversation: &Conversation,
    (files, caption, data, options): (&[Chosen], &str, Option<&CustomData>, PostOptions),
    patience: Limit,
) -> Result<Outcome, Failure> {
    let of_data = data.map(|data| format!(" {data:?}")).unwrap_or_default();
    let sending = Sending::new(conversation.id(), &format!("{caption:?} {options:?}{of_data}"), files)?;
    let mut notes = Note::all(profile);
    // This comes first, because the client has begun to send its queue.
    let cancelled = cancel_corrected(conversation, &sending, files, &mut notes).await?;
    let mut timeline = Timeline::open(conversation, options).await?;
    let is_continued =
        |note: &Note| sending.relation(note) == Relation::Same && timeline.find(note.item).is_some_and(is_alive);
    let note = if let Some(index) = notes.iter().position(is_continued) {
        note!("rove: continuing the message of the same command, which was interrupted");
        notes.swap_remove(index)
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
        let note = Note::new(profile, id, sending);
        note.write();
        note
    };
    let id = note.item;
    let outcome = tokio::select! {
        outcome = timeline.follow(conversation, id, patience) => outcome?,
        Ok(()) = tokio::signal::ctrl_c() => return Err(Failure::failed(format!("interrupted: {AGAIN}"))),
    };
    if matches!(outcome, Outcome::Refused(ErrorCode::BodyTooLarge)) {
        // The limit was not known in time. A retry cannot succeed, and the originals still exist.
        conversation.cancel(id).await?;
    }
    for seq in cancelled.iter().filter_map(|id| timeline.find(*id)?.seq) {
        note!("rove: warning: the earlier version was posted already, as seq {seq}; `rove delete` removes it");
    }
    note.remove();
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

/// The end of the timeline or thread that has the message.
struct Timeline {
    feed: Feed<TimelineItem>,
    items: Vec<TimelineItem>,
}

impl Timeline {
    async fn open(conversation: &Conversation, options: PostOptions) -> Result<Self, Failure> {
        let mut root = options.thread;
        if let (None, Some(ItemId::Event(seq))) = (root, options.reply_to) {
            // A reply to a message in a thread is in that thread, too.
            root = conversation.message(seq).await?.and_then(|answered| answered.thread);
        }
        let feed = match root {
            Some(root) => conversation.thread(root).await?,
            None => conversation.timeline(RECENT).await?,
        };
        let mut timeline = Self { feed, items: Vec::new() };
        // The first items are ready, if there are any.
        futures::FutureExt::now_or_never(timeline.changed()).transpose()?;
        Ok(timeline)
    }

    async fn changed(&mut self) -> Result<(), Failure> {
        for change in self.feed.next().await? {
            change.apply(&mut self.items);
        }
        Ok(())
    }

    fn find(&self, id: ItemId) -> Option<&TimelineItem> {
        self.items.iter().rfind(|item| item.id == id)
    }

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
    async fn follow(&mut self, conversation: &Conversation, id: ItemId, patience: Limit) -> Result<Outcome, Failure> {
        let (mut meter, mut progress, mut since) = (Meter::new("sending"), None, Instant::now());
        let mut stalled = Box::pin(patience.passed(conversation.client()));
        loop {
            match self.find(id) {
                Some(&TimelineItem { delivery: Delivery::Refused(code), .. }) => return Ok(Outcome::Refused(code)),
                Some(&TimelineItem { seq: Some(seq), message_id, time_ms, .. }) if message_id.0 != 0 => {
                    return Ok(Outcome::Posted { seq, message_id, time_ms });
                }
                Some(&TimelineItem { upload: Some(now), .. }) if Some(now) != progress => {
                    meter.show(now.sent, now.total);
                    (progress, since) = (Some(now), Instant::now());
                    stalled.set(patience.passed(conversation.client()));
                }
                _ => {}
            }
            let changed = tokio::select! {
                biased;
                changed = self.changed() => Some(changed),
                () = &mut stalled => None,
            };
            let Some(changed) = changed else {
                let (seconds, problem) = (since.elapsed().as_secs(), problem(conversation.client()));
                return Err(Failure::unreachable(format!("no progress for {seconds} s ({problem}): {AGAIN}")));
            };
            changed?;
        }
    }
}
