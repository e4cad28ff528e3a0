// Generated from client-lib/sdk by `cargo run -p rove-sdk`. Do not edit.
//
// The calls of the C API: their names, and the JSON of their arguments and results.
// docs/sdk/c.md shows how to read this file.

import type * as T from "../web/src/types.ts";

export interface Calls {
  /**
   * Returns the latest events of the connection, oldest first. They help in a report to support, or
   * on a page that explains a slow connection. They are not stored, so they begin when the client
   * starts. The result has only those with numbers above `after`.
   */
  "trace": { args: { after?: number }; result: T.TraceEntry[] };
  /**
   * Joins a group with its link, or asks its admins for approval. A repeated call counts as one
   * use. The client always asks its own server, because a server can have several names. So that
   * server also learns the secret of a link to another server.
   *
   * Fails with the code `notFound` if the link is wrong, revoked or for another server, and with
   * the code `forbidden` if it has ended or is used up.
   */
  "join": { args: { link: string }; result: T.Joined };
  /**
   * Returns the title, the picture and the size of a link's group, without joining it.
   *
   * Fails like `Client.join`.
   */
  "previewLink": { args: { link: string }; result: T.GroupPreview };
  /**
   * Asks the server for the threads that this account follows in all its conversations, the one
   * with the newest reply first. It returns at most `limit` threads, and never more than 500.
   *
   * Fails with the kind `offline` if there is no connection.
   */
  "followedThreads": { args: { limit?: number }; result: T.FollowedThread[] };
  /**
   * Sets which messages of a conversation notify this account, on all its devices. The setting ends
   * at `untilMs`, in milliseconds of the Unix epoch.
   *
   * Works without a connection: when this returns, the setting is in the store and takes effect on
   * this device. The client sends it as soon as it can, unless another device has changed it first.
   *
   * Fails with the kind `notFound` if the conversation is not in the list.
   */
  "setNotify": { args: { conversation: string; level: T.NotifyLevel; untilMs?: number }; result: void };
  /**
   * Sets or removes a flag of a conversation, on all devices of the account. Works without a
   * connection, like `Client.setNotify`.
   *
   * Fails with the kind `notFound` if the conversation is not in the list.
   */
  "setFlag": { args: { conversation: string; flag: T.Flag; isSet: boolean }; result: void };
  /**
   * Returns the number of own messages in a conversation that the server has refused, or has lost
   * in a restore from a backup. They stay in the timeline until `Conversation.retry` or
   * `Conversation.cancel`.
   */
  "refusedMessages": { args: { conversation: string }; result: number };
  /**
   * Returns false if the server has rejected this device. Show the login screen then, and nothing
   * of the store. Call it after `Client.open`.
   *
   * It returns at once, also without a connection, unless the device was rejected in an earlier
   * run. Then it waits up to 5 s for the server, which accepts it again after a suspension.
   */
  "isLoggedIn": { args: Record<never, never>; result: boolean };
  /**
   * Sends the queued posts for up to 30 s, saves the encrypted messages if the account has a
   * history code, and returns what `Client.logOut` would still lose. Ask the user unless that is
   * nothing.
   *
   * `Client.historyProgress` has the progress. The call gives up after 5 s without a connection,
   * after 30 s without progress, and after 10 minutes.
   */
  "prepareLogOut": { args: Record<never, never>; result: T.Loss };
  /** Returns how many posts and files wait to be sent, in all conversations. */
  "unsent": { args: Record<never, never>; result: T.Unsent };
  /**
   * Waits until all queued posts and their files are sent, or until the timeout, and returns what
   * is left. Call it before a program ends or pauses. `timeoutMs` is in milliseconds.
   *
   * Fails with the kind `closed` if the client is closed.
   */
  "sendQueued": { args: { timeoutMs: number }; result: T.Unsent };
  /**
   * Returns the messages on this device that contain all given words, newest first. Case and
   * accents are ignored, and the beginning of a word is enough. Emoji count as words, and words of
   * Chinese, Japanese, Korean or Thai are found anywhere in a sentence.
   *
   * Messages of blocked accounts in groups are left out. Declined and blocked conversations are
   * searched only if `conversation` names them. Those of `Conversation.lostMessages` are found too,
   * and have no position.
   */
  "search": { args: T.SearchOptions & { text: string }; result: T.FoundMessage[] };
  /**
   * Takes one step of a search in all messages of the account, newest first. Repeat the call with
   * `after` set to `SearchResults.next`, until there is none or the list is long enough. Words
   * match and messages are left out as in `Client.search`. If the text is empty, the filters alone
   * decide. `Conversation.timelineAt` shows a match at its place.
   *
   * The first step returns at once, with the matches on this device as a preview. In each later
   * step, the server searches a further part of the history. Without a connection, the device
   * answers, and `SearchResults.partial` says so. The device searches the encrypted conversations.
   * The server gets the words, unless the search names an encrypted conversation or is `local`.
   *
   * Fails with:
   * - the kind `needsConsent` for words if `Client.searchDiscloses` is true, unless the search is
   *   `local` or the call accepts `disclosure`.
   * - the kind `invalidInput` for a text of more than 1,024 bytes.
   * - the code `rateLimited` if the account has searched too much. The step can be repeated.
   */
  "searchHistory": { args: T.HistorySearchOptions & { text: string }; result: T.SearchResults };
  /**
   * Returns whether `Client.searchHistory` gives the server words that may be those of encrypted
   * messages. If so, set `local` of the search until the user asks for the server.
   */
  "searchDiscloses": { args: { conversation?: string }; result: boolean };
  /**
   * Takes the filters `from:`, `in:here`, `since:`, `before:` and `has:file` out of a typed search.
   * It fails if a filter has no value, or an unknown one.
   */
  "parseSearch": { args: { line: string }; result: T.TypedSearch };
  /**
   * Reads a date of a search, such as "2025-01-31", "yesterday", "9:30" or "3d". A word with two
   * meanings is no date. `localNowMs` is `nowMs` plus the present offset of the time zone.
   */
  "parseSearchDate": { args: { word: string; nowMs: number; localNowMs: number }; result: T.SearchDate | undefined };
  /**
   * Returns whether formatting could change a text. After the user has pasted such a text, send the
   * message without `formatted`.
   */
  "hasMarks": { args: { text: string }; result: boolean };
  /**
   * Returns the id of the account for `TypedSearch.author`: the one with this handle, or else the
   * only one with this word in its name. "me" is this account, unless another one has that name. If
   * `local` is set, or there is no connection within 3 s, only the accounts that this device knows
   * are searched.
   *
   * Fails with the server's reason if the server refuses.
   */
  "findAuthor": { args: { name: string; local?: boolean }; result: string | undefined };
  /** Finds accounts by their handles. The result omits handles that no account has. */
  "findAccounts": { args: { handles: readonly string[] }; result: T.Account[] };
  /**
   * Finds users of the app's backend by their ids. The result omits ids that no visible user has.
   * Works without a connection if the device knows all of them.
   */
  "findUsers": { args: { userIds: readonly string[] }; result: T.Account[] };
  /**
   * Finds people among the members of this account's conversations, or of one of them. Each word of
   * the text must begin a word of the name or the handle. An empty text matches everybody.
   *
   * An exact handle comes first. In one conversation, its recent authors follow. Otherwise the
   * members of smaller conversations do, and this account and those that it blocks are left out.
   * `Client.findAccounts` finds strangers.
   *
   * Fails with the code `notFound` or the code `forbidden` if the account is not a member of the
   * conversation.
   */
  "findPeople": { args: T.PeopleOptions & { text: string }; result: T.FoundPeople };
  /**
   * Lists the other people of the server. Each word of the text must begin a word of the name or
   * the handle, so an empty text matches everybody.
   *
   * Fails with the code `forbidden` unless the `Client.policy` has `browse`.
   */
  "browsePeople": { args: T.BrowseOptions & { text: string }; result: T.PeoplePage };
  /**
   * Lists the open groups of the server. Each word of the text must begin a word of the title.
   *
   * Fails like `Client.browsePeople`.
   */
  "browseGroups": { args: T.BrowseOptions & { text: string }; result: T.GroupsPage };
  /**
   * Joins an open group. An account that was removed from it asks its admins for approval.
   *
   * Fails with the code `notFound` if the group is not open.
   */
  "joinOpenGroup": { args: { group: string }; result: T.Joined };
  /**
   * Returns the admins of the server and its default groups. An admin also gets the signup links.
   *
   * Fails like `Client.browsePeople`, unless this account is an admin.
   */
  "team": { args: Record<never, never>; result: T.Team };
  /**
   * Creates a link with which people sign up, and returns its URL. Pass it as the invitation of a
   * signup. The server keeps only a digest of it, so no later call returns the URL.
   *
   * Fails with the code `forbidden` unless this account is an admin of the server, with the code
   * `limitExceeded` if 100 links work, and with the code `unsupported` if signup is closed.
   */
  "createSignUpLink": { args: T.SignUpLinkOptions; result: string };
  /**
   * Revokes a signup link of `Team.links`. Accounts that have used it stay.
   *
   * Fails with the code `forbidden` unless this account is an admin of the server.
   */
  "revokeSignUpLink": { args: { id: string }; result: void };
  /**
   * Makes a person an admin of the server, or ends that, which also revokes the person's signup
   * links.
   *
   * Fails with the code `forbidden` unless this account is an admin of the server, and with the
   * code `invalidArgument` for the removal of the last admin.
   */
  "setAdmin": { args: { account: string; isAdmin: boolean }; result: void };
  /**
   * Lets every account that is created from now on join an open group, or ends that. This account
   * need not be a member.
   *
   * Fails with the code `forbidden` unless this account is an admin of the server, and with the
   * code `invalidArgument` if the group is not open.
   */
  "setDefaultGroup": { args: { group: string; isDefault: boolean }; result: void };
  /**
   * Returns the handle and the name of an account. Needs no connection for accounts that this
   * device knows.
   *
   * Fails with the kind `notFound` if there is no such account, or this account may not see it.
   */
  "accountInfo": { args: { account: string }; result: T.Account };
  /**
   * Loads the names and the status of an account from the server.
   *
   * Fails with the kind `notFound` if there is no such account.
   */
  "profile": { args: { account: string }; result: T.Profile };
  /**
   * Returns what the server lets its users do. There is no result if the client has had no
   * connection since its start, and gets none within 3 s.
   */
  "policy": { args: Record<never, never>; result: T.Policy | undefined };
  /**
   * Sets the display name, which every account can see. An empty name removes it.
   *
   * Fails with the kind `invalidInput` for more than 256 bytes, with the code `invalidArgument` for
   * control characters, and with the code `rateLimited` after too many changes.
   */
  "setName": { args: { text: string }; result: void };
  /**
   * Sets the status, for the accounts that see this one's presence. It ends at `untilMs`, in
   * milliseconds of the Unix epoch. An empty text removes it.
   *
   * Fails like `Client.setName`.
   */
  "setStatus": { args: { text: string; untilMs?: number }; result: void };
  /**
   * Accepts a request or an invitation, also one that was declined. A message in a direct
   * conversation accepts it too. To list them, use the filter `requests`.
   *
   * Fails if the server has no such request, or the group is full.
   */
  "accept": { args: { conversation: string }; result: void };
  /**
   * Declines a request or an invitation. The other account is not told.
   *
   * Fails if the server has no such request.
   */
  "decline": { args: { conversation: string }; result: void };
  /**
   * Blocks an account, which is not told. Its direct messages and invitations no longer arrive. Its
   * messages in groups become `blocked`.
   *
   * Offer a `Client.report` first. The account can still edit and delete its messages, and the
   * block hides the new texts.
   *
   * Fails with the code `notFound` if there is no such account.
   */
  "block": { args: { account: string }; result: void };
  /**
   * Ends a block. Messages in groups show again, but direct messages from that time do not.
   *
   * Fails like `Client.block`.
   */
  "unblock": { args: { account: string }; result: void };
  /**
   * Returns the blocked accounts. Works without a connection. Names are empty until the server has
   * sent them.
   */
  "blocked": { args: Record<never, never>; result: T.Account[] };
  /**
   * Returns the accounts that were blocked until the server was restored from a backup. Ask the
   * user about each: `Client.block` and `Client.unblock` both take it off this list.
   *
   * The client does not block them again, because another device may have ended a block.
   */
  "undoneBlocks": { args: Record<never, never>; result: T.Account[] };
  /**
   * Returns the positions in a report whose text is gone: deleted, expired, never decrypted, or
   * replaced by an edit that a block hides. Tell the user about them. Sends nothing.
   *
   * Fails with the kind `invalidInput` for more than 20 messages, and with the kind `invalidInput`
   * for a comment of more than 1,000 bytes.
   */
  "missingEvidence": { args: T.Report; result: number[] };
  /**
   * Reports an account to the operators of the server. The account is neither told nor blocked. In
   * an encrypted conversation, the operators get this device's copy of the named messages, with the
   * keys of their files.
   *
   * Fails with:
   * - the kind `needsConsent` for such copies, unless the call accepts `disclosure`.
   * - the kind `invalidInput` for more than 20 messages.
   * - the kind `invalidInput` for a comment of more than 1,000 bytes, or copies of more than 64
   *   KiB.
   * - the code `rateLimited` after too many reports.
   */
  "report": { args: T.Report & T.Consent; result: void };
  /** Returns what the account shows of itself. */
  "privacy": { args: Record<never, never>; result: T.Privacy };
  /** Sets what the account shows of itself, on all its devices. */
  "setPrivacy": { args: T.Privacy; result: void };
  /** Returns the devices of the account, with the times of their logins and which have keys. */
  "devices": { args: Record<never, never>; result: T.Device[] };
  /**
   * Logs another device of the account out: its sessions end, and its secret becomes invalid. This
   * device repeats that after a restore of the server.
   *
   * Fails with the code `notFound` if the account has no such device.
   */
  "revokeDevice": { args: { device: string }; result: void };
  /**
   * Ends the push notifications of this device. The value that `Client.registerPush` returned
   * becomes invalid.
   */
  "unregisterPush": { args: Record<never, never>; result: void };
  /**
   * Changes the password of the account. With `logOutOthers`, it logs out the other devices and
   * unlinks single sign-on. Earlier password reset codes no longer work afterwards.
   *
   * Fails with the code `forbidden` if the present password is wrong.
   */
  "changePassword": { args: { logOutOthers?: boolean } & { password: string; newPassword: string }; result: void };
  /**
   * Replaces the password reset codes of the account, and returns the new ones. Show them to the
   * user: they are not stored on the device. With each of them, `Client.resetPassword` works once.
   *
   * Fails with the code `forbidden` if the password is wrong.
   */
  "recoveryCodes": { args: { password: string }; result: string[] };
  /** Asks the server whether the account has a password, and a linked identity. */
  "logInMethods": { args: Record<never, never>; result: T.LogInMethods };
  /**
   * Lets the identity of a new ID token log in to this account, in place of the one that was linked
   * before.
   *
   * Fails with the code `forbidden` if the password is wrong, with the code `invalidArgument` if
   * the token is not valid, and with the code `nameTaken` if the identity belongs to another
   * account.
   */
  "linkIdentity": { args: { password: string; idToken: string }; result: void };
  /**
   * Removes the linked identity, if the account has one. Devices stay logged in. A new password
   * that logs out the other devices removes the link too.
   *
   * Fails with the code `forbidden` if the password is wrong.
   */
  "unlinkIdentity": { args: { password: string }; result: void };
  /**
   * Saves the draft of a conversation or a thread on this device, and returns the stored draft. An
   * empty draft removes it. The summary has all drafts.
   *
   * If several windows show the draft, pass the version that this one has seen last as `base`. The
   * changes of the others then stay.
   *
   * Fails with:
   * - the kind `invalidInput` if the drafts of the conversation would exceed 256 KiB.
   * - the kind `invalidInput` if `base` is of another thread, or `editText` has no `edit`.
   * - the kind `notFound` if the device does not know the conversation.
   */
  "updateDraft": { args: T.SavedDraft & { conversation: string; base?: T.SavedDraft }; result: T.SavedDraft };
  /**
   * Returns a part of everything that the server has about the account: its devices, its
   * conversations, and all messages and other events that it may see. Begin without `after`, and
   * continue with `ExportPage.next` of the previous page. The device adds the texts of the
   * encrypted messages that it has opened, its unsent posts and its drafts.
   */
  "exportAccount": { args: { after?: string }; result: T.ExportPage };
  /**
   * Returns whether this device takes part in encrypted conversations. A device without keys asks
   * the server whether the account has some, so it can get the errors of the network.
   */
  "encryptionStatus": { args: Record<never, never>; result: T.EncryptionStatus };
  /**
   * Creates the account's keys for end-to-end encryption, unless this device has them. Other
   * accounts can then begin encrypted conversations with it. Existing conversations stay as they
   * are.
   *
   * From now on the store is more than a cache: it has the only readable copy of encrypted
   * messages, and `Client.logOut` deletes it.
   *
   * Fails with the kind `offline` if there is no connection, and with `lacksKeys` if another device
   * has created the keys. Call `Client.useCode` or `Client.resetEncryption` then.
   */
  "enableEncryption": { args: Record<never, never>; result: void };
  /**
   * Gives the account new keys. Its other devices open no new messages until they are linked again,
   * and its contacts see that its safety number has changed. Each device keeps the messages that it
   * has opened.
   *
   * Fails with the errors of the network, and with the code `forbidden` if the server demands a
   * proof. Nothing has changed then. Call `Client.resetEncryptionWithPassword` or
   * `Client.resetEncryptionWithIdToken`.
   */
  "resetEncryption": { args: Record<never, never>; result: void };
  /**
   * Like `Client.resetEncryption`, with the password as the proof.
   *
   * Fails with the code `forbidden` if the password is wrong.
   */
  "resetEncryptionWithPassword": { args: { password: string }; result: void };
  /**
   * Like `Client.resetEncryption`, with a new ID token as the proof.
   *
   * Fails with the code `forbidden` if the token is wrong.
   */
  "resetEncryptionWithIdToken": { args: { idToken: string }; result: void };
  /**
   * Returns a change of the account's keys or its history code by another device. Show it to the
   * user. The client looks for one soon after its start, and then every 15 minutes.
   * `Client.recoveryStatus` looks at the code at once.
   */
  "keyWarning": { args: Record<never, never>; result: T.KeyWarning | undefined };
  /**
   * Ends a warning about the history code.
   *
   * Fails with the kind `storeFailed` if the store fails.
   */
  "dismissKeyWarning": { args: Record<never, never>; result: void };
  /**
   * Returns the number that this user and the user of another account compare, in person or in a
   * call. If both see the same digits, the server has not replaced their keys.
   *
   * Fails with `lacksKeys` if this device or the other account has no keys.
   */
  "safetyNumber": { args: { account: string }; result: T.SafetyNumber };
  /**
   * Marks an account as verified. Other characters than digits are ignored. If the account gets
   * other keys later, posts to it wait until the user agrees: see `Client.changedIdentities`.
   *
   * Fails like `Client.safetyNumber`, and with the kind `invalidInput` if these are not the digits
   * of the safety number.
   */
  "verifyIdentity": { args: { account: string; digits: string }; result: void };
  /** Ends the verification of an account. Posts that have waited for its new keys are sent. */
  "acceptIdentity": { args: { account: string }; result: void };
  /**
   * Returns the ids of the verified accounts that have other keys now. Posts in encrypted
   * conversations with them stay in the outbox until `Client.verifyIdentity` or
   * `Client.acceptIdentity`.
   */
  "changedIdentities": { args: Record<never, never>; result: string[] };
  /**
   * Returns the accounts whose present keys the user has verified. Mark them wherever the user
   * chooses people. The result has their ids.
   */
  "verifiedAccounts": { args: Record<never, never>; result: string[] };
  /**
   * Returns a code with which a new device of this account gets the keys, in `Client.useCode`. It
   * works once, within 10 minutes, and replaces an earlier one. Show it to the user, and call
   * `Client.sendHistory`.
   *
   * Fails with `lacksKeys` if this device has no keys.
   */
  "createLinkCode": { args: Record<never, never>; result: string };
  /**
   * Waits up to 10 minutes until a new device uses the code, and sends it the keys and the history
   * of the encrypted conversations. Disappearing messages are left out.
   *
   * Fails with the code `notFound` if the code has expired, or was cancelled or replaced, and with
   * the code `timeout` if the new device does not answer, for example because its app is too old.
   */
  "sendHistory": { args: { code: string }; result: T.HistorySummary };
  /**
   * Makes a code of `Client.createLinkCode` invalid, unless its history was sent already. A
   * `Client.sendHistory` that waits for it fails.
   */
  "cancelLinkCode": { args: { code: string }; result: void };
  /**
   * Gives this device the keys of the account and the history of its encrypted conversations. The
   * code is one of `Client.createLinkCode` or the history code, in any case and with any spaces and
   * dashes.
   *
   * Messages that this device has opened itself stay as they are. If the call is interrupted, the
   * client continues in the background, also after a restart. After other failures than the
   * following ones, retry it with the same code.
   *
   * Fails with:
   * - the kind `invalidInput` if the code is mistyped, or is a password reset code.
   * - the code `notFound` if it is wrong, used or expired.
   * - `lacksKeys` if the account's keys were reset after the code was made. Once the device has the
   *   new keys, the code still brings its history.
   */
  "useCode": { args: { code: string }; result: T.HistorySummary };
  /**
   * Uploads an encrypted archive of the keys and the history, and returns the lasting code that
   * opens it. An earlier code stops working. The user writes the code down: the server cannot
   * recover it. A person who has the code and can log in, or has the server's data, reads the
   * history and can act as a device of the account.
   *
   * While this device runs, it renews the archive daily, or weekly above 3 MB. It keeps nothing
   * that opens the archive. Offer a new code after the user has revoked a device: with the server's
   * help, that device could forge an archive.
   *
   * Fails with the kind `needsConsent` if the earlier archive may have messages that this device
   * lacks, unless the call accepts `historyLoss`.
   */
  "createRecoveryCode": { args: T.Consent; result: string };
  /**
   * Replaces the archive of the history code with the present history. The client also does that by
   * itself.
   *
   * Fails with the code `notFound` if there is no code. It fails with `lacksKeys` if
   * `RecoveryStatus.isRenewedHere` is false, or if the archive has messages that this device lacks.
   * `Client.useCode` mends both.
   */
  "renewRecovery": { args: Record<never, never>; result: T.HistorySummary };
  /**
   * Makes the history code invalid, and deletes its archive at the server.
   *
   * Fails with the kind `needsConsent` as `Client.createRecoveryCode` does.
   */
  "removeRecoveryCode": { args: T.Consent; result: void };
  /** Asks the server for the state of the archive. There is none without a history code. */
  "recoveryStatus": { args: Record<never, never>; result: T.RecoveryStatus | undefined };
  /**
   * Returns the progress while this device sends or receives the history, in a call or in the
   * background. Poll it for a bar. There is none while `Client.sendHistory` waits for the new
   * device.
   */
  "historyProgress": { args: Record<never, never>; result: T.HistoryProgress | undefined };
  /**
   * Returns why uploads do not reach the server. Poll it while a message shows its upload. Uploads
   * use TCP, so the session may still work.
   */
  "uploadOutage": { args: Record<never, never>; result: T.Outage | undefined };
  /**
   * Returns the entry in the list of conversations, with the settings, the rights and the draft.
   */
  "summary": { args: { conversation: string }; result: T.ConversationSummary };
  /** Returns whether this account has a right. Use it to disable buttons: the server decides. */
  "can": { args: { right: T.Right } & { conversation: string }; result: boolean };
  /**
   * Returns the `last` items as they are now, oldest first. Own pending posts follow in addition.
   * Works without a connection.
   */
  "items": { args: { last?: number } & { conversation: string }; result: T.TimelineItem[] };
  /**
   * Returns the encrypted messages that the server has lost and this device keeps, newest first. A
   * page begins after `skip` of them, and has at most `limit` and 1,000. Ask again when `lost` of
   * the summary changes.
   *
   * They are not in the timeline, and have no position, reactions or thread. Their files have
   * names, but cannot be downloaded. A message goes when it expires, when its author's account is
   * erased, or when its author sends it again within a week.
   */
  "lostMessages": { args: { skip?: number; limit?: number } & { conversation: string }; result: T.TimelineItem[] };
  /**
   * Deletes a lost message from this device. Without an item, deletes all of the conversation.
   *
   * Fails with the kind `storeFailed` if the store fails.
   */
  "removeLost": { args: { item?: string } & { conversation: string }; result: void };
  /**
   * Returns whether the conversation `source` is encrypted, and this one is not. A forwarded
   * message then gives the server its text and its files, which needs consent.
   */
  "forwardDiscloses": { args: { source: string } & { conversation: string }; result: boolean };
  /**
   * Returns the item at a position with its last edit and its reactions, for a pin or a quote.
   * There is none if the event there is not an item, is not visible to this account, or has
   * expired. Messages that the device does not have come from the server, and are not stored.
   *
   * Fails for such a message if the server refuses, and with the kind `offline` if there is no
   * connection.
   */
  "message": { args: { position: number } & { conversation: string }; result: T.TimelineItem | undefined };
  /**
   * Returns the position of the first event at or after a time in milliseconds of the Unix epoch,
   * or the last position if there is none. With `Conversation.timelineAt`, this is a jump to a
   * date.
   *
   * Fails with the kind `offline` if there is no connection.
   */
  "positionAt": { args: { timeMs: number } & { conversation: string }; result: number };
  /** Cancels a post that is still queued, or removes a refused one from the timeline. */
  "cancel": { args: { item: string } & { conversation: string }; result: T.Cancelled };
  /**
   * Marks all messages up to this item as read. Messages that are not stored on this device stay
   * unread. Each call also removes `markedUnread`.
   *
   * Fails with the kind `notFound` for an unknown message.
   */
  "markRead": { args: { item: string } & { conversation: string }; result: void };
  /**
   * Reports the first and the last position that the user sees in an open timeline, or in the
   * thread with the root `thread`. They become read unless an unread message lies before them.
   * Reading stops before a message that is not decrypted. Returns false if one up to `last` is
   * left: then offer `Conversation.unreadTimeline` and `Conversation.markRead`.
   *
   * Fails with the kind `invalidInput` if `first` is after `last`, and in a thread with the kind
   * `offline` if there is no connection.
   */
  "markSeen": { args: { first: number; last: number; thread?: number } & { conversation: string }; result: boolean };
  /**
   * Returns the ids of the members who have read a message, without its author and this account.
   *
   * Receipts arrive after the conversation was opened: ask again when `Conversation.people`
   * changes. Groups with more than 100 members have none, and members can hide theirs.
   *
   * Fails with the kind `notFound` for an unknown message, and with the kind `invalidInput` if it
   * is not posted.
   */
  "readBy": { args: { item: string } & { conversation: string }; result: string[] };
  /** Returns the text that `Conversation.saveDraft` saved last. */
  "draft": { args: { conversation: string }; result: string };
  /**
   * Saves an unsent text on this device. The summary contains it, and sending a message does not
   * change it.
   *
   * Fails with the kind `invalidInput` if the text would be too long for a message.
   */
  "saveDraft": { args: { text: string } & { conversation: string }; result: void };
  /**
   * Marks the replies of a thread up to a position as read, on all devices.
   *
   * Fails with the kind `offline` if there is no connection.
   */
  "markThreadRead": { args: { root: number; position: number } & { conversation: string }; result: void };
  /** Marks all threads as read, like `Conversation.markThreadRead`. */
  "markThreadsRead": { args: { conversation: string }; result: void };
  /**
   * Starts or stops following a thread. Replies notify only followers. The root's author follows
   * without this call, and so do accounts that reply or are mentioned in the thread.
   *
   * Fails if the server refuses, and with the kind `offline` if there is no connection.
   */
  "followThread": { args: { root: number; follow?: boolean } & { conversation: string }; result: void };
  /** Asks the server whether this account follows a thread. */
  "followsThread": { args: { root: number } & { conversation: string }; result: boolean };
  /** Returns a page of the members: those after the account `after`, or the first ones. */
  "members": { args: { after?: string } & { conversation: string }; result: T.MemberPage };
  /**
   * Adds members to a group, changes their roles, or removes them with `none`. At most 500 at once.
   * To leave, remove yourself.
   */
  "changeMembers": { args: { changes: readonly T.Member[] } & { conversation: string }; result: void };
  /** Renames the group. Needs the right `edit`. */
  "setTitle": { args: { text: string } & { conversation: string }; result: void };
  /** Sets the topic of the group, at most 512 bytes. Needs the right `edit`. */
  "setTopic": { args: { text: string } & { conversation: string }; result: void };
  /**
   * Sets or removes the data of the group, which is JSON. It is never encrypted, and timelines show
   * no item for the change. The summary has it.
   *
   * Fails with:
   * - the kind `invalidInput` for more than 512 bytes.
   * - the kind `invalidInput` for invalid JSON, and in a direct conversation.
   * - the code `forbidden` unless the account is an admin with the right `edit`.
   */
  "setData": { args: { data?: unknown } & { conversation: string }; result: void };
  /**
   * Sends JSON to the members who are online now. A signal may be lost, and is never stored, queued
   * or encrypted. Returns false if there is no connection.
   *
   * Fails with:
   * - the kind `invalidInput` for more than 1,000 bytes.
   * - the kind `invalidInput` if the type or the JSON is invalid.
   * - the code `unsupported` if the server has signals off.
   * - the code `forbidden` if the account may not post.
   * - the code `tooManyMembers` for more than 100 members.
   */
  "signal": { args: { dataType: string; data: unknown } & { conversation: string }; result: boolean };
  /**
   * Asks the backend to stop a message of `Conversation.streamedMessages`. The backend decides how
   * the message ends. Without a connection, the request waits while the message is in a feed.
   */
  "stopStreamed": { args: { id: string } & { conversation: string }; result: void };
  /**
   * Sets the lowest role that has a right. Without a role, restores the default. Needs an admin.
   */
  "setRight": { args: { right: T.Right; role?: T.Role } & { conversation: string }; result: void };
  /**
   * Makes new messages disappear after this time. Without one, they stay. Needs the right `edit`.
   */
  "setKeep": { args: { seconds?: number } & { conversation: string }; result: void };
  /**
   * Sets what accounts see of the history if they join from now on. Nothing changes for present
   * members, and messages that were written under `joined` are never shared. Needs an admin who may
   * add members.
   */
  "setHistory": { args: { history: T.History } & { conversation: string }; result: void };
  /**
   * Lets every person of the server find and join the group, or ends that. Members stay.
   *
   * Fails with the code `forbidden` unless this account is an admin of the group and the policy has
   * `browse`, and with the kind `invalidInput` for an encrypted group.
   */
  "setOpen": { args: { isOpen: boolean } & { conversation: string }; result: void };
  /** Pins a posted message for all members, up to 50 messages. Needs the right `edit`. */
  "pin": { args: { item: string } & { conversation: string }; result: void };
  /** Removes the pin of a message. Needs the right `edit`. */
  "unpin": { args: { item: string } & { conversation: string }; result: void };
  /**
   * Creates a join link for this group. An earlier link stops working. Needs an admin. Returns its
   * URL.
   */
  "createLink": { args: T.LinkOptions & { conversation: string }; result: string };
  /**
   * Returns the join link, if the group has one and this account has the right `add`.
   * `ConversationSettings.link` has its end and its uses.
   */
  "link": { args: { conversation: string }; result: string | undefined };
  /** Revokes the join link. Members who joined with it stay. Needs an admin. */
  "revokeLink": { args: { conversation: string }; result: void };
  /**
   * Returns the accounts that this account has invited to the group. Admins get all invited
   * accounts. The list does not show who has declined.
   */
  "invitations": { args: { conversation: string }; result: T.Account[] };
  /**
   * Withdraws the invitation of an account.
   *
   * Fails with the kind `notFound` if the account is not among the `Conversation.invitations`.
   */
  "withdrawInvitation": { args: { account: string } & { conversation: string }; result: void };
  /**
   * Makes an account of `ConversationSummary.asking` a member.
   *
   * Fails with the kind `notFound` if the account does not ask, and like
   * `Conversation.changeMembers`.
   */
  "approve": { args: { account: string } & { conversation: string }; result: void };
  /**
   * Declines the request of an account of `ConversationSummary.asking`.
   *
   * Fails like `Conversation.approve`.
   */
  "declineAsking": { args: { account: string } & { conversation: string }; result: void };
  /**
   * Encrypts a direct conversation end to end, from now on and forever. Earlier messages stay
   * readable for the server. A group is encrypted only by `Client.createEncryptedGroup`.
   *
   * Fails with `lacksKeys` if this device or the other account has no keys. Both accounts must have
   * called `Client.enableEncryption`.
   */
  "encrypt": { args: { conversation: string }; result: void };
  /**
   * Agrees to the new readers that the user has seen, and sends the posts that have waited. Nothing
   * changes unless these are all of `Readers.unaccepted`.
   */
  "acceptReaders": { args: { accounts: readonly string[] } & { conversation: string }; result: void };
  /**
   * Opens the store of a device that is logged in, with or without a network. It fails with the
   * kind `loggedOut` if the store has no account.
   */
  "attach": { args: Record<never, never>; result: Attached };
  /** Creates an account, and logs in. */
  "signUp": { args: T.Consent & { server: string; handle: string; password: string; invitation?: string }; result: Attached };
  /**
   * Adds this device to an account. With `keeps`, it never empties the store of another account.
   */
  "logIn": { args: T.Consent & { server: string; handle: string; password: string; keeps?: boolean }; result: Attached };
  /** Logs in with an ID token of the server's OIDC issuer, or with a token from your backend. */
  "logInWithIdToken": { args: T.Consent & { server: string; idToken: string; handle?: string; keeps?: boolean }; result: Attached };
  /**
   * Opens the store of one of your backend's users, and closes that of the previous user. After the
   * kind `loggedOut`, fetch a token and call `logInAsUser`.
   */
  "openAsUser": { args: { server: string; userId: string }; result: Attached };
  /** Like `openAsUser`, and logs in with the token if that is needed. */
  "logInAsUser": { args: T.Consent & { server: string; userId: string; idToken: string }; result: Attached };
  /** Sets a new password with a password reset code, and returns the handle. */
  "resetPassword": { args: { server: string; code: string; newPassword: string }; result: string };
  /** Logs this device out, and empties the store. Returns whether the server knows of it. */
  "logOut": { args: T.Consent; result: boolean };
  /** Deletes the account, and returns the time when the server erases it. */
  "deleteAccount": { args: T.Consent & { password?: string; idToken?: string }; result: number };
  /** Waits until the list of conversations matches the server. There is no time limit. */
  "synced": { args: Record<never, never>; result: void };
  /** Moves the connection to the system's present network, or connects at once. */
  "networkChanged": { args: Record<never, never>; result: void };
  /** Tells the other members that the user is typing, or has stopped. Call it for every key. */
  "setTyping": { args: { conversation: string; isTyping: boolean }; result: void };
  /** Splits a text into spans. Marks count only with `formatted`. */
  "spans": { args: { text: string; formatted?: boolean }; result: T.TextSpan[] };
  /** Fails unless the account can open this conversation. */
  "conversation": { args: { conversation: string }; result: string };
  /** Returns the conversation to which your backend has given a key. */
  "conversationByKey": { args: { key: string }; result: string };
  /** Returns the direct conversation with this handle or user id. Creates it if there is none. */
  "createDirect": { args: { handle: string }; result: string };
  /** Creates a group with these accounts, at most 500. */
  "createGroup": { args: { title: string; members?: readonly string[]; history?: T.History }; result: string };
  /** Creates a group that is encrypted end to end. */
  "createEncryptedGroup": { args: { title: string; members?: readonly string[] }; result: string };
  /** Returns the account's notes. The first call creates them. */
  "notes": { args: Record<never, never>; result: string };
  /**
   * Stores a message on this device, and returns the id of its item. The client sends it as soon as
   * there is a connection, also after a restart.
   */
  "send": { args: T.SendOptions & T.DataOptions & { conversation: string; text: string }; result: string };
  /**
   * Sends a copy of a text, or of the message that has the file `id`. `wasEncrypted` is
   * `isEncrypted` of the original. Without it, the text of any encrypted message needs consent.
   */
  "forward": { args: T.Consent & { conversation: string; text?: string; formatted?: boolean; id?: string; wasEncrypted?: boolean }; result: string };
  /** Replaces the text of an own message. Its data stays, unless the call has `data`. */
  "edit": { args: T.EditOptions & { conversation: string; item: string; text: string }; result: string };
  /** Deletes a message for all members. */
  "delete": { args: { conversation: string; item: string }; result: string };
  /** Reacts to a message. An empty text removes this account's reactions. */
  "react": { args: { conversation: string; item: string; text: string }; result: string };
  /** Sends a refused message again, as the newest one. */
  "retry": { args: { conversation: string; item: string }; result: string };
  /**
   * Waits until the server has stored a post, and returns its position. There is no time limit.
   * With `isMessage`, a refusal is explained as that of a new message. The post must be one of the
   * last 8,192.
   */
  "posted": { args: { item: string; isMessage?: boolean }; result: number };
  /**
   * Shows the account as online, until `release`. The program chooses the number of each handle.
   */
  "foreground": { args: { handle: number }; result: void };
  /** Keeps watching the connection while the program is not in the foreground, until `release`. */
  "listening": { args: { handle: number }; result: void };
  /** Keeps a conversation up to date, until `release`. Its feeds do that too. */
  "hold": { args: { handle: number; conversation: string }; result: void };
  /** Ends a handle. Calls that wait for it fail with the kind `closed`. */
  "release": { args: { handle: number }; result: void };
  /**
   * Waits for the changes of a feed. Until one call for the handle has succeeded, it also needs
   * `shows`, a name of `Feeds`, and the arguments of that feed. Later, they are ignored.
   */
  "next": { args: { handle: number }; result: Changes };
  /** Loads more conversations, or older items of a timeline. Returns whether they are all there. */
  "older": { args: { handle: number; count?: number }; result: boolean };
  /** Loads newer items of a timeline. Returns whether it then has the newest item. */
  "newer": { args: { handle: number; count?: number }; result: boolean };
  /** Like `send`, with 1 to 16 files. When it ends, the app may delete the originals. */
  "sendFiles": { args: T.SendOptions & T.DataOptions & T.Consent & { conversation: string; files: readonly NewFile[]; text?: string }; result: string };
  /** Returns why a file may keep its location when it is sent, which then needs consent. */
  "locationWarning": { args: { file: NewFile }; result: string | undefined };
  /** Returns the JPEG of a file's preview, of an avatar or of a group's picture. */
  "readPicture": { args: { id: string }; result: Uint8Array };
  /** Returns the bytes of a file from `start` up to `end`, at most 16 MiB. */
  "readFile": { args: { id: string; start: number; end: number }; result: Uint8Array };
  /** Saves a file, and returns its path. In a folder, it gets its own name and replaces nothing. */
  "saveFile": { args: { id: string; path: string }; result: string };
  /**
   * Saves a file beside the store, until `release`, a logout or another login. With `isPicture`, it
   * saves the result of `readPicture`.
   */
  "copyFile": { args: { handle: number; id: string; isPicture?: boolean }; result: FileCopy };
  /** Waits until `copyFile` has saved more than `after` bytes, and returns their number. */
  "copied": { args: { handle: number; after?: number }; result: number };
  /** Sets or removes the avatar. */
  "setAvatar": { args: { picture?: NewPicture }; result: void };
  /** Sets or removes the picture of a group. */
  "setPicture": { args: { conversation: string; picture?: NewPicture }; result: void };
}

