//! Requests for a certificate with an existing key (PKCS#10).

use rcgen::{CertificateParams, DistinguishedName, PublicKeyData, SignatureAlgorithm, SigningKey};
use rustls::SignatureScheme;
use rustls::sign::Signer;

use super::{Identity, TlsError};

/// A key that signs with rustls. rcgen reads only PKCS#8, and `tls_key` may have other forms.
struct Key {
    public: Vec<u8>,
    algorithm: &'static SignatureAlgorithm,
    signer: Box<dyn Signer>,
}

impl PublicKeyData for Key {
    fn der_bytes(&self) -> &[u8] {
        &self.public
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        self.algorithm
    }
}

impl SigningKey for Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        self.signer.sign(message).map_err(|_| rcgen::Error::RemoteKeyError)
    }
}

impl Identity {
    /// Returns a request, in DER, for a certificate with this key and these names.
    pub fn signing_request(&self, names: Vec<String>) -> Result<Vec<u8>, TlsError> {
        let failed = |error: rcgen::Error| TlsError::Request(error.to_string());
        let key = self.as_key().ok_or_else(|| TlsError::Request("use a key of P-256, P-384 or RSA".to_owned()))?;
        let mut params = CertificateParams::new(names).map_err(failed)?;
        params.distinguished_name = DistinguishedName::new();
        Ok(params.serialize_request(&key).map_err(failed)?.der().to_vec())
    }

    fn as_key(&self) -> Option<Key> {
        let (_, parsed) = x509_parser::parse_x509_certificate(self.chain().first()?).ok()?;
        let algorithms = [
            (SignatureScheme::ECDSA_NISTP256_SHA256, &rcgen::PKCS_ECDSA_P256_SHA256),
            (SignatureScheme::ECDSA_NISTP384_SHA384, &rcgen::PKCS_ECDSA_P384_SHA384),
            (SignatureScheme::RSA_PKCS1_SHA256, &rcgen::PKCS_RSA_SHA256),
        ];
        algorithms.into_iter().find_map(|(scheme, algorithm)| {
            let signer = self.key.key.choose_scheme(&[scheme])?;
            Some(Key { public: parsed.public_key().subject_public_key.data.to_vec(), algorithm, signer })
        })
    }
}
