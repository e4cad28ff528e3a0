//! The encrypted messages that the server has lost, for the commands and for the chat.

use rove_client::{Conversation, TimelineItem};

use crate::caution::Caution;

pub const MARK: &str = "lost by the server";

/// Returns the lost messages, oldest first. Those of blocked accounts are left out.
pub fn all(conversation: &Conversation) -> Vec<TimelineItem> {
    let mut all = Vec::new();
    loop {
        let page = conversation.lost_messages(all.len(), usize::MAX);
        if page.is_empty() {
            return all.into_iter().rev().filter(|item: &TimelineItem| item.text().is_some()).collect();
        }
        all.extend(page);
    }
}

/// Returns the name of the author, or else the number of the account.
pub fn author(item: &TimelineItem) -> String {
    if item.author_name.is_empty() { format!("#{}", item.author) } else { item.author_name.clone() }
}

/// Returns the [`author`], after the caution of the message if it has one.
pub fn marked_author(item: &TimelineItem) -> String {
    Caution::prefix(Caution::new(item.protection)) + &author(item)
}

/// Returns what the user must know before removing them.
pub fn explain(count: usize) -> String {
    let messages = if count == 1 { "1 encrypted message".to_owned() } else { format!("{count} encrypted messages") };
    format!("The server has lost {messages} of this conversation. This device may have the only copy.")
}
