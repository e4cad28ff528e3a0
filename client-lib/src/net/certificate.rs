//! Names a certificate that the client does not trust: its subject, its issuer, and the reason.
//!
//! A pin is checked within the handshake, and quinn passes on only the text of an error. So the
//! verifier writes these three into that text, and [`refusal`] reads them back.

use std::sync::Arc;

use rove_client_core::error::Outage;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::{self, CertificateError, DigitallySignedStruct, SignatureScheme};

use super::keys::PinnedKeys;
use crate::Error;

/// Precedes each of the three parts in the text of an error.
const SEPARATOR: char = '\t';
/// The most characters of a name, as RFC 5280 allows for a common name.
const MAX_NAME: usize = 64;
/// The most characters of a verifier's own reason: a few lines.
const MAX_REASON: usize = 300;
/// The object identifiers of the common name and of the organisation.
const NAMES: [[u8; 3]; 2] = [[0x55, 4, 3], [0x55, 4, 10]];
/// The tag of a certificate's version, which the first version of X.509 omits.
const VERSION: u8 = 0xa0;

/// The verifier of [`rove_quic`], with more telling errors. It decides nothing itself.
#[derive(Debug)]
pub(super) struct PinVerifier {
    keys: Arc<PinnedKeys>,
    /// Checks signatures, which do not depend on the pins.
    signatures: Arc<dyn ServerCertVerifier>,
}

impl PinVerifier {
    pub(super) fn new(keys: Arc<PinnedKeys>) -> Result<Self, Error> {
        let signatures =
            rove_quic::tls::verifier(&keys.trust()).map_err(|error| Error::Tls(Outage::tls_setup(error)))?;
        Ok(Self { keys, signatures })
    }
}

/// Returns the outage for a host at `at` whose `certificate` has failed its check.
pub(super) fn outage(at: &str, certificate: &[u8], error: &rustls::Error) -> Outage {
    let (subject, issuer) = names(certificate).unwrap_or_default();
    Outage::certificate(at, &reason(error), Some((&quoted(subject), &quoted(issuer))))
}

/// Returns the outage at `at` if `error` is the text of an error of a [`PinVerifier`].
pub(super) fn refusal(at: &str, error: &str) -> Option<Outage> {
    let mut parts = error.splitn(4, SEPARATOR).skip(1);
    let names = (parts.next()?, parts.next()?);
    Some(Outage::certificate(at, parts.next()?, Some(names)))
}

/// Explains why a certificate is not trusted, and what the user can do.
fn reason(error: &rustls::Error) -> String {
    let why = match error {
        rustls::Error::InvalidCertificate(why) => why,
        // The text may quote the certificate, which a stranger has written.
        rustls::Error::General(text) => return text.chars().filter(|c| !c.is_control()).take(MAX_REASON).collect(),
        _ => return error.to_string(),
    };
    let text = match why {
        CertificateError::ApplicationVerificationFailure => {
            "its key does not match the pin in the address; if the server has a new key, copy the \
             address that `rove-server` prints when it starts"
        }
        CertificateError::UnknownIssuer => {
            "this system does not know the issuer; if the server made its own certificate, use its \
             whole address, which ends with ?pin=…"
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "it has expired, or the clock of this device is wrong"
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "it is not valid yet, or the clock of this device is wrong"
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            "it is not valid for the server's name"
        }
        _ => return error.to_string(),
    };
    text.to_owned()
}

/// Returns the contents of consecutive DER elements, up to the first malformed one. A parser of
/// X.509 would be too large for phones, and the result is only shown.
fn elements(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = match bytes {
            [_, length @ 0..=0x7f, rest @ ..] | [_, 0x81, length, rest @ ..] => (u16::from(*length), rest),
            [_, 0x82, high, low, rest @ ..] => (u16::from_be_bytes([*high, *low]), rest),
            _ => return None,
        };
        let (contents, rest) = rest.split_at_checked(length.into())?;
        bytes = rest;
        Some(contents)
    })
}

/// Returns the encoded subject and issuer (RFC 5280, section 4.1).
fn names(certificate: &[u8]) -> Option<(&[u8], &[u8])> {
    let signed = elements(elements(certificate).next()?).next()?;
    let mut fields = elements(signed).skip(usize::from(signed.first() == Some(&VERSION)));
    let issuer = fields.nth(2)?;
    Some((fields.nth(1)?, issuer))
}

/// Returns the common name or else the organisation, in quotes: a stranger has chosen it.
fn quoted(name: &[u8]) -> String {
    let value = NAMES.iter().find_map(|id| {
        let mut attributes = elements(name).flat_map(elements).map(elements);
        attributes.find_map(|mut attribute| if attribute.next()? == id { attribute.next() } else { None })
    });
    let text = String::from_utf8_lossy(value.unwrap_or_default());
    format!("\"{}\"", text.chars().filter(|c| !c.is_control() && *c != '"').take(MAX_NAME).collect::<String>())
}

impl ServerCertVerifier for PinVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let pinned =
            rove_quic::tls::verifier(&self.keys.trust()).map_err(|error| rustls::Error::General(error.to_string()))?;
        pinned.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now).map_err(|error| {
            let (subject, issuer) = names(end_entity).unwrap_or_default();
            let subject = quoted(subject);
            let issuer = quoted(issuer);
            let why = reason(&error);
            rustls::Error::General(format!("{SEPARATOR}{subject}{SEPARATOR}{issuer}{SEPARATOR}{why}"))
        })
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.signatures.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.signatures.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.signatures.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DistinguishedName, DnType, Issuer, KeyPair};

    use super::*;

    #[test]
    fn a_refused_certificate_is_named_also_if_it_is_damaged() {
        let named = |kind, name: &str| {
            let mut params = CertificateParams::default();
            params.distinguished_name = DistinguishedName::new();
            params.distinguished_name.push(DnType::CountryName, "CH");
            params.distinguished_name.push(kind, name);
            params
        };
        let issuer = Issuer::new(named(DnType::OrganizationName, "Hotel"), KeyPair::generate().unwrap());
        let lobby =
            named(DnType::CommonName, "lo\t\"bby\u{1b}").signed_by(&KeyPair::generate().unwrap(), &issuer).unwrap();
        let super::super::keys::ServerKeys::Pinned(keys) = (&crate::Trust::Pins(vec![[0; 32]])).into() else {
            unreachable!("the keys are pinned")
        };
        let verifier = PinVerifier::new(keys).unwrap();
        let told = |der: &[u8]| {
            let name = "a".try_into().unwrap();
            let now = UnixTime::since_unix_epoch(std::time::Duration::ZERO);
            let error = verifier.verify_server_cert(&der.into(), &[], &name, &[], now).unwrap_err();
            refusal("a:1", &error.to_string()).unwrap().to_string()
        };
        let text = told(lobby.der());
        assert!(text.contains(r#"to "lobby" by "Hotel""#) && text.contains("does not match the pin"), "{text}");
        for index in 0..lobby.der().len() {
            let mut damaged = lobby.der().to_vec();
            damaged[index] = 0x82;
            assert!(told(&damaged).contains("a:1"));
        }
    }
}
