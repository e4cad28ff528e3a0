//! Requests on the control stream, from the app and from the client itself.
//!
//! If the session ends before the answer, a request is sent again in the next one. Every method may
//! be repeated.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::error::Violation;
use rove_protocol::ids::{AccountId, ConversationId, RequestId};
use rove_protocol::limits;
use rove_protocol::message::{
    AccountRef, Accounts, Body, ChangeSettings, ConversationInfo, CreateDirect, CreateGroupWith, Field, GetAccounts,
    GetProfiles, Message as _, NewTokens, Profiles, Request, Response, SetProfile, Watch,
};
use rove_protocol::registry::{ErrorCode, Method, Setting};
use rove_protocol::wire::List;

use super::Conversations;
use super::encryption::Job;
use crate::client::io::{ConversationsEvent, Io, Kind, NEW_TOKENS, Output};
use crate::client::{Action, CallId, Note};
use crate::error::{Error, describe};
use crate::people::FoundPeople;
use crate::types::Profile;

/// The time-out of a command, including the wait for a connection: as long as a user watches a
/// spinner.
pub(super) const PATIENCE_MS: u64 = 20_000;
/// The shortest wait before a retry at an overloaded server. A replica that lags by a few entries
/// has caught up by then.
const OVERLOAD_MS: u64 = 100;
/// The first minor version of the protocol in which every server has `GetProfiles`.
const WITH_PROFILES: u16 = 2;
/// The first minor version with `Setting::History` and `Setting::Encrypted`. Older servers store
/// them without an effect.
const WITH_HISTORY: u16 = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Purpose {
    /// A command, with its deadline.
    Call(CallId, u64),
    Names(Vec<AccountId>),
    Profiles,
    Watch,
    Delivered,
    Preference(ConversationId),
    /// The number of members of an archived group.
    Size(ConversationId),
    /// A lost conversation that has queued posts.
    Create(ConversationId),
    Encryption(Job),
}

#[derive(Debug)]
struct PendingRequest {
    purpose: Purpose,
    method: Method,
    body: Bytes,
    not_before_ms: u64,
    /// Whether it was sent in this session.
    is_sent: bool,
}

impl PendingRequest {
    fn has_new_setting(&self) -> bool {
        let is_new = |field: &Field| [Setting::History, Setting::Encrypted].contains(&Setting(field.id));
        self.method == Method::ChangeSettings
            && ChangeSettings::decode_body(self.body.clone()).is_ok_and(|change| change.changes.iter().any(is_new))
    }
}

/// Unanswered requests, oldest first.
#[derive(Debug, Default)]
pub(super) struct Requests {
    all: BTreeMap<u64, PendingRequest>,
    last_id: u64,
}

impl Requests {
    fn push(&mut self, pending: PendingRequest) {
        self.last_id += 1;
        self.all.insert(self.last_id, PendingRequest { is_sent: false, ..pending });
    }

    pub(super) fn has(&self, purpose: &Purpose) -> bool {
        self.all.values().any(|pending| pending.purpose == *purpose)
    }
}

/// Returns whether the server is overloaded or lags. Both are temporary.
pub(super) fn is_overload(code: ErrorCode) -> bool {
    [ErrorCode::Busy, ErrorCode::Unavailable, ErrorCode::Behind, ErrorCode::RateLimited].contains(&code)
}

/// Returns the wait before a retry at a server that is overloaded or lags. `advice_ms` is the
/// server's advice, or 0. The wait is random, so that refused clients do not all return at once.
pub(super) fn overload_ms(io: &mut Io, advice_ms: u32) -> u64 {
    u64::from(advice_ms).max(OVERLOAD_MS) + io.random() % (2 * OVERLOAD_MS)
}

fn account_refs(accounts: &[AccountId]) -> List<AccountRef> {
    accounts.iter().map(|account| AccountRef { account: *account }).collect()
}

