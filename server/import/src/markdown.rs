//! Converts Markdown as chats use it: a line break stays one, and an address needs no brackets.

use std::ops::Range;

use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};

use crate::emoji;
use crate::text::{Style, Text, is_address, list_marker};

/// Gets a text that begins with `@` or `~`, and the text before it. Returns the mention or the
/// channel that begins there, and its length.
pub(crate) type Names<'a> = &'a dyn Fn(&str, &str) -> Option<(Text, usize)>;

struct Converter<'a> {
    source: &'a str,
    names: Names<'a>,
    /// The places of addresses in `source`, ascending.
    addresses: Vec<Range<usize>>,
    text: Text,
    /// Characters of the present style, whose mentions and emoji are not converted yet.
    pending: String,
    /// The style within each open tag.
    styles: Vec<Style>,
    /// The next number of each open list.
    lists: Vec<Option<u64>>,
    /// The address and the label of each open link.
    links: Vec<(String, String)>,
    /// The language of the open block of code.
    language: Option<String>,
    /// Only the marker of an item is on this line.
    is_after_marker: bool,
}

pub(crate) fn convert(source: &str, names: Names<'_>) -> Text {
    let mut converter = Converter {
        source,
        names,
        addresses: addresses(source),
        text: Text::default(),
        pending: String::new(),
        styles: Vec::new(),
        lists: Vec::new(),
        links: Vec::new(),
        language: None,
        is_after_marker: false,
    };
    let options = Options::ENABLE_STRIKETHROUGH | Options::ENABLE_TABLES;
    for (event, extent) in Parser::new_ext(source, options).into_offset_iter() {
        converter.event(event, extent);
    }
    converter.flush();
    converter.text
}

/// Finds each `://` with the rest of its word.
fn addresses(text: &str) -> Vec<Range<usize>> {
    let mut found: Vec<Range<usize>> = Vec::new();
    for (start, _) in text.match_indices("://") {
        if found.last().is_none_or(|last| last.end <= start) {
            let length = text[start..].find(|letter: char| letter.is_whitespace() || "<>)]".contains(letter));
            found.push(start..length.map_or(text.len(), |length| start + length));
        }
    }
    found
}

fn is_within(extents: &[Range<usize>], at: usize) -> bool {
    extents.get(extents.partition_point(|extent| extent.end <= at)).is_some_and(|extent| extent.contains(&at))
}

