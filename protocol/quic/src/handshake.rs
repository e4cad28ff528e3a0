//! Runs the TLS handshake of a server's QUIC connections, and frees rustls's state afterwards.
//!
//! QUIC needs only two secrets after the handshake, to update its keys. quinn's own adapter keeps
//! all of rustls's connection: 4 kB for each idle session, with secrets that nothing uses again.
//! Without them, a server cannot export keying material.

use std::any::Any;
use std::sync::Arc;

use quinn::crypto::rustls::{HandshakeData, QuicServerConfig};
use quinn::crypto::{self, ExportKeyingMaterialError, HeaderKey, KeyPair, Keys, PacketKey, UnsupportedVersion};
use quinn_proto::transport_parameters::TransportParameters;
use quinn_proto::{ConnectionId, Side, TransportError, TransportErrorCode};
use rustls::quic::{KeyChange, Secrets, ServerConnection, Suite, Version};
use rustls::{AlertDescription, CipherSuite};

use crate::errors::TlsError;

/// Starts the handshakes of a server.
pub(crate) struct ServerTls {
    tls: Arc<rustls::ServerConfig>,
    /// Protects the packets that precede a connection.
    quinn: QuicServerConfig,
    initial: Suite,
}

impl ServerTls {
    pub(crate) fn new(tls: rustls::ServerConfig) -> Result<Self, TlsError> {
        let invalid = |error: &dyn std::error::Error| TlsError::Config(error.to_string());
        let tls = Arc::new(tls);
        let mut suites = tls.crypto_provider().cipher_suites.iter();
        let initial = suites
            .find(|suite| suite.suite() == CipherSuite::TLS13_AES_128_GCM_SHA256)
            .and_then(|suite| suite.tls13()?.quic_suite())
            .ok_or_else(|| TlsError::Config("QUIC needs the cipher suite TLS13_AES_128_GCM_SHA256".to_owned()))?;
        // `start_session` cannot return this error.
        ServerConnection::new(tls.clone(), Version::V1, Vec::new()).map_err(|error| invalid(&error))?;
        let quinn = QuicServerConfig::with_initial(tls.clone(), initial).map_err(|error| invalid(&error))?;
        Ok(Self { tls, quinn, initial })
    }
}

impl crypto::ServerConfig for ServerTls {
    fn initial_keys(&self, version: u32, dst_cid: &ConnectionId) -> Result<Keys, UnsupportedVersion> {
        self.quinn.initial_keys(version, dst_cid)
    }

    fn retry_tag(&self, version: u32, orig_dst_cid: &ConnectionId, packet: &[u8]) -> [u8; 16] {
        self.quinn.retry_tag(version, orig_dst_cid, packet)
    }

    fn start_session(self: Arc<Self>, version: u32, params: &TransportParameters) -> Box<dyn crypto::Session> {
        // quinn also accepts the drafts 29 to 32, which have other salts.
        let version = if (0xff00_001d..=0xff00_0020).contains(&version) { Version::V1Draft } else { Version::V1 };
        let mut encoded = Vec::new();
        params.write(&mut encoded);
        let tls = ServerConnection::new(self.tls.clone(), version, encoded).ok().map(Box::new);
        Box::new(Handshake { tls, version, initial: self.initial, negotiated: None, secrets: None })
    }
}

struct Handshake {
    /// `None` once the handshake is complete and its tickets are written.
    tls: Option<Box<ServerConnection>>,
    version: Version,
    initial: Suite,
    /// `None` until the protocol is negotiated.
    negotiated: Option<HandshakeData>,
    /// The secrets of the next key update.
    secrets: Option<Secrets>,
}

impl crypto::Session for Handshake {
    fn initial_keys(&self, dst_cid: &ConnectionId, side: Side) -> Keys {
        boxed(self.initial.keys(dst_cid, side.into(), self.version))
    }

    fn handshake_data(&self) -> Option<Box<dyn Any>> {
        let HandshakeData { protocol, server_name } = self.negotiated.as_ref()?;
        Some(Box::new(HandshakeData { protocol: protocol.clone(), server_name: server_name.clone() }))
    }

    /// Clients log in with a secret, and not with a certificate.
    fn peer_identity(&self) -> Option<Box<dyn Any>> {
        None
    }

