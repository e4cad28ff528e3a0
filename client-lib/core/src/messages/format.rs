//! Splits a text into spans: styles, code, links and mentions. So no app has to parse a text.
//!
//! `spec/conversations.md` defines the marks. Each step reads the text once, without recursion, so
//! the time is linear for any input.

use rove_protocol::ids::AccountId;
use rove_text::{EVERYONE, HERE, Mention, is_within_word, link, mentions};

/// The fewest backticks of a fence around a block of code.
const FENCE: usize = 3;
/// The marks for bold, italic and struck text: the double ones, and then the single ones.
const MARKS: [&str; 6] = ["**", "__", "~~", "*", "_", "~"];
/// The index of the first single mark.
const SINGLE: usize = 3;
/// The punctuation after which a single mark can open.
const OPENERS: &str = "([{\"'«“‘„¿¡—–「『（，。、：！？";
/// The word joiner. A single mark beside it is text.
const JOINER: char = '\u{2060}';
/// The sign that replaces the `-` or `*` before an item of a list.
const BULLET: &str = "•";

/// A part of a text that looks the same throughout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    /// The text to show, without marks. It may contain line breaks.
    pub text: String,
    pub kind: SpanKind,
    pub style: Style,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpanKind {
    Text,
    /// Code within a line.
    Code,
    /// Whole lines of code.
    CodeBlock,
    /// The text is the whole address, with `http://` or `https://`.
    Link,
    /// The text is `@handle`. For the user of a backend, it is `@` and the name.
    Mention(AccountId),
    /// The text is `@everyone` or `@here`.
    Everyone,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Style {
    pub bold: bool,
    pub italic: bool,
    pub struck: bool,
    /// True in a quoted line. The span does not contain the `> `.
    pub quote: bool,
}

/// Splits a text into spans, for example for the preview of a composer. Marks count only if
/// `formatted` is true. Each `@handle` becomes a mention of the account 0. Without accounts, the
/// end of a handle is a guess.
pub fn spans(text: &str, formatted: bool) -> Vec<Span> {
    spans_with(text, formatted, &mut |_, mention| {
        let guess = mention.guess()?;
        let is_for_all = guess.key == EVERYONE || guess.key == HERE;
        Some((guess.end, if is_for_all { SpanKind::Everyone } else { SpanKind::Mention(AccountId(0)) }))
    })
}

/// Returns whether formatting could change a text. Send a message with such a pasted text without
/// formatting, which would damage a password or a program.
pub fn has_marks(text: &str) -> bool {
    // A mark without a partner counts too, if a second paste of this kind would complete the pair.
    [text, &[text, " ", text].concat()].iter().any(|text| spans(text, true) != spans(text, false))
}

/// Returns the end and the kind of a mention in a text, or `None` if it is only text.
type Resolve<'a> = &'a mut dyn FnMut(&str, Mention<'_>) -> Option<(usize, SpanKind)>;

/// Like [`spans`], but `resolve` decides about each mention.
pub(crate) fn spans_with(text: &str, formatted: bool, resolve: Resolve<'_>) -> Vec<Span> {
    let mut spans = Spans(Vec::new(), resolve);
    if !formatted {
        spans.line(text, false, Style::default());
        return spans.0;
    }
    // Each line has the length of the longest closing fence after it.
    let mut lines = Vec::new();
    let mut longest = 0;
    for line in text.split_inclusive('\n').rev() {
        lines.push((line, longest));
        longest = longest.max(closing_fence(line));
    }
    let mut lines = lines.into_iter().rev();
    while let Some((line, longest)) = lines.next() {
        let (length, rest) = fence(line);
        if (FENCE..=longest).contains(&length) && !rest.contains('`') {
            // Text that is not the name of a language must not get lost.
            let mut code = if is_language(rest.trim()) { String::new() } else { rest.trim_start().to_owned() };
            for (line, _) in lines.by_ref().take_while(|(line, _)| closing_fence(line) < length) {
                code.push_str(line);
            }
            let code = if lines.len() == 0 { code.trim_end_matches(['\r', '\n']) } else { &code };
            spans.push(code, SpanKind::CodeBlock, Style::default());
        } else {
            let quoted = line.strip_prefix("> ");
            let line = quoted.unwrap_or(line);
            let style = Style { quote: quoted.is_some(), ..Style::default() };
            let item = list_item(line);
            if let Some((indentation, _)) = item {
                spans.push(&[indentation, BULLET].concat(), SpanKind::Text, style);
            }
            spans.line(item.map_or(line, |(_, rest)| rest), true, style);
        }
    }
    spans.0
}

/// Splits an item of a list into its indentation and the text after its `-` or `*`.
fn list_item(line: &str) -> Option<(&str, &str)> {
    let item = line.trim_start_matches([' ', '\t']);
    let rest = item.strip_prefix(['-', '*']).filter(|rest| rest.starts_with(' '))?;
    // `* * *` is a rule, and no list.
    let has_text = rest.contains(|letter: char| !letter.is_whitespace() && !matches!(letter, '-' | '*'));
    has_text.then_some((&line[..line.len() - item.len()], rest))
}

/// Returns the number of backticks that begin a line after its indentation, and the rest.
fn fence(line: &str) -> (usize, &str) {
    let line = line.trim_start();
    let rest = line.trim_start_matches('`');
    (line.len() - rest.len(), rest)
}

/// Returns the number of backticks of a line that has nothing else, or 0.
fn closing_fence(line: &str) -> usize {
    let (length, rest) = fence(line);
    if rest.trim().is_empty() { length } else { 0 }
}

/// Returns whether a text is a name such as `c++` or `objective-c`, or empty.
fn is_language(name: &str) -> bool {
    name.chars().all(|letter| letter.is_ascii_alphanumeric() || "+#-._".contains(letter))
        && !name.starts_with(|first: char| first.is_ascii_punctuation())
}

struct Spans<'a>(Vec<Span>, Resolve<'a>);

impl Spans<'_> {
    fn push(&mut self, text: &str, kind: SpanKind, style: Style) {
        match self.0.last_mut() {
            _ if text.is_empty() => {}
            Some(last) if kind == SpanKind::Text && (last.kind, last.style) == (kind, style) => {
                last.text.push_str(text);
            }
            _ => self.0.push(Span { text: text.to_owned(), kind, style }),
        }
    }

    fn line(&mut self, line: &str, formatted: bool, mut style: Style) {
        if is_plain(line, formatted) {
            return self.text(line, style);
        }
        let mut is_on = [false; MARKS.len()];
        for token in tokens(line, formatted) {
            match token {
                Token::Mark(mark) => {
                    is_on[mark] = !is_on[mark];
                    [style.bold, style.italic, style.struck] = [0, 1, 2].map(|it| is_on[it] || is_on[SINGLE + it]);
                }
                Token::Part(text, SpanKind::Text) => self.text(text, style),
                Token::Part(text, kind) => self.push(text, kind, style),
            }
        }
    }

    fn text(&mut self, text: &str, style: Style) {
        let mut done = 0;
        for mention in mentions(text) {
            // A user id can contain an `@`.
            if mention.start >= done
                && let Some((end, kind)) = (self.1)(text, mention)
            {
                self.push(&text[done..mention.start], SpanKind::Text, style);
                self.push(&text[mention.start..end], kind, style);
                done = end;
            }
        }
        self.push(&text[done..], SpanKind::Text, style);
    }
}

