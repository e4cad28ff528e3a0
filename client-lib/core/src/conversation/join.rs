//! Links with which an account joins a group.

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use rove_protocol::ids::ConversationId;
use rove_protocol::message::JoinLink;
use rove_protocol::registry::ErrorCode;

use crate::conversation::settings::History;
use crate::error::Error;

/// A join link as users share it: `https://HOST[:PORT]/j#` and 64 hex digits. Browsers do not send
/// the part after `#`, so no web server logs the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct GroupLink {
    /// `HOST[:PORT]`.
    pub server: String,
    pub conversation: ConversationId,
    pub secret: [u8; 16],
}

impl GroupLink {
    /// Returns whether the link names this `HOST:PORT`.
    pub fn names(&self, node: &str) -> bool {
        [node, node.trim_end_matches(":443")].iter().any(|name| name.eq_ignore_ascii_case(&self.server))
    }

    /// Explains an error of joining, if the link names none of the account's `nodes`.
    pub fn explain(&self, mut error: Error, nodes: &[String]) -> Error {
        if let (Error::Server { code: ErrorCode::NotFound, message, .. }, Some(own)) = (&mut error, nodes.first())
            && !nodes.iter().any(|node| self.names(node))
        {
            let other = self.server.escape_default();
            *message = format!(
                "this link is for {other}, but your account is on {own}: use an account on {other}, \
                 or ask for a new link if both are the same server"
            );
        }
        error
    }
}

/// Leaves out the secret, which must not appear in logs.
impl fmt::Debug for GroupLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GroupLink").field("conversation", &self.conversation).finish_non_exhaustive()
    }
}

impl fmt::Display for GroupLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let server = self.server.strip_suffix(":443").unwrap_or(&self.server);
        write!(f, "https://{server}/j#{}{:032x}", self.conversation, u128::from_be_bytes(self.secret))
    }
}

impl FromStr for GroupLink {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        // Mail programs break long lines and escape the `#`, and a sentence may end after the link.
        let text: String =
            rove_text::unquote(text.trim_end().trim_end_matches(['.', ','])).split_whitespace().collect();
        let text = text.to_ascii_lowercase().replace("/j%23", "/j#").replace("/j/#", "/j#");
        let parse = || {
            // A page on this computer has no TLS, and makes links to itself.
            let plain = text.strip_prefix("http://").filter(|rest| is_loopback(rest));
            let (server, digits) = plain.or(text.strip_prefix("https://")).unwrap_or(&text).split_once("/j#")?;
            if server.is_empty()
                || server.contains('/')
                || digits.len() != 64
                || !digits.bytes().all(|digit| digit.is_ascii_hexdigit())
            {
                return None;
            }
            let bytes = |digits| u128::from_str_radix(digits, 16).ok().map(u128::to_be_bytes);
            let (id, secret) = digits.split_at(32);
            Some(Self { server: server.to_owned(), conversation: ConversationId(bytes(id)?), secret: bytes(secret)? })
        };
        parse().ok_or_else(|| Error::InvalidArgument("this is not a complete join link: copy all of it".to_owned()))
    }
}

/// Returns whether a URL without its scheme names this computer.
fn is_loopback(rest: &str) -> bool {
    let names = |host: &str| rest.strip_prefix(host).is_some_and(|after| after.starts_with([':', '/']));
    ["localhost", "127.0.0.1", "[::1]"].into_iter().any(names)
}

/// The conditions of a new join link. By default, any number of people can use it for seven days.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LinkOptions {
    /// The end of the link, in milliseconds of the Unix epoch, or [`Self::NO_END`].
    pub until_ms: Option<u64>,
    /// The number of accounts that can use the link.
    pub max_uses: Option<u32>,
    /// If true, an admin must approve each new member.
    pub approval: bool,
}

impl LinkOptions {
    /// The `until_ms` of a link that works until it is revoked.
    pub const NO_END: u64 = 0;
    /// The life of a link without `until_ms`. 7 days: enough for people to arrive, and a forgotten
    /// link stops working.
    pub const LIFE_MS: u64 = 7 * 86_400_000;

