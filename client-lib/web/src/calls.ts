// Generated from client-lib/sdk by `cargo run -p rove-sdk`. Do not edit.

import type * as T from "./types.ts";

export interface Calls {
  "trace": { args: { after?: number }; result: T.TraceEntry[] };
  "join": { args: { link: string }; result: T.Joined };
  "previewLink": { args: { link: string }; result: T.GroupPreview };
  "followedThreads": { args: { limit?: number }; result: T.FollowedThread[] };
  "setNotify": { args: { conversation: string; level: T.NotifyLevel; untilMs?: number }; result: void };
  "setFlag": { args: { conversation: string; flag: T.Flag; isSet: boolean }; result: void };
  "refusedMessages": { args: { conversation: string }; result: number };
  "isLoggedIn": { args: Record<never, never>; result: boolean };
  "prepareLogOut": { args: Record<never, never>; result: T.Loss };
  "unsent": { args: Record<never, never>; result: T.Unsent };
  "sendQueued": { args: { timeoutMs: number }; result: T.Unsent };
  "search": { args: T.SearchOptions & { text: string }; result: T.FoundMessage[] };
  "searchHistory": { args: T.HistorySearchOptions & { text: string }; result: T.SearchResults };
  "searchDiscloses": { args: { conversation?: string }; result: boolean };
  "parseSearch": { args: { line: string }; result: T.TypedSearch };
  "parseSearchDate": { args: { word: string; nowMs: number; localNowMs: number }; result: T.SearchDate | undefined };
  "hasMarks": { args: { text: string }; result: boolean };
  "findAuthor": { args: { name: string; local?: boolean }; result: string | undefined };
  "findAccounts": { args: { handles: readonly string[] }; result: T.Account[] };
  "findUsers": { args: { userIds: readonly string[] }; result: T.Account[] };
  "findPeople": { args: T.PeopleOptions & { text: string }; result: T.FoundPeople };
  "browsePeople": { args: T.BrowseOptions & { text: string }; result: T.PeoplePage };
  "browseGroups": { args: T.BrowseOptions & { text: string }; result: T.GroupsPage };
  "joinOpenGroup": { args: { group: string }; result: T.Joined };
  "team": { args: Record<never, never>; result: T.Team };
  "createSignUpLink": { args: T.SignUpLinkOptions; result: string };
  "revokeSignUpLink": { args: { id: string }; result: void };
  "setAdmin": { args: { account: string; isAdmin: boolean }; result: void };
  "setDefaultGroup": { args: { group: string; isDefault: boolean }; result: void };
  "accountInfo": { args: { account: string }; result: T.Account };
  "profile": { args: { account: string }; result: T.Profile };
  "policy": { args: Record<never, never>; result: T.Policy | undefined };
  "setName": { args: { text: string }; result: void };
  "setStatus": { args: { text: string; untilMs?: number }; result: void };
  "accept": { args: { conversation: string }; result: void };
  "decline": { args: { conversation: string }; result: void };
  "block": { args: { account: string }; result: void };
  "unblock": { args: { account: string }; result: void };
  "blocked": { args: Record<never, never>; result: T.Account[] };
  "undoneBlocks": { args: Record<never, never>; result: T.Account[] };
  "missingEvidence": { args: T.Report; result: number[] };
  "report": { args: T.Report & T.Consent; result: void };
  "privacy": { args: Record<never, never>; result: T.Privacy };
  "setPrivacy": { args: T.Privacy; result: void };
  "devices": { args: Record<never, never>; result: T.Device[] };
  "revokeDevice": { args: { device: string }; result: void };
  "registerPush": { args: T.PushRegistration; result: string };
  "unregisterPush": { args: Record<never, never>; result: void };
  "changePassword": { args: { logOutOthers?: boolean } & { password: string; newPassword: string }; result: void };
  "recoveryCodes": { args: { password: string }; result: string[] };
  "logInMethods": { args: Record<never, never>; result: T.LogInMethods };
  "linkIdentity": { args: { password: string; idToken: string }; result: void };
  "unlinkIdentity": { args: { password: string }; result: void };
  "updateDraft": { args: T.SavedDraft & { conversation: string; base?: T.SavedDraft }; result: T.SavedDraft };
  "exportAccount": { args: { after?: string }; result: T.ExportPage };
  "encryptionStatus": { args: Record<never, never>; result: T.EncryptionStatus };
  "enableEncryption": { args: Record<never, never>; result: void };
  "resetEncryption": { args: Record<never, never>; result: void };
  "resetEncryptionWithPassword": { args: { password: string }; result: void };
  "resetEncryptionWithIdToken": { args: { idToken: string }; result: void };
  "keyWarning": { args: Record<never, never>; result: T.KeyWarning | undefined };
  "dismissKeyWarning": { args: Record<never, never>; result: void };
  "safetyNumber": { args: { account: string }; result: T.SafetyNumber };
  "verifyIdentity": { args: { account: string; digits: string }; result: void };
  "acceptIdentity": { args: { account: string }; result: void };
  "changedIdentities": { args: Record<never, never>; result: string[] };
  "verifiedAccounts": { args: Record<never, never>; result: string[] };
  "createLinkCode": { args: Record<never, never>; result: string };
  "sendHistory": { args: { code: string }; result: T.HistorySummary };
  "cancelLinkCode": { args: { code: string }; result: void };
  "useCode": { args: { code: string }; result: T.HistorySummary };
  "createRecoveryCode": { args: T.Consent; result: string };
  "renewRecovery": { args: Record<never, never>; result: T.HistorySummary };
  "removeRecoveryCode": { args: T.Consent; result: void };
  "recoveryStatus": { args: Record<never, never>; result: T.RecoveryStatus | undefined };
  "historyProgress": { args: Record<never, never>; result: T.HistoryProgress | undefined };
  "uploadOutage": { args: Record<never, never>; result: T.Outage | undefined };
  "summary": { args: { conversation: string }; result: T.ConversationSummary };
  "can": { args: { right: T.Right } & { conversation: string }; result: boolean };
  "items": { args: { last?: number } & { conversation: string }; result: T.TimelineItem[] };
  "lostMessages": { args: { skip?: number; limit?: number } & { conversation: string }; result: T.TimelineItem[] };
  "removeLost": { args: { item?: string } & { conversation: string }; result: void };
  "forwardDiscloses": { args: { source: string } & { conversation: string }; result: boolean };
  "message": { args: { position: number } & { conversation: string }; result: T.TimelineItem | undefined };
  "positionAt": { args: { timeMs: number } & { conversation: string }; result: number };
  "cancel": { args: { item: string } & { conversation: string }; result: T.Cancelled };
  "markRead": { args: { item: string } & { conversation: string }; result: void };
  "markSeen": { args: { first: number; last: number; thread?: number } & { conversation: string }; result: boolean };
  "readBy": { args: { item: string } & { conversation: string }; result: string[] };
  "draft": { args: { conversation: string }; result: string };
  "saveDraft": { args: { text: string } & { conversation: string }; result: void };
  "markThreadRead": { args: { root: number; position: number } & { conversation: string }; result: void };
  "markThreadsRead": { args: { conversation: string }; result: void };
  "followThread": { args: { root: number; follow?: boolean } & { conversation: string }; result: void };
  "followsThread": { args: { root: number } & { conversation: string }; result: boolean };
  "members": { args: { after?: string } & { conversation: string }; result: T.MemberPage };
  "changeMembers": { args: { changes: readonly T.Member[] } & { conversation: string }; result: void };
  "setTitle": { args: { text: string } & { conversation: string }; result: void };
  "setTopic": { args: { text: string } & { conversation: string }; result: void };
  "setData": { args: { data?: unknown } & { conversation: string }; result: void };
  "signal": { args: { dataType: string; data: unknown } & { conversation: string }; result: boolean };
  "stopStreamed": { args: { id: string } & { conversation: string }; result: void };
  "setRight": { args: { right: T.Right; role?: T.Role } & { conversation: string }; result: void };
  "setKeep": { args: { seconds?: number } & { conversation: string }; result: void };
  "setHistory": { args: { history: T.History } & { conversation: string }; result: void };
  "setOpen": { args: { isOpen: boolean } & { conversation: string }; result: void };
  "pin": { args: { item: string } & { conversation: string }; result: void };
  "unpin": { args: { item: string } & { conversation: string }; result: void };
  "createLink": { args: T.LinkOptions & { conversation: string }; result: string };
  "link": { args: { conversation: string }; result: string | undefined };
  "revokeLink": { args: { conversation: string }; result: void };
  "invitations": { args: { conversation: string }; result: T.Account[] };
  "withdrawInvitation": { args: { account: string } & { conversation: string }; result: void };
  "approve": { args: { account: string } & { conversation: string }; result: void };
  "declineAsking": { args: { account: string } & { conversation: string }; result: void };
  "encrypt": { args: { conversation: string }; result: void };
  "acceptReaders": { args: { accounts: readonly string[] } & { conversation: string }; result: void };
  /**
   * Opens the store of a device that is logged in, with or without a network. It fails with the
   * kind `loggedOut` if the store has no account.
   */
  "attach": { args: { device?: string }; result: Attached };
  /** Creates an account, and logs in. */
  "signUp": { args: LogIn & { handle: string; password: string }; result: Attached };
  /**
   * Adds this device to an account. With `keeps`, it never empties the store of another account.
   */
  "logIn": { args: LogIn & { handle: string; password: string }; result: Attached };
  /** Logs in with an ID token of the server's OIDC issuer, or with a token from your backend. */
  "logInWithIdToken": { args: LogIn & { idToken: string; handle?: string }; result: Attached };
  /**
   * Opens the store of one of your backend's users, and closes that of the previous user. After the
   * kind `loggedOut`, fetch a token and call `logInAsUser`.
   */
  "openAsUser": { args: LogIn & { userId: string }; result: Attached };
  /** Like `openAsUser`, and logs in with the token if that is needed. */
  "logInAsUser": { args: LogIn & { userId: string; idToken: string }; result: Attached };
  /** Sets a new password with a password reset code, and returns the handle. */
  "resetPassword": { args: { server: string; code: string; newPassword: string }; result: string };
  /** Logs this device out, and empties the store. Returns whether the server knows of it. */
  "logOut": { args: T.Consent; result: boolean };
  /** Deletes the account, and returns the time when the server erases it. */
  "deleteAccount": { args: T.Consent & { password?: string; idToken?: string }; result: number };
  /** Returns whether only the wasm with encryption can open the store. */
  "shell.hasKeys": { args: Record<never, never>; result: boolean };
  /** Waits until the list of conversations matches the server. There is no time limit. */
  "synced": { args: Record<never, never>; result: void };
  /** Moves the connection to the system's present network, or connects at once. */
  "networkChanged": { args: Record<never, never>; result: void };
  /** Tells the other members that the user is typing, or has stopped. Call it for every key. */
  "setTyping": { args: { conversation: string; isTyping: boolean }; result: void };
  /** Splits a text into spans. Marks count only with `formatted`. */
  "spans": { args: { text: string; formatted: boolean }; result: T.TextSpan[] };
  /** Fails unless the account can open this conversation. */
  "conversation": { args: { conversation: string }; result: string };
  /** Returns the conversation to which your backend has given a key. */
  "conversationByKey": { args: { key: string }; result: string };
  /** Returns the direct conversation with this handle or user id. Creates it if there is none. */
  "createDirect": { args: { handle: string }; result: string };
  /** Creates a group with these accounts, at most 500. */
  "createGroup": { args: { nonce: Uint8Array; title: string; members: readonly string[]; history?: T.History }; result: string };
  /** Creates a group that is encrypted end to end. */
  "createEncryptedGroup": { args: { nonce: Uint8Array; title: string; members: readonly string[] }; result: string };
  /** Returns the account's notes. The first call creates them. */
  "notes": { args: Record<never, never>; result: string };
  /**
   * Stores a message on this device, and returns the id of its item. The client sends it as soon as
   * there is a connection, also after a restart.
   */
  "send": { args: Posting & T.SendOptions & T.DataOptions & { text: string; files?: readonly SealedFile[] }; result: string };
  /**
   * Sends a copy of a text, or of the message that has the file `id`. `wasEncrypted` is
   * `isEncrypted` of the original. Without it, the text of any encrypted message needs consent.
   */
  "forward": { args: Posting & T.Consent & { text: string; formatted: boolean; id?: string; wasEncrypted?: boolean }; result: string };
  /** Replaces the text of an own message. Its data stays, unless the call has `data`. */
  "edit": { args: Posting & T.EditOptions & { item: string; text: string }; result: string };
  /** Deletes a message for all members. */
  "delete": { args: Posting & { item: string }; result: string };
  /** Reacts to a message. An empty text removes this account's reactions. */
  "react": { args: Posting & { item: string; text: string }; result: string };
  /** Sends a refused message again, as the newest one. */
  "retry": { args: Posting & { item: string }; result: string };
  /**
   * Waits until the server has stored a post, and returns its position. There is no time limit.
   * With `isMessage`, a refusal is explained as that of a new message.
   */
  "posted": { args: { conversation: string; item: string; isMessage: boolean }; result: number };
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
  "older": { args: { handle: number; count: number }; result: boolean };
  /** Loads newer items of a timeline. Returns whether it then has the newest item. */
  "newer": { args: { handle: number; count: number }; result: boolean };
  "checkPath": { args: Record<never, never>; result: void };
  "findPost": { args: { conversation: string; tag: Uint8Array }; result: string | undefined };
  /** Fails if a message with these files would break a known limit. */
  "checkFiles": { args: { caption: string; names: readonly string[]; sizes: readonly number[] }; result: void };
  /** Fails if a file with this warning needs a consent that the call lacks. */
  "checkLocation": { args: T.Consent & { warning: string; kind: T.FileKind }; result: void };
  /** Returns nothing if the file must not be shown. */
  "formatOf": { args: { bytes: Uint8Array }; result: Format | undefined };
  "isSmallJpeg": { args: { bytes: Uint8Array }; result: boolean };
  /** Returns the pause before a failed download tries again, or nothing if it gives up. */
  "downloadPause": { args: { code: string; retryAfterMs: number; failures: number; stalledMs: number; isPicture: boolean }; result: number | undefined };
  "setAvatar": { args: { jpeg?: Uint8Array }; result: void };
  "setPicture": { args: { conversation: string; files?: readonly SealedFile[] }; result: void };
  /** The answers of the calls named `shell.…` have keys or tokens, which no tab gets. */
  "shell.locate": { args: { id: string; isPicture: boolean; start?: number; end?: number }; result: Located };
  "shell.target": { args: { path: string; rejected?: string }; result: Target };
  /** `bytes` and `tookMs` are those of the last range. */
  "shell.stride": { args: { bytes: number; tookMs: number; timeOuts: number }; result: Stride };
  /** Returns the place of an answer's body in the file, or nothing if it is not of the file. */
  "shell.bodyStart": { args: { path: string; start: number; status: number; contentRange: string; etag: string }; result: number | undefined };
  /** Fails with the error of an HTTP answer. */
  "shell.refuse": { args: { status: number; body: Uint8Array }; result: void };
}

