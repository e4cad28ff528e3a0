//! Checks the signature and the claims of an ID token (OpenID Connect Core 1.0, section 3.1.3.7).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::keys::{ALGORITHM_NAMES, Keys};
use super::{Identity, OidcSection};

/// How far the provider's clock may differ, in seconds.
const LEEWAY_S: u64 = 60;
/// The greatest age of a token, in seconds. A token creates a device that stays logged in, so one
/// that has leaked must soon be useless. Ten minutes leave time to choose a handle.
const AGE_S: u64 = 600;
pub const GOOGLE_ISSUER: &str = "https://accounts.google.com";
/// The two values of `iss` in Google's tokens. The first one is the issuer of the configuration.
const GOOGLE: (&str, &str) = (GOOGLE_ISSUER, "accounts.google.com");
/// The beginnings of the issuers of Microsoft Entra, and the seconds by which it sets `iat` back.
const ENTRA: [&str; 2] = ["https://login.microsoftonline.com/", "https://sts.windows.net/"];
const ENTRA_BACKDATES_S: u64 = 300;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("the server cannot reach its OpenID provider; try again later")]
    Unreachable,
    #[error("the OpenID provider publishes no public key; give it a signing key for {names}", names = ALGORITHM_NAMES)]
    NoPublicKey,
    #[error("the ID token is not a signed JWT with the claims iss, sub, aud, exp and iat")]
    Malformed,
    #[error("the ID token is not signed by a key of the provider with {names}", names = ALGORITHM_NAMES)]
    Signature,
    #[error("the ID token is from another provider")]
    Issuer,
    #[error("the ID token is for another app; oidc.client_ids of the server must list its `aud` and its `azp`")]
    Audience,
    #[error("the ID token has expired, is older than 10 minutes, or is not valid yet; get a new one")]
    Time,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    /// Extensions that a receiver must understand.
    crit: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct Claims {
    iss: String,
    sub: String,
    aud: Audience,
    /// The app that the token was issued to.
    azp: Option<String>,
    exp: u64,
    iat: u64,
    nbf: Option<u64>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Audience {
    One(String),
    Many(Vec<String>),
}

fn part<T: DeserializeOwned>(text: &str) -> Result<T, TokenError> {
    let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| TokenError::Malformed)?;
    serde_json::from_slice(&bytes).map_err(|_| TokenError::Malformed)
}

pub(super) fn verify(token: &str, keys: &Keys, config: &OidcSection, now_s: u64) -> Result<Identity, TokenError> {
    let (message, signed) = token.rsplit_once('.').ok_or(TokenError::Malformed)?;
    let (header, payload) = message.split_once('.').ok_or(TokenError::Malformed)?;
    let header: Header = part(header)?;
    let claims: Claims = part(payload)?;
    let signed = URL_SAFE_NO_PAD.decode(signed).map_err(|_| TokenError::Malformed)?;
    if header.crit.is_some() || claims.sub.is_empty() {
        return Err(TokenError::Malformed);
    }
    if !keys.have_signed(&header.alg, header.kid.as_deref(), message.as_bytes(), &signed) {
        return Err(if keys.is_empty() { TokenError::NoPublicKey } else { TokenError::Signature });
    }
    claims.check(config, now_s)?;
    Ok(Identity::of(claims.sub, &part(payload)?, config))
}

