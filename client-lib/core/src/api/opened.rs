//! What the calls share that need the texts of encrypted conversations. Only the store has them.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::ContentType;

use super::{Api, Shell};
use crate::client::{Client, Conversation};
use crate::encryption::IS_BUILT;
use crate::error::Error;

/// How long a call waits for a device that is behind and does not advance: enough for a change of
/// the node.
const STALLED_MS: u64 = 10_000;
/// How often a call looks at the cursor.
const LOOK_MS: u64 = 20;

/// Returns whether a stored event has the content of an encrypted post.
pub(super) fn is_opened(event: &Event) -> bool {
    let without_content = [ContentType::Mls, ContentType::Notice, ContentType::Erased];
    event.crypto_epoch != 0 && event.kind.is_encrypted() && !without_content.contains(&event.content_type)
}

/// Returns whether the device reads its encrypted conversations to their ends by itself.
pub(super) fn is_reading(core: &Client) -> bool {
    IS_BUILT && core.encryption_status().obstacle().is_none() && !core.is_closed()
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

    /// Waits until the device has read an encrypted conversation up to `seq`, or has stopped.
    pub(super) async fn read_up_to(&self, id: ConversationId, seq: Seq) {
        let look = |core: &Client| {
            let cursor = core.conversation(id).map_or(Seq(0), |conv| conv.row.held.cursor);
            (is_reading(core) && cursor < seq).then_some(cursor)
        };
        let (mut before, mut stalled_ms) = (None, 0);
        while let Some(cursor) = self.0.look(look).filter(|_| stalled_ms < STALLED_MS) {
            stalled_ms = if before.replace(cursor) == Some(cursor) { stalled_ms + LOOK_MS } else { 0 };
            self.0.sleep(LOOK_MS).await;
        }
    }
}
