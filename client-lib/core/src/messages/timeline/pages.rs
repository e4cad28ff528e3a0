//! Lets the previews of web pages follow the edits of their message.
//!
//! An edit repeats the files of its message, so a preview stays in the log. Readers hide it when
//! its link has left the text.

use bytes::Bytes;
use rove_protocol::file::{self, FileKind};
use rove_protocol::registry::ContentType;

use super::TimelineItem;
use crate::messages::format::{self, SpanKind};

fn links(text: &str, formatted: bool) -> Vec<String> {
    let spans = format::spans(text, formatted).into_iter();
    spans.filter(|span| span.kind == SpanKind::Link).map(|span| span.text).collect()
}

/// Removes the previews of an edited item whose links were in the `original` body, and are not in
/// its text any more. Without a text, the previews are the whole message, and stay.
pub(super) fn remove_unlinked(item: &mut TimelineItem, original: &Bytes) {
    let Some(text) = item.text().filter(|text| !text.is_empty()) else { return };
    let now = links(text, item.formatted);
    let before = links(&file::text_of(ContentType::Files, original).unwrap_or_default(), item.formatted);
    item.files.retain(|file| {
        // After a redirect, the address of a page is not in the text. Apps preview the first link.
        let link = before.iter().find(|link| **link == file.info.url).or(before.first());
        file.info.kind != FileKind::Link || link.is_none_or(|link| now.contains(link))
    });
}
