// Generated from client-lib/sdk by `cargo run -p rove-sdk`. Do not edit.

//! The calls of `calls.rove` and `rust.rove`. Most only forward to [`rove_client_core::api`].

#![allow(clippy::wildcard_imports, reason = "the definitions may use all public names")]

use crate::ids::*;
use crate::registry::*;
use crate::*;

impl Client {
    /// Returns the address of the server. It never fails at present.
    pub fn server(&self) -> Result<ServerAddress, Error> {
        Ok(self.inner.server.clone())
    }

    /// Returns the latest events of the connection, oldest first. They help in a report to support,
    /// or on a page that explains a slow connection. They are not stored, so they begin when the
    /// client starts. There are at most [`TRACE_ENTRIES`].
    pub fn trace(&self) -> Vec<TraceEntry> {
        self.inner.client().trace()
    }

    /// Joins a group with its link, or asks its admins for approval. A repeated call counts as one
    /// use. The client always asks its own server, because a server can have several names. So that
    /// server also learns the secret of a link to another server.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NotFound`] if the link is wrong, revoked or for another server, and
    /// with [`ErrorCode::Forbidden`] if it has ended or is used up.
    pub async fn join(&self, link: &GroupLink) -> Result<Joined, Error> {
        self.api().join(link, &self.inner.server.nodes()).await
    }

    /// Returns the title, the picture and the size of a link's group, without joining it.
    ///
    /// # Errors
    /// Fails like [`Client::join`].
    pub async fn preview_link(&self, link: &GroupLink) -> Result<GroupPreview, Error> {
        self.api().preview_link(link, &self.inner.server.nodes()).await
    }

    /// Asks the server for the threads that this account follows in all its conversations, the one
    /// with the newest reply first. It returns at most `limit` threads, and never more than 500.
    ///
    /// # Errors
    /// Fails with [`Error::Timeout`] if there is no connection.
    pub async fn followed_threads(&self, limit: usize) -> Result<Vec<FollowedThread>, Error> {
        self.api().followed_threads(limit).await
    }

    /// Sets which messages of a conversation notify this account, on all its devices. The setting
    /// ends at `until_ms`, in milliseconds of the Unix epoch.
    ///
    /// Works without a connection: when this returns, the setting is in the store and takes effect
    /// on this device. The client sends it as soon as it can, unless another device has changed it
    /// first. [`NotifyPreference::unsent`] is true until the server has it.
    ///
    /// # Errors
    /// Fails with [`Error::NotFound`] if the conversation is not in the list.
    pub async fn set_notify(
        &self,
        conversation: ConversationId,
        level: NotifyLevel,
        until_ms: Option<u64>,
    ) -> Result<(), Error> {
        self.api().set_notify(conversation, level, until_ms).await
    }

    /// Sets or removes a flag of a conversation, on all devices of the account. Works without a
    /// connection, like [`Client::set_notify`].
    ///
    /// # Errors
    /// Fails with [`Error::NotFound`] if the conversation is not in the list.
    pub async fn set_flag(&self, conversation: ConversationId, flag: Flag, is_set: bool) -> Result<(), Error> {
        self.api().set_flag(conversation, flag, is_set).await
    }

    /// Returns the number of own messages in a conversation that the server has refused, or has
    /// lost in a restore from a backup. They stay in the timeline until [`Conversation::retry`] or
    /// [`Conversation::cancel`].
    pub fn refused_messages(&self, id: ConversationId) -> usize {
        self.inner.client_listing(id).conversation(id).map_or(0, |conv| conv.outbox.refused_messages())
    }

    /// Returns false if the server has rejected this device. Show the login screen then, and
    /// nothing of the store. Call it after [`Client::open`].
    ///
    /// It returns at once, also without a connection, unless the device was rejected in an earlier
    /// run. Then it waits up to 5 s for the server, which accepts it again after a suspension.
    pub async fn is_logged_in(&self) -> bool {
        self.api().is_logged_in().await
    }

    /// Sends the queued posts for up to 30 s, saves the encrypted messages if the account has a
    /// history code, and returns what [`Client::log_out`] would still lose. Ask the user unless
    /// that is nothing.
    ///
    /// [`Client::history_progress`] has the progress. The call gives up after 5 s without a
    /// connection, after 30 s without progress, and after 10 minutes.
    pub async fn prepare_log_out(&self) -> Loss {
        self.loss_after_sending().await
    }

    /// Returns how many posts and files wait to be sent, in all conversations.
    pub fn unsent(&self) -> Unsent {
        self.count_unsent()
    }

    /// Waits until all queued posts and their files are sent, or until the timeout, and returns
    /// what is left. Call it before a program ends or pauses. A paused client sends nothing.
    ///
    /// # Errors
    /// Fails with [`Error::Closed`] if the client is closed.
    pub async fn send_queued(&self, timeout: std::time::Duration) -> Result<Unsent, Error> {
        self.wait_until_sent(timeout).await
    }

    /// Returns the messages on this device that contain all given words, newest first. Case and
    /// accents are ignored, and the beginning of a word is enough. Emoji count as words, and words
    /// of Chinese, Japanese, Korean or Thai are found anywhere in a sentence. For the next page,
    /// set [`Wanted::before`] to the id of the last message.
    ///
    /// Messages of blocked accounts in groups are left out. Declined and blocked conversations are
    /// searched only if `conversation` names them. Those of [`Conversation::lost_messages`] are
    /// found too, and have no position.
    ///
    /// # Errors
    /// Fails with [`Error::InvalidArgument`] for a store in memory.
    pub async fn search(&self, wanted: Wanted) -> Result<Vec<Found>, Error> {
        self.search_filtered(wanted, rove_client_core::messages::search::Filters::NONE).await
    }

