//! Error messages with advice for the user.

use rove_client::registry::ErrorCode;
use rove_client::{Conversation, ConversationSummary, Error, Outage, OutageCause, RefusalCause, Right, Standing};
use rove_protocol::limits::REACTION;

const IS_IT_RUNNING: &str = "is the server running, and is its port open?";

/// Returns whether an outage looks like a server that does not run.
pub fn is_silent(outage: &Outage) -> bool {
    matches!(outage.cause, OutageCause::NoAnswer | OutageCause::PortClosed)
}

/// Explains why there is no connection.
pub fn outage(outage: &Outage) -> String {
    if is_silent(outage) {
        format!("not connected: {outage}: {IS_IT_RUNNING}")
    } else {
        format!("not connected: {outage}")
    }
}

/// Names the cause of an outage in a few words, for the status line.
pub fn outage_briefly(outage: &Outage) -> String {
    let cause = match (outage.cause, outage.status()) {
        (OutageCause::HttpStatus, Some(status)) => &format!("HTTP status {status}"),
        (OutageCause::Certificate, _) => "untrusted certificate",
        (OutageCause::NameNotResolved, _) => "the server's name is not found",
        (OutageCause::NoTls | OutageCause::ForeignAnswer, _) => "not a Rove server",
        (OutageCause::ProxyUnreachable, _) => "the proxy cannot be reached",
        (OutageCause::ProxyRefused, _) => "the proxy refuses",
        (OutageCause::ServerTooOld, _) => "the server needs an upgrade",
        _ => "the server cannot be reached",
    };
    [cause, if outage.may_need_network_log_in() { "; the network may need a log-in" } else { "" }].concat()
}

/// Explains why a reaction was refused.
pub fn refused_reaction(conversation: &Conversation, code: ErrorCode) -> String {
    let only_reads =
        |it: ConversationSummary| it.role.may_post() && it.standing == Standing::Normal && !it.can(Right::Post);
    match code {
        ErrorCode::BodyTooLarge => format!("a reaction has at most {REACTION} bytes: send a reply instead"),
        ErrorCode::Forbidden if conversation.summary().is_some_and(only_reads) => {
            "you may not post here, so you can react only with emoji".to_owned()
        }
        _ => conversation.explain_refusal(code),
    }
}

/// Returns whether the library names the server's policy as the reason. No advice helps then.
pub fn is_by_policy(error: &Error) -> bool {
    matches!(error, Error::Server { cause: Some(RefusalCause::Policy), .. })
}

/// Returns the message of a client library error, with advice on what to do.
pub fn error(error: &Error) -> String {
    if let Some(advice) = crate::encryption::code_advice(error) {
        let cause = if let Error::Server { message, .. } = error { message.clone() } else { error.to_string() };
        return format!("{cause}; {advice}");
    }
    let advice = match error {
        // The library's own messages for these errors address developers.
        Error::NotLoggedIn => {
            return "you are not logged in: use `rove log-in HANDLE --server rove://…`, \
                    or `rove sign-up` to create an account"
                .to_owned();
        }
        Error::AlreadyLoggedIn => {
            return "this profile already has an account: use `rove log-out` first, \
                    or another profile with --profile DIR"
                .to_owned();
        }
        Error::StoreLocked => {
            return "another rove uses this profile: close it first, \
                    or log in with another profile: `rove --profile DIR log-in`"
                .to_owned();
        }
        Error::NeedsConsent { harm, .. } => return crate::wrap::clean_line(harm),
        Error::StoreVersion { .. } => return "this profile is from a newer version of rove: update rove".to_owned(),
        Error::Transport(_) if error.outage().as_ref().is_none_or(is_silent) => IS_IT_RUNNING,
        Error::Address(_) => "an address looks like rove://chat.example:7683?pin=…",
        Error::Server { code: ErrorCode::NameTaken, .. } => {
            "choose another handle, or use `rove log-in` if the account is yours"
        }
        Error::Server { code: ErrorCode::NoKeys, message, cause, .. } => {
            return crate::encryption::explain_no_keys(message, cause.as_ref());
        }
        Error::Server { code: ErrorCode::RateLimited, message, retry_after_ms: wait_ms @ 1_000.., .. } => {
            return format!("{message}: try again in {}", rove_client::describe_wait(*wait_ms));
        }
        Error::Server { code: ErrorCode::RateLimited | ErrorCode::Busy, .. } => "try again in a moment",
        Error::Closed(ErrorCode::Unauthenticated) => {
            return "this device was logged out: the server does not know it, perhaps because it was restored \
                    from a backup; log in again with `rove log-in`"
                .to_owned();
        }
        Error::Closed(ErrorCode::Revoked) => {
            return "this device was logged out: log in again with `rove log-in`".to_owned();
        }
        _ => return error.to_string(),
    };
    format!("{error}: {advice}")
}
