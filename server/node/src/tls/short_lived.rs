//! A development certificate that browsers accept for WebTransport by its hash.
//!
//! Browsers do so only for a P-256 key and a life of at most 14 days. The short-lived certificate
//! has the key of the configured one, so clients with a pin notice no difference.

use std::sync::Arc;

use rustls::sign::CertifiedKey;
use rustls_pki_types::CertificateDer;
use sha2::{Digest as _, Sha256};
use x509_parser::oid_registry::OID_EC_P256;

use super::{DEVELOPMENT_NAME, Identity, Validity, development_params};

const DAY: u64 = 24 * 3_600;
/// The longest life that browsers accept.
const LIFE: u64 = 14 * DAY;

/// Returns the SHA-256 of a certificate, if browsers accept the certificate by its hash.
pub(super) fn hash(certificate: &CertificateDer<'_>) -> Option<[u8; 32]> {
    let Validity { from, until } = Validity::of(certificate)?;
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let curve = parsed.public_key().algorithm.parameters.as_ref()?.as_oid().ok()?;
    (curve == OID_EC_P256 && until.saturating_sub(from) <= LIFE).then(|| Sha256::digest(certificate).into())
}

#[derive(Debug)]
pub(super) struct ShortLived {
    pub(super) key: Arc<CertifiedKey>,
    made: u64,
}

impl ShortLived {
    /// Creates the certificate at `now`, in seconds of the Unix epoch. Returns `None` if `identity`
    /// is not a development certificate: clients may rely on its issuer.
    pub(super) fn new(identity: &Identity, now: u64) -> Option<Self> {
        let (_, parsed) = x509_parser::parse_x509_certificate(identity.chain().first()?).ok()?;
        parsed.issuer().iter_common_name().find(|name| name.as_str() == Ok(DEVELOPMENT_NAME))?;
        let mut params = development_params(None).ok()?;
        // A day earlier, for clients whose clocks are behind.
        let from = now.saturating_sub(DAY);
        let time = |seconds| rcgen::date_time_ymd(1970, 1, 1) + std::time::Duration::from_secs(seconds);
        (params.not_before, params.not_after) = (time(from), time(from + LIFE - DAY));
        let certificate = params.self_signed(&rcgen::KeyPair::try_from(&identity.private_key).ok()?).ok()?;
        let key = CertifiedKey::new(vec![certificate.der().clone()], identity.key.key.clone());
        Some(Self { key: Arc::new(key), made: now })
    }

    pub(super) fn needs_renewal(&self, now: u64) -> bool {
        !(self.made..self.made + LIFE / 2).contains(&now)
    }
}

#[cfg(test)]
mod tests {
    use rove_quic::spki_pin;

    use super::*;
    use crate::tls::make_development_certificate;

    const NOW: u64 = 20_000 * DAY;

    #[test]
    fn the_certificate_keeps_the_pin_and_is_renewed_before_it_expires() {
        let dir = tempfile::tempdir().unwrap();
        let cert = dir.path().join("cert.pem");
        let key = dir.path().join("key.pem");
        make_development_certificate(&cert, &key, None).unwrap();
        let identity = Identity::load(&cert, &key).unwrap();
        assert_eq!(hash(&identity.chain()[0]), None);
        let short = ShortLived::new(&identity, NOW).unwrap();
        let certificate = &short.key.cert[0];
        assert!(hash(certificate).is_some());
        assert_eq!(spki_pin(certificate).unwrap(), identity.pin);
        let Validity { from, until } = Validity::of(certificate).unwrap();
        assert!(from < NOW && !short.needs_renewal(NOW) && short.needs_renewal(until - DAY));
    }

    #[test]
    fn a_certificate_of_another_issuer_is_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let cert = dir.path().join("cert.pem");
        let key = dir.path().join("key.pem");
        let other = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        std::fs::write(&cert, other.cert.pem()).unwrap();
        std::fs::write(&key, other.signing_key.serialize_pem()).unwrap();
        assert!(ShortLived::new(&Identity::load(&cert, &key).unwrap(), NOW).is_none());
    }
}