    /// Takes one step of a search in all messages of the account, newest first. Repeat the call
    /// with `after` set to [`SearchResults::next`], until there is none or the list is long enough.
    /// Words match and messages are left out as in [`Client::search`]. If the text is empty, the
    /// filters alone decide. [`Conversation::timeline_at`] shows a match at its place.
    ///
    /// The first step returns at once, with the matches on this device as a preview. In each later
    /// step, the server searches a further part of the history. Without a connection, the device
    /// answers, and [`SearchResults::partial`] says so. The device searches the encrypted
    /// conversations. The server gets the words, unless the search names an encrypted conversation
    /// or is `local`.
    ///
    /// ```no_run
    /// # async fn example(client: rove_client::Client) -> Result<(), rove_client::Error> {
    /// let mut query = rove_client::SearchQuery::new("hotel");
    /// loop {
    ///     let step = client.search_history(&query).await?;
    ///     step.messages.iter().for_each(|found| println!("{:?}", found.item.text()));
    ///     let Some(next) = step.next else { return Ok(()) };
    ///     query.after = Some(next);
    /// }
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails with:
    /// - [`Error::NeedsConsent`] for words if [`Client::search_discloses`] is true, unless the
    ///   search is `local` or the call accepts [`Risk::Disclosure`]. See [`Client::accepting`].
    /// - [`Error::TooLong`] for a text of more than 1,024 bytes.
    /// - [`ErrorCode::RateLimited`] if the account has searched too much. The step can be repeated.
    pub async fn search_history(&self, query: &SearchQuery) -> Result<SearchResults, Error> {
        self.search_step(query).await
    }

    /// Returns whether [`Client::search_history`] gives the server words that may be those of
    /// encrypted messages. If so, set `local` of the search until the user asks for the server.
    pub fn search_discloses(&self, conversation: Option<ConversationId>) -> bool {
        self.api().search_discloses(conversation)
    }

    /// Returns the id of the account for [`TypedSearch::author`]: the one with this handle, or else
    /// the only one with this word in its name. "me" is this account, unless another one has that
    /// name. If `local` is set, or there is no connection within 3 s, only the accounts that this
    /// device knows are searched.
    ///
    /// # Errors
    /// Fails with the server's reason if the server refuses.
    pub async fn find_author(&self, name: &str, local: bool) -> Result<Option<AccountId>, Error> {
        self.inner.loaded().await?;
        self.api().find_author(name, local).await
    }

    /// Finds accounts by their handles. The result omits handles that no account has.
    pub async fn find_accounts(&self, handles: &[&str]) -> Result<Vec<AccountInfo>, Error> {
        self.api().find_accounts(handles).await
    }

    /// Finds users of the app's backend by their ids. The result omits ids that no visible user
    /// has. Works without a connection if the device knows all of them.
    pub async fn find_users(&self, user_ids: &[&str]) -> Result<Vec<AccountInfo>, Error> {
        self.api().find_users(user_ids).await
    }

    /// Returns the id that the app's backend has for this account, if the backend has created it.
    pub fn own_user_id(&self) -> Option<String> {
        self.user_id(self.account())
    }

    /// Finds people among the members of this account's conversations, or of one of them. Each word
    /// of the text must begin a word of the name or the handle. An empty text matches everybody.
    ///
    /// An exact handle comes first. In one conversation, its recent authors follow. Otherwise the
    /// members of smaller conversations do, and this account and those that it blocks are left out.
    /// [`Client::find_accounts`] finds strangers.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NotFound`] or [`ErrorCode::Forbidden`] if the account is not a
    /// member of the conversation.
    pub async fn find_people(&self, text: &str, options: PeopleOptions) -> Result<FoundPeople, Error> {
        self.api().find_people(text, options).await
    }

    /// Lists the other people of the server. Each word of the text must begin a word of the name or
    /// the handle, so an empty text matches everybody.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] unless the [`Client::policy`] has `browse`.
    pub async fn browse_people(&self, text: &str, options: BrowseOptions) -> Result<PeoplePage, Error> {
        self.api().browse_people(text, options).await
    }

    /// Lists the open groups of the server. Each word of the text must begin a word of the title.
    ///
    /// # Errors
    /// Fails like [`Client::browse_people`].
    pub async fn browse_groups(&self, text: &str, options: BrowseOptions) -> Result<GroupsPage, Error> {
        self.api().browse_groups(text, options).await
    }

    /// Joins an open group. An account that was removed from it asks its admins for approval.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NotFound`] if the group is not open.
    pub async fn join_open_group(&self, group: ConversationId) -> Result<Joined, Error> {
        self.api().join_open_group(group).await
    }

    /// Returns the admins of the server and its default groups. An admin also gets the signup
    /// links.
    ///
    /// # Errors
    /// Fails like [`Client::browse_people`], unless this account is an admin.
    pub async fn team(&self) -> Result<Team, Error> {
        self.api().team().await
    }

    /// Creates a link with which people sign up, and returns its URL. Pass it as the invitation of
    /// a signup. The server keeps only a digest of it, so no later call returns the URL.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] unless this account is an admin of the server, with
    /// [`ErrorCode::LimitExceeded`] if 100 links work, and with [`ErrorCode::Unsupported`] if
    /// signup is closed.
    pub async fn create_sign_up_link(&self, options: SignUpLinkOptions) -> Result<String, Error> {
        Ok(self.api().create_sign_up_link(options).await?.link(&format!("https://{}", self.authority())))
    }

    /// Revokes a signup link of [`Team::links`]. Accounts that have used it stay.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] unless this account is an admin of the server.
    pub async fn revoke_sign_up_link(&self, id: &str) -> Result<(), Error> {
        self.api().revoke_sign_up_link(id).await
    }

    /// Makes a person an admin of the server, or ends that, which also revokes the person's signup
    /// links.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] unless this account is an admin of the server, and with
    /// [`ErrorCode::InvalidArgument`] for the removal of the last admin.
    pub async fn set_admin(&self, account: AccountId, is_admin: bool) -> Result<(), Error> {
        self.api().set_admin(account, is_admin).await
    }

    /// Lets every account that is created from now on join an open group, or ends that. This
    /// account need not be a member.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] unless this account is an admin of the server, and with
    /// [`ErrorCode::InvalidArgument`] if the group is not open.
    pub async fn set_default_group(&self, group: ConversationId, is_default: bool) -> Result<(), Error> {
        self.api().set_default_group(group, is_default).await
    }

    /// Returns the handle and the name of an account. Needs no connection for accounts that this
    /// device knows.
    ///
    /// # Errors
    /// Fails with [`Error::NotFound`] if there is no such account, or this account may not see it.
    pub async fn account_info(&self, account: AccountId) -> Result<AccountInfo, Error> {
        self.api().account_info(account).await
    }

