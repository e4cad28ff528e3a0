//! Fetches the new events of a large group, which the server does not send by itself
//! (decision "Fan-out").

use rove_protocol::message::{Fetch, FetchUp};
use rove_protocol::registry::ErrorCode;

use super::loader::Load;

pub(crate) async fn pull(mut load: Load, fetch: Fetch) {
    let id = fetch.conversation;
    let failure = match load.fetch(FetchUp::Fetch(fetch)).await {
        // The replica lags: it knows the head and not the events.
        Ok(page) if page.events.is_empty() && page.unavailable.is_empty() => Some(ErrorCode::Behind),
        Ok(page) => (!load.append(id, page).await).then_some(ErrorCode::Internal),
        Err(code) => Some(code),
    };
    load.base.exchange.pulled(&mut load.io, &mut load.base.table, id, failure);
}
