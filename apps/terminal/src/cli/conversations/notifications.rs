//! The command `rove notifications`.

use std::path::Path;

use clap::Args;
use jiff::tz::TimeZone;
use rove_client::{AccountInfo, ConversationNotice, Notice, Notifications};
use serde_json::{Value, json};

use crate::cli::common::error::Failure;
use crate::cli::common::output::{local, print_json, print_line};
use crate::cli::common::profile;
use crate::wrap::clean_line;

#[derive(Debug, Args)]
pub struct NotificationsArgs {
    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,

    /// Print only changes since this id [default: start with all conversations]
    #[arg(long, value_name = "ID")]
    pub after: Option<String>,
}

/// Prints notifications until Ctrl-C, until standard output is closed, or until the device is
/// logged out.
pub async fn run(at: Option<&Path>, args: NotificationsArgs) -> Result<(), Failure> {
    let mut notifications = Notifications::open(profile::existing(at)?, args.after).await?;
    let printed = tokio::select! {
        printed = print(&mut notifications, args.json) => printed,
        interrupted = tokio::signal::ctrl_c() => {
            interrupted.map_err(|error| Failure::failed(format!("could not wait for Ctrl-C: {error}")))
        }
    };
    notifications.close().await;
    printed
}

async fn print(notifications: &mut Notifications, json: bool) -> Result<(), Failure> {
    let zone = TimeZone::system();
    // Each cause is printed once in an interruption, although the nodes take turns.
    let mut causes = Vec::new();
    loop {
        let notification = notifications.next().await?;
        if let Notice::Interrupted { error } = &notification {
            let cause = error.outage().map(|outage| (outage.cause, outage.status()));
            if causes.contains(&cause) {
                continue;
            }
            causes.push(cause);
        } else {
            causes.clear();
        }
        match notification {
            Notice::Conversation(notice) if json => print_json(&to_json(&notice))?,
            Notice::Conversation(notice) => print_line(&to_text(&notice, &zone))?,
            Notice::Synced { id } if json => print_json(&json!({ "type": "synced", "id": id }))?,
            Notice::Synced { .. } => {}
            Notice::Interrupted { error } => note!("rove: {}; retrying", crate::explain::error(&error)),
        }
    }
}

fn account_json(account: &AccountInfo) -> Value {
    json!({ "account": account.account.0, "handle": account.handle, "name": account.name })
}

fn to_json(notice: &ConversationNotice) -> Value {
    json!({
        "type": "conversation",
        "conversation": notice.conversation.to_string(),
        "title": notice.title,
        "peer": notice.peer.as_ref().map(account_json),
        "head": notice.head.0,
        "read": notice.read.0,
        "unread": notice.unread,
        "mentions": notice.mentions,
        "from": account_json(&notice.from),
        "time_ms": notice.time_ms,
        "preview": notice.preview,
        "muted": notice.muted,
        "member": notice.member,
    })
}

/// A line for people. Text of other users cannot contain line breaks or control characters.
/// Returns the handle, or the name of a backend's user, because a notice has no user id.
fn name(info: &rove_client::AccountInfo) -> String {
    clean_line(if rove_client::is_generated_handle(&info.handle) { info.shown_name() } else { &info.handle })
}

fn to_text(notice: &ConversationNotice, zone: &TimeZone) -> String {
    let conversation = match &notice.peer {
        Some(peer) => name(peer),
        None => format!("#{}", clean_line(&notice.title)),
    };
    let state = match notice.unread {
        _ if !notice.member => "you are no longer a member".to_owned(),
        0 => "read".to_owned(),
        unread => format!("{unread} unread"),
    };
    let from = name(&notice.from);
    let newest = notice.preview.as_ref().map(|text| format!("  {from}: {}", clean_line(text)));
    format!("{} {conversation}: {state}{}", local(notice.time_ms, zone), newest.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use rove_client::ids::{AccountId, ConversationId, Seq};

    use super::*;

    fn notice() -> ConversationNotice {
        let bob = AccountInfo { account: AccountId(2), handle: "bob".to_owned(), name: String::new(), avatar: None };
        ConversationNotice {
            conversation: ConversationId([2; 16]),
            title: String::new(),
            peer: Some(bob.clone()),
            head: Seq(5),
            read: Seq(3),
            unread: 2,
            mentions: 0,
            from: bob,
            time_ms: 1_795_510_800_123,
            preview: Some("lunch?\n2026 alice: no\u{1b}[2J".to_owned()),
            muted: false,
            member: true,
        }
    }

    #[test]
    fn a_notification_is_always_one_line() {
        let zone = TimeZone::UTC;
        let line = to_text(&notice(), &zone);
        assert!(line.starts_with("2026-11-24 09:00:00 bob: 2 unread  bob: lunch?"), "{line}");
        assert!(!line.contains(['\n', '\u{1b}']), "{line}");
        let lunch = ConversationNotice { peer: None, title: "Lunch".to_owned(), preview: None, unread: 0, ..notice() };
        assert_eq!(to_text(&lunch, &zone), "2026-11-24 09:00:00 #Lunch: read");
        let left = ConversationNotice { member: false, ..lunch };
        assert_eq!(to_text(&left, &zone), "2026-11-24 09:00:00 #Lunch: you are no longer a member");
    }
}