export interface Feeds {
  /** The conversations: favourites first, then by the newest message. */
  "conversations": { args: { filter: T.Filter; items: number; text?: string; ids?: readonly string[]; mentions?: boolean; writable?: boolean; notesTitle?: string }; result: T.ConversationSummary };
  /** The last items of a conversation, or those around a position. The oldest is first. */
  "timeline": { args: { conversation: string; position?: number; items: number }; result: T.TimelineItem };
  /** The message at a position, then its replies. */
  "thread": { args: { conversation: string; position: number }; result: T.TimelineItem };
  /** A timeline or a thread, around its first unread message. */
  "unread": { args: { conversation: string; thread?: number; position?: number; items: number }; result: T.TimelineItem };
  /** The other members: how far they have read, and whether they type. */
  "people": { args: { conversation: string }; result: T.Person };
  /** Each change replaces the list by signals that have arrived since the last one. */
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

export interface LogIn {
  readonly server: string;
  readonly deviceName?: string;
  readonly invitation?: string;
  readonly displayName?: string;
  readonly checksPins?: boolean;
  /** True if the login must not empty the store. */
  readonly keeps?: boolean;
  readonly accept?: T.Risk;
}

/** What the engine knows when a tab attaches. */
export interface Attached {
  readonly server: string;
  readonly account: string;
  readonly handle: string;
  readonly device: string;
  readonly state: T.ConnectionState;
  readonly userId?: string;
}

/** The tab chooses the tag of a post. `again` marks a repeat after an interruption. */
export interface Posting {
  readonly conversation: string;
  readonly tag: Uint8Array;
  readonly again?: boolean;
}

/** A file that TypeScript has encrypted, and its description for the readers. */
export interface SealedFile {
  readonly sha256: string;
  readonly key: Uint8Array<ArrayBuffer>;
  readonly kind: T.FileKind;
  readonly name: string;
  readonly type: string;
  readonly size: number;
  readonly previewSize?: number;
  readonly width?: number;
  readonly height?: number;
  readonly durationMs?: number;
  readonly sketch?: Uint8Array;
  readonly url?: string;
  readonly description?: string;
}

export interface Format {
  readonly type: string;
  /** Only pictures have a size. A JPEG may be shown rotated. */
  readonly width?: number;
  readonly height?: number;
}

/** A part of a file, and how to get it. */
export interface Located {
  /** Absent while the message is not posted. */
  readonly path?: string;
  /** Absent for an avatar, which is not encrypted. */
  readonly sealed?: SealedPart;
}

export interface Stride {
  /** The limit of a download's next range. Absent on a good link. */
  readonly slowRange?: number;
  readonly silenceMs: number;
}

export interface SealedPart {
  readonly sha256: string;
  readonly key: Uint8Array<ArrayBuffer>;
  readonly plainSize: number;
  /** The index of the first segment. `start` and `end` are the range of the ciphertext. */
  readonly first: number;
  readonly start: number;
  readonly end: number;
  /** The wanted part of the plaintext of these segments. */
  readonly skip: number;
  readonly length: number;
}

/** Where a request for a file goes. Any of the origins can answer it. */
export interface Target {
  readonly origins: readonly string[];
  readonly path: string;
  readonly server: string;
  readonly bearer: string;
}
