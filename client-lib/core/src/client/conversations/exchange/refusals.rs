//! The errors that the app gets for its requests.

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{Body as _, ChangeMembers, ChangeSettings, Policy, Response};
use rove_protocol::registry::{ErrorCode, Method, Role, Setting};

use crate::client::conversations::table::Table;
use crate::client::conversations::table::view::PRESERVED;
use crate::error::{Error, RefusalCause, describe};

/// Returns what a request does, as the subject of an error message.
fn activity(method: Method) -> &'static str {
    match method {
        Method::CreateDirect => "opening the direct conversation",
        Method::CreateGroup | Method::CreateGroupWith => "creating the group",
        Method::PreviewLink => "loading the group of the link",
        Method::GetThreads => "loading the threads",
        Method::GetInvitations => "loading the invitations",
        Method::ChangeMembers => "changing the members",
        Method::ChangeSettings => "changing the settings",
        Method::Join => "joining the group",
        Method::GetConversation | Method::FindByKey => "loading the conversation",
        Method::FindAccounts | Method::FindUsers => "finding the account",
        Method::FindPeople | Method::BrowsePeople => "finding people",
        Method::BrowseGroups => "finding groups",
        Method::GetTeam => "loading the team",
        Method::CreateSignUpLink => "creating the signup link",
        Method::RevokeSignUpLink => "revoking the signup link",
        Method::SetAdmin => "changing the admins",
        Method::SetDefaultGroup => "changing the default groups",
        Method::GetAccounts => "loading the account",
        Method::MarkThread => "marking the thread",
        Method::RegisterPush => "changing the push registration",
        Method::AnswerRequest => "answering the request",
        Method::Block => "changing the block",
        Method::Report | Method::ReportWith => "reporting the account",
        Method::SetPrivacy => "changing the privacy settings",
        Method::GetPrivacy => "loading the privacy settings",
        Method::SetProfile => "changing the profile",
        Method::GetProfiles => "loading the profile",
        Method::GetKeys => "loading the keys",
        Method::PutVault | Method::PutArchive => "sending the keys and the history",
        Method::GetVault | Method::MarkVault => "checking the code",
        Method::GetArchive => "receiving the history",
        Method::Search => "the search",
        Method::NewTokens => "renewing the access to the server",
        _ => "a request",
    }
}

fn lacks_own_keys(method: Method, code: ErrorCode) -> bool {
    code == ErrorCode::NoKeys
        && matches!(method, Method::PutVault | Method::PutArchive | Method::MarkVault | Method::PutVerifications)
}

/// Explains to an app why the server refused a request.
fn reason(method: Method, code: ErrorCode) -> String {
    // These methods fail for the same reasons.
    let method = match method {
        Method::CreateGroupWith => Method::CreateGroup,
        Method::PreviewLink => Method::Join,
        Method::ReportWith => Method::Report,
        _ => method,
    };
    let reason = match (method, code) {
        _ if lacks_own_keys(method, code) => {
            "this device lacks the keys of the account; first give it a link code or the history code"
        }
        (_, ErrorCode::NoKeys) => "every member of an encrypted conversation must turn on encryption first",
        (Method::PutVault | Method::PutArchive, ErrorCode::Gap) => {
            "another device does the same, or the code has ended"
        }
        (Method::PutVault | Method::MarkVault | Method::GetArchive, ErrorCode::NotFound) => {
            "the code has ended, or was replaced"
        }
        (Method::CreateDirect, ErrorCode::InvalidArgument) => {
            "an account cannot chat with itself; use a group for notes"
        }
        (Method::CreateDirect | Method::CreateGroup | Method::Block, ErrorCode::NotFound) => "there is no such account",
        (Method::CreateGroup, ErrorCode::InvalidArgument) => {
            "name each account only once; the creator is a member anyway"
        }
        (Method::ChangeMembers, ErrorCode::NotFound) => "there is no such conversation or account",
        (Method::ChangeMembers, ErrorCode::InvalidArgument) => {
            "only groups can change, and each account may be named only once"
        }
        (Method::ChangeMembers, ErrorCode::Forbidden) => {
            "admins may add and remove members, only owners may change admins and owners, and a \
             group needs an owner"
        }
        (Method::ChangeSettings, ErrorCode::Forbidden) => "this account may not change this setting; ask an admin",
        (Method::ChangeSettings, ErrorCode::NotFound) => "there is no such conversation or message",
        (Method::ChangeSettings, ErrorCode::InvalidArgument) => {
            "a value is invalid, the message cannot be pinned, or only groups have this setting"
        }
        (Method::CreateGroup | Method::ChangeMembers, ErrorCode::LimitExceeded) => {
            "the group would be too large, or too many strangers are invited at once"
        }
        (Method::ChangeSettings, ErrorCode::LimitExceeded) => "there are too many pins or settings; remove one first",
        (Method::Join, ErrorCode::NotFound) => "the link is wrong, revoked or for another server; ask for a new one",
        (Method::Join, ErrorCode::Forbidden) => "the link has ended or is used up; ask for a new one",
        (Method::Join, ErrorCode::LimitExceeded) => "too many accounts wait for approval; try again later",
        (Method::GetConversation, ErrorCode::NotFound) => {
            "there is no conversation with this id, or this account was never a member"
        }
        (Method::FindByKey, ErrorCode::NotFound) => {
            "there is no conversation with this key, or this account was never a member"
        }
        (Method::FindPeople | Method::GetInvitations, ErrorCode::NotFound | ErrorCode::Forbidden) => {
            "this account is not a member"
        }
        (Method::MarkThread, ErrorCode::InvalidArgument) => "no thread can begin at this position",
        (Method::MarkThread, ErrorCode::LimitExceeded) => "the thread has too many followers",
        (Method::RegisterPush, ErrorCode::Unsupported) => {
            "the server is not configured for this push service or this app"
        }
        (Method::RegisterPush, ErrorCode::InvalidArgument) => "the token, the URL or a key is invalid",
        (Method::AnswerRequest, ErrorCode::NotFound | ErrorCode::InvalidArgument | ErrorCode::Forbidden) => {
            "there is no request or invitation for this conversation"
        }
        (Method::Block, ErrorCode::InvalidArgument) => "an account cannot block itself",
        (Method::Report, ErrorCode::InvalidArgument) => "a message does not exist, or is not visible",
        (Method::Report, ErrorCode::LimitExceeded) => "the messages are too large; report fewer",
        (Method::SetProfile, ErrorCode::InvalidArgument) => "line breaks and control characters are not allowed",
        (_, ErrorCode::RateLimited) => "a limit is reached",
        (method, code) => return reason_in_team(method, code).map_or_else(|| describe(code), str::to_owned),
    };
    reason.to_owned()
}

