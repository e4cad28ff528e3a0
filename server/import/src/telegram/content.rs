//! Converts the text and the media of a message. Rove has no polls, places or contacts, so these
//! become text.

use rove_protocol::file::FileKind;
use serde_json::Value;

use super::{Owner, integer};
use crate::model::Attachment;
use crate::text::{Style, Text};

pub(super) const STYLES: &str = "underlines and spoilers; the text is kept";
pub(super) const BUTTONS: &str = "rows of buttons of bots";
pub(super) const OTHER_MEDIA: &str = "giveaways, paid media and self-destructing media";

/// Returns the text and the files of a message. `skip` counts a part that is lost.
pub(super) fn of(
    message: &Value,
    owner: Option<&Owner>,
    skip: &mut dyn FnMut(&'static str),
) -> (Text, Vec<Attachment>) {
    let mut writer = Writer { text: Text::default(), files: Vec::new(), owner, has_lost_styles: false };
    if let Some(origin) = message.get("forwarded_from") {
        writer.text.push("[forwarded from ");
        writer.text.name(origin.as_str().unwrap_or("a deleted account"), Style::PLAIN);
        writer.text.push("]\n");
    }
    writer.inline(message.get("text").unwrap_or(&message["text_entities"]), Style::PLAIN);
    writer.blocks(&message["rich_message"]["blocks"], Style::PLAIN);
    writer.media(message);
    writer.list(message);
    writer.card(message);
    if (!writer.text.is_blank() || !writer.files.is_empty())
        && let Some(signature) = message["author"].as_str()
    {
        writer.line("— ");
        writer.text.name(signature, Style::PLAIN);
    }
    let has_no_file = message.get("photo").or(message.get("file")).is_none();
    let has_other =
        ["giveaway_information", "giveaway_results", "paid_stars_amount"].iter().any(|key| !message[key].is_null())
            || (has_no_file && !message["self_destruct_period_seconds"].is_null());
    [(writer.has_lost_styles, STYLES), (has_other, OTHER_MEDIA)]
        .into_iter()
        .filter(|(is_lost, _)| *is_lost)
        .for_each(|(_, what)| skip(what));
    items(&message["inline_bot_buttons"]).for_each(|_| skip(BUTTONS));
    (writer.text, writer.files)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn string(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Joins the fields that are not empty.
fn joined(object: &Value, keys: &[&str], gap: &str) -> String {
    keys.iter().map(|key| string(&object[key])).filter(|text| !text.is_empty()).collect::<Vec<_>>().join(gap)
}

/// The depth of its recursion is limited by that of the JSON.
struct Writer<'a> {
    text: Text,
    files: Vec<Attachment>,
    owner: Option<&'a Owner>,
    has_lost_styles: bool,
}

impl Writer<'_> {
    fn line(&mut self, line: &str) {
        self.text.line();
        self.text.push(line);
    }

    /// Adds a string, an entity or a list of both.
    fn inline(&mut self, value: &Value, style: Style) {
        let inner = match value {
            Value::String(text) => return self.text.styled(text, style),
            Value::Array(parts) => return parts.iter().for_each(|part| self.inline(part, style)),
            _ => match ["text", "texts", "children", "formula"].iter().find_map(|key| value.get(key)) {
                Some(inner) => inner,
                None => return,
            },
        };
        match (string(&value["type"]), inner.as_str()) {
            ("bold", _) => self.inline(inner, Style { bold: true, ..style }),
            ("italic", _) => self.inline(inner, Style { italic: true, ..style }),
            ("strikethrough", _) => self.inline(inner, Style { struck: true, ..style }),
            ("blockquote", _) => self.inline(inner, Style { quote: true, ..style }),
            ("code", Some(code)) => self.text.code(code, style),
            ("pre", Some(code)) => self.text.block(string(&value["language"]), code),
            ("text_link", Some(label)) => self.text.link(label, string(&value["href"]), style),
            ("text_link", None) => {
                self.inline(inner, style);
                self.text.address(string(value.get("href").unwrap_or(&value["url"])), style);
            }
            ("mention_name", Some(name)) => match integer(&value["user_id"]) {
                Some(id) => self.text.mention(&format!("user{id}"), name, style),
                None => self.text.name(name, style),
            },
            ("mention", Some(name)) => match self.owner.filter(|owner| owner.username.eq_ignore_ascii_case(name)) {
                Some(owner) => self.text.mention(&owner.id, name.trim_start_matches('@'), style),
                None => self.text.styled(name, style),
            },
            (kind, _) => {
                self.has_lost_styles |= ["underline", "spoiler"].contains(&kind);
                self.inline(inner, style);
            }
        }
    }

    /// Adds the paragraphs, lists and tables of a rich message, each on its own lines.
    fn blocks(&mut self, value: &Value, style: Style) {
        match value {
            Value::Array(blocks) => blocks.iter().for_each(|block| self.blocks(block, style)),
            Value::Object(fields) => {
                let kind = string(&value["type"]);
                let style = Style {
                    bold: style.bold || kind == "heading",
                    quote: style.quote || kind.contains("quote"),
                    ..style
                };
                for text in ["title", "text", "formula", "url"].iter().filter_map(|key| fields.get(*key)) {
                    self.text.line();
                    self.inline(text, style);
                }
                self.media(value);
                let parts = fields.iter().filter(|(key, _)| !["title", "text"].contains(&key.as_str()));
                parts.for_each(|(_, part)| self.blocks(part, style));
            }
            _ => {}
        }
    }

    fn media(&mut self, message: &Value) {
        let kind = string(&message["media_type"]);
        let emoji = string(&message["sticker_emoji"]);
        if !emoji.is_empty() {
            self.line(emoji);
        }
        for (key, fallback) in [("photo", "photo"), ("file", "file"), ("contact_vcard", "contact.vcf")] {
            let path = message[key].as_str();
            if path.is_none() && message.get(format!("{key}_skip_reason")).is_none() {
                continue;
            }
            // In place of a path, the export may say "(File not included. …)".
            let path = path.filter(|path| !path.starts_with('(')).unwrap_or_default();
            let names = [string(&message["file_name"]), path.rsplit(['/', '\\']).next().unwrap_or_default(), kind];
            let name = names.into_iter().find(|name| !name.is_empty()).unwrap_or(fallback);
            let number = |key: &str| message[key].as_u64().and_then(|number| u32::try_from(number).ok()).unwrap_or(0);
            self.files.push(Attachment {
                kind: if kind == "voice_message" { FileKind::Voice } else { FileKind::default() },
                width: number("width"),
                height: number("height"),
                duration_ms: number("duration_seconds").saturating_mul(1000),
                ..Attachment::new(name, path)
            });
        }
    }

    /// Adds a poll with its votes, or a list of tasks.
    fn list(&mut self, message: &Value) {
        for (key, label, title) in [("poll", "poll", "question"), ("todo_list", "tasks", "title")] {
            let Some(list) = message.get(key) else { continue };
            self.line(&format!("[{label}] "));
            self.inline(&list[title], Style::PLAIN);
            for answer in items(&list["answers"]) {
                self.line("- ");
                self.inline(&answer["text"], Style::PLAIN);
                if let Some(voters) = answer["voters"].as_u64() {
                    self.text.push(&format!(" ({voters})"));
                }
            }
        }
    }

    /// Adds a place, a contact, a game or an invoice.
    fn card(&mut self, message: &Value) {
        let point = &message["location_information"];
        let contact = &message["contact_information"];
        let mut location = joined(message, &["place_name", "address"], ", ");
        if let (Some(latitude), Some(longitude)) = (point["latitude"].as_f64(), point["longitude"].as_f64()) {
            location = format!("{location}{}{latitude}, {longitude}", if location.is_empty() { "" } else { ": " });
        }
        // Telegram writes an invoice as JSON within a string.
        let invoice = &message["invoice_information"];
        let parsed = invoice.as_str().and_then(|text| serde_json::from_str::<Value>(text).ok());
        for (label, text) in [
            ("location", location),
            ("contact", joined(contact, &["first_name", "last_name", "phone_number"], " ")),
            ("game", joined(message, &["game_title", "game_description", "game_link"], " ")),
            ("invoice", joined(parsed.as_ref().unwrap_or(invoice), &["title", "description"], ": ")),
        ] {
            if !text.is_empty() {
                self.line(&format!("[{label}] {text}"));
            }
        }
    }
}
