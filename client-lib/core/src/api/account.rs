//! The own account: login, devices, passwords and push notifications.

use rove_protocol::ids::DeviceId;
use rove_protocol::message::PushRegistered;

use super::reply::{only, response};
use super::{Api, Reply, Shell, request};
use crate::archive::check_reset_code;
use crate::client::{Answer, Command, Credentials, IdTokenLogIn, LogInMethods, PasswordChange, decisions};
use crate::encryption::EncryptionStatus;
use crate::requests::push::{PushRegistration, no_push};
use crate::types::{AccountInfo, DeviceDetails, DeviceInfo};

/// How long queued posts may take before the client closes. They need one round trip.
const SETTLE_MS: u64 = 1_000;
/// How long a call waits for a session: enough for the fallback to a WebSocket.
pub(super) const CONNECT_MS: u64 = 5_000;
/// Timeout of each step after a login with a kept store. The client registers its keys anyway.
const FINISH_MS: u64 = 10_000;
/// How long the removal of returned devices may delay the end: new tokens and a few requests.
const REMOVE_MS: u64 = 5_000;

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

    pub fn log_in_methods(&self) -> Reply<S::Pending, LogInMethods> {
        self.ask(Ok(Command::LogInMethods), only!(Answer::LogInMethods(methods) => methods))
    }

    /// Lets the identity of an ID token log in to this account.
    pub fn link_identity(&self, password: &str, id_token: &str) -> Reply<S::Pending, ()> {
        self.run(Command::SetIdentity(password.to_owned(), Some(id_token.to_owned())))
    }

    pub fn unlink_identity(&self, password: &str) -> Reply<S::Pending, ()> {
        self.run(Command::SetIdentity(password.to_owned(), None))
    }

    /// Sets a new password with a code, and returns the account's handle.
    pub fn reset_password(&self, code: &str, new_password: &str) -> Reply<S::Pending, String> {
        let reset = Command::ResetPassword { code: code.to_owned(), new_password: new_password.to_owned() };
        self.ask(check_reset_code(code).map(|()| reset), only!(Answer::Handle(handle) => handle))
    }

    pub fn change_password(&self, change: PasswordChange) -> Reply<S::Pending, ()> {
        self.run(Command::ChangePassword(change))
    }

    /// Replaces the password reset codes, and returns the new ones.
    pub fn recovery_codes(&self, password: &str) -> Reply<S::Pending, Vec<String>> {
        self.ask(Ok(Command::RecoveryCodes(password.to_owned())), only!(Answer::Codes(codes) => codes))
    }

    /// Returns false if the server has rejected this device. A device that was rejected in an
    /// earlier run waits up to 5 s for the server, which accepts it again after a suspension.
    pub async fn is_logged_in(&self) -> bool {
        self.until(CONNECT_MS, |core| !core.was_logged_out() || (core.is_up_to_date() && !core.is_closed())).await
    }

    /// Completes a login that has [kept the store](crate::storage::handover). It waits for the new
    /// leaf, so that all later messages open, and then removes the earlier device from the account.
    pub async fn finish_log_in(&self, revokes: Option<DeviceId>) {
        self.until(FINISH_MS, |core| core.encryption_status() != EncryptionStatus::Registering).await;
        if let Some(device) = revokes {
            // Usually the server has removed it already.
            self.in_time(FINISH_MS, self.revoke_device(device)).await;
        }
    }

    /// Gives queued posts and read positions one second to reach the server. Devices that the
    /// client is removing again get five.
    pub async fn settle(&self) {
        self.within(SETTLE_MS, self.run(Command::Settle)).await;
        self.until(REMOVE_MS, |core| !decisions::is_checking_devices(core)).await;
    }

    pub fn devices(&self) -> Reply<S::Pending, Vec<DeviceInfo>> {
        fn brief(DeviceDetails { device, name, .. }: DeviceDetails) -> DeviceInfo {
            DeviceInfo { device, name }
        }
        self.ask(Ok(Command::Devices), only!(Answer::Devices(devices) => devices.into_iter().map(brief).collect()))
    }

    pub fn device_details(&self) -> Reply<S::Pending, Vec<DeviceDetails>> {
        self.ask(Ok(Command::Devices), only!(Answer::Devices(devices) => devices))
    }

    pub fn revoke_device(&self, device: DeviceId) -> Reply<S::Pending, ()> {
        self.run(Command::Revoke(device))
    }

    /// Returns the accounts whose blocks a restore has undone, until the user decides again.
    pub fn undone_blocks(&self) -> Vec<AccountInfo> {
        self.0.look(|core| decisions::undone_blocks(core).iter().map(|account| core.account_info(*account)).collect())
    }

    /// Returns a new access token, because the server no longer accepts `rejected`.
    pub fn renew(&self, rejected: String) -> Reply<S::Pending, String> {
        self.ask(Ok(Command::Renew(rejected)), only!(Answer::Token(access) => access))
    }

    /// Replaces the push registration of this device. Returns the token that reads notifications.
    pub fn register_push(&self, registration: PushRegistration) -> Reply<S::Pending, String> {
        let register = registration.into_request().map(|register| request(&register));
        self.ask(register, |answer| Ok(response::<PushRegistered>(answer)?.reader))
    }

    pub fn unregister_push(&self) -> Reply<S::Pending, ()> {
        self.change(Ok(request(&no_push())))
    }
}
