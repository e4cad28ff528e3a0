// Generated from client-lib/sdk by `cargo run -p rove-sdk`. Do not edit.
//
// The values that an app receives and passes. All are plain data, and can be sent to a
// worker. Ids are opaque strings. A later version may add members to a union, so give
// every `switch` a default.

export type * from "./file-types.ts";

/** An account. */
export interface Account {
  readonly id: string;
  /** The unique name with which the account logs in and others find it. */
  readonly handle: string;
  /**
   * The name to show: the handle or the user id, unless the account has a name. Empty until it is
   * loaded.
   */
  readonly name: string;
  /** True for an erased account. Its name is then "Deleted account". */
  readonly isDeleted: boolean;
  /** The id of the avatar, which changes with it. `Client.avatar` returns the picture. */
  readonly avatar?: string;
  /**
   * The id that the app's backend has for the account, if the backend has created it. The handle of
   * such an account is random: do not show it.
   */
  readonly userId?: string;
  /**
   * The text that mentions the account: `@` and its handle or its user id. Show it beside the name,
   * and let a composer complete to it.
   */
  readonly mention?: string;
}

/** A short text about what an account is doing, such as "on holiday". */
export interface Status {
  readonly text: string;
  /** When the status ends, in milliseconds of the Unix epoch. */
  readonly untilMs?: number;
}

/** An account with its status. */
export interface Profile {
  readonly account: Account;
  /** Absent also if the account hides its presence from this one. */
  readonly status?: Status;
  /** True if the operator has created the account for a program. */
  readonly isBot: boolean;
  /** The id that the app's backend has for the account, if the backend has created it. */
  readonly userId?: string;
}

/** An account that matches a search for people. */
export interface FoundPerson {
  readonly account: Account;
  /** The role in the searched conversation; `none` in a search of all conversations. */
  readonly role: Role;
}

/** A page of the accounts that match a search. */
export interface FoundPeople {
  /** The best match first. */
  readonly people: readonly FoundPerson[];
  /** The number of matches on all pages. */
  readonly total: number;
  /** False if the account has so many conversations that the server has left out some. */
  readonly isComplete: boolean;
}

/** A page of the people of a server. */
export interface PeoplePage {
  /** In the order of their names, or of the words that match. */
  readonly people: readonly Account[];
  /** Selects the next page. Only the last page has none, but any page can be short. */
  readonly cursor?: string;
}

/** A group that every person of the server can find and join. */
export interface OpenGroup {
  readonly id: string;
  readonly title: string;
  readonly topic: string;
  readonly memberCount: number;
  /** If true, the account is a member already. */
  readonly isMember: boolean;
  /** If true, new accounts join the group. */
  readonly isDefault: boolean;
}

/** A page of the open groups of a server. */
export interface GroupsPage {
  /** In the order of their titles. */
  readonly groups: readonly OpenGroup[];
  /** Selects the next page. Only the last page has none, but any page can be short. */
  readonly cursor?: string;
}

/** A signup link without its URL, which the server does not keep. */
export interface SignUpLink {
  readonly id: string;
  /** The id of the admin who has created the link. It ends with that admin's rights. */
  readonly author: string;
  /** In milliseconds of the Unix epoch. */
  readonly createdMs: number;
  /** The end of the link, in milliseconds of the Unix epoch. */
  readonly untilMs?: number;
  readonly maxUses?: number;
  /** The accounts that have signed up with the link. */
  readonly used: number;
}

/** The admins of a server, and what they have set up. */
export interface Team {
  /** True if this account is among the admins. */
  readonly isAdmin: boolean;
  readonly admins: readonly Account[];
  /** The ids of the open groups that new accounts join. */
  readonly defaultGroups: readonly string[];
  /** The signup links that work, oldest first. Only admins get them. */
  readonly links: readonly SignUpLink[];
}

/** Whether an account is online. */
export interface Presence {
  readonly account: string;
  readonly isOnline: boolean;
  /**
   * The time when the account was last online, in milliseconds of the Unix epoch. Absent if it is
   * online or the time is unknown.
   */
  readonly lastSeenMs?: number;
  /** The status that the account has set, until it ends. */
  readonly status?: Status;
}

/** One device of the account. */
export interface Device {
  readonly id: string;
  /** The name of the device. May be empty. */
  readonly name: string;
  /** True for the device of this client. */
  readonly isThis: boolean;
  /** When the device logged in, in milliseconds of the Unix epoch. */
  readonly createdMs?: number;
  /** Whether the device has keys for encrypted conversations, if the server says so. */
  readonly hasKeys?: boolean;
}

/** What the account shows of itself. */
export interface Privacy {
  /**
   * The people who can see the account's presence.
   * - `conversations`: All accounts that share a conversation with it.
   * - `contacts`: Accounts with which it has an accepted direct conversation.
   */
  readonly presence: "conversations" | "contacts" | "nobody";
  /** True if the account shares its read receipts and typing indicators. */
  readonly activity: boolean;
}

/** The posts that wait on this device, in all conversations. */
export interface Unsent {
  /** Messages, edits, deletions and reactions that the server has not answered yet. */
  readonly posts: number;
  /** The files of those posts whose upload is not complete. */
  readonly files: number;
  /** The bytes that are left to upload. */
  readonly bytes: number;
  /** True if everything is sent. */
  readonly isEmpty: boolean;
}

/** What only this store has, unless another device of the account has it too. */
export interface Loss {
  /** The encrypted conversations of which the history code may not restore all messages. */
  readonly conversations: number;
  /** The posts that are queued or refused: messages, edits, deletions and reactions. */
  readonly unsent: number;
  /** How many of those the server has refused. */
  readonly refused: number;
  /** The conversations that have a draft. */
  readonly drafts: number;
  /**
   * The first 10 of the queued posts, refused posts and drafts, in this order. A device that was
   * logged out names none, because its user may be another one.
   */
  readonly items: readonly UnsentItem[];
  /** Why the keys and the encrypted messages are not saved, if they are not. */
  readonly reason?: LossReason;
  /** True if nothing is lost. */
  readonly isEmpty: boolean;
  /** All this as a warning in English. */
  readonly warning: string;
}