    /// Loads the names and the status of an account from the server. [`Client::watch_presence`]
    /// follows their changes.
    ///
    /// # Errors
    /// Fails with [`Error::NotFound`] if there is no such account.
    pub async fn profile(&self, account: AccountId) -> Result<Profile, Error> {
        self.api().profile(account).await
    }

    /// Returns what the server lets its users do. There is no result if the client has had no
    /// connection since its start, and gets none within 3 s.
    pub async fn policy(&self) -> Option<Policy> {
        self.api().policy().await
    }

    /// Sets the display name, which every account can see. An empty name removes it.
    ///
    /// # Errors
    /// Fails with [`Error::TooLong`] for more than 256 bytes, with [`ErrorCode::InvalidArgument`]
    /// for control characters, and with [`ErrorCode::RateLimited`] after too many changes.
    pub async fn set_name(&self, name: &str) -> Result<(), Error> {
        self.api().set_name(name).await
    }

    /// Sets the status, for the accounts that see this one's presence. It ends at `until_ms`, in
    /// milliseconds of the Unix epoch. An empty text removes it.
    ///
    /// # Errors
    /// Fails like [`Client::set_name`].
    pub async fn set_status(&self, text: &str, until_ms: Option<u64>) -> Result<(), Error> {
        self.api().set_status(text, until_ms).await
    }

    /// Accepts a request or an invitation, also one that was declined. A message in a direct
    /// conversation accepts it too. To list them, use [`Filter::Requests`].
    ///
    /// # Errors
    /// Fails if the server has no such request, or the group is full.
    pub async fn accept(&self, conversation: ConversationId) -> Result<(), Error> {
        self.api().accept(conversation).await
    }

    /// Declines a request or an invitation. The other account is not told.
    ///
    /// # Errors
    /// Fails if the server has no such request.
    pub async fn decline(&self, conversation: ConversationId) -> Result<(), Error> {
        self.api().decline(conversation).await
    }

    /// Blocks an account, which is not told. Its direct messages and invitations no longer arrive.
    /// Its messages in groups become [`Content::Blocked`].
    ///
    /// Offer a [`Client::report`] first. The account can still edit and delete its messages, and
    /// the block hides the new texts.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NotFound`] if there is no such account.
    pub async fn block(&self, account: AccountId) -> Result<(), Error> {
        self.api().block(account).await
    }

    /// Ends a block. Messages in groups show again, but direct messages from that time do not.
    ///
    /// # Errors
    /// Fails like [`Client::block`].
    pub async fn unblock(&self, account: AccountId) -> Result<(), Error> {
        self.api().unblock(account).await
    }

    /// Returns the blocked accounts. Works without a connection. Names are empty until the server
    /// has sent them.
    pub fn blocked(&self) -> Vec<AccountInfo> {
        self.api().blocked()
    }

    /// Returns the accounts that were blocked until the server was restored from a backup. Ask the
    /// user about each: [`Client::block`] and [`Client::unblock`] both take it off this list.
    ///
    /// The client does not block them again, because another device may have ended a block.
    pub fn undone_blocks(&self) -> Vec<AccountInfo> {
        self.api().undone_blocks()
    }

    /// Returns the positions in a report whose text is gone: deleted, expired, never decrypted, or
    /// replaced by an edit that a block hides. Tell the user about them. Sends nothing.
    ///
    /// # Errors
    /// Fails with [`Error::InvalidArgument`] for more than 20 messages, and with [`Error::TooLong`]
    /// for a comment of more than 1,000 bytes.
    pub async fn missing_evidence(&self, report: Report) -> Result<Vec<Seq>, Error> {
        self.api().missing_evidence(report).await
    }

    /// Reports an account to the operators of the server. The account is neither told nor blocked.
    /// In an encrypted conversation, the operators get this device's copy of the named messages,
    /// with the keys of their files.
    ///
    /// # Errors
    /// Fails with:
    /// - [`Error::NeedsConsent`] for such copies, unless the call accepts [`Risk::Disclosure`]. See
    ///   [`Client::accepting`].
    /// - [`Error::InvalidArgument`] for more than 20 messages.
    /// - [`Error::TooLong`] for a comment of more than 1,000 bytes, or copies of more than 64 KiB.
    /// - [`ErrorCode::RateLimited`] after too many reports.
    pub async fn report(&self, report: Report) -> Result<(), Error> {
        self.api().report(report, self.accept).await
    }

    /// Returns what the account shows of itself.
    pub async fn privacy(&self) -> Result<Privacy, Error> {
        self.api().privacy().await
    }

    /// Sets what the account shows of itself, on all its devices.
    pub async fn set_privacy(&self, privacy: Privacy) -> Result<(), Error> {
        self.api().set_privacy(privacy).await
    }

    /// Returns the devices of the account, with the times of their logins and which have keys.
    pub async fn device_details(&self) -> Result<Vec<DeviceDetails>, Error> {
        self.api().device_details().await
    }

    /// Logs another device of the account out: its sessions end, and its secret becomes invalid.
    /// This device repeats that after a restore of the server.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NotFound`] if the account has no such device.
    pub async fn revoke_device(&self, device: DeviceId) -> Result<(), Error> {
        self.api().revoke_device(device).await
    }

    /// Registers this device for push notifications, and replaces its earlier registration. Call it
    /// at each start of the app: the tokens of push services change, and so do the nodes of a
    /// cluster.
    ///
    /// Returns the value that another process needs for [`read_notification`]. Store it where the
    /// app's notification extension can read it, such as a shared key chain.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Unsupported`] if the server does not support this push service or
    /// has no keys for it, with [`Error::TooLong`] if the device's address at the service is too
    /// long, and with [`Error::InvalidArgument`] if the quiet hours are not minutes of a day.
    pub async fn register_push(&self, registration: PushRegistration) -> Result<NotificationAccess, Error> {
        Ok(self.notification_access(self.api().register_push(registration).await?))
    }

    /// Ends the push notifications of this device. The value that [`Client::register_push`]
    /// returned becomes invalid.
    pub async fn unregister_push(&self) -> Result<(), Error> {
        self.api().unregister_push().await
    }

