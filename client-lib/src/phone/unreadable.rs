//! Opens a store for its logout, even if the app's secret store fails.

use std::sync::Arc;

use super::driver::{Hold, Shared};
use crate::store::is_secrets_failure;
use crate::{Client, Error, Options, SecretStore};

/// Stands for a secret store that cannot be read. It stores nothing, so the login stays whole if
/// the user does not log out after all.
#[derive(Debug)]
struct Unreadable(Arc<dyn SecretStore>);

impl SecretStore for Unreadable {
    fn get(&self, _: &str) -> Result<Option<Vec<u8>>, String> {
        Ok(None)
    }

    fn put(&self, _: &str, _: &[u8]) -> Result<(), String> {
        Err("it is not available".to_owned())
    }

    fn delete(&self, name: &str) -> Result<(), String> {
        self.0.delete(name)
    }
}

impl Hold<'_> {
    /// Like [`Hold::client`], but returns `None` if the device's secrets cannot be read.
    pub(super) async fn client_for_log_out(&self) -> Result<Option<Client>, Error> {
        self.client().await.or_else(|error| if is_secrets_failure(&error) { Ok(None) } else { Err(error) })
    }
}

impl Shared {
    /// Opens a store that has no client, without connecting. Returns `None` if it has no account.
    pub(super) async fn open_for_log_out(&self) -> Result<Option<Client>, Error> {
        let options = self.options_now()?;
        let secrets = options.secrets.clone().map(|secrets| Arc::new(Unreadable(secrets)) as Arc<dyn SecretStore>);
        match Box::pin(Client::open_logged_out(options.clone())).await {
            Err(error) if is_secrets_failure(&error) => {
                Box::pin(Client::open_logged_out(Options { secrets, ..options })).await.map_err(|_| error)
            }
            opened => opened,
        }
    }
}
