//! Converts cards: the boxes below a message, which Slack and Mattermost call attachments. Many
//! bots post only these.

use serde_json::Value;

use crate::fields::Fields as _;
use crate::text::{Style, Text};

pub(crate) const PREVIEWS: &str = "previews of links";
pub(crate) const CONTROLS: &str = "buttons, menus and input fields";

/// The parts in which the two systems differ.
pub(crate) trait Markup {
    fn text(&mut self, text: &str) -> Text;
    fn blocks(&mut self, _blocks: &[Value]) -> Text {
        Text::default()
    }
    fn skip(&mut self, what: &'static str);
}

/// Adds cards to the text of their message.
pub(crate) fn append(text: &mut Text, cards: &[Value], markup: &mut impl Markup) {
    let has_text = !text.is_blank();
    for card in cards {
        // A forwarded message is all that its card shows.
        let is_shared = card.flag("is_share");
        match card.first(&["original_url", "from_url", "app_unfurl_url"]) {
            Some(address) if !is_shared => {
                markup.skip(PREVIEWS);
                text.paragraph(Text::from(if has_text { "" } else { address }), Style::PLAIN);
            }
            _ => {
                text.paragraph(field(card, "pretext", markup), Style::PLAIN);
                text.paragraph(body(card, markup), Style { quote: is_shared, ..Style::PLAIN });
            }
        }
    }
}

fn field(card: &Value, name: &str, markup: &mut impl Markup) -> Text {
    match &card[name] {
        Value::String(text) => markup.text(text),
        other @ (Value::Number(_) | Value::Bool(_)) => Text::from(other.to_string().as_str()),
        _ => Text::default(),
    }
}

fn linked(card: &Value, [label, link]: [&str; 2], style: Style, markup: &mut impl Markup) -> Text {
    let mut text = Text::default();
    text.append(field(card, label, markup), style);
    match card.text(link) {
        Some(address) if text.is_blank() => text.push(address),
        Some(address) if text.plain() != address => text.address(address, Style::PLAIN),
        _ => {}
    }
    text
}

fn body(card: &Value, markup: &mut impl Markup) -> Text {
    let mut lines = vec![linked(card, ["title", "title_link"], Style::BOLD, markup), field(card, "text", markup)];
    lines.push(markup.blocks(card.list("blocks")));
    for pair in card.list("fields") {
        let mut line = Text::default();
        let value = field(pair, "value", markup);
        line.append(field(pair, "title", markup), Style::BOLD);
        line.push(if line.is_blank() || value.is_blank() { "" } else { ": " });
        line.append(value, Style::PLAIN);
        lines.push(line);
    }
    let is_placeholder = card.text("fallback").is_some_and(|text| text.starts_with("[no preview available]"));
    if lines.iter().all(Text::is_blank) && !is_placeholder && card["fallback"] != card["pretext"] {
        lines.push(field(card, "fallback", markup));
    }
    let author = field(card, "author_name", markup);
    let mut masked = Text::default();
    masked.name(&author.plain(), Style::PLAIN);
    lines.insert(0, if masked.masks() > 0 { masked } else { author });
    lines.push(Text::from(card.text("image_url").unwrap_or_default()));
    for file in card.list("files") {
        markup.skip(crate::FILES);
        lines.push(Text::from(format!("[file: {}]", file.first(&["name", "title"]).unwrap_or("unknown")).as_str()));
    }
    for action in card.list("actions") {
        match action.text("url") {
            Some(_) => lines.push(linked(action, ["text", "url"], Style::PLAIN, markup)),
            None => markup.skip(CONTROLS),
        }
    }
    lines.push(field(card, "footer", markup));
    let mut text = Text::default();
    for line in lines {
        text.paragraph(line, Style::PLAIN);
    }
    text
}
