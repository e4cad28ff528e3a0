// The unfinished writing of a conversation or a thread. `draft-store.ts` stores it.

import { signal } from "@preact/signals";
import type { SavedDraft, TimelineItem } from "rove-client";
import type { Chat, Pane } from "../content/model.ts";
import { Tray } from "../files/tray.ts";
import { UNSAVED } from "../state/session.ts";
import { NO_MESSAGE, choose, restore } from "../../../../client-lib/react/src/hooks/writing.ts";

/** A message or an edit between Enter and the client's store. */
export interface Sending {
  readonly content: SavedDraft;
  /** The newest position before it was sent. */
  readonly after?: number;
  /** The text that the client gets, with its emoji. */
  text?: string;
}

/** Drafts last as long as the page, so slow work ends in the right one after a change of chat. */
export const drafts = signal<readonly Draft[]>([]);

export const draftOf = (chat: Chat, pane: Pane) => Draft.of(chat.conversation.id, pane.root);

export class Draft {
  /** True until the store has the writing of the last page. It may still have a sent text. */
  static isStoreBehind = !!localStorage[UNSAVED];

  readonly content;
  readonly empty: SavedDraft;
  /** The last version that the client has given or stored. Any other `content` is unsaved. */
  base: SavedDraft;
  /** The version that the client is storing. */
  saving?: SavedDraft;
  /** True while an input method composes a word. A new text in the field would break it off. */
  isComposing?: boolean;
  /** The last known version of an answered or edited message. */
  readonly known = signal<TimelineItem>();
  /** Counts the user's changes of the subject. Only those give the field the focus. */
  readonly choices = signal(0);
  readonly tray = new Tray();
  readonly sending = new Set<Sending>();

  private constructor(
    readonly conversation: string,
    thread?: number,
  ) {
    this.content = signal<SavedDraft>((this.base = this.empty = { thread, ...NO_MESSAGE }));
  }

  static of(conversation: string, thread?: number): Draft {
    let draft = drafts.peek().find((it) => it.conversation === conversation && it.empty.thread === thread);
    if (!draft) drafts.value = [...drafts.peek(), (draft = new Draft(conversation, thread))];
    return draft;
  }

  /** The message that the field edits or answers, once it is loaded. */
  get item(): TimelineItem | undefined {
    const { edit, reply } = this.content.value;
    return this.known.value?.id === (edit ?? reply)?.id ? this.known.value : undefined;
  }

  change(changes: Partial<SavedDraft>): void {
    this.content.value = { ...this.content.peek(), ...changes };
  }

  /** Takes the stored version. If this tab has changes, its next save merges both instead. */
  follow(stored: readonly SavedDraft[]): void {
    if (this.content.peek() !== this.base || this.isComposing || Draft.isStoreBehind) return;
    this.content.value = this.base = stored.find(({ thread }) => thread === this.empty.thread) ?? this.empty;
  }

  /** Begins a reply or an edit. */
  choose(item: TimelineItem, as: "reply" | "edit"): void {
    this.known.value = item;
    this.change(choose(this.content.peek(), item, as));
    this.choices.value++;
  }

  /** Puts back what could not be sent, before any text that the user has written since. */
  restore(sent: SavedDraft): void {
    this.change(restore(this.content.peek(), sent));
  }
}
