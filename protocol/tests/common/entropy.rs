//! Creates messages from random bytes.
//!
//! The same bytes always give the same message, and fewer or smaller bytes give a smaller one, so
//! that proptest can shrink its findings. Every field is listed here: a new field or message that
//! is missing does not compile. The lists also create the annotations of the byte vectors.

use super::annotate::{Annotate, Fields};
use bytes::Bytes;
use rove_protocol::extension::{Extension, Extensions};
use rove_protocol::file::*;
use rove_protocol::ids::{
    AccountId, ConversationId, DeviceId, MessageId, NodeId, PartitionId, PostNo, PostTag, RequestId, Seq, SessionId,
    WriterId,
};
use rove_protocol::limits;
use rove_protocol::message::*;
use rove_protocol::registry::{
    Anchor, Audience, ClientState, ContentType, ConversationKind, ErasureKind, ErrorCode, EventKind, Method,
    NotifyLevel, PresenceStatus, PushService, ReportReason, RequestAnswer, Role, Standing, StreamMode,
    UnavailableReason, VaultStage,
};
use rove_protocol::wire::{List, Wire};

/// Bytes to create values from. After the last one, zeros follow.
pub struct Entropy<'a> {
    rest: &'a [u8],
}

impl<'a> Entropy<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    fn byte(&mut self) -> u8 {
        match self.rest.split_first() {
            Some((first, rest)) => {
                self.rest = rest;
                *first
            }
            None => 0,
        }
    }

    /// Returns a number from `low` to `high`. Small numbers, large numbers and both ends are all
    /// likely.
    pub fn int(&mut self, low: u64, high: u64) -> u64 {
        let raw = match self.byte() % 8 {
            0..=3 => u64::from(self.byte()),
            4 => u64::from(self.byte()) << (self.byte() % 57),
            5 => return high,
            _ => (0..8).fold(0, |value, _| value << 8 | u64::from(self.byte())),
        };
        match (high - low).checked_add(1) {
            Some(size) => low + raw % size,
            None => raw,
        }
    }

    pub fn bytes(&mut self, low: usize, high: usize) -> Bytes {
        let length = self.int(low as u64, high as u64) as usize;
        (0..length).map(|_| self.byte()).collect()
    }

    /// Returns a text of at most `high` bytes.
    pub fn text(&mut self, high: usize) -> String {
        let wanted = self.int(0, high as u64) as usize;
        let mut text = String::new();
        while text.len() < wanted {
            let letter = ['a', 'Z', ' ', '\u{0}', 'ü', '京', '🦀', '\u{10ffff}'][usize::from(self.byte() % 8)];
            if text.len() + letter.len_utf8() > high {
                break;
            }
            text.push(letter);
        }
        text
    }

    pub fn list<T: Make + Wire>(&mut self, high: usize) -> List<T> {
        let length = self.int(0, high.min(6) as u64);
        (0..length).map(|_| T::make(self)).collect()
    }

    pub fn option<T: Make>(&mut self) -> Option<T> {
        bool::make(self).then(|| T::make(self))
    }

    /// A list with at least one item.
    pub fn filled_list<T: Make + Wire>(&mut self, high: usize) -> List<T> {
        self.list(high - 1).into_vec().into_iter().chain([T::make(self)]).collect()
    }

    pub fn extensions(&mut self) -> Extensions {
        let count = self.int(0, 3) as u32;
        let extensions = (0..count)
            .map(|index| Extension { id: index * 61 + u32::from(self.byte() % 60), value: self.bytes(0, 40) });
        Extensions::new(extensions.collect()).unwrap()
    }

    /// Extensions that a receiver may skip, because their ids are even.
    pub fn even_extensions(&mut self) -> Extensions {
        let extensions = self.extensions();
        let even = extensions.iter().map(|extension| Extension { id: extension.id * 2, ..extension.clone() });
        Extensions::new(even.collect()).unwrap()
    }

    /// Returns the optional event of an inbox entry.
    fn inline_event(&mut self) -> Option<Bytes> {
        bool::make(self).then(|| self.bytes(0, limits::INLINE_EVENT))
    }
}

