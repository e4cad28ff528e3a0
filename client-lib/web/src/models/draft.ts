// The draft of a composer, and its exchange with the client's store. That store merges the drafts
// of several windows.

import type { Conversation } from "../conversation.ts";
import type { SavedDraft } from "../types.ts";
import { keepOpenFor } from "./pending.ts";
import { toError } from "./scope.ts";
import type { Target } from "./target.ts";
import * as writing from "./writing.ts";

/** What a draft needs of its composer. */
interface DraftOwner {
  readonly saveDelayMs: number;
  /** Resolves when a save may begin. */
  beforeSave(): Promise<unknown> | undefined;
  /** Adds the sent texts that the store must still keep. */
  withUnsent(draft: SavedDraft): SavedDraft;
  onChange(): void;
  onError(error: Error): void;
}

function isSameDraft(one: SavedDraft, other: SavedDraft): boolean {
  const isSameEdit = one.edit?.id === other.edit?.id && one.editText === other.editText;
  const isSamePlace = one.edit?.position === other.edit?.position && one.reply?.position === other.reply?.position;
  const isSameMessage = one.text === other.text && one.isVerbatim === other.isVerbatim;
  return isSameEdit && isSamePlace && isSameMessage && one.reply?.id === other.reply?.id;
}

export class Draft {
  readonly empty: SavedDraft;
  readonly #target: Target | undefined;
  readonly #owner: DraftOwner;
  #value: SavedDraft;
  /** The last `#value` that was saved or loaded. Any other one is unsaved. */
  #saved: SavedDraft;
  /** The stored form of `#saved`. */
  #base: SavedDraft;
  /** The version that the client is storing. */
  #storing: SavedDraft | undefined;
  #saves: Promise<void> | undefined;
  #isDue = false;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #holds = 0;
  /** The error of the failed saves since the last success. */
  #failure: Error | undefined;

  /** @internal */
  constructor(target: Target | undefined, owner: DraftOwner) {
    this.#target = target;
    this.#owner = owner;
    this.empty = { ...writing.NO_MESSAGE, thread: target?.thread };
    this.#value = this.empty;
    this.#saved = this.empty;
    this.#base = this.empty;
  }

  get value(): SavedDraft {
    return this.#value;
  }

  get isSaved(): boolean {
    return this.#value === this.#saved;
  }

  /** The last stored version, and the later ones. The store may have any of them. */
  get versions(): readonly SavedDraft[] {
    return [...new Set([this.#base, this.#storing ?? this.#base, this.#value])];
  }

  /** Shows a new version at once, and then saves it. */
  change(draft: SavedDraft): void {
    if (!this.#target) return;
    this.#value = draft;
    this.#owner.onChange();
    const { saveDelayMs } = this.#owner;
    if (saveDelayMs > 0) this.#timer ??= setTimeout(() => void this.save(), saveDelayMs);
    else void this.save();
  }

  /** Puts back what could not be sent, before any text that the user has written since. */
  restore(sent: SavedDraft): void {
    this.change(writing.restore(this.#value, sent));
  }

  /** Saves the changes now, and returns whether that has succeeded. The next change tries again. */
  async save(): Promise<boolean> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (!this.#target || this.isSaved) return true;
    this.#isDue = true;
    await (this.#saves ??= keepOpenFor(this.#target.client, this.#saveAll(this.#target)));
    return !this.#failure;
  }

  /** Takes its version among the stored drafts. If it has changes, its next save merges both. */
  follow(stored: readonly SavedDraft[]): void {
    if (!this.isSaved || this.#holds > 0) return;
    this.#value = this.#own(stored);
    this.#saved = this.#value;
    this.#base = this.#value;
    this.#owner.onChange();
  }

  /**
   * Keeps the changes of other windows out of the field, such as while an input method composes a
   * word. Returns a function that ends this; call it once.
   */
  hold(): () => void {
    this.#holds++;
    return () => {
      this.#holds--;
      // The result of a save has the changes of the others.
      this.change({ ...this.#value });
    };
  }

  /**
   * Follows the drafts of a summary. It reads them again, because the summary may be older than the
   * last save, and would then undo the user's last keys.
   * @internal
   */
  async followSummary(drafts: readonly SavedDraft[], chat: Conversation): Promise<void> {
    const base = this.#base;
    if (!this.isSaved || isSameDraft(this.#own(drafts), base)) return;
    const summary = await chat.summary();
    if (this.#base === base) this.follow(summary.drafts);
  }

  /**
   * Drops the edit of an expired message. The client erases the stored edit with its message, so a
   * wrong clock only hides both.
   * @internal
   */
  expireEdit(): void {
    if (this.#base.edit?.id === this.#value.edit?.id) this.#base = writing.cancel(this.#base);
    this.change(writing.cancel(this.#value));
  }

  #own(drafts: readonly SavedDraft[]): SavedDraft {
    return drafts.find(({ thread }) => thread === this.empty.thread) ?? this.empty;
  }

  async #saveAll(target: Target): Promise<void> {
    while (this.#isDue) {
      await this.#owner.beforeSave();
      this.#isDue = false;
      if (!this.isSaved) await this.#saveOnce(target);
    }
    this.#saves = undefined;
  }

  async #saveOnce({ client, conversation }: Target): Promise<void> {
    const value = this.#value;
    const stored = this.#owner.withUnsent(value);
    this.#storing = stored;
    try {
      const merged = await client.updateDraft(conversation, stored, this.#base);
      this.#failure = undefined;
      this.#saved = value;
      this.#base = stored;
      if (stored === value) this.follow([merged]);
    } catch (thrown) {
      // The same object lets an app tell the user only once.
      this.#owner.onError((this.#failure ??= toError(thrown)));
    } finally {
      this.#storing = undefined;
    }
  }
}
