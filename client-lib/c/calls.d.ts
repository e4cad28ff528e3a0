// Generated from client-lib/sdk by `cargo run -p rove-sdk`. Do not edit.
//
// The calls of the C API: their names, and the JSON of their arguments and results.
// README.md shows how to read this file.

import type * as T from "../web/src/types.ts";

export interface Calls {
  /**
   * Returns the latest events of the connection with numbers above `after`, oldest first. They help
   * in a report to support, or on a page that explains a slow connection.
   */
  "trace": { args: { after?: number }; result: T.TraceEntry[] };
  /**
   * Joins a group with its link, or asks its admins for approval. It fails with the code `notFound`
   * if the link is wrong or revoked, and with the code `forbidden` if it has ended or is used up.
   */
  "join": { args: { link: string }; result: T.Joined };
  /**
   * Returns the title, the picture and the size of a link's group, without joining it. It fails
   * like `join`.
   */
  "previewLink": { args: { link: string }; result: T.GroupPreview };
  /**
   * Asks the server for the threads that this account follows in all its conversations, the one
   * with the newest reply first. It returns at most 500.
   */
  "followedThreads": { args: { limit?: number }; result: T.FollowedThread[] };
  /**
   * Sets which messages of a conversation notify this account, on all its devices. The setting ends
   * at `untilMs`, in milliseconds of the Unix epoch. Works without a connection.
   */
  "setNotify": { args: { conversation: string; level: T.NotifyLevel; untilMs?: number }; result: void };
  /** Sets or removes a flag of a conversation, on all devices. Works without a connection. */
  "setFlag": { args: { conversation: string; flag: T.Flag; isSet: boolean }; result: void };
  /**
   * Returns the number of own messages in a conversation that the server has refused, or has lost
   * in a restore from a backup. They stay in the timeline until `retry` or `cancel`.
   */
  "refusedMessages": { args: { conversation: string }; result: number };
  /**
   * Returns false if the server has rejected this device. Show the login screen then, and nothing
   * of the store. It returns at once, unless the device was rejected in an earlier run. Then it
   * waits up to 5 s for the server, which accepts it again after a suspension.
   */
  "isLoggedIn": { args: Record<never, never>; result: boolean };
  /**
   * Sends the queued posts, saves the encrypted messages if the account has a history code, and
   * returns what `logOut` would still lose. Ask the user unless that is nothing. `historyProgress`
   * has the progress.
   */
  "prepareLogOut": { args: Record<never, never>; result: T.Loss };
  /** Returns how many posts and files wait to be sent, in all conversations. */
  "unsent": { args: Record<never, never>; result: T.Unsent };
  /**
   * Waits until all queued posts and their files are sent, at most for `timeoutMs` milliseconds,
   * and returns what is left. Call it before a program ends or pauses.
   */
  "sendQueued": { args: { timeoutMs: number }; result: T.Unsent };
  /**
   * Returns the messages on this device that contain all given words, newest first. The beginning
   * of a word is enough.
   */
  "search": { args: T.SearchOptions & { text: string }; result: T.FoundMessage[] };
  /**
   * Takes one step of a search in all messages of the account, newest first. The first step returns
   * at once, with the matches on this device as a preview. Repeat the call with `after` set to
   * `next` of the result, until there is none or the list is long enough. If the text is empty, the
   * filters alone decide.  If `searchDiscloses` is true, words need `local` or `accept`.
   */
  "searchHistory": { args: T.HistorySearchOptions & { text: string }; result: T.SearchResults };
  /**
   * Returns whether `searchHistory` gives the server words that may be those of encrypted messages.
   * If so, set `local` until the user asks for the server.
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
   * Returns the id of the account with this handle, or else of the only one with this word in its
   * name. If `local` is set, or there is no connection within 3 s, only the accounts that this
   * device knows are searched. "me" is this account, unless another one has that name.
   */
  "findAuthor": { args: { name: string; local?: boolean }; result: string | undefined };
  /** Finds accounts by their handles. The result omits handles that no account has. */
  "findAccounts": { args: { handles: readonly string[] }; result: T.Account[] };
  /**
   * Finds users of the app's backend by their ids. The result omits ids that no visible user has.
   */
  "findUsers": { args: { userIds: readonly string[] }; result: T.Account[] };
  /**
   * Finds people among the members of this account's conversations, or of one of them. Each word of
   * the text must begin a word of the name or the handle. An empty text matches everybody.
   */
  "findPeople": { args: T.PeopleOptions & { text: string }; result: T.FoundPeople };
  /**
   * Lists the other people of the server. Each word of the text must begin a word of the name or
   * the handle, so an empty text matches everybody. It fails with the code `forbidden` unless the
   * policy has `browse`.
   */
  "browsePeople": { args: T.BrowseOptions & { text: string }; result: T.PeoplePage };
  /**
   * Lists the open groups of the server, or searches their titles. It fails like `browsePeople`.
   */
  "browseGroups": { args: T.BrowseOptions & { text: string }; result: T.GroupsPage };
  /**
   * Joins an open group. An account that was removed from it asks its admins for approval. It fails
   * with the code `notFound` if the group is not open.
   */
  "joinOpenGroup": { args: { group: string }; result: T.Joined };
  /**
   * Returns the admins of the server and its default groups. An admin also gets the signup links.
   */
  "team": { args: Record<never, never>; result: T.Team };
  /**
   * Creates a link with which people sign up, and returns its URL. No later call returns the URL.
   * Pass it as the invitation of a signup. Needs an admin of the server.
   */
  "createSignUpLink": { args: T.SignUpLinkOptions; result: string };
  /** Revokes a signup link. Accounts that have used it stay. Needs an admin of the server. */
  "revokeSignUpLink": { args: { id: string }; result: void };
  /**
   * Makes a person an admin of the server, or ends that, which also revokes the person's signup
   * links. Needs an admin of the server. The last one cannot resign.
   */
  "setAdmin": { args: { account: string; isAdmin: boolean }; result: void };
  /**
   * Lets every account that is created from now on join an open group, or ends that. Needs an admin
   * of the server, who need not be a member.
   */
  "setDefaultGroup": { args: { group: string; isDefault: boolean }; result: void };
  /** Returns the names of an account. Needs no connection for accounts that this device knows. */
  "accountInfo": { args: { account: string }; result: T.Account };
  /** Loads the names and the status of an account from the server. */
  "profile": { args: { account: string }; result: T.Profile };
  /**
   * Returns what the server lets its users do. There is no result if the client has had no
   * connection since its start, and gets none within 3 s.
   */
  "policy": { args: Record<never, never>; result: T.Policy | undefined };
  /** Sets the display name, which every account can see. An empty name removes it. */
  "setName": { args: { text: string }; result: void };
  /**
   * Sets the status, for the accounts that see this one's presence. Its end is in milliseconds of
   * the Unix epoch. An empty text removes it.
   */
  "setStatus": { args: { text: string; untilMs?: number }; result: void };
  /**
   * Accepts a request or an invitation, also one that was declined. A message in a direct
   * conversation accepts it too. To list them, use the filter `requests`.
   */
  "accept": { args: { conversation: string }; result: void };
  /** Declines a request or an invitation. The other account is not told. */
  "decline": { args: { conversation: string }; result: void };
  /**
   * Blocks the account with this id, which is not told. Its direct messages and invitations no
   * longer arrive. Its messages in groups become `blocked`. Offer a `report` first.
   */
  "block": { args: { account: string }; result: void };
  /** Ends a block. Messages in groups show again, but direct messages from that time do not. */
  "unblock": { args: { account: string }; result: void };
  /** Returns the blocked accounts. Works without a connection. */
  "blocked": { args: Record<never, never>; result: T.Account[] };
  /**
   * Returns the accounts that were blocked until the server was restored from a backup. Ask the
   * user about each: `block` and `unblock` both take it off this list.
   */
  "undoneBlocks": { args: Record<never, never>; result: T.Account[] };
  /**
   * Returns the positions in a report whose text is gone: deleted, expired, never decrypted, or
   * replaced by an edit that a block hides. Tell the user about them. Sends nothing.
   */
  "missingEvidence": { args: T.Report; result: number[] };
  /**
   * Reports an account to the operators of the server. The account is neither told nor blocked. In
   * an encrypted conversation, the operators get this device's copy of the named messages. That
   * needs the consent to `disclosure`.
   */
  "report": { args: T.Report & T.Consent; result: void };
  /** Returns what the account shows of itself. */
  "privacy": { args: Record<never, never>; result: T.Privacy };
  /** Sets what the account shows of itself, on all its devices. */
  "setPrivacy": { args: T.Privacy; result: void };
  /** Returns the devices of the account. */
  "devices": { args: Record<never, never>; result: T.Device[] };
  /** Logs another device of the account out. This device repeats that after a restore. */
  "revokeDevice": { args: { device: string }; result: void };
  /** Ends the push notifications of this device. */
  "unregisterPush": { args: Record<never, never>; result: void };
  /**
   * Changes the password of the account, logs out its other devices, and unlinks single sign-on. It
   * fails with the code `forbidden` if the present password is wrong. Earlier password reset codes
   * no longer work afterwards.
   */
  "changePassword": { args: { logOutOthers?: boolean } & { password: string; newPassword: string }; result: void };
  /**
   * Replaces the password reset codes of the account, and returns the new ones. With each of them,
   * `resetPassword` works once. Show them to the user: they are not stored on the device.
   */
  "recoveryCodes": { args: { password: string }; result: string[] };
  /** Asks the server whether the account has a password, and a linked identity. */
  "logInMethods": { args: Record<never, never>; result: T.LogInMethods };
  /**
   * Lets the identity of a new ID token log in to this account, in place of the one that was linked
   * before. It fails with the code `forbidden` if the password is wrong, with the code
   * `invalidArgument` if the token is not valid, and with the code `nameTaken` if the identity
   * belongs to another account.
   */
  "linkIdentity": { args: { password: string; idToken: string }; result: void };
  /** Removes the linked identity, as does a new password that logs out the other devices. */
  "unlinkIdentity": { args: { password: string }; result: void };
  /**
   * Saves the draft of a conversation or a thread on this device, and returns the stored draft. An
   * empty draft removes it. The summary has all drafts, up to 256 KiB.  If several windows show the
   * draft, pass the version that this one has seen last as `base`. The changes of the others then
   * stay.
   */
  "updateDraft": { args: T.SavedDraft & { conversation: string; base?: T.SavedDraft }; result: T.SavedDraft };
  /**
   * Returns a part of everything that the server has about the account: its devices, its
   * conversations and its messages. Begin without `after`, and continue with `next` of the previous
   * page. The device adds the texts of the encrypted messages that it has opened, its unsent posts
   * and its drafts.
   */
  "exportAccount": { args: { after?: string }; result: T.ExportPage };
  /**
   * Returns whether this device takes part in encrypted conversations. A device without keys asks
   * the server whether the account has some.
   */
  "encryptionStatus": { args: Record<never, never>; result: T.EncryptionStatus };
  /**
   * Creates the account's keys for end-to-end encryption, unless this device has them. It is
   * refused if another device has created them: see `useCode`.
   */
  "enableEncryption": { args: Record<never, never>; result: void };
  /**
   * Gives the account new keys. Its other devices must be linked again, and its contacts see that
   * its safety number has changed. If the server demands a proof, the call fails with the code
   * `forbidden` and changes nothing.
   */
  "resetEncryption": { args: Record<never, never>; result: void };
  /** Like `resetEncryption`, with the password as the proof. */
  "resetEncryptionWithPassword": { args: { password: string }; result: void };
  /** Like `resetEncryption`, with a new ID token as the proof. */
  "resetEncryptionWithIdToken": { args: { idToken: string }; result: void };
  /**
   * Returns a change of the account's keys or its history code by another device. Show it to the
   * user. The client looks for one soon after its start, and then every 15 minutes.
   */
  "keyWarning": { args: Record<never, never>; result: T.KeyWarning | undefined };
  /** Ends a warning about the history code. */
  "dismissKeyWarning": { args: Record<never, never>; result: void };
  /** Returns the number that this user compares with the user of another account. */
  "safetyNumber": { args: { account: string }; result: T.SafetyNumber };
  /**
   * Marks an account as verified, if these are the digits of its safety number. Other characters
   * are ignored. If the account gets other keys later, posts to it wait.
   */
  "verifyIdentity": { args: { account: string; digits: string }; result: void };
  /** Ends the verification of an account. Posts that have waited for that are sent. */
  "acceptIdentity": { args: { account: string }; result: void };
  /** Returns the ids of the verified accounts that have other keys now. Posts to them wait. */
  "changedIdentities": { args: Record<never, never>; result: string[] };
  /**
   * Returns the ids of the accounts whose present keys the user has verified. Mark them wherever
   * the user chooses people.
   */
  "verifiedAccounts": { args: Record<never, never>; result: string[] };
  /**
   * Returns a code for `useCode` on a new device. It works once, for 10 minutes, and replaces an
   * earlier one. Call `sendHistory` next.
   */
  "createLinkCode": { args: Record<never, never>; result: string };
  /**
   * Waits up to 10 minutes until a new device uses the code, and sends it the keys and the history
   * of the encrypted conversations.
   */
  "sendHistory": { args: { code: string }; result: T.HistorySummary };
  /** Ends a link code. A `sendHistory` that waits for it fails. */
  "cancelLinkCode": { args: { code: string }; result: void };
  /**
   * Gets the account's keys and its encrypted history, with a link code or a history code. It fails
   * with the code `notFound` if the code is wrong, used or expired. After other failures, retry it
   * with the same code.
   */
  "useCode": { args: { code: string }; result: T.HistorySummary };
  /**
   * Uploads an encrypted archive of the keys and the history, and returns the code that opens it.
   * An earlier code stops working. Show it to the user: the server cannot recover it. If the
   * earlier archive may have messages that this device lacks, the call needs the consent to
   * `historyLoss`.
   */
  "createRecoveryCode": { args: T.Consent; result: string };
  /**
   * Uploads a new archive for the present history code. The client also does that by itself. It is
   * refused if the archive has messages that this device lacks: `useCode` brings them.
   */
  "renewRecovery": { args: Record<never, never>; result: T.HistorySummary };
  /**
   * Deletes the archive of the history code from the server. It needs the same consent as
   * `createRecoveryCode`.
   */
  "removeRecoveryCode": { args: T.Consent; result: void };
  /** Asks the server for the state of the archive. There is none without a history code. */
  "recoveryStatus": { args: Record<never, never>; result: T.RecoveryStatus | undefined };
  /** Returns the progress while this device sends or receives the history. Poll it for a bar. */
  "historyProgress": { args: Record<never, never>; result: T.HistoryProgress | undefined };
  /**
   * Returns why uploads do not reach the server, also while the session works. Poll it while a
   * message shows its upload.
   */
  "uploadOutage": { args: Record<never, never>; result: T.Outage | undefined };
  /**
   * Returns the entry in the list of conversations, with the settings, the rights and the draft.
   */
  "summary": { args: { conversation: string }; result: T.ConversationSummary };
  /** Returns whether this account has a right. Use it to disable buttons: the server decides. */
  "can": { args: { right: T.Right } & { conversation: string }; result: boolean };
  /** Returns the last items as they are now, oldest first. Works without a connection. */
  "items": { args: { last?: number } & { conversation: string }; result: T.TimelineItem[] };
  /**
   * Returns the encrypted messages that the server has lost and this device keeps, newest first. A
   * page has at most 1,000. They have no position, and their files cannot be downloaded. Ask again
   * when `lost` of the summary changes.
   */
  "lostMessages": { args: { skip?: number; limit?: number } & { conversation: string }; result: T.TimelineItem[] };
  /** Deletes a lost message from this device. Without an item, deletes all of the conversation. */
  "removeLost": { args: { item?: string } & { conversation: string }; result: void };
  /**
   * Returns whether the conversation `source` is encrypted, and this one is not. A forwarded
   * message then gives the server its text and its files, which needs consent.
   */
  "forwardDiscloses": { args: { source: string } & { conversation: string }; result: boolean };
  /** Returns the item at a position, for a pin or a quote, if this account can see one there. */
  "message": { args: { position: number } & { conversation: string }; result: T.TimelineItem | undefined };
  /**
   * Returns the first position at or after a time in milliseconds of the Unix epoch, or the last
   * position if there is none. With `timelineAt`, this is a jump to a date.
   */
  "positionAt": { args: { timeMs: number } & { conversation: string }; result: number };
  /** Cancels a message that is not posted yet, or removes a refused one from the timeline. */
  "cancel": { args: { item: string } & { conversation: string }; result: T.Cancelled };
  /** Marks all messages up to this item as read. */
  "markRead": { args: { item: string } & { conversation: string }; result: void };
  /**
   * Reports the first and the last position that the user sees in an open timeline, or in the
   * thread with the root `thread`. They become read unless an unread message lies before them.
   * Reading stops before a message that is not decrypted. Returns false if one up to `last` is
   * left: then offer `unreadTimeline` and `markRead`.
   */
  "markSeen": { args: { first: number; last: number; thread?: number } & { conversation: string }; result: boolean };
  /**
   * Returns the ids of the members who have read a message, without its author and this account.
   * Ask again when `people` changes. Groups with more than 100 members have no read receipts.
   */
  "readBy": { args: { item: string } & { conversation: string }; result: string[] };
  /** Returns the text that `saveDraft` saved last. */
  "draft": { args: { conversation: string }; result: string };
  /** Saves an unsent text on this device. The summary contains it. */
  "saveDraft": { args: { text: string } & { conversation: string }; result: void };
  /** Marks the replies of a thread as read, up to a position. */
  "markThreadRead": { args: { root: number; position: number } & { conversation: string }; result: void };
  /** Marks all threads as read. */
  "markThreadsRead": { args: { conversation: string }; result: void };
  /** Starts or stops following a thread. Replies notify only followers. */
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
   * Sets or removes the data of the group: at most 512 bytes of JSON. Needs an admin with the right
   * `edit`. The summary has it, and timelines show no item for the change.
   */
  "setData": { args: { data?: unknown } & { conversation: string }; result: void };
  /**
   * Sends at most 1,000 bytes of JSON to the members who are online now. A signal may be lost, and
   * is never stored, queued or encrypted. Returns false if there is no connection. It fails with
   * the code `unsupported` if the server has signals off.
   */
  "signal": { args: { dataType: string; data: unknown } & { conversation: string }; result: boolean };
  /**
   * Asks the backend to stop a message of `streamedMessages`. The backend decides how the message
   * ends. Without a connection, the request waits while the message is in the feed.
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
   * members. Needs an admin.
   */
  "setHistory": { args: { history: T.History } & { conversation: string }; result: void };
  /**
   * Lets every person of the server find and join the group, or ends that. Members stay. Needs an
   * admin, and `browse` in the policy. An encrypted group cannot be open.
   */
  "setOpen": { args: { isOpen: boolean } & { conversation: string }; result: void };
  /** Pins a posted message for all members, up to 50 messages. Needs the right `edit`. */
  "pin": { args: { item: string } & { conversation: string }; result: void };
  /** Removes the pin of a message. Needs the right `edit`. */
  "unpin": { args: { item: string } & { conversation: string }; result: void };
  /** Creates a join link, and returns its URL. An earlier link stops working. Needs an admin. */
  "createLink": { args: T.LinkOptions & { conversation: string }; result: string };
  /** Returns the join link, if the group has one and this account has the right `add`. */
  "link": { args: { conversation: string }; result: string | undefined };
  /** Revokes the join link. Members who joined with it stay. Needs an admin. */
  "revokeLink": { args: { conversation: string }; result: void };
  /**
   * Returns the accounts that this account has invited to the group. Admins get all invited
   * accounts. The list does not show who has declined.
   */
  "invitations": { args: { conversation: string }; result: T.Account[] };
  /** Withdraws the invitation of an account. Fails if it is not among the `invitations`. */
  "withdrawInvitation": { args: { account: string } & { conversation: string }; result: void };
  /** Admits an account that is in `asking` of the summary. */
  "approve": { args: { account: string } & { conversation: string }; result: void };
  /** Declines the request of an account that is in `asking` of the summary. */
  "declineAsking": { args: { account: string } & { conversation: string }; result: void };
  /**
   * Encrypts a direct conversation end to end, from now on and forever. It is refused unless both
   * accounts have called `Client.enableEncryption`.
   */
  "encrypt": { args: { conversation: string }; result: void };
  /**
   * Agrees to the new readers that the user has seen, and sends the posts that have waited. Nothing
   * changes unless these are all of `unaccepted` in `Readers`.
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
  /** Like `send`, with 1 to 16 files. When it ends, the app may delete the originals. */
  "sendFiles": { args: T.SendOptions & T.DataOptions & T.Consent & { conversation: string; files: readonly NewFile[]; text?: string }; result: string };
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
   * Waits until the server has stored one of the last 8,192 posts, and returns its position. There
   * is no time limit. With `isMessage`, a refusal is explained as that of a new message.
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
  /** Each change replaces the list by a signal that has arrived. */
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

/** The account that is logged in. */
export interface Attached {
  readonly server: string;
  readonly account: string;
  readonly handle: string;
  readonly device: string;
  readonly state: T.ConnectionState;
  readonly userId?: string;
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
