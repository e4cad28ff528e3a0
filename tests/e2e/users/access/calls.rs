//! The calls of `rove/1`: all methods, and all frames that a client sends on other streams.

use std::sync::atomic::{AtomicU64, Ordering};

use rove_protocol::frame::RawFrame;
use rove_protocol::ids::{ConversationId, RequestId, Seq, WriterId};
use rove_protocol::message::{
    AccountRef, AnswerRequest, Block, Body as _, Browse, ChangeMembers, ChangeSettings, ClaimKeys, Commit, CommitInfo,
    CommitPart, CommitRecord, Confirm, ConversationDown, CreateDirect, CreateGroup, CreateGroupWith, CreateSignUpLink,
    Delivered, Fence, Fetch, FetchCommit, FetchDown, FetchRelated, FindAccounts, FindByKey, FindPeople, FindUsers,
    FindWelcome, GetAccounts, GetArchive, GetConversation, GetErasures, GetKeys, GetPrivacy, GetProfiles, GetRoster,
    GetTeam, GetThreads, GetVault, GetVerifications, HandleRef, Join, JournalCursor, Mark, MarkDelivered, MarkThread,
    MarkVault, MemberChange, Message as _, NewTokens, Open, PreviewLink, PutArchive, PutKeys, PutVault,
    PutVerifications, RegisterPush, Report, ReportWith, Request, RevokeSignUpLink, Search, SetAdmin, SetDefaultGroup,
    SetPreferences, SetPrivacy, SetProfile, StopStreamed, UserRef, Watch, WatchStreamed,
};
use rove_protocol::registry::{
    Anchor, ErrorCode, FrameType, Method, PushService, ReportReason, RequestAnswer, Role, Setting, StreamType,
    VaultStage,
};
use rove_protocol::transport::{Connection as _, SendStream as _};
use rove_protocol::wire::put_varint;
use rove_tests::person::Session;
use rove_tests::raw::{Credentials, Raw, RawStream, text_post};

use super::cast::{Cast, SECRET, Which, Who};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Call {
    Method(Method),
    Frame(FrameType),
}

/// What the caller needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Needs {
    /// A session.
    Session,
    /// The identity key of the account. The leaves of the cast only name it.
    Keys,
    /// To be a user of a backend. The accounts of the cast are not.
    Backend,
    /// The server of a team. That of the cast is none.
    Team,
    /// An account that exists.
    Peer,
    /// To be a member of the conversation, or to have been one.
    History,
    /// To be a member now.
    Membership,
    /// To be a member of an encrypted conversation. Those of the cast are not encrypted.
    Encryption,
    /// To be a member that may do more than read.
    Role,
}

impl Call {
    /// Returns all calls of the registry that have an answer.
    pub(super) fn all() -> Vec<Self> {
        let methods = Method::ALL.iter().map(|(method, ..)| Self::Method(*method));
        let sent = |meaning: &str| ["Client", "Both"].iter().any(|sender| meaning.trim_start().starts_with(sender));
        let frames = FrameType::ALL.iter().filter(|(.., meaning)| sent(meaning)).map(|(frame, ..)| *frame);
        // The control stream is covered by the methods. The inbox has only the caller's own
        // conversations. Datagrams have no answer.
        let others = [FrameType::Hello, FrameType::Request, FrameType::Suspend, FrameType::InboxOpen];
        let datagrams = [FrameType::Heartbeat, FrameType::Typing, FrameType::Signal];
        let frames = frames.filter(|frame| !others.contains(frame) && !datagrams.contains(frame));
        methods.chain(frames.map(Self::Frame)).collect()
    }

    pub(super) fn needs(self) -> Needs {
        match self {
            Self::Method(
                Method::CreateDirect | Method::CreateGroup | Method::CreateGroupWith | Method::Block | Method::GetKeys,
            ) => Needs::Peer,
            Self::Method(
                Method::GetConversation
                | Method::FetchCommit
                | Method::FetchWelcome
                | Method::FindWelcome
                | Method::Report
                | Method::ReportWith
                | Method::SetPreferences,
            )
            | Self::Frame(FrameType::Open | FrameType::Fetch | FrameType::FetchRelated) => Needs::History,
            Self::Method(Method::GetRoster | Method::ClaimKeys | Method::Commit) => Needs::Encryption,
            Self::Method(Method::ChangeMembers | Method::ChangeSettings) | Self::Frame(FrameType::Post) => Needs::Role,
            Self::Method(
                Method::Join
                | Method::PreviewLink
                | Method::MarkThread
                | Method::AnswerRequest
                | Method::FindPeople
                | Method::GetInvitations,
            )
            | Self::Frame(_) => Needs::Membership,
            Self::Method(Method::PutVerifications) => Needs::Keys,
            Self::Method(Method::FindByKey) => Needs::Backend,
            Self::Method(
                Method::BrowsePeople
                | Method::BrowseGroups
                | Method::GetTeam
                | Method::CreateSignUpLink
                | Method::RevokeSignUpLink
                | Method::SetAdmin
                | Method::SetDefaultGroup,
            ) => Needs::Team,
            Self::Method(_) => Needs::Session,
        }
    }
}

