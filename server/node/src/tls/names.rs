//! The names in the certificate for clients. Pinned clients ignore them, but browsers check them.

use std::net::IpAddr;
use std::path::Path;

use rustls::server::ParsedCertificate;
use rustls_pki_types::ServerName;
use x509_parser::extensions::GeneralName;

use super::{DEVELOPMENT_NAME, Identity, TlsError};
use crate::storage::private::write_atomically;

impl Identity {
    /// Returns those of `hosts` for which the certificate is not valid.
    pub fn lacks<'a>(&self, hosts: &'a [String]) -> Vec<&'a str> {
        let own = self.chain().first().and_then(|own| ParsedCertificate::try_from(own).ok());
        let has = |host: &str| {
            // A wildcard is present if the certificate is valid for any name below it.
            let name = ServerName::try_from(host.replace('*', "any-name")).ok();
            own.as_ref().zip(name).is_some_and(|(own, name)| rustls::client::verify_server_name(own, &name).is_ok())
        };
        hosts.iter().map(String::as_str).filter(|host| !has(host)).collect()
    }

    /// Returns the names of the certificate, if this program has made it.
    fn self_signed_names(&self) -> Option<Vec<String>> {
        let (_, parsed) = x509_parser::parse_x509_certificate(self.chain().first()?).ok()?;
        parsed.issuer().iter_common_name().find(|name| name.as_str() == Ok(DEVELOPMENT_NAME))?;
        Some(self.all_names())
    }

    /// Returns whether no CA has issued the certificate, so that nobody trusts it without a pin.
    pub fn is_self_signed(&self) -> bool {
        let parsed = self.chain().first().and_then(|own| x509_parser::parse_x509_certificate(own).ok());
        parsed.is_some_and(|(_, own)| own.issuer() == own.subject())
    }

    /// Returns the DNS names and IP addresses of the certificate.
    pub(super) fn all_names(&self) -> Vec<String> {
        let parsed = self.chain().first().and_then(|own| x509_parser::parse_x509_certificate(own).ok());
        let text = |name: &GeneralName<'_>| match *name {
            GeneralName::DNSName(name) => Some(name.to_owned()),
            GeneralName::IPAddress(bytes) => {
                let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
                Some(v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()?.to_string())
            }
            _ => None,
        };
        let names = parsed.as_ref().and_then(|(_, own)| own.subject_alternative_name().ok()?);
        names.iter().flat_map(|names| &names.value.general_names).filter_map(text).collect()
    }
}

/// Returns a certificate in PEM.
pub(super) fn self_signed(names: Vec<String>, key: &rcgen::KeyPair) -> Result<String, rcgen::Error> {
    let mut params = rcgen::CertificateParams::new(names)?;
    params.distinguished_name.push(rcgen::DnType::CommonName, DEVELOPMENT_NAME);
    // The default follows from the key. Firefox rejects two certificates with one issuer and one
    // serial number.
    params.serial_number = Some(rand::random::<u64>().max(1).into());
    Ok(params.self_signed(key)?.pem())
}

/// Loads a certificate. If this program has made it, and it lacks some of `hosts`, replaces it by
/// one with these names too. The key stays, and so does the pin.
pub fn with_names(cert: &Path, key: &Path, hosts: &[String]) -> Result<Identity, TlsError> {
    let identity = Identity::load(cert, key)?;
    let lacking = identity.lacks(hosts);
    if lacking.is_empty() {
        return Ok(identity);
    }
    let Some(mut names) = identity.self_signed_names() else { return Ok(identity) };
    names.extend(lacking.into_iter().map(str::to_owned));
    let signed = rcgen::KeyPair::try_from(&identity.private_key).and_then(|key| self_signed(names, &key));
    let signed = signed.map_err(|error| TlsError::Make(error.to_string()))?;
    let written = write_atomically(cert, signed.as_bytes());
    written.map_err(|error| TlsError::Make(format!("{}: {error}", cert.display())))?;
    Identity::load(cert, key)
}
