//! The posts and drafts that only this profile has.

use std::collections::BTreeMap;

use rove_client::{Client, Error};
use serde_json::Value;

use super::target;
use super::waiting;
use crate::wrap::clean_line;

/// The cursor of the export's last part: the unsent posts and the drafts. It needs no server.
pub const EXPORT_CURSOR: &str = "unsent.00000000000000000000000000000000.0";

/// The numbers of unsent posts at one moment.
#[derive(Default)]
pub struct Outbox {
    queued: usize,
    has_texts: bool,
    /// By the title of the conversation and the error code.
    refused: BTreeMap<(String, String), usize>,
}

impl Outbox {
    /// Counts without waiting for the server.
    pub async fn of(client: &Client) -> Result<Self, Error> {
        let mut outbox = Self::default();
        let mut next = Some(EXPORT_CURSOR.to_owned());
        while let Some(after) = next {
            let page = client.export(Some(&after)).await?;
            outbox.has_texts |= !page.lines.is_empty();
            for line in page.lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
                match line["title"].as_str().zip(line["refused"].as_str()) {
                    Some((title, code)) => *outbox.refused.entry((title.into(), code.into())).or_default() += 1,
                    None => outbox.queued += usize::from(line["type"] == "unsent"),
                }
            }
            next = page.next;
        }
        Ok(outbox)
    }

    /// Returns whether there is neither an unsent post nor a draft.
    pub fn is_empty(&self) -> bool {
        !self.has_texts
    }

    pub fn refused(&self) -> usize {
        self.refused.values().sum()
    }

    /// Sends these posts of the profile's earlier device, and prints their outcomes.
    pub async fn send_after_log_in(&self, client: &Client) -> Result<(), Error> {
        // After a failure, the posts are still queued.
        _ = waiting::within(client, target::TIMEOUT, client.send_queued(std::time::Duration::MAX)).await;
        let left = Self::of(client).await?;
        let kept =
            |count: usize| format!("{count} message{} from before the log-in", if count == 1 { "" } else { "s" });
        if let sent @ 1.. = self.queued.saturating_sub(left.queued + left.refused().saturating_sub(self.refused())) {
            note!("rove: sent {}", kept(sent));
        }
        if left.queued > 0 {
            note!("rove: still queued: {}; `rove open` goes on sending", kept(left.queued));
        }
        for ((title, code), count) in &left.refused {
            note!("rove: not sent to {} ({code}): {}", clean_line(title), kept(*count));
        }
        if !left.refused.is_empty() {
            note!("rove: retry or delete refused messages in `rove open`; `rove export` has their texts");
        }
        Ok(())
    }
}
