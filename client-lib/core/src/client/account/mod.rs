//! The account and its devices: calls of the HTTP API. Only this part changes the tokens.
//!
//! - A call that fails temporarily is repeated with the same idempotency key, so it takes effect
//!   once.
//! - If the server no longer accepts the access token, the call waits for a new one.
//! - Only one exchange of tokens is in progress at a time, because a refresh token can be used only
//!   once. If the server refuses it, the [session](tokens) requests new tokens.
//! - New tokens are used after they are in the store.

mod devices;
mod removals;
mod tokens;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;
use serde::{Deserialize, Serialize};

use self::devices::{EndedCall, Sequel};
use self::removals::DeviceCheck;
use super::io::{AccountEvent, DEVICE_CHECK, Io, Output};
use super::{Action, Answer, CallId};
use crate::error::Error;
use crate::files::{Format, PREVIEW_PIXELS, check_picture};
use crate::requests::http::{AVATAR_PATH, Attempts, HttpFailure, HttpRequest, foreign_body, invalid_answer, parse};
use crate::storage::store::AccountRow;
use crate::types::{DeviceDetails, ExportPage};

/// The purpose of a call. It decides how the answer is read.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Purpose {
    /// A sign-up or login, with the server and the handle. The handle is empty if the server
    /// chooses it.
    Enter(String, String),
    Refresh,
    Devices,
    /// A new password with a one-time code.
    Reset,
    RecoveryCodes,
    Export,
    LogInMethods,
    DeleteAccount,
    TransferToken,
    /// A new avatar (true), or its removal.
    Avatar(bool),
    /// A call whose answer has no content.
    Plain,
    /// A command that needs a token for a call of its own.
    Token,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// The call is made at this time.
    Due(u64),
    Made,
    WaitsForTokens,
}

#[derive(Debug)]
struct Call {
    purpose: Purpose,
    request: HttpRequest,
    attempts: Attempts,
    progress: Progress,
    sequel: Option<Sequel>,
}

#[derive(Debug)]
pub(super) struct Account {
    /// Empty until the device has signed up or logged in.
    row: AccountRow,
    calls: BTreeMap<CallId, Call>,
    is_requesting_tokens: bool,
    is_logging_out: bool,
    closed: Option<ErrorCode>,
    check: DeviceCheck,
}

/// The id of the token exchange. No command has it.
const REFRESH: CallId = CallId(u64::MAX);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Credentials {
    pub server: String,
    pub handle: String,
    pub password: String,
    /// For the list of devices.
    pub device_name: String,
    /// For a sign-up, if the server requires one.
    pub invitation: Option<String>,
    /// For a sign-up: the name that others see.
    pub name: Option<String>,
}

/// A login with an ID token of the server's OIDC issuer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct IdTokenLogIn {
    #[serde(skip)]
    pub server: String,
    pub id_token: String,
    /// Used only if the account is new.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub handle: Option<String>,
    pub device_name: String,
}

/// Proves that the user owns the account, and does not only hold one of its devices.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Proof {
    Password(String),
    /// An ID token of the server's OIDC issuer.
    IdToken(String),
}

/// The ways in which the owner of an account logs in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct LogInMethods {
    /// False for an account that an ID token or a backend has created.
    pub has_password: bool,
    /// Whether the owner has linked an identity of the server's OIDC issuer.
    pub is_linked: bool,
}

/// A new password for the account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PasswordChange {
    /// The present password.
    pub password: String,
    pub new_password: String,
    /// Log out all other devices of the account, and unlink single sign-on. Set this unless the
    /// user chooses otherwise, because a thief may have logged in with the old password.
    pub log_out_others: bool,
}

#[derive(Serialize)]
struct CredentialsJson<'a> {
    handle: &'a str,
    password: &'a str,
    device_name: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    invitation: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
}

#[derive(Serialize)]
struct ResetPasswordJson<'a> {
    code: &'a str,
    new_password: &'a str,
}

#[derive(Serialize)]
struct IdentityJson<'a> {
    password: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    id_token: Option<&'a str>,
}

#[derive(Deserialize)]
struct DeletedJson {
    erase_at_ms: u64,
}

