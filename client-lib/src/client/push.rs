//! Registration for push notifications.

use rove_client_core::requests::push::PushRegistration;

use super::Client;
use crate::notification::NotificationAccess;
use crate::{Error, ServerAddress};

/// Limit of nodes in a [`NotificationAccess`], as in a server address.
const NODES: usize = 9;

impl Client {
    /// Registers this device for push notifications, and replaces its earlier registration. Call it
    /// at each start of the app: the tokens of push services change, and so do the nodes of a
    /// cluster.
    ///
    /// Returns the value that another process needs to read a notification, see
    /// [`read_notification`](crate::read_notification). Store it where the app's notification
    /// extension can read it, such as a shared key chain.
    ///
    /// # Errors
    /// - [`Error::Server`] with `Unsupported` if the server does not support this push service or
    ///   has no keys for it.
    /// - [`Error::TooLong`] if the device's address at the push service is too long.
    /// - [`Error::InvalidArgument`] if the quiet hours are not minutes of a day.
    pub async fn register_push(&self, registration: PushRegistration) -> Result<NotificationAccess, Error> {
        let reader = self.api().register_push(registration).await?;
        let access = NotificationAccess::new(self.cluster(), reader);
        Ok(match self.inner.store.path().filter(|_| cfg!(feature = "encryption")) {
            Some(path) => access.with_store(path),
            None => access,
        })
    }

    /// Ends the push notifications of this device. The value that [`Client::register_push`]
    /// returned becomes invalid.
    pub async fn unregister_push(&self) -> Result<(), Error> {
        self.api().unregister_push().await
    }

    /// Returns the server's address with all nodes and keys that the client knows.
    pub(crate) fn cluster(&self) -> ServerAddress {
        let trusted = self.inner.client().trusted_address(&self.inner.server.to_string());
        let mut server = trusted.parse().unwrap_or_else(|_| self.inner.server.clone());
        let given = server.nodes();
        let known = {
            let client = self.inner.client();
            let nodes = client.nodes();
            nodes.home().map(str::to_owned).into_iter().chain(nodes.elsewhere())
        };
        server.others.extend(known.filter(|node| !given.contains(node)));
        server.others.truncate(NODES - 1);
        server
    }
}
