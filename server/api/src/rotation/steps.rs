//! What one node does with its files in each phase. Every step can be repeated.

use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;

use rove_core::directory::Digest;
use rove_core::directory::rotation::{KeyKind, Rotation, RotationPhase};
use rove_server_node::interconnect::{NewAuthority, Signer};
use rove_server_node::storage::private::write_atomically;
use rove_server_node::tls::NewKey;
use rove_server_services::backup::Request;
use rove_server_services::config::Config;

use super::{KeyCall, Rotator};

const NO_CA_KEY: &str = "this node lacks cluster.ca_key, so you hold the CA: see \"Replace your own CA\" in \
                         docs/operating/keys.md";
const NO_CERTIFICATE: &str = "a CA has issued tls_cert, and browsers would refuse a self-signed one: give --key a \
                              file with the new key and its certificate chain";

/// Returns the file that has the new key during a rotation.
pub fn staged_path(config: &Config) -> PathBuf {
    config.data_dir.join("next-key.pem")
}

fn signer(config: &Config) -> Result<Signer, String> {
    config.cluster.as_ref().and_then(|cluster| cluster.signer(config.node())).ok_or_else(|| NO_CA_KEY.to_owned())
}

fn unstage(config: &Config) -> Result<(), String> {
    match fs::remove_file(staged_path(config)) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error.to_string()),
        _ => Ok(()),
    }
}

/// Takes a node from the `stolen` authority to `new` at once, without a word from any other node.
pub fn replace_authority(config: &Config, stolen: Digest, new: &NewAuthority) -> Result<(), String> {
    let signer = signer(config)?;
    if !signer.trusts(stolen) {
        let state =
            if signer.signs_with(new.digest()) { "has used this token" } else { "has another CA than the stolen one" };
        return Err(format!(
            "nothing was changed, because this node {state}; after another theft, use the token of the last \
             `cluster remove --stolen`"
        ));
    }
    // The thief of a node may have begun a rotation to a CA of its own.
    if fs::read_to_string(staged_path(config)).is_ok_and(|text| NewAuthority::from_pem(&text, &signer.cluster).is_ok())
    {
        unstage(config)?;
    }
    let steps = signer.trust_also(new).and_then(|()| signer.sign_with(new));
    steps.and_then(|()| signer.drop_other_authorities()).map_err(|error| error.to_string())
}

impl Rotator {
    /// Returns the stored new key, if it has this digest.
    pub(super) fn staged(&self, digest: Digest) -> Option<String> {
        let text = fs::read_to_string(staged_path(&self.files.config())).ok()?;
        self.has_digest(&text, digest).then_some(text)
    }

    fn has_digest(&self, text: &str, digest: Digest) -> bool {
        let cluster = self.files.config().cluster.map(|cluster| cluster.name).unwrap_or_default();
        NewAuthority::from_pem(text, &cluster).is_ok_and(|new| new.digest() == digest)
            || NewKey::from_pem(text).is_ok_and(|new| new.pin() == digest)
    }

    fn stage(&self, text: &str) -> Result<(), String> {
        let path = staged_path(&self.files.config());
        write_atomically(&path, text.as_bytes()).map_err(|error| format!("{}: {error}", path.display()))
    }

    pub(super) fn unstage(&self) -> Result<(), String> {
        unstage(&self.files.config())
    }

    /// Returns the digest of the CA with which this node signs, if it has the key, and its pin.
    pub(crate) async fn present(self: &Arc<Self>) -> (Option<Digest>, Digest) {
        let read = |this: &Self| signer(&this.files.config())?.authority().map_err(|error| error.to_string());
        let authority = self.blocking(read).await.ok();
        (authority.map(|it| Digest::of(&it.certificate)), self.served.configured().pin_digest())
    }

