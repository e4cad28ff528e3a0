// The state and the actions of the field in which a user writes. `writing.ts` has the rules for its
// text, `draft.ts` saves that, and `sender.ts` stores what the user has sent.

import type { Client } from "../client.ts";
import type { Conversation } from "../conversation.ts";
import type { RoveError } from "../error.ts";
import type { ConversationSummary, RefusedEdit, Risk, SavedDraft, TimelineItem } from "../types.ts";
import { Draft } from "./draft.ts";
import { keepOpenFor, withConversation } from "./pending.ts";
import { Scope, toError } from "./scope.ts";
import { type ComposerFile, type Outgoing, type Preparation, Sender } from "./sender.ts";
import { NONE, Store } from "./store.ts";
import { Subject } from "./subject.ts";
import type { Target } from "./target.ts";
import * as writing from "./writing.ts";

/** Limit of the posts between the field and the store: far more than a user sends in one write. */
const MAX_OUTGOING = 1_000;

export interface ComposerState {
  /** The text of the field. It follows the stored draft, also if another window changes that. */
  readonly text: string;
  /** The effect of `send`. */
  readonly mode: "new" | "reply" | "edit";
  /** The message that the field answers or edits. That of a stored draft loads a moment later. */
  readonly subject: TimelineItem | undefined;
  /** Grows with each call of `reply` or `edit`. Then give the field the focus. */
  readonly choices: number;
  /** The files of the next new message. They are in memory only, and wait during an edit. */
  readonly files: readonly ComposerFile[];
  /** True if the message that is written or edited has files. Its text may then be empty. */
  readonly isCaption: boolean;
  /** True if marks count in the text. A paste can switch this off, and `format` on again. */
  readonly isFormatted: boolean;
  readonly canSend: boolean;
  /** True until the device has stored all sent messages. Large files take a while. */
  readonly isSending: boolean;
  /** Those messages and edits, oldest first. */
  readonly outgoing: readonly Outgoing[];
  /** The own edits that the server has refused. Offer `recover` and `dismiss` for each. */
  readonly refusedEdits: readonly RefusedEdit[];
  /** The last failure, until the next `send` or `clearError`. */
  readonly error: Error | undefined;
}

/** These functions stay the same for one conversation. They report a failure in `error`. */
export interface ComposerActions {
  /**
   * Call it at each change of the field. Saves the draft, and tells the others of the typing. Set
   * `isPasted` after a paste: a text with marks, such as code, is then sent without formatting.
   */
  readonly setText: (text: string, options?: { readonly isPasted?: boolean }) => void;
  /** Lets the marks of a pasted text count. */
  readonly format: () => void;
  /** Makes the next new message a reply. */
  readonly reply: (item: TimelineItem) => void;
  /** Shows the text of an own message. The draft comes back after `send` or `cancel`. */
  readonly edit: (item: TimelineItem) => void;
  /** Ends the edit, or else the reply. */
  readonly cancel: () => void;
  /** Adds files. A message has at most 16; with more, `send` fails and keeps them. */
  readonly attach: (files: readonly ComposerFile[]) => void;
  readonly detach: (file: ComposerFile) => void;
  /**
   * Stores the message or the edit for sending, and empties the field. This needs no network. If
   * it fails, the text and the files return to the field.
   */
  readonly send: () => void;
  /** Like `send`, and accepts the `risk` of `error`. Call it if the user agrees to its message. */
  readonly acceptRisk: () => void;
  /** Moves the text of a refused edit into the draft. */
  readonly recover: (edit: RefusedEdit) => void;
  /** Edits the message of a refused edit again, with that text. */
  readonly editAgain: (edit: RefusedEdit) => void;
  /** Drops a refused edit. */
  readonly dismiss: (edit: RefusedEdit) => void;
  readonly clearError: () => void;
}

/** What an app adds to a composer. */
export interface ComposerSetup {
  /** The longest time for which a change waits for further ones, before it is saved. 0 by default. */
  readonly saveDelayMs?: number;
  /**
   * True if the app keeps `draft.versions` and `outgoing` when it closes. A sent text then leaves
   * the stored draft at once. Otherwise it stays there until the device has stored its message.
   */
  readonly keepsUnsaved?: boolean;
  /** The app's own marks, such as the names of emoji. They count only in a formatted text. */
  readonly shorthands?: { occurIn(text: string): boolean; expand(text: string): Promise<string> };
  /** Called when the user sends files, to send them in the app's own way. */
  readonly prepare?: (files: readonly ComposerFile[]) => Preparation;
  /** Called when an edited message is gone, and the user's text has moved into the draft. */
  readonly onEditMoved?: () => void;
}

