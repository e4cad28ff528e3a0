//! Derives the handle of a new account from the claims of its identity.

use rove_core::directory::Handle;

use super::{HandleSource, Identity, OidcSection};

/// The digits of the suffixes that are tried in turn. The last one is never taken by chance.
const SUFFIX_DIGITS: [usize; 3] = [4, 8, 16];
/// The bytes of a handle before its suffix. With the longest suffix, it stays within the limit.
const STEM_BYTES: usize = rove_protocol::limits::HANDLE - 1 - SUFFIX_DIGITS[2];

/// Returns the handle that the claim proposes. It may be empty or invalid.
///
/// An address keeps its domain unless that is known to be an own one: by `handle_domains`, or
/// without that list by Entra. The joint is `_at_`, because with a dot the guest `anna@maria.li`
/// would get the handle of the employee `anna.maria.li`.
pub fn proposal(identity: &Identity, config: &OidcSection) -> String {
    let Some((name, domain)) = identity.username.split_once('@') else { return identity.username.clone() };
    // Not Unicode's lower case, which turns the Kelvin sign into a `k`.
    let is_own = config.handle_domains.iter().any(|own| own.eq_ignore_ascii_case(domain));
    // A user who may choose any handle gains nothing by a proposal.
    let needs_no_list = identity.is_of_tenant || config.handle == HandleSource::App;
    if name.is_empty() || is_own || (needs_no_list && config.handle_domains.is_empty()) {
        name.to_owned()
    } else {
        format!("{name}_at_{domain}")
    }
}

/// Returns the handles for an identity that may not choose one, with the best one first.
///
/// Only the claim itself has no suffix. A counter would not do, since `anna-2` may be the claim of
/// somebody who signs up later.
pub fn candidates(identity: &Identity, config: &OidcSection) -> Vec<Handle> {
    let proposal = proposal(identity, config);
    let stem = [&proposal, &identity.name].into_iter().find_map(|text| stem(text));
    let stem = stem.as_deref().unwrap_or("user");
    let number = identity.subject_key.0.iter().fold(0, |number: u64, byte| (number << 8) | u64::from(*byte));
    let digits = format!("{number:016x}");
    let suffixed = SUFFIX_DIGITS.map(|count| format!("{stem}-{}", &digits[..count]));
    std::iter::once(proposal).chain(suffixed).filter_map(|text| Handle::parse(&text).ok()).collect()
}

/// Turns a text such as "Anna Berg" into the beginning of a handle.
fn stem(text: &str) -> Option<String> {
    let words: Vec<_> =
        text.split_whitespace().filter_map(|word| Handle::parse(rove_text::cut(word, STEM_BYTES)).ok()).collect();
    let joined = words.iter().map(Handle::as_str).collect::<Vec<_>>().join(".");
    (!joined.is_empty()).then(|| rove_text::cut(&joined, STEM_BYTES).to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the first two candidates, with `#` for the suffix.
    fn handles(domains: &[&str], username: &str, name: &str) -> Vec<String> {
        let handle_domains = domains.iter().map(ToString::to_string).collect();
        let config = OidcSection { handle_domains, ..OidcSection::example() };
        let claims = json!({ "preferred_username": username, "name": name });
        let all = candidates(&Identity::of("1".to_owned(), claims.as_object().unwrap(), &config), &config);
        let digits = all.last().unwrap().as_str().rsplit_once('-').unwrap().1;
        assert_eq!(digits.len(), 16);
        let shown = |handle: &Handle| handle.as_str().replace(&digits[..8], "##").replace(&digits[..4], "#");
        all.iter().take(2).map(shown).collect()
    }

    #[test]
    fn only_an_own_domain_is_cut_off() {
        for (username, handle) in [
            ("Alice@CORP.example", "alice"),
            ("alice", "alice"),
            ("alice@partner.example", "alice_at_partner.example"),
            ("alice@evilcorp.example", "alice_at_evilcorp.example"),
            ("alice@guests.corp.example", "alice_at_guests.corp.example"),
            ("alice@corp.example.partner.example", "alice_at_corp.example.partner.example"),
            ("alice@corp.example@partner.example", "user-#"),
            ("alice@partner.example@corp.example", "user-#"),
        ] {
            assert_eq!(handles(&["other.example", "corp.example"], username, "")[0], handle);
        }
        assert_eq!(handles(&[], "alice@partner.example", "")[0], "alice_at_partner.example");
    }

    #[test]
    fn only_a_member_of_an_entra_tenant_loses_the_domain_without_a_list() {
        let config = OidcSection::example();
        for (mut claims, handle) in [
            (json!({ "tid": "72f9", "idp": "https://sts.windows.net/9188/" }), "alice_at_a.example"),
            (json!({ "tid": "72f9", "idp": "live.com" }), "alice_at_a.example"),
            (json!({ "tid": "72f9", "idp": "https://sts.windows.net/72f9/" }), "alice"),
            (json!({ "tid": "72f9" }), "alice"),
            // Okta names itself.
            (json!({ "idp": "00o1" }), "alice_at_a.example"),
        ] {
            claims["preferred_username"] = "alice@a.example".into();
            assert_eq!(proposal(&Identity::of("1".to_owned(), claims.as_object().unwrap(), &config), &config), handle);
        }
    }

    #[test]
    fn every_identity_has_a_handle_and_only_the_claim_has_no_suffix() {
        let long = "x".repeat(70);
        for (username, name, stem) in [
            ("", "Alice", "alice"),
            ("", "Анна  Берг 🎉", "анна.берг"),
            ("Anna Berg", "Other", "anna.berg"),
            ("everyone", "", "user"),
            ("@corp.example", "\u{202e}", "user"),
            (&long, "", &long[..STEM_BYTES]),
        ] {
            assert_eq!(handles(&[], username, name), [format!("{stem}-#"), format!("{stem}-##")]);
        }
    }
}
