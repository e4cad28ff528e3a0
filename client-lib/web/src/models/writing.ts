// The changes of a draft, as `Composer` of the client core makes them.
//
// The core runs in a worker or on another thread, and a text field cannot wait for it.
// `test/node/writing.test.ts` holds this file to the cases of the core.

import type { DraftSubject, SavedDraft } from "../types.ts";

export const NO_MESSAGE = { text: "", isVerbatim: false, reply: undefined };
const NO_EDIT = { edit: undefined, editText: undefined };

/** The draft that stays in the field, and the message or the edit to post. */
export interface Submission {
  readonly rest: SavedDraft;
  readonly sent?: SavedDraft;
}

const lines = (...texts: (string | undefined)[]) => texts.filter(Boolean).join("\n");

/** Ends an edit that the user has neither sent nor cancelled. A changed text stays. */
const endEdit = (draft: SavedDraft): SavedDraft => ({ ...draft, ...NO_EDIT, text: lines(draft.text, draft.editText) });

/** Returns the text of the field. `original` is the text of the edited message. */
export function textOf({ text, edit, editText }: SavedDraft, original?: string): string {
  return edit ? (editText ?? original ?? "") : text;
}

export function setText(draft: SavedDraft, text: string, original?: string): SavedDraft {
  // A copy of the unchanged text would outlive a deletion of its message.
  if (draft.edit) return { ...draft, editText: text === original ? undefined : text };
  return { ...draft, text, isVerbatim: draft.isVerbatim && !!text };
}

/** Begins a reply or an edit. */
export function choose(draft: SavedDraft, { id, position }: DraftSubject, as: "reply" | "edit"): SavedDraft {
  const continues = as === "edit" && draft.edit?.id === id;
  return { ...(continues ? draft : endEdit(draft)), [as]: { id, position } };
}

/** Drops the edit, or else the reply. */
export function cancel(draft: SavedDraft): SavedDraft {
  return draft.edit ? { ...draft, ...NO_EDIT } : { ...draft, reply: undefined };
}

/** Ends the edit of a message that is gone, and the reply to it. The user's text stays. */
export function removeSubject(draft: SavedDraft, id: string): SavedDraft {
  const rest = draft.edit?.id === id ? endEdit(draft) : draft;
  return rest.reply?.id === id ? { ...rest, reply: undefined } : rest;
}

/** Takes the new message out of a draft. Returns nothing if it is empty. */
export function submitMessage(draft: SavedDraft, isCaption: boolean): Required<Submission> | undefined {
  if (!isCaption && !draft.text.trim()) return undefined;
  return { rest: { ...draft, ...NO_MESSAGE }, sent: { ...draft, ...NO_EDIT } };
}

/** Takes the edit out of a draft. Returns nothing if it is empty. Without a change it only ends. */
export function submitEdit(draft: SavedDraft, isCaption: boolean, original?: string): Submission | undefined {
  if (!isCaption && !textOf(draft, original).trim()) return undefined;
  const isSame = draft.editText === undefined || draft.editText.trimEnd() === original;
  return { rest: cancel(draft), sent: isSame ? undefined : { ...draft, ...NO_MESSAGE } };
}

/** Puts back what could not be sent, before any text that the user has written since. */
export function restore(draft: SavedDraft, sent: SavedDraft): SavedDraft {
  const edit = sent.edit && !draft.edit && { edit: sent.edit, editText: sent.editText };
  const text = lines(sent.text, edit ? "" : sent.editText, draft.text);
  return { ...draft, ...edit, text, reply: draft.reply ?? sent.reply, isVerbatim: draft.isVerbatim || sent.isVerbatim };
}
