//! Sends files for `rove send`. A repeated command continues its upload instead of starting again.

#[cfg(unix)]
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rove_client::registry::ErrorCode;
use rove_client::{
    Client, Conversation, CustomData, Delivery, Error, Feed, ItemId, Outcome, PostOptions, TimelineItem, TraceEvent,
};
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

use crate::cli::error::Failure;
use crate::cli::meter::Meter;
use crate::cli::output::hex;
use crate::cli::target;
use crate::files::{self, Chosen};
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
    patience: Duration,
) -> Result<Outcome, Failure> {
    let of_data = data.map(|data| format!(" {data:?}")).unwrap_or_default();
    let note = Note::of(profile, &format!("{} {caption:?} {options:?}{of_data}", conversation.id()), files)?;
    let mut timeline = Timeline::open(conversation, options).await?;
    let is_alive = |item: &TimelineItem| !item.files.is_empty() && !matches!(item.delivery, Delivery::Refused(_));
    let id = if let Some(id) = note.read().filter(|id| timeline.find(*id).is_some_and(is_alive)) {
        note!("rove: continuing the message of the same command, which was interrupted");
        id
    } else {
        let attachments = files.iter().map(Chosen::attachment).collect();
        let id = match conversation.send_files_data(attachments, caption, data, options).await {
            Err(Error::InvalidArgument(why)) if files::needs_as_file(&why) => {
                return Err(Error::InvalidArgument(format!("{why}; --as-file sends it with any location data")).into());
            }
            queued => queued?.item(),
        };
        note.write(id);
        id
    };
    let outcome = tokio::select! {
        outcome = timeline.follow(conversation, id, patience) => outcome?,
        Ok(()) = tokio::signal::ctrl_c() => return Err(Failure::failed(format!("interrupted: {AGAIN}"))),
    };
    if matches!(outcome, Outcome::Refused(ErrorCode::BodyTooLarge)) {
        // The limit was not known in time. A retry cannot succeed, and the originals still exist.
        conversation.cancel(id).await?;
    }
    // A note that stays makes the next equal command report this message again.
    _ = std::fs::remove_file(note.0);
    Ok(outcome)
}

/// Describes why an upload makes no progress.
fn problem(client: &Client) -> String {
    let postponed = client.trace().into_iter().rev().find_map(|entry| match entry.event {
        TraceEvent::UploadPostponed { reason, .. } => Some(clean_line(&reason)),
        _ => None,
    });
    postponed.unwrap_or_else(|| target::connection_problem(client))
}

/// A file in the profile with the id of the message that an unfinished command has queued.
struct Note(PathBuf);

impl Note {
    /// Names the note by a hash of the message, and of the identity and the version of each file.
    fn of(profile: &Path, message: &str, files: &[Chosen]) -> Result<Self, Failure> {
        let mut hash = Sha256::new_with_prefix(message);
        for file in files {
            let found = files::inspect(&file.path).map_err(Failure::usage)?;
            #[cfg(unix)]
            let version = (found.ino(), found.len(), found.mtime(), found.mtime_nsec());
            #[cfg(not(unix))]
            let version = (found.created().ok(), found.len(), found.modified().ok());
            hash.update(format!("{:?}", (file.name(), file.as_file, version)));
        }
        Ok(Self(profile.join(files::UNFINISHED).join(hex(&hash.finalize()))))
    }

    fn read(&self) -> Option<ItemId> {
        std::fs::read_to_string(&self.0).ok()?.parse().ok()
    }

    fn write(&self, id: ItemId) {
        let folder = self.0.parent().map_or(Ok(()), std::fs::create_dir_all);
        if let Err(error) = folder.and_then(|()| std::fs::write(&self.0, id.to_string())) {
            note!("rove: could not write {}: {error}; do not repeat the command", files::shown(&self.0));
        }
    }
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

    /// Shows the progress of a message until it is in the log or refused.
    async fn follow(
        &mut self,
        conversation: &Conversation,
        id: ItemId,
        patience: Duration,
    ) -> Result<Outcome, Failure> {
        let (mut meter, mut progress, mut since) = (Meter::new("sending"), None, Instant::now());
        loop {
            match self.find(id) {
                Some(&TimelineItem { delivery: Delivery::Refused(code), .. }) => return Ok(Outcome::Refused(code)),
                Some(&TimelineItem { seq: Some(seq), message_id, time_ms, .. }) if message_id.0 != 0 => {
                    return Ok(Outcome::Posted { seq, message_id, time_ms });
                }
                Some(&TimelineItem { upload: Some(now), .. }) if Some(now) != progress => {
                    meter.show(now.sent, now.total);
                    (progress, since) = (Some(now), Instant::now());
                }
                _ => {}
            }
            let Ok(changed) = tokio::time::timeout(patience.saturating_sub(since.elapsed()), self.changed()).await
            else {
                let (seconds, problem) = (patience.as_secs(), problem(conversation.client()));
                return Err(Failure::unreachable(format!("no progress for {seconds} s ({problem}): {AGAIN}")));
            };
            changed?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_command_with_the_same_files_finds_its_note() {
        let dir = tempfile::tempdir().unwrap();
        let files = [Chosen { path: dir.path().join("report.txt"), as_file: false }];
        std::fs::write(&files[0].path, "first").unwrap();
        let note = |message| Note::of(dir.path(), message, &files).unwrap();
        let id = ItemId::Event(rove_client::ids::Seq(7));
        note("caption").write(id);
        assert_eq!((note("caption").read(), note("other").read()), (Some(id), None));
        std::fs::write(&files[0].path, "changed").unwrap();
        assert_eq!(note("caption").read(), None);
    }
}
