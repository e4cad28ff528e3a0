//! Finds the messages of a notification that have changed since it was shown.

use std::time::Duration;

use rove_protocol::ids::{ConversationId, Seq};
use tokio::time::{sleep, timeout};

use super::Phone;
use crate::{Client, Error, MessageWatch, TimelineItem, WatchedMessage};

/// The pause after a client has ended or failed to connect: short enough for a background job.
const RESTART: Duration = Duration::from_millis(500);
/// How long an outdated message waits for the next load, so that one result names all of them.
/// 5 s are a load on a slow link.
const LOADING: Duration = Duration::from_secs(5);
/// Notifications have the first 200 characters of a text.
const TEXT: usize = 200;

impl Phone {
    /// Waits until messages of a notification are deleted, edited or gone, and returns their seqs.
    /// Then remove their texts from the screen. `shown` has the seq and the text of each message
    /// from [`Phone::read_push`].
    ///
    /// The call starts no client, and learns of changes only while the client is connected. Drop it
    /// when the notification is replaced.
    pub async fn outdated(&self, id: ConversationId, shown: &[(Seq, String)]) -> Vec<Seq> {
        loop {
            if let Ok(outdated) = watch(self.shared.running().await, id, shown).await {
                return outdated;
            }
            sleep(RESTART).await;
        }
    }
}

async fn watch(client: Client, id: ConversationId, shown: &[(Seq, String)]) -> Result<Vec<Seq>, Error> {
    client.synced().await?;
    let watches = shown.iter().take(MessageWatch::LIMIT).map(|(seq, _)| MessageWatch::new(id, *seq));
    let mut feed = client.watch_messages(watches.collect())?;
    let mut loaded: Vec<WatchedMessage> = Vec::new();
    loop {
        // A push can overtake the list.
        let head = client.summary(id).map_or(Seq(0), |summary| summary.head);
        let changed = loaded.iter().filter(|one| !is_current(one, &shown[one.index].1));
        let outdated: Vec<Seq> = changed.map(|one| shown[one.index].0).filter(|seq| *seq <= head).collect();
        let changes = if outdated.is_empty() {
            feed.next().await?
        } else if loaded.len() < shown.len()
            && let Ok(Ok(changes)) = timeout(LOADING, feed.next()).await
        {
            changes
        } else {
            return Ok(outdated);
        };
        for change in changes {
            change.apply(&mut loaded);
        }
    }
}

/// A notice stands for an encrypted message that the device may not have opened yet.
fn is_current(message: &WatchedMessage, shown: &str) -> bool {
    message.item.as_ref().is_some_and(|item| item.notice().is_some() || has_text(item, shown))
}

/// Only an edit changes a text. The server describes files in other words than the client.
fn has_text(item: &TimelineItem, shown: &str) -> bool {
    item.summary().is_some_and(|text| !item.edited || ["", &text, rove_text::cut_chars(&text, TEXT)].contains(&shown))
}
