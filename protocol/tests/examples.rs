//! Writes a vector of `spec/vectors` as a byte example: one line for each field.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use rove_protocol::frame::put_frame;
use rove_protocol::registry::{FrameType, LineExtension, OpenExtension, PostExtension};
use rove_protocol::wire::{put_varint, varint_prefix};
use serde_json::Value;

/// The longest run of hexadecimal digits that is shown in full: 16 bytes and their length.
const LONGEST: usize = 34;

/// The lines of an example: bytes in hexadecimal, and their meaning.
#[derive(Default)]
struct Example(Vec<(String, String)>);

/// Returns the lines of an example. The first line names the vector.
pub(super) fn example(vector: &Value) -> String {
    let mut example = Example::default();
    for message in vector["messages"].as_array().unwrap() {
        let name = text(&message["message"]);
        let fields = message["fields"].as_array().unwrap();
        if let Some((frame_type, ..)) = FrameType::ALL.iter().find(|(_, known, _)| *known == name) {
            let body = hex::decode(hex_of(fields)).unwrap();
            let mut frame = Vec::new();
            put_frame(*frame_type, &body, &mut frame);
            let (length, used) = varint_prefix(&frame).unwrap().unwrap();
            example.line(0, hex::encode(&frame[..used]), format!("length: {length}"));
            example.line(0, hex::encode(&frame[used..frame.len() - body.len()]), format!("type: {name}"));
        }
        example.fields(0, name, fields);
    }
    let bytes: String = example.0.iter().map(|(hex, _)| hex.as_str()).collect();
    assert_eq!(bytes, text(&vector["hex"]), "{}", vector["name"]);
    format!("# {}: {}\n{}", text(&vector["name"]), text(&vector["why"]), example.to_text())
}

impl Example {
    fn line(&mut self, indent: usize, hex: String, meaning: impl std::fmt::Display) {
        self.0.push((hex, format!("{:1$}{meaning}", "", indent * 2)));
    }

    fn fields(&mut self, indent: usize, message: &str, fields: &[Value]) {
        for field in fields {
            self.field(indent, message, field);
        }
    }

    fn field(&mut self, indent: usize, message: &str, field: &Value) {
        let name = text(&field["name"]);
        let kind = text(&field["type"]);
        let value = &field["value"];
        let hex = text(&field["hex"]);
        let mut line = |meaning: String| self.line(indent, hex.to_owned(), meaning);
        match value {
            Value::Null => line(format!("{name}: none")),
            Value::Bool(value) => line(format!("{name}: {value}")),
            Value::Number(number) => match field["means"].as_str() {
                Some(means) => line(format!("{name}: {means}")),
                None => line(format!("{name}: {number}")),
            },
            Value::String(value) if kind == "String" => line(format!("{name}: {value:?}")),
            Value::String(value) if kind.contains("Bytes") => {
                let bytes = hex::decode(value).unwrap();
                // The text of a message is easier to read than its length.
                match std::str::from_utf8(&bytes) {
                    Ok(word) if !word.is_empty() && word.chars().all(char::is_alphabetic) => {
                        line(format!("{name}: {word:?}"));
                    }
                    _ => line(format!("{name}: {}", count(bytes.len(), "byte"))),
                }
            }
            Value::String(_) => line(name.to_owned()),
            Value::Array(items) if kind == "Extensions" => self.extensions(indent, message, items),
            Value::Array(items) if kind.starts_with("List<") => {
                self.line(indent, varint(items.len()), format!("{name}: {}", count(items.len(), "item")));
                for item in items {
                    let fields = item.as_array().unwrap();
                    let length = hex_of(fields).len() / 2;
                    self.line(indent + 1, varint(length), format!("item: {}", count(length, "byte")));
                    self.fields(indent + 2, message, fields);
                }
            }
            Value::Array(fields) => {
                // A struct has no length. An optional one has a byte before it.
                let option = &hex[..hex.len() - hex_of(fields).len()];
                self.line(indent, option.to_owned(), format!("{name}:"));
                self.fields(indent + 1, message, fields);
            }
            Value::Object(_) => panic!("{field}"),
        }
    }

    fn extensions(&mut self, indent: usize, message: &str, extensions: &[Value]) {
        for extension in extensions {
            let id = u32::try_from(extension["id"].as_u64().unwrap()).unwrap();
            let value = text(&extension["value"]);
            let name = match message {
                "InboxLine" => LineExtension(id).name(),
                "Open" => OpenExtension(id).name(),
                _ => PostExtension(id).name(),
            };
            let name = name.map_or_else(|| format!("{id:#04x}"), str::to_owned);
            let length = value.len() / 2;
            let hex = [varint(id as usize), varint(length), value.to_owned()].concat();
            self.line(indent, hex, format!("extension {name}: {}", count(length, "byte")));
        }
    }

    fn to_text(&self) -> String {
        let short = |hex: &str| match hex.len() {
            0..=LONGEST => hex.to_owned(),
            length => format!("{}…{}", &hex[..12], &hex[length - 4..]),
        };
        let width = self.0.iter().map(|(hex, _)| short(hex).chars().count()).max().unwrap_or(0);
        let lines = self.0.iter().map(|(hex, meaning)| format!("{:width$}  {meaning}\n", short(hex)));
        lines.collect::<Vec<_>>().concat()
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("not a text: {value}"))
}

fn hex_of(fields: &[Value]) -> String {
    fields.iter().map(|field| text(&field["hex"])).collect()
}

fn varint(number: usize) -> String {
    let mut bytes = Vec::new();
    put_varint(&mut bytes, number as u64);
    hex::encode(bytes)
}

fn count(number: usize, what: &str) -> String {
    format!("{number} {what}{}", if number == 1 { "" } else { "s" })
}
