//! Reports of deliveries in conversations that have no stream.

use super::body;
use crate::ids::{ConversationId, Seq};
use crate::limits;
use crate::wire::{List, sealed_wire_struct};

sealed_wire_struct! {
    /// How far a device has stored a conversation.
    #[derive(Copy)]
    pub struct Delivered {
        pub conversation: ConversationId,
        /// As in [`Mark`](super::Mark).
        pub delivered: Seq,
    }
}
body!(Delivered);

sealed_wire_struct! {
    /// The body of [`Method::MarkDelivered`](crate::registry::Method::MarkDelivered). The response
    /// has no body.
    pub struct MarkDelivered {
        /// At most [`limits::DELIVERIES`].
        pub conversations: List<Delivered>,
    }
}
body!(MarkDelivered, |mark| mark.conversations.len() <= limits::DELIVERIES);