/** A post or a draft that only this store has. */
export interface UnsentItem {
  readonly conversation: string;
  /** The title of the group, or the name of the other account. */
  readonly title: string;
  readonly kind: UnsentKind;
  /** The text, or the caption of the files. */
  readonly text: string;
  /** The names of the files. */
  readonly files: readonly string[];
}

/** The kind of an `UnsentItem`. */
export type UnsentKind = "edit" | "deletion" | "reaction" | "draft" | "message";

/**
 * Why the archive of the history code lacks something that the device has.
 * - `noCode`: The account has no history code.
 * - `needsCode`: This device cannot renew the archive until the code is entered here.
 * - `tooLarge`: The oldest messages do not fit into the archive.
 * - `disappearing`: The device has disappearing messages, which no archive gets.
 * - `loggedOut`: The server no longer accepts the device. A login of the same account keeps
 *   everything.
 * - `failed`: The server did not answer, or has refused the archive.
 */
export type LossReason = "noCode" | "needsCode" | "tooLarge" | "disappearing" | "loggedOut" | "failed";

/**
 * A harm that cannot be undone. A call that would cause it fails with the kind `NeedsConsent`. Ask
 * the user, and repeat the call with the risk of the error as its argument `accept`.
 * - `disclosure`: The server would get the text of an encrypted message, or the words of a search
 *   for one.
 * - `location`: A picture or a video may keep its location.
 * - `historyLoss`: The device would delete encrypted messages that no history code restores.
 * - `newReader`: A group whose readers were all verified has a new one. Only `posted` fails with
 *   this risk. The post stays queued until `acceptReaders` names the new readers.
 */
export type Risk = "disclosure" | "location" | "historyLoss" | "newReader";

/** The ways in which the owner of an account logs in. */
export interface LogInMethods {
  /** False for an account that an ID token or a backend has created. */
  readonly hasPassword: boolean;
  /** Whether the owner has linked an identity of the server's OIDC issuer. */
  readonly isLinked: boolean;
}

/** A part of everything that the server has about an account. */
export interface ExportPage {
  /** One JSON object in each line. */
  readonly lines: string;
  /** The argument for the next page. Absent on the last one. */
  readonly next?: string;
}

/**
 * The transport of a session.
 * - `webtransport`: QUIC over UDP. React Native has it without HTTP/3.
 * - `websocket`: A WebSocket over TCP, because UDP does not work. The client returns to QUIC by
 *   itself.
 */
export type Carrier = "webtransport" | "websocket";

/**
 * The kind of an outage.
 * - `nameNotResolved`: The name of the server is not found.
 * - `portClosed`: The host refuses TCP connections to the port.
 * - `noTls`: The port answers with something other than TLS.
 * - `certificate`: The certificate has an unknown issuer, another name or another key, or it has
 *   expired.
 * - `httpStatus`: A redirect or an error page came instead of the server's answer.
 * - `foreignAnswer`: An answer reports success, but is not that of a Rove server.
 * - `proxyUnreachable`: The client's outgoing proxy cannot be reached.
 * - `proxyRefused`: The client's outgoing proxy opens no tunnel. With status 407, it needs another
 *   password.
 * - `serverTooOld`: The server is older than release 0.1.2. The client connects once it is
 *   upgraded.
 * - `noAnswer`: Nothing has answered, or the cause is unknown.
 */
export type OutageCause = "nameNotResolved" | "portClosed" | "noTls" | "certificate" | "httpStatus" | "foreignAnswer" | "proxyUnreachable" | "proxyRefused" | "serverTooOld" | "noAnswer";

/**
 * The reason why the client does not reach its server. The device stays logged in, and its messages
 * wait.
 */
export interface Outage {
  readonly cause: OutageCause;
  /** A description in English that names the certificate, the port or the status. */
  readonly text: string;
  /** The HTTP status that was seen. */
  readonly status?: number;
  /** Whether a captive portal may be the cause. Ask the user to open a web page. */
  readonly mayNeedNetworkLogIn: boolean;
  /** True if a browser has failed to open a WebSocket. A proxy may block WebSockets. */
  readonly isOfWebSocket?: boolean;
}

/** The state of the connection. */
export interface ConnectionState {
  /**
   * The status of the connection.
   * - `connected`: The conversations are up to date, or will be in a moment.
   * - `disconnected`: The client waits before the next attempt. Most apps show nothing during the
   *   first seconds.
   * - `closed`: No state follows. With a reason in `code`, the device was logged out: close the
   *   client, and show the login screen. The store stays for the next login of its account.
   */
  readonly status: "connecting" | "connected" | "disconnected" | "closed";
  /** The reason why there is no connection. */
  readonly code?: ErrorCode;
  /** The time from the start of this state to the next attempt, in milliseconds. */
  readonly retryInMs?: number;
  /** The transport of the session, if the client is connected. */
  readonly carrier?: Carrier;
  /** The time of the next attempt, while disconnected. */
  readonly retryAtMs?: number;
  /** The reason why the attempts to connect fail. It stays during the next attempt. */
  readonly outage?: Outage;
}

/** An event of the connection. */
export interface TraceEntry {
  /**
   * The number of the entry, counted from 1. Old entries are removed, so numbers may be missing.
   */
  readonly number: number;
  /** The time of the event, in milliseconds of the Unix epoch. */
  readonly timeMs: number;
  /** A description in English, for developers. */
  readonly text: string;
}

/**
 * The type of a conversation.
 * - `direct`: A permanent conversation of two accounts.
 * - `group`: A conversation with members who can join and leave.
 * - `unknown`: A type of a later version. It behaves like a group.
 */
export type ConversationKind = "direct" | "group" | "unknown";

/**
 * The permissions of a member.
 * - `none`: Not a member. In a change of members, it removes the account.
 * - `readOnly`: May read.
 * - `member`: May read and write.
 * - `admin`: May also add and remove members.
 * - `owner`: May also appoint admins and owners.
 * - `unknown`: A role of a later version. It may read.
 */
export type Role = "none" | "readOnly" | "member" | "admin" | "owner" | "unknown";

/** A member of a conversation, or a change of its members. */
export interface Member {
  /** The id of the account. */
  readonly account: string;
  readonly role: Role;
}

/** A page of a conversation's members. */
export interface MemberPage {
  /** The number of members of the conversation, not only of this page. */
  readonly count: number;
  readonly members: readonly Member[];
}

