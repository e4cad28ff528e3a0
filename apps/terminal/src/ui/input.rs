//! The editor for the message that the user writes.

use unicode_segmentation::UnicodeSegmentation as _;

/// Text with a cursor. The cursor is always between two graphemes: characters as the user sees
/// them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Input {
    text: String,
    /// A byte index.
    cursor: usize,
    /// If true, marks such as `**` are ordinary characters.
    pub is_literal: bool,
}

impl Input {
    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn is_empty(&self) -> bool {
        self.text.is_empty()
    }

    pub fn before_cursor(&self) -> &str {
        &self.text[..self.cursor]
    }

    pub fn take(&mut self) -> String {
        (self.cursor, self.is_literal) = (0, false);
        std::mem::take(&mut self.text)
    }

    pub fn insert(&mut self, text: &str) {
        self.text.insert_str(self.cursor, text);
        self.cursor += text.len();
        self.settle();
    }

    /// Inserts text that the user has not typed. If it has marks, the whole input becomes literal,
    /// because formatting would damage a password or a program.
    pub fn paste(&mut self, text: &str) {
        self.is_literal |= rove_client::has_marks(text);
        self.insert(text);
    }

    /// Adds a line at the end. The cursor stays in the text that the user is writing.
    pub fn append(&mut self, line: &str) {
        if self.is_empty() {
            self.paste(line);
        } else {
            let cursor = self.cursor;
            self.end();
            self.paste(&format!("\n{line}"));
            self.cursor = cursor;
        }
    }

    /// Moves the cursor to the next boundary. An edit may have joined the characters around it into
    /// one grapheme.
    fn settle(&mut self) {
        let cursor = self.cursor;
        self.cursor =
            self.text.grapheme_indices(true).map(|(at, _)| at).find(|at| *at >= cursor).unwrap_or(self.text.len());
    }

    pub fn left(&mut self) {
        self.cursor = self.previous();
    }

    pub fn right(&mut self) {
        self.cursor = self.next();
    }

    pub fn home(&mut self) {
        self.cursor = 0;
    }

    pub fn end(&mut self) {
        self.cursor = self.text.len();
    }

    pub fn backspace(&mut self) {
        let from = self.previous();
        self.text.drain(from..self.cursor);
        self.cursor = from;
        self.settle();
    }

    pub fn delete(&mut self) {
        let to = self.next();
        self.text.drain(self.cursor..to);
        self.settle();
    }

    pub fn delete_word(&mut self) {
        let before = self.before_cursor();
        let word = before.trim_end_matches(char::is_whitespace);
        let from =
            word.rfind(char::is_whitespace).map_or(0, |at| at + word[at..].chars().next().map_or(1, char::len_utf8));
        self.text.drain(from..self.cursor);
        self.cursor = from;
        self.settle();
    }

    /// Replaces the last `bytes` before the cursor.
    pub fn replace_last(&mut self, bytes: usize, text: &str) {
        let from = self.cursor.saturating_sub(bytes);
        self.text.drain(from..self.cursor);
        self.cursor = from;
        self.insert(text);
    }

    pub fn delete_to_home(&mut self) {
        self.text.drain(..self.cursor);
        self.cursor = 0;
    }

    pub fn delete_to_end(&mut self) {
        self.text.truncate(self.cursor);
    }

    fn previous(&self) -> usize {
        self.before_cursor().grapheme_indices(true).next_back().map_or(0, |(at, _)| at)
    }

    fn next(&self) -> usize {
        self.text[self.cursor..].graphemes(true).next().map_or(self.text.len(), |next| self.cursor + next.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(text: &str) -> Input {
        let mut input = Input::default();
        input.insert(text);
        input
    }

    #[test]
    fn the_cursor_moves_by_graphemes() {
        let mut input = written("ae\u{301}👩‍👩‍👧");
        input.left();
        assert_eq!(input.before_cursor(), "ae\u{301}");
        input.left();
        assert_eq!(input.before_cursor(), "a");
        input.delete();
        assert_eq!(input.text(), "a👩‍👩‍👧");
        input.end();
        input.backspace();
        assert_eq!(input.text(), "a");
    }

    #[test]
    fn words_and_parts_of_the_line_are_deleted() {
        let mut input = written("one two  three  ");
        input.delete_word();
        assert_eq!(input.text(), "one two  ");
        input.delete_word();
        assert_eq!(input.text(), "one ");
        input.home();
        input.right();
        input.delete_to_end();
        assert_eq!(input.text(), "o");
        input.delete_to_home();
        assert!(input.is_empty());
        input.backspace();
        input.delete();
        input.delete_word();
        assert_eq!(input.take(), "");
    }

    proptest::proptest! {
        #[test]
        fn the_cursor_is_never_within_a_grapheme(keys in proptest::collection::vec(0_u8..9, 0..60)) {
            let mut input = Input::default();
            for key in keys {
                match key {
                    0 => input.insert("e"),
                    1 => input.insert("\u{301}"),
                    2 => input.insert("👩"),
                    3 => input.insert("\u{200d}"),
                    4 => input.left(),
                    5 => input.right(),
                    6 => input.backspace(),
                    7 => input.delete(),
                    _ => input.delete_word(),
                }
                let boundaries: Vec<usize> =
                    input.text().grapheme_indices(true).map(|(at, _)| at).chain([input.text().len()]).collect();
                proptest::prop_assert!(boundaries.contains(&input.before_cursor().len()));
            }
        }
    }
}