/// Somebody with a session, or without.
pub(super) struct Client<'a> {
    cast: &'a Cast,
    node: u64,
    who: Who,
    session: Option<Session>,
}

impl<'a> Client<'a> {
    pub(super) async fn connect(cast: &'a Cast, node: u64, who: Who) -> Self {
        let person = &cast.caller(who).person;
        let session = if who.has_session() { Some(person.connect(cast.cluster.node(node)).await) } else { None };
        Self { cast, node, who, session }
    }

    /// Makes a call. Returns the code of the answer, or of the end of the connection.
    pub(super) async fn call(&mut self, call: Call, which: Which) -> ErrorCode {
        match (call, &mut self.session) {
            (Call::Method(method), Some(session)) => {
                let response = session.request(method, self.cast.body(self.who, method, which)).await;
                assert!(response.code == ErrorCode::None || response.body.is_empty(), "{call:?}: a refusal says more");
                response.code
            }
            (Call::Frame(frame), Some(session)) => {
                let (stream, bytes) = self.cast.frames(self.who, frame, which);
                let stream = session.raw.stream(stream, &bytes).await;
                answer(stream, frame, self.who, which).await
            }
            (call, None) => self.refused(call, which).await,
        }
    }

    /// Makes a call on a new connection, which the server must close.
    async fn refused(&self, call: Call, which: Which) -> ErrorCode {
        let raw = Raw::connect(self.cast.cluster.node(self.node)).await;
        let mut control = Vec::new();
        put_varint(&mut control, u64::from(StreamType::Control.0));
        if let Some(credentials) = self.credentials() {
            control.extend(credentials.hello().to_frame());
        }
        let mut streams = Vec::new();
        match call {
            Call::Method(method) => {
                let body = self.cast.body(self.who, method, which).into();
                control.extend(Request { id: RequestId(1), method, body }.to_frame());
                streams.push(control);
            }
            Call::Frame(frame) => {
                let (stream, bytes) = self.cast.frames(self.who, frame, which);
                let mut start = Vec::new();
                put_varint(&mut start, u64::from(stream.0));
                start.extend(bytes);
                // Without `Hello`, there is only this stream.
                streams.extend(self.credentials().map(|_| control));
                streams.push(start);
            }
        }
        let mut open = Vec::new();
        for bytes in streams {
            // The server may have closed the connection already.
            if let Ok((mut send, recv)) = raw.connection.open().await {
                let _ = send.write(bytes.into()).await;
                open.push((send, recv));
            }
        }
        raw.close_code().await
    }

    fn credentials(&self) -> Option<Credentials> {
        match self.who {
            Who::Nobody => None,
            Who::Impostor => {
                let secret = self.cast.caller(Who::Impostor).person.credentials.secret.clone();
                Some(Credentials { secret, ..self.cast.alice.credentials.clone() })
            }
            who => Some(self.cast.caller(who).person.credentials.clone()),
        }
    }
}

/// Returns numbers that are used once, for nonces and writers.
fn fresh() -> [u8; 16] {
    static FRESH: AtomicU64 = AtomicU64::new(1);
    let mut bytes = [0xfe; 16];
    bytes[..8].copy_from_slice(&FRESH.fetch_add(1, Ordering::Relaxed).to_be_bytes());
    bytes
}

/// Returns the registration of a device that wants no pushes.
fn no_push() -> RegisterPush {
    RegisterPush {
        service: PushService::None,
        address: String::new(),
        key: bytes::Bytes::new(),
        auth: bytes::Bytes::new(),
        app: String::new(),
        sandbox: false,
        preview: false,
        quiet: None,
    }
}

/// Returns the only part of a first commit.
fn whole_commit(conversation: ConversationId) -> CommitPart {
    let info = CommitInfo::new(0, fresh(), true, Vec::new().into(), bytes::Bytes::new());
    let commit = Commit::new(conversation, 1, 0, CommitRecord::new(info, bytes::Bytes::new())).encode_body();
    CommitPart::new(0, commit.len().try_into().unwrap(), commit.into())
}

