//! The access value with which another process reads notifications.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use crate::{Error, ServerAddress};

/// The version of the text form.
const VERSION: &str = "1.";
/// Limit for the bytes of a token. Servers create tokens of about 40 bytes.
const READER: usize = 1_024;

/// The access that another process needs to read notifications: the server's addresses and
/// certificates, and a token that can only read notifications. With the feature `encryption` it
/// also has the path of the store, whose keys open encrypted messages.
///
/// [`Client::register_push`](crate::Client::register_push) returns it. Store it as text, with
/// [`ToString`] and [`FromStr`]. The text is a secret, and its format may change.
///
/// ```
/// use rove_client::NotificationAccess;
///
/// let access = NotificationAccess::new("rove://chat.example".parse()?, "token".to_owned());
/// let text = access.to_string();
/// assert_eq!(text.parse::<NotificationAccess>()?, access);
/// # Ok::<(), rove_client::Error>(())
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct NotificationAccess {
    pub(super) server: ServerAddress,
    pub(super) reader: String,
    pub(super) store: Option<PathBuf>,
}

impl NotificationAccess {
    /// Creates the value from its parts, for tests and for apps that register a device in another
    /// way.
    pub fn new(server: ServerAddress, reader: String) -> Self {
        Self { server, reader, store: None }
    }

    /// Names the database of the device, for a process that sees it under another path than the
    /// app. Without it, a notification has only the authors of encrypted messages.
    #[must_use]
    pub fn with_store(self, path: impl Into<PathBuf>) -> Self {
        Self { store: Some(path.into()), ..self }
    }
}

/// Omits the token, which must not appear in logs.
impl fmt::Debug for NotificationAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NotificationAccess").field("server", &self.server).finish_non_exhaustive()
    }
}

impl fmt::Display for NotificationAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A line break separates the parts, because an address and a token have none.
        let store = self.store.as_ref().map(|path| format!("\n{}", path.display())).unwrap_or_default();
        let text = format!("{}\n{}{store}", self.server, self.reader);
        write!(f, "{VERSION}{}", URL_SAFE_NO_PAD.encode(text))
    }
}

impl FromStr for NotificationAccess {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let wrong = || Error::InvalidArgument("the notification access is invalid: register the device again".into());
        let encoded = text.trim().strip_prefix(VERSION).ok_or_else(wrong)?;
        let decoded = URL_SAFE_NO_PAD.decode(encoded).ok().and_then(|bytes| String::from_utf8(bytes).ok());
        let decoded = decoded.ok_or_else(wrong)?;
        let (server, reader) = decoded.split_once('\n').ok_or_else(wrong)?;
        let (reader, store) = reader.split_once('\n').map_or((reader, None), |(reader, path)| (reader, Some(path)));
        if reader.len() > READER {
            return Err(wrong());
        }
        Ok(Self { server: server.parse()?, reader: reader.to_owned(), store: store.map(PathBuf::from) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_access_value_round_trips_and_errors_say_what_to_do() {
        let server = ServerAddress {
            others: vec!["b.example:7683".into()],
            ..ServerAddress::pinned("a.example", 7683, vec![[7; 32]])
        };
        let access = NotificationAccess::new(server, "secret".to_owned());
        assert_eq!(access.to_string().parse::<NotificationAccess>().unwrap(), access);
        let with_store = access.clone().with_store("/data/my\napp/rove.db");
        assert_eq!(with_store.to_string().parse::<NotificationAccess>().unwrap(), with_store);
        assert!(!format!("{access:?}").contains("secret"));
        for wrong in ["", "1.", "1.!", "2.AAAA", &access.to_string()[2..]] {
            let error = wrong.parse::<NotificationAccess>().unwrap_err();
            assert!(error.to_string().contains("register the device again"), "{wrong}: {error}");
        }
    }
}
