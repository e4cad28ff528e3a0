// The field of a composer: what it shows of its draft, and sending that.

import type { Post, SavedDraft } from "rove-client";
import type { Chat, Pane } from "../content/model.ts";
import { emoji } from "../emoji/popup.tsx";
import { loadExtras } from "../later.tsx";
import { attempt, ignore } from "../state/errors.ts";
import { client } from "../state/session.ts";
import { type Draft, type Sending, draftOf } from "./draft.ts";
import { cancel, setText, submitEdit, submitMessage, textOf } from "../../../../client-lib/react/src/hooks/writing.ts";

/** 2 s: the longest wait for the list of emoji. After it, a name is sent as text. */
const EMOJI_MS = 2_000;

/** Matches the name of an emoji, or its beginning. */
export const EMOJI_NAME = /(?<![a-z\d:]):[\w+-]/i;

/** Matches a whole name. The page replaces such names, and the client knows nothing of them. */
const WHOLE_EMOJI_NAME = /(?<![a-z\d:]):[\w+-]+:/i;

/** The wait for the list of emoji. Later messages wait too, so they keep their order. */
let naming: Promise<unknown> | undefined;

export class Editor {
  readonly draft: Draft;
  /** The id of the last message from this field. */
  lastSent?: string;
  /** The pasted texts that the client is examining. */
  readonly #pastes = new Set<Promise<void>>();

  constructor(
    readonly chat: Chat,
    readonly pane: Pane,
  ) {
    this.draft = draftOf(chat, pane);
    this.draft.follow(chat.summary.peek().drafts);
  }

  get isEdit(): boolean {
    return !!this.draft.content.value.edit;
  }

  get text(): string {
    return textOf(this.draft.content.value, this.draft.item?.text);
  }

  /** True if the message that is written or edited has files. Its text may then be empty. */
  get isCaption(): boolean {
    const { item, tray } = this.draft;
    return this.isEdit ? !!item?.files.some(({ kind }) => kind !== "link") : tray.files.value.length > 0;
  }

  /** True if marks and the names of emoji count in the text. */
  get isFormatted(): boolean {
    return this.isEdit ? !!this.draft.item?.isFormatted : !this.draft.content.value.isVerbatim;
  }

  type(text: string): void {
    const { draft } = this;
    draft.change(setText(draft.content.value, text, draft.item?.text));
    if (!this.isEdit) this.chat.conversation.setTyping(!!text);
  }

  /** Switches formatting off if it could change a pasted text. */
  paste(text: string): void {
    if (this.isEdit) return;
    const hasMarks = client.hasMarks(text).catch(() => true);
    const examined: Promise<void> = hasMarks.then((has) => {
      this.#pastes.delete(examined);
      if (has || WHOLE_EMOJI_NAME.test(text)) this.draft.change({ isVerbatim: true });
    });
    this.#pastes.add(examined);
  }

  /** Drops the edit, or else the quote. */
  cancel(): void {
    this.draft.change(cancel(this.draft.content.value));
    this.draft.choices.value++;
  }

  submit(): void {
    if (!this.isEdit) return this.sendMessage();
    const { chat, draft, isFormatted } = this;
    const { item } = draft;
    const { rest, sent } = submitEdit(draft.content.value, this.isCaption, item?.text) ?? {};
    if (!rest) return;
    draft.change(rest);
    draft.choices.value++;
    if (!sent) return;
    this.#send(sent, isFormatted, async (text) =>
      (await loadExtras()).sendEdit(chat.conversation, sent.edit!, item, text),
    );
  }

  /** Sends the new message, also while an edit has the field. */
  sendMessage(): void {
    if (this.#pastes.size > 0) return void Promise.all(this.#pastes).then(() => this.sendMessage());
    const { chat, draft, pane } = this;
    const { conversation } = chat;
    const files = draft.tray.take();
    const submission = submitMessage(draft.content.value, !!files);
    if (!submission) return;
    const content = submission.sent;
    const options = { replyTo: content.reply?.id, thread: pane.root, formatted: !content.isVerbatim };
    this.#send(content, options.formatted, async (caption) => {
      const post: Post = await (files
        ? files.send(conversation.id, { ...options, caption }, () => this.sendMessage())
        : conversation.send(caption, options));
      this.lastSent = post.item;
    });
    draft.change(submission.rest);
    conversation.setTyping(false);
    pane.sent.value++;
  }

  /** Gives a text to `store`. If the device does not store it, the draft gets it back. */
  #send(content: SavedDraft, isFormatted: boolean, store: (text: string) => Promise<unknown>): void {
    const { chat, draft } = this;
    const typed = (content.editText ?? content.text).trimEnd();
    if (isFormatted && EMOJI_NAME.test(typed)) {
      const loading = emoji.load().then((it) => it.loadFor(typed));
      const limit = new Promise((resolve) => setTimeout(resolve, EMOJI_MS));
      naming = Promise.all([naming, Promise.race([loading.catch(ignore), limit])]).then(ignore);
    }
    const sending: Sending = { content, after: chat.summary.peek().last?.position };
    const run = async () => {
      await naming;
      sending.text = (isFormatted && emoji.loaded.value?.withEmoji(typed)) || typed;
      if (!(await attempt(store(sending.text)))) draft.restore(content);
      draft.sending.delete(sending);
    };
    draft.sending.add(sending);
    chat.sent = Promise.all([chat.sent, run()]).then(ignore);
  }
}
