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
   * Returns the latest events of the connection with numbers above `after`, oldest first. They help
   * in a report to support, or on a page that explains a slow connection.
   */
  async trace(after = 0): Promise<T.TraceEntry[]> {
    return this.#caller.call("trace", { after });
  }

  /**
   * Joins a group with its link, or asks its admins for approval. It fails with the code `notFound`
   * if the link is wrong or revoked, and with the code `forbidden` if it has ended or is used up.
   */
  async join(link: string): Promise<T.Joined> {
    return this.#caller.call("join", { link });
  }

  /**
   * Returns the title, the picture and the size of a link's group, without joining it. It fails
   * like `join`.
   */
  async previewLink(link: string): Promise<T.GroupPreview> {
    return this.#caller.call("previewLink", { link });
  }

  /**
   * Asks the server for the threads that this account follows in all its conversations, the one
   * with the newest reply first. It returns at most 500.
   */
  async followedThreads(limit = 20): Promise<T.FollowedThread[]> {
    return this.#caller.call("followedThreads", { limit });
  }

  /**
   * Sets which messages of a conversation notify this account, on all its devices. The setting ends
   * at `untilMs`, in milliseconds of the Unix epoch. Works without a connection.
   */
  async setNotify(conversation: string, level: T.NotifyLevel, untilMs?: number): Promise<void> {
    return this.#caller.call("setNotify", { conversation, level, untilMs });
  }

  /** Sets or removes a flag of a conversation, on all devices. Works without a connection. */
  async setFlag(conversation: string, flag: T.Flag, isSet: boolean): Promise<void> {
    return this.#caller.call("setFlag", { conversation, flag, isSet });
  }

  /**
   * Returns the number of own messages in a conversation that the server has refused, or has lost
   * in a restore from a backup. They stay in the timeline until `retry` or `cancel`.
   */
  async refusedMessages(conversation: string): Promise<number> {
    return this.#caller.call("refusedMessages", { conversation });
  }

  /**
   * Returns false if the server has rejected this device. Show the login screen then, and nothing
   * of the store. It returns at once, unless the device was rejected in an earlier run. Then it
   * waits up to 5 s for the server, which accepts it again after a suspension.
   */
  async isLoggedIn(): Promise<boolean> {
    return this.#caller.call("isLoggedIn", {});
  }

  /**
   * Sends the queued posts, saves the encrypted messages if the account has a history code, and
   * returns what `logOut` would still lose. Ask the user unless that is nothing. `historyProgress`
   * has the progress.
   */
  async prepareLogOut(): Promise<T.Loss> {
    return this.#caller.call("prepareLogOut", {});
  }

  /** Returns how many posts and files wait to be sent, in all conversations. */
  async unsent(): Promise<T.Unsent> {
    return this.#caller.call("unsent", {});
  }

  /**
   * Waits until all queued posts and their files are sent, at most for `timeoutMs` milliseconds,
   * and returns what is left. Call it before a program ends or pauses.
   */
  async sendQueued(timeoutMs: number): Promise<T.Unsent> {
    return this.#caller.call("sendQueued", { timeoutMs });
  }

  /**
   * Returns the messages on this device that contain all given words, newest first. The beginning
   * of a word is enough.
   */
  async search(text: string, options: T.SearchOptions = {}): Promise<T.FoundMessage[]> {
    return this.#caller.call("search", { ...options, text });
  }

  /**
   * Takes one step of a search in all messages of the account, newest first. The first step returns
   * at once, with the matches on this device as a preview. Repeat the call with `after` set to
   * `next` of the result, until there is none or the list is long enough. If the text is empty, the
   * filters alone decide.  If `searchDiscloses` is true, words need `local` or `accept`.
   */
  async searchHistory(text: string, options: T.HistorySearchOptions = {}): Promise<T.SearchResults> {
    return this.#caller.call("searchHistory", { ...options, text });
  }

  /**
   * Returns whether `searchHistory` gives the server words that may be those of encrypted messages.
   * If so, set `local` until the user asks for the server.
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
   * Returns the id of the account with this handle, or else of the only one with this word in its
   * name. If `local` is set, or there is no connection within 3 s, only the accounts that this
   * device knows are searched. "me" is this account, unless another one has that name.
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
   */
  async findUsers(userIds: readonly string[]): Promise<T.Account[]> {
    return this.#caller.call("findUsers", { userIds });
  }

  /**
   * Finds people among the members of this account's conversations, or of one of them. Each word of
   * the text must begin a word of the name or the handle. An empty text matches everybody.
   */
  async findPeople(text: string, options: T.PeopleOptions = {}): Promise<T.FoundPeople> {
    return this.#caller.call("findPeople", { ...options, text });
  }

  /**
   * Lists the other people of the server. Each word of the text must begin a word of the name or
   * the handle, so an empty text matches everybody. It fails with the code `forbidden` unless the
   * policy has `browse`.
   */
  async browsePeople(text: string, options: T.BrowseOptions = {}): Promise<T.PeoplePage> {
    return this.#caller.call("browsePeople", { ...options, text });
  }

  /**
   * Lists the open groups of the server, or searches their titles. It fails like `browsePeople`.
   */
  async browseGroups(text: string, options: T.BrowseOptions = {}): Promise<T.GroupsPage> {
    return this.#caller.call("browseGroups", { ...options, text });
  }

  /**
   * Joins an open group. An account that was removed from it asks its admins for approval. It fails
   * with the code `notFound` if the group is not open.
   */
  async joinOpenGroup(group: string): Promise<T.Joined> {
    return this.#caller.call("joinOpenGroup", { group });
  }

  /**
   * Returns the admins of the server and its default groups. An admin also gets the signup links.
   */
  async team(): Promise<T.Team> {
    return this.#caller.call("team", {});
  }

  /**
   * Creates a link with which people sign up, and returns its URL. No later call returns the URL.
   * Pass it as the invitation of a signup. Needs an admin of the server.
   */
  async createSignUpLink(options: T.SignUpLinkOptions = {}): Promise<string> {
    return this.#caller.call("createSignUpLink", { ...options });
  }

  /** Revokes a signup link. Accounts that have used it stay. Needs an admin of the server. */
  async revokeSignUpLink(id: string): Promise<void> {
    return this.#caller.call("revokeSignUpLink", { id });
  }

  /**
   * Makes a person an admin of the server, or ends that, which also revokes the person's signup
   * links. Needs an admin of the server. The last one cannot resign.
   */
  async setAdmin(account: string, isAdmin: boolean): Promise<void> {
    return this.#caller.call("setAdmin", { account, isAdmin });
  }

  /**
   * Lets every account that is created from now on join an open group, or ends that. Needs an admin
   * of the server, who need not be a member.
   */
  async setDefaultGroup(group: string, isDefault: boolean): Promise<void> {
    return this.#caller.call("setDefaultGroup", { group, isDefault });
  }

  /** Returns the names of an account. Needs no connection for accounts that this device knows. */
  async accountInfo(account: string): Promise<T.Account> {
    return this.#caller.call("accountInfo", { account });
  }

  /** Loads the names and the status of an account from the server. */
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

  /** Sets the display name, which every account can see. An empty name removes it. */
  async setName(text: string): Promise<void> {
    return this.#caller.call("setName", { text });
  }

  /**
   * Sets the status, for the accounts that see this one's presence. Its end is in milliseconds of
   * the Unix epoch. An empty text removes it.
   */
  async setStatus(text: string, untilMs?: number): Promise<void> {
    return this.#caller.call("setStatus", { text, untilMs });
  }

  /**
   * Accepts a request or an invitation, also one that was declined. A message in a direct
   * conversation accepts it too. To list them, use the filter `requests`.
   */
  async accept(conversation: string): Promise<void> {
    return this.#caller.call("accept", { conversation });
  }

  /** Declines a request or an invitation. The other account is not told. */
  async decline(conversation: string): Promise<void> {
    return this.#caller.call("decline", { conversation });
  }

  /**
   * Blocks the account with this id, which is not told. Its direct messages and invitations no
   * longer arrive. Its messages in groups become `blocked`. Offer a `report` first.
   */
  async block(account: string): Promise<void> {
    return this.#caller.call("block", { account });
  }

  /** Ends a block. Messages in groups show again, but direct messages from that time do not. */
  async unblock(account: string): Promise<void> {
    return this.#caller.call("unblock", { account });
  }

  /** Returns the blocked accounts. Works without a connection. */
  async blocked(): Promise<T.Account[]> {
    return this.#caller.call("blocked", {});
  }

  /**
   * Returns the accounts that were blocked until the server was restored from a backup. Ask the
   * user about each: `block` and `unblock` both take it off this list.
   */
  async undoneBlocks(): Promise<T.Account[]> {
    return this.#caller.call("undoneBlocks", {});
  }

  /**
   * Returns the positions in a report whose text is gone: deleted, expired, never decrypted, or
   * replaced by an edit that a block hides. Tell the user about them. Sends nothing.
   */
  async missingEvidence(report: T.Report): Promise<number[]> {
    return this.#caller.call("missingEvidence", { ...report });
  }

  /**
   * Reports an account to the operators of the server. The account is neither told nor blocked. In
   * an encrypted conversation, the operators get this device's copy of the named messages. That
   * needs the consent to `disclosure`.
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

  /** Returns the devices of the account. */
  async devices(): Promise<T.Device[]> {
    return this.#caller.call("devices", {});
  }

  /** Logs another device of the account out. This device repeats that after a restore. */
  async revokeDevice(device: string): Promise<void> {
    return this.#caller.once("revokeDevice", { device });
  }

  /**
   * Registers this device for Web Push, and replaces its registration. Call it at each start.
   * Returns the bearer token for `GET /v1/notification`, which a service worker can call.
   */
  async registerPush(registration: T.PushRegistration): Promise<string> {
    return this.#caller.call("registerPush", { ...registration });
  }

  /** Ends the push notifications of this device. */
  async unregisterPush(): Promise<void> {
    return this.#caller.call("unregisterPush", {});
  }

  /**
   * Changes the password of the account, logs out its other devices, and unlinks single sign-on. It
   * fails with the code `forbidden` if the present password is wrong. Earlier password reset codes
   * no longer work afterwards.
   */
  async changePassword(password: string, newPassword: string, options: { logOutOthers?: boolean } = {}): Promise<void> {
    return this.#caller.once("changePassword", { ...options, password, newPassword });
  }

  /**
   * Replaces the password reset codes of the account, and returns the new ones. With each of them,
   * `resetPassword` works once. Show them to the user: they are not stored on the device.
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
   * before. It fails with the code `forbidden` if the password is wrong, with the code
   * `invalidArgument` if the token is not valid, and with the code `nameTaken` if the identity
   * belongs to another account.
   */
  async linkIdentity(password: string, idToken: string): Promise<void> {
    return this.#caller.call("linkIdentity", { password, idToken });
  }

  /** Removes the linked identity, as does a new password that logs out the other devices. */
  async unlinkIdentity(password: string): Promise<void> {
    return this.#caller.call("unlinkIdentity", { password });
  }

  /**
   * Saves the draft of a conversation or a thread on this device, and returns the stored draft. An
   * empty draft removes it. The summary has all drafts, up to 256 KiB.  If several windows show the
   * draft, pass the version that this one has seen last as `base`. The changes of the others then
   * stay.
   */
  async updateDraft(conversation: string, draft: T.SavedDraft, base?: T.SavedDraft): Promise<T.SavedDraft> {
    return this.#caller.call("updateDraft", { ...draft, conversation, base });
  }

  /**
   * Returns a part of everything that the server has about the account: its devices, its
   * conversations and its messages. Begin without `after`, and continue with `next` of the previous
   * page. The device adds the texts of the encrypted messages that it has opened, its unsent posts
   * and its drafts.
   */
  async exportAccount(after?: string): Promise<T.ExportPage> {
    return this.#caller.call("exportAccount", { after });
  }

  /**
   * Returns whether this device takes part in encrypted conversations. A device without keys asks
   * the server whether the account has some.
   */
  async encryptionStatus(): Promise<T.EncryptionStatus> {
    return this.#caller.call("encryptionStatus", {});
  }

  /**
   * Creates the account's keys for end-to-end encryption, unless this device has them. It is
   * refused if another device has created them: see `useCode`.
   */
  async enableEncryption(): Promise<void> {
    return this.#caller.call("enableEncryption", {});
  }

  /**
   * Gives the account new keys. Its other devices must be linked again, and its contacts see that
   * its safety number has changed. If the server demands a proof, the call fails with the code
   * `forbidden` and changes nothing.
   */
  async resetEncryption(): Promise<void> {
    return this.#caller.once("resetEncryption", {});
  }

  /** Like `resetEncryption`, with the password as the proof. */
  async resetEncryptionWithPassword(password: string): Promise<void> {
    return this.#caller.once("resetEncryptionWithPassword", { password });
  }

  /** Like `resetEncryption`, with a new ID token as the proof. */
  async resetEncryptionWithIdToken(idToken: string): Promise<void> {
    return this.#caller.once("resetEncryptionWithIdToken", { idToken });
  }

  /**
   * Returns a change of the account's keys or its history code by another device. Show it to the
   * user. The client looks for one soon after its start, and then every 15 minutes.
   */
  async keyWarning(): Promise<T.KeyWarning | undefined> {
    return this.#caller.call("keyWarning", {});
  }

  /** Ends a warning about the history code. */
  async dismissKeyWarning(): Promise<void> {
    return this.#caller.call("dismissKeyWarning", {});
  }

  /** Returns the number that this user compares with the user of another account. */
  async safetyNumber(account: string): Promise<T.SafetyNumber> {
    return this.#caller.call("safetyNumber", { account });
  }

  /**
   * Marks an account as verified, if these are the digits of its safety number. Other characters
   * are ignored. If the account gets other keys later, posts to it wait.
   */
  async verifyIdentity(account: string, digits: string): Promise<void> {
    return this.#caller.call("verifyIdentity", { account, digits });
  }

  /** Ends the verification of an account. Posts that have waited for that are sent. */
  async acceptIdentity(account: string): Promise<void> {
    return this.#caller.call("acceptIdentity", { account });
  }

  /** Returns the ids of the verified accounts that have other keys now. Posts to them wait. */
  async changedIdentities(): Promise<string[]> {
    return this.#caller.call("changedIdentities", {});
  }

  /**
   * Returns the ids of the accounts whose present keys the user has verified. Mark them wherever
   * the user chooses people.
   */
  async verifiedAccounts(): Promise<string[]> {
    return this.#caller.call("verifiedAccounts", {});
  }

  /**
   * Returns a code for `useCode` on a new device. It works once, for 10 minutes, and replaces an
   * earlier one. Call `sendHistory` next.
   */
  async createLinkCode(): Promise<string> {
    return this.#caller.call("createLinkCode", {});
  }

  /**
   * Waits up to 10 minutes until a new device uses the code, and sends it the keys and the history
   * of the encrypted conversations.
   */
  async sendHistory(code: string): Promise<T.HistorySummary> {
    return this.#caller.once("sendHistory", { code });
  }

  /** Ends a link code. A `sendHistory` that waits for it fails. */
  async cancelLinkCode(code: string): Promise<void> {
    return this.#caller.call("cancelLinkCode", { code });
  }

  /**
   * Gets the account's keys and its encrypted history, with a link code or a history code. It fails
   * with the code `notFound` if the code is wrong, used or expired. After other failures, retry it
   * with the same code.
   */
  async useCode(code: string): Promise<T.HistorySummary> {
    return this.#caller.call("useCode", { code });
  }

  /**
   * Uploads an encrypted archive of the keys and the history, and returns the code that opens it.
   * An earlier code stops working. Show it to the user: the server cannot recover it. If the
   * earlier archive may have messages that this device lacks, the call needs the consent to
   * `historyLoss`.
   */
  async createRecoveryCode(consent: T.Consent = {}): Promise<string> {
    return this.#caller.call("createRecoveryCode", { ...consent });
  }

  /**
   * Uploads a new archive for the present history code. The client also does that by itself. It is
   * refused if the archive has messages that this device lacks: `useCode` brings them.
   */
  async renewRecovery(): Promise<T.HistorySummary> {
    return this.#caller.call("renewRecovery", {});
  }

  /**
   * Deletes the archive of the history code from the server. It needs the same consent as
   * `createRecoveryCode`.
   */
  async removeRecoveryCode(consent: T.Consent = {}): Promise<void> {
    return this.#caller.call("removeRecoveryCode", { ...consent });
  }

  /** Asks the server for the state of the archive. There is none without a history code. */
  async recoveryStatus(): Promise<T.RecoveryStatus | undefined> {
    return this.#caller.call("recoveryStatus", {});
  }

  /** Returns the progress while this device sends or receives the history. Poll it for a bar. */
  async historyProgress(): Promise<T.HistoryProgress | undefined> {
    return this.#caller.call("historyProgress", {});
  }

  /**
   * Returns why uploads do not reach the server, also while the session works. Poll it while a
   * message shows its upload.
   */
  async uploadOutage(): Promise<T.Outage | undefined> {
    return this.#caller.call("uploadOutage", {});
  }
}

function fail(thrown: unknown): never {
  throw new RoveError(toFailure(thrown));
}
