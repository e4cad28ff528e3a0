//! Hides strangers from a user: all of them if `policy.find_accounts` is off, and otherwise other
//! backends with their users.
//!
//! Every answer that names or confirms an account passes [`findable`]. A hidden account looks like
//! one that does not exist.

use std::collections::BTreeSet;

use futures::future::try_join_all;
use rove_core::directory::{DirectoryError, DirectoryRead};
use rove_core::policy::{Action, FellowSearch};
use rove_core::push::look::People as _;
use rove_protocol::ids::{AccountId, PartitionId};
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::{CallError, Node};

use super::hub::Hub;
use super::requests::control::{self, ANSWER_WITHIN};

/// Rows that one step reads, mostly keys of scans: a few milliseconds. They count as one request.
const STEP: usize = 4_096;

/// Returns those of `wanted` that `account` may know of. `node` must read for this account.
pub(crate) async fn findable(
    node: &Node,
    hub: &Hub,
    account: AccountId,
    wanted: BTreeSet<AccountId>,
) -> Result<BTreeSet<AccountId>, ErrorCode> {
    let policy = hub.policy();
    let finds_strangers = Action::FindStranger.is_allowed_by(policy);
    if finds_strangers && policy.cross_backends {
        return Ok(wanted);
    }
    let all = wanted.clone();
    let read = node.read_directory(move |rows| -> Result<_, DirectoryError> {
        let backend = rows.app_user_of(account)?.map(|row| row.backend);
        let public = match backend {
            Some(backend) if finds_strangers => outside_other_backends(rows, backend, all)?,
            // Bots are the operator's own programs.
            None if finds_strangers || rows.account(account)?.is_some_and(|row| row.is_bot()) => all,
            _ => BTreeSet::new(),
        };
        Ok((backend, public))
    });
    let (backend, mut found) = control::directory(read.await)?;
    // A backend also acts in conversations of which it is no member. A block must be able to end.
    let is_known = |other: &AccountId| *other == account || Some(*other) == backend || hub.has_blocked(account, *other);
    found.extend(wanted.iter().copied().filter(is_known));
    let both = async move {
        found.extend(search(node, hub, account, &wanted - &found).await?);
        if found != wanted {
            // This node may not have their conversation yet (decision "Stale replicas never deny").
            let partitions: Vec<_> = (1..=node.partitions()).map(|number| node.catch_up(PartitionId(number))).collect();
            try_join_all(partitions).await.map_err(CallError::code)?;
            found.extend(search(node, hub, account, &wanted - &found).await?);
        }
        Ok(found)
    };
    Box::pin(tokio::time::timeout(ANSWER_WITHIN, both)).await.unwrap_or(Err(ErrorCode::Unavailable))
}

/// Returns the accounts that are neither another backend nor a user of one.
fn outside_other_backends(
    rows: &dyn DirectoryRead,
    own: AccountId,
    accounts: BTreeSet<AccountId>,
) -> Result<BTreeSet<AccountId>, DirectoryError> {
    let mut outside = BTreeSet::new();
    for account in accounts {
        let is_foreign = match rows.app_user_of(account)? {
            Some(user) => user.backend != own,
            None => account != own && !rows.app_keys(account)?.is_empty(),
        };
        outside.extend((!is_foreign).then_some(account));
    }
    Ok(outside)
}

/// Searches in short steps, between which other accounts have their turns.
async fn search(
    node: &Node,
    hub: &Hub,
    account: AccountId,
    wanted: BTreeSet<AccountId>,
) -> Result<BTreeSet<AccountId>, ErrorCode> {
    let mut search = FellowSearch::new(account, node.partitions(), wanted);
    while !search.is_done() {
        let step = node.read(move |state| search.step(state, STEP).map(|rows| (search, rows)));
        let rows;
        (search, rows) = control::state(step.await)?;
        // The work is done, so only later requests wait.
        _ = hub.limits().call(account, (rows / STEP) as u64, node.now_ms());
    }
    Ok(search.into_found())
}