/// Returns what a request does, as the subject of an error message.
pub(super) fn activity(method: Method) -> &'static str {
    match method {
        Method::CreateDirect => "opening the direct conversation",
        Method::CreateGroup | Method::CreateGroupWith => "creating the group",
        Method::PreviewLink => "loading the group of the link",
        Method::GetThreads => "loading the threads",
        Method::ChangeMembers => "changing the members",
        Method::ChangeSettings => "changing the settings",
        Method::Join => "joining the group",
        Method::GetConversation => "loading the conversation",
        Method::FindAccounts => "finding the account",
        Method::FindPeople => "finding people",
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
        (Method::CreateGroup | Method::ChangeSettings, ErrorCode::Unsupported) => {
            "this server cannot encrypt, or show the history to new members, until all its nodes are upgraded"
        }
        (_, ErrorCode::NoKeys) => "every member of an encrypted conversation must turn on encryption first",
        (Method::GetKeys | Method::GetVault | Method::PutVault | Method::MarkVault, ErrorCode::Unsupported) => {
            "this server has no end-to-end encryption"
        }
        (Method::PutVault | Method::PutArchive, ErrorCode::Gap) => {
            "another device does the same, or the code has ended"
        }
        (Method::PutVault | Method::MarkVault | Method::GetArchive, ErrorCode::NotFound) => {
            "the code has ended, or was replaced"
        }
        (Method::Join | Method::GetThreads, ErrorCode::Unsupported) => "the server is too old for this",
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
        (Method::FindPeople, ErrorCode::NotFound | ErrorCode::Forbidden) => "this account is not a member",
        (Method::FindPeople, ErrorCode::Unsupported) => "the server is too old; it finds only whole handles",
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
        (Method::Report, ErrorCode::Unsupported) => {
            "this server is too old for copies of encrypted messages; report without them, and quote them in the comment"
        }
        (Method::Report, ErrorCode::InvalidArgument) => "a message does not exist, or is not visible",
        (Method::Report, ErrorCode::LimitExceeded) => "the messages are too large; report fewer",
        (Method::SetProfile, ErrorCode::InvalidArgument) => "line breaks and control characters are not allowed",
        (_, ErrorCode::RateLimited) => "a limit is reached",
        (_, code) => return describe(code),
    };
    reason.to_owned()
}

impl Conversations {
    pub(super) fn request(&mut self, purpose: Purpose, method: Method, body: Bytes) {
        self.requests.push(PendingRequest { purpose, method, body, not_before_ms: 0, is_sent: false });
    }

    /// Makes the request of a command.
    pub(crate) fn call(&mut self, io: &Io, call: CallId, method: Method, body: Bytes) {
        self.request(Purpose::Call(call, io.now_ms() + PATIENCE_MS), method, body);
    }

    pub(crate) fn request_tokens(&mut self, io: &mut Io) {
        self.call(io, NEW_TOKENS, Method::NewTokens, NewTokens::default().encode_body().into());
        io.wake_at(io.now_ms());
    }

    pub(super) fn advance_requests(&mut self, io: &mut Io) {
        let Some(control) = self.session.as_ref().map(|session| session.control) else { return };
        // A new session watches no accounts, so an empty set need not be sent.
        if !self.table.profiles().is_watch_sent() {
            self.ask_for_presence(0);
        }
        self.ask_for_names();
        self.ask_for_profiles();
        self.refuse_new_settings(io);
        let now_ms = io.now_ms();
        let mut wake_ms = u64::MAX;
        let mut awaits = false;
        let Some(stream) = io.stream(control) else { return };
        let Kind::Control(machine) = &mut stream.kind else { return };
        for (id, pending) in self.requests.all.iter_mut().filter(|(_, pending)| !pending.is_sent) {
            if pending.not_before_ms > now_ms {
                wake_ms = wake_ms.min(pending.not_before_ms);
                continue;
            }
            // Each answer allows another request.
            if machine.unanswered() >= limits::REQUESTS_IN_FLIGHT / 2 || machine.sent(RequestId(*id)).is_err() {
                break;
            }
            let request = Request { id: RequestId(*id), method: pending.method, body: pending.body.clone() };
            request.put_frame(&mut stream.out);
            pending.is_sent = true;
            awaits = true;
        }
        io.wake_at(wake_ms);
        if awaits {
            io.emit(Output::Conversations(ConversationsEvent::Awaits));
        }
        io.transmit(control);
    }

    /// Refuses changes of settings that the server would store without an effect.
    fn refuse_new_settings(&mut self, io: &mut Io) {
        while self.session.as_ref().is_some_and(|session| session.minor < WITH_HISTORY)
            && let Some((id, _)) = self.requests.all.iter().find(|(_, pending)| pending.has_new_setting())
        {
            let refusal =
                Response { id: RequestId(*id), code: ErrorCode::Unsupported, retry_after_ms: 0, body: Bytes::new() };
            // Only the body of a success can be invalid.
            _ = self.answered(io, refusal);
        }
    }

    pub(super) fn time_out_calls(&mut self, io: &mut Io) {
        let now_ms = io.now_ms();
        let mut late = Vec::new();
        let mut next_ms = u64::MAX;
        for (id, pending) in &self.requests.all {
            if let Purpose::Call(call, deadline_ms) = pending.purpose {
                if deadline_ms <= now_ms {
                    late.push((*id, call, pending.method));
                } else {
                    next_ms = next_ms.min(deadline_ms);
                }
            }
        }
        for (id, call, method) in late {
            self.requests.all.remove(&id);
            self.done(io, call, Err(Error::Timeout(activity(method))));
        }
        io.wake_at(next_ms);
    }

