//! Tells a user's timer from the server's retention. An archive keeps the messages that have only
//! the latter (ROVE-13.5-1).
//!
//! Both are the extension `Expires`, but only a timer is in the sealed post. There are two
//! exceptions: version 0.1.0 does not seal the timer of a conversation, and versions up to 0.1.1
//! have not stored what was sealed. In doubt, an expiry counts as a timer.

use rove_protocol::message::Event;

use crate::event_facts::{has_timer, set_has_timer};
use crate::storage::store::ConversationRow;

/// The shortest `keep_days`.
const DAY_S: u64 = 86_400;
/// An expiry of unknown origin is a retention from one year on. No app offers so long a timer.
const YEAR_S: u64 = 365 * DAY_S;

/// Returns whether the timer of the conversation may have applied to a message.
fn is_under_timer(row: &ConversationRow, message: &Event) -> bool {
    let seconds = message.extensions.expires_s();
    match row.record.timer {
        Some(change) if change.seq < message.seq => change.seconds > 0 || row.settings.keep_s() == seconds,
        _ => row.settings.keep_s() >= seconds,
    }
}

/// Corrects the fact of a message that was just opened, and notes the server's retention.
pub(crate) fn opened(row: &mut ConversationRow, message: &mut Event) {
    if has_timer(message) != Some(false) {
        return;
    }
    if is_under_timer(row, message) {
        set_has_timer(message, true);
    } else {
        row.record.retention_s = message.extensions.expires_s();
    }
}

/// Adds the fact to a stored message that lacks it. `known_s` has the retentions of newer messages.
pub(crate) fn infer(row: &ConversationRow, known_s: &[u64], message: &mut Event) {
    let Some(seconds) = message.extensions.expires_s() else { return };
    let is_retention = seconds >= YEAR_S || (seconds >= DAY_S && known_s.contains(&seconds));
    if is_retention && has_timer(message).is_none() && !is_under_timer(row, message) {
        set_has_timer(message, false);
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::{AccountId, ConversationId, Seq};
    use rove_protocol::registry::EventKind;

    use super::*;
    use crate::event_facts::is_disappearing;
    use crate::messages::timeline::tests::event;
    use crate::storage::record::TimerChange;

    #[test]
    fn only_an_expiry_without_any_timer_is_a_retention() {
        // Columns: a sealed timer, the days of the expiry, those of the conversation's timer.
        for (sealed, days, timer_days, disappears) in [
            (Some(false), 7, 0, false),
            (Some(false), 7, 7, true),
            (Some(false), 30, 90, true),
            (Some(true), 30, 0, true),
            (Some(true), 3_650, 0, true),
            (None, 30, 0, false),
            (None, 3_650, 0, false),
            (None, 7, 0, true),
            (None, 30, 90, true),
        ] {
            let mut row = ConversationRow::new(ConversationId::default());
            row.record.timer = Some(TimerChange { seq: Seq(1), seconds: timer_days * DAY_S });
            let mut message = event(2, AccountId(2), EventKind::Message, 0, "hi");
            message.extensions = message.extensions.with_expiry(Some(days * DAY_S));
            if let Some(sealed) = sealed {
                set_has_timer(&mut message, sealed);
            }
            opened(&mut row, &mut message);
            infer(&row, &[30 * DAY_S], &mut message);
            assert_eq!(is_disappearing(&message), disappears, "{sealed:?} {days} {timer_days}");
        }
    }
}
