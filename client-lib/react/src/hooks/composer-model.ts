// The state and the actions of the field in which a user writes. `writing.ts` has the rules for the
// draft, and the client's store merges the drafts of several windows.

import type { Client, Conversation, RefusedEdit, Risk, RoveError, SavedDraft, TimelineItem } from "rove-client";
import { keepOpenFor, withConversation } from "./pending.ts";
import { Scope, toError } from "./scope.ts";
import { NONE, Store } from "./store.ts";
import * as writing from "./writing.ts";

/** Limit of the posts between the field and the store: far more than a user sends in one write. */
const MAX_SUBMISSIONS = 1_000;

/** A file to send: a `Blob` or a `File` in a browser, and a description on React Native. */
export type ComposerFile = Parameters<Conversation["sendFiles"]>[0][number];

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
  readonly canSend: boolean;
  /** True until the device has stored all sent messages. Large files take a while. */
  readonly isSending: boolean;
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
  /** Drops a refused edit. */
  readonly dismiss: (edit: RefusedEdit) => void;
  readonly clearError: () => void;
}

export interface ComposerTarget {
  readonly client: Client;
  /** The id of the conversation. */
  readonly conversation: string;
  readonly thread: number | undefined;
}

/** A message or an edit between the field and the client's store. */
interface Submission {
  readonly sent: SavedDraft;
  readonly files: readonly ComposerFile[];
  readonly accept?: Risk;
}

const EMPTY_FIELD: ComposerState = {
  text: "",
  mode: "new",
  subject: undefined,
  choices: 0,
  files: NONE,
  canSend: false,
  isSending: false,
  refusedEdits: NONE,
  error: undefined,
};

function isSameDraft(one: SavedDraft, other: SavedDraft): boolean {
  const isSameEdit = one.edit?.id === other.edit?.id && one.editText === other.editText;
  return (
    isSameEdit && one.text === other.text && one.isVerbatim === other.isVerbatim && one.reply?.id === other.reply?.id
  );
}

async function post(chat: Conversation, { sent, files, accept }: Submission): Promise<void> {
  const options = { replyTo: sent.reply?.id, thread: sent.thread, formatted: !sent.isVerbatim };
  // The indentation of a first line may belong to pasted code.
  const text = sent.text.replace(/^\s*\n/, "").trimEnd();
  chat.setTyping(false);
  if (sent.edit) await chat.edit(sent.edit.id, (sent.editText ?? "").trimEnd());
  else if (files.length > 0) await chat.sendFiles(files, { ...options, caption: text, accept });
  else await chat.send(text, options);
}

export class ComposerModel {
  readonly store: Store<ComposerState> = new Store(EMPTY_FIELD);
  readonly target: ComposerTarget | undefined;
  readonly #empty: SavedDraft;
  #draft: SavedDraft;
  /** The last `#draft` that was saved or loaded. Any other one is unsaved. */
  #saved: SavedDraft;
  /** The stored form of `#saved`. It also has the captions of `#withFiles`. */
  #base: SavedDraft;
  #files: readonly ComposerFile[] = NONE;
  /** The posts without files that are not stored yet, oldest first. */
  readonly #submissions: Submission[] = [];
  /** Those with files. Their encryption may take minutes, so nothing else waits for them. */
  readonly #withFiles: Submission[] = [];
  #isStoring = false;
  /** The loaded message that the draft edits, or else answers. */
  #subject: TimelineItem | undefined;
  #watch: { readonly id: string; readonly scope: Scope } | undefined;
  /** The number of mounted components. The next two fields are present while there are any. */
  #users = 0;
  #scope: Scope | undefined;
  #chat: Conversation | undefined;
  readonly #messageListeners = new Set<() => void>();

  readonly actions: ComposerActions = {
    setText: (text, options) => this.#setText(text, options?.isPasted ?? false),
    reply: (item) => this.#choose(item, "reply"),
    edit: (item) => this.#choose(item, "edit"),
    cancel: () => this.#change(writing.cancel(this.#draft)),
    attach: (files) => this.#setFiles([...new Set([...this.#files, ...files])]),
    detach: (file) => this.#setFiles(this.#files.filter((other) => other !== file)),
    send: () => this.#send(),
    acceptRisk: () => this.#send((this.store.get().error as RoveError | undefined)?.risk),
    recover: (edit) => this.#endRefused(edit, edit.text),
    dismiss: (edit) => this.#endRefused(edit, ""),
    clearError: () => this.store.update({ error: undefined }),
  };

  /** Without a target, the field stays empty. */
  constructor(target: ComposerTarget | undefined) {
    this.target = target;
    this.#empty = { ...writing.NO_MESSAGE, thread: target?.thread };
    this.#draft = this.#empty;
    this.#saved = this.#empty;
    this.#base = this.#empty;
  }

  /** True if no component uses the model, and the store has everything that it holds. */
  get isDisposable(): boolean {
    const isUsed = this.#users > 0 || this.#messageListeners.size > 0;
    return !isUsed && this.#files.length === 0 && this.#isSaved();
  }

