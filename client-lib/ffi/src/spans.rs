//! The styles, links and mentions of a text.

use rove_client::SpanKind as RustKind;

/// The type of a span.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum SpanKind {
    /// Ordinary text.
    Text,
    /// Code within a line.
    Code,
    /// Whole lines of code.
    CodeBlock,
    /// A web address. The text is the whole address.
    Link,
    /// The handle of a mentioned account, with its `@`.
    Mention,
    /// A mention of all members.
    Everyone,
}

/// A part of a text that looks the same throughout.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct TextSpan {
    /// The text to show, without marks. It may contain line breaks.
    pub text: String,
    pub kind: SpanKind,
    /// The id of the mentioned account. A preview has none.
    pub account: Option<String>,
    pub is_bold: bool,
    pub is_italic: bool,
    pub is_struck: bool,
    /// True in a quoted line.
    pub is_quote: bool,
}

impl From<rove_client::Span> for TextSpan {
    fn from(rove_client::Span { text, kind, style }: rove_client::Span) -> Self {
        let (kind, account) = match kind {
            RustKind::Text => (SpanKind::Text, None),
            RustKind::Code => (SpanKind::Code, None),
            RustKind::CodeBlock => (SpanKind::CodeBlock, None),
            RustKind::Link => (SpanKind::Link, None),
            RustKind::Mention(account) => (SpanKind::Mention, (account.0 > 0).then(|| account.to_string())),
            RustKind::Everyone => (SpanKind::Everyone, None),
        };
        Self {
            text,
            kind,
            account,
            is_bold: style.bold,
            is_italic: style.italic,
            is_struck: style.struck,
            is_quote: style.quote,
        }
    }
}

/// Splits a text into spans, for the preview of a composer. Marks count only with `formatted`.
#[uniffi::export]
pub fn spans(text: String, formatted: bool) -> Vec<TextSpan> {
    rove_client::spans(&text, formatted).into_iter().map(TextSpan::from).collect()
}