/**
 * Selects which messages of a conversation notify the account.
 * - `default`: All messages in small conversations, and mentions in large ones.
 * - `all`: Every message.
 * - `mentions`: Messages that mention the account.
 * - `muted`: No messages.
 * - `unknown`: A setting of a later version. It behaves like the default.
 */
export type NotifyLevel = "default" | "all" | "mentions" | "muted" | "unknown";

/**
 * The relation of the account to a conversation. It is the same on all its devices.
 * - `normal`: The account takes part, or has left.
 * - `request`: A request for a direct conversation, or an invitation to a group, waits for an
 *   answer.
 * - `declined`: The account has declined. It can still accept.
 * - `blocked`: The other account of the direct conversation is blocked.
 * - `asked`: The account has used a join link, and waits for the approval of an admin.
 */
export type Standing = "normal" | "request" | "declined" | "blocked" | "asked";

/**
 * Selects conversations for a list. The first four leave out requests, and declined, blocked and
 * archived conversations.
 * - `unread`: Conversations that have unread messages, or are marked as unread.
 * - `direct`: Conversations of two accounts.
 * - `requests`: Requests and invitations that wait for an answer.
 * - `anyStanding`: Also requests, and declined, blocked and archived conversations.
 * - `favourites`: Also archived favourites.
 */
export type Filter = "all" | "unread" | "direct" | "groups" | "requests" | "declined" | "anyStanding" | "archived" | "favourites";

/**
 * A mark that a user puts on a conversation. Other members do not see it.
 * - `archived`: Hides the conversation from the normal lists, until a newer message notifies.
 * - `favourite`: Puts the conversation at the top of all lists.
 * - `markedUnread`: Shows the conversation as unread, until the next `markRead`.
 */
export type Flag = "archived" | "favourite" | "markedUnread";

/**
 * An action that a group can reserve for some roles.
 * - `post`: Send and edit messages.
 * - `add`: Add members, and see the join link.
 * - `edit`: Change the title, the topic, the pins, and how long messages are kept.
 * - `mentionAll`: Notify all members with `@everyone`, or those who are online with `@here`.
 */
export type Right = "post" | "add" | "edit" | "mentionAll";

/** The join link of a group, with its conditions and its uses. */
export interface Link extends LinkOptions {
  /** The end of the link, in milliseconds of the Unix epoch. */
  readonly untilMs?: number;
  readonly maxUses?: number;
  readonly used: number;
  /** If true, an admin must approve each new member. */
  readonly approval: boolean;
  readonly url: string;
}

/** The result of using a join link. */
export interface Joined {
  /** The id of the group. */
  readonly conversation: string;
  readonly title: string;
  /** If true, the account is not a member yet, and waits for the approval of an admin. */
  readonly asked: boolean;
}

/**
 * What new members of a group see of its history.
 * - `joined`: The events from their join on.
 * - `all`: Also the earlier events that were written under this rule.
 */
export type History = "joined" | "all";

/** What a join link shows of its group. */
export interface GroupPreview {
  /** The id of the group. */
  readonly conversation: string;
  readonly title: string;
  /** 0 if the account already asks to join, and the link no longer works. */
  readonly memberCount: number;
  /** A small JPEG, which is safe to give to the decoder of the system. */
  readonly picture?: Uint8Array;
  /** If true, the account is a member already. */
  readonly isMember: boolean;
  /** If true, an admin must approve the account. */
  readonly approval: boolean;
  readonly history: History;
}

/** The settings that all members of a conversation share. */
export interface ConversationSettings {
  readonly topic: string;
  /** The positions of the pinned messages, oldest pin first. */
  readonly pins: readonly number[];
  /** The time after which new messages disappear. */
  readonly keepSeconds?: number;
  /** The entry of `rights` for the right `post`. The next fields are those for the other rights. */
  readonly mayPost: Role;
  readonly mayAdd: Role;
  readonly mayEdit: Role;
  readonly mayMentionAll: Role;
  /** Only accounts with the right `add` see the link. */
  readonly link?: Link;
  /** The lowest role that has each right in a group. */
  readonly rights: Readonly<Record<Right, Role>>;
  /** What new members see. Only groups have it. */
  readonly history?: History;
  /** True if the app's backend forbids edits, deletions and disappearing messages here. */
  readonly isPreserved: boolean;
  /**
   * True if every person of the server can find and join the group, while the policy has `browse`.
   */
  readonly isOpen: boolean;
}

/** An unread message that mentions this account, or the first unread reply of a followed thread. */
export interface UnreadMention {
  readonly position: number;
  /** The position of the root, if the message is in a thread. */
  readonly thread?: number;
  /** The id of the author's account. */
  readonly author: string;
}

/** An entry in the list of conversations. */
export interface ConversationSummary {
  readonly id: string;
  readonly kind: ConversationKind;
  /** The role of this account in the conversation. */
  readonly role: Role;
  /** The title of a group, or the name of the other account. */
  readonly title: string;
  /** The other account of a direct conversation. A group has none. */
  readonly peer?: Account;
  readonly standing: Standing;
  /** The account that has sent the request or invitation, until this account accepts. */
  readonly askedBy?: Account;
  /** The number of unread messages of other accounts. */
  readonly unread: number;
  /** The length of `unreadMentions`. */
  readonly mentions: number;
  /**
   * The unread messages that mention this account, and one for each unread thread, oldest first.
   */
  readonly unreadMentions: readonly UnreadMention[];
  /** The position up to which this account has read. */
  readonly read: number;
  /** Which messages notify this account. */
  readonly notify: NotifyLevel;
  /** The time when `notify` ends, in milliseconds of the Unix epoch. */
  readonly notifyUntilMs?: number;
  /** The newest message or other item, if it is on this device. */
  readonly last?: TimelineItem;
  /** The number of own messages that the server has not stored yet. */
  readonly queued: number;
  /** The unsent text that `saveDraft` saved last. */
  readonly draft: string;
  readonly settings: ConversationSettings;
  /** The accounts that ask to join, oldest first. Only admins see them. */
  readonly asking: readonly Account[];
  readonly isArchived: boolean;
  readonly isFavourite: boolean;
  readonly isMarkedUnread: boolean;
  /** True for the account's notes, which cannot be left. */
  readonly isNotes: boolean;
  /** The id of the group's picture, which changes with it. `Conversation.picture` returns it. */
  readonly picture?: string;
  /** The rights of this account. Use them to disable buttons: the server decides. */
  readonly can: Readonly<Record<Right, boolean>>;
  /**
   * The id of the picture to show: `picture`, or `avatar` of `peer`. `Client.avatar` returns the
   * picture.
   */
  readonly avatar?: string;
  /** The number of own messages that the server has refused or lost, if there are any. */
  readonly refused?: number;
  /** The number of members when this device last opened the conversation; 0 if it never has. */
  readonly memberCount: number;
  /** True if the conversation is encrypted end to end. It then stays so. */
  readonly isEncrypted: boolean;
  /**
   * The number of encrypted messages that the server has lost and this device keeps, if there are
   * any. `Conversation.lostMessages` returns them.
   */
  readonly lost?: number;
  /** The accounts that read new messages, if the conversation is encrypted. */
  readonly readers?: Readers;
  /** The app's data for a group. It is never encrypted. */
  readonly data?: unknown;
  /** The drafts of the conversation and of its threads, without the empty ones. */
  readonly drafts: readonly SavedDraft[];
  /** The own edits that the server has refused, oldest first. */
  readonly refusedEdits: readonly RefusedEdit[];
  /** The position from which messages are unread, if any are. */
  readonly unreadFrom?: number;
  /** The key that the app's backend has given to the conversation. */
  readonly key?: string;
}