    fn early_crypto(&self) -> Option<(Box<dyn HeaderKey>, Box<dyn PacketKey>)> {
        let keys = self.tls.as_ref()?.zero_rtt_keys()?;
        Some((Box::new(keys.header), Box::new(keys.packet)))
    }

    /// Only a client has this answer.
    fn early_data_accepted(&self) -> Option<bool> {
        None
    }

    fn is_handshaking(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.is_handshaking())
    }

    /// Returns true once, when the protocol is negotiated.
    fn read_handshake(&mut self, bytes: &[u8]) -> Result<bool, TransportError> {
        // A client has no TLS message after its `Finished` (RFC 9001, sections 4.4 and 6).
        let Some(tls) = &mut self.tls else {
            return Err(failure(Some(AlertDescription::UnexpectedMessage), "a TLS message after the handshake"));
        };
        if let Err(error) = tls.read_hs(bytes) {
            return Err(failure(tls.alert(), &error.to_string()));
        }
        // After a `HelloRetryRequest`, only the client's second message selects the protocol.
        let is_new = self.negotiated.is_none() && (tls.alpn_protocol().is_some() || !tls.is_handshaking());
        if is_new {
            let protocol = tls.alpn_protocol().map(Vec::from);
            self.negotiated = Some(HandshakeData { protocol, server_name: tls.server_name().map(str::to_owned) });
        }
        Ok(is_new)
    }

    fn transport_parameters(&self) -> Result<Option<TransportParameters>, TransportError> {
        let encoded = self.tls.as_ref().and_then(|tls| tls.quic_transport_parameters());
        Ok(encoded.map(|mut encoded| TransportParameters::read(Side::Server, &mut encoded)).transpose()?)
    }

    fn write_handshake(&mut self, bytes: &mut Vec<u8>) -> Option<Keys> {
        let tls = self.tls.as_mut()?;
        match tls.write_hs(bytes) {
            Some(KeyChange::Handshake { keys }) => Some(boxed(keys)),
            Some(KeyChange::OneRtt { keys, next }) => {
                self.secrets = Some(next);
                Some(boxed(keys))
            }
            None => {
                // Without new keys, rustls has written all its messages.
                if !tls.is_handshaking() {
                    self.tls = None;
                }
                None
            }
        }
    }

    fn next_1rtt_keys(&mut self) -> Option<KeyPair<Box<dyn PacketKey>>> {
        let keys = self.secrets.as_mut()?.next_packet_keys();
        Some(KeyPair { local: Box::new(keys.local), remote: Box::new(keys.remote) })
    }

    /// Only a client gets a Retry.
    fn is_valid_retry(&self, _: &ConnectionId, _: &[u8], _: &[u8]) -> bool {
        false
    }

    fn export_keying_material(&self, _: &mut [u8], _: &[u8], _: &[u8]) -> Result<(), ExportKeyingMaterialError> {
        Err(ExportKeyingMaterialError)
    }
}

fn boxed(keys: rustls::quic::Keys) -> Keys {
    Keys {
        header: KeyPair { local: Box::new(keys.local.header), remote: Box::new(keys.remote.header) },
        packet: KeyPair { local: Box::new(keys.local.packet), remote: Box::new(keys.remote.packet) },
    }
}