    /// Creates the setting. `secret` must be random.
    pub fn with_secret(self, secret: [u8; 16], now_ms: u64) -> Result<JoinLink, Error> {
        // On the wire, 0 means "no limit".
        if self.max_uses == Some(0) {
            return Err(Error::InvalidArgument("the uses of a link must be above 0".to_owned()));
        }
        let until_ms = self.until_ms.unwrap_or(now_ms.saturating_add(Self::LIFE_MS));
        let max_uses = self.max_uses.unwrap_or(0);
        Ok(JoinLink { secret, until_ms, max_uses, used: 0, approval: self.approval })
    }
}

/// The result of using a join link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Joined {
    pub conversation: ConversationId,
    pub title: String,
    /// If true, the account is not a member yet, and waits for the approval of an admin.
    pub asked: bool,
}

/// What a join link shows of its group.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupPreview {
    /// The id of the group.
    pub conversation: ConversationId,
    /// The title of the group.
    pub title: String,
    /// 0 if the account already asks to join, and the link no longer works.
    pub member_count: u32,
    /// A JPEG of at most a million pixels, which is safe to give to the decoder of the system.
    pub picture: Option<Bytes>,
    /// If true, the account is a member already.
    pub is_member: bool,
    /// If true, an admin must approve the account.
    pub approval: bool,
    /// What the account would see of the history.
    pub history: History,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link(server: &str) -> GroupLink {
        GroupLink { server: server.to_owned(), conversation: ConversationId([0xab; 16]), secret: [1; 16] }
    }

    #[test]
    fn a_link_round_trips_through_text() {
        let text = format!("https://chat.example/j#{}{}", "ab".repeat(16), "01".repeat(16));
        assert_eq!(link("chat.example:443").to_string(), text);
        for link in [link("chat.example"), link("[::1]:7683")] {
            assert_eq!(format!(" {link}\n").parse::<GroupLink>().unwrap(), link);
        }
    }

    #[test]
    fn a_link_is_read_as_people_paste_it() {
        let text = link("chat.example").to_string();
        for pasted in [
            format!("\u{feff}{text}\r\n"),
            format!("<{text}>."),
            text.to_uppercase(),
            text.replace("https://", ""),
            text.replace('#', "%23"),
            text.replace("b0", "b\n 0"),
        ] {
            assert_eq!(pasted.parse::<GroupLink>().unwrap(), link("chat.example"), "{pasted}");
        }
    }

    #[test]
    fn a_link_to_this_computer_needs_no_tls() {
        let plain = |server| link(server).to_string().replace("https", "http").parse::<GroupLink>().ok();
        for server in ["localhost", "localhost:7683", "127.0.0.1:1", "[::1]:7683"] {
            assert_eq!(plain(server), Some(link(server)));
        }
        assert_eq!(plain("localhost.example"), None);
    }

    #[test]
    fn a_damaged_link_is_rejected() {
        let text = link("x").to_string();
        for (part, damaged) in [("https", "http"), ("x", ""), ("#a", "#"), ("#", "#a"), ("#a", "#+"), ("b0", "é")] {
            assert!(text.replace(part, damaged).parse::<GroupLink>().is_err(), "{damaged}");
        }
    }

    #[test]
    fn zero_uses_do_not_make_an_unlimited_link() {
        assert!(LinkOptions { max_uses: Some(0), ..LinkOptions::default() }.with_secret([1; 16], 5).is_err());
    }

    #[test]
    fn a_link_ends_after_a_week_unless_it_has_another_end() {
        let end =
            |until_ms| LinkOptions { until_ms, ..LinkOptions::default() }.with_secret([1; 16], 5).unwrap().until_ms;
        assert_eq!([None, Some(9), Some(LinkOptions::NO_END)].map(end), [5 + 604_800_000, 9, 0]);
    }
}
