//! The state of the parts that the shell may read.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::file::FileHash;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{Event, FileLimits, Status};
use rove_protocol::registry::ErrorCode;

use super::conversations::features::{linking, pages, posts, reading};
use super::conversations::{Table, mentions, view, witness};
use super::{Client, ConnectionId, Conversation, FeedId, Filter, TraceEntry, Trust};
use crate::accounts::presence::PresenceTable;
use crate::archive::{HistoryProgress, KnownVaults};
use crate::connection::nodes::Nodes;
use crate::encryption::{
    EncryptionStatus, KeyWarning, Keyring, Mls, Protection, PublicKey, Readers, SafetyNumber, Shared, safety_number,
};
use crate::error::{Error, Outage};
use crate::feed::watch::WatchedMessage;
use crate::feed::{Change, FeedState};
use crate::files::describe_limit;
use crate::messages::search::{Found, Wanted};
use crate::messages::timeline::{ItemId, TimelineItem};
use crate::requests::http::{HttpRequest, Route};
use crate::storage::store::AccountRow;
use crate::types::{AccountInfo, Carrier, ClientStats, ConversationSummary, Person, Unsent};

impl Client {
    fn table(&self) -> &Table {
        &self.conversations.base.table
    }

    /// Returns why the attempts to connect fail. `None` in a session, and before a failure.
    pub fn outage(&self) -> Option<&Outage> {
        self.outages.current()
    }

    pub fn stats(&self) -> ClientStats {
        ClientStats { reconnects: self.link.reconnects(), ..self.table().stats() }
    }

    /// Returns the record of the connection, oldest first: at most
    /// [`TRACE_ENTRIES`](super::TRACE_ENTRIES).
    pub fn trace(&self) -> Vec<TraceEntry> {
        self.io.traced()
    }

    pub fn account(&self) -> &AccountRow {
        self.account.row()
    }

    pub fn session_id(&self) -> Option<ConnectionId> {
        self.link.session_id()
    }

    pub fn is_closed(&self) -> bool {
        self.link.closed().is_some()
    }

    /// Returns whether the server has rejected this device, now or in an earlier run.
    pub fn was_logged_out(&self) -> bool {
        self.account.was_logged_out()
    }

    /// Returns the reason why the client is closed.
    pub fn closed(&self) -> Option<ErrorCode> {
        self.link.closed()
    }

    pub fn unsent(&self) -> Unsent {
        view::unsent(self.table())
    }

    pub fn nodes(&self) -> &Nodes {
        self.link.nodes()
    }

    /// Returns the server's `address` with the pins that count now.
    pub fn trusted_address(&self, address: &str) -> String {
        self.io.decisions.pins.applied_to(address)
    }

    /// Returns the route of a call of the HTTP API. It begins at the nodes that the app names, in
    /// `own`, and has two more. `random` is any uniformly distributed number.
    pub fn route(&self, request: &HttpRequest, own: Vec<String>, random: u64) -> Route {
        let mut others = self.nodes().home_first();
        others.retain(|node| !own.contains(node));
        others.truncate(2);
        let mut nodes = own;
        nodes.append(&mut others);
        self.nodes().avoided_last(&mut nodes);
        Route::new(request, nodes, self.io.progress.answer_ms(self.io.now_ms()), random)
    }

    pub(crate) fn slowness(&self) -> crate::requests::link_delay::Slowness {
        self.link.time_outs().slowness(&self.io)
    }

    /// Returns the round trip of a slow link, for the timeouts of a shell.
    pub fn link_delay(&self) -> crate::requests::link_delay::LinkDelay {
        self.link.time_outs().link_delay()
    }

    /// Returns the carrier that probably works now. A shell may choose the transport of an HTTP
    /// call by it.
    pub fn likely_carrier(&self) -> Carrier {
        self.link.likely_carrier()
    }

    /// Returns whether [`Command::NetworkChanged`](super::Command::NetworkChanged) only repeats
    /// [`Command::NetworkNoticed`](super::Command::NetworkNoticed). The socket can then stay.
    pub fn has_noticed_change(&self, clock_ms: u64) -> bool {
        self.link.has_noticed_change(clock_ms)
    }

    /// Returns the blocked accounts, ascending.
    pub fn blocked(&self) -> impl Iterator<Item = AccountId> {
        self.table().blocked()
    }

    /// Returns whether the messages of `author` are hidden. A direct conversation has only messages
    /// from before the block, and the user may need them for a report.
    pub fn hides(&self, id: ConversationId, author: AccountId) -> bool {
        self.table().hides(id, author)
    }

