//! Reads the `result.json` of Telegram Desktop, for one chat or for a whole account.
//!
//! The file may have gigabytes, so the reader parses one message at a time.

mod chat;
mod content;
mod json;
mod members;
#[cfg(test)]
mod tests;
mod upgrades;

use std::io::{self, BufRead};
use std::path::{Path, PathBuf};

use jiff::tz::TimeZone;
use serde_json::Value;

use self::chat::{Chat, Header};
use self::json::Walker;
use crate::export::Export;
use crate::model::Collector;
use crate::private::DELETED_ACCOUNT;
use crate::{MALFORMED, Person, PersonId, ReadError};

const NO_CHATS: &str = "parts of the account that are not chats, such as contacts and stories";

/// Reads the JSON file, the folder or the ZIP at `path`. Exports before 2022 have only local
/// times, which are in `zone`.
pub fn read(path: &Path, zone: Option<&TimeZone>, into: &mut Collector) -> Result<(), ReadError> {
    const ADVICE: &str =
        "not an export of Telegram in JSON; choose the format \"Machine-readable JSON\" in Telegram Desktop";
    let mut export = Export::open(path)?;
    let mut names = export.find(|name| name.eq_ignore_ascii_case("result.json"))?;
    if names.is_empty() {
        names = export.find(|name| name.to_lowercase().rsplit('.').next() == Some("json"))?;
    }
    let [name] = &names[..] else { return Err(export.error("", format!("there is no result.json: {ADVICE}"))) };
    into.files_from(&export);
    let context = Context { into, path: export.location(name), zone, owner: None, parts: Vec::new() };
    let mut reader = Reader { json: Walker::new(export.text(name)?), context };
    match reader.export() {
        Ok(true) => {}
        Ok(false) => return Err(export.error(name, ADVICE)),
        Err(Failure::Json(error)) => return Err(export.error(name, error)),
        Err(Failure::Read(error)) => return Err(error),
    }
    upgrades::pair(reader.context.parts, into);
    Ok(())
}

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Json(#[from] io::Error),
    #[error(transparent)]
    Read(#[from] ReadError),
}

/// The state that all chats of an export share.
struct Context<'a> {
    into: &'a mut Collector,
    path: PathBuf,
    zone: Option<&'a TimeZone>,
    /// The user who has made the export of an account.
    owner: Option<Owner>,
    parts: Vec<upgrades::Part>,
}

struct Owner {
    id: PersonId,
    /// With its `@`. The export has the user names of nobody else.
    username: String,
}

impl Context<'_> {
    /// Notes the name of a person. A deleted account has none.
    fn know(&mut self, id: &str, name: Option<&str>) {
        match name.map(str::trim).filter(|name| !name.is_empty()) {
            Some(name) if self.into.people.get(id).is_some_and(|known| known.name == name) => {}
            Some(name) => {
                self.into.people.insert(id.to_owned(), Person { username: name.to_owned(), name: name.to_owned() });
            }
            None if self.into.people.contains_key(id) => {}
            None => {
                let username = format!("{DELETED_ACCOUNT}{}", id.trim_start_matches(char::is_alphabetic));
                self.into.people.insert(id.to_owned(), Person { username, name: "Deleted account".to_owned() });
            }
        }
    }
}

/// Returns a number that is written as one, or as a string.
fn integer(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

struct Reader<'a, R> {
    json: Walker<R>,
    context: Context<'a>,
}

impl<R: BufRead> Reader<'_, R> {
    /// Returns `false` if the file has no chats.
    fn export(&mut self) -> Result<bool, Failure> {
        if self.json.peek()? != Some(b'{') {
            return Ok(false);
        }
        let has_chats = self.object(Header { is_alone: true, ..Header::default() })?;
        if self.json.peek()?.is_some() {
            return Err(
                io::Error::other(format!("line {}: there is text after the end of the JSON", self.json.line)).into()
            );
        }
        Ok(has_chats)
    }

    /// Reads a chat, or the top of an account's export. Returns whether it has found a chat.
    fn object(&mut self, mut header: Header) -> Result<bool, Failure> {
        self.json.take(b'{')?;
        let mut chat = None::<Chat>;
        let mut has_chats = false;
        while let Some(key) = self.json.key()? {
            match key.as_str() {
                "name" => header.name = self.value()?.as_str().map(str::to_owned),
                "type" => self.value()?.as_str().unwrap_or_default().clone_into(&mut header.kind),
                "id" => header.id = integer(&self.value()?),
                "messages" if self.json.take(b'[')? => {
                    let chat = chat.get_or_insert_with(|| Chat::new(&header, &mut self.context));
                    while self.json.has_item()? {
                        self.json.peek()?;
                        let line = self.json.line;
                        chat.message(self.json.value()?, line, &mut self.context)?;
                    }
                }
                "messages" => self.malformed()?,
                "personal_information" if header.is_alone => self.owner()?,
                "chats" | "left_chats" if header.is_alone => {
                    self.chats(key == "left_chats")?;
                    has_chats = true;
                }
                _ => {
                    let is_counted = header.is_alone && key != "about";
                    self.context.into.skipped.add(NO_CHATS, is_counted.into(), &key);
                    self.json.skip()?;
                }
            }
        }
        Ok(chat.map(|chat| chat.finish(&header, &mut self.context)).is_some() || has_chats)
    }

    fn value(&mut self) -> io::Result<Value> {
        Ok(self.json.value()?.map_or(Value::Null, |(value, _)| value))
    }

    fn owner(&mut self) -> io::Result<()> {
        let owner = self.value()?;
        if let Some(id) = integer(&owner["user_id"]).map(|id| format!("user{id}")) {
            let field = |name: &str| owner[name].as_str().unwrap_or_default();
            self.context.know(&id, Some(&format!("{} {}", field("first_name"), field("last_name"))));
            self.context.owner = Some(Owner { id, username: field("username").to_owned() });
        }
        Ok(())
    }

    /// Reads `{"about": …, "list": […]}`.
    fn chats(&mut self, is_left: bool) -> Result<(), Failure> {
        if !self.json.take(b'{')? {
            return self.malformed();
        }
        while let Some(key) = self.json.key()? {
            if key != "list" {
                self.json.skip()?;
                continue;
            } else if !self.json.take(b'[')? {
                self.malformed()?;
                continue;
            }
            while self.json.has_item()? {
                if self.json.peek()? == Some(b'{') {
                    self.object(Header { is_left, ..Header::default() })?;
                } else {
                    self.malformed()?;
                }
            }
        }
        Ok(())
    }

    fn malformed(&mut self) -> Result<(), Failure> {
        self.context.into.skipped.add(MALFORMED, 1, format_args!("{}:{}", self.context.path.display(), self.json.line));
        Ok(self.json.skip()?)
    }
}
