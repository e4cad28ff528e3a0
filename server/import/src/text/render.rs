//! Writes a [`Text`] with the marks of `spec/conversations.md`, 6.13.
//!
//! These marks have no escapes. So a text without styles is sent without the format, and stays
//! exactly as it is. In any other text, the invisible [`JOINER`] separates characters that would
//! be misread, and a backtick that would begin code becomes the similar [`GRAVE`].

use rove_text::is_within_word;

use super::{Part, Style, Text};
use crate::PersonId;

const JOINER: char = '\u{2060}';
const GRAVE: char = '\u{2cb}';
const FENCE: &str = "```";
/// A longer fence is not repeated in the next piece of a text.
const LONGEST_FENCE: usize = 15;
const MARKS: [&str; 3] = ["**", "__", "~~"];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rendered {
    pub text: String,
    /// The text has marks such as `**bold**`.
    pub is_formatted: bool,
}

impl Rendered {
    /// Cuts the text into pieces of at most `bytes`. Marks pair within a line, so a formatted text
    /// is cut after a line if possible, and a block of code is closed and opened again.
    pub fn pieces(&self, bytes: usize) -> Vec<String> {
        let mut pieces = Vec::new();
        let mut rest = self.text.as_str();
        let mut fence = "";
        while !rest.is_empty() {
            let mut piece = if fence.is_empty() { String::new() } else { format!("{fence}\n") };
            let is_last = piece.len() + rest.len() <= bytes;
            let room = if self.is_formatted && !is_last { bytes - 2 * (LONGEST_FENCE + 1) } else { bytes };
            let mut part = rove_text::cut(rest, room);
            if self.is_formatted && !is_last {
                part = part.rfind('\n').or(part.rfind(' ')).map_or(part, |end| &part[..=end]);
                for line in part.lines() {
                    let ticks = &line[..line.len() - line.trim_start_matches('`').len()];
                    if fence.is_empty() && (FENCE.len()..=LONGEST_FENCE).contains(&ticks.len()) {
                        fence = ticks;
                    } else if line == fence {
                        fence = "";
                    }
                }
            }
            piece.push_str(part);
            if !is_last && !fence.is_empty() {
                piece.extend([if part.ends_with('\n') { "" } else { "\n" }, fence]);
            }
            pieces.push(piece);
            rest = &rest[part.len()..];
        }
        pieces
    }
}

/// A part of one line.
struct Piece {
    text: String,
    is_code: bool,
    /// For each of [`MARKS`].
    marks: [bool; 3],
}

#[derive(Default)]
struct Writer {
    text: String,
    line: Vec<Piece>,
    is_quote: bool,
    /// A block has ended the line, so the next line break is redundant.
    is_after_block: bool,
}

impl Text {
    /// Returns the text with `@handle` for each mention. A person without a handle is named without
    /// `@`, because the user name may be the handle of a stranger.
    pub fn render<'a>(&self, mut handle_of: impl FnMut(&PersonId) -> Option<&'a str>) -> Rendered {
        let is_formatted = self.0.iter().any(|(part, style)| match part {
            Part::Plain(text) => *style != Style::PLAIN && !text.trim().is_empty(),
            Part::Mention { .. } | Part::Masked(_) => *style != Style::PLAIN,
            Part::Code(_) | Part::Block { .. } => true,
        });
        let mut writer = Writer::default();
        for (part, style) in &self.0 {
            let mut plain =
                |text: &str| if is_formatted { writer.lines(text, *style) } else { writer.text.push_str(text) };
            match part {
                Part::Plain(text) | Part::Masked(text) => plain(text),
                Part::Mention { person, username, .. } => match handle_of(person) {
                    Some(handle) => plain(&format!("@{handle}")),
                    None => plain(username),
                },
                Part::Code(code) => writer.piece(code, true, *style),
                Part::Block { language, code } => writer.block(language, code),
            }
        }
        writer.end_line();
        let text = if writer.text.contains('\r') { writer.text.replace("\r\n", "\n") } else { writer.text };
        Rendered { text: text.trim_start_matches('\n').trim_end().to_owned(), is_formatted }
    }
}

impl Writer {
    fn lines(&mut self, text: &str, style: Style) {
        for (index, line) in text.split('\n').enumerate() {
            if index > 0 && !std::mem::take(&mut self.is_after_block) {
                self.end_line();
            }
            self.piece(line, false, style);
        }
    }

