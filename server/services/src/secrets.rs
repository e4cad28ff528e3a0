//! Secrets and tokens of 256 random bits. Clients get them in base64url; the server keeps only
//! their SHA-256.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use rand::TryRng as _;
use rand::rngs::SysError;
use rand::rngs::SysRng;
use rove_core::directory::{Credentials, Digest, NewToken, RefreshToken, Seal};

use crate::config::Lifetimes;

const BYTES: usize = rove_protocol::limits::SECRET;
/// The beginning of the key of a backend. Scanners for leaked secrets can find it.
pub const KEY_PREFIX: &str = "rove_key_";

/// A secret for a client. `Debug` does not show it, so that it never gets into a log.
pub struct Secret([u8; BYTES]);

impl Secret {
    pub fn draw() -> Result<Self, SysError> {
        let mut bytes = [0; BYTES];
        SysRng.try_fill_bytes(&mut bytes)?;
        Ok(Self(bytes))
    }

    pub fn text(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.0)
    }

    /// Returns the text in the form that the libraries of Standard Webhooks take.
    pub fn webhook_text(&self) -> String {
        format!("{}{}", rove_push::SECRET_PREFIX, STANDARD.encode(self.0))
    }

    pub fn digest(&self) -> Digest {
        Digest::of(&self.0)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// Returns the digest of a token from a client. `None` if the token is malformed.
pub fn digest_of(text: &str) -> Option<Digest> {
    let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
    (bytes.len() == BYTES).then(|| Digest::of(&bytes))
}

/// Parses a refresh token from a client. `None` if the token is malformed.
pub fn refresh_token(text: &str) -> Option<RefreshToken> {
    RefreshToken::parse(&URL_SAFE_NO_PAD.decode(text).ok()?)
}

#[derive(Debug)]
pub struct Tokens {
    pub access: Secret,
    pub refresh: Secret,
}

impl Tokens {
    pub fn draw() -> Result<Self, SysError> {
        Ok(Self { access: Secret::draw()?, refresh: Secret::draw()? })
    }

    pub fn new_access(&self, lifetimes: Lifetimes) -> NewToken {
        NewToken { token: self.access.digest(), lifetime_ms: lifetimes.access_ms }
    }

    pub fn new_refresh(&self, lifetimes: Lifetimes) -> NewToken {
        NewToken { token: self.refresh.digest(), lifetime_ms: lifetimes.refresh_ms }
    }

    /// Returns the text of the refresh token, as the successor of `exchanged`.
    pub fn sealed_refresh(&self, exchanged: &RefreshToken, seal: Seal) -> String {
        URL_SAFE_NO_PAD.encode(exchanged.successor(&self.refresh.0, seal))
    }
}

#[derive(Debug)]
pub struct DeviceSecrets {
    pub secret: Secret,
    pub tokens: Tokens,
}

impl DeviceSecrets {
    pub fn draw() -> Result<Self, SysError> {
        Ok(Self { secret: Secret::draw()?, tokens: Tokens::draw()? })
    }

    pub fn credentials(&self, lifetimes: Lifetimes) -> Credentials {
        Credentials {
            secret: self.secret.digest(),
            access: self.tokens.new_access(lifetimes),
            refresh: self.tokens.new_refresh(lifetimes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_round_trips_to_its_digest_and_is_not_printed() {
        let secret = Secret::draw().unwrap();
        assert_eq!(digest_of(&secret.text()), Some(secret.digest()));
        assert_eq!(format!("{secret:?}"), "Secret(…)");
        assert_ne!(secret.text(), Secret::draw().unwrap().text());
        for bad in ["", "short", &"A".repeat(44), &format!("{} ", secret.text())] {
            assert_eq!(digest_of(bad), None, "{bad:?}");
        }
    }
}
