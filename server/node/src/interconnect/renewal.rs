//! Signs the certificate of this node with the key of the cluster's authority: at the start, and
//! before the certificate expires.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rcgen::KeyPair;
use rove_input::pem;
use rove_protocol::ids::NodeId;
use rustls_pki_types::CertificateDer;
use tokio_util::sync::CancellationToken;

use super::pki::{self, DAY, NODE_DAYS};
use super::{Files, Interconnect, TrustError};
use crate::storage::private::write_atomically;
use crate::tls::Validity;

/// A certificate is renewed when a third of the usual life is left. So a node that cannot renew it
/// has months to tell its operator.
const RENEW_BEFORE: Duration = DAY.saturating_mul(NODE_DAYS / 3);
/// The interval of checks. A check reads only the times of three files.
const CHECK_EVERY: Duration = Duration::from_secs(2);
/// The pause after a failure, which is logged.
const RETRY_AFTER: Duration = Duration::from_secs(3_600);

/// The certificates in `cluster.ca`, and the private key of one of them.
pub struct Authority {
    /// In PEM.
    pub certificates: String,
    /// In PEM.
    pub key: String,
    /// The certificate that belongs to the key.
    pub certificate: CertificateDer<'static>,
}

/// Signs the certificates of one node.
#[derive(Debug, Clone)]
pub struct Signer {
    pub cluster: String,
    pub node: NodeId,
    pub files: Files,
    pub ca_key: PathBuf,
}

pub(super) fn wrong<E: ToString>(key: &'static str, path: &Path) -> impl Fn(E) -> TrustError {
    move |what| TrustError { key, path: path.to_owned(), what: what.to_string() }
}

fn is_due(expires: u64) -> bool {
    SystemTime::UNIX_EPOCH + Duration::from_secs(expires) < SystemTime::now() + RENEW_BEFORE
}

impl Signer {
    /// Reads the authority, and checks that it can sign for this cluster.
    pub fn authority(&self) -> Result<Authority, TrustError> {
        let ca = &self.files.ca;
        let ca_key = &self.ca_key;
        let certificates = pem::certificates(ca).map_err(wrong("cluster.ca", ca))?;
        let key = pem::private_key(ca_key).map_err(wrong("cluster.ca_key", ca_key))?;
        let unusable = wrong("cluster.ca_key", ca_key);
        let pair = KeyPair::try_from(&key).map_err(|_| unusable("use the file ca.key of `rove-server pki ca`"))?;
        let name_if_of_key = |certificate: &CertificateDer<'_>| {
            let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
            let name = parsed.subject().iter_common_name().next()?.as_str().ok()?.to_owned();
            (*parsed.public_key().subject_public_key.data == *pair.public_key_raw()).then_some(name)
        };
        let (name, certificate) = certificates
            .iter()
            .find_map(|certificate| Some((name_if_of_key(certificate)?, certificate.clone())))
            .ok_or_else(|| unusable("it belongs to no certificate in cluster.ca; use the files of one authority"))?;
        if name != pki::authority_name(&self.cluster) {
            let what = format!("the authority is {name:?}, but cluster.name is {:?}; correct the name", self.cluster);
            return Err(wrong("cluster.ca", ca)(what));
        }
        Ok(Authority { certificates: pki::in_pem(&certificates), key: pair.serialize_pem(), certificate })
    }

    /// Signs a certificate if the present one is missing, cannot be used or ends soon. A usable one
    /// stays in use if that fails.
    pub fn prepare(&self) -> Result<(), TrustError> {
        if self.files.check(&self.cluster, self.node).is_err() {
            return self.sign();
        }
        let present = pem::certificates(&self.files.certificate).unwrap_or_default();
        if present.first().and_then(Validity::of).is_none_or(|validity| is_due(validity.until)) {
            self.renew();
        }
        Ok(())
    }

    /// Renews the certificate in time, until `stop` is cancelled. The transport loads the new file
    /// for its next connection.
    pub async fn watch(self, transport: Interconnect, stop: CancellationToken) {
        let mut pause = CHECK_EVERY;
        while stop.run_until_cancelled(tokio::time::sleep(pause)).await.is_some() {
            pause = CHECK_EVERY;
            if is_due(transport.certificate_expires()) {
                // A reload may have named other files.
                let signer = Self { files: transport.files(), ..self.clone() };
                _ = tokio::task::spawn_blocking(move || signer.renew()).await;
                if is_due(transport.certificate_expires()) {
                    pause = RETRY_AFTER;
                }
            }
        }
    }

    fn renew(&self) {
        if let Err(error) = self.sign() {
            tracing::warn!(%error, "the node's certificate cannot be renewed");
        }
    }

    /// Keeps an existing key, so that a renewal replaces one file and a crash breaks no pair.
    pub(super) fn sign(&self) -> Result<(), TrustError> {
        let Files { certificate: path, key: key_path, .. } = &self.files;
        let failed = wrong("cluster.certificate", path);
        let ca_key = KeyPair::from_pem(&self.authority()?.key).map_err(&failed)?;
        let kept = pem::private_key(key_path).ok().and_then(|key| KeyPair::try_from(&key).ok());
        let is_new = kept.is_none();
        let key = kept.map_or_else(pki::new_key, Ok).map_err(&failed)?;
        if is_new {
            write_atomically(key_path, key.serialize_pem().as_bytes()).map_err(wrong("cluster.key", key_path))?;
        }
        // The beginning depends on no clock. One that is ahead now would lock the node out later.
        let valid = SystemTime::UNIX_EPOCH + pki::CLOCKS..SystemTime::now() + DAY * NODE_DAYS;
        let signed = pki::sign(&self.cluster, ca_key, self.node, &key, valid).map_err(&failed)?;
        write_atomically(path, signed.as_bytes()).map_err(wrong("cluster.certificate", path))?;
        tracing::info!(certificate = %path.display(), days = NODE_DAYS, "the node has signed its own certificate");
        Ok(())
    }
}