    /// Changes the password of the account. With `log_out_others`, it logs out the other devices
    /// and unlinks single sign-on. Earlier password reset codes no longer work afterwards.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] if the present password is wrong.
    pub async fn change_password(&self, change: PasswordChange) -> Result<(), Error> {
        self.api().change_password(change).await
    }

    /// Replaces the password reset codes of the account, and returns the new ones. Show them to the
    /// user: they are not stored on the device. With each of them, [`Client::reset_password`] works
    /// once.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] if the password is wrong.
    pub async fn recovery_codes(&self, password: &str) -> Result<Vec<String>, Error> {
        self.api().recovery_codes(password).await
    }

    /// Asks the server whether the account has a password, and a linked identity.
    pub async fn log_in_methods(&self) -> Result<LogInMethods, Error> {
        self.api().log_in_methods().await
    }

    /// Lets the identity of a new ID token log in to this account, in place of the one that was
    /// linked before.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] if the password is wrong, with
    /// [`ErrorCode::InvalidArgument`] if the token is not valid, and with [`ErrorCode::NameTaken`]
    /// if the identity belongs to another account.
    pub async fn link_identity(&self, password: &str, id_token: &str) -> Result<(), Error> {
        self.api().link_identity(password, id_token).await
    }

    /// Removes the linked identity, if the account has one. Devices stay logged in. A new password
    /// that logs out the other devices removes the link too.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] if the password is wrong.
    pub async fn unlink_identity(&self, password: &str) -> Result<(), Error> {
        self.api().unlink_identity(password).await
    }

    /// Saves the draft of a conversation or a thread on this device, and returns the stored draft.
    /// An empty draft removes it. [`Client::drafts`] returns all drafts.
    ///
    /// If several windows show the draft, pass the version that this one has seen last as `base`.
    /// The changes of the others then stay.
    ///
    /// # Errors
    /// Fails with:
    /// - [`Error::TooLong`] if the drafts of the conversation would exceed 256 KiB.
    /// - [`Error::InvalidArgument`] if `base` is of another thread, or `edit_text` has no `edit`.
    /// - [`Error::NotFound`] if the device does not know the conversation.
    pub async fn update_draft(
        &self,
        conversation: ConversationId,
        draft: SavedDraft,
        base: Option<SavedDraft>,
    ) -> Result<SavedDraft, Error> {
        self.api().update_draft(conversation, draft, base).await
    }

    /// Returns a part of everything that the server has about the account: its devices, its
    /// conversations, and all messages and other events that it may see. Begin without `after`, and
    /// continue with [`ExportPage::next`] of the previous page. The device adds the texts of the
    /// encrypted messages that it has opened, its unsent posts and its drafts.
    pub async fn export(&self, after: Option<&str>) -> Result<ExportPage, Error> {
        self.api().export(after).await
    }

    /// Returns whether this device takes part in encrypted conversations. A device without keys
    /// asks the server whether the account has some, so it can get the errors of the network.
    ///
    /// Without the crate's feature `encryption`, this is [`EncryptionStatus::Unsupported`], and the
    /// other calls for encryption fail with that code.
    pub async fn encryption_status(&self) -> Result<EncryptionStatus, Error> {
        self.api().encryption_status().await
    }

    /// Creates the account's keys for end-to-end encryption, unless this device has them. Other
    /// accounts can then begin encrypted conversations with it. Existing conversations stay as they
    /// are.
    ///
    /// From now on the store is more than a cache: it has the only readable copy of encrypted
    /// messages, and [`Client::log_out`] deletes it.
    ///
    /// # Errors
    /// Fails with [`Error::Timeout`] if there is no connection, and with [`ErrorCode::NoKeys`] if
    /// another device has created the keys. Call [`Client::use_code`] or
    /// [`Client::reset_encryption`] then.
    pub async fn enable_encryption(&self) -> Result<(), Error> {
        self.api().enable_encryption().await
    }

    /// Gives the account new keys. Its other devices open no new messages until they are linked
    /// again, and its contacts see that its safety number has changed. Each device keeps the
    /// messages that it has opened.
    ///
    /// # Errors
    /// Fails with the errors of the network, and with [`ErrorCode::Forbidden`] if the server
    /// demands a proof. Nothing has changed then. Call [`Client::reset_encryption_with`].
    pub async fn reset_encryption(&self) -> Result<(), Error> {
        self.api().reset_encryption().await
    }

    /// Returns a change of the account's keys or its history code by another device. Show it to the
    /// user. The client looks for one soon after its start, and then every 15 minutes.
    /// [`Client::recovery_status`] looks at the code at once.
    pub fn key_warning(&self) -> Option<KeyWarning> {
        self.api().key_warning()
    }

    /// Ends a warning about the history code.
    ///
    /// # Errors
    /// Fails with [`Error::Store`] if the store fails.
    pub async fn dismiss_key_warning(&self) -> Result<(), Error> {
        self.api().dismiss_key_warning().await
    }

    /// Waits like [`Client::synced`], and until this device has opened and stored all new messages
    /// of its encrypted conversations. The list and the search then have their texts. There is no
    /// time limit.
    ///
    /// # Errors
    /// Fails with [`Error::Closed`] if the client is closed, and with [`Error::Store`] if the store
    /// fails.
    pub async fn decrypted(&self) -> Result<(), Error> {
        self.wait_until_decrypted().await
    }

    /// Returns the number that this user and the user of another account compare, in person or in a
    /// call. If both see the same digits, the server has not replaced their keys.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NoKeys`] if this device or the other account has no keys.
    pub async fn safety_number(&self, account: AccountId) -> Result<SafetyNumber, Error> {
        self.api().safety_number(account).await
    }

    /// Marks an account as verified. Other characters than digits are ignored. If the account gets
    /// other keys later, posts to it wait until the user agrees: see
    /// [`Client::changed_identities`].
    ///
    /// # Errors
    /// Fails like [`Client::safety_number`], and with [`Error::InvalidArgument`] if these are not
    /// the digits of the safety number.
    pub async fn verify_identity(&self, account: AccountId, digits: &str) -> Result<(), Error> {
        self.api().verify_identity(account, digits).await
    }

