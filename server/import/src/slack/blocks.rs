//! Converts Slack's blocks: the rich text that people type, and the layouts of bots.

use serde_json::Value;

use super::markup::{Writer, date, unescaped};
use crate::cards::{CONTROLS, Markup as _};
use crate::emoji;
use crate::fields::Fields as _;
use crate::text::{Style, Text, list_marker};

impl Writer<'_> {
    /// The recursion ends with the nesting of the JSON, which has a limit.
    pub(super) fn block(&mut self, block: &Value) -> Text {
        let mut text = Text::default();
        match block["type"].as_str().unwrap_or_default() {
            "rich_text" => return self.blocks(block.list("elements")),
            "rich_text_section" => self.elements(block, Style::PLAIN, &mut text),
            "rich_text_quote" => self.elements(block, Style::QUOTE, &mut text),
            "rich_text_preformatted" => {
                let mut code = Text::default();
                for element in block.list("elements") {
                    match element.first(&["text", "url"]) {
                        Some(literal) => code.push(literal),
                        None => self.element(element, Style::PLAIN, &mut code),
                    }
                }
                text.block(block.text("language").unwrap_or_default(), &code.plain());
            }
            "rich_text_list" => self.items(block, &mut text),
            "mrkdwn" => return self.text(block["text"].as_str().unwrap_or_default()),
            "markdown" => return crate::markdown::convert(block["text"].as_str().unwrap_or_default(), &|_, _| None),
            "plain_text" | "raw_text" => {
                text.push(&emoji::replaced(&unescaped(block.text("text").unwrap_or_default())));
            }
            "header" => text.append(self.label(&block["text"]), Style::BOLD),
            "section" => {
                for part in [&block["text"]].into_iter().chain(block.list("fields")).chain([&block["accessory"]]) {
                    text.paragraph(self.label(part), Style::PLAIN);
                }
            }
            "context" | "actions" | "context_actions" => return self.row(block.list("elements"), " "),
            "table" => {
                for cells in block.list("rows").iter().filter_map(Value::as_array) {
                    text.paragraph(self.row(cells, " | "), Style::PLAIN);
                }
            }
            "divider" => {}
            "image" | "video" | "button" if block.first(&["image_url", "title_url", "video_url", "url"]).is_some() => {
                let label = self.label(if block["title"].is_null() { &block["text"] } else { &block["title"] }).plain();
                let label = if label.is_empty() { block.text("alt_text").unwrap_or_default() } else { &label };
                let address = block.first(&["image_url", "title_url", "video_url", "url"]).unwrap_or_default();
                text.link(label, address, Style::PLAIN);
            }
            kind if kind == "input" || !block["action_id"].is_null() || kind.ends_with("button") => self.skip(CONTROLS),
            kind => self.unknown(kind),
        }
        text
    }

    fn unknown(&mut self, kind: &str) {
        self.into.skipped.add_named("blocks and elements of unknown types", kind);
        self.has_lost_text = true;
    }

    /// Converts a part that may be missing, or only a string.
    fn label(&mut self, part: &Value) -> Text {
        match part {
            Value::Null => Text::default(),
            Value::String(text) => self.text(text),
            _ => self.block(part),
        }
    }

    fn row(&mut self, parts: &[Value], gap: &str) -> Text {
        let mut text = Text::default();
        for part in parts {
            let part = self.label(part);
            text.push(if text.is_blank() { "" } else { gap });
            text.append(part, Style::PLAIN);
        }
        text
    }

    fn items(&mut self, list: &Value, text: &mut Text) {
        let style = Style { quote: list.number("border") > Some(0), ..Style::PLAIN };
        let depth = list.number("indent").unwrap_or(0);
        let offset = list.number("offset").unwrap_or(0);
        for (item, index) in list.list("elements").iter().zip(1..) {
            let number = (list["style"] == "ordered").then(|| offset.saturating_add(index));
            text.line();
            text.styled(&list_marker(depth, number), style);
            text.append(self.block(item), style);
        }
    }

    fn elements(&mut self, block: &Value, outer: Style, text: &mut Text) {
        for element in block.list("elements") {
            self.element(element, outer, text);
        }
    }

    fn element(&mut self, element: &Value, outer: Style, text: &mut Text) {
        let marks = &element["style"];
        let field = |name: &str| element[name].as_str().unwrap_or_default();
        let style =
            Style { bold: marks.flag("bold"), italic: marks.flag("italic"), struck: marks.flag("strike"), ..outer };
        match field("type") {
            "text" if marks.flag("code") => text.code(field("text"), style),
            "text" => text.styled(field("text"), style),
            "link" if marks.flag("code") => {
                let mut link = Text::default();
                link.link(field("text"), field("url"), Style::PLAIN);
                text.code(&link.plain(), style);
            }
            "user" => self.user(field("user_id"), "", style, text),
            "channel" => text.styled(&self.channel(field("channel_id")), style),
            "usergroup" => text.styled(&self.group(field("usergroup_id")), style),
            "broadcast" => text.styled(&format!("@{}", field("range")), style),
            "emoji" => text.styled(&emoji_of(element), style),
            "color" => text.styled(field("value"), style),
            "date" => {
                let time = || date(element.number("timestamp")?.try_into().ok()?);
                text.styled(&element.text("fallback").map(str::to_owned).or_else(time).unwrap_or_default(), style);
            }
            // Links, and mentions of messages, canvases and files.
            _ if element.text("url").is_some() => text.link(field("text"), field("url"), style),
            kind => {
                text.styled(field("text"), style);
                self.unknown(kind);
            }
        }
    }
}

fn emoji_of(element: &Value) -> String {
    let name = element.text("name").unwrap_or_default();
    let toned = element.number("skin_tone").map(|tone| format!("{name}::skin-tone-{tone}"));
    let point = |hex| char::from_u32(u32::from_str_radix(hex, 16).ok()?);
    let coded = element.text("unicode").and_then(|points| points.split('-').map(point).collect::<Option<String>>());
    let named = || toned.as_deref().and_then(emoji::named).or_else(|| emoji::named(name)).map(str::to_owned);
    // The code points are right also for names that are newer than the table. Some lack the tone.
    let found = if toned.is_some() { named().or(coded) } else { coded.map(|it| rove_text::emoji(&it)).or_else(named) };
    found.unwrap_or_else(|| format!(":{name}:"))
}
