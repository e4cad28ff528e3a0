//! The admins of a server, their signup links, and the groups that new accounts join.

use std::fmt;

use super::{AccountRef, body};
use crate::ids::{AccountId, ConversationId};
use crate::limits;
use crate::wire::{List, sealed_wire_struct};

/// The secret of a signup link. Its text is 32 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct SignUpSecret(pub [u8; 16]);

impl SignUpSecret {
    /// Precedes the secret in a link. Browsers send no server the part after `#`.
    const MARK: &str = "invite=";

    /// Wraps random bytes.
    pub fn new(random: [u8; 16]) -> Self {
        Self(random)
    }

    /// Returns the link for the web chat at `origin`, such as `https://chat.example`.
    pub fn link(self, origin: &str) -> String {
        let origin = if origin.starts_with("https:") { origin.strip_suffix(":443").unwrap_or(origin) } else { origin };
        format!("{origin}/#{}{:032x}", Self::MARK, u128::from_be_bytes(self.0))
    }

    /// Reads a link, or its secret alone. Mail programs break long lines, and a sentence may put
    /// quotation marks or a full stop around a link.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.split_whitespace().collect::<String>().to_ascii_lowercase();
        let digits = text.rsplit(Self::MARK).next()?.trim_matches(|letter: char| !letter.is_ascii_alphanumeric());
        let number = u128::from_str_radix(digits, 16).ok()?;
        (digits.len() == 32).then_some(Self(number.to_be_bytes()))
    }
}

/// Leaves out the secret, which must not appear in logs.
impl fmt::Debug for SignUpSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SignUpSecret(…)")
    }
}

sealed_wire_struct! {
    /// The body of [`Method::GetTeam`](crate::registry::Method::GetTeam). The response is [`Team`].
    #[derive(Default)]
    pub struct GetTeam {}
}
body!(GetTeam);

sealed_wire_struct! {
    /// A group that new accounts join.
    pub struct DefaultGroup {
        pub conversation: ConversationId,
    }
}
body!(DefaultGroup);

sealed_wire_struct! {
    /// A signup link without its secret, which the server does not keep.
    pub struct SignUpLinkInfo {
        pub id: [u8; 8],
        pub author: AccountId,
        /// In milliseconds of the Unix epoch.
        pub created_ms: u64,
        /// In milliseconds of the Unix epoch; 0 for no end.
        pub until_ms: u64,
        /// 0 for no limit.
        pub max_uses: u32,
        /// The accounts that have signed up with the link.
        pub used: u32,
    }
}
body!(SignUpLinkInfo);

sealed_wire_struct! {
    /// The response to [`GetTeam`].
    pub struct Team {
        /// At most [`limits::TEAM_ADMINS`].
        pub admins: List<AccountRef>,
        /// At most [`limits::DEFAULT_GROUPS`].
        pub default_groups: List<DefaultGroup>,
        /// The links that work, oldest first, at most [`limits::SIGN_UP_LINKS`]. Only for admins.
        pub links: List<SignUpLinkInfo>,
    }
}
body!(Team, |team| {
    team.admins.len() <= limits::TEAM_ADMINS
        && team.default_groups.len() <= limits::DEFAULT_GROUPS
        && team.links.len() <= limits::SIGN_UP_LINKS
});

sealed_wire_struct! {
    /// The body of [`Method::CreateSignUpLink`](crate::registry::Method::CreateSignUpLink). The
    /// response has no body.
    pub struct CreateSignUpLink {
        /// Random. See [`SignUpSecret`].
        pub secret: [u8; 16],
        /// In milliseconds of the Unix epoch; 0 for no end.
        pub until_ms: u64,
        /// 0 for no limit.
        pub max_uses: u32,
    }
}
body!(CreateSignUpLink);

sealed_wire_struct! {
    /// The body of [`Method::RevokeSignUpLink`](crate::registry::Method::RevokeSignUpLink). The
    /// response has no body.
    pub struct RevokeSignUpLink {
        pub id: [u8; 8],
    }
}
body!(RevokeSignUpLink);

sealed_wire_struct! {
    /// The body of [`Method::SetAdmin`](crate::registry::Method::SetAdmin). The response has no
    /// body.
    pub struct SetAdmin {
        pub account: AccountId,
        pub is_admin: bool,
    }
}
body!(SetAdmin);

sealed_wire_struct! {
    /// The body of [`Method::SetDefaultGroup`](crate::registry::Method::SetDefaultGroup). The
    /// response has no body.
    pub struct SetDefaultGroup {
        pub conversation: ConversationId,
        pub is_default: bool,
    }
}
body!(SetDefaultGroup);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_read_as_people_paste_it() {
        let secret = SignUpSecret::new(*b"\x00123456789abcde\xff");
        let link = secret.link("https://chat.example:443");
        let digits = link.strip_prefix("https://chat.example/#invite=").unwrap();
        let (head, tail) = link.split_at(40);
        for typed in [
            link.clone(),
            digits.to_uppercase(),
            format!(" “{link}”.\r\n"),
            format!("<{head}\n{tail}>"),
            link.replace('#', "%23"),
        ] {
            assert_eq!(SignUpSecret::parse(&typed), Some(secret), "{typed}");
        }
        for wrong in
            ["", &link[..link.len() - 1], &format!("{link}0"), "7KQ2-X9MD-4RTP-0HWV", &link.replace("ff", "fg")]
        {
            assert_eq!(SignUpSecret::parse(wrong), None, "{wrong}");
        }
        assert!(secret.link("http://localhost:443").starts_with("http://localhost:443/#"));
    }
}
