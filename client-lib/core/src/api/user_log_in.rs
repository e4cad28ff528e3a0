//! The check that a token has logged in the user whom the app expects.

use super::{Api, Shell};
use crate::client::Command;
use crate::error::Error;

impl<S: Shell> Api<S> {
    /// Checks a login with a token, on a client without a store. If the token was not that of this
    /// user, or that stays unknown, the call logs the new device out again.
    pub async fn confirm_user(&self, user_id: &str) -> Result<(), Error> {
        let me = self.0.look(|core| core.account().account);
        let mut result = Ok(());
        if self.0.look(|core| core.user_id(me)).is_none() {
            // An older server names the user only in the profile.
            drop(self.0.call(Command::Start));
            result = self.profile(me).await.map(drop);
        }
        if self.0.look(|core| core.user_id(me)).as_deref() == Some(user_id) {
            return Ok(());
        }
        self.log_out().await;
        result?;
        Err(Error::InvalidArgument(format!("the token is not that of the user \"{user_id}\"; fetch one for this user")))
    }
}
