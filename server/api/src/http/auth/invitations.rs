//! Decides whether a person may sign up: freely, with an operator's code, or with a signup link.

use std::net::IpAddr;

use rove_core::directory::team::{LinkRefusal, PresentedLink, Team, link_digest};
use rove_core::directory::{CodePurpose, Digest, DirectoryError, DirectoryRead};
use rove_protocol::message::SignUpSecret;
use rove_protocol::registry::ErrorCode;
use rove_server_services::config::SignUps;

use crate::http::api::Api;
use crate::http::codes;
use crate::http::error::ApiError;

pub(super) const INVALID: &str = "the invitation is wrong, was used before, or has expired";

#[derive(Debug, Clone, Copy)]
pub(super) enum Invitation {
    Code(Digest),
    Link(PresentedLink),
}

fn refused(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::Forbidden, message.into())
}

/// The web chat sends only the digits of a link, which may have been cut off.
fn malformed(text: &str) -> ApiError {
    let is_link = text.contains("://") || (!text.is_empty() && text.bytes().all(|byte| byte.is_ascii_hexdigit()));
    if is_link { refused(LinkRefusal::Unknown.to_string()) } else { refused(INVALID) }
}

/// Counts a sign-up, and returns the invitation that it needs.
pub(super) async fn begin(api: &Api, from: IpAddr, text: Option<&str>) -> Result<Option<Invitation>, ApiError> {
    if matches!(needed(api, text), Ok(Some(Invitation::Link(_)))) {
        api.0.limits.sign_up_with_link(from, api.node().now_ms())?;
    } else {
        api.0.limits.sign_up(from, api.node().now_ms())?;
    }
    // A node that was down may not know yet that the signup is closed.
    api.node().catch_up_policy().await?;
    needed(api, text)
}

fn needed(api: &Api, text: Option<&str>) -> Result<Option<Invitation>, ApiError> {
    let link = text.and_then(SignUpSecret::parse).map(link_digest);
    match (api.sign_ups(), link, text) {
        (SignUps::Closed, ..) => Err(refused("sign-up is closed on this server")),
        (_, Some(link), _) if Some(link) == api.first_admin_link() => {
            Ok(Some(Invitation::Link(PresentedLink::FirstAdmin)))
        }
        (SignUps::Open, ..) => Ok(None),
        (_, Some(link), _) => Ok(Some(Invitation::Link(PresentedLink::OfAdmin(link)))),
        (_, _, None) => Err(refused("sign-up needs an invitation; ask an admin or the operator of this server")),
        (_, _, Some(text)) => codes::digest_of(text).map(Invitation::Code).map(Some).ok_or_else(|| malformed(text)),
    }
}

impl Invitation {
    /// Refuses a false invitation, before it reveals whether a handle exists or costs a hash. A
    /// repeated sign-up passes, although it has used up its invitation.
    pub(super) async fn check(self, api: &Api, idempotency: Option<Digest>) -> Result<(), ApiError> {
        let now_ms = api.node().now_ms();
        let is_refused = |found: &Result<Option<String>, DirectoryError>| matches!(found, Ok(Some(_)));
        let refusal = api.node().read_directory_linearizable(is_refused, move |rows| {
            let earlier = idempotency.map_or(Ok(None), |key| rows.idempotency(&key))?;
            if earlier.is_some_and(|row| row.expires_ms > now_ms) { Ok(None) } else { self.refusal(rows, now_ms) }
        });
        let refusal = refusal.await?.map_err(|error| ApiError::internal(&error))?;
        refusal.map_or(Ok(()), |message| Err(refused(message).with_suspect(None)))
    }

    fn refusal(self, rows: &dyn DirectoryRead, now_ms: u64) -> Result<Option<String>, DirectoryError> {
        Ok(match self {
            Self::Code(code) => {
                let row = rows.code(&code)?.filter(|row| row.purpose == CodePurpose::Invitation);
                row.is_none_or(|row| row.expires_ms <= now_ms).then(|| INVALID.to_owned())
            }
            Self::Link(link) => Team::read(rows)?.check_link(link, now_ms).err().map(|refusal| refusal.to_string()),
        })
    }
}
