//! The client: one device of one account.

use std::sync::Arc;

use futures::TryFutureExt as _;
use rove_client::{Client as RustClient, ConnectionState as RustState, Error, Proof, ServerAddress};

use crate::conversation::Conversation;
use crate::error::RoveError;
use crate::feed::{ConversationFeed, MessageFeed, UnreadFeed};
use crate::options::Options;
use crate::runtime::{run, wait};
use crate::slot::Slot;
use crate::types::app::{ConnectionState, Filter, History, MessageWatch, Presence, Risk};
use crate::types::{AccountId, ConversationId, PresenceMap, Show, accepted, conversation_query, take};

/// One device of one account, with its store and its connection.
///
/// The client connects by itself, reconnects after an interruption, and moves between networks. An
/// app may have several clients, each with its own store.
#[derive(uniffi::Object)]
pub struct Client {
    slot: Slot<RustClient>,
}

impl Client {
    pub(crate) fn new(client: RustClient) -> Self {
        Self { slot: Slot::new("the client", client) }
    }

    pub(crate) fn get(&self) -> Result<RustClient, RoveError> {
        self.slot.get()
    }

    /// Opens the conversation that `find` returns.
    async fn opened<F>(&self, find: impl FnOnce(RustClient) -> F) -> Result<Arc<Conversation>, RoveError>
    where
        F: Future<Output = Result<ConversationId, Error>> + Send + 'static,
    {
        let client = self.get()?;
        let id = find(client.clone());
        Ok(Arc::new(Conversation::new(run(async move { client.open_conversation(id.await?).await }).await?)))
    }
}

fn shown(state: &RustState, outage: Option<rove_client::Outage>) -> ConnectionState {
    // The outage may be a moment ahead of the state.
    let is_trying = matches!(state, RustState::Connecting | RustState::Disconnected { .. });
    (state.clone(), if is_trying { outage } else { None }).show()
}

fn presences(all: &PresenceMap) -> Vec<Presence> {
    all.iter().map(|(account, info)| (*account, info).show()).collect()
}

fn is_closed(state: &RustState) -> bool {
    matches!(state, RustState::Closed { .. })
}

pub(crate) fn proof(password: Option<String>, id_token: Option<String>) -> Result<Proof, RoveError> {
    match (password, id_token) {
        (Some(password), None) => Ok(Proof::Password(password)),
        (None, Some(id_token)) => Ok(Proof::IdToken(id_token)),
        _ => Err(RoveError::invalid("pass either the password or an ID token")),
    }
}

#[uniffi::export]
impl Client {
    /// Creates an account and logs in. `server` is an address such as `rove://chat.example`, or the
    /// address that `rove-server` printed at its start, with its pin.
    ///
    /// The handle has 1 to 64 bytes: letters and digits of any script, and ASCII punctuation except
    /// `@` and `:`. It is stored in lower case. The password has 8 to 256 bytes.
    #[uniffi::constructor]
    pub async fn sign_up(
        server: String,
        handle: String,
        password: String,
        options: Options,
    ) -> Result<Self, RoveError> {
        let server = server.parse::<ServerAddress>()?;
        let options = options.try_into()?;
        let address = server.nodes().join(", ");
        let client = async move { RustClient::sign_up(&server, &handle, &password, options).await };
        run(client.map_err(move |error| RoveError::entering(error, &address))).await.map(Self::new)
    }

    /// Adds this device to an existing account. The store must not have an account; if it has one,
    /// call `Client::open`.
    ///
    /// It fails with `RoveError::Refused` and `ErrorCode::Unauthenticated` if there is no such
    /// account or the password is wrong.
    #[uniffi::constructor]
    pub async fn log_in(server: String, handle: String, password: String, options: Options) -> Result<Self, RoveError> {
        let server = server.parse::<ServerAddress>()?;
        let options = options.try_into()?;
        let address = server.nodes().join(", ");
        let client = async move { RustClient::log_in(&server, &handle, &password, options).await };
        run(client.map_err(move |error| RoveError::entering(error, &address))).await.map(Self::new)
    }

    /// Logs in with an ID token of the server's OIDC issuer, or with a token from your backend. The
    /// first login with OIDC creates the account, and only then `handle` is used.
    ///
    /// It fails with `ErrorCode::Unauthenticated` if the server rejects the token, and with
    /// `RoveError::NotFound` if the server has no issuer. After `ErrorCode::NameTaken` or
    /// `ErrorCode::InvalidArgument`, ask the user for another handle.
    #[uniffi::constructor]
    pub async fn log_in_with_id_token(
        server: String,
        id_token: String,
        handle: Option<String>,
        options: Options,
    ) -> Result<Self, RoveError> {
        let server = server.parse::<ServerAddress>()?;
        let options = options.try_into()?;
        let address = server.nodes().join(", ");
        let client =
            async move { RustClient::log_in_with_id_token(&server, &id_token, handle.as_deref(), options).await };
        run(client.map_err(move |error| RoveError::entering(error, &address))).await.map(Self::new)
    }

