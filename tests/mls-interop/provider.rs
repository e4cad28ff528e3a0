//! Compares the provider of `rove-mls` with the stock provider of OpenMLS, which releases up to
//! 0.1.1 use.

use openmls_rust_crypto::RustCrypto;
use openmls_traits::crypto::OpenMlsCrypto;
use openmls_traits::random::OpenMlsRand as _;
use openmls_traits::types::HashType::Sha2_256;
use openmls_traits::types::SignatureScheme::ED25519;
use openmls_traits::types::{AeadType, Ciphersuite};

use crate::crypto::{SUITE, SuiteCrypto};

/// Lengths around the blocks of AES and SHA-256.
const LENGTHS: [usize; 9] = [0, 1, 15, 16, 31, 32, 64, 65, 1_000];

/// Returns bytes that differ for each purpose, so that swapped arguments show.
fn input(purpose: &str, length: usize) -> Vec<u8> {
    let info = format!("{purpose} {length}");
    RustCrypto::default().hkdf_expand(Sha2_256, &[7; 32], info.as_bytes(), length).unwrap().as_slice().to_vec()
}

fn deterministic_results(crypto: &impl OpenMlsCrypto, length: usize) -> Vec<Option<Vec<u8>>> {
    let key = input("key", length);
    let text = input("text", length);
    let nonce = input("nonce", 12);
    let mut results = vec![
        crypto.hash(Sha2_256, &text).ok(),
        crypto.hmac(Sha2_256, &key, &text).ok().map(|mac| mac.as_slice().to_vec()),
        crypto.hkdf_extract(Sha2_256, &key, &text).ok().map(|key| key.as_slice().to_vec()),
        crypto.hkdf_expand(Sha2_256, &key, &text, length).ok().map(|key| key.as_slice().to_vec()),
        crypto.derive_hpke_keypair(SUITE.hpke_config(), &key).ok().map(|pair| pair.public),
    ];
    for aead in [AeadType::Aes128Gcm, AeadType::Aes256Gcm] {
        let key = input("key", aead.key_size());
        let sealed = crypto.aead_encrypt(aead, &key, &text, &nonce, b"aad").unwrap();
        assert_eq!(crypto.aead_decrypt(aead, &key, &sealed, &nonce, b"aad").unwrap(), text);
        assert!(crypto.aead_decrypt(aead, &key, &sealed, &nonce, b"other").is_err());
        results.push(Some(sealed));
    }
    results
}

#[test]
fn both_providers_compute_the_same_bytes() {
    for length in LENGTHS {
        let stock = deterministic_results(&RustCrypto::default(), length);
        assert_eq!(deterministic_results(&SuiteCrypto, length), stock, "{length} bytes");
    }
}

/// The sender also makes the receiver's keys, as an earlier release has made those in a store.
fn exchange(sender: &impl OpenMlsCrypto, receiver: &impl OpenMlsCrypto, length: usize) {
    let config = || SUITE.hpke_config();
    let pair = sender.derive_hpke_keypair(config(), &input("seed", 32 + length)).unwrap();
    let text = input("text", 1 + length);
    let mut sealed = sender.hpke_seal(config(), &pair.public, b"info", b"aad", &text).unwrap();
    assert_eq!(receiver.hpke_open(config(), &sealed, &pair.private, b"info", b"aad").unwrap(), text);
    assert!(receiver.hpke_open(config(), &sealed, &pair.private, b"aad", b"info").is_err());

    let (encapsulated, sent) = sender.hpke_setup_sender_and_export(config(), &pair.public, b"info", &text, 32).unwrap();
    let received = receiver.hpke_setup_receiver_and_export(config(), &encapsulated, &pair.private, b"info", &text, 32);
    assert_eq!(*received.unwrap(), *sent);

    // A point of low order, and a cut key.
    for key in [vec![0; 32], vec![9; 31]] {
        assert!(sender.hpke_seal(config(), &key, b"info", b"aad", &text).is_err());
        sealed.kem_output = key.into();
        assert!(receiver.hpke_open(config(), &sealed, &pair.private, b"info", b"aad").is_err());
    }
}

#[test]
fn each_provider_opens_what_the_other_has_sealed() {
    for length in LENGTHS {
        exchange(&SuiteCrypto, &RustCrypto::default(), length);
        exchange(&RustCrypto::default(), &SuiteCrypto, length);
    }
}

#[test]
fn both_providers_accept_the_same_signatures() {
    let stock = RustCrypto::default();
    let (private, public) = stock.signature_key_gen(ED25519).unwrap();
    let signature = stock.sign(ED25519, b"text", &private).unwrap();
    // With the neutral point as the key, only a strict check refuses this signature.
    let mut neutral = [0; 64];
    neutral[0] = 1;
    for (text, key, signature, is_valid) in [
        (b"text", &public[..], &signature[..], true),
        (b"next", &public, &signature, false),
        (b"text", &public[1..], &signature, false),
        (b"text", &public, &signature[1..], false),
        (b"text", &neutral[..32], &neutral, false),
    ] {
        assert_eq!(stock.verify_signature(ED25519, text, key, signature).is_ok(), is_valid);
        assert_eq!(SuiteCrypto.verify_signature(ED25519, text, key, signature).is_ok(), is_valid);
    }
}

#[test]
fn the_algorithms_of_other_suites_are_refused() {
    let other = Ciphersuite::MLS_256_DHKEMX448_CHACHA20POLY1305_SHA512_Ed448;
    assert!(SuiteCrypto.supports(other).is_err());
    assert!(SuiteCrypto.hash(other.hash_algorithm(), b"").is_err());
    assert!(SuiteCrypto.aead_encrypt(other.aead_algorithm(), &[0; 32], b"", &[0; 12], b"").is_err());
    assert!(SuiteCrypto.derive_hpke_keypair(other.hpke_config(), &[0; 56]).is_err());
}

#[test]
fn random_bytes_do_not_repeat() {
    assert_ne!(SuiteCrypto.random_array::<32>().unwrap(), SuiteCrypto.random_array::<32>().unwrap());
    assert_ne!(SuiteCrypto.random_vec(32).unwrap(), SuiteCrypto.random_vec(32).unwrap());
}