/** A conversation that the app keeps open, and whose summary it follows already. */
interface OpenConversation {
  readonly conversation: Conversation;
  readonly summary: { subscribe(listener: (summary: ConversationSummary) => void): () => void };
}

const EMPTY_FIELD: ComposerState = {
  text: "",
  mode: "new",
  subject: undefined,
  choices: 0,
  files: NONE,
  isCaption: false,
  isFormatted: true,
  canSend: false,
  isSending: false,
  outgoing: NONE,
  refusedEdits: NONE,
  error: undefined,
};

const plainly = (files: readonly ComposerFile[]): Preparation => ({
  files,
  send: (chat, options) => chat.sendFiles(files, options),
});

export class ComposerModel {
  readonly store: Store<ComposerState> = new Store(EMPTY_FIELD);
  readonly target: Target | undefined;
  readonly draft: Draft;
  /** The id of the last new message that the device has stored. */
  lastSent: string | undefined;
  readonly #setup: ComposerSetup;
  readonly #subject = new Subject((hasExpired) => this.#followSubject(hasExpired));
  readonly #sender = new Sender({ onEnd: (failed) => this.#endSending(failed), onError: (it) => this.#fail(it) });
  readonly #messageListeners = new Set<() => void>();
  #files: readonly ComposerFile[] = NONE;
  /** Resolves to true if a text that was just pasted has marks. */
  #pasted: Promise<boolean> | undefined;
  /** The ids of the refused edits that are being dismissed. */
  readonly #dismissing = new Set<string>();
  #summary: ConversationSummary | undefined;
  /** The number of mounted components. The next two fields are present while there are any. */
  #users = 0;
  #scope: Scope | undefined;
  #chat: Conversation | undefined;

  readonly actions: ComposerActions = {
    setText: (text, options) => this.#setText(text, options?.isPasted ?? false),
    format: () => this.draft.change({ ...this.draft.value, isVerbatim: false }),
    reply: (item) => this.#choose(item, "reply"),
    edit: (item) => this.#choose(item, "edit"),
    cancel: () => this.draft.change(writing.cancel(this.draft.value)),
    attach: (files) => this.#setFiles([...this.#files, ...files]),
    detach: (file) => this.#setFiles(this.#files.filter((other) => other !== file)),
    send: () => this.#send(),
    acceptRisk: () => this.#send((this.store.get().error as RoveError | undefined)?.risk),
    recover: (edit) => this.#endRefused(edit, "text"),
    editAgain: (edit) => this.#endRefused(edit, "edit"),
    dismiss: (edit) => this.#endRefused(edit),
    clearError: () => this.store.update({ error: undefined }),
  };