    /// Logs in with the password or an ID token, and never empties the store. It fails with
    /// `ErrorCode::Forbidden` if the store belongs to another account or server. A store that is
    /// still logged in becomes a further device of its account.
    #[uniffi::constructor(default(password = None, id_token = None))]
    pub async fn log_in_again(
        server: String,
        handle: String,
        options: Options,
        password: Option<String>,
        id_token: Option<String>,
    ) -> Result<Self, RoveError> {
        let server = server.parse::<ServerAddress>()?;
        let options = options.try_into()?;
        let address = server.nodes().join(", ");
        let proof = proof(password, id_token)?;
        let client = async move { RustClient::log_in_again(&server, &handle, proof, options).await };
        run(client.map_err(move |error| RoveError::entering(error, &address))).await.map(Self::new)
    }

    /// Makes one attempt of `log_in_as_user`, which apps call instead. It fails with
    /// `RoveError::LoggedOut` if the user has to log in and there is no token.
    #[uniffi::constructor]
    pub async fn open_as_user(
        server: String,
        user_id: String,
        token: Option<String>,
        options: Options,
    ) -> Result<Self, RoveError> {
        let server = server.parse::<ServerAddress>()?;
        let options = options.try_into()?;
        let address = server.nodes().join(", ");
        let client = async move { RustClient::open_as_user(&server, &user_id, token, options).await };
        run(client.map_err(move |error| RoveError::entering(error, &address))).await.map(Self::new)
    }

    /// Opens the store of a device that is logged in, with or without a network. Call it when the
    /// app starts. It fails with `RoveError::LoggedOut` if the store has no account.
    ///
    /// If another device has logged this one out, the call succeeds, and the state becomes
    /// `ConnectionStatus::Closed` soon afterwards.
    #[uniffi::constructor]
    pub async fn open(options: Options) -> Result<Self, RoveError> {
        let options = options.try_into()?;
        run(RustClient::open(options)).await.map(Self::new)
    }

    /// Returns the id of the account.
    pub fn account(&self) -> Result<String, RoveError> {
        Ok(self.get()?.account().to_string())
    }

    /// Returns the account's handle: the unique name with which it logs in and others find it.
    pub fn handle(&self) -> Result<String, RoveError> {
        Ok(self.get()?.handle().to_owned())
    }

    /// Returns the current state of the connection.
    pub fn state(&self) -> Result<ConnectionState, RoveError> {
        let client = self.get()?;
        let state = shown(&client.state().borrow(), client.outage());
        Ok(state)
    }

    /// Waits until the state of the connection differs from `seen`, and returns the new one. No
    /// state follows `ConnectionStatus::Closed`.
    pub async fn state_after(&self, seen: ConnectionState) -> Result<ConnectionState, RoveError> {
        let client = self.get()?;
        wait(async move {
            let mut states = client.state();
            let mut now = None;
            _ = states.wait_for(|state| *now.insert(shown(state, client.outage())) != seen || is_closed(state)).await;
            now.filter(|now| *now != seen).ok_or_else(|| RoveError::closed("the client"))
        })
        .await
    }

    /// Waits until the client is connected. There is no time limit.
    pub async fn connected(&self) -> Result<(), RoveError> {
        let client = self.get()?;
        wait(async move { Ok(client.connected().await?) }).await
    }

    /// Waits until the list of conversations matches the server. There is no time limit.
    pub async fn synced(&self) -> Result<(), RoveError> {
        let client = self.get()?;
        wait(async move { Ok(client.synced().await?) }).await
    }

    /// Returns the list of conversations as a feed: favourites first, then by the newest message.
    #[uniffi::method(default(filter = None))]
    pub fn conversations(&self, filter: Option<Filter>) -> Result<Arc<ConversationFeed>, RoveError> {
        let client = self.get()?;
        let filter = take(&filter.unwrap_or(Filter::All))?;
        Ok(ConversationFeed::new(client.conversations(filter), client, ()))
    }

