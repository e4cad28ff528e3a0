// The content of a composer: its draft, its files, its edits, and sending it.

import { signal } from "@preact/signals";
import type { TimelineItem } from "rove-client";
import { emoji } from "../emoji/popup.tsx";
import { Tray } from "../files/tray.ts";
import { attempt, ignore } from "../state/errors.ts";
import type { Chat, Pane } from "./model.ts";

/** 400 ms: a pause in typing, so that not every key writes to the store. */
const SAVE_MS = 400;

/** 2 s: the longest wait for the list of emoji. After it, a name is sent as text. */
const EMOJI_MS = 2_000;

/** What may be the name of an emoji, or its beginning. */
export const EMOJI_NAME = /(?<![a-z\d:]):[\w+-]/i;

/** The client stores one draft for a conversation. Those of threads last as long as the page. */
const threadDrafts = new Map<string, string>();

export class Editor {
  readonly text = signal("");
  /** True after a paste that contains marks. They would damage a password or a program. */
  readonly isVerbatim = signal(false);
  readonly tray: Tray;
  /** The text of the next new message. It waits here during an edit. */
  #draft: string;
  #isEditing = false;
  #timer?: ReturnType<typeof setTimeout>;

  constructor(
    readonly chat: Chat,
    readonly pane: Pane,
  ) {
    this.#draft = pane.root ? (threadDrafts.get(this.#key) ?? "") : chat.summary.peek().draft;
    this.text.value = this.#draft;
    this.tray = Tray.of(this.#key);
  }

  get #key(): string {
    return `${this.chat.conversation.id}/${this.pane.root}`;
  }

  /** True if the message that is written or edited has files. Its text may then be empty. */
  get isCaption(): boolean {
    const { item, isEdit } = this.pane.subject.value ?? {};
    return isEdit ? item!.files.some(({ kind }) => kind !== "link") : this.tray.files.value.length > 0;
  }

  type(text: string): void {
    this.text.value = text;
    if (!text) this.isVerbatim.value = false;
    if (this.#isEditing) return;
    this.#draft = text;
    this.chat.conversation.setTyping(!!text);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(this.save, SAVE_MS);
  }

  /** Shows the text of a message to edit, or the draft again. */
  edit(item?: TimelineItem): void {
    this.#isEditing = !!item;
    this.text.value = item?.text ?? this.#draft;
  }

  /** Takes the newest version of the answered or edited message. What the user has typed stays. */
  follow(newest?: TimelineItem): void {
    const { subject } = this.pane;
    if (!subject.value) return;
    const { item, isEdit } = subject.value;
    const typed = this.#isEditing && this.text.value !== item.text && this.text.value;
    if (newest?.kind === "message") {
      if (isEdit && !typed && newest.text !== item.text) subject.value = { item: newest, isEdit };
    } else if (isEdit || !newest) {
      this.edit();
      if (typed) this.type([this.#draft, typed].filter(Boolean).join("\n"));
      subject.value = undefined;
    }
  }

  /** Saves the draft, if it has changed. */
  readonly save = (): void => {
    if (!this.#timer) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.pane.root) threadDrafts.set(this.#key, this.#draft);
    else this.chat.conversation.saveDraft(this.#draft).catch(ignore);
  };

  /** True if marks and the names of emoji count in the text. */
  get isFormatted(): boolean {
    const { item, isEdit } = this.pane.subject.value ?? {};
    return isEdit ? item!.isFormatted : !this.isVerbatim.value;
  }

  async submit(): Promise<void> {
    if (this.isFormatted && EMOJI_NAME.test(this.text.value)) {
      const loading = emoji.load().then((it) => it.loadFor(this.text.value));
      await Promise.race([loading.catch(ignore), new Promise((resolve) => setTimeout(resolve, EMOJI_MS))]);
    }
    const { conversation } = this.chat;
    const { subject, sent, root } = this.pane;
    const about = subject.value;
    const typed = this.text.value.trimEnd();
    const text = (this.isFormatted && emoji.loaded.value?.withEmoji(typed)) || typed;
    const { isCaption } = this;
    if (!text && !isCaption) return;
    subject.value = undefined;
    if (about?.isEdit) {
      // The page does not show the data of an app, so an edit keeps it.
      const { dataType, data } = about.item;
      if (typed !== about.item.text) await attempt(conversation.edit(about.item.id, text, { dataType, data }));
      return;
    }
    const options = { replyTo: about?.item.id, thread: root, formatted: !this.isVerbatim.value };
    const sending = isCaption
      ? this.tray.send(conversation.id, { ...options, caption: text }, () => void this.submit())
      : attempt(conversation.send(text, options));
    this.type("");
    this.save();
    sent.value++;
    if (await sending) return;
    // The device has not stored the message, so its text must not be lost.
    this.type([text, this.#draft].filter(Boolean).join("\n"));
    subject.value ??= about;
  }
}