    /// Ends the verification of an account. Posts that have waited for its new keys are sent.
    pub async fn accept_identity(&self, account: AccountId) -> Result<(), Error> {
        self.api().accept_identity(account).await
    }

    /// Sets how posts treat a new reader of a group whose other readers were all verified. By
    /// default they wait, and `posted` fails with [`Risk::NewReader`]. With true, the app asks the
    /// user about [`Readers::unaccepted`], so `posted` waits too. With false, posts go to all
    /// readers. The choice is not stored: call this right after each start of the client.
    pub async fn ask_about_readers(&self, asks: bool) -> Result<(), Error> {
        self.api().ask_about_readers(asks).await
    }

    /// Returns the ids of the verified accounts that have other keys now. Posts in encrypted
    /// conversations with them stay in the outbox until [`Client::verify_identity`] or
    /// [`Client::accept_identity`].
    pub fn changed_identities(&self) -> Vec<AccountId> {
        self.inner.client().changed_identities()
    }

    /// Returns the accounts whose present keys the user has verified. Mark them wherever the user
    /// chooses people.
    pub fn verified_accounts(&self) -> Vec<AccountInfo> {
        let core = self.inner.client();
        core.trust().verified_accounts().into_iter().map(|account| core.account_info(account)).collect()
    }

    /// Returns a code with which a new device of this account gets the keys, in
    /// [`Client::use_code`]. It works once, within 10 minutes, and replaces an earlier one. Show it
    /// to the user, and call [`Client::send_history`].
    ///
    /// ```no_run
    /// # use rove_client::{Client, Error};
    /// # async fn run(old: Client, new: Client) -> Result<(), Error> {
    /// let code = old.create_link_code().await?;
    /// let (sent, received) = tokio::join!(old.send_history(&code), new.use_code(&code));
    /// println!("{} messages", sent.and(received)?.messages);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NoKeys`] if this device has no keys.
    pub async fn create_link_code(&self) -> Result<String, Error> {
        self.api().create_link_code().await
    }

    /// Waits up to 10 minutes until a new device uses the code, and sends it the keys and the
    /// history of the encrypted conversations. Disappearing messages are left out.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NotFound`] if the code has expired, or was cancelled or replaced,
    /// and with [`ErrorCode::Timeout`] if the new device does not answer, for example because its
    /// app is too old.
    pub async fn send_history(&self, code: &str) -> Result<HistorySummary, Error> {
        self.api().send_history(code).await
    }

    /// Makes a code of [`Client::create_link_code`] invalid, unless its history was sent already. A
    /// [`Client::send_history`] that waits for it fails.
    pub async fn cancel_link_code(&self, code: &str) -> Result<(), Error> {
        self.api().cancel_link_code(code).await
    }

    /// Gives this device the keys of the account and the history of its encrypted conversations.
    /// The code is one of [`Client::create_link_code`] or the history code, in any case and with
    /// any spaces and dashes.
    ///
    /// Messages that this device has opened itself stay as they are. If the call is interrupted,
    /// the client continues in the background, also after a restart. After other failures than the
    /// following ones, retry it with the same code.
    ///
    /// # Errors
    /// Fails with:
    /// - [`Error::InvalidArgument`] if the code is mistyped, or is a password reset code.
    /// - [`ErrorCode::NotFound`] if it is wrong, used or expired.
    /// - [`ErrorCode::NoKeys`] if the account's keys were reset after the code was made. Once the
    ///   device has the new keys, the code still brings its history.
    pub async fn use_code(&self, code: &str) -> Result<HistorySummary, Error> {
        self.api().use_code(code).await
    }

    /// Uploads an encrypted archive of the keys and the history, and returns the lasting code that
    /// opens it. An earlier code stops working. The user writes the code down: the server cannot
    /// recover it. A person who has the code and can log in, or has the server's data, reads the
    /// history and can act as a device of the account.
    ///
    /// While this device runs, it renews the archive daily, or weekly above 3 MB. It keeps nothing
    /// that opens the archive. Offer a new code after the user has revoked a device: with the
    /// server's help, that device could forge an archive.
    ///
    /// # Errors
    /// Fails with [`Error::NeedsConsent`] if the earlier archive may have messages that this device
    /// lacks, unless the call accepts [`Risk::HistoryLoss`]. See [`Client::accepting`].
    pub async fn create_recovery_code(&self) -> Result<String, Error> {
        self.api().create_recovery_code(self.accept).await
    }

    /// Replaces the archive of the history code with the present history. The client also does that
    /// by itself.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NotFound`] if there is no code. It fails with [`ErrorCode::NoKeys`]
    /// if [`RecoveryStatus::is_renewed_here`] is false, or if the archive has messages that this
    /// device lacks. [`Client::use_code`] mends both.
    pub async fn renew_recovery(&self) -> Result<HistorySummary, Error> {
        self.api().renew_recovery().await
    }

    /// Makes the history code invalid, and deletes its archive at the server.
    ///
    /// # Errors
    /// Fails with [`Error::NeedsConsent`] as [`Client::create_recovery_code`] does.
    pub async fn remove_recovery_code(&self) -> Result<(), Error> {
        self.api().remove_recovery_code(self.accept).await
    }

    /// Asks the server for the state of the archive. There is none without a history code.
    pub async fn recovery_status(&self) -> Result<Option<RecoveryStatus>, Error> {
        self.api().recovery_status().await
    }

    /// Returns the progress while this device sends or receives the history, in a call or in the
    /// background. Poll it for a bar. There is none while [`Client::send_history`] waits for the
    /// new device.
    pub fn history_progress(&self) -> Option<HistoryProgress> {
        self.api().history_progress()
    }

    /// Returns why uploads do not reach the server. Poll it while a message shows its upload.
    /// Uploads use TCP, so the session may still work.
    pub fn upload_outage(&self) -> Option<Outage> {
        self.api().upload_outage()
    }

    /// Returns the devices of the account.
    pub async fn devices(&self) -> Result<Vec<DeviceInfo>, Error> {
        self.api().devices().await
    }

    /// Returns the direct conversation with the account of this handle or user id. Creates it if
    /// there is none. Works without a connection if the conversation is on this device.
    ///
    /// # Errors
    /// Fails with [`Error::NotFound`] if there is no such account.
    pub async fn create_direct(&self, handle: &str) -> Result<ConversationId, Error> {
        self.api().create_direct(handle).await
    }

