//! Formatted text for a terminal: wraps the spans of a message, and makes links clickable.

use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::rc::Rc;

use rove_client::{Span, SpanKind, Style};

use crate::wrap::{self, clean};

/// The longest clickable address, in bytes. VTE and iTerm2 ignore longer ones.
const ADDRESS: usize = 2_083;

/// The part of a span that is on one row. Its text is safe to print.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Piece {
    pub text: String,
    pub kind: SpanKind,
    pub style: Style,
    /// The whole address of a clickable link. It has only printable ASCII characters.
    address: Option<Rc<str>>,
}

impl Piece {
    pub fn plain(text: impl Into<String>) -> Self {
        Self { text: text.into(), kind: SpanKind::Text, style: Style::default(), address: None }
    }

    /// Returns the text of a link within the escape sequences (OSC 8) that make it clickable.
    pub fn clickable(&self) -> Option<String> {
        let address = self.address.as_ref()?;
        // The id tells the terminal that the rows of a wrapped link belong together.
        let mut id = DefaultHasher::new();
        address.hash(&mut id);
        Some(format!("\x1b]8;id={:x};{address}\x1b\\{}\x1b]8;;\x1b\\", id.finish(), self.text))
    }
}

pub fn plain(text: impl Into<String>) -> Span {
    Span { text: text.into(), kind: SpanKind::Text, style: Style::default() }
}

/// Returns the text of a message without its marks.
pub fn text(spans: &[Span]) -> String {
    spans.iter().map(|span| span.text.as_str()).collect()
}

/// Wraps spans like [`wrap::wrap`]. Each row of a quote begins with `bar`.
pub fn wrap<'a>(spans: impl IntoIterator<Item = &'a Span>, columns: usize, bar: &str) -> Vec<Vec<Piece>> {
    let mut text = String::new();
    let mut parts = Vec::new();
    for span in spans {
        let start = text.len();
        text.push_str(&clean(&span.text));
        parts.push((start..text.len(), span, address(span)));
    }
    let has_quote = parts.iter().any(|(_, span, _)| span.style.quote);
    let columns = columns.saturating_sub(if has_quote { wrap::width(bar) } else { 0 });
    let mut rows = Vec::new();
    let mut end = 0;
    for line in wrap::wrap(&text, columns) {
        // Wrapping removes only the white space between two lines.
        let start = end + text[end..].find(&line).unwrap_or_default();
        end = start + line.len();
        let first = parts.partition_point(|(range, ..)| range.end <= start);
        let mut row = Vec::new();
        for (range, span, address) in parts[first..].iter().take_while(|(range, ..)| range.start < end) {
            if row.is_empty() && span.style.quote {
                row.push(Piece::plain(bar));
            }
            let text = text[range.start.max(start)..range.end.min(end)].to_owned();
            row.push(Piece { text, kind: span.kind, style: span.style, address: address.clone() });
        }
        rows.push(row);
    }
    rows
}

/// Returns the encoded address of a link to a web page, if the screen shows exactly this address.
fn address(span: &Span) -> Option<Rc<str>> {
    if span.kind != SpanKind::Link || wrap::clean_line(&span.text) != span.text {
        return None;
    }
    let scheme = span.text.split_once("://")?.0.to_ascii_lowercase();
    let mut address = String::new();
    for byte in span.text.bytes() {
        if byte.is_ascii_graphic() {
            address.push(byte.into());
        } else {
            let _ = write!(address, "%{byte:02X}");
        }
    }
    (matches!(scheme.as_str(), "http" | "https") && address.len() <= ADDRESS).then(|| address.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link(text: &str) -> Span {
        Span { kind: SpanKind::Link, ..plain(text) }
    }

    #[test]
    fn each_row_of_a_link_leads_to_the_whole_address() {
        let rows = wrap(&[link("https://x.example/zoë")], 12, "");
        for (row, shown) in [(0, "https://x.ex"), (1, "ample/zoë")] {
            let end = format!(";https://x.example/zo%C3%AB\x1b\\{shown}\x1b]8;;\x1b\\");
            assert!(rows[row][0].clickable().unwrap().ends_with(&end));
        }
    }

    #[test]
    fn hostile_addresses_are_not_clickable() {
        for end in ["\x1b\\\x1b[2J", "\x07", "\u{9c}", "\u{202e}gpj", "\r", &"a".repeat(ADDRESS)] {
            assert_eq!(address(&link(&format!("https://x.example/{end}"))), None, "{end:?}");
        }
        assert_eq!(address(&link("file:///etc/passwd")), None);
    }

    proptest::proptest! {
        #[test]
        fn each_character_keeps_the_kind_of_its_span(
            texts in proptest::collection::vec("[ab 火\n\t]{0,9}", 0..8),
            columns in 1_usize..12,
        ) {
            let kinds = [SpanKind::Text, SpanKind::Code].into_iter().cycle();
            let spans: Vec<Span> = texts.iter().zip(kinds).map(|(text, kind)| Span { kind, ..plain(text) }).collect();
            let letters = |text: &str, kind: SpanKind| -> Vec<_> {
                text.chars().filter(|letter| !letter.is_whitespace()).map(|letter| (letter, kind)).collect()
            };
            let pieces = wrap(&spans, columns, "").concat();
            let shown = pieces.iter().flat_map(|piece| letters(&piece.text, piece.kind));
            proptest::prop_assert!(shown.eq(spans.iter().flat_map(|span| letters(&span.text, span.kind))));
        }
    }
}
