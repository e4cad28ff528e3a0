//! Judges the OpenID provider, and the settings that decide who a person is.

use rove_server_services::oidc::{
    ALGORITHM_NAMES, CodeError, GOOGLE_ISSUER, HandleSource, OidcSection, ProviderReport, SUB,
};

use super::Findings;
use crate::doctor::Level;
use crate::doctor::facts::Facts;

/// Claims that users can change at many providers, or that pass to another person.
const CHANGEABLE_CLAIMS: [&str; 5] = ["email", "phone_number", "preferred_username", "unique_name", "upn"];

pub(super) fn check(facts: &Facts, found: &mut Findings) {
    let Some(config) = &facts.config.oidc else { return };
    match &facts.provider {
        Some(Ok(report)) => provider(config, report, found),
        Some(Err(why)) => found.fault(
            format!("the OpenID provider cannot be reached: {why}"),
            "check that the provider runs, and oidc.issuer and oidc.ca",
        ),
        None => found.add(Level::Skipped, "the settings of [oidc] or [proxy] have a fault", None),
    }
    claims(config, found);
}

fn provider(config: &OidcSection, report: &ProviderReport, found: &mut Findings) {
    if let Some(issuer) = &report.other_issuer {
        found.fault(
            format!("the provider names the issuer {issuer}, so its tokens are refused"),
            "write exactly this in oidc.issuer; of a provider with tenants, name your own tenant",
        );
    }
    if !report.has_public_key {
        found.fault(
            "the provider publishes no public key that Rove can use",
            format!("give the provider a signing key for {ALGORITHM_NAMES}"),
        );
    }
    match &report.web_client {
        Some(error @ CodeError::Client(_)) => {
            found.fault(error.to_string(), "correct oidc.web_client_id or oidc.web_secret_file, and restart the node");
        }
        Some(CodeError::NoAnswer(why)) => {
            found.fault(format!("the token endpoint fails: {why}"), "check that this machine may reach it");
        }
        Some(error @ (CodeError::Endpoint(_) | CodeError::Failing(_))) => {
            found.fault(error.to_string(), "check the provider and its log");
        }
        // The provider may object to the invented code or redirect URI in any words.
        Some(CodeError::Other(why)) => {
            found.add(Level::Skipped, format!("the client secret is unchecked; the provider says: {why}"), None);
        }
        _ => {}
    }
    found.otherwise_ok("the provider answers, and has a public key");
    if report.is_pairwise && config.client_ids.len() > 1 && config.subject_claim == SUB {
        found.advice(
            "the provider has only pairwise subjects, so one person gets another account with each client id",
            "set oidc.subject_claim to a claim that stays the same, such as oid at Entra",
        );
    }
}

fn claims(config: &OidcSection, found: &mut Findings) {
    if CHANGEABLE_CLAIMS.contains(&config.subject_claim.as_str()) {
        found.advice(
            format!("a person who gets another's `{}` at the provider also gets the account", config.subject_claim),
            "set oidc.subject_claim to a claim that never changes and is never reused",
        );
    }
    if config.sign_up && config.handle == HandleSource::App {
        found.advice("a user can choose the handle of a colleague who has not logged in yet", "remove oidc.handle");
    }
    if config.sign_up && config.issuer == GOOGLE_ISSUER {
        found.advice(
            "all organisations share Google's issuer, so anybody may be able to sign up",
            "make the app internal at Google, or set oidc.sign_up = false",
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(lines: &str, is_pairwise: bool) -> Vec<Level> {
        let mut table = toml::Table::try_from(OidcSection::example()).unwrap();
        table.extend(lines.parse::<toml::Table>().unwrap());
        let config = table.try_into().unwrap();
        let report = ProviderReport { other_issuer: None, has_public_key: true, is_pairwise, web_client: None };
        let mut found = Findings { check: "sign_on", all: Vec::new() };
        provider(&config, &report, &mut found);
        claims(&config, &mut found);
        found.all.into_iter().map(|finding| finding.level).filter(|level| *level != Level::Ok).collect()
    }

    #[test]
    fn settings_that_split_or_merge_people_get_advice() {
        for (lines, is_pairwise, is_risky) in [
            ("", true, false),
            ("client_ids = ['a', 'b']", false, false),
            ("client_ids = ['a', 'b']", true, true),
            ("client_ids = ['a', 'b']\nsubject_claim = 'oid'", true, false),
            ("subject_claim = 'email'", false, true),
            ("handle = 'app'", false, true),
            ("issuer = 'https://accounts.google.com'", false, true),
            ("issuer = 'https://accounts.google.com'\nsign_up = false", false, false),
        ] {
            assert_eq!(findings(lines, is_pairwise), Vec::from_iter(is_risky.then_some(Level::Advice)), "{lines}");
        }
    }
}
