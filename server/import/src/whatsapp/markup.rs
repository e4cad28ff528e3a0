//! Converts WhatsApp's `*bold*`, `_italic_`, `~struck~`, code, quotes and mentions.

use crate::PersonId;
use crate::text::{Style, Text};

const FENCE: &str = "```";
const MARKS: [char; 3] = ['*', '_', '~'];

/// Returns the person of the chat with a name or a phone number.
type Lookup<'a> = &'a dyn Fn(&str) -> Option<PersonId>;

pub(super) fn text(mut rest: &str, lookup: Lookup<'_>) -> Text {
    let mut text = Text::default();
    let mut is_line_start = true;
    loop {
        let fenced = rest.split_once(FENCE).and_then(|(before, after)| Some((before, after.split_once(FENCE)?)));
        let Some((before, (code, after))) = fenced.filter(|(_, (code, _))| !code.trim().is_empty()) else {
            lines(rest, is_line_start, &mut text, lookup);
            return text;
        };
        lines(before, is_line_start, &mut text, lookup);
        text.code(code, Style::PLAIN);
        (rest, is_line_start) = (after, false);
    }
}

fn lines(source: &str, is_line_start: bool, text: &mut Text, lookup: Lookup<'_>) {
    for (index, line) in source.split_inclusive('\n').enumerate() {
        let quoted = if index > 0 || is_line_start { line.strip_prefix("> ") } else { None };
        let mut style = Style { quote: quoted.is_some(), ..Style::PLAIN };
        for token in tokens(quoted.unwrap_or(line), lookup) {
            match token {
                Token::Plain(plain) => text.styled(plain, style),
                Token::Code(code) => text.code(code, style),
                Token::Mention(person, name) => text.mention(&person, name, style),
                Token::Named(name) => {
                    text.styled("@", style);
                    text.name(name, style);
                }
                Token::Mark('*') => style.bold ^= true,
                Token::Mark('_') => style.italic ^= true,
                Token::Mark(_) => style.struck ^= true,
            }
        }
    }
}

enum Token<'a> {
    Plain(&'a str),
    Code(&'a str),
    Mention(PersonId, &'a str),
    /// A mention of somebody who has written nothing.
    Named(&'a str),
    /// One of a pair.
    Mark(char),
}

fn tokens<'a>(line: &'a str, lookup: Lookup<'_>) -> Vec<Token<'a>> {
    let mut tokens = Vec::new();
    let mut open = [None::<usize>; 3];
    let mut at = 0;
    while let Some(letter) = line[at..].chars().next() {
        let (before, rest) = line.split_at(at);
        let after = &rest[letter.len_utf8()..];
        let is_word_start = !before.ends_with(char::is_alphanumeric);
        let mut found = (Token::Plain(&rest[..letter.len_utf8()]), letter.len_utf8());
        if let Some(kind) = MARKS.iter().position(|mark| *mark == letter) {
            let may_close = !before.ends_with(char::is_whitespace) && !after.starts_with(char::is_alphanumeric);
            if let Some(opening) = open[kind].filter(|opening| may_close && opening + 1 < tokens.len()) {
                (tokens[opening], found.0, open[kind]) = (Token::Mark(letter), Token::Mark(letter), None);
            } else if is_word_start && after.starts_with(|next: char| !next.is_whitespace() && next != letter) {
                open[kind] = Some(tokens.len());
            }
        } else if letter == '`' {
            if let Some((code, _)) = after.split_once('`').filter(|(code, _)| !code.trim().is_empty()) {
                found = (Token::Code(code), code.len() + 2);
            }
        } else if letter == '@' {
            if !before.ends_with(|last: char| last.is_ascii_alphanumeric()) {
                found = mention(after, lookup).unwrap_or(found);
            }
        } else {
            let is_link = is_word_start && ["https://", "http://", "www."].iter().any(|start| rest.starts_with(start));
            let word = if is_link {
                let link = rest.split(char::is_whitespace).next().unwrap_or(rest);
                link.trim_end_matches(|last| MARKS.contains(&last) || ".,;:!?)".contains(last))
            } else {
                rest.split(|next: char| !next.is_alphanumeric()).next().unwrap_or_default()
            };
            if !word.is_empty() {
                found = (Token::Plain(word), word.len());
            }
        }
        tokens.push(found.0);
        at += found.1;
    }
    tokens
}

/// Reads the phone number or the isolated name after `@`. Returns the length with the `@`.
fn mention<'a>(after: &'a str, lookup: Lookup<'_>) -> Option<(Token<'a>, usize)> {
    const START: char = '\u{2068}';
    const END: char = '\u{2069}';
    let token = |name: &'a str| lookup(name).map_or(Token::Named(name), |person| Token::Mention(person, name));
    let Some(inside) = after.strip_prefix(START) else {
        let digits = after.strip_prefix('+').unwrap_or(after);
        let rest = digits.trim_start_matches(char::is_numeric);
        let number = &after[..after.len() - rest.len()];
        let is_number = number.matches(char::is_numeric).count() >= 7;
        return is_number.then(|| (token(number), 1 + number.len()));
    };
    let (end, _) = inside.char_indices().take(100).find(|(_, letter)| *letter == END)?;
    Some((token(&inside[..end]), 1 + START.len_utf8() + end + END.len_utf8()))
}