impl Converter<'_> {
    fn style(&self) -> Style {
        self.styles.last().copied().unwrap_or_default()
    }

    fn event(&mut self, event: Event<'_>, extent: Range<usize>) {
        let tag = match &event {
            Event::Start(tag) => Some(tag.to_end()),
            Event::End(tag) => Some(*tag),
            _ => None,
        };
        if let Some(marks) = tag.and_then(|tag| self.literal_marks(tag, extent.start)) {
            return self.pending.push_str(&marks);
        }
        match event {
            Event::Start(tag) => self.start(tag, extent),
            Event::End(tag) => self.end(tag),
            Event::Text(text) | Event::Html(text) | Event::InlineHtml(text) => self.pending.push_str(&text),
            Event::SoftBreak | Event::HardBreak => self.pending.push('\n'),
            Event::Code(code) => {
                self.flush();
                self.text.code(&code, self.style());
                self.is_after_marker = false;
            }
            Event::Rule => {
                self.separate(extent.start);
                self.pending.push_str("---");
            }
            // These need options that are not set.
            _ => {}
        }
    }

    /// Returns the marks of a tag if they are only characters: in an address, or a single `~`.
    fn literal_marks(&self, tag: TagEnd, start: usize) -> Option<String> {
        let length = match tag {
            TagEnd::Strikethrough if !self.source.get(start..)?.starts_with("~~") => return Some("~".to_owned()),
            TagEnd::Strikethrough | TagEnd::Strong => 2,
            TagEnd::Emphasis => 1,
            _ => return None,
        };
        if is_within(&self.addresses, start) { self.source.get(start..start + length).map(str::to_owned) } else { None }
    }

    /// Begins the line of a block, after an empty line if the source has one.
    fn separate(&mut self, start: usize) {
        self.flush();
        if !self.is_after_marker {
            let before = self.source.get(..start).unwrap_or_default().chars().rev().take(64);
            let breaks = before.take_while(|it| it.is_whitespace() || *it == '>').filter(|it| *it == '\n').count();
            if breaks > 1 { self.text.gap() } else { self.text.line() }
        }
    }

    fn start(&mut self, tag: Tag<'_>, extent: Range<usize>) {
        self.flush();
        let mut style = self.style();
        match tag {
            Tag::Emphasis => style.italic = true,
            Tag::Strong => style.bold = true,
            Tag::Strikethrough => style.struck = true,
            Tag::BlockQuote(_) => style.quote = true,
            Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. } => {
                self.links.push((dest_url.into_string(), String::new()));
            }
            Tag::List(first) => self.lists.push(first),
            Tag::Item => {
                self.is_after_marker = false;
                self.separate(extent.start);
                let depth = self.lists.len().saturating_sub(1) as u64;
                let next = self.lists.last_mut().and_then(Option::as_mut);
                let number = next.map(|next| std::mem::replace(next, next.saturating_add(1)));
                self.text.styled(&list_marker(depth, number), style);
                self.is_after_marker = true;
            }
            Tag::TableCell if !self.is_after_marker => self.text.styled(" | ", Style { bold: false, ..style }),
            Tag::TableCell => self.is_after_marker = false,
            Tag::TableHead | Tag::TableRow => {
                style.bold |= tag == Tag::TableHead;
                self.text.line();
                self.is_after_marker = true;
            }
            _ => {
                self.separate(extent.start);
                style.bold |= matches!(tag, Tag::Heading { .. });
                self.language = match tag {
                    Tag::CodeBlock(CodeBlockKind::Fenced(info)) => {
                        Some(info.split(' ').next().unwrap_or("").to_owned())
                    }
                    Tag::CodeBlock(CodeBlockKind::Indented) => Some(String::new()),
                    _ => None,
                };
            }
        }
        self.styles.push(style);
    }

    fn end(&mut self, tag: TagEnd) {
        if let Some(language) = self.language.take() {
            self.text.block(&language, &std::mem::take(&mut self.pending));
            self.is_after_marker = false;
        }
        let is_link = matches!(tag, TagEnd::Link | TagEnd::Image);
        if is_link && let Some((address, label)) = self.links.pop() {
            let label = label + &self.pending;
            if label.is_empty() || (label == self.pending && is_address(&label, &address)) {
                self.pending.clear();
                self.text.link("", &address, self.style());
                self.is_after_marker = false;
            } else {
                self.flush();
                self.text.address(&address, self.style());
            }
        }
        self.flush();
        self.styles.pop();
        if matches!(tag, TagEnd::List(_)) {
            self.lists.pop();
            self.is_after_marker = false;
        }
    }

    /// Converts the mentions and emoji of the pending characters.
    fn flush(&mut self) {
        let pending = std::mem::take(&mut self.pending);
        let style = self.style();
        let mut done = 0;
        self.is_after_marker &= pending.is_empty();
        if let Some((_, label)) = self.links.last_mut() {
            label.push_str(&pending);
        }
        let addresses = addresses(&pending);
        for (start, sign) in pending.match_indices([':', '@', '~']).filter(|(at, _)| !is_within(&addresses, *at)) {
            let Some(before) = pending.get(done..start) else { continue };
            let rest = &pending[start..];
            let emoji = || emoji::at(before, rest).map(|(emoji, length)| (Text::from(emoji), length));
            if let Some((found, length)) = if sign == ":" { emoji() } else { (self.names)(rest, &pending[..start]) } {
                self.text.styled(before, style);
                self.text.append(found, style);
                done = start + length;
            }
        }
        self.text.styled(&pending[done..], style);
    }
}
