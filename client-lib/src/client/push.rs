//! Registration for push notifications.

use super::Client;
use crate::ServerAddress;
use crate::notification::NotificationAccess;

/// Limit of nodes in a [`NotificationAccess`], as in a server address.
const NODES: usize = 9;

impl Client {
    /// Returns what another process needs to read notifications with the token `reader`.
    pub(super) fn notification_access(&self, reader: String) -> NotificationAccess {
        let access = NotificationAccess::new(self.cluster(), reader);
        match self.inner.store.path() {
            Some(path) if cfg!(feature = "encryption") => access.with_store(path),
            _ => access,
        }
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