    fn piece(&mut self, text: &str, is_code: bool, style: Style) {
        let text = if self.is_after_block && !is_code { text.trim_start() } else { text };
        if text.is_empty() {
            return;
        }
        if style.quote != self.is_quote && !self.line.is_empty() {
            self.end_line();
        }
        (self.is_quote, self.is_after_block) = (style.quote, false);
        let marks = [style.bold, style.italic, style.struck];
        match self.line.last_mut() {
            Some(last) if (last.is_code, last.marks) == (is_code, marks) => last.text.push_str(text),
            _ => self.line.push(Piece { text: text.to_owned(), is_code, marks }),
        }
    }

    fn block(&mut self, language: &str, code: &str) {
        if !self.line.is_empty() {
            self.end_line();
        }
        let fences = code.lines().map(str::trim).filter(|line| line.bytes().all(|byte| byte == b'`'));
        let fence = "`".repeat(fences.map(|line| line.len() + 1).fold(FENCE.len(), usize::max));
        self.text.extend([&fence, language, "\n", code, "\n", &fence, "\n"]);
        self.is_after_block = true;
    }

    fn end_line(&mut self) {
        let mut pieces = trimmed(std::mem::take(&mut self.line));
        escape(&mut pieces);
        escape_single_marks(&mut pieces);
        let line = marked(&pieces);
        if self.is_quote && !line.trim().is_empty() {
            self.text.push_str("> ");
        }
        // A leading `- ` may become a bullet. A leading `* ` can also be a footnote or an action.
        if line.trim_start().starts_with("* ") || (!self.is_quote && line.starts_with("> ")) {
            self.text.push(JOINER);
        }
        self.text.extend([&line, "\n"]);
    }
}

/// Moves white space out of the marks that begin or end beside it. A mark must touch its text.
fn trimmed(line: Vec<Piece>) -> Vec<Piece> {
    let mut pieces = Vec::with_capacity(line.len());
    for piece in line {
        let start = piece.text.len() - piece.text.trim_start().len();
        let inner = piece.text.trim().len();
        if piece.is_code || piece.marks == [false; 3] {
            pieces.push(piece);
            continue;
        }
        let parts = [&piece.text[..start], &piece.text[start..start + inner], &piece.text[start + inner..]];
        let parts = parts.into_iter().filter(|part| !part.is_empty());
        pieces.extend(parts.map(|part| Piece { text: part.to_owned(), is_code: false, marks: piece.marks }));
    }
    for _ in 0..2 {
        let mut neighbour = [false; 3];
        for piece in &mut pieces {
            if piece.text.trim().is_empty() {
                piece.marks = std::array::from_fn(|mark| piece.marks[mark] && neighbour[mark]);
            }
            neighbour = piece.marks;
        }
        pieces.reverse();
    }
    pieces
}

/// Changes the characters of a line that would pair with others to marks or code.
fn escape(pieces: &mut [Piece]) {
    let has_code = pieces.iter().any(|piece| piece.is_code);
    let count = |pieces: &[Piece], sign: &str| -> usize {
        pieces.iter().filter(|piece| !piece.is_code).map(|piece| piece.text.matches(sign).count()).sum()
    };
    let has_backticks = count(pieces, "`") + usize::from(has_code) > 1;
    let pairs: [bool; 3] = std::array::from_fn(|mark| {
        count(pieces, MARKS[mark]) + usize::from(pieces.iter().any(|piece| piece.marks[mark])) > 1
    });
    for piece in pieces.iter_mut().filter(|piece| !piece.is_code && (has_backticks || pairs.contains(&true))) {
        let mut text = String::new();
        let mut rest = piece.text.as_str();
        let mut is_link = false;
        while let Some(letter) = rest.chars().next() {
            let (run, after) = rest.split_at(rest.len() - rest.trim_start_matches(letter).len());
            let is_word = |letter: char| letter.is_ascii_alphanumeric();
            // A backtick ends a link, but the sign that replaces it is a letter.
            let is_letter = letter.is_alphanumeric() || (letter == '`' && has_backticks);
            let belongs = is_letter || (letter.is_ascii_graphic() && !"<>\"`".contains(letter));
            is_link = (is_link && belongs) || begins_link(&text, rest);
            // Within a word or a link, these characters are no marks.
            let is_inside = (is_link || text.ends_with(is_word)) && after.starts_with(is_word);
            let length = text.len();
            if letter == '`' && has_backticks {
                text.extend(run.chars().map(|_| GRAVE));
            } else if !is_inside && MARKS.iter().zip(pairs).any(|(mark, pairs)| pairs && *mark == run) {
                let stays = is_link && after.starts_with(['.', '/']) && after[1..].starts_with(is_word);
                text.extend([Some(letter), (!stays).then_some(JOINER), Some(letter)].into_iter().flatten());
            } else {
                // At the end of a link, two characters of a longer run would be left as a mark.
                let is_cut = is_link && !is_inside && MARKS.iter().any(|mark| run.starts_with(mark) && run != *mark);
                text.extend(is_cut.then_some(JOINER));
                text.push_str(run);
            }
            is_link &= !text[length..].contains(JOINER);
            rest = after;
        }
        piece.text = text;
    }
}