    /// Returns the matches among all conversations as a feed, which starts with `limit` of them.
    /// Each word of the text must occur in the title, or in the other account's name or handle.
    ///
    /// `ids` selects only these conversations, `mentions` those with unread mentions or threads,
    /// and `writable` those in which the account can post. The text finds the account's notes by
    /// the title that the app names.
    #[uniffi::method(default(filter = None, ids = None, mentions = false, writable = false, notes_title = "", limit = 100))]
    #[allow(clippy::too_many_arguments, reason = "apps name the optional ones")]
    pub fn find_conversations(
        &self,
        text: String,
        filter: Option<Filter>,
        ids: Option<Vec<String>>,
        mentions: bool,
        writable: bool,
        notes_title: String,
        limit: i32,
    ) -> Result<Arc<ConversationFeed>, RoveError> {
        let client = self.get()?;
        let filter = take(&filter.unwrap_or(Filter::All))?;
        let query = conversation_query(&text, (filter, take(&ids)?, mentions, writable, notes_title, take(&limit)?));
        Ok(ConversationFeed::new(client.find_conversations(query), client, ()))
    }

    /// Returns a feed with one item: what is unread in all conversations, however many there are.
    pub fn total_unread(&self) -> Result<Arc<UnreadFeed>, RoveError> {
        let client = self.get()?;
        Ok(UnreadFeed::new(client.total_unread(), client, ()))
    }

    /// Returns a feed of single messages, such as quotes, pins or search results. It follows their
    /// edits, deletions and expiry, also in closed conversations, but not their reactions or
    /// replies.
    ///
    /// The list begins empty, and gets an entry for each message that was loaded or is gone, in the
    /// order of `watches`. A load that needs the server waits for a connection.
    pub fn watch_messages(&self, watches: Vec<MessageWatch>) -> Result<Arc<MessageFeed>, RoveError> {
        let client = self.get()?;
        Ok(MessageFeed::new(client.watch_messages(take(&watches)?)?, client, ()))
    }

    /// Opens a conversation by its id and keeps it up to date. If it is on this device, no
    /// connection is needed.
    pub async fn conversation(&self, id: String) -> Result<Arc<Conversation>, RoveError> {
        let id = take(&id)?;
        self.opened(move |_| async move { Ok(id) }).await
    }

    /// Opens the conversation to which the app's backend has given a key. If it is on this device,
    /// no connection is needed. It fails with `RoveError::NotFound` for one who was never a member.
    pub async fn conversation_by_key(&self, key: String) -> Result<Arc<Conversation>, RoveError> {
        self.opened(|client| async move { Ok(client.conversation_by_key(&key).await?.id()) }).await
    }

    /// Opens the direct conversation with the account of this handle or user id. Creates it if
    /// there is none.
    pub async fn create_direct(&self, handle: String) -> Result<Arc<Conversation>, RoveError> {
        self.opened(|client| async move { client.create_direct(&handle).await }).await
    }

    /// Creates a group with these accounts, at most 500. This account becomes its owner.
    pub async fn create_group(&self, title: String, members: Vec<String>) -> Result<Arc<Conversation>, RoveError> {
        let members: Vec<AccountId> = take(&members)?;
        self.opened(|client| async move { client.create_group(&title, &members).await }).await
    }

    /// Like `create_group`, and sets what later members see of the history.
    pub async fn create_group_with(
        &self,
        title: String,
        members: Vec<String>,
        history: History,
    ) -> Result<Arc<Conversation>, RoveError> {
        let members: Vec<AccountId> = take(&members)?;
        let history: rove_client::History = take(&history)?;
        self.opened(|client| async move { client.create_group_with(&title, &members, history).await }).await
    }

    /// Creates a group that is encrypted end to end. It fails with `Obstacle::NoKeys` unless this
    /// device and all accounts have keys.
    pub async fn create_encrypted_group(
        &self,
        title: String,
        members: Vec<String>,
    ) -> Result<Arc<Conversation>, RoveError> {
        let members: Vec<AccountId> = take(&members)?;
        self.opened(|client| async move { client.create_encrypted_group(&title, &members).await }).await
    }

    /// Opens the account's notes: a group without other members. The first call creates it.
    pub async fn notes(&self) -> Result<Arc<Conversation>, RoveError> {
        self.opened(|client| async move { client.notes().await }).await
    }

    /// Moves the connection to another network. Call it when the system reports a network change,
    /// on any thread.
    pub fn network_changed(&self) -> Result<(), RoveError> {
        Ok(self.get()?.network_changed(None)?)
    }

    /// Sets whether the app is on screen. If it is and there is no connection, the client connects
    /// at once.
    pub fn set_foreground(&self, foreground: bool) -> Result<(), RoveError> {
        self.get()?.set_foreground(foreground);
        Ok(())
    }

    /// Sets whether the app needs its messages at once while it is off the screen, as on a desktop.
    /// The client then keeps sending heartbeats. Presence and pushes do not change.
    pub fn set_listening(&self, listening: bool) -> Result<(), RoveError> {
        self.get()?.set_listening(listening);
        Ok(())
    }

