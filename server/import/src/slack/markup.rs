//! Converts Slack's `mrkdwn`: `*bold*`, `_italic_`, `~struck~`, code, quotes, `:emoji:`, and
//! `<target|label>` for mentions and links. Each step reads a text once.

use serde_json::Value;

use super::Names;
use crate::cards::Markup;
use crate::emoji;
use crate::model::{ChannelNo, Collector};
use crate::private::masked_title;
use crate::text::{Style, Text};

const FENCE: &str = "```";
const MARKS: [u8; 3] = *b"*_~";

/// Converts the texts of one message.
pub(super) struct Writer<'a> {
    names: &'a mut Names,
    pub(super) into: &'a mut Collector,
    channel: ChannelNo,
    location: &'a str,
    /// A block or an element is unknown, so the message's own text may have more.
    pub(super) has_lost_text: bool,
}

enum Token<'a> {
    Plain(&'a str),
    Code(&'a str),
    /// The text between `<` and `>`.
    Target(&'a str),
    /// One of a pair of marks, as an index of [`MARKS`].
    Mark(usize),
}

impl Markup for Writer<'_> {
    fn text(&mut self, mut rest: &str) -> Text {
        let mut text = Text::default();
        let mut is_quote = false;
        while let Some((before, after)) = rest.split_once(FENCE)
            && let Some((code, after)) = after.split_once(FENCE)
        {
            self.lines(before, &mut is_quote, &mut text);
            text.block("", &self.literal(code).plain());
            rest = after;
        }
        self.lines(rest, &mut is_quote, &mut text);
        text
    }

    fn blocks(&mut self, blocks: &[Value]) -> Text {
        let mut text = Text::default();
        for block in blocks {
            text.paragraph(self.block(block), Style::PLAIN);
        }
        text
    }

    fn skip(&mut self, what: &'static str) {
        self.into.skipped.add(what, 1, self.location);
    }
}

impl<'a> Writer<'a> {
    /// `text` is the text of the message. Only it has the names of groups, and of channels that
    /// the export lacks.
    pub(super) fn new(
        names: &'a mut Names,
        into: &'a mut Collector,
        channel: ChannelNo,
        location: &'a str,
        text: &str,
    ) -> Self {
        for (target, label) in text.split('<').skip(1).filter_map(|rest| rest.split_once('>')?.0.split_once('|')) {
            let (known, id) = match (target.strip_prefix("!subteam^"), target.strip_prefix('#')) {
                (Some(id), _) => (&mut names.groups, id),
                (_, Some(id)) => (&mut names.channels, id),
                _ => continue,
            };
            if !label.is_empty() && !known.contains_key(id) {
                known.insert(id.to_owned(), unescaped(label.trim_start_matches('@')));
            }
        }
        Self { names, into, channel, location, has_lost_text: false }
    }

    /// Converts a text in which marks do not count.
    pub(super) fn unmarked(&self, text: &str) -> Text {
        self.literal(&emoji::replaced(text))
    }

    /// Converts only targets and entities, which Slack writes also in code.
    fn literal(&self, mut rest: &str) -> Text {
        let mut text = Text::default();
        while let Some((before, after)) = rest.split_once('<')
            && let Some((inner, after)) = after.split_once('>')
        {
            text.push(&unescaped(before));
            match inner.split_once('|') {
                // Slack has made a link of `example.org`.
                Some((address, label)) if address.contains(':') && address.ends_with(label) && !label.is_empty() => {
                    text.push(&unescaped(label));
                }
                _ => self.target(inner, Style::PLAIN, &mut text),
            }
            rest = after;
        }
        text.push(&unescaped(rest));
        text
    }

    /// `is_quote` is set by `>>>`, which quotes all that follows.
    fn lines(&self, lines: &str, is_quote: &mut bool, text: &mut Text) {
        for line in lines.split_inclusive('\n') {
            let after = |signs: [&str; 2]| signs.iter().find_map(|sign| line.strip_prefix(sign));
            let all = after(["&gt;&gt;&gt;", ">>>"]);
            *is_quote |= all.is_some();
            let quoted = all.or_else(|| after(["&gt;", ">"])).map(|line| line.strip_prefix(' ').unwrap_or(line));
            let mut style = Style { quote: *is_quote || quoted.is_some(), ..Style::PLAIN };
            for token in tokens(quoted.unwrap_or(line)) {
                match token {
                    Token::Plain(plain) => text.styled(&unescaped(plain), style),
                    Token::Code(code) => text.code(&self.literal(code).plain(), style),
                    Token::Target(inner) => self.target(inner, style, text),
                    Token::Mark(0) => style.bold = !style.bold,
                    Token::Mark(1) => style.italic = !style.italic,
                    Token::Mark(_) => style.struck = !style.struck,
                }
            }
        }
    }

    fn target(&self, inner: &str, style: Style, text: &mut Text) {
        let inner = unescaped(inner);
        let (target, label) = inner.split_once('|').unwrap_or((&inner, ""));
        match target.split_at_checked(1) {
            Some(("@", id)) => self.user(id, label, style, text),
            Some(("#", id)) => text.styled(&self.channel(id), style),
            Some(("!", "channel" | "here" | "everyone" | "group")) => text.styled(&target.replace('!', "@"), style),
            Some(("!", command)) => {
                let group = command.strip_prefix("subteam^").map(|id| self.group(id));
                let seconds = || command.strip_prefix("date^")?.split('^').next()?.parse().ok();
                let shown = group.or((!label.is_empty()).then(|| label.to_owned())).or_else(|| date(seconds()?));
                text.styled(shown.as_deref().unwrap_or(command), style);
            }
            // Other programs that write this format do not escape `<`.
            _ if !is_address(target) => text.styled(&format!("<{inner}>"), style),
            _ => text.link(&emoji::replaced(label), target, style),
        }
    }

    pub(super) fn user(&self, id: &str, label: &str, style: Style, text: &mut Text) {
        let other = if label.is_empty() { id } else { label };
        let id = self.names.person(id);
        text.mention(id, self.into.people.get(id).map_or(other, |known| &known.username), style);
    }

    pub(super) fn channel(&self, id: &str) -> String {
        if self.names.private.get(id).is_some_and(|private| *private != self.channel) {
            return "#private-channel".to_owned();
        }
        let name = self.names.channels.get(id).map_or(id, String::as_str);
        format!("#{}", masked_title(name).as_deref().unwrap_or(name))
    }

    pub(super) fn group(&self, id: &str) -> String {
        format!("@{}", self.names.groups.get(id).map_or(id, String::as_str))
    }
}

pub(super) fn date(seconds: i64) -> Option<String> {
    Some(jiff::Timestamp::from_second(seconds).ok()?.strftime("%Y-%m-%d %H:%M UTC").to_string())
}

fn is_address(target: &str) -> bool {
    let is_scheme = |scheme: &str| scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte));
    target.split_once(':').is_some_and(|(scheme, _)| !scheme.is_empty() && is_scheme(scheme))
}

