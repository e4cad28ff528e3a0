// Keeps the writing of a page that closes.
//
// Such a page cannot wait for the client's store. So it leaves its unsaved writing in
// `localStorage`, and another tab or the next visit saves it.

import type { Conversation, RoveError, SavedDraft, TimelineItem } from "rove-client";
import type { Outgoing } from "rove-client/models";
import { use } from "../actions/actions.tsx";
import { ignore } from "../state/errors.ts";
import { LOGGED_IN, UNSAVED, client } from "../state/session.ts";
import { Editor, editors, followStore } from "./editor.ts";
import { keepTrays } from "./tray-store.ts";

/** 200: several screens of messages. */
const RECENT_ITEMS = 200;

/** The writing that a closed page has left. */
interface Unsaved {
  readonly id: string;
  readonly account: string;
  readonly conversation: string;
  /** The last stored version, and the later ones. The store may have any of them. */
  readonly versions: readonly SavedDraft[];
  readonly sending: readonly Outgoing[];
}

/** The entries that this page has left. */
let left: Unsaved[] = [];
let isKeeping = false;

function saveAll(): void {
  for (const { model } of editors.peek()) void model.draft.save();
}

function readUnsaved(): Unsaved[] {
  try {
    return (JSON.parse(localStorage[UNSAVED] ?? "[]") as Unsaved[]).filter(({ versions }) => versions.length > 0);
  } catch {
    return [];
  }
}

function removeUnsaved(entries: readonly Unsaved[]): void {
  const rest = readUnsaved().filter((entry) => !entries.some(({ id }) => id === entry.id));
  if (rest.length > 0) localStorage[UNSAVED] = JSON.stringify(rest);
  else localStorage.removeItem(UNSAVED);
}

function leaveUnsaved(): void {
  left = editors
    .peek()
    .filter(({ model, state }) => !model.draft.isSaved || state.peek().isSending)
    .map(({ conversation, model, state }) => ({
      id: crypto.randomUUID(),
      account: client.account,
      conversation,
      versions: model.draft.versions,
      sending: state.peek().outgoing.map(({ content, after, text }) => ({ content, after, text })),
    }));
  if (left.length > 0 && localStorage[LOGGED_IN]) localStorage[UNSAVED] = JSON.stringify([...readUnsaved(), ...left]);
}

/** Returns the newest items of a conversation or a thread, with the unsent ones. */
export async function recentItems(conversation: Conversation, thread?: number): Promise<readonly TimelineItem[]> {
  if (!thread) return conversation.items(RECENT_ITEMS);
  const feed = conversation.thread(thread);
  try {
    for await (const items of feed) return items;
    throw new DOMException("", "AbortError");
  } finally {
    feed.close();
  }
}

/** Returns whether the client has stored a message or an edit, although its page got no answer. */
function wasStored(conversation: string, { content: { edit, thread }, text, after = 0 }: Outgoing): Promise<boolean> {
  return use(client.conversation(conversation), async (open) => {
    const own = (await recentItems(open, thread)).filter((item) => item.isMine && item.text === text);
    return own.some(({ id, position = Infinity }) => (edit ? id === edit.id : position > after));
  });
}

async function recover({ conversation, versions, sending }: Unsaved): Promise<void> {
  const { draft } = Editor.of(conversation, versions[0]!.thread).model;
  try {
    for (const [at, version] of versions.slice(1).entries())
      draft.follow([await client.updateDraft(conversation, version, versions[at])]);
  } catch (error) {
    if ((error as RoveError).kind === "notFound") return;
    // The store is full, or the text too long. This page keeps it, and leaves it again.
    draft.restore(versions.at(-1)!);
  }
  for (const one of sending.toReversed()) {
    if (!(await wasStored(conversation, one).catch(ignore))) draft.restore(one.content);
  }
}

async function recoverAll(): Promise<void> {
  if (!localStorage[UNSAVED]) return;
  const recovering = navigator.locks.request(UNSAVED, async () => {
    for (const entry of readUnsaved()) {
      if (entry.account === client.account) await recover(entry);
      removeUnsaved([entry]);
    }
  });
  await recovering.catch(console.error);
}

/** Keeps the drafts and their files from now on. */
export function keepDrafts(): void {
  if (isKeeping) return;
  isKeeping = true;
  for (const type of ["focusout", "blur", "visibilitychange"]) addEventListener(type, saveAll);
  addEventListener("pagehide", leaveUnsaved);
  // A page that returns from the browser's cache still has its drafts.
  addEventListener("pageshow", () => removeUnsaved(left));
  addEventListener("storage", () => void recoverAll());
  void recoverAll().then(followStore);
  keepTrays();
}
