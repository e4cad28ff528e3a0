//! The options of a client, and the store for its secrets.

use std::fmt;
use std::sync::Arc;

use rove_client::{Options as RustOptions, StoreLocation};

use crate::error::RoveError;
use crate::types::accepted;
use crate::types::app::Risk;

/// The options of a client.
#[derive(uniffi::Record)]
pub struct Options {
    /// The path of the store, a file that is created if it does not exist. Each account on a device
    /// needs its own store.
    pub store: String,
    /// A separate store for the device's secrets, such as the key chain. By default they are in the
    /// store.
    #[uniffi(default = None)]
    pub secrets: Option<Arc<dyn SecretStore>>,
    /// Name and version of your app, such as `my app 1.0`, for the server's logs. At most 64 bytes.
    #[uniffi(default = None)]
    pub app: Option<String>,
    /// The name of this device in the account's list of devices.
    #[uniffi(default = None)]
    pub device_name: Option<String>,
    /// An invitation for `Client::sign_up`, if the server requires one.
    #[uniffi(default = None)]
    pub invitation: Option<String>,
    /// Whether the app is on screen, so that the account appears online to others. Change it later
    /// with `Client::set_foreground`.
    #[uniffi(default = true)]
    pub foreground: bool,
    /// With `Risk::HistoryLoss`, a login or signup may delete the encrypted and unsent messages of
    /// another account from the store. A `Phone` ignores it: call `Phone::log_out` instead.
    #[uniffi(default = None)]
    pub accept: Option<Risk>,
}

impl TryFrom<Options> for RustOptions {
    type Error = RoveError;

    fn try_from(options: Options) -> Result<Self, RoveError> {
        if options.store.is_empty() {
            return Err(RoveError::invalid("the path of the store is empty"));
        }
        let defaults = Self::new(StoreLocation::File(options.store.into()));
        Ok(Self {
            name: options.app.unwrap_or_else(|| defaults.name.clone()),
            secrets: options.secrets.map(|secrets| Arc::new(Secrets(secrets)) as Arc<dyn rove_client::SecretStore>),
            device_name: options.device_name,
            invitation: options.invitation,
            foreground: options.foreground,
            accept: accepted(options.accept)?,
            ..defaults
        })
    }
}

/// The error of an app's [`SecretStore`].
#[derive(Debug, thiserror::Error, uniffi::Error)]
pub enum SecretError {
    /// The secret cannot be read or stored now. The reason is for the log.
    #[error("{reason}")]
    Failed { reason: String },
}

/// Converts any other exception of the app's code.
impl From<uniffi::UnexpectedUniFFICallbackError> for SecretError {
    fn from(error: uniffi::UnexpectedUniFFICallbackError) -> Self {
        Self::Failed { reason: error.reason }
    }
}

/// A store for secrets that the app provides, such as the key chain of iOS, Android's key store or
/// the Secret Service.
///
/// The secrets are then not in the client's store, so a copy of that store is not enough to log in.
/// Use entries that can be read and changed while the device is locked, because the client also
/// works in the background.
///
/// The functions are called on threads of the library. They may block, but the client's store waits
/// for them.
#[uniffi::export(with_foreign)]
pub trait SecretStore: Send + Sync {
    /// Returns the secret with this name, or nothing if there is none. If it cannot be read now,
    /// throw an error. Otherwise the device would have to log in again.
    fn get(&self, name: String) -> Result<Option<Vec<u8>>, SecretError>;

    /// Stores a secret. Replaces an earlier one with this name.
    fn put(&self, name: String, secret: Vec<u8>) -> Result<(), SecretError>;

    /// Deletes the secret with this name, if there is one.
    fn delete(&self, name: String) -> Result<(), SecretError>;
}

struct Secrets(Arc<dyn SecretStore>);

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretStore")
    }
}

impl rove_client::SecretStore for Secrets {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, String> {
        self.0.get(name.to_owned()).map_err(|error| error.to_string())
    }

    fn put(&self, name: &str, secret: &[u8]) -> Result<(), String> {
        self.0.put(name.to_owned(), secret.to_vec()).map_err(|error| error.to_string())
    }

    fn delete(&self, name: &str) -> Result<(), String> {
        self.0.delete(name.to_owned()).map_err(|error| error.to_string())
    }
}