export interface Feeds {
  /** The conversations: favourites first, then by the newest message. */
  "conversations": { args: { filter?: T.Filter; items?: number; text?: string; ids?: readonly string[]; mentions?: boolean; writable?: boolean; notesTitle?: string }; result: T.ConversationSummary };
  /** The last items of a conversation, or those around a position. The oldest is first. */
  "timeline": { args: { conversation: string; position?: number; items?: number }; result: T.TimelineItem };
  /** The message at a position, then its replies. */
  "thread": { args: { conversation: string; position: number }; result: T.TimelineItem };
  /** A timeline or a thread, around its first unread message. */
  "unread": { args: { conversation: string; thread?: number; items?: number }; result: T.TimelineItem };
  /** The other members: how far they have read, and whether they type. */
  "people": { args: { conversation: string }; result: T.Person };
  /**
   * Each change replaces the list by signals that have arrived since the last one. A change has one
   * signal.
   */
  "signals": { args: { conversation: string }; result: T.Signal };
  /** The messages that your backend is still writing. */
  "streamed": { args: { conversation: string }; result: T.StreamedMessage };
  "totalUnread": { args: Record<never, never>; result: T.TotalUnread };
  /** Single messages, such as quotes or pins. */
  "messages": { args: { watches: readonly T.MessageWatch[] }; result: T.WatchedMessage };
  "summary": { args: { conversation: string }; result: T.ConversationSummary };
  "presence": { args: { accounts: readonly string[] }; result: T.Presence };
  "state": { args: Record<never, never>; result: T.ConnectionState };
  "encryption": { args: Record<never, never>; result: T.EncryptionState };
}