impl Cast {
    /// Returns the body of a request. Where a change is possible, the caller tries to become an
    /// owner.
    fn body(&self, who: Who, method: Method, which: Which) -> Vec<u8> {
        let conversation = self.conversation(who, which);
        let account = self.account(which);
        let caller = self.caller(who).person.account();
        match method {
            Method::CreateDirect => CreateDirect { peer: account }.encode_body(),
            Method::CreateGroup => {
                let members = vec![MemberChange { account, role: Role::Member }].into();
                CreateGroup { nonce: fresh(), title: "New".to_owned(), members }.encode_body()
            }
            Method::ChangeMembers => {
                let changes = vec![MemberChange { account: caller, role: Role::Owner }].into();
                ChangeMembers { conversation, changes }.encode_body()
            }
            Method::GetConversation | Method::GetInvitations => {
                GetConversation { conversation, after: caller }.encode_body()
            }
            Method::FindAccounts => {
                FindAccounts { handles: vec![HandleRef { handle: "alice".to_owned() }].into() }.encode_body()
            }
            Method::GetAccounts => GetAccounts { accounts: vec![AccountRef { account }].into() }.encode_body(),
            Method::Watch => Watch { accounts: vec![AccountRef { account }].into() }.encode_body(),
            Method::SetPreferences => SetPreferences { conversation, preferences: Vec::new().into() }.encode_body(),
            Method::AnswerRequest => AnswerRequest { conversation, answer: RequestAnswer::Accept }.encode_body(),
            // It ends a block that does not exist: a new one would change the answers to later
            // calls.
            Method::Block => Block { account, blocked: false }.encode_body(),
            Method::Report => {
                let events = Vec::new().into();
                let reason = ReportReason::Spam;
                let comment = String::new();
                Report { conversation, account, events, reason, comment }.encode_body()
            }
            Method::ReportWith => {
                let events = Vec::new().into();
                let copies = Vec::new().into();
                ReportWith::new(conversation, account, events, ReportReason::Spam, String::new(), copies).encode_body()
            }
            Method::ChangeSettings => {
                ChangeSettings { conversation, changes: vec![Setting::Title.to_text("Mine")].into() }.encode_body()
            }
            Method::Join => Join { conversation, secret: [0; 16] }.encode_body(),
            Method::CreateGroupWith => {
                let members = vec![MemberChange { account, role: Role::Member }].into();
                CreateGroupWith::new(fresh(), "New".to_owned(), members, true, false).encode_body()
            }
            Method::PreviewLink => PreviewLink::new(conversation, [0; 16], 0).encode_body(),
            Method::Search => Search::new("boat".to_owned()).encode_body(),
            Method::GetThreads => GetThreads::new(1, bytes::Bytes::new()).encode_body(),
            Method::MarkThread => MarkThread { conversation, thread: Seq(0), read: Seq(1), follow: None }.encode_body(),
            Method::FindPeople => FindPeople::new(String::new(), Some(conversation), 0, 1).encode_body(),
            Method::MarkDelivered => {
                let conversations = vec![Delivered::new(conversation, Seq(1))].into();
                MarkDelivered::new(conversations).encode_body()
            }
            // The calls come in this order, so each finds what the one before has stored.
            Method::PutVault => PutVault::new([1; 16], false, false, 0, 0, "vault".into()).encode_body(),
            Method::GetVault => GetVault::new(Some([1; 16])).encode_body(),
            Method::MarkVault => MarkVault::new(Some([2; 16]), VaultStage::Ended).encode_body(),
            Method::PutArchive => PutArchive::new(false, 1, 0, "part".into()).encode_body(),
            Method::GetArchive => GetArchive::new(1, 0).encode_body(),
            Method::GetErasures => {
                GetErasures::new(vec![JournalCursor::new(conversation, rove_protocol::ids::MessageId(0))].into())
                    .encode_body()
            }
            Method::FindByKey => FindByKey::new("ride".to_owned()).encode_body(),
            Method::FindUsers => FindUsers::new(vec![UserRef::new("ria".to_owned())].into()).encode_body(),
            Method::BrowsePeople | Method::BrowseGroups => Browse::new(String::new(), "".into(), 1).encode_body(),
            Method::GetTeam => GetTeam::new().encode_body(),
            Method::CreateSignUpLink => CreateSignUpLink::new(fresh(), 0, 0).encode_body(),
            Method::RevokeSignUpLink => RevokeSignUpLink::new([1; 8]).encode_body(),
            Method::SetAdmin => SetAdmin::new(caller, true).encode_body(),
            Method::SetDefaultGroup => SetDefaultGroup::new(conversation, true).encode_body(),
            Method::GetVerifications => GetVerifications::new().encode_body(),
            Method::PutVerifications => PutVerifications::new(0, "record".into()).encode_body(),
            Method::PutKeys => PutKeys::new([1; 32], None, [2; 32], 1, Vec::new().into(), "key".into()).encode_body(),
            Method::GetKeys => GetKeys::new(account).encode_body(),
            Method::ClaimKeys => ClaimKeys::new(conversation, Vec::new().into()).encode_body(),
            Method::GetRoster => GetRoster::new(conversation, caller).encode_body(),
            Method::Commit => whole_commit(conversation).encode_body(),
            Method::FetchCommit | Method::FetchWelcome => {
                FetchCommit::new(conversation, Seq(0), Seq(9), 0).encode_body()
            }
            Method::FindWelcome => FindWelcome::new(conversation).encode_body(),
            Method::SetPrivacy => SetPrivacy::default().encode_body(),
            Method::GetPrivacy => GetPrivacy {}.encode_body(),
            Method::NewTokens => NewTokens::default().encode_body(),
            Method::SetProfile => SetProfile::default().encode_body(),
            Method::GetProfiles => GetProfiles { accounts: vec![AccountRef { account }].into() }.encode_body(),
            Method::RegisterPush => no_push().encode_body(),
            new => panic!("{new} has no entry: add its body here, and what it needs in `Call::needs`"),
        }
    }

