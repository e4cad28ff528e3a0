//! Reads from the claims of a valid ID token who a person is.
//!
//! The directory knows a person by `sub`, and also by `oidc.subject_claim`. Each login records the
//! key that the directory lacks, so the operator can change that setting in both directions.

use rove_core::directory::Digest;
use serde_json::{Map, Value};

use super::settings::{OidcSection, SUB};

/// A person for whom the provider vouches.
#[derive(Debug, PartialEq, Eq)]
pub struct Identity {
    pub subject: String,
    /// The key of `sub` in the directory.
    pub(crate) subject_key: Digest,
    /// The key of `oidc.subject_claim`, if the token has a usable value.
    pub claim_key: Option<Digest>,
    /// The value of `oidc.handle_claim`. May be empty.
    pub(super) username: String,
    /// Entra has authenticated the person at the tenant of the token, so the person is no guest.
    pub(super) is_of_tenant: bool,
    pub name: String,
    /// The value that the app has sent to the provider with this login.
    pub(super) nonce: Option<String>,
}

/// Returns the key of a claim's value. It has the issuer of the configuration, because Google
/// writes `iss` in two ways.
pub(super) fn key_of(config: &OidcSection, claim: &str, value: &str) -> Digest {
    if claim == SUB {
        Digest::of_parts(&[b"identity", config.issuer.as_bytes(), value.as_bytes()])
    } else {
        Digest::of_parts(&[b"identity claim", config.issuer.as_bytes(), claim.as_bytes(), value.as_bytes()])
    }
}

/// Returns the claim that says whether the provider has verified `claim`.
fn verification_of(claim: &str) -> Option<String> {
    matches!(claim, "email" | "phone_number").then(|| format!("{claim}_verified"))
}

impl Identity {
    pub(super) fn of(subject: String, claims: &Map<String, Value>, config: &OidcSection) -> Self {
        let text = |claim: &str| match claims.get(claim)? {
            Value::String(text) if !text.trim().is_empty() => Some(text.clone()),
            Value::Number(number) if !number.is_f64() => Some(number.to_string()),
            _ => None,
        };
        // Apple and Cognito write the flag as a string.
        let is_verified = |claim: &str, without_flag: bool| {
            verification_of(claim)
                .is_none_or(|flag| claims.get(&flag).map_or(without_flag, |it| *it == true || *it == "true"))
        };
        let identifier = if is_verified(&config.subject_claim, false) { text(&config.subject_claim) } else { None };
        // Many providers send no flag, and a handle opens no account.
        let username = if is_verified(&config.handle_claim, true) { text(&config.handle_claim) } else { None };
        Self {
            subject_key: key_of(config, SUB, &subject),
            claim_key: identifier.map(|value| key_of(config, &config.subject_claim, &value)),
            subject,
            username: username.unwrap_or_default(),
            is_of_tenant: text("tid").is_some_and(|tenant| text("idp").is_none_or(|origin| origin.contains(&tenant))),
            name: text("name").unwrap_or_default(),
            nonce: text("nonce"),
        }
    }

    /// Returns the keys in the order of the look-up. `sub` comes first: a person who has got two
    /// accounts through two apps keeps both, and a changed claim leads to no other account.
    pub fn keys(&self) -> Vec<Digest> {
        let other = self.claim_key.filter(|key| *key != self.subject_key);
        std::iter::once(self.subject_key).chain(other).collect()
    }
}

/// Explains why a token without [`Identity::claim_key`] gets no account.
pub fn missing_claim(config: &OidcSection) -> String {
    let claim = &config.subject_claim;
    let condition = verification_of(claim).map(|flag| format!(" with `{flag}` = true")).unwrap_or_default();
    format!("the ID token has no claim `{claim}`{condition}, which oidc.subject_claim of the server names")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn identity(claim: &str, claims: &Value) -> Identity {
        let config =
            OidcSection { subject_claim: claim.to_owned(), handle_claim: claim.to_owned(), ..OidcSection::example() };
        Identity::of("7".to_owned(), claims.as_object().unwrap(), &config)
    }

    #[test]
    fn equal_values_of_two_claims_or_of_two_tenants_are_two_people() {
        let claims = json!({ "sub": "7", "oid": "7", "uid": 7 });
        let [sub, oid, uid] = ["sub", "oid", "uid"].map(|claim| identity(claim, &claims).claim_key.unwrap());
        assert!(sub != oid && sub != uid && oid != uid);
        assert_eq!(identity("sub", &claims).keys(), [sub]);
        assert_eq!(identity("oid", &claims).keys(), [sub, oid]);
        assert_eq!(identity("uid", &json!({ "uid": "7" })).claim_key, Some(uid));
        let other = OidcSection { issuer: "https://id.example/other".to_owned(), ..OidcSection::example() };
        assert_ne!(key_of(&other, "oid", "7"), oid);
    }

    #[test]
    fn an_empty_or_unverified_claim_identifies_nobody() {
        for value in [json!(null), json!(""), json!(" "), json!(true), json!(1.5), json!(["a"]), json!({})] {
            assert_eq!(identity("oid", &json!({ "oid": value })).claim_key, None, "{value}");
        }
        for (claims, identifies, names) in [
            (json!({ "email": "a@b", "email_verified": true }), true, true),
            (json!({ "email": "a@b", "email_verified": "true" }), true, true),
            (json!({ "email": "a@b" }), false, true),
            (json!({ "email": "a@b", "email_verified": false }), false, false),
            (json!({ "email": "a@b", "email_verified": "false" }), false, false),
        ] {
            let found = identity("email", &claims);
            assert_eq!((found.claim_key.is_some(), !found.username.is_empty()), (identifies, names), "{claims}");
        }
    }
}
