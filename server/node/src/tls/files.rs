//! Orders the certificates of a file.

use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::parse_x509_certificate;

/// Orders a chain as TLS needs it: the certificate of `key`, then the issuer of each certificate.
/// Other certificates stay at the end.
pub(crate) fn order(chain: &mut [CertificateDer<'static>], key: &PrivateKeyDer<'static>) {
    let Ok(key) = rove_quic::provider().key_provider.load_private_key(key.clone_key()) else { return };
    let Some(public) = key.public_key() else { return };
    let mut issuer: Option<Vec<u8>> = None;
    for position in 0..chain.len() {
        let next = chain[position..].iter().enumerate().find_map(|(distance, certificate)| {
            let (_, parsed) = parse_x509_certificate(certificate).ok()?;
            let is_next = match &issuer {
                None => parsed.public_key().raw == public.as_ref(),
                Some(issuer) => parsed.subject().as_raw() == issuer.as_slice(),
            };
            is_next.then(|| (distance, parsed.issuer().as_raw().to_vec()))
        });
        let Some((distance, its_issuer)) = next else { return };
        chain[position..=position + distance].rotate_right(1);
        issuer = Some(its_issuer);
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, Issuer, KeyPair};

    use crate::tls::Identity;

    fn named(name: &str) -> (CertificateParams, KeyPair) {
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        (params, KeyPair::generate().unwrap())
    }

    #[test]
    fn a_chain_is_loaded_in_any_order() {
        let [(root, root_key), (middle, middle_key), (own, key)] = ["root", "middle", "own"].map(named);
        let chain = [
            own.signed_by(&key, &Issuer::from_params(&middle, &middle_key)).unwrap(),
            middle.signed_by(&middle_key, &Issuer::from_params(&root, &root_key)).unwrap(),
            root.self_signed(&root_key).unwrap(),
        ];
        let clean = chain.each_ref().map(|certificate| certificate.der().clone());
        let dir = tempfile::tempdir().unwrap();
        let both = dir.path().join("both");
        let key_file = dir.path().join("key");
        for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            let parts = order.map(|index| format!("\u{feff}{}", chain[index].pem().replace('\n', "\r\n")));
            std::fs::write(&both, parts.concat() + &key.serialize_pem()).unwrap();
            assert_eq!(Identity::load(&both, &both).unwrap().chain(), clean, "{order:?}");
        }
        let message = Identity::load(&both, &key_file).unwrap_err().to_string();
        assert!(message.contains("set tls_key to the same file"), "{message}");

        std::fs::write(&both, chain[0].der()).unwrap();
        let message = Identity::load(&both, &key_file).unwrap_err().to_string();
        assert!(message.contains("Convert DER with `openssl x509"), "{message}");
    }
}
