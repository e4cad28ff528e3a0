//! Authenticates a session and adds it to the registry, or returns the code to close the connection
//! with.

use std::sync::Arc;

use futures::future::BoxFuture;
use rove_core::directory::{AccountState, DeviceRow, Digest, DirectoryError, DirectoryRead};
use rove_protocol::error::Violation;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{DeviceTimes, Hello, Restore};
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::{ReadError, TransportError};
use rove_server_node::engine::CallError;
use subtle::ConstantTimeEq as _;

use super::Shared;
use super::hub::Subscriber;

#[derive(Clone, Copy)]
pub(super) struct Authenticated {
    pub(super) account: AccountId,
    pub(super) is_bot: bool,
    /// The last restore of the cluster, for `Welcome`.
    pub(super) restore: Option<Restore>,
    /// The value of [`rove_server_node::engine::Node::revocations`] before the device was looked up.
    revocations: u64,
}

fn last_restore(directory: &dyn DirectoryRead) -> Result<Option<Restore>, DirectoryError> {
    Ok(directory.restore()?.map(|row| Restore::new(row.restored_ms, row.backup_ms)))
}

/// Refuses a device that knows a later restore than this cluster (ROVE-6.2-12). The device may be
/// unknown here, and `Unauthenticated` would make it give up.
pub(super) async fn check_restore(edge: &Shared, times: DeviceTimes) -> Result<(), Failed> {
    if times.restored_ms > 0
        && let Ok(Ok(restore)) = edge.node.read_directory(last_restore).await
        && times.outdates(restore, edge.node.now_ms())
    {
        edge.node.stats().devices_refused_outdated.inc();
        return Err(Failed::Code(ErrorCode::Unavailable, "the device knows a later restore of the cluster"));
    }
    Ok(())
}

/// Checks the device's secret. Returns the account, or the code to close the connection with. An
/// unknown device and a wrong secret give the same code.
pub(super) async fn authenticate(edge: &Shared, hello: &Hello) -> Result<Authenticated, ErrorCode> {
    let device = hello.device;
    let revocations = edge.node.revocations();
    let read = move |directory: &dyn DirectoryRead| -> Result<_, DirectoryError> {
        let Some(row) = directory.device(device)? else { return Ok(None) };
        let state = directory.account(row.account)?.map(|account| (account.state, account.is_bot()));
        Ok(Some((row, state, last_restore(directory)?)))
    };
    let unknown = |found: &Result<Option<_>, DirectoryError>| matches!(found, Ok(None));
    let found = edge.node.read_directory_linearizable(unknown, read).await.map_err(CallError::code)?;
    let found = found.map_err(|error| {
        tracing::error!(%error, "the directory cannot be read");
        ErrorCode::Internal
    })?;
    let presented = Digest::of(&hello.secret);
    let expected = found.as_ref().map_or(Digest([0; 32]), |(row, ..)| row.secret);
    let matches = bool::from(presented.0.ct_eq(&expected.0));
    match found {
        Some((DeviceRow { revoked_ms: None, account, .. }, Some((AccountState::Active, is_bot)), restore))
            if matches =>
        {
            Ok(Authenticated { account, is_bot, restore, revocations })
        }
        Some((DeviceRow { revoked_ms: None, .. }, None, _)) if matches => Err(ErrorCode::Internal),
        Some(_) if matches => Err(ErrorCode::Revoked),
        _ => Err(ErrorCode::Unauthenticated),
    }
}

/// The entry of a session in the registry. Drop removes it.
pub(super) struct Registered {
    edge: Arc<Shared>,
    subscriber: Arc<Subscriber>,
}

impl Drop for Registered {
    fn drop(&mut self) {
        self.edge.hub.unregister(&self.subscriber);
    }
}

/// Registers an authenticated session, which closes the older session of its device.
///
/// The directory reports revocations only to registered sessions. So if any device was revoked
/// since the secret was checked, the secret is checked again.
pub(super) async fn enter(
    edge: Arc<Shared>,
    subscriber: Arc<Subscriber>,
    hello: Hello,
    authenticated: Authenticated,
) -> Result<Registered, Failed> {
    edge.hub.register(&subscriber);
    let registered = Registered { edge, subscriber };
    if registered.edge.node.revocations() == authenticated.revocations {
        return Ok(registered);
    }
    match authenticate(&registered.edge, &hello).await {
        Ok(_) => Ok(registered),
        Err(code) => Err(Failed::Code(code, "no longer authenticated")),
    }
}

pub(super) type Entering = BoxFuture<'static, Result<Registered, Failed>>;

pub(super) enum Entry {
    Registered(Registered),
    /// The session started early. It is registered when the handshake is complete.
    Entering(Entering),
}

/// Waits for the registration of the session. Never returns if none is in progress.
pub(super) async fn entered(entering: &mut Option<Entering>) -> Result<Registered, Failed> {
    match entering {
        Some(entering) => entering.await,
        None => std::future::pending().await,
    }
}

/// Returns the code and the reason for closing a connection whose control stream has failed. `None`
/// if the connection itself is gone.
pub(super) fn control_stream_error(error: &TransportError) -> Option<(ErrorCode, String)> {
    match error {
        TransportError::Reset(_) | TransportError::Stopped(_) | TransportError::EarlyDataRejected => {
            Some((ErrorCode::None, "the client aborted the control stream".to_owned()))
        }
        TransportError::Closed { .. } | TransportError::Lost(_) => None,
    }
}

pub(super) enum Failed {
    Read(ReadError),
    Code(ErrorCode, &'static str),
}

impl<E: Into<ReadError>> From<E> for Failed {
    fn from(error: E) -> Self {
        Self::Read(error.into())
    }
}

impl Failed {
    pub(super) fn verdict(self) -> Option<(ErrorCode, String)> {
        match self {
            Self::Code(code, reason) => Some((code, reason.to_owned())),
            Self::Read(ReadError::Violation(violation)) => Some((violation.code(), violation.to_string())),
            Self::Read(ReadError::Transport(error)) => control_stream_error(&error),
        }
    }
}

pub(super) fn timed_out(what: &'static str) -> Failed {
    Failed::from(Violation::Timeout { what })
}
