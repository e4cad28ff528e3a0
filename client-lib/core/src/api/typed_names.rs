//! The names that a backend's user types. Each may be a user id, a handle, or both.

use rove_protocol::ids::AccountId;

use super::{Api, Shell};
use crate::client::BackendView;
use crate::error::{Error, ErrorKind};
use crate::types::AccountInfo;

impl<S: Shell> Api<S> {
    /// Returns the account of a name that a user of a backend has typed as an id, or as the result
    /// of [`BackendView::typed_name`]. `None` if the name can only be a handle.
    pub async fn find_typed_user(&self, name: &str) -> Result<Option<AccountInfo>, Error> {
        if !self.0.look(|core| BackendView::of(core).is_user()) {
            return Ok(None);
        }
        let is_user_id = self.0.look(|core| BackendView::of(core).user(name).is_some());
        if !is_user_id
            && let Some((handle, number)) = name.rsplit_once('#')
            && let Ok(account) = number.parse::<AccountId>()
            && let Some(owner) = self.find_handle_owner(handle).await.ok().flatten()
            && owner.account == account
        {
            return Ok(Some(owner));
        }
        let quoted = name.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        let user_id = if is_user_id { name } else { quoted.unwrap_or(name) };
        let is_known = self.0.look(|core| BackendView::of(core).user(user_id).is_some());
        // A handle ignores the letter case, so `Fay` may also mean the user `fay`.
        let key = rove_text::handle_key(user_id);
        let user_ids = if is_known || key == user_id { vec![user_id] } else { vec![user_id, &key] };
        if let Err(error) = self.find_users(&user_ids).await
            && error.kind() == ErrorKind::Offline
            && self.0.look(|core| BackendView::of(core).handle_owner(name).is_some())
        {
            return Err(error);
        }
        let user = self.0.look(|core| BackendView::of(core).user(user_id).cloned());
        if user.is_none() && self.0.look(|core| BackendView::of(core).user_id_like(name).is_some()) {
            self.find_handle_owner(name).await?;
        }
        self.0.look(|core| BackendView::of(core).check_unambiguous(name))?;
        Ok(user)
    }

    async fn find_handle_owner(&self, handle: &str) -> Result<Option<AccountInfo>, Error> {
        match self.0.look(|core| BackendView::of(core).handle_owner(handle).cloned()) {
            None => Ok(self.find_accounts(&[handle]).await?.pop()),
            known => Ok(known),
        }
    }
}