#[derive(Deserialize)]
struct SignedInJson {
    account: u64,
    device: u64,
    #[serde(default)]
    handle: String,
    user_id: Option<String>,
    device_secret: String,
    access_token: String,
    refresh_token: String,
}

#[derive(Serialize)]
struct RefreshJson<'a> {
    refresh_token: &'a str,
}

#[derive(Deserialize)]
struct TokensJson {
    access_token: String,
    refresh_token: String,
}

#[derive(Deserialize)]
struct TransferTokenJson {
    token: String,
    expires_in: u64,
}

#[derive(Deserialize)]
struct AvatarJson {
    avatar: String,
}

#[derive(Deserialize)]
struct PasswordResetJson {
    handle: String,
}

#[derive(Deserialize)]
struct RecoveryCodesJson {
    codes: Vec<String>,
}

#[derive(Deserialize)]
struct DevicesJson {
    devices: Vec<DeviceJson>,
}

#[derive(Deserialize)]
struct DeviceJson {
    device: u64,
    #[serde(default)]
    name: String,
    #[serde(default)]
    created_ms: u64,
    has_keys: Option<bool>,
}

/// The last line of a page, if more pages follow.
#[derive(Deserialize)]
struct NextJson {
    r#type: String,
    after: Option<String>,
}

fn export_page(body: &Bytes) -> Result<ExportPage, Error> {
    let text = std::str::from_utf8(body).map_err(|_| invalid_answer("an export that is not text"))?;
    let lines = text.trim_end();
    let (before, last) = lines.rsplit_once('\n').unwrap_or(("", lines));
    let last: NextJson = parse(last.as_bytes())?;
    let next = if last.r#type == "next" { last.after } else { None };
    match next {
        Some(next) => Ok(ExportPage { lines: before.to_owned(), next: Some(next) }),
        None => Ok(ExportPage { lines: lines.to_owned(), next: None }),
    }
}

fn json(body: &impl Serialize) -> Option<Bytes> {
    serde_json::to_vec(body).ok().map(Bytes::from)
}

impl Account {
    pub(super) fn new(row: AccountRow) -> Self {
        Self {
            row,
            calls: BTreeMap::new(),
            is_requesting_tokens: false,
            is_logging_out: false,
            closed: None,
            check: DeviceCheck::default(),
        }
    }

    pub(super) fn row(&self) -> &AccountRow {
        &self.row
    }

    pub(super) fn enter(&mut self, io: &mut Io, call: CallId, is_new: bool, credentials: Credentials) {
        let Credentials { server, handle, password, device_name, invitation, name } = credentials;
        let handle = rove_text::bare_handle(&handle).to_owned();
        let invitation = if is_new { invitation.as_deref() } else { None };
        let name = if is_new { name.as_deref() } else { None };
        let body = json(&CredentialsJson {
            handle: &handle,
            password: &password,
            device_name: &device_name,
            invitation,
            name,
        });
        let path = if is_new { "/v1/sign-up" } else { "/v1/log-in" };
        self.http(io, call, Purpose::Enter(server, handle), "POST", path.to_owned(), body);
    }

    pub(super) fn log_in_with_id_token(&mut self, io: &mut Io, call: CallId, log_in: IdTokenLogIn) {
        let body = json(&log_in);
        self.http(io, call, Purpose::Enter(log_in.server, String::new()), "POST", "/v1/log-in/oidc".to_owned(), body);
    }

    pub(super) fn log_in_methods(&mut self, io: &mut Io, call: CallId) {
        self.http(io, call, Purpose::LogInMethods, "GET", "/v1/log-in-methods".to_owned(), None);
    }

    pub(super) fn set_identity(&mut self, io: &mut Io, call: CallId, password: &str, id_token: Option<&str>) {
        let path = if id_token.is_some() { "/v1/link-identity" } else { "/v1/unlink-identity" };
        self.http(io, call, Purpose::Plain, "POST", path.to_owned(), json(&IdentityJson { password, id_token }));
    }

    pub(super) fn delete_account(&mut self, io: &mut Io, call: CallId, proof: &Proof) {
        self.http(io, call, Purpose::DeleteAccount, "POST", "/v1/delete-account".to_owned(), json(proof));
        self.report_leaving(io);
    }