    /// Returns the direct conversation with an account. Creates it if there is none.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NotFound`] if there is no such account.
    pub async fn create_direct_with(&self, account: AccountId) -> Result<ConversationId, Error> {
        self.api().create_direct_with(account).await
    }

    /// Creates a group, with this account as its owner. [`Client::change_members`] can add more
    /// members later.
    ///
    /// # Errors
    /// Fails with [`Error::TooLong`] if the title is too long, and with [`Error::InvalidArgument`]
    /// for more than 500 members.
    pub async fn create_group(&self, title: &str, members: &[AccountId]) -> Result<ConversationId, Error> {
        self.api().create_group(title, members).await
    }

    /// Like [`Client::create_group`], with a rule for what new members see of the history.
    ///
    /// # Errors
    /// Fails like [`Client::create_group`].
    pub async fn create_group_with(
        &self,
        title: &str,
        members: &[AccountId],
        history: History,
    ) -> Result<ConversationId, Error> {
        self.api().create_group_with(title, members, history).await
    }

    /// Like [`Client::create_group`], for a group that is encrypted end to end. New members never
    /// read earlier messages.
    ///
    /// # Errors
    /// Fails like [`Client::create_group`], and with [`ErrorCode::NoKeys`] if this device or one of
    /// the accounts has no keys.
    pub async fn create_encrypted_group(&self, title: &str, members: &[AccountId]) -> Result<ConversationId, Error> {
        self.api().create_encrypted_group(title, members).await
    }

    /// Returns the account's notes: a group without other members, which cannot be left. The first
    /// call creates it. Works without a connection if the group is on this device.
    pub async fn notes(&self) -> Result<ConversationId, Error> {
        self.api().notes().await
    }

    /// Adds members to a group, changes their roles, or removes them with [`Role::None`].
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] if this account may not do so, and with
    /// [`Error::InvalidArgument`] for more than 500 changes, or for the [`Client::notes`].
    pub async fn change_members(
        &self,
        conversation: ConversationId,
        changes: &[(AccountId, Role)],
    ) -> Result<(), Error> {
        self.api().change_members(conversation, changes).await
    }

    /// Returns the description of a conversation with a page of its members: those after the
    /// account `after`, ascending by account.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NotFound`] if this account can see no such conversation.
    pub async fn details(&self, conversation: ConversationId, after: AccountId) -> Result<ConversationDetails, Error> {
        self.api().details(conversation, after).await
    }

    /// Returns all members of a conversation with their names, ascending by account.
    ///
    /// # Errors
    /// Fails like [`Client::details`].
    pub async fn members(&self, conversation: ConversationId) -> Result<Vec<(AccountInfo, Role)>, Error> {
        self.api().members(conversation).await
    }

    /// Returns the name of an account, or its handle if it has no name. A name that looks like that
    /// of another account comes with the handle: "@alice2 (Alice)".
    ///
    /// # Errors
    /// Fails like [`Client::account_info`].
    pub async fn name_of(&self, account: AccountId) -> Result<String, Error> {
        self.api().name_of(account).await
    }

    /// Returns the account of a typed user id, if this account is a backend's user too. There is
    /// none if the name can only be a handle.
    ///
    /// # Errors
    /// Fails with [`Error::InvalidArgument`] if another known account has this id as its handle.
    /// The results of [`Client::typed_name`] name each of them.
    pub async fn find_typed_user(&self, name: &str) -> Result<Option<AccountInfo>, Error> {
        self.api().find_typed_user(name).await
    }

    /// Stores the decision to log out. If the program ends before [`Client::log_out`] is complete,
    /// the next start empties the store. This is the first step of that call, so an app needs it
    /// only if it has slow steps of its own.
    ///
    /// # Errors
    /// Fails with [`Error::NeedsConsent`] if encrypted messages cannot be saved for a history code,
    /// unless the call accepts [`Risk::HistoryLoss`]. The client then stays logged in. See
    /// [`Client::accepting`].
    pub async fn begin_log_out(&self) -> Result<(), Error> {
        self.api().begin_log_out(self.accept).await
    }

    /// Like [`Client::reset_encryption`], with the password or a new ID token.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] if the proof is wrong, and with the errors of the
    /// network.
    pub async fn reset_encryption_with(&self, proof: Proof) -> Result<(), Error> {
        self.api().reset_encryption_with(proof).await
    }

    /// Does the daily or weekly renewal of the archive, if it is due and the client is connected. A
    /// program that runs only for seconds calls it before [`Client::close`].
    ///
    /// # Errors
    /// Fails like [`Client::renew_recovery`].
    pub async fn renew_recovery_if_due(&self) -> Result<(), Error> {
        self.api().renew_recovery_if_due().await
    }
}

impl Conversation {
    /// Returns the entry in the list of conversations, with the settings, the rights and the draft.
    pub fn summary(&self) -> Option<ConversationSummary> {
        self.client.summary(self.id())
    }

    /// Returns whether this account has a right. Use it to disable buttons: the server decides.
    pub fn can(&self, right: Right) -> bool {
        self.summary().is_some_and(|summary| summary.can(right))
    }

    /// Returns the `last` items as they are now, oldest first. Own pending posts follow in
    /// addition. Works without a connection.
    pub async fn items(&self, last: usize) -> Result<Vec<TimelineItem>, Error> {
        self.api().items(self.id(), last).await
    }

    /// Returns the encrypted messages that the server has lost and this device keeps, newest first.
    /// A page begins after `skip` of them, and has at most `limit` and 1,000. Ask again when
    /// [`Client::lost_count`] changes.
    ///
    /// They are not in the timeline, and have no position, reactions or thread. Their files have
    /// names, but cannot be downloaded. A message goes when it expires, when its author's account
    /// is erased, or when its author sends it again within a week.
    pub fn lost_messages(&self, skip: usize, limit: usize) -> Vec<TimelineItem> {
        self.api().lost_messages(self.id(), skip, limit)
    }

    /// Deletes a lost message from this device. Without an item, deletes all of the conversation.
    ///
    /// # Errors
    /// Fails with [`Error::Store`] if the store fails.
    pub async fn remove_lost(&self, item: Option<ItemId>) -> Result<(), Error> {
        self.api().remove_lost(self.id(), item).await
    }