    /// Returns the type of a stream, and what the caller sends on it.
    fn frames(&self, who: Who, frame: FrameType, which: Which) -> (StreamType, Vec<u8>) {
        let conversation = self.conversation(who, which);
        let mut bytes = Open::new(conversation, Seq(0), Seq(0), WriterId(fresh())).to_frame();
        match frame {
            FrameType::Open => {}
            FrameType::Post => bytes.extend(text_post(1, "let me in").to_frame()),
            // It has no answer of its own.
            FrameType::Mark => {
                bytes.extend(Mark { delivered: Seq(1), read: Seq(1) }.to_frame());
                bytes.extend(Confirm {}.to_frame());
            }
            FrameType::Fence => {
                bytes.extend(Fence { number: 0, raise: true }.to_frame());
                bytes.extend(Confirm {}.to_frame());
            }
            FrameType::WatchStreamed => {
                bytes.extend([WatchStreamed::new(true).to_frame(), Confirm {}.to_frame()].concat());
            }
            FrameType::StopStreamed => {
                bytes.extend([StopStreamed::new(WriterId(fresh())).to_frame(), Confirm {}.to_frame()].concat());
            }
            FrameType::Confirm => bytes.extend(Confirm {}.to_frame()),
            FrameType::FetchRelated => {
                let fetch =
                    FetchRelated { conversation, first: Seq(1), last: Seq(9), after: Seq(0), limit: 100, seen: Seq(0) };
                return (StreamType::Fetch, fetch.to_frame());
            }
            FrameType::Fetch => {
                let fetch =
                    Fetch { conversation, anchor: Anchor::Seq, at: 0, backward: false, limit: 100, seen: Seq(0) };
                return (StreamType::Fetch, fetch.to_frame());
            }
            new => panic!("{new} has no entry: add what a client sends, and what it needs in `Call::needs`"),
        }
        (StreamType::Conversation, bytes)
    }
}

/// Reads a stream up to the answer. Only members may see the secret.
async fn answer(mut stream: RawStream, asked: FrameType, who: Who, which: Which) -> ErrorCode {
    // The server closes the stream of a former member after the last event that it may see.
    let until_closed = (who, which) == (Who::FormerMember, Which::Others);
    loop {
        let frame = stream.next().await.expect("an answer");
        assert!(who == Who::ReadOnly || !has_secret(&frame), "{who:?} received a message for members");
        if matches!(asked, FrameType::Fetch | FrameType::FetchRelated) {
            match FetchDown::decode(frame).expect("it decodes") {
                Some(FetchDown::Page(_)) => return ErrorCode::None,
                Some(FetchDown::Closed(closed)) => return closed.code,
                _ => continue,
            }
        }
        match ConversationDown::decode(frame).expect("it decodes") {
            Some(ConversationDown::Opened(_)) if asked == FrameType::Open => return ErrorCode::None,
            Some(ConversationDown::Confirmed(_)) if !until_closed => return ErrorCode::None,
            Some(ConversationDown::Posted(_)) => return ErrorCode::None,
            Some(ConversationDown::Refused(refused)) => return refused.code,
            Some(ConversationDown::Closed(closed)) => return closed.code,
            _ => {}
        }
    }
}

fn has_secret(frame: &RawFrame) -> bool {
    frame.body.windows(SECRET.len()).any(|window| window == SECRET.as_bytes())
}
