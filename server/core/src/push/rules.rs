//! Decides whether a member gets a push notification.

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{Body, Notify};
use rove_protocol::registry::{NotifyLevel, Preference};

use crate::directory::{AccountState, DirectoryError, DirectoryRead, PushTargetRow, QuietHours};
use crate::versioned::RowField;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Facts {
    /// Whether the account belongs to the conversation now.
    pub member: bool,
    /// Whether the member has not read one of the new messages. Its own messages do not count.
    pub unread: bool,
    pub mentioned: bool,
    /// Which messages notify the member: see [`level`].
    pub level: NotifyLevel,
    pub members: u32,
    /// Whether the member has a session in the foreground, on any node.
    pub foreground: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Look {
    /// At once.
    First,
    /// After [`AGAIN_MS`](super::AGAIN_MS).
    Second,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Push,
    /// Decide at the second look.
    Wait,
    Skip,
}

pub fn verdict(look: Look, facts: Facts) -> Verdict {
    let level_allows = facts.level.allows(facts.members, facts.mentioned);
    match look {
        _ if !facts.member || !facts.unread || !level_allows => Verdict::Skip,
        Look::First if facts.foreground => Verdict::Wait,
        Look::First | Look::Second => Verdict::Push,
    }
}

/// Returns the push targets of an account. Empty while the account is suspended. A revoked device
/// has no target. A bot gets [messages](super::bots) instead of notifications. Displaced devices
/// count only if the operator `shares_tokens`.
pub fn targets(
    directory: &dyn DirectoryRead,
    account: AccountId,
    shares_tokens: bool,
) -> Result<Vec<PushTargetRow>, DirectoryError> {
    let mut targets = Vec::new();
    if directory.account(account)?.is_some_and(|row| row.state == AccountState::Active && !row.is_bot()) {
        for target in directory.push_targets_of(account)? {
            if shares_tokens || !directory.is_displaced(target.device)? {
                targets.push(target);
            }
        }
    }
    Ok(targets)
}

/// Returns which messages notify a member with these preferences.
pub fn level(preferences: &[RowField], now_ms: u64) -> NotifyLevel {
    let chosen = preferences.iter().find(|field| field.id == Preference::Notify.0);
    let chosen = chosen.and_then(|field| Notify::decode_body(Bytes::copy_from_slice(&field.value)).ok());
    chosen.map_or(NotifyLevel::Default, |notify| notify.level_at(now_ms))
}

/// Returns whether a push must be silent at this time.
pub fn is_quiet(quiet: Option<QuietHours>, now_ms: u64) -> bool {
    let minute = now_ms / 60_000 % (24 * 60);
    quiet.is_some_and(|QuietHours { from, to }| {
        let from = u64::from(from);
        let to = u64::from(to);
        if from <= to { (from..to).contains(&minute) } else { minute >= from || minute < to }
    })
}
