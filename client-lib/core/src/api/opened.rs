//! What the calls share that need the texts of encrypted conversations. Only the store has them.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;

use super::waits::Wait;
use super::{Api, Shell};
use crate::client::{Client, Conversation};
use crate::encryption::{IS_BUILT, Protection};
use crate::error::Error;
use crate::outbox::Privacy;

/// How long a call waits for a device that is behind and does not advance: enough for a change of
/// the node.
pub(super) const STALLED_MS: u64 = 10_000;
/// How often a call looks at the cursor.
const LOOK_MS: u64 = 20;

/// Returns whether a stored event has the content of an encrypted post.
pub(super) fn is_opened(event: &Event) -> bool {
    Protection::of(event).is_encrypted()
}

/// Returns whether the device reads its encrypted conversations to their ends by itself.
pub(super) fn is_reading(core: &Client) -> bool {
    IS_BUILT && core.encryption_status().obstacle().is_none() && !core.is_closed()
}

/// Returns whether the server may get words that are meant for a conversation. A device with keys
/// does not take an unknown conversation for a plain one.
fn privacy(core: &Client, id: ConversationId) -> Privacy {
    match core.conversation(id).map_or(Privacy::Unknown, |conv| conv.outbox.privacy()) {
        Privacy::Unknown if !is_reading(core) => Privacy::Plain,
        privacy => privacy,
    }
}

/// Runs a call that needs the feature `encryption`.
///
/// A check of [`IS_BUILT`] does not remove the code after an `await`: the compiler cannot tell that
/// the function is never resumed there. It removes a closure that is never called.
#[cfg(feature = "encryption")]
pub(super) fn if_built<T, F: Future<Output = Result<T, Error>>>(call: impl FnOnce() -> F) -> F {
    call()
}

#[cfg(not(feature = "encryption"))]
pub(super) fn if_built<T, F: Future<Output = Result<T, Error>>>(
    _call: impl FnOnce() -> F,
) -> std::future::Ready<Result<T, Error>> {
    std::future::ready(Err(crate::encryption::unsupported()))
}

impl<S: Shell> Api<S> {
    /// Returns whether a conversation is encrypted, in a build that can open it.
    pub(super) fn is_encrypted(&self, id: ConversationId) -> bool {
        IS_BUILT && self.0.look(|core| core.conversation(id).is_some_and(Conversation::is_encrypted))
    }

    /// Returns whether the server may get words that are meant for a conversation. Waits up to
    /// `timeout_ms` for a conversation that the device does not know yet.
    pub(super) async fn is_plain(&self, id: ConversationId, timeout_ms: u64) -> bool {
        let mut wait = Wait::new(timeout_ms);
        while self.goes_on(&mut wait, LOOK_MS) {
            match self.0.look(|core| privacy(core, id)) {
                Privacy::Unknown => self.0.sleep(LOOK_MS).await,
                known => return known == Privacy::Plain,
            }
        }
        false
    }

    /// Waits until the device has read an encrypted conversation up to `seq`, or has stopped.
    pub(super) async fn read_up_to(&self, id: ConversationId, seq: Seq) {
        let look = |core: &Client| {
            let cursor = core.conversation(id).map_or(Seq(0), |conv| conv.row.held.cursor);
            (is_reading(core) && cursor < seq).then_some(cursor)
        };
        let mut before = None;
        let mut wait = Wait::new(STALLED_MS);
        while let Some(cursor) = self.0.look(look)
            && self.goes_on(&mut wait, LOOK_MS)
        {
            if before.replace(cursor) != Some(cursor) {
                wait = Wait::new(STALLED_MS);
            }
            self.0.sleep(LOOK_MS).await;
        }
    }
}