/** The content of a composer. Mentions are part of the text, as `@handle`. */
export interface SavedDraft {
  /** The root of the thread. The draft of the conversation itself has none. */
  readonly thread?: number;
  /** The text of the next new message. It waits here during an edit. */
  readonly text: string;
  /** True if Markdown such as `**bold**` must stay plain text, because the text was pasted. */
  readonly isVerbatim: boolean;
  /** The message that `text` answers. */
  readonly reply?: DraftSubject;
  /** The own message that the user is editing. */
  readonly edit?: DraftSubject;
  /** The new text of `edit`, once the user has changed it. */
  readonly editText?: string;
}

/** The message that a draft answers or edits. */
export interface DraftSubject {
  /** Replies and edits accept this id as long as the draft has it, also after a restart. */
  readonly id: string;
  /** The client sets it when the message is posted. */
  readonly position?: number;
}

/** A message that an app shows outside of a timeline, for `Client.watchMessages`. */
export interface MessageWatch {
  /** The id of the conversation. */
  readonly conversation: string;
  readonly position?: number;
  /** Names an own message that has no position yet. Without both, the message counts as gone. */
  readonly id?: string;
  /** True if the app has the message. The feed then loads it only if it may have changed. */
  readonly hasCopy: boolean;
  /** When the app's copy disappears. */
  readonly expiresMs?: number;
}

/** The newest version of a watched message. */
export interface WatchedMessage {
  /** The index of its `MessageWatch`. */
  readonly index: number;
  /** Absent if the message is gone. A deleted message usually leaves an item without a text. */
  readonly item?: TimelineItem;
}

/** An edit that the server has refused. No timeline shows it. */
export interface RefusedEdit {
  /** The id with which `Conversation.cancel` dismisses the edit. */
  readonly id: string;
  /** The position of the message, unless the server has lost the message. */
  readonly position?: number;
  readonly text: string;
  readonly reason: ErrorCode;
  /** True if the moderation of the app's backend has refused the edit. */
  readonly isModerated: boolean;
  /** The reason that the moderation has given, for the user. */
  readonly refusalReason?: string;
}

/** The unread counts of all conversations of the filter `all`, for a badge. */
export interface TotalUnread {
  /** The sum of `unread` of the summaries. */
  readonly messages: number;
  /** The sum of `mentions` of the summaries. */
  readonly mentions: number;
  /** The conversations that have one of these, or are marked as unread. */
  readonly conversations: number;
  /** The conversations with an unread message or mention that no mute silences. */
  readonly unmuted: number;
  /** The requests and invitations that wait for an answer. The other counts leave them out. */
  readonly requests: number;
}

/** A search as the user has typed it, such as `hotel from:bob in:here since:3d has:file`. */
export interface TypedSearch {
  /** The words without the filters. */
  readonly text: string;
  /** The value of `from:`, for `Client.findAuthor`. */
  readonly author?: string;
  /** True after `in:here`: only the open conversation is searched. */
  readonly here: boolean;
  /** True after `has:file`. */
  readonly files: boolean;
  /** The value of `since:`, for `Client.parseSearchDate`. */
  readonly since?: string;
  /** The value of `before:`. */
  readonly before?: string;
}

/** The moment that the value of `since:` or `before:` names. */
export interface SearchDate {
  /** In milliseconds of the Unix epoch, unless it `isLocal`. 0 for all times before 1970. */
  readonly timeMs: number;
  /** True if `timeMs`, read as UTC, is a date and a time in the user's time zone. */
  readonly isLocal: boolean;
}

/** Data that a member has sent to those who are online, such as a position. */
export interface Signal {
  /** The id of the sender's account. */
  readonly account: string;
  readonly dataType: string;
  readonly data: unknown;
}

/** The actions that the server allows. Use them to hide buttons: the server decides. */
export interface Policy {
  /** Start direct conversations, create groups, add members, and create or use join links. */
  readonly createConversations: boolean;
  /** Find accounts with which the user has never shared a conversation. */
  readonly findAccounts: boolean;
  /** Change the own name, status and avatar. */
  readonly editProfile: boolean;
  /** Leave a group. */
  readonly leave: boolean;
  readonly deleteAccount: boolean;
  readonly blockBots: boolean;
  /** Start end-to-end encryption in a conversation. */
  readonly encryption: boolean;
  /** Send signals. */
  readonly signals: boolean;
  /** Find the users of another backend, and take part in conversations outside of the own one. */
  readonly crossBackends: boolean;
  /** List all people and the open groups, open a group, and join an open one. */
  readonly browse: boolean;
}

/** The readers of an encrypted conversation, according to the keys on this device. */
export interface Readers {
  /** The ids of the other accounts that can read new messages. */
  readonly accounts: readonly string[];
  /**
   * The ids of the new readers of a group whose other readers are all verified. Posts wait until
   * the user accepts or verifies them.
   */
  readonly unaccepted: readonly string[];
  /**
   * The ids of the members that had no device with keys at the last post. They can never read that
   * post.
   */
  readonly withoutDevice: readonly string[];
}

