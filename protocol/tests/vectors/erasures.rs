//! The vectors of the journal of erased texts.

use rove_protocol::ids::*;
use rove_protocol::message::*;
use rove_protocol::registry::ErasureKind;

use crate::common::messages::*;
use crate::samples::Sample;

pub(crate) fn bodies() -> Vec<Sample> {
    let known = MessageId(0x1001);
    let newest = MessageId(0x3001);
    let cursors = vec![JournalCursor::new(CONVERSATION, known)];
    let erasures =
        vec![Erasure::new(ErasureKind::Deleted, Seq(4), Seq(0)), Erasure::new(ErasureKind::Edited, Seq(5), Seq(9))];
    let pages = vec![JournalPage::new(CONVERSATION, newest, erasures.into())];
    vec![
        ("JournalHead", "Events tell of all erasures.", JournalHead::new(newest, MessageId(0)).encode_body()),
        ("GetErasures", "For one conversation.", GetErasures::new(cursors.into()).encode_body()),
        ("Erasures", "A deletion and an edit.", Erasures::new(pages.into()).encode_body()),
    ]
}