  /** Without a target, the field stays empty. */
  constructor(target: Target | undefined, setup: ComposerSetup = {}) {
    this.target = target;
    this.#setup = setup;
    const unsent = (): readonly Outgoing[] => (setup.keepsUnsaved ? NONE : this.#sender.outgoing);
    this.draft = new Draft(target, {
      saveDelayMs: setup.saveDelayMs ?? 0,
      beforeSave: () => (setup.keepsUnsaved ? undefined : this.#sender.ends.texts),
      withUnsent: (draft) => unsent().reduceRight((rest, { content }) => writing.restore(rest, content), draft),
      onChange: () => this.#show(),
      onError: (error) => this.#fail(error),
    });
  }

  /** True if no component uses the model, and the store has everything that it holds. */
  get isDisposable(): boolean {
    const isUsed = this.#users > 0 || this.#messageListeners.size > 0;
    return !isUsed && this.#files.length === 0 && this.draft.isSaved && this.#sender.outgoing.length === 0;
  }

  /** Follows the stored draft for one component. Returns a function that stops this. */
  start(open?: OpenConversation): () => void {
    const target = this.target;
    if (!target) return () => {};
    if (this.#users++ === 0) {
      const scope = new Scope();
      this.#scope = scope;
      if (open) this.#borrow(scope, open);
      else scope.follow(() => this.#open(scope, target), this.#fail);
      this.#show();
    }
    return () => {
      if (--this.#users > 0) return;
      if (this.draft.value.text) this.#chat?.setTyping(false);
      this.#scope?.close();
      this.#scope = undefined;
      this.#chat = undefined;
      // The message may be deleted while no feed watches it.
      this.#subject.item = undefined;
      this.#subject.timeline = NONE;
      this.#show();
      void this.draft.save();
    };
  }

  /** Calls `listener` when the user sends a new message. Returns a function that stops this. */
  onNewMessage(listener: () => void): () => void {
    this.#messageListeners.add(listener);
    return () => void this.#messageListeners.delete(listener);
  }

  /** Passes the items of the timeline. A subject among them then needs no feed of its own. */
  setTimeline(items: readonly TimelineItem[]): void {
    this.#subject.timeline = items;
    this.#show();
  }

  /** Switches formatting off if it could change this pasted piece of the text. */
  paste(piece: string): void {
    if (!this.target || this.draft.value.edit) return;
    const checks = [Promise.resolve(this.#pasted), this.target.client.hasMarks(piece).catch(() => true)];
    const pasted = Promise.all(checks).then(
      (found) => found.includes(true) || !!this.#setup.shorthands?.occurIn(piece),
    );
    this.#pasted = pasted;
    void pasted.then((hasMarks) => {
      if (this.#pasted !== pasted) return;
      this.#pasted = undefined;
      if (hasMarks && this.draft.value.text) this.draft.change({ ...this.draft.value, isVerbatim: true });
    });
  }

  /** Sends the new message, also while an edit has the field. */
  sendMessage(accept?: Risk): void {
    const files = this.#files;
    const submission = writing.submitMessage(this.draft.value, files.length > 0);
    if (!this.target || !submission || this.#sender.outgoing.length >= MAX_OUTGOING) return;
    const { client, conversation } = this.target;
    const content = submission.sent;
    const preparation = files.length > 0 ? (this.#setup.prepare ?? plainly)(files) : undefined;
    const outgoing: Outgoing = { content, preparation, after: this.#summary?.last?.position };
    const finishing = Promise.resolve(this.#pasted).then((hasMarks) => {
      if (hasMarks) outgoing.content = { ...content, isVerbatim: true };
      // The indentation of a first line may belong to pasted code.
      return this.#finish(content.text.replace(/^\s*\n/, ""), !outgoing.content.isVerbatim);
    });
    this.#pasted = undefined;
    this.#files = NONE;
    this.#chat?.setTyping(false);
    this.#queue(client, outgoing, finishing, async (text) => {
      const options = { replyTo: content.reply?.id, thread: content.thread, formatted: !outgoing.content.isVerbatim };
      const send = (chat: Conversation) =>
        preparation ? preparation.send(chat, { ...options, caption: text, accept }) : chat.send(text, options);
      // A text needs the handle only for a moment, and saves the time to open another one.
      const open = preparation ? undefined : this.#chat;
      this.lastSent = (await (open ? send(open) : withConversation(client, conversation, send))).item;
    });
    this.#leave(submission.rest);
    for (const listener of this.#messageListeners) listener();
  }

  /** Resolves when all that the user has sent so far is stored, or has returned to the field. */
  async sent(): Promise<void> {
    await Promise.all(Object.values(this.#sender.ends));
  }

  readonly #fail = (thrown: unknown): void => this.store.update({ error: toError(thrown) });

  #borrow(scope: Scope, { conversation, summary }: OpenConversation): void {
    this.#chat = conversation;
    const follow = (value: ConversationSummary) => scope.follow(() => this.#follow(value, conversation), this.#fail);
    scope.onClose(summary.subscribe(follow));
  }

  async #open(scope: Scope, { client, conversation }: Target): Promise<void> {
    const chat = await client.conversation(conversation);
    scope.onClose(() => chat.close());
    if (scope.isOpen) this.#chat = chat;
    for await (const summary of chat.summaries()) await this.#follow(summary, chat);
  }

  #follow(summary: ConversationSummary, chat: Conversation): Promise<void> {
    this.#summary = summary;
    this.#showRefused();
    return this.draft.followSummary(summary.drafts, chat);
  }

  #setText(text: string, isPasted: boolean): void {
    if (text === this.store.get().text) return;
    // The other members must not take an edit for a new message.
    if (!this.draft.value.edit) this.#chat?.setTyping(text !== "");
    this.draft.change(writing.setText(this.draft.value, text, this.#subject.item?.text));
    if (isPasted) this.paste(text);
  }

  #choose(item: TimelineItem, as: "reply" | "edit"): void {
    this.#subject.choose(item);
    this.draft.change(writing.choose(this.draft.value, item, as));
    this.#countChoice();
  }

  #countChoice(): void {
    this.store.update({ choices: this.store.get().choices + 1 });
  }

  #setFiles(files: readonly ComposerFile[]): void {
    if (!this.target) return;
    this.#files = [...new Set(files)];
    this.#show();
  }

  #send(accept?: Risk): void {
    const { canSend, isCaption, isFormatted, subject } = this.store.get();
    const { edit } = this.draft.value;
    if (!edit) return this.sendMessage(accept);
    const submission = writing.submitEdit(this.draft.value, isCaption, subject?.text);
    if (!this.target || !canSend || !submission) return;
    const { client, conversation } = this.target;
    const { sent, rest } = submission;
    const store = (text: string): Promise<void> =>
      withConversation(client, conversation, async (chat) => {
        const message = subject ?? (edit.position ? await chat.message(edit.position) : undefined);
        await chat.edit(edit.id, text);
        if (message?.delivery === "refused") await chat.retry(edit.id).catch(this.#fail);
      });
    if (sent) this.#queue(client, { content: sent }, this.#finish(sent.editText ?? "", isFormatted), store);
    this.#leave(rest);
  }

  /** Returns the text that the client gets. */
  async #finish(typed: string, isFormatted: boolean): Promise<string> {
    const text = typed.trimEnd();
    return isFormatted && this.#setup.shorthands ? this.#setup.shorthands.expand(text) : text;
  }

  /** Calls `store` when the text of a post is finished, and its turn has come. */
  #queue(client: Client, post: Outgoing, finishing: Promise<string>, store: (text: string) => Promise<void>): void {
    const stored = this.#sender.add(post, async () => {
      post.text = await finishing;
      await store(post.text);
    });
    void keepOpenFor(client, stored);
  }

  /** Shows what stays in the field after a post. */
  #leave(rest: SavedDraft): void {
    this.actions.clearError();
    this.draft.change(rest);
    // Other windows must not keep a text that was sent. The timer lets its message go first.
    if (this.#setup.saveDelayMs) setTimeout(() => void this.draft.save());
  }

  #endSending(failed: readonly Outgoing[]): void {
    const files = failed.flatMap(({ preparation }) => preparation?.files ?? []);
    if (files.length > 0) this.#files = [...new Set([...files, ...this.#files])];
    const draft = failed.reduceRight((rest, { content }) => writing.restore(rest, content), this.draft.value);
    // The stored draft may still have the text of the post.
    if (failed.length > 0 || !this.#setup.keepsUnsaved) this.draft.change({ ...draft });
    else this.#show();
  }

  /** Dismisses a refused edit, but only when the store has the text that the user keeps. */
  #endRefused({ id, position, text }: RefusedEdit, keptAs?: "text" | "edit"): void {
    // A second click must not add the text again.
    if (!this.target || !this.store.get().refusedEdits.some((edit) => edit.id === id)) return;
    this.#dismissing.add(id);
    this.#showRefused();
    this.actions.clearError();
    const end = async (chat: Conversation): Promise<void> => {
      const item = keptAs === "edit" && position ? await chat.message(position) : undefined;
      if (keptAs) this.draft.restore({ ...this.draft.empty, edit: item && { id: item.id, position }, editText: text });
      if (keptAs === "edit") this.#countChoice();
      if (!keptAs || (await this.draft.save())) await chat.cancel(id);
      this.#summary = await chat.summary();
    };
    void withConversation(this.target.client, this.target.conversation, end)
      .catch(this.#fail)
      .then(() => {
        this.#dismissing.delete(id);
        this.#showRefused();
      });
  }

  #showRefused(): void {
    const ids = (edits: readonly RefusedEdit[]): string => edits.map(({ id }) => id).join();
    const refusedEdits = this.#summary?.refusedEdits.filter(({ id }) => !this.#dismissing.has(id)) ?? NONE;
    if (ids(refusedEdits) !== ids(this.store.get().refusedEdits)) this.store.update({ refusedEdits });
  }

  /** Ends the edit of a message that is gone, or the reply to it. Only an expiry takes the user's text. */
  #followSubject(hasExpired: boolean): void {
    const { edit, editText, reply } = this.draft.value;
    const { item } = this.#subject;
    const wanted = edit ?? reply;
    // A reply goes on to a deleted message, which its quote shows.
    if (!wanted || (edit ? item?.kind === "message" : item)) return this.#show();
    if (edit && hasExpired) return this.draft.expireEdit();
    if (editText) this.#setup.onEditMoved?.();
    this.draft.change(writing.removeSubject(this.draft.value, wanted.id));
  }

  #show(): void {
    // This can change the draft.
    this.#subject.follow(this.draft.value.edit ?? this.draft.value.reply, this.#scope && this.target);
    const draft = this.draft.value;
    const subject = this.#subject.item;
    const { outgoing } = this.#sender;
    const text = writing.textOf(draft, subject?.text);
    const isCaption = draft.edit ? !!subject?.files.some(({ kind }) => kind !== "link") : this.#files.length > 0;
    this.store.update({
      text,
      mode: draft.edit ? "edit" : draft.reply ? "reply" : "new",
      subject,
      files: this.#files,
      isCaption,
      isFormatted: draft.edit ? !!subject?.isFormatted : !draft.isVerbatim,
      canSend: (isCaption || text.trim() !== "") && outgoing.length < MAX_OUTGOING,
      isSending: outgoing.length > 0,
      outgoing,
    });
  }
}
