// The composer model of each conversation and thread, with the page's emoji and its tray.

import { type ReadonlySignal, signal } from "@preact/signals";
import { ComposerModel, type ComposerState } from "rove-client/models";
import { t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import type { Chat, Pane } from "../content/model.ts";
import { emoji } from "../emoji/popup.tsx";
import { Tray } from "../files/tray.ts";
import { ignore } from "../state/errors.ts";
import { bind } from "../state/models.ts";
import { UNSAVED, client } from "../state/session.ts";

/** 400 ms: a few keys, so that not every key writes to the store. */
const SAVE_MS = 400;

/** 2 s: the longest wait for the list of emoji. After it, a name is sent as text. */
const EMOJI_MS = 2_000;

/** Matches the name of an emoji, or its beginning. */
export const EMOJI_NAME = /(?<![a-z\d:]):[\w+-]/i;

/** Matches a whole name. The page replaces such names, and the client knows nothing of them. */
const WHOLE_EMOJI_NAME = /(?<![a-z\d:]):[\w+-]+:/i;

async function withEmoji(text: string): Promise<string> {
  if (!EMOJI_NAME.test(text)) return text;
  const loading = emoji.load().then((it) => it.loadFor(text));
  await Promise.race([loading.catch(ignore), new Promise((resolve) => setTimeout(resolve, EMOJI_MS))]);
  return emoji.loaded.value?.withEmoji(text) ?? text;
}

/** Editors last as long as the page, so slow work ends in the right one after a change of chat. */
export const editors = signal<readonly Editor[]>([]);

export const editorOf = (chat: Chat, pane: Pane) => Editor.of(chat.conversation.id, pane.root);

/** Present until the store has the writing of the last page, because it may still have a sent text. */
let waiting: (() => void)[] | undefined = localStorage[UNSAVED] ? [] : undefined;

/** Lets the drafts follow the store. */
export function followStore(): void {
  for (const release of waiting ?? []) release();
  waiting = undefined;
}

export class Editor {
  readonly model: ComposerModel;
  readonly state: ReadonlySignal<ComposerState>;
  readonly tray: Tray;

  private constructor(
    readonly conversation: string,
    readonly thread?: number,
  ) {
    this.model = new ComposerModel(
      { client, conversation, thread },
      {
        saveDelayMs: SAVE_MS,
        keepsUnsaved: true,
        shorthands: { occurIn: (text) => WHOLE_EMOJI_NAME.test(text), expand: withEmoji },
        prepare: () => this.tray.prepare(),
        onEditMoved: () => toast(t("The message is gone. Your text is now the draft of a new one.")),
      },
    );
    this.state = bind(this.model.store);
    this.tray = new Tray(this.model, this.state);
    waiting?.push(this.model.draft.hold(), () => void this.model.draft.save());
  }

  static of(conversation: string, thread?: number): Editor {
    let editor = editors.peek().find((it) => it.conversation === conversation && it.thread === thread);
    if (!editor) editors.value = [...editors.peek(), (editor = new Editor(conversation, thread))];
    return editor;
  }
}
