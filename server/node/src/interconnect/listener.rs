//! Accepts connections on the cluster port and gives them to the tasks of the peers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use quinn::Incoming;
use rove_protocol::ids::NodeId;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::Shared;
use super::hello::{self, GreetError};
use super::io::LinkError;
use super::refusal::{FailureSource, Refusal, has_other_authority};
use super::{joining, registry};

pub(super) async fn listen(shared: Arc<Shared>, endpoint: quinn::Endpoint, stop: CancellationToken) {
    let mut greetings = JoinSet::new();
    loop {
        tokio::select! {
            () = stop.cancelled() => break,
            incoming = endpoint.accept() => match incoming {
                Some(incoming) => admit(&shared, incoming, &mut greetings),
                None => break,
            },
            Some(greeted) = greetings.join_next() => if let Err(error) = greeted {
                tracing::error!(%error, "a handshake task failed; this is a bug");
            },
        }
    }
    greetings.shutdown().await;
}

/// Starts a handshake, unless too many are in progress. This limits what a stranger can use up.
fn admit(shared: &Arc<Shared>, incoming: Incoming, greetings: &mut JoinSet<()>) {
    if greetings.len() >= registry::HANDSHAKES {
        incoming.refuse();
    } else if greetings.len() >= registry::RETRY_ABOVE && !incoming.remote_address_validated() && incoming.may_retry() {
        // Cannot fail after `may_retry`.
        let _ = incoming.retry();
    } else if joining::is_join(&incoming) {
        greetings.spawn(joining::serve(shared.clone(), incoming));
    } else {
        greetings.spawn(greet(shared.clone(), incoming));
    }
}

async fn greet(shared: Arc<Shared>, incoming: Incoming) {
    let remote = SocketAddr::new(incoming.remote_address().ip().to_canonical(), incoming.remote_address().port());
    let source = FailureSource::Address(remote.ip());
    let connected = async {
        // Uses the present certificate, which may have changed since the start.
        let connecting = incoming.accept_with(shared.trust.configs().server)?;
        timeout(registry::CONNECT_TIMEOUT, connecting).await.unwrap_or(Err(quinn::ConnectionError::TimedOut))
    };
    let connection = match connected.await {
        Ok(connection) => connection,
        Err(error) => {
            if has_other_authority(&error) {
                *shared.foreign.lock() = Some((remote, Instant::now()));
            }
            return shared.failures.log(source, &(&LinkError::from(error)).into());
        }
    };
    let candidate = match hello::answer(&shared, connection).await {
        Ok(candidate) => candidate,
        Err(GreetError::Link(error)) => return shared.failures.log(source, &(&error).into()),
        Err(error @ GreetError::Refused(claimed, _)) => return refused(&shared, claimed, source, &error),
    };
    let Some(peer) = shared.peer(candidate.hello.node) else { return };
    if let Err(full) = peer.candidates.try_send(candidate) {
        full.into_inner().refuse(&Refusal::Duplicate);
    }
}

/// Logs why a connection was refused: for the peer if its certificate proved who it is, otherwise
/// for the address.
fn refused(shared: &Shared, claimed: NodeId, source: FailureSource, error: &GreetError) {
    let GreetError::Refused(_, refusal) = error else { return };
    let is_it = matches!(refusal, Refusal::NotAllowed(_) | Refusal::Versions { .. } | Refusal::Resting);
    match shared.peer(claimed) {
        Some(peer) if is_it => peer.refused(shared, error),
        _ => shared.failures.log(source, &refusal.into()),
    }
}