/// Puts a joiner before each single `*`, `_` or `~` that could open a style.
fn escape_single_marks(pieces: &mut [Piece]) {
    for mark in ['*', '_', '~'] {
        let texts = pieces.iter().filter(|piece| !piece.is_code);
        if texts.map(|piece| piece.text.matches(mark).count()).sum::<usize>() < 2 {
            continue;
        }
        for piece in pieces.iter_mut().filter(|piece| !piece.is_code) {
            let mut text = String::new();
            let mut link_end = 0;
            for (at, letter) in piece.text.char_indices() {
                let (before, rest) = piece.text.split_at(at);
                if at >= link_end && begins_link(before, rest) {
                    link_end = at + rove_text::link(rest, &MARKS).map_or(0, str::len);
                }
                let is_inside = before.ends_with(|last: char| last.is_alphanumeric() || [mark, JOINER].contains(&last));
                let is_opening = |after: &str| !after.starts_with([mark, JOINER, ' ']);
                if at >= link_end && !is_inside && rest.strip_prefix(mark).is_some_and(is_opening) {
                    text.push(JOINER);
                }
                text.push(letter);
            }
            piece.text = text;
        }
    }
}

fn begins_link(before: &str, rest: &str) -> bool {
    ["https://", "http://"].iter().any(|scheme| rest.starts_with(scheme))
        && !before.ends_with(|letter: char| letter.is_ascii_alphanumeric())
}

/// Joins the pieces of a line with their marks.
fn marked(pieces: &[Piece]) -> String {
    let mut line = String::new();
    let mut open = Vec::<usize>::new();
    let mut is_in_link = false;
    let end = Piece { text: String::new(), is_code: false, marks: [false; 3] };
    for piece in pieces.iter().chain([&end]) {
        let closing: Vec<_> = open.iter().rev().copied().filter(|mark| !piece.marks[*mark]).collect();
        let opening: Vec<_> = (0..MARKS.len()).filter(|mark| piece.marks[*mark] && !open.contains(mark)).collect();
        open.retain(|mark| piece.marks[*mark]);
        open.extend(&opening);
        let tick = if piece.is_code { "`" } else { "" };
        let next = tick.chars().chain(piece.text.chars()).next();
        let marks: String = closing.iter().chain(&opening).map(|mark| MARKS[*mark]).collect();
        if let (Some(first), Some(last)) = (marks.chars().next(), marks.chars().next_back()) {
            // A link would take the marks, unless they are at its end.
            let ends_link = opening.is_empty() && next.is_none_or(char::is_whitespace);
            // The result must not depend on the inner side, which may be another mark.
            let is_in_word = closing.is_empty() && is_within_word(&line, "a", true);
            let ends_in_word = opening.is_empty() && !piece.is_code && is_within_word("a", &piece.text, false);
            if line.ends_with(first) || is_in_word || (is_in_link && !ends_link) {
                line.push(JOINER);
            }
            line.push_str(&marks);
            if next == Some(last) || ends_in_word {
                line.push(JOINER);
            }
        }
        line.extend([tick, &piece.text, tick]);
        is_in_link = !piece.is_code && piece.text.rsplit(' ').next().is_some_and(|word| word.contains("://"));
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_of_code_is_closed_in_each_piece() {
        let mut text = Text::from("log:");
        text.block("sh", &"a line of code\n".repeat(30));
        let pieces = text.render(|_| None).pieces(200);
        assert_eq!(pieces.iter().map(|piece| piece.matches("code").count()).collect::<Vec<_>>(), [10, 11, 9]);
        assert!(pieces.iter().all(|piece| piece.len() <= 200 && piece.matches(FENCE).count() == 2), "{pieces:?}");
    }
}