    /// Requests the presence of the accounts that the app watches now.
    fn ask_for_presence(&mut self, not_before_ms: u64) {
        let body = Watch { accounts: account_refs(self.table.profiles_mut().send_watch()) }.encode_body().into();
        // An older set that was not sent yet would replace this one.
        self.requests.all.retain(|_, pending| pending.is_sent || pending.purpose != Purpose::Watch);
        self.requests.push(PendingRequest {
            purpose: Purpose::Watch,
            method: Method::Watch,
            body,
            not_before_ms,
            is_sent: false,
        });
    }

    fn has_profiles(&self) -> bool {
        self.session.as_ref().is_some_and(|session| session.minor >= WITH_PROFILES)
    }

    fn ask_for_names(&mut self) {
        let is_names = |pending: &PendingRequest| matches!(pending.purpose, Purpose::Names(_));
        if !self.table.profiles().needs_names() || self.requests.all.values().any(is_names) {
            return;
        }
        // Only profiles have avatars. Both methods have the same request.
        let (method, limit) = if self.has_profiles() {
            (Method::GetProfiles, limits::PROFILES_PER_REQUEST)
        } else {
            (Method::GetAccounts, limits::ACCOUNTS_PER_REQUEST)
        };
        let ids = self.table.profiles_mut().take_nameless(limit);
        let body = GetAccounts { accounts: account_refs(&ids) }.encode_body();
        self.request(Purpose::Names(ids), method, body.into());
    }

    /// Requests stale profiles. One request at a time, so no older answer replaces a newer one.
    fn ask_for_profiles(&mut self) {
        if self.table.profiles().needs_profiles() && !self.requests.has(&Purpose::Profiles) {
            let get = GetProfiles { accounts: account_refs(&self.table.profiles_mut().take_stale()) };
            self.request(Purpose::Profiles, Method::GetProfiles, get.encode_body().into());
        }
    }

    pub(crate) fn answered(&mut self, io: &mut Io, response: Response) -> Result<(), Violation> {
        // The request has timed out.
        let Some(pending) = self.requests.all.remove(&response.id.0) else { return Ok(()) };
        let (code, has_profiles) = (response.code, self.has_profiles());
        // If a rate limit outlasts the command, the app gets the wait instead of a time-out.
        let retry_at_ms = io.now_ms() + u64::from(response.retry_after_ms) + 3 * OVERLOAD_MS;
        let outlasts = |deadline_ms| code == ErrorCode::RateLimited && retry_at_ms >= deadline_ms;
        match pending.purpose {
            Purpose::Call(_, deadline_ms) if is_overload(code) && !outlasts(deadline_ms) => {
                self.ask_again(io, pending, response.retry_after_ms);
            }
            Purpose::Profiles | Purpose::Delivered | Purpose::Size(_) | Purpose::Create(_) if is_overload(code) => {
                self.ask_again(io, pending, response.retry_after_ms);
            }
            // The parts of a commit are repeated together.
            Purpose::Encryption(_) if is_overload(code) && pending.method != Method::Commit => {
                self.ask_again(io, pending, response.retry_after_ms);
            }
            Purpose::Encryption(job) => self.encryption_answered(io, job, pending.method, &response),
            Purpose::Watch if is_overload(code) => {
                let not_before_ms = io.now_ms() + overload_ms(io, response.retry_after_ms);
                self.ask_for_presence(not_before_ms);
            }
            Purpose::Call(call, _) if code == ErrorCode::None => {
                self.take_answer(io, &pending, &response.body);
                self.done_when_listed(io, call, pending.method, pending.body, response.body);
            }
            Purpose::Call(call, _) => {
                let message = format!("{} failed: {}", activity(pending.method), reason(pending.method, code));
                self.done(io, call, Err(Error::Server { code, message, retry_after_ms: response.retry_after_ms }));
            }
            Purpose::Names(accounts) if code == ErrorCode::None => {
                if pending.method == Method::GetProfiles {
                    Profile::all(Profiles::decode_body(response.body)?)
                        .for_each(|one| self.table.profiles_mut().store_name(io, one.info));
                } else {
                    self.table.profiles_mut().take_accounts(io, Accounts::decode_body(response.body)?, has_profiles);
                }
                self.table.profiles_mut().note_left_out(io, accounts);
                self.table.show_list_again();
            }
            Purpose::Profiles if code == ErrorCode::None => {
                self.table.profiles_mut().take_profiles(io, Profiles::decode_body(response.body)?);
            }
            Purpose::Watch if code == ErrorCode::None && !self.requests.has(&Purpose::Watch) => {
                self.table.profiles_mut().follow();
            }
            Purpose::Size(id) => self.size_answered(io, id, ConversationInfo::decode_body(response.body).ok()),
            Purpose::Create(id) => self.created_again(io, id, ConversationInfo::decode_body(response.body).ok()),
            Purpose::Preference(conversation) => self.preference_answered(io, conversation, code),
            // Names are requested again when they are needed, and presence in the next session or
            // after a change.
            Purpose::Profiles | Purpose::Names(_) | Purpose::Watch if code != ErrorCode::None => {
                io.act(Action::Note(Note::Refused { method: pending.method, code }));
            }
            Purpose::Profiles | Purpose::Names(_) | Purpose::Watch | Purpose::Delivered => {}
        }
        Ok(())
    }

