//! The users and conversations of a backend, by the app's ids.

use rove_protocol::ids::ConversationId;
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, ConversationInfo, FindByKey, FindUsers, GetProfiles, UserRef};
use rove_protocol::registry::{ErrorCode, Role};

use super::reply::response;
use super::{Api, Shell, request};
use crate::client::{BackendView, Client};
use crate::error::Error;
use crate::types::AccountInfo;

/// How long an opened store waits for the server's verdict on its device, and a stored key for its
/// confirmation. 2 s cover a handshake, also with the fallback to a WebSocket.
const VERDICT_MS: u64 = 2_000;

/// Returns the listed conversation with a key, and whether the key cannot have passed to another.
fn listed_by_key(core: &Client, key: &str) -> Option<(ConversationId, bool)> {
    let rows = core.conversations().map(|conv| &conv.row).filter(|row| row.settings.key() == Some(key));
    let row = rows.max_by_key(|row| (row.role != Role::None, row.last_message_id))?;
    // A former member is not told of a deletion.
    Some((row.id, row.role != Role::None && core.is_up_to_date()))
}

impl<S: Shell> Api<S> {
    /// Returns false if the server rejects the device. Without an answer in 2 s, it counts as
    /// accepted.
    pub async fn is_accepted(&self) -> bool {
        let has_verdict = |core: &Client| core.session_id().is_some() || core.outage().is_some();
        self.within(VERDICT_MS, self.until(VERDICT_MS, has_verdict)).await;
        self.0.look(|core| !core.was_logged_out() && !core.is_closed())
    }

    /// Returns the conversation to which the backend has given a key.
    pub async fn conversation_by_key(&self, key: &str) -> Result<ConversationId, Error> {
        if key.len() > limits::CONVERSATION_KEY {
            return Err(Error::TooLong { what: "the key", limit: limits::CONVERSATION_KEY });
        }
        let find = || {
            self.ask(Ok(request(&FindByKey::new(key.to_owned()))), |answer| {
                Ok(response::<ConversationInfo>(answer)?.conversation)
            })
        };
        let Some((listed, is_certain)) = self.0.look(|core| listed_by_key(core, key)) else { return find().await };
        if is_certain || self.0.look(Client::session_id).is_none() {
            return Ok(listed);
        }
        match self.within(VERDICT_MS, find()).await {
            Some(found @ (Ok(_) | Err(Error::Server { code: ErrorCode::NotFound, .. }))) => found,
            _ => Ok(listed),
        }
    }

    /// Finds users of the own backend by their ids, among the known ones first. The result omits
    /// unknown ids.
    pub async fn find_users(&self, user_ids: &[&str]) -> Result<Vec<AccountInfo>, Error> {
        let is_unknown =
            |id: &str| id.len() <= limits::USER_ID && self.0.look(|core| BackendView::of(core).user(id).is_none());
        for chunk in user_ids.chunks(limits::PROFILES_WITH_IDS) {
            let unknown = chunk.iter().filter(|id| is_unknown(id)).map(|id| UserRef::new((*id).to_owned()));
            let find = FindUsers::new(unknown.collect());
            if !find.users.is_empty() {
                self.change(Ok(request(&find))).await?;
            }
        }
        Ok(self.0.look(|core| user_ids.iter().filter_map(|id| BackendView::of(core).user(id).cloned()).collect()))
    }

    /// Loads the user ids that the accounts of an answer lack, and names the nameless ones by them.
    /// After a failure, the accounts stay as they are.
    pub(super) async fn add_user_ids(&self, mut accounts: Vec<&mut AccountInfo>) {
        let lacking: Vec<_> = self.0.look(|core| {
            let all = accounts.iter().map(|info| AccountRef { account: info.account });
            all.filter(|one| core.session_id().is_some() && BackendView::of(core).lacks_user_id(one.account)).collect()
        });
        for chunk in lacking.chunks(limits::PROFILES_WITH_IDS) {
            let get = request(&GetProfiles { accounts: chunk.to_vec().into() });
            if self.change(Ok(get)).await.is_err() {
                break;
            }
        }
        for info in &mut accounts {
            let user_id = self.0.look(|core| core.user_id(info.account));
            **info = info.clone().or_named(user_id.as_deref());
        }
    }
}
