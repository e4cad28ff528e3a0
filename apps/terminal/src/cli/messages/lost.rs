//! The part of `rove history` for the encrypted messages that the server has lost.

use jiff::tz::TimeZone;
use rove_client::{Conversation, TimelineItem};
use serde_json::json;

use crate::caution::with_protection;
use crate::cli::common::error::Failure;
use crate::cli::common::output::{file_json, local, print_json, print_line, rfc_3339};
use crate::cli::common::question::{Consent, require};
use crate::lost::{MARK, all, author, explain, marked_author};
use crate::wrap::{clean, clean_line};

pub fn print(conversation: &Conversation, item: &TimelineItem, json: bool, zone: &TimeZone) -> Result<(), Failure> {
    if !json {
        let text = clean(&item.summary().unwrap_or_default()).replace('\n', "\n    ");
        let author = clean_line(&marked_author(item));
        return print_line(&format!("{} {author} ({MARK}): {text}", local(item.time_ms, zone)));
    }
    let message = json!({
        "type": "lost",
        "conversation": conversation.id().to_string(),
        "id": item.id.to_string(),
        "time_ms": item.time_ms,
        "time": rfc_3339(item.time_ms),
        "author": item.author.0,
        "name": author(item),
        "text": item.text(),
        "edited": item.edited,
        "files": item.files.iter().map(|file| file_json(&file.info)).collect::<Vec<_>>(),
    });
    print_json(&with_protection(message, item.protection))
}

/// Deletes the lost message with this id, or `all`.
pub async fn remove(conversation: &Conversation, which: &str, yes: bool) -> Result<(), Failure> {
    let count = conversation.client().lost_count(conversation.id());
    let item = all(conversation).into_iter().map(|item| item.id).find(|id| id.to_string() == which);
    if item.is_none() && which != "all" {
        return Err(Failure::usage("no lost message has this id; see `rove history --lost --json`"));
    } else if item.is_none() && count > 0 {
        require(Consent::new(yes, false).allows(&explain(count), "Delete this copy?")?)?;
    }
    conversation.remove_lost(item).await?;
    let deleted = count.saturating_sub(conversation.client().lost_count(conversation.id()));
    print_line(&format!("lost messages deleted from this device: {deleted}")).map_err(Failure::after_change)
}

/// Tells the user if the device has more lost messages than its memory holds.
pub fn mention_unlisted(conversation: &Conversation) {
    let last = conversation.client().lost_count(conversation.id()).checked_sub(1);
    if last.is_some_and(|last| conversation.lost_messages(last, 1).is_empty()) {
        rove_input::console::say("This device has older lost messages. They appear when the newer ones are deleted.");
    }
}
