//! The operator's push key, a P-256 key. It signs VAPID tokens for WebPush, and the key that
//! encrypts stored addresses is derived from it.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use ring::{aead, hkdf, hmac};
use rove_input::pem;

use crate::jwt::{self, SigningFailed};
use crate::seal::Seal;

/// The bytes before the private scalar in an `ECPrivateKey` (RFC 5915): version 1, then the header
/// of an octet string of 32 bytes.
const BEFORE_SCALAR: [u8; 5] = [0x02, 0x01, 0x01, 0x04, 0x20];
/// The HKDF labels of the derived keys.
const SEALING: &[u8] = b"rove push: seal addresses, version 1";
const TAGGING: &[u8] = b"rove push: tag tokens, version 1";

/// An error while reading a P-256 key.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    #[error("{0}")]
    Read(#[from] std::io::Error),
    #[error("the key is not a private key of the curve P-256 in PKCS#8 (BEGIN PRIVATE KEY)")]
    Curve,
    #[error("the system's random number generator failed")]
    Random,
}

/// The operator's push key.
///
/// Browsers bind a subscription to it, and stored addresses are sealed with it. If it is lost or
/// replaced, every device has to register again.
pub struct PushKey {
    pair: EcdsaKeyPair,
    sealing: aead::LessSafeKey,
    tagging: hmac::Key,
}

impl PushKey {
    /// Generates a key and returns it as PEM, for [`PushKey::load`].
    pub fn generate() -> Result<String, KeyError> {
        let der = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &SystemRandom::new())
            .map_err(|_| KeyError::Random)?;
        Ok(pem::encode("PRIVATE KEY", der.as_ref()))
    }

    /// Reads the key from a PEM file.
    pub fn load(path: &Path) -> Result<Self, KeyError> {
        Self::from_pem(std::fs::File::open(path)?)
    }

    pub fn from_pem(source: impl std::io::Read) -> Result<Self, KeyError> {
        let key = pem::private_key_in(source)?;
        let der = key.secret_der();
        let pair = p256(der)?;
        // Only the private scalar is used, not the whole file. Otherwise the same key in another
        // encoding would not decrypt the stored addresses.
        let start = der.windows(BEFORE_SCALAR.len()).position(|bytes| bytes == BEFORE_SCALAR).ok_or(KeyError::Curve)?;
        let scalar = der[start + BEFORE_SCALAR.len()..].first_chunk::<32>().ok_or(KeyError::Curve)?;
        let prk = hkdf::Salt::new(hkdf::HKDF_SHA256, &[]).extract(scalar);
        let okm = prk.expand(&[SEALING], &aead::AES_256_GCM).map_err(|_| KeyError::Curve)?;
        let sealing = aead::LessSafeKey::new(aead::UnboundKey::from(okm));
        let tagging = prk.expand(&[TAGGING], hmac::HMAC_SHA256).map_err(|_| KeyError::Curve)?;
        Ok(Self { pair, sealing, tagging: hmac::Key::from(tagging) })
    }

    /// Returns the public key for `applicationServerKey` in browsers: base64url of the uncompressed
    /// point, 87 characters.
    pub fn public_key(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.pair.public_key())
    }

    /// Returns the cipher that encrypts addresses for storage.
    pub fn seal(&self) -> Seal {
        Seal::new(self.sealing.clone())
    }

    /// Returns the tag of a token that the server gives to a device. It is always the same, and
    /// cannot be created without the key.
    pub fn tag(&self, token: &[u8]) -> [u8; 32] {
        let mut tag = [0; 32];
        tag.copy_from_slice(hmac::sign(&self.tagging, token).as_ref());
        tag
    }

    /// Returns whether `tag` is the [`PushKey::tag`] of a token, in constant time.
    pub fn is_tag(&self, token: &[u8], tag: &[u8]) -> bool {
        hmac::verify(&self.tagging, token, tag).is_ok()
    }

    /// Signs a token for a WebPush service (RFC 8292).
    pub(crate) fn sign(&self, claims: &serde_json::Value) -> Result<String, SigningFailed> {
        jwt::es256(&self.pair, &serde_json::json!({"typ": "JWT", "alg": "ES256"}), claims)
    }
}

impl std::fmt::Debug for PushKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PushKey({})", self.public_key())
    }
}

/// Reads a P-256 key in PKCS#8, such as that of Apple's `.p8` files.
pub(crate) fn p256(der: &[u8]) -> Result<EcdsaKeyPair, KeyError> {
    EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, der, &SystemRandom::new()).map_err(|_| KeyError::Curve)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generated_key_is_read_back_the_same() {
        let pem = PushKey::generate().unwrap();
        let one = PushKey::from_pem(pem.as_bytes()).unwrap();
        let two = PushKey::from_pem(pem.as_bytes()).unwrap();
        assert_eq!(one.public_key(), two.public_key());
        assert_eq!(one.public_key().len(), 87);
        let other = PushKey::from_pem(PushKey::generate().unwrap().as_bytes()).unwrap();
        assert_ne!(one.public_key(), other.public_key());
    }

    #[test]
    fn a_tag_belongs_to_one_token_and_one_key() {
        let [one, two] = [0; 2].map(|_| PushKey::from_pem(PushKey::generate().unwrap().as_bytes()).unwrap());
        let tag = one.tag(b"token");
        assert!(one.is_tag(b"token", &tag));
        assert!(!one.is_tag(b"taken", &tag) && !two.is_tag(b"token", &tag) && !one.is_tag(b"token", &tag[..16]));
    }

    #[test]
    fn a_key_in_apples_encoding_opens_the_same_addresses() {
        let pem = PushKey::generate().unwrap();
        let mut der = pem::private_key_in(pem.as_bytes()).unwrap().secret_der().to_vec();
        // Apple's encoding repeats the curve after the private scalar, which adds 12 bytes.
        let curve = [0xa0, 0x0a, 0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07];
        let scalar = der.windows(5).position(|bytes| bytes == BEFORE_SCALAR).unwrap();
        assert_eq!((der[2], der[scalar - 3], der[scalar - 1]), (0x87, 0x6d, 0x6b));
        for length in [2, scalar - 3, scalar - 1] {
            der[length] += 12;
        }
        der.splice(scalar + 37..scalar + 37, curve);
        let encoded = pem::encode("PRIVATE KEY", &der);
        let one = PushKey::from_pem(pem.as_bytes()).unwrap();
        let two = PushKey::from_pem(encoded.as_bytes()).unwrap();
        let target = crate::Target::fcm("token").unwrap();
        let sealed = one.seal().seal(b"device", &target).unwrap();
        assert_eq!(two.seal().open(b"device", &sealed).unwrap(), target);
    }

    #[test]
    fn a_key_of_another_kind_is_rejected() {
        assert!(matches!(PushKey::from_pem(&b"hello"[..]), Err(KeyError::Read(_))));
        let der = ring::signature::Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
        let pem = pem::encode("PRIVATE KEY", der.as_ref());
        assert!(matches!(PushKey::from_pem(pem.as_bytes()), Err(KeyError::Curve)));
    }
}