    /// Returns whether the conversation `source` is encrypted, and this one is not. A forwarded
    /// message then gives the server its text and its files, which needs consent.
    pub fn forward_discloses(&self, source: ConversationId) -> bool {
        self.api().forward_discloses(self.id(), source)
    }

    /// Returns the item at a position with its last edit and its reactions, for a pin or a quote.
    /// There is none if the event there is not an item, is not visible to this account, or has
    /// expired. Messages that the device does not have come from the server, and are not stored.
    ///
    /// # Errors
    /// Fails for such a message if the server refuses, and with [`Error::Timeout`] if there is no
    /// connection.
    pub async fn message(&self, position: Seq) -> Result<Option<TimelineItem>, Error> {
        self.api().message(self.id(), position).await
    }

    /// Returns the position of the first event at or after a time in milliseconds of the Unix
    /// epoch, or the last position if there is none. With [`Conversation::timeline_at`], this is a
    /// jump to a date.
    ///
    /// # Errors
    /// Fails with [`Error::Timeout`] if there is no connection.
    pub async fn seq_at(&self, time_ms: u64) -> Result<Seq, Error> {
        self.api().seq_at(self.id(), time_ms).await
    }

    /// Cancels a post that is still queued, or removes a refused one from the timeline.
    pub async fn cancel(&self, item: impl Into<ItemId>) -> Result<Cancel, Error> {
        self.api().cancel(self.id(), item.into()).await
    }

    /// Marks all messages up to this item as read. Messages that are not stored on this device stay
    /// unread. Each call also removes [`Flag::MarkedUnread`].
    ///
    /// # Errors
    /// Fails with [`Error::NotFound`] for an unknown message.
    pub async fn mark_read(&self, item: impl Into<ItemId>) -> Result<(), Error> {
        self.api().mark_read(self.id(), item.into()).await
    }

    /// Reports the first and the last position that the user sees in an open timeline, or in the
    /// thread with the root `thread`. They become read unless an unread message lies before them.
    /// Reading stops before a message that is not decrypted. Returns false if one up to `last` is
    /// left: then offer [`Conversation::unread_timeline`] and [`Conversation::mark_read`].
    ///
    /// # Errors
    /// Fails with [`Error::InvalidArgument`] if `first` is after `last`, and in a thread with
    /// [`Error::Timeout`] if there is no connection.
    pub async fn mark_seen(&self, first: Seq, last: Seq, thread: Option<Seq>) -> Result<bool, Error> {
        self.api().mark_seen(self.id(), first, last, thread).await
    }

    /// Returns the ids of the members who have read a message, without its author and this account.
    ///
    /// Receipts arrive after the conversation was opened: ask again when [`Conversation::people`]
    /// changes. Groups with more than 100 members have none, and members can hide theirs.
    ///
    /// # Errors
    /// Fails with [`Error::NotFound`] for an unknown message, and with [`Error::InvalidArgument`]
    /// if it is not posted.
    pub async fn read_by(&self, item: impl Into<ItemId>) -> Result<Vec<AccountId>, Error> {
        self.api().read_by(self.id(), item.into()).await
    }

    /// Returns the text that [`Conversation::save_draft`] saved last.
    pub fn draft(&self) -> String {
        self.look(|conv| conv.row.draft.clone())
    }

    /// Saves an unsent text on this device. The summary contains it, and sending a message does not
    /// change it.
    ///
    /// # Errors
    /// Fails with [`Error::TooLong`] if the text would be too long for a message.
    pub async fn save_draft(&self, text: &str) -> Result<(), Error> {
        self.api().save_draft(self.id(), text).await
    }

    /// Marks the replies of a thread up to a position as read, on all devices.
    ///
    /// # Errors
    /// Fails with [`Error::Timeout`] if there is no connection.
    pub async fn mark_thread_read(&self, root: Seq, position: Seq) -> Result<(), Error> {
        self.api().mark_thread_read(self.id(), root, position).await
    }

    /// Marks all threads as read, like [`Conversation::mark_thread_read`].
    pub async fn mark_threads_read(&self) -> Result<(), Error> {
        self.api().mark_threads_read(self.id()).await
    }

    /// Starts or stops following a thread. Replies notify only followers. The root's author follows
    /// without this call, and so do accounts that reply or are mentioned in the thread.
    ///
    /// # Errors
    /// Fails if the server refuses, and with [`Error::Timeout`] if there is no connection.
    pub async fn follow_thread(&self, root: Seq, follow: bool) -> Result<(), Error> {
        self.api().follow_thread(self.id(), root, follow).await
    }

    /// Asks the server whether this account follows a thread.
    pub async fn follows_thread(&self, root: Seq) -> Result<bool, Error> {
        self.api().follows_thread(self.id(), root).await
    }

    /// Sets or removes the data of the group, which is JSON. It is never encrypted, and timelines
    /// show no item for the change. [`Settings::data`] returns it.
    ///
    /// # Errors
    /// Fails with:
    /// - [`Error::TooLong`] for more than 512 bytes.
    /// - [`Error::InvalidArgument`] for invalid JSON, and in a direct conversation.
    /// - [`ErrorCode::Forbidden`] unless the account is an admin with [`Right::Edit`].
    pub async fn set_data(&self, data: Option<&str>) -> Result<(), Error> {
        self.api().set_data(self.id(), data).await
    }

    /// Sends JSON to the members who are online now. A signal may be lost, and is never stored,
    /// queued or encrypted. Returns false if there is no connection.
    ///
    /// # Errors
    /// Fails with:
    /// - [`Error::TooLong`] for more than 1,000 bytes.
    /// - [`Error::InvalidArgument`] if the type or the JSON is invalid.
    /// - [`ErrorCode::Unsupported`] if the server has signals off.
    /// - [`ErrorCode::Forbidden`] if the account may not post.
    /// - [`ErrorCode::TooManyMembers`] for more than 100 members.
    pub fn signal(&self, data_type: &str, data: &str) -> Result<bool, Error> {
        self.api().signal(self.id(), data_type, data)
    }