enum Token<'a> {
    Part(&'a str, SpanKind),
    /// One of a pair of marks, as an index of [`MARKS`].
    Mark(usize),
}

/// An opening mark. It stays text until its closing mark is found.
#[derive(Clone, Copy)]
struct Opening {
    token: usize,
    /// The place in the line after the mark.
    end: usize,
}

fn is_visible(letter: char) -> bool {
    !letter.is_whitespace()
}

/// Single marks are common in names, paths and formulas, so they need a clear border of a word.
fn may_open(mark: usize, before: &str, after: &str, follows_opening: bool) -> bool {
    let has_border = if mark < SINGLE {
        !is_within_word(before, after, true)
    } else {
        let is_inside = before.ends_with(|last| is_visible(last) && !OPENERS.contains(last));
        // `*.rs` and `~/src` are paths.
        (follows_opening || !is_inside) && !after.starts_with(['.', '/', JOINER])
    };
    has_border && after.starts_with(is_visible)
}

fn may_close(mark: usize, before: &str, after: &str) -> bool {
    let has_border = if mark < SINGLE {
        !is_within_word(before, after, false)
    } else {
        !before.ends_with(JOINER) && !after.starts_with(|next: char| next.is_alphanumeric() || next == JOINER)
    };
    has_border && before.ends_with(is_visible)
}

/// Returns the link that begins a formatted text. Addresses can end with `_`, so a single mark at
/// the end belongs to the link unless that mark is open.
fn marked_link(text: &str, mut is_open: [bool; MARKS.len()]) -> Option<&str> {
    let mut found = link(text, &MARKS[..SINGLE])?;
    while let Some(mark) = (SINGLE..MARKS.len()).find(|mark| is_open[*mark] && found.ends_with(MARKS[*mark])) {
        is_open[mark] = false;
        let Some(shorter) = link(&found[..found.len() - 1], &MARKS[..SINGLE]) else { break };
        found = shorter;
    }
    Some(found)
}

