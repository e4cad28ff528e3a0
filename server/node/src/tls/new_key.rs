//! A key that is to replace the one in `tls_key`.

use std::path::Path;

use rove_core::directory::Digest;
use rove_input::pem;
use rustls_pki_types::CertificateDer;

use super::{Identity, files, names};
use crate::storage::private::write_atomically;

pub struct NewKey {
    pair: rcgen::KeyPair,
    /// Empty if each node signs a certificate with its own names.
    chain: Vec<CertificateDer<'static>>,
}

impl NewKey {
    pub fn generate() -> Result<Self, rcgen::Error> {
        Ok(Self { pair: rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?, chain: Vec::new() })
    }

    /// Reads a private key, and its certificates if the text has any.
    pub fn from_pem(text: &str) -> Result<Self, String> {
        let key = pem::private_key_in(text.as_bytes()).map_err(|error| error.to_string())?;
        let pair = rcgen::KeyPair::try_from(&key)
            .map_err(|_| "the key must be in PKCS#8; convert it with `openssl pkey -in FILE`")?;
        let mut chain = pem::certificates_in(text.as_bytes()).unwrap_or_default();
        files::order(&mut chain, &key);
        let new = Self { pair, chain };
        let Some(own) = new.chain.first() else { return Ok(new) };
        if rove_quic::spki_pin(own).ok() != Some(new.pin().0) {
            return Err("no certificate belongs to the key".to_owned());
        }
        if super::Validity::of(own).is_none_or(|validity| !(validity.from..validity.until).contains(&super::now())) {
            return Err("the certificate has expired, or is not valid yet".to_owned());
        }
        Ok(new)
    }

    pub fn to_pem(&self) -> String {
        self.pair.serialize_pem() + &in_pem(&self.chain)
    }

    pub fn pin(&self) -> Digest {
        Digest::of(&rcgen::PublicKeyData::subject_public_key_info(&self.pair))
    }

    pub fn has_certificate(&self) -> bool {
        !self.chain.is_empty()
    }

    /// Puts the key into the files of a node, unless they have it. After a crash, they have a key
    /// with its certificate.
    pub fn write(&self, cert: &Path, key: &Path) -> Result<(), String> {
        let old = Identity::load(cert, key).map_err(|error| error.to_string())?;
        if old.pin == self.pin().0 {
            return Ok(());
        }
        let chain = if self.has_certificate() {
            in_pem(&self.chain)
        } else {
            names::self_signed(old.all_names(), &self.pair).map_err(|error| error.to_string())?
        };
        let write = |path: &Path, text: &str| {
            let failed = |error| format!("{} cannot be written ({error}); put the new file there", path.display());
            write_atomically(path, text.as_bytes()).map_err(failed)
        };
        if cert == key {
            return write(key, &(self.pair.serialize_pem() + &chain));
        }
        write(cert, &(in_pem(old.chain()) + &chain))?;
        write(key, &self.pair.serialize_pem())?;
        write(cert, &chain)
    }
}

fn in_pem(chain: &[CertificateDer<'_>]) -> String {
    chain.iter().map(|certificate| pem::encode("CERTIFICATE", certificate)).collect()
}