impl Claims {
    fn check(&self, config: &OidcSection, now_s: u64) -> Result<(), TokenError> {
        if self.iss != config.issuer && (config.issuer.as_str(), self.iss.as_str()) != GOOGLE {
            return Err(TokenError::Issuer);
        }
        let is_ours = |id: &String| config.client_ids.contains(id);
        let is_for_us = match &self.aud {
            Audience::One(id) => is_ours(id),
            Audience::Many(ids) => ids.iter().any(is_ours) && (self.azp.is_some() || ids.iter().all(is_ours)),
        };
        if !is_for_us || !self.azp.as_ref().is_none_or(is_ours) {
            return Err(TokenError::Audience);
        }
        let from = self.iat.max(self.nbf.unwrap_or(0)).saturating_sub(LEEWAY_S);
        let backdated = if ENTRA.iter().any(|start| config.issuer.starts_with(start)) { ENTRA_BACKDATES_S } else { 0 };
        let until = self.exp.min(self.iat.saturating_add(backdated + AGE_S)).saturating_add(LEEWAY_S);
        if (from..until).contains(&now_s) { Ok(()) } else { Err(TokenError::Time) }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use ring::signature;
    use rove_core::directory::Digest;
    use serde_json::json;

    use super::*;
    use crate::oidc::handles::proposal;

    /// Tokens that PyJWT has signed, by the expected result and by their names.
    #[derive(Deserialize)]
    struct Samples {
        now: u64,
        jwks: Keys,
        tokens: BTreeMap<String, BTreeMap<String, String>>,
    }

    #[test]
    fn rove_7_13_1_only_a_new_token_of_the_provider_for_this_app_is_valid() {
        let samples: Samples = serde_json::from_str(include_str!("../../testdata/id-tokens.json")).unwrap();
        assert_eq!(samples.tokens.len(), 6);
        let of_domain = OidcSection { handle_domains: vec!["example.org".to_owned()], ..OidcSection::example() };
        for (expected, tokens) in &samples.tokens {
            for (name, token) in tokens {
                let result = verify(token, &samples.jwks, &OidcSection::example(), samples.now);
                assert_eq!(
                    result.map_or_else(|error| format!("{error:?}"), |found| proposal(&found, &of_domain)),
                    *expected,
                    "{name}"
                );
            }
        }
    }

    const NOW: u64 = 1_800_000_000;

    /// Signs a token of `iss` that is `age_s` old, and verifies it for a server of `issuer`.
    fn verified(issuer: &str, iss: &str, age_s: u64) -> Result<Identity, TokenError> {
        let pair = signature::Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
        let x = URL_SAFE_NO_PAD.encode(signature::KeyPair::public_key(&pair));
        let keys = Keys::from(json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "x": x }] }));
        // As Google's tokens on Android: `aud` is the web client, and `azp` the app.
        let claims =
            json!({ "iss": iss, "sub": "1", "aud": "web", "azp": "app", "iat": NOW - age_s, "exp": NOW + 3_600 });
        let message =
            [json!({ "alg": "EdDSA" }), claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let token = format!("{message}.{}", URL_SAFE_NO_PAD.encode(pair.sign(message.as_bytes())));
        let client_ids = vec!["web".to_owned(), "app".to_owned()];
        verify(&token, &keys, &OidcSection { issuer: issuer.to_owned(), client_ids, ..OidcSection::example() }, NOW)
    }

    #[test]
    fn both_issuers_of_google_name_the_same_person() {
        let person = verified(GOOGLE_ISSUER, GOOGLE_ISSUER, 0).unwrap();
        assert_eq!(person.subject_key, Digest::of_parts(&[b"identity", GOOGLE_ISSUER.as_bytes(), b"1"]), "as stored");
        assert_eq!(verified(GOOGLE_ISSUER, "accounts.google.com", 0), Ok(person));
        for iss in ["id.example", "accounts.google.com"] {
            assert_eq!(verified("https://id.example", iss, 0), Err(TokenError::Issuer));
        }
    }

    #[test]
    fn a_token_of_entra_is_valid_for_ten_minutes_after_it_was_issued() {
        let at = |issuer, minutes: u64| verified(issuer, issuer, minutes * 60).map(drop);
        for entra in ["https://login.microsoftonline.com/a1/v2.0", "https://sts.windows.net/a1/"] {
            assert_eq!((at(entra, 15), at(entra, 16)), (Ok(()), Err(TokenError::Time)));
        }
        for other in [GOOGLE_ISSUER, "https://login.microsoftonline.com.example/a1"] {
            assert_eq!((at(other, 10), at(other, 11)), (Ok(()), Err(TokenError::Time)));
        }
    }
}
