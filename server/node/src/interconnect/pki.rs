//! Creates the cluster's certificate authority and the certificates of its nodes.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
};
use rove_input::pem;
use rove_protocol::ids::NodeId;
use rustls_pki_types::CertificateDer;

use super::registry;

/// The file with the authority's certificate. Every node has it.
pub const CA_CERTIFICATE: &str = "ca.pem";
/// The file with the authority's private key. A node needs it only to sign certificates itself.
pub const CA_KEY: &str = "ca.key";
/// The file with the name of the cluster.
pub const CA_CLUSTER: &str = "ca.cluster";
/// The lifetime of an authority. 10 years, longer than that of a machine: every node trusts this
/// certificate, and only `cluster rotate ca` replaces it.
const CA_DAYS: u32 = 3_650;
/// The default lifetime of a node's certificate: one renewal in two years.
pub const NODE_DAYS: u32 = 730;
/// Certificates are valid from one hour before their creation, because the clocks of other nodes
/// may be slow.
pub(super) const CLOCKS: Duration = Duration::from_secs(3_600);
pub(super) const DAY: Duration = Duration::from_secs(86_400);

#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    #[error("{0:?} is not a valid cluster name: use 1 to 63 of a-z, 0-9 and -, no - at the ends")]
    Name(String),
    #[error("{0} is not a valid node id: use 1 to 4294967295")]
    Node(NodeId),
    /// Existing files are not overwritten.
    #[error("{0} exists already and is not overwritten; remove it first, or choose another --out")]
    Exists(PathBuf),
    #[error("{path}: {source}; check that it exists and that this user may access it")]
    File { path: PathBuf, source: std::io::Error },
    #[error("{path}: {what}; make an authority with `rove-server pki ca`")]
    Authority { path: PathBuf, what: String },
    #[error("the certificate could not be made: {0}")]
    Make(#[from] rcgen::Error),
}

/// Returns whether `name` can be a cluster's name. It becomes a label in the DNS names of the
/// nodes.
pub fn is_cluster_name(name: &str) -> bool {
    (1..=registry::NAME_BYTES).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
        && !name.starts_with('-')
        && !name.ends_with('-')
}