    /// Checks the key that an operator has given, or draws one. Returns its digest and its text.
    pub(crate) fn draw(&self, kind: KeyKind, given: Option<&str>) -> Result<(Digest, String), String> {
        let config = self.files.config();
        if config.development {
            return Err("`rove-server dev` keeps its keys; start a server with `rove-server serve`".to_owned());
        }
        if kind == KeyKind::Ca {
            let cluster = signer(&config)?.cluster;
            let new = match given {
                Some(text) => NewAuthority::from_pem(text, &cluster)?,
                None => NewAuthority::generate(&cluster).map_err(|error| error.to_string())?,
            };
            return Ok((new.digest(), new.to_pem()));
        }
        let new = given.map_or_else(|| NewKey::generate().map_err(|error| error.to_string()), NewKey::from_pem)?;
        if !new.has_certificate() && config.acme.is_none() && !self.served.configured().is_self_signed() {
            return Err(NO_CERTIFICATE.to_owned());
        }
        Ok((new.pin(), new.to_pem()))
    }

    /// Stores the key of a rotation that is about to begin. The caller holds [`Rotator::staging`].
    pub(crate) async fn offer(self: &Arc<Self>, text: String) -> Result<(), String> {
        self.blocking(move |this| this.stage(&text)).await
    }

    /// Returns whether a node announces this pin as that of the spare key.
    pub(crate) async fn is_spare(self: &Arc<Self>, pin: Digest) -> bool {
        self.reports(KeyCall::Report)
            .await
            .iter()
            .any(|(_, report)| report.as_ref().is_some_and(|it| it.spare == Some(pin)))
    }

    /// Returns the new key, from this node's disk or from a peer.
    async fn new_key(self: &Arc<Self>, digest: Digest) -> Result<String, String> {
        let mut keys = self.reports(KeyCall::Key(digest)).await.into_iter().filter_map(|(_, report)| report?.key);
        let text = keys.find(|text| self.has_digest(text, digest)).ok_or(
            "no connected node has the new key; start the node at which the rotation began, or cancel the rotation",
        )?;
        self.blocking(move |this| {
            if this.staged(digest).is_none() {
                this.stage(&text)?;
            }
            Ok(text)
        })
        .await
    }

    /// Does this node's part of a phase. The error says what it waits for.
    pub(super) async fn work(self: &Arc<Self>, rotation: Rotation) -> Result<(), String> {
        let Rotation { kind, new, phase, .. } = rotation;
        // A cancelled rotation goes back to a key that no node has staged.
        let signs_with_new = move |this: &Self| Ok(signer(&this.files.config())?.signs_with(new));
        let needs_key = phase != RotationPhase::Remove || !self.blocking(signs_with_new).await?;
        let text = if needs_key { Some(self.new_key(new).await?) } else { None };
        self.blocking(move |this| match kind {
            KeyKind::Ca => this.change_authority(phase, text.as_deref()),
            KeyKind::Tls if phase == RotationPhase::Install => Ok(()),
            KeyKind::Tls => this.serve(rotation, &NewKey::from_pem(&text.unwrap_or_default())?),
        })
        .await
    }

    fn change_authority(&self, phase: RotationPhase, text: Option<&str>) -> Result<(), String> {
        let signer = signer(&self.files.config())?;
        let new = text.map(|text| NewAuthority::from_pem(text, &signer.cluster)).transpose()?;
        let steps = || {
            if let Some(new) = &new {
                signer.trust_also(new)?;
                if phase != RotationPhase::Install {
                    signer.sign_with(new)?;
                }
            }
            if phase == RotationPhase::Remove {
                signer.drop_other_authorities()?;
            }
            // The next phase relies on what the node has loaded, and not on its files.
            self.nodes.transport().map_or(Ok(()), |transport| transport.reload(transport.files()).map(drop))
        };
        steps().map_err(|error| error.to_string())
    }

    fn serve(&self, rotation: Rotation, new: &NewKey) -> Result<(), String> {
        let config = self.files.config();
        new.write(&config.tls_cert, &config.tls_key)?;
        // Devices of a stolen key need the spare one more than browsers need a trusted certificate.
        self.served.keep_issued(!rotation.is_spare);
        self.files.load_certificate()?;
        if self.served.current().pin_digest() != rotation.new {
            return Err("it serves the old key until ACME has issued a certificate for the new one".to_owned());
        }
        // A restore takes the key from the newest backup. Most nodes write none.
        _ = self.backups.request(Request::default());
        Ok(())
    }
}