fn failure(alert: Option<AlertDescription>, reason: &str) -> TransportError {
    let code = alert.map_or(TransportErrorCode::PROTOCOL_VIOLATION, |alert| TransportErrorCode::crypto(alert.into()));
    TransportError { code, frame: None, reason: reason.to_owned() }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use quinn::crypto::rustls::QuicClientConfig;
    use quinn::crypto::{ClientConfig as _, Session};
    use rove_protocol::registry::ALPN;
    use rustls::crypto::{CryptoProvider, SupportedKxGroup, ring::kx_group};

    use super::*;
    use crate::{SessionStore, Trust, accept_early_data, provider, rustls_config, spki_pin};

    const NAME: &str = "rove.test";

    /// The settings of a server, and of a client with quinn's own adapter.
    struct Ends(Arc<dyn crypto::ServerConfig>, Arc<QuicClientConfig>);

    impl Ends {
        fn new(group: &'static dyn SupportedKxGroup) -> Self {
            let key = rcgen::generate_simple_self_signed([NAME.to_owned()]).unwrap();
            let provider = CryptoProvider { kx_groups: vec![group], ..CryptoProvider::clone(&provider()) };
            let mut tls = rustls::ServerConfig::builder_with_provider(Arc::new(provider))
                .with_safe_default_protocol_versions()
                .unwrap()
                .with_no_client_auth()
                .with_single_cert(vec![key.cert.der().clone()], key.signing_key.serialize_der().try_into().unwrap())
                .unwrap();
            tls.alpn_protocols = vec![ALPN.to_vec()];
            accept_early_data(&mut tls, Arc::new(SessionStore::new(4)));
            let client = rustls_config(&Trust::Pins(vec![spki_pin(key.cert.der()).unwrap()]), ALPN).unwrap();
            Self(Arc::new(ServerTls::new(tls).unwrap()), Arc::new(client.try_into().unwrap()))
        }

        fn start(&self) -> (Box<dyn Session>, Box<dyn Session>) {
            let params = TransportParameters::read(Side::Client, &mut &[][..]).unwrap();
            (self.0.clone().start_session(1, &params), self.1.clone().start_session(1, NAME, &params).unwrap())
        }

        fn shake_hands(&self) -> (Box<dyn Session>, Box<dyn Session>) {
            let (mut server, mut client) = self.start();
            for _ in 0..2 {
                flight(&mut *client, &mut *server);
                flight(&mut *server, &mut *client);
            }
            assert!(!server.is_handshaking() && !client.is_handshaking());
            (server, client)
        }
    }

    /// Delivers all that one end has to say. Returns whether the other end reports its protocol.
    fn flight(from: &mut dyn Session, to: &mut dyn Session) -> bool {
        let mut reports = false;
        loop {
            let mut bytes = Vec::new();
            let keys = from.write_handshake(&mut bytes);
            if !bytes.is_empty() {
                reports |= to.read_handshake(&bytes).unwrap();
            } else if keys.is_none() {
                return reports;
            }
        }
    }

    fn protocol(session: &dyn Session) -> Option<Vec<u8>> {
        session.handshake_data()?.downcast::<HandshakeData>().unwrap().protocol
    }

    fn opens(sender: &dyn PacketKey, receiver: &dyn PacketKey) -> bool {
        let mut packet = vec![0; 8 + sender.tag_len()];
        sender.encrypt(1, &mut packet, 0);
        receiver.decrypt(1, &[], &mut BytesMut::from(&packet[..])).is_ok()
    }

    #[test]
    fn the_state_of_tls_is_freed_and_keys_can_still_be_updated() {
        let (mut server, mut client) = Ends::new(kx_group::X25519).shake_hands();
        assert_eq!(server.transport_parameters(), Ok(None), "only the state of TLS has them");
        assert_eq!(protocol(&*server).as_deref(), Some(ALPN));
        for _ in 0..3 {
            let ours = server.next_1rtt_keys().unwrap();
            let theirs = client.next_1rtt_keys().unwrap();
            assert!(opens(&*ours.local, &*theirs.remote) && opens(&*theirs.local, &*ours.remote));
        }
    }

    #[test]
    fn the_client_gets_a_ticket_for_early_data() {
        let ends = Ends::new(kx_group::X25519);
        ends.shake_hands();
        let (mut server, mut client) = ends.start();
        let (_, theirs) = client.early_crypto().unwrap();
        flight(&mut *client, &mut *server);
        assert!(opens(&*theirs, &*server.early_crypto().unwrap().1));
    }

    #[test]
    fn a_message_after_the_handshake_is_refused() {
        let (mut server, _) = Ends::new(kx_group::X25519).shake_hands();
        let key_update = [24, 0, 0, 1, 0];
        assert_eq!(server.read_handshake(&key_update).unwrap_err().code, TransportErrorCode::crypto(10));
    }

    #[test]
    fn the_protocol_is_reported_after_a_hello_retry_request() {
        // The client's first message has only a key for X25519.
        let (mut server, mut client) = Ends::new(kx_group::SECP256R1).start();
        assert!(!flight(&mut *client, &mut *server));
        flight(&mut *server, &mut *client);
        assert!(flight(&mut *client, &mut *server));
        assert_eq!(protocol(&*server).as_deref(), Some(ALPN));
    }
}