fn reason_in_team(method: Method, code: ErrorCode) -> Option<&'static str> {
    let browses = matches!(method, Method::BrowsePeople | Method::BrowseGroups | Method::GetTeam);
    let manages = matches!(
        method,
        Method::CreateSignUpLink | Method::RevokeSignUpLink | Method::SetAdmin | Method::SetDefaultGroup
    );
    Some(match (method, code) {
        (Method::CreateSignUpLink, ErrorCode::Unsupported) => "signup is closed on this server",
        (_, ErrorCode::Forbidden) if browses => {
            "this server lists no people or groups; its operator can set policy.browse"
        }
        (_, ErrorCode::Forbidden) if manages => "only an admin of the server may do this",
        (_, ErrorCode::InvalidArgument) if browses => "the cursor belongs to another search",
        (Method::CreateSignUpLink, ErrorCode::InvalidArgument) => "its end is in the past",
        (Method::CreateSignUpLink, ErrorCode::LimitExceeded) => "there are too many links; revoke one first",
        (Method::RevokeSignUpLink, ErrorCode::NotFound) => "there is no link with this id",
        (Method::SetAdmin, ErrorCode::InvalidArgument) => "the server needs an admin; add another one first",
        (Method::SetAdmin, ErrorCode::NotFound) => "an admin must be a person with an active account",
        (Method::SetDefaultGroup, ErrorCode::InvalidArgument) => "only an open group can be a default group",
        (Method::SetAdmin | Method::SetDefaultGroup, ErrorCode::LimitExceeded) => {
            "there are too many; remove one first"
        }
        _ => return None,
    })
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
    let message = format!("{} failed: the policy of this server does not let users {action}", activity(method));
    Some(Error::refused_for(RefusalCause::Policy, ErrorCode::Forbidden, message))
}

/// Explains `Forbidden`, if the request sets the timer of a preserved conversation.
pub(crate) fn refusal_by_preservation(table: &Table, method: Method, body: &Bytes) -> Option<Error> {
    let request = ChangeSettings::decode_body(body.clone()).ok()?;
    let applies = method == Method::ChangeSettings
        && request.changes.iter().any(|change| change.id == Setting::Keep.0)
        && table.get(request.conversation)?.row.settings.is_preserved();
    let message = format!("{} failed: {PRESERVED}", activity(method));
    applies.then_some(Error::refused(ErrorCode::Forbidden, message))
}

pub(crate) fn timed_out(method: Method) -> Error {
    Error::timeout(activity(method))
}

pub(crate) fn refusal_of(method: Method, response: &Response) -> Error {
    let Response { code, retry_after_ms, .. } = *response;
    let cause = lacks_own_keys(method, code).then_some(RefusalCause::DeviceLacksKey);
    Error::Server {
        code,
        message: format!("{} failed: {}", activity(method), reason(method, code)),
        retry_after_ms,
        cause,
    }
}
