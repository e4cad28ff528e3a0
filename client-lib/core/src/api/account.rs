//! The own account: log-in, devices, passwords and push notifications.

use rove_protocol::ids::DeviceId;
use rove_protocol::message::PushRegistered;
use rove_protocol::registry::Method;

use super::reply::{only, response};
use super::{Api, Reply, Shell, request};
use crate::client::{Answer, Command, Credentials, IdTokenLogIn, PasswordChange, Proof};
use crate::push::{PushRegistration, no_push};
use crate::types::DeviceInfo;

/// How long queued posts may take before the client closes. They need one round trip.
const SETTLE_MS: u64 = 1_000;
/// Time-out for revoking the device when logging out, because the user waits for it.
const LOG_OUT_MS: u64 = 5_000;

impl<S: Shell> Api<S> {
    /// Creates an account with this device as its first.
    pub fn sign_up(&self, credentials: Credentials) -> Reply<S::Pending, ()> {
        self.run(Command::SignUp(credentials))
    }

    /// Adds this device to an account.
    pub fn log_in(&self, credentials: Credentials) -> Reply<S::Pending, ()> {
        self.run(Command::LogIn(credentials))
    }

    /// Adds this device to the account of an ID token.
    pub fn log_in_with_id_token(&self, log_in: IdTokenLogIn) -> Reply<S::Pending, ()> {
        self.run(Command::LogInWithIdToken(log_in))
    }

    /// Sets a new password with a code, and returns the account's handle.
    pub fn reset_password(&self, code: &str, new_password: &str) -> Reply<S::Pending, String> {
        let reset = Command::ResetPassword { code: code.to_owned(), new_password: new_password.to_owned() };
        self.ask(Ok(reset), only!(Answer::Handle(handle) => handle))
    }

    pub fn change_password(&self, change: PasswordChange) -> Reply<S::Pending, ()> {
        self.run(Command::ChangePassword(change))
    }

    /// Replaces the recovery codes, and returns the new ones.
    pub fn recovery_codes(&self, password: &str) -> Reply<S::Pending, Vec<String>> {
        self.ask(Ok(Command::RecoveryCodes(password.to_owned())), only!(Answer::Codes(codes) => codes))
    }

    /// Returns when the server erases the account, in milliseconds of the Unix epoch. The shell
    /// then closes the client and empties the store.
    pub fn delete_account(&self, proof: Proof) -> Reply<S::Pending, u64> {
        self.ask(Ok(Command::DeleteAccount(proof)), only!(Answer::EraseAt(time_ms) => time_ms))
    }

    /// Returns whether the server has revoked this device within 5 s, or had done so before. The
    /// shell then closes the client and empties the store.
    pub async fn log_out(&self) -> bool {
        let revoked = self.within(LOG_OUT_MS, self.run(Command::LogOut)).await;
        revoked.is_some_and(|revoked| revoked.err().is_none_or(|error| error.is_signed_out()))
    }

    /// Gives queued posts and read positions one second to reach the server.
    pub async fn settle(&self) {
        self.within(SETTLE_MS, self.run(Command::Settle)).await;
    }

    pub fn devices(&self) -> Reply<S::Pending, Vec<DeviceInfo>> {
        self.ask(Ok(Command::Devices), only!(Answer::Devices(devices) => devices))
    }

    pub fn revoke_device(&self, device: DeviceId) -> Reply<S::Pending, ()> {
        self.run(Command::Revoke(device))
    }

    /// Returns a new access token, because the server no longer accepts `rejected`.
    pub fn renew(&self, rejected: String) -> Reply<S::Pending, String> {
        self.ask(Ok(Command::Renew(rejected)), only!(Answer::Token(access) => access))
    }

    /// Replaces the push registration of this device. Returns the token that reads notifications.
    pub fn register_push(&self, registration: PushRegistration) -> Reply<S::Pending, String> {
        let register = registration.into_request().map(|register| request(Method::RegisterPush, &register));
        self.ask(register, |answer| Ok(response::<PushRegistered>(answer)?.reader))
    }

    pub fn unregister_push(&self) -> Reply<S::Pending, ()> {
        self.change(Ok(request(Method::RegisterPush, &no_push())))
    }
}