/// A value that can be created from entropy.
pub trait Make: Sized {
    fn make(entropy: &mut Entropy<'_>) -> Self;
}

macro_rules! make_int {
    ($($type:ident),*) => {$(
        impl Make for $type {
            fn make(entropy: &mut Entropy<'_>) -> Self {
                entropy.int(0, u64::from($type::MAX)) as $type
            }
        }
    )*};
}
make_int!(u16, u32, u64);

impl Make for bool {
    fn make(entropy: &mut Entropy<'_>) -> Self {
        entropy.byte() % 2 == 1
    }
}

impl<const N: usize> Make for [u8; N] {
    fn make(entropy: &mut Entropy<'_>) -> Self {
        std::array::from_fn(|_| entropy.byte())
    }
}

macro_rules! make_newtype {
    ($($type:ident),*) => {$(
        impl Make for $type {
            fn make(entropy: &mut Entropy<'_>) -> Self {
                $type(Make::make(entropy))
            }
        }
    )*};
}
make_newtype!(AccountId, DeviceId, SessionId, NodeId, Seq, PostNo, PartitionId, MessageId, RequestId);
make_newtype!(ConversationId, WriterId, FileHash, FileKey, PostTag);
make_newtype!(Anchor, ClientState, ContentType, ConversationKind, ErrorCode, EventKind, Method, PresenceStatus, Role);
make_newtype!(NotifyLevel, PushService, StreamMode, UnavailableReason);
make_newtype!(Audience, FileKind, ReportReason, RequestAnswer, Standing, VaultStage, ErasureKind);

macro_rules! fields {
    ($type:ident { $($field:ident),* }) => {
        impl Fields for $type {
            fn fields(&self) -> Vec<serde_json::Value> {
                vec![$( self.$field.field(stringify!($field)), )*]
            }
        }
    };
}

macro_rules! make_struct {
    ($($type:ident { $($field:ident $(= |$entropy:ident| $value:expr)?),* $(,)? })*) => {
        $(impl Make for $type {
            fn make(entropy: &mut Entropy<'_>) -> Self {
                // A message may have no fields.
                let _ = &entropy;
                $( let $field = make_struct!(@ entropy $(, $entropy, $value)?); )*
                $type { $($field),* }
            }
        }
        fields! { $type { $($field),* } })*
    };
    (@ $source:ident) => { Make::make($source) };
    (@ $source:ident, $entropy:ident, $value:expr) => {{ let $entropy = &mut *$source; $value }};
}

/// Like `make_struct!`, for structs that are `#[non_exhaustive]`.
macro_rules! make_with_new {
    ($($type:ident { $($field:ident $(= |$entropy:ident| $value:expr)?),* $(,)? })*) => {
        $(impl Make for $type {
            fn make(entropy: &mut Entropy<'_>) -> Self {
                let _ = &entropy;
                $( let $field = make_struct!(@ entropy $(, $entropy, $value)?); )*
                $type::new($($field),*)
            }
        }
        fields! { $type { $($field),* } })*
    };
}

make_with_new! {
    CreateGroupWith {
        nonce, title = |e| e.text(limits::TITLE), members = |e| e.list(limits::MEMBERS_PER_REQUEST), shares_history,
        is_encrypted,
    }
    PreviewLink { conversation, secret, offset }
    LinkPreview {
        title = |e| e.text(limits::TITLE), member_count, is_member, approval, shares_history, picture_id,
        picture_size = |e| e.int(0, limits::AVATAR as u64) as u32, picture = |e| e.bytes(0, 200),
    }
    GetThreads { limit = |e| e.int(1, limits::LISTED_THREADS as u64) as u32, cursor = |e| e.bytes(0, 24) }
    ThreadInfo { conversation, root, last, last_ms, unread }
    Threads { threads = |e| e.list(limits::LISTED_THREADS), cursor = |e| e.bytes(0, 24) }
    FindPeople {
        text = |e| e.text(limits::TITLE), conversation = |e| e.option(), skip,
        limit = |e| e.int(1, limits::FOUND_PEOPLE.into()) as u32,
    }
    FoundPerson {
        account, handle = |e| e.text(limits::HANDLE), name = |e| e.text(limits::TITLE),
        avatar = |e| e.option(), role,
    }
    FoundPeople { people = |e| e.list(6), total, complete }
    CustomData { data_type = |e| e.text(limits::DATA_TYPE), json = |e| e.text(200) }
    Signal { conversation, account, data_type = |e| e.text(limits::DATA_TYPE), json = |e| e.text(200) }
    JournalHead { newest, unannounced }
    JournalCursor { conversation, after }
    GetErasures { cursors = |e| e.list(limits::JOURNALS) }
    Erasure { kind, seq, before }
    JournalPage { conversation, until, erasures = |e| e.list(8) }
    Erasures { pages = |e| e.list(4) }
    Delivered { conversation, delivered }
    MarkDelivered { conversations = |e| e.list(limits::DELIVERIES) }
    EventCopy { seq, content_type, body = |e| e.bytes(0, 300) }
    ReportWith {
        conversation, account, events = |e| e.list::<EventRef>(limits::REPORTED_EVENTS), reason,
        comment = |e| e.text(limits::REPORT_COMMENT), copies = |e| e.list(events.len()),
    }
    KeyPackage { bytes = |e| e.bytes(1, limits::KEY_PACKAGE) }
    PutKeys {
        identity, replaces = |e| e.option(), leaf, batch = |e| e.int(1, u64::MAX),
        packages = |e| e.list(limits::KEY_PACKAGES), last_resort = |e| e.bytes(1, limits::KEY_PACKAGE),
    }
    GetKeys { account }
    AccountKeys { identity = |e| e.option(), leaf = |e| e.option(), batch, packages }
    LeafInfo { account, device, key }
    DeviceRef { device }
    ClaimKeys { conversation, devices = |e| e.list(limits::KEY_PACKAGES) }
    ClaimedKey { device, package = |e| e.bytes(1, limits::KEY_PACKAGE) }
    ClaimedKeys { claimed_ms, keys = |e| e.list(limits::KEY_PACKAGES) }
    GetRoster { conversation, after }
    Roster { epoch, roster, is_current, head, leaves = |e| e.list(limits::ROSTER_LEAVES), has_more }
    CommitInfo { previous, nonce, restarts, welcomed = |e| e.list(6), commit = |e| e.bytes(0, 300) }
    CommitRecord { info, welcome = |e| e.bytes(0, 300) }
    Commit { conversation, roster, claimed_ms, record }
    CommitPart { offset, size, bytes = |e| e.bytes(0, 300) }
    FetchCommit { conversation, after, until, offset }
    FoundCommit {
        seq, message_id, author, device, size = |e| e.int(0, limits::COMMIT as u64) as u32, bytes = |e| e.bytes(0, 300),
    }
    FindWelcome { conversation }
    FoundWelcome { first, welcome, head }
    Plaintext { post = |e| e.bytes(0, 300), target = |e| e.option() }
    PutVault {
        id, is_lasting, renews, archive = |e| e.int(0, u64::MAX),
        parts = |e| if archive == 0 { 0 } else { e.int(1, limits::ARCHIVE_PARTS.into()) as u32 },
        sealed = |e| e.bytes(1, 300),
    }
    GetVault { id = |e| e.option() }
    Vault {
        is_lasting, stage, taker = |e| e.option(), written_ms, archive,
        parts = |e| e.int(0, limits::ARCHIVE_PARTS.into()) as u32, sealed = |e| e.bytes(0, 300),
    }
    MarkVault { id = |e| e.option(), stage }
    PutArchive {
        is_lasting, archive = |e| e.int(1, u64::MAX), index = |e| e.int(0, u64::from(limits::ARCHIVE_PARTS) - 1) as u32,
        bytes = |e| e.bytes(1, 300),
    }
    GetArchive { archive, index }
    ArchivePart { bytes = |e| e.bytes(0, 300) }
    GetVerifications {}
    Verifications { version, sealed = |e| e.bytes(0, 300) }
    PutVerifications { replaces, sealed = |e| e.bytes(0, 300) }
    WatchStreamed { watch }
    StopStreamed { writer }
    StreamedInfo { writer, author, time_ms, refers_to, thread, formatted, stopping }
    StreamedList { head, messages = |e| e.list(limits::STREAMED_MESSAGES) }
    StreamedText {
        index = |e| e.int(0, limits::STREAMED_MESSAGES as u64 - 1) as u32,
        offset = |e| e.int(0, limits::BODY as u64 - 300) as u32, text = |e| e.text(300),
    }
    FindByKey { key = |e| e.text(limits::CONVERSATION_KEY) }
    UserRef { user_id = |e| e.text(limits::USER_ID) }
    FindUsers { users = |e| e.list(limits::PROFILES_WITH_IDS) }
    Browse {
        text = |e| e.text(limits::TITLE), cursor = |e| e.bytes(0, limits::BROWSE_CURSOR),
        limit = |e| e.int(1, limits::FOUND_PEOPLE.into()) as u32,
    }
    PeoplePage { people = |e| e.list(20), cursor = |e| e.bytes(0, limits::BROWSE_CURSOR) }
    OpenGroup {
        conversation, title = |e| e.text(limits::TITLE), topic = |e| e.text(limits::TOPIC), member_count, is_member,
        is_default,
    }
    GroupsPage { groups = |e| e.list(limits::LISTED_GROUPS), cursor = |e| e.bytes(0, limits::BROWSE_CURSOR) }
    DefaultGroup { conversation }
    SignUpLinkInfo { id, author, created_ms, until_ms, max_uses, used }
    Team {
        admins = |e| e.list(limits::TEAM_ADMINS), default_groups = |e| e.list(limits::DEFAULT_GROUPS),
        links = |e| e.list(limits::SIGN_UP_LINKS),
    }
    CreateSignUpLink { secret, until_ms, max_uses }
    RevokeSignUpLink { id }
    SetAdmin { account, is_admin }
    SetDefaultGroup { conversation, is_default }
    GetTeam {}
}

make_struct! {
    Hello {
        device, secret = |e| e.bytes(limits::SECRET, limits::SECRET), minor, state,
        client = |e| e.text(limits::CLIENT_NAME),
    }
    Limits { frame, body, conversation_streams, fetch_streams, unanswered_posts, requests }
    Alternative { address = |e| e.text(80), region = |e| e.text(20) }
    Welcome {
        session, account, node, minor, server_time_ms, heartbeat_ms, limits, alternatives = |e| e.list(6),
    }
    GoAway { code, deadline_ms, alternatives = |e| e.list(6) }
    Suspend { state }
    Request { id, method, body = |e| e.bytes(0, 300) }
    Response { id, code, retry_after_ms, body = |e| e.bytes(0, 300) }
    CreateDirect { peer }
    CreateGroup { nonce, title = |e| e.text(limits::TITLE), members = |e| e.list(limits::MEMBERS_PER_REQUEST) }
    ChangeMembers { conversation, changes = |e| e.list(limits::MEMBERS_PER_REQUEST) }
    GetConversation { conversation, after }
    MemberInfo { account, role }
    ConversationInfo {
        conversation, kind, title = |e| e.text(300), head, member_count, members = |e| e.list(6),
    }
    HandleRef { handle = |e| e.text(limits::HANDLE) }
    AccountRef { account }
    AccountInfo { account, handle = |e| e.text(limits::HANDLE), name = |e| e.text(limits::TITLE) }
    FindAccounts { handles = |e| e.list(limits::ACCOUNTS_PER_REQUEST) }
    GetAccounts { accounts = |e| e.list(limits::ACCOUNTS_PER_REQUEST) }
    Accounts { accounts = |e| e.list(limits::ACCOUNTS_PER_REQUEST) }
    Watch { accounts = |e| e.list(limits::WATCHED_ACCOUNTS) }
    PartitionCursor { partition, message_id }
    InboxOpen { cursors = |e| e.list(6) }
    InboxLine {
        conversation, partition, kind, role, title = |e| e.text(limits::TITLE), peer, head, last_message_id, read,
        event = |e| e.inline_event(), extensions = |e| e.even_extensions(),
    }
    UnreadMention { seq, thread, author }
    Unread { messages, mentions = |e| e.list(limits::UNREAD_MENTIONS) }
    LastMessage { seq, event = |e| e.inline_event() }
    Field { id, value = |e| e.bytes(0, limits::PREFERENCE) }
    Preferences { preferences = |e| e.list(limits::PREFERENCES) }
    Notify { level, until_ms }
    SetPreferences { conversation, preferences = |e| e.list(limits::PREFERENCES) }
    QuietHours { from = |e| e.int(0, 1_439) as u16, to = |e| e.int(0, 1_439) as u16 }
    RegisterPush {
        service, address = |e| e.text(limits::PUSH_ADDRESS), key = |e| e.bytes(0, 128), auth = |e| e.bytes(0, 128),
        app = |e| e.text(limits::TITLE), sandbox, preview, quiet = |e| e.option(),
    }
    PushRegistered { reader = |e| e.text(80) }
    AnswerRequest { conversation, answer }
    Block { account, blocked }
    EventRef { seq }
    Report {
        conversation, account, events = |e| e.list(limits::REPORTED_EVENTS), reason,
        comment = |e| e.text(limits::REPORT_COMMENT),
    }
    SetPrivacy { presence, activity }
    GetPrivacy {}
    Status { text = |e| e.text(limits::TITLE), until_ms }
    SetProfile {
        name = |e| bool::make(e).then(|| e.text(limits::TITLE)), status = |e| e.option(),
    }
    GetProfiles { accounts = |e| e.list(limits::PROFILES_PER_REQUEST) }
    Profile {
        account, handle = |e| e.text(limits::HANDLE), name = |e| e.text(limits::TITLE),
        status = |e| e.option(),
    }
    Profiles { profiles = |e| e.list(limits::PROFILES_PER_REQUEST) }
    Pins { current, spare = |e| e.option(), others = |e| e.list(limits::KEY_PINS), retired = |e| e.list(limits::KEY_PINS) }
    KeyPin { sha256 }
    ProfilesChanged { accounts = |e| e.list(limits::WATCHED_ACCOUNTS) }
    LineStanding { standing, by }
    ChangeSettings { conversation, changes = |e| e.list(limits::SETTINGS) }
    Settings { fields = |e| e.list(limits::SETTINGS) }
    JoinLink { secret, until_ms, max_uses, used, approval }
    Join { conversation, secret }
    Joined { title = |e| e.text(limits::TITLE), asked }
    Asking { accounts = |e| e.list(limits::ASKING) }
    MarkThread { conversation, thread, read, follow = |e| e.option() }
    ThreadState { following }
    FileRef { sha256, size }
    PostFiles { files = |e| e.filled_list(limits::FILES_PER_POST) }
    FileInfo {
        kind, key, name = |e| e.text(limits::FILE_NAME), media_type = |e| e.text(limits::FILE_NAME), size,
        preview_size = |e| e.int(0, limits::PREVIEW as u64) as u32, width, height, duration_ms,
        sketch = |e| e.bytes(0, limits::SKETCH), url = |e| e.text(80), description = |e| e.text(80),
    }
    Attachments { caption = |e| e.text(limits::TITLE), files = |e| e.filled_list(limits::FILES_PER_POST) }
    GroupPicture { file = |e| FileRef { sha256: Make::make(e), size: e.int(0, limits::AVATAR as u64) }, key }
    InboxSynced { version }
    Open { conversation, after, seen, epoch, writer, extensions = |e| e.even_extensions() }
    KnownEvent { seq, message_id }
    Opened { head, last_post_no, mode, epoch, role, read, member_count }
    Confirm {}
    Confirmed { head, last_post_no }
    Fence { number, raise }
    Receipt { account, delivered, read }
    Closed { code, last_seq }
    Post {
        post_no = |e| PostNo(e.int(1, u64::MAX)), kind, refers_to, content_type, crypto_epoch,
        mentions = |e| e.list(limits::MENTIONS), body = |e| e.bytes(0, 2_000), extensions = |e| e.extensions(),
    }
    Posted { post_no, seq, message_id, time_ms }
    Refused { post_no, code, consumed, expected, retry_after_ms }
    Event {
        seq, message_id, time_ms, kind, author, device, writer, post_no, refers_to, content_type, crypto_epoch,
        mentions = |e| e.list(limits::MENTIONS), body = |e| e.bytes(0, 2_000), extensions = |e| e.extensions(),
    }
    MemberChange { account, role }
    Created { kind, title = |e| e.text(limits::TITLE), members = |e| e.list(6) }
    MembersChanged { changes = |e| e.list(6) }
    SettingsChanged { title = |e| e.text(limits::TITLE) }
    Fetch {
        conversation, anchor, at, backward, limit = |e| e.int(1, u64::from(limits::PAGE_EVENTS)) as u32, seen,
    }
    FetchRelated {
        conversation, first = |e| Seq::make(e), last = |e| Seq(e.int(0, limits::RELATED_TARGETS - 1).saturating_add(first.0)), after,
        limit = |e| e.int(1, u64::from(limits::PAGE_EVENTS)) as u32, seen,
    }
    Page { conversation, first, last, head }
    Heartbeat { number, inbox_version, presence_version }
    HeartbeatAck { number, inbox_version, presence_version }
    PresenceItem { account, status, incarnation, version, last_seen_ms }
    Presence { items = |e| e.list(limits::WATCHED_ACCOUNTS), version }
    Typing { conversation, account, typing }
}

fields! { Unavailable { from, to, reason } }
fields! { Mark { delivered, read } }

impl Make for Unavailable {
    fn make(entropy: &mut Entropy<'_>) -> Self {
        let from = entropy.int(1, u64::MAX);
        Self { from: Seq(from), to: Seq(entropy.int(from, u64::MAX)), reason: Make::make(entropy) }
    }
}

impl Make for Mark {
    fn make(entropy: &mut Entropy<'_>) -> Self {
        let delivered = entropy.int(0, u64::MAX);
        Self { delivered: Seq(delivered), read: Seq(entropy.int(0, delivered)) }
    }
}

// Other crates cannot write these types as literals.
impl Make for Restore {
    fn make(entropy: &mut Entropy<'_>) -> Self {
        Self::new(Make::make(entropy), Make::make(entropy))
    }
}

impl Make for DeviceTimes {
    fn make(entropy: &mut Entropy<'_>) -> Self {
        Self::new(Make::make(entropy), Make::make(entropy))
    }
}

impl Make for NewTokens {
    fn make(_: &mut Entropy<'_>) -> Self {
        Self::default()
    }
}

impl Make for Tokens {
    fn make(entropy: &mut Entropy<'_>) -> Self {
        Self::new(entropy.text(80), Make::make(entropy), entropy.text(80))
    }
}

fields! { Restore { restored_ms, backup_ms } }
fields! { DeviceTimes { clock_ms, restored_ms } }
fields! { NewTokens {} }
fields! { Tokens { access_token, access_expires_in_s, refresh_token } }

impl Make for Search {
    fn make(e: &mut Entropy<'_>) -> Self {
        let mut search = Self::new(e.text(limits::SEARCH_TEXT));
        search.conversation = e.option();
        search.author = e.option();
        (search.files, search.from_ms) = (Make::make(e), Make::make(e));
        (search.before_ms, search.before_id) = (Make::make(e), Make::make(e));
        search.limit = e.int(1, u64::from(limits::SEARCH_HITS)) as u32;
        search
    }
}

impl Make for SearchHit {
    fn make(e: &mut Entropy<'_>) -> Self {
        Self::new(Make::make(e), e.bytes(0, 300), Make::make(e))
    }
}

impl Make for SearchPage {
    fn make(e: &mut Entropy<'_>) -> Self {
        let mut page = Self::default();
        (page.hits, page.done) = (e.list(6), Make::make(e));
        (page.before_ms, page.before_id) = (Make::make(e), Make::make(e));
        (page.searched, page.total) = (Make::make(e), Make::make(e));
        page
    }
}

fields! { Search { text, conversation, author, files, from_ms, before_ms, before_id, limit } }
fields! { SearchHit { conversation, event, edited } }
fields! { SearchPage { hits, done, before_ms, before_id, searched, total } }
