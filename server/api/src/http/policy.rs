//! Applies the policy to the routes for users.

use std::collections::BTreeSet;

use rove_core::policy::Action;
use rove_protocol::ids::AccountId;
use rove_protocol::registry::ErrorCode;

use super::api::Api;
use super::error::ApiError;
use crate::edge;

/// Refuses an action that the policy forbids to people.
pub(super) fn check(api: &Api, action: Action) -> Result<(), ApiError> {
    if action.is_allowed_by(api.hub().policy()) {
        return Ok(());
    }
    Err(ApiError::new(ErrorCode::Forbidden, "the policy of this server does not let users do this; ask its operator"))
}

/// Returns those of `wanted` that the policy does not hide from `account`.
pub(super) async fn findable(
    api: &Api,
    account: AccountId,
    wanted: BTreeSet<AccountId>,
) -> Result<BTreeSet<AccountId>, ApiError> {
    let found = edge::findable(&api.node_for(account), api.hub(), account, wanted).await;
    found.map_err(|code| ApiError::new(code, "the accounts cannot be looked up now; try again"))
}
