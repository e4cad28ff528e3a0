//! The steps that the calls, the export and the import share.

use rove_protocol::message::Body;
use rove_protocol::registry::{ErrorCode, Method};

use super::refused;
use crate::api::reply::Read;
use crate::api::{Api, Shell, request};
use crate::client::Client;
use crate::encryption::Mls;
use crate::error::{Error, ErrorKind};

/// The time between two looks at the state of the client.
pub(super) const LOOK_EVERY_MS: u64 = 50;
/// How often a request of a transfer is tried. Each try waits up to 20 s for a connection.
pub(super) const TRIES: u32 = 3;

impl<S: Shell> Api<S> {
    /// Makes a request of a transfer. It outlasts a short outage.
    pub(super) async fn patiently<T>(&self, method: Method, body: &impl Body, read: Read<T>) -> Result<T, Error> {
        for _ in 1..TRIES {
            match self.ask(Ok(request(method, body)), read).await {
                Err(error) if error.kind() == ErrorKind::Offline => {}
                result => return result,
            }
        }
        self.ask(Ok(request(method, body)), read).await
    }

    /// Waits before the next look at the client. Fails if it is closed.
    pub(super) async fn pause(&self) -> Result<(), Error> {
        self.0.sleep(LOOK_EVERY_MS).await;
        self.0.look(Client::closed).map_or(Ok(()), |code| Err(Error::Closed(code)))
    }

    pub(super) fn with_mls<T>(&self, work: impl FnOnce(&dyn Mls) -> Result<T, Error>) -> Result<T, Error> {
        let unsupported = || refused(ErrorCode::Unsupported, "this app runs without end-to-end encryption");
        self.0.look(|core| work(core.mls().ok_or_else(unsupported)?))
    }
}
