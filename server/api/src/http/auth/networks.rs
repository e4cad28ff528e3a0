//! Remembers the networks from which owners have signed in, in the directory. Guessing from
//! elsewhere does not lock an owner out of them, on any node and after any restart.

use std::net::IpAddr;

use rove_core::directory::{DAY_MS, Digest, DirectoryCommand, HandleLookup, LinkRow};
use rove_protocol::ids::AccountId;
use rove_server_node::limits::{Arrival, Network};

use super::accounts::read;
use crate::http::api::Api;
use crate::http::error::ApiError;

/// How long a network stays known. A year: people log in rarely, because devices stay logged in.
const KNOWN_MS: u64 = 365 * DAY_MS;

fn key(from: IpAddr, handle: &str) -> Digest {
    Digest::of_parts(&[b"network", Network::of(from).to_string().as_bytes(), handle.as_bytes()])
}

/// Counts an attempt to log in with a normalised handle. Reads the directory only if the result
/// depends on it.
pub(super) async fn attempt(api: &Api, from: IpAddr, handle: &str) -> Result<(), ApiError> {
    let limits = &api.0.limits;
    let now_ms = api.node().now_ms();
    if limits.admits_only_if_known(from, handle, now_ms) {
        let key = key(from, handle);
        if read(api, move |directory| directory.link(&key)).await?.is_some() {
            limits.know(from, handle, now_ms);
        }
    }
    Ok(limits.attempt(from, handle, now_ms)?)
}

/// Records a sign-in with a handle as the user has typed it. A failure does not undo the sign-in.
pub(super) async fn remember(api: &Api, from: IpAddr, handle: &str, account: AccountId) {
    api.hub().stats().arrived(Arrival::LogIn, account, from);
    let Ok(handle) = HandleLookup::parse(handle) else { return };
    if !api.0.limits.enabled() {
        return;
    }
    let link = LinkRow { key: key(from, handle.normalised()), account, expires_ms: api.node().now_ms() + KNOWN_MS };
    if let Err(error) = api.node().run(&DirectoryCommand::Link(link)).await {
        tracing::debug!(%error, "the network of a sign-in was not recorded");
    }
}
