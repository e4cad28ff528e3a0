//! The public keys of the provider (RFC 7517).
//!
//! The signatures are checked by ring, as in TLS. Only algorithms with public keys are accepted,
//! and only keys that the provider has published.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{self, EcdsaVerificationAlgorithm, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey};
use serde::Deserialize;
use serde_json::Value;

/// The accepted algorithms, for messages.
pub const ALGORITHM_NAMES: &str = "RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384 or EdDSA";

#[derive(Clone, Copy)]
enum Algorithm {
    Rsa(&'static RsaParameters),
    /// With the name of the curve.
    Ecdsa(&'static str, &'static EcdsaVerificationAlgorithm),
    Ed25519,
}

/// The values of `alg`. ring lacks the curves of ES512 and Ed448.
static ALGORITHMS: [(&str, Algorithm); 10] = [
    ("RS256", Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256)),
    ("RS384", Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384)),
    ("RS512", Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512)),
    ("PS256", Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA256)),
    ("PS384", Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA384)),
    ("PS512", Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA512)),
    ("ES256", Algorithm::Ecdsa("P-256", &signature::ECDSA_P256_SHA256_FIXED)),
    ("ES384", Algorithm::Ecdsa("P-384", &signature::ECDSA_P384_SHA384_FIXED)),
    ("EdDSA", Algorithm::Ed25519),
    ("Ed25519", Algorithm::Ed25519),
];

/// The keys of a set that can check a signature.
#[derive(Deserialize)]
#[serde(from = "Value")]
pub(super) struct Keys(Vec<Key>);

#[derive(Default, Deserialize)]
#[serde(default)]
struct Key {
    kty: String,
    kid: Option<String>,
    alg: Option<String>,
    r#use: Option<String>,
    crv: Option<String>,
    n: Option<String>,
    e: Option<String>,
    x: Option<String>,
    y: Option<String>,
}

impl From<Value> for Keys {
    /// Skips a key that it cannot read, so that the others work. Authentik without a signing key
    /// publishes `{}`.
    fn from(set: Value) -> Self {
        let keys = set["keys"].as_array().into_iter().flatten().filter_map(|key| Key::deserialize(key).ok());
        Self(keys.filter(|key| ALGORITHMS.iter().any(|(alg, _)| key.algorithm(alg).is_some())).collect())
    }
}

impl Keys {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn have_signed(&self, alg: &str, kid: Option<&str>, message: &[u8], signed: &[u8]) -> bool {
        self.0.iter().any(|key| (kid.is_none() || kid == key.kid.as_deref()) && key.has_signed(alg, message, signed))
    }
}

impl Key {
    /// Returns the algorithm with the name `alg`, if this key is meant for it.
    fn algorithm(&self, alg: &str) -> Option<Algorithm> {
        let (_, algorithm) = ALGORITHMS.iter().find(|(name, _)| *name == alg)?;
        let has_its_type = match algorithm {
            Algorithm::Rsa(_) => self.kty == "RSA",
            Algorithm::Ecdsa(curve, _) => self.kty == "EC" && self.crv.as_deref() == Some(curve),
            Algorithm::Ed25519 => self.kty == "OKP" && self.crv.as_deref() == Some("Ed25519"),
        };
        let is_meant = self.alg.as_ref().is_none_or(|own| own == alg)
            && self.r#use.as_ref().is_none_or(|purpose| purpose == "sig");
        (has_its_type && is_meant).then_some(*algorithm)
    }

    fn has_signed(&self, alg: &str, message: &[u8], signed: &[u8]) -> bool {
        let bytes = |text: &Option<String>| {
            text.as_ref().and_then(|text| URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()).unwrap_or_default()
        };
        // Some providers write numbers with a leading zero, which ring rejects.
        let number = |text| bytes(text).into_iter().skip_while(|byte| *byte == 0).collect::<Vec<_>>();
        let checked = match self.algorithm(alg) {
            Some(Algorithm::Rsa(parameters)) => {
                RsaPublicKeyComponents { n: number(&self.n), e: number(&self.e) }.verify(parameters, message, signed)
            }
            Some(Algorithm::Ecdsa(_, parameters)) => {
                let point = [vec![4], bytes(&self.x), bytes(&self.y)].concat();
                UnparsedPublicKey::new(parameters, point).verify(message, signed)
            }
            Some(Algorithm::Ed25519) => {
                UnparsedPublicKey::new(&signature::ED25519, bytes(&self.x)).verify(message, signed)
            }
            None => return false,
        };
        checked.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_set_keeps_only_the_keys_that_can_check_a_signature() {
        let useless = [
            json!({ "kty": "oct", "alg": "HS256" }),
            json!({ "kty": "RSA", "use": "enc" }),
            json!({ "kty": "RSA", "alg": "RSA-OAEP" }),
            json!({ "kty": "EC", "crv": "P-521" }),
            json!({ "kty": "RSA", "kid": [] }),
        ];
        for set in [json!({}), json!([]), json!({ "keys": null }), json!({ "keys": useless })] {
            assert!(Keys::from(set.clone()).is_empty(), "{set}");
        }
        assert_eq!(Keys::from(json!({ "keys": [7, { "kty": "RSA", "crv": null }] })).0.len(), 1);
    }
}