    fn ask_again(&mut self, io: &mut Io, pending: PendingRequest, advice_ms: u32) {
        let not_before_ms = io.now_ms() + overload_ms(io, advice_ms);
        self.requests.push(PendingRequest { not_before_ms, ..pending });
    }

    /// Stores the conversations and accounts in an answer for the app, and a change of the own
    /// profile. An invalid body is ignored here: the app gets the same body, and an error.
    fn take_answer(&mut self, io: &mut Io, pending: &PendingRequest, body: &Bytes) {
        let has_profiles = self.has_profiles();
        match pending.method {
            Method::CreateDirect
            | Method::CreateGroup
            | Method::CreateGroupWith
            | Method::ChangeMembers
            | Method::GetConversation => {
                let peer = (pending.method == Method::CreateDirect)
                    .then(|| CreateDirect::decode_body(pending.body.clone()).ok().map(|create| create.peer))
                    .flatten();
                if let Ok(info) = ConversationInfo::decode_body(body.clone()) {
                    let create = || CreateGroupWith::decode_body(pending.body.clone());
                    if pending.method == Method::CreateGroupWith && create().is_ok_and(|create| create.is_encrypted) {
                        self.table.set_encrypted(info.conversation, true);
                    }
                    self.table.described(io, &info, peer);
                }
            }
            Method::SetProfile => {
                if let Ok(set) = SetProfile::decode_body(pending.body.clone()) {
                    self.table.profiles_mut().own_changed(io, set);
                }
            }
            Method::GetProfiles => {
                for profile in Profiles::decode_body(body.clone()).into_iter().flat_map(Profile::all) {
                    self.table.profiles_mut().store_name(io, profile.info);
                }
            }
            Method::FindPeople => {
                for person in Body::decode_body(body.clone()).into_iter().flat_map(|all| FoundPeople::of(all).people) {
                    self.table.profiles_mut().store_name(io, person.info);
                }
            }
            Method::FindAccounts | Method::GetAccounts => {
                if let Ok(accounts) = Accounts::decode_body(body.clone()) {
                    self.table.profiles_mut().take_accounts(io, accounts, has_profiles);
                }
                if pending.method == Method::GetAccounts
                    && let Ok(asked) = GetAccounts::decode_body(pending.body.clone())
                {
                    self.table.profiles_mut().note_left_out(io, asked.accounts.iter().map(|one| one.account));
                }
            }
            _ => {}
        }
    }

    pub(super) fn requests_lost(&mut self) {
        for (_, pending) in std::mem::take(&mut self.requests.all) {
            match pending.purpose {
                Purpose::Call(..) | Purpose::Size(_) | Purpose::Create(_) => self.requests.push(pending),
                Purpose::Names(accounts) => self.table.profiles_mut().names_lost(accounts),
                // The next session sends these by itself.
                Purpose::Profiles
                | Purpose::Watch
                | Purpose::Delivered
                | Purpose::Preference(_)
                | Purpose::Encryption(_) => {}
            }
        }
    }

    pub(super) fn renew_requests(&mut self, io: &Io) {
        let renewed_ms = io.now_ms() + PATIENCE_MS;
        self.decisions.renew(renewed_ms);
        for pending in self.requests.all.values_mut() {
            if let Purpose::Call(_, deadline_ms) = &mut pending.purpose {
                *deadline_ms = renewed_ms;
            }
        }
    }

    /// Removes the commands that wait for the server, and returns them.
    pub(super) fn unanswered_calls(&mut self) -> Vec<CallId> {
        let requests = std::mem::take(&mut self.requests.all).into_values();
        let calls = requests.filter_map(|pending| match pending.purpose {
            Purpose::Call(call, _) => Some(call),
            _ => None,
        });
        let older = std::mem::take(&mut self.older).into_iter().map(|older| older.call);
        let keys = self.take_keys_calls();
        calls.chain(older).chain(keys).chain(self.decisions.take_calls()).collect()
    }
}
