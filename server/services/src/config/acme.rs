//! The table `[acme]`.

use std::collections::BTreeSet;
use std::net::{Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use rustls_pki_types::{CertificateDer, DnsName};
use serde::{Deserialize, Serialize};

use super::{ConfigError, wrong};

const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
/// Limit of `names`: Let's Encrypt allows 100 in a certificate.
const NAMES: usize = 100;

/// The certificate for clients from an ACME authority.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcmeSection {
    pub email: String,
    #[serde(default = "lets_encrypt")]
    pub directory: String,
    #[serde(default)]
    pub ca_file: Option<PathBuf>,
    #[serde(default = "port_80")]
    pub listen: SocketAddr,
    #[serde(default)]
    pub names: Vec<String>,
}

fn lets_encrypt() -> String {
    LETS_ENCRYPT.to_owned()
}

fn port_80() -> SocketAddr {
    (Ipv6Addr::UNSPECIFIED, 80).into()
}

/// Returns a host as certificates have it. `None` if an authority cannot check it with HTTP-01.
pub fn certifiable(host: &str) -> Option<String> {
    let name = host.trim().trim_end_matches('.').to_ascii_lowercase();
    // `DnsName` rejects IP addresses and wildcards.
    (DnsName::try_from(name.as_str()).is_ok() && name != "localhost").then_some(name)
}

impl AcmeSection {
    /// Returns a section with the defaults.
    pub fn new(email: &str) -> Self {
        Self { email: email.to_owned(), directory: lets_encrypt(), ca_file: None, listen: port_80(), names: Vec::new() }
    }

    /// A section with a value for every key.
    pub(super) fn example() -> Self {
        Self { ca_file: Some("acme-ca.pem".into()), ..Self::new("admin@chat.example") }
    }

    pub(super) fn resolve(&mut self, dir: &Path) {
        self.ca_file = self.ca_file.take().map(|file| dir.join(file));
    }

    pub fn check(&self) -> Result<(), ConfigError> {
        let is_plain = |c: char| c.is_ascii_graphic() && !",:<>?@".contains(c);
        let is_email = |(user, host): (&str, &str)| {
            !user.is_empty() && user.chars().all(is_plain) && DnsName::try_from(host).is_ok()
        };
        if !self.email.split_once('@').is_some_and(is_email) {
            return Err(wrong("acme.email", &self.email, "give one address, such as admin@chat.example"));
        }
        if !self.directory.parse::<http::Uri>().is_ok_and(|uri| uri.scheme_str() == Some("https")) {
            return Err(wrong("acme.directory", &self.directory, format!("give an https URL, such as {LETS_ENCRYPT}")));
        }
        if let Some(name) = self.names.iter().find(|name| certifiable(name).is_none()) {
            let advice = "give DNS names in ASCII, without a port; wildcards and IP addresses are not supported";
            return Err(wrong("acme.names", name, advice));
        }
        if self.names.len() > NAMES {
            return Err(wrong("acme.names", &format!("{} names", self.names.len()), format!("give at most {NAMES}")));
        }
        Ok(())
    }

    /// Reads the certificates in `ca_file`, if it is set.
    pub fn roots(&self) -> Result<Option<Vec<CertificateDer<'static>>>, ConfigError> {
        let Some(file) = &self.ca_file else { return Ok(None) };
        let bad = |what: &dyn std::fmt::Display| {
            wrong("acme.ca_file", &file.display(), format!("{what}; give the authority's root certificate in PEM"))
        };
        rove_input::pem::certificates(file).map(Some).map_err(|error| bad(&error))
    }

    /// Returns the names of a node whose address for clients is `advertise`.
    pub(crate) fn names_with(&self, advertise: &str) -> BTreeSet<String> {
        let host = advertise.rsplit_once(':').map(|(host, _)| host);
        self.names.iter().map(String::as_str).chain(host).filter_map(certifiable).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::load;
    use super::*;

    #[test]
    fn names_are_normalized_and_addresses_left_out() {
        let section = AcmeSection { names: vec!["Chat.Example.".to_owned()], ..AcmeSection::example() };
        assert_eq!(Vec::from_iter(section.names_with("ONE.example:7683")), ["chat.example", "one.example"]);
        for advertise in ["", "10.0.0.1:7683", "[::1]:7683", "localhost:7683", "chat.example:443"] {
            assert_eq!(Vec::from_iter(section.names_with(advertise)), ["chat.example"], "{advertise}");
        }
    }

    #[test]
    fn every_error_names_its_key() {
        assert_eq!(load("[acme]\nemail = 'a+b@c.example'").unwrap().acme, Some(AcmeSection::new("a+b@c.example")));
        for (keys, key) in [
            ("", "email"),
            ("email = 'admin'", "acme.email"),
            ("email = 'a@b.example, c@d.example'", "acme.email"),
            ("email = 'a@b.example'\ndirectory = 'http://ca.example'", "acme.directory"),
            ("email = 'a@b.example'\nnames = ['*.b.example']", "acme.names"),
            ("email = 'a@b.example'\nnames = ['b.example:443']", "acme.names"),
            ("email = 'a@b.example'\nca_file = 'none.pem'", "acme.ca_file"),
            ("email = 'a@b.example'\nca_file = 'rove.toml'", "contains no certificate"),
        ] {
            let message = load(&format!("[acme]\n{keys}")).unwrap_err().to_string();
            assert!(message.contains(key), "{keys}: {message}");
        }
    }
}
