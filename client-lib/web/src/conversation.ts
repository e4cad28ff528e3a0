import type { Caller } from "./caller.ts";
import { closed } from "./error.ts";
import { Feed, only } from "./feed.ts";
import { callWithFiles, prepare, prepareAvatar } from "./files/sender.ts";
import type { Args } from "./port.ts";
import type {
  Cancelled,
  ConversationSummary,
  LinkOptions,
  Member,
  MemberPage,
  OutgoingFile,
  Person,
  Right,
  Role,
  SendFilesOptions,
  SendOptions,
  TimelineItem,
} from "./types.ts";

/** A message that is stored on this device, and is sent as soon as there is a connection. */
export interface Post {
  /** The `id` of its item in the timeline. */
  readonly item: string;
  /**
   * Waits until the server has stored the message, and returns its position. There is no time
   * limit. It fails with the kind `refused` if the server refuses the message.
   *
   * With the code `rateLimited`, the message stays queued and is sent later. Do not send it again.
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
    caller.hold(this.#handle, "hold", { conversation: id });
  }

  /**
   * Returns the entry in the list of conversations, with the settings, the rights and the draft.
   */
  summary(): Promise<ConversationSummary> {
    return this.#call("summary");
  }

  /** Yields the summary now, and whenever it changes. It ends when the conversation is closed. */
  summaries(): AsyncGenerator<ConversationSummary, void> {
    return only(this.#feed({ shows: "summary" }));
  }

  /** Returns the timeline, oldest item first. It starts with the last `items` items. */
  timeline(items = 50): Feed<TimelineItem> {
    return this.#feed({ shows: "timeline", items });
  }

  /** Returns the timeline around a position. It starts with about `items` items. */
  timelineAt(position: number, items = 50): Feed<TimelineItem> {
    return this.#feed({ shows: "timeline", position, items });
  }

  /** Returns a thread: the message at the position `root`, then its replies. */
  thread(root: number): Feed<TimelineItem> {
    return this.#feed({ shows: "thread", position: root });
  }

  /** Returns the other members: how far they have received and read, and whether they type. */
  people(): Feed<Person> {
    return this.#feed({ shows: "people" });
  }

  /** Returns the last items as they are now, oldest first. Works without a connection. */
  items(last = 50): Promise<TimelineItem[]> {
    return this.#call("items", { last });
  }

  /** Returns the item at a position, for a pin or a quote, if this account can see one there. */
  message(position: number): Promise<TimelineItem | undefined> {
    return this.#call("message", { position });
  }

  /** Returns the first position at or after a time, or the last position if there is none. */
  positionAt(timeMs: number): Promise<number> {
    return this.#call("positionAt", { timeMs });
  }

  /**
   * Sends a message of 1 to 16,384 bytes. When this returns, the message is stored on this device.
   * `@handle` in the text mentions that account, and `@everyone` all members.
   */
  send(text: string, options: SendOptions = {}): Promise<Post> {
    return this.#post("send", { ...options, text });
  }

  /**
   * Sends a message with 1 to 16 files. When this returns, they are encrypted and stored on this
   * device, and the item is in the timeline. It shows the upload, which later messages overtake.
   *
   * A browser scales pictures down, encodes them anew without their location, and makes previews.
   */
  async sendFiles(files: readonly (Blob | OutgoingFile)[], options: SendFilesOptions = {}): Promise<Post> {
    const { caption = "", signal, onProgress, ...rest } = options;
    const args = this.#args({ ...rest, text: caption, tag: newTag() });
    const prepared = [];
    // One at a time, because a decoded picture needs up to 200 MB.
    for (const file of files) {
      signal?.throwIfAborted();
      prepared.push(await prepare(this.#caller, file));
    }
    return this.#queued(await callWithFiles(this.#caller, ["send", args], prepared, { signal, onProgress }), true);
  }

  /**
   * Sends a copy of a message, marked as forwarded. It names no author, and mentions nobody. A
   * message with files must be posted; the server copies them.
   */
  forward(item: Pick<TimelineItem, "text" | "isFormatted"> & Partial<Pick<TimelineItem, "files">>): Promise<Post> {
    return this.#post("forward", { text: item.text, formatted: item.isFormatted, id: item.files?.[0]?.id });
  }

  /** Replaces the text of an own message, or the caption of its files. */
  edit(item: string, text: string): Promise<Post> {
    return this.#post("edit", { item, text });
  }

  /** Deletes a message for all members. Admins can also delete the messages of others. */
  delete(item: string): Promise<Post> {
    return this.#post("delete", { item });
  }

  /** Reacts to a message. An empty text removes this account's reactions. */
  react(item: string, text: string): Promise<Post> {
    return this.#post("react", { item, text });
  }

  /** Sends a refused message again, as the newest one. */
  retry(item: string): Promise<Post> {
    return this.#post("retry", { item });
  }

  /** Cancels a message that is not posted yet, or removes a refused one from the timeline. */
  cancel(item: string): Promise<Cancelled> {
    return this.#call("cancel", { item });
  }

  /** Marks all messages up to this item as read. */
  markRead(item: string): Promise<void> {
    return this.#call("markRead", { item });
  }

  /**
   * Returns the members who have read a message, without its author and this account. Ask again
   * when `people` changes. Groups with more than 100 members have no receipts.
   */
  readBy(item: string): Promise<string[]> {
    return this.#call("readBy", { item });
  }

  /** Tells the other members that the user is typing, or has stopped. Call it for every key. */
  setTyping(isTyping: boolean): void {
    this.#caller.tell("setTyping", { conversation: this.id, isTyping });
  }

  /** Saves an unsent text on this device. The summary contains it. */
  saveDraft(text: string): Promise<void> {
    return this.#call("saveDraft", { text });
  }

  /** Marks the replies of a thread as read, up to a position. */
  markThreadRead(root: number, position: number): Promise<void> {
    return this.#call("markThreadRead", { root, position });
  }

  /** Marks all threads as read. */
  markThreadsRead(): Promise<void> {
    return this.#call("markThreadsRead");
  }

  /** Starts or stops following a thread. Replies notify only followers. */
  followThread(root: number, follow = true): Promise<void> {
    return this.#call("followThread", { root, follow });
  }

  /** Asks the server whether this account follows a thread. */
  followsThread(root: number): Promise<boolean> {
    return this.#call("followsThread", { root });
  }

  /** Returns a page of the members: those after the account `after`, or the first ones. */
  members(after?: string): Promise<MemberPage> {
    return this.#call("members", { after });
  }

  /** Adds members, changes their roles, or removes them, at most 500. To leave, remove yourself. */
  changeMembers(changes: readonly Member[]): Promise<void> {
    return this.#call("changeMembers", { changes });
  }

  /** Renames the group. Needs the right `edit`. */
  setTitle(text: string): Promise<void> {
    return this.#call("setTitle", { text });
  }

  /**
   * Sets the picture of the group, or removes it; see `Client.setAvatar`. Needs the right `edit`.
   */
  async setPicture(picture?: Blob): Promise<void> {
    if (!picture) return this.#call("setPicture");
    const file = { data: await prepareAvatar(this.#caller, picture), kind: "picture", name: "", type: "" } as const;
    return callWithFiles(this.#caller, ["setPicture", this.#args({})], [file]);
  }

  /** Sets the topic, at most 512 bytes. Needs the right `edit`. */
  setTopic(text: string): Promise<void> {
    return this.#call("setTopic", { text });
  }

  /**
   * Sets the lowest role that has a right. Without a role, restores the default. Needs an admin.
   */
  setRight(right: Right, role?: Role): Promise<void> {
    return this.#call("setRight", { right, role });
  }

  /**
   * Makes new messages disappear after this time. Without one, they stay. Needs the right `edit`.
   */
  setKeep(seconds?: number): Promise<void> {
    return this.#call("setKeep", { seconds });
  }

  /** Pins a posted message for all members, up to 50 messages. Needs the right `edit`. */
  pin(item: string): Promise<void> {
    return this.#call("pin", { item });
  }

  /** Removes the pin of a message. Needs the right `edit`. */
  unpin(item: string): Promise<void> {
    return this.#call("unpin", { item });
  }

  /** Creates a join link, and returns its URL. An earlier link stops working. Needs an admin. */
  createLink(options: LinkOptions = {}): Promise<string> {
    return this.#call("createLink", { ...options });
  }

  /** Revokes the join link. Members who joined with it stay. Needs an admin. */
  revokeLink(): Promise<void> {
    return this.#call("revokeLink");
  }

  /** Admits an account that is in `asking` of the summary. */
  approve(account: string): Promise<void> {
    return this.#call("approve", { account });
  }

  /** Declines the request of an account that is in `asking` of the summary. */
  decline(account: string): Promise<void> {
    return this.#call("declineAsking", { account });
  }

  /** Closes the conversation and its feeds. The list of conversations still shows new messages. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const feed of this.#feeds) feed.close();
    this.#caller.release(this.#handle);
  }

  #feed<T>(shows: Args): Feed<T> {
    return new Feed(this.#caller, this.#args(shows), this.#feeds);
  }

  #args(args: Args): Args {
    if (this.#isClosed) throw closed("the conversation");
    return { ...args, conversation: this.id };
  }

  async #call<T = void>(name: string, args: Args = {}): Promise<T> {
    return this.#caller.call<T>(name, this.#args(args));
  }

  async #post(name: string, args: Args): Promise<Post> {
    const item = await this.#call<string>(name, { ...args, tag: newTag() });
    return this.#queued(item, ["send", "forward", "retry"].includes(name));
  }

  #queued(item: string, isMessage: boolean): Post {
    return { item, posted: () => this.#caller.call("posted", { conversation: this.id, item, isMessage }) };
  }
}

/** The tag is chosen here, so that a new engine recognises a post that the last one has stored. */
function newTag(): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(16));
}
