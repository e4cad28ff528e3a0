//! The text of a token: a prefix, then the fields and their checksum in base64url.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_core::directory::Digest;
use rove_core::versioned;
use serde::{Deserialize, Serialize};

use super::Secret;

const VERSION: u8 = 1;
/// 4 bytes: one damaged token in four billion passes, and the cluster then refuses it.
const CHECKSUM: usize = 4;

/// Lets one machine join a cluster. Its text is a secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// The digest of the certificate of the cluster's authority.
    pub(super) authority: Digest,
    pub(super) secret: Secret,
    /// The cluster decides when the token expires. This is for the time after it has forgotten it.
    pub(super) expires_ms: u64,
    /// `host:port` of the members' cluster ports.
    pub addresses: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("the token is damaged or incomplete; copy one whole line of `rove-server cluster invite`")]
    Damaged,
    #[error("these are {0} tokens; give each node one line of `rove-server cluster invite`")]
    Several(usize),
    #[error("a newer release has made the token; use the version of rove-server that the cluster runs")]
    Newer,
}

impl Token {
    /// The beginning of every token, by which people and scanners for secrets recognise it.
    pub const PREFIX: &str = "rove-join-";

    /// Returns a name for the token that is not secret.
    pub fn id(&self) -> String {
        Self::id_of(&Digest::of(&self.secret))
    }

    pub(super) fn id_of(secret: &Digest) -> String {
        URL_SAFE_NO_PAD.encode(&secret.0[..9])
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Token({})", self.id())
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bytes = versioned::encode(VERSION, self);
        bytes.extend_from_slice(&Digest::of(&bytes).0[..CHECKSUM]);
        write!(f, "{}{}", Self::PREFIX, URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Token {
    type Err = TokenError;

    /// Ignores white space, because mail programs and terminals break long lines. Also ignores
    /// quotes around the token.
    fn from_str(text: &str) -> Result<Self, TokenError> {
        let text: String = text.split_whitespace().collect();
        let text = rove_input::unquote(&text);
        if let count @ 2.. = text.matches(Self::PREFIX).count() {
            return Err(TokenError::Several(count));
        }
        let bytes = text.strip_prefix(Self::PREFIX).and_then(|text| URL_SAFE_NO_PAD.decode(text).ok());
        let parts = bytes.as_deref().and_then(<[u8]>::split_last_chunk::<CHECKSUM>);
        let (body, _) = parts.filter(|(body, sum)| Digest::of(body).0.starts_with(*sum)).ok_or(TokenError::Damaged)?;
        versioned::decode(VERSION, body).map_err(|_| TokenError::Newer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token() -> Token {
        let addresses = vec!["chat1.example:7684".to_owned()];
        Token { authority: Digest([1; 32]), secret: [2; 16], expires_ms: 1_800_000_000_000, addresses }
    }

    #[test]
    fn white_space_does_not_matter() {
        let text = token().to_string();
        let (first, rest) = text.split_at(70);
        assert_eq!(format!("\u{feff} {first}\r\n{rest}\r\n").parse(), Ok(token()));
        assert_eq!(format!("{text}\n{text}\n").parse::<Token>(), Err(TokenError::Several(2)));
    }

    #[test]
    fn every_changed_letter_and_every_cut_is_noticed() {
        let text = token().to_string();
        for at in 0..text.len() {
            let mut changed = text.clone();
            changed.replace_range(at..=at, if text[at..].starts_with('A') { "B" } else { "A" });
            assert_eq!(changed.parse::<Token>(), Err(TokenError::Damaged), "{changed}");
            assert_eq!(text[..at].parse::<Token>(), Err(TokenError::Damaged), "{at}");
        }
    }
}
