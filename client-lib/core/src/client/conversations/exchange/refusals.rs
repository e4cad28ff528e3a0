//! The errors that the app gets for its requests.

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{Body as _, ChangeMembers, ChangeSettings, Policy, Response};
use rove_protocol::registry::{ErrorCode, Method, Role, Setting};

use crate::client::conversations::table::Table;
use crate::client::conversations::table::view::PRESERVED;
use crate::error::{Error, RefusalCause, describe};

fn lacks_own_keys(method: Method, code: ErrorCode) -> bool {
    code == ErrorCode::NoKeys
        && matches!(method, Method::PutVault | Method::PutArchive | Method::MarkVault | Method::PutVerifications)
}

/// Explains to an app why the server refused a request.
fn reason(method: Method, code: ErrorCode) -> String {
    let reason = match code {
        _ if lacks_own_keys(method, code) => {
            Some("this device lacks the keys of the account; first give it a link code or the history code")
        }
        ErrorCode::NoKeys => Some("every member of an encrypted conversation must turn on encryption first"),
        ErrorCode::RateLimited => Some("a limit is reached"),
        _ => method.reason(code),
    };
    reason.map_or_else(|| describe(code), str::to_owned)
}

/// Explains `Forbidden`, if the server's policy is a reason for it.
pub(crate) fn refusal_by_policy(policy: Policy, me: AccountId, method: Method, body: &Bytes) -> Option<Error> {
    let members = || ChangeMembers::decode_body(body.clone()).into_iter().flat_map(|all| all.changes.into_vec());
    let sets = |setting: Setting| {
        let request = ChangeSettings::decode_body(body.clone());
        request.is_ok_and(|all| all.changes.iter().any(|one| one.id == setting.0 && !one.value.is_empty()))
    };
    let is_closed = !policy.create_conversations;
    let action = match method {
        Method::CreateDirect | Method::CreateGroup | Method::CreateGroupWith if is_closed => "start conversations",
        Method::Join | Method::PreviewLink if is_closed => "use join links",
        Method::ChangeSettings if is_closed && sets(Setting::Link) => "create join links",
        Method::ChangeSettings if !policy.browse && sets(Setting::Open) => "open groups for everybody",
        Method::CreateGroupWith if !policy.encryption => "encrypt groups",
        Method::ChangeSettings if !policy.encryption && sets(Setting::Encrypted) => "encrypt conversations",
        Method::ChangeMembers if !policy.leave && members().any(|one| (one.account, one.role) == (me, Role::None)) => {
            "leave groups"
        }
        // The device does not know whether the account is a member already.
        Method::ChangeMembers if is_closed && members().any(|one| one.role != Role::None) => {
            "add members, and only admins and owners change roles"
        }
        Method::AnswerRequest if !policy.leave || !policy.block_bots => "decline this request",
        Method::SetProfile if !policy.edit_profile => "change their name or status",
        Method::Block if !policy.block_bots => "block bots",
        _ => return None,
    };
    let message = format!("{} failed: the policy of this server does not let users {action}", method.activity());
    Some(Error::refused_for(RefusalCause::Policy, ErrorCode::Forbidden, message))
}

/// Explains `Forbidden`, if the request sets the timer of a preserved conversation.
pub(crate) fn refusal_by_preservation(table: &Table, method: Method, body: &Bytes) -> Option<Error> {
    let request = ChangeSettings::decode_body(body.clone()).ok()?;
    let applies = method == Method::ChangeSettings
        && request.changes.iter().any(|change| change.id == Setting::Keep.0)
        && table.get(request.conversation)?.row.settings.is_preserved();
    let message = format!("{} failed: {PRESERVED}", method.activity());
    applies.then_some(Error::refused(ErrorCode::Forbidden, message))
}

pub(crate) fn timed_out(method: Method) -> Error {
    Error::timeout(method.activity())
}

pub(crate) fn refusal_of(method: Method, response: &Response) -> Error {
    let Response { code, retry_after_ms, .. } = *response;
    let cause = lacks_own_keys(method, code).then_some(RefusalCause::DeviceLacksKey);
    Error::Server {
        code,
        message: format!("{} failed: {}", method.activity(), reason(method, code)),
        retry_after_ms,
        cause,
    }
}
