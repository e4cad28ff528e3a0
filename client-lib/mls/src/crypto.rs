//! Connects OpenMLS to the libraries of Rove's one cipher suite. Each function only converts its
//! arguments and calls a library.
//!
//! The stock provider compiles all suites, which takes 60 more crates. `tests/mls-interop` compares
//! the two providers.

use aes_gcm::aead::{Aead, KeyInit, Payload};
use aes_gcm::{Aes128Gcm, Aes256Gcm};
use ed25519_dalek::{Signature, VerifyingKey};
use hkdf::Hkdf;
use hkdf::hmac::{Hmac, Mac as _};
use hpke::aead::AesGcm128;
use hpke::kdf::HkdfSha256;
use hpke::kem::X25519HkdfSha256 as X25519;
use hpke::{Deserializable, Kem as _, OpModeR, OpModeS, Serializable as _};
use openmls::prelude::tls_codec::SecretVLBytes;
use openmls_traits::crypto::OpenMlsCrypto;
use openmls_traits::random::OpenMlsRand;
use openmls_traits::types::{
    AeadType, Ciphersuite, CryptoError, ExporterSecret, HashType, HpkeAeadType, HpkeCiphertext, HpkeConfig,
    HpkeKdfType, HpkeKemType, HpkeKeyPair, KemOutput, SignatureScheme,
};
use sha2::{Digest as _, Sha256};

pub(crate) const SUITE: Ciphersuite = Ciphersuite::MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519;

type Result<T> = std::result::Result<T, CryptoError>;

/// The algorithms of [`SUITE`], AES-256-GCM for archives, and the random numbers of the system.
#[derive(Debug)]
pub(crate) struct SuiteCrypto;

fn require_sha256(hash: HashType) -> Result<()> {
    if hash == HashType::Sha2_256 { Ok(()) } else { Err(CryptoError::UnsupportedHashAlgorithm) }
}

fn require_suite(config: &HpkeConfig) -> Result<()> {
    match config {
        HpkeConfig(HpkeKemType::DhKem25519, HpkeKdfType::HkdfSha256, HpkeAeadType::AesGcm128) => Ok(()),
        _ => Err(CryptoError::UnsupportedCiphersuite),
    }
}

fn hpke_key<Key: Deserializable>(bytes: &[u8]) -> Result<Key> {
    Key::from_bytes(bytes).map_err(|_| CryptoError::InvalidLength)
}

fn encrypt<Cipher: Aead + KeyInit>(key: &[u8], nonce: &[u8], payload: Payload<'_, '_>) -> Option<Vec<u8>> {
    Cipher::new_from_slice(key).ok()?.encrypt(nonce.try_into().ok()?, payload).ok()
}

fn decrypt<Cipher: Aead + KeyInit>(key: &[u8], nonce: &[u8], payload: Payload<'_, '_>) -> Option<Vec<u8>> {
    Cipher::new_from_slice(key).ok()?.decrypt(nonce.try_into().ok()?, payload).ok()
}

impl OpenMlsCrypto for SuiteCrypto {
    fn supports(&self, suite: Ciphersuite) -> Result<()> {
        if suite == SUITE { Ok(()) } else { Err(CryptoError::UnsupportedCiphersuite) }
    }

    fn supported_ciphersuites(&self) -> Vec<Ciphersuite> {
        vec![SUITE]
    }

    fn hash(&self, hash: HashType, data: &[u8]) -> Result<Vec<u8>> {
        require_sha256(hash)?;
        Ok(Sha256::digest(data).to_vec())
    }

    fn hmac(&self, hash: HashType, key: &[u8], message: &[u8]) -> Result<SecretVLBytes> {
        require_sha256(hash)?;
        let mac = Hmac::<Sha256>::new_from_slice(key).map_err(|_| CryptoError::InvalidLength)?;
        Ok(mac.chain_update(message).finalize().into_bytes().to_vec().into())
    }

    fn hkdf_extract(&self, hash: HashType, salt: &[u8], secret: &[u8]) -> Result<SecretVLBytes> {
        require_sha256(hash)?;
        let (key, _) = Hkdf::<Sha256>::extract(Some(salt), secret);
        Ok(key.to_vec().into())
    }

    fn hkdf_expand(&self, hash: HashType, key: &[u8], info: &[u8], length: usize) -> Result<SecretVLBytes> {
        require_sha256(hash)?;
        let mut output = vec![0; length];
        let hkdf = Hkdf::<Sha256>::from_prk(key).map_err(|_| CryptoError::InvalidLength)?;
        hkdf.expand(info, &mut output).map_err(|_| CryptoError::HkdfOutputLengthInvalid)?;
        Ok(output.into())
    }

    fn aead_encrypt(&self, aead: AeadType, key: &[u8], msg: &[u8], nonce: &[u8], aad: &[u8]) -> Result<Vec<u8>> {
        let sealed = match aead {
            AeadType::Aes128Gcm => encrypt::<Aes128Gcm>(key, nonce, Payload { msg, aad }),
            AeadType::Aes256Gcm => encrypt::<Aes256Gcm>(key, nonce, Payload { msg, aad }),
            AeadType::ChaCha20Poly1305 => return Err(CryptoError::UnsupportedAeadAlgorithm),
        };
        sealed.ok_or(CryptoError::InvalidLength)
    }