    /// Prepares a match of a search for the app. Returns `None` if the message is hidden.
    pub fn found(&self, wanted: &Wanted, found: Found) -> Option<Found> {
        let mut found = view::found(self.table(), wanted, found, self.io.clock.hidden_ms())?;
        self.conversations.feeds.add_tick(found.conversation, &mut found.item);
        Some(found)
    }

    pub fn watched_changes(&mut self, feed: FeedId) -> Vec<Change<WatchedMessage>> {
        self.conversations.watches.changes(feed)
    }

    /// Explains to a user why the server refuses a message in this conversation.
    pub fn explain_refusal(&self, id: ConversationId, code: ErrorCode) -> String {
        let why = view::explain_refusal(self.table(), id, code);
        let limits = if code == ErrorCode::BodyTooLarge { self.file_limits() } else { None };
        match limits.and_then(|limits| limits.file) {
            Some(limit) => format!("{why}: a file may have {}", describe_limit(limit)),
            None => why,
        }
    }

    /// Returns whether a list with this filter has the conversation.
    pub fn belongs(&self, filter: Filter, conv: &Conversation) -> bool {
        view::belongs(self.table(), filter, conv)
    }

    pub fn summary(&self, conv: &Conversation, wall_ms: u64) -> ConversationSummary {
        let mut summary = view::summary(self.table(), conv, wall_ms);
        self.conversations.feeds.add_last_tick(&mut summary);
        summary
    }

    pub fn list_changes(&mut self, feed: FeedId, wall_ms: u64) -> Vec<Change<ConversationSummary>> {
        self.conversations.feeds.list_changes(&self.conversations.base, feed, wall_ms)
    }

    /// Returns the state of a feed after the changes that were taken last.
    pub fn feed_state(&self, feed: FeedId) -> FeedState {
        self.conversations.feeds.state(feed)
    }

    /// Returns the seq from which a timeline or a thread has unread messages, if it has any.
    pub fn unread_from(&self, id: ConversationId, thread: Option<Seq>) -> Option<Seq> {
        reading::first_unread(&self.conversations.base, self.table().get(id)?, thread)
    }

    pub fn timeline_changes(&mut self, feed: FeedId) -> Vec<Change<TimelineItem>> {
        self.conversations.feeds.timeline_changes(&self.conversations.base, feed)
    }

    /// Returns which other members have read, received or typed something since the last call.
    pub fn people_changes(&mut self, feed: FeedId) -> Vec<Change<Person>> {
        self.conversations.feeds.people_changes(&self.io, &self.conversations.base, feed)
    }

    /// Returns the sealed files that posts need. When the store is opened, the shell deletes all
    /// others: a crash has left them.
    pub fn sealed_files(&self) -> BTreeSet<FileHash> {
        self.conversations.files.sealed_files()
    }

    pub(crate) fn upload_outage(&self) -> Option<&crate::error::Outage> {
        self.conversations.files.outage()
    }

    /// Returns the limits that the server has announced last. `None` before the first session.
    pub fn file_limits(&self) -> Option<FileLimits> {
        self.link.file_limits
    }

    /// Returns an error with the remaining time, if a limit delays the queued posts for long.
    pub fn post_limit(&self, id: ConversationId) -> Option<Error> {
        self.table().post_limit(&self.io, id)
    }

    /// Returns the seq of a message that is in the log.
    pub fn posted_seq(&self, id: ConversationId, item: ItemId) -> Result<Seq, Error> {
        posts::posted_seq(&self.conversations.base, id, item)
    }

    /// Returns the author and the thread of an item that is in an open feed.
    pub fn author_and_thread(&self, id: ConversationId, seq: Seq) -> Option<(AccountId, Option<Seq>)> {
        self.conversations.feeds.author_and_thread(id, seq)
    }

    /// Returns whether a timeline around `seq` can load older items. Without a session, only the
    /// store has them, and the first stored message must open all the same.
    pub fn can_load_before(&self, id: ConversationId, seq: Seq) -> bool {
        pages::can_load_before(&self.conversations.base, id, seq)
    }

    pub fn conversation(&self, id: ConversationId) -> Option<&Conversation> {
        self.table().get(id)
    }

    /// Returns all conversations, ascending by id.
    pub fn conversations(&self) -> impl Iterator<Item = &Conversation> {
        self.table().iter()
    }

    /// Returns how often the client has looked at a conversation. Tests guard costs with it.
    pub fn visits(&self) -> u64 {
        self.table().visits()
    }

    /// Returns whether the conversation list is up to date and unread messages are counted.
    pub fn is_up_to_date(&self) -> bool {
        self.conversations.is_up_to_date()
    }

    /// Returns whether the store has ever had the whole conversation list.
    pub fn has_loaded_list(&self) -> bool {
        self.conversations.base.exchange.inbox.has_loaded_list()
    }

    pub fn names(&self) -> &BTreeMap<AccountId, AccountInfo> {
        self.table().profiles().names()
    }

