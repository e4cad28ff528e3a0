//! Answers the requests about names and status, and collects their changes for a session.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use rove_core::directory::{AccountRow, DirectoryCommand, DirectoryError, DirectoryOutcome, DirectoryRead, StatusRow};
use rove_core::policy::Action;
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::{
    AccountRef, AvatarId, GetProfiles, Profile, ProfileExtras, Profiles, ProfilesChanged, SetProfile, Status,
};
use rove_protocol::registry::ErrorCode;
use tokio::sync::Notify;

use super::control::{self, Reply};
use super::policy;
use crate::edge::entitlement;
use crate::edge::session::Session;

/// The accounts whose profiles a client has to load again.
#[derive(Debug, Default)]
pub(crate) struct ChangedProfiles {
    /// `None` until the client loads a profile.
    accounts: Mutex<Option<BTreeSet<AccountId>>>,
    wake: Notify,
}

impl ChangedProfiles {
    pub(in crate::edge) fn add(&self, account: AccountId) {
        // Only a client that does not read its control stream reaches the limit.
        if let Some(accounts) = self.accounts.lock().as_mut().filter(|all| all.len() < limits::LIST_ITEMS) {
            accounts.insert(account);
            self.wake.notify_one();
        }
    }

    /// Waits for changes and takes them. Cancel safe.
    pub(in crate::edge) async fn next(&self) -> ProfilesChanged {
        loop {
            let accounts = self.accounts.lock().as_mut().map(std::mem::take).unwrap_or_default();
            if !accounts.is_empty() {
                return ProfilesChanged {
                    accounts: accounts.into_iter().map(|account| AccountRef { account }).collect(),
                };
            }
            self.wake.notified().await;
        }
    }
}

pub(super) async fn set(session: &Session, set: SetProfile) -> Reply<()> {
    if let Some(action) = Action::of_profile(&set) {
        session.check(action)?;
    }
    if !set.is_printable() {
        return Err(ErrorCode::InvalidArgument.into());
    }
    let status = set.status.map(|Status { text, until_ms }| StatusRow { text, until_ms });
    let command = DirectoryCommand::SetProfile { actor: session.actor(), name: set.name, status };
    session.edge.hub.limits().profile(session.account(), session.node.now_ms())?;
    match control::run(session, &command).await? {
        DirectoryOutcome::Failed(code) => Err(code.into()),
        _ => Ok(()),
    }
}

pub(super) async fn get(session: &Session, get: GetProfiles) -> Reply<Profiles> {
    let ids: Vec<AccountId> = get.accounts.iter().map(|one| one.account).collect();
    describe(session, ids.len(), move |directory| directory.accounts(&ids)).await
}

/// Returns the profiles of the accounts that [`control::search`] finds.
pub(super) async fn describe(
    session: &Session,
    wanted: usize,
    find: impl FnOnce(&dyn DirectoryRead) -> Result<Vec<AccountRow>, DirectoryError> + Clone + Send + 'static,
) -> Reply<Profiles> {
    // Before the reads, so that the client misses no change.
    session.subscriber.profiles.accounts.lock().get_or_insert_default();
    let rows = control::search(session, wanted, find).await?;
    let backend = policy::backend_of(session, session.account()).await?;
    // The search for a present group with the backend could read all past ones of the user.
    let others = rows.iter().map(|row| row.id).filter(|id| Some(*id) != backend).collect();
    let shown = entitlement::shown(session, others).await?;
    let now_ms = session.node.now_ms();
    let read = session.node.read_directory(move |directory| {
        let profile = |account: AccountRow| {
            let avatar = directory.avatar(account.id)?.map(|file| AvatarId::of(file.sha256));
            let extras = ProfileExtras { is_bot: account.is_bot(), avatar };
            let AccountRow { id, handle, name, .. } = account;
            let row = if shown.contains(&id) { directory.status(id)? } else { None };
            let status = row.map(|StatusRow { text, until_ms }| Status { text, until_ms });
            let status = status.filter(|status| !status.has_ended(now_ms));
            let user = if backend.is_some() { directory.app_user_of(id)? } else { None };
            let user_id = user.filter(|user| Some(user.backend) == backend).map(|user| user.id);
            Ok((Profile { account: id, handle, name, status }, extras, user_id))
        };
        rows.into_iter().map(profile).collect()
    });
    Ok(Profiles::with_user_ids(control::directory(read.await)?))
}
