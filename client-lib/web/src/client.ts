import * as files from "#files";
import * as platform from "#platform";
import { Caller } from "./caller.ts";
import type { Attached } from "./calls.ts";
import { Conversation } from "./conversation.ts";
import { RoveError, toFailure } from "./error.ts";
import { Feed } from "./feed.ts";
import { type Options, openPort } from "./open.ts";
import type { ArgsOf } from "./port.ts";
import type * as T from "./types.ts";
import { type FetchToken, enterAsUser } from "./user-store.ts";

/** Narrows `findConversations`. A conversation must meet every condition. */
export interface ConversationOptions {
  /** `all` by default. */
  readonly filter?: T.Filter;
  /** Only these conversations, such as those of some search results. */
  readonly ids?: readonly string[];
  /** Only conversations with unread mentions or threads. */
  readonly mentions?: boolean;
  /** Only conversations in which the account can post without accepting a request. */
  readonly writable?: boolean;
  /** The title that the app shows for the account's notes, so that the text finds them. */
  readonly notesTitle?: string;
  /** The number of matches with which the feed starts: 100 by default. */
  readonly limit?: number;
}

/** The options of a device that signs up or logs in. */
export interface LogInOptions extends Options {
  /** The name of this device in the account's list of devices. */
  readonly deviceName?: string;
  /** An invitation for `signUp`, if the server requires one. */
  readonly invitation?: string;
  /** For `signUp`: the name that others see, from their first look at the account on. */
  readonly displayName?: string;
  /** With `historyLoss`, the store may lose the encrypted and unsent messages of another account. */
  readonly accept?: T.Risk;
}

/**
 * One device of one account, with its store and its connection.
 *
 * The client connects by itself, and reconnects after an interruption. All tabs that open the same
 * store share one connection. Every call fails with a `RoveError`.
 *
 * A `server` is a URL such as `https://chat.example:7683`, or an address such as
 * `rove://chat.example`. A browser ignores the pins of such an address.
 */
export class Client {
  /** The address of the server. */
  readonly server: string;
  /** The id of the account. */
  readonly account: string;
  /** The unique name with which the account logs in and others find it. */
  readonly handle: string;
  /** The id that the app's backend has for the account, if the backend has created it. */
  readonly userId: string | undefined;
  readonly #caller: Caller;
  readonly #foreground: number;
  readonly #listening: number;
  #state: T.ConnectionState;
  /** Resolves when `#state` changes. */
  #changed!: Promise<unknown>;

  private constructor(caller: Caller, attached: Attached) {
    this.server = attached.server;
    this.account = attached.account;
    this.handle = attached.handle;
    this.userId = attached.userId;
    this.#caller = caller;
    this.#state = attached.state;
    this.#foreground = caller.newHandle();
    this.#listening = caller.newHandle();
    this.setForeground(true);
    void this.#followState();
  }

  /**
   * Creates an account and logs in. The handle has 1 to 64 bytes: letters and digits of any script,
   * and ASCII punctuation except `@` and `:`. The password has 8 to 256 bytes.
   */
  static signUp(server: string, handle: string, password: string, options: LogInOptions = {}): Promise<Client> {
    return Client.#enter("signUp", { server, handle, password }, options);
  }

  /**
   * Adds this device to an account. The store must not be logged in. It fails with the kind
   * `refused` and the code `unauthenticated` if the handle or the password is wrong.
   *
   * If the store is that of a device that was logged out, the same account keeps its messages, keys
   * and unsent posts. Another account gets an empty store. If that would delete encrypted or unsent
   * messages, the call fails with `needsConsent` until it has the option `accept`.
   */
  static logIn(server: string, handle: string, password: string, options: LogInOptions = {}): Promise<Client> {
    return Client.#enter("logIn", { server, handle, password }, options);
  }

  /**
   * Returns the client of one of your backend's users. Call it at each start, also twice at once.
   *
   * If the user is logged in on this device, the call needs no token and no network. It waits up to
   * 2 s for the server, so that a device that was logged out can log in again. Otherwise it calls
   * `fetchToken`, and once more if the server refuses the token. An error of `fetchToken` is thrown
   * as it is. The token of another user fails with the kind `invalidInput`.
   *
   * Each user has a store of its own under `store`, so no user sees or deletes the data of another
   * one. If another login has filled `store` for this user, that store is used.
   */
  static logInAsUser(
    server: string,
    userId: string,
    fetchToken: FetchToken,
    options: LogInOptions = {},
  ): Promise<Client> {
    return enterAsUser(userId, fetchToken, options, (store, idToken, keeps) => {
      const name = idToken === undefined ? "openAsUser" : "logInAsUser";
      return Client.#enter(name, { server, userId, idToken, keeps }, { ...options, store }, true);
    });
  }

  /**
   * Logs in with an ID token of the server's OIDC issuer, or with a token from your backend. The
   * first login with OIDC creates the account, and only then `handle` is used. After the code
   * `nameTaken`, ask the user for another handle.
   */
  static logInWithIdToken(
    server: string,
    idToken: string,
    options: LogInOptions & { readonly handle?: string } = {},
  ): Promise<Client> {
    return Client.#enter("logInWithIdToken", { server, idToken, handle: options.handle }, options);
  }

