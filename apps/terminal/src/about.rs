//! The user's name and status, for `rove profile` and for `/name` and `/status` in the chat.

use rove_client::{Client, Error};

use crate::mute::parse_time;

/// A change of the name or the status. An empty text removes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum About {
    Name(String),
    Status { text: String, for_ms: Option<u64> },
}

impl About {
    /// Parses the words after `/name` or `/status`. An error is a message for the user.
    pub fn parse(command: &str, words: &[&str]) -> Result<Self, String> {
        let text = |words: &[&str]| if words == ["off"] { String::new() } else { words.join(" ") };
        match (command, words) {
            ("name", []) => Err("/name NAME, or /name off".to_owned()),
            ("name", _) => Ok(Self::Name(text(words))),
            (_, []) => Err("/status TEXT, /status 2h TEXT, or /status off".to_owned()),
            (_, [first, rest @ ..]) => {
                let is_time = !rest.is_empty() && rove_input::exact_duration(first).is_some();
                let for_ms = if is_time { parse_time(first).ok() } else { None };
                Ok(Self::Status { text: if for_ms.is_some() { rest.join(" ") } else { text(words) }, for_ms })
            }
        }
    }

    /// Makes the change, and describes it for the user.
    pub async fn set(self, client: &Client, now_ms: u64) -> Result<String, Error> {
        let (what, text) = match self {
            Self::Name(name) => {
                client.set_name(&name).await?;
                ("name", name)
            }
            Self::Status { text, for_ms } => {
                client.set_status(&text, for_ms.map(|for_ms| now_ms.saturating_add(for_ms))).await?;
                ("status", text)
            }
        };
        Ok(if text.is_empty() { format!("your {what} is removed") } else { format!("your {what} is now: {text}") })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_may_begin_with_its_duration() {
        let status = |text: &str, for_ms| Ok(About::Status { text: text.to_owned(), for_ms });
        assert_eq!(About::parse("status", &["1h", "at", "lunch"]), status("at lunch", Some(3_600_000)));
        assert_eq!(About::parse("status", &["off", "today"]), status("off today", None));
        assert_eq!(About::parse("status", &["3D", "printing"]), status("3D printing", None));
        assert_eq!(About::parse("status", &["off"]), status("", None));
        assert!(About::parse("status", &[]).is_err() && About::parse("name", &[]).is_err());
    }
}
