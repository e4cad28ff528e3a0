// Keeps the files of the trays in the browser, for the other tabs and the next visit.
//
// Each file has its own record, so two tabs do not overwrite each other.

import { batch, effect } from "@preact/signals";
import type { Attached } from "../files/tray.ts";
import { ignore } from "../state/errors.ts";
import { LOGGED_IN, TRAYS, client } from "../state/session.ts";
import { Editor, editors } from "./editor.ts";

/** Limit of the stored files of all trays. 256 MiB must not fill the quota of the messages. */
const STORED_BYTES = 256 << 20;

const TABLE = "files";

interface Stored {
  /** Ascends with the time at which the file was attached. */
  readonly id: string;
  readonly account: string;
  readonly conversation: string;
  readonly thread?: number;
  readonly file: Attached;
  readonly asFiles: boolean;
  /** The Web Lock of the tab that is sending the file. No tray shows the file while it is held. */
  readonly sender?: string;
}

/** The records of this tab's files, as it has last read or written them. */
let known = new Map<Attached, Stored>();
let channel: BroadcastChannel | undefined;
let lock: Promise<string> | undefined;
/** The locks of the other open tabs that have sent files. */
const watched = new Set<string>();
let lastMs = 0;
let work = Promise.resolve();
let isQueued = false;

async function transact<T>(use: (table: IDBObjectStore) => T): Promise<T> {
  const opening = indexedDB.open(TRAYS);
  opening.onupgradeneeded = () => opening.result.createObjectStore(TABLE, { keyPath: "id" });
  await new Promise((onsuccess, onerror) => Object.assign(opening, { onsuccess, onerror }));
  const transaction = opening.result.transaction(TABLE, "readwrite");
  // The connection closes after its transaction, so it never blocks the deletion at a log-out.
  opening.result.close();
  const result = use(transaction.objectStore(TABLE));
  await new Promise((oncomplete, onabort) => Object.assign(transaction, { oncomplete, onabort }));
  return result;
}

/** Returns the name of a lock that this tab holds until it ends. */
function ownLock(): Promise<string> {
  return (lock ??= new Promise((resolve, reject) => {
    const name = crypto.randomUUID();
    navigator.locks.request(name, () => (resolve(name), new Promise(ignore))).catch(reject);
  }));
}

/** Reads again when the tab with this lock ends, because its unsent files then return. */
function watch(sender: string): void {
  if (watched.has(sender)) return;
  watched.add(sender);
  navigator.locks.request(sender, () => watched.delete(sender)).then(exchange, ignore);
}

/** Returns the files of all trays, also those that are being prepared. */
function attached() {
  return editors.value.flatMap(({ conversation, thread, tray }) =>
    [{ files: tray.files.value, asFiles: tray.asFiles.value }, ...tray.preparations.value].flatMap(
      ({ files, asFiles }, index) => files.map((file) => ({ conversation, thread, file, asFiles, isSent: index > 0 })),
    ),
  );
}

async function write(): Promise<void> {
  const now = new Map<Attached, Stored>();
  let bytes = [...known.keys()].reduce((sum, { data }) => sum + data.size, 0);
  for (const { isSent, ...place } of attached()) {
    const { file, asFiles } = place;
    const old = known.get(file);
    if (!old && bytes + file.data.size > STORED_BYTES) continue;
    if (!old) bytes += file.data.size;
    const id = old?.id ?? `${(lastMs = Math.max(lastMs + 1, Date.now()))} ${crypto.randomUUID()}`;
    const sender = isSent ? await ownLock() : undefined;
    const isSame = old?.asFiles === asFiles && old.sender === sender;
    now.set(file, isSame ? old : { ...place, id, sender, account: client.account });
  }
  const gone = [...known.values()].filter(({ file }) => !now.has(file));
  const changed = [...now.values()].filter((record) => known.get(record.file) !== record);
  // A full disk must not bring back a file that was sent, so deletions have their own transaction.
  if (gone.length > 0) {
    await transact((table) => gone.forEach(({ id }) => table.delete(id)));
    gone.forEach(({ file }) => known.delete(file));
    channel!.postMessage(null);
  }
  if (changed.length === 0) return;
  await transact((table) => changed.forEach((record) => table.put(record)));
  known = now;
  channel!.postMessage(null);
}

async function read(): Promise<void> {
  if (!(await indexedDB.databases()).some(({ name }) => name === TRAYS)) return;
  const all = (await transact((table) => table.getAll())).result as Stored[];
  const foreign = all.filter(({ account }) => account !== client.account);
  if (foreign.length > 0) await transact((table) => foreign.forEach(({ id }) => table.delete(id)));
  const [{ held = [] }, own] = [await navigator.locks.query(), await lock];
  const isTaken = ({ sender }: Stored) => sender !== own && held.some(({ name }) => name === sender);
  for (const { sender } of all.filter(isTaken)) watch(sender!);
  const records = all.filter((record) => !foreign.includes(record) && !isTaken(record));
  const trayOf = ({ conversation, thread }: Stored) => Editor.of(conversation, thread).tray;
  batch(() => {
    for (const old of known.values()) {
      if (records.some(({ id }) => id === old.id)) continue;
      known.delete(old.file);
      trayOf(old).remove(old.file);
    }
    for (const record of records) {
      const old = [...known.values()].find(({ id }) => id === record.id);
      const { model, asFiles } = trayOf(record);
      const { file } = old ?? record;
      known.set(file, { ...record, file });
      if (!old) model.actions.attach([file]);
      if (old?.asFiles !== record.asFiles) asFiles.value = record.asFiles;
    }
  });
}

/** Writes this tab's changes, and then takes those of the others. */
function exchange(): void {
  if (isQueued) return;
  isQueued = true;
  work = work.then(async () => {
    isQueued = false;
    // A file that is not stored stays in its tray, and the page warns before it closes.
    await write().catch(ignore);
    await read().catch(ignore);
  });
}

export function keepTrays(): void {
  channel = new BroadcastChannel(TRAYS);
  channel.onmessage = exchange;
  effect(() => (attached(), exchange()));
  addEventListener("beforeunload", (event) => {
    if (!localStorage[LOGGED_IN]) return;
    if (attached().some(({ file, isSent }) => isSent || !known.has(file))) event.preventDefault();
  });
}
