//! Finds the backend of an API key, and remembers it while the directory stays the same.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use rove_core::directory::backends::AppKeyRow;
use rove_core::directory::{AccountState, Digest};
use rove_protocol::ids::DeviceId;

use crate::http::api::Api;
use crate::http::auth::accounts;
use crate::http::error::ApiError;

/// An API key and its bot.
pub(super) struct KeyOwner {
    pub(super) key: AppKeyRow,
    pub(super) handle: String,
    pub(super) state: AccountState,
    /// The bot's only device, which all of its keys share.
    pub(super) device: DeviceId,
}

/// The keys that were found in one state of the directory. So there are at most as many as it has.
#[derive(Default)]
pub(in crate::http) struct KnownKeys(Mutex<(u64, HashMap<Digest, Arc<KeyOwner>>)>);

impl KeyOwner {
    /// Reads a key from the directory of this node, which may lag.
    pub(super) async fn read(api: &Api, digest: Digest) -> Result<Option<Arc<Self>>, ApiError> {
        let found = accounts::read(api, move |directory| {
            let Some(key) = directory.app_key(&digest)? else { return Ok(None) };
            let bot = directory.account(key.backend)?.zip(directory.devices_of(key.backend)?.pop());
            Ok(bot.map(|(bot, device)| Arc::new(Self { key, handle: bot.handle, state: bot.state, device: device.id })))
        });
        found.await
    }

    /// Returns a key without asking another node. `None` if it is unknown here, or if the node has
    /// no lease.
    pub(super) async fn leased(api: &Api, digest: Digest) -> Result<Option<Arc<Self>>, ApiError> {
        let Some(changes) = api.node().leased_directory() else { return Ok(None) };
        let KnownKeys(known) = &api.0.app_keys;
        if let (known_at, keys) = &*known.lock()
            && *known_at == changes
            && let Some(owner) = keys.get(&digest)
        {
            return Ok(Some(owner.clone()));
        }
        let found = Self::read(api, digest).await?;
        let (known_at, keys) = &mut *known.lock();
        if *known_at != changes {
            *known_at = changes;
            keys.clear();
        }
        keys.extend(found.clone().map(|owner| (digest, owner)));
        Ok(found)
    }
}
