//! Moves the files of a node to another authority, in three steps.
//!
//! Each step can be repeated, and the node can start after a crash in any of them. A step that
//! finds its result in the files writes nothing, so an operator can provide read-only ones.

use std::path::Path;
use std::time::SystemTime;

use rcgen::KeyPair;
use rove_core::directory::Digest;
use rove_input::pem;
use rustls_pki_types::CertificateDer;

use super::renewal::wrong;
use super::{Signer, TrustError, pki, trust};
use crate::storage::private::write_atomically;

/// An authority with its private key.
pub struct NewAuthority {
    certificate: CertificateDer<'static>,
    /// In PEM.
    key: String,
}

impl NewAuthority {
    pub fn generate(cluster: &str) -> Result<Self, rcgen::Error> {
        let key = pki::new_key()?;
        let certificate = pki::authority(cluster, SystemTime::now())?.self_signed(&key)?;
        Ok(Self { certificate: certificate.der().clone(), key: key.serialize_pem() })
    }

    /// Reads the key and the certificate of an authority for `cluster`.
    pub fn from_pem(text: &str, cluster: &str) -> Result<Self, String> {
        let advice = || format!("give ca.key and ca.pem of `rove-server pki ca --cluster {cluster}` as one text");
        let key = pem::private_key_in(text.as_bytes()).ok().and_then(|key| KeyPair::try_from(&key).ok());
        let key = key.ok_or_else(advice)?;
        let is_of_key = |certificate: &CertificateDer<'_>| {
            x509_parser::parse_x509_certificate(certificate).is_ok_and(|(_, parsed)| {
                let name = parsed.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
                name == Some(&pki::authority_name(cluster))
                    && *parsed.public_key().subject_public_key.data == *key.public_key_raw()
            })
        };
        let certificate = pem::certificates_in(text.as_bytes()).unwrap_or_default().into_iter().find(is_of_key);
        Ok(Self { certificate: certificate.ok_or_else(advice)?, key: key.serialize_pem() })
    }

    pub fn to_pem(&self) -> String {
        format!("{}{}", self.key, pem::encode("CERTIFICATE", &self.certificate))
    }

    pub fn digest(&self) -> Digest {
        Digest::of(&self.certificate)
    }
}

impl Signer {
    fn authorities(&self) -> Result<Vec<CertificateDer<'static>>, TrustError> {
        pem::certificates(&self.files.ca).map_err(wrong("cluster.ca", &self.files.ca))
    }

    fn write_authorities(&self, all: &[CertificateDer<'static>], advice: &str) -> Result<(), TrustError> {
        // `pki node` reads the file beside the key.
        let beside_key = self.ca_key.with_file_name(pki::CA_CERTIFICATE);
        let paths = [Some(beside_key.as_path()).filter(|path| path.exists()), Some(&self.files.ca)];
        let text = pki::in_pem(all);
        paths.into_iter().flatten().try_for_each(|path| write("cluster.ca", path, &text, advice))
    }

    pub fn trusts(&self, authority: Digest) -> bool {
        self.authorities().unwrap_or_default().iter().any(|certificate| Digest::of(certificate) == authority)
    }

    /// Trusts `new` beside the present authorities.
    pub fn trust_also(&self, new: &NewAuthority) -> Result<(), TrustError> {
        let mut all = self.authorities()?;
        if all.contains(&new.certificate) {
            return Ok(());
        }
        all.push(new.certificate.clone());
        self.write_authorities(&all, "append the new ca.pem to it")
    }

    /// Signs this node's certificate with `new`, now and in future.
    pub fn sign_with(&self, new: &NewAuthority) -> Result<(), TrustError> {
        if !self.authority().is_ok_and(|present| present.certificate == new.certificate) {
            write("cluster.ca_key", &self.ca_key, &new.key, "put the new ca.key there")?;
        }
        let own = pem::certificates(&self.files.certificate).unwrap_or_default();
        if trust::is_signed_by(&own, std::slice::from_ref(&new.certificate)) { Ok(()) } else { self.sign() }
    }

    /// Returns whether [`Signer::sign_with`] is done for the authority with this digest.
    pub fn signs_with(&self, digest: Digest) -> bool {
        let own = pem::certificates(&self.files.certificate).unwrap_or_default();
        let present = self.authority().ok().filter(|present| Digest::of(&present.certificate) == digest);
        present.is_some_and(|present| trust::is_signed_by(&own, &[present.certificate]))
    }

    /// Trusts only the authority that signs this node's certificate.
    pub fn drop_other_authorities(&self) -> Result<(), TrustError> {
        let only = [self.authority()?.certificate];
        if self.authorities()? == only {
            return Ok(());
        }
        self.write_authorities(&only, "leave only the certificate of ca.key in it")
    }
}

fn write(key: &'static str, path: &Path, text: &str, advice: &str) -> Result<(), TrustError> {
    let failed = |error| wrong(key, path)(format!("cannot be written ({error}); {advice}"));
    write_atomically(path, text.as_bytes()).map_err(failed)
}