    fn aead_decrypt(&self, aead: AeadType, key: &[u8], msg: &[u8], nonce: &[u8], aad: &[u8]) -> Result<Vec<u8>> {
        let opened = match aead {
            AeadType::Aes128Gcm => decrypt::<Aes128Gcm>(key, nonce, Payload { msg, aad }),
            AeadType::Aes256Gcm => decrypt::<Aes256Gcm>(key, nonce, Payload { msg, aad }),
            AeadType::ChaCha20Poly1305 => return Err(CryptoError::UnsupportedAeadAlgorithm),
        };
        opened.ok_or(CryptoError::AeadDecryptionError)
    }

    fn verify_signature(&self, scheme: SignatureScheme, data: &[u8], key: &[u8], signature: &[u8]) -> Result<()> {
        if scheme != SignatureScheme::ED25519 {
            return Err(CryptoError::UnsupportedSignatureScheme);
        }
        VerifyingKey::try_from(key)
            .and_then(|key| key.verify_strict(data, &Signature::from_slice(signature)?))
            .map_err(|_| CryptoError::InvalidSignature)
    }

    /// Refuses: the core makes the signature keys.
    fn signature_key_gen(&self, _: SignatureScheme) -> Result<(Vec<u8>, Vec<u8>)> {
        Err(CryptoError::UnsupportedSignatureScheme)
    }

    /// Refuses: OpenMLS signs with the `Signer` of each call.
    fn sign(&self, _: SignatureScheme, _: &[u8], _: &[u8]) -> Result<Vec<u8>> {
        Err(CryptoError::UnsupportedSignatureScheme)
    }

    fn derive_hpke_keypair(&self, config: HpkeConfig, seed: &[u8]) -> Result<HpkeKeyPair> {
        require_suite(&config)?;
        let (private, public) = X25519::derive_keypair(seed);
        Ok(HpkeKeyPair { private: private.to_bytes().to_vec().into(), public: public.to_bytes().to_vec() })
    }

    fn hpke_seal(&self, config: HpkeConfig, to: &[u8], info: &[u8], aad: &[u8], text: &[u8]) -> Result<HpkeCiphertext> {
        require_suite(&config)?;
        let (encapsulated, ciphertext) =
            hpke::single_shot_seal::<AesGcm128, HkdfSha256, X25519>(&OpModeS::Base, &hpke_key(to)?, info, text, aad)
                .map_err(|_| CryptoError::HpkeEncryptionError)?;
        Ok(HpkeCiphertext { kem_output: encapsulated.to_bytes().to_vec().into(), ciphertext: ciphertext.into() })
    }

    fn hpke_open(
        &self,
        config: HpkeConfig,
        sealed: &HpkeCiphertext,
        private: &[u8],
        info: &[u8],
        aad: &[u8],
    ) -> Result<Vec<u8>> {
        require_suite(&config)?;
        hpke::single_shot_open::<AesGcm128, HkdfSha256, X25519>(
            &OpModeR::Base,
            &hpke_key(private)?,
            &hpke_key(sealed.kem_output.as_slice())?,
            info,
            sealed.ciphertext.as_slice(),
            aad,
        )
        .map_err(|_| CryptoError::HpkeDecryptionError)
    }

    fn hpke_setup_sender_and_export(
        &self,
        config: HpkeConfig,
        to: &[u8],
        info: &[u8],
        label: &[u8],
        length: usize,
    ) -> Result<(KemOutput, ExporterSecret)> {
        require_suite(&config)?;
        let (encapsulated, context) =
            hpke::setup_sender::<AesGcm128, HkdfSha256, X25519>(&OpModeS::Base, &hpke_key(to)?, info)
                .map_err(|_| CryptoError::SenderSetupError)?;
        let mut secret = vec![0; length];
        context.export(label, &mut secret).map_err(|_| CryptoError::ExporterError)?;
        Ok((encapsulated.to_bytes().to_vec(), secret.into()))
    }

    fn hpke_setup_receiver_and_export(
        &self,
        config: HpkeConfig,
        encapsulated: &[u8],
        private: &[u8],
        info: &[u8],
        label: &[u8],
        length: usize,
    ) -> Result<ExporterSecret> {
        require_suite(&config)?;
        let private = hpke_key(private)?;
        let encapsulated = hpke_key(encapsulated)?;
        let context =
            hpke::setup_receiver::<AesGcm128, HkdfSha256, X25519>(&OpModeR::Base, &private, &encapsulated, info)
                .map_err(|_| CryptoError::ReceiverSetupError)?;
        let mut secret = vec![0; length];
        context.export(label, &mut secret).map_err(|_| CryptoError::ExporterError)?;
        Ok(secret.into())
    }
}

impl OpenMlsRand for SuiteCrypto {
    type Error = CryptoError;

    fn random_array<const N: usize>(&self) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        getrandom::fill(&mut bytes).map_err(|_| CryptoError::InsufficientRandomness)?;
        Ok(bytes)
    }

    fn random_vec(&self, length: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        getrandom::fill(&mut bytes).map_err(|_| CryptoError::InsufficientRandomness)?;
        Ok(bytes)
    }
}