  /**
   * Logs in, and never empties the store. It fails with the code `forbidden` if the store belongs to
   * another account or server. A store that is still logged in becomes a further device of its
   * account, and its clients in all tabs close.
   */
  static logInAgain(
    server: string,
    handle: string,
    proof: { password: string } | { idToken: string },
    options: LogInOptions = {},
  ): Promise<Client> {
    return "password" in proof
      ? Client.#enter("logIn", { server, handle, ...proof, keeps: true }, options)
      : Client.#enter("logInWithIdToken", { server, handle: handle || undefined, ...proof, keeps: true }, options);
  }

  /**
   * Opens the store of a device that is logged in, with or without a network. It fails with the
   * kind `loggedOut` if the store has no account.
   */
  static async open(options: Options = {}): Promise<Client> {
    for (;;) {
      try {
        return await Client.#enter("attach", {}, options);
      } catch (error) {
        if ((error as RoveError).kind !== "interrupted") throw error;
      }
    }
  }

  /**
   * Sets a new password with a password reset code, or a code from the operator. All devices of the
   * account are logged out. Returns the handle, for `logIn`.
   */
  static async resetPassword(
    server: string,
    code: string,
    newPassword: string,
    options: Options = {},
  ): Promise<string> {
    const caller = new Caller(await openPort(options).catch(fail), "");
    return caller.once("resetPassword", { server, code, newPassword }).finally(() => caller.close());
  }