    /// Asks the backend to stop a message of [`Conversation::streamed_messages`]. The backend
    /// decides how the message ends. Without a connection, the request waits while the message is
    /// in a feed.
    pub async fn stop_streamed(&self, id: &str) -> Result<(), Error> {
        self.api().stop_streamed(self.id(), id).await
    }

    /// Sets what accounts see of the history if they join from now on. Nothing changes for present
    /// members, and messages that were written under [`History::Joined`] are never shared. Needs an
    /// admin who may add members. [`History::of`] returns the present rule.
    ///
    /// # Errors
    /// Fails like [`Conversation::change_settings`].
    pub async fn set_history(&self, history: History) -> Result<(), Error> {
        self.api().set_history(self.id(), history).await
    }

    /// Lets every person of the server find and join the group, or ends that. Members stay.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::Forbidden`] unless this account is an admin of the group and the
    /// policy has `browse`, and with [`Error::InvalidArgument`] for an encrypted group.
    pub async fn set_open(&self, is_open: bool) -> Result<(), Error> {
        self.api().set_open(self.id(), is_open).await
    }

    /// Pins a posted message for all members, up to 50 messages. Needs [`Right::Edit`].
    ///
    /// # Errors
    /// Fails like [`Conversation::change_settings`].
    pub async fn pin(&self, item: impl Into<ItemId>) -> Result<(), Error> {
        self.api().pin(self.id(), item.into()).await
    }

    /// Removes the pin of a message. Needs [`Right::Edit`].
    ///
    /// # Errors
    /// Fails like [`Conversation::change_settings`].
    pub async fn unpin(&self, item: impl Into<ItemId>) -> Result<(), Error> {
        self.api().unpin(self.id(), item.into()).await
    }

    /// Creates a join link for this group. An earlier link stops working. Needs an admin.
    ///
    /// # Errors
    /// Fails like [`Conversation::change_settings`].
    pub async fn create_link(&self, options: LinkOptions) -> Result<GroupLink, Error> {
        Ok(self.link_with(self.api().create_link(self.id(), options).await?.secret))
    }

    /// Returns the join link, if the group has one and this account has [`Right::Add`].
    /// [`Settings::link`] has its end and its uses.
    pub fn link(&self) -> Option<GroupLink> {
        Some(self.link_with(self.summary()?.settings.link()?.secret))
    }

    /// Revokes the join link. Members who joined with it stay. Needs an admin.
    ///
    /// # Errors
    /// Fails like [`Conversation::change_settings`].
    pub async fn revoke_link(&self) -> Result<(), Error> {
        self.api().revoke_link(self.id()).await
    }

    /// Returns the accounts that this account has invited to the group. Admins get all invited
    /// accounts. The list does not show who has declined.
    pub async fn invitations(&self) -> Result<Vec<AccountInfo>, Error> {
        self.api().invitations(self.id()).await
    }

    /// Withdraws the invitation of an account.
    ///
    /// # Errors
    /// Fails with [`Error::NotFound`] if the account is not among the
    /// [`Conversation::invitations`].
    pub async fn withdraw_invitation(&self, account: AccountId) -> Result<(), Error> {
        self.api().withdraw_invitation(self.id(), account).await
    }

    /// Makes an account of [`ConversationSummary::asking`] a member.
    ///
    /// # Errors
    /// Fails with [`Error::NotFound`] if the account does not ask, and like
    /// [`Client::change_members`].
    pub async fn approve(&self, account: AccountId) -> Result<(), Error> {
        self.api().approve(self.id(), account).await
    }

    /// Declines the request of an account of [`ConversationSummary::asking`].
    ///
    /// # Errors
    /// Fails like [`Conversation::approve`].
    pub async fn decline(&self, account: AccountId) -> Result<(), Error> {
        self.api().decline_asking(self.id(), account).await
    }

    /// Encrypts a direct conversation end to end, from now on and forever. Earlier messages stay
    /// readable for the server. A group is encrypted only by [`Client::create_encrypted_group`].
    ///
    /// # Errors
    /// Fails with [`ErrorCode::NoKeys`] if this device or the other account has no keys. Both
    /// accounts must have called [`Client::enable_encryption`].
    pub async fn encrypt(&self) -> Result<(), Error> {
        self.api().encrypt(self.id()).await
    }

    /// Agrees to the new readers that the user has seen, and sends the posts that have waited.
    /// Nothing changes unless these are all of [`Readers::unaccepted`].
    pub async fn accept_readers(&self, accounts: &[AccountId]) -> Result<(), Error> {
        self.api().accept_readers(self.id(), accounts).await
    }

    /// Changes settings for all members. After a success, [`Conversation::summary`] shows the
    /// changes, or later ones that have replaced them.
    ///
    /// # Errors
    /// Fails with:
    /// - [`ErrorCode::Forbidden`] without [`Right::Edit`]. Rights and the link need an admin.
    /// - [`Error::TooLong`] or [`Error::InvalidArgument`] for a value that is never valid.
    /// - [`Error::Timeout`] if the answer or the new summary does not arrive. The server may have
    ///   made the changes, and the call can be repeated.
    pub async fn change_settings(&self, changes: &[SettingChange]) -> Result<(), Error> {
        self.api().change_settings(self.id(), changes).await
    }

    /// Returns up to `limit` items before `before` from the store, oldest first.
    pub async fn items_before(&self, before: Seq, limit: usize) -> Result<Vec<TimelineItem>, Error> {
        self.api().items_before(self.id(), before, limit).await
    }

    /// Returns up to `limit` events after `seq` from the store, in the order of the log.
    pub async fn events_after(&self, seq: Seq, limit: usize) -> Result<Vec<StoredEvent>, Error> {
        self.api().events_after(self.id(), seq, limit).await
    }

    /// Loads up to `limit` events before `before` into the store. Returns the first seq that is
    /// then in the store; 1 means that the log is complete.
    ///
    /// # Errors
    /// Fails with [`Error::Timeout`] if there is no connection, with [`Error::Server`] if the
    /// server refuses, and with [`Error::Store`] if the store fails.
    pub async fn fetch_older(&self, before: Seq, limit: u32) -> Result<Seq, Error> {
        self.api().fetch_older(self.id(), before, limit).await
    }
}
