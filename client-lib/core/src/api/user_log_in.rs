//! The check that a token has logged in the user whom the app expects.

use super::{Api, Shell};
use crate::error::Error;

impl<S: Shell> Api<S> {
    /// Checks a login with a token, on a client without a store. If the token was not that of this
    /// user, the call logs the new device out again.
    pub async fn confirm_user(&self, user_id: &str) -> Result<(), Error> {
        let me = self.0.look(|core| core.account().account);
        let named = self.0.look(|core| core.user_id(me));
        if named.as_deref() == Some(user_id) {
            return Ok(());
        }
        self.log_out().await;
        Err(Error::InvalidArgument(match named {
            Some(_) => format!("the token is not that of the user \"{user_id}\"; fetch one for this user"),
            None => format!(
                "the server names no user for this token; fetch one for the user \"{user_id}\", or upgrade the \
                 server if it is older than 0.1.2"
            ),
        }))
    }
}
