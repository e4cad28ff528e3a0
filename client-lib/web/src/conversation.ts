import * as fileCalls from "#files";
import * as platform from "#platform";
import type { Caller } from "./caller.ts";
import type { Posting } from "./calls.ts";
import { closed } from "./error.ts";
import { Feed, type Shows, only } from "./feed.ts";
import type * as T from "./types.ts";

/** A message that is stored on this device, and is sent as soon as there is a connection. */
export interface Post {
  /** The `id` of its item in the timeline. */
  readonly item: string;
  /**
   * Waits until the server has stored the message, and returns its position. There is no time
   * limit. It fails with the kind `refused` if the server refuses the message.
   *
   * With the code `rateLimited`, the message stays queued and is sent later. Do not send it again.
   * With the risk `newReader`, it stays queued until `Conversation.acceptReaders`.
   */
  posted(): Promise<number>;
}

/**
 * A conversation that the app has open. The client keeps it up to date until it is closed.
 *
 * An `item` is the `id` of a `TimelineItem`, and a `position` is its `position`.
 */
export class Conversation {
  readonly id: string;
  readonly #caller: Caller;
  readonly #handle: number;
  readonly #feeds = new Set<Feed<unknown>>();
  #isClosed = false;

  /** @internal */
  constructor(caller: Caller, id: string) {
    this.id = id;
    this.#caller = caller;
    this.#handle = caller.newHandle();
    caller.hold("hold", { handle: this.#handle, conversation: id });
  }

  /** Yields the summary now, and whenever it changes. It ends when the conversation is closed. */
  summaries(): AsyncGenerator<T.ConversationSummary, void> {
    return only(this.#feed<T.ConversationSummary>({ shows: "summary", conversation: this.#openId() }));
  }

  /** Returns the timeline, oldest item first. It starts with the last `items` items. */
  timeline(items = 50): Feed<T.TimelineItem> {
    return this.#feed({ shows: "timeline", conversation: this.#openId(), items });
  }

  /** Returns the timeline around a position. It starts with about `items` items. */
  timelineAt(position: number, items = 50): Feed<T.TimelineItem> {
    return this.#feed({ shows: "timeline", conversation: this.#openId(), position, items });
  }

  /**
   * Returns the timeline, or the thread with the root `thread`, around its first unread message.
   * Without one, the feed has the last items. Report the items on the screen with `markSeen`.
   */
  unreadTimeline(thread?: number, items = 50): Feed<T.TimelineItem> {
    return this.#feed({ shows: "unread", conversation: this.#openId(), thread, items });
  }

  /** Returns a thread: the message at the position `root`, then its replies. */
  thread(root: number): Feed<T.TimelineItem> {
    return this.#feed({ shows: "thread", conversation: this.#openId(), position: root });
  }

  /** Returns the other members: how far they have received and read, and whether they type. */
  people(): Feed<T.Person> {
    return this.#feed({ shows: "people", conversation: this.#openId() });
  }

  /**
   * Returns the messages that your backend is still writing, oldest first. Show them after the
   * timeline. A message leaves this feed when the timeline gets its item.
   */
  streamedMessages(): Feed<T.StreamedMessage> {
    return this.#feed({ shows: "streamed", conversation: this.#openId() });
  }

  /**
   * Yields the signals of the other members, from the start of the loop until the conversation is
   * closed. If more than 200 wait for the loop, the oldest are dropped.
   */
  signals(): AsyncGenerator<T.Signal, void> {
    return only(this.#feed<T.Signal>({ shows: "signals", conversation: this.#openId() }));
  }

  /**
   * Sends a message of 1 to 16,384 bytes. When this returns, the message is stored on this device.
   * `@handle` in the text mentions that account, and `@everyone` all members.
   */
  async send(text: string, options: T.SendOptions = {}): Promise<Post> {
    return this.#queued(await this.#caller.call("send", { ...this.#posting(options), text }), true);
  }

  /**
   * Sends a message with 1 to 16 files. When this returns, they are encrypted and stored on this
   * device, and the item is in the timeline. It shows the upload, which later messages overtake.
   *
   * Pictures and videos lose their location. Where that may fail, `accept` must be `location`;
   * `Client.prepare` tells in advance. A browser also scales photos down, and makes previews. A
   * file above the limit of the server fails at once, with the code `bodyTooLarge`.
   */
  async sendFiles(files: readonly (Blob | T.OutgoingFile)[], options: T.SendFilesOptions = {}): Promise<Post> {
    const { caption = "", signal, onProgress, ...rest } = options;
    const args = { ...this.#posting(rest), text: caption };
    return this.#queued(await fileCalls.send(this.#caller, args, files, { signal, onProgress }), true);
  }

  /**
   * Sends a copy of a message, marked as forwarded. It names no author, and mentions nobody. A
   * message with files must be posted; the server copies them.
   *
   * A copy of an encrypted message in a plain conversation fails unless `accept` is `disclosure`.
   * If `item` lacks `isEncrypted`, the text of any encrypted message on this device counts as such.
   */
  async forward(
    item: Pick<T.TimelineItem, "text" | "isFormatted"> & Partial<Pick<T.TimelineItem, "files" | "isEncrypted">>,
    consent: T.Consent = {},
  ): Promise<Post> {
    return this.#queued(
      await this.#caller.call("forward", {
        text: item.text,
        formatted: item.isFormatted,
        id: item.files?.[0]?.id,
        wasEncrypted: item.isEncrypted,
        accept: consent.accept,
        ...this.#posting(),
      }),
      true,
    );
  }

  /** Replaces the text of an own message or the caption of its files. Its data stays, unless you give `data`. */
  async edit(item: string, text: string, options: T.EditOptions = {}): Promise<Post> {
    return this.#queued(await this.#caller.call("edit", { ...this.#posting(options), item, text }), false);
  }

  /** Deletes a message for all members. Admins can also delete the messages of others. */
  async delete(item: string): Promise<Post> {
    return this.#queued(await this.#caller.call("delete", { item, ...this.#posting() }), false);
  }

  /** Reacts to a message. An empty text removes this account's reactions. */
  async react(item: string, text: string): Promise<Post> {
    return this.#queued(await this.#caller.call("react", { item, text, ...this.#posting() }), false);
  }

  /** Sends a refused message again, as the newest one. */
  async retry(item: string): Promise<Post> {
    return this.#queued(await this.#caller.call("retry", { item, ...this.#posting() }), true);
  }

  /** Tells the other members that the user is typing, or has stopped. Call it for every key. */
  setTyping(isTyping: boolean): void {
    this.#caller.tell("setTyping", { conversation: this.id, isTyping });
  }

  /**
   * Sets the picture of the group, or removes it; see `Client.setAvatar`. Needs the right `edit`.
   */
  async setPicture(picture?: Blob): Promise<void> {
    return fileCalls.setPicture(this.#caller, this.#openId(), picture);
  }

  /** Loads the picture of the group, if it has one. Call it again when `picture` changes. */
  async picture(): Promise<Blob | undefined> {
    const { picture } = await this.summary();
    return picture === undefined ? undefined : fileCalls.readPicture(this.#caller, picture);
  }

  /** Closes the conversation and its feeds. The list of conversations still shows new messages. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const feed of this.#feeds) feed.close();
    this.#caller.release(this.#handle);
  }

  #feed<Item>(shows: Shows<Item>): Feed<Item> {
    return new Feed<Item>(this.#caller, shows, this.#feeds);
  }

  /** Returns the id, or throws if the conversation is closed. */
  #openId(): string {
    if (this.#isClosed) throw closed("the conversation");
    return this.id;
  }

  /** The tab chooses the tag, so that a new engine recognises a post of the last one. */
  #posting(options?: T.SendOptions): Posting & T.SendOptions {
    const data = JSON.stringify(options?.data);
    return { ...options, data, conversation: this.#openId(), tag: platform.newTag() };
  }

  #queued(item: string, isMessage: boolean): Post {
    return { item, posted: () => this.#caller.call("posted", { conversation: this.id, item, isMessage }) };
  }

  // The rest of this class is generated from client-lib/sdk/calls.rove. Do not edit.

  /**
   * Returns the entry in the list of conversations, with the settings, the rights and the draft.
   */
  async summary(): Promise<T.ConversationSummary> {
    return this.#caller.call("summary", { conversation: this.#openId() });
  }

  /** Returns whether this account has a right. Use it to disable buttons: the server decides. */
  async can(right: T.Right): Promise<boolean> {
    return this.#caller.call("can", { right, conversation: this.#openId() });
  }

  /**
   * Returns the `last` items as they are now, oldest first. Own pending posts follow in addition.
   * Works without a connection.
   */
  async items(last = 50): Promise<T.TimelineItem[]> {
    return this.#caller.call("items", { last, conversation: this.#openId() });
  }

  /**
   * Returns the encrypted messages that the server has lost and this device keeps, newest first. A
   * page begins after `skip` of them, and has at most `limit` and 1,000. Ask again when `lost` of
   * the summary changes.
   *
   * They are not in the timeline, and have no position, reactions or thread. Their files have
   * names, but cannot be downloaded. A message goes when it expires, when its author's account is
   * erased, or when its author sends it again within a week.
   */
  async lostMessages(skip = 0, limit = 50): Promise<T.TimelineItem[]> {
    return this.#caller.call("lostMessages", { skip, limit, conversation: this.#openId() });
  }

  /**
   * Deletes a lost message from this device. Without an item, deletes all of the conversation.
   *
   * Fails with the kind `storeFailed` if the store fails.
   */
  async removeLost(item?: string): Promise<void> {
    return this.#caller.call("removeLost", { item, conversation: this.#openId() });
  }

  /**
   * Returns whether the conversation `source` is encrypted, and this one is not. A forwarded
   * message then gives the server its text and its files, which needs consent.
   */
  async forwardDiscloses(source: string): Promise<boolean> {
    return this.#caller.call("forwardDiscloses", { source, conversation: this.#openId() });
  }

  /**
   * Returns the item at a position with its last edit and its reactions, for a pin or a quote.
   * There is none if the event there is not an item, is not visible to this account, or has
   * expired. Messages that the device does not have come from the server, and are not stored.
   *
   * Fails for such a message if the server refuses, and with the kind `offline` if there is no
   * connection.
   */
  async message(position: number): Promise<T.TimelineItem | undefined> {
    return this.#caller.call("message", { position, conversation: this.#openId() });
  }

  /**
   * Returns the position of the first event at or after a time in milliseconds of the Unix epoch,
   * or the last position if there is none. With `Conversation.timelineAt`, this is a jump to a
   * date.
   *
   * Fails with the kind `offline` if there is no connection.
   */
  async positionAt(timeMs: number): Promise<number> {
    return this.#caller.call("positionAt", { timeMs, conversation: this.#openId() });
  }

  /** Cancels a post that is still queued, or removes a refused one from the timeline. */
  async cancel(item: string): Promise<T.Cancelled> {
    return this.#caller.call("cancel", { item, conversation: this.#openId() });
  }

  /**
   * Marks all messages up to this item as read. Messages that are not stored on this device stay
   * unread. Each call also removes `markedUnread`.
   *
   * Fails with the kind `notFound` for an unknown message.
   */
  async markRead(item: string): Promise<void> {
    return this.#caller.call("markRead", { item, conversation: this.#openId() });
  }

  /**
   * Reports the first and the last position that the user sees in an open timeline, or in the
   * thread with the root `thread`. They become read unless an unread message lies before them.
   * Reading stops before a message that is not decrypted. Returns false if one up to `last` is
   * left: then offer `Conversation.unreadTimeline` and `Conversation.markRead`.
   *
   * Fails with the kind `invalidInput` if `first` is after `last`, and in a thread with the kind
   * `offline` if there is no connection.
   */
  async markSeen(first: number, last: number, thread?: number): Promise<boolean> {
    return this.#caller.call("markSeen", { first, last, thread, conversation: this.#openId() });
  }

  /**
   * Returns the ids of the members who have read a message, without its author and this account.
   *
   * Receipts arrive after the conversation was opened: ask again when `Conversation.people`
   * changes. Groups with more than 100 members have none, and members can hide theirs.
   *
   * Fails with the kind `notFound` for an unknown message, and with the kind `invalidInput` if it
   * is not posted.
   */
  async readBy(item: string): Promise<string[]> {
    return this.#caller.call("readBy", { item, conversation: this.#openId() });
  }

  /** Returns the text that `Conversation.saveDraft` saved last. */
  async draft(): Promise<string> {
    return this.#caller.call("draft", { conversation: this.#openId() });
  }

  /**
   * Saves an unsent text on this device. The summary contains it, and sending a message does not
   * change it.
   *
   * Fails with the kind `invalidInput` if the text would be too long for a message.
   */
  async saveDraft(text: string): Promise<void> {
    return this.#caller.call("saveDraft", { text, conversation: this.#openId() });
  }

  /**
   * Marks the replies of a thread up to a position as read, on all devices.
   *
   * Fails with the kind `offline` if there is no connection.
   */
  async markThreadRead(root: number, position: number): Promise<void> {
    return this.#caller.call("markThreadRead", { root, position, conversation: this.#openId() });
  }

  /** Marks all threads as read, like `Conversation.markThreadRead`. */
  async markThreadsRead(): Promise<void> {
    return this.#caller.call("markThreadsRead", { conversation: this.#openId() });
  }

  /**
   * Starts or stops following a thread. Replies notify only followers. The root's author follows
   * without this call, and so do accounts that reply or are mentioned in the thread.
   *
   * Fails if the server refuses, and with the kind `offline` if there is no connection.
   */
  async followThread(root: number, follow = true): Promise<void> {
    return this.#caller.call("followThread", { root, follow, conversation: this.#openId() });
  }

  /** Asks the server whether this account follows a thread. */
  async followsThread(root: number): Promise<boolean> {
    return this.#caller.call("followsThread", { root, conversation: this.#openId() });
  }

  /** Returns a page of the members: those after the account `after`, or the first ones. */
  async members(after?: string): Promise<T.MemberPage> {
    return this.#caller.call("members", { after, conversation: this.#openId() });
  }

  /**
   * Adds members to a group, changes their roles, or removes them with `none`. At most 500 at once.
   * To leave, remove yourself.
   */
  async changeMembers(changes: readonly T.Member[]): Promise<void> {
    return this.#caller.call("changeMembers", { changes, conversation: this.#openId() });
  }

  /** Renames the group. Needs the right `edit`. */
  async setTitle(text: string): Promise<void> {
    return this.#caller.call("setTitle", { text, conversation: this.#openId() });
  }

  /** Sets the topic of the group, at most 512 bytes. Needs the right `edit`. */
  async setTopic(text: string): Promise<void> {
    return this.#caller.call("setTopic", { text, conversation: this.#openId() });
  }

  /**
   * Sets or removes the data of the group, which is JSON. It is never encrypted, and timelines show
   * no item for the change. The summary has it.
   *
   * Fails with:
   * - the kind `invalidInput` for more than 512 bytes.
   * - the kind `invalidInput` for invalid JSON, and in a direct conversation.
   * - the code `forbidden` unless the account is an admin with the right `edit`.
   */
  async setData(data?: unknown): Promise<void> {
    return this.#caller.call("setData", { data: JSON.stringify(data), conversation: this.#openId() });
  }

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
  async signal(dataType: string, data: unknown): Promise<boolean> {
    return this.#caller.call("signal", { dataType, data: JSON.stringify(data), conversation: this.#openId() });
  }

  /**
   * Asks the backend to stop a message of `Conversation.streamedMessages`. The backend decides how
   * the message ends. Without a connection, the request waits while the message is in a feed.
   */
  async stopStreamed(id: string): Promise<void> {
    return this.#caller.call("stopStreamed", { id, conversation: this.#openId() });
  }

  /**
   * Sets the lowest role that has a right. Without a role, restores the default. Needs an admin.
   */
  async setRight(right: T.Right, role?: T.Role): Promise<void> {
    return this.#caller.call("setRight", { right, role, conversation: this.#openId() });
  }

  /**
   * Makes new messages disappear after this time. Without one, they stay. Needs the right `edit`.
   */
  async setKeep(seconds?: number): Promise<void> {
    return this.#caller.call("setKeep", { seconds, conversation: this.#openId() });
  }

  /**
   * Sets what accounts see of the history if they join from now on. Nothing changes for present
   * members, and messages that were written under `joined` are never shared. Needs an admin who may
   * add members.
   */
  async setHistory(history: T.History): Promise<void> {
    return this.#caller.call("setHistory", { history, conversation: this.#openId() });
  }

  /**
   * Lets every person of the server find and join the group, or ends that. Members stay.
   *
   * Fails with the code `forbidden` unless this account is an admin of the group and the policy has
   * `browse`, and with the kind `invalidInput` for an encrypted group.
   */
  async setOpen(isOpen: boolean): Promise<void> {
    return this.#caller.call("setOpen", { isOpen, conversation: this.#openId() });
  }

  /** Pins a posted message for all members, up to 50 messages. Needs the right `edit`. */
  async pin(item: string): Promise<void> {
    return this.#caller.call("pin", { item, conversation: this.#openId() });
  }

  /** Removes the pin of a message. Needs the right `edit`. */
  async unpin(item: string): Promise<void> {
    return this.#caller.call("unpin", { item, conversation: this.#openId() });
  }

  /**
   * Creates a join link for this group. An earlier link stops working. Needs an admin. Returns its
   * URL.
   */
  async createLink(options: T.LinkOptions = {}): Promise<string> {
    return this.#caller.call("createLink", { ...options, conversation: this.#openId() });
  }

  /**
   * Returns the join link, if the group has one and this account has the right `add`.
   * `ConversationSettings.link` has its end and its uses.
   */
  async link(): Promise<string | undefined> {
    return this.#caller.call("link", { conversation: this.#openId() });
  }

  /** Revokes the join link. Members who joined with it stay. Needs an admin. */
  async revokeLink(): Promise<void> {
    return this.#caller.call("revokeLink", { conversation: this.#openId() });
  }

  /**
   * Returns the accounts that this account has invited to the group. Admins get all invited
   * accounts. The list does not show who has declined.
   */
  async invitations(): Promise<T.Account[]> {
    return this.#caller.call("invitations", { conversation: this.#openId() });
  }

  /**
   * Withdraws the invitation of an account.
   *
   * Fails with the kind `notFound` if the account is not among the `Conversation.invitations`.
   */
  async withdrawInvitation(account: string): Promise<void> {
    return this.#caller.call("withdrawInvitation", { account, conversation: this.#openId() });
  }

  /**
   * Makes an account of `ConversationSummary.asking` a member.
   *
   * Fails with the kind `notFound` if the account does not ask, and like
   * `Conversation.changeMembers`.
   */
  async approve(account: string): Promise<void> {
    return this.#caller.call("approve", { account, conversation: this.#openId() });
  }

  /**
   * Declines the request of an account of `ConversationSummary.asking`.
   *
   * Fails like `Conversation.approve`.
   */
  async decline(account: string): Promise<void> {
    return this.#caller.call("declineAsking", { account, conversation: this.#openId() });
  }

  /**
   * Encrypts a direct conversation end to end, from now on and forever. Earlier messages stay
   * readable for the server. A group is encrypted only by `Client.createEncryptedGroup`.
   *
   * Fails with `lacksKeys` if this device or the other account has no keys. Both accounts must have
   * called `Client.enableEncryption`.
   */
  async encrypt(): Promise<void> {
    return this.#caller.call("encrypt", { conversation: this.#openId() });
  }

  /**
   * Agrees to the new readers that the user has seen, and sends the posts that have waited. Nothing
   * changes unless these are all of `Readers.unaccepted`.
   */
  async acceptReaders(accounts: readonly string[]): Promise<void> {
    return this.#caller.call("acceptReaders", { accounts, conversation: this.#openId() });
  }
}
