// Saves the drafts of this tab in the client's store, which merges them with those of other tabs.
//
// A page that closes cannot wait for that store. So it leaves its unsaved writing in
// `localStorage`, and another tab or the next visit saves it.

import { effect } from "@preact/signals";
import type { Conversation, RoveError, SavedDraft, TimelineItem } from "rove-client";
import { use } from "../actions/actions.tsx";
import { attempt, ignore } from "../state/errors.ts";
import { LOGGED_IN, UNSAVED, client } from "../state/session.ts";
import { Draft, type Sending, drafts } from "./draft.ts";
import { keepTrays } from "./tray-store.ts";

/** 400 ms: a few keys, so that not every key writes to the store. */
const SAVE_MS = 400;

/** 200: several screens of messages. */
const RECENT_ITEMS = 200;

/** The writing that a closed page has left. */
interface Unsaved {
  readonly id: string;
  readonly account: string;
  readonly conversation: string;
  /** The last stored version, and the later ones. The store may have any of them. */
  readonly versions: readonly SavedDraft[];
  readonly sending: readonly Sending[];
}

const saves = new Map<Draft, Promise<void>>();
/** The drafts whose last save has failed. The user is told once, and each change tries again. */
const failed = new Set<Draft>();
/** The entries that this page has left. */
let left: Unsaved[] = [];
let isKeeping = false;
let timer: ReturnType<typeof setTimeout> | undefined;

const isUnsaved = (draft: Draft) => draft.content.value !== draft.base;

async function saveNow(draft: Draft): Promise<void> {
  const version = (draft.saving = draft.content.peek());
  const updating = client.updateDraft(draft.conversation, version, draft.base);
  if (!failed.has(draft)) void attempt(updating);
  const merged = await updating.catch(ignore);
  draft.saving = undefined;
  if (!merged) return void failed.add(draft);
  failed.delete(draft);
  draft.base = version;
  draft.follow([merged]);
  if (isUnsaved(draft)) timer ??= setTimeout(saveAll, SAVE_MS);
}

/** Saves the changes of a draft, unless a save of it is under way. */
export function save(draft: Draft): Promise<void> {
  if (isUnsaved(draft) && !saves.has(draft))
    saves.set(
      draft,
      saveNow(draft).finally(() => saves.delete(draft)),
    );
  return saves.get(draft) ?? Promise.resolve();
}

function saveAll(): void {
  clearTimeout(timer);
  timer = undefined;
  for (const draft of drafts.peek().filter(isUnsaved)) void save(draft);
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
  left = drafts
    .peek()
    .filter((draft) => isUnsaved(draft) || draft.sending.size > 0)
    .map(({ conversation, base, saving = base, content, sending }) => ({
      id: crypto.randomUUID(),
      account: client.account,
      conversation,
      versions: [...new Set([base, saving, content.peek()])],
      sending: [...sending],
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
function wasStored(conversation: string, { content: { edit, thread }, text, after = 0 }: Sending): Promise<boolean> {
  return use(client.conversation(conversation), async (open) => {
    const own = (await recentItems(open, thread)).filter((item) => item.isMine && item.text === text);
    return own.some(({ id, position = Infinity }) => (edit ? id === edit.id : position > after));
  });
}

async function recover({ conversation, versions, sending }: Unsaved): Promise<void> {
  const draft = Draft.of(conversation, versions[0]!.thread);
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

/** Lets the drafts follow the store, once it has the writing of the last page. */
function followStore(): void {
  if (!Draft.isStoreBehind) return;
  Draft.isStoreBehind = false;
  for (const draft of drafts.peek())
    use(client.conversation(draft.conversation), async (open) => draft.follow((await open.summary()).drafts)).catch(
      ignore,
    );
}

/** Keeps the drafts and their files from now on. */
export function keepDrafts(): void {
  if (isKeeping) return;
  isKeeping = true;
  effect(() => {
    const unsaved = drafts.value.filter(isUnsaved);
    // Other tabs must not keep a text that was sent. The timer lets the message be stored first.
    if (unsaved.some(({ sending }) => sending.size > 0)) setTimeout(saveAll);
    else if (unsaved.length > 0) timer ??= setTimeout(saveAll, SAVE_MS);
  });
  for (const type of ["focusout", "blur", "visibilitychange"]) addEventListener(type, saveAll);
  addEventListener("pagehide", leaveUnsaved);
  // A page that returns from the browser's cache still has its drafts.
  addEventListener("pageshow", () => removeUnsaved(left));
  addEventListener("storage", () => void recoverAll());
  void recoverAll().then(followStore);
  keepTrays();
}