/// Returns the DNS name in a node's certificate.
pub fn node_name(cluster: &str, node: NodeId) -> String {
    format!("node-{node}.{cluster}.rove")
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Written {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// Creates an authority for `cluster` in `dir`: `ca.pem`, `ca.key` and `ca.cluster`. Only the
/// current user can read them.
///
/// # Errors
/// The name is invalid, a file exists already, or the directory cannot be written.
pub fn make_authority(dir: &Path, cluster: &str) -> Result<Written, PkiError> {
    if !is_cluster_name(cluster) {
        return Err(PkiError::Name(cluster.to_owned()));
    }
    let key = new_key()?;
    let certificate = authority(cluster, SystemTime::now())?.self_signed(&key)?;
    let written = Written { certificate: dir.join(CA_CERTIFICATE), key: dir.join(CA_KEY) };
    make_dir(dir)?;
    write_all(&[
        (&written.key, &key.serialize_pem()),
        (&dir.join(CA_CLUSTER), &format!("{cluster}\n")),
        (&written.certificate, &certificate.pem()),
    ])?;
    Ok(written)
}

/// Creates `dir`, and in it files with these names and texts. Only the current user can read them.
pub fn write_private(dir: &Path, files: &[(&str, &String)]) -> Result<(), PkiError> {
    make_dir(dir)?;
    files.iter().try_for_each(|(name, text)| write_all(&[(&dir.join(name), text)]))
}

/// Creates `node-N.pem` and `node-N.key` in `dir`: a certificate for `node` that is valid for
/// `days`. The authority in `ca` signs it. Only the current user can read the files. Also copies
/// the authority's certificate to `dir`, if it is not there yet.
///
/// # Errors
/// The id is invalid, there is no authority, a file exists already, or the directory cannot be
/// written.
pub fn make_node(ca: &Path, node: NodeId, dir: &Path, days: u32) -> Result<Written, PkiError> {
    let from = SystemTime::now();
    make_node_between(ca, node, dir, from, from + DAY * days)
}

pub(super) fn make_node_between(
    ca: &Path,
    node: NodeId,
    dir: &Path,
    from: SystemTime,
    until: SystemTime,
) -> Result<Written, PkiError> {
    if node.0 == 0 || node.0 > registry::LARGEST_NODE {
        return Err(PkiError::Node(node));
    }
    let cluster_file = ca.join(CA_CLUSTER);
    let key_file = ca.join(CA_KEY);
    let cluster = of_authority(&cluster_file, read_cluster_name)?;
    if !is_cluster_name(&cluster) {
        return Err(PkiError::Authority {
            path: cluster_file,
            what: "the file contains no valid cluster name".to_owned(),
        });
    }
    let ca_key = KeyPair::try_from(&of_authority(&key_file, pem::private_key)?)
        .map_err(|error| PkiError::Authority { path: key_file, what: error.to_string() })?;
    let authorities = of_authority(&ca.join(CA_CERTIFICATE), pem::certificates)?;
    let key = new_key()?;
    let certificate = sign(&cluster, ca_key, node, &key, from..until)?;

    let file = |end: &str| dir.join(format!("node-{node}.{end}"));
    let written = Written { certificate: file("pem"), key: file("key") };
    make_dir(dir)?;
    write_all(&[(&written.key, &key.serialize_pem()), (&written.certificate, &certificate)])?;
    let trust = dir.join(CA_CERTIFICATE);
    match pem::certificates(&trust) {
        Ok(there) if there == authorities => {}
        Ok(_) => return Err(PkiError::Exists(trust)),
        Err(_) => write_all(&[(&trust, &in_pem(&authorities))])?,
    }
    Ok(written)
}

fn of_authority<T>(path: &Path, read: fn(&Path) -> std::io::Result<T>) -> Result<T, PkiError> {
    read(path).map_err(|error| PkiError::Authority { path: path.to_owned(), what: error.to_string() })
}

pub(super) fn in_pem(certificates: &[CertificateDer<'_>]) -> String {
    certificates.iter().map(|certificate| pem::encode("CERTIFICATE", certificate)).collect()
}

/// Reads the file with the name of the cluster, beside the certificate of its authority.
pub fn read_cluster_name(path: &Path) -> std::io::Result<String> {
    Ok(rove_input::trim(&rove_input::read_text(path, rove_input::SETTINGS_LIMIT)?).to_owned())
}

pub(super) fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

/// Returns the certificate of a node for `key`, in PEM.
pub(super) fn sign(
    cluster: &str,
    ca_key: KeyPair,
    node: NodeId,
    key: &KeyPair,
    valid: Range<SystemTime>,
) -> Result<String, rcgen::Error> {
    let issuer = Issuer::new(authority(cluster, valid.start)?, ca_key);
    let name = node_name(cluster, node);
    let mut params = CertificateParams::new(vec![name.clone()])?;
    params.distinguished_name.push(DnType::CommonName, name);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    // A node dials and accepts connections.
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    (params.not_before, params.not_after) = ((valid.start - CLOCKS).into(), valid.end.into());
    Ok(params.signed_by(key, &issuer)?.pem())
}

pub(super) fn authority_name(cluster: &str) -> String {
    format!("Rove cluster {cluster}")
}

pub(super) fn authority(cluster: &str, from: SystemTime) -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.distinguished_name.push(DnType::CommonName, authority_name(cluster));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    (params.not_before, params.not_after) = ((from - CLOCKS).into(), (from + DAY * CA_DAYS).into());
    Ok(params)
}

fn make_dir(dir: &Path) -> Result<(), PkiError> {
    let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(dir);
    made.map_err(|source| PkiError::File { path: dir.to_owned(), source })
}

/// Creates files that only the current user can read. If one of them exists, none is written.
fn write_all(files: &[(&PathBuf, &str)]) -> Result<(), PkiError> {
    if let Some((path, _)) = files.iter().find(|(path, _)| path.exists()) {
        return Err(PkiError::Exists((*path).clone()));
    }
    for (path, text) in files {
        let write = || {
            let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
            file.write_all(text.as_bytes())?;
            file.sync_all()
        };
        write().map_err(|source| match source.kind() {
            std::io::ErrorKind::AlreadyExists => PkiError::Exists((*path).clone()),
            _ => PkiError::File { path: (*path).clone(), source },
        })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn only_the_current_user_can_read_keys() {
        let dir = tempfile::tempdir().unwrap();
        let authority = make_authority(&dir.path().join("ca"), "chat").unwrap();
        let node = make_node(&dir.path().join("ca"), NodeId(1), &dir.path().join("one"), NODE_DAYS).unwrap();
        for key in [authority.key, node.key] {
            assert_eq!(fs::metadata(key).unwrap().permissions().mode() & 0o777, 0o600);
        }
        assert!(dir.path().join("one").join(CA_CERTIFICATE).exists());
    }

    #[test]
    fn existing_files_are_not_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        make_authority(dir, "chat").unwrap();
        assert!(matches!(make_authority(dir, "chat"), Err(PkiError::Exists(_))));
        let first = make_node(dir, NodeId(1), dir, NODE_DAYS).unwrap();
        let before = fs::read(&first.certificate).unwrap();
        assert!(matches!(make_node(dir, NodeId(1), dir, NODE_DAYS), Err(PkiError::Exists(_))));
        assert_eq!(fs::read(&first.certificate).unwrap(), before);
        fs::remove_file(&first.certificate).unwrap();
        assert!(matches!(make_node(dir, NodeId(1), dir, NODE_DAYS), Err(PkiError::Exists(_))));
        assert!(!first.certificate.exists(), "no certificate is written without its key");
    }

    #[test]
    fn invalid_cluster_names_are_rejected() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["", "Chat", "a.b", "-a", "a-", "ä", &"a".repeat(64)] {
            assert!(matches!(make_authority(dir.path(), name), Err(PkiError::Name(_))), "{name}");
        }
        assert!(is_cluster_name("chat-1"));
    }

    #[test]
    fn the_error_for_a_missing_authority_says_how_to_make_one() {
        let dir = tempfile::tempdir().unwrap();
        let message = make_node(dir.path(), NodeId(1), dir.path(), 1).unwrap_err().to_string();
        assert!(message.contains("rove-server pki ca"), "{message}");
        assert!(matches!(make_node(dir.path(), NodeId(0), dir.path(), 1), Err(PkiError::Node(_))));
    }
}