/**
 * The type of an item.
 * - `message`: A message. The text is its newest version, or the caption of its files.
 * - `deleted`: A deleted message.
 * - `blocked`: A message of a blocked account in a group, without its text. Fold it, or leave it
 *   out.
 * - `created`: The conversation was created with `members`. The text is its title.
 * - `membersChanged`: Members joined, left or got another role.
 * - `titleChanged`: The group has a new title, which is the text.
 * - `rolesChanged`: Members got another role or left, and nobody joined.
 * - `settingsChanged`: Settings changed. The text describes it in English, without the author:
 *   "pinned a message".
 * - `missing`: One or more messages that this account cannot see, such as those from before it
 *   joined.
 * - `unknown`: An item with a `notice`, or an item of a later version. Show a line that says so.
 */
export type ItemKind = "message" | "deleted" | "blocked" | "created" | "membersChanged" | "titleChanged" | "rolesChanged" | "settingsChanged" | "missing" | "unknown";

/**
 * How far an own message was sent.
 * - `queued`: The message is stored on this device and waits for a connection.
 * - `sent`: The message was sent, and the server has not answered yet.
 * - `posted`: The server has stored the message. Messages of other accounts always have this state.
 * - `refused`: The server refuses the message. `TimelineItem.refused` is the reason.
 */
export type Delivery = "queued" | "sent" | "posted" | "refused";

/** A reaction of an account to a message. */
export interface Reaction {
  /** The id of the account. */
  readonly account: string;
  readonly text: string;
}

/** A part of a text that looks the same throughout. */
export interface TextSpan {
  /** The text to show, without Markdown. It may contain line breaks, and is never HTML. */
  readonly text: string;
  /**
   * The type of a span.
   * - `code`: Code within a line.
   * - `codeBlock`: Whole lines of code.
   * - `link`: A web address. The text is the whole address.
   * - `mention`: The handle of a mentioned account, or the name of a backend's user, with an `@`.
   * - `everyone`: A mention of all members.
   */
  readonly kind: "text" | "code" | "codeBlock" | "link" | "mention" | "everyone";
  /** The id of the mentioned account. A preview has none. */
  readonly account?: string;
  readonly isBold: boolean;
  readonly isItalic: boolean;
  readonly isStruck: boolean;
  /** True in a quoted line. */
  readonly isQuote: boolean;
}

/** The replies in the thread of a message. */
export interface Replies {
  /** The number of replies, including deleted ones. A feed counts up to 1,000. */
  readonly count: number;
  /** The time of the newest reply, in milliseconds of the Unix epoch. */
  readonly lastMs: number;
  /** True if this account follows the thread and has not read all replies. */
  readonly isUnread: boolean;
}

/**
 * How an app shows a file.
 * - `file`: A file to save. Also any kind of a later version.
 * - `voice`: A voice note.
 * - `link`: The preview of a web page. Its `name` is the title, and it has no content to save.
 */
export type FileKind = "file" | "picture" | "video" | "voice" | "audio" | "link";

/** A file of a message. The values are claims of the sender. Numbers are 0 if they are unknown. */
export interface FileInfo {
  /** Names the file in calls. It stays the same from the moment the message is queued. */
  readonly id: string;
  readonly kind: FileKind;
  /** A name that is safe for a file on any system, or the title of a web page. */
  readonly name: string;
  /**
   * For example `image/jpeg`. Never use it to decide whether a file is safe to open: `FileUrl` and
   * `Blob` have the checked type.
   */
  readonly type: string;
  /** The bytes of the original. */
  readonly size: number;
  readonly width: number;
  readonly height: number;
  readonly durationMs: number;
  /** Whether the file has a small picture, which `preview` returns. */
  readonly hasPreview: boolean;
  /**
   * The ThumbHash of a picture or a video. For a sound, its waveform with one byte for each bar.
   * May be empty.
   */
  readonly sketch: Uint8Array;
  /** The address of a web page, with `https:` or `http:`. */
  readonly url?: string;
  /** The summary of a web page. */
  readonly description?: string;
}