    /// Closes the store and the sockets until `resume`. Call it before the system suspends the app.
    /// It takes at most a second.
    pub async fn pause(&self) -> Result<(), RoveError> {
        let client = self.get()?;
        run(async move { client.pause().await }).await
    }

    /// Opens the store again after `pause` and connects at once. Feeds and conversations continue.
    pub async fn resume(&self) -> Result<(), RoveError> {
        let client = self.get()?;
        run(async move { client.resume().await }).await
    }

    /// Replaces the set of accounts whose presence the client watches, at most 256.
    pub fn watch_presence(&self, accounts: Vec<String>) -> Result<(), RoveError> {
        Ok(self.get()?.watch_presence(&take::<_, Vec<AccountId>>(&accounts)?)?)
    }

    /// Returns the presence of the watched accounts, as far as it is known.
    pub fn presence(&self) -> Result<Vec<Presence>, RoveError> {
        let presence = self.get()?.presence()?.borrow().clone();
        Ok(presences(&presence))
    }

    /// Waits until the presence of the watched accounts differs from `seen`, and returns it.
    pub async fn presence_after(&self, seen: Vec<Presence>) -> Result<Vec<Presence>, RoveError> {
        // The client must not be held here, because it could not end otherwise.
        let (mut presence, mut state) = {
            let client = self.get()?;
            (client.presence()?, client.state())
        };
        wait(async move {
            let differs = |now: &Arc<PresenceMap>| presences(now) != seen;
            tokio::select! {
                Ok(now) = presence.wait_for(differs) => Ok(presences(&now)),
                _ = state.wait_for(is_closed) => Err(RoveError::closed("the client")),
            }
        })
        .await
    }

    /// Deletes the account: logs out all its devices, empties the store and closes the client. Pass
    /// either the password or an ID token. A wrong one fails with `ErrorCode::Forbidden`.
    ///
    /// Returns when the server erases the account and its messages, in milliseconds of the Unix
    /// epoch. A login before that time cancels the deletion, so it needs `accept` like
    /// `Client::log_out`.
    #[uniffi::method(default(password = None, id_token = None, accept = None))]
    pub async fn delete_account(
        &self,
        password: Option<String>,
        id_token: Option<String>,
        accept: Option<Risk>,
    ) -> Result<i64, RoveError> {
        let proof = proof(password, id_token)?;
        let client = self.get()?.accepting(accepted(accept)?);
        let erase_at_ms = run(async move { client.delete_account(proof).await }).await?;
        self.slot.take();
        Ok(erase_at_ms.show())
    }

    /// Logs this device out, empties the store and closes the client. Returns whether the server
    /// has logged the device out. Without a connection it returns false after 5 s, and the next
    /// client of this store finishes the logout.
    ///
    /// It first sends queued posts, and saves the encrypted messages for a history code. For that
    /// it waits 5 s longer for a connection. If encrypted messages stay unsaved, it fails and the
    /// client stays open, unless `accept` is `Risk::HistoryLoss`. If the app ends during the
    /// logout, its next start completes it.
    #[uniffi::method(default(accept = None))]
    pub async fn log_out(&self, accept: Option<Risk>) -> Result<bool, RoveError> {
        let client = self.get()?.accepting(accepted(accept)?);
        let logged_out = run(async move { client.log_out().await }).await;
        if !matches!(logged_out, Err(RoveError::NeedsConsent { .. })) {
            self.slot.take();
        }
        logged_out
    }

    /// Closes the client and its store. Unsent messages stay in the store. A second call has no
    /// effect.
    pub async fn close(&self) -> Result<(), RoveError> {
        // The slot keeps the client until it has closed, so that a second call waits, too.
        let Ok(client) = self.get() else { return Ok(()) };
        run(async move {
            client.close().await;
            Ok::<(), Error>(())
        })
        .await?;
        self.slot.take();
        Ok(())
    }
}

/// Sets a new password for an owner who has forgotten the old one. `code` is one of the account's
/// password reset codes, or a code from the operator of the server. All devices of the account are
/// logged out. Returns the handle, for `Client::log_in`.
///
/// It fails with `RoveError::Refused` and `ErrorCode::Unauthenticated` if the code is wrong, used
/// or expired.
#[uniffi::export]
pub async fn reset_password(server: String, code: String, new_password: String) -> Result<String, RoveError> {
    let server = server.parse::<ServerAddress>()?;
    let address = server.nodes().join(", ");
    let reset = async move { RustClient::reset_password(&server, &code, &new_password).await };
    run(reset.map_err(move |error| RoveError::entering(error, &address))).await
}