  /** Calls `listener` when the user sends a new message. Returns a function that stops this. */
  onNewMessage(listener: () => void): () => void {
    this.#messageListeners.add(listener);
    return () => void this.#messageListeners.delete(listener);
  }

  /** Follows the stored draft for one component. Returns a function that stops this. */
  start(): () => void {
    const target = this.target;
    if (target && this.#users++ === 0) {
      const scope = new Scope();
      this.#scope = scope;
      scope.follow(() => this.#followSummary(scope, target), this.#fail);
      this.#show();
    }
    return () => {
      if (!target || --this.#users > 0) return;
      if (this.#draft.text) this.#chat?.setTyping(false);
      this.#scope?.close();
      this.#scope = undefined;
      this.#chat = undefined;
      // The message may be deleted while no feed watches it.
      this.#subject = undefined;
      this.#show();
    };
  }

  readonly #fail = (thrown: unknown): void => this.store.update({ error: toError(thrown) });

  #isSaved(): boolean {
    return this.#draft === this.#saved && !this.#isStoring && this.#withFiles.length === 0;
  }

  async #followSummary(scope: Scope, { client, conversation, thread }: ComposerTarget): Promise<void> {
    const chat = await client.conversation(conversation);
    scope.onClose(() => chat.close());
    if (scope.isOpen) this.#chat = chat;
    const own = (drafts: readonly SavedDraft[]): SavedDraft => drafts.find((it) => it.thread === thread) ?? this.#empty;
    const ids = (edits: readonly RefusedEdit[]): string => edits.map((edit) => edit.id).join();
    for await (const { drafts, refusedEdits } of chat.summaries()) {
      if (ids(refusedEdits) !== ids(this.store.get().refusedEdits)) this.store.update({ refusedEdits });
      const base = this.#base;
      if (!this.#isSaved() || isSameDraft(own(drafts), base)) continue;
      // This summary may be older than the last save, and would then undo the user's last keys.
      const stored = own((await chat.summary()).drafts);
      if (this.#isSaved() && this.#base === base) this.#adopt(stored);
    }
  }

  #adopt(stored: SavedDraft): void {
    this.#draft = stored;
    this.#saved = stored;
    this.#base = stored;
    this.#show();
  }

  #setText(text: string, isPasted: boolean): void {
    if (text === this.store.get().text) return;
    // The other members must not take an edit for a new message.
    if (!this.#draft.edit) this.#chat?.setTyping(text !== "");
    const draft = writing.setText(this.#draft, text, this.#subject?.text);
    if (!isPasted || draft.edit || draft.isVerbatim || !text) return this.#change(draft);
    // The user may send before the check ends. A text without marks looks the same either way.
    this.#change({ ...draft, isVerbatim: true });
    this.target?.client.hasMarks(text).then((hasMarks) => {
      if (!hasMarks && this.#draft.text === text) this.#change({ ...this.#draft, isVerbatim: false });
    }, this.#fail);
  }

  #choose(item: TimelineItem, as: "reply" | "edit"): void {
    this.#subject = item;
    this.#change(writing.choose(this.#draft, item, as));
    this.store.update({ choices: this.store.get().choices + 1 });
  }

  #setFiles(files: readonly ComposerFile[]): void {
    if (!this.target) return;
    this.#files = files;
    this.#show();
  }

  /** Returns the draft that stays and the post that leaves, if the field can be sent. */
  #submission(): writing.Submission | undefined {
    if (this.#submissions.length + this.#withFiles.length >= MAX_SUBMISSIONS) return undefined;
    if (!this.#draft.edit) return writing.submitMessage(this.#draft, this.#files.length > 0);
    const isCaption = this.#subject?.files.some((file) => file.kind !== "link") ?? false;
    return writing.submitEdit(this.#draft, isCaption, this.#subject?.text);
  }

  #send(accept?: Risk): void {
    const submission = this.#submission();
    if (!submission) return;
    const { rest, sent } = submission;
    if (sent && !sent.edit && this.#files.length > 0) this.#sendFiles({ sent, files: this.#files, accept });
    else if (sent) this.#submissions.push({ sent, files: NONE });
    if (sent && !sent.edit) {
      this.#files = NONE;
      for (const listener of this.#messageListeners) listener();
    }
    this.actions.clearError();
    this.#change(rest);
  }

  #sendFiles(submission: Submission): void {
    const target = this.target;
    if (!target || this.#withFiles.push(submission) > 1) return;
    const postAll = async (): Promise<void> => {
      while (this.#withFiles.length > 0) {
        const isStored = await this.#post(target, this.#withFiles[0]!);
        const ended = this.#withFiles.shift()!;
        if (!isStored) this.#restore(ended);
        // The stored draft still has the caption.
        this.#change({ ...this.#draft });
      }
    };
    void keepOpenFor(target.client, postAll());
  }

  /** Dismisses a refused edit, but only when the store has the text that the user keeps. */
  #endRefused(edit: RefusedEdit, kept: string): void {
    const { refusedEdits } = this.store.get();
    if (!this.target || !refusedEdits.some(({ id }) => id === edit.id)) return;
    const { client, conversation, thread } = this.target;
    // A second click must not add the text again.
    this.store.update({ refusedEdits: refusedEdits.filter(({ id }) => id !== edit.id), error: undefined });
    withConversation(client, conversation, async (chat) => {
      const base = (await chat.summary()).drafts.find((draft) => draft.thread === thread) ?? this.#empty;
      if (kept) await client.updateDraft(conversation, writing.restore(base, { ...this.#empty, text: kept }), base);
      await chat.cancel(edit.id);
    }).catch((thrown) => this.store.update({ refusedEdits, error: toError(thrown) }));
  }

  /** Shows a new draft at once, and then stores it. */
  #change(draft: SavedDraft): void {
    if (!this.target) return;
    this.#draft = draft;
    this.#show();
    if (!this.#isStoring) void keepOpenFor(this.target.client, this.#storeAll(this.target));
  }

  /** Stores the posts and the draft, one at a time. A failed save waits for the next change. */
  async #storeAll(target: ComposerTarget): Promise<void> {
    this.#isStoring = true;
    let tried: SavedDraft | undefined;
    while (this.#submissions.length > 0 || (this.#draft !== this.#saved && this.#draft !== tried)) {
      if (this.#submissions.length > 0) {
        await this.#postAll(target);
      } else {
        tried = this.#draft;
        await this.#save(target).catch(this.#fail);
      }
    }
    this.#isStoring = false;
  }

  /** Stores the posts in their order. Those that fail return to the field together. */
  async #postAll(target: ComposerTarget): Promise<void> {
    const failed: Submission[] = [];
    while (this.#submissions.length > 0) {
      const submission = this.#submissions[0]!;
      if (!(await this.#post(target, submission))) failed.unshift(submission);
      this.#submissions.shift();
    }
    for (const submission of failed) this.#restore(submission);
    this.#show();
  }

  /** Returns whether the post is stored. */
  async #post({ client, conversation }: ComposerTarget, submission: Submission): Promise<boolean> {
    try {
      await withConversation(client, conversation, (chat) => post(chat, submission));
      return true;
    } catch (thrown) {
      this.#fail(thrown);
      return false;
    }
  }

  #restore({ sent, files }: Submission): void {
    this.#draft = writing.restore(this.#draft, sent);
    this.#files = [...new Set([...files, ...this.#files])];
  }

  async #save({ client, conversation }: ComposerTarget): Promise<void> {
    const saving = this.#draft;
    const stored = this.#withFiles.reduceRight((draft, { sent }) => writing.restore(draft, sent), saving);
    const merged = await client.updateDraft(conversation, stored, this.#base);
    this.#saved = saving;
    this.#base = stored;
    if (this.#draft === stored && this.#submissions.length === 0) this.#adopt(merged);
  }

  #show(): void {
    const { edit, reply } = this.#draft;
    if (this.#subject?.id !== (edit ?? reply)?.id) this.#subject = undefined;
    this.#watchSubject();
    this.store.update({
      text: writing.textOf(this.#draft, this.#subject?.text),
      mode: edit ? "edit" : reply ? "reply" : "new",
      subject: this.#subject,
      files: this.#files,
      canSend: this.#submission() !== undefined,
      isSending: this.#submissions.length + this.#withFiles.length > 0,
    });
  }

  /** Loads the message that the draft edits or answers, and follows its changes. */
  #watchSubject(): void {
    const wanted = this.#scope && (this.#draft.edit ?? this.#draft.reply);
    if (wanted?.id === this.#watch?.id) return;
    this.#watch?.scope.close();
    this.#watch = undefined;
    if (!wanted || !this.target) return;
    const { client, conversation } = this.target;
    const scope = new Scope();
    // The item of a timeline shows an unsent edit, which a loaded message lacks.
    const watch = { ...wanted, conversation, hasCopy: !!this.#subject, expiresMs: this.#subject?.expiresMs };
    this.#watch = { id: wanted.id, scope };
    scope.follow(() =>
      scope.read(client.watchMessages([watch]), ([watched]) => {
        if (watched) this.#followSubject(wanted.id, watched.item);
      }),
    );
  }

  #followSubject(id: string, newest: TimelineItem | undefined): void {
    if (newest?.kind === "message") {
      if (newest.text !== this.#subject?.text) this.#subject = { ...newest, id };
      return this.#show();
    }
    // The edit of a disappearing message disappears with it. Any other text of the user stays.
    const dropsEdit = this.#draft.edit?.id === id && this.#subject?.expiresMs !== undefined && !newest;
    this.#change(writing.removeSubject(dropsEdit ? writing.cancel(this.#draft) : this.#draft, id));
  }
}