/** One item of a timeline. */
export interface TimelineItem {
  /**
   * The permanent id of the item, from the moment it is queued. Use it as the key of a row on the
   * screen, and to reply, edit, delete, react and mark as read.
   */
  readonly id: string;
  readonly kind: ItemKind;
  /** The text of a message, or the text that the kind describes. Otherwise empty. */
  readonly text: string;
  /**
   * The position in the conversation, to compare with the position up to which a member has read.
   * Own messages have none until they are posted.
   */
  readonly position?: number;
  /**
   * The time when the server accepted the item, in milliseconds of the Unix epoch. For an unsent
   * message, the time when it was queued.
   */
  readonly timeMs: number;
  /** The id of the author's account. */
  readonly author: string;
  /**
   * The author's name, or the handle if the account has no name. Empty until the server has sent
   * it; then the item changes.
   */
  readonly authorName: string;
  /** True if this account is the author, on any device. */
  readonly isMine: boolean;
  /**
   * The `position` of the message to which this one replies. To send a reply, use the `id` of an
   * item instead.
   */
  readonly replyTo?: number;
  readonly isEdited: boolean;
  readonly isForwarded: boolean;
  readonly reactions: readonly Reaction[];
  /** The members that joined, left or got another role. */
  readonly members: readonly Member[];
  readonly delivery: Delivery;
  /** The reason why the server refused the message. */
  readonly refused?: ErrorCode;
  /** The text of a message to show: without Markdown, and with styles, links and mentions. */
  readonly spans: readonly TextSpan[];
  /** True if Markdown in the text is formatted, also after an edit. */
  readonly isFormatted: boolean;
  /** True if another account mentions this one: by handle, by a reply or by `@everyone`. */
  readonly mentionsMe: boolean;
  /** True if a program has written the message. Bots must not answer it. */
  readonly isAutomatic: boolean;
  /** The time when the message disappears, in milliseconds of the Unix epoch. */
  readonly expiresMs?: number;
  /** The position of the root, if the message is a reply in a thread. */
  readonly thread?: number;
  /** The replies, if the message is the root of a thread. */
  readonly replies?: Replies;
  /** The pictures and other files of a message. Its text is their caption, and may be empty. */
  readonly files: readonly FileInfo[];
  /** The progress of an own message, while its files are uploaded. */
  readonly upload?: { readonly sent: number; readonly total: number };
  /**
   * One line for a list or a quote: the text, or English such as "Photo: our boat" and "The members
   * have changed".
   */
  readonly summary: string;
  /** The id of the author's avatar, like `avatar` of an account. */
  readonly authorAvatar?: string;
  /**
   * Present if the item is about encryption. Show it instead of the line for its `kind`, which is
   * `unknown` or `missing`.
   */
  readonly notice?: EncryptionNotice;
  /**
   * True for a message that was encrypted end to end. In an encrypted conversation, mark every
   * other message as "not encrypted": the server could read it, or may have written it.
   */
  readonly isEncrypted: boolean;
  /**
   * True for an encrypted message that was sent while its author had other keys than the verified
   * ones. Mark it: another person may have written it.
   */
  readonly isUnverified: boolean;
  /** The app's name for the sort of `data`. Show the text for a type that the app does not know. */
  readonly dataType?: string;
  /**
   * The app's data, such as a card. Any member can write any data: see `isFromBot`. A result of a
   * search may lack it, and `Conversation.message` then returns it.
   */
  readonly data?: unknown;
  /**
   * True if the author is a bot, such as the app's backend. False for a post in a user's name, and
   * until the device has loaded the author's profile once; then the item changes.
   */
  readonly isFromBot: boolean;
  /** The `userId` of the author's profile, once the device has loaded it. */
  readonly authorUserId?: string;
  /**
   * How far an own message has come, unless it is refused. Only a message in an open timeline gets
   * beyond `stored`.
   */
  readonly tick?: Tick;
  /**
   * Present if the server's log differs from what the sender of an encrypted message has sealed.
   */
  readonly historyNote?: HistoryNote;
  /** True if the moderation of the app's backend has refused the message. */
  readonly isModerated: boolean;
  /** The reason that the moderation has given, for the user. Show it as plain text. */
  readonly refusalReason?: string;
}

/** A message that the app's backend is still writing. */
export interface StreamedMessage {
  /** Identifies the message while it is streamed. Its item in the timeline has another id. */
  readonly id: string;
  /** The id of the author's account. */
  readonly author: string;
  /** Empty until the server has sent it; then the message changes. */
  readonly authorName: string;
  /** The id of the author's avatar, like `avatar` of an account. */
  readonly authorAvatar?: string;
  /** The id that the backend has for the author, if it writes in the name of a user. */
  readonly authorUserId?: string;
  /** The text so far. It may be empty. */
  readonly text: string;
  /** The text to show: without Markdown, and with styles and links. */
  readonly spans: readonly TextSpan[];
  /** The time when the first piece arrived at the server, in milliseconds of the Unix epoch. */
  readonly timeMs: number;
  /** The position of the message that this one answers. */
  readonly replyTo?: number;
  /** The position of the root, if the message goes into a thread. */
  readonly thread?: number;
  /** True if a member has asked the backend to stop. */
  readonly isStopping: boolean;
}

/** A difference between the server's log and the history that the sender of a message sealed. */
export interface HistoryNote {
  /** The number of earlier messages, edits and reactions of the sender that have not arrived. */
  readonly missing: number;
  /** The false time that the server has given to the message, which shows the sender's instead. */
  readonly falseTimeMs?: number;
  /**
   * When the message was written by the sender's clock, if that is far from its time. It may have
   * waited for a connection, or that clock may be wrong. This is no warning.
   */
  readonly writtenMs?: number;
  /** True if the server has changed the history. Mark the message. */
  readonly isWarning: boolean;
  /** The warning in English; empty if there is none. */
  readonly warning: string;
}

/**
 * How far an own message has come. Members who joined after the message do not count.
 * - `sending`: The server has not confirmed the message yet.
 * - `delivered`: All other members have received the message.
 * - `read`: All other members have read the message.
 * - `stored`: The server has stored the message.
 */
export type Tick = "sending" | "delivered" | "read" | "stored";

/** An item of an encrypted conversation that is no readable message. */
export interface EncryptionNotice {
  /**
   * The subject of a notice about encryption.
   * - `notOpened`: A message that this device has not opened: it has no keys, or has not read up to
   *   it yet.
   * - `beforeDevice`: Stands for the messages that were sent while this device had no valid keys.
   * - `unreadable`: A message that is damaged or forged.
   * - `keys`: Names accounts that can read new messages, or that have a new safety number.
   * - `unknown`: A notice with `withoutDevice`, or one of a later version. Show its text.
   */
  readonly kind: "notOpened" | "beforeDevice" | "unreadable" | "keys" | "unknown";
  /** The ids of the accounts that could not read the messages before, and can read new ones. */
  readonly entered: readonly string[];
  /** The ids of the accounts that have a new safety number. */
  readonly changed: readonly string[];
  /** The id of the account whose keys did not work, if that makes a message unreadable. */
  readonly committer?: string;
  /** A description in English, without names. `Client.accountInfo` returns them. */
  readonly text: string;
  /** True if the user must notice it. Do not show it like a routine line. */
  readonly isWarning: boolean;
  /** The ids of the members that have no device that can open new messages. */
  readonly withoutDevice: readonly string[];
  /** True if the user has invited the accounts of `entered`. The earlier readers stay. */
  readonly isInvitation: boolean;
}

/**
 * Whether this device takes part in encrypted conversations.
 * - `unsupported`: The native library was built without encryption. The npm package always has it.
 * - `off`: The account has no keys. `Client.enableEncryption` creates them.
 * - `needsLink`: The account has keys that this device lacks. Call `Client.useCode`, or else
 *   `Client.resetEncryption`.
 * - `registering`: The device has keys, and the server has not confirmed them yet.
 * - `on`: Every message that is sent from now on opens on this device.
 * - `replaced`: A copy of this device's store has taken its place. Call `Client.logInAgain`.
 * - `unknown`: A state of a later version.
 */
export type EncryptionStatus = "unsupported" | "off" | "needsLink" | "registering" | "on" | "replaced" | "unknown";

