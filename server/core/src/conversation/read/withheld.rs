//! An edit or a reaction is visible only with its message (ROVE-6.8-11).
//!
//! Other readers get the event without its text, which all clients ignore. An unavailable seq would
//! make the readers of an encrypted log look for hidden commits.

use bytes::Bytes;
use rove_protocol::ids::Seq;
use rove_protocol::message::{Body as _, Event};

use super::EventPrefix;
use crate::conversation::MemberRow;

/// Returns the message of an encoded edit or reaction.
pub(crate) fn message_of(body: &Bytes) -> Option<Seq> {
    EventPrefix::of(body).ok().filter(|event| event.kind.adds_text())?;
    Event::decode_body(body.clone()).ok().map(|event| event.refers_to)
}

/// Returns whether an encoded event belongs to a message that the member may not see.
pub fn is_withheld(member: &MemberRow, body: &Bytes) -> bool {
    message_of(body).is_some_and(|message| !member.may_see(message))
}

/// Returns an encoded event as the member gets it.
pub(crate) fn shown_to(member: &MemberRow, body: Bytes) -> Bytes {
    let stub = is_withheld(member, &body).then(|| Event::decode_body(body.clone()).ok()?.without_text());
    stub.flatten().map_or(body, |stub| stub.encode_body().into())
}
