//! What a post may carry, and how clients read it. A text which its recipients see must not hide
//! from the operators. The epoch of an event proves nothing: older apply versions accepted any.
//!
//! The state machine depends on these rules, so a change needs a new apply version.

use bytes::Bytes;
use rove_protocol::file::text_of;
use rove_protocol::kinds::EventRelation;
use rove_protocol::limits;
use rove_protocol::message::{Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension};

use crate::apply_version::{SECOND_RELEASE, WITH_ENCRYPTION, WITH_JOURNAL, WITH_KIND_ROWS, WITH_READABLE_POSTS};

/// Checks a post against the row of its kind, as far as an apply version does, and removes the
/// extensions that the kind does not carry.
pub(super) fn fit_to_kind(post: &mut Post, must_be_sealed: bool, apply: u16) -> Result<(), ErrorCode> {
    let known: &[u32] = if apply < SECOND_RELEASE { &[] } else { &[PostExtension::Files.0] };
    post.extensions.refuse_critical(known).map_err(|_| ErrorCode::CriticalExtension)?;
    check_type(post, must_be_sealed, apply)?;
    let row = post.kind.row();
    let plain_limit = if apply < WITH_JOURNAL { limits::BODY } else { row.body_bytes };
    if post.body.len() > if must_be_sealed { limits::SEALED_BODY } else { plain_limit } {
        return Err(ErrorCode::BodyTooLarge);
    }
    if apply < WITH_KIND_ROWS {
        return Ok(());
    }
    if !must_be_sealed {
        post.content_type = post.kind.fitted_type(post.content_type).ok_or(ErrorCode::InvalidArgument)?;
    }
    // A critical extension must not be ignored. A misplaced `Files` fails the check of files.
    post.extensions.retain(&|id| id % 2 == 1 || row.allows_in_post(PostExtension(id)));
    if row.fits_extras(&post.mentions, &post.extensions) { Ok(()) } else { Err(ErrorCode::BodyTooLarge) }
}

fn check_type(post: &Post, must_be_sealed: bool, apply: u16) -> Result<(), ErrorCode> {
    let is_forged = match post.content_type {
        // Only the server erases a text.
        ContentType::Erased => apply >= SECOND_RELEASE,
        // Only a client's own store has notices.
        ContentType::Notice => apply >= WITH_ENCRYPTION,
        _ => false,
    };
    if is_forged {
        return Err(ErrorCode::InvalidArgument);
    }
    if must_be_sealed || apply < WITH_READABLE_POSTS {
        return Ok(());
    }
    match (post.content_type == ContentType::Mls, post.crypto_epoch != 0) {
        (false, false) => Ok(()),
        // A restore may have undone the switch of the conversation.
        (true, true) if post.kind.is_encrypted() => Err(ErrorCode::WrongEpoch),
        _ => Err(ErrorCode::InvalidArgument),
    }
}

/// Returns the type by which clients read a body. They ignore most types of edits and reactions.
pub(super) fn shown_type(kind: EventKind, content_type: ContentType, body: &Bytes) -> ContentType {
    let is_ignored = match kind.relation() {
        EventRelation::Replaces => ![ContentType::Files, ContentType::Erased].contains(&content_type),
        // An empty reaction removes others.
        EventRelation::Annotates => !body.is_empty(),
        EventRelation::Item | EventRelation::Erases => false,
    };
    if is_ignored && std::str::from_utf8(body).is_ok() { ContentType::Text } else { content_type }
}

/// Returns the text of an event, or the caption of its files. `None` if clients show none.
pub fn text(event: &Event) -> Option<String> {
    text_of(shown_type(event.kind, event.content_type, &event.body), &event.body)
}

/// Returns whether an event has a ciphertext. A real one is never valid UTF-8.
pub fn is_ciphertext(event: &Event) -> bool {
    shown_type(event.kind, event.content_type, &event.body) == ContentType::Mls
}