/**
 * A change that this device did not make. If the user did not make it either, a thief may have a
 * device of the account.
 * - `keysReset`: The account has other keys. The warning lasts until this device has keys again.
 * - `recoveryRemoved`: The history code and its archive are gone.
 * - `recoveryReplaced`: The history code that this device knew no longer works, and the account has
 *   another one.
 * - `unknown`: A warning of a later version.
 */
export type KeyWarning = "keysReset" | "recoveryRemoved" | "recoveryReplaced" | "unknown";

/** What this device knows about its keys, without asking the server. */
export interface EncryptionState {
  /** `off` may stand for `needsLink`. */
  readonly status: EncryptionStatus;
  /** The result of `Client.changedIdentities`. */
  readonly changedIdentities: readonly string[];
  /** The result of `Client.keyWarning`. */
  readonly keyWarning?: KeyWarning;
  /** The result of `Client.verifiedAccounts`. */
  readonly verifiedAccounts: readonly string[];
}

/** The number that two users compare, once for all their devices. */
export interface SafetyNumber {
  /** 12 groups of 5 digits, separated by spaces. Both users see the same. */
  readonly digits: string;
  /** True if the user has confirmed these digits. */
  readonly isVerified: boolean;
  /**
   * True if the user has confirmed other digits. Posts to this account wait until
   * `Client.verifyIdentity` or `Client.acceptIdentity`.
   */
  readonly hasChanged: boolean;
}

/** The encrypted history that a call has sent or received. */
export interface HistorySummary {
  readonly conversations: number;
  readonly messages: number;
  /** False if the oldest messages did not fit into the archive, which has at most 60 MB. */
  readonly isComplete: boolean;
}

/** The state of the archive that a history code opens. */
export interface RecoveryStatus {
  /** The time of the archive, in milliseconds of the Unix epoch. */
  readonly renewedMs: number;
  /** True if this device can renew the archive. */
  readonly isRenewedHere: boolean;
  /**
   * True if the code was made by or for an app of version 0.1.0. A copy of a device's store opens
   * all later archives, so offer a new code.
   */
  readonly shouldBeReplaced: boolean;
}

/** How far a transfer of the history is. Show `done` only as a fraction of `total`. */
export interface HistoryProgress {
  /**
   * The work that a transfer of the history is doing.
   * - `registering`: The server registers the keys of this device.
   * - `waiting`: The other device is not ready yet.
   * - `reading`: The device loads the newest messages from the server.
   * - `unknown`: A step of a later version.
   */
  readonly step: "registering" | "waiting" | "reading" | "sending" | "receiving" | "unknown";
  readonly done: number;
  /** 0 if it is unknown. */
  readonly total: number;
}

/** A thread that this account follows. */
export interface FollowedThread {
  /** The id of the conversation. */
  readonly conversation: string;
  /** The position of the message with which the thread begins. */
  readonly root: number;
  /** That message, unless it has expired or this account may not see it. */
  readonly message?: TimelineItem;
  /** The newest reply, if there is one. */
  readonly lastReply?: TimelineItem;
  /** The time of the newest reply, or else of the root, in milliseconds of the Unix epoch. */
  readonly lastMs: number;
  /** The number of unread replies. The server counts up to 32. */
  readonly unread: number;
}

/**
 * The result of `cancel`.
 * - `done`: The message was never sent, or it was refused.
 * - `requested`: The message is being sent. The timeline will show whether it was cancelled in
 *   time.
 * - `tooLate`: The message is already posted. Delete it instead.
 */
export type Cancelled = "done" | "requested" | "tooLate";

/** Another member of a conversation: how far it has received and read, and whether it is typing. */
export interface Person {
  /** The id of the account. */
  readonly account: string;
  /** The position up to which one of the account's devices has received the messages. */
  readonly delivered: number;
  /** The position up to which the account has read. */
  readonly read: number;
  readonly isTyping: boolean;
}

/** A message that matches a search. */
export interface FoundMessage {
  /** The id of the conversation. */
  readonly conversation: string;
  readonly item: TimelineItem;
  /** The text around the match, in parts. */
  readonly excerpt: readonly { readonly text: string; readonly isMatch: boolean }[];
  /** Pass it to `search` to continue after this message. */
  readonly cursor: string;
  /**
   * True if the server has lost the message. It has no position: see `Conversation.lostMessages`.
   */
  readonly isLost: boolean;
}

/**
 * The result of one step of a search. Show the `messages` of all steps so far, and then the
 * `preview` of the last step. That list is newest first, and has no message twice.
 */
export interface SearchResults {
  /** The next matches. They are final. */
  readonly messages: readonly FoundMessage[];
  /** Matches on this device in the part that the server has not searched yet. */
  readonly preview: readonly FoundMessage[];
  /** How much of the history is searched, from 0 to 100. */
  readonly percent: number;
  /** The value of `after` for the next step. Absent after the last one. */
  readonly next?: string;
  /** Present if the messages are only those on this device. */
  readonly partial?: "offline" | "unknown";
}

/**
 * The reason why a call failed or a connection ended.
 * - `none`: No error. The app has closed the client.
 * - `internal`: The server has an internal error. Try again later.
 * - `malformed`: Some bytes did not follow the protocol.
 * - `notCanonical`: A number was encoded with too many bytes.
 * - `frameTooLarge`: A frame was too long.
 * - `frameUnexpected`: A frame arrived where it is not allowed.
 * - `unknownFrame`: A frame of an unknown type must not be skipped.
 * - `criticalExtension`: An unknown extension must not be skipped.
 * - `unknownStreamType`: A stream had an unknown type.
 * - `limitExceeded`: A limit of the server was exceeded.
 * - `timeout`: There was no answer in time.
 * - `unauthenticated`: The handle, the password or the device is unknown to the server.
 * - `revoked`: The device was logged out, or the account was suspended.
 * - `replaced`: A newer session of this device has replaced this one.
 * - `goingAway`: The server is restarting. The client connects to another node.
 * - `unsupported`: The server does not support the request.
 * - `invalidArgument`: An argument is invalid.
 * - `notFound`: There is no such account, conversation or message, or this account may not see it.
 * - `forbidden`: The account is not a member, or it has no permission.
 * - `nameTaken`: The handle is taken, or too similar to an existing one.
 * - `busy`: The server is overloaded. Try again later.
 * - `unavailable`: The server cannot do it at present. Try again later.
 * - `behind`: The server has not caught up with the other nodes yet.
 * - `gap`: A message arrived out of order.
 * - `postNoReused`: Two messages had the same number.
 * - `bodyTooLarge`: The message is too long.
 * - `tooManyMembers`: The group is full.
 * - `logReplaced`: The server was restored from a backup. The conversation is loaded again.
 * - `cancelled`: The message was cancelled.
 * - `rateLimited`: There were too many requests. Try again later.
 * - `writerTaken`: The store is a copy of another device's store.
 * - `fileMissing`: The server does not have a file of the message.
 * - `outboxFull`: Too many messages are waiting to be sent.
 * - `unknown`: A code that this version does not know.
 */