export interface Changes {
  readonly changes: readonly Splice[];
  readonly isNewest: boolean;
  readonly hasOlder: boolean;
  readonly firstUnread?: string;
}

/** Replaces `remove` items from the index `at`. Without `remove`, it replaces all items. */
export interface Splice {
  readonly at: number;
  readonly remove?: number;
  /** A list of the feed's items. */
  readonly insert: unknown;
}

/** The account that is logged in. */
export interface Attached {
  readonly server: string;
  readonly account: string;
  readonly handle: string;
  readonly device: string;
  readonly state: T.ConnectionState;
  readonly userId?: string;
}

/** A file to send. It has either `path` or `bytes`. */
export interface NewFile {
  readonly path?: string;
  readonly bytes?: Uint8Array;
  /** By default, the end of the path. */
  readonly name?: string;
  /**
   * With a kind, the file gets the following details, and is not encoded anew. With `file`, a
   * picture or a video also keeps its location.
   */
  readonly kind?: T.FileKind;
  readonly type?: string;
  readonly width?: number;
  readonly height?: number;
  readonly durationMs?: number;
  /** A JPEG of at most 60,000 bytes. */
  readonly preview?: Uint8Array;
  readonly sketch?: Uint8Array;
  readonly url?: string;
  readonly description?: string;
}

/** An avatar or the picture of a group. It has either `path` or `bytes`. */
export interface NewPicture {
  readonly path?: string;
  readonly bytes?: Uint8Array;
}

export interface FileCopy {
  readonly path: string;
  /** The type by the first bytes. With `application/octet-stream`, do not show the file. */
  readonly type: string;
}
