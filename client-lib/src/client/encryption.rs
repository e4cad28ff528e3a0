//! End-to-end encryption: what this device knows about keys and readers, and its background work.

use rove_client_core::api::Api;
use rove_client_core::client::Client as Core;
use rove_client_core::encryption::IS_BUILT;
use rove_client_core::storage::store::ConversationRow;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::{ConversationKind, ErrorCode, Role};

use super::Client;
use crate::inner::Native;
use crate::{EncryptionStatus, Error, HistoryNote, Protection, Readers, Standing};

/// Returns whether the device has opened all known events of its encrypted conversations.
fn has_read_all(core: &Core) -> bool {
    let has_keys = !matches!(core.encryption_status(), EncryptionStatus::Unsupported | EncryptionStatus::Off);
    let may_read = |row: &ConversationRow| {
        row.role != Role::None || (row.kind == ConversationKind::Direct && matches!(row.standing, Standing::Request(_)))
    };
    let mut joined = core.conversations().filter(|conv| may_read(&conv.row));
    core.is_up_to_date() && (!has_keys || joined.all(|conv| !conv.is_encrypted() || conv.row.held.is_up_to_date()))
}

impl Client {
    /// Returns [`Client::encryption_status`] as far as this device knows it, without a request. A
    /// device that has never had keys gets [`EncryptionStatus::Off`], also if the account has some.
    pub fn device_keys(&self) -> EncryptionStatus {
        self.inner.client().encryption_status()
    }

    /// Returns the encrypted group that a title has meant on this device. The server can rename
    /// groups, so a program that posts by title should compare its result with this one.
    pub fn group_known_as(&self, title: &str) -> Option<ConversationId> {
        self.inner.client().trust().group_known_as(title)
    }

    /// Returns where the server's log differs from what the sender of an encrypted message has
    /// sealed: earlier posts are missing, or the time is another one.
    pub fn history_note(&self, conversation: ConversationId, seq: Seq) -> Option<HistoryNote> {
        self.inner.client_listing(conversation).trust().history_note(conversation, seq)
    }

    /// Returns whether a stored event was encrypted, for an app that reads events instead of items.
    /// The result is [`Protection::Plain`] for an event without readable content.
    pub fn event_protection(&self, conversation: ConversationId, event: &crate::Event) -> Protection {
        self.inner.client_listing(conversation).event_protection(conversation, event)
    }

    /// Returns who can open the messages that this device sends in an encrypted conversation. The
    /// answer comes from the device's keys, and not from the server's list of members.
    pub fn readers(&self, conversation: ConversationId) -> Readers {
        self.inner.client_listing(conversation).readers(conversation)
    }

    /// Returns the number of [lost messages](crate::Conversation::lost_messages) of a conversation.
    /// When it changes, feeds report the conversation's summary again.
    pub fn lost_count(&self, id: ConversationId) -> usize {
        self.inner.client_listing(id).lost_count(id)
    }

    /// Starts the background work on the history's archives, which ends with the client.
    pub(super) fn keep_archives(&self) {
        if IS_BUILT {
            let api = Api(Native(self.inner.clone()));
            let stop = self.inner.stop.clone();
            self.inner.spawn(async move {
                if api.0.0.loaded().await.is_ok() {
                    stop.run_until_cancelled(api.keep_archives()).await;
                }
            });
        }
    }

    pub(super) async fn wait_until_decrypted(&self) -> Result<(), Error> {
        let mut list = self.inner.list.subscribe();
        let mut connection = self.state();
        loop {
            self.inner.wait_connected().await?;
            if has_read_all(&self.inner.client()) {
                break;
            }
            let changed = tokio::select! {
                changed = list.changed() => changed,
                changed = connection.changed() => changed,
            };
            changed.map_err(|_| Error::Closed(ErrorCode::None))?;
        }
        let encrypted = self.inner.client().conversations().find(|conv| conv.is_encrypted()).map(|conv| conv.row.id);
        if let Some(id) = encrypted {
            // A read is answered after all earlier writes.
            self.api().events_after(id, Seq(0), 1).await?;
        }
        Ok(())
    }
}
