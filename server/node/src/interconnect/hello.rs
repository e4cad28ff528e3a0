//! The handshake on a new connection: both nodes send a `Hello`, and each checks the other's.

use bytes::Bytes;
use quinn::{Connection, ConnectionError, SendStream};
use rove_protocol::ids::NodeId;
use rustls_pki_types::CertificateDer;

use super::frame::{Body as _, Hello};
use super::io::{FrameReader, LinkError, begin, close, skip};
use super::refusal::Refusal;
use super::registry::{self, FrameType, StreamType};
use super::{Shared, trust};

/// The control stream goes before bulk data.
const CONTROL_PRIORITY: i32 = 2;

/// The identity of a peer, from its `Hello`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerHello {
    /// The node's id. Its certificate confirms it.
    pub node: NodeId,
    /// The id of the peer's data directory. It changes with the disk.
    pub store: [u8; 16],
    /// The number of times that the peer was started with this directory. A lower number than
    /// before means an old copy of the disk.
    pub incarnation: u64,
    /// The formation state at the time of the connection. [`super::PeerSink::formation`] receives
    /// changes.
    pub formation: Bytes,
    /// The lowest and the highest protocol version that the peer speaks.
    pub versions: (u32, u32),
    /// The protocol version in use.
    pub version: u32,
    pub program: String,
}

/// A connection that passed all checks of this node, but is not in use yet.
#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) connection: Connection,
    pub(super) send: SendStream,
    pub(super) recv: FrameReader,
    pub(super) hello: PeerHello,
    /// Whether this node dialled. If not, it has not sent its own `Hello` yet.
    pub(super) dialled: bool,
}

impl Candidate {
    pub(super) fn refuse(&self, refusal: &Refusal) {
        close(&self.connection, refusal.code(), &refusal.to_string());
    }

    /// Sends this node's `Hello`, unless it dialled and has sent it. The peer may send messages
    /// after it.
    pub(super) async fn answer(&mut self, shared: &Shared) -> Result<(), LinkError> {
        if !self.dialled {
            let hello = shared.hello().to_frame();
            let written = tokio::time::timeout(registry::HELLO_TIMEOUT, self.send.write_chunk(hello)).await;
            written.map_err(|_| LinkError::Timeout("Hello to be sent"))??;
        }
        Ok(())
    }
}

#[derive(Debug)]
pub(super) enum GreetError {
    /// The connection failed, or the peer violated the protocol.
    Link(LinkError),
    Refused(NodeId, Refusal),
}

impl From<LinkError> for GreetError {
    fn from(error: LinkError) -> Self {
        Self::Link(error)
    }
}

impl From<ConnectionError> for GreetError {
    fn from(error: ConnectionError) -> Self {
        Self::Link(error.into())
    }
}

/// Performs the handshake with the node `expected`, which this node has dialled.
pub(super) async fn dial(shared: &Shared, connection: Connection, expected: NodeId) -> Result<Candidate, GreetError> {
    let greeting = async {
        let (mut send, recv) = connection.open_bi().await?;
        begin(&mut send, StreamType::CONTROL, CONTROL_PRIORITY).await?;
        send.write_chunk(shared.hello().to_frame()).await.map_err(LinkError::from)?;
        let mut recv = FrameReader::new(recv, registry::CONTROL_FRAME);
        let hello = read_hello(&mut recv).await?;
        Ok::<_, GreetError>((send, recv, hello))
    };
    let (send, recv, hello) = in_time(&connection, greeting).await?;
    let refuse = |refusal| GreetError::Refused(expected, refusal);
    if hello.node != expected {
        let cluster = shared.config.name.clone();
        return Err(refuse(Refusal::OtherNode { claimed: hello.node, cluster }))
            .inspect_err(|error| close_with_error(&connection, error));
    }
    let hello = check(shared, hello).await.map_err(refuse).inspect_err(|error| close_with_error(&connection, error))?;
    Ok(Candidate { connection, send, recv, hello, dialled: true })
}