pub(super) fn unescaped(text: &str) -> String {
    if text.contains('&') { text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&") } else { text.into() }
}

/// Splits a line. An opening mark stays text until its closing mark is found.
fn tokens(line: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut open = [None; MARKS.len()];
    let mut done = 0;
    let mut at = 0;
    let last_target_end = line.rfind('>').unwrap_or(0);
    while let Some(skipped) = line[at..].find(['*', '_', '~', '`', '<', ':']) {
        at += skipped;
        let before = &line[..at];
        let sign = line.as_bytes()[at];
        let after = &line[at + 1..];
        let found = match sign {
            b'`' => after
                .split_once('`')
                .filter(|(code, _)| !code.is_empty())
                .map(|(it, _)| (Token::Code(it), it.len() + 2)),
            b'<' if at < last_target_end => {
                let inner = after.split_inclusive(['<', '>']).next().and_then(|inner| inner.strip_suffix('>'));
                inner.map(|inner| (Token::Target(inner), inner.len() + 2))
            }
            b':' if after.starts_with("//") => {
                let length = 1 + after.find(|it: char| it.is_whitespace() || "<`".contains(it)).unwrap_or(after.len());
                let address = line[at..at + length].trim_end_matches(['*', '_', '~', '.', ',', ')']);
                Some((Token::Plain(address), address.len()))
            }
            b':' => emoji::at(&line[done..at], &line[at..]).map(|(emoji, length)| (Token::Plain(emoji), length)),
            _ => MARKS.iter().position(|mark| *mark == sign).and_then(|mark| {
                let is_inner = |letter: char| !letter.is_whitespace() && letter != char::from(sign);
                let is_outer =
                    |letter: Option<char>| letter.is_none_or(|it| !it.is_alphanumeric() && it != char::from(sign));
                let closes = before.ends_with(is_inner) && is_outer(after.chars().next());
                if let Some(opening) = open[mark].take_if(|_| closes) {
                    tokens[opening] = Token::Mark(mark);
                    return Some((Token::Mark(mark), 1));
                }
                (after.starts_with(is_inner) && is_outer(before.chars().next_back())).then(|| {
                    open[mark] = Some(tokens.len() + 1);
                    (Token::Plain(&line[at..=at]), 1)
                })
            }),
        };
        if let Some((token, length)) = found {
            tokens.extend([Token::Plain(&line[done..at]), token]);
            done = at + length;
        }
        at = done.max(at + 1);
    }
    tokens.push(Token::Plain(&line[done..]));
    tokens
}
