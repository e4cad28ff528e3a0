//! The section `[oidc]` of the configuration.

use std::path::PathBuf;

use rove_core::directory::Handle;
use serde::{Deserialize, Serialize};

/// The claim that every provider has for a person, and that it never gives to another one.
pub const SUB: &str = "sub";
const USERNAME: &str = "preferred_username";
/// Claims that several people share, or that the app chooses.
const IMPERSONAL_CLAIMS: [&str; 20] = [
    "acr",
    "aud",
    "auth_time",
    "azp",
    "exp",
    "family_name",
    "given_name",
    "groups",
    "hd",
    "iat",
    "iss",
    "jti",
    "locale",
    "name",
    "nbf",
    "nickname",
    "nonce",
    "roles",
    "sid",
    "tid",
];

/// The source of a new account's handle.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HandleSource {
    /// The request of the app, or the claim if the request has no handle.
    App,
    #[default]
    Claim,
}

/// The section `[oidc]` of the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OidcSection {
    pub issuer: String,
    pub client_ids: Vec<String>,
    pub sign_up: bool,
    #[serde(default = "default_subject_claim")]
    pub subject_claim: String,
    #[serde(default)]
    pub handle: HandleSource,
    #[serde(default = "default_handle_claim")]
    pub handle_claim: String,
    #[serde(default)]
    pub handle_domains: Vec<String>,
    pub backend: Option<String>,
    pub ca: Option<PathBuf>,
    pub web_client_id: Option<String>,
    pub web_secret_file: Option<PathBuf>,
    pub name: Option<String>,
}

fn default_subject_claim() -> String {
    SUB.to_owned()
}

fn default_handle_claim() -> String {
    USERNAME.to_owned()
}

/// A value that the node refuses.
pub struct WrongSetting<'a> {
    pub key: &'static str,
    pub value: &'a str,
    pub advice: String,
}

impl OidcSection {
    pub fn example() -> Self {
        Self {
            issuer: "https://id.example".to_owned(),
            client_ids: vec!["rove".to_owned()],
            sign_up: true,
            subject_claim: default_subject_claim(),
            handle: HandleSource::default(),
            handle_claim: default_handle_claim(),
            handle_domains: Vec::new(),
            backend: Some("backend".to_owned()),
            ca: Some("id-ca.pem".into()),
            web_client_id: Some("rove".to_owned()),
            web_secret_file: Some("id-secret".into()),
            name: Some("Example".to_owned()),
        }
    }

    pub fn check(&self) -> Result<(), WrongSetting<'_>> {
        let wrong = |key, value, advice: &str| Err(WrongSetting { key, value, advice: advice.to_owned() });
        if self.client_ids.is_empty() {
            return wrong("oidc.client_ids", "[]", "give the ids that your apps have at the provider");
        }
        if let Some(id) = self.web_client_id.as_deref().filter(|id| !self.client_ids.iter().any(|own| own == id)) {
            return wrong("oidc.web_client_id", id, "list this id in oidc.client_ids too");
        }
        for (key, claim) in [("oidc.subject_claim", &self.subject_claim), ("oidc.handle_claim", &self.handle_claim)] {
            if claim.is_empty() || claim.contains(char::is_whitespace) {
                return wrong(key, claim, "name one claim of the ID token");
            }
        }
        if IMPERSONAL_CLAIMS.contains(&self.subject_claim.as_str()) {
            let advice = "this claim does not identify one person; name one such as sub or oid";
            return wrong("oidc.subject_claim", &self.subject_claim, advice);
        }
        if let Some(backend) = &self.backend
            && self.backend_key().is_none()
        {
            return wrong("oidc.backend", backend, "give the handle of a backend, as in `admin bot key create`");
        }
        let is_domain = |text: &str| {
            text.split('.').all(|label| !label.is_empty() && label.chars().all(|c| c.is_alphanumeric() || c == '-'))
        };
        if let Some(domain) = self.handle_domains.iter().find(|domain| !is_domain(domain)) {
            return wrong(
                "oidc.handle_domains",
                domain,
                "list each domain in full and without @, such as corp.example",
            );
        }
        match rove_push::Endpoint::parse(&self.issuer) {
            Ok(_) => Ok(()),
            Err(error) => wrong("oidc.issuer", &self.issuer, &error.to_string()),
        }
    }

    /// Returns the key of the handle in `backend`.
    pub(super) fn backend_key(&self) -> Option<String> {
        Some(Handle::parse(rove_text::bare_handle(self.backend.as_deref()?)).ok()?.key().to_owned())
    }

    /// Returns the `scope` for a login: what the claims need, as far as the provider lists it.
    pub(super) fn scope(&self, supported: Option<&[String]>) -> String {
        let reads = |claim| self.subject_claim == claim || self.handle_claim == claim;
        let candidates = [("profile", true), ("email", reads("email")), ("phone", reads("phone_number"))];
        let is_supported = |scope: &str| supported.is_none_or(|all| all.iter().any(|one| one == scope));
        let scopes = candidates.into_iter().filter(|(scope, is_needed)| *is_needed && is_supported(scope));
        scopes.fold("openid".to_owned(), |all, (scope, _)| format!("{all} {scope}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn section(line: &str) -> OidcSection {
        toml::from_str(&format!("issuer = 'https://id.example'\nclient_ids = ['a']\nsign_up = true\n{line}")).unwrap()
    }

    #[test]
    fn a_claim_that_merges_people_and_an_impossible_domain_are_refused() {
        for (key, wrong, right) in [
            ("subject_claim", &["''", "'o id'", "'tid'", "'nonce'", "'name'"][..], "'https://corp.example/id'"),
            ("handle_claim", &["''"], "'upn'"),
            ("backend", &["''", "'two words'"], "'@Shop'"),
            ("handle_domains", &["['']", "['@a.example']", "['*.example']", "['a.example,b']"], "['Bü-ro.example']"),
        ] {
            let refused = |value| section(&format!("{key} = {value}")).check().err().map(|wrong| wrong.key);
            assert_eq!(refused(right), None);
            for value in wrong {
                assert_eq!(refused(value), Some(&*format!("oidc.{key}")), "{value}");
            }
        }
    }

    #[test]
    fn a_login_asks_for_the_scopes_that_it_needs_and_the_provider_has() {
        let apple = ["openid", "email", "name"].map(str::to_owned);
        assert_eq!(section("").scope(None), "openid profile");
        assert_eq!(section("").scope(Some(&apple)), "openid");
        assert_eq!(section("subject_claim = 'email'").scope(Some(&apple)), "openid email");
        assert_eq!(section("handle_claim = 'email'").scope(None), "openid profile email");
    }
}