  static async #enter<N extends "attach" | "signUp" | "logIn" | "logInWithIdToken" | "openAsUser" | "logInAsUser">(
    name: N,
    args: ArgsOf<N>,
    options: LogInOptions,
    isShared = false,
  ): Promise<Client> {
    const port = await openPort(options, isShared).catch(fail);
    try {
      const { deviceName, invitation, displayName, accept } = options;
      const checksPins = platform.checksPins;
      const logIn = { deviceName, invitation, displayName, accept, checksPins };
      const attached = (await port.call(name, { ...args, ...logIn })) as Attached;
      return new Client(new Caller(port, attached.device), attached);
    } catch (thrown) {
      await port.close();
      return fail(thrown);
    }
  }

  /** The current state of the connection. */
  get state(): T.ConnectionState {
    return this.#state;
  }

  /** Yields the state of the connection now, and whenever it changes. The last one is `closed`. */
  async *states(): AsyncGenerator<T.ConnectionState, void> {
    for (;;) {
      const state = this.#state;
      yield state;
      if (state.status === "closed") return;
      while (state === this.#state) await this.#changed;
    }
  }

  /** Waits until the client is connected. There is no time limit. */
  async connected(): Promise<void> {
    for await (const { status } of this.states()) if (status === "connected") return;
    // This call fails with the reason.
    await this.synced();
  }

  /** Waits until the list of conversations matches the server. There is no time limit. */
  synced(): Promise<void> {
    return this.#caller.call("synced", {});
  }

  /**
   * Sets whether this tab is on screen, which it is at first. The account appears online while any
   * tab is on screen.
   */
  setForeground(isForeground: boolean): void {
    if (isForeground) this.#caller.hold("foreground", { handle: this.#foreground });
    else this.#caller.release(this.#foreground);
  }

  /**
   * Sets whether this tab needs its messages at once while it is hidden, for example to notify. The
   * client then watches its connection as on screen. Presence and pushes do not change.
   */
  setListening(isListening: boolean): void {
    if (isListening) this.#caller.hold("listening", { handle: this.#listening });
    else this.#caller.release(this.#listening);
  }

  /**
   * Checks the connection, or connects at once. Call it if you know of a change of the network. The
   * client also uses what the browser or Node reports.
   */
  networkChanged(): void {
    this.#caller.tell("networkChanged", {});
  }

  /**
   * Returns the conversations: favourites first, then by the newest message. It starts with 100.
   */
  conversations(filter: T.Filter = "all"): Feed<T.ConversationSummary> {
    return this.findConversations("", { filter });
  }

  /**
   * Returns the matches among all conversations. Each word of the text must occur in the title, or
   * in the other account's name or handle. It works offline, and the server does not get the text.
   */
  findConversations(text: string, options: ConversationOptions = {}): Feed<T.ConversationSummary> {
    const { filter = "all", limit = 100 } = options;
    return new Feed(this.#caller, { ...options, shows: "conversations", text, filter, items: limit });
  }

  /** Returns a feed with one item: what is unread in all conversations, however many there are. */
  totalUnread(): Feed<T.TotalUnread> {
    return new Feed(this.#caller, { shows: "totalUnread" });
  }

  /**
   * Returns a feed of single messages, such as quotes, pins or search results. It follows their
   * edits, deletions and expiry, also in closed conversations, but not their reactions or
   * replies.
   *
   * The list begins empty, and gets an entry for each message that was loaded or is gone, in the
   * order of `watches`. A load that needs the server waits for a connection.
   */
  watchMessages(watches: readonly T.MessageWatch[]): Feed<T.WatchedMessage> {
    return new Feed(this.#caller, { shows: "messages", watches });
  }

  /** Opens a conversation. If it is on this device, no connection is needed. */
  conversation(id: string): Promise<Conversation> {
    return this.#open(this.#caller.call("conversation", { conversation: id }));
  }

  /**
   * Opens the conversation to which your backend has given a key. If it is on this device, no
   * connection is needed. It fails with the kind `notFound` if the account was never a member.
   */
  conversationByKey(key: string): Promise<Conversation> {
    return this.#open(this.#caller.call("conversationByKey", { key }));
  }

  /** Opens the direct conversation with this handle or user id. Creates it if there is none. */
  createDirect(handle: string): Promise<Conversation> {
    return this.#open(this.#caller.call("createDirect", { handle }));
  }

  /** Creates a group with these accounts, at most 500. This account becomes its owner. */
  createGroup(title: string, members: readonly string[] = []): Promise<Conversation> {
    return this.createGroupWith(title, members, "joined");
  }

  /** Like `createGroup`, and sets what later members see of the history. */
  createGroupWith(title: string, members: readonly string[], history: T.History): Promise<Conversation> {
    return this.#open(this.#caller.call("createGroup", { title, members, history, nonce: platform.newTag() }));
  }

  /**
   * Creates a group that is encrypted end to end. It fails with `lacksKeys` unless this
   * device and all accounts have keys.
   */
  createEncryptedGroup(title: string, members: readonly string[] = []): Promise<Conversation> {
    return this.#open(this.#caller.call("createEncryptedGroup", { title, members, nonce: platform.newTag() }));
  }

  /** Returns a feed with one item, which follows this device's keys. It needs no connection. */
  encryption(): Feed<T.EncryptionState> {
    return new Feed(this.#caller, { shows: "encryption" });
  }

  /** Opens the account's notes: a group without other members. The first call creates it. */
  notes(): Promise<Conversation> {
    return this.#open(this.#caller.call("notes", {}));
  }

  /**
   * Scales a picture and makes a preview, as `Conversation.sendFiles` does. An app can show the
   * preview while the user writes a caption, and then send the result without a delay.
   * If the result has a `locationWarning`, sending it needs consent.
   */
  prepare(file: Blob | T.OutgoingFile): Promise<T.OutgoingFile> {
    return files.prepare(this.#caller, file);
  }

  /**
   * Loads the preview of a file: a JPEG that is safe to show. The last 1,000 previews and avatars
   * need no connection. Like the next calls, it works as soon as an own message is queued, and
   * fails with the kind `notFound` when the message is deleted.
   */
  preview(file: T.FileInfo): Promise<Blob> {
    return files.readPicture(this.#caller, file.id);
  }

  /** Like `preview`, as a URL for `<img>` or `<Image>`. */
  previewUrl(file: T.FileInfo): Promise<T.FileUrl> {
    return files.pictureUrl(this.#caller, file.id);
  }

  /**
   * Loads a file. It goes on after an interruption of up to a minute. The type of the result comes
   * from the first bytes, as in `FileUrl`.
   */
  download(file: T.FileInfo, progress: T.Progress = {}): Promise<Blob> {
    return files.download(this.#caller, file, progress);
  }

  /** Reads a file, or its bytes from `start` up to `end`, without keeping it in memory. */
  stream(file: T.FileInfo, range: { start?: number; end?: number } = {}): ReadableStream<Uint8Array> {
    return files.stream(this.#caller, file, range.start, range.end);
  }

  /**
   * Returns a URL of a file. If the page's service worker calls `serveFile`, the browser loads only
   * the parts that it needs. Otherwise the file is downloaded first.
   */
  fileUrl(file: T.FileInfo, progress: T.Progress = {}): Promise<T.FileUrl> {
    return files.fileUrl(this.#caller, file, progress);
  }

  /**
   * Gives a file to the downloads of the browser. With `serveFile`, this returns at once, and the
   * page must stay open until the browser has the file. In Node, use `stream`, and in React Native
   * `fileUrl`.
   */
  save(file: T.FileInfo, progress: T.Progress = {}): Promise<void> {
    return files.save(this.#caller, file, progress);
  }

  /** Splits a text into spans, for the preview of a composer. Marks count only with `formatted`. */
  spans(text: string, formatted = true): Promise<T.TextSpan[]> {
    return this.#caller.call("spans", { text, formatted });
  }

  /**
   * Sets the avatar, which every account can see, or removes it. A browser takes the middle square
   * of any picture. Node needs a JPEG of at most 128 KiB and 1 million pixels.
   */
  setAvatar(picture?: Blob): Promise<void> {
    return files.setAvatar(this.#caller, picture);
  }

  /** Loads the `avatar` of an account or a conversation: a JPEG that is safe to show. */
  avatar(id: string): Promise<Blob> {
    return files.readPicture(this.#caller, id);
  }

  /** Like `avatar`, as a URL for `<img>` or `<Image>`. */
  avatarUrl(id: string): Promise<T.FileUrl> {
    return files.pictureUrl(this.#caller, id);
  }

  /**
   * Returns the presence of these accounts, as far as it is known. All feeds of all tabs together
   * watch at most 256 accounts; those of newer feeds come first.
   */
  presence(accounts: readonly string[]): Feed<T.Presence> {
    return new Feed(this.#caller, { shows: "presence", accounts });
  }

  /**
   * Deletes the account: logs out all its devices, empties the store and closes the client. A wrong
   * proof fails with the code `forbidden`.
   *
   * Returns the time when the server erases the account. An earlier login cancels the deletion,
   * so it needs consent like `logOut`.
   */
  async deleteAccount(proof: { password: string } | { idToken: string }, consent: T.Consent = {}): Promise<number> {
    const eraseAtMs = await this.#caller.once("deleteAccount", { ...proof, accept: consent.accept });
    await this.close();
    return eraseAtMs;
  }

  /**
   * Logs this device out in all tabs, empties the store and closes the client. Returns whether the
   * server has logged the device out. Without a connection, it returns false after at most 5 s.
   *
   * It first sends queued posts, and saves the encrypted messages for a history code. For that it
   * waits 5 s longer for a connection. If encrypted messages stay unsaved, it fails and the client
   * stays open, unless `accept` is `historyLoss`. If the page is closed during the logout, the next
   * start completes it.
   */
  async logOut(consent: T.Consent = {}): Promise<boolean> {
    const isRevoked = await this.#caller.call("logOut", { accept: consent.accept }).catch(async (error: RoveError) => {
      if (error.kind !== "needsConsent") await this.close();
      throw error;
    });
    await this.close();
    return isRevoked;
  }

  /** Closes the client in this tab. Unsent messages stay in the store. */
  close(): Promise<void> {
    return this.#caller.close();
  }

  async #open(id: Promise<string>): Promise<Conversation> {
    return new Conversation(this.#caller, await id);
  }

  /** One call always waits here, so the tab notices at once when it needs a new engine. */
  async #followState(): Promise<void> {
    const states = new Feed<T.ConnectionState>(this.#caller, { shows: "state" })[Symbol.asyncIterator]();
    while (this.#state.status !== "closed") {
      await (this.#changed = states.next().then(
        ({ value }) => (this.#state = value?.[0] ?? { status: "closed" }),
        () => (this.#state = { status: "closed", code: "internal" }),
      ));
    }
  }

  // The rest of this class is generated from client-lib/sdk/calls.rove. Do not edit.

  /**
   * Returns the latest events of the connection, oldest first. They help in a report to support, or
   * on a page that explains a slow connection. They are not stored, so they begin when the client
   * starts. The result has only those with numbers above `after`.
   */
  async trace(after = 0): Promise<T.TraceEntry[]> {
    return this.#caller.call("trace", { after });
  }

  /**
   * Joins a group with its link, or asks its admins for approval. A repeated call counts as one
   * use. The client always asks its own server, because a server can have several names. So that
   * server also learns the secret of a link to another server.
   *
   * Fails with the code `notFound` if the link is wrong, revoked or for another server, and with
   * the code `forbidden` if it has ended or is used up.
   */
  async join(link: string): Promise<T.Joined> {
    return this.#caller.call("join", { link });
  }

  /**
   * Returns the title, the picture and the size of a link's group, without joining it.
   *
   * Fails like `Client.join`.
   */
  async previewLink(link: string): Promise<T.GroupPreview> {
    return this.#caller.call("previewLink", { link });
  }

  /**
   * Asks the server for the threads that this account follows in all its conversations, the one
   * with the newest reply first. It returns at most `limit` threads, and never more than 500.
   *
   * Fails with the kind `offline` if there is no connection.
   */
  async followedThreads(limit = 20): Promise<T.FollowedThread[]> {
    return this.#caller.call("followedThreads", { limit });
  }

  /**
   * Sets which messages of a conversation notify this account, on all its devices. The setting ends
   * at `untilMs`, in milliseconds of the Unix epoch.
   *
   * Works without a connection: when this returns, the setting is in the store and takes effect on
   * this device. The client sends it as soon as it can, unless another device has changed it first.
   *
   * Fails with the kind `notFound` if the conversation is not in the list.
   */
  async setNotify(conversation: string, level: T.NotifyLevel, untilMs?: number): Promise<void> {
    return this.#caller.call("setNotify", { conversation, level, untilMs });
  }

  /**
   * Sets or removes a flag of a conversation, on all devices of the account. Works without a
   * connection, like `Client.setNotify`.
   *
   * Fails with the kind `notFound` if the conversation is not in the list.
   */
  async setFlag(conversation: string, flag: T.Flag, isSet: boolean): Promise<void> {
    return this.#caller.call("setFlag", { conversation, flag, isSet });
  }

  /**
   * Returns the number of own messages in a conversation that the server has refused, or has lost
   * in a restore from a backup. They stay in the timeline until `Conversation.retry` or
   * `Conversation.cancel`.
   */
  async refusedMessages(conversation: string): Promise<number> {
    return this.#caller.call("refusedMessages", { conversation });
  }

  /**
   * Returns false if the server has rejected this device. Show the login screen then, and nothing
   * of the store. Call it after `Client.open`.
   *
   * It returns at once, also without a connection, unless the device was rejected in an earlier
   * run. Then it waits up to 5 s for the server, which accepts it again after a suspension.
   */
  async isLoggedIn(): Promise<boolean> {
    return this.#caller.call("isLoggedIn", {});
  }

  /**
   * Sends the queued posts for up to 30 s, saves the encrypted messages if the account has a
   * history code, and returns what `Client.logOut` would still lose. Ask the user unless that is
   * nothing.
   *
   * `Client.historyProgress` has the progress. The call gives up after 5 s without a connection,
   * after 30 s without progress, and after 10 minutes.
   */
  async prepareLogOut(): Promise<T.Loss> {
    return this.#caller.call("prepareLogOut", {});
  }

  /** Returns how many posts and files wait to be sent, in all conversations. */
  async unsent(): Promise<T.Unsent> {
    return this.#caller.call("unsent", {});
  }

  /**
   * Waits until all queued posts and their files are sent, or until the timeout, and returns what
   * is left. Call it before a program ends or pauses. `timeoutMs` is in milliseconds.
   *
   * Fails with the kind `closed` if the client is closed.
   */
  async sendQueued(timeoutMs: number): Promise<T.Unsent> {
    return this.#caller.call("sendQueued", { timeoutMs });
  }

  /**
   * Returns the messages on this device that contain all given words, newest first. Case and
   * accents are ignored, and the beginning of a word is enough. Emoji count as words, and words of
   * Chinese, Japanese, Korean or Thai are found anywhere in a sentence.
   *
   * Messages of blocked accounts in groups are left out. Declined and blocked conversations are
   * searched only if `conversation` names them. Those of `Conversation.lostMessages` are found too,
   * and have no position.
   */
  async search(text: string, options: T.SearchOptions = {}): Promise<T.FoundMessage[]> {
    return this.#caller.call("search", { ...options, text });
  }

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
  async searchHistory(text: string, options: T.HistorySearchOptions = {}): Promise<T.SearchResults> {
    return this.#caller.call("searchHistory", { ...options, text });
  }

  /**
   * Returns whether `Client.searchHistory` gives the server words that may be those of encrypted
   * messages. If so, set `local` of the search until the user asks for the server.
   */
  async searchDiscloses(conversation?: string): Promise<boolean> {
    return this.#caller.call("searchDiscloses", { conversation });
  }

  /**
   * Takes the filters `from:`, `in:here`, `since:`, `before:` and `has:file` out of a typed search.
   * It fails if a filter has no value, or an unknown one.
   */
  async parseSearch(line: string): Promise<T.TypedSearch> {
    return this.#caller.call("parseSearch", { line });
  }

  /**
   * Reads a date of a search, such as "2025-01-31", "yesterday", "9:30" or "3d". A word with two
   * meanings is no date. `localNowMs` is `nowMs` plus the present offset of the time zone.
   */
  async parseSearchDate(word: string, nowMs: number, localNowMs: number): Promise<T.SearchDate | undefined> {
    return this.#caller.call("parseSearchDate", { word, nowMs, localNowMs });
  }

  /**
   * Returns whether formatting could change a text. After the user has pasted such a text, send the
   * message without `formatted`.
   */
  async hasMarks(text: string): Promise<boolean> {
    return this.#caller.call("hasMarks", { text });
  }

  /**
   * Returns the id of the account for `TypedSearch.author`: the one with this handle, or else the
   * only one with this word in its name. "me" is this account, unless another one has that name. If
   * `local` is set, or there is no connection within 3 s, only the accounts that this device knows
   * are searched.
   *
   * Fails with the server's reason if the server refuses.
   */
  async findAuthor(name: string, local = false): Promise<string | undefined> {
    return this.#caller.call("findAuthor", { name, local });
  }

  /** Finds accounts by their handles. The result omits handles that no account has. */
  async findAccounts(handles: readonly string[]): Promise<T.Account[]> {
    return this.#caller.call("findAccounts", { handles });
  }

  /**
   * Finds users of the app's backend by their ids. The result omits ids that no visible user has.
   * Works without a connection if the device knows all of them.
   */
  async findUsers(userIds: readonly string[]): Promise<T.Account[]> {
    return this.#caller.call("findUsers", { userIds });
  }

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
  async findPeople(text: string, options: T.PeopleOptions = {}): Promise<T.FoundPeople> {
    return this.#caller.call("findPeople", { ...options, text });
  }

  /**
   * Lists the other people of the server. Each word of the text must begin a word of the name or
   * the handle, so an empty text matches everybody.
   *
   * Fails with the code `forbidden` unless the `Client.policy` has `browse`.
   */
  async browsePeople(text: string, options: T.BrowseOptions = {}): Promise<T.PeoplePage> {
    return this.#caller.call("browsePeople", { ...options, text });
  }

  /**
   * Lists the open groups of the server. Each word of the text must begin a word of the title.
   *
   * Fails like `Client.browsePeople`.
   */
  async browseGroups(text: string, options: T.BrowseOptions = {}): Promise<T.GroupsPage> {
    return this.#caller.call("browseGroups", { ...options, text });
  }

  /**
   * Joins an open group. An account that was removed from it asks its admins for approval.
   *
   * Fails with the code `notFound` if the group is not open.
   */
  async joinOpenGroup(group: string): Promise<T.Joined> {
    return this.#caller.call("joinOpenGroup", { group });
  }

  /**
   * Returns the admins of the server and its default groups. An admin also gets the signup links.
   *
   * Fails like `Client.browsePeople`, unless this account is an admin.
   */
  async team(): Promise<T.Team> {
    return this.#caller.call("team", {});
  }

  /**
   * Creates a link with which people sign up, and returns its URL. Pass it as the invitation of a
   * signup. The server keeps only a digest of it, so no later call returns the URL.
   *
   * Fails with the code `forbidden` unless this account is an admin of the server, with the code
   * `limitExceeded` if 100 links work, and with the code `unsupported` if signup is closed.
   */
  async createSignUpLink(options: T.SignUpLinkOptions = {}): Promise<string> {
    return this.#caller.call("createSignUpLink", { ...options });
  }

  /**
   * Revokes a signup link of `Team.links`. Accounts that have used it stay.
   *
   * Fails with the code `forbidden` unless this account is an admin of the server.
   */
  async revokeSignUpLink(id: string): Promise<void> {
    return this.#caller.call("revokeSignUpLink", { id });
  }

  /**
   * Makes a person an admin of the server, or ends that, which also revokes the person's signup
   * links.
   *
   * Fails with the code `forbidden` unless this account is an admin of the server, and with the
   * code `invalidArgument` for the removal of the last admin.
   */
  async setAdmin(account: string, isAdmin: boolean): Promise<void> {
    return this.#caller.call("setAdmin", { account, isAdmin });
  }

  /**
   * Lets every account that is created from now on join an open group, or ends that. This account
   * need not be a member.
   *
   * Fails with the code `forbidden` unless this account is an admin of the server, and with the
   * code `invalidArgument` if the group is not open.
   */
  async setDefaultGroup(group: string, isDefault: boolean): Promise<void> {
    return this.#caller.call("setDefaultGroup", { group, isDefault });
  }

  /**
   * Returns the handle and the name of an account. Needs no connection for accounts that this
   * device knows.
   *
   * Fails with the kind `notFound` if there is no such account, or this account may not see it.
   */
  async accountInfo(account: string): Promise<T.Account> {
    return this.#caller.call("accountInfo", { account });
  }

  /**
   * Loads the names and the status of an account from the server.
   *
   * Fails with the kind `notFound` if there is no such account.
   */
  async profile(account: string): Promise<T.Profile> {
    return this.#caller.call("profile", { account });
  }

  /**
   * Returns what the server lets its users do. There is no result if the client has had no
   * connection since its start, and gets none within 3 s.
   */
  async policy(): Promise<T.Policy | undefined> {
    return this.#caller.call("policy", {});
  }

  /**
   * Sets the display name, which every account can see. An empty name removes it.
   *
   * Fails with the kind `invalidInput` for more than 256 bytes, with the code `invalidArgument` for
   * control characters, and with the code `rateLimited` after too many changes.
   */
  async setName(text: string): Promise<void> {
    return this.#caller.call("setName", { text });
  }

  /**
   * Sets the status, for the accounts that see this one's presence. It ends at `untilMs`, in
   * milliseconds of the Unix epoch. An empty text removes it.
   *
   * Fails like `Client.setName`.
   */
  async setStatus(text: string, untilMs?: number): Promise<void> {
    return this.#caller.call("setStatus", { text, untilMs });
  }

  /**
   * Accepts a request or an invitation, also one that was declined. A message in a direct
   * conversation accepts it too. To list them, use the filter `requests`.
   *
   * Fails if the server has no such request, or the group is full.
   */
  async accept(conversation: string): Promise<void> {
    return this.#caller.call("accept", { conversation });
  }

  /**
   * Declines a request or an invitation. The other account is not told.
   *
   * Fails if the server has no such request.
   */
  async decline(conversation: string): Promise<void> {
    return this.#caller.call("decline", { conversation });
  }

  /**
   * Blocks an account, which is not told. Its direct messages and invitations no longer arrive. Its
   * messages in groups become `blocked`.
   *
   * Offer a `Client.report` first. The account can still edit and delete its messages, and the
   * block hides the new texts.
   *
   * Fails with the code `notFound` if there is no such account.
   */
  async block(account: string): Promise<void> {
    return this.#caller.call("block", { account });
  }

  /**
   * Ends a block. Messages in groups show again, but direct messages from that time do not.
   *
   * Fails like `Client.block`.
   */
  async unblock(account: string): Promise<void> {
    return this.#caller.call("unblock", { account });
  }

  /**
   * Returns the blocked accounts. Works without a connection. Names are empty until the server has
   * sent them.
   */
  async blocked(): Promise<T.Account[]> {
    return this.#caller.call("blocked", {});
  }

  /**
   * Returns the accounts that were blocked until the server was restored from a backup. Ask the
   * user about each: `Client.block` and `Client.unblock` both take it off this list.
   *
   * The client does not block them again, because another device may have ended a block.
   */
  async undoneBlocks(): Promise<T.Account[]> {
    return this.#caller.call("undoneBlocks", {});
  }

  /**
   * Returns the positions in a report whose text is gone: deleted, expired, never decrypted, or
   * replaced by an edit that a block hides. Tell the user about them. Sends nothing.
   *
   * Fails with the kind `invalidInput` for more than 20 messages, and with the kind `invalidInput`
   * for a comment of more than 1,000 bytes.
   */
  async missingEvidence(report: T.Report): Promise<number[]> {
    return this.#caller.call("missingEvidence", { ...report });
  }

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
  async report(report: T.Report, consent: T.Consent = {}): Promise<void> {
    return this.#caller.call("report", { ...consent, ...report });
  }

  /** Returns what the account shows of itself. */
  async privacy(): Promise<T.Privacy> {
    return this.#caller.call("privacy", {});
  }

  /** Sets what the account shows of itself, on all its devices. */
  async setPrivacy(privacy: T.Privacy): Promise<void> {
    return this.#caller.call("setPrivacy", { ...privacy });
  }

  /** Returns the devices of the account, with the times of their logins and which have keys. */
  async devices(): Promise<T.Device[]> {
    return this.#caller.call("devices", {});
  }

  /**
   * Logs another device of the account out: its sessions end, and its secret becomes invalid. This
   * device repeats that after a restore of the server.
   *
   * Fails with the code `notFound` if the account has no such device.
   */
  async revokeDevice(device: string): Promise<void> {
    return this.#caller.once("revokeDevice", { device });
  }

  /**
   * Registers this device for push notifications, and replaces its earlier registration. Call it at
   * each start of the app: the tokens of push services change, and so do the nodes of a cluster.
   *
   * The service is Web Push. Returns the bearer token for `GET /v1/notification`, which a service
   * worker can call.
   *
   * Fails with the code `unsupported` if the server does not support this push service or has no
   * keys for it, with the kind `invalidInput` if the device's address at the service is too long,
   * and with the kind `invalidInput` if the quiet hours are not minutes of a day.
   */
  async registerPush(registration: T.PushRegistration): Promise<string> {
    return this.#caller.call("registerPush", { ...registration });
  }

  /**
   * Ends the push notifications of this device. The value that `Client.registerPush` returned
   * becomes invalid.
   */
  async unregisterPush(): Promise<void> {
    return this.#caller.call("unregisterPush", {});
  }

  /**
   * Changes the password of the account. With `logOutOthers`, it logs out the other devices and
   * unlinks single sign-on. Earlier password reset codes no longer work afterwards.
   *
   * Fails with the code `forbidden` if the present password is wrong.
   */
  async changePassword(password: string, newPassword: string, options: { logOutOthers?: boolean } = {}): Promise<void> {
    return this.#caller.once("changePassword", { ...options, password, newPassword });
  }

  /**
   * Replaces the password reset codes of the account, and returns the new ones. Show them to the
   * user: they are not stored on the device. With each of them, `Client.resetPassword` works once.
   *
   * Fails with the code `forbidden` if the password is wrong.
   */
  async recoveryCodes(password: string): Promise<string[]> {
    return this.#caller.call("recoveryCodes", { password });
  }

  /** Asks the server whether the account has a password, and a linked identity. */
  async logInMethods(): Promise<T.LogInMethods> {
    return this.#caller.call("logInMethods", {});
  }

  /**
   * Lets the identity of a new ID token log in to this account, in place of the one that was linked
   * before.
   *
   * Fails with the code `forbidden` if the password is wrong, with the code `invalidArgument` if
   * the token is not valid, and with the code `nameTaken` if the identity belongs to another
   * account.
   */
  async linkIdentity(password: string, idToken: string): Promise<void> {
    return this.#caller.call("linkIdentity", { password, idToken });
  }

  /**
   * Removes the linked identity, if the account has one. Devices stay logged in. A new password
   * that logs out the other devices removes the link too.
   *
   * Fails with the code `forbidden` if the password is wrong.
   */
  async unlinkIdentity(password: string): Promise<void> {
    return this.#caller.call("unlinkIdentity", { password });
  }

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
  async updateDraft(conversation: string, draft: T.SavedDraft, base?: T.SavedDraft): Promise<T.SavedDraft> {
    return this.#caller.call("updateDraft", { ...draft, conversation, base });
  }

  /**
   * Returns a part of everything that the server has about the account: its devices, its
   * conversations, and all messages and other events that it may see. Begin without `after`, and
   * continue with `ExportPage.next` of the previous page. The device adds the texts of the
   * encrypted messages that it has opened, its unsent posts and its drafts.
   */
  async exportAccount(after?: string): Promise<T.ExportPage> {
    return this.#caller.call("exportAccount", { after });
  }

  /**
   * Returns whether this device takes part in encrypted conversations. A device without keys asks
   * the server whether the account has some, so it can get the errors of the network.
   */
  async encryptionStatus(): Promise<T.EncryptionStatus> {
    return this.#caller.call("encryptionStatus", {});
  }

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
  async enableEncryption(): Promise<void> {
    return this.#caller.call("enableEncryption", {});
  }

  /**
   * Gives the account new keys. Its other devices open no new messages until they are linked again,
   * and its contacts see that its safety number has changed. Each device keeps the messages that it
   * has opened.
   *
   * Fails with the errors of the network, and with the code `forbidden` if the server demands a
   * proof. Nothing has changed then. Call `Client.resetEncryptionWithPassword` or
   * `Client.resetEncryptionWithIdToken`.
   */
  async resetEncryption(): Promise<void> {
    return this.#caller.once("resetEncryption", {});
  }

  /**
   * Like `Client.resetEncryption`, with the password as the proof.
   *
   * Fails with the code `forbidden` if the password is wrong.
   */
  async resetEncryptionWithPassword(password: string): Promise<void> {
    return this.#caller.once("resetEncryptionWithPassword", { password });
  }

  /**
   * Like `Client.resetEncryption`, with a new ID token as the proof.
   *
   * Fails with the code `forbidden` if the token is wrong.
   */
  async resetEncryptionWithIdToken(idToken: string): Promise<void> {
    return this.#caller.once("resetEncryptionWithIdToken", { idToken });
  }

  /**
   * Returns a change of the account's keys or its history code by another device. Show it to the
   * user. The client looks for one soon after its start, and then every 15 minutes.
   * `Client.recoveryStatus` looks at the code at once.
   */
  async keyWarning(): Promise<T.KeyWarning | undefined> {
    return this.#caller.call("keyWarning", {});
  }

  /**
   * Ends a warning about the history code.
   *
   * Fails with the kind `storeFailed` if the store fails.
   */
  async dismissKeyWarning(): Promise<void> {
    return this.#caller.call("dismissKeyWarning", {});
  }

  /**
   * Returns the number that this user and the user of another account compare, in person or in a
   * call. If both see the same digits, the server has not replaced their keys.
   *
   * Fails with `lacksKeys` if this device or the other account has no keys.
   */
  async safetyNumber(account: string): Promise<T.SafetyNumber> {
    return this.#caller.call("safetyNumber", { account });
  }

  /**
   * Marks an account as verified. Other characters than digits are ignored. If the account gets
   * other keys later, posts to it wait until the user agrees: see `Client.changedIdentities`.
   *
   * Fails like `Client.safetyNumber`, and with the kind `invalidInput` if these are not the digits
   * of the safety number.
   */
  async verifyIdentity(account: string, digits: string): Promise<void> {
    return this.#caller.call("verifyIdentity", { account, digits });
  }

  /** Ends the verification of an account. Posts that have waited for its new keys are sent. */
  async acceptIdentity(account: string): Promise<void> {
    return this.#caller.call("acceptIdentity", { account });
  }

  /**
   * Returns the ids of the verified accounts that have other keys now. Posts in encrypted
   * conversations with them stay in the outbox until `Client.verifyIdentity` or
   * `Client.acceptIdentity`.
   */
  async changedIdentities(): Promise<string[]> {
    return this.#caller.call("changedIdentities", {});
  }

  /**
   * Returns the accounts whose present keys the user has verified. Mark them wherever the user
   * chooses people. The result has their ids.
   */
  async verifiedAccounts(): Promise<string[]> {
    return this.#caller.call("verifiedAccounts", {});
  }

  /**
   * Returns a code with which a new device of this account gets the keys, in `Client.useCode`. It
   * works once, within 10 minutes, and replaces an earlier one. Show it to the user, and call
   * `Client.sendHistory`.
   *
   * Fails with `lacksKeys` if this device has no keys.
   */
  async createLinkCode(): Promise<string> {
    return this.#caller.call("createLinkCode", {});
  }

  /**
   * Waits up to 10 minutes until a new device uses the code, and sends it the keys and the history
   * of the encrypted conversations. Disappearing messages are left out.
   *
   * Fails with the code `notFound` if the code has expired, or was cancelled or replaced, and with
   * the code `timeout` if the new device does not answer, for example because its app is too old.
   */
  async sendHistory(code: string): Promise<T.HistorySummary> {
    return this.#caller.once("sendHistory", { code });
  }

  /**
   * Makes a code of `Client.createLinkCode` invalid, unless its history was sent already. A
   * `Client.sendHistory` that waits for it fails.
   */
  async cancelLinkCode(code: string): Promise<void> {
    return this.#caller.call("cancelLinkCode", { code });
  }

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
  async useCode(code: string): Promise<T.HistorySummary> {
    return this.#caller.call("useCode", { code });
  }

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
  async createRecoveryCode(consent: T.Consent = {}): Promise<string> {
    return this.#caller.call("createRecoveryCode", { ...consent });
  }

  /**
   * Replaces the archive of the history code with the present history. The client also does that by
   * itself.
   *
   * Fails with the code `notFound` if there is no code. It fails with `lacksKeys` if
   * `RecoveryStatus.isRenewedHere` is false, or if the archive has messages that this device lacks.
   * `Client.useCode` mends both.
   */
  async renewRecovery(): Promise<T.HistorySummary> {
    return this.#caller.call("renewRecovery", {});
  }

  /**
   * Makes the history code invalid, and deletes its archive at the server.
   *
   * Fails with the kind `needsConsent` as `Client.createRecoveryCode` does.
   */
  async removeRecoveryCode(consent: T.Consent = {}): Promise<void> {
    return this.#caller.call("removeRecoveryCode", { ...consent });
  }

  /** Asks the server for the state of the archive. There is none without a history code. */
  async recoveryStatus(): Promise<T.RecoveryStatus | undefined> {
    return this.#caller.call("recoveryStatus", {});
  }

  /**
   * Returns the progress while this device sends or receives the history, in a call or in the
   * background. Poll it for a bar. There is none while `Client.sendHistory` waits for the new
   * device.
   */
  async historyProgress(): Promise<T.HistoryProgress | undefined> {
    return this.#caller.call("historyProgress", {});
  }

  /**
   * Returns why uploads do not reach the server. Poll it while a message shows its upload. Uploads
   * use TCP, so the session may still work.
   */
  async uploadOutage(): Promise<T.Outage | undefined> {
    return this.#caller.call("uploadOutage", {});
  }
}

function fail(thrown: unknown): never {
  throw new RoveError(toFailure(thrown));
}