/// Performs the handshake with a node that has dialled this one, except for the answer. Checks that
/// the certificate belongs to the node that `Hello` claims.
pub(super) async fn answer(shared: &Shared, connection: Connection) -> Result<Candidate, GreetError> {
    let greeting = async {
        let (send, recv) = connection.accept_bi().await?;
        let mut recv = FrameReader::new(recv, registry::CONTROL_FRAME);
        match recv.stream_type().await? {
            Some(StreamType::CONTROL) => {}
            Some(other) => return Err(LinkError::StreamType(other).into()),
            None => return Err(LinkError::Ended(StreamType::CONTROL).into()),
        }
        let hello = read_hello(&mut recv).await?;
        Ok::<_, GreetError>((send, recv, hello))
    };
    let (send, recv, hello) = in_time(&connection, greeting).await?;
    // Fails only on a closed stream, which writing reports.
    let _ = send.set_priority(CONTROL_PRIORITY);
    let node = hello.node;
    let checked = match check_certificate(shared, &connection, &hello) {
        Ok(()) => check(shared, hello).await,
        Err(refusal) => Err(refusal),
    };
    let refused = |refusal| GreetError::Refused(node, refusal);
    let hello = checked.map_err(refused).inspect_err(|error| close_with_error(&connection, error))?;
    Ok(Candidate { connection, send, recv, hello, dialled: false })
}

async fn read_hello(recv: &mut FrameReader) -> Result<Hello, LinkError> {
    while let Some((frame_type, body)) = recv.next().await? {
        if frame_type == FrameType::HELLO {
            return Ok(Hello::read(body)?);
        }
        skip(frame_type)?;
    }
    Err(LinkError::Ended(StreamType::CONTROL))
}

async fn in_time<T>(
    connection: &Connection,
    greeting: impl Future<Output = Result<T, GreetError>>,
) -> Result<T, GreetError> {
    let greeted = tokio::time::timeout(registry::HELLO_TIMEOUT, greeting).await;
    greeted
        .unwrap_or(Err(GreetError::Link(LinkError::Timeout("Hello"))))
        .inspect_err(|error| close_with_error(connection, error))
}

/// Closes the connection with the reason of the error.
fn close_with_error(connection: &Connection, error: &GreetError) {
    match error {
        GreetError::Link(error) => close(connection, error.close_code(), &error.to_string()),
        GreetError::Refused(_, refusal) => close(connection, refusal.code(), &refusal.to_string()),
    }
}

/// Checks that the certificate belongs to the claimed node. TLS has checked its signature and its
/// dates.
fn check_certificate(shared: &Shared, connection: &Connection, hello: &Hello) -> Result<(), Refusal> {
    let ours = &shared.config.name;
    if hello.cluster != *ours {
        return Err(Refusal::OtherCluster { theirs: hello.cluster.clone(), ours: ours.clone() });
    }
    let chain =
        connection.peer_identity().and_then(|identity| identity.downcast::<Vec<CertificateDer<'static>>>().ok());
    let own = chain.as_ref().and_then(|chain| chain.first());
    if own.is_some_and(|certificate| trust::is_of_node(certificate, ours, hello.node)) {
        Ok(())
    } else {
        Err(Refusal::OtherNode { claimed: hello.node, cluster: ours.clone() })
    }
}

async fn check(shared: &Shared, hello: Hello) -> Result<PeerHello, Refusal> {
    let config = &shared.config;
    if hello.cluster != config.name {
        return Err(Refusal::OtherCluster { theirs: hello.cluster, ours: config.name.clone() });
    }
    if hello.node == config.node {
        return Err(Refusal::OwnId(hello.node));
    }
    let theirs = (hello.lowest, hello.highest);
    let ours = config.versions;
    let version = theirs.1.min(ours.1);
    if version < theirs.0.max(ours.0) {
        return Err(Refusal::Versions { theirs, ours });
    }
    if shared.peer(hello.node).is_some_and(|peer| peer.is_resting()) {
        return Err(Refusal::Resting);
    }
    let hello = PeerHello {
        node: hello.node,
        store: hello.store,
        incarnation: hello.incarnation,
        formation: hello.formation,
        versions: theirs,
        version,
        program: hello.program,
    };
    // Unknown nodes are checked too: they may become peers, and the reason contains advice for the
    // operator.
    let sink = shared.sink.clone();
    let asked = tokio::task::spawn_blocking(move || sink.hello_allowed(&hello).map(|()| hello)).await;
    // A join error means a bug, or that the runtime is shutting down.
    let hello = asked.unwrap_or_else(|error| Err(error.to_string().into())).map_err(Refusal::from)?;
    // The check may have adopted a member map that makes the node a peer.
    if shared.peer(hello.node).is_some() { Ok(hello) } else { Err(Refusal::UnknownNode(hello.node)) }
}
