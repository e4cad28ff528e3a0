//! Passes each request of a session to its handler. Each request gets exactly one response.

use std::sync::Arc;

use bytes::Bytes;
use rove_core::request::CommandDraft;
use rove_protocol::ids::RequestId;
use rove_protocol::limits;
use rove_protocol::message::{Body as _, MethodCall as Call, Request, RequestBody, Response};
use rove_protocol::registry::{ErrorCode, Method};
use rove_server_node::limits::table::CALL_BYTES;

use super::control::{self, Refusal, Reply};
use super::{
    browse, changes, deliveries, external_ids, find_people, groups, keys, people, profiles, search, team, tokens,
    vaults,
};
use crate::edge::session::Session;

/// Size limit of a response body: a frame without the fields around the body.
const ANSWER_BYTES: usize = limits::FRAME - 64;

/// Returns the future of the response. The parts of a commit are joined at once, so in the order of
/// their requests.
pub(in crate::edge) fn answer(session: Arc<Session>, request: Request) -> impl Future<Output = Response> + Send {
    let part = (request.method == Method::Commit).then(|| Box::new(keys::take_part(&session, request.body.clone())));
    async move {
        let id = request.id;
        let reply = match part {
            Some(part) => keys::commit(&session, *part).await.map(|()| Vec::new()),
            None => dispatch(&session, request).await,
        };
        response(id, reply)
    }
}

fn response(id: RequestId, reply: Reply<Vec<u8>>) -> Response {
    let Refusal { code, retry_after_ms } = match reply {
        Ok(body) if body.len() <= ANSWER_BYTES => {
            return Response { id, code: ErrorCode::None, retry_after_ms: 0, body: body.into() };
        }
        // Names can be so long that not all accounts fit. The client must request fewer.
        Ok(_) => ErrorCode::LimitExceeded.into(),
        Err(refusal) => refusal,
    };
    Response { id, code, retry_after_ms, body: Bytes::new() }
}

async fn dispatch(shared: &Arc<Session>, Request { method, body, .. }: Request) -> Reply<Vec<u8>> {
    let session: &Session = shared;
    // These opaque bodies name no accounts, and have limits of their own.
    let is_bulk = [Method::PutKeys, Method::PutVault, Method::PutArchive, Method::PutVerifications].contains(&method);
    let calls = if is_bulk { 1 } else { 1 + (body.len() / CALL_BYTES) as u64 };
    session.count_load(None);
    session.edge.hub.limits().call(session.account(), calls, session.node.now_ms())?;
    match Call::decode(method, body).map_err(|error| error.code())?.ok_or(ErrorCode::Unsupported)? {
        call @ (Call::CreateDirect(_)
        | Call::CreateGroup(_)
        | Call::ChangeMembers(_)
        | Call::ChangeSettings(_)
        | Call::SetPreferences(_)
        | Call::Join(_)
        | Call::AnswerRequest(_)
        | Call::Block(_)
        | Call::Report(_)
        | Call::SetPrivacy(_)
        | Call::MarkThread(_)
        | Call::CreateGroupWith(_)
        | Call::PutVault(_)
        | Call::MarkVault(_)
        | Call::PutArchive(_)
        | Call::ReportWith(_)
        | Call::PutVerifications(_)) => changes::answer(shared, CommandDraft::new(session.actor(), call)?).await,
        Call::GetConversation(body) => serve(session, body, control::get_conversation).await,
        Call::FindAccounts(body) => serve(session, body, control::find_accounts).await,
        Call::GetAccounts(body) => serve(session, body, control::get_accounts).await,
        Call::Watch(body) => serve(shared, body, control::watch).await,
        Call::SetProfile(body) => serve(session, body, profiles::set).await,
        Call::RegisterPush(body) => serve(session, body, control::register_push).await,
        Call::GetPrivacy(body) => serve(session, body, people::get_privacy).await,
        Call::GetProfiles(body) => serve(session, body, profiles::get).await,
        Call::NewTokens(body) => serve(session, body, tokens::issue).await,
        Call::Search(body) => serve(session, body, search::answer).await,
        Call::FindPeople(body) => serve(shared, body, find_people::find).await,
        Call::MarkDelivered(body) => serve(session, body, deliveries::mark).await,
        Call::PreviewLink(body) => serve(session, body, groups::preview_link).await,
        Call::GetThreads(body) => serve(session, body, groups::get_threads).await,
        Call::GetInvitations(body) => serve(session, body, people::invitations).await,
        Call::PutKeys(body) => serve(session, body, keys::put_keys).await,
        Call::GetKeys(body) => serve(session, body, keys::get_keys).await,
        Call::ClaimKeys(body) => serve(session, body, keys::claim_keys).await,
        Call::GetRoster(body) => serve(session, body, keys::get_roster).await,
        Call::FetchCommit(body) => serve(session, body, keys::fetch_commit).await,
        Call::FindWelcome(body) => serve(session, body, keys::find_welcome).await,
        Call::GetVault(body) => serve(session, body, vaults::get_vault).await,
        Call::GetArchive(body) => serve(session, body, vaults::get_part).await,
        Call::GetVerifications(body) => serve(session, body, vaults::get_verifications).await,
        Call::FetchWelcome(body) => serve(session, body, keys::fetch_welcome).await,
        Call::GetErasures(body) => serve(session, body, groups::get_erasures).await,
        Call::FindByKey(body) => serve(session, body, external_ids::find_by_key).await,
        Call::FindUsers(body) => serve(session, body, external_ids::find_users).await,
        Call::BrowsePeople(body) => serve(session, body, browse::people).await,
        Call::BrowseGroups(body) => serve(session, body, browse::groups).await,
        Call::GetTeam(body) => serve(session, body, team::get).await,
        Call::CreateSignUpLink(body) => serve(session, body, team::create_link).await,
        Call::RevokeSignUpLink(body) => serve(session, body, team::revoke_link).await,
        Call::SetAdmin(body) => serve(session, body, team::set_admin).await,
        Call::SetDefaultGroup(body) => serve(session, body, team::set_default_group).await,
        // `answer` has taken it.
        Call::Commit(_) => Err(ErrorCode::Internal.into()),
    }
}

/// Runs a handler, which must return the result of the request's method.
async fn serve<S, R: RequestBody, F: Future<Output = Reply<R::Result>>>(
    session: S,
    body: R,
    handler: impl FnOnce(S, R) -> F,
) -> Reply<Vec<u8>> {
    Ok(handler(session, body).await?.encode_body())
}