    /// Returns the accounts that a text may mention, with the keys of their handles.
    pub(crate) fn handles_for(&self, text: &str) -> Vec<(AccountId, String)> {
        mentions::handles_for(self.table(), text)
    }

    /// Returns the names of an account. They are empty until the server has sent them.
    pub fn account_info(&self, account: AccountId) -> AccountInfo {
        self.table().profiles().info(account)
    }

    /// Returns the name to show for an account, with the handle if it looks like another account's.
    pub fn label(&self, info: &AccountInfo) -> String {
        self.table().profiles().label(info)
    }

    /// Returns whether the server has recently refused to name this account.
    pub fn is_left_out(&self, account: AccountId) -> bool {
        self.table().profiles().is_left_out(&self.io, account)
    }

    /// Returns the state of this device's keys. Without keys it is [`EncryptionStatus::Off`], also
    /// if the account has some.
    pub fn encryption_status(&self) -> EncryptionStatus {
        self.table().encryption_status()
    }

    /// Returns whether a message that the server has found in plain must be forged.
    pub(crate) fn is_forged(&self, id: ConversationId, item: &TimelineItem) -> bool {
        let Some(seq) = item.seq else { return false };
        witness::forbids_plain(self.table(), id, seq)
            || witness::allowed(self.table(), id, seq, item.author).is_encrypted()
    }

    /// Returns the protection of a stored event. It is `Plain` without readable content.
    pub fn event_protection(&self, id: ConversationId, event: &Event) -> Protection {
        Protection::of(event).at_most(witness::allowed(self.table(), id, event.seq, event.author))
    }

    /// Returns who can open the messages that this device sends in an encrypted conversation.
    pub fn readers(&self, id: ConversationId) -> Readers {
        self.table().keyring().map(|keyring| keyring.readers(id)).unwrap_or_default()
    }

    /// Returns what the device has pinned and verified.
    pub fn trust(&self) -> Trust<'_> {
        Trust(self.table())
    }

    /// Returns a change of the account's keys or its history code by another device.
    pub fn key_warning(&self) -> Option<KeyWarning> {
        self.table().keyring()?.key_warning()
    }

    /// Returns the verified accounts that have another identity now. Posts to them wait.
    pub fn changed_identities(&self) -> Vec<AccountId> {
        self.table().keyring().map(Keyring::changed_identities).unwrap_or_default()
    }

    /// Returns the identity and the pins for another device of the account.
    pub fn shared_keys(&self) -> Option<Shared> {
        self.table().keyring()?.shared()
    }

    /// Returns the cryptography of the shell, if the client has encryption.
    pub fn mls(&self) -> Option<&dyn Mls> {
        self.table().keyring().map(Keyring::mls)
    }

    pub(crate) fn history_progress(&self) -> Option<HistoryProgress> {
        self.conversations.linking.progress(&self.conversations.base)
    }

    pub(crate) fn known_vaults(&self) -> KnownVaults {
        let decode = |keyring: &Keyring| KnownVaults::decode(keyring.mls(), &keyring.vaults, self.wall_ms());
        self.table().keyring().and_then(decode).unwrap_or_default()
    }

    /// Returns the device's own time at the last event, in milliseconds of the Unix epoch.
    pub(crate) fn wall_ms(&self) -> u64 {
        self.io.wall_ms()
    }

    /// Returns the time of the last restore that a server has named; 0 if none.
    pub(crate) fn restored_ms(&self) -> u64 {
        self.io.restored_ms
    }

    /// Returns the open timelines and threads of a conversation.
    pub(crate) fn timelines(&self, id: ConversationId) -> Vec<FeedId> {
        self.conversations.feeds.timelines(id)
    }

    /// Returns the server's time at the last event, in milliseconds of the Unix epoch.
    pub(crate) fn server_time_ms(&self) -> u64 {
        linking::server_time_ms(&self.io, &self.conversations.base)
    }

    pub(crate) fn safety_number(&self, account: AccountId, identity: PublicKey) -> Option<SafetyNumber> {
        let keyring = self.table().keyring()?;
        let both = [(self.account().account, keyring.identity()?), (account, identity)];
        let verified = keyring.pin_of(account).and_then(|pin| pin.verified);
        Some(SafetyNumber {
            digits: safety_number(keyring.mls(), both).ok()?,
            is_verified: verified == Some(identity),
            has_changed: verified.is_some_and(|verified| verified != identity),
        })
    }

    pub fn presence(&self) -> &PresenceTable {
        self.table().profiles().presence()
    }

    /// Returns the status of a watched account.
    pub fn status(&self, account: AccountId) -> Option<&Status> {
        self.table().profiles().status(account)
    }
}
