//! The parts of records that `rove-client` knows. `rove-ffi` and `rove-c` share this file.

use rove_client::Client;

use super::{AccountInfo, ConversationId, ConversationSummary, HasSource, ItemId};

/// Knows what the items and summaries of `rove-client` lack.
pub(crate) type Source = Client;

impl HasSource for Client {
    fn source(&self) -> &Source {
        self
    }
}

impl HasSource for rove_client::Conversation {
    fn source(&self) -> &Source {
        self.client()
    }
}

pub(super) fn look(client: &Source) -> &Client {
    client
}

pub(super) fn mention_of(client: &Source, account: &AccountInfo) -> String {
    client.mention_of(account)
}

pub(super) fn reason_of(client: &Source, conversation: ConversationId, item: ItemId) -> Option<String> {
    client.moderation_reason(conversation, item)
}

/// Completes the values of the record `ConversationSummary`.
pub(crate) fn entry(
    client: &Client,
    summary: ConversationSummary,
) -> (ConversationSummary, usize, String, usize, &Source) {
    let server = client.server().ok().and_then(|server| server.nodes().into_iter().next());
    let refused = client.refused_messages(summary.id);
    let lost = client.lost_count(summary.id);
    (summary, refused, server.unwrap_or_default(), lost, client)
}
