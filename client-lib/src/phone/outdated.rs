//! Finds the messages of a notification that have changed since it was shown.

use std::collections::BTreeMap;
use std::time::Duration;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::ErrorCode;

use super::Phone;
use crate::system::wall_ms;
use crate::{Client, Error, TimelineItem};

/// The pause between two looks at the revisions: short enough for a job in the background.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The pause before a message is loaded again after a failure, or after its expiry by this clock.
const AGAIN_MS: u64 = 5_000;
/// Notifications have the first 200 characters of a text.
const TEXT: usize = 200;

/// For each message: its revision when it was loaded, and when to load it again in any case.
type Checked = BTreeMap<Seq, (u64, u64)>;

impl Phone {
    /// Waits until messages of a notification are deleted, edited or gone, and returns their seqs.
    /// Then remove their texts from the screen. `shown` has the seq and the text of each message
    /// from [`Phone::read_push`].
    ///
    /// The call starts no client, and learns of changes only while the client is connected. Drop it
    /// when the notification is replaced.
    pub async fn outdated(&self, id: ConversationId, shown: &[(Seq, String)]) -> Vec<Seq> {
        let mut checked = Checked::new();
        loop {
            let client = self.shared.running().await;
            if client.inner.client_now().is_up_to_date() {
                let outdated = look(&client, id, shown, &mut checked).await;
                if !outdated.is_empty() {
                    return outdated;
                }
                tokio::time::sleep(LOOK_EVERY).await;
            } else {
                checked.clear();
                tokio::select! {
                    Ok(()) = client.synced() => {}
                    () = tokio::time::sleep(LOOK_EVERY) => {}
                }
            }
        }
    }
}

async fn look(client: &Client, id: ConversationId, shown: &[(Seq, String)], checked: &mut Checked) -> Vec<Seq> {
    // A push can overtake the list.
    let head = client.summary(id).map_or(Seq(0), |summary| summary.head);
    let mut outdated = Vec::new();
    for (seq, text) in shown.iter().filter(|(seq, _)| *seq <= head) {
        let revision = client.revisions(id, &[*seq])[0];
        if checked.get(seq).is_some_and(|(seen, until_ms)| *seen == revision && wall_ms() < *until_ms) {
            continue;
        }
        let until_ms = match client.api().message(id, *seq).await {
            // The device may not have opened this encrypted message yet.
            Ok(Some(item)) if item.notice().is_some() => 0,
            Ok(Some(item)) if has_text(&item, text) => item.expires_ms.unwrap_or(u64::MAX),
            Ok(_) | Err(Error::Server { code: ErrorCode::NotFound | ErrorCode::Forbidden, .. }) => {
                outdated.push(*seq);
                continue;
            }
            Err(_) => 0,
        };
        checked.insert(*seq, (revision, until_ms.max(wall_ms() + AGAIN_MS)));
    }
    outdated
}

/// Only an edit changes a text. The server describes files in other words than the client.
fn has_text(item: &TimelineItem, shown: &str) -> bool {
    item.summary().is_some_and(|text| !item.edited || ["", &text, rove_text::cut_chars(&text, TEXT)].contains(&shown))
}
