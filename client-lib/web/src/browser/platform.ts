// The library in a page: loads the worker and the wasm, and opens ports.

import { RoveError } from "../error.ts";
import type { Files, Options, StoreState } from "../open.ts";
import type { Port } from "../port.ts";
import { type Announcement, namesOf } from "./messages.ts";
import { Tab } from "./tab.ts";
import { withNewestFrame } from "./webkit.ts";

export { newTag, ownStore } from "../web-crypto.ts";
export { toAvatar, withPreview } from "./pictures.ts";
export { save, streamingUrl } from "./urls.ts";

/** A browser trusts only its own roots, whatever pins an address has. */
export const checksPins: boolean = false;

const LOG_INS = ["signUp", "logIn", "logInWithIdToken", "logInAsUser"];

/** Tells this page's own announcements from those of other pages. */
const page = `${Math.random()}`;

/** The end of the last turn, by the name of the store. */
const turns = new Map<string, Promise<void>>();

/** The small wasm, and the one with encryption. */
const compiled: (Promise<WebAssembly.Module> | undefined)[] = [];
let trustedUrl: string | undefined;

/** Tabs always share a store. */
export async function openPort(options: Options, files: Files, _isShared: boolean): Promise<Port> {
  if (!navigator.locks) {
    throw new RoveError({
      kind: "storeFailed",
      message: "Web Locks are missing; serve the page by HTTPS or from localhost",
    });
  }
  const entered = await takeTurn(namesOf(options).database);
  const program = {
    compile: (withEncryption = false) => compile(files, withEncryption),
    startWorker: () => withNewestFrame(() => startWorker(files)),
  };
  const tab = await Tab.open(program, options).catch((error) => (entered(), Promise.reject(error)));
  return {
    async call(name, args) {
      const result = await tab.call(name, args);
      entered();
      if (LOG_INS.includes(name)) loggedIn(options);
      return result;
    },
    close: () => tab.close().finally(entered),
  };
}

/**
 * Waits until the earlier ports of a store have a client, or are closed. A port that fails closes
 * its engine, and that would interrupt a login. Returns a function that ends the turn.
 */
async function takeTurn(store: string): Promise<() => void> {
  const earlier = turns.get(store);
  let end!: () => void;
  turns.set(store, new Promise((resolve) => (end = resolve)));
  await earlier;
  return end;
}

export const storeName = (options: Options): string | undefined => namesOf(options).database;

/** Returns true also if the browser does not tell. */
export async function hasStore(store: string): Promise<boolean> {
  const all = await indexedDB.databases?.().catch(() => undefined);
  return all?.some(({ name }) => name === store) ?? true;
}

/**
 * Runs `work` after the earlier works for this store, in all tabs. Without locks, no port opens.
 */
export function inTurn<T>(store: string, work: () => Promise<T>, _userId: string): Promise<T> {
  return (navigator.locks?.request(`rove/log-in/${store}`, work) as Promise<T> | undefined) ?? work();
}

function listen(options: Options, listener: (announcement: Announcement) => unknown): () => void {
  const channel = new BroadcastChannel(namesOf(options).lead);
  channel.onmessage = ({ data }) => listener(data);
  return () => channel.close();
}

export function onLogIn(listener: () => void, options: Options): () => void {
  return listen(options, (it) => it.type === "loggedIn" && it.page !== page && listener());
}

export function onStoreState(listener: (state: StoreState) => void, options: Options): () => void {
  return listen(options, (it) => it.type === "store" && listener(it.state));
}

function loggedIn(options: Options): void {
  const channel = new BroadcastChannel(namesOf(options).lead);
  channel.postMessage({ type: "loggedIn", page } satisfies Announcement);
  channel.close();
  persist();
}

/** Otherwise the browser may delete the store, with unsent messages, when its disk is full. */
function persist(): void {
  navigator.storage?.persist?.().catch(() => {});
}

/** Compiles a wasm once for this page. The small one compiles while the worker loads. */
function compile(files: Files, withEncryption: boolean): Promise<WebAssembly.Module> {
  // Bundlers find the files by this form of their URLs.
  const wasm = withEncryption
    ? (files.encryptionWasm ?? new URL("./rove-encryption.wasm", import.meta.url))
    : (files.wasm ?? new URL("./rove.wasm", import.meta.url));
  const load = async () => {
    // With keys, the store has the only readable copy of encrypted messages.
    if (withEncryption) persist();
    // The browser's cache may have kept the page of a portal.
    return download(wasm, "default").catch(() => download(wasm, "reload"));
  };
  const index = Number(withEncryption);
  return (compiled[index] ??= load().catch((error) => ((compiled[index] = undefined), Promise.reject(error))));
}

/** Compiles a wasm. A page in its place and a download that breaks off are outages. */
async function download(wasm: string | URL, cache: RequestCache): Promise<WebAssembly.Module> {
  let status: number | undefined;
  let isWasm = false;
  try {
    const response = await fetch(wasm, { cache });
    status = response.status;
    // Browsers cache the code only of a stream, and accept a stream only with exactly this type.
    isWasm = response.headers.get("content-type") === "application/wasm";
    return await (isWasm ? WebAssembly.compileStreaming(response) : WebAssembly.compile(await response.arrayBuffer()));
  } catch (error) {
    if (isWasm && error instanceof WebAssembly.CompileError) throw error;
    const seen = status === undefined ? "no answer" : `HTTP status ${status}`;
    throw new RoveError({
      kind: "offline",
      message: `${wasm} cannot be loaded (${seen}); check the network, or see \`configure\``,
      detail: status === 404 ? { cause: "wasmMissing" } : undefined,
    });
  }
}

function startWorker({ worker = new URL("./worker.js", import.meta.url) }: Files): Worker {
  if (typeof worker === "function") return worker();
  // The policy is not kept, so it allows no other script.
  const { trustedTypes } = globalThis as { trustedTypes?: TrustedTypes };
  const rules = { createScriptURL: (url: string) => url };
  trustedUrl ??= (trustedTypes?.createPolicy("rove", rules) ?? rules).createScriptURL(`${worker}`);
  return new Worker(trustedUrl, { type: "module" });
}

interface TrustedTypes {
  createPolicy<Rules>(name: string, rules: Rules): Rules;
}