    pub(super) fn permit_key_reset(&mut self, io: &mut Io, call: CallId, proof: Option<&Proof>) {
        let body = proof.map_or(Some(Bytes::from_static(b"{}")), json);
        self.http(io, call, Purpose::Plain, "POST", "/v1/permit-key-reset".to_owned(), body);
    }

    pub(super) fn reset_password(&mut self, io: &mut Io, call: CallId, code: &str, new_password: &str) {
        let body = json(&ResetPasswordJson { code, new_password });
        self.http(io, call, Purpose::Reset, "POST", "/v1/reset-password".to_owned(), body);
    }

    pub(super) fn recovery_codes(&mut self, io: &mut Io, call: CallId, password: String) {
        self.http(
            io,
            call,
            Purpose::RecoveryCodes,
            "POST",
            "/v1/recovery-codes".to_owned(),
            json(&Proof::Password(password)),
        );
    }

    pub(super) fn export(&mut self, io: &mut Io, call: CallId, after: Option<&str>) {
        if !after.unwrap_or_default().bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            let wrong = Error::InvalidArgument("an export continues with `next` of the previous page".to_owned());
            return io.done(call, Err(wrong));
        }
        let path = after.map_or_else(|| "/v1/export".to_owned(), |after| format!("/v1/export?after={after}"));
        self.http(io, call, Purpose::Export, "GET", path, None);
    }

    pub(super) fn transfer_token(&mut self, io: &mut Io, call: CallId) {
        self.http(io, call, Purpose::TransferToken, "POST", "/v1/transfer-token".to_owned(), None);
    }

    pub(super) fn set_avatar(&mut self, io: &mut Io, call: CallId, jpeg: Option<Bytes>) {
        match &jpeg {
            None => self.http(io, call, Purpose::Avatar(false), "DELETE", AVATAR_PATH.to_owned(), None),
            Some(bytes) if bytes.len() > limits::AVATAR => {
                io.done(call, Err(Error::TooLong { what: "the avatar", limit: limits::AVATAR }));
            }
            Some(bytes) if matches!(check_picture(bytes, PREVIEW_PIXELS), Ok((Format::Jpeg, ..))) => {
                self.http(io, call, Purpose::Avatar(true), "PUT", AVATAR_PATH.to_owned(), jpeg);
            }
            Some(_) => {
                let why = "an avatar must be a JPEG of at most a million pixels";
                io.done(call, Err(Error::InvalidArgument(why.to_owned())));
            }
        }
    }

    pub(super) fn log_out(&mut self, io: &mut Io, call: CallId) {
        self.is_logging_out = true;
        self.report_leaving(io);
        self.http(io, call, Purpose::Plain, "POST", "/v1/log-out".to_owned(), None);
    }

    /// Requests an access token other than `access`, which the server no longer accepts.
    pub(super) fn renew(&mut self, io: &mut Io, call: CallId, access: String) {
        self.http(io, call, Purpose::Token, "", String::new(), None);
        if let Some(call) = self.calls.get_mut(&call) {
            call.request.bearer = Some(access);
            call.progress = Progress::WaitsForTokens;
        }
    }

    fn http(
        &mut self,
        io: &mut Io,
        id: CallId,
        purpose: Purpose,
        method: &'static str,
        path: String,
        body: Option<Bytes>,
    ) {
        let key = URL_SAFE_NO_PAD.encode(io.random_bytes());
        let request = HttpRequest { method, path, bearer: None, key, body };
        let attempts = Attempts::default();
        let progress = Progress::Due(0);
        self.calls.insert(id, Call { purpose, request, attempts, progress, sequel: None });
    }

    /// Makes the calls that are due. Exchanges the tokens if a call needs new ones.
    pub(super) fn advance(&mut self, io: &mut Io) {
        if self.calls.is_empty() {
            return;
        }
        let now_ms = io.now_ms();
        let access = self.row.access_token.clone();
        let mut answered = Vec::new();
        let mut needs_tokens = false;
        let mut next_ms = u64::MAX;
        for (id, call) in &mut self.calls {
            if call.progress == Progress::WaitsForTokens && !io.is_writing_account() {
                if call.request.bearer.as_ref() == Some(&access) {
                    needs_tokens = true;
                } else if call.purpose == Purpose::Token {
                    answered.push(*id);
                } else {
                    call.progress = Progress::Due(0);
                }
            }
            match call.progress {
                Progress::Due(at_ms) if at_ms <= now_ms => {
                    let is_authorised = !matches!(call.purpose, Purpose::Enter(..) | Purpose::Refresh | Purpose::Reset);
                    call.request.bearer = is_authorised.then(|| access.clone());
                    call.progress = Progress::Made;
                    io.act(Action::Http { call: *id, request: call.request.clone() });
                }
                Progress::Due(at_ms) => next_ms = next_ms.min(at_ms),
                Progress::Made | Progress::WaitsForTokens => {}
            }
        }
        io.wake_at(next_ms);
        for id in answered {
            self.calls.remove(&id);
            io.done(id, Ok(Answer::Token(access.clone())));
        }
        if !needs_tokens || self.calls.contains_key(&REFRESH) || self.is_requesting_tokens {
            return;
        }
        if self.row.refresh_token.is_empty() {
            self.request_tokens(io);
        } else {
            let body = json(&RefreshJson { refresh_token: &self.row.refresh_token });
            self.http(io, REFRESH, Purpose::Refresh, "POST", "/v1/refresh".to_owned(), body);
            self.advance(io);
        }
    }

    /// Returns the call if it has ended, and its command needs more than the answer.
    pub(super) fn http_answered(
        &mut self,
        io: &mut Io,
        id: CallId,
        answer: Result<Bytes, HttpFailure>,
    ) -> Option<EndedCall> {
        let random = io.random();
        let call = self.calls.get_mut(&id)?;
        let result = match answer {
            Ok(body) => self.take_http_answer(io, id, &body),
            Err(failure) => {
                if let Some(wait_ms) = call.attempts.again_after_ms(&failure, random) {
                    call.progress = Progress::Due(io.now_ms() + wait_ms);
                    return None;
                }
                // Only once: if the server does not accept the new token either, the device is
                // signed out.
                let may_renew = call.request.bearer.is_some() && !call.attempts.has_renewed;
                if failure.error.is_signed_out() && may_renew {
                    call.attempts.has_renewed = true;
                    call.progress = Progress::WaitsForTokens;
                    return None;
                }
                // These fail because of a wrong password or code.
                let is_entering = matches!(call.purpose, Purpose::Enter(..) | Purpose::Reset);
                Err(if is_entering { failure.error } else { failure.error.of_device() })
            }
        };
        let call = self.calls.remove(&id)?;
        if let Some(sequel) = call.sequel {
            return Some(EndedCall { id, sequel, result });
        }
        let has_entered = matches!(call.purpose, Purpose::Enter(..));
        self.report_leaving(io);
        match result {
            Ok(answer) if has_entered => io.done_with_account(id, answer),
            // A full disk must not keep a removed device logged in.
            Ok(answer) if id == DEVICE_CHECK => io.done(id, Ok(answer)),
            Ok(answer) if id != REFRESH => io.done_when_stored(id, answer),
            Ok(_) => {}
            Err(Error::Server { code: ErrorCode::Unauthenticated, .. }) if id == REFRESH => self.request_tokens(io),
            Err(error) if id == REFRESH => self.no_tokens(io, &error),
            Err(error) => io.done(id, Err(error)),
        }
        None
    }

    fn take_http_answer(&mut self, io: &mut Io, id: CallId, body: &Bytes) -> Result<Answer, Error> {
        let Some(call) = self.calls.get(&id) else { return Ok(Answer::Done) };
        match &call.purpose {
            Purpose::Enter(server, handle) => {
                let signed_in: SignedInJson = parse(body)?;
                let secret = URL_SAFE_NO_PAD.decode(signed_in.device_secret.trim_end_matches('='));
                let secret = secret.ok().filter(|secret| secret.len() == limits::SECRET);
                let account = AccountRow {
                    server: server.clone(),
                    account: AccountId(signed_in.account),
                    device: DeviceId(signed_in.device),
                    handle: if handle.is_empty() { signed_in.handle } else { handle.clone() },
                    secret: secret.ok_or_else(|| invalid_answer("a secret"))?.into(),
                    access_token: signed_in.access_token,
                    refresh_token: signed_in.refresh_token,
                    user_id: signed_in.user_id,
                };
                self.set_account(io, account);
                io.emit(Output::Account(AccountEvent::Entered));
                Ok(Answer::Done)
            }
            Purpose::Refresh => {
                let tokens: TokensJson = parse(body)?;
                let mut account = self.row.clone();
                (account.access_token, account.refresh_token) = (tokens.access_token, tokens.refresh_token);
                self.set_account(io, account);
                Ok(Answer::Done)
            }
            Purpose::Devices => {
                let devices: DevicesJson = parse(body)?;
                let info = |DeviceJson { device, name, created_ms, has_keys }| DeviceDetails {
                    device: DeviceId(device),
                    name,
                    created_ms,
                    has_keys,
                };
                Ok(Answer::Devices(devices.devices.into_iter().map(info).collect()))
            }
            Purpose::Reset => Ok(Answer::Handle(parse::<PasswordResetJson>(body)?.handle)),
            Purpose::RecoveryCodes => Ok(Answer::Codes(parse::<RecoveryCodesJson>(body)?.codes)),
            Purpose::DeleteAccount => {
                let deleted: DeletedJson = parse(body)?;
                self.is_logging_out = true;
                Ok(Answer::EraseAt(deleted.erase_at_ms))
            }
            Purpose::TransferToken => {
                let TransferTokenJson { token, expires_in } = parse(body)?;
                Ok(Answer::TransferToken { token, expires_in_s: expires_in })
            }
            Purpose::Plain | Purpose::Avatar(false) if !body.is_empty() => Err(foreign_body()),
            Purpose::Avatar(is_set) => {
                let avatar = if *is_set { parse::<AvatarJson>(body)?.avatar.parse().ok() } else { None };
                io.emit(Output::Account(AccountEvent::AvatarChanged(avatar)));
                Ok(Answer::Done)
            }
            Purpose::LogInMethods => parse(body).map(Answer::LogInMethods),
            Purpose::Export => export_page(body).map(Answer::Exported),
            Purpose::Plain | Purpose::Token => Ok(Answer::Done),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::http::refused;

    #[test]
    fn a_page_of_an_export_ends_with_the_next_one() {
        let page = |text: &'static str| export_page(&Bytes::from_static(text.as_bytes())).unwrap();
        let more = page("{\"type\":\"account\"}\n{\"type\":\"next\",\"after\":\"ab-7\"}\n");
        assert_eq!((more.lines.as_str(), more.next.as_deref()), ("{\"type\":\"account\"}", Some("ab-7")));
        let last = page("{\"type\":\"event\"}\n{\"type\":\"event\",\"after\":\"x\"}\n");
        assert_eq!((last.lines.lines().count(), last.next), (2, None));
        assert!(export_page(&Bytes::from_static(b"rubbish")).is_err());
    }

    #[test]
    fn rove_7_1_1_unknown_members_of_a_response_are_ignored() {
        let newer = br#"{"account":1,"device":2,"device_secret":"s","access_token":"a","access_expires_in_s":900,
            "refresh_token":"r","passkey":{"of":["tomorrow"]}}"#;
        let signed_in: SignedInJson = parse(newer).unwrap();
        assert_eq!((signed_in.account, signed_in.device, signed_in.access_token.as_str()), (1, 2, "a"));
        let newer = br#"{"access_token":"a","refresh_token":"r","family":7}"#;
        assert_eq!(parse::<TokensJson>(newer).unwrap().refresh_token, "r");
        let newer = br#"{"devices":[{"device":2,"name":"phone","current":true,"battery":0.4}],"total":1}"#;
        assert_eq!(parse::<DevicesJson>(newer).unwrap().devices[0].device, 2);
        let newer = br#"{"error":{"code":"NameTaken","number":36,"message":"taken","retry_after_ms":0,"docs":null}}"#;
        let error = refused(409, newer);
        assert!(matches!(error, Error::Server { code: ErrorCode::NameTaken, .. }), "{error}");
    }
}