/// Returns true for most lines without a link, a mark or code, much faster than [`tokens`].
fn is_plain(line: &str, formatted: bool) -> bool {
    let has = |byte: &u8| line.as_bytes().contains(byte);
    let may_have_link = has(&b':') && has(&b'/');
    let may_have_mark = formatted && b"*_~`".iter().any(has);
    !may_have_link && !may_have_mark
}

/// Finds the links of a line and, if it is formatted, its code and its pairs of marks.
fn tokens(line: &str, formatted: bool) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut open = [None::<Opening>; MARKS.len()];
    // `word` is the start of the last letter, link or code.
    let mut done = 0;
    let mut at = 0;
    let mut word = 0;
    while let Some(letter) = line[at..].chars().next() {
        let (before, rest) = line.split_at(at);
        let run = &rest[..rest.len() - rest.trim_start_matches(letter).len()];
        let after = &rest[run.len()..];
        let found = if let Some(mark) = MARKS.iter().position(|mark| formatted && *mark == run) {
            let follows_opening = open.iter().flatten().any(|opening| opening.end == at);
            let closes = may_close(mark, before, after);
            // `*_*` is a face, so single marks need a word between them.
            if let Some(opening) = open[mark].take_if(|opening| closes && (mark < SINGLE || word >= opening.end)) {
                tokens[opening.token] = Token::Mark(mark);
                Some((Token::Mark(mark), run.len()))
            } else if may_open(mark, before, after, follows_opening) {
                open[mark] = Some(Opening { token: tokens.len() + 1, end: at + run.len() });
                Some((Token::Part(run, SpanKind::Text), run.len()))
            } else {
                None
            }
        } else if formatted && run == "`" {
            after.split_once('`').map(|(code, _)| (Token::Part(code, SpanKind::Code), code.len() + 2))
        } else if before.ends_with(|last: char| last.is_ascii_alphanumeric()) {
            None
        } else {
            let link = if formatted { marked_link(rest, open.map(|it| it.is_some())) } else { link(rest, &[]) };
            link.map(|link| (Token::Part(link, SpanKind::Link), link.len()))
        };
        if letter.is_alphanumeric() || letter == '`' || !letter.is_ascii() {
            word = at;
        }
        if let Some((token, length)) = found {
            tokens.extend([Token::Part(&line[done..at], SpanKind::Text), token]);
            at += length;
            done = at;
        } else {
            at += run.len();
        }
    }
    tokens.push(Token::Part(&line[done..], SpanKind::Text));
    tokens
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rove_protocol::limits;

    use super::*;

    #[test]
    fn the_longest_texts_of_open_marks_stay_one_span() {
        for unit in ["*", "`", "**a ", "_a ", "*_~", "```a\n", "@", "http://. "] {
            let text = unit.repeat(limits::BODY / unit.len());
            assert_eq!(spans(&text, true), [Span { text, kind: SpanKind::Text, style: Style::default() }]);
        }
    }

    #[test]
    fn a_pasted_text_has_marks_if_formatting_could_change_it() {
        for text in ["ls *cache*", "_build_", "~a~", "__init__", "- name: web", "a\n> b", "```\na\n```", "pass`word"] {
            assert!(has_marks(text), "{text}");
        }
        for text in ["", "snake_case_name", "2*3*4", "ls *.rs ~/src", "a - b", "@bob", "https://example.org/a_b_"] {
            assert!(!has_marks(text), "{text}");
        }
    }

    const TEXTS: &str = r"(\*\*|__|~~|```|> |http://|[-*_~`@＠ \n.()é€田]|é){0,40}";

    fn joined(text: &str, formatted: bool) -> String {
        spans(text, formatted).into_iter().map(|span| span.text).collect()
    }

    proptest! {
        #[test]
        fn a_plain_line_is_one_token(line in r"(https?://|HTTP:|[-*_~`:/@> .a田]){0,8}", formatted: bool) {
            let is_one = matches!(tokens(&line, formatted)[..], [Token::Part(text, SpanKind::Text)] if text == line);
            prop_assert!(is_one || !is_plain(&line, formatted));
        }

        #[test]
        fn rove_6_13_1_a_text_without_the_format_keeps_every_character(text in TEXTS) {
            prop_assert_eq!(joined(&text, false), text);
        }

        #[test]
        fn formatting_removes_only_marks(text in TEXTS) {
            let words = |text: &str| text.replace(['*', '_', '~', '-', '•', '`', '>', ' ', '\n'], "");
            prop_assert_eq!(words(&joined(&text, true)), words(&text));
        }
    }
}