export type ErrorCode = "none" | "internal" | "malformed" | "notCanonical" | "frameTooLarge" | "frameUnexpected" | "unknownFrame" | "criticalExtension" | "unknownStreamType" | "limitExceeded" | "timeout" | "unauthenticated" | "revoked" | "replaced" | "goingAway" | "unsupported" | "invalidArgument" | "notFound" | "forbidden" | "nameTaken" | "busy" | "unavailable" | "behind" | "gap" | "postNoReused" | "bodyTooLarge" | "tooManyMembers" | "logReplaced" | "cancelled" | "rateLimited" | "writerTaken" | "fileMissing" | "outboxFull" | "unknown";

/** The consent of the user to a call that discloses or destroys something. */
export interface Consent {
  /** The risk that the user has agreed to. */
  readonly accept?: Risk;
}

/** The conditions of a join link. */
export interface LinkOptions {
  /**
   * The end of the link, in milliseconds of the Unix epoch. A new link without it ends in seven
   * days, and with 0 never.
   */
  readonly untilMs?: number;
  readonly maxUses?: number;
  /** If true, an admin must approve each new member. */
  readonly approval?: boolean;
}

/** The conditions of a signup link. */
export interface SignUpLinkOptions {
  /**
   * The end of the link, in milliseconds of the Unix epoch. A new link without it ends in seven
   * days, and with 0 never.
   */
  readonly untilMs?: number;
  readonly maxUses?: number;
}

/** Selects a page of people or groups. */
export interface BrowseOptions {
  /** The `cursor` of the page before, for the same text. */
  readonly cursor?: string;
  /** The greatest size of the page: 20 by default, and at most 50. */
  readonly limit?: number;
}

/** Narrows a search. */
export interface SearchOptions {
  readonly conversation?: string;
  /** For the next page, the `cursor` of the last message. */
  readonly after?: string;
  /** The greatest number of messages, 50 by default. */
  readonly limit?: number;
}

/** Narrows a search for people, and selects its page. */
export interface PeopleOptions {
  /** Only the members of this conversation are searched, and its recent authors come first. */
  readonly conversation?: string;
  /** The number of matches before the page. */
  readonly skip?: number;
  /** The size of the page: 20 by default, and at most 50. */
  readonly limit?: number;
}

/** The filters and the position of a search in the whole history. */
export interface HistorySearchOptions {
  readonly conversation?: string;
  readonly author?: string;
  /** Only messages at or after this time, in milliseconds of the Unix epoch. */
  readonly fromMs?: number;
  /** Only messages before this time. */
  readonly untilMs?: number;
  /** Only messages with files. */
  readonly files?: boolean;
  /** Searches only this device, and does not wait for a connection. */
  readonly local?: boolean;
  /** The greatest number of messages in one step: 50 by default, and at most 100. */
  readonly limit?: number;
  /** `next` of the step before. */
  readonly after?: string;
  /** `disclosure` if the user has agreed that the server gets the words. */
  readonly accept?: Risk;
}

/** A report of an account to the operators of the server. */
export interface Report {
  readonly conversation: string;
  readonly account: string;
  /**
   * Why an account is reported.
   * - `spam`: Unwanted advertising, or the same message to many accounts.
   * - `harassment`: Insults, threats or stalking.
   * - `illegal`: Content that is against the law.
   * - `impersonation`: The account pretends to be another person.
   * - `other`: The comment explains the reason.
   */
  readonly reason: "spam" | "harassment" | "illegal" | "impersonation" | "other";
  /** The operators get copies of the messages at these positions, at most 20. */
  readonly positions?: readonly number[];
  /** At most 1,000 bytes. */
  readonly comment?: string;
}

/** The Web Push subscription of this device, and its settings. */
export interface PushRegistration {
  /** `PushSubscription.endpoint`. */
  readonly endpoint: string;
  /** `PushSubscription.getKey("p256dh")`. */
  readonly key: Uint8Array;
  /** `PushSubscription.getKey("auth")`. */
  readonly auth: Uint8Array;
  /** If true, notifications may contain the sender and the beginning of the text. */
  readonly preview?: boolean;
  /**
   * The hours in which notifications make no sound, in minutes of a UTC day. They may pass
   * midnight.
   */
  readonly quiet?: { readonly from: number; readonly to: number };
}

/** The options of a new message. */
export interface SendOptions extends DataOptions {
  /** The `id` of the item to answer, not its position. */
  readonly replyTo?: string;
  /** In a group, a reply mentions the author that it answers, unless this is true. */
  readonly quietReply?: boolean;
  /** The position of a thread's root. */
  readonly thread?: number;
  /** If true, Markdown in the text, such as bold text and code, is formatted. */
  readonly formatted?: boolean;
  /** Bots set it, so that other bots do not answer. */
  readonly automatic?: boolean;
  /** The message disappears after this time, or earlier by a setting of the conversation. */
  readonly keepSeconds?: number;
}

/** The custom data of a message. Give both fields, or neither. */
export interface DataOptions {
  /** The app's name for this sort of data, at most 64 bytes. */
  readonly dataType?: string;
  /** Any value, at most 4,096 bytes as JSON. */
  readonly data?: unknown;
}

/** The new custom data of an edited message. Without these fields, the message keeps its data. */
export interface EditOptions {
  /** The app's name for this sort of data, at most 64 bytes. */
  readonly dataType?: string;
  /** Any value, at most 4,096 bytes as JSON. `null` without a type removes the data. */
  readonly data?: unknown;
}
